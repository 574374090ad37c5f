/* Tests the limits on the memory that one HTTP API request can make a node use. A fake node
 * replies immediately. */
#include "core/base/memory.h"
#include "modules/roles/http/routes/route_table.h"
#include "modules/roles/http/server/api.h"
#include "modules/roles/http/server/module_route.h"
#include "tests/unit/test.h"

#include <stdio.h>
#include <string.h>
#include <sys/socket.h>
#include <sys/un.h>
#include <unistd.h>

#define TOKEN       "aaaaaaaaaaaaaaaa"
#define EVENTS      64u
#define EVENT_BYTES (100u << 10)

static struct hm_http_api api;
static struct sockaddr_un name = {.sun_family = AF_UNIX}; /* the kernel chooses the name */
static socklen_t name_size = sizeof name.sun_family;

/* ---- the routes of a module ---- */

static void encode_start(const struct hm_http_input *, const struct hm_http_cursor *,
                         struct hm_http_message *message, struct hm_buf *)
{
    hm_message_encode(&message->body, &HM_MSG(status_query));
}

/* The request body lists the subjects, separated by commas. */
static bool encode_write(const struct hm_http_input *input, struct hm_http_message *message,
                         struct hm_buf *)
{
    HM_EACH(input->body.data, input->body.size, byte) {
        hm_put_u8(&message->subjects, *byte == ',' ? 0 : *byte);
    }
    hm_message_encode(&message->body, &HM_MSG(status_query));
    return true;
}

static const struct hm_conf_key topic_keys[] = {{"topic", HM_CONF_LABEL, .help = "topic"}};
static const struct hm_http_change_stream topic_stream = {"topic", encode_start};
static const struct hm_http_path paths[] = {
    {"GET", "/board/{topic}", .permission = HM_HTTP_READ, .parameters = {topic_keys, 1, "Topic."},
     .stream = &topic_stream},
    {"PUT", "/board", .permission = HM_HTTP_WRITE, .has_raw_body = true, .encode = encode_write}};
static const struct hm_http_route *routes[4];

/* ---- the node ---- */

static void make_events(uint64_t from, struct hm_buf *out)
{
    static const uint8_t data[EVENT_BYTES];
    struct hm_event events[EVENTS];
    struct hm_buf body = {0};
    uint32_t count = 0;
    hm_message_encode(&body, &HM_MSG(user_event, .name = hm_bytes_of_text("deploy"),
                                     .data = {data, sizeof data}));
    for (uint64_t i = hm_max(from, 1); i <= EVENTS; i++) {
        events[count++] = (struct hm_event){.index = i, .epoch = 1, .body = hm_buf_view(&body)};
    }
    hm_message_encode(
        out, &HM_MSG(events_reply, .events = events, .events_count = count, .next = EVENTS + 1));
    hm_buf_fini(&body);
}

/* Replies to queries for members and events, and with HM_NOT_FOUND to all others. */
static void answer(struct hm_module_ctx *ctx, void *argument)
{
    struct hm_http_node_request *question = argument;
    struct hm_arena arena = {0};
    struct hm_buf body = {0};
    struct hm_message message;
    (void)ctx;
    assert_int_equal(hm_message_decode_first(hm_buf_view(&question->body), &arena, &message),
                     HM_OK);
    if (message.kind == HM_MSG_members_query) {
        hm_message_encode(&body, &(struct hm_message){.kind = HM_MSG_members_reply});
    } else if (message.kind == HM_MSG_events_query) {
        make_events(message.events_query.from, &body);
    }
    question->deliver(question->user, &(struct hm_reply){.status = body.size ? HM_OK : HM_NOT_FOUND,
                                                         .body = hm_buf_view(&body)});
    hm_http_node_request_free(question);
    hm_buf_fini(&body);
    hm_arena_fini(&arena);
}

static bool run_at_once(struct hm_module_ctx *ctx, void (*run)(struct hm_module_ctx *, void *),
                        void *argument)
{
    run(ctx, argument);
    return true;
}

/* ---- the client ---- */

/* Sends a request, and returns the whole response. */
static struct hm_buf send_request(const char *method, const char *path, const char *accept,
                                  const char *body)
{
    struct hm_buf reply_text = {0};
    char request[512];
    int size =
        snprintf(request, sizeof request,
                 "%s %s HTTP/1.1\r\nHost: localhost\r\nAccept: %s\r\nAuthorization: Bearer " TOKEN
                 "\r\nContent-Length: %zu\r\nConnection: close\r\n\r\n%s",
                 method, path, accept, strlen(body), body);
    int fd = socket(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0);
    assert_int_equal(connect(fd, (struct sockaddr *)&name, name_size), 0);
    assert_int_equal(send(fd, request, (size_t)size, 0), size);
    for (ssize_t got = 1; got > 0;) {
        uint8_t *part = hm_buf_extend(&reply_text, 1u << 16);
        got = recv(fd, part, 1u << 16, 0);
        reply_text.size -= (1u << 16) - (size_t)(got > 0 ? got : 0);
    }
    close(fd);
    hm_put_u8(&reply_text, 0);
    return reply_text;
}

static struct hm_buf get(const char *path, const char *accept)
{
    return send_request("GET", path, accept, "");
}

static int status_of_write(const char *subjects)
{
    int status = 0;
    struct hm_buf response = send_request("PUT", "/board", "*/*", subjects);
    assert_int_equal(sscanf((char *)response.data, "HTTP/1.1 %d", &status), 1);
    hm_buf_fini(&response);
    return status;
}

static void expect_status(const char *path, const char *accept, const char *status)
{
    struct hm_buf reply_text = get(path, accept);
    if (strncmp((char *)reply_text.data, status, strlen(status)) != 0) {
        fail_msg("%s: %.200s, not %s", path, (char *)reply_text.data, status);
    }
    hm_buf_fini(&reply_text);
}

/* ---- */

/* A client invents topics, and requests their change streams. */
TEST(test_unknown_topics_get_no_feed)
{
    expect_status("/board/x1", "text/event-stream", "HTTP/1.1 404");
    expect_status("/board/x2", "text/event-stream", "HTTP/1.1 404");
    assert_null(atomic_load(&api.feed.after));
}

/* Status 404 comes from the node, so the request has passed the scope check. */
TEST(test_the_scope_must_cover_every_subject)
{
    assert_int_equal(status_of_write("own1,own2,"), 404);
    assert_int_equal(status_of_write("own1,other,"), 403);
    assert_int_equal(status_of_write("own1,other"), 403);
    assert_int_equal(status_of_write(""), 403);
}

/* The node replies faster than the HTTP thread can convert the replies to JSON. */
TEST(test_queued_replies_are_bounded)
{
    atomic_store(&api.replies_bytes, HM_HTTP_ANSWERS_BYTES_MAX);
    expect_status("/events", "*/*", "HTTP/1.1 429");
    assert_int_equal(atomic_load(&api.replies_bytes), HM_HTTP_ANSWERS_BYTES_MAX);
    atomic_store(&api.replies_bytes, 0);
    expect_status("/events", "*/*", "HTTP/1.1 200");
    assert_int_equal(atomic_load(&api.replies_bytes), 0);
}

/* Large events end a page early, and the next page continues from that point. */
TEST(test_large_events_end_a_page_early)
{
    size_t pages = 0;
    for (unsigned next = 0; next <= EVENTS; pages++) {
        char path[64];
        snprintf(path, sizeof path, "/events?max=1024&from=%u", next);
        struct hm_buf reply_text = get(path, "*/*");
        const char *found = strstr((char *)reply_text.data, "\"next\":");
        assert_non_null(found);
        assert_int_equal(sscanf(found, "\"next\":%u", &next), 1);
        assert_true(reply_text.size < 16u << 20);
        hm_buf_fini(&reply_text);
    }
    assert_int_equal(pages, (EVENTS + 10) / 11); /* each page holds 1 MiB of the log */
}

static struct hm_http_server *server;

int set_up_all(void **)
{
    static const struct hm_http_node node = {.handle_request = answer};
    const struct hm_http_service service = {.context = &api,
                                            .check_head = hm_http_api_check_head,
                                            .serve = hm_http_api_serve,
                                            .end = hm_http_api_end};
    struct hm_buf error = {0};
    int listener = socket(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC | SOCK_NONBLOCK, 0);
    hm_http_api_init(&api);
    routes[0] = &hm_http_get_events;
    routes[1] = hm_http_module_route_new("board", &paths[0]);
    routes[2] = hm_http_module_route_new("board", &paths[1]);
    api.routes = routes;
    hm_http_api_set_permissions(
        &api, hm_http_permissions_read(hm_bytes_of_text(TOKEN " write own*\n"), &error));
    api.node = &node;
    api.post = run_at_once;
    if (bind(listener, (struct sockaddr *)&name, name_size) != 0) {
        return 1;
    }
    name_size = sizeof name;
    server =
        getsockname(listener, (struct sockaddr *)&name, &name_size) == 0 && listen(listener, 8) == 0
            ? hm_http_server_start(listener, &service, &error)
            : NULL;
    return server ? 0 : -1;
}

int tear_down_all(void **)
{
    hm_http_server_stop(server);
    hm_http_api_fini(&api);
    hm_free((void *)routes[1]);
    hm_free((void *)routes[2]);
    return 0;
}
