/* Effects: what an engine asks its node to do, in this order, and the outbox that queues them. */
#pragma once

#include "core/base/bytes.h"
#include "core/base/ids.h"
#include "core/wire/message.h"

/* The address of a node for an engine. `addr` may be none where only the id is known: the node then
 * looks it up. */
struct hm_peer {
    struct hm_id id;
    struct hm_addr addr;
};

enum hm_effect_kind {
    HM_EFFECT_NONE,
    HM_EFFECT_SEND,    /* `message` to `peer`; its class in the table says datagram or stream;
                          `brief`: in a brief frame, which the peer may not be able to open */
    HM_EFFECT_PERSIST, /* make `message` durable, then tell the engine `number` */
    HM_EFFECT_APPLY,   /* `message` at index `number` is committed */
    HM_EFFECT_NOTIFY,  /* an event for the node: `notice`, about `peer` and `number` */
};

/* One effect. `message` is one encoded message (kind, length, body), valid until the next call on
 * the engine that gave it. What `notice` and `number` mean is in the header of each engine. */
struct hm_effect {
    enum hm_effect_kind kind;
    struct hm_peer peer;
    int notice;
    bool brief;
    uint64_t number;
    struct hm_bytes message;
};

/* A queue of effects that owns their bytes. All zero is a valid empty outbox. first <= count. After
 * each call on an engine its node takes the effects out of `outbox`. */
struct hm_outbox {
    /* Message.data is NULL while queued, as the bytes may still move; a lent message has it. */
    struct hm_effect *effects;
    size_t *offsets; /* of each message in `bytes` */
    size_t first;    /* next to pop */
    size_t count;
    struct hm_buf bytes;
};

/* Queues an effect with a message, encoded here; `message` may be NULL. */
void hm_outbox_push(struct hm_outbox *outbox, const struct hm_effect *effect,
                    const struct hm_message *message);
/* Queues an effect whose message is not copied: its bytes live until the call after the one that
 * takes it out. */
void hm_outbox_lend(struct hm_outbox *outbox, const struct hm_effect *effect);
/* Queue a SEND, the latter in a brief frame. */
void hm_outbox_send(struct hm_outbox *outbox, const struct hm_peer *to,
                    const struct hm_message *message);
void hm_outbox_send_brief(struct hm_outbox *outbox, const struct hm_peer *to,
                          const struct hm_message *message);
/* Queues the message that was pushed last for one more peer; the bytes are shared. */
void hm_outbox_send_again(struct hm_outbox *outbox, const struct hm_peer *to);
void hm_outbox_notify(struct hm_outbox *outbox, int notice, const struct hm_peer *about,
                      uint64_t number);
/* Takes the oldest effect; false: the outbox is empty. The message of `out` is valid until the next
 * push. */
bool hm_outbox_pop(struct hm_outbox *outbox, struct hm_effect *out);
/* Removes all effects of this kind. */
void hm_outbox_drop(struct hm_outbox *outbox, enum hm_effect_kind kind);
bool hm_outbox_is_empty(const struct hm_outbox *outbox);
void hm_outbox_fini(struct hm_outbox *outbox);

#define HM_OUTBOX_BYTES_MAX (16u << 20)

/* Do more than 16 MiB wait to be taken out? Then questions of other nodes get no answer: a few
 * bytes may ask for many, and they ask again. */
static inline bool hm_outbox_is_crowded(const struct hm_outbox *outbox)
{
    return !hm_outbox_is_empty(outbox) && outbox->bytes.size > HM_OUTBOX_BYTES_MAX;
}
