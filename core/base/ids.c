#include "core/base/ids.h"

#include <ctype.h>
#include <strings.h>

bool hm_id_is_none(const struct hm_id *id)
{
    static const struct hm_id none;
    return hm_id_equal(id, &none);
}

int hm_id_compare(const struct hm_id *a, const struct hm_id *b)
{
    return memcmp(a->bytes, b->bytes, sizeof a->bytes);
}

static int digit_of(char character)
{
    if (character >= '0' && character <= '9') {
        return character - '0';
    }
    if (character >= 'a' && character <= 'f') {
        return character - 'a' + 10;
    }
    return -1;
}

bool hm_id_parse(const char *text, size_t size, struct hm_id *out)
{
    struct hm_id id;
    if (size != 2 * sizeof id.bytes) {
        return false;
    }
    for (size_t i = 0; i < sizeof id.bytes; i++) {
        int high = digit_of(text[2 * i]);
        int low = digit_of(text[2 * i + 1]);
        if (high < 0 || low < 0) {
            return false;
        }
        id.bytes[i] = (uint8_t)(high << 4 | low);
    }
    *out = id;
    return true;
}

/* Avoids printf for speed: record keys are ids, so every host event formats several. */
const char *hm_id_format(const struct hm_id *id, char text[HM_ID_TEXT_BYTES])
{
    static const char digits[] = "0123456789abcdef";
    for (size_t i = 0; i < sizeof id->bytes; i++) {
        text[2 * i] = digits[id->bytes[i] >> 4];
        text[2 * i + 1] = digits[id->bytes[i] & 15];
    }
    text[2 * sizeof id->bytes] = 0;
    return text;
}

bool hm_name_set(struct hm_name *out, const char *text, size_t size)
{
    if (size > HM_NAME_MAX || (size && memchr(text, 0, size))) {
        return false;
    }
    *out = (struct hm_name){.size = (uint8_t)size};
    if (size) {
        memcpy(out->text, text, size);
    }
    return true;
}

struct hm_name hm_name_of(const char *text)
{
    struct hm_name name = {0};
    bool fits = hm_name_set(&name, text, strlen(text));
    HM_ASSERT(fits);
    return name;
}

bool hm_name_equal(const struct hm_name *a, const struct hm_name *b)
{
    return a->size == b->size && memcmp(a->text, b->text, a->size) == 0;
}

bool hm_name_equal_nocase(const struct hm_name *a, const struct hm_name *b)
{
    return a->size == b->size && strncasecmp(a->text, b->text, a->size) == 0;
}

struct hm_name hm_name_lower(const struct hm_name *name)
{
    struct hm_name lower = *name;
    for (size_t i = 0; i < lower.size; i++) {
        lower.text[i] = (char)tolower((unsigned char)lower.text[i]);
    }
    return lower;
}

bool hm_name_is(const struct hm_name *name, const char *text)
{
    return strlen(text) == name->size && memcmp(name->text, text, name->size) == 0;
}
