/* Signed events. In a secure cluster a control node signs each event that it gives to the feeds, so
 * that those who pass it on cannot change it or make one up. The signature is a message
 * event_signature behind the event's own, in its body. It covers the cluster and all fields of the
 * event. No I/O. */
#pragma once

#include "core/wire/node_key.h"

/* The event without what stands behind the first message of its body; it points into `event`. */
struct hm_event hm_event_unsigned(const struct hm_event *event);
/* The event with a signature, some 20 us of work. Its body is in `body`, which has to be empty. */
struct hm_event hm_event_sign(const struct hm_node_key *signer, uint64_t cluster,
                              const struct hm_event *event, struct hm_buf *body);
/* The key id of the signer that the event names; none: it has no signature. */
struct hm_id hm_event_signer(const struct hm_event *event);
/* Has that signer signed it, in this cluster? Some 60 us of work. */
HM_MUST_USE bool hm_event_is_signed(const struct hm_event *event, uint64_t cluster);
