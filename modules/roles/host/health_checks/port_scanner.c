#include "modules/roles/host/health_checks/port_scanner.h"

#include "core/io/os/netlink.h"
#include "core/io/os/socket_diag.h"

#include <hivemind/system.h>

#include <poll.h>

struct hm_port_scanner {
    struct hm_diag_support diag;
    int lookup_fd;
    pthread_t thread;
    bool has_thread; /* the thread has not been joined, and owns the fields below */
    struct hm_port_query *queries;
    size_t count;
    struct hm_port_scan result;
};

struct hm_port_scanner *hm_port_scanner_new(void)
{
    struct hm_port_scanner *scanner = hm_alloc(1, sizeof *scanner);
    scanner->diag.tcp = hm_socket_diag_is_supported(true);
    scanner->diag.udp = hm_socket_diag_is_supported(false);
    scanner->lookup_fd = hm_netlink_open(NETLINK_SOCK_DIAG);
    return scanner;
}

struct hm_port_scanner *hm_port_scanner_copy(const struct hm_port_scanner *original)
{
    struct hm_port_scanner *scanner = hm_alloc(1, sizeof *scanner);
    scanner->diag = original->diag;
    scanner->lookup_fd = -1;
    return scanner;
}

void hm_port_scanner_free(struct hm_port_scanner *scanner)
{
    if (!scanner) {
        return;
    }
    if (scanner->has_thread) {
        (void)pthread_join(scanner->thread, NULL);
    }
    hm_close(scanner->lookup_fd);
    hm_free(scanner->queries);
    hm_free(scanner);
}

static bool has_listener(int fd, const struct hm_port_query *query, bool tcp)
{
    return HM_FIND(query->addrs, query->addr_count, addr,
                   hm_socket_diag_has_listener(fd, addr, tcp)) != NULL;
}

bool hm_port_scanner_look_up(struct hm_port_scanner *scanner, const struct hm_port_query *query)
{
    if (scanner->diag.tcp && !query->udp_only && has_listener(scanner->lookup_fd, query, true)) {
        return true;
    }
    return scanner->diag.udp && has_listener(scanner->lookup_fd, query, false);
}

static void *run_scan(void *context)
{
    struct hm_port_scanner *scanner = context;
    uint64_t start_us = hm_thread_cpu_us();
    bool is_read = hm_port_lookup_query(scanner->diag, scanner->queries, scanner->count);
    scanner->result.queries = is_read ? scanner->queries : NULL;
    scanner->result.cpu_us = hm_thread_cpu_us() - start_us;
    return NULL;
}

void hm_port_scanner_start(struct hm_port_scanner *scanner, struct hm_port_query *queries,
                           size_t count)
{
    hm_free(scanner->queries);
    scanner->queries = queries;
    scanner->count = count;
    scanner->has_thread = hm_thread_start(&scanner->thread, NULL, run_scan, scanner) == 0;
    if (!scanner->has_thread) {
        run_scan(scanner); /* at the task limit, a delay is better than an undetected failure */
    }
}

bool hm_port_scanner_collect(struct hm_port_scanner *scanner, uint32_t wait_ms,
                             struct hm_port_scan *out)
{
    hm_ms deadline = hm_now_ms() + wait_ms;
    while (scanner->has_thread && pthread_tryjoin_np(scanner->thread, NULL) != 0) {
        if (hm_now_ms() >= deadline) {
            return false;
        }
        (void)poll(NULL, 0, 1);
    }
    scanner->has_thread = false;
    *out = scanner->result;
    return true;
}
