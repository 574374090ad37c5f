#include "ngx_hivemind/http/servers/header_buffers.h"

#include "core/base/search.h"
#include "ngx_hivemind/http/servers/server_selection.h"

#include <hivemind/base.h>

static constexpr ngx_bufs_t nginx_default = {.num = 4, .size = 8 * 1024};
static constexpr size_t raised_bytes = 32 * 1024;

void ngx_http_hivemind_raise_header_buffers(ngx_conf_t *cf, const ngx_http_core_main_conf_t *core)
{
    const ngx_http_core_srv_conf_t *http =
        ngx_http_conf_get_module_srv_conf(cf, ngx_http_core_module);
    ngx_http_core_srv_conf_t **servers = core->servers.elts;
    bool is_set_in_http = http->large_client_header_buffers.num != 0;
    if (is_set_in_http || !HM_FIND(servers, core->servers.nelts, server,
                                   ngx_http_hivemind_is_sites_server(*server))) {
        return;
    }
    /* Any server can be the default server of a port, which reads the headers for the sites. */
    HM_EACH(servers, core->servers.nelts, server) {
        ngx_bufs_t *buffers = &(*server)->large_client_header_buffers;
        if (buffers->num == nginx_default.num && buffers->size == nginx_default.size) {
            buffers->size = raised_bytes;
        }
    }
}
