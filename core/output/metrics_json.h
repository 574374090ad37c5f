/* Columns for metrics. */
#pragma once

#include "core/output/column_printer.h"

extern const struct hm_column hm_metrics_columns[]; /* columns of a message metrics_reply */
