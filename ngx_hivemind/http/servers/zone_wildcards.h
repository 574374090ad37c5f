/* The generated server names each zone with a regular expression, so that certbot leaves the file
 * alone. nginx would run these expressions for every request, so the module replaces them in memory
 * with wildcards such as `.corp.internal`. */
#pragma once

#include <ngx_config.h>
#include <ngx_core.h>
#include <ngx_http.h>

/* Replaces each expression whose wildcard selects the same server for every name. Call after the
 * configuration is parsed, and the servers are ordered. Returns NGX_OK or NGX_ERROR. */
[[nodiscard]] ngx_int_t ngx_http_hivemind_use_zone_wildcards(ngx_conf_t *cf,
                                                             const ngx_http_core_main_conf_t *core);
