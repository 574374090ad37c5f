#include "core/service/tags/internal_tags.h"

#include "core/service/tags/check_tag.h"
#include "core/service/tags/expiry_tag.h"
#include "core/service/tags/files_tag.h"
#include "core/service/tags/lost_check.h"
#include "core/service/tags/relay_tag.h"
#include "core/service/tags/shutdown_tag.h"
#include "core/service/tags/ttl_tag.h"

#include <string.h>

bool hm_tag_is_internal(const char *tag)
{
    static const char *const prefixes[] = {HM_RELAY_TAG, HM_TTL_TAG, HM_EXPIRY_TAG};
    static const char *const whole_tags[] = {
        HM_FILES_TAG,          (HM_CHECK_TAG HM_BLOCK_READY_PATH),
        HM_DECLARED_SITES_TAG, HM_CONFIGURED_CHECK_TAG,
        HM_SHUTDOWN_TAG,
    };
    if (HM_FIND(prefixes, HM_COUNT(prefixes), one, strncmp(tag, *one, strlen(*one)) == 0) ||
        HM_FIND(whole_tags, HM_COUNT(whole_tags), one, strcmp(tag, *one) == 0)) {
        return true;
    }
    /* Containers, restores and the TTL checks of the Consul API create the reported checks. */
    struct hm_check_tag check;
    return hm_check_tag_read(tag, &check) && check.kind == HM_CHECK_REPORTED;
}

void hm_tags_print_visible(const struct hm_label *tags, uint32_t count, const char *separator,
                           struct hm_buf *out)
{
    const size_t start = out->size;
    char tag[HM_TAG_BYTES_MAX + 1];
    for (uint32_t at = 0; hm_tags_next(tags, count, &at, tag);) {
        if (!hm_tag_is_internal(tag)) {
            hm_buf_printf(out, "%s%s", out->size > start ? separator : "", tag);
        }
    }
}

void hm_tags_describe_block(const struct hm_label *tags, uint32_t count, struct hm_buf *out)
{
    const struct hm_addr target = hm_tags_relay_target(tags, count);
    if (!hm_addr_is_none(&target)) {
        hm_buf_printf(out, "relay to %s", HM_ADDR_TEXT(&target));
    } else if (strcmp(hm_tags_relay_text(tags, count), HM_RELAY_TO_SOCKET) == 0) {
        hm_buf_append_text(out, "relay to a Unix socket");
    } else if (hm_tags_have_files(tags, count)) {
        hm_buf_append_text(out, "files");
    }
}
