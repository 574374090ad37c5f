/* Fuzzes requests to the HTTP API: a line "METHOD TARGET", then a body. Accepted parameters must
 * have the types of the route, and a refusal must have a sentence. Also parses the input as a file
 * of tokens, and as a registration at Consul's agent. */
#include "core/base/assert.h"
#include "modules/http/api.h"
#include "modules/http/consul_registration.h"
#include "modules/http/tests/http_routes.h"

#include <string.h>

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

static void assert_told(const struct hm_buf *why)
{
    HM_ASSERT(why->size > 0);
}

static void read_request(const char *method, const char *target_text, struct hm_bytes body)
{
    struct hm_arena arena = {0};
    struct hm_http_target target;
    struct hm_buf why = {0};
    struct hm_buf allow = {0};
    unsigned http_status = 0;
    const char *last = hm_http_routes_last_part(all_routes(), target_text);
    if (!hm_http_target_read(target_text, last, &arena, &target, &why)) {
        assert_told(&why);
    } else {
        const struct hm_http_route *route =
            hm_http_routes_find(all_routes(), method, &target, &http_status, &allow, &why);
        struct hm_conf *conf = route ? hm_http_routes_read(route, &target, body, &why) : NULL;
        if (conf) {
            for (size_t i = 0; i < route->parameters.count; i++) {
                const struct hm_conf_key *key = &route->parameters.keys[i];
                const struct hm_conf_node *value = hm_conf_get(hm_conf_root(conf), key->name);
                HM_ASSERT(value || !key->required);
            }
            hm_conf_free(conf);
        } else {
            assert_told(&why);
        }
    }
    hm_buf_fini(&why);
    hm_buf_fini(&allow);
    hm_arena_fini(&arena);
}

static struct hm_http_api api = {.address = {.family = 4, .port = 80, .ip = {10, 0, 0, 5}}};

/* What is accepted can be announced. */
static void read_registration(const uint8_t *data, size_t size)
{
    struct hm_arena arena = {0};
    struct hm_http_registration read;
    struct hm_http_refusal refusal = {0};
    json_t *body = json_loadb((const char *)data, size, 0, NULL);
    if (hm_http_registration_read(body, &api, &arena, &read, &refusal)) {
        HM_ASSERT(hm_name_is_service(&read.announce.service) && read.announce.port && *read.id);
    } else {
        HM_ASSERT(refusal.http_status >= 400 && *refusal.text);
    }
    struct hm_http_check check;
    struct hm_http_refusal other = {0};
    struct hm_check_tag again;
    if (hm_http_check_read(body, &api, &api.address, &check, &other)) {
        HM_LOCAL(hm_buf, tag);
        hm_check_tag_write(&check.tag, &tag);
        HM_ASSERT(hm_check_tag_read(hm_buf_text(&tag) + strlen(HM_CHECK_TAG), &again) &&
                  memcmp(&check.tag, &again, sizeof again) == 0);
    }
    json_decref(body);
    hm_arena_fini(&arena);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    const uint8_t *end = size ? memchr(data, '\n', size) : NULL;
    struct hm_buf line = {0};
    struct hm_buf why = {0};
    hm_buf_append(&line, data, end ? (size_t)(end - data) : size);
    hm_buf_append(&line, "", 1);
    char *target = strchr((char *)line.data, ' ');
    if (target) {
        *target++ = '\0';
        read_request((const char *)line.data, target,
                     end ? (struct hm_bytes){end + 1, size - (size_t)(end + 1 - data)}
                         : (struct hm_bytes){0});
    }
    struct hm_http_permissions *rights =
        hm_http_permissions_read((struct hm_bytes){data, size}, &why);
    HM_ASSERT(rights || why.size > 0);
    hm_http_permissions_free(rights);
    read_registration(data, size);
    hm_buf_fini(&line);
    hm_buf_fini(&why);
    return 0;
}
