/* The server of the control socket, in the node. */
#include "core/io/control_socket/control_socket.h"

#include "core/base/hash_index.h"
#include "core/io/os/loop_handles.h"

#include <errno.h>
#include <sys/socket.h>
#include <unistd.h>

#define QUEUE_BYTES_MAX         (HM_WIRE_MESSAGE_BYTES_MAX * 2)
#define CONTROL_CONNECTIONS_MAX 512
#define READ_BYTES              (16u << 10)
#define KEEP_BYTES              (16u << 10) /* buffers larger than this are freed when empty */
/* Connections with more buffered bytes than this are subject to HM_CONTROL_BYTES_MAX. */
#define LARGE_BYTES     (64u << 10)
#define ACCEPT_PAUSE_MS 100

struct connection {
    struct hm_control_server *control;
    uint64_t number;
    struct hm_control_peer peer;
    int fd;
    struct hm_watch *watch;
    struct hm_buf in;
    struct hm_buf out;
    size_t out_at;         /* offset of the first output byte not yet written */
    bool dirty;            /* has output for the next flush */
    bool is_write_blocked; /* the socket's buffer is full */
    bool is_shut_down;     /* the socket is shut down; the loop closes it on end of file */
};

struct hm_control_server {
    uv_loop_t *loop;
    struct hm_control_events events;
    int fd;
    struct hm_watch *watch;
    struct hm_timer *accept_timer; /* ends a pause after the process ran out of descriptors */
    struct connection *connections[CONTROL_CONNECTIONS_MAX];
    size_t count;
    size_t dirty; /* number of dirty connections */
    struct hm_index by_number;
    uint64_t last_number;
};

/* Returns the index of a connection, or HM_INDEX_END. */
static uint32_t find_connection(const struct hm_control_server *control, uint64_t number)
{
    return HM_INDEX_FIND(&control->by_number, number, index,
                         control->connections[index]->number == number);
}

static void drop_connection(struct connection *connection)
{
    struct hm_control_server *control = connection->control;
    uint32_t index = find_connection(control, connection->number);
    HM_ASSERT(index != HM_INDEX_END);
    uint32_t last = (uint32_t)--control->count;
    hm_index_remove(&control->by_number, connection->number, index);
    control->connections[index] = control->connections[last];
    hm_index_move(&control->by_number, control->connections[index]->number, last, index);
    control->dirty -= connection->dirty;
    HM_ASSERT(control->dirty <= control->count);
    if (control->count == CONTROL_CONNECTIONS_MAX - 1 && control->watch != NULL) {
        hm_watch_set(control->watch, HM_WATCH_READ);
    }
    hm_watch_close(connection->watch);
    close(connection->fd);
    hm_buf_fini(&connection->in);
    hm_buf_fini(&connection->out);
    hm_free(connection);
}

/* Shuts a connection down without a callback. The loop then sees its end, and calls `closed`. */
static void shut_down(struct connection *connection)
{
    connection->is_shut_down = true;
    hm_buf_fini(&connection->out);
    connection->out_at = 0;
    shutdown(connection->fd, SHUT_RDWR);
    hm_watch_set(connection->watch, HM_WATCH_READ);
}

/* True if a connection that has `own` bytes buffered must be closed, because all connections
 * together exceed the limit. */
static bool is_too_much(const struct hm_control_server *control, size_t own)
{
    return own > LARGE_BYTES && HM_SUM(control->connections, control->count, one,
                                       (*one)->in.size + (*one)->out.size) > HM_CONTROL_BYTES_MAX;
}

static void set_waits(struct connection *connection, bool waits)
{
    if (connection->is_write_blocked != waits) {
        connection->is_write_blocked = waits;
        hm_watch_set(connection->watch, HM_WATCH_READ | (waits ? HM_WATCH_WRITE : 0));
    }
}

static void write_out(struct connection *connection)
{
    struct hm_buf *out = &connection->out;
    while (connection->out_at < out->size) {
        ssize_t done = send(connection->fd, out->data + connection->out_at,
                            out->size - connection->out_at, MSG_NOSIGNAL | MSG_DONTWAIT);
        if (done < 0 && errno == EINTR) {
            continue;
        }
        if (done < 0 && errno == EAGAIN) {
            set_waits(connection, true);
            return;
        }
        if (done < 0) {
            shut_down(connection);
            return;
        }
        connection->out_at += (size_t)done;
    }
    set_waits(connection, false);
    connection->out_at = 0;
    hm_buf_reuse(out, KEEP_BYTES);
}

void hm_control_flush(struct hm_control_server *control)
{
    for (size_t i = 0; i < control->count && control->dirty > 0; i++) {
        struct connection *connection = control->connections[i];
        if (connection->dirty) {
            connection->dirty = false;
            control->dirty--;
            if (!connection->is_write_blocked && !connection->is_shut_down) {
                write_out(connection);
            }
        }
    }
    HM_ASSERT(control->dirty == 0);
}

/* Delivers all complete messages. Returns false after a framing error. */
static bool deliver_messages(struct connection *connection)
{
    struct hm_control_server *control = connection->control;
    struct hm_reader in = hm_reader_of(hm_buf_view(&connection->in));
    size_t done = 0;
    while (hm_reader_left(&in) >= sizeof(uint32_t) && !connection->is_shut_down) {
        uint32_t size = hm_get_u32(&in);
        if (size == 0 || size > HM_CONTROL_REQUEST_BYTES_MAX) {
            if (control->events.malformed) {
                ++*control->events.malformed;
            }
            return false;
        }
        if (size > hm_reader_left(&in)) {
            break;
        }
        control->events.message(control->events.context, connection->number, &connection->peer,
                                hm_get_bytes(&in, size));
        done += sizeof size + size;
    }
    HM_REMOVE(connection->in.data, connection->in.size, 0, done);
    if (connection->in.size == 0) {
        hm_buf_fini(&connection->in);
    }
    return true;
}

static void on_ready(void *user, int events)
{
    struct connection *connection = user;
    struct hm_control_server *control = connection->control;
    if ((events & HM_WATCH_WRITE) && !connection->is_shut_down) {
        write_out(connection);
    }
    if (!(events & HM_WATCH_READ)) {
        return;
    }
    size_t before = connection->in.size;
    uint8_t *into = hm_buf_extend(&connection->in, READ_BYTES);
    ssize_t got = recv(connection->fd, into, READ_BYTES, MSG_DONTWAIT);
    int why = errno;
    connection->in.size = before + (got > 0 ? (size_t)got : 0);
    bool alive = got > 0 || (got < 0 && (why == EAGAIN || why == EINTR));
    if (got > 0 && !connection->is_shut_down) {
        alive = deliver_messages(connection) && !is_too_much(control, connection->in.size);
    }
    if (!alive) {
        uint64_t number = connection->number;
        drop_connection(connection);
        control->events.closed(control->events.context, number);
    }
}

static void on_accept(void *user, int)
{
    struct hm_control_server *control = user;
    struct ucred credentials = {0};
    socklen_t size = sizeof credentials;
    int fd = accept4(control->fd, NULL, NULL, SOCK_NONBLOCK | SOCK_CLOEXEC);
    if (fd < 0) {
        if (errno == EMFILE || errno == ENFILE || errno == ENOMEM || errno == ENOBUFS) {
            hm_watch_set(control->watch, 0);
            hm_timer_set(control->accept_timer, ACCEPT_PAUSE_MS);
        }
        return;
    }
    if (getsockopt(fd, SOL_SOCKET, SO_PEERCRED, &credentials, &size) != 0) {
        close(fd);
        return;
    }
    struct connection *connection = hm_alloc(1, sizeof *connection);
    connection->control = control;
    connection->number = ++control->last_number;
    connection->peer = (struct hm_control_peer){credentials.pid, credentials.uid, credentials.gid};
    connection->fd = fd;
    connection->watch = hm_watch_open(control->loop, fd, HM_WATCH_READ, on_ready, connection);
    hm_index_add(&control->by_number, connection->number, (uint32_t)control->count);
    control->connections[control->count++] = connection;
    if (control->count == CONTROL_CONNECTIONS_MAX) {
        hm_watch_set(control->watch, 0); /* further clients wait in the backlog */
    }
}

static void on_again(void *user)
{
    struct hm_control_server *control = user;
    if (control->count < CONTROL_CONNECTIONS_MAX) {
        hm_watch_set(control->watch, HM_WATCH_READ);
    }
}

void hm_control_reply(struct hm_control_server *control, uint64_t number, struct hm_bytes message)
{
    uint32_t index = find_connection(control, number);
    struct connection *connection = index == HM_INDEX_END ? NULL : control->connections[index];
    if (connection == NULL || connection->is_shut_down) {
        return;
    }
    size_t waiting = connection->out.size - connection->out_at + message.size;
    if (waiting > QUEUE_BYTES_MAX || is_too_much(control, waiting)) {
        shut_down(connection);
        return;
    }
    hm_put_u32(&connection->out, (uint32_t)message.size);
    hm_buf_append(&connection->out, message.data, message.size);
    control->dirty += !connection->dirty;
    connection->dirty = true;
}

struct hm_control_server *hm_control_adopt(uv_loop_t *loop, int fd,
                                           const struct hm_control_events *events)
{
    struct hm_control_server *control = hm_alloc(1, sizeof *control);
    /* Listen again, so that clients see this process as their peer (SO_PEERCRED in unix(7)). The
     * process that listened before may have ended, such as the first process of an nginx that goes
     * into the background. */
    (void)!listen(fd, SOMAXCONN);
    control->loop = loop;
    control->events = *events;
    control->fd = fd;
    control->watch = hm_watch_open(loop, fd, HM_WATCH_READ, on_accept, control);
    control->accept_timer = hm_timer_open(loop, on_again, control);
    return control;
}

void hm_control_free(struct hm_control_server *control)
{
    if (control == NULL) {
        return;
    }
    hm_control_flush(control);
    hm_timer_close(control->accept_timer);
    hm_watch_close(control->watch);
    control->watch = NULL;
    while (control->count > 0) {
        drop_connection(control->connections[control->count - 1]);
    }
    hm_index_fini(&control->by_number);
    close(control->fd);
    hm_free(control);
}
