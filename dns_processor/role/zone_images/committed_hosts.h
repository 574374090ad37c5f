/* The view of committed hosts and services from which committed zones (committed_zones.h) are
 * built. */
#pragma once

#include "dns_processor/answers/view.h"
#include <hivemind/committed.h>

struct hm_dns_committed_hosts {
    struct hm_module_ctx *ctx;
    struct hm_committed_hosts *table; /* the committed hosts; NULL if no zone needs them */
};

/* `hosts` must outlive the view. */
struct hm_dns_view hm_dns_committed_view(struct hm_dns_committed_hosts *hosts);
