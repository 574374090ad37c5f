/* Tests core/base: bytes, names, addresses, hashes and the hash index. */
#include "core/base/bytes.h"
#include "core/base/hash.h"
#include "core/base/hash_index.h"
#include "core/base/ids.h"
#include "core/base/memory.h"
#include "core/base/random.h"
#include "core/base/search.h"
#include "core/base/words.h"
#include "tests/unit/test.h"

#include <hivemind/base.h>

#include <errno.h>
#include <malloc.h>
#include <string.h>

TEST(test_varint_round_trip)
{
    for (unsigned shift = 0; shift < 64; shift++) {
        uint64_t value = UINT64_MAX >> shift;
        struct hm_buf buf = {0};
        hm_put_varint(&buf, value);
        struct hm_reader reader = hm_reader_of(hm_buf_view(&buf));
        assert_true(hm_get_varint(&reader) == value);
        assert_false(reader.bad);
        assert_int_equal(hm_reader_left(&reader), 0);
        hm_buf_fini(&buf);
    }
}

static bool varint_is_bad(const uint8_t *bytes, size_t size)
{
    struct hm_reader reader = hm_reader_of((struct hm_bytes){bytes, size});
    hm_get_varint(&reader);
    return reader.bad;
}

TEST(test_varint_refuses_long_forms)
{
    const uint8_t padded[] = {0x80, 0x00};
    const uint8_t beyond_64_bits[] = {0xff, 0xff, 0xff, 0xff, 0xff, 0xff, 0xff, 0xff, 0xff, 0x02};
    const uint8_t cut[] = {0x80};
    assert_true(varint_is_bad(padded, sizeof padded));
    assert_true(varint_is_bad(beyond_64_bits, sizeof beyond_64_bits));
    assert_true(varint_is_bad(cut, sizeof cut));
}

TEST(test_addresses_are_parsed_and_printed)
{
    const struct {
        const char *text;
        const char *printed;
    } valid[] = {{"10.0.0.1", "10.0.0.1:9610"},           {"10.0.0.1:53", "10.0.0.1:53"},
                 {"2001:db8::1", "[2001:db8::1]:9610"},   {"::ffff:10.0.0.1", "10.0.0.1:9610"},
                 {"[::ffff:10.0.0.1]:53", "10.0.0.1:53"}, {"[::1]:80", "[::1]:80"}};
    for (size_t i = 0; i < sizeof valid / sizeof *valid; i++) {
        struct hm_addr addr;
        char text[HM_ADDR_TEXT_BYTES];
        assert_true(hm_addr_parse(valid[i].text, 9610, &addr));
        assert_string_equal(hm_addr_format(&addr, text), valid[i].printed);
    }
    const char *bad[] = {"",     "10.0.0", "10.0.0.1:", "10.0.0.1:0", "10.0.0.1:65536",
                         "[::1", "[::1]x", "host:80"};
    for (size_t i = 0; i < sizeof bad / sizeof *bad; i++) {
        struct hm_addr addr;
        assert_false(hm_addr_parse(bad[i], 9610, &addr));
    }
}

TEST(test_only_unicast_addresses_identify_a_machine)
{
    const char *valid[] = {"10.0.0.1", "127.0.0.1", "223.255.255.255", "240.0.0.1", "fe80::1"};
    const char *bad[] = {"0.0.0.0", "::", "224.0.0.1", "239.1.2.3", "255.255.255.255", "ff02::1"};
    struct hm_addr addr = {0};
    assert_false(hm_addr_is_unicast(&addr));
    for (size_t i = 0; i < sizeof valid / sizeof *valid; i++) {
        assert_true(hm_addr_parse(valid[i], 0, &addr) && hm_addr_is_unicast(&addr));
    }
    for (size_t i = 0; i < sizeof bad / sizeof *bad; i++) {
        assert_true(hm_addr_parse(bad[i], 0, &addr) && !hm_addr_is_unicast(&addr));
    }
}

TEST(test_addresses_are_classified_by_scope)
{
    static const struct {
        const char *text;
        enum hm_reach reach;
    } rows[] = {
        {"10.0.0.1", HM_REACH_ROUTED},
        {"2001:db8::1", HM_REACH_ROUTED},
        {"169.254.169.254", HM_REACH_LINK},
        {"fe80::1", HM_REACH_LINK},
        {"127.0.0.1", HM_REACH_MACHINE},
        {"127.9.9.9", HM_REACH_MACHINE},
        {"::1", HM_REACH_MACHINE},
        {"::ffff:127.0.0.1", HM_REACH_MACHINE},
        {"::ffff:10.0.0.1", HM_REACH_ROUTED},
        {"::ffff:169.254.1.1", HM_REACH_LINK},
        {"64:ff9b::169.254.169.254", HM_REACH_LINK},
        {"64:ff9b:1::127.0.0.1", HM_REACH_MACHINE},
        {"64:ff9b::8.8.8.8", HM_REACH_ROUTED},
        {"2002:a9fe:a9fe::1", HM_REACH_LINK},
        {"0.0.0.0", HM_REACH_NONE},
        {"0.0.0.1", HM_REACH_NONE},
        {"::", HM_REACH_NONE},
        {"::ffff:0.0.0.0", HM_REACH_NONE},
        {"224.0.0.1", HM_REACH_NONE},
        {"ff02::1", HM_REACH_NONE},
    };
    struct hm_addr addr = {0};
    assert_int_equal(hm_addr_reach(&addr), HM_REACH_NONE);
    for (size_t i = 0; i < sizeof rows / sizeof *rows; i++) {
        assert_true(hm_addr_parse(rows[i].text, 0, &addr));
        assert_int_equal(hm_addr_reach(&addr), rows[i].reach);
    }
}

TEST(test_only_valid_dns_labels_are_accepted)
{
    const char *valid[] = {"a", "web-1", "9", "xn--a"};
    const char *bad[] = {"", "-a", "a-", "a.b", "a_b", "\xc3\xa4"};
    for (size_t i = 0; i < sizeof valid / sizeof *valid; i++) {
        struct hm_name name = hm_name_of(valid[i]);
        assert_true(hm_name_is_label(&name));
    }
    for (size_t i = 0; i < sizeof bad / sizeof *bad; i++) {
        struct hm_name name = hm_name_of(bad[i]);
        assert_false(hm_name_is_label(&name));
        assert_int_equal(hm_name_is_service(&name), strcmp(bad[i], "a_b") == 0);
    }
    struct hm_name edges[] = {hm_name_of("_tcp"), hm_name_of("a_")};
    assert_false(hm_name_is_service(&edges[0]) || hm_name_is_service(&edges[1]));
}

TEST(test_only_valid_virtual_host_names_are_accepted)
{
    static const char label[] = "a23456789-123456789-123456789-123456789-123456789-123456789-123";
    const char *valid[] = {"a", "shop.example", "*.shop.example", "my_shop.example", "1.a", label};
    const char *bad[] = {
        "",   ".",     "-x.shop.example", "x-.shop.example", "../../x", "a..b",         "a.b.", "*",
        "*.", "a.*.b", "10.0.0.1",        "a b.com",         "a/b.com", "_tcp.example", "*.*.a"};
    char text[300];
    for (size_t i = 0; i < sizeof valid / sizeof *valid; i++) {
        assert_true(hm_name_is_vhost(hm_bytes_of_text(valid[i])));
    }
    for (size_t i = 0; i < sizeof bad / sizeof *bad; i++) {
        assert_false(hm_name_is_vhost(hm_bytes_of_text(bad[i])));
    }
    snprintf(text, sizeof text, "%s4", label);
    assert_false(hm_name_is_vhost(hm_bytes_of_text(text)));
    snprintf(text, sizeof text, "*.%s.%s.%s.%.61s", label, label, label, label);
    assert_true(hm_name_is_vhost((struct hm_bytes){(uint8_t *)text, HM_DOMAIN_MAX}));
    assert_false(hm_name_is_vhost(hm_bytes_of_text(text)));
    assert_false(hm_name_is_vhost((struct hm_bytes){(const uint8_t *)"a\0b", 3}));
}

TEST(test_hashes_match_known_vectors)
{
    /* The check value of CRC-32C, as in RFC 3720's appendix for "123456789". */
    assert_int_equal(hm_crc32c(0, hm_bytes_of_text("123456789")), 0xe3069283);
    /* Computing the CRC in two pieces gives the same result. */
    uint32_t half = hm_crc32c(0, hm_bytes_of_text("12345"));
    assert_int_equal(hm_crc32c(half, hm_bytes_of_text("6789")), 0xe3069283);
    struct hm_name upper = hm_name_of("WEB");
    struct hm_name lower = hm_name_of("web");
    assert_true(hm_hash_name_nocase(&upper) == hm_hash_name_nocase(&lower));
}

/* Calls, tokens and pages have sequential numbers as hashes. If those formed one run, every
 * removal and every failed lookup would scan the whole run. */
TEST(test_index_spreads_sequential_hashes)
{
    enum { NUMBERS = 3000, FROM = 7000, WINDOW = 1000 };
    struct hm_index index = {0};
    size_t probes = 0;
    for (uint64_t number = FROM; number < FROM + NUMBERS; number++) {
        hm_index_add(&index, number, (uint32_t)(number % WINDOW));
        if (number >= FROM + WINDOW) {
            hm_index_remove(&index, number - WINDOW, (uint32_t)(number % WINDOW));
        }
    }
    for (uint64_t absent = 0; absent < FROM; absent++) {
        size_t cursor = 0;
        assert_int_equal(hm_index_next(&index, absent, &cursor), HM_INDEX_END);
        probes += cursor;
    }
    assert_true(probes < (size_t)FROM * 8); /* random hashes would need 2.5 probes at half load */
    hm_index_fini(&index);
}

TEST(test_index_matches_a_reference_model)
{
    enum { SLOTS = 300 };
    struct hm_index index = {0};
    bool is_present[SLOTS] = {false};
    struct hm_random random;
    hm_random_init(&random, 7);
    for (int step = 0; step < 20000; step++) {
        uint32_t slot = (uint32_t)hm_random_below(&random, SLOTS);
        uint64_t hash = slot % 40; /* few hashes, so that chains are long */
        if (is_present[slot]) {
            hm_index_remove(&index, hash, slot);
        } else {
            hm_index_add(&index, hash, slot);
        }
        is_present[slot] = !is_present[slot];
        uint64_t probe = hm_random_below(&random, 40);
        size_t cursor = 0;
        size_t found = 0;
        for (uint32_t s; (s = hm_index_next(&index, probe, &cursor)) != HM_INDEX_END; found++) {
            assert_true(is_present[s] && s % 40 == probe);
        }
        size_t expected = 0;
        for (size_t s = (size_t)probe; s < SLOTS; s += 40) {
            expected += is_present[s];
        }
        assert_int_equal(found, expected);
    }
    hm_index_fini(&index);
}

TEST(test_arena_gives_zeroed_memory_again)
{
    struct hm_arena arena = {0};
    for (int round = 0; round < 3; round++) {
        for (size_t size = 1; size < 9000; size = size * 3 + 1) {
            uint8_t *memory = hm_arena_alloc(&arena, size, 1);
            for (size_t i = 0; i < size; i++) {
                assert_int_equal(memory[i], 0);
            }
            memset(memory, 0xff, size);
        }
        hm_arena_clear(&arena);
    }
    hm_arena_fini(&arena);
}

TEST(test_status_codes_have_a_name_text_and_exit_code)
{
    assert_string_equal(hm_status_name(HM_NO_QUORUM), "NO_QUORUM");
    assert_int_equal(hm_status_exit_code(HM_NO_QUORUM), 5);
    assert_string_equal(hm_status_text((enum hm_status)9999), "unknown status");
}

TEST(test_an_empty_allocation_is_not_null)
{
    struct hm_buf buf = {0};
    assert_non_null(hm_buf_extend(&buf, 0));
    assert_int_equal(buf.size, 0);
    hm_buf_fini(&buf);
}

TEST(test_an_array_releases_what_it_does_not_use)
{
    uint64_t *array = NULL;
    for (size_t i = 0; i < 100000; i++) {
        array = hm_grow(array, i, sizeof *array);
        array[i] = i;
    }
    size_t peak_size = malloc_usable_size(array);
    assert_true(peak_size >= 131072 * sizeof *array);
    array = hm_shrink(array, 32768, sizeof *array);
    assert_int_equal(malloc_usable_size(array), peak_size);
    array = hm_shrink(array, 32767, sizeof *array);
    assert_true(malloc_usable_size(array) < 70000 * sizeof *array);
    array = hm_shrink(array, 0, sizeof *array);
    assert_true(malloc_usable_size(array) < 5000 * sizeof *array); /* 32 KiB */
    for (size_t i = 0; i < 4096; i++) {
        assert_int_equal(array[i], i);
    }
    hm_free(array);
}

/* Includes arrays that were allocated with no spare capacity. */
TEST(test_an_array_grows_from_any_initial_size)
{
    for (size_t made = 0; made < 40; made++) {
        size_t count = made;
        uint64_t *array = made ? hm_alloc(made, sizeof *array) : NULL;
        for (size_t i = 0; i < made; i++) {
            array[i] = 2 * i;
        }
        while (count < 100) {
            size_t next = count;
            HM_APPEND(array, count) = 2 * next;
            assert_true(malloc_usable_size(array) >= count * sizeof *array);
        }
        size_t at = HM_SEARCH(count, i, array[i] < 2 * made + 1);
        assert_int_equal(at, made + 1);
        HM_INSERT(array, count, at) = 2 * made + 1;
        uint64_t sum = 0;
        HM_EACH(array, count, item) {
            sum += *item;
        }
        assert_int_equal(sum, 9900 + 2 * made + 1);
        assert_int_equal(HM_SEARCH(count, i, array[i] < 1000), count);
        hm_free(array);
    }
}

TEST(test_a_queue_reuses_the_space_of_dequeued_items)
{
    uint64_t *queue = NULL;
    size_t first = 0;
    size_t count = 0;
    for (uint64_t i = 0; i < 10000; i++) {
        HM_ENQUEUE(queue, first, count) = i;
        if (count > 20) {
            assert_int_equal(queue[first], i - 20);
            first++;
            count--;
        }
    }
    assert_true(malloc_usable_size(queue) < 100 * sizeof *queue);
    hm_free(queue);
}

static void put_command(struct hm_buf *out, const char *format, ...)
{
    va_list arguments;
    va_start(arguments, format);
    hm_text_put_command(out, format, arguments);
    va_end(arguments);
}

static void put_finding(struct hm_buf *out, const char *format, ...)
{
    va_list arguments;
    va_start(arguments, format);
    hm_text_put_finding(out, format, arguments);
    va_end(arguments);
}

/* Text from another machine stays a single shell word, on one line. */
TEST(test_untrusted_text_is_quoted_as_one_shell_word)
{
    HM_LOCAL(hm_buf, out);
    assert_true(hm_text_is_word("corp.internal") && !hm_text_is_word("a;b") &&
                !hm_text_is_word(""));
    put_command(&out, "mv %s '%s %u' 100%% # rm %s", "a;b", "it's $(c)", 7u, "d\nreboot");
    assert_string_equal(hm_buf_text(&out), "mv 'a;b' 'it'\\''s $(c) 7' 100% # rm 'd?reboot'");
    hm_buf_clear(&out);
    put_command(&out, "kill %d; cp %s %s", -9, "/a/b-c.d", "");
    assert_string_equal(hm_buf_text(&out), "kill -9; cp /a/b-c.d ''");
    hm_buf_clear(&out);
    put_finding(&out, "%s has %llu of %.1f%%, %.*s; rm %.*s # %s, or %s", "a; reboot", 1ull << 40,
                0.5, 1, ";x", 2, "`b`", "it's\ngone", "$c");
    assert_string_equal(hm_buf_text(&out),
                        "a, reboot has 1099511627776 of 0.5%, ,; rm '`b' # it's?gone, or '$c'");
    hm_buf_clear(&out);
    errno = EPERM; /* any module can supply the format */
    put_finding(&out, "%.0E %s: %m", 20.0, "x");
    assert_string_equal(hm_buf_text(&out), "2E+01 x: Operation not permitted");
}
