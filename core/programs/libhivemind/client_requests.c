/* The application's requests: submissions, reads and membership changes. A request is sent to
 * the leader and retried until it completes. Its result is reported exactly once.
 *
 * The result of a submission comes from applying the entry to the local replica. The leader's
 * response is used instead if this server is not a member. */
#include "core/programs/libhivemind/internal.h"

#include "core/base/memory.h"

#include <string.h>

#define RESEND_MS        1000u
#define RESEND_DOUBLINGS 3u
#define BACK_OFF_MS      20u
#define CONTACT_MS       200u
#define GIVE_UP_MS       (20u * 60u * 1000u)
#define TRANSFER_MS      10000u
#define QUEUE_BYTES_MAX  (64u << 20)
#define CALL_BYTES       256u /* fixed cost of a call, besides its data */

void embed_calls_init(struct hivemind_participant *participant)
{
    /* Call ids start at a random value, so that a response from an earlier run matches no
     * current call. The two lists use disjoint ranges. */
    uint64_t first = hm_random_u64(&participant->server->random) >> 2;
    participant->submits =
        (struct hm_calls){.call_bytes = sizeof(struct embed_call), .last_id = first};
    participant->other_calls = (struct hm_calls){.call_bytes = sizeof(struct embed_call),
                                                 .last_id = first ^ (UINT64_C(1) << 61)};
    /* Allow one open request per session, because the log stores only a session's latest result. */
    participant->sessions.window = 1;
}

static struct hm_calls *calls_of(struct hivemind_participant *participant, unsigned kind)
{
    return kind == EMBED_SUBMIT ? &participant->submits : &participant->other_calls;
}

static struct embed_call *call_at(const struct hm_calls *calls, size_t i)
{
    return (struct embed_call *)hm_calls_at(calls, i);
}

/* Adds a call, which the caller fills in. `out` is unchanged after a failure. */
static enum hm_status open_call(struct hivemind_participant *participant, enum embed_call_kind kind,
                                struct hm_bytes data, hivemind_done *done, void *context,
                                struct embed_call **out)
{
    struct hivemind_server *server = participant->server;
    size_t count = participant->submits.count + participant->other_calls.count;
    if (embed_check_started(participant) != HM_OK) {
        return HM_NOT_STARTED;
    }
    if (count >= HIVEMIND_CALLS_MAX || participant->queued_bytes + data.size > QUEUE_BYTES_MAX) {
        return embed_fail(server, HM_FULL, "the queue is full: %zu calls (%llu bytes) are pending",
                          count, (unsigned long long)participant->queued_bytes);
    }
    struct hm_calls *calls = calls_of(participant, kind);
    hm_ms timeout = kind == EMBED_CHANGE_TRANSFER ? TRANSFER_MS : GIVE_UP_MS;
    struct hm_call *call = hm_calls_add(calls, kind, 0, embed_now(server) + timeout);
    hm_buf_append(&call->message, data.data, data.size);
    hm_calls_try_at(calls, call, 0);
    participant->queued_bytes += data.size + CALL_BYTES;
    participant->needs_settling = true;
    embed_wake(server);
    *out = (struct embed_call *)call;
    (*out)->done = done;
    (*out)->context = context;
    return HM_OK;
}

static void free_call(struct embed_call *call)
{
    hm_bytes_free(call->reason);
    hm_call_free(&call->call);
}

/* Removes a call from its list. The application is notified in the next round of the step. */
static void end_call(struct hivemind_participant *participant, struct embed_call *call,
                     enum hm_status status, uint64_t index, struct hm_bytes reason)
{
    /* Copy first, because `reason` may be call->reason. */
    struct hm_bytes reported = hm_bytes_copy(reason);
    hm_bytes_free(call->reason);
    call->reason = reported;
    call->status = status;
    call->index = index;
    HM_ASSERT(participant->queued_bytes >= call->call.message.size + CALL_BYTES);
    participant->queued_bytes -= call->call.message.size + CALL_BYTES;
    hm_calls_take(calls_of(participant, call->call.kind), &call->call);
    hm_client_sessions_release(&participant->sessions, embed_wall_ms(participant->server),
                               &call->call.request_id, status);
    hm_calls_resume(&participant->submits); /* another submission may take over its session */
    if (call->done) {
        HM_APPEND(participant->completed_calls, participant->completed_count) = call;
    } else {
        free_call(call);
    }
}

bool embed_calls_deliver(struct hivemind_participant *participant)
{
    size_t count = participant->completed_count;
    struct embed_call **ends = participant->completed_calls;
    participant->completed_calls = NULL; /* callbacks may add ended calls */
    participant->completed_count = 0;
    for (size_t i = 0; i < count; i++) {
        const struct embed_call *call = ends[i];
        char reason[sizeof((struct hm_outcome *)0)->reason];
        size_t size = call->reason.size < sizeof reason ? call->reason.size : sizeof reason - 1;
        memcpy(reason, call->reason.data, size);
        reason[size] = 0;
        call->done(call->context, &(struct hivemind_outcome){.status = call->status,
                                                             .index = call->index,
                                                             .reason = reason});
        free_call(ends[i]);
    }
    hm_free(ends);
    return count > 0;
}

void embed_calls_fini(struct hivemind_participant *participant)
{
    struct hm_calls *both[] = {&participant->submits, &participant->other_calls};
    for (size_t c = 0; c < 2; c++) {
        for (size_t i = 0; i < both[c]->count; i++) {
            hm_bytes_free(call_at(both[c], i)->reason);
        }
        hm_calls_fini(both[c]);
    }
    HM_FREE_ALL(participant->completed_calls, participant->completed_count, call, free_call(*call));
    hm_client_sessions_fini(&participant->sessions);
}

/* ---- public API ---- */

static enum hm_status submit_request(struct hivemind_participant *participant, struct hm_id session,
                                     uint64_t seq, const void *data, size_t size,
                                     hivemind_done *done, void *context)
{
    struct embed_call *call = NULL;
    if (size > HIVEMIND_ENTRY_BYTES_MAX) {
        return embed_fail(participant->server, HM_TOO_LARGE,
                          "the entry has %zu bytes, but the limit is %u", size,
                          HIVEMIND_ENTRY_BYTES_MAX);
    }
    enum hm_status status =
        open_call(participant, EMBED_SUBMIT, (struct hm_bytes){data, size}, done, context, &call);
    if (call) {
        call->call.request_id = (struct hm_request_id){.session = session, .seq = seq};
    }
    return status;
}

enum hm_status hivemind_submit(struct hivemind_participant *participant, const void *data,
                               size_t size, hivemind_done *done, void *context)
{
    return submit_request(participant, (struct hm_id){0}, 0, data, size, done, context);
}

/* Returns the log time in Unix ms. After a clock error, it can be ahead of the local clock. */
static uint64_t log_time(const struct hivemind_participant *participant)
{
    uint64_t wall_ms = embed_wall_ms(participant->server);
    uint64_t log_ms =
        participant->log_end ? hm_participant_replica(participant->log_end)->time_ms : 0;
    return hm_max(wall_ms, log_ms);
}

struct hivemind_id hivemind_session(struct hivemind_participant *participant)
{
    struct hivemind_id out;
    struct hm_id id =
        hm_session_at(hm_random_id(&participant->server->random), log_time(participant));
    memcpy(&out, &id, sizeof out);
    return out;
}

enum hm_status hivemind_submit_once(struct hivemind_participant *participant,
                                    struct hivemind_id session, uint64_t seq, const void *data,
                                    size_t size, hivemind_done *done, void *context)
{
    struct hm_id id;
    memcpy(&id, &session, sizeof id);
    if (participant->log_end && (hm_id_is_none(&id) || seq == 0)) {
        return embed_fail(participant->server, HM_BAD_ARGUMENT,
                          "the session ID must not be zero, and sequence numbers start at 1");
    }
    return submit_request(participant, id, seq, data, size, done, context);
}

enum hm_status hivemind_barrier(struct hivemind_participant *participant, hivemind_done *done,
                                void *context)
{
    struct embed_call *call = NULL;
    return open_call(participant, EMBED_BARRIER, (struct hm_bytes){0}, done, context, &call);
}

static enum hm_status request_change(struct hivemind_participant *participant,
                                     enum embed_call_kind kind, struct hivemind_id id,
                                     const char *address, hivemind_done *done, void *context)
{
    struct embed_call *call = NULL;
    struct hm_peer peer = {0};
    memcpy(&peer.id, &id, sizeof peer.id);
    bool is_valid = !hm_id_is_none(&peer.id);
    if (is_valid && kind == EMBED_CHANGE_ADD) {
        is_valid = address && hm_addr_parse(address, 0, &peer.addr) && peer.addr.port != 0;
    }
    if (participant->log_end && !is_valid) {
        return embed_fail(participant->server, HM_BAD_ARGUMENT,
                          "a member requires a nonzero ID and an address of the form IP:PORT");
    }
    enum hm_status status =
        open_call(participant, kind, (struct hm_bytes){0}, done, context, &call);
    if (call) {
        call->peer = peer;
    }
    return status;
}

enum hm_status hivemind_add(struct hivemind_participant *participant,
                            const struct hivemind_peer *peer, hivemind_done *done, void *context)
{
    return request_change(participant, EMBED_CHANGE_ADD, peer->id, peer->address, done, context);
}

enum hm_status hivemind_remove(struct hivemind_participant *participant, struct hivemind_id id,
                               hivemind_done *done, void *context)
{
    return request_change(participant, EMBED_CHANGE_REMOVE, id, NULL, done, context);
}

enum hm_status hivemind_transfer(struct hivemind_participant *participant, struct hivemind_id id,
                                 hivemind_done *done, void *context)
{
    return request_change(participant, EMBED_CHANGE_TRANSFER, id, NULL, done, context);
}

/* ---- sending ---- */

/* Chooses the recipient of a request: the leader, which may be this server, or otherwise the
 * next peer. Returns false if there is no recipient. */
static bool target_of(struct hivemind_participant *participant, struct hm_peer *out)
{
    struct hm_id leader = hm_raft_leader(participant->raft);
    if (hm_raft_role(participant->raft) == HM_RAFT_LEADER) {
        *out = participant->server->self;
        return true;
    }
    if (!hm_id_is_none(&leader) && embed_find_peer(participant, &leader, out)) {
        return true;
    }
    if (embed_is_member(participant) || participant->removed) {
        return false;
    }
    if (!hm_id_is_none(&participant->hint.id)) {
        *out = participant->hint;
        return true;
    }
    for (size_t i = 0; i < participant->peer_count; i++) {
        *out = participant->peers[participant->turn++ % participant->peer_count];
        if (!hm_id_equal(&out->id, &participant->server->self.id)) {
            return true;
        }
    }
    return false;
}

static struct hm_message build_request(const struct hivemind_participant *participant,
                                       const struct embed_call *call)
{
    const struct hm_call *requested = &call->call;
    switch (requested->kind) {
    case EMBED_SUBMIT:
        return HM_MSG(submit, .call = requested->id, .log = participant->log,
                      .session = requested->request_id.session, .seq = requested->request_id.seq,
                      .request = hm_buf_view(&requested->message));
    case EMBED_BARRIER:
        return HM_MSG(participant_read, .call = requested->id);
    default:
        return HM_MSG(participant_change, .call = requested->id, .what = (uint8_t)requested->kind,
                      .id = call->peer.id, .addr = call->peer.addr);
    }
}

static bool needs_session(const struct hm_call *call)
{
    return call->kind == EMBED_SUBMIT && call->request_id.seq == 0;
}

/* Sends a call. Returns HM_OK if it is in flight. */
static enum hm_status send_to_leader(struct hivemind_participant *participant,
                                     struct embed_call *call, const struct hm_peer *to)
{
    struct hivemind_server *server = participant->server;
    struct hm_call *requested = &call->call;
    enum hm_status status = HM_OK;
    bool ours = hm_id_equal(&to->id, &server->self.id);
    if (needs_session(requested) &&
        !hm_client_sessions_assign(&participant->sessions, &server->random, embed_wall_ms(server),
                                   &participant->name, log_time(participant),
                                   &requested->request_id)) {
        return HM_FULL;
    }
    struct hm_message request = build_request(participant, call);
    if (ours) {
        status = embed_handle_request(participant, to, &request);
    } else {
        embed_send_message(participant, to, &request);
    }
    if (status == HM_OK) {
        uint32_t doublings = hm_min(requested->attempt, RESEND_DOUBLINGS);
        hm_ms wait = embed_is_member(participant) ? (hm_ms)RESEND_MS << doublings : CONTACT_MS;
        requested->peer = *to;
        requested->attempt++;
        /* A request that is pending in the local log always completes, so it needs no retry
         * timer. */
        hm_calls_try_at(calls_of(participant, requested->kind), requested,
                        ours ? HM_NEVER : embed_now(server) + wait);
    }
    return status;
}

/* Completes the call and returns true if it needs no further attempt. A result from the leader
 * is used once the local replica has reached its index. */
static bool try_complete_call(struct hivemind_participant *participant, struct embed_call *call)
{
    unsigned kind = call->call.kind;
    uint64_t index = embed_index(participant);
    struct hm_id leader = hm_raft_leader(participant->raft);
    if (kind == EMBED_CHANGE_TRANSFER && hm_id_equal(&leader, &call->peer.id)) {
        end_call(participant, call, HM_OK, 0, (struct hm_bytes){0});
    } else if (participant->removed) {
        /* A response received before the removal is still valid. */
        enum hm_status status = call->answered ? call->status : HM_REMOVED;
        end_call(participant, call, status, call->answered ? call->index : 0, call->reason);
    } else if (call->answered && kind == EMBED_BARRIER && index >= call->index) {
        end_call(participant, call, HM_OK, index, (struct hm_bytes){0});
    } else if (call->answered && kind == EMBED_SUBMIT &&
               (!embed_is_member(participant) || (call->index > 0 && index >= call->index))) {
        end_call(participant, call, call->status, call->index, call->reason);
    } else {
        return false;
    }
    return true;
}

/* Completes the finished calls. Unless this server was removed, the scan stops at the first call
 * without a session: that call and possibly thousands after it have never been sent. */
static void settle_calls(struct hivemind_participant *participant, struct hm_calls *calls)
{
    for (size_t i = 0; i < calls->count;) {
        struct embed_call *call = call_at(calls, i);
        if (needs_session(&call->call) && !participant->removed) {
            return;
        }
        i += !try_complete_call(participant, call);
    }
}

/* Sends the due calls in order. A call that cannot be sent blocks all later calls. */
static bool send_due_calls(struct hivemind_participant *participant, struct hm_calls *calls)
{
    hm_ms now = embed_now(participant->server);
    struct hm_call *call;
    struct hm_peer to;
    bool requested = false;
    while ((call = hm_calls_output(calls, now))) {
        if (now >= call->deadline) {
            end_call(participant, (struct embed_call *)call, HM_TIMEOUT, 0,
                     hm_bytes_of_text("no server responded"));
            continue;
        }
        if (!hm_id_is_none(&call->peer.id)) {
            participant->hint = (struct hm_peer){0}; /* the previous recipient timed out */
        }
        if (!target_of(participant, &to) ||
            send_to_leader(participant, (struct embed_call *)call, &to) != HM_OK) {
            hm_ms wait = embed_is_member(participant) ? BACK_OFF_MS : CONTACT_MS;
            /* No timer is needed to wait for a session: a completing call frees one and resumes
             * the list. */
            hm_calls_pause(calls, needs_session(call) ? HM_NEVER : now + wait);
            break;
        }
        requested = true;
    }
    return requested;
}

bool embed_calls_pump(struct hivemind_participant *participant)
{
    if (!participant->raft) {
        return false;
    }
    if (participant->needs_settling) {
        participant->needs_settling = false;
        settle_calls(participant, &participant->other_calls);
        settle_calls(participant, &participant->submits);
    }
    bool requested = send_due_calls(participant, &participant->other_calls);
    return send_due_calls(participant, &participant->submits) || requested;
}

hm_ms embed_calls_deadline(const struct hivemind_participant *participant)
{
    hm_ms submits = hm_calls_deadline(&participant->submits);
    hm_ms others = hm_calls_deadline(&participant->other_calls);
    return participant->needs_settling ? 0 : hm_min(submits, others);
}

/* Resends a call immediately to the current leader. */
static void resend_call(struct hivemind_participant *participant, struct embed_call *call)
{
    call->call.peer = (struct hm_peer){0};
    hm_calls_try_at(calls_of(participant, call->call.kind), &call->call, 0);
}

void embed_calls_resend(struct hivemind_participant *participant, const struct hm_id *to)
{
    struct hm_calls *both[] = {&participant->submits, &participant->other_calls};
    for (size_t c = 0; c < 2; c++) {
        for (size_t i = 0; i < both[c]->count; i++) {
            struct embed_call *call = call_at(both[c], i);
            if (!call->answered && (!to || hm_id_equal(&call->call.peer.id, to))) {
                call->call.attempt = 0;
                resend_call(participant, call);
            }
        }
    }
    participant->needs_settling = true;
}

void embed_calls_on_snapshot(struct hivemind_participant *participant)
{
    struct hm_calls *both[] = {&participant->submits, &participant->other_calls};
    for (size_t c = 0; c < 2; c++) {
        for (size_t i = 0; i < both[c]->count; i++) {
            struct embed_call *call = call_at(both[c], i);
            bool known = call->index > 0 && embed_index(participant) >= call->index;
            if (call->answered && !known) {
                call->answered = false;
                hm_bytes_free(call->reason);
                call->reason = (struct hm_bytes){0};
            }
        }
    }
    embed_calls_resend(participant, NULL);
}

/* ---- responses ---- */

void embed_calls_applied(struct hivemind_participant *participant, const struct hm_id *session,
                         uint64_t seq, const struct hm_outcome *outcome)
{
    const struct hm_calls *calls = &participant->submits;
    participant->needs_settling = true; /* a call may be waiting for this index */
    for (size_t i = 0; i < calls->count; i++) {
        struct embed_call *call = call_at(calls, i);
        const struct hm_request_id *request = &call->call.request_id;
        if (request->seq == 0) {
            return; /* this call and all later calls are unsent */
        }
        if (request->seq == seq && hm_id_equal(&request->session, session)) {
            end_call(participant, call, outcome->status, outcome->index,
                     hm_bytes_of_text(outcome->reason));
            return;
        }
    }
}

static void handle_outcome(struct hivemind_participant *participant, struct embed_call *call,
                           const struct hm_submitted *answer)
{
    unsigned kind = call->call.kind;
    enum hm_status status = (enum hm_status)answer->status;
    bool ours = hm_id_equal(&call->call.peer.id, &participant->server->self.id);
    if (kind == EMBED_CHANGE_TRANSFER && status == HM_OK) {
        call->answered = true; /* completes when the target becomes the leader */
    } else if (kind == EMBED_BARRIER || (kind == EMBED_SUBMIT && !ours)) {
        if (!call->answered) {
            call->answered = true;
            call->status = status;
            call->index = answer->index;
            call->reason = hm_bytes_copy(answer->reason);
        }
        hm_calls_try_at(calls_of(participant, kind), &call->call, HM_NEVER);
        participant->needs_settling = true;
    } else {
        /* Complete the call now. A local submission gets here only if the applied entry has
         * completed a different call with the same request. */
        end_call(participant, call, status, answer->index, answer->reason);
    }
}

static void handle_refusal(struct hivemind_participant *participant, struct embed_call *call,
                           const struct hm_participant_refusal *answer)
{
    bool is_redirect = answer->status == HM_NOT_LEADER && !embed_is_member(participant);
    if (is_redirect) {
        participant->hint = (struct hm_peer){answer->leader, answer->addr};
    }
    if (is_redirect && !hm_id_is_none(&answer->leader)) {
        resend_call(participant, call);
    } else {
        hm_calls_try_sooner(calls_of(participant, call->call.kind), &call->call,
                            embed_now(participant->server) + BACK_OFF_MS);
    }
}

void embed_handle_reply(struct hivemind_participant *participant, const struct hm_peer *from,
                        const struct hm_message *answer)
{
    bool refusal = answer->kind == HM_MSG_participant_refusal;
    uint64_t id = refusal ? answer->participant_refusal.call : answer->submitted.call;
    struct hm_call *found = hm_calls_find(&participant->submits, id);
    if (!found) {
        found = hm_calls_find(&participant->other_calls, id);
    }
    if (!found || !hm_id_equal(&found->peer.id, &from->id)) {
        return; /* the call has ended, or was sent to another participant since */
    }
    if (refusal) {
        handle_refusal(participant, (struct embed_call *)found, &answer->participant_refusal);
    } else {
        handle_outcome(participant, (struct embed_call *)found, &answer->submitted);
    }
}

void embed_calls_removed(struct hivemind_participant *participant)
{
    const struct hm_calls *calls = &participant->other_calls;
    for (size_t i = 0; i < calls->count;) {
        struct embed_call *call = call_at(calls, i);
        if (call->call.kind == EMBED_CHANGE_REMOVE &&
            hm_id_equal(&call->peer.id, &participant->server->self.id)) {
            end_call(participant, call, HM_OK, 0, (struct hm_bytes){0});
        } else {
            i++;
        }
    }
    participant->needs_settling = true;
}
