#include "ngx_hivemind/http/site_steps/pause.h"

#include "ngx_hivemind/common/site_lookup.h"
#include "ngx_hivemind/http/request/cache_bypass.h"
#include "ngx_hivemind/http/request/headers.h"
#include "ngx_hivemind/http/request/outcome.h"
#include "ngx_hivemind/http/site_steps/allowlist.h"
#include "ngx_hivemind/http/site_steps/shared_caches.h"
#include "ngx_hivemind/process/shared_memory.h"

#include <hivemind/system.h>

/* Returns true, and sets `pause`, if a pause refuses the client.
 * The response to an exempt client stays out of all caches, like a restricted page. */
static bool refuses_client(ngx_http_request_t *r, const struct hm_name *service,
                           struct hm_pause *pause)
{
    if (!hm_site_find_pause(ngx_hivemind_find_service(service), pause)) {
        return false;
    }
    if (pause->except.size == 0 || !ngx_http_hivemind_is_on_allowlist(r->main, pause->except)) {
        return true;
    }
    ngx_http_hivemind_bypass_cache(r);
    return !ngx_http_hivemind_note_passed_allowlist(r);
}

static ngx_int_t refuse_request(ngx_http_request_t *r, const struct hm_name *service,
                                const struct hm_pause *pause)
{
    u_char *seconds = ngx_pnalloc(r->pool, NGX_INT64_LEN + 1);
    if (seconds == nullptr) {
        return NGX_HTTP_INTERNAL_SERVER_ERROR;
    }
    ngx_sprintf(seconds, "%uL%Z", hm_pause_retry_seconds(pause, hm_wall_ms()));
    if (!ngx_http_hivemind_add_header(r, "Retry-After", (const char *)seconds) ||
        !ngx_http_hivemind_add_header(r, "Cache-Control", "no-store")) {
        return NGX_HTTP_INTERNAL_SERVER_ERROR;
    }
    return ngx_http_hivemind_refuse_as_paused(r, service, pause->message);
}

/* Not inline, so that a request does not pay for the stack frame while no service is paused. */
[[gnu::noinline]] static ngx_int_t apply_pauses(struct ngx_http_hivemind_site_request *request)
{
    ngx_http_request_t *r = request->r;
    /* nginx can serve an error page, such as the operator's maintenance page, without the service.
     */
    bool is_error_page = r->error_page || r->err_status;
    if (r != r->main || is_error_page || ngx_http_hivemind_is_redirected(request)) {
        return NGX_OK;
    }
    const struct hm_site_declaration *site = &request->site->declaration;
    const struct hm_bytes path = ngx_http_hivemind_get_path(r);
    const struct hm_name *service = hm_site_service_of(site, hm_site_find_route(site, path));
    struct hm_pause pause;
    if (!hm_site_redirects_path(site, path) && refuses_client(r, service, &pause)) {
        return refuse_request(r, service, &pause);
    }
    const struct hm_site_login *logins[] = {request->logins.original, request->logins.current};
    HM_EACH(logins, HM_COUNT(logins), login) {
        if (hm_site_login_kind(*login) == HM_LOGIN_SERVICE &&
            refuses_client(r, &(*login)->service, &pause)) {
            return refuse_request(r, &(*login)->service, &pause);
        }
    }
    return NGX_OK;
}

ngx_int_t ngx_http_hivemind_check_pause(struct ngx_http_hivemind_site_request *request)
{
    return request->has_rules && hm_table_has_pauses(&ngx_hivemind_table) ? apply_pauses(request)
                                                                          : NGX_OK;
}

bool ngx_http_hivemind_is_target_paused(const struct ngx_http_hivemind_upstream_request *request)
{
    struct hm_pause pause;
    return hm_table_has_pauses(&ngx_hivemind_table) &&
           refuses_client(request->r, &request->peer.target.service, &pause);
}
