/* The scopes of the records in core/state/sites/restore_records.h and kept_rules.h. */
#pragma once

#include <stddef.h>

#define HM_SCOPE_RESTORE "control.restore"
/* Each nginx node has a report there while the marker of a restore exists. */
#define HM_SCOPE_KEPT_RULES "nginx.kept_rules"

constexpr size_t HM_KEPT_REPORT_BYTES_MAX = 256 << 10;
