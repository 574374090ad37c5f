/* CLI subcommands of a role. The CLI looks up `hivemind ROLE COMMAND ..` in the role's module,
 * which exports this symbol in addition to hm_module:
 *
 *    const struct hm_commands hm_commands = {
 *        .abi = HM_ABI, .help = "one-line summary", .list = list};
 *
 * A module may also add top-level commands, and needs no hm_module if it has only commands.
 * Commands run in the CLI process, not in a node. They send role messages to a node (see the
 * `role_request` hook in hivemind/module.h). Usage, help, exit codes, tables and JSON work as for
 * the built-in commands. See docs/develop/plugins.md for an example. */
#ifndef HIVEMIND_COMMAND_H
#define HIVEMIND_COMMAND_H

#include <hivemind/abi.h>
#include <hivemind/status.h>

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#define HM_CLI_ARGS_MAX    32
#define HM_CLI_OPTIONS_MAX 8

/* One invocation of a command. */
struct hm_cli;
struct hm_buf;

struct hm_cli_option {
    const char *name;  /* "owner" is --owner; NULL ends the list */
    int key;           /* short option, as in -o; 256 or more for a long-only option */
    const char *value; /* placeholder for the value in help; NULL for a flag */
    const char *help;
};

struct hm_cli_command {
    const char *name;      /* one word, or two: "key add" */
    const char *arguments; /* its arguments, as help shows them: "NAME [TTL] DATA.."; NULL: none */
    const char *help;      /* one line for the command list */
    const char *doc;       /* text of its --help; NULL: `help` */
    const char *example;   /* valid arguments, shown after a usage error; or NULL */
    const struct hm_cli_option *options; /* besides --socket, --format and --timeout; or NULL */
    int (*run)(struct hm_cli *cli);      /* returns the exit code; 0: success */
};

/* Shell completion for an argument of the commands in `list`. */
struct hm_cli_completion {
    const char *argument;    /* as in `arguments`, such as "ZONE"; NULL ends the list */
    const char *description; /* shown next to each candidate */
    const char *command;     /* the command in `list` whose first table column has the candidates */
};

struct hm_command;

/* If several commands have the same name, a core command takes precedence, then the command of the
 * module with that name, then the command of the module whose name sorts first. */
struct hm_commands {
    uint32_t abi;
    const char *help;                         /* one line, for the list of `hivemind --help` */
    const char *doc;                          /* for `hivemind ROLE --help`; NULL: `help` */
    const struct hm_cli_command *const *list; /* NULL-terminated; NULL: the module has no group */
    const char *name;                         /* name of the group; NULL: the module's name */
    const struct hm_cli_completion *completions; /* may be NULL */
    /* Commands of the form `hivemind COMMAND`, with names of one word. NULL-terminated, or NULL. */
    const struct hm_cli_command *const *top_level;
    /* Like `top_level`, in the private format of the core's commands. Only for modules that are
     * built together with the program; all other modules leave it NULL. */
    const struct hm_command *const *internal;
};

/* The symbol that a module exports. */
extern const struct hm_commands hm_commands;

#ifdef __cplusplus
extern "C" {
#endif

/* ---- arguments and options ---- */

/* Returns the positional argument at the zero-based `index`, or NULL if it is absent. */
const char *hm_cli_arg(const struct hm_cli *cli, size_t index);
/* Returns the value of an option: "" for a flag, or NULL if the option is absent. */
const char *hm_cli_option(const struct hm_cli *cli, int key);
/* Parses a duration option, such as 500ms, 2s, 5m, 1h or 7d (at most 11 days), into `*ms`.
 * Returns 0 on success; `*ms` is unchanged if the option is absent. If the value is invalid,
 * prints an error and returns the exit code. */
int hm_cli_option_ms(const struct hm_cli *cli, int key, uint32_t *ms);
uint32_t hm_cli_timeout_ms(const struct hm_cli *cli);
/* Prints a usage error and a pointer to the help. Omit the final period. Returns the exit code. */
int hm_cli_usage_error(const struct hm_cli *cli, const char *format, ...)
    __attribute__((format(printf, 2, 3)));

/* Prints an error message. Omit the final period. Returns the exit code for `status`. */
int hm_cli_error(const struct hm_cli *cli, enum hm_status status, const char *format, ...)
    __attribute__((format(printf, 3, 4)));

/* ---- requests to a node ---- */

/* A reply. Valid until the next request. */
struct hm_cli_reply {
    enum hm_status status;
    const char *reason; /* error message, or "" */
    uint64_t index;     /* index of the event that the request caused; 0: none */
    const uint8_t *body;
    size_t size;
};

/* Sends a request to a node with the role, through the node that the CLI is connected to.
 * Returns 0 if the reply is HM_OK. Otherwise prints the reason and returns the exit code;
 * `reply` contains the reply if one arrived. `wait_ms` is the node's processing time, added to
 * the timeout. */
int hm_cli_request(struct hm_cli *cli, uint32_t number, const void *body, size_t size,
                   uint32_t wait_ms, struct hm_cli_reply *reply);
/* Like hm_cli_request, but for a request that may fail: returns 0 and prints nothing if any reply
 * has arrived. The status is HM_UNREACHABLE if no member has the role. Since ABI 18. */
int hm_cli_try_request(struct hm_cli *cli, uint32_t number, const void *body, size_t size,
                       uint32_t wait_ms, struct hm_cli_reply *reply);
/* Prints `plan` and prompts for confirmation, unless --yes was given. The command must define
 * that option with key 'y'. If the user declines, prints a message and returns false; exit with
 * code 1. */
bool hm_cli_confirm(struct hm_cli *cli, const char *plan);

/* ---- output ----
 *
 * A command produces both human-readable output (lines or a table) and JSON; --format selects which
 * is printed. The table and the JSON are printed after `run` returns 0. Bytes that are unsafe for a
 * terminal are replaced. */

/* Prints a line immediately. */
void hm_cli_print(struct hm_cli *cli, const char *format, ...)
    __attribute__((format(printf, 2, 3)));
/* Appends one word of a suggested shell command, quoted if necessary. Since ABI 18. */
void hm_cli_append_word(struct hm_buf *command, const char *word);
/* hm_cli_table starts a table, after printing the previous table, if any. `headings` is
 * NULL-terminated and must remain valid. hm_cli_cell appends cells row by row. */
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
/* Adds a value that is already encoded as JSON. Returns false, and adds nothing, if the JSON is
 * invalid. */
bool hm_cli_json_value(struct hm_cli *cli, const char *key, const void *json, size_t size);

#ifdef __cplusplus
}
#endif

#endif
