#include "core/state/membership/feature_gate.h"

#include "core/state/membership/feature_hold.h"

void hm_outdated_members_add(struct hm_outdated_members *list, const struct hm_name *name)
{
    list->total++;
    if (list->names_count < HM_OLDER_NAMES_MAX) {
        list->names[list->names_count++].name = *name;
    }
}

struct hm_outdated_members hm_outdated_members_find(const struct hm_members *members,
                                                    uint32_t level)
{
    struct hm_outdated_members list = {0};
    HM_EACH(members->items, members->count, member) {
        if (hm_member_supported_level(*member) < level) {
            hm_outdated_members_add(&list, &(*member)->name);
        }
    }
    return list;
}

void hm_outdated_members_print(const struct hm_outdated_members *list, struct hm_buf *out)
{
    for (uint32_t i = 0; i < list->names_count; i++) {
        hm_buf_printf(out, "%s%s", i ? ", " : "", list->names[i].name.text);
    }
    if (list->total > list->names_count) {
        hm_buf_printf(out, " and %u more", list->total - list->names_count);
    }
}

void hm_outdated_members_explain(const struct hm_outdated_members *list, uint32_t level,
                                 const char *what, struct hm_buf *why)
{
    hm_buf_printf(why, "%s requires release %s on all members, but ", what,
                  hm_feature_release(level));
    hm_outdated_members_print(list, why);
    hm_buf_append_text(why, list->total == 1 ? " runs an older release; upgrade that node first"
                                             : " run an older release; upgrade those nodes first");
}
