/* Removes a node from its cluster, for `hivemind leave` and `hivemind join --move`. */
#pragma once

#include "core/plugin_host/command_line/cli.h"

/* Runs the `before_leave` hooks of the node's roles, then makes the node leave its cluster. Returns
 * EXIT_OK, or the exit code after printing the reason. `reply` receives the node's last response;
 * if a hook has refused, that is an answer with HM_NOT_READY. */
int hm_client_leave(struct hm_client *client, struct hm_message *reply);
/* Waits for a daemon that has left to exit, which it does after handing over its votes. Stopping
 * the only voter of a log earlier would leave that log without a quorum. */
void hm_client_await_end(const struct hm_client *client);
