/* The routes that are also CLI commands, generated from
 * modules/lib/output/operations.def. */
#include "modules/roles/http/routes/route_table.h"

#include "core/conf/tree.h"
#include "core/plugin_host/output/request_builder.h"
#include "modules/lib/output/show.h"
#include "modules/lib/problems/voter_state.h"
#include "modules/roles/http/routes/instance_change.h"
#include "modules/roles/http/routes/survey_request.h"
#include "modules/roles/http/server/listing.h"

#include <string.h>

/* ---- building queries ---- */

static struct hm_message build_request(const struct hm_http_call *call)
{
    struct hm_message request = *call->route->question;
    for (const char *const *name = call->route->question_fields; *name; name++) {
        const struct hm_conf_node *value = hm_conf_get(call->values, *name);
        bool taken = !value || hm_request_builder_set(&request, *name, value);
        HM_ASSERT(taken);
    }
    return request;
}

/* ---- building responses ---- */

void hm_http_respond_answer(struct hm_http_call *call, const struct hm_message *reply)
{
    if (!reply) {
        const struct hm_message request = build_request(call);
        bool waits = hm_conf_row(&call->route->parameters, "wait") != NULL;
        hm_http_query(call, &request, waits ? (uint32_t)hm_conf_duration(call->values, "wait") : 0);
        return;
    }
    if (!hm_http_refused(call, reply, call->route->reply)) {
        struct hm_buf body = {0};
        hm_show_print_json(reply, &(struct hm_json_printer){.out = &body});
        hm_buf_append_text(&body, "\n");
        hm_http_respond_bytes(call, 200, hm_http_media_type(call), &body);
    }
}

static void change_instances(struct hm_http_call *call, const struct hm_message *reply)
{
    if (reply) {
        hm_http_change_continue(call, reply);
        return;
    }
    const struct hm_message request = build_request(call);
    hm_http_change_start(call, &request);
}

static void get_members(struct hm_http_call *call, const struct hm_message *reply)
{
    if (!reply) {
        hm_http_respond_answer(call, nullptr);
        return;
    }
    if (!call->own && hm_http_refused(call, reply, HM_MSG_members_reply)) {
        return;
    }
    struct hm_cluster_survey *survey = hm_http_survey_voters(call, reply);
    if (survey) {
        const struct hm_message members = hm_voter_state_list_members(survey);
        hm_http_respond_answer(call, &members);
    }
}

/* ---- services ---- */

/* Refuses an unknown service. `reply` is the first page of all services, to suggest a similar name.
 * A suggestion is not worth further pages. */
static void refuse_unknown(struct hm_http_call *call, const struct hm_message *reply,
                           const char *name)
{
    HM_LOCAL(hm_arena, arena);
    HM_LOCAL(hm_instance_pager, pager);
    const struct hm_message page = hm_instance_pager_accept(&pager, reply, &arena);
    const struct hm_instances_reply *all = &page.instances_reply;
    const char *near = NULL;
    for (uint32_t i = 0; page.kind == HM_MSG_instances_reply && i < all->instances_count; i++) {
        near = hm_text_best_match(name, near, all->instances[i].service.text);
    }
    if (near) {
        hm_http_refuse(call, 404, "service %s is not registered; did you mean %s?", name, near);
    } else {
        hm_http_refuse(call, 404, "%s", (const char *)call->own);
    }
}

static void print_instances(struct hm_http_call *call, const struct hm_instances_reply *page)
{
    hm_show_print_instances(page, hm_http_listing_items(call));
}

static void get_services(struct hm_http_call *call, const struct hm_message *reply)
{
    const char *name = hm_conf_text(call->values, "name");
    const struct hm_instances_page_query filter = hm_http_listing_filter(call, name);
    struct hm_message outcome;
    if (call->own) {
        refuse_unknown(call, reply, name);
    } else if (!hm_http_list_instances(call, reply, &filter, print_instances, &outcome)) {
        return;
    } else if (name && hm_http_listing_is_unknown(&outcome)) {
        call->own = (void *)(uintptr_t)outcome.instances_reply.reason.data;
        hm_http_query(call, &HM_MSG(instances_page_query), 0);
    } else if (!hm_http_refused(call, &outcome, HM_MSG_instances_reply)) {
        hm_http_listing_respond_items(call);
    }
}

/* ---- the routes ---- */

/* clang-format off */
#define HM_OPERATION(operation, request_message, reply_kind, ...) \
    static const char *const operation##_fields[] = {__VA_ARGS__ nullptr};
#define HM_ARGUMENT(name, ...) #name,
#define HM_OPTION HM_ARGUMENT
#define HM_QUERY HM_ARGUMENT
#define HM_COMMAND(...)
#define HM_ROUTE(...)
#include "modules/lib/output/operations.def"

#define HM_OPERATION(operation, request_message, reply_kind, ...)                                                \
    static const struct hm_message operation##_question = request_message;                                    \
    static const struct hm_conf_key operation##_keys[] = {__VA_ARGS__};                            \
    enum { operation##_answer = HM_MSG_##reply_kind };
#define HM_ARGUMENT(name, type, help, ...) {#name, HM_CONF_##type, HM_CONF_ONE, help, __VA_ARGS__},
#define HM_OPTION(name, short_name, value, type, help, ...) HM_ARGUMENT(name, type, help, __VA_ARGS__)
#define HM_QUERY HM_ARGUMENT
#define HM_HANDLER_QUERY HM_ARGUMENT
#define HM_COMMAND(...)
#define HM_ROUTE(operation, name_, method_, path_, right_, handle_, help_, example_, answer_, ...) \
    const struct hm_http_route hm_http_##name_ = {                                                 \
        .method = method_, .path = path_, .right = HM_HTTP_##right_, .handle = handle_,            \
        .help = help_, .example = example_, .answer = answer_, .question = &operation##_question,  \
        .question_fields = operation##_fields, .reply = (enum hm_message_kind)operation##_answer,  \
        .parameters = {operation##_keys, HM_COUNT(operation##_keys), "Request parameters."}, __VA_ARGS__};
#include "modules/lib/output/operations.def"
/* clang-format on */
