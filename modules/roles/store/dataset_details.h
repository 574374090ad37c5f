/* What a store node tells `hivemind store restore` about a dataset. */
#pragma once

#include "modules/roles/store/store.h"

/* Appends a JSON array with only the status of `dataset`, which has the additional key "id". For a
 * client of this node, the status also has the object "local", unless `store/` cannot be read:
 *
 *   has_only_own_replicas  every replica has this node's name
 *   has_other_store_node   another member has the role, or a dataset has a replica elsewhere
 *   has_file               `store/` has a file of a dataset with this name, with any id or suffix
 *   has_replica_file       one of these files is the dataset's replica
 *   leftovers              the paths of the other files that contain rows, oldest first */
void hm_store_report_details(struct hm_module_ctx *ctx, const struct hm_store_dataset *dataset,
                             bool is_local_client, struct hm_buf *out);
