#include "modules/http/all_routes.h"

#include "core/base/memory.h"
#include "core/cli/module_loader.h"
#include "modules/http/consul_catalog.h"

#include <stdlib.h>

struct role_route {
    struct hm_http_route route; /* first, so that a pointer to it can be cast */
    struct hm_name role;
    uint32_t number;
};

struct list {
    const struct hm_http_route **items;
    size_t count;
};

/* ---- a request ---- */

static json_t *value_json(const struct hm_conf_node *node)
{
    if (node->schema) {
        /* Emit in schema order, so that a role can read the body without a JSON parser. */
        json_t *json = json_object();
        for (size_t i = 0; i < node->schema->count; i++) {
            const struct hm_conf_node *value = hm_conf_get(node, node->schema->keys[i].name);
            if (value) {
                json_object_set_new(json, value->name, value_json(value));
            }
        }
        return json;
    }
    if (node->shape != HM_CONF_ONE) {
        json_t *json = node->shape == HM_CONF_LIST ? json_array() : json_object();
        for (const struct hm_conf_node *item = node->first; item; item = item->next) {
            if (node->shape == HM_CONF_LIST) {
                json_array_append_new(json, value_json(item));
            } else {
                json_object_set_new(json, item->name, value_json(item));
            }
        }
        return json;
    }
    switch (node->key->type) {
    case HM_CONF_FLAG:
        return json_boolean(node->integer);
    case HM_CONF_INTEGER:
    case HM_CONF_SIZE:
    case HM_CONF_DURATION:
        return json_integer(node->integer);
    default:
        return json_string(node->text);
    }
}

static void ask_role(struct hm_http_call *call, const struct hm_message *reply)
{
    const struct role_route *own = (const struct role_route *)call->route;
    if (!reply) {
        json_auto_t *values = value_json(call->values);
        HM_AUTO_FREE char *text = json_dumps(values, JSON_COMPACT);
        hm_http_ask_role(call, own->role.text, own->number, hm_bytes_of_text(text), 0);
    } else if (!hm_http_refused(call, reply, HM_MSG_answer)) {
        struct hm_bytes said = reply->answer.data;
        json_t *json = json_loadb((const char *)said.data, said.size, JSON_DECODE_ANY, NULL);
        if (json) {
            hm_http_respond(call, 200, json);
        } else {
            hm_http_refuse(call, 502, "role %s returned invalid JSON", own->role.text);
        }
    }
}

/* ---- the table ---- */

static void add_module(struct list *list, const struct hm_loader *loader, const char *name,
                       struct hm_buf *complaints)
{
    for (const struct hm_http_path *path = hm_loader_http_paths(loader, name, complaints);
         path && path->method; path++) {
        if (!hm_loader_is_below(path->path, name)) {
            continue;
        }
        struct role_route *own = hm_alloc(1, sizeof *own);
        *own = (struct role_route){.route = {.method = path->method,
                                             .path = path->path,
                                             .right = path->right,
                                             .subject = path->subject,
                                             .help = path->help,
                                             .parameters = path->parameters,
                                             .handle = ask_role,
                                             .example = path->example,
                                             .answer = path->answer},
                                   .role = hm_name_of(name),
                                   .number = path->number};
        HM_APPEND(list->items, list->count) = &own->route;
    }
}

const struct hm_http_route *const *hm_http_role_routes(const struct hm_conf_node *root, bool consul,
                                                       struct hm_buf *complaints)
{
    HM_LOCAL(hm_loader, loader);
    struct list list = {0};
    for (size_t i = 0; hm_http_routes_own[i]; i++) {
        HM_APPEND(list.items, list.count) = hm_http_routes_own[i];
    }
    static const struct hm_http_route *const tables[] = {
        hm_http_consul_reads, hm_http_consul_agent, hm_http_consul_checks, hm_http_consul_keys};
    for (size_t i = 0; consul && i < HM_COUNT(tables); i++) {
        for (const struct hm_http_route *route = tables[i]; route->method; route++) {
            HM_APPEND(list.items, list.count) = route;
        }
    }
    for (const struct hm_conf_node *at = root ? hm_conf_first(root, "modules") : NULL; at;
         at = at->next) {
        hm_loader_add_path(&loader, at->text);
    }
    hm_loader_add_defaults(&loader);
    HM_AUTO(hm_module_names_fini) struct hm_module_names names = hm_loader_names(&loader);
    HM_EACH(names.items, names.count, name) {
        add_module(&list, &loader, *name, complaints);
    }
    HM_APPEND(list.items, list.count) = NULL;
    return list.items;
}

void hm_http_role_routes_free(const struct hm_http_route *const *routes)
{
    if (!routes || routes == hm_http_routes_own) {
        return;
    }
    for (size_t i = 0; routes[i]; i++) {
        if (routes[i]->handle == ask_role) {
            hm_free((void *)routes[i]);
        }
    }
    hm_free((void *)routes);
}
