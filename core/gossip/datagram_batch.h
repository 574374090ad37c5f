/* Batches the messages that one event loop iteration sends to the same neighbor into as few
 * datagrams as possible. A mass join produces many such messages, and the fixed cost of
 * encrypting, sending and receiving a datagram exceeds the cost of its payload. */
#pragma once

#include "core/effects/effect.h"

/* Concatenated messages for one neighbor: as many as fit in a datagram, or one oversized
 * message. */
struct hm_datagram_batch {
    struct hm_peer to;
    struct hm_buf messages;
};

/* To initialize, zero the struct and set `post`, the callback that sends a batch. */
struct hm_datagram_batches {
    void (*post)(void *context, const struct hm_peer *to, struct hm_bytes messages);
    void *context;
    struct hm_datagram_batch *items;
    size_t count;
};

/* Adds the message of a SEND effect. Stream messages are posted immediately, without batching. */
void hm_datagram_batches_add(struct hm_datagram_batches *batches, const struct hm_effect *effect);
/* Posts the remaining batches and frees the memory. */
void hm_datagram_batches_close(struct hm_datagram_batches *batches);
