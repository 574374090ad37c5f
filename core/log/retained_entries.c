#include "core/log/retained_entries.h"

#include "core/base/memory.h"

#include <string.h>

static void drop_oldest(struct hm_retained_entries *retained)
{
    if (retained->packed.items) {
        retained->bytes -= hm_packed_drop_oldest(&retained->packed);
    } else {
        retained->bytes -= retained->locations[retained->location_first++].bytes;
        retained->location_count--;
    }
}

static void trim_entries(struct hm_retained_entries *retained)
{
    size_t count = hm_retained_count(retained);
    while (count > retained->keep.entries ||
           (count > 1 && retained->bytes > retained->keep.bytes)) {
        drop_oldest(retained);
        count--;
    }
    HM_ASSERT(count == hm_retained_count(retained) && (count > 0 || retained->bytes == 0));
}

void hm_retained_limit(struct hm_retained_entries *retained, struct hm_log_retention keep)
{
    retained->keep.entries = hm_min(keep.entries, HM_KEEP_ENTRIES_MAX);
    retained->keep.bytes = hm_min(keep.bytes, HM_KEEP_BYTES_MAX);
    trim_entries(retained);
}

void hm_retained_add(struct hm_retained_entries *retained, const struct hm_log_entry *entry,
                     uint64_t raft_index)
{
    HM_ASSERT(entry->index == retained->last + 1);
    retained->last = entry->index;
    if (retained->keep.entries == 0) {
        return;
    }
    retained->bytes += entry->request.size;
    if (retained->body) {
        HM_ENQUEUE(retained->locations, retained->location_first, retained->location_count) =
            (struct hm_retained_raft_entry){raft_index, entry->time_ms,
                                            (uint32_t)entry->request.size,
                                            hm_packed_mark(&entry->session, entry->seq)};
    } else {
        hm_packed_add(&retained->packed, &(struct hm_log_item){.index = entry->index,
                                                               .time_ms = entry->time_ms,
                                                               .session = entry->session,
                                                               .seq = entry->seq,
                                                               .data = entry->request});
    }
    trim_entries(retained);
}

size_t hm_retained_count(const struct hm_retained_entries *retained)
{
    return retained->packed.items + retained->location_count;
}

static bool look_up(const struct hm_retained_entries *retained, uint64_t index,
                    const struct hm_retained_raft_entry *location, struct hm_log_item *out)
{
    struct hm_arena arena = {0};
    struct hm_bytes body;
    struct hm_message message;
    bool is_found = retained->body(retained->context, location->raft_index, &body) &&
                    hm_message_decode_only(body, HM_MSG_log_request, &arena, &message) == HM_OK;
    hm_arena_fini(&arena); /* the decoded fields point into `body`, not into the arena */
    if (!is_found) {
        return false;
    }
    *out = (struct hm_log_item){.index = index,
                                .time_ms = location->time_ms,
                                .session = message.log_request.session,
                                .seq = message.log_request.seq,
                                .data = message.log_request.request};
    return true;
}

bool hm_retained_find(const struct hm_retained_entries *retained, uint64_t index,
                      struct hm_log_item *out)
{
    uint64_t oldest = retained->last + 1 - hm_retained_count(retained);
    if (index < oldest || index > retained->last) {
        return false;
    }
    size_t at = (size_t)(index - oldest);
    if (at >= retained->packed.items) {
        at += retained->location_first - retained->packed.items;
        return look_up(retained, index, &retained->locations[at], out);
    }
    hm_packed_find(&retained->packed, index, out);
    return true;
}

uint64_t hm_retained_written(const struct hm_retained_entries *retained,
                             const struct hm_id *session, uint64_t seq)
{
    struct hm_log_item item;
    uint64_t index = retained->last;
    uint32_t mark = hm_packed_mark(session, seq);
    for (size_t left = retained->location_count; left > 0; left--, index--) {
        if (retained->locations[retained->location_first + left - 1].mark == mark &&
            hm_retained_find(retained, index, &item) && item.seq == seq &&
            hm_id_equal(&item.session, session)) {
            return index;
        }
    }
    return hm_packed_written(&retained->packed, session, seq);
}

void hm_retained_pack(struct hm_retained_entries *retained, uint64_t raft_index)
{
    struct hm_log_item item;
    uint64_t index = retained->last + 1 - retained->location_count;
    while (retained->location_count &&
           retained->locations[retained->location_first].raft_index <= raft_index &&
           hm_retained_find(retained, index, &item)) {
        hm_packed_add(&retained->packed, &item);
        retained->location_first++;
        retained->location_count--;
        index++;
    }
    if (retained->location_first > retained->location_count) {
        memmove(retained->locations, retained->locations + retained->location_first,
                retained->location_count * sizeof *retained->locations);
        retained->location_first = 0;
        retained->locations =
            hm_shrink(retained->locations, retained->location_count, sizeof *retained->locations);
    }
}

enum hm_status hm_retained_load(struct hm_retained_entries *retained, struct hm_log_retention keep,
                                const struct hm_log_item *items, size_t count, uint64_t last)
{
    for (size_t i = 0; i < count; i++) {
        if (items[i].index == 0 || items[i].index != last - (count - 1) + i) {
            return HM_BAD_BYTES;
        }
    }
    struct hm_retained_entries loaded = {
        .body = retained->body, .context = retained->context, .last = last};
    hm_retained_entries_fini(retained);
    for (size_t i = 0; i < count; i++) {
        loaded.bytes += items[i].data.size;
        hm_packed_add(&loaded.packed, &items[i]);
    }
    *retained = loaded;
    hm_retained_limit(retained, keep);
    return HM_OK;
}

void hm_retained_entries_fini(struct hm_retained_entries *retained)
{
    hm_packed_fini(&retained->packed);
    hm_free(retained->locations);
    *retained = (struct hm_retained_entries){0};
}
