#include "core/service/tags/ttl_tag.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

void hm_ttl_tag_append(struct hm_service *service, uint32_t ttl_s, struct hm_arena *arena)
{
    char text[HM_NAME_MAX + 1];
    if (service->tags_count == HM_TAGS_MAX) {
        return;
    }
    struct hm_label *tags = hm_arena_alloc(arena, service->tags_count + 1, sizeof *tags);
    for (uint32_t i = 0; i < service->tags_count; i++) {
        tags[i] = service->tags[i];
    }
    snprintf(text, sizeof text, HM_TTL_TAG "%u", ttl_s);
    tags[service->tags_count++].name = hm_name_of(text);
    service->tags = tags;
}

uint32_t hm_ttl_tag_remove(struct hm_service *service)
{
    const char *tag = service->tags_count ? service->tags[service->tags_count - 1].name.text : "";
    if (strncmp(tag, HM_TTL_TAG, strlen(HM_TTL_TAG)) != 0) {
        return 0;
    }
    char *end;
    unsigned long long ttl_s = strtoull(tag + strlen(HM_TTL_TAG), &end, 10);
    if (*end || ttl_s == 0 || ttl_s > UINT32_MAX) {
        return 0;
    }
    service->tags_count--;
    return (uint32_t)ttl_s;
}
