/* The routes that are also CLI commands, generated from core/show/operations.def. */
#include "modules/http/route_table.h"

#include "core/base/assert.h"
#include "core/conf/similar_words.h"
#include "core/conf/tree.h"
#include "core/show/request_builder.h"
#include "core/show/show.h"

/* ---- building queries ---- */

static struct hm_message build_request(const struct hm_http_call *call)
{
    const struct hm_conf_schema *parameters = &call->route->parameters;
    struct hm_message request = *call->route->question;
    for (size_t i = 0; i < parameters->count; i++) {
        const char *name = parameters->keys[i].name;
        const struct hm_conf_node *value = hm_conf_get(call->values, name);
        bool taken = !value || hm_request_builder_set(&request, name, value);
        HM_ASSERT(taken);
    }
    return request;
}

static void send_request(struct hm_http_call *call, struct hm_message request)
{
    bool waits = hm_conf_row(&call->route->parameters, "wait") != NULL;
    hm_http_query(call, &request, waits ? (uint32_t)hm_conf_duration(call->values, "wait") : 0);
}

/* ---- building responses ---- */

void hm_http_respond_answer(struct hm_http_call *call, const struct hm_message *reply)
{
    if (!reply) {
        send_request(call, build_request(call));
        return;
    }
    if (!hm_http_refused(call, reply, call->route->reply)) {
        hm_http_respond(call, 200, hm_show_json(reply));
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

/* A response that is delayed until the change is visible on this node. */
struct delayed_response {
    unsigned status;
    json_t *json;
};

static void free_report(void *own)
{
    json_decref(((struct delayed_response *)own)->json);
}

void hm_http_respond_report(struct hm_http_call *call, const struct hm_message *reply)
{
    struct delayed_response *reported = call->own;
    if (!reply) {
        send_request(call, build_request(call));
        return;
    }
    if (reported) {
        hm_http_respond(call, reported->status, json_incref(reported->json));
        return;
    }
    if (hm_http_refused(call, reply, HM_MSG_change_report)) {
        return;
    }
    const struct hm_change_report *report = &reply->change_report;
    call->own = reported = hm_arena_alloc(&call->arena, 1, sizeof *reported);
    call->free_user_data = free_report;
    reported->status = status_of_report(report);
    reported->json = hm_show_json(reply);
    if (reported->status >= 400) {
        struct hm_bytes reason =
            report->reason.size ? report->reason
                                : hm_bytes_of_text(hm_status_text((enum hm_status)report->status));
        json_object_set_new(reported->json, "error",
                            json_stringn((const char *)reason.data, reason.size));
    }
    if (report->index) {
        hm_http_await_local_apply(call, report->index);
    } else {
        hm_http_respond_report(call, reply);
    }
}

/* ---- services ---- */

/* Refuses an unknown service. `reply` has all services, to suggest a similar name. */
static void refuse_unknown(struct hm_http_call *call, const struct hm_message *reply,
                           const char *name)
{
    const struct hm_instances_reply *all = &reply->instances_reply;
    const char *near = NULL;
    for (uint32_t i = 0; reply->kind == HM_MSG_instances_reply && i < all->instances_count; i++) {
        near = hm_text_best_match(name, near, all->instances[i].service.text);
    }
    if (near) {
        hm_http_refuse(call, 404, "service %s is not registered; did you mean %s?", name, near);
    } else {
        hm_http_refuse(call, 404, "%s", (const char *)call->own);
    }
}

static void get_services(struct hm_http_call *call, const struct hm_message *reply)
{
    const char *name = hm_conf_text(call->values, "name");
    if (call->own) {
        refuse_unknown(call, reply, name);
    } else if (name && reply && reply->kind == HM_MSG_instances_reply &&
               reply->instances_reply.status == HM_NOT_FOUND) {
        struct hm_bytes reason = hm_arena_copy(&call->arena, reply->instances_reply.reason);
        call->own = (void *)(uintptr_t)reason.data;
        hm_http_query(call, &HM_MSG(instances_query), 0);
    } else {
        hm_http_respond_answer(call, reply);
    }
}

/* ---- the routes ---- */

/* clang-format off */
#define HM_OPERATION(operation, request_message, reply_kind, ...)                                                \
    static const struct hm_message operation##_question = request_message;                                    \
    static const struct hm_conf_key operation##_keys[] = {__VA_ARGS__};                            \
    enum { operation##_answer = HM_MSG_##reply_kind };
#define HM_ARGUMENT(name, type, help, ...) {#name, HM_CONF_##type, HM_CONF_ONE, help, __VA_ARGS__},
#define HM_OPTION(name, short_name, value, type, help, ...) HM_ARGUMENT(name, type, help, __VA_ARGS__)
#define HM_QUERY HM_ARGUMENT
#define HM_COMMAND(...)
#define HM_ROUTE(operation, name_, method_, path_, right_, handle_, help_, example_, answer_, ...) \
    const struct hm_http_route hm_http_##name_ = {                                                 \
        .method = method_, .path = path_, .right = HM_HTTP_##right_, .handle = handle_,            \
        .help = help_, .example = example_, .answer = answer_, .question = &operation##_question,  \
        .reply = (enum hm_message_kind)operation##_answer,                                         \
        .parameters = {operation##_keys, HM_COUNT(operation##_keys), "Request parameters."}, __VA_ARGS__};
#include "core/show/operations.def"
/* clang-format on */
