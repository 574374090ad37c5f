#include "ngx_hivemind/http/backend_steps/substituted_files.h"

#include "ngx_hivemind/http/request/headers.h"
#include "ngx_hivemind/http/site_steps/target_access.h"
#include "ngx_hivemind/protocol/service_blocks.h"

/* Returns the path in the request line, which alone shows the effect of `strip`. Before 1.21.1,
 * nginx accepts spaces in a path. */
static struct hm_bytes read_backend_path(const ngx_http_upstream_t *upstream)
{
    const ngx_buf_t *head = upstream->request_bufs->buf;
    u_char *line_end = ngx_strlchr(head->start, head->last, CR);
    if (line_end == nullptr) {
        line_end = head->last;
    }
    u_char *limit = line_end - strlen(" HTTP/1.1");
    u_char *start = ngx_strlchr(head->start, limit, '/');
    if (start == nullptr) {
        return hm_bytes_of_text("/");
    }
    const u_char *end = start;
    while (end < limit && *end != '?' && *end != '#') {
        end++;
    }
    return (struct hm_bytes){start, (size_t)(end - start)};
}

/* With `intercept_404`, nginx discards the response before it has copied any header. */
static ngx_int_t withhold_response(struct ngx_http_hivemind_upstream_request *request)
{
    ngx_http_upstream_t *upstream = request->r->upstream;
    ngx_http_upstream_conf_t *conf = ngx_palloc(request->r->pool, sizeof *conf);
    if (conf == nullptr) {
        return NGX_ERROR;
    }
    *conf = *upstream->conf;
    conf->intercept_404 = 1;
    upstream->conf = conf;
    upstream->headers_in.status_n = NGX_HTTP_NOT_FOUND;
    request->outcome.withholds_file = true;
    return NGX_OK;
}

/* Not inline, so that other responses do not pay for the stack frame. */
[[gnu::noinline]] static ngx_int_t check_file(struct ngx_http_hivemind_upstream_request *request,
                                              ngx_table_elt_t *header)
{
    ngx_http_upstream_t *upstream = request->r->upstream;
    header->hash = 0;
    upstream->cacheable = 0; /* a response from the cache would skip this check */
    HM_LOCAL(hm_buf, file);
    request->outcome.replaces_missing_file = header->value.len && header->value.data[0] == '/';
    if (!request->outcome.replaces_missing_file) {
        const struct hm_bytes directory = read_backend_path(upstream);
        hm_buf_append(&file, directory.data, directory.size);
    }
    hm_buf_append(&file, header->value.data, header->value.len);
    return ngx_http_hivemind_may_receive_file(request, hm_buf_view(&file))
               ? NGX_OK
               : withhold_response(request);
}

ngx_int_t
ngx_http_hivemind_check_substituted_file(struct ngx_http_hivemind_upstream_request *request)
{
    for (ngx_list_part_t *part = &request->r->upstream->headers_in.headers.part; part;
         part = part->next) {
        HM_EACH((ngx_table_elt_t *)part->elts, part->nelts, header) {
            if (ngx_http_hivemind_header_is(header, HM_NGINX_SUBSTITUTE_HEADER)) {
                return check_file(request, header);
            }
        }
    }
    return NGX_OK;
}
