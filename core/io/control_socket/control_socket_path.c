/* Locates and creates control sockets. */
#include "core/io/control_socket/control_socket.h"
#include "core/io/os/unix_group.h"

#include <errno.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <sys/un.h>
#include <unistd.h>

/* ---- paths ---- */

void hm_control_path(const char *name, struct hm_buf *out)
{
    const char *runtime = getenv("XDG_RUNTIME_DIR");
    bool system = access(HM_CONTROL_DIRECTORY, W_OK) == 0 || geteuid() == 0;
    if (system || runtime == NULL || runtime[0] == 0) {
        hm_buf_printf(out, HM_CONTROL_DIRECTORY "/%s.sock", name);
    } else {
        hm_buf_printf(out, "%s/hivemind/%s.sock", runtime, name);
    }
}

glob_t hm_control_list(void)
{
    const char *runtime = getenv("XDG_RUNTIME_DIR");
    struct stat about;
    glob_t found = {0};
    glob(HM_CONTROL_DIRECTORY "/*.sock", 0, NULL, &found);
    /* After `su`, root inherits a user's XDG_RUNTIME_DIR. That user must not get root's
     * commands. */
    if (runtime != NULL && stat(runtime, &about) == 0 && about.st_uid == geteuid()) {
        HM_LOCAL(hm_buf, pattern);
        hm_buf_printf(&pattern, "%s/hivemind/*.sock", runtime);
        glob(hm_buf_text(&pattern), GLOB_APPEND, NULL, &found);
    }
    return found;
}

/* ---- listening ---- */

static bool is_answered(const struct sockaddr_un *name)
{
    HM_AUTO_CLOSE int fd = socket(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC | SOCK_NONBLOCK, 0);
    return fd >= 0 &&
           (connect(fd, (const struct sockaddr *)name, sizeof *name) == 0 || errno == EAGAIN);
}

/* Changes the group to `hivemind`. Does not follow links: root may do this in a directory that the
 * user hivemind can write to. */
static void give_to_group(const char *path)
{
    gid_t group;
    if (hm_group_find(&group) && lchown(path, (uid_t)-1, group) != 0) {
        return; /* this user is not in the group, so the file's group is unchanged */
    }
}

static void make_parent(const char *path)
{
    char parent[sizeof((struct sockaddr_un *)0)->sun_path];
    const char *slash = strrchr(path, '/');
    if (slash != NULL && slash != path) {
        memcpy(parent, path, (size_t)(slash - path));
        parent[slash - path] = 0;
        if (mkdir(parent, 0755) == 0) {
            give_to_group(parent);
        }
    }
}

int hm_control_listen(const char *path, struct hm_buf *error)
{
    struct sockaddr_un name = {.sun_family = AF_UNIX};
    if (strlen(path) >= sizeof name.sun_path) {
        hm_buf_printf(
            error,
            "the control socket path is longer than %zu bytes: %s; set `socket` to a shorter path",
            sizeof name.sun_path - 1, path);
        return -1;
    }
    memcpy(name.sun_path, path, strlen(path));
    if (is_answered(&name)) {
        hm_buf_printf(error,
                      "the control socket %s is in use by another node; stop that node, or set a "
                      "different `name` or `socket`",
                      path);
        return -1;
    }
    make_parent(path);
    struct stat about;
    if (lstat(path, &about) == 0 && S_ISSOCK(about.st_mode)) {
        unlink(path);
    }
    int fd = socket(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC | SOCK_NONBLOCK, 0);
    mode_t before = umask(0117);
    bool bound = fd >= 0 && bind(fd, (struct sockaddr *)&name, sizeof name) == 0;
    umask(before);
    if (bound) {
        give_to_group(path);
        if (listen(fd, SOMAXCONN) == 0) {
            return fd;
        }
    }
    hm_close(fd);
    hm_buf_printf(error,
                  "cannot create the control socket %s: %s; set `socket` to a different path", path,
                  strerror(errno));
    return -1;
}
