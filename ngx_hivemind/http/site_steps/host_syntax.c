#include "ngx_hivemind/http/site_steps/host_syntax.h"

#include "ngx_hivemind/http/request/location_settings.h"
#include "ngx_hivemind/http/request/outcome.h"
#include "ngx_hivemind/http/request/reasons.h"

ngx_int_t ngx_http_hivemind_check_host_syntax(struct ngx_http_hivemind_site_request *request)
{
    ngx_http_request_t *r = request->r;
    if (ngx_http_hivemind_has_user_in_host(r) && ngx_http_hivemind_has_site_rules(r)) {
        return ngx_http_hivemind_refuse(r, NGX_HIVEMIND_INVALID_HOST);
    }
    return NGX_OK;
}
