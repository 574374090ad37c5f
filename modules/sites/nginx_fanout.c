#include "modules/sites/nginx_fanout.h"

#include <hivemind/records.h>
#include <hivemind/sites.h>

/* The pause before a request is repeated doubles from the first value to the second. */
#define PAUSE_FIRST_MS 2u
#define PAUSE_MS_MAX   250u

void hm_nginx_fanout_add(struct hm_nginx_fanout *fanout, const struct hm_module_member *member,
                         const char *role)
{
    HM_APPEND(fanout->targets, fanout->count) = (struct hm_nginx_target){
        .id = member->id, .name = member->name, .role = role, .pause_ms = PAUSE_FIRST_MS};
}

void hm_nginx_fanout_init(struct hm_nginx_fanout *fanout, const struct hm_module_ctx *ctx)
{
    const struct hm_module_member *member;
    *fanout = (struct hm_nginx_fanout){0};
    for (size_t cursor = 0; (member = hm_module_next_member(ctx, &cursor));) {
        if (hm_module_member_has_role(member, HM_NGINX_ROLE)) {
            hm_nginx_fanout_add(fanout, member, HM_NGINX_ROLE);
        }
    }
}

void hm_nginx_fanout_fini(struct hm_nginx_fanout *fanout)
{
    hm_free(fanout->targets);
    *fanout = (struct hm_nginx_fanout){0};
}

static void pause_target(struct hm_nginx_target *target, hm_ms now)
{
    target->request = 0;
    target->send_at = now + target->pause_ms;
    target->pause_ms = hm_min(2 * target->pause_ms, PAUSE_MS_MAX);
}

hm_ms hm_nginx_fanout_send(struct hm_nginx_fanout *fanout, struct hm_module_ctx *ctx,
                           uint32_t number, struct hm_bytes body, uint32_t timeout_ms)
{
    hm_ms now = hm_module_now(ctx), next = HM_NEVER;
    HM_EACH(fanout->targets, fanout->count, target) {
        const struct hm_outgoing_request request = {target->role, target->id, number, body,
                                                    timeout_ms};
        if (target->is_done || target->request) {
            continue;
        }
        if (now >= target->send_at && hm_module_request(ctx, &request, &target->request) != HM_OK) {
            pause_target(target, now);
        }
        if (!target->request) {
            next = hm_min(next, target->send_at);
        }
    }
    return next;
}

struct hm_nginx_target *hm_nginx_fanout_end_request(struct hm_nginx_fanout *fanout, uint64_t id,
                                                    hm_ms now)
{
    struct hm_nginx_target *target =
        HM_FIND(fanout->targets, fanout->count, one, one->request == id);
    if (target) {
        pause_target(target, now);
    }
    return target;
}

bool hm_nginx_fanout_is_done(const struct hm_nginx_fanout *fanout)
{
    return !HM_FIND(fanout->targets, fanout->count, target, !target->is_done);
}

json_t *hm_nginx_list_failed(const struct hm_module_ctx *ctx)
{
    json_t *names = json_array();
    const struct hm_module_record *record;
    for (size_t cursor = 0; (record = hm_role_next_record(ctx, HM_SCOPE_CONSUMERS, &cursor));) {
        struct hm_addr addr;
        if (hm_consumer_has_role(record, HM_NGINX_ROLE, &addr) && hm_addr_is_none(&addr)) {
            json_array_append_new(names,
                                  json_stringn((const char *)record->key.data, record->key.size));
        }
    }
    return names;
}
