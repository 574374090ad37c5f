/* Services that root announces with a check command. A node runs only the commands in its
 * configuration, so such an announcement is written to a file in conf.d. */
#pragma once

#include "core/plugin_host/command_line/cli.h"

/* Returns true if this user can write and reload the configuration of the connected node. */
bool hm_may_declare_service(const struct hm_invocation *invocation);
/* Writes the service's file with the YAML in `lines`, and reloads the node. Returns the exit
 * code. After a failure, the reason is printed and the previous file is restored. */
int hm_declare_service(const struct hm_name *service, uint16_t port, const struct hm_buf *lines);
/* Returns true if the service has a file for `port`, or for any port if `port` is 0. */
[[nodiscard]] bool hm_has_service_file(const struct hm_name *service, uint16_t port);
/* Removes a service's files (for all ports if `port` is 0) and reloads the node, if this user is
 * permitted to. Returns true, and sets `code` to the exit code, if any file was removed. */
bool hm_undeclare_service(const struct hm_invocation *invocation, const struct hm_name *service,
                          uint16_t port, int *code);
