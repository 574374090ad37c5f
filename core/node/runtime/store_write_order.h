/* Keeps this node's writes to the store in order when the store role runs on other nodes only.
 *
 * Each response raises high-water marks, which the next request carries as its conditions. Each
 * attempt goes to one specific node under a lease, which limits the attempt's timestamp. A retry
 * can therefore supersede an attempt whose outcome is unknown. Without a lease, a call first sends
 * a probe to any node with the role. The state of a call is in its encoded message. */
#pragma once

#include "core/log/client_calls.h"
#include "core/wire/role_request.h"
#include <hivemind/ordered_request.h>

/* A zeroed struct is the initial state. */
struct hm_store_order {
    struct hm_order_mark *marks; /* fewer than HM_ORDER_MARKS_MAX */
    size_t mark_count;
    struct hm_id lease_node;
    uint64_t lease_limit;
    hm_ms lease_until;
};

enum hm_order_action {
    HM_ORDER_DELIVER, /* the response is final */
    HM_ORDER_REPEAT,  /* send the call again */
    HM_ORDER_IGNORE,  /* the response belongs to an abandoned attempt */
};

/* Wraps the message of a new call in an ordered_request, if the call is a write to the store. */
void hm_store_order_begin(const struct hm_store_order *order, struct hm_call *call);
/* Abandons the call's previous attempt, writes the message for the next attempt to `out`, and sets
 * `*target` to its receiver (none: any node with the role). Returns false, and changes nothing, if
 * the call is not ordered. */
bool hm_store_order_build_attempt(struct hm_store_order *order, hm_ms now, struct hm_call *call,
                                  struct hm_id *target, struct hm_buf *out);
/* Processes the response to any call. Removes the envelope from `answer` if the call is ordered. */
enum hm_order_action hm_store_order_accept(struct hm_store_order *order, hm_ms now,
                                           struct hm_call *call, struct hm_answer *answer);
/* Releases the memory. */
void hm_store_order_fini(struct hm_store_order *order);
