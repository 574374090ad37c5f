/* The saved services that have a container's address from an earlier boot. The container engine may
 * have given that address to another container since then. Such a route is set aside while the
 * saved table loads, because only the complete table shows which services are restricted. */
#pragma once

#include "ngx_hivemind/routing/table/table_writer.h"

/* A zeroed struct is valid and empty. */
struct hm_expired_routes {
    struct hm_route_keys keys;
    struct hm_buf *routes; /* for each key; empty if a later entry has replaced the route */
};

/* Call this for each entry of the file, including tombstones. `boot` is the hm_route_boot of the
 * current boot. Returns true if the route has an expired address, and was copied. */
[[nodiscard]] bool hm_expired_routes_set_aside(struct hm_expired_routes *expired,
                                               const struct hm_route_key *key,
                                               const struct hm_route *route, uint32_t boot);
/* Adds the routes to the table, and leaves `expired` empty. If a restricted service has an expired
 * address on a host, all services with an expired address on that host are added to `withheld`
 * instead. */
void hm_expired_routes_release(struct hm_expired_routes *expired, uint32_t boot,
                               struct hm_writer *writer, struct hm_route_keys *withheld);
