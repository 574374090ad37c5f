/* Reports the workers' connections to drained instances. The kernel counts, so the result includes
 * streams and old workers, and a crashed worker leaves no count behind. */
#pragma once

#include "ngx_hivemind/routing/idle_marks.h"
#include "ngx_hivemind/routing/route_builder.h"

#include <hivemind/module.h>

#include <sys/types.h>

struct hm_connection_reporter {
    uid_t worker_uid;
    const struct hm_route_builder *builder;
    struct hm_idle_marks *idle_marks; /* may be nullptr */
    hm_ms busy_until;                 /* no query of the kernel starts before this time */
};

/* Replies to HM_CONNECTION_COUNTS_REQUEST, and marks the drained addresses that have connections.
 * `catalog` is nullptr while the node has no complete catalog. */
void hm_connection_report_reply(struct hm_connection_reporter *reporter, struct hm_module_ctx *ctx,
                                const struct hm_catalog *catalog,
                                const struct hm_role_request *request);
