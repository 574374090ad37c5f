#include "ngx_hivemind/routing/router_scores.h"

/* Lower bound of the sum, in ms, so that all scores are equal if nothing is known. */
#define SUM_MIN 1e-3

/* A broken application page fails on every instance, and must not shift traffic. Each error rate
 * therefore starts from a prior of PRIOR_REQUESTS requests at the mean rate of all instances. The
 * mean is capped, so that the others look better if the only instance with traffic mostly fails. */
#define PRIOR_REQUESTS  128.0
#define ERRORS_MEAN_MAX 0.1

/* Errors are fast, so a failing instance could win on response time. An instance is avoided if
 * this many recent requests show that it fails far more often than the mean. */
#define FAILS_REQUESTS   4
#define FAILURE_FRACTION 0.5
#define FAILS_ERRORS     1e6

/* A delay expires after this many polls without an update. Not every store node hosts every
 * dataset. */
#define ROUNDS 60u

/* Returns the replication delay in ms, or -1 if the host has no replica. */
static double delay_of(struct hm_endpoint_counts *counts, const char *dataset, const char *host)
{
    if (*dataset == '\0') {
        return -1.0;
    }
    uint64_t reported = *hm_endpoint_counts_delay(counts, dataset, host);
    return reported && counts->round - (reported >> 32) < ROUNDS ? (uint32_t)reported : -1.0;
}

/* Replaces unknown values (-1): a delay with the largest delay, any other figure with the mean. */
static void fill_unknown(struct hm_score *scores, size_t count, enum hm_score_input figure)
{
    double sum = 0, known = 0, largest = 0;
    for (size_t i = 0; i < count; i++) {
        double one = scores[i].figures[figure];
        if (one >= 0) {
            sum += one;
            known++;
        }
        if (one > largest) {
            largest = one;
        }
    }
    double mean = known > 0 ? sum / known : 0;
    double other = figure == HM_DELAY_MS ? largest : mean;
    for (size_t i = 0; i < count; i++) {
        double *one = &scores[i].figures[figure];
        if (*one < 0) {
            *one = other;
        }
    }
}

/* Replaces each instance's observed error rate with its expected error rate. */
static void expect_errors(struct hm_score *scores, size_t count)
{
    double requests = 0, errors = 0;
    for (size_t i = 0; i < count; i++) {
        requests += scores[i].requests;
        errors += scores[i].requests * scores[i].figures[HM_ERRORS];
    }
    double mean = requests > 0 ? errors / requests : 0;
    if (mean > ERRORS_MEAN_MAX) {
        mean = ERRORS_MEAN_MAX;
    }
    for (size_t i = 0; i < count; i++) {
        double own = scores[i].requests, *part = &scores[i].figures[HM_ERRORS];
        bool fails = own >= FAILS_REQUESTS && *part > mean + FAILURE_FRACTION;
        *part =
            fails ? FAILS_ERRORS : (own * *part + PRIOR_REQUESTS * mean) / (own + PRIOR_REQUESTS);
    }
}

const struct hm_score *hm_scores_set(struct hm_score *scores, size_t count,
                                     const struct hm_router *router, const struct hm_name *service,
                                     uint64_t hash, hm_ms now, size_t start)
{
    const struct hm_score *best = NULL;
    struct hm_endpoint_counts *counts = router->counts;
    const struct hm_location *from = NULL;
    if (router->is_located) {
        from = &router->client;
    } else if (counts->is_located) {
        from = &counts->location;
    }
    counts->wants_location |= !router->is_located;
    counts->wants_delays |= *router->dataset != 0;
    for (size_t i = 0; i < count; i++) {
        const struct hm_table_endpoint *endpoint = &scores[i].endpoint;
        const struct hm_counter_slot *known =
            hm_endpoint_counts_find(counts, service, hash, &endpoint->addr, now);
        uint32_t age = hm_endpoint_count_age(known, now);
        double *figures = scores[i].figures;
        figures[HM_DELAY_MS] = delay_of(counts, router->dataset, endpoint->host.text);
        figures[HM_RESPONSE_MS] = known->averaged ? (double)(known->response_us >> age) / 1e3 : -1;
        figures[HM_DISTANCE_KM] =
            from && endpoint->is_located ? hm_location_distance_km(from, &endpoint->location) : 0;
        figures[HM_ERRORS] = (double)known->errors_ppm / 1e6;
        scores[i].requests = (uint32_t)(known->averaged >> age);
    }
    fill_unknown(scores, count, HM_DELAY_MS);
    fill_unknown(scores, count, HM_RESPONSE_MS);
    expect_errors(scores, count);
    for (size_t i = 0; i < count; i++) {
        struct hm_score *one = &scores[(start + i) % count];
        const double *figures = one->figures, *factors = router->factors;
        double sum = factors[HM_DELAY_MS] * figures[HM_DELAY_MS] +
                     factors[HM_RESPONSE_MS] * figures[HM_RESPONSE_MS] * (1 + one->busy) +
                     factors[HM_DISTANCE_KM] * figures[HM_DISTANCE_KM] +
                     factors[HM_ERRORS] * figures[HM_ERRORS];
        one->score = 1 / (sum > SUM_MIN ? sum : SUM_MIN);
        if (!best || one->score > best->score) {
            best = one;
        }
    }
    return best;
}
