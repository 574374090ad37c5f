/* Feature levels, which describe what a process supports. Two releases run side by side during
 * an upgrade (docs/how-to/rolling-upgrade.md), so a new feature is enabled in one of two ways:
 * - A feature that involves one peer, such as a new message, is used once that peer has the level.
 * - A feature that involves all nodes, such as a state machine rule or a storage format, is used
 *   once the level is committed, which requires that every member supports it. Otherwise voters
 *   would diverge. Such a rule tests hm_state_feature, and keeps the old behavior for log entries
 *   of lower levels. */
#pragma once

#include <stdint.h>

/* The level of each release. A rule or message tests the level of the release that added it. */
#define HM_FEATURE_1_0 7u
#define HM_FEATURE_1_1 8u
#define HM_FEATURE_1_2 9u
#define HM_FEATURE_1_3 10u
#define HM_FEATURE_2_0 11u
#define HM_FEATURE_2_1 12u
#define HM_FEATURE_3_0 13u
#define HM_FEATURE_3_1 14u

/* The highest level that this release supports. */
#define HM_FEATURE_LEVEL HM_FEATURE_3_1
/* The lowest level of a supported member. No cluster is bootstrapped below this level. The limit
 * does not apply to stored data: a journal or a backup of release 2.0 has level 10 or 11, and the
 * cluster rises from that level. */
#define HM_FEATURE_PEER_OLDEST HM_FEATURE_3_0
/* The lowest format of a data directory. Never raise it: every release writes this format in the
 * data directories of hosts. */
#define HM_FEATURE_OLDEST HM_FEATURE_1_0
/* The lowest format of a data directory with a journal. Never raise it: the journals of release 2.0
 * have this format, also while the level is held at 10. */
#define HM_FEATURE_JOURNAL_OLDEST HM_FEATURE_2_0

/* Returns the name of the release that introduced `level`, such as "1.3", as a static string. A
 * level below the first release gives "0.x", and a level above this release gives "after 3.1". */
const char *hm_feature_release(uint32_t level);
