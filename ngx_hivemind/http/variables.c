#include "ngx_hivemind/http/variables.h"

#include "ngx_hivemind/common/site_lookup.h"
#include "ngx_hivemind/http/request/client_scheme.h"
#include "ngx_hivemind/http/request/outcome.h"
#include "ngx_hivemind/http/request/reasons.h"
#include "ngx_hivemind/http/request/request_id.h"
#include "ngx_hivemind/http/site_steps/guards.h"
#include "ngx_hivemind/https/certificate.h"
#include "ngx_hivemind/https/site_names.h"
#include "ngx_hivemind/process/shared_memory.h"
#include "ngx_hivemind/protocol/requests.h"

#include <hivemind/system.h>

/* $hivemind_vhost: the request's host if it is a virtual host of the cluster, otherwise empty.
 * Until the table is current, every host matches, so unknown hosts get a 502. A 404 would remove
 * pages from search engines. */
static ngx_int_t get_vhost(ngx_http_request_t *r, ngx_http_variable_value_t *v, uintptr_t data)
{
    bool has_value = data == 0 && (!hm_table_details(&ngx_hivemind_table).current ||
                                   ngx_hivemind_find_site(r->headers_in.server)->status == HM_OK);
    /* After the status is decided, as in an access log, the variable cannot have caused that
     * status. */
    if (data == 0 && !has_value && r->headers_out.status == 0) {
        (void)ngx_http_hivemind_refuse(r, NGX_HIVEMIND_UNKNOWN_SITE);
    }
    *v = (ngx_http_variable_value_t){.len = has_value ? r->headers_in.server.len & 0xfffffff : 0,
                                     .valid = 1,
                                     .data = r->headers_in.server.data};
    return NGX_OK;
}

/* Sets `v` to the root of the private CA of the closest zone that contains `site`, if any. */
static ngx_int_t get_root(ngx_http_request_t *r, struct hm_bytes site, ngx_http_variable_value_t *v)
{
    HM_LOCAL(hm_buf, roots);
    ngx_str_t root = ngx_string("");
    (void)!hm_certificate_find(&ngx_hivemind_certificates, HM_ROUTE_VHOST,
                               hm_bytes_of_text(HM_PRIVATE_ROOTS_KEY), &roots);
    for (struct hm_bytes zone = site; zone.size && root.len == 0; zone = hm_parent_domain(zone)) {
        HM_LOCAL(hm_buf, mark);
        hm_buf_printf(&mark, "#%.*s#", HM_TEXT(zone));
        const char *found = strstr(hm_buf_text(&roots), hm_buf_text(&mark));
        if (found) {
            root = (ngx_str_t){strcspn(found + mark.size, "#"), (u_char *)found + mark.size};
        }
    }
    *v = (ngx_http_variable_value_t){
        .len = root.len & 0xfffffff, .valid = 1, .data = ngx_pstrdup(r->pool, &root)};
    return v->data ? NGX_OK : NGX_ERROR;
}

/* $hivemind_acme_response: TOKEN.HASH for an http-01 request of a running order, or the root of a
 * private CA for a request of its path. Empty for other
 * requests, because the application may run its own ACME client. With `data` 0, this is
 * $hivemind_acme_thumbprint, which is only the hash. */
static ngx_int_t get_proof(ngx_http_request_t *r, ngx_http_variable_value_t *v, uintptr_t data)
{
    struct hm_bytes site = {r->headers_in.server.data, r->headers_in.server.len};
    struct hm_bytes path = {r->uri.data, r->uri.len};
    struct hm_bytes begin = hm_bytes_of_text("/.well-known/acme-challenge/");
    if (data && hm_text_is(path, HM_PRIVATE_ROOT_PATH)) {
        return get_root(r, site, v);
    }
    if (!hm_bytes_has_prefix(path, begin)) {
        *v = (ngx_http_variable_value_t){.valid = 1, .data = (u_char *)""};
        return NGX_OK;
    }
    HM_LOCAL(hm_buf, proofs);
    HM_LOCAL(hm_buf, name);
    hm_buf_printf(&name, " %.*s:%.*s.", HM_TEXT(site), (int)(path.size - begin.size),
                  (const char *)path.data + begin.size);
    (void)!hm_certificate_find(&ngx_hivemind_certificates, HM_ROUTE_VHOST,
                               hm_bytes_of_text(HM_ACME_RESPONSES_KEY), &proofs);
    const char *found = strstr(hm_buf_text(&proofs), hm_buf_text(&name));
    ngx_str_t answer = ngx_null_string;
    if (found) {
        found += data ? site.size + strlen(" :") : name.size;
        answer = (ngx_str_t){strcspn(found, " "), (u_char *)found};
    }
    *v = (ngx_http_variable_value_t){
        .len = answer.len & 0xfffffff, .valid = 1, .data = ngx_pstrdup(r->pool, &answer)};
    return v->data ? NGX_OK : NGX_ERROR;
}

/* $hivemind_https: "1" if a plain HTTP client should be redirected to HTTPS. This nginx must
 * have had the site's certificate for a minute, so that the other nodes have it too. */
static ngx_int_t get_https(ngx_http_request_t *r, ngx_http_variable_value_t *v, uintptr_t data)
{
    if (r->main->http_connection->ssl) {
        *v = (ngx_http_variable_value_t){.valid = 1, .data = (u_char *)""};
        return NGX_OK;
    }
    const struct hm_name *since =
        &ngx_hivemind_find_certificate(r->headers_in.server)->declaration.service;
    bool has = since->size && hm_wall_ms() >= strtoull(since->text, NULL, 10) + 60000;
    *v = (ngx_http_variable_value_t){
        .len = has && !ngx_http_hivemind_is_https(r), .valid = 1, .data = (u_char *)"1"};
    return NGX_OK;
}

/* The variable $hivemind_scheme: the scheme that the client used, "http" or "https". */
static ngx_int_t get_scheme(ngx_http_request_t *r, ngx_http_variable_value_t *v, uintptr_t data)
{
    const char *scheme = ngx_http_hivemind_is_https(r) ? "https" : "http";
    *v = (ngx_http_variable_value_t){.len = strlen(scheme), .valid = 1, .data = (u_char *)scheme};
    return NGX_OK;
}

/* $hivemind_upgrade: the request's Upgrade header, unless it offers HTTP/2 (h2c). After such an
 * upgrade nginx only relays bytes, so the client's later requests would bypass routes, allowlists
 * and `auth_request`. */
static ngx_int_t get_upgrade(ngx_http_request_t *r, ngx_http_variable_value_t *v, uintptr_t data)
{
    static u_char http2[] = "h2c";
    ngx_str_t offer =
        r->headers_in.upgrade ? r->headers_in.upgrade->value : (ngx_str_t)ngx_string("");
    /* The last argument is the length of the text minus one. */
    if (offer.len &&
        ngx_strlcasestrn(offer.data, offer.data + offer.len, http2, sizeof http2 - 2)) {
        offer.len = 0;
    }
    *v = (ngx_http_variable_value_t){.len = offer.len & 0xfffffff, .valid = 1, .data = offer.data};
    return NGX_OK;
}

/* The default of $hivemind_guards. Without it, nginx would warn of an uninitialized variable in the
 * servers that have no `set`. */
static ngx_int_t get_guards(ngx_http_request_t *r, ngx_http_variable_value_t *v, uintptr_t data)
{
    *v = (ngx_http_variable_value_t){.len = strlen("on"), .valid = 1, .data = (u_char *)"on"};
    return NGX_OK;
}

/* The certificate variables are always empty, so that no log or page can leak a key. They only
 * mark `ssl_certificate` as using the cluster's certificates (certificate_selection.c). */
ngx_int_t ngx_http_hivemind_add_variables(ngx_conf_t *cf)
{
    static ngx_http_variable_t variables[] = {
        {ngx_string("hivemind_vhost"), .get_handler = get_vhost},
        {ngx_string("hivemind_certificate"), .get_handler = get_vhost, .data = 1},
        {ngx_string("hivemind_certificate_key"), .get_handler = get_vhost, .data = 1},
        {ngx_string("hivemind_acme_thumbprint"), .get_handler = get_proof},
        {ngx_string("hivemind_acme_response"), .get_handler = get_proof, .data = 1},
        {ngx_string("hivemind_https"), .get_handler = get_https},
        {ngx_string("hivemind_upgrade"), .get_handler = get_upgrade},
        {ngx_string(NGX_HTTP_HIVEMIND_ID_VARIABLE),
         .get_handler = ngx_http_hivemind_get_id_variable},
        /* Changeable, so that the operator can override this variable with `map`. */
        {ngx_string("hivemind_scheme"), .get_handler = get_scheme,
         .flags = NGX_HTTP_VAR_CHANGEABLE},
        {ngx_string(NGX_HTTP_HIVEMIND_GUARDS_VARIABLE), .get_handler = get_guards,
         .flags = NGX_HTTP_VAR_CHANGEABLE},
        /* Changeable, because a configuration for release 1.1 may define these names. */
        {ngx_string("hivemind_reason"), .get_handler = ngx_http_hivemind_get_reason,
         .flags = NGX_HTTP_VAR_CHANGEABLE},
        {ngx_string("hivemind_service"), .get_handler = ngx_http_hivemind_get_service,
         .flags = NGX_HTTP_VAR_CHANGEABLE},
    };
    HM_EACH(variables, HM_COUNT(variables), row) {
        ngx_http_variable_t *variable = ngx_http_add_variable(cf, &row->name, row->flags);
        if (variable == NULL) {
            return NGX_ERROR;
        }
        variable->get_handler = row->get_handler;
        variable->data = row->data;
    }
    return NGX_OK;
}
