/* Adds the request's ID to the response. This filter is a separate module, so that nginx can run it
 * after `add_header`, which may already set the header. */
#include "ngx_hivemind/http/request/headers.h"
#include "ngx_hivemind/http/request/module.h"
#include "ngx_hivemind/http/request/request_id.h"

static ngx_http_output_header_filter_pt next_header_filter;

static ngx_int_t add_id_to_response(ngx_http_request_t *r)
{
    if (ngx_http_hivemind_is_cluster_request(r) &&
        !ngx_http_hivemind_find_id_header(&r->headers_out.headers)) {
        ngx_table_elt_t *header = ngx_http_hivemind_add_header(r, NGX_HTTP_HIVEMIND_ID_HEADER, "");
        if (header == nullptr) {
            return NGX_ERROR;
        }
        header->value = ngx_http_hivemind_get_request_id(r);
    }
    return next_header_filter(r);
}

static ngx_int_t add_filter(ngx_conf_t *cf)
{
    next_header_filter = ngx_http_top_header_filter;
    ngx_http_top_header_filter = add_id_to_response;
    return NGX_OK;
}

static ngx_http_module_t context = {.postconfiguration = add_filter};

ngx_module_t ngx_http_hivemind_id_filter_module = {
    NGX_MODULE_V1,
    .ctx = &context,
    .type = NGX_HTTP_MODULE,
};
