/* Feature levels: what a process supports. During an upgrade two releases run side by side
 * (docs/how-to/rolling-upgrade.md), so new features begin in two ways:
 * - What concerns one peer, such as a new message, begins when that peer has the level.
 * - What concerns all nodes, such as a rule of `apply` or a new form of stored data, begins when
 *   the level is committed, which is when every member supports it. Otherwise voters would decide
 * differently. Such a rule tests hm_state_feature, and keeps the old behaviour for log entries of
 *   lower levels. */
#pragma once

/* The highest level that this release supports. Release 1.0 has level 7. */
#define HM_FEATURE_LEVEL 7u
/* The lowest level that this release accepts; lower levels belong to releases 0.x. A data directory
 * below this level is refused, and no cluster is bootstrapped below it. */
#define HM_FEATURE_OLDEST 7u
