/* Removes failed members: gives reports to the engine that decides
 * (core/engine/failure_decision.h), and proposes its decisions to the log. */
#include "core/node/control/propose_removals.h"

#include "core/base/hash.h"
#include "core/node/accidents/accidents.h"
#include "core/node/control/proposals.h"
#include "core/node/shared/act_queue.h"
#include "core/node/shared/peers.h"
#include "core/node/shared/trusted_nodes.h"
#include "core/state/permits.h"

#include <string.h>

#define BATCH_MAX    1024u
#define CONTROLS_MAX 8u /* control nodes that probe a member with few observers */

#define RELEASE_EVERY_MS  500u
#define RESERVED_EVERY_MS 10000u

static struct hm_peer peer_at(const struct hm_members *members, uint32_t number)
{
    const struct hm_member *member = hm_members_at(members, number);
    return (struct hm_peer){member->id, member->addr};
}

static size_t observers(void *context, const struct hm_id *target,
                        bool (*is_live)(void *live_context, const struct hm_id *id),
                        void *live_context, struct hm_peer *out, size_t most)
{
    const struct hm_node *node = context;
    const struct hm_members *members = &node->view->members;
    uint32_t numbers[HM_RINGS_MAX];
    size_t count = hm_rings_observers(&members->rings, target, is_live, live_context, numbers,
                                      most < HM_RINGS_MAX ? most : HM_RINGS_MAX);
    for (size_t i = 0; i < count; i++) {
        out[i] = peer_at(members, numbers[i]);
    }
    return count;
}

static size_t controls(void *context, struct hm_peer *out, size_t most)
{
    return hm_peers_with_role(context, "control", out, most < CONTROLS_MAX ? most : CONTROLS_MAX);
}

static bool member(void *context, const struct hm_id *id, struct hm_peer *out)
{
    const struct hm_node *node = context;
    const struct hm_member *found = hm_members_find(&node->view->members, id);
    if (found) {
        *out = (struct hm_peer){found->id, found->addr};
    }
    return found != NULL;
}

/* Machines that share a token are one principal. A machine without a token is its own. */
static bool find_family(void *context, const struct hm_id *id, struct hm_id *out)
{
    HM_LOCAL(hm_arena, arena);
    const struct hm_node *node = context;
    struct hm_permit permit = {0};
    struct hm_id key = hm_key_id_in(id);
    if (hm_trust_is_control(node, &key) || !hm_permits_of_key(node->view, id, &arena, &permit)) {
        return false;
    }
    *out = permit.token ? (struct hm_id){{0}} : key;
    memcpy(out->bytes, &permit.token, sizeof permit.token); /* a key id begins with zeros */
    return true;
}

static void start_failures(struct hm_node *node)
{
    node->failures->started_at = node->now;
    hm_failure_decision_init(&node->failures->decision,
                             &(struct hm_failure_decision_config){.self = node->id,
                                                                  .gone_max = BATCH_MAX,
                                                                  .context = node,
                                                                  .observers = observers,
                                                                  .controls = controls,
                                                                  .member = member,
                                                                  .family = find_family});
}

/* What an observer says of its target: a suspicion is a report, too. */
static struct hm_report report_in(const struct hm_message *message)
{
    const struct hm_suspect *suspect = &message->suspect;
    return message->kind == HM_MSG_suspect ? (struct hm_report){.target = suspect->target,
                                                                .incarnation = suspect->incarnation,
                                                                .joined = suspect->joined,
                                                                .gone = true}
                                           : message->report;
}

uint64_t hm_failures_mark_of(uint64_t joined, const struct hm_addr *probed)
{
    const uint64_t key[2] = {joined, probed->port};
    return hm_siphash(key, (struct hm_bytes){probed->ip, hm_addr_ip_bytes(probed)});
}

/* Takes the mark out of a report. False: the observer has not probed the address of the log. */
static bool read_mark(const struct hm_node *node, struct hm_report *report)
{
    const struct hm_member *known = hm_members_find(&node->view->members, &report->target);
    uint64_t mark = report->joined;
    report->joined = 0;
    return known && (mark == hm_failures_mark_of(known->joined, &known->addr) ||
                     mark == hm_failures_mark_of(0, &known->addr));
}

/* Is the report about an earlier membership of the target, before it was removed and joined again?
 * A report names the join that it is about (0: the observer was only asked) and the incarnation of
 * the target, which begins with the number of its start (0: the observer has not heard it yet). */
static bool is_of_former_life(const struct hm_node *node, const struct hm_report *report)
{
    uint64_t boot = report->incarnation >> 32;
    const struct hm_member *known = hm_members_find(&node->view->members, &report->target);
    return known &&
           ((report->joined && report->joined != known->joined) || (boot && boot < known->boot));
}

/* Is the report only about a target that has announced its stop? Control nodes know of the
 * announcement. An observer that started later does not, and finds the target dead. The target may
 * have refuted suspicions until its end; only a later start (upper half) means that it is back. */
static bool is_of_stopping(const struct hm_node *node, const struct hm_report *report)
{
    return hm_swim_state(&node->swim, &report->target) == HM_SWIM_STATE_STOPPING &&
           report->incarnation >> 32 <= hm_swim_incarnation(&node->swim, &report->target) >> 32;
}

/* Is the report older than the last start of the target, from which this node has heard it? So is
 * that of an observer that was started while the target was away, and has no incarnation to name.
 * The observer would say so until it probes again: it is told that the target is back. */
static bool is_of_former_start(struct hm_node *node, const struct hm_peer *from,
                               const struct hm_report *report)
{
    uint64_t heard = hm_swim_incarnation(&node->swim, &report->target);
    bool is_outdated = report->gone && report->incarnation >> 32 < heard >> 32 &&
                       hm_swim_state(&node->swim, &report->target) == HM_SWIM_STATE_ALIVE;
    if (is_outdated) {
        hm_act_send(node, from, &HM_MSG(alive, .target = report->target, .incarnation = heard));
    }
    return is_outdated;
}

/* Does the report say that a member failed which may still be in the generation before a recovery,
 * or has another address than the log knows yet? Those get some time to follow. */
static bool is_of_laggard(const struct hm_node *node, const struct hm_report *report)
{
    return report->gone && (hm_roll_call_spares(node, &report->target) ||
                            hm_moved_voters_is_moving(node, &report->target));
}

/* Could the target have announced a stop that nobody remembers? This process was started less than
 * restart_grace ago, and none of the observers that miss the target has heard it: they may all have
 * been started after the stop. The target then gets what is left of that time, as if it had
 * announced the stop now, and loses it when its machine is silent. */
static bool may_have_stopped(struct hm_node *node, const struct hm_report *report)
{
    struct hm_failures *failures = node->failures;
    hm_ms end = failures->started_at + node->config.restart_grace_ms;
    if (!report->gone || report->incarnation != 0 || node->now >= end ||
        hm_failure_decision_was_heard(&failures->decision, &report->target)) {
        return false;
    }
    const struct hm_member *known = hm_members_find(&node->view->members, &report->target);
    bool is_new = known && node->caught_up && known->joined > node->caught_up_index;
    return known && !is_new &&
           hm_swim_presume_stopping(&node->swim, node->now,
                                    &(struct hm_peer){known->id, known->addr},
                                    (uint16_t)((end - node->now + 999) / 1000));
}

void hm_failures_on_report(struct hm_node *node, const struct hm_sender *sender,
                           const struct hm_message *message)
{
    struct hm_report report = report_in(message);
    bool is_marked = message->kind == HM_MSG_report && report.gone;
    if (!hm_node_is_leader(node) || (is_marked && !read_mark(node, &report)) ||
        is_of_former_life(node, &report) || is_of_stopping(node, &report) ||
        is_of_laggard(node, &report) ||
        (message->kind == HM_MSG_report &&
         (is_of_former_start(node, &sender->peer, &report) || may_have_stopped(node, &report)))) {
        return;
    }
    /* An observer has heard a later incarnation than the one that stopped, so the target has come
     * back since, or never stopped. */
    if (hm_swim_state(&node->swim, &report.target) == HM_SWIM_STATE_STOPPING) {
        (void)hm_swim_input(
            &node->swim, node->now, &(struct hm_peer){.id = report.target},
            &HM_MSG(alive, .target = report.target, .incarnation = report.incarnation));
    }
    hm_failure_decision_input(&node->failures->decision, node->now, &sender->peer, message);
}

/* Sends the questions of the engine to observers, and proposes what it has decided. */
static void pump_failures(struct hm_node *node)
{
    struct hm_failure_decision *decision = &node->failures->decision;
    struct hm_effect effect;
    while (hm_act_send_effects(node, &decision->outbox, &effect)) {
    }
    if (!hm_node_is_leader(node) || node->now < hm_failure_decision_deadline(decision)) {
        return;
    }
    struct hm_node_ref gone[BATCH_MAX];
    uint32_t count = (uint32_t)hm_failure_decision_gone(decision, node->now, gone);
    if (count == 0) {
        return;
    }
    HM_LOCAL(hm_buf, body);
    struct hm_pending pending = {0};
    hm_message_encode(&body, &HM_MSG(request_fail, .nodes = gone, .nodes_count = count,
                                     .brake_ms = (uint32_t)node->config.removal_brake_ms));
    /* If the proposal is lost, observers report the failures again. */
    (void)!hm_proposals_propose(node, &node->id, 0, hm_buf_view(&body), &pending);
}

/* There may be thousands of reserved virtual hosts: look at them less often. */
static bool is_reservation_due(struct hm_node *node, uint64_t time_ms)
{
    if (node->now < node->failures->reserved_at) {
        return false;
    }
    bool due = hm_view_reserved_until(node->view) <= time_ms;
    node->failures->reserved_at = due ? node->now : node->now + RESERVED_EVERY_MS;
    return due;
}

bool hm_failures_holds_brake(const struct hm_node *node)
{
    struct hm_braked braked;
    if (node->view->members.count != 1 || node->consumes) {
        return false;
    }
    struct hm_range failed = hm_records_range(&node->view->records, HM_SCOPE_CONSUMERS);
    return failed.first < failed.end &&
           hm_view_next_braked(node->view, &(struct hm_id){{0}}, &braked);
}

/* Commits the end of what the removal brake keeps, and of reserved virtual hosts, when due. */
static void release_kept(struct hm_node *node)
{
    struct hm_control *control = &node->control;
    struct hm_id host = {{0}};
    struct hm_braked braked;
    if (hm_failures_holds_brake(node)) {
        node->failures->release_at = node->now + node->config.removal_brake_ms;
    }
    if (node->now < node->failures->release_at) {
        return;
    }
    uint64_t time_ms = hm_participant_time(control->log, node->now);
    bool due = is_reservation_due(node, time_ms);
    node->failures->release_at = node->now + RELEASE_EVERY_MS;
    while (!due && hm_view_next_braked(node->view, &host, &braked)) {
        due = time_ms >= braked.until_ms;
    }
    if (due) {
        HM_LOCAL(hm_buf, body);
        struct hm_pending pending = {0};
        hm_message_encode(&body, &HM_MSG(request_release, .until_ms = time_ms));
        /* If the proposal is lost, the next check proposes it again. */
        (void)!hm_proposals_propose(node, &node->id, 0, hm_buf_view(&body), &pending);
    }
}

static void tick_failures(struct hm_node *node)
{
    hm_failure_decision_tick(&node->failures->decision, node->now);
    release_kept(node);
}

static hm_ms failures_deadline(const struct hm_node *node)
{
    return hm_failure_decision_deadline(&node->failures->decision);
}

static void free_failures(struct hm_node *node)
{
    hm_failure_decision_fini(&node->failures->decision);
}

const struct hm_part hm_part_failures = {
    .size = sizeof(struct hm_failures),
    .start = start_failures,
    .needs = HM_NEEDS_LEAD,
    .tick = tick_failures,
    .deadline = failures_deadline,
    .pump = pump_failures,
    .fini = free_failures,
};
