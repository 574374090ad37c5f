#include "core/sites/site_access.h"

#include "core/service/site_settings.h"

_Static_assert(HM_SITE_ROUTES_MAX <= 8 * sizeof(hm_route_set), "a set has a bit for each route");

/* ---- names ---- */

/* Gives an undeclared name the rules of a wildcard. A wildcard that redirects passes on only its
 * allowlist and its options, because the name has instances of its own. */
static void inherit_rules(struct hm_name_rules *rules, const struct hm_site_declaration *wildcard,
                          struct hm_arena *arena)
{
    struct hm_site_declaration *site = &rules->site;
    rules->source = hm_arena_copy(arena, wildcard->name);
    site->allow = wildcard->allow;
    site->options = wildcard->options;
    if (wildcard->routes_count == 0) {
        return;
    }
    site->routes = hm_arena_alloc(arena, wildcard->routes_count, sizeof *site->routes);
    HM_EACH(wildcard->routes, wildcard->routes_count, route) {
        struct hm_declared_route *copy = &site->routes[site->routes_count++];
        *copy = *route;
        if (site->service.size && hm_name_equal(&route->service, &wildcard->service)) {
            copy->service = site->service;
        }
    }
}

struct hm_name_rules hm_name_rules_find(hm_declaration_finder *find, const void *context,
                                        struct hm_bytes name, const struct hm_name *service,
                                        struct hm_arena *arena)
{
    struct hm_name_rules rules = {.site = {.name = name,
                                           .service = hm_name_lower(service),
                                           .allow = hm_bytes_of_text(HM_ALLOW_ANY)}};
    struct hm_declared_name declared;
    if (find(context, name, arena, &declared)) {
        rules = (struct hm_name_rules){declared.site, declared.target, name, HM_SITE_DECLARED};
    }
    HM_LOCAL(hm_buf, wildcard);
    for (size_t cursor = 0;
         !rules.source.size && hm_site_next_wildcard(name, &cursor, &wildcard);) {
        /* A wildcard that only redirects states no clients, so it must not replace the guards. */
        if (find(context, hm_buf_view(&wildcard), arena, &declared) &&
            !hm_site_only_redirects(&declared.site)) {
            inherit_rules(&rules, &declared.site, arena);
        }
    }
    if (!hm_site_allow_is_public(rules.site.allow)) {
        rules.traits |= HM_SITE_RESTRICTED;
    }
    return rules;
}

struct hm_destination hm_name_rules_destination(const struct hm_name_rules *rules,
                                                const struct hm_name *service)
{
    if (hm_name_equal_nocase(service, &rules->site.service)) {
        return (struct hm_destination){rules->site.name, rules->traits};
    }
    return hm_destination_of_route(rules->traits);
}

/* ---- routes ---- */

const struct hm_declared_route *hm_site_find_route(const struct hm_site_declaration *site,
                                                   struct hm_bytes path)
{
    const struct hm_declared_route *longest = NULL;
    HM_EACH(site->routes, site->routes_count, route) {
        bool is_longer = !longest || route->prefix.size > longest->prefix.size;
        if (route->service.size && is_longer && hm_path_has_prefix(path, route->prefix)) {
            longest = route;
        }
    }
    return longest;
}

/* `route` may be NULL, and otherwise matches `path`. The result may be empty. */
static struct hm_bytes strip_prefix(const struct hm_declared_route *route, struct hm_bytes path)
{
    size_t removed = route && route->strip ? route->prefix.size : 0;
    return (struct hm_bytes){path.data + removed, path.size - removed};
}

struct hm_bytes hm_site_backend_path(const struct hm_site_declaration *site, struct hm_bytes path)
{
    struct hm_bytes rest = strip_prefix(hm_site_find_route(site, path), path);
    return rest.size ? rest : hm_bytes_of_text("/");
}

bool hm_site_next_dependent_prefix(const struct hm_site_declaration *site,
                                   const struct hm_name *service, size_t *cursor,
                                   struct hm_bytes *prefix)
{
    if (*cursor == 0 && hm_name_equal_nocase(&site->options.login.service, service)) {
        *cursor = SIZE_MAX;
        *prefix = hm_bytes_of_text("");
        return true;
    }
    while (*cursor < site->routes_count) {
        const struct hm_declared_route *route = &site->routes[(*cursor)++];
        if (hm_name_equal_nocase(&route->service, service) ||
            hm_name_equal_nocase(&route->options.login.service, service)) {
            *prefix = route->prefix;
            return true;
        }
    }
    return false;
}

/* ---- suffixes ---- */

/* Returns true if `path` literally spells `file`, the prefix of a route, and `file` adds a suffix
 * to `prefix`. */
static bool names_file(struct hm_bytes file, struct hm_bytes prefix,
                       const struct hm_request_path *path)
{
    uint8_t buffer[HM_TAG_BYTES_MAX + 1];
    if (file.size >= sizeof buffer || !hm_request_path_must_match(path, file)) {
        return false;
    }
    const struct hm_request_path parsed = hm_request_path_parse(file, buffer);
    return hm_request_path_matches_by_suffix(&parsed, prefix);
}

/* Returns true if the path matches `prefix` only by its suffix, and a route for that file states
 * its own `allow`, or with `is_about_logins` its own `login`. */
static bool has_file_route(const struct hm_site_declaration *site, struct hm_bytes prefix,
                           const struct hm_request_path *path, bool is_about_logins)
{
    return hm_request_path_matches_by_suffix(path, prefix) &&
           HM_FIND(site->routes, site->routes_count, route,
                   (is_about_logins ? route->options.states_login : !route->omits_allow) &&
                       names_file(route->prefix, prefix, path));
}

/* ---- allowlists ---- */

static hm_route_set set_of_route(const struct hm_site_declaration *site,
                                 const struct hm_declared_route *route)
{
    return (hm_route_set)1 << (route - site->routes);
}

hm_route_set hm_site_find_restrictions(const struct hm_site_declaration *site,
                                       const struct hm_request_path *path)
{
    hm_route_set restrictions = 0;
    HM_EACH(site->routes, site->routes_count, route) {
        if (hm_site_route_has_allowlist(route) && hm_request_path_may_match(path, route->prefix) &&
            !HM_FIND(site->routes, site->routes_count, nested,
                     hm_site_route_lifts_allowlist(nested, route) &&
                         hm_request_path_must_match(path, nested->prefix)) &&
            !has_file_route(site, route->prefix, path, false)) {
            restrictions |= set_of_route(site, route);
        }
    }
    return restrictions;
}

/* A request from which a route has removed its prefix. */
struct aliased_request {
    const struct hm_site_declaration *site;
    const struct hm_declared_route *alias;
    const struct hm_request_path *path;
    bool is_about_logins; /* otherwise the question is which allowlists apply */
};

static bool states_clients(const struct aliased_request *request,
                           const struct hm_declared_route *route)
{
    return request->is_about_logins ? route->options.states_login : !route->omits_allow;
}

/* Returns true if a route below `prefix` states its own clients for the same path of the same
 * service. */
static bool is_exempt(const struct aliased_request *request, struct hm_bytes prefix)
{
    HM_EACH(request->site->routes, request->site->routes_count, route) {
        bool is_nested =
            route->prefix.size > prefix.size && hm_path_has_prefix(route->prefix, prefix);
        bool forwards_same_path =
            !route->strip && hm_name_equal(&route->service, &request->alias->service);
        if (is_nested && forwards_same_path && states_clients(request, route) &&
            hm_request_path_must_match(request->path, route->prefix)) {
            return true;
        }
    }
    return false;
}

/* Like has_file_route, for the routes that offer the same file of the same service. */
static bool has_aliased_file_route(const struct aliased_request *request, struct hm_bytes prefix)
{
    if (!hm_request_path_matches_by_suffix(request->path, prefix)) {
        return false;
    }
    const struct hm_site_declaration *site = request->site;
    HM_EACH(site->routes, site->routes_count, route) {
        const struct hm_declared_route *selected = hm_site_find_route(site, route->prefix);
        if (states_clients(request, route) &&
            hm_name_equal(hm_site_service_of(site, selected), &request->alias->service) &&
            names_file(strip_prefix(selected, route->prefix), prefix, request->path)) {
            return true;
        }
    }
    return false;
}

/* Returns true if the request may reach the pages that `route` serves at the site's path `prefix`.
 * NULL stands for the site's own service. */
static bool may_reach(const struct aliased_request *request, const struct hm_declared_route *route,
                      struct hm_bytes prefix)
{
    if (route == request->alias || /* its longer routes are matched before the prefix is removed */
        !hm_name_equal(hm_site_service_of(request->site, route), &request->alias->service)) {
        return false;
    }
    struct hm_bytes backend_prefix = strip_prefix(route, prefix);
    return hm_request_path_may_match(request->path, backend_prefix) &&
           !is_exempt(request, backend_prefix) && !has_aliased_file_route(request, backend_prefix);
}

/* Returns true if `nested` has no `allow`, and so has the allowlist of `route`. */
static bool inherits_allowlist(const struct hm_site_declaration *site,
                               const struct hm_declared_route *nested,
                               const struct hm_declared_route *route)
{
    return nested->omits_allow && hm_path_has_prefix(nested->prefix, route->prefix) &&
           !HM_FIND(site->routes, site->routes_count, between,
                    hm_site_route_lifts_allowlist(between, route) &&
                        hm_path_has_prefix(nested->prefix, between->prefix));
}

static bool inherits_restriction(const struct aliased_request *request,
                                 const struct hm_declared_route *nested,
                                 const struct hm_declared_route *route)
{
    if (request->is_about_logins) {
        return hm_path_has_prefix(nested->prefix, route->prefix) &&
               hm_site_find_options(request->site, nested->prefix, HM_SITE_OPTION_LOGIN) ==
                   &route->options;
    }
    return inherits_allowlist(request->site, nested, route);
}

/* A route restricts its prefix in its own service, in the service that would receive the prefix
 * without the route, and in the services of the routes that inherit its restriction. */
static bool restricts_alias(const struct aliased_request *request,
                            const struct hm_declared_route *route)
{
    const struct hm_site_declaration *site = request->site;
    struct hm_bytes parent = route->prefix;
    do {
        parent.size--;
    } while (parent.size && parent.data[parent.size] != '/');
    const struct hm_declared_route *enclosing =
        parent.size ? hm_site_find_route(site, parent) : NULL;
    return may_reach(request, route, route->prefix) ||
           may_reach(request, enclosing, route->prefix) ||
           HM_FIND(site->routes, site->routes_count, nested,
                   nested->service.size && inherits_restriction(request, nested, route) &&
                       may_reach(request, nested, nested->prefix));
}

hm_route_set hm_site_find_alias_restrictions(const struct hm_site_declaration *site,
                                             const struct hm_declared_route *alias,
                                             const struct hm_request_path *backend_path)
{
    const struct aliased_request request = {site, alias, backend_path};
    hm_route_set restrictions = 0;
    HM_EACH(site->routes, site->routes_count, route) {
        if (route != alias && hm_site_route_has_allowlist(route) &&
            restricts_alias(&request, route)) {
            restrictions |= set_of_route(site, route);
        }
    }
    return restrictions;
}

/* Adds the allowlists of the routes that restrict `text`. With `alias`, `text` is the path that
 * remains of a request for that route. */
static void add_restrictions(const struct hm_site_declaration *site,
                             const struct hm_declared_route *alias, struct hm_bytes text,
                             bool ignores_suffix, struct hm_path_allowlists *out)
{
    HM_AUTO_FREE uint8_t *buffer = hm_alloc(text.size + 1, 1);
    struct hm_request_path path = hm_request_path_parse(text, buffer);
    path.ignores_suffix = ignores_suffix;
    if (path.has_dot_segment) { /* nginx refuses such a path */
        out->lists[out->count++] = hm_bytes_of_text("");
        return;
    }
    hm_route_set restrictions = alias ? hm_site_find_alias_restrictions(site, alias, &path)
                                      : hm_site_find_restrictions(site, &path);
    HM_EACH(site->routes, site->routes_count, route) {
        if (restrictions & set_of_route(site, route)) {
            out->lists[out->count++] = route->allow;
        }
    }
}

void hm_site_find_allowlists(const struct hm_site_declaration *site, struct hm_bytes path,
                             struct hm_path_allowlists *out)
{
    out->count = 0;
    if (site->routes_count == 0) {
        return;
    }
    add_restrictions(site, NULL, path.size ? path : hm_bytes_of_text("/"), false, out);
    const struct hm_declared_route *route = hm_site_find_route(site, path);
    if (route && route->strip) {
        add_restrictions(site, route, hm_site_backend_path(site, path), false, out);
    }
}

static void apply_allowlists(const struct hm_path_allowlists *allowlists, struct hm_buf *allow)
{
    HM_EACH(allowlists->lists, allowlists->count, list) {
        hm_site_allow_restrict(allow, *list);
    }
}

void hm_site_find_clients(const struct hm_site_declaration *site, struct hm_bytes path,
                          struct hm_buf *allow)
{
    struct hm_path_allowlists allowlists;
    hm_site_find_allowlists(site, path, &allowlists);
    hm_buf_set(allow, site->allow);
    apply_allowlists(&allowlists, allow);
}

/* ---- logins ---- */

/* `login` may be NULL. */
static void add_login(struct hm_login_need *need, const struct hm_site_login *login)
{
    if (!need->login) {
        need->login = login;
    } else if (login && !hm_site_login_equal(need->login, login)) {
        need->is_ambiguous = true;
    }
}

/* `is_by_suffix`: the route of `login` matches only by the suffix of the path. */
static void add_route_login(struct hm_login_need *need, const struct hm_site_login *login,
                            bool is_by_suffix)
{
    need->is_by_suffix |= is_by_suffix && !hm_site_login_equal(need->login, login);
    add_login(need, login);
}

/* Returns true if every backend finds the path below a longer route that states `login`. */
static bool is_login_replaced(const struct hm_site_declaration *site, struct hm_bytes prefix,
                              const struct hm_request_path *path)
{
    return HM_FIND(site->routes, site->routes_count, nested,
                   nested->options.states_login && nested->prefix.size > prefix.size &&
                       hm_bytes_has_prefix(nested->prefix, prefix) &&
                       (prefix.size == 0 || nested->prefix.data[prefix.size] == '/') &&
                       hm_request_path_must_match(path, nested->prefix));
}

void hm_site_add_logins(const struct hm_site_declaration *site, const struct hm_request_path *path,
                        struct hm_login_need *need)
{
    if (!is_login_replaced(site, hm_bytes_of_text(""), path)) {
        add_login(need, hm_site_options_login(&site->options));
    }
    HM_EACH(site->routes, site->routes_count, route) {
        const struct hm_site_login *login = hm_site_options_login(&route->options);
        if (login && hm_request_path_may_match(path, route->prefix) &&
            !is_login_replaced(site, route->prefix, path) &&
            !has_file_route(site, route->prefix, path, true)) {
            add_route_login(need, login, hm_request_path_matches_by_suffix(path, route->prefix));
        }
    }
}

/* Returns true if the alias has no login, and may reach the pages of a route that inherits the
 * login of the site. */
static bool evades_inherited_login(const struct aliased_request *request)
{
    const struct hm_site_declaration *site = request->site;
    return !hm_site_options_login(
               hm_site_find_options(site, request->alias->prefix, HM_SITE_OPTION_LOGIN)) &&
           HM_FIND(site->routes, site->routes_count, route,
                   route->service.size &&
                       hm_site_find_options(site, route->prefix, HM_SITE_OPTION_LOGIN) ==
                           &site->options &&
                       may_reach(request, route, route->prefix));
}

void hm_site_add_alias_logins(const struct hm_site_declaration *site,
                              const struct hm_declared_route *alias,
                              const struct hm_request_path *backend_path,
                              struct hm_login_need *need)
{
    const struct aliased_request request = {site, alias, backend_path, .is_about_logins = true};
    /* No valid declaration has such a route, but rule 3 can give it to a name. */
    if (hm_site_route_evades_login(site, alias)) {
        add_login(need, &site->options.login);
    }
    if (evades_inherited_login(&request)) {
        add_login(need, hm_site_options_login(&site->options));
    }
    HM_EACH(site->routes, site->routes_count, route) {
        const struct hm_site_login *login = hm_site_options_login(&route->options);
        if (login && route != alias && restricts_alias(&request, route)) {
            struct hm_request_path plain = *backend_path;
            plain.ignores_suffix = true;
            add_route_login(need, login,
                            !restricts_alias(&(struct aliased_request){site, alias, &plain,
                                                                       .is_about_logins = true},
                                             route));
        }
    }
}

struct hm_login_need hm_site_find_login(const struct hm_site_declaration *site,
                                        struct hm_bytes path)
{
    struct hm_login_need need = {0};
    if (!hm_site_has_login(site)) {
        return need;
    }
    HM_AUTO_FREE uint8_t *buffer = hm_alloc(path.size + 2, 1);
    struct hm_request_path parsed = hm_request_path_parse(path, buffer);
    hm_site_add_logins(site, &parsed, &need);
    const struct hm_declared_route *route = hm_site_find_route(site, path);
    if (route && route->strip) {
        parsed = hm_request_path_parse(hm_site_backend_path(site, path), buffer);
        hm_site_add_alias_logins(site, route, &parsed, &need);
    }
    return need;
}

/* ---- rule 5 ---- */

/* Ignores suffixes, so that releases 2.1 and 3.0 accept the same files. */
static void find_route_clients(const struct hm_site_declaration *site,
                               const struct hm_declared_route *route, struct hm_buf *allow)
{
    struct hm_path_allowlists allowlists = {};
    add_restrictions(site, NULL, route->prefix, true, &allowlists);
    hm_buf_append_text(allow, HM_ALLOW_ANY);
    apply_allowlists(&allowlists, allow);
}

static bool have_same_clients(const struct hm_site_declaration *site,
                              const struct hm_declared_route *a, const struct hm_declared_route *b)
{
    HM_LOCAL(hm_buf, first);
    HM_LOCAL(hm_buf, second);
    find_route_clients(site, a, &first);
    find_route_clients(site, b, &second);
    return hm_site_allow_equal(hm_buf_view(&first), hm_buf_view(&second));
}

const struct hm_declared_route *
hm_site_find_conflicting_alias(const struct hm_site_declaration *site,
                               const struct hm_declared_route **earlier)
{
    HM_EACH(site->routes, site->routes_count, route) {
        const struct hm_declared_route *first =
            HM_FIND(site->routes, (size_t)(route - site->routes), other,
                    other->strip && hm_name_equal(&other->service, &route->service));
        if (route->strip && first && !have_same_clients(site, first, route)) {
            *earlier = first;
            return route;
        }
    }
    return NULL;
}
