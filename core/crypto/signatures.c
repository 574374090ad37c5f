#include "core/crypto/signatures.h"

#include <sodium.h>

struct hm_bytes hm_signature_strip(struct hm_bytes body)
{
    struct hm_reader in = hm_reader_of(body);
    (void)hm_get_varint(&in); /* skips the kind of the message; its length follows */
    (void)hm_get_bytes(&in, hm_get_varint(&in));
    body.size -= in.bad ? 0 : hm_reader_left(&in);
    return body;
}

/* `out` points into the body. */
static bool read_signature(struct hm_bytes body, struct hm_signature *out)
{
    HM_LOCAL(hm_arena, arena);
    struct hm_message message = {0};
    struct hm_reader in = hm_reader_of(body);
    (void)hm_get_bytes(&in, hm_signature_strip(body).size);
    struct hm_bytes rest = hm_get_bytes(&in, hm_reader_left(&in));
    bool is_read = hm_message_decode_only(rest, HM_MSG_signature, &arena, &message) == HM_OK;
    *out = message.signature;
    return is_read && out->signer.size == HM_PUBLIC_KEY_BYTES &&
           out->signature.size == HM_SIGNATURE_BYTES;
}

struct hm_id hm_signature_signer(struct hm_bytes body)
{
    struct hm_signature read;
    return read_signature(body, &read) ? hm_key_id_of_public(read.signer.data)
                                       : (struct hm_id){{0}};
}

struct hm_bytes hm_signature_public_key(struct hm_bytes body)
{
    struct hm_signature read;
    return read_signature(body, &read) ? read.signer : (struct hm_bytes){0};
}

/* Sets `out` to the body, followed by a signature of `text`. */
static struct hm_bytes sign_body(const struct hm_node_key *signer, const struct hm_buf *text,
                                 struct hm_bytes body, struct hm_buf *out)
{
    uint8_t signature[HM_SIGNATURE_BYTES];
    crypto_sign_detached(signature, NULL, text->data, text->size, signer->secret);
    hm_buf_set(out, body);
    hm_message_encode(out, &HM_MSG(signature, {signer->public_key, HM_PUBLIC_KEY_BYTES},
                                   {signature, sizeof signature}));
    return hm_buf_view(out);
}

static bool is_body_signed(const struct hm_buf *text, struct hm_bytes body)
{
    struct hm_signature read;
    return read_signature(body, &read) &&
           crypto_sign_verify_detached(read.signature.data, text->data, text->size,
                                       read.signer.data) == 0;
}

/* ---- events ---- */

struct hm_event hm_event_unsigned(const struct hm_event *event)
{
    struct hm_event bare = *event;
    bare.body = hm_signature_strip(event->body);
    return bare;
}

static void put_event_text(const struct hm_event *event, uint64_t cluster, struct hm_buf *out)
{
    hm_buf_append_text(out, "hivemind event");
    hm_put_u64(out, cluster);
    hm_message_encode(out, &HM_MSG(feed_event, .event = hm_event_unsigned(event)));
}

struct hm_event hm_event_sign(const struct hm_node_key *signer, uint64_t cluster,
                              const struct hm_event *event, struct hm_buf *body)
{
    HM_LOCAL(hm_buf, text);
    struct hm_event with_signature = *event;
    put_event_text(event, cluster, &text);
    with_signature.body = sign_body(signer, &text, event->body, body);
    return with_signature;
}

bool hm_event_is_signed(const struct hm_event *event, uint64_t cluster)
{
    HM_LOCAL(hm_buf, text);
    put_event_text(event, cluster, &text);
    return is_body_signed(&text, event->body);
}

/* ---- host configs ---- */

static void put_config_text(const struct hm_host_state *state, uint64_t cluster, struct hm_buf *out)
{
    hm_buf_append_text(out, "hivemind config");
    hm_put_u64(out, cluster);
    hm_message_encode(
        out, &HM_MSG(push, {state->host, state->version, hm_signature_strip(state->config)}));
}

struct hm_host_state hm_host_state_sign(const struct hm_node_key *signer, uint64_t cluster,
                                        const struct hm_host_state *state, struct hm_buf *config)
{
    HM_LOCAL(hm_buf, text);
    put_config_text(state, cluster, &text);
    return (struct hm_host_state){state->host, state->version,
                                  sign_body(signer, &text, state->config, config)};
}

bool hm_host_state_is_signed(const struct hm_host_state *state, uint64_t cluster)
{
    HM_LOCAL(hm_buf, text);
    put_config_text(state, cluster, &text);
    return is_body_signed(&text, state->config);
}
