#include "dns_processor/server/socket_handover.h"

#include <stdio.h>
#include <string.h>
#include <sys/socket.h>
#include <unistd.h>

#define PREFIX     "dns-"
#define NAME_BYTES (sizeof PREFIX + HM_ADDR_TEXT_BYTES)

/* Formats the name under which the sockets are stored. It must not change between releases, or
 * an upgraded node will not find them. */
static void name_of(const struct hm_addr *addr, char name[NAME_BYTES])
{
    char text[HM_ADDR_TEXT_BYTES];
    snprintf(name, NAME_BYTES, PREFIX "%s", hm_addr_format(addr, text));
    for (char *at = name; *at; at++) {
        *at = *at == ':' ? '_' : *at;
    }
}

size_t hm_dns_handover_adopt(const struct hm_module_io *io, const struct hm_addr *addr, int *udp,
                             size_t udp_max, int *tcp)
{
    char name[NAME_BYTES];
    size_t count = 0;
    int fd;
    name_of(addr, name);
    for (size_t i = 0; io && io->take_socket && (fd = io->take_socket(io->context, name, i)) >= 0;
         i++) {
        int type = 0;
        socklen_t size = sizeof type;
        (void)getsockopt(fd, SOL_SOCKET, SO_TYPE, &type, &size);
        if (type == SOCK_DGRAM && count < udp_max) {
            udp[count++] = fd;
        } else if (type == SOCK_STREAM && *tcp < 0) {
            *tcp = fd;
        } else {
            close(fd);
        }
    }
    return count;
}

void hm_dns_handover_add(const struct hm_module_io *io, const struct hm_addr *addr, const int *fds,
                         size_t count)
{
    char name[NAME_BYTES];
    if (io && io->save_sockets && count > 0) {
        name_of(addr, name);
        io->save_sockets(io->context, name, fds, count);
    }
}

void hm_dns_handover_drop(const struct hm_module_io *io, const struct hm_addr *addr)
{
    char name[NAME_BYTES];
    if (io && io->drop_sockets) {
        name_of(addr, name);
        io->drop_sockets(io->context, name);
    }
}

bool hm_dns_handover_has_sockets(const struct hm_module_io *io)
{
    return io && io->saved_name && io->saved_name(io->context, 0) != NULL;
}

static bool matches_listen_address(const char *socket_name, const struct hm_addr *addresses,
                                   size_t count)
{
    char name[NAME_BYTES];
    for (size_t i = 0; i < count; i++) {
        name_of(&addresses[i], name);
        if (strcmp(socket_name, name) == 0) {
            return true;
        }
    }
    return false;
}

void hm_dns_handover_drop_others(const struct hm_module_io *io, const struct hm_addr *addresses,
                                 size_t count)
{
    const char *socket_name;
    for (size_t i = 0;
         io && io->saved_name && (socket_name = io->saved_name(io->context, i)) != NULL;) {
        if (strncmp(socket_name, PREFIX, strlen(PREFIX)) != 0 ||
            matches_listen_address(socket_name, addresses, count)) {
            i++;
        } else {
            io->drop_sockets(io->context, socket_name);
            i = 0;
        }
    }
}
