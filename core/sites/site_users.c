#include "core/sites/site_users.h"

#include <string.h>

#define DIGITS "0123456789"

static bool consists_of(struct hm_bytes text, const char *characters)
{
    return !HM_FIND(text.data, text.size, byte, *byte == 0 || !strchr(characters, *byte));
}

const char *hm_site_user_find_name_error(struct hm_bytes name)
{
    if (name.size == 0 || name.size > HM_SITE_USER_NAME_BYTES_MAX ||
        !consists_of(name, "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ._@-" DIGITS)) {
        return "a user name has 1 to 64 ASCII letters, digits and the characters ._@-";
    }
    return nullptr;
}

static bool is_digest(struct hm_bytes text)
{
    const struct hm_bytes prefix = hm_bytes_of_text(HM_PASSWORD_DIGEST_PREFIX);
    return text.size == HM_PASSWORD_DIGEST_BYTES && hm_bytes_has_prefix(text, prefix) &&
           consists_of((struct hm_bytes){text.data + prefix.size, HM_PASSWORD_DIGEST_DIGITS},
                       DIGITS "abcdef");
}

const char *hm_site_user_find_error(const struct hm_site_user *user)
{
    const char *message = hm_site_user_find_name_error(user->name);
    if (!message && !is_digest(user->digest)) {
        return "expected a digest that begins with " HM_PASSWORD_DIGEST_PREFIX
               ", not a password or another hash. Run `hivemind password USER`, and copy its line "
               "for the site file";
    }
    return message;
}
