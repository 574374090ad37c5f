/* Accessors for a node's internal state, for tests only. */
#pragma once

#include "core/node/runtime/incoming_requests.h"
#include "core/node/runtime/node_struct.h"
#include "core/state/state.h"

/* Returns the node's partial view of the members. */
static inline const struct hm_partial_view *hm_node_slice(const struct hm_node *node)
{
    return &node->slice;
}

/* Returns the leases that the node holds for lite clients. */
static inline const struct hm_lite_leases *hm_node_leases(const struct hm_node *node)
{
    return &node->lite_leases;
}

/* Returns the term of the event log, or 0 if the node has no event log. */
static inline uint64_t hm_node_term(const struct hm_node *node)
{
    return node->control.raft ? hm_raft_term(node->control.raft) : 0;
}

/* Returns the generation of the event log, or 0 if the log was never recovered. */
static inline uint64_t hm_node_generation(const struct hm_node *node)
{
    return node->generation;
}

/* Returns true if another generation of the log has fenced the node. */
static inline bool hm_node_is_fenced(const struct hm_node *node)
{
    return node->phase == HM_PHASE_FENCED;
}

/* Returns the committed feature level on a control node, and 0 on other nodes. */
static inline uint32_t hm_node_feature(const struct hm_node *node)
{
    return node->control.state ? hm_state_feature(node->control.state) : 0;
}

static inline const struct hm_node_config *hm_module_node_config(const struct hm_module_ctx *ctx)
{
    return &ctx->node->config;
}

/* Answers a request; `call` (the first field of every answer) is filled in by the node. */
static inline void hm_module_answer(struct hm_module_ctx *ctx, const struct hm_request *request,
                                    struct hm_message *message)
{
    hm_incoming_answer(ctx->node, request->token, message);
}
