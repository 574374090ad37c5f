/* Command line parsing: finds a command in its group, parses words and options with argp, and runs
 * it. */
#include "core/base/secrets.h"
#include "core/base/words.h"
#include "core/conf/error_list.h"
#include "core/plugin_host/command_line/cli.h"
#include "core/plugin_host/command_line/help_topics.h"

#include <errno.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#define COMMANDS_MAX 128

/* ---- groups of commands ---- */

/* Prints the name and arguments of a command, such as "append NAME [DATA|-]". */
static int print_use(char *out, size_t size, const struct hm_command *command)
{
    return snprintf(out, size, "%s%s%s", command->name, command->words ? " " : "",
                    command->words ? command->words : "");
}

/* Returns the command called `name` in a NULL-terminated list, or NULL. */
static const struct hm_command *find_verb(const struct hm_command *const *verbs, const char *name)
{
    while (*verbs && strcmp((*verbs)->name, name) != 0) {
        verbs++;
    }
    return *verbs;
}

static bool is_one_of(const char *word, const char *const *list)
{
    while (*list && strcmp(word, *list) != 0) {
        list++;
    }
    return *list != NULL;
}

const struct hm_command *const *hm_command_all(const struct hm_command *group)
{
    /* Static suffices: only the outermost group has commands of modules. */
    static const struct hm_command *all[COMMANDS_MAX + 1];
    size_t count = 0;
    if (!group->module_commands) {
        return group->verbs;
    }
    for (const struct hm_command *const *verb = group->verbs; *verb; verb++) {
        HM_ASSERT(count < COMMANDS_MAX);
        all[count++] = *verb;
    }
    for (const struct hm_command *const *verb = group->module_commands(NULL);
         *verb && count < COMMANDS_MAX; verb++) {
        if (!find_verb(group->verbs, (*verb)->name)) {
            all[count++] = *verb;
        }
    }
    all[count] = NULL;
    return all;
}

static bool has_own_line(const struct hm_command *command)
{
    return !command->hidden && !command->alias_of;
}

static int width_of(const struct hm_command *const *verbs)
{
    char use[80];
    int width = 0;
    for (; *verbs; verbs++) {
        int size = has_own_line(*verbs) ? print_use(use, sizeof use, *verbs) : 0;
        if (size > width) {
            width = size;
        }
    }
    return width;
}

/* Appends the line of a command, which is one of `all`. The scripts in docs/ parse the line. */
static void put_verb(const struct hm_command *const *all, const struct hm_command *command,
                     struct hm_buf *out)
{
    char use[80];
    if (!has_own_line(command)) {
        return;
    }
    print_use(use, sizeof use, command);
    hm_buf_printf(out, "  %-*s  %s", width_of(all), use, command->help);
    for (const struct hm_command *const *verb = all; *verb; verb++) {
        if ((*verb)->alias_of == command) {
            hm_buf_printf(out, " (alias: %s)", (*verb)->name);
        }
    }
    hm_put_u8(out, '\n');
}

static bool is_in_section(const struct hm_command *group, const char *name)
{
    for (const struct hm_help_section *section = group->sections; section && section->heading;
         section++) {
        if (section->names && is_one_of(name, section->names)) {
            return true;
        }
    }
    return false;
}

/* Prints nothing if none of the section's commands is installed. */
static void print_section(const struct hm_command *group, const struct hm_help_section *section,
                          FILE *out)
{
    HM_LOCAL(hm_buf, lines);
    const struct hm_command *const *all = hm_command_all(group);
    if (section->names) {
        for (const char *const *name = section->names; *name; name++) {
            const struct hm_command *command = find_verb(all, *name);
            if (command) {
                put_verb(all, command, &lines);
            }
        }
    } else {
        for (const struct hm_command *const *verb = all; *verb; verb++) {
            if (!is_in_section(group, (*verb)->name)) {
                put_verb(all, *verb, &lines);
            }
        }
    }
    if (lines.size == 0) {
        return;
    }
    if (section->heading) {
        fprintf(out, "%s:\n", section->heading);
    }
    fprintf(out, "%s\n", hm_buf_text(&lines));
}

static void print_help(const struct hm_command *group, const char *path, FILE *out)
{
    const char *const doc = group->doc;
    const size_t first = strcspn(doc, "\v");
    fprintf(out, "Usage: %s COMMAND [OPTION...]\n%.*s\n\n", path, (int)first, doc);
    if (group->sections) {
        for (const struct hm_help_section *section = group->sections; section->heading; section++) {
            print_section(group, section, out);
        }
    } else {
        print_section(group, &(struct hm_help_section){0}, out);
    }
    fprintf(out, "Run `%s COMMAND --help` for details about a command.%s\n", path,
            doc[first] ? doc + first + 1 : "");
}

static int unknown_command(const struct hm_command *group, const char *path, const char *word)
{
    const char *nearest = NULL;
    for (const struct hm_command *const *verb = hm_command_all(group); *verb; verb++) {
        size_t size = strlen(word);
        if (strncmp((*verb)->name, word, size) == 0 && (*verb)->name[size] == ' ') {
            nearest = (*verb)->name; /* "key add" for "key" */
            break;
        }
        nearest = hm_text_best_match(word, nearest, (*verb)->name);
    }
    if (word[0] == '-') {
        hm_print_error("option %s must come after the command: `%s COMMAND [OPTION...]`",
                       HM_QUOTED(word), path);
    } else if (nearest) {
        hm_print_error(
            "unknown command %s: did you mean '%s'? Run `%s --help` to list all commands",
            HM_QUOTED(word), nearest, path);
    } else {
        hm_print_error("unknown command %s. Run `%s --help` to list all commands", HM_QUOTED(word),
                       path);
    }
    return EXIT_USAGE;
}

static const struct hm_command *find_command(const struct hm_command *group, const char *word)
{
    const struct hm_command *command = find_verb(group->verbs, word);
    return command || !group->module_commands ? command : *group->module_commands(word);
}

/* Returns whether `hivemind help WORDS` refers to the manual instead of a command. If a command and
 * a topic have the same name, the topic wins, because the command also has --help. */
static bool is_manual_request(const struct hm_command *outermost, int count, char **words)
{
    const struct hm_topic *topic = hm_topic_find(words[0]);
    if (!find_command(outermost, words[0])) {
        return true;
    }
    return count == 1 && topic && strcmp(topic->name, words[0]) == 0;
}

static int print_manual(const struct hm_command *outermost, int count, char **words)
{
    if (count == 1 && strcmp(words[0], HM_TOPIC_LIST) == 0) {
        return hm_topics_print();
    }
    const struct hm_topic *topic = count == 1 ? hm_topic_find(words[0]) : NULL;
    if (!topic) {
        return hm_topic_search(words, (size_t)count);
    }
    if (find_command(outermost, words[0])) {
        printf("For the usage of the command, run `hivemind %s --help`.\n\n", words[0]);
    }
    return hm_topic_print(topic);
}

static int run_command(const struct hm_command *outermost, const struct hm_command *command,
                       int argc, char **argv);

static int run_group(const struct hm_command *outermost, const struct hm_command *group, int argc,
                     char **argv)
{
    static const char *const help[] = {"help", "--help", "-h", "-?", NULL};
    static const char *const version[] = {"--version", "-V", NULL};
    char option[] = "--help";
    char *word = argc > 1 ? argv[1] : NULL;
    bool helps = word && is_one_of(word, help);
    if (!word || (helps && (argc == 2 || is_one_of(argv[2], help)))) {
        print_help(group, argv[0], word ? stdout : stderr);
        return word ? EXIT_OK : EXIT_USAGE;
    }
    if (is_one_of(word, version)) {
        puts(argp_program_version);
        return EXIT_OK;
    }
    if (helps && group == outermost && is_manual_request(outermost, argc - 2, argv + 2)) {
        return print_manual(outermost, argc - 2, argv + 2);
    }
    if (helps) { /* "help log append" is "log append --help" */
        memmove(argv + 1, argv + 2, (size_t)(argc - 2) * sizeof *argv);
        argv[argc - 1] = option;
        word = argv[1];
    }
    char pair[32]; /* a role may have a command of two words, "key add" */
    if (!group->module_commands && argc > 2 &&
        (size_t)snprintf(pair, sizeof pair, "%s %s", word, argv[2]) < sizeof pair &&
        find_command(group, pair)) {
        word = pair;
        argv[1] = argv[0];
        argv++;
        argc--;
    }
    const struct hm_command *command = find_command(group, word);
    if (command) {
        char path[128];
        snprintf(path, sizeof path, "%s %s", argv[0], word);
        argv[1] = path;
        return run_command(outermost, command, argc - 1, argv + 1);
    }
    return unknown_command(group, argv[0], word);
}

/* ---- one command ---- */

static size_t command_index(const struct hm_command *command, int key)
{
    size_t index = 0;
    while (command->options[index].key != key) {
        HM_ASSERT(command->options[index].name != NULL);
        index++;
    }
    HM_ASSERT(index < HM_COMMAND_OPTIONS_MAX);
    return index;
}

const char *hm_invocation_option(const struct hm_invocation *invocation, int key)
{
    return invocation->texts[command_index(invocation->command, key)];
}

void hm_invocation_format(const struct hm_invocation *invocation, const char *secret,
                          struct hm_buf *out)
{
    hm_buf_append_text(out, invocation->call[0]);
    for (char **word = invocation->call + 1; *word; word++) {
        hm_put_u8(out, ' ');
        hm_text_put_word(out, *word == secret && strcmp(secret, "-") != 0 ? "TOKEN" : *word);
    }
}

int hm_read_standard_input(size_t max_bytes, struct hm_buf *input)
{
    size_t got = 1;
    while (got > 0 && input->size <= max_bytes) {
        uint8_t *into = hm_buf_extend(input, 65536);
        got = fread(into, 1, 65536, stdin);
        input->size -= 65536 - got;
    }
    if (ferror(stdin)) {
        hm_print_error("cannot read standard input: %s", strerror(errno));
        return EXIT_FAILED;
    }
    return EXIT_OK;
}

int hm_invocation_read_data(const struct hm_invocation *invocation, const char *text,
                            size_t max_bytes, struct hm_buf *input, struct hm_bytes *out)
{
    bool reads = strcmp(text, "-") == 0;
    if (reads && hm_read_standard_input(max_bytes + 1, input) != EXIT_OK) {
        return EXIT_FAILED;
    }
    *out = reads ? hm_buf_view(input) : hm_bytes_of_text(text);
    if (hm_invocation_option(invocation, 'n') && out->size && out->data[out->size - 1] == '\n') {
        out->size--;
    }
    if (out->size > max_bytes) {
        hm_print_error("cannot send the data: it exceeds the limit of %zu bytes. Store large data "
                       "elsewhere and send a reference to it",
                       max_bytes);
        return EXIT_USAGE;
    }
    return EXIT_OK;
}

void hm_check_trim(const struct hm_invocation *invocation, struct argp_state *state,
                   const char *text)
{
    if (hm_invocation_option(invocation, 'n') && strcmp(text, "-") != 0) {
        argp_error(state, "--trim-newline applies only to standard input: use - as DATA");
    }
}

/* Returns the maximum or, with `least`, the minimum number of arguments of a command. In
 * `words`, arguments precede options ("-c FILE", "[--owner OWNER]"), and ".." marks a repeatable
 * argument. */
static size_t argument_count(const struct hm_command *command, bool least)
{
    size_t count = 0;
    const char *at = command->words;
    while (at && *at && *at != '-' && strncmp(at, "[-", 2) != 0) {
        size_t size = strcspn(at, " ");
        bool repeats = size > 2 && memcmp(at + size - 2, "..", 2) == 0;
        if (repeats && !least) {
            return HM_COMMAND_ARGUMENTS_MAX;
        }
        if (!least || *at != '[') {
            count++;
        }
        at += size;
        if (*at == ' ') {
            at++;
        }
    }
    return count;
}

void hm_refuse_arguments(const struct hm_command *command, struct argp_state *state,
                         const char *surplus)
{
    char what[256] = "";
    if (surplus && argument_count(command, false) == HM_COMMAND_ARGUMENTS_MAX) {
        snprintf(what, sizeof what, "too many arguments (at most %u), starting at %s; ",
                 HM_COMMAND_ARGUMENTS_MAX, HM_QUOTED(surplus));
    } else if (surplus) {
        snprintf(what, sizeof what, "unexpected argument %s; ", HM_QUOTED(surplus));
    }
    if (command->example && command->words) {
        argp_error(state, "%sexpected %s, for example `%s %s`", what, command->words, state->name,
                   command->example);
    } else {
        argp_error(state, "%sexpected %s", what, command->words ? command->words : "only options");
    }
}

/* Writes argp's error output with secrets redacted, because argp quotes arguments. */
static ssize_t write_error(void *, const char *data, size_t size)
{
    HM_LOCAL(hm_buf, text);
    HM_LOCAL(hm_buf, safe);
    hm_buf_append(&text, data, size);
    hm_hide_secrets(&safe, hm_buf_text(&text));
    (void)!write(STDERR_FILENO, safe.data, safe.size);
    return (ssize_t)size;
}

/* The shell divides `--option a, b` into the value `a,` and a surplus argument. */
static void refuse_divided_list(const struct hm_invocation *invocation, struct argp_state *state)
{
    for (size_t i = 0; i < HM_COUNT(invocation->texts); i++) {
        const char *text = invocation->texts[i];
        if (text && *text && text[strlen(text) - 1] == ',') {
            argp_error(state,
                       "the value of --%s ends with a comma: remove the space after the comma, or "
                       "quote the whole value",
                       invocation->command->options[i].name);
        }
    }
}

static error_t parse_option(int key, char *arg, struct argp_state *state)
{
    struct hm_invocation *invocation = state->input;
    const struct hm_command *command = invocation->command;
    switch (key) {
    case ARGP_KEY_INIT:
        state->err_stream = fopencookie(NULL, "w", (cookie_io_functions_t){.write = write_error});
        if (!command->is_local) {
            state->child_inputs[0] = &invocation->options;
        }
        return 0;
    case ARGP_KEY_ARG:
        if (state->arg_num >= argument_count(command, false)) {
            refuse_divided_list(invocation, state);
            hm_refuse_arguments(command, state, arg);
        }
        invocation->words[state->arg_num] = arg;
        return 0;
    case ARGP_KEY_END:
        if (state->arg_num < argument_count(command, true)) {
            if (command->option) {
                command->option(invocation, ARGP_KEY_END, nullptr, state);
            }
            hm_refuse_arguments(command, state, NULL);
        }
        if (command->check) {
            command->check(invocation, state);
        }
        return 0;
    default:
        if (key >= ARGP_KEY_END) {
            return ARGP_ERR_UNKNOWN; /* a key of argp itself, not of an option */
        }
        size_t index = command_index(command, key);
        if (!command->option && arg && invocation->texts[index] &&
            strcmp(arg, invocation->texts[index]) != 0) {
            const bool is_list = strchr(command->options[index].arg, ',') != nullptr;
            argp_error(state, "--%s can be given only once. %s", command->options[index].name,
                       is_list ? "Separate the values with commas"
                               : "Run the command once for each value");
        }
        invocation->texts[index] = arg ? arg : "";
        if (command->option) {
            command->option(invocation, key, arg, state);
        }
        return 0;
    }
}

static bool has_short_name(const struct argp_option *options, int short_name)
{
    for (; options && (options->name || options->key || options->doc); options++) {
        if (options->key == short_name) {
            return true;
        }
    }
    return false;
}

static bool accepts_short_name(const struct hm_command *command, int short_name)
{
    if (strchr("-?V", short_name) || has_short_name(command->options, short_name)) {
        return true;
    }
    return !command->is_local && has_short_name(hm_options_argp.options, short_name);
}

/* Returns an argument that would be mistaken for an option, such as "-all" in an SPF record, or
 * NULL. An argument after an option is skipped, because it may be the option's value. */
static const char *find_dashed(const struct hm_command *command, int argc, char **argv)
{
    for (int i = 2; i < argc && strcmp(argv[i - 1], "--") != 0; i++) {
        int short_name = argv[i][0] == '-' ? argv[i][1] : 0;
        if (short_name && argv[i - 1][0] != '-' && !accepts_short_name(command, short_name)) {
            return argv[i];
        }
    }
    return NULL;
}

static bool starts_without_node(const struct hm_invocation *invocation)
{
    const struct hm_command *command = invocation->command;
    if (command->is_local || command->connects_late) {
        return true;
    }
    if (command->is_local_without_arguments && !invocation->words[0]) {
        return true;
    }
    return command->local_option && hm_invocation_option(invocation, command->local_option);
}

static int run_one(const struct hm_command *outermost, const struct hm_command *called, int argc,
                   char **argv)
{
    const struct hm_command *command = called->alias_of ? called->alias_of : called;
    const char *dashed = find_dashed(command, argc, argv);
    if (dashed) {
        hm_print_error(
            "unknown option %s. If an argument contains a word that starts with -, quote "
            "the whole argument, or put -- before the arguments",
            HM_QUOTED(dashed));
        return EXIT_USAGE;
    }
    static const struct argp_child children[] = {{&hm_options_argp, 0, NULL, 0}, {0}};
    /* Argp leaks memory if it is given an empty option table. */
    bool has_options = command->options && command->options->name;
    HM_LOCAL(hm_buf, doc);
    hm_buf_append_text(&doc, command->doc ? command->doc : command->help);
    if (command->example) {
        hm_buf_printf(&doc, "%sExample: `%s %s`", strchr(hm_buf_text(&doc), '\v') ? "\n\n" : "\v",
                      argv[0], command->example);
    }
    const struct argp argp = {.options = has_options ? command->options : NULL,
                              .parser = parse_option,
                              .args_doc = command->words,
                              .doc = hm_buf_text(&doc),
                              .children = command->is_local ? NULL : children};
    struct hm_invocation invocation = {.command = command, .outermost = outermost, .call = argv};
    invocation.own = command->context_bytes ? hm_alloc(1, command->context_bytes) : NULL;
    /* Container labels are untrusted, so disable argp's built-in options, which include --HANG. */
    argp_parse(&argp, argc, argv, argc > 1 && strcmp(argv[1], "--label") == 0 ? ARGP_NO_HELP : 0,
               NULL, &invocation);
    bool alone = starts_without_node(&invocation);
    int code = alone ? EXIT_OK : hm_client_open(&invocation.client, &invocation.options);
    if (code == EXIT_OK) {
        code = command->run(&invocation);
        if (!alone) {
            hm_client_close(&invocation.client);
        }
    }
    hm_free(invocation.own);
    return code;
}

static int run_command(const struct hm_command *outermost, const struct hm_command *command,
                       int argc, char **argv)
{
    if (command->verbs) {
        return run_group(outermost, command, argc, argv);
    }
    return run_one(outermost, command, argc, argv);
}

int hm_command_main(const struct hm_command *command, int argc, char **argv)
{
    return run_command(command, command, argc, argv);
}
