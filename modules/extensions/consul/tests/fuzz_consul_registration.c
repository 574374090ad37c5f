/* Fuzzes the JSON bodies that register a service or a check. */
#include "core/base/assert.h"
#include "modules/extensions/consul/registration.h"

#include <string.h>

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

static struct hm_consul consul = {.address = {.family = 4, .port = 80, .ip = {10, 0, 0, 5}}};

/* Every accepted registration must be a valid announcement. */
int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct hm_arena arena = {0};
    struct hm_consul_registration read;
    struct hm_consul_refusal refusal = {0};
    json_t *body = json_loadb((const char *)data, size, 0, NULL);
    if (hm_consul_registration_read(body, &consul, &arena, &read, &refusal)) {
        HM_ASSERT(hm_name_is_service(&read.announce.service) && read.announce.port && *read.id);
    } else {
        HM_ASSERT(refusal.http_status >= 400 && *refusal.text);
    }
    struct hm_consul_check check;
    struct hm_consul_refusal other = {0};
    struct hm_check_tag again;
    if (hm_consul_check_read(body, &consul, &consul.address, &check, &other)) {
        HM_LOCAL(hm_buf, tag);
        hm_check_tag_write(&check.tag, &tag);
        HM_ASSERT(hm_check_tag_read(hm_buf_text(&tag), &again));
        if (!*again.name && *check.tag.name) { /* only a name that does not fit is omitted */
            HM_ASSERT(tag.size + strlen(HM_CHECK_NAME) + strlen(check.tag.name) > HM_TAG_BYTES_MAX);
            memset(check.tag.name, 0, sizeof check.tag.name);
        }
        HM_ASSERT(memcmp(&check.tag, &again, sizeof again) == 0);
    }
    json_decref(body);
    hm_arena_fini(&arena);
    return 0;
}
