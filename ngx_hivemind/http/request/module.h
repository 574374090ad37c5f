/* The HTTP module, which identifies its configurations and its context in a request. */
#pragma once

#include <ngx_config.h>
#include <ngx_core.h>

extern ngx_module_t ngx_http_hivemind_module;
/* See request_id_filter.c. */
extern ngx_module_t ngx_http_hivemind_id_filter_module;
