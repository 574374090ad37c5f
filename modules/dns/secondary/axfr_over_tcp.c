#include "modules/dns/secondary/axfr_over_tcp.h"

#include "core/base/socket_address.h"

#include <hivemind/system.h>

#include <errno.h>
#include <poll.h>
#include <string.h>
#include <sys/random.h>
#include <sys/socket.h>
#include <time.h>

#define BYTES_MAX   HM_DNS_ZONE_FILE_BYTES_MAX
#define TIME_MAX_MS 600000u

struct connection {
    int fd;
    int stop_fd;
    int silence_ms;
    hm_ms until;
};

static const char silent[] = "the server did not respond in time";

/* Waits until the socket is ready for `events`. Returns NULL or an error message. */
static const char *wait_for(const struct connection *connection, short events)
{
    struct pollfd fds[] = {{connection->fd, events, 0}, {connection->stop_fd, POLLIN, 0}};
    int ready;
    do {
        ready = poll(fds, 2, connection->silence_ms);
    } while (ready < 0 && errno == EINTR);
    if (ready < 0) {
        return strerror(errno);
    }
    if (ready == 0) {
        return silent;
    }
    if (fds[1].revents) {
        return "this node is stopping";
    }
    if (hm_now_ms() > connection->until) {
        return "the transfer took more than 10 minutes";
    }
    return NULL;
}

/* Receives exactly `size` bytes. Returns NULL or an error message. */
static const char *receive_exactly(const struct connection *connection, uint8_t *out, size_t size)
{
    while (size > 0) {
        const char *wrong = wait_for(connection, POLLIN);
        if (wrong) {
            return wrong;
        }
        ssize_t got = recv(connection->fd, out, size, 0);
        if (got < 0 && errno != EINTR && errno != EAGAIN) {
            return strerror(errno);
        }
        if (got == 0) {
            return "the server closed the connection before the transfer was complete";
        }
        out += got > 0 ? got : 0;
        size -= got > 0 ? (size_t)got : 0;
    }
    return NULL;
}

/* Sends the query and receives the whole response. Returns an error message, or NULL on success
 * or if the error was added to `errors`. */
static const char *run_transfer(struct hm_dns_axfr *axfr, const struct connection *connection,
                                struct hm_conf_errors *errors)
{
    uint8_t question[2 + HM_DNS_AXFR_QUERY_MAX];
    size_t size = hm_dns_axfr_query(axfr, (uint64_t)time(NULL), question + 2);
    size_t total = 0;
    hm_dns_put16(question, (uint16_t)size);
    if (send(connection->fd, question, size + 2, MSG_NOSIGNAL) != (ssize_t)size + 2) {
        return strerror(errno);
    }
    HM_AUTO_FREE uint8_t *message = hm_alloc(HM_DNS_TCP_MAX, 1);
    const char *wrong = NULL;
    while (!wrong && !axfr->done) {
        uint8_t head[2];
        wrong = receive_exactly(connection, head, sizeof head);
        if (wrong) {
            return wrong;
        }
        size = hm_dns_get16(head);
        wrong = receive_exactly(connection, message, size);
        total += size;
        if (total > BYTES_MAX) {
            wrong = "the zone exceeds the limit of 64 MiB";
        }
        if (!wrong && !hm_dns_axfr_read(axfr, message, size, (uint64_t)time(NULL), errors)) {
            break;
        }
    }
    return wrong;
}

/* Returns a message with the likely causes of a connect() error. */
static const char *explain_error(int error)
{
    switch (error) {
    case ECONNREFUSED:
        return "connection refused: no DNS server is listening on that TCP port, or a firewall "
               "rejects the connection";
    case EHOSTUNREACH:
    case ENETUNREACH:
        return "no route to the server: the address is wrong, the machine is down, or a firewall "
               "rejects the connection";
    default:
        return strerror(error);
    }
}

/* Binds the socket to `from`. If `from` is NULL, avoids temporary addresses (RFC 8981), which
 * the server's ACL cannot list. */
static const char *bind_to(const struct connection *connection, const struct hm_addr *from)
{
    struct sockaddr_storage name;
    if (!from) {
        hm_socket_prefer_stable_source(connection->fd);
        return NULL;
    }
    struct hm_addr own = *from;
    own.port = 0;
    socklen_t size = hm_socket_address(&own, 0, &name);
    return bind(connection->fd, (const struct sockaddr *)&name, size) == 0 ? NULL : strerror(errno);
}

static const char *connect_to(const struct connection *connection,
                              const struct sockaddr_storage *to, socklen_t size)
{
    int error = 0;
    socklen_t error_size = sizeof error;
    if (connect(connection->fd, (const struct sockaddr *)to, size) == 0) {
        return NULL;
    }
    if (errno != EINPROGRESS) {
        return explain_error(errno);
    }
    const char *wrong = wait_for(connection, POLLOUT);
    if (wrong == silent) {
        return "connection timed out: the machine is down, or a firewall drops traffic to this TCP "
               "port";
    }
    if (!wrong && getsockopt(connection->fd, SOL_SOCKET, SO_ERROR, &error, &error_size) == 0 &&
        error) {
        wrong = explain_error(error);
    }
    return wrong;
}

void hm_dns_transfer_fetch(struct hm_dns_axfr *axfr, const struct hm_addr *server,
                           const struct hm_addr *from, uint32_t silence_ms, int stop_fd,
                           struct hm_conf_errors *errors)
{
    struct sockaddr_storage to;
    socklen_t size = hm_socket_address(server, 0, &to);
    struct connection connection = {
        .fd = socket(to.ss_family, SOCK_STREAM | SOCK_CLOEXEC | SOCK_NONBLOCK, 0),
        .stop_fd = stop_fd,
        .silence_ms = (int)silence_ms,
        .until = hm_now_ms() + TIME_MAX_MS,
    };
    const char *wrong = NULL;
    if (connection.fd < 0 || getrandom(&axfr->id, sizeof axfr->id, 0) != sizeof axfr->id) {
        wrong = strerror(errno);
    }
    if (!wrong) {
        wrong = bind_to(&connection, from);
    }
    if (!wrong) {
        wrong = connect_to(&connection, &to, size);
    }
    if (!wrong) {
        wrong = run_transfer(axfr, &connection, errors);
    }
    if (wrong) {
        hm_conf_error(errors, &(struct hm_conf_origin){.file = axfr->server}, "%s", wrong);
    }
    hm_close(connection.fd);
}
