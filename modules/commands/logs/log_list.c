/* `hivemind log list` and `log members`. */
#include "modules/commands/logs/log.h"
#include "modules/lib/client/reply_printer.h"

#include <string.h>

#define LOGS_MAX 64 /* maximum number of logs in a log_listed message */

/* ---- list ---- */

/* Fetches the details of a log that the node does not replicate. The node forwards the query to
 * a replica. */
static int query_details(struct hm_invocation *invocation, struct hm_log_info *log)
{
    struct hm_message reply;
    struct hm_message query = HM_MSG(log_list, .name = log->name);
    int code =
        hm_client_request(&invocation->client, &query, HM_LOG_NODE_MS, HM_MSG_log_listed, &reply);
    if (code == EXIT_OK && reply.log_listed.logs_count == 1) {
        *log = reply.log_listed.logs[0];
    }
    return code;
}

static int run_list(struct hm_invocation *invocation)
{
    struct hm_message reply;
    struct hm_message query = HM_MSG(log_list);
    struct hm_log_info logs[LOGS_MAX];
    int code =
        hm_client_request(&invocation->client, &query, HM_LOG_NODE_MS, HM_MSG_log_listed, &reply);
    if (code != EXIT_OK) {
        return code;
    }
    size_t count = reply.log_listed.logs_count;
    memcpy(logs, reply.log_listed.logs, count * sizeof *logs);
    for (size_t i = 0; i < count; i++) {
        int failed = logs[i].voters ? EXIT_OK : query_details(invocation, &logs[i]);
        if (failed) {
            code = failed;
        }
    }
    struct hm_message listing = HM_MSG(log_listed, .logs = logs, .logs_count = (uint32_t)count);
    hm_print_reply(invocation, &listing);
    return code;
}

const struct hm_command hm_command_log_list = {
    .name = "list",
    .help = "list the logs",
    .run = run_list,
};

/* ---- members ---- */

static int run_members(struct hm_invocation *invocation)
{
    return hm_client_show(invocation,
                          &HM_MSG(log_members, .name = hm_name_of(invocation->words[0])),
                          HM_LOG_NODE_MS, HM_MSG_log_members_reply);
}

const struct hm_command hm_command_log_members = {
    .name = "members",
    .words = "NAME",
    .help = "list the nodes that replicate a log",
    .example = "audit",
    .check = hm_log_check,
    .run = run_members,
};
