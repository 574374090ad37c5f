/* Fuzzes the whole HTTP server, including libmicrohttpd, with fragmented and pipelined requests,
 * event streams and half-closed connections. The first input byte is the fragment size, and the
 * second seeds the node's replies. The server must send only HTTP responses, and must keep
 * serving other clients. */
#include "core/base/assert.h"
#include "core/base/memory.h"
#include "modules/roles/http/server/api.h"
#include "modules/roles/http/tests/http_routes.h"

#include <hivemind/base.h>

#include <poll.h>
#include <stddef.h>
#include <string.h>
#include <sys/socket.h>
#include <sys/un.h>
#include <unistd.h>

#define TOKENS       "aaaaaaaaaaaaaaaa admin\nbbbbbbbbbbbbbbbb announce web *.b.org\n"
#define REQUESTS_MAX 64u
#define ANSWERED_MS  8000
#define LINGER_MS    100
#define BEAT_MS      5

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

static struct hm_http_api api;
static struct hm_random random_bytes; /* used by the HTTP thread while it handles a request */
static unsigned requested;

/* ---- the node ---- */

static enum hm_message_kind answer_to(struct hm_bytes body)
{
    static const enum hm_message_kind pairs[][2] = {
        {HM_MSG_members_query, HM_MSG_members_reply},
        {HM_MSG_own_instances_query, HM_MSG_instances_reply},
        {HM_MSG_outages_query, HM_MSG_instances_reply},
        {HM_MSG_instances_page_query, HM_MSG_instances_page},
        {HM_MSG_service_summaries_query, HM_MSG_service_summaries},
        {HM_MSG_events_query, HM_MSG_events_reply},
        {HM_MSG_status_query, HM_MSG_status_reply},
        {HM_MSG_metrics_query, HM_MSG_metrics_reply},
        {HM_MSG_control_query, HM_MSG_control_reply},
        {HM_MSG_checks_query, HM_MSG_checks_reply},
        {HM_MSG_announce, HM_MSG_change_report},
        {HM_MSG_withdraw, HM_MSG_change_report},
        {HM_MSG_drain, HM_MSG_change_report},
    };
    struct hm_reader in = hm_reader_of(body);
    uint64_t kind = hm_get_varint(&in);
    for (size_t i = 0; i < sizeof pairs / sizeof *pairs; i++) {
        if (kind == pairs[i][0]) {
            return pairs[i][1];
        }
    }
    return HM_MSG_answer;
}

/* Calls `take` with a status, and with this body if that is HM_OK. */
static void reply(void (*take)(void *user, const struct hm_reply *reply), void *user,
                  struct hm_bytes body)
{
    bool fails = ++requested > REQUESTS_MAX || hm_random_below(&random_bytes, 8) == 0;
    take(user, &(struct hm_reply){.status = fails ? HM_TIMEOUT : HM_OK,
                                  .body = fails ? (struct hm_bytes){0} : body});
}

static void answer(struct hm_module_ctx *ctx, void *argument)
{
    struct hm_http_node_request *question = argument;
    struct hm_arena arena = {0};
    struct hm_buf body = {0};
    struct hm_message message;
    (void)ctx;
    hm_message_generate(&random_bytes, answer_to(hm_buf_view(&question->body)), &arena, &message);
    hm_message_encode(&body, &message);
    reply(question->deliver, question->user, hm_buf_view(&body));
    hm_http_node_request_free(question);
    hm_buf_fini(&body);
    hm_arena_fini(&arena);
}

static void end_wait(struct hm_module_ctx *ctx, void *argument)
{
    struct hm_http_wait *wait = argument;
    (void)ctx;
    reply(wait->deliver, wait->user, (struct hm_bytes){0});
    hm_free(wait);
}

static void forget(struct hm_module_ctx *ctx, void *bytes)
{
    (void)ctx;
    hm_free(bytes);
}

static const struct hm_http_node node = {answer, end_wait, forget, forget};

static bool run_at_once(struct hm_module_ctx *ctx, void (*run)(struct hm_module_ctx *, void *),
                        void *argument)
{
    run(ctx, argument);
    return true;
}

/* ---- the client ---- */

static const struct sockaddr_un *address(socklen_t *size)
{
    static struct sockaddr_un name = {.sun_family = AF_UNIX};
    int length =
        snprintf(name.sun_path + 1, sizeof name.sun_path - 1, "hivemind-fuzz-%d", getpid());
    *size = (socklen_t)(offsetof(struct sockaddr_un, sun_path) + 1 + (size_t)length);
    return &name;
}

static void start_server(void)
{
    struct hm_buf error = {0};
    socklen_t size;
    const struct sockaddr_un *name = address(&size);
    int listener = socket(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC | SOCK_NONBLOCK, 0);
    HM_ASSERT(bind(listener, (const struct sockaddr *)name, size) == 0 && listen(listener, 8) == 0);
    hm_http_api_init(&api);
    api.routes = all_routes();
    api.extension = fuzzed_extension;
    api.extension_state = fuzzed_extension_state();
    api.node = &node;
    api.post = run_at_once;
    hm_http_api_set_permissions(&api, hm_http_permissions_read(hm_bytes_of_text(TOKENS), &error));
    HM_ASSERT(hm_http_server_start(listener,
                                   &(struct hm_http_service){.context = &api,
                                                             .check_head = hm_http_api_check_head,
                                                             .serve = hm_http_api_serve,
                                                             .end = hm_http_api_end,
                                                             .map_status = hm_http_api_map_status},
                                   &error) != NULL);
}

/* Reads the available bytes. Returns false if the server has closed the connection. */
static bool hear(int fd, int wait_ms, struct hm_buf *reply_text)
{
    struct pollfd server = {.fd = fd, .events = POLLIN};
    char part[4096];
    while (poll(&server, 1, wait_ms) > 0) {
        ssize_t size = recv(fd, part, sizeof part, MSG_DONTWAIT);
        if (size <= 0) {
            return false;
        }
        hm_buf_append(reply_text, part, reply_text->size < 16 ? (size_t)size : 0);
    }
    return true;
}

/* Sends `data` in pieces over a new connection, half-closes the connection, and returns the
 * response. */
static struct hm_buf talk(const uint8_t *data, size_t size, size_t piece, int wait_ms)
{
    struct hm_buf reply_text = {0};
    socklen_t name_size;
    const struct sockaddr_un *name = address(&name_size);
    int fd = socket(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0);
    HM_ASSERT(connect(fd, (const struct sockaddr *)name, name_size) == 0);
    bool open = true;
    for (size_t at = 0; at < size && open; at += piece) {
        size_t part = hm_min(size - at, piece);
        open = send(fd, data + at, part, MSG_NOSIGNAL) == (ssize_t)part && hear(fd, 0, &reply_text);
    }
    shutdown(fd, SHUT_WR);
    for (int waited = 0; waited < wait_ms && open && (open = hear(fd, BEAT_MS, &reply_text));
         waited += BEAT_MS) {
        hm_http_feed_notify(&api.feed,
                            HM_HTTP_FEED_BEATS); /* makes streams detect closed clients */
    }
    close(fd);
    HM_ASSERT(reply_text.size == 0 ||
              (reply_text.size >= 7 && memcmp(reply_text.data, "HTTP/1.", 7) == 0));
    return reply_text;
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    static const char last[] = "GET /livez HTTP/1.1\r\nHost: x\r\nConnection: close\r\n\r\n";
    if (size < 3) {
        return 0;
    }
    if (!api.node) {
        start_server();
    }
    hm_random_init(&random_bytes, data[1]); /* no request is in flight */
    requested = 0;
    /* libmicrohttpd may not notice immediately that a client left after half a request. */
    struct hm_buf reply_text = talk(data + 2, size - 2, (size_t)data[0] * 16 + 1, LINGER_MS);
    hm_buf_fini(&reply_text);
    reply_text = talk((const uint8_t *)last, sizeof last - 1, sizeof last, ANSWERED_MS);
    HM_ASSERT(reply_text.size > 0);
    hm_buf_fini(&reply_text);
    return 0;
}
