/* Consul health checks: listing, registration and TTL updates. Check definitions are stored in
 * service tags; the output of a failing check is fetched from its host. */
#include "modules/roles/http/routes/checks.h"
#include "core/service/availability.h"
#include "core/service/tags/check_tag.h"
#include "modules/extensions/consul/changes.h"
#include "modules/extensions/consul/consul.h"

#include <stdio.h>
#include <string.h>

/* Prefix of the check ID by which clients recognize maintenance mode. */
#define MAINTENANCE "_service_maintenance:"

/* Parses a check from a service tag. Returns false if the tag is not a check. */
static bool read_check(const struct hm_http_instance *service, const char *text,
                       struct hm_check_tag *tag, char id[HM_CONSUL_CHECK_ID_MAX + 1])
{
    if (!hm_check_tag_read(text, tag)) {
        return false;
    }
    snprintf(id, HM_CONSUL_CHECK_ID_MAX + 1, "%s%s", *tag->id ? "" : HM_CONSUL_CHECK_PREFIX,
             *tag->id ? tag->id : service->id);
    return true;
}

/* Iterates over a service's checks; start with `*at` 0. A service without explicit checks has
 * the default port check. Returns false at the end. */
static bool next_check(const struct hm_http_instance *service, uint32_t *at,
                       struct hm_check_tag *tag, char id[HM_CONSUL_CHECK_ID_MAX + 1])
{
    const struct hm_instance_view *instance = service->instance;
    char text[HM_TAG_BYTES_MAX + 1];
    bool is_first = *at == 0;
    while (hm_tags_next(instance->tags, instance->tags_count, at, text)) {
        if (read_check(service, text, tag, id)) {
            return true;
        }
    }
    if (is_first) { /* no explicit check: report the default check */
        *tag = (struct hm_check_tag){.kind = HM_CHECK_TCP};
        *at = UINT32_MAX;
        snprintf(id, HM_CONSUL_CHECK_ID_MAX + 1, HM_CONSUL_CHECK_PREFIX "%s", service->id);
    }
    return is_first;
}

/* ---- as JSON ---- */

/* Returns the check states that `host` reported, or NULL. */
static const struct hm_checks_reply *states_of(const struct hm_http_failing_checks *failing_checks,
                                               const struct hm_name *host)
{
    const struct hm_name *found =
        HM_FIND(failing_checks->hosts, failing_checks->count, one, hm_name_equal(one, host));
    return found ? &failing_checks->states[found - failing_checks->hosts] : NULL;
}

/* Strips the "ID: " prefix from a check's output. Output without a prefix belongs to the check
 * without an explicit ID. Returns false if the output belongs to another check. */
static bool cut_id(const struct hm_http_instance *service, const char *id, struct hm_bytes *found)
{
    struct hm_check_tag tag;
    char own[HM_CONSUL_CHECK_ID_MAX + 1];
    bool is_named = false;
    for (uint32_t at = 0; !is_named && next_check(service, &at, &tag, own);) {
        size_t size = strlen(tag.id);
        is_named = size && hm_bytes_has_prefix(*found, hm_bytes_of_text(tag.id)) &&
                   found->size > size + 2 && found->data[size] == ':';
        if (is_named) {
            *found = (struct hm_bytes){found->data + size + 2, found->size - size - 2};
        }
    }
    return is_named ? strcmp(own, id) == 0
                    : strncmp(id, HM_CONSUL_CHECK_PREFIX, strlen(HM_CONSUL_CHECK_PREFIX)) == 0;
}

/* As in Consul, a drained service gets an extra maintenance check, and its other checks are
 * unchanged, because schedulers restart applications whose checks fail. */
static bool is_drained(const struct hm_http_instance *service)
{
    return service->instance->condition == HM_CONDITION_DRAINING;
}

/* Returns a failing check's output, or empty if it passes. If the host reported nothing, all
 * checks of an unserved service fail with the same reason. */
static struct hm_bytes output_of(const struct hm_http_call *call,
                                 const struct hm_http_instance *service, const char *id)
{
    const struct hm_instance_view *instance = service->instance;
    const struct hm_checks_reply *states =
        instance->passing ? NULL : states_of(call->own, &instance->host);
    struct hm_bytes found = {0};
    bool is_reported = instance->passing || is_drained(service);
    for (uint32_t i = 0; states && i < states->checks_count && !found.size; i++) {
        const struct hm_check_state *state = &states->checks[i];
        if (!hm_name_equal(&state->service, &instance->service) ||
            state->port != instance->addr.port) {
            continue;
        }
        is_reported = true;
        struct hm_bytes why = state->why;
        if (cut_id(service, id, &why)) {
            found = why;
        }
    }
    if (!is_reported) {
        found =
            instance->reason.size ? instance->reason : hm_bytes_of_text("not receiving traffic");
    }
    return found;
}

/* Adds a check to a list, or by its ID to an object, if its state is the one that is asked for. */
static void add_state(const struct hm_http_call *call, const struct hm_http_instance *service,
                      const char *id, const char *name, const char *type, struct hm_bytes output,
                      json_t *list)
{
    const char *status = output.size ? "critical" : "passing";
    const char *wanted = hm_consul_argument(call, "state");
    if (wanted && strcmp(wanted, "any") != 0 && strcmp(wanted, status) != 0) {
        return;
    }
    json_t *check =
        json_pack("{s:s, s:s, s:s, s:s, s:s, s:s%, s:s, s:s, s:o, s:s}", "Node",
                  service->instance->host.text, "CheckID", id, "Name", name, "Status", status,
                  "Notes", "", "Output", output.size ? (const char *)output.data : "", output.size,
                  "ServiceID", service->id, "ServiceName", service->instance->service.text,
                  "ServiceTags", hm_consul_tags_json(service->instance), "Type", type);
    if (json_is_object(list)) {
        json_object_set_new(list, id, check);
    } else {
        json_array_append_new(list, check);
    }
}

void hm_consul_add_checks(const struct hm_http_call *call, const struct hm_http_instance *service,
                          json_t *list)
{
    static const char *const types[] = {
        [HM_CHECK_HTTP] = "http",    [HM_CHECK_HTTPS] = "http", [HM_CHECK_TCP] = "tcp",
        [HM_CHECK_REPORTED] = "ttl", [HM_CHECK_NONE] = "",      [HM_CHECK_GRPC] = "grpc",
    };
    struct hm_check_tag tag;
    char id[HM_CONSUL_CHECK_ID_MAX + 1];
    for (uint32_t at = 0; next_check(service, &at, &tag, id);) {
        if (!*tag.name) {
            snprintf(tag.name, sizeof tag.name, "Service '%s' check",
                     service->instance->service.text);
        }
        add_state(call, service, id, tag.name, types[tag.kind], output_of(call, service, id), list);
    }
    if (is_drained(service)) {
        char drained[sizeof service->id + sizeof MAINTENANCE];
        snprintf(drained, sizeof drained, MAINTENANCE "%s", service->id);
        add_state(call, service, drained, "Service Maintenance Mode", "", service->instance->reason,
                  list);
    }
}

/* ---- registration and updates ---- */

/* Iterates over this host's services that have a check with this ID. IDs need not be unique, so
 * a request applies to all matches that its token covers. Otherwise a scoped token could divert
 * another service's updates to its own. */
static bool next_with_check(struct hm_http_instance_walk *walk, const char *id,
                            struct hm_http_instance *out, struct hm_check_tag *tag)
{
    char own[HM_CONSUL_CHECK_ID_MAX + 1];
    while (hm_http_instances_next(walk, out)) {
        for (uint32_t at = 0; next_check(out, &at, tag, own);) {
            if (strcmp(own, id) == 0) {
                return true;
            }
        }
    }
    return false;
}

static void set_check(struct hm_http_call *call, const struct hm_message *reply, bool passes,
                      const char *why)
{
    const char *id = hm_conf_text(call->values, "id");
    struct hm_http_instance service;
    struct hm_check_tag tag;
    if (!hm_consul_query_local_services(call, reply)) {
        return;
    }
    struct hm_http_instance_walk walk = {.reply = &reply->instances_reply};
    /* A service whose check was updated, or else a service that the token may not change. */
    const char *subject = NULL;
    while (next_with_check(&walk, id, &service, &tag)) {
        const char *name = service.instance->service.text;
        if (tag.kind == HM_CHECK_REPORTED && hm_http_grant_covers(call->grant, name)) {
            hm_consul_report_check(call, service.instance, &tag, passes, why);
            subject = name;
        } else if (tag.kind == HM_CHECK_REPORTED && !subject) {
            subject = name;
        }
    }
    if (!subject) {
        hm_http_refuse(
            call, 404,
            "no TTL check with ID %.255s is registered on this host; register the check first", id);
    } else if (hm_http_covers(call, subject)) {
        hm_consul_change(call);
    }
}

static void pass_check(struct hm_http_call *call, const struct hm_message *reply)
{
    set_check(call, reply, true, "");
}

static void fail_check(struct hm_http_call *call, const struct hm_message *reply)
{
    const char *note = hm_conf_text(call->values, "note");
    set_check(call, reply, false, note && *note ? note : "reported as critical");
}

/* PUT /v1/agent/check/update/ID: takes a body such as {"Status": "passing"}. */
static void update_check(struct hm_http_call *call, const struct hm_message *reply)
{
    struct hm_consul_refusal refusal = {0};
    json_auto_t *body = hm_consul_body(call);
    const char *status = hm_consul_text(body, "Status", &refusal);
    const char *output = hm_consul_text(body, "Output", &refusal);
    bool passes = strcmp(status, "passing") == 0 || strcmp(status, "warning") == 0;
    if (body && !passes && strcmp(status, "critical") != 0) {
        hm_http_refuse(
            call, 400,
            "the request body must be {\"Status\": \"..\"} with passing, warning or critical");
    } else if (body) {
        set_check(call, reply, passes, *output ? output : "reported as critical");
    }
}

/* Replaces the tags of a service by its tags without the check `id`, and with the tag `more`.
 * False: the request was refused. */
static bool change_checks(struct hm_http_call *call, const struct hm_http_instance *service,
                          const char *id, const char *more)
{
    const struct hm_instance_view *instance = service->instance;
    struct hm_message step = hm_consul_step(instance, HM_SET_TAGS);
    struct hm_change_instance *set = &step.change_instance;
    struct hm_check_tag tag;
    char text[HM_TAG_BYTES_MAX + 1];
    char own[HM_CONSUL_CHECK_ID_MAX + 1];
    bool fits = true;
    set->tags = hm_arena_alloc(&call->arena, HM_TAGS_MAX, sizeof *set->tags);
    for (uint32_t at = 0; hm_tags_next(instance->tags, instance->tags_count, &at, text);) {
        bool is_it = read_check(service, text, &tag, own) && strcmp(own, id) == 0;
        fits = fits && (is_it || hm_tags_add(set->tags, &set->tags_count, text));
    }
    fits = fits && hm_tags_add(set->tags, &set->tags_count, more);
    if (!fits) {
        hm_http_refuse(call, 400, HM_TOO_MANY_TAGS "; each check also counts as a tag",
                       HM_TAGS_MAX);
        return false;
    }
    if (*more) {
        const struct hm_service changed = {.name = set->service,
                                           .port = set->port,
                                           .tags = set->tags,
                                           .tags_count = set->tags_count};
        hm_http_limit_registration(call, &changed, true);
    }
    hm_consul_add_step(call, step);
    return true;
}

/* Adds a check to a service of this host, or replaces the one with its ID. */
static void add_check(struct hm_http_call *call, const struct hm_http_instance *service,
                      const json_t *body)
{
    const struct hm_instance_view *instance = service->instance;
    struct hm_consul_refusal refusal = {0};
    struct hm_consul_check check;
    HM_LOCAL(hm_buf, text);
    if (!hm_consul_check_read(body, hm_consul_of(call), &instance->addr, &check, &refusal)) {
        hm_http_refuse(call, refusal.http_status, "%s", refusal.text);
        return;
    }
    if (!*check.tag.id) {
        snprintf(check.tag.id, sizeof check.tag.id, "%.150s", check.tag.name);
    }
    struct hm_label *tags = hm_arena_alloc(&call->arena, HM_TAGS_MAX, sizeof *tags);
    struct hm_announce only = {
        .service = instance->service, .port = instance->addr.port, .tags = tags};
    hm_check_tag_write(&check.tag, &text);
    if (!hm_tag_is_valid(hm_buf_view(&text)) ||
        !hm_tags_add(tags, &only.tags_count, hm_buf_text(&text))) {
        hm_http_refuse(call, 400,
                       "the check is too long or contains control characters; change its ID, path "
                       "or TLSServerName");
        return;
    }
    if (*call->grant->scope && check.tag.port &&
        !hm_http_is_local_service(instance->tags, instance->tags_count)) {
        hm_http_refuse(call, 403,
                       "this token has a scope and the service is on another machine, so the check "
                       "must use the port of the service");
        return;
    }
    if (!hm_http_covers_announce(call, &only) ||
        !change_checks(call, service, check.tag.id, hm_buf_text(&text))) {
        return;
    }
    if (check.tag.kind == HM_CHECK_REPORTED) {
        hm_consul_report_check(call, instance, &check.tag,
                               check.initial_status == HM_CONSUL_REPORTS_PASSING,
                               "no status reported yet");
    }
    hm_consul_change(call);
}

/* PUT /v1/agent/check/register: takes a body such as {"ID": "db", "ServiceID": "web", "TTL":
 * "30s"}. */
static void put_check(struct hm_http_call *call, const struct hm_message *reply)
{
    struct hm_consul_refusal refusal = {0};
    struct hm_http_instance service;
    json_auto_t *body = hm_consul_query_local_services(call, reply) ? hm_consul_body(call) : NULL;
    const char *id = hm_consul_text(body, "ServiceID", &refusal);
    if (body && *id && hm_http_instances_find(reply, id, call->grant, &service)) {
        add_check(call, &service, body);
    } else if (body) {
        hm_http_refuse(call, 404,
                       "ServiceID '%.255s' is not registered on this host; every check must belong "
                       "to a service",
                       id);
    }
}

static void drop_check(struct hm_http_call *call, const struct hm_message *reply)
{
    const char *id = hm_conf_text(call->values, "id");
    struct hm_http_instance service;
    struct hm_check_tag tag;
    if (!hm_consul_query_local_services(call, reply)) {
        return;
    }
    struct hm_http_instance_walk walk = {.reply = &reply->instances_reply};
    /* A service that was changed, or else a service that the token may not change. */
    const char *subject = NULL;
    while (next_with_check(&walk, id, &service, &tag)) {
        bool covered = hm_http_grant_covers(call->grant, service.instance->service.text);
        if (covered && !change_checks(call, &service, id, "")) {
            return;
        }
        if (covered || !subject) {
            subject = service.instance->service.text;
        }
    }
    if (!subject) {
        hm_http_refuse(call, 404, "no check with ID %.255s is registered on this host", id);
    } else if (hm_http_covers(call, subject)) {
        hm_consul_change(call);
    }
}

/* ---- the table ---- */

static const struct hm_conf_key register_keys[] = {HM_CONSUL_IGNORED("pretty")};
static const struct hm_conf_key id_keys[] = {
    HM_CONSUL_ID_KEY, {"note", HM_CONF_TEXT, .help = "human-readable reason"}};

const struct hm_http_route hm_consul_checks[] = {
    HM_CONSUL_CHANGE("PUT", "check/register", register_keys, put_check, "add a check to a service"),
    HM_CONSUL_CHANGES("check/deregister/{id}", id_keys, drop_check,
                      "remove a check from a service"),
    HM_CONSUL_CHANGES("check/pass/{id}", id_keys, pass_check, "mark a TTL check as passing"),
    HM_CONSUL_CHANGES("check/warn/{id}", id_keys, pass_check,
                      "mark a TTL check as passing; warnings count as passing"),
    HM_CONSUL_CHANGES("check/fail/{id}", id_keys, fail_check, "mark a TTL check as critical"),
    HM_CONSUL_CHANGE("PUT", "check/update/{id}", id_keys, update_check,
                     "set the status of a TTL check from the request body"),
    {0},
};
