#include "core/crypto/enroll_frames.h"

#include "core/crypto/seal_internal.h"
#include "core/crypto/signatures.h"

#include <sodium.h>
#include <string.h>

#define VERSION              1u
#define CHECK_AT             2u
#define FRESH_KEY_AT         (CHECK_AT + HM_ENROLL_CHECK_BYTES)
#define SIGNATURE_AT         (FRESH_KEY_AT + 32u)
#define LENGTH_AT            (SIGNATURE_AT + crypto_sign_BYTES)
#define BODY_AT              (LENGTH_AT + 2u)
#define MACHINE_SIGNATURE_AT (HM_ENROLL_FRAME_BYTES - crypto_sign_BYTES)
#define ANSWER_KEY_AT        2u
#define SEALED_AT            (ANSWER_KEY_AT + 32u)
#define KEY_PART_BYTES       (2 * HM_KEY_BYTES)

_Static_assert(BODY_AT + HM_ENROLL_BODY_MAX <= MACHINE_SIGNATURE_AT, "");
_Static_assert(SEALED_AT + 1 + KEY_PART_BYTES + HM_ENROLL_REPLY_MAX + HM_SEAL_TAG_BYTES <=
                   HM_ENROLL_FRAME_BYTES,
               "an answer is not longer than a question");
_Static_assert(crypto_scalarmult_BYTES == 32 && crypto_scalarmult_SCALARBYTES == 32, "");

/* ---- computations that both sides perform ---- */

static void hash_check(const uint8_t key_hash[HM_TOKEN_HASH_BYTES], const uint8_t *frame,
                       size_t body_size, uint8_t out[HM_ENROLL_CHECK_BYTES])
{
    static const uint8_t context[] = "hivemind enroll question";
    crypto_generichash_state state;
    crypto_generichash_init(&state, key_hash, HM_TOKEN_HASH_BYTES, HM_ENROLL_CHECK_BYTES);
    crypto_generichash_update(&state, context, sizeof context - 1);
    crypto_generichash_update(&state, frame, CHECK_AT);
    crypto_generichash_update(&state, frame + FRESH_KEY_AT, BODY_AT - FRESH_KEY_AT + body_size);
    crypto_generichash_final(&state, out, HM_ENROLL_CHECK_BYTES);
}

/* Copies the signed fields into `out`, because Ed25519 needs contiguous input. Returns the size. */
static size_t copy_signed_fields(const uint8_t *frame, size_t body_size, uint8_t *out)
{
    static const uint8_t context[] = "hivemind enroll";
    size_t at = sizeof context - 1;
    memcpy(out, context, at);
    memcpy(out + at, frame, CHECK_AT);
    at += CHECK_AT;
    memcpy(out + at, frame + FRESH_KEY_AT, 32);
    at += 32;
    memcpy(out + at, frame + BODY_AT, body_size);
    return at + body_size;
}

#define SIGNED_BYTES_MAX (64u + HM_ENROLL_BODY_MAX)

/* Derives the key that encrypts an answer. Returns false if `their_key` is invalid. */
static bool answer_subkey(const uint8_t key_hash[HM_TOKEN_HASH_BYTES], const uint8_t *own_secret,
                          const uint8_t *their_key, const uint8_t *answer_key,
                          const struct hm_enroll_request *request, uint8_t out[HM_KEY_BYTES])
{
    static const uint8_t context[] = "hivemind enroll answer";
    uint8_t shared[crypto_scalarmult_BYTES];
    crypto_generichash_state state;
    if (crypto_scalarmult(shared, own_secret, their_key) != 0) {
        return false;
    }
    crypto_generichash_init(&state, key_hash, HM_TOKEN_HASH_BYTES, HM_KEY_BYTES);
    crypto_generichash_update(&state, context, sizeof context - 1);
    crypto_generichash_update(&state, shared, sizeof shared);
    crypto_generichash_update(&state, answer_key, 32);
    crypto_generichash_update(&state, request->fresh_key, sizeof request->fresh_key);
    crypto_generichash_update(&state, request->check, sizeof request->check);
    crypto_generichash_final(&state, out, HM_KEY_BYTES);
    hm_wipe(shared, sizeof shared);
    hm_wipe(&state, sizeof state);
    return true;
}

void hm_enroll_crypt_request(const uint8_t key_hash[HM_TOKEN_HASH_BYTES],
                             uint8_t frame[HM_ENROLL_FRAME_BYTES])
{
    static const uint8_t context[] = "hivemind enroll request key";
    static const uint8_t nonce[crypto_stream_chacha20_ietf_NONCEBYTES] = {0};
    uint8_t subkey[crypto_stream_chacha20_ietf_KEYBYTES];
    crypto_generichash_state state;
    /* The subkey depends on the MAC and the ephemeral key, so it encrypts only this request. */
    crypto_generichash_init(&state, key_hash, HM_TOKEN_HASH_BYTES, sizeof subkey);
    crypto_generichash_update(&state, context, sizeof context - 1);
    crypto_generichash_update(&state, frame, SIGNATURE_AT);
    crypto_generichash_final(&state, subkey, sizeof subkey);
    crypto_stream_chacha20_ietf_xor(frame + SIGNATURE_AT, frame + SIGNATURE_AT,
                                    HM_ENROLL_FRAME_BYTES - SIGNATURE_AT, nonce, subkey);
    hm_wipe(subkey, sizeof subkey);
    hm_wipe(&state, sizeof state);
}

struct hm_enroll_digest hm_enroll_digest_of(struct hm_bytes question)
{
    struct hm_enroll_digest digest;
    crypto_generichash(digest.bytes, sizeof digest.bytes, question.data, question.size, NULL, 0);
    return digest;
}

static struct hm_bytes put_answer_text(const struct hm_enroll_digest *question,
                                       struct hm_bytes answer, struct hm_buf *out)
{
    hm_buf_append(out, question->bytes, sizeof question->bytes);
    hm_buf_append(out, answer.data, answer.size);
    return hm_buf_view(out);
}

/* ---- the leader ---- */

void hm_enroll_sign_answer(const struct hm_root_key *root, const struct hm_enroll_digest *question,
                           struct hm_bytes answer, struct hm_buf *out)
{
    HM_LOCAL(hm_buf, text);
    uint8_t signature[HM_SIGNATURE_BYTES];
    hm_root_key_sign(root, HM_ROOT_SIGNS_ENROLLMENT, put_answer_text(question, answer, &text),
                     signature);
    hm_buf_append(out, answer.data, answer.size);
    hm_message_encode(out, &HM_MSG(signature, .signature = {signature, sizeof signature}));
}

/* ---- the joining machine ---- */

void hm_enroll_build_request(const struct hm_token *token,
                             const uint8_t secret[HM_ENROLL_SECRET_BYTES], struct hm_bytes body,
                             uint8_t frame[HM_ENROLL_FRAME_BYTES])
{
    uint8_t public_key[HM_TOKEN_PUBLIC_BYTES];
    uint8_t secret_key[HM_TOKEN_SECRET_BYTES];
    uint8_t text[SIGNED_BYTES_MAX];
    HM_ASSERT(body.size <= HM_ENROLL_BODY_MAX);
    memset(frame, 0, HM_ENROLL_FRAME_BYTES);
    frame[0] = HM_ENROLL_REQUEST;
    frame[1] = VERSION;
    crypto_scalarmult_base(frame + FRESH_KEY_AT, secret);
    hm_seal_put_le(frame + LENGTH_AT, body.size, 2);
    memcpy(frame + BODY_AT, body.data, body.size);
    hm_token_sign_keys(token, public_key, secret_key);
    crypto_sign_detached(frame + SIGNATURE_AT, NULL, text,
                         copy_signed_fields(frame, body.size, text), secret_key);
    hash_check(token->key_hash, frame, body.size, frame + CHECK_AT);
    hm_wipe(secret_key, sizeof secret_key);
}

/* ---- the machine's node key ---- */

void hm_enroll_prove(const uint8_t secret[HM_ENROLL_SECRET_BYTES],
                     uint8_t frame[HM_ENROLL_FRAME_BYTES])
{
    uint8_t secret_key[crypto_sign_SECRETKEYBYTES];
    uint8_t text[SIGNED_BYTES_MAX];
    size_t body_size = (size_t)hm_seal_get_le(frame + LENGTH_AT, 2);
    uint8_t public_key[crypto_sign_PUBLICKEYBYTES];
    crypto_sign_seed_keypair(public_key, secret_key, secret);
    crypto_sign_detached(frame + MACHINE_SIGNATURE_AT, NULL, text,
                         copy_signed_fields(frame, body_size, text), secret_key);
    hm_wipe(secret_key, sizeof secret_key);
}

bool hm_enroll_is_from_key(struct hm_bytes frame, struct hm_bytes public_key)
{
    uint8_t text[SIGNED_BYTES_MAX];
    size_t body_size = (size_t)hm_seal_get_le(frame.data + LENGTH_AT, 2);
    return public_key.size == HM_PUBLIC_KEY_BYTES &&
           crypto_sign_verify_detached(frame.data + MACHINE_SIGNATURE_AT, text,
                                       copy_signed_fields(frame.data, body_size, text),
                                       public_key.data) == 0;
}

/* Parses a decrypted answer, which is not yet trusted: anyone who has seen a token can seal one. */
static enum hm_status read_content(const struct hm_token *token, struct hm_bytes content,
                                   struct hm_key *key, bool *has_key, struct hm_buf *out)
{
    struct hm_reader in = hm_reader_of(content);
    HM_AUTO(hm_key_wipe) struct hm_key received = {0};
    uint8_t hash[HM_TOKEN_HASH_BYTES];
    bool with_key = hm_get_u8(&in) == 1;
    struct hm_bytes key_part = hm_get_bytes(&in, KEY_PART_BYTES);
    if (in.bad) {
        return HM_BAD_BYTES;
    }
    memcpy(received.root, key_part.data + HM_KEY_BYTES, HM_KEY_BYTES);
    if (with_key) {
        memcpy(received.bytes, key_part.data, HM_KEY_BYTES);
        hm_token_hash_key(&received, hash);
    } else {
        hm_token_hash_parts(key_part.data, received.root, hash);
    }
    bool matches = sodium_memcmp(hash, token->key_hash, sizeof hash) == 0;
    if (matches) {
        *key = received;
        *has_key = with_key;
        hm_buf_append(out, in.at, hm_reader_left(&in));
    }
    return matches ? HM_OK : HM_UNSEALED;
}

enum hm_status hm_enroll_open(const struct hm_token *token,
                              const uint8_t secret[HM_ENROLL_SECRET_BYTES],
                              const uint8_t question[HM_ENROLL_FRAME_BYTES], struct hm_bytes frame,
                              struct hm_key *key, bool *has_key, struct hm_buf *out)
{
    struct hm_enroll_request requested;
    uint8_t subkey[HM_KEY_BYTES];
    HM_LOCAL(hm_buf, content);
    if (frame.size <= SEALED_AT + HM_SEAL_TAG_BYTES || frame.size > HM_ENROLL_FRAME_BYTES ||
        frame.data[0] != HM_ENROLL_ANSWER || frame.data[1] != VERSION) {
        return HM_BAD_BYTES;
    }
    memcpy(requested.check, question + CHECK_AT, sizeof requested.check);
    memcpy(requested.fresh_key, question + FRESH_KEY_AT, sizeof requested.fresh_key);
    const uint8_t *answer_key = frame.data + ANSWER_KEY_AT;
    enum hm_status status = HM_UNSEALED;
    if (answer_subkey(token->key_hash, secret, answer_key, answer_key, &requested, subkey) &&
        hm_seal_unseal(subkey, 0, (struct hm_bytes){frame.data, SEALED_AT},
                       (struct hm_bytes){frame.data + SEALED_AT, frame.size - SEALED_AT},
                       &content)) {
        status = read_content(token, hm_buf_view(&content), key, has_key, out);
    }
    hm_wipe(content.data, content.capacity);
    hm_wipe(subkey, sizeof subkey);
    return status;
}

bool hm_enroll_is_authentic(const struct hm_key *key, const uint8_t question[HM_ENROLL_FRAME_BYTES],
                            struct hm_bytes answer)
{
    HM_LOCAL(hm_arena, arena);
    HM_LOCAL(hm_buf, text);
    struct hm_message message;
    const struct hm_roots roots = hm_roots_of(key);
    const struct hm_enroll_digest digest =
        hm_enroll_digest_of((struct hm_bytes){question, HM_ENROLL_FRAME_BYTES});
    struct hm_bytes body = hm_signature_strip(answer);
    return body.size < answer.size &&
           hm_message_decode_only(
               (struct hm_bytes){answer.data + body.size, answer.size - body.size},
               HM_MSG_signature, &arena, &message) == HM_OK &&
           hm_roots_verify(&roots, HM_ROOT_SIGNS_ENROLLMENT, put_answer_text(&digest, body, &text),
                           message.signature.signature);
}

/* ---- the responding member ---- */

enum hm_status hm_enroll_read(const uint8_t key_hash[HM_TOKEN_HASH_BYTES], struct hm_bytes frame,
                              struct hm_enroll_request *out, struct hm_bytes *body)
{
    uint8_t check[HM_ENROLL_CHECK_BYTES];
    if (frame.size != HM_ENROLL_FRAME_BYTES || !hm_enroll_is_request(frame) ||
        frame.data[1] != VERSION) {
        return HM_BAD_BYTES;
    }
    size_t body_size = (size_t)hm_seal_get_le(frame.data + LENGTH_AT, 2);
    if (body_size > HM_ENROLL_BODY_MAX) {
        return HM_BAD_BYTES;
    }
    hash_check(key_hash, frame.data, body_size, check);
    /* The MAC does not cover the padding, but the leader's signature of the answer does. */
    size_t padding_at = BODY_AT + body_size;
    if (sodium_memcmp(check, frame.data + CHECK_AT, sizeof check) != 0 ||
        !sodium_is_zero(frame.data + padding_at, MACHINE_SIGNATURE_AT - padding_at)) {
        return HM_UNSEALED;
    }
    memcpy(out->check, check, sizeof check);
    memcpy(out->fresh_key, frame.data + FRESH_KEY_AT, sizeof out->fresh_key);
    *body = (struct hm_bytes){frame.data + BODY_AT, body_size};
    return HM_OK;
}

bool hm_enroll_unwrap(struct hm_message *message, struct hm_arena *arena)
{
    const struct hm_request_shown_token *token_request = &message->request_shown_token;
    struct hm_message request;
    if (message->kind != HM_MSG_request_shown_token ||
        token_request->question.size != HM_ENROLL_FRAME_BYTES) {
        return false;
    }
    struct hm_bytes body = {token_request->question.data + BODY_AT,
                            (size_t)hm_seal_get_le(token_request->question.data + LENGTH_AT, 2)};
    if (body.size > HM_ENROLL_BODY_MAX ||
        hm_message_decode_only(body, HM_MSG_request_enroll, arena, &request) != HM_OK ||
        !hm_message_is_plain(&request)) {
        return false;
    }
    request.request_enroll.addr = token_request->addr;
    request.request_enroll.addr.port = 0;
    *message = request;
    return true;
}

bool hm_enroll_is_signed(struct hm_bytes frame, struct hm_bytes public_key)
{
    uint8_t text[SIGNED_BYTES_MAX];
    size_t body_size = (size_t)hm_seal_get_le(frame.data + LENGTH_AT, 2);
    return public_key.size == HM_TOKEN_PUBLIC_BYTES &&
           crypto_sign_verify_detached(frame.data + SIGNATURE_AT, text,
                                       copy_signed_fields(frame.data, body_size, text),
                                       public_key.data) == 0;
}

enum hm_status hm_enroll_reply(const struct hm_key *key, bool with_key,
                               const struct hm_enroll_request *request,
                               const uint8_t secret[HM_ENROLL_SECRET_BYTES],
                               struct hm_bytes message, struct hm_buf *out)
{
    uint8_t key_hash[HM_TOKEN_HASH_BYTES];
    uint8_t subkey[HM_KEY_BYTES];
    uint8_t head[SEALED_AT] = {HM_ENROLL_ANSWER, VERSION};
    uint8_t content[1 + KEY_PART_BYTES + HM_ENROLL_REPLY_MAX];
    size_t used = 1;
    HM_ASSERT(message.size <= HM_ENROLL_REPLY_MAX);
    hm_token_hash_key(key, key_hash);
    crypto_scalarmult_base(head + ANSWER_KEY_AT, secret);
    if (!answer_subkey(key_hash, secret, request->fresh_key, head + ANSWER_KEY_AT, request,
                       subkey)) {
        return HM_BAD_BYTES;
    }
    content[0] = with_key;
    if (with_key) {
        memcpy(content + used, key->bytes, HM_KEY_BYTES);
    } else {
        hm_token_commit_to_key(key, content + used);
    }
    memcpy(content + used + HM_KEY_BYTES, key->root, HM_KEY_BYTES);
    used += KEY_PART_BYTES;
    memcpy(content + used, message.data, message.size);
    used += message.size;
    hm_buf_append(out, head, sizeof head);
    hm_seal_seal(subkey, 0, (struct hm_bytes){head, sizeof head}, (struct hm_bytes){content, used},
                 hm_buf_extend(out, used + HM_SEAL_TAG_BYTES));
    hm_wipe(content, sizeof content);
    hm_wipe(subkey, sizeof subkey);
    return HM_OK;
}
