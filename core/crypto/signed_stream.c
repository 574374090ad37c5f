#include "core/crypto/signed_stream.h"

#include <sodium.h>
#include <string.h>

#define MARK_AT    5
#define MARK_BYTES 8
/* Offsets in the handshake transcript. */
#define ACCEPTOR_AT  (HM_PREAMBLE_BYTES + HM_GREETING_BYTES)
#define HELLO_AT     (ACCEPTOR_AT + HM_PROOF_BYTES)
#define CONNECTOR_AT (HELLO_AT + sizeof(struct hm_id))
/* Offsets within a proof. */
#define FRESH_AT     HM_PUBLIC_KEY_BYTES
#define SIGNATURE_AT (2 * HM_PUBLIC_KEY_BYTES)

void hm_preamble_mark(const struct hm_key *key, uint8_t preamble[HM_PREAMBLE_BYTES])
{
    uint8_t mark[HM_KEY_BYTES];
    hm_key_derive(key, (struct hm_bytes){preamble + MARK_AT + MARK_BYTES, HM_PREAMBLE_RANDOM_BYTES},
                  mark);
    memcpy(preamble + MARK_AT, mark, MARK_BYTES);
}

bool hm_preamble_is_marked(const struct hm_key *key, const uint8_t preamble[HM_PREAMBLE_BYTES])
{
    uint8_t marked[HM_PREAMBLE_BYTES];
    memcpy(marked, preamble, sizeof marked);
    hm_preamble_mark(key, marked);
    return sodium_memcmp(marked, preamble, sizeof marked) == 0;
}

/* Builds the text that the proof at `at` signs: a context that names the signer's end, and all that
 * was sent before the signature. */
static void put_signed_text(const struct hm_handshake *handshake, size_t at, struct hm_buf *out)
{
    hm_buf_append_text(out, at == ACCEPTOR_AT ? "hivemind handshake of the acceptor"
                                              : "hivemind handshake of the connector");
    hm_buf_append(out, handshake->sent, at + SIGNATURE_AT);
}

static void put_proof(struct hm_handshake *handshake, size_t at, const struct hm_node_key *own)
{
    HM_LOCAL(hm_buf, text);
    uint8_t *proof = handshake->sent + at;
    memcpy(proof, own->public_key, HM_PUBLIC_KEY_BYTES);
    crypto_scalarmult_base(proof + FRESH_AT, handshake->secret);
    put_signed_text(handshake, at, &text);
    crypto_sign_detached(proof + SIGNATURE_AT, NULL, text.data, text.size, own->secret);
}

static bool check_proof(struct hm_handshake *handshake, size_t at, struct hm_id *peer)
{
    HM_LOCAL(hm_buf, text);
    const uint8_t *proof = handshake->sent + at;
    put_signed_text(handshake, at, &text);
    *peer = hm_key_id_of_public(proof);
    memcpy(handshake->peer_key, proof, sizeof handshake->peer_key);
    return crypto_sign_verify_detached(proof + SIGNATURE_AT, text.data, text.size, proof) == 0;
}

/* Derives the key for the frames after the handshake. `at` is the offset of the peer's proof.
 * Returns false if the peer's ephemeral key is invalid. */
static bool renew_seal(const struct hm_handshake *handshake, size_t at, struct hm_stream_seal *next)
{
    uint8_t input[HM_KEY_BYTES + sizeof handshake->sent];
    struct hm_stream_seal first = *next;
    bool ok = crypto_scalarmult(input, handshake->secret, handshake->sent + at + FRESH_AT) == 0;
    memcpy(input + HM_KEY_BYTES, handshake->sent, sizeof handshake->sent);
    crypto_generichash(next->subkey, HM_KEY_BYTES, input, sizeof input, first.subkey, HM_KEY_BYTES);
    next->counter = 0;
    hm_wipe(input, sizeof input);
    hm_stream_seal_fini(&first);
    return ok;
}

void hm_greeting_sign(struct hm_handshake *handshake, const struct hm_node_key *own,
                      const uint8_t preamble[HM_PREAMBLE_BYTES],
                      uint8_t greeting[HM_SIGNED_GREETING_BYTES])
{
    greeting[0] = HM_SEAL_VERSION_SIGNED;
    memcpy(handshake->sent, preamble, HM_PREAMBLE_BYTES);
    memcpy(handshake->sent + HM_PREAMBLE_BYTES, greeting, HM_GREETING_BYTES);
    put_proof(handshake, ACCEPTOR_AT, own);
    memcpy(greeting + HM_GREETING_BYTES, handshake->sent + ACCEPTOR_AT, HM_PROOF_BYTES);
}

bool hm_hello_make(struct hm_handshake *handshake, const struct hm_node_key *own,
                   const struct hm_id *self, const uint8_t preamble[HM_PREAMBLE_BYTES],
                   const uint8_t greeting[HM_SIGNED_GREETING_BYTES], uint8_t hello[HM_HELLO_BYTES],
                   struct hm_stream_seal *next, struct hm_id *peer)
{
    memcpy(handshake->sent, preamble, HM_PREAMBLE_BYTES);
    memcpy(handshake->sent + HM_PREAMBLE_BYTES, greeting, HM_SIGNED_GREETING_BYTES);
    memcpy(handshake->sent + HELLO_AT, self->bytes, sizeof self->bytes);
    if (!check_proof(handshake, ACCEPTOR_AT, peer)) {
        return false;
    }
    put_proof(handshake, CONNECTOR_AT, own);
    memcpy(hello, handshake->sent + HELLO_AT, HM_HELLO_BYTES);
    return renew_seal(handshake, ACCEPTOR_AT, next);
}

bool hm_hello_read(struct hm_handshake *handshake, struct hm_bytes hello,
                   struct hm_stream_seal *next, struct hm_id *peer)
{
    if (hello.size != HM_HELLO_BYTES) {
        return false;
    }
    memcpy(handshake->sent + HELLO_AT, hello.data, hello.size);
    return check_proof(handshake, CONNECTOR_AT, peer) && renew_seal(handshake, CONNECTOR_AT, next);
}
