#include "core/log/format_file.h"

#include "core/base/release.h"

#include <stdio.h>
#include <string.h>

/* A line of text, not an encoded message, so that every later release and people can read it. */
#define FORMAT_TEXT      "format %u, written by hivemind %31s"
#define FORMAT_BYTES_MAX 128u

void hm_format_file_put(uint32_t level, struct hm_buf *out)
{
    hm_buf_printf(out, "format %u, written by hivemind " HM_VERSION "\n", level);
}

bool hm_format_file_parse(struct hm_bytes content, struct hm_format_file *out)
{
    char text[FORMAT_BYTES_MAX];
    struct hm_format_file file;
    size_t size = content.size < sizeof text ? content.size : sizeof text - 1;
    memcpy(text, content.data, size);
    text[size] = 0;
    if (sscanf(text, FORMAT_TEXT, &file.format, file.release) != 2) {
        return false;
    }
    *out = file;
    return true;
}
