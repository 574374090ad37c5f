#include "core/node/runtime/trusted_nodes.h"

#include "core/node/runtime/data_directory.h"
#include "core/node/runtime/generation.h"
#include "core/node/runtime/io_queue.h"
#include "core/node/runtime/peers.h"
#include "core/node/runtime/trusted_nodes_internal.h"
#include "core/state/authorization/authorization.h"

#include <sodium.h>
#include <string.h>

#define TRUSTED_MAX  96u /* capacity of the message trusted_nodes */
#define CONTROLS_MAX (TRUSTED_MAX - HM_TRUST_READERS_MAX) /* control nodes in the trusted list */

/* ---- files ---- */

static const struct hm_disk_file *find_file(const struct hm_disk_file *files, size_t count,
                                            const char *name)
{
    return HM_FIND(files, count, file, strcmp(file->name, name) == 0);
}

static void set_list(struct hm_trust *trust, const struct hm_trusted_nodes *list)
{
    trust->nodes = hm_resize(trust->nodes, list->nodes_count, sizeof *trust->nodes);
    memcpy(trust->nodes, list->nodes, list->nodes_count * sizeof *trust->nodes);
    trust->count = list->nodes_count;
    trust->cluster = list->cluster;
    trust->date = list->date;
}

static bool load_key(struct hm_node *node, const struct hm_disk_file *file)
{
    struct hm_key seed = {{0}};
    char text[HM_KEY_TEXT_BYTES];
    memcpy(seed.bytes, node->config.key_seed, sizeof seed.bytes);
    hm_wipe(node->config.key_seed, sizeof node->config.key_seed);
    bool is_valid = !file || hm_key_parse(file->content, &seed) == HM_OK;
    if (is_valid) {
        hm_node_key_init(&node->trust->key, seed.bytes);
        hm_key_format(&seed, text);
        if (!file) {
            hm_data_save_file(node, HM_NODE_KEY_FILE, hm_bytes_of_text(text));
        }
    }
    hm_wipe(text, sizeof text);
    hm_key_wipe(&seed);
    return is_valid;
}

/* Returns true if the node needs a new key, because the cluster has bound the stored key to the
 * node's former name. Without a token the cluster would not admit a new key, so the node keeps its
 * key, and the operator can restore the name. */
static bool needs_new_key(const struct hm_node *node, const struct hm_disk_file *identity)
{
    HM_LOCAL(hm_arena, arena);
    struct hm_node_identity former;
    return node->config.renamed && node->config.token && identity &&
           hm_data_get_identity(identity->content, &arena, &former) &&
           !hm_name_equal_nocase(&former.name, &node->config.name);
}

/* Ignores a list that was stored under another root key. The holder of that key could have sent
 * a list with arbitrary nodes, and with a date that no genuine list ever reaches. */
static void load_list(struct hm_node *node, struct hm_bytes content)
{
    HM_LOCAL(hm_arena, arena);
    struct hm_message message;
    const struct hm_bytes root = {node->config.roots.keys[0], HM_PUBLIC_KEY_BYTES};
    if (!hm_data_get_checked(content, HM_MSG_trusted_nodes, &arena, &message)) {
        hm_io_queue_log(node, HM_LOG_WARN, "ignoring corrupt file",
                        "file=" HM_NODE_TRUSTED_FILE " next=\"waiting for a control node\"");
    } else if (message.trusted_nodes.nodes_count &&
               hm_bytes_equal(message.trusted_nodes.root, root)) {
        set_list(node->trust, &message.trusted_nodes);
        node->provenance.trusted = HM_STATE_FROM_DISK;
    }
}

/* The configured root key takes precedence over the file in the data directory. */
static void load_root_key(struct hm_node *node, const struct hm_disk_file *file)
{
    struct hm_root_key *root = &node->trust->root;
    if (node->config.root_key) {
        *root = *node->config.root_key;
    } else if (file && (hm_root_key_parse(file->content, root) != HM_OK ||
                        !hm_roots_include(&node->config.roots, root))) {
        hm_root_key_fini(root);
        hm_io_queue_log(node, HM_LOG_WARN, "ignoring invalid root key",
                        "file=" HM_NODE_ROOT_KEY_FILE
                        " reason=\"the file is corrupt or does not belong "
                        "to the cluster key\" next=\"fetching the key from another control node\"");
    }
}

enum hm_status hm_trust_load(struct hm_node *node, const struct hm_disk_file *files, size_t count,
                             struct hm_buf *error)
{
    HM_LOCAL(hm_arena, arena);
    struct hm_trust *trust = node->trust;
    struct hm_message message;
    const struct hm_disk_file *endorsement = find_file(files, count, HM_NODE_ENDORSEMENT_FILE);
    const struct hm_disk_file *list = find_file(files, count, HM_NODE_TRUSTED_FILE);
    bool replaces_key = needs_new_key(node, find_file(files, count, HM_NODE_IDENTITY_FILE));
    if (!load_key(node, replaces_key ? NULL : find_file(files, count, HM_NODE_KEY_FILE))) {
        hm_buf_printf(error, "the file " HM_NODE_KEY_FILE
                             " in the data directory is corrupt: restore it from a backup, or "
                             "remove it to join with a new key");
        return HM_DAMAGED;
    }
    if (list) {
        load_list(node, list->content);
    }
    load_root_key(node, find_file(files, count, HM_NODE_ROOT_KEY_FILE));
    if (node->config.root_key) {
        hm_endorsement_put_root(node->config.root_key, &trust->key, &trust->endorsement);
    } else if (node->config.token) {
        hm_endorsement_put_token(node->config.token, &trust->key, &trust->endorsement);
    } else if (endorsement &&
               hm_message_decode_only(endorsement->content, HM_MSG_signed_endorsement, &arena,
                                      &message) == HM_OK) {
        hm_buf_set(&trust->endorsement, endorsement->content);
    }
    trust->is_outdated = true;
    return HM_OK;
}

bool hm_trust_has_lost_key(struct hm_node *node)
{
    struct hm_trust *trust = node->trust;
    if (trust->cluster != node->cluster) {
        trust->count = 0;
        trust->date = (struct hm_feed_position){0};
        node->provenance.trusted = HM_STATE_FROM_NOWHERE;
    }
    return !hm_id_matches_key(&node->id, &trust->key.id);
}

/* Returns the trusted list as a message that points into the node's state. */
static struct hm_message build_list(const struct hm_node *node)
{
    const struct hm_trust *trust = node->trust;
    return HM_MSG(trusted_nodes, .cluster = trust->cluster, .date = trust->date,
                  .nodes = trust->nodes, .nodes_count = trust->count);
}

static void save_list(struct hm_node *node)
{
    HM_LOCAL(hm_buf, bytes);
    struct hm_message message = build_list(node);
    message.trusted_nodes.root = (struct hm_bytes){node->config.roots.keys[0], HM_PUBLIC_KEY_BYTES};
    hm_data_put_checked(&bytes, &message);
    hm_data_save_file(node, HM_NODE_TRUSTED_FILE, hm_buf_view(&bytes));
}

/* ---- control certificates ---- */

struct hm_bytes hm_trust_certify(const struct hm_node *node, uint64_t cluster)
{
    struct hm_trust *trust = node->trust;
    if (!hm_root_key_is_set(&trust->root)) {
        return (struct hm_bytes){0};
    }
    if (cluster == 0 || cluster != trust->certified_cluster) {
        hm_certificate_issue(&trust->root, cluster, &trust->key.id, trust->certificate);
        trust->certified_cluster = cluster;
    }
    return (struct hm_bytes){trust->certificate, HM_SIGNATURE_BYTES};
}

bool hm_trust_is_certified(const struct hm_node *node, const struct hm_sender *sender,
                           uint64_t cluster, struct hm_bytes certificate)
{
    return !hm_id_is_none(&sender->key) &&
           hm_certificate_verify(&node->config.roots, cluster, &sender->key, certificate);
}

/* ---- the trusted list ---- */

void hm_trust_send_list(struct hm_node *node, const struct hm_peer *to, uint64_t call)
{
    struct hm_message message = build_list(node);
    if (node->is_control && hm_trust_has_list(node)) {
        message.trusted_nodes.call = call;
        message.trusted_nodes.certificate = hm_trust_certify(node, node->trust->cluster);
        hm_io_queue_send_stream(node, to, &message);
    }
}

static bool is_newer(const struct hm_trust *trust, const struct hm_trusted_nodes *list)
{
    return list->cluster != 0 &&
           (list->cluster != trust->cluster || hm_feed_is_ahead(list->date, trust->date));
}

void hm_trust_accept_list(struct hm_node *node, const struct hm_trusted_nodes *list)
{
    if (list->nodes_count && is_newer(node->trust, list)) {
        set_list(node->trust, list);
        save_list(node);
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

/* Adds the keys that may have role control, but do not belong to a member with the role. */
static void add_control_keys(const struct hm_view *view, struct hm_trusted_nodes *list)
{
    static const char role[] = "control";
    struct hm_range keys = hm_authorization_range(view, "node");
    for (size_t i = keys.first; i < keys.end && list->nodes_count < CONTROLS_MAX; i++) {
        HM_LOCAL(hm_arena, arena);
        const struct hm_record *record = view->records.items[i];
        struct hm_authorization machine;
        /* Names are encoded verbatim, so few of the thousands of records have to be decoded. */
        if (memmem(record->value.data, record->value.size, role, sizeof role - 1) &&
            hm_authorization_read(record, &arena, &machine) &&
            hm_authorization_allows(&machine, role) &&
            !HM_FIND(list->nodes, list->nodes_count, one,
                     hm_id_equal(&one->key, &machine.key.id))) {
            list->nodes[list->nodes_count++] = (struct hm_node_with_key){
                .key = machine.key.id, .addr = machine.addr, .control = true};
        }
    }
}

void hm_trust_renew(struct hm_node *node)
{
    struct hm_trust *trust = node->trust;
    const struct hm_view *view = node->view;
    struct hm_node_with_key nodes[TRUSTED_MAX];
    uint32_t others[HM_TRUST_READERS_MAX];
    struct hm_trusted_nodes list = {
        .cluster = view->cluster, .date = {view->epoch, view->index}, .nodes = nodes};
    if (!trust->is_outdated || !node->control.state || !is_newer(trust, &list)) {
        return;
    }
    add_control_nodes(node, &list);
    add_control_keys(view, &list);
    size_t count = hm_rings_neighbors(&view->members.state_rings, 0, &node->id, true, others,
                                      HM_COUNT(others));
    HM_EACH(others, count, number) {
        const struct hm_member *one = hm_members_at(&view->members, *number);
        if (!hm_peers_is_control(node, &one->id)) {
            nodes[list.nodes_count++] =
                (struct hm_node_with_key){one->id, hm_key_id_in(&one->id), one->addr};
        }
    }
    hm_trust_accept_list(node, &list);
    node->provenance.trusted = HM_STATE_FROM_DISK;
    trust->is_outdated = false;
    trust->next_check_at = node->now;
}

/* ---- lookups ---- */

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

bool hm_trust_pick_control(struct hm_node *node, struct hm_peer *out)
{
    const struct hm_trust *trust = node->trust;
    bool found = hm_peers_pick_control(node, 0, out);
    if (!hm_trust_has_list(node) || node->is_control) {
        return found;
    }
    const struct hm_node_with_key *listed = HM_FIND(
        trust->nodes, trust->count, one, found && one->control && hm_id_equal(&one->id, &out->id));
    /* If the addresses differ, the member list may be forged or the trusted list may be
     * outdated, so choose at random. */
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

void hm_trust_request_list(struct hm_node *node, const struct hm_peer *unknown_peer)
{
    if (hm_generation_may_notify(node, &unknown_peer->id, HM_MSG_trusted_query)) {
        hm_io_queue_send(node, unknown_peer, &HM_MSG(trusted_query, .cluster = node->cluster));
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

const struct hm_root_key *hm_trust_root_key(const struct hm_node *node)
{
    return &node->trust->root;
}

void hm_trust_set_root_key(struct hm_node *node, const struct hm_root_key *root)
{
    node->trust->root = *root;
    node->trust->certified_cluster = 0;
}

void hm_trust_wipe_root_key(struct hm_node *node)
{
    hm_root_key_fini(&node->trust->root);
}

struct hm_bytes hm_trust_endorsement(const struct hm_node *node)
{
    return hm_buf_view(&node->trust->endorsement);
}

bool hm_trust_has_list(const struct hm_node *node)
{
    return node->trust->count > 0;
}

const struct hm_node_with_key *hm_trust_nodes(const struct hm_node *node)
{
    return node->trust->nodes;
}

uint32_t hm_trust_count(const struct hm_node *node)
{
    return node->trust->count;
}

void hm_trust_mark_outdated(struct hm_node *node)
{
    node->trust->is_outdated = true;
}

void hm_trust_withhold_control(struct hm_node *node)
{
    node->trust->withholds_control = true;
}
