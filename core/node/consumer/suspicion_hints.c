/* Hints of suspicion: a member does not answer whoever watches it. Consumers prefer other
 * instances until it answers or the control plane decides, at most for HM_HINT_MS. */
#include "core/node/catalog/catalog.h"
#include "core/node/consumer/first_copy.h"
#include "core/node/shared/act_queue.h"
#include "core/node/shared/peers.h"

#define SHARES_MAX 8u /* consumers that one node tells */

/* Forwards a hint to the next `onward` consumers on the ring. They are divided into SHARES_MAX
 * shares, and the first consumer of each share forwards it to the rest. So no node sends many
 * messages, and a consumer that is down hides the hint from its share alone. */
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
        hm_act_send(node, &peers[first], &message);
    }
}

/* Is the hint about the current boot of the host? The upper half of an incarnation is the boot,
 * which the version of the host's config has, too. 0: the observer does not know it yet. */
static bool is_of_this_boot(const struct hm_node *node, const struct hm_hint *hint)
{
    const struct hm_catalog_host *host = hm_catalog_host(node->catalog, &hint->target);
    uint64_t boot = hint->incarnation >> 32;
    return !host || hint->incarnation == 0 || boot == host->version.boot ||
           (!hint->suspected && boot > host->version.boot);
}

void hm_suspicion_hints_on_hint(struct hm_node *node, const struct hm_sender *sender,
                                const struct hm_message *message)
{
    bool own = hm_id_equal(&sender->peer.id, &node->id);
    if (!own && (!node->consumes || !is_of_this_boot(node, &message->hint))) {
        node->dropped++;
        return;
    }
    if (node->consumes) {
        hm_catalog_suspect(node->catalog, &message->hint.target,
                           message->hint.suspected ? node->now + HM_HINT_MS : 0);
    }
    if (message->hint.onward) {
        forward_hint(node, &message->hint);
    }
}
