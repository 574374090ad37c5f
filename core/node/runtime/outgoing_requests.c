/* Requests from this node to the log, and commands that this node forwards to other nodes. */
#include "core/node/runtime/outgoing_requests.h"

#include "core/log/client_calls.h"
#include "core/node/runtime/incoming_requests.h"
#include "core/node/runtime/io_queue.h"
#include "core/node/runtime/node_permissions.h"
#include "core/node/runtime/peers.h"
#include "core/node/runtime/phase.h"
#include "core/node/runtime/store_write_order.h"
#include "core/node/runtime/trusted_nodes.h"
#include "core/wire/role_request.h"

#define RETRY_MAX_MS 2000u
/* Retry delay after a refused connection, multiplied by the number of attempts. */
#define REFUSED_MS 5u
#define FAST_TRIES 20u
/* Maximum renumberings of a request; more cannot help a node whose disk was rolled back. */
#define RENUMBERS_MAX 4u
#define FORWARD_MS    5000u
#define LEAVE_MS      5000u
#define COMMAND_MS    5000u
/* Maximum timeout of a command; less than the 60 s after which a request is dropped. */
#define COMMAND_MAX_MS 50000u
/* Deadline extension while a large message makes progress. */
#define PROGRESS_EXTENSION_MS 3000u
/* Timeout of an ordered attempt through a control node, which does not report a failed receiver. */
#define RELAYED_MS    4000u
#define RELAYED_BYTES 32u /* RELAYED_MS grows by 1 ms per this many bytes */

struct hm_outgoing_requests {
    uint64_t seq;                         /* number of the last request in the log session */
    uint64_t numbered[HM_SESSION_WINDOW]; /* ids of the latest calls, at seq % HM_SESSION_WINDOW */
    /* A submit may be waiting for a free slot in the session window. */
    bool has_blocked_submit;
    struct hm_store_order order;
};

static const struct hm_call_hooks *hooks_of(const struct hm_node *node, const struct hm_call *call)
{
    return &node->callbacks->calls[call->kind];
}

static bool is_submit(const struct hm_node *node, const struct hm_call *call)
{
    return hooks_of(node, call)->submitted != NULL;
}

bool hm_outgoing_pick_control(struct hm_node *node, const char *role, uint32_t attempt,
                              struct hm_peer *out)
{
    bool found = (role && hm_peers_pick_with_role(node, role, attempt, out)) ||
                 hm_peers_pick_control(node, attempt, out);
    return found && !node->is_control && !hm_permissions_is_control(node, &out->id)
               ? hm_trust_pick_control(node, out)
               : found;
}

/* A plain host knows only the keys of the nodes in its trusted list. It contacts those nodes
 * directly, and all other nodes through a control node. */
static bool may_send_directly(const struct hm_node *node, const struct hm_id *id)
{
    return node->carries_state || hm_trust_find_id(node, id);
}

static bool needs_control_node(const struct hm_node *node, const struct hm_recipient *recipient)
{
    return recipient->by_control && !node->is_control;
}

static bool pick_target(struct hm_node *node, const struct hm_recipient *recipient,
                        uint32_t attempt, struct hm_peer *out)
{
    if (!hm_addr_is_none(&recipient->cluster)) {
        *out = (struct hm_peer){.addr = recipient->cluster};
        return true;
    }
    if (needs_control_node(node, recipient)) {
        return hm_trust_pick_control(node, out);
    }
    if (!hm_id_is_none(&recipient->node)) {
        if (hm_id_equal(&recipient->node, &node->id)) {
            *out = (struct hm_peer){node->id, node->config.addr};
            return true;
        }
        if (hm_peers_find(node, &recipient->node, out) && may_send_directly(node, &out->id)) {
            return true;
        }
    } else if (recipient->role.size &&
               hm_peers_pick_with_role(node, recipient->role.text, attempt, out) &&
               may_send_directly(node, &out->id)) {
        return true;
    }
    return !recipient->is_direct && hm_outgoing_pick_control(node, NULL, attempt, out);
}

/* `seq` must also increase across restarts, because the log treats a repeated `seq` as a retry. */
static uint64_t seq_of(const struct hm_node *node)
{
    return (node->boot << 32) + node->outgoing_requests->seq;
}

/* Returns true if the next `seq` would make the log forget a request that is still open, whose
 * outcome would then stay unknown. This can be any open request, because every join skips a whole
 * window. A control node does not wait: its `revoke` must not queue behind a flood of writes, and
 * the leader takes its requests in order. */
static bool is_window_full(const struct hm_node *node)
{
    uint64_t next = seq_of(node) + 1;
    if (node->control.raft) {
        return false;
    }
    for (size_t i = 0; i < HM_SESSION_WINDOW; i++) {
        uint64_t id = node->outgoing_requests->numbered[(next + i) % HM_SESSION_WINDOW];
        const struct hm_call *open = hm_calls_find(&node->calls, id);
        if (open && open->request_id.seq && open->request_id.seq + HM_SESSION_WINDOW <= next) {
            return true;
        }
    }
    return false;
}

/* Assigns the next `seq` to a submit. Returns false if the submit must wait. `seq` contains the
 * boot number, so nothing is submitted before that number is on disk. Otherwise, after a power
 * failure, the next start could reuse a `seq` for a different request. */
static bool number_submit(struct hm_node *node, struct hm_call *call)
{
    struct hm_outgoing_requests *requests = node->outgoing_requests;
    HM_LOCAL(hm_arena, arena);
    HM_LOCAL(hm_buf, before);
    struct hm_message message;
    if (!node->boot_is_durable || is_window_full(node)) {
        requests->has_blocked_submit = true;
        return false;
    }
    hm_buf_append(&before, call->message.data, call->message.size);
    enum hm_status status =
        hm_message_decode_only(hm_buf_view(&before), HM_MSG_submit, &arena, &message);
    HM_ASSERT(status == HM_OK);
    requests->seq++;
    call->request_id.seq = message.submit.seq = seq_of(node);
    requests->numbered[seq_of(node) % HM_SESSION_WINDOW] = call->id;
    hm_buf_clear(&call->message);
    hm_message_encode(&call->message, &message);
    return true;
}

/* Returns true for a request of this node or its clients to any node of this cluster with a role.
 */
static bool may_be_ordered(const struct hm_call *call)
{
    const struct hm_recipient *recipient = hm_call_recipient(call);
    return recipient->role.size && hm_id_is_none(&recipient->node) &&
           hm_id_is_none(&recipient->requester) && hm_addr_is_none(&recipient->cluster);
}

/* Sends the next attempt of an ordered call. Returns false if the call is not ordered. */
static bool send_ordered_call(struct hm_node *node, struct hm_call *call)
{
    struct hm_recipient recipient = *hm_call_recipient(call);
    HM_LOCAL(hm_buf, message);
    if (!hm_store_order_build_attempt(&node->outgoing_requests->order, node->now, call,
                                      &recipient.node, &message)) {
        return false;
    }
    hm_ms retry_at = node->now + HM_RETRY_STEP_MS;
    if (pick_target(node, &recipient, call->attempt, &call->peer)) {
        hm_io_queue_send_bytes(node, &call->peer, hm_buf_view(&message));
        bool is_relayed =
            !hm_id_is_none(&recipient.node) && !hm_id_equal(&recipient.node, &call->peer.id);
        retry_at = is_relayed ? node->now + RELAYED_MS + message.size / RELAYED_BYTES : HM_NEVER;
    }
    call->attempt++;
    hm_calls_try_at(&node->calls, call, retry_at);
    return true;
}

/* Calls with a deadline are not delayed, because a user or a module waits for them. */
static hm_ms spread_retry(struct hm_node *node, const struct hm_call *call)
{
    return call->deadline == HM_NEVER ? hm_peers_spread_retry(node, call->attempt) : 0;
}

/* Sends a call to a control node or to a node with the required role, and picks a different node
 * on each attempt. A control node handles its own submits locally, because it knows best whether
 * there is a leader. */
static void send_call(struct hm_node *node, struct hm_call *call)
{
    struct hm_peer to = {node->id, node->config.addr};
    /* A module may write in its `start` hook, but the log accepts writes only from members. */
    bool is_early = call->kind == HM_CALL_WRITE && node->phase < HM_PHASE_MEMBER;
    if (is_submit(node, call) &&
        (is_early || (!call->request_id.seq && !number_submit(node, call)))) {
        hm_calls_try_at(&node->calls, call, node->now + HM_RETRY_STEP_MS);
        return;
    }
    if (hooks_of(node, call)->send) {
        hooks_of(node, call)->send(node, call);
        return;
    }
    if (may_be_ordered(call) && send_ordered_call(node, call)) {
        return;
    }
    bool own = is_submit(node, call) && node->control.raft;
    if (!hm_addr_is_none(&hm_call_recipient(call)->cluster)) {
        hm_io_queue_add(node, &(struct hm_io_action){.kind = HM_IO_ACTION_CLUSTER_REQUEST,
                                                     .addr = hm_call_recipient(call)->cluster,
                                                     .number = call->id,
                                                     .bytes = hm_buf_view(&call->message)});
    } else if (own || pick_target(node, hm_call_recipient(call), call->attempt, &to)) {
        hm_io_queue_send_bytes(node, &to, hm_buf_view(&call->message));
    }
    call->peer = to;
    call->attempt++;
    hm_ms wait = HM_RETRY_STEP_MS * call->attempt;
    wait = hm_min(wait, RETRY_MAX_MS);
    if (call->kind == HM_CALL_HOST && !own) {
        wait = hm_max(wait, hm_peers_config_retry_ms(node));
    }
    wait += spread_retry(node, call);
    hm_calls_try_at(&node->calls, call, is_submit(node, call) ? node->now + wait : HM_NEVER);
}

static void retry_sooner(struct hm_node *node, struct hm_call *call, hm_ms wait)
{
    if (call->attempt < FAST_TRIES) {
        hm_calls_try_sooner(&node->calls, call, node->now + wait + spread_retry(node, call));
    }
}

void hm_outgoing_stream_lost(struct hm_node *node, const struct hm_addr *addr)
{
    for (size_t i = 0; i < node->calls.count; i++) {
        struct hm_call *call = hm_calls_at(&node->calls, i);
        /* A request to this node uses no stream, and a repetition would be executed twice. */
        bool is_local = hm_id_equal(&hm_call_recipient(call)->node, &node->id) &&
                        hm_addr_is_none(&hm_call_recipient(call)->cluster);
        if (call->message.size && !is_local && (!addr || hm_addr_equal(&call->peer.addr, addr))) {
            retry_sooner(node, call, (hm_ms)REFUSED_MS * call->attempt);
        }
    }
}

void hm_outgoing_stream_progress(struct hm_node *node, const struct hm_addr *addr)
{
    for (size_t i = 0; i < node->calls.count; i++) {
        struct hm_call *call = hm_calls_at(&node->calls, i);
        hm_ms latest = ((struct hm_node_call *)call)->deadline_max;
        if (latest && hm_addr_same_ip(&call->peer.addr, addr)) {
            call->deadline =
                hm_max(call->deadline, hm_min(node->now + PROGRESS_EXTENSION_MS, latest));
        }
    }
}

/* ---- this node's requests ---- */

uint64_t hm_outgoing_begin_session(struct hm_node *node)
{
    if (node->outgoing_requests->seq == 0) {
        return 0;
    }
    node->outgoing_requests->seq += HM_SESSION_WINDOW;
    return seq_of(node);
}

/* Sends the submits that wait for a free slot in the session window, oldest first. */
static void send_held(struct hm_node *node)
{
    bool held = node->outgoing_requests->has_blocked_submit;
    node->outgoing_requests->has_blocked_submit = false;
    for (size_t i = 0;
         held && !node->outgoing_requests->has_blocked_submit && i < node->calls.count; i++) {
        struct hm_call *call = hm_calls_at(&node->calls, i);
        if (is_submit(node, call) && !call->request_id.seq) {
            send_call(node, call);
        }
    }
}

uint64_t hm_outgoing_submit(struct hm_node *node, const struct hm_message *request,
                            enum hm_call_kind kind, uint64_t user, hm_ms deadline)
{
    HM_LOCAL(hm_buf, body);
    struct hm_call *call = hm_calls_add(&node->calls, kind, user, deadline);
    hm_message_encode(&body, request);
    hm_message_encode(&call->message, &HM_MSG(submit, .call = call->id, .session = node->id,
                                              .request = hm_buf_view(&body)));
    uint64_t id = call->id;
    send_call(node, call);
    return id;
}

void hm_outgoing_command(struct hm_node *node, uint64_t token, enum hm_call_kind kind,
                         const struct hm_message *request, uint32_t timeout_ms)
{
    if (node->phase != HM_PHASE_MEMBER) {
        hm_incoming_answer_status(node, token, HM_NOT_READY,
                                  "node %s is not a cluster member yet: see `hivemind status`",
                                  node->config.name.text);
        return;
    }
    uint32_t wait_ms = hm_min(timeout_ms ? timeout_ms : COMMAND_MS, COMMAND_MAX_MS);
    hm_outgoing_submit(node, request, kind, token, node->now + wait_ms);
}

void hm_outgoing_command_submitted(struct hm_node *node, const struct hm_call *call,
                                   const struct hm_submitted *answer)
{
    hm_incoming_answer(node, call->user,
                       &HM_MSG(answer, .status = answer->status, .reason = answer->reason,
                               .index = answer->index, .data = answer->data));
}

/* Returns what the operator should do if the outcome of this kind of command is unknown. */
static const char *choose_timeout_advice(enum hm_message_kind command)
{
    switch (command) {
    case HM_MSG_emit:
        return "Check with `hivemind events`";
    case HM_MSG_token_change:
    case HM_MSG_restricted_token_change:
        return "Check with `hivemind token list`";
    default:
        return "Repeat the command when `hivemind control status` shows a quorum";
    }
}

void hm_outgoing_command_expired(struct hm_node *node, const struct hm_call *call)
{
    const struct hm_origin *origin = hm_incoming_origin(node, call->user);
    if (origin) {
        hm_incoming_answer_status(node, call->user, HM_NO_QUORUM,
                                  "the request may or may not be committed: the control plane "
                                  "timed out or has no quorum. %s",
                                  choose_timeout_advice(origin->requested));
    }
}

void hm_outgoing_leave(struct hm_node *node, uint64_t token, enum hm_status end)
{
    hm_phase_end(node, HM_PHASE_LEAVING, end, node->now + 2 * LEAVE_MS, "leave requested");
    hm_outgoing_submit(node, &HM_MSG(request_leave, .id = node->id), HM_CALL_LEAVE, token,
                       node->now + LEAVE_MS);
}

/* Call ids are guessable, so a response is accepted only from the node that received the
 * request, or from a control node, because the leader responds to submits. */
bool hm_outgoing_is_answer(const struct hm_node *node, const struct hm_sender *sender,
                           const struct hm_call *call)
{
    return sender->class == HM_SENDER_OTHER_CLUSTER ||
           hm_id_equal(&sender->peer.id, &call->peer.id) ||
           hm_id_equal(&sender->peer.id, &node->id) ||
           hm_permissions_is_control(node, &sender->peer.id);
}

void hm_outgoing_on_submitted(struct hm_node *node, const struct hm_sender *sender,
                              const struct hm_message *message)
{
    const struct hm_submitted *answer = &message->submitted;
    struct hm_call *call = hm_calls_find(&node->calls, answer->call);
    if (!call || !is_submit(node, call) || !hm_outgoing_is_answer(node, sender, call)) {
        return;
    }
    const struct hm_call_hooks *hooks = hooks_of(node, call);
    /* Every attempt was rejected, either because this node was briefly not a member, or because
     * later requests overtook this request through another control node. The request was
     * therefore not applied, and can be retried with a new `seq`. */
    uint32_t *refused = &((struct hm_node_call *)call)->refused;
    if (answer->status == HM_SESSION_EXPIRED && *refused + 1 == call->attempt) {
        if (call->attempt < RENUMBERS_MAX) {
            ++*refused;
        }
        call->request_id.seq = 0;
        hm_calls_try_sooner(&node->calls, call, node->now);
        return;
    }
    if (answer->status == HM_BUSY) {
        ++*refused;
    }
    if (hm_call_was_not_accepted(answer->status)) {
        retry_sooner(node, call, HM_RETRY_STEP_MS);
        return;
    }
    struct hm_submitted reported = *answer;
    if (reported.status == HM_SESSION_EXPIRED) { /* commands and modules are unaware of sessions */
        reported.reason = hm_bytes_of_text(
            "the change may or may not have been applied: this node was removed from the cluster, "
            "or sent too many newer requests, before the result arrived. Check whether the change "
            "took effect, and try again if it did not");
    }
    hm_calls_take(&node->calls, call);
    send_held(node);
    hooks->submitted(node, call, &reported);
    hm_call_free(call);
}

/* ---- forwarded commands ---- */

static struct hm_call *add_request(struct hm_node *node, enum hm_call_kind kind, uint64_t user,
                                   hm_ms deadline, const struct hm_recipient *recipient)
{
    struct hm_call *call = hm_calls_add(&node->calls, kind, user, deadline);
    ((struct hm_node_call *)call)->recipient = *recipient;
    ((struct hm_node_call *)call)->deadline_max = node->now + COMMAND_MAX_MS;
    return call;
}

static uint64_t open_call(struct hm_node *node, enum hm_call_kind kind, uint64_t user,
                          hm_ms deadline, const struct hm_recipient *recipient,
                          struct hm_message *question)
{
    struct hm_call *call = add_request(node, kind, user, deadline, recipient);
    *hm_incoming_call_of(question) = call->id;
    hm_message_encode(&call->message, question);
    if (!hm_id_is_none(&recipient->requester)) {
        hm_message_encode(&call->message, &HM_MSG(call_origin, .requester = recipient->requester));
    }
    if (may_be_ordered(call)) {
        hm_store_order_begin(&node->outgoing_requests->order, call);
    }
    uint64_t id = call->id;
    send_call(node, call);
    return id;
}

uint64_t hm_outgoing_query(struct hm_node *node, enum hm_call_kind kind, uint64_t user,
                           hm_ms deadline, struct hm_message *question)
{
    return open_call(node, kind, user, deadline, &(struct hm_recipient){0}, question);
}

static uint32_t wait_of(const struct hm_recipient *recipient)
{
    return recipient->wait_ms ? recipient->wait_ms : FORWARD_MS;
}

enum hm_status hm_outgoing_explain_no_destination(const struct hm_node *node, struct hm_buf *reason)
{
    if (node->control.logs && node->cluster) {
        hm_buf_printf(
            reason, "the control plane has no quorum: node %s cannot reach any other control node",
            node->config.name.text);
        return HM_NO_QUORUM;
    }
    hm_buf_printf(reason,
                  "node %s does not know any control node: run `hivemind status` to check whether "
                  "it has joined a cluster",
                  node->config.name.text);
    return HM_UNREACHABLE;
}

uint64_t hm_outgoing_query_recipient(struct hm_node *node, enum hm_call_kind kind, uint64_t user,
                                     const struct hm_recipient *recipient,
                                     struct hm_message *question)
{
    struct hm_peer peer;
    if (pick_target(node, recipient, 1, &peer)) {
        return open_call(node, kind, user, node->now + wait_of(recipient), recipient, question);
    }
    return add_request(node, kind, user, node->now, recipient)->id;
}

void hm_outgoing_forward(struct hm_node *node, uint64_t token, const struct hm_message *command)
{
    hm_outgoing_forward_to_recipient(node, token, &(struct hm_recipient){0}, command);
}

void hm_outgoing_forward_to_recipient(struct hm_node *node, uint64_t token,
                                      const struct hm_recipient *recipient,
                                      const struct hm_message *command)
{
    struct hm_peer peer;
    if (!pick_target(node, recipient, 1, &peer)) {
        HM_LOCAL(hm_buf, reason);
        enum hm_status status = hm_outgoing_explain_no_destination(node, &reason);
        hm_incoming_answer_status(node, token, status, "%s", hm_buf_text(&reason));
        return;
    }
    struct hm_message onward = *command;
    open_call(node, HM_CALL_FORWARD, token, node->now + wait_of(recipient), recipient, &onward);
}

void hm_outgoing_on_reply(struct hm_node *node, const struct hm_sender *sender,
                          const struct hm_message *message)
{
    struct hm_message reply = *message;
    struct hm_call *call = hm_calls_find(&node->calls, *hm_incoming_call_of(&reply));
    if (!call || !hm_outgoing_is_answer(node, sender, call)) {
        return;
    }
    const struct hm_call_hooks *hooks = hooks_of(node, call);
    enum hm_order_action action = HM_ORDER_DELIVER;
    if (reply.kind == HM_MSG_answer && may_be_ordered(call)) {
        action =
            hm_store_order_accept(&node->outgoing_requests->order, node->now, call, &reply.answer);
    }
    if (action == HM_ORDER_REPEAT) {
        send_call(node, call);
    } else if (action == HM_ORDER_DELIVER && hooks->answered) {
        hooks->answered(node, call, &reply);
    }
}

void hm_outgoing_forward_answered(struct hm_node *node, struct hm_call *call,
                                  const struct hm_message *message)
{
    uint64_t token = call->user;
    const struct hm_origin *origin = hm_incoming_origin(node, token);
    hm_calls_remove(&node->calls, call->id);
    struct hm_message answer = *message;
    if (origin && origin->requested == HM_MSG_role_call && answer.kind == HM_MSG_answer) {
        answer.answer = hm_role_answer_bounded(answer.answer);
    }
    hm_incoming_answer(node, token, &answer);
}

void hm_outgoing_forward_expired(struct hm_node *node, const struct hm_call *call)
{
    const struct hm_recipient *recipient = hm_call_recipient(call);
    if (needs_control_node(node, recipient)) {
        hm_incoming_answer_status(node, call->user, HM_UNREACHABLE,
                                  "the control plane or the nodes with role %s did not respond "
                                  "within %g s. A command for keys "
                                  "needs a control node, which verifies the role of the receiver: "
                                  "see `hivemind control status`",
                                  recipient->role.text, wait_of(recipient) / 1e3);
        return;
    }
    hm_incoming_answer_status(node, call->user, HM_UNREACHABLE, "%s%s did not respond within %g s",
                              recipient->role.size ? "nodes with role " : "the control plane",
                              recipient->role.text, wait_of(recipient) / 1e3);
}

static void tick_calls(struct hm_node *node)
{
    struct hm_call *call;
    while ((call = hm_calls_output(&node->calls, node->now))) {
        if (node->now < call->deadline) {
            send_call(node, call);
            continue;
        }
        uint64_t id = call->id;
        if (may_be_ordered(call)) { /* later calls must supersede the pending attempt */
            struct hm_answer timeout = {.status = HM_TIMEOUT};
            hm_store_order_accept(&node->outgoing_requests->order, node->now, call, &timeout);
        }
        if (hooks_of(node, call)->expired) {
            hooks_of(node, call)->expired(node, call);
        }
        hm_calls_remove(&node->calls, id);
    }
}

static hm_ms calls_deadline(const struct hm_node *node)
{
    return hm_calls_deadline(&node->calls);
}

static void start_calls(struct hm_node *node)
{
    /* The highest bit stays clear, to distinguish call ids from other tokens. */
    node->calls.last_id = node->boot << 31;
}

static void free_calls(struct hm_node *node)
{
    hm_calls_fini(&node->calls);
    hm_store_order_fini(&node->outgoing_requests->order);
}

static void retry_elsewhere(struct hm_node *node, const struct hm_addr *addr,
                            const struct hm_member *)
{
    hm_outgoing_stream_lost(node, addr);
}

const struct hm_subsystem hm_subsystem_outgoing_requests = {
    .size = sizeof(struct hm_outgoing_requests),
    .start = start_calls,
    .tick = tick_calls,
    .deadline = calls_deadline,
    .stream_down = retry_elsewhere,
    .refused = retry_elsewhere,
    .fini = free_calls,
};
