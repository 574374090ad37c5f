/* Deterministic keys and tokens for the tests that run nodes in their own process. */
#pragma once

#include "core/base/assert.h"
#include "core/base/hash.h"
#include "core/node/node.h"
#include "core/node/runtime/envelope.h"
#include "core/service/name_list.h"

#include <string.h>

/* The root key of every test cluster. */
static inline const struct hm_root_key *test_root(void)
{
    static struct hm_root_key root;
    if (!hm_root_key_is_set(&root)) {
        hm_root_key_init(&root, (const uint8_t[HM_KEY_BYTES]){'r', 'o', 'o', 't'});
    }
    return &root;
}

/* Pins the root key in a configuration, as the cluster key file does. */
static inline void pin_test_root(struct hm_node_config *config)
{
    memcpy(config->roots.keys[0], test_root()->public_key, HM_PUBLIC_KEY_BYTES);
}

/* Gives the private root key to a node, as `control.root_key` does. */
static inline void give_root_key(struct hm_node_config *config)
{
    pin_test_root(config);
    config->root_key = test_root();
}

/* Gives a control node the root key, and any other node an offline token for its name and roles.
 * The token has the name list `names`, and is stored in `token`, which must be valid until the node
 * has started. */
static inline void give_restricted_credentials(struct hm_node_config *config, uint64_t issued_ms,
                                               const char *names, struct hm_token *token)
{
    struct hm_label roles[HM_NODE_ROLES_MAX];
    struct hm_token_terms terms = {
        .issued_ms = issued_ms, .until_ms = INT64_MAX, .name = config->name, .roles = roles};
    uint8_t seed[HM_TOKEN_SEED_BYTES] = {0};
    uint64_t unique = hm_hash(issued_ms, hm_name_bytes(&config->name));
    pin_test_root(config);
    config->root_key = NULL;
    config->token = NULL;
    HM_EACH(config->roles, config->role_count, role) {
        if (hm_name_is(role, "control")) {
            give_root_key(config);
            return;
        }
        roles[terms.roles_count++].name = *role;
    }
    memcpy(seed, &unique, sizeof unique);
    hm_token_issue(test_root(), &terms, hm_bytes_of_text(names), seed, token);
    config->token = token;
}

/* The same without a name list. */
static inline void give_credentials(struct hm_node_config *config, uint64_t issued_ms,
                                    struct hm_token *token)
{
    give_restricted_credentials(config, issued_ms, HM_NAMES_ANY, token);
}

/* The key of a peer that a test plays. */
static inline const struct hm_node_key *peer_key(uint8_t number)
{
    static struct hm_node_key keys[UINT8_MAX + 1];
    if (hm_id_is_none(&keys[number].id)) {
        hm_node_key_init(&keys[number], (const uint8_t[HM_KEY_BYTES]){'p', number});
    }
    return &keys[number];
}

/* The node id of that peer. Its first byte is `number`. */
static inline struct hm_id peer_id(uint8_t number)
{
    return hm_node_key_name(peer_key(number), (struct hm_id){{number}});
}

/* Passes a frame to a node as the transport does: a stream is signed with the key of the sender,
 * whose id begins the payload. */
static inline void receive_frame(struct hm_node *node, hm_ms now, const struct hm_addr *from,
                                 bool is_stream, uint64_t cluster, struct hm_bytes payload)
{
    struct hm_id sender;
    HM_ASSERT(payload.size >= sizeof sender.bytes);
    memcpy(sender.bytes, payload.data, sizeof sender.bytes);
    struct hm_id key = hm_key_id_in(&sender);
    if (is_stream) {
        hm_node_receive_signed(node, now, from, &key, cluster, payload);
    } else {
        hm_node_receive(node, now, from, false, cluster, payload);
    }
}

/* The leader tests whether it can reach a joining node with a secret call number, which the reply
 * must repeat. Stores that number in `call` if the output `action` contains such a test. */
static inline void note_reach_call(const struct hm_io_action *action, uint64_t *call)
{
    HM_LOCAL(hm_arena, arena);
    struct hm_reader in = hm_reader_of(action->bytes);
    struct hm_peer sender;
    struct hm_message message;
    if (action->kind != HM_IO_ACTION_SEND || !action->stream || !hm_envelope_get(&in, &sender)) {
        return;
    }
    while (hm_reader_left(&in) && hm_message_decode(&in, &arena, &message) == HM_OK) {
        if (message.kind == HM_MSG_reach_stream) {
            *call = message.reach_stream.call;
        }
    }
}
