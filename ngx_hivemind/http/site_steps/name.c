#include "ngx_hivemind/http/site_steps/name.h"

#include "ngx_hivemind/common/site_lookup.h"
#include "ngx_hivemind/http/request/location_settings.h"
#include "ngx_hivemind/http/site_steps/response_headers.h"
#include "ngx_hivemind/process/shared_memory.h"

const struct hm_site *ngx_http_hivemind_find_request_site(const ngx_http_request_t *r)
{
    if (!hm_table_has_rules(&ngx_hivemind_table) || !ngx_http_hivemind_has_site_rules(r)) {
        return NULL;
    }
    return ngx_hivemind_find_site(r->headers_in.server);
}

ngx_int_t ngx_http_hivemind_look_up_name(struct ngx_http_hivemind_site_request *request)
{
    static const struct hm_site empty_site = {.rules = ""};
    const struct hm_site *site = ngx_http_hivemind_find_request_site(request->r);
    request->has_rules = site != nullptr;
    request->site = site ? site : &empty_site;
    request->states_login = request->site->states_login;
    if (request->site->header_count == 0) {
        ngx_http_hivemind_skip_site_headers(request->r);
    }
    return NGX_OK;
}
