/* Removes failed members: passes reports to the decision engine
 * (core/gossip/failure_decision.h) or to the roll call (core/gossip/roll_call.h), sends their
 * marks, and proposes their decisions to the log. */
#include "core/node/control/member_removal.h"

#include "core/base/hash.h"
#include "core/node/cluster_repair/cluster_repair.h"
#include "core/node/control/member_removal_internal.h"
#include "core/node/control/proposals.h"
#include "core/node/runtime/io_queue.h"
#include "core/node/runtime/peers.h"
#include "core/node/runtime/trusted_nodes.h"
#include "core/state/authorization/authorization.h"
#include "core/state/membership/removal_brake.h"
#include "core/state/outages/outage_records.h"
#include "core/wire/feature.h"

#include <string.h>

#define BATCH_MAX    4096u /* the limit of `request_fail`, and of the removal brake */
#define CONTROLS_MAX 8u    /* control nodes that probe a member with few observers */

#define MARKS_MAX        64u /* capacity of the message `unresponsive` */
#define LOGGED_NAMES_MAX 8u  /* names in one log line about marks */

#define STOPS_MAX       4096u  /* further graceful stops are recorded as failures */
#define STOP_REMOVAL_MS 60000u /* time for the removal after the grace period has ended */

constexpr hm_ms COUNT_EVERY_MS = 20; /* counting visits every inquiry */

#define RELEASE_EVERY_MS  500u
#define RELEASE_AGAIN_MS  50u /* after a request, which may have released only one batch */
#define RESERVED_EVERY_MS 10000u

static size_t list_observers(void *context, const struct hm_id *target,
                             bool (*is_live)(void *live_context, const struct hm_id *id),
                             void *live_context, struct hm_peer *out, size_t capacity)
{
    const struct hm_node *node = context;
    const struct hm_members *members = &node->view->members;
    uint32_t numbers[HM_RINGS_MAX];
    size_t count = hm_rings_observers(&members->rings, target, is_live, live_context, numbers,
                                      capacity < HM_RINGS_MAX ? capacity : HM_RINGS_MAX);
    for (size_t i = 0; i < count; i++) {
        const struct hm_member *member = hm_members_at(members, numbers[i]);
        out[i] = (struct hm_peer){member->id, member->addr};
    }
    return count;
}

static size_t list_control_nodes(void *context, struct hm_peer *out, size_t capacity)
{
    return hm_peers_with_role(context, "control", out,
                              capacity < CONTROLS_MAX ? capacity : CONTROLS_MAX);
}

static bool find_member(void *context, const struct hm_id *id, struct hm_peer *out)
{
    const struct hm_node *node = context;
    const struct hm_member *found = hm_members_find(&node->view->members, id);
    if (found) {
        *out = (struct hm_peer){found->id, found->addr};
    }
    return found != NULL;
}

/* Machines that share a token are one principal. A machine without a token is a separate
 * principal. */
static bool find_family(void *context, const struct hm_id *id, struct hm_id *out)
{
    HM_LOCAL(hm_arena, arena);
    const struct hm_node *node = context;
    struct hm_authorization authorization = {0};
    struct hm_id key = hm_key_id_in(id);
    if (hm_trust_is_control(node, &key) ||
        !hm_authorization_of_key(node->view, id, &arena, &authorization)) {
        return false;
    }
    *out = authorization.token ? (struct hm_id){{0}} : key;
    memcpy(out->bytes, &authorization.token,
           sizeof authorization.token); /* no collision with a key id, which begins with zeros */
    return true;
}

static bool is_missing(void *context, const struct hm_id *id)
{
    const struct hm_node *node = context;
    return hm_roll_call_is_missing(&node->member_removal->roll_call, id);
}

static void ping_member(void *context, const struct hm_peer *member)
{
    struct hm_node *node = context;
    hm_swim_greet(&node->swim, node->now, member);
}

static void open_vote(void *context, const struct hm_id *id, uint64_t incarnation)
{
    struct hm_node *node = context;
    hm_failure_decision_open_final(&node->member_removal->decision, node->now, id, incarnation);
}

static enum hm_roll_vote read_vote(void *context, const struct hm_id *id)
{
    const struct hm_node *node = context;
    const struct hm_failure_decision_inquiry *inquiry =
        hm_failure_decision_find(&node->member_removal->decision, id);
    if (hm_failure_decision_has_failed(inquiry)) {
        return HM_ROLL_VOTE_FAILED;
    }
    return inquiry->decided ? HM_ROLL_VOTE_GONE : HM_ROLL_VOTE_OPEN;
}

static void close_vote(void *context, const struct hm_id *id)
{
    struct hm_node *node = context;
    hm_failure_decision_forget(&node->member_removal->decision, id);
}

static void start_failures(struct hm_node *node)
{
    node->member_removal->started_at = node->now;
    hm_failure_decision_init(
        &node->member_removal->decision,
        &(struct hm_failure_decision_config){.self = node->id,
                                             .gone_max = BATCH_MAX,
                                             .grace_ms = node->config.unresponsive_grace_ms,
                                             .context = node,
                                             .observers = list_observers,
                                             .controls = list_control_nodes,
                                             .member = find_member,
                                             .family = find_family,
                                             .is_missing = is_missing});
    hm_roll_call_init(&node->member_removal->roll_call,
                      &(struct hm_roll_call_config){.self = node->id,
                                                    .inquiries_min = HM_ROLL_CALL_INQUIRIES,
                                                    .grace_ms = node->config.unresponsive_grace_ms,
                                                    .context = node,
                                                    .observers = list_observers,
                                                    .ping = ping_member,
                                                    .open_vote = open_vote,
                                                    .vote_result = read_vote,
                                                    .close_vote = close_vote});
}

/* Returns the report in an observer's message. A suspicion is also treated as a report. */
static struct hm_report report_in(const struct hm_message *message)
{
    const struct hm_suspect *suspect = &message->suspect;
    return message->kind == HM_MSG_suspect ? (struct hm_report){.target = suspect->target,
                                                                .incarnation = suspect->incarnation,
                                                                .joined = suspect->joined,
                                                                .gone = true}
                                           : message->report;
}

uint64_t hm_member_removal_mark_of(uint64_t joined, const struct hm_addr *probed)
{
    const uint64_t key[2] = {joined, probed->port};
    return hm_siphash(key, (struct hm_bytes){probed->ip, hm_addr_ip_bytes(probed)});
}

/* Verifies and clears the mark in a report (hm_member_removal_mark_of). Returns false if the
 * observer did not probe the address that the log records. */
static bool read_mark(const struct hm_node *node, struct hm_report *report)
{
    const struct hm_member *known = hm_members_find(&node->view->members, &report->target);
    uint64_t mark = report->joined;
    report->joined = 0;
    return known && (mark == hm_member_removal_mark_of(known->joined, &known->addr) ||
                     mark == hm_member_removal_mark_of(0, &known->addr));
}

/* Returns true if the report is about an earlier membership or boot of the target. A report
 * contains the index of the target's join (0: the observer probed only on request), and the
 * target's incarnation, whose upper half is the boot number (0: the observer has never reached
 * the target). */
static bool is_of_former_life(const struct hm_node *node, const struct hm_report *report)
{
    uint64_t boot = report->incarnation >> 32;
    const struct hm_member *known = hm_members_find(&node->view->members, &report->target);
    return known &&
           ((report->joined && report->joined != known->joined) || (boot && boot < known->boot));
}

/* Returns true if the report is about a target that has announced its stop. Control nodes know
 * of the announcement, but an observer that started later does not, and reports a failure. The
 * target may have raised its incarnation until it exited, so only a later boot (the upper half)
 * means that it is back. */
static bool is_of_stopping(const struct hm_node *node, const struct hm_report *report)
{
    return hm_swim_state(&node->swim, &report->target) == HM_SWIM_STATE_STOPPING &&
           report->incarnation >> 32 <= hm_swim_incarnation(&node->swim, &report->target) >> 32;
}

bool hm_member_removal_may_hold_roll_call(const struct hm_node *node)
{
    return hm_node_is_leader(node) &&
           node->view->members.count > node->member_removal->roll_call.config.inquiries_min;
}

/* Returns true if the member has ignored a roll call, or if an observer suspects this boot. */
static bool is_boot_in_doubt(const struct hm_node *node, const struct hm_id *id, uint64_t boot)
{
    const struct hm_member_removal *removal = node->member_removal;
    const struct hm_failure_decision_inquiry *inquiry =
        hm_failure_decision_find(&removal->decision, id);
    return hm_roll_call_is_missing(&removal->roll_call, id) ||
           (inquiry && inquiry->incarnation >> 32 >= boot);
}

/* Returns true if the report predates the target's latest boot, from which this node has
 * received messages. That includes reports without an incarnation, from an observer that started
 * while the target was offline. The observer would repeat the report until its next probe, so it
 * is notified that the target is alive.
 *
 * In a mass failure, reports without an incarnation come from substitutes, and are newer than this
 * node's finding. In a large cluster, they therefore count once that boot is in doubt, and never
 * cause the notice, which would end a valid mark. */
static bool is_of_former_start(struct hm_node *node, const struct hm_peer *from,
                               const struct hm_report *report)
{
    uint64_t incarnation = hm_swim_incarnation(&node->swim, &report->target);
    bool is_outdated = report->gone && report->incarnation >> 32 < incarnation >> 32 &&
                       hm_swim_state(&node->swim, &report->target) == HM_SWIM_STATE_ALIVE;
    if (is_outdated && report->incarnation == 0 && hm_member_removal_may_hold_roll_call(node)) {
        return !is_boot_in_doubt(node, &report->target, incarnation >> 32);
    }
    if (is_outdated) {
        hm_io_queue_send(node, from,
                         &HM_MSG(alive, .target = report->target, .incarnation = incarnation));
    }
    return is_outdated;
}

/* Returns true if the report is about a member that may still be in the generation before a
 * recovery, or whose new address is not committed yet. Such members get a grace period. */
static bool is_of_laggard(const struct hm_node *node, const struct hm_report *report)
{
    return report->gone && (hm_liveness_sweep_is_in_grace_period(node, &report->target) ||
                            hm_moved_voters_is_moving(node, &report->target));
}

/* Returns true if the target may have announced a stop that no running node remembers. That is
 * possible if this process started less than restart_grace ago, and no reporting observer has
 * ever reached the target, because they may all have started after the stop. The target then
 * gets the rest of that period, as if it had just announced a stop. It loses the grace period if
 * its machine is unresponsive. */
static bool may_have_stopped(struct hm_node *node, const struct hm_report *report)
{
    struct hm_member_removal *failures = node->member_removal;
    hm_ms end = failures->started_at + node->config.restart_grace_ms;
    if (!report->gone || report->incarnation != 0 || node->now >= end ||
        hm_failure_decision_was_seen(&failures->decision, &report->target) ||
        hm_roll_call_was_seen(&failures->roll_call, &report->target)) {
        return false;
    }
    const struct hm_member *known = hm_members_find(&node->view->members, &report->target);
    bool is_new = known && node->caught_up && known->joined > node->caught_up_index;
    return known && !is_new &&
           hm_swim_presume_stopping(&node->swim, node->now,
                                    &(struct hm_peer){known->id, known->addr},
                                    (uint16_t)((end - node->now + 999) / 1000));
}

void hm_member_removal_note_incarnation(struct hm_node *node, const struct hm_id *id,
                                        uint64_t incarnation)
{
    struct hm_member_removal *removal = node->member_removal;
    HM_FILTER(removal->stops, removal->stop_count, one,
              !hm_id_equal(&one->id, id) || one->boot >= incarnation >> 32);
}

/* Returns true if the member has announced a graceful stop, and has not restarted since. */
static bool has_stopped(const struct hm_node *node, const struct hm_id *id)
{
    const struct hm_member_removal *removal = node->member_removal;
    const struct hm_member *member = hm_members_find(&node->view->members, id);
    const struct hm_announced_stop *stop =
        HM_FIND(removal->stops, removal->stop_count, one, hm_id_equal(&one->id, id));
    return member && stop && node->now < stop->until && stop->boot >= member->boot;
}

bool hm_member_removal_is_undecided(const struct hm_node *node, struct hm_report report)
{
    if (!node->control.raft) {
        return false;
    }
    const struct hm_id leader = hm_raft_leader(node->control.raft);
    if (!hm_id_is_none(&leader) || (report.gone && !read_mark(node, &report))) {
        return false;
    }
    return !is_of_former_life(node, &report) && !is_of_stopping(node, &report);
}

void hm_member_removal_on_report(struct hm_node *node, const struct hm_sender *sender,
                                 const struct hm_message *message)
{
    struct hm_report report = report_in(message);
    bool is_marked = message->kind == HM_MSG_report && report.gone;
    if (!hm_node_is_leader(node) || (is_marked && !read_mark(node, &report))) {
        return;
    }
    if (is_of_former_life(node, &report) || is_of_stopping(node, &report) ||
        is_of_laggard(node, &report)) {
        return;
    }
    bool is_obsolete =
        message->kind == HM_MSG_report &&
        (is_of_former_start(node, &sender->peer, &report) || may_have_stopped(node, &report));
    if (is_obsolete) {
        return;
    }
    /* An observer has seen a later incarnation than the stopped incarnation, so the target has
     * restarted, or never stopped. */
    if (hm_swim_state(&node->swim, &report.target) == HM_SWIM_STATE_STOPPING) {
        (void)hm_swim_input(
            &node->swim, node->now, &(struct hm_peer){.id = report.target},
            &HM_MSG(alive, .target = report.target, .incarnation = report.incarnation));
    }
    hm_member_removal_note_incarnation(node, &report.target, report.incarnation);
    if (hm_members_find(&node->view->members, &sender->peer.id) &&
        hm_roll_call_input(&node->member_removal->roll_call, node->now, &sender->peer.id,
                           message)) {
        return;
    }
    hm_failure_decision_input(&node->member_removal->decision, node->now, &sender->peer, message);
    if (has_stopped(node, &report.target)) {
        hm_failure_decision_deny_grace(&node->member_removal->decision, node->now, &report.target);
    }
}

/* A machine that refuses packets is running, so its node has crashed and is not paused. */
static void note_refusal(struct hm_node *node, const struct hm_addr *,
                         const struct hm_member *member)
{
    if (member) {
        hm_failure_decision_deny_grace(&node->member_removal->decision, node->now, &member->id);
        hm_roll_call_deny_grace(&node->member_removal->roll_call, &member->id);
    }
}

void hm_member_removal_note_contact(struct hm_node *node, const struct hm_id *id)
{
    hm_roll_call_answered(&node->member_removal->roll_call, node->now, id);
}

void hm_member_removal_note_stop(struct hm_node *node, const struct hm_member_stops *stop)
{
    struct hm_member_removal *removal = node->member_removal;
    HM_FILTER(removal->stops, removal->stop_count, one,
              node->now < one->until && !hm_id_equal(&one->id, &stop->target));
    if (removal->stop_count < STOPS_MAX) {
        HM_APPEND(removal->stops, removal->stop_count) = (struct hm_announced_stop){
            .id = stop->target,
            .boot = stop->incarnation >> 32,
            .until = node->now + stop->grace_s * 1000u + STOP_REMOVAL_MS};
    }
}

/* Moves the members that stopped gracefully to the start of the list, and returns their number. */
static uint32_t move_stopped_first(const struct hm_node *node, struct hm_node_ref *gone,
                                   uint32_t count)
{
    uint32_t stopped = 0;
    for (uint32_t i = 0; i < count; i++) {
        struct hm_node_ref member = gone[i];
        if (has_stopped(node, &member.id)) {
            gone[i] = gone[stopped];
            gone[stopped++] = member;
        }
    }
    return stopped;
}

static void propose_failure(struct hm_node *node, struct hm_node_ref *gone, uint32_t count,
                            uint32_t stopped)
{
    /* If the proposal is lost, observers report the failures again. */
    hm_proposals_propose_own(node, &HM_MSG(request_fail, .nodes = gone, .nodes_count = count,
                                           .stopped = stopped,
                                           .brake_ms = (uint32_t)node->config.removal_brake_ms));
}

void hm_member_removal_propose(struct hm_node *node, struct hm_node_ref *gone, uint32_t count)
{
    uint32_t stopped = move_stopped_first(node, gone, count);
    /* The first request lists all members, so that the removal brake applies to them together. That
     * request removes only the first batch. */
    propose_failure(node, gone, count, stopped);
    for (uint32_t done = hm_view_count_removals(node->view, gone, count); done < count;) {
        uint32_t batch = hm_view_count_removals(node->view, gone + done, count - done);
        propose_failure(node, gone + done, batch, hm_min(stopped - hm_min(stopped, done), batch));
        done += batch;
    }
}

/* Proposes the removals that the engine has decided. */
static void propose_removals(struct hm_node *node)
{
    struct hm_failure_decision *decision = &node->member_removal->decision;
    if (!hm_node_is_leader(node) || node->now < hm_failure_decision_deadline(decision)) {
        return;
    }
    HM_AUTO_FREE struct hm_node_ref *gone = hm_alloc(decision->count, sizeof *gone);
    uint32_t count = (uint32_t)hm_failure_decision_gone(decision, node->now, gone);
    if (count > 0) {
        hm_member_removal_propose(node, gone, count);
    }
}

/* Proposes all removals of the roll call in one turn. The window of the removal brake is in log
 * time, so proposals that are spread out would count as separate failures. */
static void propose_roll_call_removals(struct hm_node *node)
{
    HM_AUTO_FREE struct hm_node_ref *gone = nullptr;
    size_t count = hm_roll_call_gone(&node->member_removal->roll_call, node->now, &gone);
    if (count == 0) {
        return;
    }
    /* The hosts that the brake must hold come last, so the last request is the full request. */
    hm_removal_brake_order(node->control.state, gone, count);
    for (size_t done = 0; done < count;) {
        uint32_t size = (uint32_t)((count - done - 1) % BATCH_MAX + 1);
        hm_member_removal_propose(node, gone + done, size);
        done += size;
    }
}

/* Returns true if a roll call may take over the member. A member that has announced a stop does not
 * answer, but has its own grace period. */
static bool may_call(void *context, const struct hm_id *id)
{
    const struct hm_node *node = context;
    return !hm_roll_call_is_exempt(&node->member_removal->roll_call, node->now, id) &&
           hm_swim_state(&node->swim, id) != HM_SWIM_STATE_STOPPING && !has_stopped(node, id);
}

/* Starts or renews the roll call if there are too many inquiries. */
static void consider_roll_call(struct hm_node *node)
{
    struct hm_member_removal *removal = node->member_removal;
    struct hm_roll_call *roll = &removal->roll_call;
    if (!hm_roll_call_is_due(roll, node->now, removal->decision.count) ||
        node->now < removal->count_at) {
        return;
    }
    removal->count_at = node->now + COUNT_EVERY_MS;
    size_t inquiries = hm_failure_decision_count_early(&removal->decision, may_call);
    if (!hm_roll_call_is_due(roll, node->now, inquiries)) {
        return;
    }
    const struct hm_members *members = &node->view->members;
    hm_io_queue_log(node, HM_LOG_WARN, "roll call started", "suspects=%zu members=%zu", inquiries,
                    members->count);
    hm_failure_decision_close_early(&removal->decision, may_call);
    for (size_t i = 0; i < members->count; i++) {
        const struct hm_member *member = members->items[i];
        if (!hm_failure_decision_find(&removal->decision, &member->id) &&
            may_call(node, &member->id)) {
            hm_roll_call_add(roll, node->now, &(struct hm_peer){member->id, member->addr});
        }
    }
}

/* Sends a message directly to every node that has a catalog. Nobody relays marks, so a plain
 * member cannot hide the instances of other members. A roll call uses streams, because hints fill
 * the receivers' buffers for datagrams during a mass failure. */
static void send_to_catalogs(struct hm_node *node, const struct hm_message *message)
{
    const struct hm_members *members = &node->view->members;
    size_t count = members->state_rings.count;
    HM_AUTO_FREE uint32_t *numbers = hm_alloc(count, sizeof *numbers);
    bool uses_streams = hm_roll_call_is_active(&node->member_removal->roll_call);
    count =
        hm_rings_neighbors(&members->state_rings, 0, &(struct hm_id){{0}}, true, numbers, count);
    HM_EACH(numbers, count, number) {
        const struct hm_member *member = hm_members_at(members, *number);
        const struct hm_peer peer = {member->id, member->addr};
        if (uses_streams) {
            hm_io_queue_send_stream(node, &peer, message);
        } else {
            hm_io_queue_send(node, &peer, message);
        }
    }
}

static void send_mark_list(struct hm_node *node, struct hm_node_ref *members, size_t count,
                           bool is_unresponsive)
{
    for (size_t done = 0; done < count; done += MARKS_MAX) {
        uint32_t size = (uint32_t)hm_min(count - done, MARKS_MAX);
        send_to_catalogs(node, &HM_MSG(unresponsive, .members = members + done,
                                       .members_count = size, .marked = is_unresponsive));
    }
}

/* Logs one line for the whole list, because thousands of marks can change together. Omits removed
 * members, whose removal is logged as an event. */
static void log_mark_list(struct hm_node *node, const char *event, const struct hm_node_ref *list,
                          size_t count)
{
    HM_LOCAL(hm_buf, names);
    size_t member_count = 0;
    HM_EACH(list, count, entry) {
        const struct hm_member *member = hm_members_find(&node->view->members, &entry->id);
        if (!member) {
            continue;
        }
        if (member_count < LOGGED_NAMES_MAX) {
            hm_buf_printf(&names, "%s%s", member_count ? "," : "", member->name.text);
        }
        member_count++;
    }
    if (member_count > 0) {
        hm_io_queue_log(node, HM_LOG_INFO, event, "count=%zu names=%s", member_count,
                        hm_buf_text(&names));
    }
}

static void send_marks(struct hm_node *node, const struct hm_failure_marks *marks)
{
    send_mark_list(node, marks->recovered, marks->recovered_count, false);
    send_mark_list(node, marks->unresponsive, marks->unresponsive_count, true);
    log_mark_list(node, "unresponsive mark ended", marks->recovered, marks->recovered_count);
    log_mark_list(node, "unresponsive mark ended", marks->closed, marks->closed_count);
    log_mark_list(node, "marked as unresponsive", marks->begun, marks->begun_count);
}

static void pump_roll_call(struct hm_node *node)
{
    struct hm_roll_call *roll = &node->member_removal->roll_call;
    struct hm_effect effect;
    consider_roll_call(node);
    if (!hm_roll_call_is_active(roll)) {
        return;
    }
    HM_LOCAL(hm_failure_marks, marks);
    propose_roll_call_removals(node);
    hm_roll_call_marks(roll, node->now, &marks);
    send_marks(node, &marks);
    while (hm_io_queue_send_effects(node, &roll->outbox, &effect)) {
    }
}

static void pump_failures(struct hm_node *node)
{
    struct hm_effect effect;
    if (hm_node_is_leader(node)) {
        pump_roll_call(node);
    }
    HM_LOCAL(hm_failure_marks, marks);
    propose_removals(node);
    hm_failure_decision_marks(&node->member_removal->decision, node->now, &marks);
    send_marks(node, &marks);
    while (hm_io_queue_send_effects(node, &node->member_removal->decision.outbox, &effect)) {
    }
}

/* There can be thousands of reserved virtual hosts and lost services, so they are checked less
 * often. */
static bool is_reservation_due(struct hm_node *node, uint64_t time_ms)
{
    if (node->now < node->member_removal->reserved_at) {
        return false;
    }
    bool due = hm_view_reserved_until(node->view) <= time_ms ||
               hm_lost_services_are_due(&node->view->records, time_ms);
    node->member_removal->reserved_at = due ? node->now : node->now + RESERVED_EVERY_MS;
    return due;
}

bool hm_member_removal_holds_brake(const struct hm_node *node)
{
    struct hm_braked braked;
    if (node->view->members.count != 1 || node->is_consumer) {
        return false;
    }
    struct hm_range failed = hm_records_range(&node->view->records, HM_SCOPE_CONSUMERS);
    return failed.first < failed.end &&
           hm_view_next_braked(node->view, &(struct hm_id){{0}}, &braked);
}

/* Proposes the release of hosts whose removal brake has expired, and of expired virtual host
 * reservations. */
static void release_braked_hosts(struct hm_node *node)
{
    struct hm_control *control = &node->control;
    struct hm_id host = {{0}};
    struct hm_braked braked;
    if (hm_member_removal_holds_brake(node)) {
        node->member_removal->release_at = node->now + node->config.removal_brake_ms;
    }
    if (node->now < node->member_removal->release_at) {
        return;
    }
    uint64_t time_ms = hm_participant_time(control->log, node->now);
    bool due = is_reservation_due(node, time_ms);
    node->member_removal->release_at = node->now + RELEASE_EVERY_MS;
    while (!due && hm_view_next_braked(node->view, &host, &braked)) {
        due = time_ms >= braked.until_ms;
    }
    if (due) {
        node->member_removal->release_at = node->now + RELEASE_AGAIN_MS;
        /* If the proposal is lost, the next check proposes it again. */
        hm_proposals_propose_own(node, &HM_MSG(request_release, .until_ms = time_ms));
    }
}

static void tick_failures(struct hm_node *node)
{
    hm_failure_decision_tick(&node->member_removal->decision, node->now);
    hm_roll_call_tick(&node->member_removal->roll_call, node->now);
    release_braked_hosts(node);
}

static hm_ms failures_deadline(const struct hm_node *node)
{
    return hm_min(hm_failure_decision_deadline(&node->member_removal->decision),
                  hm_roll_call_deadline(&node->member_removal->roll_call));
}

static void free_failures(struct hm_node *node)
{
    hm_failure_decision_fini(&node->member_removal->decision);
    hm_roll_call_clear(&node->member_removal->roll_call);
    hm_free(node->member_removal->stops);
}

void hm_member_removal_forget_member(struct hm_node *node, const struct hm_id *id)
{
    hm_roll_call_forget(&node->member_removal->roll_call, node->now, id);
    hm_failure_decision_forget(&node->member_removal->decision, id);
}

void hm_member_removal_clear_reports(struct hm_node *node)
{
    hm_roll_call_clear(&node->member_removal->roll_call);
    hm_failure_decision_clear(&node->member_removal->decision);
}

const struct hm_subsystem hm_subsystem_member_removal = {
    .size = sizeof(struct hm_member_removal),
    .start = start_failures,
    .needs = HM_NEEDS_LEAD,
    .refused = note_refusal,
    .tick = tick_failures,
    .deadline = failures_deadline,
    .pump = pump_failures,
    .fini = free_failures,
};
