#include "ngx_hivemind/http/site_steps/target_access.h"

#include "ngx_hivemind/common/attempts.h"
#include "ngx_hivemind/common/site_lookup.h"
#include "ngx_hivemind/http/request/notices.h"
#include "ngx_hivemind/http/request/sent_path.h"
#include "ngx_hivemind/http/request/site_request.h"
#include "ngx_hivemind/http/site_steps/guards.h"
#include "ngx_hivemind/http/site_steps/login.h"
#include "ngx_hivemind/http/site_steps/login_check.h"
#include "ngx_hivemind/http/site_steps/private_name.h"
#include "ngx_hivemind/process/shared_memory.h"

/* Returns the site if it still routes the request to the peer's target, and otherwise NULL. */
static const struct hm_site *site_of_route(const ngx_http_request_t *r,
                                           const struct ngx_hivemind_peer *peer)
{
    const struct hm_site *site = ngx_hivemind_find_site(peer->value);
    if (site->generation == peer->route_generation) {
        return site;
    }
    const struct hm_declared_route *route =
        hm_site_find_route(&site->declaration, ngx_http_hivemind_get_path(r));
    return route && hm_name_equal(&route->service, &peer->target.service) ? site : NULL;
}

static const struct hm_site *site_of_target(const ngx_http_request_t *r,
                                            const struct ngx_hivemind_peer *peer)
{
    return peer->has_path_route ? site_of_route(r, peer)
                                : ngx_hivemind_find_target_site(&peer->target, peer->value);
}

/* `status` is that of the access steps, which have logged the rule of their own refusal. */
static void report_sent_path(const ngx_http_request_t *r, const struct hm_site *site,
                             ngx_int_t status)
{
    if (status == NGX_OK) {
        ngx_log_error(
            NGX_LOG_ERR, r->connection->log, 0,
            "hivemind: \"proxy_pass\" sends a path of \"%*s\" whose login the request has "
            "not passed. If clients should sign in, change the path with \"rewrite\" "
            "instead. If the page is public, add a route with `login: none` for the sent "
            "path, which clients can then also request directly",
            site->name_size, site->name);
    } else if (status == NGX_HTTP_BAD_REQUEST &&
               hm_bytes_has_prefix(ngx_http_hivemind_get_sent_path(r), hm_bytes_of_text("//"))) {
        ngx_log_error(NGX_LOG_ERR, r->connection->log, 0,
                      "hivemind: \"proxy_pass\" sends a path of \"%*s\" that begins with two "
                      "slashes. End the location with a slash, as in \"location /v1/\"",
                      site->name_size, site->name);
    }
    ngx_http_hivemind_raise_notice(r, HM_NOTICE_SENT_PATH, site->kind,
                                   (struct hm_bytes){site->name, site->name_size});
}

/* Call after the access steps. */
static bool has_passed_logins(const struct ngx_http_hivemind_site_request *at_site)
{
    return !at_site->site->has_login ||
           ngx_http_hivemind_has_passed_login(at_site->r, at_site->site, at_site->logins);
}

/* Applies the rules of a virtual host to the path that `proxy_pass` has put into the request. It is
 * too late to ask a login service. Not inline, so that other requests do not pay for the stack
 * frame. */
[[gnu::noinline]] static enum ngx_hivemind_reason
check_sent_path(const struct ngx_http_hivemind_upstream_request *request,
                const struct hm_site *site)
{
    ngx_http_request_t *r = request->r;
    struct ngx_http_hivemind_site_request at_site = {.r = r,
                                                     .check_access = request->check_access,
                                                     .site = site,
                                                     .has_rules = true,
                                                     .follows_redirect = true,
                                                     .checks_sent_path = true,
                                                     .is_routed = request->peer.has_path_route ||
                                                                  request->is_stripped};
    const ngx_int_t status = request->check_access(&at_site);
    site = at_site.site;
    if (status == NGX_OK && has_passed_logins(&at_site)) {
        return NGX_HIVEMIND_NO_REASON;
    }
    report_sent_path(r, site, status);
    return status == NGX_OK ? NGX_HIVEMIND_LOGIN_SKIPPED : NGX_HIVEMIND_SERVICE_ALLOWLIST;
}

/* The site steps ignore the client's URI after `error_page`, but `$request_uri` still sends it. */
static inline bool has_unchecked_path(const struct ngx_http_hivemind_upstream_request *request)
{
    const ngx_http_request_t *r = request->r;
    return request->peer.conf->by_vhost &&
           (ngx_http_hivemind_sends_other_uri(r) ||
            (r->upstream->uri.len && !ngx_http_hivemind_keeps_original_path(r)));
}

static inline enum ngx_hivemind_reason
check_site(const struct ngx_http_hivemind_upstream_request *request, const struct hm_site *site)
{
    ngx_http_request_t *r = request->r;
    struct ngx_http_hivemind_site_request at_site = {.r = r,
                                                     .check_access = request->check_access,
                                                     .site = site,
                                                     .has_rules = true,
                                                     .follows_redirect = true};
    if (!site || request->check_access(&at_site) != NGX_OK) {
        return NGX_HIVEMIND_SERVICE_ALLOWLIST;
    }
    const struct hm_site *rules = at_site.site;
    if (!rules->restricts_paths) {
        return NGX_HIVEMIND_NO_REASON;
    }
    if (!has_passed_logins(&at_site)) {
        ngx_log_error(NGX_LOG_ERR, r->connection->log, 0,
                      "hivemind: the request has not passed the login of \"%*s\". Only requests "
                      "with that host name can reach the site",
                      rules->name_size, rules->name);
        return NGX_HIVEMIND_LOGIN_SKIPPED;
    }
    return has_unchecked_path(request) ? check_sent_path(request, site) : NGX_HIVEMIND_NO_REASON;
}

enum ngx_hivemind_reason
ngx_http_hivemind_check_target(const struct ngx_http_hivemind_upstream_request *request)
{
    ngx_http_request_t *r = request->r;
    const struct ngx_hivemind_peer *peer = &request->peer;
    if (peer->target.marks & HM_ROUTE_PRIVATE &&
        !ngx_http_hivemind_admits_to_private_target(request)) {
        return NGX_HIVEMIND_PRIVATE_TARGET;
    }
    if (!hm_table_has_rules(&ngx_hivemind_table) || ngx_http_hivemind_is_login_check(r)) {
        return NGX_HIVEMIND_NO_REASON;
    }
    const struct hm_site *site = site_of_target(r, peer);
    enum ngx_hivemind_reason reason = check_site(request, site);
    if (reason != NGX_HIVEMIND_NO_REASON) {
        return reason;
    }
    const struct hm_site *replacement;
    reason =
        ngx_http_hivemind_check_target_guards(request, site, (struct hm_bytes){}, &replacement);
    return replacement ? check_site(request, replacement) : reason;
}

/* ---- substituted files ---- */

/* `route` may be nullptr. `status` is that of the access steps, which have logged the rule of their
 * own refusal. */
static void report_file(const struct ngx_http_hivemind_site_request *at_site,
                        const struct hm_declared_route *route, ngx_int_t status)
{
    HM_LOCAL(hm_buf, path);
    if (route && route->strip) {
        hm_buf_append(&path, route->prefix.data, route->prefix.size);
    }
    hm_buf_append(&path, at_site->file.data, at_site->file.size);
    ngx_log_t *log = at_site->r->connection->log;
    const struct hm_site *site = at_site->site;
    if (status == NGX_OK) {
        ngx_log_error(
            NGX_LOG_ERR, log, 0,
            "hivemind: the response would be the file %*s of \"%*s\", whose login the request "
            "has not passed. If the file is public, add the route `{prefix: %*s, login: none}`",
            path.size, path.data, site->name_size, site->name, path.size, path.data);
    } else {
        ngx_log_error(NGX_LOG_ERR, log, 0,
                      "hivemind: the response would be the file %*s of \"%*s\", whose rules refuse "
                      "the request",
                      path.size, path.data, site->name_size, site->name);
    }
}

static bool passes_file_rules(const struct ngx_http_hivemind_upstream_request *request,
                              const struct hm_site *site, struct hm_bytes file)
{
    if (!site->restricts_paths && site->target.size == 0) {
        return true;
    }
    ngx_http_request_t *r = request->r;
    const struct hm_declared_route *route =
        hm_site_find_route(&site->declaration, ngx_http_hivemind_get_path(r));
    struct ngx_http_hivemind_site_request at_site = {
        .r = r,
        .check_access = request->check_access,
        .site = site,
        .has_rules = true,
        .follows_redirect = true,
        .checks_sent_path = true,
        .is_routed = route && (route->strip || hm_site_is_left_by(site, route)),
        .file = file};
    const ngx_int_t status = request->check_access(&at_site);
    if (status == NGX_OK && has_passed_logins(&at_site)) {
        return true;
    }
    report_file(&at_site, route, status);
    return false;
}

bool ngx_http_hivemind_may_receive_file(const struct ngx_http_hivemind_upstream_request *request,
                                        struct hm_bytes file)
{
    if (!hm_table_has_rules(&ngx_hivemind_table) || ngx_http_hivemind_is_login_check(request->r)) {
        return true;
    }
    const struct hm_site *site = site_of_target(request->r, &request->peer);
    const struct hm_site *replacement;
    return site && passes_file_rules(request, site, file) &&
           ngx_http_hivemind_check_target_guards(request, site, file, &replacement) ==
               NGX_HIVEMIND_NO_REASON &&
           (!replacement || passes_file_rules(request, replacement, file));
}
