#include "ngx_hivemind/http/backend_steps/late_request_id.h"

#include "ngx_hivemind/http/request/location_settings.h"
#include "ngx_hivemind/http/request/request_id.h"
#include "ngx_hivemind/http/upstream/request_rebuild.h"

ngx_int_t ngx_http_hivemind_add_late_request_id(struct ngx_http_hivemind_upstream_request *request)
{
    ngx_http_request_t *r = request->r;
    const ngx_http_core_srv_conf_t *server = ngx_http_get_module_srv_conf(r, ngx_http_core_module);
    if (ngx_http_hivemind_get_server_settings(server)->uses_cluster) {
        return NGX_OK;
    }
    const ngx_int_t added = ngx_http_hivemind_add_id_to_request(r);
    if (added == NGX_OK) {
        return ngx_http_hivemind_rebuild_request(request, nullptr);
    }
    return added == NGX_DECLINED ? NGX_OK : NGX_ERROR;
}
