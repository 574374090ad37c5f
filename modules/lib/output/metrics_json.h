/* Columns for metrics. */
#pragma once

#include "modules/lib/output/column_printer.h"

extern const struct hm_column hm_metrics_columns[]; /* columns of a message metrics_reply */
/* Makes an object of the labels of a value, or of other pairs. The caller owns the object. */
json_t *hm_json_pairs(const struct hm_pair *pairs, uint32_t count);
