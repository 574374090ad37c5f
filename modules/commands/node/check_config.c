/* `hivemind check-config`: reports all errors of a configuration. */
#include "core/io/disk/token_file.h"
#include "core/io/machine/systemd.h"
#include "core/io/os/systemd_notify.h"
#include "core/io/os/text_file.h"
#include "core/node/node.h"
#include "core/plugin_host/command_line/cli.h"
#include "core/plugin_host/loading/installation.h"
#include "core/plugin_host/loading/node_conflicts.h"
#include "core/plugin_host/loading/node_paths.h"
#include "core/plugin_host/loading/settings_reader.h"
#include "modules/commands/node/commands.h"
#include "modules/lib/client/restart_advice.h"

#include <errno.h>
#include <limits.h>
#include <pwd.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#define ANSWER_MS 5000

/* Lets the modules check their sections, by creating a node that is never started. */
static bool modules_accept(const char *file, const struct hm_settings *settings,
                           struct hm_buf *error)
{
    struct hm_node_config config = {
        .name = hm_name_of("check"),
        .modules = settings->modules,
        .sections = settings->sections,
        .root = settings->root,
        .module_count = settings->module_count,
    };
    HM_EACH(settings->roles, settings->role_count, role) {
        /* Skips the roles of modules in settings->unloaded. */
        if (HM_FIND(settings->modules, settings->module_count, module,
                    hm_name_is(role, (*module)->name))) {
            config.roles[config.role_count++] = *role;
        }
    }
    hm_buf_printf(error, "%s: ", file);
    struct hm_node *node = hm_node_new(&config, error);
    bool accepted = node != NULL;
    hm_buf_append_text(error, "\n");
    hm_node_free(node);
    return accepted;
}

static void warn_unloaded_plugins(const struct hm_settings *settings)
{
    struct hm_bytes rest = hm_buf_view(&settings->unloaded);
    for (struct hm_bytes line; hm_text_line(&rest, &line);) {
        fprintf(stderr,
                "warning: %.*s, so its settings were not checked. If you trust it, rerun with "
                "--modules\n",
                HM_TEXT(line));
    }
}

/* Warns about ignored API paths. They are not errors, because the node starts without them. */
static void warn_ignored_paths(const char *file, const struct hm_loader *loader)
{
    HM_LOCAL(hm_buf, complaints);
    HM_AUTO(hm_module_names_fini) struct hm_module_names names = hm_loader_names(loader);
    HM_EACH(names.items, names.count, name) {
        hm_loader_http_paths(loader, *name, &complaints);
    }
    if (complaints.size) {
        fprintf(stderr, "%s: warning: role http ignores some API paths: %s\n", file,
                hm_buf_text(&complaints));
    }
}

/* Returns false if hm_node_paths_check_name rejects the node's name. Errors in determining the
 * node's paths are ignored here. */
static bool keeps_name(const char *file, const struct hm_settings *settings, struct hm_buf *error)
{
    HM_AUTO(hm_node_paths_fini) struct hm_node_location location = {0};
    HM_LOCAL(hm_buf, unknown);
    hm_buf_clear(error);
    bool keeps = hm_node_paths_find(settings, &location, &unknown) != HM_OK ||
                 hm_node_paths_check_name(file, settings, &location, error) == HM_OK;
    hm_buf_append_text(error, "\n");
    return keeps;
}

/* True if a systemd unit runs this file, as it does for all files in /etc/hivemind. */
static bool is_run_by_unit(const char *file)
{
    char path[PATH_MAX];
    return hm_systemd_runs() && realpath(file, path) &&
           strncmp(path, HM_SETUP_DIRECTORY "/", strlen(HM_SETUP_DIRECTORY "/")) == 0;
}

/* Returns the user that runs the node; NULL: the user who starts the node. */
static const char *find_node_user(const char *file, const struct hm_settings *settings)
{
    const char *configured = hm_conf_text(settings->root, "user");
    if (configured) {
        return configured;
    }
    if (is_run_by_unit(file)) {
        return HM_SETUP_USER;
    }
    return NULL;
}

/* Returns false if the node's user cannot read the secrets, which the node reads after dropping
 * root privileges. */
static bool can_read_secrets(const char *file, const struct hm_settings *settings,
                             struct hm_buf *error)
{
    bool has_unit = is_run_by_unit(file);
    const char *name = find_node_user(file, settings);
    const struct passwd *user = name && geteuid() == 0 ? getpwnam(name) : NULL;
    const char *paths[HM_SETTINGS_SECRETS_MAX + 1];
    struct stat about;
    size_t count = hm_settings_list_secrets(settings, paths);
    /* Check the configuration file only if it has a unit, which Ansible's temporary copies lack. */
    paths[count++] = has_unit ? file : NULL;
    hm_buf_clear(error);
    for (size_t i = 0; i < count && user && user->pw_uid; i++) {
        if (paths[i] && stat(paths[i], &about) == 0 && about.st_uid != user->pw_uid &&
            (about.st_mode & 0077) == 0) {
            hm_buf_printf(error, "the node runs as user %s, who cannot read %s: chown %s %s\n",
                          name, paths[i], name, paths[i]);
        }
    }
    return error->size == 0;
}

/* Returns true if the node's data directory has no identity yet. False: the node has run here, or
 * this user cannot read the directory. */
static bool is_first_start(const struct hm_settings *settings)
{
    HM_AUTO(hm_node_paths_fini) struct hm_node_location location = {0};
    HM_LOCAL(hm_buf, ignored);
    return hm_node_paths_find(settings, &location, &ignored) == HM_OK &&
           !hm_text_read_in(hm_buf_text(&location.data), HM_NODE_IDENTITY_FILE, &ignored) &&
           errno == ENOENT;
}

/* Reads `token_file` if the node needs it to start, which is only at its first start (read_token
 * in run.c). On failure, replaces the content of `error`. */
static enum hm_status check_token(const struct hm_settings *settings, const struct hm_key *key,
                                  struct hm_buf *error)
{
    const char *path = hm_conf_text(settings->root, "token_file");
    const struct hm_roots roots = hm_roots_of(key);
    struct hm_token token;
    HM_LOCAL(hm_buf, why);
    if (!path || !is_first_start(settings)) {
        return HM_OK;
    }
    enum hm_status status = hm_token_file_read(path, &roots, &token, &why);
    hm_token_wipe(&token);
    if (status != HM_OK) {
        hm_buf_clear(error);
        hm_buf_append_text(error, hm_buf_text(&why));
    }
    return status;
}

/* Reads the key files and the token file as a starting node does. */
static bool are_credentials_valid(const char *file, const struct hm_settings *settings,
                                  struct hm_buf *error)
{
    const char *path = hm_conf_text(settings->root, "key_file");
    const char *name = find_node_user(file, settings);
    const struct passwd *user = name ? getpwnam(name) : NULL;
    struct hm_key key;
    hm_buf_clear(error);
    if (user && user->pw_uid != geteuid() && access(path, R_OK) != 0 && errno == EACCES) {
        fprintf(stderr, "%s: key file %s was not checked: run this command as root or as %s\n",
                file, path, name);
        return true;
    }
    enum hm_status status = hm_settings_read_key(settings, &key, error);
    if (status == HM_OK) {
        HM_LOCAL(hm_root_key, root);
        status = hm_settings_read_root_key(settings, &key, &root, error);
    }
    if (status == HM_OK) {
        status = check_token(settings, &key, error);
    }
    hm_key_wipe(&key);
    if (status == HM_OK && error->size) {
        fprintf(stderr, "%s: warning: %s\n", file, hm_buf_text(error));
    }
    hm_buf_append_text(error, "\n");
    return status == HM_OK;
}

static bool has_conflicts(const char *file, const struct hm_settings *settings,
                          struct hm_buf *error)
{
    HM_AUTO(hm_node_paths_fini) struct hm_node_location location = {0};
    HM_LOCAL(hm_buf, ignored);
    hm_buf_clear(error);
    return hm_node_paths_find(settings, &location, &ignored) == HM_OK &&
           hm_node_conflicts_find(file, settings, &location, error);
}

/* Checks what only a start needs. A reload neither reads the key nor binds a port, so for a reload
 * the errors are only warnings. */
static bool can_start(const char *file, const struct hm_settings *settings, bool is_reload,
                      struct hm_buf *error)
{
    bool starts =
        are_credentials_valid(file, settings, error) && !has_conflicts(file, settings, error);
    if (!starts && is_reload) {
        fprintf(stderr, "warning: the next start will fail: %s", hm_buf_text(error));
    }
    return starts || is_reload;
}

/* ---- the node that runs with the file ---- */

enum hm_status hm_query_restarts(const char *socket, const char *file, struct hm_buf *keys)
{
    struct hm_message query = HM_MSG(settings_query, .file = hm_bytes_of_text(file));
    struct hm_message reply;
    HM_LOCAL(hm_arena, arena);
    if (!hm_control_query(socket, &query, ANSWER_MS, HM_MSG_answer, &arena, &reply)) {
        return HM_NOT_FOUND;
    }
    hm_buf_append(keys, reply.answer.reason.data, reply.answer.reason.size);
    return (enum hm_status)reply.answer.status;
}

/* Prints the changes that require a restart, and returns the exit code. Falls back to querying all
 * local nodes, because the file may have changed the node's name. */
static int print_restarts(const char *file, const struct hm_settings *settings, bool is_reload)
{
    HM_AUTO(globfree) glob_t found = hm_control_list();
    HM_AUTO(hm_node_paths_fini) struct hm_node_location location = {0};
    HM_LOCAL(hm_buf, keys);
    char path[PATH_MAX];
    enum hm_status status =
        realpath(file, path) && hm_node_paths_find(settings, &location, &keys) == HM_OK
            ? hm_query_restarts((const char *)location.control.data, path, &keys)
            : HM_NOT_FOUND;
    for (size_t i = 0; i < found.gl_pathc && status != HM_OK && status != HM_BAD_CONFIG; i++) {
        hm_buf_clear(&keys);
        status = hm_query_restarts(found.gl_pathv[i], path, &keys);
    }
    if (status == HM_BAD_CONFIG) {
        hm_print_error("the node cannot load the file and keeps its previous configuration: %s",
                       hm_buf_text(&keys));
        return EXIT_FAILED;
    }
    bool needs_restart = status == HM_OK && keys.size > 0;
    if (needs_restart) {
        hm_print_restart_keys(file, hm_buf_text(&keys));
    }
    return needs_restart && is_reload ? EXIT_FAILED : EXIT_OK;
}

/* ---- the command ---- */

enum { KEY_MODULES = 0x400, KEY_RELOAD, KEY_BEFORE_RELOAD };

static const struct argp_option options[] = {
    {"modules", KEY_MODULES, NULL, 0,
     "Also load and check the third-party plugins that FILE refers to: the modules under "
     "`modules`, and DNS filters. This runs their code"},
    {"reload", KEY_RELOAD, "PID", 0,
     "If FILE is valid, reload the node with this process ID. Fails if a change requires a "
     "restart. Unlike `hivemind reload`, this writes no nginx block"},
    {"before-reload", KEY_BEFORE_RELOAD, NULL, OPTION_HIDDEN,
     "Only warn of errors that affect no reload, and do not query the node (used by the unit)"},
    {0},
};

struct check_config {
    pid_t reload; /* process to reload after the check; 0: only check */
};

static void parse_option(struct hm_invocation *invocation, int key, char *text,
                         struct argp_state *state)
{
    struct check_config *own = invocation->own;
    if (key == KEY_RELOAD) {
        own->reload = (pid_t)hm_option_number(state, text, "--reload", 1, INT_MAX);
    }
}

/* Returns the exit code for a file without errors. */
static int compare_with_node(const char *file, const struct hm_settings *settings, pid_t reload)
{
    if (reload && kill(reload, SIGHUP) != 0) {
        hm_print_error("cannot reload the node with process ID %d: %s", reload, strerror(errno));
        return EXIT_FAILED;
    }
    return print_restarts(file, settings, reload != 0);
}

/* Puts the first error into the unit's status, which is all that systemd shows of a failed
 * reload. */
static void notify_systemd(const struct hm_buf *error)
{
    HM_LOCAL(hm_buf, state);
    struct hm_bytes rest = hm_buf_view(error);
    struct hm_bytes line = {0};
    (void)hm_text_line(&rest, &line);
    hm_buf_printf(&state, "STATUS=configuration unchanged: %.*s", HM_TEXT(line));
    hm_systemd_notify(hm_buf_text(&state));
}

static int run_check_config(struct hm_invocation *invocation)
{
    const struct check_config *own = invocation->own;
    const char *file = invocation->words[0] ? invocation->words[0] : HM_SETUP_FILE;
    HM_AUTO(hm_loader_fini)
    struct hm_loader loader = {.ignores_configured_paths =
                                   !hm_invocation_option(invocation, KEY_MODULES)};
    HM_LOCAL(hm_settings, settings);
    HM_LOCAL(hm_buf, error);
    const bool precedes_reload = hm_invocation_option(invocation, KEY_BEFORE_RELOAD) != NULL;
    if (hm_settings_read(file, &loader, &settings, &error) == HM_OK &&
        modules_accept(file, &settings, &error) && can_read_secrets(file, &settings, &error) &&
        keeps_name(file, &settings, &error) &&
        can_start(file, &settings, own->reload != 0 || precedes_reload, &error)) {
        printf("%s: ok\n", file);
        warn_unloaded_plugins(&settings);
        warn_ignored_paths(file, &loader);
        return precedes_reload ? EXIT_OK : compare_with_node(file, &settings, own->reload);
    }
    fwrite(error.data, 1, error.size, stderr);
    notify_systemd(&error);
    return EXIT_USAGE;
}

const struct hm_command hm_command_check_config = {
    .name = "check-config",
    .words = "[FILE]",
    .help = "check a configuration for errors",
    .doc = "Check a configuration file (default: " HM_SETUP_FILE
           ") and list all errors with file, line and column. Also check the key file and, before "
           "the node's first start, the token file. If other configuration files in the same "
           "directory belong to running nodes, report conflicts with their data directories, "
           "sockets and ports. If a running node uses FILE, also list the changes that require a "
           "restart.\vThe exit code is 0 if there are no errors. The files conf.d/*.yaml in the "
           "directory of FILE are part of the configuration.",
    .is_local = true,
    .options = options,
    .example = "/etc/hivemind/node.yaml",
    .context_bytes = sizeof(struct check_config),
    .option = parse_option,
    .run = run_check_config,
};
