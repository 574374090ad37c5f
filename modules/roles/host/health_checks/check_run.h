/* The protocol between a node and `hivemind-checks`, the unit that runs the node's health check
 * commands outside the node's sandbox. Each check uses one SOCK_SEQPACKET connection with one
 * request and one response. The command is stopped when the node closes the connection or shuts
 * it down for writing. */
#pragma once

#include <hivemind/types.h>

/* The environment variable with the socket address of `hivemind-checks`. */
#define HM_CHECK_RUN_VARIABLE "HIVEMIND_CHECKS"
#define HM_CHECK_COMMAND_MAX  4096

/* Both sides always run the same release, because the unit is restarted with the node. */
struct hm_check_run {
    struct hm_name service;
    struct hm_addr addr;
    char command[HM_CHECK_COMMAND_MAX + 1]; /* must match the service's configured command */
};

struct hm_check_end {
    int status;            /* as returned by waitpid(2) */
    char output_text[512]; /* the beginning of the output */
};
