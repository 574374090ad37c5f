/* Finds the site of the host name in a request. */
#pragma once

#include "ngx_hivemind/http/request/site_request.h"

#include <ngx_config.h>
#include <ngx_core.h>
#include <ngx_http.h>

#pragma GCC visibility push(hidden)

/* The step that sets `site`, `has_rules` and `states_login`. Never fails. */
ngx_int_t ngx_http_hivemind_look_up_name(struct ngx_http_hivemind_site_request *request);
/* Returns the site whose rules apply to the request, or NULL. */
const struct hm_site *ngx_http_hivemind_find_request_site(const ngx_http_request_t *r);

#pragma GCC visibility pop
