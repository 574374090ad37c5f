/* What tests want to know of a node, and nobody else. */
#pragma once

#include "core/node/runtime/incoming_requests.h"
#include "core/node/runtime/node_struct.h"
#include "core/state/state.h"

/* The members that it knows on the rings. */
static inline const struct hm_partial_view *hm_node_slice(const struct hm_node *node)
{
    return &node->slice;
}

/* The lite hosts that it keeps. */
static inline const struct hm_lite_leases *hm_node_keeper(const struct hm_node *node)
{
    return &node->lite_leases;
}

/* Of the event log; 0 where the node has none. */
static inline uint64_t hm_node_term(const struct hm_node *node)
{
    return node->control.raft ? hm_raft_term(node->control.raft) : 0;
}

/* Of the event log as the node knows it; 0: never recovered. */
static inline uint64_t hm_node_generation(const struct hm_node *node)
{
    return node->generation;
}

/* It was fenced by another generation of its log, and serves nothing. */
static inline bool hm_node_is_fenced(const struct hm_node *node)
{
    return node->phase == HM_PHASE_FENCED;
}

/* The committed feature level as a control node knows it; 0 on others. */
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
