/* Spreads expensive queries over the turns of the event loop, so that any number of clients can
 * list a large cluster without delaying Raft or SWIM.
 *
 * Work is counted in units of one visit to an item in memory, which takes about 50 ns. */
#pragma once

#include "core/node/runtime/node_struct.h"

/* The work of adding an item to a response, and of encoding the item. */
#define HM_LISTING_ITEM_WORK 8u
/* The work after which further queries wait for the next tick. */
#define HM_LISTING_TURN_WORK 100000u

/* Responds to a request, and returns the work that this took. `request->sender` may be NULL. */
typedef size_t hm_listing_handler(struct hm_node *node, const struct hm_request *request);

/* Calls `handler` for the request: immediately if the current turn has work left, and otherwise in
 * a later tick, in the order of arrival. Responds with HM_BUSY if too many requests are waiting. */
void hm_listing_queue_add(struct hm_node *node, const struct hm_request *request,
                          hm_listing_handler *handler);
/* Returns the work of all handlers since the node started. */
uint64_t hm_listing_queue_total_work(const struct hm_node *node);
