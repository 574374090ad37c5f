/* Feature levels: what a process supports. During an upgrade two releases run side by side
 * (docs/UPGRADE.md), so new features begin in two ways:
 * - What concerns one peer, such as a new message, begins when that peer has the level.
 * - What concerns all nodes, such as a rule of `apply` or a new form of stored data, begins when
 *   the level is committed, which is when every member supports it. Otherwise voters would decide
 *   differently. */
#pragma once

/* The highest level that this release supports. Release 1.0 has level 7. */
#define HM_FEATURE_LEVEL 7u
/* The lowest level that this release accepts; lower levels belong to releases 0.x. A data directory
 * below this level is refused, and no cluster is bootstrapped below it. */
#define HM_FEATURE_OLDEST 7u

/* ---- rules of the replicated state, once the level is committed ----
 * They stay also below HM_FEATURE_OLDEST. A log is applied again from its last snapshot, or from
 * its first entry, each entry at the level of its time; and no upgrade makes a snapshot. */
/* A join token ends for a machine when its node has joined. */
#define HM_FEATURE_ARRIVALS 4u
/* Records that a request deletes make room for those that it adds. */
#define HM_FEATURE_FREED_RECORDS 5u
/* The host that served a virtual host last may give it to another of its services. */
#define HM_FEATURE_VACANT_VHOSTS 5u
/* A virtual host that a service goes on without is free at once. */
#define HM_FEATURE_GIVEN_UP_VHOSTS 5u
/* A member that comes back without role host has no services any more. */
#define HM_FEATURE_ENDED_HOSTS 5u
/* Only domain names and wildcards are granted as virtual hosts. */
#define HM_FEATURE_VHOST_NAMES 5u
/* A machine that joins is not told of zones that were given up. */
#define HM_FEATURE_SERVED_ZONES 5u
/* The records of DNS zones have a limit in bytes. */
#define HM_FEATURE_ZONE_BYTES 5u
/* A cluster can be secure: keys of nodes need permits. */
#define HM_FEATURE_PERMITS 6u
/* A zone's own name is granted as a virtual host like any other name in the zone. */
#define HM_FEATURE_ZONE_VHOSTS 6u

/* ---- what all members of a role have to do ---- */
/* nginx shows a site with the tag only= to those networks alone, and the state keeps them. */
#define HM_FEATURE_INSIDE_SITES 6u
/* A store understands HM_STORE_ASK_FOR_HOST. */
#define HM_FEATURE_STORE_FOR_HOST 6u
