#include "modules/lib/installed_software/dns_probe.h"

#include "core/io/os/socket.h"

#include <hivemind/system.h>

#include <arpa/nameser.h>
#include <errno.h>
#include <poll.h>
#include <resolv.h>
#include <string.h>
#include <sys/random.h>
#include <sys/socket.h>
#include <unistd.h>

#define HEADER_BYTES 12
#define RETRY_MS     250 /* interval at which the query is repeated */

/* ---- messages ---- */

bool hm_dns_probe_write_query(uint16_t id, const char *name, uint16_t type, struct hm_buf *out)
{
    uint8_t bytes[NS_PACKETSZ];
    int size = res_mkquery(ns_o_query, name, ns_c_in, type, NULL, 0, NULL, bytes, sizeof bytes);
    if (size > 0) {
        bytes[0] = (uint8_t)(id >> 8);
        bytes[1] = (uint8_t)id;
        bytes[2] |= 1; /* recursion desired, as a forwarder needs it */
        hm_buf_append(out, bytes, (size_t)size);
    }
    return size > 0;
}

bool hm_dns_response_read(struct hm_bytes reply, struct hm_bytes question,
                          struct hm_dns_response *out)
{
    if (reply.size < HEADER_BYTES || reply.size > sizeof out->bytes ||
        memcmp(reply.data, question.data, 2) != 0 || !(reply.data[2] & 0x80)) {
        return false;
    }
    *out = (struct hm_dns_response){
        .code = reply.data[3] & 0x0f,
        .answers = (uint16_t)ns_get16(reply.data + 6),
        .size = (uint16_t)reply.size,
    };
    memcpy(out->bytes, reply.data, reply.size);
    return true;
}

bool hm_dns_response_next(const struct hm_dns_response *reply,
                          struct hm_dns_response_record *record)
{
    ns_msg message;
    ns_rr request, found;
    bool is_answer = record->number < reply->answers;
    if (ns_initparse(reply->bytes, reply->size, &message) != 0 ||
        ns_parserr(&message, ns_s_qd, 0, &request) != 0 ||
        ns_parserr(&message, is_answer ? ns_s_an : ns_s_ns,
                   (int)record->number - (is_answer ? 0 : reply->answers), &found) != 0) {
        return false;
    }
    *record = (struct hm_dns_response_record){
        .number = record->number + 1,
        .is_answer = is_answer,
        .has_queried_name = strcasecmp(ns_rr_name(request), ns_rr_name(found)) == 0,
        .type = (uint16_t)ns_rr_type(found),
        .data = {ns_rr_rdata(found), ns_rr_rdlen(found)}};
    return true;
}

/* ---- sending ---- */

/* Sends the query and waits for the reply. An ICMP refusal is reported as a socket error, and ends
 * the wait. */
static enum hm_status exchange_query(int fd, struct hm_bytes question, uint32_t timeout_ms,
                                     struct hm_dns_response *out)
{
    hm_ms end = hm_now_ms() + timeout_ms;
    for (hm_ms now = hm_now_ms(), again = now; now < end; now = hm_now_ms()) {
        uint8_t bytes[HM_DNS_RESPONSE_BYTES_MAX];
        if (now >= again) {
            if (send(fd, question.data, question.size, MSG_NOSIGNAL) < 0) {
                return HM_UNREACHABLE;
            }
            again = now + RETRY_MS;
        }
        struct pollfd wait = {.fd = fd, .events = POLLIN};
        (void)poll(&wait, 1, (int)((again < end ? again : end) - now));
        ssize_t size = recv(fd, bytes, sizeof bytes, 0);
        if (size >= 0 &&
            hm_dns_response_read((struct hm_bytes){bytes, (size_t)size}, question, out)) {
            return HM_OK;
        }
        if (size < 0 && errno != EAGAIN && errno != EINTR) {
            return HM_UNREACHABLE;
        }
    }
    return HM_TIMEOUT;
}

enum hm_status hm_dns_probe_query(const struct hm_addr *server, const char *name, uint16_t type,
                                  uint32_t timeout_ms, struct hm_dns_response *out)
{
    HM_LOCAL(hm_buf, question);
    uint16_t id = 1;
    (void)!getrandom(&id, sizeof id, GRND_NONBLOCK);
    if (!hm_dns_probe_write_query(id, name, type, &question)) {
        return HM_BAD_ARGUMENT;
    }
    HM_AUTO_CLOSE int fd = hm_socket_connect(server, SOCK_DGRAM);
    return fd >= 0 ? exchange_query(fd, hm_buf_view(&question), timeout_ms, out) : HM_UNREACHABLE;
}

bool hm_dns_probe_zone(const struct hm_addr *server, const char *zone, uint32_t timeout_ms)
{
    struct hm_dns_response reply;
    return hm_dns_probe_query(server, zone, HM_DNS_TYPE_SOA, timeout_ms, &reply) == HM_OK &&
           reply.code == HM_DNS_NO_ERROR && reply.answers > 0;
}
