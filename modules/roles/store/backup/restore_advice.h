/* Explains why a restore leaves a dataset alone, and how the operator can restore it. */
#pragma once

#include "modules/roles/store/backup/dataset_survey.h"

/* Prints the reason and the commands, and adds the keys "reason" and "commands" to the open JSON
 * object. `source` is the command's first argument as an absolute path, and `saved_at` is the time
 * of the dump. */
void hm_restore_advise(struct hm_cli *cli, const struct hm_name *dataset,
                       const struct hm_dataset_survey *survey, const char *source,
                       const char *saved_at);
