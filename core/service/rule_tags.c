#include "core/service/rule_tags.h"

#include "core/service/site_settings.h"

static bool is_rule_tag(const char *tag)
{
    static const char *const prefixes[] = {HM_ALLOW_TAG, HM_PATH_ROUTE_TAG, HM_STRIP_PREFIX_TAG,
                                           HM_REDIRECT_TAG};
    return HM_FIND(prefixes, HM_COUNT(prefixes), prefix,
                   hm_bytes_has_prefix(hm_bytes_of_text(tag), hm_bytes_of_text(*prefix)));
}

bool hm_rule_tags_copy(const struct hm_label *tags, uint32_t count, bool selects_rules,
                       struct hm_label *out, uint32_t *out_count)
{
    char tag[HM_TAG_BYTES_MAX + 1];
    for (uint32_t at = 0; hm_tags_next(tags, count, &at, tag);) {
        if (is_rule_tag(tag) == selects_rules && !hm_tags_add(out, out_count, tag)) {
            return false;
        }
    }
    return true;
}
