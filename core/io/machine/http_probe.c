#include "core/io/machine/http_probe.h"
#include "core/base/http_status_line.h"
#include "core/io/os/socket.h"

#include <errno.h>
#include <string.h>
#include <sys/time.h>
#include <unistd.h>

#define HEAD_BYTES 2048 /* enough for all headers of a response */
#define JSON       "Content-Type: application/json"
/* The header with which the nginx module detects proxy loops. */
#define LOOP "CDN-Loop: hivemind"

bool hm_http_probe_read_reply(struct hm_bytes reply, struct hm_http_reply *out)
{
    uint16_t code = hm_http_parse_status(reply);
    if (code == 0) {
        return false;
    }
    *out =
        (struct hm_http_reply){code, memmem(reply.data, reply.size, JSON, sizeof JSON - 1) != NULL,
                               memmem(reply.data, reply.size, LOOP, sizeof LOOP - 1) != NULL};
    return true;
}

static enum hm_status exchange_request(int fd, const char *host, const char *path,
                                       struct hm_http_reply *out)
{
    HM_LOCAL(hm_buf, question);
    uint8_t reply[HEAD_BYTES];
    size_t taken = 0;
    ssize_t size = 1;
    hm_buf_printf(&question, "GET %s HTTP/1.1\r\nHost: %s\r\nConnection: close\r\n\r\n", path,
                  host);
    bool sent = send(fd, question.data, question.size, MSG_NOSIGNAL) == (ssize_t)question.size;
    while (sent && size > 0 && taken < sizeof reply) {
        size = recv(fd, reply + taken, sizeof reply - taken, 0);
        taken += size > 0 ? (size_t)size : 0;
    }
    if (!sent || size < 0) {
        return errno == EAGAIN ? HM_TIMEOUT : HM_UNREACHABLE;
    }
    return hm_http_probe_read_reply((struct hm_bytes){reply, taken}, out) ? HM_OK : HM_BAD_BYTES;
}

enum hm_status hm_http_probe_status(const struct hm_addr *server, const char *host,
                                    const char *path, uint32_t timeout_ms,
                                    struct hm_http_reply *out)
{
    struct timeval timeout = {.tv_sec = timeout_ms / 1000, .tv_usec = timeout_ms % 1000 * 1000};
    struct sockaddr_storage to;
    socklen_t size = hm_socket_address(server, 0, &to);
    HM_AUTO_CLOSE int fd = socket(to.ss_family, SOCK_STREAM | SOCK_CLOEXEC, 0);
    if (fd < 0) {
        return HM_UNREACHABLE;
    }
    (void)setsockopt(fd, SOL_SOCKET, SO_SNDTIMEO, &timeout, sizeof timeout);
    (void)setsockopt(fd, SOL_SOCKET, SO_RCVTIMEO, &timeout, sizeof timeout);
    if (connect(fd, (const struct sockaddr *)&to, size) != 0) {
        return errno == EINPROGRESS ? HM_TIMEOUT : HM_UNREACHABLE;
    }
    return exchange_request(fd, host, path, out);
}
