/* The queue of acts: sends, writes and other I/O that the adapter is to do for the node. */
#pragma once

#include "core/engine/effect.h"
#include "core/node/node.h"

struct hm_queued_act {
    struct hm_act act;
    size_t offset;
};

/* Log lines that peers have caused, by a hash of event and peer. */
struct hm_peer_lines {
    hm_ms until; /* counted anew then */
    uint32_t counts[64];
};

/* All zero is a valid empty one. */
struct hm_act_queue {
    struct hm_queued_act *items;
    size_t first;
    size_t count;
    struct hm_buf bytes;
    struct hm_peer_lines lines;
};

/* Adds a log line. A peer, which the pairs name by `from` or `by`, cannot fill the log: of each
 * event it gets a hundred lines in ten seconds, unless the node logs at level debug. */
void hm_act_log(struct hm_node *node, enum hm_log_level level, const char *event,
                const char *format, ...) __attribute__((format(printf, 4, 5)));
void hm_act_add(struct hm_node *node, const struct hm_act *act);
/* Pops the oldest act; false: the queue is empty. */
bool hm_act_next(struct hm_node *node, struct hm_act *out);
/* Sends a message by datagram or stream, as its class says; a datagram that is too large goes by
 * stream. A message to this node itself is delivered by the pump. If the address is unknown,
 * nothing is sent. */
void hm_act_send(struct hm_node *node, const struct hm_peer *to, const struct hm_message *message);
void hm_act_send_bytes(struct hm_node *node, const struct hm_peer *to,
                       struct hm_bytes encoded_message);
/* Sends a message of any class by stream. */
void hm_act_send_stream(struct hm_node *node, const struct hm_peer *to,
                        const struct hm_message *message);
static inline bool hm_act_is_feed_datagram(enum hm_message_kind kind)
{
    return kind == HM_MSG_feed_event || kind == HM_MSG_feed_news || kind == HM_MSG_feed_quiet;
}
/* The feed of an encoded message of feeds, behind whose kind `in` stands. */
static inline uint8_t hm_act_feed_of(struct hm_reader in)
{
    (void)hm_get_varint(&in); /* the size of its fields */
    return hm_get_u8(&in);
}
/* Sends the messages of an engine, as far as its next effect that is none; false: it has no other.
 * A brief frame leaves out the sender's id: only nodes that know this node's address can open it.
 */
bool hm_act_send_effects(struct hm_node *node, struct hm_outbox *outbox, struct hm_effect *next);
