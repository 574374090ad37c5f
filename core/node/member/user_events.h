/* Submits user events (`hivemind emit`) to the log, and tracks which events of feed `members`
 * have been delivered to this node's modules. */
#pragma once

#include "core/node/runtime/node_struct.h"

/* Returns true if this applied event must be delivered to the modules: it belongs to feed
 * `members`, and is later than the last delivered event. Marks the event as delivered. */
bool hm_user_events_should_deliver(struct hm_node *node, const struct hm_event *event);
/* Returns the position of the last event of feed `members` that was delivered to the modules. */
struct hm_feed_position hm_user_events_delivered(const struct hm_node *node);
/* Marks all events up to `cursor` as delivered, and all later events as undelivered. */
void hm_user_events_skip(struct hm_node *node, struct hm_feed_position cursor);
void hm_user_events_on_emit(struct hm_node *node, const struct hm_request *request);
