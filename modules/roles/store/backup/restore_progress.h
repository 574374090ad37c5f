/* The progress file of an import. The file exists from before the first change of a dataset until
 * its last row is imported, so that an interrupted restore can continue.
 *
 * The first line is "HASH ID REPLICAS". Each further line is "FINISHED BEGUN VERSION", and replaces
 * the preceding one. The file of release 3.0 is empty, and so matches no dump. */
#pragma once

#include "modules/roles/store/backup/dump_file.h"

struct hm_restore_progress {
    struct hm_buf path;
    int fd; /* open for appending after a save; otherwise -1 */
    bool exists;
    char hash[HM_DUMP_HASH_DIGITS + 1]; /* of the dump */
    uint64_t dataset_id;                /* 0: unknown */
    uint8_t replica_count;              /* 0: unknown */
    /* Numbers of lines of the dump: finished <= begun. The lines in between may have been written,
     * but not before the dataset had `version`. */
    uint64_t finished;
    uint64_t begun;
    struct hm_buf version;
};

/* Each function returns 0 or an errno value. */

/* Initializes `progress` from the dataset's file, which need not exist. Call
 * hm_restore_progress_fini even after an error. */
[[nodiscard]] int hm_restore_progress_load(struct hm_restore_progress *progress,
                                           const struct hm_name *dataset);
/* Replaces the file with all fields, atomically and durably. */
[[nodiscard]] int hm_restore_progress_save(struct hm_restore_progress *progress);
/* Appends the numbers of lines and the version to the saved file, without a sync. */
[[nodiscard]] int hm_restore_progress_append(struct hm_restore_progress *progress);
[[nodiscard]] int hm_restore_progress_sync(const struct hm_restore_progress *progress);
[[nodiscard]] int hm_restore_progress_remove(struct hm_restore_progress *progress);
void hm_restore_progress_fini(struct hm_restore_progress *progress);
