/* Answers HM_NOTICES_COLLECT_REQUEST (core/wire/notice.h). Concurrent readers share one round of
 * requests to the nodes, and no round runs without a reader. */
#pragma once

#include "modules/sites/nginx_fanout.h"

/* A zeroed struct is valid. */
struct hm_notice_collector {
    struct hm_notice_reader *readers; /* the requests that wait for the round */
    size_t reader_count;
    struct hm_nginx_fanout fanout;
    struct hm_notice_source *sources; /* one for each target of `fanout`; nullptr: no round */
    hm_ms until;                      /* the end of the round's wait for replies */
    hm_ms next_round_at;
};

/* The role's hooks. The tick returns the time of the next tick, or HM_NEVER. */
void hm_notice_collector_on_request(struct hm_notice_collector *collector,
                                    struct hm_module_ctx *ctx,
                                    const struct hm_role_request *request);
void hm_notice_collector_on_reply(struct hm_notice_collector *collector, struct hm_module_ctx *ctx,
                                  uint64_t id, const struct hm_reply *reply);
hm_ms hm_notice_collector_tick(struct hm_notice_collector *collector, struct hm_module_ctx *ctx);
void hm_notice_collector_fini(struct hm_notice_collector *collector);
