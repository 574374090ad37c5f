/* Requests to the event log: the leader proposes them, other nodes forward them to it. */
#pragma once

#include "core/node/shared/node_struct.h"
#include "core/wire/enroll_frames.h"

/* Who gets the answer to a request that waits for its commit. */
struct hm_pending {
    uint64_t token; /* number of the request in the log */
    struct hm_id session;
    uint64_t call;         /* number of the call at the asking node; for joins: of their batch */
    struct hm_peer joiner; /* where the session is reached */
    bool is_join;
    bool is_enrollment;
    struct hm_enroll_digest question; /* of an enrollment */
};

/* Proposes a request to the event log. HM_NOT_LEADER on a node that does not lead. */
HM_MUST_USE enum hm_status hm_proposals_propose(struct hm_node *node, const struct hm_id *session,
                                                uint64_t seq, struct hm_bytes request,
                                                struct hm_pending *pending);
/* Finds and removes who waits for this answer of the log; false: nobody does here. */
bool hm_proposals_take_pending(struct hm_node *node, uint64_t token, struct hm_pending *out);
/* Sends the outcome of a request to its session. The outcome of an enrollment is signed with the
 * root key, because the member that relays it is not trusted. */
void hm_proposals_answer(struct hm_node *node, const struct hm_pending *pending,
                         const struct hm_outcome *outcome);
void hm_proposals_on_submit(struct hm_node *node, const struct hm_request *request);
