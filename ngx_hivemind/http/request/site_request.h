/* A request at one site: the argument of the site and access steps in request_steps.c. */
#pragma once

#include "ngx_hivemind/routing/site_rules.h"

#include <ngx_config.h>
#include <ngx_core.h>
#include <ngx_http.h>

/* The logins that a request must pass. They can differ after a rewrite or an internal redirect.
 * NULL stands for no login. */
struct ngx_http_hivemind_logins {
    const struct hm_site_login *original; /* of the path that the client sent */
    const struct hm_site_login *current;
    bool is_by_suffix; /* see struct hm_login_need */
};

struct ngx_http_hivemind_site_request;

/* Returns NGX_OK if the request may proceed, NGX_AGAIN if nginx must repeat the steps later, or an
 * HTTP status. ngx_http_hivemind_refuse records the reason for a status. */
typedef ngx_int_t ngx_http_hivemind_site_step(struct ngx_http_hivemind_site_request *request);

struct ngx_http_hivemind_site_request {
    ngx_http_request_t *r;
    /* Runs the access steps, for a step that finds a further site. */
    ngx_http_hivemind_site_step *check_access;
    const struct hm_site *site; /* valid until the next lookup of a virtual host */
    bool has_rules;             /* false: `site` is empty, because no site's rules apply */
    bool states_login;          /* a site that the request names has the key `login` */
    bool follows_redirect;      /* if `site` is a redirected name, its target's rules apply too */
    bool checks_sent_path;      /* check the path of sent_path.h, in place of the request's paths */
    bool is_routed; /* with `checks_sent_path`: a route of `site` has chosen the backend */
    /* With `checks_sent_path`: the backend's path of a substituted file (substituted_files.h),
     * which replaces the sent path. Otherwise empty. */
    struct hm_bytes file;
    struct ngx_http_hivemind_logins logins; /* those of `site` that the path needs */
    hm_route_set suffix_restrictions; /* the allowlists that apply only by the path's suffix */
};

/* Returns true if the request gets the redirect of its host name, and no page. */
static inline bool
ngx_http_hivemind_is_redirected(const struct ngx_http_hivemind_site_request *request)
{
    return request->site->target.size && request->r == request->r->main;
}

/* Returns true if `login` is NULL, or is one of `logins`, which may be NULL. */
static inline bool ngx_http_hivemind_includes_login(const struct ngx_http_hivemind_logins *logins,
                                                    const struct hm_site_login *login)
{
    return !login || (logins && (hm_site_login_equal(login, logins->original) ||
                                 hm_site_login_equal(login, logins->current)));
}

/* Likewise for both logins of `needed`. */
static inline bool ngx_http_hivemind_includes_logins(const struct ngx_http_hivemind_logins *logins,
                                                     struct ngx_http_hivemind_logins needed)
{
    return ngx_http_hivemind_includes_login(logins, needed.original) &&
           ngx_http_hivemind_includes_login(logins, needed.current);
}

/* Returns the path that nginx has normalized or rewritten. */
static inline struct hm_bytes ngx_http_hivemind_get_path(const ngx_http_request_t *r)
{
    return (struct hm_bytes){r->uri.data, r->uri.len};
}

/* Returns the path that the client sent, without the query. */
static inline struct hm_bytes ngx_http_hivemind_get_original_path(const ngx_http_request_t *r)
{
    const ngx_str_t uri = r->unparsed_uri;
    const u_char *query = uri.len ? memchr(uri.data, '?', uri.len) : nullptr;
    return (struct hm_bytes){uri.data, query ? (size_t)(query - uri.data) : uri.len};
}

/* Returns true if the rules also apply to that path: the request is not a subrequest, and
 * `error_page` has not replaced its URI. A named location keeps the URI. */
static inline bool ngx_http_hivemind_keeps_original_path(const ngx_http_request_t *r)
{
    return r == r->main && (r->valid_unparsed_uri || !(r->error_page || r->err_status));
}

/* Returns true if nginx rejected the request before reading all headers, and `error_page`
 * continues to process it. The state does not show this for HTTP/0.9 and HTTP/3. */
static inline bool ngx_http_hivemind_lacks_headers(const ngx_http_request_t *r)
{
    return r->main->http_state == NGX_HTTP_READING_REQUEST_STATE &&
           r->http_version >= NGX_HTTP_VERSION_10 && r->http_version <= NGX_HTTP_VERSION_20;
}
