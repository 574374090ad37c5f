#include "ngx_hivemind/http/upstream/backend_tls.h"

#include "ngx_hivemind/http/request/location_settings.h"
#include "ngx_hivemind/http/request/module.h"
#include "ngx_hivemind/process/configuration.h"

#if (NGX_HTTP_SSL)

/* The last session for each key. */
#define SESSIONS 1024
static struct session {
    uint64_t key;
    ngx_ssl_session_t *session;
} sessions[SESSIONS];

ngx_int_t ngx_http_hivemind_resume_session(ngx_connection_t *connection, uint64_t key)
{
    const struct session *known = &sessions[key % SESSIONS];
    return known->session && known->key == key ? ngx_ssl_set_session(connection, known->session)
                                               : NGX_OK;
}

void ngx_http_hivemind_save_session(ngx_connection_t *connection, uint64_t key)
{
    struct session *known = &sessions[key % SESSIONS];
    ngx_ssl_session_t *session = ngx_ssl_get_session(connection);
    if (session) {
        if (known->session) {
            ngx_ssl_free_session(known->session);
        }
        *known = (struct session){key, session};
    }
}

ngx_int_t ngx_http_hivemind_create_backend_tls(ngx_conf_t *cf)
{
    ngx_ssl_t *tls = ngx_pcalloc(cf->pool, sizeof *tls);
    ngx_pool_cleanup_t *cleanup = ngx_pool_cleanup_add(cf->pool, 0);
    if (tls == NULL || cleanup == NULL) {
        return NGX_ERROR;
    }
    tls->log = cf->log;
    if (ngx_ssl_create(tls, NGX_SSL_TLSv1_2 | NGX_SSL_TLSv1_3, NULL) != NGX_OK) {
        return NGX_ERROR;
    }
    cleanup->handler = ngx_ssl_cleanup_ctx;
    cleanup->data = tls;
    ngx_hivemind_conf_of(cf->cycle)->backend_tls = tls;
    return ngx_ssl_client_session_cache(cf, tls, 1);
}

static bool has_scheme(const ngx_http_upstream_t *upstream, const char *scheme)
{
    return hm_text_is((struct hm_bytes){upstream->schema.data, upstream->schema.len}, scheme);
}

/* Returns the proxy settings of the request's location with the module's TLS context, or NULL if
 * memory is exhausted. All requests of the location share one copy, because the default `keepalive`
 * of nginx 1.29.7 and later reuses a connection only for settings with the same address. */
static ngx_http_upstream_conf_t *find_tls_settings(ngx_http_request_t *r)
{
    struct ngx_http_hivemind_location *location =
        ngx_http_get_module_loc_conf(r, ngx_http_hivemind_module);
    if (location->tls_settings == NULL) {
        ngx_http_upstream_conf_t *copy = ngx_palloc(ngx_cycle->pool, sizeof *copy);
        if (copy == NULL) {
            return NULL;
        }
        *copy = *r->upstream->conf;
        copy->ssl = ngx_hivemind_conf_of((ngx_cycle_t *)ngx_cycle)->backend_tls;
        location->tls_settings = copy;
    }
    return location->tls_settings;
}

ngx_int_t ngx_http_hivemind_select_backend_tls(ngx_http_request_t *r, bool uses_tls)
{
    ngx_http_upstream_t *upstream = r->upstream;
    if (upstream->ssl == uses_tls || !has_scheme(upstream, "http://")) {
        return NGX_DECLINED;
    }
    /* nginx creates a context only for a location that may use https://. The request gets a copy of
     * the location's settings, because some versions of nginx use TLS for every request of a
     * location that has a context. */
    if (upstream->conf->ssl == NULL || upstream->conf->ssl->ctx == NULL) {
        ngx_http_upstream_conf_t *settings = find_tls_settings(r);
        if (settings == NULL) {
            return NGX_ERROR;
        }
        upstream->conf = settings;
    }
    upstream->ssl = uses_tls;
    return NGX_OK;
}

#else

/* Built without TLS, the module may run in an nginx that has it. */
ngx_int_t ngx_http_hivemind_resume_session(ngx_connection_t *connection, uint64_t key)
{
    return NGX_OK;
}

void ngx_http_hivemind_save_session(ngx_connection_t *connection, uint64_t key)
{
}

ngx_int_t ngx_http_hivemind_create_backend_tls(ngx_conf_t *cf)
{
    return NGX_OK;
}

ngx_int_t ngx_http_hivemind_select_backend_tls(ngx_http_request_t *r, bool uses_tls)
{
    return NGX_DECLINED;
}

#endif
