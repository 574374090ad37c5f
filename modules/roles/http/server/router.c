#include "modules/roles/http/server/router.h"

#include "core/conf/tree.h"
#include "modules/roles/http/server/json_tokens.h"

#include <stdio.h>
#include <string.h>

#define URL  "the URL"
#define BODY "the body"

/* ---- which route ---- */

/* The next part of a pattern; "" at the end. */
static struct hm_bytes next_segment(const char **at)
{
    if (**at == '/') {
        (*at)++;
    }
    struct hm_bytes part = {(const uint8_t *)*at, strcspn(*at, "/")};
    *at += part.size;
    return part;
}

static bool is_parameter(struct hm_bytes part)
{
    return part.size > 2 && part.data[0] == '{';
}

static bool route_matches(const struct hm_http_route *route, const struct hm_http_target *target)
{
    const char *at = route->path;
    for (size_t i = 0; i < target->segment_count; i++) {
        struct hm_bytes part = next_segment(&at);
        if (part.size == 0 || (!is_parameter(part) && !hm_text_is(part, target->segments[i]))) {
            return false;
        }
    }
    return next_segment(&at).size == 0;
}

static bool has_method(const struct hm_http_route *route, const char *method)
{
    return strcmp(route->method, strcmp(method, "HEAD") == 0 ? "GET" : method) == 0;
}

static void add_method(struct hm_buf *allow, const char *method)
{
    hm_buf_printf(allow, "%s%s", allow->size ? ", " : "", method);
    if (strcmp(method, "GET") == 0) {
        hm_buf_append_text(allow, ", HEAD");
    }
}

/* Suggests the most similar first part of a path: "services" for "servces". */
static void suggest_path(const struct hm_http_route *const *routes,
                         const struct hm_http_target *target, struct hm_buf *why)
{
    const char *near = NULL;
    char words[2][64] = {"", ""};
    unsigned spare = 0;
    for (size_t i = 0; routes[i] && target->segment_count; i++) {
        const char *at = routes[i]->path;
        struct hm_bytes part = next_segment(&at);
        if (part.size == 0 || is_parameter(part) ||
            !hm_text_copy(part, words[spare], sizeof words[0])) {
            continue;
        }
        const char *nearer = hm_text_best_match(target->segments[0], near, words[spare]);
        if (nearer == words[spare]) {
            near = nearer;
            spare = 1 - spare;
        }
    }
    if (near && strcmp(near, target->segments[0]) != 0) {
        hm_buf_printf(why, "path not found; did you mean /%s?", near);
    } else {
        hm_buf_append_text(why, "path not found; /openapi.json lists the available paths");
    }
}

const struct hm_http_route *hm_http_routes_find(const struct hm_http_route *const *routes,
                                                const char *method,
                                                const struct hm_http_target *target,
                                                unsigned *http_status, struct hm_buf *allow,
                                                struct hm_buf *why)
{
    for (size_t i = 0; routes[i]; i++) {
        const struct hm_http_route *route = routes[i];
        if (!route_matches(route, target)) {
            continue;
        }
        if (has_method(route, method)) {
            hm_buf_clear(allow);
            return route;
        }
        add_method(allow, route->method);
    }
    if (allow->size) {
        hm_buf_append(allow, ", OPTIONS", sizeof ", OPTIONS");
        hm_buf_printf(why, "method %.16s is not allowed for this path; use %s", method,
                      (const char *)allow->data);
        *http_status = 405;
    } else {
        suggest_path(routes, target, why);
        *http_status = 404;
    }
    return NULL;
}

bool hm_http_routes_accept_update(const struct hm_http_route *const *routes,
                                  const struct hm_http_target *target)
{
    for (size_t i = 0; routes[i]; i++) {
        bool is_update = has_method(routes[i], "PUT") || has_method(routes[i], "PATCH");
        if (is_update && route_matches(routes[i], target)) {
            return true;
        }
    }
    return false;
}

/* ---- its parameters ---- */

/* Sets a parameter from the URL. A parameter that is a list may be repeated. */
static void set_value(const struct hm_conf_schema *schema, json_t *values, const char *name,
                      const char *value)
{
    const struct hm_conf_key *key = hm_conf_row(schema, name);
    if (key && key->shape == HM_CONF_LIST) {
        if (!json_object_get(values, name)) {
            json_object_set_new(values, name, json_array());
        }
        json_array_append_new(json_object_get(values, name), json_string(value));
    } else if (key && key->type == HM_CONF_FLAG && !*value) {
        json_object_set_new(values, name, json_true()); /* "?verbose" has no value */
    } else {
        json_object_set_new(values, name, json_string(value));
    }
}

static json_t *read_url(const struct hm_http_route *route, const struct hm_http_target *target)
{
    json_t *values = json_object();
    const char *at = route->path;
    for (size_t i = 0; i < target->argument_count; i++) {
        set_value(&route->parameters, values, target->arguments[i].name,
                  target->arguments[i].value);
    }
    for (size_t i = 0; i < target->segment_count; i++) {
        struct hm_bytes part = next_segment(&at);
        if (is_parameter(part)) {
            char name[HM_NAME_MAX + 1];
            snprintf(name, sizeof name, "%.*s", (int)part.size - 2, (const char *)part.data + 1);
            set_value(&route->parameters, values, name, target->segments[i]);
        }
    }
    return values;
}

static void add_url(struct hm_conf *conf, const struct hm_http_route *route,
                    const struct hm_http_target *target, struct hm_conf_errors *errors)
{
    json_auto_t *values = read_url(route, target);
    HM_LOCAL(hm_buf, text);
    hm_json_append(values, 0, &text);
    hm_http_add_json(conf, URL, hm_buf_view(&text), errors);
}

static bool add_body(struct hm_conf *conf, struct hm_bytes body, struct hm_conf_errors *errors,
                     struct hm_buf *why)
{
    json_error_t error;
    json_auto_t *json =
        json_loadb((const char *)body.data, body.size, JSON_REJECT_DUPLICATES, &error);
    if (!json) {
        hm_buf_printf(why, "invalid JSON in the request body: line %d, column %d: %s", error.line,
                      error.column, error.text);
        return false;
    }
    if (!json_is_object(json)) {
        hm_buf_append_text(why,
                           "the request body must be a JSON object, such as {\"name\": \"web\"}");
    } else {
        hm_http_add_json(conf, BODY, body, errors);
    }
    return why->size == 0;
}

void hm_http_describe_errors(const struct hm_conf_errors *errors, struct hm_buf *why)
{
    for (size_t i = 0; i < errors->count; i++) {
        const struct hm_conf_error *error = &errors->items[i];
        hm_buf_append_text(why, i ? "; " : "");
        if (error->at.line && strcmp(error->at.file, BODY) == 0) {
            hm_buf_printf(why, "line %u, column %u: ", error->at.line, error->at.column);
        }
        hm_buf_append_text(why, error->text);
    }
}

struct hm_conf *hm_http_routes_read(const struct hm_http_route *route,
                                    const struct hm_http_target *target, struct hm_bytes body,
                                    struct hm_buf *why)
{
    HM_LOCAL(hm_conf_errors, errors);
    struct hm_conf *conf = hm_conf_new(&route->parameters, HM_CONF_STRICT);
    add_url(conf, route, target, &errors);
    if ((body.size == 0 || add_body(conf, body, &errors, why)) &&
        hm_conf_finish(conf, &errors) != HM_OK) {
        hm_http_describe_errors(&errors, why);
    }
    if (why->size) {
        hm_conf_free(conf);
        return NULL;
    }
    return conf;
}
