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
/* From now on that generation counts: what was decided behind this event, and this position of feed
 * members, is decided anew. */
void operator_begin_generation(struct cluster *cluster, uint64_t generation, uint64_t index,
                               uint64_t position);
/* A node has stopped as it was told by `control rejoin`: its control data is put aside. */
void operator_put_aside(struct cluster_node *node);
/* After every step of a node: one that is fenced commits nothing. */
void operator_check(struct cluster_node *node);
/* At the end one history counts. */
void operator_check_end(struct cluster *cluster);
