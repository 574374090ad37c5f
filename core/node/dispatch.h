/* Message dispatch: routes each request and message to its handler. */
#pragma once

#include "core/node/runtime/node_struct.h"

/* The callbacks for this node's outgoing calls, indexed by kind. */
extern const struct hm_call_hooks hm_node_call_hooks[HM_CALL_KIND_COUNT];

/* Handles the messages that this node has sent to itself. */
void hm_dispatch_local_messages(struct hm_node *node);

/* ---- event_dispatch.c ---- */

/* Event dispatch: propagates a log event to the member list, the catalog and the modules. */

/* Updates the engines, the catalog and the modules after an event was applied to the view. */
void hm_event_dispatch_on_event(struct hm_node *node, const struct hm_event *event);
/* Reloads the derived state after a snapshot has replaced the view of a control node. */
void hm_event_dispatch_on_replaced(struct hm_node *node);
/* Notifies the roles that this node was fenced. */
void hm_event_dispatch_on_fenced(struct hm_node *node);
