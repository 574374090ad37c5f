#include "modules/commands/setup/backup/node_backup.h"

#include "core/io/machine/generated_file.h"
#include "core/io/os/text_file.h"
#include "core/node/control/restore.h"
#include "modules/commands/setup/backup/machine_collector.h"
#include "modules/lib/installer/data_files.h"
#include "modules/lib/installer/plan.h"
#include "modules/lib/installer/role_secrets.h"
#include "modules/roles/control/backup_restore/backup_reader.h"
#include "modules/roles/control/backup_restore/control_restore.h"

#include <errno.h>
#include <fcntl.h>
#include <glob.h>
#include <string.h>
#include <sys/stat.h>
#include <time.h>

#define NEW_STATE "control.new"
#define STATE     "control.backup"

constexpr uint32_t REMOVAL_MS = 600'000;

/* ---- the nodes of this machine ---- */

struct local_node {
    struct hm_name name;
    struct hm_name roles[HM_NODE_ROLES_MAX + 1];
    uint32_t role_count;
    const char *data;
    const char *root_key; /* the setting control.root_key; may be nullptr */
    uint64_t cluster;     /* 0: the node has not joined */
    struct hm_addr address;
    bool has_default_file;
};

struct local_nodes {
    struct local_node *items; /* the node in nginx is last */
    size_t count;
    struct hm_arena arena;
};

static void local_nodes_fini(struct local_nodes *nodes)
{
    hm_free(nodes->items);
    hm_arena_fini(&nodes->arena);
}

static bool has_role(const struct local_node *node, const char *role)
{
    return HM_FIND(node->roles, node->role_count, one, hm_name_is(one, role));
}

static void add_node(struct local_nodes *nodes, struct local_node node)
{
    HM_LOCAL(hm_buf, identity);
    (void)hm_text_read_in(node.data, HM_NODE_IDENTITY_FILE, &identity);
    node.cluster = hm_node_last_cluster(hm_buf_view(&identity));
    node.address = hm_node_last_address(hm_buf_view(&identity));
    node.data = hm_arena_text(&nodes->arena, node.data, strlen(node.data));
    HM_APPEND(nodes->items, nodes->count) = node;
}

/* An error in the file must not prevent the backup, and root must load none of its plugins. */
static void add_daemon(struct local_nodes *nodes, const char *file, const struct hm_loader *loader)
{
    HM_LOCAL(hm_settings, settings);
    HM_LOCAL(hm_buf, ignored);
    HM_AUTO(hm_node_paths_fini) struct hm_node_location location = {};
    struct local_node node = {.has_default_file = strcmp(file, HM_SETUP_FILE) == 0};
    hm_settings_peek(file, loader, &settings);
    for (const struct hm_conf_node *role = hm_conf_first(settings.root, "roles");
         role && node.role_count < HM_NODE_ROLES_MAX; role = role->next) {
        node.roles[node.role_count++] = hm_name_of(role->text);
    }
    /* Other YAML files, such as a site file, share the drop-in files, but name no key. */
    if (!hm_conf_text(settings.root, "key_file") ||
        hm_node_paths_find(&settings, &location, &ignored) != HM_OK) {
        return;
    }
    const struct hm_conf_node *root_key =
        hm_conf_child(hm_conf_child(settings.root, "control"), "root_key");
    if (root_key) {
        node.root_key = hm_arena_text(&nodes->arena, root_key->text, strlen(root_key->text));
    }
    node.name = location.name;
    node.data = (const char *)location.data.data;
    add_node(nodes, node);
}

static void find_nodes(struct local_nodes *nodes)
{
    HM_LOCAL(hm_loader, loader);
    HM_LOCAL(hm_buf, ignored);
    HM_AUTO(globfree) glob_t files = {};
    hm_loader_add_defaults(&loader);
    (void)hm_loader_load(&loader, "control", &ignored);
    (void)glob(HM_SETUP_DIRECTORY "/*.yaml", 0, nullptr, &files);
    HM_EACH(files.gl_pathv, files.gl_pathc, file) {
        add_daemon(nodes, *file, &loader);
    }
    HM_LOCAL(hm_setup_plan, plan);
    if (access(HM_SETUP_FILE, F_OK) != 0 && hm_setup_read_existing_node(&plan)) {
        add_node(nodes, (struct local_node){.name = plan.name, .data = HM_NGINX_NODE_DATA});
    }
}

bool hm_node_backup_needs_state(void)
{
    HM_LOCAL(local_nodes, nodes);
    find_nodes(&nodes);
    return nodes.count == 0 || HM_FIND(nodes.items, nodes.count, node, has_role(node, "control"));
}

/* ---- the directory ---- */

struct backup {
    const char *directory;
    struct local_nodes nodes;
    struct hm_name name;
    uint64_t cluster;
    struct hm_arena arena; /* for paths */
};

static void backup_fini(struct backup *backup)
{
    local_nodes_fini(&backup->nodes);
    hm_arena_fini(&backup->arena);
}

static const char *join_path(struct backup *backup, const char *directory, const char *file)
{
    HM_LOCAL(hm_buf, path);
    hm_buf_printf(&path, "%s/%s", directory, file);
    return hm_arena_text(&backup->arena, hm_buf_text(&path), path.size);
}

static const char *get_path(struct backup *backup, const char *file)
{
    return join_path(backup, backup->directory, file);
}

static bool write_file(struct backup *backup, const char *file, struct hm_bytes content)
{
    struct hm_buf error = {};
    const struct hm_file_owner owner = {geteuid(), getegid(), 0600};
    hm_buf_append_text(&error, "backup failed: ");
    return hm_succeeded_or_report(
        hm_file_write(get_path(backup, file), content, &owner, true, &error), &error);
}

static bool report_file_error(const char *path)
{
    hm_print_error("backup failed: cannot write %s: %s", path, strerror(errno));
    return false;
}

/* Gives control.backup a second name, which replaces any file. */
static bool link_state(struct backup *backup, const char *file)
{
    const char *path = get_path(backup, file);
    return ((unlink(path) == 0 || errno == ENOENT) && link(get_path(backup, STATE), path) == 0) ||
           report_file_error(path);
}

/* Returns the cluster of the directory's file `machine`, or 0. */
static uint64_t read_archived_cluster(struct backup *backup)
{
    HM_LOCAL(hm_buf, file);
    HM_LOCAL(hm_buf, ignored);
    HM_LOCAL(hm_machine_archive, archive);
    const bool is_read =
        hm_text_read_large(get_path(backup, HM_MACHINE_FILE), HM_MACHINE_BYTES_MAX, &file) &&
        hm_machine_archive_read_header(hm_buf_view(&file), &archive, &ignored) == HM_OK;
    return is_read ? archive.header.cluster : 0;
}

/* Keeps the backup of this machine's previous cluster in addition to the current backup. */
static bool move_previous_cluster(struct backup *backup, uint64_t previous)
{
    HM_LOCAL(hm_buf, path);
    hm_buf_printf(&path, "%s-%016llx", backup->directory, (unsigned long long)previous);
    const char *aside = hm_buf_text(&path);
    (void)hm_program_succeeds((const char *const[]){"rm", "-rf", aside, nullptr}, REMOVAL_MS);
    if (rename(backup->directory, aside) != 0 || mkdir(backup->directory, 0700) != 0) {
        return report_file_error(aside);
    }
    const char *state = get_path(backup, NEW_STATE);
    return rename(join_path(backup, aside, NEW_STATE), state) == 0 || errno == ENOENT ||
           report_file_error(state);
}

/* ---- the state ---- */

/* A recreated log has index 0. */
static bool has_names(const struct hm_backup_check *state)
{
    return HM_FIND(state->logs, state->file.log_count, log,
                   hm_name_is(&log->name, "role.names") && log->index > 0);
}

/* Returns the node of hivemind.yaml or, without that file, any member. May return nullptr. */
static const struct local_node *find_main_node(const struct backup *backup)
{
    const struct local_nodes *nodes = &backup->nodes;
    const struct local_node *node = HM_FIND(nodes->items, nodes->count, one, one->has_default_file);
    return node ? node : HM_FIND(nodes->items, nodes->count, one, one->cluster != 0);
}

/* Sets the name and the cluster. `state` stays empty on a machine without role control. */
static bool identify_origin(struct backup *backup, struct hm_backup_check *state)
{
    const char *path = get_path(backup, NEW_STATE);
    const struct local_node *node = find_main_node(backup);
    if (access(path, F_OK) == 0) {
        if (hm_backup_reader_load(path, false, state) != EXIT_OK) {
            return false;
        }
        backup->name = state->file.head.node;
        backup->cluster = state->file.head.cluster;
    } else if (node) {
        backup->name = node->name;
        backup->cluster = node->cluster;
    }
    if (backup->cluster == 0) {
        hm_print_error(
            "backup failed: this machine has not joined a cluster. Run `hivemind doctor`");
        return false;
    }
    /* The name comes from a process that is not root, and becomes part of a shell command. */
    if (!hm_name_is_label(&backup->name)) {
        hm_print_error("backup failed: the node has sent an invalid name, and may be compromised");
        return false;
    }
    return true;
}

static bool replace_state(struct backup *backup, bool keeps_previous)
{
    char weekday_file[sizeof "control-1.backup"];
    const time_t now = time(nullptr);
    struct tm local;
    (void)strftime(weekday_file, sizeof weekday_file, "control-%u.backup",
                   localtime_r(&now, &local));
    if (keeps_previous && !link_state(backup, "control-names.backup")) {
        return false;
    }
    if (rename(get_path(backup, NEW_STATE), get_path(backup, STATE)) != 0) {
        return report_file_error(get_path(backup, STATE));
    }
    return link_state(backup, weekday_file);
}

static bool save_state(struct backup *backup, const struct hm_backup_check *state)
{
    HM_LOCAL(hm_backup_check, previous);
    HM_LOCAL(hm_buf, origin);
    const char *path = get_path(backup, STATE);
    const bool has_previous =
        access(path, F_OK) == 0 && hm_backup_reader_load(path, false, &previous) == EXIT_OK;
    const uint64_t cluster =
        has_previous ? previous.file.head.cluster : read_archived_cluster(backup);
    const bool is_other_cluster = cluster != 0 && cluster != backup->cluster;
    if (is_other_cluster && !move_previous_cluster(backup, cluster)) {
        return false;
    }
    hm_buf_printf(&origin, "%s-%016llx\n", backup->name.text, (unsigned long long)backup->cluster);
    if (!write_file(backup, "origin", hm_buf_view(&origin))) {
        return false;
    }
    /* If the nodes with role names are lost, only the previous backup has the names. */
    const bool loses_names =
        has_previous && !is_other_cluster && has_names(&previous) && !has_names(state);
    return !state->state || replace_state(backup, loses_names);
}

/* ---- keys and secrets ---- */

/* After a key rotation, earlier backups still need the replaced root key. No key is ever deleted,
 * because the operator may have archived further backups. */
static bool retain_replaced_key(struct backup *backup, const char *current)
{
    HM_AUTO(hm_role_secrets_wipe) struct hm_buf replaced = {};
    HM_AUTO(hm_role_secrets_wipe) struct hm_buf keys = {};
    const char *path = get_path(backup, HM_RESTORE_PREVIOUS_ROOT_KEYS);
    if (!hm_text_read(get_path(backup, HM_NODE_ROOT_KEY_FILE), &replaced) ||
        hm_text_is(hm_buf_view(&replaced), current)) {
        return true;
    }
    if (!hm_text_read(path, &keys) && errno != ENOENT) {
        return report_file_error(path);
    }
    if (!strstr(hm_buf_text(&keys), hm_buf_text(&replaced))) {
        hm_buf_append(&keys, replaced.data, replaced.size);
    }
    return write_file(backup, HM_RESTORE_PREVIOUS_ROOT_KEYS, hm_buf_view(&keys));
}

/* /var/lib/hivemind/NAME is the data directory, or a link to it. */
static bool save_root_key(struct backup *backup)
{
    HM_AUTO(hm_role_secrets_wipe) struct hm_buf file = {};
    HM_LOCAL(hm_root_key, key);
    const char *data = join_path(backup, "/var/lib/hivemind", backup->name.text);
    const struct local_node *node =
        HM_FIND(backup->nodes.items, backup->nodes.count, one,
                one->root_key && hm_name_equal(&one->name, &backup->name));
    const bool is_read = node ? hm_text_read(node->root_key, &file)
                              : hm_text_read_in(data, HM_NODE_ROOT_KEY_FILE, &file);
    if (!is_read || hm_root_key_parse(hm_buf_view(&file), &key) != HM_OK) {
        printf("Warning: cannot read %s, so it is not in the backup. A restore needs a copy of the "
               "root key\n",
               node ? node->root_key : join_path(backup, data, HM_NODE_ROOT_KEY_FILE));
        return true;
    }
    char text[HM_ROOT_KEY_TEXT_BYTES];
    hm_root_key_format(&key, text);
    const bool is_saved = retain_replaced_key(backup, text) &&
                          write_file(backup, HM_NODE_ROOT_KEY_FILE, hm_bytes_of_text(text));
    hm_wipe(text, sizeof text);
    return is_saved;
}

static bool save_secrets(const struct backup *backup, const char *file, const char *data,
                         const struct hm_key *key)
{
    struct hm_buf error = {};
    hm_buf_printf(&error, "cannot back up %s: ", file);
    const enum hm_status status = hm_role_secrets_save(file, data, backup->directory, key, &error);
    return hm_succeeded_or_report(status == HM_NOT_FOUND ? HM_OK : status, &error);
}

static bool save_machine(struct backup *backup, const struct hm_key *key)
{
    HM_LOCAL(hm_buf, announcements);
    HM_LOCAL(hm_buf, drains);
    HM_LOCAL(hm_buf, file);
    struct hm_buf error = {};
    const struct local_node *found = find_main_node(backup);
    struct local_node node = found ? *found : (struct local_node){.name = backup->name};
    if (hm_setup_has_nginx_node()) {
        node.roles[node.role_count++] = hm_name_of("nginx");
    }
    if (node.has_default_file) {
        (void)hm_setup_read_data_file(node.data, HM_RESTORE_ANNOUNCEMENTS, &announcements);
        (void)hm_setup_read_data_file(node.data, HM_RESTORE_DRAINS, &drains);
    }
    const struct hm_machine_header header = {.cluster = backup->cluster,
                                             .name = node.name,
                                             .roles = node.roles,
                                             .roles_count = node.role_count};
    const struct hm_machine_payload payload = {.address = node.address,
                                               .announcements = hm_buf_view(&announcements),
                                               .drains = hm_buf_view(&drains)};
    hm_buf_append_text(&error, "cannot back up the configuration: ");
    return hm_succeeded_or_report(hm_machine_collect(&header, payload, key, &file, &error),
                                  &error) &&
           write_file(backup, HM_MACHINE_FILE, hm_buf_view(&file));
}

/* Call after the state was saved, so that the secrets are at least as new as the records. */
static bool save_encrypted_files(struct backup *backup)
{
    HM_AUTO(hm_key_wipe) struct hm_key key = {};
    HM_LOCAL(hm_buf, reason);
    if (hm_key_file_read(HM_SETUP_KEY, &key, &reason) != HM_OK) {
        printf("Warning: the configuration and the secrets of DNS and nginx are not in the backup, "
               "because the cluster key must encrypt them: %s\n",
               hm_buf_text(&reason));
        return true;
    }
    bool is_saved = save_machine(backup, &key);
    is_saved &= save_secrets(backup, HM_NGINX_SECRETS_FILE, HM_NGINX_NODE_DATA, &key);
    HM_EACH(backup->nodes.items, backup->nodes.count, node) {
        if (node->cluster == backup->cluster) {
            is_saved &= save_secrets(backup, HM_DNS_SECRETS_FILE, node->data, &key);
        }
    }
    return is_saved;
}

int hm_node_backup_save(const char *directory)
{
    HM_LOCAL(backup, backup);
    HM_LOCAL(hm_backup_check, state);
    backup.directory = directory;
    find_nodes(&backup.nodes);
    if (!identify_origin(&backup, &state) || !save_state(&backup, &state)) {
        return EXIT_FAILED;
    }
    const bool has_root_key = !state.state || save_root_key(&backup);
    return save_encrypted_files(&backup) && has_root_key ? EXIT_OK : EXIT_FAILED;
}
