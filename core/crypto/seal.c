#include "core/crypto/seal_internal.h"

#include <sodium.h>
#include <string.h>

#define COUNTER_BYTES 6

_Static_assert(HM_SEAL_TAG_BYTES == crypto_aead_chacha20poly1305_ietf_ABYTES, "tag");
_Static_assert(HM_KEY_BYTES == crypto_aead_chacha20poly1305_ietf_KEYBYTES, "key");

void hm_seal_put_le(uint8_t *out, uint64_t value, size_t bytes)
{
    for (size_t i = 0; i < bytes; i++) {
        out[i] = (uint8_t)(value >> (8 * i));
    }
}

uint64_t hm_seal_get_le(const uint8_t *in, size_t bytes)
{
    uint64_t value = 0;
    for (size_t i = 0; i < bytes; i++) {
        value |= (uint64_t)in[i] << (8 * i);
    }
    return value;
}

static void nonce_of(uint64_t counter, uint8_t nonce[crypto_aead_chacha20poly1305_ietf_NPUBBYTES])
{
    memset(nonce, 0, crypto_aead_chacha20poly1305_ietf_NPUBBYTES);
    hm_seal_put_le(nonce, counter, sizeof counter);
}

void hm_seal_seal(const uint8_t *subkey, uint64_t counter, struct hm_bytes head,
                  struct hm_bytes payload, uint8_t *out)
{
    uint8_t nonce[crypto_aead_chacha20poly1305_ietf_NPUBBYTES];
    unsigned long long written = 0;
    nonce_of(counter, nonce);
    crypto_aead_chacha20poly1305_ietf_encrypt(out, &written, payload.data, payload.size, head.data,
                                              head.size, NULL, nonce, subkey);
    HM_ASSERT(written == payload.size + HM_SEAL_TAG_BYTES);
}

bool hm_seal_unseal(const uint8_t *subkey, uint64_t counter, struct hm_bytes head,
                    struct hm_bytes sealed, struct hm_buf *out)
{
    uint8_t nonce[crypto_aead_chacha20poly1305_ietf_NPUBBYTES];
    size_t before = out->size;
    uint8_t *plain = hm_buf_extend(out, sealed.size - HM_SEAL_TAG_BYTES);
    nonce_of(counter, nonce);
    if (crypto_aead_chacha20poly1305_ietf_decrypt(plain, NULL, NULL, sealed.data, sealed.size,
                                                  head.data, head.size, nonce, subkey) != 0) {
        out->size = before;
        return false;
    }
    return true;
}

/* ---- datagrams ---- */

static void derive_subkey(const uint8_t cluster_key[HM_KEY_BYTES], uint64_t salt,
                          uint8_t out[HM_KEY_BYTES])
{
    static const char context[] = "hivemind datagram";
    uint8_t input[sizeof context - 1 + 8];
    memcpy(input, context, sizeof context - 1);
    hm_seal_put_le(input + sizeof context - 1, salt, 8);
    crypto_generichash(out, HM_KEY_BYTES, input, sizeof input, cluster_key, HM_KEY_BYTES);
}

void hm_sealer_init(struct hm_sealer *sealer, const struct hm_key *key, uint64_t salt)
{
    *sealer = (struct hm_sealer){.key_id = hm_key_id(key), .salt = salt};
    derive_subkey(key->bytes, salt, sealer->subkey);
}

void hm_sealer_fini(struct hm_sealer *sealer)
{
    hm_wipe(sealer, sizeof *sealer);
}

uint64_t hm_seal_next_counter(struct hm_sealer *sealer)
{
    HM_ASSERT(sealer->counter < HM_SEAL_COUNTER_MAX);
    return ++sealer->counter;
}

uint64_t hm_seal_put_header(struct hm_sealer *sealer, uint8_t kind, uint64_t cluster, uint8_t *out)
{
    uint64_t counter = hm_seal_next_counter(sealer);
    out[0] = kind;
    hm_seal_put_le(out + 1, sealer->key_id, 4);
    hm_seal_put_le(out + 5, cluster, 8);
    hm_seal_put_le(out + 13, sealer->salt, 8);
    hm_seal_put_le(out + 21, counter, COUNTER_BYTES);
    return counter;
}

struct hm_seal_header hm_seal_get_header(const uint8_t *in)
{
    return (struct hm_seal_header){.key_id = (uint32_t)hm_seal_get_le(in + 1, 4),
                                   .cluster = hm_seal_get_le(in + 5, 8),
                                   .salt = hm_seal_get_le(in + 13, 8),
                                   .counter = hm_seal_get_le(in + 21, COUNTER_BYTES)};
}

/* Returns the first or second cluster key, whichever has this key ID, or NULL. */
static const uint8_t *find_cluster_key(const struct hm_key *key, uint32_t key_id)
{
    if (key_id == hm_key_id(key)) {
        return key->bytes;
    }
    HM_AUTO(hm_key_wipe) struct hm_key second = {0};
    bool is_second = hm_key_second(key, &second) && key_id == hm_key_id(&second);
    return is_second ? key->second : NULL;
}

const uint8_t *hm_seal_unseal_shared(const struct hm_key *key, const struct hm_seal_header *header,
                                     struct hm_bytes head, struct hm_bytes sealed,
                                     struct hm_buf *out)
{
    uint8_t subkey[HM_KEY_BYTES];
    const uint8_t *cluster_key = find_cluster_key(key, header->key_id);
    if (!cluster_key) {
        return NULL;
    }
    derive_subkey(cluster_key, header->salt, subkey);
    bool opens = hm_seal_unseal(subkey, header->counter, head, sealed, out);
    hm_wipe(subkey, sizeof subkey);
    return opens ? cluster_key : NULL;
}

void hm_seal_shared(struct hm_sealer *sealer, uint64_t cluster, struct hm_bytes payload,
                    struct hm_buf *out)
{
    uint8_t *frame = hm_buf_extend(out, payload.size + HM_SEAL_FRAME_EXTRA);
    uint64_t counter = hm_seal_put_header(sealer, HM_FRAME_SHARED, cluster, frame);
    hm_seal_seal(sealer->subkey, counter, (struct hm_bytes){frame, HM_SEAL_HEADER_BYTES}, payload,
                 frame + HM_SEAL_HEADER_BYTES);
}

enum hm_status hm_open_shared(const struct hm_key *key, struct hm_bytes frame, uint64_t *cluster,
                              struct hm_buf *out)
{
    if (frame.size < HM_SEAL_FRAME_EXTRA || frame.data[0] != HM_FRAME_SHARED) {
        return HM_BAD_BYTES;
    }
    struct hm_seal_header header = hm_seal_get_header(frame.data);
    struct hm_bytes head = {frame.data, HM_SEAL_HEADER_BYTES};
    struct hm_bytes sealed = {frame.data + head.size, frame.size - head.size};
    if (!hm_seal_unseal_shared(key, &header, head, sealed, out)) {
        return HM_UNSEALED;
    }
    *cluster = header.cluster;
    return HM_OK;
}
