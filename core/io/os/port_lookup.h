/* Finds the sockets on a port, and the processes that hold them. Sockets are listed with
 * sock_diag(7), or else read from /proc/net. The duration depends on the number of sockets and
 * processes, so do not call these functions periodically on an event loop. */
#pragma once

#include "core/base/ids.h"

#define HM_PORT_LOOKUP_LINE_BYTES 512 /* enough for a line of /proc/net/{tcp,udp}{,6} */
#define HM_PROGRAM_NAME_BYTES     64

struct hm_port_lookup_entry {
    struct hm_addr addr; /* an IPv4-mapped address is given as IPv4 */
    uint64_t inode;
    bool listens; /* accepts connections or datagrams from anybody */
    bool tcp;     /* a TCP socket; not set by hm_port_lookup_parse */
};

#define HM_HELD_PORTS_MAX 256

/* Lists the sockets on this port, except TCP connections: UDP before TCP, IPv4 before IPv6.
 * Returns false if a table cannot be read. */
bool hm_port_lookup_find(uint16_t port, struct hm_port_lookup_entry out[HM_HELD_PORTS_MAX],
                         size_t *count);
/* Returns true if a socket bound to `held` occupies `addr`. 0.0.0.0 covers all IPv4 addresses,
 * and :: is assumed to be dual-stack. */
bool hm_port_lookup_blocks(const struct hm_addr *held, const struct hm_addr *addr);

constexpr size_t HM_SOCKET_SET_MAX = 8;

/* Identifies the listeners of a port by their lowest inodes, in ascending order. */
struct hm_socket_set {
    uint32_t inodes[HM_SOCKET_SET_MAX];
    uint32_t count;
};

[[nodiscard]] bool hm_socket_sets_overlap(const struct hm_socket_set *a,
                                          const struct hm_socket_set *b);

/* A query whether a socket listens at any of a service's addresses. */
struct hm_port_query {
    struct hm_addr addrs[2]; /* with the same port */
    size_t addr_count;
    bool udp_only; /* ignore TCP sockets */
    bool is_open;  /* the result; initially false */
    /* Also fills `sockets`, which is initially empty. Ignores UDP sockets without `udp_only`. */
    bool lists_sockets;
    /* The address may belong to a container or another machine, and has no listener then. */
    bool may_be_remote;
    struct hm_socket_set sockets;
};

/* The protocols for which sock_diag is tried before /proc. */
struct hm_diag_support {
    bool tcp, udp;
};

/* Sets `is_open` of the queries that have a listener. Returns false, with incomplete results, if a
 * table cannot be read. May be called from any thread. */
bool hm_port_lookup_query(struct hm_diag_support diag, struct hm_port_query *queries, size_t count);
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
