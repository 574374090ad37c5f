#include "modules/extensions/consul/changes.h"

#include <string.h>

#define WHY_BYTES_MAX 255u /* check output is truncated to this size */

/* Messages to the node, one after the other. */
struct change {
    struct hm_message *steps;
    uint32_t count;
    uint32_t next; /* 0: the pending reply lists this host's services */
    bool ignores_refused_sites;
    uint64_t index; /* log index of the last change; 0: none, or already applied locally */
};

static void free_change(void *own)
{
    struct change *change = own;
    hm_free(change->steps);
}

void hm_consul_add_step(struct hm_http_call *call, struct hm_message step)
{
    struct change *change = call->own;
    HM_APPEND(change->steps, change->count) = step;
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
    const struct hm_message *step = &change->steps[change->next - 1];
    bool withdraws =
        step->kind == HM_MSG_change_instance && step->change_instance.what == HM_WITHDRAW;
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

void hm_consul_change(struct hm_http_call *call)
{
    struct change *change = call->own;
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
        call->free_user_data = free_change;
    }
    if (change->next == 0) {
        return hm_http_query_once(call, reply, &HM_MSG(own_instances_query),
                                  HM_MSG_instances_reply);
    }
    if (check_reply(call, reply)) {
        hm_consul_change(call);
    }
    return false;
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
