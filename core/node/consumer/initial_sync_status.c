/* Queries about the progress of the initial sync. They are in a separate file because
 * initial_sync.c calls the state cache, which uses these queries. */
#include "core/node/consumer/initial_sync_internal.h"

bool hm_initial_sync_is_done(const struct hm_node *node)
{
    return node->initial_sync->done;
}

bool hm_initial_sync_is_running(const struct hm_node *node)
{
    return node->initial_sync->retry_at != HM_NEVER;
}

bool hm_initial_sync_is_loading(const struct hm_node *node)
{
    return node->initial_sync->loads;
}

bool hm_initial_sync_has_reached_quorum(const struct hm_node *node)
{
    return node->initial_sync->quorum_probe_at == HM_NEVER;
}
