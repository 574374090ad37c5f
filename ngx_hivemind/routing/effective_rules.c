#include "ngx_hivemind/routing/effective_rules.h"

#include "core/service/site_access.h"
#include "ngx_hivemind/routing/stripped_routes.h"

#include <string.h>

/* Limits the work for one site: the number of paths that are examined below routes with `strip`. */
#define ALIASES_MAX 256u

struct conversion {
    const struct hm_table *table;
    struct hm_arena *arena;
    struct hm_site site;
    struct hm_site other; /* the cache for all other lookups */
    struct hm_application_cache applications;
    struct hm_site_declaration *out;
    size_t alias_count;
    bool is_too_large;
};

/* ---- allowlists ---- */

/* Each of these functions reduces `allow`, which has the format of the field in a declaration. */

static void apply_allowlists(const struct hm_site *entry, struct hm_buf *allow)
{
    struct hm_bytes list;
    for (size_t cursor = 0; hm_site_next_allowlist(entry, &cursor, &list);) {
        hm_site_allow_restrict(allow, list);
    }
}

static const struct hm_site *find_service(struct conversion *conversion, struct hm_bytes service)
{
    return hm_site_find(conversion->table, HM_ROUTE_SERVICE, service, &conversion->other);
}

static void apply_target(struct conversion *conversion, struct hm_bytes service,
                         struct hm_buf *allow)
{
    const struct hm_site *target = find_service(conversion, service);
    if (target->status != HM_OK || target->is_exclusive) {
        hm_buf_clear(allow);
    }
    apply_allowlists(target, allow);
}

static void apply_guard(struct conversion *conversion, const struct hm_guard *guard,
                        struct hm_buf *allow)
{
    const struct hm_site *target = find_service(conversion, guard->route.service);
    if (target->status != HM_OK && guard->is_restricted) {
        hm_buf_clear(allow);
    }
    apply_allowlists(target, allow);
}

static void apply_stripped_routes(struct conversion *conversion,
                                  const struct hm_stripped_request *request, struct hm_buf *allow)
{
    struct hm_name service;
    for (size_t cursor = 0; hm_stripped_request_next_guard(request, &cursor, &service);) {
        apply_target(conversion, hm_name_bytes(&service), allow);
    }
}

/* ---- routes ---- */

/* Returns the route with this prefix, after adding a public route if there is none. Returns NULL
 * if the site has too many routes. */
static struct hm_declared_route *obtain_route(struct conversion *conversion, struct hm_bytes prefix)
{
    struct hm_site_declaration *out = conversion->out;
    struct hm_declared_route *route =
        HM_FIND(out->routes, out->routes_count, one, hm_bytes_equal(one->prefix, prefix));
    if (route) {
        return route;
    }
    if (out->routes_count == HM_SITE_ROUTES_MAX) {
        conversion->is_too_large = true;
        return NULL;
    }
    route = &out->routes[out->routes_count++];
    route->prefix = hm_arena_copy(conversion->arena, prefix);
    route->allow = hm_bytes_of_text(HM_ALLOW_ANY);
    return route;
}

static void restrict_prefix(struct conversion *conversion, struct hm_bytes prefix,
                            struct hm_buf *allow)
{
    if (hm_site_allow_is_public(hm_buf_view(allow))) {
        return;
    }
    struct hm_declared_route *route = obtain_route(conversion, prefix);
    if (route) {
        hm_site_allow_restrict(allow, route->allow);
        route->allow = hm_arena_copy(conversion->arena, hm_buf_view(allow));
    }
}

static void add_route(struct conversion *conversion, const struct hm_path_route *tagged)
{
    struct hm_declared_route *route = obtain_route(conversion, tagged->prefix);
    struct hm_name service;
    if (!route) {
        return;
    }
    route->strip = hm_site_strips(&conversion->site, tagged->prefix);
    route->service = conversion->out->service;
    if (hm_site_route_service(&conversion->site, tagged, &service)) {
        HM_LOCAL(hm_buf, allow);
        route->service = hm_name_lower(&service);
        hm_buf_append_text(&allow, HM_ALLOW_ANY);
        apply_target(conversion, tagged->service, &allow);
        restrict_prefix(conversion, tagged->prefix, &allow);
    }
}

static void add_guard(struct conversion *conversion, const struct hm_guard *guard)
{
    HM_LOCAL(hm_buf, allow);
    hm_buf_append_text(&allow, HM_ALLOW_ANY);
    apply_guard(conversion, guard, &allow);
    restrict_prefix(conversion, guard->route.prefix, &allow);
}

/* ---- the aliases that `strip` creates ---- */

/* A path below a route with `strip`, and the clients that pass the check of its remainder. */
struct alias {
    struct hm_buf path;
    struct hm_buf allow;   /* with the tags */
    struct hm_buf implied; /* in a declaration, where only the names of the services count */
};

static void alias_fini(struct alias *alias)
{
    hm_buf_fini(&alias->path);
    hm_buf_fini(&alias->allow);
    hm_buf_fini(&alias->implied);
}

/* Fills the zeroed `out` for the path that `route` forwards as `path`. Returns false if another
 * route receives that path, or if the limit of work is reached. */
static bool examine_alias(struct conversion *conversion, const struct hm_path_route *route,
                          struct hm_bytes path, struct alias *out)
{
    struct hm_site *site = &conversion->site;
    if (++conversion->alias_count > ALIASES_MAX) {
        conversion->is_too_large = true;
        return false;
    }
    hm_buf_printf(&out->path, "%.*s%.*s", HM_TEXT(route->prefix), HM_TEXT(path));
    if (!hm_bytes_equal(hm_site_match_route(site, hm_buf_view(&out->path)).prefix, route->prefix)) {
        return false;
    }
    HM_AUTO_FREE uint8_t *buffer = hm_alloc(path.size + 2, 1);
    const struct hm_stripped_request request = {
        .table = conversion->table,
        .cache = &conversion->applications,
        .site = site,
        .route = *route,
        .path = hm_request_path_parse(path.size ? path : hm_bytes_of_text("/"), buffer)};
    hm_buf_append_text(&out->implied, HM_ALLOW_ANY);
    site->is_declared = true;
    apply_stripped_routes(conversion, &request, &out->implied);
    site->is_declared = false;

    hm_buf_append_text(&out->allow, HM_ALLOW_ANY);
    apply_stripped_routes(conversion, &request, &out->allow);
    struct hm_guard guard;
    for (size_t cursor = 0; hm_site_next_guard(site, &cursor, &guard);) {
        if (hm_stripped_request_is_guarded(&request, &guard)) {
            apply_guard(conversion, &guard, &out->allow);
        }
    }
    return true;
}

/* Restricts the path that `route` forwards as `path`, unless the service names alone imply that
 * restriction. */
static void add_alias(struct conversion *conversion, const struct hm_path_route *route,
                      struct hm_bytes path)
{
    HM_LOCAL(alias, alias);
    if (examine_alias(conversion, route, path, &alias) &&
        !hm_bytes_equal(hm_buf_view(&alias.allow), hm_buf_view(&alias.implied))) {
        restrict_prefix(conversion, hm_buf_view(&alias.path), &alias.allow);
    }
}

/* A backend knows a restricted prefix without the leading segments that some route removes, so
 * every suffix is a candidate. */
static void add_aliases(struct conversion *conversion, struct hm_bytes restricted)
{
    struct hm_path_route route;
    for (size_t cursor = 0; hm_site_next_route(&conversion->site, &cursor, &route);) {
        if (!hm_site_strips(&conversion->site, route.prefix)) {
            continue;
        }
        for (size_t at = 0; at <= restricted.size; at++) {
            if (at == restricted.size || restricted.data[at] == '/') {
                add_alias(conversion, &route,
                          (struct hm_bytes){restricted.data + at, restricted.size - at});
            }
        }
    }
}

/* ---- the exemptions below those aliases ---- */

/* Returns true if the declaration admits the same clients to the alias as the tags. `literal` is
 * the declaration without any aliases. */
static bool is_exact(const struct conversion *conversion, const struct hm_site_declaration *literal,
                     const struct alias *alias)
{
    HM_LOCAL(hm_buf, tagged);
    HM_LOCAL(hm_buf, declared);
    hm_site_find_clients(literal, hm_buf_view(&alias->path), &tagged);
    hm_site_allow_restrict(&tagged, hm_buf_view(&alias->allow));
    hm_site_find_clients(conversion->out, hm_buf_view(&alias->path), &declared);
    hm_site_allow_restrict(&declared, hm_buf_view(&alias->implied));
    return hm_site_allow_equal(hm_buf_view(&tagged), hm_buf_view(&declared));
}

/* A route that sends a path to a service also exempts the aliases of that path in the service. Adds
 * an exemption where the declaration differs from the tags. Returns true if no alias differs. */
static bool add_exemptions(struct conversion *conversion, const struct hm_site_declaration *literal)
{
    const struct hm_site *site = &conversion->site;
    struct hm_path_route route, nested;
    bool is_unchanged = true;
    for (size_t cursor = 0; hm_site_next_route(site, &cursor, &route);) {
        if (!hm_site_strips(site, route.prefix)) {
            continue;
        }
        for (size_t inner = 0; hm_site_next_route(site, &inner, &nested);) {
            HM_LOCAL(alias, alias);
            if (hm_route_exempts_alias(site, &nested, &route) &&
                examine_alias(conversion, &route, nested.prefix, &alias) &&
                !is_exact(conversion, literal, &alias)) {
                (void)obtain_route(conversion, hm_buf_view(&alias.path));
                is_unchanged = false;
            }
        }
    }
    return is_unchanged;
}

/* ---- the site ---- */

static void add_routes(struct conversion *conversion)
{
    struct hm_site_declaration *out = conversion->out;
    struct hm_path_route route;
    struct hm_guard guard;
    out->routes = hm_arena_alloc(conversion->arena, HM_SITE_ROUTES_MAX, sizeof *out->routes);
    for (size_t cursor = 0; hm_site_next_route(&conversion->site, &cursor, &route);) {
        add_route(conversion, &route);
    }
    for (size_t cursor = 0; hm_site_next_guard(&conversion->site, &cursor, &guard);) {
        add_guard(conversion, &guard);
    }
}

/* Returns false if no declaration can express the aliases. */
static bool convert_aliases(struct conversion *conversion)
{
    struct hm_declared_route routes[HM_SITE_ROUTES_MAX];
    struct hm_site_declaration literal = *conversion->out;
    literal.routes = memcpy(routes, literal.routes, sizeof routes);
    for (uint32_t i = 0; i < literal.routes_count && !conversion->is_too_large; i++) {
        if (!hm_site_allow_is_public(conversion->out->routes[i].allow)) {
            add_aliases(conversion, routes[i].prefix);
        }
    }
    if (conversion->alias_count == 0 || add_exemptions(conversion, &literal)) {
        return true;
    }
    return add_exemptions(conversion, &literal); /* verifies the result of the first pass */
}

bool hm_effective_rules_read(const struct hm_table *table, struct hm_bytes name,
                             struct hm_arena *arena, struct hm_listed_site *out)
{
    HM_AUTO_FREE struct conversion *conversion = hm_alloc(1, sizeof *conversion);
    conversion->table = table;
    conversion->arena = arena;
    conversion->out = &out->site;
    const struct hm_site *site = hm_site_find(table, HM_ROUTE_VHOST, name, &conversion->site);
    if (site->status != HM_OK || site->is_declared || site->number != hm_route_site(name)) {
        return false;
    }
    HM_LOCAL(hm_buf, allow);
    hm_buf_append_text(&allow, HM_ALLOW_ANY);
    apply_allowlists(site, &allow);
    out->site = (struct hm_site_declaration){.name = name,
                                             .service = hm_name_lower(&site->service),
                                             .allow = hm_arena_copy(arena, hm_buf_view(&allow))};
    out->target = hm_arena_copy(arena, hm_site_target(table, site, &conversion->other));
    if (out->target.size == 0) {
        add_routes(conversion);
        if (!convert_aliases(conversion)) {
            return false;
        }
    }
    struct hm_site_error error;
    return !conversion->is_too_large && hm_site_declaration_is_valid(&out->site, &error);
}
