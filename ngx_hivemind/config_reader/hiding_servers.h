/* Finds the `server` blocks that keep a name from reaching the cluster's sites. */
#pragma once

#include "ngx_hivemind/config_reader/config_tree.h"

/* Appends the line "NAME FILE:LINE" for each name of a server that shares a port with the generated
 * server, and passes no request to the cluster. NAME is in lower case, and may be a wildcard. The
 * generated server has `generated_pattern` in a name. Servers that only redirect, and regular
 * expressions, are omitted. */
void hm_hiding_servers_list(const struct hm_nginx_config *config, const char *generated_pattern,
                            struct hm_buf *out);
