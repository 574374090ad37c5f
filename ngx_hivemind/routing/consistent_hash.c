#include "ngx_hivemind/routing/consistent_hash.h"

#include <math.h>

/* The mean number of laps. In a large service, the share of an endpoint has a relative standard
 * deviation of 1 / sqrt(2 * LAPS), or 6 %. In a service much smaller than this number, the shares
 * are nearly exact. */
#define LAPS 128

static double to_fraction(uint64_t number)
{
    return (double)(number >> 11) * 0x1p-53;
}

/* Returns a number in [0, 1) that is uniform and independent for each pair of hashes. The mixing
 * function is the finalizer of MurmurHash3. */
static double draw_fraction(uint64_t key, uint64_t item)
{
    uint64_t bits = key ^ item;
    bits = (bits ^ bits >> 33) * 0xff51afd7ed558ccdu;
    bits = (bits ^ bits >> 33) * 0xc4ceb9fe1a85ec53u;
    return to_fraction(bits ^ bits >> 33);
}

double hm_rendezvous_distance(uint64_t key, uint64_t item, uint32_t weight)
{
    return -log1p(-draw_fraction(key, item)) / weight;
}

void hm_hash_lookup_run(struct hm_hash_lookup *lookup, struct hm_run run, uint32_t weight_max)
{
    uint32_t at = hm_run_seek(run, lookup->key);
    for (uint32_t left = run.count; left > 0; left--, at++) {
        if (at == run.count) {
            at = 0;
        }
        uint64_t position = hm_run_position(run, at);
        double arc = to_fraction(position - lookup->key);
        if (arc >= lookup->distance * weight_max) {
            return;
        }
        lookup->steps++;
        double weight = hm_run_weight(run, at + 1) - hm_run_weight(run, at);
        double fraction = draw_fraction(lookup->key, position);
        /* -log(1 - x) is at least x, so most members need no logarithm. */
        if ((uint32_t)(LAPS * fraction) + arc >= lookup->distance * weight) {
            continue;
        }
        double distance = ((uint32_t)(LAPS * -log1p(-fraction)) + arc) / weight;
        if (distance < lookup->distance &&
            lookup->accept(lookup->context, hm_run_endpoint(run, at))) {
            lookup->distance = distance;
        }
    }
}
