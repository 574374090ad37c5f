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
    watch->is_current = status == HM_OK;
    if (status == HM_STALE && reply.kind == HM_MSG_instances_reply) {
        status = HM_OK; /* the list may only be incomplete */
    }
    if (status != HM_OK && !watch->is_failing) {
        if (reason.size == 0) {
            reason = hm_bytes_of_text(hm_status_text(status));
        }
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
    /* The current outages by name. An outage that raises no alert has not ended either. */
    json_t *services;
    json_t *sites;
    json_t *ending; /* `ending` of the previous poll */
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
    json_object_set_new(is_site ? comparison->sites : comparison->services, name, json_true());
    if (outage->alerts && !json_object_get(reported, name)) {
        json_object_set_new(reported, name, is_site ? json_string(service.text) : json_true());
        comparison->report(
            comparison->context,
            &(struct hm_outage_change){service.text, is_site ? site : NULL, true, outage->cause});
    }
}

/* Notes that an outage is missing, and returns true if the previous list lacked the outage too.
 * Members and records arrive separately, so a service can be absent for a moment while its host
 * returns. */
static bool confirm_end(const struct comparison *comparison, const char *service, const char *site)
{
    HM_LOCAL(hm_buf, key);
    hm_buf_printf(&key, "%s %s", service, site);
    json_object_set_new(comparison->watch->ending, hm_buf_text(&key), json_true());
    return json_object_get(comparison->ending, hm_buf_text(&key)) != NULL;
}

static void report_recoveries(const struct comparison *comparison)
{
    struct hm_service_watch *watch = comparison->watch;
    json_auto_t *services = json_copy(watch->down);
    json_auto_t *sites = json_copy(watch->sites);
    const char *name;
    json_t *value;
    json_object_foreach(services, name, value) {
        if (!json_object_get(comparison->services, name) && confirm_end(comparison, name, "")) {
            json_object_del(watch->down, name);
            comparison->report(comparison->context, &(struct hm_outage_change){.service = name});
        }
    }
    json_object_foreach(sites, name, value) {
        const char *service = json_is_string(value) ? json_string_value(value) : "";
        /* The sites of an unavailable service are not listed, but have not recovered. */
        if (!json_object_get(comparison->sites, name) &&
            !json_object_get(comparison->services, service) &&
            confirm_end(comparison, service, name)) {
            json_object_del(watch->sites, name);
            comparison->report(comparison->context,
                               &(struct hm_outage_change){.service = service, .site = name});
        }
    }
}

void hm_service_watch_poll(struct hm_service_watch *watch, struct hm_client *client, bool may_end,
                           hm_service_watch_report *report, void *context)
{
    HM_LOCAL(hm_arena, arena);
    struct hm_instances_reply list;
    json_auto_t *ending = watch->ending;
    watch->ending = json_object();
    if (!query_outages(watch, client, &arena, &list)) {
        return;
    }
    if (!watch->down) {
        watch->down = json_object();
    }
    if (!watch->sites) {
        watch->sites = json_object();
    }
    json_auto_t *services = json_object();
    json_auto_t *sites = json_object();
    const struct comparison comparison = {watch, report, context, services, sites, ending};
    HM_EACH(list.outages, list.outages_count, outage) {
        note_outage(&comparison, outage);
    }
    if (watch->is_current && may_end) {
        report_recoveries(&comparison);
    }
}

void hm_service_watch_fini(struct hm_service_watch *watch)
{
    json_decref(watch->ending);
    json_decref(watch->down);
    json_decref(watch->sites);
}
