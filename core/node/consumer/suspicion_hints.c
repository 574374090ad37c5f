/* Suspicion hints report that a member does not respond to its observers. Consumers prefer other
 * instances until the member responds or the control plane decides, for at most HM_HINT_MS. After
 * its decision, the leader marks the member as unresponsive until the removal. */
#include "core/node/catalog/catalog.h"
#include "core/node/consumer/initial_sync.h"
#include "core/node/runtime/io_queue.h"
#include "core/node/runtime/peers.h"

#define SHARES_MAX 8u /* fan-out: consumers that one node notifies */
/* Up to this number of nodes that replicate the records, every observer sends every hint. */
#define FEW_READERS 12u
#define MARK_MS     5000u /* how long a mark lasts; the leader repeats it every second */

/* Forwards a hint to the next `onward` consumers on the ring. These consumers are divided into
 * SHARES_MAX groups, and the first consumer of each group forwards the hint to the rest. No node
 * sends many messages, and a failed consumer affects only its own group. */
static void forward_hint(struct hm_node *node, const struct hm_hint *hint)
{
    size_t all = node->view->members.state_rings.count;
    HM_AUTO_FREE struct hm_peer *peers = hm_alloc(all, sizeof *peers);
    size_t known = hm_peers_consumers(node, &node->id, peers, all);
    size_t count = 0;
    for (size_t i = 0; i < known && count < hint->onward; i++) {
        if (!hm_id_equal(&peers[i].id, &hint->target)) {
            peers[count++] = peers[i];
        }
    }
    size_t shares = count < SHARES_MAX ? count : SHARES_MAX;
    for (size_t i = 0; i < shares; i++) {
        size_t first = count * i / shares;
        struct hm_message message = {.kind = HM_MSG_hint, .hint = *hint};
        message.hint.onward = (uint32_t)(count * (i + 1) / shares - first - 1);
        hm_io_queue_send(node, &peers[first], &message);
    }
}

/* Returns true if the hint is about the host's current boot. The upper half of an incarnation is
 * the boot number, which is also part of the host config's version. Incarnation 0 means that the
 * observer does not know the boot yet. */
static bool is_of_this_boot(const struct hm_node *node, const struct hm_hint *hint)
{
    const struct hm_catalog_host *host = hm_catalog_host(node->catalog, &hint->target);
    uint64_t boot = hint->incarnation >> 32;
    return !host || hint->incarnation == 0 || boot == host->version.boot ||
           (!hint->suspected && boot > host->version.boot);
}

/* Returns true if this node's own hint would tell the consumers nothing new. A consumer can judge
 * that by its catalog, which has received the same hints. */
static bool is_redundant(const struct hm_node *node, const struct hm_hint *hint)
{
    if (!node->is_consumer) {
        return false;
    }
    const struct hm_catalog_host *host = hm_catalog_host(node->catalog, &hint->target);
    return !host || (hint->suspected ? host->suspect_until > node->now + HM_HINT_MS / 2
                                     : !hm_catalog_is_suspect(host));
}

/* Returns true if this node's own hint is worth a datagram to every consumer. With many consumers,
 * the hints of all observers would load overloaded machines further, and cause more suspicions. An
 * observer that has stalled leaves the hint to the other observers. */
static bool is_worth_sending(const struct hm_node *node, const struct hm_hint *hint)
{
    bool is_unreliable = hint->suspected && node->now < node->swim.stalled_until;
    return node->view->members.state_rings.count <= FEW_READERS ||
           !(is_unreliable || is_redundant(node, hint));
}

void hm_suspicion_hints_on_hint(struct hm_node *node, const struct hm_sender *sender,
                                const struct hm_message *message)
{
    bool own = hm_id_equal(&sender->peer.id, &node->id);
    if (!own && (!node->is_consumer || !is_of_this_boot(node, &message->hint))) {
        node->dropped++;
        return;
    }
    if (own && !is_worth_sending(node, &message->hint)) {
        return;
    }
    if (node->is_consumer) {
        hm_catalog_suspect(node->catalog, &message->hint.target,
                           message->hint.suspected ? node->now + HM_HINT_MS : 0);
    }
    if (message->hint.onward) {
        forward_hint(node, &message->hint);
    }
}

/* A node that receives a mark is evidently running, and so ignores a mark on itself. */
void hm_suspicion_hints_on_marks(struct hm_node *node, const struct hm_sender *,
                                 const struct hm_message *message)
{
    const struct hm_unresponsive *marks = &message->unresponsive;
    if (!node->catalog) {
        node->dropped++;
        return;
    }
    HM_EACH(marks->members, marks->members_count, member) {
        if (!hm_id_equal(&member->id, &node->id)) {
            hm_catalog_mark(node->catalog, &member->id, marks->marked ? node->now + MARK_MS : 0);
        }
    }
}
