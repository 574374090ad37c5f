/* An operator of a simulated cluster who recovers it after the loss of most control nodes: recovers
 * a survivor, starts the others again with their disks, and makes them rejoin. */
#pragma once

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

struct cluster;
struct cluster_node;

void operator_start(struct cluster *cluster);
/* Allows all lite clients. With `revokes`, also revokes some machines, and reinstalls them. */
void operator_start_keys(struct cluster *cluster);
/* Makes this generation the valid one. Discards the expected history after this event and after
 * this position of feed `members`. */
void operator_begin_generation(struct cluster *cluster, uint64_t generation, uint64_t index,
                               uint64_t position);
/* Quarantines the control data of a node that has stopped for `control rejoin`. */
void operator_put_aside(struct cluster_node *node);
/* Checks after every step of a node that a fenced node commits nothing. */
void operator_check(struct cluster_node *node);
/* Checks at the end of the run that only one history remains. */
void operator_check_end(struct cluster *cluster);
