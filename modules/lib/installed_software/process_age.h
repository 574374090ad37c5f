/* Finds out whether a process has started before its configuration files were written, so that it
 * still runs with the old ones. */
#pragma once

#include "core/base/bytes.h"

/* True if one of the files was written, renamed or created after process `pid` started. `paths` are
 * patterns for glob(3), NULL-terminated. `workers`: compares with the start of the youngest child,
 * because nginx starts new workers at a reload. False if there is no such process. */
bool hm_process_is_older(int pid, bool workers, const char *const *paths);

/* Reads the parent, and the start in clock ticks since boot, from the text of /proc/PID/stat. */
bool hm_process_parse_stat(const char *text, int *parent, uint64_t *start_ticks);
