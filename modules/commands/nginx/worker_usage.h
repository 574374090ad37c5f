/* Measures how close the workers of the local nginx are to their connection limits. */
#pragma once

#include "modules/lib/installed_software/nginx_install.h"

/* The usage of the busiest worker. Workers that are shutting down after a reload are ignored. */
struct hm_worker_usage {
    unsigned connections;     /* open sockets */
    unsigned connections_max; /* worker_connections */
    unsigned files;           /* open descriptors, including the sockets */
    unsigned files_max;       /* the soft limit on open files */
    bool was_exhausted;       /* a running worker has logged that it had no free connection */
};

/* Inspects the workers of the master process `master_pid`, which requires root. Returns false, and
 * leaves `out` unchanged, if no worker is visible or the configuration cannot be read. */
bool hm_worker_usage_measure(const struct hm_nginx_install *nginx, int master_pid,
                             struct hm_worker_usage *out);
