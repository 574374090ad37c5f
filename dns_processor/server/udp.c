#include "dns_processor/server/udp.h"

#include "core/base/socket_address.h"
#include "core/conf/networks.h"

#include <netinet/in.h>
#include <poll.h>
#include <string.h>
#include <sys/socket.h>
#include <unistd.h>

#define BATCH HM_DNS_PREFETCH_MAX
#define LAST_BATCHES \
    64 /* limit on batches drained at shutdown, because queries may keep arriving */

_Static_assert(CMSG_SPACE(sizeof(struct in6_pktinfo)) <= HM_DNS_CONTROL_BYTES,
               "room for the address");

struct batch {
    struct mmsghdr in[BATCH];
    struct mmsghdr out[BATCH];
    struct iovec in_part[BATCH];
    struct iovec out_part[BATCH];
    struct sockaddr_storage from[BATCH];
    _Alignas(struct cmsghdr) uint8_t control[BATCH][HM_DNS_CONTROL_BYTES];
    uint8_t query[BATCH][HM_DNS_UDP_MAX];
    uint8_t answer[BATCH][HM_DNS_UDP_MAX];
};

static void batch_init(struct batch *batch)
{
    for (size_t i = 0; i < BATCH; i++) {
        batch->in_part[i] = (struct iovec){batch->query[i], HM_DNS_UDP_MAX};
        batch->out_part[i] = (struct iovec){batch->answer[i], 0};
        batch->in[i].msg_hdr = (struct msghdr){
            .msg_name = &batch->from[i],
            .msg_iov = &batch->in_part[i],
            .msg_iovlen = 1,
            .msg_control = batch->control[i],
        };
    }
}

/* Adjusts the received control data so that the response is sent from the query's destination
 * address. The routing table selects the interface, except for link-local IPv6 addresses. */
static void set_response_source(struct msghdr *header)
{
    struct cmsghdr *control = CMSG_FIRSTHDR(header);
    if (!control) {
        return;
    }
    if (control->cmsg_level == IPPROTO_IP && control->cmsg_type == IP_PKTINFO) {
        struct in_pktinfo info;
        memcpy(&info, CMSG_DATA(control), sizeof info);
        info.ipi_ifindex = 0;
        memcpy(CMSG_DATA(control), &info, sizeof info);
    } else if (control->cmsg_level == IPPROTO_IPV6 && control->cmsg_type == IPV6_PKTINFO) {
        struct in6_pktinfo info;
        memcpy(&info, CMSG_DATA(control), sizeof info);
        if (!IN6_IS_ADDR_LINKLOCAL(&info.ipi6_addr)) {
            info.ipi6_ifindex = 0;
        }
        memcpy(CMSG_DATA(control), &info, sizeof info);
    }
}

/* Returns the address to which an IPv6 datagram was sent. Only a socket that is bound to the
 * wildcard address receives control data. */
static struct hm_addr find_ipv6_destination(const struct msghdr *header,
                                            const struct hm_addr *bound)
{
    struct hm_addr destination = *bound;
    const struct cmsghdr *control = CMSG_FIRSTHDR(header);
    if (control && control->cmsg_level == IPPROTO_IPV6 && control->cmsg_type == IPV6_PKTINFO) {
        memcpy(destination.ip, CMSG_DATA(control) + offsetof(struct in6_pktinfo, ipi6_addr),
               sizeof destination.ip);
    }
    return destination;
}

static bool is_from_public_client(const struct msghdr *header, const struct hm_addr *bound)
{
    if (bound->family == 4) {
        const struct sockaddr_in *from = header->msg_name;
        struct hm_addr client = {.family = 4};
        memcpy(client.ip, &from->sin_addr, sizeof from->sin_addr);
        return !hm_networks_is_private(&client);
    }
    struct hm_addr client = hm_socket_addr(header->msg_name);
    struct hm_addr destination = find_ipv6_destination(header, bound);
    return !hm_networks_is_private(&client) && !hm_networks_is_neighbor(&client, &destination);
}

/* Sends the answers. Skips a datagram that the kernel refuses, as if it were lost. */
static void send_all(int fd, struct mmsghdr *messages, unsigned count)
{
    for (unsigned sent = 0; sent < count;) {
        int more = sendmmsg(fd, messages + sent, count - sent, 0);
        sent += more > 0 ? (unsigned)more : 1;
    }
}

/* Answers a query with filters. `time_ms`: arrival of the batch. */
static struct hm_dns_answer_result answer_filtered(struct hm_dns_udp *udp,
                                                   const struct hm_dns_filters *filters,
                                                   struct batch *batch, int i,
                                                   struct hm_bytes query, uint64_t time_ms)
{
    struct hm_dns_client client = {.addr = hm_socket_addr(&batch->from[i]), .time_ms = time_ms};
    return hm_dns_answer_filtered(&udp->answerer, filters, &client, query, batch->answer[i]);
}

static size_t answer_peer(struct hm_dns_udp *udp, struct batch *batch, int i, struct hm_bytes query)
{
    struct hm_dns_client client = {.addr = hm_socket_addr(&batch->from[i]),
                                   .time_ms = hm_dns_time_ms()};
    return hm_dns_answer_peer(&udp->answerer, &client, query, batch->answer[i]);
}

/* Passes a DNS UPDATE to the updater. Returns the size of an immediate error response, or 0 if
 * the response is deferred. */
static size_t submit_update(struct hm_dns_udp *udp, int fd, struct msghdr *header,
                            struct hm_bytes packet, uint8_t *out)
{
    struct hm_dns_answerer *answerer = &udp->answerer;
    struct hm_dns_return_path later = {.client = hm_socket_addr(header->msg_name),
                                       .hides_private_names = answerer->hides_private_names,
                                       .fd = fd,
                                       .to_size = header->msg_namelen,
                                       .control_size = header->msg_controllen};
    set_response_source(header);
    memcpy(&later.to, header->msg_name, header->msg_namelen);
    memcpy(later.control, header->msg_control, header->msg_controllen);
    const struct hm_dns_tsig_keys *keys = __atomic_load_n(&answerer->keys, __ATOMIC_ACQUIRE);
    return answerer->updater->deliver(answerer->updater, keys, &later, packet, out);
}

void hm_dns_udp_send(const struct hm_dns_return_path *to, struct hm_bytes message)
{
    struct hm_dns_return_path copy = *to;
    struct iovec part = {(void *)message.data, message.size};
    struct msghdr header = {.msg_name = &copy.to,
                            .msg_namelen = copy.to_size,
                            .msg_iov = &part,
                            .msg_iovlen = 1,
                            .msg_control = copy.control_size ? copy.control : NULL,
                            .msg_controllen = copy.control_size};
    (void)sendmsg(to->fd, &header,
                  MSG_DONTWAIT); /* errors are ignored, as if the datagram were lost */
}

/* Receives and answers one batch from a socket. Returns false if nothing was received. */
static bool serve_batch(struct hm_dns_udp *udp, struct batch *batch, size_t socket_index)
{
    int fd = udp->fds[socket_index];
    for (size_t i = 0; i < BATCH; i++) {
        batch->in[i].msg_hdr.msg_namelen = sizeof batch->from[i];
        batch->in[i].msg_hdr.msg_controllen = HM_DNS_CONTROL_BYTES;
    }
    int received = recvmmsg(fd, batch->in, BATCH, MSG_DONTWAIT, NULL);
    if (received <= 0) {
        return false;
    }
    struct hm_bytes queries[BATCH];
    for (int i = 0; i < received; i++) {
        queries[i] = (struct hm_bytes){batch->query[i], batch->in[i].msg_len};
    }
    hm_dns_map_prefetch(hm_dns_map_of(&udp->answerer), queries, (size_t)received);
    unsigned ready = 0;
    const struct hm_dns_filters *filters = hm_dns_filters_of(&udp->answerer);
    uint64_t time_ms = filters ? hm_dns_time_ms() : 0;
    bool is_restricted = hm_dns_restricts_private_names(&udp->answerer, filters);
    for (int i = 0; i < received; i++) {
        struct msghdr *header = &batch->in[i].msg_hdr;
        udp->answerer.hides_private_names =
            is_restricted && is_from_public_client(header, &udp->addrs[socket_index]);
        struct hm_dns_answer_result answered =
            filters ? answer_filtered(udp, filters, batch, i, queries[i], time_ms)
                    : hm_dns_answer(&udp->answerer, queries[i], false, batch->answer[i]);
        size_t size = answered.size;
        if (answered.outcome == HM_DNS_NEEDS_CLIENT) {
            size = answer_peer(udp, batch, i, queries[i]);
        } else if (answered.outcome == HM_DNS_UPDATE) {
            size = submit_update(udp, fd, header, queries[i], batch->answer[i]);
        }
        if (size == 0) {
            continue;
        }
        set_response_source(header);
        batch->out_part[i].iov_len = size;
        batch->out[ready].msg_hdr = *header;
        batch->out[ready].msg_hdr.msg_iov = &batch->out_part[i];
        batch->out[ready].msg_hdr.msg_flags = 0;
        if (header->msg_controllen == 0) {
            batch->out[ready].msg_hdr.msg_control = NULL;
        }
        ready++;
    }
    send_all(fd, batch->out, ready);
    return true;
}

void *hm_dns_udp_run(void *argument)
{
    struct hm_dns_udp *udp = argument;
    HM_AUTO_FREE struct batch *batch = hm_alloc(1, sizeof *batch);
    HM_AUTO_FREE struct pollfd *polled = hm_alloc(udp->fd_count + 1, sizeof *polled);
    batch_init(batch);
    for (size_t i = 0; i < udp->fd_count; i++) {
        polled[i] = (struct pollfd){udp->fds[i], POLLIN, 0};
    }
    polled[udp->fd_count] = (struct pollfd){udp->stop_fd, POLLIN, 0};
    urcu_qsbr_register_thread();
    while (!__atomic_load_n(udp->stopping, __ATOMIC_ACQUIRE)) {
        bool busy = false;
        for (size_t i = 0; i < udp->fd_count; i++) {
            busy |= serve_batch(udp, batch, i);
        }
        if (busy) {
            urcu_qsbr_quiescent_state();
            continue;
        }
        urcu_qsbr_thread_offline();
        (void)poll(polled, udp->fd_count + 1, -1);
        urcu_qsbr_thread_online();
    }
    for (size_t i = 0; i < udp->fd_count && *udp->closing; i++) {
        for (int left = LAST_BATCHES; left > 0 && serve_batch(udp, batch, i); left--) {
            urcu_qsbr_quiescent_state();
        }
        (void)close(udp->fds[i]);
    }
    urcu_qsbr_unregister_thread();
    return NULL;
}
