#include "core/wire/message.h"

#include <hivemind/codec.h>

#include <string.h>

/* ---- an encoder and a decoder for each struct, generated from the table ---- */

#include "core/wire/define_codec.h"

#include "core/wire/messages.def"
#include "core/wire/undef.h"

/* ---- the dispatch table, with one row for each message kind ---- */

typedef void put_function(struct hm_buf *out, const struct hm_message *message);
typedef void get_function(struct hm_reader *in, struct hm_arena *arena, struct hm_message *out);

struct row {
    const char *name;
    enum hm_message_class class;
    put_function *put;
    get_function *get;
};

/* clang-format off */
#define HM_STRUCT(...)
#define HM_MESSAGE(number, struct_name, class, ...)                                                \
    static void put_message_##struct_name(struct hm_buf *out, const struct hm_message *message)    \
    {                                                                                              \
        hm_codec_put_##struct_name(out, &message->struct_name);                                             \
    }                                                                                              \
    static void get_message_##struct_name(struct hm_reader *in, struct hm_arena *arena,            \
                                          struct hm_message *out)                                  \
    {                                                                                              \
        hm_codec_get_##struct_name(in, arena, &out->struct_name);                                           \
    }
#include "core/wire/messages.def"
#undef HM_MESSAGE
#define HM_MESSAGE(number, struct_name, class, ...)                                                \
    [number] = {#struct_name, HM_CLASS_##class, put_message_##struct_name,                         \
                get_message_##struct_name},
static const struct row rows[] = {
#include "core/wire/messages.def"
};
#include "core/wire/undef.h"
/* clang-format on */

#define ROW_COUNT (HM_COUNT(rows))

static const struct row *find_message(uint64_t kind)
{
    return kind < ROW_COUNT && rows[kind].name ? &rows[kind] : NULL;
}

const char *hm_message_name(enum hm_message_kind kind)
{
    const struct row *row = find_message(kind);
    return row ? row->name : "unknown";
}

enum hm_message_class hm_message_class(enum hm_message_kind kind)
{
    const struct row *row = find_message(kind);
    HM_ASSERT(row != NULL);
    return row->class;
}

void hm_message_encode(struct hm_buf *out, const struct hm_message *message)
{
    const struct row *row = find_message(message->kind);
    HM_ASSERT(row != NULL);
    hm_put_varint(out, message->kind);
    /* Reserve one byte for the length, and move the body if the length needs more. */
    size_t start = out->size;
    hm_put_u8(out, 0);
    row->put(out, message);
    size_t size = out->size - start - 1;
    struct hm_buf length = {0};
    if (size >= 0x80) {
        hm_put_varint(&length, size);
        hm_buf_extend(out, length.size - 1);
        memmove(out->data + start + length.size, out->data + start + 1, size);
        memcpy(out->data + start, length.data, length.size);
        hm_buf_fini(&length);
    } else {
        out->data[start] = (uint8_t)size;
    }
}

void hm_message_complete(struct hm_bytes encoded, struct hm_buf *last)
{
    uint8_t size[HM_VARINT_BYTES_MAX];
    size_t size_bytes = (size_t)(hm_write_varint(size, last->size) - size);
    HM_LOCAL(hm_buf, head);
    struct hm_reader in = hm_reader_of(encoded);
    hm_put_varint(&head, hm_get_varint(&in));
    uint64_t body = hm_get_varint(&in);
    HM_ASSERT(!in.bad && body == hm_reader_left(&in) && body > 0 && in.end[-1] == 0);
    hm_put_varint(&head, body - 1 + size_bytes + last->size);
    hm_buf_append(&head, in.at, (size_t)body - 1);
    hm_buf_append(&head, size, size_bytes);
    size_t behind = last->size;
    hm_buf_extend(last, head.size);
    memmove(last->data + head.size, last->data, behind);
    memcpy(last->data, head.data, head.size);
}

enum hm_status hm_message_decode(struct hm_reader *in, struct hm_arena *arena,
                                 struct hm_message *out)
{
    const struct row *row = find_message(hm_get_varint(in));
    struct hm_reader body = hm_reader_of(hm_wire_get_bytes(in));
    if (!row || in->bad) {
        in->bad = true;
        return HM_BAD_BYTES;
    }
    *out = (struct hm_message){.kind = (enum hm_message_kind)(row - rows)};
    row->get(&body, arena, out);
    if (body.bad || hm_reader_left(&body)) {
        in->bad = true;
        return HM_BAD_BYTES;
    }
    return HM_OK;
}

enum hm_status hm_message_decode_first(struct hm_bytes bytes, struct hm_arena *arena,
                                       struct hm_message *out)
{
    struct hm_reader in = hm_reader_of(bytes);
    return hm_message_decode(&in, arena, out);
}

enum hm_status hm_message_decode_only(struct hm_bytes bytes, enum hm_message_kind kind,
                                      struct hm_arena *arena, struct hm_message *out)
{
    struct hm_reader in = hm_reader_of(bytes);
    struct hm_reader rest = in;
    struct hm_message message;
    if (hm_get_varint(&in) != kind || hm_message_decode(&rest, arena, &message) != HM_OK ||
        hm_reader_left(&rest)) {
        return HM_BAD_BYTES;
    }
    *out = message;
    return HM_OK;
}

enum hm_message_kind hm_message_kind_after(enum hm_message_kind kind)
{
    for (size_t next = (size_t)kind + 1; next < ROW_COUNT; next++) {
        if (rows[next].name) {
            return (enum hm_message_kind)next;
        }
    }
    return HM_MSG_NONE;
}
