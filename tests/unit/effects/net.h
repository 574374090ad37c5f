/* A small simulated network for engine tests, with seeded loss, delay and duplication in virtual
 * time. Nodes are numbers: net_peer returns a node's identity, and net_node returns its number. */
#pragma once

#include "core/base/assert.h"
#include "core/base/memory.h"
#include "core/base/random.h"
#include "core/effects/effect.h"

#include <string.h>

struct net_packet {
    hm_ms at;
    size_t from;
    size_t to;
    struct hm_bytes bytes; /* owned */
};

struct net {
    struct hm_random random;
    hm_ms now;
    uint32_t loss_permille;
    uint32_t duplicate_permille;
    hm_ms delay_min_ms;
    hm_ms delay_max_ms;
    struct net_packet *packets;
    size_t count;
    struct hm_arena arena; /* holds the last received message */
    uint64_t sent_bytes;
};

static inline struct hm_peer net_peer(size_t node)
{
    struct hm_peer peer = {.addr = {4, {127, 0, 0, 1}, (uint16_t)(node + 1)}};
    struct hm_random random; /* IDs are random like real IDs, so that the rings are random */
    hm_random_init(&random, node + 1);
    peer.id = hm_random_id(&random);
    peer.id.bytes[14] = (uint8_t)(node >> 8);
    peer.id.bytes[15] = (uint8_t)node;
    return peer;
}

static inline size_t net_node(const struct hm_id *id)
{
    return (size_t)id->bytes[14] << 8 | id->bytes[15];
}

static inline void net_send(struct net *net, size_t from, size_t to, struct hm_bytes bytes)
{
    unsigned copies = 1u + hm_random_chance(&net->random, net->duplicate_permille);
    net->sent_bytes += bytes.size;
    while (copies-- > 0) {
        if (hm_random_chance(&net->random, net->loss_permille)) {
            continue;
        }
        net->packets = hm_grow(net->packets, net->count, sizeof *net->packets);
        net->packets[net->count++] = (struct net_packet){
            .at = net->now + 1 +
                  hm_random_between(&net->random, net->delay_min_ms, net->delay_max_ms),
            .from = from,
            .to = to,
            .bytes = hm_bytes_copy(bytes),
        };
    }
}

/* Receives any packet that is due. Its message is valid until the next call. */
static inline bool net_take(struct net *net, size_t *from, size_t *to, struct hm_message *message)
{
    for (size_t i = 0; i < net->count; i++) {
        struct net_packet packet = net->packets[i];
        if (packet.at > net->now) {
            continue;
        }
        net->packets[i] = net->packets[--net->count];
        hm_arena_clear(&net->arena);
        uint8_t *keep = hm_arena_alloc(&net->arena, packet.bytes.size, 1);
        memcpy(keep, packet.bytes.data, packet.bytes.size);
        struct hm_reader reader = hm_reader_of((struct hm_bytes){keep, packet.bytes.size});
        hm_bytes_free(packet.bytes);
        *from = packet.from;
        *to = packet.to;
        if (hm_message_decode(&reader, &net->arena, message) != HM_OK || hm_reader_left(&reader)) {
            hm_assert_failed("an engine sent what decodes", __FILE__, __LINE__);
        }
        return true;
    }
    return false;
}

static inline void net_fini(struct net *net)
{
    for (size_t i = 0; i < net->count; i++) {
        hm_bytes_free(net->packets[i].bytes);
    }
    hm_free(net->packets);
    hm_arena_fini(&net->arena);
    *net = (struct net){0};
}
