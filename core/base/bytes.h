/* Byte strings: a non-owning view (hm_bytes), a growable buffer (hm_buf), and a reader with a
 * sticky error flag (hm_reader). */
#pragma once

#include "core/base/memory.h"
#include "core/base/minmax.h"

#include <hivemind/types.h>

/* A sequential reader. Once `bad` is set, it stays set and every read returns zero. at <= end. */
struct hm_reader {
    const uint8_t *at;
    const uint8_t *end;
    bool bad;
};

bool hm_bytes_begin(struct hm_bytes bytes, struct hm_bytes prefix);
/* Compares lexicographically, like memcmp. A prefix sorts before the longer string. */
int hm_bytes_compare(struct hm_bytes a, struct hm_bytes b);
/* Sorts by hm_bytes_compare. */
void hm_bytes_sort(struct hm_bytes *items, size_t count);
/* Returns a copy, to be freed with hm_bytes_free. */
struct hm_bytes hm_bytes_copy(struct hm_bytes bytes);
void hm_bytes_free(struct hm_bytes bytes);

/* Reserves capacity for `size` more bytes. Afterwards, buf->data is never NULL. */
void hm_buf_reserve(struct hm_buf *buf, size_t size);
/* Appends `size` bytes that the caller has to fill, and returns them. Never NULL, not even for no
 * bytes in an empty buffer. */
static inline uint8_t *hm_buf_extend(struct hm_buf *buf, size_t size)
{
    if (size > buf->capacity - buf->size || buf->data == NULL) {
        hm_buf_reserve(buf, size);
    }
    uint8_t *room = buf->data + buf->size;
    buf->size += size;
    return room;
}
/* Returns the content as a NUL-terminated string, valid until the buffer changes. */
static inline char *hm_buf_text(struct hm_buf *buf)
{
    *hm_buf_extend(buf, 1) = 0;
    buf->size--;
    return (char *)buf->data;
}
/* Expands to the two arguments of `%.*s` for a buffer or a view. */
#define HM_TEXT(bytes) (int)(bytes).size, (const char *)(bytes).data
/* Replaces the content with a copy of `bytes`, which must not point into the buffer. */
void hm_buf_set(struct hm_buf *buf, struct hm_bytes bytes);
/* Empties the buffer. Its memory is kept only if it is at most `keep` bytes. */
void hm_buf_reuse(struct hm_buf *buf, size_t keep);

struct hm_reader hm_reader_of(struct hm_bytes bytes);
static inline size_t hm_reader_left(const struct hm_reader *reader)
{
    return reader->bad ? 0 : (size_t)(reader->end - reader->at);
}
/* Returns a view of the next `size` bytes. If fewer remain, returns an empty view and sets
 * `bad`. */
static inline struct hm_bytes hm_get_bytes(struct hm_reader *reader, size_t size)
{
    if (size > hm_reader_left(reader)) {
        reader->bad = true;
        return (struct hm_bytes){0};
    }
    struct hm_bytes bytes = {reader->at, size};
    reader->at += size;
    return bytes;
}

/* Varints are unsigned LEB128, at most 10 bytes long. Only the shortest encoding is accepted. */
#define HM_VARINT_BYTES_MAX 10u
/* Writes a varint to `to`, which must hold HM_VARINT_BYTES_MAX bytes. Returns the end. */
static inline uint8_t *hm_store_varint(uint8_t *to, uint64_t value)
{
    for (; value >= 0x80; value >>= 7) {
        *to++ = (uint8_t)(value | 0x80);
    }
    *to++ = (uint8_t)value;
    return to;
}
void hm_put_varint(struct hm_buf *buf, uint64_t value);
/* The slow path of hm_get_varint, for multi-byte values. */
uint64_t hm_get_long_varint(struct hm_reader *reader);
static inline uint64_t hm_get_varint(struct hm_reader *reader)
{
    if (!reader->bad && reader->at < reader->end && *reader->at < 0x80) {
        return *reader->at++; /* fast path */
    }
    return hm_get_long_varint(reader);
}
/* Fixed-size little-endian integers. */
void hm_put_u8(struct hm_buf *buf, uint8_t value);
void hm_put_u32(struct hm_buf *buf, uint32_t value);
void hm_put_u64(struct hm_buf *buf, uint64_t value);
static inline uint8_t hm_get_u8(struct hm_reader *reader)
{
    struct hm_bytes bytes = hm_get_bytes(reader, 1);
    return bytes.size ? bytes.data[0] : 0;
}
uint32_t hm_get_u32(struct hm_reader *reader);
uint64_t hm_get_u64(struct hm_reader *reader);
