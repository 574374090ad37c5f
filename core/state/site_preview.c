#include "core/state/site_preview.h"

#include "core/state/site_changes.h"
#include "core/state/state_internal.h"

#include <string.h>

/* The field `index` of a record in hm_site_preview.changed. */
enum { DELETED, PRESENT };

static void add_change(struct hm_site_preview *preview, const struct hm_state *state,
                       const struct hm_change *change)
{
    struct hm_record record = {change->scope, change->key, change->value,
                               change->present ? PRESENT : DELETED};
    struct hm_name owner;
    /* A released name passes to the service whose claim has waited for the name. */
    if (!change->present && hm_name_is(&change->scope, HM_SCOPE_VHOSTS) &&
        hm_claims_next_owner(&state->claims, change->key, &owner)) {
        record.value = hm_name_bytes(&owner);
        record.index = PRESENT;
    }
    hm_records_load(&preview->changed, &record);
}

static void append_range(struct hm_records *out, const struct hm_records *records, size_t first,
                         size_t end)
{
    if (first < end) {
        memcpy(out->items + out->count, records->items + first, (end - first) * sizeof *out->items);
        out->count += end - first;
    }
}

bool hm_site_preview_make(struct hm_site_preview *preview, const struct hm_state *state,
                          const struct hm_request_sites *request)
{
    const struct hm_records *old = &state->view.records;
    struct hm_records *records = &preview->records;
    if (!hm_state_accepts_sites(state, request, &preview->batch)) {
        return false;
    }
    HM_EACH(preview->batch.changes, preview->batch.change_count, change) {
        add_change(preview, state, change);
    }
    records->items = hm_alloc(old->count + preview->changed.count + 1, sizeof *records->items);
    size_t copied = 0;
    HM_EACH(preview->changed.items, preview->changed.count, item) {
        struct hm_record *record = *item;
        size_t end = hm_records_after(old, &record->scope, record->key);
        bool replaces = hm_records_find(old, &record->scope, record->key) != NULL;
        append_range(records, old, copied, replaces ? end - 1 : end);
        copied = end;
        if (record->index == PRESENT) {
            records->items[records->count++] = record;
        }
    }
    append_range(records, old, copied, old->count);
    return true;
}

void hm_site_preview_fini(struct hm_site_preview *preview)
{
    hm_free(preview->records.items);
    hm_records_fini(&preview->changed);
    hm_site_batch_fini(&preview->batch);
}
