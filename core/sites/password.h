/* The passwords of site_users.h, and their digests. Every password has 100 random bits, so a fast
 * hash without a salt suffices, and a digest is not secret. No I/O. */
#pragma once

#include "core/sites/site_users.h"

enum { HM_PASSWORD_RANDOM_BYTES = 20, HM_PASSWORD_BYTES = 24 };

struct hm_password {
    char text[HM_PASSWORD_BYTES + 1];
};

struct hm_password_digest {
    char text[HM_PASSWORD_DIGEST_BYTES + 1];
};

/* Spells five bits of each byte, as in "k3vq-9xmd-2hta-wn7c-p4re". The caller wipes both. */
void hm_password_spell(const uint8_t random[static HM_PASSWORD_RANDOM_BYTES],
                       struct hm_password *out);
/* Returns "pw1-" and the first 128 bits of the SHA-256 of a fixed label and the untrusted text.
 * Site files and records contain the result, so it must never change. */
struct hm_password_digest hm_password_hash(struct hm_bytes password);
/* Returns true if `listed`, an untrusted text, is this digest. The time does not depend on the
 * digits. */
bool hm_password_digest_matches(const struct hm_password_digest *digest, struct hm_bytes listed);
