#include "core/node/control/restore.h"

#include "core/crypto/node_key.h"
#include "core/log/format_file.h"
#include "core/node/control/upgrade_hold.h"
#include "core/node/log_management/named_logs.h"
#include "core/node/runtime/data_directory.h"
#include "core/node/runtime/data_format.h"
#include "core/service/instance_key.h"
#include "core/service/lost_instance.h"
#include "core/service/tags/lost_check.h"
#include "core/state/authorization/authorization.h"
#include "core/state/membership/feature_hold.h"
#include "core/state/sites/restore_records.h"

#include <stdio.h>
#include <string.h>

/* ---- checking the backup ---- */

static uint64_t epoch_of(const struct hm_backup_head *head)
{
    return head->generation >> 32 > head->epoch ? head->generation >> 32 : head->epoch;
}

uint64_t hm_restore_epoch(const struct hm_backup_head *head, uint64_t known_epoch)
{
    return hm_max(epoch_of(head), known_epoch) + HM_EPOCH_RECOVERY;
}

struct hm_trusted_nodes hm_restore_read_trusted(const struct hm_backup_head *head,
                                                struct hm_bytes content, struct hm_arena *arena)
{
    struct hm_message message;
    bool counts = hm_data_get_checked(content, HM_MSG_trusted_nodes, arena, &message) &&
                  message.trusted_nodes.cluster == head->cluster &&
                  message.trusted_nodes.date.epoch < UINT32_MAX - HM_EPOCH_RECOVERY;
    return counts ? message.trusted_nodes : (struct hm_trusted_nodes){0};
}

const struct hm_member *hm_restore_find_displaced(const struct hm_backup_check *check,
                                                  const struct hm_member *self)
{
    const struct hm_member *member =
        hm_members_find_name(&hm_state_view(check->state)->members, &self->name);
    return member && !hm_member_has_role(member, "control") ? member : NULL;
}

static const char *role_of(const struct hm_backup_log *log)
{
    return log->log & HM_ROLE_LOG_BIT ? hm_named_logs_role_of(&log->name) : NULL;
}

bool hm_restore_is_revoked(const struct hm_backup_check *check, const struct hm_key *seed)
{
    HM_LOCAL(hm_node_key, key);
    hm_node_key_init(&key, seed->bytes);
    return hm_authorization_is_revoked(hm_state_view(check->state), &key.id);
}

size_t hm_restore_add_roles(const struct hm_backup_check *check, struct hm_name *roles,
                            size_t count)
{
    for (uint32_t i = 0; i < check->file.log_count && count < HM_NODE_ROLES_MAX; i++) {
        const char *role = role_of(&check->logs[i]);
        if (role && !HM_FIND(roles, count, same, hm_name_is(same, role))) {
            roles[count++] = hm_name_of(role);
        }
    }
    return count;
}

static enum hm_status check_roles(const struct hm_backup_check *check,
                                  const struct hm_restore_config *config, struct hm_buf *error)
{
    if (!hm_member_has_role(&config->self, "control")) {
        hm_buf_printf(error,
                      "node %s does not have the control role: add it to `roles` in the "
                      "configuration file, then run this command again",
                      config->self.name.text);
        return HM_DENIED;
    }
    for (uint32_t i = 0; i < check->file.log_count; i++) {
        const char *role = role_of(&check->logs[i]);
        if (role && !hm_member_has_role(&config->self, role)) {
            hm_buf_printf(error,
                          "the backup contains the log of role %s: add that role to `roles` in the "
                          "configuration file of node %s",
                          role, config->self.name.text);
            return HM_DENIED;
        }
    }
    return HM_OK;
}

enum hm_status hm_restore_check_allowed(const struct hm_backup_check *check,
                                        const struct hm_restore_config *config,
                                        struct hm_buf *error)
{
    const struct hm_backup_head *head = &check->file.head;
    if (head->key && head->key != config->key_id && !config->other_key) {
        hm_buf_printf(error,
                      "the backup is from a cluster with key %08x, but node %s has key %08x, so "
                      "the cluster's nodes could not communicate with it. Use the original key, or "
                      "use --other-key to restore into a separate cluster or after a key rotation",
                      head->key, config->self.name.text, config->key_id);
        return HM_DENIED;
    }
    if (hm_state_feature(check->state) > config->self.feature) {
        hm_buf_printf(error,
                      "the backup requires feature level %u, but this release supports only level "
                      "%u: upgrade Hivemind",
                      hm_state_feature(check->state), config->self.feature);
        return HM_WRONG_FEATURE;
    }
    if (hm_restore_epoch(head, 0) > UINT32_MAX) {
        hm_buf_printf(error, "the epoch cannot be increased beyond %llu",
                      (unsigned long long)epoch_of(head));
        return HM_TOO_LARGE;
    }
    return check_roles(check, config, error);
}

/* ---- checking the data directory ---- */

static bool is_of_log(const struct hm_disk_file *file)
{
    return strncmp(file->name, "journal-", 8) == 0 || strncmp(file->name, "snapshot-", 9) == 0;
}

/* Returns true if the file shows that the directory belongs to a member. Returns false for the
 * identity of a node that is waiting for a cluster, for example after losing its data, and for a
 * host of the backup's cluster, which has no control data. */
static bool is_of_member(const struct hm_backup_head *head, const struct hm_disk_file *file)
{
    HM_LOCAL(hm_arena, arena);
    struct hm_node_identity was;
    bool is_member = strcmp(file->name, HM_NODE_FENCED_FILE) == 0;
    if (strcmp(file->name, HM_NODE_IDENTITY_FILE) == 0) {
        is_member = !hm_data_get_identity(file->content, &arena, &was) ||
                    (was.cluster != 0 && (was.voted || was.cluster != head->cluster));
    }
    return is_member;
}

bool hm_restore_has_control_data(const struct hm_backup_head *head,
                                 const struct hm_disk_file *files, size_t count)
{
    HM_LOCAL(hm_arena, arena);
    struct hm_node_identity was;
    const struct hm_disk_file *identity =
        HM_FIND(files, count, file, strcmp(file->name, HM_NODE_IDENTITY_FILE) == 0);
    if (!identity &&
        HM_FIND(files, count, file, is_of_log(file))) { /* the move to quarantine was interrupted */
        identity = HM_FIND(files, count, file, strcmp(file->name, HM_NODE_REJOIN_FILE) == 0);
    }
    return identity && hm_data_get_identity(identity->content, &arena, &was) && was.voted &&
           was.cluster == head->cluster;
}

static enum hm_status check_rejoin(const struct hm_backup_head *head, struct hm_bytes content,
                                   struct hm_buf *error)
{
    HM_LOCAL(hm_arena, arena);
    struct hm_node_identity was;
    bool is_valid = hm_data_get_identity(content, &arena, &was);
    if (!is_valid) {
        hm_buf_printf(error,
                      "the file " HM_NODE_REJOIN_FILE
                      " in the data directory is corrupt: set `data_dir` to another directory");
        return HM_DAMAGED;
    }
    if (was.cluster != head->cluster) {
        hm_buf_printf(error,
                      "the file " HM_NODE_REJOIN_FILE
                      " in the data directory belongs to cluster %016llx, but the backup is from "
                      "cluster %016llx: set `data_dir` to another directory",
                      (unsigned long long)was.cluster, (unsigned long long)head->cluster);
        return HM_WRONG_CLUSTER;
    }
    return HM_OK;
}

enum hm_status hm_restore_check_directory(const struct hm_backup_head *head,
                                          const struct hm_disk_file *files, size_t count,
                                          struct hm_buf *error)
{
    enum hm_status status = HM_OK;
    bool begun = HM_FIND(files, count, file, strcmp(file->name, HM_RESTORE_BEGUN) == 0);
    for (size_t i = 0; i < count && status == HM_OK; i++) {
        if (is_of_member(head, &files[i]) || (is_of_log(&files[i]) && !begun)) {
            hm_buf_printf(
                error,
                "file %s already exists: the directory contains node data that is newer than any "
                "backup. To keep that data, run `hivemind control recover`. To discard it, use "
                "--replace if the data belongs to this cluster, or rename the directory otherwise",
                files[i].name);
            status = HM_EXISTS;
        } else if (strcmp(files[i].name, HM_NODE_REJOIN_FILE) == 0) {
            status = check_rejoin(head, files[i].content, error);
        }
    }
    return status;
}

enum hm_status hm_restore_clean(const struct hm_disk_file *files, size_t count,
                                hm_restore_write *to_disk, void *context)
{
    enum hm_status status = HM_OK;
    for (size_t i = 0; i < count && status == HM_OK; i++) {
        if (is_of_log(&files[i])) {
            struct hm_disk_op op = {.kind = HM_DISK_REMOVE};
            memcpy(op.file, files[i].name, sizeof op.file);
            status = to_disk(context, &op, 1);
        }
    }
    return status;
}

/* ---- restoring ---- */

struct restore_job {
    const struct hm_restore_config *config;
    hm_restore_write *write;
    void *context;
    struct hm_logs *logs;
    struct hm_member survivor; /* the record of the restored node */
    uint64_t epoch;
    uint64_t generation;
    struct hm_restore_marker marker;
};

static enum hm_status write_file(const struct restore_job *restoring, const char *name,
                                 const struct hm_buf *bytes)
{
    struct hm_disk_op op = {.kind = HM_DISK_REPLACE, .bytes = hm_buf_view(bytes)};
    snprintf(op.file, sizeof op.file, "%s", name);
    return restoring->write(restoring->context, &op, 1);
}

/* Flushes all pending writes of the logs. */
static enum hm_status write_logs(const struct restore_job *restoring)
{
    struct hm_log_effect effect;
    struct hm_journal_batch batch;
    enum hm_status status = HM_OK;
    do {
        while (hm_logs_output(restoring->logs, 0, &effect)) {
        }
        if (!hm_logs_disk_output(restoring->logs, &batch)) {
            return status;
        }
        status = restoring->write(restoring->context, batch.ops, batch.count);
        hm_logs_disk_done(restoring->logs, 0, status);
    } while (status == HM_OK);
    return status;
}

/* Starts a log from its snapshot, as if a leader had sent the snapshot, and recovers the log.
 * The log's real state machine is not needed, because no further snapshot is taken here. */
static enum hm_status restore_log(const struct restore_job *restoring,
                                  const struct hm_backup_log *log, struct hm_bytes state)
{
    const struct hm_restore_config *config = restoring->config;
    struct hm_participant *participant = hm_logs_open(
        restoring->logs, 0,
        &(struct hm_participant_config){.raft.log = log->log, .machine = &hm_list_machine});
    struct hm_voter self = {.id = config->self.id, .addr = config->self.addr, .voting = true};
    struct hm_message snapshot =
        HM_MSG(log_snapshot, .log = log->log, .last_index = log->applied, .last_term = log->term,
               .voters = &self, .voters_count = 1, .state = state);
    HM_LOCAL(hm_buf, recover);
    hm_message_encode(&recover, &HM_MSG(request_recover, .epoch = restoring->epoch,
                                        .history = config->history, .survivor = restoring->survivor,
                                        .key = {config->public_key, sizeof config->public_key}));
    HM_LOCAL(hm_buf, marker);
    hm_restore_marker_write_request(&restoring->marker, &marker);
    const struct hm_bytes requests[] = {hm_buf_view(&recover), hm_buf_view(&marker)};
    enum hm_status status = hm_logs_begin(restoring->logs, 0, log->log, &snapshot);
    if (status == HM_OK) {
        status = hm_participant_recover(participant, 0, restoring->generation, requests,
                                        log->log ? 0 : HM_COUNT(requests));
    }
    return status == HM_OK ? write_logs(restoring) : status;
}

/* Returns true if the configuration declares this instance. */
static bool is_declared(const struct hm_restore_config *config, const struct hm_service *service)
{
    return HM_FIND(config->declared, config->declared_count, one,
                   one->port == service->port && hm_name_equal_nocase(&one->name, &service->name));
}

/* Returns the last config of the host with this node's name, in `arena`. The config is empty if the
 * node keeps its own announcements. */
static struct hm_host_config read_host_config(const struct hm_restore_config *config,
                                              const struct hm_state *known, struct hm_arena *arena)
{
    const struct hm_view *view = hm_state_view(known);
    const struct hm_member *was = hm_members_find_name(&view->members, &config->self.name);
    struct hm_host_state state;
    struct hm_message served;
    bool needs_announcements =
        !config->has_announcements && hm_member_has_role(&config->self, HM_ROLE_HOST);
    bool has_host_state = needs_announcements &&
                          ((was && hm_view_host(view, &was->id, arena, &state)) ||
                           hm_state_failed_host_config(known, &config->self.name, arena, &state));
    if (!has_host_state ||
        hm_message_decode_only(state.config, HM_MSG_host_config, arena, &served) != HM_OK) {
        return (struct hm_host_config){0};
    }
    return served.host_config;
}

struct hm_node_announcements hm_restore_list_services(const struct hm_restore_config *config,
                                                      const struct hm_state *known,
                                                      struct hm_arena *arena)
{
    const struct hm_host_config host = read_host_config(config, known, arena);
    struct hm_node_announcements list = {0};
    list.services = hm_arena_alloc(arena, host.services_count + 1, sizeof *list.services);
    HM_EACH(host.services, host.services_count, service) {
        if (!hm_instance_is_lost(service) && !is_declared(config, service)) {
            list.services[list.services_count] = *service;
            list.services[list.services_count++].draining = false;
        }
    }
    return list;
}

struct hm_node_announcements hm_restore_list_drained(const struct hm_restore_config *config,
                                                     const struct hm_state *known,
                                                     struct hm_arena *arena)
{
    const struct hm_host_config host = read_host_config(config, known, arena);
    struct hm_node_announcements list = {0};
    /* A machine drains all its instances when it shuts down, but only until its next start. */
    bool was_shut_down =
        !hm_members_find_name(&hm_state_view(known)->members, &config->self.name) &&
        !HM_FIND(host.services, host.services_count, service, !service->draining);
    if (config->has_drains || was_shut_down) {
        return list;
    }
    list.services = hm_arena_alloc(arena, host.services_count + 1, sizeof *list.services);
    HM_EACH(host.services, host.services_count, service) {
        if (service->draining && !hm_instance_is_lost(service)) {
            list.services[list.services_count++] = *service;
        }
    }
    return list;
}

static enum hm_status restore_drains(const struct restore_job *restoring,
                                     const struct hm_state *known)
{
    HM_LOCAL(hm_arena, arena);
    HM_LOCAL(hm_buf, bytes);
    struct hm_node_announcements list = hm_restore_list_drained(restoring->config, known, &arena);
    if (list.services_count == 0) {
        return HM_OK;
    }
    struct hm_drained_service *drains = hm_arena_alloc(&arena, list.services_count, sizeof *drains);
    for (uint32_t i = 0; i < list.services_count; i++) {
        const struct hm_service *service = &list.services[i];
        struct hm_addr address = hm_tags_address(service->tags, service->tags_count);
        drains[i].name = hm_instance_key(&service->name, &address, 0);
        drains[i].port = service->port;
    }
    hm_message_encode(&bytes, &HM_MSG(node_drained, .exceptions = drains,
                                      .exceptions_count = list.services_count));
    return write_file(restoring, HM_RESTORE_DRAINS, &bytes);
}

/* Adds HM_LOST_CHECK_TAG if the service needs the tag. Returns false if the tag does not fit. */
static bool mark_lost_check(struct hm_service *service, struct hm_arena *arena)
{
    if (!hm_service_has_unreplicated_check(service) || hm_service_has_lost_check(service)) {
        return true;
    }
    struct hm_label *tags = hm_arena_alloc(arena, HM_TAGS_MAX, sizeof *tags);
    for (uint32_t i = 0; i < service->tags_count; i++) {
        tags[i] = service->tags[i];
    }
    service->tags = tags;
    return hm_tags_add(tags, &service->tags_count, HM_LOST_CHECK_TAG);
}

/* Without this file, the node would commit an empty host config. A service whose lost check cannot
 * be marked is omitted, because the service would otherwise receive traffic. */
static enum hm_status restore_announcements(const struct restore_job *restoring,
                                            const struct hm_state *known)
{
    HM_LOCAL(hm_arena, arena);
    HM_LOCAL(hm_buf, bytes);
    struct hm_node_announcements list = hm_restore_list_services(restoring->config, known, &arena);
    if (list.services_count == 0) {
        return HM_OK;
    }
    HM_FILTER(list.services, list.services_count, service, mark_lost_check(service, &arena));
    hm_message_encode(&bytes, &HM_MSG(node_announcements, .services = list.services,
                                      .services_count = list.services_count));
    return write_file(restoring, HM_RESTORE_ANNOUNCEMENTS, &bytes);
}

/* Writes the identity under its temporary name. The identity of a waiting node is removed before
 * the logs are written, because that node would otherwise mistake the logs for its own. */
static enum hm_status begin_restore(const struct restore_job *restoring, uint64_t cluster)
{
    struct hm_bytes key = restoring->config->node_key;
    const struct hm_disk_op ops[] = {
        {.kind = HM_DISK_REMOVE, .file = HM_NODE_IDENTITY_FILE},
        {.kind = HM_DISK_REPLACE, .file = HM_NODE_KEY_FILE, .bytes = key}};
    HM_LOCAL(hm_buf, bytes);
    HM_LOCAL(hm_buf, format);
    hm_data_put_identity(&bytes,
                         &(struct hm_node_identity){
                             .id = restoring->config->self.id,
                             .name = restoring->config->self.name,
                             .cluster = cluster,
                             .boot = restoring->config->self.boot - 1,
                             .voted = true,
                             .controls = (struct hm_address *)restoring->config->former_controls,
                             .controls_count = restoring->config->former_control_count});
    /* The node raises the format when it applies the log. */
    hm_format_file_put(HM_FEATURE_JOURNAL_OLDEST, &format);
    enum hm_status status = write_file(restoring, HM_NODE_FORMAT_FILE, &format);
    if (status == HM_OK) {
        status = write_file(restoring, HM_RESTORE_BEGUN, &bytes);
    }
    if (status == HM_OK && restoring->config->root_key.size) {
        const struct hm_disk_op op = {.kind = HM_DISK_REPLACE,
                                      .file = HM_NODE_ROOT_KEY_FILE,
                                      .bytes = restoring->config->root_key};
        status = restoring->write(restoring->context, &op, 1);
    }
    if (status != HM_OK) {
        return status;
    }
    return restoring->write(restoring->context, ops, key.size ? 2 : 1);
}

enum hm_status hm_restore(const struct hm_restore_config *config, struct hm_backup_check *check,
                          hm_restore_write *write, void *context)
{
    uint32_t chance;
    memcpy(&chance, config->history.bytes, sizeof chance);
    struct restore_job restoring = {.config = config,
                                    .write = write,
                                    .context = context,
                                    .epoch =
                                        hm_restore_epoch(&check->file.head, config->known_epoch)};
    restoring.generation = restoring.epoch << 32 | chance;
    restoring.survivor = config->self;
    const struct hm_view *view = hm_state_view(check->state);
    restoring.marker =
        (struct hm_restore_marker){restoring.generation, view->state_epoch, view->state_position,
                                   .level = hm_state_feature(check->state)};
    hm_upgrade_hold_add_to_backup(check, &config->self, restoring.generation);
    hm_feature_hold_lower_level(check->state, &restoring.survivor);
    restoring.logs = hm_logs_new(&(struct hm_logs_config){
        .self = {config->self.id, config->self.addr}, .secret = config->seed, .durable = true});
    enum hm_status status = begin_restore(&restoring, check->file.head.cluster);
    for (uint32_t i = 0; status == HM_OK && i < check->file.log_count; i++) {
        status = restore_log(&restoring, &check->logs[i], hm_buf_view(&check->states[i]));
        hm_buf_fini(&check->states[i]);
    }
    hm_logs_free(restoring.logs);
    if (status == HM_OK) {
        status = restore_drains(&restoring, check->state);
    }
    if (status == HM_OK) {
        status = restore_announcements(&restoring, check->state);
    }
    /* The trusted list may belong to another key, or be newer than the backup. It is removed
     * last, because a restore that is repeated after a failure reads its epoch from that file. */
    const struct hm_disk_op end[] = {
        {.kind = HM_DISK_REMOVE, .file = HM_NODE_TRUSTED_FILE},
        {.kind = HM_DISK_RENAME, .file = HM_RESTORE_BEGUN, .to = HM_NODE_IDENTITY_FILE}};
    size_t first = config->node_key.size ? 0 : 1;
    return status == HM_OK ? restoring.write(context, end + first, 2 - first) : status;
}
