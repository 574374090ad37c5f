#include "dns_processor/protocol/messages.h"

#include "core/wire/define_codec.h"

#include "dns_processor/protocol/messages.def"

#include "core/wire/undef.h"

#include <hivemind/codec.h>

/* ---- messages ---- */

/* Writes the number and the size of a message before its body. */
static void put_numbered(struct hm_buf *out, unsigned number, struct hm_buf *body)
{
    if (number) {
        hm_put_varint(out, number);
        hm_wire_put_bytes(out, hm_buf_view(body));
        hm_buf_fini(body);
    }
}

/* Reads a message's number and size, and returns a reader for its body. The reader is marked as
 * bad if the number differs. */
static struct hm_reader body_of(struct hm_bytes bytes, unsigned number)
{
    struct hm_reader in = hm_reader_of(bytes);
    if (!number) {
        return in;
    }
    bool right = hm_get_varint(&in) == number;
    struct hm_reader body = hm_reader_of(hm_wire_get_bytes(&in));
    body.bad = !right || !hm_wire_is_read(&in);
    return body;
}

/* clang-format off */
#define HM_STRUCT(...)
#define HM_MESSAGE(number, struct_name, ...)                                                       \
    void hm_##struct_name##_write(const struct hm_##struct_name *in, struct hm_buf *out)           \
    {                                                                                              \
        struct hm_buf body = {0};                                                                  \
        hm_codec_put_##struct_name((number) ? &body : out, in);                                             \
        put_numbered(out, number, &body);                                                          \
    }                                                                                              \
    bool hm_##struct_name##_read(struct hm_bytes bytes, struct hm_arena *arena,                    \
                                 struct hm_##struct_name *out)                                     \
    {                                                                                              \
        struct hm_reader in = body_of(bytes, number);                                              \
        struct hm_##struct_name read;                                                              \
        hm_codec_get_##struct_name(&in, arena, &read);                                                      \
        if (hm_wire_is_read(&in)) {                                                                \
            *out = read;                                                                           \
        }                                                                                          \
        return hm_wire_is_read(&in);                                                               \
    }
#include "dns_processor/protocol/messages.def"

#include "core/wire/undef.h"
/* clang-format on */
