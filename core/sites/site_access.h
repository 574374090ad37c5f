/* The rules of a name, and what they decide for a path: rules 3, 4 and 5 of
 * docs/reference/sites.md. No I/O. */
#pragma once

#include "core/service/site_selection.h"
#include "core/sites/request_path.h"
#include "core/sites/site_declaration.h"

/* ---- names ---- */

/* Looks up the declaration of exactly this name. Returns false, with `out` unchanged, if there is
 * none. The result may point into `arena`. */
typedef bool hm_declaration_finder(const void *context, struct hm_bytes name,
                                   struct hm_arena *arena, struct hm_declared_name *out);

/* The rules in effect for a name. */
struct hm_name_rules {
    /* `name` and `service` are those of the name itself. A name without rules is public, and has no
     * routes. A name that inherits its rules has no redirects. */
    struct hm_site_declaration site;
    struct hm_bytes target; /* the site to which the name redirects, or empty */
    struct hm_bytes source; /* the declared name that has the rules, or empty */
    unsigned traits;        /* enum hm_site_trait */
};

/* Returns the rules of a lowercase name: those of its own declaration, or else of the nearest
 * declared wildcard, or else none. `service` owns the name unless the name is declared, and may be
 * empty. The result points into `name`, `arena` and the declaration. */
struct hm_name_rules hm_name_rules_find(hm_declaration_finder *find, const void *context,
                                        struct hm_bytes name, const struct hm_name *service,
                                        struct hm_arena *arena);

/* Returns the destination for the instances of `service`, which is the name's own service or the
 * service of one of its routes. */
struct hm_destination hm_name_rules_destination(const struct hm_name_rules *rules,
                                                const struct hm_name *service);

/* ---- paths ---- */

/* Returns the route that selects the service for `path`, a normalized URI: the longest match that
 * has a service. Returns NULL if the site's own service receives the path unchanged. */
const struct hm_declared_route *hm_site_find_route(const struct hm_site_declaration *site,
                                                   struct hm_bytes path);
/* Returns the service of a result of hm_site_find_route. */
static inline const struct hm_name *hm_site_service_of(const struct hm_site_declaration *site,
                                                       const struct hm_declared_route *route)
{
    return route ? &route->service : &site->service;
}
/* Returns the path that the backend receives for `path`, as a view of `path` or of a constant. */
struct hm_bytes hm_site_backend_path(const struct hm_site_declaration *site, struct hm_bytes path);

/* Iterates over the prefixes that need `service`, as the target of a route or for a login. If the
 * login of the whole site needs the service, the only prefix is empty. Start with `*cursor` 0.
 * Returns false at the end, with `prefix` unchanged. */
bool hm_site_next_dependent_prefix(const struct hm_site_declaration *site,
                                   const struct hm_name *service, size_t *cursor,
                                   struct hm_bytes *prefix);

/* A set of a site's routes: bit i stands for routes[i]. */
typedef uint32_t hm_route_set;

/* Returns the routes whose allowlists apply to some interpretation of `path`, which must not have a
 * dot segment. The site's allowlist applies in addition. */
hm_route_set hm_site_find_restrictions(const struct hm_site_declaration *site,
                                       const struct hm_request_path *path);
/* A route with `strip` is an alias for every path of its service, including the paths that other
 * routes restrict. Returns those routes for `backend_path`, which remains after `alias` has removed
 * its prefix, and must not have a dot segment. */
hm_route_set hm_site_find_alias_restrictions(const struct hm_site_declaration *site,
                                             const struct hm_declared_route *alias,
                                             const struct hm_request_path *backend_path);
/* Values of the field `allow`, all of which a client must match. */
struct hm_path_allowlists {
    struct hm_bytes lists[2 * HM_SITE_ROUTES_MAX];
    size_t count;
};

/* Sets `out` to the allowlists that apply to `path`, a normalized URI, in addition to the site's
 * allowlist. The lists point into the declaration. */
void hm_site_find_allowlists(const struct hm_site_declaration *site, struct hm_bytes path,
                             struct hm_path_allowlists *out);
/* Sets `allow` to the clients that nginx admits to `path`, a normalized URI, in the format of a
 * site's field `allow`. */
void hm_site_find_clients(const struct hm_site_declaration *site, struct hm_bytes path,
                          struct hm_buf *allow);

/* ---- logins ---- */

/* The login that a request needs. A zeroed struct needs none. */
struct hm_login_need {
    const struct hm_site_login *login; /* points into the declaration */
    bool is_ambiguous; /* the request may need a second, different login, and must be refused */
    bool is_by_suffix; /* a route's login applies only because of the path's suffix */
};

/* Adds the logins of all interpretations of `path`, which must not have a dot segment. */
void hm_site_add_logins(const struct hm_site_declaration *site, const struct hm_request_path *path,
                        struct hm_login_need *need);
/* Likewise adds the logins of the other paths to `backend_path`; see
 * hm_site_find_alias_restrictions. */
void hm_site_add_alias_logins(const struct hm_site_declaration *site,
                              const struct hm_declared_route *alias,
                              const struct hm_request_path *backend_path,
                              struct hm_login_need *need);
/* Returns the login that nginx requires for `path`, a normalized URI. */
struct hm_login_need hm_site_find_login(const struct hm_site_declaration *site,
                                        struct hm_bytes path);

/* ---- rule 5 ---- */

/* Checks rule 5 for a valid declaration. If two routes with `strip` lead to the same service for
 * different clients, returns the later route, and sets `earlier`. Otherwise returns NULL. Stored
 * declarations may violate the rule. */
const struct hm_declared_route *
hm_site_find_conflicting_alias(const struct hm_site_declaration *site,
                               const struct hm_declared_route **earlier);
