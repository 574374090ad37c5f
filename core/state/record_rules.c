/* The rules for requests that change host configs, write records and emit user events. */
#include "core/service/host_config.h"
#include "core/service/service_rules.h"
#include "core/state/authorization/name_list_rules.h"
#include "core/state/outages/outage_records.h"
#include "core/state/outages/outage_rules.h"
#include "core/state/outages/standby_rules.h"
#include "core/state/sites/declared_sites.h"
#include "core/state/sites/obsolete_rules.h"
#include "core/state/state_internal.h"
#include "core/state/view/scopes.h"

#include <stdio.h>

/* Write requests cannot add records beyond this number. The rest of HM_RECORDS_MAX is reserved
 * for virtual hosts, members and hosts. */
#define WRITTEN_RECORDS_MAX (HM_RECORDS_MAX / 2)

/* Maximum number of scopes that write requests may create. Eight are reserved for the core. */
#define SCOPES_WRITTEN_MAX (HM_SCOPES_MAX - 8u)
/* Scopes are never deleted, so undeclared scopes must leave space for the declared scopes. */
#define SCOPES_UNDECLARED_MAX (HM_SCOPES_MAX - 48u)
/* Bulk scopes may grow until all records together reach this size, which is half of the snapshot
 * limit. The other half is reserved for essential data, such as the hosts. */
#define BULK_GROW_BYTES_MAX (HM_WIRE_STORED_BYTES_MAX / 2)
/* Limit for the bytes of all records and claims. The rest of a snapshot is for
 * members, events and sessions. */
#define RECORDS_GROW_BYTES_MAX (HM_WIRE_STORED_BYTES_MAX / 4 * 3)
/* Memory limit for the decoded configs of all hosts, which every consumer holds. */
#define HOSTS_COST_BYTES_MAX (512u << 20)

/* Returns true, with the refusal in `out`, if adding `added` bytes and freeing `freed` bytes
 * would exceed the size limit of the records. */
static bool refuses_growth(const struct hm_state *state, size_t added, size_t freed,
                           struct hm_outcome *out)
{
    bool refuses =
        added > freed &&
        state->view.records.bytes + state->claims.bytes + added - freed > RECORDS_GROW_BYTES_MAX;
    if (refuses) {
        hm_state_refuse(out, HM_FULL,
                        "the cluster's records would exceed the limit of %u MiB: run `hivemind "
                        "events` to see which nodes write them",
                        RECORDS_GROW_BYTES_MAX >> 20);
    }
    return refuses;
}

bool hm_state_refuses_config(const struct hm_state *state, const struct hm_host_state *next,
                             struct hm_bytes committed, const struct hm_claim *claims,
                             uint32_t count, struct hm_outcome *out)
{
    HM_LOCAL(hm_buf, why);
    if (hm_service_rules_reject(next->config, &why)) {
        hm_state_refuse(out, HM_BAD_ARGUMENT, "%s", hm_buf_text(&why));
        return true;
    }
    uint32_t held_count;
    const struct hm_claim *held = hm_claims_of(&state->claims, &next->host, &held_count);
    size_t added = hm_host_config_cost(next->config);
    size_t freed = hm_host_config_cost(committed);
    if (added > freed && state->view.records.hosts_cost + added - freed > HOSTS_COST_BYTES_MAX) {
        hm_state_refuse(out, HM_FULL,
                        "the services of all hosts would exceed the memory limit of %u MiB: run "
                        "`hivemind events` to see which hosts announce them",
                        HOSTS_COST_BYTES_MAX >> 20);
        return true;
    }
    return refuses_growth(state, next->config.size + hm_claims_bytes(claims, count),
                          committed.size + hm_claims_bytes(held, held_count), out);
}

void hm_decide_host(struct hm_state *state, const struct hm_request_host *request,
                    struct hm_outcome *out)
{
    HM_LOCAL(hm_arena, arena);
    struct hm_host_state known = {0};
    const struct hm_claim *claims = request->claims;
    uint32_t count = hm_state_limit_claims(state, &claims, request->claims_count, &arena);
    const char *key = HM_ID_TEXT(&request->state.host);
    const struct hm_member *member = hm_members_find(&state->view.members, &request->state.host);
    if (count < request->claims_count) {
        snprintf(out->reason, sizeof out->reason,
                 "a host can have at most %u virtual hosts; only the first %u are granted",
                 HM_STATE_CLAIMS_MAX, HM_STATE_CLAIMS_MAX);
    }
    if (!member) {
        hm_state_refuse(out, HM_REMOVED, "host %s is not a member", key);
    } else if (hm_view_host(&state->view, &request->state.host, &arena, &known) &&
               !hm_version_is_newer(&request->state.version, &known.version)) {
        /* This version or a newer one is committed already: no event. */
        out->index =
            hm_records_of_host(&state->view.records, HM_SCOPE_HOSTS, &request->state.host)->index;
        hm_state_explain_refused(state, &request->state.host, claims, count, out);
    } else if (!hm_state_refuses_names(state, (struct hm_announcer){&member->id, &member->name},
                                       &request->state.config, claims, count, out) &&
               !hm_state_refuses_config(state, &request->state, known.config, claims, count, out)) {
        /* Copied, because the record is about to be replaced. */
        struct hm_bytes before = hm_arena_copy(&arena, known.config);
        hm_standby_rules_replace_config(state, &member->id, &member->name, request->state.config,
                                        out);
        hm_state_emit(state, &HM_MSG(host_changed, .state = request->state), out);
        uint64_t index = out->index;
        hm_state_change_claims(state,
                               (struct hm_claims_change){.host = &request->state.host,
                                                         .before = before,
                                                         .after = request->state.config,
                                                         .claims = claims,
                                                         .count = count},
                               out);
        hm_outage_rules_apply_config(state, &member->id, out);
        out->index = index;
    }
    hm_state_attach_name_list(state, &request->state.host, out);
}

static bool conditions_hold(const struct hm_state *state, const struct hm_request_write *request,
                            struct hm_outcome *out)
{
    HM_EACH(request->conditions, request->conditions_count, condition) {
        const struct hm_record *record =
            hm_records_find(&state->view.records, &condition->scope, condition->key);
        uint64_t index = record ? record->index : 0;
        if (index != condition->index) {
            hm_state_refuse(out, HM_CONFLICT, "%s %.*s was changed concurrently (log index %llu)",
                            condition->scope.text, HM_TEXT(condition->key),
                            (unsigned long long)index);
            return false;
        }
    }
    return true;
}

static bool is_core_scope(const struct hm_name *scope)
{
    static const char *const scopes[] = {HM_SCOPE_HOST_ADDRESSES,
                                         HM_SCOPE_RESERVED,
                                         HM_SCOPE_TOKENS,
                                         HM_SCOPE_HOSTS,
                                         HM_SCOPE_VHOSTS,
                                         HM_SCOPE_CONSUMERS,
                                         HM_SCOPE_LITES,
                                         HM_SCOPE_BRAKED,
                                         HM_SCOPE_PERMITS,
                                         HM_SCOPE_LOST_SERVICES,
                                         HM_SCOPE_DISMISSED_SITES,
                                         HM_SCOPE_SITES,
                                         HM_SCOPE_SITE_USES,
                                         HM_SCOPE_DEPLOYED_SERVICES,
                                         HM_SCOPE_EXPIRED_SERVICES,
                                         HM_SCOPE_EXPIRED_SITES,
                                         HM_SCOPE_DEPARTED,
                                         HM_SCOPE_INSTANCE_REMOVALS};
    return HM_FIND(scopes, HM_COUNT(scopes), name, hm_name_is(scope, *name)) != NULL;
}

/* Returns true if a request_write may make this change. The core's scopes change only through
 * dedicated requests. */
static bool may_write(const struct hm_change *change, struct hm_outcome *out)
{
    if (is_core_scope(&change->scope) || hm_scope_has_obsolete_rules(&change->scope) ||
        change->scope.size == 0) {
        hm_state_refuse(out, HM_DENIED, "scope '%s' cannot be written directly",
                        change->scope.text);
        return false;
    }
    return true;
}

/* Returns true if change `i` is the request's first change in a scope that does not exist yet. */
static bool opens_scope(const struct hm_state *state, const struct hm_request_write *request,
                        uint32_t i)
{
    const struct hm_name *scope = &request->changes[i].scope;
    return !HM_FIND(request->changes, i, before, hm_name_equal(&before->scope, scope)) &&
           !hm_records_has_scope(&state->view.records, scope);
}

/* Returns true if a later change in the request affects the same record. */
static bool is_changed_later(const struct hm_request_write *request, const struct hm_change *change)
{
    const struct hm_change *end = request->changes + request->changes_count;
    return HM_FIND(change + 1, (size_t)(end - change - 1), later,
                   hm_name_equal(&later->scope, &change->scope) &&
                       hm_bytes_equal(later->key, change->key));
}

static bool has_room_for(const struct hm_state *state, const struct hm_request_write *request,
                         struct hm_outcome *out)
{
    const struct hm_records *records = &state->view.records;
    size_t count = records->count;
    count += HM_SUM(request->changes, request->changes_count, change,
                    change->present && !hm_records_find(records, &change->scope, change->key));
    if (count > WRITTEN_RECORDS_MAX) {
        count -= HM_SUM(request->changes, request->changes_count, change,
                        !change->present && !is_changed_later(request, change) &&
                            hm_records_find(records, &change->scope, change->key));
    }
    if (count > records->count && count > WRITTEN_RECORDS_MAX) {
        hm_state_refuse(out, HM_FULL,
                        "limit reached: there are already %zu records, and the limit is %u",
                        records->count, WRITTEN_RECORDS_MAX);
        return false;
    }
    return true;
}

/* Returns the limits that the leader stamped into the request for this scope. All fields are zero
 * if there are none. */
static struct hm_scope_limit limit_of(const struct hm_request_write *request,
                                      const struct hm_name *scope)
{
    const struct hm_scope_limit *limit =
        HM_FIND(request->limits, request->limits_count, one, hm_name_equal(&one->scope, scope));
    return limit ? *limit : (struct hm_scope_limit){0};
}

/* Returns true if every scope stays within its record limit. Writers check these limits too, but
 * a writer may be compromised. */
static bool has_room_in_scopes(const struct hm_state *state, const struct hm_request_write *request,
                               struct hm_outcome *out)
{
    const struct hm_records *records = &state->view.records;
    for (uint32_t i = 0; i < request->changes_count; i++) {
        const struct hm_change *change = &request->changes[i];
        struct hm_scope_limit limit = limit_of(request, &change->scope);
        size_t max_records = limit.records_max;
        if (!max_records || !change->present ||
            hm_records_find(records, &change->scope, change->key)) {
            continue;
        }
        struct hm_range range = hm_records_range(records, change->scope.text);
        size_t written = HM_SUM(request->changes, i + 1, one,
                                one->present && hm_name_equal(&one->scope, &change->scope));
        if (range.end - range.first + written > max_records) {
            hm_state_refuse(out, HM_FULL,
                            "limit reached: the cluster can store at most %zu records of %s (%s)",
                            max_records, change->scope.text,
                            limit.is_undeclared ? "install its module on the control nodes"
                                                : "see `hivemind help limits`");
            return false;
        }
    }
    return true;
}

static bool has_room_for_bytes(const struct hm_state *state, const struct hm_request_write *request,
                               struct hm_outcome *out)
{
    const struct hm_records *records = &state->view.records;
    struct growth {
        size_t added;
        size_t freed;
    } bulk = {0}, others = {0};
    const char *bulk_scope = "";
    HM_EACH(request->changes, request->changes_count, change) {
        bool is_bulk = limit_of(request, &change->scope).is_bulk;
        if (is_bulk) {
            bulk_scope = change->scope.text;
        }
        if (!is_changed_later(request, change)) {
            const struct hm_record *old = hm_records_find(records, &change->scope, change->key);
            struct growth *growth = is_bulk ? &bulk : &others;
            if (change->present) {
                growth->added += change->key.size + change->value.size;
            }
            if (old) {
                growth->freed += old->key.size + old->value.size;
            }
        }
    }
    if (bulk.added > bulk.freed && records->bytes + bulk.added - bulk.freed > BULK_GROW_BYTES_MAX) {
        hm_state_refuse(out, HM_FULL,
                        "the cluster's records would exceed the limit of %u MiB: remove records "
                        "of %s first (see `hivemind help limits`)",
                        BULK_GROW_BYTES_MAX >> 20, bulk_scope);
        return false;
    }
    return !refuses_growth(state, others.added, others.freed, out);
}

/* Returns true if an earlier change in the request writes the record of change `i`. */
static bool writes_before(const struct hm_request_write *request, uint32_t i)
{
    const struct hm_change *change = &request->changes[i];
    return HM_FIND(request->changes, i, before,
                   before->present && hm_name_equal(&before->scope, &change->scope) &&
                       hm_bytes_equal(before->key, change->key)) != NULL;
}

/* Emits all changes as one event, omitting deletions of records that do not exist. Returns true
 * if vhosts_allow changed, so that more virtual hosts may now be allowed. */
static bool emit_write(struct hm_state *state, const struct hm_request_write *request,
                       struct hm_outcome *out)
{
    HM_AUTO_FREE struct hm_change *changes = hm_alloc(request->changes_count, sizeof *changes);
    uint32_t count = 0;
    bool widens = false;
    for (uint32_t i = 0; i < request->changes_count; i++) {
        const struct hm_change *change = &request->changes[i];
        if (change->present || hm_records_find(&state->view.records, &change->scope, change->key) ||
            writes_before(request, i)) {
            changes[count++] = *change;
            widens = widens || hm_name_is(&change->scope, HM_SCOPE_VHOSTS_ALLOW);
        }
    }
    hm_state_emit_changes(state, changes, count, out);
    return widens;
}

void hm_decide_write(struct hm_state *state, const struct hm_request_write *request,
                     struct hm_outcome *out)
{
    if (!conditions_hold(state, request, out) || !has_room_for(state, request, out) ||
        !has_room_for_bytes(state, request, out) || (!has_room_in_scopes(state, request, out))) {
        return;
    }
    size_t scopes = state->view.records.scope_count;
    for (uint32_t i = 0; i < request->changes_count; i++) {
        if (!may_write(&request->changes[i], out)) {
            return;
        }
        scopes += opens_scope(state, request, i);
        const struct hm_name *scope = &request->changes[i].scope;
        bool is_declared = hm_scope_role(scope, NULL) && !limit_of(request, scope).is_undeclared;
        if (opens_scope(state, request, i) &&
            scopes > (is_declared ? SCOPES_WRITTEN_MAX : SCOPES_UNDECLARED_MAX)) {
            hm_state_refuse(out, HM_FULL, "limit reached: there are already %zu scopes",
                            state->view.records.scope_count);
            return;
        }
    }
    if (emit_write(state, request, out)) {
        uint64_t index = out->index;
        hm_state_grant_waiting(state, out);
        out->index = index;
    }
}

/* ---- user events ---- */

static bool is_printable(struct hm_bytes text)
{
    return !HM_FIND(text.data, text.size, character, *character < ' ' || *character == 0x7f);
}

static bool is_reserved_event(struct hm_bytes name)
{
    return hm_text_is(name, HM_KEYS_EVENT) || hm_text_is(name, HM_NAMES_EVENT);
}

void hm_decide_emit(struct hm_state *state, const struct hm_request_emit *request,
                    struct hm_outcome *out)
{
    const struct hm_member *origin = hm_members_find(&state->view.members, &state->origin);
    if (!origin) {
        hm_state_refuse(out, HM_REMOVED, "only a cluster member can emit events");
    } else if (request->name.size == 0 || request->name.size > HM_USER_EVENT_NAME_BYTES_MAX) {
        hm_state_refuse(out, HM_BAD_ARGUMENT,
                        "an event name must be 1 to %u bytes long, but this name has %zu",
                        HM_USER_EVENT_NAME_BYTES_MAX, request->name.size);
    } else if (!is_printable(request->name)) {
        hm_state_refuse(out, HM_BAD_ARGUMENT, "an event name must not contain control characters");
    } else if (is_reserved_event(request->name)) {
        hm_state_refuse(out, HM_DENIED, "the event name %.*s is reserved: choose another name",
                        HM_TEXT(request->name));
    } else if (request->data.size > HM_USER_EVENT_DATA_BYTES_MAX) {
        hm_state_refuse(out, HM_TOO_LARGE,
                        "event data is limited to %u bytes, but this event has %zu; emit a "
                        "reference to the data instead",
                        HM_USER_EVENT_DATA_BYTES_MAX, request->data.size);
    } else if (hm_text_is(request->name, HM_FORGET_EVENT)) {
        hm_decide_forget(state, origin, request, out);
    } else {
        hm_state_emit(state, &HM_MSG(user_event, .name = request->name, .data = request->data),
                      out);
    }
}
