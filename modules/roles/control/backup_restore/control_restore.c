/* `hivemind control restore`: creates the data directory of a control node from a backup, after all
 * control nodes have lost their data. */
#include "modules/roles/control/backup_restore/control_restore.h"
#include "core/io/disk/disk.h"
#include "core/io/disk/key_file.h"
#include "core/io/os/text_file.h"
#include "core/node/control/restore.h"
#include "core/node/runtime/data_directory.h"
#include "core/plugin_host/loading/installation.h"
#include "core/plugin_host/loading/node_paths.h"
#include "core/service/tags/lost_check.h"
#include "core/state/authorization/authorization.h"
#include "core/state/membership/feature_hold.h"
#include "modules/lib/probes/connection_probe.h"
#include "modules/roles/control/backup_restore/backup_reader.h"
#include "modules/roles/control/backup_restore/locked_directory.h"

#include <hivemind/sites.h>

#include <sodium.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

enum { KEY_CHECK = 0x500, KEY_OTHER_KEY, KEY_REPLACE };

static const struct argp_option options[] = {
    {"config", 'c', "CONFIG", 0,
     "Configuration file of the control node to restore (default: " HM_SETUP_FILE ")"},
    {"yes", 'y', NULL, 0, "Do not ask for confirmation, for use in scripts"},
    {"check", KEY_CHECK, NULL, 0,
     "Check whether the backup can be restored, without changing anything"},
    {"other-key", KEY_OTHER_KEY, NULL, 0,
     "Allow a cluster key that differs from the backup's key, to create a copy that is isolated "
     "from the original cluster, or to restore a backup from before a key rotation"},
    {"replace", KEY_REPLACE, NULL, 0, HM_RESTORE_REPLACE_HELP},
    {0},
};

/* ---- keys ---- */

/* Searches a file that has one root key on each line for a root key of `key`. */
static bool search_root_keys(const char *directory, const char *file, const struct hm_key *key,
                             struct hm_root_key *out)
{
    HM_LOCAL(hm_buf, text);
    const struct hm_roots roots = hm_roots_of(key);
    bool found = false;
    if (hm_text_read_in(directory, file, &text)) {
        struct hm_bytes line;
        for (struct hm_bytes rest = hm_buf_view(&text); !found && hm_text_line(&rest, &line);) {
            found = hm_root_key_parse(line, out) == HM_OK && hm_roots_include(&roots, out);
        }
    }
    hm_wipe(text.data, text.size);
    return found;
}

bool hm_restore_find_root_key(const char *directory, const struct hm_key *key,
                              struct hm_root_key *out)
{
    return search_root_keys(directory, HM_NODE_ROOT_KEY_FILE, key, out);
}

bool hm_restore_find_backup_root_key(const char *file, const struct hm_key *key,
                                     struct hm_root_key *out)
{
    HM_LOCAL(hm_buf, directory);
    const char *slash = strrchr(file, '/');
    hm_buf_printf(&directory, "%.*s.", slash ? (int)(slash + 1 - file) : 0, file);
    return strcmp(file, "-") != 0 &&
           (hm_restore_find_root_key(hm_buf_text(&directory), key, out) ||
            search_root_keys(hm_buf_text(&directory), HM_RESTORE_PREVIOUS_ROOT_KEYS, key, out));
}

/* ---- the data directory ---- */

/* The state of a restore in progress. */
struct restore {
    const struct hm_restore_target *target;
    struct hm_label roles[HM_NODE_ROLES_MAX];
    struct hm_restore_config config;
    /* The member in the backup that this node replaces, or NULL. */
    const struct hm_member *replaced_member;
    struct hm_locked_directory directory;
    bool replaces;        /* existing control data will be quarantined */
    struct hm_buf *notes; /* follow-up steps, which are printed after the result */
};

static void describe_self(struct restore *restore, const struct hm_backup_check *check)
{
    const struct hm_restore_target *target = restore->target;
    struct hm_restore_config *config = &restore->config;
    for (size_t i = 0; i < target->role_count; i++) {
        restore->roles[i].name = target->roles[i];
    }
    *config = (struct hm_restore_config){.key_id = hm_key_id(target->key),
                                         .other_key = target->other_key || target->has_rotated_keys,
                                         .self = {.name = target->name,
                                                  .addr = target->addr,
                                                  .roles = restore->roles,
                                                  .roles_count = (uint32_t)target->role_count,
                                                  .boot = 1,
                                                  .feature = HM_FEATURE_LEVEL}};
    randombytes_buf(config->self.id.bytes, sizeof config->self.id.bytes);
    randombytes_buf(config->history.bytes, sizeof config->history.bytes);
    randombytes_buf(&config->seed, sizeof config->seed);
    restore->replaced_member = hm_restore_find_displaced(check, &config->self);
}

/* Returns a control node from the backup that is still running on another machine, or NULL. */
static const struct hm_member *find_control(const struct restore *restore,
                                            const struct hm_backup_check *check)
{
    const struct hm_members *members = &hm_state_view(check->state)->members;
    for (size_t i = 0; i < members->count; i++) {
        const struct hm_member *member = members->items[i];
        if (hm_member_has_role(member, "control") &&
            !hm_addr_equal(&member->addr, &restore->target->addr) &&
            hm_connection_probe_run(&member->addr) == HM_CONNECTION_ACCEPTED) {
            return member;
        }
    }
    return NULL;
}

/* Rejects --replace while this node or another current control node is running, so that a
 * mistakenly repeated --replace discards nothing. */
static bool refuses_replace(const struct restore *restore, const struct hm_trusted_nodes *known,
                            struct hm_buf *error)
{
    const struct hm_addr *own = &restore->target->addr;
    if (hm_connection_probe_run(own) == HM_CONNECTION_ACCEPTED) {
        hm_buf_append_text(error,
                           "cannot restore with --replace: this node is running, and everything "
                           "committed after the backup would be lost. To finish an earlier "
                           "restore, omit --replace. To replace the data, first run:\n"
                           "  systemctl stop hivemind");
        return true;
    }
    const struct hm_node_with_key *runs =
        HM_FIND(known->nodes, known->nodes_count, one,
                one->control && hm_connection_probe_run(&one->addr) == HM_CONNECTION_ACCEPTED);
    if (runs) {
        hm_buf_printf(error,
                      "cannot restore with --replace: a control node is running at %s. If a "
                      "different machine now has that address, shut it down during the restore. "
                      "Otherwise, first run on every control node:\n"
                      "  systemctl stop hivemind",
                      HM_ADDR_TEXT(&runs->addr));
    }
    return runs != NULL;
}

static bool has_root_key(const struct hm_restore_target *target)
{
    HM_LOCAL(hm_root_key, stored);
    return target->root_key || hm_restore_find_root_key(target->directory, target->key, &stored);
}

/* Checks the backup and the other machines for reasons not to restore. Records the last epoch
 * known to this node. */
static enum hm_status check_backup(struct restore *restore, const struct hm_backup_check *check,
                                   struct hm_buf *error)
{
    HM_LOCAL(hm_arena, arena);
    HM_LOCAL(hm_buf, list);
    const struct hm_member *was = restore->replaced_member;
    (void)hm_text_read_in(restore->target->directory, HM_NODE_TRUSTED_FILE, &list);
    struct hm_trusted_nodes known =
        hm_restore_read_trusted(&check->file.head, hm_buf_view(&list), &arena);
    restore->config.known_epoch = known.date.epoch;
    HM_EACH(known.nodes, known.nodes_count, one) {
        if (one->control && restore->config.former_control_count < HM_NODE_KNOWN_MAX &&
            !hm_addr_equal(&one->addr, &restore->target->addr)) {
            restore->config.former_controls[restore->config.former_control_count++].addr =
                one->addr;
        }
    }
    if (restore->target->replaces && refuses_replace(restore, &known, error)) {
        return HM_EXISTS;
    }
    if (was && !hm_addr_equal(&was->addr, &restore->target->addr) &&
        hm_connection_probe_run(&was->addr) == HM_CONNECTION_ACCEPTED) {
        hm_buf_printf(
            error,
            "cannot restore: in the backup, the name %s belongs to a node that is not a control "
            "node and is still running at %s. Restore on that machine, or give this node a "
            "different name with `name:` in its configuration or with `hivemind restore --name`",
            was->name.text, HM_ADDR_TEXT(&was->addr));
        return HM_DENIED;
    }
    enum hm_status status = hm_restore_check_allowed(check, &restore->config, error);
    if (status == HM_OK && !has_root_key(restore->target)) {
        hm_buf_printf(
            error,
            "cannot restore without the root key of cluster key %08x: copy " HM_NODE_ROOT_KEY_FILE
            " from a control node or the daily backup to the directory of the backup "
            "file. For a backup from before a key rotation, copy " HM_RESTORE_PREVIOUS_ROOT_KEYS
            " from the daily backup. If no copy is left, every machine needs new keys: see "
            "`hivemind help backup-files`",
            restore->config.key_id);
        status = HM_NOT_FOUND;
    }
    const struct hm_member *control =
        status == HM_OK && !restore->target->other_key ? find_control(restore, check) : NULL;
    if (control) {
        hm_buf_printf(error,
                      "cannot restore: control node %s is still running at %s, and its members "
                      "would switch to the restored node.\n"
                      "If that node still has its data, join it instead. Run `hivemind control "
                      "recover` on it if it has no quorum, then create a token on it:\n"
                      "  hivemind token create --like %s\n"
                      "If that node has also lost its data, stop it and repeat the restore:\n"
                      "  systemctl stop hivemind",
                      control->name.text, HM_ADDR_TEXT(&control->addr), restore->target->name.text);
        status = HM_EXISTS;
    }
    return status;
}

/* Locks the directory, and checks that its content permits a restore. */
static enum hm_status inspect_directory(struct restore *restore, const struct hm_backup_head *head,
                                        struct hm_buf *error)
{
    const char *directory = restore->target->directory;
    enum hm_status status = hm_locked_directory_open(&restore->directory, directory, error);
    const struct hm_disk_file *files = restore->directory.files;
    size_t count = restore->directory.file_count;
    if (status == HM_OK) {
        hm_buf_printf(error, "%s: ", directory);
        restore->replaces =
            restore->target->replaces && hm_restore_has_control_data(head, files, count);
        if (!restore->replaces) {
            status = hm_restore_check_directory(head, files, count, error);
        }
        for (size_t i = 0; i < count; i++) {
            restore->config.has_announcements |=
                strcmp(files[i].name, HM_RESTORE_ANNOUNCEMENTS) == 0;
            restore->config.has_drains |= strcmp(files[i].name, HM_RESTORE_DRAINS) == 0;
        }
    }
    return status;
}

/* Gives files that root created to the owner of the directory or, if the directory is new, to the
 * owner of its parent. */
static enum hm_status hand_over(const char *directory, bool made, struct hm_buf *error)
{
    HM_LOCAL(hm_buf, owned);
    struct stat about;
    hm_buf_printf(&owned, "%s%s", directory, made ? "/.." : "");
    bool should_chown = geteuid() == 0 && stat(hm_buf_text(&owned), &about) == 0;
    return should_chown ? hm_disk_change_owner(directory, about.st_uid, about.st_gid, error)
                        : HM_OK;
}

static enum hm_status write_ops(void *context, const struct hm_disk_op *ops, size_t count)
{
    const struct restore *restore = context;
    return hm_disk_run_ops(restore->directory.path, ops, count);
}

/* Lists the services that the configuration declares. Only role host has this key. */
static struct hm_service *declared_services(const struct restore *restore, size_t *count)
{
    const struct hm_conf_node *root = restore->target->root;
    struct hm_service *services = NULL;
    bool is_host = root && hm_member_has_role(&restore->config.self, HM_ROLE_HOST);
    for (const struct hm_conf_node *item = is_host ? hm_conf_first(root, "services") : NULL; item;
         item = item->next) {
        HM_APPEND(services, *count) =
            (struct hm_service){.name = hm_name_of(hm_conf_text(item, "name")),
                                .port = (uint16_t)hm_conf_integer(item, "port")};
    }
    return services;
}

/* Removes the leftovers of an interrupted restore, or quarantines the existing control data. */
static enum hm_status clear_directory(struct restore *restore)
{
    HM_LOCAL(hm_buf, where);
    HM_LOCAL(hm_buf, error);
    if (!restore->replaces) {
        return hm_restore_clean(restore->directory.files, restore->directory.file_count, write_ops,
                                restore);
    }
    enum hm_status status = hm_locked_directory_quarantine(&restore->directory, &where, &error);
    if (status == HM_OK) {
        printf("  moved the previous control data to %s\n", hm_buf_text(&where));
    }
    return status;
}

static void note_kept_rules(const struct restore *restore, const struct hm_backup_check *check)
{
    const bool keeps_pauses = hm_backup_reader_keeps_pauses(check);
    if (!keeps_pauses) {
        hm_buf_append_text(
            restore->notes,
            "  - Repeat `hivemind pause` for each service that is still in maintenance.\n");
    }
    hm_buf_printf(
        restore->notes,
        "  - Run `hivemind doctor`: nginx keeps the %s that changed after "
        "the backup until you choose a version. If no nginx has survived, the backup's version "
        "applies: run `hivemind site apply` with each of your files%s.\n",
        keeps_pauses ? "sites, splits and pauses" : "sites and splits",
        keeps_pauses ? ", and `hivemind pause` for each service that is still in maintenance" : "");
}

static void note_hold(const struct restore *restore, const struct hm_backup_check *check)
{
    if (hm_feature_hold_applies(check->state, restore->config.self.feature)) {
        hm_buf_append_text(restore->notes,
                           "  - The backup has the feature level of an earlier release, so the "
                           "upgrade hold is set, and the features of this release are refused. If "
                           "you need no rollback, run `hivemind upgrade finalize` before you apply "
                           "your site files.\n");
    }
}

static void note_lost_checks(const struct restore *restore, const struct hm_backup_check *check)
{
    HM_LOCAL(hm_arena, arena);
    const struct hm_node_announcements list =
        hm_restore_list_services(&restore->config, check->state, &arena);
    HM_EACH(list.services, list.services_count, service) {
        bool is_generated = hm_name_is(&service->name, HM_SITES_SERVICE); /* by the setup */
        if (is_generated || !hm_name_is_service(&service->name) ||
            !hm_service_has_unreplicated_check(service)) {
            continue;
        }
        hm_buf_printf(restore->notes,
                      "  - The backup does not contain the health check of %s:%u, so the instance "
                      "receives no traffic. Restore its configuration file and reload the node, or "
                      "run this command with the check in place of CHECK:\n"
                      "      ",
                      service->name.text, service->port);
        hm_service_write_announce_command(service, restore->notes);
        hm_put_u8(restore->notes, '\n');
    }
}

static void note_drains(const struct restore *restore, const struct hm_backup_check *check)
{
    HM_LOCAL(hm_arena, arena);
    HM_LOCAL(hm_buf, names);
    const struct hm_node_announcements list =
        hm_restore_list_drained(&restore->config, check->state, &arena);
    HM_EACH(list.services, list.services_count, service) {
        if (hm_name_is_service(&service->name)) {
            hm_buf_printf(&names, "%s%s:%u", names.size ? ", " : "", service->name.text,
                          service->port);
        }
    }
    if (names.size) {
        hm_buf_printf(restore->notes,
                      "  - These instances are drained in the backup, and receive no traffic until "
                      "you run `hivemind undrain SERVICE`: %s\n",
                      hm_buf_text(&names));
    }
}

/* The node always gets a new key: the machine that made the backup may still have the old key. */
static enum hm_status write_all(struct restore *restore, struct hm_backup_check *check,
                                struct hm_buf *error)
{
    const struct hm_restore_target *target = restore->target;
    struct hm_restore_config *config = &restore->config;
    HM_AUTO_FREE struct hm_service *declared = declared_services(restore, &config->declared_count);
    HM_LOCAL(hm_node_key, key);
    HM_AUTO(hm_key_wipe) struct hm_key seed = {0};
    char key_text[HM_KEY_TEXT_BYTES];
    char root_text[HM_ROOT_KEY_TEXT_BYTES] = "";
    hm_key_generate_random(&seed);
    hm_key_format(&seed, key_text);
    hm_node_key_init(&key, seed.bytes);
    if (target->root_key && !target->has_root_key_setting) {
        hm_root_key_format(target->root_key, root_text);
    }
    config->declared = declared;
    config->self.id = hm_node_key_name(&key, config->self.id);
    memcpy(config->public_key, key.public_key, sizeof key.public_key);
    config->node_key = hm_bytes_of_text(key_text);
    config->root_key = hm_bytes_of_text(root_text);
    enum hm_status status = clear_directory(restore);
    if (status == HM_OK) {
        status = hm_restore(config, check, write_ops, restore);
    }
    if (status == HM_OK) {
        hm_buf_append_text(restore->notes,
                           "  After the restore:\n"
                           "  - The other nodes reconnect automatically. Run `hivemind join TOKEN` "
                           "on machines that joined after the backup.\n"
                           "  - Repeat each `hivemind revoke` and `hivemind allow` that you ran "
                           "after the backup. If a revoked machine received role dns or nginx "
                           "after the backup, run `hivemind revoke --secrets`.\n"
                           "  - Repeat each `hivemind announce` with --take-over that you ran "
                           "after the backup.\n");
        note_kept_rules(restore, check);
        hm_buf_append_text(restore->notes,
                           "  - If a control node was stolen or compromised, rotate both keys: see "
                           "`hivemind help compromised-control-node`.\n");
        note_hold(restore, check);
        note_lost_checks(restore, check);
        note_drains(restore, check);
        hm_backup_reader_describe_splits(check, restore->notes);
        hm_backup_reader_describe_pauses(check, restore->notes);
    } else {
        hm_buf_printf(error, "cannot write to %s: %s. Fix the problem and run the command again",
                      target->directory, hm_status_text(status));
    }
    hm_wipe(key_text, sizeof key_text);
    hm_wipe(root_text, sizeof root_text);
    return status;
}

/* ---- restoring ---- */

static void print_plan(const struct restore *restore, const struct hm_backup_check *check)
{
    const struct hm_restore_target *target = restore->target;
    hm_backup_reader_print(check);
    printf("\n"
           "The backup will be restored to node %s in %s, as the only voter of the control plane:\n"
           "  epoch %llu replaces epoch %llu; changes committed after event %llu are lost\n"
           "  the other control nodes in the backup are removed, and must join as new members\n"
           "  all other nodes reconnect automatically, or are marked as failed\n",
           target->name.text, target->directory,
           (unsigned long long)hm_restore_epoch(&check->file.head, restore->config.known_epoch),
           (unsigned long long)check->file.head.epoch,
           (unsigned long long)hm_state_view(check->state)->index);
    HM_LOCAL(hm_buf, rules);
    hm_backup_reader_describe_splits(check, &rules);
    hm_backup_reader_describe_pauses(check, &rules);
    fputs(hm_buf_text(&rules), stdout);
}

/* Prints the plan and prompts for confirmation. Returns true if the restore should proceed. */
static bool is_wanted(const struct restore *restore, const struct hm_backup_check *check,
                      const struct hm_invocation *invocation)
{
    bool only_check = invocation && hm_invocation_option(invocation, KEY_CHECK);
    if (invocation && (only_check || !hm_invocation_option(invocation, 'y'))) {
        print_plan(restore, check);
    }
    return !invocation || (!only_check && hm_prompt_confirm(invocation));
}

static enum hm_status restore_all(struct restore *restore, struct hm_backup_check *check,
                                  const struct hm_invocation *invocation, bool *done,
                                  struct hm_buf *error)
{
    const char *directory = restore->target->directory;
    bool existed = access(directory, F_OK) == 0;
    enum hm_status status = check_backup(restore, check, error);
    if (status == HM_OK && existed) {
        status = inspect_directory(restore, &check->file.head, error);
    }
    if (status != HM_OK || !is_wanted(restore, check, invocation)) {
        return status;
    }
    if (!existed) {
        status = inspect_directory(restore, &check->file.head, error);
    }
    if (status == HM_OK) {
        hm_buf_clear(error);
        status = write_all(restore, check, error);
    }
    if (status == HM_OK) {
        hm_buf_clear(error);
        status = hand_over(directory, !existed, error);
    }
    *done = status == HM_OK;
    return status;
}

int hm_restore_check(const struct hm_restore_target *target, const struct hm_backup_check *check)
{
    struct restore restore = {.target = target};
    struct hm_buf error = {0};
    describe_self(&restore, check);
    enum hm_status status = check_backup(&restore, check, &error);
    return hm_succeeded_or_report(status, &error) ? EXIT_OK : hm_status_exit_code(status);
}

int hm_restore_into(const struct hm_restore_target *target, struct hm_backup_check *check,
                    const struct hm_invocation *invocation, struct hm_buf *notes)
{
    struct restore restore = {.target = target, .notes = notes};
    struct hm_buf error = {0};
    bool done = false;
    describe_self(&restore, check);
    enum hm_status status = restore_all(&restore, check, invocation, &done, &error);
    int code = hm_status_exit_code(status);
    if (!hm_succeeded_or_report(status, &error)) {
        code = EXIT_FAILED;
    } else if (!done) {
        code = hm_invocation_option(invocation, KEY_CHECK) ? EXIT_OK : EXIT_FAILED;
    } else if (invocation) {
        printf("restored into %s: epoch %llu begins when node %s is started\n", target->directory,
               (unsigned long long)hm_restore_epoch(&check->file.head, restore.config.known_epoch),
               target->name.text);
    }
    hm_locked_directory_fini(&restore.directory);
    return code;
}

/* ---- the command ---- */

/* Reads the cluster key, and the root key from `control.root_key` or from beside the backup. */
static enum hm_status read_keys(const struct hm_settings *settings, const char *backup,
                                struct hm_key *key, struct hm_root_key *root,
                                struct hm_restore_target *target, struct hm_buf *error)
{
    enum hm_status status = hm_settings_read_key(settings, key, error);
    if (status == HM_OK) {
        hm_buf_clear(error); /* discards any warning; the node logs the warning when it starts */
        status = hm_settings_read_root_key(settings, key, root, error);
    }
    if (status == HM_OK) {
        target->key = key;
        target->has_root_key_setting = hm_root_key_is_set(root);
        if (target->has_root_key_setting || hm_restore_find_backup_root_key(backup, key, root)) {
            target->root_key = root;
        }
    }
    return status;
}

/* Returns the address for the restored node's record, which other nodes use until the node
 * starts and corrects it. */
static struct hm_addr address_of(const struct hm_node_location *location)
{
    struct hm_addr addr = hm_addr_is_none(&location->advertise)
                              ? hm_node_paths_address(NULL, 0, NULL, 0)
                              : location->advertise;
    if (!addr.port) {
        addr.port = HM_DAEMON_PORT;
    }
    return addr;
}

static int restore_node(const struct hm_settings *settings, struct hm_backup_check *check,
                        const struct hm_invocation *invocation)
{
    HM_AUTO(hm_node_paths_fini) struct hm_node_location location = {0};
    struct hm_buf error = {0};
    struct hm_restore_target target = {
        .root = settings->root,
        .roles = settings->roles,
        .role_count = settings->role_count,
        .other_key = hm_invocation_option(invocation, KEY_OTHER_KEY) != NULL,
        .replaces = hm_invocation_option(invocation, KEY_REPLACE) != NULL};
    int code = EXIT_FAILED;
    HM_AUTO(hm_key_wipe) struct hm_key key = {0};
    HM_LOCAL(hm_root_key, root);
    enum hm_status status = hm_node_paths_find(settings, &location, &error);
    if (status == HM_OK) {
        status = read_keys(settings, invocation->words[0], &key, &root, &target, &error);
    }
    if (hm_succeeded_or_report(status, &error)) {
        target.directory = (const char *)location.data.data;
        target.name = location.name;
        target.addr = address_of(&location);
        HM_LOCAL(hm_buf, notes);
        code = hm_restore_into(&target, check, invocation, &notes);
        fputs(code == EXIT_OK ? hm_buf_text(&notes) : "", stdout);
    } else if (status == HM_BAD_CONFIG) {
        code = EXIT_USAGE;
    }
    return code;
}

static int run_restore(struct hm_invocation *invocation)
{
    const char *file = hm_invocation_option(invocation, 'c');
    HM_LOCAL(hm_loader, loader);
    HM_LOCAL(hm_settings, settings);
    HM_LOCAL(hm_backup_check, check);
    HM_LOCAL(hm_buf, error);
    int code = hm_backup_reader_load(invocation->words[0], true, &check);
    if (code == EXIT_OK &&
        hm_settings_read(file ? file : HM_SETUP_FILE, &loader, &settings, &error) != HM_OK) {
        fwrite(error.data, 1, error.size, stderr);
        code = EXIT_USAGE;
    }
    if (code == EXIT_OK) {
        code = restore_node(&settings, &check, invocation);
    }
    return code;
}

const struct hm_command hm_command_control_restore = {
    .name = "restore",
    .words = "FILE",
    .help = "restore a control node from a backup",
    .doc = "Create the data directory of a control node from a backup (- for standard input), "
           "after all control nodes have lost their data. The node must be stopped, and its "
           "directory must not contain control data unless you use --replace. When the node "
           "starts, it is the only voter, in a new epoch. The other nodes reconnect to it or join "
           "as new members. The restore needs the root key: from control.root_key, or from the "
           "file root.key next to FILE or in the data directory, or "
           "from " HM_RESTORE_PREVIOUS_ROOT_KEYS " next to FILE.\vEverything that was committed "
           "after the backup is lost. If a control node still "
           "has its data, start that node instead and use `hivemind control recover`.",
    .is_local = true,
    .example = "/var/backups/hivemind/control.backup",
    .options = options,
    .run = run_restore,
};
