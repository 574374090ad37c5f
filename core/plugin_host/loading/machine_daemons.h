/* Finds this machine's daemons, `hivemind` and `hivemind@NAME`, from their files in
 * /etc/hivemind, whether or not they are running. */
#pragma once

#include "core/base/bytes.h"

#include <limits.h>

struct hm_machine_daemon {
    struct hm_buf unit; /* "hivemind" or "hivemind@NAME"; `unit` and `socket` are NUL-terminated */
    struct hm_buf socket; /* path of the control socket */
    bool is_in_use; /* it uses hivemind.yaml or starts at boot; false: the file may be obsolete */
};

struct hm_machine_daemons {
    struct hm_machine_daemon *items; /* each daemon has a different socket */
    size_t count;
};

struct hm_machine_daemons hm_machine_daemons_find(void);
bool hm_machine_daemons_have(const struct hm_machine_daemons *daemons, const char *socket);
/* Reads FILE from the arguments of a process `hivemind run -c FILE`; the path may be relative to
 * that process. Returns false for any other process, including `hivemind dev`. */
bool hm_machine_daemon_find_file(int pid, char out[PATH_MAX]);
void hm_machine_daemons_fini(struct hm_machine_daemons *daemons);
