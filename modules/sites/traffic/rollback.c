#include "modules/sites/traffic/rollback.h"

#include <hivemind/json.h>

static json_int_t read_share(const json_t *version)
{
    return json_integer_value(json_object_get(version, "share"));
}

static bool has_flag(const json_t *version, const char *key)
{
    return json_is_true(json_object_get(version, key));
}

json_t *hm_rollback_propose(const json_t *versions)
{
    const json_t *largest = nullptr;
    size_t working_count = 0;
    json_int_t freed = 0;
    for (size_t i = 0; i < json_array_size(versions); i++) {
        const json_t *version = json_array_get(versions, i);
        if (has_flag(version, "failing")) {
            freed += read_share(version);
        } else if (!has_flag(version, "high_error_ratio")) {
            working_count++;
            if (!largest || read_share(version) > read_share(largest)) {
                largest = version;
            }
        }
    }
    json_t *shares = json_array();
    if (freed == 0 || !largest || (read_share(largest) == 0 && working_count > 1)) {
        return shares;
    }
    for (size_t i = 0; i < json_array_size(versions); i++) {
        const json_t *version = json_array_get(versions, i);
        if (!has_flag(version, "failing")) {
            json_int_t share = read_share(version) + (version == largest ? freed : 0);
            json_array_append_new(
                shares, json_sprintf("%s=%lld", hm_json_text_at(version, "tag"), (long long)share));
        }
    }
    return shares;
}
