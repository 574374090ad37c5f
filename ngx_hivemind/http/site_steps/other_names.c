#include "ngx_hivemind/http/site_steps/other_names.h"

#include "ngx_hivemind/common/site_lookup.h"
#include "ngx_hivemind/http/request/identity_headers.h"
#include "ngx_hivemind/http/request/outcome.h"
#include "ngx_hivemind/http/request/reasons.h"
#include "ngx_hivemind/routing/headers/forwarded_headers.h"

/* Limits the work for the host names in the headers of one request. */
#define HEADER_HOSTS_MAX 16u

/* Returns the site for the primary name of the request's `server`. Clients can also reach that
 * server through its other names, through SNI, or as the default server. */
static const struct hm_site *site_of_server(ngx_http_request_t *r, const struct hm_site *site)
{
    const ngx_http_core_srv_conf_t *server = ngx_http_get_module_srv_conf(r, ngx_http_core_module);
    return server->server_name.len ? ngx_hivemind_find_site(server->server_name) : site;
}

/* Runs the access steps for a site other than the request's host. The login service learns only
 * that host, so the site can have no logins but `shared`, which may be NULL. */
static inline ngx_int_t check_other_site(struct ngx_http_hivemind_site_request *request,
                                         const struct hm_site *site,
                                         const struct ngx_http_hivemind_logins *shared)
{
    ngx_http_request_t *r = request->r;
    struct ngx_http_hivemind_site_request at_site = {.r = r,
                                                     .check_access = request->check_access,
                                                     .site = site,
                                                     .has_rules = true,
                                                     .follows_redirect =
                                                         !ngx_http_hivemind_is_redirected(request)};
    ngx_int_t status = request->check_access(&at_site);
    site = at_site.site;
    request->states_login |= site->states_login;
    if (status == NGX_OK && site->has_login &&
        !ngx_http_hivemind_includes_logins(shared, at_site.logins)) {
        ngx_log_error(NGX_LOG_ERR, r->connection->log, 0,
                      "hivemind: the server or a header of the request names \"%*s\", whose login "
                      "a request for the host \"%V\" cannot pass",
                      site->name_size, site->name, &r->headers_in.server);
        return ngx_http_hivemind_refuse(r, NGX_HIVEMIND_LOGIN_DENIED);
    }
    return status;
}

/* Applies check_other_site to `host`, which may have a port. Counts the hosts other than the
 * request's own in `host_count`. */
static ngx_int_t check_host(struct ngx_http_hivemind_site_request *request, struct hm_bytes host,
                            const struct ngx_http_hivemind_logins *shared, size_t *host_count)
{
    ngx_http_request_t *r = request->r;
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
    if (++*host_count > HEADER_HOSTS_MAX) {
        ngx_log_error(NGX_LOG_ERR, r->connection->log, 0,
                      "hivemind: invalid request: the forwarding headers name more than %ud hosts",
                      HEADER_HOSTS_MAX);
        return ngx_http_hivemind_refuse(r, NGX_HIVEMIND_TOO_MANY_HOSTS);
    }
    const struct hm_site *site =
        ngx_hivemind_find_site((ngx_str_t){name.size, (u_char *)name.data});
    return check_other_site(request, site, shared);
}

/* Removes the next host from `value`, the rest of the header `key`. Returns false at the end, and
 * for a header that does not name hosts. */
static bool pop_header_host(struct hm_bytes key, struct hm_bytes *value, struct hm_bytes *host)
{
    if (key.size == 0 || (key.data[0] != 'h' && key.data[0] != 'x' && key.data[0] != 'f')) {
        return false; /* spares most headers the comparisons */
    }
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
static ngx_int_t check_host_headers(struct ngx_http_hivemind_site_request *request)
{
    ngx_int_t status = NGX_OK;
    size_t host_count = 0;
    for (const ngx_list_part_t *part = ngx_http_hivemind_client_headers(request->r); part;
         part = part->next) {
        HM_EACH((ngx_table_elt_t *)part->elts, part->nelts, header) {
            struct hm_bytes key = {header->lowcase_key, header->lowcase_key ? header->key.len : 0};
            struct hm_bytes value = {header->value.data, header->value.len}, host;
            while (status == NGX_OK && pop_header_host(key, &value, &host)) {
                /* A login service may decide by the host name. A login removes the forwarding
                 * headers, but Host can reach the backend. */
                const struct ngx_http_hivemind_logins *shared =
                    hm_text_is(key, "host") ? NULL : &request->logins;
                status = check_host(request, host, shared, &host_count);
            }
        }
    }
    return status;
}

ngx_int_t ngx_http_hivemind_check_other_names(struct ngx_http_hivemind_site_request *request)
{
    if (!request->has_rules) {
        return NGX_OK;
    }
    ngx_int_t status =
        check_other_site(request, site_of_server(request->r, request->site), &request->logins);
    return status == NGX_OK ? check_host_headers(request) : status;
}
