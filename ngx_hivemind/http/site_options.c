#include "ngx_hivemind/http/site_options.h"

#include "ngx_hivemind/http/client_scheme.h"
#include "ngx_hivemind/http/identity_headers.h"
#include "ngx_hivemind/http/location_settings.h"
#include "ngx_hivemind/http/module.h"
#include "ngx_hivemind/http/outcome.h"
#include "ngx_hivemind/http/steps/loop_detection.h"
#include "ngx_hivemind/routing/prefix_removal.h"

static struct hm_bytes path_of(const ngx_http_request_t *r)
{
    return (struct hm_bytes){r->uri.data, r->uri.len};
}

/* Returns a NUL-terminated copy, or NULL. */
static char *copy_text(ngx_pool_t *pool, struct hm_bytes text)
{
    u_char *copy = ngx_pnalloc(pool, text.size + 1);
    if (copy) {
        *ngx_cpymem(copy, text.data, text.size) = '\0';
    }
    return (char *)copy;
}

/* ---- the size of the body ---- */

/* Returns true, and logs an error, if `size` bytes exceed the limit of the site or the location. */
static bool exceeds_limit(const ngx_http_request_t *r, const struct hm_site *site, off_t size)
{
    const struct ngx_http_hivemind_location *location =
        ngx_http_get_module_loc_conf(r, ngx_http_hivemind_module);
    off_t limit = location->body_bytes_max;
    const char *setting = "client_max_body_size";
    if (site && site->has_options) {
        const struct hm_site_options *options =
            hm_site_find_options(&site->declaration, path_of(r), HM_SITE_OPTION_BODY_SIZE);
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

ngx_int_t ngx_http_hivemind_limit_body(ngx_http_request_t *r, const struct hm_site *site)
{
    if (r->discard_body || !exceeds_limit(r, site, r->headers_in.content_length_n)) {
        return NGX_OK;
    }
    r->expect_tested = 1; /* sends no "100 Continue" */
    (void)ngx_http_discard_request_body(r);
    return ngx_http_hivemind_refuse(r, NGX_HIVEMIND_BODY_TOO_LARGE);
}

ngx_int_t ngx_http_hivemind_limit_chunks(ngx_http_request_t *r, const struct hm_site *site)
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

/* ---- response headers ---- */

static void remove_header(ngx_http_request_t *r, const char *name)
{
    for (ngx_list_part_t *part = &r->headers_out.headers.part; part; part = part->next) {
        HM_EACH((ngx_table_elt_t *)part->elts, part->nelts, header) {
            if (header->hash && ngx_http_hivemind_header_is(header, name)) {
                header->hash = 0;
            }
        }
    }
    /* nginx keeps these headers in fields of their own. */
    if (strcasecmp(name, "Last-Modified") == 0) {
        ngx_http_clear_last_modified(r);
    } else if (strcasecmp(name, "ETag") == 0) {
        ngx_http_clear_etag(r);
    } else if (strcasecmp(name, "Accept-Ranges") == 0) {
        ngx_http_clear_accept_ranges(r);
    }
}

/* A browser that cached the redirect to a sign-in page would follow it forever. A cached error
 * would likewise outlast its cause. */
static bool is_transient(ngx_uint_t status)
{
    return status >= NGX_HTTP_SPECIAL_RESPONSE && status != NGX_HTTP_MOVED_PERMANENTLY &&
           status != NGX_HTTP_NOT_MODIFIED && status != NGX_HTTP_PERMANENT_REDIRECT;
}

static bool replace_header(void *context, const struct hm_response_header *header)
{
    ngx_http_request_t *r = context;
    const char *name = copy_text(r->pool, header->name);
    const char *value = copy_text(r->pool, header->value);
    if (name == NULL || value == NULL) {
        return false;
    }
    if (is_transient(r->headers_out.status) &&
        (strcasecmp(name, "Cache-Control") == 0 || strcasecmp(name, "Expires") == 0)) {
        return true;
    }
    remove_header(r, name);
    return header->value.size == 0 || ngx_http_hivemind_add_header(r, name, value);
}

bool ngx_http_hivemind_set_site_headers(ngx_http_request_t *r, const struct hm_site *site)
{
    return site->header_count == 0 ||
           hm_site_visit_headers(&site->declaration, path_of(r), replace_header, r);
}

/* ---- redirects ---- */

static void write_origin_of(ngx_http_request_t *r, struct hm_bytes name, struct hm_buf *out)
{
    const char *host = r->headers_in.host ? (char *)r->headers_in.host->value.data : "";
    const char *port = host + strcspn(host, ":");
    hm_buf_printf(out, "http%s://%.*s", ngx_http_hivemind_is_https(r) ? "s" : "", HM_TEXT(name));
    hm_buf_append(out, port, *port ? 1 + strspn(port + 1, "0123456789") : 0);
}

void ngx_http_hivemind_write_origin(ngx_http_request_t *r, struct hm_buf *out)
{
    write_origin_of(r, (struct hm_bytes){r->headers_in.server.data, r->headers_in.server.len}, out);
}

void ngx_http_hivemind_write_escaped(struct hm_bytes text, ngx_uint_t type, struct hm_buf *out)
{
    size_t size = text.size + 2 * ngx_escape_uri(NULL, (u_char *)text.data, text.size, type);
    if (size) {
        (void)ngx_escape_uri(hm_buf_extend(out, size), (u_char *)text.data, text.size, type);
    }
}

ngx_int_t ngx_http_hivemind_redirect(ngx_http_request_t *r, ngx_int_t status, struct hm_bytes url,
                                     const char *cache_control)
{
    const char *location = copy_text(r->pool, url);
    remove_header(r, "Location"); /* `error_page` may have repeated the phase */
    bool is_added = location && ngx_http_hivemind_add_header(r, "Location", location) &&
                    ngx_http_hivemind_add_header(r, "Cache-Control", cache_control);
    return is_added ? status : NGX_HTTP_INTERNAL_SERVER_ERROR;
}

/* Appends what follows the prefix in the path, in the client's encoding unless nginx has rewritten
 * the path. */
static void write_rest_of_path(const ngx_http_request_t *r, struct hm_bytes prefix,
                               struct hm_buf *out)
{
    const struct hm_bytes decoded = {r->uri.data + prefix.size, r->uri.len - prefix.size};
    if (decoded.size == 0) {
        return;
    }
    if (out->data[out->size - 1] == '/') {
        out->size--;
    }
    u_char *start = r->unparsed_uri.data;
    u_char *query = ngx_strlchr(start, start + r->unparsed_uri.len, '?');
    const struct hm_bytes original = {start, query ? (size_t)(query - start) : r->unparsed_uri.len};
    HM_AUTO_FREE uint8_t *buffer = hm_alloc(original.size + 1, 1);
    struct hm_bytes rest;
    if (!r->internal && hm_path_remove_prefix(original, prefix, buffer, &rest)) {
        hm_buf_append(out, rest.data, rest.size);
    } else {
        ngx_http_hivemind_write_escaped(decoded, NGX_ESCAPE_URI, out);
    }
}

static void write_route_target(ngx_http_request_t *r, const struct hm_declared_route *route,
                               struct hm_buf *out)
{
    if (route->redirect.data[0] == '/') {
        ngx_http_hivemind_write_origin(r, out);
    }
    hm_buf_append(out, route->redirect.data, route->redirect.size);
    write_rest_of_path(r, route->prefix, out);
    if (r->args.len) {
        hm_put_u8(out, '?');
        hm_buf_append(out, r->args.data, r->args.len);
    }
}

ngx_int_t ngx_http_hivemind_apply_redirects(ngx_http_request_t *r, const struct hm_site *site)
{
    HM_LOCAL(hm_buf, url);
    const struct hm_declared_route *route = hm_site_find_redirect(&site->declaration, path_of(r));
    if (site->target.size) {
        write_origin_of(r, site->target, &url);
        hm_buf_append(&url, r->unparsed_uri.data, r->unparsed_uri.len);
    } else if (route) {
        write_route_target(r, route, &url);
    } else {
        return NGX_DECLINED;
    }
    /* Browsers must not cache the redirect forever, or they would loop if it were later reversed.
     */
    return ngx_http_hivemind_redirect(r, NGX_HTTP_PERMANENT_REDIRECT, hm_buf_view(&url),
                                      "max-age=3600");
}
