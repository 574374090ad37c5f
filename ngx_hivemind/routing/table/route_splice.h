/* Replaces the endpoints of a few hosts in the route of a large service
 * (core/service/changed_hosts.h). The new endpoints are already encoded, as a small route. */
#pragma once

#include "core/service/changed_hosts.h"
#include "ngx_hivemind/routing/table/table_route.h"

/* What a splice needs to know about the current route of a service. A zeroed struct is valid. */
struct hm_route_splicer {
    uint32_t checksum; /* of that route */
    /* For each endpoint: the upper half of its cookie, and a hash of its host in the lower half.
     * nullptr until the first splice. */
    uint64_t *fingerprints;
};

/* Notes that the service was rebuilt as `route`. */
void hm_route_splicer_reset(struct hm_route_splicer *splicer, struct hm_bytes route);
void hm_route_splicer_fini(struct hm_route_splicer *splicer);

/* Replaces the content of `out` with `old`, in which the endpoints of `part` replace those of
 * `hosts`. The name, the guards and the shares are those of `part`.
 *
 * Returns false, and changes neither `out` nor the splicer's route, if the result could differ from
 * a rebuild: `old` is not the splicer's route, the routes have different rules or requirements, or
 * another host has an address of `part`. */
[[nodiscard]] bool hm_route_splice(struct hm_route_splicer *splicer, const struct hm_route *old,
                                   const struct hm_route *part,
                                   const struct hm_changed_hosts *hosts, struct hm_buf *out);
