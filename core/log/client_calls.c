#include "core/log/client_calls.h"

#include "core/base/memory.h"

#include <string.h>

/* Returns the index of the call `id`, or its insertion point. */
static size_t find_index(const struct hm_calls *calls, uint64_t id)
{
    return HM_SEARCH(calls->count, at, hm_calls_at(calls, at)->id < id);
}

static void note_due(struct hm_calls *calls, const struct hm_call *call)
{
    hm_ms due = hm_min(call->retry_at, call->deadline);
    calls->due = hm_min(due, calls->due);
}

struct hm_call *hm_calls_add(struct hm_calls *calls, unsigned kind, uint64_t user, hm_ms deadline)
{
    struct hm_call *call =
        hm_alloc(1, calls->call_bytes ? calls->call_bytes : sizeof(struct hm_call));
    call->id = ++calls->last_id;
    HM_ASSERT(calls->count == 0 || hm_calls_at(calls, calls->count - 1)->id < call->id);
    call->kind = kind;
    call->user = user;
    call->retry_at = HM_NEVER;
    call->deadline = deadline;
    if (calls->count == 0 && !calls->in_round) {
        calls->due = HM_NEVER;
    }
    HM_ENQUEUE(calls->items, calls->first, calls->count) = call;
    note_due(calls, call);
    return call;
}

struct hm_call *hm_calls_find(const struct hm_calls *calls, uint64_t id)
{
    size_t at = find_index(calls, id);
    bool is_found = at < calls->count && hm_calls_at(calls, at)->id == id;
    return is_found ? hm_calls_at(calls, at) : NULL;
}

void hm_calls_take(struct hm_calls *calls, struct hm_call *call)
{
    size_t at = find_index(calls, call->id);
    struct hm_call **slot = calls->items + calls->first + at;
    HM_ASSERT(at < calls->count && *slot == call);
    if (at == 0) {
        calls->first++;
    } else {
        memmove(slot, slot + 1, (calls->count - at - 1) * sizeof(struct hm_call *));
    }
    calls->count--;
    if (calls->count == 0) {
        calls->first = 0;
    }
    if (at < calls->cursor) {
        calls->cursor--;
    } else if (at == calls->cursor) {
        calls->is_yielded = false;
    }
}

void hm_call_free(struct hm_call *call)
{
    hm_buf_fini(&call->message);
    hm_free(call);
}

void hm_calls_remove(struct hm_calls *calls, uint64_t id)
{
    struct hm_call *call = hm_calls_find(calls, id);
    if (call) {
        hm_calls_take(calls, call);
        hm_call_free(call);
    }
}

void hm_calls_try_at(struct hm_calls *calls, struct hm_call *call, hm_ms at)
{
    call->retry_at = at;
    note_due(calls, call);
}

void hm_calls_try_sooner(struct hm_calls *calls, struct hm_call *call, hm_ms at)
{
    if (at < call->retry_at) {
        hm_calls_try_at(calls, call, at);
    }
}

bool hm_call_was_not_accepted(enum hm_status status)
{
    return status == HM_NOT_LEADER || status == HM_NO_QUORUM || status == HM_BUSY;
}

/* ---- rounds ---- */

struct hm_call *hm_calls_output(struct hm_calls *calls, hm_ms now)
{
    if (!calls->in_round) {
        if (now < hm_calls_deadline(calls)) {
            return NULL;
        }
        calls->in_round = true;
        calls->paused = false;
        calls->due = HM_NEVER;
    }
    HM_ASSERT(!calls->is_yielded || calls->cursor < calls->count);
    if (calls->is_yielded) { /* the owner has updated its timers by now */
        calls->is_yielded = false;
        note_due(calls, hm_calls_at(calls, calls->cursor++));
    }
    for (; calls->cursor < calls->count; calls->cursor++) {
        struct hm_call *call = hm_calls_at(calls, calls->cursor);
        if (now >= call->retry_at || now >= call->deadline) {
            calls->is_yielded = true;
            return call;
        }
        note_due(calls, call);
    }
    calls->cursor = 0;
    calls->in_round = false;
    return NULL;
}

void hm_calls_pause(struct hm_calls *calls, hm_ms at)
{
    HM_ASSERT(calls->is_yielded);
    hm_ms deadline = hm_calls_at(calls, calls->cursor)->deadline;
    at = hm_min(at, deadline);
    calls->due = hm_min(at, calls->due);
    calls->cursor = 0;
    calls->in_round = calls->is_yielded = false;
    calls->paused = true;
}

void hm_calls_resume(struct hm_calls *calls)
{
    if (calls->paused) {
        calls->due = 0;
    }
}

hm_ms hm_calls_deadline(const struct hm_calls *calls)
{
    return calls->count ? calls->due : HM_NEVER;
}

void hm_calls_fini(struct hm_calls *calls)
{
    for (size_t i = 0; i < calls->count; i++) {
        hm_call_free(hm_calls_at(calls, i));
    }
    hm_free(calls->items);
    *calls = (struct hm_calls){0};
}
