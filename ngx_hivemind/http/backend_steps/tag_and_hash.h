/* Evaluates the parameters tag= and hash=, which select among the instances of a service. */
#pragma once

#include "ngx_hivemind/http/upstream/upstream_request.h"

#pragma GCC visibility push(hidden)

/* The step that sets the tag and the hash key of the target. It follows the route's step, so that
 * their variables see the service of the route. Returns NGX_ERROR if memory is exhausted. */
ngx_int_t ngx_http_hivemind_read_tag_and_hash(struct ngx_http_hivemind_upstream_request *request);

#pragma GCC visibility pop
