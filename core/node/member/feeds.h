/* The feeds: events of the log that reach this node by gossip, and that it forwards. */
#pragma once

#include "core/node/shared/node_struct.h"

void hm_feeds_on_message(struct hm_node *node, const struct hm_sender *sender,
                         const struct hm_message *message);
/* Has no control node answered this consumer's last checks, for about 8 s? They begin once a
 * minute. */
bool hm_feed_checks_are_silent(const struct hm_node *node);
/* Compares events that are told once more with those that this node has (feed_checks.c). */
void hm_feed_checks_on_range(struct hm_node *node, const struct hm_peer *from,
                             const struct hm_feed_range *range);
