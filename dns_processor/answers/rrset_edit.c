#include "dns_processor/answers/rrset_edit.h"

#include "core/base/memory.h"

#include <string.h>

/* The records of an RRset or of a set, which are copied in ascending order. */
struct source {
    const uint8_t *wire;
    const uint32_t *record_ends; /* nullptr: every record has `record_size` bytes */
    uint32_t record_size;
    const uint8_t *extra;
    const uint32_t *extra_ends; /* nullptr: there are no additional records */
    uint32_t preferred;
    uint32_t count;
    uint32_t next; /* the first record that was neither copied nor skipped */
};

static struct source open_set(const struct hm_dns_set *set)
{
    return (struct source){.wire = set->wire.data,
                           .record_ends = (const uint32_t *)(const void *)set->record_ends.data,
                           .extra = set->extra.data,
                           .extra_ends = (const uint32_t *)(const void *)set->extra_ends.data,
                           .preferred = set->preferred,
                           .count = set->count};
}

static struct source open_rrset(const struct hm_dns_rrset *set)
{
    if (!set) {
        return (struct source){};
    }
    return (struct source){.wire = set->wire,
                           .record_ends = set->record_at ? set->record_at + 1 : nullptr,
                           .record_size = set->record_size,
                           .extra = set->extra,
                           .extra_ends = set->extra_at ? set->extra_at + 1 : nullptr,
                           .preferred = set->preferred,
                           .count = set->count};
}

/* Returns the offset of item `number`. Without `ends`, every item has `size` bytes. */
static uint32_t find_offset(const uint32_t *ends, uint32_t size, uint32_t number)
{
    return ends && number ? ends[number - 1] : number * size;
}

static int compare_key(const struct source *source, uint32_t number, const struct hm_dns_edit *edit,
                       const struct hm_name *key)
{
    const uint8_t *rdata = source->wire + HM_DNS_RR_HEAD +
                           find_offset(source->record_ends, source->record_size, number);
    struct hm_bytes own = {rdata, hm_dns_get16(rdata - sizeof(uint16_t))};
    if (edit->set.type == HM_DNS_SRV) {
        const uint8_t *target = rdata + edit->set.target_offset;
        own = (struct hm_bytes){target + 1, target[0]};
    }
    return hm_bytes_compare(own, hm_name_bytes(key));
}

/* Appends the items from `first` to `end` to `out`, and their new end offsets to `out_ends`. */
static void copy_items(const uint8_t *bytes, const uint32_t *ends, uint32_t size, uint32_t first,
                       uint32_t end, struct hm_buf *out, struct hm_buf *out_ends)
{
    const uint32_t start = find_offset(ends, size, first);
    const uint32_t total = find_offset(ends, size, end) - start;
    const uint32_t shift = (uint32_t)out->size - start;
    uint32_t *to = (uint32_t *)(void *)hm_buf_extend(out_ends, (end - first) * sizeof *to);
    for (uint32_t i = first; i < end; i++) {
        *to++ = find_offset(ends, size, i + 1) + shift;
    }
    if (total) {
        hm_buf_append(out, bytes + start, total);
    }
}

static void copy_records(struct source *source, uint32_t end, struct hm_dns_set *out)
{
    copy_items(source->wire, source->record_ends, source->record_size, source->next, end,
               &out->wire, &out->record_ends);
    copy_items(source->extra, source->extra_ends, 0, source->next, end, &out->extra,
               &out->extra_ends);
    out->count += end - source->next;
    source->next = end;
}

/* Returns the first remaining record before `end` whose key compares as at least `order`. */
static uint32_t seek_key(const struct source *source, uint32_t end, const struct hm_dns_edit *edit,
                         const struct hm_name *key, int order)
{
    return source->next +
           (uint32_t)HM_SEARCH(end - source->next, at,
                               compare_key(source, source->next + (uint32_t)at, edit, key) < order);
}

/* Merges the remaining records of `old` before `old_end` with those of `fresh` before `fresh_end`.
 */
static void merge_range(const struct hm_dns_edit *edit, struct source *old, uint32_t old_end,
                        struct source *fresh, uint32_t fresh_end, struct hm_dns_set *out)
{
    HM_EACH(edit->keys, edit->key_count, key) {
        copy_records(old, seek_key(old, old_end, edit, key, 0), out);
        old->next = seek_key(old, old_end, edit, key, 1);
        copy_records(fresh, seek_key(fresh, fresh_end, edit, key, 1), out);
    }
    copy_records(old, old_end, out);
    HM_ASSERT(fresh->next == fresh_end);
}

static void merge_records(const struct hm_dns_edit *edit, struct source old, struct hm_dns_set *out)
{
    struct source fresh = open_set(&edit->set);
    out->type = edit->set.type;
    out->target_offset = edit->set.target_offset;
    out->max = edit->set.max;
    out->ttl = edit->set.ttl;
    out->count = 0;
    hm_buf_clear(&out->wire);
    hm_buf_clear(&out->record_ends);
    hm_buf_clear(&out->extra);
    hm_buf_clear(&out->extra_ends);
    merge_range(edit, &old, old.preferred, &fresh, fresh.preferred, out);
    out->preferred = out->count;
    merge_range(edit, &old, old.count, &fresh, fresh.count, out);
}

void hm_dns_edit_apply(const struct hm_dns_edit *edit, const struct hm_dns_rrset *old,
                       struct hm_dns_set *out)
{
    merge_records(edit, open_rrset(old), out);
}

void hm_dns_edit_add_key(struct hm_dns_edit *edit, struct hm_bytes key)
{
    const size_t at =
        HM_SEARCH(edit->key_count, i, hm_bytes_compare(hm_name_bytes(&edit->keys[i]), key) < 0);
    if (at < edit->key_count && hm_bytes_equal(hm_name_bytes(&edit->keys[at]), key)) {
        return;
    }
    struct hm_name added = {.size = (uint8_t)key.size};
    HM_ASSERT(key.size <= HM_NAME_MAX);
    memcpy(added.text, key.data, key.size);
    HM_INSERT(edit->keys, edit->key_count, at) = added;
}

void hm_dns_edit_combine(struct hm_dns_edit *edit, const struct hm_dns_edit *later)
{
    struct hm_dns_set combined = {};
    HM_ASSERT(edit->set.type == later->set.type);
    merge_records(later, open_set(&edit->set), &combined);
    hm_dns_set_fini(&edit->set);
    edit->set = combined;
    HM_EACH(later->keys, later->key_count, key) {
        hm_dns_edit_add_key(edit, hm_name_bytes(key));
    }
}

void hm_dns_edit_fini(struct hm_dns_edit *edit)
{
    hm_dns_set_fini(&edit->set);
    hm_free(edit->keys);
    *edit = (struct hm_dns_edit){};
}
