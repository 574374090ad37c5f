/* What the checks of `hivemind doctor` share: the data about the examined node, findings and fixes.
 * Checks never change anything. */
#pragma once

#include "core/io/machine/port_owner.h"
#include "core/plugin_host/command_line/admin_hooks.h"
#include "core/plugin_host/command_line/cli.h"
#include "core/plugin_host/loading/node_paths.h"
#include "core/plugin_host/loading/settings_reader.h"
#include "core/wire/node_conditions.h"
#include "modules/lib/probes/connection_probe.h"

#include <limits.h>

#define HM_DOCTOR_FILE "/etc/hivemind/hivemind.yaml"
/* The fix for a node that `hivemind join` sets up, and that needs a new token. */
#define HM_DOCTOR_JOIN                                                                           \
    "hivemind join -  # prompts for a token; get one with `hivemind token create` on a control " \
    "node"

struct hm_doctor;

/* ---- findings ---- */

void hm_doctor_add(struct hm_doctor *doctor, struct hm_findings *findings, const char *format, ...)
    __attribute__((format(printf, 3, 4)));
/* Adds a finding of the current check. The text should state what is wrong, and where. */
#define hm_doctor_problem(doctor, ...) hm_doctor_add(doctor, &(doctor)->problems, __VA_ARGS__)
/* Notes that the current check was incomplete, and what it would need. */
#define hm_doctor_skip(doctor, ...) hm_doctor_add(doctor, &(doctor)->skipped, __VA_ARGS__)
/* Adds a note about something that may be intentional. Notes do not affect the exit code. */
#define hm_doctor_note(doctor, ...) hm_doctor_add(doctor, &(doctor)->notes, __VA_ARGS__)
/* Adds a command to the fix of the last finding. Each %s is quoted as one shell word, because
 * names and texts come from other machines. See hm_text_put_command. A command that destroys
 * something says so in a comment on the same line, because operators paste single lines. */
void hm_doctor_fix(struct hm_doctor *doctor, const char *format, ...)
    __attribute__((format(printf, 2, 3)));
/* Like hm_doctor_fix, for a command that must run on the machine of `node`. */
#define hm_doctor_fix_on(doctor, node, ...)                              \
    ((doctor)->problems.items[(doctor)->problems.count - 1].on = (node), \
     hm_doctor_fix(doctor, __VA_ARGS__))
/* Like hm_doctor_fix, but without quoting. Quote the arguments with hm_doctor_shell_quote. */
void hm_doctor_fix_composed(struct hm_doctor *doctor, const char *format, ...)
    __attribute__((format(printf, 2, 3)));
/* True if the check of this name has a finding. */
bool hm_doctor_has_problem(const struct hm_doctor *doctor, const char *check);
/* Quotes a word for the shell if necessary. The result is valid until hm_doctor_fini. */
const char *hm_doctor_shell_quote(struct hm_doctor *doctor, const char *word);

/* ---- the examined node ---- */

/* Another node, and which packets pass between it and this machine. */
enum hm_reachability { HM_REACHABILITY_UNKNOWN, HM_REACHABILITY_OPEN, HM_REACHABILITY_CLOSED };
enum hm_packet_kind { HM_PACKETS_UDP, HM_PACKETS_TCP, HM_PACKETS_FULL, HM_PACKETS_KINDS };

struct hm_neighbor {
    struct hm_name name; /* empty: unknown */
    struct hm_addr addr;
    bool is_control;
    const char *joined_by; /* the `join` entry that resolves to it; NULL: none */
    enum hm_connection_result dial;
    struct hm_id id;          /* valid if `dial` is HM_CONNECTION_GREETED */
    uint32_t rejected_key_id; /* its first cluster key, if the examined node lacks it; else 0 */
    bool lacks_second_key;    /* it does not accept the examined node's second cluster key */
    enum hm_reachability outbound[HM_PACKETS_KINDS], inbound[HM_PACKETS_KINDS];
    int64_t clock_ms; /* how far its clock is ahead of this machine's */
    bool has_clock;
};

#define HM_NEIGHBORS_MAX 24u

struct hm_doctor {
    const struct hm_options *options;
    struct hm_addr resolver; /* --resolver; zero: the machine's resolver */

    char file[PATH_MAX];   /* its configuration; empty: missing or unknown */
    const char *file_word; /* the file, quoted for the shell */
    const char *data_word; /* its data directory, likewise */
    bool has_settings;     /* the configuration is valid */
    struct hm_loader loader;
    struct hm_settings settings;
    struct hm_node_location location;
    struct hm_buf errors;                /* errors in the configuration, one per line */
    struct hm_conf_errors config_errors; /* the remedies for those errors */

    bool systemd;             /* this machine runs systemd */
    char unit[HM_UNIT_BYTES]; /* unit that runs the node, or would; empty: none */
    char unit_state[32];      /* "active", "failed", ... */
    char unit_enabled[32];    /* "enabled", "disabled", ... */

    int pid;           /* 0: not running */
    bool uid_known;    /* `uid` is set */
    uid_t uid;         /* user that runs the node, or would */
    char user[64];     /* name of the user, for commands */
    bool answers;      /* connected to its control socket */
    char refused[256]; /* why the connection failed; empty: nothing listens */
    struct hm_control_client client;
    struct hm_arena arena; /* memory of its answers */
    struct hm_status_reply status;
    const char *verdict; /* the summary from `status` */
    unsigned conditions; /* the codes from `status`: enum hm_node_condition */
    struct hm_control_reply control;
    bool has_control;       /* `control` is set */
    unsigned timeout_count; /* requests to which the node got no response */
    /* The roles that did not respond while the node had no control plane. */
    struct hm_name unreachable_roles[4];
    size_t unreachable_role_count;
    struct hm_paths paths;
    /* The instances of this node, if it is a host. */
    struct hm_instances_reply services;
    bool lacks_catalog; /* the query for `services` has failed, so other listings would too */

    const char *nginx_fault; /* why nginx rejects its configuration; NULL: valid, or not tested */
    struct hm_neighbor neighbors[HM_NEIGHBORS_MAX];
    size_t neighbor_count;
    bool has_key; /* `key_file` is set */
    struct hm_key key;
    uint32_t missing_key_id; /* the `rejected_key_id` of a neighbor; 0: there is none */

    const char *check; /* the name of the running check */
    struct hm_findings problems;
    struct hm_findings skipped;   /* why checks were incomplete */
    struct hm_findings notes;     /* conditions that may be intentional */
    struct hm_bytes notices;      /* the reply to HM_NOTICES_COLLECT_REQUEST, in `arena` */
    size_t cluster_warning_count; /* notes that are in the list of cluster problems */
};

/* Chooses the node, and collects the facts about it. False, after printing the reason: it is not
 * clear which node is meant. */
bool hm_doctor_inspect(struct hm_doctor *doctor, const char *file);
/* Sends a request to the examined node. Returns false unless the response has the kind `want`;
 * `reply` then contains any other response. */
bool hm_doctor_query(struct hm_doctor *doctor, const struct hm_message *question,
                     enum hm_message_kind want, struct hm_message *reply);
/* Requests a JSON list from a role on any node, and omits items with invalid names. The caller
 * releases the list with json_decref. Returns NULL without a valid response. */
json_t *hm_doctor_query_role(struct hm_doctor *doctor, const char *role, uint32_t number);
/* Returns the timeout for a request to a role, in milliseconds. */
uint32_t hm_doctor_role_timeout_ms(const struct hm_doctor *doctor);
/* Requests a review of core/wire/setting_review.h, and reports each warning as a note. */
void hm_doctor_note_review(struct hm_doctor *doctor, uint32_t number, struct hm_bytes body);
/* Queries the status, and retries for a few seconds while the node is joining, so that a node
 * that has just started is not reported. */
void hm_doctor_query_status(struct hm_doctor *doctor);
/* Updates `doctor->services`, which is unchanged if the query fails. */
void hm_doctor_query_services(struct hm_doctor *doctor);
void hm_doctor_fini(struct hm_doctor *doctor);

/* Returns the value of a field in the node's status, or NULL. Valid until hm_doctor_fini. */
const char *hm_doctor_status_field(struct hm_doctor *doctor, const char *key);
uint64_t hm_doctor_number(struct hm_doctor *doctor, const char *key);
bool hm_doctor_has_role(const struct hm_doctor *doctor, const char *role);
/* Returns the address at which other nodes reach, or would reach, the examined node. If the
 * machine has no address, only the port is set. */
struct hm_addr hm_doctor_address(struct hm_doctor *doctor);
/* Returns a local address in `family` (4, 6, or 0 for any) with a route to other machines,
 * without a port. Returns the zero address if there is none. */
struct hm_addr hm_doctor_find_address(const struct hm_doctor *doctor, uint8_t family);

/* Add commands to the fix that start, restart or reload the node. */
void hm_doctor_fix_start(struct hm_doctor *doctor);
void hm_doctor_fix_restart(struct hm_doctor *doctor);
/* Adds a restart to the fix, with the command `between` (may be NULL) while the node is stopped.
 * `loss` says what that command destroys. */
void hm_doctor_fix_restart_with(struct hm_doctor *doctor, const char *between, const char *loss);
void hm_doctor_fix_reload(struct hm_doctor *doctor);
/* Adds the fix for a machine without a configuration, which may run only nginx. */
void hm_doctor_fix_no_node(struct hm_doctor *doctor);
/* Adds the fix for a clone of a machine that `init` or `join` set up with nginx, where both
 * nodes need new identities. Returns false, and adds nothing, for any other machine. With
 * `may_be_original`, such as when only nginx is rejected, the command is printed as a comment. */
bool hm_doctor_fix_clone(struct hm_doctor *doctor, bool may_be_original);
/* Adds commands that open a port in this machine's firewall, for incoming or outgoing packets.
 * False: the firewall drops nothing, or this user cannot read its rules, which is noted. */
bool hm_doctor_fix_firewall(struct hm_doctor *doctor, const char *protocol, uint16_t port,
                            bool out);
/* Adds a command that replaces `old` with `new` at this position of a configuration. */
void hm_doctor_fix_line(struct hm_doctor *doctor, const struct hm_conf_origin *at, const char *old,
                        const char *new);

/* ---- parts of checks ---- */

/* Reports another process that uses an address that the node needs for `use`. Returns true if
 * `*owner` is identified, in which case the caller adds a fix. */
bool hm_doctor_report_port_owner(struct hm_doctor *doctor, const struct hm_addr *addr,
                                 const char *use, struct hm_port_owner *owner);
/* Adds a command to the fix that stops the owner of a port: its unit, or the process. */
void hm_doctor_fix_port_owner(struct hm_doctor *doctor, const struct hm_port_owner *owner);

/* Notes if the key file in this data directory differs from the key that `node` is running with. */
void hm_doctor_check_node_key(struct hm_doctor *doctor, struct hm_doctor *node,
                              const char *directory);

/* Returns true if `used` is at least three quarters of `limit`. */
static inline bool hm_doctor_is_near_limit(uint64_t used, uint64_t limit)
{
    return limit > 0 && used >= limit - limit / 4;
}

typedef void hm_doctor_run(struct hm_doctor *doctor);
