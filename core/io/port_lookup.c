#include "core/io/port_lookup.h"

#include "core/base/utf8.h"
#include "core/io/directory_listing.h"
#include "core/io/interface_addresses.h"
#include "core/io/text_file.h"

#include <hivemind/module.h>

#include <errno.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

/* States of sockets in /proc/net/tcp and udp. */
#define STATE_CLOSE  7 /* a UDP socket that is not connected */
#define STATE_LISTEN 10

#define TCP_LINE_BYTES 150 /* size of each line of /proc/net/tcp */

/* Parses an address as /proc/net prints it: 32-bit words in host order. An IPv4-mapped address
 * becomes an IPv4 address. */
static bool parse_ip(const char *hex, struct hm_addr *out)
{
    size_t size = strlen(hex) / 2;
    *out = (struct hm_addr){.family = size == 4 ? 4 : 6};
    for (size_t i = 0; i < size; i += 4) {
        unsigned word;
        if (sscanf(hex + 2 * i, "%8x", &word) != 1) {
            return false;
        }
        memcpy(out->ip + i, &word, sizeof word);
    }
    hm_addr_unmap(out);
    return size == 4 || size == 16;
}

bool hm_port_lookup_blocks(const struct hm_addr *held, const struct hm_addr *addr)
{
    bool shares_family =
        held->family == addr->family || hm_addr_is_wildcard(held->family == 6 ? held : addr);
    return held->port == addr->port && shares_family &&
           (hm_addr_is_wildcard(held) || hm_addr_is_wildcard(addr) || hm_addr_same_ip(held, addr));
}

bool hm_port_lookup_parse(const char *line, struct hm_port_lookup_entry *out)
{
    char hex[33];
    unsigned port;
    unsigned socket_state;
    uint64_t inode;
    struct hm_addr held;
    if (sscanf(line,
               " %*u: %32[0-9A-Fa-f]:%x %*[0-9A-Fa-f]:%*x %x %*[0-9A-Fa-f:] %*[0-9A-Fa-f:] "
               "%*x %*u %*u %" SCNu64,
               hex, &port, &socket_state, &inode) != 4 ||
        !parse_ip(hex, &held)) {
        return false;
    }
    held.port = (uint16_t)port;
    *out = (struct hm_port_lookup_entry){
        held, inode, socket_state == STATE_LISTEN || socket_state == STATE_CLOSE, false};
    return true;
}

bool hm_port_lookup_find(uint16_t port, struct hm_port_lookup_entry out[HM_HELD_PORTS_MAX],
                         size_t *count)
{
    static const char *const tables[] = {"/proc/net/udp", "/proc/net/udp6", "/proc/net/tcp",
                                         "/proc/net/tcp6"};
    bool is_read = false;
    *count = 0;
    for (size_t t = 0; t < HM_COUNT(tables); t++) {
        char line[HM_PORT_LOOKUP_LINE_BYTES];
        FILE *file = fopen(tables[t], "re");
        while (file && *count < HM_HELD_PORTS_MAX && fgets(line, sizeof line, file)) {
            struct hm_port_lookup_entry *held = &out[*count];
            bool is_socket = hm_port_lookup_parse(line, held);
            held->tcp = t > 1;
            if (is_socket && held->tcp && !held->listens) {
                break; /* the kernel lists listeners before all connections */
            }
            *count += is_socket && held->addr.port == port;
        }
        if (file) {
            (void)fclose(file);
            is_read = true;
        }
    }
    return is_read;
}

/* Returns true if a socket that listens at `held` serves `addr`. If `addr` is not a local
 * address, as with NAT, any non-loopback socket on that port qualifies. */
static bool serves_address(const struct hm_addr *held, const struct hm_addr *addr, bool is_own)
{
    return hm_port_lookup_blocks(held, addr) ||
           (!is_own && held->port == addr->port && !hm_addr_is_loopback(held));
}

/* Marks the addresses that the sockets in this table serve. The kernel lists TCP listeners
 * first, and then scans a large hash table for connections, so reading stops at the first
 * connection or when all addresses are served. Returns false if the table cannot be read. A
 * missing table is not an error, because the system may lack an address family. */
static bool mark_listening(const char *table, bool tcp, const struct hm_addr *addrs, size_t count,
                           bool is_own, bool *out)
{
    char line[HM_PORT_LOOKUP_LINE_BYTES];
    char buffer[TCP_LINE_BYTES];
    struct hm_port_lookup_entry held;
    FILE *file = fopen(table, "re");
    if (file == NULL) {
        return errno == ENOENT;
    }
    setvbuf(file, buffer, _IOFBF, sizeof buffer);
    while (memchr(out, false, count) && fgets(line, sizeof line, file) != NULL) {
        bool is_socket = hm_port_lookup_parse(line, &held);
        if (is_socket && !held.listens && tcp) {
            break;
        }
        for (size_t i = 0; is_socket && held.listens && i < count; i++) {
            out[i] = out[i] || serves_address(&held.addr, &addrs[i], is_own);
        }
    }
    (void)fclose(file);
    return true;
}

/* Searches the socket tables (tcp, tcp6, udp and udp6) in a /proc directory for `addrs`. */
static bool look_at_tables(const char *directory, const struct hm_addr *addrs, size_t count,
                           bool is_own, bool *out)
{
    static const char *const tables[] = {"tcp", "tcp6", "udp", "udp6"};
    bool is_read = true;
    memset(out, 0, count * sizeof *out);
    for (size_t t = 0; t < 4 && is_read && memchr(out, false, count); t++) {
        char path[64];
        snprintf(path, sizeof path, "%s/%s", directory, tables[t]);
        is_read = mark_listening(path, t < 2, addrs, count, is_own, out);
    }
    return is_read;
}

bool hm_port_lookup_scan(const struct hm_addr *addrs, size_t count, bool *out)
{
    /* Services share the address of their host. */
    return look_at_tables("/proc/net", addrs, count, count && hm_route_is_own(&addrs[0]), out);
}

bool hm_port_lookup_is_inside(int pid, uint16_t port)
{
    /* An address reserved for documentation, which is never local. */
    struct hm_addr addr = {.family = 4, .ip = {192, 0, 2, 1}, .port = port};
    bool is_open;
    char directory[32];
    snprintf(directory, sizeof directory, "/proc/%d/net", pid);
    return !look_at_tables(directory, &addr, 1, false, &is_open) || is_open;
}

static bool has_open(const char *pid, const char *wanted)
{
    char path[64];
    bool found = false;
    snprintf(path, sizeof path, "/proc/%.20s/fd", pid);
    HM_LISTING(fds, opendir(path));
    for (struct dirent *entry; fds && !found && (entry = readdir(fds)) != NULL;) {
        char target[64] = {0};
        ssize_t size = readlinkat(dirfd(fds), entry->d_name, target, sizeof target - 1);
        found = size > 0 && strcmp(target, wanted) == 0;
    }
    return found;
}

/* Prefers any other process to process 1, which may hold a copy of a service's socket for socket
 * activation. */
int hm_port_lookup_pid(uint64_t inode)
{
    char wanted[64];
    int found = 0;
    snprintf(wanted, sizeof wanted, "socket:[%" PRIu64 "]", inode);
    HM_LISTING(processes, inode != 0 ? opendir("/proc") : NULL);
    struct dirent *entry;
    while (processes && found <= 1 && (entry = readdir(processes)) != NULL) {
        if (entry->d_name[0] >= '1' && entry->d_name[0] <= '9' && has_open(entry->d_name, wanted)) {
            found = atoi(entry->d_name);
        }
    }
    return found;
}

void hm_port_lookup_program(int pid, char name[HM_PROGRAM_NAME_BYTES])
{
    HM_LOCAL(hm_buf, text);
    bool known = hm_text_read_proc(pid, "comm", &text) && text.size;
    text.size -= known; /* removes the trailing newline */
    snprintf(name, HM_PROGRAM_NAME_BYTES, "%s", known ? hm_buf_text(&text) : "a process");
    hm_utf8_make_plain(name, strlen(name)); /* sanitize the name, which any user can choose */
}

bool hm_module_port_holder(const struct hm_addr *addr, bool tcp, struct hm_buf *out)
{
    char name[HM_PROGRAM_NAME_BYTES];
    struct hm_port_lookup_entry held[HM_HELD_PORTS_MAX];
    size_t count;
    (void)hm_port_lookup_find(addr->port, held, &count);
    const struct hm_port_lookup_entry *found =
        HM_FIND(held, count, one, one->tcp == tcp && hm_port_lookup_blocks(&one->addr, addr));
    int pid = found ? hm_port_lookup_pid(found->inode) : 0;
    if (pid == 0) {
        return false;
    }
    hm_port_lookup_program(pid, name);
    hm_buf_printf(out, "%s (pid %d)", name, pid);
    return true;
}
