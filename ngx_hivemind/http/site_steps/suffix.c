#include "ngx_hivemind/http/site_steps/suffix.h"

#include "ngx_hivemind/http/request/notices.h"
#include "ngx_hivemind/http/request/outcome.h"
#include "ngx_hivemind/http/request/reasons.h"
#include "ngx_hivemind/http/site_steps/allowlist.h"

/* Returns true if the Referer header is a URL of the request's host. */
static bool comes_from_own_page(const ngx_http_request_t *r)
{
    const char *url = r->headers_in.referer ? (const char *)r->headers_in.referer->value.data : "";
    const char *slashes = strstr(url, "://");
    if (slashes == nullptr) {
        return false;
    }
    const char *host = slashes + strlen("://");
    const ngx_str_t own = r->headers_in.server;
    return strcspn(host, ":/?#") == own.len &&
           ngx_strncasecmp((u_char *)host, own.data, own.len) == 0;
}

/* Scanners request /admin.php all day. Only a file that the site itself loads is worth a notice. */
static void raise_notice(const ngx_http_request_t *r, const struct hm_site *site)
{
    if (comes_from_own_page(r)) {
        ngx_http_hivemind_raise_notice(r, HM_NOTICE_ROUTE_SUFFIX, site->kind,
                                       (struct hm_bytes){site->name, site->name_size});
    }
}

void ngx_http_hivemind_report_login_suffix(ngx_http_request_t *r, const struct hm_site *site)
{
    (void)ngx_http_hivemind_refuse(r, NGX_HIVEMIND_ROUTE_SUFFIX);
    raise_notice(r, site);
}

ngx_int_t ngx_http_hivemind_check_suffix(struct ngx_http_hivemind_site_request *request)
{
    if (request->suffix_restrictions == 0) {
        return NGX_OK;
    }
    ngx_int_t status = ngx_http_hivemind_check_route_allowlists(
        request->r, request->site, request->suffix_restrictions, NGX_HIVEMIND_ROUTE_SUFFIX);
    if (status == ngx_http_hivemind_get_reason_status(NGX_HIVEMIND_ROUTE_SUFFIX)) {
        raise_notice(request->r, request->site);
    }
    return status;
}
