/* A redirected name has no routes. A request that names it without getting the redirect reaches the
 * pages of the redirect's target, and so needs the rules of that site. */
#pragma once

#include "ngx_hivemind/http/request/site_request.h"

#pragma GCC visibility push(hidden)

/* The access step that repeats the access steps for the target, if `follows_redirect` is set. If
 * the redirected name has no login, the target and its logins then replace `site` and `logins`, and
 * are valid until the next call. */
ngx_http_hivemind_site_step ngx_http_hivemind_check_redirect_target;

#pragma GCC visibility pop
