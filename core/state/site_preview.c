#include "core/state/site_preview.h"

#include "core/state/site_changes.h"
#include "core/state/state_internal.h"
#include "core/state/waiting_claims.h"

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

/* Sets `records` to the old records with the changes. */
static void merge_records(struct hm_site_preview *preview, const struct hm_records *old)
{
    struct hm_records *records = &preview->records;
    hm_free(records->items);
    records->items = hm_alloc(old->count + preview->changed.count + 1, sizeof *records->items);
    records->count = 0;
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
}

/* Grants the free names of a host whose claims stop waiting, as hm_state_review_claims will. */
static void grant_waiting_claims(struct hm_site_preview *preview, const struct hm_view *view,
                                 const struct hm_id *host)
{
    HM_LOCAL(hm_arena, arena);
    struct hm_host_state committed;
    if (!hm_view_host(view, host, &arena, &committed)) {
        return;
    }
    const struct hm_allowed_vhosts allowed = hm_state_allowed_vhosts(&view->records);
    const struct hm_waiting_claims claims =
        hm_waiting_claims_of(&preview->records, committed.config, &arena);
    HM_EACH(claims.items, claims.count, listed) {
        const struct hm_claim *claim = &listed->claim;
        const struct hm_name owner = hm_site_owner_of(&view->records, claim->key);
        bool is_free = !hm_records_of(&view->records, HM_SCOPE_VHOSTS, claim->key) &&
                       !hm_records_of(&preview->changed, HM_SCOPE_VHOSTS, claim->key) &&
                       (owner.size == 0 || hm_name_equal(&owner, &claim->owner));
        if (listed->is_served && is_free && hm_state_allows_vhost(&allowed, claim->key)) {
            hm_records_load(&preview->changed,
                            &(struct hm_record){hm_name_of(HM_SCOPE_VHOSTS), claim->key,
                                                hm_name_bytes(&claim->owner), PRESENT});
        }
    }
}

bool hm_site_preview_make(struct hm_site_preview *preview, const struct hm_state *state,
                          const struct hm_request_sites *request)
{
    const struct hm_records *old = &state->view.records;
    if (!hm_state_accepts_sites(state, request, &preview->batch)) {
        return false;
    }
    HM_EACH(preview->batch.changes, preview->batch.change_count, change) {
        add_change(preview, state, change);
    }
    merge_records(preview, old);
    if (!hm_site_batch_has_wildcard(&preview->batch)) {
        return true;
    }
    const struct hm_range hosts = hm_records_range(old, HM_SCOPE_HOSTS);
    for (size_t i = hosts.first; i < hosts.end; i++) {
        struct hm_id host;
        if (hm_id_parse((const char *)old->items[i]->key.data, old->items[i]->key.size, &host)) {
            grant_waiting_claims(preview, &state->view, &host);
        }
    }
    merge_records(preview, old);
    return true;
}

void hm_site_preview_fini(struct hm_site_preview *preview)
{
    hm_free(preview->records.items);
    hm_records_fini(&preview->changed);
    hm_site_batch_fini(&preview->batch);
}
