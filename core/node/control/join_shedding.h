/* Load shedding for joins. A response to a join needs a new stream, so a node that falls behind
 * ignores new joins until it has finished the joins in progress. The joining nodes retry.
 *
 * The decision depends on the waiting work, and not on a number of joins in progress. It therefore
 * adapts to the speed of the machine, and an unreachable joining node, which causes no work,
 * displaces no other node. */
#pragma once

#include "core/node/runtime/node_struct.h"

/* A zeroed struct is a valid initial state. */
struct hm_join_shedding {
    struct hm_joins_in_progress *in_progress; /* NULL until the first join */
    hm_ms host_trickle_at; /* when the next host is accepted regardless of the load */
    hm_ms server_trickle_at;
    hm_ms overload_until; /* advances with each ignored join */
};

void hm_join_shedding_fini(struct hm_join_shedding *shedding);
/* Returns false if the join must be ignored, without a response. */
bool hm_join_shedding_accepts(struct hm_node *node, struct hm_join_shedding *shedding,
                              const struct hm_join *join);
/* Records that the join that was accepted last is unauthorized. While this node is overloaded, it
 * then accepts only one join of that node in 30 seconds. */
void hm_join_shedding_note_refusal(struct hm_join_shedding *shedding, const struct hm_join *join);
/* Returns true if a node with this IP address is joining as a control node, DNS server or nginx
 * node. The claim is not verified. */
bool hm_join_shedding_awaits_server(const struct hm_join_shedding *shedding, hm_ms now,
                                    const struct hm_addr *addr);
/* Returns true if many joins were ignored within the last seconds, or if the node has recently
 * stalled while many nodes wait to join. A node whose streams to the joiners are open has no
 * backlog, but can still lack CPU time.
 */
bool hm_join_shedding_is_overloaded(const struct hm_node *node,
                                    const struct hm_join_shedding *shedding);
