/* The rules that create, revoke and expire join tokens. */
#include "core/state/authorization/join_token_rules.h"

#include "core/crypto/offline_token.h"
#include "core/state/authorization/authorization_rules.h"
#include "core/state/authorization/name_list_rules.h"
#include "core/state/state_internal.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#define HM_STATE_TOKEN_USES_MAX                                       \
    1000u /* maximum uses of a token that is not offline or ephemeral \
           */
/* Maximum lifetime of a token that is not offline or ephemeral. */
#define HM_STATE_TOKEN_LASTS_MS (7 * HM_TOKEN_DAY_MS)
#define RETENTION_MS HM_TOKEN_DAY_MS /* retention after expiry, so that errors can report it */
#define MACHINES_MAX 64u             /* maximum number of machines in a struct token_view */

uint32_t hm_state_token_id(struct hm_bytes public_key)
{
    struct hm_reader in = hm_reader_of(public_key);
    return hm_get_u32(&in);
}

const char *hm_token_terms_fault(const struct hm_token_terms *terms, bool offline)
{
    bool is_long_lived = offline || terms->ephemeral;
    bool grants_control = hm_roles_have(terms->roles, terms->roles_count, "control");
    uint64_t lasts_ms = terms->until_ms - terms->issued_ms;
    if (terms->roles_count == 0 || hm_token_roles_bytes(terms) > HM_TOKEN_ROLES_BYTES) {
        return "a token needs roles, whose names have at most 256 bytes in total";
    }
    if (terms->name.size && !hm_name_is_label(&terms->name)) {
        return "the name in a token must be a DNS label";
    }
    if (grants_control && (terms->uses != 1 || terms->ephemeral)) {
        return "a token with role control has one use, and cannot be ephemeral";
    }
    if (!is_long_lived && (terms->uses == 0 || terms->uses > HM_STATE_TOKEN_USES_MAX)) {
        return "a token has 1 to 1000 uses, unless it is offline or ephemeral";
    }
    if (lasts_ms == 0 ||
        lasts_ms > (is_long_lived ? HM_STATE_TOKEN_YEAR_MS : HM_STATE_TOKEN_LASTS_MS)) {
        return "a token is valid for at most 7 days, or 365 days if it is offline or ephemeral";
    }
    return NULL;
}

const char *hm_token_names_fault(const struct hm_token_terms *terms, struct hm_bytes names)
{
    if (!hm_names_are_restricted(names)) {
        return NULL;
    }
    if (terms->roles_count == 0 || hm_roles_have(terms->roles, terms->roles_count, "control")) {
        return "a token with a name list needs roles, and cannot have role control, which permits "
               "every name";
    }
    if (terms->name.size == 0 && !hm_names_have_service(names)) {
        return "the name of a new machine must match a service pattern of the list, but the list "
               "has no such pattern. Specify the machine with --name";
    }
    return NULL;
}

const char *hm_token_end(const struct hm_token_record *token, uint64_t time_ms)
{
    if (token->revoked) {
        return "revoked";
    }
    if (time_ms >= token->terms.until_ms) {
        return "expired";
    }
    if (token->terms.uses && token->used >= token->terms.uses) {
        return "used up";
    }
    return NULL;
}

/* ---- the records ---- */

struct token_key {
    char text[sizeof "01234567"];
};

static struct hm_bytes format_key(struct token_key *key, uint32_t id)
{
    snprintf(key->text, sizeof key->text, "%08x", id);
    return hm_bytes_of_text(key->text);
}

static bool read_token(const struct hm_record *record, struct hm_arena *arena,
                       struct hm_token_record *out)
{
    struct hm_message message;
    if (!record ||
        hm_message_decode_only(record->value, HM_MSG_token_record, arena, &message) != HM_OK) {
        return false;
    }
    *out = message.token_record;
    out->terms.public_key = hm_arena_copy(arena, out->terms.public_key);
    return true;
}

bool hm_view_token(const struct hm_view *view, uint32_t id, struct hm_arena *arena,
                   struct hm_token_record *out)
{
    struct token_key key;
    return read_token(hm_records_of(&view->records, HM_SCOPE_TOKENS, format_key(&key, id)), arena,
                      out);
}

void hm_state_put_token(struct hm_state *state, const struct hm_token_record *token,
                        struct hm_outcome *out)
{
    struct token_key key;
    hm_state_put_record(
        state, HM_SCOPE_TOKENS, format_key(&key, hm_state_token_id(token->terms.public_key)),
        &(struct hm_message){.kind = HM_MSG_token_record, .token_record = *token}, out);
}

static bool is_obsolete(const struct hm_token_record *token, uint64_t time_ms)
{
    return token->terms.until_ms + RETENTION_MS <= time_ms;
}

static bool is_online(const struct hm_token_record *token, uint64_t)
{
    return !token->offline;
}

static void delete_tokens(struct hm_state *state,
                          bool (*matches)(const struct hm_token_record *, uint64_t time_ms),
                          struct hm_outcome *out)
{
    HM_LOCAL(hm_arena, arena);
    struct hm_range all = hm_records_range(&state->view.records, HM_SCOPE_TOKENS);
    HM_AUTO_FREE uint32_t *deleted = NULL;
    size_t count = 0;
    for (size_t i = all.end; i > all.first; i--, hm_arena_clear(&arena)) {
        const struct hm_record *record = state->view.records.items[i - 1];
        struct hm_token_record token;
        if (read_token(record, &arena, &token) && matches(&token, state->time_ms)) {
            hm_state_emit_record(state, HM_SCOPE_TOKENS, hm_arena_copy(&arena, record->key), NULL,
                                 out);
            HM_APPEND(deleted, count) = hm_state_token_id(token.terms.public_key);
        }
    }
    HM_EACH(deleted, count, id) { /* a separate loop, because this moves the token records */
        hm_state_delete_name_list(state, hm_name_list_token_path(*id), out);
    }
}

void hm_state_end_tokens(struct hm_state *state, struct hm_outcome *out)
{
    delete_tokens(state, is_online, out);
}

void hm_state_expire_tokens(struct hm_state *state, struct hm_outcome *out)
{
    delete_tokens(state, is_obsolete, out);
}

bool hm_state_has_room_for_token(const struct hm_state *state, uint64_t time_ms,
                                 struct hm_outcome *out)
{
    HM_LOCAL(hm_arena, arena);
    struct hm_token_record token;
    struct hm_range all = hm_records_range(&state->view.records, HM_SCOPE_TOKENS);
    bool has_room = all.end - all.first < HM_STATE_TOKENS_MAX ||
                    HM_FIND(state->view.records.items + all.first, all.end - all.first, record,
                            read_token(*record, &arena, &token) && is_obsolete(&token, time_ms));
    if (!has_room) {
        hm_state_refuse(out, HM_FULL, "the cluster has reached the limit of %u join tokens",
                        HM_STATE_TOKENS_MAX);
    }
    return has_room;
}

/* ---- creating and revoking ---- */

static void add_token(struct hm_state *state, uint32_t id, const struct hm_token_record *token,
                      struct hm_outcome *out)
{
    const char *fault = hm_token_terms_fault(&token->terms, token->offline);
    if (token->terms.public_key.size != HM_TOKEN_PUBLIC_BYTES || id == 0 ||
        id != hm_state_token_id(token->terms.public_key)) {
        hm_state_refuse(out, HM_BAD_ARGUMENT, "the token's public key is invalid");
    } else if (fault) {
        hm_state_refuse(out, HM_BAD_ARGUMENT, "%s", fault);
    } else if (hm_state_has_room_for_token(state, state->time_ms, out)) {
        hm_state_expire_tokens(state, out);
        hm_state_put_token(state, token, out);
    }
}

static void create_token(struct hm_state *state, const struct hm_request_token *request,
                         struct hm_outcome *out)
{
    HM_LOCAL(hm_arena, arena);
    struct hm_label defaults[] = {{hm_name_of(HM_ROLE_HOST)},
                                  {hm_name_of("dns")},
                                  {hm_name_of("nginx")},
                                  {hm_name_of("http")},
                                  {hm_name_of("control")}};
    struct hm_token_record token;
    if (hm_view_token(&state->view, request->token, &arena, &token)) {
        if (!hm_bytes_equal(token.terms.public_key, request->terms.public_key)) {
            hm_state_refuse(out, HM_EXISTS, "another token has the ID %08x", request->token);
        }
        out->index = state->view.index;
        return;
    }
    token = (struct hm_token_record){.terms = request->terms,
                                     .default_roles = request->terms.roles_count == 0};
    token.terms.issued_ms = state->time_ms;
    token.terms.until_ms = state->time_ms + request->lasts_ms;
    if (token.default_roles) {
        bool grants_control =
            token.terms.uses == 1 && !token.terms.ephemeral &&
            hm_state_count_controls(state, &token.terms.name, 0) < HM_STATE_CONTROLS_WANTED;
        token.terms.roles = defaults;
        token.terms.roles_count = HM_COUNT(defaults) - !grants_control;
    }
    add_token(state, request->token, &token, out);
}

bool hm_state_revoke_token(struct hm_state *state, uint32_t id, struct hm_outcome *out)
{
    HM_LOCAL(hm_arena, arena);
    struct hm_token_record token;
    if (!hm_view_token(&state->view, id, &arena, &token)) {
        return false;
    }
    out->index = state->view.index;
    if (!token.revoked) {
        token.revoked = true;
        hm_state_put_token(state, &token, out);
    }
    return true;
}

void hm_state_invalidate_named_tokens(struct hm_state *state, const struct hm_name *name,
                                      struct hm_outcome *out)
{
    HM_LOCAL(hm_arena, arena);
    struct hm_authorization_record_path path = hm_authorization_demotion_path(name);
    /* The time covers the offline tokens that the cluster has not seen yet. */
    hm_authorization_put(
        state, path,
        &(struct hm_authorization){.name = *name, .away_ms = state->time_ms, .revoked = true}, out);
    hm_authorization_trim(state, "demoted", HM_AUTHORIZATIONS_MAX, out);
    /* Known tokens are also revoked, because the clock of their issuer may have been ahead. */
    struct hm_range all = hm_records_range(&state->view.records, HM_SCOPE_TOKENS);
    for (size_t i = all.first; i < all.end; i++, hm_arena_clear(&arena)) {
        struct hm_token_record token;
        if (read_token(state->view.records.items[i], &arena, &token) && !token.revoked &&
            strcmp(hm_authorization_demotion_path(&token.terms.name).text, path.text) == 0) {
            token.revoked = true;
            hm_state_put_token(state, &token, out);
        }
    }
}

void hm_decide_token(struct hm_state *state, const struct hm_request_token *request,
                     struct hm_outcome *out)
{
    const struct hm_member *origin = hm_members_find(&state->view.members, &state->origin);
    if (!origin || !hm_member_has_role(origin, "control")) {
        hm_state_refuse(out, HM_DENIED, "only a control node can create or revoke join tokens");
    } else if (!request->revoke) {
        create_token(state, request, out);
    } else if (hm_state_revoke_token(state, request->token, out)) {
        return;
    } else if (request->terms.public_key.size == 0) {
        hm_state_refuse(out, HM_NOT_FOUND, "token %08x not found", request->token);
    } else {
        add_token(
            state, request->token,
            &(struct hm_token_record){.terms = request->terms, .revoked = true, .offline = true},
            out);
    }
}

void hm_decide_restricted_token(struct hm_state *state,
                                const struct hm_request_restricted_token *request,
                                struct hm_outcome *out)
{
    HM_LOCAL(hm_arena, arena);
    struct hm_token_record known;
    bool is_new = !hm_view_token(&state->view, request->token, &arena, &known);
    const char *fault = hm_token_names_fault(&request->terms, request->names);
    if (hm_state_refuses_host_list(state, request->names, out)) {
        return;
    }
    if (fault) {
        hm_state_refuse(out, HM_BAD_ARGUMENT, "%s", fault);
        return;
    }
    hm_decide_token(state,
                    &(struct hm_request_token){.token = request->token,
                                               .terms = request->terms,
                                               .lasts_ms = request->lasts_ms},
                    out);
    if (is_new && out->status == HM_OK) {
        hm_state_put_name_list(state, hm_name_list_token_path(request->token),
                               (struct hm_name_list){.names = request->names}, out);
    }
}

/* ---- listing ---- */

static int compare_tokens(const void *a, const void *b)
{
    uint32_t first = ((const struct hm_token_view *)a)->token;
    uint32_t second = ((const struct hm_token_view *)b)->token;
    return (first > second) - (first < second);
}

static void list_machines(const struct hm_view *view, struct hm_arena *arena,
                          struct hm_tokens_reply *out)
{
    HM_LOCAL(hm_arena, scratch);
    struct hm_range all = hm_authorization_range(view, "node");
    for (size_t i = all.first; i < all.end; i++, hm_arena_clear(&scratch)) {
        struct hm_authorization machine;
        if (!hm_authorization_read(view->records.items[i], &scratch, &machine)) {
            continue;
        }
        struct hm_token_view *token =
            bsearch(&(struct hm_token_view){.token = machine.token}, out->tokens, out->tokens_count,
                    sizeof *out->tokens, compare_tokens);
        uint32_t max_count = token ? hm_min(token->used, MACHINES_MAX) : 0;
        if (token && token->machines_count < max_count) {
            if (!token->machines) {
                token->machines = hm_arena_alloc(arena, max_count, sizeof *token->machines);
            }
            token->machines[token->machines_count++].name = machine.name;
        }
    }
}

void hm_view_tokens(const struct hm_view *view, uint64_t time_ms, struct hm_arena *arena,
                    struct hm_tokens_reply *out)
{
    struct hm_range all = hm_records_range(&view->records, HM_SCOPE_TOKENS);
    out->tokens = hm_arena_alloc(arena, all.end - all.first + 1, sizeof *out->tokens);
    for (size_t i = all.first; i < all.end && out->tokens_count < HM_STATE_TOKENS_MAX; i++) {
        struct hm_token_record token;
        if (!read_token(view->records.items[i], arena, &token)) {
            continue;
        }
        const char *end = hm_token_end(&token, time_ms);
        out->tokens[out->tokens_count++] =
            (struct hm_token_view){.token = hm_state_token_id(token.terms.public_key),
                                   .state = hm_bytes_of_text(end ? end : "valid"),
                                   .uses = token.terms.uses,
                                   .used = token.used,
                                   .until_ms = token.terms.until_ms,
                                   .name = token.terms.name,
                                   .offline = token.offline,
                                   .ephemeral = token.terms.ephemeral,
                                   .roles = token.terms.roles,
                                   .roles_count = token.terms.roles_count};
    }
    list_machines(view, arena, out);
}
