/* Creates a node from its configuration, starts it from the files of its data directory, and frees
 * it. */
#include "core/node/catalog/catalog.h"
#include "core/node/consumer/state_cache.h"
#include "core/node/control/cluster_bootstrap.h"
#include "core/node/control/event_log.h"
#include "core/node/control/recovery.h"
#include "core/node/control/root_key_transfer.h"
#include "core/node/dispatch.h"
#include "core/node/log_management/named_logs.h"
#include "core/node/member/joining/joining.h"
#include "core/node/modules.h"
#include "core/node/runtime/data_directory.h"
#include "core/node/runtime/data_format.h"
#include "core/node/runtime/generation.h"
#include "core/node/runtime/io_queue.h"
#include "core/node/runtime/node_struct.h"
#include "core/node/runtime/phase.h"
#include "core/node/runtime/trusted_nodes.h"
#include "core/node/subsystems.h"

#include <string.h>

#define RESTART_GRACE_MS 30000u
#define REMOVAL_BRAKE_MS 30000u
#define VOTERS_TARGET    3u

static const struct hm_node_callbacks upward = {.calls = hm_node_call_hooks,
                                                .event = hm_event_dispatch_on_event,
                                                .replaced = hm_event_dispatch_on_replaced,
                                                .fenced = hm_event_dispatch_on_fenced,
                                                .joins = hm_joining_begin,
                                                .schedule_join = hm_joining_send_soon,
                                                .stops = hm_node_stop};

/* ---- creation ---- */

static bool implements_role(const struct hm_module *module, const struct hm_name *role)
{
    for (const char *const *name = module->roles; name && *name; name++) {
        if (hm_name_is(role, *name)) {
            return true;
        }
    }
    return false;
}

static bool roles_have_modules(struct hm_node *node, struct hm_buf *error)
{
    const struct hm_node_config *config = &node->config;
    for (size_t i = 0; i < config->role_count; i++) {
        if (!HM_FIND(config->modules, config->module_count, module,
                     implements_role(*module, &config->roles[i]))) {
            hm_buf_printf(error,
                          "no loaded module provides role %s: its module must list it in .roles",
                          config->roles[i].text);
            return false;
        }
        node->is_control = node->is_control || hm_name_is(&config->roles[i], "control");
    }
    for (size_t j = 0; j < config->module_count; j++) {
        node->is_consumer = node->is_consumer || (config->modules[j]->feeds & HM_FEEDS_STATE);
    }
    node->carries_state = node->is_control || node->is_consumer;
    return true;
}

static void set_defaults(struct hm_node_config *config)
{
    if (config->rings == 0) {
        config->rings = HM_RINGS_DEFAULT;
    }
    if (config->voters_target == 0) {
        config->voters_target = VOTERS_TARGET;
    }
    if (config->restart_grace_ms == 0) {
        config->restart_grace_ms = RESTART_GRACE_MS;
    }
    if (config->removal_brake_ms == 0) {
        config->removal_brake_ms = REMOVAL_BRAKE_MS;
    }
    if (config->feature == 0) {
        config->feature = HM_FEATURE_LEVEL;
    }
}

struct hm_node *hm_node_new(const struct hm_node_config *config, struct hm_buf *error)
{
    struct hm_node *node = hm_subsystems_new();
    node->config = *config;
    node->callbacks = &upward;
    node->calls.call_bytes = sizeof(struct hm_node_call);
    set_defaults(&node->config);
    hm_random_init(&node->random, config->seed);
    node->view = &node->own_view;
    node->log_level = HM_LOG_DEBUG;
    node->stop_at = HM_NEVER;
    hm_subsystems_init(node);
    if (!roles_have_modules(node, error) || hm_modules_open(node, error) != HM_OK) {
        hm_node_free(node);
        return NULL;
    }
    return node;
}

void hm_node_free(struct hm_node *node)
{
    if (!node) {
        return;
    }
    /* Modules are closed first, because they may still use all other parts. */
    hm_modules_close(node);
    HM_FREE_ALL(node->module_files, node->module_file_count, file, hm_bytes_free(file->content));
    hm_view_fini(&node->own_view);
    hm_io_queue_release(&node->actions);
    hm_arena_fini(&node->arena);
    hm_buf_fini(&node->local_messages);
    hm_subsystems_free(node);
}

/* ---- start ---- */

static struct hm_id generate_id(struct hm_node *node)
{
    return hm_node_key_name(hm_node_own_key(node), hm_random_id(&node->random));
}

/* A node that joined without role control keeps running without the role until the role is
 * allowed. As a control node without access to the log, it could not serve anything. */
static void withhold_control(struct hm_node *node)
{
    if (node->is_control && hm_trust_has_list(node) &&
        !hm_trust_is_control(node, &hm_node_own_key(node)->id)) {
        hm_trust_withhold_control(node);
        node->is_control = false;
        node->carries_state = node->is_consumer;
    }
}

/* Gives the node a new id, so that the votes of the old id are not attributed to it. The node
 * retains its cluster id, so that it never bootstraps a second cluster. */
static void assign_new_node_id(struct hm_node *node, const struct hm_id *id)
{
    node->id = *id;
    node->boot_before = 0;
    node->boot = 1;
    node->journal_begun = false;
}

static enum hm_status load_identity(struct hm_node *node, struct hm_bytes content,
                                    struct hm_buf *error)
{
    HM_LOCAL(hm_arena, arena);
    struct hm_node_identity identity;
    bool is_valid = hm_data_get_identity(content, &arena, &identity);
    node->known_count = is_valid ? identity.controls_count : 0;
    for (size_t i = 0; i < node->known_count; i++) {
        node->known[i] = identity.controls[i].addr;
    }
    if (is_valid && hm_addr_is_none(&identity.addr)) {
        /* Only an identity from a restore has no address. */
        hm_recovery_record_restored_identity(node);
    }
    if (!is_valid) {
        hm_buf_printf(error, "the file `identity` in the data directory is corrupt: restore it "
                             "from a backup, or move the directory away to start as a new node");
        return HM_DAMAGED;
    }
    if (!node->config.renamed && !hm_name_equal_nocase(&identity.name, &node->config.name)) {
        hm_buf_printf(error,
                      "the data directory belongs to node %s, but this node is named %s: set "
                      "`data_dir` to another directory, or set `name: %s`",
                      identity.name.text, node->config.name.text, identity.name.text);
        return HM_DENIED;
    }
    node->id = identity.id;
    node->cluster = identity.cluster;
    node->boot_before = identity.boot;
    node->boot = identity.boot + 1;
    node->journal_begun = identity.voted;
    if (!hm_name_equal_nocase(&identity.name, &node->config.name)) { /* renamed, or a clone */
        struct hm_id fresh = generate_id(node);
        hm_io_queue_log(node, HM_LOG_WARN, "node name changed",
                        "former=%s next=\"joining with a new ID\"", identity.name.text);
        assign_new_node_id(node, &fresh);
    }
    return HM_OK;
}

/* Returns true if the other voters of this log have no quorum without this node. */
static bool is_needed(const struct hm_node *node, const struct hm_raft *raft)
{
    size_t count;
    const struct hm_voter *voters = hm_raft_voters(raft, &count);
    return hm_raft_votes(raft, &node->id) && HM_SUM(voters, count, one, one->voting) <= 2;
}

/* Handles a node that has a journal but has lost its key. Returns HM_STALE if the node can
 * continue without its control data. Returns HM_DAMAGED if the control data may be the only
 * copy, and must be preserved in case the key is restored. */
static enum hm_status refuse_without_key(struct hm_node *node, const struct hm_disk_file *files,
                                         size_t count, struct hm_buf *error)
{
    HM_LOCAL(hm_buf, ignored);
    bool is_read = hm_event_log_open(node, files, count, &ignored) == HM_OK;
    const struct hm_module *const *with_log =
        HM_FIND(node->config.modules, node->config.module_count, one, (*one)->machine);
    hm_buf_append_text(error,
                       "the file " HM_NODE_KEY_FILE " is missing or contains a different key");
    if (is_read && is_needed(node, node->control.raft)) {
        hm_buf_append_text(error, ", and the control plane has no quorum without this node");
    } else if (with_log) {
        hm_buf_printf(error, ", and role %s may have its only copy here", (*with_log)->name);
    } else if (is_read && HM_FIND(hm_named_logs_all(node), hm_named_logs_count(node), one,
                                  is_needed(node, (*one)->selection.raft))) {
        hm_buf_append_text(error, ", and a named log has no quorum without this node");
    } else {
        hm_buf_append_text(error,
                           ": the node will rejoin with a new key and without its control data");
        return HM_STALE;
    }
    hm_buf_append_text(error,
                       ": restore the file if you have a copy. Otherwise, move journal-* and "
                       "snapshot-* out of the data directory. Data that no other node has is then "
                       "lost: see `hivemind help recovery` and `hivemind help restore`");
    return HM_DAMAGED;
}

static enum hm_status load_files(struct hm_node *node, const struct hm_disk_file *files,
                                 size_t count, struct hm_buf *error)
{
    const struct hm_disk_file *rejoins = NULL;
    const struct hm_disk_file *promise = NULL;
    bool identified = false;
    bool journal = false;
    bool snapshot = false;
    struct hm_id fresh = generate_id(node);
    node->id = fresh;
    node->boot = 1;
    node->module_files = hm_alloc(count, sizeof *node->module_files);
    for (size_t i = 0; i < count; i++) {
        if (strcmp(files[i].name, HM_NODE_IDENTITY_FILE) == 0) {
            enum hm_status taken = load_identity(node, files[i].content, error);
            if (taken != HM_OK) {
                return taken;
            }
            identified = true;
        } else if (strcmp(files[i].name, HM_NODE_REJOIN_FILE) == 0) {
            rejoins = &files[i];
        } else if (strcmp(files[i].name, HM_NODE_FENCED_FILE) == 0) {
            hm_recovery_load_fence(node, files[i].content);
        } else if (strcmp(files[i].name, HM_NODE_PROMISE_FILE) == 0) {
            promise = &files[i];
        } else if (strcmp(files[i].name, HM_NODE_BOOTSTRAP_FILE) == 0) {
            hm_cluster_bootstrap_set_marked(node);
        } else if (strncmp(files[i].name, "journal-", 8) == 0) {
            journal = true;
        } else if (strncmp(files[i].name, "snapshot-", 9) == 0) {
            snapshot = true;
        } else if (strcmp(files[i].name, HM_NODE_FORMAT_FILE) != 0 &&
                   strcmp(files[i].name, HM_NODE_KEY_FILE) != 0 &&
                   strcmp(files[i].name, HM_NODE_ROOT_KEY_FILE) != 0 &&
                   strcmp(files[i].name, HM_NODE_STATE_FILE) != 0 &&
                   strcmp(files[i].name, HM_NODE_STATE_EVENTS_FILE) != 0) {
            node->module_files[node->module_file_count] = files[i];
            node->module_files[node->module_file_count++].content = hm_bytes_copy(files[i].content);
        }
    }
    bool was_quarantined = rejoins && !identified;
    enum hm_status status = was_quarantined ? load_identity(node, rejoins->content, error) : HM_OK;
    if (status == HM_OK && hm_trust_has_lost_key(node)) {
        if (journal) {
            return refuse_without_key(node, files, count, error);
        }
        hm_io_queue_log(node, HM_LOG_WARN, "node key missing",
                        "file=" HM_NODE_KEY_FILE " next=\"joining with a new ID\"");
        assign_new_node_id(node, &fresh);
    }
    if (!journal) {
        withhold_control(node);
    }
    if (was_quarantined) {
        if (node->is_control) { /* other nodes still count the votes of the old id */
            assign_new_node_id(node, &fresh);
        }
        return status;
    }
    bool was_control = journal && !node->is_control && node->cluster && !node->generation_seen;
    if (was_control && node->config.role_count < HM_NODE_ROLES_MAX) {
        node->config.roles[node->config.role_count++] = hm_name_of("control");
        node->is_control = node->carries_state = node->gives_up_control = true;
        hm_io_queue_log(
            node, HM_LOG_WARN, "still a control node",
            "reason=\"the quorum may need this node's vote\" next=\"dropping the role when "
            "another control node has replaced this node\"");
    }
    if (node->is_control && node->journal_begun && !journal && snapshot) {
        hm_buf_printf(error, "the journal is missing, so this node's votes are lost: the node will "
                             "rejoin with a new ID and without its remaining snapshots");
        return HM_STALE;
    }
    if (node->is_control && node->journal_begun && !journal) {
        hm_io_queue_log(
            node, HM_LOG_WARN, "journal is missing",
            "reason=\"the journal contained this node's votes\" next=\"joining with a new ID\"");
        assign_new_node_id(node, &fresh);
    }
    if (promise) {
        hm_cluster_bootstrap_load_promise(node, promise->content);
    }
    if (hm_cluster_bootstrap_is_marked(node) && !node->cluster) {
        node->config.bootstrap = true;
    }
    return HM_OK;
}

/* A node needs the root key to bootstrap a cluster, and deletes the key when it loses role
 * control. */
static enum hm_status check_root_key(struct hm_node *node, struct hm_buf *error)
{
    if (!node->is_control && node->cluster != 0) {
        hm_root_key_transfer_delete(node);
    }
    if (node->is_control && node->config.bootstrap && node->cluster == 0 &&
        !hm_root_key_is_set(hm_trust_root_key(node))) {
        hm_buf_append_text(error, "cannot bootstrap a cluster: " HM_BOOTSTRAP_NEEDS_ROOT_KEY);
        return HM_BAD_CONFIG;
    }
    return HM_OK;
}

enum hm_status hm_node_start(struct hm_node *node, hm_ms now, uint64_t wall_ms,
                             const struct hm_disk_file *files, size_t file_count,
                             struct hm_buf *error)
{
    node->now = now;
    node->wall_offset = wall_ms - now;
    enum hm_status status = hm_data_format_check(node, files, file_count, error);
    if (status == HM_OK) {
        hm_data_format_update(node);
        status = hm_trust_load(node, files, file_count, error);
    }
    if (status == HM_OK) {
        status = load_files(node, files, file_count, error);
    }
    if (status == HM_OK) {
        status = check_root_key(node, error);
    }
    if (status != HM_OK) {
        return status;
    }
    node->boot = hm_max(node->boot, node->config.boot_min);
    node->incarnation = node->boot << 32;
    hm_subsystems_start(node);
    hm_phase_enter(node, HM_PHASE_IDENTIFYING, "started");
    if (node->is_control) {
        status = hm_event_log_open(node, files, file_count, error);
        if (status == HM_DAMAGED || status == HM_DENIED) {
            hm_buf_append_text(
                error,
                ". If the other control nodes have a quorum, move journal-* and snapshot-* out of "
                "the data directory and start the node again. Data that exists only on this node "
                "is then lost. If they have no quorum, see `hivemind help restore`");
        }
        /* Control nodes take events from the log, so their feeds start where the log begins. */
        hm_feed_start(&node->feeds[HM_FEED_MEMBERS], (struct hm_feed_position){0, 0});
        hm_feed_start(&node->feeds[HM_FEED_STATE], (struct hm_feed_position){0, 0});
    }
    hm_state_cache_load(node, files, file_count);
    if (status == HM_OK && node->carries_state) {
        node->catalog =
            hm_catalog_new(node->view, &node->config.addr, hm_modules_catalog_changed, node);
    }
    if (status == HM_OK) {
        status = hm_modules_start(node, error);
    }
    if (status != HM_OK) {
        return status;
    }
    hm_state_cache_report(node);
    if (node->cluster) {
        hm_generation_adopt(node, node->control.raft ? hm_raft_generation(node->control.raft) : 0);
    }
    hm_data_save_identity(node);
    node->has_input = true;
    return HM_OK;
}
