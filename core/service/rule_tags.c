#include "core/service/rule_tags.h"

#include "core/service/site_selection.h"

#include <string.h>

/* Ends the error for a tag that the site file has replaced. */
#define HM_SITE_FILE_ADVICE                                                         \
    "declare allowlists, routes and redirects in the site file, as `hivemind help " \
    "declared-sites` describes"

bool hm_tag_is_removed(struct hm_bytes tag, struct hm_buf *why)
{
    bool is_removed = (hm_tag_required_traits(tag) & HM_SITE_DECLARED) ||
                      hm_text_is(tag, HM_ALLOW_TAG HM_ALLOW_ANY);
    if (is_removed) {
        const uint8_t *equals = memchr(tag.data, '=', tag.size);
        hm_buf_printf(why, "the tag '%.*s=' was removed: " HM_SITE_FILE_ADVICE,
                      (int)(equals - tag.data), (const char *)tag.data);
    }
    return is_removed;
}

bool hm_tags_have_removed(const struct hm_label *tags, uint32_t count, struct hm_buf *why)
{
    char tag[HM_TAG_BYTES_MAX + 1];
    for (uint32_t at = 0; hm_tags_next(tags, count, &at, tag);) {
        if (hm_tag_is_removed(hm_bytes_of_text(tag), why)) {
            return true;
        }
    }
    return false;
}

bool hm_rule_tags_copy(const struct hm_label *tags, uint32_t count, struct hm_label *out,
                       uint32_t *out_count)
{
    char tag[HM_TAG_BYTES_MAX + 1];
    for (uint32_t at = 0; hm_tags_next(tags, count, &at, tag);) {
        if (hm_tag_required_traits(hm_bytes_of_text(tag)) && !hm_tags_add(out, out_count, tag)) {
            return false;
        }
    }
    return true;
}
