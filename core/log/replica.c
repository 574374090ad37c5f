#include "core/log/replica.h"

#include <stdio.h>

void hm_replica_init(struct hm_replica *replica, const struct hm_machine *machine, void *context)
{
    *replica = (struct hm_replica){.machine = machine, .context = context};
}

void hm_replica_look_up(struct hm_replica *replica, hm_retained_body *body, void *context)
{
    replica->retained.body = body;
    replica->retained.context = context;
}

void hm_replica_fini(struct hm_replica *replica)
{
    hm_sessions_fini(&replica->sessions);
    hm_retained_entries_fini(&replica->retained);
}

/* Builds the response to a duplicate request from the session table and the retained entries. */
static void replay_response(struct hm_replica *replica, const struct hm_log_entry *entry,
                            struct hm_outcome *out)
{
    const struct hm_session *session = hm_sessions_find(&replica->sessions, &entry->session);
    struct hm_log_entry again = *entry;
    if (session && session->last_seq == entry->seq) {
        out->status = (enum hm_status)session->last_status;
        out->index = session->last_index;
    } else {
        out->index = hm_retained_written(&replica->retained, &entry->session, entry->seq);
    }
    if (replica->machine->repeat) {
        again.was_rejected = hm_sessions_refused(&replica->sessions, &entry->session, entry->seq);
        replica->machine->repeat(replica->context, &again, out);
    }
}

/* Returns true if the request must be applied. Otherwise fills `out` with the response. */
static bool is_new(struct hm_replica *replica, const struct hm_log_entry *entry,
                   struct hm_outcome *out)
{
    if (entry->seq == 0 || hm_id_is_none(&entry->session)) {
        return true;
    }
    enum hm_status admitted =
        replica->machine->admit ? replica->machine->admit(replica->context, entry) : HM_OK;
    if (admitted != HM_OK) {
        out->status = admitted == HM_NOT_FOUND ? HM_OK : admitted;
        if (admitted == HM_SESSION_EXPIRED) {
            uint64_t made_ms = hm_session_made_at(&entry->session);
            bool ahead = made_ms > entry->time_ms;
            snprintf(
                out->reason, sizeof out->reason,
                "the session is unknown or expired, and this request may already have been "
                "applied; check the result, then continue in a new session (the clock that created "
                "the session was %llu min %s log time)",
                (unsigned long long)(ahead ? made_ms - entry->time_ms : entry->time_ms - made_ms) /
                    60000,
                ahead ? "ahead of" : "behind");
        }
        return admitted == HM_NOT_FOUND;
    }
    enum hm_status status =
        hm_sessions_note(&replica->sessions, &entry->session, entry->seq, replica->time_ms);
    if (status == HM_EXISTS) {
        replay_response(replica, entry, out);
    } else if (status == HM_SESSION_EXPIRED) {
        snprintf(out->reason, sizeof out->reason,
                 "request %llu is too old to determine whether it was applied; check the result, "
                 "then continue with a higher sequence number",
                 (unsigned long long)entry->seq);
        out->status = status;
    } else if (status == HM_FULL) {
        snprintf(out->reason, sizeof out->reason, "the log has reached the limit of %u sessions",
                 HM_SESSIONS_MAX);
        out->status = status;
    }
    return status == HM_OK;
}

void hm_replica_apply(struct hm_replica *replica, const struct hm_log_request *request,
                      uint64_t raft_index, struct hm_outcome *out)
{
    *out = (struct hm_outcome){.status = HM_OK};
    /* Log time is monotonic, regardless of the voters' clocks. */
    replica->time_ms = hm_max(request->time_ms, replica->time_ms);
    if (!replica->machine->ends_sessions) {
        hm_sessions_expire(&replica->sessions, replica->time_ms);
    }
    struct hm_log_entry entry = {.index = replica->index + 1,
                                 .time_ms = replica->time_ms,
                                 .session = request->session,
                                 .seq = request->seq,
                                 .request = request->request,
                                 .sessions = &replica->sessions};
    if (!is_new(replica, &entry, out)) {
        return;
    }
    out->index = ++replica->index;
    if (replica->machine->apply) {
        replica->machine->apply(replica->context, &entry, out);
    }
    hm_retained_add(&replica->retained, &entry, raft_index);
    if (entry.seq) {
        hm_sessions_answered(&replica->sessions, &entry.session, entry.seq, out);
    }
}

uint64_t hm_replica_oldest(const struct hm_replica *replica)
{
    return replica->index + 1 - hm_retained_count(&replica->retained);
}

void hm_replica_describe(const struct hm_replica *replica, bool with_retained, struct hm_buf *out)
{
    const struct hm_retained_entries *retained = &replica->retained;
    size_t count = with_retained ? hm_retained_count(retained) : 0;
    HM_AUTO_FREE struct hm_log_item *items = hm_resize(NULL, count, sizeof *items);
    for (size_t i = 0; i < count; i++) {
        bool found = hm_retained_find(retained, hm_replica_oldest(replica) + i, &items[i]);
        HM_ASSERT(found);
    }
    struct hm_message message =
        HM_MSG(log_state, .index = replica->index, .time_ms = replica->time_ms,
               .keep_entries = retained->keep.entries, .keep_bytes = retained->keep.bytes,
               .items = items, .items_count = (uint32_t)count, .sessions = replica->sessions.items,
               .sessions_count = (uint32_t)replica->sessions.count);
    hm_message_encode(out, &message);
}

void hm_replica_snapshot(const struct hm_replica *replica, bool with_retained, struct hm_buf *out)
{
    HM_LOCAL(hm_buf, description);
    HM_ASSERT(out->size == 0);
    if (replica->machine->snapshot) {
        replica->machine->snapshot(replica->context, out);
    }
    hm_replica_describe(replica, with_retained, &description);
    hm_message_complete(hm_buf_view(&description), out);
}

enum hm_status hm_replica_install(struct hm_replica *replica, struct hm_bytes snapshot)
{
    HM_LOCAL(hm_arena, arena);
    struct hm_message message;
    struct hm_sessions sessions = {0};
    struct hm_retained_entries retained = {.body = replica->retained.body,
                                           .context = replica->retained.context};
    const struct hm_log_state *state = &message.log_state;
    enum hm_status status = hm_message_decode_only(snapshot, HM_MSG_log_state, &arena, &message);
    if (status == HM_OK) {
        status = hm_sessions_load(&sessions, state->sessions, state->sessions_count);
    }
    if (status == HM_OK) {
        status = hm_retained_load(&retained,
                                  (struct hm_log_retention){state->keep_entries, state->keep_bytes},
                                  state->items, state->items_count, state->index);
    }
    if (status == HM_OK && replica->machine->install) {
        status = replica->machine->install(replica->context, state->machine);
    }
    if (status == HM_OK) {
        hm_replica_fini(replica);
        replica->sessions = sessions;
        replica->retained = retained;
        replica->index = state->index;
        replica->time_ms = state->time_ms;
    } else {
        hm_sessions_fini(&sessions);
        hm_retained_entries_fini(&retained);
    }
    return status;
}
