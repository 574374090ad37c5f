/* Weighted consistent hashing. Every endpoint has a distance from every key, which depends only on
 * the key and on the endpoint's address and weight, and a key belongs to the nearest endpoint.
 * Adding or removing an endpoint therefore moves only the keys of that endpoint.
 *
 * This is rendezvous hashing with exponentially distributed distances (Schindelhauer and Schomaker,
 * "Weighted distributed hash tables", 2005), changed so that a lookup need not visit every
 * endpoint. Keys and endpoints have positions on a ring. A distance is the arc from the key to the
 * endpoint, plus a pseudo-random number of whole laps, divided by the weight. A lookup walks along
 * the ring until the arc alone exceeds the least distance so far.
 *
 * The results must be the same in all releases, or keys would move during an upgrade. */
#pragma once

#include "ngx_hivemind/routing/table/endpoint_index.h"

/* One lookup, which may span several runs. */
struct hm_hash_lookup {
    uint64_t key;    /* hm_hash of the key's text */
    double distance; /* of the nearest accepted endpoint; start with INFINITY */
    /* Called for an endpoint that is nearer than all accepted endpoints. Returns false to skip the
     * endpoint. */
    bool (*accept)(void *context, uint32_t endpoint);
    void *context;
    uint32_t steps; /* number of members visited */
};

/* Continues a lookup in a run whose weights are at most `weight_max`. With similar weights, it
 * visits about 128 members, however long the run is. */
void hm_hash_lookup_run(struct hm_hash_lookup *lookup, struct hm_run run, uint32_t weight_max);

/* Returns the distance of plain rendezvous hashing between a key and an item with a nonzero weight.
 * Sorting items by this distance gives a weighted random order that depends only on the key. */
double hm_rendezvous_distance(uint64_t key, uint64_t item, uint32_t weight);
