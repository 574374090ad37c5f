/* Starts and stops the node's process from nginx's master. */
#pragma once

#include "ngx_hivemind/process/configuration.h"

#include <ngx_config.h>
#include <ngx_core.h>

#pragma GCC visibility push(hidden)

/* Called by init_module. Arranges for the master to start the node together with the workers. */
void ngx_hivemind_begin(struct ngx_hivemind_conf *conf);
/* Called at the end of a cycle. Unless a new cycle has a node, the node leaves the cluster. */
void ngx_hivemind_end(struct ngx_hivemind_conf *conf);

#pragma GCC visibility pop
