/* Tests the HTTP server without a node. */
#include "core/base/memory.h"
#include "modules/roles/http/server/server.h"
#include "tests/unit/test.h"

#include <hivemind/base.h>

#include <string.h>
#include <sys/socket.h>
#include <sys/un.h>
#include <unistd.h>

#define ANSWER_BYTES (8u << 20)
#define CLIENTS      12u /* together, their responses exceed the send buffer limit */

static void answer_much(void *context, struct hm_http_request *request)
{
    struct hm_buf body = {0};
    (void)context;
    memset(hm_buf_extend(&body, ANSWER_BYTES), 'x', ANSWER_BYTES);
    struct MHD_Response *response = hm_http_response(&body, NULL);
    request->answer_bytes = ANSWER_BYTES;
    hm_http_reply(request, 200, response);
    hm_http_release(response);
}

/* Sends a response that is shared, but with no other client that is still connected. */
static void share_much(void *, struct hm_http_request *request)
{
    struct hm_buf body = {0};
    memset(hm_buf_extend(&body, ANSWER_BYTES), 'x', ANSWER_BYTES);
    struct MHD_Response *response = hm_http_response(&body, NULL);
    request->shared_size = hm_http_shared_size_new(ANSWER_BYTES);
    hm_http_reply(request, 200, response);
    hm_http_shared_size_release(request->shared_size);
    hm_http_release(response);
}

static ssize_t fill_much(struct hm_http_request *request, char *out, size_t capacity)
{
    size_t *sent = request->user;
    size_t size = hm_min(capacity, ANSWER_BYTES - *sent);
    memset(out, 'x', size);
    *sent += size;
    if (size == 0) {
        hm_http_stream_begun(request);
    }
    return size ? (ssize_t)size : -1;
}

/* Sends the same large response as the start of a stream. */
static void stream_much(void *context, struct hm_http_request *request)
{
    static const struct hm_http_stream stream = {"text/plain", fill_much};
    (void)context;
    request->user = hm_alloc(1, sizeof(size_t));
    struct MHD_Response *response = hm_http_stream(request, &stream);
    request->answer_bytes = ANSWER_BYTES;
    hm_http_reply(request, 200, response);
    hm_http_release(response);
}

static void end_much(void *context, struct hm_http_request *request)
{
    (void)context;
    hm_free(request->user);
}

static size_t read_rest(int fd)
{
    static char part[1u << 16];
    size_t total = 0;
    for (ssize_t size; (size = recv(fd, part, sizeof part, 0)) > 0;) {
        total += (size_t)size;
    }
    return total;
}

/* Clients request large responses and never read them. The responses must not exhaust memory. */
static void read_nothing(void (*serve)(void *, struct hm_http_request *))
{
    static const char question[] = "GET / HTTP/1.1\r\nHost: x\r\nConnection: close\r\n\r\n";
    const struct hm_http_service service = {.serve = serve, .end = end_much};
    struct sockaddr_un name = {.sun_family = AF_UNIX};
    socklen_t size = sizeof name.sun_family; /* the kernel chooses a name */
    struct hm_buf error = {0};
    int clients[CLIENTS];
    int listener = socket(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC | SOCK_NONBLOCK, 0);
    assert_int_equal(bind(listener, (struct sockaddr *)&name, size), 0);
    size = sizeof name;
    assert_int_equal(getsockname(listener, (struct sockaddr *)&name, &size), 0);
    assert_int_equal(listen(listener, (int)CLIENTS), 0);
    struct hm_http_server *server = hm_http_server_start(listener, &service, &error);
    assert_non_null(server);
    for (size_t i = 0; i < CLIENTS; i++) {
        char first;
        clients[i] = socket(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0);
        assert_int_equal(connect(clients[i], (struct sockaddr *)&name, size), 0);
        assert_int_equal(send(clients[i], question, sizeof question - 1, 0), sizeof question - 1);
        assert_int_equal(recv(clients[i], &first, 1, 0), 1);
    }
    for (size_t i = 0; i < CLIENTS; i++) {
        bool is_complete = read_rest(clients[i]) > ANSWER_BYTES;
        assert_int_equal(is_complete, i >= CLIENTS - HM_HTTP_ANSWERS_BYTES_MAX / ANSWER_BYTES);
        close(clients[i]);
    }
    hm_http_server_stop(server);
}

TEST(test_unread_responses_are_bounded)
{
    read_nothing(answer_much);
}

TEST(test_unread_streams_are_bounded)
{
    read_nothing(stream_much);
}

TEST(test_unread_shared_responses_are_bounded)
{
    read_nothing(share_much);
}
