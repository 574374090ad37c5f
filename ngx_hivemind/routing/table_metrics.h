/* The metrics of the page `hivemind_status`. */
#pragma once

#include "ngx_hivemind/routing/endpoint_counts.h"
#include "ngx_hivemind/routing/table/table.h"

/* Appends the metrics in Prometheus' text format. `counts` may be NULL. */
void hm_table_metrics(const struct hm_table *table, const struct hm_endpoint_counts *counts,
                      struct hm_buf *out);
