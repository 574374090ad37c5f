#include "modules/roles/host/health_checks/check_probe.h"

#include "core/base/socket_address.h"
#include "core/service/check_failure.h"
#include "core/service/tags/tags.h"
#include "modules/roles/host/health_checks/check_grpc.h"
#include "modules/roles/host/health_checks/check_http.h"
#include "modules/roles/host/health_checks/check_tls.h"

#include <errno.h>
#include <stdio.h>
#include <string.h>
#include <sys/socket.h>
#include <unistd.h>

#define READ_BYTES HM_TLS_RECORD_BYTES

static constexpr uint16_t TOO_MANY_REQUESTS = 429;

struct hm_probe {
    const struct hm_module_io *io;
    struct hm_module_watch *watch;
    int fd; /* -1: the connection is closed */
    bool connected;
    struct hm_grpc_call *grpc; /* NULL: not a gRPC probe */
    struct hm_tls *tls;        /* NULL: plain HTTP or TCP */
    uint32_t status;           /* expected HTTP status; 0: any of 2xx and 3xx */
    bool accepts_rate_limit;
    char host[HM_TAG_BYTES_MAX + 1]; /* the Host header of an HTTP probe */
    /* Empty for a TCP probe. A gRPC probe appends its responses to the server's frames. */
    struct hm_buf request;
    size_t sent; /* bytes of `request` sent so far */
    struct hm_http_answer answer;
    bool has_header;     /* the header of the HTTP response is complete */
    size_t received;     /* bytes of the HTTP response so far */
    hm_probe_done *done; /* NULL: the result was reported */
    void *user;
};

bool hm_probe_is_open(const struct hm_probe *probe)
{
    return probe->fd >= 0;
}

static void close_connection(struct hm_probe *probe)
{
    if (probe->watch) {
        probe->io->unwatch(probe->watch);
    }
    hm_tls_close(probe->tls);
    hm_grpc_call_free(probe->grpc);
    close(probe->fd);
    hm_buf_fini(&probe->request);
    *probe = (struct hm_probe){.fd = -1};
}

void hm_probe_free(struct hm_probe *probe)
{
    if (probe && hm_probe_is_open(probe)) {
        close_connection(probe);
    }
    hm_free(probe);
}

/* Only the first result counts. */
static void report_result(struct hm_probe *probe, uint8_t result, const char *why)
{
    if (probe->done) {
        probe->done(probe->user, result, why);
        probe->done = NULL;
    }
}

static void end_probe(struct hm_probe *probe, bool passed, const char *why)
{
    uint8_t failure = probe->grpc ? HM_FAILURE_GRPC : HM_FAILURE_NO_RESPONSE;
    report_result(probe, passed ? HM_HEALTH_PASSING : failure, why);
    close_connection(probe);
}

/* Fails the probe because its established connection has ended. */
static void end_by_disconnect(struct hm_probe *probe, const char *why)
{
    end_probe(probe, false, probe->grpc ? hm_grpc_call_explain_disconnect(probe->grpc, why) : why);
}

/* Applications reject an unknown host name with various 4xx codes, so the reason for such a status
 * includes the Host header. */
static void report_http_status(struct hm_probe *probe, bool passed)
{
    uint16_t status = probe->answer.status;
    HM_LOCAL(hm_buf, why);
    hm_buf_printf(&why, "HTTP status %u", status);
    if (status >= 400 && status < 500) {
        hm_buf_printf(&why, " (Host: %s)", probe->host);
    }
    report_result(probe, passed ? HM_HEALTH_PASSING : hm_check_failure_of_status(status),
                  hm_buf_text(&why));
}

static void continue_http_body(struct hm_probe *probe)
{
    size_t body_bytes = probe->received - probe->answer.bytes;
    size_t required_bytes = hm_http_required_body_bytes(&probe->answer);
    bool passes = hm_http_passes(&probe->answer, probe->status) ||
                  (probe->accepts_rate_limit && probe->answer.status == TOO_MANY_REQUESTS);
    if (!passes || body_bytes >= required_bytes) {
        report_http_status(probe, passes);
    }
    if (body_bytes >= (required_bytes ? required_bytes : HM_HTTP_BODY_BYTES_MAX)) {
        close_connection(probe);
    }
}

static void continue_http_response(struct hm_probe *probe, struct hm_bytes received)
{
    probe->received += received.size;
    switch (probe->has_header ? HM_HTTP_DONE : hm_http_read(&probe->answer, received)) {
    case HM_HTTP_MORE:
        break;
    case HM_HTTP_DONE:
        probe->has_header = true;
        continue_http_body(probe);
        break;
    case HM_HTTP_BAD:
        end_probe(probe, false,
                  probe->answer.bytes == HM_HTTP_HEADER_BYTES_MAX ? "the HTTP header is too long"
                                                                  : "the response is not HTTP/1");
        break;
    }
}

/* Sends a part of the request. After -1, `*events` says what to wait for; 0 means that it
 * failed. */
static ssize_t write_some(struct hm_probe *probe, int *events, const char **why)
{
    const uint8_t *data = probe->request.data + probe->sent;
    size_t size = probe->request.size - probe->sent;
    if (probe->tls) {
        return hm_tls_write(probe->tls, data, size, events, why);
    }
    ssize_t done = send(probe->fd, data, size, MSG_NOSIGNAL | MSG_DONTWAIT);
    *events = done < 0 && (errno == EAGAIN || errno == EINTR) ? HM_WATCH_WRITE : 0;
    *why = strerror(errno);
    return done;
}

static ssize_t read_some(struct hm_probe *probe, uint8_t *into, int *events, const char **why)
{
    if (probe->tls) {
        return hm_tls_read(probe->tls, into, READ_BYTES, events, why);
    }
    ssize_t done = recv(probe->fd, into, READ_BYTES, MSG_DONTWAIT);
    *events = done < 0 && (errno == EAGAIN || errno == EINTR) ? HM_WATCH_READ : 0;
    *why = strerror(errno);
    return done;
}

static void send_request(struct hm_probe *probe)
{
    while (probe->sent < probe->request.size) {
        int events = 0;
        const char *why = "";
        ssize_t done = write_some(probe, &events, &why);
        if (done <= 0 && events) {
            probe->io->rewatch(probe->watch, events);
            return;
        }
        if (done <= 0) {
            end_by_disconnect(probe,
                              done < 0 ? why : "connection closed before the request was sent");
            return;
        }
        probe->sent += (size_t)done;
    }
    probe->io->rewatch(probe->watch, HM_WATCH_READ);
}

static void continue_grpc_call(struct hm_probe *probe, struct hm_bytes received)
{
    enum hm_grpc_progress progress = hm_grpc_call_read(probe->grpc, received, &probe->request);
    if (progress == HM_GRPC_MORE) {
        send_request(probe);
        return;
    }
    /* Try once to send the GOAWAY frame, without which some servers log each check as an error. */
    int events;
    const char *why;
    (void)write_some(probe, &events, &why);
    end_probe(probe, progress == HM_GRPC_SERVING, hm_grpc_call_failure_reason(probe->grpc));
}

/* Reads one piece of the answer, so that a server that never stops sending does not block the
 * node. */
static void read_answer(struct hm_probe *probe)
{
    uint8_t piece[READ_BYTES];
    int events = 0;
    const char *why = "";
    ssize_t size = read_some(probe, piece, &events, &why);
    if (size < 0 && events) {
        probe->io->rewatch(probe->watch, events);
        return;
    }
    if (size <= 0 && probe->has_header) {
        end_probe(probe, false, "connection closed before the response body was complete");
    } else if (size <= 0) {
        end_by_disconnect(probe, size ? why : "connection closed before a response was received");
    } else if (probe->grpc) {
        continue_grpc_call(probe, (struct hm_bytes){piece, (size_t)size});
    } else {
        continue_http_response(probe, (struct hm_bytes){piece, (size_t)size});
    }
}

/* Detects a TCP self-connection: nothing listens, and the kernel chose the target port as the
 * source port. */
static bool is_self_connection(int fd)
{
    struct sockaddr_storage ends[2] = {{0}};
    socklen_t size[2] = {sizeof ends[0], sizeof ends[1]};
    return getsockname(fd, (struct sockaddr *)&ends[0], &size[0]) == 0 &&
           getpeername(fd, (struct sockaddr *)&ends[1], &size[1]) == 0 &&
           memcmp(&ends[0], &ends[1], sizeof ends[0]) == 0;
}

/* A TCP probe with TLS passes when the handshake is complete. */
static void continue_handshake(struct hm_probe *probe)
{
    int events = 0;
    const char *why = "connection closed during the TLS handshake";
    bool is_complete = hm_tls_continue_handshake(probe->tls, &events, &why) > 0;
    if (events) {
        probe->io->rewatch(probe->watch, events);
    } else {
        end_probe(probe, is_complete, why);
    }
}

static void on_ready(void *user, int)
{
    struct hm_probe *probe = user;
    int error = 0;
    socklen_t size = sizeof error;
    if (probe->connected && probe->sent == probe->request.size) {
        read_answer(probe);
        return;
    }
    if (!probe->connected && getsockopt(probe->fd, SOL_SOCKET, SO_ERROR, &error, &size) != 0) {
        error = errno;
    }
    if (!error && is_self_connection(probe->fd)) {
        error = ECONNREFUSED;
    }
    if (error) {
        report_result(probe, error == ECONNREFUSED ? HM_FAILURE_REFUSED : HM_FAILURE_NO_RESPONSE,
                      strerror(error));
        close_connection(probe);
    } else if (probe->request.size) {
        probe->connected = true;
        send_request(probe);
    } else if (probe->tls) {
        continue_handshake(probe);
    } else {
        end_probe(probe, true, "");
    }
}

static int open_connection(const struct hm_addr *addr)
{
    struct sockaddr_storage to;
    socklen_t size = hm_socket_address(addr, 0, &to);
    int fd = socket(to.ss_family, SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0);
    if (fd >= 0 && connect(fd, (struct sockaddr *)&to, size) != 0 && errno != EINPROGRESS) {
        hm_close(fd);
        return -1;
    }
    return fd;
}

/* Prepares the protocol and the request of a probe. On failure, sets `why` and returns false. */
static bool prepare_request(struct hm_probe *probe, const struct hm_addr *addr,
                            const struct hm_check_plan *plan, const char **why)
{
    const char *host = plan->host ? plan->host : HM_ADDR_TEXT(addr);
    if (plan->grpc_service) {
        probe->grpc = hm_grpc_call_new(host, plan->grpc_service, plan->tls, &probe->request, why);
        if (!probe->grpc) {
            return false;
        }
    } else if (plan->path) {
        snprintf(probe->host, sizeof probe->host, "%s", host);
        hm_http_write_get(host, plan->path, &probe->request);
    }
    probe->tls = plan->tls ? hm_tls_open(probe->fd, plan->host, probe->grpc != NULL, why) : NULL;
    return probe->tls || !plan->tls;
}

struct hm_probe *hm_probe_start(const struct hm_module_io *io, const struct hm_addr *addr,
                                const struct hm_check_plan *plan, hm_probe_done *done, void *user,
                                const char **why)
{
    int fd = open_connection(addr);
    if (fd < 0) {
        *why = strerror(errno);
        return NULL;
    }
    struct hm_probe *probe = hm_alloc(1, sizeof *probe);
    *probe = (struct hm_probe){.io = io,
                               .fd = fd,
                               .status = plan->status,
                               .accepts_rate_limit = plan->accepts_rate_limit,
                               .done = done,
                               .user = user};
    if (!prepare_request(probe, addr, plan, why)) {
        hm_probe_free(probe);
        return NULL;
    }
    probe->watch = io->watch(io->context, fd, HM_WATCH_WRITE, on_ready, probe);
    if (!probe->watch) {
        *why = "cannot monitor the check's socket";
        hm_probe_free(probe);
        return NULL;
    }
    return probe;
}
