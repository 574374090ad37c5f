#include "modules/consul/changes.h"

#include <string.h>

#define WHY_BYTES_MAX 255u /* check output is truncated to this size */

/* Messages to the node, one after the other. */
struct change {
    struct hm_message *steps;
    uint32_t capacity;
    uint32_t count;
    uint32_t next;
    bool lists_services; /* the pending reply lists this host's services */
    bool ignores_refused_sites;
    uint64_t index; /* log index of the last change; 0: none, or already applied locally */
};

void hm_consul_add_step(struct hm_http_call *call, struct hm_message step)
{
    struct change *change = call->own;
    if (change->count == change->capacity) {
        const struct hm_message *before = change->steps;
        change->capacity = 2 * change->capacity + 2;
        change->steps = hm_arena_alloc(&call->arena, change->capacity, sizeof step);
        for (uint32_t i = 0; i < change->count; i++) {
            change->steps[i] = before[i];
        }
    }
    change->steps[change->count++] = step;
}

void hm_consul_ignore_refused_sites(struct hm_http_call *call)
{
    struct change *change = call->own;
    change->ignores_refused_sites = true;
}

/* Takes the answer to a step. False: the request was refused. A committed change is a success, even
 * if some nodes do not serve it yet, or the instance is not healthy. */
static bool check_reply(struct hm_http_call *call, const struct hm_message *reply)
{
    struct change *change = call->own;
    const struct hm_change_report *report = &reply->change_report;
    const struct hm_message *step = change->next ? &change->steps[change->next - 1] : NULL;
    bool withdraws =
        step && step->kind == HM_MSG_change_instance && step->change_instance.what == HM_WITHDRAW;
    if (reply->kind != HM_MSG_change_report) {
        bool is_gone =
            withdraws && reply->kind == HM_MSG_answer && reply->answer.status == HM_NOT_FOUND;
        return is_gone || !hm_http_refused(call, reply, HM_MSG_answer);
    }
    bool is_committed = report->status == HM_OK || report->status == HM_NOT_READY ||
                        (report->status == HM_TIMEOUT && report->index);
    bool is_ignored = report->status == HM_NAME_TAKEN && change->ignores_refused_sites;
    if (!is_committed && !is_ignored) {
        hm_http_refuse_status(call, (enum hm_status)report->status, report->reason);
        return false;
    }
    if (report->index) {
        change->index = report->index;
    }
    return true;
}

void hm_consul_change(struct hm_http_call *call, const struct hm_message *reply)
{
    struct change *change = call->own;
    if (reply && !check_reply(call, reply)) {
        return;
    }
    uint64_t index = change->index;
    if (change->next < change->count) {
        hm_http_query(call, &change->steps[change->next++], HM_HTTP_WAIT_MS);
    } else if (index) {
        change->index = 0;
        hm_http_await_local_apply(call, index);
    } else {
        struct hm_buf none = {0};
        hm_http_respond_response(call, 200, hm_http_response(&none, NULL));
    }
}

bool hm_consul_query_local_services(struct hm_http_call *call, const struct hm_message *reply)
{
    struct change *change = call->own;
    if (!reply) {
        call->own = change = hm_arena_alloc(&call->arena, 1, sizeof *change);
        change->lists_services = true;
        hm_http_query(call, &HM_MSG(own_instances_query), 0);
        return false;
    }
    if (!change->lists_services) {
        hm_consul_change(call, reply);
        return false;
    }
    change->lists_services = false;
    return !hm_http_refused(call, reply, HM_MSG_instances_reply);
}

struct hm_message hm_consul_step(const struct hm_instance_view *instance,
                                 enum hm_instance_change what)
{
    return HM_MSG(change_instance, .service = instance->service, .port = instance->addr.port,
                  .address = instance->addr, .what = (uint8_t)what, .timeout_ms = HM_HTTP_WAIT_MS);
}

void hm_consul_report_check(struct hm_http_call *call, const struct hm_instance_view *instance,
                            const struct hm_check_tag *tag, bool passes, const char *why)
{
    struct hm_message step =
        hm_consul_step(instance, passes ? HM_REPORT_PASSING : HM_REPORT_FAILING);
    struct hm_bytes head = {(const uint8_t *)why, hm_min(strlen(why), WHY_BYTES_MAX)};
    step.change_instance.id = hm_arena_copy(&call->arena, hm_bytes_of_text(tag->id));
    step.change_instance.why = hm_arena_copy(&call->arena, head);
    hm_consul_add_step(call, step);
}

void hm_consul_register(struct hm_http_call *call, const struct hm_consul_registration *read)
{
    hm_consul_add_step(call,
                       (struct hm_message){.kind = HM_MSG_announce, .announce = read->announce});
    HM_EACH(read->checks, read->checks_count, check) {
        if (check->tag.kind == HM_CHECK_REPORTED &&
            check->initial_status != HM_CONSUL_REPORTS_NOTHING) {
            hm_consul_report_check(call, &read->instance, &check->tag,
                                   check->initial_status == HM_CONSUL_REPORTS_PASSING,
                                   "registered as critical");
        }
    }
}
