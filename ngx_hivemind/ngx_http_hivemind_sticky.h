/* Sticky sessions (`sticky=NAME`): a cookie pins a client to one endpoint (hm_balance_cookie). */
#pragma once

#include <ngx_config.h>
#include <ngx_core.h>
#include <ngx_http.h>

#include <stdbool.h>

struct ngx_http_hivemind_sticky {
    const char *name; /* of the cookie; NULL: the upstream has none */
    ngx_int_t index;  /* of the variable $http_cookie */
};

/* Parses a NUL-terminated sticky= argument. Returns false for another argument or an invalid
 * name. */
bool ngx_http_hivemind_set_sticky(ngx_conf_t *cf, struct ngx_http_hivemind_sticky *sticky,
                                  ngx_str_t argument);

/* Returns the value of the request's sticky cookie, or 0. Skips cookies with the same name but
 * another format, which a parent domain may have set. */
uint64_t ngx_http_hivemind_read_cookie(ngx_http_request_t *r,
                                       const struct ngx_http_hivemind_sticky *sticky);

/* Adds a Set-Cookie header to the response and returns it; set its `hash` to 0 to cancel it.
 * Returns NULL if out of memory, in which case the next request gets the cookie. */
ngx_table_elt_t *ngx_http_hivemind_write_cookie(ngx_http_request_t *r,
                                                const struct ngx_http_hivemind_sticky *sticky,
                                                uint64_t cookie);
