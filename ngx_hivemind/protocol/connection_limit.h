/* The number of connections of an nginx worker. The module raises Debian's value, and `hivemind
 * doctor` compares the workers with the result. */
#pragma once

#include <stdint.h>

/* Debian's nginx.conf states this `worker_connections`, so that no operator has chosen it. */
constexpr unsigned HM_WORKER_CONNECTIONS_DEBIAN = 768;
constexpr unsigned HM_WORKER_CONNECTIONS_RAISED = 8192;
/* Each connection can also have a temporary file. */
constexpr unsigned HM_WORKER_FILES_RAISED = 2 * HM_WORKER_CONNECTIONS_RAISED;

/* Returns the limit of a worker with this `worker_connections` that can open `files_max` files. */
static inline uint64_t hm_worker_connections(uint64_t configured, uint64_t files_max)
{
    const bool raises =
        configured == HM_WORKER_CONNECTIONS_DEBIAN && files_max >= HM_WORKER_FILES_RAISED;
    return raises ? HM_WORKER_CONNECTIONS_RAISED : configured;
}
