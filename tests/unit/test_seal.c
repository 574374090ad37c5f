/* Sealed frames: each opens once, with the right key, and only if it was not modified. */
#include "core/base/memory.h"
#include "core/base/random.h"
#include "core/wire/seal.h"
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

TEST(test_key_text)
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

/* A key file of a cluster that changes its key: the first seals, both open. */
TEST(test_two_keys)
{
    struct hm_key old = key_of(0xa5);
    struct hm_key fresh = key_of(0xb6);
    struct hm_key both = {{0}};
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
        struct hm_opener opener;
        struct hm_opened opened;
        struct hm_buf frame = {0};
        struct hm_buf plain = {0};
        uint8_t preamble[HM_PREAMBLE_BYTES];
        uint64_t cluster;
        hm_sealer_init(&sealer, &others[i], 7 + i);
        hm_opener_init(&opener, &both, 4);
        hm_seal(&sealer, 1, NULL, hm_bytes_of_text("hello"), &frame);
        assert_int_equal(hm_open(&opener, hm_buf_view(&frame), &opened, &plain),
                         i < 2 ? HM_OK : HM_UNSEALED);
        assert_int_equal(plain.size, i < 2 ? 5 : 0);
        hm_preamble_make(&others[i], 1, (const uint8_t[HM_PREAMBLE_RANDOM_BYTES]){0}, preamble);
        assert_int_equal(hm_preamble_read(&both, preamble, &cluster), i == 0 ? HM_OK : HM_UNSEALED);
        hm_buf_fini(&frame);
        hm_buf_fini(&plain);
        hm_opener_fini(&opener);
        hm_sealer_fini(&sealer);
    }
}

static const struct hm_seal_start bert = {{{'b'}}, 7};

/* One sender, and Bert, who receives. */
struct pair {
    struct hm_key key;
    struct hm_sealer sealer;
    struct hm_opener opener;
    struct hm_buf frame;
    struct hm_buf plain;
    struct hm_opened opened;
};

static void pair_init(struct pair *pair, size_t senders_max)
{
    *pair = (struct pair){.key = key_of(7)};
    hm_sealer_init(&pair->sealer, &pair->key, 99);
    hm_opener_init(&pair->opener, &pair->key, senders_max);
    pair->opener.self = bert;
}

static void pair_fini(struct pair *pair)
{
    hm_sealer_fini(&pair->sealer);
    hm_opener_fini(&pair->opener);
    hm_buf_fini(&pair->frame);
    hm_buf_fini(&pair->plain);
}

static void make(struct pair *pair, struct hm_sealer *sealer, const char *text)
{
    hm_buf_clear(&pair->frame);
    hm_seal(sealer, 42, NULL, hm_bytes_of_text(text), &pair->frame);
}

static enum hm_status take(struct pair *pair)
{
    hm_buf_clear(&pair->plain);
    return hm_open(&pair->opener, hm_buf_view(&pair->frame), &pair->opened, &pair->plain);
}

TEST(test_datagram_opens_once)
{
    struct pair pair;
    pair_init(&pair, 4);
    make(&pair, &pair.sealer, "ping");
    assert_int_equal(pair.frame.size, 4 + HM_SEAL_FRAME_EXTRA);
    assert_int_equal(take(&pair), HM_OK);
    assert_int_equal(pair.opened.cluster, 42);
    assert_true(hm_bytes_equal(hm_buf_view(&pair.plain), hm_bytes_of_text("ping")));
    assert_int_equal(take(&pair), HM_REPLAYED);
    assert_int_equal(pair.plain.size, 0);
    make(&pair, &pair.sealer, "");
    assert_int_equal(take(&pair), HM_OK);
    assert_int_equal(pair.plain.size, 0);
    pair_fini(&pair);
}

/* Every bit of a frame counts: the header is authenticated too. */
TEST(test_any_changed_bit_is_refused)
{
    struct pair pair;
    pair_init(&pair, 4);
    make(&pair, &pair.sealer, "something");
    for (size_t bit = 0; bit < pair.frame.size * 8; bit++) {
        pair.frame.data[bit / 8] ^= (uint8_t)(1u << (bit % 8));
        enum hm_status status = take(&pair);
        assert_int_equal(status, bit < 8 ? HM_BAD_BYTES : HM_UNSEALED);
        assert_int_equal(pair.plain.size, 0);
        pair.frame.data[bit / 8] ^= (uint8_t)(1u << (bit % 8));
    }
    assert_int_equal(pair.opener.count, 0);
    assert_int_equal(take(&pair), HM_OK);
    for (size_t size = 0; size < pair.frame.size; size++) {
        struct hm_bytes part = {pair.frame.data, size};
        assert_int_not_equal(hm_open(&pair.opener, part, &pair.opened, &pair.plain), HM_OK);
    }
    pair_fini(&pair);
}

TEST(test_another_key_does_not_open)
{
    struct pair pair;
    struct hm_key other = key_of(8);
    struct hm_sealer stranger;
    pair_init(&pair, 4);
    hm_sealer_init(&stranger, &other, 5);
    make(&pair, &stranger, "hello");
    assert_int_equal(take(&pair), HM_UNSEALED);
    /* Even when it claims our key's id. */
    stranger.key_id = pair.sealer.key_id;
    make(&pair, &stranger, "hello");
    assert_int_equal(take(&pair), HM_UNSEALED);
    assert_int_equal(pair.opener.count, 0);
    hm_sealer_fini(&stranger);
    pair_fini(&pair);
}

TEST(test_window_takes_each_counter_once_in_any_order)
{
    struct pair pair;
    struct hm_random random;
    bool taken[5000] = {false};
    uint64_t highest = 0;
    pair_init(&pair, 4);
    hm_random_init(&random, 3);
    for (int round = 0; round < 20000; round++) {
        uint64_t counter = highest + 1 + hm_random_below(&random, 3);
        if (hm_random_chance(&random, 700)) {
            counter -= hm_random_below(&random, counter < 1400 ? counter : 1400);
        }
        if (counter >= sizeof taken) {
            break;
        }
        pair.sealer.counter = counter - 1;
        make(&pair, &pair.sealer, "x");
        bool fresh =
            !taken[counter] && (counter > highest || highest - counter < HM_SEAL_WINDOW_FRAMES);
        assert_int_equal(take(&pair), fresh ? HM_OK : HM_REPLAYED);
        taken[counter] |= fresh;
        highest = fresh && counter > highest ? counter : highest;
    }
    assert_true(highest > 2048);
    pair.sealer.counter = highest + 100000;
    make(&pair, &pair.sealer, "far ahead");
    assert_int_equal(take(&pair), HM_OK);
    pair.sealer.counter = highest + 99999;
    make(&pair, &pair.sealer, "just behind");
    assert_int_equal(take(&pair), HM_OK);
    pair_fini(&pair);
}

/* The table of senders stays small; only what opened takes a place, the idlest gives its own. */
TEST(test_senders_are_bounded)
{
    struct pair pair;
    struct hm_sealer senders[5];
    struct hm_buf frames[5] = {{0}};
    pair_init(&pair, 4);
    for (size_t i = 0; i < 5; i++) {
        hm_sealer_init(&senders[i], &pair.key, i);
        hm_seal(&senders[i], 0, NULL, hm_bytes_of_text("a"), &frames[i]);
    }
    for (size_t i = 0; i < 4; i++) {
        assert_int_equal(hm_open(&pair.opener, hm_buf_view(&frames[i]), &pair.opened, &pair.plain),
                         HM_OK);
    }
    make(&pair, &senders[0], "b"); /* now sender 1 is the idlest */
    assert_int_equal(take(&pair), HM_OK);
    frames[4].data[frames[4].size - 1] ^= 1;
    assert_int_equal(hm_open(&pair.opener, hm_buf_view(&frames[4]), &pair.opened, &pair.plain),
                     HM_UNSEALED);
    assert_int_equal(hm_open(&pair.opener, hm_buf_view(&frames[1]), &pair.opened, &pair.plain),
                     HM_REPLAYED);
    frames[4].data[frames[4].size - 1] ^= 1;
    assert_int_equal(hm_open(&pair.opener, hm_buf_view(&frames[4]), &pair.opened, &pair.plain),
                     HM_OK);
    assert_int_equal(pair.opener.count, 4);
    for (size_t i = 0; i < 5; i++) {
        enum hm_status status =
            hm_open(&pair.opener, hm_buf_view(&frames[i]), &pair.opened, &pair.plain);
        if (i != 1) {
            assert_int_equal(status, HM_REPLAYED);
        } else {
            assert_int_equal(status, HM_OK); /* forgotten, so it opens again, and takes a place: */
            i = 2;                           /* that of sender 2, which would open again as well */
        }
    }
    for (size_t i = 0; i < 5; i++) {
        hm_sealer_fini(&senders[i]);
        hm_buf_fini(&frames[i]);
    }
    pair_fini(&pair);
}

/* Seventeen bytes of who speaks, and a word. */
static void seal_brief(struct pair *pair, uint64_t cluster, const char *text)
{
    hm_buf_clear(&pair->frame);
    hm_seal_brief(&pair->sealer, cluster, &bert, hm_bytes_of_text(text), &pair->frame);
}

static const char by_anna[] = "anna.............1";
static const char by_bert[] = "bert.............1";

TEST(test_brief_after_full)
{
    struct pair pair;
    pair_init(&pair, 4);
    seal_brief(&pair, 42, by_anna);
    assert_int_equal(pair.frame.size, HM_SEAL_BRIEF_BYTES + 1 + HM_SEAL_TAG_BYTES);
    assert_int_equal(take(&pair), HM_NOT_FOUND); /* not heard yet */
    make(&pair, &pair.sealer, "short");
    assert_int_equal(take(&pair), HM_OK);
    seal_brief(&pair, 42, by_anna);
    assert_int_equal(take(&pair), HM_NOT_FOUND); /* heard, but not who it is */
    make(&pair, &pair.sealer, by_anna);
    assert_int_equal(take(&pair), HM_OK);
    pair.opened.cluster = 0;
    seal_brief(&pair, 42, by_anna);
    for (size_t bit = 0; bit < pair.frame.size * 8; bit++) {
        pair.frame.data[bit / 8] ^= (uint8_t)(1u << (bit % 8));
        assert_int_equal(take(&pair), bit < 8 ? HM_BAD_BYTES : HM_NOT_FOUND);
        assert_int_equal(pair.plain.size, 0);
        pair.frame.data[bit / 8] ^= (uint8_t)(1u << (bit % 8));
    }
    assert_int_equal(take(&pair), HM_OK);
    assert_int_equal(pair.opened.cluster, 42);
    assert_true(hm_bytes_equal(hm_buf_view(&pair.plain), hm_bytes_of_text(by_anna)));
    assert_int_equal(take(&pair), HM_REPLAYED);
    assert_int_equal(pair.plain.size, 0);
    for (size_t size = 0; size < pair.frame.size; size++) {
        struct hm_bytes part = {pair.frame.data, size};
        assert_int_not_equal(hm_open(&pair.opener, part, &pair.opened, &pair.plain), HM_OK);
    }
    pair_fini(&pair);
}

/* What is left out counts: nobody is taken for another, nor for a member of another cluster. */
TEST(test_brief_is_of_who_was_heard)
{
    struct pair pair;
    struct hm_buf before = {0};
    pair_init(&pair, 4);
    make(&pair, &pair.sealer, by_anna);
    assert_int_equal(take(&pair), HM_OK);
    seal_brief(&pair, 42, by_bert);
    assert_int_equal(take(&pair), HM_NOT_FOUND);
    seal_brief(&pair, 43, by_anna);
    assert_int_equal(take(&pair), HM_NOT_FOUND);
    hm_seal(&pair.sealer, 42, NULL, hm_bytes_of_text(by_anna), &before);
    hm_buf_clear(&pair.frame);
    hm_seal(&pair.sealer, 43, NULL, hm_bytes_of_text(by_bert), &pair.frame);
    assert_int_equal(take(&pair), HM_OK);
    /* One in full that was sent before and comes late does not set it back. */
    assert_int_equal(hm_open(&pair.opener, hm_buf_view(&before), &pair.opened, &pair.plain), HM_OK);
    seal_brief(&pair, 42, by_anna);
    assert_int_equal(take(&pair), HM_NOT_FOUND);
    seal_brief(&pair, 43, by_bert);
    assert_int_equal(take(&pair), HM_OK);
    assert_int_equal(pair.opened.cluster, 43);
    hm_buf_fini(&before);
    pair_fini(&pair);
}

/* Only the end of the counter is sent: what is far ahead or behind is told in full. */
TEST(test_brief_counters_go_on)
{
    static const uint64_t counters[] = {UINT32_MAX - 1u, (UINT64_C(1) << 32) + 5, UINT32_MAX,
                                        (UINT64_C(1) << 32) + 5 + INT32_MAX};
    struct pair pair;
    pair_init(&pair, 4);
    pair.sealer.counter = counters[0] - 1;
    make(&pair, &pair.sealer, by_anna);
    assert_int_equal(take(&pair), HM_OK);
    for (size_t i = 1; i < sizeof counters / sizeof *counters; i++) {
        pair.sealer.counter = counters[i] - 1;
        seal_brief(&pair, 42, by_anna);
        assert_int_equal(take(&pair), HM_OK);
        assert_int_equal(take(&pair), HM_REPLAYED);
    }
    pair.sealer.counter += UINT32_MAX;
    seal_brief(&pair, 42, by_anna);
    assert_int_equal(take(&pair), HM_NOT_FOUND);
    pair_fini(&pair);
}

/* Salts that end alike are told apart by what opens. */
TEST(test_brief_namesakes)
{
    struct pair pair;
    struct hm_sealer other;
    pair_init(&pair, 4);
    hm_sealer_init(&other, &pair.key, 99 + (UINT64_C(1) << 32));
    make(&pair, &pair.sealer, by_anna);
    assert_int_equal(take(&pair), HM_OK);
    make(&pair, &other, by_bert);
    assert_int_equal(take(&pair), HM_OK);
    seal_brief(&pair, 42, by_anna);
    assert_int_equal(take(&pair), HM_OK);
    assert_true(hm_bytes_equal(hm_buf_view(&pair.plain), hm_bytes_of_text(by_anna)));
    hm_buf_clear(&pair.frame);
    hm_seal_brief(&other, 42, &bert, hm_bytes_of_text(by_bert), &pair.frame);
    assert_int_equal(take(&pair), HM_OK);
    assert_true(hm_bytes_equal(hm_buf_view(&pair.plain), hm_bytes_of_text(by_bert)));
    hm_sealer_fini(&other);
    pair_fini(&pair);
}

static enum hm_status take_as(struct pair *pair, const struct hm_seal_start *self)
{
    pair->opener.self = *self;
    return take(pair);
}

/* A frame names its receiver: led to another node it does not open, and it counts at no other start
 * of its own. */
TEST(test_bound_frames_are_for_one_start_of_one_node)
{
    struct pair pair;
    const struct hm_seal_start carl = {{{'c'}}, 7};
    const struct hm_seal_start anna = {{{'a'}}, 99}; /* it comes back to its sender */
    const struct hm_seal_start later = {bert.id, 8};
    const struct hm_seal_start unknown = {bert.id, 0};
    pair_init(&pair, 4);
    hm_seal(&pair.sealer, 42, &bert, hm_bytes_of_text(by_anna), &pair.frame);
    assert_int_equal(pair.frame.size, strlen(by_anna) + HM_SEAL_BOUND_EXTRA);
    assert_int_equal(take_as(&pair, &carl), HM_UNSEALED);
    assert_int_equal(take_as(&pair, &anna), HM_UNSEALED);
    assert_int_equal(take_as(&pair, &(struct hm_seal_start){{{0}}, 0}), HM_BAD_BYTES);
    assert_int_equal(pair.opener.count, 0);
    for (size_t bit = 0; bit < pair.frame.size * 8; bit++) {
        pair.frame.data[bit / 8] ^= (uint8_t)(1u << (bit % 8));
        assert_int_not_equal(take_as(&pair, &bert), HM_OK);
        pair.frame.data[bit / 8] ^= (uint8_t)(1u << (bit % 8));
    }
    assert_int_equal(take_as(&pair, &bert), HM_OK);
    assert_int_equal(pair.opened.form, HM_SEAL_BOUND);
    assert_int_equal(pair.opened.cluster, 42);
    assert_int_equal(pair.opened.salt, 99);
    assert_int_equal(take(&pair), HM_REPLAYED);
    /* The same frame, recorded, when its receiver has started anew and knows no sender. */
    hm_opener_fini(&pair.opener);
    hm_opener_init(&pair.opener, &pair.key, 4);
    assert_int_equal(take_as(&pair, &later), HM_OK);
    assert_int_equal(pair.opened.form, HM_SEAL_ASTRAY);
    hm_buf_clear(&pair.frame);
    hm_seal(&pair.sealer, 42, &unknown, hm_bytes_of_text(by_anna), &pair.frame);
    assert_int_equal(take_as(&pair, &bert), HM_OK);
    assert_int_equal(pair.opened.form, HM_SEAL_ASTRAY);
    pair_fini(&pair);
}

TEST(test_brief_bound_frames)
{
    struct pair pair;
    const struct hm_seal_start carl = {{{'c'}}, 7};
    const struct hm_seal_start later = {bert.id, 8};
    pair_init(&pair, 4);
    hm_seal(&pair.sealer, 42, &bert, hm_bytes_of_text(by_anna), &pair.frame);
    assert_int_equal(take_as(&pair, &bert), HM_OK);
    hm_buf_clear(&pair.frame);
    hm_seal_brief(&pair.sealer, 42, &bert, hm_bytes_of_text(by_anna), &pair.frame);
    assert_int_equal(pair.frame.size, HM_SEAL_BRIEF_BYTES + 1 + HM_SEAL_TAG_BYTES);
    assert_int_equal(take_as(&pair, &carl), HM_NOT_FOUND);
    assert_int_equal(take_as(&pair, &later), HM_NOT_FOUND);
    assert_int_equal(take_as(&pair, &bert), HM_OK);
    assert_int_equal(pair.opened.form, HM_SEAL_BOUND);
    assert_true(hm_bytes_equal(hm_buf_view(&pair.plain), hm_bytes_of_text(by_anna)));
    pair_fini(&pair);
}

/* Whoever keeps two nodes from hearing of each other gains nothing by it. */
TEST(test_version_1_does_not_count)
{
    struct pair pair;
    pair_init(&pair, 4);
    make(&pair, &pair.sealer, by_anna);
    assert_int_equal(take(&pair), HM_OK);
    assert_int_equal(pair.opened.form, HM_SEAL_ASTRAY);
    pair_fini(&pair);
}

static void preambles(const struct hm_key *key, uint8_t fill, uint8_t connector[HM_PREAMBLE_BYTES],
                      uint8_t acceptor[HM_PREAMBLE_BYTES])
{
    uint8_t random[HM_PREAMBLE_RANDOM_BYTES];
    memset(random, 1, sizeof random);
    hm_preamble_make(key, 6, random, connector);
    memset(random, fill, sizeof random);
    hm_preamble_make(key, 6, random, acceptor);
}

TEST(test_preamble)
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

TEST(test_stream_frames_are_in_order_and_of_this_stream)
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
    /* A recording of it, against an acceptor that drew other random bytes, or sent back. */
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

/* Who connects learns who is at the other end, and nobody between them can have two that know the
 * bound form speak the other one. */
TEST(test_greeting)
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
    hm_greeting_make(&key, 6, random, &bert.id, connector, greeting, &in);
    assert_int_equal(hm_greeting_read(&other, connector, greeting, &peer, &out), HM_UNSEALED);
    /* The first bit says that a signature follows, which covers it. */
    for (size_t bit = 1; bit < sizeof greeting * 8; bit++) {
        greeting[bit / 8] ^= (uint8_t)(1u << (bit % 8));
        assert_int_equal(hm_greeting_read(&key, connector, greeting, &peer, &out), HM_UNSEALED);
        greeting[bit / 8] ^= (uint8_t)(1u << (bit % 8));
    }
    assert_true(hm_id_is_none(&peer));
    assert_int_equal(hm_greeting_read(&key, connector, greeting, &peer, &out), HM_OK);
    assert_true(hm_id_equal(&peer, &bert.id));
    assert_int_equal(open_first(&out, &in), HM_OK);
    /* The answer made to look like that of another cluster. */
    greeting[0] = 1;
    hm_stream_seal_init(&out, &key, connector, greeting, HM_STREAM_FROM_CONNECTOR);
    hm_greeting_make(&key, 6, random, &bert.id, connector, greeting, &in);
    assert_int_equal(open_first(&out, &in), HM_UNSEALED);
}

TEST(test_stream_lengths)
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
