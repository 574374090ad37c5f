#include "ngx_hivemind/http/steps/size_limit.h"

#include "ngx_hivemind/http/location_settings.h"
#include "ngx_hivemind/http/module.h"
#include "ngx_hivemind/http/outcome.h"
#include "ngx_hivemind/http/reasons.h"
#include "ngx_hivemind/http/steps/name.h"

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

/* Applies the limit to the received part of a body. `site` may be NULL. Returns NGX_OK, or an HTTP
 * status after it has dropped the body and stopped reading. */
static ngx_int_t limit_chunks(ngx_http_request_t *r, const struct hm_site *site)
{
    /* HTTP/1 counts the bytes in the first field, and the later versions in the second field. */
    off_t size = ngx_max(r->headers_in.content_length_n, r->request_body->received);
    if (!exceeds_limit(r, site, size)) {
        return NGX_OK;
    }
    /* The page of `error_page` gets no part of the body, so that no limit refuses that page too. */
    r->headers_in.content_length_n = ngx_min(r->headers_in.content_length_n, 0);
    r->request_body->bufs = NULL;
    /* While it sends that page, nginx would otherwise accept the rest, and proxy the request. */
    r->read_event_handler = ngx_http_block_reading;
    r->lingering_close = 1;
    return ngx_http_hivemind_refuse(r, NGX_HIVEMIND_BODY_TOO_LARGE);
}

static ngx_http_request_body_filter_pt next_body_filter;

static ngx_int_t filter_request_body(ngx_http_request_t *r, ngx_chain_t *chunks)
{
    if (r->headers_in.chunked) { /* for every HTTP version, this means an unknown length */
        ngx_int_t status = limit_chunks(r, ngx_http_hivemind_find_request_site(r));
        if (status != NGX_OK) {
            return status;
        }
    }
    return next_body_filter(r, chunks);
}

void ngx_http_hivemind_add_size_filter(void)
{
    next_body_filter = ngx_http_top_request_body_filter;
    ngx_http_top_request_body_filter = filter_request_body;
}
