/* `hivemind reload`: makes nginx and the node of this machine match the configuration files. */
#include "core/plugin_host/loading/installation.h"
#include "core/plugin_host/loading/node_paths.h"
#include "modules/commands/services/commands.h"
#include "modules/commands/services/config_reload.h"
#include "modules/commands/services/propagation_output.h"
#include "modules/lib/client/config_trust.h"
#include "modules/lib/client/restart_advice.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

enum { KEY_IF_BLOCKS = 0x200 };

static const struct argp_option options[] = {
    {"config", 'c', "FILE", 0,
     "Configuration file of the node (default: the file of the node at --socket, or " HM_SETUP_FILE
     ")"},
    {"if-blocks", KEY_IF_BLOCKS, 0, OPTION_HIDDEN,
     "Do nothing on a machine without nginx blocks, and print only changes and failures (used "
     "after the start of a node)"},
    {0},
};

static const char *const result_names[] = {
    [HM_BLOCK_UNCHANGED] = "unchanged", [HM_BLOCK_WRITTEN] = "written",
    [HM_BLOCK_DELETED] = "deleted",     [HM_BLOCK_WAITING] = "waiting",
    [HM_BLOCK_FAILED] = "failed",
};

/* ---- the node and its file ---- */

static bool runs_with_file(const struct hm_control_client *node, const char *file)
{
    char own[PATH_MAX];
    HM_AUTO_FREE char *wanted = realpath(file, nullptr);
    HM_AUTO_FREE char *found =
        hm_node_find_config_file(node, own) ? realpath(own, nullptr) : nullptr;
    return wanted && found && strcmp(wanted, found) == 0;
}

static bool try_socket(struct hm_client *client, const char *socket, const char *file)
{
    if (hm_control_connect(socket, &client->control, nullptr) != HM_OK) {
        return false;
    }
    (void)snprintf(client->socket, sizeof client->socket, "%s", socket);
    if (hm_control_listener_pid(&client->control) == 0 || runs_with_file(&client->control, file)) {
        return true;
    }
    hm_control_close(&client->control);
    return false;
}

/* Also tries the other nodes of the machine, because the file may have changed the node's name. */
static bool connect_to_node_of(struct hm_client *client, const char *file)
{
    HM_LOCAL(hm_buf, socket);
    hm_node_paths_find_control(file, &socket);
    if (try_socket(client, hm_buf_text(&socket), file)) {
        return true;
    }
    HM_AUTO(globfree) glob_t sockets = hm_control_list();
    HM_EACH(sockets.gl_pathv, sockets.gl_pathc, other) {
        if (try_socket(client, *other, file)) {
            if (hm_control_listener_pid(&client->control) > 0) {
                return true;
            }
            hm_control_close(&client->control);
        }
    }
    return false;
}

static int read_file_option(const char *option, char out[PATH_MAX])
{
    if (option[0] == '/') {
        (void)snprintf(out, PATH_MAX, "%s", option);
    } else if (!realpath(option, out)) {
        hm_print_error("cannot read %s: %s", option, strerror(errno));
        return EXIT_USAGE;
    }
    if (!hm_utf8_is_plain(hm_bytes_of_text(out))) {
        hm_print_error("invalid -c: the path has a control character, or is not UTF-8");
        return EXIT_USAGE;
    }
    return EXIT_OK;
}

/* Sets `is_running` if `invocation->client` is connected. */
static int find_node(struct hm_invocation *invocation, char file[PATH_MAX], bool *is_running)
{
    struct hm_client *client = &invocation->client;
    const char *option = hm_invocation_option(invocation, 'c');
    const char *variable = getenv("HIVEMIND_SOCKET");
    const bool names_socket = invocation->options.socket || (!option && variable && *variable);
    int code = read_file_option(option ? option : HM_SETUP_FILE, file);
    if (code != EXIT_OK) {
        return code;
    }
    if (!names_socket) {
        client->timeout_ms = invocation->options.timeout_ms;
        *is_running = connect_to_node_of(client, file);
        return EXIT_OK;
    }
    code = hm_client_open(client, &invocation->options);
    *is_running = code == EXIT_OK;
    if (*is_running && !option && !hm_node_find_config_file(&client->control, file)) {
        hm_print_error("the node at %s has no configuration file. Name the socket of a node that "
                       "`hivemind run` has started",
                       client->socket);
        return EXIT_USAGE;
    }
    return code;
}

/* ---- output ---- */

static json_t *describe_outcome(const struct hm_block_outcome *outcome)
{
    const struct hm_conf_origin *origin = outcome->entry ? &outcome->entry->node->origin : nullptr;
    const struct hm_buf *message = &outcome->message;
    json_t *json = json_pack("{s:s, s:i, s:s}", "service", outcome->service.text, "port",
                             outcome->port, "result", result_names[outcome->result]);
    json_object_set_new(json, "file",
                        origin ? hm_json_text(hm_bytes_of_text(origin->file)) : json_null());
    json_object_set_new(json, "line", origin ? json_integer(origin->line) : json_null());
    json_object_set_new(json, "message",
                        message->size ? hm_json_text(hm_buf_view(message)) : json_null());
    return json;
}

static void print_json(struct hm_config_reload *reload, bool has_reloaded_node)
{
    json_t *blocks = json_array();
    HM_EACH(reload->sync.outcomes, reload->sync.outcome_count, outcome) {
        json_array_append_new(blocks, describe_outcome(outcome));
    }
    hm_json_print(json_pack("{s:s, s:b, s:b, s:b, s:o}", "file", reload->file, "node_reloaded",
                            has_reloaded_node, "nginx_reloaded", reload->sync.has_reloaded_nginx,
                            "needs_restart", reload->restart_keys.size > 0, "blocks", blocks));
}

static void print_changes(const struct hm_config_reload *reload)
{
    HM_EACH(reload->sync.outcomes, reload->sync.outcome_count, outcome) {
        if (outcome->result == HM_BLOCK_WRITTEN || outcome->result == HM_BLOCK_DELETED) {
            printf("%s %u: nginx block %s\n", outcome->service.text, outcome->port,
                   result_names[outcome->result]);
        }
    }
}

static void warn_closed_targets(const struct hm_config_reload *reload)
{
    HM_EACH(reload->sync.outcomes, reload->sync.outcome_count, outcome) {
        if (outcome->result == HM_BLOCK_WRITTEN &&
            !hm_addr_is_none(&outcome->entry->block.target)) {
            hm_warn_closed_port(&outcome->service, &outcome->entry->block.target);
        }
    }
}

/* ---- the command ---- */

static int apply_files(struct hm_invocation *invocation, struct hm_config_reload *reload)
{
    const bool is_quiet = hm_invocation_option(invocation, KEY_IF_BLOCKS) != nullptr;
    int code = hm_config_reload_read(reload);
    if (code == EXIT_OK) {
        code = hm_config_reload_consult_node(reload);
    }
    if (code != EXIT_OK) {
        return code;
    }
    hm_config_reload_write_blocks(reload);
    code = hm_config_reload_signal_node(reload);
    const bool has_reloaded_node = reload->node && code == EXIT_OK;
    if (code == EXIT_OK) {
        hm_config_reload_release_blocks(reload);
    }
    if (invocation->options.json) {
        print_json(reload, has_reloaded_node);
    } else {
        print_changes(reload);
    }
    if (!invocation->options.json && !is_quiet && code == EXIT_OK) {
        printf("%s: %s\n", reload->file,
               reload->node ? "reloaded"
                            : "the node is not running, and reads the file at its start");
    }
    if (hm_config_reload_report(reload, nullptr) != EXIT_OK) {
        code = EXIT_FAILED;
    }
    warn_closed_targets(reload);
    if (reload->restart_keys.size) {
        hm_print_restart_keys(reload->file, hm_buf_text(&reload->restart_keys));
        code = EXIT_FAILED;
    }
    return code;
}

static int run_reload(struct hm_invocation *invocation)
{
    if (geteuid() != 0) {
        hm_print_error("only root can reload the node and configure nginx. Repeat the command with "
                       "sudo");
        return EXIT_FAILED;
    }
    char file[PATH_MAX];
    bool is_running = false;
    HM_LOCAL(hm_config_reload, reload);
    int code = find_node(invocation, file, &is_running);
    if (code == EXIT_OK &&
        (!hm_invocation_option(invocation, KEY_IF_BLOCKS) || hm_config_concerns_blocks(file))) {
        code = hm_config_reload_begin(&reload, file, is_running ? &invocation->client : nullptr);
        if (code == EXIT_OK) {
            code = apply_files(invocation, &reload);
        }
    }
    if (is_running) {
        hm_client_close(&invocation->client);
    }
    return code;
}

const struct hm_command hm_command_reload = {
    .name = "reload",
    .help = "apply the configuration",
    .doc = "Apply the configuration files of this machine (root only). Write the nginx `server` "
           "blocks of the services with `files` or `to`, reload the node, and delete the blocks of "
           "removed services. nginx is reloaded only if a block changes.\vThe exit code is 2 if "
           "the configuration has an error; nothing is changed then. It is 1 if a change requires "
           "a restart of the node, or if a block cannot be written or deleted. That service keeps "
           "its previous block, and all other changes are applied. A missing directory or socket "
           "causes only a warning, unless it would stop a service that works. If a working "
           "service would move to a port that does not work, the node is not reloaded.",
    .connects_late = true,
    .options = options,
    .run = run_reload,
};
