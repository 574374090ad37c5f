/* Validation of host, service and domain names. */
#include "core/base/ids.h"

#include <ctype.h>
#include <string.h>
#include <strings.h>

bool hm_name_is_special(struct hm_bytes name)
{
    const uint8_t *dot = name.size ? memchr(name.data, '.', name.size) : NULL;
    size_t size = dot ? (size_t)(dot - name.data) : name.size;
    const char *label = (const char *)name.data;
    return (size == 4 && strncasecmp(label, "wpad", size) == 0) ||
           (size == 6 && strncasecmp(label, "isatap", size) == 0);
}

static bool is_label_with(const struct hm_name *name, const char *inner)
{
    for (size_t i = 0; i < name->size; i++) {
        unsigned char character = (unsigned char)name->text[i];
        bool edge = i == 0 || i + 1u == name->size;
        if (character >= 0x80 ||
            !(isalnum(character) || (!edge && character && strchr(inner, character)))) {
            return false;
        }
    }
    return name->size > 0;
}

bool hm_name_is_label(const struct hm_name *name)
{
    return is_label_with(name, "-");
}

bool hm_name_is_service(const struct hm_name *name)
{
    return is_label_with(name, "-_");
}

bool hm_name_is_domain(struct hm_bytes name)
{
    struct hm_name label;
    const uint8_t *end = name.data + name.size;
    const uint8_t *dot = NULL;
    for (const uint8_t *at = name.data; name.size && name.size <= HM_DOMAIN_MAX; at = dot + 1) {
        dot = memchr(at, '.', (size_t)(end - at));
        if (!hm_name_set(&label, (const char *)at, (size_t)((dot ? dot : end) - at)) ||
            !hm_name_is_service(&label)) {
            return false;
        }
        if (!dot) {
            return strspn(label.text, "0123456789") < label.size;
        }
    }
    return false;
}

bool hm_name_is_vhost(struct hm_bytes name)
{
    size_t before = name.size > 2 && memcmp(name.data, "*.", 2) == 0 ? 2 : 0;
    return name.size <= HM_DOMAIN_MAX &&
           hm_name_is_domain((struct hm_bytes){name.data + before, name.size - before});
}
