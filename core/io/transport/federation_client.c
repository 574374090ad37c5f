/* The federation client, which sends role requests to other clusters. Each request uses a
 * separate connection, sealed with the federation key: the two preambles, an empty frame that
 * proves possession of the key, the request, and the response. */
#include "core/io/transport/transport_internal.h"

#include <errno.h>
#include <sodium.h>
#include <unistd.h>

#define REQUEST_MS 15000u
#define READ_BYTES (64u << 10)

struct hm_cluster_request {
    struct hm_transport *transport;
    struct hm_cluster_request *next;
    uint64_t call;
    int fd;
    struct hm_watch *watch;
    struct hm_timer *timer;
    enum hm_status status; /* reported when the timer fires */
    bool greeted;
    uint8_t own_preamble[HM_PREAMBLE_BYTES];
    struct hm_stream_seal seal; /* decrypts the response */
    struct hm_buf question;
    struct hm_buf input;
};

static void free_request(struct hm_cluster_request *request)
{
    struct hm_cluster_request **link = &request->transport->cluster_requests;
    while (*link != request) {
        link = &(*link)->next;
    }
    *link = request->next;
    hm_watch_close(request->watch);
    hm_timer_close(request->timer);
    hm_close(request->fd);
    hm_stream_seal_fini(&request->seal);
    hm_buf_fini(&request->question);
    hm_buf_fini(&request->input);
    hm_free(request);
}

static void end_request(struct hm_cluster_request *request, enum hm_status status,
                        struct hm_bytes answer)
{
    const struct hm_transport_events *events = &request->transport->events;
    events->cluster_answered(events->context, request->call, status, answer);
    free_request(request);
}

static void on_due(void *user)
{
    struct hm_cluster_request *request = user;
    end_request(request, request->status, (struct hm_bytes){0});
}

void hm_cluster_grow_send_buffer(int fd)
{
    const int bytes = 256 << 10;
    setsockopt(fd, SOL_SOCKET, SO_SNDBUF, &bytes, sizeof bytes);
}

void hm_cluster_seal(struct hm_stream_seal *seal, struct hm_bytes payload, struct hm_buf *out)
{
    HM_LOCAL(hm_buf, plain);
    hm_put_u64(&plain, 0); /* no cluster ID: the peer is in another cluster */
    hm_buf_append(&plain, payload.data, payload.size);
    hm_stream_seal(seal, hm_buf_view(&plain), out);
}

/* Verifies the peer's preamble, and sends the proof frame and the request. */
static bool send_request(struct hm_cluster_request *request)
{
    const struct hm_key *key = &request->transport->federation;
    struct hm_stream_seal seal;
    HM_LOCAL(hm_buf, frames);
    uint64_t cluster;
    if (hm_preamble_read(key, request->input.data, &cluster) != HM_OK) {
        return false;
    }
    hm_stream_seal_init(&seal, key, request->own_preamble, request->input.data,
                        HM_STREAM_FROM_CONNECTOR);
    hm_stream_seal_init(&request->seal, key, request->own_preamble, request->input.data,
                        HM_STREAM_FROM_ACCEPTOR);
    hm_cluster_seal(&seal, (struct hm_bytes){0}, &frames);
    hm_cluster_seal(&seal, hm_buf_view(&request->question), &frames);
    bool ok = send(request->fd, frames.data, frames.size, MSG_NOSIGNAL) == (ssize_t)frames.size;
    hm_stream_seal_fini(&seal);
    hm_buf_clear(&request->input);
    request->greeted = true;
    return ok;
}

static void handle_reply(struct hm_cluster_request *request, struct hm_bytes frame)
{
    HM_LOCAL(hm_buf, plain);
    enum hm_status status = hm_stream_open(&request->seal, frame, &plain);
    struct hm_reader in = hm_reader_of(hm_buf_view(&plain));
    (void)hm_get_u64(&in);
    end_request(request, status, hm_get_bytes(&in, hm_reader_left(&in)));
}

static void on_ready(void *user, int events)
{
    struct hm_cluster_request *request = user;
    size_t before = request->input.size;
    size_t wanted = HM_PREAMBLE_BYTES;
    if (events & HM_WATCH_WRITE) { /* the connection attempt has completed */
        hm_watch_set(request->watch, HM_WATCH_READ);
        if (send(request->fd, request->own_preamble, sizeof request->own_preamble, MSG_NOSIGNAL) !=
            (ssize_t)sizeof request->own_preamble) {
            end_request(request, HM_UNREACHABLE, (struct hm_bytes){0});
        }
        return;
    }
    uint8_t *into = hm_buf_extend(&request->input, READ_BYTES);
    ssize_t got = recv(request->fd, into, READ_BYTES, 0);
    request->input.size = before + (got > 0 ? (size_t)got : 0);
    if (got < 0 && (errno == EAGAIN || errno == EINTR)) {
        return;
    }
    if (got <= 0 || (request->greeted &&
                     (hm_stream_frame_bytes(hm_buf_view(&request->input), &wanted) != HM_OK ||
                      wanted > HM_CLUSTER_FRAME_BYTES_MAX))) {
        /* A peer with a different key closes the connection without sending a preamble. */
        end_request(request, request->greeted ? HM_IO : HM_UNSEALED, (struct hm_bytes){0});
    } else if (wanted == 0 || request->input.size < wanted) {
        return;
    } else if (request->greeted) {
        handle_reply(request, (struct hm_bytes){request->input.data, wanted});
    } else if (!send_request(request)) {
        end_request(request, HM_UNSEALED, (struct hm_bytes){0});
    }
}

void hm_transport_request(struct hm_transport *transport, const struct hm_addr *to, uint64_t call,
                          struct hm_bytes question)
{
    struct hm_cluster_request *request = hm_alloc(1, sizeof *request);
    uint8_t random[HM_PREAMBLE_RANDOM_BYTES];
    *request = (struct hm_cluster_request){.transport = transport,
                                           .next = transport->cluster_requests,
                                           .call = call,
                                           .status = HM_TIMEOUT};
    transport->cluster_requests = request;
    hm_buf_append(&request->question, question.data, question.size);
    randombytes_buf(random, sizeof random);
    hm_preamble_make(&transport->federation, 0, random, request->own_preamble);
    request->timer = hm_timer_open(transport->loop, on_due, request);
    int error = hm_out_connect(transport, to, &request->fd);
    if (error && error != EINPROGRESS) {
        /* Use 1 ms, not 0: a module that retries immediately would otherwise starve the loop. */
        request->status = HM_UNREACHABLE;
        hm_timer_set(request->timer, 1);
        return;
    }
    hm_cluster_grow_send_buffer(request->fd);
    hm_timer_set(request->timer, REQUEST_MS);
    request->watch = hm_watch_open(transport->loop, request->fd, HM_WATCH_WRITE, on_ready, request);
}

void hm_cluster_requests_fini(struct hm_transport *transport)
{
    while (transport->cluster_requests) {
        free_request(transport->cluster_requests);
    }
}
