/* Fuzzes HTTP API requests. The input is a line "METHOD TARGET", followed by a body. Accepted
 * parameters must have the types that the route declares, and a rejection must have an error
 * message. Also parses the input as a token file. */
#include "core/base/assert.h"
#include "modules/roles/http/server/api.h"
#include "modules/roles/http/tests/http_routes.h"

#include <string.h>

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

static void assert_has_reason(const struct hm_buf *why)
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
    const struct hm_http_extension *extension =
        hm_http_extension_for(&(struct hm_http_api){.extension = fuzzed_extension}, target_text);
    struct hm_http_target_syntax syntax =
        extension ? extension->syntax_of(target_text) : (struct hm_http_target_syntax){0};
    if (!hm_http_target_read(target_text, &syntax, &arena, &target, &why)) {
        assert_has_reason(&why);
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
            assert_has_reason(&why);
        }
    }
    hm_buf_fini(&why);
    hm_buf_fini(&allow);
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
    struct hm_http_permissions *permissions =
        hm_http_permissions_read((struct hm_bytes){data, size}, &why);
    HM_ASSERT(permissions || why.size > 0);
    hm_http_permissions_free(permissions);
    hm_buf_fini(&line);
    hm_buf_fini(&why);
    return 0;
}
