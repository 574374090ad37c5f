/* Collects metrics into a message metrics_reply, and prints that in Prometheus' text format. */
#pragma once

#include "core/wire/message.h"

/* Metrics that are being collected. All zero is a valid empty value. */
struct hm_metrics {
    struct hm_arena arena;
    struct hm_metric_family *families;
    size_t count;
    size_t last;       /* index of the most recently used family, which is tried first */
    size_t bytes;      /* approximate size of all values */
    uint64_t left_out; /* values omitted because of a limit */
    bool is_unlimited; /* the values need not fit into a message */
};

/* Adds a sample, copying all arguments. Above the limits, only increments `left_out`. */
void hm_metrics_add(struct hm_metrics *metrics, const struct hm_metric *metric,
                    const struct hm_metric_label *labels, size_t label_count, uint64_t value);
void hm_metrics_add_histogram(struct hm_metrics *metrics, const struct hm_metric *metric,
                              const struct hm_metric_label *labels, size_t label_count,
                              const struct hm_metric_histogram *histogram);
/* Returns the collected metrics as a message, which is valid until `metrics` changes. */
struct hm_message hm_metrics_reply(const struct hm_metrics *metrics);
void hm_metrics_fini(struct hm_metrics *metrics);

/* Returns the Prometheus name of a metric type, such as "counter". */
const char *hm_metric_type_name(uint8_t type);
/* hm_metrics_text appends all metrics in the Prometheus text format, which has this media type. */
#define HM_METRICS_TEXT_TYPE "text/plain; version=0.0.4; charset=utf-8"
void hm_metrics_text(const struct hm_metrics_reply *reply, struct hm_buf *out);
