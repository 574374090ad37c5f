/* The first line of `hivemind status`: either that this node is healthy, or its most serious
 * problem. */
#include "core/node/queries/health_text.h"

#include "core/node/cluster_repair/cluster_repair.h"
#include "core/node/consumer/initial_sync.h"
#include "core/node/consumer/state_cache.h"
#include "core/node/control/cluster_bootstrap.h"
#include "core/node/control/join_requests.h"
#include "core/node/control/member_removal.h"
#include "core/node/control/recovery.h"
#include "core/node/host/local_services.h"
#include "core/node/member/feeds.h"
#include "core/node/member/generation_change.h"
#include "core/node/member/joining/joining.h"
#include "core/node/member/known_members.h"
#include "core/node/member/trust_sync.h"
#include "core/node/runtime/data_directory.h"
#include "core/node/runtime/generation.h"
#include "core/node/runtime/peers.h"
#include "core/node/runtime/roles.h"
#include "core/wire/node_conditions.h"

#include <stdio.h>

#define UNSERVED_MS 3000u /* report a role that has not applied a change within this time */

const char *hm_health_phase_text(const struct hm_node *node)
{
    if (node->is_rolled_back) {
        return "rejoining, because the data directory was rolled back";
    }
    switch (node->phase) {
    case HM_PHASE_JOINING:
        if (hm_joining_refusal_reason(node).size) {
            return "joining";
        }
        if (node->config.addr.family == 6) {
            return "joining; no node listed under `join` has responded yet. A dual-stack node is "
                   "reachable only over IPv4 unless its `advertise` setting is an IPv6 address";
        }
        return "joining; no node listed under `join` has responded yet";
    case HM_PHASE_BOOTSTRAPPING:
        return "bootstrapping a cluster";
    case HM_PHASE_MEMBER:
        return hm_node_is_ready(node) ? "ready" : "member, not ready";
    case HM_PHASE_FENCED:
        return "fenced";
    case HM_PHASE_LEAVING:
        return "leaving";
    case HM_PHASE_STOPPING:
    case HM_PHASE_STOPPED:
        return "stopping"; /* commands parse this word in the status field `phase` */
    default:
        return "starting";
    }
}

static unsigned find_phase_condition(const struct hm_node *node)
{
    if (node->is_rolled_back) {
        return 0;
    }
    if (node->phase == HM_PHASE_JOINING) {
        return HM_NODE_IS_JOINING;
    }
    return node->phase == HM_PHASE_MEMBER ? HM_NODE_IS_MEMBER : 0;
}

size_t hm_health_braked_hosts(const struct hm_node *node)
{
    struct hm_id host = {{0}};
    struct hm_braked braked;
    size_t count = 0;
    while (hm_view_next_braked(node->view, &host, &braked)) {
        count++;
    }
    return count;
}

/* Returns true if this node is currently not a member, and writes the reason to `text`. */
static bool is_outside(struct hm_node *node, char *text, size_t size, unsigned *conditions)
{
    int named = snprintf(text, size, "%s: ", node->config.name.text);
    struct hm_bytes why = hm_joining_refusal_reason(node);
    if (hm_cluster_bootstrap_status_text(node, text + named, size - (size_t)named)) {
        *conditions |= hm_cluster_bootstrap_is_stranded(node) ? HM_NODE_NEEDS_JOIN : 0;
        return true;
    }
    /* If a member has reported why this node cannot join, prefer that reason. */
    if (!hm_joining_obstacle(node) &&
        hm_moved_voters_text(node, text + named, size - (size_t)named)) {
        return true;
    }
    if (hm_state_cache_text(node, why, text, size)) {
        *conditions |= hm_joining_conditions(node);
        return true;
    }
    if (node->phase == HM_PHASE_JOINING && why.size) {
        *conditions |= hm_joining_conditions(node);
        snprintf(text, size, "%s: joining; not admitted yet: %.*s", node->config.name.text,
                 HM_TEXT(why));
        return true;
    }
    if (node->phase != HM_PHASE_MEMBER || node->is_rolled_back) {
        /* nginx keeps serving. */
        bool has_left = node->phase == HM_PHASE_STOPPED && node->is_leaving;
        snprintf(text, size, "%s: %s", node->config.name.text,
                 has_left ? "left the cluster; the node rejoins at its next start or reload"
                          : hm_health_phase_text(node));
        return true;
    }
    return false;
}

/* Returns the consequence of a failing disk for this node. */
static const char *without_disk(const struct hm_node *node)
{
    if (!node->control.raft) {
        return "recent changes would be lost in a restart";
    }
    bool is_journal = !hm_data_files_are_durable(node) || hm_logs_disk_failed(node->control.logs);
    return is_journal ? "the node cannot vote or lead"
                      : "the journal cannot be compacted and keeps growing";
}

/* Writes `begin`, followed by the claim of a conflicting control plane. Returns false if there
 * is no claim. */
static bool describe_claim(const struct hm_node *node, const char *begin, char *text, size_t size)
{
    const struct hm_generation_claim *claim = hm_recovery_claim(node);
    char what[192] = "leads this cluster with different voters: either that node or this node was "
                     "restored from an older disk image";
    if (!claim) {
        return false;
    }
    if (claim->log.size) {
        snprintf(what, sizeof what,
                 "leads log %s with a different history: either that node or this node was "
                 "restored from an older disk image",
                 claim->log.text);
    } else if (claim->generation != node->generation) {
        snprintf(what, sizeof what,
                 "reports that the control plane was recovered without this node, in epoch %llu",
                 (unsigned long long)claim->generation >> 32);
    }
    const char *alternative = "";
    if (hm_peers_is_only_voter(node)) {
        alternative = ". To keep this control plane instead, run `hivemind control recover` here";
    } else if (claim->log.size) {
        alternative = ". To keep this control plane instead, stop that node and see "
                      "`hivemind help recovery`";
    }
    snprintf(text, size,
             "%s %s %s. To join that control plane, run `hivemind control rejoin` here%s", begin,
             HM_ADDR_TEXT(&claim->by), what, alternative);
    return true;
}

static void describe_lost_quorum(struct hm_node *node, char *text, size_t size)
{
    static const char overload[] =
        ". This node is overloaded. If this lasts, give the control nodes more CPU time";
    if (!describe_claim(node, "degraded:", text, size)) {
        snprintf(text, size,
                 "degraded: the control plane has no quorum; nodes cannot join or be removed, "
                 "and the last known state is still served%s",
                 hm_join_requests_is_overloaded(node) ? overload : "");
    }
}

/* Returns true if host is the only role that awaits authorization. Any member can announce
 * services, so such a node is serving. */
static bool lacks_only_host_role(const struct hm_node *node)
{
    HM_LOCAL(hm_buf, roles);
    return hm_trust_sync_waits(node, &roles) && hm_text_is(hm_buf_view(&roles), " " HM_ROLE_HOST);
}

/* Writes the summary of a healthy node that has a warning. Returns false if there is no warning. */
static bool describe_warning(struct hm_node *node, char *text, size_t size, unsigned *conditions)
{
    size_t braked_count = hm_health_braked_hosts(node);
    char lost[400];
    if (hm_split_brain_text(node, text, size) || hm_recovery_stray_text(node, text, size) ||
        describe_claim(node, "healthy, but", text, size)) {
        return true;
    }
    if (braked_count) {
        snprintf(text, size,
                 "healthy, but %zu hosts failed together: the removal brake keeps their instances "
                 "in service%s",
                 braked_count,
                 hm_member_removal_holds_brake(node) ? " until another node has joined" : "");
    } else if (hm_lost_voters_text(node, lost, sizeof lost)) {
        snprintf(text, size, "healthy, but %s", lost);
    } else if (hm_join_requests_is_overloaded(node)) {
        snprintf(text, size,
                 "healthy, but %s is overloaded, so hosts must wait to join. They retry "
                 "automatically. If this lasts, give this node more CPU time or a faster disk",
                 hm_node_is_leader(node) ? "the leader" : "this node");
    } else if (hm_feed_checks_are_silent(node)) {
        snprintf(text, size,
                 "healthy, but no control node responds, so this node may miss changes. Possible "
                 "causes: the control nodes are down, a firewall blocks TCP, or the cluster key "
                 "was changed");
    } else if (lacks_only_host_role(node)) {
        *conditions |= HM_NODE_NEEDS_ALLOW;
        snprintf(text, size,
                 "healthy, but the member list omits role host, which is not in this node's "
                 "authorization record. Its services are still served. On a control node, run: "
                 "hivemind allow %s host",
                 node->config.name.text);
    } else {
        return false;
    }
    return true;
}

/* Writes the summary of a healthy node. `suspects` of the `count` monitored nodes are
 * unresponsive. */
static void describe_healthy(struct hm_node *node, size_t suspects, size_t count, char *text,
                             size_t size, unsigned *conditions)
{
    if (describe_warning(node, text, size, conditions)) {
        *conditions |= HM_NODE_HAS_WARNING;
    } else if (suspects) {
        snprintf(text, size, "healthy, %zu of the %zu monitored nodes suspect", suspects, count);
    } else {
        snprintf(text, size, "healthy");
    }
}

/* Writes the summary of a fenced node, and returns the conditions of that summary. */
static unsigned describe_fence(const struct hm_node *node, char *text, size_t size)
{
    if (node->generation && node->generation >> 32 == node->generation_seen >> 32) {
        snprintf(text, size,
                 "fenced: another restore or recovery has the same epoch as this node. Run "
                 "`hivemind control recover` on the node whose log you want to keep, then "
                 "`hivemind control rejoin` on the others");
        return HM_NODE_HAS_EPOCH_CONFLICT;
    }
    snprintf(text, size, "fenced: %s", hm_generation_fence_text());
    return 0;
}

static size_t count_suspects(struct hm_node *node, const struct hm_peer *subjects, size_t count)
{
    size_t suspects = 0;
    for (size_t i = 0; i < count; i++) {
        enum hm_swim_state state = hm_swim_state(&node->swim, &subjects[i].id);
        if (state == HM_SWIM_STATE_SUSPECT || state == HM_SWIM_STATE_GONE) {
            suspects++;
        }
    }
    return suspects;
}

static enum hm_status describe_failed_disk(const struct hm_node *node, char *text, size_t size)
{
    if (node->disk_failure != HM_OK) {
        snprintf(text, size,
                 "degraded: this node cannot write to its disk: %s; until writes succeed, %s",
                 hm_status_text(node->disk_failure), without_disk(node));
        return node->disk_failure;
    }
    snprintf(text, size,
             "degraded: this node's disk has not completed a write for %llu seconds; until the "
             "disk responds, %s",
             (unsigned long long)hm_data_hung_seconds(node),
             node->control.raft ? "the node does not count toward the quorum" : without_disk(node));
    return HM_IO;
}

enum hm_status hm_health_describe(struct hm_node *node, char *text, size_t size,
                                  unsigned *conditions)
{
    const char *role = hm_required_roles_missing(node);
    struct hm_peer subjects[HM_RINGS_MAX];
    size_t count = hm_partial_view_subjects(&node->slice, subjects);
    size_t suspects = count_suspects(node, subjects, count);
    *conditions = find_phase_condition(node);
    if (hm_data_disk_has_failed(node)) {
        return describe_failed_disk(node, text, size);
    }
    if (node->phase == HM_PHASE_FENCED) {
        *conditions |= describe_fence(node, text, size);
        return HM_STALE;
    }
    if (hm_generation_change_text(node, text, size, conditions)) {
        return HM_NOT_READY;
    }
    if (hm_local_services_is_outdated(node)) {
        snprintf(
            text, size,
            "stale: the data directory was rolled back, so service changes are ignored. Stop this "
            "node, and start it again when `hivemind members` on another node no longer lists it");
        return HM_STALE;
    }
    if (node->trouble[0]) {
        *conditions |= HM_NODE_IS_PARTITIONED;
        snprintf(text, size, "cut off: %s", node->trouble);
        return HM_NOT_READY;
    }
    /* A role that awaits authorization receives no state, so its cached state stays stale until
     * the role is allowed. */
    HM_LOCAL(hm_buf, roles);
    bool waits = node->phase == HM_PHASE_MEMBER && hm_trust_sync_waits(node, &roles) &&
                 !lacks_only_host_role(node);
    if (node->stale && !waits) {
        snprintf(text, size,
                 "stale: the control plane was recovered; serving the previous state until the new "
                 "state has loaded");
        return HM_NOT_READY;
    }
    if (!waits && is_outside(node, text, size, conditions)) {
        return HM_NOT_READY;
    }
    if (node->control.raft && !hm_raft_has_quorum(node->control.raft, node->now)) {
        describe_lost_quorum(node, text, size);
        return HM_NO_QUORUM;
    }
    if (waits) {
        *conditions |= HM_NODE_NEEDS_ALLOW;
        snprintf(text, size,
                 "%s is waiting for authorization of role%s. On a control node, run: hivemind "
                 "allow %s%s",
                 node->config.name.text, hm_buf_text(&roles), node->config.name.text,
                 hm_buf_text(&roles));
        return HM_NOT_READY;
    }
    if (role) {
        size_t having = hm_members_count_role(&node->view->members, role);
        snprintf(text, size,
                 having ? "not ready: role %s is required, but none of the %zu members with that "
                          "role responds"
                        : "not ready: role %s is required, but no member has it",
                 role, having);
        return HM_NOT_READY;
    }
    if (node->unserved_since && node->now - node->unserved_since >= UNSERVED_MS &&
        !hm_roles_all_serve(node)) {
        snprintf(text, size,
                 "degraded: this node is not serving the latest changes; see the details in "
                 "`hivemind status`");
        return HM_NOT_READY;
    }
    if (!hm_node_is_ready(node) || (node->catalog && !hm_initial_sync_knows_state(node))) {
        if (!describe_claim(node, "not ready:", text, size)) {
            snprintf(text, size, "not ready: the service catalog is still loading");
        }
        return HM_NOT_READY;
    }
    if (!node->has_served && !hm_roles_all_serve(node)) {
        snprintf(
            text, size,
            "not ready: a role is still loading its data; see the details in `hivemind status`");
        return HM_NOT_READY;
    }
    if (count && suspects == count && !node->control.raft) {
        *conditions |= HM_NODE_IS_PARTITIONED;
        snprintf(text, size,
                 "cut off: none of the %zu monitored nodes responds; serving the last known state "
                 "and retrying the nodes listed under `join`",
                 count);
        return HM_NOT_READY;
    }
    describe_healthy(node, suspects, count, text, size, conditions);
    return HM_OK;
}

enum hm_status hm_node_health_summary(struct hm_node *node, char *text, size_t size)
{
    unsigned conditions;
    return hm_health_describe(node, text, size, &conditions);
}
