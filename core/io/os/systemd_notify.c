#include "core/io/os/systemd_notify.h"

#include "core/base/memory.h"

#include <stdint.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <sys/un.h>
#include <unistd.h>

bool hm_systemd_notify(const char *state)
{
    return hm_systemd_notify_with_fds(state, NULL, 0);
}

bool hm_systemd_notify_with_fds(const char *state, const int *fds, size_t count)
{
    const char *path = getenv("NOTIFY_SOCKET");
    struct sockaddr_un name = {.sun_family = AF_UNIX};
    size_t size = path != NULL ? strlen(path) : 0;
    if (size < 2 || size >= sizeof name.sun_path || (path[0] != '/' && path[0] != '@')) {
        return false;
    }
    memcpy(name.sun_path, path, size);
    if (path[0] == '@') {
        name.sun_path[0] = 0; /* abstract namespace */
    }
    HM_AUTO_CLOSE int fd = socket(AF_UNIX, SOCK_DGRAM | SOCK_CLOEXEC | SOCK_NONBLOCK, 0);
    if (fd < 0) {
        return false;
    }
    _Alignas(struct cmsghdr) char control[CMSG_SPACE(sizeof(int) * HM_NOTIFY_FDS_MAX)] = {0};
    struct iovec part = {(char *)(uintptr_t)state, strlen(state)};
    struct msghdr message = {
        .msg_name = &name,
        .msg_namelen = (socklen_t)(offsetof(struct sockaddr_un, sun_path) + size),
        .msg_iov = &part,
        .msg_iovlen = 1,
    };
    if (count > 0) {
        HM_ASSERT(count <= HM_NOTIFY_FDS_MAX);
        message.msg_control = control;
        message.msg_controllen = CMSG_SPACE(sizeof *fds * count);
        struct cmsghdr *header = CMSG_FIRSTHDR(&message);
        header->cmsg_level = SOL_SOCKET;
        header->cmsg_type = SCM_RIGHTS;
        header->cmsg_len = CMSG_LEN(sizeof *fds * count);
        memcpy(CMSG_DATA(header), fds, sizeof *fds * count);
    }
    return sendmsg(fd, &message, MSG_NOSIGNAL) == (ssize_t)part.iov_len;
}
