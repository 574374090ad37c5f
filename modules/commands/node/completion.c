/* `hivemind complete`: shell completion from the tables of commands. The scripts in
 * docs/completion/ pass the command line, and show the result: a line per candidate,
 * NAME<TAB>DESCRIPTION, or FILES where a file name is expected. */
#include "core/base/words.h"
#include "core/io/machine/program.h"
#include "core/plugin_host/command_line/cli.h"
#include "core/plugin_host/command_line/help_topics.h"
#include "core/plugin_host/loading/module_loader.h"
#include "modules/commands/node/commands.h"

#include <stdio.h>
#include <string.h>

#define WORDS_MAX  64
#define QUERY_MS   300u /* timeout of a query; short, because the user is waiting */
#define QUERY_TIME "300ms"
#define FILES      "<files>"

struct line {
    char *words[WORDS_MAX]; /* words of the command line; only the last word may be incomplete */
    size_t count;           /* number of words; at least 1 */
    const char *socket;     /* value of --socket in the line, or NULL */
};

/* ---- names from a node ---- */

static void print_candidate(const char *before, const char *start, const char *name, size_t size,
                            const char *what)
{
    if (strncmp(name, start, strlen(start)) == 0) {
        printf("%s%.*s\t%s\n", before, (int)size, name, what);
    }
}

/* Prints the first column of a list command, such as "dns" "zones", with the description `what`. */
static void print_listed(const struct line *line, const char *const list[2], const char *what,
                         const char *before, const char *start)
{
    const char *arguments[7] = {"/proc/self/exe"};
    size_t count = 1;
    HM_LOCAL(hm_program_result, result);
    for (size_t i = 0; i < 2 && list[i]; i++) {
        arguments[count++] = list[i];
    }
    arguments[count++] = "--timeout=" QUERY_TIME;
    if (line->socket) {
        arguments[count++] = "--socket";
        arguments[count] = line->socket;
    }
    if (hm_program_run(arguments, 2 * QUERY_MS, &result) == HM_OK && result.exit_code == 0) {
        char *rest;
        const char *last = "";
        char *row = strtok_r(hm_buf_text(&result.output), "\n", &rest); /* skips the headings */
        while (row && (row = strtok_r(NULL, "\n", &rest))) {
            size_t size = strcspn(row, " ");
            bool is_row = row[size] && row[size + 1] == ' '; /* not a sentence below the table */
            row[size] = '\0';
            /* Names come from other machines, and the shell would evaluate special characters. */
            is_row = is_row && hm_text_is_word(row);
            if (is_row && strcmp(row, last) != 0) { /* a service has a row for each instance */
                print_candidate(before, start, row, size, what);
            }
            last = row;
        }
    }
}

/* ---- values of arguments and options ---- */

/* Maps the name of an argument in the help texts to candidates. NAME has a different meaning for
 * each command. */
static const struct {
    const char *value;   /* name of the argument, such as "NAME" */
    const char *scope;   /* the command, group or option that this row applies to; NULL: all */
    const char *words;   /* the description of the candidates, or FILES if `list` is not set */
    const char *list[2]; /* a command whose output lists the candidates */
} kinds[] = {
    {"NAME", "announce", "service", {"services"}},
    {"NAME", "withdraw", "service", {"services"}},
    {"NAME", "services", "service", {"services"}},
    {"NAME", "drain", "service", {"services"}},
    {"NAME", "undrain", "service", {"services"}},
    {"NAME", "pause", "service", {"services"}},
    {"NAME", "resume", "paused service", {"pause"}},
    {"NAME", "service", "service", {"services"}},
    {"NAME", "host", "node", {"members"}},
    {"NAME", "log", "log", {"log", "list"}},
    {"NODE", NULL, "node", {"members"}},
    {"FILE", NULL, FILES, {0}},
    {"BACKUP", NULL, FILES, {0}},
    {"CONFIG", NULL, FILES, {0}},
    {"PATH", NULL, FILES, {0}},
    {"DIR", NULL, FILES, {0}},
};

/* Prints the words of "a|b" that begin with `start`. */
static void print_words(const char *words, const char *before, const char *start)
{
    while (*words) {
        size_t size = strcspn(words, "|");
        print_candidate(before, start, words, size, "");
        words += size + (words[size] == '|');
    }
}

static void print_roles(const char *before, const char *start)
{
    HM_LOCAL(hm_loader, loader);
    hm_loader_add_defaults(&loader);
    HM_AUTO(hm_module_names_fini) struct hm_module_names names = hm_loader_names(&loader);
    HM_EACH(names.items, names.count, name) {
        if (hm_loader_is_role(&loader, *name)) {
            print_candidate(before, start, *name, strlen(*name), "");
        }
    }
}

/* Prints the candidates that a module declares for an argument. Returns false if there is no such
 * declaration. */
static bool print_declared(const struct line *line, const struct hm_command *group,
                           const char *value, const char *start)
{
    for (const struct hm_cli_completion *row = group->completions; row && row->argument; row++) {
        if (strcmp(row->argument, value) == 0) {
            print_listed(line, (const char *const[]){group->name, row->command}, row->description,
                         "", start);
            return true;
        }
    }
    return false;
}

/* Prints the candidates for an argument such as "NAME", or for a choice such as "table|json".
 * `start` is the part of the word to complete, `before` what precedes it. */
static void print_values(const struct line *line, const char *value, const char *const scopes[2],
                         const char *before, const char *start)
{
    if (value[0] >= 'a' && value[0] <= 'z') {
        print_words(value, before, start);
        return;
    }
    if (strcmp(value, "ROLE") == 0) {
        print_roles(before, start);
        return;
    }
    for (size_t i = 0; i < HM_COUNT(kinds); i++) {
        const char *scope = kinds[i].scope;
        if (strcmp(kinds[i].value, value) != 0 ||
            (scope && strcmp(scope, scopes[0]) != 0 && strcmp(scope, scopes[1]) != 0)) {
            continue;
        }
        if (kinds[i].list[0]) {
            print_listed(line, kinds[i].list, kinds[i].words, before, start);
        } else {
            puts(FILES);
        }
        return;
    }
}

/* ---- options ---- */

/* Finds the option that "--name", "--name=..." or "-n" means; NULL: none. */
static const struct argp_option *find_option(const struct hm_command *command, const char *word)
{
    const struct argp_option *const tables[] = {command->options,
                                                command->is_local ? NULL : hm_options_argp.options};
    for (size_t i = 0; i < 2; i++) {
        for (const struct argp_option *one = tables[i]; one && one->name; one++) {
            size_t size = strlen(one->name);
            if (word[0] == '-' && (word[1] == '-' ? strncmp(word + 2, one->name, size) == 0 &&
                                                        (!word[2 + size] || word[2 + size] == '=')
                                                  : word[1] == one->key && !word[2])) {
                return one;
            }
        }
    }
    return NULL;
}

static void print_options(const struct hm_command *command, const char *start)
{
    const struct argp_option *const tables[] = {command->options,
                                                command->is_local ? NULL : hm_options_argp.options};
    for (size_t i = 0; i < 2; i++) {
        for (const struct argp_option *one = tables[i]; one && one->name; one++) {
            char name[64];
            snprintf(name, sizeof name, "--%s%s", one->name,
                     one->arg && !(one->flags & OPTION_ARG_OPTIONAL) ? "=" : "");
            print_candidate("", start, name, strlen(name), one->doc);
        }
    }
    print_candidate("", start, "--help", 6, "Give this help list");
}

/* ---- the command line ---- */

/* Copies the name of argument `number` of "NAME [DATA|-]" into `value`, without brackets. False:
 * there is none. */
static bool find_argument_name(const char *words, size_t number, char value[32])
{
    for (; words && *words; words += strspn(words, " ")) {
        size_t size = strcspn(words, " ");
        if (number-- == 0) {
            bool optional = *words == '[';
            snprintf(value, 32, "%.*s", (int)(size - 2 * optional), words + optional);
            return *value != '-';
        }
        words += size;
    }
    return false;
}

static void complete_command(const struct line *line, const struct hm_command *group,
                             const struct hm_command *command, size_t at)
{
    const char *last = line->words[line->count - 1];
    const char *const scopes[2] = {command->name, group->name ? group->name : ""};
    const struct argp_option *option = NULL;
    size_t argument_count = 0;
    for (; at < line->count - 1; at++) {
        if (option) { /* this word is the value of the option before it */
            option = NULL;
            continue;
        }
        option = find_option(command, line->words[at]);
        if (line->words[at][0] != '-') {
            argument_count++;
        }
        if (option &&
            (!option->arg || option->flags & OPTION_ARG_OPTIONAL || strchr(line->words[at], '='))) {
            option = NULL;
        }
    }
    char *equals = last[0] == '-' ? strchr(last, '=') : NULL;
    char before[64] = "";
    if (equals) {
        option = find_option(command, last);
        snprintf(before, sizeof before, "%.*s", (int)(equals + 1 - last), last);
    }
    if (option && option->arg) {
        const char *const own[2] = {option->name, option->name};
        print_values(line, option->arg, own, before, equals ? equals + 1 : last);
    } else if (last[0] == '-') {
        print_options(command, last);
    } else {
        char value[32];
        if (find_argument_name(command->words, argument_count, value) &&
            !print_declared(line, group, value, last)) {
            print_values(line, value, scopes, "", last);
        }
    }
}

/* Returns how many words from `at` form the command's name, such as 2 for "key add", or 0. */
static size_t count_name_words(const struct line *line, size_t at, const struct hm_command *command)
{
    size_t size = strlen(line->words[at]);
    if (strncmp(command->name, line->words[at], size) != 0) {
        return 0;
    }
    const char *rest = command->name + size;
    if (*rest == '\0') {
        return 1;
    }
    if (*rest == ' ' && at + 2 < line->count && strcmp(rest + 1, line->words[at + 1]) == 0) {
        return 2;
    }
    return 0;
}

/* Completes a command name in a group. For "key add", offers `key` first and then `add`. */
static void complete_name(const struct hm_command *group, const char *before, const char *last)
{
    size_t skip = before ? strlen(before) + 1 : 0;
    const char *previous = "";
    for (const struct hm_command *const *verb = hm_command_all(group); *verb; verb++) {
        const char *name = (*verb)->name;
        if ((*verb)->hidden ||
            (before && (strncmp(name, before, skip - 1) != 0 || name[skip - 1] != ' '))) {
            continue;
        }
        size_t size = strcspn(name + skip, " ");
        if (strncmp(previous, name + skip, size + 1) != 0) {
            print_candidate("", last, name + skip, size, name[skip + size] ? "" : (*verb)->help);
        }
        previous = name + skip;
    }
}

static void complete_line(const struct hm_command *outermost, const struct line *line)
{
    const struct hm_command *group = outermost;
    const char *last = line->words[line->count - 1];
    for (size_t at = 1; at < line->count - 1; at++) {
        const struct hm_command *const *verb = hm_command_all(group);
        while (*verb && !count_name_words(line, at, *verb)) {
            verb++;
        }
        if (!*verb && strcmp(line->words[at], "help") == 0) {
            continue;
        }
        if (!*verb || !(*verb)->verbs) {
            if (*verb) {
                complete_command(line, group, (*verb)->alias_of ? (*verb)->alias_of : *verb,
                                 at + count_name_words(line, at, *verb));
            } else if (at + 2 == line->count) {
                complete_name(group, line->words[at], last);
            }
            return;
        }
        group = *verb;
    }
    complete_name(group, NULL, last);
    if (line->count != 3 || strcmp(line->words[1], "help") != 0) {
        return;
    }
    print_candidate("", last, HM_TOPIC_LIST, strlen(HM_TOPIC_LIST), "list the topics");
    for (const struct hm_topic *topic = hm_topics(); topic->name; topic++) {
        print_candidate("", last, topic->name, strlen(topic->name), topic->summary);
    }
}

static int run_complete(struct hm_invocation *invocation)
{
    struct line line = {0};
    char text[4096];
    char *rest;
    snprintf(text, sizeof text, "%s", invocation->words[0]);
    size_t size = strlen(text);
    bool begins = size == 0 || text[size - 1] == ' '; /* a new word begins at the cursor */
    for (char *word = strtok_r(text, " ", &rest); word && line.count < WORDS_MAX - 1;
         word = strtok_r(NULL, " ", &rest)) {
        if (line.count && strcmp(line.words[line.count - 1], "--socket") == 0) {
            line.socket = word;
        } else if (strncmp(word, "--socket=", 9) == 0) {
            line.socket = word + 9;
        }
        line.words[line.count++] = word;
    }
    if (begins) {
        line.words[line.count++] = text + size;
    }
    if (line.count > 1) {
        complete_line(invocation->outermost, &line);
    }
    return EXIT_OK;
}

const struct hm_command hm_command_complete = {
    .name = "complete",
    .words = "LINE",
    .help = "print shell completions for a command line",
    .hidden = true,
    .is_local = true,
    .run = run_complete,
};
