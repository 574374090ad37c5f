/* Transfers the private root key to a node that was promoted to a control node, and deletes the
 * key on a node that is no longer a control node. The file that `control.root_key` specifies is
 * never changed. */
#pragma once

#include "core/node/runtime/node_struct.h"

/* On a control node without the root key, requests the key from a random other control node. The
 * caller repeats this until the key has arrived. */
void hm_root_key_transfer_request(struct hm_node *node);
/* Handle the messages root_key_request and root_key_reply. Both ends must be control nodes. */
void hm_root_key_transfer_on_request(struct hm_node *node, const struct hm_sender *sender,
                                     const struct hm_message *message);
void hm_root_key_transfer_on_reply(struct hm_node *node, const struct hm_sender *sender,
                                   const struct hm_message *message);
/* Removes the root key from memory and from the data directory. */
void hm_root_key_transfer_delete(struct hm_node *node);
