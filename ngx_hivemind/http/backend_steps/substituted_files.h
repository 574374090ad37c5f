/* A block of `--files` can answer with another file than the requested path: a directory's
 * index.html, PATH.html, the page of a single-page application, or 404.html. A client gets such a
 * file only if the request also meets the rules of the file's own path. */
#pragma once

#include "ngx_hivemind/http/upstream/upstream_request.h"

#pragma GCC visibility push(hidden)

/* Call when nginx has parsed the headers of an HTTP/1 response. Removes the header that names the
 * file, and makes nginx replace a forbidden response with its error page for status 404. Returns
 * NGX_OK, or NGX_ERROR if memory is exhausted. */
[[nodiscard]] ngx_int_t
ngx_http_hivemind_check_substituted_file(struct ngx_http_hivemind_upstream_request *request);

#pragma GCC visibility pop
