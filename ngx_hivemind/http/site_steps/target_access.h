/* Repeats the access checks for the site or service of a chosen instance. */
#pragma once

#include "ngx_hivemind/http/request/reasons.h"
#include "ngx_hivemind/http/upstream/upstream_request.h"

#include <ngx_config.h>
#include <ngx_core.h>
#include <ngx_http.h>

#pragma GCC visibility push(hidden)

/* Returns why an allowlist, a guard or a login keeps the client from the peer's target, or else
 * NGX_HIVEMIND_NO_REASON. Call this after choosing an instance: the upstream's name may differ from
 * the request's host, and the rules may have arrived with the instance while the request was
 * waiting or its body was being read. */
enum ngx_hivemind_reason
ngx_http_hivemind_check_target(const struct ngx_http_hivemind_upstream_request *request);

/* Returns true if the request also meets the rules of `file`, a path at the peer's target. Logs a
 * refusal. A login counts only if the request has already passed that login. */
[[nodiscard]] bool
ngx_http_hivemind_may_receive_file(const struct ngx_http_hivemind_upstream_request *request,
                                   struct hm_bytes file);

#pragma GCC visibility pop
