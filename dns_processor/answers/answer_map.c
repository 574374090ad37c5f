#include "dns_processor/answers/answer_map.h"

#include "core/base/hash_index.h"
#include "dns_processor/records/zone_image.h"

#include <string.h>
#include <time.h>

/* The memory of a large node has a power of two as its size, and is reused for the next such node.
 * Page faults would otherwise take most of the time of a splice (service_splice.h). */
enum { SPARE_BITS_MIN = 17, SPARE_SIZES = 7, SPARES_PER_SIZE = 4 };

struct signed_image {
    struct rcu_head rcu;
    struct hm_dns_image *image;
};

struct hm_dns_zone {
    struct hm_dns_name name;
    /* SOA record for queries without [0] and with [1] the DO bit. soa[1] equals soa[0], or is
     * NULL if DO queries are answered from the signed image. */
    struct hm_dns_soa *soa[2];
    struct signed_image *signed_image;
    const struct hm_dnssec_signer *online;
    struct hm_dns_map *map;
    size_t index; /* index in the map's `zones` */
    bool delegated;
    uint8_t number;     /* index in struct hm_dns_counters */
    size_t names;       /* number of names in the zone */
    size_t dname_count; /* number of names with a DNAME record */
    uint64_t changed_s; /* monotonic time of the last record change */
};

struct hm_dns_map {
    struct hm_dns_name_table names;
    struct hm_dns_zone **zones;
    size_t zone_count;
    uint32_t serial;
    struct hm_index zones_by_name;
    /* Identifies the writing thread by the address of a thread-local variable; NULL: the next
     * thread that writes becomes the writer. */
    const void *writer;
    /* Largest number of labels of any name so far; longer names cannot exist. */
    unsigned labels_max;
    void *spares[SPARE_SIZES][SPARES_PER_SIZE]; /* RCU callbacks fill the free slots */
    struct rcu_head rcu;
};

/* Reference count of this thread's liburcu registration. */
static thread_local unsigned thread_users;

void hm_dns_thread_enter(void)
{
    if (thread_users++ == 0) {
        urcu_qsbr_register_thread();
        urcu_qsbr_thread_offline();
    }
}

void hm_dns_thread_leave(void)
{
    HM_ASSERT(thread_users > 0);
    if (--thread_users == 0) {
        urcu_qsbr_unregister_thread();
    }
}

/* --- Readers ---------------------------------------------------------------------------------- */

static struct hm_dns_node *find_node(const struct hm_dns_map *map, struct hm_bytes name)
{
    return hm_dns_name_table_find(&map->names, name);
}

void hm_dns_map_prefetch(const struct hm_dns_map *map, const struct hm_bytes *packets, size_t count)
{
    struct hm_bytes names[HM_DNS_PREFETCH_MAX];
    HM_ASSERT(count <= HM_DNS_PREFETCH_MAX);
    /* Stops at the first 0 byte, which labels hardly ever contain. */
    for (size_t i = 0; i < count; i++) {
        size_t at = hm_min(HM_DNS_HEADER_SIZE, packets[i].size);
        size_t size = strnlen((const char *)packets[i].data + at, packets[i].size - at);
        names[i] = (struct hm_bytes){packets[i].data + at, size + (at + size < packets[i].size)};
    }
    hm_dns_name_table_prefetch(&map->names, names, count);
}

/* Returns true if the node is the target of one of its zone's apex NS records. */
static bool names_server(const struct hm_dns_node *node)
{
    const struct hm_dns_node *apex =
        find_node(node->zone->map, hm_dns_name_bytes(&node->zone->name));
    const struct hm_dns_rrset *ns = hm_dns_node_find_set(apex, HM_DNS_NS);
    bool found = false;
    for (uint32_t i = 0; ns && i < ns->count && !found; i++) {
        struct hm_bytes record = hm_dns_rrset_record(ns, i);
        found =
            hm_bytes_equal(hm_dns_node_name(node), (struct hm_bytes){record.data + HM_DNS_RR_HEAD,
                                                                     record.size - HM_DNS_RR_HEAD});
    }
    return found;
}

/* Returns the highest ancestor of `node` in its zone that has a DNAME record and therefore
 * occludes `node`, as in hm_dns_image_look_up. Returns `node` if there is no such ancestor, or
 * if `node` is a name server of the zone. */
static const struct hm_dns_node *find_hiding(const struct hm_dns_node *node)
{
    const struct hm_dns_node *highest = node;
    struct hm_bytes at = hm_dns_node_name(node);
    while (at.size > node->zone->name.size) {
        at = hm_dns_name_parent(at);
        const struct hm_dns_node *above = find_node(node->zone->map, at);
        if (hm_dns_node_find_set(above, HM_DNS_DNAME)) {
            highest = above;
        }
    }
    return highest != node && names_server(node) ? node : highest;
}

static __attribute__((noinline)) const struct hm_dns_node *
find_unhidden(const struct hm_dns_node *node)
{
    return find_hiding(node) == node ? node : NULL;
}

static bool has_dname_records(const struct hm_dns_zone *zone)
{
    return __atomic_load_n(&zone->dname_count, __ATOMIC_RELAXED) > 0;
}

const struct hm_dns_node *hm_dns_map_at(const struct hm_dns_map *map, struct hm_bytes name)
{
    const struct hm_dns_node *node = find_node(map, name);
    return node && has_dname_records(node->zone) ? find_unhidden(node) : node;
}

const struct hm_dns_node *hm_dns_map_encloser(const struct hm_dns_map *map,
                                              const struct hm_dns_query *query)
{
    unsigned known = __atomic_load_n(&map->labels_max, __ATOMIC_RELAXED);
    unsigned first = query->label_count > known ? query->label_count - known : 1;
    for (unsigned i = first; i <= query->label_count; i++) {
        size_t at = i < query->label_count ? query->label_at[i] : query->name.size - 1U;
        const struct hm_dns_node *node =
            find_node(map, (struct hm_bytes){query->name.wire + at, query->name.size - at});
        if (node) {
            return has_dname_records(node->zone) ? find_hiding(node) : node;
        }
    }
    return NULL;
}

static struct hm_dns_node *find_wildcard(const struct hm_dns_map *map, struct hm_bytes above)
{
    uint8_t name[HM_DNS_NAME_MAX] = {1, '*'};
    if (above.size + 2 > sizeof name) {
        return NULL;
    }
    memcpy(name + 2, above.data, above.size);
    return find_node(map, (struct hm_bytes){name, above.size + 2});
}

const struct hm_dns_node *hm_dns_map_wildcard(const struct hm_dns_map *map,
                                              const struct hm_dns_node *encloser)
{
    return find_wildcard(map, hm_dns_node_name(encloser));
}

const struct hm_dns_name *hm_dns_zone_name(const struct hm_dns_zone *zone)
{
    return &zone->name;
}

bool hm_dns_zone_is_delegated(const struct hm_dns_zone *zone)
{
    return zone->delegated;
}

const struct hm_dns_soa *hm_dns_zone_soa(const struct hm_dns_zone *zone)
{
    return __atomic_load_n(&zone->soa[0], __ATOMIC_ACQUIRE);
}

const struct hm_dns_soa *hm_dns_zone_plain_soa(const struct hm_dns_zone *zone, bool dnssec_ok,
                                               unsigned *number)
{
    *number = zone->number;
    return __atomic_load_n(&zone->soa[dnssec_ok], __ATOMIC_ACQUIRE);
}

const struct hm_dns_image *hm_dns_zone_signed(const struct hm_dns_zone *zone)
{
    const struct signed_image *image = __atomic_load_n(&zone->signed_image, __ATOMIC_ACQUIRE);
    return image ? image->image : NULL;
}

const struct hm_dnssec_signer *hm_dns_zone_online(const struct hm_dns_zone *zone)
{
    return zone->online;
}

void hm_dns_zone_set_online(struct hm_dns_zone *zone, const struct hm_dnssec_signer *signer)
{
    zone->online = signer;
}

/* --- Sets ------------------------------------------------------------------------------------- */

static void append_u32(struct hm_buf *buf, size_t value)
{
    uint32_t number = (uint32_t)value;
    hm_buf_append(buf, &number, sizeof number);
}

void hm_dns_extra_append(struct hm_buf *buf, uint16_t type, uint32_t ttl, struct hm_bytes rdata)
{
    uint8_t *at = hm_buf_extend(buf, HM_DNS_RR_FIXED + rdata.size);
    memcpy(hm_dns_put_head(at, type, ttl, rdata.size), rdata.data, rdata.size);
}

void hm_dns_set_add(struct hm_dns_set *set, struct hm_bytes rdata, bool preferred,
                    struct hm_bytes extra)
{
    if (rdata.size > UINT16_MAX || set->wire.size + rdata.size + HM_DNS_RR_HEAD > UINT32_MAX) {
        return;
    }
    HM_ASSERT(!preferred || set->preferred == set->count);
    uint8_t *owner = hm_buf_extend(&set->wire, 2);
    hm_dns_put16(owner, HM_DNS_QUESTION_POINTER);
    hm_dns_extra_append(&set->wire, set->type, set->ttl, rdata);
    append_u32(&set->record_ends, set->wire.size);
    hm_buf_append(&set->extra, extra.data, extra.size);
    append_u32(&set->extra_ends, set->extra.size);
    set->count++;
    set->preferred += preferred;
}

void hm_dns_set_fini(struct hm_dns_set *set)
{
    hm_buf_fini(&set->wire);
    hm_buf_fini(&set->record_ends);
    hm_buf_fini(&set->extra);
    hm_buf_fini(&set->extra_ends);
}

/* Returns the record size if all records have the same size, otherwise 0. */
static size_t common_record_size(const struct hm_dns_set *set)
{
    size_t size = set->wire.size / set->count;
    const uint32_t *ends = (const uint32_t *)(const void *)set->record_ends.data;
    bool differ = HM_FIND(ends, set->count, end, *end != size * (size_t)(end - ends + 1));
    return size <= UINT16_MAX && !differ ? size : 0;
}

/* --- Nodes ------------------------------------------------------------------------------------ */

static size_t set_table_bytes(const struct hm_dns_set *set)
{
    size_t offset_count = set->count + (size_t)1;
    return (common_record_size(set) ? 0 : offset_count * sizeof(uint32_t)) +
           (set->extra.size ? offset_count * sizeof(uint32_t) : 0);
}

static const uint32_t *copy_slots(uint8_t **at, const struct hm_buf *ends)
{
    uint32_t *offsets = (uint32_t *)(void *)*at;
    offsets[0] = 0;
    memcpy(offsets + 1, ends->data, ends->size);
    *at += sizeof(uint32_t) + ends->size;
    return offsets;
}

static const uint8_t *copy_bytes(uint8_t **at, const void *data, size_t size)
{
    const uint8_t *copy = *at;
    if (size > 0) {
        memcpy(*at, data, size);
    }
    *at += size;
    return copy;
}

/* Returns the row of `spares` for a node of this size; SPARE_SIZES or more: there is none. */
static unsigned find_spare_row(size_t size)
{
    const unsigned bits = 64U - (unsigned)__builtin_clzll(size - 1);
    return bits < SPARE_BITS_MIN ? SPARE_SIZES : bits - SPARE_BITS_MIN;
}

/* Clears only the node and its `set_count` sets. */
static struct hm_dns_node *allocate_node(struct hm_dns_map *map, size_t size, size_t set_count)
{
    const unsigned row = find_spare_row(size);
    if (row >= SPARE_SIZES) {
        return hm_alloc(1, size);
    }
    void *memory = nullptr;
    for (size_t i = 0; i < SPARES_PER_SIZE && !memory; i++) {
        memory = __atomic_exchange_n(&map->spares[row][i], nullptr, __ATOMIC_ACQUIRE);
    }
    if (!memory) {
        memory = hm_resize(nullptr, 1, (size_t)1 << (SPARE_BITS_MIN + row));
    }
    return memset(memory, 0, sizeof(struct hm_dns_node) + set_count * sizeof(struct hm_dns_rrset));
}

/* Creates a node in one allocation: the node, its sets, their (aligned) tables, its name, which
 * every look-up reads, and then the records. */
static struct hm_dns_node *node_new(struct hm_dns_zone *zone, struct hm_bytes name,
                                    const struct hm_dns_set *sets, size_t count)
{
    size_t size = sizeof(struct hm_dns_node) + count * sizeof(struct hm_dns_rrset) + name.size;
    for (size_t i = 0; i < count; i++) {
        HM_ASSERT(sets[i].count > 0);
        size += set_table_bytes(&sets[i]) + sets[i].wire.size + sets[i].extra.size;
    }
    struct hm_dns_node *node = allocate_node(zone->map, size, count);
    node->zone = zone;
    node->name_size = (uint8_t)name.size;
    HM_ASSERT(count <= UINT8_MAX);
    node->set_count = (uint8_t)count;
    uint8_t *at = (uint8_t *)(void *)&node->sets[count];
    for (size_t i = 0; i < count; i++) {
        struct hm_dns_rrset *to = &node->sets[i];
        to->record_size = (uint16_t)common_record_size(&sets[i]);
        to->record_at = to->record_size ? NULL : copy_slots(&at, &sets[i].record_ends);
        to->extra_at = sets[i].extra.size ? copy_slots(&at, &sets[i].extra_ends) : NULL;
    }
    node->name = copy_bytes(&at, name.data, name.size);
    for (size_t i = 0; i < count; i++) {
        const struct hm_dns_set *from = &sets[i];
        struct hm_dns_rrset *to = &node->sets[i];
        to->type = from->type;
        to->target_offset = from->extra.size || from->finds_addresses
                                ? (uint16_t)(HM_DNS_RR_HEAD + from->target_offset)
                                : 0;
        node->has_indirection |= from->type == HM_DNS_CNAME || from->type == HM_DNS_DNAME;
        to->max = from->max;
        to->count = from->count;
        to->preferred = from->preferred;
        to->wire = copy_bytes(&at, from->wire.data, from->wire.size);
        to->extra = copy_bytes(&at, from->extra.data, from->extra.size);
    }
    HM_ASSERT((size_t)(at - (uint8_t *)(void *)node) == size);
    return node;
}

/* Returns the size of a node that has records. */
static size_t measure_node(const struct hm_dns_node *node)
{
    const struct hm_dns_rrset *last = &node->sets[node->set_count - 1];
    return (size_t)(last->extra - (const uint8_t *)node) +
           (last->extra_at ? last->extra_at[last->count] : 0);
}

/* RCU callbacks run in the order of their calls, so the map still exists. */
static void node_free(struct rcu_head *head)
{
    struct hm_dns_node *node = caa_container_of(head, struct hm_dns_node, rcu);
    const unsigned row = node->set_count ? find_spare_row(measure_node(node)) : SPARE_SIZES;
    for (size_t i = 0; row < SPARE_SIZES && i < SPARES_PER_SIZE && node; i++) {
        node = __atomic_exchange_n(&node->zone->map->spares[row][i], node, __ATOMIC_ACQ_REL);
    }
    hm_free(node);
}

static void soa_free(struct rcu_head *head)
{
    hm_free(caa_container_of(head, struct hm_dns_soa, rcu));
}

/* Asserts that there is a single writer: two would overwrite each other's changes. */
static void check_writer(struct hm_dns_map *map)
{
    HM_ASSERT(!map->writer || map->writer == &thread_users);
    map->writer = &thread_users;
}

void hm_dns_map_hand_over(struct hm_dns_map *map)
{
    map->writer = NULL;
}

static uint64_t now_s(void)
{
    struct timespec now;
    (void)clock_gettime(CLOCK_MONOTONIC_COARSE, &now);
    return (uint64_t)now.tv_sec;
}

static void note_change(struct hm_dns_zone *zone, size_t names)
{
    __atomic_store_n(&zone->names, names, __ATOMIC_RELAXED);
    __atomic_store_n(&zone->changed_s, now_s(), __ATOMIC_RELAXED);
}

/* Updates the zone's counters when `node` replaces `old`. Either may be NULL. */
static void count_node(struct hm_dns_zone *zone, const struct hm_dns_node *node,
                       const struct hm_dns_node *old)
{
    size_t dnames = zone->dname_count + (hm_dns_node_find_set(node, HM_DNS_DNAME) != NULL) -
                    (hm_dns_node_find_set(old, HM_DNS_DNAME) != NULL);
    __atomic_store_n(&zone->dname_count, dnames, __ATOMIC_RELAXED);
    note_change(zone, zone->names + (node != NULL) - (old != NULL));
}

/* Replaces `old` by `node`, or adds it if `old` is NULL. */
static void publish_node(struct hm_dns_map *map, struct hm_dns_node *node, struct hm_dns_node *old)
{
    struct hm_bytes name = hm_dns_node_name(node);
    check_writer(map);
    node->children = old ? old->children : 0;
    node->has_indirection =
        node->has_indirection || (old && old->has_indirection && find_wildcard(map, name));
    struct hm_dns_node *replaced = hm_dns_name_table_put(&map->names, node);
    HM_ASSERT(replaced == old);
    count_node(node->zone, node, old);
    if (old) {
        urcu_qsbr_call_rcu(&old->rcu, node_free);
    }
}

static void retire_node(struct hm_dns_map *map, struct hm_dns_node *node)
{
    check_writer(map);
    hm_dns_name_table_remove(&map->names, node);
    count_node(node->zone, NULL, node);
    urcu_qsbr_call_rcu(&node->rcu, node_free);
}

static void count_labels(struct hm_dns_map *map, struct hm_bytes name)
{
    unsigned labels = 0;
    for (struct hm_bytes at = name; at.size > 1; at = hm_dns_name_parent(at)) {
        labels++;
    }
    if (labels > map->labels_max) {
        __atomic_store_n(&map->labels_max, labels, __ATOMIC_RELAXED);
    }
}

/* Updates `has_indirection` of the parent after a wildcard was added or removed. */
static void mark_wildcard(const struct hm_dns_map *map, struct hm_bytes name)
{
    if (name.size < 3 || name.data[0] != 1 || name.data[1] != '*') {
        return;
    }
    struct hm_dns_node *above = find_node(map, hm_dns_name_parent(name));
    if (above) {
        bool has_indirection = find_wildcard(map, hm_dns_node_name(above)) ||
                               hm_dns_node_find_set(above, HM_DNS_CNAME) ||
                               hm_dns_node_find_set(above, HM_DNS_DNAME);
        __atomic_store_n(&above->has_indirection, has_indirection, __ATOMIC_RELEASE);
    }
}

/* Creates missing nodes between `name` and the apex, and increments `children` of the parent.
 * Parents are created first, so that a reader that finds a name also finds its ancestors. */
static void link_above(struct hm_dns_map *map, struct hm_dns_zone *zone, struct hm_bytes name)
{
    if (name.size == zone->name.size) {
        return;
    }
    struct hm_bytes above = hm_dns_name_parent(name);
    struct hm_dns_node *node = find_node(map, above);
    if (!node) {
        link_above(map, zone, above);
        node = node_new(zone, above, NULL, 0);
        publish_node(map, node, NULL);
        mark_wildcard(map, above);
    }
    node->children++;
}

static void unlink_above(struct hm_dns_map *map, struct hm_dns_zone *zone, struct hm_bytes name)
{
    uint8_t buffer[HM_DNS_NAME_MAX]; /* a copy, because the name of a node is freed with it */
    memcpy(buffer, name.data, name.size);
    for (struct hm_bytes at = {buffer, name.size}; at.size > zone->name.size;) {
        at = hm_dns_name_parent(at);
        struct hm_dns_node *node = find_node(map, at);
        HM_ASSERT(node && node->children > 0);
        node->children--;
        if (node->children > 0 || node->is_explicit) {
            return;
        }
        retire_node(map, node);
        mark_wildcard(map, at);
    }
}

enum hm_status hm_dns_map_put(struct hm_dns_map *map, struct hm_dns_zone *zone,
                              const struct hm_dns_name *name, const struct hm_dns_set *sets,
                              size_t count)
{
    if (hm_dns_map_zone_of(map, name) != zone) {
        return HM_BAD_ARGUMENT;
    }
    struct hm_dns_node *old = find_node(map, hm_dns_name_bytes(name));
    if (!old) {
        count_labels(map, hm_dns_name_bytes(name));
        link_above(map, zone, hm_dns_name_bytes(name));
    }
    struct hm_dns_node *node = node_new(zone, hm_dns_name_bytes(name), sets, count);
    node->is_explicit = true;
    publish_node(map, node, old);
    mark_wildcard(map, hm_dns_name_bytes(name));
    return HM_OK;
}

const struct hm_dns_node *hm_dns_map_find(const struct hm_dns_map *map,
                                          const struct hm_dns_name *name)
{
    return find_node(map, hm_dns_name_bytes(name));
}

void hm_dns_map_remove(struct hm_dns_map *map, struct hm_dns_zone *zone,
                       const struct hm_dns_name *name)
{
    struct hm_dns_node *old = find_node(map, hm_dns_name_bytes(name));
    if (!old || old->zone != zone || !old->is_explicit) {
        return;
    }
    if (old->children > 0 || hm_dns_name_equal(name, &zone->name)) {
        struct hm_dns_node *empty = node_new(zone, hm_dns_name_bytes(name), NULL, 0);
        empty->is_explicit = hm_dns_name_equal(name, &zone->name);
        publish_node(map, empty, old);
        return;
    }
    retire_node(map, old);
    mark_wildcard(map, hm_dns_name_bytes(name));
    unlink_above(map, zone, hm_dns_name_bytes(name));
}

/* --- Zones and the map ------------------------------------------------------------------------ */

static struct hm_dns_zone *find_zone(const struct hm_dns_map *map, struct hm_bytes name)
{
    uint32_t at = HM_INDEX_FIND(&map->zones_by_name, hm_dns_name_hash(name), slot,
                                hm_bytes_equal(hm_dns_name_bytes(&map->zones[slot]->name), name));
    return at == HM_INDEX_END ? NULL : map->zones[at];
}

struct hm_dns_zone *hm_dns_map_zone_of(const struct hm_dns_map *map, const struct hm_dns_name *name)
{
    struct hm_bytes at = hm_dns_name_bytes(name);
    struct hm_dns_zone *zone = find_zone(map, at);
    while (!zone && at.size > 1) {
        at = hm_dns_name_parent(at);
        zone = find_zone(map, at);
    }
    return zone;
}

size_t hm_dns_zone_index(const struct hm_dns_zone *zone)
{
    return zone->index;
}

enum hm_status hm_dns_map_add_zone(struct hm_dns_map *map, const struct hm_dns_name *apex,
                                   bool delegated, struct hm_dns_zone **out)
{
    if (find_zone(map, hm_dns_name_bytes(apex))) {
        return HM_EXISTS;
    }
    struct hm_dns_zone *parent = hm_dns_map_zone_of(map, apex);
    if (parent) { /* creates the names between the two zones */
        link_above(map, parent, hm_dns_name_bytes(apex));
    }
    struct hm_dns_zone *zone = hm_alloc(1, sizeof *zone);
    zone->name = *apex;
    zone->delegated = delegated;
    zone->map = map;
    zone->index = map->zone_count;
    HM_APPEND(map->zones, map->zone_count) = zone;
    hm_index_add(&map->zones_by_name, hm_dns_apex_hash(apex), (uint32_t)zone->index);
    enum hm_status status = hm_dns_map_put(map, zone, apex, NULL, 0);
    HM_ASSERT(status == HM_OK);
    *out = zone;
    return HM_OK;
}

static uint8_t number_of(struct hm_dns_zone_numbers *numbers, const struct hm_dns_name *name)
{
    for (size_t i = HM_DNS_ZONE_FIRST; i < numbers->count; i++) {
        if (hm_dns_name_equal(&numbers->names[i], name)) {
            return (uint8_t)i;
        }
    }
    if (numbers->count == HM_DNS_COUNTED_ZONES) {
        return HM_DNS_ZONE_OTHER;
    }
    numbers->names[numbers->count] = *name;
    return (uint8_t)numbers->count++;
}

void hm_dns_map_number_zones(struct hm_dns_map *map, struct hm_dns_zone_numbers *numbers)
{
    if (numbers->count == 0) {
        numbers->count = HM_DNS_ZONE_FIRST;
    }
    for (size_t i = 0; i < map->zone_count; i++) {
        map->zones[i]->number = number_of(numbers, &map->zones[i]->name);
    }
}

static size_t put_name(uint8_t *at, const struct hm_dns_name *name)
{
    memcpy(at, name->wire, name->size);
    return name->size;
}

static uint16_t encode_soa(uint8_t *at, const struct hm_dns_soa_fields *fields, uint32_t ttl)
{
    size_t size = HM_DNS_RR_FIXED;
    size += put_name(at + size, &fields->mname);
    size += put_name(at + size, &fields->rname);
    const uint32_t numbers[] = {0, fields->refresh, fields->retry, fields->expire,
                                fields->negative_ttl};
    for (size_t i = 0; i < HM_COUNT(numbers); i++) {
        hm_dns_put32(at + size, numbers[i]);
        size += 4;
    }
    (void)hm_dns_put_head(at, HM_DNS_SOA, ttl, size - HM_DNS_RR_FIXED);
    return (uint16_t)size;
}

static void replace_soa(struct hm_dns_zone *zone, struct hm_dns_soa *soa)
{
    struct hm_dns_soa *old = __atomic_exchange_n(&zone->soa[0], soa, __ATOMIC_ACQ_REL);
    __atomic_store_n(&zone->soa[1], zone->signed_image ? NULL : soa, __ATOMIC_RELEASE);
    if (old) {
        urcu_qsbr_call_rcu(&old->rcu, soa_free);
    }
}

void hm_dns_zone_set_soa(struct hm_dns_zone *zone, const struct hm_dns_soa_fields *fields)
{
    struct hm_dns_soa *soa = hm_alloc(1, sizeof *soa);
    uint32_t negative_ttl = hm_min(fields->negative_ttl, fields->ttl);
    soa->serial = &zone->map->serial;
    soa->apex_size = zone->name.size;
    soa->serial_base = fields->serial_base;
    soa->size = encode_soa(soa->answer, fields, fields->ttl);
    (void)encode_soa(soa->negative, fields, negative_ttl);
    hm_dns_map_set_serial(zone->map, fields->serial);
    replace_soa(zone, soa);
}

void hm_dns_map_set_serial(struct hm_dns_map *map, uint32_t serial)
{
    __atomic_store_n(&map->serial, serial, __ATOMIC_RELEASE);
}

static void free_signed(struct rcu_head *head)
{
    struct signed_image *old = caa_container_of(head, struct signed_image, rcu);
    hm_dns_image_release(old->image);
    hm_free(old);
}

void hm_dns_zone_set_signed(struct hm_dns_zone *zone, struct hm_dns_image *image)
{
    struct signed_image *fresh = hm_alloc(1, sizeof *fresh);
    fresh->image = image;
    if (!zone->soa[0]) { /* the zone is served from the image only */
        note_change(zone, image ? hm_dns_image_name_count(image) : 0);
    }
    struct signed_image *old = __atomic_exchange_n(&zone->signed_image, fresh, __ATOMIC_ACQ_REL);
    __atomic_store_n(&zone->soa[1], NULL, __ATOMIC_RELEASE);
    if (old) {
        urcu_qsbr_call_rcu(&old->rcu, free_signed);
    }
}

struct hm_dns_map *hm_dns_map_new(void)
{
    struct hm_dns_map *map = hm_alloc(1, sizeof *map);
    hm_dns_name_table_init(&map->names);
    return map;
}

static void free_retired_map(struct rcu_head *head)
{
    struct hm_dns_map *map = caa_container_of(head, struct hm_dns_map, rcu);
    struct hm_dns_node *node;
    for (size_t at = 0; (node = hm_dns_name_table_next(&map->names, &at)) != NULL;) {
        node_free(&node->rcu);
    }
    hm_dns_name_table_fini(&map->names);
    for (size_t row = 0; row < SPARE_SIZES; row++) {
        HM_EACH(map->spares[row], SPARES_PER_SIZE, spare) {
            hm_free(*spare);
        }
    }
    for (size_t i = 0; i < map->zone_count; i++) {
        hm_free(map->zones[i]->soa[0]);
        if (map->zones[i]->signed_image) {
            free_signed(&map->zones[i]->signed_image->rcu);
        }
        hm_free(map->zones[i]);
    }
    hm_free(map->zones);
    hm_index_fini(&map->zones_by_name);
    hm_free(map);
}

void hm_dns_map_retire(struct hm_dns_map *map)
{
    urcu_qsbr_call_rcu(&map->rcu, free_retired_map);
}

void hm_dns_map_free(struct hm_dns_map *map)
{
    hm_dns_map_retire(map);
    urcu_qsbr_barrier();
}

size_t hm_dns_zone_name_count(const struct hm_dns_zone *zone, uint64_t *age_s)
{
    *age_s = now_s() - __atomic_load_n(&zone->changed_s, __ATOMIC_RELAXED);
    return __atomic_load_n(&zone->names, __ATOMIC_RELAXED);
}

size_t hm_dns_map_name_count(const struct hm_dns_map *map)
{
    return __atomic_load_n(&map->names.count, __ATOMIC_RELAXED);
}
