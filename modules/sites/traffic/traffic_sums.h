/* Sums the traffic that several nginx nodes report, and decides which services are failing. */
#pragma once

#include "core/base/hash_index.h"
#include "ngx_hivemind/protocol/traffic_rows.h"

/* A shorter window counts as this long, so that the first requests after a start cause no spike. */
#define HM_TRAFFIC_WINDOW_MS_MIN 10000u

enum hm_error_level {
    HM_ERRORS_LOW,
    HM_ERRORS_ELEVATED, /* too few errors for an alert to begin, and too many for an alert to end */
    HM_ERRORS_FAILING,
};

struct hm_traffic_sum {
    struct hm_traffic_row row;
    double rate; /* requests per second */
    /* The worst level of one nginx. After hm_traffic_sums_finish, also that of the sum, and for a
     * service that of its versions. */
    enum hm_error_level level;
    /* Like HM_ERRORS_FAILING in `level`, but without the requests that found no working instance,
     * and without the versions of a service. */
    bool alerts;
    bool has_alerting_version; /* for a service, after hm_traffic_sums_finish */
    bool has_high_error_ratio; /* on at least one nginx */
    /* For a service, after hm_traffic_sums_finish: its instances that have a high error ratio. */
    uint32_t instances_with_errors;
};

/* A zeroed struct is valid and empty. */
struct hm_traffic_sums {
    uint64_t seed; /* of the index; random, because the nginx nodes choose the keys */
    struct hm_traffic_sum *items;
    size_t count;
    struct hm_index index;
    bool is_truncated; /* an nginx or this struct had no room for some rows */
};

/* Adds the untrusted reply of one nginx, and stores the length of its window in `window_ms`.
 * Returns false, and changes nothing, if the reply is invalid. */
HM_MUST_USE bool hm_traffic_sums_merge(struct hm_traffic_sums *sums, struct hm_bytes reply,
                                       uint32_t *window_ms);
/* Computes the levels. Call this function after the last reply. */
void hm_traffic_sums_finish(struct hm_traffic_sums *sums);
/* Returns the sum with the service, tag and address of `key`, or NULL. Valid until the next merge.
 */
struct hm_traffic_sum *hm_traffic_sums_find(const struct hm_traffic_sums *sums,
                                            const struct hm_traffic_row *key);
void hm_traffic_sums_fini(struct hm_traffic_sums *sums);
