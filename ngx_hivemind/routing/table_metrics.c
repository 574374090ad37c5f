#include "ngx_hivemind/routing/table_metrics.h"

void hm_table_metrics(const struct hm_table *table, const struct hm_endpoint_counts *counts,
                      struct hm_buf *out)
{
    static const struct hm_metric complete = {"hivemind_nginx_table_complete",
                                              "1 when the routing table is complete",
                                              HM_METRIC_GAUGE, 0};
    static const struct hm_metric bytes = {"hivemind_nginx_table_bytes",
                                           "Memory used by the routing table", HM_METRIC_GAUGE, 0};
    static const struct hm_metric changes = {"hivemind_nginx_table_changes_total",
                                             "Changes to the routing table", HM_METRIC_COUNTER, 0};
    HM_LOCAL(hm_metrics, metrics);
    struct hm_table_details details = hm_table_details(table);
    hm_metrics_add(&metrics, &complete, NULL, 0, details.is_complete);
    hm_metrics_add(&metrics, &bytes, NULL, 0, details.bytes);
    hm_metrics_add(&metrics, &changes, NULL, 0, details.generation);
    if (counts) {
        hm_endpoint_counts_report(counts, &metrics);
    }
    struct hm_message reply = hm_metrics_reply(&metrics);
    hm_metrics_text(&reply.metrics_reply, out);
}
