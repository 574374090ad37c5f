#include "core/crypto/node_key.h"

#include <sodium.h>
#include <string.h>

#define NUMBER_BYTES 4

void hm_node_key_init(struct hm_node_key *key, const uint8_t seed[HM_KEY_BYTES])
{
    crypto_sign_seed_keypair(key->public_key, key->secret, seed);
    key->id = hm_key_id_of_public(key->public_key);
}

void hm_node_key_fini(struct hm_node_key *key)
{
    hm_wipe(key, sizeof *key);
}

struct hm_id hm_key_id_of_public(const uint8_t public_key[HM_PUBLIC_KEY_BYTES])
{
    struct hm_id id;
    crypto_generichash(id.bytes, sizeof id.bytes, public_key, HM_PUBLIC_KEY_BYTES, NULL, 0);
    return hm_key_id_in(&id);
}

struct hm_id hm_key_id_in(const struct hm_id *id)
{
    struct hm_id key_id = *id;
    memset(key_id.bytes, 0, NUMBER_BYTES);
    return key_id;
}

bool hm_id_matches_key(const struct hm_id *id, const struct hm_id *key_id)
{
    struct hm_id its = hm_key_id_in(id);
    return !hm_id_is_none(key_id) && hm_id_equal(&its, key_id);
}

struct hm_id hm_node_key_name(const struct hm_node_key *key, struct hm_id random)
{
    struct hm_id id = key->id;
    memcpy(id.bytes, random.bytes, NUMBER_BYTES);
    return id;
}

/* ---- letters ---- */

static void put_signed_text(const struct hm_endorsement *endorsement, struct hm_buf *out)
{
    hm_buf_append_text(out, "hivemind letter");
    hm_put_u8(out, endorsement->kind);
    hm_buf_append(out, endorsement->key.bytes, sizeof endorsement->key.bytes);
    hm_buf_append(out, endorsement->public_key.data, endorsement->public_key.size);
}

void hm_endorsement_sign(const struct hm_node_key *signer, struct hm_endorsement *endorsement,
                         struct hm_arena *arena)
{
    HM_LOCAL(hm_buf, text);
    uint8_t signature[HM_SIGNATURE_BYTES];
    put_signed_text(endorsement, &text);
    crypto_sign_detached(signature, NULL, text.data, text.size, signer->secret);
    endorsement->signer =
        hm_arena_copy(arena, (struct hm_bytes){signer->public_key, HM_PUBLIC_KEY_BYTES});
    endorsement->signature = hm_arena_copy(arena, (struct hm_bytes){signature, sizeof signature});
}

struct hm_id hm_endorsement_signer(const struct hm_endorsement *endorsement)
{
    return endorsement->signer.size == HM_PUBLIC_KEY_BYTES
               ? hm_key_id_of_public(endorsement->signer.data)
               : (struct hm_id){{0}};
}

bool hm_endorsement_is_signed(const struct hm_endorsement *endorsement)
{
    HM_LOCAL(hm_buf, text);
    put_signed_text(endorsement, &text);
    return endorsement->signer.size == HM_PUBLIC_KEY_BYTES &&
           endorsement->signature.size == HM_SIGNATURE_BYTES &&
           crypto_sign_verify_detached(endorsement->signature.data, text.data, text.size,
                                       endorsement->signer.data) == 0;
}

/* ---- lite clients ---- */

struct hm_id hm_lite_id_of(const struct hm_id *key_id)
{
    struct hm_id id = *key_id;
    for (size_t i = 0; i < NUMBER_BYTES; i++) {
        id.bytes[i] = (uint8_t)~id.bytes[sizeof id.bytes - NUMBER_BYTES + i];
    }
    return id;
}

bool hm_lite_id_has_key(const struct hm_id *id)
{
    struct hm_id marked = hm_lite_id_of(id);
    return hm_id_equal(id, &marked);
}

_Static_assert(sizeof(struct hm_lite_key) == HM_PUBLIC_KEY_BYTES, "the halves are contiguous");

struct hm_lite_key hm_lite_key_of(struct hm_bytes public_key)
{
    struct hm_lite_key key = {0};
    if (public_key.size == sizeof key) {
        memcpy(&key, public_key.data, sizeof key);
    }
    return key;
}

struct hm_bytes hm_lite_key_bytes(const struct hm_lite_key *key)
{
    return (struct hm_bytes){(const uint8_t *)key, sizeof *key};
}

bool hm_lite_key_equal(const struct hm_lite_key *a, const struct hm_lite_key *b)
{
    return memcmp(a, b, sizeof *a) == 0;
}

bool hm_lite_key_parse(const char *text, struct hm_lite_key *out)
{
    struct hm_lite_key key;
    bool is_valid = strlen(text) == 2 * HM_PUBLIC_KEY_BYTES + 1 &&
                    text[HM_PUBLIC_KEY_BYTES] == ':' &&
                    hm_id_parse(text, HM_PUBLIC_KEY_BYTES, &key.first) &&
                    hm_id_parse(text + HM_PUBLIC_KEY_BYTES + 1, HM_PUBLIC_KEY_BYTES, &key.second);
    if (is_valid) {
        *out = key;
    }
    return is_valid;
}

struct hm_endorsement hm_endorsement_of_keepalive(const struct hm_message *keepalive)
{
    HM_LOCAL(hm_buf, bytes);
    struct hm_endorsement endorsement = {.kind = HM_ENDORSEMENT_KEEPALIVE};
    hm_message_encode(&bytes, keepalive);
    crypto_generichash(endorsement.key.bytes, sizeof endorsement.key.bytes, bytes.data, bytes.size,
                       NULL, 0);
    return endorsement;
}
