/* Participant lifecycle. Adapts the application's state machine to core/log and executes the
 * log's effects. */
#include "core/programs/libhivemind/internal.h"

#include "core/base/hash.h"

#include <hivemind/base.h>

#include <stdio.h>
#include <string.h>

#define KEEP_BYTES         (1u << 20)
#define KEEP_BYTES_MAX     (4u << 20)
#define SNAPSHOT_CRC_BYTES 4u

struct hivemind_writer {
    struct hm_buf *out;
};

/* ---- the machine ---- */

static enum hm_status admit_session(void *context, const struct hm_log_entry *entry)
{
    struct hivemind_participant *participant = context;
    participant->applied_session = entry->session;
    participant->applied_seq = entry->seq;
    return hm_list_machine.admit(context, entry);
}

static void apply_entry(void *context, const struct hm_log_entry *entry, struct hm_outcome *out)
{
    struct hivemind_participant *participant = context;
    struct hivemind_result result = {.status = HM_OK};
    struct hivemind_entry reported = {.index = entry->index,
                                      .time_ms = entry->time_ms,
                                      .data = entry->request.data,
                                      .size = entry->request.size};
    participant->in_machine = true;
    participant->machine.apply(participant->context, &reported, &result);
    participant->in_machine = false;
    result.reason[sizeof result.reason - 1] = 0;
    /* HM_NOT_LEADER would make the requester retry elsewhere, so a state machine must not return
     * it. */
    out->status = result.status == HM_NOT_LEADER ? HM_CONFLICT : result.status;
    snprintf(out->reason, sizeof out->reason, "%s", result.reason);
}

/* Answers a request that was applied before. A session remembers the result of its last request
 * only. */
static void handle_duplicate(void *, const struct hm_log_entry *entry, struct hm_outcome *out)
{
    const struct hm_session *session = hm_sessions_find(entry->sessions, &entry->session);
    if (session && session->last_seq != entry->seq) {
        out->status = HM_COMPACTED;
        snprintf(out->reason, sizeof out->reason,
                 "the request was applied, but its result is no longer available");
    }
}

static void write_snapshot(void *context, struct hm_buf *out)
{
    struct hivemind_participant *participant = context;
    struct hivemind_writer writer = {out};
    if (participant->machine.snapshot) {
        participant->in_machine = true;
        participant->machine.snapshot(participant->context, &writer);
        participant->in_machine = false;
    }
}

void hivemind_write(struct hivemind_writer *writer, const void *data, size_t size)
{
    hm_buf_append(writer->out, data, size);
}

static enum hm_status install_snapshot(void *context, struct hm_bytes state)
{
    struct hivemind_participant *participant = context;
    if (!participant->machine.install) {
        return HM_OK;
    }
    participant->in_machine = true;
    enum hm_status status =
        participant->machine.install(participant->context, state.data, state.size);
    participant->in_machine = false;
    return status == HM_OK ? HM_OK : HM_BAD_BYTES;
}

const struct hm_machine embed_machine = {.apply = apply_entry,
                                         .repeat = handle_duplicate,
                                         .admit = admit_session,
                                         .snapshot = write_snapshot,
                                         .install = install_snapshot};

/* ---- state ---- */

uint64_t embed_index(const struct hivemind_participant *participant)
{
    return hm_participant_replica(participant->log_end)->index;
}

static const struct hm_voter *find_self(const struct hivemind_participant *participant)
{
    return hm_raft_voter(participant->raft, &participant->server->self.id);
}

bool embed_is_member(const struct hivemind_participant *participant)
{
    return find_self(participant) != NULL;
}

static enum hivemind_role role_of(const struct hivemind_participant *participant)
{
    const struct hm_voter *self = find_self(participant);
    switch (hm_raft_role(participant->raft)) {
    case HM_RAFT_LEADER:
        return HIVEMIND_LEADER;
    case HM_RAFT_CANDIDATE:
    case HM_RAFT_PRECANDIDATE:
        return HIVEMIND_CANDIDATE;
    default:
        if (participant->removed) {
            return HIVEMIND_REMOVED;
        }
        if (!self) {
            return HIVEMIND_UNJOINED;
        }
        if (self->voting) {
            return HIVEMIND_FOLLOWER;
        }
        return HIVEMIND_LEARNER;
    }
}

enum hm_status embed_check_started(const struct hivemind_participant *participant)
{
    return participant->log_end ? HM_OK
                                : embed_fail(participant->server, HM_NOT_STARTED,
                                             "log %s is not started", participant->name.text);
}

enum hm_status hivemind_state(const struct hivemind_participant *participant,
                              struct hivemind_state *out)
{
    struct hivemind_server *server = participant->server;
    const struct hm_raft *raft = participant->raft;
    enum hm_status status = embed_check_started(participant);
    if (status != HM_OK) {
        return status;
    }
    const struct hm_replica *replica = hm_participant_replica(participant->log_end);
    struct hm_id leader = hm_raft_leader(raft);
    *out = (struct hivemind_state){
        .role = role_of(participant),
        .ready = hm_raft_has_quorum(raft, embed_now(server)),
        .broken = participant->broken,
        .disk_failing = hm_logs_disk_failed(server->logs),
        .set_back = participant->is_rolled_back,
        .term = hm_raft_term(raft),
        .index = replica->index,
        .oldest = hm_replica_oldest(replica),
        .pending = hm_raft_last_index(raft) - hm_raft_commit(raft),
        .waiting = participant->submits.count + participant->other_calls.count,
        .refused = server->refused,
    };
    memcpy(&out->leader, &leader, sizeof leader);
    return HM_OK;
}

enum hm_status hivemind_members(const struct hivemind_participant *participant,
                                struct hivemind_member *out, size_t capacity, size_t *count)
{
    enum hm_status status = embed_check_started(participant);
    if (status != HM_OK) {
        return status;
    }
    const struct hm_voter *voters = hm_raft_voters(participant->raft, count);
    for (size_t i = 0; i < *count && i < capacity; i++) {
        memcpy(&out[i].id, &voters[i].id, sizeof out[i].id);
        hm_addr_format(&voters[i].addr, out[i].address);
        out[i].votes = voters[i].voting;
    }
    return HM_OK;
}

static enum hm_status may_shorten(const struct hivemind_participant *participant)
{
    return hm_raft_may_compact(participant->raft, hm_participant_applied(participant->log_end));
}

void embed_compact_log(struct hivemind_participant *participant)
{
    if (participant->needs_compaction && may_shorten(participant) != HM_NOT_READY) {
        participant->needs_compaction = false;
        hm_participant_compact_in_background(participant->log_end);
    }
}

enum hm_status hivemind_snapshot(struct hivemind_participant *participant, const void **data,
                                 size_t *size)
{
    enum hm_status status = embed_check_started(participant);
    if (status != HM_OK) {
        return status;
    }
    if (participant->in_machine) {
        return embed_fail(participant->server, HM_BUSY,
                          "cannot take a snapshot of log %s from within its state machine",
                          participant->name.text);
    }
    status = participant->broken ? HM_DAMAGED : may_shorten(participant);
    if (status == HM_OK || status == HM_STALE) { /* HM_STALE: the log's snapshot is up to date */
        participant->needs_compaction |= status == HM_OK;
        hm_buf_clear(&participant->last_snapshot);
        status = hm_participant_snapshot(participant->log_end, &participant->last_snapshot);
    }
    if (status != HM_OK) {
        if (status == HM_BAD_ARGUMENT || status == HM_STALE) {
            status = HM_NOT_READY;
        }
        return embed_fail(participant->server, status, "cannot take a snapshot of log %s: %s",
                          participant->name.text, hm_status_text(status));
    }
    hm_put_u32(&participant->last_snapshot, hm_crc32c(0, hm_buf_view(&participant->last_snapshot)));
    *data = participant->last_snapshot.data;
    *size = participant->last_snapshot.size;
    embed_wake(participant->server);
    return HM_OK;
}

/* ---- opening and closing ---- */

/* Appends the peers to `known`. A failure leaves `known_count` unchanged. */
static enum hm_status copy_peers(struct hivemind_server *server, const struct hivemind_peer *peers,
                                 size_t count, struct hm_peer *known, size_t *known_count)
{
    size_t end = *known_count;
    for (size_t i = 0; i < count; i++) {
        struct hm_peer peer;
        if (end == HIVEMIND_MEMBERS_MAX) {
            return embed_fail(server, HM_FULL, "a log can have at most %u members",
                              HIVEMIND_MEMBERS_MAX);
        }
        memcpy(&peer.id, &peers[i].id, sizeof peer.id);
        if (hm_id_is_none(&peer.id) || !peers[i].address ||
            !hm_addr_parse(peers[i].address, 0, &peer.addr) || peer.addr.port == 0) {
            return embed_fail(server, HM_BAD_ARGUMENT,
                              "peer %zu requires a nonzero ID and an address of the form IP:PORT",
                              i);
        }
        if (HM_FIND(known, end, one, hm_id_equal(&one->id, &peer.id))) {
            return embed_fail(server, HM_BAD_ARGUMENT, "peer %zu is a duplicate", i);
        }
        known[end++] = peer;
    }
    *known_count = end;
    return HM_OK;
}

enum hm_status hivemind_add_peers(struct hivemind_participant *participant,
                                  const struct hivemind_peer *peers, size_t count)
{
    if (participant->log_end) {
        return embed_fail(participant->server, HM_EXISTS,
                          "log %s is already running; add members with hivemind_add",
                          participant->name.text);
    }
    return copy_peers(participant->server, peers, count, participant->peers,
                      &participant->peer_count);
}

/* Decodes a snapshot from hivemind_snapshot. Returns false if it is corrupt or belongs to
 * another log. */
static bool read_snapshot(struct hm_bytes bytes, uint32_t log, struct hm_arena *arena,
                          struct hm_message *out)
{
    if (bytes.size < SNAPSHOT_CRC_BYTES) {
        return false;
    }
    struct hm_bytes blob = {bytes.data, bytes.size - SNAPSHOT_CRC_BYTES};
    struct hm_reader crc =
        hm_reader_of((struct hm_bytes){bytes.data + blob.size, SNAPSHOT_CRC_BYTES});
    return hm_get_u32(&crc) == hm_crc32c(0, blob) &&
           hm_message_decode_only(blob, HM_MSG_log_snapshot, arena, out) == HM_OK &&
           out->log_snapshot.log == log && out->log_snapshot.last_index > 0 &&
           out->log_snapshot.last_term > 0;
}

/* Id 0 is reserved for the cluster's event log. */
uint32_t embed_number_of(const char *name)
{
    uint32_t number = (uint32_t)hm_hash(0, hm_bytes_of_text(name));
    return number ? number : 1;
}

static enum hm_status check_config(struct hivemind_server *server,
                                   const struct hivemind_log_config *config, struct hm_name *name)
{
    if (!config->name || !config->name[0] ||
        !hm_name_set(name, config->name, strlen(config->name)) || !config->machine.apply) {
        return embed_fail(server, HM_BAD_ARGUMENT,
                          "a log needs a name of 1 to %d bytes and a state machine with `apply`",
                          HM_NAME_MAX);
    }
    uint32_t log = embed_number_of(config->name);
    const struct hivemind_participant *other = embed_participant_of(server, log);
    if (other) {
        bool same = hm_name_equal(&other->name, name);
        return embed_fail(server, same ? HM_EXISTS : HM_CONFLICT,
                          same ? "log %s is already open"
                               : "the name of log %s has the same hash as the name of an open log; "
                                 "use a different name",
                          config->name);
    }
    if (server->participant_count == HIVEMIND_LOGS_MAX) {
        return embed_fail(server, HM_FULL, "a server can have at most %u logs", HIVEMIND_LOGS_MAX);
    }
    HM_LOCAL(hm_arena, arena);
    struct hm_message message;
    bool is_valid =
        !config->snapshot ||
        (config->joins && read_snapshot((struct hm_bytes){config->snapshot, config->snapshot_size},
                                        log, &arena, &message));
    if (is_valid) {
        return HM_OK;
    }
    return embed_fail(server, config->joins ? HM_BAD_BYTES : HM_BAD_ARGUMENT,
                      "the snapshot is not valid for joining log %s", config->name);
}

enum hm_status hivemind_open(struct hivemind_server *server,
                             const struct hivemind_log_config *config,
                             const struct hivemind_peer *peers, size_t peer_count,
                             struct hivemind_participant **out)
{
    struct hm_name name;
    struct hm_peer known[HIVEMIND_MEMBERS_MAX];
    size_t known_count = 0;
    enum hm_status status = check_config(server, config, &name);
    if (status == HM_OK) {
        status = copy_peers(server, peers, peer_count, known, &known_count);
    }
    if (status != HM_OK) {
        return status;
    }
    struct hivemind_participant *participant = hm_alloc(1, sizeof *participant);
    *participant = (struct hivemind_participant){
        .server = server,
        .name = name,
        .log = embed_number_of(config->name),
        .machine = config->machine,
        .context = config->context,
        .joins = config->joins,
        .keep = {config->keep_entries ? config->keep_entries : HM_KEEP_ENTRIES,
                 config->keep_bytes ? hm_min(config->keep_bytes, KEEP_BYTES_MAX) : KEEP_BYTES},
        .peer_count = known_count,
        .changes_at = HM_NEVER,
    };
    embed_calls_init(participant);
    memcpy(participant->peers, known, sizeof known);
    if (config->snapshot) {
        participant->snapshot =
            hm_bytes_copy((struct hm_bytes){config->snapshot, config->snapshot_size});
    }
    if (server->started) {
        status = embed_begin(participant);
        if (status != HM_OK) {
            embed_participant_free(participant);
            return status;
        }
        embed_free_initial_snapshot(participant);
    }
    server->participants[server->participant_count++] = participant;
    embed_wake(server);
    *out = participant;
    return HM_OK;
}

void embed_participant_config(struct hivemind_participant *participant,
                              struct hm_participant_config *out)
{
    const struct hivemind_server_config *config = &participant->server->config;
    *out = (struct hm_participant_config){
        .raft = {.log = participant->log,
                 .election_ms = config->election_ms,
                 .heartbeat_ms = config->heartbeat_ms},
        .machine = &embed_machine,
        .context = participant,
        .keep = participant->keep,
    };
}

/* Starts a log that is not in the data directory, by bootstrapping or joining it. */
static enum hm_status start_new_log(struct hivemind_participant *participant)
{
    struct hivemind_server *server = participant->server;
    hm_ms now = embed_now(server);
    struct hm_participant_config config;
    struct hm_voter voters[HIVEMIND_MEMBERS_MAX];
    bool self = false;
    for (size_t i = 0; i < participant->peer_count; i++) {
        voters[i] = (struct hm_voter){participant->peers[i].id, participant->peers[i].addr, true};
        self |= hm_id_equal(&participant->peers[i].id, &server->self.id);
    }
    if (!participant->joins && !self) {
        return embed_fail(server, HM_BAD_ARGUMENT,
                          "cannot bootstrap log %s: this server is not in the list of peers",
                          participant->name.text);
    }
    if (hm_logs_is_forgotten(server->logs, participant->log)) {
        return embed_fail(server, HM_CONFLICT,
                          "log %s was deleted, but its data is still in the directory; use a "
                          "different name, or open the log after a later restart",
                          participant->name.text);
    }
    embed_participant_config(participant, &config);
    struct hm_participant *opened = hm_logs_open(server->logs, now, &config);
    HM_ASSERT(opened != NULL);
    enum hm_status status = HM_OK;
    if (!participant->joins) {
        status = hm_raft_bootstrap_with(hm_participant_raft(opened), now, 0, voters,
                                        participant->peer_count);
    } else if (participant->snapshot.size) {
        HM_LOCAL(hm_arena, arena);
        struct hm_message message;
        bool ok = read_snapshot(participant->snapshot, participant->log, &arena, &message);
        HM_ASSERT(ok);
        status = hm_logs_begin(server->logs, now, participant->log, &message);
    }
    return status == HM_OK ? status
                           : embed_fail(server, status, "cannot create log %s: %s",
                                        participant->name.text, hm_status_text(status));
}

/* Resumes a log that was closed, or that was not open when the server started. */
static enum hm_status resume_log(struct hivemind_participant *participant)
{
    struct hivemind_server *server = participant->server;
    struct hm_participant_config config;
    embed_participant_config(participant, &config);
    enum hm_status status = hm_logs_resume(server->logs, embed_now(server), &config);
    return status == HM_OK || status == HM_NOT_FOUND
               ? status
               : embed_fail(server, status, "cannot resume log %s: %s", participant->name.text,
                            hm_status_text(status));
}

enum hm_status embed_begin(struct hivemind_participant *participant)
{
    struct hm_logs *logs = participant->server->logs;
    enum hm_status status = HM_OK;
    if (!hm_logs_find(logs, participant->log)) {
        status = resume_log(participant);
        if (status == HM_NOT_FOUND) {
            status = start_new_log(participant);
        }
    }
    if (status == HM_OK) {
        participant->log_end = hm_logs_find(logs, participant->log);
        participant->raft = hm_participant_raft(participant->log_end);
        participant->changed = true;
    }
    return status;
}

void embed_free_initial_snapshot(struct hivemind_participant *participant)
{
    hm_bytes_free(participant->snapshot);
    participant->snapshot = (struct hm_bytes){0};
}

/* Returns true if the stored log may be deleted: this server is not a member, or is the only
 * member. */
static bool is_free_to_go(const struct hivemind_participant *participant)
{
    const struct hm_raft *raft = participant->raft;
    size_t count;
    (void)hm_raft_voters(raft, &count);
    bool settled = hm_raft_commit(raft) == hm_raft_last_index(raft);
    return participant->removed || (settled && (!embed_is_member(participant) ||
                                                (count == 1 && find_self(participant)->voting)));
}

static void end_participant(struct hivemind_participant *participant)
{
    struct hivemind_server *server = participant->server;
    HM_FILTER(server->participants, server->participant_count, one, *one != participant);
    embed_participant_free(participant);
    embed_wake(server); /* to write the deletion to the disk */
}

static enum hm_status check_outside(const struct hivemind_participant *participant)
{
    return !participant->server->stepping
               ? HM_OK
               : embed_fail(participant->server, HM_BUSY, "cannot close log %s from within a step",
                            participant->name.text);
}

enum hm_status hivemind_close(struct hivemind_participant *participant)
{
    struct hivemind_server *server = participant->server;
    enum hm_status status = check_outside(participant);
    if (status != HM_OK) {
        return status;
    }
    if (participant->log_end) {
        status = hm_logs_close(server->logs, embed_now(server), participant->log);
    }
    if (status != HM_OK) {
        return embed_fail(server, status,
                          "cannot close log %s because its state cannot be saved: %s",
                          participant->name.text, hm_status_text(status));
    }
    end_participant(participant);
    return HM_OK;
}

enum hm_status hivemind_forget(struct hivemind_participant *participant)
{
    struct hivemind_server *server = participant->server;
    enum hm_status status = check_outside(participant);
    if (status == HM_OK) {
        status = embed_check_started(participant);
    }
    if (status != HM_OK) {
        return status;
    }
    if (!is_free_to_go(participant)) {
        return embed_fail(
            server, HM_DENIED,
            "this server is still a member of log %s; remove the server from the log first",
            participant->name.text);
    }
    hm_logs_forget(server->logs, participant->log);
    end_participant(participant);
    return HM_OK;
}

void embed_participant_free(struct hivemind_participant *participant)
{
    embed_calls_fini(participant);
    if (participant->closed) {
        participant->closed(participant->context);
    }
    hm_bytes_free(participant->snapshot);
    hm_calls_fini(&participant->pending_requests);
    hm_free(participant->watches);
    hm_buf_fini(&participant->last_snapshot);
    hm_free(participant);
}

/* ---- effects ---- */

static void on_applied(struct hivemind_participant *participant, const struct hm_outcome *outcome)
{
    if (outcome && participant->applied_seq) {
        embed_calls_applied(participant, &participant->applied_session, participant->applied_seq,
                            outcome);
    }
    participant->applied_seq = 0;
    (void)embed_watches_push(participant);
}

static void handle_notice(struct hivemind_participant *participant,
                          const struct hm_log_effect *effect)
{
    participant->changed = true;
    switch (effect->notice) {
    case HM_RAFT_ROLE_CHANGED:
        participant->hint = (struct hm_peer){0};
        participant->changes_at = 0;
        embed_calls_resend(participant, NULL);
        break;
    case HM_RAFT_VOTERS_CHANGED:
        participant->removed = participant->removed && !embed_is_member(participant);
        participant->changes_at = 0;
        break;
    case HM_RAFT_FORGOTTEN:
    case HM_RAFT_CONTRADICTED:
        participant->is_rolled_back = true;
        break;
    case HM_RAFT_REMOVED:
        participant->removed = true;
        embed_calls_removed(participant);
        break;
    default:
        break;
    }
}

struct hivemind_participant *embed_participant_of(struct hivemind_server *server, uint32_t log)
{
    struct hivemind_participant **found =
        HM_FIND(server->participants, server->participant_count, each, (*each)->log == log);
    return found ? *found : NULL;
}

static void do_effect(struct hivemind_server *server, const struct hm_log_effect *effect)
{
    struct hivemind_participant *participant = embed_participant_of(server, effect->log);
    HM_ASSERT(participant != NULL);
    switch (effect->kind) {
    case HM_LOG_SEND:
        embed_send(participant, &effect->peer, effect->message);
        break;
    case HM_LOG_APPLIED:
        on_applied(participant, effect->outcome);
        break;
    case HM_LOG_INSTALLED:
        participant->changed = true;
        participant->applied_seq = 0;
        embed_calls_on_snapshot(participant);
        (void)embed_watches_push(participant);
        break;
    case HM_LOG_ANSWER:
        embed_answer(participant, effect->token, effect->outcome->status, effect->outcome->index,
                     hm_bytes_of_text(effect->outcome->reason));
        break;
    case HM_LOG_NOTICE:
        handle_notice(participant, effect);
        break;
    case HM_LOG_BROKEN:
        participant->broken = true;
        participant->changed = true;
        break;
    case HM_LOG_PERSIST:
        break; /* handled by core/log */
    }
}

static bool notify_application(struct hivemind_participant *participant)
{
    bool any = embed_calls_deliver(participant);
    if (embed_watches_push(participant)) {
        embed_wake(participant->server);
    }
    if (participant->changed) {
        participant->changed = false;
        if (participant->machine.changed) {
            participant->machine.changed(participant->context);
        }
        any = true;
    }
    return any;
}

bool embed_pump(struct hivemind_server *server)
{
    struct hm_log_effect effect;
    struct hm_journal_batch batch;
    bool any = false;
    bool again = true;
    while (again) {
        again = false;
        while (hm_logs_output(server->logs, embed_now(server), &effect)) {
            do_effect(server, &effect);
            any = true;
        }
        for (size_t i = 0; i < server->participant_count; i++) {
            again |= embed_changes_pump(server->participants[i]);
            again |= embed_calls_pump(server->participants[i]);
            again |= notify_application(server->participants[i]);
        }
        any |= again;
    }
    while (server->disk && hm_logs_disk_output(server->logs, &batch)) {
        hm_disk_submit(server->disk, batch.ops, batch.count, ++server->batch);
        any = true;
    }
    return any;
}
