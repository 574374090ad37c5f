/* Finds, adds and removes the headers of requests and responses. */
#pragma once

#include "core/base/bytes.h"

#include <ngx_config.h>
#include <ngx_core.h>
#include <ngx_http.h>

#pragma GCC visibility push(hidden)

/* Returns true if the header has this name, ignoring case. */
static inline bool ngx_http_hivemind_header_is(const ngx_table_elt_t *header, const char *name)
{
    return header->key.len == ngx_strlen(name) &&
           ngx_strncasecmp(header->key.data, (u_char *)name, header->key.len) == 0;
}

/* Returns the first header with this name and a value, or NULL. */
const ngx_table_elt_t *ngx_http_hivemind_find_header(const ngx_list_t *list, const char *name);

/* Returns true if the request header `name` (lower case) contains `text`. */
static inline bool ngx_http_hivemind_has_header(ngx_http_request_t *r, const char *name,
                                                const char *text)
{
    size_t size = ngx_strlen(name);
    for (ngx_list_part_t *part = &r->headers_in.headers.part; part; part = part->next) {
        ngx_table_elt_t *headers = part->elts;
        for (ngx_uint_t i = 0; i < part->nelts; i++) {
            ngx_str_t *value = &headers[i].value;
            if (headers[i].key.len == size &&
                ngx_strncasecmp(headers[i].key.data, (u_char *)name, size) == 0 &&
                ngx_strlcasestrn(value->data, value->data + value->len, (u_char *)text,
                                 ngx_strlen(text) - 1)) {
                return true;
            }
        }
    }
    return false;
}

/* Adds a response header. Both strings must outlive the request. Returns NULL if out of memory. */
ngx_table_elt_t *ngx_http_hivemind_add_header(ngx_http_request_t *r, const char *name,
                                              const char *value);
/* Removes all response headers with this name. */
void ngx_http_hivemind_remove_header(ngx_http_request_t *r, const char *name);
/* Returns a NUL-terminated copy for a new header, or NULL if memory is exhausted. */
char *ngx_http_hivemind_copy_text(ngx_pool_t *pool, struct hm_bytes text);

#pragma GCC visibility pop
