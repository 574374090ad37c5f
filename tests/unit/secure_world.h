/* A cluster of seven nodes (node_cluster.h), and an attacker who has the cluster key. The attacker
 * chooses the id and the source address of each frame, but can sign only with its own keys. */
#pragma once

#include "core/crypto/signatures.h"
#include "core/node/member/joining/joining.h"
#include "core/node/runtime/envelope.h"
#include "core/node/runtime/peers.h"
#include "core/node/runtime/trusted_nodes.h"
#include "core/state/authorization/authorization.h"
#include "core/state/authorization/join_token_rules.h"
#include "core/wire/limits.h"
#include "tests/node_inside.h"
#include "tests/unit/node_cluster.h"
#include "tests/unit/test.h"

#include <string.h>

#define DNS       3u
#define OTHER_DNS 4u
#define HOST      5u               /* the attacker's host */
#define OTHER     6u               /* another host */
#define OUTSIDE   (NODES_MAX - 1u) /* an address that no node has */

/* The sender of a frame, as the receiver sees it. */
struct voice {
    struct hm_id id;
    struct hm_id key; /* none: the stream is not signed */
    struct hm_addr addr;
    bool by_datagram;
};

static inline struct hm_id id_of(const struct cluster *cluster, size_t number)
{
    return cluster->nodes[number]->id;
}

static inline const struct hm_node_key *key_of(const struct cluster *cluster, size_t number)
{
    return hm_node_own_key(cluster->nodes[number]);
}

static inline struct voice voice_of(const struct cluster *cluster, size_t number)
{
    return (struct voice){id_of(cluster, number), key_of(cluster, number)->id, addr_of(number)};
}

/* Returns a sender with the ID and address of member `as`, and the key of the attacker's host. */
static inline struct voice in_name_of(const struct cluster *cluster, size_t as)
{
    return (struct voice){id_of(cluster, as), key_of(cluster, HOST)->id, addr_of(as)};
}

/* A key that no node has. */
static inline struct hm_node_key new_key(uint16_t number)
{
    struct hm_node_key key;
    hm_node_key_init(&key, (uint8_t[HM_KEY_BYTES]){0xff, (uint8_t)number, (uint8_t)(number >> 8)});
    return key;
}

static inline struct voice unknown_peer(uint16_t number)
{
    struct hm_node_key key = new_key(number);
    return (struct voice){hm_node_key_name(&key, (struct hm_id){{1}}), key.id, addr_of(OUTSIDE)};
}

/* Sends a message, and `next` in the same frame unless `next` is NULL. */
static inline void say_both(struct cluster *cluster, size_t to, struct voice from,
                            const struct hm_message *message, const struct hm_message *next)
{
    HM_LOCAL(hm_buf, payload);
    struct hm_node *node = cluster->nodes[to];
    hm_buf_append(&payload, from.id.bytes, sizeof from.id.bytes);
    hm_put_u8(&payload, from.by_datagram ? 0 : 4);
    if (!from.by_datagram) {
        hm_buf_append(&payload, from.addr.ip, 4);
        hm_put_varint(&payload, from.addr.port);
    }
    hm_message_encode(&payload, message);
    if (next) {
        hm_message_encode(&payload, next);
    }
    if (from.by_datagram || hm_id_is_none(&from.key)) {
        hm_node_receive(node, cluster->now, &from.addr, !from.by_datagram, cluster->cluster_ids[to],
                        hm_buf_view(&payload));
    } else {
        hm_node_receive_signed(node, cluster->now, &from.addr, &from.key, cluster->cluster_ids[to],
                               hm_buf_view(&payload));
    }
    drain(cluster, to);
}

static inline void say(struct cluster *cluster, size_t to, struct voice from,
                       const struct hm_message *message)
{
    say_both(cluster, to, from, message, NULL);
}

static inline void submit(struct cluster *cluster, size_t to, struct voice from,
                          struct hm_id session, const struct hm_message *request)
{
    HM_LOCAL(hm_buf, body);
    hm_message_encode(&body, request);
    say(cluster, to, from,
        &HM_MSG(submit, .call = 1, .session = session, .request = hm_buf_view(&body)));
}

static inline const struct hm_view *view_of(const struct cluster *cluster, size_t number)
{
    return hm_node_view(cluster->nodes[number]);
}

/* The event that node `to` expects next in a feed, with its body in `body`. */
static inline struct hm_event next_event(const struct cluster *cluster, size_t to, uint8_t feed,
                                         const struct hm_message *message, struct hm_buf *body)
{
    const struct hm_view *view = view_of(cluster, to);
    hm_message_encode(body, message);
    return (struct hm_event){.index = hm_max(view->index + 1, FORGED_INDEX),
                             .epoch = view->epoch,
                             .members_position = feed ? 0 : view->members_position + 1,
                             .state_position = feed ? view->state_position + 1 : 0,
                             .body = hm_buf_view(body)};
}

/* Gives a node a false view, as another consumer can while no control node responds. As a
 * shortcut, the event has a control node's signature. */
static inline void mislead(struct cluster *cluster, size_t to, struct voice from, uint8_t feed,
                           const struct hm_message *message)
{
    HM_LOCAL(hm_buf, body);
    HM_LOCAL(hm_buf, signed_body);
    struct hm_event event = next_event(cluster, to, feed, message, &body);
    event = hm_event_sign(key_of(cluster, 0), cluster->nodes[to]->cluster, &event, &signed_body);
    say(cluster, to, from, &HM_MSG(feed_event, .feed = feed, .event = event));
}

/* Encodes an empty config with the highest possible version into `bytes`. The config is unsigned
 * if `signer` is NULL. */
static inline struct hm_host_state last_config(const struct cluster *cluster, struct hm_id host,
                                               const struct hm_node_key *signer,
                                               struct hm_buf *bytes)
{
    HM_LOCAL(hm_buf, config);
    hm_message_encode(signer ? &config : bytes, &HM_MSG(host_config));
    struct hm_host_state state = {host, {INT64_MAX, 1}, hm_buf_view(signer ? &config : bytes)};
    return signer ? hm_host_state_sign(signer, cluster->nodes[0]->cluster, &state, bytes) : state;
}

static inline bool serves_last_config(const struct cluster *cluster, size_t number,
                                      struct hm_id host)
{
    const struct hm_catalog_host *known = hm_catalog_host(cluster->nodes[number]->catalog, &host);
    return known && known->version.boot == INT64_MAX;
}

/* Returns the leader's entry for a member, or NULL if the node is not a member. */
static inline const struct hm_member *member_with(const struct cluster *cluster, struct hm_id id)
{
    return hm_members_find(&view_of(cluster, leader_of(cluster))->members, &id);
}

/* Returns true if the key has a valid authorization for this role, or for any role if `role` is
 * NULL. */
static inline bool is_permitted(const struct cluster *cluster, struct hm_id key, const char *role)
{
    HM_LOCAL(hm_arena, arena);
    struct hm_authorization authorization;
    return hm_authorization_of_key(view_of(cluster, leader_of(cluster)), &key, &arena,
                                   &authorization) &&
           !authorization.revoked &&
           (!role || hm_roles_have(authorization.roles, authorization.roles_count, role));
}

static inline struct hm_message join_of(const struct cluster *cluster, struct voice who,
                                        const char *name, struct hm_label *role)
{
    return HM_MSG(join, .call = 1, .cluster = view_of(cluster, DNS)->cluster,
                  .member = {.id = who.id,
                             .name = hm_name_of(name),
                             .addr = who.addr,
                             .roles = role,
                             .roles_count = 1,
                             .boot = 1,
                             .feature = HM_FEATURE_LEVEL});
}

/* Sends a command to the leader; `role` may be NULL. The caller must wait for the response. */
static inline void command(struct cluster *cluster, uint8_t what, const char *name,
                           const char *role)
{
    struct hm_label label = {hm_name_of(role ? role : "")};
    send_command(cluster, leader_of(cluster),
                 &HM_MSG(key_command, .what = what, .name = hm_name_of(name), .roles = &label,
                         .roles_count = role != NULL, .timeout_ms = 5000));
}

/* Returns true if a node sends unrestricted data to the peer with this ID and key. */
static inline bool gets_unrestricted_data(const struct hm_node *node, const struct hm_id *id,
                                          const struct hm_id *key)
{
    HM_LOCAL(hm_buf, payload);
    hm_envelope_put(node, true, &payload);
    hm_message_encode(&payload, &HM_MSG(records_page));
    return hm_node_authorize_receiver(node, id, key, hm_buf_view(&payload)) == HM_OK;
}

static inline void revoke_node(struct cluster *cluster, size_t number)
{
    command(cluster, HM_KEYS_REVOKE, cluster->configs[number].name.text, NULL);
    expect_answer(cluster, HM_OK, "");
    run_for(cluster, 100);
}

static inline void begin(struct cluster *cluster)
{
    *cluster = (struct cluster){.as_owner = true};
    start_seven(cluster);
    run_for(cluster, 5000);
    assert_int_equal(members(cluster, leader_of(cluster)), 7);
}

static inline void set_control_down(struct cluster *cluster, bool is_down)
{
    cluster->dead[0] = cluster->dead[1] = cluster->dead[2] = is_down;
}

/* Kills two control nodes, and waits until the third has noticed. Returns the third node. */
static inline size_t lose_quorum(struct cluster *cluster)
{
    cluster->dead[1] = cluster->dead[2] = true;
    run_for(cluster, 15000);
    return 0;
}

static inline void restart(struct cluster *cluster, size_t number)
{
    hm_node_free(cluster->nodes[number]);
    boot(cluster, number);
}
