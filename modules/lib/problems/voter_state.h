/* Decides whether the voters of the control plane respond. The list of members is not enough: a
 * node does not monitor every member, and without a quorum, no failed member is removed. */
#pragma once

#include "modules/lib/problems/cluster_survey.h"

enum hm_voter_state : uint8_t {
    HM_VOTER_REACHABLE,
    HM_VOTER_UNCONFIRMED, /* not suspected, but there is no leader that tracks the voter */
    HM_VOTER_UNREACHABLE,
};

/* `voter` is a node in the control plane's reply of a complete survey. */
[[nodiscard]] enum hm_voter_state hm_voter_state_find(const struct hm_cluster_survey *survey,
                                                      const struct hm_control_node *voter);
/* Returns the state of a control node that the survey lists as alive. For every other member,
 * returns HM_VOTER_REACHABLE, because the listed state needs no correction. */
[[nodiscard]] enum hm_voter_state hm_voter_state_of_member(const struct hm_cluster_survey *survey,
                                                           const struct hm_member_view *view);
/* Returns the survey's members as a members_reply for display, which points into the survey. The
 * keyword `unconfirmed` or `unreachable` replaces a false `alive`. Call only once. */
[[nodiscard]] struct hm_message hm_voter_state_list_members(struct hm_cluster_survey *survey);
