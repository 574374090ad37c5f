/* Requests to the event log. The leader proposes them, and other nodes forward them to the
 * leader. */
#pragma once

#include "core/crypto/enroll_frames.h"
#include "core/node/runtime/node_struct.h"

/* The recipient of the response to a request that awaits its commit. */
struct hm_pending_proposal {
    uint64_t token; /* identifies the proposal in the log's response */
    struct hm_id session;
    uint64_t call;         /* the requester's call id; for joins, the batch number */
    struct hm_peer joiner; /* address of the node that owns the session */
    bool is_join;
    bool is_enrollment;
    uint32_t join_token;              /* ID of the token in the enrollment request */
    struct hm_enroll_digest question; /* digest of the enrollment request */
};

/* Proposes a request to the event log, and stores a copy of `pending` until the outcome is
 * known. Returns HM_NOT_LEADER if this node is not the leader. */
HM_MUST_USE enum hm_status hm_proposals_propose(struct hm_node *node, const struct hm_id *session,
                                                uint64_t seq, struct hm_bytes request,
                                                struct hm_pending_proposal *pending);
/* Proposes a request of this node whose outcome nobody awaits. */
enum hm_status hm_proposals_propose_own(struct hm_node *node, const struct hm_message *request);
/* Removes the pending request with this token, and stores it in `out`. Returns false if there is
 * no such request. */
bool hm_proposals_take_pending(struct hm_node *node, uint64_t token,
                               struct hm_pending_proposal *out);
/* Sends the outcome of a request to its session. The outcome of an enrollment is signed with the
 * root key, because the member that relays it is not trusted. */
void hm_proposals_answer(struct hm_node *node, const struct hm_pending_proposal *pending,
                         const struct hm_outcome *outcome);
void hm_proposals_on_submit(struct hm_node *node, const struct hm_request *request);
