/* Demotes a voter whose configuration no longer has role control. The other nodes may need its
 * vote, and it may have the only copy of a log. The node therefore keeps running as a control
 * node, and its member record shows that it is giving up the role. The leaders of its logs
 * replace it with other control nodes as soon as those have caught up
 * (log_management/voter_selection.c). When no log needs the node, it quarantines its control data
 * and restarts without the role. Several nodes can give up the role concurrently, because the log
 * serializes the changes. */
#include "core/node/cluster_repair/cluster_repair.h"

#include "core/node/log_management/named_logs.h"
#include "core/node/runtime/io_queue.h"
#include "core/node/runtime/outgoing_requests.h"

#define CHECK_INTERVAL_MS 1000u

struct hm_voter_demotion {
    hm_ms next_check_at;
};

/* Queries the leader, because a node that was removed from the voters while it was stopped
 * cannot see the removal in its own log. That log may not even list any node that still exists,
 * if all control nodes were replaced meanwhile. The query therefore also goes to an address
 * from the file `identity` or under `join`. */
static void query_leader(struct hm_node *node)
{
    if (!node->gives_up_control || hm_node_is_leader(node) ||
        node->now < node->voter_demotion->next_check_at) {
        return;
    }
    struct hm_message request = HM_MSG(control_query);
    node->voter_demotion->next_check_at = node->now + CHECK_INTERVAL_MS;
    hm_outgoing_query(node, HM_CALL_CONTROL, 0, node->now + CHECK_INTERVAL_MS, &request);
    size_t count = node->known_count + node->config.join_count;
    if (count) {
        size_t at = (size_t)hm_random_below(&node->random, count);
        const struct hm_addr *addr =
            at < node->known_count ? &node->known[at] : &node->config.join[at - node->known_count];
        hm_io_queue_send(node, &(struct hm_peer){.addr = *addr}, &request);
    }
}

static hm_ms next_query(const struct hm_node *node)
{
    bool must_query = node->gives_up_control && !hm_node_is_leader(node);
    return must_query ? node->voter_demotion->next_check_at : HM_NEVER;
}

/* Returns true if this node still participates in a named log. A log without a quorum is
 * ignored, because it may have removed this node long ago. */
static bool is_in_named_log(const struct hm_node *node)
{
    return HM_FIND(hm_named_logs_all(node), hm_named_logs_count(node), named,
                   hm_raft_voter((*named)->selection.raft, &node->id) &&
                       hm_raft_has_quorum((*named)->selection.raft, node->now));
}

void hm_voter_demotion_answered(struct hm_node *node, struct hm_call *call,
                                const struct hm_message *message)
{
    const struct hm_control_reply *reply = &message->control_reply;
    hm_calls_remove(&node->calls, call->id);
    if (message->kind != HM_MSG_control_reply) {
        return;
    }
    bool is_of_leader = HM_FIND(reply->nodes, reply->nodes_count, one, one->leads && one->known);
    bool is_removed = is_of_leader && !HM_FIND(reply->nodes, reply->nodes_count, one,
                                               hm_id_equal(&one->id, &node->id));
    if (node->gives_up_control && node->phase == HM_PHASE_MEMBER && is_removed &&
        !is_in_named_log(node)) {
        hm_io_queue_log(node, HM_LOG_INFO, "control role removed",
                        "next=\"quarantining the control data and restarting without the role\"");
        node->stop_status = HM_STALE;
        node->callbacks->stops(node, node->now);
    }
}

const struct hm_subsystem hm_subsystem_voter_demotion = {.size = sizeof(struct hm_voter_demotion),
                                                         .phases = HM_IN(MEMBER),
                                                         .needs = HM_NEEDS_LOG,
                                                         .tick = query_leader,
                                                         .deadline = next_query};
