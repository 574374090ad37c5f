#include "ngx_hivemind/routing/endpoint_counts.h"

#include "core/base/hash.h"

/* Half-life of an idle endpoint's response time and of the weight of its averages. The endpoint
 * may have recovered. */
#define HALF_LIFE_MS 5000u

#define SAMPLE_MS 10000u

/* The longest gap between the responses of a busy endpoint. A check usually needs longer to time
 * out, so an endpoint that hangs is not busy by then. */
#define BUSY_GAP_MS 1000u
/* How long a late response shows a queue. The check needs some time to pass again afterwards. */
#define QUEUE_MEMORY_MS 5000u
#define BUSY_MS_MAX     60000u

static const uint64_t time_bounds_ms[HM_RESPONSE_TIME_STEPS] = {
    5, 10, 25, 50, 100, 250, 500, 1000, 2500, 5000, 10000, 60000};

static uint64_t load_number(const uint64_t *number)
{
    return __atomic_load_n(number, __ATOMIC_ACQUIRE);
}

uint64_t hm_endpoint_counts_key(uint64_t hash, const struct hm_addr *addr)
{
    return hm_counter_key(hash ^ hm_hash_addr(addr));
}

struct hm_counter_slot *hm_endpoint_counts_find(struct hm_endpoint_counts *counts,
                                                const struct hm_name *service, uint64_t hash,
                                                const struct hm_addr *addr, hm_ms now)
{
    uint64_t key = hm_endpoint_counts_key(hash, addr);
    struct hm_counter_slot *slot = hm_counter_table_find(&counts->endpoints, key);
    return slot ? slot : hm_counter_table_allocate(&counts->endpoints, key, service, addr, now);
}

bool hm_endpoint_counts_is_busy(struct hm_endpoint_counts *counts, uint64_t hash,
                                const struct hm_addr *addr, hm_ms now)
{
    struct hm_counter_slot *slot =
        counts ? hm_counter_table_find(&counts->endpoints, hm_endpoint_counts_key(hash, addr))
               : NULL;
    /* If all responses are prompt, the check waits for a part of the application that hangs. */
    if (!slot || hm_elapsed_ms(slot->responded_at, now) >= BUSY_GAP_MS ||
        hm_elapsed_ms(slot->queued_at, now) >= QUEUE_MEMORY_MS) {
        return false;
    }
    if (hm_elapsed_ms(slot->busy_at, now) >= QUEUE_MEMORY_MS) {
        slot->busy_since = now;
    }
    slot->busy_at = now;
    return hm_elapsed_ms(slot->busy_since, now) < BUSY_MS_MAX;
}

uint32_t hm_endpoint_count_age(const struct hm_counter_slot *count, hm_ms now)
{
    uint64_t used_at = load_number(&count->used_at);
    return now > used_at ? (uint32_t)hm_min((now - used_at) / HALF_LIFE_MS, 63) : 0;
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

void hm_endpoint_counts_add(struct hm_endpoint_counts *counts, struct hm_counter_slot *slot,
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
    const struct hm_traffic_counts attempt = {
        .requests = 1, .errors = failed, .first_byte_ms = response_ms};
    hm_counter_slot_add(slot, &attempt, now);
    hm_counter_add(&slot->time_ms, time_ms);
    hm_counter_add(&counts->times[step], 1);
    hm_counter_add(&counts->time_ms, time_ms);
}

/* ---- the last minute ---- */

void hm_endpoint_counts_sample(struct hm_endpoint_counts *counts, hm_ms now)
{
    uint32_t oldest = 0;
    for (uint32_t i = 0; i < HM_COUNTER_SAMPLES; i++) {
        if (counts->sampled_at[i] && hm_elapsed_ms(counts->sampled_at[i], now) < SAMPLE_MS) {
            return;
        }
        if (counts->sampled_at[i] < counts->sampled_at[oldest]) {
            oldest = i;
        }
    }
    hm_counter_table_sample(&counts->endpoints, oldest);
    hm_counter_table_sample(&counts->services, oldest);
    counts->sampled_at[oldest] = now;
}

uint32_t hm_endpoint_counts_find_window(const struct hm_endpoint_counts *counts, hm_ms now,
                                        uint32_t *sample)
{
    hm_ms window_ms = 0;
    for (uint32_t i = 0; i < HM_COUNTER_SAMPLES; i++) {
        hm_ms age_ms = counts->sampled_at[i] ? hm_elapsed_ms(counts->sampled_at[i], now) : 0;
        if (age_ms > window_ms && age_ms <= HM_COUNTER_SAMPLES * SAMPLE_MS) {
            window_ms = age_ms;
            *sample = i;
        }
    }
    return (uint32_t)window_ms;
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

static const struct hm_metric service_requests = {"hivemind_nginx_service_requests_total",
                                                  "Requests for a service, without retries",
                                                  HM_METRIC_COUNTER, 0};
static const struct hm_metric service_errors = {
    "hivemind_nginx_service_errors_total",
    "Requests for a service that finally got no response or a 5xx status", HM_METRIC_COUNTER, 0};
static const struct hm_metric service_unserved = {
    "hivemind_nginx_service_unserved_total", "Errors for which nginx found no working instance",
    HM_METRIC_COUNTER, 0};
static const struct hm_metric service_seconds = {
    "hivemind_nginx_service_first_byte_seconds_total",
    "Total time to first byte of a service, without unserved requests", HM_METRIC_COUNTER, 3};

#define OTHER_LABEL "(other)"

static void add_endpoint_metrics(struct hm_metrics *metrics, const struct hm_counter_reading *sum)
{
    const char *endpoint = hm_addr_is_none(&sum->addr) ? OTHER_LABEL : HM_ADDR_TEXT(&sum->addr);
    const struct hm_metric_label labels[] = {{"service", sum->service.text},
                                             {"endpoint", endpoint}};
    hm_metrics_add(metrics, &requests, labels, 2, sum->counts.requests);
    hm_metrics_add(metrics, &errors, labels, 2, sum->counts.errors);
    hm_metrics_add(metrics, &seconds, labels, 2, sum->time_ms);
}

static void add_service_metrics(struct hm_metrics *metrics, const struct hm_counter_reading *sum)
{
    const struct hm_metric_label label = {"service", sum->service.text};
    hm_metrics_add(metrics, &service_requests, &label, 1, sum->counts.requests);
    hm_metrics_add(metrics, &service_errors, &label, 1, sum->counts.errors);
    hm_metrics_add(metrics, &service_unserved, &label, 1, sum->counts.unserved);
    hm_metrics_add(metrics, &service_seconds, &label, 1, sum->counts.first_byte_ms);
}

static void report_table(const struct hm_counter_table *table, struct hm_metrics *metrics,
                         void (*add_metrics)(struct hm_metrics *,
                                             const struct hm_counter_reading *))
{
    for (uint32_t i = 0; i < hm_counter_table_size(table); i++) {
        struct hm_counter_reading sum;
        if (hm_counter_table_read(table, i, HM_COUNTER_LIFETIME, &sum)) {
            add_metrics(metrics, &sum);
        }
    }
    if (table->overflow_slot.counts.requests) {
        add_metrics(metrics, &(struct hm_counter_reading){.service = hm_name_of(OTHER_LABEL),
                                                          .counts = table->overflow_slot.counts,
                                                          .time_ms = table->overflow_slot.time_ms});
    }
}

void hm_endpoint_counts_report(const struct hm_endpoint_counts *counts, struct hm_metrics *metrics)
{
    metrics->is_unlimited = true; /* the number of slots is the limit */
    report_table(&counts->endpoints, metrics, add_endpoint_metrics);
    report_table(&counts->services, metrics, add_service_metrics);
    hm_metrics_add(metrics, &waits, NULL, 0, counts->wait_count);
    hm_metrics_add_histogram(metrics, &times, NULL, 0,
                             &(struct hm_metric_histogram){.bounds = time_bounds_ms,
                                                           .counts = counts->times,
                                                           .bound_count = HM_RESPONSE_TIME_STEPS,
                                                           .sum = counts->time_ms});
}
