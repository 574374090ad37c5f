/* The sites of the cluster: which `server` of nginx gets a request for a virtual host that no
 * `server` names. It is the one with `server_name hivemind.sites;` at the same port, so a new site
 * needs no change of nginx's files. With TLS it is chosen at the name in the handshake, as nginx
 * chooses its own, so its certificate and its `ssl_verify_client` count. */
#pragma once

#include <ngx_config.h>
#include <ngx_core.h>
#include <ngx_http.h>

#include "ngx_hivemind/ngx_hivemind_upstream.h"

/* True if the visitor may have what an upstream leads to; `name` is its virtual host, if it has
 * one. To be asked after an instance was chosen: the upstream may have another name than the
 * request, and the rules may have come with that instance, while the request waited or its body was
 * read. */
bool ngx_http_hivemind_may_reach(ngx_http_request_t *r, const struct hm_balance_target *target,
                                 ngx_str_t name);
/* Has nginx apply the rules of sites (ngx_http_hivemind_site_rules.c). */
ngx_int_t ngx_http_hivemind_add_rules(ngx_http_core_main_conf_t *core);
/* Adds the variables (ngx_http_hivemind_variables.c), before the configuration is read. */
ngx_int_t ngx_http_hivemind_add_variables(ngx_conf_t *cf);
/* Call after the configuration is parsed. If the configuration uses the name of a variable from
 * before release 1.0, logs the new name and returns NGX_ERROR. */
ngx_int_t ngx_http_hivemind_reject_renamed_variables(ngx_conf_t *cf);
/* Has nginx choose the server of sites. Called when the configuration was read. */
ngx_int_t ngx_http_hivemind_add_sites(ngx_conf_t *cf);
