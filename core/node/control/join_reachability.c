/* Tests whether the leader can reach a joiner over UDP and TCP. The leader sends one probe over
 * each transport, and the joiner answers both with datagrams. A response to the UDP probe shows
 * that UDP works in both directions. A response to the TCP probe shows that a stream to the
 * joiner works. */
#include "core/node/control/join_reachability.h"

#include "core/node/runtime/io_queue.h"

#define TRIES      3u
#define TRY_GAP_MS 200u
#define SILENT_MS  5000u /* test timeout; a machine that is booting or runs many nodes is slow */
#define UDP_TIMEOUT_MS 1000u /* timeout for UDP after TCP has worked */
#define WITNESS_MS     2000u /* timeout for the observers' probes of the joiner */

static bool is_healthy(void *context, const struct hm_id *id)
{
    const struct hm_node *node = context;
    return hm_swim_state(&node->swim, id) <= HM_SWIM_STATE_ALIVE;
}

/* Asks the joiner's future observers to probe it. Skips unresponsive and stopping members,
 * because after a power failure most members may be offline. */
static void request_witness_probes(struct hm_node *node, const struct hm_peer *joiner,
                                   uint64_t call, struct hm_joiner_probe *reach)
{
    uint32_t numbers[HM_RINGS_MAX];
    const struct hm_members *members = &node->view->members;
    size_t count =
        hm_rings_observers(&members->rings, &joiner->id, is_healthy, node, numbers, HM_RINGS_MAX);
    reach->witnesses = reach->reached_by = 0;
    for (size_t i = 0; i < count; i++) {
        const struct hm_member *member = hm_members_at(members, numbers[i]);
        if (hm_id_equal(&member->id, &node->id)) {
            reach->reached_by++;
        } else {
            struct hm_message request =
                HM_MSG(witness, .call = call, .joiner = joiner->id, .addr = joiner->addr);
            hm_io_queue_send(node, &(struct hm_peer){member->id, member->addr}, &request);
        }
        reach->witnesses++;
    }
}

static enum hm_reach_result try_witnesses(struct hm_node *node, const struct hm_peer *joiner,
                                          uint64_t call, struct hm_joiner_probe *reach)
{
    if (node->now >= reach->next_at) {
        request_witness_probes(node, joiner, call, reach);
        reach->next_at = node->now + TRY_GAP_MS;
    }
    if (2 * reach->reached_by >= reach->witnesses) {
        reach->was_member = false;
        return HM_REACH_OK;
    }
    return node->now < reach->until ? HM_REACH_OPEN : HM_REACH_NO_WITNESSES;
}

enum hm_reach_result hm_join_reachability_try(struct hm_node *node, const struct hm_peer *joiner,
                                              uint64_t call, struct hm_joiner_probe *reach)
{
    if (reach->until == 0) {
        reach->until = node->now + SILENT_MS;
    }
    if (!reach->requested && !reach->stream) {
        struct hm_message request = HM_MSG(reach_stream, .call = call);
        hm_io_queue_send(node, joiner, &request);
        reach->requested = true;
    }
    if (reach->datagram && reach->stream) {
        return reach->was_member ? try_witnesses(node, joiner, call, reach) : HM_REACH_OK;
    }
    if (node->now >= reach->until) {
        return reach->stream ? HM_REACH_NO_DATAGRAMS : HM_REACH_NO_STREAM;
    }
    if (!reach->datagram && node->now >= reach->next_at) {
        hm_io_queue_send(node, joiner, &HM_MSG(reach_datagram, .call = call));
        reach->next_at = ++reach->tries < TRIES ? node->now + TRY_GAP_MS : HM_NEVER;
    }
    return HM_REACH_OPEN;
}

void hm_join_reachability_note(struct hm_node *node, struct hm_joiner_probe *reach, bool stream)
{
    bool first = stream && !reach->stream;
    bool was_both = reach->datagram && reach->stream;
    reach->datagram = reach->datagram || !stream;
    reach->stream = reach->stream || stream;
    if (reach->datagram && reach->stream) {
        if (!was_both) {
            reach->next_at = node->now;
            reach->until = node->now + WITNESS_MS;
        }
    } else if (first) {
        reach->tries = 0;
        reach->next_at = node->now;
        reach->until = node->now + UDP_TIMEOUT_MS;
    } else if (reach->datagram) {
        reach->next_at = HM_NEVER;
    }
}
