#include "core/service/tags/tags.h"

#include <stdio.h>
#include <string.h>

/* The continuation marker. A long tag is split into labels: every label except the last ends
 * with the marker, and every label except the first begins with it, so no part equals another
 * tag. */
#define CONTINUATION       "…"
#define CONTINUATION_BYTES (sizeof CONTINUATION - 1)

bool hm_tag_is_valid(struct hm_bytes tag)
{
    return tag.size > 0 && tag.size <= HM_TAG_BYTES_MAX && hm_utf8_is_plain(tag) &&
           !hm_bytes_has_prefix(tag, hm_bytes_of_text(CONTINUATION));
}

bool hm_tags_add(struct hm_label *tags, uint32_t *count, const char *text)
{
    size_t left = strlen(text);
    uint32_t used = *count;
    const char *before = "";
    while (left > 0 && used < HM_TAGS_MAX) {
        char label[HM_NAME_MAX + 1];
        size_t room = HM_NAME_MAX - strlen(before);
        size_t part = left <= room ? left : room - CONTINUATION_BYTES;
        while (part < left && ((unsigned char)text[part] & 0xc0) == 0x80) {
            part--; /* do not split a UTF-8 character */
        }
        snprintf(label, sizeof label, "%s%.*s%s", before, (int)part, text,
                 part < left ? CONTINUATION : "");
        tags[used++].name = hm_name_of(label);
        text += part;
        left -= part;
        before = CONTINUATION;
    }
    if (left == 0) {
        *count = used;
    }
    return left == 0;
}

struct hm_addr hm_tags_address(const struct hm_label *tags, uint32_t count)
{
    const size_t prefix = strlen(HM_ADDRESS_TAG);
    struct hm_addr addr;
    for (uint32_t i = 0; i < count; i++) {
        const char *text = tags[i].name.text;
        if (strncmp(text, HM_ADDRESS_TAG, prefix) == 0 && hm_addr_parse(text + prefix, 0, &addr) &&
            addr.port == 0 && hm_addr_is_unicast(&addr)) {
            return addr;
        }
    }
    return (struct hm_addr){0};
}

bool hm_tags_next(const struct hm_label *tags, uint32_t count, uint32_t *at,
                  char out[HM_TAG_BYTES_MAX + 1])
{
    size_t size = 0;
    bool has_more = *at < count;
    bool found = has_more;
    while (has_more) {
        struct hm_bytes part = hm_name_bytes(&tags[(*at)++].name);
        size_t skipped = size ? CONTINUATION_BYTES : 0;
        has_more = *at < count && hm_bytes_has_prefix(hm_name_bytes(&tags[*at].name),
                                                      hm_bytes_of_text(CONTINUATION));
        part.size -= has_more && part.size >= skipped + CONTINUATION_BYTES ? CONTINUATION_BYTES : 0;
        size_t more = hm_min(part.size - skipped, HM_TAG_BYTES_MAX - size);
        memcpy(out + size, part.data + skipped, more);
        size += more;
    }
    out[size] = '\0';
    return found;
}
