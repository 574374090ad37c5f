/* Tests the message table: random messages survive an encoding round trip, and hostile bytes are
 * rejected. */
#include "core/base/memory.h"
#include "core/base/utf8.h"
#include "core/service/tags/check_tag.h"
#include "core/wire/message.h"
#include "tests/unit/test.h"

#include <string.h>

static void encode_again(struct hm_bytes bytes, struct hm_buf *again, struct hm_arena *arena)
{
    struct hm_reader in = hm_reader_of(bytes);
    struct hm_message message;
    assert_int_equal(hm_message_decode(&in, arena, &message), HM_OK);
    assert_int_equal(hm_reader_left(&in), 0);
    hm_message_encode(again, &message);
}

TEST(test_every_kind_round_trips)
{
    struct hm_random random;
    hm_random_init(&random, 1);
    struct hm_arena arena = {0};
    size_t kinds = 0;
    for (enum hm_message_kind kind = HM_MSG_NONE; (kind = hm_message_kind_after(kind)); kinds++) {
        for (int round = 0; round < 200; round++) {
            struct hm_message message;
            struct hm_buf first = {0};
            struct hm_buf again = {0};
            hm_message_generate(&random, kind, &arena, &message);
            hm_message_encode(&first, &message);
            encode_again(hm_buf_view(&first), &again, &arena);
            assert_true(hm_bytes_equal(hm_buf_view(&first), hm_buf_view(&again)));
            hm_buf_fini(&first);
            hm_buf_fini(&again);
            hm_arena_clear(&arena);
        }
    }
    assert_true(kinds > 50);
    hm_arena_fini(&arena);
}

TEST(test_long_tags_take_several_labels)
{
    struct hm_label tags[HM_TAGS_MAX];
    char text[HM_TAG_BYTES_MAX + 1];
    char read[HM_TAG_BYTES_MAX + 1];
    for (size_t size = 1; size <= HM_TAG_BYTES_MAX; size++) {
        uint32_t count = 0;
        uint32_t at = 0;
        for (size_t i = 0; i < size; i++) { /* may end in the middle of a character */
            text[i] = i + 1 < size && i % 2 == 0 ? (char)0xc3 : i % 2 ? (char)0xa4 : 'x';
        }
        text[size] = '\0';
        assert_true(hm_tag_is_valid(hm_bytes_of_text(text)));
        assert_true(hm_tags_add(tags, &count, "first") && hm_tags_add(tags, &count, text) &&
                    hm_tags_add(tags, &count, "last"));
        for (uint32_t i = 0; i < count; i++) {
            assert_true(hm_utf8_is_plain(hm_name_bytes(&tags[i].name)));
            /* A continuation part is not a valid tag on its own. */
            assert_int_equal(hm_tag_is_valid(hm_name_bytes(&tags[i].name)),
                             i < 2 || i + 1 == count);
        }
        assert_true(hm_tags_next(tags, count, &at, read));
        assert_string_equal(read, "first");
        assert_true(hm_tags_next(tags, count, &at, read));
        assert_string_equal(read, text);
        assert_true(hm_tags_next(tags, count, &at, read));
        assert_string_equal(read, "last");
        assert_false(hm_tags_next(tags, count, &at, read));
    }
    uint32_t count = HM_TAGS_MAX - 1;
    assert_false(hm_tags_add(tags, &count, text)); /* needs more than the one free slot */
    assert_int_equal(count, HM_TAGS_MAX - 1);
    assert_false(hm_tag_is_valid(hm_bytes_of_text("…end")));
}

TEST(test_checks_are_encoded_as_tags)
{
    static const char *const valid[] = {"none",
                                        "tcp",
                                        "tcp:80",
                                        "/",
                                        "/a?b=c",
                                        ":8008/primary",
                                        "https:8443/",
                                        "/health every=10000 timeout=3000 gone=60000 here=1 id=a b",
                                        "told every=15000 id=x y name=a \"b\" check",
                                        "https/ id=a name=sni=api.example.org b c",
                                        "https/ name=sni=api",
                                        "/ name=sni= sni=b",
                                        "/ name=c"};
    static const char *const bad[] = {"",     "tcp/",      ":80",       "none/",  "told/x", "/a b",
                                      ":0x/", "tcp:65536", "/a every=", "curl x", "https"};
    struct hm_check_tag check;
    for (size_t i = 0; i < HM_COUNT(valid); i++) {
        HM_LOCAL(hm_buf, tag);
        assert_true(hm_check_tag_read_value(valid[i], &check));
        hm_check_tag_write(&check, &tag);
        assert_string_equal(hm_buf_text(&tag) + strlen(HM_CHECK_TAG), valid[i]);
    }
    for (size_t i = 0; i < HM_COUNT(bad); i++) {
        assert_false(hm_check_tag_read_value(bad[i], &check));
    }
}

TEST(test_only_a_grpc_check_has_the_reserved_prefix)
{
    static const char *const valid[] = {"hivemind.check=grpc", "hivemind.check=grpc:81",
                                        "check=tcp",
                                        "hivemind.check=grpc:81/shop.v1.Orders every=100 id=a"};
    static const char *const bad[] = {"check=grpc", "hivemind.check=tcp", "grpc",
                                      "hivemind.check=grpc_health_probe",
                                      "hivemind.check=grpc:65536"};
    struct hm_check_tag check;
    HM_EACH(valid, HM_COUNT(valid), text) {
        HM_LOCAL(hm_buf, tag);
        assert_true(hm_check_tag_read(*text, &check));
        hm_check_tag_write(&check, &tag);
        assert_string_equal(hm_buf_text(&tag), *text);
    }
    HM_EACH(bad, HM_COUNT(bad), text) {
        assert_false(hm_check_tag_read(*text, &check));
    }
}

/* Whatever peers put into names and texts, the output is a single line of plain text. */
TEST(test_messages_are_printed_as_one_plain_line)
{
    struct hm_random random;
    struct hm_arena arena = {0};
    size_t others = 0;
    hm_random_init(&random, 7);
    for (enum hm_message_kind kind = HM_MSG_NONE;
         (kind = hm_message_kind_after(kind)) != HM_MSG_NONE;) {
        for (int i = 0; i < 20; i++) {
            struct hm_message message;
            struct hm_buf before = {0};
            struct hm_buf after = {0};
            hm_message_generate(&random, kind, &arena, &message);
            hm_message_encode(&before, &message);
            bool was_plain = hm_message_is_plain(&message);
            hm_message_make_plain(&message, &arena);
            assert_true(hm_message_is_plain(&message));
            hm_message_encode(&after, &message);
            assert_int_equal(before.size, after.size);
            assert_int_equal(memcmp(before.data, after.data, after.size) == 0, was_plain);
            others += !was_plain;
            hm_buf_fini(&before);
            hm_buf_fini(&after);
            hm_arena_clear(&arena);
        }
    }
    assert_true(others > 500);
    hm_arena_fini(&arena);
}

/* The encoding is canonical: a mutated message that still decodes must re-encode to the same
 * bytes. */
TEST(test_mutations_are_refused_or_canonical)
{
    struct hm_random random;
    hm_random_init(&random, 2);
    struct hm_arena arena = {0};
    size_t refused = 0;
    for (enum hm_message_kind kind = HM_MSG_NONE; (kind = hm_message_kind_after(kind));) {
        for (int round = 0; round < 100; round++) {
            struct hm_message message;
            struct hm_buf bytes = {0};
            struct hm_buf again = {0};
            hm_message_generate(&random, kind, &arena, &message);
            hm_message_encode(&bytes, &message);
            bytes.data[hm_random_below(&random, bytes.size)] ^=
                (uint8_t)(1u << hm_random_below(&random, 8));
            bytes.size -= hm_random_chance(&random, 200) ? 1 : 0;
            if (hm_message_decode_first(hm_buf_view(&bytes), &arena, &message) != HM_OK) {
                refused++;
            } else {
                hm_message_encode(&again, &message);
                assert_memory_equal(again.data, bytes.data, again.size);
            }
            hm_buf_fini(&bytes);
            hm_buf_fini(&again);
            hm_arena_clear(&arena);
        }
    }
    assert_true(refused > 100);
    hm_arena_fini(&arena);
}

TEST(test_a_list_longer_than_its_bytes_takes_no_memory)
{
    /* reconcile_versions that claims 65,536 items in a body of four bytes. */
    const uint8_t lie[] = {28, 4, 0x80, 0x80, 0x04, 0x00};
    struct hm_arena arena = {0};
    struct hm_message message;
    assert_int_equal(hm_message_decode_first((struct hm_bytes){lie, sizeof lie}, &arena, &message),
                     HM_BAD_BYTES);
    /* The allocation fits in the smallest chunk, far less than 65,536 items would need. */
    assert_true(arena.used <= 64);
    hm_arena_fini(&arena);
}

/* Client strings reach the encoder on many paths, and some grow along the way. */
TEST(test_a_text_that_is_too_long_ends_no_process)
{
    static uint8_t key[HM_WIRE_TEXT_BYTES_MAX + 1];
    HM_LOCAL(hm_buf, bytes);
    HM_LOCAL(hm_arena, arena);
    struct hm_message read;
    memset(key, 'k', sizeof key);
    hm_message_encode(&bytes, &HM_MSG(names_check, .name = {key, sizeof key}));
    assert_int_equal(hm_message_decode_only(hm_buf_view(&bytes), HM_MSG_names_check, &arena, &read),
                     HM_BAD_BYTES);
}

TEST(test_printed_messages_follow_the_message_table)
{
    struct hm_message ping = {.kind = HM_MSG_ping,
                              .ping = {.nonce = 7, .incarnation = 1, .members = {1, 3}}};
    struct hm_buf text = {0};
    hm_message_print(&text, &ping);
    hm_put_u8(&text, 0);
    assert_string_equal((char *)text.data, "ping nonce=7 wants=0 incarnation=1 members={ epoch=1 "
                                           "position=3 } state={ epoch=0 position=0 }");
    hm_buf_fini(&text);
}

TEST(test_decode_only_requires_one_message_of_the_kind)
{
    struct hm_message leave = {.kind = HM_MSG_leave, .leave = {.call = 1}};
    struct hm_buf bytes = {0};
    struct hm_arena arena = {0};
    struct hm_message out;
    hm_message_encode(&bytes, &leave);
    struct hm_bytes view = hm_buf_view(&bytes);
    assert_int_equal(hm_message_decode_only(view, HM_MSG_leave, &arena, &out), HM_OK);
    assert_int_equal(hm_message_decode_only(view, HM_MSG_ping, &arena, &out), HM_BAD_BYTES);
    hm_message_encode(&bytes, &leave);
    view = hm_buf_view(&bytes);
    assert_int_equal(hm_message_decode_only(view, HM_MSG_leave, &arena, &out), HM_BAD_BYTES);
    hm_buf_fini(&bytes);
    hm_arena_fini(&arena);
}

/* Tests all sizes of the trailing bytes, and all widths of their length prefix. */
TEST(test_a_message_is_completed_with_its_last_bytes)
{
    static uint8_t bytes[70000];
    for (size_t size = 0; size < sizeof bytes; size = size < 300 ? size + 1 : 3 * size) {
        struct hm_buf begun = {0};
        struct hm_buf full_encoding = {0};
        struct hm_buf last = {0};
        struct hm_message message = {.kind = HM_MSG_log_snapshot, .log_snapshot = {.log = 7}};
        hm_message_encode(&begun, &message);
        message.log_snapshot.state = (struct hm_bytes){bytes, size};
        hm_message_encode(&full_encoding, &message);
        hm_buf_append(&last, bytes, size);
        hm_message_complete(hm_buf_view(&begun), &last);
        assert_true(hm_bytes_equal(hm_buf_view(&last), hm_buf_view(&full_encoding)));
        hm_buf_fini(&begun);
        hm_buf_fini(&full_encoding);
        hm_buf_fini(&last);
    }
}
