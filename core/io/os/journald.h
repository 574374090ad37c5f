/* Priorities for lines on standard error that systemd's journal reads: a line may begin with its
 * priority, as "<4>" (sd-daemon(3)). Without one it is logged as information (6), so errors would
 * not be found by priority. */
#pragma once

#include "core/base/bytes.h"

/* Numbers as in syslog(3). */
enum hm_priority {
    HM_PRIORITY_ERROR = 3,
    HM_PRIORITY_WARNING = 4,
    HM_PRIORITY_INFO = 6,
    HM_PRIORITY_DEBUG = 7
};

bool hm_journald_reads_stderr(void);
/* Writes whole lines to standard error, each with this priority if the journal reads them. */
void hm_journald_log(enum hm_priority priority, struct hm_bytes lines);
