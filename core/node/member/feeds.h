/* The feeds: ordered streams of log events that this node receives and forwards by gossip. */
#pragma once

#include "core/node/runtime/node_struct.h"

void hm_feeds_on_message(struct hm_node *node, const struct hm_sender *sender,
                         const struct hm_message *message);
/* Returns true if no control node has answered this consumer's checks for about 8 s. A check
 * starts once a minute. */
bool hm_feed_checks_are_silent(const struct hm_node *node);
/* Compares events that were read again from a control node with this node's events
 * (feed_checks.c). */
void hm_feed_checks_on_range(struct hm_node *node, const struct hm_peer *from,
                             const struct hm_feed_range *range);
