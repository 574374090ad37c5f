/* Requests to named logs. A request is forwarded until it reaches the log's leader, and is
 * retried while there is no leader. An append has a session and a sequence number, so that a
 * retry does not append the entry twice. */
#include "core/node/log_management/log_requests.h"

#include "core/node/log_management/leader_queries.h"
#include "core/node/log_management/log_admin.h"
#include "core/node/log_management/log_clock.h"
#include "core/node/log_management/log_reads.h"
#include "core/node/log_management/log_records.h"
#include "core/node/log_management/named_logs.h"
#include "core/node/runtime/generation.h"
#include "core/node/runtime/incoming_requests.h"
#include "core/node/runtime/io_queue.h"
#include "core/node/runtime/outgoing_requests.h"
#include "core/node/runtime/peers.h"
#include "core/node/runtime/trusted_nodes.h"

/* The calls of kind HM_CALL_LOG. A zeroed struct is a valid initial state. */
struct hm_log_calls {
    size_t count;
    size_t bytes;    /* total size of the calls' messages */
    bool is_cut_off; /* the last query to the event log did not reach a leader in time */
    struct hm_client_sessions sessions;
    struct hm_random random; /* only for session ids, which must be unguessable */
};

/* The rest of HM_RAFT_ENTRY_BYTES_MAX is reserved for the log's own overhead in an entry. */
#define DATA_BYTES_MAX  (HM_RAFT_ENTRY_BYTES_MAX - 64u)
#define CALLS_MAX       8192u
#define CALLS_BYTES_MAX (64u << 20)
/* Limit for the pending bytes of one host. Five control nodes can each forward this much to a
 * leader. */
#define HOST_BYTES_MAX (10u << 20)
#define ANSWER_MS      5000u
#define CUT_OFF_MS     2500u /* three attempts; a lock holder must learn of a partition quickly */
#define FORWARDED_MS \
    4000u /* timeout for a forwarded call: less than the forwarding node's timeout */
#define HOPS_MAX     3u
#define RETRY_MAX_MS 400u
#define REMOTE_MS    800u /* timeout of a request to a remote leader */
/* Attempts before a log is reported as not found; it may just have been created on another node. */
#define UNKNOWN_TRIES 4u
#define FOLLOW_MS     500u /* how long a remote replica waits for an entry: less than REMOTE_MS */

/* The fields that all log requests have: the log's name and the hop count. */
struct request_header {
    struct hm_name *name;
    uint8_t *hops;
};

static struct request_header heading_of(struct hm_message *message)
{
    switch (message->kind) {
#define HEADING(kind)   \
    case HM_MSG_##kind: \
        return (struct request_header){&message->kind.name, &message->kind.hops};
        HEADING(log_write)
        HEADING(log_read)
        HEADING(log_query)
        HEADING(log_members)
        HEADING(log_list)
#undef HEADING
    default:
        return (struct request_header){&message->log_change.name, &message->log_change.hops};
    }
}

static const struct hm_name *name_of(struct hm_message *message)
{
    return heading_of(message).name;
}

static bool targets_event_log(const struct hm_message *message)
{
    return message->kind == HM_MSG_log_query && hm_name_is(&message->log_query.name, HM_EVENT_LOG);
}

/* Returns the local replica of the log that the request is for, or NULL. The event log accepts
 * only queries through this path. */
static const struct hm_named_log *log_of(const struct hm_node *node, struct hm_message *message)
{
    if (!targets_event_log(message)) {
        return hm_named_logs_find(node, name_of(message));
    }
    return node->control.logs ? hm_named_logs_event_log(node) : NULL;
}

/* Decodes the request of a call. `out` points into the call. */
static void decode_call(const struct hm_call *call, struct hm_arena *arena, struct hm_message *out)
{
    enum hm_status status = hm_message_decode_first(hm_buf_view(&call->message), arena, out);
    HM_ASSERT(status == HM_OK);
}

/* ---- finishing a call ---- */

/* Finishes a call. `answer` is the log's status for an append, or HM_OK if the log returned
 * none. */
static void end_call(struct hm_node *node, uint64_t id, enum hm_status answer)
{
    const struct hm_call *call = hm_calls_find(&node->calls, id);
    if (call) {
        hm_client_sessions_release(&node->log_calls->sessions, node->now, &call->request_id,
                                   answer);
        node->log_calls->is_cut_off = false;
        node->log_calls->count--;
        node->log_calls->bytes -= call->message.size;
        hm_calls_remove(&node->calls, id);
    }
}

__attribute__((format(printf, 4, 5))) static void end_with_status(struct hm_node *node,
                                                                  const struct hm_call *call,
                                                                  enum hm_status status,
                                                                  const char *format, ...)
{
    char reason[256];
    HM_FORMAT(reason, format);
    uint64_t token = call->user;
    end_call(node, call->id, HM_OK);
    hm_incoming_answer_status(node, token, status, "%s", reason);
}

static const char *retry_advice(const struct hm_call *call, const struct hm_message *message)
{
    if (message->kind != HM_MSG_log_write) {
        return "";
    }
    if (hm_named_logs_role_of(&message->log_write.name)) {
        return "; the request may still be applied, so check the result before you retry";
    }
    if (call->request_id.slot) {
        return "; the entry may still be committed, so check the log before you append it again";
    }
    return "; the entry may still be committed. A retry with the same session and seq does "
           "not create a duplicate";
}

void hm_log_calls_expired(struct hm_node *node, const struct hm_call *call)
{
    HM_LOCAL(hm_arena, arena);
    struct hm_message message;
    decode_call(call, &arena, &message);
    bool needs_no_leader = message.kind == HM_MSG_log_list ||
                           (message.kind == HM_MSG_log_read && message.log_read.local);
    if (needs_no_leader && (!node->control.logs || hm_generation_knows_log(node))) {
        hm_incoming_answer_status(node, call->user, HM_UNREACHABLE,
                                  "no control node with a replica of log %s responds",
                                  name_of(&message)->text);
    } else {
        hm_incoming_answer_status(node, call->user, HM_NO_QUORUM,
                                  "log %s has no leader with a quorum%s", name_of(&message)->text,
                                  retry_advice(call, &message));
    }
    bool is_cut_off = node->log_calls->is_cut_off || targets_event_log(&message);
    end_call(node, call->id, HM_OK);
    node->log_calls->is_cut_off = is_cut_off;
}

static bool try_again(enum hm_status status)
{
    return hm_call_was_not_accepted(status) || status == HM_NOT_READY;
}

/* ---- on the leader ---- */

static void transfer_locally(struct hm_node *node, const struct hm_call *call,
                             const struct hm_named_log *named, const struct hm_name *name)
{
    const char *log = named->name.text;
    const struct hm_member *to = hm_members_find_name(&node->view->members, name);
    if (name->size && !to) {
        end_with_status(node, call, HM_NOT_FOUND,
                        "member %s not found: see `hivemind members --all`", name->text);
    } else if (to && hm_id_equal(&to->id, &node->id)) {
        end_with_status(node, call, HM_OK, "node %s is already the leader of log %s", to->name.text,
                        log);
    } else {
        enum hm_status status =
            hm_raft_transfer(named->selection.raft, node->now, to ? &to->id : NULL);
        const char *successor = to ? to->name.text : "the most up-to-date voter";
        if (status == HM_OK) {
            end_with_status(node, call, status, "%s is becoming the leader of log %s", successor,
                            log);
        } else if (status == HM_NOT_FOUND && to) {
            end_with_status(node, call, status,
                            "%s is not a voter of log %s: see `hivemind log members`", successor,
                            log);
        } else if (status == HM_NOT_FOUND) {
            end_with_status(node, call, status,
                            "no node other than the leader is a voter of log %s", log);
        } else {
            end_with_status(node, call, status, "%s cannot become the leader of log %s now",
                            successor, log);
        }
    }
}

static void change_voters_locally(struct hm_node *node, const struct hm_call *call,
                                  const struct hm_named_log *named,
                                  const struct hm_log_change *change)
{
    if (change->what == HM_LOG_CHANGE_SNAPSHOT) {
        enum hm_status status = hm_participant_compact(named->participant);
        /* HM_STALE means that the last snapshot already contains all applied entries. */
        if (status == HM_STALE) {
            status = HM_OK;
        }
        end_with_status(node, call, status, "log %s %s%s", named->name.text,
                        status == HM_OK ? "has an up-to-date snapshot"
                                        : "cannot take a snapshot now: ",
                        status == HM_OK ? "" : hm_status_text(status));
        return;
    }
    transfer_locally(node, call, named, &change->node);
}

static void execute_locally(struct hm_node *node, struct hm_call *call,
                            const struct hm_named_log *named, const struct hm_message *message)
{
    uint64_t token = call->user;
    enum hm_status status = HM_OK;
    if (message->kind == HM_MSG_log_write) {
        status =
            hm_participant_propose(named->participant, node->now,
                                   &(struct hm_submission){.session = message->log_write.session,
                                                           .seq = message->log_write.seq,
                                                           .request = message->log_write.data,
                                                           .token = call->id});
    } else if (message->kind == HM_MSG_log_read || message->kind == HM_MSG_log_query) {
        status = hm_participant_read(named->participant, node->now, call->id);
    } else if (message->kind == HM_MSG_log_change) {
        change_voters_locally(node, call, named, &message->log_change);
        return;
    } else if (message->kind == HM_MSG_log_list) {
        end_call(node, call->id, HM_OK);
        hm_log_admin_reply_logs(node, token, named);
        return;
    } else {
        end_call(node, call->id, HM_OK);
        hm_log_admin_reply_members(node, token, named);
        return;
    }
    if (status == HM_OK) {
        hm_calls_try_at(&node->calls, call, HM_NEVER);
    } else if (!try_again(status)) {
        end_with_status(
            node, call, status, "%s",
            status == HM_FULL
                ? "too many writes to this log are pending; no data was lost, try again later"
                : hm_status_text(status));
    }
}

static void end_with_outcome(struct hm_node *node, const struct hm_call *call,
                             const struct hm_outcome *outcome)
{
    uint64_t token = call->user;
    const char *reason = outcome->reason[0] || outcome->status == HM_OK
                             ? outcome->reason
                             : hm_status_text(outcome->status);
    end_call(node, call->id, outcome->status);
    hm_incoming_answer(node, token,
                       &HM_MSG(answer, .status = (uint16_t)outcome->status,
                               .reason = hm_bytes_of_text(reason), .index = outcome->index,
                               .data = outcome->data));
}

static void query_locally(struct hm_node *node, const struct hm_call *call,
                          const struct hm_named_log *named, struct hm_bytes question)
{
    const struct hm_replica *replica = hm_participant_replica(named->participant);
    struct hm_outcome outcome = {.status = HM_OK, .index = replica->index};
    HM_LOCAL(hm_buf, time);
    if (named == hm_named_logs_event_log(node)) {
        hm_leader_query_answer(node, question, &time);
        outcome.data = hm_buf_view(&time);
        end_with_outcome(node, call, &outcome);
    } else if (hm_log_clock_is_query(question)) {
        hm_log_clock_put(&time, hm_log_clock_now(node, named));
        outcome.data = hm_buf_view(&time);
        end_with_outcome(node, call, &outcome);
    } else if (hm_incoming_is_congested(node, call->user)) {
        /* All waiting queries complete in one burst, which could overfill the send queue. */
        end_with_status(node, call, HM_BUSY, "this node is handling too many requests: try again");
    } else if (replica->machine->query) {
        replica->machine->query(replica->context, question, &outcome);
        end_with_outcome(node, call, &outcome);
    } else {
        end_with_status(node, call, HM_BAD_ARGUMENT,
                        "this log does not support queries: read its entries instead");
    }
}

/* Serves a linearizable read: this node has applied everything that was committed before the
 * call. */
static void serve_linearizable_read(struct hm_node *node, const struct hm_call *call)
{
    HM_LOCAL(hm_arena, arena);
    struct hm_message message;
    decode_call(call, &arena, &message);
    const struct hm_named_log *named = log_of(node, &message);
    if (!named) {
        end_with_status(node, call, HM_NOT_FOUND, "log %s was deleted", name_of(&message)->text);
    } else if (message.kind == HM_MSG_log_query) {
        query_locally(node, call, named, message.log_query.data);
    } else {
        uint64_t token = call->user;
        struct hm_log_read read = message.log_read;
        end_call(node, call->id, HM_OK);
        hm_log_reads_serve(node, token, named, &read);
    }
}

void hm_log_calls_outcome(struct hm_node *node, uint64_t call_id, const struct hm_outcome *outcome)
{
    struct hm_call *call = hm_calls_find(&node->calls, call_id);
    if (!call || call->kind != HM_CALL_LOG) {
        return; /* the call was answered already, or has expired */
    }
    if (outcome->status == HM_NOT_LEADER) {
        hm_calls_try_at(&node->calls, call, node->now + HM_RETRY_STEP_MS);
        return;
    }
    struct hm_reader kind = hm_reader_of(hm_buf_view(&call->message));
    if (hm_get_varint(&kind) == HM_MSG_log_write) {
        end_with_outcome(node, call, outcome);
    } else {
        serve_linearizable_read(node, call);
    }
}

/* ---- routing to the leader ---- */

static bool pick_replica_node(const struct hm_node *node, const struct hm_name *log,
                              uint32_t attempt, struct hm_peer *out)
{
    HM_LOCAL(hm_arena, arena);
    struct hm_listed_log listed;
    struct hm_peer replica_nodes[HM_LOG_REPLICA_NODES_MAX];
    size_t count =
        hm_log_records_find(&node->view->records, log, &arena, &listed)
            ? hm_named_logs_replica_nodes(node, &listed, replica_nodes, HM_LOG_REPLICA_NODES_MAX)
            : 0;
    if (count) {
        *out = replica_nodes[attempt % count];
    }
    return count != 0;
}

/* Finds the next hop for a request, which is the log's leader if it is known. A control node
 * without a replica picks a node that has a replica, and any other node picks a control node.
 * Returns false if no suitable node is known. */
static bool next_stop(struct hm_node *node, const struct hm_call *call, const struct hm_name *log,
                      const struct hm_named_log *named, struct hm_peer *out)
{
    const char *role = hm_named_logs_role_of(log);
    if (!node->control.logs) {
        return hm_outgoing_pick_control(node, role, call->attempt, out);
    }
    if (!named || hm_named_logs_is_excluded(node, named)) {
        return pick_replica_node(node, log, call->attempt, out);
    }
    struct hm_id leader = hm_raft_leader(named->selection.raft);
    return !hm_id_is_none(&leader) && !hm_id_equal(&leader, &node->id) &&
           hm_peers_find(node, &leader, out);
}

/* Replaces the request of a call, and retries the call immediately. Invalidates all data that
 * was decoded from the old request. */
static void rewrite_request(struct hm_node *node, struct hm_call *call, struct hm_message *message)
{
    struct hm_buf changed = {0};
    hm_message_encode(&changed, message);
    node->log_calls->bytes += changed.size - call->message.size;
    hm_buf_fini(&call->message);
    call->message = changed;
    hm_calls_try_at(&node->calls, call, node->now);
}

/* Binds an append to the log that had the name when the append arrived. Otherwise, if the log is
 * deleted and its name is reused, a retry would append the entry to the wrong log. */
static void pin_log(struct hm_node *node, struct hm_call *call, struct hm_message *message,
                    uint32_t log)
{
    message->log_write.log = log;
    rewrite_request(node, call, message);
}

/* ---- sessions for appends that have none ---- */

/* Assigns one of this node's sessions to the append. `log_ms` is the log's time, or HM_NEVER if
 * it is unknown. Returns false if no session is available. */
static bool assign_session(struct hm_node *node, struct hm_call *call, struct hm_log_write *write,
                           uint64_t log_ms)
{
    bool taken = hm_client_sessions_assign(&node->log_calls->sessions, &node->log_calls->random,
                                           node->now, &write->name, log_ms, &call->request_id);
    write->session = call->request_id.session;
    write->seq = call->request_id.seq;
    return taken;
}

/* Assigns a session to an append that has none. A new session starts at the log time `log_ms`. */
static void begin_session(struct hm_node *node, struct hm_call *call, struct hm_message *message,
                          uint64_t log_ms)
{
    if (assign_session(node, call, &message->log_write, log_ms)) {
        rewrite_request(node, call, message);
    } else {
        end_with_status(node, call, HM_FULL, "too many writes from this node are pending");
    }
}

/* Queries a node for the log's time, in a separate call. If there is no response, the query is
 * repeated when the append is retried. */
static void query_log_time(struct hm_node *node, struct hm_call *append, const struct hm_peer *to,
                           const struct hm_name *log)
{
    HM_LOCAL(hm_buf, question);
    hm_log_clock_put(&question, 0);
    append->peer = *to;
    hm_calls_try_at(&node->calls, append, node->now + REMOTE_MS);
    const struct hm_call *call =
        hm_calls_add(&node->calls, HM_CALL_LOG_TIME, append->id, node->now + REMOTE_MS);
    hm_io_queue_send(node, to,
                     &HM_MSG(log_query, .call = call->id, .name = *log,
                             .data = hm_buf_view(&question), .hops = 1));
}

/* If the response contains no time, the session starts at the local wall clock time, which the
 * leader validates. */
void hm_log_calls_time_answered(struct hm_node *node, struct hm_call *call,
                                const struct hm_message *answer)
{
    HM_LOCAL(hm_arena, arena);
    struct hm_message message;
    uint64_t log_ms = node->now + node->wall_offset;
    uint64_t append_id = call->user;
    bool again = answer->kind == HM_MSG_answer && try_again(answer->answer.status);
    if (answer->kind == HM_MSG_answer) {
        (void)hm_log_clock_get(answer->answer.data, &log_ms);
    }
    hm_calls_remove(&node->calls, call->id);
    struct hm_call *append = hm_calls_find(&node->calls, append_id);
    if (append && again) {
        hm_calls_try_at(&node->calls, append, node->now + HM_RETRY_STEP_MS);
    } else if (append) {
        decode_call(append, &arena, &message);
        if (hm_id_is_none(&message.log_write.session)) {
            begin_session(node, append, &message, log_ms);
        }
    }
}

/* On a control node, returns true if the log with this name has the id that the append is bound
 * to. Returns false if the append must wait, or if its log was deleted and the call is finished. */
static bool is_intended_log(struct hm_node *node, struct hm_call *call,
                            const struct hm_named_log *named, struct hm_message *message)
{
    uint32_t log = message->log_write.log;
    if (log == 0 && named) {
        pin_log(node, call, message, named->id);
        return false;
    }
    if (log == 0 || (named && named->id == log)) {
        return true;
    }
    if (log < hm_log_records_next_id(&node->view->records)) {
        end_with_status(node, call, HM_NOT_FOUND,
                        "log %s was deleted while the write was pending; the entry was not added "
                        "to any new log of the same name",
                        message->log_write.name.text);
    }
    return false;
}

/* Only control nodes know the ids of logs. Any other node therefore queries a control node for
 * the id before it sends the entry. */
static void query_log_id(struct hm_node *node, struct hm_call *call, const struct hm_name *name)
{
    struct hm_peer to;
    if (hm_outgoing_pick_control(node, NULL, call->attempt, &to)) {
        call->peer = to;
        hm_calls_try_at(&node->calls, call, node->now + REMOTE_MS);
        hm_io_queue_send(node, &to, &HM_MSG(log_list, .call = call->id, .name = *name, .hops = 1));
    }
}

/* Returns true if this node is certain that no member has the role. */
static bool is_role_vacant(const struct hm_node *node, const char *role)
{
    return node->control.logs && node->caught_up &&
           hm_members_count_role(&node->view->members, role) == 0;
}

static void send_on(struct hm_node *node, struct hm_call *call, struct hm_message *message)
{
    const struct hm_named_log *named = log_of(node, message);
    const char *role = hm_named_logs_role_of(name_of(message));
    struct hm_peer to;
    bool writes = message->kind == HM_MSG_log_write;
    bool needs_session = writes && hm_id_is_none(&message->log_write.session);
    if (writes && node->control.logs && !is_intended_log(node, call, named, message)) {
        return;
    }
    if (writes && !node->control.logs && !role && message->log_write.log == 0) {
        query_log_id(node, call, name_of(message));
    } else if (!named && role && is_role_vacant(node, role)) {
        end_with_status(node, call, HM_UNREACHABLE,
                        "no node in this cluster has role %s: add it to the control nodes with "
                        "`roles: [.., %s]`",
                        role, role);
    } else if (node->control.logs && !named && !role) {
        if (call->attempt >= UNKNOWN_TRIES && hm_generation_knows_log(node)) {
            end_with_status(node, call, HM_NOT_FOUND,
                            "log %s does not exist: see `hivemind log list`",
                            name_of(message)->text);
        }
    } else if (named && hm_raft_role(named->selection.raft) == HM_RAFT_LEADER) {
        if (needs_session) {
            begin_session(node, call, message, hm_log_clock_now(node, named));
        } else {
            execute_locally(node, call, named, message);
        }
    } else if (*heading_of(message).hops > HOPS_MAX) {
        end_with_status(node, call, HM_NOT_LEADER, "this node is not the leader of the log");
    } else if (!next_stop(node, call, name_of(message), named, &to)) {
        return; /* the call is retried soon */
    } else if (needs_session) {
        query_log_time(node, call, &to, name_of(message));
    } else {
        call->peer = to;
        hm_calls_try_at(&node->calls, call, node->now + REMOTE_MS);
        hm_io_queue_send_bytes(node, &to, hm_buf_view(&call->message));
    }
}

/* Makes one attempt and schedules the next. `message` is the decoded request of the call. */
static void try_call(struct hm_node *node, struct hm_call *call, struct hm_message *message)
{
    hm_ms wait = (hm_ms)HM_RETRY_STEP_MS * ++call->attempt;
    wait = hm_min(wait, RETRY_MAX_MS);
    hm_calls_try_at(&node->calls, call, node->now + wait);
    send_on(node, call, message);
}

void hm_log_calls_send(struct hm_node *node, struct hm_call *call)
{
    HM_LOCAL(hm_arena, arena);
    struct hm_message message;
    decode_call(call, &arena, &message);
    try_call(node, call, &message);
}

/* Handles the response to query_log_id(), which may arrive late. */
static void on_number(struct hm_node *node, struct hm_call *call,
                      const struct hm_log_listed *listed)
{
    HM_LOCAL(hm_arena, arena);
    struct hm_message message;
    decode_call(call, &arena, &message);
    if (listed->logs_count == 1 && message.log_write.log == 0) {
        pin_log(node, call, &message, listed->logs[0].id);
    }
}

void hm_log_calls_answered(struct hm_node *node, struct hm_call *call,
                           const struct hm_message *answer)
{
    if (answer->kind == HM_MSG_answer && try_again(answer->answer.status)) {
        hm_calls_try_sooner(&node->calls, call, node->now + HM_RETRY_STEP_MS);
        return;
    }
    struct hm_reader kind = hm_reader_of(hm_buf_view(&call->message));
    if (answer->kind == HM_MSG_log_listed && hm_get_varint(&kind) == HM_MSG_log_write) {
        on_number(node, call, &answer->log_listed);
        return;
    }
    uint64_t token = call->user;
    struct hm_message copy = *answer;
    end_call(node, call->id, answer->kind == HM_MSG_answer ? answer->answer.status : HM_OK);
    hm_incoming_answer(node, token, &copy);
}

/* Returns true if the requester is a plain host that has signed its stream. Only such requesters
 * are counted by key. */
static bool is_plain_host(const struct hm_origin *requester)
{
    return requester && requester->key_counter;
}

/* Returns true if `bytes` more would exceed the requesting host's quota of bytes in flight. */
static bool exceeds_host_share(struct hm_node *node, uint64_t token, size_t bytes)
{
    const struct hm_origin *requester = hm_incoming_origin(node, token);
    if (!is_plain_host(requester) || node->log_calls->bytes + bytes <= HOST_BYTES_MAX) {
        return false;
    }
    for (size_t i = 0; i < node->calls.count; i++) {
        const struct hm_call *call = hm_calls_at(&node->calls, i);
        const struct hm_origin *other =
            call->kind == HM_CALL_LOG ? hm_incoming_origin(node, call->user) : NULL;
        bytes += other && other->key_counter == requester->key_counter ? call->message.size : 0;
    }
    return bytes > HOST_BYTES_MAX;
}

static void begin_call(struct hm_node *node, uint64_t token, const struct hm_message *message)
{
    struct hm_message onward = *message;
    bool writes = message->kind == HM_MSG_log_write;
    bool own = writes && hm_id_is_none(&message->log_write.session);
    size_t bytes = 0;
    if (writes) {
        bytes = message->log_write.data.size;
    } else if (message->kind == HM_MSG_log_query) {
        bytes = message->log_query.data.size;
    }
    if (node->log_calls->count >= CALLS_MAX || node->log_calls->bytes + bytes > CALLS_BYTES_MAX ||
        exceeds_host_share(node, token, bytes)) {
        /* A forwarding node retries on HM_BUSY. It must not get a final error, because an
         * earlier attempt may have been accepted. */
        hm_incoming_answer_status(
            node, token, *heading_of(&onward).hops ? HM_BUSY : HM_FULL,
            "node %s has too many pending writes; this entry was not accepted",
            node->config.name.text);
        return;
    }
    uint8_t *hops = heading_of(&onward).hops;
    uint32_t wait_ms = ANSWER_MS;
    if (*hops) {
        wait_ms = FORWARDED_MS;
    } else if (node->log_calls->is_cut_off && targets_event_log(message)) {
        wait_ms = CUT_OFF_MS;
    }
    struct hm_call *call = hm_calls_add(&node->calls, HM_CALL_LOG, token, node->now + wait_ms);
    if (own) {
        (void)assign_session(node, call, &onward.log_write,
                             HM_NEVER); /* without a session, the append waits for the log's time */
    }
    const struct hm_named_log *named = writes ? hm_named_logs_find(node, name_of(&onward)) : NULL;
    if (named && onward.log_write.log == 0) {
        onward.log_write.log = named->id;
    }
    *hops = (uint8_t)(*hops < HOPS_MAX ? *hops + 1u : HOPS_MAX + 1);
    *hm_incoming_call_of(&onward) = call->id;
    hm_message_encode(&call->message, &onward);
    node->log_calls->count++;
    node->log_calls->bytes += call->message.size;
    try_call(node, call, &onward);
}

/* Reads from the local replica of the log, or forwards the request to a node that has a replica. */
static void read_locally(struct hm_node *node, const struct hm_request *request)
{
    struct hm_message onward = *request->message;
    struct hm_log_read *read = &onward.log_read;
    const struct hm_named_log *named = hm_named_logs_find(node, &read->name);
    if (named && !hm_named_logs_is_excluded(node, named)) {
        hm_log_reads_wait(node, request, named);
        return;
    }
    read->wait_ms = hm_min(read->wait_ms, FOLLOW_MS);
    begin_call(node, request->token, &onward);
}

static void list_logs(struct hm_node *node, const struct hm_request *request)
{
    const struct hm_name *name = &request->message->log_list.name;
    const struct hm_named_log *named = hm_named_logs_find(node, name);
    if (!name->size || (named && !hm_named_logs_is_excluded(node, named))) {
        hm_log_admin_reply_logs(node, request->token, named);
    } else {
        begin_call(node, request->token, request->message);
    }
}

/* Returns true if this node replicates the event log of a bootstrapped cluster. */
static bool has_event_log(const struct hm_node *node)
{
    return node->control.logs && node->view->cluster != 0;
}

void hm_log_calls_on_call(struct hm_node *node, const struct hm_request *request)
{
    const struct hm_message *message = request->message;
    const struct hm_log_write *write =
        message->kind == HM_MSG_log_write ? &message->log_write : NULL;
    bool local = message->kind == HM_MSG_log_read && message->log_read.local;
    bool record =
        message->kind == HM_MSG_log_change && message->log_change.what < HM_LOG_CHANGE_TRANSFER;
    bool lists = message->kind == HM_MSG_log_list;
    bool has_no_members = !node->control.logs && node->view->members.count == 0;
    if (write && write->data.size > DATA_BYTES_MAX) {
        hm_incoming_answer_status(node, request->token, HM_TOO_LARGE,
                                  "an entry can have at most %u bytes, but this entry has %zu",
                                  DATA_BYTES_MAX, write->data.size);
    } else if (write && node->control.logs && hm_node_is_refused(node)) {
        /* This node may be the only voter of a log, and the cluster continues without its
         * entries. */
        hm_incoming_answer_status(node, request->token, HM_REMOVED,
                                  "the cluster has not admitted node %s: run `hivemind status` on "
                                  "that node for the reason",
                                  node->config.name.text);
    } else if (write && hm_id_is_none(&write->session) != (write->seq == 0)) {
        hm_incoming_answer_status(node, request->token, HM_BAD_ARGUMENT,
                                  "a session and a seq (starting at 1) must be specified together");
    } else if (write && hm_log_reads_is_shortened(&write->session)) {
        hm_incoming_answer_status(node, request->token, HM_BAD_ARGUMENT,
                                  "this is a shortened session ID, as shown to readers: specify "
                                  "the full ID that `hivemind log session` printed");
    } else if (write && write->seq == 0 &&
               is_plain_host(hm_incoming_origin(node, request->token))) {
        /* Appends without a session would exhaust this node's sessions. A legitimate host sends
         * such an append only before it knows the members. */
        hm_incoming_answer_status(node, request->token, HM_BUSY,
                                  "the node has just started: try again");
    } else if (message->kind == HM_MSG_log_change &&
               message->log_change.what > HM_LOG_CHANGE_SNAPSHOT) {
        hm_incoming_answer_status(node, request->token, HM_BAD_ARGUMENT, "unknown change");
    } else if (targets_event_log(message) && !hm_leader_query_is_allowed(node, request)) {
        return;
    } else if (has_no_members || ((record || lists) && !has_event_log(node))) {
        hm_outgoing_forward(node, request->token, message);
    } else if (lists) {
        list_logs(node, request);
    } else if (local) {
        read_locally(node, request);
    } else if (record) {
        hm_log_admin_change(node, request);
    } else {
        begin_call(node, request->token, message);
    }
}

static void start_log_calls(struct hm_node *node)
{
    hm_random_init(&node->log_calls->random, hm_trust_secret_number(node));
}

static void free_log_calls(struct hm_node *node)
{
    hm_client_sessions_fini(&node->log_calls->sessions);
}

const struct hm_subsystem hm_subsystem_log_calls = {
    .size = sizeof(struct hm_log_calls),
    .start = start_log_calls,
    .fini = free_log_calls,
};
