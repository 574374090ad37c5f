/* Submits user events to the log, and tracks which events of feed `members` have been delivered
 * to the modules. */
#include "core/node/member/user_events.h"

#include "core/node/consumer/initial_sync.h"
#include "core/node/member/feature_level.h"
#include "core/node/runtime/generation.h"
#include "core/node/runtime/incoming_requests.h"
#include "core/node/runtime/outgoing_requests.h"

/* A zeroed struct is a valid initial state. */
struct hm_user_events {
    struct hm_feed_position
        reported; /* the last event of feed `members` that was delivered to the modules */
};

struct hm_feed_position hm_user_events_delivered(const struct hm_node *node)
{
    return node->user_events->reported;
}

/* ---- delivery ---- */

/* Determines from which point events are new to the modules. A node outside the control plane
 * starts from a digest, and receives only new events. A control node replays its log at each
 * start, and treats everything that was committed before it contacted a leader as old. */
static void note_caught_up(struct hm_node *node)
{
    if (!node->caught_up && node->phase == HM_PHASE_MEMBER && hm_generation_knows_log(node)) {
        node->caught_up = true;
        node->caught_up_index = node->view->index;
        hm_initial_sync_reload_catalog(node); /* the roles can use the state now */
        hm_feature_level_warn_if_unsupported(node);
    }
}

bool hm_user_events_should_deliver(struct hm_node *node, const struct hm_event *event)
{
    struct hm_feed_position cursor = {event->epoch, event->members_position};
    bool is_new = hm_feed_is_ahead(cursor, node->user_events->reported);
    /* A node that follows both feeds can receive an event twice. Only the copy from feed
     * `members` is delivered. */
    if (event->members_position == 0 || !is_new) {
        return false;
    }
    node->user_events->reported = cursor;
    return !node->is_control || node->caught_up;
}

void hm_user_events_skip(struct hm_node *node, struct hm_feed_position cursor)
{
    node->user_events->reported = cursor;
}

/* ---- submission ---- */

void hm_user_events_on_emit(struct hm_node *node, const struct hm_request *request)
{
    const struct hm_emit *emit = &request->message->emit;
    if (!hm_utf8_is_plain(emit->name)) {
        hm_incoming_answer_status(node, request->token, HM_BAD_ARGUMENT,
                                  "an event name must be UTF-8 without control characters");
        return;
    }
    struct hm_message body = HM_MSG(request_emit, .name = emit->name, .data = emit->data);
    hm_outgoing_command(node, request->token, HM_CALL_COMMAND, &body, emit->timeout_ms);
}

const struct hm_subsystem hm_subsystem_user_events = {.size = sizeof(struct hm_user_events),
                                                      .pump = note_caught_up};
