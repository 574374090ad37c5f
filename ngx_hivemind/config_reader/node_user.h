/* The user of the node's process in nginx. nginx selects this user at each start, and the setup
 * must give the node's directory to the same user. */
#pragma once

#include <stdbool.h>

/* The dedicated user, which the packages and the tarball's sysusers file create. */
#define HM_NGINX_NODE_USER "hivemind-nginx"

/* Returns true if all users can traverse the existing parent directories of the node's `state`
 * directory. Otherwise, or if HM_NGINX_NODE_USER does not exist, the node runs as the user of the
 * nginx workers. */
bool hm_nginx_state_is_reachable(const char *state);
