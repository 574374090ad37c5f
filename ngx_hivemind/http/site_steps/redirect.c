#include "ngx_hivemind/http/site_steps/redirect.h"

#include "ngx_hivemind/http/request/client_scheme.h"
#include "ngx_hivemind/http/request/headers.h"
#include "ngx_hivemind/routing/prefix_removal.h"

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
    const char *location = ngx_http_hivemind_copy_text(r->pool, url);
    ngx_http_hivemind_remove_header(r, "Location"); /* `error_page` may have repeated the phase */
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
    const struct hm_bytes original = ngx_http_hivemind_get_original_path(r);
    HM_AUTO_FREE uint8_t *buffer = hm_alloc(original.size + 1, 1);
    struct hm_bytes rest;
    if (!r->internal && hm_path_remove_prefix(original, prefix, buffer, &rest)) {
        hm_buf_append(out, rest.data, rest.size);
    } else {
        ngx_http_hivemind_write_escaped(decoded, NGX_ESCAPE_URI, out);
    }
}

static void write_target(ngx_http_request_t *r, const struct hm_path_redirect *redirect,
                         struct hm_buf *out)
{
    if (redirect->target.data[0] == '/') {
        ngx_http_hivemind_write_origin(r, out);
    }
    hm_buf_append(out, redirect->target.data, redirect->target.size);
    write_rest_of_path(r, redirect->prefix, out);
    if (r->args.len) {
        hm_put_u8(out, '?');
        hm_buf_append(out, r->args.data, r->args.len);
    }
}

/* Not inline, so that a request without redirects does not pay for the stack frame. */
[[gnu::noinline]] static ngx_int_t redirect_name_or_route(ngx_http_request_t *r,
                                                          const struct hm_site *site)
{
    HM_LOCAL(hm_buf, url);
    const struct hm_path_redirect redirect =
        hm_site_find_redirect(&site->declaration, ngx_http_hivemind_get_path(r));
    if (site->target.size) {
        write_origin_of(r, site->target, &url);
        hm_buf_append(&url, r->unparsed_uri.data, r->unparsed_uri.len);
    } else if (redirect.target.size) {
        write_target(r, &redirect, &url);
    } else {
        return NGX_OK;
    }
    /* Browsers must not cache the redirect forever, or they would loop if it were later reversed.
     */
    return ngx_http_hivemind_redirect(r, NGX_HTTP_PERMANENT_REDIRECT, hm_buf_view(&url),
                                      "max-age=3600");
}

ngx_int_t ngx_http_hivemind_apply_redirects(struct ngx_http_hivemind_site_request *request)
{
    const struct hm_site *site = request->site;
    bool may_redirect = (site->target.size || site->has_options) && request->r == request->r->main;
    return may_redirect ? redirect_name_or_route(request->r, site) : NGX_OK;
}
