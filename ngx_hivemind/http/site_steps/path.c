#include "ngx_hivemind/http/site_steps/path.h"

#include "ngx_hivemind/http/request/outcome.h"
#include "ngx_hivemind/http/request/reasons.h"
#include "ngx_hivemind/http/request/sent_path.h"
#include "ngx_hivemind/http/site_steps/allowlist.h"
#include "ngx_hivemind/http/site_steps/suffix.h"
#include "ngx_hivemind/routing/prefix_removal.h"

/* `alias` is the route that has removed its prefix from `path`, or NULL. */
static hm_route_set find_restrictions(const struct hm_site *site,
                                      const struct hm_declared_route *alias,
                                      const struct hm_request_path *path)
{
    return alias ? hm_site_find_alias_restrictions(&site->declaration, alias, path)
                 : hm_site_find_restrictions(&site->declaration, path);
}

/* Leaves the allowlists that apply only by the suffix of the path to suffix.c. */
static ngx_int_t check_allowlists(struct ngx_http_hivemind_site_request *request,
                                  const struct hm_declared_route *alias,
                                  const struct hm_request_path *path)
{
    if (!request->site->restricts_paths) {
        return NGX_OK;
    }
    hm_route_set all = find_restrictions(request->site, alias, path);
    if (all == 0) {
        return NGX_OK;
    }
    struct hm_request_path plain = *path;
    plain.ignores_suffix = true;
    hm_route_set restrictions = find_restrictions(request->site, alias, &plain);
    request->suffix_restrictions |= all & ~restrictions;
    return ngx_http_hivemind_check_route_allowlists(request->r, request->site, restrictions,
                                                    NGX_HIVEMIND_ROUTE_ALLOWLIST);
}

static ngx_int_t refuse_dot_segment(const struct ngx_http_hivemind_site_request *request)
{
    ngx_log_error(NGX_LOG_ERR, request->r->connection->log, 0,
                  "hivemind: invalid path: \"%*s\" has routes or a login, so a path cannot "
                  "contain the segments \".\" and \"..\"",
                  request->site->name_size, request->site->name);
    return ngx_http_hivemind_refuse(request->r, NGX_HIVEMIND_INVALID_PATH);
}

/* Returns NGX_OK if the site's routes allow every interpretation of a path, or an HTTP status.
 * Adds the logins of the path to `need`. */
static ngx_int_t check_path(struct ngx_http_hivemind_site_request *request, struct hm_bytes text,
                            struct hm_login_need *need)
{
    ngx_http_request_t *r = request->r;
    const struct hm_site *site = request->site;
    uint8_t *buffer = ngx_pnalloc(r->pool, text.size + 1);
    if (buffer == NULL) {
        return NGX_HTTP_INTERNAL_SERVER_ERROR;
    }
    struct hm_request_path path = hm_request_path_parse(text, buffer);
    if (path.has_dot_segment) {
        return refuse_dot_segment(request);
    }
    if (site->has_login) {
        hm_site_add_logins(&site->declaration, &path, need);
        need->is_ambiguous |= path.may_have_host;
    }
    return check_allowlists(request, nullptr, &path);
}

/* Checks a path that the service of `route` receives without the route's prefix. Returns as
 * check_path. */
static inline ngx_int_t check_alias_path(struct ngx_http_hivemind_site_request *request,
                                         const struct hm_declared_route *route,
                                         const struct hm_request_path *path,
                                         struct hm_login_need *need)
{
    ngx_http_request_t *r = request->r;
    const struct hm_site *site = request->site;
    /* Without its prefix, "/api/\host/admin" would look like a host name and the path "/admin",
     * which avoids the allowlist of a route for "/api/admin". */
    if (path->may_have_host) {
        ngx_log_error(NGX_LOG_ERR, r->connection->log, 0,
                      "hivemind: invalid path: after a route has removed its prefix, the path "
                      "cannot begin with two separators");
        return ngx_http_hivemind_refuse(r, NGX_HIVEMIND_INVALID_PATH);
    }
    if (site->has_login) {
        hm_site_add_alias_logins(&site->declaration, route, path, need);
    }
    return check_allowlists(request, route, path);
}

/* Checks what remains of `text` after `route` has removed its prefix. Returns as check_path. */
static ngx_int_t check_stripped_path(struct ngx_http_hivemind_site_request *request,
                                     const struct hm_declared_route *route, struct hm_bytes text,
                                     struct hm_login_need *need)
{
    ngx_http_request_t *r = request->r;
    uint8_t *buffer = ngx_pnalloc(r->pool, 2 * text.size + 1);
    if (buffer == NULL) {
        return NGX_HTTP_INTERNAL_SERVER_ERROR;
    }
    struct hm_bytes rest;
    if (!hm_path_remove_prefix(text, route->prefix, buffer, &rest)) {
        return NGX_OK;
    }
    const struct hm_request_path path = hm_request_path_parse(rest, buffer + rest.size);
    return check_alias_path(request, route, &path, need);
}

/* Checks a path with and without the prefix that its route removes. Returns as check_path. */
static ngx_int_t check_path_forms(struct ngx_http_hivemind_site_request *request,
                                  struct hm_bytes text, struct hm_login_need *need)
{
    ngx_http_request_t *r = request->r;
    const struct hm_site *site = request->site;
    ngx_int_t status = check_path(request, text, need);
    if (status != NGX_OK || !site->strips) {
        return status;
    }
    const struct hm_declared_route *route =
        hm_site_find_route(&site->declaration, ngx_http_hivemind_get_path(r));
    return route && route->strip ? check_stripped_path(request, route, text, need) : NGX_OK;
}

/* Checks a sent path from which `route` removes nothing. The site's prefixes describe the pages of
 * other services too, so only the routes that lead to the route's service apply. */
static ngx_int_t check_routed_path(struct ngx_http_hivemind_site_request *request,
                                   const struct hm_declared_route *route, struct hm_bytes text,
                                   struct hm_login_need *need)
{
    const struct hm_bytes prefix = route->prefix;
    uint8_t *buffer = ngx_pnalloc(request->r->pool, prefix.size + 2 * text.size + 1);
    if (buffer == nullptr) {
        return NGX_HTTP_INTERNAL_SERVER_ERROR;
    }
    const struct hm_request_path path = hm_request_path_parse(text, buffer);
    if (path.has_dot_segment) {
        return refuse_dot_segment(request);
    }
    if (!route->strip && hm_request_path_must_match(&path, prefix)) {
        return check_path(request, text, need); /* the path is no alias */
    }
    /* The route itself offers the page under its prefix. */
    ngx_int_t status = NGX_OK;
    if (route->strip) {
        uint8_t *whole = buffer + text.size + 1;
        memcpy(ngx_cpymem(whole, prefix.data, prefix.size), text.data, text.size);
        status = check_path(request, (struct hm_bytes){whole, prefix.size + text.size}, need);
    } else if (hm_request_path_may_match(&path, prefix)) {
        status = check_path(request, text, need);
    }
    return status == NGX_OK ? check_alias_path(request, route, &path, need) : status;
}

/* Checks the path that the backend receives. Returns as check_path. */
[[gnu::noinline]] static ngx_int_t check_sent_path(struct ngx_http_hivemind_site_request *request,
                                                   struct hm_login_need *need)
{
    ngx_http_request_t *r = request->r;
    const struct hm_site *site = request->site;
    if (ngx_http_hivemind_breaks_request_line(r)) {
        ngx_log_error(
            NGX_LOG_ERR, r->connection->log, 0,
            "hivemind: invalid path: \"%*s\" has restricted paths, so \"proxy_pass\" cannot send a "
            "decoded space or control character. Change the path with \"rewrite\" instead of a "
            "variable",
            site->name_size, site->name);
        return ngx_http_hivemind_refuse(r, NGX_HIVEMIND_INVALID_PATH);
    }
    const struct hm_bytes sent =
        request->file.size ? request->file : ngx_http_hivemind_get_sent_path(r);
    const struct hm_declared_route *route =
        request->is_routed ? hm_site_find_route(&site->declaration, ngx_http_hivemind_get_path(r))
                           : nullptr;
    if (!route) {
        return check_path(request, sent, need);
    }
    if (request->file.size) { /* the path of a file never has the prefix that `strip` removes */
        return check_routed_path(request, route, sent, need);
    }
    uint8_t *buffer = ngx_pnalloc(r->pool, sent.size);
    if (buffer == nullptr) {
        return NGX_HTTP_INTERNAL_SERVER_ERROR;
    }
    struct hm_bytes rest;
    return route->strip && hm_path_remove_prefix(sent, route->prefix, buffer, &rest)
               ? check_path_forms(request, sent, need)
               : check_routed_path(request, route, sent, need);
}

/* Checks the path that the client sent, and the path that nginx has normalized or rewritten. The
 * configuration decides which of the two paths the backend receives. Returns as check_path. The
 * needs may be NULL if the site has no login. */
static ngx_int_t check_routes(struct ngx_http_hivemind_site_request *request,
                              struct hm_login_need *original_need,
                              struct hm_login_need *current_need)
{
    if (request->checks_sent_path) {
        return check_sent_path(request, current_need);
    }
    ngx_http_request_t *r = request->r;
    struct hm_bytes current = {r->uri.data, r->uri.len};
    struct hm_bytes original = ngx_http_hivemind_get_original_path(r);
    ngx_int_t status = NGX_OK;
    if (ngx_http_hivemind_keeps_original_path(r) && !hm_bytes_equal(original, current)) {
        status = check_path_forms(request, original, original_need);
    }
    return status == NGX_OK ? check_path_forms(request, current, current_need) : status;
}

static bool has_byte(ngx_str_t text, u_char byte)
{
    return text.len && memchr(text.data, byte, text.len);
}

/* Like check_routes, for a site with a login. A login service may read "//admin/health" or
 * "/health#/../admin" as "/health", so such paths are refused. So is an encoded line break, with
 * which `$uri` in a directive would add the client's own headers to the backend's request. */
static ngx_int_t check_login_routes(struct ngx_http_hivemind_site_request *request)
{
    ngx_http_request_t *r = request->r;
    const struct hm_site *site = request->site;
    struct hm_login_need original = {0}, current = {0};
    ngx_int_t status = check_routes(request, &original, &current);
    request->logins = (struct ngx_http_hivemind_logins){
        original.login, current.login, original.is_by_suffix || current.is_by_suffix};
    bool is_ambiguous = original.is_ambiguous || current.is_ambiguous;
    bool is_unsafe = has_byte(r->unparsed_uri, '#') || has_byte(r->uri, CR) || has_byte(r->uri, LF);
    if (status == NGX_OK && (is_ambiguous || is_unsafe || ngx_http_hivemind_lacks_headers(r))) {
        const bool is_by_suffix = is_ambiguous && request->logins.is_by_suffix;
        ngx_log_error(
            NGX_LOG_ERR, r->connection->log, 0,
            "hivemind: invalid path: \"%*s\" has a login, so a path cannot contain \"#\" or a "
            "line break, begin with two separators, or match two different logins%s",
            site->name_size, site->name,
            is_by_suffix ? ". The login of a route also covers its prefix with a suffix, as /admin "
                           "covers /admin.json. Add a route for the file that states its `login`"
                         : "");
        if (is_by_suffix) {
            ngx_http_hivemind_report_login_suffix(r, site);
        }
        return ngx_http_hivemind_refuse(r, NGX_HIVEMIND_INVALID_PATH);
    }
    return status;
}

ngx_int_t ngx_http_hivemind_check_path(struct ngx_http_hivemind_site_request *request)
{
    const struct hm_site *site = request->site;
    if (site->has_login) {
        return check_login_routes(request);
    }
    return site->declaration.routes_count ? check_routes(request, nullptr, nullptr) : NGX_OK;
}
