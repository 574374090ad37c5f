/* Join requests. The contacted member forwards a join to the leader, which probes each joining
 * node (joiner) and commits the joins in batches. */
#include "core/node/control/join_requests.h"
#include "core/node/cluster_repair/cluster_repair.h"
#include "core/node/control/cluster_bootstrap.h"
#include "core/node/control/join_shedding.h"
#include "core/node/control/key_commands.h"
#include "core/node/control/proposals.h"
#include "core/node/runtime/io_queue.h"
#include "core/node/runtime/node_permissions.h"
#include "core/node/runtime/outgoing_requests.h"
#include "core/node/runtime/peers.h"
#include "core/node/runtime/trusted_nodes.h"
#include "core/state/authorization/authorization.h"
#include "core/state/membership/feature_hold.h"
#include "core/wire/legacy_phrases.h"

#include <stdio.h>

#define HOPS_MAX 3u
/* A host that lags by 1,000 events needs a new digest (feeds.c), so a batch is much smaller. */
#define BATCH_MAX 256u
/* A joiner that has not retried for this long has stopped, or got a response from another node. */
#define RETENTION_MS 10000u
/* If more joiners are waiting, their future observers do not probe them. A network partition has
 * probably healed, and each such test costs 16 datagrams. */
#define RETURNS_MAX 64u

/* A join request that the leader holds until it is committed or rejected. */
struct hm_waiting_join {
    struct hm_peer peer;
    struct hm_id signer; /* the key that signed the join; none: unsigned */
    uint64_t call;
    uint64_t secret; /* nonce in the probes to the joiner's address */
    bool is_probed;  /* false: the leader admits the joiner without a reachability test */
    struct hm_joiner_probe reach;
    struct hm_former_address former_address;
    bool reached;   /* the joiner is reachable over UDP and TCP, so its join may be proposed */
    uint64_t batch; /* the batch in which this leader proposed the join; 0: not proposed yet */
    /* The batch was rejected. The join is proposed again alone, to obtain the reason for this
     * joiner. */
    bool skips_batch;
    hm_ms requested_at;
    struct hm_bytes join; /* the encoded message `join`; owned */
};

/* Joins are batched into one commit. The higher the recent join rate, the longer a join waits
 * for other joins. */
struct hm_join_requests {
    struct hm_waiting_join *items;
    size_t count;
    uint64_t batch; /* number of the last batch */
    hm_ms flush_at; /* when to propose the next batch; HM_NEVER: no join is waiting */
    struct hm_join_batch join_batch;
    struct hm_join_shedding shedding;
    struct hm_unadmitted_nodes unadmitted;
    hm_ms reach_at;           /* when to retry the joiners that were not reached yet */
    struct hm_peer requester; /* the leader that last asked this node to probe a joiner */
    /* This node's old address, while this node is the only voter and checks whether it is a
     * clone. */
    struct hm_former_address former_address;
};

static void tick_joins(struct hm_node *node);

/* ---- the contacted member ---- */

/* Rejects a join. The reason includes this node's name, because the operator does not know which
 * node the joiner contacted. */
static void refuse_join(struct hm_node *node, const struct hm_join *join, enum hm_status status,
                        const char *does)
{
    char reason[1024];
    snprintf(reason, sizeof reason, "%s at %s %s", node->config.name.text,
             HM_ADDR_TEXT(&node->config.addr), does);
    hm_join_reply_send(node, join, status, reason);
}

/* A voter without a quorum does not forward joins, because the control nodes that it can reach
 * have no leader either. */
static bool is_without_leader(const struct hm_node *node)
{
    return hm_raft_votes(node->control.raft, &node->id) &&
           !hm_raft_has_quorum(node->control.raft, node->now);
}

static void send_on(struct hm_node *node, const struct hm_peer *to, const struct hm_join *join)
{
    struct hm_message message = {.kind = HM_MSG_join, .join = *join};
    message.join.hops++;
    hm_io_queue_send(node, to, &message);
}

/* Forwards a join to a control node, for at most three hops. The leader responds directly to the
 * joiner. */
static void forward_to_control_node(struct hm_node *node, const struct hm_join *join)
{
    struct hm_peer control;
    if (join->hops >= HOPS_MAX || is_without_leader(node) ||
        !hm_outgoing_pick_control(node, NULL, join->hops, &control)) {
        hm_join_reply_send(node, join, HM_NO_QUORUM,
                           "the control plane has no quorum, so no node can join");
        return;
    }
    enum hm_swim_state state = hm_swim_state(&node->swim, &control.id);
    if (state == HM_SWIM_STATE_SUSPECT || state == HM_SWIM_STATE_GONE) {
        /* The pick prefers live nodes, so all known control nodes appear to be down. */
        refuse_join(node, join, HM_NOT_READY,
                    "cannot reach a control node, which is required to admit nodes: start a "
                    "control node, or, if all are lost, see `hivemind help recovery`");
    }
    control = hm_moved_voters_locate(node, &control);
    send_on(node, &control, join);
}

/* Ignores a hold. A joiner may not know the latest state of the hold, and corrects its record when
 * its log is current (event_log.c). */
static bool has_same_release(const struct hm_member *known, const struct hm_member *requester)
{
    struct hm_member before = hm_feature_hold_strip(known);
    struct hm_member after = hm_feature_hold_strip(requester);
    return before.feature == after.feature && before.feeds == after.feeds;
}

/* Returns true if the joiner is already a member with the same name, address and allowed roles. */
static bool is_as_known(const struct hm_node *node, const struct hm_member *requester)
{
    const struct hm_member *known = hm_members_find(&node->view->members, &requester->id);
    struct hm_role_set roles;
    struct hm_member allowed;
    if (hm_authorization_restrict(node->view, requester, &roles, &allowed)) {
        requester = &allowed;
    }
    if (!known || known->boot > requester->boot) {
        return false;
    }
    bool is_unchanged = hm_addr_equal(&known->addr, &requester->addr) &&
                        hm_name_equal(&known->name, &requester->name) &&
                        known->roles_count == requester->roles_count &&
                        has_same_release(known, requester);
    for (uint32_t i = 0; is_unchanged && i < known->roles_count; i++) {
        is_unchanged = hm_name_equal(&known->roles[i].name, &requester->roles[i].name);
    }
    return is_unchanged;
}

/* Returns true if the join changes nothing, so that it can be answered even without a quorum.
 * That is the case after a member restarts, and when the response to a successful join was lost. */
static bool is_unchanged_member(const struct hm_node *node, const struct hm_join *join)
{
    const struct hm_member *known = hm_members_find(&node->view->members, &join->member.id);
    bool of_us = join->cluster == node->cluster ||
                 (join->cluster == 0 && known && known->boot == join->member.boot);
    return of_us && is_as_known(node, &join->member);
}

/* ---- the leader ---- */

/* Rejects a joiner that has the id of a node that is running at `original`. */
static void refuse_copy(struct hm_node *node, const struct hm_join *join,
                        const struct hm_addr *original)
{
    char text[HM_CLONE_TEXT_BYTES];
    char does[HM_CLONE_TEXT_BYTES + 32];
    hm_clone_detection_text(original, text);
    snprintf(does, sizeof does, HM_PHRASE_CLONE_REFUSED ": %s", text);
    refuse_join(node, join, HM_DENIED, does);
}

static bool read_join(const struct hm_waiting_join *waiting, struct hm_arena *arena,
                      struct hm_message *out)
{
    return hm_message_decode_only(waiting->join, HM_MSG_join, arena, out) == HM_OK;
}

/* Schedules the next batch. The first join after a quiet period is proposed immediately. During
 * a burst, joins share a commit. */
static void plan_flush(struct hm_node *node)
{
    struct hm_join_requests *joins = node->join_requests;
    if (joins->flush_at == HM_NEVER) {
        joins->flush_at = node->now + hm_join_batch_wait(&joins->join_batch, node->now);
    }
}

/* ---- reachability ---- */

/* Returns true if the joiner needs a reachability test: it is not already a member at this
 * address. */
static bool must_be_reached(const struct hm_node *node, const struct hm_member *joiner)
{
    const struct hm_member *known = hm_members_find(&node->view->members, &joiner->id);
    return !(known && hm_addr_equal(&known->addr, &joiner->addr));
}

static void drop_waiting(struct hm_join_requests *joins, struct hm_waiting_join *waiting)
{
    hm_bytes_free(waiting->join);
    *waiting = joins->items[--joins->count];
}

/* Logs that a joiner is unreachable, and notifies the joiner if TCP works. */
static void refuse_unreached(struct hm_node *node, const struct hm_waiting_join *waiting,
                             enum hm_reach_result result)
{
    HM_LOCAL(hm_arena, arena);
    struct hm_message join;
    char does[384];
    const char *addr = HM_ADDR_TEXT(&waiting->peer.addr);
    hm_io_queue_log(node, HM_LOG_INFO, "joining node unreachable",
                    "addr=%s udp=%s tcp=%s watchers=%u/%u", addr,
                    waiting->reach.datagram ? "yes" : "no", waiting->reach.stream ? "yes" : "no",
                    waiting->reach.reached_by, waiting->reach.witnesses);
    if (result == HM_REACH_NO_STREAM) {
        return; /* no response would arrive; the joiner diagnoses this itself */
    }
    if (result == HM_REACH_NO_DATAGRAMS) {
        snprintf(does, sizeof does,
                 "can reach this node over TCP, but not on UDP port %u: no datagrams pass to or "
                 "from %s; open the firewall port in both directions",
                 waiting->peer.addr.port, addr);
    } else {
        snprintf(does, sizeof does,
                 "can reach this node, but %u of the %u members that would monitor it cannot: open "
                 "firewall port %u for UDP traffic to and from all members",
                 waiting->reach.witnesses - waiting->reach.reached_by, waiting->reach.witnesses,
                 waiting->peer.addr.port);
    }
    if (read_join(waiting, &arena, &join)) {
        refuse_join(node, &join.join, HM_UNREACHABLE, does);
    }
}

/* Continues the tests of a joiner. Returns false if the joiner is unreachable and its request
 * was dropped. */
static bool try_joiner(struct hm_node *node, struct hm_waiting_join *waiting)
{
    struct hm_join_requests *joins = node->join_requests;
    uint64_t call =
        waiting->secret ? waiting->secret << 16 | (uint16_t)waiting->call : waiting->call;
    enum hm_reach_result result =
        waiting->is_probed ? hm_join_reachability_try(node, &waiting->peer, call, &waiting->reach)
                           : HM_REACH_OK;
    if (result == HM_REACH_OPEN) {
        hm_ms next = hm_min(waiting->reach.next_at, waiting->reach.until);
        joins->reach_at = hm_min(next, joins->reach_at);
        return true;
    }
    if (result == HM_REACH_OK && !hm_clone_detection_is_allowed(node, &waiting->peer, waiting->call,
                                                                &waiting->former_address)) {
        joins->reach_at = hm_min(waiting->former_address.next_at, joins->reach_at);
        return true;
    }
    if (result == HM_REACH_OK) {
        waiting->reached = true;
        plan_flush(node);
        return true;
    }
    /* An overloaded leader may have missed the responses. The joiner's retry repeats the test. */
    if (!hm_join_requests_is_overloaded(node)) {
        refuse_unreached(node, waiting, result);
    }
    drop_waiting(joins, waiting);
    return false;
}

static void try_joiners(struct hm_node *node)
{
    struct hm_join_requests *joins = node->join_requests;
    if (node->now < joins->reach_at) {
        return;
    }
    joins->reach_at = HM_NEVER;
    for (size_t i = joins->count; i-- > 0;) {
        if (!joins->items[i].reached) {
            (void)try_joiner(node, &joins->items[i]);
        }
    }
}

void hm_join_requests_on_reached(struct hm_node *node, const struct hm_sender *sender,
                                 const struct hm_message *message)
{
    struct hm_join_requests *joins = node->join_requests;
    if (!hm_node_is_leader(node) && !hm_id_is_none(&joins->requester.id)) {
        struct hm_message witness = HM_MSG(witness, .call = message->reached.call,
                                           .joiner = sender->peer.id, .addr = sender->peer.addr);
        hm_io_queue_send(node, &joins->requester, &witness);
    }
    for (size_t i = 0; i < joins->count && hm_node_is_leader(node); i++) {
        struct hm_waiting_join *waiting = &joins->items[i];
        if (hm_id_equal(&waiting->peer.id, &sender->peer.id) && !waiting->reached &&
            (!waiting->secret || message->reached.call >> 16 == waiting->secret)) {
            hm_join_reachability_note(node, &waiting->reach, message->reached.stream);
            (void)try_joiner(node, waiting);
            tick_joins(node);
            return;
        }
    }
}

void hm_join_requests_on_witness(struct hm_node *node, const struct hm_sender *sender,
                                 const struct hm_message *message)
{
    const struct hm_witness *witness = &message->witness;
    struct hm_join_requests *joins = node->join_requests;
    if (!hm_node_is_leader(node)) {
        /* Accept only the leader's request. Otherwise any node could make this node send to
         * arbitrary addresses. Also, a response that reaches a former leader must not be
         * mistaken for a request, or the two nodes would loop forever. */
        struct hm_id leader =
            node->control.raft ? hm_raft_leader(node->control.raft) : sender->peer.id;
        if (!hm_permissions_is_control(node, &sender->peer.id) ||
            !hm_id_equal(&leader, &sender->peer.id)) {
            return;
        }
        struct hm_message question = HM_MSG(reach_datagram, .call = witness->call);
        joins->requester = sender->peer;
        hm_io_queue_send(node, &(struct hm_peer){witness->joiner, witness->addr}, &question);
        return;
    }
    struct hm_waiting_join *waiting =
        HM_FIND(joins->items, joins->count, one,
                hm_id_equal(&one->peer.id, &witness->joiner) && !one->reached);
    if (waiting) {
        waiting->reach.reached_by++;
        (void)try_joiner(node, waiting);
        tick_joins(node);
    }
}

void hm_join_requests_on_moved_reply(struct hm_node *node, const struct hm_sender *sender,
                                     const struct hm_message *message)
{
    struct hm_join_requests *joins = node->join_requests;
    if (hm_id_equal(&sender->peer.id, &node->id)) {
        struct hm_former_address *former = &node->join_requests->former_address;
        if (former->call && former->call == message->moved_reply.call) {
            former->moved = message->moved_reply.same;
            former->is_taken = !former->moved;
            node->callbacks->schedule_join(node, NULL);
        }
        return;
    }
    /* The response `same` does not confirm a move, because anyone who knows the join's call id
     * could forge it. The joiner waits until no other process has responded for SILENT_MS
     * (clone_detection.c). */
    bool is_other = !message->moved_reply.same && hm_node_is_leader(node);
    for (size_t i = 0; i < joins->count && is_other; i++) {
        struct hm_waiting_join *waiting = &joins->items[i];
        if (!hm_id_equal(&waiting->peer.id, &sender->peer.id) || waiting->reached ||
            waiting->former_address.call != message->moved_reply.call) {
            continue;
        }
        if (!hm_clone_detection_is_proved(node, &waiting->former_address)) {
            joins->reach_at = node->now;
            return;
        }
        HM_LOCAL(hm_arena, arena);
        struct hm_message join;
        if (read_join(waiting, &arena, &join)) {
            refuse_copy(node, &join.join, &waiting->former_address.addr);
        }
        drop_waiting(joins, waiting);
        return;
    }
}

/* Handles a refused connection. If the address is a joiner's old address, no process runs there,
 * so the member has moved. */
static void note_refused(struct hm_node *node, const struct hm_addr *addr, const struct hm_member *)
{
    struct hm_join_requests *joins = node->join_requests;
    for (size_t i = 0; i < joins->count; i++) {
        struct hm_former_address *former = &joins->items[i].former_address;
        if (!hm_addr_is_none(addr) && hm_addr_equal(&former->addr, addr)) {
            former->moved = true;
            joins->reach_at = node->now;
        }
    }
}

/* ---- proposing joins ---- */

static void defer_join(struct hm_node *node, const struct hm_sender *sender,
                       const struct hm_join *join)
{
    struct hm_join_requests *joins = node->join_requests;
    struct hm_waiting_join *waiting =
        HM_FIND(joins->items, joins->count, one, hm_id_matches_key(&one->peer.id, &sender->key));
    if (waiting && !hm_id_equal(&waiting->peer.id, &join->member.id)) {
        return; /* only one join may wait per key; the join with the other id is retried */
    }
    bool is_elsewhere = !waiting || !hm_addr_equal(&waiting->peer.addr, &join->member.addr);
    if (waiting && waiting->batch && is_elsewhere) {
        return; /* the new address is tested when the joiner retries, after this batch */
    }
    if (waiting) {
        hm_bytes_free(waiting->join); /* a retry: respond to the latest call */
    } else {
        waiting = &HM_APPEND(joins->items, joins->count);
        *waiting = (struct hm_waiting_join){.peer.id = join->member.id};
    }
    struct hm_buf bytes = {0};
    hm_message_encode(&bytes, &(struct hm_message){.kind = HM_MSG_join, .join = *join});
    if (is_elsewhere) {
        /* Bit 62 of the resulting call id stays clear, so that the joiner can recognize the
         * nonce. */
        waiting->secret = hm_trust_secret_number(node) >> 18 | 1;
        waiting->reach = (struct hm_joiner_probe){0};
        waiting->former_address = (struct hm_former_address){0};
        waiting->reached = false;
    }
    if (waiting->reach.until == 0) { /* the test has not started yet */
        waiting->reach.was_member = join->cluster == node->cluster && joins->count <= RETURNS_MAX;
    }
    waiting->requested_at = node->now;
    waiting->join = hm_buf_view(&bytes); /* owned by `waiting` from here on */
    waiting->peer.addr = join->member.addr;
    waiting->call = join->call;
    waiting->signer = sender->key;
    /* Resend the TCP probe, which may have been lost with a connection. */
    waiting->reach.requested = false;
    waiting->is_probed = must_be_reached(node, &join->member);
    if (!waiting->reached && (!try_joiner(node, waiting) || !waiting->reached)) {
        return;
    }
    if (waiting->batch == 0) {
        plan_flush(node);
        tick_joins(node);
    }
}

/* Removes a joiner's former membership. A node whose data directory was lost or replaced returns
 * with a new id. The member with the same name has the same address and has announced its stop,
 * so it will not return. */
static void end_former_self(struct hm_node *node, const struct hm_member *joiner)
{
    const struct hm_member *holder = hm_members_find_name(&node->view->members, &joiner->name);
    if (!holder || hm_id_equal(&holder->id, &joiner->id) ||
        !hm_addr_equal(&holder->addr, &joiner->addr) ||
        hm_swim_state(&node->swim, &holder->id) != HM_SWIM_STATE_STOPPING) {
        return;
    }
    struct hm_node_ref former = {.id = holder->id};
    /* If this proposal is lost, the joiner is rejected because its name is taken, and retries. */
    hm_proposals_propose_own(
        node, &HM_MSG(request_fail, .nodes = &former, .nodes_count = 1, .stopped = 1));
}

/* Proposes up to BATCH_MAX waiting joins as one log entry. Returns true if more joins are
 * waiting. */
static bool propose_batch(struct hm_node *node)
{
    struct hm_join_requests *joins = node->join_requests;
    HM_LOCAL(hm_arena, arena);
    struct hm_message request = HM_MSG(request_joins);
    struct hm_request_joins *list = &request.request_joins;
    uint64_t batch = ++joins->batch;
    bool more = false;
    list->joiners = hm_arena_alloc(&arena, BATCH_MAX, sizeof *list->joiners);
    for (size_t i = 0; i < joins->count && !more; i++) {
        struct hm_message join;
        if (joins->items[i].batch || !joins->items[i].reached) {
            continue;
        }
        more = list->joiners_count == BATCH_MAX ||
               (joins->items[i].skips_batch && list->joiners_count);
        if (!more && read_join(&joins->items[i], &arena, &join)) {
            more = joins->items[i].skips_batch; /* this join must be alone in its batch */
            joins->items[i].batch = batch;
            end_former_self(node, &join.join.member);
            list->joiners[list->joiners_count++] =
                (struct hm_joiner){join.join.member, join.join.cluster, join.join.seq};
        }
    }
    HM_LOCAL(hm_buf, body);
    struct hm_pending_proposal pending = {.call = batch, .is_join = true};
    hm_join_batch_add(&joins->join_batch, node->now, list->joiners_count);
    hm_message_encode(&body, &request);
    if (list->joiners_count == 0 ||
        hm_proposals_propose(node, &node->id, 0, hm_buf_view(&body), &pending) != HM_OK) {
        hm_join_requests_decided(node, batch, &(struct hm_outcome){.status = HM_NOT_LEADER});
    }
    return more;
}

/* Drops the joins whose id does not belong to the signing key. The log looks up a join's permit
 * only by id, so this must hold when the join is proposed. The log may have rejected the
 * endorsement that was meant to prove the id. A legitimate joiner retries. */
static void drop_unproved(struct hm_node *node)
{
    struct hm_join_requests *joins = node->join_requests;
    for (size_t i = joins->count; i-- > 0;) {
        struct hm_waiting_join *waiting = &joins->items[i];
        struct hm_id owner = hm_key_id_in(&waiting->peer.id);
        if (waiting->reached && !waiting->batch && !hm_id_equal(&owner, &waiting->signer)) {
            drop_waiting(joins, waiting);
        }
    }
}

static void tick_joins(struct hm_node *node)
{
    struct hm_join_requests *joins = node->join_requests;
    try_joiners(node);
    if (node->now < joins->flush_at) {
        return;
    }
    joins->flush_at = HM_NEVER;
    drop_unproved(node);
    while (propose_batch(node)) {
    }
}

/* Returns true if it is unknown whether the proposal will be committed. */
static bool is_unsettled(const struct hm_outcome *outcome)
{
    return outcome->status == HM_NOT_LEADER || outcome->status == HM_NO_QUORUM;
}

/* Responds to one joiner of a batch. Returns false if the batch was rejected, and this join must
 * be proposed again alone to obtain the reason. */
static bool answer_join(struct hm_node *node, const struct hm_join *join, bool alone,
                        const struct hm_outcome *outcome)
{
    if (is_unsettled(outcome)) {
        hm_join_reply_send(node, join, HM_NO_QUORUM, hm_status_text(HM_NO_QUORUM));
    } else if (is_as_known(node, &join->member)) {
        hm_join_reply_send(node, join, HM_OK, "");
    } else if (alone) {
        enum hm_status status = outcome->status == HM_OK ? HM_BUSY : outcome->status;
        hm_join_reply_send(node, join, status, outcome->reason);
    } else {
        return false;
    }
    return true;
}

void hm_join_requests_decided(struct hm_node *node, uint64_t batch,
                              const struct hm_outcome *outcome)
{
    struct hm_join_requests *joins = node->join_requests;
    size_t retained_count = 0;
    if (is_unsettled(outcome) && !hm_node_is_leader(node)) {
        hm_join_requests_on_leader_change(node);
        return;
    }
    size_t together = HM_SUM(joins->items, joins->count, one, one->batch == batch);
    for (size_t i = 0; i < joins->count; i++) {
        struct hm_waiting_join waiting = joins->items[i];
        HM_LOCAL(hm_arena, arena);
        struct hm_message join;
        bool ours = waiting.batch == batch && read_join(&waiting, &arena, &join);
        if (ours && answer_join(node, &join.join, together == 1, outcome)) {
            hm_bytes_free(waiting.join);
        } else {
            if (ours) {
                waiting.batch = 0;
                waiting.skips_batch = true;
                joins->flush_at = node->now;
            }
            joins->items[retained_count++] = waiting;
        }
    }
    joins->count = retained_count;
}

/* ---- leader changes ---- */

void hm_join_requests_on_leader_change(struct hm_node *node)
{
    struct hm_join_requests *joins = node->join_requests;
    HM_FILTER(joins->items, joins->count, waiting,
              node->now < waiting->requested_at + RETENTION_MS ||
                  (hm_bytes_free(waiting->join), false));
    HM_EACH(joins->items, joins->count, waiting) {
        waiting->batch = 0;
    }
    joins->flush_at = joins->count && hm_node_is_leader(node) ? node->now : HM_NEVER;
    joins->reach_at = joins->flush_at;
}

void hm_join_requests_committed(struct hm_node *node, const struct hm_id *id)
{
    struct hm_join_requests *joins = node->join_requests;
    for (size_t i = 0; i < joins->count; i++) {
        struct hm_waiting_join waiting = joins->items[i];
        HM_LOCAL(hm_arena, arena);
        struct hm_message join;
        if (waiting.batch == 0 && hm_id_equal(&waiting.peer.id, id) &&
            read_join(&waiting, &arena, &join) && is_as_known(node, &join.join.member)) {
            hm_join_reply_send(node, &join.join, HM_OK, "");
            drop_waiting(joins, &joins->items[i--]);
        }
    }
}

static hm_ms joins_deadline(const struct hm_node *node)
{
    return hm_min(node->join_requests->reach_at, node->join_requests->flush_at);
}

/* ---- handling a join ---- */

/* Asks a node whose join was forwarded to send the join directly to this node. The request goes
 * to both the address in the log and the new address. */
static void request_direct_join(struct hm_node *node, const struct hm_join *join)
{
    struct hm_peer known;
    const struct hm_peer joiner = {join->member.id, join->member.addr};
    struct hm_message question = HM_MSG(moved_query, .call = join->call);
    if (hm_peers_find(node, &joiner.id, &known) && !hm_addr_equal(&known.addr, &joiner.addr)) {
        hm_io_queue_send(node, &known, &question);
    }
    hm_io_queue_send(node, &joiner, &question);
    /* Also use a stream, because a new node must find out if datagrams cannot reach it. */
    hm_io_queue_send_stream(node, &joiner, &question);
}

/* On the leader, authorizes a join by the joiner's key. The join must come directly from the
 * joiner. `is_answered` means that the joiner is already a member with its allowed roles, and is
 * waiting for more roles. */
static void authorize_join_by_key(struct hm_node *node, const struct hm_sender *sender,
                                  const struct hm_id *from, const struct hm_join *join,
                                  bool is_answered)
{
    HM_LOCAL(hm_buf, why);
    enum hm_status status;
    if (!hm_id_equal(from, &join->member.id) || hm_id_is_none(&sender->key)) {
        if (join->hops) {
            request_direct_join(node, join);
        }
    } else if ((status = hm_key_commands_admit(node, sender, &join->member, &why)) != HM_OK) {
        if (status == HM_EXISTS) {
            /* The joiner's token may replace the member with the same name. */
            end_former_self(node, &join->member);
        } else if (status != HM_BUSY) {
            hm_join_shedding_note_refusal(&node->join_requests->shedding, join);
        }
        if (status == HM_REMOVED) {
            hm_unadmitted_nodes_add(node, &node->join_requests->unadmitted, join);
        }
        hm_join_reply_send(node, join, status, hm_buf_text(&why));
    } else if (!is_answered) {
        defer_join(node, sender, join);
    }
}

/* Responds to a join that changes nothing. The joiner trusts a control node, and accepts a
 * consumer's digest only if no control node responds. If the member is waiting for more roles,
 * the join also goes to the leader. */
static void answer_unchanged(struct hm_node *node, const struct hm_sender *sender,
                             const struct hm_id *from, const struct hm_join *join)
{
    HM_LOCAL(hm_buf, lacking);
    bool waits = hm_authorization_append_missing_roles(
        &join->member, hm_members_find(&node->view->members, &join->member.id), &lacking);
    if (node->is_control && join->hops && !hm_trust_is_control(node, &sender->key)) {
        /* The forwarding node could have altered the roles whose members the join requests. */
        request_direct_join(node, join);
        return;
    }
    if (node->carries_state) {
        hm_join_reply_send(node, join, HM_OK, "");
    }
    if (waits && hm_node_is_leader(node)) {
        authorize_join_by_key(node, sender, from, join, true);
    } else if (node->is_control ? waits && !is_without_leader(node) : !join->hops) {
        forward_to_control_node(node, join);
    }
}

void hm_join_requests_on_join(struct hm_node *node, const struct hm_request *request)
{
    const struct hm_join *join = &request->message->join;
    /* No genuine join has 255 hops. One more hop would wrap to 0, and a forged join in the
     * forwarding node's name would then look like that node's own join. */
    if (hm_addr_is_none(&join->member.addr) || join->hops == UINT8_MAX) {
        return;
    }
    struct hm_peer other;
    bool is_known = hm_peers_find(node, &request->from, &other);
    if (hm_id_equal(&join->member.id, &node->id)) {
        /* A joiner with this node's id at another address is a clone, and ignores messages from
         * its own id. Return the join to the forwarding node, which then rejects the clone. */
        if (is_known && !hm_addr_equal(&join->member.addr, &node->config.addr)) {
            send_on(node, &other, join);
        }
        return;
    }
    if (join->hops && is_known && hm_id_equal(&join->member.id, &other.id)) {
        refuse_copy(node, join, &other.addr);
        return;
    }
    hm_moved_voters_note(node, request->sender, &request->from, join);
    if (node->carries_state &&
        !hm_join_shedding_accepts(node, &node->join_requests->shedding, join)) {
        return;
    }
    /* A leader that is no longer a member still admits other nodes, because no other node could. */
    bool serves =
        node->phase == HM_PHASE_MEMBER ||
        (hm_node_is_leader(node) && hm_addr_is_none(&node->join_requests->former_address.addr));
    if (!serves || node->cluster == 0) {
        hm_cluster_bootstrap_on_joiner(node, join);
        refuse_join(node, join, HM_NOT_READY,
                    node->is_control ? "is not a cluster member yet"
                                     : "is not a cluster member yet, and lacks the control role "
                                       "that is required to admit nodes");
    } else if (node->view->epoch < node->generation >> 32) {
        /* The first entry after a recovery or restore is not applied yet. The digest would
         * contain the old members, and the joiner would never learn about the new control nodes. */
        refuse_join(node, join, HM_NOT_READY, "has not loaded the member list since the recovery");
    } else if (!node->config.serve_joins && join->hops == 0) {
        refuse_join(node, join, HM_NOT_READY,
                    "does not serve joins (serve_joins: false); list another member under `join`");
    } else if (hm_permissions_join(node, &request->from, request->message) != HM_OK) {
        /* No reply: the joining node would mistake it for a refusal of its own request. */
    } else if (is_unchanged_member(node, join)) {
        /* An unsigned join can be forged in a member's name, and a digest with missed events can
         * have megabytes. A control node must not just omit those events, because the member
         * would then skip them. */
        bool is_unverified = !hm_sender_is_signed(request->sender);
        struct hm_join unchanged = *join;
        unchanged.reported = is_unverified ? (struct hm_feed_position){0} : join->reported;
        if (is_unverified && node->is_control) {
            refuse_join(node, join, HM_NOT_READY,
                        "has a different key for this node ID: restore the node's original "
                        "node.key or move that file away, then restart the node");
        } else {
            answer_unchanged(node, request->sender, &request->from, &unchanged);
        }
    } else if (!hm_node_is_leader(node)) {
        forward_to_control_node(node, join);
    } else if (hm_split_brain_yields(node)) {
        refuse_join(node, join, HM_NOT_READY, "is merging into another cluster with the same key");
    } else {
        authorize_join_by_key(node, request->sender, &request->from, join, false);
    }
}

static void init_join_requests(struct hm_node *node)
{
    node->join_requests->flush_at = HM_NEVER;
    node->join_requests->reach_at = HM_NEVER;
}

static void free_joins(struct hm_node *node)
{
    struct hm_join_requests *joins = node->join_requests;
    HM_FREE_ALL(joins->items, joins->count, waiting, hm_bytes_free(waiting->join));
    hm_join_shedding_fini(&joins->shedding);
    hm_unadmitted_nodes_fini(&joins->unadmitted);
}

/* Joining servers have priority only on the leader, so they cannot delay an election. */
bool hm_node_is_priority_address(const struct hm_node *node, const struct hm_addr *addr)
{
    if (hm_node_is_leader(node) &&
        hm_join_shedding_awaits_server(&node->join_requests->shedding, node->now, addr)) {
        return true;
    }
    return HM_FIND(hm_trust_nodes(node), hm_trust_count(node), one,
                   one->control && hm_addr_same_ip(&one->addr, addr)) ||
           HM_FIND(node->config.join, node->config.join_count, one, hm_addr_same_ip(one, addr));
}

bool hm_join_requests_is_overloaded(const struct hm_node *node)
{
    return hm_join_shedding_is_overloaded(node, &node->join_requests->shedding);
}

const struct hm_unadmitted_nodes *hm_join_requests_list_unadmitted(struct hm_node *node)
{
    hm_unadmitted_nodes_prune(node, &node->join_requests->unadmitted);
    return &node->join_requests->unadmitted;
}

struct hm_former_address *hm_join_requests_former_address(struct hm_node *node)
{
    return &node->join_requests->former_address;
}

const struct hm_subsystem hm_subsystem_join_requests = {
    .refused = note_refused,
    .size = sizeof(struct hm_join_requests),
    .init = init_join_requests,
    .needs = HM_NEEDS_LEAD,
    .tick = tick_joins,
    .deadline = joins_deadline,
    .fini = free_joins,
};
