/* Nodes that failed recently, and were neither replaced nor dismissed. */
#pragma once

#include "modules/lib/problems/cluster_survey.h"

struct hm_failed_node {
    const struct hm_departure *departure;
    struct hm_host_config config; /* the recorded services of the node */
    bool was_stopped;             /* gracefully */
};

/* Lists the machines that went missing during the 24 hours before `now_ms` (Unix milliseconds), in
 * the survey's arena and in the order of their departure, and returns their number. A machine is
 * omitted if it still has instances, or was replaced by a new member with the same roles and
 * services. */
size_t hm_failed_nodes_list(struct hm_cluster_survey *survey, uint64_t now_ms,
                            struct hm_failed_node **out);
/* Returns true if the node was shut down so recently that its absence is no failure. */
bool hm_failed_node_may_be_rebooting(const struct hm_departure *node, uint64_t now_ms);
/* Decodes the config of a departure. The result points into `config` and `arena`, and is empty if
 * the bytes are invalid. */
[[nodiscard]] struct hm_host_config hm_failed_node_read_config(struct hm_bytes config,
                                                               struct hm_arena *arena);
