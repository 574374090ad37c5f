#include "ngx_hivemind/http/backend_steps/response_buffering.h"

#include "ngx_hivemind/http/request/temp_files.h"
#include "ngx_hivemind/http/upstream/upstream_request.h"

/* A response without a length may be a stream, whose parts would otherwise wait in the buffers of
 * TLS and gzip until those buffers are full. */
static void flush_stream(const ngx_http_upstream_t *upstream, ngx_chain_t *chain)
{
    const bool is_complete = upstream->pipe->upstream_done || upstream->pipe->upstream_eof;
    if (chain == nullptr || upstream->headers_in.content_length_n >= 0 || is_complete) {
        return;
    }
    while (chain->next) {
        chain = chain->next;
    }
    chain->buf->flush = 1;
}

/* Before 1.23, a flush without data does not send the headers of an HTTP/2 response. */
static void flush_http2_headers([[maybe_unused]] const ngx_http_request_t *r)
{
#if (NGX_HTTP_V2) && nginx_version < 1023000
    if (r->stream) {
        ngx_post_event(r->stream->connection->connection->write, &ngx_posted_events);
    }
#endif
}

static ngx_int_t filter_input(ngx_event_pipe_t *pipe, ngx_buf_t *buffer)
{
    struct ngx_http_hivemind_upstream_request *request =
        ngx_http_hivemind_find_upstream_request(pipe->output_ctx);
    /* After a body filter has failed, `error_page` can replace the upstream while its pipe runs. */
    if (request == nullptr || request->upstream->pipe != pipe) {
        return NGX_ERROR;
    }
    ngx_http_hivemind_extend_response_file(request->upstream, &request->disk_room);
    return request->filter_input(pipe, buffer);
}

static ngx_int_t filter_output(void *data, ngx_chain_t *chain)
{
    struct ngx_http_hivemind_upstream_request *request =
        ngx_http_hivemind_find_upstream_request(data);
    flush_stream(request->upstream, chain);
    const ngx_int_t result = request->filter_output(data, chain);
    if (request->filter_input) {
        ngx_http_hivemind_extend_response_file(request->upstream, &request->disk_room);
    }
    return result;
}

/* nginx calls this handler after it has set up the pipe. `data` is the request. */
static ngx_int_t begin_body(void *data)
{
    struct ngx_http_hivemind_upstream_request *request =
        ngx_http_hivemind_find_upstream_request(data);
    const ngx_int_t result = request->begin_body ? request->begin_body(data) : NGX_OK;
    if (!request->upstream->buffering) {
        return result;
    }
    ngx_event_pipe_t *pipe = request->upstream->pipe;
    request->filter_output = pipe->output_filter;
    pipe->output_filter = filter_output;
    if (!pipe->cacheable) { /* a cache needs the whole response in its file */
        request->filter_input = pipe->input_filter;
        pipe->input_filter = filter_input;
        pipe->max_temp_file_size = ngx_min(pipe->max_temp_file_size, NGX_HIVEMIND_FILE_STEP_BYTES);
    }
    return result;
}

/* Without buffering, nginx passes a download through the small buffer of the headers, with two
 * system calls for each part. If only the response has disabled buffering, as a block of `--files`
 * does, the download gets one buffer with the memory that buffering would have used. The headers
 * still point into the old buffer, which the pool keeps. */
static void enlarge_buffer(ngx_http_request_t *r, ngx_http_upstream_t *upstream)
{
    const ngx_http_upstream_conf_t *conf = upstream->conf;
    ngx_buf_t *buffer = &upstream->buffer;
    const off_t permitted_bytes = (off_t)conf->bufs.num * (off_t)conf->bufs.size;
    const off_t size = ngx_min(upstream->headers_in.content_length_n, permitted_bytes);
    if (!conf->buffering || r != r->main || r->method == NGX_HTTP_HEAD ||
        size <= 2 * (buffer->end - buffer->start)) {
        return;
    }
    u_char *start = ngx_pnalloc(r->pool, (size_t)size);
    if (start == nullptr) {
        return;
    }
    buffer->last = ngx_cpymem(start, buffer->pos, (size_t)(buffer->last - buffer->pos));
    buffer->start = start;
    buffer->pos = start;
    buffer->end = start + size;
}

ngx_int_t ngx_http_hivemind_control_buffering(ngx_http_request_t *r)
{
    ngx_http_upstream_t *upstream = r->upstream;
    if (upstream == nullptr) {
        return NGX_OK;
    }
    const off_t length = upstream->headers_in.content_length_n;
    if (upstream->buffering && length >= 0 && length <= NGX_HIVEMIND_FILE_STEP_BYTES) {
        return NGX_OK;
    }
    struct ngx_http_hivemind_upstream_request *request = ngx_http_hivemind_find_upstream_request(r);
    if (request == nullptr) {
        return NGX_OK;
    }
    if (!upstream->buffering) {
        flush_http2_headers(r);
        enlarge_buffer(r, upstream);
    } else if (upstream->pipe->input_ctx == r && upstream->input_filter_init != begin_body) {
        request->begin_body = upstream->input_filter_init;
        upstream->input_filter_init = begin_body;
    }
    return NGX_OK;
}
