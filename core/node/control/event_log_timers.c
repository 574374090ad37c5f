/* The functions with which other subsystems reschedule the work of event_log.c. They are in a
 * separate file because event_log.c calls those subsystems. */
#include "core/node/control/event_log_internal.h"

void hm_event_log_resubmit_start(struct hm_node *node)
{
    node->event_log->start_is_submitted = false;
}

void hm_event_log_defer_start(struct hm_node *node)
{
    node->event_log->start_is_submitted = true;
}

void hm_event_log_reset_join_timer(struct hm_node *node)
{
    node->event_log->silent_at = 0;
}
