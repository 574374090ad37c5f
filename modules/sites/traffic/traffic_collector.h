/* Answers the requests of core/wire/traffic_requests.h. Concurrent readers share one round, and no
 * round runs without a reader. The figures are never stored, and never affect routing. */
#pragma once

#include "modules/sites/traffic/traffic_round.h"

/* A zeroed struct is valid. */
struct hm_traffic_collector {
    /* One round for all services, and ten for single services. A round lasts at least a second,
     * which limits the load on the nginx nodes. */
    struct hm_traffic_round rounds[1 + 10];
    struct hm_traffic_reader *readers; /* the requests without a reply, oldest first */
    size_t reader_count;
    struct hm_buf errors; /* the latest reply to HM_TRAFFIC_REQUEST_ERRORS */
    hm_ms errors_until;   /* when `errors` becomes too old to replace a slow round */
};

/* The role's hooks. The tick returns the time of the next tick, or HM_NEVER. */
void hm_traffic_collector_on_request(struct hm_traffic_collector *collector,
                                     struct hm_module_ctx *ctx,
                                     const struct hm_role_request *request);
void hm_traffic_collector_on_reply(struct hm_traffic_collector *collector,
                                   struct hm_module_ctx *ctx, uint64_t id,
                                   const struct hm_reply *reply);
hm_ms hm_traffic_collector_tick(struct hm_traffic_collector *collector, struct hm_module_ctx *ctx);
void hm_traffic_collector_fini(struct hm_traffic_collector *collector);
