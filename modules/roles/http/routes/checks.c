/* GET /services/{name}/checks, and the queries to hosts for the output of their checks. */
#include "modules/roles/http/routes/checks.h"

#include "modules/roles/http/routes/route_table.h"
#include "modules/roles/http/server/api.h"

/* Cache lifetime of check output, which can change without a change of the cluster state. */
#define OUTPUTS_MS 2000u

static bool is_requested(const struct hm_http_failing_checks *failing_checks,
                         const struct hm_name *host)
{
    return failing_checks->count == HM_HTTP_CHECK_HOSTS_MAX ||
           HM_FIND(failing_checks->hosts, failing_checks->count, requested,
                   hm_name_equal(requested, host));
}

/* Most services have no failing instance, so the first listing can also build the response until it
 * finds one. */
static void choose_hosts(struct hm_http_call *call, const struct hm_instances_reply *page)
{
    struct hm_http_failing_checks *failing_checks = call->own;
    HM_EACH(page->instances, failing_checks->wants_outputs ? page->instances_count : 0, instance) {
        if (!instance->passing && !is_requested(failing_checks, &instance->host)) {
            failing_checks->hosts[failing_checks->count++] = instance->host;
        }
    }
    if (failing_checks->count == 0 && failing_checks->add_page) {
        failing_checks->add_page(call, page);
    }
}

static void keep_states(struct hm_http_call *call, const struct hm_checks_reply *reply)
{
    struct hm_http_failing_checks *failing_checks = call->own;
    struct hm_checks_reply *saved_reply = &failing_checks->states[failing_checks->next - 1];
    saved_reply->checks =
        hm_arena_alloc(&call->arena, reply->checks_count, sizeof *saved_reply->checks);
    for (uint32_t i = 0; i < reply->checks_count; i++) {
        saved_reply->checks[i] = reply->checks[i];
        saved_reply->checks[i].why = hm_arena_copy(&call->arena, reply->checks[i].why);
    }
    saved_reply->checks_count = reply->checks_count;
}

/* Queries the next host. Returns false if all hosts were queried. */
static bool query_next_host(struct hm_http_call *call, const struct hm_instances_page_query *filter)
{
    struct hm_http_failing_checks *failing_checks = call->own;
    if (failing_checks->next == failing_checks->count) {
        return false;
    }
    struct hm_message query =
        HM_MSG(checks_query, .host = failing_checks->hosts[failing_checks->next++]);
    if (filter->services_count == 1) {
        query.checks_query.service = filter->services->name;
    }
    failing_checks->stage = HM_HTTP_CHECKS_AT_HOST;
    hm_http_query(call, &query, 0);
    return true;
}

bool hm_http_list_with_checks(struct hm_http_call *call, const struct hm_message *reply,
                              const struct hm_instances_page_query *filter, bool wants_outputs,
                              hm_http_page_handler *add_page, struct hm_message *outcome)
{
    /* A large catalog always has a failing instance, so its first listing requests only those. */
    struct hm_instances_page_query first_filter = *filter;
    first_filter.not_passing = wants_outputs && !filter->services_count && !filter->host.size;
    struct hm_http_failing_checks *failing_checks = call->own;
    if (!failing_checks) {
        call->own = failing_checks = hm_arena_alloc(&call->arena, 1, sizeof *failing_checks);
        failing_checks->wants_outputs = wants_outputs;
        failing_checks->add_page = first_filter.not_passing ? NULL : add_page;
    }
    if (failing_checks->stage == HM_HTTP_CHECKS_CHOOSING) {
        if (!hm_http_list_instances(call, reply, &first_filter, choose_hosts, outcome)) {
            return false;
        }
        bool is_complete =
            outcome->kind == HM_MSG_instances_reply && outcome->instances_reply.status == HM_OK;
        if (is_complete && query_next_host(call, filter)) {
            return false;
        }
        if (!is_complete || !first_filter.not_passing) {
            return true;
        }
        failing_checks->stage = HM_HTTP_CHECKS_LISTING;
    }
    if (failing_checks->stage == HM_HTTP_CHECKS_AT_HOST) {
        /* If a host has timed out, the others may take as long. */
        if (reply->kind == HM_MSG_checks_reply) {
            keep_states(call, &reply->checks_reply);
            if (query_next_host(call, filter)) {
                return false;
            }
        }
        failing_checks->stage = HM_HTTP_CHECKS_LISTING;
        hm_http_limit_sharing(call, OUTPUTS_MS);
    }
    *outcome = HM_MSG(instances_reply);
    return !add_page || hm_http_list_instances(call, reply, filter, add_page, outcome);
}

static void get_checks(struct hm_http_call *call, const struct hm_message *reply)
{
    const struct hm_instances_page_query filter =
        hm_http_listing_filter(call, hm_conf_text(call->values, "name"));
    struct hm_message outcome;
    if (!hm_http_list_with_checks(call, reply, &filter, true, NULL, &outcome) ||
        hm_http_refused(call, &outcome, HM_MSG_instances_reply)) {
        return;
    }
    const struct hm_http_failing_checks *found = call->own;
    json_t *checks = json_array();
    for (uint32_t host = 0; host < found->count; host++) {
        const struct hm_checks_reply *states = &found->states[host];
        for (uint32_t i = 0; i < states->checks_count; i++) {
            json_array_append_new(checks,
                                  json_pack("{s:s, s:i, s:o}", "host", found->hosts[host].text,
                                            "port", (int)states->checks[i].port, "why",
                                            hm_json_text(states->checks[i].why)));
        }
    }
    hm_http_respond(call, 200, checks);
}

static const struct hm_conf_key keys[] = {
    {"name", HM_CONF_SERVICE, .required = true, .help = "service name"},
};

const struct hm_http_route hm_http_get_checks = {
    .method = "GET",
    .path = "/services/{name}/checks",
    .right = HM_HTTP_READ,
    .help = "get the latest error of each failing health check of a service, from up to 16 hosts",
    .parameters = {keys, 1, "Request parameters."},
    .handle = get_checks,
    .example = "$URL/services/web/checks",
    .answer = "[{\"host\": \"a\", \"port\": 8080, \"why\": \"connection refused\"}]",
};
