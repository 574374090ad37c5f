#include "core/state/view/view.h"

#define SKIPPED_VERSIONS (1u << 20)

/* A removal batch is full at either limit, and then takes about 40 ms. The limits are rules of the
 * state machine. */
#define REMOVAL_HOSTS_MAX 128u
#define REMOVAL_BYTES_MAX (256u << 10)

/* Decodes a record as a message of this kind, which must not contain lists. Evaluates to false
 * if the record is NULL or malformed. */
#define READ(record, kind, out)                                                                \
    ({                                                                                         \
        HM_LOCAL(hm_arena, arena_);                                                            \
        struct hm_message message_;                                                            \
        const struct hm_record *record_ = (record);                                            \
        bool read_ = record_ && hm_message_decode_only(record_->value, HM_MSG_##kind, &arena_, \
                                                       &message_) == HM_OK;                    \
        if (read_) {                                                                           \
            *(out) = message_.kind;                                                            \
        }                                                                                      \
        read_;                                                                                 \
    })

static void put_host(struct hm_view *view, const struct hm_host_state *state, uint64_t index)
{
    struct hm_name scope = hm_name_of(HM_SCOPE_HOSTS);
    HM_LOCAL(hm_buf, value);
    hm_message_encode(&value, &HM_MSG(push, *state));
    hm_records_put(&view->records, &scope, hm_bytes_of_text(HM_ID_TEXT(&state->host)),
                   hm_buf_view(&value), index);
}

static void delete_host(struct hm_view *view, const struct hm_id *host, uint64_t index)
{
    struct hm_name scope = hm_name_of(HM_SCOPE_HOSTS);
    hm_records_delete(&view->records, &scope, hm_bytes_of_text(HM_ID_TEXT(host)), index);
}

/* ---- lite clients ---- */

static void put_lite(struct hm_view *view, const struct hm_lite *lite, uint64_t index)
{
    struct hm_name scope = hm_name_of(HM_SCOPE_LITES);
    struct hm_name key = hm_name_lower(&lite->name);
    HM_LOCAL(hm_buf, value);
    hm_message_encode(&value, &HM_MSG(lite_record, .lite = *lite));
    hm_records_put(&view->records, &scope, hm_name_bytes(&key), hm_buf_view(&value), index);
}

static void delete_lite(struct hm_view *view, const struct hm_name *name, uint64_t index)
{
    struct hm_name scope = hm_name_of(HM_SCOPE_LITES);
    struct hm_name key = hm_name_lower(name);
    hm_records_delete(&view->records, &scope, hm_name_bytes(&key), index);
}

static bool read_lite(const struct hm_record *record, struct hm_lite *out)
{
    struct hm_lite_record lite;
    bool read = READ(record, lite_record, &lite);
    if (read) {
        *out = lite.lite;
    }
    return read;
}

bool hm_view_lite(const struct hm_view *view, const struct hm_name *name, struct hm_lite *out)
{
    struct hm_name key = hm_name_lower(name);
    return read_lite(hm_records_of(&view->records, HM_SCOPE_LITES, hm_name_bytes(&key)), out);
}

bool hm_view_next_lite(const struct hm_view *view, struct hm_name *name, struct hm_lite *out)
{
    struct hm_name scope = hm_name_of(HM_SCOPE_LITES);
    for (;;) {
        size_t at = hm_records_after(&view->records, &scope, hm_name_bytes(name));
        if (at >= view->records.count || !hm_name_equal(&view->records.items[at]->scope, &scope) ||
            !hm_name_set(name, (const char *)view->records.items[at]->key.data,
                         view->records.items[at]->key.size)) {
            return false;
        }
        if (read_lite(view->records.items[at], out)) {
            return true;
        }
    }
}

/* ---- hosts that the removal brake holds ---- */

bool hm_view_braked(const struct hm_view *view, const struct hm_id *host, struct hm_braked *out)
{
    return READ(hm_records_of_host(&view->records, HM_SCOPE_BRAKED, host), braked, out);
}

bool hm_view_next_braked(const struct hm_view *view, struct hm_id *host, struct hm_braked *out)
{
    struct hm_name scope = hm_name_of(HM_SCOPE_BRAKED);
    char key[HM_ID_TEXT_BYTES] = "";
    if (!hm_id_is_none(host)) {
        hm_id_format(host, key);
    }
    size_t at = hm_records_after(&view->records, &scope, hm_bytes_of_text(key));
    for (; at < view->records.count; at++) {
        const struct hm_record *record = view->records.items[at];
        if (!hm_name_equal(&record->scope, &scope)) {
            return false;
        }
        if (hm_id_parse((const char *)record->key.data, record->key.size, host) &&
            !hm_id_is_none(host) &&
            READ(record, braked, out)) { /* a zero id would restart the walk */
            return true;
        }
    }
    return false;
}

/* ---- batches of removals ---- */

bool hm_view_add_removal(const struct hm_view *view, const struct hm_id *host,
                         struct hm_removal_batch *batch)
{
    if (batch->hosts >= REMOVAL_HOSTS_MAX || batch->config_bytes >= REMOVAL_BYTES_MAX) {
        return false;
    }
    const struct hm_record *config = hm_records_of_host(&view->records, HM_SCOPE_HOSTS, host);
    batch->hosts++;
    batch->config_bytes += config ? config->value.size : 0;
    return true;
}

uint32_t hm_view_count_removals(const struct hm_view *view, const struct hm_node_ref *hosts,
                                uint32_t count)
{
    struct hm_removal_batch batch = {0};
    while (batch.hosts < count && hm_view_add_removal(view, &hosts[batch.hosts].id, &batch)) {
    }
    return batch.hosts;
}

/* ---- host names and addresses ---- */

bool hm_view_host_address(const struct hm_view *view, const struct hm_id *host,
                          struct hm_host_address *out)
{
    return READ(hm_records_of_host(&view->records, HM_SCOPE_HOST_ADDRESSES, host), host_address,
                out);
}

/* ---- reserved virtual hosts ---- */

bool hm_view_read_reserved(struct hm_bytes value, struct hm_vacant_vhost *out)
{
    const struct hm_record record = {.value = value};
    return READ(&record, vacant_vhost, out);
}

bool hm_view_reserved(const struct hm_view *view, struct hm_bytes key, struct hm_vacant_vhost *out)
{
    return READ(hm_records_of(&view->records, HM_SCOPE_RESERVED, key), vacant_vhost, out);
}

uint64_t hm_view_reserved_until(const struct hm_view *view)
{
    struct hm_range range = hm_records_range(&view->records, HM_SCOPE_RESERVED);
    uint64_t until_ms = UINT64_MAX;
    for (size_t i = range.first; i < range.end; i++) {
        struct hm_vacant_vhost reserved = {0};
        (void)hm_view_read_reserved(view->records.items[i]->value, &reserved);
        until_ms = hm_min(reserved.until_ms, until_ms);
    }
    return until_ms;
}

bool hm_view_reports_members(enum hm_message_kind kind)
{
    return (kind >= HM_MSG_member_joined && kind <= HM_MSG_epoch_raised) ||
           kind == HM_MSG_member_started || kind == HM_MSG_member_stopped ||
           kind == HM_MSG_user_event;
}

static enum hm_status apply_event_body(struct hm_view *view, const struct hm_event *event,
                                       const struct hm_message *body)
{
    switch (body->kind) {
    case HM_MSG_member_joined:
        hm_members_put(&view->members, &body->member_joined.member);
        view->total++;
        return HM_OK;
    case HM_MSG_member_changed:
        hm_members_put(&view->members, &body->member_changed.member);
        return HM_OK;
    case HM_MSG_member_started: {
        const struct hm_member *known = hm_members_find(&view->members, &body->member_started.id);
        if (known) { /* most nodes have only a partial member list */
            struct hm_member member = *known;
            member.boot = body->member_started.boot;
            hm_members_put(&view->members, &member);
        }
        return HM_OK;
    }
    case HM_MSG_member_left:
    case HM_MSG_member_failed:
    case HM_MSG_member_stopped:
        hm_members_remove(&view->members, &hm_event_member(body)->id);
        if (view->total > 0) {
            view->total--;
        }
        return HM_OK;
    case HM_MSG_epoch_raised:
        /* A recovery loses the events after the survivor's last event, but DNS may have
         * published their versions as serials. Skip ahead in every scope. */
        if (event->state_position > view->state_position && view->state_epoch &&
            body->epoch_raised.epoch - view->state_epoch >= HM_EPOCH_RECOVERY) {
            hm_records_skip(&view->records, SKIPPED_VERSIONS);
        }
        /* The event may already have arrived through the other feed. */
        if (body->epoch_raised.epoch > view->epoch) {
            view->epoch = body->epoch_raised.epoch;
            view->history = body->epoch_raised.history;
        }
        return HM_OK;
    case HM_MSG_record_changed:
        hm_records_change(&view->records, &body->record_changed.change, 1, event->index);
        return HM_OK;
    case HM_MSG_records_changed:
        hm_records_change(&view->records, body->records_changed.changes,
                          body->records_changed.changes_count, event->index);
        return HM_OK;
    case HM_MSG_host_changed:
        put_host(view, &body->host_changed.state, event->index);
        return HM_OK;
    case HM_MSG_host_removed:
        delete_host(view, &body->host_removed.host, event->index);
        return HM_OK;
    case HM_MSG_lite_kept:
        put_lite(view, &body->lite_kept.lite, event->index);
        put_host(view, &body->lite_kept.state, event->index);
        return HM_OK;
    case HM_MSG_lite_gone:
        delete_lite(view, &body->lite_gone.name, event->index);
        delete_host(view, &body->lite_gone.id, event->index);
        return HM_OK;
    case HM_MSG_user_event:
        return HM_OK; /* a user event changes no state: it is for the roles */
    default:
        return HM_BAD_BYTES;
    }
}

enum hm_status hm_view_apply_event(struct hm_view *view, const struct hm_event *event)
{
    bool is_new = event->members_position > view->members_position ||
                  event->state_position > view->state_position;
    if (!is_new) {
        return HM_OK;
    }
    HM_LOCAL(hm_arena, arena);
    struct hm_message body;
    enum hm_status status = hm_message_decode_first(event->body, &arena, &body);
    if (status == HM_OK) {
        status = apply_event_body(view, event, &body);
    }
    if (status != HM_OK) {
        return status;
    }
    /* The two feeds arrive independently, so any of these numbers may be higher already. */
    view->index = hm_max(event->index, view->index);
    view->time_ms = hm_max(event->time_ms, view->time_ms);
    view->members_position = hm_max(event->members_position, view->members_position);
    if (event->state_position > view->state_position) {
        view->state_position = event->state_position;
        view->state_epoch = event->epoch;
    }
    return HM_OK;
}

bool hm_view_host(const struct hm_view *view, const struct hm_id *host, struct hm_arena *arena,
                  struct hm_host_state *out)
{
    struct hm_message push;
    const struct hm_record *record = hm_records_of_host(&view->records, HM_SCOPE_HOSTS, host);
    if (!record || hm_message_decode_only(record->value, HM_MSG_push, arena, &push) != HM_OK) {
        return false;
    }
    *out = push.push.state;
    return true;
}

bool hm_view_zone_is_abandoned(const struct hm_view *view, struct hm_bytes zone)
{
    /* Role dns has a record with the key "ZONE NODE" there for each zone of each of its nodes. */
    struct hm_name scope = hm_name_of(HM_SCOPE_ZONE_SERVERS);
    struct hm_range named = hm_records_range(&view->records, scope.text);
    HM_LOCAL(hm_buf, head);
    hm_buf_printf(&head, "%.*s ", HM_TEXT(zone));
    size_t at = hm_records_after(&view->records, &scope, hm_buf_view(&head));
    return named.first < named.end &&
           (at == named.end ||
            !hm_bytes_has_prefix(view->records.items[at]->key, hm_buf_view(&head)));
}

void hm_view_clear(struct hm_view *view)
{
    hm_members_clear(&view->members);
    hm_records_fini(&view->records);
    *view = (struct hm_view){.members = view->members};
}

void hm_view_fini(struct hm_view *view)
{
    hm_members_fini(&view->members);
    hm_records_fini(&view->records);
    *view = (struct hm_view){0};
}
