#include "modules/lib/client/config_trust.h"

#include "core/plugin_host/loading/machine_daemons.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

static constexpr unsigned links_max = 40; /* as in Linux */

bool hm_node_find_config_file(const struct hm_control_client *node, char out[PATH_MAX])
{
    const pid_t pid = hm_control_listener_pid(node);
    bool is_found = pid > 0 && hm_machine_daemon_find_file(pid, out);
    if (is_found && out[0] != '/') {
        HM_LOCAL(hm_buf, path);
        hm_buf_printf(&path, "/proc/%d/cwd/%s", pid, out);
        is_found = realpath(hm_buf_text(&path), out) != nullptr;
    }
    if (!is_found || !hm_utf8_is_plain(hm_bytes_of_text(out))) {
        out[0] = '\0';
    }
    return out[0] != '\0';
}

static bool check_path(const char *path, unsigned link_count, struct hm_buf *why);

static bool check_link(const char *path, unsigned link_count, struct hm_buf *why)
{
    char target[PATH_MAX] = "";
    if (link_count == links_max || readlink(path, target, sizeof target - 1) <= 0) {
        hm_buf_printf(why, "the symbolic link %s cannot be resolved", path);
        return false;
    }
    HM_LOCAL(hm_buf, absolute);
    if (target[0] != '/') {
        hm_buf_append(&absolute, path, (size_t)(strrchr(path, '/') + 1 - path));
    }
    hm_buf_append_text(&absolute, target);
    return check_path(hm_buf_text(&absolute), link_count + 1, why);
}

static bool check_component(const char *path, unsigned link_count, struct hm_buf *why)
{
    struct stat about;
    if (lstat(path, &about) != 0) {
        hm_buf_printf(why, "%s cannot be inspected: %s", path, strerror(errno));
        return false;
    }
    if (about.st_uid != 0) {
        hm_buf_printf(why, "%s belongs to another user than root", path);
        return false;
    }
    if (S_ISLNK(about.st_mode)) {
        return check_link(path, link_count, why);
    }
    const bool is_sticky = S_ISDIR(about.st_mode) && about.st_mode & S_ISVTX;
    if (about.st_mode & (S_IWGRP | S_IWOTH) && !is_sticky) {
        hm_buf_printf(why, "%s is writable by its group or by other users", path);
        return false;
    }
    return true;
}

static bool check_path(const char *path, unsigned link_count, struct hm_buf *why)
{
    HM_AUTO_FREE char *prefix = hm_copy_text(path);
    for (char *slash = strchr(prefix + 1, '/'); slash; slash = strchr(slash + 1, '/')) {
        *slash = '\0';
        if (!check_component(prefix, link_count, why)) {
            return false;
        }
        *slash = '/';
    }
    return check_component(path, link_count, why);
}

bool hm_path_is_root_only(const char *path, struct hm_buf *why)
{
    HM_ASSERT(path[0] == '/');
    return check_component("/", 0, why) && check_path(path, 0, why);
}
