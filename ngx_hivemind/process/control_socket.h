/* The node's control socket. The master creates it, because the node's user may lack write
 * access to the directory. As an nginx listening socket, it survives node restarts, reloads and
 * upgrades, and nginx removes the file on exit. */
#pragma once

#include "ngx_hivemind/process/configuration.h"

#include <ngx_config.h>
#include <ngx_core.h>

#pragma GCC visibility push(hidden)

/* Adds the node's control socket to nginx's listening sockets. Creates it unless the previous cycle
 * has it, or this is a test of the configuration. */
ngx_int_t ngx_hivemind_add_control(ngx_conf_t *cf, struct ngx_hivemind_conf *conf);
/* Removes the new control socket if the cycle has failed. */
void ngx_hivemind_drop_control(struct ngx_hivemind_conf *conf);

#pragma GCC visibility pop
