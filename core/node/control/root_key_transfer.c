#include "core/node/control/root_key_transfer.h"

#include "core/node/runtime/data_directory.h"
#include "core/node/runtime/io_queue.h"
#include "core/node/runtime/trusted_nodes.h"

static bool needs_root_key(const struct hm_node *node)
{
    return node->is_control && !node->gives_up_control &&
           !hm_root_key_is_set(hm_trust_root_key(node));
}

void hm_root_key_transfer_request(struct hm_node *node)
{
    const struct hm_node_with_key *chosen = NULL;
    size_t count = 0;
    if (!needs_root_key(node)) {
        return;
    }
    HM_EACH(hm_trust_nodes(node), hm_trust_count(node), one) {
        bool is_other = !hm_id_is_none(&one->id) && !hm_id_equal(&one->id, &node->id);
        if (one->control && is_other && hm_random_below(&node->random, ++count) == 0) {
            chosen = one;
        }
    }
    if (chosen) {
        hm_io_queue_send(node, &(struct hm_peer){chosen->id, chosen->addr},
                         &HM_MSG(root_key_request, .cluster = node->cluster));
    }
}

void hm_root_key_transfer_on_request(struct hm_node *node, const struct hm_sender *sender,
                                     const struct hm_message *message)
{
    const struct hm_root_key *root = hm_trust_root_key(node);
    /* Until the log is applied, the trusted list may still contain a node that was demoted or
     * revoked. */
    if (node->caught_up && hm_root_key_is_set(root) &&
        message->root_key_request.cluster == node->cluster &&
        hm_trust_is_control(node, &sender->key)) {
        hm_io_queue_send(node, &sender->peer,
                         &HM_MSG(root_key_reply, .seed = {root->secret, HM_KEY_BYTES}));
    }
}

void hm_root_key_transfer_on_reply(struct hm_node *node, const struct hm_sender *sender,
                                   const struct hm_message *message)
{
    HM_LOCAL(hm_root_key, root);
    char text[HM_ROOT_KEY_TEXT_BYTES];
    struct hm_bytes seed = message->root_key_reply.seed;
    if (!needs_root_key(node) || seed.size != HM_KEY_BYTES) {
        return;
    }
    hm_root_key_init(&root, seed.data);
    if (!hm_roots_include(&node->config.roots, &root)) {
        return;
    }
    hm_trust_set_root_key(node, &root);
    hm_root_key_format(&root, text);
    hm_data_save_file(node, HM_NODE_ROOT_KEY_FILE, hm_bytes_of_text(text));
    hm_wipe(text, sizeof text);
    hm_io_queue_log(node, HM_LOG_INFO, "root key received", "from=%s",
                    HM_ADDR_TEXT(&sender->peer.addr));
}

void hm_root_key_transfer_delete(struct hm_node *node)
{
    if (hm_root_key_is_set(hm_trust_root_key(node)) && !node->config.root_key) {
        hm_data_drop_file(node, HM_NODE_ROOT_KEY_FILE);
        hm_io_queue_log(node, HM_LOG_INFO, "root key deleted",
                        "reason=\"this node is not a control node any more\"");
    }
    hm_trust_wipe_root_key(node);
}
