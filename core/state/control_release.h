/* Recognizes the control nodes of release 1.3. The state machines of releases 1.3 and 2.0 emit
 * different events for the same log, so a control plane never has nodes of both releases. A cluster
 * is upgraded by the restore of a backup (docs/how-to/upgrade-from-1.3.md). */
#pragma once

#include "core/state/members.h"

/* The last sentence of each refusal during that upgrade, without a period. */
#define HM_UPGRADE_HELP "See `hivemind help upgrade-from-1.3`"
/* The reason why a node does not follow a control plane. */
#define HM_CONTROL_PLANE_OUTDATED                                                               \
    "the control plane runs release 1.3, which a node of release 2.0 cannot join: upgrade the " \
    "control nodes first, or install release 1.3 on this machine. " HM_UPGRADE_HELP

/* Returns true if the member has role control, and runs a release before 2.0. */
bool hm_member_is_control_of_1_3(const struct hm_member *member);
/* Returns true if the control nodes among these members run a release before 2.0. */
bool hm_control_plane_runs_1_3(const struct hm_members *members);
