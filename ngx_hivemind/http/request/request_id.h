/* The ID of a request, which connects the client's response, the application's log and the request
 * log. */
#pragma once

#include <ngx_config.h>
#include <ngx_core.h>
#include <ngx_http.h>

#pragma GCC visibility push(hidden)

#define NGX_HTTP_HIVEMIND_ID_HEADER   "X-Request-ID"
#define NGX_HTTP_HIVEMIND_ID_VARIABLE "hivemind_request_id"
constexpr size_t NGX_HTTP_HIVEMIND_ID_BYTES_MAX = 64;

/* Call after the configuration is parsed. Returns NGX_ERROR if memory is exhausted. */
[[nodiscard]] ngx_int_t ngx_http_hivemind_index_request_id(ngx_conf_t *cf);
/* The handler of $hivemind_request_id. */
ngx_int_t ngx_http_hivemind_get_id_variable(ngx_http_request_t *r, ngx_http_variable_value_t *v,
                                            uintptr_t data);

/* Returns true if the request gets an ID and a line in the request log: it is a main request, and
 * its server uses the cluster, or the module has handled the request. */
bool ngx_http_hivemind_is_cluster_request(const ngx_http_request_t *r);
/* Returns the ID, which consists of letters, digits and hyphens, and lives as long as the request.
 * Returns an empty string if memory is exhausted. */
ngx_str_t ngx_http_hivemind_get_request_id(ngx_http_request_t *r);
/* Returns the first X-Request-ID in the headers of a request or a response, or nullptr. */
const ngx_table_elt_t *ngx_http_hivemind_find_id_header(const ngx_list_t *headers);
/* Adds the ID to the headers of a cluster request, unless the client has sent the header. Every
 * proxying module then passes the header on, and `proxy_set_header` can replace it. Returns NGX_OK
 * if the header was added, NGX_DECLINED if not, or NGX_ERROR if memory is exhausted. */
[[nodiscard]] ngx_int_t ngx_http_hivemind_add_id_to_request(ngx_http_request_t *r);

#pragma GCC visibility pop
