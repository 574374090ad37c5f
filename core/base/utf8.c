#include "core/base/utf8.h"

/* Returns the bytes of the sequence that begins with `first`, or 0 if `first` is invalid. */
static size_t sequence_size(uint8_t first)
{
    if (first < 0x80) {
        return 1;
    }
    if ((first & 0xe0) == 0xc0) {
        return 2;
    }
    if ((first & 0xf0) == 0xe0) {
        return 3;
    }
    if ((first & 0xf8) == 0xf0) {
        return 4;
    }
    return 0;
}

/* Decodes the code point at `at` and stores its length in `*size`. Returns -1 if it is invalid. */
static int32_t next_character(const uint8_t *at, size_t left, size_t *size)
{
    static const int32_t lowest[] = {0, 0, 0x80, 0x800, 0x10000};
    uint8_t first = at[0];
    size_t count = sequence_size(first);
    if (count == 0 || count > left) {
        return -1;
    }
    int32_t point = count == 1 ? first : first & (0x7f >> count);
    for (size_t i = 1; i < count; i++) {
        if ((at[i] & 0xc0) != 0x80) {
            return -1;
        }
        point = point << 6 | (at[i] & 0x3f);
    }
    *size = count;
    bool surrogate = point >= 0xd800 && point <= 0xdfff;
    return point < lowest[count] || surrogate || point > 0x10ffff ? -1 : point;
}

/* Returns true for characters that reorder the surrounding text (Unicode Bidi_Control). */
static bool is_bidi_control(int32_t point)
{
    bool is_mark = point == 0x61c || point == 0x200e || point == 0x200f;
    bool is_embedding_or_override = point >= 0x202a && point <= 0x202e;
    bool is_isolate = point >= 0x2066 && point <= 0x2069;
    return is_mark || is_embedding_or_override || is_isolate;
}

static size_t character_size(struct hm_bytes text, bool must_be_printable)
{
    size_t size = 1;
    int32_t point = next_character(text.data, text.size, &size);
    bool is_control = point < 0x20 || (point >= 0x7f && point <= 0x9f);
    return is_control || (must_be_printable && is_bidi_control(point)) ? 0 : size;
}

static bool has_characters(struct hm_bytes text, bool must_be_printable)
{
    size_t size = 1;
    for (size_t at = 0; at < text.size && size > 0; at += size) {
        bool is_ascii = text.data[at] >= 0x20 && text.data[at] < 0x7f;
        size = is_ascii ? 1
                        : character_size((struct hm_bytes){text.data + at, text.size - at},
                                         must_be_printable);
    }
    return size > 0;
}

int32_t hm_utf8_decode(struct hm_bytes text, size_t *size)
{
    *size = 1;
    return next_character(text.data, text.size, size);
}

size_t hm_utf8_printable_size(struct hm_bytes text)
{
    return character_size(text, true);
}

bool hm_utf8_is_plain(struct hm_bytes text)
{
    return has_characters(text, false);
}

bool hm_utf8_is_printable(struct hm_bytes text)
{
    return has_characters(text, true);
}

void hm_utf8_make_plain(void *text, size_t size)
{
    uint8_t *data = text;
    size_t at = 0;
    while (at < size) {
        size_t plain = hm_utf8_printable_size((struct hm_bytes){data + at, size - at});
        if (plain == 0) {
            data[at] = '?';
        }
        at += plain ? plain : 1;
    }
}

void hm_utf8_show_json(struct hm_buf *out, struct hm_bytes json)
{
    size_t done = 0;
    for (size_t at = 0, size = 1; at < json.size; at += size, size = 1) {
        struct hm_bytes rest = {json.data + at, json.size - at};
        int32_t point = *rest.data < 0x7f ? -1 : next_character(rest.data, rest.size, &size);
        if (point > 0 && hm_utf8_printable_size(rest) == 0) {
            hm_buf_append(out, json.data + done, at - done);
            hm_buf_printf(out, "\\u%04x", (unsigned)point);
            done = at + size;
        }
    }
    if (done < json.size) {
        hm_buf_append(out, json.data + done, json.size - done);
    }
}

void hm_utf8_put_json(struct hm_buf *out, const void *text, size_t size)
{
    const uint8_t *bytes = text;
    hm_buf_append(out, "\"", 1);
    for (size_t i = 0; i < size; i++) {
        if (bytes[i] == '"' || bytes[i] == '\\') {
            hm_buf_append(out, "\\", 1);
            hm_buf_append(out, &bytes[i], 1);
        } else if (bytes[i] < 0x20) {
            hm_buf_printf(out, "\\u%04x", bytes[i]);
        } else if (bytes[i] > 0x7e) {
            hm_buf_append_text(out, "\\ufffd");
        } else {
            hm_buf_append(out, &bytes[i], 1);
        }
    }
    hm_buf_append(out, "\"", 1);
}
