/* Clone detection. If a joining node has the id of a member at another address, the leader asks
 * the process at the old address whether it sent the join. A machine that was cloned with its
 * disk must not replace the original, but a machine whose address has changed must retain its
 * membership. */
#include "core/node/cluster_repair/cluster_repair.h"

#include "core/node/runtime/io_queue.h"
#include "core/node/runtime/trusted_nodes.h"
#include "core/wire/legacy_phrases.h"

#include <stdio.h>

#define QUERY_GAP_MS 200u
#define SILENT_MS    1000u /* the time that it takes to declare an unresponsive member failed */

bool hm_clone_detection_is_allowed(struct hm_node *node, const struct hm_peer *joiner,
                                   uint64_t call, struct hm_former_address *former_address)
{
    const struct hm_member *member = hm_members_find(&node->view->members, &joiner->id);
    if (!member || hm_addr_equal(&member->addr, &joiner->addr)) {
        return true;
    }
    if (!hm_addr_equal(&member->addr, &former_address->addr)) {
        *former_address =
            (struct hm_former_address){.addr = member->addr, .until = node->now + SILENT_MS};
    }
    if (former_address->moved || node->now >= former_address->until) {
        return true;
    }
    if (node->now >= former_address->next_at) {
        struct hm_peer former = {member->id, member->addr};
        if (!former_address->is_claimed) {
            former_address->call = call;
        }
        struct hm_message request = HM_MSG(moved_query, .call = former_address->call);
        former_address->next_at = node->now + QUERY_GAP_MS;
        hm_io_queue_send(node, &former, &request);
    }
    return false;
}

bool hm_clone_detection_is_proved(struct hm_node *node, struct hm_former_address *former_address)
{
    if (former_address->is_claimed) {
        return true;
    }
    former_address->is_claimed = true;
    former_address->call =
        hm_trust_secret_number(node) | UINT64_C(1) << 63; /* no join has such a call id */
    former_address->next_at = node->now;
    former_address->until = node->now + SILENT_MS;
    return false;
}

void hm_clone_detection_text(const struct hm_addr *original, char text[HM_CLONE_TEXT_BYTES])
{
    snprintf(text, HM_CLONE_TEXT_BYTES, HM_PHRASE_CLONE_OF, HM_ADDR_TEXT(original));
}
