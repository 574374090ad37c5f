/* The rules of permits: how a cluster becomes secure, and how a key is let in and gets roles. */
#include "core/state/permit_rules.h"

#include "core/base/words.h"
#include "core/state/join_token_rules.h"
#include "core/state/permits.h"
#include "core/state/state_internal.h"
#include "core/wire/limits.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#define BATCH_MAX       256u /* changes in one event */
#define TOKEN_ROLES_MAX 8u   /* what a request for a token holds */
#define HELD_MAX        17u  /* what `held` of a permit holds */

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

void hm_permits_put(struct hm_state *state, const char *word, const struct hm_id *id,
                    const struct hm_permit *permit, struct hm_outcome *out)
{
    put_record(state, NULL, word, id, permit, out);
}

static void drop_record(struct hm_state *state, const struct hm_record *record,
                        struct hm_outcome *out)
{
    struct hm_bytes key = hm_bytes_copy(record->key);
    hm_state_emit_record(state, HM_SCOPE_PERMITS, key, NULL, out);
    hm_bytes_free(key);
}

void hm_permits_tell_all(struct hm_state *state, const struct hm_name *name, const char *what,
                         struct hm_outcome *out)
{
    HM_LOCAL(hm_buf, text);
    hm_buf_printf(&text, "%s %s", name->text, what);
    hm_state_emit(
        state,
        &HM_MSG(user_event, .name = hm_bytes_of_text(HM_KEYS_EVENT), .data = hm_buf_view(&text)),
        out);
}

struct hm_buf *hm_permits_begin_text(struct hm_state *state)
{
    hm_buf_clear(&state->outcome_data);
    return &state->outcome_data;
}

static bool may_control(const struct hm_permit *permit)
{
    return hm_roles_have(permit->roles, permit->roles_count, "control");
}

uint8_t hm_permits_roles_had(const struct hm_permit *permit)
{
    static const char *const by_bit[] = {"dns", "nginx", "dc", "http"};
    unsigned had =
        permit->had | (may_control(permit) ? HM_HAD_DNS | HM_HAD_NGINX | HM_HAD_CONTROL : 0);
    for (unsigned i = 0; i < HM_COUNT(by_bit); i++) {
        had |= (unsigned)hm_roles_have(permit->roles, permit->roles_count, by_bit[i]) << i;
    }
    bool is_host = hm_roles_have(permit->roles, permit->roles_count, HM_ROLE_HOST);
    return (uint8_t)(had | (permit->roles_count > is_host ? HM_HAD_STATE : 0));
}

bool hm_permits_is_hidden_nginx(const struct hm_permit *permit)
{
    return !permit->revoked && hm_permits_roles_had(permit) & HM_HAD_NGINX &&
           !may_control(permit) &&
           (permit->away_ms || !hm_roles_have(permit->roles, permit->roles_count, "nginx"));
}

/* Writes a permit with these roles. `permit` must not point into the records. */
static void put_permit(struct hm_state *state, const struct hm_id *key, struct hm_permit permit,
                       struct hm_role_set *roles, struct hm_outcome *out)
{
    bool controlled = may_control(&permit);
    permit.had = hm_permits_roles_had(&permit);
    permit.roles = roles->items;
    permit.roles_count = roles->count;
    put_record(state, NULL, "key", key, &permit, out);
    if (may_control(&permit) != controlled) {
        hm_permits_tell_all(state, &permit.name,
                            controlled ? "is no control node any more" : "may be a control node",
                            out);
    }
}

static int compare_ids(const void *a, const void *b)
{
    return hm_id_compare(a, b);
}

size_t hm_permits_end_tokens(struct hm_state *state, struct hm_id maker, struct hm_outcome *out)
{
    HM_LOCAL(hm_arena, arena);
    struct hm_permit permit;
    size_t count = 0;
    for (size_t at = 0;; at++) { /* a revocation replaces a record, and moves none */
        struct hm_range tokens = hm_permits_range(&state->view, "token");
        if (tokens.first + at >= tokens.end) {
            return count;
        }
        const struct hm_record *record = state->view.records.items[tokens.first + at];
        unsigned token;
        char key[16];
        if (hm_permits_read(record, &arena, &permit, NULL) && hm_id_equal(&permit.by, &maker) &&
            hm_text_copy(record->key, key, sizeof key) && sscanf(key, "token/%x", &token) == 1) {
            hm_state_revoke_token(state, token, out);
            count++;
        }
    }
}

/* Removes a permit. */
static void drop_key(struct hm_state *state, const struct hm_record *record, struct hm_outcome *out)
{
    HM_LOCAL(hm_arena, arena);
    struct hm_permit permit;
    struct hm_id key = {{0}};
    (void)hm_permits_read(record, &arena, &permit, &key);

    drop_record(state, record, out);
    hm_permits_end_tokens(state, key, out);       /* `revoke` cannot find them any more */
    hm_state_end_token_of(state, key, NULL, out); /* it would let the key in anew, with any roles */
}

/* When there are too many permits, the one goes that was away for longest, unless it is that of a
 * control node, or another id of its key is a member. Those go last that know most of what `revoke`
 * has replaced. A key stays while one that it has let in has a permit, as does `by`, which lets the
 * new one in: else an intruder could push his own out. False: none can go. */
static bool make_room(struct hm_state *state, struct hm_id by, struct hm_outcome *out)
{
    HM_LOCAL(hm_arena, arena);
    const struct hm_members *members = &state->view.members;
    struct hm_range keys = hm_permits_range(&state->view, "key");
    const struct hm_record *oldest = NULL;
    uint64_t lowest = UINT64_MAX;
    if (keys.end - keys.first < HM_PERMITS_MAX) {
        return true;
    }
    HM_AUTO_FREE struct hm_id *used =
        hm_alloc(1 + members->count + keys.end - keys.first, sizeof *used);
    size_t count = 0;
    struct hm_permit permit;
    for (; count < members->count; count++) {
        used[count] = hm_key_id_in(&members->items[count]->id);
    }
    used[count++] = by;
    for (size_t i = keys.first; i < keys.end; i++, hm_arena_clear(&arena)) {
        if (hm_permits_read(state->view.records.items[i], &arena, &permit, NULL)) {
            used[count++] = permit.by;
        }
    }
    qsort(used, count, sizeof *used, compare_ids);
    for (size_t i = keys.first; i < keys.end; i++, hm_arena_clear(&arena)) {
        struct hm_id key;
        if (!hm_permits_read(state->view.records.items[i], &arena, &permit, &key)) {
            continue;
        }
        uint64_t rank =
            permit.away_ms + ((uint64_t)__builtin_popcount(hm_permits_roles_had(&permit)) << 56);
        if (permit.away_ms && rank < lowest && !may_control(&permit) &&
            !bsearch(&key, used, count, sizeof *used, compare_ids)) {
            oldest = state->view.records.items[i];
            lowest = rank;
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
    const struct hm_members *members = &state->view.members;
    struct hm_members_walk walk = {0};
    for (const struct hm_member *one; (one = hm_members_next(members, role, &walk));) {
        if (hm_id_fits(&one->id, key)) {
            return true;
        }
    }
    return strcmp(role, HM_ROLE_STATE) == 0 &&
           HM_FIND(members->items, members->count, one,
                   hm_permits_needs_state(*one) && hm_id_fits(&(*one)->id, key));
}

void hm_state_note_permit(struct hm_state *state, const struct hm_member *member, bool is_in,
                          bool has_left, struct hm_outcome *out)
{
    HM_LOCAL(hm_arena, arena);
    if (!hm_state_is_secure(state)) {
        return;
    }
    struct hm_id key = hm_key_id_in(&member->id);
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
        bool is_dropped = hm_roles_have(permit.held, permit.held_count, name) &&
                          !hm_roles_have(held.items, held.count, name);
        bool is_given_up =
            is_dropped && (held.count >= HELD_MAX || !is_held_by_another(state, &key, name));
        hm_role_set_add(&roles, role, !is_given_up);
        /* A role of another id stays held, so that it is noticed when that id gives it up. */
        hm_role_set_add(&held, role, is_dropped && !is_given_up);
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

/* Gives a name to a lite host. Another one that has it is removed, as consumers take pushes for
 * each one in the log. Returns the address of that one; none: there was none. */
static struct hm_addr allow_lite(struct hm_state *state, const struct hm_lite *lite,
                                 struct hm_outcome *out)
{
    struct hm_lite former;
    permit_lite(state, NULL, lite, out);
    if (!hm_view_lite(&state->view, &lite->name, &former) || hm_id_equal(&former.id, &lite->id)) {
        return (struct hm_addr){0};
    }
    hm_state_remove_lite(state, &former, false, out);
    return former.addr;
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

bool hm_permits_takes_any_lite(const struct hm_state *state)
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
    if (hm_permits_takes_any_lite(state) ||
        (hm_permits_read(find_lite(state, &lite->name), &arena, &own, NULL) &&
         hm_id_equal(&own.by, &lite->id))) {
        return false;
    }
    hm_state_refuse(out, HM_DENIED,
                    "this device, id %s, waits until this is run on a control node: `hivemind "
                    "allow %s lite`",
                    HM_ID_TEXT(&lite->id), lite->name.text);
    return true;
}

bool hm_permits_knows_lite(const struct hm_state *state, const struct hm_name *name)
{
    struct hm_lite lite;
    return find_lite(state, name) || hm_view_lite(&state->view, name, &lite);
}

bool hm_permits_revoke_lite(struct hm_state *state, const struct hm_name *name,
                            struct hm_outcome *out)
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

/* The key of the machine of an nginx that has come without that one's letter, so that `revoke`
 * finds it: that of the member with its address and the first part of its name; else `other`. */
static struct hm_id machine_of(const struct hm_state *state, const struct hm_name *nginx,
                               const struct hm_addr *addr, struct hm_id other)
{
    const struct hm_members *members = &state->view.members;
    struct hm_name name = {0};
    (void)!hm_name_set(&name, nginx->text, nginx->size - hm_min(nginx->size, strlen("-nginx")));
    const struct hm_member *member = hm_members_find_name(members, &name);
    name = hm_permits_nginx_of(&name);
    return member && hm_name_equal_nocase(&name, nginx) && hm_addr_same_ip(&member->addr, addr)
               ? hm_key_id_in(&member->id)
               : other;
}

/* Takes roles out of a key's permit, of which `rest` gets the others. Returns one that stays,
 * because a node with the key has it; NULL: none. */
static const struct hm_label *withdraw_roles(struct hm_state *state, const struct hm_id *key,
                                             const struct hm_label *roles, uint32_t count,
                                             struct hm_role_set *rest, struct hm_outcome *out)
{
    HM_LOCAL(hm_arena, arena);
    struct hm_permit permit = {0};
    (void)hm_permits_find(&state->view, "key", key, &arena, &permit);
    /* `permit.held` is of the id that came or went last. A voter that is away keeps its place. */
    const struct hm_label *held =
        HM_FIND(roles, count, role,
                is_held_by_another(state, key, role->name.text) ||
                    ((hm_name_is(&role->name, "control") || !permit.away_ms) &&
                     hm_roles_have(permit.held, permit.held_count, role->name.text)));
    HM_EACH(permit.roles, permit.roles_count, role) {
        hm_role_set_add(rest, role, !hm_roles_have(roles, count, role->name.text));
    }
    if (!held && rest->count < permit.roles_count) {
        put_permit(state, key, permit, rest, out);
    }
    return held;
}

void hm_permits_end_nginx(struct hm_state *state, const struct hm_permit *revoked,
                          struct hm_buf *text, struct hm_outcome *out)
{
    HM_LOCAL(hm_arena, arena);
    const struct hm_label nginx = {hm_name_of("nginx")};
    struct hm_id member = machine_of(state, &revoked->name, &revoked->addr, (struct hm_id){{0}});
    size_t count = 0;
    struct hm_range keys = hm_permits_range(&state->view, "key");
    for (size_t i = keys.first; i < keys.end; i++, hm_arena_clear(&arena)) {
        struct hm_permit permit;
        struct hm_id key;
        if (!hm_permits_read(state->view.records.items[i], &arena, &permit, &key) ||
            permit.revoked || !hm_roles_have(permit.roles, permit.roles_count, "nginx")) {
            continue;
        }
        struct hm_name its = hm_permits_nginx_of(&permit.name);
        /* Who has a token can choose both name and address. */
        bool is_machine =
            !revoked->token && (hm_id_equal(&key, &revoked->by) || hm_id_equal(&key, &member) ||
                                (hm_name_equal_nocase(&its, &revoked->name) &&
                                 hm_addr_same_ip(&permit.addr, &revoked->addr)));
        /* This moves no record. */
        bool ends = is_machine && !hm_roles_have(permit.held, permit.held_count, "nginx") &&
                    !withdraw_roles(state, &key, &nginx, 1, &(struct hm_role_set){.count = 0}, out);
        if ((is_machine || hm_name_equal_nocase(&its, &revoked->name)) && !may_control(&permit) &&
            count++ < HM_PERMITS_NAMED_MAX) {
            hm_buf_printf(
                text,
                "%s at %s %s role nginx. If an intruder had root there: `hivemind revoke %s`\n",
                permit.name.text, HM_IP_TEXT(&permit.addr), ends ? "loses" : "keeps",
                HM_ID_TEXT(&key));
        }
    }
    if (count > HM_PERMITS_NAMED_MAX) {
        hm_buf_append_text(
            text, "More keys have had that name: `hivemind allow` lists who keeps role nginx\n");
    }
}

/* ---- secure ---- */

/* The shared secrets of roles: the scope with their fingerprint, and their records of permits. */
static const struct {
    const char *scope, *open, *exposed;
} secrets[] = {{"dns_keys", "open/dns", HM_EXPOSED "dns"},
               {"https", "open/nginx", HM_EXPOSED "nginx"}};

void hm_permits_tell_open_secrets(const struct hm_state *state, const char *who,
                                  struct hm_buf *text)
{
    const struct hm_records *records = &state->view.records;
    if (HM_FIND(secrets, HM_COUNT(secrets), one,
                hm_records_of(records, HM_SCOPE_PERMITS, hm_bytes_of_text(one->open)) &&
                    !hm_records_of(records, HM_SCOPE_PERMITS, hm_bytes_of_text(one->exposed)))) {
        hm_buf_printf(
            text,
            "Roles from the time of the open cluster are not known. If %s had role control, dns or "
            "nginx then, its disk may have their secrets: `hivemind revoke --secrets` replaces "
            "these, and with them ordered certificates and DNSSEC keys\n",
            who);
    }
}

void hm_decide_secure(struct hm_state *state, const struct hm_request_secure *request,
                      struct hm_outcome *out)
{
    const struct hm_members *members = &state->view.members;
    HM_AUTO_FREE struct batch *batch = hm_alloc(1, sizeof *batch);
    if (hm_state_is_secure(state)) {
        return;
    }
#define SHOWN(member)                                                                         \
    (request->nodes_count == 0 ? NULL                                                         \
                               : bsearch(&(member)->id, request->nodes, request->nodes_count, \
                                         sizeof *request->nodes, compare_ids))
    if (HM_FIND(members->items, members->count, one,
                hm_member_has_role(*one, "control") && !SHOWN(*one)) ||
        HM_FIND(request->nodes, request->nodes_count, one,
                one->control && !hm_members_find(members, &one->id))) {
        hm_state_refuse(out, HM_CONFLICT,
                        "a control node has come or gone meanwhile: run this again");
        return;
    }
    struct hm_buf *text = hm_permits_begin_text(state);
    size_t before = members->count;
    for (size_t i = members->count; i > 0; i--) {
        if (!SHOWN(members->items[i - 1])) {
            if (before - members->count < HM_PERMITS_NAMED_MAX) {
                hm_buf_printf(text, "%s is put out\n", members->items[i - 1]->name.text);
            }
            hm_state_remove_member(state, &members->items[i - 1]->id, HM_GOING_FAILED, out);
        }
    }
    hm_state_end_tokens(state, out); /* nobody knows who has made them */
#undef SHOWN
    /* Members with one key, as from one image, get the roles of all. Few have more than host. */
    for (int round = 0; round < 2; round++, flush(state, batch, out)) {
        HM_EACH(members->items, members->count, one) {
            struct hm_id key = hm_key_id_in(&(*one)->id);
            struct hm_role_set held = hm_permits_wanted(*one);
            struct hm_role_set roles = held;
            struct hm_permit permit = {.name = (*one)->name, .addr = (*one)->addr};
            permit.by = machine_of(state, &permit.name, &permit.addr, permit.by);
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
    HM_EACH(secrets, HM_COUNT(secrets), one) {
        struct hm_range drawn = hm_records_range(&state->view.records, one->scope);
        if (drawn.first < drawn.end) {
            put_record(state, NULL, one->open, NULL, &(struct hm_permit){0}, out);
        }
    }
    put_record(state, NULL, "secure", NULL, &(struct hm_permit){0}, out);
    hm_permits_tell_all(state, &(struct hm_name){.text = "the cluster"}, "is secure", out);
    hm_buf_printf(text, "The cluster is secure, with %zu of its %zu members\n", members->count,
                  before);
    hm_permits_tell_open_secrets(state, "a former machine", text);
    out->data = hm_buf_view(text);
}

/* ---- letting a key in ---- */

/* Refuses a node id that is not derived from the node's key. */
static bool refuses_id(const struct hm_id *id, const struct hm_id *key, struct hm_outcome *out)
{
    bool refuses = !hm_id_fits(id, key);
    if (refuses) {
        hm_state_refuse(out, HM_DENIED, "the node's id is not derived from its key");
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
        !make_room(state, permit.by, out)) {
        return;
    }

    hm_role_set_add(roles, permit.roles, permit.roles_count);
    put_permit(state, &node->key, permit, roles, out);
}

struct hm_name hm_permits_nginx_of(const struct hm_name *machine)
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
        *permit = (struct hm_permit){.name = hm_permits_nginx_of(&other.name), .by = signer};
        hm_role_set_add(roles, &nginx, 1);
    } else if (hm_permits_is_key_id(&request->member.name)) {
        hm_state_refuse(out, HM_BAD_ARGUMENT, "its name is the id of a key: give it another");
    } else if (letter->kind >= HM_LETTER_CONTROL) {
        hm_state_refuse(out, HM_BAD_ARGUMENT, "its letter is not for joining");
    } else if (!hm_state_refuses_token(state, request, time_ms, roles, out)) {
        char word[16];
        *permit = (struct hm_permit){.name = request->member.name,
                                     .token = hm_state_token_id(letter->signer)};
        snprintf(word, sizeof word, "token/%08x", permit->token);
        if (hm_permits_find(&state->view, word, NULL, &arena, &other)) {
            permit->by = other.by;
        }
    }
    return out->status != HM_OK || refuses_id(&request->member.id, &letter->key, out);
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
        hm_state_use_token(state, request, &roles, out);
    }
    permit_key(state, &node, permit, &roles, out);
}

void hm_decide_allow(struct hm_state *state, const struct hm_request_allow *request,
                     struct hm_outcome *out)
{
    HM_LOCAL(hm_arena, arena);
    struct hm_role_set roles = {.count = 0};
    struct hm_permit permit = {.name = request->name, .by = hm_key_id_in(&state->origin)};
    permit.by = machine_of(state, &request->name, &request->node.addr, permit.by);
    const struct hm_id *key = &request->node.key;
    struct hm_addr replaced = {0};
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
    } else if (request->undo && is_lite) {
        hm_state_refuse(out, HM_BAD_ARGUMENT,
                        "`lite` is for devices, whose permits end by `hivemind revoke NAME`");
    } else if (request->undo && !hm_permits_find(&state->view, "key", key, &arena, &permit)) {
        hm_state_refuse(out, HM_NOT_FOUND, "%s has no permit any more", request->name.text);
    } else if (request->undo) {
        const struct hm_label *held =
            withdraw_roles(state, key, request->roles, request->roles_count, &roles, out);
        if (held && hm_name_is(&held->name, "control")) {
            hm_state_refuse(
                out, HM_DENIED,
                "%s has or last had role control, which only it can give up. Otherwise revoke it, "
                "and have it join with new keys by `hivemind join --move TOKEN`",
                request->name.text);
        } else if (held) {
            hm_state_refuse(
                out, HM_DENIED,
                "%s has role %s: that ends when it gives the role up, or by `hivemind revoke`",
                request->name.text, held->name.text);
        }
    } else if (is_lite) {
        replaced = allow_lite(
            state, &(struct hm_lite){request->node.id, request->name, request->node.addr}, out);
    } else if (hm_permits_find(&state->view, "key", key, &arena, &permit) && permit.revoked) {
        hm_state_refuse(out, HM_DENIED,
                        "%s was revoked: `hivemind revoke --undo %s` takes that back",
                        permit.name.text, permit.name.text);
    } else if (!refuses_id(&request->node.id, key, out)) {
        permit_key(state, &request->node, permit, &roles, out);
    }
    struct hm_buf *text = hm_permits_begin_text(state);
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
    if (!hm_addr_is_none(&replaced)) {
        hm_buf_printf(text, "The device at %s had this name, and is out\n", HM_IP_TEXT(&replaced));
    }
    if (request->undo && !hm_id_is_none(key) && hm_id_equal(key, &request->node.id)) {
        hm_buf_printf(text,
                      "That is key %s, by its first name. It may have another one by now: compare "
                      "the address\n",
                      HM_ID_TEXT(key));
    }
    if (request->undo && hm_roles_have(roles.items, roles.count, "control")) {
        hm_buf_append_text(text, "With role control it may take any other\n");
    } else if (request->undo && !hm_id_is_none(key)) {
        hm_buf_append_text(text, "Roles of `allow --all` stay, and those of its tokens and of the "
                                 "keys that it has let in\n");
    }
    out->data = hm_buf_view(text);
}

/* ---- join tokens ---- */

bool hm_state_limit_token(struct hm_state *state, struct hm_request_token *request,
                          struct hm_role_set *roles, struct hm_outcome *out)
{
    HM_LOCAL(hm_arena, arena);
    struct hm_id key = hm_key_id_in(&state->origin);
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
        put_record(state, NULL, word, NULL, &(struct hm_permit){.by = hm_key_id_in(&state->origin)},
                   out);
    } else if (hm_state_is_secure(state) &&
               hm_records_of(&state->view.records, HM_SCOPE_PERMITS, hm_bytes_of_text(word))) {
        hm_state_emit_record(state, HM_SCOPE_PERMITS, hm_bytes_of_text(word), NULL, out);
    }
    out->index = index;
}
