/* Routes requests for the cluster's virtual hosts. If no `server` matches the host name, the
 * request goes to the server with `server_name hivemind.sites;` on the same port, so a new site
 * needs no nginx configuration. With TLS, that server is selected by SNI like any other, so its
 * certificate and `ssl_verify_client` apply. */
#pragma once

#include <ngx_config.h>
#include <ngx_core.h>
#include <ngx_http.h>

/* Installs the selection of the sites server. Call after the configuration is parsed. Returns
 * NGX_OK or NGX_ERROR. */
ngx_int_t ngx_http_hivemind_add_server_selection(ngx_conf_t *cf, ngx_http_core_main_conf_t *core);
/* Returns true if one of the server's names is `hivemind.sites`. */
bool ngx_http_hivemind_is_sites_server(const ngx_http_core_srv_conf_t *server);
