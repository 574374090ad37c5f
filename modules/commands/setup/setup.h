/* Sets up this machine as a cluster node, for `hivemind init` and `hivemind join`: writes the
 * files, starts the units, and waits until they respond. */
#pragma once

#include "core/plugin_host/command_line/cli.h"
#include "modules/lib/installer/request.h"

/* The argp keys and the help texts of options that `init` and `join` share. */
enum {
    HM_OPTION_ROLES = 0x580,
    HM_OPTION_HTTP_PORT,
    HM_OPTION_PUBLIC_ADDRESS,
    HM_OPTION_NO_RESOLVER
};
#define HM_SETUP_PUBLIC_ADDRESS_HELP                                                               \
    "Address of this machine's nginx that DNS returns for virtual hosts without an IP allowlist; " \
    "`none` removes the address"
#define HM_SETUP_NO_RESOLVER_HELP \
    "Do not configure this machine's DNS resolver to forward the cluster's zones"

/* Parses roles such as "control,host", and adds them to `roles`. Returns false, with a message
 * in `error`, for an unknown role. */
bool hm_setup_parse_roles(const char *text, unsigned *roles, struct hm_buf *error);
/* Stores a shared option in `setup`, or exits if its value is invalid. Ignores other keys. */
void hm_setup_parse_option(struct hm_setup *setup, int key, char *text, struct argp_state *state);
/* Parses a service such as "web:8080". Returns false, with a message in `error`, if it is
 * invalid. */
bool hm_setup_parse_service(const char *text, struct hm_setup_service *out, struct hm_buf *error);

/* Prints a notice that only the first HM_SETUP_ZONES_MAX zones of the cluster are configured. */
void hm_setup_report_zones(const struct hm_setup *setup);

/* How a machine gives up its present identity. */
enum hm_setup_move {
    HM_SETUP_MOVE_OUT,    /* its nodes leave the cluster; its services are dropped */
    HM_SETUP_MOVE_RENAME, /* its nodes leave; announcements and drains go to the new name */
    HM_SETUP_MOVE_CLONE,  /* identity and services belong to the original: no node leaves */
};

/* Stops the nodes of this machine and renames their files to *.old. Needs root. `new_name` is the
 * name under which the machine joins again; only HM_SETUP_MOVE_RENAME uses it. Returns the exit
 * code, after printing the reason for a failure; the call can then be repeated. */
int hm_setup_retire_nodes(enum hm_setup_move move, const char *new_name);

/* Acquires the machine-wide setup lock, which is held until this process exits. Call this before
 * inspecting the machine. Does nothing for users other than root. */
void hm_setup_lock(void);
/* Makes the refusals of hm_setup_run, for a caller that is about to install files, and creates the
 * daemon's user. Returns the exit code, after printing the reason of a failure. */
int hm_setup_prepare(const struct hm_setup *setup);
/* Sets up the machine, and prints a line per step. Existing files and settings are preserved, so
 * a second run changes nothing or completes an interrupted run. Returns the exit code, after
 * printing the reason of a failure and how to fix it. */
int hm_setup_run(const struct hm_setup *setup);
