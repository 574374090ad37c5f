/* The request counters of endpoints and services, and the other state that all nginx workers share.
 */
#pragma once

#include "core/base/location.h"
#include "core/wire/metrics_text.h"
#include "ngx_hivemind/protocol/request_log.h"
#include "ngx_hivemind/routing/counter_table.h"
#include "ngx_hivemind/routing/idle_marks.h"
#include "ngx_hivemind/routing/notice_slots.h"
#include "ngx_hivemind/routing/page_times.h"
#include "ngx_hivemind/routing/shared_state.h"

#define HM_RESPONSE_TIME_STEPS 12u
#define HM_DATASET_DELAYS      16384u

/* A zeroed struct is valid and empty. */
struct hm_endpoint_counts {
    struct hm_counter_table endpoints;    /* counts attempts */
    struct hm_counter_table services;     /* counts requests, by their final outcome */
    hm_ms sampled_at[HM_COUNTER_SAMPLES]; /* the times of the tables' samples; 0: not taken */
    uint64_t times[HM_RESPONSE_TIME_STEPS + 1];
    uint64_t time_ms;
    uint64_t wait_count; /* requests that had to wait for an endpoint */
    /* The last write of the request log with the number `faulty_log` had this result. */
    enum hm_request_log_fault log_fault;
    uint8_t faulty_log;
    /* Router inputs, which the node publishes every second while workers request them. */
    bool wants_location, wants_delays;
    bool is_located;
    struct hm_location location; /* location of this nginx; valid if is_located */
    /* Dataset delays, by a hash of dataset and host. The upper half is the `round` of the last
     * update, and the lower half is the delay in ms. Collisions only make routing slightly less
     * accurate. */
    uint64_t delays[HM_DATASET_DELAYS];
    uint64_t round;
    struct hm_failure_cache known;
    struct hm_page_times pages;
    struct hm_notice_slots notices;
    struct hm_idle_marks idle_marks;
};

/* Returns the key of an endpoint in `endpoints`. `hash` is the hash of the service name. */
uint64_t hm_endpoint_counts_key(uint64_t hash, const struct hm_addr *addr);
/* Finds or allocates the counters of an endpoint. `hash` is the hash of the service name. */
struct hm_counter_slot *hm_endpoint_counts_find(struct hm_endpoint_counts *counts,
                                                const struct hm_name *service, uint64_t hash,
                                                const struct hm_addr *addr, hm_ms now);
/* Records a finished request in `slot`, with its total time and its time to first byte. */
void hm_endpoint_counts_add(struct hm_endpoint_counts *counts, struct hm_counter_slot *slot,
                            hm_ms now, uint64_t time_ms, uint64_t response_ms, bool failed);
/* Returns true if an endpoint whose check has timed out is working off a queue, so that its clients
 * should stay. An endpoint that is busy for a minute does not recover, and stops counting as busy.
 * `counts` may be NULL. */
bool hm_endpoint_counts_is_busy(struct hm_endpoint_counts *counts, uint64_t hash,
                                const struct hm_addr *addr, hm_ms now);
/* Returns the number of half-lives by which the averages have decayed since the last request. */
uint32_t hm_endpoint_count_age(const struct hm_counter_slot *count, hm_ms now);
uint64_t *hm_endpoint_counts_delay(struct hm_endpoint_counts *counts, const char *dataset,
                                   const char *host);
/* Samples both tables if the last sample is 10 seconds old. Only one process may call this
 * function. */
void hm_endpoint_counts_sample(struct hm_endpoint_counts *counts, hm_ms now);
/* Finds the sample with which the last minute begins, and returns its age in ms. The age is between
 * 60 and 70 seconds if sampling has run for that long. Returns 0 if there is no recent sample. */
uint32_t hm_endpoint_counts_find_window(const struct hm_endpoint_counts *counts, hm_ms now,
                                        uint32_t *sample);
void hm_endpoint_counts_report(const struct hm_endpoint_counts *counts, struct hm_metrics *metrics);
