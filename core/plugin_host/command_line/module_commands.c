/* Commands of modules: turns the command table of a module into commands like the core's, and
 * implements the functions of hivemind/command.h, which such commands call. */
#include "core/plugin_host/command_line/module_commands.h"

#include "core/base/secrets.h"
#include "core/conf/value.h"
#include "core/plugin_host/loading/module_loader.h"
#include "core/wire/message.h"

#include <hivemind/system.h>

#include <stdio.h>
#include <string.h>
#include <time.h>

_Static_assert(HM_CLI_ARGS_MAX == HM_COMMAND_ARGUMENTS_MAX, "one limit");
_Static_assert(HM_CLI_OPTIONS_MAX <= HM_COMMAND_OPTIONS_MAX, "room for those of modules");

#define BUSY_MS      20000 /* how long a command retries while the node is busy */
#define BUSY_STEP_MS 200

struct role_command {
    struct hm_command command; /* first, so that a pointer to it can be cast */
    const struct hm_cli_command *own;
    const char *role;
};

/* ---- running a command ---- */

static int run_role_command(struct hm_invocation *invocation)
{
    const struct role_command *command = (const struct role_command *)invocation->command;
    struct hm_cli cli = {.invocation = invocation, .role = command->role};
    int code = command->own->run(&cli);
    if (code == EXIT_OK) {
        hm_cli_flush_output(&cli);
    } else if (cli.is_unknown) {
        hm_print_error(
            "the node with role %s runs an older version that does not support this "
            "command. Upgrade that node. To list outdated nodes, run on a control node:\n"
            "  hivemind doctor",
            cli.role);
    }
    if (cli.is_open) {
        hm_client_close(&invocation->client);
    }
    hm_cli_free_output(&cli);
    return code;
}

const char *hm_cli_arg(const struct hm_cli *cli, size_t argument_index)
{
    return argument_index < HM_COMMAND_ARGUMENTS_MAX ? cli->invocation->words[argument_index]
                                                     : NULL;
}

static const struct argp_option *find_option(const struct hm_cli *cli, int key)
{
    static const struct argp_option none;
    const struct argp_option *options = cli->invocation->command->options;
    const struct argp_option *option = options ? options : &none;
    while (option->name && option->key != key) {
        option++;
    }
    return option;
}

/* Returns NULL also if the command has no such option. */
const char *hm_cli_option(const struct hm_cli *cli, int key)
{
    return find_option(cli, key)->name ? hm_invocation_option(cli->invocation, key) : NULL;
}

int hm_cli_option_ms(const struct hm_cli *cli, int key, uint32_t *ms)
{
    const char *text = hm_cli_option(cli, key);
    if (!text || hm_read_duration(text, ms)) {
        return EXIT_OK;
    }
    return hm_cli_usage_error(cli,
                              "--%s must be a duration such as 500ms, 2s, 5m, 1h or 7d, not '%s'",
                              find_option(cli, key)->name, text);
}

uint32_t hm_cli_timeout_ms(const struct hm_cli *cli)
{
    return cli->invocation->options.timeout_ms;
}

/* The same format as argp's messages, which are printed before the command runs. */
int hm_cli_usage_error(const struct hm_cli *cli, const char *format, ...)
{
    const char *call = cli->invocation->call[0];
    char text[1024];
    HM_LOCAL(hm_buf, safe);
    HM_FORMAT(text, format);
    hm_hide_secrets(&safe, text);
    const char *cause = hm_text_find_lookalike(hm_buf_view(&safe)); /* in a quoted argument */
    if (cause) {
        hm_buf_printf(&safe, " (%s)", cause);
    }
    fprintf(stderr, "%s: %s\nTry `%s --help' or `%s --usage' for more information.\n", call,
            hm_buf_text(&safe), call, call);
    return EXIT_USAGE;
}

int hm_cli_error(const struct hm_cli *, enum hm_status status, const char *format, ...)
{
    char text[1024];
    HM_FORMAT(text, format);
    hm_print_error("%s", text);
    return hm_status_exit_code(status);
}

static int open_client(struct hm_cli *cli)
{
    int code = EXIT_OK;
    if (!cli->is_open) {
        code = hm_client_open(&cli->invocation->client, &cli->invocation->options);
        cli->is_open = code == EXIT_OK;
    }
    return code;
}

int hm_cli_call_role(struct hm_cli *cli, const char *role, uint32_t number, struct hm_bytes body,
                     uint32_t wait_ms, struct hm_answer *answer)
{
    struct hm_client *client = &cli->invocation->client;
    uint32_t waits_ms = cli->invocation->options.timeout_ms + wait_ms;
    /* A forwarding node times out before this command does, so that its reason arrives in time. */
    struct hm_message message =
        HM_MSG(role_call, .role = hm_name_of(role), .timeout_ms = waits_ms - waits_ms / 8,
               .number = number, .body = body);
    int code = open_client(cli);
    if (code != EXIT_OK) {
        return code;
    }
    hm_ms end = hm_now_ms() + BUSY_MS;
    do { /* retry here, because callers such as certbot run the command only once */
        struct hm_message reply = {.kind = HM_MSG_NONE};
        hm_arena_clear(&client->arena);
        enum hm_status status = hm_control_request(&client->control, &message, waits_ms,
                                                   HM_MSG_answer, &client->arena, &reply);
        if (reply.kind != HM_MSG_answer) {
            return hm_print_no_response(status, waits_ms);
        }
        *answer = reply.answer;
    } while (answer->status == HM_BUSY && hm_now_ms() < end &&
             nanosleep(&(struct timespec){.tv_nsec = BUSY_STEP_MS * 1000000L}, NULL) == 0);
    return EXIT_OK;
}

int hm_cli_try_request(struct hm_cli *cli, uint32_t number, const void *body, size_t size,
                       uint32_t wait_ms, struct hm_cli_reply *reply)
{
    struct hm_answer answer = {0};
    *reply = (struct hm_cli_reply){.status = HM_UNREACHABLE, .reason = ""};
    int code =
        hm_cli_call_role(cli, cli->role, number, (struct hm_bytes){body, size}, wait_ms, &answer);
    if (code != EXIT_OK) {
        return code;
    }
    hm_buf_set(&cli->reason, answer.reason);
    *reply = (struct hm_cli_reply){.status = (enum hm_status)answer.status,
                                   .reason = hm_buf_text(&cli->reason),
                                   .index = answer.index,
                                   .body = answer.data.data,
                                   .size = answer.data.size};
    return EXIT_OK;
}

int hm_cli_request(struct hm_cli *cli, uint32_t number, const void *body, size_t size,
                   uint32_t wait_ms, struct hm_cli_reply *reply)
{
    int code = hm_cli_try_request(cli, number, body, size, wait_ms, reply);
    if (code != EXIT_OK) {
        return code;
    }
    /* Reported only if the command fails, because some commands work without the response. */
    cli->is_unknown = reply->status == HM_BAD_BYTES;
    if (cli->is_unknown) {
        return EXIT_FAILED;
    }
    if (reply->status != HM_OK) {
        return hm_print_status_error((uint16_t)reply->status, hm_bytes_of_text(reply->reason));
    }
    return EXIT_OK;
}

bool hm_cli_confirm(struct hm_cli *cli, const char *plan)
{
    bool json = cli->invocation->options.json;
    bool sure = hm_cli_option(cli, 'y') != NULL;
    if (!json || !sure) {
        fprintf(json ? stderr : stdout, "%s\n", plan);
    }
    return sure || hm_prompt_confirm(cli->invocation);
}

/* ---- commands from the tables of modules ---- */

static size_t count_options(const struct hm_cli_command *own)
{
    size_t count = 0;
    while (own->options && own->options[count].name) {
        count++;
    }
    return count;
}

/* NULL: no options, or more than HM_CLI_OPTIONS_MAX. */
static const struct argp_option *make_options(const struct hm_cli_command *own)
{
    size_t count = count_options(own);
    if (count == 0 || count > HM_CLI_OPTIONS_MAX) {
        return NULL;
    }
    struct argp_option *options = hm_alloc(count + 1, sizeof *options);
    for (size_t i = 0; i < count; i++) {
        const struct hm_cli_option *option = &own->options[i];
        options[i] = (struct argp_option){
            .name = option->name, .key = option->key, .arg = option->value, .doc = option->help};
    }
    return options;
}

static const struct hm_command *make_command(const char *role, const struct hm_cli_command *own)
{
    struct role_command *made = hm_alloc(1, sizeof *made);
    made->own = own;
    made->role = role;
    made->command = (struct hm_command){.name = own->name,
                                        .words = own->arguments,
                                        .help = own->help,
                                        .doc = own->doc,
                                        .example = own->example,
                                        .options = make_options(own),
                                        .connects_late = true,
                                        .run = run_role_command};
    if (count_options(own) > HM_CLI_OPTIONS_MAX) {
        hm_print_error("command %s of module %s has more than %d options", own->name, role,
                       HM_CLI_OPTIONS_MAX);
    }
    return &made->command;
}

struct command_list {
    const struct hm_command **items;
    size_t count;
};

static const struct hm_command *make_group(const char *role, const struct hm_commands *table)
{
    struct command_list verbs = {0};
    for (const struct hm_cli_command *const *own = table->list; *own; own++) {
        HM_APPEND(verbs.items, verbs.count) = make_command(role, *own);
    }
    HM_APPEND(verbs.items, verbs.count) = NULL;
    struct hm_command *group = hm_alloc(1, sizeof *group);
    *group = (struct hm_command){.name = table->name ? table->name : role,
                                 .words = "COMMAND",
                                 .help = table->help,
                                 .doc = table->doc ? table->doc : table->help,
                                 .verbs = verbs.items,
                                 .completions = table->completions};
    return group;
}

/* The commands of one module. Like the module, they are never freed. */
struct module {
    char *name;
    struct command_list commands;
    struct hm_buf error; /* why the module's commands are unusable; empty: no error */
    struct module *next;
};

static void make_commands(struct module *module, const struct hm_commands *table)
{
    struct command_list *all = &module->commands;
    if (table->list) {
        HM_APPEND(all->items, all->count) = make_group(module->name, table);
    }
    for (const struct hm_cli_command *const *own = table->top_level; own && *own; own++) {
        HM_APPEND(all->items, all->count) = make_command(module->name, *own);
    }
    for (const struct hm_command *const *own = table->internal; own && *own; own++) {
        HM_APPEND(all->items, all->count) = *own;
    }
}

/* Loads the commands of a module, which need not exist. Caches the result, because help searches
 * for commands repeatedly. */
static const struct module *load_module(const struct hm_loader *loader, const char *name)
{
    static struct module *loaded;
    struct module *module = loaded;
    while (module && strcmp(module->name, name) != 0) {
        module = module->next;
    }
    if (module) {
        return module;
    }
    module = hm_alloc(1, sizeof *module);
    *module = (struct module){.name = hm_copy_text(name), .next = loaded};
    loaded = module;
    const struct hm_commands *table = hm_loader_commands(loader, name, &module->error);
    if (table) {
        make_commands(module, table);
    }
    return module;
}

/* ---- finding commands ---- */

static const struct hm_command *find_in_module(const struct module *module, const char *name)
{
    const struct hm_command **found = HM_FIND(module->commands.items, module->commands.count, one,
                                              strcmp((*one)->name, name) == 0);
    return found ? *found : NULL;
}

/* Returns the command with this name that takes precedence, or NULL. */
static const struct hm_command *find_in_all(const struct hm_loader *loader, const char *name)
{
    if (!hm_conf_name_fits(HM_CONF_LABEL, name)) { /* the name becomes part of a path */
        return NULL;
    }
    const struct hm_command *command = find_in_module(load_module(loader, name), name);
    if (!command) {
        HM_AUTO(hm_module_names_fini) struct hm_module_names names = hm_loader_names(loader);
        for (size_t i = 0; i < names.count && !command; i++) {
            command = find_in_module(load_module(loader, names.items[i]), name);
        }
    }
    return command;
}

static const struct hm_command **list_commands(const struct hm_loader *loader)
{
    struct command_list all = {0};
    HM_AUTO(hm_module_names_fini) struct hm_module_names names = hm_loader_names(loader);
    HM_EACH(names.items, names.count, name) {
        const struct module *module = load_module(loader, *name);
        HM_EACH(module->commands.items, module->commands.count, command) {
            if (find_in_all(loader, (*command)->name) == *command) {
                HM_APPEND(all.items, all.count) = *command;
            }
        }
    }
    HM_APPEND(all.items, all.count) = NULL;
    return all.items;
}

const struct hm_command *const *hm_module_commands(const char *name)
{
    static const struct hm_command **all;
    static const struct hm_command *one[2];
    HM_LOCAL(hm_loader, loader);
    hm_loader_add_defaults(&loader);
    if (!name) {
        return all = all ? all : list_commands(&loader);
    }
    one[0] = find_in_all(&loader, name);
    if (!one[0] && hm_conf_name_fits(HM_CONF_LABEL, name)) {
        const struct module *module = load_module(&loader, name);
        if (module->error.size) {
            hm_print_error("%.*s", HM_TEXT(module->error));
        }
    }
    return one;
}
