/* Finds the server names that require a login with `auth_request` or `auth_basic`. */
#pragma once

#include "modules/lib/nginx_config/config_tree.h"

enum hm_login_extent {
    HM_LOGIN_NONE = '-',
    HM_LOGIN_SOME_PATHS = 's',
    HM_LOGIN_ALL_PATHS = 'a',
};

/* Stands for the generated server, which receives the sites without another server. */
#define HM_LOGIN_OTHER_NAMES "*"

/* Appends the line "NAME EXTENT" for each name of each server that passes requests
 * to a backend. Regular expressions are omitted, except that a server with `generated_pattern` in a
 * name is listed as HM_LOGIN_OTHER_NAMES. Appends nothing if no server has a login. */
void hm_login_servers_list(const struct hm_nginx_config *config, const char *generated_pattern,
                           struct hm_buf *out);
