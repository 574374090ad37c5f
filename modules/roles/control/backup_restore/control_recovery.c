/* `hivemind control recover`, `rejoin` and `bootstrap`: the commands for a control plane that
 * has permanently lost its quorum, or has never reached one. */
#include "core/plugin_host/loading/installation.h"
#include "modules/roles/control/backup_restore/stopped_rejoin.h"

#include <stdio.h>
#include <stdlib.h>
#include <time.h>
#include <unistd.h>

/* Limit of the wait for the first commit of the new epoch: 10 s, enough for a slow disk. */
#define COMMIT_TRIES   200
#define COMMIT_STEP_MS 50

static const struct argp_option options[] = {
    {"yes", 'y', NULL, 0, "Do not ask for confirmation, for use in scripts"},
    {0},
};

static const struct argp_option rejoin_options[] = {
    {"config", 'c', "CONFIG", 0,
     "Configuration file of the node, which may be stopped (default: " HM_SETUP_FILE ")"},
    {"force", 'f', NULL, 0, "Accept a stopped node that knows no other control node"},
    {"yes", 'y', NULL, 0, "Do not ask for confirmation, for use in scripts"},
    {0},
};

static void print_plan(FILE *out, const struct hm_message *plan)
{
    const struct hm_recover_reply *reply = &plan->recover_reply;
    if (plan->kind == HM_MSG_answer) {
        fprintf(out, "%.*s\n", HM_TEXT(plan->answer.reason));
        return;
    }
    fprintf(out,
            "This node will become the only voter of the control plane:\n"
            "  epoch %llu replaces epoch %llu\n"
            "  all entries of this node's log are kept (last index %llu, known commit index %llu)\n"
            "  changes that other nodes committed after event %llu are lost\n"
            "  later `hivemind revoke` commands are lost too: isolate those machines first, then "
            "revoke them again\n"
            "  later changes of declared sites are lost too: run `hivemind site apply` again\n"
            "  all join tokens become invalid; create new tokens with `hivemind token create`\n",
            (unsigned long long)reply->next_epoch, (unsigned long long)reply->epoch,
            (unsigned long long)reply->last, (unsigned long long)reply->commit,
            (unsigned long long)reply->index);
    if (reply->logs) {
        fprintf(out, "  named logs that are recovered in the same way: %u\n", reply->logs);
    }
    for (uint32_t i = 0; i < reply->fenced_count; i++) {
        fprintf(out,
                "  %s at %s will be fenced: its services are not served until you run `hivemind "
                "control rejoin` on it\n",
                reply->fenced[i].name.size ? reply->fenced[i].name.text : "a node",
                HM_ADDR_TEXT(&reply->fenced[i].addr));
    }
}

static void print_done(const struct hm_invocation *invocation, const struct hm_recover_reply *reply)
{
    if (!invocation->options.json) {
        printf("recovered: epoch %llu\n", (unsigned long long)reply->next_epoch);
        return;
    }
    hm_json_print(json_pack("{s:I, s:I, s:I}", "epoch", (json_int_t)reply->next_epoch, "last",
                            (json_int_t)reply->last, "fenced", (json_int_t)reply->fenced_count));
}

/* Waits until the first event of the new epoch is committed. */
static int wait_for_epoch(struct hm_client *client, uint64_t epoch)
{
    struct hm_message query = HM_MSG(control_query, .local = true);
    struct hm_message reply;
    for (int i = 0; i < COMMIT_TRIES; i++) {
        int code = hm_client_request(client, &query, 0, HM_MSG_control_reply, &reply);
        if (code != EXIT_OK) {
            return code;
        }
        if (reply.control_reply.epoch >= epoch) {
            return EXIT_OK;
        }
        nanosleep(&(struct timespec){.tv_nsec = COMMIT_STEP_MS * 1000000L}, NULL);
    }
    hm_print_error("the new epoch has not been written to disk yet. To check the disk, run:\n"
                   "  hivemind control status");
    return EXIT_FAILED;
}

/* Sends a request that only returns its plan, asks for confirmation, and sends the request again
 * with `now` set, which points into it. */
static int confirm_and_send(struct hm_invocation *invocation, struct hm_message *request, bool *now,
                            enum hm_message_kind want, struct hm_message *reply)
{
    for (;; *now = true) {
        int code = hm_client_answer(&invocation->client, request, 0, want, reply);
        if (code != EXIT_OK || *now) {
            return code;
        }
        if (!hm_invocation_option(invocation, 'y')) {
            print_plan(invocation->options.json ? stderr : stdout, reply);
        }
        if (!hm_prompt_confirm(invocation)) {
            return EXIT_FAILED;
        }
    }
}

static int run_recover(struct hm_invocation *invocation)
{
    struct hm_message request = HM_MSG(recover);
    struct hm_message reply;
    int code =
        confirm_and_send(invocation, &request, &request.recover.now, HM_MSG_recover_reply, &reply);
    if (code == EXIT_OK) {
        struct hm_recover_reply done = reply.recover_reply;
        code = wait_for_epoch(&invocation->client, done.next_epoch);
        if (code == EXIT_OK) {
            print_done(invocation, &done);
        }
    }
    return code;
}

static int confirm_and_report(struct hm_invocation *invocation, struct hm_message *request,
                              bool *now, const char *outcome, const char *done)
{
    struct hm_message reply;
    int code = confirm_and_send(invocation, request, now, HM_MSG_answer, &reply);
    if (code == EXIT_OK && invocation->options.json) {
        hm_json_print(json_pack("{s:b}", outcome, true));
    } else if (code == EXIT_OK) {
        printf("%s. To check whether it is ready, run:\n"
               "  hivemind status\n",
               done);
    }
    return code;
}

static int rejoin_running_node(struct hm_invocation *invocation, const struct hm_options *node)
{
    struct hm_message request = HM_MSG(rejoin);
    int code = hm_client_open(&invocation->client, node);
    if (code == EXIT_OK) {
        code = confirm_and_report(invocation, &request, &request.rejoin.now, "rejoins",
                                  "the node is rejoining as a new member");
        hm_client_close(&invocation->client);
    }
    return code;
}

static bool is_stopped(const char *socket)
{
    struct hm_control_client client;
    enum hm_status status = hm_control_connect(socket, &client, NULL);
    if (status == HM_OK) {
        hm_control_close(&client);
    }
    return status == HM_UNREACHABLE;
}

static int rejoin_configured_node(struct hm_invocation *invocation, const char *file)
{
    HM_LOCAL(hm_loader, loader);
    HM_LOCAL(hm_settings, settings);
    HM_AUTO(hm_node_paths_fini) struct hm_node_location location = {0};
    struct hm_buf error = {0};
    enum hm_status status = hm_settings_read(file, &loader, &settings, &error);
    if (status == HM_OK) {
        status = hm_node_paths_find(&settings, &location, &error);
    }
    if (!hm_succeeded_or_report(status, &error)) {
        return EXIT_USAGE;
    }
    struct hm_options node = invocation->options;
    node.socket = (const char *)location.control.data;
    if (is_stopped(node.socket)) {
        return hm_rejoin_stopped_node(&location, invocation);
    }
    return rejoin_running_node(invocation, &node);
}

static int run_rejoin(struct hm_invocation *invocation)
{
    const char *file = hm_invocation_option(invocation, 'c');
    if (file) {
        return rejoin_configured_node(invocation, file);
    }
    bool selects_socket = invocation->options.socket || getenv("HIVEMIND_SOCKET");
    if (!selects_socket && access(HM_SETUP_FILE, R_OK) == 0) {
        return rejoin_configured_node(invocation, HM_SETUP_FILE);
    }
    return rejoin_running_node(invocation, &invocation->options);
}

static int run_bootstrap(struct hm_invocation *invocation)
{
    struct hm_message request = HM_MSG(bootstrap_command);
    return confirm_and_report(invocation, &request, &request.bootstrap_command.now, "founds",
                              "the node is bootstrapping a cluster");
}

const struct hm_command hm_command_control_recover = {
    .name = "recover",
    .help = "recover from the permanent loss of quorum",
    .doc = "Recover the control plane after a majority of the control nodes is permanently lost. "
           "This node keeps its entire log and becomes the only voter, in a new epoch. The other "
           "control nodes are fenced: they serve nothing until you run `hivemind control rejoin` "
           "on them.\vRun the command on one node only: the surviving control node with the "
           "longest log. To compare the logs, run `hivemind control status --local` on each node. "
           "Entries that were committed without this node are lost.",
    .options = options,
    .run = run_recover,
};

const struct hm_command hm_command_control_rejoin = {
    .name = "rejoin",
    .help = "rejoin the cluster with a fenced or stopped control node",
    .doc = "Rejoin the cluster with a fenced control node. A control node is fenced when the "
           "control plane was recovered without it. The node moves its control data to a "
           "quarantine directory and joins with a new ID. A node that has quorum is never fenced "
           "automatically. If `hivemind status` on such a node reports another control plane, this "
           "command makes the node abandon its own control plane and join the other.\v"
           "On a stopped node, the command quarantines the control data, and the node joins "
           "at its next start. Use this during a rollback or a restore.",
    .connects_late = true,
    .options = rejoin_options,
    .run = run_rejoin,
};

const struct hm_command hm_command_control_bootstrap = {
    .name = "bootstrap",
    .help = "bootstrap a cluster with this node alone",
    .doc = "Bootstrap a cluster with only this control node, if the other control nodes will never "
           "start. Normally, control nodes bootstrap automatically when a majority of the nodes "
           "listed in `join` is running. Until then, `hivemind status` lists the missing "
           "nodes.\vRun the command on one node only. Other control nodes that have no cluster yet "
           "will join this node.",
    .options = options,
    .run = run_bootstrap,
};
