#include "ngx_hivemind/config_reader/node_user.h"

#include <limits.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>

bool hm_nginx_state_is_reachable(const char *state)
{
    for (const char *slash = state; *slash && (slash = strchr(slash + 1, '/'));) {
        char parent[PATH_MAX];
        struct stat about;
        snprintf(parent, sizeof parent, "%.*s", (int)(slash - state), state);
        if (stat(parent, &about) == 0 && !(about.st_mode & S_IXOTH)) {
            return false;
        }
    }
    return true;
}
