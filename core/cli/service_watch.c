#include "core/cli/service_watch.h"

#include "core/show/request_builder.h"

/* Returns a new object whose keys are the services that are down, or NULL if the query fails. */
static json_t *query_down_services(struct hm_service_watch *watch, struct hm_client *client)
{
    HM_LOCAL(hm_arena, arena);
    struct hm_message reply;
    struct hm_bytes reason = {0};
    enum hm_status status =
        hm_control_request(&client->control, &HM_MSG(instances_query, .down = true),
                           client->timeout_ms, HM_MSG_instances_reply, &arena, &reply);
    if (status == HM_OK || (reply.kind == HM_MSG_answer && reply.answer.status != HM_OK)) {
        status = hm_answer_status(&reply, &reason);
    }
    if (status != HM_OK && !watch->is_failing) {
        reason = reason.size ? reason : hm_bytes_of_text(hm_status_text(status));
        hm_print_error("cannot check which services are down: %.*s. Retrying", HM_TEXT(reason));
    }
    watch->is_failing = status != HM_OK;
    if (watch->is_failing) {
        return NULL;
    }
    json_t *down = json_object();
    HM_EACH(reply.instances_reply.down, reply.instances_reply.down_count, service) {
        json_object_set_new(down, hm_name_lower(&service->name).text, json_true());
    }
    return down;
}

void hm_service_watch_poll(struct hm_service_watch *watch, struct hm_client *client,
                           hm_service_watch_report *report, void *context)
{
    const char *service;
    json_t *unused;
    json_auto_t *down = query_down_services(watch, client);
    if (!down) {
        return;
    }
    watch->down = watch->down ? watch->down : json_object();
    json_auto_t *previous = json_copy(watch->down);
    json_object_foreach(down, service, unused) {
        if (!json_object_get(previous, service)) {
            json_object_set_new(watch->down, service, json_true());
            report(context, service, true);
        }
    }
    json_object_foreach(previous, service, unused) {
        if (!json_object_get(down, service)) {
            json_object_del(watch->down, service);
            report(context, service, false);
        }
    }
}

void hm_service_watch_fini(struct hm_service_watch *watch)
{
    json_decref(watch->down);
}
