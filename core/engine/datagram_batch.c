#include "core/engine/datagram_batch.h"

#include "core/base/assert.h"
#include "core/base/memory.h"

#define PARCEL_BYTES (HM_WIRE_DATAGRAM_BYTES_MAX - 128u) /* leaves space for the envelope */

static struct hm_datagram_batch *parcel_for(struct hm_datagram_batches *parcels,
                                            const struct hm_peer *to)
{
    for (size_t i = 0; i < parcels->count; i++) {
        if (hm_id_equal(&parcels->items[i].to.id, &to->id)) {
            return &parcels->items[i];
        }
    }
    HM_APPEND(parcels->items, parcels->count) = (struct hm_datagram_batch){.to = *to};
    return &parcels->items[parcels->count - 1];
}

static void post(struct hm_datagram_batches *parcels, struct hm_datagram_batch *parcel)
{
    if (parcel->messages.size) {
        parcels->post(parcels->context, &parcel->to, hm_buf_view(&parcel->messages));
        hm_buf_clear(&parcel->messages);
    }
}

void hm_datagram_batches_add(struct hm_datagram_batches *parcels, const struct hm_effect *effect)
{
    HM_ASSERT(effect->kind == HM_EFFECT_SEND && effect->message.size > 0);
    struct hm_reader in = hm_reader_of(effect->message);
    if (hm_message_class((enum hm_message_kind)hm_get_varint(&in)) != HM_CLASS_DATAGRAM) {
        parcels->post(parcels->context, &effect->peer, effect->message);
        return;
    }
    struct hm_datagram_batch *parcel = parcel_for(parcels, &effect->peer);
    if (parcel->messages.size + effect->message.size > PARCEL_BYTES) {
        post(parcels, parcel);
    }
    HM_ASSERT(parcel->messages.size == 0 ||
              parcel->messages.size + effect->message.size <= PARCEL_BYTES);
    hm_buf_append(&parcel->messages, effect->message.data, effect->message.size);
}

void hm_datagram_batches_close(struct hm_datagram_batches *parcels)
{
    for (size_t i = 0; i < parcels->count; i++) {
        post(parcels, &parcels->items[i]);
        hm_buf_fini(&parcels->items[i].messages);
    }
    hm_free(parcels->items);
    parcels->items = NULL;
    parcels->count = 0;
}
