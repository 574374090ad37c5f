/* Finds the process that holds a port: /proc/net has the inode of its socket, /proc/PID/fd the
 * process that has it open. */
#pragma once

#include "core/base/ids.h"

#define HM_PORT_LOOKUP_LINE_BYTES 512 /* enough for a line of /proc/net/{tcp,udp}{,6} */
#define HM_PROGRAM_NAME_BYTES     64

struct hm_port_lookup_entry {
    struct hm_addr addr; /* an IPv4-mapped address is given as IPv4 */
    uint64_t inode;
    bool listens; /* accepts connections or datagrams from anybody */
    bool tcp;     /* a TCP socket; set by hm_port_lookup_find */
};

#define HM_HELD_PORTS_MAX 256

/* Lists the sockets on this port, except TCP connections: UDP before TCP, IPv4 before IPv6.
 * Returns false if no table can be read. */
bool hm_port_lookup_find(uint16_t port, struct hm_port_lookup_entry out[HM_HELD_PORTS_MAX],
                         size_t *count);
/* Returns true if a socket bound to `held` occupies `addr`. 0.0.0.0 covers all IPv4 addresses,
 * and :: is assumed to be dual-stack. */
bool hm_port_lookup_blocks(const struct hm_addr *held, const struct hm_addr *addr);

/* Sets out[i] to whether a TCP or UDP socket listens at addrs[i]. Returns false if the tables
 * cannot be read. Implements `listening` of hm_module_io. */
bool hm_port_lookup_scan(const struct hm_addr *addrs, size_t count, bool *out);
/* Returns true if a non-loopback socket listens on this port in the network namespace of `pid`,
 * or if that cannot be determined. */
bool hm_port_lookup_is_inside(int pid, uint16_t port);
/* Parses a line of /proc/net/{tcp,udp}{,6}. Returns false for the header line. */
bool hm_port_lookup_parse(const char *line, struct hm_port_lookup_entry *out);
/* Returns the pid of a process that has this socket open, or 0 if this user can see none. */
int hm_port_lookup_pid(uint64_t inode);
/* Writes the name of a process, or "a process" if it has exited. */
void hm_port_lookup_program(int pid, char name[HM_PROGRAM_NAME_BYTES]);
