/* Shared by all commands: the command table, common options, requests to a node, and output. */
#pragma once

#include "core/io/control_socket/control_socket.h"
#include "core/plugin_host/output/json.h"
#include "core/plugin_host/output/text_table.h"
#include "core/wire/message.h"

#include <hivemind/base.h>
#include <hivemind/command.h>
#include <hivemind/conf.h>

#include <argp.h>

/* Exit codes of the command line. hm_status_exit_code gives those for a status. */
enum { EXIT_OK = 0, EXIT_FAILED = 1, EXIT_USAGE = 2, EXIT_NOT_FOUND = 3, EXIT_UNREACHABLE = 4 };

/* ---- common_options.c: options of every command that talks to a node ---- */

struct hm_options {
    /* Path of the control socket; NULL: $HIVEMIND_SOCKET, else the socket of the only running
     * node. */
    const char *socket;
    bool json;
    uint32_t timeout_ms; /* request timeout; 5 s by default */
};

/* A child parser for argp. Its input is a struct hm_options. */
extern const struct argp hm_options_argp;

/* Returns true if the role is available on this machine. Otherwise may append "; did you mean
 * ..?" to `hint`. */
bool hm_role_is_known(const char *word, struct hm_buf *hint);

/* Parse the value of an option or argument. `what` names it in the message. A bad value ends the
 * program with a usage error. */
uint64_t hm_option_number(struct argp_state *state, const char *text, const char *what,
                          uint64_t low, uint64_t high);
struct hm_name hm_option_name(struct argp_state *state, const char *text, const char *what);
struct hm_name hm_option_service(struct argp_state *state, const char *text);
/* Converts a domain name to lowercase in place, and removes a trailing dot. The result points
 * into `text`. */
struct hm_bytes hm_option_domain(struct argp_state *state, char *text, const char *what);
/* Parses seconds with a fraction, or a number with a unit (500ms, 2s, 5m, 1h, 7d). In milliseconds,
 * at most 1e9. */
uint32_t hm_option_duration(struct argp_state *state, const char *text, const char *what);
/* Like hm_option_duration, but returns false, with `*ms` unchanged, if `text` is invalid. */
bool hm_read_duration(const char *text, uint32_t *ms);

/* ---- node_client.c: the connection to a node ---- */

struct hm_client {
    struct hm_control_client control;
    uint32_t timeout_ms;
    struct hm_arena arena;        /* memory of the last reply */
    enum hm_status silent_status; /* an error status that is not printed; HM_OK: none */
    char socket[108];             /* path of the control socket, for reconnecting */
};

/* Connects to the node. Returns EXIT_OK, or the exit code after printing the reason to stderr. */
int hm_client_open(struct hm_client *client, const struct hm_options *options);
void hm_client_close(struct hm_client *client);
/* Sends a request and waits for a message of kind `want`, `wait_ms` longer than the timeout.
 * Returns EXIT_OK, or the exit code after printing the reason. `reply` is valid until the next
 * request. */
int hm_client_request(struct hm_client *client, const struct hm_message *request, uint32_t wait_ms,
                      enum hm_message_kind want, struct hm_message *reply);
/* Like hm_client_request, but also prints an error status in the reply (hm_answer_status), and
 * returns its exit code. */
int hm_client_answer(struct hm_client *client, const struct hm_message *request, uint32_t wait_ms,
                     enum hm_message_kind want, struct hm_message *reply);
/* Returns the entry of the node that sent this list, or NULL if the list does not contain it. */
const struct hm_member_view *hm_client_find_self(const struct hm_members_reply *members);
/* Prints the error for a failed hm_control_request, and returns the exit code. */
int hm_print_no_response(enum hm_status status, uint32_t waited_ms);

/* ---- command_line.c: commands and groups ---- */

#define HM_COMMAND_ARGUMENTS_MAX 32
#define HM_COMMAND_OPTIONS_MAX   24 /* excludes the common options */

/* The parsed command line. */
struct hm_invocation {
    const struct hm_command *command;
    const struct hm_command *outermost; /* the command that was passed to hm_command_main */
    char **call;               /* the NULL-terminated arguments, starting with the command's name */
    struct hm_options options; /* unset when the command is `is_local` */
    const char *words[HM_COMMAND_ARGUMENTS_MAX]; /* positional arguments; NULL: not given */
    const char *texts[HM_COMMAND_OPTIONS_MAX]; /* values of the command's own options, in the order
                                                  of its table */
    struct hm_client client;                   /* connected, unless the command needs no node */
    void *own; /* the command's private state: `context_bytes` bytes, initially zero */
};

/* The request that a command from modules/lib/output/operations.def sends. */
struct hm_operation {
    struct hm_message question; /* the request to send, before the parameters are filled in */
    enum hm_message_kind answer;
    const struct hm_conf_key *parameters; /* arguments, then options; ends with {0} */
};

/* A section in the help of a group. */
struct hm_help_section {
    const char *heading;
    /* The names of its commands, NULL-terminated. NULL: the commands that no section names. */
    const char *const *names;
};

struct hm_command {
    const char *name;
    /* The arguments as help shows them, such as "NAME [DATA|-]", which also determine how many
     * are accepted. An entry that begins with a hyphen is a required option. NULL: no arguments. */
    const char *words;
    const char *help; /* one line, for the list of commands */
    const char *doc;  /* text of --help; \v separates what follows the options. NULL: `help` */
    /* Makes this a group: its commands, NULL-terminated. Of the fields below a group uses only
     * `hidden`, `sections`, `completions` and `module_commands`. */
    const struct hm_command *const *verbs;
    /* Makes this an alias of another command of the same group, which parses the arguments and
     * runs. Help names the alias in the line of that command. Only `name` and `help` of the alias
     * are used. */
    const struct hm_command *alias_of;
    bool hidden; /* for other programs: help does not list it */
    /* For a group: the sections of its help, which end with {0}. NULL: one list, in the order of
     * `verbs`. */
    const struct hm_help_section *sections;
    const struct hm_cli_completion *completions; /* for a group; may be NULL */
    /* For a group: returns the NULL-terminated commands of modules, either all of them or only the
     * command called `name`. May be NULL. */
    const struct hm_command *const *(*module_commands)(const char *name);
    bool is_local;                   /* needs no node, and lacks the common options */
    bool is_local_without_arguments; /* needs no node when called without arguments */
    bool connects_late;              /* the command connects hm_invocation.client itself */
    int local_option;                /* key of an option with which it needs no node; 0: none */
    const char *example;             /* example arguments for help and usage errors; may be NULL */
    const struct argp_option *options;    /* excluding the common options */
    const struct hm_operation *operation; /* NULL: the command is not in operations.def */
    size_t context_bytes;                 /* size of hm_invocation.own */
    /* Gets each option in order, then ARGP_KEY_END if an argument is missing. May be NULL. */
    void (*option)(struct hm_invocation *invocation, int key, char *text, struct argp_state *state);
    /* Called after parsing. Ends the program with argp_error if something is wrong. May be NULL. */
    void (*check)(struct hm_invocation *invocation, struct argp_state *state);
    int (*run)(struct hm_invocation *invocation); /* returns the exit code */
};

/* Returns all commands of a group, including the commands of modules. The list is NULL-terminated,
 * and valid until the next call. */
const struct hm_command *const *hm_command_all(const struct hm_command *group);

/* Returns the value of the command's option with this key, or NULL if it was not given. */
const char *hm_invocation_option(const struct hm_invocation *invocation, int key);

/* Appends the command line, quoted for the shell, for messages that suggest repeating it. The
 * argument `secret` is replaced with TOKEN; it may be NULL. */
void hm_invocation_format(const struct hm_invocation *invocation, const char *secret,
                          struct hm_buf *out);

/* Exits with a usage error that lists the command's arguments. `surplus` is the first extra
 * argument, or NULL if there are too few. */
void hm_refuse_arguments(const struct hm_command *command, struct argp_state *state,
                         const char *surplus);

/* Runs the command, or for a group the one that argv[1] names. argv[0] is the name of the
 * program; argv is changed. Returns the exit code, or ends the program after a usage
 * error. */
int hm_command_main(const struct hm_command *command, int argc, char **argv);

/* ---- module_commands.c: commands of modules ---- */

/* Returns the groups and top-level commands that the installed modules define: all of them, or only
 * the command called `name`. Loads no other module if the module `name` has that command. The list
 * is NULL-terminated, and valid until the next call. */
const struct hm_command *const *hm_module_commands(const char *name);

/* ---- prompt.c ---- */

/* Prompts for confirmation, unless option 'y' was given. Returns true only for the answer "yes". */
bool hm_prompt_confirm(const struct hm_invocation *invocation);
/* Reads a line with a secret from standard input, without echo on a terminal. Prints an error
 * and returns false if there is none. The caller wipes `out`. */
bool hm_prompt_read_secret(const char *what, char *out, size_t size);

/* Appends standard input to `input`, and stops early once `input` exceeds `max_bytes`. Returns
 * EXIT_OK, or the exit code after printing the reason. */
int hm_read_standard_input(size_t max_bytes, struct hm_buf *input);
/* hm_invocation_read_data returns a command's data: `text` itself or, if `text` is "-", up to
 * `max_bytes` bytes of standard input, stored in `input`. The command must have the option
 * HM_OPTION_TRIM, which removes a trailing newline. Returns EXIT_OK, or the exit code after
 * printing the reason. */
#define HM_OPTION_TRIM \
    {"trim-newline", 'n', NULL, 0, "Remove the trailing newline from standard input"}
int hm_invocation_read_data(const struct hm_invocation *invocation, const char *text,
                            size_t max_bytes, struct hm_buf *input, struct hm_bytes *out);
/* For a `check` callback: rejects -n unless the data comes from standard input. */
void hm_check_trim(const struct hm_invocation *invocation, struct argp_state *state,
                   const char *text);

/* ---- printer.c ---- */

void hm_text_table_print(const struct hm_text_table *table);
/* Prints the value on several lines, and releases it. */
void hm_json_print(json_t *json);
/* Prints the value on one line, for streams of values, and releases it. */
void hm_json_print_line(json_t *json);
/* Prints {"index": N}. */
void hm_json_print_index(uint64_t index);

/* Prints "hivemind: ..." to stderr. */
void hm_print_error(const char *format, ...) __attribute__((format(printf, 1, 2)));
/* Returns true for HM_OK, and otherwise prints `error`. Always frees `error`. */
bool hm_succeeded_or_report(enum hm_status status, struct hm_buf *error);
/* Prints the reason of a failed request or, without a reason, the status text. Returns the exit
 * code. */
int hm_print_status_error(uint16_t status, struct hm_bytes reason);
