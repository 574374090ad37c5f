/* Removes a machine from its cluster, before it joins another cluster. */
#include "core/io/machine/systemd.h"
#include "core/io/os/interface_addresses.h"
#include "core/io/os/text_file.h"
#include "core/node/control/restore.h"
#include "core/plugin_host/command_line/admin_hooks.h"
#include "core/plugin_host/command_line/cli.h"
#include "modules/commands/setup/leave.h"
#include "modules/commands/setup/setup.h"
#include "modules/commands/setup/steps.h"
#include "modules/lib/installer/node_keys.h"
#include "modules/lib/installer/service_readiness.h"

#include <stdio.h>
#include <unistd.h>

#define QUERY_MS 5000
#define DATA     "/var/lib/hivemind"
#define DRAINED  "host-drained" /* in a data directory, beside the announcements */

/* ---- leaving ---- */

static bool open_live(const char *path, struct hm_client *client)
{
    *client = (struct hm_client){.timeout_ms = QUERY_MS};
    return hm_control_connect(path, &client->control, NULL) == HM_OK;
}

/* Returns true if this machine is the only member, as after an `init` by mistake. */
static bool is_alone(const struct hm_members_reply *list)
{
    return !HM_FIND(list->members, list->members_count, view, !hm_route_is_own(&view->member.addr));
}

/* Returns true if the node cannot leave because it is not a member: the cluster rejects its
 * name, identity or key, or it is an nginx node that left in an interrupted run and still
 * responds. */
static bool is_no_member(struct hm_client *client, bool is_nginx)
{
    struct hm_message reply;
    return hm_client_request(client, &HM_MSG(status_query), 0, HM_MSG_status_reply, &reply) ==
               EXIT_OK &&
           HM_FIND(reply.status_reply.details, reply.status_reply.details_count, field,
                   hm_setup_read_refusal(field) != HM_OK ||
                       (is_nginx && hm_text_is(field->key, "phase") &&
                        hm_text_is(field->value, "stopping")));
}

static int request_node_leave(struct hm_client *client, bool is_nginx)
{
    struct hm_message reply = {0};
    struct hm_message listing;
    /* nginx is revoked with its machine, but may not have learned that yet. */
    if (is_no_member(client, is_nginx) || (is_nginx && hm_setup_is_revoked())) {
        return EXIT_OK;
    }
    int code = hm_client_request(client, &HM_MSG(members_query), 0, HM_MSG_members_reply, &listing);
    if (code != EXIT_OK || is_alone(&listing.members_reply)) {
        return code;
    }
    code = hm_client_leave(client, &reply);
    if (code == EXIT_OK && !is_nginx) {
        hm_client_await_end(client);
    } else if (code != EXIT_OK && reply.kind == HM_MSG_answer &&
               (reply.answer.status == HM_NO_QUORUM || reply.answer.status == HM_NOT_READY)) {
        hm_print_error(
            "if the old cluster is permanently lost or its cluster key has changed, stop "
            "the node, then run this command again with --force:\n"
            "  systemctl stop hivemind%s",
            hm_setup_has_nginx_node() ? " nginx" : "");
    }
    return code;
}

/* Fails if nginx is a member through a manual configuration. That nginx would not be stopped,
 * which would be detected only after the daemon has left. */
static int check_nginx(void)
{
    HM_AUTO(globfree) glob_t found = hm_control_list();
    bool runs = false;
    for (size_t i = 0; i < found.gl_pathc; i++) {
        struct hm_client client;
        if (open_live(found.gl_pathv[i], &client)) {
            runs |= hm_control_is_of_nginx(&client.control);
            hm_client_close(&client);
        }
    }
    if (runs && !hm_setup_has_nginx_node()) {
        hm_print_error(
            "cannot move this machine: nginx is a cluster member through a manual "
            "configuration. Nothing was changed. Remove the `hivemind { }` block and the "
            "directives that depend on it, check with `nginx -t`, and reload nginx");
        return EXIT_FAILED;
    }
    return EXIT_OK;
}

/* Makes all nodes on this machine leave. The nginx node leaves first, because its removal may
 * need the daemon's vote. If the daemon then cannot leave, a reload makes nginx rejoin. */
static int leave_all(void)
{
    HM_AUTO(globfree) glob_t found = hm_control_list();
    int code = EXIT_OK;
    bool nginx_left = false;
    HM_LOCAL(hm_buf, error);
    for (size_t i = 0; i < 2 * found.gl_pathc && code == EXIT_OK; i++) {
        struct hm_client client;
        if (!open_live(found.gl_pathv[i % found.gl_pathc], &client)) {
            continue;
        }
        bool nginx_turn = i < found.gl_pathc;
        if (hm_control_is_of_nginx(&client.control) == nginx_turn) {
            code = request_node_leave(&client, nginx_turn);
            nginx_left |= nginx_turn && code == EXIT_OK;
        }
        hm_client_close(&client);
    }
    if (code != EXIT_OK && nginx_left &&
        hm_unit_run_verb("reload", NULL, "nginx.service", &error) != HM_OK) {
        hm_print_error("nginx has left the cluster. To make it rejoin, run:\n"
                       "  nginx -s reload");
    }
    return code;
}

/* ---- stopping ---- */

/* Checks that no node runs: it would write its old data to the new directories. */
static int check_ended(void)
{
    HM_AUTO(globfree) glob_t found = hm_control_list();
    int code = EXIT_OK;
    for (size_t i = 0; i < found.gl_pathc && code == EXIT_OK; i++) {
        struct hm_client client;
        if (open_live(found.gl_pathv[i], &client)) {
            hm_print_error("a node is still running on this machine (socket %s). Stop it, then run "
                           "this command again",
                           found.gl_pathv[i]);
            hm_client_close(&client);
            code = EXIT_FAILED;
        }
    }
    return code;
}

int hm_setup_stop_unit(const char *name)
{
    struct hm_unit unit;
    struct hm_buf error = {0};
    hm_unit_query(name, &unit);
    return !unit.known ||
                   hm_succeeded_or_report(hm_unit_run_verb("stop", NULL, name, &error), &error)
               ? EXIT_OK
               : EXIT_FAILED;
}

/* Runs the `before_clone` hooks of the installed modules. Returns the exit code. */
static int run_clone_hooks(void)
{
    HM_AUTO(hm_admin_modules_fini) struct hm_admin_modules modules = hm_admin_modules_load();
    int code = EXIT_OK;
    for (size_t i = 0; i < modules.count && code == EXIT_OK; i++) {
        const struct hm_admin_module *module = &modules.items[i];
        if (!module->hooks) {
            hm_print_error("skipped a module: %.*s", HM_TEXT(module->error));
        } else if (module->hooks->before_clone) {
            struct hm_admin_call call = {.role = module->name, .name = module->name.text};
            code = hm_admin_call_report(&call, module->hooks->before_clone, stdout);
        }
    }
    return code;
}

/* ---- renaming the files ---- */

/* Writes a file into the future data directory of node `name`. Prints an error and returns false
 * on failure. */
static bool hand_over(const char *name, const char *file, const struct hm_buf *content)
{
    struct hm_buf error = {0};
    return hm_succeeded_or_report(
        hm_setup_write_data_file(name, file, hm_buf_view(content), &error), &error);
}

int hm_setup_retire_nodes(enum hm_setup_move move, const char *new_name)
{
    /* The directory with the key is last: while it exists, the next run knows that there is work
     * left. */
    static const char *const directories[] = {HM_SETUP_NGINX_DATA, DATA, HM_SETUP_DIRECTORY};
    int code = check_nginx();
    if (code == EXIT_OK) {
        code = move == HM_SETUP_MOVE_CLONE ? run_clone_hooks() : leave_all();
    }
    if (code == EXIT_OK && hm_systemd_runs()) {
        hm_setup_stop_backups(); /* the setup of a new control node enables them again */
        code = hm_setup_stop_unit(HM_SETUP_UNIT);
        /* Stop nginx only if it is still configured as a node; otherwise nothing restarts it. */
        if (code == EXIT_OK && access(HM_SETUP_NGINX_DATA, F_OK) == 0 &&
            hm_setup_has_nginx_node()) {
            code = hm_setup_stop_unit("nginx.service");
        }
    }
    if (code == EXIT_OK) {
        code = check_ended();
    }
    HM_LOCAL(hm_buf, old);
    HM_LOCAL(hm_buf, drained);
    HM_LOCAL(hm_buf, announced);
    hm_buf_append_text(&old, DATA "/");
    bool keeps = move == HM_SETUP_MOVE_RENAME && hm_setup_is_member(&old);
    if (keeps) {
        (void)hm_text_read_in(hm_buf_text(&old), DRAINED, &drained);
        (void)hm_text_read_in(hm_buf_text(&old), HM_RESTORE_ANNOUNCEMENTS, &announced);
    }
    for (size_t i = 0; i < HM_COUNT(directories) && code == EXIT_OK; i++) {
        code = hm_setup_quarantine(directories[i]);
    }
    if (code == EXIT_OK && move == HM_SETUP_MOVE_CLONE) {
        puts("  clone:           this machine starts without services, and the original stays a "
             "member.\n"
             "                   Delete the *.old* directories: they contain the original's keys");
    } else if (code == EXIT_OK) {
        /* Write the drains first, so that drained services do not return to service. */
        keeps = keeps && hand_over(new_name, DRAINED, &drained) &&
                hand_over(new_name, HM_RESTORE_ANNOUNCEMENTS, &announced);
        printf("  next steps:      %scopy your services, zones, roles and backup.conf from the "
               "*.old* directories.\n"
               "                   Delete those directories once they hold no data or secret that "
               "you still need.\n"
               "                   The keys in them stay valid for the old node name until you "
               "revoke it\n",
               keeps ? ""
                     : "register this machine's services again with `hivemind announce`, and\n"
                       "                   ");
    }
    return code;
}
