/* The queue of I/O actions, such as sends and disk writes, that the node asks its
 * adapter to perform. */
#pragma once

#include "core/effects/effect.h"
#include "core/node/node.h"

struct hm_queued_io_action {
    struct hm_io_action action;
    size_t offset;
};

/* Rate limit for log lines that peers cause. Lines are counted by a hash of event and peer. */
struct hm_peer_log_limit {
    hm_ms until; /* when the counts are reset */
    uint32_t counts[64];
};

/* A zeroed struct is an empty queue. */
struct hm_io_queue {
    struct hm_queued_io_action *items;
    size_t first;
    size_t count;
    struct hm_buf bytes;
    struct hm_peer_log_limit log_limit;
};

/* Queues a log line. If the key-value pairs identify a peer with `from=` or `by=`, the line is
 * rate-limited to 100 lines per peer and event in 10 seconds, so that a peer cannot flood the
 * log. There is no limit at log level debug. */
void hm_io_queue_log(struct hm_node *node, enum hm_log_level level, const char *event,
                     const char *format, ...) __attribute__((format(printf, 4, 5)));
/* Queues an action. Copies `action->bytes`, but not `action->ops`. */
void hm_io_queue_add(struct hm_node *node, const struct hm_io_action *action);
/* Pops the oldest action into `out`. Returns false if the queue is empty. */
bool hm_io_queue_next(struct hm_node *node, struct hm_io_action *out);
/* Frees the buffers of a queue, with the actions that remain. The queue stays usable. */
void hm_io_queue_release(struct hm_io_queue *queue);
/* Sends a message over the transport that its policy allows. A message that is too large for a
 * datagram is sent over a stream. A message to this node itself is delivered in the next pump.
 * Does nothing if the receiver's address is unknown. */
void hm_io_queue_send(struct hm_node *node, const struct hm_peer *to,
                      const struct hm_message *message);
/* Like hm_io_queue_send(), for a message that is already encoded. */
void hm_io_queue_send_bytes(struct hm_node *node, const struct hm_peer *to,
                            struct hm_bytes encoded_message);
/* Like hm_io_queue_send(), but always uses a stream. */
void hm_io_queue_send_stream(struct hm_node *node, const struct hm_peer *to,
                             const struct hm_message *message);
static inline bool hm_io_action_is_feed_datagram(enum hm_message_kind kind)
{
    return kind == HM_MSG_feed_event || kind == HM_MSG_feed_news || kind == HM_MSG_feed_quiet;
}
/* Returns the feed number of an encoded feed message. `in` is positioned after the message's
 * kind. */
static inline uint8_t hm_io_action_feed_of(struct hm_reader in)
{
    (void)hm_get_varint(&in); /* skips the size of the fields */
    return hm_get_u8(&in);
}
/* Pops an engine's effects and sends their messages, until an effect of another kind comes up.
 * Returns true and stores that effect in `next`, or returns false if the outbox is empty. An
 * effect can request a brief frame, which omits the sender's id, so only nodes that know this
 * node's address can decrypt it. */
bool hm_io_queue_send_effects(struct hm_node *node, struct hm_outbox *outbox,
                              struct hm_effect *next);
