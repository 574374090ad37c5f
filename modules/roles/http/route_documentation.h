/* Documents the table of routes, as OpenAPI and as Markdown. */
#pragma once

#include "modules/roles/http/server/router.h"

/* Makes an OpenAPI 3.1 document, which the caller owns. `routes` is NULL-terminated. */
json_t *hm_http_openapi(const struct hm_http_route *const *routes);
/* Appends Markdown, with a section for each route. */
void hm_http_document(const struct hm_http_route *const *routes, struct hm_buf *out);
