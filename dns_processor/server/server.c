#include "dns_processor/server/server.h"

#include "dns_processor/server/socket.h"
#include "dns_processor/server/socket_handover.h"
#include "dns_processor/server/tcp.h"
#include "dns_processor/server/udp.h"
#include "dns_processor/wire/tsig_keys.h"

#include <hivemind/system.h>

#include <errno.h>
#include <pthread.h>
#include <string.h>
#include <sys/eventfd.h>
#include <unistd.h>

#define FREE_PORT_TRIES 16 /* tries to find a port that is free for both UDP and TCP */

/* The sockets of one address. */
struct listener {
    struct hm_addr addr;
    /* The UDP sockets, at least one for each thread, then -1. There may be more: the kernel
     * distributes queries to all sockets of the address, and a previous server may have had more
     * threads. */
    int udp[HM_DNS_THREADS_MAX];
    int tcp;
};

struct hm_dns_server {
    struct listener *listeners;
    size_t listener_count;
    bool known; /* the threads are running with the current listeners */
    const struct hm_module_io *io;
    bool is_paused; /* paused: the threads must not start yet */
    bool released;  /* hm_dns_server_release was called */
    struct hm_dns_udp *udp;
    unsigned udp_count;
    unsigned udp_started;
    struct hm_dns_tcp tcp;
    bool tcp_started;
    bool stopping;
    bool closing; /* final shutdown, not a restart of the threads */
    int stop_fd;
};

static void close_fd(int *fd)
{
    hm_close(*fd);
    *fd = -1;
}

static void close_listener(struct listener *listener)
{
    for (unsigned t = 0; t < HM_DNS_THREADS_MAX; t++) {
        close_fd(&listener->udp[t]);
    }
    close_fd(&listener->tcp);
}

/* Opens the sockets of an address for all threads, reusing the sockets of a previous server. On
 * failure, returns false with errno and a message in `error`; some sockets may remain open. */
static bool open_once(struct hm_dns_server *server, struct listener *listener, struct hm_addr *addr,
                      struct hm_buf *error)
{
    int fresh[HM_DNS_THREADS_MAX + 1];
    size_t fresh_count = 0;
    size_t taken =
        hm_dns_handover_adopt(server->io, addr, listener->udp, HM_DNS_THREADS_MAX, &listener->tcp);
    for (size_t t = taken; t < server->udp_count; t++) {
        listener->udp[t] = hm_dns_socket_udp(addr, t == 0, error);
        if (listener->udp[t] < 0) {
            return false;
        }
        fresh[fresh_count++] = listener->udp[t];
    }
    if (listener->tcp < 0) {
        listener->tcp = hm_dns_socket_tcp(addr, error);
        if (listener->tcp < 0) {
            return false;
        }
        fresh[fresh_count++] = listener->tcp;
    }
    hm_dns_handover_add(server->io, addr, fresh, fresh_count);
    server->is_paused = server->is_paused || (taken > 0 && !server->released);
    return true;
}

static void add_listener(struct hm_dns_server *server, const struct listener *listener)
{
    HM_APPEND(server->listeners, server->listener_count) = *listener;
    server->known = false;
}

enum hm_status hm_dns_server_open(struct hm_dns_server *server, const struct hm_addr *addr,
                                  struct hm_buf *error)
{
    struct listener listener = {.tcp = -1};
    int code = 0;
    memset(listener.udp, 0xff, sizeof listener.udp); /* sets all descriptors to -1 */
    for (int left = addr->port ? 1 : FREE_PORT_TRIES; left > 0; left--) {
        struct hm_addr bound = *addr;
        if (error) {
            hm_buf_clear(error);
        }
        if (open_once(server, &listener, &bound, error)) {
            listener.addr = bound;
            add_listener(server, &listener);
            return HM_OK;
        }
        code = errno;
        close_listener(&listener);
        hm_dns_handover_drop(server->io, addr);
    }
    switch (code) {
    case EADDRINUSE:
        return HM_BUSY;
    case EACCES:
        return HM_DENIED;
    default:
        return HM_IO;
    }
}

static struct hm_dns_server *server_new(const struct hm_dns_server_config *config)
{
    struct hm_dns_server *server = hm_alloc(1, sizeof *server);
    struct hm_dns_answerer answerer = {
        .map = config->map,
        .udp_payload = config->udp_payload,
        .transfer_handler = config->transfer_handler,
        .updater = config->updater,
        .notify_handler = config->notify_handler,
        .refusal_handler = config->refusal_handler,
    };
    server->stop_fd = eventfd(0, EFD_CLOEXEC | EFD_NONBLOCK);
    server->udp = hm_alloc(config->threads, sizeof *server->udp);
    server->udp_count = config->threads;
    server->io = config->io;
    server->is_paused = config->starts_paused;
    server->tcp = (struct hm_dns_tcp){
        .answerer = answerer,
        .stop_fd = server->stop_fd,
        .connections_max = config->tcp_connections,
        .idle_ms = config->tcp_idle_ms,
        .delayed_fd = config->updater ? eventfd(0, EFD_CLOEXEC | EFD_NONBLOCK) : -1,
    };
    pthread_mutex_init(&server->tcp.delayed_lock, NULL);
    server->tcp.answerer.thread = (uint16_t)config->threads;
    for (unsigned t = 0; t < config->threads; t++) {
        server->udp[t] = (struct hm_dns_udp){
            .answerer = answerer,
            .stop_fd = server->stop_fd,
            .stopping = &server->stopping,
            .closing = &server->closing,
        };
        server->udp[t].answerer.thread = (uint16_t)t;
    }
    return server;
}

/* Distributes the sockets among the threads, which must not run. */
static void distribute_sockets(struct hm_dns_server *server)
{
    size_t count = server->listener_count;
    server->tcp.fds = hm_resize(server->tcp.fds, count, sizeof(int));
    server->tcp.fd_count = count;
    for (size_t i = 0; i < count; i++) {
        server->tcp.fds[i] = server->listeners[i].tcp;
    }
    for (unsigned t = 0; t < server->udp_count; t++) {
        struct hm_dns_udp *udp = &server->udp[t];
        size_t max_threads = (HM_DNS_THREADS_MAX + server->udp_count - 1) / server->udp_count;
        udp->fds = hm_resize(udp->fds, count * max_threads, sizeof(int));
        udp->addrs = hm_resize(udp->addrs, count * max_threads, sizeof *udp->addrs);
        udp->fd_count = 0;
        for (size_t i = 0; i < count; i++) {
            const int *fds = server->listeners[i].udp;
            for (unsigned s = t; s < HM_DNS_THREADS_MAX && fds[s] >= 0; s += server->udp_count) {
                udp->addrs[udp->fd_count] = server->listeners[i].addr;
                udp->fds[udp->fd_count++] = fds[s];
            }
        }
    }
}

static bool start_threads(struct hm_dns_server *server)
{
    bool started = true;
    for (unsigned t = 0; started && t < server->udp_count; t++) {
        struct hm_dns_udp *udp = &server->udp[t];
        started = hm_thread_start(&udp->thread, "dns-udp", hm_dns_udp_run, udp) == 0;
        server->udp_started += started;
    }
    server->tcp_started = started && hm_thread_start(&server->tcp.thread, "dns-tcp", hm_dns_tcp_run,
                                                     &server->tcp) == 0;
    return server->tcp_started;
}

/* Stops the threads. Queries that arrive meanwhile wait in the sockets. */
static void end_threads(struct hm_dns_server *server)
{
    uint64_t one = 1;
    if (server->udp_started == 0) {
        return;
    }
    __atomic_store_n(&server->stopping, true, __ATOMIC_RELEASE);
    ssize_t written = write(server->stop_fd, &one, sizeof one);
    HM_ASSERT(written == sizeof one);
    for (unsigned t = 0; t < server->udp_started; t++) {
        (void)pthread_join(server->udp[t].thread, NULL);
    }
    if (server->tcp_started) {
        (void)pthread_join(server->tcp.thread, NULL);
    }
    ssize_t taken = read(server->stop_fd, &one, sizeof one);
    HM_ASSERT(taken == sizeof one);
    server->stopping = false;
    server->udp_started = 0;
    server->tcp_started = false;
    server->known = false;
}

enum hm_status hm_dns_server_run(struct hm_dns_server *server, struct hm_buf *error)
{
    if (server->is_paused) {
        return HM_OK;
    }
    if (!server->known) {
        end_threads(server);
        distribute_sockets(server);
        server->known = start_threads(server);
    }
    if (!server->known) {
        hm_buf_append_text(error,
                           "cannot start a thread: reduce dns.threads, or raise the process limit");
        return HM_IO;
    }
    return HM_OK;
}

bool hm_dns_server_holds(const struct hm_dns_server *server)
{
    return server->is_paused;
}

enum hm_status hm_dns_server_release(struct hm_dns_server *server, struct hm_buf *error)
{
    server->is_paused = false;
    server->released = true;
    return hm_dns_server_run(server, error);
}

void hm_dns_server_close(struct hm_dns_server *server, size_t i)
{
    HM_ASSERT(i < server->listener_count);
    end_threads(server);
    close_listener(&server->listeners[i]);
    hm_dns_handover_drop(server->io, &server->listeners[i].addr);
    server->listeners[i] = server->listeners[--server->listener_count];
}

enum hm_status hm_dns_server_start(const struct hm_dns_server_config *config, struct hm_buf *error,
                                   struct hm_dns_server **out)
{
    HM_ASSERT(config->threads > 0 && config->threads <= HM_DNS_THREADS_MAX);
    HM_ASSERT(config->udp_payload >= HM_DNS_UDP_MIN && config->udp_payload <= HM_DNS_UDP_MAX);
    HM_ASSERT(config->tcp_connections > 0);
    struct hm_dns_server *server = server_new(config);
    enum hm_status status = HM_OK;
    if (server->stop_fd < 0 || (config->updater && server->tcp.delayed_fd < 0)) {
        hm_buf_printf(error, "cannot create an event descriptor: %s", strerror(errno));
        status = HM_IO;
    }
    for (size_t i = 0; i < config->listen_count && status == HM_OK; i++) {
        status = hm_dns_server_open(server, &config->listen[i], error);
    }
    if (status == HM_OK) {
        status = hm_dns_server_run(server, error);
    }
    if (status != HM_OK) {
        hm_dns_server_stop(server);
        return status;
    }
    *out = server;
    return HM_OK;
}

/* Removes a UDP socket that a worker thread has closed from the listeners. */
static void forget_socket(struct hm_dns_server *server, int fd)
{
    for (size_t i = 0; i < server->listener_count; i++) {
        for (unsigned s = 0; s < HM_DNS_THREADS_MAX; s++) {
            int *own = &server->listeners[i].udp[s];
            if (*own == fd) {
                *own = -1;
            }
        }
    }
}

/* Stops the threads, which answer queued queries and then close their UDP sockets. Later queries
 * wait for the next server if the sockets are handed over. Otherwise the kernel rejects them, so
 * that clients try another server immediately instead of timing out. */
static void stop_permanently(struct hm_dns_server *server)
{
    unsigned started = server->udp_started;
    for (size_t i = 0; i < server->listener_count && !hm_dns_handover_has_sockets(server->io);
         i++) {
        for (unsigned s = 0; s < HM_DNS_THREADS_MAX && server->listeners[i].udp[s] >= 0; s++) {
            hm_dns_socket_refuse(server->listeners[i].udp[s]);
        }
    }
    server->closing = true;
    end_threads(server);
    for (unsigned t = 0; t < started; t++) {
        for (size_t i = 0; i < server->udp[t].fd_count; i++) {
            forget_socket(server, server->udp[t].fds[i]);
        }
    }
}

void hm_dns_server_stop(struct hm_dns_server *server)
{
    stop_permanently(server);
    for (size_t i = 0; i < server->listener_count; i++) {
        close_listener(&server->listeners[i]);
    }
    for (unsigned t = 0; t < server->udp_count; t++) {
        hm_free(server->udp[t].fds);
        hm_free(server->udp[t].addrs);
    }
    close_fd(&server->stop_fd);
    close_fd(&server->tcp.delayed_fd);
    hm_dns_tcp_drop_delayed(&server->tcp);
    pthread_mutex_destroy(&server->tcp.delayed_lock);
    hm_free(server->tcp.fds);
    hm_free(server->udp);
    hm_free(server->listeners);
    hm_free(server);
}

void hm_dns_server_use(struct hm_dns_server *server, const struct hm_dns_map *map)
{
    for (unsigned t = 0; t < server->udp_count; t++) {
        __atomic_store_n(&server->udp[t].answerer.map, map, __ATOMIC_RELEASE);
    }
    __atomic_store_n(&server->tcp.answerer.map, map, __ATOMIC_RELEASE);
    urcu_qsbr_synchronize_rcu();
}

void hm_dns_server_filter(struct hm_dns_server *server, const struct hm_dns_filters *filters)
{
    for (unsigned t = 0; t < server->udp_count; t++) {
        __atomic_store_n(&server->udp[t].answerer.filters, filters, __ATOMIC_RELEASE);
    }
    __atomic_store_n(&server->tcp.answerer.filters, filters, __ATOMIC_RELEASE);
    urcu_qsbr_synchronize_rcu();
}

const struct hm_dns_filters *hm_dns_server_filters(const struct hm_dns_server *server)
{
    return server->tcp.answerer.filters;
}

void hm_dns_server_keys(struct hm_dns_server *server, const struct hm_dns_tsig_keys *keys)
{
    for (unsigned t = 0; t < server->udp_count; t++) {
        __atomic_store_n(&server->udp[t].answerer.keys, keys, __ATOMIC_RELEASE);
    }
    __atomic_store_n(&server->tcp.answerer.keys, keys, __ATOMIC_RELEASE);
    urcu_qsbr_synchronize_rcu();
}

bool hm_dns_server_find_key(const struct hm_dns_server *server, const struct hm_dns_name *name,
                            struct hm_dns_tsig_key *out)
{
    const struct hm_dns_tsig_keys *keys = server->tcp.answerer.keys;
    return hm_dns_tsig_keys_find(&keys, name, out);
}

static bool has_socket(const struct hm_dns_server *server, int fd)
{
    bool found = false;
    for (size_t i = 0; i < server->listener_count && !found; i++) {
        for (unsigned t = 0; t < HM_DNS_THREADS_MAX && server->listeners[i].udp[t] >= 0; t++) {
            found = found || server->listeners[i].udp[t] == fd;
        }
    }
    return found;
}

void hm_dns_server_answer(struct hm_dns_server *server, const struct hm_dns_return_path *to,
                          struct hm_bytes message)
{
    if (to->tcp) {
        hm_dns_tcp_send(&server->tcp, to, message);
    } else if (has_socket(server, to->fd)) {
        hm_dns_udp_send(to, message);
    }
}

size_t hm_dns_server_address_count(const struct hm_dns_server *server)
{
    return server->listener_count;
}

struct hm_addr hm_dns_server_address(const struct hm_dns_server *server, size_t i)
{
    HM_ASSERT(i < server->listener_count);
    return server->listeners[i].addr;
}

struct hm_dns_counters hm_dns_server_counters(const struct hm_dns_server *server)
{
    struct hm_dns_counters sum = {0};
    for (unsigned t = 0; t < server->udp_count; t++) {
        hm_dns_counters_add(&sum, &server->udp[t].answerer.counters);
    }
    hm_dns_counters_add(&sum, &server->tcp.answerer.counters);
    return sum;
}
