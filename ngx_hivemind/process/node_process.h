/* The node's process, and the commands that it accepts from nginx's master. */
#pragma once

#include "ngx_hivemind/process/configuration.h"

#include <ngx_channel.h>
#include <ngx_config.h>
#include <ngx_core.h>

/* Channel commands from the master to the node, in addition to nginx's own. */
#define NGX_HIVEMIND_LOG   100 /* a log file was reopened; `slot` is its index in the list */
#define NGX_HIVEMIND_LEAVE 101 /* leave the cluster: the new cycle has no `hivemind { }` */

/* The main function of the node's process. Does not return. */
void ngx_hivemind_run(struct ngx_hivemind_conf *conf);
