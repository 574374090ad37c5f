/* Sticky sessions: a cookie pins a client to one endpoint (hm_endpoint_cookie). */
#pragma once

#include <ngx_config.h>
#include <ngx_core.h>
#include <ngx_http.h>

#include "core/service/site_settings.h"

#pragma GCC visibility push(hidden)

/* The cookie for one request. */
struct ngx_http_hivemind_cookie {
    struct hm_sticky_cookie attributes; /* its strings point into `setting` */
    u_char setting[HM_TAG_BYTES_MAX];
    char name[2 * HM_NAME_MAX + 2];
};

/* Makes the cookie for a request to `service`. `setting` is a sticky tag or upstream parameter, and
 * is copied. With `has_path_route`, the service shares the virtual host with other services, so the
 * cookie's name always contains the service name. Returns false if `setting` is invalid. */
bool ngx_http_hivemind_make_cookie(struct hm_bytes setting, const struct hm_name *service,
                                   bool has_path_route, struct ngx_http_hivemind_cookie *out);

/* Stores the values of up to `count_max` sticky cookies of the request, and returns their number. A
 * client has several cookies after `domain` or `path` has changed. Browsers send newer cookies
 * later, so the values are in reverse order. Skips cookies with the same name but another format,
 * which a parent domain may have set. `header_index` is the index of the variable $http_cookie. */
size_t ngx_http_hivemind_read_cookies(ngx_http_request_t *r, ngx_int_t header_index,
                                      const struct ngx_http_hivemind_cookie *cookie,
                                      uint64_t *values, size_t count_max);

/* Adds a Set-Cookie header to the response and returns it; set its `hash` to 0 to cancel it.
 * Returns NULL if the request is outside the cookie's path, or if out of memory. */
ngx_table_elt_t *ngx_http_hivemind_write_cookie(ngx_http_request_t *r,
                                                const struct ngx_http_hivemind_cookie *cookie,
                                                uint64_t value);

#pragma GCC visibility pop
