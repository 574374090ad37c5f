/* `hivemind allow` and `revoke` (docs/security/node-keys.md). The leader returns typed results, and
 * all advice is composed here. */
#include "core/conf/value.h"
#include "core/plugin_host/command_line/cli.h"
#include "core/plugin_host/loading/module_loader.h"
#include "core/state/authorization/authorization.h"
#include "core/wire/limits.h"
#include "core/wire/member_states.h"
#include "modules/commands/authorization/commands.h"
#include "modules/commands/authorization/join_token.h"
#include "modules/commands/authorization/log_votes.h"
#include "modules/commands/authorization/name_lists.h"

#include <stdio.h>
#include <string.h>
#include <time.h>

#define ROLES_MAX 17u   /* all roles of a member, and the pseudo-role "state" */
#define RETRY_MS  100   /* retry interval while the leader is busy */
#define WAIT_MS   4000u /* reply timeout; longer than the node's own timeout for the leader */

enum { KEY_ALL = 0x400, KEY_UNDO, KEY_FORCE, KEY_NAMES, KEY_LIST, KEY_SECRETS };

static const char *const without_module[] = {HM_ROLE_LITE, HM_ROLE_STATE};

struct arguments {
    struct hm_label roles[ROLES_MAX];
    struct hm_key_command command;
    struct hm_bytes names; /* the value of --names */
};

/* Returns advice for the operator after the state machine has rejected the command. */
static const char *refusal_advice(const struct hm_key_command *command,
                                  const struct hm_answer *answer)
{
    if (command->what == HM_KEYS_ALLOW) {
        switch (answer->status) {
        case HM_NOT_FOUND:
            return ". To admit a new machine, use `hivemind token create`";
        case HM_CONFLICT:
            return ". First run `hivemind role remove` on that machine, or revoke the machine";
        default:
            return "";
        }
    }
    switch (answer->status) {
    case HM_NOT_FOUND:
        return ". Check the name with `hivemind members --all`. If a restore has erased the "
               "machine's record, run `hivemind revoke --secrets` to rotate the secrets of all "
               "roles";
    case HM_CONFLICT:
        return ". Revoke that node with `hivemind revoke NAME`";
    case HM_BAD_ARGUMENT:
        return ". Cut that machine off from the network, then run this command on another "
               "control node";
    default:
        return "";
    }
}

/* Sends a command to the leader, with a new name list unless `names` is NULL. Returns EXIT_OK, or
 * the exit code after printing the reason. */
static int send_to_leader(struct hm_invocation *invocation, struct hm_key_command command,
                          const struct hm_bytes *names, struct hm_answer *out)
{
    struct hm_message reply;
    int code;
    command.timeout_ms = invocation->options.timeout_ms;
    struct hm_message request = {.kind = HM_MSG_key_command, .key_command = command};
    if (names) {
        struct hm_request_allow allow = {command.name, command.roles, command.roles_count,
                                         .lite = command.lite};
        request =
            HM_MSG(names_command, .request = {allow, *names}, .timeout_ms = command.timeout_ms);
    }
    do {
        code = hm_client_request(&invocation->client, &request,
                                 invocation->options.timeout_ms + WAIT_MS, HM_MSG_answer, &reply);
    } while (code == EXIT_OK && reply.answer.status == HM_BUSY &&
             nanosleep(&(struct timespec){.tv_nsec = RETRY_MS * 1000000L}, NULL) == 0);
    if (code != EXIT_OK) {
        return code;
    }
    *out = reply.answer;
    if (out->status != HM_OK) {
        hm_print_error("%.*s%s", HM_TEXT(out->reason), refusal_advice(&command, out));
    }
    return hm_status_exit_code((enum hm_status)out->status);
}

/* Appends the labels, and how many of `total` are not listed. */
static void put_labels(const struct hm_label *labels, uint32_t count, uint32_t total,
                       struct hm_buf *out)
{
    HM_EACH(labels, count, label) {
        hm_buf_printf(out, "%s%s", label == labels ? "" : ", ", label->name.text);
    }
    if (total > count) {
        hm_buf_printf(out, " and %u more", total - count);
    }
}

static int print_result(const struct hm_invocation *invocation, uint64_t index, struct hm_buf *text)
{
    if (invocation->options.json) {
        hm_json_print(json_pack("{s:I, s:o}", "index", (json_int_t)index, "text",
                                hm_json_text(hm_buf_view(text))));
    } else {
        fputs(hm_buf_text(text), stdout);
    }
    return EXIT_OK;
}

/* ---- allow ---- */

bool hm_role_is_known(const char *word, struct hm_buf *hint)
{
    const char *near = NULL;
    HM_LOCAL(hm_loader, loader);
    hm_loader_add_defaults(&loader);
    HM_EACH(without_module, HM_COUNT(without_module), name) {
        near = hm_text_best_match(word, near, *name);
    }
    if ((near && strcmp(word, near) == 0) ||
        (hm_conf_name_fits(HM_CONF_LABEL, word) && hm_loader_is_role(&loader, word))) {
        return true;
    }
    HM_AUTO(hm_module_names_fini) struct hm_module_names known = hm_loader_names(&loader);
    HM_EACH(known.items, known.count, name) {
        if (hm_loader_is_role(&loader, *name)) {
            near = hm_text_best_match(word, near, *name);
        }
    }
    if (near) {
        hm_buf_printf(hint, "; did you mean '%s'?", near);
    }
    return false;
}

static void put_allowed_names(const struct arguments *own, struct hm_bytes data,
                              struct hm_buf *text)
{
    HM_LOCAL(hm_arena, arena);
    struct hm_message message;
    const struct hm_allowed_names *result = &message.allowed_names;
    const char *name = own->command.name.size ? own->command.name.text : "all lite clients";
    struct hm_bytes shown = hm_names_are_restricted(own->names) ? hm_names_as_option(own->names)
                                                                : hm_bytes_of_text("any");
    hm_buf_printf(text, "Allowed names of %s: %.*s\n", name, HM_TEXT(shown));
    if (hm_message_decode_only(data, HM_MSG_allowed_names, &arena, &message) != HM_OK) {
        /* The log keeps no result for a request that was repeated. */
        hm_buf_append_text(text, "Repeat the command to see whether you must revoke a token.\n");
        return;
    }
    if (result->roles_count) {
        hm_buf_printf(text, "Allowed roles of %s: ", name);
        put_labels(result->roles, result->roles_count, 0, text);
        hm_buf_append_text(text, "\n");
    }
    if (result->withdrawn) {
        hm_buf_printf(text, "%s %u %s%s with a name outside the list.\n",
                      result->is_lite ? "Removed" : "Withdrew", result->withdrawn,
                      result->is_lite ? "lite client" : "service instance",
                      result->withdrawn > 1 ? "s" : "");
    }
    if (result->invalidated) {
        hm_buf_append_text(text, "Earlier tokens for this name are now invalid.\n");
    }
    if (result->token) {
        hm_buf_printf(text,
                      "The token that admitted the machine still permits other names, and the "
                      "machine can join again with it: run `hivemind token revoke %08x`.\n",
                      result->token);
    }
}

static int run_allow(struct hm_invocation *invocation)
{
    const struct arguments *own = invocation->own;
    const struct hm_key_command *command = &own->command;
    const struct hm_bytes *names = hm_invocation_option(invocation, KEY_NAMES) ? &own->names : NULL;
    HM_LOCAL(hm_arena, arena);
    HM_LOCAL(hm_buf, text);
    struct hm_answer answer;
    struct hm_message result;
    if (hm_invocation_option(invocation, KEY_LIST)) {
        return hm_name_lists_print(invocation);
    }
    bool checks_roles = !hm_invocation_option(invocation, KEY_FORCE) && !command->undo;
    HM_EACH(command->roles, checks_roles ? command->roles_count : 0, role) {
        HM_LOCAL(hm_buf, hint);
        if (!hm_role_is_known(role->name.text, &hint)) {
            hm_print_error("unknown role %s: no module on this machine has it (--force allows it "
                           "anyway)%s",
                           role->name.text, hm_buf_text(&hint));
            return EXIT_USAGE;
        }
    }
    int code = send_to_leader(invocation, *command, names, &answer);
    if (code != EXIT_OK) {
        return code;
    }
    if (names) {
        put_allowed_names(own, answer.data, &text);
    } else if (command->name.size == 0) {
        hm_buf_append_text(&text, command->undo
                                      ? "New lite clients need `hivemind allow NAME lite KEY`.\n"
                                      : "Any lite client with the cluster key may register.\n");
    } else if (hm_message_decode_only(answer.data, HM_MSG_authorization, &arena, &result) ==
               HM_OK) {
        hm_buf_printf(&text, "Allowed roles of %s: ", result.authorization.name.text);
        put_labels(result.authorization.roles, result.authorization.roles_count, 0, &text);
        hm_buf_append_text(&text, result.authorization.roles_count ? "\n" : "none\n");
        if (answer.reason.size) {
            hm_buf_printf(&text, "%.*s\n", HM_TEXT(answer.reason));
        }
    } else {
        hm_buf_printf(&text, "Updated the authorization of %s.\n", command->name.text);
    }
    return print_result(invocation, answer.index, &text);
}

static void parse_allow_option(struct hm_invocation *invocation, int key, char *text,
                               struct argp_state *state)
{
    if (key == KEY_NAMES) {
        ((struct arguments *)invocation->own)->names = hm_option_names(state, text);
    }
}

static void parse_allow_arguments(struct hm_invocation *invocation, struct argp_state *state)
{
    struct arguments *own = invocation->own;
    struct hm_key_command *command = &own->command;
    const char *const *words = invocation->words;
    *command = (struct hm_key_command){.what = HM_KEYS_ALLOW,
                                       .undo = hm_invocation_option(invocation, KEY_UNDO) != NULL,
                                       .roles = own->roles};
    bool has_names = hm_invocation_option(invocation, KEY_NAMES) != NULL;
    if (hm_invocation_option(invocation, KEY_LIST)) {
        if (words[0] || has_names || command->undo) {
            argp_error(state, "cannot combine --list with arguments, --names or --undo");
        }
        return;
    }
    if (!words[0]) {
        hm_refuse_arguments(invocation->command, state, NULL);
    } else if (has_names && command->undo) {
        argp_error(state, "cannot combine --undo with --names. To remove a name list, use --names "
                          "'" HM_NAMES_ANY "'");
    }
    if (hm_invocation_option(invocation, KEY_ALL)) {
        if (strcmp(words[0], HM_ROLE_LITE) != 0 || words[1]) {
            argp_error(state, "--all works only with lite. Allow other roles to each machine");
        }
        own->roles[command->roles_count++].name = hm_name_of(HM_ROLE_LITE);
        return;
    }
    command->name = hm_option_name(state, words[0], "a node");
    if (!words[1] && !has_names) {
        argp_error(state, "ROLE or --names is missing");
    } else if (words[1] && strcmp(words[1], HM_ROLE_LITE) == 0) {
        if (command->undo) {
            argp_error(state, "to remove a lite client, run `hivemind revoke %s`", words[0]);
        } else if (!words[2] || words[3] || !hm_lite_key_parse(words[2], &command->lite)) {
            argp_error(state,
                       "expected NAME lite KEY, with the public key that the lite client prints");
        }
        own->roles[command->roles_count++].name = hm_name_of(HM_ROLE_LITE);
        return;
    }
    for (size_t i = 1; i < HM_COMMAND_ARGUMENTS_MAX && words[i]; i++) {
        if (command->roles_count == ROLES_MAX) {
            argp_error(state, "too many roles: the limit is %u", ROLES_MAX);
        }
        own->roles[command->roles_count++].name = hm_option_name(state, words[i], "a role");
    }
}

const struct hm_command hm_command_allow = {
    .name = "allow",
    .words = "[NAME] [ROLE]..",
    .help = "set a machine's roles and names, or admit a lite client",
    .doc =
        "Add roles to the authorization record of machine NAME. Run this command on a control "
        "node. A node that is configured with the roles starts them automatically. With --names, "
        "also replace the list of names that the machine or lite client may announce, and "
        "withdraw its other services (`hivemind help name-lists`).\vTo admit a "
        "lite client, run `hivemind allow NAME lite KEY` with the public key that the client "
        "prints. New "
        "machines are admitted only by tokens.",
    .example = "db-2 store",
    .options =
        (const struct argp_option[]){
            {"all", KEY_ALL, NULL, 0,
             "As `--all lite`: admit every lite client with the cluster key"},
            {"undo", KEY_UNDO, NULL, 0,
             "Remove roles that the machine is not using, or end `--all lite`"},
            {"force", KEY_FORCE, NULL, 0, "Accept a role that no module on this machine has"},
            {"names", KEY_NAMES, "LIST", 0,
             "Services and virtual hosts that may be announced, such as "
             "'shop,shop-*,*.shop.example'; 'none' permits no name, and '*' removes the list"},
            {"list", KEY_LIST, NULL, 0,
             "Show the machines and lite clients that have a name list; NAME * is `--all lite`"},
            {0}},
    .context_bytes = sizeof(struct arguments),
    .option = parse_allow_option,
    .check = parse_allow_arguments,
    .run = run_allow,
};

/* ---- revoke ---- */

/* Appends a sentence about the roles that rotate their secrets automatically, if there are any. */
static void put_automatic_rotations(const struct hm_revocation *result, struct hm_buf *text)
{
    size_t count = HM_SUM(result->advice, result->advice_count, advice, advice->is_automatic);
    size_t listed = 0;
    if (count == 0) {
        return;
    }
    hm_buf_printf(text, "%sThe secrets of role%s", text->size ? " " : "", count > 1 ? "s" : "");
    HM_EACH(result->advice, result->advice_count, advice) {
        if (advice->is_automatic) {
            listed++;
            const char *separator = ", ";
            if (listed == 1) {
                separator = " ";
            } else if (listed == count) {
                separator = " and ";
            }
            hm_buf_printf(text, "%s%s", separator, advice->role.text);
        }
    }
    hm_buf_append_text(text, " are rotated automatically.");
}

/* Appends what the operator must rotate, the most urgent first. */
static void put_rotations(const struct hm_revocation *result, struct hm_buf *text)
{
    HM_LOCAL(hm_buf, manual);
    if (result->had & HM_HAD_CONTROL) {
        hm_buf_append_text(text, "Urgent if compromised: keep it off the network until you have "
                                 "rotated the cluster key and the root key (`hivemind help "
                                 "compromised-control-node`).\n");
    }
    HM_EACH(result->advice, result->advice_count, advice) {
        if (advice->rotate_now.size) {
            hm_buf_printf(&manual, "%s%.*s", manual.size ? ", " : "", HM_TEXT(advice->rotate_now));
        }
    }
    if (manual.size) {
        hm_buf_printf(text, "Rotate now: %s.\n", hm_buf_text(&manual));
    }
    HM_EACH(result->advice, result->advice_count, advice) {
        if (advice->later.size) {
            hm_buf_printf(text, "%.*s\n", HM_TEXT(advice->later));
        }
    }
    if (!(result->had & HM_HAD_CONTROL) && result->node_total) {
        hm_buf_append_text(text, "Not urgent: rotate the cluster key, which still reveals names, "
                                 "addresses and services (`hivemind help cluster-key`).\n");
    }
}

static void put_revocation(const struct hm_key_command *command, const struct hm_revocation *result,
                           struct hm_buf *text)
{
    if (result->node_total) {
        hm_buf_append_text(text, result->is_lite ? "Revoked lite client " : "Revoked ");
        put_labels(result->nodes, result->nodes_count, result->node_total, text);
        hm_buf_append_text(text, ".");
    } else if (command->token) {
        hm_buf_printf(text, "No authorized machine joined with token %08x.", command->token);
    }
    put_automatic_rotations(result, text);
    hm_buf_append_text(text, "\n");
    if (result->shared_token) {
        hm_buf_printf(text,
                      "Also revoked its token %08x. Other machines that used it stay; new machines "
                      "need a new token.\n",
                      result->shared_token);
    }
    if (result->service_total) {
        hm_buf_append_text(text, "Services that lost their last instance: ");
        put_labels(result->services, result->services_count, result->service_total, text);
        hm_buf_append_text(text, ".\n");
    }
    if (result->allows_all_lites) {
        hm_buf_append_text(text, "Urgent: it can register again. Run `hivemind allow --all --undo "
                                 "lite`, then revoke it again.\n");
    }
    put_rotations(result, text);
}

/* `dependent_logs` lists the named logs that may lose their quorum, and may be empty. */
static int send_revocation(struct hm_invocation *invocation, struct hm_key_command command,
                           const char *dependent_logs)
{
    HM_LOCAL(hm_arena, arena);
    HM_LOCAL(hm_buf, text);
    struct hm_answer answer;
    struct hm_message result;
    command.what = HM_KEYS_REVOKE;
    int code = send_to_leader(invocation, command, NULL, &answer);
    if (code != EXIT_OK) {
        return code;
    }
    if (hm_message_decode_only(answer.data, HM_MSG_revocation, &arena, &result) == HM_OK) {
        put_revocation(&command, &result.revocation, &text);
    } else { /* the log keeps no result for a request that was repeated */
        hm_buf_append_text(&text, "The revocation is committed. For what to rotate, see `hivemind "
                                  "help cluster-key`.\n");
    }
    if (*dependent_logs) {
        hm_buf_printf(
            &text,
            "Named logs that may have lost their quorum: %s. If `hivemind log members LOG` fails, "
            "stop all control nodes except one that has a replica of the log, and run `hivemind "
            "control recover` on that node (`hivemind help recovery`).\n",
            dependent_logs);
    }
    return print_result(invocation, answer.index, &text);
}

int hm_revoke_members_of(struct hm_invocation *invocation, uint32_t token)
{
    return send_revocation(invocation, (struct hm_key_command){.token = token}, "");
}

/* Asks for confirmation if NAME is a control node that is running. Fails without asking if the
 * local node is not a control node, and therefore cannot revoke. */
static int confirm_control_node(struct hm_invocation *invocation, const struct hm_name *name)
{
    struct hm_message reply;
    if (hm_invocation_option(invocation, 'y')) {
        return EXIT_OK;
    }
    int code = hm_client_request(&invocation->client, &HM_MSG(members_query), 0,
                                 HM_MSG_members_reply, &reply);
    const struct hm_member_view *found =
        code == EXIT_OK ? HM_FIND(reply.members_reply.members, reply.members_reply.members_count,
                                  one, hm_name_equal_nocase(&one->member.name, name))
                        : NULL;
    if (!found || !hm_member_has_role(&found->member, "control") ||
        hm_member_states_have(found->state, HM_MEMBER_IS_STOPPING)) {
        return code;
    }
    const struct hm_member_view *self = hm_client_find_self(&reply.members_reply);
    if (self && !hm_member_has_role(&self->member, "control")) {
        hm_print_error("cannot revoke %s: this is not a control node. Run the command on a control "
                       "node other than %s",
                       name->text, name->text);
        return hm_status_exit_code(HM_DENIED);
    }
    fprintf(stderr,
            "%s is a running control node. Revocation is final. If the node is compromised, cut it "
            "off from the network first.\n",
            name->text);
    return hm_prompt_confirm(invocation) ? EXIT_OK : EXIT_FAILED;
}

static int run_revoke(struct hm_invocation *invocation)
{
    const struct hm_key_command *command = &((struct arguments *)invocation->own)->command;
    bool is_forced = hm_invocation_option(invocation, KEY_FORCE) != NULL;
    HM_LOCAL(hm_buf, logs);
    if (command->name.size) {
        int code = confirm_control_node(invocation, &command->name);
        if (code != EXIT_OK) {
            return code;
        }
        hm_log_votes_find_dependent_logs(&invocation->client, &command->name, !is_forced, &logs);
    }
    if (logs.size && !is_forced) {
        hm_print_error("cannot revoke %s: these named logs would have no quorum without its vote: "
                       "%s. Start their offline voters, or add a replica with `hivemind log add "
                       "LOG NODE`; the log of a role needs another control node with that role. If "
                       "the node is compromised or lost, use --force",
                       command->name.text, hm_buf_text(&logs));
        return EXIT_FAILED;
    }
    return send_revocation(invocation, *command, hm_buf_text(&logs));
}

static void parse_revoke_arguments(struct hm_invocation *invocation, struct argp_state *state)
{
    bool secrets = hm_invocation_option(invocation, KEY_SECRETS) != NULL;
    if (secrets && invocation->words[0]) {
        argp_error(state, "cannot combine --secrets with NAME");
    } else if (!secrets && !invocation->words[0]) {
        argp_error(state, "NAME is missing: the machine to revoke");
    } else if (!secrets) {
        ((struct arguments *)invocation->own)->command.name =
            hm_option_name(state, invocation->words[0], "a node");
    }
}

const struct hm_command hm_command_revoke = {
    .name = "revoke",
    .words = "[NAME]",
    .help = "revoke a compromised or lost machine",
    .doc = "Revoke machine NAME, its nginx instance, and the token that admitted it. Its services "
           "are withdrawn, and the secrets of its roles are rotated. NAME may also be a lite "
           "client. Run this command on a control node.\vRevocation is final: the machine can "
           "return only with a new key and a new token. The command prints what you must rotate. "
           "If a named log depends on the vote of NAME, the command first moves that vote to other "
           "control nodes, and refuses if that is impossible.",
    .example = "web-7",
    .options =
        (const struct argp_option[]){
            {"yes", 'y', NULL, 0, "Do not ask for confirmation if NAME is a running control node"},
            {"force", KEY_FORCE, NULL, 0,
             "Revoke immediately, even if a named log loses its quorum"},
            {"secrets", KEY_SECRETS, NULL, 0,
             "Only rotate the secrets of all roles, for example for a machine that a "
             "restored backup lacks"},
            {0}},
    .context_bytes = sizeof(struct arguments),
    .check = parse_revoke_arguments,
    .run = run_revoke,
};
