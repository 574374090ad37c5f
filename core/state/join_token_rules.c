/* The rules of join tokens: which machine may use one, and what it is told. */
#include "core/state/join_token_rules.h"

#include "core/state/permits.h"
#include "core/state/state_internal.h"
#include "core/wire/enroll_frames.h"

#include <stdio.h>

/* The most tokens at a time; tokens that have ended make room for new ones, and are removed a day
 * after they expired in any case. */
#define HM_STATE_TOKENS_MAX 64u
#define TOKEN_KEPT_MS       (24u * 3600u * 1000u)

#define ROLES_BYTES 256u /* the roles of a token go into a datagram */

/* Machines that join become control nodes until there are this many. A machine that was told to
 * become one, but has not joined yet, counts for ten minutes. */
#define CONTROLS_WANTED   3u
#define CONTROL_COMING_MS (10u * 60u * 1000u)

#define PUBLIC_KEY_BYTES 32u
#define ID_DIGITS        8u
#define KEYS_BYTES       160u /* more key ids in the answer take the room of zones */
#define ZONES_BYTES      400u /* most bytes of zone names in the answer */

/* The message has the same limits. */
#define MACHINES_MAX 64u
#define CONTROLS_MAX 8u
#define ZONES_MAX    8u

uint32_t hm_state_token_id(struct hm_bytes public_key)
{
    struct hm_reader in = hm_reader_of(public_key);
    return hm_get_u32(&in);
}

/* ---- the records ---- */

/* The key of a token's record, or with `machine` of one of its uses. */
struct token_key {
    char text[ID_DIGITS + 1 + HM_ID_TEXT_BYTES];
};

static struct hm_bytes key_of(struct token_key *key, uint32_t token, const struct hm_id *machine)
{
    char id[HM_ID_TEXT_BYTES] = "";
    snprintf(key->text, sizeof key->text, "%08x%s%s", token, machine ? "/" : "",
             machine ? hm_id_format(machine, id) : "");
    return hm_bytes_of_text(key->text);
}

static bool is_token(const struct hm_record *record)
{
    return record->key.size == ID_DIGITS;
}

static const struct hm_record *find_record(const struct hm_view *view, struct hm_bytes key)
{
    return hm_records_of(&view->records, HM_SCOPE_TOKENS, key);
}

/* Decodes a token's record. One that does not decode was written by a module, before this scope
 * belonged to the core. */
static bool read_token(const struct hm_record *record, struct hm_arena *arena,
                       struct hm_token_record *out)
{
    struct hm_message message;
    if (!record ||
        hm_message_decode_only(record->value, HM_MSG_token_record, arena, &message) != HM_OK) {
        return false;
    }
    *out = message.token_record;
    return true;
}

static bool read_use(const struct hm_record *record, struct hm_arena *arena,
                     struct hm_request_enroll *out)
{
    struct hm_message message;
    if (!record ||
        hm_message_decode_only(record->value, HM_MSG_request_enroll, arena, &message) != HM_OK) {
        return false;
    }
    *out = message.request_enroll;
    return true;
}

/* The records of a token's uses, which follow the token's own in the order of keys. */
static struct hm_range uses_of(const struct hm_view *view, const struct hm_record *token)
{
    struct hm_range all = hm_records_range(&view->records, HM_SCOPE_TOKENS);
    struct hm_range uses = {.first = hm_records_after(&view->records, &token->scope, token->key)};
    uses.end = uses.first;
    while (uses.end < all.end && hm_bytes_begin(view->records.items[uses.end]->key, token->key)) {
        uses.end++;
    }
    return uses;
}

static size_t count_uses(const struct hm_view *view, const struct hm_record *token)
{
    struct hm_range uses = uses_of(view, token);
    return uses.end - uses.first;
}

/* Why no further machine can join with the token; NULL: one can. */
static const char *end_of(const struct hm_token_record *token, size_t used, uint64_t time_ms)
{
    return token->revoked               ? "revoked"
           : time_ms >= token->until_ms ? "expired"
           : used >= token->uses        ? "used up"
                                        : NULL;
}

/* ---- their end ---- */

static void remove_token(struct hm_state *state, const struct hm_record *token,
                         struct hm_outcome *out)
{
    struct hm_name scope = token->scope;
    struct hm_bytes id = hm_bytes_copy(token->key);
    for (size_t at = uses_of(&state->view, token).first;
         at < hm_records_range(&state->view.records, HM_SCOPE_TOKENS).end &&
         hm_bytes_begin(state->view.records.items[at]->key, id);
         at = hm_records_after(&state->view.records, &scope, id)) {
        struct hm_bytes key = hm_bytes_copy(state->view.records.items[at]->key);
        hm_state_emit_record(state, HM_SCOPE_TOKENS, key, NULL, out);
        hm_bytes_free(key);
    }
    hm_state_emit_record(state, HM_SCOPE_TOKENS, id, NULL, out);
    hm_state_note_token(state, id, false, out);
    hm_bytes_free(id);
}

void hm_state_end_tokens(struct hm_state *state, struct hm_outcome *out)
{
    const struct hm_records *records = &state->view.records;
    struct hm_range range = hm_records_range(records, HM_SCOPE_TOKENS);
    for (; range.first < range.end; range = hm_records_range(records, HM_SCOPE_TOKENS)) {
        struct hm_bytes key = hm_bytes_copy(records->items[range.first]->key);
        hm_state_emit_record(state, HM_SCOPE_TOKENS, key, NULL, out);
        if (key.size == ID_DIGITS) {
            hm_state_note_token(state, key, false, out);
        }
        hm_bytes_free(key);
    }
}

/* Finds a token to remove: one that expired a day ago; else, when there are too many, the one that
 * has ended and expires first. NULL: none. */
static const struct hm_record *find_over(const struct hm_state *state)
{
    HM_LOCAL(hm_arena, arena);
    const struct hm_records *records = &state->view.records;
    struct hm_range range = hm_records_range(records, HM_SCOPE_TOKENS);
    const struct hm_record *ended = NULL;
    const struct hm_record *old = NULL;
    uint64_t ended_until = UINT64_MAX;
    size_t count = 0;
    for (size_t i = range.first; i < range.end && !old; i++) {
        const struct hm_record *record = records->items[i];
        struct hm_token_record token = {0};
        if (!is_token(record)) {
            continue;
        }
        count++;
        if (!read_token(record, &arena, &token) ||
            token.until_ms + TOKEN_KEPT_MS <= state->time_ms) {
            old = record;
        } else if (end_of(&token, count_uses(&state->view, record), state->time_ms) &&
                   token.until_ms < ended_until) {
            ended = record;
            ended_until = token.until_ms;
        }
    }
    return old ? old : count >= HM_STATE_TOKENS_MAX ? ended : NULL;
}

static size_t count_tokens(const struct hm_view *view)
{
    struct hm_range range = hm_records_range(&view->records, HM_SCOPE_TOKENS);
    return HM_SUM(view->records.items + range.first, range.end - range.first, one, is_token(*one));
}

/* ---- making and revoking ---- */

static void put_token(struct hm_state *state, uint32_t id, const struct hm_token_record *token,
                      struct hm_outcome *out)
{
    struct token_key key;
    hm_state_put_record(state, HM_SCOPE_TOKENS, key_of(&key, id, NULL),
                        &(struct hm_message){.kind = HM_MSG_token_record, .token_record = *token},
                        out);
}

static size_t roles_bytes(const struct hm_request_token *request)
{
    return HM_SUM(request->roles, request->roles_count, one, one->name.size + 1u);
}

static void create_token(struct hm_state *state, const struct hm_request_token *request,
                         const struct hm_record *known, struct hm_outcome *out)
{
    HM_LOCAL(hm_arena, arena);
    struct hm_token_record token;
    const struct hm_record *over;
    bool same =
        read_token(known, &arena, &token) && hm_bytes_equal(token.public_key, request->public_key);
    if (same) {
        out->index = known->index; /* a repeated request */
        return;
    }
    if (known) {
        hm_state_refuse(out, HM_EXISTS, "there is a token %08x already: try again", request->token);
        return;
    }
    while ((over = find_over(state)) != NULL) {
        remove_token(state, over, out);
    }
    if (count_tokens(&state->view) >= HM_STATE_TOKENS_MAX) {
        hm_state_refuse(
            out, HM_DENIED,
            "there are %u join tokens that can be used: `hivemind token revoke ID` ends one",
            HM_STATE_TOKENS_MAX);
    } else if (state->view.records.count >= WRITTEN_RECORDS_MAX) {
        hm_state_refuse(out, HM_DENIED, "there are %zu records already, and room for %u",
                        state->view.records.count, WRITTEN_RECORDS_MAX);
    } else {
        put_token(state, request->token,
                  &(struct hm_token_record){.public_key = request->public_key,
                                            .uses = request->uses,
                                            .until_ms = state->time_ms + request->lasts_ms,
                                            .roles = request->roles,
                                            .roles_count = request->roles_count},
                  out);
        struct token_key key;
        hm_state_note_token(state, key_of(&key, request->token, NULL), true, out);
    }
}

void hm_state_revoke_token(struct hm_state *state, uint32_t id, struct hm_outcome *out)
{
    HM_LOCAL(hm_arena, arena);
    struct token_key key;
    const struct hm_record *known = find_record(&state->view, key_of(&key, id, NULL));
    struct hm_token_record token;
    if (!read_token(known, &arena, &token)) {
        hm_state_refuse(out, HM_NOT_FOUND, "there is no token %08x; `hivemind token list` has all",
                        id);
    } else if (token.revoked) {
        out->index = known->index;
    } else {
        token.revoked = true;
        put_token(state, id, &token, out);
    }
}

void hm_decide_token(struct hm_state *state, const struct hm_request_token *request,
                     struct hm_outcome *out)
{
    struct token_key key;
    const struct hm_record *known = find_record(&state->view, key_of(&key, request->token, NULL));
    struct hm_request_token limited = *request;
    struct hm_role_set roles = {.count = 0};
    if (!hm_members_find(&state->view.members, &state->origin)) {
        hm_state_refuse(out, HM_REMOVED, "only a member makes and revokes join tokens");
    } else if (request->public_key.size == 0) {
        hm_state_revoke_token(state, request->token, out);
    } else if (request->public_key.size != PUBLIC_KEY_BYTES ||
               request->token != hm_state_token_id(request->public_key) ||
               roles_bytes(request) > ROLES_BYTES) {
        hm_state_refuse(out, HM_BAD_ARGUMENT, "this is no join token");
    } else if (request->uses == 0 || request->uses > HM_STATE_TOKEN_USES_MAX ||
               request->lasts_ms == 0 || request->lasts_ms > HM_STATE_TOKEN_LASTS_MS) {
        hm_state_refuse(out, HM_BAD_ARGUMENT,
                        "a join token has 1 to %u uses, and lasts for 7 days at most",
                        HM_STATE_TOKEN_USES_MAX);
    } else if (hm_state_limit_token(state, &limited, &roles, out)) {
        create_token(state, &limited, known, out);
    }
}

/* ---- using one ---- */

/* A machine with nginx alone asks as NAME, with the key of its node NAME-nginx. Returns that member
 * of a secure cluster, or NULL. */
static const struct hm_member *find_own_nginx(const struct hm_state *state,
                                              const struct hm_request_enroll *request)
{
    char text[HM_NAME_MAX + 1];
    if (!hm_state_is_secure(state) ||
        snprintf(text, sizeof text, "%s-nginx", request->name.text) > HM_NAME_MAX) {
        return NULL;
    }
    struct hm_name name = hm_name_of(text);
    const struct hm_member *nginx = hm_members_find_name(&state->view.members, &name);
    struct hm_id asker = hm_key_id_in(&request->machine);
    struct hm_id key = nginx ? hm_key_id_in(&nginx->id) : (struct hm_id){0};
    return hm_id_equal(&key, &asker) ? nginx : NULL;
}

/* Does a member or lite host of another machine have the name? Not if it has the asker's address:
 * then this machine was set up again. */
static bool is_name_taken(const struct hm_state *state, const struct hm_request_enroll *request,
                          struct hm_outcome *out)
{
    const struct hm_view *view = &state->view;
    struct hm_lite lite;
    const struct hm_member *holder = hm_members_find_name(&view->members, &request->name);
    struct hm_addr addr = {0};
    holder = holder ? holder : find_own_nginx(state, request);
    if (holder) {
        addr = holder->addr;
    } else if (hm_view_lite(view, &request->name, &lite)) {
        addr = lite.addr;
    }
    if (hm_addr_is_none(&addr) || hm_addr_same_ip(&addr, &request->addr)) {
        return false;
    }
    hm_state_refuse(out, HM_NAME_TAKEN,
                    "name %s is held by the node at %s: --name gives this machine another one",
                    request->name.text, HM_ADDR_TEXT(&addr));
    return true;
}

/* The token of a request, and its earlier use by the same machine. */
struct found {
    struct hm_token_record token;
    struct hm_request_enroll use; /* earlier request of the same machine */
    bool used;
    uint64_t index; /* index of that request */
};

/* Has the machine's node joined since? Then it is a member, or was lost and may be replaced. */
static bool has_come(const struct hm_request_enroll *use)
{
    return use->time_ms == 0;
}

/* Also for a use by a machine that joined before the state had its arrival. */
static bool has_joined(const struct hm_view *view, const struct found *found)
{
    const struct hm_member *member = hm_members_find_name(&view->members, &found->use.name);
    return found->used && (has_come(&found->use) || (member && member->joined > found->index));
}

/* `strict`: the machine gets nothing once its node has joined, or its key was revoked. */
static bool is_refused(const struct hm_state *state, const struct hm_request_enroll *request,
                       uint64_t time_ms, bool strict, struct hm_arena *arena, struct found *found,
                       struct hm_outcome *out)
{
    struct token_key key;
    const struct hm_view *view = &state->view;
    uint32_t id = hm_state_token_id(request->public_key);
    const struct hm_record *record = find_record(view, key_of(&key, id, NULL));
    const struct hm_record *use = find_record(view, key_of(&key, id, &request->machine));
    if (request->public_key.size != PUBLIC_KEY_BYTES || hm_id_is_none(&request->machine) ||
        !hm_name_is_label(&request->name)) {
        hm_state_refuse(out, HM_BAD_ARGUMENT, "a machine that joins needs a DNS label as name");
        return true;
    }
    if (!read_token(record, arena, &found->token) ||
        !hm_bytes_equal(found->token.public_key, request->public_key)) {
        hm_state_refuse(out, HM_NOT_FOUND,
                        "the cluster does not know token %08x, or not any more: `hivemind token "
                        "create` on a member makes another",
                        id);
        return true;
    }
    found->used = read_use(use, arena, &found->use);
    found->index = found->used ? use->index : 0;
    const char *end = end_of(&found->token, found->used ? 0 : count_uses(view, record), time_ms);
    if (end) {
        hm_state_refuse(out, HM_DENIED,
                        "token %08x %s %s: `hivemind token create` on a member makes another", id,
                        found->token.revoked               ? "was"
                        : time_ms >= found->token.until_ms ? "has"
                                                           : "is",
                        end);
        return true;
    }
    struct hm_permit permit;
    struct hm_id asker = hm_key_id_in(&request->machine);
    if (strict && hm_permits_find(view, "key", &asker, arena, &permit) && permit.revoked) {
        hm_state_refuse(out, HM_CONFLICT, "the key of this machine was revoked");
        return true;
    }
    if (strict && has_joined(view, found)) {
        hm_state_refuse(out, HM_DENIED,
                        "node %s has joined with token %08x, which gives its machine nothing more: "
                        "`hivemind token create` on a member makes another",
                        found->use.name.text, id);
        return true;
    }
    bool same_name = found->used && hm_name_equal_nocase(&found->use.name, &request->name);
    return !same_name && is_name_taken(state, request, out);
}

bool hm_state_refuses_enroll(const struct hm_state *state, const struct hm_request_enroll *request,
                             uint64_t time_ms, struct hm_outcome *out)
{
    HM_LOCAL(hm_arena, arena);
    struct found found = {0};
    return is_refused(state, request, time_ms, true, &arena, &found, out);
}

static bool is_other_control(const struct hm_member *member,
                             const struct hm_request_enroll *request)
{
    return hm_member_has_role(member, "control") && !(member->feeds & HM_MEMBER_GIVES_UP) &&
           !hm_name_equal_nocase(&member->name, &request->name);
}

/* Control nodes besides the asker: those that are there, and those that were told to become one and
 * are on their way. So of ten machines that join at once only as many do as are wanted. */
static size_t count_controls(const struct hm_state *state, const struct hm_request_enroll *request)
{
    HM_LOCAL(hm_arena, arena);
    const struct hm_view *view = &state->view;
    struct hm_range range = hm_records_range(&view->records, HM_SCOPE_TOKENS);
    size_t count = HM_SUM(view->members.items, view->members.count, member,
                          is_other_control(*member, request));
    for (size_t i = range.first; i < range.end && count < CONTROLS_WANTED; i++) {
        struct hm_request_enroll use;
        const struct hm_record *record = view->records.items[i];
        if (!is_token(record) && read_use(record, &arena, &use) && use.control && !has_come(&use) &&
            use.time_ms + CONTROL_COMING_MS > state->time_ms &&
            !hm_id_equal(&use.machine, &request->machine) &&
            !hm_name_equal_nocase(&use.name, &request->name)) {
            /* A control node that has asked for another name is counted already. */
            count += !HM_FIND(view->members.items, view->members.count, member,
                              is_other_control(*member, request) &&
                                  hm_addr_same_ip(&(*member)->addr, &use.addr));
        }
        hm_arena_clear(&arena);
    }
    return count;
}

static void put_use(struct hm_state *state, const struct hm_request_enroll *use,
                    struct hm_outcome *out)
{
    struct token_key key;
    hm_state_put_record(
        state, HM_SCOPE_TOKENS, key_of(&key, hm_state_token_id(use->public_key), &use->machine),
        &(struct hm_message){.kind = HM_MSG_request_enroll, .request_enroll = *use}, out);
}

void hm_state_note_arrival(struct hm_state *state, const struct hm_member *member,
                           struct hm_outcome *out)
{
    HM_LOCAL(hm_arena, arena);
    const struct hm_records *records = &state->view.records;
    struct hm_range range = hm_records_range(records, HM_SCOPE_TOKENS);
    for (size_t i = range.first; i < range.end; i++) {
        struct hm_request_enroll use;
        if (!is_token(records->items[i]) && read_use(records->items[i], &arena, &use) &&
            !has_come(&use) &&
            (hm_name_equal_nocase(&use.name, &member->name) ||
             (!use.control && hm_addr_same_ip(&use.addr, &member->addr)))) {
            use.time_ms = 0;
            put_use(state, &use, out); /* replaces the record, so the range remains valid */
        }
        hm_arena_clear(&arena);
    }
}

static void list_controls(const struct hm_view *view, const struct hm_request_enroll *request,
                          struct hm_arena *arena, struct hm_buf *keys,
                          struct hm_enroll_answer *answer)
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
            struct hm_id key = hm_key_id_in(&member->id);
            hm_buf_append_text(keys, HM_ID_TEXT(&key));
        }
    }
}

static void list_zones(const struct hm_state *state, struct hm_arena *arena,
                       struct hm_enroll_answer *answer)
{
    const struct hm_view *view = &state->view;
    struct hm_range range = hm_records_range(&view->records, HM_SCOPE_ZONES);
    size_t bytes = answer->reason.size > KEYS_BYTES ? answer->reason.size - KEYS_BYTES : 0;
    answer->zones = hm_arena_alloc(arena, ZONES_MAX, sizeof *answer->zones);
    for (size_t i = range.first; i < range.end && answer->zones_count < ZONES_MAX; i++) {
        struct hm_bytes zone = view->records.items[i]->key;
        if (!hm_view_zone_is_given_up(view, zone) && bytes + zone.size <= ZONES_BYTES) {
            answer->zones[answer->zones_count++].name = zone;
            bytes += zone.size;
        }
    }
}

static void tell_of_use(struct hm_state *state, const struct hm_request_enroll *use,
                        const struct hm_token_record *token, struct hm_outcome *out)
{
    HM_LOCAL(hm_arena, arena);
    struct hm_message message = HM_MSG(enroll_answer, .cluster = state->view.cluster,
                                       .seen = use->addr, .becomes_control = use->control,
                                       .roles = token->roles, .roles_count = token->roles_count);
    HM_LOCAL(hm_buf, keys);
    list_controls(&state->view, use, &arena, &keys, &message.enroll_answer);
    if (hm_state_is_secure(state)) {
        message.enroll_answer.reason = hm_buf_view(&keys);
    }
    list_zones(state, &arena, &message.enroll_answer);
    hm_buf_clear(&state->outcome_data);
    hm_message_encode(&state->outcome_data, &message);
    out->data = hm_buf_view(&state->outcome_data);
}

/* Is the machine of this use a control node, or on its way to be one? What it was told counts only
 * until its key has a permit: its file may have had other roles, or it may have given the role up.
 */
static bool is_use_of_control(const struct hm_view *view, const struct hm_request_enroll *use)
{
    HM_LOCAL(hm_arena, arena);
    struct hm_permit permit;
    struct hm_id key = hm_key_id_in(&use->machine);
    return use->control && (hm_permits_find(view, "key", &key, &arena, &permit)
                                ? hm_roles_have(permit.roles, permit.roles_count, "control")
                                : !has_come(use));
}

/* May the machine become a control node? By a token without roles in a secure cluster only while
 * all others that came by it are such: each of them may have kept it. */
static bool allows_control(const struct hm_state *state, const struct hm_request_enroll *request,
                           const struct found *found)
{
    HM_LOCAL(hm_arena, arena);
    const struct hm_view *view = &state->view;
    struct hm_request_enroll use;
    struct token_key key;
    if (found->token.roles_count) {
        return hm_roles_have(found->token.roles, found->token.roles_count, "control");
    }
    struct hm_range uses = uses_of(
        view, find_record(view, key_of(&key, hm_state_token_id(request->public_key), NULL)));
    return !hm_state_is_secure(state) || (found->used && is_use_of_control(view, &found->use)) ||
           !HM_FIND(view->records.items + uses.first, uses.end - uses.first, one,
                    read_use(*one, &arena, &use) && !is_use_of_control(view, &use) &&
                        !hm_id_equal(&use.machine, &request->machine));
}

/* In a token without roles a use as a control node is a right to that role, so a secure cluster
 * takes it from control nodes alone. */
static bool may_reserve_control(const struct hm_state *state, const struct hm_token_record *token)
{
    const struct hm_member *asked = hm_members_find(&state->view.members, &state->origin);
    return !hm_state_is_secure(state) || token->roles_count ||
           (asked && hm_member_has_role(asked, "control"));
}

void hm_decide_enroll(struct hm_state *state, const struct hm_request_enroll *request,
                      struct hm_outcome *out)
{
    HM_LOCAL(hm_arena, arena);
    struct found found = {0};
    if (!is_refused(state, request, state->time_ms, true, &arena, &found, out)) {
        struct hm_request_enroll use = *request;
        /* The decision stands, because the machine may have started as a control node. */
        bool decided = found.used && found.use.control;
        use.control = request->control && allows_control(state, request, &found) &&
                      (decided || (may_reserve_control(state, &found.token) &&
                                   count_controls(state, request) < CONTROLS_WANTED));
        use.time_ms = state->time_ms;
        out->index = found.index;
        if (!found.used || use.control != found.use.control ||
            !hm_name_equal(&use.name, &found.use.name) ||
            !hm_addr_equal(&use.addr, &found.use.addr)) {
            put_use(state, &use, out);
        }
        tell_of_use(state, &use, &found.token, out);
    }
}

/* ---- a key with a letter of a token ---- */

static struct hm_request_enroll use_of(const struct hm_request_admit *request)
{
    struct hm_request_enroll use = {.public_key = request->letter.signer,
                                    .machine = hm_enroll_machine_of(request->letter.key),
                                    .name = request->member.name,
                                    .addr = request->member.addr};
    use.addr.port = 0;
    return use;
}

bool hm_state_refuses_token(const struct hm_state *state, const struct hm_request_admit *request,
                            uint64_t time_ms, struct hm_role_set *roles, struct hm_outcome *out)
{
    HM_LOCAL(hm_arena, arena);
    struct hm_request_enroll use = use_of(request);
    struct found found = {0};
    const struct hm_label nginx = {hm_name_of("nginx")};
    if (is_refused(state, &use, time_ms, false, &arena, &found, out)) {
        return true;
    }
    hm_role_set_add(roles, found.token.roles, found.token.roles_count);
    if (roles->count == 0) {
        bool may_control = allows_control(state, &use, &found);
        *roles = hm_permits_wanted(&request->member);
        HM_KEEP(roles->items, roles->count, role,
                hm_name_is_service(&role->name) &&
                    (may_control || !hm_name_is(&role->name, "control")));
        hm_role_set_add(roles, &nginx, request->letter.kind == HM_LETTER_JOINS_WITH_NGINX);
    }
    return false;
}

void hm_state_use_token(struct hm_state *state, const struct hm_request_admit *request,
                        const struct hm_role_set *roles, struct hm_outcome *out)
{
    struct token_key key;
    struct hm_request_enroll use = use_of(request);
    use.control = hm_roles_have(roles->items, roles->count, "control");
    if (!find_record(&state->view, key_of(&key, hm_state_token_id(use.public_key), &use.machine))) {
        put_use(state, &use, out);
    }
}

void hm_state_end_token_of(struct hm_state *state, struct hm_id key, struct hm_buf *text,
                           struct hm_outcome *out)
{
    HM_LOCAL(hm_arena, arena);
    const struct hm_view *view = &state->view;
    struct hm_range range = hm_records_range(&view->records, HM_SCOPE_TOKENS);
    struct hm_id machine = hm_enroll_machine_of(key);
    for (size_t i = range.first; i < range.end; i++) {
        const struct hm_record *record = view->records.items[i];
        struct hm_token_record token;
        struct token_key use;
        if (!is_token(record) || !read_token(record, &arena, &token)) {
            continue;
        }
        uint32_t id = hm_state_token_id(token.public_key);
        /* Also one that is used up: it still lets in the keys for which its uses were taken. */
        if (find_record(view, key_of(&use, id, &machine)) && !end_of(&token, 0, state->time_ms)) {
            hm_state_revoke_token(state, id, out); /* replaces the record, and moves none */
            if (text && token.uses > 1) {
                hm_buf_printf(text,
                              "Token %08x, by which it came, has ended: machines that need it get "
                              "another one by "
                              "`hivemind token create`, and `hivemind token list` shows who else "
                              "came by it\n",
                              id);
            }
        }
    }
}

/* ---- for people ---- */

void hm_view_tokens(const struct hm_view *view, uint64_t time_ms, struct hm_arena *arena,
                    struct hm_tokens_reply *out)
{
    const struct hm_records *records = &view->records;
    struct hm_range range = hm_records_range(records, HM_SCOPE_TOKENS);
    out->tokens = hm_arena_alloc(arena, HM_STATE_TOKENS_MAX, sizeof *out->tokens);
    for (size_t i = range.first; i < range.end && out->tokens_count < HM_STATE_TOKENS_MAX; i++) {
        struct hm_token_record token;
        if (!is_token(records->items[i]) || !read_token(records->items[i], arena, &token)) {
            continue;
        }
        struct hm_range uses = uses_of(view, records->items[i]);
        const char *end = end_of(&token, uses.end - uses.first, time_ms);
        struct hm_token_view *item = &out->tokens[out->tokens_count++];
        *item = (struct hm_token_view){.token = hm_state_token_id(token.public_key),
                                       .state = hm_bytes_of_text(end ? end : "valid"),
                                       .uses = token.uses,
                                       .used = (uint32_t)(uses.end - uses.first),
                                       .until_ms = token.until_ms,
                                       .roles = token.roles,
                                       .roles_count = token.roles_count};
        item->machines = hm_arena_alloc(arena, MACHINES_MAX, sizeof *item->machines);
        for (size_t j = uses.first; j < uses.end && item->machines_count < MACHINES_MAX; j++) {
            struct hm_request_enroll use;
            if (read_use(records->items[j], arena, &use)) {
                item->machines[item->machines_count++].name = use.name;
            }
        }
    }
}
