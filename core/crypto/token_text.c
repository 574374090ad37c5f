#include "core/crypto/token_text.h"

#include <sodium.h>
#include <string.h>

#define PREFIX       "hm1-"
#define PREFIX_CHARS 4u
#define CODE_CHARS   54u
#define DATA_BYTES   (HM_TOKEN_HASH_BYTES + HM_TOKEN_SEED_BYTES)
#define CHECK_BITS   14u
#define CODE_BYTES   34u /* 54 characters are 270 bits: the last two of these bytes are 0 */

#define BASE64 sodium_base64_VARIANT_URLSAFE_NO_PADDING

_Static_assert(PREFIX_CHARS + CODE_CHARS + 2 + HM_TOKEN_CERTIFICATE_BYTES / 3 * 4 ==
                   HM_TOKEN_TEXT_BYTES,
               "");
_Static_assert(CODE_CHARS * 5 == DATA_BYTES * 8 + CHECK_BITS, "");
_Static_assert(HM_TOKEN_PUBLIC_BYTES == crypto_sign_PUBLICKEYBYTES, "");

/* CRC-14 with the GSM polynomial (3GPP TS 45.003). It detects every burst error of up to 14
 * bits, which includes one wrong character and two adjacent characters that were swapped. */
static uint16_t compute_checksum(const uint8_t data[DATA_BYTES])
{
    const unsigned polynomial = 0x202d;
    unsigned sum = 0;
    for (size_t i = 0; i < DATA_BYTES * 8; i++) {
        unsigned bit = data[i / 8] >> (7 - i % 8) & 1u;
        unsigned top = sum >> (CHECK_BITS - 1) & 1u;
        sum = (sum << 1 & 0x3fffu) ^ (top != bit ? polynomial : 0);
    }
    return (uint16_t)sum;
}

/* Returns the value of a base32 digit, or -1. */
static int value_of(uint8_t c)
{
    if (c >= 'a' && c <= 'z') {
        return c - 'a';
    }
    if (c >= 'A' && c <= 'Z') {
        return c - 'A';
    }
    return c >= '2' && c <= '7' ? c - '2' + 26 : -1;
}

/* Returns the letter that a digit may have been mistaken for, or NULL. */
static const char *similar_letter(uint8_t c)
{
    switch (c) {
    case '0':
        return "the letter O";
    case '1':
        return "the letter I or L";
    case '8':
        return "the letter B";
    case '9':
        return "the letter G";
    default:
        return NULL;
    }
}

static enum hm_status explain_character(uint8_t c, size_t at, struct hm_buf *error)
{
    const char *intended = similar_letter(c);
    hm_buf_printf(error, "invalid join token: character %zu ", PREFIX_CHARS + at + 1);
    if (c > ' ' && c < 0x7f) {
        hm_buf_printf(error, "is '%c'", c);
    } else {
        hm_buf_append_text(error, "is not printable");
    }
    hm_buf_append_text(error, ", and tokens never contain this character");
    if (intended) {
        hm_buf_printf(error, "; did you mean %s?", intended);
    }
    return HM_BAD_BYTES;
}

static struct hm_bytes trim_whitespace(struct hm_bytes text)
{
    while (text.size > 0 && text.data[0] <= ' ') {
        text.data++;
        text.size--;
    }
    while (text.size > 0 && text.data[text.size - 1] <= ' ') {
        text.size--;
    }
    return text;
}

static bool has_prefix(struct hm_bytes text)
{
    return text.size >= PREFIX_CHARS && (text.data[0] | 0x20) == 'h' &&
           (text.data[1] | 0x20) == 'm' && text.data[2] == '1' && text.data[3] == '-';
}

static enum hm_status read_code(struct hm_bytes code, struct hm_token *out, struct hm_buf *error)
{
    uint8_t bytes[CODE_BYTES] = {0};
    for (size_t i = 0; i < code.size; i++) {
        int value = value_of(code.data[i]);
        if (value < 0) {
            hm_wipe(bytes, sizeof bytes);
            return explain_character(code.data[i], i, error);
        }
        for (size_t bit = 0; bit < 5 && i < CODE_CHARS; bit++) {
            size_t at = i * 5 + bit;
            bytes[at / 8] |= (uint8_t)((value >> (4 - bit) & 1) << (7 - at % 8));
        }
    }
    unsigned sum = (unsigned)bytes[DATA_BYTES] << 6 | bytes[DATA_BYTES + 1] >> 2;
    enum hm_status status = HM_BAD_BYTES;
    if (code.size != CODE_CHARS) {
        hm_buf_printf(error,
                      "invalid join token: found %zu characters after " PREFIX
                      " instead of %u; copy the token again",
                      code.size, CODE_CHARS);
    } else if (compute_checksum(bytes) != sum) {
        hm_buf_append_text(error, "invalid join token: checksum mismatch; check for typing errors");
    } else {
        memcpy(out->key_hash, bytes, HM_TOKEN_HASH_BYTES);
        memcpy(out->seed, bytes + HM_TOKEN_HASH_BYTES, HM_TOKEN_SEED_BYTES);
        status = HM_OK;
    }
    hm_wipe(bytes, sizeof bytes);
    return status;
}

enum hm_status hm_token_parse(struct hm_bytes text, struct hm_token *out,
                              struct hm_bytes *addresses, struct hm_buf *error)
{
    text = trim_whitespace(text);
    const uint8_t *at = text.size > 0 ? memchr(text.data, '@', text.size) : NULL;
    struct hm_bytes code = {text.data, at ? (size_t)(at - text.data) : text.size};
    if (!has_prefix(code)) {
        hm_buf_append_text(error,
                           "invalid join token: a token begins with " PREFIX
                           "; create a token with `hivemind token create` on a control node");
        return HM_BAD_BYTES;
    }
    code.data += PREFIX_CHARS;
    code.size -= PREFIX_CHARS;
    const uint8_t *dot = memchr(code.data, '.', code.size);
    out->certificate_size = 0;
    if (dot) {
        size_t size = (size_t)(code.data + code.size - dot) - 1;
        code.size -= size + 1;
        if (size == 0 ||
            sodium_base642bin(out->certificate, sizeof out->certificate, (const char *)dot + 1,
                              size, NULL, &out->certificate_size, NULL, BASE64) != 0) {
            hm_buf_append_text(error, "invalid join token: the part after the dot is corrupt");
            return HM_BAD_BYTES;
        }
    }
    enum hm_status status = read_code(code, out, error);
    if (status == HM_OK) {
        *addresses = at ? trim_whitespace(
                              (struct hm_bytes){at + 1, (size_t)(text.data + text.size - at) - 1})
                        : (struct hm_bytes){0};
    }
    return status;
}

void hm_token_format(const struct hm_token *token, char text[HM_TOKEN_TEXT_BYTES])
{
    static const char digits[] = "ABCDEFGHIJKLMNOPQRSTUVWXYZ234567";
    uint8_t bytes[CODE_BYTES];
    memcpy(bytes, token->key_hash, HM_TOKEN_HASH_BYTES);
    memcpy(bytes + HM_TOKEN_HASH_BYTES, token->seed, HM_TOKEN_SEED_BYTES);
    uint16_t sum = compute_checksum(bytes);
    bytes[DATA_BYTES] = (uint8_t)(sum >> 6);
    bytes[DATA_BYTES + 1] = (uint8_t)(sum << 2);
    memcpy(text, PREFIX, PREFIX_CHARS);
    for (size_t i = 0; i < CODE_CHARS; i++) {
        unsigned value = 0;
        for (size_t at = i * 5; at < i * 5 + 5; at++) {
            value = value << 1 | (bytes[at / 8] >> (7 - at % 8) & 1u);
        }
        text[PREFIX_CHARS + i] = digits[value];
    }
    char *end = text + PREFIX_CHARS + CODE_CHARS;
    *end = token->certificate_size ? '.' : 0;
    if (token->certificate_size) {
        sodium_bin2base64(end + 1, (size_t)(text + HM_TOKEN_TEXT_BYTES - end) - 1,
                          token->certificate, token->certificate_size, BASE64);
    }
    hm_wipe(bytes, sizeof bytes);
}

void hm_token_wipe(struct hm_token *token)
{
    hm_wipe(token, sizeof *token);
}

void hm_token_commit_to_key(const struct hm_key *key, uint8_t out[HM_KEY_BYTES])
{
    hm_key_derive(key, hm_bytes_of_text("token commitment"), out);
}

void hm_token_hash_parts(const uint8_t commitment[HM_KEY_BYTES], const uint8_t root[HM_KEY_BYTES],
                         uint8_t out[HM_TOKEN_HASH_BYTES])
{
    crypto_generichash(out, HM_TOKEN_HASH_BYTES, root, HM_KEY_BYTES, commitment, HM_KEY_BYTES);
}

void hm_token_hash_key(const struct hm_key *key, uint8_t out[HM_TOKEN_HASH_BYTES])
{
    uint8_t commitment[HM_KEY_BYTES];
    hm_token_commit_to_key(key, commitment);
    hm_token_hash_parts(commitment, key->root, out);
}

void hm_token_sign_keys(const struct hm_token *token, uint8_t public_key[HM_TOKEN_PUBLIC_BYTES],
                        uint8_t secret_key[HM_TOKEN_SECRET_BYTES])
{
    static const uint8_t context[] = "hivemind token key";
    uint8_t seed[crypto_sign_SEEDBYTES];
    crypto_generichash(seed, sizeof seed, context, sizeof context - 1, token->seed,
                       HM_TOKEN_SEED_BYTES);
    crypto_sign_seed_keypair(public_key, secret_key, seed);
    hm_wipe(seed, sizeof seed);
}

void hm_token_public(const struct hm_token *token, uint8_t out[HM_TOKEN_PUBLIC_BYTES])
{
    uint8_t secret_key[HM_TOKEN_SECRET_BYTES];
    hm_token_sign_keys(token, out, secret_key);
    hm_wipe(secret_key, sizeof secret_key);
}
