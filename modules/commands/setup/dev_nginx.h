/* The nginx that `hivemind dev` starts, if nginx and hivemind's module for it are installed. */
#pragma once

#include "core/io/machine/program.h"

#include <limits.h>
#include <sys/types.h>

struct hm_dev_nginx {
    const char *directory;      /* for all its files */
    const struct hm_name *name; /* name of the `hivemind dev` node; the nginx node is NAME-nginx */
    uint16_t join_port;         /* port of that node */
    uint16_t port;              /* port of nginx's own node */
    uint16_t http_port;
    char program[HM_PROGRAM_PATH_BYTES]; /* empty: not found */
    char module[PATH_MAX];
    bool has_log_option; /* the program accepts -e */
    pid_t pid;           /* 0: not running */
};

/* Starts a child process that is terminated when this process exits for any reason. `arguments`
 * is NULL-terminated, and begins with the program's path. Returns 0, after printing the reason,
 * on failure. */
pid_t hm_dev_start(char *const arguments[]);
/* Stops a process from hm_dev_start, and waits for it to exit. Does nothing for pid 0. */
void hm_dev_stop(pid_t pid);

/* Finds nginx and the module. False: one of them is missing. */
bool hm_dev_nginx_find(struct hm_dev_nginx *nginx);
/* Starts nginx. False: there is none, or it cannot be started. nginx itself reports errors to
 * stderr. */
bool hm_dev_nginx_start(struct hm_dev_nginx *nginx);
