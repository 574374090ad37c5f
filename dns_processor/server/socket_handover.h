/* Passes listening sockets to the next server instance, in this process or its successor, so
 * that no queries are lost during a restart. `io` may be NULL or may not support socket
 * handover. */
#pragma once

#include <hivemind/module.h>

/* Takes over the sockets of the previous server at this address. Returns the number of UDP sockets,
 * at most `udp_max`; sets `tcp` if there is a TCP socket. */
size_t hm_dns_handover_adopt(const struct hm_module_io *io, const struct hm_addr *addr, int *udp,
                             size_t udp_max, int *tcp);
void hm_dns_handover_add(const struct hm_module_io *io, const struct hm_addr *addr, const int *fds,
                         size_t count);
void hm_dns_handover_drop(const struct hm_module_io *io, const struct hm_addr *addr);
/* Returns true if any sockets are stored for the next server. */
bool hm_dns_handover_has_sockets(const struct hm_module_io *io);
/* Closes the stored sockets of all addresses not in `addresses`. Call this before opening
 * sockets, because a socket bound to 0.0.0.0 prevents binding to 10.0.0.1. */
void hm_dns_handover_drop_others(const struct hm_module_io *io, const struct hm_addr *addresses,
                                 size_t count);
