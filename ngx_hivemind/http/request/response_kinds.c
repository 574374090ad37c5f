#include "ngx_hivemind/http/request/response_kinds.h"

#include <hivemind/base.h>

#define EVENT_STREAM "text/event-stream"
#define GRPC         "application/grpc"
#define GRPC_STATUS  "grpc-status"

static bool has_content_type(const ngx_http_request_t *r, const char *prefix)
{
    const ngx_str_t *type = &r->headers_out.content_type;
    return type->len >= strlen(prefix) &&
           ngx_strncasecmp(type->data, (u_char *)prefix, strlen(prefix)) == 0;
}

bool ngx_http_hivemind_is_event_stream(const ngx_http_request_t *r)
{
    return has_content_type(r, EVENT_STREAM);
}

/* The codes that gRPC maps to an HTTP status of 500 or more. */
static bool is_grpc_server_error(ngx_int_t code)
{
    enum { UNKNOWN = 2, DEADLINE_EXCEEDED = 4, UNIMPLEMENTED = 12, DATA_LOSS = 15 };
    return code == UNKNOWN || code == DEADLINE_EXCEEDED ||
           (code >= UNIMPLEMENTED && code <= DATA_LOSS);
}

static bool lists_grpc_error(const ngx_list_t *fields)
{
    for (const ngx_list_part_t *part = &fields->part; part; part = part->next) {
        const ngx_table_elt_t *headers = part->elts;
        HM_EACH(headers, part->nelts, header) {
            if (header->hash && header->key.len == sizeof GRPC_STATUS - 1 &&
                ngx_strncasecmp(header->key.data, (u_char *)GRPC_STATUS, header->key.len) == 0) {
                return is_grpc_server_error(ngx_atoi(header->value.data, header->value.len));
            }
        }
    }
    return false;
}

bool ngx_http_hivemind_has_grpc_error(const ngx_http_request_t *r)
{
    const ngx_http_upstream_headers_in_t *response = &r->upstream->headers_in;
    return has_content_type(r, GRPC) &&
           (lists_grpc_error(&response->trailers) || lists_grpc_error(&response->headers));
}
