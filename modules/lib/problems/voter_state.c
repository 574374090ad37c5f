#include "modules/lib/problems/voter_state.h"

#include "core/state/view/members.h"
#include "core/wire/member_states.h"
#include "core/wire/node_conditions.h"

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
    HM_EACH(survey->members.members, survey->members.members_count, view) {
        const enum hm_voter_state state = hm_voter_state_of_member(survey, view);
        if (state == HM_VOTER_REACHABLE) {
            continue;
        }
        unsigned states = hm_member_states_decode(view->state) & ~(unsigned)HM_MEMBER_IS_ALIVE;
        states |=
            state == HM_VOTER_UNREACHABLE ? HM_MEMBER_IS_UNREACHABLE : HM_MEMBER_IS_UNCONFIRMED;
        view->state = hm_member_states_encode(states, &survey->arena);
    }
    return (struct hm_message){.kind = HM_MSG_members_reply, .members_reply = survey->members};
}
