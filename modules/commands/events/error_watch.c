#include "modules/commands/events/error_watch.h"

#include "modules/lib/output/service_errors.h"
#include "modules/lib/problems/problem_tracking.h"

#include <hivemind/system.h>

#define POLL_MS 5000u
/* How long a health check and the alert of a problem usually take. */
#define PROBLEM_MS 15000u
/* How long an error can stay in the traffic figures, including their cache. */
#define WINDOW_MS 80000u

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

static void hold_alert(struct hm_error_watch *watch, const char *service, hm_ms duration_ms)
{
    if (!watch->held) {
        watch->held = json_object();
    }
    json_object_set_new(watch->held, service,
                        json_integer((json_int_t)(hm_now_ms() + duration_ms)));
}

void hm_error_watch_note_problem(struct hm_error_watch *watch, const char *service)
{
    hold_alert(watch, service, WINDOW_MS);
}

/* Returns true if no problem alert reports the errors of a service, or is about to do so. */
static bool confirm_errors(struct hm_error_watch *watch, const char *service,
                           const json_t *problems, hm_ms now)
{
    HM_LOCAL(hm_buf, id);
    hm_buf_printf(&id, HM_PROBLEM_ID_SERVICE "%s", service);
    const json_t *until = json_object_get(watch->held, service);
    if (!until) {
        hold_alert(watch, service, PROBLEM_MS);
        return false;
    }
    return now >= (hm_ms)json_integer_value(until) && !json_object_get(problems, hm_buf_text(&id));
}

static void delete_expired_holds(struct hm_error_watch *watch, hm_ms now)
{
    const char *service;
    json_t *until;
    json_auto_t *held = json_copy(watch->held);
    json_object_foreach(held, service, until) {
        if (now >= (hm_ms)json_integer_value(until)) {
            json_object_del(watch->held, service);
        }
    }
}

void hm_error_watch_poll(struct hm_error_watch *watch, struct hm_client *client,
                         const json_t *problems, hm_error_watch_report *report, void *context)
{
    if (hm_now_ms() < watch->poll_at) {
        return;
    }
    json_auto_t *errors = query_errors(watch, client);
    json_t *failing = json_object_get(errors, "failing"),
           *elevated = json_object_get(errors, "elevated");
    json_t *versions;
    const char *service;
    const hm_ms now = hm_now_ms();
    watch->poll_at = now + POLL_MS;
    if (!watch->failing) {
        watch->failing = json_object();
    }
    json_auto_t *previous = json_copy(watch->failing);
    json_object_foreach(failing, service, versions) {
        if (json_object_get(json_object_get(errors, "alerting"), service) &&
            !json_object_get(previous, service) &&
            (!problems || confirm_errors(watch, service, problems, now))) {
            json_object_set(watch->failing, service, versions);
            report(context, service, versions);
        }
    }
    delete_expired_holds(watch, now);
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
    json_decref(watch->held);
}
