#include "modules/roles/http/server/server.h"

#include "core/base/hash.h"

#include <hivemind/base.h>
#include <hivemind/system.h>

#include <errno.h>
#include <limits.h>
#include <microhttpd.h>
#include <poll.h>
#include <sodium.h>
#include <stdatomic.h>
#include <stdlib.h>
#include <string.h>
#include <strings.h>
#include <sys/eventfd.h>
#include <sys/resource.h>
#include <unistd.h>

#define BODY_BYTES_MAX          (1u << 20)
#define BODIES_BYTES_MAX        (64u << 20) /* size of all requests together */
#define HM_HTTP_CONNECTIONS_MAX 16384u      /* one address may have seven eighths of them */

/* Memory of a connection, for the headers of the request and of the answer. Connections that only
 * wait for events have it, too: 10,000 of them should need at most 8 KiB each. */
#define CONNECTION_BYTES 5888u
/* A stream to an HTTP/1.0 client is written in pieces of this size; other streams use the memory of
 * their connection. */
#define PIECE_BYTES 256u
/* Descriptors that are left to the node: for connections with 16,384 other nodes, and for files. */
#define RESERVED_DESCRIPTORS 16896u
/* Timeout of idle connections. It is longer than that of proxies (nginx: 60 s), which would
 * otherwise send a request into a connection that is being closed. */
#define IDLE_S 75u
/* Extra connections allowed in libmicrohttpd beyond our limit: it accepts up to 11 per
 * iteration, and frees the evicted connections only in the next. */
#define SPARE_CONNECTIONS 64u
/* The rest of a body that is too large is read up to this limit: if the connection were closed at
 * once, the client would not see the answer. */
#define DISCARD_BYTES_MAX (16u << 20)
#define STATUS_TOO_LARGE  413 /* libmicrohttpd 0.9.74 renamed its constant */
#define TOO_LARGE         "the request exceeds the limit of 1 MiB; split it into smaller requests"
/* A body of this size is read even if the request is refused: the answer to a client that still
 * sends could get lost when the connection is closed. */
#define SMALL_BYTES 4096u
/* Time to read a response, during which the server counts as congested. */
#define READ_GRACE_MS 5000u

/* The stage of a connection. The client controls the duration of the first three stages, so they
 * have time limits, and can be evicted when the server is full. */
enum stage {
    STAGE_HEAD,   /* the head of the first request has not arrived */
    STAGE_NEXT,   /* the rest of a request has not arrived, or the next request */
    STAGE_ANSWER, /* an answer is being sent */
    STAGE_SERVED, /* this node is processing a request, or sends a stream */
    STAGES
};

/* clang-format off */
static const hm_ms limits_ms[STAGE_SERVED] = {
    [STAGE_HEAD] = 10000,
    [STAGE_NEXT] = IDLE_S * 1000,
    [STAGE_ANSWER] = 600000,
};
/* clang-format on */

struct hm_http_shared_size {
    size_t bytes;
    unsigned references;
    unsigned client_count; /* clients that are receiving the response; <= references */
};

struct client {
    int fd;
    uint16_t network; /* index in `networks` */
    enum stage stage;
    hm_ms since;                             /* start of the stage */
    size_t answer_bytes;                     /* size of its unshared response */
    struct hm_http_shared_size *shared_size; /* NULL: it is not receiving a shared response */
    TAILQ_ENTRY(client) others;
};

/* The clients in one stage, in the order in which they began it. */
struct clients {
    TAILQ_HEAD(queue, client) queue;
    unsigned count;
};

struct hm_http_server {
    struct hm_http_service service;
    struct MHD_Daemon *daemon;
    pthread_t thread;
    int wake_fd; /* wakes the thread for resumed requests, and for its end */
    unsigned connections_max;
    _Atomic unsigned connection_count;
    /* The following fields are of the HTTP thread. */
    struct clients stages[STAGES];
    uint64_t network_key[2];
    uint16_t *networks;   /* number of connections by hash of the client's network */
    bool has_closed;      /* a connection was closed in this turn */
    size_t bodies_bytes;  /* memory of all bodies above SMALL_BYTES */
    size_t answers_bytes; /* memory of all responses that are being sent */
    pthread_mutex_t lock; /* protects the following fields, and `waits` and `resumed` of requests */
    LIST_HEAD(, hm_http_request) waiting;
    bool stopping;
};

/* ---- waiting ---- */

/* Suspends the request. False: it was resumed already, or the server is stopping. */
static bool begin_to_wait(struct hm_http_request *request)
{
    struct hm_http_server *server = request->server;
    HM_SCOPED_LOCK(&server->lock);
    request->waits = !request->resumed && !server->stopping;
    request->resumed = false;
    if (request->waits) {
        LIST_INSERT_HEAD(&server->waiting, request, waiting);
        MHD_suspend_connection(request->connection);
    }
    return request->waits;
}

static void wake_thread(const struct hm_http_server *server)
{
    uint64_t one = 1;
    (void)!write(server->wake_fd, &one, sizeof one);
}

/* Called with the lock held. */
static void end_waiting(struct hm_http_request *request)
{
    LIST_REMOVE(request, waiting);
    request->waits = false;
    MHD_resume_connection(request->connection);
    wake_thread(request->server);
}

void hm_http_resume(struct hm_http_request *request)
{
    struct hm_http_server *server = request->server;
    HM_SCOPED_LOCK(&server->lock);
    if (request->waits) {
        end_waiting(request);
    } else {
        request->resumed = true;
    }
}

static bool is_stopping(struct hm_http_server *server)
{
    HM_SCOPED_LOCK(&server->lock);
    return server->stopping;
}

/* ---- connections ---- */

struct hm_http_shared_size *hm_http_shared_size_new(size_t bytes)
{
    struct hm_http_shared_size *size = hm_alloc(1, sizeof *size);
    *size = (struct hm_http_shared_size){.bytes = bytes, .references = 1};
    return size;
}

void hm_http_shared_size_release(struct hm_http_shared_size *size)
{
    if (--size->references == 0) {
        hm_free(size);
    }
}

static void remove_client(struct hm_http_server *server, struct client *client)
{
    struct clients *stage = &server->stages[client->stage];
    TAILQ_REMOVE(&stage->queue, client, others);
    stage->count--;
    server->answers_bytes -= client->answer_bytes;
    client->answer_bytes = 0;
    struct hm_http_shared_size *shared = client->shared_size;
    if (shared) {
        server->answers_bytes -= --shared->client_count == 0 ? shared->bytes : 0;
        client->shared_size = NULL;
        hm_http_shared_size_release(shared);
    }
}

static void add_client(struct hm_http_server *server, struct client *client, enum stage stage)
{
    struct clients *clients = &server->stages[stage];
    client->stage = stage;
    client->since = hm_now_ms();
    TAILQ_INSERT_TAIL(&clients->queue, client, others);
    clients->count++;
}

static void begin_stage(struct hm_http_request *request, enum stage stage)
{
    struct client *client =
        MHD_get_connection_info(request->connection, MHD_CONNECTION_INFO_SOCKET_CONTEXT)
            ->socket_context;
    remove_client(request->server, client);
    add_client(request->server, client, stage);
}

/* Closes a connection. The library notices that in its next turn. */
static void end_client(struct hm_http_server *server, struct client *client)
{
    remove_client(server, client);
    add_client(server, client, STAGE_SERVED);
    (void)shutdown(client->fd, SHUT_RDWR);
}

/* Evicts the oldest connection in the most populated stage. Rejecting new connections instead
 * would let idle clients lock out all others. */
static void make_room(struct hm_http_server *server)
{
    struct clients *fullest = &server->stages[0];
    for (size_t i = 1; i < STAGE_SERVED; i++) {
        if (server->stages[i].count > fullest->count) {
            fullest = &server->stages[i];
        }
    }
    if (fullest->count) {
        end_client(server, TAILQ_FIRST(&fullest->queue));
    }
}

/* Accounts for a response. While responses exceed the memory limit, evicts the slowest readers. */
static void count_answer(const struct hm_http_request *request)
{
    struct hm_http_server *server = request->server;
    struct client *client = TAILQ_FIRST(&server->stages[STAGE_ANSWER].queue);
    struct client *newest = TAILQ_LAST(&server->stages[STAGE_ANSWER].queue, queue);
    struct hm_http_shared_size *shared = request->shared_size;
    newest->answer_bytes = request->answer_bytes;
    newest->shared_size = shared;
    server->answers_bytes += request->answer_bytes;
    if (shared) {
        shared->references++;
        server->answers_bytes += shared->client_count++ == 0 ? shared->bytes : 0;
    }
    while (client != newest && server->answers_bytes > HM_HTTP_ANSWERS_BYTES_MAX) {
        struct client *next = TAILQ_NEXT(client, others);
        if (client->answer_bytes > 0 || (client->shared_size && client->shared_size != shared)) {
            end_client(server, client);
        }
        client = next;
    }
}

bool hm_http_is_congested(const struct hm_http_request *request)
{
    const struct hm_http_server *server = request->server;
    const struct client *oldest = TAILQ_FIRST(&server->stages[STAGE_ANSWER].queue);
    return server->answers_bytes > HM_HTTP_ANSWERS_BYTES_MAX / 2 &&
           hm_now_ms() < oldest->since + READ_GRACE_MS;
}

/* Closes the connections whose stage takes too long. Returns the time until the next one is due. */
static hm_ms end_late_clients(struct hm_http_server *server)
{
    hm_ms now = hm_now_ms();
    hm_ms next = INT_MAX;
    for (size_t i = 0; i < STAGE_SERVED; i++) {
        struct client *client;
        while ((client = TAILQ_FIRST(&server->stages[i].queue)) &&
               now >= client->since + limits_ms[i]) {
            end_client(server, client);
        }
        if (client) {
            next = hm_min(next, client->since + limits_ms[i] - now);
        }
    }
    return next;
}

/* Returns the index in `networks` for an address. IPv6 clients are grouped by /64. */
static uint16_t find_network(const struct hm_http_server *server, const void *from)
{
    struct hm_addr addr = hm_socket_addr(from);
    return (uint16_t)hm_siphash(server->network_key,
                                (struct hm_bytes){addr.ip, addr.family == 6 ? 8 : 4});
}

/* Rejects a new connection if its network already has too many. */
static enum MHD_Result may_connect(void *context, const struct sockaddr *from, socklen_t)
{
    const struct hm_http_server *server = context;
    return server->networks[find_network(server, from)] < server->connections_max / 8 * 7 ? MHD_YES
                                                                                          : MHD_NO;
}

static void count_connection(void *context, struct MHD_Connection *connection, void **own,
                             enum MHD_ConnectionNotificationCode what)
{
    struct hm_http_server *server = context;
    struct client *client = *own;
    if (what == MHD_CONNECTION_NOTIFY_STARTED) {
        *own = client = hm_alloc(1, sizeof *client);
        client->fd =
            MHD_get_connection_info(connection, MHD_CONNECTION_INFO_CONNECTION_FD)->connect_fd;
        client->network = find_network(
            server,
            MHD_get_connection_info(connection, MHD_CONNECTION_INFO_CLIENT_ADDRESS)->client_addr);
        server->networks[client->network]++;
        add_client(server, client, STAGE_HEAD);
        if (atomic_fetch_add(&server->connection_count, 1) >= server->connections_max) {
            make_room(server);
        }
    } else {
        server->networks[client->network]--;
        remove_client(server, client);
        hm_free(client);
        atomic_fetch_sub(&server->connection_count, 1);
        server->has_closed = true;
    }
}

/* ---- requests ---- */

/* Called at the start of a request. Hides the query string from libmicrohttpd, which would store
 * each parameter in the connection's memory, and never respond if that fills up. `target` points
 * into that memory. */
static void *begin_request(void *context, const char *target, struct MHD_Connection *connection)
{
    struct hm_http_request *request = hm_alloc(1, sizeof *request);
    request->server = context;
    request->connection = connection;
    request->fd =
        MHD_get_connection_info(connection, MHD_CONNECTION_INFO_CONNECTION_FD)->connect_fd;
    request->target = hm_copy_text(target);
    char *query = strchr(target, '?');
    if (query) {
        query[1] = '\0';
    }
    return request;
}

/* The part of a request in `bodies_bytes`. */
static size_t counted_bytes(const struct hm_http_request *request)
{
    return request->body.capacity > SMALL_BYTES ? request->body.capacity : 0;
}

static void end_request(void *context, struct MHD_Connection *, void **own,
                        enum MHD_RequestTerminationCode)
{
    struct hm_http_server *server = context;
    struct hm_http_request *request = *own;
    if (request) {
        begin_stage(request, STAGE_NEXT);
        if (request->user) {
            server->service.end(server->service.context, request);
        }
        server->bodies_bytes -= counted_bytes(request);
        hm_buf_fini(&request->body);
        hm_free(request->target);
        hm_free(request->token);
        hm_free(request);
        *own = NULL;
    }
}

/* Answers with an error, and closes the connection: further requests on it are not read. */
static void reject_request(struct hm_http_request *request, unsigned status, const char *sentence)
{
    struct hm_buf body = {0};
    hm_buf_printf(&body, "{\"error\":\"%s\"}\n", sentence);
    struct MHD_Response *response = hm_http_response(&body, "application/json");
    hm_http_response_header(response, "Connection", "close");
    hm_http_reply(request, status, response);
    hm_http_release(response);
}

static enum MHD_Result count_lengths(void *count, enum MHD_ValueKind, const char *name,
                                     const char *)
{
    if (strcasecmp(name, MHD_HTTP_HEADER_CONTENT_LENGTH) == 0 ||
        strcasecmp(name, MHD_HTTP_HEADER_TRANSFER_ENCODING) == 0) {
        (*(unsigned *)count)++;
    }
    return MHD_YES;
}

/* Answers requests whose headers are enough for that. A request with two lengths of its body is
 * refused: if a proxy in front of this node used the other length, a part of the body would count
 * as a request that the proxy has not checked (RFC 9112, 11.2). */
static void check_head(struct hm_http_request *request)
{
    const char *coding = hm_http_header(request, MHD_HTTP_HEADER_TRANSFER_ENCODING);
    const char *length = hm_http_header(request, MHD_HTTP_HEADER_CONTENT_LENGTH);
    unsigned lengths = 0;
    if (!coding && !length) {
        return;
    }
    MHD_get_connection_values(request->connection, MHD_HEADER_KIND, count_lengths, &lengths);
    if (lengths > 1 || (coding && strcasecmp(coding, "chunked") != 0)) {
        reject_request(
            request, MHD_HTTP_BAD_REQUEST,
            "ambiguous body length: send one Content-Length header, or Transfer-Encoding: chunked");
    } else if (length && hm_http_header(request, MHD_HTTP_HEADER_EXPECT) &&
               strtoull(length, NULL, 10) > BODY_BYTES_MAX) {
        /* The client has not sent the body yet. */
        reject_request(request, STATUS_TOO_LARGE, TOO_LARGE);
    } else if (!length || hm_http_header(request, MHD_HTTP_HEADER_EXPECT) ||
               strtoull(length, NULL, 10) > SMALL_BYTES) {
        const struct hm_http_service *service = &request->server->service;
        service->check_head(service->context, request);
    }
}

static void receive_body(struct hm_http_request *request, const char *data, size_t size)
{
    struct hm_http_server *server = request->server;
    if (strcmp(request->method, "GET") == 0 || strcmp(request->method, "HEAD") == 0) {
        return; /* such a body has no meaning (RFC 9110, 9.3.1) */
    }
    request->exceeds_body_budget =
        request->exceeds_body_budget || server->bodies_bytes > BODIES_BYTES_MAX;
    if (request->exceeds_body_budget || request->body.size + size > BODY_BYTES_MAX) {
        request->discarded += size;
    } else {
        server->bodies_bytes -= counted_bytes(request);
        hm_buf_append(&request->body, data, size);
        server->bodies_bytes += counted_bytes(request);
    }
}

static void serve_request(struct hm_http_server *server, struct hm_http_request *request)
{
    if (request->exceeds_body_budget) {
        reject_request(
            request, MHD_HTTP_TOO_MANY_REQUESTS,
            "this node is receiving too many large requests; try again, or send a smaller request");
        return;
    }
    if (request->discarded) {
        reject_request(request, STATUS_TOO_LARGE, TOO_LARGE);
        return;
    }
    do {
        if (is_stopping(server)) { /* the request was woken because the server stops */
            reject_request(request, MHD_HTTP_SERVICE_UNAVAILABLE,
                           "this node is shutting down; try again, or use another node");
            return;
        }
        server->service.serve(server->service.context, request);
    } while (!request->replied && !begin_to_wait(request));
}

static enum MHD_Result handle_request(void *context, struct MHD_Connection *, const char *,
                                      const char *method, const char *version, const char *data,
                                      size_t *size, void **own)
{
    struct hm_http_request *request = *own;
    if (!request->begun) { /* the headers are complete, and a body may follow */
        request->begun = true;
        request->method = method;
        request->is_http_1_0 = strcmp(version, MHD_HTTP_VERSION_1_0) == 0;
        begin_stage(request, STAGE_NEXT);
        check_head(request);
        return MHD_YES;
    }
    if (*size) {
        receive_body(request, data, *size);
        *size = 0;
        return request->discarded > DISCARD_BYTES_MAX ? MHD_NO : MHD_YES;
    }
    if (request->replied) {
        return MHD_NO; /* the library is stopping, and did not accept the response */
    }
    begin_stage(request, STAGE_SERVED);
    serve_request(context, request);
    return MHD_YES;
}

const char *hm_http_header(const struct hm_http_request *request, const char *name)
{
    return MHD_lookup_connection_value(request->connection, MHD_HEADER_KIND, name);
}

bool hm_http_has_left(const struct hm_http_request *request)
{
    struct pollfd client = {.fd = request->fd, .events = POLLRDHUP};
    return poll(&client, 1, 0) > 0;
}

struct hm_addr hm_http_client(const struct hm_http_request *request)
{
    const union MHD_ConnectionInfo *info =
        MHD_get_connection_info(request->connection, MHD_CONNECTION_INFO_CLIENT_ADDRESS);
    return hm_socket_addr(info ? info->client_addr : NULL);
}

const char *hm_http_cookie(const struct hm_http_request *request, const char *name)
{
    return MHD_lookup_connection_value(request->connection, MHD_COOKIE_KIND, name);
}

/* ---- responses ---- */

struct MHD_Response *hm_http_response(struct hm_buf *body, const char *type)
{
    struct MHD_Response *response = MHD_create_response_from_buffer_with_free_callback(
        body->size, body->size ? body->data : NULL, body->size ? hm_free : NULL);
    HM_ASSERT(response != NULL);
    if (!body->size) {
        hm_buf_fini(body);
    }
    *body = (struct hm_buf){0};
    if (type) {
        hm_http_response_header(response, MHD_HTTP_HEADER_CONTENT_TYPE, type);
    }
    return response;
}

struct MHD_Response *hm_http_response_static(struct hm_bytes body)
{
    struct MHD_Response *response =
        MHD_create_response_from_buffer(body.size, (void *)body.data, MHD_RESPMEM_PERSISTENT);
    HM_ASSERT(response != NULL);
    return response;
}

struct MHD_Response *hm_http_response_unchanged(const char *tag)
{
    struct hm_buf none = {0};
    struct MHD_Response *response = hm_http_response(&none, NULL);
    hm_http_response_header(response, MHD_HTTP_HEADER_ETAG, tag);
    return response;
}

void hm_http_response_header(struct MHD_Response *response, const char *name, const char *value)
{
    (void)MHD_add_response_header(response, name, value); /* fails for a value with a line end */
}

void hm_http_release(struct MHD_Response *response)
{
    MHD_destroy_response(response);
}

void hm_http_reply(struct hm_http_request *request, unsigned status, struct MHD_Response *response)
{
    HM_ASSERT(!request->replied);
    request->replied = true;
    bool is_answer = !request->stream || request->answer_bytes;
    begin_stage(request, is_answer ? STAGE_ANSWER : STAGE_SERVED);
    if (is_answer) {
        count_answer(request);
    }
    const struct hm_http_service *service = &request->server->service;
    if (service->map_status) {
        status = service->map_status(service->context, request, status);
    }
    (void)MHD_queue_response(request->connection, status, response);
}

void hm_http_stream_begun(struct hm_http_request *request)
{
    begin_stage(request, STAGE_SERVED);
}

static ssize_t fill_stream(void *context, uint64_t, char *out, size_t capacity)
{
    struct hm_http_request *request = context;
    while (!is_stopping(request->server) && !hm_http_has_left(request)) {
        ssize_t size = request->stream->fill(request, out, capacity);
        if (size > 0) {
            return size;
        }
        if (size < 0) {
            break;
        }
        if (begin_to_wait(request)) {
            return 0;
        }
    }
    /* In HTTP/1.0 only the end of the connection ends a stream. The library would close it after
     * all connections that have been idle for longer. */
    if (request->is_http_1_0) {
        (void)shutdown(request->fd, SHUT_WR);
    }
    return MHD_CONTENT_READER_END_OF_STREAM;
}

struct MHD_Response *hm_http_stream(struct hm_http_request *request,
                                    const struct hm_http_stream *stream)
{
    request->stream = stream;
    struct MHD_Response *response = MHD_create_response_from_callback(MHD_SIZE_UNKNOWN, PIECE_BYTES,
                                                                      fill_stream, request, NULL);
    HM_ASSERT(response != NULL);
    hm_http_response_header(response, MHD_HTTP_HEADER_CONTENT_TYPE, stream->type);
    return response;
}

/* ---- the server ---- */

/* Returns the connection limit: the descriptors that the node does not need, but at least half
 * of all. */
static unsigned limit_connections(void)
{
    struct rlimit limit;
    if (getrlimit(RLIMIT_NOFILE, &limit) != 0) {
        return HM_HTTP_CONNECTIONS_MAX;
    }
    rlim_t own = hm_min(limit.rlim_cur / 2, RESERVED_DESCRIPTORS);
    return (unsigned)hm_min(limit.rlim_cur - own, HM_HTTP_CONNECTIONS_MAX);
}

bool hm_http_is_at_stream_limit(const struct hm_http_request *request)
{
    const struct hm_http_server *server = request->server;
    return server->stages[STAGE_SERVED].count > server->connections_max / 4 * 3;
}

/* The HTTP thread. The library's own thread must not be used: up to release 1.0, when exactly 128
 * connections are ready at once, it waits for further events before it handles them. MHD_run does
 * not wait. */
static void *run_server(void *context)
{
    struct hm_http_server *server = context;
    struct pollfd fds[] = {
        {.fd = MHD_get_daemon_info(server->daemon, MHD_DAEMON_INFO_EPOLL_FD)->epoll_fd,
         .events = POLLIN},
        {.fd = server->wake_fd, .events = POLLIN}};
    while (!is_stopping(server)) {
        MHD_UNSIGNED_LONG_LONG left_ms;
        uint64_t wakes;
        hm_ms wait_ms = end_late_clients(server);
        if (server->has_closed) {
            wait_ms = 0; /* the library accepts connections again, but only from its next turn on */
        } else if (MHD_get_timeout(server->daemon, &left_ms) == MHD_YES) {
            wait_ms = hm_min(wait_ms, (hm_ms)left_ms);
        }
        server->has_closed = false;
        if (poll(fds, 2, (int)wait_ms) > 0 && fds[1].revents) {
            (void)!read(server->wake_fd, &wakes, sizeof wakes);
        }
        (void)MHD_run(server->daemon);
    }
    (void)MHD_run(server->daemon); /* answers the requests that were resumed by the stop */
    return NULL;
}

static void free_server(struct hm_http_server *server)
{
    if (server->daemon) {
        MHD_stop_daemon(server->daemon);
    }
    hm_close(server->wake_fd);
    pthread_mutex_destroy(&server->lock);
    hm_free(server->networks);
    hm_free(server);
}

struct hm_http_server *hm_http_server_start(int listener, const struct hm_http_service *service,
                                            struct hm_buf *error)
{
    struct hm_http_server *server = hm_alloc(1, sizeof *server);
    server->service = *service;
    for (size_t i = 0; i < STAGES; i++) {
        TAILQ_INIT(&server->stages[i].queue);
    }
    server->connections_max = limit_connections();
    server->networks = hm_alloc(UINT16_MAX + 1, sizeof *server->networks);
    randombytes_buf(server->network_key, sizeof server->network_key);
    pthread_mutex_init(&server->lock, NULL);
    server->wake_fd = eventfd(0, EFD_CLOEXEC | EFD_NONBLOCK);
    server->daemon =
        MHD_start_daemon(MHD_USE_EPOLL | MHD_USE_SUSPEND_RESUME | MHD_USE_TURBO, 0, may_connect,
                         server, handle_request, server, MHD_OPTION_LISTEN_SOCKET, listener,
                         MHD_OPTION_CONNECTION_MEMORY_LIMIT, (size_t)CONNECTION_BYTES,
                         MHD_OPTION_CONNECTION_LIMIT, server->connections_max + SPARE_CONNECTIONS,
                         MHD_OPTION_CONNECTION_TIMEOUT, IDLE_S, MHD_OPTION_URI_LOG_CALLBACK,
                         begin_request, server, MHD_OPTION_NOTIFY_COMPLETED, end_request, server,
                         MHD_OPTION_NOTIFY_CONNECTION, count_connection, server, MHD_OPTION_END);
    bool ready = server->daemon && server->wake_fd >= 0;
    if (ready) {
        errno = hm_thread_start(&server->thread, "http", run_server, server);
        ready = errno == 0;
    }
    if (!ready) {
        hm_buf_printf(error, "cannot start the HTTP server: %s", strerror(errno));
        if (!server->daemon) {
            close(listener);
        }
        free_server(server);
        return NULL;
    }
    return server;
}

void hm_http_server_stop(struct hm_http_server *server)
{
    if (!server) {
        return;
    }
    pthread_mutex_lock(&server->lock);
    server->stopping = true;
    while (!LIST_EMPTY(&server->waiting)) {
        end_waiting(LIST_FIRST(&server->waiting));
    }
    pthread_mutex_unlock(&server->lock);
    wake_thread(server);
    (void)pthread_join(server->thread, NULL);
    free_server(server);
}

unsigned hm_http_server_connections(const struct hm_http_server *server)
{
    return atomic_load(&server->connection_count);
}
