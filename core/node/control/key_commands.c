#include "core/node/control/key_commands.h"

#include "core/base/hash.h"
#include "core/node/accidents/accidents.h"
#include "core/node/shared/act_queue.h"
#include "core/node/shared/data_directory.h"
#include "core/node/shared/generation.h"
#include "core/node/shared/incoming_requests.h"
#include "core/node/shared/node_permissions.h"
#include "core/node/shared/outgoing_requests.h"
#include "core/node/shared/peers.h"
#include "core/node/shared/trusted_nodes.h"
#include "core/state/permit_rules.h"
#include "core/state/permits.h"
#include "core/wire/limits.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#define WAITING_MAX 256u
#define WAITING_MS  15000u /* a joiner asks again within 4 s, a member within 10 s */
#define LITE_MS     60000u /* and a lite host within this time */
#define ID_DIGITS   8      /* of an id that people type */
#define PROBES_MAX  500u   /* at once */
#define PROBE_MS    3000u
#define SURVEY_MS   30000u /* after so long without the command all members are asked again */
#define NAMED_MAX   8u
#define ORPHANS_MAX 1000u /* in one answer */
#define BY_KEY \
    "name it by the `node_key` in its `hivemind status`, or a device by the id that it prints"

/* A node that waits for `hivemind allow`. The log does not have it, or whoever has the cluster key
 * could fill the log. */
struct waiting {
    struct hm_node_with_key node;
    struct hm_name name;
    struct hm_buf roles; /* each behind a space */
    hm_ms asked_at;      /* for a lite host LITE_MS later */
    bool is_lite;
};

/* The key that a member has shown for `control secure`. */
struct shown {
    struct hm_id id;
    struct hm_id key; /* none: it has not answered */
    uint64_t call;
    hm_ms asked_at;
};

struct hm_key_commands {
    struct waiting *waiting;
    size_t waiting_count;
    hm_ms crowded_until; /* until then a node may wait that was pushed out of the list */
    struct hm_id sought; /* what `allow` has named last in a crowd: that node is not pushed out */
    struct shown *shown;
    size_t shown_count;
    struct hm_index shown_by_id;
    hm_ms surveyed_at;
};

/* ---- joiners ---- */

static bool replaces(const struct hm_node_with_key *update, const struct hm_node_with_key *old)
{
    return update && hm_id_equal(&update->id, &old->id);
}

/* Is `word` the node's key, or an id that was made of that key? Nobody else can wait under these.
 */
static bool is_proved_by(const struct hm_id *word, const struct hm_node_with_key *one)
{
    return hm_id_equal(word, &one->key) || hm_id_equal(word, &one->id);
}

static void forget_silent(struct hm_node *node, const struct hm_node_with_key *also)
{
    struct hm_key_commands *commands = node->key_commands;
    HM_KEEP(commands->waiting, commands->waiting_count, one,
            (node->now < one->asked_at + WAITING_MS && !replaces(also, &one->node)) ||
                (hm_buf_fini(&one->roles), false));
}

static void note_waiting(struct hm_node *node, struct waiting new, struct hm_bytes roles)
{
    struct hm_key_commands *commands = node->key_commands;

    if (commands->waiting_count == WAITING_MAX) {
        const struct waiting *other = HM_FIND(commands->waiting, WAITING_MAX, one,
                                              !is_proved_by(&commands->sought, &one->node));
        struct hm_node_with_key oldest = (other ? other : commands->waiting)->node;
        forget_silent(node, &oldest);
        commands->crowded_until = node->now + WAITING_MS;
    }
    hm_buf_set(&new.roles, roles);
    HM_APPEND(commands->waiting, commands->waiting_count) = new;
}

void hm_key_commands_note_lite(struct hm_node *node, const struct hm_lite *lite)
{
    const struct waiting device = {
        {lite->id, lite->id, lite->addr}, lite->name, {0}, node->now + LITE_MS, true};
    /* To allow one without an id would mean `--all`. */
    if (hm_name_is_label(&lite->name) && !hm_id_is_none(&lite->id) &&
        !hm_members_find(&node->view->members, &lite->id)) {
        forget_silent(node, &device.node);
        note_waiting(node, device, hm_bytes_of_text(" " HM_ROLE_LITE));
    }
}

static bool propose(struct hm_node *node, const struct hm_message *request)
{
    HM_LOCAL(hm_buf, body);
    hm_message_encode(&body, request);
    struct hm_submission own = {.session = node->id, .request = hm_buf_view(&body)};
    return node->phase != HM_PHASE_FENCED &&
           hm_participant_propose(node->control.log, node->now, &own) == HM_OK;
}

/* Proposes a permit for a joiner that has a good letter. */
static bool takes_letter(struct hm_node *node, const struct hm_member *joiner,
                         struct hm_outcome *refusal)
{
    if (!node->letter || !hm_id_equal(&node->letter->key, &node->signer)) {
        return false;
    }
    struct hm_message request = HM_MSG(request_admit, *node->letter, *joiner);
    return !hm_state_refuses_admit(node->control.state, &request.request_admit,
                                   hm_participant_time(node->control.log, node->now), refusal) &&
           hm_letter_is_signed(node->letter) && propose(node, &request);
}

enum hm_status hm_key_commands_admit(struct hm_node *node, const struct hm_member *joiner,
                                     struct hm_buf *why)
{
    HM_LOCAL(hm_arena, arena);
    HM_LOCAL(hm_buf, roles);
    struct hm_permit permit;
    struct hm_role_set kept;
    struct hm_member allowed = {0};
    struct hm_outcome refusal = {.status = HM_OK};
    if (hm_permits_find(node->view, "key", &node->signer, &arena, &permit) && permit.revoked) {

        hm_buf_append_text(why, permit.name.text);
        return HM_CONFLICT;
    }
    bool is_in = hm_permits_restrict(node->view, joiner, &kept, &allowed);
    const struct hm_node_with_key asker = {joiner->id, node->signer, joiner->addr};
    if (!is_in && takes_letter(node, joiner, &refusal)) {
        forget_silent(node, &asker);
        return HM_OK;
    }
    bool lacks = hm_permits_put_lacking(joiner, &allowed, &roles);

    forget_silent(node, &asker);
    if ((lacks || !is_in) && hm_name_is_label(&joiner->name) &&
        !HM_FIND(joiner->roles, joiner->roles_count, role, !hm_name_is_label(&role->name))) {
        note_waiting(node, (struct waiting){asker, joiner->name, {0}, node->now},
                     hm_buf_view(&roles));
    }
    hm_buf_append_text(why, refusal.reason);
    return is_in ? HM_OK : HM_REMOVED;
}

/* ---- allow ---- */

static void answer_text(struct hm_node *node, const struct hm_request *request, struct hm_buf *text)
{
    hm_incoming_answer(node, request->token, &HM_MSG(answer, .data = hm_buf_view(text)));
}

static int compare_tokens(const void *a, const void *b)
{
    return memcmp(a, b, sizeof(uint32_t));
}

static int compare_keys(const void *a, const void *b)
{
    return hm_id_compare(a, b);
}

/* The keys that a revoked machine has let in, or may have by the token that it came by, or that
 * have let it in, and that no list of members shows. The permit of that machine may have made room
 * for others. Any hidden nginx may have been its own; these have a bound of their own. */
static void list_orphans(const struct hm_view *view, struct hm_buf *text)
{
    HM_LOCAL(hm_arena, arena);
    struct hm_range keys = hm_permits_range(view, "key");
    HM_AUTO_FREE uint32_t *tokens = hm_alloc(keys.end - keys.first + 1, sizeof *tokens);
    HM_AUTO_FREE struct hm_id *sponsors = hm_alloc(keys.end - keys.first + 1, sizeof *sponsors);
    struct hm_permit permit;
    size_t count = 0, nginx_count = 0, revoked = 0;
    for (size_t i = keys.first; i < keys.end; i++, hm_arena_clear(&arena)) {
        if (hm_permits_read(view->records.items[i], &arena, &permit, NULL) && permit.revoked) {
            sponsors[revoked] = permit.by;
            tokens[revoked++] = permit.token;
        }
    }
    HM_SORT(tokens, revoked, compare_tokens);
    HM_SORT(sponsors, revoked, compare_keys);
    for (size_t i = keys.first; i < keys.end; i++, hm_arena_clear(&arena)) {
        struct hm_id key;
        if (!hm_permits_read(view->records.items[i], &arena, &permit, &key) || permit.revoked) {
            continue;
        }
        struct hm_permit by = {.name = hm_name_of("?"), .revoked = !hm_id_is_none(&permit.by)};
        bool is_sponsor = !hm_roles_have(permit.roles, permit.roles_count, "control") &&
                          bsearch(&key, sponsors, revoked, sizeof *sponsors, compare_keys);
        (void)hm_permits_find(view, "key", &permit.by, &arena, &by);
        bool is_orphan =
            permit.away_ms && (by.revoked || is_sponsor ||
                               (permit.token && bsearch(&permit.token, tokens, revoked,
                                                        sizeof *tokens, compare_tokens)));
        if (is_orphan
                ? count++ < ORPHANS_MAX
                : revoked && hm_permits_is_hidden_nginx(&permit) && nginx_count++ < ORPHANS_MAX) {
            hm_buf_printf(text, "# %s at %s is %s; ", permit.name.text, HM_IP_TEXT(&permit.addr),
                          permit.away_ms ? "away" : "a member");
            if (!is_orphan) {
                hm_buf_append_text(
                    text, "it has had the right to role nginx, perhaps on a revoked machine");
            } else if (by.revoked) {
                hm_buf_printf(text, "the revoked %s let it in", by.name.text);
            } else if (is_sponsor) {
                hm_buf_append_text(text, "it has let a revoked machine in");
            } else {
                hm_buf_printf(text, "it came by token %08x, as a revoked machine did",
                              permit.token);
            }
            hm_buf_printf(text, ". If it is not yours: hivemind revoke %s\n", HM_ID_TEXT(&key));
        }
    }
    size_t more =
        count - hm_min(count, ORPHANS_MAX) + nginx_count - hm_min(nginx_count, ORPHANS_MAX);
    if (more) {
        hm_buf_printf(text, "So it is with %zu more, which are listed when these are revoked\n",
                      more);
    }
}

/* Appends a line if the key may have more roles than this member has, or without one than it had.
 * Role nginx of a machine is that of the node beside it. */
static void put_unused(const struct hm_view *view, struct hm_id key, const struct hm_member *member,
                       size_t *count, struct hm_buf *text)
{
    HM_LOCAL(hm_arena, arena);
    HM_LOCAL(hm_buf, unused);
    struct hm_permit permit = {0};
    (void)hm_permits_find(view, "key", &key, &arena, &permit);
    struct hm_role_set held = member ? hm_permits_wanted(member) : (struct hm_role_set){.count = 0};
    const struct hm_name *name = member ? &member->name : &permit.name;
    struct hm_name nginx = hm_permits_nginx_of(name);
    const struct hm_member *beside = hm_members_find_name(&view->members, &nginx);
    bool has_nginx = member && beside && hm_member_has_role(beside, "nginx") &&
                     hm_addr_same_ip(&beside->addr, &member->addr);
    hm_role_set_add(&held, permit.held, member ? 0 : permit.held_count);
    HM_EACH(permit.roles, permit.roles_count, role) {
        if (!hm_roles_have(held.items, held.count, role->name.text) &&
            !hm_name_is(&role->name, HM_ROLE_HOST) && !hm_name_is(&role->name, HM_ROLE_LITE) &&
            !(has_nginx && hm_name_is(&role->name, "nginx"))) {
            hm_buf_printf(&unused, " %s", role->name.text);
        }
    }
    if (unused.size && !hm_roles_have(held.items, held.count, "control") &&
        (*count)++ < ORPHANS_MAX) {
        hm_buf_printf(
            text, "# %s may take more roles%s. To end that: hivemind allow --undo %s%s\n",
            name->text,
            !member && strstr(hm_buf_text(&unused), " nginx") ? ", or is away with its nginx" : "",
            HM_ID_TEXT(&key), hm_buf_text(&unused));
    }
}

/* Lists the roles that nodes may take and do not have, as `members` does not show them. */
static void list_unused(const struct hm_view *view, struct hm_buf *text)
{
    HM_LOCAL(hm_arena, arena);
    struct hm_range keys = hm_permits_range(view, "key");
    size_t count = 0;
    HM_EACH(view->members.items, view->members.count, member) {
        put_unused(view, hm_key_id_in(&(*member)->id), *member, &count, text);
    }
    for (size_t i = keys.first; i < keys.end; i++, hm_arena_clear(&arena)) {
        struct hm_permit permit;
        struct hm_id key;
        if (hm_permits_read(view->records.items[i], &arena, &permit, &key) && permit.away_ms &&
            !permit.revoked) {
            put_unused(view, key, NULL, &count, text);
        }
    }
    if (count > ORPHANS_MAX) {
        hm_buf_printf(text, "So may %zu more nodes\n", count - ORPHANS_MAX);
    }
}

static void list_waiting(struct hm_node *node, const struct hm_request *request)
{
    HM_LOCAL(hm_arena, arena);
    HM_LOCAL(hm_buf, text);
    const struct hm_key_commands *commands = node->key_commands;
    struct hm_permit all = {0};
    HM_EACH(commands->waiting, commands->waiting_count, one) {
        hm_buf_printf(&text, "hivemind allow %s%s    # %s at %s, id %s", one->name.text,
                      hm_buf_text(&one->roles),
                      hm_members_find(&node->view->members, &one->node.id) ? "a member"
                                                                           : "a new key",
                      HM_ADDR_TEXT(&one->node.addr), HM_ID_TEXT(&one->node.id));
        struct hm_lite holder;
        if (one->is_lite && hm_view_lite(node->view, &one->name, &holder) &&
            !hm_id_equal(&holder.id, &one->node.id)) {
            hm_buf_printf(&text, ", in place of the device at %s, which this puts out",
                          HM_IP_TEXT(&holder.addr));
        }
        hm_put_u8(&text, '\n');
    }
    hm_buf_append_text(&text, text.size ? "" : "No node waits\n");
    list_orphans(node->view, &text);
    list_unused(node->view, &text);
    (void)hm_permits_find(node->view, "secure", NULL, &arena, &all);
    HM_EACH(all.roles, all.roles_count, role) {
        hm_buf_printf(&text, "Any %s may take role %s\n",
                      hm_name_is(&role->name, HM_ROLE_LITE) ? "device" : "member", role->name.text);
    }
    answer_text(node, request, &text);
}

static bool is_named(const struct hm_name *word, const struct hm_name *name, const struct hm_id *id)
{
    struct hm_id whole; /* anybody can have another's id as his name */
    return !hm_permits_is_key_id(word) &&
           ((hm_name_equal_nocase(word, name) && !hm_id_parse(word->text, word->size, &whole)) ||
            (word->size >= ID_DIGITS && strncmp(HM_ID_TEXT(id), word->text, word->size) == 0));
}

/* Finds the node that a person means. Anybody who has the cluster key can wait under any name, so
 * it must be one alone, or be proved by `id`, the word as an id; otherwise `found` has the ids. */
static size_t find_named(const struct hm_node *node, const struct hm_name *word,
                         const struct hm_id *id, struct hm_request_allow *allow,
                         struct hm_buf *found)
{
    const struct hm_key_commands *commands = node->key_commands;
    const struct hm_members *members = &node->view->members;
    size_t count = 0;
    /* Nothing proves the name or the address of one that waits, and it has no role to lose. */
    for (size_t i = 0; i < members->count + (allow->undo ? 0 : commands->waiting_count); i++) {
        const struct hm_member *member = i < members->count ? members->items[i] : NULL;
        struct waiting one =
            member ? (struct waiting){{member->id, .addr = member->addr}, member->name}
                   : commands->waiting[i - members->count];
        one.node.key = member ? hm_key_id_in(&member->id) : one.node.key;
        bool is_proved = is_proved_by(id, &one.node);
        const struct hm_id *shown = &one.node.id;
        if (!(is_proved || is_named(word, &one.name, shown)) ||
            one.is_lite != hm_roles_have(allow->roles, allow->roles_count, HM_ROLE_LITE)) {
            continue;
        }
        if (member || !hm_members_find(members, &one.node.id)) {
            allow->node = one.node;
            allow->name = one.name;
            if (is_proved) {
                return 1;
            }
            if (count++ < 3) {
                hm_buf_printf(found, "; %s is %s at %s", HM_ID_TEXT(shown),
                              member ? "the member" : "a new key", HM_IP_TEXT(&one.node.addr));
            }
        }
    }
    return count;
}

/* As find_named(), among the permits: by `id`, or if that is NULL by the first name of a key. */
static size_t find_away(const struct hm_view *view, const struct hm_name *word,
                        const struct hm_id *id, struct hm_request_allow *allow,
                        struct hm_buf *found)
{
    HM_LOCAL(hm_arena, arena);
    struct hm_range keys = hm_permits_range(view, "key");
    struct hm_id sought = id ? hm_key_id_in(id) : (struct hm_id){{0}}, key;
    struct hm_permit permit;
    size_t count = 0;
    for (size_t i = keys.first; i < keys.end; i++, hm_arena_clear(&arena)) {
        if (hm_permits_read(view->records.items[i], &arena, &permit, &key) &&
            (id ? hm_id_equal(&key, &sought) : hm_name_equal_nocase(&permit.name, word)) &&
            count++ < 3) {
            allow->node = (struct hm_node_with_key){key, key, permit.addr};
            allow->name = permit.name;
            hm_buf_printf(found, "; %s was at %s", HM_ID_TEXT(&key), HM_IP_TEXT(&permit.addr));
        }
    }
    return count;
}

/* An intruder may have pushed the node that is meant out of the list, and have taken its name or
 * its id. Roles host and lite are allowed all the same: hundreds of machines may wait for them. */
static bool needs_proof(const struct hm_key_command *command)
{
    return HM_FIND(command->roles, command->roles_count, role,
                   !hm_name_is(&role->name, HM_ROLE_HOST) &&
                       !hm_name_is(&role->name, HM_ROLE_LITE));
}

static void allow(struct hm_node *node, const struct hm_request *request)
{
    const struct hm_key_command *command = &request->message->key_command;
    struct hm_message body = HM_MSG(request_allow, .roles = command->roles,
                                    .roles_count = command->roles_count, .undo = command->undo);
    HM_LOCAL(hm_buf, found);
    struct hm_id id = {{0}};
    bool is_id = hm_id_parse(command->name.text, command->name.size, &id);
    size_t count =
        command->name.size ? find_named(node, &command->name, &id, &body.request_allow, &found) : 1;
    if (count == 0 && command->undo) {
        count =
            find_away(node->view, &command->name, is_id ? &id : NULL, &body.request_allow, &found);
    }
    if (node->now < node->key_commands->crowded_until && command->name.size &&
        (count != 1 || (needs_proof(command) && !is_proved_by(&id, &body.request_allow.node)))) {
        node->key_commands->sought = is_id ? id : node->key_commands->sought;
        hm_incoming_answer_status(node, request->token, HM_CONFLICT,
                                  "more than %u nodes wait, and any may say that it is %s: " BY_KEY
                                  ". That keeps its place when it asks next, within a minute: then "
                                  "run the command again",
                                  WAITING_MAX, command->name.text);
    } else if (count == 0 && command->undo) {
        hm_incoming_answer_status(node, request->token, HM_NOT_FOUND,
                                  "no node %s is a member, or was let in under this name: "
                                  "`hivemind events --format json` has the ids of those that are "
                                  "away. The permit of a device ends by `hivemind revoke`",
                                  command->name.text);
    } else if (count == 0) {
        hm_incoming_answer_status(
            node, request->token, HM_NOT_FOUND,
            "no node %s is a member, or waits: `hivemind allow` lists who does, and by which id. "
            "One that was allowed just now joins by itself, and a revoked one needs `hivemind "
            "revoke --undo`",
            command->name.text);
    } else if (count > 1) {
        hm_incoming_answer_status(
            node, request->token, HM_CONFLICT, "%zu nodes say that they are %s: %s%s", count,
            command->name.text, command->undo ? "name one by its id" : BY_KEY, hm_buf_text(&found));
    } else if (!command->name.size && !command->undo &&
               hm_roles_have(command->roles, command->roles_count, "control")) {
        hm_incoming_answer_status(node, request->token, HM_DENIED,
                                  "a control node decides everything, so role control is allowed "
                                  "to each by its name");
    } else {
        forget_silent(node, command->undo ? NULL : &body.request_allow.node);
        hm_outgoing_command(node, request->token, HM_CALL_COMMAND, &body, command->timeout_ms);
    }
}

/* ---- secure ---- */

static struct shown *find_shown(const struct hm_key_commands *commands, const struct hm_id *id)
{
    uint32_t at = HM_INDEX_FIND(&commands->shown_by_id, hm_hash_id(0, id), slot,
                                hm_id_equal(&commands->shown[slot].id, id));
    return at == HM_INDEX_END ? NULL : &commands->shown[at];
}

/* A control node shows its key only when that is durable. Otherwise it would lose its vote at its
 * next start. */
static bool shows_key(const struct hm_node *node)
{
    return !node->is_control || hm_data_last_write(node, HM_NODE_KEY_FILE) == 0;
}

void hm_key_commands_on_probe(struct hm_node *node, const struct hm_peer *from,
                              const struct hm_message *message)
{
    const struct hm_key_probe *probe = &message->key_probe;
    struct shown *shown = find_shown(node->key_commands, &from->id);
    struct hm_peer known;
    if (!probe->answer && shows_key(node) && hm_permissions_is_control(node, &from->id) &&
        hm_peers_find(node, &from->id, &known)) {
        hm_act_send(node, &known, &HM_MSG(key_probe, .call = probe->call, .answer = true));
    } else if (probe->answer && shown && shown->call == probe->call) {
        shown->key = node->signer;
    }
}

static void forget_shown(struct hm_key_commands *commands)
{
    hm_free(commands->shown);
    hm_index_fini(&commands->shown_by_id);
    commands->shown = NULL;
    commands->shown_count = 0;
    commands->shown_by_id = (struct hm_index){0};
}

/* Asks the members for their keys, at the addresses in the log. Returns how many may yet answer. */
static size_t survey(struct hm_node *node, bool anew)
{
    struct hm_key_commands *commands = node->key_commands;
    const struct hm_members *members = &node->view->members;
    size_t open = 0;
    if (anew || node->now >= commands->surveyed_at + SURVEY_MS) {
        forget_shown(commands);
    }
    commands->surveyed_at = node->now;
    HM_EACH(members->items, members->count, member) {
        const struct hm_id *id = &(*member)->id;
        struct shown *shown = find_shown(commands, id);
        if (!shown && open < PROBES_MAX) {
            hm_index_add(&commands->shown_by_id, hm_hash_id(0, id),
                         (uint32_t)commands->shown_count);
            shown = &HM_APPEND(commands->shown, commands->shown_count);
            *shown =
                (struct shown){*id, .call = hm_trust_secret_number(node), .asked_at = node->now};
            if (!hm_id_equal(id, &node->id)) {
                hm_act_send(node, &(struct hm_peer){*id, (*member)->addr},
                            &HM_MSG(key_probe, .call = shown->call));
            } else if (shows_key(node)) {
                shown->key = node->trust->key.id;
            }
        }
        open += shown && hm_id_is_none(&shown->key) && node->now < shown->asked_at + PROBE_MS;
    }
    return open;
}

static void secure(struct hm_node *node, const struct hm_request *request)
{
    const struct hm_key_command *command = &request->message->key_command;
    const struct hm_members *members = &node->view->members;
    HM_LOCAL(hm_buf, names);
    HM_LOCAL(hm_buf, text);
    HM_AUTO_FREE struct hm_node_with_key *nodes = hm_alloc(members->count, sizeof *nodes);
    uint32_t count = 0;
    size_t out = 0;
    bool is_control_out = false;
    /* A voter that is no member would get no permit, and the quorum may need it to give it one. */
    size_t voter_count;
    const struct hm_voter *voters = hm_raft_voters(node->control.raft, &voter_count);
    if (HM_FIND(voters, voter_count, one, one->voting && !hm_peers_is_control(node, &one->id))) {
        char lost[512] = "";
        (void)hm_lost_voters_text(node, lost, sizeof lost);
        hm_incoming_answer_status(node, request->token, HM_NOT_READY,
                                  "all voters have to take part; %s",
                                  lost[0] ? lost : "one is leaving: run this again");
        return;
    }
    if (survey(node, command->first) > 0) {
        hm_incoming_answer_status(node, request->token, HM_BUSY,
                                  "members are asked for their keys");
        return;
    }
    HM_EACH(members->items, members->count, member) {
        const struct shown *shown = find_shown(node->key_commands, &(*member)->id);
        bool is_silent = !shown || hm_id_is_none(&shown->key);
        bool is_control = hm_member_has_role(*member, "control");
        if (!is_silent) {
            nodes[count++] =
                (struct hm_node_with_key){(*member)->id, shown->key, .control = is_control};
        } else if (out++ < NAMED_MAX || is_control) {
            /* A control node writes its key before it shows the key. */
            hm_buf_printf(&names, "%s%s does not answer%s", out > 1 ? "; " : "",
                          (*member)->name.text, is_control ? ", or cannot write its disk" : "");
        }
        is_control_out = is_control_out || (is_silent && is_control);
    }
    hm_buf_append_text(&names, out > NAMED_MAX ? "; and others" : "");
    if (out) { /* the next command asks them again */
        forget_shown(node->key_commands);
    }
    if (is_control_out) {
        hm_incoming_answer_status(node, request->token, HM_NOT_READY,
                                  "all control nodes have to take part: %s", hm_buf_text(&names));
    } else if (count > HM_PERMITS_MAX) {
        hm_incoming_answer_status(node, request->token, HM_FULL,
                                  "a secure cluster has at most %u members", HM_PERMITS_MAX);
    } else if (command->what == HM_KEYS_SECURE) {
        hm_outgoing_command(node, request->token, HM_CALL_COMMAND,
                            &HM_MSG(request_secure, .nodes = nodes, .nodes_count = count),
                            command->timeout_ms);
    } else {
        if (out) {
            hm_buf_printf(&text, "%zu of %zu members would be put out: %s. ", out, members->count,
                          hm_buf_text(&names));
        } else {
            hm_buf_printf(&text, "All %zu members have shown their keys, and would stay. ",
                          members->count);
        }
        hm_buf_append_text(&text, "`--now` does it\nThey keep the roles that `hivemind members "
                                  "--all` shows. Join tokens end, and machines that are away now "
                                  "wait for `hivemind allow` when they return\n");
        answer_text(node, request, &text);
    }
}

/* ---- the commands ---- */

/* Does the leader know enough for a key command? It need not have applied the latest entries: under
 * a flood of requests it never has, and the command may be the `revoke` that ends the flood. */
static bool may_decide(const struct hm_node *node)
{
    return hm_generation_knows_log(node) ||
           (node->caught_up && hm_raft_has_quorum(node->control.raft, node->now));
}

void hm_key_commands_on_command(struct hm_node *node, const struct hm_request *request)
{
    const struct hm_key_command *command = &request->message->key_command;
    bool is_ours = hm_id_is_none(&request->from);
    bool secures = command->what == HM_KEYS_SURVEY || command->what == HM_KEYS_SECURE;
    struct hm_peer other;
    HM_LOCAL(hm_buf, text);
    forget_silent(node, NULL);
    if (!node->control.raft) {
        const struct hm_member *control = hm_peers_pick_control(node, 0, &other)
                                              ? hm_members_find(&node->view->members, &other.id)
                                              : NULL;
        control = control && hm_name_equal_nocase(&control->name, &command->name) ? NULL : control;
        hm_incoming_answer_status(node, request->token, HM_DENIED,
                                  "this works on a control node alone%s%s",
                                  control ? ", such as " : "", control ? control->name.text : "");
    } else if (is_ours && !request->owner) {
        hm_incoming_answer_status(node, request->token, HM_DENIED,
                                  "only root may do this, or the user of the daemon");
    } else if (!hm_node_is_leader(node) && is_ours && hm_peers_find_leader(node, &other)) {

        hm_outgoing_forward_to_whom(node, request->token,
                                    &(struct hm_whom){.wait_ms = command->timeout_ms + PROBE_MS},
                                    request->message);
    } else if (node->phase == HM_PHASE_LEAVING) {
        hm_incoming_answer_status(node, request->token, HM_BUSY, "the leader leaves");
    } else if (!hm_node_is_leader(node) || !may_decide(node)) {
        hm_incoming_answer_status(
            node, request->token, HM_NO_QUORUM,
            node->phase == HM_PHASE_JOINING
                ? "nothing was changed: this node is no member now, as `hivemind status` explains: "
                  "run this on another control node"
                : "nothing was changed: the control plane has no quorum; `hivemind "
                  "control status` tells who is missing");
    } else if (hm_state_is_secure(node->control.state) == secures) {
        if (secures) {
            hm_buf_append_text(&text, "The cluster is secure already\n");
            answer_text(node, request, &text);
        } else {
            hm_incoming_answer_status(node, request->token, HM_NOT_READY,
                                      "this cluster is open: whoever has the cluster key joins, "
                                      "with any role, until `hivemind control secure`");
        }
    } else if (secures) {
        secure(node, request);
    } else if (command->what == HM_KEYS_REVOKE) {
        hm_outgoing_command(node, request->token, HM_CALL_COMMAND,
                            &HM_MSG(request_revoke, command->name, command->undo),
                            command->timeout_ms);
    } else if (command->what == HM_KEYS_ALLOW) {
        allow(node, request);
    } else {
        list_waiting(node, request);
    }
}

static void free_commands(struct hm_node *node)
{
    struct hm_key_commands *commands = node->key_commands;
    HM_FREE_ALL(commands->waiting, commands->waiting_count, one, hm_buf_fini(&one->roles));
    forget_shown(commands);
}

const struct hm_part hm_part_key_commands = {
    .size = sizeof(struct hm_key_commands),
    .needs = HM_NEEDS_LEAD,
    .fini = free_commands,
};
