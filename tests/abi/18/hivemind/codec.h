/* A compact binary encoding for the requests, replies and records of a plugin. Declare each message
 * once, by convention in a header named messages.def:
 *
 *    HM_CODEC_MESSAGE(lease_request, "Requests a lease",
 *        HM_FIELD(name, holder, "the node that wants the lease")
 *        HM_FIELD(u32, seconds, "duration")
 *        HM_LIST(addr, addresses, 8, "where the holder listens"))
 *
 * This defines struct hm_lease_request and two functions. Start the name of each message with the
 * name of the plugin, so that it cannot collide with other declarations.
 *
 *    void hm_lease_request_encode(const struct hm_lease_request *in, struct hm_buf *out);
 *    bool hm_lease_request_decode(struct hm_bytes bytes, struct hm_arena *arena,
 *                                 struct hm_lease_request *out);
 *
 * The encoder appends to `out`, and asserts that each list is within its limit. The decoder accepts
 * untrusted bytes. It returns false, and leaves `out` unchanged, unless `bytes` is exactly one
 * valid message. Texts and bytes point into `bytes`. Lists are allocated in `arena`, which may be
 * NULL for a message without lists.
 *
 *    HM_FIELD(type, name, doc)      u8, u16, u32, u64, flag, id, name, addr, text (at most 4,096
 *                                   bytes, no NUL), bytes, or as the last field, rest
 *    HM_NEST(type, name, doc)       a message that was declared earlier
 *    HM_LIST(type, name, max, doc)  up to `max` such messages, or items of type id, name, addr or
 *                                   bytes; the struct gets the members `name` and `name_count`
 *
 * The encoding has no field tags. To change a message that is already deployed, declare a new
 * message with a new request number. */
#ifndef HIVEMIND_CODEC_H
#define HIVEMIND_CODEC_H

#include <hivemind/base.h>

#ifdef __cplusplus
extern "C" {
#endif

/* The size limits of a field. */
#define HM_WIRE_TEXT_BYTES_MAX   4096u
#define HM_WIRE_STORED_BYTES_MAX (512u << 20)

/* ---- integers and byte ranges ---- */

/* A sequential reader. Once `bad` is set, it stays set and every read returns zero. at <= end. */
struct hm_reader {
    const uint8_t *at;
    const uint8_t *end;
    bool bad;
};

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
static inline uint8_t *hm_write_varint(uint8_t *to, uint64_t value)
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

/* ---- fields ----
 *
 * hm_wire_put_TYPE appends one field, and hm_wire_get_TYPE reads one field. Invalid bytes mark the
 * reader as bad, and all later reads return zero. */

typedef uint8_t hm_wire_u8;
typedef uint16_t hm_wire_u16;
typedef uint32_t hm_wire_u32;
typedef uint64_t hm_wire_u64;
typedef bool hm_wire_flag;
typedef struct hm_id hm_wire_id;
typedef struct hm_name hm_wire_name;
typedef struct hm_addr hm_wire_addr;
typedef struct hm_bytes hm_wire_text; /* no NUL inside; not NUL-terminated */
typedef struct hm_bytes hm_wire_bytes;
typedef struct hm_bytes hm_wire_rest;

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

static inline uint64_t hm_wire_get_at_most(struct hm_reader *in, uint64_t max)
{
    uint64_t value = hm_get_varint(in);
    if (value > max) {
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
static inline uint32_t hm_wire_get_count(struct hm_reader *in, uint32_t max)
{
    uint32_t count = (uint32_t)hm_wire_get_at_most(in, max);
    in->bad = in->bad || count > hm_reader_left(in);
    return in->bad ? 0 : count;
}

/* Reads a size of at most `max`, then as many bytes. */
static inline struct hm_bytes hm_wire_get_sized(struct hm_reader *in, size_t max)
{
    return hm_get_bytes(in, (size_t)hm_wire_get_at_most(in, max));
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

/* ---- messages ---- */

/* clang-format off */
#define HM_FIELD(type, name, doc)      (FIELD, type, name, 0)
#define HM_NEST(type, name, doc)       (NEST, type, name, 0)
#define HM_LIST(type, name, max, doc)  (LIST, type, name, max)

#define HM_CODEC_MESSAGE(name, doc, ...)                                                           \
    HM_CODEC_STRUCT(name, __VA_ARGS__)                                                             \
    HM_CODEC_FUNCTIONS(name, __VA_ARGS__)                                                          \
    static inline __attribute__((unused))                                                          \
    void hm_##name##_encode(const struct hm_##name *in, struct hm_buf *out)                        \
    {                                                                                              \
        hm_codec_put_##name(out, in);                                                              \
    }                                                                                              \
    static inline __attribute__((unused)) HM_MUST_USE                                              \
    bool hm_##name##_decode(struct hm_bytes bytes, struct hm_arena *arena, struct hm_##name *out)  \
    {                                                                                              \
        struct hm_reader in = hm_reader_of(bytes);                                                 \
        struct hm_##name decoded;                                                                  \
        hm_codec_get_##name(&in, arena, &decoded);                                                 \
        if (hm_wire_is_read(&in)) {                                                                \
            *out = decoded;                                                                        \
        }                                                                                          \
        return hm_wire_is_read(&in);                                                               \
    }

/* ---- implementation of HM_CODEC_MESSAGE ----
 *
 * The fields form a sequence of tuples, (..)(..)(..). Each pass consumes it with two macros that
 * alternate, PASS_A and PASS_B. The name that remains after the last tuple gets the suffix _END,
 * which expands to nothing. */

#define HM_CODEC_STRUCT(name, ...)                                                                 \
    struct hm_##name { HM_CODEC_PASS(HM_CODEC_MEMBER_A __VA_ARGS__) };
#define HM_CODEC_FUNCTIONS(name, ...)                                                              \
    static inline void hm_codec_put_##name(struct hm_buf *out, const struct hm_##name *in)         \
    {                                                                                              \
        HM_CODEC_PASS(HM_CODEC_PUT_A __VA_ARGS__)                                                  \
    }                                                                                              \
    static inline void hm_codec_get_##name(struct hm_reader *in, struct hm_arena *arena,           \
                                           struct hm_##name *out)                                  \
    {                                                                                              \
        (void)arena;                                                                               \
        HM_CODEC_PASS(HM_CODEC_GET_A __VA_ARGS__)                                                  \
    }
#define HM_CODEC_PASS(...)     HM_CODEC_PASS_END(__VA_ARGS__)
#define HM_CODEC_PASS_END(...) __VA_ARGS__##_END

#define HM_CODEC_MEMBER_A(kind, ...) HM_CODEC_MEMBER_##kind(__VA_ARGS__) HM_CODEC_MEMBER_B
#define HM_CODEC_MEMBER_B(kind, ...) HM_CODEC_MEMBER_##kind(__VA_ARGS__) HM_CODEC_MEMBER_A
#define HM_CODEC_MEMBER_A_END
#define HM_CODEC_MEMBER_B_END
#define HM_CODEC_MEMBER_FIELD(type, name, max) hm_wire_##type name;
#define HM_CODEC_MEMBER_NEST(type, name, max)  struct hm_##type name;
#define HM_CODEC_MEMBER_LIST(type, name, max)  struct hm_##type *name; uint32_t name##_count;

#define HM_CODEC_PUT_A(kind, ...) HM_CODEC_PUT_##kind(__VA_ARGS__) HM_CODEC_PUT_B
#define HM_CODEC_PUT_B(kind, ...) HM_CODEC_PUT_##kind(__VA_ARGS__) HM_CODEC_PUT_A
#define HM_CODEC_PUT_A_END
#define HM_CODEC_PUT_B_END
#define HM_CODEC_PUT_FIELD(type, name, max) hm_wire_put_##type(out, in->name);
#define HM_CODEC_PUT_NEST(type, name, max)  hm_codec_put_##type(out, &in->name);
#define HM_CODEC_PUT_LIST(type, name, max)                                                         \
    HM_ASSERT(in->name##_count <= (max));                                                          \
    hm_put_varint(out, in->name##_count);                                                          \
    for (uint32_t i = 0; i < in->name##_count; i++) {                                              \
        hm_codec_put_##type(out, &in->name[i]);                                                    \
    }

#define HM_CODEC_GET_A(kind, ...) HM_CODEC_GET_##kind(__VA_ARGS__) HM_CODEC_GET_B
#define HM_CODEC_GET_B(kind, ...) HM_CODEC_GET_##kind(__VA_ARGS__) HM_CODEC_GET_A
#define HM_CODEC_GET_A_END
#define HM_CODEC_GET_B_END
#define HM_CODEC_GET_FIELD(type, name, max) out->name = hm_wire_get_##type(in);
#define HM_CODEC_GET_NEST(type, name, max)  hm_codec_get_##type(in, arena, &out->name);
#define HM_CODEC_GET_LIST(type, name, max)                                                         \
    out->name##_count = hm_wire_get_count(in, max);                                                \
    out->name = (struct hm_##type *)hm_arena_alloc(arena, out->name##_count, sizeof *out->name);   \
    for (uint32_t i = 0; i < out->name##_count && !in->bad; i++) {                                 \
        hm_codec_get_##type(in, arena, &out->name[i]);                                             \
    }

/* The field types that are structs can also be list items. */
#define HM_CODEC_ITEM(type)                                                                        \
    static inline void hm_codec_put_##type(struct hm_buf *out, const struct hm_##type *in)         \
    {                                                                                              \
        hm_wire_put_##type(out, *in);                                                              \
    }                                                                                              \
    static inline void hm_codec_get_##type(struct hm_reader *in, struct hm_arena *arena,           \
                                           struct hm_##type *out)                                  \
    {                                                                                              \
        (void)arena;                                                                               \
        *out = hm_wire_get_##type(in);                                                             \
    }
HM_CODEC_ITEM(id)
HM_CODEC_ITEM(name)
HM_CODEC_ITEM(addr)
HM_CODEC_ITEM(bytes)
/* clang-format on */

#ifdef __cplusplus
}
#endif

#endif
