/* `hivemind control rejoin` on a node that is not running. */
#pragma once

#include "core/plugin_host/command_line/cli.h"
#include "core/plugin_host/loading/node_paths.h"

/* Asks for confirmation, and quarantines the node's control data, so that the node joins as a new
 * member at its next start. Prints the result or the error, and returns the exit code. After a
 * failure, the call can be repeated. */
int hm_rejoin_stopped_node(const struct hm_node_location *location,
                           const struct hm_invocation *invocation);
