/* The rules of permits: how a cluster becomes secure, how a key is let in and gets roles, and how a
 * machine is put out. */
#include "core/base/words.h"
#include "core/state/join_token_rules.h"
#include "core/state/permits.h"
#include "core/state/state_internal.h"
#include "core/wire/limits.h"

#include <stdio.h>
#include <stdlib.h>

#define BATCH_MAX       256u /* changes in one event */
#define TOKEN_ROLES_MAX 8u   /* what a request for a token holds */

/* ---- writing records ---- */

/* Changes that share events, so that 10,000 permits do not push all other events out. */
struct batch {
    struct hm_change changes[BATCH_MAX];
    uint32_t count;
    struct hm_arena arena;
};

static void flush(struct hm_state *state, struct batch *batch, struct hm_outcome *out)
{
    hm_state_emit_changes(state, batch->changes, batch->count, out);
    batch->count = 0;
    hm_arena_fini(&batch->arena);
    batch->arena = (struct hm_arena){0};
}

/* Writes the record WORD/ID, or WORD, unless it is so already; at once if `batch` is NULL. */
static void put_record(struct hm_state *state, struct batch *batch, const char *word,
                       const struct hm_id *id, const struct hm_permit *permit,
                       struct hm_outcome *out)
{
    HM_LOCAL(hm_buf, key);
    HM_LOCAL(hm_buf, bytes);
    hm_buf_printf(&key, "%s%s%s", word, id ? "/" : "", id ? HM_ID_TEXT(id) : "");
    hm_message_encode(&bytes, &(struct hm_message){.kind = HM_MSG_permit, .permit = *permit});
    struct hm_bytes value = hm_buf_view(&bytes);
    const struct hm_record *old =
        hm_records_of(&state->view.records, HM_SCOPE_PERMITS, hm_buf_view(&key));
    if (batch) {
        batch->changes[batch->count++] = (struct hm_change){
            hm_name_of(HM_SCOPE_PERMITS), hm_arena_keep(&batch->arena, hm_buf_view(&key)), true,
            hm_arena_keep(&batch->arena, value)};
        if (batch->count == BATCH_MAX) {
            flush(state, batch, out);
        }
    } else if (!old || !hm_bytes_equal(old->value, value)) {
        hm_state_emit_record(state, HM_SCOPE_PERMITS, hm_buf_view(&key), &value, out);
    }
}

static void drop_record(struct hm_state *state, const struct hm_record *record,
                        struct hm_outcome *out)
{
    struct hm_bytes key = hm_bytes_copy(record->key);
    hm_state_emit_record(state, HM_SCOPE_PERMITS, key, NULL, out);
    hm_bytes_free(key);
}

void hm_state_clear_permits(struct hm_state *state, struct hm_outcome *out)
{
    const struct hm_records *records = &state->view.records;
    uint64_t index = out->index;
    for (struct hm_range all;
         all = hm_records_range(records, HM_SCOPE_PERMITS), all.first < all.end;) {
        drop_record(state, records->items[all.first], out);
    }
    out->index = index;
}

/* Has all members fetch the list of trusted nodes again. */
static void tell_all(struct hm_state *state, const struct hm_name *name, const char *what,
                     struct hm_outcome *out)
{
    HM_LOCAL(hm_buf, text);
    hm_buf_printf(&text, "%s %s", name->text, what);
    hm_state_emit(
        state,
        &HM_MSG(user_event, .name = hm_bytes_of_text(HM_KEYS_EVENT), .data = hm_buf_view(&text)),
        out);
}

/* The answers to commands are sentences, which become the data of the outcome. */
static struct hm_buf *begin_text(struct hm_state *state)
{
    hm_buf_clear(&state->outcome_data);
    return &state->outcome_data;
}

static bool may_control(const struct hm_permit *permit)
{
    return hm_roles_have(permit->roles, permit->roles_count, "control");
}

/* The roles whose machines know secrets, as bits. */
enum { HAD_DNS = 1, HAD_NGINX = 2, HAD_DC = 4, HAD_HTTP = 8 };

/* Roles that were given up count, too: or an intruder would give his up before he is revoked. A
 * control node can allow itself a role, and gets the secret of that from the other nodes. */
static uint8_t roles_had(const struct hm_permit *permit)
{
    static const char *const by_bit[] = {"dns", "nginx", "dc", "http"};
    unsigned had = permit->had | (may_control(permit) ? HAD_DNS | HAD_NGINX : 0);
    for (unsigned i = 0; i < HM_COUNT(by_bit); i++) {
        had |= (unsigned)hm_roles_have(permit->roles, permit->roles_count, by_bit[i]) << i;
    }
    return (uint8_t)had;
}

/* Writes a permit with these roles. `permit` must not point into the records. */
static void put_permit(struct hm_state *state, const struct hm_id *key, struct hm_permit permit,
                       struct hm_role_set *roles, struct hm_outcome *out)
{
    bool controlled = may_control(&permit);
    permit.had = roles_had(&permit);
    permit.roles = roles->items;
    permit.roles_count = roles->count;
    put_record(state, NULL, "key", key, &permit, out);
    if (may_control(&permit) != controlled) {
        tell_all(state, &permit.name,
                 controlled ? "is no control node any more" : "may be a control node", out);
    }
}

static int compare_ids(const void *a, const void *b)
{
    return hm_id_compare(a, b);
}

/* Removes a permit, and the records of the random ids of its key. */
static void drop_key(struct hm_state *state, const struct hm_record *record, struct hm_outcome *out)
{
    HM_LOCAL(hm_arena, arena);
    struct hm_permit permit;
    struct hm_id key = {{0}};
    struct hm_range ids = hm_permits_range(&state->view, "id");
    (void)hm_permits_read(record, &arena, &permit, &key);
    for (size_t i = ids.end; i > ids.first; i--) {
        const struct hm_record *id = state->view.records.items[i - 1];
        if (hm_permits_read(id, &arena, &permit, NULL) && hm_id_equal(&permit.by, &key)) {
            drop_record(state, id, out);
        }
    }
    drop_record(state, record, out);
}

/* When there are too many permits, the one goes that was away for longest, unless it is that of a
 * control node, or another id of its key is a member. False: none can go. */
static bool make_room(struct hm_state *state, struct hm_outcome *out)
{
    HM_LOCAL(hm_arena, arena);
    const struct hm_members *members = &state->view.members;
    struct hm_range keys = hm_permits_range(&state->view, "key");
    const struct hm_record *oldest = NULL;
    uint64_t oldest_ms = UINT64_MAX;
    if (keys.end - keys.first < HM_PERMITS_MAX) {
        return true;
    }
    HM_AUTO_FREE struct hm_id *used = hm_alloc(members->count, sizeof *used);
    for (size_t i = 0; i < members->count; i++) {
        used[i] = hm_permits_key_of(&state->view, &members->items[i]->id);
    }
    qsort(used, members->count, sizeof *used, compare_ids);
    for (size_t i = keys.first; i < keys.end; i++, hm_arena_clear(&arena)) {
        struct hm_permit permit;
        struct hm_id key;
        if (hm_permits_read(state->view.records.items[i], &arena, &permit, &key) &&
            permit.away_ms && permit.away_ms < oldest_ms && !may_control(&permit) &&
            !bsearch(&key, used, members->count, sizeof *used, compare_ids)) {
            oldest = state->view.records.items[i];
            oldest_ms = permit.away_ms;
        }
    }
    if (oldest) {
        drop_key(state, oldest, out);
    } else {
        hm_state_refuse(out, HM_FULL, "%u keys have permits, and all are in use", HM_PERMITS_MAX);
    }
    return oldest != NULL;
}

/* ---- members come and go ---- */

static bool is_held_by_another(const struct hm_state *state, const struct hm_id *key,
                               const char *role)
{
    struct hm_members_walk walk = {0};
    for (const struct hm_member *one; (one = hm_members_next(&state->view.members, role, &walk));) {
        struct hm_id its = hm_permits_key_of(&state->view, &one->id);
        if (hm_id_equal(&its, key)) {
            return true;
        }
    }
    return false;
}

void hm_state_note_permit(struct hm_state *state, const struct hm_member *member, bool is_in,
                          bool has_left, struct hm_outcome *out)
{
    HM_LOCAL(hm_arena, arena);
    if (!hm_state_is_secure(state)) {
        return;
    }
    struct hm_id key = hm_permits_key_of(&state->view, &member->id);
    struct hm_permit permit = {.name = member->name};
    struct hm_role_set held = hm_permits_wanted(member);
    struct hm_role_set roles = {.count = 0};
    uint64_t index = out->index;
    bool has_permit = hm_permits_find(&state->view, "key", &key, &arena, &permit);
    if (!is_in && (!has_permit || permit.revoked)) {
        return;
    }
    HM_KEEP(held.items, held.count, role, !has_left || !hm_name_is(&role->name, "control"));
    HM_EACH(permit.roles, permit.roles_count, role) {
        const char *name = role->name.text;
        bool is_given_up = hm_roles_have(permit.held, permit.held_count, name) &&
                           !hm_roles_have(held.items, held.count, name) &&
                           !is_held_by_another(state, &key, name);
        hm_role_set_add(&roles, role, !is_given_up);
    }
    hm_role_set_add(&roles, held.items, is_in ? held.count : 0);
    permit.held = held.items;
    permit.held_count = held.count;
    permit.addr = member->addr;
    permit.away_ms = is_in ? 0 : state->time_ms;
    permit.revoked = false; /* that of the node which a backup is restored on */
    put_permit(state, &key, permit, &roles, out);
    out->index = index;
}

/* ---- lite hosts ---- */

struct lite_word {
    char text[sizeof "lite/" + HM_NAME_MAX];
};

static struct lite_word lite_word(const struct hm_name *name)
{
    struct lite_word word;
    snprintf(word.text, sizeof word.text, "lite/%s", hm_name_lower(name).text);
    return word;
}

static const struct hm_record *find_lite(const struct hm_state *state, const struct hm_name *name)
{
    return hm_records_of(&state->view.records, HM_SCOPE_PERMITS,
                         hm_bytes_of_text(lite_word(name).text));
}

static void permit_lite(struct hm_state *state, struct batch *batch, const struct hm_lite *lite,
                        struct hm_outcome *out)
{
    struct hm_permit permit = {.addr = lite->addr, .by = lite->id};
    permit.addr.port = 0; /* it differs at each start */
    put_record(state, batch, lite_word(&lite->name).text, NULL, &permit, out);
}

/* The lite hosts that are there stay when new ones begin to wait. */
static void permit_all_lites(struct hm_state *state, struct hm_outcome *out)
{
    HM_AUTO_FREE struct batch *batch = hm_alloc(1, sizeof *batch);
    struct hm_name name = {0};
    for (struct hm_lite lite; hm_view_next_lite(&state->view, &name, &lite);) {
        permit_lite(state, batch, &lite, out);
    }
    flush(state, batch, out);
}

void hm_state_note_lite(struct hm_state *state, const struct hm_lite *lite, struct hm_outcome *out)
{
    if (hm_state_is_secure(state) && find_lite(state, &lite->name)) {
        permit_lite(state, NULL, lite, out);
    }
}

static bool takes_any_lite(const struct hm_state *state)
{
    HM_LOCAL(hm_arena, arena);
    struct hm_permit all;
    return !hm_state_is_secure(state) ||
           (hm_permits_find(&state->view, "secure", NULL, &arena, &all) &&
            hm_roles_have(all.roles, all.roles_count, HM_ROLE_LITE));
}

bool hm_state_refuses_lite(const struct hm_state *state, const struct hm_lite *lite,
                           struct hm_outcome *out)
{
    HM_LOCAL(hm_arena, arena);
    struct hm_permit own;
    if (takes_any_lite(state) ||
        (hm_permits_read(find_lite(state, &lite->name), &arena, &own, NULL) &&
         (hm_id_equal(&own.by, &lite->id) || hm_lite_is_upgrade(lite, &own.by, &own.addr)))) {
        return false;
    }
    hm_state_refuse(out, HM_DENIED,
                    "this device, id %.8s, waits until this is run on a control node: `hivemind "
                    "allow %s lite`",
                    HM_ID_TEXT(&lite->id), lite->name.text);
    return true;
}

/* False: no lite host has this name, or a permit for it. */
static bool revoke_lite(struct hm_state *state, const struct hm_name *name, struct hm_outcome *out)
{
    struct hm_lite lite;
    const struct hm_record *permit = find_lite(state, name);
    bool is_there = hm_view_lite(&state->view, name, &lite);
    if (permit) {
        drop_record(state, permit, out);
    }
    if (is_there) {
        hm_state_remove_lite(state, &lite, false, out);
    }
    return permit || is_there;
}

/* ---- secure ---- */

void hm_decide_secure(struct hm_state *state, const struct hm_request_secure *request,
                      struct hm_outcome *out)
{
    const struct hm_members *members = &state->view.members;
    HM_AUTO_FREE struct batch *batch = hm_alloc(1, sizeof *batch);
    if (hm_state_is_secure(state)) {
        return;
    }
#define SHOWN(member)                                                                           \
    ((member)->feature < HM_FEATURE_PERMITS || request->nodes_count == 0                        \
         ? NULL                                                                                 \
         : bsearch(&(member)->id, request->nodes, request->nodes_count, sizeof *request->nodes, \
                   compare_ids))
    if (HM_FIND(members->items, members->count, one,
                hm_member_has_role(*one, "control") && !SHOWN(*one)) ||
        HM_FIND(request->nodes, request->nodes_count, one,
                one->control && !hm_members_find(members, &one->id))) {
        hm_state_refuse(out, HM_CONFLICT,
                        "a control node has come or gone meanwhile: run this again");
        return;
    }
    struct hm_buf *text = begin_text(state);
    size_t before = members->count;
    for (size_t i = members->count; i > 0; i--) {
        if (!SHOWN(members->items[i - 1])) {
            if (before - members->count < HM_PERMITS_NAMED_MAX) {
                hm_buf_printf(text, "%s is put out\n", members->items[i - 1]->name.text);
            }
            hm_state_remove_member(state, &members->items[i - 1]->id, HM_GOING_FAILED, out);
        }
    }
    hm_state_clear_permits(state, out);
    hm_state_end_tokens(state, out); /* nobody knows who has made them */
    for (size_t i = 0; i < members->count; i++) {
        const struct hm_node_with_key *node = SHOWN(members->items[i]);
        if (!hm_id_fits(&node->id, &node->key)) {
            put_record(state, batch, "id", &node->id, &(struct hm_permit){.by = node->key}, out);
        }
    }
#undef SHOWN
    flush(state, batch, out);
    /* Members with one key, as from one image, get the roles of all. Few have more than host. */
    for (int round = 0; round < 2; round++, flush(state, batch, out)) {
        HM_EACH(members->items, members->count, one) {
            struct hm_id key = hm_permits_key_of(&state->view, &(*one)->id);
            struct hm_role_set held = hm_permits_wanted(*one);
            struct hm_role_set roles = held;
            struct hm_permit permit = {.name = (*one)->name, .addr = (*one)->addr};
            (void)hm_permits_find(&state->view, "key", &key, &batch->arena, &permit);
            hm_role_set_add(&roles, permit.roles, permit.roles_count);
            if (round == 0 || roles.count > permit.roles_count) {
                permit.roles = roles.items;
                permit.roles_count = roles.count;
                permit.held = held.items;
                permit.held_count = held.count;
                put_record(state, round ? NULL : batch, "key", &key, &permit, out);
            }
        }
    }
    permit_all_lites(state, out);
    put_record(state, NULL, "secure", NULL, &(struct hm_permit){0}, out);
    tell_all(state, &(struct hm_name){.text = "the cluster"}, "is secure", out);
    hm_buf_printf(text, "The cluster is secure, with %zu of its %zu members\n", members->count,
                  before);
    out->data = hm_buf_view(text);
}

/* ---- letting a key in ---- */

/* May this key get a random node id? Not one that is, or could be, that of another key. */
static bool refuses_id(const struct hm_state *state, const struct hm_id *id,
                       const struct hm_id *key, struct hm_outcome *out)
{
    HM_LOCAL(hm_arena, arena);
    struct hm_permit permit;
    struct hm_id owner = hm_permits_key_of(&state->view, id);
    bool refuses =
        !hm_id_equal(&owner, key) &&
        (!hm_id_fits(id, &owner) || hm_permits_find(&state->view, "key", &owner, &arena, &permit) ||
         hm_members_find(&state->view.members, id));
    if (refuses) {
        hm_state_refuse(out, HM_DENIED,
                        "its id is that of a node with another key; with an empty data directory "
                        "it gets one of its own");
    }
    return refuses;
}

/* Gives a key further roles, and a permit if it has none. */
static void permit_key(struct hm_state *state, const struct hm_node_with_key *node,
                       struct hm_permit permit, struct hm_role_set *roles, struct hm_outcome *out)
{
    HM_LOCAL(hm_arena, arena);
    permit.addr = node->addr;
    permit.away_ms = state->time_ms;
    if (!hm_permits_find(&state->view, "key", &node->key, &arena, &permit) &&
        !make_room(state, out)) {
        return;
    }
    if (!hm_id_fits(&node->id, &node->key)) {
        put_record(state, NULL, "id", &node->id, &(struct hm_permit){.by = node->key}, out);
    }
    hm_role_set_add(roles, permit.roles, permit.roles_count);
    put_permit(state, &node->key, permit, roles, out);
}

static struct hm_name nginx_of(const struct hm_name *machine)
{
    char text[HM_NAME_MAX + 1];
    snprintf(text, sizeof text, "%.*s-nginx", (int)(HM_NAME_MAX - sizeof "nginx"), machine->text);
    return hm_name_of(text);
}

/* Finds the permit and the roles that a letter is good for. */
static bool refuses_letter(const struct hm_state *state, const struct hm_request_admit *request,
                           uint64_t time_ms, struct hm_permit *permit, struct hm_role_set *roles,
                           struct hm_outcome *out)
{
    HM_LOCAL(hm_arena, arena);
    const struct hm_letter *letter = &request->letter;
    const struct hm_label nginx = {hm_name_of("nginx")};
    struct hm_id signer = hm_letter_signer(letter);
    struct hm_permit other;
    if (!hm_state_is_secure(state) ||
        hm_permits_find(&state->view, "key", &letter->key, &arena, &other)) {
        hm_state_refuse(out, HM_EXISTS, "its key needs no letter");
    } else if (letter->kind == HM_LETTER_NGINX) {
        if (!hm_permits_find(&state->view, "key", &signer, &arena, &other) || other.revoked ||
            !(may_control(&other) || hm_roles_have(other.roles, other.roles_count, "nginx"))) {
            hm_state_refuse(out, HM_DENIED, "the node of its machine may not let an nginx in");
            return true;
        }
        *permit = (struct hm_permit){.name = nginx_of(&other.name), .by = signer};
        hm_role_set_add(roles, &nginx, 1);
    } else if (hm_permits_is_key_id(&request->member.name)) {
        hm_state_refuse(out, HM_BAD_ARGUMENT, "its name is the id of a key: give it another");
    } else if (letter->kind >= HM_LETTER_CONTROL) {
        hm_state_refuse(out, HM_BAD_ARGUMENT, "its letter is not for joining");
    } else if (!hm_state_refuses_token(state, request, time_ms, roles, out)) {
        char word[16];
        snprintf(word, sizeof word, "token/%08x", hm_state_token_id(letter->signer));
        *permit = (struct hm_permit){.name = request->member.name};
        if (hm_permits_find(&state->view, word, NULL, &arena, &other)) {
            permit->by = other.by;
        }
        if (roles->count == 0) {
            *roles = hm_permits_wanted(&request->member);
            hm_role_set_add(roles, &nginx, letter->kind == HM_LETTER_JOINS_WITH_NGINX);
        }
    }
    return out->status != HM_OK || refuses_id(state, &request->member.id, &letter->key, out);
}

bool hm_state_refuses_admit(const struct hm_state *state, const struct hm_request_admit *request,
                            uint64_t time_ms, struct hm_outcome *out)
{
    struct hm_permit permit;
    struct hm_role_set roles = {.count = 0};
    return refuses_letter(state, request, time_ms, &permit, &roles, out);
}

void hm_decide_admit(struct hm_state *state, const struct hm_request_admit *request,
                     struct hm_outcome *out)
{
    const struct hm_node_with_key node = {request->member.id, request->letter.key,
                                          request->member.addr};
    struct hm_permit permit = {0};
    struct hm_role_set roles = {.count = 0};
    if (refuses_letter(state, request, state->time_ms, &permit, &roles, out)) {
        return;
    }
    if (request->letter.kind != HM_LETTER_NGINX) {
        hm_state_use_token(state, request, out);
    }
    permit_key(state, &node, permit, &roles, out);
}

void hm_decide_allow(struct hm_state *state, const struct hm_request_allow *request,
                     struct hm_outcome *out)
{
    HM_LOCAL(hm_arena, arena);
    struct hm_role_set roles = {.count = 0};
    struct hm_permit permit = {.name = request->name,
                               .by = hm_permits_key_of(&state->view, &state->origin)};
    const struct hm_id *key = &request->node.key;
    bool is_lite = hm_roles_have(request->roles, request->roles_count, HM_ROLE_LITE);
    hm_role_set_add(&roles, request->roles, request->undo ? 0 : request->roles_count);
    if (!hm_state_is_secure(state)) {
        hm_state_refuse(out, HM_NOT_READY, "the cluster is open");
    } else if (hm_id_is_none(key)) {
        if (is_lite && request->undo) {
            permit_all_lites(state, out);
        }
        (void)hm_permits_find(&state->view, "secure", NULL, &arena, &permit);
        HM_EACH(permit.roles, permit.roles_count, role) {
            hm_role_set_add(&roles, role,
                            !hm_roles_have(request->roles, request->roles_count, role->name.text));
        }
        put_record(state, NULL, "secure", NULL,
                   &(struct hm_permit){.roles = roles.items, .roles_count = roles.count}, out);
    } else if (is_lite) {
        permit_lite(state, NULL,
                    &(struct hm_lite){request->node.id, request->name, request->node.addr}, out);
    } else if (hm_permits_find(&state->view, "key", key, &arena, &permit) && permit.revoked) {
        hm_state_refuse(out, HM_DENIED,
                        "%s was revoked: `hivemind revoke --undo %s` takes that back",
                        permit.name.text, permit.name.text);
    } else if (!refuses_id(state, &request->node.id, key, out)) {
        permit_key(state, &request->node, permit, &roles, out);
    }
    struct hm_buf *text = begin_text(state);
    if (hm_id_is_none(key)) {
        hm_buf_append_text(text, "Roles that any member may take:");
    } else {
        hm_buf_printf(text, "Roles that %s at %s may have:", request->name.text,
                      HM_IP_TEXT(&request->node.addr));
    }
    HM_EACH(roles.items, roles.count, role) {
        hm_buf_printf(text, " %s", role->name.text);
    }
    hm_buf_append_text(text, roles.count ? "\n" : " none\n");
    out->data = hm_buf_view(text);
}

void hm_decide_letter(struct hm_state *state, const struct hm_request_letter *request,
                      struct hm_outcome *out)
{
    HM_LOCAL(hm_buf, key);
    struct hm_id signer = hm_letter_signer(&request->letter);
    struct hm_range all = hm_permits_range(&state->view, "letter");
    struct hm_record *const *items = state->view.records.items;
    const struct hm_record *oldest = NULL;
    for (size_t i = all.first; i < all.end && all.end - all.first >= HM_LETTERS_MAX; i++) {
        oldest = oldest && oldest->index < items[i]->index ? oldest : items[i];
    }
    if (oldest) {
        drop_record(state, oldest, out);
    }
    hm_buf_printf(&key, "letter/%s/%s", HM_ID_TEXT(&request->letter.key), HM_ID_TEXT(&signer));
    hm_state_put_record(state, HM_SCOPE_PERMITS, hm_buf_view(&key),
                        &HM_MSG(signed_letter, request->letter), out);
}

/* ---- join tokens ---- */

bool hm_state_limit_token(struct hm_state *state, struct hm_request_token *request,
                          struct hm_role_set *roles, struct hm_outcome *out)
{
    HM_LOCAL(hm_arena, arena);
    struct hm_id key = hm_permits_key_of(&state->view, &state->origin);
    struct hm_permit maker = {0};
    (void)hm_permits_find(&state->view, "key", &key, &arena, &maker);
    if (!hm_state_is_secure(state) || may_control(&maker)) {
        return true;
    }
    if (request->roles_count == 0) {
        hm_role_set_add(roles, maker.roles, maker.roles_count);
        request->roles = roles->items;
        request->roles_count = hm_min(roles->count, TOKEN_ROLES_MAX);
    }
    const struct hm_label *more =
        HM_FIND(request->roles, request->roles_count, role,
                !hm_roles_have(maker.roles, maker.roles_count, role->name.text));
    if (more || request->roles_count == 0) {
        hm_state_refuse(out, HM_DENIED,
                        "a token allows no more than its maker has, and %s lacks role %s: make it "
                        "on a control node",
                        maker.name.text, more ? more->name.text : HM_ROLE_HOST);
    }
    return out->status == HM_OK;
}

void hm_state_note_token(struct hm_state *state, struct hm_bytes token, bool is_made,
                         struct hm_outcome *out)
{
    char word[16];
    uint64_t index = out->index;
    snprintf(word, sizeof word, "token/%.*s", HM_TEXT(token));
    if (hm_state_is_secure(state) && is_made) {
        put_record(state, NULL, word, NULL,
                   &(struct hm_permit){.by = hm_permits_key_of(&state->view, &state->origin)}, out);
    } else if (hm_state_is_secure(state) &&
               hm_records_of(&state->view.records, HM_SCOPE_PERMITS, hm_bytes_of_text(word))) {
        hm_state_emit_record(state, HM_SCOPE_PERMITS, hm_bytes_of_text(word), NULL, out);
    }
    out->index = index;
}

/* ---- putting a machine out ---- */

/* The keys of a machine with their permits. */
struct machine {
    struct machine_key {
        struct hm_id id;
        struct hm_permit permit;
    } * keys;
    size_t count;
    struct hm_arena arena;
};

static void machine_fini(struct machine *machine)
{
    hm_free(machine->keys);
    hm_arena_fini(&machine->arena);
}

/* `keys` are in the order of their ids. */
static bool is_of(const struct machine *machine, const struct hm_id *key)
{
    return machine->count &&
           bsearch(key, machine->keys, machine->count, sizeof *machine->keys, compare_ids);
}

/* A machine has the key of the member with its name, all keys that were let in under that name, so
 * that another name does not save an intruder, and the same of its nginx. The nginx of a first name
 * that two keys have had may be the other one's, unless this key has let it in. An id stands for
 * its key alone. */
static void find_machine(const struct hm_state *state, const struct hm_name *name, bool revoked,
                         struct machine *machine)
{
    const struct hm_view *view = &state->view;
    struct hm_name names[3] = {*name, nginx_of(name), nginx_of(name)};
    struct hm_id members[2] = {{{0}}};
    struct hm_range keys = hm_permits_range(view, "key");
    struct machine_key one;
    struct hm_id id;
    for (size_t i = 0; i < HM_COUNT(members); i++) {
        const struct hm_member *member = hm_members_find_name(&view->members, &names[i]);
        members[i] = member ? hm_permits_key_of(view, &member->id) : members[i];
    }
    bool is_shared = false; /* another key has had the member's first name, too */
    if (hm_permits_find(view, "key", &members[0], &machine->arena, &one.permit)) {
        names[2] = nginx_of(&one.permit.name);
        is_shared = hm_permits_count_named(view, &one.permit.name) > 1;
    }
    for (size_t i = keys.first; i < keys.end; i++) {
        if (hm_permits_read(view->records.items[i], &machine->arena, &one.permit, &one.id) &&
            one.permit.revoked == revoked &&
            (HM_FIND(names, is_shared && !hm_id_equal(&one.permit.by, &members[0]) ? 2 : 3, its,
                     hm_name_equal_nocase(its, &one.permit.name)) ||
             HM_FIND(members, HM_COUNT(members), its, hm_id_equal(its, &one.id)))) {
            if (!hm_name_equal_nocase(&one.permit.name, name)) { /* so that --undo finds it */
                one.permit.name = hm_id_equal(&one.id, &members[0]) ? *name : names[1];
            }
            HM_APPEND(machine->keys, machine->count) = one;
        }
    }
    if (machine->count == 0 && hm_id_parse(name->text, name->size, &id)) {
        one.id = hm_permits_key_of(view, &id);
        if (hm_permits_find(view, "key", &one.id, &machine->arena, &one.permit) &&
            one.permit.revoked == revoked) {
            HM_APPEND(machine->keys, machine->count) = one;
        }
    }
}

static void remove_members(struct hm_state *state, const struct machine *machine,
                           struct hm_buf *text, struct hm_outcome *out)
{
    const struct hm_members *members = &state->view.members;
    size_t count = 0;
    for (size_t i = members->count; i > 0; i--) {
        const struct hm_member *member = members->items[i - 1];
        struct hm_id key = hm_permits_key_of(&state->view, &member->id);
        if (is_of(machine, &key)) {
            if (count++ < HM_PERMITS_NAMED_MAX) {
                hm_buf_printf(text, "%s at %s is out\n", member->name.text,
                              HM_IP_TEXT(&member->addr));
            }
            hm_state_remove_member(state, &member->id, HM_GOING_LEFT, out);
        }
    }
    if (count > HM_PERMITS_NAMED_MAX) {
        hm_buf_printf(text, "So are %zu more members with the same key\n",
                      count - HM_PERMITS_NAMED_MAX);
    }
}

/* The word by which `revoke` finds this key, and no machine whose name the key has taken. */
static struct hm_name word_for(const struct hm_state *state, const struct hm_id *key,
                               const struct hm_name *name)
{
    HM_LOCAL(machine, named);
    find_machine(state, name, false, &named);
    return HM_FIND(named.keys, named.count, one,
                   !hm_id_equal(&one->id, key) && !hm_id_equal(&one->permit.by, key))
               ? hm_name_of(HM_ID_TEXT(key))
               : *name;
}

static void end_its_tokens(struct hm_state *state, const struct machine *machine,
                           struct hm_buf *text, struct hm_outcome *out)
{
    HM_LOCAL(hm_arena, arena);
    struct hm_permit permit;
    size_t count = 0;
    for (size_t at = 0;; at++) { /* a revocation replaces a record, and moves none */
        struct hm_range tokens = hm_permits_range(&state->view, "token");
        if (tokens.first + at >= tokens.end) {
            break;
        }
        const struct hm_record *record = state->view.records.items[tokens.first + at];
        unsigned token;
        char key[16];
        if (hm_permits_read(record, &arena, &permit, NULL) && is_of(machine, &permit.by) &&
            hm_text_copy(record->key, key, sizeof key) && sscanf(key, "token/%x", &token) == 1) {
            hm_state_revoke_token(state, token, out);
            count++;
        }
    }
    hm_buf_append_text(text, count ? "The join tokens that it made have ended\n" : "");
    struct hm_range keys = hm_permits_range(&state->view, "key");
    count = 0;
    for (size_t i = keys.first; i < keys.end; i++, hm_arena_clear(&arena)) {
        struct hm_id key;
        if (hm_permits_read(state->view.records.items[i], &arena, &permit, &key) &&
            !permit.revoked && is_of(machine, &permit.by) && count++ < HM_PERMITS_NAMED_MAX) {
            struct hm_name word = word_for(state, &key, &permit.name);
            hm_buf_printf(text, "It has let %s at %s in; if you did not: `hivemind revoke %s`\n",
                          permit.name.text, HM_IP_TEXT(&permit.addr), word.text);
        }
    }
    if (count > HM_PERMITS_NAMED_MAX) {
        hm_buf_printf(text,
                      "It has let %zu more in: `hivemind members --all` has those that are there, "
                      "and `hivemind allow` the others\n",
                      count - HM_PERMITS_NAMED_MAX);
    }
}

/* Has the nodes of roles nginx and dns replace their secrets (core/roles/shared_secret.h), and says
 * what people have to replace. */
static void expose_secrets(struct hm_state *state, const struct hm_name *name, unsigned had,
                           struct hm_buf *text, struct hm_outcome *out)
{
    const struct hm_records *records = &state->view.records;
    const struct hm_permit exposure = {.name = *name, .away_ms = state->time_ms};
    if (had & HAD_NGINX) {
        put_record(state, NULL, "exposed/nginx", NULL, &exposure, out);
        hm_permits_tell_exposed(
            records, "https", "order", "",
            "It could read certificates that are renewed now, by a new account:", text);
        hm_permits_tell_exposed(
            records, "https", "site", "order",
            "It could read added certificates; get others with new private keys, and "
            "`hivemind https add` them:",
            text);
    }
    if (had & HAD_DNS) {
        put_record(state, NULL, "exposed/dns", NULL, &exposure, out);
        hm_permits_tell_exposed(
            records, "dns_keys", "tsig", "",
            "It could read TSIG keys; make others with `hivemind dns key`, also for "
            "their partners:",
            text);
        hm_permits_tell_exposed(
            records, "dns_keys", "dnssec", "",
            "It could read the keys of signed zones, which get others; in two hours "
            "`hivemind dns roll ZONE` prints the DS record for the parent zone:",
            text);
    }
    if (had & HAD_DC) {
        hm_buf_append_text(text, "It had the federation key: change that in all data centres\n");
    }
    if (had & HAD_HTTP) {
        hm_buf_append_text(text, "If its role http had a file with tokens, replace them\n");
    }
}

static void revoke_machine(struct hm_state *state, const struct hm_name *name,
                           struct machine *machine, struct hm_buf *text, struct hm_outcome *out)
{
    unsigned had = 0;
    HM_EACH(machine->keys, machine->count, key) {
        had |= roles_had(&key->permit);
        key->permit.revoked = true;
        key->permit.away_ms = state->time_ms;
        put_record(state, NULL, "key", &key->id, &key->permit, out);
    }
    remove_members(state, machine, text, out);
    if (text->size == 0) {
        hm_buf_printf(text, "%s, which was at %s, stays out\n", name->text,
                      HM_IP_TEXT(&machine->keys[0].permit.addr));
    }
    end_its_tokens(state, machine, text, out);
    expose_secrets(state, name, had, text, out);
    hm_buf_append_text(text, "It can still read and send datagrams until you change the cluster "
                             "key, which has time: `hivemind help cluster-key`\n");
}

/* Takes back the last revocation alone: an earlier machine of that name stays out. */
static void take_back(struct hm_state *state, struct machine *machine, struct hm_buf *text,
                      struct hm_outcome *out)
{
    uint64_t last_ms = 0;
    HM_EACH(machine->keys, machine->count, key) {
        last_ms = hm_max(last_ms, key->permit.away_ms);
    }
    HM_EACH(machine->keys, machine->count, key) {
        if (key->permit.away_ms == last_ms) {
            key->permit.revoked = false;
            put_record(state, NULL, "key", &key->id, &key->permit, out);
            hm_buf_printf(text, "%s at %s may join again, and does so by itself\n",
                          key->permit.name.text, HM_IP_TEXT(&key->permit.addr));
        }
    }
}

/* A name means no single machine if a member has it, and so had an earlier key that is not revoked,
 * as that of a replaced disk. A key that the machine has let in itself is part of the machine. */
static bool refuses_name(const struct hm_state *state, const struct hm_name *name,
                         const struct machine *machine, struct hm_outcome *out)
{
    const struct hm_member *member = hm_members_find_name(&state->view.members, name);
    struct hm_id key = member ? hm_permits_key_of(&state->view, &member->id) : (struct hm_id){{0}};
    const struct machine_key *earlier =
        HM_FIND(machine->keys, machine->count, one,
                member && !hm_id_equal(&one->id, &key) && !hm_id_equal(&one->permit.by, &key) &&
                    hm_name_equal_nocase(&one->permit.name, name));
    if (earlier) {
        hm_state_refuse(out, HM_CONFLICT,
                        "two keys have had this name: `hivemind revoke %s` puts out the one that "
                        "was at %s, and `hivemind revoke %s` the member of today",
                        HM_ID_TEXT(&earlier->id), HM_IP_TEXT(&earlier->permit.addr),
                        HM_ID_TEXT(&key));
    }
    return earlier != NULL;
}

void hm_decide_revoke(struct hm_state *state, const struct hm_request_revoke *request,
                      struct hm_outcome *out)
{
    HM_LOCAL(machine, machine);
    struct hm_id own = hm_permits_key_of(&state->view, &state->origin);
    const char *name = request->name.text;
    struct hm_buf *text = begin_text(state);
    if (hm_state_is_secure(state)) {
        find_machine(state, &request->name, request->undo, &machine);
    }
    if (hm_state_is_secure(state) && !request->undo && revoke_lite(state, &request->name, out)) {
        hm_buf_printf(
            text, "The device %s is out, %s\n", name,
            takes_any_lite(state)
                ? "but comes back: run `hivemind allow --all --undo lite`, then this again"
                : "and waits for `hivemind allow` as a new one does");
        out->data = hm_buf_view(text);
    }
    if (machine.count == 0 && text->size) {
        return;
    }
    if (machine.count == 0) {
        hm_state_refuse(out, HM_NOT_FOUND,
                        request->undo ? "no node %s is revoked"
                                      : "no node %s is known, or it is revoked already: `hivemind "
                                        "members --all` and `hivemind events` have the names",
                        name);
        return;
    }
    if (!request->undo && refuses_name(state, &request->name, &machine, out)) {
        return;
    }
    if (is_of(&machine, &own)) {
        hm_state_refuse(out, HM_DENIED,
                        "%s has the key of the leader, which decides this: switch that machine "
                        "off, then run this on another control node",
                        name);
        return;
    }
    if (request->undo) {
        take_back(state, &machine, text, out);
    } else {
        revoke_machine(state, &request->name, &machine, text, out);
    }
    tell_all(state, &request->name, request->undo ? "may join again" : "is revoked", out);
    out->data = hm_buf_view(text);
}
