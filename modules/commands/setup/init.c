/* `hivemind init` and `hivemind restore`: set up this machine as the first node of a new or a
 * restored cluster. */
#include "core/io/disk/key_file.h"
#include "core/io/os/directory_listing.h"
#include "core/state/authorization/authorization.h"
#include "modules/commands/authorization/join_token.h"
#include "modules/commands/setup/backup/machine_restore.h"
#include "modules/commands/setup/commands.h"
#include "modules/commands/setup/script_runner.h"
#include "modules/commands/setup/setup.h"
#include "modules/lib/installer/plan.h"
#include "modules/lib/problems/problem_query.h"
#include "modules/roles/control/backup_restore/backup_reader.h"
#include "modules/roles/control/backup_restore/control_restore.h"

#include <hivemind/json.h>

#include <libgen.h>
#include <limits.h>
#include <spawn.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>
#include <sys/wait.h>
#include <unistd.h>

#define ANSWER_MS 5000

enum { KEY_ZONE = 0x500, KEY_NAME, KEY_ADDRESS, KEY_DRY_RUN, KEY_RESTORE, KEY_REPLACE, KEY_KEY };

/* `hivemind restore` has all options except the first. */
static const struct argp_option options[] = {
    {"restore", KEY_RESTORE, "BACKUP", 0, "Same as `hivemind restore BACKUP`"},
    {"zone", KEY_ZONE, "ZONE", 0,
     "DNS zone in which services resolve as NAME.ZONE (default: home.arpa); can be repeated"},
    {"roles", HM_OPTION_ROLES, "ROLES", 0,
     "Roles of the node: control,dns,host,http,nginx (default: all; nginx only if it is "
     "installed)"},
    {"name", KEY_NAME, "NAME", 0, "Name of the node (default: the machine's host name)"},
    {"address", KEY_ADDRESS, "IP", 0,
     "Address at which other machines reach this machine (default: the source address of the "
     "default route)"},
    {"http-port", HM_OPTION_HTTP_PORT, "PORT", 0,
     "Port on which nginx serves virtual hosts (default: 80)"},
    {"public-address", HM_OPTION_PUBLIC_ADDRESS, "IP", 0, HM_SETUP_PUBLIC_ADDRESS_HELP},
    {"no-resolver", HM_OPTION_NO_RESOLVER, NULL, 0, HM_SETUP_NO_RESOLVER_HELP},
    {"dry-run", KEY_DRY_RUN, NULL, 0, "Print the files without changing anything"},
    {"replace", KEY_REPLACE, NULL, 0, HM_RESTORE_REPLACE_HELP},
    {"key", KEY_KEY, "KEYFILE|-", 0,
     "File with the cluster key for a restore, or - to be prompted. Backups do not contain the key "
     "(default: " HM_SETUP_KEY ")"},
    HM_MACHINE_RESTORE_OPTIONS,
    {0},
};

struct init {
    struct hm_setup setup;
    const char *zones[HM_SETUP_ZONES_MAX];
    char names[HM_SETUP_ZONES_MAX][HM_DOMAIN_MAX + 1]; /* names of the backup's zones */
    struct hm_backup_check backup;
    char backup_file[PATH_MAX]; /* the storage of setup.backup_directory */
    struct hm_key key;
    struct hm_root_key root_key; /* from the directory of the backup */
    struct hm_machine_restore machine;
    struct hm_name name; /* the storage of setup.name, if the backup determines the name */
    bool is_node_running;
};

static void parse_option(struct hm_invocation *invocation, int key, char *text,
                         struct argp_state *state)
{
    struct init *init = invocation->own;
    switch (key) {
    case KEY_ZONE:
        if (init->setup.zone_count == HM_SETUP_ZONES_MAX) {
            argp_error(state, "--zone can be given at most %d times", HM_SETUP_ZONES_MAX);
        }
        text[hm_option_domain(state, text, "--zone").size] = 0;
        init->zones[init->setup.zone_count++] = text;
        break;
    default:
        hm_setup_parse_option(&init->setup, key, text, state);
    }
}

static void check_init_options(struct hm_invocation *invocation, struct argp_state *state)
{
    if (hm_invocation_option(invocation, KEY_KEY) &&
        !hm_invocation_option(invocation, KEY_RESTORE)) {
        argp_error(state, "--key requires --restore. To use an existing key for a new cluster, "
                          "copy the key to " HM_SETUP_KEY);
    }
    if (hm_invocation_option(invocation, KEY_REPLACE) &&
        !hm_invocation_option(invocation, KEY_RESTORE)) {
        argp_error(state, "--replace requires --restore");
    }
    hm_machine_restore_check_options(invocation, KEY_RESTORE, state);
}

/* ---- a backup ---- */

/* Returns the file or directory to restore; NULL: the command creates a new cluster. */
static const char *get_backup_path(const struct hm_invocation *invocation)
{
    return invocation->command == &hm_command_restore
               ? invocation->words[0]
               : hm_invocation_option(invocation, KEY_RESTORE);
}

/* Prompts for the cluster key. */
static enum hm_status prompt_for_key(struct hm_key *key, struct hm_buf *error)
{
    char text[HM_KEY_TEXT_BYTES + 1];
    enum hm_status status = HM_BAD_ARGUMENT;
    if (hm_prompt_read_secret("cluster key", text, sizeof text)) {
        status = hm_key_parse(hm_bytes_of_text(text), key);
        hm_buf_append_text(error, "invalid cluster key. Enter the contents of " HM_SETUP_KEY);
    }
    hm_wipe(text, sizeof text);
    return status;
}

/* Returns true if the file `machine` requires the key. That key is also accepted for the earlier
 * states in the same directory. */
static bool is_key_of_machine(const struct init *init)
{
    const struct hm_machine_header *header = &init->machine.archive.header;
    return init->machine.has_header &&
           (hm_key_id(&init->key) == header->key || hm_key_second_id(&init->key) == header->key);
}

static int read_key(struct init *init, const char *file, const char *backup)
{
    HM_LOCAL(hm_buf, error);
    uint32_t wanted = init->backup.file.head.key;
    const char *path = file ? file : HM_SETUP_KEY;
    bool prompts = strcmp(path, "-") == 0;
    enum hm_status status =
        prompts ? prompt_for_key(&init->key, &error) : hm_key_file_read(path, &init->key, &error);
    if (status == HM_NOT_FOUND && !file) {
        hm_print_error(
            "cannot restore: " HM_SETUP_KEY
            " does not exist, and backups do not contain the cluster key. Copy that file "
            "from any machine of the cluster and specify it with `--key KEYFILE`. If no "
            "copy is left, see `hivemind help backup-files`");
    } else if (status != HM_OK && error.size) {
        hm_print_error("%s", hm_buf_text(&error));
    } else if (status == HM_OK && wanted && hm_key_id(&init->key) != wanted &&
               !is_key_of_machine(init)) {
        hm_print_error(
            "cannot restore: %s contains cluster key %08x, but the backup %s requires key "
            "%08x. Specify the correct key with `--key KEYFILE`. If the keys were rotated "
            "after the backup, see `hivemind help backup-files`",
            prompts ? "your input" : path, hm_key_id(&init->key), backup, wanted);
        status = HM_DENIED;
    }
    return hm_status_exit_code(status);
}

static void read_backup_zones(struct init *init)
{
    const struct hm_view *view = hm_state_view(init->backup.state);
    struct hm_range range = hm_records_range(&view->records, HM_SCOPE_ZONES);
    struct hm_setup *setup = &init->setup;
    for (size_t i = range.first; i < range.end && setup->zone_count < HM_SETUP_ZONES_MAX; i++) {
        struct hm_bytes zone = view->records.items[i]->key;
        char *name = init->names[setup->zone_count];
        if (zone.size <= HM_DOMAIN_MAX && !hm_view_zone_is_abandoned(view, zone)) {
            memcpy(name, zone.data, zone.size);
            init->zones[setup->zone_count++] = name;
        }
    }
    if (setup->zone_count == HM_SETUP_ZONES_MAX) {
        hm_setup_report_zones(setup);
    }
}

static bool is_known_name(const struct init *init, const struct hm_name *name)
{
    HM_LOCAL(hm_arena, arena);
    struct hm_host_state host;
    const struct hm_state *state = init->backup.state;
    const struct hm_members *members = &hm_state_view(state)->members;
    const struct hm_name nginx = hm_authorization_nginx_of(name);
    return hm_members_find_name(members, name) || hm_members_find_name(members, &nginx) ||
           hm_state_failed_host_config(state, name, &arena, &host);
}

/* Returns the name of the backup's only control node, or NULL. */
static const struct hm_name *find_only_control(const struct init *init)
{
    const struct hm_members *members = &hm_state_view(init->backup.state)->members;
    const struct hm_name *name = NULL;
    size_t count = 0;
    for (size_t i = 0; i < members->count; i++) {
        if (hm_member_has_role(members->items[i], "control")) {
            name = &members->items[i]->name;
            count++;
        }
    }
    return count == 1 && hm_name_is_label(name) ? name : NULL;
}

static bool has_own_settings(const struct init *init)
{
    return init->setup.roles != 0 || init->setup.zone_count > 0;
}

/* Under another name, the machine would serve sites without the restrictions in its files. */
static bool needs_name_option(const struct init *init)
{
    const struct hm_machine_restore *machine = &init->machine;
    return machine->is_open && !init->setup.dry_run && !has_own_settings(init) &&
           !hm_invocation_option(machine->invocation, HM_OPTION_NO_CONFIG) &&
           !hm_name_equal_nocase(&init->name, &machine->archive.header.name);
}

/* A new machine replaces the only control node, whatever its host name. One of several control
 * nodes might only be stopped, so the operator must name that node. Returns the exit code. */
static int choose_name(struct init *init, const struct hm_setup_plan *existing)
{
    const struct hm_name *only_control = find_only_control(init);
    init->name = hm_setup_default_name();
    if (init->setup.name) {
        (void)!hm_name_set(&init->name, init->setup.name, strlen(init->setup.name));
    } else if (access(HM_SETUP_FILE, F_OK) == 0) {
        init->name = existing->name;
    } else if (only_control && !is_known_name(init, &init->name)) {
        fprintf(init->setup.dry_run ? stderr : stdout,
                "  this machine takes the name %s of the backup's only control node\n",
                only_control->text);
        init->name = *only_control;
        init->setup.name = init->name.text;
    } else if (!is_known_name(init, &init->name) && needs_name_option(init)) {
        const char *former = init->machine.archive.header.name.text;
        hm_print_error("cannot choose the node's name: the backup has several control nodes, and "
                       "no node %s. Nothing was changed. To replace node %s and install its "
                       "configuration, add --name %s. To set up a new node without that "
                       "configuration, add --no-config",
                       init->name.text, former, former);
        return EXIT_FAILED;
    }
    return EXIT_OK;
}

/* Finds the roles that the machine with this name had in the backup. */
static void read_backup_roles(struct init *init, const struct hm_setup_plan *existing)
{
    const struct hm_members *members = &hm_state_view(init->backup.state)->members;
    struct hm_token_spec was = {0};
    for (size_t i = 0; i < members->count; i++) {
        hm_token_copy_roles(&was, init->name.text, members->items[i]);
    }
    init->setup.former_roles = was.role_count && was.nginx ? HM_SETUP_NGINX : 0;
    for (uint32_t i = 0; i < was.role_count; i++) {
        unsigned role = hm_setup_role_of(&was.roles[i].name);
        init->setup.former_roles |= role;
        bool is_configured = init->machine.installs ||
                             HM_FIND(existing->settings.roles, existing->settings.role_count, one,
                                     hm_name_equal(one, &was.roles[i].name));
        if (role == 0 && !is_configured) {
            printf(
                "  role %s was not restored because it needs settings. Add them to " HM_SETUP_FILE
                ", then run:\n"
                "    hivemind role add %s\n",
                was.roles[i].name.text, was.roles[i].name.text);
        }
    }
}

/* The old key of a rotation restores an earlier state, but cannot open the file `machine`. */
static int open_machine(struct init *init)
{
    const uint32_t wanted = init->backup.file.head.key;
    const bool has_key_of_state = wanted == 0 || hm_key_id(&init->key) == wanted;
    int code = hm_machine_restore_open(&init->machine, &init->key, has_key_of_state);
    init->setup.has_rotated_keys = !has_key_of_state && init->machine.is_open;
    return code;
}

/* Verifies the backup and the key. */
static int read_backup(struct hm_invocation *invocation)
{
    struct init *init = invocation->own;
    const char *file = get_backup_path(invocation);
    HM_LOCAL(hm_buf, path);
    struct stat about;
    if (stat(file, &about) == 0 && S_ISDIR(about.st_mode)) {
        hm_buf_printf(&path, "%s/" HM_MACHINE_FILE, file);
        bool has_machine = access(hm_buf_text(&path), F_OK) == 0;
        hm_buf_clear(&path);
        hm_buf_printf(&path, "%s/control.backup", file);
        if (has_machine && access(hm_buf_text(&path), F_OK) != 0) {
            hm_print_error("cannot restore the cluster: %s has no control.backup. If it is the "
                           "backup of a machine without role control, first restore the backup of "
                           "a control node. Then run `hivemind join TOKEN --restore DIR` here",
                           file);
            return EXIT_NOT_FOUND;
        }
        file = hm_buf_text(&path);
    }
    snprintf(init->backup_file, sizeof init->backup_file, "%s", file);
    init->setup.backup_directory = dirname(init->backup_file);
    init->setup.backup = &init->backup;
    init->setup.replaces = hm_invocation_option(invocation, KEY_REPLACE) != NULL;
    init->setup.key = &init->key;
    init->setup.backup_key = &init->key;
    init->machine = (struct hm_machine_restore){.invocation = invocation, .setup = &init->setup};
    int code = hm_backup_reader_load(file, true, &init->backup);
    if (code == EXIT_OK && strcmp(file, "-") != 0) {
        code = hm_machine_restore_read(&init->machine, init->backup.file.head.cluster);
    }
    if (code == EXIT_OK) {
        code = read_key(init, hm_invocation_option(invocation, KEY_KEY), file);
    }
    if (code == EXIT_OK) {
        code = open_machine(init);
    }
    if (code == EXIT_OK && hm_restore_find_backup_root_key(file, &init->key, &init->root_key)) {
        init->setup.root_key = &init->root_key;
    }
    return code;
}

/* Completes the setup's request with what the backup knows about this machine. */
static int adopt_backup(struct init *init)
{
    HM_LOCAL(hm_setup_plan, existing);
    (void)hm_setup_read_existing_node(&existing); /* the setup reports an invalid file */
    const int code = choose_name(init, &existing);
    if (code != EXIT_OK) {
        return code;
    }
    hm_machine_restore_decide(&init->machine, &init->name, has_own_settings(init));
    read_backup_roles(init, &existing);
    if (init->setup.zone_count == 0 && access(HM_SETUP_FILE, F_OK) != 0) {
        read_backup_zones(init);
    }
    return EXIT_OK;
}

/* ---- the command ---- */

/* Prints how to add another machine. Creates the first token; if the cluster has tokens already,
 * names the command instead. */
static void offer_token(const char *socket)
{
    const struct hm_message query = HM_MSG(tokens_query);
    struct hm_message reply;
    struct hm_client client;
    struct hm_created_token made;
    const struct hm_options to = {.socket = socket, .timeout_ms = ANSWER_MS};
    if (hm_client_open(&client, &to) != EXIT_OK) {
        return;
    }
    bool has_reply = hm_client_request(&client, &query, 0, HM_MSG_tokens_reply, &reply) == EXIT_OK;
    if (has_reply && reply.tokens_reply.tokens_count > 0) {
        printf("  add a machine:   run `hivemind token create` on a control node, then\n"
               "                   `hivemind join TOKEN` on the new machine\n");
    } else if (has_reply && hm_token_make(&client, &(struct hm_token_spec){0}, &made) == EXIT_OK) {
        if (!made.loopback) {
            printf("  add a machine:   hivemind join %s\n"
                   "                   Run this on the new machine within 24 hours, after "
                   "installing the packages.\n"
                   "                   With sudo, run `sudo hivemind join -`, which prompts for "
                   "the token.\n"
                   "                   For each additional machine, run `hivemind token create` "
                   "here.\n",
                   made.text);
        }
        printf("  back up the key: " HM_SETUP_KEY " (backups do not include it)\n");
        hm_wipe(&made, sizeof made);
    }
    hm_client_close(&client);
}

/* Prints the list of cluster problems: after a restore, a VIP, a role or a service may have no
 * machine. */
static void report_restore(const char *socket)
{
    struct hm_client client;
    const struct hm_options to = {.socket = socket, .timeout_ms = ANSWER_MS};
    if (hm_client_open(&client, &to) != EXIT_OK) {
        return;
    }
    size_t i;
    const json_t *problem;
    json_auto_t *problems = hm_query_cluster_problems(&client.control, ANSWER_MS, false);
    json_array_foreach(problems, i, problem) {
        if (strcmp(hm_json_text_at(problem, "kind"), "dataset_down") == 0) {
            continue; /* restore_rows restores such a dataset, or gives different advice */
        }
        const char *command = hm_json_text_at(problem, "command");
        const char *node = hm_json_text_at(problem, "node");
        printf("  problem:         %s: %s\n", hm_json_text_at(problem, "title"),
               hm_json_text_at(problem, "detail"));
        if (*command) {
            printf("                   on %s: %s\n", *node ? node : "any node", command);
        }
    }
    puts("  check again:     `hivemind doctor`, after the other machines have reconnected");
    hm_client_close(&client);
    offer_token(socket);
}

/* Restores the datasets although a step after the node's start has failed. The script would also
 * enable the daily backup, which must not yet replace the good backup. */
static void restore_only_rows(const struct init *init)
{
    HM_LOCAL(hm_buf, path);
    hm_script_path("backup", &path);
    const char *const argv[] = {hm_buf_text(&path), "datasets", init->setup.backup_directory, NULL};
    pid_t pid;
    fflush(stdout);
    if (posix_spawn(&pid, argv[0], NULL, NULL, (char *const *)argv, environ) == 0) {
        (void)waitpid(pid, NULL, 0);
    }
}

static int restore_machine(struct hm_invocation *invocation)
{
    struct init *init = invocation->own;
    int code = read_backup(invocation);
    if (code != EXIT_OK) {
        return code;
    }
    hm_setup_lock();
    code = adopt_backup(init);
    if (code != EXIT_OK) {
        return code;
    }
    init->setup.is_node_running = &init->is_node_running;
    code = hm_machine_restore_run(&init->machine);
    if (code != EXIT_OK && init->is_node_running) {
        restore_only_rows(init);
    }
    return code;
}

/* Without systemd, the operator starts the node and repeats the command, which imports the rows. */
static int postpone_rows(const struct init *init)
{
    HM_LOCAL(hm_buf, path);
    hm_buf_printf(&path, "%s/store", init->setup.backup_directory);
    HM_LISTING(dumps, opendir(hm_buf_text(&path)));
    for (const struct dirent *entry; dumps && (entry = readdir(dumps));) {
        struct stat about;
        if (fstatat(dirfd(dumps), entry->d_name, &about, 0) == 0 && S_ISREG(about.st_mode)) {
            fflush(stdout);
            hm_print_error("the datasets are not restored yet. Start the node, then run:\n  %s",
                           init->setup.resume_command);
            return hm_status_exit_code(HM_UNREACHABLE);
        }
    }
    return EXIT_OK;
}

static int run_init(struct hm_invocation *invocation)
{
    struct init *init = invocation->own;
    HM_LOCAL(hm_buf, again);
    hm_invocation_format(invocation, NULL, &again);
    init->setup.command = "hivemind init";
    init->setup.resume_command = (char *)hm_buf_text(&again);
    init->setup.zones = init->zones;
    init->setup.name = hm_invocation_option(invocation, KEY_NAME);
    init->setup.advertise = hm_invocation_option(invocation, KEY_ADDRESS);
    init->setup.dry_run = hm_invocation_option(invocation, KEY_DRY_RUN) != NULL;
    init->setup.print_more = get_backup_path(invocation) ? report_restore : offer_token;
    if (!get_backup_path(invocation)) {
        hm_setup_lock();
        return hm_setup_run(&init->setup);
    }
    int code = restore_machine(invocation);
    hm_machine_restore_fini(&init->machine);
    hm_backup_check_fini(&init->backup);
    hm_key_wipe(&init->key);
    hm_root_key_fini(&init->root_key);
    if (code != EXIT_OK || init->setup.dry_run) {
        return code;
    }
    const char *words[HM_COMMAND_ARGUMENTS_MAX] = {get_backup_path(invocation)};
    return init->is_node_running ? hm_become_script("backup", "restore", words)
                                 : postpone_rows(init);
}

const struct hm_command hm_command_init = {
    .name = "init",
    .help = "set up this machine as the first node of a cluster",
    .doc = "Set up this machine as the first node of a new cluster. The command writes the "
           "configuration and the cluster key, starts the node and nginx, configures the local "
           "resolver to forward the zone to the node, and waits until all of them respond.\vThe "
           "command is idempotent: if it is interrupted, run it again. It never overwrites files "
           "that you have edited.",
    .is_local = true,
    .options = options,
    .context_bytes = sizeof(struct init),
    .option = parse_option,
    .check = check_init_options,
    .run = run_init,
};

const struct hm_command hm_command_restore = {
    .name = "restore",
    .words = "BACKUP",
    .help = "restore a cluster that has lost all control nodes",
    .doc =
        "Restore a cluster that has lost all of its control nodes. BACKUP is a directory written "
        "by the daily backup or by `hivemind backup`, or a file written by `hivemind control "
        "backup`. On a new machine, the command installs the configuration of the backup, and "
        "then sets up the machine as `hivemind init` does. It never overwrites a file.\vThe "
        "backup's "
        "files are also unpacked into " HM_MACHINE_RESTORED ". With --roles or --zone, the command "
        "installs none of them. If the backup has only one control node and does not know this "
        "machine's host name, the machine takes the name of that node. --dry-run verifies the "
        "cluster key, and lists the files. If the command is interrupted, run it again to finish "
        "the restore.",
    .is_local = true,
    .example = "/var/backups/hivemind",
    .options = options + 1,
    .context_bytes = sizeof(struct init),
    .option = parse_option,
    .run = run_init,
};
