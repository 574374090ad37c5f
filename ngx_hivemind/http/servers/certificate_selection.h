/* Selects a cluster certificate by SNI name, for a `server` with `ssl_certificate
 * $hivemind_certificate;` and the matching directive for the key. */
#pragma once

#include <ngx_config.h>
#include <ngx_core.h>
#include <ngx_http.h>

#include <stdbool.h>

/* Called when the configuration is complete, for each server with TLS. */
ngx_int_t ngx_http_hivemind_follow_certificates(ngx_conf_t *cf,
                                                const ngx_http_core_srv_conf_t *server);
/* Returns true if the request's server uses the cluster's certificates, and has an unexpired
 * certificate for the request's host name. Another server may listen on any port. */
bool ngx_http_hivemind_serves_certificate(const ngx_http_request_t *r);
