/* Tests connections to a VIP, and closes local TCP connections with sock_diag(7), like `ss -K`.
 * Closing requires CAP_NET_ADMIN and a kernel with CONFIG_INET_DIAG_DESTROY, such as Debian's.
 * Otherwise it has no effect. */
#include "modules/roles/vip/vip.h"

#include <errno.h>
#include <linux/inet_diag.h>
#include <linux/netlink.h>
#include <linux/rtnetlink.h>
#include <linux/sock_diag.h>
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <stddef.h>
#include <string.h>
#include <sys/socket.h>
#include <sys/time.h>

/* All TCP states except listening and closed sockets. */
#define STATES (0xfffu & ~(1u << TCP_LISTEN | 1u << TCP_CLOSE | 1u << TCP_TIME_WAIT))

/* The CPU time that hm_vip_closer_run may use per period, for all VIPs together. */
#define BUDGET_US 50000u
#define PERIOD_MS 1000u

/* Returns true if more connections may be closed. */
typedef bool continue_condition(void *context);

/* A dump request with a kernel-side filter on the local address. */
struct dump_request {
    struct nlmsghdr head;
    struct inet_diag_req_v2 sockets;
    struct rtattr filter;
    struct inet_diag_bc_op compare; /* the next fields match struct inet_diag_hostcond */
    uint8_t family;
    uint8_t bits;
    int port;
    uint8_t ip[16];
};

static void end_connection(int fd, const struct inet_diag_msg *entry)
{
    struct {
        struct nlmsghdr head;
        struct inet_diag_req_v2 socket;
    } request = {
        {.nlmsg_len = sizeof request, .nlmsg_type = SOCK_DESTROY, .nlmsg_flags = NLM_F_REQUEST},
        {.sdiag_family = entry->idiag_family, .sdiag_protocol = IPPROTO_TCP, .id = entry->id}};
    (void)!send(fd, &request, sizeof request, 0);
}

/* Reads a socket dump from `fd`, and destroys each socket through `destroy_fd`. */
static void destroy_listed_sockets(int fd, int destroy_fd, continue_condition *may_continue,
                                   void *context)
{
    _Alignas(struct nlmsghdr) uint8_t reply[32768];
    ssize_t received;
    while ((received = recv(fd, reply, sizeof reply, 0)) > 0) {
        size_t left = (size_t)received;
        for (const struct nlmsghdr *at = (const void *)reply; NLMSG_OK(at, left);
             at = NLMSG_NEXT(at, left)) {
            if (at->nlmsg_type != SOCK_DIAG_BY_FAMILY) {
                return; /* the end of the dump, or an error */
            }
            if (!may_continue(context)) {
                return;
            }
            end_connection(destroy_fd, NLMSG_DATA(at));
        }
    }
}

static void end_connections(const struct hm_addr *vip, continue_condition *may_continue,
                            void *context)
{
    const size_t after_head = sizeof(struct dump_request) - offsetof(struct dump_request, compare);
    HM_AUTO_CLOSE int fd = socket(AF_NETLINK, SOCK_RAW | SOCK_CLOEXEC, NETLINK_SOCK_DIAG);
    HM_AUTO_CLOSE int destroy_fd = socket(AF_NETLINK, SOCK_RAW | SOCK_CLOEXEC, NETLINK_SOCK_DIAG);
    struct dump_request dump_request = {
        .head = {.nlmsg_len = sizeof dump_request,
                 .nlmsg_type = SOCK_DIAG_BY_FAMILY,
                 .nlmsg_flags = NLM_F_REQUEST | NLM_F_DUMP},
        .sockets = {.sdiag_protocol = IPPROTO_TCP, .idiag_states = STATES},
        .filter = {(unsigned short)RTA_LENGTH(after_head), INET_DIAG_REQ_BYTECODE},
        .compare = {INET_DIAG_BC_S_COND, (uint8_t)after_head, (uint16_t)(after_head + 4)},
        .family = vip->family == 4 ? AF_INET : AF_INET6,
        .bits = (uint8_t)(8 * hm_addr_ip_bytes(vip)),
        .port = -1};
    memcpy(dump_request.ip, vip->ip, hm_addr_ip_bytes(vip));
    /* A server bound to :: has IPv4 connections on IPv6 sockets. */
    for (int i = 0; i < 2 && fd >= 0 && destroy_fd >= 0; i++) {
        dump_request.sockets.sdiag_family = i ? AF_INET6 : AF_INET;
        if (may_continue(context) && send(fd, &dump_request, sizeof dump_request, 0) > 0) {
            destroy_listed_sockets(fd, destroy_fd, may_continue, context);
        }
    }
}

static bool is_below_cpu_limit(void *limit_us)
{
    return hm_thread_cpu_us() < *(const uint64_t *)limit_us;
}

void hm_vip_closer_run(struct hm_vip_closer *closer, const struct hm_addr *vip)
{
    if (hm_now_ms() >= closer->period_end) {
        closer->period_end = hm_now_ms() + PERIOD_MS;
        closer->budget_us = BUDGET_US;
    }
    uint64_t limit_us = hm_thread_cpu_us() + closer->budget_us;
    end_connections(vip, is_below_cpu_limit, &limit_us);
    uint64_t end_us = hm_thread_cpu_us();
    closer->budget_us = end_us < limit_us ? limit_us - end_us : 0;
}

static bool has_current_vip(void *context)
{
    struct hm_vip_closer *closer = context;
    HM_SCOPED_LOCK(&closer->lock);
    return closer->current.family != 0;
}

static bool dequeue_vip(struct hm_vip_closer *closer, struct hm_addr *out)
{
    HM_SCOPED_LOCK(&closer->lock);
    closer->is_running = closer->queue_count > 0;
    if (closer->is_running) {
        *out = closer->current = closer->queue[--closer->queue_count];
    }
    return closer->is_running;
}

static void *process_queue(void *closer)
{
    struct hm_addr vip;
    while (dequeue_vip(closer, &vip)) {
        end_connections(&vip, has_current_vip, closer);
    }
    return NULL;
}

static struct hm_addr *find_queued(const struct hm_vip_closer *closer, const struct hm_addr *vip)
{
    return HM_FIND(closer->queue, closer->queue_count, queued, hm_addr_same_ip(queued, vip));
}

void hm_vip_closer_enqueue(struct hm_vip_closer *closer, const struct hm_addr *vip)
{
    HM_SCOPED_LOCK(&closer->lock);
    if (closer->queue_count < HM_VIPS_MAX && !find_queued(closer, vip)) {
        HM_APPEND(closer->queue, closer->queue_count) = *vip;
    }
    if (closer->is_running) {
        return;
    }
    if (closer->has_thread) {
        (void)pthread_join(closer->thread, NULL);
    }
    closer->has_thread = hm_thread_start(&closer->thread, NULL, process_queue, closer) == 0;
    closer->is_running = closer->has_thread;
}

void hm_vip_closer_cancel(struct hm_vip_closer *closer, const struct hm_addr *vip)
{
    HM_SCOPED_LOCK(&closer->lock);
    struct hm_addr *queued = find_queued(closer, vip);
    if (queued) {
        *queued = closer->queue[--closer->queue_count];
    }
    if (hm_addr_same_ip(&closer->current, vip)) {
        closer->current = (struct hm_addr){0};
    }
}

void hm_vip_closer_fini(struct hm_vip_closer *closer)
{
    if (closer->has_thread) {
        (void)pthread_join(closer->thread, NULL);
    }
    hm_free(closer->queue);
    pthread_mutex_destroy(&closer->lock);
}

int hm_vip_connect(const struct hm_addr *to, uint32_t timeout_ms, struct hm_addr *local)
{
    const struct timeval timeout = {timeout_ms / 1000, timeout_ms % 1000 * 1000};
    struct sockaddr_storage name;
    socklen_t size = hm_socket_address(to, 0, &name);
    HM_AUTO_CLOSE int fd = socket(name.ss_family, SOCK_STREAM | SOCK_CLOEXEC, 0);
    (void)setsockopt(fd, SOL_SOCKET, SO_SNDTIMEO, &timeout, sizeof timeout);
    int error = connect(fd, (struct sockaddr *)&name, size) == 0 ? 0 : errno;
    (void)getsockname(fd, (struct sockaddr *)&name, &size);
    *local = hm_socket_addr(&name);
    return error;
}
