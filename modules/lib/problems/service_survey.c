#include "modules/lib/problems/service_survey.h"

#include "core/state/outages/outage_records.h"
#include "core/wire/setting_review.h"

#include <string.h>

static void put_entry(json_t **map, const char *key, json_t *value)
{
    if (!*map) {
        *map = json_object();
    }
    json_object_set_new_nocheck(*map, key, value);
}

static bool has_name(const json_t *set, const struct hm_name *name)
{
    return json_object_get(set, hm_name_lower(name).text) != NULL;
}

/* Returns false if the set already has the name. */
static bool add_name(json_t **set, const struct hm_name *name)
{
    if (has_name(*set, name)) {
        return false;
    }
    put_entry(set, hm_name_lower(name).text, json_true());
    return true;
}

static void add_faulty(struct hm_faulty_instances *faulty, const struct hm_instance_view *instance,
                       size_t count)
{
    if (faulty->count < HM_FAULTY_NAMED_MAX) {
        hm_buf_printf(&faulty->reasons, "%s%s: %.*s", faulty->reasons.size ? "; " : "",
                      instance->host.text, HM_TEXT(instance->reason));
    }
    faulty->count += count;
}

/* `instance` stands for `count` similar instances. */
static void count_instances(struct hm_service_summary *summary,
                            const struct hm_instance_view *instance, size_t count)
{
    const struct hm_instance_facts facts = hm_instance_facts_of_view(instance);
    struct hm_split split;
    (void)hm_split_read(instance->split, &split, NULL);
    hm_instance_set_add(&summary->instances, &facts, &split);
    summary->count += count;
    summary->has_drained |= facts.condition == HM_CONDITION_DRAINING;
    if (!hm_condition_is_working(facts.condition) && facts.condition != HM_CONDITION_DRAINING) {
        add_faulty(&summary->unhealthy, instance, count);
        if (facts.condition != HM_CONDITION_WAITING) {
            add_faulty(&summary->failing, instance, count);
        }
    }
}

/* `line` has the format of HM_BROKEN_ROUTES_REQUEST. */
static void add_route(struct hm_service_survey *survey, struct hm_bytes line)
{
    struct hm_route_summary route = {.vhost = hm_text_word(&line)};
    if (!hm_text_name(&line, &route.service) ||
        !hm_text_is(hm_text_word(&line), HM_DECLARED_ROUTE_UNAVAILABLE)) {
        return;
    }
    struct hm_bytes text = hm_text_word(&line);
    route.is_login = hm_bytes_has_prefix(text, hm_bytes_of_text("login="));
    const uint8_t *equals = text.size ? memrchr(text.data, '=', text.size) : NULL;
    if (equals &&
        hm_name_set(&route.target, (const char *)equals + 1,
                    text.size - (size_t)(equals + 1 - text.data)) &&
        add_name(&survey->route_targets, &route.target)) {
        route.vhost = hm_arena_copy(&survey->arena, route.vhost);
        HM_APPEND(survey->routes, survey->route_count) = route;
    }
}

static struct hm_service_summary *find_summary(struct hm_service_survey *survey,
                                               const struct hm_instance_view *instance)
{
    if (survey->service_count == 0 ||
        !hm_name_equal_nocase(&survey->services[survey->service_count - 1].name,
                              &instance->service)) {
        put_entry(&survey->service_names, hm_name_lower(&instance->service).text,
                  json_integer((json_int_t)survey->service_count));
        HM_APPEND(survey->services, survey->service_count) =
            (struct hm_service_summary){.name = instance->service, .first_host = instance->host};
    }
    return &survey->services[survey->service_count - 1];
}

void hm_service_survey_add_page(struct hm_service_survey *survey,
                                const struct hm_instances_reply *page)
{
    HM_EACH(page->instances, page->instances_count, instance) {
        count_instances(find_summary(survey, instance), instance, 1);
        (void)add_name(&survey->host_names, &instance->host);
    }
    survey->service_total = survey->service_count;
}

struct hm_instances_reply hm_service_survey_add_summaries(struct hm_service_survey *survey,
                                                          const struct hm_service_summaries *reply,
                                                          struct hm_arena *arena)
{
    const struct hm_summary_page page = hm_summary_page_accept(&survey->pager, reply, arena);
    for (uint32_t i = 0; i < page.examples.instances_count; i++) {
        const struct hm_instance_view *example = &page.examples.instances[i];
        count_instances(find_summary(survey, example), example, (size_t)page.omitted_counts[i] + 1);
    }
    HM_EACH(reply->serving_hosts, reply->serving_hosts_count, host) {
        (void)add_name(&survey->host_names, &host->name);
    }
    survey->service_total = reply->service_total;
    return page.examples;
}

/* Returns false if the line does not name a record of this scope. */
static bool add_expired_outage(json_t **set, const char *scope, struct hm_bytes line)
{
    char key[HM_DOMAIN_MAX + 1];
    if (!hm_text_is(hm_text_word(&line), scope) ||
        !hm_text_copy(hm_text_word(&line), key, sizeof key) || hm_text_word(&line).size > 0) {
        return false;
    }
    put_entry(set, key, json_true());
    return true;
}

void hm_service_survey_add_broken_routes(struct hm_service_survey *survey, struct hm_bytes lines)
{
    for (struct hm_bytes line; hm_text_line(&lines, &line);) {
        if (!add_expired_outage(&survey->expired_services, HM_SCOPE_EXPIRED_SERVICES, line) &&
            !add_expired_outage(&survey->expired_sites, HM_SCOPE_EXPIRED_SITES, line)) {
            add_route(survey, line);
        }
    }
}

void hm_service_survey_add_outages(struct hm_service_survey *survey,
                                   const struct hm_instances_reply *reply)
{
    HM_EACH(reply->outages, reply->outages_count, outage) {
        if (outage->vhost.size) {
            struct hm_outage copy = *outage;
            copy.vhost = hm_arena_copy(&survey->arena, outage->vhost);
            HM_APPEND(survey->site_outages, survey->site_outage_count) = copy;
            continue;
        }
        put_entry(&survey->unavailable_names, hm_name_lower(&outage->service).text,
                  json_integer(outage->cause));
        if (outage->cause == HM_CAUSE_HOST_FAILED) {
            HM_APPEND(survey->lost_services, survey->lost_service_count) = outage->service;
        } else if (outage->cause == HM_CAUSE_NO_INSTANCE) {
            HM_APPEND(survey->absent_services, survey->absent_service_count) = outage->service;
        } else if (outage->cause == HM_CAUSE_UNRESPONSIVE) {
            HM_APPEND(survey->unresponsive_services, survey->unresponsive_service_count) =
                outage->service;
        }
    }
}

enum hm_cause hm_service_survey_cause(const struct hm_service_survey *survey,
                                      const struct hm_name *service)
{
    const json_t *index = json_object_get(survey->service_names, hm_name_lower(service).text);
    return index ? hm_instance_set_evaluate(&survey->services[json_integer_value(index)].instances)
                       .cause
                 : HM_CAUSE_NO_INSTANCE;
}

bool hm_service_survey_has_drained(const struct hm_service_survey *survey,
                                   const struct hm_name *service)
{
    const json_t *index = json_object_get(survey->service_names, hm_name_lower(service).text);
    return index && survey->services[json_integer_value(index)].has_drained;
}

enum hm_cause hm_service_survey_outage_cause(const struct hm_service_survey *survey,
                                             const struct hm_name *service)
{
    const json_t *cause = json_object_get(survey->unavailable_names, hm_name_lower(service).text);
    return (enum hm_cause)json_integer_value(cause);
}

bool hm_service_survey_has_outage(const struct hm_service_survey *survey,
                                  const struct hm_name *service)
{
    return has_name(survey->unavailable_names, service);
}

bool hm_service_survey_has_host(const struct hm_service_survey *survey, const struct hm_name *host)
{
    return has_name(survey->host_names, host);
}

void hm_service_survey_fini(struct hm_service_survey *survey)
{
    HM_EACH(survey->services, survey->service_count, summary) {
        hm_buf_fini(&summary->unhealthy.reasons);
        hm_buf_fini(&summary->failing.reasons);
    }
    hm_instance_pager_fini(&survey->pager);
    hm_free(survey->services);
    hm_free(survey->routes);
    hm_free(survey->site_outages);
    hm_free(survey->lost_services);
    hm_free(survey->absent_services);
    hm_free(survey->unresponsive_services);
    json_decref(survey->unavailable_names);
    json_decref(survey->expired_services);
    json_decref(survey->expired_sites);
    json_decref(survey->service_names);
    json_decref(survey->host_names);
    json_decref(survey->route_targets);
    hm_arena_fini(&survey->arena);
    *survey = (struct hm_service_survey){0};
}
