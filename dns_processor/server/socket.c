#include "dns_processor/server/socket.h"

#include "core/base/socket_address.h"

#include <hivemind/module.h>

#include <errno.h>
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <string.h>
#include <sys/socket.h>
#include <unistd.h>

#define TCP_BACKLOG 128
/* Receive buffer, for queries during a restart; net.core.rmem_max may allow less. */
#define UDP_IN_BYTES (1 << 20)
#ifndef IPV6_FREEBIND
#define IPV6_FREEBIND 78 /* socket option since Linux 4.15; missing in older headers */
#endif

/* Explains why binding has failed: the address, the process that uses it, and what to do. Leaves
 * errno at `code`. */
static void explain_error(const struct hm_addr *addr, bool tcp, int code, struct hm_buf *error)
{
    char text[HM_ADDR_TEXT_BYTES];
    if (!error) {
        errno = code;
        return;
    }
    hm_buf_printf(error, "%s %s", tcp ? "TCP" : "UDP", hm_addr_format(addr, text));
    if (code == EADDRINUSE) {
        HM_LOCAL(hm_buf, holder);
        bool known = hm_module_port_holder(addr, tcp, &holder);
        const char *name = known ? hm_buf_text(&holder) : "a process of another user";
        hm_buf_printf(error, " is in use by %s", name);
        if (strncmp(name, "systemd-resolve", strlen("systemd-resolve")) == 0) {
            hm_buf_append_text(error, " (to disable systemd-resolved's stub listener, set "
                                      "DNSStubListener=no in /etc/systemd/resolved.conf)");
        }
    } else if (code == EACCES) {
        hm_buf_append_text(error, " needs CAP_NET_BIND_SERVICE, root, or a port above 1023");
    } else {
        hm_buf_printf(error, " cannot be opened: %s", strerror(code));
    }
    hm_buf_append_text(error, "; set dns.listen to choose the addresses");
    errno = code;
}

static bool set_flag(int fd, int level, int name)
{
    int on = 1;
    return setsockopt(fd, level, name, &on, sizeof on) == 0;
}

/* Opens a bound socket, replacing port 0 in `addr` with the assigned port. Returns -1 with errno
 * on failure. */
static int open_bound(struct hm_addr *addr, int type, int reuse)
{
    int fd = socket(addr->family == 4 ? AF_INET : AF_INET6, type | SOCK_CLOEXEC | SOCK_NONBLOCK, 0);
    if (fd < 0) {
        return -1;
    }
    struct sockaddr_storage name;
    socklen_t size = hm_socket_address(addr, 0, &name);
    bool ready = !reuse || set_flag(fd, SOL_SOCKET, reuse);
    /* The address may be assigned later: by DHCP, by VRRP, or after IPv6 duplicate address
     * detection. */
    (void)(addr->family == 4 ? set_flag(fd, IPPROTO_IP, IP_FREEBIND)
                             : set_flag(fd, IPPROTO_IPV6, IPV6_FREEBIND));
    if (addr->family == 6) { /* :: is for IPv6 only, so that 0.0.0.0 can be used, too */
        ready = ready && set_flag(fd, IPPROTO_IPV6, IPV6_V6ONLY);
    }
    if (ready && type == SOCK_DGRAM && hm_addr_is_wildcard(addr)) {
        ready = addr->family == 4 ? set_flag(fd, IPPROTO_IP, IP_PKTINFO)
                                  : set_flag(fd, IPPROTO_IPV6, IPV6_RECVPKTINFO);
    }
    if (ready && bind(fd, (struct sockaddr *)&name, size) == 0 &&
        getsockname(fd, (struct sockaddr *)&name, &size) == 0) {
        addr->port = hm_socket_addr(&name).port;
        return fd;
    }
    hm_close(fd);
    return -1;
}

int hm_dns_socket_udp(struct hm_addr *addr, bool first, struct hm_buf *error)
{
    int fd = open_bound(addr, SOCK_DGRAM, first ? 0 : SO_REUSEPORT);
    int size = UDP_IN_BYTES;
    if (fd < 0) {
        explain_error(addr, false, errno, error);
    } else {
        (void)set_flag(fd, SOL_SOCKET, SO_REUSEPORT);
        (void)setsockopt(fd, SOL_SOCKET, SO_RCVBUF, &size, sizeof size);
    }
    return fd;
}

void hm_dns_socket_refuse(int fd)
{
    struct sockaddr_storage own;
    socklen_t size = sizeof own;
    if (getsockname(fd, (struct sockaddr *)&own, &size) == 0) {
        (void)connect(fd, (struct sockaddr *)&own, size);
    }
}

int hm_dns_socket_tcp(struct hm_addr *addr, struct hm_buf *error)
{
    int fd = open_bound(addr, SOCK_STREAM, SO_REUSEADDR);
    if (fd >= 0 && set_flag(fd, IPPROTO_TCP, TCP_NODELAY) && listen(fd, TCP_BACKLOG) == 0) {
        return fd;
    }
    hm_close(fd);
    explain_error(addr, true, errno, error);
    return -1;
}

int hm_dns_socket_connect_udp(const struct hm_addr *from, const struct hm_addr *to)
{
    struct hm_addr own = *from;
    struct sockaddr_storage name;
    socklen_t size = hm_socket_address(to, 0, &name);
    own.port = 0;
    int fd = open_bound(&own, SOCK_DGRAM, 0);
    if (fd >= 0 && connect(fd, (struct sockaddr *)&name, size) != 0) {
        (void)close(fd);
        fd = -1;
    }
    return fd;
}

bool hm_dns_socket_source(const struct hm_addr *own, size_t count, const struct hm_addr *to,
                          struct hm_addr *out)
{
    struct sockaddr_storage name;
    socklen_t size = sizeof name;
    struct hm_addr usual = {.family = to->family};
    int fd = hm_dns_socket_connect_udp(&usual, to);
    if (fd < 0) {
        return false;
    }
    if (getsockname(fd, (struct sockaddr *)&name, &size) == 0) {
        usual = hm_socket_addr(&name);
    }
    (void)close(fd);
    fd = -1;
    for (size_t i = 0; i < count; i++) {
        if (own[i].family == to->family &&
            (hm_addr_is_wildcard(&own[i]) || hm_addr_same_ip(&own[i], &usual))) {
            *out = usual;
            return true;
        }
    }
    for (size_t i = 0; i < count && fd < 0; i++) {
        if (own[i].family == to->family && (fd = hm_dns_socket_connect_udp(&own[i], to)) >= 0) {
            *out = own[i];
            (void)close(fd);
        }
    }
    return fd >= 0;
}
