/* `hivemind allow`, `revoke` and `control secure`: who may be in the cluster (docs/KEYS.md). */
#include "core/cli/cli.h"
#include "core/cli/module_loader.h"
#include "core/conf/similar_words.h"
#include "core/state/permits.h"
#include "core/wire/limits.h"

#include <stdio.h>
#include <string.h>
#include <time.h>

#define WORDS_MAX 17u   /* all roles of a member, and the word "state" */
#define AGAIN_MS  100   /* while the leader asks the members for their keys */
#define WAIT_MS   4000u /* longer than the node waits for the leader */

enum { KEY_ALL = 0x400, KEY_UNDO, KEY_NOW, KEY_FORCE, KEY_SECRETS };

static const char *const without_module[] = {HM_ROLE_LITE, "nginx", "state"};

struct roles {
    struct hm_label items[WORDS_MAX];
    struct hm_key_command command;
};

/* Prints the leader's text. */
static int ask_leader(struct hm_given *given)
{
    struct hm_message request = {.kind = HM_MSG_key_command,
                                 .key_command = ((struct roles *)given->own)->command};
    struct hm_message reply;
    request.key_command.timeout_ms = given->options.timeout_ms;
    request.key_command.first = true;
    int code;
    do {
        code = hm_client_ask(&given->client, &request, given->options.timeout_ms + WAIT_MS,
                             HM_MSG_answer, &reply);
        request.key_command.first = false;
    } while (code == EXIT_OK && reply.answer.status == HM_BUSY &&
             nanosleep(&(struct timespec){.tv_nsec = AGAIN_MS * 1000000L}, NULL) == 0);
    if (code == EXIT_OK && reply.answer.status != HM_OK) {
        hm_complain("%.*s", HM_TEXT(reply.answer.reason));
        code = hm_status_exit_code((enum hm_status)reply.answer.status);
    } else if (code == EXIT_OK && given->options.json) {
        hm_json_print(json_pack("{s:I, s:o}", "index", (json_int_t)reply.answer.index, "text",
                                hm_json_text(reply.answer.data)));
    } else if (code == EXIT_OK) {
        printf("%.*s", HM_TEXT(reply.answer.data));
    }
    return code;
}

static bool is_waited_for(struct hm_client *client, const char *role)
{
    struct hm_message list;
    HM_LOCAL(hm_buf, word);
    hm_buf_printf(&word, " %s ", role);
    return hm_control_ask(&client->control, &HM_MSG(key_command, .what = HM_KEYS_LIST), WAIT_MS,
                          HM_MSG_answer, &client->arena, &list) == HM_OK &&
           list.answer.data.size &&
           memmem(list.answer.data.data, list.answer.data.size, word.data, word.size);
}

bool hm_role_is_known(const char *word, struct hm_buf *hint)
{
    const char *near = NULL;
    HM_LOCAL(hm_loader, loader);
    hm_loader_add_defaults(&loader);
    HM_AUTO(hm_module_names_fini) struct hm_module_names known = hm_loader_names(&loader);
    HM_EACH(without_module, HM_COUNT(without_module), name) {
        HM_APPEND(known.items, known.count) = hm_copy_text(*name);
    }
    HM_EACH(known.items, known.count, name) {
        near = hm_conf_nearer(word, near, *name);
    }
    if (near) {
        hm_buf_printf(hint, "; did you mean '%s'?", near);
    }
    return near && strcmp(word, near) == 0;
}

/* Refuses a role that is probably misspelt. */
static int run_allow(struct hm_given *given)
{
    const struct roles *own = given->own;
    HM_EACH(own->items, hm_given_option(given, KEY_FORCE) ? 0 : own->command.roles_count, role) {
        HM_LOCAL(hm_buf, hint);
        const char *word = role->name.text;
        if (!hm_role_is_known(word, &hint) && !is_waited_for(&given->client, word)) {
            hm_complain("no module here has role %s, and no node waits for it; `--force` takes it "
                        "all the same%s",
                        word, hm_buf_text(&hint));
            return EXIT_USAGE;
        }
    }
    return ask_leader(given);
}

static void check_allow(struct hm_given *given, struct argp_state *state)
{
    struct roles *own = given->own;
    bool all = hm_given_option(given, KEY_ALL) != NULL;
    own->command = (struct hm_key_command){.what = given->words[0] ? HM_KEYS_ALLOW : HM_KEYS_LIST,
                                           .undo = hm_given_option(given, KEY_UNDO) != NULL,
                                           .roles = own->items};
    if (!all && given->words[0]) {
        own->command.name = hm_option_name(state, given->words[0], "a node");
    }
    for (size_t i = !all; i < HM_COMMAND_WORDS_MAX && given->words[0] && given->words[i]; i++) {
        if (own->command.roles_count == WORDS_MAX) {
            argp_error(state, "at most %u roles", WORDS_MAX);
        }
        own->items[own->command.roles_count++].name =
            hm_option_name(state, given->words[i], "a role");
    }
    if (own->command.roles_count == 0 && (all || given->words[0] || own->command.undo)) {
        argp_error(state, "name the roles, too: `hivemind allow` alone shows who waits for which");
    }
}

static void check_revoke(struct hm_given *given, struct argp_state *state)
{
    struct hm_key_command *command = &((struct roles *)given->own)->command;
    bool secrets = hm_given_option(given, KEY_SECRETS) != NULL;
    command->what = HM_KEYS_REVOKE;
    command->undo = hm_given_option(given, KEY_UNDO) != NULL;
    if (secrets && (given->words[0] || command->undo)) {
        argp_error(state, "--secrets stands alone: it puts no machine out, and cannot be undone");
    } else if (!secrets && !given->words[0]) {
        argp_error(state, "NAME is missing: the machine that is put out");
    } else if (!secrets) {
        command->name = hm_option_name(state, given->words[0], "a node");
    }
}

static void check_secure(struct hm_given *given, struct argp_state *)
{
    ((struct roles *)given->own)->command.what =
        hm_given_option(given, KEY_NOW) ? HM_KEYS_SECURE : HM_KEYS_SURVEY;
}

const struct hm_command hm_command_allow = {
    .name = "allow",
    .words = "[NAME] [ROLE]..",
    .help = "let a node in, or allow it more roles",
    .doc = "Allow roles to the node NAME, and let it in if it waits for that. Without arguments, "
           "list who waits. In a secure cluster a node gets a further role only by this command, "
           "and joins only by it or by a join token. Run it on a control node.\vNAME may also be "
           "the first 8 or more digits of the node's id, or its node_key. Nothing has to be done "
           "on that node. "
           "A device with hivemind-lite waits for role `lite`.",
    .example = "db-2 store",
    .options =
        (const struct argp_option[]){
            {"all", KEY_ALL, NULL, 0,
             "Allow the roles to every member, now and later; without NAME"},
            {"undo", KEY_UNDO, NULL, 0, "Take that back; members that have the roles keep them"},
            {"force", KEY_FORCE, NULL, 0,
             "Also a role that no module here has, and no node waits for"},
            {0}},
    .own_bytes = sizeof(struct roles),
    .check = check_allow,
    .run = run_allow,
};

const struct hm_command hm_command_revoke = {
    .name = "revoke",
    .words = "[NAME]",
    .help = "put a machine out that was broken into, or is lost",
    .doc =
        "Put the machine NAME and its nginx out of a secure cluster. Its services are withdrawn, "
        "the join tokens that it made or came by end, and nothing that its key signs counts any "
        "more. Run it on a "
        "control node.\vThe command says what else the machine knew. Switch a control node off "
        "before you revoke it. NAME may also be that of a device with hivemind-lite, or a whole "
        "id, which means that key and the nginx that it has let in.",
    .example = "web-7",
    .options = (const struct argp_option[]){{"undo", KEY_UNDO, NULL, 0,
                                             "It was a mistake: the machine joins again by itself"},
                                            {"secrets", KEY_SECRETS, NULL, 0,
                                             "Only replace what a DNS server and an nginx know, as "
                                             "for a machine that a restored backup lacks"},
                                            {0}},
    .own_bytes = sizeof(struct roles),
    .check = check_revoke,
    .run = ask_leader,
};

const struct hm_command hm_command_control_secure = {
    .name = "secure",
    .help = "have each node speak for itself alone",
    .doc = "Make an open cluster secure: the log records the key and the roles of each member, and "
           "whoever has only the cluster key waits for `hivemind allow`. Without --now the command "
           "only lists who would be put out. Run it on a control node.\vIt cannot be taken back. "
           "`hivemind init` founds clusters that are secure.",
    .options = (const struct argp_option[]){{"now", KEY_NOW, NULL, 0, "Do it"}, {0}},
    .own_bytes = sizeof(struct roles),
    .check = check_secure,
    .run = ask_leader,
};
