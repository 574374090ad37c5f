/* Tests committed zone files: every name is found in its block, and invalid blocks are rejected. */
#include "dns_processor/role/zones/zone_blocks.h"
#include "dns_processor/role/zones/zone_servers.h"
#include "dns_processor/settings/zone_options.h"
#include "tests/unit/dns/dns_node.h"
#include "tests/unit/test.h"

#include <stdio.h>
#include <string.h>

#define ZONE  "corp.internal"
#define NAMES 5000u

static void take(struct hm_dns_content *content, unsigned number)
{
    struct hm_dns_file_record record = {.type = HM_DNS_A, .ttl = 60, .at = {.file = "zone"}};
    struct hm_conf_errors errors = {0};
    uint8_t address[] = {10, 0, (uint8_t)(number >> 8), (uint8_t)number};
    char text[32];
    snprintf(text, sizeof text, "h%u", number);
    assert_int_equal(hm_dns_name_parse_below(text, &content->zone, &record.name), HM_OK);
    record.rdata = (struct hm_bytes){address, sizeof address};
    hm_dns_content_add_record(content, &record, &errors);
    assert_int_equal(errors.count, 0);
}

static void pack(struct hm_dns_blocks *blocks, unsigned count)
{
    struct hm_dns_content content = {0};
    struct hm_conf_errors errors = {0};
    assert_int_equal(hm_dns_name_parse(ZONE, &content.zone), HM_OK);
    for (unsigned i = count; i > 0; i--) {
        take(&content, i - 1);
    }
    hm_dns_content_finish(&content, &errors);
    hm_dns_blocks_pack(&content, blocks);
    hm_dns_content_fini(&content);
}

static void put(struct hm_records *records, const char *scope, struct hm_bytes key,
                struct hm_bytes value)
{
    struct hm_name name = hm_name_of(scope);
    hm_records_put(records, &name, key, value, 1);
}

static void put_blocks(struct hm_records *records, const struct hm_dns_blocks *blocks)
{
    struct hm_arena arena = {0};
    struct hm_buf value = {0};
    struct hm_dns_file_option option = {.order = HM_DNS_FILE_LAST};
    memcpy(option.generation, blocks->generation, sizeof option.generation);
    for (size_t i = 0; i < blocks->count; i++) {
        put(records, HM_DNS_SCOPE_FILES,
            hm_dns_block_key(&arena, ZONE, blocks->generation, blocks->items[i].first),
            blocks->items[i].value);
    }
    hm_dns_file_option_write(&option, &value);
    put(records, HM_DNS_SCOPE_OPTIONS,
        hm_dns_zone_key(&arena, ZONE, hm_bytes_of_text(HM_DNS_OPTION_FILE)), hm_buf_view(&value));
    hm_buf_fini(&value);
    hm_arena_fini(&arena);
}

static bool find_name(const struct hm_records *records, const char *zone, struct hm_bytes name,
                      struct hm_bytes *value)
{
    const struct hm_dns_file_option option = hm_dns_file_option_of(records, zone);
    return hm_dns_blocks_find(records, zone, &option, name, value);
}

TEST(test_packed_names_are_found)
{
    struct hm_dns_blocks blocks, others;
    struct hm_records records = {0};
    struct hm_dns_blocks_walk walk;
    struct hm_bytes name, value, before = {0};
    char text[32];
    size_t count = 0;
    pack(&blocks, NAMES);
    pack(&others, NAMES - 1);
    assert_true(blocks.count > 2);
    assert_string_not_equal(blocks.generation, others.generation);
    put_blocks(&records, &others);
    put_blocks(&records, &blocks); /* the other generation's blocks remain, but are ignored */
    for (size_t i = 0; i < blocks.count; i++) {
        assert_true(blocks.items[i].value.size <= HM_DNS_BLOCK_BYTES_MAX);
    }
    for (unsigned i = 0; i <= NAMES; i++) {
        snprintf(text, sizeof text, "h%u", i);
        bool found = find_name(&records, ZONE, hm_bytes_of_text(text), &value);
        assert_int_equal(found, i < NAMES);
        assert_true(!found || value.data[value.size - 1] == (uint8_t)i);
    }
    assert_false(find_name(&records, ZONE, hm_bytes_of_text("a"), &value));
    assert_false(find_name(&records, "internal", hm_bytes_of_text("h1"), &value));
    hm_dns_blocks_walk_begin(&walk, &records, ZONE);
    for (; hm_dns_blocks_walk_next(&walk, &name, &value); count++) {
        assert_true(hm_bytes_compare(before, name) < 0);
        before = name;
    }
    assert_int_equal(count, NAMES);
    hm_records_fini(&records);
    hm_dns_blocks_fini(&blocks);
    hm_dns_blocks_fini(&others);
}

/* Sets each byte of a block to several values. Every lookup result must lie within the block. */
TEST(test_lookups_in_a_corrupt_block_stay_within_bounds)
{
    static const uint8_t values[] = {0, 1, 0x7f, 0x80, 0xff};
    struct hm_dns_blocks blocks;
    pack(&blocks, 20);
    assert_int_equal(blocks.count, 1);
    size_t size = blocks.items[0].value.size;
    for (size_t i = 0; i < size * sizeof values; i++) {
        struct hm_records records = {0};
        struct hm_dns_blocks_walk walk;
        struct hm_bytes name, value;
        uint8_t *bytes = hm_alloc(size, 1);
        struct hm_bytes sound = blocks.items[0].value;
        memcpy(bytes, sound.data, size);
        bytes[i / sizeof values] = values[i % sizeof values];
        blocks.items[0].value.data = bytes;
        put_blocks(&records, &blocks);
        (void)find_name(&records, ZONE, hm_bytes_of_text("h7"), &value);
        hm_dns_blocks_walk_begin(&walk, &records, ZONE);
        while (hm_dns_blocks_walk_next(&walk, &name, &value)) {
            assert_true(name.size + value.size <= size);
        }
        blocks.items[0].value = sound;
        hm_free(bytes);
        hm_records_fini(&records);
    }
    hm_dns_blocks_fini(&blocks);
}
