/* Listings of instances for nodes and commands of releases 1.0 and 1.1, whose messages have no
 * codes. This is the only code that reads the state of an instance from a sentence. Release 1.3
 * does not run alongside these releases, and will not need this file. */
#pragma once

#include "core/wire/message.h"

/* Returns the form of a query that a node with the feature level `level` understands. That form may
 * select more instances. Other messages are returned unchanged. */
struct hm_message hm_legacy_listing_query(const struct hm_message *query, uint32_t level);

/* Converts a legacy response to an instances_reply or instances_page, which points into `reply` and
 * `arena`. Conditions are recovered; ranks, verdicts and splits are unknown. Other messages are
 * returned unchanged. */
struct hm_message hm_legacy_listing_decode(const struct hm_message *reply, struct hm_arena *arena);
/* The opposite conversion, for an instances_reply or instances_page. */
struct hm_message hm_legacy_listing_encode(const struct hm_message *reply, struct hm_arena *arena);
