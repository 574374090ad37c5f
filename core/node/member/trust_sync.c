#include "core/node/member/trust_sync.h"

#include "core/node/consumer/initial_sync.h"
#include "core/node/control/event_log.h"
#include "core/node/control/recovery.h"
#include "core/node/control/root_key_transfer.h"
#include "core/node/member/joining/join_advice.h"
#include "core/node/member/joining/joining.h"
#include "core/node/member/known_members.h"
#include "core/node/runtime/generation.h"
#include "core/node/runtime/io_queue.h"
#include "core/node/runtime/peers.h"
#include "core/node/runtime/phase.h"
#include "core/node/runtime/trusted_nodes.h"
#include "core/node/runtime/trusted_nodes_internal.h"
#include "core/state/authorization/authorization.h"

#define CHECK_INTERVAL_MS 1000u
#define LISTED_WANTED     3u /* nodes of each role that a plain host wants in its list */
#define REQUESTS_MAX      3u

/* ---- the trusted list ---- */

void hm_trust_sync_on_request(struct hm_node *node, const struct hm_sender *sender,
                              const struct hm_message *)
{
    /* All non-members share a limit of one response per second, so they cannot use up a member's
     * limit. */
    bool is_member = hm_members_find(&node->view->members, &sender->peer.id);
    if (hm_generation_may_notify(node, is_member ? &sender->peer.id : &node->id,
                                 HM_MSG_trusted_nodes)) {
        hm_trust_send_list(node, &sender->peer, 0);
    }
}

void hm_trust_sync_on_list(struct hm_node *node, const struct hm_sender *sender,
                           const struct hm_message *message)
{
    const struct hm_trusted_nodes *list = &message->trusted_nodes;
    bool had_list = hm_trust_has_list(node);
    bool is_known =
        list->cluster == node->trust->cluster && hm_trust_is_control(node, &sender->key);
    bool is_other_cluster = node->cluster != 0 && list->cluster != node->cluster;
    if (hm_sender_is_revoked(sender) || is_other_cluster ||
        !(is_known || hm_trust_is_certified(node, sender, list->cluster, list->certificate))) {
        return;
    }
    hm_trust_accept_list(node, list);
    if (!hm_trust_is_control(node, &sender->key) && !is_known) {
        return; /* a former control node, whose list is older */
    }
    if (hm_joining_is_own_call(node, list->call)) {
        node->provenance.trusted = HM_STATE_FROM_CONTROL;
    }
    node->trust->next_check_at = node->now;
    if (!is_known && had_list) {
        hm_io_queue_log(node, HM_LOG_INFO, "control certificate accepted", "addr=%s",
                        HM_ADDR_TEXT(&sender->peer.addr));
        node->callbacks->schedule_join(node, &sender->peer.addr);
    }
}

/* Handles a trusted control node's response to a join. A node that is rejected, or whose
 * unverified generation was wrong, will never receive data that replaces its unverified state.
 * The node therefore restarts. */
static void handle_control_reply(struct hm_node *node, const struct hm_joined *digest)
{
    node->refusal =
        hm_join_advice_obstacle_of(digest->status) ? (enum hm_status)digest->status : HM_OK;
    bool is_other_generation = digest->status == HM_OK && digest->generation != node->generation &&
                               digest->generation >> 32 <= node->generation >> 32 &&
                               digest->members_feed_position.epoch >= node->trust->date.epoch;
    if ((node->refusal != HM_OK || is_other_generation) && hm_initial_sync_is_unverified(node) &&
        node->phase < HM_PHASE_STOPPING) {
        hm_io_queue_log(node, HM_LOG_WARN,
                        is_other_generation ? "unverified control plane generation was wrong"
                                            : "refused by a control node",
                        "next=\"restarting without the unverified state\"");
        hm_phase_end(node, HM_PHASE_STOPPING, HM_CONFLICT, node->now,
                     "discarding unverified state");
    }
}

bool hm_trust_sync_accepts_digest(struct hm_node *node, const struct hm_sender *sender,
                                  const struct hm_joined *digest)
{
    const struct hm_node_with_key *listed = hm_trust_find_key(node, &sender->key);
    bool is_control = listed && listed->control && !hm_sender_is_revoked(sender);
    if (is_control && hm_joining_is_own_call(node, digest->call)) {
        handle_control_reply(node, digest);
    }
    if (digest->status != HM_OK || is_control) {
        return true;
    }
    if (!hm_joining_is_own_call(node, digest->call)) {
        return false;
    }
    if (digest->is_complete) {
        hm_trust_request_list(node, &sender->peer);
        hm_joining_distrust(node, &sender->peer.addr);
        return false;
    }
    /* A node that has just started does not know its generation, only that the epoch is no later
     * than the epoch of its trusted list. Before the first recovery, the generation is 0. */
    uint64_t epoch = digest->generation >> 32;
    bool is_same =
        digest->generation == node->generation ||
        (!node->generation && epoch > HM_EPOCH_FIRST && epoch <= node->trust->date.epoch);
    bool is_trusted = listed && !hm_sender_is_revoked(sender);
    bool is_same_cluster = digest->cluster == node->cluster && is_same;
    bool is_acceptable =
        is_trusted && hm_joining_is_unanswered(node) && node->refusal == HM_OK && is_same_cluster;
    if (is_acceptable) { /* the list may be outdated, since no control node responds */
        node->provenance.trusted = HM_STATE_FROM_DISK;
        node->trust->next_check_at = node->now;
    }
    return is_acceptable;
}

/* ---- events and timers ---- */

void hm_trust_sync_on_event(struct hm_node *node, const struct hm_event *event)
{
    struct hm_trust *trust = node->trust;
    /* Spread the requests of hosts to about 1000 per second. */
    hm_ms later = node->carries_state ? 0 : hm_random_below(&node->random, node->view->total + 1);
    trust->is_outdated = true;
    trust->wanted = (struct hm_feed_position){event->epoch, event->index};
    if (trust->requests_left == 0) {
        trust->next_check_at = node->now + later;
    }
    trust->requests_left = node->is_control ? 0 : REQUESTS_MAX;
}

/* Returns true if, for one of the member's roles, the trusted list has too few nodes that a
 * plain host could contact. */
static bool list_lacks_role_of(const struct hm_node *node, const struct hm_member *member)
{
    HM_EACH(member->roles, member->roles_count, role) {
        size_t count = 0;
        HM_EACH(node->trust->nodes, node->trust->count, one) {
            const struct hm_member *listed = hm_members_find(&node->view->members, &one->id);
            if (listed && !one->control && hm_member_has_role(listed, role->name.text)) {
                count++;
            }
        }
        if (count < LISTED_WANTED && !hm_name_is(&role->name, HM_ROLE_HOST)) {
            return true;
        }
    }
    return false;
}

/* Returns true if the trusted list could contain another node that replicates the records. A full
 * list has enough such nodes, and a join must not make hundreds of consumers query the control
 * plane. */
static bool list_has_room(const struct hm_node *node)
{
    const struct hm_trust *trust = node->trust;
    return HM_SUM(trust->nodes, trust->count, one,
                  hm_members_find(&node->view->members, &one->id) != NULL) < HM_TRUST_READERS_MAX;
}

void hm_trust_sync_on_member(struct hm_node *node, const struct hm_event *event,
                             const struct hm_member *member)
{
    const struct hm_members *members = &node->view->members;
    node->trust->is_outdated |= member->feeds != 0;
    bool is_listed = hm_trust_find_id(node, &member->id);
    bool is_new = member->feeds && hm_members_find(members, &member->id) && !is_listed &&
                  (node->carries_state ? list_has_room(node) : list_lacks_role_of(node, member));
    /* A listed node that has become a plain host must not supply state at the next start. */
    if (!node->is_control && (is_new || (is_listed && !member->feeds))) {
        hm_trust_sync_on_event(node, event);
    }
}

bool hm_trust_sync_waits(const struct hm_node *node, struct hm_buf *roles)
{
    struct hm_label labels[HM_NODE_ROLES_MAX];
    struct hm_member own = hm_peers_own_member(node, labels);
    const struct hm_member *known = hm_members_find(&node->view->members, &node->id);
    if (!known) {
        return false;
    }
    return hm_authorization_append_missing_roles(&own, known, roles);
}

/* Returns true if the log allows this control node more roles than its member record contains. */
static bool may_have_more(const struct hm_node *node)
{
    HM_LOCAL(hm_buf, more);
    struct hm_label labels[HM_NODE_ROLES_MAX];
    struct hm_member own = hm_peers_own_member(node, labels);
    struct hm_member allowed;
    struct hm_role_set roles;
    return hm_authorization_restrict(node->view, &own, &roles, &allowed) &&
           hm_authorization_append_missing_roles(
               &allowed, hm_members_find(&node->view->members, &node->id), &more);
}

/* Returns true if the trusted list comes from a recovery or restore that this node's log is not
 * part of. Only fencing (recovery.c) and the operator decide what happens to such a log. */
static bool is_list_of_later_generation(const struct hm_node *node)
{
    uint64_t log_epoch = hm_max(node->generation >> 32, (uint64_t)HM_EPOCH_FIRST);
    return hm_recovery_has_log(node) && node->trust->date.epoch > log_epoch;
}

/* A node can join or leave the control plane only at startup. Restarts the node and returns true
 * if its authorization for role control has changed. */
static bool follow_control(struct hm_node *node)
{
    const struct hm_trust *trust = node->trust;
    bool may = hm_trust_is_control(node, &trust->key.id);
    if (node->provenance.trusted != HM_STATE_FROM_CONTROL || !node->config.durable ||
        node->gives_up_control || !(may ? trust->withholds_control : node->is_control)) {
        return false;
    }
    if (is_list_of_later_generation(node)) {
        return false;
    }
    hm_io_queue_log(node, HM_LOG_INFO, may ? "role control allowed" : "role control not allowed",
                    "next=\"restarting %s the role\"", may ? "with" : "without");
    node->stop_status = hm_recovery_has_log(node) ? HM_STALE : HM_NOT_READY;
    node->callbacks->stops(node, node->now);
    return true;
}

/* Requests the trusted list. The list also precedes every digest, and the request for a digest is
 * repeated until a control node responds. A consumer's digest contains all hosts, so a consumer
 * first tries to get the list alone. */
static void request_list(struct hm_node *node)
{
    struct hm_peer control;
    if (node->is_consumer && node->trust->requests_left == REQUESTS_MAX &&
        hm_trust_pick_control(node, &control)) {
        hm_io_queue_send(node, &control, &HM_MSG(trusted_query, .cluster = node->cluster));
    } else {
        hm_known_members_schedule_refresh(node, 0);
    }
}

static void tick_trust(struct hm_node *node)
{
    HM_LOCAL(hm_buf, roles);
    struct hm_trust *trust = node->trust;
    if (node->now < trust->next_check_at) {
        return;
    }
    trust->next_check_at = node->now + CHECK_INTERVAL_MS;
    if (trust->requests_left < REQUESTS_MAX && !hm_feed_is_ahead(trust->wanted, trust->date)) {
        trust->requests_left =
            0; /* stop only after one request, because the list may be ahead of the log */
    }
    bool waits = hm_trust_sync_waits(node, &roles);
    if (follow_control(node)) {
        return;
    }
    if (node->is_control) {
        hm_root_key_transfer_request(node);
        if (waits && may_have_more(node)) {
            hm_event_log_resubmit_start(node);
        }
    } else if (trust->requests_left || (waits && node->now >= trust->request_at)) {
        request_list(node);
        if (trust->requests_left > 0) {
            trust->requests_left--;
        }
        trust->request_at = node->now + CHECK_INTERVAL_MS;
    } else if (node->provenance.trusted != HM_STATE_FROM_CONTROL) {
        hm_known_members_schedule_refresh(node, CHECK_INTERVAL_MS);
    } else if (!waits) {
        trust->next_check_at =
            HM_NEVER; /* until the next list or key event: an idle host must not wake */
    }
}

static hm_ms trust_deadline(const struct hm_node *node)
{
    return node->trust->next_check_at;
}

static void free_trust(struct hm_node *node)
{
    hm_node_key_fini(&node->trust->key);
    hm_root_key_fini(&node->trust->root);
    hm_buf_fini(&node->trust->endorsement);
    hm_free(node->trust->nodes);
}

const struct hm_subsystem hm_subsystem_trust = {
    .size = sizeof(struct hm_trust),
    .phases = HM_IN(MEMBER),
    .tick = tick_trust,
    .deadline = trust_deadline,
    .pump = hm_trust_renew,
    .fini = free_trust,
};
