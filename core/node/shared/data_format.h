/* File `format` of the data directory: which releases can read the rest of it. */
#pragma once

#include "core/node/node.h"

#define HM_NODE_FORMAT_FILE "format"

/* Checks file `format`; must be called before any other file of the directory is read.
 * HM_WRONG_FEATURE: a newer release wrote the directory in forms that this one does not know;
 * HM_DAMAGED: the file cannot be read. `error` gets a sentence. Directories of releases 0.x never
 * get here: see hm_disk_check_format. */
HM_MUST_USE enum hm_status hm_data_format_check(struct hm_node *node,
                                                const struct hm_disk_file *files, size_t count,
                                                struct hm_buf *error);

/* Writes the file when its format no longer covers what the directory holds, or may hold from now
 * on. Stored forms change with the committed feature level, so on a control node that level is the
 * format. Other nodes have format HM_FEATURE_OLDEST. Must be called before the identity is first
 * written, because an identity without this file marks a directory of a release 0.x. */
void hm_data_format_keep(struct hm_node *node);
