/* `hivemind leave`: removes a node from the cluster, and stops it. */
#include "modules/commands/setup/leave.h"
#include "core/io/machine/program.h"
#include "core/io/machine/systemd.h"
#include "core/plugin_host/command_line/admin_hooks.h"
#include "core/plugin_host/command_line/cli.h"
#include "modules/commands/setup/script_runner.h"
#include "modules/lib/installer/service_readiness.h"

#include <errno.h>
#include <poll.h>
#include <signal.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

/* Added to the timeout: the node waits for the commit of its removal. */
#define COMMIT_MS 10000

#define RESOLVER_MS 60000 /* includes the restart of the resolver */

/* Stops this machine's resolver from forwarding the cluster's zones to the node. Otherwise every
 * lookup of such a name would time out. */
static void stop_forwarding(bool prints)
{
    HM_LOCAL(hm_buf, path);
    HM_LOCAL(hm_program_result, result);
    hm_script_path("resolver", &path);
    const char *const argv[] = {hm_buf_text(&path), "aside", NULL};
    if (hm_program_run(argv, RESOLVER_MS, &result) == HM_OK && prints) {
        printf("%.*s", HM_TEXT(result.output));
    }
}

/* Names the units that are still enabled, and the commands that disable them. */
static void warn_unit_enabled(void)
{
    struct hm_unit unit;
    hm_unit_query(HM_SETUP_UNIT, &unit);
    if (unit.enabled) {
        printf("  The node will rejoin at the next boot. To prevent that, run:\n"
               "    systemctl disable hivemind\n");
    }
    hm_unit_query(HM_SETUP_TIMER, &unit);
    if (unit.enabled) {
        printf("  The daily backup is still enabled on this machine. To disable it, run:\n"
               "    systemctl disable --now " HM_SETUP_TIMER "\n");
    }
}

/* Warns that the nginx node is still a member, so that DNS still directs clients to it. */
static void warn_nginx_member(void)
{
    HM_LOCAL(hm_buf, why);
    enum hm_status status = hm_setup_query_any_nginx(&why);
    if (status != HM_UNREACHABLE && status != HM_REMOVED && status != HM_DENIED) {
        struct hm_nginx_files files = hm_nginx_locate_files();
        HM_LOCAL(hm_buf, removal);
        if (access(files.node, F_OK) == 0) {
            hm_buf_printf(&removal,
                          "rm -f %s %s %s  # deletes the nginx configuration of Hivemind, "
                          "including your edits",
                          files.node, files.sites, files.blocks);
        } else {
            hm_buf_append_text(
                &removal, "# first remove the `hivemind { }` block from the nginx configuration");
        }
        hm_print_error("warning: nginx on this machine is still a member and still receives client "
                       "traffic. To remove it, run:\n"
                       "  %s\n"
                       "  nginx -s reload",
                       hm_buf_text(&removal));
    }
}

/* systemd holds the node's DNS sockets until the unit has stopped. Before that, `hivemind join`
 * would find the node running or port 53 in use. */
void hm_client_await_end(const struct hm_client *client)
{
    struct hm_unit unit;
    (void)poll(&(struct pollfd){.fd = client->control.fd, .events = POLLIN}, 1, 2 * COMMIT_MS);
    do {
        hm_unit_query(HM_SETUP_UNIT, &unit);
    } while (strcmp(unit.active, "deactivating") == 0 ||
             (unit.pid && kill(unit.pid, 0) < 0 && errno == ESRCH));
}

/* Returns this node's entry among the members with a role, pointing into `reply`. Returns NULL
 * if this node lacks the role. */
static const struct hm_member_view *find_local_entry(struct hm_client *client, const char *role,
                                                     int *code, struct hm_message *reply)
{
    const struct hm_message query = HM_MSG(members_query, .role = hm_name_of(role));
    *code = hm_client_request(client, &query, 0, HM_MSG_members_reply, reply);
    return *code == EXIT_OK ? hm_client_find_self(&reply->members_reply) : NULL;
}

/* Runs a module's hook if the node has the module's role. Returns the exit code. */
static int run_hook(struct hm_client *client, const struct hm_admin_module *module,
                    struct hm_message *reply)
{
    int code = EXIT_OK;
    bool may_have_hook = !module->hooks || module->hooks->before_leave;
    if (!may_have_hook || !find_local_entry(client, module->name.text, &code, reply)) {
        return code;
    }
    if (!module->hooks) {
        hm_print_error(
            "cannot leave, because role %s may have data that only this node stores: %.*s",
            module->name.text, HM_TEXT(module->error));
        return EXIT_FAILED;
    }
    struct hm_admin_call call = {.role = module->name,
                                 .has_role = true,
                                 .client = &client->control,
                                 .stays_local = true,
                                 .timeout_ms = client->timeout_ms};
    code = hm_admin_call_report(&call, module->hooks->before_leave, stderr);
    if (call.has_problem) {
        *reply = HM_MSG(answer, .status = HM_NOT_READY);
    }
    return code;
}

int hm_client_leave(struct hm_client *client, struct hm_message *reply)
{
    int code;
    /* The last control node cannot leave, so its roles must not give up their data. */
    bool stays = find_local_entry(client, "control", &code, reply) &&
                 reply->members_reply.members_count == 1;
    HM_AUTO(hm_admin_modules_fini) struct hm_admin_modules modules = hm_admin_modules_load();
    for (size_t i = 0; i < modules.count && code == EXIT_OK && !stays; i++) {
        code = run_hook(client, &modules.items[i], reply);
    }
    if (code != EXIT_OK) {
        return code;
    }
    return hm_client_answer(client, &HM_MSG(leave), COMMIT_MS, HM_MSG_answer, reply);
}

static int run_leave(struct hm_invocation *invocation)
{
    /* With --socket the caller means exactly one node. */
    bool is_nginx = hm_control_is_of_nginx(&invocation->client.control);
    bool is_whole_machine = !invocation->options.socket && !is_nginx;
    bool is_only_node = !invocation->options.socket && is_nginx && access(HM_SETUP_FILE, F_OK) != 0;
    struct hm_message reply;
    int code = hm_client_leave(&invocation->client, &reply);
    if (code == EXIT_OK && invocation->options.json) {
        hm_json_print_index(reply.answer.index);
    } else if (code == EXIT_OK) {
        printf("left the cluster, committed (log index %llu)\n",
               (unsigned long long)reply.answer.index);
        (void)fflush(stdout);
    }
    if (code == EXIT_OK && is_nginx) {
        hm_print_error(
            "nginx will rejoin at its next reload unless you remove the `hivemind { }` block");
    } else if (code == EXIT_OK) {
        hm_client_await_end(&invocation->client);
    }
    if (code == EXIT_OK && (is_whole_machine || is_only_node)) {
        stop_forwarding(!invocation->options.json);
    }
    if (code == EXIT_OK && is_whole_machine && !invocation->options.json) {
        warn_unit_enabled();
        (void)fflush(stdout);
        warn_nginx_member();
    }
    return code;
}

const struct hm_command hm_command_leave = {
    .name = "leave",
    .help = "leave the cluster and stop the node",
    .doc = "Remove this node from the cluster and stop it.\vTo stop a node temporarily, stop its "
           "systemd service or send SIGTERM instead.",
    .run = run_leave,
};
