/* Handles participants' requests while this server is the leader. */
#include "core/programs/libhivemind/internal.h"

/* Maximum number of pending requests, remote and local. */
#define REQUESTS_MAX (16384u + HIVEMIND_CALLS_MAX)

/* Retry interval for a membership change that cannot start yet, or for promoting a lagging
 * learner. */
#define RETRY_INTERVAL_MS 50u

/* ---- responses ---- */

static void send_answer(struct hivemind_participant *participant, const struct hm_peer *to,
                        const struct hm_message *answer)
{
    if (hm_id_equal(&to->id, &participant->server->self.id)) {
        embed_handle_reply(participant, to, answer);
    } else {
        embed_send_message(participant, to, answer);
    }
}

static void refuse_call(struct hivemind_participant *participant, const struct hm_peer *to,
                        uint64_t call, enum hm_status status)
{
    struct hm_peer leader = {.id = hm_raft_leader(participant->raft)};
    if (hm_id_is_none(&leader.id) || !embed_find_peer(participant, &leader.id, &leader)) {
        leader = (struct hm_peer){0};
    }
    send_answer(participant, to,
                &HM_MSG(participant_refusal, .call = call, .status = (uint16_t)status,
                        .leader = leader.id, .addr = leader.addr));
}

void embed_answer(struct hivemind_participant *participant, uint64_t token, enum hm_status status,
                  uint64_t index, struct hm_bytes reason)
{
    const struct hm_call *pending = hm_calls_find(&participant->pending_requests, token);
    if (!pending) {
        return;
    }
    struct hm_peer to = pending->peer;
    uint64_t call = pending->user;
    hm_calls_remove(&participant->pending_requests, token);
    if (status == HM_NOT_LEADER) {
        refuse_call(participant, &to, call, status);
    } else {
        send_answer(participant, &to,
                    &HM_MSG(submitted, .call = call, .status = (uint16_t)status, .reason = reason,
                            .index = index));
    }
}

/* ---- requests ---- */

static uint64_t call_of(const struct hm_message *request)
{
    switch (request->kind) {
    case HM_MSG_submit:
        return request->submit.call;
    case HM_MSG_participant_read:
        return request->participant_read.call;
    default:
        return request->participant_change.call;
    }
}

static enum hm_status propose_request(struct hivemind_participant *participant,
                                      const struct hm_submit *submit, uint64_t token)
{
    if (submit->log != participant->log || submit->seq == 0 || hm_id_is_none(&submit->session)) {
        return HM_BAD_ARGUMENT;
    }
    return hm_participant_propose(participant->log_end, embed_now(participant->server),
                                  &(struct hm_submission){.session = submit->session,
                                                          .seq = submit->seq,
                                                          .request = submit->request,
                                                          .token = token});
}

/* Returns true if this request is a retransmission of a pending request. */
static bool is_known(const struct hivemind_participant *participant, const struct hm_peer *from,
                     uint64_t call)
{
    for (size_t i = 0; i < participant->pending_requests.count; i++) {
        const struct hm_call *pending = hm_calls_at(&participant->pending_requests, i);
        if (pending->user == call && hm_id_equal(&pending->peer.id, &from->id)) {
            return true;
        }
    }
    return false;
}

/* Queues a membership change. The response for `token` is sent when the change completes. */
static enum hm_status queue_change(struct hivemind_participant *participant,
                                   const struct hm_participant_change *change, uint64_t token)
{
    bool is_valid = change->what >= EMBED_CHANGE_ADD && change->what <= EMBED_CHANGE_TRANSFER &&
                    !hm_id_is_none(&change->id) &&
                    (change->what != EMBED_CHANGE_ADD || !hm_addr_is_none(&change->addr));
    if (!is_valid) {
        return HM_BAD_ARGUMENT;
    }
    if (hm_raft_role(participant->raft) != HM_RAFT_LEADER) {
        return HM_NOT_LEADER;
    }
    if (participant->change_count == EMBED_CHANGES_MAX) {
        return HM_BUSY;
    }
    participant->changes[participant->change_count++] =
        (struct embed_change){.token = token,
                              .kind = (enum embed_call_kind)change->what,
                              .peer = {change->id, change->addr}};
    participant->changes_at = 0;
    return HM_OK;
}

enum hm_status embed_handle_request(struct hivemind_participant *participant,
                                    const struct hm_peer *from, const struct hm_message *request)
{
    uint64_t call = call_of(request);
    enum hm_status status;
    if (request->kind == HM_MSG_participant_change && is_known(participant, from, call)) {
        return HM_OK;
    }
    if (participant->pending_requests.count >= REQUESTS_MAX) {
        return HM_FULL;
    }
    struct hm_call *pending = hm_calls_add(&participant->pending_requests, 0, call, HM_NEVER);
    pending->peer = *from;
    if (request->kind == HM_MSG_submit) {
        status = propose_request(participant, &request->submit, pending->id);
    } else if (request->kind == HM_MSG_participant_read) {
        status =
            hm_participant_read(participant->log_end, embed_now(participant->server), pending->id);
    } else {
        status = queue_change(participant, &request->participant_change, pending->id);
    }
    if (status != HM_OK) {
        hm_calls_remove(&participant->pending_requests, pending->id);
    }
    return status;
}

void embed_on_request(struct hivemind_participant *participant, const struct hm_peer *from,
                      const struct hm_message *request)
{
    enum hm_status status = embed_handle_request(participant, from, request);
    if (status != HM_OK) {
        refuse_call(participant, from, call_of(request), status);
    }
}

/* ---- membership changes, one at a time ---- */

static void pop_change(struct hivemind_participant *participant, enum hm_status status,
                       const char *reason)
{
    uint64_t token = participant->changes[0].token;
    participant->changes_at = 0; /* try the next change at once */
    HM_REMOVE(participant->changes, participant->change_count, 0, 1);
    embed_answer(participant, token, status, 0, hm_bytes_of_text(reason));
}

static enum hm_status try_change(struct hivemind_participant *participant,
                                 const struct embed_change *change)
{
    hm_ms now = embed_now(participant->server);
    switch (change->kind) {
    case EMBED_CHANGE_ADD:
        return hm_raft_add_learner(participant->raft, now, &change->peer);
    case EMBED_CHANGE_REMOVE:
        return hm_raft_remove(participant->raft, now, &change->peer);
    default:
        return hm_raft_transfer(participant->raft, now, &change->peer.id);
    }
}

static const char *change_error_text(enum hm_status status)
{
    switch (status) {
    case HM_BAD_ARGUMENT:
        return "the last voting member cannot be removed";
    case HM_FULL:
        return "the log has reached its member limit";
    case HM_NOT_FOUND:
        return "this server is not a voting member of the log";
    default:
        return "";
    }
}

/* Starts the oldest change. Returns false if it must be retried later. */
static bool begin_change(struct hivemind_participant *participant)
{
    struct embed_change *change = &participant->changes[0];
    bool removes = change->kind == EMBED_CHANGE_REMOVE;
    enum hm_status status = try_change(participant, change);
    if (status == HM_OK && change->kind != EMBED_CHANGE_TRANSFER) {
        change->index = hm_raft_last_index(participant->raft);
    } else if (status == HM_OK) {
        pop_change(participant, HM_OK, "");
    } else if (status == HM_BUSY || status == HM_NOT_READY) {
        participant->changes_at = embed_now(participant->server) + RETRY_INTERVAL_MS;
        return false;
    } else if (status == HM_EXISTS || (status == HM_NOT_FOUND && removes)) {
        pop_change(participant, HM_OK, "no change was needed");
    } else {
        pop_change(participant, status, change_error_text(status));
    }
    return true;
}

/* Promotes a learner that has caught up. Returns true if a learner was promoted. */
static bool promote_learner(struct hivemind_participant *participant)
{
    size_t count;
    const struct hm_voter *voters = hm_raft_voters(participant->raft, &count);
    hm_ms now = embed_now(participant->server);
    bool learners = false;
    for (size_t i = 0; i < count; i++) {
        struct hm_peer peer = {voters[i].id, voters[i].addr};
        if (voters[i].voting) {
            continue;
        }
        learners = true;
        if (hm_raft_is_caught_up(participant->raft, &peer.id) &&
            hm_raft_promote(participant->raft, now, &peer) == HM_OK) {
            participant->changes_at = 0;
            return true;
        }
    }
    participant->changes_at = learners ? now + RETRY_INTERVAL_MS : HM_NEVER;
    return false;
}

bool embed_changes_pump(struct hivemind_participant *participant)
{
    bool any = false;
    if (hm_raft_role(participant->raft) != HM_RAFT_LEADER) {
        while (participant->change_count) {
            /* A started change may still be committed, so the requester retries on the next
             * leader. */
            pop_change(participant, HM_NOT_LEADER, "");
        }
        participant->changes_at = HM_NEVER;
        return false;
    }
    while (participant->change_count && participant->changes[0].index &&
           hm_raft_commit(participant->raft) >= participant->changes[0].index) {
        pop_change(participant, HM_OK, "");
        any = true;
    }
    if (embed_now(participant->server) < participant->changes_at) {
        return any;
    }
    if (participant->change_count == 0) {
        return promote_learner(participant) || any;
    }
    participant->changes_at = HM_NEVER;
    return (participant->changes[0].index == 0 && begin_change(participant)) || any;
}
