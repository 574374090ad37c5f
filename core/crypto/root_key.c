#include "core/crypto/root_key.h"

#include <sodium.h>
#include <string.h>

#define PREFIX       "root:"
#define PREFIX_BYTES (sizeof PREFIX - 1)

void hm_root_key_init(struct hm_root_key *key, const uint8_t seed[HM_KEY_BYTES])
{
    crypto_sign_seed_keypair(key->public_key, key->secret, seed);
}

void hm_root_key_fini(struct hm_root_key *key)
{
    hm_wipe(key, sizeof *key);
}

bool hm_root_key_is_set(const struct hm_root_key *key)
{
    return !sodium_is_zero(key->public_key, sizeof key->public_key);
}

enum hm_status hm_root_key_parse(struct hm_bytes text, struct hm_root_key *out)
{
    HM_AUTO(hm_key_wipe) struct hm_key seed = {0};
    if (text.size < PREFIX_BYTES || memcmp(text.data, PREFIX, PREFIX_BYTES) != 0) {
        return HM_BAD_BYTES;
    }
    struct hm_bytes digits = {text.data + PREFIX_BYTES, text.size - PREFIX_BYTES};
    bool is_valid = hm_key_parse(digits, &seed) == HM_OK && !hm_key_has_root(&seed) &&
                    sodium_is_zero(seed.second, sizeof seed.second);
    if (is_valid) {
        hm_root_key_init(out, seed.bytes);
    }
    return is_valid ? HM_OK : HM_BAD_BYTES;
}

void hm_root_key_format(const struct hm_root_key *key, char text[HM_ROOT_KEY_TEXT_BYTES])
{
    memcpy(text, PREFIX, PREFIX_BYTES);
    sodium_bin2hex(text + PREFIX_BYTES, HM_ROOT_KEY_TEXT_BYTES - PREFIX_BYTES, key->secret,
                   HM_KEY_BYTES);
    text[HM_ROOT_KEY_TEXT_BYTES - 2] = '\n';
    text[HM_ROOT_KEY_TEXT_BYTES - 1] = 0;
}

static void put_signed_text(const char *context, struct hm_bytes text, struct hm_buf *out)
{
    hm_buf_append(out, context, strlen(context) + 1);
    hm_buf_append(out, text.data, text.size);
}

void hm_root_key_sign(const struct hm_root_key *key, const char *context, struct hm_bytes text,
                      uint8_t signature[HM_SIGNATURE_BYTES])
{
    HM_LOCAL(hm_buf, all);
    put_signed_text(context, text, &all);
    crypto_sign_detached(signature, NULL, all.data, all.size, key->secret);
}

struct hm_roots hm_roots_of(const struct hm_key *key)
{
    struct hm_roots roots;
    memcpy(roots.keys[0], key->root, sizeof roots.keys[0]);
    memcpy(roots.keys[1], key->second_root, sizeof roots.keys[1]);
    return roots;
}

bool hm_roots_include(const struct hm_roots *roots, const struct hm_root_key *key)
{
    return hm_root_key_is_set(key) &&
           (memcmp(roots->keys[0], key->public_key, HM_PUBLIC_KEY_BYTES) == 0 ||
            memcmp(roots->keys[1], key->public_key, HM_PUBLIC_KEY_BYTES) == 0);
}

bool hm_roots_verify(const struct hm_roots *roots, const char *context, struct hm_bytes text,
                     struct hm_bytes signature)
{
    HM_LOCAL(hm_buf, all);
    put_signed_text(context, text, &all);
    for (size_t i = 0; i < HM_COUNT(roots->keys) && signature.size == HM_SIGNATURE_BYTES; i++) {
        if (!sodium_is_zero(roots->keys[i], HM_PUBLIC_KEY_BYTES) &&
            crypto_sign_verify_detached(signature.data, all.data, all.size, roots->keys[i]) == 0) {
            return true;
        }
    }
    return false;
}

/* ---- control certificates ---- */

static struct hm_bytes put_subject(uint64_t cluster, const struct hm_id *key_id, struct hm_buf *out)
{
    hm_put_u64(out, cluster);
    hm_buf_append(out, key_id->bytes, sizeof key_id->bytes);
    return hm_buf_view(out);
}

void hm_certificate_issue(const struct hm_root_key *key, uint64_t cluster,
                          const struct hm_id *key_id, uint8_t certificate[HM_SIGNATURE_BYTES])
{
    HM_LOCAL(hm_buf, subject);
    hm_root_key_sign(key, HM_ROOT_SIGNS_CERTIFICATE, put_subject(cluster, key_id, &subject),
                     certificate);
}

bool hm_certificate_verify(const struct hm_roots *roots, uint64_t cluster,
                           const struct hm_id *key_id, struct hm_bytes certificate)
{
    HM_LOCAL(hm_buf, subject);
    return hm_roots_verify(roots, HM_ROOT_SIGNS_CERTIFICATE, put_subject(cluster, key_id, &subject),
                           certificate);
}
