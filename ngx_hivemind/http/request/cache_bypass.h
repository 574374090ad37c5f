/* Lets single requests bypass the caches of nginx, through an implicit `proxy_cache_bypass` and
 * `proxy_no_cache` in each location that has a cache. The subrequest of a login always bypasses a
 * cache whose key is the URL. */
#pragma once

#include <ngx_config.h>
#include <ngx_core.h>
#include <ngx_http.h>

#pragma GCC visibility push(hidden)

/* The module's merge_loc_conf hook. Adds the condition to the location that is being merged.
 * Returns NGX_CONF_ERROR if memory is exhausted. */
char *ngx_http_hivemind_add_cache_condition(ngx_conf_t *cf, void *parent, void *child);

/* Prevents the request, its internal redirects and its subrequests from reading and writing caches.
 */
void ngx_http_hivemind_bypass_cache(ngx_http_request_t *r);

#pragma GCC visibility pop
