/* The current state of an endpoint that a request has chosen earlier. */
#include "ngx_hivemind/routing/load_balancer.h"

static enum hm_balance_status status_of(const struct hm_table_endpoint *endpoint)
{
    if (endpoint->removed) {
        return HM_BALANCE_BRAKED;
    }
    if (endpoint->is_unresponsive) {
        return HM_BALANCE_UNRESPONSIVE;
    }
    if (endpoint->is_timed_out && endpoint->state != HM_TABLE_DRAINING) {
        return HM_BALANCE_TIMED_OUT;
    }
    if (endpoint->failing) {
        return HM_BALANCE_FAILING;
    }
    return endpoint->state == HM_TABLE_SUSPECT ? HM_BALANCE_SUSPECT : HM_BALANCE_USABLE;
}

enum hm_balance_status hm_balance_status(const struct hm_table *table,
                                         const struct hm_balance_target *target,
                                         const struct hm_addr *addr)
{
    struct hm_table_reader reading;
    for (int i = 0; i < HM_TABLE_ATTEMPTS && hm_table_begin(table, &reading); i++) {
        struct hm_route_key key;
        struct hm_route route;
        struct hm_table_endpoint endpoint;
        bool is_found = hm_route_key_set(&key, HM_ROUTE_SERVICE, hm_name_bytes(&target->service)) &&
                        hm_table_find(&reading, &key, &route) &&
                        hm_route_find(&route, addr, &endpoint) &&
                        hm_endpoint_serves(&endpoint, target->site, target->traits);
        if (hm_table_end(&reading)) {
            return is_found ? status_of(&endpoint) : HM_BALANCE_GONE;
        }
    }
    return HM_BALANCE_USABLE; /* an unreadable table is no evidence of failure */
}
