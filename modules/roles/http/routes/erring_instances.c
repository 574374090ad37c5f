#include "modules/roles/http/routes/erring_instances.h"

#include "core/service/availability.h"

#include <hivemind/json.h>

static json_int_t read_count(const json_t *figures, const char *key)
{
    return json_integer_value(json_object_get(figures, key));
}

json_t *hm_erring_instances_read(struct hm_bytes reply)
{
    json_auto_t *figures = json_loadb((const char *)reply.data, reply.size, 0, nullptr);
    const json_t *instances = json_object_get(figures, "instances");
    json_auto_t *addresses = json_object();
    for (size_t i = 0; i < json_array_size(instances); i++) {
        const json_t *instance = json_array_get(instances, i);
        if (json_is_true(json_object_get(instance, "high_error_ratio"))) {
            json_object_set_new(addresses, hm_json_text_at(instance, "addr"), json_true());
        }
    }
    const json_int_t count = (json_int_t)json_object_size(addresses);
    bool is_complete = instances && !json_is_true(json_object_get(figures, "overflow")) &&
                       count >= read_count(figures, "instances_with_errors");
    /* nginx can fail a request before it tries an instance, as when a login is misconfigured. */
    bool is_explained =
        count > 0 || read_count(figures, "errors") == read_count(figures, "unserved");
    return is_complete && is_explained ? json_incref(addresses) : nullptr;
}

bool hm_erring_instances_have(const json_t *addresses, const struct hm_instance_view *instance)
{
    return json_object_size(addresses) > 0 && instance->rank != HM_RANK_NONE &&
           json_object_get(addresses, HM_ADDR_TEXT(&instance->addr));
}
