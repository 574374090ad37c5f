/* The state of the nginx nodes that serve sites. */
#pragma once

#include "modules/lib/problems/cluster_survey.h"

enum hm_proxy_state : uint8_t {
    HM_PROXIES_RUNNING,
    HM_PROXIES_UNRESPONSIVE, /* some are suspect, and the others are stopping */
    HM_PROXIES_STOPPING,     /* all are stopping */
    HM_PROXIES_DOWN,         /* the last node has failed or was shut down */
    HM_PROXIES_ABSENT,       /* the cluster has none, and misses none */
    HM_PROXIES_UNKNOWN,
};

/* Returns the state that a complete survey shows at `now_ms` (Unix milliseconds). */
enum hm_proxy_state hm_proxy_state_find(struct hm_cluster_survey *survey, uint64_t now_ms);
