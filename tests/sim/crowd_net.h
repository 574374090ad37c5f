/* The model of the transport (core/io/transport/transport.h) in a crowd, and the event loop's side
 * of it. */
#pragma once

#include "tests/sim/crowd.h"

/* ---- crowd_net.c ---- */

/* Allocates an input with a copy of `bytes`. */
struct crowd_input *crowd_input_new(enum crowd_input_kind kind, struct crowd_node *peer,
                                    struct hm_bytes bytes);
void crowd_queue_add(struct crowd_queue *queue, struct crowd_input *input);
/* Returns NULL if the queue is empty. */
struct crowd_input *crowd_queue_take(struct crowd_queue *queue);
void crowd_queue_clear(struct crowd_queue *queue);

/* Sends an outgoing input of `node` at the end of the node's turn, and takes ownership of it. */
void crowd_net_send(struct crowd_node *node, struct crowd_input *input);
void crowd_net_hold(struct crowd_node *node, const struct hm_addr *to, bool hold);
/* Handle the inputs CROWD_ACCEPT and CROWD_GREETING. The latter returns true if the stream is
 * now open. */
void crowd_net_accept(struct crowd_node *node, const struct crowd_input *input);
bool crowd_net_open(struct crowd_node *node, const struct crowd_input *input);
/* Closes the connection of a CROWD_ACCEPT without a handshake. */
void crowd_net_reject(const struct crowd_input *input);
/* Closes the streams to a node whose process has ended. */
void crowd_net_kill(struct crowd_node *node);
void crowd_net_fini(struct crowd *crowd);

/* ---- crowd.c ---- */

/* Adds CPU time to the current turn, if the node is timed. */
void crowd_charge(struct crowd_node *node, uint64_t ns);
/* Passes an input to a node after `delay_us`, and takes ownership of it. */
void crowd_deliver(struct crowd_node *node, struct crowd_input *input, uint64_t delay_us);
