/* Finds out which process listens on a port of this machine, at which address, and its systemd
 * unit. */
#pragma once

#include "core/io/os/port_lookup.h"

#define HM_PORT_OWNERS_MAX 32
#define HM_UNIT_BYTES      128

struct hm_port_owner {
    struct hm_addr addr; /* 0.0.0.0 and :: mean all addresses */
    bool tcp;
    int pid; /* the owning process; 0: unknown, because this user may not see it */
    char program[HM_PROGRAM_NAME_BYTES]; /* for example "dnsmasq"; empty if the pid is unknown */
    char unit[HM_UNIT_BYTES]; /* for example "dnsmasq.service"; empty: none, or unknown */
};

/* Lists the sockets that listen on this port, UDP before TCP, IPv4 before IPv6; at most `max`.
 * Returns their number. Only root sees the processes of other users. */
size_t hm_port_owners(uint16_t port, struct hm_port_owner *out, size_t max);

/* Finds the unit in the text of /proc/PID/cgroup, for hm_port_owner.unit. */
void hm_port_owner_parse_unit(struct hm_bytes cgroup, char out[HM_UNIT_BYTES]);

/* True if a process listens at this address and port, with TCP or UDP. If not, appends the reason
 * for clients' errors: "nothing listens on port 8080". Also true for an address of another machine,
 * which cannot be checked from here. */
bool hm_port_is_open(const struct hm_addr *addr, struct hm_buf *why);
/* Returns true, and sets `out`, if a process listens on this TCP port at a loopback address, but
 * the announced address `addr` is another address. */
bool hm_port_find_loopback_listener(const struct hm_addr *addr, struct hm_addr *out);
/* Returns true if a TCP connection succeeds within a second, perhaps through a port forward. */
bool hm_port_accepts_connections(const struct hm_addr *addr);
/* Appends a description such as "dnsmasq (pid 411, dnsmasq.service) at UDP 0.0.0.0:53". */
void hm_port_owner_describe(const struct hm_port_owner *owner, struct hm_buf *out);
