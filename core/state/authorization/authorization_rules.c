/* The rules that change authorization records: as members come and go, and by `hivemind allow`. */
#include "core/state/authorization/authorization_rules.h"

#include "core/state/authorization/join_token_rules.h"
#include "core/state/authorization/name_list_rules.h"
#include "core/state/change_batch.h"
#include "core/state/membership/departure_rules.h"
#include "core/state/state_internal.h"
#include "core/wire/limits.h"

#include <stdio.h>

static const struct hm_authorization_record_path all_lites = {"all-lites"};

/* ---- writing records ---- */

static const struct hm_record *find_record(const struct hm_view *view,
                                           const struct hm_authorization_record_path *path)
{
    return hm_records_of(&view->records, HM_SCOPE_PERMITS, hm_bytes_of_text(path->text));
}

void hm_authorization_put(struct hm_state *state, struct hm_authorization_record_path path,
                          const struct hm_authorization *authorization, struct hm_outcome *out)
{
    struct hm_message message = {.kind = HM_MSG_authorization, .authorization = *authorization};
    hm_state_update_record(state, HM_SCOPE_PERMITS, hm_bytes_of_text(path.text), &message, out);
}

static void delete_record(struct hm_state *state, struct hm_authorization_record_path path,
                          struct hm_outcome *out)
{
    if (find_record(&state->view, &path)) {
        hm_state_emit_record(state, HM_SCOPE_PERMITS, hm_bytes_of_text(path.text), NULL, out);
    }
}

void hm_authorization_notify_members(struct hm_state *state, const struct hm_name *name,
                                     const char *what, struct hm_outcome *out)
{
    HM_LOCAL(hm_buf, text);
    hm_buf_printf(&text, "%s %s", name->text, what);
    hm_state_emit(
        state,
        &HM_MSG(user_event, .name = hm_bytes_of_text(HM_KEYS_EVENT), .data = hm_buf_view(&text)),
        out);
}

void hm_authorization_put_machine(struct hm_state *state, struct hm_authorization machine,
                                  struct hm_outcome *out)
{
    HM_LOCAL(hm_arena, arena);
    struct hm_authorization before = {0};
    const struct hm_authorization entry = {.name = machine.name};
    struct hm_authorization_record_path path = hm_authorization_path("node", &machine.name);
    (void)hm_authorization_get(&state->view, path, &arena, &before);
    bool may_control = hm_authorization_allows(&machine, "control");
    struct hm_role_set held = {.count = 0};
    machine.had =
        hm_authorization_roles_had(&machine) | hm_authorization_add_held_roles(&machine, &held);
    machine.held_roles = held.items;
    machine.held_roles_count = held.count;
    machine.ephemeral = machine.ephemeral && !may_control; /* a voter's record must not expire */
    hm_authorization_put(state, path, &machine, out);
    hm_authorization_put(state, hm_authorization_key_path(&machine.key.id), &entry, out);
    if (!hm_id_is_none(&machine.nginx.id)) {
        hm_authorization_put(state, hm_authorization_key_path(&machine.nginx.id), &entry, out);
    }
    hm_state_adapt_name_list(state, &machine, out);
    if (may_control != hm_authorization_allows(&before, "control")) {
        hm_authorization_notify_members(
            state, &machine.name,
            may_control ? "may be a control node" : "is no longer a control node", out);
    }
}

void hm_authorization_trim(struct hm_state *state, const char *word, size_t max_count,
                           struct hm_outcome *out)
{
    HM_LOCAL(hm_arena, arena);
    struct hm_range all = hm_authorization_range(&state->view, word);
    struct hm_authorization_record_path oldest = {""};
    uint64_t oldest_ms = UINT64_MAX;
    if (all.end - all.first <= max_count) {
        return;
    }
    for (size_t i = all.first; i < all.end; i++, hm_arena_clear(&arena)) {
        const struct hm_record *record = state->view.records.items[i];
        struct hm_authorization entry;
        bool is_removable = hm_authorization_read(record, &arena, &entry) && entry.revoked &&
                            !(entry.had & HM_HAD_CONTROL);
        if (is_removable && entry.away_ms < oldest_ms &&
            hm_text_copy(record->key, oldest.text, sizeof oldest.text)) {
            oldest_ms = entry.away_ms;
        }
    }
    delete_record(state, oldest, out);
}

/* Deletes one key's entry or moves it to the deny list, and removes the key's member. */
static void retire_key(struct hm_state *state, struct hm_authorization authorization,
                       enum hm_key_removal fate, struct hm_outcome *out)
{
    const struct hm_member *member =
        hm_members_find_name(&state->view.members, &authorization.name);
    struct hm_id id = member ? member->id : (struct hm_id){{0}};
    if (fate == HM_KEY_DENIED) {
        authorization.revoked = true;
        authorization.away_ms = state->time_ms;
        authorization.nginx = (struct hm_permitted_key){0};
        hm_authorization_put(state, hm_authorization_key_path(&authorization.key.id),
                             &authorization, out);
        hm_authorization_trim(state, "key", 3 * HM_AUTHORIZATIONS_MAX,
                              out); /* two keys for each machine */
    } else {
        delete_record(state, hm_authorization_key_path(&authorization.key.id), out);
    }
    hm_state_forget_consumer(state, &authorization, out);
    if (hm_id_matches_key(&id, &authorization.key.id)) {
        hm_state_keep_last_nginx(state, &authorization.name, out);
        hm_state_remove_member(state, &id, HM_REMOVAL_LEFT, false, out);
    }
}

void hm_authorization_remove_key(struct hm_state *state, struct hm_id key, enum hm_key_removal fate,
                                 struct hm_outcome *out)
{
    HM_LOCAL(hm_arena, arena);
    struct hm_authorization entry;
    struct hm_authorization machine;
    if (!hm_authorization_get(&state->view, hm_authorization_key_path(&key), &arena, &entry) ||
        entry.revoked ||
        !hm_authorization_get(&state->view, hm_authorization_path("node", &entry.name), &arena,
                              &machine)) {
        return;
    }
    if (!hm_id_is_none(&machine.nginx.id)) {
        retire_key(state, hm_authorization_for_nginx_key(&machine, &arena), fate, out);
    }
    if (hm_id_matches_key(&key, &machine.nginx.id)) {
        machine.nginx = (struct hm_permitted_key){0};
        hm_authorization_put_machine(state, machine, out);
    } else {
        retire_key(state, machine, fate, out);
        delete_record(state, hm_authorization_path("node", &machine.name), out);
        struct hm_name_list names;
        if (hm_view_name_list(&state->view, hm_name_list_path(&machine.name), &names)) {
            hm_departure_rules_lose_name_list(state, &machine.name, out);
        }
        hm_state_delete_name_list(state, hm_name_list_path(&machine.name), out);
    }
}

/* ---- membership changes ---- */

void hm_state_note_authorization(struct hm_state *state, const struct hm_member *member, bool is_in,
                                 bool has_left, struct hm_outcome *out)
{
    HM_LOCAL(hm_arena, arena);
    struct hm_authorization machine;
    struct hm_role_set roles = {.count = 0};
    uint64_t index = out->index;
    if (!hm_authorization_get(&state->view, hm_authorization_path("node", &member->name), &arena,
                              &machine) ||
        !hm_id_matches_key(&member->id, &machine.key.id) ||
        hm_authorization_is_revoked(&state->view, &member->id)) {
        return;
    }
    bool is_control = !has_left && hm_member_has_role(member, "control");
    hm_role_set_add(&roles, machine.roles, machine.roles_count);
    if (hm_authorization_allows(&machine, "control")) { /* the other roles outlast a demotion */
        struct hm_role_set wanted = hm_authorization_wanted(member);
        hm_role_set_add(&roles, wanted.items, wanted.count);
    }
    if (machine.is_control && !is_control) {
        HM_FILTER(roles.items, roles.count, role, !hm_name_is(&role->name, "control"));
        if (!has_left) {
            hm_state_invalidate_named_tokens(state, &machine.name, out);
        }
    }
    machine.roles = roles.items;
    machine.roles_count = roles.count;
    machine.is_control = is_control;
    machine.is_joining = machine.is_joining && !is_in;
    machine.addr = member->addr;
    machine.away_ms = is_in ? 0 : state->time_ms;
    hm_authorization_put_machine(state, machine, out);
    out->index = index;
}

/* ---- lite clients ---- */

bool hm_authorization_allows_all_lites(const struct hm_view *view)
{
    return find_record(view, &all_lites) != NULL;
}

bool hm_authorization_knows_lite(const struct hm_view *view, const struct hm_name *name)
{
    struct hm_lite lite;
    struct hm_authorization_record_path path = hm_authorization_path("lite", name);
    return find_record(view, &path) || hm_view_lite(view, name, &lite);
}

/* Checks the authorization of a lite client. If `key` is NULL, only the ID must match. */
static bool refuses_lite(const struct hm_view *view, const struct hm_name *name,
                         const struct hm_id *id, const struct hm_lite_key *key,
                         struct hm_outcome *out)
{
    HM_LOCAL(hm_arena, arena);
    struct hm_authorization authorization;
    struct hm_name machine;
    if (hm_authorization_of_name(view, name, &arena, &authorization) ||
        hm_authorization_is_nginx_name(name, &machine)) {
        hm_state_refuse(out, HM_NAME_TAKEN,
                        "name %s is reserved for a node; choose a different --name", name->text);
        return true;
    }
    bool is_authorized =
        hm_authorization_get(view, hm_authorization_path("lite", name), &arena, &authorization) &&
        hm_id_equal(&authorization.key.id, id) &&
        (!key || hm_bytes_equal(authorization.key.public_key, hm_lite_key_bytes(key)));
    if (is_authorized || hm_authorization_allows_all_lites(view)) {
        return false;
    }
    hm_state_refuse(out, HM_DENIED, "lite client %s is not authorized", name->text);
    return true;
}

bool hm_state_refuses_lite(const struct hm_state *state, const struct hm_lite *lite,
                           struct hm_outcome *out)
{
    return refuses_lite(&state->view, &lite->name, &lite->id, &lite->key, out);
}

bool hm_state_refuses_lapse(const struct hm_state *state, const struct hm_request_lapse *request,
                            struct hm_outcome *out)
{
    return refuses_lite(&state->view, &request->name, &request->id, NULL, out);
}

void hm_authorization_revoke_lite(struct hm_state *state, const struct hm_name *name,
                                  struct hm_outcome *out)
{
    struct hm_lite lite;
    delete_record(state, hm_authorization_path("lite", name), out);
    if (hm_view_lite(&state->view, name, &lite)) {
        hm_state_remove_lite(state, &lite, false, out);
    }
    hm_state_delete_name_list(state, hm_name_list_path(name), out);
}

/* Stores, under the name of a lite client, the name list that applies to the client now. */
static void pin_name_list(const struct hm_view *view, const struct hm_lite *lite,
                          struct hm_change_batch *batch)
{
    HM_LOCAL(hm_buf, value);
    struct hm_authorization_record_path path = hm_name_list_path(&lite->name);
    struct hm_name_list list = {.names = hm_bytes_of_text(HM_NAMES_ANY)};
    bool is_restricted = hm_view_name_list_of(view, &lite->id, &lite->name, true, &list);
    if (hm_bytes_equal(list.names, hm_view_names(view, path))) {
        return;
    }
    if (is_restricted) {
        hm_message_encode(&value, &HM_MSG(name_list, .holder = lite->name, .names = list.names));
        hm_change_batch_put(batch, HM_SCOPE_PERMITS, hm_bytes_of_text(path.text),
                            hm_buf_view(&value));
    } else {
        hm_change_batch_delete(batch, find_record(view, &path));
    }
}

/* Authorizes the registered lite clients one by one. Their changes share events, so that 10,000
 * records do not push all other events out of the ring. */
static void authorize_registered_lites(struct hm_state *state, struct hm_outcome *out)
{
    HM_LOCAL(hm_change_batch, batch);
    struct hm_name name = {0};
    for (struct hm_lite lite; hm_view_next_lite(&state->view, &name, &lite);) {
        HM_LOCAL(hm_buf, value);
        struct hm_authorization_record_path path = hm_authorization_path("lite", &lite.name);
        hm_message_encode(&value, &HM_MSG(authorization, .name = lite.name,
                                          .key = {lite.id, hm_lite_key_bytes(&lite.key)}));
        pin_name_list(&state->view, &lite, &batch);
        hm_change_batch_put(&batch, HM_SCOPE_PERMITS, hm_bytes_of_text(path.text),
                            hm_buf_view(&value));
    }
    hm_change_batch_emit(state, &batch, out);
    if (batch.count > 0) {
        out->index = state->view.index;
    }
}

/* Gives a name to a lite client. Another lite client that has the name is removed, because
 * consumers accept pushes from every lite client in the log. */
static void allow_lite(struct hm_state *state, const struct hm_request_allow *request,
                       struct hm_outcome *out)
{
    HM_LOCAL(hm_arena, arena);
    struct hm_authorization machine;
    struct hm_lite former;
    struct hm_bytes public_key = hm_lite_key_bytes(&request->lite);
    struct hm_id key_id = hm_key_id_of_public(public_key.data);
    if (request->name.size == 0 && request->undo) {
        authorize_registered_lites(state, out);
        delete_record(state, all_lites, out);
        hm_state_delete_name_list(state, hm_name_list_path(&request->name), out);
    } else if (request->name.size == 0) {
        hm_authorization_put(state, all_lites, &(struct hm_authorization){0}, out);
    } else if (request->undo || !hm_name_is_label(&request->name) ||
               hm_id_is_none(&request->lite.first)) {
        hm_state_refuse(out, HM_BAD_ARGUMENT, "a lite client needs a DNS label as name, and a key");
    } else if (hm_authorization_of_name(&state->view, &request->name, &arena, &machine)) {
        hm_state_refuse(out, HM_NAME_TAKEN, "name %s belongs to a node", request->name.text);
    } else {
        hm_authorization_put(
            state, hm_authorization_path("lite", &request->name),
            &(struct hm_authorization){.name = request->name,
                                       .key = {hm_lite_id_of(&key_id), public_key}},
            out);
        if (hm_view_lite(&state->view, &request->name, &former) &&
            !hm_lite_key_equal(&former.key, &request->lite)) {
            hm_state_remove_lite(state, &former, false, out);
        }
    }
}

/* ---- roles ---- */

/* Returns a role of the request that the machine's node or its nginx instance is using; or NULL. */
static const struct hm_label *find_used_role(const struct hm_view *view,
                                             const struct hm_request_allow *request,
                                             const struct hm_authorization *machine)
{
    struct hm_name nginx = hm_authorization_nginx_of(&machine->name);
    const struct hm_member *member = hm_members_find_name(&view->members, &machine->name);
    struct hm_role_set used =
        member ? hm_authorization_wanted(member) : (struct hm_role_set){.count = 0};
    member = hm_members_find_name(&view->members, &nginx);
    if (member && hm_id_matches_key(&member->id, &machine->nginx.id)) {
        hm_role_set_add(&used, member->roles, member->roles_count);
    }
    if (machine->is_control) { /* a voter that is offline keeps its vote */
        hm_role_set_add(&used, &(struct hm_label){hm_name_of("control")}, 1);
    }
    return HM_FIND(request->roles, request->roles_count, role,
                   hm_roles_have(used.items, used.count, role->name.text));
}

/* Returns true if the list contains one of the request's roles. */
static bool has_requested_role(const struct hm_request_allow *request, const struct hm_label *roles,
                               uint32_t count)
{
    return HM_FIND(request->roles, request->roles_count, role,
                   hm_roles_have(roles, count, role->name.text)) != NULL;
}

/* Invalidates the named tokens of a machine that loses roles, and describes the result in the
 * outcome's reason. Former roles count too, because release 1.0 may have removed them. */
static void invalidate_tokens(struct hm_state *state, const struct hm_request_allow *request,
                              const struct hm_authorization *machine, struct hm_outcome *out)
{
    HM_LOCAL(hm_arena, arena);
    HM_LOCAL(hm_buf, notice);
    struct hm_token_record token;
    if (has_requested_role(request, machine->roles, machine->roles_count) ||
        has_requested_role(request, machine->held_roles, machine->held_roles_count)) {
        hm_state_invalidate_named_tokens(state, &machine->name, out);
        hm_buf_append_text(&notice, "Earlier tokens for this name are now invalid.");
    } else {
        hm_buf_append_text(&notice, "The machine had no such role.");
    }
    if (hm_view_token(&state->view, machine->token, &arena, &token) &&
        !hm_token_end(&token, state->time_ms) &&
        has_requested_role(request, token.terms.roles, token.terms.roles_count)) {
        hm_buf_printf(&notice,
                      " The token that admitted the machine still grants the role: run `hivemind "
                      "token revoke %08x`.",
                      machine->token);
    }
    snprintf(out->reason, sizeof out->reason, "%s", hm_buf_text(&notice));
}

static void change_roles(struct hm_state *state, const struct hm_request_allow *request,
                         struct hm_outcome *out)
{
    HM_LOCAL(hm_arena, arena);
    struct hm_authorization machine;
    struct hm_role_set roles = {.count = 0};
    const struct hm_label *used;
    if (hm_roles_have(request->roles, request->roles_count, HM_ROLE_LITE)) {
        allow_lite(state, request, out);
        return;
    }
    if (!hm_authorization_get(&state->view, hm_authorization_path("node", &request->name), &arena,
                              &machine)) {
        hm_state_refuse(out, HM_NOT_FOUND, "no machine named %s is authorized", request->name.text);
        return;
    }
    if (request->undo && (used = find_used_role(&state->view, request, &machine))) {
        hm_state_refuse(out, HM_CONFLICT, "%s is using role %s", machine.name.text,
                        used->name.text);
        return;
    }
    if (request->undo) {
        invalidate_tokens(state, request, &machine, out);
    }
    hm_role_set_add(&roles, machine.roles, machine.roles_count);
    hm_role_set_add(&roles, request->roles, request->roles_count);
    HM_FILTER(roles.items, roles.count, role,
              !request->undo ||
                  !hm_roles_have(request->roles, request->roles_count, role->name.text));
    machine.roles = roles.items;
    machine.roles_count = roles.count;
    hm_authorization_put_machine(state, machine, out);
    if (!hm_id_is_none(&machine.nginx.id) && !hm_authorization_allows(&machine, "nginx") &&
        !hm_authorization_allows(&machine, "control")) {
        hm_authorization_remove_key(state, machine.nginx.id, HM_KEY_FORGOTTEN, out);
    }
    hm_state_set_result(
        state, &(struct hm_message){.kind = HM_MSG_authorization, .authorization = machine}, out);
}

static bool admits_all_lites(const struct hm_request_allow *request)
{
    return request->name.size == 0 && !request->undo &&
           hm_roles_have(request->roles, request->roles_count, HM_ROLE_LITE);
}

void hm_decide_allow(struct hm_state *state, const struct hm_request_allow *request,
                     struct hm_outcome *out)
{
    struct hm_bytes names = hm_view_names(&state->view, hm_name_list_path(&request->name));
    if (!admits_all_lites(request) || !hm_state_refuses_all_lites(state, names, out)) {
        change_roles(state, request, out);
    }
}

/* ---- name lists ---- */

/* A machine can enroll again, and then gets the list of its token. So a narrower list invalidates
 * the tokens for the machine's name, and the result reports a wider token that remains usable. */
static void allow_machine_names(struct hm_state *state, const struct hm_authorization *machine,
                                struct hm_bytes names, struct hm_allowed_names *result,
                                struct hm_outcome *out)
{
    HM_LOCAL(hm_arena, arena);
    const struct hm_view *view = &state->view;
    struct hm_token_record token;
    result->roles = machine->roles;
    result->roles_count = machine->roles_count;
    result->invalidated =
        !hm_names_include(names, hm_view_names(view, hm_name_list_path(&machine->name)));
    if (result->invalidated) {
        hm_state_invalidate_named_tokens(state, &machine->name, out);
    }
    if (hm_view_token(view, machine->token, &arena, &token) &&
        !hm_token_end(&token, state->time_ms) &&
        !hm_names_include(names, hm_view_names(view, hm_name_list_token_path(machine->token)))) {
        result->token = machine->token;
    }
    result->withdrawn = hm_state_restrict_machine(state, machine, names, out);
}

/* Returns true, with the refusal in `out`, if the request cannot be applied as a whole. */
static bool refuses_allow_names(const struct hm_state *state,
                                const struct hm_request_allow_names *request,
                                struct hm_outcome *out)
{
    HM_LOCAL(hm_arena, arena);
    const struct hm_request_allow *allow = &request->allow;
    struct hm_authorization machine = {0};
    struct hm_authorization_record_path lite = hm_authorization_path("lite", &allow->name);
    bool is_machine = hm_authorization_get(
        &state->view, hm_authorization_path("node", &allow->name), &arena, &machine);
    bool is_control = hm_authorization_allows(&machine, "control") ||
                      hm_roles_have(allow->roles, allow->roles_count, "control");
    if (hm_state_refuses_name_list(request->names, out)) {
        return true;
    }
    if (allow->undo) {
        hm_state_refuse(out, HM_BAD_ARGUMENT, "cannot remove roles and set a name list together");
    } else if (is_control && hm_names_are_restricted(request->names)) {
        hm_state_refuse(out, HM_DENIED,
                        "cannot limit the names of %s: role control permits every name",
                        allow->name.text);
    } else if (allow->roles_count == 0 && !is_machine && !find_record(&state->view, &lite)) {
        hm_state_refuse(out, HM_NOT_FOUND, "no machine or lite client named %s is authorized",
                        allow->name.text);
    } else {
        return admits_all_lites(allow) ? hm_state_refuses_all_lites(state, request->names, out)
                                       : hm_state_refuses_host_list(state, request->names, out);
    }
    return true;
}

void hm_decide_allow_names(struct hm_state *state, const struct hm_request_allow_names *request,
                           struct hm_outcome *out)
{
    HM_LOCAL(hm_arena, arena);
    const struct hm_name *name = &request->allow.name;
    struct hm_message result = HM_MSG(allowed_names);
    struct hm_authorization machine;
    if (!refuses_allow_names(state, request, out) && request->allow.roles_count) {
        change_roles(state, &request->allow, out);
    }
    if (out->status != HM_OK) {
        return;
    }
    if (hm_authorization_get(&state->view, hm_authorization_path("node", name), &arena, &machine)) {
        allow_machine_names(state, &machine, request->names, &result.allowed_names, out);
    } else {
        result.allowed_names.is_lite = true;
        result.allowed_names.withdrawn = hm_state_restrict_lites(state, name, request->names, out);
    }
    out->index = state->view.index;
    hm_state_set_result(state, &result, out);
}
