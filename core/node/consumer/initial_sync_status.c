/* Queries about the progress of the initial sync. They are in a separate file because
 * initial_sync.c calls the state cache, which uses these queries. */
#include "core/node/consumer/initial_sync_internal.h"

bool hm_initial_sync_is_done(const struct hm_node *node)
{
    return node->bootstrap->done;
}

bool hm_initial_sync_is_running(const struct hm_node *node)
{
    return node->bootstrap->retry_at != HM_NEVER;
}

bool hm_initial_sync_is_loading(const struct hm_node *node)
{
    return node->bootstrap->loads;
}

bool hm_initial_sync_found_quorum(const struct hm_node *node)
{
    return node->bootstrap->look_at == HM_NEVER;
}
