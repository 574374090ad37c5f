#include "core/programs/hivemind/problems/voter_state.h"

#include "core/state/view/members.h"
#include "core/wire/member_states.h"
#include "core/wire/node_conditions.h"

#include <string.h>

static bool has_responded(const struct hm_cluster_survey *survey, const struct hm_name *name)
{
    return hm_name_equal_nocase(name, &survey->control.reporter) ||
           hm_text_is(hm_status_field(&survey->status, "name"), name->text);
}

enum hm_voter_state hm_voter_state_find(const struct hm_cluster_survey *survey,
                                        const struct hm_control_node *voter)
{
    if (voter->known) {
        return voter->responsive ? HM_VOTER_REACHABLE : HM_VOTER_UNREACHABLE;
    }
    const struct hm_member_view *view =
        HM_FIND(survey->members.members, survey->members.members_count, one,
                hm_id_equal(&one->member.id, &voter->id));
    if (!view || !hm_member_states_have(view->state, HM_MEMBER_IS_ALIVE)) {
        return HM_VOTER_UNREACHABLE;
    }
    if (hm_cluster_survey_lacks_quorum(survey) && !has_responded(survey, &view->member.name)) {
        return HM_VOTER_UNCONFIRMED;
    }
    return HM_VOTER_REACHABLE;
}

enum hm_voter_state hm_voter_state_of_member(const struct hm_cluster_survey *survey,
                                             const struct hm_member_view *view)
{
    const struct hm_member *member = &view->member;
    if (!hm_member_has_role(member, "control") ||
        !hm_member_states_have(view->state, HM_MEMBER_IS_ALIVE) ||
        has_responded(survey, &member->name)) {
        return HM_VOTER_REACHABLE;
    }
    if (survey->errors[HM_SURVEY_CONTROL]) {
        return HM_VOTER_UNCONFIRMED;
    }
    const struct hm_control_node *voter =
        HM_FIND(survey->control.nodes, survey->control.nodes_count, node,
                node->voting && hm_id_equal(&node->id, &member->id));
    return voter ? hm_voter_state_find(survey, voter) : HM_VOTER_REACHABLE;
}

struct hm_message hm_voter_state_list_members(struct hm_cluster_survey *survey)
{
    static const char alive[] = "alive";
    HM_EACH(survey->members.members, survey->members.members_count, view) {
        const enum hm_voter_state state = hm_voter_state_of_member(survey, view);
        if (state == HM_VOTER_REACHABLE) {
            continue;
        }
        const uint8_t *word = memmem(view->state.data, view->state.size, alive, strlen(alive));
        const size_t start = (size_t)(word - view->state.data);
        HM_LOCAL(hm_buf, words);
        hm_buf_append(&words, view->state.data, start);
        hm_buf_append_text(&words, state == HM_VOTER_UNREACHABLE ? "unreachable" : "unconfirmed");
        hm_buf_append(&words, word + strlen(alive), view->state.size - start - strlen(alive));
        view->state = hm_arena_copy(&survey->arena, hm_buf_view(&words));
    }
    return (struct hm_message){.kind = HM_MSG_members_reply, .members_reply = survey->members};
}
