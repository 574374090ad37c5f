/* Encodes the whole state as a snapshot, and installs one. */
#include "core/state/state_internal.h"

/* Returns the index of the first event to include in a snapshot. This node drops the same older
 * events at the next request, so all voters retain the same events. */
static uint64_t first_event(const struct hm_state *state)
{
    uint64_t newest = state->view.index;
    uint64_t first = state->oldest;
    size_t bytes = state->events_bytes;
    while (first < newest &&
           (newest - first >= HM_STATE_EVENTS_MAX || bytes > HM_STATE_EVENTS_BYTES_MAX)) {
        bytes -= hm_state_event(state, first++)->body.size;
    }
    return first;
}

void hm_view_describe(const struct hm_view *view, struct hm_arena *arena,
                      struct hm_state_snapshot *out)
{
    *out = (struct hm_state_snapshot){.cluster = view->cluster,
                                      .epoch = view->epoch,
                                      .history = view->history,
                                      .index = view->index,
                                      .members_position = view->members_position,
                                      .state_position = view->state_position,
                                      .time_ms = view->time_ms,
                                      .scopes = view->records.scopes,
                                      .scopes_count = (uint32_t)view->records.scope_count};
    out->members_count = (uint32_t)view->members.count;
    out->members = hm_arena_alloc(arena, view->members.count, sizeof *out->members);
    for (size_t i = 0; i < view->members.count; i++) {
        out->members[i] = *view->members.items[i];
    }
    out->records_count = (uint32_t)view->records.count;
    out->records = hm_arena_alloc(arena, view->records.count, sizeof *out->records);
    for (size_t i = 0; i < view->records.count; i++) {
        out->records[i] = *view->records.items[i];
    }
}

void hm_view_restore(struct hm_view *view, const struct hm_state_snapshot *snapshot)
{
    *view = (struct hm_view){.cluster = snapshot->cluster,
                             .epoch = snapshot->epoch,
                             .history = snapshot->history,
                             .index = snapshot->index,
                             .members_position = snapshot->members_position,
                             .state_position = snapshot->state_position,
                             .state_epoch = snapshot->epoch,
                             .time_ms = snapshot->time_ms,
                             .total = snapshot->members_count,
                             .members = view->members};
    for (uint32_t i = 0; i < snapshot->members_count; i++) {
        hm_members_put(&view->members, &snapshot->members[i]);
    }
    for (uint32_t i = 0; i < snapshot->records_count; i++) {
        hm_records_load(&view->records, &snapshot->records[i]);
    }
    for (uint32_t i = 0; i < snapshot->scopes_count; i++) {
        hm_records_load_scope(&view->records, &snapshot->scopes[i]);
    }
}

void hm_state_snapshot(void *context, struct hm_buf *out)
{
    const struct hm_state *state = context;
    HM_LOCAL(hm_arena, arena);
    struct hm_message message = HM_MSG(state_snapshot);
    struct hm_state_snapshot *snapshot = &message.state_snapshot;
    hm_view_describe(&state->view, &arena, snapshot);
    snapshot->feature = state->feature;
    snapshot->recent_failures = state->recent_failures;
    snapshot->recent_failures_count = (uint32_t)state->recent_failures_count;
    hm_claims_list(&state->claims, &arena, &snapshot->claims, &snapshot->claims_count);
    uint64_t first = first_event(state);
    snapshot->events_count = (uint32_t)(state->view.index + 1 - first);
    snapshot->events = hm_arena_alloc(&arena, snapshot->events_count, sizeof *snapshot->events);
    for (uint32_t i = 0; i < snapshot->events_count; i++) {
        snapshot->events[i] = *hm_state_event(state, first + i);
    }
    hm_message_encode(out, &message);
}

/* The ring buffer requires that the events are consecutive and end at the snapshot's index. */
static bool is_consistent(const struct hm_state_snapshot *snapshot)
{
    if (snapshot->events_count > HM_STATE_EVENTS_MAX || snapshot->events_count > snapshot->index) {
        return false;
    }
    uint64_t first = snapshot->index - snapshot->events_count + 1;
    return !HM_FIND(snapshot->events, snapshot->events_count, event,
                    event->index != first + (uint64_t)(event - snapshot->events));
}

static void fill_state(struct hm_state *state, const struct hm_state_snapshot *snapshot)
{
    hm_view_restore(&state->view, snapshot);
    state->feature = snapshot->feature;
    for (uint32_t i = 0; i < snapshot->claims_count; i++) {
        hm_claims_set(&state->claims, &snapshot->claims[i].host, snapshot->claims[i].claims,
                      snapshot->claims[i].claims_count);
    }
    hm_state_set_recent_failures(state, snapshot->recent_failures, snapshot->recent_failures_count);
    hm_shares_load(state);
    hm_lookups_load(state);
    state->oldest = snapshot->index + 1 - snapshot->events_count;
    for (uint32_t i = 0; i < snapshot->events_count; i++) {
        hm_state_retain_event(state, &snapshot->events[i]);
    }
}

enum hm_status hm_state_install(void *context, struct hm_bytes bytes)
{
    struct hm_state *state = context;
    HM_LOCAL(hm_arena, arena);
    struct hm_message message;
    enum hm_status status = hm_message_decode_only(bytes, HM_MSG_state_snapshot, &arena, &message);
    if (status == HM_OK && !is_consistent(&message.state_snapshot)) {
        status = HM_BAD_BYTES;
    }
    if (status == HM_OK) {
        hm_state_forget_events(state);
        hm_view_clear(&state->view);
        hm_claims_fini(&state->claims);
        fill_state(state, &message.state_snapshot);
    }
    return status;
}
