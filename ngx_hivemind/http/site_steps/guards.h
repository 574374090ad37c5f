/* The guards of a service (core/sites/service_guards.h), for the requests that reach the service
 * through an undeclared name or an upstream with `service=`. */
#pragma once

#include "ngx_hivemind/http/request/reasons.h"
#include "ngx_hivemind/http/request/site_request.h"
#include "ngx_hivemind/http/upstream/upstream_request.h"

#include <ngx_config.h>
#include <ngx_core.h>
#include <ngx_http.h>

#pragma GCC visibility push(hidden)

/* `set $hivemind_guards off;` exempts a server. */
#define NGX_HTTP_HIVEMIND_GUARDS_VARIABLE "hivemind_guards"

/* The step that applies the guards if the request's host is an undeclared name. */
ngx_int_t ngx_http_hivemind_check_guards(struct ngx_http_hivemind_site_request *request);

/* Applies the guards to the path that the chosen instance would receive. `target` is the table
 * entry of the upstream's service or virtual host. Returns NGX_HIVEMIND_NO_REASON if the request
 * may proceed. The site of the request's host can replace the guards; `*replacement` is then set to
 * that site, whose rules the caller must apply.
 * Unless `file` is empty, the guards apply to that path instead of the sent path. */
[[nodiscard]] enum ngx_hivemind_reason
ngx_http_hivemind_check_target_guards(const struct ngx_http_hivemind_upstream_request *request,
                                      const struct hm_site *target, struct hm_bytes file,
                                      const struct hm_site **replacement);

#pragma GCC visibility pop
