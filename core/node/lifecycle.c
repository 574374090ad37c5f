/* The lifecycle of a started node: input, ticks, output, phase transitions and shutdown. */
#include "core/node/consumer/initial_sync.h"
#include "core/node/consumer/state_cache.h"
#include "core/node/control/cluster_bootstrap.h"
#include "core/node/dispatch.h"
#include "core/node/host/local_services.h"
#include "core/node/log_management/named_logs.h"
#include "core/node/member/joining/joining.h"
#include "core/node/member/known_members.h"
#include "core/node/member/membership.h"
#include "core/node/runtime/data_directory.h"
#include "core/node/runtime/generation.h"
#include "core/node/runtime/io_queue.h"
#include "core/node/runtime/node_struct.h"
#include "core/node/runtime/outgoing_requests.h"
#include "core/node/runtime/peers.h"
#include "core/node/runtime/phase.h"
#include "core/node/subsystems.h"

#include <stdio.h>
#include <string.h>

#define STOP_MS  150u  /* time to flush the queues, and to transfer leadership */
#define WRITE_MS 3000u /* how long a stopping node retries writes to a failing disk */

/* ---- input ---- */

void hm_node_stream_up(struct hm_node *node, hm_ms now, const struct hm_addr *addr)
{
    node->now = now;
    if (!hm_addr_same_ip(addr, &node->config.addr)) {
        /* Ignore peers on this machine, such as the nginx node. */
        hm_joining_connected(node);
    }
}

void hm_node_stream_down(struct hm_node *node, hm_ms now, const struct hm_addr *addr,
                         enum hm_status why)
{
    node->now = now;
    if (why == HM_UNREACHABLE) {
        hm_joining_unreachable(node);
    }
    if (why == HM_IO || why == HM_UNREACHABLE || why == HM_BUSY) {
        hm_subsystems_stream_down(node, addr);
    } else if (why == HM_UNSEALED) {
        hm_joining_unsealed(node, addr);
    }
    node->has_input = true;
}

void hm_node_stream_progress(struct hm_node *node, hm_ms now, const struct hm_addr *addr)
{
    node->now = now;
    hm_outgoing_stream_progress(node, addr);
    hm_initial_sync_stream_progress(node, addr);
}

void hm_node_refused(struct hm_node *node, hm_ms now, const struct hm_addr *addr)
{
    node->now = now;
    hm_subsystems_refused(node, addr);
    node->has_input = true;
}

void hm_node_disk_done(struct hm_node *node, hm_ms now, uint64_t number, enum hm_status status)
{
    node->now = now;
    hm_data_on_disk_done(node, number, status);
    node->has_input = true;
}

void hm_node_set_wall(struct hm_node *node, hm_ms now, uint64_t wall_ms)
{
    node->now = now;
    node->wall_offset = wall_ms - now;
    if (node->control.logs) {
        hm_logs_set_wall(node->control.logs, now, wall_ms);
    }
}

void hm_node_set_log_level(struct hm_node *node, enum hm_log_level level)
{
    node->log_level = level;
}

void hm_node_set_trouble(struct hm_node *node, const char *trouble)
{
    snprintf(node->trouble, sizeof node->trouble, "%s", trouble ? trouble : "");
}

void hm_node_set_join(struct hm_node *node, const struct hm_addr *join, const uint8_t *entries,
                      size_t count, size_t missing)
{
    node->config.join_count = hm_min(count, HM_NODE_JOIN_MAX);
    memcpy(node->config.join, join, node->config.join_count * sizeof *join);
    memcpy(node->config.join_entry, entries, node->config.join_count * sizeof *entries);
    node->config.join_missing = missing;
}

void hm_node_stop(struct hm_node *node, hm_ms now)
{
    node->now = now;
    if (node->phase >= HM_PHASE_STOPPING) {
        return;
    }
    hm_io_queue_log(node, HM_LOG_INFO, "stopping", "name=%s", node->config.name.text);
    bool is_member = node->phase == HM_PHASE_MEMBER;
    if (is_member) {
        hm_data_save_identity(node); /* includes the addresses to contact after the restart */
        hm_state_cache_write(node);
        hm_membership_notify_stopping(node);
        if (node->control.raft) {
            hm_named_logs_persist_commits(node);
        }
        if (hm_node_is_leader(node) && hm_raft_transfer(node->control.raft, now, NULL) != HM_OK) {
            hm_io_queue_log(node, HM_LOG_DEBUG, "leadership not transferred",
                            "reason=\"no eligible voter\"");
        }
        hm_named_logs_hand_over(node);
    }
    hm_phase_end(node, HM_PHASE_STOPPING, node->stop_status, now + (is_member ? STOP_MS : 0),
                 "stop requested");
    node->has_input = true;
}

/* ---- phases, ticks and output ---- */

/* Returns true if this voter's address differs from its address in the log. The other nodes send
 * to the address in the log, so this node receives nothing until it joins with the new address.
 * A sole voter queries the old address to check whether it is a clone of the machine there. */
static bool has_moved(const struct hm_node *node)
{
    const struct hm_voter *own = hm_raft_voter(node->control.raft, &node->id);
    return own && !hm_addr_is_none(&own->addr) && !hm_addr_equal(&own->addr, &node->config.addr);
}

/* Leaves phase IDENTIFYING to bootstrap, join or resume as a member. The identity is durable at
 * this point, so no later start can reuse the boot number. */
static void end_identifying(struct hm_node *node)
{
    const struct hm_control *control = &node->control;
    bool has_log = control->raft && (hm_raft_last_index(control->raft) > 0 ||
                                     hm_raft_snapshot_index(control->raft) > 0);
    if (has_log && node->generation_seen) {
        hm_io_queue_log(node, HM_LOG_ERROR, "fenced", "reason=\"%s\"", hm_generation_fence_text());
        hm_phase_enter(node, HM_PHASE_FENCED, "fenced before the restart");
        return;
    }
    if (has_log && node->cluster) {
        hm_joining_become_member(node);
        if (has_moved(node)) {
            hm_phase_enter(node, HM_PHASE_JOINING, "address changed");
        }
        return;
    }
    if (has_log && hm_peers_is_only_voter(node)) {
        /* The node stopped while it was bootstrapping a cluster. If the log already contains the
         * cluster, the log rejects the second bootstrap entry. Otherwise the cluster is
         * bootstrapped now. */
        hm_cluster_bootstrap_continue(node);
        return;
    }
    /* If the node has a log but no cluster id, it stopped during its admission. */
    hm_phase_enter(node, HM_PHASE_JOINING, "identified");
    hm_cluster_bootstrap_begin(node);
}

/* Returns true if a stopping node should abandon its unwritten files. It does so after the disk
 * has failed for 3 s, because a full disk may stay full for a long time. The node waits for a
 * disk that is merely slow. */
static bool should_abandon_files(struct hm_node *node)
{
    if (node->disk_failure == HM_OK || node->now < node->stop_at + WRITE_MS) {
        return false;
    }
    hm_data_log_unwritten_files(node);
    if (node->stop_status == HM_OK) {
        node->stop_status = node->disk_failure;
    }
    return true;
}

/* Returns true if the node may start although it cannot persist its identity. That is safe
 * outside the control plane, because such a node has made no votes or promises. The only
 * requirement is that the next start gets a different boot number. This holds when the clock has
 * passed the current boot number, or when the node has no stored identity and so would get a new
 * id. */
static bool may_start_without_persisting(const struct hm_node *node)
{
    uint64_t wall_s = (node->now + node->wall_offset) / 1000;
    bool is_unique = node->boot_before == 0 || (node->config.boot_min && wall_s > node->boot);
    return !node->is_control && node->disk_failure != HM_OK && is_unique;
}

/* Returns true if the files that this phase waits for are durable, or if the node may continue
 * without them. */
static bool may_continue(struct hm_node *node)
{
    if (hm_data_files_are_durable(node)) {
        return true;
    }
    if (!may_start_without_persisting(node)) {
        return false;
    }
    if (!node->boot_is_durable) {
        hm_io_queue_log(node, HM_LOG_WARN, "running without persistence",
                        "reason=\"%s\" consequence=\"recent changes would be lost in a restart\"",
                        hm_status_text(node->disk_failure));
    }
    return true;
}

static void step_phase(struct hm_node *node)
{
    bool waits = node->phase == HM_PHASE_IDENTIFYING || node->phase == HM_PHASE_ADOPTING;
    bool should_continue = waits && may_continue(node);
    node->boot_is_durable =
        node->boot_is_durable || should_continue || hm_data_files_are_durable(node);
    if (node->phase == HM_PHASE_IDENTIFYING && should_continue) {
        end_identifying(node);
    } else if (node->phase == HM_PHASE_ADOPTING && should_continue) {
        hm_joining_become_member(node);
        hm_local_services_republish(node);
    }
    bool ends = node->phase == HM_PHASE_STOPPING || node->phase == HM_PHASE_LEAVING;
    bool may_stop = ends && node->now >= node->stop_at && !hm_data_copy_is_in_flight(node);
    if (may_stop && (hm_data_files_are_durable(node) || should_abandon_files(node))) {
        hm_phase_enter(node, HM_PHASE_STOPPED, "done");
    }
}

static void pump_node(struct hm_node *node)
{
    if (node->phase == HM_PHASE_NEW) {
        return;
    }
    do {
        hm_dispatch_local_messages(node);
        step_phase(node);
        hm_subsystems_pump(node);
    } while (node->local_messages.size || hm_known_members_has_changes(node));
    hm_subsystems_settle(node);
}

bool hm_node_output(struct hm_node *node, struct hm_io_action *out)
{
    if (hm_io_queue_next(node, out)) {
        return true;
    }
    if (node->has_input) {
        node->has_input = false;
        pump_node(node);
    }
    return hm_io_queue_next(node, out);
}

void hm_node_tick(struct hm_node *node, hm_ms now)
{
    node->now = now;
    hm_subsystems_tick(node);
    node->has_input = true;
}

hm_ms hm_node_deadline(const struct hm_node *node)
{
    /* After `stop_at`, the node waits only for the disk, which reports through
     * hm_node_disk_done(). */
    hm_ms stop_at = node->stop_at > node->now ? node->stop_at : HM_NEVER;
    return hm_min(hm_subsystems_deadline(node), stop_at);
}

/* ---- accessors ---- */

const struct hm_view *hm_node_view(const struct hm_node *node)
{
    return node->view;
}

const struct hm_catalog *hm_node_catalog(const struct hm_node *node)
{
    return node->catalog;
}

bool hm_node_has_cluster(const struct hm_node *node)
{
    return node->cluster != 0;
}

struct hm_id hm_node_id(const struct hm_node *node)
{
    return node->id;
}
