/* `hivemind log`: the group of commands for named logs, and those that create and change a log. */
#include "modules/commands/logs/log.h"

#include "core/state/membership/feature_hold.h"
#include "modules/commands/logs/commands.h"

#include <stdio.h>
#include <string.h>

#define ROLE_PREFIX "role."

void hm_log_check(struct hm_invocation *invocation, struct argp_state *state)
{
    const char *word = invocation->words[0];
    struct hm_name name;
    size_t prefix =
        strncmp(word, ROLE_PREFIX, sizeof ROLE_PREFIX - 1) == 0 ? sizeof ROLE_PREFIX - 1 : 0;
    hm_option_name(state, word + prefix, "the log name");
    if (!hm_name_set(&name, word, strlen(word))) {
        argp_error(state,
                   "the log name must have at most %d characters, including '" ROLE_PREFIX
                   "', not '%s'",
                   HM_NAME_MAX, word);
    }
}

void hm_log_print_answer(const struct hm_invocation *invocation, const struct hm_answer *answer,
                         const char *what)
{
    if (invocation->options.json) {
        hm_json_print(json_pack("{s:s, s:I, s:o}", "log", invocation->words[0], "index",
                                (json_int_t)answer->index, "text", hm_json_text(answer->reason)));
    } else if (answer->reason.size) {
        printf("%.*s\n", HM_TEXT(answer->reason));
    } else {
        printf("log %s %s\n", invocation->words[0], what);
    }
}

static int change_and_report(struct hm_invocation *invocation, const struct hm_message *request,
                             const char *what)
{
    struct hm_message reply;
    int code =
        hm_client_answer(&invocation->client, request, HM_LOG_NODE_MS, HM_MSG_answer, &reply);
    if (code == EXIT_OK) {
        hm_log_print_answer(invocation, &reply.answer, what);
    }
    return code;
}

/* ---- create and delete ---- */

enum { KEY_KEEP = 'k', KEY_BYTES = 'b' };

static const struct argp_option create_options[] = {
    {"keep", KEY_KEEP, "N", 0, "Number of entries to retain (default: 65536; at most 131072)"},
    {"keep-bytes", KEY_BYTES, "N", 0,
     "Total size of the entries to retain, in bytes (default: 4194304; at most 8388608)"},
    {0},
};

static void check_create(struct hm_invocation *invocation, struct argp_state *state)
{
    struct hm_log_create *create = invocation->own;
    const char *entries = hm_invocation_option(invocation, KEY_KEEP);
    const char *bytes = hm_invocation_option(invocation, KEY_BYTES);
    hm_log_check(invocation, state);
    create->name = hm_name_of(invocation->words[0]);
    if (entries) {
        create->keep_entries = (uint32_t)hm_option_number(state, entries, "--keep", 1, 131072);
    }
    if (bytes) {
        create->keep_bytes = (uint32_t)hm_option_number(state, bytes, "--keep-bytes", 1, 8u << 20);
    }
}

static int run_create(struct hm_invocation *invocation)
{
    const struct hm_log_create *create = invocation->own;
    struct hm_message request = {.kind = HM_MSG_log_create, .log_create = *create};
    return change_and_report(invocation, &request, "is ready");
}

static const struct hm_command create = {
    .name = "create",
    .words = "NAME",
    .help = "create a log",
    .example = "audit",
    .options = create_options,
    .context_bytes = sizeof(struct hm_log_create),
    .check = check_create,
    .run = run_create,
};

/* Prints an error and fails if only the upgrade hold keeps the upgrade from becoming final. */
static int check_hold_deletion(struct hm_client *client)
{
    struct hm_message reply;
    int code = hm_client_answer(client, &HM_MSG(members_query, .all = true), 0,
                                HM_MSG_members_reply, &reply);
    if (code != EXIT_OK) {
        return code;
    }
    uint32_t reported = UINT32_MAX;
    uint32_t supported = UINT32_MAX;
    HM_EACH(reply.members_reply.members, reply.members_reply.members_count, view) {
        reported = hm_min(reported, (uint32_t)view->member.feature);
        supported = hm_min(supported, hm_member_supported_level(&view->member));
    }
    if (supported > reported) {
        hm_print_error("cannot delete log " HM_HOLD_LOG ": all members run the new release, so the "
                       "deletion would make the upgrade final. A rollback needs the hold. To keep "
                       "the new release, run `hivemind upgrade finalize`");
        return EXIT_FAILED;
    }
    return EXIT_OK;
}

/* Deletes a log by its id, so that a log that is created with the same name meanwhile is safe. */
static int run_delete(struct hm_invocation *invocation)
{
    struct hm_message reply;
    struct hm_message list = HM_MSG(log_list);
    struct hm_message request = HM_MSG(log_delete, .name = hm_name_of(invocation->words[0]));
    int code =
        hm_client_request(&invocation->client, &list, HM_LOG_NODE_MS, HM_MSG_log_listed, &reply);
    if (code != EXIT_OK) {
        return code;
    }
    const struct hm_log_info *log =
        HM_FIND(reply.log_listed.logs, reply.log_listed.logs_count, one,
                hm_name_equal_nocase(&one->name, &request.log_delete.name));
    request.log_delete.log = log ? log->id : 0;
    const struct hm_name hold = hm_name_of(HM_HOLD_LOG);
    if (hm_name_equal_nocase(&request.log_delete.name, &hold)) {
        code = check_hold_deletion(&invocation->client);
    }
    return code == EXIT_OK ? change_and_report(invocation, &request, "is deleted") : code;
}

static const struct hm_command delete = {
    .name = "delete",
    .words = "NAME",
    .help = "delete a log with all its entries",
    .example = "audit",
    .check = hm_log_check,
    .run = run_delete,
};

/* ---- members and snapshots ---- */

static void check_change(struct hm_invocation *invocation, struct argp_state *state)
{
    hm_log_check(invocation, state);
    if (invocation->words[1]) {
        hm_option_name(state, invocation->words[1], "the node name");
    }
}

static int run_change(struct hm_invocation *invocation);

#define CHANGE(name_, words_, help_, example_) \
    {.name = name_,                            \
     .words = words_,                          \
     .help = help_,                            \
     .example = example_,                      \
     .check = check_change,                    \
     .run = run_change}

static const struct hm_command changes[] = {
    [HM_LOG_CHANGE_ADD] =
        CHANGE("add", "NAME NODE", "add a replica of a log on a control node", "audit control-3"),
    [HM_LOG_CHANGE_REMOVE] =
        CHANGE("remove", "NAME NODE", "remove the replica of a log from a control node",
               "audit control-3"),
    [HM_LOG_CHANGE_TRANSFER] =
        CHANGE("transfer", "NAME [NODE]", "transfer the leadership of a log to another node",
               "audit control-2"),
    [HM_LOG_CHANGE_SNAPSHOT] = CHANGE("snapshot", "NAME", "take a snapshot of a log now", "audit"),
};

static int run_change(struct hm_invocation *invocation)
{
    static const char *const outcomes[] = {"is now replicated on ", "is no longer replicated on ",
                                           "is changing its leader", "has a new snapshot"};
    const char *node = invocation->words[1];
    uint8_t what = (uint8_t)(invocation->command - changes);
    char text[HM_NAME_MAX + 32];
    struct hm_message request = HM_MSG(log_change, .name = hm_name_of(invocation->words[0]),
                                       .what = what, .node = hm_name_of(node ? node : ""));
    snprintf(text, sizeof text, "%s%s", outcomes[what], what <= HM_LOG_CHANGE_REMOVE ? node : "");
    return change_and_report(invocation, &request, text);
}

/* ---- the group ---- */

static const struct hm_command *const verbs[] = {
    &create,
    &hm_command_log_list,
    &delete,
    &hm_command_log_append,
    &hm_command_log_session,
    &hm_command_log_read,
    &hm_command_log_follow,
    &hm_command_log_members,
    &changes[HM_LOG_CHANGE_ADD],
    &changes[HM_LOG_CHANGE_REMOVE],
    &changes[HM_LOG_CHANGE_TRANSFER],
    &changes[HM_LOG_CHANGE_SNAPSHOT],
    NULL,
};

const struct hm_command hm_command_log = {
    .name = "log",
    .words = "COMMAND",
    .help = "create, append to and read replicated logs",
    .doc = "Manage named logs: replicated logs for your applications, stored on the control nodes.",
    .verbs = verbs,
};
