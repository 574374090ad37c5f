/* Hooks of a module into the commands that administer a machine: `hivemind doctor`, `init`, `join`
 * and `leave`. A module exports this symbol:
 *
 *    static const struct hm_admin_check checks[] = {{"hello-file", check_file}, {0}};
 *    const struct hm_admin hm_admin = {.abi = HM_ABI, .checks = checks};
 *
 * The hooks run in the CLI process, usually as root, and not in a node. The CLI loads them from the
 * default module directories and from $HIVEMIND_MODULES, never from a path in a configuration
 * file. See docs/develop/plugins.md. */
#ifndef HIVEMIND_ADMIN_H
#define HIVEMIND_ADMIN_H

#include <hivemind/abi.h>
#include <hivemind/command.h>
#include <hivemind/conf.h>

/* One invocation of a hook. Valid until the hook returns, as is everything that the functions below
 * return. A hook fails by calling hm_admin_problem. */
struct hm_admin_call;

struct hm_admin_check {
    /* Printed before each finding, such as "hello-file"; NULL ends the list. A check with the name
     * of a built-in check runs as the first part of that check. */
    const char *name;
    void (*run)(struct hm_admin_call *call); /* must not change anything */
};

struct hm_admin_step {
    const char *name; /* printed with a problem; NULL ends the list */
    /* Must be idempotent, because the operator repeats an interrupted setup. */
    void (*run)(struct hm_admin_call *call);
};

struct hm_admin_extension;

/* All hooks are optional. */
struct hm_admin {
    uint32_t abi;
    /* Run by `hivemind doctor`, whether or not the examined node has the module's role. */
    const struct hm_admin_check *checks;
    /* Run in order at the end of `hivemind init`, `join` and `restore`, if the node has the
     * module's role. A problem fails the command, and the remaining steps do not run. */
    const struct hm_admin_step *setup_steps;
    /* Runs before a node with the module's role leaves the cluster. After a problem, or a request
     * that the node did not answer, the node stays a member. */
    void (*before_leave)(struct hm_admin_call *call);
    /* Runs before a clone of a machine discards the original's identity, whether or not the node
     * has the module's role. The hook cannot reach the node. A problem fails the command. */
    void (*before_clone)(struct hm_admin_call *call);
    const struct hm_admin_extension *internal; /* for bundled modules; leave it NULL */
};

/* The symbol that a module exports. */
extern const struct hm_admin hm_admin;

#ifdef __cplusplus
extern "C" {
#endif

/* ---- the node ---- */

/* Returns true if the node on this machine has the module's role. Returns false in a check if the
 * node's configuration is invalid. */
bool hm_admin_has_role(const struct hm_admin_call *call);
/* Returns the module's section of the node's configuration file. Returns NULL if the node does not
 * have the role, if the module has no schema, in the setup run that creates the file, and in
 * `before_leave`. */
const struct hm_conf_node *hm_admin_settings(const struct hm_admin_call *call);
/* Returns a field of the node's status, such as "name". Returns NULL if the field is missing or the
 * node is not running. */
const char *hm_admin_status_field(struct hm_admin_call *call, const char *key);
/* Sends a request to the module's role, and prints nothing. A check reaches any node with the role;
 * the other hooks reach the node on this machine. `wait_ms` is the role's processing time, added to
 * the timeout. Returns the status of the reply, which is also in `reply`. Returns HM_UNREACHABLE if
 * the node is not running or does not respond. The body may come from another machine: validate
 * it. */
enum hm_status hm_admin_request(struct hm_admin_call *call, uint32_t number, const void *body,
                                size_t size, uint32_t wait_ms, struct hm_cli_reply *reply);

/* ---- results ----
 *
 * Each text is one line of at most 4,095 bytes, without the final period. Bytes that are unsafe for
 * a terminal are replaced. */

/* Reports what is wrong, and where. The command then exits with code 1. */
void hm_admin_problem(struct hm_admin_call *call, const char *format, ...)
    __attribute__((format(printf, 2, 3)));
/* Adds a shell command that fixes the hook's last problem; does nothing without a problem. Each %s
 * is quoted as one shell word. */
void hm_admin_fix(struct hm_admin_call *call, const char *format, ...)
    __attribute__((format(printf, 2, 3)));
/* Reports a condition that may be intentional, or a change that a setup step has made. */
void hm_admin_note(struct hm_admin_call *call, const char *format, ...)
    __attribute__((format(printf, 2, 3)));
/* Reports that the hook could not do all of its work, and what it would need. */
void hm_admin_skip(struct hm_admin_call *call, const char *format, ...)
    __attribute__((format(printf, 2, 3)));

#ifdef __cplusplus
}
#endif

#endif
