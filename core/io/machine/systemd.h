/* Reads the state of systemd units, and starts or stops them. */
#pragma once

#include "core/base/bytes.h"
#include "core/base/status.h"

struct hm_unit {
    bool known;       /* systemd has loaded its file */
    bool enabled;     /* starts at boot */
    char file[32];    /* state of its file: "enabled", "disabled", "masked", .. */
    char user[64];    /* the user that the unit runs as; empty: root */
    int pid;          /* PID of its main process; 0: none */
    char active[16];  /* "active", "activating", "inactive" or "failed" */
    char status[256]; /* status text that the program reports */
};

/* True if systemd runs this machine, which is false in most containers. */
bool hm_systemd_runs(void);
void hm_unit_query(const char *unit, struct hm_unit *out);
/* Parses the output of `systemctl show`. */
void hm_unit_parse(struct hm_bytes properties, struct hm_unit *out);
/* Runs `systemctl VERB [OPTION] UNIT`, for at most 30 s; `option` may be NULL. On failure `error`
 * gets a sentence with the command and its message. */
HM_MUST_USE enum hm_status hm_unit_run_verb(const char *verb, const char *option, const char *unit,
                                            struct hm_buf *error);
