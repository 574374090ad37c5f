/* Recognizes the control nodes of release 1.3 in stored data: in a backup of that release, which is
 * refused, and in the joins that a journal of release 2.0 has at level 10. The state machine of
 * release 1.3 emits different events for the same log. */
#pragma once

#include "core/state/view/members.h"

/* The last sentence of a refusal of such data, without a period. */
#define HM_UPGRADE_HELP "See `hivemind help upgrade`"

/* Returns true if the member has role control, and runs a release before 2.0. */
bool hm_member_is_control_of_1_3(const struct hm_member *member);
/* Returns true if the control nodes among these members run a release before 2.0. */
bool hm_control_plane_runs_1_3(const struct hm_members *members);
