/* Commands of a role. The command line finds `hivemind ROLE COMMAND ..` in the role's module, which
 * exports this besides hm_module:
 *
 *     const struct hm_commands hm_commands = {
 *         .abi = HM_COMMANDS_ABI, .help = "what they are about", .list = list};
 *
 * Commands run in the process of the command line, which has no node. They ask a node, by messages
 * of the role (hivemind/module.h, hook `asked`). Usage, help, exit codes, tables and JSON are the
 * same as for all other commands. docs/MODULES.md has an example. */
#ifndef HIVEMIND_COMMAND_H
#define HIVEMIND_COMMAND_H

#include <hivemind/status.h>

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

/* The number rises when a field is appended to a struct below. Modules with a lower number can
 * still be used. */
#define HM_COMMANDS_ABI 1u

#define HM_CLI_WORDS_MAX   32
#define HM_CLI_OPTIONS_MAX 8

/* One run of a command. */
struct hm_cli;

struct hm_cli_option {
    const char *name;  /* "owner" is --owner; NULL ends the list */
    int key;           /* its letter, as in -o; 256 or more: it has none */
    const char *value; /* name of its value in help; NULL: it takes none */
    const char *help;
};

struct hm_cli_command {
    const char *name;    /* one word, or two: "key add" */
    const char *words;   /* its arguments, as help shows them: "NAME [TTL] DATA.."; NULL: none */
    const char *help;    /* one line, for the list of the commands */
    const char *doc;     /* text of its --help; NULL: `help` */
    const char *example; /* valid arguments, shown when wrong ones were given; or NULL */
    const struct hm_cli_option *options; /* besides --socket, --format and --timeout; or NULL */
    int (*run)(struct hm_cli *cli);      /* returns the exit code; 0: success */
};

struct hm_commands {
    uint32_t abi;
    const char *help;                         /* one line, for the list of `hivemind --help` */
    const char *doc;                          /* for `hivemind ROLE --help`; NULL: `help` */
    const struct hm_cli_command *const *list; /* NULL-terminated */
};

/* The symbol that a module exports. */
extern const struct hm_commands hm_commands;

#ifdef __cplusplus
extern "C" {
#endif

/* ---- what it was given ---- */

/* The argument at this place, from 0; NULL: not given. */
const char *hm_cli_word(const struct hm_cli *cli, size_t place);
/* The value of an option, "" if the option takes none; NULL: not given. */
const char *hm_cli_option(const struct hm_cli *cli, int key);
/* Reads an option whose value is a time, such as 500ms, 2s, 5m, 1h or 7d, at most 11 days. 0:
 * `*ms` has it, and is unchanged if the option is not given. Otherwise the value is no time, which
 * was printed, and this is the exit code. Since ABI number 9 of hivemind/module.h. */
int hm_cli_option_ms(const struct hm_cli *cli, int key, uint32_t *ms);
uint32_t hm_cli_timeout_ms(const struct hm_cli *cli);
/* For wrong usage: prints a sentence, given without its final dot, and how to get help. Returns the
 * exit code. */
int hm_cli_misused(const struct hm_cli *cli, const char *format, ...)
    __attribute__((format(printf, 2, 3)));

/* For a failure: prints a sentence, given without its final dot. Returns the exit code for the
 * status. */
int hm_cli_failed(const struct hm_cli *cli, enum hm_status status, const char *format, ...)
    __attribute__((format(printf, 3, 4)));

/* ---- asking a node ---- */

/* Valid until the next question. */
struct hm_cli_answer {
    enum hm_status status;
    const char *reason; /* a sentence, or "" */
    uint64_t index;     /* index of the event that the question has caused; 0: none */
    const uint8_t *body;
    size_t size;
};

/* Asks a node with the role; the node that the command talks to passes the question on. 0: the
 * answer is HM_OK. Otherwise the reason was printed, and this is the exit code; `answer` has the
 * answer if there was one. `wait_ms`: how long the node itself may take, in addition to the
 * timeout. */
int hm_cli_ask(struct hm_cli *cli, uint32_t number, const void *body, size_t size, uint32_t wait_ms,
               struct hm_cli_answer *answer);
/* Prints a plan, and asks for confirmation, unless --yes was given. The command must have that
 * option, with key 'y'. False: not confirmed, which was printed; the exit code is 1. */
bool hm_cli_confirms(struct hm_cli *cli, const char *plan);

/* ---- output ----
 *
 * A command makes its output in both forms, as lines or a table for people and as JSON; only the
 * form that --format selects is printed. The table and JSON are printed when `run` has returned 0.
 * Bytes that would confuse a terminal are replaced. */

/* Prints a line at once. */
void hm_cli_say(struct hm_cli *cli, const char *format, ...) __attribute__((format(printf, 2, 3)));
/* Begins a table with these headings, which are NULL-terminated and must stay valid; then adds its
 * cells, row by row. If there is a table already, that is printed first. */
void hm_cli_table(struct hm_cli *cli, const char *const *headings);
void hm_cli_cell(struct hm_cli *cli, const char *format, ...) __attribute__((format(printf, 2, 3)));

/* Build the JSON output: one value, usually an object or an array that is opened, filled and
 * closed. `key` is NULL for the outermost value and within arrays. */
void hm_cli_json_object(struct hm_cli *cli, const char *key);
void hm_cli_json_array(struct hm_cli *cli, const char *key);
void hm_cli_json_close(struct hm_cli *cli);
void hm_cli_json_text(struct hm_cli *cli, const char *key, const void *text, size_t size);
void hm_cli_json_number(struct hm_cli *cli, const char *key, uint64_t number);
void hm_cli_json_flag(struct hm_cli *cli, const char *key, bool flag);
/* Adds a value that is JSON already. False: it is none, and nothing was added. Since ABI number 10
 * of hivemind/module.h. */
bool hm_cli_json_value(struct hm_cli *cli, const char *key, const void *json, size_t size);

#ifdef __cplusplus
}
#endif

#endif
