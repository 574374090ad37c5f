/* Describes events in a sentence, with names and addresses in place of ids and structs. */
#include "core/base/utf8.h"
#include "core/service/availability_text.h"
#include "core/sites/site_structs.h"
#include "core/state/authorization/authorization.h"
#include "core/state/authorization/name_lists.h"
#include "core/state/membership/departures.h"
#include "core/state/outages/outage_records.h"
#include "core/state/view/members.h"
#include "modules/lib/output/show.h"

#define PRINTED_RECORDS_MAX 8u /* maximum number of records shown per event */

/* Appends a printed message, with the ids of hosts replaced by their names. */
static void put_message(const struct hm_event_hosts *hosts, struct hm_buf *out,
                        const struct hm_message *message)
{
    HM_LOCAL(hm_buf, text);
    struct hm_id id;
    hm_message_print(&text, message);
    for (size_t i = 0; i < text.size;) {
        const struct hm_name *name = NULL;
        if (text.size - i >= 2 * sizeof id.bytes &&
            hm_id_parse((const char *)text.data + i, 2 * sizeof id.bytes, &id)) {
            name = hm_event_hosts_name(hosts, &id);
        }
        if (name) {
            hm_buf_append_text(out, name->text);
            i += 2 * sizeof id.bytes;
        } else {
            hm_put_u8(out, text.data[i++]);
        }
    }
}

static void put_member(struct hm_buf *out, const struct hm_member *member)
{
    hm_buf_printf(out, "%s at %s, ", member->name.text, HM_ADDR_TEXT(&member->addr));
    hm_member_put_roles(member, '+', out);
}

/* Appends what the event changes on its host. `first` precedes the first change. */
static void put_changes(const struct hm_event_hosts *hosts, const char *first, struct hm_buf *out)
{
    for (size_t i = 0; i < json_array_size(hosts->changes); i++) {
        hm_buf_printf(out, "%s%s", i ? "; " : first,
                      hm_json_text_at(json_array_get(hosts->changes, i), "text"));
    }
}

/* `without_changes` follows the host's name if no instance has changed. */
static void put_host_event(const struct hm_event_hosts *hosts, const struct hm_id *id,
                           const char *without_changes, struct hm_buf *out)
{
    put_changes(hosts, "", out);
    if (json_array_size(hosts->changes) == 0) {
        hm_event_hosts_put_name(hosts, id, out);
        hm_buf_append_text(out, without_changes);
    }
}

static void put_consumer(struct hm_buf *out, const struct hm_consumer *consumer)
{
    hm_buf_printf(out, "%s at %s, with roles ", consumer->failed ? " is offline; it was" : " is",
                  HM_ADDR_TEXT(&consumer->addr));
    for (uint32_t i = 0; i < consumer->roles_count; i++) {
        hm_buf_printf(out, "%s%s", i ? "+" : "", consumer->roles[i].name.text);
    }
}

static void put_host_address(struct hm_buf *out, const struct hm_host_address *host_address)
{
    hm_buf_printf(out, " is at %s%s", HM_ADDR_TEXT(&host_address->addr),
                  host_address->braked ? ", is offline, and is retained by the removal brake" : "");
}

/* Appends a record's value: a description for known messages, otherwise the printed message, the
 * text or the size. */
static void put_value(const struct hm_event_hosts *hosts, struct hm_buf *out, struct hm_bytes value)
{
    HM_LOCAL(hm_arena, arena);
    struct hm_message message;
    struct hm_reader in = hm_reader_of(value);
    bool is_message = hm_message_decode(&in, &arena, &message) == HM_OK && hm_reader_left(&in) == 0;
    if (is_message && message.kind == HM_MSG_consumer) {
        put_consumer(out, &message.consumer);
    } else if (is_message && message.kind == HM_MSG_host_address) {
        put_host_address(out, &message.host_address);
    } else if (is_message) {
        hm_buf_append_text(out, " is ");
        put_message(hosts, out, &message);
    } else if (value.size && hm_utf8_is_plain(value)) {
        hm_buf_printf(out, " is %.*s", HM_TEXT(value));
    } else if (value.size) {
        hm_buf_printf(out, " has %zu bytes", value.size);
    }
}

static void put_lost_service(struct hm_buf *out, struct hm_bytes value)
{
    struct hm_lost_service lost;
    if (hm_lost_service_read(value, &lost)) {
        hm_buf_printf(out, " has lost its last host, %s", lost.host.text);
    }
}

static void put_reserved(struct hm_buf *out, struct hm_bytes value)
{
    struct hm_vacant_vhost vacant;
    if (hm_view_read_reserved(value, &vacant)) {
        hm_buf_printf(out, " is reserved for service %s, which no longer announces it",
                      vacant.service.text);
    }
}

/* Appends a change of a join token. The key is the token's id. */
static void put_token(struct hm_buf *out, const struct hm_change *change)
{
    HM_LOCAL(hm_arena, arena);
    struct hm_message message;
    hm_buf_printf(out, "%s %.*s", change->scope.text, HM_TEXT(change->key));
    if (!change->present) {
        hm_buf_append_text(out, " deleted");
    } else if (hm_message_decode_only(change->value, HM_MSG_token_record, &arena, &message) !=
               HM_OK) {
        hm_buf_printf(out, " has %zu bytes", change->value.size);
    } else if (message.token_record.revoked) {
        hm_buf_append_text(out, " is revoked");
    } else if (message.token_record.used) {
        hm_buf_printf(out, " used (%u in total)", message.token_record.used);
    } else {
        hm_buf_append_text(out, " created");
    }
}

static void put_name_list(struct hm_buf *out, const struct hm_change *change)
{
    struct hm_bytes names = hm_name_list_read(change->value).names;
    hm_buf_printf(out, "permits %.*s ", HM_TEXT(change->key));
    if (!change->present) {
        hm_buf_append_text(out, "deleted");
    } else if (names.size && hm_utf8_is_plain(names)) {
        hm_buf_printf(out, "allows %.*s", HM_TEXT(names));
    } else {
        hm_buf_append_text(out, "allows no name");
    }
}

/* Appends a change of scope permits: see core/state/authorization/authorization.h. */
static void put_authorization(struct hm_buf *out, const struct hm_change *change)
{
    HM_LOCAL(hm_arena, arena);
    struct hm_authorization authorization;
    if (hm_bytes_has_prefix(change->key, hm_bytes_of_text(HM_NAME_LISTS_PREFIX))) {
        put_name_list(out, change);
        return;
    }
    hm_buf_printf(out, "permits %.*s", (int)hm_min(change->key.size, 24u),
                  (const char *)change->key.data);
    if (!hm_authorization_read(&(struct hm_record){.value = change->value}, &arena,
                               &authorization)) {
        hm_buf_append_text(out, change->present ? " changed" : " deleted");
        return;
    }
    if (hm_bytes_has_prefix(change->key, hm_bytes_of_text("demoted/"))) {
        hm_buf_printf(out, " invalidates the earlier tokens of %s", authorization.name.text);
        return;
    }
    if (authorization.name.size) {
        hm_buf_printf(out, " of %s", authorization.name.text);
    }
    if (authorization.revoked) {
        hm_buf_append_text(out, " is revoked");
    } else if (authorization.roles_count) {
        hm_buf_append_text(out, " allows");
    }
    for (uint32_t i = 0; i < authorization.roles_count && !authorization.revoked; i++) {
        hm_buf_printf(out, "%c%s", i ? '+' : ' ', authorization.roles[i].name.text);
    }
}

/* Appends the new value of a record in a scope with declared rules. */
static void put_declared_value(const struct hm_event_hosts *hosts, struct hm_buf *out,
                               const struct hm_scope_rules *rules, const struct hm_change *change)
{
    HM_LOCAL(hm_buf, description);
    if (rules->describe) {
        rules->describe(change->key, change->value, &description);
    }
    if (description.size) {
        hm_buf_printf(out, " %.*s", HM_TEXT(description));
    } else {
        put_value(hosts, out, change->value);
    }
}

static void put_difference(struct hm_buf *out, const json_t *lines)
{
    for (size_t i = 0; i < json_array_size(lines); i++) {
        hm_buf_printf(out, "%s%s",
                      i ? "; " : " changed: ", json_string_value(json_array_get(lines, i)));
    }
}

static void put_departure(struct hm_buf *out, struct hm_bytes value)
{
    HM_LOCAL(hm_arena, arena);
    struct hm_departure departure;
    if (!hm_departure_read(&(struct hm_record){.value = value}, &arena, &departure)) {
        return;
    }
    if (departure.has_successor) {
        hm_buf_append_text(out, " has a successor");
    } else if (departure.is_dismissed) {
        hm_buf_append_text(out, " is dismissed");
    } else {
        hm_buf_append_text(out, hm_departure_is_missing(&departure) ? " is missing" : " has left");
    }
}

static bool is_grant_of_redirect(const struct hm_change *change)
{
    return hm_name_is(&change->scope, HM_SCOPE_VHOSTS) &&
           hm_text_is(change->value, HM_SITE_NO_SERVICE);
}

static void put_record(const struct hm_event_hosts *hosts, struct hm_buf *out,
                       const struct hm_change *change)
{
    struct hm_id id;
    const struct hm_scope_rules *rules = hm_scope_find_rules(hosts->control_sides, &change->scope);
    bool is_secret = rules ? rules->is_secret : hm_scope_role(&change->scope, NULL);
    if (hm_name_is(&change->scope, HM_SCOPE_TOKENS)) {
        put_token(out, change);
        return;
    }
    if (hm_name_is(&change->scope, HM_SCOPE_PERMITS)) {
        put_authorization(out, change);
        return;
    }
    hm_buf_printf(out, "%s ", change->scope.text);
    if (!is_secret && hm_id_parse((const char *)change->key.data, change->key.size, &id)) {
        hm_event_hosts_put_name(hosts, &id, out);
    } else {
        hm_buf_append(out, change->key.data, change->key.size);
    }
    json_auto_t *difference = hm_site_history_compare(&hosts->sites, change);
    if (!change->present) {
        hm_buf_append_text(out, " deleted");
    } else if (difference) {
        put_difference(out, difference);
    } else if (is_secret) {
        hm_buf_append_text(out, " changed");
    } else if (rules) {
        put_declared_value(hosts, out, rules, change);
    } else if (is_grant_of_redirect(change)) {
        hm_buf_append_text(out, " only redirects");
    } else if (hm_name_is(&change->scope, HM_SCOPE_VHOSTS)) {
        hm_buf_printf(out, " belongs to service %.*s", HM_TEXT(change->value));
    } else if (hm_name_is(&change->scope, HM_SCOPE_LOST_SERVICES)) {
        put_lost_service(out, change->value);
    } else if (hm_name_is(&change->scope, HM_SCOPE_DEPLOYED_SERVICES)) {
        hm_buf_append_text(out, " serves a declared site");
    } else if (hm_name_is(&change->scope, HM_SCOPE_EXPIRED_SERVICES) ||
               hm_name_is(&change->scope, HM_SCOPE_EXPIRED_SITES)) {
        hm_buf_append_text(out, " still has no host");
    } else if (hm_name_is(&change->scope, HM_SCOPE_DEPARTED)) {
        put_departure(out, change->value);
    } else if (hm_name_is(&change->scope, HM_SCOPE_RESERVED)) {
        put_reserved(out, change->value);
    } else {
        put_value(hosts, out, change->value);
    }
}

static void put_records(const struct hm_event_hosts *hosts, struct hm_buf *out,
                        const struct hm_records_changed *changed)
{
    uint32_t printed_count = hm_min(changed->changes_count, PRINTED_RECORDS_MAX);
    for (uint32_t i = 0; i < printed_count; i++) {
        hm_buf_append_text(out, i ? "; " : "");
        put_record(hosts, out, &changed->changes[i]);
    }
    if (changed->changes_count > printed_count) {
        hm_buf_printf(out, "; and %u more", changed->changes_count - printed_count);
    }
}

static void put_lite(const struct hm_event_hosts *hosts, struct hm_buf *out,
                     const struct hm_lite_kept *registration)
{
    hm_buf_printf(out, "%s at %s registered through ", registration->lite.name.text,
                  HM_ADDR_TEXT(&registration->lite.addr));
    hm_event_hosts_put_name(hosts, &registration->lite.lease_holder, out);
    put_changes(hosts, "; ", out);
}

static void put_user_event(struct hm_buf *out, const struct hm_user_event *event)
{
    hm_buf_append(out, event->name.data, event->name.size);
    if (event->data.size) {
        hm_buf_append_text(out, ": ");
        hm_buf_append(out, event->data.data, event->data.size);
    }
}

void hm_show_event_text(const struct hm_event_hosts *hosts, const struct hm_message *body,
                        struct hm_buf *out)
{
    switch (body->kind) {
    case HM_MSG_member_joined:
    case HM_MSG_member_changed:
    case HM_MSG_member_left:
    case HM_MSG_member_failed:
    case HM_MSG_member_stopped:
        put_member(out, hm_event_member(body));
        break;
    case HM_MSG_member_started:
        hm_buf_append_text(out, body->member_started.name.text);
        break;
    case HM_MSG_epoch_raised:
        hm_buf_printf(out, "epoch %llu", (unsigned long long)body->epoch_raised.epoch);
        break;
    case HM_MSG_record_changed:
        put_record(hosts, out, &body->record_changed.change);
        break;
    case HM_MSG_records_changed:
        put_records(hosts, out, &body->records_changed);
        break;
    case HM_MSG_host_changed:
        put_host_event(hosts, &body->host_changed.state.host,
                       " has published its unchanged services", out);
        break;
    case HM_MSG_host_removed:
        put_host_event(hosts, &body->host_removed.host, "", out);
        break;
    case HM_MSG_lite_kept:
        put_lite(hosts, out, &body->lite_kept);
        break;
    case HM_MSG_lite_gone:
        hm_buf_printf(out, "%s %s", body->lite_gone.name.text,
                      body->lite_gone.expired ? "timed out" : "withdrew");
        put_changes(hosts, "; ", out);
        break;
    case HM_MSG_user_event:
        put_user_event(out, &body->user_event);
        break;
    default:
        put_message(hosts, out, body);
        break;
    }
    hm_utf8_make_plain(out->data, out->size);
}

/* ---- details: the facts of the sentence, for the web UI ---- */

static json_t *make_plain_string(struct hm_bytes text)
{
    HM_LOCAL(hm_buf, plain);
    hm_buf_set(&plain, text);
    hm_utf8_make_plain(plain.data, plain.size);
    return hm_json_text(hm_buf_view(&plain));
}

static json_t *make_plain_strings(const json_t *texts)
{
    json_t *plain = json_array();
    for (size_t i = 0; i < json_array_size(texts); i++) {
        const char *text = json_string_value(json_array_get(texts, i));
        json_array_append_new(plain, make_plain_string(hm_bytes_of_text(text)));
    }
    return plain;
}

static json_t *make_member_details(const struct hm_member *member)
{
    json_t *roles = json_array();
    HM_EACH(member->roles, member->roles_count, role) {
        json_array_append_new(roles, hm_json_name(&role->name));
    }
    return json_pack("{s:s, s:o}", "addr", HM_ADDR_TEXT(&member->addr), "roles", roles);
}

/* Returns NULL if the host's configuration cannot be decoded. */
static json_t *make_host_details(const struct hm_host_state *state)
{
    HM_LOCAL(hm_arena, arena);
    HM_LOCAL(hm_buf, key);
    struct hm_message config;
    if (hm_message_decode_only(state->config, HM_MSG_host_config, &arena, &config) != HM_OK) {
        return NULL;
    }
    json_t *services = json_object();
    HM_EACH(config.host_config.services, config.host_config.services_count, service) {
        hm_buf_clear(&key);
        hm_buf_printf(&key, "%s:%u", service->name.text, service->port);
        hm_utf8_make_plain(key.data, key.size);
        const char *condition = hm_condition_name(hm_condition_of(service, false, false));
        json_object_set_new(services, hm_buf_text(&key), json_string(condition));
    }
    return json_pack("{s:o}", "services", services);
}

static bool is_revoked_token(const struct hm_change *change)
{
    HM_LOCAL(hm_arena, arena);
    struct hm_message message;
    return hm_name_is(&change->scope, HM_SCOPE_TOKENS) &&
           hm_message_decode_only(change->value, HM_MSG_token_record, &arena, &message) == HM_OK &&
           message.token_record.revoked;
}

static json_t *make_record_details(const struct hm_event_hosts *hosts,
                                   const struct hm_change *change)
{
    json_t *record = json_pack("{s:o, s:o}", "scope", hm_json_name(&change->scope), "key",
                               make_plain_string(change->key));
    const struct hm_scope_rules *rules = hm_scope_find_rules(hosts->control_sides, &change->scope);
    if (!change->present) {
        json_object_set_new(record, "deleted", json_true());
    } else if (is_revoked_token(change)) {
        json_object_set_new(record, "revoked", json_true());
    } else if (is_grant_of_redirect(change)) {
        json_object_set_new(record, "service", json_string(""));
    } else if (hm_name_is(&change->scope, HM_SCOPE_VHOSTS)) {
        json_object_set_new(record, "service", make_plain_string(change->value));
    } else if (rules && rules->describe && !rules->is_secret) {
        HM_LOCAL(hm_buf, description);
        rules->describe(change->key, change->value, &description);
        json_object_set_new(record, "description", make_plain_string(hm_buf_view(&description)));
    }
    json_auto_t *difference = hm_site_history_compare(&hosts->sites, change);
    if (difference) {
        json_object_set_new(record, "difference", make_plain_strings(difference));
    }
    return record;
}

static json_t *make_records_details(const struct hm_event_hosts *hosts,
                                    const struct hm_change *changes, uint32_t count)
{
    json_t *records = json_array();
    for (uint32_t i = 0; i < count && i < PRINTED_RECORDS_MAX; i++) {
        json_array_append_new(records, make_record_details(hosts, &changes[i]));
    }
    json_t *details = json_pack("{s:o}", "records", records);
    if (count > PRINTED_RECORDS_MAX) {
        json_object_set_new(details, "omitted_records", json_integer(count - PRINTED_RECORDS_MAX));
    }
    return details;
}

/* Returns NULL if the event has no details. */
static json_t *make_details(const struct hm_event_hosts *hosts, const struct hm_message *body)
{
    switch (body->kind) {
    case HM_MSG_member_joined:
    case HM_MSG_member_changed:
    case HM_MSG_member_left:
    case HM_MSG_member_failed:
    case HM_MSG_member_stopped:
        return make_member_details(hm_event_member(body));
    case HM_MSG_epoch_raised:
        return json_pack("{s:I}", "epoch", (json_int_t)body->epoch_raised.epoch);
    case HM_MSG_record_changed:
        return make_records_details(hosts, &body->record_changed.change, 1);
    case HM_MSG_records_changed:
        return make_records_details(hosts, body->records_changed.changes,
                                    body->records_changed.changes_count);
    case HM_MSG_host_changed:
        return make_host_details(&body->host_changed.state);
    case HM_MSG_lite_kept:
        return make_host_details(&body->lite_kept.state);
    case HM_MSG_lite_gone:
        return json_pack("{s:b}", "expired", body->lite_gone.expired);
    default:
        return NULL;
    }
}

json_t *hm_show_event(const struct hm_event_hosts *hosts, const struct hm_event *event,
                      const struct hm_message *body)
{
    HM_LOCAL(hm_buf, text);
    const struct hm_name *host = hm_event_hosts_subject(hosts, event, body);
    HM_LOCAL(hm_buf, summary);
    hm_message_print(&text, body);
    hm_show_event_text(hosts, body, &summary);
    json_t *object =
        json_pack("{s:I, s:I, s:s, s:o, s:o, s:s}", "index", (json_int_t)event->index, "epoch",
                  (json_int_t)event->epoch, "time", HM_TIME_TEXT(event->time_ms), "origin",
                  hm_json_id(&event->origin), "host", host ? hm_json_name(host) : json_null(),
                  "kind", hm_message_name(body->kind));
    if (body->kind == HM_MSG_user_event) {
        json_object_set_new(object, "name", hm_json_text(body->user_event.name));
        hm_json_set_data(object, body->user_event.data);
    }
    json_object_set_new(object, "summary", hm_json_text(hm_buf_view(&summary)));
    json_object_set_new(object, "text", hm_json_text(hm_buf_view(&text)));
    json_t *details = make_details(hosts, body);
    if (hosts->changes) {
        details = details ? details : json_object();
        json_object_set(details, "changes", hosts->changes);
    }
    json_object_set_new(object, "details", details); /* NULL sets nothing */
    return object;
}
