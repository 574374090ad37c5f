/* Requests to the event log: the leader proposes them, other nodes forward them to it. */
#include "core/node/control/proposals.h"

#include "core/node/shared/act_queue.h"
#include "core/node/shared/generation.h"
#include "core/node/shared/incoming_requests.h"
#include "core/node/shared/node_permissions.h"
#include "core/node/shared/peers.h"
#include "core/node/shared/trusted_nodes.h"
#include "core/state/join_token_rules.h"
#include "core/state/permits.h"
#include "core/wire/enroll_frames.h"

#include <stdio.h>

#define HOPS_MAX         4u
#define VOTERS_ANSWER_MS 1000u /* 20 heartbeats */
#define REMOVAL_KEPT_MS  5000u /* its request is repeated within 2 s */
/* Most requests that wait for their commit, of one key and of all, before only control nodes are
 * heard. A flood would delay heartbeats, and the `revoke` that is to end it. */
#define PENDING_OF_KEY_MAX 128u
#define PENDING_OF_ALL_MAX 1024u

/* A request to remove a voter, which waits for answers of the others. */
struct removal {
    struct hm_id session;
    uint64_t seq;
    hm_ms asked_at;
    struct hm_other_voters others; /* as they were last counted; `count` as at `asked_at` */
    struct hm_id passed;           /* its voter, once it has been let into the log */
};

/* All zero is a valid empty one. */
struct hm_proposals {
    uint64_t next_token;
    struct hm_pending *pending; /* sorted by token */
    size_t pending_count;
    struct removal *removals;
    size_t removal_count;
};

enum hm_status hm_proposals_propose(struct hm_node *node, const struct hm_id *session, uint64_t seq,
                                    struct hm_bytes request, struct hm_pending *pending)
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

bool hm_proposals_take_pending(struct hm_node *node, uint64_t token, struct hm_pending *out)
{
    struct hm_proposals *proposals = node->proposals;
    const struct hm_pending *found =
        HM_FIND(proposals->pending, proposals->pending_count, pending, pending->token == token);
    if (found) {
        *out = *found;
        HM_TAKE_OUT(proposals->pending, proposals->pending_count,
                    (size_t)(found - proposals->pending), 1);
    }
    return found;
}

void hm_proposals_answer(struct hm_node *node, const struct hm_pending *pending,
                         const struct hm_outcome *outcome)
{
    HM_LOCAL(hm_buf, refusal);
    HM_LOCAL(hm_buf, signed_answer);
    struct hm_message message =
        HM_MSG(submitted, .call = pending->call, .status = (uint16_t)outcome->status,
               .reason = hm_bytes_of_text(outcome->reason), .index = outcome->index,
               .data = outcome->data);
    struct hm_submitted *submitted = &message.submitted;
    if (pending->is_enrollment && hm_root_key_is_set(&node->trust->root)) {
        if (outcome->status != HM_OK) {
            hm_message_encode(&refusal, &HM_MSG(enroll_answer, .status = submitted->status,
                                                .reason = submitted->reason));
            submitted->data = hm_buf_view(&refusal);
        }
        hm_enroll_sign_answer(&node->trust->root, &pending->question, submitted->data,
                              &signed_answer);
        submitted->data = hm_buf_view(&signed_answer);
    }
    hm_act_send(node, &(struct hm_peer){pending->session, pending->joiner.addr}, &message);
}

/* ---- those of others ---- */

/* Passes a request on to the leader. False: no leader is known, or it was passed on too often. */
static bool pass_on(struct hm_node *node, const struct hm_message *submit)
{
    struct hm_peer to;
    struct hm_message onward = *submit;
    bool known = node->control.raft ? hm_peers_find_leader(node, &to)
                                    : hm_peers_pick_control(node, submit->submit.hops, &to);
    if (!known || hm_node_is_leader(node) || submit->submit.hops >= HOPS_MAX) {
        return false;
    }
    onward.submit.hops++;
    hm_act_send(node, &to, &onward);
    return true;
}

/* Adds the duration of the removal brake to a request that removes hosts of hivemind-lite: the
 * leader's configuration has it, the node that sends the request does not know it. Of a shown
 * join token the log gets the request alone. */
static struct hm_bytes complete(const struct hm_node *node, struct hm_bytes request,
                                struct hm_buf *completed)
{
    HM_LOCAL(hm_arena, arena);
    struct hm_message message;
    if (hm_message_decode_only(request, HM_MSG_request_lapse, &arena, &message) == HM_OK) {
        message.request_lapse.brake_ms = (uint32_t)node->config.removal_brake_ms;
    } else if (hm_message_decode_only(request, HM_MSG_request_shown_token, &arena, &message) !=
                   HM_OK ||
               !hm_enroll_unwrap(&message, &arena)) {
        return request;
    }
    hm_message_encode(completed, &message);
    return hm_buf_view(completed);
}

/* Every member can read the public key of a join token, so a use needs the
 * token's signature. `request` becomes the request_enroll that is signed. */
static bool refuses_unsigned_use(struct hm_message *request, struct hm_arena *arena,
                                 struct hm_outcome *out)
{
    bool refuses = request->kind == HM_MSG_request_enroll;
    if (request->kind == HM_MSG_request_shown_token) {
        struct hm_bytes question = request->request_shown_token.question;
        refuses = !hm_enroll_unwrap(request, arena) ||
                  !hm_enroll_is_signed(question, request->request_enroll.public_key) ||
                  !hm_enroll_is_of(question, request->request_enroll.key);
    }
    if (refuses) {
        out->status = HM_DENIED;
        snprintf(out->reason, sizeof out->reason,
                 "the contacted member did not forward the token's signature: try again");
    }
    return refuses;
}

/* No plain host takes the sites of machines that are away: an intruder's would wait for each
 * restart. Nor does it ask for those of one that is there, whose failure may be on its way. */
static bool refuses_take(struct hm_node *node, const struct hm_id *asker,
                         const struct hm_request_take *take, struct hm_outcome *out)
{
    HM_LOCAL(hm_buf, why);
    struct hm_vacant_vhost reserved;
    if (hm_permissions_command(node, asker, "control", &why)) {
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
    return hm_state_refuses_take(node->control.state, take, out);
}

static struct removal *find_removal(struct hm_node *node, const struct hm_submit *submit)
{
    struct hm_proposals *proposals = node->proposals;
    HM_KEEP(proposals->removals, proposals->removal_count, one,
            node->now < one->asked_at + REMOVAL_KEPT_MS);
    struct removal *found =
        HM_FIND(proposals->removals, proposals->removal_count, one,
                one->seq == submit->seq && hm_id_equal(&one->session, &submit->session));
    if (!found) {
        found = &HM_APPEND(proposals->removals, proposals->removal_count);
        *found = (struct removal){submit->session, submit->seq, node->now};
    }
    return found;
}

/* Is another voter than this one on its way out, and still counted by the log? One that had
 * failed before it was revoked is not: it keeps its place until another machine joins. */
static bool is_another_going(const struct hm_node *node, const struct hm_id *id)
{
    const struct hm_proposals *proposals = node->proposals;
    size_t count;
    const struct hm_voter *voters = hm_raft_voters(node->control.raft, &count);
    HM_EACH(voters, count, voter) {
        if (voter->voting && !hm_id_equal(&voter->id, id) &&
            ((hm_permits_is_revoked(node->view, &voter->id) &&
              hm_raft_answered_after(node->control.raft, &voter->id,
                                     node->now - VOTERS_ANSWER_MS)) ||
             HM_FIND(proposals->removals, proposals->removal_count, one,
                     hm_id_equal(&one->passed, &voter->id)))) {
            return true;
        }
    }
    return false;
}

/* No voter leaves, or is revoked by its name, while the others could commit nothing without it.
 * Only answers count that come after the request, so a voter that has just died does not: until
 * then, for a second at most, the request is refused as HM_BUSY. A voter that fails meanwhile stays
 * missing, since a node with an outdated disk does not wait until that one is replaced. Voters go
 * one after the other, as each removal needs the vote of the next. */
static bool refuses_removal(struct hm_node *node, const struct hm_submit *submit,
                            const struct hm_message *request, struct hm_outcome *out)
{
    const struct hm_members *members = &node->view->members;
    bool leaves = request->kind == HM_MSG_request_leave;
    bool revokes = request->kind == HM_MSG_request_revoke;
    const struct hm_member *voter =
        revokes  ? hm_members_find_name(members, &request->request_revoke.name)
        : leaves ? hm_members_find(members, &submit->session)
                 : NULL;
    if (!voter || !hm_raft_votes(node->control.raft, &voter->id) ||
        (revokes && hm_id_equal(&voter->id, &node->id))) { /* the log refuses that */
        return false;
    }
    struct removal *removal = find_removal(node, submit);
    if (hm_id_is_none(&removal->passed) && is_another_going(node, &voter->id)) {
        *removal = (struct removal){submit->session, submit->seq, node->now};
        out->status = HM_BUSY;
        return true;
    }
    struct hm_other_voters others =
        hm_peers_other_voters(node, &voter->id, leaves, removal->asked_at);
    others.count = hm_max(others.count, removal->others.count);
    others.missing = others.missing.size ? others.missing : removal->others.missing;
    removal->others = others;
    if (hm_peers_lack_quorum(&others, leaves, out) &&
        node->now < removal->asked_at + VOTERS_ANSWER_MS) {
        out->status = HM_BUSY;
    }
    removal->passed = out->status == HM_OK ? voter->id : removal->passed;
    return out->status != HM_OK;
}

static bool has_too_many_pending(const struct hm_node *node, const struct hm_id *asker)
{
    const struct hm_proposals *proposals = node->proposals;
    size_t count = proposals->pending_count;
    struct hm_id key = hm_key_id_in(asker);
    return count >= PENDING_OF_KEY_MAX && !hm_peers_is_control(node, asker) &&
           (count >= PENDING_OF_ALL_MAX ||
            HM_SUM(proposals->pending, count, one, hm_id_fits(&one->session, &key)) >=
                PENDING_OF_KEY_MAX);
}

/* Refuses a key or a lite host without a permit, or an unknown or expired join token, before the
 * request gets into the log. Anybody could send such requests again and again, and fill the log. */
static bool is_refused_early(struct hm_node *node, const struct hm_submit *submit,
                             struct hm_outcome *out)
{
    HM_LOCAL(hm_arena, arena);
    struct hm_message message;
    if (!hm_node_is_leader(node) ||
        hm_message_decode_first(submit->request, &arena, &message) != HM_OK) {
        return false;
    }
    if (message.kind == HM_MSG_request_take &&
        refuses_take(node, &submit->session, &message.request_take, out)) {
        return true;
    }
    if (refuses_removal(node, submit, &message, out)) {
        return true;
    }
    struct hm_member asker = {.id = submit->session};
    struct hm_role_set roles;
    bool knows_log = hm_generation_knows_log(node);
    if (!hm_id_equal(&asker.id, &node->id) &&
        !hm_permits_restrict(node->view, &asker, &roles, &asker)) {
        out->status = knows_log ? HM_REMOVED : HM_BUSY; /* its permit may be on its way */
        return true;
    }
    if (message.kind == HM_MSG_request_shown_token && !hm_root_key_is_set(&node->trust->root)) {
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
        return false; /* the state decides the rest again */
    }
    if (message.kind == HM_MSG_request_lapse) {
        struct hm_lite lite = {.id = message.request_lapse.id, .name = message.request_lapse.name};
        return hm_state_refuses_lite(node->control.state, &lite, out);
    }
    return message.kind == HM_MSG_request_enroll &&
           hm_state_refuses_enroll(node->control.state, &message.request_enroll,
                                   hm_participant_time(node->control.log, node->now), out);
}

/* A write that is denied is sent again, as message `answer` says it: the writer may just have got
 * the role that it needs. */
static void refuse(struct hm_node *node, const struct hm_peer *to, const struct hm_submit *submit,
                   enum hm_status status, const char *reason)
{
    struct hm_reader in = hm_reader_of(submit->request);
    struct hm_message message = HM_MSG(submitted, .call = submit->call, .status = (uint16_t)status,
                                       .reason = hm_bytes_of_text(reason));
    if (status == HM_DENIED && hm_get_varint(&in) == HM_MSG_request_write) {
        message = HM_MSG(
            answer, .call = submit->call, .status = HM_DENIED,
            .reason = hm_bytes_of_text("a node can write only the records of its own roles"));
    }
    hm_act_send(node, to, &message);
}

static void note_enrollment(const struct hm_submit *submit, struct hm_pending *pending)
{
    HM_LOCAL(hm_arena, arena);
    struct hm_message message;
    pending->is_enrollment = hm_message_decode_only(submit->request, HM_MSG_request_shown_token,
                                                    &arena, &message) == HM_OK;
    if (pending->is_enrollment) {
        pending->question = hm_enroll_digest_of(message.request_shown_token.question);
    }
}

/* The answer goes straight to the node whose session it is, not back through the nodes that passed
 * the request on: their calls have numbers of their own. */
void hm_proposals_on_submit(struct hm_node *node, const struct hm_request *request)
{
    const struct hm_submit *submit = &request->message->submit;
    const struct hm_origin *origin = hm_incoming_origin(node, request->token);
    struct hm_pending pending = {.session = submit->session, .call = submit->call};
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
        /* HM_BUSY and HM_REMOVED concern the member that relays, not the token. */
        if (pending.is_enrollment && status != HM_BUSY && status != HM_REMOVED) {
            hm_proposals_answer(node, &pending, &refusal);
            return;
        }
    } else if (status == HM_OK) {
        HM_LOCAL(hm_buf, completed);
        status = hm_proposals_propose(node, &submit->session, submit->seq,
                                      complete(node, submit->request, &completed), &pending);
        status = status == HM_FULL ? HM_BUSY : status; /* the queue, not the cluster's room */
    }
    if (status == HM_OK || (status == HM_NOT_LEADER && pass_on(node, request->message))) {
        return;
    }
    /* Anybody can name a session and a call, and that node would believe the refusal. */
    if (hm_id_equal(&request->from, &submit->session) ||
        hm_permissions_is_control(node, &request->from)) {
        status = status == HM_NOT_LEADER ? HM_NO_QUORUM : status;
        refuse(node, &(struct hm_peer){submit->session, pending.joiner.addr}, submit, status,
               refusal.reason[0] ? refusal.reason : hm_status_text(status));
    }
}

static void free_proposals(struct hm_node *node)
{
    hm_free(node->proposals->pending);
    hm_free(node->proposals->removals);
}

const struct hm_part hm_part_proposals = {
    .size = sizeof(struct hm_proposals),
    .fini = free_proposals,
};
