#include "modules/sites/declared/site_paths.h"

#include "core/service/site_settings.h"
#include "modules/sites/site_file/site_file.h"

/* ---- audiences ---- */

bool hm_audience_is_public(const struct hm_audience *audience)
{
    return hm_site_allow_is_public(audience->allow) && !audience->login;
}

bool hm_audience_includes_by(struct hm_allowlist_operations *lists,
                             const struct hm_audience *audience, const struct hm_audience *other,
                             unsigned restrictions)
{
    if (other->allow.size == 0) {
        return true;
    }
    if (restrictions & HM_RESTRICTION_LOGIN && audience->login &&
        !hm_site_login_equal(audience->login, other->login)) {
        return false;
    }
    return !(restrictions & HM_RESTRICTION_ALLOW) ||
           hm_allowlists_include(lists, audience->allow, other->allow);
}

bool hm_audience_includes(struct hm_allowlist_operations *lists, const struct hm_audience *audience,
                          const struct hm_audience *other)
{
    return hm_audience_includes_by(lists, audience, other, HM_RESTRICTION_ALL);
}

void hm_audience_cover(struct hm_allowlist_operations *lists, const struct hm_audience *audience,
                       const struct hm_audience *other, struct hm_bytes *uncovered)
{
    if (hm_audience_includes_by(lists, audience, other, HM_RESTRICTION_LOGIN)) {
        *uncovered = hm_allowlists_subtract(lists, *uncovered, audience->allow);
    }
}

void hm_audience_describe(const struct hm_audience *audience, struct hm_buf *out)
{
    struct hm_bytes allow = hm_site_spell_allow(audience->allow);
    hm_buf_append_text(out, "allow ");
    hm_buf_append(out, allow.data, allow.size);
    if (audience->login) {
        hm_buf_append_text(out, ", ");
        hm_site_login_describe(audience->login, out);
    }
}

void hm_audience_write_key(const struct hm_audience *audience, struct hm_buf *out)
{
    hm_audience_describe(audience, out);
    if (hm_site_login_kind(audience->login) == HM_LOGIN_USERS) {
        hm_buf_printf(out, " %.*s", HM_TEXT(audience->login->users));
    }
}

static struct hm_bytes find_allow(struct hm_allowlist_operations *lists,
                                  const struct hm_site_declaration *site, struct hm_bytes path)
{
    struct hm_path_allowlists allowlists;
    hm_site_find_allowlists(site, path, &allowlists);
    return hm_allowlists_intersect(lists, site->allow, allowlists.lists, allowlists.count);
}

static struct hm_audience find_audience(struct hm_allowlist_operations *lists,
                                        const struct hm_site_declaration *site,
                                        struct hm_bytes path)
{
    const struct hm_login_need need = hm_site_find_login(site, path);
    /* nginx refuses a path that needs two logins. */
    return (struct hm_audience){
        need.is_ambiguous ? hm_bytes_of_text("") : find_allow(lists, site, path), need.login};
}

/* ---- single paths ---- */

struct hm_site_path hm_site_path_resolve(struct hm_allowlist_operations *lists,
                                         const struct hm_site_declaration *site,
                                         struct hm_bytes path)
{
    const struct hm_declared_route *route = hm_site_find_route(site, path);
    return (struct hm_site_path){.path = path,
                                 .route = route,
                                 .service = hm_site_service_of(site, route),
                                 .backend_path = hm_site_backend_path(site, path),
                                 .audience = find_audience(lists, site, path),
                                 .is_redirected = hm_site_redirects_path(site, path)};
}

bool hm_site_paths_share_page(const struct hm_site_path *a, const struct hm_site_path *b)
{
    return hm_name_equal(a->service, b->service) &&
           hm_bytes_equal(a->backend_path, b->backend_path);
}

bool hm_site_path_is_boundary(struct hm_allowlist_operations *lists,
                              const struct hm_site_declaration *site,
                              const struct hm_site_path *path)
{
    struct hm_bytes text = path->path;
    if (hm_text_is(path->backend_path, "/")) {
        return true;
    }
    do {
        text.size--;
    } while (text.size > 1 && text.data[text.size] != '/');
    const struct hm_site_path parent = hm_site_path_resolve(lists, site, text);
    /* Without clients, two audiences include each other whatever their logins are. */
    return !hm_name_equal(parent.service, path->service) ||
           !hm_site_login_equal(parent.audience.login, path->audience.login) ||
           !hm_audience_includes(lists, &parent.audience, &path->audience) ||
           !hm_audience_includes(lists, &path->audience, &parent.audience);
}

/* ---- iteration ---- */

/* Sets `path` to the path at which `route`, or the site's own service, offers `backend_path`. */
static void write_path(const struct hm_declared_route *route, struct hm_bytes backend_path,
                       struct hm_buf *path)
{
    hm_buf_clear(path);
    if (route && route->strip) {
        hm_buf_set(path, route->prefix);
    }
    if (path->size == 0 || !hm_text_is(backend_path, "/")) {
        hm_buf_append(path, backend_path.data, backend_path.size);
    }
}

/* Returns the route that selects the service for the parent of `prefix`, or NULL. */
static const struct hm_declared_route *find_enclosing_route(const struct hm_site_declaration *site,
                                                            struct hm_bytes prefix)
{
    do {
        prefix.size--;
    } while (prefix.size && prefix.data[prefix.size] != '/');
    return hm_site_find_route(site, prefix);
}

/* A route restricts its prefix as written, as its own service sees the prefix, and as the service
 * of the enclosing route would see the prefix. */
enum prefix_form { FORM_LITERAL, FORM_OWN, FORM_ENCLOSING, FORM_COUNT };

static struct hm_bytes spell_prefix(const struct hm_site_declaration *site, struct hm_bytes prefix,
                                    enum prefix_form form)
{
    if (form == FORM_LITERAL) {
        return prefix;
    }
    if (form == FORM_OWN) {
        return hm_site_backend_path(site, prefix);
    }
    const struct hm_declared_route *enclosing = find_enclosing_route(site, prefix);
    size_t removed = enclosing && enclosing->strip ? enclosing->prefix.size : 0;
    return (struct hm_bytes){prefix.data + removed, prefix.size - removed};
}

bool hm_site_next_path(const struct hm_site_declaration *site, size_t *cursor, struct hm_buf *path)
{
    const size_t count = site->routes_count;
    if (*cursor <= count) {
        hm_buf_set(path, *cursor ? site->routes[*cursor - 1].prefix : hm_bytes_of_text("/"));
        (*cursor)++;
        return true;
    }
    if (!HM_FIND(site->routes, count, route,
                 hm_site_route_has_allowlist(route) || route->options.states_login)) {
        return false;
    }
    for (size_t at = *cursor - count - 1; at < count * count * FORM_COUNT; at++) {
        const struct hm_declared_route *alias = &site->routes[at / FORM_COUNT / count];
        const struct hm_declared_route *route = &site->routes[at / FORM_COUNT % count];
        const enum prefix_form form = (enum prefix_form)(at % FORM_COUNT);
        if (!alias->strip || alias == route) {
            continue;
        }
        struct hm_bytes prefix = spell_prefix(site, route->prefix, form);
        if (form == FORM_LITERAL || prefix.size != route->prefix.size) {
            write_path(alias, prefix, path);
            *cursor = at + count + 2;
            return true;
        }
    }
    return false;
}

/* Spells `path` so that no longer route takes it from `route`, which may be NULL. Returns false if
 * `route` does not match the path. */
static bool spell_for_route(const struct hm_site_declaration *site,
                            const struct hm_declared_route *route, struct hm_bytes path,
                            struct hm_buf *spelling)
{
    if (route && !hm_path_has_prefix(path, route->prefix)) {
        return false;
    }
    /* An empty path parameter defeats the routes at and below the segment that follows `route`. */
    size_t end = route ? route->prefix.size : 0;
    hm_buf_set(spelling, path);
    if (hm_site_find_route(site, path) != route) {
        do {
            end++;
        } while (end < path.size && path.data[end] != '/');
        spelling->size = end;
        hm_buf_printf(spelling, ";%.*s", (int)(path.size - end), path.data + end);
    }
    return true;
}

bool hm_site_next_path_to(const struct hm_site_declaration *site, const struct hm_name *service,
                          struct hm_bytes backend_path, size_t *cursor, struct hm_buf *path,
                          struct hm_buf *spelling)
{
    while (*cursor <= site->routes_count) {
        const struct hm_declared_route *route = *cursor ? &site->routes[*cursor - 1] : NULL;
        (*cursor)++;
        if (hm_name_equal(hm_site_service_of(site, route), service)) {
            write_path(route, backend_path, path);
            if (spell_for_route(site, route, hm_buf_view(path), spelling)) {
                return true;
            }
        }
    }
    return false;
}

static bool is_restricted_route_to_other(const struct hm_declared_route *route,
                                         const struct hm_name *service)
{
    return route->service.size && !hm_name_equal(&route->service, service) &&
           (hm_site_route_has_allowlist(route) || hm_site_options_login(&route->options));
}

bool hm_site_next_covered_path(const struct hm_site_declaration *site,
                               const struct hm_name *service, size_t *cursor,
                               struct hm_bytes *backend_path)
{
    while (*cursor < site->routes_count) {
        const struct hm_declared_route *route = &site->routes[(*cursor)++];
        if (is_restricted_route_to_other(route, service) &&
            hm_name_equal(hm_site_service_of(site, find_enclosing_route(site, route->prefix)),
                          service)) {
            *backend_path = spell_prefix(site, route->prefix, FORM_ENCLOSING);
            return true;
        }
    }
    return false;
}

/* ---- what a declaration states ---- */

static bool is_sign_in_route(const struct hm_site_declaration *site,
                             const struct hm_declared_route *route)
{
    return route && !route->strip && hm_site_has_login_service(site, &route->service);
}

bool hm_site_path_is_sign_in(const struct hm_site_declaration *site,
                             const struct hm_site_path *path)
{
    return is_sign_in_route(site, path->route) && path->route->prefix.size == path->path.size;
}

bool hm_site_path_shares_sign_in(struct hm_allowlist_operations *lists,
                                 const struct hm_site_declaration *site,
                                 const struct hm_site_path *path,
                                 const struct hm_audience *audience)
{
    if (!is_sign_in_route(site, path->route)) {
        return false;
    }
    struct hm_site_declaration widened = *site;
    widened.allow = audience->allow;
    return hm_allowlists_include(lists, find_allow(lists, &widened, path->path), audience->allow);
}

const struct hm_declared_route *hm_site_route_at(const struct hm_site_declaration *site,
                                                 struct hm_bytes prefix)
{
    return HM_FIND(site->routes, site->routes_count, route, hm_bytes_equal(route->prefix, prefix));
}

bool hm_site_states_audience(const struct hm_site_declaration *site, struct hm_bytes prefix)
{
    const struct hm_declared_route *route = hm_site_route_at(site, prefix);
    return route ? !route->omits_allow : hm_text_is(prefix, "/");
}

bool hm_site_states_login(const struct hm_site_declaration *site, struct hm_bytes prefix)
{
    const struct hm_declared_route *route = hm_site_route_at(site, prefix);
    return route ? route->options.states_login
                 : hm_text_is(prefix, "/") && site->options.states_login;
}

/* Returns the login of `path` if `after` only changed the logins that it states. The result points
 * into `arena`, or is NULL. */
static const struct hm_site_login *restate_login(const struct hm_site_declaration *before,
                                                 const struct hm_site_declaration *after,
                                                 struct hm_bytes path, struct hm_arena *arena)
{
    struct hm_declared_route routes[2 * HM_SITE_ROUTES_MAX];
    struct hm_site_declaration site = {.service = before->service, .routes = routes};
    site.options = after->options.states_login ? after->options : before->options;
    HM_EACH(before->routes, before->routes_count, route) {
        struct hm_declared_route *copy = &routes[site.routes_count++];
        *copy = *route;
        if (hm_site_states_login(after, route->prefix)) {
            copy->options = hm_site_route_at(after, route->prefix)->options;
        }
    }
    HM_EACH(after->routes, after->routes_count, route) {
        if (route->options.states_login && !hm_site_route_at(before, route->prefix)) {
            routes[site.routes_count++] = *route;
        }
    }
    const struct hm_site_login *login = hm_site_find_login(&site, path).login;
    if (!login) {
        return NULL;
    }
    struct hm_site_login *copy = hm_arena_alloc(arena, 1, sizeof *copy);
    *copy = *login;
    return copy;
}

struct hm_audience hm_site_restate_audience(struct hm_allowlist_operations *lists,
                                            const struct hm_site_declaration *before,
                                            const struct hm_site_declaration *after,
                                            struct hm_bytes path)
{
    struct hm_declared_route routes[HM_SITE_ROUTES_MAX];
    struct hm_site_declaration site = {
        .service = before->service, .allow = after->allow, .routes = routes};
    HM_EACH(before->routes, before->routes_count, route) {
        bool is_restated = hm_site_states_audience(after, route->prefix);
        routes[site.routes_count++] =
            is_restated ? *hm_site_route_at(after, route->prefix) : *route;
    }
    HM_EACH(after->routes, after->routes_count, route) {
        if (!route->omits_allow && !hm_site_route_at(before, route->prefix) &&
            site.routes_count < HM_COUNT(routes)) {
            routes[site.routes_count++] = *route;
        }
    }
    return (struct hm_audience){find_allow(lists, &site, path),
                                restate_login(before, after, path, lists->arena)};
}
