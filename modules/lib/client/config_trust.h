/* Finds the configuration of a running node, and decides whether root can trust a file. */
#pragma once

#include "core/io/control_socket/control_socket.h"

#include <limits.h>

/* Reads the absolute path of the configuration file from the command line of the node. Returns
 * false, with an empty `out`, for a node without a file, such as `hivemind dev`. The node chooses
 * the path, so root must test it with hm_path_is_root_only before it changes a file there. */
bool hm_node_find_config_file(const struct hm_control_client *node, char out[PATH_MAX]);

/* Returns true if only root can change the file at the absolute `path`, its parent directories, and
 * the symbolic links on the way. A sticky directory protects root's entries. Otherwise appends a
 * clause such as "/srv is writable by other users" to `why`. */
[[nodiscard]] bool hm_path_is_root_only(const char *path, struct hm_buf *why);
