#include "modules/roles/http/routes/instance_change.h"

#include "core/private_api/host_services.h"
#include "core/service/availability.h"
#include "modules/lib/instance_changes/change_review.h"
#include "modules/lib/instance_changes/connection_wait.h"
#include "modules/lib/output/show.h"

#include <hivemind/system.h>

/* What the call waits for. */
enum stage { COMPARISON, QUERY, REPORT, PAUSE, CONNECTIONS };

struct change {
    struct hm_message request;
    enum stage stage;
    /* The limits of the token, which the node checks together with the change itself. */
    struct hm_buf sites;
    const struct hm_http_registration *registration;
    /* For an announcement: how it compares with the host's instances on the same port. */
    bool has_equal_instance;
    bool has_different_instance;
    bool needs_forecast;
    struct hm_change_effect effect;
    uint32_t connection_wait_ms; /* 0: the request does not wait for connections */
    struct hm_connection_wait connection_wait;
    unsigned status;
    json_t *response; /* NULL until the host has reported */
};

static void free_change(void *own)
{
    struct change *change = own;
    hm_buf_fini(&change->sites);
    hm_change_effect_fini(&change->effect);
    hm_connection_wait_fini(&change->connection_wait);
    json_decref(change->response);
}

/* ---- announcements that need no queries ---- */

static void compare_instance(void *context, const struct hm_service *service)
{
    struct change *change = context;
    const struct hm_announce *announce = &change->request.announce;
    if (service->port != announce->port ||
        !hm_name_equal_nocase(&service->name, &announce->service)) {
        return;
    }
    const struct hm_instance_facts known = hm_instance_facts_of(service, false, false);
    const struct hm_instance_facts requested = {known.condition, announce->tags,
                                                announce->tags_count, announce->vhosts,
                                                announce->vhosts_count};
    if (hm_instance_facts_equal(&known, &requested)) {
        change->has_equal_instance = true;
    } else {
        change->has_different_instance = true;
    }
}

static enum hm_status compare_with_host(struct hm_module_ctx *ctx, struct hm_http_call *call,
                                        struct hm_buf *, uint64_t *)
{
    hm_module_visit_host_services(ctx, compare_instance, call->own);
    return HM_OK;
}

/* Returns true for the renewal of a TTL, and for a new instance without virtual hosts. These
 * requests are frequent, so they must not query the control plane. */
static bool is_harmless(const struct change *change)
{
    return change->has_equal_instance ||
           (!change->has_different_instance && change->request.announce.vhosts_count == 0);
}

/* ---- the stages ---- */

static void add_connections(struct change *change)
{
    const struct hm_connection_wait *wait = &change->connection_wait;
    json_object_set_new(change->response, "connections",
                        hm_connection_wait_to_json(wait, &change->effect.before));
    if (!hm_connection_wait_has_succeeded(wait) && change->status < 400) {
        HM_LOCAL(hm_buf, error);
        hm_connection_wait_describe_failure(wait, &error);
        change->status = hm_http_status_of(HM_TIMEOUT);
        json_object_set_new(change->response, "error", hm_json_text(hm_buf_view(&error)));
    }
}

static void advance_change(struct hm_http_call *call)
{
    struct change *change = call->own;
    struct hm_change_effect *effect = &change->effect;
    struct hm_message query;
    if (effect->pause_ms && change->stage != PAUSE) {
        change->stage = PAUSE;
        hm_http_pause(call, effect->pause_ms);
    } else if (hm_change_effect_next_query(effect, &query)) {
        change->stage = QUERY;
        hm_http_query(call, &query, 0);
    } else if (change->needs_forecast) {
        change->needs_forecast = false;
        hm_change_effect_start_forecast(effect, &change->request, false);
        advance_change(call);
    } else if (effect->refusal.size) {
        hm_http_refuse(call, 409, "%s, set `force`", hm_buf_text(&effect->refusal));
    } else if (!change->response) {
        change->stage = REPORT;
        hm_buf_set(&call->sites, hm_buf_view(&change->sites));
        call->registration = change->registration;
        hm_http_query(call, &change->request, (uint32_t)hm_conf_duration(call->values, "wait"));
    } else if (change->connection_wait.pause_ms && change->stage != PAUSE) {
        change->stage = PAUSE;
        hm_http_pause(call, change->connection_wait.pause_ms);
    } else if (hm_connection_wait_next_query(&change->connection_wait, &query)) {
        change->stage = CONNECTIONS;
        hm_http_query(call, &query, 0);
    } else {
        json_object_set(change->response, "losses", effect->losses ? effect->losses : json_null());
        if (effect->split_outage.size && change->status < 400) {
            change->status = 409;
            json_object_set_new(change->response, "error",
                                hm_json_text(hm_buf_view(&effect->split_outage)));
        }
        if (change->connection_wait.deadline) {
            add_connections(change);
        }
        hm_http_respond(call, change->status, json_incref(change->response));
    }
}

/* 200: the change is committed, and all nodes serve it. 202: it is committed, but some nodes have
 * not confirmed yet that they serve it. The health of the instance affects only the body. */
static unsigned status_of_report(const struct hm_change_report *report)
{
    if (report->status == HM_NOT_READY) {
        return 200;
    }
    bool late = report->status == HM_TIMEOUT && report->index;
    return late ? 202 : hm_http_status_of((enum hm_status)report->status);
}

static void accept_report(struct hm_http_call *call, const struct hm_message *reply)
{
    struct change *change = call->own;
    const struct hm_change_report *report = &reply->change_report;
    call->registration = NULL;
    if (hm_http_refused(call, reply, HM_MSG_change_report)) {
        return;
    }
    change->status = status_of_report(report);
    change->response = hm_show_json(reply);
    if (change->status >= 400) {
        struct hm_bytes reason =
            report->reason.size ? report->reason
                                : hm_bytes_of_text(hm_status_text((enum hm_status)report->status));
        json_object_set_new(change->response, "error",
                            json_stringn((const char *)reason.data, reason.size));
    }
    if (hm_change_is_applied(reply)) {
        hm_change_effect_start_after(&change->effect, &change->request, report);
    }
    if (hm_change_is_applied(reply) && change->connection_wait_ms) {
        const hm_ms now = hm_now_ms();
        hm_connection_wait_start(&change->connection_wait, &change->request.change_instance, now,
                                 now + change->connection_wait_ms);
    }
    if (report->index) {
        change->stage = PAUSE;
        hm_http_await_local_apply(call, report->index);
    } else {
        advance_change(call);
    }
}

void hm_http_change_start(struct hm_http_call *call, const struct hm_message *request)
{
    struct change *change = hm_arena_alloc(&call->arena, 1, sizeof *change);
    *change = (struct change){.request = *request,
                              .stage = COMPARISON,
                              .sites = call->sites,
                              .registration = call->registration};
    bool is_undrain =
        request->kind == HM_MSG_change_instance && request->change_instance.what == HM_UNDRAIN;
    change->needs_forecast = !is_undrain && !hm_conf_flag(call->values, "force");
    if (request->kind == HM_MSG_change_instance && request->change_instance.what == HM_DRAIN &&
        hm_conf_get(call->values, "wait_connections")) {
        change->connection_wait_ms = (uint32_t)hm_conf_duration(call->values, "wait_connections");
    }
    call->sites = (struct hm_buf){0};
    call->registration = NULL;
    call->own = change;
    call->free_user_data = free_change;
    if (request->kind == HM_MSG_announce) {
        hm_http_run(call, compare_with_host);
        return;
    }
    hm_change_effect_start_before(&change->effect, &request->change_instance.service);
    advance_change(call);
}

void hm_http_change_continue(struct hm_http_call *call, const struct hm_message *reply)
{
    struct change *change = call->own;
    switch (change->stage) {
    case COMPARISON:
        if (reply->answer.status == HM_OK && is_harmless(change)) {
            change->effect.losses = json_array();
        } else {
            hm_change_effect_start_before(&change->effect, &change->request.announce.service);
        }
        break;
    case QUERY:
        hm_change_effect_accept(&change->effect, reply);
        break;
    case CONNECTIONS:
        hm_connection_wait_accept(&change->connection_wait, reply, hm_now_ms());
        break;
    case REPORT:
        accept_report(call, reply);
        return;
    case PAUSE:
        break;
    }
    advance_change(call);
}
