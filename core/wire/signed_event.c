#include "core/wire/signed_event.h"

#include <sodium.h>

struct hm_event hm_event_unsigned(const struct hm_event *event)
{
    struct hm_event bare = *event;
    struct hm_reader in = hm_reader_of(event->body);
    (void)hm_get_varint(&in); /* the kind of the message, then its length */
    (void)hm_get_bytes(&in, hm_get_varint(&in));
    bare.body.size -= in.bad ? 0 : hm_reader_left(&in);
    return bare;
}

static void put_signed_text(const struct hm_event *event, uint64_t cluster, struct hm_buf *out)
{
    hm_buf_append_text(out, "hivemind event");
    hm_put_u64(out, cluster);
    hm_message_encode(out, &HM_MSG(feed_event, .event = hm_event_unsigned(event)));
}

struct hm_event hm_event_sign(const struct hm_node_key *signer, uint64_t cluster,
                              const struct hm_event *event, struct hm_buf *body)
{
    HM_LOCAL(hm_buf, text);
    uint8_t signature[HM_SIGNATURE_BYTES];
    struct hm_event with_signature = *event;
    put_signed_text(event, cluster, &text);
    crypto_sign_detached(signature, NULL, text.data, text.size, signer->secret);
    hm_buf_set(body, event->body);
    hm_message_encode(body, &HM_MSG(event_signature, {signer->public_key, HM_PUBLIC_KEY_BYTES},
                                    {signature, sizeof signature}));
    with_signature.body = hm_buf_view(body);
    return with_signature;
}

/* `out` points into the event. */
static bool read_signature(const struct hm_event *event, struct hm_event_signature *out)
{
    HM_LOCAL(hm_arena, arena);
    struct hm_message message = {0};
    struct hm_reader in = hm_reader_of(event->body);
    (void)hm_get_bytes(&in, hm_event_unsigned(event).body.size);
    struct hm_bytes rest = hm_get_bytes(&in, hm_reader_left(&in));
    bool is_read = hm_message_decode_only(rest, HM_MSG_event_signature, &arena, &message) == HM_OK;
    *out = message.event_signature;
    return is_read && out->signer.size == HM_PUBLIC_KEY_BYTES &&
           out->signature.size == HM_SIGNATURE_BYTES;
}

struct hm_id hm_event_signer(const struct hm_event *event)
{
    struct hm_event_signature read;
    return read_signature(event, &read) ? hm_key_id_of_public(read.signer.data)
                                        : (struct hm_id){{0}};
}

bool hm_event_is_signed(const struct hm_event *event, uint64_t cluster)
{
    HM_LOCAL(hm_buf, text);
    struct hm_event_signature read;
    put_signed_text(event, cluster, &text);
    return read_signature(event, &read) &&
           crypto_sign_verify_detached(read.signature.data, text.data, text.size,
                                       read.signer.data) == 0;
}
