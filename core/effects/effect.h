/* Effects are the I/O actions that an engine requests from its node. The outbox queues them in
 * the order in which they must be executed. */
#pragma once

#include "core/wire/message.h"

/* Identifies a remote node. If only the id is known, `addr` is unset and the node looks it up. */
struct hm_peer {
    struct hm_id id;
    struct hm_addr addr;
};

enum hm_effect_kind {
    HM_EFFECT_NONE,
    /* Send `message` to `peer`, by datagram or stream according to its class in the message
     * table. `brief` selects a brief frame, which the peer may be unable to decrypt. */
    HM_EFFECT_SEND,
    HM_EFFECT_PERSIST, /* make `message` durable, then report `number` to the engine */
    HM_EFFECT_APPLY,   /* `message` at index `number` is committed */
    HM_EFFECT_NOTIFY,  /* an event for the node: `notice`, about `peer` and `number` */
};

/* One effect. `message` is one encoded message (kind, length, body), valid until the next call
 * on the engine. Each engine's header defines the meaning of `notice` and `number`. */
struct hm_effect {
    enum hm_effect_kind kind;
    struct hm_peer peer;
    int notice;
    bool brief;
    uint64_t number;
    struct hm_bytes message;
};

/* A queue of effects that owns their bytes. A zeroed struct is a valid empty outbox. first <=
 * count. The node drains the outbox after each call on the engine. */
struct hm_outbox {
    /* message.data is NULL while queued, because `bytes` may be reallocated. Only
     * hm_outbox_push_borrowed sets the pointer. */
    struct hm_effect *effects;
    size_t *offsets; /* offset of each message in `bytes` */
    size_t first;    /* index of the next effect to pop */
    size_t count;
    struct hm_buf bytes;
};

/* Queues an effect and encodes `message` into it. If `message` is NULL, copies effect->message. */
void hm_outbox_push(struct hm_outbox *outbox, const struct hm_effect *effect,
                    const struct hm_message *message);
/* Queues an effect without copying its message. The bytes must remain valid until the call that
 * follows the one that pops the effect. */
void hm_outbox_push_borrowed(struct hm_outbox *outbox, const struct hm_effect *effect);
/* Queue a SEND effect. hm_outbox_send_brief requests a brief frame. */
void hm_outbox_send(struct hm_outbox *outbox, const struct hm_peer *to,
                    const struct hm_message *message);
void hm_outbox_send_brief(struct hm_outbox *outbox, const struct hm_peer *to,
                          const struct hm_message *message);
/* Queues the most recently pushed message for another peer, without copying the bytes. */
void hm_outbox_send_again(struct hm_outbox *outbox, const struct hm_peer *to);
void hm_outbox_notify(struct hm_outbox *outbox, int notice, const struct hm_peer *about,
                      uint64_t number);
/* Pops the oldest effect. Returns false if the outbox is empty. out->message is valid until the
 * next push. */
bool hm_outbox_pop(struct hm_outbox *outbox, struct hm_effect *out);
/* Removes all effects of this kind. */
void hm_outbox_drop(struct hm_outbox *outbox, enum hm_effect_kind kind);
bool hm_outbox_is_empty(const struct hm_outbox *outbox);
void hm_outbox_fini(struct hm_outbox *outbox);

#define HM_OUTBOX_BYTES_MAX (16u << 20)

/* Do more than 16 MiB wait to be taken out? Then questions of other nodes get no answer: a few
 * bytes may ask for many, and they ask again. */
static inline bool hm_outbox_is_congested(const struct hm_outbox *outbox)
{
    return !hm_outbox_is_empty(outbox) && outbox->bytes.size > HM_OUTBOX_BYTES_MAX;
}
