/* The federation client, which sends role requests to other clusters. Each request uses a
 * separate connection, sealed with the federation key: the two preambles, an empty frame that
 * proves possession of the key, the request, and the response. */
#include "core/base/memory.h"
#include "core/io/transport_internal.h"

#include <errno.h>
#include <sodium.h>
#include <unistd.h>

#define ASK_MS     15000u
#define READ_BYTES (64u << 10)

struct hm_cluster_ask {
    struct hm_transport *transport;
    struct hm_cluster_ask *next;
    uint64_t call;
    int fd;
    struct hm_watch *watch;
    struct hm_timer *timer;
    enum hm_status status; /* reported when the timer fires */
    bool greeted;
    uint8_t ours[HM_PREAMBLE_BYTES];
    struct hm_stream_seal seal; /* opens the response */
    struct hm_buf question;
    struct hm_buf got;
};

static void free_ask(struct hm_cluster_ask *ask)
{
    struct hm_cluster_ask **place = &ask->transport->asks;
    while (*place != ask) {
        place = &(*place)->next;
    }
    *place = ask->next;
    hm_watch_close(ask->watch);
    hm_timer_close(ask->timer);
    hm_close(ask->fd);
    hm_stream_seal_fini(&ask->seal);
    hm_buf_fini(&ask->question);
    hm_buf_fini(&ask->got);
    hm_free(ask);
}

static void end_ask(struct hm_cluster_ask *ask, enum hm_status status, struct hm_bytes answer)
{
    const struct hm_transport_events *events = &ask->transport->events;
    events->cluster_answered(events->context, ask->call, status, answer);
    free_ask(ask);
}

static void on_due(void *user)
{
    struct hm_cluster_ask *ask = user;
    end_ask(ask, ask->status, (struct hm_bytes){0});
}

void hm_cluster_room(int fd)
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
static bool send_question(struct hm_cluster_ask *ask)
{
    const struct hm_key *key = &ask->transport->federation;
    struct hm_stream_seal seal;
    HM_LOCAL(hm_buf, frames);
    uint64_t cluster;
    if (hm_preamble_read(key, ask->got.data, &cluster) != HM_OK) {
        return false;
    }
    hm_stream_seal_init(&seal, key, ask->ours, ask->got.data, HM_STREAM_FROM_CONNECTOR);
    hm_stream_seal_init(&ask->seal, key, ask->ours, ask->got.data, HM_STREAM_FROM_ACCEPTOR);
    hm_cluster_seal(&seal, (struct hm_bytes){0}, &frames);
    hm_cluster_seal(&seal, hm_buf_view(&ask->question), &frames);
    bool good = send(ask->fd, frames.data, frames.size, MSG_NOSIGNAL) == (ssize_t)frames.size;
    hm_stream_seal_fini(&seal);
    hm_buf_clear(&ask->got);
    ask->greeted = true;
    return good;
}

static void take_answer(struct hm_cluster_ask *ask, struct hm_bytes frame)
{
    HM_LOCAL(hm_buf, plain);
    enum hm_status status = hm_stream_open(&ask->seal, frame, &plain);
    struct hm_reader in = hm_reader_of(hm_buf_view(&plain));
    (void)hm_get_u64(&in);
    end_ask(ask, status, hm_get_bytes(&in, hm_reader_left(&in)));
}

static void on_ready(void *user, int events)
{
    struct hm_cluster_ask *ask = user;
    size_t before = ask->got.size;
    size_t wanted = HM_PREAMBLE_BYTES;
    if (events & HM_WATCH_WRITE) { /* connected */
        hm_watch_set(ask->watch, HM_WATCH_READ);
        if (send(ask->fd, ask->ours, sizeof ask->ours, MSG_NOSIGNAL) != (ssize_t)sizeof ask->ours) {
            end_ask(ask, HM_UNREACHABLE, (struct hm_bytes){0});
        }
        return;
    }
    uint8_t *into = hm_buf_extend(&ask->got, READ_BYTES);
    ssize_t got = recv(ask->fd, into, READ_BYTES, 0);
    ask->got.size = before + (got > 0 ? (size_t)got : 0);
    if (got < 0 && (errno == EAGAIN || errno == EINTR)) {
        return;
    }
    if (got <= 0 ||
        (ask->greeted && (hm_stream_frame_bytes(hm_buf_view(&ask->got), &wanted) != HM_OK ||
                          wanted > HM_CLUSTER_FRAME_BYTES_MAX))) {
        /* A peer with a different key closes the connection without sending a preamble. */
        end_ask(ask, ask->greeted ? HM_IO : HM_UNSEALED, (struct hm_bytes){0});
    } else if (wanted == 0 || ask->got.size < wanted) {
        return;
    } else if (ask->greeted) {
        take_answer(ask, (struct hm_bytes){ask->got.data, wanted});
    } else if (!send_question(ask)) {
        end_ask(ask, HM_UNSEALED, (struct hm_bytes){0});
    }
}

void hm_transport_ask(struct hm_transport *transport, const struct hm_addr *to, uint64_t call,
                      struct hm_bytes question)
{
    struct hm_cluster_ask *ask = hm_alloc(1, sizeof *ask);
    uint8_t random[HM_PREAMBLE_RANDOM_BYTES];
    *ask = (struct hm_cluster_ask){
        .transport = transport, .next = transport->asks, .call = call, .status = HM_TIMEOUT};
    transport->asks = ask;
    hm_buf_append(&ask->question, question.data, question.size);
    randombytes_buf(random, sizeof random);
    hm_preamble_make(&transport->federation, 0, random, ask->ours);
    ask->timer = hm_timer_open(transport->loop, on_due, ask);
    int error = hm_out_connect(transport, to, &ask->fd);
    if (error && error != EINPROGRESS) {
        /* Use 1 ms, not 0: a module that retries immediately would otherwise starve the loop. */
        ask->status = HM_UNREACHABLE;
        hm_timer_set(ask->timer, 1);
        return;
    }
    hm_cluster_room(ask->fd);
    hm_timer_set(ask->timer, ASK_MS);
    ask->watch = hm_watch_open(transport->loop, ask->fd, HM_WATCH_WRITE, on_ready, ask);
}

void hm_cluster_asks_fini(struct hm_transport *transport)
{
    while (transport->asks) {
        free_ask(transport->asks);
    }
}
