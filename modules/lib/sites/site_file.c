#include "modules/lib/sites/site_file.h"

#include "core/conf/networks.h"
#include "core/conf/parser.h"
#include "core/conf/quoting.h"
#include "core/output/json.h"

#include <ctype.h>

/* ---- schema ---- */

static const struct hm_conf_key route_keys[] = {
    {"prefix", HM_CONF_TEXT, .required = true, .help = "path prefix, such as /api"},
    {"service", HM_CONF_SERVICE, .absent = "the route only controls access to its prefix",
     .help = "service that receives the requests for the prefix"},
    {"strip", HM_CONF_FLAG, .fallback = "false", .help = "remove the prefix from the path"},
    {"allow", HM_CONF_TEXT, HM_CONF_LIST, .required = true,
     .help = "clients of the site that may use the route: any, none, or a list of addresses, CIDR "
             "prefixes and the keyword private"},
};
static const struct hm_conf_schema route_schema = {route_keys, HM_COUNT(route_keys), "A route."};

static const struct hm_conf_key site_keys[] = {
    {"name", HM_CONF_DOMAIN, .unit = "wildcard", .required = true,
     .help = "virtual host, which may be a wildcard"},
    {"service", HM_CONF_SERVICE, .required = true,
     .help = "service that receives the requests that match no route"},
    {"allow", HM_CONF_TEXT, HM_CONF_LIST, .required = true,
     .help = "clients that may use the site: any, none, or a list of addresses, CIDR prefixes and "
             "the keyword private"},
    {"exclusive", HM_CONF_SERVICE, HM_CONF_LIST,
     .help = "services that only declared sites can publish; required if the site or a route has "
             "an allowlist, and may be empty"},
    {"redirects", HM_CONF_DOMAIN, HM_CONF_LIST, .unit = "wildcard",
     .help = "further names, which redirect to the site"},
    {"routes", HM_CONF_MAP, HM_CONF_LIST, .child = &route_schema,
     .help = "paths with their own service or allowlist"},
};
const struct hm_conf_schema hm_site_schema = {site_keys, HM_COUNT(site_keys), "A site."};

static const struct hm_conf_key file_keys[] = {
    {"sites", HM_CONF_MAP, HM_CONF_LIST, .child = &hm_site_schema, .help = "the declared sites"},
};
const struct hm_conf_schema hm_site_file_schema = {file_keys, HM_COUNT(file_keys),
                                                   "A file for `hivemind site apply`."};

struct hm_bytes hm_site_spell_allow(struct hm_bytes allow)
{
    return allow.size ? allow : hm_bytes_of_text(HM_SITE_ALLOW_NONE);
}

bool hm_site_restricts_clients(const struct hm_site_declaration *site)
{
    return !hm_site_allow_is_public(site->allow) ||
           HM_FIND(site->routes, site->routes_count, route, !hm_site_allow_is_public(route->allow));
}

/* ---- reading ---- */

struct hm_bytes hm_site_copy_name(struct hm_arena *arena, const char *text)
{
    char *copy = hm_arena_text(arena, text, strlen(text));
    for (char *at = copy; *at; at++) {
        *at = (char)tolower((unsigned char)*at);
    }
    return hm_bytes_of_text(copy);
}

/* `text` may be NULL. */
static struct hm_name read_service(const char *text)
{
    struct hm_name name = hm_name_of(text ? text : "");
    return hm_name_lower(&name);
}

static struct hm_bytes read_allow(struct hm_arena *arena, const struct hm_conf_node *map,
                                  struct hm_conf_errors *errors)
{
    HM_LOCAL(hm_buf, list);
    const struct hm_conf_node *first = hm_conf_first(map, "allow");
    if (!first->next && strcmp(first->text, HM_SITE_ALLOW_NONE) == 0) {
        return hm_bytes_of_text("");
    }
    if (!first->next && strcmp(first->text, HM_ALLOW_ANY) == 0) {
        return hm_bytes_of_text(HM_ALLOW_ANY);
    }
    for (const struct hm_conf_node *item = first; item; item = item->next) {
        if (hm_networks_find(hm_bytes_of_text(item->text), NULL) == HM_MATCH_INVALID_LIST) {
            hm_conf_error(errors, &item->origin,
                          "allow: %s is not a network: use private, an address, or a CIDR prefix "
                          "with all host bits zero, such as 203.0.113.0/24. The values any and "
                          "none cannot be combined with others",
                          HM_QUOTED(item->text));
            continue;
        }
        hm_buf_append_text(&list, list.size ? "," : "");
        hm_buf_append_text(&list, item->text);
    }
    return hm_arena_copy(arena, hm_bytes_of_text(hm_buf_text(&list)));
}

static struct hm_site_declaration read_site(struct hm_arena *arena, const struct hm_conf_node *map,
                                            struct hm_conf_errors *errors)
{
    const struct hm_conf_node *exclusive = hm_conf_get(map, "exclusive");
    const struct hm_conf_node *redirects = hm_conf_get(map, "redirects");
    const struct hm_conf_node *routes = hm_conf_get(map, "routes");
    struct hm_site_declaration site = {
        .name = hm_site_copy_name(arena, hm_conf_text(map, "name")),
        .service = read_service(hm_conf_text(map, "service")),
        .allow = read_allow(arena, map, errors),
        .exclusive = hm_arena_alloc(arena, exclusive->count, sizeof *site.exclusive),
        .redirects = hm_arena_alloc(arena, redirects->count, sizeof *site.redirects),
        .routes = hm_arena_alloc(arena, routes->count, sizeof *site.routes),
    };
    for (const struct hm_conf_node *item = exclusive->first; item; item = item->next) {
        site.exclusive[site.exclusive_count++].name = read_service(item->text);
    }
    for (const struct hm_conf_node *item = redirects->first; item; item = item->next) {
        site.redirects[site.redirects_count++].name = hm_site_copy_name(arena, item->text);
    }
    for (const struct hm_conf_node *item = routes->first; item; item = item->next) {
        site.routes[site.routes_count++] = (struct hm_declared_route){
            .prefix = hm_arena_copy(arena, hm_bytes_of_text(hm_conf_text(item, "prefix"))),
            .service = read_service(hm_conf_text(item, "service")),
            .strip = hm_conf_flag(item, "strip"),
            .allow = read_allow(arena, item, errors),
        };
    }
    return site;
}

/* Returns the value in the site's `map` that has the error. */
static const struct hm_conf_node *locate_error(const struct hm_conf_node *map,
                                               const struct hm_site_error *error)
{
    static const struct {
        const char *list; /* NULL: the key belongs to the site itself */
        const char *key;  /* NULL: the whole item of the list */
    } paths[] = {
        [HM_SITE_FIELD_NAME] = {NULL, "name"},
        [HM_SITE_FIELD_SERVICE] = {NULL, "service"},
        [HM_SITE_FIELD_ALLOW] = {NULL, "allow"},
        [HM_SITE_FIELD_EXCLUSIVE] = {"exclusive", NULL},
        [HM_SITE_FIELD_REDIRECTS] = {"redirects", NULL},
        [HM_SITE_FIELD_ROUTES] = {"routes", NULL},
        [HM_SITE_FIELD_ROUTE_PREFIX] = {"routes", "prefix"},
        [HM_SITE_FIELD_ROUTE_SERVICE] = {"routes", "service"},
        [HM_SITE_FIELD_ROUTE_ALLOW] = {"routes", "allow"},
    };
    HM_ASSERT(error->field < HM_COUNT(paths));
    const char *list = paths[error->field].list, *key = paths[error->field].key;
    const struct hm_conf_node *node = map;
    if (list) {
        node = hm_conf_first(map, list);
        for (uint32_t i = 0; i < error->item; i++) {
            node = node->next;
        }
    }
    return key && hm_conf_is_set(node, key) ? hm_conf_get(node, key) : node;
}

/* `lines` maps each name that the file has used so far to its line. */
static void check_unique(json_t *lines, struct hm_bytes name, const struct hm_conf_node *node,
                         struct hm_conf_errors *errors)
{
    const char *key = (const char *)name.data; /* hm_site_copy_name has terminated the text */
    json_t *first = json_object_get(lines, key);
    if (first) {
        hm_conf_error(errors, &node->origin,
                      "%s is already declared in line %lld: remove one entry", key,
                      (long long)json_integer_value(first));
    } else {
        json_object_set_new(lines, key, json_integer(node->origin.line));
    }
}

static void check_site(const struct hm_site_declaration *site, const struct hm_conf_node *map,
                       json_t *lines, struct hm_conf_errors *errors)
{
    struct hm_site_error error;
    if (!hm_site_declaration_is_valid(site, &error)) {
        const struct hm_conf_node *node = locate_error(map, &error);
        hm_conf_error(errors, &node->origin, "%s: %s", node->key->name, error.message);
        return;
    }
    if (hm_site_restricts_clients(site) && !hm_conf_is_set(map, "exclusive")) {
        hm_conf_error(errors, &map->origin,
                      "%.*s has an allowlist, and so requires the key 'exclusive': list the "
                      "services that no undeclared site may publish, as in 'exclusive: [%s]', or "
                      "write 'exclusive: []'",
                      HM_TEXT(site->name), site->service.text);
    }
    check_unique(lines, site->name, hm_conf_get(map, "name"), errors);
    const struct hm_conf_node *item = hm_conf_first(map, "redirects");
    HM_EACH(site->redirects, site->redirects_count, redirect) {
        check_unique(lines, redirect->name, item, errors);
        item = item->next;
    }
}

bool hm_site_file_read(struct hm_site_file *file, const struct hm_conf_node *root,
                       struct hm_conf_errors *errors)
{
    json_auto_t *lines = json_object();
    const struct hm_conf_node *list = hm_conf_get(root, "sites");
    /* With --prune, an empty file from a failed generator would delete every site. */
    if (!hm_conf_is_set(root, "sites")) {
        hm_conf_error(errors, &root->origin,
                      "the key 'sites' is missing: to declare no site, use an empty list");
    }
    file->lines = hm_arena_alloc(&file->arena, list->count, sizeof *file->lines);
    for (const struct hm_conf_node *map = list->first; map; map = map->next) {
        struct hm_site_declaration site = read_site(&file->arena, map, errors);
        check_site(&site, map, lines, errors);
        hm_site_declaration_sort(&site);
        file->lines[file->count] = map->origin.line;
        HM_APPEND(file->sites, file->count) = site;
    }
    return errors->count == 0;
}

bool hm_site_file_parse(struct hm_site_file *file, const char *name, struct hm_bytes text,
                        struct hm_conf_errors *errors)
{
    struct hm_conf *conf = hm_conf_new(&hm_site_file_schema, HM_CONF_STRICT);
    hm_conf_add(conf, name, text, errors);
    bool is_valid = hm_conf_finish(conf, errors) == HM_OK &&
                    hm_site_file_read(file, hm_conf_root(conf), errors);
    hm_conf_free(conf);
    return is_valid;
}

void hm_site_file_fini(struct hm_site_file *file)
{
    hm_free(file->sites);
    hm_arena_fini(&file->arena);
    *file = (struct hm_site_file){0};
}

/* ---- JSON ---- */

static json_t *list_networks(struct hm_bytes allow)
{
    json_t *list = json_array();
    struct hm_bytes rest = hm_site_spell_allow(allow);
    while (rest.size) {
        json_array_append_new(list, hm_json_text(hm_networks_take_item(&rest)));
    }
    return list;
}

static json_t *describe_route(const struct hm_declared_route *route)
{
    json_t *json = json_pack("{s:o}", "prefix", hm_json_text(route->prefix));
    if (route->service.size) {
        json_object_set_new(json, "service", hm_json_name(&route->service));
    }
    json_object_set_new(json, "strip", json_boolean(route->strip));
    json_object_set_new(json, "allow", list_networks(route->allow));
    return json;
}

json_t *hm_site_to_json(const struct hm_site_declaration *site)
{
    json_t *exclusive = json_array(), *redirects = json_array(), *routes = json_array();
    HM_EACH(site->exclusive, site->exclusive_count, service) {
        json_array_append_new(exclusive, hm_json_name(&service->name));
    }
    HM_EACH(site->redirects, site->redirects_count, redirect) {
        json_array_append_new(redirects, hm_json_text(redirect->name));
    }
    HM_EACH(site->routes, site->routes_count, route) {
        json_array_append_new(routes, describe_route(route));
    }
    return json_pack("{s:o, s:o, s:o, s:o, s:o, s:o}", "name", hm_json_text(site->name), "service",
                     hm_json_name(&site->service), "allow", list_networks(site->allow), "exclusive",
                     exclusive, "redirects", redirects, "routes", routes);
}

json_t *hm_site_file_to_json(const struct hm_site_file *file)
{
    json_t *sites = json_array();
    HM_EACH(file->sites, file->count, site) {
        json_array_append_new(sites, hm_site_to_json(site));
    }
    return json_pack("{s:o}", "sites", sites);
}

/* ---- YAML ---- */

static void put_scalar(struct hm_buf *out, const char *before, struct hm_bytes value)
{
    HM_LOCAL(hm_buf, copy);
    hm_buf_set(&copy, value);
    hm_conf_put_between(out, HM_CONF_YAML, before, hm_buf_text(&copy), "");
}

static void put_allow(struct hm_buf *out, struct hm_bytes allow)
{
    if (allow.size == 0 || hm_site_allow_is_public(allow)) {
        put_scalar(out, "allow: ", hm_site_spell_allow(allow));
        return;
    }
    put_scalar(out, "allow: [", hm_networks_take_item(&allow));
    while (allow.size) {
        put_scalar(out, ", ", hm_networks_take_item(&allow));
    }
    hm_buf_append_text(out, "]");
}

static void put_route(struct hm_buf *out, const struct hm_declared_route *route)
{
    put_scalar(out, "      - {prefix: ", route->prefix);
    if (route->service.size) {
        put_scalar(out, ", service: ", hm_name_bytes(&route->service));
    }
    hm_buf_append_text(out, route->strip ? ", strip: true, " : ", ");
    put_allow(out, route->allow);
    hm_buf_append_text(out, "}\n");
}

static void put_site(struct hm_buf *out, const struct hm_site_declaration *site)
{
    put_scalar(out, "  - name: ", site->name);
    put_scalar(out, "\n    service: ", hm_name_bytes(&site->service));
    hm_buf_append_text(out, "\n    ");
    put_allow(out, site->allow);
    hm_buf_append_text(out, "\n");
    if (site->exclusive_count || hm_site_restricts_clients(site)) {
        hm_buf_append_text(out, "    exclusive: [");
        for (uint32_t i = 0; i < site->exclusive_count; i++) {
            put_scalar(out, i ? ", " : "", hm_name_bytes(&site->exclusive[i].name));
        }
        hm_buf_append_text(out, "]\n");
    }
    if (site->redirects_count) {
        hm_buf_append_text(out, "    redirects: [");
        for (uint32_t i = 0; i < site->redirects_count; i++) {
            put_scalar(out, i ? ", " : "", site->redirects[i].name);
        }
        hm_buf_append_text(out, "]\n");
    }
    if (site->routes_count) {
        hm_buf_append_text(out, "    routes:\n");
    }
    HM_EACH(site->routes, site->routes_count, route) {
        put_route(out, route);
    }
}

void hm_site_file_write(const struct hm_site_file *file, struct hm_buf *out)
{
    hm_buf_append_text(out, file->count ? "sites:\n" : "sites: []\n");
    HM_EACH(file->sites, file->count, site) {
        put_site(out, site);
    }
}
