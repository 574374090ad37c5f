#include "modules/http/all_routes.h"

#include "core/base/memory.h"
#include "core/cli/module_loader.h"
#include "modules/http/consul_catalog.h"
#include "modules/http/module_route.h"

#include <stdlib.h>

struct list {
    const struct hm_http_route **items;
    size_t count;
};

static void add_module(struct list *list, const struct hm_loader *loader, const char *name,
                       struct hm_buf *complaints)
{
    for (const struct hm_http_path *path = hm_loader_http_paths(loader, name, complaints);
         path && path->method; path++) {
        if (!hm_loader_is_below(path->path, name)) {
            continue;
        }
        HM_APPEND(list->items, list->count) = hm_http_module_route_new(name, path);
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
        if (routes[i]->handle == hm_http_module_route_serve) {
            hm_free((void *)routes[i]);
        }
    }
    hm_free((void *)routes);
}
