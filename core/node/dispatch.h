/* The table of messages: which handler gets each request and message. */
#pragma once

#include "core/node/shared/node_struct.h"

/* Functions for this node's own calls, by kind. */
extern const struct hm_call_hooks hm_node_call_hooks[HM_CALL_KIND_COUNT];

/* Handles the messages that this node has sent to itself. */
void hm_dispatch_mail(struct hm_node *node);

/* ---- tell_parts_of_event.c ---- */

/* What follows from an event of the log in the rest of the node: members, catalog, modules. */

/* An event was applied to the view: engines and catalog follow. */
void hm_events_on_event(struct hm_node *node, const struct hm_event *event);
/* The view of a control node was replaced by a snapshot. */
void hm_events_on_replaced(struct hm_node *node);
/* This node was fenced: tells its roles. */
void hm_events_on_fenced(struct hm_node *node);
