/* The rules for lite clients. A lite client is not a member: a member, its lease holder, manages
 * its lease. */
#include "core/state/authorization/authorization.h"
#include "core/state/authorization/name_list_rules.h"
#include "core/state/membership/departure_rules.h"
#include "core/state/outages/outage_rules.h"
#include "core/state/state_internal.h"

#include "core/service/host_config.h"
#include "core/state/outages/standby_rules.h"

static bool same_lite(const struct hm_lite *a, const struct hm_lite *b)
{
    return hm_id_equal(&a->lease_holder, &b->lease_holder) && hm_addr_equal(&a->addr, &b->addr) &&
           hm_name_equal(&a->name, &b->name) && a->lease_ms == b->lease_ms;
}

/* Returns true if a newer config, or a different config with the same version, is committed. Two
 * configs with the same version would never converge. The conflict can occur when a lite client
 * moves to a lease holder that lacks the first config. The lease holder's request is then rejected,
 * and the lease holder asks the lite client for a new version. */
static bool is_old(const struct hm_host_state *committed, const struct hm_host_state *announced)
{
    return hm_version_is_newer(&committed->version, &announced->version) ||
           (!hm_version_is_newer(&announced->version, &committed->version) &&
            !hm_bytes_equal(committed->config, announced->config));
}

void hm_state_remove_lite(struct hm_state *state, const struct hm_lite *lite, bool expired,
                          struct hm_outcome *out)
{
    if (expired) {
        hm_departure_rules_expire_lite(state, lite, out);
        hm_outage_rules_fail_host(state, &lite->id, &lite->name, out);
    } else {
        hm_standby_rules_replace_config(state, &lite->id, &lite->name, (struct hm_bytes){0}, out);
        hm_state_forget_recent_failure(state, &lite->id);
    }
    hm_state_unbrake_lite(state, &lite->id, out);
    hm_state_emit(state, &HM_MSG(lite_gone, .id = lite->id, .name = lite->name, .expired = expired),
                  out);
    uint64_t index = out->index;
    hm_state_change_claims(state, (struct hm_claims_change){.host = &lite->id, .failed = expired},
                           out);
    out->index = index;
}

/* Returns true, with the refusal in `out`, if another host has the name or the ID. */
static bool is_taken(const struct hm_state *state, const struct hm_lite *requester,
                     const struct hm_lite *known, bool have_known, struct hm_outcome *out)
{
    const struct hm_member *holder = hm_members_find_name(&state->view.members, &requester->name);
    HM_LOCAL(hm_arena, arena);
    struct hm_host_state other;
    if (holder) {
        hm_state_refuse(out, HM_NAME_TAKEN,
                        "name %s is in use by the member at %s; choose a different --name, or "
                        "wait until that member leaves or fails",
                        requester->name.text, HM_ADDR_TEXT(&holder->addr));
    } else if (have_known && (!hm_id_equal(&known->id, &requester->id) ||
                              !hm_lite_key_equal(&known->key, &requester->key))) {
        hm_state_refuse(out, HM_NAME_TAKEN,
                        "name %s is in use by the lite client at %s; choose a different --name, "
                        "or wait until that client withdraws or is unresponsive for %u s",
                        requester->name.text, HM_ADDR_TEXT(&known->addr), known->lease_ms / 1000);
    } else if (hm_members_find(&state->view.members, &requester->id) ||
               (!have_known && hm_view_host(&state->view, &requester->id, &arena, &other))) {
        hm_state_refuse(out, HM_EXISTS, "another host has the same ID as %s", requester->name.text);
    }
    return out->status != HM_OK;
}

/* Returns true if the request exceeds the limits that contain a forged request: its effect must
 * not outlast the real client's next keepalive by more than one lease, and it must not take the
 * ID of a node that is offline. */
static bool is_beyond_limits(const struct hm_state *state, const struct hm_request_keep *request)
{
    HM_LOCAL(hm_arena, arena);
    struct hm_authorization authorization;
    return (request->lite.lease_ms > HM_LEASE_MS_MAX ||
            !hm_host_config_fits_lite(request->state.config) ||
            !hm_version_can_rise(&request->state.version, state->time_ms) ||
            hm_authorization_of_key(&state->view, &request->lite.id, &arena, &authorization));
}

void hm_decide_keep(struct hm_state *state, const struct hm_request_keep *request,
                    struct hm_outcome *out)
{
    const struct hm_lite *requester = &request->lite;
    HM_LOCAL(hm_arena, arena);
    struct hm_lite known = {0};
    struct hm_host_state committed = {0};
    const struct hm_claim *claims = request->claims;
    uint32_t count = hm_state_limit_claims(state, &claims, request->claims_count, &arena);
    bool have_known = hm_view_lite(&state->view, &requester->name, &known);
    if (!hm_members_find(&state->view.members, &requester->lease_holder) ||
        !hm_id_equal(&requester->lease_holder, &state->origin)) {
        hm_state_refuse(out, HM_DENIED,
                        "only the member that holds the lease can register a lite client");
    } else if (!hm_name_is_label(&requester->name) || hm_id_is_none(&requester->id) ||
               !hm_id_equal(&requester->id, &request->state.host) ||
               hm_addr_is_none(&requester->addr)) {
        hm_state_refuse(
            out, HM_BAD_ARGUMENT,
            "a lite client must have an ID, an address, and a name that is a valid DNS label");
    } else if (is_beyond_limits(state, request)) {
        hm_state_refuse(out, HM_BAD_ARGUMENT,
                        "cannot register the lite client: its lease is too long, its configuration "
                        "or version number is invalid, or a node already uses its ID");
    } else if (is_taken(state, requester, &known, have_known, out) ||
               hm_state_refuses_lite(state, requester, out) ||
               hm_state_refuses_names(state,
                                      (struct hm_announcer){&requester->id, &requester->name, true},
                                      &request->state.config, claims, count, out)) {
        /* The reason is in `out` already. */
    } else if (have_known && hm_view_host(&state->view, &requester->id, &arena, &committed) &&
               is_old(&committed, &request->state)) {
        hm_state_refuse(
            out, HM_STALE,
            "a configuration of %s with the same or a newer version is already committed",
            requester->name.text);
    } else if (have_known && same_lite(&known, requester) &&
               !hm_version_is_newer(&request->state.version, &committed.version)) {
        /* Nothing has changed: no event. */
        hm_state_explain_refused(state, &requester->id, claims, count, out);
        hm_state_forget_recent_failure(
            state, &requester->id); /* the keepalive shows that the host is alive */
        hm_state_unbrake_lite(state, &requester->id, out);
        hm_departure_rules_admit(state, &requester->id, &requester->name, out);
        out->index = state->view.index;
    } else if (!hm_state_refuses_config(state, &request->state, committed.config, claims, count,
                                        out)) {

        hm_standby_rules_replace_config(state, &requester->id, &requester->name,
                                        request->state.config, out);
        struct hm_message lease_event =
            HM_MSG(lite_kept, .lite = *requester, .state = request->state);
        lease_event.lite_kept.lite.joined = have_known ? known.joined : state->view.index + 1;
        /* Copied, because the event below replaces the record. */
        struct hm_bytes before = hm_arena_copy(&arena, committed.config);
        hm_state_emit(state, &lease_event, out);
        uint64_t index = out->index;
        hm_state_change_claims(state,
                               (struct hm_claims_change){.host = &requester->id,
                                                         .before = before,
                                                         .after = request->state.config,
                                                         .claims = claims,
                                                         .count = count},
                               out);
        hm_outage_rules_apply_config(state, &requester->id, out);
        hm_state_forget_recent_failure(state, &requester->id);
        hm_state_unbrake_lite(state, &requester->id, out);
        hm_departure_rules_admit(state, &requester->id, &requester->name, out);
        out->index = index;
    }
}

/* Returns true if the lease holder is still a member and a consumer, and so can hold leases. */
static bool can_hold_leases(const struct hm_state *state, const struct hm_id *lease_holder)
{
    const struct hm_member *member = hm_members_find(&state->view.members, lease_holder);
    return member && (member->feeds & HM_MEMBER_CONSUMES);
}

/* Ends a lite client's lease. Any member may report that the client withdrew. Only the lease holder
 * may report that the lease expired, unless the lease holder is gone and another member has taken
 * over. */
void hm_decide_lapse(struct hm_state *state, const struct hm_request_lapse *request,
                     struct hm_outcome *out)
{
    HM_LOCAL(hm_arena, arena);
    struct hm_lite known;
    struct hm_host_state committed;
    struct hm_id id = request->id;
    if (!hm_view_lite(&state->view, &request->name, &known) ||
        !hm_id_equal(&known.id, &request->id)) {
        out->index = 0; /* the host was removed already */
    } else if (!hm_members_find(&state->view.members, &state->origin) ||
               (request->expired && !hm_id_equal(&known.lease_holder, &state->origin) &&
                can_hold_leases(state, &known.lease_holder))) {
        hm_state_refuse(out, HM_DENIED, "another member holds the lease of %s", known.name.text);
    } else if (hm_view_host(&state->view, &id, &arena, &committed) &&
               hm_version_is_newer(&committed.version, &request->version)) {
        hm_state_refuse(out, HM_STALE, "%s has announced itself again", known.name.text);
    } else if (!request->expired || !hm_state_brake_lapse(state, &known, request->brake_ms, out)) {
        hm_state_remove_lite(state, &known, request->expired, out);
    }
}
