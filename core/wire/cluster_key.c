/* The cluster key: its text, of which a file may have two, and the keys that are derived from it.
 */
#include "core/wire/seal_parts.h"

#include "core/base/memory.h"

#include <sodium.h>
#include <string.h>

/* 64 hex digits. */
static bool parse_digits(const uint8_t *text, uint8_t out[HM_KEY_BYTES])
{
    size_t size = 0;
    return sodium_hex2bin(out, HM_KEY_BYTES, (const char *)text, 2 * (size_t)HM_KEY_BYTES, NULL,
                          &size, NULL) == 0 &&
           size == HM_KEY_BYTES;
}

static size_t skip_space(struct hm_bytes text, size_t at)
{
    while (at < text.size && text.data[at] <= ' ' && text.data[at] != 0) {
        at++;
    }
    return at;
}

enum hm_status hm_key_parse(struct hm_bytes text, struct hm_key *out)
{
    const size_t digits = 2 * (size_t)HM_KEY_BYTES;
    struct hm_key key = {0};
    bool good = text.size >= digits && parse_digits(text.data, key.bytes);
    size_t next = good ? skip_space(text, digits) : 0;
    if (good && next < text.size) {
        good = next > digits && text.size - next >= digits &&
               parse_digits(text.data + next, key.second) &&
               skip_space(text, next + digits) == text.size;
    }
    if (good) {
        *out = key;
    }
    hm_key_wipe(&key);
    return good ? HM_OK : HM_BAD_BYTES;
}

bool hm_key_second(const struct hm_key *key, struct hm_key *out)
{
    if (sodium_is_zero(key->second, sizeof key->second)) {
        return false;
    }
    *out = (struct hm_key){{0}};
    memcpy(out->bytes, key->second, sizeof out->bytes);
    return true;
}

void hm_key_format(const struct hm_key *key, char text[HM_KEY_TEXT_BYTES])
{
    sodium_bin2hex(text, HM_KEY_TEXT_BYTES, key->bytes, HM_KEY_BYTES);
    text[HM_KEY_TEXT_BYTES - 2] = '\n';
    text[HM_KEY_TEXT_BYTES - 1] = 0;
}

void hm_key_generate(const uint8_t random[HM_KEY_BYTES], struct hm_key *out)
{
    *out = (struct hm_key){{0}};
    memcpy(out->bytes, random, HM_KEY_BYTES);
}

uint32_t hm_key_id(const struct hm_key *key)
{
    uint8_t hash[crypto_generichash_BYTES];
    crypto_generichash(hash, sizeof hash, key->bytes, HM_KEY_BYTES, NULL, 0);
    return (uint32_t)hm_seal_get_le(hash, 4);
}

void hm_key_derive(const struct hm_key *key, struct hm_bytes use, uint8_t out[HM_KEY_BYTES])
{
    static const char context[] = "hivemind use ";
    crypto_generichash_state state;
    crypto_generichash_init(&state, key->bytes, HM_KEY_BYTES, HM_KEY_BYTES);
    crypto_generichash_update(&state, (const uint8_t *)context, sizeof context - 1);
    crypto_generichash_update(&state, use.data, use.size);
    crypto_generichash_final(&state, out, HM_KEY_BYTES);
    hm_wipe(&state, sizeof state);
}

void hm_key_wipe(struct hm_key *key)
{
    hm_wipe(key, sizeof *key);
}
