#include "modules/lib/output/site_history.h"

#include "core/sites/site_messages.h"
#include "modules/lib/output/site_difference.h"

/* Returns false unless the change is about a site. */
static bool copy_site_name(const struct hm_change *change, char name[static HM_DOMAIN_MAX + 1])
{
    return hm_name_is(&change->scope, HM_SCOPE_SITES) &&
           hm_text_copy(change->key, name, HM_DOMAIN_MAX + 1);
}

static void learn_change(struct hm_site_history *history, const struct hm_change *change)
{
    char name[HM_DOMAIN_MAX + 1];
    if (!copy_site_name(change, name)) {
        return;
    }
    if (!history->current) {
        *history = (struct hm_site_history){json_object(), json_object()};
    }
    json_t *earlier = json_object_get(history->current, name);
    if (earlier) {
        json_object_set_nocheck(history->replaced, name, earlier);
        json_object_del(history->current, name);
    }
    if (change->present && change->value.size) {
        json_object_set_new_nocheck(
            history->current, name,
            json_stringn_nocheck((const char *)change->value.data, change->value.size));
    }
}

void hm_site_history_learn(struct hm_site_history *history, const struct hm_message *body)
{
    json_object_clear(history->replaced);
    if (body->kind == HM_MSG_record_changed) {
        learn_change(history, &body->record_changed.change);
    } else if (body->kind == HM_MSG_records_changed) {
        HM_EACH(body->records_changed.changes, body->records_changed.changes_count, change) {
            learn_change(history, change);
        }
    } else if (body->kind == HM_MSG_epoch_raised) {
        hm_site_history_fini(history); /* a restore replaces records without events */
    }
}

/* Returns false for an invalid value, and for a name that only redirects. */
static bool decode_site(struct hm_bytes value, struct hm_arena *arena, struct hm_declared_name *out)
{
    return hm_declared_name_decode(value, arena, out) && out->target.size == 0;
}

json_t *hm_site_history_compare(const struct hm_site_history *history,
                                const struct hm_change *change)
{
    char name[HM_DOMAIN_MAX + 1];
    if (!change->present || !copy_site_name(change, name)) {
        return nullptr;
    }
    const json_t *earlier = json_object_get(history->replaced, name);
    if (!earlier) {
        return nullptr;
    }
    HM_LOCAL(hm_arena, arena);
    const struct hm_bytes value = {(const uint8_t *)json_string_value(earlier),
                                   json_string_length(earlier)};
    struct hm_declared_name before;
    struct hm_declared_name after;
    if (!decode_site(value, &arena, &before) || !decode_site(change->value, &arena, &after)) {
        return nullptr;
    }
    json_auto_t *lines = hm_site_list_differences(&before.site, &after.site);
    return json_array_size(lines) ? json_incref(lines) : nullptr;
}

void hm_site_history_fini(struct hm_site_history *history)
{
    json_decref(history->current);
    json_decref(history->replaced);
    *history = (struct hm_site_history){};
}
