#include "core/state/sites/site_preview.h"

#include "core/state/sites/site_changes.h"
#include "core/state/sites/waiting_claims.h"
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
        bool replaces = end > 0 && hm_name_equal(&old->items[end - 1]->scope, &record->scope) &&
                        hm_bytes_equal(old->items[end - 1]->key, record->key);
        append_range(records, old, copied, replaces ? end - 1 : end);
        copied = end;
        if (record->index == PRESENT) {
            records->items[records->count++] = record;
        }
    }
    append_range(records, old, copied, old->count);
}

/* ---- the claims that depend on a wildcard, as hm_state_review_claims will decide them ---- */

/* Evaluates the config of a host against the declarations after the change. */
static struct hm_waiting_claims find_waiting(const struct hm_site_preview *preview,
                                             const struct hm_view *view, const struct hm_id *host,
                                             struct hm_arena *arena)
{
    struct hm_view after = *view;
    after.records = preview->records;
    return hm_waiting_claims_find(&after, host, arena);
}

static void note_ended(struct hm_site_preview *preview, struct hm_bytes name)
{
    if (!hm_site_is_declared(&preview->records, name)) {
        hm_records_load(&preview->ended, &(struct hm_record){hm_name_of(HM_SCOPE_VHOSTS), name});
    }
}

/* Grants the free names whose claims stop waiting, and notes the granted names whose claims wait.
 */
static void review_host(struct hm_site_preview *preview, const struct hm_view *view,
                        const struct hm_id *host)
{
    HM_LOCAL(hm_arena, arena);
    const struct hm_allowed_vhosts allowed = hm_state_allowed_vhosts(&view->records);
    const struct hm_waiting_claims claims = find_waiting(preview, view, host, &arena);
    HM_EACH(claims.items, claims.count, listed) {
        const struct hm_claim *claim = &listed->claim;
        const struct hm_name owner = hm_site_owner_of(&view->records, claim->key);
        if (owner.size && !hm_name_equal(&owner, &claim->owner)) {
            continue;
        }
        if (hm_records_of(&view->records, HM_SCOPE_VHOSTS, claim->key)) {
            if (hm_claim_waits(&claims, claim) && !hm_site_is_lost(&view->records, claim->key)) {
                note_ended(preview, claim->key);
            }
        } else if (listed->is_served && hm_state_allows_vhost(&allowed, claim->key) &&
                   !hm_records_of(&preview->changed, HM_SCOPE_VHOSTS, claim->key)) {
            hm_records_load(&preview->changed,
                            &(struct hm_record){hm_name_of(HM_SCOPE_VHOSTS), claim->key,
                                                hm_name_bytes(&claim->owner), PRESENT});
        }
    }
}

/* A name does not end while the claim of this host counts. */
static void keep_claimed_names(struct hm_site_preview *preview, const struct hm_view *view,
                               const struct hm_host_claims *host)
{
    HM_LOCAL(hm_arena, arena);
    const struct hm_name scope = hm_name_of(HM_SCOPE_VHOSTS);
    const struct hm_waiting_claims claims = find_waiting(preview, view, &host->host, &arena);
    HM_EACH(host->claims, host->claims_count, claim) {
        const struct hm_name owner = hm_site_owner_of(&view->records, claim->key);
        if (hm_name_equal(&owner, &claim->owner) && !hm_claim_waits(&claims, claim)) {
            (void)hm_records_delete(&preview->ended, &scope, claim->key, 0);
        }
    }
}

static void review_claims(struct hm_site_preview *preview, const struct hm_state *state)
{
    HM_LOCAL(hm_arena, arena);
    const struct hm_view *view = &state->view;
    const struct hm_range configs = hm_records_range(&view->records, HM_SCOPE_HOSTS);
    for (size_t i = configs.first; i < configs.end; i++) {
        const struct hm_bytes key = view->records.items[i]->key;
        struct hm_id host;
        if (hm_id_parse((const char *)key.data, key.size, &host)) {
            review_host(preview, view, &host);
        }
    }
    struct hm_host_claims *hosts;
    uint32_t count;
    hm_claims_list(&state->claims, &arena, &hosts, &count);
    for (uint32_t i = 0; i < count && preview->ended.count; i++) {
        keep_claimed_names(preview, view, &hosts[i]);
    }
    HM_EACH(state->recent_failures, state->recent_failures_count, failure) {
        hm_arena_clear(&arena);
        const struct hm_waiting_claims lost =
            hm_waiting_claims_of_failure(view, &preview->records, failure, &arena);
        HM_EACH(lost.items, lost.count, listed) {
            note_ended(preview, listed->claim.key);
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
    if (hm_site_batch_has_wildcard(&preview->batch)) {
        review_claims(preview, state);
        merge_records(preview, old);
    }
    return true;
}

/* ---- the rules that nginx keeps after a restore ---- */

static void set_record(struct hm_site_preview *preview, struct hm_record record, bool is_present)
{
    record.index = is_present ? PRESENT : DELETED;
    hm_records_load(&preview->changed, &record);
}

static void set_uses(struct hm_site_preview *preview, const struct hm_declared_name *name,
                     bool is_present)
{
    HM_LOCAL(hm_records, uses);
    hm_site_uses_collect(&uses, name);
    HM_EACH(uses.items, uses.count, use) {
        set_record(preview, **use, is_present);
    }
}

static void replace_declaration(struct hm_site_preview *preview, const struct hm_records *old,
                                const struct hm_record *rule)
{
    HM_LOCAL(hm_arena, arena);
    struct hm_declared_name before = {}, after = {};
    (void)hm_declared_name_find(old, rule->key, &arena, &before);
    if (rule->value.size) {
        after = hm_declared_name_read(rule, &arena);
    }
    set_uses(preview, &before, false);
    set_uses(preview, &after, true);
    const struct hm_record grant = {hm_name_of(HM_SCOPE_VHOSTS), rule->key,
                                    hm_name_bytes(&after.site.service)};
    set_record(preview, grant, rule->value.size > 0);
}

void hm_site_preview_replace(struct hm_site_preview *preview, const struct hm_records *old,
                             const struct hm_records *rules)
{
    HM_EACH(rules->items, rules->count, rule) {
        set_record(preview, **rule, (*rule)->value.size > 0);
        if (hm_name_is(&(*rule)->scope, HM_SCOPE_SITES)) {
            replace_declaration(preview, old, *rule);
        }
    }
    merge_records(preview, old);
}

void hm_site_preview_fini(struct hm_site_preview *preview)
{
    hm_free(preview->records.items);
    hm_records_fini(&preview->changed);
    hm_records_fini(&preview->ended);
    hm_site_batch_fini(&preview->batch);
}
