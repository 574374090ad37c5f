/* Reads and prints backup files, for the commands that use them. */
#pragma once

#include "core/node/log_management/backup_check.h"

#include <jansson.h>

/* Checks a complete file ("-": standard input), and prints an error. `keeps`: keep the content, for
 * a restore. Returns the exit code. The caller frees `check` with hm_backup_check_fini in any
 * case. */
int hm_backup_reader_load(const char *path, bool keeps, struct hm_backup_check *check);
/* Prints the content of a backup as text. */
void hm_backup_reader_print(const struct hm_backup_check *check);
/* Returns the same content as a new JSON object. */
json_t *hm_backup_reader_json(const struct hm_backup_check *check);
/* Appends a list item with the traffic splits that a restore brings back, if there are any. */
void hm_backup_reader_describe_splits(const struct hm_backup_check *check, struct hm_buf *out);
/* Likewise for the paused services. */
void hm_backup_reader_describe_pauses(const struct hm_backup_check *check, struct hm_buf *out);
/* Returns true if nginx keeps its own pauses after a restore of this backup. */
bool hm_backup_reader_keeps_pauses(const struct hm_backup_check *check);
