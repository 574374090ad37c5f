#include "modules/roles/host/health_checks/check_plan.h"

#include "core/service/tags/check_tag.h"

#include <string.h>

static const struct hm_conf_key check_keys[] = {
    {"tcp", HM_CONF_FLAG, .one_of = "kind", .required = true,
     .help = "pass if a TCP connection to the service's port on the host's first address succeeds"},
    {"http", HM_CONF_PATH, .one_of = "kind", .required = true,
     .help = "pass if an HTTP GET request for this path succeeds"},
    {"https", HM_CONF_PATH, .one_of = "kind", .required = true,
     .help =
         "pass if an HTTPS GET request for this path succeeds; the certificate is not verified"},
    {"grpc", HM_CONF_FLAG, .one_of = "kind", .required = true,
     .help = "pass if the gRPC health service reports SERVING; the check uses cleartext HTTP/2"},
    {"command", HM_CONF_TEXT, .one_of = "kind", .required = true, .min = 1, .max = 4096,
     .help =
         "pass if this command exits with status 0; /bin/sh runs the command as the node's user, "
         "with the environment variables HIVEMIND_SERVICE, HIVEMIND_ADDRESS and HIVEMIND_PORT"},
    {"none", HM_CONF_FLAG, .one_of = "kind", .required = true,
     .help = "disable health checks; the instance always receives traffic, and its health is shown "
             "as unknown"},
    {"host", HM_CONF_DOMAIN, .absent = "the first entry of `vhosts`, or else the address and port",
     .help = "Host header of the HTTP request, or authority of the gRPC request"},
    {"grpc_service", HM_CONF_TEXT, .absent = "the server as a whole", .min = 1,
     .max = HM_TAG_BYTES_MAX,
     .help = "gRPC service whose health is checked, such as shop.v1.Orders"},
    {"port", HM_CONF_INTEGER, .absent = "the service's port", .min = 1, .max = 65535,
     .help = "port to check"},
    {"status", HM_CONF_INTEGER, .absent = "any 2xx or 3xx status", .min = 100, .max = 599,
     .help = "expected HTTP status code"},
    {"interval", HM_CONF_DURATION, .fallback = "2s", .min = 100, .max = 3600000,
     .help = "time between the starts of two checks"},
    {"timeout", HM_CONF_DURATION, .fallback = "1s", .min = 10, .max = 3600000,
     .help = "time after which an unfinished check fails"},
    {"fall", HM_CONF_INTEGER, .fallback = "3", .min = 1, .max = 100,
     .help = "number of consecutive failures after which the instance stops receiving traffic"},
    {"rise", HM_CONF_INTEGER, .fallback = "1", .min = 1, .max = 100,
     .help = "number of consecutive successes after which the instance receives traffic again"},
};
const struct hm_conf_schema hm_check_schema = {
    check_keys, HM_COUNT(check_keys),
    "Health check of the service. The instance receives traffic once the check has passed."};

struct hm_check_plan hm_check_plan_default(void)
{
    /* Fail after 1.05 to 1.4 s: long enough for an application to restart, and short enough for
     * DNS and nginx to remove the instance within 2 s. */
    return (struct hm_check_plan){
        .listens = true, .every_ms = 350, .timeout_ms = 300, .fall = 4, .rise = 1};
}

/* Returns true for a probe that the Consul API has registered. Only that API sets `fall`, and it
 * has always done so. A new field would make earlier releases ignore the check. */
static bool is_from_consul(const struct hm_check_tag *check)
{
    return check->fall > 0;
}

static struct hm_check_plan plan_of_tag(const struct hm_check_tag *tag, const char *host)
{
    bool reported = tag->kind == HM_CHECK_REPORTED;
    bool is_grpc = tag->kind == HM_CHECK_GRPC;
    const char *grpc_service = tag->path + (*tag->path == '/');
    uint32_t every_ms = reported ? HM_CHECK_REPORTED_ONCE : 500;
    if (*tag->server_name) {
        host = tag->server_name;
    }
    uint32_t fall = tag->fall ? tag->fall : 3;
    struct hm_check_plan plan = {
        .reported = reported,
        .on_loopback = tag->on_loopback,
        .port = (uint16_t)tag->port,
        .path = *tag->path && !is_grpc ? tag->path : NULL,
        .grpc_service = is_grpc ? grpc_service : NULL,
        .tls = tag->kind == HM_CHECK_HTTPS || tag->tls,
        .host = *tag->path || is_grpc || tag->tls ? host : NULL,
        .id = *tag->id ? tag->id : NULL,
        .accepts_rate_limit = is_from_consul(tag),
        .every_ms = tag->every_ms ? hm_max(tag->every_ms, 100) : every_ms,
        .timeout_ms = tag->timeout_ms ? tag->timeout_ms : 1000,
        .gone_ms = tag->gone_ms,
        .fall = reported ? 1 : fall,
        .rise = 1,
    };
    return hm_check_plan_copy(&plan);
}

struct hm_check_plan hm_check_plan_of_tags(const struct hm_service *service, const char *host)
{
    struct hm_check_plan plan = hm_check_plan_default();
    struct hm_check_plan *last = NULL;
    char tag[HM_TAG_BYTES_MAX + 1];
    for (uint32_t at = 0; hm_tags_next(service->tags, service->tags_count, &at, tag);) {
        struct hm_check_tag check;
        if (!hm_check_tag_read(tag, &check)) {
            continue;
        }
        if (check.kind == HM_CHECK_NONE) {
            if (!last) {
                plan.every_ms = 0;
            }
            continue;
        }
        struct hm_check_plan *one = &plan;
        if (last) {
            one = hm_alloc(1, sizeof *one);
            last->next = one;
        }
        *one = plan_of_tag(&check, host);
        /* Services on loopback trust local clients, so a container image must not make us probe
         * them. */
        one->on_loopback = one->on_loopback && plan.every_ms != HM_CHECK_REPORTED_ONCE;
        last = one;
    }
    struct hm_addr own = hm_tags_address(service->tags, service->tags_count);
    if (last && plan.every_ms == HM_CHECK_REPORTED_ONCE && !plan.next && hm_addr_is_none(&own)) {
        /* The reporter may disappear, so also check the port. */
        plan.next = hm_alloc(1, sizeof *plan.next);
        *plan.next = hm_check_plan_default();
    }
    return plan;
}

void hm_check_plan_add_port_check(struct hm_check_plan *plan)
{
    while (plan->next && !plan->listens) {
        plan = plan->next;
    }
    if (plan->every_ms == 0) {
        hm_check_plan_fini(plan);
        *plan = hm_check_plan_default();
    } else if (!plan->listens) {
        plan->next = hm_alloc(1, sizeof *plan->next);
        *plan->next = hm_check_plan_default();
    }
}

/* Characters that would end the path or the line of a request. */
static const char not_in_a_path[] =
    "\x01\x02\x03\x04\x05\x06\x07\x08\x09\x0a\x0b\x0c\x0d\x0e\x0f\x10"
    "\x11\x12\x13\x14\x15\x16\x17\x18\x19\x1a\x1b\x1c\x1d\x1e\x1f \x7f";

/* `out` borrows the section's strings. It is unchanged after an error, and for the check `none`. */
static void read_check(const struct hm_conf_node *service, const struct hm_conf_node *check,
                       struct hm_check_plan *out, struct hm_conf_errors *errors)
{
    const char *tls_path = hm_conf_text(check, "https");
    const char *path = tls_path ? tls_path : hm_conf_text(check, "http");
    const char *command = hm_conf_text(check, "command");
    const char *grpc_service = hm_conf_text(check, "grpc_service");
    bool is_grpc = hm_conf_flag(check, "grpc");
    if (grpc_service && !is_grpc) {
        hm_conf_error(
            errors, &check->origin,
            "grpc_service applies only to gRPC checks; add grpc: true, or remove the key");
        return;
    }
    if (hm_conf_flag(check, "none")) {
        return;
    }
    if (!path && !command && !is_grpc && !hm_conf_flag(check, "tcp")) {
        hm_conf_error(errors, &check->origin,
                      "the check has no type; set tcp: true, http, https, grpc: true or command, "
                      "or remove the check");
        return;
    }
    if (path && path[strcspn(path, not_in_a_path)]) {
        hm_conf_error(errors, &hm_conf_get(check, tls_path ? "https" : "http")->origin,
                      "the check path must not contain spaces or control characters; "
                      "percent-encode them, for example as %%20");
        return;
    }
    bool has_unused_host = hm_conf_is_set(check, "host") && !is_grpc;
    if (!path && (has_unused_host || hm_conf_is_set(check, "status"))) {
        hm_conf_error(
            errors, &check->origin,
            "host and status apply only to HTTP checks, and host also to gRPC checks; add "
            "http: /PATH or https: /PATH, or remove them");
        return;
    }
    const char *host = hm_conf_text(check, "host");
    for (const struct hm_conf_node *vhost = hm_conf_first(service, "vhosts"); vhost && !host;
         vhost = vhost->next) {
        /* A wildcard is not a valid Host header. */
        host = vhost->text[0] == '*' ? NULL : vhost->text;
    }
    *out = (struct hm_check_plan){
        .command = command,
        .port = hm_conf_is_set(check, "port") ? (uint16_t)hm_conf_integer(check, "port") : 0,
        .path = path,
        .grpc_service = is_grpc && !grpc_service ? "" : grpc_service,
        .tls = tls_path != NULL,
        .host = path || is_grpc ? host : NULL,
        .status = hm_conf_is_set(check, "status") ? (uint32_t)hm_conf_integer(check, "status") : 0,
        .every_ms = (uint32_t)hm_conf_duration(check, "interval"),
        .timeout_ms = (uint32_t)hm_conf_duration(check, "timeout"),
        .fall = (uint32_t)hm_conf_integer(check, "fall"),
        .rise = (uint32_t)hm_conf_integer(check, "rise"),
    };
}

struct hm_check_plan hm_check_plan_read(const struct hm_conf_node *service,
                                        const struct hm_conf_node *skipped,
                                        struct hm_conf_errors *errors)
{
    const struct hm_conf_node *list = hm_conf_get(service, "check");
    struct hm_check_plan plan = hm_check_plan_default();
    for (const struct hm_conf_node *check = list->first; check; check = check->next) {
        struct hm_check_plan one = {};
        if (check == skipped) {
            continue;
        }
        if (list->count > 1 && hm_conf_flag(check, "none")) {
            hm_conf_error(errors, &check->origin,
                          "the check `none` disables all checks; remove it, or the other checks");
        }
        read_check(service, check, &one, errors);
        if (plan.listens) {
            plan = hm_check_plan_copy(&one);
        } else {
            hm_check_plan_append(&plan, hm_check_plan_copy(&one));
        }
    }
    return plan;
}

void hm_check_plan_append(struct hm_check_plan *plan, struct hm_check_plan more)
{
    while (plan->next) {
        plan = plan->next;
    }
    plan->next = hm_alloc(1, sizeof *plan->next);
    *plan->next = more;
}

bool hm_check_plan_has_command(const struct hm_check_plan *plan)
{
    return plan && (plan->command || hm_check_plan_has_command(plan->next));
}

struct hm_check_plan hm_check_plan_copy(const struct hm_check_plan *plan)
{
    struct hm_check_plan copy = *plan;
    copy.command = hm_copy_text(plan->command);
    copy.path = hm_copy_text(plan->path);
    copy.grpc_service = hm_copy_text(plan->grpc_service);
    copy.host = hm_copy_text(plan->host);
    copy.id = hm_copy_text(plan->id);
    if (plan->next) {
        copy.next = hm_alloc(1, sizeof *copy.next);
        *copy.next = hm_check_plan_copy(plan->next);
    }
    return copy;
}

void hm_check_plan_fini(struct hm_check_plan *plan)
{
    hm_free((void *)plan->command);
    hm_free((void *)plan->path);
    hm_free((void *)plan->grpc_service);
    hm_free((void *)plan->host);
    hm_free((void *)plan->id);
    if (plan->next) {
        hm_check_plan_fini(plan->next);
        hm_free(plan->next);
    }
}
