#include "modules/dns/dnstap/frame_stream.h"

#include "core/base/memory.h"
#include "dns_processor/wire/packet.h"

#include <hivemind/base.h>
#include <hivemind/system.h>

#include <errno.h>
#include <poll.h>
#include <pthread.h>
#include <string.h>
#include <sys/eventfd.h>
#include <sys/socket.h>
#include <sys/un.h>
#include <unistd.h>

#define FRAME_MAX (80u << 10) /* maximum size of a frame; smaller than a ring buffer */
#define RING      (1u << 20)  /* size of a ring buffer, a power of two */
#define BATCH     (256u << 10)
#define LENGTH    4u
/* Polling interval while the buffers are empty. Writers do not wake the thread, because that
 * would cost them a system call. */
#define PAUSE_MS      20
#define RETRY_MS      1000
#define EXTRA_WAIT_MS 10000 /* time without progress after which the stream connects again */
#define LAST_MS       200

_Static_assert(FRAME_MAX + LENGTH <= BATCH && BATCH <= RING, "any frame fits");

/* Control frames consist of a zero, then a length, the type, and fields. */
#define CONTROL_MAX  512u
#define CONTENT_TYPE 1u
enum control { CONTROL_ACCEPT = 1, CONTROL_START, CONTROL_STOP, CONTROL_READY, CONTROL_FINISH };

/* A ring buffer of frames, each with its length in front. One thread writes, and the stream's
 * thread reads: written - read <= RING. */
struct ring {
    uint32_t written;
    uint32_t lost;
    uint32_t read;
    uint8_t bytes[RING];
};

struct hm_frame_stream {
    struct hm_frame_receiver to;
    struct sockaddr_storage address;
    socklen_t address_size;
    unsigned writers;
    struct ring **rings;
    pthread_t thread;
    bool started;
    int stop_fd;
    int error;
    uint64_t lost; /* frames lost with broken connections */
    /* ---- only for the stream's thread ---- */
    hm_ms ends_at; /* shutdown deadline for flushing; 0 while running */
    unsigned next; /* index of the ring buffer to read first */
    uint32_t batch_frames;
    size_t batch_size;
    uint8_t batch[BATCH];
};

/* ---- rings ---- */

static void copy_in(struct ring *ring, uint32_t at, struct hm_bytes bytes)
{
    size_t first = hm_min(bytes.size, RING - at % RING);
    memcpy(ring->bytes + at % RING, bytes.data, first);
    memcpy(ring->bytes, bytes.data + first, bytes.size - first);
}

static void copy_out(const struct ring *ring, uint32_t at, uint8_t *out, size_t size)
{
    size_t first = hm_min(size, RING - at % RING);
    memcpy(out, ring->bytes + at % RING, first);
    memcpy(out + first, ring->bytes, size - first);
}

void hm_frame_stream_put(struct hm_frame_stream *stream, unsigned writer, struct hm_bytes head,
                         struct hm_bytes body)
{
    struct ring *ring = stream->rings[writer];
    size_t size = head.size + body.size;
    uint32_t at = ring->written;
    uint8_t length[LENGTH];
    HM_ASSERT(size <= FRAME_MAX);
    if (RING - (at - __atomic_load_n(&ring->read, __ATOMIC_ACQUIRE)) < LENGTH + size) {
        __atomic_store_n(&ring->lost, ring->lost + 1, __ATOMIC_RELAXED);
        return;
    }
    hm_dns_put32(length, (uint32_t)size);
    copy_in(ring, at, (struct hm_bytes){length, LENGTH});
    copy_in(ring, at + LENGTH, head);
    copy_in(ring, at + LENGTH + (uint32_t)head.size, body);
    __atomic_store_n(&ring->written, at + LENGTH + (uint32_t)size, __ATOMIC_RELEASE);
}

/* Moves complete frames from the ring buffers to the batch, as many as fit. */
static void fill_batch(struct hm_frame_stream *stream)
{
    stream->batch_size = 0;
    stream->batch_frames = 0;
    for (unsigned i = 0; i < stream->writers; i++) {
        struct ring *ring = stream->rings[(stream->next + i) % stream->writers];
        uint32_t written = __atomic_load_n(&ring->written, __ATOMIC_ACQUIRE);
        uint32_t read = ring->read;
        while (read != written) {
            uint8_t length[LENGTH];
            copy_out(ring, read, length, LENGTH);
            size_t size = LENGTH + hm_dns_get32(length);
            if (size > BATCH - stream->batch_size) {
                break;
            }
            copy_out(ring, read, stream->batch + stream->batch_size, size);
            stream->batch_size += size;
            stream->batch_frames++;
            read += (uint32_t)size;
        }
        __atomic_store_n(&ring->read, read, __ATOMIC_RELEASE);
    }
    stream->next++;
}

/* ---- connection to the receiver; functions return 0 or an errno ---- */

/* Waits until `fd` is ready. Returns ETIMEDOUT after `ms` or at the shutdown deadline. */
static int wait_for(struct hm_frame_stream *stream, int fd, short events, hm_ms ms)
{
    hm_ms until = hm_now_ms() + ms;
    for (;;) {
        hm_ms now = hm_now_ms();
        if (stream->ends_at) {
            until = hm_min(until, stream->ends_at);
        }
        struct pollfd polled[] = {{fd, events, 0},
                                  {stream->ends_at ? -1 : stream->stop_fd, POLLIN, 0}};
        int ready = poll(polled, 2, until > now ? (int)(until - now) : 0);
        if (polled[1].revents) {
            stream->ends_at = hm_now_ms() + LAST_MS;
        }
        if (polled[0].revents) {
            return 0;
        }
        if (ready == 0 || fd < 0) {
            return ETIMEDOUT;
        }
    }
}

static int send_all(struct hm_frame_stream *stream, int fd, const uint8_t *data, size_t size)
{
    while (size > 0) {
        ssize_t sent = send(fd, data, size, MSG_NOSIGNAL);
        if (sent < 0 && errno != EAGAIN && errno != EINTR) {
            return errno;
        }
        int error = sent < 0 ? wait_for(stream, fd, POLLOUT, EXTRA_WAIT_MS) : 0;
        if (error) {
            return error;
        }
        data += sent > 0 ? sent : 0;
        size -= sent > 0 ? (size_t)sent : 0;
    }
    return 0;
}

static int receive_all(struct hm_frame_stream *stream, int fd, uint8_t *out, size_t size)
{
    while (size > 0) {
        int error = wait_for(stream, fd, POLLIN, EXTRA_WAIT_MS);
        if (error) {
            return error;
        }
        ssize_t got = recv(fd, out, size, 0);
        if (got > 0) {
            out += got;
            size -= (size_t)got;
        } else if (got == 0) {
            return ECONNRESET;
        } else if (errno != EAGAIN && errno != EINTR) {
            return errno;
        }
    }
    return 0;
}

static int send_control(struct hm_frame_stream *stream, int fd, enum control kind)
{
    uint8_t frame[20 + 64] = {0};
    size_t content = kind == CONTROL_STOP ? 0 : strlen(stream->to.content);
    size_t size = content ? 20 + content : 12;
    hm_dns_put32(frame + 4, (uint32_t)size - 8);
    hm_dns_put32(frame + 8, kind);
    if (content) {
        hm_dns_put32(frame + 12, CONTENT_TYPE);
        hm_dns_put32(frame + 16, (uint32_t)content);
        memcpy(frame + 20, stream->to.content, content);
    }
    return send_all(stream, fd, frame, size);
}

/* Receives a control frame. Returns EPROTO if its type or content type is unexpected. */
static int receive_control(struct hm_frame_stream *stream, int fd, enum control kind)
{
    uint8_t head[12];
    uint8_t fields[CONTROL_MAX];
    int error = receive_all(stream, fd, head, sizeof head);
    size_t size = error ? 0 : hm_dns_get32(head + 4);
    if (error || hm_dns_get32(head) != 0 || size < 4 || size > CONTROL_MAX ||
        hm_dns_get32(head + 8) != kind) {
        return error ? error : EPROTO;
    }
    size -= 4;
    error = receive_all(stream, fd, fields, size);
    const char *content = stream->to.content;
    return error || size == 0 || memmem(fields, size, content, strlen(content)) ? error : EPROTO;
}

static int connect_receiver(struct hm_frame_stream *stream, int fd)
{
    int error = 0;
    socklen_t size = sizeof error;
    if (connect(fd, (const struct sockaddr *)&stream->address, stream->address_size) != 0) {
        error = errno;
    }
    if (error == EINPROGRESS) {
        error = wait_for(stream, fd, POLLOUT, EXTRA_WAIT_MS);
        if (!error && getsockopt(fd, SOL_SOCKET, SO_ERROR, &error, &size) != 0) {
            error = errno;
        }
    }
    if (!error) {
        error = send_control(stream, fd, CONTROL_READY);
    }
    if (!error) {
        error = receive_control(stream, fd, CONTROL_ACCEPT);
    }
    return error ? error : send_control(stream, fd, CONTROL_START);
}

/* Sends frames until the connection breaks or the stream ends. */
static int send_frames(struct hm_frame_stream *stream, int fd)
{
    int error = 0;
    while (!error) {
        fill_batch(stream);
        if (stream->batch_size) {
            error = send_all(stream, fd, stream->batch, stream->batch_size);
        } else if (stream->ends_at) {
            error = send_control(stream, fd, CONTROL_STOP);
            return error ? error : receive_control(stream, fd, CONTROL_FINISH);
        } else if (wait_for(stream, fd, POLLIN, PAUSE_MS) == 0) {
            /* Receivers send nothing at this point, so the connection was closed. */
            return ECONNRESET;
        }
    }
    __atomic_store_n(&stream->lost, stream->lost + stream->batch_frames, __ATOMIC_RELAXED);
    return error;
}

static void *run_stream(void *argument)
{
    struct hm_frame_stream *stream = argument;
    while (!stream->ends_at) {
        int fd = socket(stream->address.ss_family, SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0);
        int error = fd < 0 ? errno : connect_receiver(stream, fd);
        __atomic_store_n(&stream->error, error, __ATOMIC_RELAXED);
        if (!error) {
            error = send_frames(stream, fd);
            __atomic_store_n(&stream->error, error, __ATOMIC_RELAXED);
        }
        hm_close(fd);
        if (!stream->ends_at) {
            (void)wait_for(stream, -1, 0, RETRY_MS);
        }
    }
    return NULL;
}

/* ---- start and end ---- */

struct hm_frame_stream *hm_frame_stream_new(const struct hm_frame_receiver *to, unsigned writers)
{
    struct hm_frame_stream *stream = hm_alloc(1, sizeof *stream);
    stream->to = *to;
    stream->stop_fd = -1;
    stream->error = EINPROGRESS;
    if (to->path) {
        struct sockaddr_un *name = (struct sockaddr_un *)&stream->address;
        size_t size = strlen(to->path);
        HM_ASSERT(size < sizeof name->sun_path);
        name->sun_family = AF_UNIX;
        memcpy(name->sun_path, to->path, size);
        stream->address_size = sizeof *name;
    } else {
        stream->address_size = hm_socket_address(&to->addr, 0, &stream->address);
    }
    stream->to.path = NULL;
    stream->writers = writers;
    stream->rings = hm_alloc(writers, sizeof *stream->rings);
    for (unsigned i = 0; i < writers; i++) {
        stream->rings[i] = hm_alloc(1, sizeof **stream->rings);
    }
    return stream;
}

bool hm_frame_stream_start(struct hm_frame_stream *stream)
{
    if (stream->stop_fd < 0) {
        stream->stop_fd = eventfd(0, EFD_CLOEXEC);
    }
    if (!stream->started && stream->stop_fd >= 0) {
        stream->started = hm_thread_start(&stream->thread, NULL, run_stream, stream) == 0;
    }
    return stream->started;
}

void hm_frame_stream_free(struct hm_frame_stream *stream)
{
    uint64_t one = 1;
    if (stream->started) {
        ssize_t written = write(stream->stop_fd, &one, sizeof one);
        HM_ASSERT(written == sizeof one);
        (void)pthread_join(stream->thread, NULL);
    }
    hm_close(stream->stop_fd);
    HM_FREE_ALL(stream->rings, stream->writers, ring, hm_free(*ring));
    hm_free(stream);
}

int hm_frame_stream_error(const struct hm_frame_stream *stream)
{
    return __atomic_load_n(&stream->error, __ATOMIC_RELAXED);
}

uint64_t hm_frame_stream_lost(const struct hm_frame_stream *stream)
{
    uint64_t lost = __atomic_load_n(&stream->lost, __ATOMIC_RELAXED);
    for (unsigned i = 0; i < stream->writers; i++) {
        lost += __atomic_load_n(&stream->rings[i]->lost, __ATOMIC_RELAXED);
    }
    return lost;
}
