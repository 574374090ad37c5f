#include "ngx_hivemind/ngx_http_hivemind_response_headers.h"

#include "ngx_hivemind/ngx_hivemind.h"

#define UPGRADE      "Upgrade"
#define EVENT_STREAM "text/event-stream"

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

static bool is_event_stream(const ngx_http_request_t *r)
{
    const ngx_str_t *type = &r->headers_out.content_type;
    return type->len >= sizeof EVENT_STREAM - 1 &&
           ngx_strncasecmp(type->data, (u_char *)EVENT_STREAM, sizeof EVENT_STREAM - 1) == 0;
}

void ngx_http_hivemind_adapt_response(ngx_http_request_t *r)
{
    if (r->http_version >= NGX_HTTP_VERSION_20) {
        remove_upgrade_header(r);
    }
    if (is_event_stream(r)) {
        r->upstream->buffering = 0;
    }
}
