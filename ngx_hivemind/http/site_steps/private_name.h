/* Keeps public peers from an undeclared name in a private domain (HM_ROUTE_PRIVATE). Such a name
 * has no rules, so these functions also work while the table has none. */
#pragma once

#include "ngx_hivemind/http/request/site_request.h"
#include "ngx_hivemind/http/upstream/upstream_request.h"

#include <ngx_config.h>
#include <ngx_core.h>
#include <ngx_http.h>

#pragma GCC visibility push(hidden)

/* Returns true if the step would refuse the request. */
[[nodiscard]] bool ngx_http_hivemind_is_public_peer_of_private_name(ngx_http_request_t *r);
/* The step for the request's host. */
ngx_int_t ngx_http_hivemind_check_private_name(struct ngx_http_hivemind_site_request *request);
/* Likewise for an upstream whose `vhost=` has selected a private name. Returns false if the request
 * is refused. */
[[nodiscard]] bool ngx_http_hivemind_admits_to_private_target(
    const struct ngx_http_hivemind_upstream_request *request);

#pragma GCC visibility pop
