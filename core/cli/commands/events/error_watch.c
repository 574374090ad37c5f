#include "core/cli/commands/events/error_watch.h"

#include "core/output/service_errors.h"
#include "core/wire/traffic_requests.h"

#include <hivemind/system.h>

#define POLL_MS 5000u

/* Returns the reply as a new object, or NULL if the query fails. */
static json_t *query_errors(struct hm_error_watch *watch, struct hm_client *client)
{
    HM_LOCAL(hm_arena, arena);
    struct hm_message query = hm_service_errors_query(), reply;
    struct hm_bytes reason = {0};
    enum hm_status status = hm_control_request(&client->control, &query,
                                               query.role_call.timeout_ms + client->timeout_ms,
                                               HM_MSG_answer, &arena, &reply);
    if (status == HM_OK) {
        status = (enum hm_status)reply.answer.status;
        reason = reply.answer.reason;
    }
    if (status != HM_OK && !watch->has_warned) {
        if (reason.size == 0) {
            reason = hm_bytes_of_text(hm_status_text(status));
        }
        hm_print_error("cannot check which services return errors: %.*s. Retrying",
                       HM_TEXT(reason));
    }
    watch->has_warned = status != HM_OK;
    return status == HM_OK
               ? json_loadb((const char *)reply.answer.data.data, reply.answer.data.size, 0, NULL)
               : NULL;
}

void hm_error_watch_poll(struct hm_error_watch *watch, struct hm_client *client,
                         hm_error_watch_report *report, void *context)
{
    if (hm_now_ms() < watch->poll_at) {
        return;
    }
    json_auto_t *errors = query_errors(watch, client);
    json_t *failing = json_object_get(errors, "failing"),
           *elevated = json_object_get(errors, "elevated");
    json_t *versions;
    const char *service;
    watch->poll_at = hm_now_ms() + POLL_MS;
    if (!watch->failing) {
        watch->failing = json_object();
    }
    json_auto_t *previous = json_copy(watch->failing);
    json_object_foreach(failing, service, versions) {
        if (json_object_get(json_object_get(errors, "alerting"), service) &&
            !json_object_get(previous, service)) {
            json_object_set(watch->failing, service, versions);
            report(context, service, versions);
        }
    }
    if (!json_is_true(json_object_get(errors, "conclusive"))) {
        return;
    }
    json_object_foreach(previous, service, versions) {
        if (!json_object_get(failing, service) && !json_object_get(elevated, service)) {
            json_object_del(watch->failing, service);
            report(context, service, NULL);
        }
    }
}

void hm_error_watch_fini(struct hm_error_watch *watch)
{
    json_decref(watch->failing);
}
