/* The connection of a command to a node: chooses the node's control socket, sends requests and
 * receives answers. */
#include "core/base/release.h"
#include "core/io/os/text_file.h"
#include "core/plugin_host/command_line/cli.h"
#include "core/plugin_host/loading/installation.h"
#include "core/plugin_host/loading/machine_daemons.h"
#include "core/plugin_host/output/request_builder.h"
#include "core/wire/member_states.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

/* ---- choosing the node ---- */

/* `unit` is the systemd unit of the unreachable node, or NULL if it is unknown. */
static int report_unreachable_node(const char *what, const char *unit)
{
    if (unit || access(HM_SETUP_FILE, F_OK) == 0) {
        hm_print_error(
            "%s. If the node does not start, `hivemind doctor` shows why. To start the node, run:\n"
            "  systemctl start %s",
            what, unit ? unit : "hivemind");
    } else {
        hm_print_error("%s. To set up a node, run one of:\n"
                       "  hivemind init          # create a cluster\n"
                       "  hivemind join TOKEN    # join an existing cluster\n"
                       "  hivemind dev           # start a temporary node for testing",
                       what);
    }
    return EXIT_UNREACHABLE;
}

static int open_named(struct hm_client *client, const char *path, const char *unit)
{
    HM_LOCAL(hm_buf, error);
    int code = EXIT_OK;
    enum hm_status status = hm_control_connect(path, &client->control, &error);
    snprintf(client->socket, sizeof client->socket, "%s", path);
    if (status == HM_UNREACHABLE) {
        code = report_unreachable_node(hm_buf_text(&error), unit);
    } else if (status != HM_OK) {
        hm_print_error("%s", hm_buf_text(&error));
        code = EXIT_UNREACHABLE;
    }
    return code;
}

/* Categories of local nodes, in order of preference. A daemon is preferred to the node in nginx,
 * whose health does not reflect the daemon's. */
enum node_kind {
    DAEMON,  /* responds, or is configured to start */
    CLOSED,  /* this user may not connect */
    GUESSED, /* has a file in /etc/hivemind, but does not respond */
    NGINX,
    DEAD, /* only a stale socket remains */
    KINDS,
};

struct nodes {
    size_t count;
    const char *socket; /* control socket of the first node */
    const char *unit;   /* the first node's unit; NULL: unknown */
    struct hm_buf list; /* one line per node */
};

/* Returns true if a process has this socket open, which any user can see in /proc/net/unix. */
static bool is_used(const char *socket)
{
    HM_LOCAL(hm_buf, sockets);
    (void)hm_text_read("/proc/net/unix", &sockets);
    return sockets.size == 0 || memmem(sockets.data, sockets.size, socket, strlen(socket));
}

static void classify_node(struct nodes *kinds, const char *socket,
                          const struct hm_machine_daemon *daemon)
{
    struct hm_control_client client;
    enum node_kind kind = DEAD;
    if (daemon) {
        kind = daemon->is_in_use ? DAEMON : GUESSED;
    }
    enum hm_status status = hm_control_connect(socket, &client, NULL);
    if (status == HM_OK) {
        kind = kind != DAEMON && hm_control_is_of_nginx(&client) ? NGINX : DAEMON;
        hm_control_close(&client);
    } else if (status == HM_DENIED && !daemon && !is_used(socket)) {
        return; /* a stale socket of another user's node */
    } else if (status == HM_DENIED) {
        kind = CLOSED;
    }
    if (kinds[kind].count++ == 0) {
        kinds[kind].socket = socket;
        kinds[kind].unit = daemon ? (const char *)daemon->unit.data : NULL;
    }
    hm_buf_printf(&kinds[kind].list, "\n  %s%s", socket, status == HM_OK ? "" : " (down)");
}

static int connect_to_sole_node(struct hm_client *client)
{
    HM_AUTO(globfree) glob_t found = hm_control_list();
    HM_AUTO(hm_machine_daemons_fini) struct hm_machine_daemons own = hm_machine_daemons_find();
    struct nodes kinds[KINDS] = {{0}};
    enum node_kind intended = DAEMON;
    int code;
    for (size_t i = 0; i < own.count; i++) {
        classify_node(kinds, (const char *)own.items[i].socket.data, &own.items[i]);
    }
    for (size_t i = 0; i < found.gl_pathc; i++) {
        if (!hm_machine_daemons_have(&own, found.gl_pathv[i])) {
            classify_node(kinds, found.gl_pathv[i], NULL);
        }
    }
    while (intended < DEAD && kinds[intended].count == 0) {
        intended++;
    }
    if (kinds[intended].count == 0) {
        code =
            report_unreachable_node("no node is running on this machine (for a node with a custom "
                                    "socket path, use --socket)",
                                    NULL);
    } else if (kinds[intended].count > 1 && (intended == DAEMON || intended == NGINX)) {
        hm_print_error("several nodes are running on this machine. Select one with --socket or "
                       "$HIVEMIND_SOCKET:%.*s",
                       HM_TEXT(kinds[intended].list));
        code = EXIT_USAGE;
    } else {
        code = open_named(client, kinds[intended].socket, kinds[intended].unit);
        if (code != EXIT_OK && intended < NGINX && kinds[NGINX].count > 0) {
            hm_print_error("the node in nginx is running. To query that node, add `--socket %s`",
                           kinds[NGINX].socket);
        }
    }
    for (size_t i = 0; i < KINDS; i++) {
        hm_buf_fini(&kinds[i].list);
    }
    return code;
}

int hm_client_open(struct hm_client *client, const struct hm_options *options)
{
    const char *path = options->socket ? options->socket : getenv("HIVEMIND_SOCKET");
    *client = (struct hm_client){.timeout_ms = options->timeout_ms};
    return path && *path ? open_named(client, path, NULL) : connect_to_sole_node(client);
}

void hm_client_close(struct hm_client *client)
{
    hm_control_close(&client->control);
    hm_arena_fini(&client->arena);
}

/* ---- requests ---- */

const struct hm_member_view *hm_client_find_self(const struct hm_members_reply *members)
{
    return HM_FIND(members->members, members->members_count, one,
                   hm_member_states_have(one->state, HM_MEMBER_IS_SELF));
}

int hm_client_request(struct hm_client *client, const struct hm_message *request, uint32_t wait_ms,
                      enum hm_message_kind want, struct hm_message *reply)
{
    wait_ms += client->timeout_ms;
    hm_arena_clear(&client->arena);
    enum hm_status status =
        hm_control_request(&client->control, request, wait_ms, want, &client->arena, reply);
    if (status == HM_OK) {
        return EXIT_OK;
    }
    if (reply->kind == HM_MSG_answer && reply->answer.status != HM_OK) {
        return reply->answer.status == client->silent_status
                   ? hm_status_exit_code(client->silent_status)
                   : hm_print_status_error(reply->answer.status, reply->answer.reason);
    }
    return hm_print_no_response(status, wait_ms);
}

int hm_client_answer(struct hm_client *client, const struct hm_message *request, uint32_t wait_ms,
                     enum hm_message_kind want, struct hm_message *reply)
{
    struct hm_bytes reason;
    int code = hm_client_request(client, request, wait_ms, want, reply);
    enum hm_status status = code == EXIT_OK ? hm_answer_status(reply, &reason) : HM_OK;
    return status == HM_OK ? code : hm_print_status_error((uint16_t)status, reason);
}
