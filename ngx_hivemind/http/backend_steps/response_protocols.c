#include "ngx_hivemind/http/backend_steps/response_protocols.h"

#include "ngx_hivemind/http/request/response_kinds.h"
#include "ngx_hivemind/http/upstream/upstream_conf.h"

#define UPGRADE "Upgrade"

static void remove_upgrade_header(ngx_http_request_t *r)
{
    for (ngx_list_part_t *part = &r->headers_out.headers.part; part; part = part->next) {
        ngx_table_elt_t *headers = part->elts;
        for (ngx_uint_t i = 0; i < part->nelts; i++) {
            if (headers[i].hash && headers[i].key.len == sizeof UPGRADE - 1 &&
                ngx_strncasecmp(headers[i].key.data, (u_char *)UPGRADE, sizeof UPGRADE - 1) == 0) {
                headers[i].hash = 0;
            }
        }
    }
}

ngx_int_t ngx_http_hivemind_adapt_response(ngx_http_request_t *r)
{
    const struct ngx_http_hivemind_upstream_conf *upstream =
        r->upstream && r->upstream->upstream
            ? ngx_http_hivemind_get_upstream_conf(r->upstream->upstream)
            : NULL;
    if (!upstream || !upstream->balances) {
        return NGX_OK;
    }
    if (r->http_version >= NGX_HTTP_VERSION_20) {
        remove_upgrade_header(r);
    }
    if (ngx_http_hivemind_is_event_stream(r)) {
        r->upstream->buffering = 0;
    }
    return NGX_OK;
}
