#include "core/state/sites/obsolete_rules.h"

#include "core/sites/site_declaration.h"
#include "core/state/change_batch.h"
#include "core/state/sites/declared_sites.h"
#include "core/state/state_internal.h"

static const char *const scopes[] = {HM_SCOPE_VHOST_ALLOWLISTS, HM_SCOPE_RETAINED_RULES,
                                     HM_SCOPE_ALLOWLIST_ORDER};

bool hm_scope_has_obsolete_rules(const struct hm_name *scope)
{
    return HM_FIND(scopes, HM_COUNT(scopes), name, hm_name_is(scope, *name)) != NULL;
}

void hm_obsolete_rules_delete(struct hm_state *state, struct hm_outcome *out)
{
    HM_LOCAL(hm_change_batch, batch);
    const struct hm_records *records = &state->view.records;
    HM_EACH(scopes, HM_COUNT(scopes), scope) {
        const struct hm_range all = hm_records_range(records, *scope);
        /* From the end, so that a deletion moves fewer records. */
        for (size_t end = all.end; end > all.first; end--) {
            hm_change_batch_delete(&batch, records->items[end - 1]);
        }
    }
    struct hm_range uses = hm_records_range(records, HM_SCOPE_SITE_USES);
    const struct hm_record *mark;
    while ((mark = hm_site_uses_next(records, HM_SITE_USE_EXCLUSIVE, &uses))) {
        hm_change_batch_delete(&batch, mark);
    }
    hm_change_batch_emit(state, &batch, out);
}
