/* The users of a login with passwords. password.h computes the digests. No I/O. */
#pragma once

#include "core/base/bytes.h"

#define HM_PASSWORD_DIGEST_PREFIX "pw1-"

constexpr uint32_t HM_SITE_USERS_MAX = 32;

enum {
    HM_SITE_USER_NAME_BYTES_MAX = 64,
    HM_PASSWORD_DIGEST_DIGITS = 32, /* lowercase hexadecimal digits, after the prefix */
    HM_PASSWORD_DIGEST_BYTES = sizeof HM_PASSWORD_DIGEST_PREFIX - 1 + HM_PASSWORD_DIGEST_DIGITS,
};

struct hm_site_user {
    struct hm_bytes name, digest;
};

/* These functions return a static message if their argument is invalid, and otherwise nullptr. The
 * message contains no value, because the value may be a password. */
const char *hm_site_user_find_name_error(struct hm_bytes name);
const char *hm_site_user_find_error(const struct hm_site_user *user);
