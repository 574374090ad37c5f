/* /traffic: the figures of `hivemind traffic`. A control node collects them. */
#include "modules/roles/http/routes/route_table.h"

#include "core/wire/traffic_requests.h"

static void get_traffic(struct hm_http_call *call, const struct hm_message *reply)
{
    if (reply) {
        hm_http_respond_control(call, reply);
        return;
    }
    HM_LOCAL(hm_buf, body);
    hm_buf_printf(&body, "%lld", (long long)hm_conf_integer(call->values, "limit"));
    if (call->route == &hm_http_get_service_traffic) {
        hm_buf_printf(&body, " %s", hm_conf_text(call->values, "name"));
    }
    hm_http_query_role(call, "control", HM_TRAFFIC_REQUEST_FIGURES, hm_buf_view(&body),
                       HM_TRAFFIC_WAIT_MS);
}

/* GET /traffic has only the first parameter. */
static const struct hm_conf_key keys[] = {
    {"limit", HM_CONF_INTEGER, .fallback = HM_AS_TEXT(HM_TRAFFIC_LIMIT_DEFAULT), .min = 1,
     .max = HM_TRAFFIC_LIMIT_MAX, .help = "the greatest number of services or instances to list"},
    {"name", HM_CONF_SERVICE, .required = true, .help = "name of the service"},
};

#define EXAMPLE_FIGURES                                                                        \
    "\"requests\": 750, \"errors\": 75, \"requests_per_second\": 12.5, \"error_ratio\": 0.1, " \
    "\"mean_response_ms\": 12.5, \"failing\": true, \"high_error_ratio\": true"
#define EXAMPLE_SERVICE                                                                  \
    "\"service\": \"web\", " EXAMPLE_FIGURES                                             \
    ", \"unserved\": 0, \"instances_with_errors\": 1, \"versions\": [{\"tag\": \"v2\", " \
    "\"share\": 100, " EXAMPLE_FIGURES "}], \"rollback\": []"
#define EXAMPLE_COVERAGE                                                               \
    "\"omitted\": 0, \"complete\": true, \"overflow\": false, \"nginx\": [{\"node\": " \
    "\"edge-nginx\", \"state\": \"ok\", \"window_ms\": 60000}]"
#define NULLABLE_KEYS                                                                 \
    "requests errors unserved instances_with_errors requests_per_second error_ratio " \
    "mean_response_ms window_ms host"

const struct hm_http_route hm_http_get_traffic = {
    .method = "GET",
    .path = "/traffic",
    .right = HM_HTTP_READ,
    .help =
        "list the services that had HTTP requests in the last minute, worst first, summed over all "
        "nginx nodes. An unknown figure is null. `unserved` counts the errors for which nginx "
        "found "
        "no working instance, and `omitted` the services beyond the limit. `instances_with_errors` "
        "counts "
        "the instances that failed at least 5% of the attempts of an nginx. `high_error_ratio` is "
        "true from 5% of errors, even with too few errors for `failing`. `rollback` has the "
        "arguments of `hivemind split` that end the traffic of the failing versions. The `state` "
        "of an "
        "nginx is `ok`, `starting`, `unreachable` or `failed`. "
        "`complete` is false if a state is not `ok`, or if `overflow` reports too many services or "
        "instances to count",
    .parameters = {keys, 1, "The list."},
    .handle = get_traffic,
    .example = "$URL/traffic",
    .answer = "{\"services\": [{" EXAMPLE_SERVICE "}], " EXAMPLE_COVERAGE "}",
    .nullable = NULLABLE_KEYS,
};

const struct hm_http_route hm_http_get_service_traffic = {
    .method = "GET",
    .path = "/traffic/{name}",
    .right = HM_HTTP_READ,
    .help = "show the traffic of a service, of the versions of its split, and of its instances, "
            "worst first. Versions and instances count attempts, including retries. `host` is null "
            "for a removed instance. For the other fields, see GET /traffic",
    .parameters = {keys, HM_COUNT(keys), "The service."},
    .handle = get_traffic,
    .example = "$URL/traffic/web",
    .answer =
        "{" EXAMPLE_SERVICE ", \"instances\": [{\"addr\": \"10.0.1.11:8082\", \"host\": \"web-1\", "
        "\"versions\": [\"v2\"], " EXAMPLE_FIGURES "}], " EXAMPLE_COVERAGE "}",
    .nullable = NULLABLE_KEYS,
};
