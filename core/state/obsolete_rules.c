#include "core/state/obsolete_rules.h"

#include "core/base/memory.h"
#include "core/service/site_declaration.h"
#include "core/state/state_internal.h"

#define EVENT_CHANGES_MAX 256u /* capacity of the message records_changed */

static const char *const scopes[] = {HM_SCOPE_VHOST_ALLOWLISTS, HM_SCOPE_RETAINED_RULES,
                                     HM_SCOPE_ALLOWLIST_ORDER};

bool hm_scope_has_obsolete_rules(const struct hm_name *scope)
{
    return HM_FIND(scopes, HM_COUNT(scopes), name, hm_name_is(scope, *name)) != NULL;
}

static bool is_exclusive_use(struct hm_bytes key)
{
    (void)hm_text_word(&key);
    return hm_text_is(hm_text_word(&key), "exclusive");
}

/* Deletes the records of a scope whose keys `selects` accepts, or all records if that is NULL. */
static void delete_records(struct hm_state *state, const char *scope,
                           bool (*selects)(struct hm_bytes key), struct hm_outcome *out)
{
    HM_LOCAL(hm_arena, arena);
    HM_AUTO_FREE struct hm_change *changes = NULL;
    size_t count = 0;
    const struct hm_records *records = &state->view.records;
    struct hm_range all = hm_records_range(records, scope);
    /* From the end, so that a deletion moves fewer records. */
    for (size_t end = all.end; end > all.first; end--) {
        const struct hm_record *record = records->items[end - 1];
        if (!selects || selects(record->key)) {
            HM_APPEND(changes, count) = (struct hm_change){
                .scope = record->scope, .key = hm_arena_copy(&arena, record->key)};
        }
    }
    for (size_t first = 0; first < count; first += EVENT_CHANGES_MAX) {
        size_t size = hm_min(count - first, (size_t)EVENT_CHANGES_MAX);
        hm_state_emit_changes(state, &changes[first], (uint32_t)size, out);
    }
}

void hm_obsolete_rules_delete(struct hm_state *state, struct hm_outcome *out)
{
    HM_EACH(scopes, HM_COUNT(scopes), scope) {
        delete_records(state, *scope, NULL, out);
    }
    delete_records(state, HM_SCOPE_SITE_USES, is_exclusive_use, out);
}
