/* Verifies a complete backup file, for the operator or before a restore. This code performs no
 * I/O itself. */
#pragma once

#include "core/log/backup_format.h"
#include "core/state/state.h"

struct hm_backup_check {
    struct hm_backup_reader file;           /* reads the file; its `head` remains valid */
    struct hm_backup_log logs[HM_LOGS_MAX]; /* file.log_count entries */
    struct hm_buf states[HM_LOGS_MAX];      /* snapshots of those logs, if they are retained */
    struct hm_state *state;                 /* state of the event log */
};

/* Reads and verifies a complete file, and retains the states of its logs if `keeps` is true.
 * Returns the errors of hm_backup_next(), HM_WRONG_FEATURE if a release before 2.0 wrote the
 * backup, or HM_DAMAGED if a log's state cannot be decoded or does not match the header. The states
 * of role logs are verified by their roles. On failure, `error` contains a message. The caller must
 * always call hm_backup_check_fini(). */
HM_MUST_USE enum hm_status hm_backup_check(struct hm_backup_check *check, bool keeps,
                                           hm_backup_source *source, void *context,
                                           struct hm_buf *error);
void hm_backup_check_fini(struct hm_backup_check *check);
/* Returns the number of records with this scope in the event log's state. */
size_t hm_backup_check_records(const struct hm_backup_check *check, const char *scope);
