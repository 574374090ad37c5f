#include "core/io/os/port_lookup.h"

#include "core/base/utf8.h"
#include "core/io/os/directory_listing.h"
#include "core/io/os/interface_addresses.h"
#include "core/io/os/socket_diag.h"
#include "core/io/os/text_file.h"

#include <hivemind/module.h>
#include <hivemind/system.h>

#include <errno.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

/* States of sockets in /proc/net/tcp and udp. */
#define STATE_CLOSE  7 /* a UDP socket that is not connected */
#define STATE_LISTEN 10

#define TCP_LINE_BYTES 150  /* size of each line of /proc/net/tcp */
#define UDP_READ_BYTES 4096 /* the kernel returns at most one page per read */

/* The CPU time that hm_module_port_holder may use per period. */
#define HOLDER_BUDGET_US 100000u
#define HOLDER_PERIOD_MS 2000u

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

/* Visits the selected sockets in the IPv4 and IPv6 tables of a /proc directory. Returns false if a
 * table cannot be read. The IPv6 table is missing on a system without IPv6. */
static bool read_proc_tables(const char *directory, const struct hm_socket_filter *filter,
                             hm_socket_visitor *visit, void *context)
{
    bool is_finished = false;
    for (int family = 4; family <= 6 && !is_finished; family += 2) {
        char path[64];
        char line[HM_PORT_LOOKUP_LINE_BYTES];
        char buffer[UDP_READ_BYTES];
        snprintf(path, sizeof path, "%s/%s%s", directory, filter->tcp ? "tcp" : "udp",
                 family == 6 ? "6" : "");
        FILE *file = fopen(path, "re");
        if (file == NULL) {
            return family == 6 && errno == ENOENT;
        }
        /* After the TCP listeners, the kernel searches a large hash table for connections, so avoid
         * reading ahead. For UDP, every read walks the table from its start, so use large reads. */
        setvbuf(file, buffer, _IOFBF, filter->tcp ? TCP_LINE_BYTES : sizeof buffer);
        while (!is_finished && fgets(line, sizeof line, file)) {
            struct hm_port_lookup_entry entry;
            if (!hm_port_lookup_parse(line, &entry)) {
                continue;
            }
            entry.tcp = filter->tcp;
            if (entry.tcp && !entry.listens) {
                break;
            }
            if ((entry.listens || filter->includes_connected) &&
                entry.addr.port >= filter->port_min && entry.addr.port <= filter->port_max) {
                is_finished = !visit(context, &entry);
            }
        }
        (void)fclose(file);
    }
    return true;
}

struct entry_list {
    struct hm_port_lookup_entry *entries;
    size_t count;
};

static bool append_entry(void *context, const struct hm_port_lookup_entry *entry)
{
    struct entry_list *list = context;
    if (list->count < HM_HELD_PORTS_MAX) {
        list->entries[list->count++] = *entry;
    }
    return list->count < HM_HELD_PORTS_MAX;
}

static bool list_sockets(uint16_t port, bool tcp, struct entry_list *list)
{
    const struct hm_socket_filter filter = {
        .tcp = tcp, .includes_connected = !tcp, .port_min = port, .port_max = port};
    size_t initial_count = list->count;
    if (hm_socket_diag_list(&filter, append_entry, list)) {
        return true;
    }
    list->count = initial_count;
    return read_proc_tables("/proc/net", &filter, append_entry, list);
}

bool hm_port_lookup_find(uint16_t port, struct hm_port_lookup_entry out[HM_HELD_PORTS_MAX],
                         size_t *count)
{
    struct entry_list list = {out, 0};
    bool is_read = list_sockets(port, false, &list) && list_sockets(port, true, &list);
    *count = list.count;
    return is_read;
}

/* Returns true if a socket that listens at `held` serves `addr`. If `addr` is not a local
 * address, as with NAT, any non-loopback socket on that port qualifies. */
static bool serves_address(const struct hm_addr *held, const struct hm_addr *addr, bool is_own)
{
    return hm_port_lookup_blocks(held, addr) ||
           (!is_own && held->port == addr->port && !hm_addr_is_loopback(held));
}

struct port_search {
    struct hm_diag_support diag;
    const char *proc_directory;
    bool is_own; /* the addresses of the queries without `may_be_remote` are local addresses */
    struct hm_port_query *queries;
    size_t count;
};

static bool has_socket(const struct hm_socket_set *set, uint32_t inode)
{
    return HM_FIND(set->inodes, set->count, one, *one == inode) != NULL;
}

bool hm_socket_sets_overlap(const struct hm_socket_set *a, const struct hm_socket_set *b)
{
    return HM_FIND(a->inodes, a->count, inode, has_socket(b, *inode)) != NULL;
}

static void add_socket(struct hm_socket_set *set, uint32_t inode)
{
    if (has_socket(set, inode)) {
        return;
    }
    HM_EACH(set->inodes, set->count, one) {
        uint32_t higher = hm_max(*one, inode);
        *one = hm_min(*one, inode);
        inode = higher;
    }
    if (set->count < HM_SOCKET_SET_MAX) {
        set->inodes[set->count++] = inode;
    }
}

static bool is_served_by(const struct port_search *search, const struct hm_port_query *query,
                         const struct hm_addr *held)
{
    if (query->may_be_remote) {
        return HM_FIND(query->addrs, query->addr_count, addr,
                       hm_port_lookup_blocks(held, addr) && hm_route_is_own(addr)) != NULL;
    }
    return HM_FIND(query->addrs, query->addr_count, addr,
                   serves_address(held, addr, search->is_own)) != NULL;
}

static bool needs_protocol(const struct hm_port_query *query, bool tcp)
{
    if (query->lists_sockets) {
        return tcp != query->udp_only;
    }
    return !query->is_open && !(tcp && query->udp_only);
}

static bool mark_open_ports(void *context, const struct hm_port_lookup_entry *entry)
{
    const struct port_search *search = context;
    bool needs_more = false;
    HM_EACH(search->queries, search->count, query) {
        if (needs_protocol(query, entry->tcp) && is_served_by(search, query, &entry->addr)) {
            query->is_open = true;
            if (query->lists_sockets) {
                add_socket(&query->sockets, (uint32_t)entry->inode);
            }
        }
        needs_more = needs_more || needs_protocol(query, entry->tcp);
    }
    return needs_more;
}

/* Searches the listeners of one protocol, unless no query needs them. */
static bool search_protocol(struct port_search *search, bool tcp)
{
    struct hm_socket_filter filter = {.tcp = tcp, .port_min = UINT16_MAX};
    HM_EACH(search->queries, search->count, query) {
        if (needs_protocol(query, tcp)) {
            filter.port_min = (uint16_t)hm_min(filter.port_min, query->addrs[0].port);
            filter.port_max = (uint16_t)hm_max(filter.port_max, query->addrs[0].port);
        }
    }
    if (filter.port_min > filter.port_max) {
        return true;
    }
    bool has_diag = tcp ? search->diag.tcp : search->diag.udp;
    return (has_diag && hm_socket_diag_list(&filter, mark_open_ports, search)) ||
           read_proc_tables(search->proc_directory, &filter, mark_open_ports, search);
}

bool hm_port_lookup_query(struct hm_diag_support diag, struct hm_port_query *queries, size_t count)
{
    /* Services share the address of their host. */
    const struct hm_port_query *usual = HM_FIND(queries, count, query, !query->may_be_remote);
    bool is_own = usual && hm_route_is_own(&usual->addrs[0]);
    struct port_search search = {diag, "/proc/net", is_own, queries, count};
    return search_protocol(&search, true) && search_protocol(&search, false);
}

bool hm_port_lookup_scan(const struct hm_addr *addrs, size_t count, bool *out)
{
    HM_AUTO_FREE struct hm_port_query *queries = hm_alloc(count + 1, sizeof *queries);
    for (size_t i = 0; i < count; i++) {
        queries[i] = (struct hm_port_query){.addrs = {addrs[i]}, .addr_count = 1};
    }
    bool is_read = hm_port_lookup_query((struct hm_diag_support){true, true}, queries, count);
    for (size_t i = 0; i < count; i++) {
        out[i] = queries[i].is_open;
    }
    return is_read;
}

/* sock_diag cannot query another network namespace without privileges. */
bool hm_port_lookup_is_inside(int pid, uint16_t port)
{
    /* An address reserved for documentation, which is never local. */
    struct hm_port_query query = {.addrs = {{.family = 4, .ip = {192, 0, 2, 1}, .port = port}},
                                  .addr_count = 1};
    char directory[32];
    snprintf(directory, sizeof directory, "/proc/%d/net", pid);
    struct port_search search = {.proc_directory = directory, .queries = &query, .count = 1};
    if (search_protocol(&search, true) && search_protocol(&search, false)) {
        return query.is_open;
    }
    return errno != ENOENT; /* ENOENT: the process has exited */
}

/* Returns the next entry, or NULL at the end or when the thread's CPU time reaches the limit. */
static struct dirent *read_entry(DIR *directory, uint64_t cpu_limit_us)
{
    bool has_time = cpu_limit_us == UINT64_MAX || hm_thread_cpu_us() < cpu_limit_us;
    return directory && has_time ? readdir(directory) : NULL;
}

static bool process_has_open_file(const char *pid, const char *wanted, uint64_t cpu_limit_us)
{
    char path[64];
    bool found = false;
    snprintf(path, sizeof path, "/proc/%.20s/fd", pid);
    HM_LISTING(fds, opendir(path));
    for (struct dirent *entry; !found && (entry = read_entry(fds, cpu_limit_us)) != NULL;) {
        char target[64] = {0};
        ssize_t size = readlinkat(dirfd(fds), entry->d_name, target, sizeof target - 1);
        found = size > 0 && strcmp(target, wanted) == 0;
    }
    return found;
}

/* Prefers any other process to process 1, which may hold a copy of a service's socket for socket
 * activation. */
static int find_process(uint64_t inode, uint64_t cpu_limit_us)
{
    char wanted[64];
    int found = 0;
    snprintf(wanted, sizeof wanted, "socket:[%" PRIu64 "]", inode);
    HM_LISTING(processes, inode != 0 ? opendir("/proc") : NULL);
    struct dirent *entry;
    while (found <= 1 && (entry = read_entry(processes, cpu_limit_us)) != NULL) {
        if (entry->d_name[0] >= '1' && entry->d_name[0] <= '9' &&
            process_has_open_file(entry->d_name, wanted, cpu_limit_us)) {
            found = atoi(entry->d_name);
        }
    }
    return found;
}

int hm_port_lookup_pid(uint64_t inode)
{
    return find_process(inode, UINT64_MAX);
}

void hm_port_lookup_program(int pid, char name[HM_PROGRAM_NAME_BYTES])
{
    HM_LOCAL(hm_buf, text);
    bool known = hm_text_read_proc(pid, "comm", &text) && text.size;
    text.size -= known; /* removes the trailing newline */
    snprintf(name, HM_PROGRAM_NAME_BYTES, "%s", known ? hm_buf_text(&text) : "a process");
    hm_utf8_make_plain(name, strlen(name)); /* sanitize the name, which any user can choose */
}

static int find_holder(const struct hm_addr *addr, bool tcp, uint64_t cpu_limit_us)
{
    struct hm_port_lookup_entry entries[HM_HELD_PORTS_MAX];
    struct entry_list list = {entries, 0};
    (void)list_sockets(addr->port, tcp, &list);
    const struct hm_port_lookup_entry *found =
        HM_FIND(entries, list.count, entry, hm_port_lookup_blocks(&entry->addr, addr));
    return found ? find_process(found->inode, cpu_limit_us) : 0;
}

/* Modules call this function on the event loop, possibly for hundreds of addresses in a row, so
 * all calls share one budget. */
bool hm_module_port_holder(const struct hm_addr *addr, bool tcp, struct hm_buf *out)
{
    static pthread_mutex_t budget_lock = PTHREAD_MUTEX_INITIALIZER;
    static hm_ms period_end;
    static uint64_t budget_us;
    char name[HM_PROGRAM_NAME_BYTES];
    pthread_mutex_lock(&budget_lock);
    if (hm_now_ms() >= period_end) {
        period_end = hm_now_ms() + HOLDER_PERIOD_MS;
        budget_us = HOLDER_BUDGET_US;
    }
    uint64_t start_us = hm_thread_cpu_us();
    int pid = budget_us ? find_holder(addr, tcp, start_us + budget_us) : 0;
    uint64_t used_us = hm_thread_cpu_us() - start_us;
    budget_us -= hm_min(budget_us, used_us);
    bool is_exhausted = budget_us == 0;
    pthread_mutex_unlock(&budget_lock);
    if (pid == 0 && is_exhausted) {
        hm_buf_printf(out, "another process (see `ss -tuanp sport = %u`)", addr->port);
        return true;
    }
    if (pid == 0) {
        return false;
    }
    hm_port_lookup_program(pid, name);
    hm_buf_printf(out, "%s (pid %d)", name, pid);
    return true;
}
