/* Recognizes the control nodes of release 1.3, in order to refuse them and their backups. The state
 * machine of that release emits different events for the same log. */
#pragma once

#include "core/state/view/members.h"

/* The last sentence of each such refusal, without a period. */
#define HM_UPGRADE_HELP "See `hivemind help upgrade`"
/* The reason why a node does not follow a control plane. */
#define HM_CONTROL_PLANE_OUTDATED                                                                 \
    "the control plane runs release 1.3, which this release cannot join: install release 1.3 on " \
    "this machine, and upgrade the cluster to release 2.0.0 first. " HM_UPGRADE_HELP

/* Returns true if the member has role control, and runs a release before 2.0. */
bool hm_member_is_control_of_1_3(const struct hm_member *member);
/* Returns true if the control nodes among these members run a release before 2.0. */
bool hm_control_plane_runs_1_3(const struct hm_members *members);
