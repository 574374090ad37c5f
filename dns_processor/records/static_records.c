#include "dns_processor/records/static_records.h"

#include "dns_processor/wire/record_types.h"

#include <hivemind/codec.h>

#include <string.h>

/* Size of the fixed fields of an RRSIG record (RFC 4034, section 3.1), which answers and transfers
 * read. */
#define RRSIG_HEAD 18u

/* ---- types ---- */

bool hm_dns_static_accepts(uint16_t type)
{
    switch (type) {
    case 0:
    case HM_DNS_SOA:
    case HM_DNS_OPT:
    case HM_DNS_RRSIG:
    case HM_DNS_NSEC:
    case HM_DNS_NSEC3:
        return false;
    default:
        return !hm_dns_type_is_meta(type);
    }
}

bool hm_dns_static_finds_addresses(uint16_t type, uint16_t *offset)
{
    const struct hm_dns_record_type *known = hm_dns_type_find(type);
    *offset = known ? known->offset : 0;
    return known && known->finds_addresses;
}

bool hm_dns_static_leaves_zone(const struct hm_dns_name *zone, const struct hm_dns_name *owner,
                               uint16_t type, struct hm_bytes rdata)
{
    if (type == HM_DNS_NS) {
        return !hm_dns_name_equal(owner, zone);
    }
    return (type == HM_DNS_CNAME || type == HM_DNS_DNAME) &&
           !hm_dns_name_is_within(rdata, hm_dns_name_bytes(zone));
}

/* Converts a name to lower case, and returns its size. Returns 0 if it is invalid. */
static size_t normalize_name(uint8_t *at, size_t left)
{
    size_t size = hm_dns_name_size((struct hm_bytes){at, left});
    /* Length bytes are below 'A', so lowering the case does not change them. */
    for (size_t i = 0; i < size; i++) {
        at[i] = (uint8_t)(at[i] + (at[i] >= 'A' && at[i] <= 'Z' ? 32 : 0));
    }
    return size;
}

static size_t scan_string(const uint8_t *at, size_t left)
{
    return left > 0 && at[0] < left ? (size_t)at[0] + 1 : 0;
}

#define TRAILING_FIELDS "*rxBL" /* field codes that consume the rest of the RDATA */

/* Returns the size of an RDATA field, or 0 if the field is invalid or is an empty TRAILING_FIELDS
 * field. */
static size_t scan_field(char part, uint8_t *at, size_t left)
{
    if (part == 'n') {
        return normalize_name(at, left);
    }
    if (strchr("tTw", part)) {
        return scan_string(at, left);
    }
    if (strchr(TRAILING_FIELDS, part)) {
        return left;
    }
    return hm_dns_field_size(part);
}

bool hm_dns_static_check(uint16_t type, uint8_t *rdata, size_t size)
{
    const struct hm_dns_record_type *known = hm_dns_type_find(type);
    size_t at = 0;
    uint8_t nothing = 0;
    if (type == HM_DNS_RRSIG && size < RRSIG_HEAD) {
        return false;
    }
    if (!known || size > UINT16_MAX) {
        return size <= UINT16_MAX;
    }
    if (!rdata) {
        rdata = &nothing;
    }
    for (const char *part = known->parts; *part;) {
        size_t left = size - at;
        size_t taken = scan_field(*part, rdata + at, left);
        if ((taken == 0 && !strchr(TRAILING_FIELDS, *part)) || taken > left) {
            return false;
        }
        at += taken;
        bool field_repeats = *part == 'T' && at != size;
        if (!field_repeats) {
            part++;
        }
    }
    return at == size;
}

/* ---- values ---- */

struct hm_bytes hm_dns_static_get(struct hm_reader *in, struct hm_arena *arena, uint16_t type)
{
    struct hm_bytes data = hm_arena_copy(arena, hm_wire_get_sized(in, UINT16_MAX));
    in->bad = in->bad || !hm_dns_static_check(type, (uint8_t *)(uintptr_t)data.data, data.size);
    return data;
}

static void get_head(struct hm_reader *in, struct hm_dns_static_set *out)
{
    out->type = (uint16_t)hm_wire_get_at_most(in, UINT16_MAX);
    out->ttl = (uint32_t)hm_wire_get_at_most(in, HM_DNS_STATIC_TTL_MAX);
    out->count = hm_wire_get_count(in, HM_DNS_STATIC_BYTES_MAX);
    out->capacity = 0;
}

/* Checks the type and the size of one of the `rrset_count` RRsets of a name. */
static bool is_valid_rrset(const struct hm_dns_static_set *set, size_t rrset_count)
{
    if (!hm_dns_static_accepts(set->type)) {
        return false;
    }
    if (set->type == HM_DNS_CNAME) {
        return set->count == 1 && rrset_count == 1;
    }
    return set->type == HM_DNS_DNAME ? set->count == 1 : set->count > 0;
}

bool hm_dns_static_read(struct hm_bytes value, struct hm_arena *arena,
                        struct hm_dns_static_records *out)
{
    struct hm_reader in = hm_reader_of(value);
    out->count = hm_wire_get_count(&in, HM_DNS_STATIC_TYPES_MAX);
    out->has_role_addresses = false;
    for (uint32_t i = 0; i < out->count && !in.bad; i++) {
        struct hm_dns_static_set *set = &out->sets[i];
        get_head(&in, set);
        bool is_sorted = i == 0 || set[-1].type < set->type;
        in.bad = in.bad || !is_sorted || !is_valid_rrset(set, out->count);
        set->rdata = hm_arena_alloc(arena, in.bad ? 0 : set->count, sizeof *set->rdata);
        for (uint32_t j = 0; j < set->count && !in.bad; j++) {
            set->rdata[j] = hm_dns_static_get(&in, arena, set->type);
        }
    }
    if (!hm_wire_is_read(&in)) {
        out->count = 0;
    }
    return out->count > 0;
}

void hm_dns_static_write(const struct hm_dns_static_records *own, struct hm_buf *out)
{
    struct hm_dns_stored_set sets[HM_DNS_STATIC_TYPES_MAX];
    for (uint32_t i = 0; i < own->count; i++) {
        const struct hm_dns_static_set *set = &own->sets[i];
        sets[i] = (struct hm_dns_stored_set){set->type, set->ttl, set->rdata, set->count};
    }
    hm_dns_stored_sets_encode(&(struct hm_dns_stored_sets){sets, own->count}, out);
}

bool hm_dns_static_has(struct hm_bytes value, uint16_t type)
{
    struct hm_reader in = hm_reader_of(value);
    uint32_t count = hm_wire_get_count(&in, HM_DNS_STATIC_TYPES_MAX);
    for (uint32_t i = 0; i < count && !in.bad; i++) {
        struct hm_dns_static_set set;
        get_head(&in, &set);
        if (set.type == type) {
            return !in.bad;
        }
        for (uint32_t j = 0; j < set.count && !in.bad; j++) {
            (void)hm_wire_get_sized(&in, UINT16_MAX);
        }
    }
    return false;
}

/* ---- changes ---- */

struct hm_dns_static_set *hm_dns_static_find(struct hm_dns_static_records *own, uint16_t type)
{
    return HM_FIND(own->sets, own->count, set, set->type == type);
}

static struct hm_dns_static_set *add_set(struct hm_dns_static_records *own, uint16_t type)
{
    uint32_t at = own->count;
    if (own->count == HM_DNS_STATIC_TYPES_MAX) {
        return NULL;
    }
    for (; at > 0 && own->sets[at - 1].type > type; at--) {
        own->sets[at] = own->sets[at - 1];
    }
    own->count++;
    own->sets[at] = (struct hm_dns_static_set){.type = type};
    return &own->sets[at];
}

void hm_dns_static_merge(struct hm_dns_static_records *own,
                         const struct hm_dns_static_records *later)
{
    bool alone = hm_dns_static_find(own, HM_DNS_CNAME);
    for (uint32_t i = 0; i < later->count && !alone; i++) {
        const struct hm_dns_static_set *from = &later->sets[i];
        bool is_address = from->type == HM_DNS_A || from->type == HM_DNS_AAAA;
        bool is_conflicting_alias = from->type == HM_DNS_CNAME && own->count > 0;
        bool stays_out = is_conflicting_alias || hm_dns_static_find(own, from->type) ||
                         (own->has_role_addresses && is_address);
        struct hm_dns_static_set *set = stays_out ? NULL : add_set(own, from->type);
        if (set) {
            *set = *from;
            set->capacity = 0; /* `rdata` belongs to `later` */
        }
    }
}

bool hm_dns_static_add(struct hm_dns_static_records *own, struct hm_arena *arena, uint16_t type,
                       uint32_t ttl, struct hm_bytes rdata)
{
    struct hm_dns_static_set *set = hm_dns_static_find(own, type);
    if (!set) {
        set = add_set(own, type);
    }
    if (!set) {
        return false;
    }
    size_t at = HM_SEARCH(set->count, i, hm_bytes_compare(set->rdata[i], rdata) < 0);
    set->ttl = ttl;
    if (at < set->count && hm_bytes_equal(set->rdata[at], rdata)) {
        return true;
    }
    if (set->count >= set->capacity) {
        set->capacity = 2 * set->count + 1;
        struct hm_bytes *longer = hm_arena_alloc(arena, set->capacity, sizeof *longer);
        for (uint32_t i = 0; i < set->count; i++) {
            longer[i] = set->rdata[i];
        }
        set->rdata = longer;
    }
    memmove(set->rdata + at + 1, set->rdata + at, (set->count - at) * sizeof *set->rdata);
    set->rdata[at] = rdata;
    set->count++;
    return true;
}

bool hm_dns_static_remove(struct hm_dns_static_records *own, uint16_t type, struct hm_bytes rdata)
{
    struct hm_dns_static_set *set = hm_dns_static_find(own, type);
    if (type == 0) {
        bool any = own->count > 0;
        own->count = 0;
        return any;
    }
    if (!set) {
        return false;
    }
    uint32_t before = set->count;
    HM_FILTER(set->rdata, set->count, one, rdata.size && !hm_bytes_equal(*one, rdata));
    uint32_t retained_count = set->count;
    if (retained_count == 0) {
        HM_REMOVE(own->sets, own->count, (size_t)(set - own->sets), 1);
    }
    return retained_count < before;
}

/* ---- keys ---- */

struct hm_bytes hm_dns_static_tail(struct hm_bytes tail, bool *file)
{
    size_t size = strlen(HM_DNS_STATIC_FILE);
    *file = tail.size > size && memcmp(tail.data + tail.size - size, HM_DNS_STATIC_FILE, size) == 0;
    tail.size -= *file ? size : 0;
    return tail;
}

const char *hm_dns_static_name(const struct hm_dns_name *name, const struct hm_dns_name *zone,
                               char text[HM_DNS_NAME_TEXT_BYTES])
{
    struct hm_dns_name within = *name;
    HM_ASSERT(hm_dns_name_labels_before(name, zone) >= 0);
    within.size = (uint8_t)(name->size - zone->size + 1);
    within.wire[within.size - 1] = 0;
    if (within.size == 1) {
        return memcpy(text, "@", sizeof "@");
    }
    hm_dns_name_format(&within, text);
    return strcmp(text, "@") == 0 ? memcpy(text, "\\@", sizeof "\\@") : text;
}
