#include "core/node/shared/trusted_nodes.h"

#include "core/base/hash.h"
#include "core/node/shared/act_queue.h"
#include "core/node/shared/data_directory.h"
#include "core/node/shared/generation.h"
#include "core/node/shared/peers.h"
#include "core/state/permits.h"

#include <sodium.h>
#include <string.h>

#define TRUSTED_MAX  96u /* what message trusted_nodes holds */
#define CONTROLS_MAX 64u /* of TRUSTED_MAX */

/* ---- files ---- */

static const struct hm_disk_file *find_file(const struct hm_disk_file *files, size_t count,
                                            const char *name)
{
    return HM_FIND(files, count, file, strcmp(file->name, name) == 0);
}

static void set_list(struct hm_trust *trust, const struct hm_trusted_nodes *list)
{
    trust->first_count = 0;
    trust->nodes = hm_resize(trust->nodes, list->nodes_count, sizeof *trust->nodes);
    memcpy(trust->nodes, list->nodes, list->nodes_count * sizeof *trust->nodes);
    trust->count = list->nodes_count;
    trust->cluster = list->cluster;
    trust->date = list->date;
}

static bool recall_key(struct hm_node *node, const struct hm_disk_file *file)
{
    struct hm_key seed = {{0}};
    char text[HM_KEY_TEXT_BYTES];
    memcpy(seed.bytes, node->config.key_seed, sizeof seed.bytes);
    hm_wipe(node->config.key_seed, sizeof node->config.key_seed);
    bool good = !file || hm_key_parse(file->content, &seed) == HM_OK;
    if (good) {
        hm_node_key_init(&node->trust->key, seed.bytes);
        hm_key_format(&seed, text);
        if (!file) {
            hm_data_keep_file(node, HM_NODE_KEY_FILE, hm_bytes_of_text(text));
        }
    }
    hm_wipe(text, sizeof text);
    hm_key_wipe(&seed);
    return good;
}

static bool recall_list(struct hm_trust *trust, struct hm_bytes content)
{
    HM_LOCAL(hm_arena, arena);
    struct hm_message message;
    bool good = hm_data_get_checked(content, HM_MSG_trusted_nodes, &arena, &message) &&
                message.trusted_nodes.nodes_count > 0;
    if (good) {
        set_list(trust, &message.trusted_nodes);
        trust->owner = message.trusted_nodes.own;
    }
    if (good && trust->cluster == 0) {
        trust->first_count = trust->count;
        trust->count = 0;
    }
    return good;
}

enum hm_status hm_trust_recall(struct hm_node *node, const struct hm_disk_file *files, size_t count,
                               struct hm_buf *error)
{
    HM_LOCAL(hm_arena, arena);
    struct hm_trust *trust = node->trust;
    struct hm_message message;
    const struct hm_disk_file *letter = find_file(files, count, HM_NODE_LETTER_FILE);
    const struct hm_disk_file *list = find_file(files, count, HM_NODE_TRUSTED_FILE);
    if (!recall_key(node, find_file(files, count, HM_NODE_KEY_FILE))) {
        hm_buf_printf(error, "the file " HM_NODE_KEY_FILE
                             " in the data directory is corrupt: restore it from a backup, or "
                             "remove it to join with a new key");
        return HM_DAMAGED;
    }
    if (list && !recall_list(trust, list->content)) {
        hm_buf_printf(
            error,
            "the file " HM_NODE_TRUSTED_FILE
            " in the data directory is corrupt. If you remove the file, the node trusts the first "
            "control node that responds. A control node then needs its original " HM_NODE_KEY_FILE
            ": if that file is also lost, restore it from the daily backup first, or move the data "
            "directory away");
        return HM_DAMAGED;
    }
    if (node->config.root_key) {
        trust->root = *node->config.root_key;
    }
    if (node->config.token) {
        message = HM_MSG(signed_letter, {.kind = HM_LETTER_JOINS, .key = trust->key.id});
        hm_letter_sign(node->config.token, &message.signed_letter.letter, &arena);
        hm_message_encode(&trust->letter, &message);
    } else if (letter && hm_message_decode_only(letter->content, HM_MSG_signed_letter, &arena,
                                                &message) == HM_OK) {
        hm_buf_set(&trust->letter, letter->content);
    }
    trust->is_outdated = true;
    return HM_OK;
}

bool hm_trust_has_lost_key(struct hm_node *node)
{
    struct hm_trust *trust = node->trust;
    if (trust->cluster != node->cluster) {
        trust->count = 0;
        trust->date = (struct hm_place){0};
    }
    return !hm_id_fits(&node->id, &trust->key.id);
}

struct hm_message hm_trust_list(const struct hm_node *node, uint64_t call)
{
    const struct hm_trust *trust = node->trust;
    return HM_MSG(trusted_nodes, .call = call, .cluster = trust->cluster, .date = trust->date,
                  .own = trust->key.id, .nodes = trust->nodes, .nodes_count = trust->count,
                  .revoked = node->trust->revoked, .revoked_count = trust->revoked_count);
}

void hm_trust_keep(struct hm_node *node)
{
    HM_LOCAL(hm_buf, bytes);
    struct hm_message message = hm_trust_list(node, 0);
    if (hm_trust_is_secure(node)) {
        hm_data_put_checked(&bytes, &message);
        hm_data_keep_file(node, HM_NODE_TRUSTED_FILE, hm_buf_view(&bytes));
    }
}

/* ---- the list ---- */

void hm_trust_take(struct hm_node *node, const struct hm_trusted_nodes *list)
{
    struct hm_trust *trust = node->trust;
    if (list->nodes_count && hm_feed_is_ahead(list->date, trust->date)) {
        if (!hm_trust_is_secure(node)) {
            hm_act_log(node, HM_LOG_INFO, "cluster is secure", "key=%s",
                       HM_ID_TEXT(&node->trust->key.id));
        }
        set_list(node->trust, list);
        hm_trust_keep(node);
        return;
    }
    HM_EACH(list->revoked, list->revoked_count, key) {
        const struct hm_node_with_key *found = hm_trust_find_key(node, &key->id);
        if (found && trust->count > 1) {
            trust->nodes[found - trust->nodes] = trust->nodes[--trust->count];
            hm_trust_keep(node);
        }
    }
}

static void add_control_nodes(const struct hm_node *node, struct hm_trusted_nodes *list)
{
    struct hm_members_walk walk = {0};
    const struct hm_member *member;
    while (list->nodes_count < CONTROLS_MAX &&
           (member = hm_members_next(&node->view->members, "control", &walk))) {
        list->nodes[list->nodes_count++] =
            (struct hm_node_with_key){member->id, hm_key_id_in(&member->id), member->addr, true};
    }
}

void hm_trust_renew(struct hm_node *node)
{
    HM_LOCAL(hm_arena, arena);
    struct hm_trust *trust = node->trust;
    const struct hm_view *view = node->view;
    struct hm_node_with_key nodes[TRUSTED_MAX];
    uint32_t others[TRUSTED_MAX - CONTROLS_MAX];
    struct hm_trusted_nodes list = {
        .cluster = view->cluster, .date = {view->epoch, view->index}, .nodes = nodes};
    if (!trust->is_outdated || !node->control.state || !hm_feed_is_ahead(list.date, trust->date) ||
        !hm_state_is_secure(node->control.state)) {
        return;
    }
    trust->revoked_count = 0;
    add_control_nodes(node, &list);
    struct hm_range keys = hm_permits_range(view, "key");
    for (size_t i = keys.first; i < keys.end && list.nodes_count < CONTROLS_MAX; i++) {
        struct hm_permit permit;
        struct hm_id key;
        bool is_control = hm_permits_read(view->records.items[i], &arena, &permit, &key) &&
                          hm_roles_have(permit.roles, permit.roles_count, "control");
        if (is_control && permit.revoked && trust->revoked_count < HM_COUNT(trust->revoked)) {
            trust->revoked[trust->revoked_count++].id = key;
        } else if (is_control && !permit.revoked &&
                   !HM_FIND(nodes, list.nodes_count, one, hm_id_equal(&one->key, &key))) {
            nodes[list.nodes_count++] =
                (struct hm_node_with_key){.key = key, .addr = permit.addr, .control = true};
        }
        hm_arena_clear(&arena);
    }
    size_t count =
        hm_rings_beside(&view->members.state_rings, 0, &node->id, true, others, HM_COUNT(others));
    HM_EACH(others, count, number) {
        const struct hm_member *one = hm_members_at(&view->members, *number);
        if (!hm_peers_is_control(node, &one->id)) {
            nodes[list.nodes_count++] =
                (struct hm_node_with_key){one->id, hm_key_id_in(&one->id), one->addr};
        }
    }
    hm_trust_take(node, &list);
    trust->is_outdated = trust->is_confirmed = false;
    trust->letters_at = trust->look_at = node->now;
}

/* ---- who speaks ---- */

const struct hm_node_with_key *hm_trust_find_key(const struct hm_node *node,
                                                 const struct hm_id *key)
{
    return HM_FIND(node->trust->nodes, node->trust->count, one, hm_id_equal(&one->key, key));
}

const struct hm_node_with_key *hm_trust_find_id(const struct hm_node *node, const struct hm_id *id)
{
    return HM_FIND(node->trust->nodes, node->trust->count, one,
                   !hm_id_is_none(id) && hm_id_equal(&one->id, id));
}

bool hm_trust_is_control(const struct hm_node *node, const struct hm_id *key)
{
    const struct hm_node_with_key *found = hm_trust_find_key(node, key);
    return found && found->control;
}

bool hm_trust_awaits_another(const struct hm_node *node)
{
    const struct hm_trust *trust = node->trust;
    return trust->first_count &&
           !HM_FIND(trust->nodes, trust->first_count, one, hm_id_equal(&one->key, &node->signer));
}

bool hm_trust_pick_control(struct hm_node *node, struct hm_peer *out)
{
    const struct hm_trust *trust = node->trust;
    bool found = hm_peers_pick_control(node, 0, out);
    if (!hm_trust_is_secure(node) || node->is_control) {
        return found;
    }
    const struct hm_node_with_key *listed = HM_FIND(
        trust->nodes, trust->count, one, found && one->control && hm_id_equal(&one->id, &out->id));
    /* Of two addresses the member's may be false, and that in the list outdated. */
    if (listed &&
        (hm_addr_equal(&listed->addr, &out->addr) || hm_random_chance(&node->random, 500))) {
        return true;
    }
    size_t count = 0;
    HM_EACH(trust->nodes, trust->count, one) {
        if (one->control && !hm_id_is_none(&one->id) &&
            hm_random_below(&node->random, ++count) == 0) {
            *out = (struct hm_peer){one->id, one->addr};
        }
    }
    return count > 0;
}

void hm_trust_ask(struct hm_node *node, const struct hm_peer *stranger)
{
    if (hm_trust_is_secure(node) &&
        hm_generation_may_tell(node, &stranger->id, HM_MSG_trusted_ask)) {
        hm_act_send(node, stranger, &HM_MSG(trusted_ask, .cluster = node->cluster));
    }
}

uint64_t hm_trust_secret_number(struct hm_node *node)
{
    const uint64_t fresh[2] = {hm_random_u64(&node->random), node->config.secret};
    uint8_t hash[crypto_generichash_BYTES_MIN];
    uint64_t number;
    crypto_generichash(hash, sizeof hash, (const uint8_t *)fresh, sizeof fresh,
                       node->trust->key.secret, HM_KEY_BYTES);
    memcpy(&number, hash, sizeof number);
    return number;
}

const struct hm_node_key *hm_node_own_key(const struct hm_node *node)
{
    return &node->trust->key;
}
