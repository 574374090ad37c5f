/* A ring buffer of recent events, for `hivemind events` and for members that need to catch up. */
#include "core/state/state_internal.h"

static struct hm_event *slot_of(const struct hm_state *state, uint64_t index)
{
    return &state->events[index % state->events_capacity];
}

static void drop_oldest_event(struct hm_state *state)
{
    struct hm_event *event = slot_of(state, state->oldest++);
    state->events_bytes -= event->body.size;
    hm_bytes_free(event->body);
    *event = (struct hm_event){0};
}

/* Enlarges the ring of events for a request that emits more than fit. */
static void grow_event_ring(struct hm_state *state, uint64_t index)
{
    struct hm_event *old = state->events;
    size_t old_capacity = state->events_capacity;
    state->events_capacity = 2 * old_capacity;
    state->events = hm_alloc(state->events_capacity, sizeof *state->events);
    for (uint64_t i = state->oldest; i < index; i++) {
        *slot_of(state, i) = old[i % old_capacity];
    }
    hm_free(old);
}

void hm_state_retain_event(struct hm_state *state, const struct hm_event *event)
{
    while (state->oldest < hm_min(state->first_of_request, event->index) &&
           (event->index - state->oldest >= HM_STATE_EVENTS_MAX ||
            state->events_bytes + event->body.size > HM_STATE_EVENTS_BYTES_MAX)) {
        drop_oldest_event(state);
    }
    if (event->index - state->oldest >= state->events_capacity) {
        grow_event_ring(state, event->index);
    }
    struct hm_event *slot = slot_of(state, event->index);
    *slot = *event;
    slot->body = hm_bytes_copy(event->body);
    state->events_bytes += event->body.size;
}

void hm_state_forget_events(struct hm_state *state)
{
    while (state->oldest <= state->view.index) {
        drop_oldest_event(state);
    }
}

void hm_state_events_held(const struct hm_state *state, uint64_t *oldest, uint64_t *newest)
{
    *oldest = state->oldest;
    *newest = state->view.index;
}

const struct hm_event *hm_state_event(const struct hm_state *state, uint64_t index)
{
    bool held = index >= state->oldest && index <= state->view.index;
    return held ? slot_of(state, index) : NULL;
}
