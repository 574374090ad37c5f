/* The router, which scores instances to find the best instance for a client. */
#pragma once

#include "ngx_hivemind/routing/endpoint_counts.h"
#include "ngx_hivemind/routing/table/table_route.h"

/* Larger services are sampled at random down to this many instances. */
#define HM_SCORES_MAX 64u

/* The inputs of a score. An unknown input is 0. */
enum hm_score_input { HM_DELAY_MS, HM_RESPONSE_MS, HM_DISTANCE_KM, HM_ERRORS, HM_SCORE_INPUTS };

/* The default weight of each input. */
#define HM_ROUTER_FACTORS {0.01, 1, 0.02, 1000}

/* The upstream's scoring parameters and the client's location. */
struct hm_router {
    const char *dataset; /* name of the router's dataset; "": none */
    double factors[HM_SCORE_INPUTS];
    struct hm_endpoint_counts *counts; /* endpoint statistics; NULL: there is no router */
    bool is_located; /* the client's location is known; false: use the location of nginx */
    struct hm_location client;
};

struct hm_score {
    struct hm_table_endpoint endpoint;
    uint32_t busy;     /* in-flight requests of this worker */
    uint32_t requests; /* sample size of the error rate, across all workers */
    double figures[HM_SCORE_INPUTS];
    double score;
};

/* Computes the figures and score of each instance. The caller sets `endpoint` and `busy`.
 * Returns the best instance, or NULL if there is none. Ties go to the first instance from index
 * `start`. */
const struct hm_score *hm_scores_set(struct hm_score *scores, size_t count,
                                     const struct hm_router *router, const struct hm_name *service,
                                     uint64_t hash, hm_ms now, size_t start);
