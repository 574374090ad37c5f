/* The file `format` in the data directory, which determines the releases that can read the
 * directory. */
#pragma once

#include "core/node/node.h"

#define HM_NODE_FORMAT_FILE "format"

/* Checks the file `format`. Must be called before any other file in the directory is read.
 * Returns HM_WRONG_FEATURE if a newer release wrote the directory in an unsupported format or if
 * the directory has a journal of release 1.3, and HM_DAMAGED if the file cannot be parsed. On
 * failure, appends a message to `error`. hm_disk_check_format() has already rejected a format
 * below HM_FEATURE_OLDEST, and an identity without this file. */
HM_MUST_USE enum hm_status hm_data_format_check(struct hm_node *node,
                                                const struct hm_disk_file *files, size_t count,
                                                struct hm_buf *error);

/* Rewrites the file `format` if the required format has increased. Stored formats change with
 * the committed feature level, so on a control node the format is that level, and at least
 * HM_FEATURE_JOURNAL_OLDEST. Other nodes use HM_FEATURE_JOURNAL_OLDEST if their directory has a
 * journal, as hm_data_format_check() requires, and otherwise HM_FEATURE_OLDEST. Must be called
 * before the identity is first written, because a directory that has an identity without this file
 * is refused. */
void hm_data_format_update(struct hm_node *node);
