/* Imports a dump into a dataset that applications may be using. */
#pragma once

#include "modules/roles/store/backup/restore_progress.h"

#include <hivemind/command.h>

/* The results of one run. */
struct hm_import_counts {
    uint64_t imported; /* rows */
    uint64_t skipped;  /* rows that have expired, or whose key applications have used */
    uint64_t refused;  /* lines */
};

/* Imports the lines of an unread dump that `progress` has not finished, except for the keys that
 * the dataset has. `progress` must have been saved; the caller removes it after a success.
 * `version` is a current version of the dataset. Returns an exit code, which is also 0 if lines
 * were refused. */
[[nodiscard]] int hm_dump_import(struct hm_cli *cli, const struct hm_name *dataset,
                                 struct hm_dump *dump, struct hm_restore_progress *progress,
                                 struct hm_bytes version, struct hm_import_counts *counts);
