/* A drop marker is an empty file that records the drop of a dataset, and outlives a restore of the
 * cluster. The marker shows that the replicas in a restored record were deleted, and cannot return.
 */
#pragma once

#include <hivemind/base.h>

/* In each function, `directory` is the node's data directory, and `id` is the dataset's id. */

/* Ignores errors: without the marker, a restore leaves the decision to the operator. */
void hm_drop_marker_write(const char *directory, const struct hm_name *name, uint64_t id);
[[nodiscard]] bool hm_drop_marker_exists(const char *directory, const struct hm_name *name,
                                         uint64_t id);
/* Does nothing if the marker does not exist. */
void hm_drop_marker_remove(const char *directory, const struct hm_name *name, uint64_t id);
