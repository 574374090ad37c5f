/* Tests join tokens: their text format, and the two datagrams that give a machine the cluster
 * key. */
#include "core/base/random.h"
#include "core/crypto/enroll_frames.h"
#include "tests/unit/test.h"

#include <sodium.h>
#include <stdio.h>
#include <string.h>

static const char digits[] = "ABCDEFGHIJKLMNOPQRSTUVWXYZ234567";

static struct hm_key key_of(uint8_t fill)
{
    struct hm_key key = {{0}};
    memset(key.bytes, fill, sizeof key.bytes);
    return key;
}

/* A token of the cluster with this key. */
static struct hm_token token_of(const struct hm_key *key, uint8_t seed)
{
    struct hm_token token = {0};
    hm_token_hash_key(key, token.key_hash);
    memset(token.seed, seed, sizeof token.seed);
    return token;
}

/* ---- the text ---- */

static enum hm_status parse(const char *text, struct hm_token *token, const char *complaint)
{
    struct hm_buf error = {0};
    struct hm_bytes addresses = {0};
    enum hm_status status = hm_token_parse(hm_bytes_of_text(text), token, &addresses, &error);
    hm_buf_append(&error, "", 1);
    if (!strstr((const char *)error.data, complaint)) {
        fail_msg("'%s' lacks '%s'", (const char *)error.data, complaint);
    }
    hm_buf_fini(&error);
    return status;
}

TEST(test_a_token_is_58_characters)
{
    struct hm_key key = key_of(7);
    struct hm_token token = token_of(&key, 9);
    struct hm_token again = {0};
    struct hm_bytes addresses;
    struct hm_buf error = {0};
    char text[HM_TOKEN_TEXT_BYTES];
    char longer[HM_TOKEN_TEXT_BYTES + 32];
    hm_token_format(&token, text);
    assert_int_equal(strlen(text), 58);
    assert_memory_equal(text, "hm1-", 4);
    assert_int_equal(strspn(text + 4, digits), 54);
    snprintf(longer, sizeof longer, "  %s@10.0.0.1,db8.test:99\n", text);
    for (char *c = longer; *c != '@'; c++) {
        *c = (char)(*c >= 'A' && *c <= 'Z' ? *c + 32 : *c); /* lower case is accepted */
    }
    assert_int_equal(hm_token_parse(hm_bytes_of_text(longer), &again, &addresses, &error), HM_OK);
    assert_memory_equal(&again, &token, sizeof token);
    assert_true(hm_bytes_equal(addresses, hm_bytes_of_text("10.0.0.1,db8.test:99")));
    assert_int_equal(parse(text, &again, ""), HM_OK);
    assert_int_equal(error.size, 0);
}

/* The checksum detects every wrong character and every transposition of two characters. */
TEST(test_a_typing_error_is_found)
{
    struct hm_key key = key_of(3);
    struct hm_random random;
    hm_random_init(&random, 5);
    for (int round = 0; round < 20; round++) {
        struct hm_token token = token_of(&key, (uint8_t)hm_random_below(&random, 256));
        struct hm_token untouched = {{1}, {2}};
        char text[HM_TOKEN_TEXT_BYTES];
        hm_token_format(&token, text);
        for (size_t at = 4; at < 58; at++) {
            char right = text[at];
            for (size_t i = 0; i < 32; i++) {
                text[at] = digits[i];
                if (digits[i] != right) {
                    assert_int_equal(parse(text, &untouched, "typing error"), HM_BAD_BYTES);
                }
            }
            text[at] = right;
            if (at + 1 < 58 && text[at + 1] != right) {
                text[at] = text[at + 1];
                text[at + 1] = right;
                assert_int_equal(parse(text, &untouched, "typing error"), HM_BAD_BYTES);
                text[at + 1] = text[at];
                text[at] = right;
            }
        }
        assert_int_equal(untouched.key_hash[0], 1);
    }
}

TEST(test_token_parse_errors_name_the_cause)
{
    struct hm_key key = key_of(3);
    struct hm_token token = token_of(&key, 4);
    char text[HM_TOKEN_TEXT_BYTES];
    hm_token_format(&token, text);
    assert_int_equal(parse("", &token, "begins with hm1-"), HM_BAD_BYTES);
    assert_int_equal(parse("@10.0.0.1", &token, "begins with hm1-"), HM_BAD_BYTES);
    assert_int_equal(parse("hm2-AAAA", &token, "begins with hm1-"), HM_BAD_BYTES);
    assert_int_equal(parse("hm1-", &token, "found 0 characters"), HM_BAD_BYTES);
    text[57] = 0;
    assert_int_equal(parse(text, &token, "found 53 characters"), HM_BAD_BYTES);
    text[10] = '0';
    assert_int_equal(parse(text, &token,
                           "character 11 is '0', and tokens never contain this character; did you "
                           "mean the letter O?"),
                     HM_BAD_BYTES);
    text[10] = '\x1b';
    assert_int_equal(parse(text, &token, "character 11 is not printable"), HM_BAD_BYTES);
    assert_int_equal(parse("hm1-AAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAA",
                           &token, "copy the token again"),
                     HM_BAD_BYTES);
}

/* ---- the exchange ---- */

struct exchange {
    struct hm_key key;
    struct hm_token token;
    uint8_t key_hash[HM_TOKEN_HASH_BYTES]; /* the member's */
    uint8_t secret[HM_ENROLL_SECRET_BYTES];
    uint8_t frame[HM_ENROLL_FRAME_BYTES];
    struct hm_enroll_request question;
    struct hm_buf answer;
};

static const uint8_t member_secret[HM_ENROLL_SECRET_BYTES] = {77};

static struct hm_bytes view_of(const struct exchange *exchange)
{
    return (struct hm_bytes){exchange->frame, sizeof exchange->frame};
}

static void build_request(struct exchange *exchange, const char *body)
{
    *exchange = (struct exchange){.key = key_of(1), .secret = {55}};
    exchange->token = token_of(&exchange->key, 2);
    hm_token_hash_key(&exchange->key, exchange->key_hash);
    hm_enroll_build_request(&exchange->token, exchange->secret, hm_bytes_of_text(body),
                            exchange->frame);
}

static void answer(struct exchange *exchange, bool with_key, const char *message)
{
    struct hm_bytes body;
    assert_int_equal(
        hm_enroll_read(exchange->key_hash, view_of(exchange), &exchange->question, &body), HM_OK);
    assert_int_equal(hm_enroll_reply(&exchange->key, with_key, &exchange->question, member_secret,
                                     hm_bytes_of_text(message), &exchange->answer),
                     HM_OK);
    assert_true(exchange->answer.size <= sizeof exchange->frame);
}

/* Returns the content of the reply as the requester sees it, or "" if decryption fails. */
static const char *open_answer(const struct exchange *exchange, const struct hm_token *token,
                               const uint8_t *secret, bool wants_key)
{
    static char text[128];
    struct hm_buf plain = {0};
    struct hm_key key;
    bool has_key = !wants_key;
    text[0] = 0;
    if (hm_enroll_open(token, secret, exchange->frame, hm_buf_view(&exchange->answer), &key,
                       &has_key, &plain) == HM_OK) {
        snprintf(text, sizeof text, "%.*s", (int)plain.size, (const char *)plain.data);
        assert_int_equal(has_key, wants_key);
        assert_true(!has_key || memcmp(&key, &exchange->key, sizeof key) == 0);
    } else {
        assert_int_equal(plain.size, 0);
    }
    hm_buf_fini(&plain);
    return text;
}

TEST(test_a_token_obtains_the_cluster_key)
{
    struct exchange exchange;
    struct hm_bytes body;
    uint8_t public_key[HM_TOKEN_PUBLIC_BYTES];
    build_request(&exchange, "who I am");
    hm_token_public(&exchange.token, public_key);
    assert_int_equal(
        hm_enroll_read(exchange.key_hash, view_of(&exchange), &exchange.question, &body), HM_OK);
    assert_true(hm_bytes_equal(body, hm_bytes_of_text("who I am")));
    assert_true(
        hm_enroll_is_signed(view_of(&exchange), (struct hm_bytes){public_key, sizeof public_key}));
    answer(&exchange, true, "welcome");
    assert_string_equal(open_answer(&exchange, &exchange.token, exchange.secret, true), "welcome");
    hm_buf_clear(&exchange.answer);
    answer(&exchange, false, "used up");
    assert_string_equal(open_answer(&exchange, &exchange.token, exchange.secret, false), "used up");
    hm_buf_fini(&exchange.answer);
}

/* An attacker has recorded the exchange, and obtains the token afterward. */
TEST(test_a_recording_and_the_token_open_nothing)
{
    struct exchange exchange;
    const uint8_t guess[HM_ENROLL_SECRET_BYTES] = {56};
    build_request(&exchange, "x");
    answer(&exchange, true, "welcome");
    assert_string_equal(open_answer(&exchange, &exchange.token, guess, true), "");
    /* The reply to one request is not valid for the next request. */
    struct exchange next = exchange;
    hm_enroll_build_request(&next.token, guess, hm_bytes_of_text("x"), next.frame);
    assert_string_equal(open_answer(&next, &next.token, guess, true), "");
    assert_string_equal(open_answer(&next, &next.token, exchange.secret, true), "");
    hm_buf_fini(&exchange.answer);
}

/* A member of a different cluster, or an impostor, cannot produce any reply that the requester
 * accepts, not even a rejection. */
TEST(test_an_impostor_cannot_answer_an_enrollment)
{
    struct exchange exchange;
    struct hm_key other = key_of(9);
    struct hm_bytes body;
    uint8_t other_hash[HM_TOKEN_HASH_BYTES];
    build_request(&exchange, "x");
    hm_token_hash_key(&other, other_hash);
    assert_int_equal(hm_enroll_read(other_hash, view_of(&exchange), &exchange.question, &body),
                     HM_UNSEALED);
    answer(&exchange, true, "welcome");
    for (int with_key = 0; with_key < 2; with_key++) {
        hm_buf_clear(&exchange.answer);
        assert_int_equal(hm_enroll_reply(&other, with_key, &exchange.question, member_secret,
                                         hm_bytes_of_text("no"), &exchange.answer),
                         HM_OK);
        assert_string_equal(open_answer(&exchange, &exchange.token, exchange.secret, with_key), "");
    }
    hm_buf_fini(&exchange.answer);
}

static void hash(const uint8_t *key, size_t key_size, const char *context,
                 const struct hm_bytes *parts, size_t count, uint8_t out[32])
{
    crypto_generichash_state state;
    crypto_generichash_init(&state, key, key_size, 32);
    crypto_generichash_update(&state, (const uint8_t *)context, strlen(context));
    for (size_t i = 0; i < count; i++) {
        crypto_generichash_update(&state, parts[i].data, parts[i].size);
    }
    crypto_generichash_final(&state, out, 32);
}

/* Forges a reply in the format of enroll_frames.h. The attacker once had a token for the cluster
 * and knows its hash, and presents `reported` as the cluster key. */
static void forge_answer(struct exchange *exchange, const struct hm_key *reported)
{
    uint8_t head[34] = {HM_ENROLL_ANSWER, 1};
    uint8_t shared[32];
    uint8_t subkey[32];
    uint8_t content[1 + 32 + 32 + 3] = {1};
    static const uint8_t nonce[12];
    unsigned long long size;
    const struct hm_enroll_request *question = &exchange->question;
    const struct hm_bytes check = {question->check, sizeof question->check};
    const struct hm_bytes message = hm_bytes_of_text("yes");
    crypto_scalarmult_base(head + 2, member_secret);
    assert_int_equal(crypto_scalarmult(shared, member_secret, question->fresh_key), 0);
    const struct hm_bytes parts[] = {
        {shared, 32}, {head + 2, 32}, {question->fresh_key, 32}, check};
    hash(exchange->token.key_hash, HM_TOKEN_HASH_BYTES, "hivemind enroll answer", parts, 4, subkey);
    memcpy(content + 1, reported->bytes, 32);
    memcpy(content + 33, reported->root, 32);
    memcpy(content + 65, message.data, message.size);
    hm_buf_clear(&exchange->answer);
    hm_buf_append(&exchange->answer, head, sizeof head);
    crypto_aead_chacha20poly1305_ietf_encrypt(hm_buf_extend(&exchange->answer, sizeof content + 16),
                                              &size, content, sizeof content, head, sizeof head,
                                              NULL, nonce, subkey);
}

TEST(test_a_token_holder_cannot_substitute_the_key)
{
    struct exchange exchange;
    const struct hm_key evil = key_of(66);
    build_request(&exchange, "x");
    answer(&exchange, true, "welcome");
    forge_answer(&exchange, &exchange.key); /* anyone with the real key is a member */
    assert_string_equal(open_answer(&exchange, &exchange.token, exchange.secret, true), "yes");
    forge_answer(&exchange, &evil);
    assert_string_equal(open_answer(&exchange, &exchange.token, exchange.secret, true), "");
    struct hm_key other_root = exchange.key;
    other_root.root[0] ^= 1;
    forge_answer(&exchange, &other_root);
    assert_string_equal(open_answer(&exchange, &exchange.token, exchange.secret, true), "");
    hm_buf_fini(&exchange.answer);
}

static bool is_authentic(const struct hm_root_key *signer, const struct exchange *signed_for,
                         const struct exchange *requested)
{
    HM_LOCAL(hm_buf, answer);
    HM_LOCAL(hm_buf, signed_answer);
    const struct hm_enroll_digest digest = hm_enroll_digest_of(view_of(signed_for));
    hm_message_encode(&answer, &HM_MSG(enroll_answer, .cluster = 7));
    hm_enroll_sign_answer(signer, &digest, hm_buf_view(&answer), &signed_answer);
    assert_false(hm_enroll_is_authentic(&requested->key, requested->frame, hm_buf_view(&answer)));
    for (size_t i = 0; i < signed_answer.size; i++) {
        signed_answer.data[i] ^= 1;
        assert_false(
            hm_enroll_is_authentic(&requested->key, requested->frame, hm_buf_view(&signed_answer)));
        signed_answer.data[i] ^= 1;
    }
    return hm_enroll_is_authentic(&requested->key, requested->frame, hm_buf_view(&signed_answer));
}

TEST(test_the_root_key_signs_an_answer_for_one_request)
{
    struct exchange exchange, other;
    struct hm_root_key root, other_root;
    hm_root_key_init(&root, (uint8_t[HM_KEY_BYTES]){1});
    hm_root_key_init(&other_root, (uint8_t[HM_KEY_BYTES]){2});
    build_request(&exchange, "x");
    build_request(&other, "y");
    memcpy(exchange.key.root, root.public_key, sizeof exchange.key.root);
    assert_true(is_authentic(&root, &exchange, &exchange));
    assert_false(is_authentic(&other_root, &exchange, &exchange));
    assert_false(is_authentic(&root, &other, &exchange));
}

TEST(test_modified_datagrams_are_rejected)
{
    struct exchange exchange;
    struct hm_enroll_request question;
    struct hm_bytes body;
    build_request(&exchange, "who I am");
    answer(&exchange, true, "welcome");
    /* The rest: see hm_enroll_is_from_key. */
    size_t used = HM_ENROLL_FRAME_BYTES - HM_SIGNATURE_BYTES;
    for (size_t i = 0; i < used; i++) {
        exchange.frame[i] ^= 1;
        assert_int_not_equal(
            hm_enroll_read(exchange.key_hash, view_of(&exchange), &question, &body), HM_OK);
        exchange.frame[i] ^= 1;
    }
    for (size_t i = 0; i < exchange.answer.size; i++) {
        exchange.answer.data[i] ^= 0x80;
        assert_string_equal(open_answer(&exchange, &exchange.token, exchange.secret, true), "");
        exchange.answer.data[i] ^= 0x80;
    }
    assert_string_equal(open_answer(&exchange, &exchange.token, exchange.secret, true), "welcome");
    hm_buf_fini(&exchange.answer);
}

/* The holder of an old token can make a request that is processed, but cannot sign for any other
 * token. */
TEST(test_a_token_cannot_sign_for_another_token)
{
    struct exchange exchange;
    struct hm_enroll_request question;
    struct hm_bytes body;
    uint8_t public_key[HM_TOKEN_PUBLIC_BYTES];
    build_request(&exchange, "x");
    struct hm_token valid = token_of(&exchange.key, 3);
    hm_token_public(&valid, public_key);
    assert_int_equal(hm_enroll_read(exchange.key_hash, view_of(&exchange), &question, &body),
                     HM_OK);
    assert_false(
        hm_enroll_is_signed(view_of(&exchange), (struct hm_bytes){public_key, sizeof public_key}));
    assert_false(hm_enroll_is_signed(view_of(&exchange), (struct hm_bytes){public_key, 31}));
}
