/* Requests to the event log. The leader proposes them, and other nodes forward them to the
 * leader. */
#include "core/node/control/proposals.h"

#include "core/crypto/enroll_frames.h"
#include "core/node/control/control_sides.h"
#include "core/node/runtime/generation.h"
#include "core/node/runtime/incoming_requests.h"
#include "core/node/runtime/io_queue.h"
#include "core/node/runtime/node_permissions.h"
#include "core/node/runtime/peers.h"
#include "core/node/runtime/trusted_nodes.h"
#include "core/state/authorization/authorization.h"
#include "core/state/authorization/join_token_rules.h"

#include <stdio.h>

#define HOPS_MAX         4u
#define VOTERS_ANSWER_MS 1000u /* time within which a voter must respond; 20 heartbeats */
/* How long a removal request is remembered; the request is retried within 2 s. */
#define REMOVAL_RETENTION_MS 5000u
/* Limits for uncommitted requests, per key and in total. Above a limit, only control nodes may
 * submit. A flood would delay heartbeats, and also the `revoke` that is meant to stop the flood. */
#define PENDING_OF_KEY_MAX 128u
#define PENDING_OF_ALL_MAX 1024u

/* A request to remove a voter, which waits for responses from the other voters. */
struct removal {
    struct hm_id session;
    uint64_t seq;
    hm_ms requested_at;
    /* The latest tally; `count` never drops below its first value. */
    struct hm_other_voters other_voters;
    /* The voter to remove, once the request has been allowed into the log; zero before that. */
    struct hm_id approved_voter;
};

/* A zeroed struct is a valid initial state. */
struct hm_proposals {
    uint64_t next_token;
    struct hm_pending_proposal *pending; /* sorted by token */
    size_t pending_count;
    struct removal *removals;
    size_t removal_count;
};

enum hm_status hm_proposals_propose(struct hm_node *node, const struct hm_id *session, uint64_t seq,
                                    struct hm_bytes request, struct hm_pending_proposal *pending)
{
    struct hm_control *control = &node->control;
    struct hm_proposals *proposals = node->proposals;
    if (!control->log || node->phase == HM_PHASE_FENCED) {
        return HM_NOT_LEADER;
    }
    pending->token = proposals->next_token + 1;
    enum hm_status status = hm_participant_propose(
        control->log, node->now,
        &(struct hm_submission){
            .session = *session, .seq = seq, .request = request, .token = pending->token});
    if (status == HM_OK) {
        proposals->next_token++;
        HM_APPEND(proposals->pending, proposals->pending_count) = *pending;
    }
    return status;
}

enum hm_status hm_proposals_propose_own(struct hm_node *node, const struct hm_message *request)
{
    HM_LOCAL(hm_buf, body);
    struct hm_pending_proposal pending = {0};
    hm_message_encode(&body, request);
    return hm_proposals_propose(node, &node->id, 0, hm_buf_view(&body), &pending);
}

bool hm_proposals_take_pending(struct hm_node *node, uint64_t token,
                               struct hm_pending_proposal *out)
{
    struct hm_proposals *proposals = node->proposals;
    const struct hm_pending_proposal *found =
        HM_FIND(proposals->pending, proposals->pending_count, pending, pending->token == token);
    if (found) {
        *out = *found;
        HM_REMOVE(proposals->pending, proposals->pending_count,
                  (size_t)(found - proposals->pending), 1);
    }
    return found;
}

/* Returns the data of an outcome. The result of a revocation gets the advice of the modules, and is
 * then encoded into `advised`. */
static struct hm_bytes add_advice(struct hm_node *node, struct hm_bytes data,
                                  struct hm_buf *advised)
{
    HM_LOCAL(hm_arena, arena);
    struct hm_message result;
    if (hm_message_decode_only(data, HM_MSG_revocation, &arena, &result) != HM_OK) {
        return data;
    }
    hm_control_sides_advise(node, &result.revocation, &arena);
    hm_message_encode(advised, &result);
    return hm_buf_view(advised);
}

static void put_enrollment_refusal(struct hm_node *node, const struct hm_pending_proposal *pending,
                                   const struct hm_outcome *outcome, struct hm_buf *out)
{
    HM_LOCAL(hm_arena, arena);
    struct hm_message answer = HM_MSG(enroll_answer, .status = (uint16_t)outcome->status,
                                      .reason = hm_bytes_of_text(outcome->reason));
    if (outcome->status == HM_STALE) {
        hm_state_challenge_enrollment(node->control.state, pending->join_token,
                                      hm_participant_time(node->control.log, node->now), &arena,
                                      &answer.enroll_answer);
    }
    hm_message_encode(out, &answer);
}

void hm_proposals_answer(struct hm_node *node, const struct hm_pending_proposal *pending,
                         const struct hm_outcome *outcome)
{
    HM_LOCAL(hm_buf, refusal);
    HM_LOCAL(hm_buf, signed_answer);
    HM_LOCAL(hm_buf, advised);
    struct hm_message message =
        HM_MSG(submitted, .call = pending->call, .status = (uint16_t)outcome->status,
               .reason = hm_bytes_of_text(outcome->reason), .index = outcome->index,
               .data = add_advice(node, outcome->data, &advised));
    struct hm_submitted *submitted = &message.submitted;
    if (pending->is_enrollment && hm_root_key_is_set(hm_trust_root_key(node))) {
        if (outcome->status != HM_OK) {
            put_enrollment_refusal(node, pending, outcome, &refusal);
            submitted->data = hm_buf_view(&refusal);
        }
        hm_enroll_sign_answer(hm_trust_root_key(node), &pending->question, submitted->data,
                              &signed_answer);
        submitted->data = hm_buf_view(&signed_answer);
    }
    hm_io_queue_send(node, &(struct hm_peer){pending->session, pending->joiner.addr}, &message);
}

/* ---- submits ---- */

/* Forwards a request to the leader. Returns false if no leader is known, or if the hop limit is
 * reached. */
static bool forward_to_leader(struct hm_node *node, const struct hm_message *submit)
{
    struct hm_peer to;
    struct hm_message onward = *submit;
    bool known = node->control.raft ? hm_peers_find_leader(node, &to)
                                    : hm_peers_pick_control(node, submit->submit.hops, &to);
    if (!known || hm_node_is_leader(node) || submit->submit.hops >= HOPS_MAX) {
        return false;
    }
    onward.submit.hops++;
    hm_io_queue_send(node, &to, &onward);
    return true;
}

/* Returns the request in the form that goes into the log. A request that removes a lite client
 * gets the duration of the removal brake, which only the leader's configuration determines. A write
 * and a revocation get what the leader's modules declare. A request_shown_token is reduced to the
 * request_enroll that it contains. */
static struct hm_bytes complete_request(const struct hm_node *node, struct hm_bytes request,
                                        struct hm_buf *completed)
{
    HM_LOCAL(hm_arena, arena);
    struct hm_message message;
    if (hm_message_decode_only(request, HM_MSG_request_lapse, &arena, &message) == HM_OK) {
        message.request_lapse.brake_ms = (uint32_t)node->config.removal_brake_ms;
    } else if (hm_message_decode_only(request, HM_MSG_request_write, &arena, &message) == HM_OK) {
        hm_scope_stamp_limits(node->config.control_sides, &message.request_write, &arena);
    } else if (hm_message_decode_only(request, HM_MSG_request_revoke, &arena, &message) == HM_OK) {
        hm_control_sides_stamp_roles(node, &message.request_revoke, &arena);
    } else if (hm_message_decode_only(request, HM_MSG_request_shown_token, &arena, &message) !=
                   HM_OK ||
               !hm_enroll_unwrap(&message, &arena)) {
        return request;
    }
    hm_message_encode(completed, &message);
    return hm_buf_view(completed);
}

/* Returns true if the request uses a join token without the token's signature. The signature is
 * required because every member can read a token's public key. Replaces a request_shown_token in
 * `request` with the request_enroll that it contains. */
static bool refuses_unsigned_use(struct hm_message *request, struct hm_arena *arena,
                                 struct hm_outcome *out)
{
    bool refuses = request->kind == HM_MSG_request_enroll;
    if (request->kind == HM_MSG_request_shown_token) {
        struct hm_bytes question = request->request_shown_token.question;
        refuses = !hm_enroll_unwrap(request, arena) ||
                  !hm_enroll_is_signed(question, request->request_enroll.public_key) ||
                  !hm_enroll_is_from_key(question, request->request_enroll.key);
    }
    if (refuses) {
        out->status = HM_DENIED;
        snprintf(out->reason, sizeof out->reason,
                 "the contacted member did not forward the token's signature: try again");
    }
    return refuses;
}

/* A plain host may not take over the virtual hosts of an offline machine, or an attacker could
 * capture them at every restart. It also may not request the virtual hosts of a running machine,
 * whose failure may be about to be committed. */
static bool refuses_takeover(struct hm_node *node, const struct hm_id *requester,
                             const struct hm_request_takeover *take, struct hm_outcome *out)
{
    HM_LOCAL(hm_buf, why);
    struct hm_vacant_vhost reserved;
    if (hm_permissions_command(node, requester, "control", &why)) {
        return false;
    }
    if (HM_FIND(take->claims, take->claims_count, one,
                hm_view_reserved(node->view, one->key, &reserved) &&
                    !hm_name_equal(&reserved.service, &one->owner))) {
        out->status = HM_DENIED;
        snprintf(out->reason, sizeof out->reason, "%s; on that node, specify port 0",
                 hm_buf_text(&why));
        return true;
    }
    return hm_state_refuses_takeover(node->control.state, take, out);
}

static struct removal *find_removal(struct hm_node *node, const struct hm_submit *submit)
{
    struct hm_proposals *proposals = node->proposals;
    HM_FILTER(proposals->removals, proposals->removal_count, one,
              node->now < one->requested_at + REMOVAL_RETENTION_MS);
    struct removal *found =
        HM_FIND(proposals->removals, proposals->removal_count, one,
                one->seq == submit->seq && hm_id_equal(&one->session, &submit->session));
    if (!found) {
        found = &HM_APPEND(proposals->removals, proposals->removal_count);
        *found = (struct removal){submit->session, submit->seq, node->now};
    }
    return found;
}

/* Returns true if the voter was revoked and still responds, or if its removal was proposed. */
static bool is_being_removed(const struct hm_node *node, const struct hm_id *voter)
{
    const struct hm_proposals *proposals = node->proposals;
    return (hm_authorization_is_revoked(node->view, voter) &&
            hm_raft_answered_after(node->control.raft, voter, node->now - VOTERS_ANSWER_MS)) ||
           HM_FIND(proposals->removals, proposals->removal_count, one,
                   hm_id_equal(&one->approved_voter, voter));
}

/* Returns true if another voter is being removed, but is still counted by the log. A voter that
 * failed before it was revoked does not qualify, because it remains a voter until another
 * machine joins. */
static bool is_another_going(const struct hm_node *node, const struct hm_id *id)
{
    size_t count;
    const struct hm_voter *voters = hm_raft_voters(node->control.raft, &count);
    return HM_FIND(voters, count, voter,
                   voter->voting && !hm_id_equal(&voter->id, id) &&
                       is_being_removed(node, &voter->id));
}

/* Rejects the leave of a voter, or its revocation by name, if the other voters could not commit
 * without it. Only Raft responses that arrive after the request are counted, which excludes a
 * voter that has just failed. While waiting for those responses, for at most a second, the
 * request is rejected with HM_BUSY. A voter that fails meanwhile is still counted as missing,
 * because a node with an outdated disk does not wait until that voter is replaced. Voters are
 * removed one at a time, because each removal needs the vote of the next voter. */
static bool refuses_removal(struct hm_node *node, const struct hm_submit *submit,
                            const struct hm_message *request, struct hm_outcome *out)
{
    const struct hm_members *members = &node->view->members;
    bool leaves = request->kind == HM_MSG_request_leave;
    bool revokes = request->kind == HM_MSG_request_revoke;
    const struct hm_member *voter = NULL;
    if (revokes) {
        voter = hm_members_find_name(members, &request->request_revoke.name);
    } else if (leaves) {
        voter = hm_members_find(members, &submit->session);
    }
    /* The log rejects a request to revoke the leader itself. */
    if (!voter || !hm_raft_votes(node->control.raft, &voter->id) ||
        (revokes && hm_id_equal(&voter->id, &node->id))) {
        return false;
    }
    struct removal *removal = find_removal(node, submit);
    if (hm_id_is_none(&removal->approved_voter) && is_another_going(node, &voter->id)) {
        *removal = (struct removal){submit->session, submit->seq, node->now};
        out->status = HM_BUSY;
        return true;
    }
    struct hm_other_voters others =
        hm_peers_other_voters(node, &voter->id, leaves, removal->requested_at);
    others.count = hm_max(others.count, removal->other_voters.count);
    if (others.missing.size == 0) {
        others.missing = removal->other_voters.missing;
    }
    removal->other_voters = others;
    if (hm_peers_lack_quorum(&others, leaves, out) &&
        node->now < removal->requested_at + VOTERS_ANSWER_MS) {
        out->status = HM_BUSY;
    }
    if (out->status == HM_OK) {
        removal->approved_voter = voter->id;
    }
    if (revokes && out->status == HM_OK) {
        node->control.revoking = voter->id;
        node->control.revoking_until = node->now + REMOVAL_RETENTION_MS;
    }
    return out->status != HM_OK;
}

static bool has_too_many_pending(const struct hm_node *node, const struct hm_id *requester)
{
    const struct hm_proposals *proposals = node->proposals;
    size_t count = proposals->pending_count;
    struct hm_id key = hm_key_id_in(requester);
    return count >= PENDING_OF_KEY_MAX && !hm_peers_is_control(node, requester) &&
           (count >= PENDING_OF_ALL_MAX ||
            HM_SUM(proposals->pending, count, one, hm_id_matches_key(&one->session, &key)) >=
                PENDING_OF_KEY_MAX);
}

/* Rejects invalid requests before they enter the log, such as a key or a lite client without a
 * permit, or an unknown or expired join token. Otherwise anyone could fill the log by repeating
 * such requests. */
static bool is_refused_early(struct hm_node *node, const struct hm_submit *submit,
                             struct hm_outcome *out)
{
    HM_LOCAL(hm_arena, arena);
    struct hm_message message;
    if (!hm_node_is_leader(node) ||
        hm_message_decode_first(submit->request, &arena, &message) != HM_OK) {
        return false;
    }
    if (message.kind == HM_MSG_request_takeover &&
        refuses_takeover(node, &submit->session, &message.request_takeover, out)) {
        return true;
    }
    if (refuses_removal(node, submit, &message, out)) {
        return true;
    }
    struct hm_member requester = {.id = submit->session};
    struct hm_role_set roles;
    bool knows_log = hm_generation_knows_log(node);
    if (!hm_id_equal(&requester.id, &node->id) &&
        !hm_authorization_restrict(node->view, &requester, &roles, &requester)) {
        /* The authorization record may not be applied yet. */
        out->status = knows_log ? HM_REMOVED : HM_BUSY;
        return true;
    }
    if (message.kind == HM_MSG_request_shown_token &&
        !hm_root_key_is_set(hm_trust_root_key(node))) {
        out->status = HM_NOT_READY;
        snprintf(out->reason, sizeof out->reason, "the leader has no root key to sign the answer");
        return true;
    }
    if (refuses_unsigned_use(&message, &arena, out)) {
        return true;
    }
    if (message.kind == HM_MSG_request_keep &&
        hm_state_refuses_lite(node->control.state, &message.request_keep.lite, out)) {
        return knows_log;
    }
    if (!knows_log) {
        return false; /* the state machine repeats the remaining checks */
    }
    if (message.kind == HM_MSG_request_lapse) {
        return hm_state_refuses_lapse(node->control.state, &message.request_lapse, out);
    }
    return message.kind == HM_MSG_request_enroll &&
           hm_state_refuses_enroll(node->control.state, &message.request_enroll,
                                   hm_participant_time(node->control.log, node->now), out);
}

/* Sends a rejection. A denied write gets a message `answer`, which makes the writer retry,
 * because the writer may just have been granted the required role. */
static void reject_request(struct hm_node *node, const struct hm_peer *to,
                           const struct hm_submit *submit, enum hm_status status,
                           const char *reason)
{
    struct hm_reader in = hm_reader_of(submit->request);
    struct hm_message message = HM_MSG(submitted, .call = submit->call, .status = (uint16_t)status,
                                       .reason = hm_bytes_of_text(reason));
    if (status == HM_DENIED && hm_get_varint(&in) == HM_MSG_request_write) {
        message = HM_MSG(answer, .call = submit->call, .status = HM_DENIED,
                         .reason = hm_bytes_of_text(
                             "cannot write the records: they belong to another role or another "
                             "node, or the writing role does not set HM_FEEDS_STATE"));
    }
    hm_io_queue_send(node, to, &message);
}

static void note_enrollment(const struct hm_submit *submit, struct hm_pending_proposal *pending)
{
    HM_LOCAL(hm_arena, arena);
    struct hm_message message;
    pending->is_enrollment = hm_message_decode_only(submit->request, HM_MSG_request_shown_token,
                                                    &arena, &message) == HM_OK;
    if (pending->is_enrollment) {
        pending->question = hm_enroll_digest_of(message.request_shown_token.question);
    }
    if (pending->is_enrollment && hm_enroll_unwrap(&message, &arena)) {
        pending->join_token = hm_state_token_id(message.request_enroll.public_key);
    }
}

/* The response goes directly to the node that owns the session. It does not return through the
 * forwarding nodes, which use different call ids. */
void hm_proposals_on_submit(struct hm_node *node, const struct hm_request *request)
{
    const struct hm_submit *submit = &request->message->submit;
    const struct hm_origin *origin = hm_incoming_origin(node, request->token);
    struct hm_pending_proposal pending = {.session = submit->session, .call = submit->call};
    /* The address is looked up before the request is committed: a committed leave removes the
     * member with its address. */
    if (origin && hm_id_equal(&submit->session, &origin->peer.id)) {
        pending.joiner = origin->peer;
    } else {
        (void)hm_peers_find(node, &submit->session, &pending.joiner);
    }
    hm_incoming_close(node, request->token);
    note_enrollment(submit, &pending);
    enum hm_status status = hm_permissions_submit(node, &request->from, request->message);
    struct hm_outcome refusal = {.status = HM_OK};
    if (status == HM_OK && has_too_many_pending(node, &submit->session)) {
        status = HM_BUSY;
    } else if (status == HM_OK && is_refused_early(node, submit, &refusal)) {
        status = refusal.status;
        /* HM_BUSY and HM_REMOVED concern the relaying member, not the token. */
        if (pending.is_enrollment && status != HM_BUSY && status != HM_REMOVED) {
            hm_proposals_answer(node, &pending, &refusal);
            return;
        }
    } else if (status == HM_OK) {
        HM_LOCAL(hm_buf, completed);
        status =
            hm_proposals_propose(node, &submit->session, submit->seq,
                                 complete_request(node, submit->request, &completed), &pending);
        /* HM_FULL here means a full proposal queue, which is temporary. */
        if (status == HM_FULL) {
            status = HM_BUSY;
        }
    }
    if (status == HM_OK || (status == HM_NOT_LEADER && forward_to_leader(node, request->message))) {
        return;
    }
    /* Any sender can specify another node's session and call id, and that node would trust the
     * rejection. */
    if (hm_id_equal(&request->from, &submit->session) ||
        hm_permissions_is_control(node, &request->from)) {
        if (status == HM_NOT_LEADER) {
            status = HM_NO_QUORUM;
        }
        reject_request(node, &(struct hm_peer){submit->session, pending.joiner.addr}, submit,
                       status, refusal.reason[0] ? refusal.reason : hm_status_text(status));
    }
}

static void free_proposals(struct hm_node *node)
{
    hm_free(node->proposals->pending);
    hm_free(node->proposals->removals);
}

const struct hm_subsystem hm_subsystem_proposals = {
    .size = sizeof(struct hm_proposals),
    .fini = free_proposals,
};
