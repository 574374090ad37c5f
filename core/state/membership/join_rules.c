/* Membership rules: the requests to bootstrap or recover a cluster, to join and to leave. A refusal
 * has a status and states a fact. The node that made the request adds the advice. */
#include "core/state/membership/control_release.h"
#include "core/state/membership/departure_rules.h"
#include "core/state/membership/feature_hold.h"
#include "core/state/outages/outage_rules.h"
#include "core/state/outages/standby_rules.h"
#include "core/state/state_internal.h"
#include "core/state/view/scopes.h"
#include "core/wire/legacy_phrases.h"

#include <stdio.h>

/* Emits the event `body` for a new or changed member, then updates the member's departure,
 * consumer and authorization records. The outcome's index is the index of `body`. */
static void emit_member(struct hm_state *state, const struct hm_message *body,
                        const struct hm_member *member, struct hm_outcome *out)
{
    hm_state_emit(state, body, out);
    uint64_t index = out->index;
    hm_departure_rules_admit(state, &member->id, &member->name, out);
    hm_state_write_consumer(state, member, out);
    hm_state_note_authorization(state, member, true, false, out);
    out->index = index;
}

void hm_decide_bootstrap(struct hm_state *state, const struct hm_request_bootstrap *request,
                         struct hm_outcome *out)
{
    if (state->view.cluster) {
        hm_state_refuse(out, HM_EXISTS, "the cluster already exists");
        return;
    }
    state->view.cluster = request->cluster;
    hm_state_emit(state,
                  &HM_MSG(epoch_raised, .epoch = HM_EPOCH_FIRST, .history = request->history), out);
    hm_state_authorize_control(state, &request->first_member, request->key, out);
    struct hm_message joined = HM_MSG(member_joined, .member = request->first_member);
    joined.member_joined.member.joined = state->view.index + 1;
    emit_member(state, &joined, &request->first_member, out);
}

/* Recovery removes all other control nodes, and any member that has the survivor's address or
 * name (as can happen after a restore). A removed node that returns joins with a new ID. */
void hm_decide_recover(struct hm_state *state, const struct hm_request_recover *request,
                       struct hm_outcome *out)
{
    const struct hm_members *members = &state->view.members;
    /* The survivor may not have applied its whole log when it made the request, so the new epoch
     * must also exceed the state's epoch. */
    uint64_t epoch = state->view.epoch + HM_EPOCH_RECOVERY;
    struct hm_message raised =
        HM_MSG(epoch_raised, .epoch = hm_max(request->epoch, epoch), .history = request->history,
               .last_index = state->view.index, .last_history = state->view.history);
    hm_state_emit(state, &raised, out);
    uint64_t index = out->index;
    hm_departure_rules_adopt_events(state, raised.epoch_raised.last_index, out);
    hm_state_end_tokens(state, out);
    /* Release 1.3 has granted claims that must wait. A removed host would leave such a grant. */
    hm_state_review_claims(state, out);
    /* After a restore, the survivor is not a member yet. While members are removed one by one,
     * the remaining members with a newer release must not raise the feature level above the
     * survivor's level. */
    state->survivor_feature = request->survivor.feature;
    for (size_t i = members->count; i > 0; i--) {
        const struct hm_member *member = members->items[i - 1];
        struct hm_id id = member->id;
        bool is_displaced = hm_addr_equal(&member->addr, &request->survivor.addr) ||
                            hm_name_equal_nocase(&member->name, &request->survivor.name);
        if ((is_displaced || hm_member_has_role(member, "control")) &&
            !hm_id_equal(&id, &request->survivor.id)) {
            hm_state_remove_member(state, &id, HM_REMOVAL_EXCLUDED, false, out);
        }
    }
    hm_state_authorize_control(state, &request->survivor, request->key, out);
    if (!hm_members_find(members, &request->survivor.id)) {
        struct hm_message joined = HM_MSG(member_joined, .member = request->survivor);
        joined.member_joined.member.joined = state->view.index + 1;
        emit_member(state, &joined, &request->survivor, out);
    }
    hm_state_note_authorization(state, &request->survivor, true, false, out);
    state->survivor_feature = 0;
    out->index = index;
}

static bool same_roles(const struct hm_member *a, const struct hm_member *b)
{
    return a->roles_count == b->roles_count &&
           !HM_FIND(a->roles, a->roles_count, role,
                    !hm_name_equal(&role->name, &b->roles[role - a->roles].name));
}

/* Handles a known member that joins again after a restart. The member is updated only if its
 * address, name, roles, release or feeds changed. Every start of a control node is recorded, so
 * that a voter can detect that its disk was rolled back and that it has lost its votes. */
static void decide_rejoin(struct hm_state *state, const struct hm_member *known,
                          const struct hm_member *requester, struct hm_outcome *out)
{
    if (requester->boot < known->boot) {
        hm_state_refuse(out, HM_STALE,
                        "the data directory of node %s was rolled back: the cluster has recorded a "
                        "later start",
                        known->name.text);
        return;
    }
    /* Another release may support a higher feature level, or subscribe to other feeds. */
    bool same_release = known->feature == requester->feature && known->feeds == requester->feeds;
    if (same_release && hm_addr_equal(&known->addr, &requester->addr) &&
        same_roles(known, requester) && hm_name_equal(&known->name, &requester->name)) {
        out->index = known->joined;
        if (known->boot != requester->boot && hm_member_has_role(requester, "control")) {
            hm_state_emit(state,
                          &HM_MSG(member_started, .id = requester->id, .name = requester->name,
                                  .boot = requester->boot),
                          out);
        }
        return;
    }
    bool ends_host = hm_member_has_role(known, "host") && !hm_member_has_role(requester, "host");
    struct hm_message changed = HM_MSG(member_changed, .member = *requester);
    changed.member_changed.member.joined = known->joined;
    emit_member(state, &changed, requester, out);
    if (ends_host && hm_records_of_host(&state->view.records, HM_SCOPE_HOSTS, &requester->id)) {
        uint64_t index = out->index; /* without role host, the node cannot withdraw its services */
        hm_standby_rules_replace_config(state, &requester->id, &requester->name,
                                        (struct hm_bytes){0}, out);
        hm_state_emit(state, &HM_MSG(host_removed, .host = requester->id), out);
        hm_state_change_claims(state, (struct hm_claims_change){.host = &requester->id}, out);
        out->index = index;
    }
}

/* A key has one name, and a name has one member, so a key never has two members. */
static bool has_its_name(const struct hm_view *view, const struct hm_member *requester)
{
    HM_LOCAL(hm_arena, arena);
    struct hm_authorization authorization;
    return hm_authorization_of_key(view, &requester->id, &arena, &authorization) &&
           hm_name_equal_nocase(&authorization.name, &requester->name);
}

/* Returns the joiner's record. A control node that was offline when the upgrade was finalized still
 * reports the held level, and must not be mistaken for an older release. */
static struct hm_member read_joiner(const struct hm_state *state, const struct hm_member *joiner)
{
    if (joiner->feature < state->feature) {
        return hm_feature_hold_strip(joiner);
    }
    return *joiner;
}

void hm_decide_join(struct hm_state *state, const struct hm_request_join *request,
                    struct hm_outcome *out)
{
    const struct hm_member joiner = read_joiner(state, &request->member);
    struct hm_member allowed = joiner;
    const struct hm_member *requester = &allowed;
    struct hm_role_set roles;
    const struct hm_members *members = &state->view.members;
    const struct hm_member *holder = hm_members_find_name(members, &requester->name);
    const struct hm_member *neighbor = hm_members_find_addr(members, &requester->addr);
    struct hm_lite lite;
    if (request->cluster && request->cluster != state->view.cluster) {
        hm_state_refuse(out, HM_WRONG_CLUSTER,
                        "node %s belongs to cluster %016llx, but this is cluster %016llx",
                        requester->name.text, (unsigned long long)request->cluster,
                        (unsigned long long)state->view.cluster);
    } else if (requester->feature < state->feature) {
        hm_state_refuse(out, HM_WRONG_FEATURE,
                        "the cluster requires feature level %u (release %s), but node %s has level "
                        "%u (release %s)",
                        state->feature, hm_feature_release(state->feature), requester->name.text,
                        requester->feature, hm_feature_release(requester->feature));
    } else if (hm_member_is_control_of_1_3(requester) && !hm_control_plane_runs_1_3(members)) {
        /* A journal of release 2.0 at level 10 can have such a join, which must stay refused. */
        hm_state_refuse(out, HM_WRONG_FEATURE,
                        "control nodes of releases 1.3 and 2.0 cannot form one control plane, and "
                        "node %s still runs release 1.3",
                        requester->name.text);
    } else if (!hm_name_is_label(&requester->name) || hm_addr_is_none(&requester->addr) ||
               hm_id_is_none(&requester->id)) {
        hm_state_refuse(
            out, HM_BAD_ARGUMENT,
            "a member must have an ID, an address, and a name that is a valid DNS label");
    } else if (!has_its_name(&state->view, requester) ||
               !hm_authorization_restrict(&state->view, &joiner, &roles, &allowed)) {
        hm_state_refuse(out, HM_REMOVED, "the node's key is not authorized for the name %s",
                        requester->name.text);
    } else if (holder && !hm_id_equal(&holder->id, &requester->id)) {
        hm_state_refuse(out, HM_NAME_TAKEN, "name %s is in use by the member at %s",
                        requester->name.text, HM_ADDR_TEXT(&holder->addr));
    } else if (hm_view_lite(&state->view, &requester->name, &lite)) {
        hm_state_refuse(out, HM_NAME_TAKEN, "name %s is in use by the lite client at %s",
                        requester->name.text, HM_ADDR_TEXT(&lite.addr));
    } else if (neighbor && !hm_id_equal(&neighbor->id, &requester->id)) {
        hm_state_refuse(out, HM_EXISTS, "address %s is in use by member %s",
                        HM_ADDR_TEXT(&requester->addr), neighbor->name.text);
    } else if (hm_members_find(members, &requester->id)) {
        decide_rejoin(state, hm_members_find(members, &requester->id), requester, out);
    } else {
        struct hm_message joined = HM_MSG(member_joined, .member = *requester);
        hm_state_unbrake(state, requester, out);
        joined.member_joined.member.joined = state->view.index + 1;
        emit_member(state, &joined, requester, out);
        /* Start the session at this sequence number. Retries of requests from before the
         * member's removal are rejected, because they may already have been applied. */
        hm_sessions_begin(state->sessions, &requester->id, request->seq, state->time_ms);
    }
}

/* Decides a batch of joins independently: a rejected join does not affect the others. A member
 * that returns with a new ID causes events that remove the old member's data. If the request
 * reaches its event limit, the remaining joins get HM_BUSY and must be retried. */
void hm_decide_joins(struct hm_state *state, const struct hm_request_joins *request,
                     struct hm_outcome *out)
{
    HM_EACH(request->joiners, request->joiners_count, joiner) {
        if (out->events >= HM_STATE_EVENTS_MAX) {
            hm_state_refuse(out, HM_BUSY, "too many nodes are joining at the same time");
            return;
        }
        struct hm_outcome one = {.status = HM_OK};
        state->origin = joiner->member.id;
        hm_state_decide(state, &HM_MSG(request_join, joiner->member, joiner->cluster, joiner->seq),
                        &one);
        out->events += one.events;
        if (one.index) {
            out->index = one.index;
        }
        if (one.status != HM_OK) {
            hm_state_refuse(out, one.status, "%s", one.reason);
        }
    }
}

void hm_state_remove_member(struct hm_state *state, const struct hm_id *id,
                            enum hm_removal_reason how, bool is_held, struct hm_outcome *out)
{
    const struct hm_member *member = hm_members_find(&state->view.members, id);
    if (!member) {
        return;
    }
    struct hm_id gone = *id;
    struct hm_name name = member->name;
    struct hm_role_set roles = {.count = 0};
    struct hm_member was = *member;
    struct hm_message body;
    hm_role_set_add(&roles, member->roles, member->roles_count);
    was.roles = roles.items;
    was.roles_count = roles.count;
    if (how == HM_REMOVAL_LEFT) {
        body = HM_MSG(member_left, *member);
    } else if (how == HM_REMOVAL_STOPPED) {
        body = HM_MSG(member_stopped, *member);
    } else {
        body = HM_MSG(member_failed, *member);
    }
    hm_state_emit(state, &body, out);
    hm_departure_rules_remove_member(state, &was, how, out);
    if (!is_held && hm_records_of_host(&state->view.records, HM_SCOPE_HOSTS, &gone)) {
        if (how != HM_REMOVAL_LEFT) {
            hm_outage_rules_fail_host(state, &gone, &name, out);
        } else {
            hm_standby_rules_replace_config(state, &gone, &name, (struct hm_bytes){0}, out);
        }
        hm_state_emit(state, &HM_MSG(host_removed, .host = gone), out);
    }
    hm_state_displace_consumer(state, &name, how != HM_REMOVAL_LEFT, out);
    if (!is_held) {
        hm_state_change_claims(
            state, (struct hm_claims_change){.host = &gone, .failed = how != HM_REMOVAL_LEFT}, out);
    }
    hm_state_note_authorization(state, &was, false, how == HM_REMOVAL_LEFT, out);
    hm_sessions_remove(state->sessions, &gone);
}

/* Returns true if data of this role would be lost with the member: either the role's log, which
 * control nodes with the role replicate, or the shared secret that encrypts the records of scope
 * ROLE.secrets. The first record of that scope is only the secret's fingerprint. */
static bool is_last_with(const struct hm_state *state, const struct hm_member *member,
                         const char *role)
{
    const struct hm_records *records = &state->view.records;
    struct hm_members_walk walk = {0};
    const struct hm_member *other;
    char log[HM_NAME_MAX + 8];
    char scope[HM_NAME_MAX + sizeof HM_SECRETS_SUFFIX];
    int scope_size = snprintf(scope, sizeof scope, "%s" HM_SECRETS_SUFFIX, role);
    struct hm_range secrets =
        scope_size <= HM_NAME_MAX ? hm_records_range(records, scope) : (struct hm_range){0, 0};
    snprintf(log, sizeof log, "role.%s", role);
    bool is_carried = hm_member_has_role(member, "control") &&
                      hm_records_of(records, HM_SCOPE_LOGS, hm_bytes_of_text(log));
    bool holds_role_data = is_carried || secrets.end - secrets.first > 1;
    while (holds_role_data && (other = hm_members_next(&state->view.members, role, &walk))) {
        holds_role_data = other == member || (is_carried && !hm_member_has_role(other, "control"));
    }
    return holds_role_data;
}

static void refuse_leave(struct hm_state *state, const char *role, struct hm_outcome *out)
{
    hm_state_refuse(out, HM_DENIED, "role %s is on " HM_PHRASE_NO_OTHER "machine", role);
    hm_state_set_result(state, &HM_MSG(leave_refusal, .role = hm_name_of(role)), out);
}

void hm_decide_leave(struct hm_state *state, const struct hm_request_leave *request,
                     struct hm_outcome *out)
{
    const struct hm_member *member = hm_members_find(&state->view.members, &request->id);
    if (member) {
        const struct hm_label *role = HM_FIND(member->roles, member->roles_count, one,
                                              is_last_with(state, member, one->name.text));
        if (hm_member_has_role(member, "control") &&
            hm_members_count_role(&state->view.members, "control") == 1) {
            refuse_leave(state, "control", out);
            return;
        }
        if (role) {
            refuse_leave(state, role->name.text, out);
            return;
        }
    }
    hm_state_remove_member(state, &request->id, HM_REMOVAL_LEFT, false, out);
}
