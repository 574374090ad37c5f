#include "core/service/tags/expiry_tag.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

struct hm_name hm_expiry_tag_make(uint64_t count)
{
    char text[HM_NAME_MAX + 1];
    (void)snprintf(text, sizeof text, HM_EXPIRY_TAG "%llu", (unsigned long long)count);
    return hm_name_of(text);
}

uint64_t hm_expiry_tag_remove(struct hm_host_config *config)
{
    const char *tag = config->tags_count ? config->tags[config->tags_count - 1].name.text : "";
    if (strncmp(tag, HM_EXPIRY_TAG, strlen(HM_EXPIRY_TAG)) != 0) {
        return 0;
    }
    char *end;
    const uint64_t count = strtoull(tag + strlen(HM_EXPIRY_TAG), &end, 10);
    if (*end || count == 0) {
        return 0;
    }
    config->tags_count--;
    return count;
}
