/* Finds the local configuration (local_config.h) in nginx's configuration files. */
#pragma once

#include <ngx_config.h>
#include <ngx_core.h>

/* Returns the value for this node's record, allocated from the cycle's pool. Call in the master,
 * which can read all files, after nginx has accepted the configuration. The list is incomplete if
 * memory runs out. Likewise sets `hiding_servers` to the result of hm_hiding_servers_list. */
ngx_str_t ngx_hivemind_list_local_items(ngx_cycle_t *cycle, ngx_str_t *hiding_servers);
