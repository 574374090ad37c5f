#include "modules/roles/http/all_routes.h"

#include "core/base/release.h"
#include "core/plugin_host/loading/module_loader.h"
#include "modules/roles/http/server/module_route.h"

struct list {
    const struct hm_http_route **items;
    size_t count;
};

static void add_module(struct list *list, const struct hm_loader *loader, const char *name,
                       struct hm_buf *complaints)
{
    for (const struct hm_http_path *path = hm_loader_http_paths(loader, name, complaints);
         path && path->method; path++) {
        HM_LOCAL(hm_buf, fault); /* already in `complaints` */
        if (!hm_loader_check_http_path(path, name, &fault)) {
            continue;
        }
        HM_APPEND(list->items, list->count) = hm_http_module_route_new(name, path);
    }
}

static void add_search_paths(struct hm_loader *loader, const struct hm_conf_node *root)
{
    for (const struct hm_conf_node *at = root ? hm_conf_first(root, "modules") : NULL; at;
         at = at->next) {
        hm_loader_add_path(loader, at->text);
    }
    hm_loader_add_defaults(loader);
}

bool hm_http_extension_is_installed(const struct hm_conf_node *root)
{
    HM_LOCAL(hm_loader, loader);
    add_search_paths(&loader, root);
    return hm_loader_is_installed(&loader, HM_HTTP_EXTENSION);
}

const struct hm_http_extension *hm_http_extension_load(const struct hm_conf_node *root,
                                                       struct hm_buf *why)
{
    HM_LOCAL(hm_loader, loader);
    add_search_paths(&loader, root);
    const struct hm_http_extension *extension =
        hm_loader_http_extension(&loader, HM_HTTP_EXTENSION, why);
    if (extension && strcmp(extension->release, HM_VERSION) != 0) {
        hm_buf_printf(why, "module " HM_HTTP_EXTENSION " is from release %s, not " HM_VERSION,
                      extension->release);
        return NULL;
    }
    if (!extension && why->size == 0) {
        hm_buf_append_text(why, "module " HM_HTTP_EXTENSION " is not installed");
    }
    return extension;
}

void hm_http_load_control_sides(const struct hm_conf_node *root, struct hm_control_sides *out)
{
    HM_LOCAL(hm_loader, loader);
    HM_LOCAL(hm_buf, complaints);
    add_search_paths(&loader, root);
    hm_loader_control_sides(&loader, out, &complaints);
}

const struct hm_http_route *const *hm_http_role_routes(const struct hm_conf_node *root,
                                                       const struct hm_http_extension *extension,
                                                       struct hm_buf *complaints)
{
    HM_LOCAL(hm_loader, loader);
    struct list list = {0};
    for (size_t i = 0; hm_http_routes_builtin[i]; i++) {
        HM_APPEND(list.items, list.count) = hm_http_routes_builtin[i];
    }
    for (size_t i = 0; extension && extension->tables[i]; i++) {
        for (const struct hm_http_route *route = extension->tables[i]; route->method; route++) {
            HM_APPEND(list.items, list.count) = route;
        }
    }
    add_search_paths(&loader, root);
    HM_AUTO(hm_module_names_fini) struct hm_module_names names = hm_loader_names(&loader);
    HM_EACH(names.items, names.count, name) {
        add_module(&list, &loader, *name, complaints);
    }
    HM_APPEND(list.items, list.count) = NULL;
    return list.items;
}

void hm_http_role_routes_free(const struct hm_http_route *const *routes)
{
    if (!routes) {
        return;
    }
    for (size_t i = 0; routes[i]; i++) {
        if (routes[i]->handle == hm_http_module_route_serve) {
            hm_free((void *)routes[i]);
        }
    }
    hm_free((void *)routes);
}
