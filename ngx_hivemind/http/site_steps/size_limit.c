#include "ngx_hivemind/http/site_steps/size_limit.h"

#include "ngx_hivemind/http/request/location_settings.h"
#include "ngx_hivemind/http/request/module.h"
#include "ngx_hivemind/http/request/outcome.h"
#include "ngx_hivemind/http/request/reasons.h"
#include "ngx_hivemind/http/request/temp_files.h"
#include "ngx_hivemind/http/site_steps/name.h"

/* Returns true, and logs an error, if `size` bytes exceed the limit of the site or the location. */
static bool exceeds_limit(const ngx_http_request_t *r, const struct hm_site *site, off_t size)
{
    const struct ngx_http_hivemind_location *location =
        ngx_http_get_module_loc_conf(r, ngx_http_hivemind_module);
    off_t limit = location->body_bytes_max;
    const char *setting = "client_max_body_size";
    if (site && site->has_options) {
        const struct hm_site_options *options = hm_site_find_options(
            &site->declaration, ngx_http_hivemind_get_path(r), HM_SITE_OPTION_BODY_SIZE);
        if (options->states_body_size) {
            limit = (off_t)options->body_bytes_max;
            setting = "max_body_size in the site file";
        }
    }
    if (limit == 0 || size <= limit) {
        return false;
    }
    ngx_log_error(NGX_LOG_ERR, r->connection->log, 0,
                  "client intended to send too large body: %O bytes, but %s is %O", size, setting,
                  limit);
    return true;
}

ngx_int_t ngx_http_hivemind_limit_body(struct ngx_http_hivemind_site_request *request)
{
    ngx_http_request_t *r = request->r;
    if (!ngx_http_hivemind_has_body(r) || r != r->main || r->discard_body ||
        !exceeds_limit(r, request->site, r->headers_in.content_length_n)) {
        return NGX_OK;
    }
    r->expect_tested = 1; /* sends no "100 Continue" */
    (void)ngx_http_discard_request_body(r);
    return ngx_http_hivemind_refuse(r, NGX_HIVEMIND_BODY_TOO_LARGE);
}

/* Drops a body that nginx has begun to read, stops reading, and returns the HTTP status. */
static ngx_int_t drop_body(ngx_http_request_t *r, enum ngx_hivemind_reason reason)
{
    /* The page of `error_page` gets no part of the body, so that no limit refuses that page too. */
    r->headers_in.content_length_n = ngx_min(r->headers_in.content_length_n, 0);
    r->request_body->bufs = NULL;
    /* While it sends that page, nginx would otherwise accept the rest, and proxy the request. */
    r->read_event_handler = ngx_http_block_reading;
    r->lingering_close = 1;
    /* The connection can linger for long, and other uploads need the space. */
    ngx_temp_file_t *saved = r->request_body->temp_file;
    if (saved) {
        ngx_pool_run_cleanup_file(r->pool, saved->file.fd);
        r->request_body->temp_file = nullptr;
    }
    return ngx_http_hivemind_refuse(r, reason);
}

static ngx_http_request_body_filter_pt next_body_filter;

static ngx_int_t filter_request_body(ngx_http_request_t *r, ngx_chain_t *part)
{
#if nginx_version < 1019005 /* an error before the first byte would become status 500 */
    if (part == nullptr) {
        return next_body_filter(r, part);
    }
#endif
    /* HTTP/1 counts chunks as the length, and may count their framing in `received`. */
    const off_t received = r->http_version >= NGX_HTTP_VERSION_20 ? r->request_body->received : 0;
    const off_t size = ngx_max(r->headers_in.content_length_n, received);
    /* For every HTTP version, `chunked` means an unknown length. */
    if (r->headers_in.chunked && exceeds_limit(r, ngx_http_hivemind_find_request_site(r), size)) {
        return drop_body(r, NGX_HIVEMIND_BODY_TOO_LARGE);
    }
    const ngx_http_core_srv_conf_t *server = ngx_http_get_module_srv_conf(r, ngx_http_core_module);
    if (ngx_http_hivemind_get_server_settings(server)->uses_cluster &&
        !ngx_http_hivemind_has_room_for_body(r, size, part)) {
        return drop_body(r, NGX_HIVEMIND_DISK_FULL);
    }
    return next_body_filter(r, part);
}

void ngx_http_hivemind_add_size_filter(void)
{
    next_body_filter = ngx_http_top_request_body_filter;
    ngx_http_top_request_body_filter = filter_request_body;
}
