/* The node's sockets. They are among nginx's listening sockets, so they outlive reloads and
 * upgrades. */
#pragma once

#include "ngx_hivemind/process/configuration.h"

#include <ngx_config.h>
#include <ngx_core.h>

#pragma GCC visibility push(hidden)

/* Adds a listening socket that only the node uses. */
ngx_listening_t *ngx_hivemind_listening(ngx_conf_t *cf, struct sockaddr *name, socklen_t size,
                                        int type);
/* The handler of the node's listening sockets, which also identifies them among nginx's. Workers do
 * not have them. With "master_process off" nginx accepts connections, and this closes them. */
void ngx_hivemind_refuse(ngx_connection_t *connection);
/* If `of_node` is true, closes all listening sockets in this process except the node's.
 * Otherwise closes the node's sockets. */
void ngx_hivemind_keep_sockets(struct ngx_hivemind_conf *conf, bool of_node);

#pragma GCC visibility pop
