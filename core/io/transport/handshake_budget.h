/* Divides the time for handshakes in one iteration of the event loop (a turn), so that the node
 * still answers probes and heartbeats. Each kind of step has its own budget. New connections
 * therefore cannot delay the streams that carry responses, or waste the handshakes that have begun.
 * This code does no I/O, and the simulator uses it too. */
#pragma once

#include "core/base/ids.h"

#define HM_HANDSHAKE_TURN_US 10000u /* the default of `turn_us` */

/* The steps that need a signature or a key agreement. */
enum hm_handshake_step {
    HM_HANDSHAKE_ACCEPT,  /* answering the preamble of an incoming stream */
    HM_HANDSHAKE_VERIFY,  /* verifying the proof of an incoming stream */
    HM_HANDSHAKE_CONNECT, /* answering the greeting of an outgoing stream */
    HM_HANDSHAKE_STEPS,
};

enum hm_handshake_decision {
    HM_HANDSHAKE_RUN,     /* perform the step, and call hm_handshake_budget_charge() */
    HM_HANDSHAKE_WAIT,    /* request the step again in the next turn */
    HM_HANDSHAKE_ABANDON, /* close the stream, because the peer would time out anyway */
};

/* The use of one budget in the current turn. */
struct hm_handshake_usage {
    uint64_t used_us;
    uint32_t run_count;
    uint32_t waiting_count;
    hm_ms longest_wait_ms;
    bool had_waiting; /* steps had to wait in the previous turn */
};

/* The caller sets the first two fields, and zeroes the others. */
struct hm_handshake_budget {
    uint64_t turn_us; /* time for each kind of step in a turn */
    hm_ms timeout_ms; /* the time after which a peer ends a handshake */
    struct hm_handshake_usage usage[HM_HANDSHAKE_STEPS];
    uint32_t reserve_used;
};

/* Decides about a step whose input has arrived. The handshake began `age_ms` ago. A handshake with
 * priority, such as that of a control node, can use a small reserve, and is never abandoned. */
enum hm_handshake_decision hm_handshake_budget_request(struct hm_handshake_budget *budget,
                                                       enum hm_handshake_step step, hm_ms age_ms,
                                                       bool has_priority);
/* Records the elapsed time of a step, including any time in which the process had no CPU. */
void hm_handshake_budget_charge(struct hm_handshake_budget *budget, enum hm_handshake_step step,
                                uint64_t took_us);
/* Renews the budgets. Returns the backlog: an estimate of how long a new outgoing stream would wait
 * for this node, in milliseconds. Streams that wait for their peers do not contribute. */
hm_ms hm_handshake_budget_end_turn(struct hm_handshake_budget *budget);
