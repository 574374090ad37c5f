#include "core/state/membership/departure_rules.h"

#include "core/state/authorization/name_lists.h"
#include "core/state/change_batch.h"
#include "core/state/membership/feature_hold.h"
#include "core/state/state_internal.h"
#include "core/wire/limits.h"

#include <string.h>

#define HM_DEPARTURE_CONFIG_BYTES_MAX 4096u /* further services are not recorded */

/* ---- records ---- */

/* Emits nothing if the record is up to date. */
static void put_departure(struct hm_state *state, const struct hm_departure *departure,
                          struct hm_outcome *out)
{
    uint64_t index = out->index;
    hm_state_update_record(state, HM_SCOPE_DEPARTED, hm_bytes_of_text(HM_ID_TEXT(&departure->id)),
                           &HM_MSG(departure_record, .departure = *departure), out);
    out->index = index;
}

static void delete_departure(struct hm_state *state, const struct hm_id *id, struct hm_outcome *out)
{
    if (hm_records_of_host(&state->view.records, HM_SCOPE_DEPARTED, id)) {
        uint64_t index = out->index;
        hm_state_emit_record(state, HM_SCOPE_DEPARTED, hm_bytes_of_text(HM_ID_TEXT(id)), NULL, out);
        out->index = index;
    }
}

/* Lists the departures with this name in `arena`, and returns their number. Each item is valid
 * until its own record changes. */
static size_t find_namesakes(const struct hm_state *state, const struct hm_name *name,
                             struct hm_arena *arena, struct hm_departure **out)
{
    struct hm_bytes *keys;
    size_t key_count =
        hm_lookups_find(state, HM_SCOPE_DEPARTED, hm_name_lower(name).text, arena, &keys);
    size_t count = 0;
    *out = hm_arena_alloc(arena, key_count, sizeof **out);
    HM_EACH(keys, key_count, key) {
        const struct hm_record *record =
            hm_records_of(&state->view.records, HM_SCOPE_DEPARTED, *key);
        if (hm_departure_read(record, arena, &(*out)[count])) {
            count++;
        }
    }
    return count;
}

/* ---- departures ---- */

/* Sets the config of a departure to as many services of `config` as fit, in `arena`. */
static void copy_services(struct hm_departure *departure, struct hm_bytes config,
                          struct hm_arena *arena)
{
    struct hm_host_config host;
    if (!hm_shares_read_config(config, arena, &host) || host.services_count == 0) {
        return;
    }
    HM_LOCAL(hm_buf, encoded);
    struct hm_message copy =
        HM_MSG(host_config, .services = host.services, .services_count = host.services_count);
    hm_message_encode(&encoded, &copy);
    while (encoded.size > HM_DEPARTURE_CONFIG_BYTES_MAX) {
        departure->is_config_partial = true;
        copy.host_config.services_count = copy.host_config.services_count * 3 / 4;
        hm_buf_clear(&encoded);
        hm_message_encode(&encoded, &copy);
    }
    departure->config = hm_arena_copy(arena, hm_buf_view(&encoded));
}

/* A name keeps only its latest record and the records of its control nodes, which may be voters. */
static void add_departure(struct hm_state *state, struct hm_departure departure,
                          struct hm_bytes config, struct hm_outcome *out)
{
    HM_LOCAL(hm_arena, arena);
    struct hm_departure *namesakes;
    size_t count = find_namesakes(state, &departure.name, &arena, &namesakes);
    copy_services(&departure, config, &arena);
    put_departure(state, &departure, out);
    HM_EACH(namesakes, count, namesake) {
        if (!hm_id_equal(&namesake->id, &departure.id) &&
            !hm_departure_has_role(namesake, "control")) {
            delete_departure(state, &namesake->id, out);
        }
    }
}

static void add_current_departure(struct hm_state *state, struct hm_departure departure,
                                  struct hm_outcome *out)
{
    HM_LOCAL(hm_arena, arena);
    struct hm_host_state host = {0};
    (void)hm_view_host(&state->view, &departure.id, &arena, &host);
    departure.time_ms = state->time_ms;
    departure.index = state->view.index;
    add_departure(state, departure, host.config, out);
}

static struct hm_departure describe_member(const struct hm_member *member,
                                           enum hm_removal_reason reason)
{
    return (struct hm_departure){.id = member->id,
                                 .name = member->name,
                                 .addr = member->addr,
                                 .roles = member->roles,
                                 .roles_count = member->roles_count,
                                 .feature = hm_member_supported_level(member),
                                 .reason = (uint8_t)reason};
}

void hm_departure_rules_remove_member(struct hm_state *state, const struct hm_member *member,
                                      enum hm_removal_reason reason, struct hm_outcome *out)
{
    add_current_departure(state, describe_member(member, reason), out);
}

void hm_departure_rules_expire_lite(struct hm_state *state, const struct hm_lite *lite,
                                    struct hm_outcome *out)
{
    const struct hm_departure departure = {
        .id = lite->id, .name = lite->name, .addr = lite->addr, .reason = HM_REMOVAL_FAILED};
    add_current_departure(state, departure, out);
}

/* ---- marks ---- */

void hm_departure_rules_admit(struct hm_state *state, const struct hm_id *id,
                              const struct hm_name *name, struct hm_outcome *out)
{
    HM_LOCAL(hm_arena, arena);
    struct hm_departure *namesakes;
    delete_departure(state, id, out);
    size_t count = find_namesakes(state, name, &arena, &namesakes);
    HM_EACH(namesakes, count, namesake) {
        namesake->has_successor = true;
        put_departure(state, namesake, out);
    }
}

void hm_departure_rules_dismiss(struct hm_state *state, const struct hm_name *name,
                                struct hm_outcome *out)
{
    const struct hm_name nodes[] = {*name, hm_authorization_nginx_of(name)};
    HM_EACH(nodes, HM_COUNT(nodes), node) {
        HM_LOCAL(hm_arena, arena);
        struct hm_departure *namesakes;
        size_t count = find_namesakes(state, node, &arena, &namesakes);
        HM_EACH(namesakes, count, namesake) {
            if (hm_departure_is_missing(namesake)) {
                namesake->is_dismissed = true;
                put_departure(state, namesake, out);
            }
        }
    }
}

void hm_departure_rules_lose_name_list(struct hm_state *state, const struct hm_name *name,
                                       struct hm_outcome *out)
{
    HM_LOCAL(hm_arena, arena);
    struct hm_departure *namesakes;
    size_t count = find_namesakes(state, name, &arena, &namesakes);
    HM_EACH(namesakes, count, namesake) {
        namesake->has_lost_name_list = true;
        put_departure(state, namesake, out);
    }
}

/* ---- the limit ---- */

/* The records are evicted in this order. */
enum eviction_rank { RANK_SETTLED, RANK_PLAIN_HOST, RANK_OTHER_ROLE, RANK_CONTROL, RANK_COUNT };

static enum eviction_rank rank_departure(const struct hm_departure *departure)
{
    if (hm_departure_has_role(departure, "control")) {
        return RANK_CONTROL;
    }
    if (!hm_departure_is_missing(departure)) {
        return RANK_SETTLED;
    }
    return hm_departure_is_plain_host(departure) ? RANK_PLAIN_HOST : RANK_OTHER_ROLE;
}

void hm_departure_rules_trim(struct hm_state *state, struct hm_outcome *out)
{
    struct hm_range all = hm_records_range(&state->view.records, HM_SCOPE_DEPARTED);
    if (all.end - all.first <= HM_DEPARTURES_MAX) {
        return;
    }
    HM_LOCAL(hm_arena, arena);
    struct hm_departure *departures;
    size_t count = hm_departures_list(&state->view.records, &arena, &departures);
    HM_LOCAL(hm_change_batch, evictions);
    for (enum eviction_rank rank = 0; rank < RANK_COUNT; rank++) {
        for (size_t i = 0; i < count && count - evictions.count > HM_DEPARTURES_MAX; i++) {
            if (rank_departure(&departures[i]) == rank) {
                hm_change_batch_delete(
                    &evictions,
                    hm_records_of_host(&state->view.records, HM_SCOPE_DEPARTED, &departures[i].id));
            }
        }
    }
    hm_change_batch_emit(state, &evictions, out);
}

/* ---- a backup of release 1.3 ---- */

static struct hm_bytes find_last_config(const struct hm_state *state, const struct hm_id *id,
                                        struct hm_arena *arena)
{
    const struct hm_recent_failure *failure = HM_FIND(
        state->recent_failures, state->recent_failures_count, one, hm_id_equal(&one->id, id));
    struct hm_failed_host host = {0};
    if (failure) {
        (void)hm_shares_read_recent_failure(failure, arena, &host);
    }
    return host.state.config;
}

static void adopt_departure(struct hm_state *state, const struct hm_event *event,
                            struct hm_departure departure, struct hm_outcome *out)
{
    HM_LOCAL(hm_arena, arena);
    departure.time_ms = event->time_ms;
    departure.index = event->index;
    add_departure(state, departure, find_last_config(state, &departure.id, &arena), out);
}

/* The keys of these authorization records have the form KIND/NAME. */
static void adopt_authorization_change(struct hm_state *state, const struct hm_change *change,
                                       struct hm_outcome *out)
{
    HM_LOCAL(hm_arena, arena);
    struct hm_authorization machine;
    struct hm_name name;
    const char *key = (const char *)hm_arena_copy(&arena, change->key).data;
    const char *slash = strrchr(key, '/');
    if (!slash || !hm_name_set(&name, slash + 1, strlen(slash + 1))) {
        return;
    }
    if (change->present && hm_text_is(change->key, hm_authorization_path("revoked", &name).text)) {
        hm_departure_rules_dismiss(state, &name, out);
    } else if (!change->present && hm_text_is(change->key, hm_name_list_path(&name).text) &&
               !hm_authorization_of_name(&state->view, &name, &arena, &machine)) {
        hm_departure_rules_lose_name_list(state, &name, out);
    }
}

/* `is_recovery`: the event has the log time of an earlier recovery. */
static void adopt_event(struct hm_state *state, const struct hm_event *event,
                        const struct hm_message *body, bool is_recovery, struct hm_outcome *out)
{
    const struct hm_member *member = hm_event_member(body);
    struct hm_name name;
    switch ((int)body->kind) {
    case HM_MSG_member_joined:
        hm_departure_rules_admit(state, &member->id, &member->name, out);
        break;
    case HM_MSG_lite_kept:
        hm_departure_rules_admit(state, &body->lite_kept.lite.id, &body->lite_kept.lite.name, out);
        break;
    case HM_MSG_member_left:
        adopt_departure(state, event, describe_member(member, HM_REMOVAL_LEFT), out);
        break;
    case HM_MSG_member_stopped:
        adopt_departure(state, event, describe_member(member, HM_REMOVAL_STOPPED), out);
        break;
    case HM_MSG_member_failed:
        adopt_departure(
            state, event,
            describe_member(member, is_recovery ? HM_REMOVAL_EXCLUDED : HM_REMOVAL_FAILED), out);
        break;
    case HM_MSG_lite_gone:
        if (body->lite_gone.expired) {
            const struct hm_departure lite = {.id = body->lite_gone.id,
                                              .name = body->lite_gone.name,
                                              .reason = HM_REMOVAL_FAILED};
            adopt_departure(state, event, lite, out);
        }
        break;
    case HM_MSG_user_event:
        if (hm_text_is(body->user_event.name, HM_FORGET_EVENT) && body->user_event.data.size > 0 &&
            hm_name_set(&name, (const char *)body->user_event.data.data,
                        body->user_event.data.size)) {
            hm_departure_rules_dismiss(state, &name, out);
        }
        break;
    case HM_MSG_record_changed:
        if (hm_name_is(&body->record_changed.change.scope, HM_SCOPE_PERMITS)) {
            adopt_authorization_change(state, &body->record_changed.change, out);
        }
        break;
    default:
        break;
    }
}

void hm_departure_rules_adopt_events(struct hm_state *state, uint64_t last_index,
                                     struct hm_outcome *out)
{
    struct hm_range all = hm_records_range(&state->view.records, HM_SCOPE_DEPARTED);
    if (all.first != all.end || state->oldest > last_index) {
        return;
    }
    /* The events are copied, because each new event can displace a retained event. */
    HM_LOCAL(hm_arena, copies);
    size_t count = (size_t)(last_index + 1 - state->oldest);
    struct hm_event *events = hm_arena_alloc(&copies, count, sizeof *events);
    for (size_t i = 0; i < count; i++) {
        events[i] = *hm_state_event(state, state->oldest + i);
        events[i].body = hm_arena_copy(&copies, events[i].body);
    }
    const struct hm_event *recovery = NULL;
    HM_EACH(events, count, event) {
        HM_LOCAL(hm_arena, arena);
        struct hm_message body;
        if (hm_message_decode_first(event->body, &arena, &body) != HM_OK) {
            continue;
        }
        if (body.kind == HM_MSG_epoch_raised && body.epoch_raised.epoch > HM_EPOCH_FIRST) {
            recovery = event;
        }
        adopt_event(state, event, &body, recovery && recovery->time_ms == event->time_ms, out);
    }
}
