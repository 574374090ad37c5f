#include "modules/dns/secondary/received_zone.h"

#include "dns_processor/records/static_records.h"
#include "dns_processor/wire/packet.h"

#include <hivemind/codec.h>

/* Limit for the memory of one zone. Further records are ignored, and the transfer fails. */
#define ZONE_BYTES_MAX (256u << 20)

/* Minimum RRSIG RDATA size: the fixed fields and the root name (RFC 4034, section 3.1). */
#define SIGNATURE_SIZE_MIN 19u
/* Decoding limits: RRsets per name, and records per RRset. */
#define SETS_MAX    1024u
#define RECORDS_MAX 65536u

struct hm_dns_received_record {
    struct hm_bytes name; /* owner name in wire format and lower case */
    struct hm_bytes rdata;
    uint32_t ttl;
    uint32_t order; /* order of arrival; 0: the zone had the record before */
    uint16_t type;
    bool removes;
};

static struct hm_bytes copy_bytes(struct hm_dns_received_zone *received, struct hm_bytes bytes)
{
    received->bytes += bytes.size;
    return hm_arena_copy(&received->arena, bytes);
}

static void add_record(struct hm_dns_received_zone *received,
                       const struct hm_dns_received_record *record)
{
    HM_APPEND(received->records, received->count) = *record;
    received->bytes += sizeof *record;
}

void hm_dns_received_zone_add(struct hm_dns_received_zone *received, const struct hm_dns_name *name,
                              uint16_t type, uint32_t ttl, struct hm_bytes rdata, bool removes)
{
    bool is_meta = type == 0 || type == HM_DNS_OPT || hm_dns_type_is_meta(type);
    if (received->bytes > ZONE_BYTES_MAX || is_meta ||
        hm_dns_name_labels_before(name, &received->zone) < 0 ||
        (type == HM_DNS_RRSIG && rdata.size < SIGNATURE_SIZE_MIN)) {
        return;
    }
    if (type == HM_DNS_SOA) {
        received->soa = copy_bytes(received, rdata);
        received->soa_ttl = ttl;
        return;
    }
    struct hm_bytes owner = hm_dns_name_bytes(name);
    const struct hm_dns_received_record *last =
        received->count ? &received->records[received->count - 1] : NULL;
    struct hm_dns_received_record record = {
        .name =
            last && hm_bytes_equal(last->name, owner) ? last->name : copy_bytes(received, owner),
        .rdata = copy_bytes(received, rdata),
        .ttl = ttl,
        .order = (uint32_t)received->count + 1,
        .type = type,
        .removes = removes,
    };
    add_record(received, &record);
}

void hm_dns_received_zone_fini(struct hm_dns_received_zone *received)
{
    hm_arena_fini(&received->arena);
    hm_free(received->records);
    *received = (struct hm_dns_received_zone){0};
}

/* ---- the image ---- */

static int compare_records(const void *left, const void *right)
{
    const struct hm_dns_received_record *a = left;
    const struct hm_dns_received_record *b = right;
    int order = hm_bytes_compare(a->name, b->name);
    if (order == 0) {
        order = (int)a->type - (int)b->type;
    }
    if (order == 0) {
        order = hm_bytes_compare(a->rdata, b->rdata);
    }
    return order ? order : (a->order > b->order) - (a->order < b->order);
}

static const struct hm_dns_image_name *find_present(const struct hm_dns_image *before,
                                                    struct hm_bytes owner)
{
    const struct hm_dns_image_name *name = hm_dns_image_find(before, owner);
    const struct hm_dns_image_name *hashed =
        name ? NULL : hm_dns_image_hashed(before, owner, false);
    return hashed && hm_bytes_equal(hashed->name, owner) ? hashed : name;
}

/* Adds the previous records of the names that change. */
static void add_present(struct hm_dns_received_zone *received, const struct hm_dns_image *before)
{
    size_t count = received->count;
    HM_SORT(received->records, received->count, compare_records);
    for (size_t i = 0; i < count; i++) {
        struct hm_bytes owner = received->records[i].name;
        bool again = i > 0 && hm_bytes_equal(owner, received->records[i - 1].name);
        const struct hm_dns_image_name *name = again ? NULL : find_present(before, owner);
        for (uint32_t s = 0; name && s < name->set_count; s++) {
            const struct hm_dns_image_set *set = &name->sets[s];
            for (uint32_t r = 0; r < set->count; r++) {
                add_record(received, &(struct hm_dns_received_record){.name = owner,
                                                                      .rdata = set->rdata[r],
                                                                      .ttl = set->ttl,
                                                                      .type = set->type});
            }
        }
    }
}

/* The names of the image while they are collected. Each array has space for all records. */
struct image_builder {
    struct hm_dns_image_name *names;
    struct hm_dns_image_set *sets;
    struct hm_bytes *rdata;
    size_t name_count;
    size_t set_count;
    size_t rdata_count;
};

static void gather_record(struct image_builder *to, const struct hm_dns_received_record *record)
{
    struct hm_dns_image_name *name = &to->names[to->name_count - 1];
    struct hm_dns_image_set *set = to->set_count ? &to->sets[to->set_count - 1] : NULL;
    if (name->set_count == 0 || set->type != record->type) {
        set = &to->sets[to->set_count++];
        *set = (struct hm_dns_image_set){record->type, record->ttl, 0, to->rdata + to->rdata_count};
        name->set_count++;
    }
    set->ttl = hm_min(set->ttl, record->ttl); /* an RRset has one TTL (RFC 2181, section 5.2) */
    set->count++;
    to->rdata[to->rdata_count++] = record->rdata;
}

/* Applies the changes. The last change to a record wins. Returns false if a change deletes a
 * record that does not exist. */
static bool apply_changes(const struct hm_dns_received_zone *received, struct image_builder *to)
{
    const struct hm_dns_received_record *records = received->records;
    for (size_t i = 0, next; i < received->count; i = next) {
        for (next = i + 1; next < received->count && records[next].type == records[i].type &&
                           hm_bytes_equal(records[next].name, records[i].name) &&
                           hm_bytes_equal(records[next].rdata, records[i].rdata);
             next++) {
        }
        if (records[i].removes) {
            return false;
        }
        if (i == 0 || !hm_bytes_equal(records[i].name, records[i - 1].name)) {
            to->names[to->name_count++] =
                (struct hm_dns_image_name){records[i].name, 0, to->sets + to->set_count};
        }
        if (!records[next - 1].removes) {
            gather_record(to, &records[next - 1]);
        }
    }
    return true;
}

struct hm_dns_image *hm_dns_received_zone_image(struct hm_dns_received_zone *received,
                                                const struct hm_dns_image *before, const char **why)
{
    if (received->bytes > ZONE_BYTES_MAX) {
        *why = "the zone needs more than 256 MiB of memory";
        return NULL;
    }
    if (received->soa.size == 0) {
        *why = "the zone has no SOA record";
        return NULL;
    }
    if (before) {
        add_present(received, before);
    }
    HM_SORT(received->records, received->count, compare_records);
    struct image_builder room = {
        .names = hm_alloc(received->count + 1, sizeof *room.names),
        .sets = hm_alloc(received->count + 1, sizeof *room.sets),
        .rdata = hm_alloc(received->count + 1, sizeof *room.rdata),
    };
    struct hm_dns_image *image = NULL;
    if (apply_changes(received, &room)) {
        image = hm_dns_image_make(&received->zone, before, received->soa, received->soa_ttl,
                                  room.names, room.name_count);
    }
    hm_free(room.names);
    hm_free(room.sets);
    hm_free(room.rdata);
    if (!image) {
        *why = "the incremental transfer does not match the local copy of the zone";
        return NULL;
    }
    /* Look-ups go up to the apex, so it must exist. */
    if (!hm_dns_image_find_set(hm_dns_image_top(image), HM_DNS_NS)) {
        hm_dns_image_release(image);
        *why = "the zone has no NS records";
        return NULL;
    }
    return image;
}

/* ---- files ---- */

/* Encodes a name and its RRsets. */
static void put_name(struct hm_buf *out, const struct hm_dns_image_name *name)
{
    hm_wire_put_bytes(out, name->name);
    hm_put_varint(out, name->set_count);
    HM_EACH(name->sets, name->set_count, set) {
        hm_put_varint(out, set->type);
        hm_put_varint(out, set->ttl);
        hm_put_varint(out, set->count);
        for (uint32_t j = 0; j < set->count; j++) {
            hm_wire_put_bytes(out, set->rdata[j]);
        }
    }
}

static void put_soa(struct hm_buf *out, const struct hm_dns_image *image)
{
    uint32_t ttl;
    struct hm_bytes soa = hm_dns_image_soa(image, &ttl);
    hm_put_varint(out, ttl);
    hm_wire_put_bytes(out, soa);
}

void hm_dns_image_write(const struct hm_dns_image *image, struct hm_buf *out)
{
    struct hm_dns_image_walk walk;
    const struct hm_dns_image_name *before, *name;
    put_soa(out, image);
    hm_dns_image_walk_begin(&walk, NULL, image);
    while (hm_dns_image_walk_next(&walk, &before, &name)) {
        put_name(out, name);
    }
}

static void get_set(struct hm_reader *in, struct hm_arena *arena, struct hm_dns_image_set *out)
{
    out->type = (uint16_t)hm_wire_get_at_most(in, UINT16_MAX);
    out->ttl = (uint32_t)hm_wire_get_at_most(in, UINT32_MAX);
    out->count = hm_wire_get_count(in, RECORDS_MAX);
    in->bad = in->bad || out->count == 0 || out->type == HM_DNS_SOA;
    struct hm_bytes *rdata = hm_arena_alloc(arena, out->count, sizeof *rdata);
    for (uint32_t i = 0; i < out->count; i++) {
        struct hm_reader as_written = *in; /* keeps the case, which signatures cover */
        (void)hm_dns_static_get(in, arena, out->type);
        rdata[i] = hm_wire_get_sized(&as_written, UINT16_MAX);
    }
    out->rdata = rdata;
}

/* Parses a name. Returns false if there are no more, or the bytes are invalid. */
static bool get_name(struct hm_reader *in, const struct hm_dns_name *apex, struct hm_arena *arena,
                     struct hm_dns_image_name *out)
{
    struct hm_dns_name name = hm_dns_get_name(in);
    if (in->bad || name.size == 0) {
        return false;
    }
    out->name = hm_arena_copy(arena, hm_dns_name_bytes(&name));
    in->bad = hm_dns_name_labels_before(&name, apex) < 0;
    out->set_count = hm_wire_get_count(in, SETS_MAX);
    struct hm_dns_image_set *sets = hm_arena_alloc(arena, out->set_count, sizeof *sets);
    for (uint32_t i = 0; i < out->set_count; i++) {
        get_set(in, arena, &sets[i]);
    }
    out->sets = sets;
    return !in->bad;
}

struct hm_dns_image *hm_dns_image_read(const struct hm_dns_name *zone, struct hm_bytes bytes)
{
    HM_LOCAL(hm_arena, arena);
    struct hm_reader in = hm_reader_of(bytes);
    HM_AUTO_FREE struct hm_dns_image_name *names = NULL;
    size_t count = 0;
    uint32_t ttl = (uint32_t)hm_wire_get_at_most(&in, UINT32_MAX);
    struct hm_bytes soa = hm_dns_static_get(&in, &arena, HM_DNS_SOA);
    struct hm_dns_image_name name;
    while (hm_reader_left(&in) && get_name(&in, zone, &arena, &name)) {
        HM_APPEND(names, count) = name;
    }
    struct hm_dns_image *image =
        in.bad ? NULL : hm_dns_image_make(zone, NULL, soa, ttl, names, count);
    if (image &&
        (hm_reader_left(&in) || !hm_dns_image_find_set(hm_dns_image_top(image), HM_DNS_NS))) {
        hm_dns_image_release(image);
        image = NULL;
    }
    return image;
}
