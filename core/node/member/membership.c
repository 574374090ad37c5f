/* Failure detection. Log events add and remove members. SWIM probes some of the members, and the
 * results are reported to the leader, which removes failed members (member_removal.c). */
#include "core/node/member/membership.h"

#include "core/gossip/roll_call.h"
#include "core/node/catalog/catalog.h"
#include "core/node/consumer/initial_sync.h"
#include "core/node/control/join_requests.h"
#include "core/node/control/member_removal.h"
#include "core/node/member/generation_change.h"
#include "core/node/member/joining/joining.h"
#include "core/node/member/known_members.h"
#include "core/node/runtime/io_queue.h"
#include "core/node/runtime/node_permissions.h"
#include "core/node/runtime/peers.h"
#include "core/node/runtime/phase.h"

#define REPORT_AGAIN_MS     1000u
#define UNDECIDED_REPORT_MS 5000u /* how long a report counts without a leader */
#define RELAYED_GRACE_MAX_S \
    30u /* maximum grace period from an unsigned or third-party announcement */

/* A suspicion that this node has sent to the consumers. */
struct sent_hint {
    struct hm_id target;
    uint64_t incarnation;
    hm_ms again_at; /* the same hint is not sent before this time */
};

struct hm_membership {
    struct sent_hint *hints;
    size_t hint_count;
    hm_ms hint_at; /* when to repeat the suspicion hints to consumers */
    /* The control node that last asked this node to probe a member. */
    struct hm_peer inquirer;
};

void hm_membership_on_member_updated(struct hm_node *node, const struct hm_member *member,
                                     bool joined)
{
    hm_join_requests_committed(node, &member->id);
    if (!hm_known_members_add(node, member, joined)) {
        return;
    }
    hm_io_queue_log(node, HM_LOG_INFO, joined ? "member joined" : "member changed",
                    "name=%s addr=%s", member->name.text, HM_ADDR_TEXT(&member->addr));
    bool is_this_node =
        hm_id_equal(&member->id, &node->id) && hm_addr_equal(&member->addr, &node->config.addr);
    /* A control node learns from its own log that it is a member again, at its current address.
     * While the node replays its log after a start, it also passes through periods in which it
     * was not a member. */
    if (is_this_node && node->is_control && node->phase == HM_PHASE_JOINING && node->cluster) {
        hm_joining_become_member(node);
    }
}

void hm_membership_on_member_removed(struct hm_node *node, const struct hm_id *id,
                                     const struct hm_name *name, enum hm_message_kind kind)
{
    const char *event = "member failed";
    if (kind == HM_MSG_member_left) {
        event = "member left";
    } else if (kind == HM_MSG_member_stopped) {
        event = "member stopped";
    }
    bool was_known =
        node->is_control || hm_partial_view_holds(&node->slice, id) || node->is_consumer;
    hm_io_queue_log(node, was_known ? HM_LOG_INFO : HM_LOG_DEBUG, event, "name=%s", name->text);
    if (!hm_id_equal(id, &node->id)) {
        hm_known_members_remove(node, id);
    } else if (node->phase == HM_PHASE_MEMBER || node->phase == HM_PHASE_ADOPTING) {
        /* This also happens when a leave is committed after this node has stopped waiting for
         * it. */
        hm_io_queue_log(node, HM_LOG_WARN, "removed from the cluster",
                        "next=\"rejoining automatically\"");
        hm_phase_enter(node, HM_PHASE_JOINING, "removed");
    }
}

/* ---- failure detection ---- */

static void send_to_control(struct hm_node *node, const struct hm_message *message)
{
    struct hm_peer peers[HM_PEERS_MAX];
    size_t count = hm_peers_with_role(node, "control", peers, HM_PEERS_MAX);
    for (size_t i = 0; i < count; i++) {
        hm_io_queue_send(node, &peers[i], message);
    }
}

/* Returns the log index of the member's join. The index distinguishes reports about the current
 * membership from reports about an earlier membership of the same node. */
static uint64_t joined_of(const struct hm_node *node, const struct hm_id *id)
{
    const struct hm_member *member = hm_members_find(&node->view->members, id);
    return member ? member->joined : 0;
}

static struct hm_message report_on(const struct hm_node *node, const struct hm_id *target,
                                   bool gone)
{
    const struct hm_addr *probed = hm_swim_address(&node->swim, target);
    uint64_t joined = joined_of(node, target);
    if (gone && probed) {
        joined = hm_member_removal_mark_of(joined, probed);
    }
    return HM_MSG(report, .target = *target,
                  .incarnation = hm_swim_incarnation(&node->swim, target), .joined = joined,
                  .gone = gone);
}

/* Reports to the control nodes that the target is gone, or is back. A target may fail so soon after
 * a restart that this node never reaches the new boot. The committed restart then refutes the
 * finding, so that the next probes and the next report are about the new boot. */
static void report_member(struct hm_node *node, const struct hm_id *target, bool gone)
{
    const struct hm_member *member = hm_members_find(&node->view->members, target);
    if (gone && member && hm_known_members_has_missed_restart(node, member)) {
        (void)hm_swim_input(&node->swim, node->now, &(struct hm_peer){.id = *target},
                            &HM_MSG(alive, .target = *target, .incarnation = member->boot << 32));
        return;
    }
    struct hm_message message = report_on(node, target, gone);
    send_to_control(node, &message);
}

/* Responds only to the control node that asked. If the leader has changed since, the new leader
 * asks again. */
static void answer_inquiry(struct hm_node *node, const struct hm_id *target)
{
    struct hm_message message = report_on(node, target, false);
    hm_io_queue_send(node, &node->membership->inquirer, &message);
}

static void forget_hint(struct hm_node *node, const struct hm_id *target)
{
    struct hm_membership *own = node->membership;
    HM_FILTER(own->hints, own->hint_count, hint,
              node->now < hint->again_at && !hm_id_equal(&hint->target, target));
}

/* Returns true if the consumers already have this node's hint about this failure. Every stage of a
 * failure and every query of the leader causes a hint, which overloads the consumers in a mass
 * failure. In a small cluster, the repetitions are cheap, and replace lost datagrams. */
static bool is_hint_redundant(const struct hm_node *node, const struct hm_id *target,
                              uint64_t incarnation)
{
    const struct hm_membership *own = node->membership;
    return node->view->total > HM_ROLL_CALL_INQUIRIES &&
           HM_FIND(own->hints, own->hint_count, hint,
                   hm_id_equal(&hint->target, target) && hint->incarnation == incarnation &&
                       node->now < hint->again_at);
}

/* A broken link between this node and the target says nothing about the links of the consumers, so
 * that suspicion applies only to this node's own catalog. So do the suspicions of a large cluster's
 * leader, which probes every member that it cannot reach, and which has the marks instead. */
static void send_hint(struct hm_node *node, const struct hm_id *target, uint64_t incarnation,
                      bool suspected)
{
    if (suspected && is_hint_redundant(node, target, incarnation)) {
        return;
    }
    bool is_local = suspected && (hm_swim_has_broken_link(&node->swim, target) ||
                                  hm_member_removal_may_hold_roll_call(node));
    bool may_stay_local = is_local || node->now < node->swim.stalled_until;
    forget_hint(node, target);
    if (suspected && !may_stay_local) {
        HM_APPEND(node->membership->hints, node->membership->hint_count) = (struct sent_hint){
            .target = *target, .incarnation = incarnation, .again_at = node->now + HM_HINT_MS / 2};
    }
    struct hm_message message = HM_MSG(hint, .target = *target, .incarnation = incarnation,
                                       .suspected = suspected, .onward = is_local ? 0 : UINT32_MAX);
    hm_suspicion_hints_on_hint(
        node, &(struct hm_sender){HM_SENDER_SELF, {node->id, node->config.addr}}, &message);
}

static void repeat_reports(struct hm_node *node)
{
    if (node->now < node->report_at) {
        return;
    }
    struct hm_id unhealthy;
    bool some = hm_swim_list_unhealthy(&node->swim, &unhealthy, 1) > 0;
    node->report_at = some ? node->now + REPORT_AGAIN_MS : HM_NEVER;
    bool hints = node->now >= node->membership->hint_at;
    if (hints) {
        node->membership->hint_at = node->now + HM_HINT_MS / 2;
    }
    struct hm_peer control;
    bool cut_off = hm_swim_is_partitioned(&node->swim);
    hm_view_refresh_note_partition(node, cut_off);
    if (cut_off && hm_peers_pick_control(node, 0, &control)) {
        /* The ack contains the sender's feed positions, so that this node can fetch the events
         * that it missed. */
        hm_swim_inquire(&node->swim, node->now,
                        &(struct hm_suspect){.target = control.id, .target_addr = control.addr});
    }
    bool is_plain_member = !node->is_control && node->phase == HM_PHASE_MEMBER;
    /* All control nodes in the member list have failed. A control node that was offline may have
     * been recovered, and may not know this node. */
    if (some && is_plain_member && hm_peers_pick_control(node, 1, &control) &&
        hm_swim_state(&node->swim, &control.id) == HM_SWIM_STATE_GONE) {
        hm_generation_change_query_absent(node);
    }
    struct hm_peer subjects[HM_RINGS_MAX];
    size_t count = hm_partial_view_subjects(&node->slice, subjects);
    for (size_t i = 0; i < count; i++) {
        if (hm_swim_state(&node->swim, &subjects[i].id) == HM_SWIM_STATE_GONE) {
            report_member(node, &subjects[i].id, true);
            /* Repeat the hint, because the failure cannot be committed without a quorum. */
            if (hints) {
                hm_swim_probe_through_helpers(&node->swim, node->now, &subjects[i].id);
                forget_hint(node, &subjects[i].id); /* it may expire before the next repetition */
                send_hint(node, &subjects[i].id, hm_swim_incarnation(&node->swim, &subjects[i].id),
                          true);
            }
        }
    }
}

/* Reports a suspicion to the control nodes. Only they know the member's other observers, and can
 * query them. */
static void report_suspicion(struct hm_node *node, const struct hm_effect *effect, bool suspected)
{
    const struct hm_id *id = &effect->peer.id;
    send_to_control(node, &HM_MSG(suspect, .target = *id, .target_addr = effect->peer.addr,
                                  .incarnation = effect->number, .joined = joined_of(node, id),
                                  .suspected = suspected, .by = node->id));
}

static const char *name_of(const struct hm_node *node, const struct hm_id *id)
{
    const struct hm_member *member = hm_members_find(&node->view->members, id);
    return member ? member->name.text : "?";
}

static void handle_notice(struct hm_node *node, const struct hm_effect *effect)
{
    const struct hm_id *id = &effect->peer.id;
    if (node->report_at == HM_NEVER) {
        node->report_at = node->now + REPORT_AGAIN_MS;
    }
    hm_required_roles_schedule_check(node);
    switch (effect->notice) {
    case HM_SWIM_PROBE_FAILED:
        report_suspicion(node, effect, false);
        break;
    case HM_SWIM_SUSPECT:
        report_suspicion(node, effect, true);
        hm_io_queue_log(node, HM_LOG_INFO, "suspect", "name=%s", name_of(node, id));
        send_hint(node, id, effect->number, true);
        break;
    case HM_SWIM_ALIVE:
        hm_io_queue_log(node, HM_LOG_INFO, "alive again", "name=%s", name_of(node, id));
        hm_member_removal_note_incarnation(node, id, effect->number);
        send_hint(node, id, effect->number, false);
        break;
    case HM_SWIM_STOPPING:
        hm_io_queue_log(node, HM_LOG_INFO, "member stopping", "name=%s", name_of(node, id));
        /* Earlier reports were about a stopping member, and do not indicate a failure. */
        hm_member_removal_forget_member(node, id);
        break;
    case HM_SWIM_GONE:
        hm_io_queue_log(node, HM_LOG_INFO, "reported gone", "name=%s", name_of(node, id));
        report_member(node, id, true);
        /* After refused connections, a member is declared failed without being suspected first. */
        send_hint(node, id, effect->number, true);
        break;
    case HM_SWIM_RETURNED:
        hm_io_queue_log(node, HM_LOG_INFO, "failure report withdrawn", "name=%s",
                        name_of(node, id));
        hm_member_removal_note_incarnation(node, id, effect->number);
        report_member(node, id, false);
        send_hint(node, id, effect->number, false);
        break;
    case HM_SWIM_PROBE_OK:
        answer_inquiry(node, id);
        break;
    default:
        break;
    }
}

static void pump_swim(struct hm_node *node)
{
    struct hm_effect effect;
    hm_swim_set_positions(&node->swim, hm_feed_current_position(&node->feeds[HM_FEED_MEMBERS]),
                          node->carries_state
                              ? hm_feed_current_position(&node->feeds[HM_FEED_STATE])
                              : (struct hm_feed_position){0, 0});
    while (hm_io_queue_send_effects(node, &node->swim.outbox, &effect)) {
        handle_notice(node, &effect);
    }
}

/* Pings and acks contain the sender's feed positions, so that a lagging node can fetch the
 * missing events. */
static void note_positions(struct hm_node *node, const struct hm_peer *from,
                           const struct hm_feed_position *members,
                           const struct hm_feed_position *state)
{
    if (node->phase != HM_PHASE_MEMBER) {
        return;
    }
    struct hm_feed *feed = &node->feeds[HM_FEED_MEMBERS];
    struct hm_peer control;
    if (hm_permissions_reports_members(node, &from->id)) {
        /* A probe can report a false position, and a new slice reloads the whole catalog. A
         * consumer therefore pulls first, and the response shows whether it is too far behind. */
        struct hm_feed_position cursor = *members;
        if (node->is_consumer && feed->config.lag_max) {
            cursor.position = hm_min(cursor.position, feed->cursor.position + feed->config.lag_max);
        }
        hm_feed_note_peer_position(feed, node->now, from, cursor);
    } else if (hm_feed_is_ahead(*members, hm_feed_current_position(feed)) &&
               hm_peers_pick_control(node, 0, &control)) {
        /* The control node responds with its feed positions, or reports that this node is no
         * longer a member. */
        hm_io_queue_send(node, &control, &HM_MSG(ping));
    }
    if (node->carries_state && state->epoch && hm_permissions_replicates_records(node, &from->id)) {
        hm_feed_note_peer_position(&node->feeds[HM_FEED_STATE], node->now, from, *state);
    }
}

/* Relays a stop announcement to the leader, which has asked about the stopping member. Control
 * nodes that started after the announcement have missed it, and would treat the member as
 * failed. */
static void relay_grace_period(struct hm_node *node, const struct hm_peer *leader,
                               const struct hm_id *target)
{
    uint16_t grace_s = hm_swim_grace(&node->swim, node->now, target);
    if (grace_s) {
        struct hm_message reported =
            HM_MSG(member_stops, .target = *target,
                   .incarnation = hm_swim_incarnation(&node->swim, target), .grace_s = grace_s);
        hm_io_queue_send(node, leader, &reported);
    }
}

/* The message `suspect` is used in both directions: an observer reports a suspicion to the
 * leader, and the leader asks the other observers about the suspected member. */
static void on_suspect(struct hm_node *node, const struct hm_sender *sender,
                       const struct hm_suspect *suspect)
{
    bool requested = hm_peers_is_control(node, &sender->peer.id);
    bool own = hm_id_equal(&sender->peer.id, &node->id);
    if (node->control.raft) {
        /* Control nodes are also observers; only the leader relays suspicions. */
        struct hm_id leader = hm_raft_leader(node->control.raft);
        requested = hm_id_equal(&leader, &sender->peer.id);
    }
    if (requested && (!own || !hm_id_equal(&suspect->by, &node->id))) {
        node->membership->inquirer = sender->peer;
        relay_grace_period(node, &sender->peer, &suspect->target);
        hm_swim_inquire(&node->swim, node->now, suspect);
    }
    /* A suspicion is accepted only from the observer that the message specifies. */
    if (hm_id_equal(&suspect->by, &sender->peer.id)) {
        hm_member_removal_on_report(
            node, sender, &(struct hm_message){.kind = HM_MSG_suspect, .suspect = *suspect});
    }
}

/* Without a leader, nothing removes or marks a failed member. A control node that is not a consumer
 * receives no hints either, so only the reports can keep its listings true. */
void hm_membership_on_report(struct hm_node *node, const struct hm_sender *sender,
                             const struct hm_message *message)
{
    const struct hm_report *report = &message->report;
    if (node->catalog && !node->is_consumer && hm_member_removal_is_undecided(node, *report)) {
        hm_catalog_suspect(node->catalog, &report->target,
                           report->gone ? node->now + UNDECIDED_REPORT_MS : 0);
    }
    hm_member_removal_on_report(node, sender, message);
}

void hm_membership_on_swim(struct hm_node *node, const struct hm_sender *sender,
                           const struct hm_message *message)
{
    if (message->kind == HM_MSG_suspect && !hm_id_equal(&message->suspect.target, &node->id)) {
        on_suspect(node, sender, &message->suspect);
        return;
    }
    struct hm_message sanitized = *message;
    /* Limit the grace period: the message is from another generation, and unverified. */
    if (sanitized.kind == HM_MSG_stopping) {
        sanitized.stopping.grace_s =
            (uint16_t)hm_min(sanitized.stopping.grace_s, RELAYED_GRACE_MAX_S);
    }
    (void)hm_swim_input(&node->swim, node->now, &sender->peer, &sanitized);
    if (message->kind == HM_MSG_ping) {
        hm_joining_on_member(node, &sender->peer);
        hm_view_refresh_on_member(node, sender);
        note_positions(node, &sender->peer, &message->ping.members, &message->ping.state);
    } else if (message->kind == HM_MSG_ack) {
        note_positions(node, &sender->peer, &message->ack.members, &message->ack.state);
    }
}

/* A control node notifies all other control nodes. Any other node notifies one control node. */
static void pass_on_stopping(struct hm_node *node, const struct hm_message *message)
{
    struct hm_peer peers[HM_PEERS_MAX];
    size_t count = node->control.raft ? hm_peers_with_role(node, "control", peers, HM_PEERS_MAX)
                                      : hm_peers_pick_control(node, 0, &peers[0]);
    for (size_t i = 0; i < count; i++) {
        if (!hm_id_equal(&peers[i].id, &node->id)) {
            hm_io_queue_send(node, &peers[i], message);
        }
    }
}

/* A stopping member has a grace period in which to return. The leader must learn of the stop,
 * whether or not observers have already reported a failure. The member may not know all control
 * nodes, and datagrams can be lost, so every node that receives the announcement relays it to
 * the control plane. */
void hm_membership_on_stopping(struct hm_node *node, const struct hm_sender *sender,
                               const struct hm_message *message)
{
    struct hm_message reported = *message;
    if (message->kind == HM_MSG_member_stops && !node->is_control) {
        return; /* only control nodes accept relayed announcements */
    }
    if (message->kind == HM_MSG_stopping) {
        reported = HM_MSG(member_stops, .target = sender->peer.id,
                          .incarnation = message->stopping.incarnation,
                          .grace_s = message->stopping.grace_s);
    }
    struct hm_member_stops *stops = &reported.member_stops;
    bool is_from_control = hm_peers_is_control(node, &sender->peer.id);
    if ((!is_from_control && !hm_id_equal(&sender->peer.id, &stops->target)) ||
        (!hm_sender_is_signed(sender) && !hm_id_equal(&sender->peer.id, &node->id))) {
        stops->grace_s = (uint16_t)hm_min(stops->grace_s, RELAYED_GRACE_MAX_S);
    }
    const struct hm_member *member = hm_members_find(&node->view->members, &stops->target);
    struct hm_peer target = member ? (struct hm_peer){member->id, member->addr} : sender->peer;
    if (!hm_id_equal(&target.id, &stops->target) || hm_id_equal(&target.id, &node->id)) {
        return;
    }
    bool has_changed = hm_swim_state(&node->swim, &target.id) != HM_SWIM_STATE_STOPPING ||
                       hm_swim_incarnation(&node->swim, &target.id) < stops->incarnation ||
                       (stops->grace_s > RELAYED_GRACE_MAX_S &&
                        hm_swim_grace(&node->swim, node->now, &target.id) <= RELAYED_GRACE_MAX_S);
    bool is_passed_on = message->kind == HM_MSG_member_stops && is_from_control;
    if (node->control.raft) {
        hm_member_removal_note_contact(node, &target.id);
        hm_swim_monitor_temporarily(&node->swim, node->now, &target);
    }
    enum hm_status status = hm_swim_input(
        &node->swim, node->now, &target,
        &HM_MSG(stopping, .incarnation = stops->incarnation, .grace_s = stops->grace_s));
    if (status == HM_OK && member && node->control.raft) {
        hm_member_removal_note_stop(node, stops);
    }
    if (has_changed && !is_passed_on) {
        pass_on_stopping(node, &reported);
    }
}

void hm_membership_notify_stopping(struct hm_node *node)
{
    struct hm_message message =
        HM_MSG(stopping, .incarnation = node->incarnation,
               .grace_s = (uint16_t)((node->config.restart_grace_ms + 999) / 1000));
    struct hm_peer observers[HM_RINGS_MAX];
    size_t count = hm_partial_view_observers(&node->slice, observers);
    for (size_t i = 0; i < count; i++) {
        hm_io_queue_send(node, &observers[i], &message);
    }
    send_to_control(node, &message);
    if (message.stopping.grace_s > RELAYED_GRACE_MAX_S) {
        /* A longer grace period requires a signed stream. The datagrams are the fallback if no
         * stream opens in time. */
        struct hm_peer controls[HM_PEERS_MAX];
        count = hm_peers_with_role(node, "control", controls, HM_PEERS_MAX);
        HM_EACH(controls, count, control) {
            hm_io_queue_send_stream(node, control, &message);
        }
    }
}

static void tick_swim(struct hm_node *node)
{
    hm_swim_tick(&node->swim, node->now);
    repeat_reports(node);
}

static hm_ms swim_deadline(const struct hm_node *node)
{
    return hm_min(hm_swim_deadline(&node->swim), node->report_at);
}

static void free_swim(struct hm_node *node)
{
    hm_swim_fini(&node->swim);
    hm_free(node->membership->hints);
}

static void probe_member(struct hm_node *node, const struct hm_addr *,
                         const struct hm_member *member)
{
    if (member) {
        hm_swim_probe_now(&node->swim, node->now, &member->id);
    }
}

static void suspect_refusing(struct hm_node *node, const struct hm_addr *,
                             const struct hm_member *member)
{
    if (member) {
        hm_swim_refused(&node->swim, node->now, &member->id);
    }
}

const struct hm_subsystem hm_subsystem_membership = {
    .stream_down = probe_member,
    .refused = suspect_refusing,
    .size = sizeof(struct hm_membership),
    .phases = HM_IN_CLUSTER,
    .tick = tick_swim,
    .deadline = swim_deadline,
    .pump = pump_swim,
    .fini = free_swim,
};
