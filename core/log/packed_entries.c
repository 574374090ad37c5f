#include "core/log/packed_entries.h"

#include "core/base/memory.h"

#include <string.h>

/* A block is closed when it reaches either limit. */
#define BLOCK_ENTRIES 32u
#define BLOCK_BYTES   (16u << 10)

/* An entry is encoded as:
 * - varint: twice the data size, plus one if the session differs from the previous entry's
 * - the session, only if it differs
 * - varint: seq
 * - varint: log time since the previous entry
 * - the data
 * At the start of a block, the previous session and time are zero. */
struct hm_packed_block {
    uint64_t first;       /* index of its oldest entry */
    uint32_t count;       /* number of its entries, > 0 */
    size_t at;            /* offset of its oldest entry */
    struct hm_id session; /* session and time of the entry before the oldest */
    uint64_t time_ms;
    struct hm_bytes bytes;         /* owned; the newest block uses `open` instead */
    uint32_t marks[BLOCK_ENTRIES]; /* hm_packed_mark of each entry, including dropped entries */
};

/* The seed is a function address, which clients do not know, so they cannot choose sessions with
 * colliding marks. The seed affects only the speed of a search. */
uint32_t hm_packed_mark(const struct hm_id *session, uint64_t seq)
{
    return (uint32_t)hm_hash_id(hm_hash_id((uintptr_t)hm_packed_add, session) + seq, session);
}

struct cursor {
    struct hm_reader in;
    struct hm_log_item item; /* the last entry read */
};

static struct hm_packed_block *block_at(const struct hm_packed *packed, size_t at)
{
    return &packed->blocks[packed->first + at];
}

static struct cursor cursor_of(const struct hm_packed *packed, const struct hm_packed_block *block)
{
    struct hm_bytes bytes = block->bytes.data ? block->bytes : hm_buf_view(&packed->open);
    return (struct cursor){
        .in = hm_reader_of((struct hm_bytes){bytes.data + block->at, bytes.size - block->at}),
        .item = {.index = block->first - 1, .session = block->session, .time_ms = block->time_ms}};
}

static void next_item(struct cursor *cursor)
{
    struct hm_log_item *item = &cursor->item;
    uint64_t head = hm_get_varint(&cursor->in);
    if (head & 1) {
        struct hm_bytes session = hm_get_bytes(&cursor->in, sizeof item->session.bytes);
        memcpy(item->session.bytes, session.data, session.size);
    }
    item->index++;
    item->seq = hm_get_varint(&cursor->in);
    item->time_ms += hm_get_varint(&cursor->in);
    item->data = hm_get_bytes(&cursor->in, (size_t)(head >> 1));
    HM_ASSERT(!cursor->in.bad);
}

/* ---- adding ---- */

/* Copies the newest block into memory of its exact size. */
static void close_newest(struct hm_packed *packed)
{
    if (packed->count) {
        block_at(packed, packed->count - 1)->bytes = hm_bytes_copy(hm_buf_view(&packed->open));
    }
    hm_buf_reuse(&packed->open, 2 * BLOCK_BYTES);
    packed->open_count = 0;
    packed->session = (struct hm_id){{0}};
    packed->time_ms = 0;
}

void hm_packed_add(struct hm_packed *packed, const struct hm_log_item *item)
{
    if (packed->open_count == 0 || packed->open_count == BLOCK_ENTRIES ||
        packed->open.size + item->data.size > BLOCK_BYTES) {
        close_newest(packed);
        HM_ENQUEUE(packed->blocks, packed->first, packed->count) =
            (struct hm_packed_block){.first = item->index};
    }
    struct hm_packed_block *block = block_at(packed, packed->count - 1);
    HM_ASSERT(item->index == block->first + block->count);
    bool is_other = !hm_id_equal(&item->session, &packed->session);
    hm_put_varint(&packed->open, (uint64_t)item->data.size << 1 | is_other);
    if (is_other) {
        hm_buf_append(&packed->open, item->session.bytes, sizeof item->session.bytes);
    }
    hm_put_varint(&packed->open, item->seq);
    hm_put_varint(&packed->open, item->time_ms - packed->time_ms);
    hm_buf_append(&packed->open, item->data.data, item->data.size);
    packed->session = item->session;
    packed->time_ms = item->time_ms;
    block->marks[packed->open_count++] = hm_packed_mark(&item->session, item->seq);
    packed->items++;
    block->count++;
}

/* ---- dropping ---- */

size_t hm_packed_drop_oldest(struct hm_packed *packed)
{
    HM_ASSERT(packed->count > 0);
    struct hm_packed_block *oldest = block_at(packed, 0);
    struct cursor cursor = cursor_of(packed, oldest);
    size_t left = hm_reader_left(&cursor.in);
    next_item(&cursor);
    oldest->at += left - hm_reader_left(&cursor.in);
    oldest->session = cursor.item.session;
    oldest->time_ms = cursor.item.time_ms;
    oldest->first++;
    packed->items--;
    if (--oldest->count == 0) {
        hm_bytes_free(oldest->bytes);
        packed->first++;
        packed->count--;
    }
    if (packed->count == 0) {
        hm_packed_fini(packed);
    }
    return cursor.item.data.size;
}

/* ---- lookup ---- */

void hm_packed_find(const struct hm_packed *packed, uint64_t index, struct hm_log_item *out)
{
    size_t behind = HM_SEARCH(packed->count, at, block_at(packed, at)->first <= index);
    HM_ASSERT(behind > 0);
    const struct hm_packed_block *block = block_at(packed, behind - 1);
    HM_ASSERT(index - block->first < block->count);
    struct cursor cursor = cursor_of(packed, block);
    while (cursor.item.index < index) {
        next_item(&cursor);
    }
    *out = cursor.item;
}

uint64_t hm_packed_written(const struct hm_packed *packed, const struct hm_id *session,
                           uint64_t seq)
{
    uint64_t found = 0;
    uint32_t mark = hm_packed_mark(session, seq);
    for (size_t at = packed->count; at > 0 && found == 0; at--) {
        const struct hm_packed_block *block = block_at(packed, at - 1);
        uint32_t hits = 0;
        for (size_t i = 0; i < BLOCK_ENTRIES; i++) {
            hits += block->marks[i] == mark;
        }
        if (hits == 0) {
            continue;
        }
        struct cursor cursor = cursor_of(packed, block);
        for (uint32_t i = 0; i < block->count; i++) {
            next_item(&cursor);
            bool same = cursor.item.seq == seq && hm_id_equal(&cursor.item.session, session);
            if (same) {
                found = cursor.item.index;
            }
        }
    }
    return found;
}

void hm_packed_fini(struct hm_packed *packed)
{
    for (size_t i = 0; i < packed->count; i++) {
        hm_bytes_free(block_at(packed, i)->bytes);
    }
    hm_free(packed->blocks);
    hm_buf_fini(&packed->open);
    *packed = (struct hm_packed){0};
}
