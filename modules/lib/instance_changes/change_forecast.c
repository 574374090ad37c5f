#include "modules/lib/instance_changes/change_forecast.h"

#include "core/service/availability.h"
#include "core/service/instance_selector.h"

static bool is_fixed(const struct hm_instance_view *instance, struct hm_bytes fixed)
{
    for (struct hm_bytes line; hm_text_line(&fixed, &line);) {
        struct hm_change_instance selector;
        if (hm_instance_selector_read(line, &selector) &&
            hm_instance_selector_matches(&selector, instance)) {
            return true;
        }
    }
    return false;
}

static bool is_replaced(const struct hm_instance_view *instance, const struct hm_announce *announce)
{
    const struct hm_addr address = hm_tags_address(instance->tags, instance->tags_count);
    const struct hm_addr announced = hm_tags_address(announce->tags, announce->tags_count);
    return instance->addr.port == announce->port && hm_addr_equal(&address, &announced);
}

/* Applies the request to an instance. Returns false if the instance is withdrawn. */
static bool change_instance(struct hm_instance_view *instance, const struct hm_message *request,
                            struct hm_bytes fixed)
{
    if (request->kind == HM_MSG_announce) {
        const struct hm_announce *announce = &request->announce;
        if (is_replaced(instance, announce) && !is_fixed(instance, fixed)) {
            instance->tags = announce->tags;
            instance->tags_count = announce->tags_count;
            instance->vhosts = announce->vhosts;
            instance->vhosts_count = announce->vhosts_count;
        }
        return true;
    }
    if (!hm_instance_selector_matches(&request->change_instance, instance)) {
        return true;
    }
    if (request->change_instance.what == HM_DRAIN) {
        instance->condition = HM_CONDITION_DRAINING;
        return true;
    }
    return is_fixed(instance, fixed);
}

struct hm_instances_reply hm_change_forecast(const struct hm_instances_reply *before,
                                             const struct hm_message *request,
                                             struct hm_bytes fixed, struct hm_arena *arena)
{
    struct hm_instances_reply after = {
        .instances = hm_arena_alloc(arena, before->instances_count + 1, sizeof *after.instances)};
    HM_EACH(before->instances, before->instances_count, old) {
        struct hm_instance_view instance = *old;
        if (change_instance(&instance, request, fixed)) {
            after.instances[after.instances_count++] = instance;
        }
    }
    return after;
}
