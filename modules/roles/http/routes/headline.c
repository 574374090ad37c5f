#include "modules/roles/http/routes/headline.h"

#include "modules/roles/http/routes/stopping_hosts.h"

#include <hivemind/json.h>

#include <string.h>

static constexpr size_t NAMED_MAX = 3;

static bool has_value(const json_t *problem, const char *key, const char *value)
{
    return strcmp(hm_json_text_at(problem, key), value) == 0;
}

/* Returns a new array of the problems in which `key` has this value. */
static json_t *select_problems(const json_t *problems, const char *key, const char *value)
{
    json_t *selected = json_array();
    for (size_t i = 0; i < json_array_size(problems); i++) {
        if (has_value(json_array_get(problems, i), key, value)) {
            json_array_append(selected, json_array_get(problems, i));
        }
    }
    return selected;
}

static const char *find_first_text(const json_t *problems, const char *key)
{
    return hm_json_text_at(json_array_get(problems, 0), key);
}

static void mark_first_problems(const json_t *problems, size_t count)
{
    for (size_t i = 0; i < count && i < json_array_size(problems); i++) {
        json_object_set_new(json_array_get(problems, i), "in_headline", json_true());
    }
}

static void write_first_title(const json_t *problems, struct hm_buf *out)
{
    mark_first_problems(problems, 1);
    hm_buf_append_text(out, find_first_text(problems, "title"));
}

/* Appends "a", "a, b and c", "7 services" or "Many services". */
static void write_services(const json_t *problems, struct hm_buf *out)
{
    const size_t count = json_array_size(problems);
    mark_first_problems(problems, NAMED_MAX);
    if (has_value(json_array_get(problems, count - 1), "subject", "")) {
        hm_buf_append_text(out, "Many services"); /* the last problem counts the omitted problems */
        return;
    }
    if (count > NAMED_MAX) {
        hm_buf_printf(out, "%zu services", count);
        return;
    }
    for (size_t i = 0; i < count; i++) {
        if (i > 0) {
            hm_buf_append_text(out, i + 1 == count ? " and " : ", ");
        }
        hm_buf_append_text(out, hm_json_text_at(json_array_get(problems, i), "subject"));
    }
}

/* The causes of outages precede the services in the list, and so they do in the headline. */
static void write_outage(const json_t *problems, struct hm_buf *out)
{
    const json_t *first = json_array_get(problems, 0);
    json_auto_t *down = select_problems(problems, "kind", "service_down");
    bool is_cause = has_value(first, "kind", "no_quorum") || has_value(first, "kind", "role_down");
    if (is_cause || json_array_size(down) == 0) {
        write_first_title(problems, out);
        return;
    }
    write_services(down, out);
    hm_buf_append_text(out, json_array_size(down) == 1 ? " is down" : " are down");
}

/* Returns false unless a warning affects clients, or means that the state is not known. */
static bool write_urgent_warning(const json_t *warnings, struct hm_buf *out)
{
    static const char *const kinds[] = {"service_errors", "site_unavailable", "route_broken",
                                        "service_paused", "query_failed"};
    json_auto_t *failing = select_problems(warnings, "kind", "service_errors");
    if (json_array_size(failing) > 1) {
        write_services(failing, out);
        hm_buf_append_text(out, " return errors");
        return true;
    }
    HM_EACH(kinds, HM_COUNT(kinds), kind) {
        json_auto_t *selected = select_problems(warnings, "kind", *kind);
        if (json_array_size(selected) > 0) {
            write_first_title(selected, out);
            return true;
        }
    }
    return false;
}

/* Returns false for an empty set. */
static bool write_stopping(json_t *hosts, struct hm_buf *out)
{
    if (json_object_size(hosts) == 0) {
        return false;
    }
    hm_stopping_hosts_describe(hosts, out);
    return true;
}

/* Returns false if no service is drained. A drain is no problem, so the list does not have it. */
static bool write_drained(const struct hm_service_survey *survey, struct hm_buf *out)
{
    const struct hm_name *name = nullptr;
    size_t count = 0;
    HM_EACH(survey->services, survey->service_count, service) {
        if (hm_instance_set_evaluate(&service->instances).cause == HM_CAUSE_DRAINED) {
            name = &service->name;
            count++;
        }
    }
    if (count == 1) {
        hm_buf_printf(out, "%s is drained", name->text);
    } else if (count > 1) {
        hm_buf_printf(out, "%zu services are drained", count);
    }
    return count > 0;
}

static void write_warnings(const json_t *warnings, size_t service_count, struct hm_buf *out)
{
    const size_t count = json_array_size(warnings);
    mark_first_problems(warnings, NAMED_MAX);
    hm_buf_append_text(out,
                       service_count ? "All services are available" : "The cluster is available");
    if (count == 1 && has_value(json_array_get(warnings, 0), "kind", "node_failed")) {
        hm_buf_printf(out, "; %s is down", find_first_text(warnings, "subject"));
    } else {
        hm_buf_printf(out, "; %zu warning%s", count, count == 1 ? "" : "s");
    }
}

enum hm_severity hm_headline_write(const struct hm_cluster_survey *survey, const json_t *problems,
                                   const char *site_warning, json_t *stopping_hosts,
                                   struct hm_buf *out)
{
    const size_t service_count = survey->services.service_total;
    if (has_value(json_array_get(problems, 0), "severity", "critical")) {
        write_outage(problems, out);
        return HM_SEVERITY_CRITICAL;
    }
    if (site_warning) {
        hm_buf_append_text(out, site_warning);
        return HM_SEVERITY_WARNING;
    }
    json_auto_t *warnings = select_problems(problems, "severity", "warning");
    bool has_warnings = json_array_size(warnings) > 0;
    if (write_urgent_warning(warnings, out) || write_stopping(stopping_hosts, out) ||
        write_drained(&survey->services, out)) {
        return has_warnings ? HM_SEVERITY_WARNING : HM_SEVERITY_INFO;
    }
    if (has_warnings) {
        write_warnings(warnings, service_count, out);
        return HM_SEVERITY_WARNING;
    }
    if (service_count == 0) {
        hm_buf_append_text(out, "Healthy: no services yet");
    } else {
        hm_buf_printf(out, "Healthy: %zu service%s", service_count, service_count == 1 ? "" : "s");
    }
    return HM_SEVERITY_OK;
}
