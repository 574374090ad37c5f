/* Decides which requests may leave an unresponsive instance for another instance. */
#pragma once

#include <ngx_config.h>
#include <ngx_core.h>
#include <ngx_http.h>

#include <stdbool.h>

/* Returns true if the request has no side effects and no response yet, and if nginx would retry the
 * request after a timeout. Otherwise ending the attempt would only turn a delay into an error.
 * `upstream` must have an attempt in flight. The caller checks that another attempt is left. */
bool ngx_http_hivemind_is_safe_to_retry(const ngx_http_request_t *r,
                                        const ngx_http_upstream_t *upstream);
