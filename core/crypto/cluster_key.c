/* Parses and formats cluster key files, and derives other keys from the cluster key. */
#include "core/crypto/seal_internal.h"

#include <sodium.h>
#include <string.h>

#define DIGITS (2 * (size_t)HM_KEY_BYTES)

/* Parses 64 hex digits at `*at`, and advances `*at`. */
static bool parse_digits(struct hm_bytes text, size_t *at, uint8_t out[HM_KEY_BYTES])
{
    size_t size = 0;
    if (text.size - *at < DIGITS || sodium_hex2bin(out, HM_KEY_BYTES, (const char *)text.data + *at,
                                                   DIGITS, NULL, &size, NULL) != 0) {
        return false;
    }
    *at += DIGITS;
    return size == HM_KEY_BYTES;
}

static size_t skip_space(struct hm_bytes text, size_t at)
{
    while (at < text.size && text.data[at] <= ' ' && text.data[at] != 0) {
        at++;
    }
    return at;
}

/* Parses one line at `*at`, and advances `*at` to the next line. */
static bool parse_line(struct hm_bytes text, size_t *at, uint8_t key[HM_KEY_BYTES],
                       uint8_t root[HM_KEY_BYTES])
{
    bool is_valid = parse_digits(text, at, key);
    if (is_valid && *at < text.size && text.data[*at] == ':') {
        *at += 1;
        is_valid = parse_digits(text, at, root);
    }
    size_t end = *at;
    *at = skip_space(text, end);
    return is_valid && (*at > end || end == text.size);
}

enum hm_status hm_key_parse(struct hm_bytes text, struct hm_key *out)
{
    HM_AUTO(hm_key_wipe) struct hm_key key = {0};
    size_t at = 0;
    bool is_valid = parse_line(text, &at, key.bytes, key.root);
    if (is_valid && at < text.size) {
        is_valid = parse_line(text, &at, key.second, key.second_root) && at == text.size;
    }
    if (is_valid) {
        *out = key;
    }
    return is_valid ? HM_OK : HM_BAD_BYTES;
}

bool hm_key_second(const struct hm_key *key, struct hm_key *out)
{
    if (sodium_is_zero(key->second, sizeof key->second)) {
        return false;
    }
    *out = (struct hm_key){{0}};
    memcpy(out->bytes, key->second, sizeof out->bytes);
    memcpy(out->root, key->second_root, sizeof out->root);
    return true;
}

bool hm_key_has_root(const struct hm_key *key)
{
    return !sodium_is_zero(key->root, sizeof key->root);
}

void hm_key_format(const struct hm_key *key, char text[HM_KEY_TEXT_BYTES])
{
    size_t size = DIGITS;
    sodium_bin2hex(text, DIGITS + 1, key->bytes, HM_KEY_BYTES);
    if (hm_key_has_root(key)) {
        text[size++] = ':';
        sodium_bin2hex(text + size, DIGITS + 1, key->root, HM_KEY_BYTES);
        size += DIGITS;
    }
    text[size] = '\n';
    text[size + 1] = 0;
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

uint32_t hm_key_second_id(const struct hm_key *key)
{
    HM_AUTO(hm_key_wipe) struct hm_key second = {0};
    return hm_key_second(key, &second) ? hm_key_id(&second) : 0;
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
