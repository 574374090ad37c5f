/* Tests sealed (encrypted and authenticated) frames. A frame is accepted only once, only with
 * the right key, and only if it is unmodified. */
#include "core/base/memory.h"
#include "core/crypto/seal.h"
#include "tests/unit/test.h"

#include <string.h>

static struct hm_key key_of(uint8_t fill)
{
    uint8_t random[HM_KEY_BYTES];
    struct hm_key key;
    memset(random, fill, sizeof random);
    hm_key_generate(random, &key);
    return key;
}

TEST(test_keys_are_formatted_and_parsed)
{
    struct hm_key key = key_of(0xa5);
    struct hm_key again = {0};
    char text[HM_KEY_TEXT_BYTES];
    hm_key_format(&key, text);
    assert_string_equal(text, "a5a5a5a5a5a5a5a5a5a5a5a5a5a5a5a5a5a5a5a5a5a5a5a5a5a5a5a5a5a5a5a5\n");
    assert_int_equal(hm_key_parse(hm_bytes_of_text(text), &again), HM_OK);
    assert_memory_equal(&again, &key, sizeof key);
    struct hm_key untouched = key_of(1);
    text[63] = 'g';
    assert_int_equal(hm_key_parse(hm_bytes_of_text(text), &untouched), HM_BAD_BYTES);
    text[63] = '\n';
    assert_int_equal(hm_key_parse(hm_bytes_of_text(text), &untouched), HM_BAD_BYTES);
    assert_int_equal(hm_key_parse(hm_bytes_of_text(""), &untouched), HM_BAD_BYTES);
    assert_int_equal(untouched.bytes[0], 1);
    struct hm_key other = key_of(0xa6);
    assert_int_not_equal(hm_key_id(&key), hm_key_id(&other));
}

/* During key rotation, the key file has two keys. The first encrypts, and both decrypt. */
TEST(test_the_first_key_encrypts_and_both_keys_decrypt)
{
    struct hm_key old = key_of(0xa5);
    struct hm_key fresh = key_of(0xb6);
    struct hm_key both = {{0}};
    memset(fresh.root, 0xd8, sizeof fresh.root);
    struct hm_key second;
    char text[HM_KEY_TEXT_BYTES];
    struct hm_buf file = {0};
    hm_key_format(&old, text);
    hm_buf_append_text(&file, text);
    hm_key_format(&fresh, text);
    hm_buf_append_text(&file, text);
    assert_false(hm_key_second(&old, &second));
    assert_int_equal(hm_key_parse(hm_buf_view(&file), &both), HM_OK);
    assert_int_equal(hm_key_id(&both), hm_key_id(&old));
    assert_true(hm_key_second(&both, &second));
    assert_memory_equal(&second, &fresh, sizeof fresh);
    hm_put_u8(&file, 'a');
    assert_int_equal(hm_key_parse(hm_buf_view(&file), &both), HM_BAD_BYTES);
    hm_buf_fini(&file);

    const struct hm_key others[] = {old, fresh, key_of(0xc7)};
    for (size_t i = 0; i < 3; i++) {
        struct hm_sealer sealer;
        struct hm_buf frame = {0};
        struct hm_buf plain = {0};
        uint8_t preamble[HM_PREAMBLE_BYTES];
        uint64_t cluster;
        hm_sealer_init(&sealer, &others[i], 7 + i);

        hm_seal_shared(&sealer, 1, hm_bytes_of_text("hello"), &frame);
        assert_int_equal(hm_open_shared(&both, hm_buf_view(&frame), &cluster, &plain),
                         i < 2 ? HM_OK : HM_UNSEALED);
        assert_int_equal(plain.size, i < 2 ? 5 : 0);
        hm_preamble_make(&others[i], 1, (const uint8_t[HM_PREAMBLE_RANDOM_BYTES]){0}, preamble);
        assert_int_equal(hm_preamble_read(&both, preamble, &cluster), i == 0 ? HM_OK : HM_UNSEALED);
        hm_buf_fini(&frame);
        hm_buf_fini(&plain);

        hm_sealer_fini(&sealer);
    }
}

TEST(test_a_shared_frame_opens_only_unmodified)
{
    HM_LOCAL(hm_sealer, sealer);
    HM_LOCAL(hm_buf, frame);
    HM_LOCAL(hm_buf, plain);
    struct hm_key key = key_of(7);
    uint64_t cluster = 0;
    hm_sealer_init(&sealer, &key, 99);
    hm_seal_shared(&sealer, 42, hm_bytes_of_text("ping"), &frame);
    assert_int_equal(frame.size, 4 + HM_SEAL_FRAME_EXTRA);
    for (size_t bit = 0; bit < frame.size * 8; bit++) {
        frame.data[bit / 8] ^= (uint8_t)(1u << (bit % 8));
        assert_int_equal(hm_open_shared(&key, hm_buf_view(&frame), &cluster, &plain),
                         bit < 8 ? HM_BAD_BYTES : HM_UNSEALED);
        frame.data[bit / 8] ^= (uint8_t)(1u << (bit % 8));
    }
    for (size_t size = 0; size < frame.size; size++) {
        assert_int_not_equal(
            hm_open_shared(&key, (struct hm_bytes){frame.data, size}, &cluster, &plain), HM_OK);
    }
    assert_int_equal(hm_open_shared(&key, hm_buf_view(&frame), &cluster, &plain), HM_OK);
    assert_int_equal(cluster, 42);
    assert_true(hm_bytes_equal(hm_buf_view(&plain), hm_bytes_of_text("ping")));
}

static const struct hm_id bert = {{'b'}};

static void preambles(const struct hm_key *key, uint8_t fill, uint8_t connector[HM_PREAMBLE_BYTES],
                      uint8_t acceptor[HM_PREAMBLE_BYTES])
{
    uint8_t random[HM_PREAMBLE_RANDOM_BYTES];
    memset(random, 1, sizeof random);
    hm_preamble_make(key, 6, random, connector);
    memset(random, fill, sizeof random);
    hm_preamble_make(key, 6, random, acceptor);
}

TEST(test_a_preamble_is_readable_only_with_its_key)
{
    struct hm_key key = key_of(1);
    struct hm_key other = key_of(2);
    uint8_t connector[HM_PREAMBLE_BYTES];
    uint8_t acceptor[HM_PREAMBLE_BYTES];
    uint64_t cluster = 0;
    preambles(&key, 2, connector, acceptor);
    assert_int_equal(hm_preamble_read(&key, connector, &cluster), HM_OK);
    assert_int_equal(cluster, 6);
    assert_int_equal(hm_preamble_read(&other, connector, &cluster), HM_UNSEALED);
    connector[0] = 9;
    assert_int_equal(hm_preamble_read(&key, connector, &cluster), HM_BAD_BYTES);
}

TEST(test_stream_frames_are_bound_to_their_order_and_stream)
{
    struct hm_key key = key_of(1);
    uint8_t connector[HM_PREAMBLE_BYTES];
    uint8_t acceptor[HM_PREAMBLE_BYTES];
    struct hm_stream_seal out;
    struct hm_stream_seal in;
    struct hm_buf frames = {0};
    struct hm_buf plain = {0};
    size_t size;
    preambles(&key, 2, connector, acceptor);
    hm_stream_seal_init(&out, &key, connector, acceptor, HM_STREAM_FROM_CONNECTOR);
    hm_stream_seal_init(&in, &key, connector, acceptor, HM_STREAM_FROM_CONNECTOR);
    hm_stream_seal(&out, hm_bytes_of_text("one"), &frames);
    hm_stream_seal(&out, hm_bytes_of_text("two"), &frames);
    assert_int_equal(hm_stream_frame_bytes((struct hm_bytes){frames.data, 3}, &size), HM_OK);
    assert_int_equal(size, 0);
    assert_int_equal(hm_stream_frame_bytes(hm_buf_view(&frames), &size), HM_OK);
    assert_int_equal(size, 3 + HM_STREAM_FRAME_EXTRA);
    struct hm_bytes first = {frames.data, size};
    struct hm_bytes second = {frames.data + size, frames.size - size};
    assert_int_equal(hm_stream_open(&in, second, &plain), HM_UNSEALED);
    assert_int_equal(hm_stream_open(&in, first, &plain), HM_OK);
    assert_int_equal(hm_stream_open(&in, first, &plain), HM_UNSEALED);
    assert_int_equal(hm_stream_open(&in, second, &plain), HM_OK);
    assert_true(hm_bytes_equal(hm_buf_view(&plain), hm_bytes_of_text("onetwo")));
    /* A recorded frame is rejected by an acceptor with a different nonce, and when it is
     * reflected to its sender. */
    preambles(&key, 3, connector, acceptor);
    hm_stream_seal_init(&in, &key, connector, acceptor, HM_STREAM_FROM_CONNECTOR);
    assert_int_equal(hm_stream_open(&in, first, &plain), HM_UNSEALED);
    preambles(&key, 2, connector, acceptor);
    hm_stream_seal_init(&in, &key, connector, acceptor, HM_STREAM_FROM_ACCEPTOR);
    assert_int_equal(hm_stream_open(&in, first, &plain), HM_UNSEALED);
    hm_stream_seal_fini(&in);
    hm_stream_seal_fini(&out);
    hm_buf_fini(&frames);
    hm_buf_fini(&plain);
}

static enum hm_status open_first(struct hm_stream_seal *out, struct hm_stream_seal *in)
{
    struct hm_buf frame = {0};
    struct hm_buf plain = {0};
    hm_stream_seal(out, hm_bytes_of_text("first"), &frame);
    enum hm_status status = hm_stream_open(in, hm_buf_view(&frame), &plain);
    hm_buf_fini(&frame);
    hm_buf_fini(&plain);
    return status;
}

/* The connector learns the acceptor's identity. A man in the middle cannot downgrade two peers
 * that support the bound form. */
TEST(test_a_greeting_identifies_the_acceptor_and_resists_downgrade)
{
    struct hm_key key = key_of(1);
    struct hm_key other = key_of(2);
    const uint8_t random[HM_PREAMBLE_RANDOM_BYTES] = {5};
    uint8_t connector[HM_PREAMBLE_BYTES];
    uint8_t greeting[HM_GREETING_BYTES];
    struct hm_stream_seal in;
    struct hm_stream_seal out;
    struct hm_id peer = {{0}};
    hm_preamble_make(&key, 6, random, connector);
    hm_greeting_make(&key, 6, random, &bert, connector, greeting, &in);
    assert_int_equal(hm_greeting_read(&other, connector, greeting, &peer, &out), HM_UNSEALED);
    /* Skips the first bit, which announces a signature and is covered by that signature. */
    for (size_t bit = 1; bit < sizeof greeting * 8; bit++) {
        greeting[bit / 8] ^= (uint8_t)(1u << (bit % 8));
        assert_int_equal(hm_greeting_read(&key, connector, greeting, &peer, &out), HM_UNSEALED);
        greeting[bit / 8] ^= (uint8_t)(1u << (bit % 8));
    }
    assert_true(hm_id_is_none(&peer));
    assert_int_equal(hm_greeting_read(&key, connector, greeting, &peer, &out), HM_OK);
    assert_true(hm_id_equal(&peer, &bert));
    assert_int_equal(open_first(&out, &in), HM_OK);
    /* The reply is modified to look like a reply from another cluster. */
    greeting[0] = 1;
    hm_stream_seal_init(&out, &key, connector, greeting, HM_STREAM_FROM_CONNECTOR);
    hm_greeting_make(&key, 6, random, &bert, connector, greeting, &in);
    assert_int_equal(open_first(&out, &in), HM_UNSEALED);
}

TEST(test_invalid_stream_frame_lengths_are_rejected)
{
    struct hm_buf start = {0};
    size_t size = 7;
    hm_put_u32(&start, HM_SEAL_TAG_BYTES - 1);
    assert_int_equal(hm_stream_frame_bytes(hm_buf_view(&start), &size), HM_BAD_BYTES);
    hm_buf_clear(&start);
    hm_put_u32(&start, HM_STREAM_PAYLOAD_BYTES_MAX + HM_SEAL_TAG_BYTES + 1);
    assert_int_equal(hm_stream_frame_bytes(hm_buf_view(&start), &size), HM_BAD_BYTES);
    assert_int_equal(size, 7);
    hm_buf_clear(&start);
    hm_put_u32(&start, HM_STREAM_PAYLOAD_BYTES_MAX + HM_SEAL_TAG_BYTES);
    assert_int_equal(hm_stream_frame_bytes(hm_buf_view(&start), &size), HM_OK);
    hm_buf_fini(&start);
}
