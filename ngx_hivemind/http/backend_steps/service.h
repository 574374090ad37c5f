/* Finds the service that a request is for, and evaluates the parameter client=. */
#pragma once

#include "ngx_hivemind/http/upstream/upstream_conf.h"
#include "ngx_hivemind/http/upstream/upstream_request.h"

#include <ngx_config.h>
#include <ngx_core.h>
#include <ngx_http.h>

#pragma GCC visibility push(hidden)

/* The step that sets the target, and `may_exist`. The check of a login goes to the login service.
 */
ngx_int_t ngx_http_hivemind_select_service(struct ngx_http_hivemind_upstream_request *request);
/* Evaluates the upstream's name into `value`, and sets `target`. Returns as
 * ngx_hivemind_set_target. */
bool ngx_http_hivemind_read_target(ngx_http_request_t *r,
                                   struct ngx_http_hivemind_upstream_conf *upstream,
                                   struct hm_balance_target *target, ngx_str_t *value);

#pragma GCC visibility pop
