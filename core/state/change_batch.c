#include "core/state/change_batch.h"

#include "core/state/state_internal.h"

#define EVENT_CHANGES_MAX 256u /* capacity of the message records_changed */

void hm_change_batch_fini(struct hm_change_batch *batch)
{
    hm_free(batch->items);
    hm_index_fini(&batch->by_key);
    hm_arena_fini(&batch->arena);
}

static void add_change(struct hm_change_batch *batch, struct hm_change change)
{
    uint64_t hash = hm_hash(0, change.key);
    uint32_t earlier = HM_INDEX_FIND(&batch->by_key, hash, slot,
                                     hm_name_equal(&batch->items[slot].scope, &change.scope) &&
                                         hm_bytes_equal(batch->items[slot].key, change.key));
    if (earlier == HM_INDEX_END) {
        change.key = hm_arena_copy(&batch->arena, change.key);
        hm_index_add(&batch->by_key, hash, (uint32_t)batch->count);
        HM_APPEND(batch->items, batch->count) = change;
    }
}

void hm_change_batch_put(struct hm_change_batch *batch, const char *scope, struct hm_bytes key,
                         struct hm_bytes value)
{
    add_change(batch, (struct hm_change){.scope = hm_name_of(scope),
                                         .key = key,
                                         .value = hm_arena_copy(&batch->arena, value),
                                         .present = true});
}

void hm_change_batch_delete(struct hm_change_batch *batch, const struct hm_record *record)
{
    if (record) {
        add_change(batch, (struct hm_change){.scope = record->scope, .key = record->key});
    }
}

void hm_change_batch_emit(struct hm_state *state, struct hm_change_batch *batch,
                          struct hm_outcome *out)
{
    uint64_t index = out->index;
    for (size_t first = 0; first < batch->count; first += EVENT_CHANGES_MAX) {
        size_t count = hm_min(batch->count - first, (size_t)EVENT_CHANGES_MAX);
        hm_state_emit_changes(state, &batch->items[first], (uint32_t)count, out);
    }
    out->index = index;
}

static int compare_ages(const void *left, const void *right)
{
    const struct hm_record *a = *(const struct hm_record *const *)left;
    const struct hm_record *b = *(const struct hm_record *const *)right;
    if (a->index == b->index) {
        return hm_bytes_compare(a->key, b->key);
    }
    return a->index < b->index ? -1 : 1;
}

void hm_state_evict_oldest(struct hm_state *state, const char *scope, size_t kept,
                           struct hm_outcome *out)
{
    struct hm_range all = hm_records_range(&state->view.records, scope);
    size_t count = all.end - all.first;
    if (count <= kept) {
        return;
    }
    HM_LOCAL(hm_change_batch, batch);
    const struct hm_record **sorted = hm_arena_alloc(&batch.arena, count, sizeof *sorted);
    for (size_t i = 0; i < count; i++) {
        sorted[i] = state->view.records.items[all.first + i];
    }
    HM_SORT(sorted, count, compare_ages);
    for (size_t i = 0; i < count - kept; i++) {
        hm_change_batch_delete(&batch, sorted[i]);
    }
    hm_change_batch_emit(state, &batch, out);
}
