#include "core/effects/effect.h"

/* Capacity that an empty outbox keeps; a snapshot or a large batch may have made it larger. */
#define KEEP_BYTES (256u << 10)

static void add_effect(struct hm_outbox *outbox, const struct hm_effect *effect, size_t start,
                       size_t size)
{
    size_t count = outbox->count;
    /* Hot path. The capacity of both arrays is the next power of two, and at least 8. */
    if (count == 0 || (count >= 8 && (count & (count - 1)) == 0)) {
        outbox->effects = hm_grow(outbox->effects, count, sizeof *outbox->effects);
        outbox->offsets = hm_grow(outbox->offsets, count, sizeof *outbox->offsets);
    }
    outbox->effects[count] = *effect;
    outbox->effects[count].message = (struct hm_bytes){NULL, size};
    outbox->offsets[count] = start;
    outbox->count++;
}

static void reset_outbox(struct hm_outbox *outbox)
{
    if (outbox->first == outbox->count) {
        outbox->first = outbox->count = 0;
        hm_buf_reuse(&outbox->bytes, KEEP_BYTES);
    }
}

void hm_outbox_push_borrowed(struct hm_outbox *outbox, const struct hm_effect *effect)
{
    reset_outbox(outbox);
    add_effect(outbox, effect, outbox->bytes.size, effect->message.size);
    outbox->effects[outbox->count - 1].message = effect->message;
}

void hm_outbox_push(struct hm_outbox *outbox, const struct hm_effect *effect,
                    const struct hm_message *message)
{
    reset_outbox(outbox);
    size_t start = outbox->bytes.size;
    if (message) {
        hm_message_encode(&outbox->bytes, message);
    } else {
        hm_buf_append(&outbox->bytes, effect->message.data, effect->message.size);
    }
    add_effect(outbox, effect, start, outbox->bytes.size - start);
}

void hm_outbox_send_again(struct hm_outbox *outbox, const struct hm_peer *to)
{
    HM_ASSERT(outbox->first < outbox->count);
    size_t last = outbox->count - 1;
    add_effect(outbox, &(struct hm_effect){.kind = HM_EFFECT_SEND, .peer = *to},
               outbox->offsets[last], outbox->effects[last].message.size);
}

void hm_outbox_send(struct hm_outbox *outbox, const struct hm_peer *to,
                    const struct hm_message *message)
{
    hm_outbox_push(outbox, &(struct hm_effect){.kind = HM_EFFECT_SEND, .peer = *to}, message);
}

void hm_outbox_send_brief(struct hm_outbox *outbox, const struct hm_peer *to,
                          const struct hm_message *message)
{
    hm_outbox_push(outbox, &(struct hm_effect){.kind = HM_EFFECT_SEND, .peer = *to, .brief = true},
                   message);
}

void hm_outbox_notify(struct hm_outbox *outbox, int notice, const struct hm_peer *about,
                      uint64_t number)
{
    struct hm_effect effect = {.kind = HM_EFFECT_NOTIFY, .notice = notice, .number = number};
    if (about) {
        effect.peer = *about;
    }
    hm_outbox_push(outbox, &effect, NULL);
}

bool hm_outbox_pop(struct hm_outbox *outbox, struct hm_effect *out)
{
    if (hm_outbox_is_empty(outbox)) {
        return false;
    }
    HM_ASSERT(outbox->first < outbox->count);
    *out = outbox->effects[outbox->first];
    if (out->message.size && !out->message.data) {
        out->message.data = outbox->bytes.data + outbox->offsets[outbox->first];
    }
    outbox->first++;
    return true;
}

void hm_outbox_drop(struct hm_outbox *outbox, enum hm_effect_kind kind)
{
    size_t write_index = outbox->first;
    for (size_t i = outbox->first; i < outbox->count; i++) {
        if (outbox->effects[i].kind != kind) {
            outbox->effects[write_index] = outbox->effects[i];
            outbox->offsets[write_index++] = outbox->offsets[i];
        }
    }
    outbox->count = write_index;
}

bool hm_outbox_is_empty(const struct hm_outbox *outbox)
{
    return outbox->first == outbox->count;
}

void hm_outbox_fini(struct hm_outbox *outbox)
{
    hm_free(outbox->effects);
    hm_free(outbox->offsets);
    hm_buf_fini(&outbox->bytes);
    *outbox = (struct hm_outbox){0};
}
