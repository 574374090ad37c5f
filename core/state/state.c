#include "core/state/authorization/authorization.h"
#include "core/state/membership/departure_rules.h"
#include "core/state/state_internal.h"

#include <stdio.h>

struct hm_state *hm_state_new(void)
{
    struct hm_state *state = hm_alloc(1, sizeof *state);
    state->events = hm_alloc(HM_STATE_EVENTS_MAX, sizeof *state->events);
    state->events_capacity = HM_STATE_EVENTS_MAX;
    state->oldest = 1;
    hm_shares_load(state);
    return state;
}

void hm_state_keep_rings(struct hm_state *state, uint32_t rings)
{
    hm_members_keep_rings(&state->view.members, rings, true);
}

void hm_state_free(struct hm_state *state)
{
    if (!state) {
        return;
    }
    hm_state_forget_events(state);
    hm_free(state->events);
    hm_view_fini(&state->view);
    hm_claims_fini(&state->claims);
    hm_state_set_recent_failures(state, NULL, 0);
    hm_shares_free(state);
    hm_records_fini(&state->lookups);
    hm_free(state->recent_failures);
    hm_buf_fini(&state->outcome_data);
    hm_free(state);
}

const struct hm_view *hm_state_view(const struct hm_state *state)
{
    return &state->view;
}

/* ---- events ---- */

static bool is_in_state(enum hm_message_kind kind)
{
    return (kind >= HM_MSG_epoch_raised && kind <= HM_MSG_host_removed) ||
           kind == HM_MSG_lite_kept || kind == HM_MSG_lite_gone || kind == HM_MSG_records_changed;
}

uint32_t hm_state_feature(const struct hm_state *state)
{
    return state->feature;
}

/* Raises the feature level to the highest level that all members support. The loop usually stops
 * at the first member. */
static void raise_feature(struct hm_state *state)
{
    const struct hm_members *members = &state->view.members;
    uint32_t lowest = state->feature;
    if (state->survivor_feature) {
        lowest = state->survivor_feature;
    } else if (members->count) {
        lowest = UINT32_MAX;
    }
    for (size_t i = 0; i < members->count && lowest > state->feature; i++) {
        lowest = hm_min(members->items[i]->feature, lowest);
    }
    state->feature = hm_max(lowest, state->feature);
}

/* Removes the records that an event changes from the shares and the lookups, or adds them. */
static void index_changed_records(struct hm_state *state, const struct hm_message *body,
                                  bool is_added)
{
    switch ((int)body->kind) {
    case HM_MSG_host_changed:
        hm_shares_count_host(state, &body->host_changed.state.host, is_added);
        break;
    case HM_MSG_host_removed:
        hm_shares_count_host(state, &body->host_removed.host, is_added);
        break;
    case HM_MSG_lite_kept:
        hm_shares_count_host(state, &body->lite_kept.state.host, is_added);
        break;
    case HM_MSG_lite_gone:
        hm_shares_count_host(state, &body->lite_gone.id, is_added);
        break;
    case HM_MSG_record_changed:
        hm_lookups_index(state, &body->record_changed.change, is_added);
        break;
    case HM_MSG_records_changed:
        HM_EACH(body->records_changed.changes, body->records_changed.changes_count, change) {
            hm_lookups_index(state, change, is_added);
        }
        break;
    default:
        break;
    }
}

void hm_state_emit(struct hm_state *state, const struct hm_message *body, struct hm_outcome *out)
{
    HM_LOCAL(hm_buf, bytes);
    hm_message_encode(&bytes, body);
    const struct hm_view *view = &state->view;
    struct hm_event event = {
        .index = view->index + 1,
        .epoch = body->kind == HM_MSG_epoch_raised ? body->epoch_raised.epoch : view->epoch,
        .time_ms = state->time_ms,
        .origin = state->origin,
        .members_position = hm_view_reports_members(body->kind) ? view->members_position + 1 : 0,
        .state_position = is_in_state(body->kind) ? view->state_position + 1 : 0,
        .body = hm_buf_view(&bytes),
    };
    index_changed_records(state, body, false);
    enum hm_status status = hm_view_apply_event(&state->view, &event);
    HM_ASSERT(status == HM_OK);
    index_changed_records(state, body, true);
    if (hm_view_reports_members(body->kind)) {
        raise_feature(state);
    }
    hm_state_note_host_addresses(state, body);
    hm_state_retain_event(state, &event);
    out->index = event.index;
    out->events++;
}

void hm_state_emit_changes(struct hm_state *state, struct hm_change *changes, uint32_t count,
                           struct hm_outcome *out)
{
    struct hm_message body = HM_MSG(records_changed, .changes = changes, .changes_count = count);
    if (count == 1) {
        body = HM_MSG(record_changed, .change = changes[0]);
    }
    if (count) {
        hm_state_emit(state, &body, out);
    }
}

void hm_state_emit_record(struct hm_state *state, const char *scope, struct hm_bytes key,
                          const struct hm_bytes *value, struct hm_outcome *out)
{
    /* The key may belong to the record that the event frees, and is needed again for the index. */
    HM_LOCAL(hm_arena, arena);
    struct hm_change change = {
        .scope = hm_name_of(scope), .key = hm_arena_copy(&arena, key), .present = value != NULL};
    if (value) {
        change.value = *value;
    }
    hm_state_emit_changes(state, &change, 1, out);
}

void hm_state_put_record(struct hm_state *state, const char *scope, struct hm_bytes key,
                         const struct hm_message *message, struct hm_outcome *out)
{
    HM_LOCAL(hm_buf, bytes);
    hm_message_encode(&bytes, message);
    struct hm_bytes value = hm_buf_view(&bytes);
    hm_state_emit_record(state, scope, key, &value, out);
}

void hm_state_update_record(struct hm_state *state, const char *scope, struct hm_bytes key,
                            const struct hm_message *message, struct hm_outcome *out)
{
    HM_LOCAL(hm_buf, bytes);
    hm_message_encode(&bytes, message);
    struct hm_bytes value = hm_buf_view(&bytes);
    const struct hm_record *old = hm_records_of(&state->view.records, scope, key);
    if (!old || !hm_bytes_equal(old->value, value)) {
        hm_state_emit_record(state, scope, key, &value, out);
    }
}

/* ---- requests ---- */

/* Grants log sessions only to members, because non-members could open any number of sessions.
 * The requests of non-members are idempotent and need no session, except for writes, which are
 * rejected. */
static enum hm_status admit_session(void *context, const struct hm_log_entry *entry)
{
    const struct hm_state *state = context;
    struct hm_reader in = hm_reader_of(entry->request);
    if (hm_members_find(&state->view.members, &entry->session)) {
        return HM_OK;
    }
    return hm_get_varint(&in) == HM_MSG_request_write ? HM_SESSION_EXPIRED : HM_NOT_FOUND;
}

void hm_state_refuse(struct hm_outcome *out, enum hm_status status, const char *format, ...)
{
    HM_FORMAT(out->reason, format);
    out->status = status;
}

void hm_state_set_result(struct hm_state *state, const struct hm_message *result,
                         struct hm_outcome *out)
{
    hm_buf_clear(&state->outcome_data);
    hm_message_encode(&state->outcome_data, result);
    out->data = hm_buf_view(&state->outcome_data);
}

/* Returns true if no text in the request contains control characters. Committed text is printed
 * on terminals and passed to scripts on every node. Batched joins are checked individually when
 * they are decided. */
static bool is_plain(const struct hm_message *request)
{
    HM_LOCAL(hm_arena, arena);
    struct hm_message config;
    const struct hm_host_state *host = NULL;
    if (request->kind == HM_MSG_request_host) {
        host = &request->request_host.state;
    } else if (request->kind == HM_MSG_request_keep) {
        host = &request->request_keep.state;
    }
    bool plain = request->kind == HM_MSG_request_joins || hm_message_is_plain(request);
    if (plain && host &&
        hm_message_decode_only(host->config, HM_MSG_host_config, &arena, &config) == HM_OK) {
        plain = hm_message_is_plain(&config);
    }
    return plain;
}

void hm_state_decide(struct hm_state *state, const struct hm_message *request,
                     struct hm_outcome *out)
{
    if (!state->view.cluster && request->kind != HM_MSG_request_bootstrap) {
        hm_state_refuse(out, HM_NOT_STARTED, "the cluster is not bootstrapped yet");
        return;
    }
    if (state->view.cluster && !is_plain(request)) {
        hm_state_refuse(out, HM_BAD_ARGUMENT, "names and text must not contain control characters");
        return;
    }
#define DECIDE(name)                                            \
    case HM_MSG_request_##name:                                 \
        hm_decide_##name(state, &request->request_##name, out); \
        break;
    switch (request->kind) {
        HM_REQUESTS(DECIDE)
    default:
        hm_state_refuse(out, HM_BAD_BYTES, "not a request: %s", hm_message_name(request->kind));
        break;
    }
#undef DECIDE
}

/* Returns true if the origin of the request is revoked. The leader checks this when it proposes
 * the request, but the revocation may be in an earlier entry that was not applied yet. Joins and
 * recoveries have separate checks. */
static bool is_of_revoked(const struct hm_state *state, enum hm_message_kind kind)
{
    return kind != HM_MSG_request_join && kind != HM_MSG_request_joins &&
           kind != HM_MSG_request_recover &&
           !hm_members_find(&state->view.members, &state->origin) &&
           hm_authorization_is_revoked(&state->view, &state->origin);
}

static void apply_entry(void *context, const struct hm_log_entry *entry, struct hm_outcome *out)
{
    struct hm_state *state = context;
    HM_LOCAL(hm_arena, arena);
    struct hm_message message;
    out->index = 0;
    state->time_ms = entry->time_ms;
    state->origin = entry->session;
    state->first_of_request = state->view.index + 1;
    state->sessions = entry->sessions;
    if (hm_message_decode_first(entry->request, &arena, &message) != HM_OK) {
        hm_state_refuse(out, HM_BAD_BYTES, "the request is malformed");
    } else if (is_of_revoked(state, message.kind)) {
        hm_state_refuse(out, HM_REMOVED, "the requesting node was revoked");
    } else {
        hm_state_decide(state, &message, out);
        hm_departure_rules_trim(state, out);
        hm_state_write_host_addresses(state, out);
    }
}

/* Handles a retried request. Host configs (identified by version) and enrollments (identified by
 * machine) are idempotent, so they are decided again to reproduce the result. For any other
 * rejected request, the log may no longer have the status, but the client must not see success. */
static void handle_duplicate(void *context, const struct hm_log_entry *entry,
                             struct hm_outcome *out)
{
    struct hm_reader in = hm_reader_of(entry->request);
    uint64_t kind = hm_get_varint(&in);
    if (kind == HM_MSG_request_host || kind == HM_MSG_request_enroll) {
        *out = (struct hm_outcome){.status = HM_OK};
        apply_entry(context, entry, out);
    } else if (entry->was_rejected && out->status == HM_OK) {
        hm_state_refuse(out, HM_CONFLICT,
                        "this request was already rejected; try again to see the reason");
    }
}

/* A member's session lasts as long as the membership. If the session expired earlier, a delayed
 * duplicate of an old request would be applied again. */
const struct hm_machine hm_state_machine = {.ends_sessions = true,
                                            .apply = apply_entry,
                                            .repeat = handle_duplicate,
                                            .admit = admit_session,
                                            .snapshot = hm_state_snapshot,
                                            .install = hm_state_install};
