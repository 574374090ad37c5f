#include "modules/lib/probes/connection_probe.h"

#include "core/io/disk/key_file.h"
#include "core/io/os/socket.h"

#include <errno.h>
#include <linux/sockios.h>
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <poll.h>
#include <sys/ioctl.h>
#include <sys/socket.h>
#include <unistd.h>

#define CONNECT_MS     1200
#define GREET_MS       1200
#define ARRIVE_MS      1200
#define STEP_MS        10
#define IP_TCP_BYTES   40u /* headers of IPv4 and TCP */
#define FILL_BYTES_MAX 32768u

/* ---- connecting ---- */

/* Connects to a node, with segments for packets of `mtu` bytes (0: default). Returns the
 * descriptor, or -1 with the reason in *why. */
static int connect_to_node(const struct hm_addr *addr, uint32_t mtu, enum hm_connection_result *why)
{
    struct sockaddr_storage name;
    socklen_t size = hm_socket_address(addr, 0, &name);
    int fd = size ? socket(name.ss_family, SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0) : -1;
    int segment = mtu > IP_TCP_BYTES ? (int)(mtu - IP_TCP_BYTES) : 0;
    int error = fd < 0 ? ENETUNREACH : 0;
    if (fd >= 0 && segment) {
        (void)setsockopt(fd, IPPROTO_TCP, TCP_MAXSEG, &segment, sizeof segment);
    }
    if (fd >= 0 && connect(fd, (struct sockaddr *)&name, size) != 0) {
        struct pollfd wait = {.fd = fd, .events = POLLOUT};
        socklen_t length = sizeof error;
        error = errno;
        if (error == EINPROGRESS) {
            error = ETIMEDOUT;
            if (poll(&wait, 1, CONNECT_MS) > 0) {
                (void)getsockopt(fd, SOL_SOCKET, SO_ERROR, &error, &length);
            }
        }
    }
    if (error == 0) {
        return fd;
    }
    hm_close(fd);
    if (error == ECONNREFUSED) {
        *why = HM_CONNECTION_REFUSED;
    } else if (error == ENETUNREACH || error == EAFNOSUPPORT) {
        *why = HM_CONNECTION_NO_ROUTE;
    } else {
        *why = HM_CONNECTION_SILENT;
    }
    return -1;
}

/* ---- greetings ---- */

/* Reads until `out` is full, the peer closes, or it is silent for GREET_MS. Returns the number of
 * bytes. */
static size_t receive_bytes(int fd, uint8_t *out, size_t size, bool *ended)
{
    size_t got = 0;
    *ended = false;
    while (got < size && !*ended) {
        struct pollfd wait = {.fd = fd, .events = POLLIN};
        if (poll(&wait, 1, GREET_MS) <= 0) {
            break;
        }
        ssize_t more = recv(fd, out + got, size - got, 0);
        *ended = more == 0 || (more < 0 && errno != EINTR && errno != EAGAIN);
        got += more > 0 ? (size_t)more : 0;
    }
    return got;
}

/* Exchanges preambles. On HM_CONNECTION_GREETED `seal` can seal frames for the peer. */
static enum hm_connection_result exchange_preambles(int fd, const struct hm_key *key,
                                                    struct hm_id *peer, struct hm_stream_seal *seal)
{
    uint8_t ours[HM_PREAMBLE_BYTES];
    uint8_t theirs[HM_GREETING_BYTES];
    struct hm_key random;
    bool ended;
    hm_key_generate_random(&random);
    hm_preamble_make(key, 0, random.bytes, ours);
    if (send(fd, ours, sizeof ours, MSG_NOSIGNAL) != (ssize_t)sizeof ours) {
        return HM_CONNECTION_OTHER_KEY;
    }
    size_t got = receive_bytes(fd, theirs, sizeof theirs, &ended);
    if (got == sizeof theirs && hm_greeting_read(key, ours, theirs, peer, seal) == HM_OK) {
        return HM_CONNECTION_GREETED;
    }
    return got == 0 && ended ? HM_CONNECTION_OTHER_KEY : HM_CONNECTION_ACCEPTED;
}

enum hm_connection_result hm_connection_probe_run(const struct hm_addr *addr)
{
    return hm_connection_probe_identify(addr, NULL, NULL);
}

enum hm_connection_result hm_connection_probe_identify(const struct hm_addr *addr,
                                                       const struct hm_key *key, struct hm_id *peer)
{
    HM_LOCAL(hm_stream_seal, seal);
    enum hm_connection_result result = HM_CONNECTION_ACCEPTED;
    HM_AUTO_CLOSE int fd = connect_to_node(addr, 0, &result);
    if (fd < 0 || !key) {
        return result;
    }
    return exchange_preambles(fd, key, peer, &seal);
}

/* ---- full-size packets ---- */

/* Appends the empty proof frame, which the receiver requires first, and a large frame that the
 * receiver ignores: an unsolicited path test response. */
static void put_frames(struct hm_stream_seal *seal, size_t size, struct hm_buf *out)
{
    static const uint8_t filler[FILL_BYTES_MAX];
    struct hm_key random;
    HM_LOCAL(hm_buf, payload);
    hm_put_u64(&payload, 0); /* no cluster ID */
    hm_stream_seal(seal, hm_buf_view(&payload), out);
    hm_key_generate_random(&random);
    hm_buf_append(&payload, random.bytes, sizeof(struct hm_id));
    hm_put_u8(&payload, 0);
    hm_message_encode(&payload, &HM_MSG(path_datagram, .received = 1, .filler = {filler, size}));
    hm_stream_seal(seal, hm_buf_view(&payload), out);
}

/* True if the peer has acknowledged everything that was sent. */
static bool has_arrived(int fd)
{
    int left = 1;
    for (int waited = 0; waited < ARRIVE_MS && left > 0; waited += STEP_MS) {
        (void)poll(NULL, 0, STEP_MS);
        if (ioctl(fd, SIOCOUTQ, &left) != 0) {
            return true;
        }
    }
    return left == 0;
}

bool hm_connection_probe_packet_size(const struct hm_addr *addr, const struct hm_key *key,
                                     uint32_t mtu)
{
    HM_LOCAL(hm_stream_seal, seal);
    enum hm_connection_result why;
    struct hm_id peer;
    int segment = 0;
    socklen_t size = sizeof segment;
    HM_AUTO_CLOSE int fd = connect_to_node(addr, mtu, &why);
    if (fd < 0 || exchange_preambles(fd, key, &peer, &seal) != HM_CONNECTION_GREETED ||
        getsockopt(fd, IPPROTO_TCP, TCP_MAXSEG, &segment, &size) != 0) {
        return true;
    }
    HM_LOCAL(hm_buf, frames);
    put_frames(&seal, hm_min(2 * (size_t)segment, FILL_BYTES_MAX), &frames);
    return send(fd, frames.data, frames.size, MSG_NOSIGNAL) < 0 || has_arrived(fd);
}
