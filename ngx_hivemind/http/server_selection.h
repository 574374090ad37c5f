/* Routes requests for the cluster's virtual hosts. If no `server` matches the host name, the
 * request goes to the server with `server_name hivemind.sites;` on the same port, so a new site
 * needs no nginx configuration. With TLS, that server is selected by SNI like any other, so its
 * certificate and `ssl_verify_client` apply. */
#pragma once

#include "ngx_hivemind/common/attempts.h"
#include "ngx_hivemind/http/outcome.h"

#include <ngx_config.h>
#include <ngx_core.h>
#include <ngx_http.h>

/* Returns why the allowlists or a login keep the client from the peer's target, or else
 * NGX_HIVEMIND_NO_REASON. Call this after choosing an instance: the upstream's name may differ from
 * the request's host, and the rules may have arrived with the instance while the request was
 * waiting or its body was being read. */
enum ngx_hivemind_reason ngx_http_hivemind_check_target(ngx_http_request_t *r,
                                                        const struct ngx_hivemind_peer *peer);
/* Applies `response_headers` in a header filter. Returns false if memory is exhausted. A request
 * that has a context of this module needs no call, because its site has no such headers. */
bool ngx_http_hivemind_apply_site_headers(ngx_http_request_t *r);
/* Removes a prefix from the path of the request that nginx has built. Returns false if that is
 * impossible. A request that lacks the prefix, because of a URI in `proxy_pass`, stays as it is.
 * An empty prefix removes only the extra leading slashes. */
bool ngx_http_hivemind_remove_prefix(ngx_http_request_t *r, struct hm_bytes prefix);
/* Installs the handler and the filter that apply site rules (http/site_rules.c). */
ngx_int_t ngx_http_hivemind_add_rules(ngx_http_core_main_conf_t *core);
/* Adds the variables (http/variables.c), before the configuration is read. */
ngx_int_t ngx_http_hivemind_add_variables(ngx_conf_t *cf);
/* Installs the selection of the sites server. Call after the configuration is parsed. Logs the
 * reason and returns NGX_ERROR if a server without site rules shares a port with the sites. */
ngx_int_t ngx_http_hivemind_add_sites(ngx_conf_t *cf);
