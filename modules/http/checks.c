/* GET /services/{name}/checks, and the queries to hosts for the output of their checks. */
#include "modules/http/checks.h"

#include "modules/http/api.h"
#include "modules/http/route_table.h"

#include <hivemind/system.h>

/* Cache lifetime of check output, which can change without a change of the cluster state. */
#define OUTPUTS_MS 2000u

static bool is_requested(const struct hm_http_failing_checks *failing_checks,
                         const struct hm_name *host)
{
    return failing_checks->count == HM_HTTP_CHECK_HOSTS_MAX ||
           HM_FIND(failing_checks->hosts, failing_checks->count, requested,
                   hm_name_equal(requested, host));
}

static void choose_hosts(struct hm_http_call *call, const struct hm_instances_reply *reply,
                         bool wants_outputs)
{
    struct hm_http_failing_checks *failing_checks =
        hm_arena_alloc(&call->arena, 1, sizeof *failing_checks);
    for (uint32_t i = 0; i < reply->instances_count && wants_outputs; i++) {
        const struct hm_instance_view *instance = &reply->instances[i];
        if (!instance->passing && !is_requested(failing_checks, &instance->host)) {
            failing_checks->hosts[failing_checks->count++] = instance->host;
        }
    }
    call->own = failing_checks;
    struct hm_http_cache *shared = &call->api->shared[call->versioned];
    if (failing_checks->count && !shared->ends_at) {
        shared->ends_at = hm_now_ms() + OUTPUTS_MS;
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

bool hm_http_query_checks(struct hm_http_call *call, const struct hm_message *reply,
                          const struct hm_message *query, bool wants_outputs)
{
    struct hm_http_failing_checks *failing_checks = call->own;
    if (!reply) {
        hm_http_query(call, query, 0);
        return false;
    }
    bool is_unknown = reply->kind == HM_MSG_instances_reply && /* a service that is not there: [] */
                      reply->instances_reply.status == HM_NOT_FOUND;
    bool is_of_host = failing_checks && failing_checks->is_at_host;
    if (!is_of_host && !is_unknown && hm_http_refused(call, reply, HM_MSG_instances_reply)) {
        return false;
    }
    if (!failing_checks) {
        choose_hosts(call, &reply->instances_reply, wants_outputs);
        failing_checks = call->own;
    } else if (reply->kind == HM_MSG_checks_reply) {
        keep_states(call, &reply->checks_reply);
    } else if (is_of_host) {
        failing_checks->next =
            failing_checks->count; /* a host timed out: the others may take as long */
    }
    failing_checks->is_at_host = failing_checks->next < failing_checks->count;
    if (failing_checks->is_at_host) {
        hm_http_query(call,
                      &HM_MSG(checks_query, .host = failing_checks->hosts[failing_checks->next++],
                              .service = query->instances_query.service),
                      0);
        return false;
    }
    if (is_of_host) {
        hm_http_query(call, query, 0); /* repeat the query: its first reply was discarded */
        return false;
    }
    return true;
}

static void get_checks(struct hm_http_call *call, const struct hm_message *reply)
{
    struct hm_name name = hm_name_of(hm_conf_text(call->values, "name"));
    if (!hm_http_query_checks(call, reply, &HM_MSG(instances_query, .service = name), true) ||
        hm_http_refused(call, reply, HM_MSG_instances_reply)) {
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
