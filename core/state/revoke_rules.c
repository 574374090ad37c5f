/* The rules of `hivemind revoke`: which keys are a machine's, and what ends with them. */
#include "core/base/search.h"
#include "core/base/words.h"
#include "core/state/join_token_rules.h"
#include "core/state/permit_rules.h"
#include "core/state/permits.h"
#include "core/state/state_internal.h"
#include "core/wire/limits.h"

#include <ctype.h>

/* The keys of a machine with their permits. */
struct machine {
    struct machine_key {
        struct hm_id id;
        struct hm_permit permit;
    } * keys;
    size_t count;
    struct hm_name name;        /* as it was asked for, or that of the key that was */
    struct hm_name first_nginx; /* name of the nginx, by the first name of the machine's member */
    struct hm_arena arena;
};

static void machine_fini(struct machine *machine)
{
    hm_free(machine->keys);
    hm_arena_fini(&machine->arena);
}

/* `keys` are in the order of their ids. */
static const struct machine_key *find_key(const struct machine *machine, const struct hm_id *key)
{
    size_t at = HM_SEARCH(machine->count, i, hm_id_compare(&machine->keys[i].id, key) < 0);
    return at < machine->count && hm_id_equal(&machine->keys[at].id, key) ? &machine->keys[at]
                                                                          : NULL;
}

static const struct machine_key *find_named(const struct machine *machine,
                                            const struct hm_name *name)
{
    return HM_FIND(machine->keys, machine->count, key,
                   hm_name_equal_nocase(&key->permit.name, name));
}

static bool is_of(const struct machine *machine, const struct hm_id *key)
{
    return find_key(machine, key) != NULL;
}

/* A key, and the nginx that it has let in. One that is a member without it belongs to today's
 * machine, which has lost this key. */
static void find_by_key(const struct hm_view *view, struct hm_id key, bool revoked,
                        struct machine *machine)
{
    struct hm_permit own;
    struct machine_key one;
    if (!hm_permits_find(view, "key", &key, &machine->arena, &own) || own.revoked != revoked) {
        return;
    }
    machine->name = own.name;
    bool is_member = !own.away_ms; /* that is also set when another id of the key has gone */
    HM_EACH(view->members.items, view->members.count, member) {
        struct hm_id its = hm_key_id_in(&(*member)->id);
        if (hm_id_equal(&its, &key)) {
            is_member = true;
            machine->name = (*member)->name;
        }
    }
    struct hm_name nginx = machine->first_nginx = hm_permits_nginx_of(&own.name);
    struct hm_range keys = hm_permits_range(view, "key");
    for (size_t i = keys.first; i < keys.end; i++) {
        if (hm_permits_read(view->records.items[i], &machine->arena, &one.permit, &one.id) &&
            one.permit.revoked == revoked &&
            (hm_id_equal(&one.id, &key) ||
             (hm_id_equal(&one.permit.by, &key) && hm_name_equal_nocase(&one.permit.name, &nginx) &&
              (one.permit.away_ms || is_member)))) {
            HM_APPEND(machine->keys, machine->count) = one;
        }
    }
}

/* A machine has the key of the member with its name, all keys that were let in under that name, so
 * that another name does not save an intruder, and the same of its nginx. Anybody can choose a
 * first name, so the nginx of that name counts only if its permit names this key. */
static void find_machine(const struct hm_state *state, const struct hm_name *name, bool revoked,
                         struct machine *machine)
{
    const struct hm_view *view = &state->view;
    struct hm_name names[3] = {*name, hm_permits_nginx_of(name), hm_permits_nginx_of(name)};
    struct hm_id members[2] = {{{0}}};
    const struct hm_member *present[2];
    struct hm_range keys = hm_permits_range(view, "key");
    struct machine_key one;
    struct hm_id id;
    if (hm_id_parse(name->text, name->size, &id)) { /* first, as anybody can have it as his name */
        find_by_key(view, hm_key_id_in(&id), revoked, machine);
        if (machine->count) {
            return;
        }
    }
    machine->name = *name;
    for (size_t i = 0; i < HM_COUNT(members); i++) {
        present[i] = hm_members_find_name(&view->members, &names[i]);
        members[i] = present[i] ? hm_key_id_in(&present[i]->id) : members[i];
    }
    if (hm_permits_find(view, "key", &members[0], &machine->arena, &one.permit)) {
        machine->first_nginx = names[2] = hm_permits_nginx_of(&one.permit.name);
    }
    for (size_t i = keys.first; i < keys.end; i++) {
        if (hm_permits_read(view->records.items[i], &machine->arena, &one.permit, &one.id) &&
            one.permit.revoked == revoked &&
            (HM_FIND(names, hm_id_equal(&one.permit.by, &members[0]) ? 3 : 2, its,
                     hm_name_equal_nocase(its, &one.permit.name)) ||
             HM_FIND(members, HM_COUNT(members), its, hm_id_equal(its, &one.id)))) {
            if (!hm_name_equal_nocase(&one.permit.name, name)) { /* so that --undo finds it */
                one.permit.name = hm_id_equal(&one.id, &members[0]) ? *name : names[1];
            }
            /* The permit may have the address of a copy of the key, which has joined later. */
            const struct hm_id *own =
                HM_FIND(members, HM_COUNT(members), its, hm_id_equal(its, &one.id));
            if (own && present[own - members]) {
                one.permit.addr = present[own - members]->addr;
            }
            HM_APPEND(machine->keys, machine->count) = one;
        }
    }
}

/* Ends a list of `count` entries. An intruder can fill any list, so none is cut off silently. */
static void tell_more(size_t count, const char *rest, struct hm_buf *text)
{
    if (count > HM_PERMITS_NAMED_MAX) {
        hm_buf_printf(text, "%zu more %s\n", count - HM_PERMITS_NAMED_MAX, rest);
    }
}

static void remove_members(struct hm_state *state, const struct machine *machine,
                           struct hm_buf *text, struct hm_outcome *out)
{
    const struct hm_members *members = &state->view.members;
    size_t count = 0;
    for (size_t i = members->count; i > 0; i--) {
        const struct hm_member *member = members->items[i - 1];
        struct hm_id key = hm_key_id_in(&member->id);
        if (is_of(machine, &key)) {
            if (count++ < HM_PERMITS_NAMED_MAX) {
                hm_buf_printf(text, "%s at %s is out\n", member->name.text,
                              HM_IP_TEXT(&member->addr));
            }
            if (hm_member_has_role(member, "control")) {
                hm_buf_append_text(text,
                                   "An intruder on a control node can take this back: if it "
                                   "still runs, switch it off, and run this again; then "
                                   "\"revoked already\" means that it is out. Keep it off while "
                                   "`hivemind control status` shows another one with a lag\n");
            }
            hm_state_keep_last_nginx(state, &member->name, out);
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
    struct hm_id id;
    find_machine(state, name, false, &named);
    return hm_permits_knows_lite(state, name) || hm_id_parse(name->text, name->size, &id) ||
                   HM_FIND(named.keys, named.count, one,
                           !hm_id_equal(&one->id, key) && !hm_id_equal(&one->permit.by, key))
               ? hm_name_of(HM_ID_TEXT(key))
               : *name;
}

/* Names the keys that the machine has let in, and those that may be its nginx. */
static void tell_other_keys(struct hm_state *state, const struct machine *machine,
                            struct hm_buf *text)
{
    HM_LOCAL(hm_arena, arena);
    struct hm_permit permit;
    const struct hm_name *name = &machine->name;
    const struct hm_member *member = hm_members_find_name(&state->view.members, name);
    struct hm_id successor = member ? hm_key_id_in(&member->id) : (struct hm_id){{0}};
    struct hm_name nginx = hm_permits_nginx_of(name);
    const struct hm_member *renamed = hm_members_find_name(&state->view.members, &nginx);
    struct hm_id renamed_key = renamed ? hm_key_id_in(&renamed->id) : (struct hm_id){{0}};
    struct hm_range keys = hm_permits_range(&state->view, "key");
    size_t count = 0, others = 0, away = 0;
    for (size_t i = keys.first; i < keys.end; i++, hm_arena_clear(&arena)) {
        struct hm_id key;
        if (!hm_permits_read(state->view.records.items[i], &arena, &permit, &key) ||
            permit.revoked) {
            continue;
        }
        if (!is_of(machine, &permit.by) &&
            (hm_name_equal_nocase(&permit.name, &nginx) || hm_id_equal(&key, &renamed_key) ||
             hm_name_equal_nocase(&permit.name, &machine->first_nginx)) &&
            !(member && hm_id_equal(&permit.by, &successor)) && others++ < HM_PERMITS_NAMED_MAX) {
            hm_buf_printf(text, "%s at %s is not out; if that is its nginx: `hivemind revoke %s`\n",
                          permit.name.text, HM_IP_TEXT(&permit.addr), HM_ID_TEXT(&key));
        } else if (is_of(machine, &permit.by) && count++ < HM_PERMITS_NAMED_MAX) {
            struct hm_name word = word_for(state, &key, &permit.name);
            hm_buf_printf(text, "It has let %s at %s in; if you did not: `hivemind revoke %s`\n",
                          permit.name.text, HM_IP_TEXT(&permit.addr), word.text);
        } else {
            away += hm_permits_is_hidden_nginx(&permit);
        }
    }
    if (away) { /* whatever their names and addresses, which an intruder chooses */
        hm_buf_append_text(text,
                           "`hivemind allow` lists other keys that have had role nginx: revoke "
                           "each that may have been on this machine\n");
    }
    tell_more(others,
              "have the name of its nginx: revoke these, then that name, until none is left", text);
    if (count > HM_PERMITS_NAMED_MAX) {
        hm_buf_printf(text,
                      "It has let %zu more in: `hivemind members --all` has those that are there, "
                      "and `hivemind allow` the others\n",
                      count - HM_PERMITS_NAMED_MAX);
    }
}

/* Names the keys that came by the machine's token and are away. It may have kept the token, and let
 * in a key that no list of members shows. */
static void tell_token_siblings(const struct hm_state *state, const struct machine *machine,
                                struct hm_buf *text)
{
    HM_LOCAL(hm_arena, arena);
    struct hm_range keys = hm_permits_range(&state->view, "key");
    size_t count = 0;
    for (size_t i = keys.first; i < keys.end; i++, hm_arena_clear(&arena)) {
        struct hm_permit permit;
        struct hm_id key;
        if (hm_permits_read(state->view.records.items[i], &arena, &permit, &key) &&
            !permit.revoked && permit.away_ms && permit.token && !is_of(machine, &permit.by) &&
            HM_FIND(machine->keys, machine->count, one, one->permit.token == permit.token) &&
            count++ < HM_PERMITS_NAMED_MAX) {
            hm_buf_printf(text,
                          "%s at %s came by the same token, and is away; if it is not yours: "
                          "`hivemind revoke %s`\n",
                          permit.name.text, HM_IP_TEXT(&permit.addr), HM_ID_TEXT(&key));
        }
    }
    if (count > HM_PERMITS_NAMED_MAX) {
        hm_buf_printf(text, "So did %zu more, which `hivemind allow` lists\n",
                      count - HM_PERMITS_NAMED_MAX);
    }
}

/* Names the key that has let the machine in, unless it is a control node's: an intruder may have
 * passed his name on to a new key, and kept the first one. That of the first ancestor of the named
 * key is always told. */
static void tell_sponsors(const struct hm_state *state, const struct hm_name *name,
                          const struct machine *machine, struct hm_buf *text)
{
    HM_LOCAL(hm_arena, arena);
    struct hm_permit by;
    size_t count = 0;
    const struct machine_key *first = find_named(machine, name);
    for (size_t i = 0; first && i < machine->count && is_of(machine, &first->permit.by); i++) {
        first = find_key(machine, &first->permit.by);
    }
    HM_EACH(machine->keys, machine->count, key) {
        if (hm_permits_find(&state->view, "key", &key->permit.by, &arena, &by) && !by.revoked &&
            !hm_roles_have(by.roles, by.roles_count, "control") &&
            (key == first || count++ < HM_PERMITS_NAMED_MAX)) {
            hm_buf_printf(text,
                          "%s was let in by %s at %s, which is not out; if that is his, too: "
                          "`hivemind revoke %s`\n",
                          key->permit.name.text, by.name.text, HM_IP_TEXT(&by.addr),
                          HM_ID_TEXT(&key->permit.by));
        }
    }
    tell_more(count, "were let in by others: `hivemind allow` lists who of these is away", text);
}

/* Names the control nodes that miss the revocation of another one. They would follow it, and the
 * members still believe them. */
static void tell_absent_controls(const struct hm_view *view, struct hm_buf *text)
{
    HM_LOCAL(hm_arena, arena);
    struct hm_range keys = hm_permits_range(view, "key");
    struct machine_key one;
    size_t count = 0;
    for (size_t i = keys.first; i < keys.end; i++, hm_arena_clear(&arena)) {
        if (hm_permits_read(view->records.items[i], &arena, &one.permit, &one.id) &&
            !one.permit.revoked && one.permit.away_ms &&
            hm_roles_have(one.permit.roles, one.permit.roles_count, "control") &&
            count++ < HM_PERMITS_NAMED_MAX) {
            hm_buf_printf(
                text,
                "%s at %s may be a control node, is away, and still believes it: start that one "
                "only while the revoked machine is off, or `hivemind revoke %s`\n",
                one.permit.name.text, HM_IP_TEXT(&one.permit.addr), HM_ID_TEXT(&one.id));
        }
    }
    tell_more(count, "control nodes are away", text);
}

/* Appends a line with the first word of each record whose key begins with `kind`, unless there is a
 * record with the word `unless` in its place. */
static void tell_exposed(const struct hm_records *records, const char *scope, const char *kind,
                         const char *unless, const char *line, struct hm_buf *text)
{
    struct hm_range all = hm_records_range(records, scope);
    struct hm_bytes last = {0};
    size_t count = 0;
    for (size_t i = all.first; i < all.end; i++) {
        HM_LOCAL(hm_buf, other);
        struct hm_bytes rest = records->items[i]->key, first = hm_text_word(&rest);
        struct hm_bytes name = hm_text_word(&rest);
        hm_buf_printf(&other, "%s %.*s", unless, HM_TEXT(name));
        if (hm_text_is(first, kind) && !hm_bytes_equal(name, last) &&
            !hm_records_of(records, scope, hm_buf_view(&other))) {
            if (count++ < HM_PERMITS_NAMED_MAX) {
                hm_buf_printf(text, "%s ", count == 1 ? line : "");
                HM_EACH(name.data, name.size, byte) { /* the intruder may have chosen the name */
                    bool is_plain = (*byte < 0x80 && isalnum(*byte)) || memchr("._-*", *byte, 4);
                    hm_put_u8(text, is_plain ? *byte : '?');
                }
            }
            last = name;
        }
    }
    if (count > HM_PERMITS_NAMED_MAX) {
        hm_buf_printf(text, " and %zu more", count - HM_PERMITS_NAMED_MAX);
    }
    hm_buf_append_text(text, count ? "\n" : "");
}

/* Has the nodes of roles nginx and dns replace their secrets (core/roles/shared_secret.h), and says
 * what people have to replace. */
static void expose_secrets(struct hm_state *state, const struct hm_name *name, unsigned had,
                           struct hm_buf *text, struct hm_outcome *out)
{
    const struct hm_records *records = &state->view.records;
    const struct hm_permit exposure = {.name = *name, .away_ms = state->time_ms};
    if (had & HM_HAD_CONTROL) { /* for core/node/member/feed_checks.c */
        hm_permits_put(state, HM_EXPOSED_STATE, NULL, &exposure, out);
        tell_absent_controls(&state->view, text);
    }
    if (had & HM_HAD_STATE) {
        hm_buf_append_text(text, "It may have written DNS records, keys and more, which stay: "
                                 "`hivemind help cluster-key` says where to look\n");
    }
    struct hm_lite device;
    if (had & HM_HAD_STATE && hm_view_next_lite(&state->view, &(struct hm_name){0}, &device)) {
        hm_buf_append_text(text, "Devices that it kept believe it as long as it answers: switch it "
                                 "off, or restart hivemind-lite there, without it under --join\n");
    }
    if (had & HM_HAD_NGINX) {
        hm_permits_put(state, HM_EXPOSED "nginx", NULL, &exposure, out);
        tell_exposed(records, "https", "order", "",
                     "It could read certificates that are renewed now, by a new account:", text);
        tell_exposed(records, "https", "site", "order",
                     "It could read added certificates; get others with new private keys, and "
                     "`hivemind https add` them:",
                     text);
    }
    if (had & HM_HAD_DNS) {
        hm_permits_put(state, HM_EXPOSED "dns", NULL, &exposure, out);
        tell_exposed(records, "dns_keys", "tsig", "",
                     "It could read TSIG keys; make others with `hivemind dns key`, also for "
                     "their partners:",
                     text);
        tell_exposed(records, "dns_keys", "dnssec", "",
                     "It could read the keys of signed zones, which get others; in two hours "
                     "`hivemind dns rollover ZONE` prints the DS record for the parent zone:",
                     text);
    }
    if (had & HM_HAD_DC) {
        hm_buf_append_text(text, "It had the federation key: change that in all data centres\n");
    }
    if (had & HM_HAD_HTTP) {
        hm_buf_append_text(text, "If its role http had a file with tokens, replace them\n");
    }
}

static void revoke_machine(struct hm_state *state, const struct hm_name *name,
                           struct machine *machine, struct hm_buf *text, struct hm_outcome *out)
{
    unsigned had = 0;
    size_t away = 0;
    HM_EACH(machine->keys, machine->count, key) {
        if (key->permit.away_ms && away++ < HM_PERMITS_NAMED_MAX) {
            hm_buf_printf(text, "%s, which was at %s, stays out\n", key->permit.name.text,
                          HM_IP_TEXT(&key->permit.addr));
        }
        had |= hm_permits_roles_had(&key->permit);
        hm_state_forget_consumer(state, &key->permit, out);
        key->permit.revoked = true;
        key->permit.away_ms = state->time_ms;
        hm_permits_put(state, "key", &key->id, &key->permit, out);
    }
    remove_members(state, machine, text, out);
    /* If the machine of an nginx goes along, another key with that name is its successor. */
    size_t looked = 0;
    HM_EACH(machine->keys, machine->count, key) {
        bool is_nginx =
            (hm_permits_roles_had(&key->permit) & (HM_HAD_NGINX | HM_HAD_CONTROL)) == HM_HAD_NGINX;
        if (is_nginx && !is_of(machine, &key->permit.by) &&
            (hm_name_equal_nocase(&key->permit.name, name) || looked++ < HM_PERMITS_NAMED_MAX)) {
            hm_permits_end_nginx(state, &key->permit, text, out);
        }
    }
    hm_state_release_revoked(state, out);
    hm_buf_append_text(
        text, HM_SUM(machine->keys, machine->count, key, hm_permits_end_tokens(state, key->id, out))
                  ? "The join tokens that it made have ended\n"
                  : "");
    tell_other_keys(state, machine, text);
    tell_token_siblings(state, machine, text);
    tell_sponsors(state, name, machine, text);
    HM_EACH(machine->keys, machine->count, key) {
        hm_state_end_token_of(state, key->id, text, out);
    }
    expose_secrets(state, name, had, text, out);
    hm_permits_tell_open_secrets(state, "it", text);
    if (had & HM_HAD_DNS) {
        hm_buf_append_text(
            text, "If a DNS server runs there, it goes on with old answers: take it out of "
                  "resolvers and NS records\n");
    }
    hm_buf_append_text(text,
                       "With the cluster key it can still query names, addresses and user events. "
                       "To prevent that, rotate the key: `hivemind help cluster-key`\n");
}

/* Has another key had the name of this revoked one since then? */
static bool has_successor(const struct hm_state *state, const struct hm_permit *revoked)
{
    HM_LOCAL(machine, today);
    find_machine(state, &revoked->name, false, &today);
    return HM_FIND(today.keys, today.count, key,
                   hm_name_equal_nocase(&key->permit.name, &revoked->name) &&
                       (!key->permit.away_ms || key->permit.away_ms > revoked->away_ms));
}

/* A name means no single revocation if keys that had it were revoked at different times: one may
 * be an earlier machine, or an intruder who has taken the name. Nor does it mean the revoked key of
 * a machine that is back with a new one. */
static bool refuses_undo(const struct hm_state *state, const struct hm_name *word,
                         const struct machine *machine, struct hm_outcome *out)
{
    struct hm_id id;
    if (hm_id_parse(word->text, word->size, &id)) {
        return false;
    }
    const struct machine_key *former = find_named(machine, word);
    former = former ? former : machine->keys; /* its nginx alone */
    former = has_successor(state, &former->permit) ? former : NULL;
    bool refuses = HM_FIND(machine->keys, machine->count, key,
                           key->permit.away_ms != machine->keys[0].permit.away_ms);
    if (refuses) {
        hm_state_refuse(
            out, HM_CONFLICT,
            "this name or its nginx was revoked more than once: name one by the `node_key` that "
            "`hivemind status` shows on its machine, for nginx with `--socket "
            "/run/hivemind/NAME-nginx.sock`");
    } else if (former) {
        hm_state_refuse(
            out, HM_CONFLICT,
            "another key has this name now, or that of its nginx. To let the revoked key in, too, "
            "which was at %s: `hivemind revoke --undo %s`",
            HM_IP_TEXT(&former->permit.addr), HM_ID_TEXT(&former->id));
    }
    return refuses || former;
}

/* Has a key of this name let the other one in, or a control node by `hivemind allow`? */
static bool is_vouched_for(const struct hm_state *state, const struct machine *machine,
                           const struct hm_name *name, const struct hm_permit *permit)
{
    HM_LOCAL(hm_arena, arena);
    struct hm_permit by;
    return hm_id_is_none(&permit->by) ||
           (hm_permits_find(&state->view, "key", &permit->by, &arena, &by) && !permit->token &&
            (((is_of(machine, &permit->by) || !by.revoked) &&
              hm_name_equal_nocase(&by.name, name)) ||
             (!by.revoked && hm_roles_have(by.roles, by.roles_count, "control"))));
}

/* Would `--undo` by this word leave the key out? */
static bool stays_out(const struct hm_state *state, const struct machine *machine,
                      const struct hm_name *word, const struct hm_permit *permit)
{
    return !hm_id_parse(word->text, word->size, &(struct hm_id){{0}}) &&
           !hm_name_equal_nocase(&permit->name, word) &&
           !is_vouched_for(state, machine, word, permit);
}

/* Names the keys that were revoked at this time, and are not the machine's by their permits. */
static void tell_revoked_along(const struct hm_view *view, const struct machine *machine,
                               uint64_t time_ms, struct hm_buf *text)
{
    HM_LOCAL(hm_arena, arena);
    struct hm_range keys = hm_permits_range(view, "key");
    struct machine_key one;
    size_t count = 0;
    for (size_t i = keys.first; i < keys.end; i++, hm_arena_clear(&arena)) {
        if (hm_permits_read(view->records.items[i], &arena, &one.permit, &one.id) &&
            one.permit.revoked && one.permit.away_ms == time_ms && !is_of(machine, &one.id) &&
            count++ < HM_PERMITS_NAMED_MAX) {
            hm_buf_printf(text,
                          "%s at %s was revoked with it, and stays out; unless it has a new key by "
                          "now, and if it is yours: "
                          "`hivemind revoke --undo %s`\n",
                          one.permit.name.text, HM_IP_TEXT(&one.permit.addr), HM_ID_TEXT(&one.id));
        }
    }
    tell_more(count, "stay out; `hivemind status` on each has the command", text);
}

/* Takes back the last revocation alone: an nginx that was revoked before its machine stays out. So
 * does one that went along by its name and address, which anybody can give a key, and one that was
 * replaced. */
static void take_back(struct hm_state *state, const struct hm_name *word, struct machine *machine,
                      struct hm_buf *text, struct hm_outcome *out)
{
    struct hm_id id;
    bool is_by_id = hm_id_parse(word->text, word->size, &id);
    uint64_t last_ms = 0, own_ms = 0;
    struct hm_name name = hm_permits_nginx_of(&machine->name);
    const struct machine_key *nginx = find_named(machine, &name);
    bool is_asked_for = hm_name_equal_nocase(&name, &machine->name); /* long names are cut */
    if (nginx && !is_asked_for && has_successor(state, &nginx->permit)) {
        HM_KEEP(machine->keys, machine->count, key,
                !hm_name_equal_nocase(&key->permit.name, &name));
    }
    HM_EACH(machine->keys, machine->count, key) {
        last_ms = hm_max(last_ms, key->permit.away_ms);
        own_ms = is_by_id && !is_of(machine, &key->permit.by) ? key->permit.away_ms : own_ms;
    }
    last_ms = own_ms ? own_ms : last_ms; /* its nginx may have been revoked later, by itself */
    HM_EACH(machine->keys, machine->count, key) {
        if (stays_out(state, machine, word, &key->permit)) {
            hm_buf_printf(
                text,
                "%s at %s stays out, as no node of this name has let it in; if it is yours: "
                "`hivemind revoke --undo %s`\n",
                key->permit.name.text, HM_IP_TEXT(&key->permit.addr), HM_ID_TEXT(&key->id));
        } else if (key->permit.away_ms == last_ms) {
            key->permit.revoked = false;
            hm_permits_put(state, "key", &key->id, &key->permit, out);
            hm_buf_printf(text, "%s at %s may join again, and does so by itself\n",
                          key->permit.name.text, HM_IP_TEXT(&key->permit.addr));
        }
    }
    tell_revoked_along(&state->view, machine, last_ms, text);
}

/* The key of the member with this name, or the key with this name that was there last. All zero:
 * the name is an id, or that of a machine with nginx alone. */
static struct machine_key key_of_today(const struct hm_state *state, const struct hm_name *name,
                                       const struct machine *machine)
{
    const struct hm_member *member = hm_members_find_name(&state->view.members, name);
    struct hm_id key = member ? hm_key_id_in(&member->id) : (struct hm_id){{0}};
    struct machine_key last = {0};
    HM_EACH(machine->keys, machine->count, one) {
        if (hm_id_equal(&one->id, &key)) {
            return *one;
        }
        if (hm_name_equal_nocase(&one->permit.name, name) &&
            (hm_id_is_none(&last.id) || one->permit.away_ms > last.permit.away_ms)) {
            last = *one;
        }
    }
    return last;
}

/* A name means no single machine if an earlier key than today's `key` has had it that is not
 * revoked, as that of a replaced disk. A key that it has let in itself is part of the machine. */
static bool refuses_name(const struct hm_name *name, struct hm_id key,
                         const struct machine *machine, struct hm_outcome *out)
{
    const struct machine_key *earlier =
        HM_FIND(machine->keys, machine->count, one,
                !hm_id_equal(&one->id, &key) && !hm_id_equal(&one->permit.by, &key) &&
                    hm_name_equal_nocase(&one->permit.name, name));
    if (earlier) {
        hm_state_refuse(
            out, HM_CONFLICT,
            "several keys have had this name: `hivemind revoke %s` puts out the one that "
            "was at %s, and `hivemind revoke %s` that of today",
            HM_ID_TEXT(&earlier->id), HM_IP_TEXT(&earlier->permit.addr), HM_ID_TEXT(&key));
    }
    return earlier != NULL;
}

/* Anybody can have the id of another as his name, and nobody knows which of the two is meant. */
static bool refuses_word(const struct hm_state *state, const struct hm_name *word,
                         const struct machine *machine, struct hm_outcome *out)
{
    const struct hm_member *named = hm_members_find_name(&state->view.members, word);
    struct hm_id key = named ? hm_key_id_in(&named->id) : (struct hm_id){{0}};
    struct hm_id id;
    bool refuses = named && !is_of(machine, &key) && !hm_permits_is_key_id(word) &&
                   hm_id_parse(word->text, word->size, &id);
    if (refuses) {
        id = hm_key_id_in(&id);
        hm_state_refuse(out, HM_CONFLICT,
                        "this is the name of one node and the id of another: `hivemind revoke %s` "
                        "puts out the one with that name, and `hivemind revoke %s` the other",
                        HM_ID_TEXT(&key), HM_ID_TEXT(&id));
    }
    return refuses;
}

void hm_decide_revoke(struct hm_state *state, const struct hm_request_revoke *request,
                      struct hm_outcome *out)
{
    HM_LOCAL(machine, machine);
    struct hm_id own = hm_key_id_in(&state->origin);
    const char *name = request->name.text;
    struct hm_buf *text = hm_permits_begin_text(state);
    if (hm_state_is_secure(state) && request->name.size == 0) {
        hm_buf_append_text(text, "Roles dns and nginx draw new secrets. What follows is said of "
                                 "whoever had the old ones\n");
        expose_secrets(state, &request->name, HM_HAD_DNS | HM_HAD_NGINX, text, out);
        out->data = hm_buf_view(text);
        return;
    }
    if (hm_state_is_secure(state)) {
        find_machine(state, &request->name, request->undo, &machine);
    }
    struct hm_lite device;
    bool is_device = hm_view_lite(&state->view, &request->name, &device);
    /* A device can call itself like the id of a key. */
    bool names_key = machine.count && hm_permits_is_key_id(&request->name);
    if (hm_state_is_secure(state) && !request->undo && !names_key &&
        hm_permits_revoke_lite(state, &request->name, out)) {
        hm_buf_printf(
            text, "The device %s is out, %s\n", name,
            hm_permits_takes_any_lite(state)
                ? "but comes back: run `hivemind allow --all --undo lite`, then this again"
                : "and waits for `hivemind allow` as a new one does");
        if (is_device && machine.count) { /* it may have taken the name of one that is away */
            hm_buf_printf(text,
                          "A machine has had this name, too, and is not out; if it is meant: "
                          "`hivemind revoke %s`\n",
                          HM_ID_TEXT(&machine.keys[0].id));
            machine.count = 0;
        }
        out->data = hm_buf_view(text);
    }
    if (machine.count == 0 && text->size) {
        return;
    }
    if (machine.count == 0) {
        hm_state_refuse(
            out, HM_NOT_FOUND,
            request->undo ? "no node %s is revoked under this name; if its machine is out, "
                            "`hivemind status` there has the command. A device comes back by "
                            "`hivemind allow NAME lite`, when it has asked again"
            : state->view.epoch > 1
                ? "no node %s is known, or it is revoked already. If its backup was restored, the "
                  "restored node may have its key, which is not out. For one that a backup lacks: "
                  "`hivemind revoke --secrets`"
                : "no node %s is known, or it is revoked already: `hivemind "
                  "members --all` and `hivemind events` have the names. For one lost at "
                  "`control secure` or a restore: `hivemind revoke --secrets`",
            name);
        return;
    }
    if (request->undo ? refuses_undo(state, &request->name, &machine, out)
                      : refuses_word(state, &request->name, &machine, out)) {
        return;
    }
    struct machine_key today = key_of_today(state, &request->name, &machine);
    if (!request->undo && !hm_id_is_none(&today.id)) {
        if (refuses_name(&request->name, today.id, &machine, out)) {
            return;
        }
        /* The name alone does not make an nginx this machine's: anybody can choose that. */
        HM_KEEP(machine.keys, machine.count, one,
                hm_name_equal_nocase(&one->permit.name, &request->name) ||
                    hm_id_equal(&one->permit.by, &today.id) ||
                    hm_addr_same_ip(&one->permit.addr, &today.permit.addr));
    }
    if (is_of(&machine, &own)) {
        hm_state_refuse(out, HM_DENIED,
                        "%s has the key of the leader, which decides this: switch that machine "
                        "off, then run this on another control node. With fewer than three of them "
                        "first read `hivemind help cluster-key`",
                        name);
        return;
    }
    if (request->undo && !HM_FIND(machine.keys, machine.count, one,
                                  !stays_out(state, &machine, &request->name, &one->permit))) {
        hm_state_refuse(out, HM_DENIED,
                        "only an nginx at %s is revoked under this name, and no node of this name "
                        "has let it in; if it is yours: `hivemind revoke --undo %s`",
                        HM_IP_TEXT(&machine.keys[0].permit.addr), HM_ID_TEXT(&machine.keys[0].id));
        return;
    }
    if (request->undo) {
        take_back(state, &request->name, &machine, text, out);
    } else {
        struct hm_name nginx = hm_permits_nginx_of(&request->name);
        if (state->view.epoch > 1 && hm_id_is_none(&today.id) &&
            hm_name_equal_nocase(&machine.keys[0].permit.name, &nginx)) {
            hm_buf_printf(text,
                          "Only an nginx has this name. If a backup of %s was restored, the "
                          "restored node has its key, which is not out: `hivemind help restore`\n",
                          name);
        }
        revoke_machine(state, &request->name, &machine, text, out);
    }
    hm_permits_tell_all(state, &request->name, request->undo ? "may join again" : "is revoked",
                        out);
    out->data = hm_buf_view(text);
}
