#include "ngx_hivemind/http/status/readiness_page.h"

#include "ngx_hivemind/process/shared_memory.h"
#include "ngx_hivemind/routing/table/table_route.h"

#include <hivemind/sites.h>

/* Returns true if the route has endpoints on this machine, and all of them are draining. */
static bool is_drained_here(const struct hm_route *route)
{
    bool is_drained = false;
    struct hm_table_endpoint endpoint;
    for (uint32_t i = 0; hm_route_endpoint(route, i, &endpoint); i++) {
        if (endpoint.is_local && endpoint.state != HM_TABLE_DRAINING) {
            return false;
        }
        is_drained |= endpoint.is_local;
    }
    return is_drained;
}

static bool is_ready(void)
{
    struct hm_table_reader reading;
    struct hm_route_key key;
    if (!hm_table_details(&ngx_hivemind_table).is_complete ||
        !hm_route_key_set(&key, HM_ROUTE_SERVICE, hm_bytes_of_text(HM_SITES_SERVICE))) {
        return false;
    }
    for (int i = 0; i < HM_TABLE_ATTEMPTS && hm_table_begin(&ngx_hivemind_table, &reading); i++) {
        struct hm_route route;
        bool is_drained = hm_table_find(&reading, &key, &route) && is_drained_here(&route);
        if (hm_table_end(&reading)) {
            return !is_drained;
        }
    }
    return false;
}

ngx_int_t ngx_http_hivemind_send_readiness(ngx_http_request_t *r)
{
    if (!is_ready()) {
        return NGX_HTTP_SERVICE_UNAVAILABLE;
    }
    ngx_http_complex_value_t body = {.value = ngx_string("ready\n")};
    return ngx_http_send_response(r, NGX_HTTP_OK, &(ngx_str_t)ngx_string("text/plain"), &body);
}
