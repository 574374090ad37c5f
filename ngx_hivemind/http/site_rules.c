/* Applies the rules of sites (site_rules.h) to requests. */
#include "ngx_hivemind/common/attempts.h"
#include "ngx_hivemind/common/client_addresses.h"
#include "ngx_hivemind/common/site_lookup.h"
#include "ngx_hivemind/http/cache_bypass.h"
#include "ngx_hivemind/http/identity_headers.h"
#include "ngx_hivemind/http/location_settings.h"
#include "ngx_hivemind/http/module.h"
#include "ngx_hivemind/http/outcome.h"
#include "ngx_hivemind/http/server_selection.h"
#include "ngx_hivemind/http/site_options.h"
#include "ngx_hivemind/http/steps/login.h"
#include "ngx_hivemind/http/steps/loop_detection.h"
#include "ngx_hivemind/process/shared_memory.h"
#include "ngx_hivemind/routing/forwarded_headers.h"
#include "ngx_hivemind/routing/prefix_removal.h"

/* Limits the work for the host names in the headers of one request. */
#define HEADER_HOSTS_MAX 16u

/* This worker's cached lookups: for the request's server, and for any other name. */
static struct hm_site of_server, other;

/* Returns true if the lists allow every client that a request header names. */
static bool allows_header(const ngx_connection_t *c, struct ngx_hivemind_allowlists lists,
                          const ngx_table_elt_t *header)
{
    struct hm_bytes key = {header->lowcase_key, header->lowcase_key ? header->key.len : 0};
    if (key.size == 0 || (key.data[0] != 'x' && key.data[0] != 'f')) {
        return true; /* spares most headers the comparisons */
    }
    if (hm_text_is(key, "x-forwarded-for") || hm_text_is(key, "x-real-ip")) {
        return ngx_hivemind_allows_all(c, lists, header->value);
    }
    if (!hm_text_is(key, "forwarded")) {
        return true;
    }
    struct hm_bytes rest = {header->value.data, header->value.len}, client;
    while (hm_forwarded_next_parameter(&rest, "for", &client)) {
        if (!ngx_hivemind_allows_client(c, lists, client)) {
            return false;
        }
    }
    return true;
}

/* Returns true if nginx rejected the request before reading all headers, and `error_page`
 * continues to process it. The state does not show this for HTTP/0.9 and HTTP/3. */
static bool lacks_headers(const ngx_http_request_t *r)
{
    return r->main->http_state == NGX_HTTP_READING_REQUEST_STATE &&
           r->http_version >= NGX_HTTP_VERSION_10 && r->http_version <= NGX_HTTP_VERSION_20;
}

/* Returns true if the lists allow the peer and every client in the forwarding headers. A forged
 * header can only deny access. */
static bool admits_client(ngx_http_request_t *r, struct ngx_hivemind_allowlists lists)
{
    bool admitted = !lacks_headers(r) && ngx_hivemind_admits_connection(r->connection, lists);
    for (const ngx_list_part_t *part = ngx_http_hivemind_client_headers(r); part;
         part = part->next) {
        HM_EACH((ngx_table_elt_t *)part->elts, part->nelts, header) {
            admitted = admitted && allows_header(r->connection, lists, header);
        }
    }
    return admitted;
}

/* Applies the allowlists of some routes of a site. Returns NGX_OK or an HTTP status. */
static ngx_int_t check_restrictions(ngx_http_request_t *r, const struct hm_site *site,
                                    hm_route_set restrictions)
{
    if (restrictions) {
        ngx_http_hivemind_bypass_cache(r); /* a cached page would outlast the route */
    }
    for (; restrictions; restrictions &= restrictions - 1) {
        const struct hm_declared_route *route = &site->routes[__builtin_ctz(restrictions)];
        if (!admits_client(r, (struct ngx_hivemind_allowlists){site, route})) {
            return ngx_http_hivemind_refuse(r, NGX_HIVEMIND_ROUTE_ALLOWLIST);
        }
    }
    return NGX_OK;
}

/* Returns NGX_OK if the site's routes allow every interpretation of a path, or an HTTP status.
 * Adds the logins of the path to `need`. */
static ngx_int_t check_path(ngx_http_request_t *r, const struct hm_site *site, struct hm_bytes text,
                            struct hm_login_need *need)
{
    uint8_t *buffer = ngx_pnalloc(r->pool, text.size + 1);
    if (buffer == NULL) {
        return NGX_HTTP_INTERNAL_SERVER_ERROR;
    }
    struct hm_request_path path = hm_request_path_parse(text, buffer);
    if (path.has_dot_segment) {
        ngx_log_error(NGX_LOG_ERR, r->connection->log, 0,
                      "hivemind: invalid path: \"%*s\" has routes or a login, so a path cannot "
                      "contain the segments \".\" and \"..\"",
                      site->name_size, site->name);
        return ngx_http_hivemind_refuse(r, NGX_HIVEMIND_INVALID_PATH);
    }
    if (site->has_login) {
        hm_site_add_logins(&site->declaration, &path, need);
        need->is_ambiguous |= path.may_have_host;
    }
    return check_restrictions(r, site, hm_site_find_restrictions(&site->declaration, &path));
}

/* Checks what remains of `text` after `route` has removed its prefix. Returns as check_path. */
static ngx_int_t check_stripped_path(ngx_http_request_t *r, const struct hm_site *site,
                                     const struct hm_declared_route *route, struct hm_bytes text,
                                     struct hm_login_need *need)
{
    uint8_t *buffer = ngx_pnalloc(r->pool, 2 * text.size + 1);
    if (buffer == NULL) {
        return NGX_HTTP_INTERNAL_SERVER_ERROR;
    }
    struct hm_bytes rest;
    if (!hm_path_remove_prefix(text, route->prefix, buffer, &rest)) {
        return NGX_OK;
    }
    const struct hm_request_path path = hm_request_path_parse(rest, buffer + rest.size);
    /* Without its prefix, "/api/\host/admin" would look like a host name and the path "/admin",
     * which avoids the allowlist of a route for "/api/admin". */
    if (path.may_have_host) {
        ngx_log_error(NGX_LOG_ERR, r->connection->log, 0,
                      "hivemind: invalid path: after a route has removed its prefix, the path "
                      "cannot begin with two separators");
        return ngx_http_hivemind_refuse(r, NGX_HIVEMIND_INVALID_PATH);
    }
    if (site->has_login) {
        hm_site_add_alias_logins(&site->declaration, route, &path, need);
    }
    return check_restrictions(r, site,
                              hm_site_find_alias_restrictions(&site->declaration, route, &path));
}

static const struct hm_declared_route *find_route(const ngx_http_request_t *r,
                                                  const struct hm_site *site)
{
    return hm_site_find_route(&site->declaration, (struct hm_bytes){r->uri.data, r->uri.len});
}

/* Checks a path with and without the prefix that its route removes. Returns as check_path. */
static ngx_int_t check_path_forms(ngx_http_request_t *r, const struct hm_site *site,
                                  struct hm_bytes text, struct hm_login_need *need)
{
    ngx_int_t status = check_path(r, site, text, need);
    if (status != NGX_OK || !site->strips) {
        return status;
    }
    const struct hm_declared_route *route = find_route(r, site);
    return route && route->strip ? check_stripped_path(r, site, route, text, need) : NGX_OK;
}

/* Returns true if `error_page` has replaced the URI. A named location keeps the URI. */
static bool is_error_page(const ngx_http_request_t *r)
{
    return !r->valid_unparsed_uri && (r->error_page || r->err_status);
}

/* Checks the path that the client sent, and the path that nginx has normalized or rewritten. The
 * configuration decides which of the two paths the backend receives. Returns as check_path. The
 * needs may be NULL if the site has no login. */
static ngx_int_t check_routes(ngx_http_request_t *r, const struct hm_site *site,
                              struct hm_login_need *original_need,
                              struct hm_login_need *current_need)
{
    struct hm_bytes current = {r->uri.data, r->uri.len};
    struct hm_bytes original = {r->unparsed_uri.data, r->unparsed_uri.len};
    const uint8_t *query = original.size ? memchr(original.data, '?', original.size) : NULL;
    if (query) {
        original.size = (size_t)(query - original.data);
    }
    ngx_int_t status = NGX_OK;
    if (r == r->main && !is_error_page(r) && !hm_bytes_equal(original, current)) {
        status = check_path_forms(r, site, original, original_need);
    }
    return status == NGX_OK ? check_path_forms(r, site, current, current_need) : status;
}

static bool has_byte(ngx_str_t text, u_char byte)
{
    return text.len && memchr(text.data, byte, text.len);
}

/* Like check_routes, for a site with a login. A login service may read "//admin/health" or
 * "/health#/../admin" as "/health", so such paths are refused. So is an encoded line break, with
 * which `$uri` in a directive would add the client's own headers to the backend's request. */
static ngx_int_t check_login_routes(ngx_http_request_t *r, const struct hm_site *site,
                                    struct ngx_http_hivemind_logins *logins)
{
    struct hm_login_need original = {0}, current = {0};
    ngx_int_t status = check_routes(r, site, &original, &current);
    *logins = (struct ngx_http_hivemind_logins){original.login, current.login};
    bool is_ambiguous = original.is_ambiguous || current.is_ambiguous;
    bool is_unsafe = has_byte(r->unparsed_uri, '#') || has_byte(r->uri, CR) || has_byte(r->uri, LF);
    if (status == NGX_OK && (is_ambiguous || is_unsafe || lacks_headers(r))) {
        ngx_log_error(
            NGX_LOG_ERR, r->connection->log, 0,
            "hivemind: invalid path: \"%*s\" has a login, so a path cannot contain \"#\" or a "
            "line break, begin with two separators, or match two different logins",
            site->name_size, site->name);
        return ngx_http_hivemind_refuse(r, NGX_HIVEMIND_INVALID_PATH);
    }
    return status;
}

/* Returns NGX_OK if the allowlists of a site and its routes allow the request, or an HTTP status.
 * Sets the zeroed `logins` to those that the request must pass too. */
static inline ngx_int_t check_site(ngx_http_request_t *r, const struct hm_site *site,
                                   struct ngx_http_hivemind_logins *logins)
{
    if (site->is_closed && !admits_client(r, (struct ngx_hivemind_allowlists){.site = site})) {
        return ngx_http_hivemind_refuse(r, NGX_HIVEMIND_SITE_ALLOWLIST);
    }
    if (site->has_login) {
        return check_login_routes(r, site, logins);
    }
    return site->declaration.routes_count ? check_routes(r, site, NULL, NULL) : NGX_OK;
}

/* Returns the site if it still routes the request to the peer's target, and otherwise NULL. */
static const struct hm_site *site_of_route(const ngx_http_request_t *r,
                                           const struct ngx_hivemind_peer *peer)
{
    const struct hm_site *site = ngx_hivemind_find_site(peer->value);
    if (site->generation == peer->route_generation) {
        return site;
    }
    const struct hm_declared_route *route = find_route(r, site);
    return route && hm_name_equal(&route->service, &peer->target.service) ? site : NULL;
}

enum ngx_hivemind_reason ngx_http_hivemind_check_target(ngx_http_request_t *r,
                                                        const struct ngx_hivemind_peer *peer)
{
    if (!hm_table_has_rules(&ngx_hivemind_table) || ngx_http_hivemind_is_login_check(r)) {
        return NGX_HIVEMIND_NO_REASON;
    }
    const struct hm_site *site = peer->has_path_route
                                     ? site_of_route(r, peer)
                                     : ngx_hivemind_find_target_site(&peer->target, peer->value);
    struct ngx_http_hivemind_logins logins = {0};
    if (!site || check_site(r, site, &logins) != NGX_OK) {
        return NGX_HIVEMIND_SERVICE_ALLOWLIST;
    }
    if (site->has_login && !ngx_http_hivemind_has_passed_login(r, site, logins)) {
        ngx_log_error(NGX_LOG_ERR, r->connection->log, 0,
                      "hivemind: the request has not passed the login of \"%*s\". Only requests "
                      "with that host name can reach the site",
                      site->name_size, site->name);
        return NGX_HIVEMIND_LOGIN_SKIPPED;
    }
    return NGX_HIVEMIND_NO_REASON;
}

bool ngx_http_hivemind_remove_prefix(ngx_http_request_t *r, struct hm_bytes prefix)
{
    if (!ngx_http_hivemind_find_request_line_end(r->upstream)) {
        ngx_log_error(NGX_LOG_ERR, r->connection->log, 0,
                      "hivemind: cannot remove %s%*s from the path of a routed request: this "
                      "requires \"proxy_pass\" with HTTP/1",
                      prefix.size ? "the prefix " : "the extra leading slashes", prefix.size,
                      prefix.size ? prefix.data : (const uint8_t *)"");
        return false;
    }
    ngx_buf_t *head = r->upstream->request_bufs->buf;
    HM_LOCAL(hm_buf, text);
    if (!hm_request_remove_prefix(
            (struct hm_bytes){head->start, (size_t)(head->last - head->start)}, prefix, &text)) {
        return true;
    }
    u_char *copy = ngx_pnalloc(r->pool, text.size);
    if (copy) {
        head->start = head->pos = copy;
        head->end = head->last = ngx_cpymem(copy, text.data, text.size);
    }
    return copy != NULL;
}

/* Returns the site for the primary name of the request's `server`. Clients can also reach that
 * server through its other names, through SNI, or as the default server. */
static const struct hm_site *site_of_server(ngx_http_request_t *r, const struct hm_site *site)
{
    const ngx_http_core_srv_conf_t *server = ngx_http_get_module_srv_conf(r, ngx_http_core_module);
    struct hm_bytes name = {server->server_name.data, server->server_name.len};
    return name.size ? hm_site_find(&ngx_hivemind_table, HM_ROUTE_VHOST, name, &of_server) : site;
}

/* What the sites that a request names require of the request. */
struct requirements {
    struct ngx_http_hivemind_logins logins; /* of the request's own host */
    bool states_login;                      /* one of the sites has the key `login` */
    size_t host_count;                      /* the other hosts in the headers */
};

/* Returns true if `login` is NULL, or is one of `logins`, which may be NULL. */
static bool is_shared(const struct hm_site_login *login,
                      const struct ngx_http_hivemind_logins *logins)
{
    return !login || (logins && (hm_site_login_equal(login, logins->original) ||
                                 hm_site_login_equal(login, logins->current)));
}

/* Like check_site, for a site other than the request's host. The login service learns only that
 * host, so the site can have no logins but `shared`, which may be NULL. */
static inline ngx_int_t check_other_site(ngx_http_request_t *r, const struct hm_site *site,
                                         const struct ngx_http_hivemind_logins *shared,
                                         struct requirements *requirements)
{
    struct ngx_http_hivemind_logins logins = {0};
    ngx_int_t status = check_site(r, site, &logins);
    requirements->states_login |= site->states_login;
    if (status == NGX_OK && site->has_login &&
        !(is_shared(logins.original, shared) && is_shared(logins.current, shared))) {
        ngx_log_error(NGX_LOG_ERR, r->connection->log, 0,
                      "hivemind: the server or a header of the request names \"%*s\", whose login "
                      "a request for the host \"%V\" cannot pass",
                      site->name_size, site->name, &r->headers_in.server);
        return ngx_http_hivemind_refuse(r, NGX_HIVEMIND_LOGIN_DENIED);
    }
    return status;
}

/* Applies check_other_site to `host`, which may have a port. */
static ngx_int_t check_host(ngx_http_request_t *r, struct hm_bytes host,
                            const struct ngx_http_hivemind_logins *shared,
                            struct requirements *requirements)
{
    const uint8_t *port = host.size ? memchr(host.data, ':', host.size) : NULL;
    struct hm_bytes name = {host.data, port ? (size_t)(port - host.data) : host.size};
    if (name.size && name.data[name.size - 1] == '.') {
        name.size--;
    }
    if (name.size == r->headers_in.server.len &&
        (ngx_memcmp(name.data, r->headers_in.server.data, name.size) == 0 || /* usual, and faster */
         ngx_strncasecmp((u_char *)name.data, r->headers_in.server.data, name.size) == 0)) {
        return NGX_OK;
    }
    if (++requirements->host_count > HEADER_HOSTS_MAX) {
        ngx_log_error(NGX_LOG_ERR, r->connection->log, 0,
                      "hivemind: invalid request: the forwarding headers name more than %ud hosts",
                      HEADER_HOSTS_MAX);
        return ngx_http_hivemind_refuse(r, NGX_HIVEMIND_TOO_MANY_HOSTS);
    }
    return check_other_site(r, hm_site_find(&ngx_hivemind_table, HM_ROUTE_VHOST, name, &other),
                            shared, requirements);
}

/* Removes the next host from `value`, the rest of the header `key`. Returns false at the end, and
 * for a header that does not name hosts. */
static bool pop_header_host(struct hm_bytes key, struct hm_bytes *value, struct hm_bytes *host)
{
    if (hm_text_is(key, "host")) {
        *host = *value;
        value->size = 0;
        return host->size > 0;
    }
    if (hm_text_is(key, "x-forwarded-host")) {
        *host = hm_forwarded_next_item(value);
        return host->size > 0;
    }
    return hm_text_is(key, "forwarded") && hm_forwarded_next_parameter(value, "host", host);
}

/* Applies check_other_site to every site that a backend may take from the headers. nginx prefers a
 * host in the request line, but `$http_host`, FastCGI, uwsgi and SCGI pass the Host header on.
 * Frameworks that trust their proxy prefer the forwarding headers. */
static ngx_int_t check_host_headers(ngx_http_request_t *r, struct requirements *requirements)
{
    ngx_int_t status = NGX_OK;
    for (const ngx_list_part_t *part = ngx_http_hivemind_client_headers(r); part;
         part = part->next) {
        HM_EACH((ngx_table_elt_t *)part->elts, part->nelts, header) {
            struct hm_bytes key = {header->lowcase_key, header->lowcase_key ? header->key.len : 0};
            struct hm_bytes value = {header->value.data, header->value.len}, host;
            while (status == NGX_OK && pop_header_host(key, &value, &host)) {
                /* A login service may decide by the host name. A login removes the forwarding
                 * headers, but Host can reach the backend. */
                const struct ngx_http_hivemind_logins *shared =
                    hm_text_is(key, "host") ? NULL : &requirements->logins;
                status = check_host(r, host, shared, requirements);
            }
        }
    }
    return status;
}

/* Applies the allowlists and the login. Returns NGX_OK, NGX_AGAIN or an HTTP status. */
static ngx_int_t check_access(ngx_http_request_t *r, const struct hm_site *site)
{
    struct requirements requirements = {.states_login = site->states_login};
    ngx_int_t status = check_site(r, site, &requirements.logins);
    if (status == NGX_OK) {
        status = check_other_site(r, site_of_server(r, site), &requirements.logins, &requirements);
    }
    if (status == NGX_OK) {
        status = check_host_headers(r, &requirements);
    }
    /* The session of a client belongs to the target of a redirected name. */
    bool is_redirected = site->target.size && r == r->main;
    if (status == NGX_OK && requirements.states_login && !is_redirected) {
        status = ngx_http_hivemind_require_login(r, site, requirements.logins);
    }
    return status;
}

/* Returns the site whose rules apply to the request, or NULL. */
static const struct hm_site *find_request_site(const ngx_http_request_t *r)
{
    if (!hm_table_has_rules(&ngx_hivemind_table) || !ngx_http_hivemind_has_site_rules(r)) {
        return NULL;
    }
    return ngx_hivemind_find_site(r->headers_in.server);
}

/* As the module's context of a request: the site has no response headers. */
static char without_headers;

bool ngx_http_hivemind_apply_site_headers(ngx_http_request_t *r)
{
    const struct hm_site *site = r == r->main ? find_request_site(r) : NULL;
    return !site || ngx_http_hivemind_set_site_headers(r, site);
}

static bool has_body(const ngx_http_request_t *r)
{
    return r->headers_in.content_length_n > 0 || r->headers_in.chunked;
}

/* Not inline, so that a request without rules does not pay for the stack frame. */
static __attribute__((noinline)) ngx_int_t apply_site_rules(ngx_http_request_t *r)
{
    if (ngx_http_hivemind_is_login_check(r)) {
        return ngx_http_hivemind_prepare_login_check(r);
    }
    const struct hm_site *site = find_request_site(r);
    ngx_int_t status = site ? check_access(r, site) : NGX_OK;
    if (!site || site->header_count == 0) { /* spares the header filter a lookup */
        ngx_http_set_ctx(r, &without_headers, ngx_http_hivemind_module);
    }
    if (status != NGX_OK || r != r->main) {
        return status == NGX_OK ? NGX_DECLINED : status;
    }
    if (has_body(r)) {
        status = ngx_http_hivemind_limit_body(r, site);
        if (status != NGX_OK) {
            return status;
        }
    }
    bool may_redirect = site && (site->target.size || site->has_options);
    return may_redirect ? ngx_http_hivemind_apply_redirects(r, site) : NGX_DECLINED;
}

static ngx_int_t apply_rules(ngx_http_request_t *r)
{
    if (hm_table_has_rules(&ngx_hivemind_table) || r != r->main || has_body(r)) {
        return apply_site_rules(r);
    }
    ngx_http_set_ctx(r, &without_headers, ngx_http_hivemind_module);
    return NGX_DECLINED;
}

static ngx_http_request_body_filter_pt next_body_filter;

static ngx_int_t filter_request_body(ngx_http_request_t *r, ngx_chain_t *chunks)
{
    if (r->headers_in.chunked) { /* for every HTTP version, this means an unknown length */
        ngx_int_t status = ngx_http_hivemind_limit_chunks(r, find_request_site(r));
        if (status != NGX_OK) {
            return status;
        }
    }
    return next_body_filter(r, chunks);
}

/* The handler is the last one before the access phase. That is after `return` and `real_ip`, and
 * neither `satisfy any` nor a subrequest skips it. nginx runs a phase's list from its end. */
ngx_int_t ngx_http_hivemind_add_rules(ngx_http_core_main_conf_t *core)
{
    ngx_array_t *list = &core->phases[NGX_HTTP_PREACCESS_PHASE].handlers;
    if (ngx_array_push(list) == NULL) {
        return NGX_ERROR;
    }
    ngx_http_handler_pt *handlers = list->elts;
    ngx_memmove(handlers + 1, handlers, (list->nelts - 1) * sizeof *handlers);
    handlers[0] = apply_rules;
    next_body_filter = ngx_http_top_request_body_filter;
    ngx_http_top_request_body_filter = filter_request_body;
    return NGX_OK;
}
