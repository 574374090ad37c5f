#include "core/log/retained_entries.h"

#include "core/base/assert.h"
#include "core/base/memory.h"

#include <string.h>

static void drop_oldest(struct hm_retained_entries *kept)
{
    if (kept->packed.items) {
        kept->bytes -= hm_packed_drop_oldest(&kept->packed);
    } else {
        kept->bytes -= kept->places[kept->location_first++].bytes;
        kept->place_count--;
    }
}

static void trim_entries(struct hm_retained_entries *kept)
{
    size_t count = hm_retained_count(kept);
    while (count > kept->keep.entries || (count > 1 && kept->bytes > kept->keep.bytes)) {
        drop_oldest(kept);
        count--;
    }
    HM_ASSERT(count == hm_retained_count(kept) && (count > 0 || kept->bytes == 0));
}

void hm_retained_limit(struct hm_retained_entries *kept, struct hm_keep keep)
{
    kept->keep.entries = hm_min(keep.entries, HM_KEEP_ENTRIES_MAX);
    kept->keep.bytes = hm_min(keep.bytes, HM_KEEP_BYTES_MAX);
    trim_entries(kept);
}

static void move_locations(struct hm_retained_entries *kept)
{
    memmove(kept->places, kept->places + kept->location_first,
            kept->place_count * sizeof *kept->places);
    kept->location_first = 0;
}

void hm_retained_add(struct hm_retained_entries *kept, const struct hm_log_entry *entry,
                     uint64_t raft_index)
{
    HM_ASSERT(entry->index == kept->last + 1);
    kept->last = entry->index;
    if (kept->keep.entries == 0) {
        return;
    }
    kept->bytes += entry->request.size;
    if (kept->body) {
        HM_ENQUEUE(kept->places, kept->location_first, kept->place_count) =
            (struct hm_retained_in_raft){raft_index, entry->time_ms, (uint32_t)entry->request.size,
                                         hm_packed_mark(&entry->session, entry->seq)};
    } else {
        hm_packed_add(&kept->packed, &(struct hm_log_item){.index = entry->index,
                                                           .time_ms = entry->time_ms,
                                                           .session = entry->session,
                                                           .seq = entry->seq,
                                                           .data = entry->request});
    }
    trim_entries(kept);
}

size_t hm_retained_count(const struct hm_retained_entries *kept)
{
    return kept->packed.items + kept->place_count;
}

static bool look_up(const struct hm_retained_entries *kept, uint64_t index,
                    const struct hm_retained_in_raft *place, struct hm_log_item *out)
{
    struct hm_arena arena = {0};
    struct hm_bytes body;
    struct hm_message message;
    bool is_found = kept->body(kept->context, place->raft_index, &body) &&
                    hm_message_decode_only(body, HM_MSG_log_request, &arena, &message) == HM_OK;
    hm_arena_fini(&arena); /* the decoded fields point into `body`, not into the arena */
    if (!is_found) {
        return false;
    }
    *out = (struct hm_log_item){.index = index,
                                .time_ms = place->time_ms,
                                .session = message.log_request.session,
                                .seq = message.log_request.seq,
                                .data = message.log_request.request};
    return true;
}

bool hm_retained_find(const struct hm_retained_entries *kept, uint64_t index,
                      struct hm_log_item *out)
{
    uint64_t oldest = kept->last + 1 - hm_retained_count(kept);
    if (index < oldest || index > kept->last) {
        return false;
    }
    size_t at = (size_t)(index - oldest);
    if (at >= kept->packed.items) {
        at += kept->location_first - kept->packed.items;
        return look_up(kept, index, &kept->places[at], out);
    }
    hm_packed_find(&kept->packed, index, out);
    return true;
}

uint64_t hm_retained_written(const struct hm_retained_entries *kept, const struct hm_id *session,
                             uint64_t seq)
{
    struct hm_log_item item;
    uint64_t index = kept->last;
    uint32_t mark = hm_packed_mark(session, seq);
    for (size_t left = kept->place_count; left > 0; left--, index--) {
        if (kept->places[kept->location_first + left - 1].mark == mark &&
            hm_retained_find(kept, index, &item) && item.seq == seq &&
            hm_id_equal(&item.session, session)) {
            return index;
        }
    }
    return hm_packed_written(&kept->packed, session, seq);
}

void hm_retained_pack(struct hm_retained_entries *kept, uint64_t raft_index)
{
    struct hm_log_item item;
    uint64_t index = kept->last + 1 - kept->place_count;
    while (kept->place_count && kept->places[kept->location_first].raft_index <= raft_index &&
           hm_retained_find(kept, index, &item)) {
        hm_packed_add(&kept->packed, &item);
        kept->location_first++;
        kept->place_count--;
        index++;
    }
    if (kept->location_first > kept->place_count) {
        move_locations(kept);
        kept->places = hm_shrink(kept->places, kept->place_count, sizeof *kept->places);
    }
}

enum hm_status hm_retained_load(struct hm_retained_entries *kept, struct hm_keep keep,
                                const struct hm_log_item *items, size_t count, uint64_t last)
{
    for (size_t i = 0; i < count; i++) {
        if (items[i].index == 0 || items[i].index != last - (count - 1) + i) {
            return HM_BAD_BYTES;
        }
    }
    struct hm_retained_entries loaded = {
        .body = kept->body, .context = kept->context, .last = last};
    hm_retained_entries_fini(kept);
    for (size_t i = 0; i < count; i++) {
        loaded.bytes += items[i].data.size;
        hm_packed_add(&loaded.packed, &items[i]);
    }
    *kept = loaded;
    hm_retained_limit(kept, keep);
    return HM_OK;
}

void hm_retained_entries_fini(struct hm_retained_entries *kept)
{
    hm_packed_fini(&kept->packed);
    hm_free(kept->places);
    *kept = (struct hm_retained_entries){0};
}
