#include "ngx_hivemind/http/site_steps/response_headers.h"

#include "ngx_hivemind/http/request/headers.h"
#include "ngx_hivemind/http/request/outcome.h"
#include "ngx_hivemind/http/request/site_request.h"
#include "ngx_hivemind/http/site_steps/name.h"

/* A browser that cached the redirect to a sign-in page would follow it forever. A cached error
 * would likewise outlast its cause, and so would the page that replaces a missing file. */
static bool is_transient(const ngx_http_request_t *r)
{
    const struct ngx_http_hivemind_outcome *outcome = ngx_http_hivemind_find_last_outcome(r);
    if (outcome && outcome->replaces_missing_file) {
        return true;
    }
    const ngx_uint_t status = r->headers_out.status;
    return status >= NGX_HTTP_SPECIAL_RESPONSE && status != NGX_HTTP_MOVED_PERMANENTLY &&
           status != NGX_HTTP_NOT_MODIFIED && status != NGX_HTTP_PERMANENT_REDIRECT;
}

static bool replace_header(void *context, const struct hm_response_header *header)
{
    ngx_http_request_t *r = context;
    const char *name = ngx_http_hivemind_copy_text(r->pool, header->name);
    const char *value = ngx_http_hivemind_copy_text(r->pool, header->value);
    if (name == NULL || value == NULL) {
        return false;
    }
    if ((strcasecmp(name, "Cache-Control") == 0 || strcasecmp(name, "Expires") == 0) &&
        is_transient(r)) {
        return true;
    }
    ngx_http_hivemind_remove_header(r, name);
    return header->value.size == 0 || ngx_http_hivemind_add_header(r, name, value);
}

ngx_int_t ngx_http_hivemind_set_site_headers(ngx_http_request_t *r)
{
    if (ngx_http_get_module_ctx(r, ngx_http_hivemind_module) || r != r->main) {
        return NGX_OK;
    }
    const struct hm_site *site = ngx_http_hivemind_find_request_site(r);
    bool is_done =
        !site || site->header_count == 0 ||
        hm_site_visit_headers(&site->declaration, ngx_http_hivemind_get_path(r), replace_header, r);
    return is_done ? NGX_OK : NGX_ERROR;
}
