/* The rules of admission: how a token, the root key or a machine's daemon binds a name to a key.
 *
 * Each admission is planned without changing the state, so that the leader can refuse it before it
 * reaches the log, and is then applied. */
#include "core/crypto/offline_token.h"
#include "core/state/authorization/authorization_rules.h"
#include "core/state/authorization/join_token_rules.h"
#include "core/state/authorization/name_list_rules.h"
#include "core/state/state_internal.h"

/* A machine that was admitted as a control node counts as one for this long before it joins. */
#define CONTROL_PENDING_MS     (10u * 60u * 1000u)
#define EPHEMERAL_RETENTION_MS HM_TOKEN_DAY_MS
/* A table with more records than this is searched for expired records only when its size is a
 * multiple of this number, so that admitting n machines does not take n * n steps. */
#define SWEEP_EVERY 64u

#define CHALLENGE_MS 10000u /* lifetime of an enrollment challenge */

#define ZONES_BYTES  400u /* maximum size of the zone names in the reply */
#define CONTROLS_MAX 8u   /* maximum number of control nodes in an enroll_answer message */
#define ZONES_MAX    8u

struct admission {
    /* The request. */
    struct hm_name name;
    struct hm_permitted_key key;
    struct hm_addr addr;
    struct hm_role_set wanted; /* the requested roles; empty: all default roles except control */
    bool may_control;          /* accepts role control if there are too few control nodes */
    uint64_t time_ms;
    /* The plan. */
    struct hm_token_record token; /* without a public key: no token is used */
    bool is_new_token;
    struct hm_bytes names;       /* the token's name list, or HM_NAMES_ANY; in `arena` */
    bool is_repeated;            /* the token has admitted this key before, and it has not joined */
    struct hm_role_set roles;    /* the roles that are granted */
    struct hm_authorization own; /* the key's current authorization; all zero: none */
    struct hm_authorization replaced; /* the name's current holder, if that is another key */
    /* For an nginx key, the authorization of its machine; otherwise all zero. */
    struct hm_authorization machine;
    struct hm_arena arena;
};

static void admission_fini(struct admission *admission)
{
    hm_arena_fini(&admission->arena);
}

static uint32_t token_id(const struct admission *admission)
{
    return hm_state_token_id(admission->token.terms.public_key);
}

static bool grants_role(const struct admission *admission, const char *role)
{
    return hm_roles_have(admission->roles.items, admission->roles.count, role);
}

static bool is_expired(const struct hm_authorization *machine, uint64_t time_ms)
{
    return machine->ephemeral && machine->away_ms &&
           machine->away_ms + EPHEMERAL_RETENTION_MS <= time_ms;
}

/* Returns true if the machine was recently admitted as a control node, and has not joined yet. */
static bool is_joining_control(const struct hm_authorization *machine, uint64_t time_ms)
{
    return machine->is_joining && hm_authorization_allows(machine, "control") &&
           time_ms < machine->away_ms + CONTROL_PENDING_MS;
}

size_t hm_state_count_controls(const struct hm_state *state, const struct hm_name *except,
                               uint64_t time_ms)
{
    HM_LOCAL(hm_arena, arena);
    const struct hm_view *view = &state->view;
    struct hm_members_walk walk = {0};
    size_t count = 0;
    for (const struct hm_member *one; (one = hm_members_next(&view->members, "control", &walk));) {
        if (!(one->feeds & HM_MEMBER_LEAVES_CONTROL) && !hm_name_equal_nocase(&one->name, except)) {
            count++;
        }
    }
    struct hm_range all = hm_authorization_range(view, "node");
    for (size_t i = all.first; time_ms && i < all.end && count < HM_STATE_CONTROLS_WANTED; i++) {
        struct hm_authorization machine;
        if (hm_authorization_read(view->records.items[i], &arena, &machine) &&
            is_joining_control(&machine, time_ms) && !hm_name_equal_nocase(&machine.name, except)) {
            count++;
        }
        hm_arena_clear(&arena);
    }
    return count;
}

/* ---- planning. Each function returns false after it has filled in the refusal. ---- */

static bool check_key(const struct hm_state *state, struct admission *admission,
                      struct hm_outcome *out)
{
    (void)hm_authorization_of_key(&state->view, &admission->key.id, &admission->arena,
                                  &admission->own);
    if (!hm_name_is_label(&admission->name) || hm_id_is_none(&admission->key.id)) {
        hm_state_refuse(out, HM_BAD_ARGUMENT, "a machine needs a key, and a DNS label as name");
    } else if (admission->own.revoked) {
        hm_state_refuse(out, HM_CONFLICT, "the key of this machine was revoked");
    } else if (hm_authorization_is_collision(&state->view, &admission->key.id,
                                             admission->key.public_key)) {
        hm_state_refuse(out, HM_BAD_ARGUMENT, "another key has the same key ID");
    } else if (admission->own.name.size &&
               !hm_name_equal_nocase(&admission->own.name, &admission->name)) {
        hm_state_refuse(out, HM_BAD_CONFIG, "the key of this node is bound to the name %s",
                        admission->own.name.text);
    } else {
        return true;
    }
    return false;
}

/* Finds the token's record, or makes one from the certificate of an offline token. */
static bool find_token(const struct hm_state *state, struct hm_bytes public_key,
                       struct hm_bytes certificate, struct admission *admission,
                       struct hm_outcome *out)
{
    struct hm_token_record *token = &admission->token;
    uint32_t id = hm_state_token_id(public_key);
    if (!hm_view_token(&state->view, id, &admission->arena, token)) {
        token->offline = hm_token_read_terms(certificate, &admission->arena, &token->terms);
        admission->is_new_token = true;
    }
    if (id == 0 || !hm_bytes_equal(token->terms.public_key, public_key) ||
        token->offline != (certificate.size > 0)) {
        hm_state_refuse(out, HM_NOT_FOUND, "token %08x is unknown", id);
        return false;
    }
    struct hm_bytes names = admission->is_new_token
                                ? hm_token_read_names(certificate)
                                : hm_view_names(&state->view, hm_name_list_token_path(id));
    admission->names = hm_arena_copy(&admission->arena, names);
    if (hm_names_are_restricted(names) && hm_state_refuses_host_list(state, names, out)) {
        return false;
    }
    return !admission->is_new_token || hm_state_has_room_for_token(state, admission->time_ms, out);
}

/* A token for NAME also admits the name that is reserved for the nginx instance of NAME. */
static bool is_named_by_token(const struct admission *admission)
{
    const struct hm_name *name = &admission->token.terms.name;
    struct hm_name nginx = hm_authorization_nginx_of(name);
    return hm_name_equal_nocase(name, &admission->name) ||
           hm_name_equal_nocase(&nginx, &admission->name);
}

/* DNS serves HOST.ZONE like a service. A machine that chooses its own name must therefore choose
 * it from the token's name list. */
static bool is_name_listed(const struct admission *admission)
{
    return admission->token.terms.name.size || !hm_names_are_restricted(admission->names) ||
           hm_names_match_label(admission->names, &admission->name);
}

/* Returns true if the token was issued before the revocation or demotion at `path`. */
static bool predates_record(const struct hm_state *state, struct hm_authorization_record_path path,
                            struct admission *admission)
{
    struct hm_authorization record;
    return hm_authorization_get(&state->view, path, &admission->arena, &record) &&
           admission->token.terms.issued_ms <= record.away_ms;
}

static bool predates_revocation(const struct hm_state *state, const struct hm_name *name,
                                struct admission *admission)
{
    return predates_record(state, hm_authorization_path("revoked", name), admission);
}

static bool check_token(const struct hm_state *state, struct admission *admission,
                        struct hm_outcome *out)
{
    struct hm_token_record token = admission->token;
    const struct hm_name *name = &token.terms.name;
    uint32_t id = token_id(admission);
    admission->is_repeated = admission->own.token == id && admission->own.is_joining;
    if (admission->is_repeated) {
        token.used = 0;
    }
    const char *end = hm_token_end(&token, admission->time_ms);
    if (name->size && predates_record(state, hm_authorization_demotion_path(name), admission)) {
        hm_state_refuse(out, HM_DENIED,
                        "token %08x was issued before a role or a name of %s was removed", id,
                        name->text);
    } else if (end) {
        hm_state_refuse(out, HM_DENIED, "token %08x is %s", id, end);
    } else if (name->size && !is_named_by_token(admission)) {
        hm_state_refuse(out, HM_DENIED, "token %08x is only for the name %s", id, name->text);
    } else if (name->size && (predates_revocation(state, name, admission) ||
                              predates_revocation(state, &admission->name, admission))) {
        hm_state_refuse(out, HM_DENIED, "token %08x was issued before %s was revoked", id,
                        name->text);
    } else if (!is_name_listed(admission)) {
        hm_state_refuse(out, HM_NAME_TAKEN,
                        "name %s is not in the name list of token %08x (%.*s): use a listed name, "
                        "or a token with both --name and --names",
                        admission->name.text, id, hm_state_display_size(admission->names),
                        (const char *)admission->names.data);
    } else {
        return true;
    }
    return false;
}

static void choose_roles(const struct hm_state *state, struct admission *admission)
{
    const struct hm_role_set *wanted = &admission->wanted;
    const struct hm_token_terms *terms = &admission->token.terms;
    HM_EACH(terms->roles, terms->roles_count, role) {
        bool is_granted = !admission->token.default_roles ||
                          hm_roles_have(wanted->items, wanted->count, role->name.text);
        if (!is_granted && hm_name_is(&role->name, "control")) {
            is_granted = admission->may_control &&
                         hm_state_count_controls(state, &admission->name, admission->time_ms) <
                             HM_STATE_CONTROLS_WANTED;
        } else if (!is_granted) {
            is_granted = wanted->count == 0;
        }
        hm_role_set_add(&admission->roles, role, is_granted);
    }
}

/* A token that many machines share must not let one of them take the name of another. */
static bool may_replace(const struct admission *admission)
{
    const struct hm_token_terms *terms = &admission->token.terms;
    const struct hm_authorization *holder = &admission->replaced;
    bool is_by_root = terms->public_key.size == 0;
    bool grants_control = hm_roles_have(terms->roles, terms->roles_count, "control");
    if (is_by_root || terms->name.size || is_expired(holder, admission->time_ms)) {
        return true;
    }
    if (hm_authorization_allows(holder, "control")) {
        return grants_control;
    }
    return terms->uses == 1 || (holder->ephemeral && holder->token == token_id(admission));
}

/* Returns the ephemeral machine that has been offline longest, or a record without a key if
 * there is none. */
static struct hm_authorization find_evictable(const struct hm_view *view, struct hm_arena *arena)
{
    struct hm_range all = hm_authorization_range(view, "node");
    struct hm_authorization oldest = {.away_ms = UINT64_MAX};
    for (size_t i = all.first; i < all.end; i++) {
        struct hm_authorization machine;
        if (hm_authorization_read(view->records.items[i], arena, &machine) && machine.ephemeral &&
            machine.away_ms && machine.away_ms < oldest.away_ms) {
            oldest = machine;
        }
    }
    return oldest;
}

static size_t count_machines(const struct hm_view *view)
{
    struct hm_range all = hm_authorization_range(view, "node");
    return all.end - all.first;
}

static bool check_name(const struct hm_state *state, struct admission *admission,
                       struct hm_outcome *out)
{
    const struct hm_view *view = &state->view;
    const struct hm_name *name = &admission->name;
    const struct hm_member *member = hm_members_find_name(&view->members, name);
    struct hm_authorization holder;
    struct hm_name machine;
    if (hm_authorization_is_nginx_name(name, &machine)) {
        HM_FILTER(admission->roles.items, admission->roles.count, role,
                  hm_name_is(&role->name, "nginx"));
        if (admission->roles.count == 0) {
            hm_state_refuse(out, HM_DENIED, "name %s is reserved for role nginx", name->text);
            return false;
        }
    }
    bool is_bound = hm_authorization_of_name(view, name, &admission->arena, &holder);
    bool is_taken = is_bound && !hm_id_equal(&holder.key.id, &admission->key.id);
    if (is_taken) {
        admission->replaced = holder;
    }
    if (hm_authorization_knows_lite(view, name)) {
        hm_state_refuse(out, HM_NAME_TAKEN, "name %s belongs to a lite client", name->text);
    } else if (is_taken && !may_replace(admission)) {
        hm_state_refuse(out, HM_NAME_TAKEN, "name %s belongs to another machine, last seen at %s",
                        name->text, HM_IP_TEXT(&holder.addr));
    } else if (is_taken && member) {
        hm_state_refuse(out, HM_EXISTS, "name %s is in use by the member at %s", name->text,
                        HM_ADDR_TEXT(&member->addr));
    } else if (!is_bound && count_machines(view) >= HM_AUTHORIZATIONS_MAX &&
               !find_evictable(view, &admission->arena).ephemeral) {
        hm_state_refuse(out, HM_FULL, "the cluster has reached the limit of %u machines",
                        HM_AUTHORIZATIONS_MAX);
    } else {
        return true;
    }
    return false;
}

/* Plans the admission by the token that find_token() has found. */
static bool plan_by_token(const struct hm_state *state, struct admission *admission,
                          struct hm_outcome *out)
{
    if (!check_token(state, admission, out)) {
        return false;
    }
    choose_roles(state, admission);
    return check_name(state, admission, out);
}

/* Plans the admission of an nginx key. An endorsement signed by the machine's daemon adds the key
 * to the machine's record. */
static bool plan_by_daemon(const struct hm_state *state, const struct hm_endorsement *endorsement,
                           struct admission *admission, struct hm_outcome *out)
{
    const struct hm_view *view = &state->view;
    struct hm_id signer = hm_endorsement_signer(endorsement);
    struct hm_authorization *machine = &admission->machine;
    struct hm_authorization other;
    bool may_sign =
        hm_authorization_get(view, hm_authorization_key_path(&signer), &admission->arena, &other) &&
        hm_authorization_get(view, hm_authorization_path("node", &other.name), &admission->arena,
                             machine) &&
        hm_bytes_equal(machine->key.public_key, endorsement->signer) &&
        (hm_authorization_allows(machine, "nginx") || hm_authorization_allows(machine, "control"));
    struct hm_name name = hm_authorization_nginx_of(&machine->name);
    if (!may_sign) {
        hm_state_refuse(out, HM_DENIED, "the machine of this nginx instance lacks role nginx");
    } else if (!hm_name_equal_nocase(&name, &admission->name)) {
        hm_state_refuse(out, HM_DENIED, "this nginx instance must have the name %s", name.text);
    } else if (admission->own.name.size ||
               (hm_authorization_of_name(view, &name, &admission->arena, &other) &&
                !hm_id_equal(&other.key.id, &machine->nginx.id))) {
        hm_state_refuse(out, HM_NAME_TAKEN, "the key or the name of %s belongs to another machine",
                        name.text);
    } else {
        return true;
    }
    return false;
}

static bool plan_admit(const struct hm_state *state, const struct hm_request_admit *request,
                       uint64_t time_ms, struct admission *admission, struct hm_outcome *out)
{
    const struct hm_endorsement *endorsement = &request->endorsement;
    *admission =
        (struct admission){.name = request->member.name,
                           .key = {hm_key_id_in(&request->member.id), endorsement->public_key},
                           .addr = request->member.addr,
                           .wanted = hm_authorization_wanted(&request->member),
                           .time_ms = time_ms};
    if (!check_key(state, admission, out)) {
        return false;
    }
    switch (endorsement->kind) {
    case HM_ENDORSEMENT_JOINS:
        return find_token(state, endorsement->signer, endorsement->certificate, admission, out) &&
               plan_by_token(state, admission, out);
    case HM_ENDORSEMENT_ROOT:
        admission->roles = admission->wanted;
        return check_name(state, admission, out);
    case HM_ENDORSEMENT_NGINX:
        return plan_by_daemon(state, endorsement, admission, out);
    default:
        hm_state_refuse(out, HM_BAD_ARGUMENT, "the letter is not for joining");
        return false;
    }
}

/* Anyone on the network can record an enrollment request. The request is therefore valid only for
 * a few seconds, and only until the record of its name changes, which an accepted request does. */
static bool check_challenge(const struct hm_state *state,
                            const struct hm_enroll_challenge *challenge,
                            const struct admission *admission, struct hm_outcome *out)
{
    struct hm_authorization_record_path path = hm_authorization_path("node", &admission->name);
    const struct hm_record *record =
        hm_records_of(&state->view.records, HM_SCOPE_PERMITS, hm_bytes_of_text(path.text));
    bool is_recent = challenge->index && challenge->time_ms + CHALLENGE_MS > admission->time_ms;
    if (!is_recent || (record && record->index > challenge->index)) {
        hm_state_refuse(out, HM_STALE, "the request lacks a current challenge");
        return false;
    }
    return true;
}

static bool plan_enroll(const struct hm_state *state, const struct hm_request_enroll *request,
                        uint64_t time_ms, struct admission *admission, struct hm_outcome *out)
{
    *admission = (struct admission){.name = request->name,
                                    .key.public_key = request->key,
                                    .addr = request->addr,
                                    .may_control = request->control,
                                    .time_ms = time_ms};
    if (request->key.size == HM_PUBLIC_KEY_BYTES) {
        admission->key.id = hm_key_id_of_public(request->key.data);
    }
    hm_role_set_add(&admission->wanted, request->roles, request->roles_count);
    /* Without a certificate, an offline token is unknown: it never fetches the cluster key. */
    return find_token(state, request->public_key, (struct hm_bytes){0}, admission, out) &&
           check_challenge(state, &request->challenge, admission, out) &&
           check_key(state, admission, out) && plan_by_token(state, admission, out);
}

bool hm_state_refuses_admit(const struct hm_state *state, const struct hm_request_admit *request,
                            uint64_t time_ms, struct hm_outcome *out)
{
    HM_LOCAL(admission, admission);
    return !plan_admit(state, request, time_ms, &admission, out);
}

bool hm_state_refuses_enroll(const struct hm_state *state, const struct hm_request_enroll *request,
                             uint64_t time_ms, struct hm_outcome *out)
{
    HM_LOCAL(admission, admission);
    return !plan_enroll(state, request, time_ms, &admission, out);
}

/* ---- applying ---- */

static bool is_sweep_due(size_t count)
{
    return count < SWEEP_EVERY || count % SWEEP_EVERY == 0;
}

/* Deletes the records of expired ephemeral machines. If the table is still full, evicts the
 * ephemeral machine that has been offline longest. */
static void make_room(struct hm_state *state, struct hm_outcome *out)
{
    HM_LOCAL(hm_arena, arena);
    struct hm_range all = hm_authorization_range(&state->view, "node");
    HM_AUTO_FREE struct hm_id *expired = NULL;
    size_t count = 0;
    if (!is_sweep_due(all.end - all.first)) {
        return;
    }
    for (size_t i = all.first; i < all.end; i++, hm_arena_clear(&arena)) {
        struct hm_authorization machine;
        if (hm_authorization_read(state->view.records.items[i], &arena, &machine) &&
            is_expired(&machine, state->time_ms)) {
            HM_APPEND(expired, count) = machine.key.id;
        }
    }
    HM_EACH(expired, count, key) {
        hm_authorization_remove_key(state, *key, HM_KEY_FORGOTTEN, out);
    }
    if (count_machines(&state->view) >= HM_AUTHORIZATIONS_MAX) {
        hm_authorization_remove_key(state, find_evictable(&state->view, &arena).key.id,
                                    HM_KEY_FORGOTTEN, out);
    }
}
_Static_assert(HM_AUTHORIZATIONS_MAX % SWEEP_EVERY == 0 && HM_STATE_TOKENS_MAX % SWEEP_EVERY == 0,
               "a full table is always swept");

static void use_token(struct hm_state *state, struct admission *admission, struct hm_outcome *out)
{
    struct hm_range all = hm_records_range(&state->view.records, HM_SCOPE_TOKENS);
    if (admission->is_new_token && is_sweep_due(all.end - all.first)) {
        hm_state_expire_tokens(state, out);
    }
    admission->token.used++;
    hm_state_put_token(state, &admission->token, out);
    hm_state_put_name_list(state, hm_name_list_token_path(token_id(admission)),
                           (struct hm_name_list){.names = admission->names}, out);
}

/* Gives the machine the name list of its token. Unlike roles, lists are never merged. */
static void copy_name_list(struct hm_state *state, const struct admission *admission,
                           const struct hm_authorization *machine, bool is_new,
                           struct hm_outcome *out)
{
    struct hm_authorization_record_path path = hm_name_list_path(&machine->name);
    if (is_new) {
        hm_state_put_name_list(state, path, hm_name_list_for_machine(machine, admission->names),
                               out);
    } else if (!hm_bytes_equal(hm_view_names(&state->view, path), admission->names)) {
        (void)hm_state_restrict_machine(state, machine, admission->names, out);
    }
}

static void bind_name(struct hm_state *state, struct admission *admission, struct hm_outcome *out)
{
    struct hm_authorization machine;
    const struct hm_authorization *replaced = &admission->replaced;
    if (replaced->name.size) {
        /* Only the daemon's key may be new. The new daemon can admit the same nginx key again. */
        hm_authorization_remove_key(state, replaced->nginx.id, HM_KEY_FORGOTTEN, out);
        hm_authorization_remove_key(state, replaced->key.id,
                                    replaced->ephemeral ? HM_KEY_FORGOTTEN : HM_KEY_DENIED, out);
    }
    bool is_new = !hm_authorization_get(
        &state->view, hm_authorization_path("node", &admission->name), &admission->arena, &machine);
    if (is_new) {
        /* An nginx key that becomes a machine leaves the record of its former machine. */
        hm_authorization_remove_key(state, admission->key.id, HM_KEY_FORGOTTEN, out);
        make_room(state, out);
        machine = (struct hm_authorization){.name = admission->name,
                                            .key = admission->key,
                                            .addr = admission->addr,
                                            .had = admission->own.had,
                                            .away_ms = state->time_ms};
    }
    /* The new key may be on the replaced machine, which still knows the secrets of its roles. */
    struct hm_role_set held = {.count = 0};
    machine.had |= replaced->had & (uint8_t)~HM_HAD_CONTROL;
    machine.had |= hm_authorization_add_held_roles(&admission->own, &held);
    machine.had |= hm_authorization_add_held_roles(replaced, &held);
    machine.had |= hm_authorization_add_held_roles(&machine, &held);
    machine.held_roles = held.items;
    machine.held_roles_count = held.count;
    hm_role_set_add(&admission->roles, machine.roles, machine.roles_count);
    machine.roles = admission->roles.items;
    machine.roles_count = admission->roles.count;
    machine.ephemeral = admission->token.terms.ephemeral;
    if (token_id(admission)) {
        machine.token = token_id(admission);
        machine.is_joining = true;
    }
    if (token_id(admission) && !admission->is_repeated) {
        use_token(state, admission, out);
    }
    if (token_id(admission) && (is_new || !admission->is_repeated)) {
        copy_name_list(state, admission, &machine, is_new, out);
    }
    hm_authorization_put_machine(state, machine, out);
}

void hm_decide_admit(struct hm_state *state, const struct hm_request_admit *request,
                     struct hm_outcome *out)
{
    HM_LOCAL(admission, admission);
    struct hm_authorization *machine = &admission.machine;
    if (!plan_admit(state, request, state->time_ms, &admission, out)) {
        return;
    }
    if (request->endorsement.kind != HM_ENDORSEMENT_NGINX) {
        bind_name(state, &admission, out);
        return;
    }
    if (!hm_id_is_none(&machine->nginx.id)) {
        hm_authorization_remove_key(state, machine->nginx.id, HM_KEY_FORGOTTEN, out);
    }
    machine->nginx = admission.key;
    hm_authorization_put_machine(state, *machine, out);
}

void hm_state_authorize_control(struct hm_state *state, const struct hm_member *member,
                                struct hm_bytes public_key, struct hm_outcome *out)
{
    HM_LOCAL(admission, admission);
    struct hm_authorization holder;
    admission = (struct admission){.name = member->name,
                                   .key = {hm_key_id_in(&member->id), public_key},
                                   .addr = member->addr,
                                   .roles = hm_authorization_wanted(member)};
    struct hm_authorization_record_path path = hm_authorization_path("node", &member->name);
    struct hm_permitted_key nginx = {0};
    if (hm_authorization_get(&state->view, path, &admission.arena, &holder) &&
        !hm_id_equal(&holder.key.id, &admission.key.id)) {
        nginx = holder.nginx; /* keep the nginx key: only the daemon has a new key */
        holder.nginx = (struct hm_permitted_key){0};
        hm_authorization_put(state, path, &holder, out);
        admission.replaced = holder;
    }
    bind_name(state, &admission, out);
    if (!hm_id_is_none(&nginx.id) &&
        hm_authorization_get(&state->view, path, &admission.arena, &holder)) {
        holder.nginx = nginx;
        hm_authorization_put_machine(state, holder, out);
    }
}

/* ---- the answer to an enrollment ---- */

static void list_controls(const struct hm_view *view, const struct hm_request_enroll *request,
                          struct hm_arena *arena, struct hm_enroll_answer *answer)
{
    answer->controls = hm_arena_alloc(arena, CONTROLS_MAX, sizeof *answer->controls);
    for (size_t i = 0; i < view->members.count; i++) {
        const struct hm_member *member = view->members.items[i];
        if (!hm_member_has_role(member, "control") ||
            hm_name_equal_nocase(&member->name, &request->name)) {
            continue;
        }
        answer->control_total++;
        if (answer->controls_count < CONTROLS_MAX) {
            answer->controls[answer->controls_count++].addr = member->addr;
        }
    }
}

static void list_zones(const struct hm_state *state, struct hm_arena *arena,
                       struct hm_enroll_answer *answer)
{
    const struct hm_view *view = &state->view;
    struct hm_range range = hm_records_range(&view->records, HM_SCOPE_ZONES);
    size_t bytes = 0;
    answer->zones = hm_arena_alloc(arena, ZONES_MAX, sizeof *answer->zones);
    for (size_t i = range.first; i < range.end && answer->zones_count < ZONES_MAX; i++) {
        struct hm_bytes zone = view->records.items[i]->key;
        if (!hm_view_zone_is_abandoned(view, zone) && bytes + zone.size <= ZONES_BYTES) {
            answer->zones[answer->zones_count++].name = zone;
            bytes += zone.size;
        }
    }
}

void hm_state_challenge_enrollment(const struct hm_state *state, uint32_t id, uint64_t time_ms,
                                   struct hm_arena *arena, struct hm_enroll_answer *answer)
{
    struct hm_token_record token;
    answer->challenges = hm_arena_alloc(arena, 1, sizeof *answer->challenges);
    answer->challenges[0] = (struct hm_enroll_challenge){state->view.index, time_ms};
    answer->challenges_count = 1;
    if (hm_view_token(&state->view, id, arena, &token) && !token.default_roles) {
        answer->roles = token.terms.roles;
        answer->roles_count = token.terms.roles_count;
    }
}

/* Has the machine already joined by this token? Then `hivemind join` is being repeated,
 * which must neither spend a use of the token nor restore roles. */
static bool has_joined_by_token(const struct admission *admission)
{
    return admission->own.token == token_id(admission) && !admission->own.is_joining &&
           hm_name_equal_nocase(&admission->own.name, &admission->name);
}

void hm_decide_enroll(struct hm_state *state, const struct hm_request_enroll *request,
                      struct hm_outcome *out)
{
    HM_LOCAL(admission, admission);
    const struct hm_token_record *token = &admission.token;
    if (!plan_enroll(state, request, state->time_ms, &admission, out)) {
        return;
    }
    if (!has_joined_by_token(&admission)) {
        bind_name(state, &admission, out);
    }
    out->index = state->view.index;
    struct hm_message message =
        HM_MSG(enroll_answer, .cluster = state->view.cluster, .seen = request->addr,
               .becomes_control = request->control && grants_role(&admission, "control"),
               .roles = token->terms.roles,
               .roles_count = token->default_roles ? 0 : token->terms.roles_count);
    HM_LOCAL(hm_buf, notice);
    if (admission.replaced.name.size) { /* answers are not stored, so no feature level applies */
        hm_buf_printf(&notice, "replaced an offline machine of the same name, last seen at %s",
                      HM_IP_TEXT(&admission.replaced.addr));
        message.enroll_answer.reason = hm_buf_view(&notice);
    }
    list_controls(&state->view, request, &admission.arena, &message.enroll_answer);
    list_zones(state, &admission.arena, &message.enroll_answer);
    hm_state_set_result(state, &message, out);
}
