#include "core/state/feature_gate.h"

#include "core/base/memory.h"
#include "core/state/feature_hold.h"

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
    struct hm_outdated_members list = {.is_held = hm_feature_hold_find_member(members) != NULL};
    HM_EACH(members->items, members->count, member) {
        if (hm_member_supported_level(*member) < level) {
            hm_outdated_members_add(&list, &(*member)->name);
        }
    }
    return list;
}

void hm_outdated_members_remove(struct hm_outdated_members *list, const struct hm_name *name)
{
    struct hm_label *found =
        HM_FIND(list->names, list->names_count, one, hm_name_equal_nocase(&one->name, name));
    if (found) {
        *found = list->names[--list->names_count];
        list->total--;
    }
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
    if (list->is_held && list->names_count == 0) {
        hm_buf_printf(why,
                      "%s requires feature level %u, but the upgrade to release %s is on hold; to "
                      "end the hold, run `hivemind upgrade finalize`",
                      what, level, hm_feature_release(level));
        return;
    }
    hm_buf_printf(why, "%s requires release %s on all members, but ", what,
                  hm_feature_release(level));
    if (list->names_count == 0) {
        hm_buf_append_text(why, "the control plane has not confirmed the upgrade yet; try again in "
                                "a few seconds");
        return;
    }
    hm_outdated_members_print(list, why);
    hm_buf_append_text(why, list->total == 1 ? " runs an older release; upgrade that node first"
                                             : " run an older release; upgrade those nodes first");
    if (list->is_held) {
        hm_buf_append_text(why, ", and then end the hold with `hivemind upgrade finalize`");
    }
}

bool hm_state_refuses_feature(const struct hm_state *state, uint32_t level, const char *what,
                              struct hm_buf *why)
{
    if (hm_state_feature(state) >= level) {
        return false;
    }
    struct hm_outdated_members older =
        hm_outdated_members_find(&hm_state_view(state)->members, level);
    hm_outdated_members_explain(&older, level, what, why);
    return true;
}
