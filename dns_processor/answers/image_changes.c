#include "dns_processor/answers/image_changes.h"

#include "core/base/search.h"

#include <string.h>

/* Maximum size of an RRset; leaves space for the RRSIG in a TCP response. */
#define SET_BYTES_MAX 60000

struct choice {
    struct hm_bytes rdata;
    bool preferred;
    uint64_t rank;
};

/* Sorts preferred records first, then by a hash seeded with the owner name. Each name thus has a
 * different order, and a record's rank is independent of the other records. */
static int compare_choices(const void *left, const void *right)
{
    const struct choice *a = left;
    const struct choice *b = right;
    return a->preferred != b->preferred ? b->preferred - a->preferred
                                        : (a->rank > b->rank) - (a->rank < b->rank);
}

/* Moves the records that are chosen to the beginning of `rdata`, and returns their number. */
static uint32_t choose_records(const struct hm_dns_name *name, const struct hm_dns_set *set,
                               struct hm_bytes *rdata)
{
    uint32_t wanted = set->max ? hm_min(set->max, set->count) : set->count;
    if (wanted == set->count && set->wire.size <= SET_BYTES_MAX) {
        return wanted;
    }
    HM_AUTO_FREE struct choice *choices = hm_alloc(set->count, sizeof *choices);
    uint64_t seed = hm_hash(set->type, hm_dns_name_bytes(name));
    for (uint32_t i = 0; i < set->count; i++) {
        choices[i] = (struct choice){rdata[i], i < set->preferred, hm_hash(seed, rdata[i])};
    }
    HM_SORT(choices, set->count, compare_choices);
    size_t bytes = 0;
    uint32_t taken = 0;
    for (; taken < wanted; taken++) {
        bytes += HM_DNS_RR_HEAD + choices[taken].rdata.size;
        if (bytes > SET_BYTES_MAX && taken > 0) {
            break;
        }
        rdata[taken] = choices[taken].rdata;
    }
    return taken;
}

/* Copies the records of a set, sorted in canonical order, without duplicates (RFC 4034, section
 * 6.3). */
static struct hm_dns_image_set copy_set(struct hm_arena *arena, const struct hm_dns_name *name,
                                        const struct hm_dns_set *set, bool limited)
{
    HM_ASSERT(set->count > 0);
    const uint32_t *ends = (const uint32_t *)(const void *)set->record_ends.data;
    uint8_t *wire = hm_arena_alloc(arena, set->wire.size, 1);
    struct hm_bytes *rdata = hm_arena_alloc(arena, set->count, sizeof *rdata);
    memcpy(wire, set->wire.data, set->wire.size);
    for (uint32_t i = 0; i < set->count; i++) {
        size_t start = (i ? ends[i - 1] : 0) + HM_DNS_RR_HEAD;
        rdata[i] = (struct hm_bytes){wire + start, ends[i] - start};
    }
    uint32_t taken = limited ? choose_records(name, set, rdata) : set->count;
    return (struct hm_dns_image_set){set->type, set->ttl,
                                     (uint32_t)hm_bytes_sort_unique(rdata, taken), rdata};
}

static int compare_types(const void *left, const void *right)
{
    const struct hm_dns_image_set *a = left;
    const struct hm_dns_image_set *b = right;
    return a->type - b->type;
}

void hm_dns_image_changes_put(struct hm_dns_image_changes *changes, const struct hm_dns_name *name,
                              const struct hm_dns_set *sets, size_t count, bool limited)
{
    struct hm_dns_image_set *copies = hm_arena_alloc(&changes->arena, count, sizeof *copies);
    struct hm_bytes owner = hm_arena_copy(&changes->arena, hm_dns_name_bytes(name));
    for (size_t i = 0; i < count; i++) {
        copies[i] = copy_set(&changes->arena, name, &sets[i], limited);
    }
    HM_SORT(copies, count, compare_types);
    HM_APPEND(changes->names, changes->count) =
        (struct hm_dns_image_name){owner, (uint32_t)count, copies};
}

struct hm_dns_image *hm_dns_image_changes_apply(struct hm_dns_image_changes *changes,
                                                const struct hm_dns_image *before,
                                                const struct hm_dns_zone *zone)
{
    const struct hm_dns_soa *record = hm_dns_zone_soa(zone);
    uint8_t data[sizeof record->answer];
    struct hm_bytes soa = {data, record->size - (size_t)HM_DNS_RR_FIXED};
    memcpy(data, record->answer + HM_DNS_RR_FIXED, soa.size);
    hm_dns_put32(data + soa.size - HM_DNS_SOA_NUMBERS_SIZE, hm_dns_soa_number(record));
    uint32_t ttl = hm_dns_get32(record->answer + 4);
    uint32_t old_ttl;
    if (before && changes->count == 0 && hm_bytes_equal(hm_dns_image_soa(before, &old_ttl), soa) &&
        old_ttl == ttl) {
        return hm_dns_image_hold(before);
    }
    struct hm_dns_image *image =
        hm_dns_image_make(hm_dns_zone_name(zone), before, soa, ttl, changes->names, changes->count);
    hm_arena_clear(&changes->arena);
    changes->count = 0;
    return image;
}

void hm_dns_image_changes_fini(struct hm_dns_image_changes *changes)
{
    hm_free(changes->names);
    hm_arena_fini(&changes->arena);
    *changes = (struct hm_dns_image_changes){0};
}
