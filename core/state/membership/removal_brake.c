/* The removal brake, a protection against mass failures. If three or more hosts or lite clients
 * fail within seconds and have more than half of a service's instances, the cause may be the
 * network or the control plane. The members are still removed, but their instances stay in DNS
 * and nginx as suspect for the duration of the setting `removal_brake`
 * (modules/roles/control/control_settings.c). The instances of the hosts that failed before the
 * threshold was reached are restored. Everything that the brake holds is stored in records, so
 * snapshots include it. */
#include "core/state/membership/removal_brake.h"

#include "core/base/search.h"
#include "core/state/authorization/authorization.h"
#include "core/state/authorization/name_list_rules.h"
#include "core/state/membership/departure_rules.h"
#include "core/state/outages/outage_rules.h"
#include "core/state/outages/standby_rules.h"
#include "core/state/state_internal.h"

#define WINDOW_MS           10000u
#define HOSTS_MIN           3u
#define RECENT_FAILURES_MAX 4096u
/* Failed hosts are retained for a day, so that a backup made while a host is offline includes
 * its config (hm_state_failed_host_config). */
#define FAILED_HOST_RETENTION_MS (24u * 3600u * 1000u)
#define FAILED_HOSTS_BYTES_MAX   (4u << 20)
/* Limit for the events of one request; with those of the last removed member they stay below
 * HM_STATE_EVENTS_MAX. */
#define FAIL_EVENTS_MAX 2048u

/* ---- recently failed hosts ---- */

/* Sets the number of entries that are too old to count. The number decreases if a recovery has
 * moved the log time back. */
static void set_expired(struct hm_state *state, size_t count)
{
    for (size_t i = state->recent_failures_expired; i < count; i++) {
        hm_shares_remove_failure(state, &state->recent_failures[i].id);
    }
    for (size_t i = count; i < state->recent_failures_expired; i++) {
        hm_shares_add_failure(state, &state->recent_failures[i]);
    }
    state->recent_failures_expired = count;
}

/* Frees the first entries, which must not be counted in the shares. */
static void drop_first(struct hm_state *state, size_t count)
{
    for (size_t i = 0; i < count; i++) {
        hm_bytes_free(state->recent_failures[i].host);
    }
    HM_REMOVE(state->recent_failures, state->recent_failures_count, 0, count);
    state->recent_failures_expired -= hm_min(count, state->recent_failures_expired);
}

static void push_recent_failure(struct hm_state *state,
                                const struct hm_recent_failure *recent_failures)
{
    struct hm_recent_failure *added =
        &HM_APPEND(state->recent_failures, state->recent_failures_count);
    *added = *recent_failures;
    added->host = hm_bytes_copy(recent_failures->host);
}

void hm_state_set_recent_failures(struct hm_state *state,
                                  const struct hm_recent_failure *recent_failures, size_t count)
{
    drop_first(state, state->recent_failures_count);
    for (size_t i = 0; i < count; i++) {
        push_recent_failure(state, &recent_failures[i]);
    }
}

void hm_state_forget_recent_failure(struct hm_state *state, const struct hm_id *id)
{
    /* Only expired entries are missing from the shares. Searching all entries for each host of a
     * mass failure would take quadratic time. */
    size_t count = hm_shares_has_failure(state, id) ? state->recent_failures_count
                                                    : state->recent_failures_expired;
    for (size_t i = count; i > 0; i--) {
        if (hm_id_equal(&state->recent_failures[i - 1].id, id)) {
            hm_shares_remove_failure(state, id);
            hm_bytes_free(state->recent_failures[i - 1].host);
            HM_REMOVE(state->recent_failures, state->recent_failures_count, i - 1, 1);
            if (i <= state->recent_failures_expired) {
                state->recent_failures_expired--;
            }
        }
    }
}

static void forget_old(struct hm_state *state)
{
    size_t old = 0;
    while (old < state->recent_failures_count &&
           state->recent_failures[old].time_ms + WINDOW_MS <= state->time_ms) {
        old++;
    }
    set_expired(state, old);
    for (size_t bytes = 0; old > 0; old--) {
        const struct hm_recent_failure *last = &state->recent_failures[old - 1];
        bytes += last->host.size;
        if (last->time_ms + FAILED_HOST_RETENTION_MS <= state->time_ms ||
            bytes > FAILED_HOSTS_BYTES_MAX) {
            break;
        }
    }
    drop_first(state, old);
}

bool hm_state_failed_host_config(const struct hm_state *state, const struct hm_name *name,
                                 struct hm_arena *arena, struct hm_host_state *out)
{
    struct hm_failed_host host;
    for (size_t i = state->recent_failures_count; i > 0; i--) {
        if (hm_shares_read_recent_failure(&state->recent_failures[i - 1], arena, &host) &&
            hm_name_equal_nocase(&host.name, name) && hm_id_is_none(&host.lease_holder) &&
            !hm_authorization_is_revoked(&state->view, &state->recent_failures[i - 1].id)) {
            *out = host.state;
            return true;
        }
    }
    return false;
}

/* Decodes the committed config of a host. Returns false if the host has no services. */
static bool read_services(const struct hm_state *state, const struct hm_id *id,
                          struct hm_arena *arena, struct hm_host_state *out,
                          struct hm_host_config *config)
{
    return hm_view_host(&state->view, id, arena, out) &&
           hm_shares_read_config(out->config, arena, config) && config->services_count;
}

/* Returns true if the removal brake must hold a host that was just passed to note_recent_failure.
 * A host without services may still have the entry of an earlier failure. */
static bool must_hold(const struct hm_state *state, const struct hm_id *id)
{
    HM_LOCAL(hm_arena, arena);
    struct hm_host_state host;
    struct hm_host_config config;
    return hm_shares_has_lost_service(state, id) &&
           read_services(state, id, &arena, &host, &config);
}

/* Records a failed host, unless it has no services. The caller sets the identity fields of
 * `host`; this function adds the config and the claims. */
static void note_recent_failure(struct hm_state *state, const struct hm_id *id,
                                struct hm_failed_host *host)
{
    HM_LOCAL(hm_arena, arena);
    struct hm_host_config config;
    if (read_services(state, id, &arena, &host->state, &config)) {
        HM_LOCAL(hm_buf, bytes);
        host->claims = (struct hm_claim *)hm_claims_of(&state->claims, id, &host->claims_count);
        hm_message_encode(&bytes,
                          &(struct hm_message){.kind = HM_MSG_failed_host, .failed_host = *host});
        hm_state_forget_recent_failure(state, id);
        if (state->recent_failures_count == RECENT_FAILURES_MAX) {
            set_expired(state, hm_max(state->recent_failures_expired, RECENT_FAILURES_MAX / 4));
            drop_first(state, RECENT_FAILURES_MAX / 4);
        }
        push_recent_failure(state, &(struct hm_recent_failure){.id = *id,
                                                               .time_ms = state->time_ms,
                                                               .host = hm_buf_view(&bytes)});
        hm_shares_fail_host(state, id, &config);
    }
}

static void note_member(struct hm_state *state, const struct hm_id *id)
{
    const struct hm_member *member = hm_members_find(&state->view.members, id);
    if (member) {
        note_recent_failure(state, id,
                            &(struct hm_failed_host){.name = member->name, .addr = member->addr});
    }
}

void hm_removal_brake_order(const struct hm_state *state, struct hm_node_ref *gone, size_t count)
{
    if (state->recent_failures_count + count <= RECENT_FAILURES_MAX) {
        return;
    }
    HM_AUTO_FREE bool *is_held = hm_alloc(count, sizeof *is_held);
    hm_shares_predict_losses(state, gone, count, is_held);
    size_t first_held = 0;
    for (size_t i = 0; i < count; i++) {
        if (!is_held[i]) {
            struct hm_node_ref member = gone[i];
            gone[i] = gone[first_held];
            gone[first_held++] = member;
        }
    }
}

/* ---- holding and releasing hosts ---- */

static void mark_braked(struct hm_state *state, const struct hm_id *id,
                        const struct hm_braked *braked, struct hm_outcome *out)
{
    for (size_t i = state->recent_failures_count; i > 0; i--) { /* usually the last entry */
        if (hm_id_equal(&state->recent_failures[i - 1].id, id)) {
            state->recent_failures[i - 1].held = true;
            break;
        }
    }
    hm_state_put_record(state, HM_SCOPE_BRAKED, hm_bytes_of_text(HM_ID_TEXT(id)),
                        &(struct hm_message){.kind = HM_MSG_braked, .braked = *braked}, out);
}

static void unmark_braked(struct hm_state *state, const struct hm_id *id, struct hm_outcome *out)
{
    hm_state_emit_record(state, HM_SCOPE_BRAKED, hm_bytes_of_text(HM_ID_TEXT(id)), NULL, out);
}

static void release_host(struct hm_state *state, const struct hm_id *id, const struct hm_name *name,
                         struct hm_outcome *out)
{
    struct hm_lite lite;
    struct hm_message gone = HM_MSG(host_removed, .host = *id);
    if (hm_view_lite(&state->view, name, &lite) && hm_id_equal(&lite.id, id)) {
        gone = HM_MSG(lite_gone, .id = *id, .name = lite.name, .expired = true);
        hm_departure_rules_expire_lite(state, &lite, out);
    }
    hm_outage_rules_fail_host(state, id, name, out);
    hm_state_emit(state, &gone, out);
    unmark_braked(state, id, out);
    hm_state_change_claims(state, (struct hm_claims_change){.host = id, .failed = true}, out);
}

static void remove_one(struct hm_state *state, bool may_brake, const struct hm_id *id,
                       enum hm_removal_reason how, uint64_t until_ms, struct hm_outcome *out)
{
    const struct hm_member *member = hm_members_find(&state->view.members, id);
    bool held = may_brake && member && must_hold(state, id);
    if (held) {
        /* Mark the host first, so that it exists in every intermediate state. */
        mark_braked(
            state, id,
            &(struct hm_braked){.name = member->name, .addr = member->addr, .until_ms = until_ms},
            out);
    }
    hm_state_remove_member(state, id, how, held, out);
}

static bool is_gone(const struct hm_state *state, const struct hm_id *id)
{
    return !hm_members_find(&state->view.members, id) &&
           !hm_records_of_host(&state->view.records, HM_SCOPE_HOSTS, id);
}

static bool is_name_free(const struct hm_state *state, const struct hm_name *name)
{
    struct hm_lite lite;
    return !hm_members_find_name(&state->view.members, name) &&
           !hm_view_lite(&state->view, name, &lite);
}

static bool is_permitted(const struct hm_state *state, const struct hm_id *id,
                         const struct hm_failed_host *host)
{
    struct hm_lite lite = {.id = *id, .name = host->name, .key = host->key};
    struct hm_announcer announcer = {id, &host->name, !hm_id_is_none(&host->lease_holder)};
    struct hm_outcome refusal = {0};
    return !hm_authorization_is_revoked(&state->view, id) &&
           !(announcer.is_lite && hm_state_refuses_lite(state, &lite, &refusal)) &&
           !hm_state_refuses_names(state, announcer, &host->state.config, host->claims,
                                   host->claims_count, &refusal);
}

static void bring_one_back(struct hm_state *state, const struct hm_id *id,
                           const struct hm_failed_host *host, uint64_t until_ms,
                           struct hm_outcome *out)
{
    mark_braked(state, id,
                &(struct hm_braked){.name = host->name, .addr = host->addr, .until_ms = until_ms},
                out);
    hm_standby_rules_replace_config(state, id, &host->name, host->state.config, out);
    struct hm_message back = HM_MSG(host_changed, .state = host->state);
    if (!hm_id_is_none(&host->lease_holder)) {
        back = HM_MSG(lite_kept,
                      .lite = {.id = *id,
                               .name = host->name,
                               .addr = host->addr,
                               .lease_holder = host->lease_holder,
                               .key = host->key,
                               .lease_ms = host->lease_ms,
                               .joined = state->view.index + 1},
                      .state = host->state);
    }
    hm_state_emit(state, &back, out);
    hm_state_change_claims(
        state,
        (struct hm_claims_change){.host = id, .claims = host->claims, .count = host->claims_count},
        out);
    hm_outage_rules_apply_config(state, id, out);
    /* Do not return virtual host refusals to the node that reported the failure. */
    out->reason[0] = 0;
    out->data = (struct hm_bytes){0};
}

/* Restores the hosts that failed before the brake engaged. */
static void restore_failed_hosts(struct hm_state *state, uint64_t until_ms, struct hm_outcome *out)
{
    for (size_t i = state->recent_failures_expired;
         i < state->recent_failures_count && out->events < FAIL_EVENTS_MAX; i++) {
        HM_LOCAL(hm_arena, arena);
        struct hm_failed_host host;
        const struct hm_id *id = &state->recent_failures[i].id;
        /* The cheap conditions come first, because each request checks all recent failures. */
        if (hm_shares_has_lost_service(state, id) && is_gone(state, id) &&
            hm_shares_read_recent_failure(&state->recent_failures[i], &arena, &host) &&
            is_name_free(state, &host.name) && is_permitted(state, id, &host)) {
            bring_one_back(state, id, &host, until_ms, out);
        }
    }
}

/* Counts all listed members as failed, and removes one batch of them, or fewer if the request
 * reaches its event limit. The leader proposes the further batches separately, and the observers
 * report any remaining members again. */
void hm_decide_fail(struct hm_state *state, const struct hm_request_fail *request,
                    struct hm_outcome *out)
{
    uint64_t until_ms = state->time_ms + request->brake_ms;
    forget_old(state);
    for (uint32_t i = 0; i < request->nodes_count; i++) {
        note_member(state, &request->nodes[i].id);
    }
    bool may_brake = request->brake_ms &&
                     state->recent_failures_count - state->recent_failures_expired >= HOSTS_MIN;
    uint32_t count = hm_view_count_removals(&state->view, request->nodes, request->nodes_count);
    for (uint32_t i = 0; i < count && out->events < FAIL_EVENTS_MAX; i++) {
        enum hm_removal_reason how = i < request->stopped ? HM_REMOVAL_STOPPED : HM_REMOVAL_FAILED;
        remove_one(state, may_brake, &request->nodes[i].id, how, until_ms, out);
    }
    if (may_brake) {
        restore_failed_hosts(state, until_ms, out);
    }
}

bool hm_state_brake_lapse(struct hm_state *state, const struct hm_lite *lite, uint32_t brake_ms,
                          struct hm_outcome *out)
{
    struct hm_braked braked = {
        .name = lite->name, .addr = lite->addr, .until_ms = state->time_ms + brake_ms};
    struct hm_braked already;
    bool held = false;
    forget_old(state);
    if (brake_ms == 0 || hm_view_braked(&state->view, &lite->id, &already)) {
        return brake_ms != 0;
    }
    note_recent_failure(state, &lite->id,
                        &(struct hm_failed_host){.name = lite->name,
                                                 .addr = lite->addr,
                                                 .lease_holder = lite->lease_holder,
                                                 .key = lite->key,
                                                 .lease_ms = lite->lease_ms});
    if (state->recent_failures_count - state->recent_failures_expired >= HOSTS_MIN) {
        held = must_hold(state, &lite->id);
        if (held) {
            mark_braked(state, &lite->id, &braked, out);
        }
        restore_failed_hosts(state, braked.until_ms, out); /* even if this host is not held */
    }
    return held;
}

void hm_state_unbrake_lite(struct hm_state *state, const struct hm_id *id, struct hm_outcome *out)
{
    struct hm_braked braked;
    if (hm_view_braked(&state->view, id, &braked)) {
        unmark_braked(state, id, out);
    }
}

/* Releases a host if the brake holds the host until `until_ms` at the latest. Returns false if the
 * request has reached its limit; the leader then repeats the request. */
static bool release_if_due(struct hm_state *state, struct hm_id host, uint64_t until_ms,
                           struct hm_removal_batch *batch, struct hm_outcome *out)
{
    struct hm_braked braked;
    if (out->events >= FAIL_EVENTS_MAX) {
        return false;
    }
    if (!hm_view_braked(&state->view, &host, &braked) || braked.until_ms > until_ms) {
        return true;
    }
    if (!hm_view_add_removal(&state->view, &host, batch)) {
        return false;
    }
    release_host(state, &host, &braked.name, out);
    return true;
}

/* Hosts are released in the order of their failures, because a site keeps the
 * routes of its last host. Hosts that are no longer among the recent failures follow by ID. */
static void release_due_hosts(struct hm_state *state, uint64_t until_ms, struct hm_outcome *out)
{
    struct hm_removal_batch batch = {0};
    HM_EACH(state->recent_failures, state->recent_failures_count, failure) {
        if (failure->held && !release_if_due(state, failure->id, until_ms, &batch, out)) {
            return;
        }
    }
    struct hm_id host = {{0}};
    struct hm_braked braked;
    while (hm_view_next_braked(&state->view, &host, &braked)) {
        if (!release_if_due(state, host, until_ms, &batch, out)) {
            return;
        }
    }
}

void hm_decide_release(struct hm_state *state, const struct hm_request_release *request,
                       struct hm_outcome *out)
{
    uint64_t until_ms = hm_min(request->until_ms, state->time_ms);
    release_due_hosts(state, until_ms, out);
    hm_outage_rules_expire(state, until_ms, out);
    hm_state_end_reserved(state, until_ms, out);
}

void hm_state_release_revoked(struct hm_state *state, struct hm_outcome *out)
{
    struct hm_id host = {{0}};
    struct hm_braked braked;
    while (hm_view_next_braked(&state->view, &host, &braked)) {
        if (hm_authorization_is_revoked(&state->view, &host)) {
            release_host(state, &host, &braked.name, out);
        }
    }
}

/* Finds the host with this name that the brake holds. */
static bool find_held_host(const struct hm_state *state, struct hm_bytes text, struct hm_id *host,
                           struct hm_braked *braked)
{
    HM_LOCAL(hm_arena, arena);
    struct hm_name name;
    struct hm_bytes *keys;
    if (text.size == 0 || !hm_name_set(&name, (const char *)text.data, text.size)) {
        return false;
    }
    name = hm_name_lower(&name);
    return hm_lookups_find(state, HM_SCOPE_BRAKED, name.text, &arena, &keys) > 0 &&
           hm_id_parse((const char *)keys->data, keys->size, host) &&
           hm_view_braked(&state->view, host, braked);
}

/* Prevents the brake from restoring a host that has just failed. */
static void dismiss_recent_failure(struct hm_state *state, const struct hm_name *name)
{
    for (size_t i = state->recent_failures_count; i > 0; i--) {
        HM_LOCAL(hm_arena, arena);
        const struct hm_recent_failure failure = state->recent_failures[i - 1];
        struct hm_failed_host host;
        if (failure.time_ms + WINDOW_MS <= state->time_ms) {
            return;
        }
        if (hm_shares_read_recent_failure(&failure, &arena, &host) &&
            hm_name_equal_nocase(&host.name, name) && is_gone(state, &failure.id)) {
            hm_state_forget_recent_failure(state, &failure.id);
            return;
        }
    }
}

static void dismiss_reports(struct hm_state *state, const struct hm_member *origin,
                            struct hm_bytes text, struct hm_outcome *out)
{
    struct hm_name name;
    if (text.size == 0 || !hm_name_set(&name, (const char *)text.data, text.size)) {
        return;
    }
    hm_outage_rules_forget(state, &name, out);
    hm_departure_rules_dismiss(state, &name, out);
    /* Other members must not weaken the brake. The record of an nginx also shows that a holder of
     * the role's secret may return. */
    if (hm_member_has_role(origin, "control")) {
        hm_state_forget_nginx(state, &name, out);
        dismiss_recent_failure(state, &name);
    }
}

/* Returns true if `origin` could itself announce the instances of a held host. */
static bool may_release(const struct hm_state *state, const struct hm_member *origin,
                        const struct hm_id *host)
{
    HM_LOCAL(hm_arena, arena);
    struct hm_name_list list;
    struct hm_host_state held;
    if (!hm_member_has_role(origin, HM_ROLE_HOST) && !hm_member_has_role(origin, "control")) {
        return false;
    }
    return !hm_view_name_list_of(&state->view, &origin->id, &origin->name, false, &list) ||
           !hm_view_host(&state->view, host, &arena, &held) ||
           !hm_name_list_forbids_config(&list, held.config, NULL);
}

void hm_decide_forget(struct hm_state *state, const struct hm_member *origin,
                      const struct hm_request_emit *request, struct hm_outcome *out)
{
    struct hm_id host = {{0}};
    struct hm_braked braked = {0};
    bool is_held = find_held_host(state, request->data, &host, &braked);
    if (is_held && !may_release(state, origin, &host)) {
        hm_state_refuse(out, HM_DENIED,
                        "cannot forget %.*s: this machine may not change its instances. Run the "
                        "command on a control node",
                        HM_TEXT(request->data));
        return;
    }
    if (is_held) {
        release_host(state, &host, &braked.name, out);
    }
    hm_state_emit(state, &HM_MSG(user_event, .name = request->name, .data = request->data), out);
    dismiss_reports(state, origin, request->data, out);
    if (is_held) {
        hm_state_forget_recent_failure(state, &host); /* the brake must not restore the host */
    }
}

void hm_state_unbrake(struct hm_state *state, const struct hm_member *member,
                      struct hm_outcome *out)
{
    HM_LOCAL(hm_arena, arena);
    struct hm_name name = hm_name_lower(&member->name);
    struct hm_bytes *namesakes;
    size_t count = hm_lookups_find(state, HM_SCOPE_BRAKED, name.text, &arena, &namesakes);
    /* All releases must emit the events in the same order, which is by host ID. */
    struct hm_bytes *keys = hm_arena_alloc(&arena, count + 1, sizeof *keys);
    for (size_t i = 0; i < count; i++) {
        keys[i] = namesakes[i];
    }
    keys[count] = hm_arena_copy(&arena, hm_bytes_of_text(HM_ID_TEXT(&member->id)));
    count = hm_bytes_sort_unique(keys, count + 1);
    hm_state_forget_recent_failure(state, &member->id);
    HM_EACH(keys, count, key) {
        struct hm_id host;
        struct hm_braked braked;
        if (!hm_id_parse((const char *)key->data, key->size, &host) ||
            !hm_view_braked(&state->view, &host, &braked)) {
            continue;
        }
        if (hm_id_equal(&host, &member->id)) {
            unmark_braked(state, &host, out);
        } else {
            release_host(state, &host, &braked.name, out);
        }
    }
}
