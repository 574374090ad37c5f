/* The rules of `hivemind revoke`. The result is a message `revocation`. */
#include "core/state/authorization/authorization_rules.h"
#include "core/state/authorization/join_token_rules.h"
#include "core/state/membership/departure_rules.h"
#include "core/state/state_internal.h"
#include "core/state/view/scopes.h"

#define NAMED_MAX 8u /* maximum length of the lists in a revocation message */

struct report {
    struct hm_revocation result;
    struct hm_label nodes[NAMED_MAX];
    struct hm_label services[NAMED_MAX];
    struct hm_name *withdrawn; /* the services of the revoked nodes */
    size_t withdrawn_count;
    struct hm_role_set held; /* the roles that the revoked nodes ever had */
    struct hm_arena arena;
};

static void report_fini(struct report *report)
{
    hm_free(report->withdrawn);
    hm_arena_fini(&report->arena);
}

/* Adds a node that is about to be removed to the report. */
static void note_node(const struct hm_state *state, const struct hm_name *name,
                      struct report *report)
{
    const struct hm_member *member = hm_members_find_name(&state->view.members, name);
    struct hm_lite lite = {0};
    if (report->result.node_total++ < NAMED_MAX) {
        report->nodes[report->result.nodes_count++].name = *name;
    }
    (void)hm_view_lite(&state->view, name, &lite);
    struct hm_host_config config =
        hm_shares_read_host(state, member ? &member->id : &lite.id, &report->arena);
    HM_EACH(config.services, config.services_count, service) {
        if (!HM_FIND(report->withdrawn, report->withdrawn_count, known,
                     hm_name_equal_nocase(known, &service->name))) {
            HM_APPEND(report->withdrawn, report->withdrawn_count) = service->name;
        }
    }
}

/* Reports the withdrawn services that no remaining host has. */
static void list_lost_services(const struct hm_state *state, struct report *report)
{
    HM_EACH(report->withdrawn, report->withdrawn_count, name) {
        if (hm_name_is_service(name) && hm_shares_count_providers(state, name) == 0 &&
            report->result.service_total++ < NAMED_MAX) {
            report->services[report->result.services_count++].name = *name;
        }
    }
}

/* Adds the privileges and the roles of a revoked key to the report. */
static void note_roles(const struct hm_authorization *authorization, struct report *report)
{
    report->result.had |=
        authorization->had | hm_authorization_add_held_roles(authorization, &report->held);
}

/* Writes the record exposed/ROLE, which makes the role's nodes rotate their shared secret
 * (core/role_support/shared_secret.h). */
static void expose_role(struct hm_state *state, const struct hm_name *role,
                        const struct hm_name *machine, struct hm_outcome *out)
{
    if (!hm_name_is(role, "control") && !hm_name_is(role, HM_ROLE_STATE)) {
        hm_authorization_put(
            state, hm_authorization_path("exposed", role),
            &(struct hm_authorization){.name = *machine, .away_ms = state->time_ms}, out);
    }
}

/* Exposes every role that the revoked machines held. If they could have held any role, also
 * exposes the roles that have records, and the roles that are installed on the leader: after a
 * restore, a node can have a secret that no record mentions. */
static void expose_roles(struct hm_state *state, const struct hm_request_revoke *request,
                         const struct report *report, struct hm_outcome *out)
{
    const struct hm_records *records = &state->view.records;
    const struct hm_name *machine = &report->nodes[0].name;
    HM_EACH(report->held.items, report->held.count, role) {
        expose_role(state, &role->name, machine, out);
    }
    if (!(report->result.had & HM_HAD_ANY_ROLE)) {
        return;
    }
    HM_EACH(request->installed_roles, request->installed_roles_count, role) {
        expose_role(state, &role->name, machine, out);
    }
    for (size_t i = 0; i < records->scope_count; i++) { /* expose_role may move the array */
        struct hm_name role;
        if (hm_scope_role(&records->scopes[i].name, &role)) {
            expose_role(state, &role, machine, out);
        }
    }
}

/* Records the time of the revocation, which invalidates all earlier tokens for the name. */
static void record_revocation(struct hm_state *state, const struct hm_name *name,
                              struct hm_outcome *out)
{
    hm_authorization_put(
        state, hm_authorization_path("revoked", name),
        &(struct hm_authorization){.name = *name, .away_ms = state->time_ms, .revoked = true}, out);
    hm_authorization_trim(state, "revoked", HM_AUTHORIZATIONS_MAX, out);
}

/* Revokes the machine with this name, if there is one, and the token that admitted it. With
 * `defers_record`, the caller calls record_revocation. */
static void revoke_machine(struct hm_state *state, const struct hm_name *name, bool defers_record,
                           struct report *report, struct hm_outcome *out)
{
    struct hm_authorization machine;
    struct hm_token_record token;
    if (!hm_authorization_get(&state->view, hm_authorization_path("node", name), &report->arena,
                              &machine)) {
        return;
    }
    note_node(state, &machine.name, report);
    if (!hm_id_is_none(&machine.nginx.id)) {
        struct hm_name nginx = hm_authorization_nginx_of(&machine.name);
        note_node(state, &nginx, report);
    }
    note_roles(&machine, report);
    hm_authorization_remove_key(state, machine.key.id, HM_KEY_DENIED, out);
    hm_departure_rules_dismiss(state, name, out);
    if (!defers_record) {
        record_revocation(state, name, out);
    }
    if (hm_view_token(&state->view, machine.token, &report->arena, &token) &&
        !hm_token_end(&token, state->time_ms)) {
        (void)hm_state_revoke_token(state, machine.token, out);
        report->result.shared_token = token.terms.name.size ? 0 : machine.token;
    }
}

static void revoke_name(struct hm_state *state, const struct hm_name *name, struct report *report,
                        struct hm_outcome *out)
{
    const struct hm_view *view = &state->view;
    struct hm_name nginx = hm_authorization_nginx_of(name);
    struct hm_authorization authorization = {0};
    struct hm_authorization machine;
    bool is_bound = hm_authorization_of_name(view, name, &report->arena, &authorization);
    if (hm_id_matches_key(&state->origin, &authorization.key.id)) {
        hm_state_refuse(out, HM_BAD_ARGUMENT, "cannot revoke %s: it is the leader", name->text);
    } else if (hm_authorization_knows_lite(view, name)) {
        note_node(state, name, report);
        report->result.is_lite = true;
        report->result.allows_all_lites = hm_authorization_allows_all_lites(view);
        hm_authorization_revoke_lite(state, name, out);
        hm_departure_rules_dismiss(state, name, out);
    } else if (is_bound && !hm_authorization_get(view, hm_authorization_path("node", name),
                                                 &report->arena, &machine)) {
        note_node(state, name, report); /* the name refers only to a machine's nginx key */
        note_roles(&authorization, report);
        hm_authorization_remove_key(state, authorization.key.id, HM_KEY_DENIED, out);
        hm_departure_rules_dismiss(state, name, out);
    } else {
        /* A node that has the record must have removed the services of both machines. */
        revoke_machine(state, name, true, report, out);
        revoke_machine(state, &nginx, false, report, out);
        if (report->result.node_total) {
            record_revocation(state, name, out);
        }
    }
    if (out->status == HM_OK && report->result.node_total == 0) {
        bool was_revoked = hm_authorization_get(view, hm_authorization_path("revoked", name),
                                                &report->arena, &authorization);
        hm_state_refuse(out, HM_NOT_FOUND,
                        was_revoked ? "%s is already revoked" : "no machine is named %s",
                        name->text);
    }
}

/* Revokes the machines that a token admitted. Fails if one is a control node: those must be
 * revoked by name, so that the leader checks the quorum first. */
static void revoke_by_token(struct hm_state *state, uint32_t token, struct report *report,
                            struct hm_outcome *out)
{
    HM_AUTO_FREE struct hm_name *names = NULL;
    size_t count = 0;
    struct hm_range all = hm_authorization_range(&state->view, "node");
    for (size_t i = all.first; i < all.end; i++) {
        HM_LOCAL(hm_arena, arena);
        struct hm_authorization machine;
        if (!hm_authorization_read(state->view.records.items[i], &arena, &machine) ||
            machine.token != token) {
            continue;
        }
        if (machine.is_control) {
            hm_state_refuse(out, HM_CONFLICT, "the token admitted control node %s",
                            machine.name.text);
            return;
        }
        HM_APPEND(names, count) = machine.name;
    }
    HM_EACH(names, count, name) {
        revoke_machine(state, name, false, report, out);
    }
}

/* Returns true if the members must refresh their lists of trusted nodes. These lists contain only
 * nodes that replicate the records, so the revocation of a plain host need not make every member
 * query the control plane. */
static bool changes_trusted_nodes(const struct hm_revocation *result)
{
    return result->node_total && !result->is_lite && result->had;
}

void hm_decide_revoke(struct hm_state *state, const struct hm_request_revoke *request,
                      struct hm_outcome *out)
{
    HM_LOCAL(report, report);
    report.result.nodes = report.nodes;
    report.result.services = report.services;
    if (request->name.size) {
        revoke_name(state, &request->name, &report, out);
    } else if (request->token) {
        revoke_by_token(state, request->token, &report, out);
    } else {
        report.result.had = HM_HAD_ANY_ROLE;
    }
    if (out->status != HM_OK) {
        return;
    }
    hm_state_release_revoked(state, out);
    expose_roles(state, request, &report, out);
    report.result.held_roles = report.held.items;
    report.result.held_roles_count = report.held.count;
    list_lost_services(state, &report);
    if (changes_trusted_nodes(&report.result)) {
        hm_authorization_notify_members(state, &report.nodes[0].name, "is revoked", out);
    }
    hm_state_set_result(
        state, &(struct hm_message){.kind = HM_MSG_revocation, .revocation = report.result}, out);
}
