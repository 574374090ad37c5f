#include "modules/sites/site_file/site_file.h"

#include "core/base/hash.h"
#include "core/base/typed_text.h"
#include "core/conf/networks.h"
#include "core/conf/parser.h"
#include "core/conf/value.h"
#include "core/plugin_host/output/json.h"
#include "core/sites/site_access.h"
#include "modules/sites/site_file/option_keys.h"

#include <ctype.h>

/* ---- schema ---- */

#define SCHEMA_ROW(id, name, schema, ...) {name, HM_SITE_KEY_SCHEMA schema},

static const struct hm_conf_key route_keys[] = {
    {"prefix", HM_CONF_TEXT, .required = true, .help = "path prefix, such as /api"},
    {"service", HM_CONF_SERVICE, .absent = "the route selects no backend",
     .help = "service that receives the requests for the prefix"},
    {"strip", HM_CONF_FLAG, .fallback = "false", .help = "remove the prefix from the path"},
    {"allow", HM_CONF_TEXT, HM_CONF_LIST, .absent = "the route changes no allowlist",
     .help = "clients of the site that may use the route: any, none, or a list of addresses, CIDR "
             "prefixes and the keyword private"},
    {"redirect", HM_CONF_TEXT, .min = 1, .absent = "the route does not redirect",
     .help = "path or URL that replaces the prefix in a redirect with status 308"},
#define HM_SITE_KEY SCHEMA_ROW
#define HM_SITE_ONLY_KEY(...)
#define HM_SITE_FORM(...)
#include "core/sites/site_keys.def"
};
static const struct hm_conf_schema route_schema = {route_keys, HM_COUNT(route_keys), "A route."};

static const struct hm_conf_key site_keys[] = {
    {"name", HM_CONF_DOMAIN, .unit = "wildcard", .required = true,
     .help = "virtual host, which may be a wildcard"},
    {"service", HM_CONF_SERVICE, .one_of = "backend", .required = true,
     .help = "service that receives the requests that match no route"},
    {"allow", HM_CONF_TEXT, HM_CONF_LIST,
     .help = "clients that may use the site: any, none, or a list of addresses, CIDR prefixes and "
             "the keyword private; required with `service`"},
    {"redirects", HM_CONF_DOMAIN, HM_CONF_LIST, .unit = "wildcard",
     .help = "further names, which redirect to the site"},
    {"routes", HM_CONF_MAP, HM_CONF_LIST, .child = &route_schema,
     .help = "paths with their own service, allowlist or options"},
#define HM_SITE_KEY      SCHEMA_ROW
#define HM_SITE_ONLY_KEY SCHEMA_ROW
#define HM_SITE_FORM(...)
#include "core/sites/site_keys.def"
};
const struct hm_conf_schema hm_site_schema = {site_keys, HM_COUNT(site_keys), "A site."};

static const struct hm_conf_key file_keys[] = {
    {"sites", HM_CONF_MAP, HM_CONF_LIST, .child = &hm_site_schema, .help = "the declared sites"},
};
const struct hm_conf_schema hm_site_file_schema = {file_keys, HM_COUNT(file_keys),
                                                   "A file for `hivemind site apply`."};

bool hm_site_restricts_clients(const struct hm_site_declaration *site)
{
    return !hm_site_allow_is_public(site->allow) || hm_site_has_login(site) ||
           HM_FIND(site->routes, site->routes_count, route, hm_site_route_has_allowlist(route));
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
    if (!first) {
        hm_conf_error(errors, &hm_conf_get(map, "allow")->origin,
                      "allow is empty: write any, none, or a list of networks");
        return hm_bytes_of_text("");
    }
    if (!first->next && strcmp(first->text, HM_SITE_ALLOW_NONE) == 0) {
        return hm_bytes_of_text("");
    }
    if (!first->next && strcmp(first->text, HM_ALLOW_ANY) == 0) {
        return hm_bytes_of_text(HM_ALLOW_ANY);
    }
    for (const struct hm_conf_node *item = first; item; item = item->next) {
        struct hm_addr network;
        int64_t bits;
        if (hm_conf_read_prefix(item->text, &network, &bits) && bits == 0) {
            hm_conf_error(errors, &item->origin,
                          "allow: %s admits every IPv%u client; write `allow: any`",
                          HM_QUOTED(item->text), network.family);
            continue;
        }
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

static struct hm_bytes read_site_allow(struct hm_arena *arena, const struct hm_conf_node *map,
                                       struct hm_conf_errors *errors)
{
    if (hm_conf_is_set(map, "allow")) {
        return read_allow(arena, map, errors);
    }
    if (!hm_conf_is_set(map, "redirect")) {
        hm_conf_error(errors, &map->origin, "this entry of 'sites' needs the key 'allow' (%s)",
                      hm_conf_row(&hm_site_schema, "allow")->help);
    }
    return hm_bytes_of_text(HM_ALLOW_ANY);
}

/* A pasted no-break space would leave the intended path without the rules of the route. */
static struct hm_bytes read_prefix(struct hm_arena *arena, const struct hm_conf_node *route,
                                   struct hm_conf_errors *errors)
{
    const struct hm_conf_node *node = hm_conf_get(route, "prefix");
    const struct hm_bytes prefix = hm_bytes_of_text(hm_conf_text(route, "prefix"));
    HM_LOCAL(hm_buf, cleaned);
    hm_typed_text_clean_line(prefix, &cleaned);
    if (!hm_bytes_equal(prefix, hm_buf_view(&cleaned))) {
        hm_conf_error(errors, &node->origin,
                      "prefix: found an invisible character, such as a final no-break space: "
                      "delete the character");
    }
    return hm_arena_copy(arena, prefix);
}

static struct hm_site_declaration read_site(struct hm_arena *arena, const struct hm_conf_node *map,
                                            struct hm_conf_errors *errors)
{
    const struct hm_conf_node *redirects = hm_conf_get(map, "redirects");
    const struct hm_conf_node *routes = hm_conf_get(map, "routes");
    const char *service = hm_conf_text(map, "service");
    struct hm_site_declaration site = {
        .name = hm_site_copy_name(arena, hm_conf_text(map, "name")),
        .service = read_service(service ? service : HM_SITE_NO_SERVICE),
        .allow = read_site_allow(arena, map, errors),
        .redirects = hm_arena_alloc(arena, redirects->count, sizeof *site.redirects),
        .routes = hm_arena_alloc(arena, routes->count, sizeof *site.routes),
        .options = hm_site_options_read(map, false, arena, errors),
    };
    for (const struct hm_conf_node *item = redirects->first; item; item = item->next) {
        site.redirects[site.redirects_count++].name = hm_site_copy_name(arena, item->text);
    }
    for (const struct hm_conf_node *item = routes->first; item; item = item->next) {
        bool has_allow = hm_conf_is_set(item, "allow");
        const char *redirect = hm_conf_text(item, "redirect");
        site.routes[site.routes_count++] = (struct hm_declared_route){
            .prefix = read_prefix(arena, item, errors),
            .service = read_service(hm_conf_text(item, "service")),
            .strip = hm_conf_flag(item, "strip"),
            .allow = has_allow ? read_allow(arena, item, errors) : hm_bytes_of_text(""),
            .omits_allow = !has_allow,
            .redirect = hm_arena_copy(arena, hm_bytes_of_text(redirect ? redirect : "")),
            .options = hm_site_options_read(item, true, arena, errors),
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
        [HM_SITE_FIELD_REDIRECTS] = {"redirects", NULL},
        [HM_SITE_FIELD_ROUTES] = {"routes", NULL},
        [HM_SITE_FIELD_ROUTE_PREFIX] = {"routes", "prefix"},
        [HM_SITE_FIELD_ROUTE_SERVICE] = {"routes", "service"},
        [HM_SITE_FIELD_ROUTE_ALLOW] = {"routes", "allow"},
        [HM_SITE_FIELD_ROUTE_REDIRECT] = {"routes", "redirect"},
        [HM_SITE_FIELD_OPTIONS] = {NULL, NULL},
        [HM_SITE_FIELD_ROUTE_OPTIONS] = {"routes", NULL},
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
    if (error->field == HM_SITE_FIELD_OPTIONS || error->field == HM_SITE_FIELD_ROUTE_OPTIONS) {
        return hm_site_options_locate(node, error->option, error->option_item);
    }
    return key && hm_conf_is_set(node, key) ? hm_conf_get(node, key) : node;
}

const struct hm_site_place *hm_site_file_find_place(const struct hm_site_file *file,
                                                    struct hm_bytes name)
{
    uint32_t slot = HM_INDEX_FIND(&file->by_name, hm_hash(0, name), at,
                                  hm_bytes_equal(file->places[at].name, name));
    return slot == HM_INDEX_END ? NULL : &file->places[slot];
}

static void check_unique(struct hm_site_file *file, struct hm_bytes name,
                         const struct hm_conf_node *node, struct hm_conf_errors *errors)
{
    const struct hm_site_place *first = hm_site_file_find_place(file, name);
    if (first) {
        hm_conf_error(errors, &node->origin, "%.*s is already declared in %s:%u: remove one entry",
                      HM_TEXT(name), first->file, first->line);
        return;
    }
    const char *path = hm_arena_text(&file->arena, node->origin.file, strlen(node->origin.file));
    hm_index_add(&file->by_name, hm_hash(0, name), (uint32_t)file->place_count);
    HM_APPEND(file->places, file->place_count) =
        (struct hm_site_place){name, path, node->origin.line, file->count};
}

/* Rule 5 applies only to files, because the cluster may have stored such routes in release 1.3. */
static void check_aliases(const struct hm_site_declaration *site, const struct hm_conf_node *map,
                          struct hm_conf_errors *errors)
{
    const struct hm_declared_route *earlier;
    const struct hm_declared_route *route = hm_site_find_conflicting_alias(site, &earlier);
    if (!route) {
        return;
    }
    const struct hm_site_error place = {HM_SITE_FIELD_ROUTES, (uint32_t)(route - site->routes)};
    hm_conf_error(errors, &locate_error(map, &place)->origin,
                  "%.*s and %.*s both have `strip`, so they lead to the same pages of %s: give "
                  "both routes the same `allow`, or remove one `strip`",
                  HM_TEXT(earlier->prefix), HM_TEXT(route->prefix), route->service.text);
}

static void check_site(const struct hm_site_declaration *site, const struct hm_conf_node *map,
                       struct hm_site_file *file, struct hm_conf_errors *errors)
{
    struct hm_site_error error;
    if (!hm_site_declaration_is_valid(site, &error)) {
        const struct hm_conf_node *node = locate_error(map, &error);
        hm_conf_error(errors, &node->origin, "%s: %s", node->key->name, error.message);
        return;
    }
    check_aliases(site, map, errors);
    check_unique(file, site->name, hm_conf_get(map, "name"), errors);
    const struct hm_conf_node *item = hm_conf_first(map, "redirects");
    HM_EACH(site->redirects, site->redirects_count, redirect) {
        check_unique(file, redirect->name, item, errors);
        item = item->next;
    }
}

bool hm_site_file_read(struct hm_site_file *file, const struct hm_conf_node *root,
                       struct hm_conf_errors *errors)
{
    const struct hm_conf_node *list = hm_conf_get(root, "sites");
    /* With --prune, a truncated file from a failed generator would delete every site. */
    if (!hm_conf_is_set(root, "sites")) {
        hm_conf_error(errors, &root->origin,
                      "the key 'sites' is missing: to declare no site, write `sites: []`");
    } else if (hm_conf_list_is_null(list)) {
        hm_conf_error(errors, &list->origin,
                      "the key 'sites' has no value: to declare no site, write `sites: []`");
    }
    for (const struct hm_conf_node *map = list->first; map; map = map->next) {
        struct hm_site_declaration site = read_site(&file->arena, map, errors);
        check_site(&site, map, file, errors);
        hm_site_declaration_sort(&site);
        HM_APPEND(file->sites, file->count) = site;
    }
    return errors->count == 0;
}

bool hm_site_file_parse(struct hm_site_file *file, const char *name, struct hm_bytes text,
                        struct hm_conf_errors *errors)
{
    struct hm_conf *conf = hm_conf_new(&hm_site_file_schema, HM_CONF_STRICT);
    hm_conf_allow_aliases(conf);
    hm_conf_add(conf, name, text, errors);
    bool is_valid = hm_conf_finish(conf, errors) == HM_OK &&
                    hm_site_file_read(file, hm_conf_root(conf), errors);
    hm_conf_free(conf);
    return is_valid;
}

void hm_site_file_fini(struct hm_site_file *file)
{
    hm_free(file->sites);
    hm_free(file->places);
    hm_index_fini(&file->by_name);
    hm_arena_fini(&file->arena);
    *file = (struct hm_site_file){0};
}

/* ---- JSON ---- */

json_t *hm_site_allow_to_json(struct hm_bytes allow)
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
    if (!route->omits_allow) {
        json_object_set_new(json, "allow", hm_site_allow_to_json(route->allow));
    }
    if (route->redirect.size) {
        json_object_set_new(json, "redirect", hm_json_text(route->redirect));
    }
    hm_site_options_to_json(&route->options, json);
    return json;
}

json_t *hm_site_to_json(const struct hm_site_declaration *site)
{
    json_t *redirects = json_array(), *routes = json_array();
    HM_EACH(site->redirects, site->redirects_count, redirect) {
        json_array_append_new(redirects, hm_json_text(redirect->name));
    }
    HM_EACH(site->routes, site->routes_count, route) {
        json_array_append_new(routes, describe_route(route));
    }
    json_t *json =
        json_pack("{s:o, s:o, s:o, s:o, s:o}", "name", hm_json_text(site->name), "service",
                  hm_json_name(&site->service), "allow", hm_site_allow_to_json(site->allow),
                  "redirects", redirects, "routes", routes);
    if (hm_site_only_redirects(site)) {
        json_object_del(json, "service");
    }
    hm_site_options_to_json(&site->options, json);
    return json;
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

void hm_site_write_allow(struct hm_bytes allow, struct hm_buf *out)
{
    if (allow.size == 0 || hm_site_allow_is_public(allow)) {
        hm_site_write_scalar(out, "allow: ", hm_site_spell_allow(allow));
        return;
    }
    hm_site_write_scalar(out, "allow: [", hm_networks_take_item(&allow));
    while (allow.size) {
        hm_site_write_scalar(out, ", ", hm_networks_take_item(&allow));
    }
    hm_buf_append_text(out, "]");
}

void hm_site_write_route(const struct hm_declared_route *route, struct hm_buf *out)
{
    hm_site_write_scalar(out, "{prefix: ", route->prefix);
    if (route->service.size) {
        hm_site_write_scalar(out, ", service: ", hm_name_bytes(&route->service));
    }
    if (route->strip) {
        hm_buf_append_text(out, ", strip: true");
    }
    if (!route->omits_allow) {
        hm_buf_append_text(out, ", ");
        hm_site_write_allow(route->allow, out);
    }
    if (route->redirect.size) {
        hm_site_write_scalar(out, ", redirect: ", route->redirect);
    }
    hm_site_options_write(&route->options, ", ", out);
    hm_buf_append_text(out, "}");
}

static void put_site(struct hm_buf *out, const struct hm_site_declaration *site)
{
    hm_site_write_scalar(out, "  - name: ", site->name);
    if (!hm_site_only_redirects(site)) {
        hm_site_write_scalar(out, "\n    service: ", hm_name_bytes(&site->service));
        hm_buf_append_text(out, "\n    ");
        hm_site_write_allow(site->allow, out);
    }
    hm_site_options_write(&site->options, "\n    ", out);
    hm_buf_append_text(out, "\n");
    if (site->redirects_count) {
        hm_buf_append_text(out, "    redirects: [");
        for (uint32_t i = 0; i < site->redirects_count; i++) {
            hm_site_write_scalar(out, i ? ", " : "", site->redirects[i].name);
        }
        hm_buf_append_text(out, "]\n");
    }
    if (site->routes_count) {
        hm_buf_append_text(out, "    routes:\n");
    }
    HM_EACH(site->routes, site->routes_count, route) {
        hm_buf_append_text(out, "      - ");
        hm_site_write_route(route, out);
        hm_buf_append_text(out, "\n");
    }
}

void hm_site_file_write(const struct hm_site_file *file, struct hm_buf *out)
{
    hm_buf_append_text(out, file->count ? "sites:\n" : "sites: []\n");
    HM_EACH(file->sites, file->count, site) {
        put_site(out, site);
    }
}
