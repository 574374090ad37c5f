#include "modules/roles/http/server/listener.h"

#include "core/base/memory.h"
#include "core/base/socket_address.h"
#include <hivemind/module.h>

#include <errno.h>
#include <string.h>

#define BACKLOG 4096 /* the kernel's default limit */

static void explain_error(const struct hm_addr *addr, const char *key, int code,
                          struct hm_buf *error)
{
    hm_buf_printf(error, "%s: TCP %s ", key, HM_ADDR_TEXT(addr));
    if (code == EADDRINUSE) {
        hm_buf_append_text(error, "is in use by ");
        if (!hm_module_port_holder(addr, true, error)) {
            hm_buf_append_text(error, "another user's process");
        }
        hm_buf_append_text(error, "; stop that process, or choose another port");
    } else if (code == EADDRNOTAVAIL) {
        hm_buf_append_text(
            error, "is not an address of this machine; list the addresses with `ip address`");
    } else if (code == EACCES) {
        hm_buf_append_text(error, "is a privileged port; grant CAP_NET_BIND_SERVICE, run as root, "
                                  "or use a port above 1023");
    } else {
        hm_buf_printf(error, "cannot be opened for listening: %s", strerror(code));
    }
}

int hm_http_listen(struct hm_addr *addr, const char *key, struct hm_buf *error)
{
    struct sockaddr_storage at;
    socklen_t size = hm_socket_address(addr, 0, &at);
    int on = 1;
    int fd = socket(at.ss_family, SOCK_STREAM | SOCK_CLOEXEC | SOCK_NONBLOCK, 0);
    if (fd >= 0 && setsockopt(fd, SOL_SOCKET, SO_REUSEADDR, &on, sizeof on) == 0 &&
        bind(fd, (struct sockaddr *)&at, size) == 0 && listen(fd, BACKLOG) == 0 &&
        getsockname(fd, (struct sockaddr *)&at, &size) == 0) {
        addr->port = hm_socket_addr(&at).port;
        return fd;
    }
    explain_error(addr, key, errno, error);
    hm_close(fd);
    return -1;
}
