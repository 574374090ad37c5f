/* Asks the cluster for the facts that decide the restore of a dataset. */
#pragma once

#include "modules/roles/store/backup/dataset_decision.h"

#include <hivemind/json.h>

/* A zeroed struct is an empty survey. */
struct hm_dataset_survey {
    struct hm_dataset_facts facts;
    json_t *status;        /* the dataset's element of the store's status; null: none */
    uint64_t id;           /* 0: unknown, as with a store node of release 3.0 */
    uint8_t replica_count; /* 0: unknown */
    bool is_unwritten;     /* the dataset has never had a row */
    struct hm_buf version; /* of the dataset, if it responds */
};

/* Replaces the contents of `survey`. Returns an exit code, which is 0 unless the command's own node
 * does not respond. */
[[nodiscard]] int hm_dataset_survey_run(struct hm_dataset_survey *survey, struct hm_cli *cli,
                                        const struct hm_name *dataset);
void hm_dataset_survey_fini(struct hm_dataset_survey *survey);

/* Returns true if every replica in a dataset's element of the store's status is gone. */
bool hm_dataset_status_is_gone(const json_t *status);
