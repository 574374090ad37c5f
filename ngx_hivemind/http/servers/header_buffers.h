/* The size of the buffers with which nginx reads large request headers. */
#pragma once

#include <ngx_config.h>
#include <ngx_core.h>
#include <ngx_http.h>

#pragma GCC visibility push(hidden)

/* Raises nginx's default of `large_client_header_buffers` to "4 32k", so that the cookies of a
 * sign-in fit. Does nothing without the sites server, or if the `http` block sets the directive.
 * Call after nginx has merged the servers.
 *
 * The generated configuration cannot have the directive. In `http`, it would collide with the
 * operator's own directive, and in the sites server, it would hide that directive. */
void ngx_http_hivemind_raise_header_buffers(ngx_conf_t *cf, const ngx_http_core_main_conf_t *core);

#pragma GCC visibility pop
