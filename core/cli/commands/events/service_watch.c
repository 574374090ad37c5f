#include "core/cli/commands/events/service_watch.h"

#include "core/output/request_builder.h"

/* Returns false if the query fails. */
static bool query_outages(struct hm_service_watch *watch, struct hm_client *client,
                          struct hm_arena *arena, struct hm_instances_reply *out)
{
    struct hm_message reply;
    struct hm_bytes reason = {0};
    enum hm_status status =
        hm_control_request(&client->control, &HM_MSG(outages_query), client->timeout_ms,
                           HM_MSG_instances_reply, arena, &reply);
    if (status == HM_OK || (reply.kind == HM_MSG_answer && reply.answer.status != HM_OK)) {
        status = hm_answer_status(&reply, &reason);
    }
    if (status != HM_OK && !watch->is_failing) {
        reason = reason.size ? reason : hm_bytes_of_text(hm_status_text(status));
        hm_print_error("cannot check which services are down: %.*s. Retrying", HM_TEXT(reason));
    }
    watch->is_failing = status != HM_OK;
    if (watch->is_failing) {
        return false;
    }
    *out = reply.instances_reply;
    return true;
}

struct comparison {
    struct hm_service_watch *watch;
    hm_service_watch_report *report;
    void *context;
    /* The current outages by name. A value is true if the outage raises an alert. */
    json_t *services;
    json_t *sites;
};

static void note_outage(const struct comparison *comparison, const struct hm_outage *outage)
{
    const struct hm_name service = hm_name_lower(&outage->service);
    char site[HM_DOMAIN_MAX + 1] = "";
    bool is_site = outage->vhost.size > 0;
    if (is_site && !hm_text_copy(outage->vhost, site, sizeof site)) {
        return;
    }
    const char *name = is_site ? site : service.text;
    json_t *reported = is_site ? comparison->watch->sites : comparison->watch->down;
    json_object_set_new(is_site ? comparison->sites : comparison->services, name,
                        json_boolean(outage->alerts));
    if (outage->alerts && !json_object_get(reported, name)) {
        json_object_set_new(reported, name, is_site ? json_string(service.text) : json_true());
        comparison->report(
            comparison->context,
            &(struct hm_outage_change){service.text, is_site ? site : NULL, true, outage->cause});
    }
}

static void report_recoveries(const struct comparison *comparison)
{
    struct hm_service_watch *watch = comparison->watch;
    json_auto_t *services = json_copy(watch->down);
    json_auto_t *sites = json_copy(watch->sites);
    const char *name;
    json_t *value;
    json_object_foreach(services, name, value) {
        if (!json_is_true(json_object_get(comparison->services, name))) {
            json_object_del(watch->down, name);
            comparison->report(comparison->context, &(struct hm_outage_change){.service = name});
        }
    }
    json_object_foreach(sites, name, value) {
        const char *service = json_is_string(value) ? json_string_value(value) : "";
        /* The sites of an unavailable service are not listed, but have not recovered. */
        if (!json_object_get(comparison->sites, name) &&
            !json_object_get(comparison->services, service)) {
            json_object_del(watch->sites, name);
            comparison->report(comparison->context,
                               &(struct hm_outage_change){.service = service, .site = name});
        }
    }
}

void hm_service_watch_poll(struct hm_service_watch *watch, struct hm_client *client,
                           hm_service_watch_report *report, void *context)
{
    HM_LOCAL(hm_arena, arena);
    struct hm_instances_reply list;
    if (!query_outages(watch, client, &arena, &list)) {
        return;
    }
    watch->down = watch->down ? watch->down : json_object();
    watch->sites = watch->sites ? watch->sites : json_object();
    json_auto_t *services = json_object();
    json_auto_t *sites = json_object();
    const struct comparison comparison = {watch, report, context, services, sites};
    HM_EACH(list.outages, list.outages_count, outage) {
        note_outage(&comparison, outage);
    }
    report_recoveries(&comparison);
}

void hm_service_watch_fini(struct hm_service_watch *watch)
{
    json_decref(watch->down);
    json_decref(watch->sites);
}
