/* Encrypted streams: key derivation from the two preambles, and sequentially numbered frames. */
#include "core/crypto/seal_internal.h"

#include <sodium.h>
#include <string.h>

#define VERSION_BOUND 2 /* version of a greeting that names the accepting node */

void hm_preamble_make(const struct hm_key *key, uint64_t cluster,
                      const uint8_t random[HM_PREAMBLE_RANDOM_BYTES],
                      uint8_t out[HM_PREAMBLE_BYTES])
{
    out[0] = HM_SEAL_VERSION;
    hm_seal_put_le(out + 1, hm_key_id(key), 4);
    hm_seal_put_le(out + 5, cluster, 8);
    memcpy(out + 13, random, HM_PREAMBLE_RANDOM_BYTES);
}

enum hm_status hm_preamble_read(const struct hm_key *key, const uint8_t in[HM_PREAMBLE_BYTES],
                                uint64_t *cluster)
{
    if (in[0] != HM_SEAL_VERSION) {
        return HM_BAD_BYTES;
    }
    if (hm_seal_get_le(in + 1, 4) != hm_key_id(key)) {
        return HM_UNSEALED;
    }
    *cluster = hm_seal_get_le(in + 5, 8);
    return HM_OK;
}

/* `acceptor` is NULL for a stream between two clusters. */
static void derive_keys(struct hm_stream_seal *stream, const struct hm_key *key,
                        const uint8_t connector[HM_PREAMBLE_BYTES],
                        const uint8_t answer[HM_PREAMBLE_BYTES], const struct hm_id *acceptor,
                        enum hm_stream_direction direction)
{
    const char *context = acceptor ? "hivemind bound stream" : "hivemind stream";
    const uint8_t way = (uint8_t)direction;
    crypto_generichash_state state;
    stream->counter = 0;
    crypto_generichash_init(&state, key->bytes, HM_KEY_BYTES, HM_KEY_BYTES);
    crypto_generichash_update(&state, (const uint8_t *)context, strlen(context));
    crypto_generichash_update(&state, connector, HM_PREAMBLE_BYTES);
    crypto_generichash_update(&state, answer, HM_PREAMBLE_BYTES);
    if (acceptor) {
        crypto_generichash_update(&state, acceptor->bytes, sizeof acceptor->bytes);
    }
    crypto_generichash_update(&state, &way, 1);
    crypto_generichash_final(&state, stream->subkey, HM_KEY_BYTES);
    hm_wipe(&state, sizeof state);
}

void hm_stream_seal_init(struct hm_stream_seal *stream, const struct hm_key *key,
                         const uint8_t connector[HM_PREAMBLE_BYTES],
                         const uint8_t acceptor[HM_PREAMBLE_BYTES],
                         enum hm_stream_direction direction)
{
    derive_keys(stream, key, connector, acceptor, NULL, direction);
}

void hm_greeting_make(const struct hm_key *key, uint64_t cluster,
                      const uint8_t random[HM_PREAMBLE_RANDOM_BYTES], const struct hm_id *self,
                      const uint8_t connector[HM_PREAMBLE_BYTES], uint8_t out[HM_GREETING_BYTES],
                      struct hm_stream_seal *in)
{
    struct hm_stream_seal back;
    HM_LOCAL(hm_buf, proof);
    hm_preamble_make(key, cluster, random, out);
    out[0] = VERSION_BOUND;
    memcpy(out + HM_PREAMBLE_BYTES, self->bytes, sizeof self->bytes);
    derive_keys(&back, key, connector, out, self, HM_STREAM_FROM_ACCEPTOR);
    hm_stream_seal(&back, (struct hm_bytes){0}, &proof);
    memcpy(out + HM_PREAMBLE_BYTES + sizeof self->bytes, proof.data, HM_STREAM_FRAME_EXTRA);
    derive_keys(in, key, connector, out, self, HM_STREAM_FROM_CONNECTOR);
    hm_stream_seal_fini(&back);
}

enum hm_status hm_greeting_read(const struct hm_key *key,
                                const uint8_t connector[HM_PREAMBLE_BYTES],
                                const uint8_t in[HM_GREETING_BYTES], struct hm_id *peer,
                                struct hm_stream_seal *out)
{
    struct hm_stream_seal back;
    HM_LOCAL(hm_buf, plain);
    struct hm_id id;
    struct hm_bytes proof = {in + HM_PREAMBLE_BYTES + sizeof id.bytes, HM_STREAM_FRAME_EXTRA};
    size_t size = 0;
    memcpy(id.bytes, in + HM_PREAMBLE_BYTES, sizeof id.bytes);
    /* A greeting gets version 3 when it is signed, after its frame was sealed. */
    uint8_t answer[HM_PREAMBLE_BYTES] = {VERSION_BOUND};
    memcpy(answer + 1, in + 1, sizeof answer - 1);
    derive_keys(&back, key, connector, answer, &id, HM_STREAM_FROM_ACCEPTOR);
    enum hm_status status = hm_stream_frame_bytes(proof, &size);
    if (status != HM_OK || size != proof.size ||
        (in[0] != VERSION_BOUND && in[0] != HM_SEAL_VERSION_SIGNED)) {
        status = HM_UNSEALED;
    } else {
        status = hm_stream_open(&back, proof, &plain);
    }
    if (status == HM_OK) {
        *peer = id;
        derive_keys(out, key, connector, answer, &id, HM_STREAM_FROM_CONNECTOR);
    }
    hm_stream_seal_fini(&back);
    return status;
}

void hm_stream_seal(struct hm_stream_seal *stream, struct hm_bytes payload, struct hm_buf *out)
{
    HM_ASSERT(payload.size <= HM_STREAM_PAYLOAD_BYTES_MAX);
    uint8_t *frame = hm_buf_extend(out, payload.size + HM_STREAM_FRAME_EXTRA);
    hm_seal_put_le(frame, payload.size + HM_SEAL_TAG_BYTES, HM_STREAM_LENGTH_BYTES);
    hm_seal_seal(stream->subkey, stream->counter++,
                 (struct hm_bytes){frame, HM_STREAM_LENGTH_BYTES}, payload,
                 frame + HM_STREAM_LENGTH_BYTES);
}

enum hm_status hm_stream_frame_bytes(struct hm_bytes start, size_t *out)
{
    if (start.size < HM_STREAM_LENGTH_BYTES) {
        *out = 0;
        return HM_OK;
    }
    uint64_t length = hm_seal_get_le(start.data, HM_STREAM_LENGTH_BYTES);
    if (length < HM_SEAL_TAG_BYTES || length > HM_STREAM_PAYLOAD_BYTES_MAX + HM_SEAL_TAG_BYTES) {
        return HM_BAD_BYTES;
    }
    *out = HM_STREAM_LENGTH_BYTES + (size_t)length;
    return HM_OK;
}

enum hm_status hm_stream_open(struct hm_stream_seal *stream, struct hm_bytes frame,
                              struct hm_buf *out)
{
    HM_ASSERT(frame.size >= HM_STREAM_FRAME_EXTRA);
    struct hm_bytes head = {frame.data, HM_STREAM_LENGTH_BYTES};
    struct hm_bytes sealed = {frame.data + HM_STREAM_LENGTH_BYTES,
                              frame.size - HM_STREAM_LENGTH_BYTES};
    if (!hm_seal_unseal(stream->subkey, stream->counter, head, sealed, out)) {
        return HM_UNSEALED;
    }
    stream->counter++;
    return HM_OK;
}

void hm_stream_seal_fini(struct hm_stream_seal *stream)
{
    hm_wipe(stream, sizeof *stream);
}
