/* One query of all nginx nodes for their traffic, and its result. */
#pragma once

#include "modules/sites/nginx_fanout.h"
#include "modules/sites/traffic/traffic_sums.h"

enum hm_traffic_source_state {
    HM_TRAFFIC_UNREACHABLE, /* no valid reply */
    HM_TRAFFIC_STARTING,    /* the node is not ready, or its window is still short */
    HM_TRAFFIC_OK,
};

struct hm_traffic_source {
    enum hm_traffic_source_state state;
    uint32_t window_ms;  /* 0: the sums do not include this nginx */
    struct hm_buf reply; /* a reply that is not merged yet */
};

enum hm_traffic_round_phase { HM_ROUND_UNUSED, HM_ROUND_COLLECTING, HM_ROUND_FINISHED };

/* A zeroed struct is an unused round. */
struct hm_traffic_round {
    enum hm_traffic_round_phase phase;
    struct hm_name service; /* in lower case; empty: all services */
    hm_ms until; /* the end of the wait for replies; in a finished round, when the result expires */
    uint64_t index; /* of the Raft log, when the round began */
    struct hm_nginx_fanout fanout;
    struct hm_traffic_source *sources; /* one for each target of `fanout` */
    size_t merged_bytes;
    struct hm_traffic_sums sums;
};

/* Begins an unused round. The first hm_traffic_round_step sends the requests. */
void hm_traffic_round_init(struct hm_traffic_round *round, const struct hm_module_ctx *ctx,
                           const struct hm_name *service);
/* Stores a reply for the next step. Returns false if the request `id` is not part of this round. */
bool hm_traffic_round_take_reply(struct hm_traffic_round *round, uint64_t id,
                                 const struct hm_reply *reply, hm_ms now);
/* Advances a collecting round, and returns the time of its next step. A step merges at most one
 * reply, so that large replies do not delay Raft. */
hm_ms hm_traffic_round_step(struct hm_traffic_round *round, struct hm_module_ctx *ctx);
/* Makes the round unused. */
void hm_traffic_round_fini(struct hm_traffic_round *round);
