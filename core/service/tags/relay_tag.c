#include "core/service/tags/relay_tag.h"

#include "core/service/tags/files_tag.h"

#include <string.h>

bool hm_relay_target_parse(const char *text, struct hm_addr *out)
{
    struct hm_addr target;
    if (!hm_addr_parse(text, 0, &target) || !hm_addr_is_loopback(&target) || target.port == 0) {
        return false;
    }
    *out = target;
    return true;
}

const char *hm_tags_relay_text(const struct hm_label *tags, uint32_t count)
{
    const size_t prefix_size = strlen(HM_RELAY_TAG);
    const struct hm_label *found =
        HM_FIND(tags, count, tag, strncmp(tag->name.text, HM_RELAY_TAG, prefix_size) == 0);
    return found ? found->name.text + prefix_size : "";
}

bool hm_tags_have_block(const struct hm_label *tags, uint32_t count)
{
    return hm_tags_have_files(tags, count) || *hm_tags_relay_text(tags, count);
}

struct hm_addr hm_tags_relay_target(const struct hm_label *tags, uint32_t count)
{
    struct hm_addr target;
    return hm_relay_target_parse(hm_tags_relay_text(tags, count), &target) ? target
                                                                           : (struct hm_addr){};
}

struct hm_addr hm_tags_application_address(const struct hm_label *tags, uint32_t count,
                                           const struct hm_addr *announced)
{
    const struct hm_addr target = hm_tags_relay_target(tags, count);
    return hm_addr_is_none(&target) ? *announced : target;
}

struct hm_application hm_tags_application(const struct hm_label *tags, uint32_t count,
                                          const struct hm_addr *announced)
{
    return (struct hm_application){*announced, hm_tags_application_address(tags, count, announced)};
}

static bool is_relayed(const struct hm_application *application)
{
    return !hm_addr_equal(&application->announced, &application->listener);
}

bool hm_application_is_shared(const struct hm_application *a, const struct hm_application *b)
{
    if (is_relayed(a) && is_relayed(b) && a->listener.family == b->listener.family) {
        return hm_addr_equal(&a->listener, &b->listener) &&
               hm_addr_same_ip(&a->announced, &b->announced);
    }
    return a->listener.port == b->listener.port && hm_addr_same_ip(&a->announced, &b->announced);
}
