/* Encodes and decodes one field of each type of messages.def. After a read of invalid bytes the
 * reader is marked as bad, and reads return 0 or nothing. */
#pragma once

#include "core/base/assert.h"
#include "core/wire/message.h"

#include <string.h>

static inline void hm_wire_put_u8(struct hm_buf *out, uint8_t value)
{
    hm_put_u8(out, value);
}

static inline void hm_wire_put_u16(struct hm_buf *out, uint16_t value)
{
    hm_put_varint(out, value);
}

static inline void hm_wire_put_u32(struct hm_buf *out, uint32_t value)
{
    hm_put_varint(out, value);
}

static inline void hm_wire_put_u64(struct hm_buf *out, uint64_t value)
{
    hm_put_varint(out, value);
}

static inline void hm_wire_put_flag(struct hm_buf *out, bool value)
{
    hm_put_u8(out, value);
}

static inline void hm_wire_put_id(struct hm_buf *out, struct hm_id id)
{
    hm_buf_append(out, id.bytes, sizeof id.bytes);
}

static inline void hm_wire_put_name(struct hm_buf *out, struct hm_name name)
{
    hm_put_u8(out, name.size);
    hm_buf_append(out, name.text, name.size);
}

static inline void hm_wire_put_addr(struct hm_buf *out, struct hm_addr addr)
{
    hm_put_u8(out, addr.family);
    if (addr.family) {
        hm_buf_append(out, addr.ip, hm_addr_ip_bytes(&addr));
        hm_put_varint(out, addr.port);
    }
}

static inline void hm_wire_put_bytes(struct hm_buf *out, struct hm_bytes bytes)
{
    hm_put_varint(out, bytes.size);
    hm_buf_append(out, bytes.data, bytes.size);
}

static inline void hm_wire_put_text(struct hm_buf *out, struct hm_bytes text)
{
    hm_wire_put_bytes(out, text); /* the decoder rejects a text that is too long */
}

static inline void hm_wire_put_rest(struct hm_buf *out, struct hm_bytes rest)
{
    hm_buf_append(out, rest.data, rest.size);
}

static inline uint8_t hm_wire_get_u8(struct hm_reader *in)
{
    return hm_get_u8(in);
}

static inline uint64_t hm_wire_get_at_most(struct hm_reader *in, uint64_t most)
{
    uint64_t value = hm_get_varint(in);
    if (value > most) {
        in->bad = true;
        return 0;
    }
    return value;
}

static inline uint16_t hm_wire_get_u16(struct hm_reader *in)
{
    return (uint16_t)hm_wire_get_at_most(in, UINT16_MAX);
}

static inline uint32_t hm_wire_get_u32(struct hm_reader *in)
{
    return (uint32_t)hm_wire_get_at_most(in, UINT32_MAX);
}

static inline uint64_t hm_wire_get_u64(struct hm_reader *in)
{
    return hm_get_varint(in);
}

static inline bool hm_wire_get_flag(struct hm_reader *in)
{
    return hm_wire_get_at_most(in, 1) == 1;
}

static inline struct hm_id hm_wire_get_id(struct hm_reader *in)
{
    struct hm_id id = {{0}};
    struct hm_bytes bytes = hm_get_bytes(in, sizeof id.bytes);
    if (bytes.size) {
        memcpy(id.bytes, bytes.data, sizeof id.bytes);
    }
    return id;
}

static inline struct hm_name hm_wire_get_name(struct hm_reader *in)
{
    struct hm_name name = {0};
    struct hm_bytes bytes = hm_get_bytes(in, hm_get_u8(in));
    if (!hm_name_set(&name, (const char *)bytes.data, bytes.size)) {
        in->bad = true;
    }
    return name;
}

static inline struct hm_addr hm_wire_get_addr(struct hm_reader *in)
{
    struct hm_addr addr = {.family = hm_get_u8(in)};
    if (addr.family != 0 && addr.family != 4 && addr.family != 6) {
        in->bad = true;
    }
    if (in->bad || addr.family == 0) {
        return (struct hm_addr){0};
    }
    struct hm_bytes ip = hm_get_bytes(in, hm_addr_ip_bytes(&addr));
    if (ip.size) {
        memcpy(addr.ip, ip.data, ip.size);
    }
    addr.port = hm_wire_get_u16(in);
    return addr;
}

/* Reads the length of a list. Each item takes at least one byte, so the memory for the list is
 * limited by the size of the message. */
static inline uint32_t hm_wire_get_count(struct hm_reader *in, uint32_t most)
{
    uint32_t count = (uint32_t)hm_wire_get_at_most(in, most);
    in->bad = in->bad || count > hm_reader_left(in);
    return in->bad ? 0 : count;
}

/* Reads a size of at most `most`, then as many bytes. */
static inline struct hm_bytes hm_wire_get_sized(struct hm_reader *in, size_t most)
{
    return hm_get_bytes(in, (size_t)hm_wire_get_at_most(in, most));
}

static inline struct hm_bytes hm_wire_get_bytes(struct hm_reader *in)
{
    /* The encoder has no limit, because sizes are bounded where data enters the process. */
    return hm_wire_get_sized(in, HM_WIRE_STORED_BYTES_MAX);
}

static inline struct hm_bytes hm_wire_get_rest(struct hm_reader *in)
{
    return hm_get_bytes(in, hm_reader_left(in));
}

static inline struct hm_bytes hm_wire_get_text(struct hm_reader *in)
{
    struct hm_bytes text = hm_wire_get_sized(in, HM_WIRE_TEXT_BYTES_MAX);
    in->bad = in->bad || (text.size && memchr(text.data, 0, text.size));
    return text;
}

/* True if all bytes were read, and none was invalid. */
static inline bool hm_wire_is_read(const struct hm_reader *in)
{
    return !in->bad && hm_reader_left(in) == 0;
}
