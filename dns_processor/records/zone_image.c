#include "dns_processor/records/zone_image.h"

#include <stdatomic.h>
#include <string.h>

/* A node of a persistent trie that stores names in canonical order. One search finds a name, its
 * ancestors and its neighbors. Images share nodes: a change copies only the path to the changed
 * name. */
struct hm_dns_image_node {
    atomic_uint refs;
    uint16_t offset;       /* key offset at which the children differ; LEAF for an entry */
    uint16_t child_bitmap; /* a bit for each symbol that has a child; 0: the node is an entry */
};
#define LEAF UINT16_MAX

struct branch {
    struct hm_dns_image_node node;
    /* One for each bit in `child_bitmap`, in order of the symbols. */
    struct hm_dns_image_node *child[];
};

/* A name with its records, in one allocation, which images and versions of the tree share. */
struct entry {
    struct hm_dns_image_node node;
    bool is_cut; /* a delegation (NS records, and not the apex), or a DNAME */
    struct hm_dns_image_name content;
};

struct hm_dns_image {
    atomic_uint refs;
    uint32_t soa_ttl;
    struct hm_dns_name apex;
    struct hm_dns_image_node *root;
    struct hm_dns_image_node *hashed;    /* separate tree for the owner names of NSEC3 records */
    const struct hm_dns_image_name *top; /* records of the apex, or NULL */
    size_t name_count;
    size_t cut_count; /* number of names with a delegation or a DNAME */
    size_t soa_size;
    uint8_t soa[];
};

/* --- Keys ------------------------------------------------------------------------------------- */

/* The trie key of a name: 4-bit symbols that sort in canonical name order. It contains the
 * labels below the apex, last label first, each followed by END. A key is implicitly padded with
 * END symbols, so that no key is a prefix of another. */
#define END       16u /* symbol value 0; bit 4 marks the end of a label */
#define CODE_SIZE 3u
struct key {
    size_t size;
    /* Two spare bytes: for a trailing END, and because codes are copied at full width. */
    uint8_t symbols[CODE_SIZE * HM_DNS_NAME_MAX + 2];
};

/* The code of each byte: its symbols and their count. Digits take one symbol, lower-case letters
 * two, other bytes three, because names of hosts and services often differ in their digits only. */
#define IS_DIGIT(byte)  ((byte) >= '0' && (byte) <= '9')
#define IS_LETTER(byte) ((byte) >= 'a' && (byte) < 'a' + 32)
#define OTHERS(byte)    ((byte) < '0' ? 1 : (byte) < 'a' ? 12 : 15)
#define FIRST(byte) \
    (IS_DIGIT(byte) ? 2 + (byte) - '0' : IS_LETTER(byte) ? 13 + ((byte) - 'a') / 16 : OTHERS(byte))
#define SECOND(byte) (IS_LETTER(byte) ? ((byte) - 'a') % 16 : (byte) / 16)
#define LENGTH(byte) (IS_DIGIT(byte) ? 1 : IS_LETTER(byte) ? 2 : 3)

#define CODE(byte) \
    {(uint8_t)(FIRST(byte)), (uint8_t)(SECOND(byte)), (byte) % 16, (uint8_t)LENGTH(byte)}
#define FOUR(byte)    CODE(byte), CODE((byte) + 1), CODE((byte) + 2), CODE((byte) + 3)
#define SIXTEEN(byte) FOUR(byte), FOUR((byte) + 4), FOUR((byte) + 8), FOUR((byte) + 12)
#define SIXTY_FOUR(byte) \
    SIXTEEN(byte), SIXTEEN((byte) + 16), SIXTEEN((byte) + 32), SIXTEEN((byte) + 48)
static const uint8_t codes[256][CODE_SIZE + 1] = {SIXTY_FOUR(0), SIXTY_FOUR(64), SIXTY_FOUR(128),
                                                  SIXTY_FOUR(192)};

/* Makes the key of a name, which must be within the zone. */
static inline void make_key(struct hm_bytes name, size_t apex_size, struct key *key)
{
    uint8_t starts[HM_DNS_LABELS_MAX];
    size_t label_count = 0;
    uint8_t *to = key->symbols;
    for (size_t at = 0; at + apex_size < name.size; at += (size_t)name.data[at] + 1) {
        starts[label_count++] = (uint8_t)at;
    }
    while (label_count > 0) {
        const uint8_t *label = name.data + starts[--label_count];
        for (const uint8_t *end = label + *label; label < end;) {
            const uint8_t *code = codes[*++label];
            memcpy(to, code, sizeof codes[0]);
            to += code[CODE_SIZE];
        }
        *to++ = END;
    }
    *to = END;
    key->size = (size_t)(to - key->symbols);
}

static inline unsigned symbol_at(const struct key *key, size_t offset)
{
    return key->symbols[hm_min(offset, key->size)] & 15;
}

/* Returns the offset of the first difference of two keys; LEAF: they are equal. */
static unsigned first_difference(const struct key *a, const struct key *b)
{
    size_t at = 0;
    size_t both = hm_min(a->size, b->size);
    while (at < both && a->symbols[at] == b->symbols[at]) {
        at++;
    }
    return at == a->size && at == b->size ? LEAF : (unsigned)at;
}

/* --- Nodes ------------------------------------------------------------------------------------ */

static void add_reference(atomic_uint *refs)
{
    atomic_fetch_add_explicit(refs, 1, memory_order_relaxed);
}

/* Drops a reference. Returns true if it was the last reference. */
static bool drop_reference(atomic_uint *refs)
{
    return atomic_fetch_sub_explicit(refs, 1, memory_order_acq_rel) == 1;
}

static inline struct hm_dns_image_node *const *child_array(const struct hm_dns_image_node *node)
{
    return ((const struct branch *)node)->child;
}

static inline const struct entry *entry_of(const struct hm_dns_image_node *node)
{
    return (const struct entry *)node;
}

/* Population count for at most 15 bits. Four shifted copies place each bit in a separate nibble,
 * and a multiplication sums the nibbles. */
static inline unsigned count_bits(unsigned bits)
{
    uint64_t spread_bits = bits * UINT64_C(0x200040008001) & UINT64_C(0x1111111111111111);
    return (unsigned)(spread_bits * UINT64_C(0x1111111111111111) >> 60);
}

/* Returns the child index for a symbol, or the index at which that child would be inserted. */
static inline unsigned child_index(const struct hm_dns_image_node *node, unsigned symbol)
{
    return count_bits(node->child_bitmap & ((1u << symbol) - 1));
}

static inline unsigned count_children(unsigned child_bitmap)
{
    return count_bits(child_bitmap & 0x7fff) + (child_bitmap >> 15);
}

static struct hm_dns_image_node *hold_node(struct hm_dns_image_node *node)
{
    if (node) {
        add_reference(&node->refs);
    }
    return node;
}

static void release_node(struct hm_dns_image_node *node)
{
    if (node && drop_reference(&node->refs)) {
        for (unsigned i = 0; i < count_children(node->child_bitmap); i++) {
            release_node(child_array(node)[i]);
        }
        hm_free(node);
    }
}

static struct branch *new_branch(unsigned offset, unsigned child_bitmap)
{
    struct branch *branch = hm_alloc(1, sizeof *branch + count_children(child_bitmap) *
                                                             sizeof(struct hm_dns_image_node *));
    atomic_init(&branch->node.refs, 1);
    branch->node.offset = (uint16_t)offset;
    branch->node.child_bitmap = (uint16_t)child_bitmap;
    return branch;
}

/* Returns a copy of `node` with other `child_bitmap`, and releases `node`. Children that only the
 * copy has are NULL. */
static struct branch *copy_branch(struct hm_dns_image_node *node, unsigned child_bitmap)
{
    struct branch *copy = new_branch(node->offset, child_bitmap);
    for (unsigned symbol = 0; symbol < 16; symbol++) {
        if (node->child_bitmap & child_bitmap & 1u << symbol) {
            copy->child[child_index(&copy->node, symbol)] =
                hold_node(child_array(node)[child_index(node, symbol)]);
        }
    }
    release_node(node);
    return copy;
}

/* Copy-on-write: returns the node if it is not shared, otherwise a copy. */
static struct branch *writable_branch(struct hm_dns_image_node *node)
{
    return atomic_load_explicit(&node->refs, memory_order_acquire) == 1
               ? (struct branch *)node
               : copy_branch(node, node->child_bitmap);
}

/* --- Names with their records ----------------------------------------------------------------- */

static struct hm_bytes copy_bytes(uint8_t **room, struct hm_bytes bytes)
{
    struct hm_bytes copy = {*room, bytes.size};
    if (bytes.size) {
        memcpy(*room, bytes.data, bytes.size);
    }
    *room += bytes.size;
    return copy;
}

/* Copies the records of a set in wire form, as hm_dns_image_records gives them. */
static void copy_set(const struct hm_dns_image_set *set, struct hm_bytes *rdata, uint8_t **room)
{
    for (uint32_t i = 0; i < set->count; i++) {
        uint8_t *head = *room;
        bool signature = set->type == HM_DNS_RRSIG && set->rdata[i].size >= 8;
        hm_dns_put16(head, HM_DNS_QUESTION_POINTER);
        /* An RRSIG record uses its Original TTL field as its TTL. */
        uint32_t ttl = signature ? hm_dns_get32(set->rdata[i].data + 4) : set->ttl;
        *room = hm_dns_put_head(head + 2, set->type, ttl, set->rdata[i].size);
        rdata[i] = copy_bytes(room, set->rdata[i]);
    }
}

static struct hm_dns_image_node *new_entry(const struct hm_dns_image_name *from, size_t apex_size)
{
    size_t record_count = 0;
    size_t byte_count = from->name.size;
    for (uint32_t i = 0; i < from->set_count; i++) {
        record_count += from->sets[i].count;
        byte_count +=
            HM_SUM(from->sets[i].rdata, from->sets[i].count, one, HM_DNS_RR_HEAD + one->size);
    }
    struct entry *entry =
        hm_alloc(1, sizeof *entry + from->set_count * sizeof(struct hm_dns_image_set) +
                        record_count * sizeof(struct hm_bytes) + byte_count);
    struct hm_dns_image_set *sets = (void *)(entry + 1);
    struct hm_bytes *rdata = (void *)(sets + from->set_count);
    uint8_t *room = (void *)(rdata + record_count);
    atomic_init(&entry->node.refs, 1);
    entry->node.offset = LEAF;
    entry->content =
        (struct hm_dns_image_name){copy_bytes(&room, from->name), from->set_count, sets};
    for (uint32_t i = 0; i < from->set_count; i++) {
        sets[i] = from->sets[i];
        sets[i].rdata = rdata;
        copy_set(&from->sets[i], rdata, &room);
        rdata += sets[i].count;
        entry->is_cut |= (sets[i].type == HM_DNS_NS && from->name.size > apex_size) ||
                         sets[i].type == HM_DNS_DNAME;
    }
    return &entry->node;
}

bool hm_dns_image_set_equal(const struct hm_dns_image_set *a, const struct hm_dns_image_set *b)
{
    bool same = a->type == b->type && a->ttl == b->ttl && a->count == b->count;
    for (uint32_t i = 0; i < a->count && same; i++) {
        same = hm_bytes_equal(a->rdata[i], b->rdata[i]);
    }
    return same;
}

/* Returns true if both versions of a name have the same records. NULL means no records. */
static bool is_same(const struct hm_dns_image_name *a, const struct hm_dns_image_name *b)
{
    if (a == b || !a || !b) {
        return a == b;
    }
    bool same = a->set_count == b->set_count;
    for (uint32_t i = 0; i < a->set_count && same; i++) {
        same = hm_dns_image_set_equal(&a->sets[i], &b->sets[i]);
    }
    return same;
}

/* --- The trie --------------------------------------------------------------------------------- */

/* Returns the first name below a node or (`side` is 1) the last one. */
static const struct entry *find_edge(const struct hm_dns_image_node *node, int side)
{
    while (node->child_bitmap) {
        node = child_array(node)[side ? count_children(node->child_bitmap) - 1 : 0];
    }
    return entry_of(node);
}

/* Returns the name whose key has the longest prefix in common with `key`. */
static const struct entry *find_nearest(const struct hm_dns_image_node *node, const struct key *key)
{
    while (node->child_bitmap) {
        unsigned symbol = symbol_at(key, node->offset);
        node = child_array(node)[node->child_bitmap >> symbol & 1 ? child_index(node, symbol) : 0];
    }
    return entry_of(node);
}

static const struct hm_dns_image_name *find_name(const struct hm_dns_image_node *root,
                                                 size_t apex_size, struct hm_bytes name)
{
    struct key key;
    if (!root) {
        return NULL;
    }
    make_key(name, apex_size, &key);
    const struct entry *nearest = find_nearest(root, &key);
    return hm_bytes_equal(nearest->content.name, name) ? &nearest->content : NULL;
}

/* Returns the previous name or (`side` is 1) the next one. With an empty `name` it is the last or
 * the first of all. */
static const struct hm_dns_image_name *find_adjacent(const struct hm_dns_image_node *root,
                                                     size_t apex_size, struct hm_bytes name,
                                                     int side)
{
    if (!root || name.size == 0) {
        return root ? &find_edge(root, !side)->content : NULL;
    }
    struct key key, other;
    make_key(name, apex_size, &key);
    make_key(find_nearest(root, &key)->content.name, apex_size, &other);
    unsigned difference = first_difference(&key, &other);
    const struct hm_dns_image_node *adjacent = NULL;
    const struct hm_dns_image_node *node = root;
    while (node->offset <= difference && node->child_bitmap) {
        unsigned symbol = symbol_at(&key, node->offset);
        unsigned before = child_index(node, symbol);
        unsigned behind = before + (node->child_bitmap >> symbol & 1);
        if (side ? behind < count_children(node->child_bitmap) : before > 0) {
            adjacent = child_array(node)[side ? behind : before - 1];
        }
        if (node->offset == difference) {
            return adjacent ? &find_edge(adjacent, !side)->content : NULL;
        }
        node = child_array(node)[before];
    }
    bool behind = symbol_at(&other, difference) > symbol_at(&key, difference);
    if (difference != LEAF && behind == side) {
        adjacent = node; /* all names below the node are on that side of `name` */
    }
    return adjacent ? &find_edge(adjacent, !side)->content : NULL;
}

/* An entry to insert into a trie, and its position. */
struct insertion {
    struct hm_dns_image_node *entry;
    const struct key *key;
    unsigned difference;   /* offset of the first difference from the nearest key */
    unsigned other_symbol; /* the symbol of the nearest key at this offset */
};

/* Adds or replaces an entry. Takes over the references to `node` and to the entry; the caller owns
 * the returned node, as with all functions here. */
static struct hm_dns_image_node *put_entry(struct hm_dns_image_node *node,
                                           const struct insertion *putting)
{
    if (node->offset < putting->difference) {
        struct branch *branch = writable_branch(node);
        unsigned index = child_index(&branch->node, symbol_at(putting->key, branch->node.offset));
        branch->child[index] = put_entry(branch->child[index], putting);
        return &branch->node;
    }
    if (putting->difference == LEAF) {
        release_node(node);
        return putting->entry;
    }
    unsigned symbol = symbol_at(putting->key, putting->difference);
    struct branch *branch;
    if (node->offset == putting->difference) {
        branch = copy_branch(node, node->child_bitmap | 1u << symbol);
    } else {
        branch = new_branch(putting->difference, 1u << symbol | 1u << putting->other_symbol);
        branch->child[putting->other_symbol > symbol] = node;
    }
    branch->child[child_index(&branch->node, symbol)] = putting->entry;
    return &branch->node;
}

/* Removes a name, which must exist. Returns the new subtree, or NULL if it is empty. */
static struct hm_dns_image_node *remove_entry(struct hm_dns_image_node *node, const struct key *key)
{
    if (!node->child_bitmap) {
        release_node(node);
        return NULL;
    }
    struct branch *branch = writable_branch(node);
    unsigned symbol = symbol_at(key, branch->node.offset);
    struct hm_dns_image_node **child = &branch->child[child_index(&branch->node, symbol)];
    *child = remove_entry(*child, key);
    if (*child) {
        return &branch->node;
    }
    branch = copy_branch(&branch->node, branch->node.child_bitmap & ~(1u << symbol));
    if (count_children(branch->node.child_bitmap) > 1) {
        return &branch->node;
    }
    struct hm_dns_image_node *only = hold_node(branch->child[0]);
    release_node(&branch->node);
    return only;
}

/* Replaces the records of a name in one of the image's tries, or removes the name. */
static void change_name(struct hm_dns_image *image, struct hm_dns_image_node **root,
                        const struct hm_dns_image_name *change)
{
    size_t apex_size = image->apex.size;
    struct key key, other;
    make_key(change->name, apex_size, &key);
    const struct entry *nearest = *root ? find_nearest(*root, &key) : NULL;
    const struct entry *old =
        nearest && hm_bytes_equal(nearest->content.name, change->name) ? nearest : NULL;
    if (change->set_count > 0 ? old && is_same(&old->content, change) : !old) {
        return;
    }
    if (old) {
        image->name_count--;
    }
    if (old && old->is_cut) {
        image->cut_count--;
    }
    if (change->set_count == 0) {
        *root = remove_entry(*root, &key);
        return;
    }
    struct insertion putting = {
        .entry = new_entry(change, apex_size), .key = &key, .difference = LEAF};
    if (nearest && !old) {
        make_key(nearest->content.name, apex_size, &other);
        putting.difference = first_difference(&key, &other);
        putting.other_symbol = symbol_at(&other, putting.difference);
    }
    image->name_count++;
    if (entry_of(putting.entry)->is_cut) {
        image->cut_count++;
    }
    *root = *root ? put_entry(*root, &putting) : putting.entry;
}

/* Returns true if the name has only NSEC3 records and their signatures. */
static bool is_hashed(const struct hm_dns_image_name *name)
{
    return name->set_count > 0 && name->sets[name->set_count - 1].type == HM_DNS_NSEC3 &&
           (name->set_count == 1 || (name->set_count == 2 && name->sets[0].type == HM_DNS_RRSIG));
}

/* --- Images ----------------------------------------------------------------------------------- */

struct hm_dns_image *hm_dns_image_new(const struct hm_dns_name *apex, struct hm_bytes soa,
                                      uint32_t soa_ttl)
{
    HM_ASSERT(soa.size >= HM_DNS_SOA_NUMBERS_SIZE);
    struct hm_dns_image *image = hm_alloc(1, sizeof *image + soa.size);
    atomic_init(&image->refs, 1);
    image->apex = *apex;
    image->soa_ttl = soa_ttl;
    image->soa_size = soa.size;
    memcpy(image->soa, soa.data, soa.size);
    return image;
}

struct hm_dns_image *hm_dns_image_change(const struct hm_dns_image *before, struct hm_bytes soa,
                                         uint32_t soa_ttl, const struct hm_dns_image_name *changes,
                                         size_t count)
{
    return hm_dns_image_make(&before->apex, before, soa, soa_ttl, changes, count);
}

struct hm_dns_image *hm_dns_image_make(const struct hm_dns_name *apex,
                                       const struct hm_dns_image *before, struct hm_bytes soa,
                                       uint32_t soa_ttl, const struct hm_dns_image_name *changes,
                                       size_t count)
{
    struct hm_dns_image *image = hm_dns_image_new(apex, soa, soa_ttl);
    if (before) {
        image->root = hold_node(before->root);
        image->name_count = before->name_count;
        image->cut_count = before->cut_count;
        image->hashed = hold_node(before->hashed);
    }
    for (size_t i = 0; i < count; i++) {
        struct hm_dns_image_name none = {.name = changes[i].name};
        bool hashed = is_hashed(&changes[i]);
        change_name(image, &image->root, hashed ? &none : &changes[i]);
        change_name(image, &image->hashed, hashed ? &changes[i] : &none);
    }
    image->top = hm_dns_image_find(image, hm_dns_name_bytes(&image->apex));
    return image;
}

struct hm_dns_image *hm_dns_image_hold(const struct hm_dns_image *image)
{
    struct hm_dns_image *held = (struct hm_dns_image *)image;
    add_reference(&held->refs);
    return held;
}

void hm_dns_image_release(struct hm_dns_image *image)
{
    if (image && drop_reference(&image->refs)) {
        release_node(image->root);
        release_node(image->hashed);
        hm_free(image);
    }
}

const struct hm_dns_name *hm_dns_image_apex(const struct hm_dns_image *image)
{
    return &image->apex;
}

const struct hm_dns_image_name *hm_dns_image_top(const struct hm_dns_image *image)
{
    return image->top;
}

uint32_t hm_dns_image_serial(const struct hm_dns_image *image)
{
    return hm_dns_soa_serial((struct hm_bytes){image->soa, image->soa_size});
}

struct hm_bytes hm_dns_image_soa(const struct hm_dns_image *image, uint32_t *ttl)
{
    *ttl = image->soa_ttl;
    return (struct hm_bytes){image->soa, image->soa_size};
}

size_t hm_dns_image_name_count(const struct hm_dns_image *image)
{
    return image->name_count;
}

const struct hm_dns_image_name *hm_dns_image_find(const struct hm_dns_image *image,
                                                  struct hm_bytes name)
{
    return find_name(image->root, image->apex.size, name);
}

const struct hm_dns_image_name *hm_dns_image_next(const struct hm_dns_image *image,
                                                  struct hm_bytes name)
{
    size_t apex_size = image->apex.size;
    if (name.size > 0 && find_name(image->hashed, apex_size, name)) {
        return find_adjacent(image->hashed, apex_size, name, 1);
    }
    const struct hm_dns_image_name *next = find_adjacent(image->root, apex_size, name, 1);
    return next ? next : find_adjacent(image->hashed, apex_size, (struct hm_bytes){0}, 1);
}

const struct hm_dns_image_name *hm_dns_image_previous(const struct hm_dns_image *image,
                                                      struct hm_bytes name)
{
    return find_adjacent(image->root, image->apex.size, name, 0);
}

const struct hm_dns_image_name *hm_dns_image_hashed(const struct hm_dns_image *image,
                                                    struct hm_bytes name, bool before)
{
    size_t apex_size = image->apex.size;
    const struct hm_dns_image_name *at =
        before || name.size == 0 ? NULL : find_name(image->hashed, apex_size, name);
    if (!at) {
        at = find_adjacent(image->hashed, apex_size, name, 0);
    }
    return at ? at : find_adjacent(image->hashed, apex_size, (struct hm_bytes){0}, 0);
}

/* --- Query lookup --- */

/* Returns the longest name that is at or above both names. */
static struct hm_bytes find_common(struct hm_bytes name, struct hm_bytes other)
{
    while (!hm_dns_name_is_within(other, name)) {
        name = hm_dns_name_parent(name);
    }
    return name;
}

/* Returns true if `name` is the target of an apex NS record. */
static bool names_server(const struct hm_dns_image_name *top, struct hm_bytes name)
{
    const struct hm_dns_image_set *ns = hm_dns_image_find_set(top, HM_DNS_NS);
    return ns && HM_FIND(ns->rdata, ns->count, one, hm_bytes_equal(*one, name));
}

/* Applies DNAME occlusion (RFC 6672, section 2.4) to a lookup result; a DNAME is not reported as
 * a cut. The zone's name servers stay visible, or a zone with a DNAME at its apex would be
 * unreachable. */
static void hide_below(const struct hm_dns_image *image, struct hm_bytes name,
                       struct hm_dns_image_match *found)
{
    const struct hm_dns_image_name *top = image->top;
    const struct hm_dns_image_name *cut =
        hm_dns_image_find_set(top, HM_DNS_DNAME) ? top : found->cut;
    if (!cut || (cut != top && hm_dns_image_find_set(cut, HM_DNS_NS))) {
        return;
    }
    found->cut = NULL;
    if (!found->at || !names_server(top, name)) {
        found->at = cut->name.size == name.size ? cut : NULL;
        found->encloser = cut->name;
    }
}

void hm_dns_image_look_up(const struct hm_dns_image *image, struct hm_bytes name,
                          struct hm_dns_image_match *found)
{
    size_t apex_size = image->apex.size;
    const struct hm_dns_image_node *node = image->root;
    struct key key;
    *found = (struct hm_dns_image_match){.encloser = hm_dns_name_bytes(&image->apex)};
    if (!node) {
        return;
    }
    make_key(name, apex_size, &key);
    while (node->child_bitmap) {
        size_t offset = node->offset;
        unsigned symbol = symbol_at(&key, offset);
        /* At a label boundary, an ancestor is the first name in the subtree. */
        if (image->cut_count > 0 && offset > 0 && offset < key.size &&
            key.symbols[offset - 1] == END && !found->cut) {
            const struct entry *above = find_edge(node, 0);
            found->cut = above->is_cut && hm_dns_name_is_within(name, above->content.name)
                             ? &above->content
                             : NULL;
        }
        node = child_array(node)[node->child_bitmap >> symbol & 1 ? child_index(node, symbol) : 0];
    }
    const struct entry *nearest = entry_of(node);
    if (hm_bytes_equal(nearest->content.name, name)) {
        found->at = &nearest->content;
        found->encloser = name;
    } else {
        found->encloser = find_common(name, nearest->content.name);
    }
    if (image->cut_count > 0) {
        if (nearest->is_cut && !found->cut && hm_dns_name_is_within(name, nearest->content.name)) {
            found->cut = &nearest->content;
        }
        hide_below(image, name, found);
    }
}

/* --- Differences ------------------------------------------------------------------------------ */

/* Pushes sibling nodes onto the stack of nodes to visit. */
static void push_siblings(struct hm_dns_image_walk *walk, int which,
                          struct hm_dns_image_node *const *nodes, size_t count)
{
    HM_ASSERT(walk->depth[which] < HM_DNS_IMAGE_DEPTH_MAX);
    walk->spans[which][walk->depth[which]++] = (struct hm_dns_image_span){nodes, nodes + count};
}

/* Returns the next node to be visited; NULL: there are no more. */
static const struct hm_dns_image_node *next_node(const struct hm_dns_image_walk *walk, int which)
{
    size_t depth = walk->depth[which];
    return depth ? *walk->spans[which][depth - 1].at : NULL;
}

/* Pops and returns the next node to visit. */
static const struct hm_dns_image_node *pop_node(struct hm_dns_image_walk *walk, int which)
{
    struct hm_dns_image_span *span = &walk->spans[which][walk->depth[which] - 1];
    const struct hm_dns_image_node *node = *span->at++;
    if (span->at == span->end) {
        walk->depth[which]--;
    }
    return node;
}

static void push_roots(struct hm_dns_image_walk *walk, bool hashed)
{
    for (int i = 0; i < 2; i++) {
        const struct hm_dns_image *image = walk->images[i];
        if (image && (hashed ? image->hashed : image->root)) {
            push_siblings(walk, i, hashed ? &image->hashed : &image->root, 1);
        }
    }
    walk->hashed = hashed;
}

void hm_dns_image_walk_begin(struct hm_dns_image_walk *walk, const struct hm_dns_image *before,
                             const struct hm_dns_image *after)
{
    walk->images[0] = before;
    walk->images[1] = after;
    walk->depth[0] = 0;
    walk->depth[1] = 0;
    push_roots(walk, false);
}

static int compare_names(struct hm_bytes a, struct hm_bytes b, size_t apex_size)
{
    struct key keys[2];
    if (hm_bytes_equal(a, b)) {
        return 0;
    }
    make_key(a, apex_size, &keys[0]);
    make_key(b, apex_size, &keys[1]);
    unsigned difference = first_difference(&keys[0], &keys[1]);
    return symbol_at(&keys[0], difference) < symbol_at(&keys[1], difference) ? -1 : 1;
}

bool hm_dns_image_walk_next(struct hm_dns_image_walk *walk, const struct hm_dns_image_name **before,
                            const struct hm_dns_image_name **after)
{
    for (;;) {
        const struct hm_dns_image_node *next[2] = {next_node(walk, 0), next_node(walk, 1)};
        if (!next[0] && !next[1]) {
            if (walk->hashed) {
                return false;
            }
            push_roots(walk, true);
            continue;
        }
        if (next[0] == next[1]) { /* shared by both images: no differences */
            (void)pop_node(walk, 0);
            (void)pop_node(walk, 1);
            continue;
        }
        /* Expand the node closer to the root, so that shared subtrees below it are detected. */
        int which = !next[0] || (next[1] && next[1]->offset < next[0]->offset);
        if (next[which]->child_bitmap) {
            const struct hm_dns_image_node *node = pop_node(walk, which);
            push_siblings(walk, which, child_array(node), count_children(node->child_bitmap));
            continue;
        }
        int order;
        if (!next[0]) {
            order = 1;
        } else if (!next[1]) {
            order = -1;
        } else {
            order = compare_names(entry_of(next[0])->content.name, entry_of(next[1])->content.name,
                                  walk->images[1]->apex.size);
        }
        *before = order <= 0 ? &entry_of(pop_node(walk, 0))->content : NULL;
        *after = order >= 0 ? &entry_of(pop_node(walk, 1))->content : NULL;
        if (!is_same(*before, *after)) {
            return true;
        }
    }
}
