#include "core/io/os/socket.h"

#include <hivemind/module.h>

#include <errno.h>
#include <fcntl.h>
#include <netinet/in.h>
#include <string.h>
#include <unistd.h>

#define FREE_PORT_TRIES  16
#define SOCKET_BUF_BYTES (1 << 20)

struct hm_addr hm_socket_name(int fd)
{
    struct sockaddr_storage name = {0};
    socklen_t size = sizeof name;
    if (getsockname(fd, (struct sockaddr *)&name, &size) != 0) {
        return (struct hm_addr){0};
    }
    return hm_socket_addr(&name);
}

uint8_t hm_socket_family(int fd)
{
    struct sockaddr_storage name = {0};
    socklen_t size = sizeof name;
    int only = 1;
    (void)getsockname(fd, (struct sockaddr *)&name, &size);
    if (name.ss_family == AF_INET) {
        return 4;
    }
    size = sizeof only;
    (void)getsockopt(fd, IPPROTO_IPV6, IPV6_V6ONLY, &only, &size);
    return only ? 6 : 0;
}

static int open_one(const struct hm_addr *addr, bool tcp)
{
    int family = addr->family == 6 ? AF_INET6 : AF_INET;
    int on = 1;
    int off = 0;
    struct sockaddr_storage name;
    socklen_t size = hm_socket_address(addr, family, &name);
    int fd = socket(family, (tcp ? SOCK_STREAM : SOCK_DGRAM) | SOCK_NONBLOCK | SOCK_CLOEXEC, 0);
    if (fd < 0) {
        return -1;
    }
    if (family == AF_INET6) {
        setsockopt(fd, IPPROTO_IPV6, IPV6_V6ONLY, &off, sizeof off);
    }
    if (tcp) {
        setsockopt(fd, SOL_SOCKET, SO_REUSEADDR, &on, sizeof on);
    }
    if (bind(fd, (struct sockaddr *)&name, size) != 0 || (tcp && listen(fd, SOMAXCONN) != 0)) {
        hm_close(fd);
        return -1;
    }
    return fd;
}

static void set_udp_options(int fd)
{
    int on = 1;
    int bytes = SOCKET_BUF_BYTES;
    /* ICMP errors go to the error queue, with the address that they are about (ip(7)). */
    setsockopt(fd, IPPROTO_IP, IP_RECVERR, &on, sizeof on);
    setsockopt(fd, IPPROTO_IPV6, IPV6_RECVERR, &on, sizeof on);
    setsockopt(fd, SOL_SOCKET, SO_RCVBUF, &bytes, sizeof bytes);
    setsockopt(fd, SOL_SOCKET, SO_SNDBUF, &bytes, sizeof bytes);
}

static enum hm_status explain_error(const struct hm_addr *addr, bool tcp, int error,
                                    struct hm_buf *out)
{
    const char *kind = tcp ? "TCP" : "UDP";
    if (error == EADDRINUSE) {
        hm_buf_printf(out, "%s %s is in use by ", kind, HM_ADDR_TEXT(addr));
        if (!hm_module_port_holder(addr, tcp, out)) {
            hm_buf_append_text(out, "another user's process");
        }
        return HM_EXISTS;
    }
    hm_buf_printf(out, "cannot listen on %s %s: %s", kind, HM_ADDR_TEXT(addr),
                  error == EADDRNOTAVAIL ? "no interface of this machine has this address"
                                         : strerror(error));
    return HM_IO;
}

enum hm_status hm_sockets_open(const struct hm_addr *addr, struct hm_sockets *out,
                               struct hm_buf *error)
{
    for (int tries = 1;; tries++) {
        struct hm_sockets sockets = {.udp = -1, .tcp = open_one(addr, true), .addr = *addr};
        if (sockets.tcp < 0) {
            return explain_error(addr, true, errno, error);
        }
        sockets.addr.port = hm_socket_name(sockets.tcp).port;
        sockets.udp = open_one(&sockets.addr, false);
        if (sockets.udp >= 0) {
            set_udp_options(sockets.udp);
            *out = sockets;
            return HM_OK;
        }
        int why = errno;
        close(sockets.tcp);
        if (addr->port != 0 || why != EADDRINUSE || tries == FREE_PORT_TRIES) {
            return explain_error(&sockets.addr, false, why, error);
        }
    }
}

static bool is_of_type(int fd, int type)
{
    int got = 0;
    socklen_t size = sizeof got;
    return getsockopt(fd, SOL_SOCKET, SO_TYPE, &got, &size) == 0 && got == type;
}

enum hm_status hm_sockets_adopt(int udp, int tcp, struct hm_sockets *out, struct hm_buf *error)
{
    int listening = 0;
    socklen_t size = sizeof listening;
    if (!is_of_type(udp, SOCK_DGRAM) || !is_of_type(tcp, SOCK_STREAM) ||
        getsockopt(tcp, SOL_SOCKET, SO_ACCEPTCONN, &listening, &size) != 0 || !listening) {
        hm_buf_append_text(error, "the inherited sockets are not a UDP socket and a TCP listener");
        return HM_BAD_ARGUMENT;
    }
    struct hm_addr a = hm_socket_name(udp);
    struct hm_addr b = hm_socket_name(tcp);
    if (hm_addr_is_none(&a) || !hm_addr_equal(&a, &b)) {
        hm_buf_append_text(error, "the inherited sockets have different addresses or ports");
        return HM_BAD_ARGUMENT;
    }
    const int fds[] = {udp, tcp};
    for (size_t i = 0; i < 2; i++) {
        fcntl(fds[i], F_SETFL, fcntl(fds[i], F_GETFL) | O_NONBLOCK);
        fcntl(fds[i], F_SETFD, FD_CLOEXEC);
    }
    set_udp_options(udp);
    *out = (struct hm_sockets){.udp = udp, .tcp = tcp, .addr = a};
    return HM_OK;
}

void hm_sockets_close(struct hm_sockets *sockets)
{
    close(sockets->udp);
    close(sockets->tcp);
    sockets->udp = -1;
    sockets->tcp = -1;
}

int hm_socket_connect(const struct hm_addr *addr, int type)
{
    struct sockaddr_storage to;
    socklen_t size = hm_socket_address(addr, 0, &to);
    int fd = socket(to.ss_family, type | SOCK_NONBLOCK | SOCK_CLOEXEC, 0);
    if (fd >= 0 && connect(fd, (struct sockaddr *)&to, size) != 0 && errno != EINPROGRESS) {
        hm_close(fd);
        fd = -1;
    }
    return fd;
}
