/* Gives each attempt of a request an instance from the load balancer, with the settings of its
 * service: TLS, sticky sessions and timeouts. */
#pragma once

#include "ngx_hivemind/http/upstream/upstream_request.h"

#include <ngx_config.h>
#include <ngx_core.h>
#include <ngx_http.h>

#pragma GCC visibility push(hidden)

/* The step that installs the handlers through which nginx asks for an instance. Never fails. */
ngx_int_t ngx_http_hivemind_attach_backend(struct ngx_http_hivemind_upstream_request *request);

#pragma GCC visibility pop
