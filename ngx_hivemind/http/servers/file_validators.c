#include "ngx_hivemind/http/servers/file_validators.h"

#include "ngx_hivemind/http/request/headers.h"
#include "ngx_hivemind/http/request/location_settings.h"
#include "ngx_hivemind/http/servers/file_cache.h"

#include <sodium.h>

/* Hashing blocks the worker, for about 3 ms per MiB. Mirrors and resumed downloads also need the
 * time of a large file. */
static constexpr off_t hashed_bytes_max = 2 << 20;
/* Reading such a file, and writing it with the headers, takes two system calls. sendfile takes four
 * with `tcp_nopush`, so the saving pays for the call that reads the change time. */
static constexpr off_t copied_bytes_max = 16 << 10;

static struct ngx_http_hivemind_file_set hashes[4096];

/* Returns false, with errno, if the file cannot be read. */
static bool hash_content(ngx_fd_t fd, off_t size, struct ngx_http_hivemind_file_value *out)
{
    static u_char part[64 << 10];
    crypto_generichash_state state;
    HM_ASSERT(sodium_init() >= 0);
    crypto_generichash_init(&state, nullptr, 0, sizeof out->bytes);
    for (off_t offset = 0; offset < size;) {
        const ssize_t count = pread(fd, part, ngx_min(size - offset, (off_t)sizeof part), offset);
        if (count < 0) {
            return false;
        }
        if (count == 0) { /* a writer has truncated the file, which also changed its key */
            break;
        }
        crypto_generichash_update(&state, part, count);
        offset += count;
    }
    crypto_generichash_final(&state, out->bytes, sizeof out->bytes);
    return true;
}

/* Reads the descriptor that nginx sends, because a deployment can switch a link at any time. */
static bool find_hash(const ngx_open_file_info_t *file, struct ngx_http_hivemind_file_value *out)
{
    struct stat about;
    if (fstat(file->fd, &about) != 0) {
        return false;
    }
    about.st_size = file->size; /* the response has this size, even if the file has grown since */
    if (ngx_http_hivemind_find_file_value(hashes, HM_COUNT(hashes), &about, out)) {
        return true;
    }
    if (!hash_content(file->fd, file->size, out)) {
        return false;
    }
    ngx_http_hivemind_store_file_value(hashes, HM_COUNT(hashes), &about, *out);
    return true;
}

static bool set_validators(ngx_http_request_t *r, const ngx_str_t *path,
                           const ngx_open_file_info_t *file)
{
    const ngx_http_core_loc_conf_t *core = ngx_http_get_module_loc_conf(r, ngx_http_core_module);
    if (!core->etag || file->size > hashed_bytes_max) {
        r->headers_out.last_modified_time = file->mtime;
        return ngx_http_set_etag(r) == NGX_OK;
    }
    struct ngx_http_hivemind_file_value hash;
    if (!find_hash(file, &hash)) {
        ngx_log_error(NGX_LOG_CRIT, r->connection->log, ngx_errno, "hivemind: cannot read \"%V\"",
                      path);
        return false;
    }
    char *text = ngx_pnalloc(r->pool, 2 * sizeof hash.bytes + sizeof "\"\"");
    if (text == nullptr) {
        return false;
    }
    text[0] = '"';
    ngx_memcpy(ngx_hex_dump((u_char *)text + 1, hash.bytes, sizeof hash.bytes), "\"", sizeof "\"");
    r->headers_out.etag = ngx_http_hivemind_add_header(r, "ETag", text);
    return r->headers_out.etag != nullptr;
}

/* The request's pool closes the file. */
static bool open_regular_file(ngx_http_request_t *r, ngx_str_t *path, ngx_open_file_info_t *out)
{
    ngx_http_core_loc_conf_t *core = ngx_http_get_module_loc_conf(r, ngx_http_core_module);
    size_t root_size;
    const u_char *end = ngx_http_map_uri_to_path(r, path, &root_size, 0);
    if (end == nullptr) {
        return false;
    }
    path->len = end - path->data;
    /* Direct I/O would refuse the unaligned reads of the hash. */
    *out = (ngx_open_file_info_t){.read_ahead = core->read_ahead,
                                  .directio = ngx_max(core->directio, hashed_bytes_max + 1)};
    return ngx_http_set_disable_symlinks(r, core, path, out) == NGX_OK &&
           ngx_open_cached_file(nullptr, path, out, r->pool) == NGX_OK && out->is_file;
}

static ngx_int_t send_file(ngx_http_request_t *r, const ngx_str_t *path,
                           const ngx_open_file_info_t *file)
{
    r->headers_out.content_length_n = file->size; /* nginx's own ETag contains the length */
    ngx_buf_t *body = ngx_calloc_buf(r->pool);
    ngx_file_t *source = ngx_palloc(r->pool, sizeof *source);
    if (body == nullptr || source == nullptr || !set_validators(r, path, file) ||
        ngx_http_set_content_type(r) != NGX_OK) {
        return NGX_HTTP_INTERNAL_SERVER_ERROR;
    }
    *source = (ngx_file_t){
        .fd = file->fd, .name = *path, .log = r->connection->log, .directio = file->is_directio};
    *body = (ngx_buf_t){.file = source,
                        .file_last = file->size,
                        .in_file = file->size > 0,
                        .last_buf = 1,
                        .last_in_chain = 1};
    ngx_http_clear_location(r); /* of a directory that PATH.html replaces */
    r->headers_out.status = NGX_HTTP_OK;
    r->allow_ranges = 1;
    if (file->size <= copied_bytes_max) {
        r->filter_need_in_memory = 1;
    }
    r->connection->log->action = "sending response to client";
    const ngx_int_t status = ngx_http_send_header(r);
    if (status == NGX_ERROR || status > NGX_OK || r->header_only) {
        return status;
    }
    return ngx_http_output_filter(r, &(ngx_chain_t){.buf = body});
}

ngx_int_t ngx_http_hivemind_send_block_file(ngx_http_request_t *r)
{
    ngx_str_t path;
    ngx_open_file_info_t file;
    if (!ngx_http_hivemind_get_request_server(r)->is_guarded || r != r->main ||
        !(r->method & (NGX_HTTP_GET | NGX_HTTP_HEAD)) || !open_regular_file(r, &path, &file)) {
        return NGX_DECLINED;
    }
    const ngx_int_t status = ngx_http_discard_request_body(r);
    return status == NGX_OK ? send_file(r, &path, &file) : status;
}
