#include "modules/roles/http/route_documentation.h"

#include "core/base/release.h"
#include "core/conf/printer.h"
#include "modules/lib/instance_changes/connection_wait.h"
#include "modules/lib/output/column_printer.h"
#include "modules/lib/output/show.h"
#include "modules/roles/http/routes/route_table.h"
#include "modules/roles/http/server/api.h"

#include <ctype.h>
#include <string.h>

static bool is_in_path(const struct hm_http_route *route, const char *name)
{
    const char *at = strchr(route->path, '{');
    size_t size = strlen(name);
    while (at && (strncmp(at + 1, name, size) != 0 || at[1 + size] != '}')) {
        at = strchr(at + 1, '{');
    }
    return at != NULL;
}

static bool has_body(const struct hm_http_route *route)
{
    return strcmp(route->method, "POST") == 0 &&
           HM_FIND(route->parameters.keys, route->parameters.count, key,
                   !is_in_path(route, key->name));
}

/* ---- OpenAPI ---- */

static json_t *list_parameters(const struct hm_http_route *route, const json_t *schema)
{
    json_t *list = json_array();
    HM_EACH(route->parameters.keys, route->parameters.count, key) {
        bool in_path = is_in_path(route, key->name);
        if (in_path || !has_body(route)) {
            json_t *one = json_pack("{s:s, s:s, s:s, s:b}", "name", key->name, "in",
                                    in_path ? "path" : "query", "description", key->help,
                                    "required", in_path || key->required);
            json_object_set(one, "schema",
                            json_object_get(json_object_get(schema, "properties"), key->name));
            json_array_append_new(list, one);
        }
    }
    return list;
}

/* Removes the parameters in the path from the schema of the body. */
static json_t *body_schema(const struct hm_http_route *route, json_t *schema)
{
    json_t *required = json_object_get(schema, "required");
    for (size_t i = 0; i < route->parameters.count; i++) {
        const char *name = route->parameters.keys[i].name;
        if (is_in_path(route, name)) {
            json_object_del(json_object_get(schema, "properties"), name);
            for (size_t j = json_array_size(required); j > 0; j--) {
                if (strcmp(json_string_value(json_array_get(required, j - 1)), name) == 0) {
                    json_array_remove(required, j - 1);
                }
            }
        }
    }
    return json_pack("{s:b, s:{s:{s:O}}}", "required", json_array_size(required) > 0, "content",
                     "application/json", "schema", schema);
}

static bool is_word(const char *words, const char *word)
{
    const char *at = words ? strstr(words, word) : NULL;
    size_t size = strlen(word);
    while (at && ((at > words && at[-1] != ' ') || (at[size] && at[size] != ' '))) {
        at = strstr(at + 1, word);
    }
    return at != NULL;
}

/* Infers a schema from an example value. `varying` and `nullable` are the route's fields. Anything
 * that the example does not show, such as the items of an empty list, is unconstrained. */
static json_t *schema_of_example(const json_t *example, const char *varying, const char *nullable)
{
    const char *key;
    json_t *value;
    switch (json_typeof(example)) {
    case JSON_OBJECT: {
        json_t *properties = json_object();
        json_t *required = json_array();
        json_object_foreach((json_t *)example, key, value) {
            bool varies = is_word(varying, key);
            bool is_object = json_is_object(value);
            json_t *schema = varies && is_object ? hm_schema_of_types("object")
                                                 : schema_of_example(value, varying, nullable);
            if (is_word(nullable, key)) {
                json_object_set_new(schema, "type",
                                    json_pack("[O, s]", json_object_get(schema, "type"), "null"));
            }
            json_object_set_new(properties, key, schema);
            if (!varies || is_object) {
                json_array_append_new(required, json_string(key));
            }
        }
        return json_pack("{s:s, s:o, s:o}", "type", "object", "properties", properties, "required",
                         required);
    }
    case JSON_ARRAY:
        value = json_array_get(example, 0);
        return json_pack("{s:s, s:o}", "type", "array", "items",
                         value ? schema_of_example(value, varying, nullable) : json_object());
    case JSON_STRING:
        return hm_schema_of_types("string");
    case JSON_INTEGER:
        return hm_schema_of_types("integer");
    case JSON_REAL:
        return hm_schema_of_types("number");
    case JSON_TRUE:
    case JSON_FALSE:
        return hm_schema_of_types("boolean");
    default:
        return json_object();
    }
}

/* The response to a change is the node's report with the further key `losses`. */
static json_t *change_schema(const struct hm_http_route *route)
{
    json_auto_t *example = json_pack("{s:[{s:s, s:s, s:s, s:s}]}", "losses", "service", "", "site",
                                     "", "path", "", "cause", "");
    json_auto_t *losses = schema_of_example(example, "path", "losses");
    json_t *schema = hm_show_schema(HM_MSG_change_report);
    json_object_update(json_object_get(schema, "properties"),
                       json_object_get(losses, "properties"));
    json_array_extend(json_object_get(schema, "required"), json_object_get(losses, "required"));
    if (hm_conf_row(&route->parameters, "wait_connections")) {
        json_auto_t *connections = json_loads(HM_CONNECTION_WAIT_EXAMPLE, 0, nullptr);
        json_object_set_new(json_object_get(schema, "properties"), "connections",
                            schema_of_example(connections, nullptr, "open"));
    }
    return schema;
}

static json_t *answer_schema(const struct hm_http_route *route, const json_t *example)
{
    if (route->reply == HM_MSG_change_report) {
        return change_schema(route);
    }
    bool has_message_schema = route->reply != HM_MSG_NONE && route->reply != HM_MSG_answer;
    return has_message_schema ? hm_show_schema(route->reply)
                              : schema_of_example(example, route->varying, route->nullable);
}

/* Returns the operationId for generated clients: `getServicesByName` for GET /services/{name}. */
static json_t *operation_id(const struct hm_http_route *route)
{
    HM_LOCAL(hm_buf, id);
    for (const char *at = route->method; *at; at++) {
        hm_buf_printf(&id, "%c", tolower((unsigned char)*at));
    }
    bool begins = false;
    for (const char *at = route->path; *at; at++) {
        bool is_alphanumeric = isalnum((unsigned char)*at);
        if (*at == '{') {
            hm_buf_append_text(&id, "By");
        } else if (is_alphanumeric) {
            hm_buf_printf(&id, "%c", begins ? toupper((unsigned char)*at) : *at);
        }
        begins = !is_alphanumeric;
    }
    return hm_json_text(hm_buf_view(&id));
}

static json_t *describe_route(const struct hm_http_route *route)
{
    json_auto_t *schema = hm_show_settings_schema(&route->parameters, route->path);
    json_object_del(schema, "$schema");
    json_object_del(schema, "title");
    json_auto_t *error = json_pack("{s:s}", "error", "");
    json_t *json = json_loads(route->answer, 0, NULL);
    json_t *example = json ? json : json_string(route->answer);
    json_t *one =
        json_pack("{s:o, s:s, s:o, s:{s:{s:s, s:{s:{s:o, s:o}}}, s:{s:s, s:{s:{s:o}}}}}",
                  "operationId", operation_id(route), "summary", route->help, "parameters",
                  list_parameters(route, schema), "responses", "200", "description", "success",
                  "content", json ? "application/json" : "text/plain", "schema",
                  answer_schema(route, example), "example", example, "default", "description",
                  "an error message that gives the cause and the remedy", "content",
                  "application/json", "schema", schema_of_example(error, NULL, NULL));
    if (has_body(route)) {
        json_object_set_new(one, "requestBody", body_schema(route, schema));
    }
    if (route->right == HM_HTTP_PUBLIC) {
        json_object_set_new(one, "security", json_array());
    }
    json_object_set_new(one, "x-right", json_string(hm_http_permission_name(route->right)));
    return one;
}

json_t *hm_http_openapi(const struct hm_http_route *const *routes)
{
    json_t *paths = json_object();
    for (; *routes; routes++) {
        char method[16] = "";
        for (size_t i = 0; (*routes)->method[i] && i < sizeof method - 1; i++) {
            method[i] = (char)tolower((unsigned char)(*routes)->method[i]);
        }
        json_t *path = json_object_get(paths, (*routes)->path);
        if (!path) {
            path = json_object();
            json_object_set_new(paths, (*routes)->path, path);
        }
        json_object_set_new(path, method, describe_route(*routes));
    }
    return json_pack("{s:s, s:{s:s, s:s}, s:o, s:{s:{s:{s:s, s:s}}}, s:[{s:[]}]}", "openapi",
                     "3.1.0", "info", "title", "Hivemind", "version", HM_VERSION, "paths", paths,
                     "components", "securitySchemes", "token", "type", "http", "scheme", "bearer",
                     "security", "token");
}

static void get_openapi(struct hm_http_call *call, const struct hm_message *)
{
    hm_http_respond(call, 200, hm_http_openapi(call->api->routes));
}

const struct hm_http_route hm_http_get_openapi = {
    .method = "GET",
    .path = "/openapi.json",
    .right = HM_HTTP_READ,
    .shared = true,
    .help = "get the OpenAPI 3.1 description of this API",
    .handle = get_openapi,
    .example = "$URL/openapi.json",
    .answer =
        "{\"openapi\": \"3.1.0\", \"info\": {\"title\": \"Hivemind\", \"version\": \"" HM_VERSION
        "\"}, \"paths\": {}, \"components\": {}, \"security\": []}",
    .varying = "paths components",
};

/* ---- Markdown ---- */

static void put_parameters(const struct hm_http_route *route, struct hm_buf *out)
{
    for (size_t i = 0; i < route->parameters.count; i++) {
        const struct hm_conf_key *key = &route->parameters.keys[i];
        hm_buf_printf(out, "%s| `%s` | ",
                      i ? ""
                        : "| Parameter | Value | Description |\n"
                          "|---|---|---|\n",
                      key->name);
        hm_conf_describe_value(key, out);
        hm_buf_printf(out, " | %c%s", toupper((unsigned char)key->help[0]), key->help + 1);
        if (!key->required && (key->fallback || key->absent)) {
            hm_buf_append_text(out, "; default: ");
            hm_conf_describe_default(key, out);
        }
        hm_buf_append_text(out, " |\n");
    }
    hm_buf_append_text(out, route->parameters.count ? "\n" : "");
}

void hm_http_document(const struct hm_http_route *const *routes, struct hm_buf *out)
{
    for (; *routes; routes++) {
        const struct hm_http_route *route = *routes;
        hm_buf_printf(out, "### `%s %s`\n\n%c%s.", route->method, route->path,
                      toupper((unsigned char)route->help[0]), route->help + 1);
        if (route->right == HM_HTTP_PUBLIC) {
            hm_buf_append_text(out, " No token is required.\n"
                                    "\n");
        } else {
            hm_buf_printf(out,
                          " Required permission: `%s`.%s\n"
                          "\n",
                          hm_http_permission_name(route->right),
                          route->returns_rows ? " A node without a token file returns status 403."
                                              : "");
        }
        put_parameters(route, out);
        hm_buf_printf(out, "    $ curl %s\n    %s\n%s", route->example, route->answer,
                      routes[1] ? "\n" : "");
    }
}
