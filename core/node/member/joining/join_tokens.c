#include "core/node/member/joining/join_tokens.h"

#include "core/crypto/enroll_frames.h"
#include "core/node/runtime/incoming_requests.h"
#include "core/node/runtime/io_queue.h"
#include "core/node/runtime/outgoing_requests.h"
#include "core/state/authorization/authorization.h"
#include "core/state/authorization/join_token_rules.h"

#define ENROLL_MS        4000u /* the joining machine waits a few seconds longer */
#define REFUSAL_EVERY_MS 60000u

/* ---- commands ---- */

void hm_join_tokens_submit(struct hm_node *node, const struct hm_request *request,
                           enum hm_call_kind kind, const struct hm_message *body,
                           uint32_t timeout_ms)
{
    if (!node->is_control) {
        hm_incoming_answer_status(node, request->token, HM_DENIED,
                                  "cannot change join tokens: this is not a control node. Run the "
                                  "command on a control node");
        return;
    }
    hm_outgoing_command(node, request->token, kind, body, timeout_ms);
}

void hm_join_tokens_on_change(struct hm_node *node, const struct hm_request *request)
{
    const struct hm_token_change *change = &request->message->token_change;
    bool creates = !change->revoke;
    struct hm_message body = HM_MSG(request_token, .token = change->token, .revoke = change->revoke,
                                    .terms = change->terms, .lasts_ms = change->lasts_ms);
    hm_join_tokens_submit(node, request, creates ? HM_CALL_TOKEN : HM_CALL_COMMAND, &body,
                          change->timeout_ms);
}

void hm_join_tokens_submitted(struct hm_node *node, const struct hm_call *call,
                              const struct hm_submitted *answer)
{
    if (answer->status != HM_OK) {
        hm_incoming_answer_status(node, call->user, (enum hm_status)answer->status, "%.*s",
                                  HM_TEXT(answer->reason));
    } else {
        hm_incoming_answer(
            node, call->user,
            &HM_MSG(tokens_reply, .index = answer->index,
                    .key_hash = {node->config.key_hash, sizeof node->config.key_hash},
                    .addr = node->config.addr));
    }
}

void hm_join_tokens_on_query(struct hm_node *node, const struct hm_request *request)
{
    if (!node->control.raft) {
        hm_outgoing_forward(node, request->token, request->message);
        return;
    }
    HM_LOCAL(hm_arena, arena);
    struct hm_message reply = HM_MSG(tokens_reply);
    hm_view_tokens(node->view, node->now + node->wall_offset, &arena, &reply.tokens_reply);
    hm_incoming_answer(node, request->token, &reply);
}

/* ---- enrollment ---- */

static void answer_joiner(struct hm_node *node, uint64_t number, enum hm_status status,
                          struct hm_bytes reason)
{
    HM_LOCAL(hm_buf, bytes);
    hm_message_encode(&bytes, &HM_MSG(enroll_answer, .status = (uint16_t)status, .reason = reason));
    hm_io_queue_add(node, &(struct hm_io_action){.kind = HM_IO_ACTION_ENROLLED,
                                                 .number = number,
                                                 .status = status,
                                                 .bytes = hm_buf_view(&bytes)});
}

void hm_node_enroll(struct hm_node *node, hm_ms now, uint64_t number,
                    const struct hm_message *request)
{
    node->now = now;
    node->has_input = true;
    if (node->phase != HM_PHASE_MEMBER) {
        answer_joiner(node, number, HM_NOT_READY,
                      hm_bytes_of_text("the contacted node is not currently a cluster member"));
    } else if (!node->config.serve_joins) {
        answer_joiner(node, number, HM_NOT_READY,
                      hm_bytes_of_text("the contacted node does not serve joins (serve_joins: "
                                       "false); use another member"));
    } else {
        hm_outgoing_submit(node, request, HM_CALL_ENROLL, number, now + ENROLL_MS);
    }
}

bool hm_node_expects_enrollment(const struct hm_node *node, hm_ms now,
                                const struct hm_message *request)
{
    struct hm_outcome refusal = {0};
    struct hm_request_enroll renewed = request->request_enroll;
    uint64_t time_ms = now + node->wall_offset;
    /* The first request of a legitimate machine has no challenge. */
    renewed.challenge = (struct hm_enroll_challenge){node->view->index, time_ms};
    return node->control.state &&
           !hm_state_refuses_enroll(node->control.state, &renewed, time_ms, &refusal);
}

/* Returns true if no rejection of this token was logged in the last minute, and records the
 * time. */
static bool should_log_rejection(struct hm_node *node, uint32_t token)
{
    size_t count = HM_COUNT(node->token_refused_at);
    hm_ms *at = &node->token_refused_at[token % count];
    bool is_due = *at == 0 || node->now >= *at + REFUSAL_EVERY_MS;
    if (is_due) {
        *at = node->now;
    }
    return is_due;
}

static void log_enrolled(struct hm_node *node, const struct hm_call *call,
                         const struct hm_submitted *submitted)
{
    HM_LOCAL(hm_arena, arena);
    struct hm_message submit;
    struct hm_message request;
    if (hm_message_decode_only(hm_buf_view(&call->message), HM_MSG_submit, &arena, &submit) ==
            HM_OK &&
        hm_message_decode_first(submit.submit.request, &arena, &request) == HM_OK &&
        (request.kind == HM_MSG_request_enroll || hm_enroll_unwrap(&request, &arena))) {
        const struct hm_request_enroll *requested = &request.request_enroll;
        bool is_enrolled = submitted->status == HM_OK;
        uint32_t token = hm_state_token_id(requested->public_key);
        /* Anyone can send unknown tokens, or resend an expired token, at any rate. Such requests
         * must not flood the log. */
        enum hm_log_level level = HM_LOG_WARN;
        if (is_enrolled) {
            level = HM_LOG_INFO;
        } else if (submitted->status == HM_NOT_FOUND || !should_log_rejection(node, token)) {
            level = HM_LOG_DEBUG;
        }
        if (is_enrolled) {
            hm_io_queue_log(node, level, "cluster key given to a machine with a join token",
                            "token=%08x name=%s addr=%s", token, requested->name.text,
                            HM_IP_TEXT(&requested->addr));
        } else {
            hm_io_queue_log(node, level, "machine with a join token refused",
                            "token=%08x name=%s addr=%s reason=\"%.*s\"", token,
                            requested->name.text, HM_IP_TEXT(&requested->addr),
                            HM_TEXT(submitted->reason));
        }
    }
}

void hm_join_tokens_enrolled(struct hm_node *node, const struct hm_call *call,
                             const struct hm_submitted *submitted)
{
    if (submitted->status != HM_STALE) { /* a challenge is not a rejection */
        log_enrolled(node, call, submitted);
    }
    if (submitted->data.size == 0) { /* not the leader's decision, so it has no signature */
        answer_joiner(node, call->user, (enum hm_status)submitted->status, submitted->reason);
    } else {
        hm_io_queue_add(node, &(struct hm_io_action){.kind = HM_IO_ACTION_ENROLLED,
                                                     .number = call->user,
                                                     .status = (enum hm_status)submitted->status,
                                                     .bytes = submitted->data});
    }
}

void hm_join_tokens_enroll_expired(struct hm_node *node, const struct hm_call *call)
{
    answer_joiner(
        node, call->user, HM_NO_QUORUM,
        hm_bytes_of_text("the control plane has no quorum, so no node can join: run `hivemind "
                         "control status` on a member to see which control nodes are missing"));
}
