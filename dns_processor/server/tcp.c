#include "dns_processor/server/tcp.h"

#include "core/conf/networks.h"

#include <hivemind/system.h>

#include <errno.h>
#include <string.h>
#include <sys/epoll.h>
#include <sys/socket.h>
#include <unistd.h>

#define LENGTH_SIZE 2
/* Maximum query size; a longer message closes the connection, unless it is an update. */
#define QUERY_MAX 4096
#define IN_SIZE   (LENGTH_SIZE + QUERY_MAX)
#define OPCODE_AT 2 /* offset of the header byte that contains the opcode */
#define EVENTS    32
/* Pause of accepting connections when the process has no free descriptors. */
#define PAUSE_MS     1000
#define SWEEP_MAX_MS 1000

/* The source of an event. */
enum source_kind { SOURCE_STOP, SOURCE_DELAYED, SOURCE_LISTENER, SOURCE_CONNECTION };
struct source {
    enum source_kind kind;
    int fd; /* the socket; -1: the slot is free */
};

struct connection {
    struct source source;
    struct hm_addr client;
    bool is_public_client;
    uint64_t number;  /* unique number of the connection */
    unsigned waiting; /* number of updates whose answers are pending */
    hm_ms active_at;  /* time of its last complete query, or of its start */
    uint64_t turn;    /* LRU sequence number; the lowest has been idle longest */
    uint8_t *rest;    /* the part of a message that was not sent yet; NULL: none */
    size_t rest_size;
    size_t rest_sent;
    struct hm_dns_stream *stream; /* further messages of the answer; NULL: none */
    size_t in_size;
    size_t in_capacity;
    /* At least IN_SIZE bytes while the connection is open; free slots need no buffer. */
    uint8_t *in;
};

struct service {
    struct hm_dns_tcp *tcp;
    int epoll_fd;
    struct source stop;
    struct source delayed_source;
    struct source *listeners;
    struct connection *connections;
    unsigned open_count;
    uint64_t turns;
    hm_ms paused_until; /* end of a pause of accepting connections; 0: none */
    hm_ms sweep_at;     /* next time to look for idle connections */
    uint8_t out[LENGTH_SIZE + HM_DNS_TCP_MAX];
};

static void watch_source(struct service *service, struct source *source, int operation,
                         uint32_t events)
{
    struct epoll_event event = {.events = events, .data.ptr = source};
    int failed = epoll_ctl(service->epoll_fd, operation, source->fd, &event);
    HM_ASSERT(!failed || errno == ENOMEM || errno == ENOSPC);
}

static void mark_active(struct service *service, struct connection *connection, hm_ms now)
{
    connection->active_at = now;
    connection->turn = ++service->turns;
}

static void end_stream(struct connection *connection, bool is_complete)
{
    if (connection->stream) {
        connection->stream->end(connection->stream, is_complete);
    }
    connection->stream = NULL;
}

static void close_connection(struct service *service, struct connection *connection)
{
    (void)close(connection->source.fd);
    end_stream(connection, false);
    hm_free(connection->rest);
    hm_free(connection->in);
    connection->rest = NULL;
    connection->in = NULL;
    connection->source.fd = -1;
    service->open_count--;
}

/* Returns true while an answer is being sent; nothing is read meanwhile. */
static bool is_answering(const struct connection *connection)
{
    return connection->rest || connection->stream;
}

/* Sends a message and buffers any unsent part. Returns false if the connection must be closed. */
static bool send_answer(struct service *service, struct connection *connection, size_t size)
{
    ssize_t sent = send(connection->source.fd, service->out, size, MSG_NOSIGNAL);
    if (sent < 0 && errno != EAGAIN && errno != EINTR) {
        return false;
    }
    size_t gone = sent > 0 ? (size_t)sent : 0;
    if (gone < size) {
        connection->rest_size = size - gone;
        connection->rest_sent = 0;
        connection->rest = hm_alloc(1, connection->rest_size);
        memcpy(connection->rest, service->out + gone, connection->rest_size);
        watch_source(service, &connection->source, EPOLL_CTL_MOD, EPOLLOUT);
    }
    return true;
}

/* Passes a DNS UPDATE to the updater. Returns the size of an immediate error response, or 0 if
 * the response is deferred. */
static size_t submit_update(struct service *service, struct connection *connection,
                            struct hm_bytes packet)
{
    struct hm_dns_answerer *answerer = &service->tcp->answerer;
    struct hm_dns_return_path later = {.client = connection->client,
                                       .hides_private_names = answerer->hides_private_names,
                                       .tcp = true,
                                       .slot = (uint32_t)(connection - service->connections),
                                       .connection = connection->number};
    const struct hm_dns_tsig_keys *keys = __atomic_load_n(&answerer->keys, __ATOMIC_ACQUIRE);
    size_t size = answerer->updater->deliver(answerer->updater, keys, &later, packet,
                                             service->out + LENGTH_SIZE);
    if (size == 0) {
        connection->waiting++;
    }
    return size;
}

/* Answers a message into service->out, after the length. */
static struct hm_dns_answer_result
answer_message(struct service *service, struct connection *connection, struct hm_bytes message)
{
    struct hm_dns_answerer *answerer = &service->tcp->answerer;
    const struct hm_dns_filters *filters = hm_dns_filters_of(answerer);
    uint8_t *out = service->out + LENGTH_SIZE;
    struct hm_dns_client client = {
        .addr = connection->client, .time_ms = hm_dns_time_ms(), .tcp = true};
    hm_dns_count(&answerer->counters.over_tcp);
    answerer->hides_private_names =
        connection->is_public_client && hm_dns_restricts_private_names(answerer, filters);
    struct hm_dns_answer_result answered =
        filters ? hm_dns_answer_filtered(answerer, filters, &client, message, out)
                : hm_dns_answer(answerer, message, true, out);
    if (answered.outcome == HM_DNS_NEEDS_CLIENT) {
        answered.size = hm_dns_answer_peer(answerer, &client, message, out);
    } else if (answered.outcome == HM_DNS_UPDATE) {
        answered.size = submit_update(service, connection, message);
    }
    connection->stream = answerer->stream;
    answerer->stream = NULL;
    return answered;
}

/* Sends the next message of a multi-message response. Returns false if the connection must be
 * closed. */
static bool send_next(struct service *service, struct connection *connection, hm_ms now)
{
    size_t size = connection->stream->next(connection->stream, service->out + LENGTH_SIZE);
    hm_dns_put16(service->out, (uint16_t)size);
    mark_active(service, connection, now);
    return size > 0 && send_answer(service, connection, LENGTH_SIZE + size);
}

/* Enlarges the buffer for an oversized message at `at`. Returns false unless the message may be
 * a DNS UPDATE. An incomplete message moves to the front before the next read, so the buffer never
 * needs more space than one message. */
static bool make_room(const struct service *service, struct connection *connection, size_t at,
                      size_t size)
{
    size_t opcode_at = at + LENGTH_SIZE + OPCODE_AT;
    if (!service->tcp->answerer.updater ||
        (opcode_at < connection->in_size &&
         connection->in[opcode_at] >> 3 != HM_DNS_OPCODE_UPDATE)) {
        return false;
    }
    if (opcode_at < connection->in_size && connection->in_capacity < LENGTH_SIZE + size) {
        connection->in_capacity = LENGTH_SIZE + size;
        connection->in = hm_resize(connection->in, connection->in_capacity, 1);
    }
    return true;
}

/* Answers all complete queries in the buffer. Returns false if the connection must be closed. */
static bool answer_buffered(struct service *service, struct connection *connection, hm_ms now)
{
    size_t at = 0;
    while (!is_answering(connection) && connection->in_size - at >= LENGTH_SIZE) {
        size_t size = hm_dns_get16(connection->in + at);
        if (size > QUERY_MAX && !make_room(service, connection, at, size)) {
            return false;
        }
        if (connection->in_size - at < LENGTH_SIZE + size) {
            break;
        }
        struct hm_bytes query = {connection->in + at + LENGTH_SIZE, size};
        struct hm_dns_answer_result answered = answer_message(service, connection, query);
        bool later = answered.outcome == HM_DNS_UPDATE && answered.size == 0;
        hm_dns_put16(service->out, (uint16_t)answered.size);
        if (!later && (answered.size == 0 ||
                       !send_answer(service, connection, LENGTH_SIZE + answered.size))) {
            return false;
        }
        mark_active(service, connection, now);
        at += LENGTH_SIZE + size;
    }
    if (connection->stream) {
        watch_source(service, &connection->source, EPOLL_CTL_MOD, EPOLLOUT);
    }
    memmove(connection->in, connection->in + at, connection->in_size - at);
    connection->in_size -= at;
    return true;
}

static bool read_more(struct service *service, struct connection *connection, hm_ms now)
{
    ssize_t received = recv(connection->source.fd, connection->in + connection->in_size,
                            connection->in_capacity - connection->in_size, 0);
    if (received <= 0) {
        return received < 0 && (errno == EAGAIN || errno == EINTR);
    }
    connection->in_size += (size_t)received;
    return answer_buffered(service, connection, now);
}

static bool send_rest(struct connection *connection)
{
    ssize_t sent = send(connection->source.fd, connection->rest + connection->rest_sent,
                        connection->rest_size - connection->rest_sent, MSG_NOSIGNAL);
    if (sent < 0) {
        return errno == EAGAIN || errno == EINTR;
    }
    connection->rest_sent += (size_t)sent;
    if (connection->rest_sent == connection->rest_size) {
        hm_free(connection->rest);
        connection->rest = NULL;
    }
    return true;
}

/* Sends at most one more message, so that other connections get their turn. */
static bool write_more(struct service *service, struct connection *connection, hm_ms now)
{
    if (connection->rest && !send_rest(connection)) {
        return false;
    }
    if (!connection->rest && connection->stream && !connection->stream->done &&
        !send_next(service, connection, now)) {
        return false;
    }
    if (connection->rest || (connection->stream && !connection->stream->done)) {
        return true;
    }
    end_stream(connection, true);
    watch_source(service, &connection->source, EPOLL_CTL_MOD, EPOLLIN);
    return answer_buffered(service, connection, now);
}

/* Sends a delayed answer, after data that is still waiting to be sent. */
static bool send_late(struct service *service, struct connection *connection,
                      const struct hm_buf *message)
{
    connection->waiting--;
    if (!connection->rest) {
        memcpy(service->out, message->data, message->size);
        return send_answer(service, connection, message->size);
    }
    connection->rest = hm_resize(connection->rest, connection->rest_size + message->size, 1);
    memcpy(connection->rest + connection->rest_size, message->data, message->size);
    connection->rest_size += message->size;
    return true;
}

static void send_all_late(struct service *service)
{
    struct hm_dns_tcp *tcp = service->tcp;
    uint64_t posted;
    (void)!read(tcp->delayed_fd, &posted, sizeof posted);
    pthread_mutex_lock(&tcp->delayed_lock);
    struct hm_dns_tcp_delayed_answer *late = tcp->delayed_answers;
    size_t count = tcp->delayed_count;
    tcp->delayed_answers = NULL;
    tcp->delayed_count = 0;
    pthread_mutex_unlock(&tcp->delayed_lock);
    for (size_t i = 0; i < count; i++) {
        struct connection *connection = &service->connections[late[i].slot];
        if (connection->source.fd >= 0 && connection->number == late[i].connection &&
            !send_late(service, connection, &late[i].message)) {
            close_connection(service, connection);
        }
        hm_buf_fini(&late[i].message);
    }
    hm_free(late);
}

void hm_dns_tcp_send(struct hm_dns_tcp *tcp, const struct hm_dns_return_path *to,
                     struct hm_bytes message)
{
    uint8_t length[LENGTH_SIZE];
    uint64_t one = 1;
    hm_dns_put16(length, (uint16_t)message.size);
    pthread_mutex_lock(&tcp->delayed_lock);
    struct hm_dns_tcp_delayed_answer *late = &HM_APPEND(tcp->delayed_answers, tcp->delayed_count);
    *late = (struct hm_dns_tcp_delayed_answer){.slot = to->slot, .connection = to->connection};
    hm_buf_append(&late->message, length, sizeof length);
    hm_buf_append(&late->message, message.data, message.size);
    pthread_mutex_unlock(&tcp->delayed_lock);
    (void)!write(tcp->delayed_fd, &one, sizeof one);
}

void hm_dns_tcp_drop_delayed(struct hm_dns_tcp *tcp)
{
    while (tcp->delayed_count) {
        hm_buf_fini(&tcp->delayed_answers[--tcp->delayed_count].message);
    }
    hm_free(tcp->delayed_answers);
    tcp->delayed_answers = NULL;
}

/* Finds a free slot; if there is none, closes the connection that was idle longest. */
static struct connection *free_slot(struct service *service)
{
    struct connection *oldest = NULL;
    HM_EACH(service->connections, service->tcp->connections_max, connection) {
        if (connection->source.fd < 0) {
            return connection;
        }
        if (!oldest || connection->turn < oldest->turn) {
            oldest = connection;
        }
    }
    close_connection(service, oldest);
    return oldest;
}

static void watch_listeners(struct service *service, uint32_t events)
{
    for (size_t i = 0; i < service->tcp->fd_count; i++) {
        watch_source(service, &service->listeners[i], EPOLL_CTL_MOD, events);
    }
}

static bool is_public_client(int fd, const struct hm_addr *client)
{
    if (hm_networks_is_private(client)) {
        return false;
    }
    struct sockaddr_storage name;
    socklen_t size = sizeof name;
    if (client->family != 6 || getsockname(fd, (struct sockaddr *)&name, &size) != 0) {
        return true;
    }
    struct hm_addr local = hm_socket_addr(&name);
    return !hm_networks_is_neighbor(client, &local);
}

static void add_connection(struct service *service, int fd, struct hm_addr client, hm_ms now)
{
    struct connection *connection = free_slot(service);
    connection->source.fd = fd;
    connection->client = client;
    connection->is_public_client = is_public_client(fd, &client);
    mark_active(service, connection, now);
    connection->number = ++service->tcp->accepted;
    connection->waiting = 0;
    connection->in = hm_alloc(IN_SIZE, 1);
    connection->in_capacity = IN_SIZE;
    connection->in_size = 0;
    service->open_count++;
    watch_source(service, &connection->source, EPOLL_CTL_ADD, EPOLLIN);
}

static void accept_one(struct service *service, int listener, hm_ms now)
{
    struct sockaddr_storage from;
    socklen_t from_size = sizeof from;
    int fd = accept4(listener, (struct sockaddr *)&from, &from_size, SOCK_NONBLOCK | SOCK_CLOEXEC);
    if (fd < 0) {
        if (errno == EMFILE || errno == ENFILE || errno == ENOBUFS || errno == ENOMEM) {
            service->paused_until = now + PAUSE_MS;
            watch_listeners(service, 0);
        }
        return;
    }
    add_connection(service, fd, hm_socket_addr(&from), now);
}

static void serve_connection(struct service *service, struct connection *connection, hm_ms now)
{
    /* An earlier event may have closed the connection, and its slot may be in use again; then there
     * is nothing to read. */
    if (connection->source.fd >= 0) {
        bool alive = is_answering(connection) ? write_more(service, connection, now)
                                              : read_more(service, connection, now);
        if (!alive) {
            close_connection(service, connection);
        }
    }
}

static hm_ms sweep_interval(const struct service *service)
{
    return hm_min(service->tcp->idle_ms, SWEEP_MAX_MS);
}

static void close_idle_connections(struct service *service, hm_ms now)
{
    if (now < service->sweep_at) {
        return;
    }
    service->sweep_at = now + sweep_interval(service);
    for (unsigned i = 0; i < service->tcp->connections_max && service->open_count > 0; i++) {
        struct connection *connection = &service->connections[i];
        if (connection->source.fd >= 0 && connection->waiting == 0 &&
            now - connection->active_at >= service->tcp->idle_ms) {
            close_connection(service, connection);
        }
    }
    if (service->paused_until && now >= service->paused_until) {
        service->paused_until = 0;
        watch_listeners(service, EPOLLIN);
    }
}

/* Waits for events. The thread is offline meanwhile, so that the writer does not wait for it.
 * Returns the number of events. */
static int wait_events(struct service *service, struct epoll_event *events)
{
    bool waiting = service->open_count > 0 || service->paused_until;
    int timeout = !waiting ? -1 : (int)sweep_interval(service);
    urcu_qsbr_thread_offline();
    int count = epoll_wait(service->epoll_fd, events, EVENTS, timeout);
    urcu_qsbr_thread_online();
    return count;
}

static struct service *service_new(struct hm_dns_tcp *tcp)
{
    struct service *service = hm_alloc(1, sizeof *service);
    service->tcp = tcp;
    service->epoll_fd = epoll_create1(EPOLL_CLOEXEC);
    HM_ASSERT(service->epoll_fd >= 0);
    service->stop = (struct source){SOURCE_STOP, tcp->stop_fd};
    watch_source(service, &service->stop, EPOLL_CTL_ADD, EPOLLIN);
    service->delayed_source = (struct source){SOURCE_DELAYED, tcp->delayed_fd};
    if (tcp->delayed_fd >= 0) {
        watch_source(service, &service->delayed_source, EPOLL_CTL_ADD, EPOLLIN);
    }
    service->listeners = hm_alloc(tcp->fd_count, sizeof *service->listeners);
    for (size_t i = 0; i < tcp->fd_count; i++) {
        service->listeners[i] = (struct source){SOURCE_LISTENER, tcp->fds[i]};
        watch_source(service, &service->listeners[i], EPOLL_CTL_ADD, EPOLLIN);
    }
    service->connections = hm_alloc(tcp->connections_max, sizeof *service->connections);
    for (unsigned i = 0; i < tcp->connections_max; i++) {
        service->connections[i].source = (struct source){SOURCE_CONNECTION, -1};
    }
    return service;
}

static void service_free(struct service *service)
{
    for (unsigned i = 0; i < service->tcp->connections_max; i++) {
        if (service->connections[i].source.fd >= 0) {
            close_connection(service, &service->connections[i]);
        }
    }
    (void)close(service->epoll_fd);
    hm_free(service->connections);
    hm_free(service->listeners);
    hm_free(service);
}

void *hm_dns_tcp_run(void *argument)
{
    struct service *service = service_new(argument);
    urcu_qsbr_register_thread();
    for (bool stopping = false; !stopping;) {
        struct epoll_event events[EVENTS];
        int count = wait_events(service, events);
        hm_ms now = hm_now_ms();
        for (int i = 0; i < count; i++) {
            struct source *source = events[i].data.ptr;
            if (source->kind == SOURCE_STOP) {
                stopping = true;
            } else if (source->kind == SOURCE_DELAYED) {
                send_all_late(service);
            } else if (source->kind == SOURCE_LISTENER) {
                accept_one(service, source->fd, now);
            } else {
                serve_connection(service, (struct connection *)(void *)source, now);
            }
        }
        close_idle_connections(service, now);
    }
    urcu_qsbr_unregister_thread();
    service_free(service);
    return NULL;
}
