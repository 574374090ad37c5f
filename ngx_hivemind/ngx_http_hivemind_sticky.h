/* `sticky=NAME`: the cookie that keeps a visitor at one endpoint (hm_balance_cookie). */
#pragma once

#include <ngx_config.h>
#include <ngx_core.h>
#include <ngx_http.h>

#include <stdbool.h>

struct ngx_http_hivemind_sticky {
    const char *name; /* of the cookie; NULL: the upstream has none */
    ngx_int_t index;  /* of the variable $http_cookie */
};

/* Parses the parameter, which ends with a 0. False: it is another one, or the name is none. */
bool ngx_http_hivemind_set_sticky(ngx_conf_t *cf, struct ngx_http_hivemind_sticky *sticky,
                                  ngx_str_t argument);

/* The number in the request's cookie; 0: there is none. Cookies of that name with another form, as
 * a parent domain may have set them, are passed over. */
uint64_t ngx_http_hivemind_read_cookie(ngx_http_request_t *r,
                                       const struct ngx_http_hivemind_sticky *sticky);

/* Has the answer set the cookie. Returns the header, whose `hash` 0 takes it back. NULL: no memory,
 * and the next request gets the cookie. */
ngx_table_elt_t *ngx_http_hivemind_write_cookie(ngx_http_request_t *r,
                                                const struct ngx_http_hivemind_sticky *sticky,
                                                uint64_t cookie);
