/* The variables that nginx's configuration can use. */
#pragma once

#include <ngx_config.h>
#include <ngx_core.h>
#include <ngx_http.h>

#pragma GCC visibility push(hidden)

/* Adds the variables, before the configuration is read. */
ngx_int_t ngx_http_hivemind_add_variables(ngx_conf_t *cf);

#pragma GCC visibility pop
