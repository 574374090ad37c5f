#include "core/service/tags/managed_check.h"

#include "core/service/tags/check_tag.h"

#include <string.h>

bool hm_tags_have_managed_check(const struct hm_label *tags, uint32_t count)
{
    char tag[HM_TAG_BYTES_MAX + 1];
    struct hm_check_tag check;
    for (uint32_t at = 0; hm_tags_next(tags, count, &at, tag);) {
        if (hm_check_tag_read(tag, &check) && check.kind == HM_CHECK_REPORTED &&
            strncmp(check.id, HM_CHECK_MANAGED, strlen(HM_CHECK_MANAGED)) == 0) {
            return true;
        }
    }
    return false;
}
