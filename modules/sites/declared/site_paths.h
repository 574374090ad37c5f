/* What the rules of one name do with a path, and the paths at which that result changes. No I/O. */
#pragma once

#include "core/sites/site_access.h"
#include "modules/sites/declared/allowlist_operations.h"

/* The clients that may request a path. The comparison of sites learns about restrictions only from
 * the functions below, so another kind of restriction is another field of this struct. */
struct hm_audience {
    struct hm_bytes allow;             /* as in a declaration */
    const struct hm_site_login *login; /* NULL: none */
};

/* The kinds of restrictions, as bits. A file states each kind separately. */
enum hm_restriction {
    HM_RESTRICTION_ALLOW = 1,
    HM_RESTRICTION_LOGIN = 2,
    HM_RESTRICTION_ALL = HM_RESTRICTION_ALLOW | HM_RESTRICTION_LOGIN,
};

bool hm_audience_is_public(const struct hm_audience *audience);
/* Returns true if `audience` has every client of `other`. */
bool hm_audience_includes(struct hm_allowlist_operations *lists, const struct hm_audience *audience,
                          const struct hm_audience *other);
/* Likewise, but compares only these kinds of restrictions. */
bool hm_audience_includes_by(struct hm_allowlist_operations *lists,
                             const struct hm_audience *audience, const struct hm_audience *other,
                             unsigned restrictions);
/* Removes the networks that `audience` admits from `uncovered`, which begins as the allowlist of
 * `other`. Removes nothing if `audience` requires a login that `other` lacks. */
void hm_audience_cover(struct hm_allowlist_operations *lists, const struct hm_audience *audience,
                       const struct hm_audience *other, struct hm_bytes *uncovered);
/* Appends a text such as "allow private". */
void hm_audience_describe(const struct hm_audience *audience, struct hm_buf *out);
/* Appends a text that only equal audiences share. */
void hm_audience_write_key(const struct hm_audience *audience, struct hm_buf *out);

/* The fate of the requests for a path. The struct points into the path and the declaration. */
struct hm_site_path {
    struct hm_bytes path;
    const struct hm_declared_route *route; /* selects the service; NULL: the site's own service */
    const struct hm_name *service;
    struct hm_bytes backend_path;
    struct hm_audience audience;
    bool is_redirected; /* only other spellings of the path reach the backend */
};

/* Resolves a normalized URI. The allowlist can point into the arena of `lists`. */
struct hm_site_path hm_site_path_resolve(struct hm_allowlist_operations *lists,
                                         const struct hm_site_declaration *site,
                                         struct hm_bytes path);
/* Returns true if both paths lead to the same path of the same service. */
bool hm_site_paths_share_page(const struct hm_site_path *a, const struct hm_site_path *b);
/* Returns true if the path has another service, login or allowlist than its parent. */
bool hm_site_path_is_boundary(struct hm_allowlist_operations *lists,
                              const struct hm_site_declaration *site,
                              const struct hm_site_path *path);

/* Iterates over the paths that can be boundaries: "/", the prefixes of the routes, and their
 * aliases below routes with `strip`. Start with `*cursor` 0. Replaces the content of `path`, or
 * returns false at the end. A path can occur more than once. */
bool hm_site_next_path(const struct hm_site_declaration *site, size_t *cursor, struct hm_buf *path);
/* Iterates likewise over all paths that lead to `backend_path` of `service`. `spelling` receives
 * the request that reaches the backend. It is longer than `path` if a longer route diverts the
 * path: routes match literally, so that a spelling such as "/admin;" bypasses the route "/admin".
 */
bool hm_site_next_path_to(const struct hm_site_declaration *site, const struct hm_name *service,
                          struct hm_bytes backend_path, size_t *cursor, struct hm_buf *path,
                          struct hm_buf *spelling);

/* Iterates likewise over the backend paths of `service` that a route with an allowlist or a login
 * *covers*: the service would receive the route's prefix, but the route selects another service.
 * `backend_path` points into the declaration. A path can occur more than once. */
bool hm_site_next_covered_path(const struct hm_site_declaration *site,
                               const struct hm_name *service, size_t *cursor,
                               struct hm_bytes *backend_path);

/* Returns true for the prefix of a *sign-in route*, which leads, without `strip`, to a login
 * service of its site. */
bool hm_site_path_is_sign_in(const struct hm_site_declaration *site,
                             const struct hm_site_path *path);
/* Returns true if a sign-in route leads the path to its login service, and only the allowlist of
 * the site, and no allowlist of a route, denies the path to clients of `audience`. */
bool hm_site_path_shares_sign_in(struct hm_allowlist_operations *lists,
                                 const struct hm_site_declaration *site,
                                 const struct hm_site_path *path,
                                 const struct hm_audience *audience);
/* Returns the route with exactly this prefix, or NULL. */
const struct hm_declared_route *hm_site_route_at(const struct hm_site_declaration *site,
                                                 struct hm_bytes prefix);
/* Returns true if the declaration states `login` for exactly this prefix, or for "/". */
bool hm_site_states_login(const struct hm_site_declaration *site, struct hm_bytes prefix);
/* Likewise for `allow`. */
bool hm_site_states_audience(const struct hm_site_declaration *site, struct hm_bytes prefix);
/* Returns the clients that `path` would have if `after` only changed the restrictions that it
 * states, and every other restriction of `before` remained. */
struct hm_audience hm_site_restate_audience(struct hm_allowlist_operations *lists,
                                            const struct hm_site_declaration *before,
                                            const struct hm_site_declaration *after,
                                            struct hm_bytes path);
