#include "core/gossip/datagram_batch.h"

/* Maximum size of a batch; leaves space in the datagram for the envelope. */
#define BATCH_BYTES (HM_WIRE_DATAGRAM_BYTES_MAX - 128u)

static struct hm_datagram_batch *batch_for(struct hm_datagram_batches *batches,
                                           const struct hm_peer *to)
{
    for (size_t i = 0; i < batches->count; i++) {
        if (hm_id_equal(&batches->items[i].to.id, &to->id)) {
            return &batches->items[i];
        }
    }
    HM_APPEND(batches->items, batches->count) = (struct hm_datagram_batch){.to = *to};
    return &batches->items[batches->count - 1];
}

static void send_batch(struct hm_datagram_batches *batches, struct hm_datagram_batch *batch)
{
    if (batch->messages.size) {
        batches->post(batches->context, &batch->to, hm_buf_view(&batch->messages));
        hm_buf_clear(&batch->messages);
    }
}

void hm_datagram_batches_add(struct hm_datagram_batches *batches, const struct hm_effect *effect)
{
    HM_ASSERT(effect->kind == HM_EFFECT_SEND && effect->message.size > 0);
    struct hm_reader in = hm_reader_of(effect->message);
    if (hm_message_class((enum hm_message_kind)hm_get_varint(&in)) != HM_CLASS_DATAGRAM) {
        batches->post(batches->context, &effect->peer, effect->message);
        return;
    }
    struct hm_datagram_batch *batch = batch_for(batches, &effect->peer);
    if (batch->messages.size + effect->message.size > BATCH_BYTES) {
        send_batch(batches, batch);
    }
    HM_ASSERT(batch->messages.size == 0 ||
              batch->messages.size + effect->message.size <= BATCH_BYTES);
    hm_buf_append(&batch->messages, effect->message.data, effect->message.size);
}

void hm_datagram_batches_close(struct hm_datagram_batches *batches)
{
    for (size_t i = 0; i < batches->count; i++) {
        send_batch(batches, &batches->items[i]);
        hm_buf_fini(&batches->items[i].messages);
    }
    hm_free(batches->items);
    batches->items = NULL;
    batches->count = 0;
}
