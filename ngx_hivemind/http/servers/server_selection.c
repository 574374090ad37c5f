#include "ngx_hivemind/http/servers/server_selection.h"

#include "ngx_hivemind/common/site_lookup.h"
#include "ngx_hivemind/http/request/location_settings.h"
#include "ngx_hivemind/http/servers/certificate_selection.h"
#include "ngx_hivemind/http/servers/zone_wildcards.h"
#include "ngx_hivemind/protocol/local_config.h"

static const ngx_str_t sites_name = ngx_string("hivemind.sites");

/* The server with this name, in lower case, at the port of the connection; NULL: none. */
static ngx_http_core_srv_conf_t *find_server(const ngx_http_connection_t *hc, ngx_str_t name)
{
    ngx_http_virtual_names_t *names = hc->addr_conf->virtual_names;
    void *found = names ? ngx_hash_find_combined(&names->names, ngx_hash_key(name.data, name.len),
                                                 name.data, name.len)
                        : NULL;
#if (NGX_PCRE)
    for (ngx_uint_t i = 0; names && !found && i < names->nregex; i++) {
        if (ngx_regex_exec(names->regex[i].regex->regex, &name, NULL, 0) >= 0) {
            found = names->regex[i].server;
        }
    }
#endif
    return found;
}

/* Returns the server "hivemind.sites" if it should handle this name, otherwise NULL. Most ports
 * have no such server, or no other server. */
static ngx_http_core_srv_conf_t *server_of_site(const ngx_http_connection_t *hc, ngx_str_t name)
{
    ngx_http_core_srv_conf_t *server = find_server(hc, sites_name);
    bool is_site = server && ngx_hivemind_find_site(name)->status == HM_OK;
    return is_site && find_server(hc, name) == NULL ? server : NULL;
}

#if (NGX_HTTP_SSL)

static bool wants_certificates(const ngx_http_core_srv_conf_t *server)
{
    const ngx_http_ssl_srv_conf_t *ssl =
        ngx_http_get_module_srv_conf(server->ctx, ngx_http_ssl_module);
    return ssl->verify;
}

/* Calls nginx's SNI callback as if `server` had this name, so that nginx applies the server's
 * certificate and other settings to the connection. */
static int choose_as_named(ngx_ssl_conn_t *ssl, int *alert, void *arg, ngx_http_connection_t *hc,
                           ngx_str_t name, ngx_http_core_srv_conf_t *server)
{
    union {
        ngx_hash_elt_t item;
        u_char bytes[sizeof(ngx_hash_elt_t) + HM_TABLE_VHOST_MAX + 2 * sizeof(void *)];
    } only;
    ngx_hash_elt_t *bucket = &only.item;
    ngx_http_virtual_names_t names;
    ngx_http_addr_conf_t *real = hc->addr_conf, with_name = *real;
    ngx_memzero(&only, sizeof only); /* an item without a value ends the list */
    ngx_memzero(&names, sizeof names);
    only.item.value = server;
    only.item.len = (u_short)name.len;
    ngx_memcpy(only.bytes + offsetof(ngx_hash_elt_t, name), name.data, name.len);
    names.names.hash = (ngx_hash_t){&bucket, 1};
    with_name.virtual_names = &names;
    hc->addr_conf = &with_name;
    int result = ngx_http_ssl_servername(ssl, alert, arg);
    hc->addr_conf = real;
    return result;
}

/* Returns true for a session that was resumed under another name. Before 1.29.2, nginx resumes
 * before it selects the server, so the session may carry a client certificate that another
 * server accepted. */
static bool is_foreign_session(ngx_ssl_conn_t *ssl, ngx_str_t name)
{
#if nginx_version < 1029002 && defined TLS1_3_VERSION && !defined LIBRESSL_VERSION_NUMBER
    const char *began = SSL_SESSION_get0_hostname(SSL_get0_session(ssl));
    return SSL_session_reused(ssl) && (began == NULL || ngx_strlen(began) != name.len ||
                                       ngx_strncasecmp((u_char *)began, name.data, name.len) != 0);
#else
    return false;
#endif
}

/* Replaces nginx's SNI callback. */
static int choose_by_tls_name(ngx_ssl_conn_t *ssl, int *alert, void *arg)
{
    ngx_connection_t *c = ngx_ssl_get_connection(ssl);
    const char *text = arg ? NULL : SSL_get_servername(ssl, TLSEXT_NAMETYPE_host_name);
    ngx_str_t requested = {text ? ngx_strlen(text) : 0, (u_char *)text};
    u_char lower[HM_TABLE_VHOST_MAX];
    if (arg) { /* nginx 1.29.2 and later pass the name here, because OpenSSL does not know it yet */
        requested = *(ngx_str_t *)arg;
    }
    if (c->ssl->handshaked || requested.len == 0 || requested.len > sizeof lower) {
        return ngx_http_ssl_servername(ssl, alert, arg);
    }
    ngx_str_t name = {requested.len, lower};
    ngx_strlow(lower, requested.data, requested.len);
    ngx_http_core_srv_conf_t *server = server_of_site(c->data, name);
    if (server && wants_certificates(server) && is_foreign_session(ssl, name)) {
#if nginx_version >= 1019004 /* older versions also log the rejection as an error */
        c->ssl->handshake_rejected = 1;
#endif
        *alert = SSL_AD_ACCESS_DENIED;
        return SSL_TLSEXT_ERR_ALERT_FATAL;
    }
    return server ? choose_as_named(ssl, alert, arg, c->data, name, server)
                  : ngx_http_ssl_servername(ssl, alert, arg);
}

static ngx_int_t follow_tls_names(ngx_conf_t *cf, const ngx_http_core_main_conf_t *core)
{
    ngx_http_core_srv_conf_t **servers = core->servers.elts;
    for (ngx_uint_t i = 0; i < core->servers.nelts; i++) {
        ngx_http_ssl_srv_conf_t *conf =
            ngx_http_get_module_srv_conf(servers[i]->ctx, ngx_http_ssl_module);
        if (conf->ssl.ctx == NULL) {
            continue;
        }
        SSL_CTX_set_tlsext_servername_callback(conf->ssl.ctx, choose_by_tls_name);
        if (ngx_http_hivemind_follow_certificates(cf, servers[i]) != NGX_OK) {
            return NGX_ERROR;
        }
#if nginx_version >= 1029002
        static ngx_ssl_client_hello_arg hello = {choose_by_tls_name};
        if (ngx_ssl_set_client_hello_callback(&conf->ssl, &hello) != NGX_OK) {
            return NGX_ERROR;
        }
#endif
    }
    return NGX_OK;
}

#endif

/* Assigns a request to the sites server. If that server requires client certificates, the site's
 * name must have been in the handshake, because only then was a certificate requested. */
static ngx_int_t choose_by_host(ngx_http_request_t *r)
{
    const ngx_http_connection_t *hc = r->http_connection;
    if (hc->addr_conf->virtual_names == NULL) { /* the port has only one server */
        return NGX_DECLINED;
    }
    const ngx_http_core_srv_conf_t *now = ngx_http_get_module_srv_conf(r, ngx_http_core_module);
    /* The sites server would only match its regular expressions a second time. */
    if (now != hc->addr_conf->default_server || now == find_server(hc, sites_name)) {
        return NGX_DECLINED;
    }
    const ngx_http_core_srv_conf_t *server = server_of_site(hc, r->headers_in.server);
    if (server == NULL) {
        return NGX_DECLINED;
    }
#if (NGX_HTTP_SSL)
    if (hc->ssl && wants_certificates(server)) {
        return NGX_HTTP_MISDIRECTED_REQUEST;
    }
#endif
    r->srv_conf = server->ctx->srv_conf;
    r->loc_conf = server->ctx->loc_conf;
    return NGX_DECLINED;
}

static bool may_be_implicit_default(const ngx_http_core_srv_conf_t *server)
{
    return ngx_http_hivemind_get_server_settings(server)->implicit_default != 0;
}

bool ngx_http_hivemind_is_sites_server(const ngx_http_core_srv_conf_t *server)
{
    return HM_FIND((ngx_http_server_name_t *)server->server_names.elts, server->server_names.nelts,
                   item,
                   item->name.len == sites_name.len &&
                       ngx_memcmp(item->name.data, sites_name.data, sites_name.len) == 0);
}

static bool is_generated(const ngx_http_core_srv_conf_t *server)
{
    return HM_FIND((ngx_http_server_name_t *)server->server_names.elts, server->server_names.nelts,
                   item,
                   hm_bytes_has_prefix((struct hm_bytes){item->name.data, item->name.len},
                                       hm_bytes_of_text(HM_NGINX_ZONE_PATTERN)));
}

/* nginx tries regular expressions in the order of the servers. The expression for a whole zone
 * would hide the operator's expressions in all files that nginx reads later. */
static void move_sites_server_last(ngx_http_core_srv_conf_t **servers, ngx_uint_t count)
{
    for (ngx_uint_t i = 0; i + 1 < count; i++) {
        ngx_http_core_srv_conf_t *server = servers[i];
        if (ngx_http_hivemind_is_sites_server(server) &&
            (is_generated(server) || !may_be_implicit_default(server))) {
            servers[i] = servers[i + 1];
            servers[i + 1] = server;
        }
    }
}

/* Without `default_server`, nginx makes the first server of an address the default server. Skips
 * the servers with `hivemind_implicit_default off`, unless the address has no other server. */
static void order_servers(const ngx_http_core_main_conf_t *core)
{
    if (core->ports == NULL) {
        return;
    }
    HM_EACH((ngx_http_conf_port_t *)core->ports->elts, core->ports->nelts, port) {
        HM_EACH((ngx_http_conf_addr_t *)port->addrs.elts, port->addrs.nelts, address) {
            ngx_http_core_srv_conf_t **servers = address->servers.elts;
            ngx_http_core_srv_conf_t **first =
                HM_FIND(servers, address->servers.nelts, server, may_be_implicit_default(*server));
            if (first && !address->opt.default_server) {
                address->default_server = *first;
            }
            move_sites_server_last(servers, address->servers.nelts);
        }
    }
}

ngx_int_t ngx_http_hivemind_add_server_selection(ngx_conf_t *cf, ngx_http_core_main_conf_t *core)
{
    ngx_http_handler_pt *handler = ngx_array_push(&core->phases[NGX_HTTP_POST_READ_PHASE].handlers);
    if (handler == NULL) {
        return NGX_ERROR;
    }
    *handler = choose_by_host;
    order_servers(core);
    if (ngx_http_hivemind_use_zone_wildcards(cf, core) != NGX_OK) {
        return NGX_ERROR;
    }
#if (NGX_HTTP_SSL)
    return follow_tls_names(cf, core);
#else
    return NGX_OK;
#endif
}
