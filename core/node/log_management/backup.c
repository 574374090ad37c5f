#include "core/node/log_management/backup.h"

#include "core/log/backup_format.h"
#include "core/node/log_management/backup_internal.h"
#include "core/node/log_management/log_records.h"
#include "core/node/log_management/named_logs.h"
#include "core/node/runtime/incoming_requests.h"
#include "core/node/runtime/io_queue.h"
#include "core/node/runtime/outgoing_requests.h"
#include "core/node/runtime/peers.h"

#include <stdio.h>

/* Marks the tokens of index queries among the tokens that are passed to log participants. Call
 * ids never have this bit. */
#define TOKEN_BIT (UINT64_C(1) << 63)

#define ANSWER_MS 5000u
#define RETRY_MS  200u   /* retry interval of a request to the leader */
#define PIECE_MS  1000u  /* retry interval of a request for a snapshot piece */
#define IDLE_MS   30000u /* a reader that is idle for this long is considered gone */

/* Shorter timeouts apply if the reader is a control node, which can then try another node. */
#define PEER_ANSWER_MS 800u
#define PEER_IDLE_MS   2000u

static bool is_peer_download(const struct hm_node *node, const struct hm_download *download)
{
    return download == &node->backup->peer_download;
}

static struct hm_download *download_of(const struct hm_node *node, const struct hm_call *call)
{
    return call->user ? &node->backup->peer_download : &node->backup->own;
}

/* Replaces the current call with a new call, so that late responses to the old call are ignored. */
static struct hm_call *renew_call(struct hm_node *node, struct hm_download *download,
                                  hm_ms deadline)
{
    hm_calls_remove(&node->calls, download->call);
    struct hm_call *call =
        hm_calls_add(&node->calls, HM_CALL_BACKUP, is_peer_download(node, download), deadline);
    download->call = call->id;
    return call;
}

static void drop_download(struct hm_node *node, struct hm_download *download)
{
    hm_calls_remove(&node->calls, download->call);
    hm_buf_fini(&download->state);
    *download = (struct hm_download){0};
}

static void free_backup(struct hm_node *node)
{
    drop_download(node, &node->backup->own);
    drop_download(node, &node->backup->peer_download);
}

void hm_backup_reader_gone(struct hm_node *node, uint64_t connection)
{
    if (node->backup->own.call && node->backup->own.requester.connection == connection) {
        drop_download(node, &node->backup->own);
    }
}

static void fail_download(struct hm_node *node, struct hm_download *download, enum hm_status status,
                          const char *reason)
{
    hm_incoming_answer_status(node, download->token, status, "%s", reason);
    drop_download(node, download);
}

/* ---- serving snapshots ---- */

/* Returns true if this node has a usable replica of the log. A node that was excluded from the
 * log may still have an outdated replica, which is sufficient for a `local` backup. */
static bool is_here(const struct hm_node *node, const struct hm_listed_log *log, bool local)
{
    const struct hm_member *self = hm_members_find(&node->view->members, &node->id);
    const struct hm_participant *participant = hm_logs_find(node->control.logs, log->record.id);
    return participant && (local ? hm_participant_applied(participant) > 0
                                 : self && hm_named_logs_is_replica_node(log, self));
}

/* Lists all logs that exist as of the event log's snapshot in `head`, sorted by id. Returns
 * false and stores the log's name in `missing` if no member has a replica of a log. */
static bool list_logs(const struct hm_node *node, struct hm_arena *arena,
                      struct hm_backup_head *head, struct hm_name *missing)
{
    struct hm_listed_log log;
    struct hm_peer replica_node;
    size_t next = 0;
    head->logs = hm_arena_alloc(arena, HM_LOGS_MAX, sizeof *head->logs);
    head->logs[head->logs_count++].name = hm_name_of(HM_EVENT_LOG);
    while (head->logs_count < HM_LOGS_MAX &&
           hm_log_records_next(&node->view->records, &next, arena, &log)) {
        if (!is_here(node, &log, head->local) &&
            hm_named_logs_replica_nodes(node, &log, &replica_node, 1) == 0) {
            if (hm_named_logs_role_of(&log.name)) {
                continue; /* no member has the role any more; back up the other logs */
            }
            *missing = log.name;
            return false;
        }
        uint32_t at = head->logs_count++;
        for (; head->logs[at - 1].log > log.record.id; at--) {
            head->logs[at] = head->logs[at - 1];
        }
        head->logs[at] = (struct hm_log_name){log.record.id, log.name};
    }
    return true;
}

/* Responds with the piece of the snapshot at `offset`. */
static void answer_piece(struct hm_node *node, struct hm_download *download, uint64_t token,
                         uint64_t offset)
{
    HM_LOCAL(hm_arena, arena);
    struct hm_name missing;
    size_t left = download->state.size - (size_t)offset;
    bool is_last = left <= HM_BACKUP_DATA_BYTES_MAX;
    struct hm_message message =
        HM_MSG(backup_piece, .about = download->log, .offset = offset,
               .data = {download->state.data + offset, is_last ? left : HM_BACKUP_DATA_BYTES_MAX});
    struct hm_backup_head *head = &message.backup_piece.head;
    bool complete = true;
    if (download->log.log == 0 && offset == 0) {
        *head = (struct hm_backup_head){.cluster = node->cluster,
                                        .key = node->config.key_id,
                                        .generation = hm_raft_generation(node->control.raft),
                                        .epoch = node->view->epoch,
                                        .time_ms = node->now + node->wall_offset,
                                        .node = node->config.name,
                                        .local = download->query.local};
        complete = list_logs(node, &arena, head, &missing);
    }
    if (complete) {
        hm_incoming_answer(node, token, &message);
    } else {
        hm_incoming_answer_status(node, token, HM_NOT_FOUND,
                                  "no member has a replica of log %s: start a control node that "
                                  "had a replica, or delete the log",
                                  missing.text);
    }
    if (!complete || (is_peer_download(node, download) && is_last)) {
        drop_download(node, download);
    } else {
        renew_call(node, download,
                   node->now + (is_peer_download(node, download) ? PEER_IDLE_MS : IDLE_MS));
    }
    if (is_last) {
        hm_buf_fini(&download->state);
    }
}

/* Responds to the waiting request, once the snapshot is complete. */
static void answer_first_piece(struct hm_node *node, struct hm_download *download)
{
    uint64_t token = download->token;
    download->token = 0;
    answer_piece(node, download, token, 0);
}

static void take_snapshot(struct hm_node *node, struct hm_download *download)
{
    uint32_t log = download->query.log;
    const struct hm_participant *participant = hm_logs_find(node->control.logs, log);
    if (!participant || hm_participant_applied(participant) == 0 || node->view->cluster == 0) {
        fail_download(node, download, HM_NOT_READY, "the log is still empty");
        return;
    }
    uint64_t applied = hm_participant_applied(participant);
    if (hm_raft_may_snapshot(hm_participant_raft(participant), applied) != HM_OK) {
        /* The leader's snapshot is about to replace the local state. */
        download->needed = applied + 1;
        return;
    }
    const struct hm_replica *replica = hm_participant_replica(participant);
    hm_buf_clear(&download->state);
    hm_replica_snapshot(replica, true, &download->state);
    if (download->state.size > HM_WIRE_STORED_BYTES_MAX) {
        fail_download(node, download, HM_TOO_LARGE,
                      "the log's state exceeds the maximum snapshot size");
        return;
    }
    download->log = (struct hm_backup_log){.log = log,
                                           .name = download->log.name,
                                           .index = log ? replica->index : node->view->index,
                                           .applied = applied,
                                           .term = hm_raft_term(hm_participant_raft(participant)),
                                           .bytes = download->state.size};
    answer_first_piece(node, download);
}

/* ---- the index that a snapshot must include ---- */

/* Finds the leader of a log, which may be this node. */
static bool find_leader(const struct hm_node *node, const struct hm_participant *participant,
                        struct hm_peer *out)
{
    struct hm_id leader = hm_raft_leader(hm_participant_raft(participant));
    *out = (struct hm_peer){node->id, node->config.addr};
    return hm_id_equal(&leader, &node->id) ||
           (!hm_id_is_none(&leader) && hm_peers_find(node, &leader, out));
}

static void query_leader(struct hm_node *node, struct hm_download *download, struct hm_call *call)
{
    struct hm_message request = HM_MSG(index_query, .call = call->id, .log = download->query.log);
    const struct hm_participant *participant =
        hm_logs_find(node->control.logs, download->query.log);
    if (!participant) {
        fail_download(node, download, HM_NOT_FOUND,
                      "the log was deleted during the backup: start the backup again");
    } else if (find_leader(node, participant, &call->peer)) {
        hm_calls_try_at(&node->calls, call, node->now + RETRY_MS);
        hm_io_queue_send(node, &call->peer, &request);
    } else {
        hm_calls_try_at(&node->calls, call, node->now + HM_RETRY_STEP_MS);
    }
}

/* Only the leader of the log answers an index query. */
void hm_backup_on_index_query(struct hm_node *node, const struct hm_sender *sender,
                              const struct hm_message *message)
{
    const struct hm_index_query *query = &message->index_query;
    struct hm_participant *participant =
        node->control.logs ? hm_logs_find(node->control.logs, query->log) : NULL;
    struct hm_origin requester = {
        .peer = sender->peer, .call = query->call, .requested = message->kind};
    uint64_t token = participant ? hm_incoming_open(node, sender, &requester) : 0;
    if (!token || hm_participant_read(participant, node->now, TOKEN_BIT | token) != HM_OK) {
        hm_incoming_close(node, token);
    }
}

bool hm_backup_index_answered(struct hm_node *node, const struct hm_log_effect *effect)
{
    uint64_t token = effect->token & ~TOKEN_BIT;
    if (token == effect->token) {
        return false;
    }
    if (effect->outcome->status == HM_OK) {
        uint64_t applied = hm_participant_applied(hm_logs_find(node->control.logs, effect->log));
        hm_incoming_answer(node, token,
                           &HM_MSG(index_reply, .log = effect->log, .applied = applied));
    }
    hm_incoming_close(node, token);
    return true;
}

/* A response is accepted only from the node that was queried last. */
void hm_backup_on_index_reply(struct hm_node *node, const struct hm_sender *sender,
                              const struct hm_message *message)
{
    const struct hm_index_reply *reply = &message->index_reply;
    struct hm_call *call = hm_calls_find(&node->calls, reply->call);
    if (!call || call->kind != HM_CALL_BACKUP || !hm_id_equal(&call->peer.id, &sender->peer.id)) {
        node->dropped++;
        return;
    }
    download_of(node, call)->needed = reply->applied;
    hm_calls_try_at(&node->calls, call, HM_NEVER);
}

static void pump_backup(struct hm_node *node)
{
    struct hm_download *downloads[] = {&node->backup->own, &node->backup->peer_download};
    for (size_t i = 0; i < 2; i++) {
        struct hm_download *download = downloads[i];
        const struct hm_participant *participant =
            download->token && download->needed
                ? hm_logs_find(node->control.logs, download->query.log)
                : NULL;
        if (participant && hm_participant_applied(participant) >= download->needed) {
            take_snapshot(node, download);
        }
    }
    hm_node_set_busy(node, HM_ROW_backup,
                     node->backup->own.token || node->backup->peer_download.token);
}

/* ---- logs without a local replica ---- */

static void request_piece(struct hm_node *node, struct hm_download *download, hm_ms deadline)
{
    struct hm_call *call = renew_call(node, download, deadline);
    struct hm_message request = {.kind = HM_MSG_backup_query, .backup_query = download->query};
    request.backup_query.call = call->id;
    hm_calls_try_at(&node->calls, call, node->now + PIECE_MS);
    hm_io_queue_send(node, &download->replica_node, &request);
}

/* Stores the names as text, because a failed node may soon be removed from the members. */
static void name_replica_nodes(const struct hm_node *node, struct hm_download *download,
                               const struct hm_peer *replica_nodes, size_t count)
{
    char *out = download->replica_nodes;
    size_t size = sizeof download->replica_nodes;
    size_t used = 0;
    for (size_t i = 0; i < count; i++) {
        const struct hm_name *name =
            &hm_members_find(&node->view->members, &replica_nodes[i].id)->name;
        if (used + name->size + 2 < size) {
            used += (size_t)snprintf(out + used, size - used, "%s%s", used ? ", " : "", name->text);
        }
    }
}

/* Restarts the transfer with another node, whose replica may have applied a different number of
 * entries. */
static void try_next_replica_node(struct hm_node *node, struct hm_download *download,
                                  struct hm_call *call)
{
    HM_LOCAL(hm_arena, arena);
    struct hm_listed_log log;
    struct hm_peer replica_nodes[HM_LOG_REPLICA_NODES_MAX];
    size_t count =
        hm_log_records_of_id(&node->view->records, download->query.log, &arena, &log)
            ? hm_named_logs_replica_nodes(node, &log, replica_nodes, HM_LOG_REPLICA_NODES_MAX)
            : 0;
    download->query.applied = download->query.offset = 0;
    download->log = (struct hm_backup_log){.name = download->log.name};
    hm_buf_clear(&download->state);
    if (count) {
        name_replica_nodes(node, download, replica_nodes, count);
        download->replica_node = replica_nodes[download->tries++ % count];
        request_piece(node, download, call->deadline);
    } else {
        hm_calls_try_at(&node->calls, call, node->now + HM_RETRY_STEP_MS);
    }
}

static void handle_piece(struct hm_node *node, struct hm_download *download,
                         const struct hm_backup_piece *piece)
{
    download->log = piece->about;
    download->query.applied = piece->about.applied;
    download->query.offset += piece->data.size;
    hm_buf_append(&download->state, piece->data.data, piece->data.size);
    if (download->state.size == download->log.bytes) {
        answer_first_piece(node, download);
    } else {
        request_piece(node, download, node->now + ANSWER_MS);
    }
}

/* ---- outgoing calls ---- */

void hm_backup_send_call(struct hm_node *node, struct hm_call *call)
{
    struct hm_download *download = download_of(node, call);
    if (download->fetches) {
        try_next_replica_node(node, download, call);
    } else {
        query_leader(node, download, call);
    }
}

void hm_backup_call_answered(struct hm_node *node, struct hm_call *call,
                             const struct hm_message *answer)
{
    struct hm_download *download = download_of(node, call);
    if (!download->token || !download->fetches) {
        return;
    }
    if (answer->kind == HM_MSG_backup_piece &&
        hm_backup_is_next(&download->query, download->log.bytes, &answer->backup_piece)) {
        handle_piece(node, download, &answer->backup_piece);
        return;
    }
    if (answer->kind == HM_MSG_answer && answer->answer.status != HM_OK) {
        download->status = (enum hm_status)answer->answer.status;
        snprintf(download->reason, sizeof download->reason, "%.*s", HM_TEXT(answer->answer.reason));
    }
    hm_calls_try_at(&node->calls, call, node->now + HM_RETRY_STEP_MS);
}

void hm_backup_call_expired(struct hm_node *node, const struct hm_call *call)
{
    struct hm_download *download = download_of(node, call);
    const char *self = node->config.name.text;
    uint32_t log = download->query.log;
    bool lags = download->needed != 0;
    enum hm_status status = lags ? HM_NOT_READY : HM_NO_QUORUM;
    if (download->fetches) {
        hm_incoming_answer_status(
            node, download->token, download->status ? download->status : HM_UNREACHABLE,
            "node %s has no replica of log %s and cannot fetch the log from its replicas (%s): %s",
            self, download->log.name.text, download->replica_nodes,
            download->status ? download->reason : "they do not respond");
    } else if (is_peer_download(node, download)) {
        /* The requesting node embeds this text in its own message. */
        hm_incoming_answer_status(
            node, download->token, status,
            lags ? "their copy lags behind the leader; use --local to back up that copy"
                 : "the log has no leader with a quorum; use --local to back up their copy");
    } else {
        hm_incoming_answer_status(
            node, download->token, status, "%s%s %s; use --local to back up the copy on node %s",
            log ? "log " : "the event log", log ? download->log.name.text : "",
            lags ? "on this node lags behind the leader" : "has no reachable leader with a quorum",
            self);
    }
    drop_download(node, download);
}

/* ---- incoming requests ---- */

static void begin_download(struct hm_node *node, struct hm_download *download,
                           const struct hm_request *request)
{
    const struct hm_backup_query *query = &request->message->backup_query;
    HM_LOCAL(hm_arena, arena);
    struct hm_listed_log log = {.name = hm_name_of(HM_EVENT_LOG)};
    bool is_named = query->log != 0;
    bool exists = !is_named || hm_log_records_of_id(&node->view->records, query->log, &arena, &log);
    bool is_local = !is_named || (exists && is_here(node, &log, query->local));
    if (!exists) {
        hm_incoming_answer_status(node, request->token, HM_NOT_FOUND,
                                  "log %u was deleted during the backup: start the backup again",
                                  query->log);
        return;
    }
    if (!is_local && is_peer_download(node, download)) {
        hm_incoming_answer_status(node, request->token, HM_NOT_FOUND,
                                  "the contacted node has no replica either");
        return;
    }
    struct hm_origin requester = download->requester;
    hm_incoming_close(node, download->token);
    drop_download(node, download);
    download->requester = requester;
    download->query = *query;
    download->token = request->token;
    hm_node_set_busy(node, HM_ROW_backup, true);
    download->log.name = log.name;
    download->fetches = !is_local;
    hm_ms wait_ms = is_peer_download(node, download) ? PEER_ANSWER_MS : ANSWER_MS;
    struct hm_call *call = renew_call(node, download, node->now + wait_ms);
    if (is_local && query->local) {
        take_snapshot(node, download);
    } else {
        hm_backup_send_call(node, call);
    }
}

static void continue_download(struct hm_node *node, struct hm_download *download,
                              const struct hm_request *request)
{
    const struct hm_backup_query *query = &request->message->backup_query;
    if (query->log != download->log.log || query->applied != download->log.applied ||
        query->offset >= download->state.size || download->token) {
        hm_incoming_answer_status(node, request->token, HM_NOT_FOUND,
                                  "the snapshot being read has expired: start the backup again");
        return;
    }
    answer_piece(node, download, request->token, query->offset);
}

static void read_logs(struct hm_node *node, struct hm_download *download,
                      const struct hm_request *request)
{
    struct hm_origin requester = *hm_incoming_origin(node, request->token);
    if (download->call && (download->requester.connection != requester.connection ||
                           !hm_id_equal(&download->requester.peer.id, &requester.peer.id))) {
        hm_incoming_answer_status(node, request->token, HM_BUSY,
                                  "another backup is in progress on node %s: try again later",
                                  node->config.name.text);
        return;
    }
    download->requester = requester;
    if (request->message->backup_query.applied) {
        continue_download(node, download, request);
    } else {
        begin_download(node, download, request);
    }
}

void hm_backup_on_query(struct hm_node *node, const struct hm_request *request)
{
    const struct hm_backup_query *query = &request->message->backup_query;
    bool is_ours = hm_id_is_none(&request->from);
    if (!is_ours && (query->log == 0 || !hm_peers_is_control(node, &request->from))) {
        hm_incoming_answer_status(node, request->token, HM_DENIED,
                                  "only control nodes can fetch a named log from another node");
    } else if (!node->control.logs) {
        hm_incoming_answer_status(
            node, request->token, HM_NOT_FOUND,
            "node %s is not a control node: run the command on a control node",
            node->config.name.text);
    } else if (node->phase == HM_PHASE_FENCED && !query->local) {
        hm_incoming_answer_status(node, request->token, HM_STALE,
                                  "node %s is fenced: use --local to back up its data anyway",
                                  node->config.name.text);
    } else {
        read_logs(node, is_ours ? &node->backup->own : &node->backup->peer_download, request);
    }
}

const struct hm_subsystem hm_subsystem_backup = {
    .size = sizeof(struct hm_backup),
    .settle = pump_backup,
    .fini = free_backup,
};
