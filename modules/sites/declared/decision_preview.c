#include "modules/sites/declared/decision_preview.h"

#include <hivemind/module.h>

static int compare_names(const void *left, const void *right)
{
    const struct hm_planned_name *a = left, *b = right;
    return hm_bytes_compare(a->name, b->name);
}

/* Adds a name that the command leaves unchanged in the cluster, but changes on nginx. */
static void add_released_name(struct hm_site_preview *after, struct hm_bytes name)
{
    struct hm_site_batch *batch = &after->batch;
    struct hm_planned_name planned = {.name = hm_arena_copy(&batch->arena, name)};
    const bool is_declared =
        hm_declared_name_find(&after->records, name, &batch->arena, &planned.after);
    planned.action = is_declared ? HM_SITE_DECLARE : HM_SITE_DELETE;
    HM_APPEND(batch->names, batch->name_count) = planned;
}

void hm_decision_preview_make(struct hm_decision_preview *preview, const struct hm_records *records,
                              const struct hm_site_preview *change, struct hm_bytes decided,
                              struct hm_kept_rules *kept)
{
    HM_LOCAL(hm_records, names);
    HM_LOCAL(hm_records, previous);
    for (struct hm_bytes name; hm_text_line(&decided, &name);) {
        hm_records_load(&names, &(struct hm_record){hm_name_of(HM_SCOPE_SITES), name});
    }
    HM_EACH(kept->records.items, kept->records.count, rule) {
        hm_records_load(&previous, *rule);
    }
    struct hm_site_preview *after = &preview->after;
    hm_site_preview_replace(&preview->before, records, &previous);
    hm_kept_rules_release(kept, &change->records, &names);
    hm_site_preview_replace(after, &change->records, &kept->records);
    HM_EACH(change->ended.items, change->ended.count, grant) {
        hm_records_load(&after->ended, *grant);
    }
    HM_EACH(change->batch.names, change->batch.name_count, planned) {
        HM_APPEND(after->batch.names, after->batch.name_count) = *planned;
    }
    const struct hm_range sites = hm_records_range(&previous, HM_SCOPE_SITES);
    for (size_t i = sites.first; i < sites.end; i++) {
        const struct hm_bytes name = previous.items[i]->key;
        if (!hm_records_of(&kept->records, HM_SCOPE_SITES, name) &&
            !hm_site_batch_find(&change->batch, name)) {
            add_released_name(after, name);
        }
    }
    HM_SORT(after->batch.names, after->batch.name_count, compare_names);
}

void hm_decision_preview_fini(struct hm_decision_preview *preview)
{
    hm_site_preview_fini(&preview->before);
    hm_site_preview_fini(&preview->after);
}
