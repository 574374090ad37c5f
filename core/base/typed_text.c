#include "core/base/typed_text.h"

#include "core/base/utf8.h"

enum character_kind : uint8_t {
    KIND_OTHER,
    KIND_SPACE,
    KIND_DIRECTION_MARK,
    KIND_WORD_BREAK, /* invisible; scripts without spaces need it */
    KIND_WRAPPER,    /* invisible; programs put such characters around copied text */
};

struct character {
    struct hm_bytes bytes;
    enum character_kind kind;
};

static enum character_kind classify_point(int32_t point)
{
    static const struct {
        int32_t first;
        int32_t last;
        enum character_kind kind;
    } ranges[] = {
        {'\t', '\r', KIND_SPACE},
        {' ', ' ', KIND_SPACE},
        {0xa0, 0xa0, KIND_SPACE},
        {0x61c, 0x61c, KIND_DIRECTION_MARK},
        {0x2000, 0x200a, KIND_SPACE},
        {0x200b, 0x200b, KIND_WORD_BREAK},
        {0x200e, 0x200f, KIND_DIRECTION_MARK},
        {0x2028, 0x2029, KIND_SPACE},
        {0x202a, 0x202c, KIND_WRAPPER},
        {0x202f, 0x202f, KIND_SPACE},
        {0x2066, 0x2069, KIND_WRAPPER},
        {0x3000, 0x3000, KIND_SPACE},
        {0xfeff, 0xfeff, KIND_WRAPPER},
    };
    HM_EACH(ranges, HM_COUNT(ranges), range) {
        if (point >= range->first && point <= range->last) {
            return range->kind;
        }
    }
    return KIND_OTHER;
}

/* `rest` must not be empty. */
static struct character take_character(struct hm_bytes *rest)
{
    size_t size;
    const enum character_kind kind = classify_point(hm_utf8_decode(*rest, &size));
    const struct character character = {{rest->data, size}, kind};
    *rest = (struct hm_bytes){rest->data + size, rest->size - size};
    return character;
}

void hm_typed_text_clean_line(struct hm_bytes text, struct hm_buf *out)
{
    const size_t start = out->size;
    size_t end = start; /* after the last character that is not white space */
    while (text.size) {
        struct character next = take_character(&text);
        if (next.kind == KIND_WRAPPER || (next.kind == KIND_SPACE && end == start)) {
            continue;
        }
        if (hm_text_is(next.bytes, "\t")) {
            next.bytes = hm_bytes_of_text(" ");
        }
        hm_buf_append(out, next.bytes.data, next.bytes.size);
        if (next.kind != KIND_SPACE) {
            end = out->size;
        }
    }
    out->size = end;
}

void hm_typed_text_clean_list(struct hm_bytes text, struct hm_buf *out)
{
    const size_t start = out->size;
    bool needs_comma = false;
    while (text.size) {
        const struct character next = take_character(&text);
        if (next.kind == KIND_SPACE || hm_text_is(next.bytes, ",")) {
            needs_comma = out->size > start;
        } else if (next.kind == KIND_OTHER) {
            hm_buf_append_text(out, needs_comma ? "," : "");
            hm_buf_append(out, next.bytes.data, next.bytes.size);
            needs_comma = false;
        }
    }
}

void hm_typed_text_omit_direction_marks(struct hm_bytes text, struct hm_buf *out)
{
    while (text.size) {
        const struct character next = take_character(&text);
        if (next.kind != KIND_DIRECTION_MARK) {
            hm_buf_append(out, next.bytes.data, next.bytes.size);
        }
    }
}
