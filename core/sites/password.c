#include "core/sites/password.h"

#include <sodium.h>
#include <string.h>

/* With the label, the output of `sha256sum` for a chosen password is not a valid digest. */
static constexpr char LABEL[] = "hivemind password 1:";
static constexpr size_t PREFIX_BYTES = sizeof HM_PASSWORD_DIGEST_PREFIX - 1;
static constexpr size_t GROUP_BYTES = 4;

static_assert(HM_PASSWORD_DIGEST_DIGITS == crypto_verify_32_BYTES);
static_assert(HM_PASSWORD_BYTES == HM_PASSWORD_RANDOM_BYTES / GROUP_BYTES * (GROUP_BYTES + 1) - 1);

void hm_password_spell(const uint8_t random[static HM_PASSWORD_RANDOM_BYTES],
                       struct hm_password *out)
{
    /* Omits i, l, o and u, which readers confuse with 1, 0 and v. */
    static constexpr char ALPHABET[] = "0123456789abcdefghjkmnpqrstvwxyz";
    static_assert(sizeof ALPHABET - 1 == 32);
    char *next = out->text;
    for (size_t i = 0; i < HM_PASSWORD_RANDOM_BYTES; i++) {
        if (i && i % GROUP_BYTES == 0) {
            *next++ = '-';
        }
        *next++ = ALPHABET[random[i] % 32];
    }
    *next = '\0';
}

struct hm_password_digest hm_password_hash(struct hm_bytes password)
{
    uint8_t hash[crypto_hash_sha256_BYTES];
    crypto_hash_sha256_state state;
    crypto_hash_sha256_init(&state);
    crypto_hash_sha256_update(&state, (const uint8_t *)LABEL, sizeof LABEL - 1);
    crypto_hash_sha256_update(&state, password.data, password.size);
    crypto_hash_sha256_final(&state, hash);
    struct hm_password_digest digest = {HM_PASSWORD_DIGEST_PREFIX};
    sodium_bin2hex(digest.text + PREFIX_BYTES, sizeof digest.text - PREFIX_BYTES, hash,
                   HM_PASSWORD_DIGEST_DIGITS / 2);
    return digest;
}

bool hm_password_digest_matches(const struct hm_password_digest *digest, struct hm_bytes listed)
{
    return listed.size == HM_PASSWORD_DIGEST_BYTES &&
           memcmp(listed.data, digest->text, PREFIX_BYTES) == 0 &&
           crypto_verify_32(listed.data + PREFIX_BYTES,
                            (const uint8_t *)digest->text + PREFIX_BYTES) == 0;
}
