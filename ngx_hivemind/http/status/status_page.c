#include "ngx_hivemind/http/status/status_page.h"

#include "ngx_hivemind/http/request/headers.h"
#include "ngx_hivemind/http/status/status_scores.h"
#include "ngx_hivemind/process/shared_memory.h"
#include "ngx_hivemind/routing/table_json.h"
#include "ngx_hivemind/routing/table_metrics.h"

ngx_int_t ngx_http_hivemind_send_status(ngx_http_request_t *r)
{
    if (!(r->method & (NGX_HTTP_GET | NGX_HTTP_HEAD))) {
        return NGX_HTTP_NOT_ALLOWED;
    }
    ngx_int_t rc = ngx_http_discard_request_body(r);
    if (rc != NGX_OK) {
        return rc;
    }
    HM_LOCAL(hm_buf, text);
    ngx_buf_t *b = NULL;
    /* Prometheus lists text/plain in Accept; browsers and curl do not. */
    bool metrics = ngx_http_hivemind_has_header(r, "accept", "text/plain");
    if (metrics) {
        hm_table_metrics(&ngx_hivemind_table, ngx_hivemind_counts, &text);
    }
    bool is_complete = false;
    if (metrics || hm_table_json(&ngx_hivemind_table, &text, &is_complete) == HM_OK) {
        if (!metrics && !ngx_http_hivemind_add_scores(r, &text)) {
            return NGX_HTTP_BAD_REQUEST;
        }
        b = ngx_create_temp_buf(r->pool, text.size);
    }
    if (b) {
        b->last = ngx_cpymem(b->last, text.data, text.size);
    }
    if (b == NULL) {
        return NGX_HTTP_SERVICE_UNAVAILABLE;
    }
    r->headers_out.status = metrics || is_complete ? NGX_HTTP_OK : NGX_HTTP_SERVICE_UNAVAILABLE;
    r->headers_out.content_length_n = b->last - b->pos;
    if (metrics) {
        ngx_str_set(&r->headers_out.content_type, HM_METRICS_TEXT_TYPE);
    } else {
        ngx_str_set(&r->headers_out.content_type, "application/json");
    }
    rc = ngx_http_send_header(r);
    if (rc == NGX_ERROR || rc > NGX_OK || r->header_only) {
        return rc;
    }
    b->last_buf = r == r->main;
    b->last_in_chain = 1;
    ngx_chain_t out = {.buf = b};
    return ngx_http_output_filter(r, &out);
}
