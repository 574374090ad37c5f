/* The three places where nginx runs the steps of a request. request_steps.c lists the steps. */
#pragma once

#include <ngx_config.h>
#include <ngx_core.h>
#include <ngx_http.h>

#pragma GCC visibility push(hidden)

/* The handler of the pre-access phase. Returns NGX_DECLINED if the request may proceed, NGX_AGAIN,
 * or an HTTP status. */
ngx_int_t ngx_http_hivemind_run_site_steps(ngx_http_request_t *r);
/* The handler `peer.init` of an upstream with `hivemind`. Returns NGX_OK or NGX_ERROR. */
ngx_int_t ngx_http_hivemind_run_upstream_steps(ngx_http_request_t *r,
                                               ngx_http_upstream_srv_conf_t *us);
/* Call from a header filter. Returns NGX_OK or NGX_ERROR. */
ngx_int_t ngx_http_hivemind_run_response_steps(ngx_http_request_t *r);

#pragma GCC visibility pop
