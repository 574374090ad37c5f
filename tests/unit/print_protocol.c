/* Prints docs/internals/protocol.md from the message table. With the path of that file as its
 * argument it compares the two instead. */
#include "core/io/text_file.h"
#include "core/wire/message.h"

#include <stdio.h>

static const char preamble[] =
    "# Messages\n\n"
    "Printed from `core/wire/messages.def`; do not edit.\n\n"
    "A message is `kind` (varint), the length of its body in bytes (varint), and the body: its\n"
    "fields one after another. `u8` and `flag` take one byte; `u16`, `u32`, `u64` are varints of\n"
    "seven bits a byte, lowest first, in their shortest form; `id` is 16 bytes; `name` is a "
    "length\n"
    "byte and at most 63 bytes; `addr` is a family (0 none, 4, 6), 4 or 16 bytes, and the port as\n"
    "a varint, and ends after the family when that is 0; `text` (at most 4,096 bytes, no NUL) and\n"
    "`bytes` are a varint length and the bytes; a list is a varint count and the items; a struct "
    "is\n"
    "its fields; `rest` is all that is left of the body. Bytes left over, a number too large, a "
    "varint longer than needed: the message is\n"
    "malformed, counted and dropped.\n";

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
#define HM_FIELD(type, field, doc)                                                                 \
    hm_buf_append_text(out, "| " #field " | " #type " | " doc " |\n");
#define HM_NEST(type, field, doc)                                                                  \
    hm_buf_append_text(out, "| " #field " | " #type " | " doc " |\n");
#define HM_LIST(type, field, most, doc)                                                            \
    hm_buf_printf(out, "| %s | list of %s, at most %u | %s |\n", #field, #type, (unsigned)(most), doc);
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
        fprintf(stderr, "%s is old: write what `%s` prints\n", words[1], words[0]);
    }
    return !same;
}
