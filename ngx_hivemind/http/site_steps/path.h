/* Checks every spelling of a path that a backend may understand. core/sites/request_path.c parses
 * the spellings. */
#pragma once

#include "ngx_hivemind/http/request/site_request.h"

#include <ngx_config.h>
#include <ngx_core.h>
#include <ngx_http.h>

#pragma GCC visibility push(hidden)

/* The step that refuses an ambiguous path, applies the allowlists of the routes that match the
 * path, and sets `logins` and `suffix_restrictions`. With `checks_sent_path`, the path is the path
 * that the backend receives, and its login is `logins.current`. */
ngx_int_t ngx_http_hivemind_check_path(struct ngx_http_hivemind_site_request *request);

#pragma GCC visibility pop
