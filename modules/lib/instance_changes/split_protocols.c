#include "modules/lib/instance_changes/split_protocols.h"

#include "core/service/site_settings.h"

void hm_split_protocols_add(struct hm_split_protocols *protocols, const struct hm_label *tags,
                            uint32_t count)
{
    bool uses_https = hm_tags_have_backend_https(tags, count);
    if (!hm_site_settings_apply_to_service(protocols->split, tags, count)) {
        return;
    }
    protocols->has_http |= !uses_https;
    protocols->has_https |= uses_https;
    for (uint32_t i = 0; i < protocols->split->count; i++) {
        if (hm_split_share_includes(&protocols->split->shares[i], tags, count)) {
            protocols->has_instance[i] = true;
            protocols->uses_https[i] |= uses_https;
        }
    }
}

bool hm_split_protocols_disagree(const struct hm_split_protocols *protocols,
                                 const struct hm_name *service, struct hm_buf *why)
{
    const struct hm_name *https_tag = NULL, *http_tag = NULL;
    for (uint32_t i = 0; i < protocols->split->count; i++) {
        if (protocols->uses_https[i]) {
            https_tag = &protocols->split->shares[i].tag;
        } else if (protocols->has_instance[i]) {
            http_tag = &protocols->split->shares[i].tag;
        }
    }
    if (!https_tag || !http_tag) {
        return false;
    }
    hm_buf_printf(why,
                  "the version '%s' of service %s has --backend-https, but '%s' does not. While "
                  "the split lists both, even with 0, nginx uses HTTPS for both, and requests to "
                  "'%s' get status 502. List only one of these tags",
                  https_tag->text, service->text, http_tag->text, http_tag->text);
    return true;
}
