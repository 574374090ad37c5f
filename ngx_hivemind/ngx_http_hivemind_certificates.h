/* Selects a cluster certificate by SNI name, for a `server` with `ssl_certificate
 * $hivemind_certificate;` and the matching directive for the key. */
#pragma once

#include <ngx_config.h>
#include <ngx_core.h>
#include <ngx_http.h>

/* Called when the configuration is complete, for each server with TLS. */
ngx_int_t ngx_http_hivemind_follow_certificates(ngx_conf_t *cf,
                                                const ngx_http_core_srv_conf_t *server);
