#include "dns_processor/role/zones/zone_blocks.h"

#include "dns_processor/role/zone_records.h"
#include "dns_processor/settings/zone_options.h"

#include <hivemind/codec.h>

#include <stdio.h>
#include <string.h>

/* Overhead of an entry at most: the sizes of name and records, its offset, and the number of
 * entries. */
#define HEAD_BYTES 8u

static const char *const order_keywords[] = {
    [HM_DNS_FILE_NONE] = "",
    [HM_DNS_FILE_LAST] = "last",
    [HM_DNS_FILE_FIRST] = "first",
    [HM_DNS_FILE_ALONE] = "alone",
};

/* ---- packing ---- */

/* A block under construction. Layout: the names with their records, then the offset of each
 * name, then the number of names. Offsets and the count are 16-bit little-endian values. */
struct block_builder {
    struct hm_dns_blocks *blocks;
    struct hm_buf names;
    struct hm_buf offsets;
    struct hm_bytes first;
};

static void put_u16(struct hm_buf *out, size_t value)
{
    hm_put_u8(out, (uint8_t)value);
    hm_put_u8(out, (uint8_t)(value >> 8));
}

static void end_block(struct block_builder *packing)
{
    struct hm_dns_blocks *blocks = packing->blocks;
    if (packing->names.size == 0) {
        return;
    }
    put_u16(&packing->offsets, packing->offsets.size / 2);
    hm_buf_append(&packing->names, packing->offsets.data, packing->offsets.size);
    blocks->bytes += packing->names.size;
    blocks->items = hm_grow(blocks->items, blocks->count, sizeof *blocks->items);
    blocks->items[blocks->count].first = hm_arena_copy(&blocks->arena, packing->first);
    blocks->items[blocks->count++].value =
        hm_arena_copy(&blocks->arena, hm_buf_view(&packing->names));
    hm_buf_clear(&packing->names);
    hm_buf_clear(&packing->offsets);
}

void hm_dns_blocks_pack(const struct hm_dns_content *content, struct hm_dns_blocks *out)
{
    struct block_builder packing = {.blocks = out};
    uint64_t hash = 0;
    *out = (struct hm_dns_blocks){0};
    HM_EACH(content->names, content->name_count, name) {
        size_t size = name->name.size + name->records.size + HEAD_BYTES;
        if (packing.names.size + packing.offsets.size + size > HM_DNS_BLOCK_BYTES_MAX) {
            end_block(&packing);
        }
        if (packing.names.size == 0) {
            packing.first = name->name;
        }
        put_u16(&packing.offsets, packing.names.size);
        hm_wire_put_bytes(&packing.names, name->name);
        hm_wire_put_bytes(&packing.names, name->records);
        hash = hm_hash(hm_hash(hash, name->name), name->records);
    }
    end_block(&packing);
    snprintf(out->generation, sizeof out->generation, "%016llx", (unsigned long long)hash);
    hm_buf_fini(&packing.names);
    hm_buf_fini(&packing.offsets);
}

void hm_dns_blocks_fini(struct hm_dns_blocks *blocks)
{
    hm_free(blocks->items);
    hm_arena_fini(&blocks->arena);
    *blocks = (struct hm_dns_blocks){0};
}

struct hm_bytes hm_dns_block_key(struct hm_arena *arena, const char *zone, const char *generation,
                                 struct hm_bytes name)
{
    HM_LOCAL(hm_buf, tail);
    hm_buf_append_text(&tail, generation);
    hm_put_u8(&tail, ' ');
    hm_buf_append(&tail, name.data, name.size);
    return hm_dns_zone_key(arena, zone, hm_buf_view(&tail));
}

/* ---- the option ---- */

void hm_dns_file_option_write(const struct hm_dns_file_option *option, struct hm_buf *out)
{
    if (option->order != HM_DNS_FILE_NONE) {
        hm_buf_printf(out, "%s %s", option->generation, order_keywords[option->order]);
    }
}

struct hm_dns_file_option hm_dns_file_option_of(const struct hm_records *records, const char *zone)
{
    struct hm_dns_file_option option = {0};
    struct hm_bytes value;
    if (!hm_dns_zone_option(records, zone, HM_DNS_OPTION_FILE, &value) ||
        value.size < HM_DNS_GENERATION_BYTES || value.data[HM_DNS_GENERATION_BYTES - 1] != ' ') {
        return option;
    }
    memcpy(option.generation, value.data, HM_DNS_GENERATION_BYTES - 1);
    struct hm_bytes word = {value.data + HM_DNS_GENERATION_BYTES,
                            value.size - HM_DNS_GENERATION_BYTES};
    for (size_t i = HM_DNS_FILE_LAST; i < HM_COUNT(order_keywords); i++) {
        if (hm_bytes_equal(word, hm_bytes_of_text(order_keywords[i]))) {
            option.order = (enum hm_dns_file_order)i;
        }
    }
    return option;
}

/* ---- reading ---- */

/* The block at an index, if it belongs to this content; otherwise NULL. */
static const struct hm_module_record *block_at(const struct hm_records *records, const char *zone,
                                               const char *generation, size_t index)
{
    struct hm_name scope = hm_name_of(HM_DNS_SCOPE_FILES);
    const struct hm_module_record *at = hm_module_record_at(records, &scope, index);
    struct hm_bytes tail;
    bool is_ours = at && hm_dns_zone_tail(at->key, zone, &tail) &&
                   hm_bytes_has_prefix(tail, hm_bytes_of_text(generation));
    return is_ours ? at : NULL;
}

/* Reads the next name with its records. Returns false if there are no more. */
static bool get_name(struct hm_reader *names, struct hm_bytes *name, struct hm_bytes *value)
{
    *name = hm_wire_get_sized(names, HM_DNS_NAME_TEXT_BYTES);
    *value = hm_wire_get_sized(names, HM_DNS_STATIC_BYTES_MAX);
    return !names->bad && name->size > 0;
}

/* Parses a block, which is not trusted: returns the part with the names, and the number of offsets
 * after it. */
static struct hm_bytes names_of(struct hm_bytes block, size_t *count)
{
    *count = 0;
    if (block.size < 2) {
        return (struct hm_bytes){block.data, 0};
    }
    const uint8_t *count_field = block.data + block.size - 2;
    size_t offset_count = (size_t)count_field[0] | (size_t)count_field[1] << 8;
    size_t trailer_size = 2 + 2 * offset_count;
    if (block.size < trailer_size) {
        return (struct hm_bytes){block.data, 0};
    }
    *count = offset_count;
    return (struct hm_bytes){block.data, block.size - trailer_size};
}

/* Compares the name at index `at` of a block with `name`, and reads its records. */
static int compare_name(struct hm_bytes names, size_t at, struct hm_bytes name,
                        struct hm_bytes *value)
{
    const uint8_t *offset = names.data + names.size + 2 * at;
    size_t begin = (size_t)offset[0] | (size_t)offset[1] << 8;
    struct hm_reader in = {names.data + hm_min(begin, names.size), names.data + names.size, false};
    struct hm_bytes found;
    return get_name(&in, &found, value) ? hm_bytes_compare(found, name) : 1;
}

static bool find_in_block(struct hm_bytes block, struct hm_bytes name, struct hm_bytes *value)
{
    size_t count;
    struct hm_bytes names = names_of(block, &count);
    size_t index = HM_SEARCH(count, at, compare_name(names, at, name, value) < 0);
    return index < count && compare_name(names, index, name, value) == 0;
}

bool hm_dns_blocks_find(const struct hm_records *records, const char *zone,
                        const struct hm_dns_file_option *option, struct hm_bytes name,
                        struct hm_bytes *value)
{
    struct hm_name scope = hm_name_of(HM_DNS_SCOPE_FILES);
    HM_LOCAL(hm_arena, arena);
    if (option->order == HM_DNS_FILE_NONE) {
        return false;
    }
    /* Find the last block whose first name is not after this name. */
    size_t behind = hm_module_records_after(
        records, &scope, hm_dns_block_key(&arena, zone, option->generation, name));
    const struct hm_module_record *block =
        behind ? block_at(records, zone, option->generation, behind - 1) : NULL;
    return block && find_in_block(block->value, name, value);
}

void hm_dns_blocks_walk_begin(struct hm_dns_blocks_walk *walk, const struct hm_records *records,
                              const char *zone)
{
    HM_LOCAL(hm_arena, arena);
    struct hm_name scope = hm_name_of(HM_DNS_SCOPE_FILES);
    *walk = (struct hm_dns_blocks_walk){
        .records = records,
        .zone = zone,
        .option = hm_dns_file_option_of(records, zone),
        .block = hm_reader_of((struct hm_bytes){0}),
    };
    struct hm_bytes before =
        hm_dns_block_key(&arena, zone, walk->option.generation, (struct hm_bytes){0});
    walk->next_index = hm_module_records_after(records, &scope, before);
}

bool hm_dns_blocks_walk_next(struct hm_dns_blocks_walk *walk, struct hm_bytes *name,
                             struct hm_bytes *value)
{
    while (walk->option.order != HM_DNS_FILE_NONE && !get_name(&walk->block, name, value)) {
        const struct hm_module_record *block =
            block_at(walk->records, walk->zone, walk->option.generation, walk->next_index++);
        if (!block) {
            return false;
        }
        size_t count;
        walk->block = hm_reader_of(names_of(block->value, &count));
    }
    return walk->option.order != HM_DNS_FILE_NONE;
}
