/* Handles `hivemind control status`: the voters and learners, their replication progress, and
 * the log and disk of the responding node. */
#include "core/node/control/control_status.h"

#include "core/node/cluster_repair/cluster_repair.h"
#include "core/node/control/cluster_bootstrap.h"
#include "core/node/runtime/data_directory.h"
#include "core/node/runtime/generation.h"
#include "core/node/runtime/incoming_requests.h"
#include "core/node/runtime/outgoing_requests.h"

#include <stdio.h>
#include <string.h>

const char *hm_control_status_disk_text(const struct hm_node *node)
{
    if (hm_data_hung_seconds(node)) {
        return "not responding";
    }
    return node->config.durable ? hm_status_text(node->disk_failure) : "memory only";
}

uint64_t hm_control_status_counter(const struct hm_node *node, const char *name)
{
    const struct hm_node_counter *found = HM_FIND(node->config.counters, node->config.counter_count,
                                                  counter, strcmp(counter->name, name) == 0);
    return found ? *found->value : 0;
}

struct hm_control_node hm_control_status_voter(const struct hm_node *node,
                                               const struct hm_voter *voter)
{
    const struct hm_raft *raft = node->control.raft;
    const struct hm_member *member = hm_members_find(&node->view->members, &voter->id);
    struct hm_id leader = hm_raft_leader(raft);
    struct hm_lost_voter lost = {0};
    hm_lost_voters_find(node, &voter->id, &lost);
    struct hm_control_node out = {.id = voter->id,
                                  .name = member ? member->name : lost.name,
                                  .addr = voter->addr,
                                  .voting = voter->voting,
                                  .leads = hm_id_equal(&leader, &voter->id)};
    if (hm_id_equal(&voter->id, &node->id) && hm_node_is_leader(node)) {
        out.known = out.responsive = true;
        out.match = hm_raft_last_index(raft);
    } else {
        out.known = hm_raft_progress(raft, node->now, &voter->id, &out.match, &out.responsive);
    }
    out.lag = out.known ? hm_raft_last_index(raft) - out.match : 0;
    return out;
}

/* Returns true if the query should be forwarded to the leader, which alone knows the replication
 * progress. Without a quorum, this node responds itself. */
static bool needs_leader(struct hm_node *node, const struct hm_control_query *query)
{
    const struct hm_raft *raft = node->control.raft;
    if (query->local || node->phase == HM_PHASE_FENCED) {
        return false;
    }
    return !raft || (!hm_node_is_leader(node) && hm_raft_has_quorum(raft, node->now));
}

static enum hm_status write_summary(const struct hm_node *node,
                                    const struct hm_control_reply *reply, char *text, size_t size)
{
    size_t voting = HM_SUM(reply->nodes, reply->nodes_count, one, one->voting);
    size_t silent = HM_SUM(reply->nodes, reply->nodes_count, one,
                           one->voting && one->known && !one->responsive);
    if (node->phase == HM_PHASE_FENCED) {
        snprintf(text, size, "fenced: %s", hm_generation_fence_text());
        return HM_STALE;
    }
    if (hm_cluster_bootstrap_status_text(node, text, size)) {
        return HM_NO_QUORUM;
    }
    if (voting == 0) {
        snprintf(text, size,
                 "%s is not a member yet: no node listed under `join` has admitted it to a cluster",
                 node->config.name.text);
        return HM_NO_QUORUM;
    }
    bool has_quorum = hm_raft_has_quorum(node->control.raft, node->now);
    if (!has_quorum && hm_data_disk_has_failed(node)) {
        snprintf(text, size,
                 "degraded: %s cannot write to its disk and does not vote until it can: check the "
                 "quorum on another control node",
                 node->config.name.text);
        return HM_NO_QUORUM;
    }
    if (!has_quorum) {
        HM_LOCAL(hm_buf, revoked);
        hm_lost_voters_put_revoked(node, &revoked);
        snprintf(text, size,
                 "degraded: no quorum: %s cannot reach a majority of the %zu voters; %sno changes "
                 "can be committed until a majority is available",
                 node->config.name.text, voting, hm_buf_text(&revoked));
        return HM_NO_QUORUM;
    }
    /* A leader with a hung disk stays in office, but the other voters must form the majority. */
    if (hm_data_hung_seconds(node) && hm_node_is_leader(node) &&
        voting - silent - 1 <= voting / 2) {
        snprintf(text, size,
                 "degraded: no quorum: the disk of %s does not respond, and no changes can be "
                 "committed without that node: repair the disk",
                 node->config.name.text);
        return HM_NO_QUORUM;
    }
    char lost[400];
    bool warns = hm_lost_voters_text(node, lost, sizeof lost);
    int used =
        snprintf(text, size, "quorum available with %zu voter%s", voting, voting == 1 ? "" : "s");
    if (silent) {
        used += snprintf(text + used, size - (size_t)used, ", %zu of them unreachable", silent);
    }
    if (hm_data_hung_seconds(node)) {
        used += snprintf(text + used, size - (size_t)used, "; the disk of %s does not respond",
                         node->config.name.text);
    }
    if (warns) {
        snprintf(text + used, size - (size_t)used, "; %s", lost);
    }
    return HM_OK;
}

void hm_control_status_on_query(struct hm_node *node, const struct hm_request *request)
{
    const struct hm_control_query *query = &request->message->control_query;
    if (!node->control.raft && query->local) {
        hm_incoming_answer_status(node, request->token, HM_NOT_FOUND,
                                  "node %s is not a control node: run the command without --local",
                                  node->config.name.text);
        return;
    }
    if (needs_leader(node, query)) {
        hm_outgoing_forward(node, request->token, request->message);
        return;
    }
    const struct hm_raft *raft = node->control.raft;
    struct hm_control_node nodes[HM_RAFT_VOTERS_MAX];
    char text[1024];
    size_t count;
    const struct hm_voter *voters = hm_raft_voters(raft, &count);
    struct hm_message message = HM_MSG(
        control_reply, .reporter = node->config.name, .epoch = node->view->epoch,
        .index = node->view->index, .term = hm_raft_term(raft), .last = hm_raft_last_index(raft),
        .commit = hm_raft_commit(raft), .applied = hm_participant_applied(node->control.log),
        .snapshot = hm_raft_snapshot_index(raft),
        .journal_bytes = hm_logs_journal_bytes(node->control.logs),
        .disk = hm_bytes_of_text(hm_control_status_disk_text(node)),
        .sync_p50_us = hm_control_status_counter(node, HM_NODE_SYNC_P50),
        .sync_p99_us = hm_control_status_counter(node, HM_NODE_SYNC_P99), .nodes = nodes,
        .nodes_count = (uint32_t)count);
    for (size_t i = 0; i < count; i++) {
        nodes[i] = hm_control_status_voter(node, &voters[i]);
    }
    struct hm_control_reply *reply = &message.control_reply;
    reply->status = (uint16_t)write_summary(node, reply, text, sizeof text);
    reply->verdict = hm_bytes_of_text(text);
    hm_incoming_answer(node, request->token, &message);
}
