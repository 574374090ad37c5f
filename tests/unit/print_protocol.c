/* Generates docs/internals/protocol.md from the message table. Given the path of that file as an
 * argument, checks that the file is up to date instead. */
#include "core/io/os/text_file.h"
#include "core/wire/message.h"

#include <stdio.h>

static const char preamble[] =
    "# Messages\n\n"
    "Generated from `core/wire/messages.def`; do not edit.\n\n"
    "A message consists of `kind` (varint), the body length in bytes (varint), and the body.\n"
    "The body contains the fields in order, encoded as follows:\n\n"
    "- `u8`, `flag`: one byte.\n"
    "- `u16`, `u32`, `u64`: a varint with seven bits per byte, least significant group first,\n"
    "  in the shortest form.\n"
    "- `id`: 16 bytes.\n"
    "- `name`: a length byte, followed by at most 63 bytes.\n"
    "- `addr`: the address family (0 for none, 4 or 6). Unless the family is 0, it is followed\n"
    "  by 4 or 16 address bytes and the port as a varint.\n"
    "- `text`, `bytes`: a varint length, followed by the bytes. A `text` has at most 4,096 bytes\n"
    "  and contains no NUL.\n"
    "- List: a varint count, followed by the items.\n"
    "- Struct: the struct's fields in order.\n"
    "- `rest`: the remainder of the body.\n\n"
    "A message with trailing bytes, an out-of-range number or an overlong varint is malformed.\n"
    "The receiver counts and drops malformed messages.\n";

static void describe_messages(struct hm_buf *out)
{
    hm_buf_append_text(out, preamble);
    /* clang-format off */
#define HM_STRUCT(struct_name, doc, ...)                                                           \
    hm_buf_append_text(out, "\n## `" #struct_name "`\n\n" doc ".\n\n");                            \
    hm_buf_append_text(out, "| field | type | meaning |\n|---|---|---|\n");                        \
    __VA_ARGS__
#define HM_MESSAGE(number, struct_name, class, doc, ...)                                           \
    hm_buf_append_text(out, "\n## " #number " `" #struct_name "` (" #class ")\n\n" doc ".\n\n");   \
    hm_buf_append_text(out, "| field | type | meaning |\n|---|---|---|\n");                        \
    __VA_ARGS__
#undef HM_FIELD
#undef HM_NEST
#undef HM_LIST
#define HM_FIELD(type, field, doc)                                                                 \
    hm_buf_append_text(out, "| " #field " | " #type " | " doc " |\n");
#define HM_NEST(type, field, doc)                                                                  \
    hm_buf_append_text(out, "| " #field " | " #type " | " doc " |\n");
#define HM_LIST(type, field, max_count, doc)                                                            \
    hm_buf_printf(out, "| %s | list of %s, at most %u | %s |\n", #field, #type, (unsigned)(max_count), doc);
#include "core/wire/messages.def"
#include "core/wire/undef.h"
    /* clang-format on */
}

int main(int count, char **words)
{
    HM_LOCAL(hm_buf, text);
    HM_LOCAL(hm_buf, written);
    describe_messages(&text);
    if (count < 2) {
        return fwrite(text.data, 1, text.size, stdout) != text.size;
    }
    bool same = hm_text_read(words[1], &written) &&
                hm_bytes_equal(hm_buf_view(&text), hm_buf_view(&written));
    if (!same) {
        fprintf(stderr, "%s is out of date: regenerate it with `%s`\n", words[1], words[0]);
    }
    return !same;
}
