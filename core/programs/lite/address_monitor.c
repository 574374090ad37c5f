#include "core/programs/lite/address_monitor.h"

#include "core/io/os/interface_addresses.h"
#include "core/io/os/socket.h"

#include <sys/socket.h>

void lite_socket_close(struct lite_socket *own)
{
    hm_close(own->fd);
    own->fd = -1;
    own->peer = (struct hm_addr){0};
}

bool lite_socket_has_moved(const struct lite_socket *own)
{
    struct hm_addr now;
    struct hm_addr before = hm_socket_name(own->fd);
    return hm_route_source(&own->peer, &now) && !hm_addr_same_ip(&now, &before);
}

bool lite_socket_connect(struct lite_socket *own, const struct hm_addr *addr)
{
    struct sockaddr_storage name;
    socklen_t size = hm_socket_address(addr, 0, &name);
    if (own->fd >= 0 && (own->peer.family != addr->family || lite_socket_has_moved(own))) {
        lite_socket_close(own);
    }
    if (own->fd < 0) {
        own->fd = socket(name.ss_family, SOCK_DGRAM | SOCK_CLOEXEC | SOCK_NONBLOCK, 0);
        hm_socket_prefer_stable_source(own->fd);
    }
    own->peer = *addr;
    return own->fd >= 0 && connect(own->fd, (struct sockaddr *)&name, size) == 0;
}
