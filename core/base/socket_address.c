#include "core/base/socket_address.h"

#include "core/base/ids.h"

#include <netinet/in.h>

/* Constants of Linux (RFC 5014) that glibc does not define. */
#define ADDR_PREFERENCES  72
#define PREFER_SRC_PUBLIC 2

static const uint8_t mapped[12] = {0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0xff, 0xff};

socklen_t hm_socket_address(const struct hm_addr *addr, int family, struct sockaddr_storage *out)
{
    memset(out, 0, sizeof *out);
    if (family == AF_INET || (family == 0 && addr->family == 4)) {
        struct sockaddr_in *in = (struct sockaddr_in *)out;
        if (addr->family != 4) {
            return 0;
        }
        in->sin_family = AF_INET;
        in->sin_port = htons(addr->port);
        memcpy(&in->sin_addr, addr->ip, 4);
        return sizeof *in;
    }
    struct sockaddr_in6 *in6 = (struct sockaddr_in6 *)out;
    in6->sin6_family = AF_INET6;
    in6->sin6_port = htons(addr->port);
    if (addr->family == 4) {
        memcpy(in6->sin6_addr.s6_addr, mapped, sizeof mapped);
        memcpy(in6->sin6_addr.s6_addr + sizeof mapped, addr->ip, 4);
    } else if (addr->family == 6) {
        memcpy(in6->sin6_addr.s6_addr, addr->ip, 16);
    } else {
        return 0;
    }
    return sizeof *in6;
}

struct hm_addr hm_socket_addr(const void *from)
{
    const struct sockaddr *any = from;
    struct hm_addr addr = {0};
    if (any && any->sa_family == AF_INET) {
        const struct sockaddr_in *in = from;
        addr.family = 4;
        addr.port = ntohs(in->sin_port);
        memcpy(addr.ip, &in->sin_addr, 4);
    } else if (any && any->sa_family == AF_INET6) {
        const struct sockaddr_in6 *in6 = from;
        addr.family = 6;
        addr.port = ntohs(in6->sin6_port);
        memcpy(addr.ip, in6->sin6_addr.s6_addr, 16);
        hm_addr_unmap(&addr);
    }
    return addr;
}

void hm_socket_prefer_stable_source(int fd)
{
    int preference = PREFER_SRC_PUBLIC;
    (void)setsockopt(fd, IPPROTO_IPV6, ADDR_PREFERENCES, &preference, sizeof preference);
}
