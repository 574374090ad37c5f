/* Datagrams of the transport: sent and received in batches. ICMP errors are read from the socket's
 * error queue. */
#include "core/io/transport/transport_internal.h"

#include <errno.h>
#include <linux/errqueue.h>
#include <netinet/in.h>
#include <string.h>

#define BATCHES_PER_TURN 8
#define TRIES            4 /* attempts to send one datagram */

/* Increments the counter for the result of opening a frame. */
static void count_frame(struct hm_transport_counters *counters, enum hm_status status)
{
    switch (status) {
    case HM_OK:
        counters->frames_in++;
        break;
    case HM_UNSEALED:
        counters->unsealed++;
        break;
    case HM_DENIED:
        counters->forged++;
        break;
    case HM_NOT_FOUND:
        counters->unknown++;
        break;
    case HM_REPLAYED:
        counters->replayed++;
        break;
    case HM_BUSY:
        counters->turned_away++;
        break;
    default:
        counters->malformed++;
        break;
    }
}

static enum hm_status handle_shared_frame(struct hm_transport *transport,
                                          const struct hm_addr *from, struct hm_bytes frame)
{
    uint64_t cluster;
    enum hm_status status = hm_open_shared(&transport->key, frame, &cluster, &transport->plain);
    if (status == HM_OK) {
        transport->events.received(transport->events.context, from, false, cluster, HM_SEAL_SHARED,
                                   hm_buf_view(&transport->plain));
    }
    return status;
}

static enum hm_status answer_hello(struct hm_transport *transport, const struct hm_addr *from,
                                   const struct hm_peer_frame *question)
{
    enum hm_status status =
        hm_peer_seal_answer(&transport->peers, transport->cluster, question, &transport->frames);
    if (status == HM_OK) {
        transport->counters.misdirected++;
        hm_datagrams_queue(transport, from);
    }
    return status;
}

static enum hm_status handle_peer_frame(struct hm_transport *transport, const struct hm_addr *from,
                                        struct hm_bytes frame)
{
    struct hm_peer_frame opened;
    enum hm_status status = hm_peer_open(&transport->peers, frame, &opened, &transport->plain);
    if (status != HM_OK) {
        return status;
    }
    if (opened.kind == HM_PEER_HELLO_OR_FULL) {
        return answer_hello(transport, from, &opened);
    }
    hm_out_received(transport, from);
    if (opened.kind == HM_PEER_ANSWER) {
        hm_routes_handle_answer(transport, from, &opened);
    } else {
        hm_routes_note_payload(transport, from, opened.session);
        transport->events.received(transport->events.context, from, false, opened.cluster,
                                   HM_SEAL_BOUND, hm_buf_view(&transport->plain));
    }
    return HM_OK;
}

static void handle_frame(struct hm_transport *transport, const struct hm_addr *from,
                         struct hm_bytes frame)
{
    hm_buf_clear(&transport->plain);
    transport->counters.bytes_in += frame.size;
    if (hm_enroll_is_request(frame)) {
        hm_enrollment_handle_frame(transport, from, frame);
    } else if (!transport->own || (frame.size > 0 && frame.data[0] == HM_FRAME_SHARED)) {
        count_frame(&transport->counters, handle_shared_frame(transport, from, frame));
    } else {
        count_frame(&transport->counters, handle_peer_frame(transport, from, frame));
    }
}

/* Receives a batch, and returns its size or -1 with errno. The buffers are on the stack: pages that
 * no datagram fills are never touched, and most batches have one datagram. */
static int receive_batch(struct hm_transport *transport)
{
    uint8_t inbox[HM_DATAGRAM_BATCH][HM_DATAGRAM_FRAME_BYTES];
    struct mmsghdr headers[HM_DATAGRAM_BATCH];
    struct iovec parts[HM_DATAGRAM_BATCH];
    struct sockaddr_storage names[HM_DATAGRAM_BATCH];
    memset(headers, 0, sizeof headers);
    for (size_t i = 0; i < HM_DATAGRAM_BATCH; i++) {
        parts[i] = (struct iovec){inbox[i], HM_DATAGRAM_FRAME_BYTES};
        headers[i].msg_hdr.msg_iov = &parts[i];
        headers[i].msg_hdr.msg_iovlen = 1;
        headers[i].msg_hdr.msg_name = &names[i];
        headers[i].msg_hdr.msg_namelen = sizeof names[i];
    }
    int count = recvmmsg(transport->sockets.udp, headers, HM_DATAGRAM_BATCH, MSG_DONTWAIT, NULL);
    for (int i = 0; i < count; i++) {
        struct hm_addr from = hm_socket_addr(&names[i]);
        if (headers[i].msg_hdr.msg_flags & MSG_TRUNC) {
            transport->counters.malformed++;
        } else {
            handle_frame(transport, &from, (struct hm_bytes){inbox[i], headers[i].msg_len});
        }
    }
    return count;
}

static bool is_refusal(struct msghdr *header)
{
    for (struct cmsghdr *c = CMSG_FIRSTHDR(header); c != NULL; c = CMSG_NXTHDR(header, c)) {
        if ((c->cmsg_level == IPPROTO_IP && c->cmsg_type == IP_RECVERR) ||
            (c->cmsg_level == IPPROTO_IPV6 && c->cmsg_type == IPV6_RECVERR)) {
            struct sock_extended_err error;
            memcpy(&error, CMSG_DATA(c), sizeof error);
            return error.ee_errno == ECONNREFUSED &&
                   (error.ee_origin == SO_EE_ORIGIN_ICMP || error.ee_origin == SO_EE_ORIGIN_ICMP6);
        }
    }
    return false;
}

/* Reads the ICMP errors about our datagrams, one batch at the most. */
static void drain_errors(struct hm_transport *transport)
{
    for (int i = 0; i < HM_DATAGRAM_BATCH; i++) {
        struct sockaddr_storage about = {0};
        uint8_t quoted[HM_REFUSAL_QUOTE_BYTES];
        struct iovec part = {quoted, sizeof quoted};
        _Alignas(struct cmsghdr) uint8_t control[512];
        struct msghdr header = {
            .msg_name = &about,
            .msg_namelen = sizeof about,
            .msg_iov = &part,
            .msg_iovlen = 1,
            .msg_control = control,
            .msg_controllen = sizeof control,
        };
        ssize_t size = recvmsg(transport->sockets.udp, &header, MSG_ERRQUEUE | MSG_DONTWAIT);
        if (size < 0) {
            return;
        }
        if (is_refusal(&header)) {
            struct hm_addr addr = hm_socket_addr(&about);
            hm_port_unreachable_handle_icmp(transport, &addr,
                                            (struct hm_bytes){quoted, (size_t)size});
        }
    }
}

/* Returns true if this loop iteration's budget covers a key agreement for every datagram of
 * another batch. Otherwise the datagrams wait in the socket, so that none is lost when many
 * peers contact the node at the same time. */
static bool has_budget_for_batch(const struct hm_transport *transport)
{
    return transport->peers.known_agreements + HM_DATAGRAM_BATCH <= HM_KNOWN_AGREEMENTS_MAX;
}

static void on_udp(void *user, int)
{
    struct hm_transport *transport = user;
    drain_errors(transport);
    for (int i = 0; i < BATCHES_PER_TURN && has_budget_for_batch(transport); i++) {
        int count = receive_batch(transport);
        if (count < HM_DATAGRAM_BATCH && (count >= 0 || errno != ECONNREFUSED)) {
            return;
        }
    }
}

void hm_datagrams_init(struct hm_transport *transport)
{
    transport->family = transport->sockets.addr.family == 6 ? AF_INET6 : AF_INET;
    transport->udp =
        hm_watch_open(transport->loop, transport->sockets.udp, HM_WATCH_READ, on_udp, transport);
}

void hm_datagrams_queue(struct hm_transport *transport, const struct hm_addr *to)
{
    struct hm_datagram *datagram = &transport->datagrams[transport->datagram_count];
    size_t offset = transport->datagram_count ? datagram[-1].offset + datagram[-1].size : 0;
    datagram->to_size = hm_socket_address(to, transport->family, &datagram->to);
    if (datagram->to_size == 0) {
        transport->frames.size = offset;
        transport->counters.dropped++;
        return;
    }
    datagram->offset = offset;
    datagram->size = transport->frames.size - offset;
    if (++transport->datagram_count == HM_DATAGRAM_BATCH) {
        hm_datagrams_flush(transport);
    }
}

void hm_datagrams_flush(struct hm_transport *transport)
{
    struct mmsghdr headers[HM_DATAGRAM_BATCH];
    struct iovec parts[HM_DATAGRAM_BATCH];
    unsigned count = (unsigned)transport->datagram_count;
    unsigned sent = 0;
    int tries = 0; /* attempts for the datagram at `sent` */
    memset(headers, 0, count * sizeof *headers);
    for (unsigned i = 0; i < count; i++) {
        struct hm_datagram *datagram = &transport->datagrams[i];
        parts[i] = (struct iovec){transport->frames.data + datagram->offset, datagram->size};
        headers[i].msg_hdr.msg_iov = &parts[i];
        headers[i].msg_hdr.msg_iovlen = 1;
        headers[i].msg_hdr.msg_name = &datagram->to;
        headers[i].msg_hdr.msg_namelen = datagram->to_size;
        struct hm_addr to = hm_socket_addr(&datagram->to);
        hm_port_unreachable_note_sent(transport, &to,
                                      (struct hm_bytes){parts[i].iov_base, parts[i].iov_len});
    }
    while (sent < count) {
        int done = sendmmsg(transport->sockets.udp, headers + sent, count - sent, MSG_DONTWAIT);
        if (done > 0) {
            for (int i = 0; i < done; i++, sent++) {
                transport->counters.frames_out++;
                transport->counters.bytes_out += transport->datagrams[sent].size;
            }
            tries = 0;
        } else if (errno == EAGAIN) {
            transport->counters.dropped += count - sent;
            break;
        } else if (++tries == TRIES) {
            transport->counters.dropped++;
            sent++;
            tries = 0;
        } /* otherwise retry, because the error may belong to an earlier datagram */
    }
    transport->datagram_count = 0;
    hm_buf_clear(&transport->frames);
}

void hm_datagrams_fini(struct hm_transport *transport)
{
    hm_watch_close(transport->udp);
    hm_buf_fini(&transport->plain);
    hm_buf_fini(&transport->frames);
}
