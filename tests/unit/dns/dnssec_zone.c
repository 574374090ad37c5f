#include "tests/unit/dns/dnssec_zone.h"

#include "core/base/assert.h"
#include "dns_processor/wire/packet.h"
#include "tests/unit/dns/dns_name_order.h"

#include <hivemind/base.h>

#include <stdlib.h>
#include <string.h>

/* A record in wire form: the owner, type, class, TTL, size and data. */
struct record {
    struct hm_bytes owner;
    uint16_t type;
    uint32_t ttl;
    struct hm_bytes rdata;
};

static struct record read_record(ldns_rr *rr, struct hm_arena *arena)
{
    uint8_t *wire;
    size_t size;
    ldns_rr2canonical(rr);
    HM_ASSERT(ldns_rr2wire(&wire, rr, LDNS_SECTION_ANSWER, &size) == LDNS_STATUS_OK);
    uint8_t *copy = hm_arena_alloc(arena, size, 1);
    memcpy(copy, wire, size);
    LDNS_FREE(wire);
    size_t owner = ldns_rdf_size(ldns_rr_owner(rr));
    return (struct record){
        .owner = {copy, owner},
        .type = hm_dns_get16(copy + owner),
        .ttl = hm_dns_get32(copy + owner + 4),
        .rdata = {copy + owner + 10, size - owner - 10},
    };
}

static int compare_records(const void *left, const void *right)
{
    const struct record *a = left;
    const struct record *b = right;
    int order = dns_name_order(a->owner, b->owner);
    order = order ? order : a->type - b->type;
    return order ? order : hm_bytes_compare(a->rdata, b->rdata);
}

/* Groups sorted records into names and RRsets. */
static size_t gather_names(const struct record *records, size_t count, struct hm_arena *arena,
                           struct hm_dns_image_name *names)
{
    size_t name_count = 0;
    struct hm_dns_image_set *set = NULL;
    for (size_t i = 0; i < count; i++) {
        const struct record *at = &records[i];
        bool same = i > 0 && hm_bytes_equal(at->owner, records[i - 1].owner);
        if (!same) {
            struct hm_dns_image_set *sets = hm_arena_alloc(arena, count - i, sizeof *sets);
            names[name_count++] = (struct hm_dns_image_name){at->owner, 0, sets};
        }
        struct hm_dns_image_name *name = &names[name_count - 1];
        if (!same || set->type != at->type) {
            struct hm_bytes *rdata = hm_arena_alloc(arena, count - i, sizeof *rdata);
            set = (struct hm_dns_image_set *)&name->sets[name->set_count++];
            *set = (struct hm_dns_image_set){at->type, at->ttl, 0, rdata};
        }
        ((struct hm_bytes *)set->rdata)[set->count++] = at->rdata;
    }
    return name_count;
}

struct hm_dns_image *dnssec_zone_read(const char *text)
{
    FILE *file = fmemopen((void *)text, strlen(text), "r");
    ldns_zone *zone;
    HM_ASSERT(ldns_zone_new_frm_fp(&zone, file, NULL, 300, LDNS_RR_CLASS_IN) == LDNS_STATUS_OK);
    fclose(file);
    struct hm_arena arena = {0};
    size_t count = ldns_rr_list_rr_count(ldns_zone_rrs(zone));
    struct record *records = hm_arena_alloc(&arena, count, sizeof *records);
    for (size_t i = 0; i < count; i++) {
        records[i] = read_record(ldns_rr_list_rr(ldns_zone_rrs(zone), i), &arena);
    }
    qsort(records, count, sizeof *records, compare_records);
    struct hm_dns_image_name *names = hm_arena_alloc(&arena, count, sizeof *names);
    size_t name_count = gather_names(records, count, &arena, names);
    struct record soa = read_record(ldns_zone_soa(zone), &arena);
    struct hm_dns_name apex = {.size = (uint8_t)soa.owner.size};
    memcpy(apex.wire, soa.owner.data, soa.owner.size);
    struct hm_dns_image *empty = hm_dns_image_new(&apex, soa.rdata, soa.ttl);
    struct hm_dns_image *image = hm_dns_image_change(empty, soa.rdata, soa.ttl, names, name_count);
    hm_dns_image_release(empty);
    ldns_zone_deep_free(zone);
    hm_arena_fini(&arena);
    return image;
}

static void push_record(ldns_rr_list *list, struct hm_bytes owner, uint16_t type, uint32_t ttl,
                        struct hm_bytes rdata)
{
    struct hm_buf wire = {0};
    hm_buf_append(&wire, owner.data, owner.size);
    uint8_t *at = hm_buf_extend(&wire, 10);
    hm_dns_put16(at, type);
    hm_dns_put16(at + 2, HM_DNS_CLASS_IN);
    hm_dns_put32(at + 4, ttl);
    hm_dns_put16(at + 8, (uint16_t)rdata.size);
    hm_buf_append(&wire, rdata.data, rdata.size);
    ldns_rr *rr;
    size_t read = 0;
    HM_ASSERT(ldns_wire2rr(&rr, wire.data, wire.size, &read, LDNS_SECTION_ANSWER) ==
              LDNS_STATUS_OK);
    ldns_rr_list_push_rr(list, rr);
    hm_buf_fini(&wire);
}

ldns_rr_list *dnssec_zone_records(const struct hm_dns_image *image)
{
    ldns_rr_list *list = ldns_rr_list_new();
    uint32_t ttl;
    struct hm_bytes soa = hm_dns_image_soa(image, &ttl);
    push_record(list, hm_dns_name_bytes(hm_dns_image_apex(image)), HM_DNS_SOA, ttl, soa);
    const struct hm_dns_image_name *at = hm_dns_image_next(image, (struct hm_bytes){0});
    for (; at; at = hm_dns_image_next(image, at->name)) {
        for (uint32_t s = 0; s < at->set_count; s++) {
            for (uint32_t i = 0; i < at->sets[s].count; i++) {
                push_record(list, at->name, at->sets[s].type, hm_dnssec_ttl(&at->sets[s], i),
                            at->sets[s].rdata[i]);
            }
        }
    }
    return list;
}

struct hm_dnssec_key dnssec_zone_key(uint8_t number)
{
    uint8_t seed[HM_DNSSEC_SEED_BYTES] = {number};
    struct hm_dnssec_key key;
    HM_ASSERT(hm_dnssec_key_read((struct hm_bytes){seed, sizeof seed}, &key));
    return key;
}

struct hm_dnssec_signer dnssec_zone_signer(uint8_t number)
{
    return (struct hm_dnssec_signer){
        .keys = {dnssec_zone_key(number)}, .key_count = 1, .time = DNSSEC_ZONE_TIME};
}
