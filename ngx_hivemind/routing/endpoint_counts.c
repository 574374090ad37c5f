#include "ngx_hivemind/routing/endpoint_counts.h"

#include "core/base/hash.h"

/* Half-life of an idle endpoint's response time and of the weight of its averages. The endpoint
 * may have recovered. */
#define HALF_MS 5000u

/* Length of the probe sequence for an endpoint's slot. */
#define WINDOW   16u
#define FREE     0u
#define CHANGING 1u

static const uint64_t time_bounds_ms[HM_RESPONSE_TIME_STEPS] = {
    5, 10, 25, 50, 100, 250, 500, 1000, 2500, 5000, 10000, 60000};

static uint64_t load_number(const uint64_t *number)
{
    return __atomic_load_n(number, __ATOMIC_ACQUIRE);
}

static void add_number(uint64_t *number, uint64_t more)
{
    (void)__atomic_fetch_add(number, more, __ATOMIC_RELAXED);
}

/* Claims a slot whose key was `had`. Returns false if another worker won the race. If the worker
 * dies in this function, only this slot is lost. */
static bool claim_slot(struct hm_endpoint_count *slot, uint64_t had, uint64_t key,
                       const struct hm_name *service, const struct hm_addr *addr, hm_ms now)
{
    if (!__atomic_compare_exchange_n(&slot->key, &had, CHANGING, false, __ATOMIC_ACQ_REL,
                                     __ATOMIC_RELAXED)) {
        return false;
    }
    /* A reader that sees any of the following stores must also see that the key has changed. */
    __atomic_thread_fence(__ATOMIC_RELEASE);
    slot->service = *service;
    slot->addr = *addr;
    slot->used_at = now;
    slot->requests = slot->errors = slot->time_ms = 0;
    slot->averaged = slot->response_us = slot->errors_ppm = 0;
    __atomic_store_n(&slot->key, key, __ATOMIC_RELEASE);
    return true;
}

struct hm_endpoint_count *hm_endpoint_counts_find(struct hm_endpoint_counts *counts,
                                                  const struct hm_name *service, uint64_t hash,
                                                  const struct hm_addr *addr, hm_ms now)
{
    uint64_t both = hash ^ hm_hash_addr(addr), key = both > CHANGING ? both : ~both;
    for (uint32_t i = 0; i < WINDOW; i++) {
        struct hm_endpoint_count *slot = &counts->slots[(key + i) % HM_ENDPOINT_SLOTS];
        if (load_number(&slot->key) == key) {
            return slot;
        }
    }
    for (uint32_t i = 0; i < WINDOW; i++) {
        struct hm_endpoint_count *slot = &counts->slots[(key + i) % HM_ENDPOINT_SLOTS];
        uint64_t had = load_number(&slot->key);
        bool idle = had > CHANGING && now - load_number(&slot->used_at) > HM_ENDPOINT_IDLE_MS &&
                    now > load_number(&slot->used_at);
        if ((had == FREE || idle) && claim_slot(slot, had, key, service, addr, now)) {
            return slot;
        }
    }
    return &counts->others;
}

uint32_t hm_endpoint_count_age(const struct hm_endpoint_count *count, hm_ms now)
{
    uint64_t used_at = load_number(&count->used_at);
    return now > used_at ? (uint32_t)hm_min((now - used_at) / HALF_MS, 63) : 0;
}

uint64_t *hm_endpoint_counts_delay(struct hm_endpoint_counts *counts, const char *dataset,
                                   const char *host)
{
    uint64_t hash = hm_hash(hm_hash(0, hm_bytes_of_text(dataset)), hm_bytes_of_text(host));
    return &counts->delays[hash % HM_DATASET_DELAYS];
}

static uint64_t moving_average(uint64_t mean, uint64_t value, uint64_t count)
{
    return mean - mean / count + value / count;
}

void hm_endpoint_counts_add(struct hm_endpoint_counts *counts, struct hm_endpoint_count *slot,
                            hm_ms now, uint64_t time_ms, uint64_t response_ms, bool failed)
{
    uint32_t step = 0;
    while (step < HM_RESPONSE_TIME_STEPS && time_ms > time_bounds_ms[step]) {
        step++;
    }
    /* Concurrent updates can lose a sample. */
    uint32_t age = hm_endpoint_count_age(slot, now);
    slot->averaged = hm_min((slot->averaged >> age) + 1, 64);
    slot->response_us =
        moving_average(slot->response_us >> age, response_ms * 1000, slot->averaged);
    slot->errors_ppm = moving_average(slot->errors_ppm, failed ? 1000000 : 0, slot->averaged);
    __atomic_store_n(&slot->used_at, now, __ATOMIC_RELAXED);
    add_number(&slot->requests, 1);
    add_number(&slot->errors, failed);
    add_number(&slot->time_ms, time_ms);
    add_number(&counts->times[step], 1);
    add_number(&counts->time_ms, time_ms);
}

/* ---- metrics ---- */

static const struct hm_metric requests = {"hivemind_nginx_requests_total",
                                          "Requests sent to an instance, including retries",
                                          HM_METRIC_COUNTER, 0};
static const struct hm_metric errors = {
    "hivemind_nginx_errors_total", "Requests to an instance that got no response or a 5xx status",
    HM_METRIC_COUNTER, 0};
static const struct hm_metric seconds = {"hivemind_nginx_endpoint_seconds_total",
                                         "Total response time of an instance", HM_METRIC_COUNTER,
                                         3};
static const struct hm_metric times = {"hivemind_nginx_response_seconds",
                                       "Response time of all instances", HM_METRIC_HISTOGRAM, 3};

static const struct hm_metric waits = {
    "hivemind_nginx_waits_total", "Requests that had to wait because no instance was available",
    HM_METRIC_COUNTER, 0};

static void add_metrics(struct hm_metrics *metrics, const struct hm_endpoint_count *count,
                        const char *service, const char *endpoint)
{
    const struct hm_metric_label labels[] = {{"service", service}, {"endpoint", endpoint}};
    hm_metrics_add(metrics, &requests, labels, 2, count->requests);
    hm_metrics_add(metrics, &errors, labels, 2, count->errors);
    hm_metrics_add(metrics, &seconds, labels, 2, count->time_ms);
}

/* Sums an endpoint's counters. Racing workers may have claimed several slots for one endpoint;
 * the sum is reported for the first. Returns false for other slots, and for a slot that is being
 * changed. */
static bool sum_endpoint_counters(const struct hm_endpoint_counts *counts, size_t at,
                                  struct hm_endpoint_count *sum)
{
    uint64_t key = load_number(&counts->slots[at].key);
    *sum = counts->slots[at];
    /* Completes the copy before the key is read again. Pairs with the fence in claim_slot. */
    __atomic_thread_fence(__ATOMIC_ACQUIRE);
    if (key <= CHANGING || load_number(&counts->slots[at].key) != key) {
        return false;
    }
    bool seen = false;
    for (uint32_t i = 0; i < WINDOW; i++) {
        size_t other = (key + i) % HM_ENDPOINT_SLOTS;
        if (other == at) {
            seen = true;
        } else if (load_number(&counts->slots[other].key) == key) {
            if (!seen) {
                return false;
            }
            sum->requests += counts->slots[other].requests;
            sum->errors += counts->slots[other].errors;
            sum->time_ms += counts->slots[other].time_ms;
        }
    }
    return true;
}

void hm_endpoint_counts_report(const struct hm_endpoint_counts *counts, struct hm_metrics *metrics)
{
    for (size_t i = 0; i < HM_ENDPOINT_SLOTS; i++) {
        struct hm_endpoint_count sum;
        if (sum_endpoint_counters(counts, i, &sum)) {
            add_metrics(metrics, &sum, sum.service.text, HM_ADDR_TEXT(&sum.addr));
        }
    }
    if (counts->others.requests) {
        add_metrics(metrics, &counts->others, "(other)", "(other)");
    }
    hm_metrics_add(metrics, &waits, NULL, 0, counts->waits);
    hm_metrics_add_histogram(metrics, &times, NULL, 0,
                             &(struct hm_metric_histogram){.bounds = time_bounds_ms,
                                                           .counts = counts->times,
                                                           .bound_count = HM_RESPONSE_TIME_STEPS,
                                                           .sum = counts->time_ms});
}
