/* Per-endpoint request and failure counters, in memory shared by all nginx workers. Updates are
 * lock-free, and the counters remain valid if a worker dies at any point.
 *
 * Slots are found by hash. The slot of an endpoint that has been idle for an hour can be reused, so
 * only active endpoints need slots. */
#pragma once

#include "core/base/location.h"
#include "core/wire/metrics_text.h"
#include "ngx_hivemind/routing/shared_state.h"

#define HM_ENDPOINT_SLOTS      2048u
#define HM_ENDPOINT_IDLE_MS    3600000u
#define HM_RESPONSE_TIME_STEPS 12u
#define HM_DATASET_DELAYS      16384u

struct hm_endpoint_count {
    /* Hash of service and address; 0: the slot is free; 1: the slot is being changed. */
    uint64_t key;
    struct hm_name service;
    struct hm_addr addr;
    uint64_t used_at; /* time of the last use, as hm_ms */
    uint64_t requests;
    uint64_t errors;
    uint64_t time_ms; /* response times of all requests, summed up */
    /* Moving averages over the last 64 requests or so. */
    uint64_t averaged;
    uint64_t response_us; /* time to first byte */
    uint64_t errors_ppm;
};

/* A zeroed struct is valid and empty. */
struct hm_endpoint_counts {
    struct hm_endpoint_count slots[HM_ENDPOINT_SLOTS];
    struct hm_endpoint_count others; /* total for endpoints without a slot */
    uint64_t times[HM_RESPONSE_TIME_STEPS + 1];
    uint64_t time_ms;
    uint64_t waits; /* requests that had to wait for an endpoint */
    /* Router inputs, which the node publishes every second while workers request them. */
    bool wants_location, wants_delays;
    bool is_located;
    struct hm_location location; /* location of this nginx; valid if is_located */
    /* Dataset delays, by a hash of dataset and host. The upper half is the `round` of the last
     * update, and the lower half is the delay in ms. Collisions only make routing slightly less
     * accurate. */
    uint64_t delays[HM_DATASET_DELAYS];
    uint64_t round;
    struct hm_balance_known known;
};

/* Finds or allocates the counters of an endpoint. `hash` is the hash of the service name. */
struct hm_endpoint_count *hm_endpoint_counts_find(struct hm_endpoint_counts *counts,
                                                  const struct hm_name *service, uint64_t hash,
                                                  const struct hm_addr *addr, hm_ms now);
/* Records a finished request in `slot`, with its total time and its time to first byte. */
void hm_endpoint_counts_add(struct hm_endpoint_counts *counts, struct hm_endpoint_count *slot,
                            hm_ms now, uint64_t time_ms, uint64_t response_ms, bool failed);
/* Returns the number of half-lives by which the averages have decayed since the last request. */
uint32_t hm_endpoint_count_age(const struct hm_endpoint_count *count, hm_ms now);
uint64_t *hm_endpoint_counts_delay(struct hm_endpoint_counts *counts, const char *dataset,
                                   const char *host);
void hm_endpoint_counts_report(const struct hm_endpoint_counts *counts, struct hm_metrics *metrics);
