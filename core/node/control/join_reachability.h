/* Reachability test. The leader probes each joining node (joiner) over UDP and TCP before
 * admitting it. A former member is also probed by its future observers (witnesses). If a
 * firewall blocked the observers, they would report the node as failed, and the node would join
 * and be removed endlessly. */
#pragma once

#include "core/node/runtime/node_struct.h"

/* The state of one joiner's test. A zeroed struct means that the test has not started. */
struct hm_joiner_probe {
    bool was_member;    /* the joiner was a member before */
    bool requested;     /* the TCP probe was sent */
    bool datagram;      /* the UDP probe was answered: UDP works in both directions */
    bool stream;        /* the TCP probe was answered: a stream to the joiner works */
    uint8_t tries;      /* datagrams sent since the last response */
    uint8_t witnesses;  /* observers that were asked to probe the joiner in the latest round */
    uint8_t reached_by; /* number of those observers that reached the joiner */
    hm_ms next_at;      /* when to send the next datagram */
    hm_ms until;        /* end of the test */
};

enum hm_reach_result {
    HM_REACH_OPEN, /* not known yet */
    HM_REACH_OK,
    HM_REACH_NO_DATAGRAMS, /* only TCP works */
    HM_REACH_NO_STREAM,
    HM_REACH_NO_WITNESSES, /* most observers cannot reach the joiner over UDP */
};

/* Sends the next probe if it is due, and returns the result so far. An unresponsive joiner gets
 * at most three small datagrams, so a join with a spoofed address cannot be used for
 * amplification. */
enum hm_reach_result hm_join_reachability_try(struct hm_node *node, const struct hm_peer *joiner,
                                              uint64_t call, struct hm_joiner_probe *reach);
/* Records the joiner's response to the TCP probe (`stream`) or to the UDP probe. */
void hm_join_reachability_note(struct hm_node *node, struct hm_joiner_probe *reach, bool stream);
