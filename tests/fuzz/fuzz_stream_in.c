/* Fuzzes incoming streams. The input is a sequence of steps of several peers, which send arbitrary
 * bytes before, within and after a valid handshake. Without a key, a peer must get nothing
 * delivered, and must cost little memory. The source is included, so that the steps need no loop.
 */
#include "core/io/transport/stream_in.c"
#include "tests/fuzz/fuzzed_transport.h"
#include "tests/fuzz/memory_bound.h"
#include "tests/fuzz/step_input.h"
#include "tests/test_keys.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

#define PEERS                4
#define STEPS_MAX            128
#define INCOMPLETE_BYTES_MAX (48u << 10)
/* The bounds for all peers together. A buffer has room for one more read, and grows by doubling. */
#define KEYLESS_BYTES_MAX (16u << 10)
#define KEYED_BYTES_MAX   ((PEERS + 1) * 2 * (INCOMPLETE_BYTES_MAX + READ_BYTES))

enum step {
    SEND_BYTES,
    SEND_ZEROS,
    SEND_FRAME,
    GREET,
    GREET_SIGNED,
    GREET_FEDERATED,
    SERVE,
    DISCONNECT,
    STEP_KINDS
};

struct peer {
    int fd; /* -1 before the first step */
    uint8_t number;
    struct hm_stream_seal seal;
};

static const struct hm_key federation_key = {{3}};
static bool is_key_used;

static void receive_payload(void *, const struct hm_addr *, bool, uint64_t, enum hm_seal_form,
                            struct hm_bytes)
{
    HM_ASSERT(is_key_used);
}

static void receive_request(void *, uint64_t, struct hm_bytes)
{
    HM_ASSERT(is_key_used);
}

static bool knows_peer(void *, const struct hm_id *id, const struct hm_id *)
{
    return id->bytes[0] % 2 == 0;
}

/* Lets the transport read from each link once. A read can close any link. */
static void serve_links(struct hm_transport *transport)
{
    (void)hm_handshake_budget_end_turn(&transport->handshakes);
    transport->turn = (struct hm_in_turn){.number = transport->turn.number + 1};
    for (uint64_t number = 1; number <= transport->last_in; number++) {
        HM_EACH(transport->in, HM_IN_GROUPS, links) {
            struct hm_in_link *link = TAILQ_FIRST(&links->queue);
            while (link && link->number != number) {
                link = TAILQ_NEXT(link, in_group);
            }
            if (link) {
                on_readable(link, HM_WATCH_READ);
                break;
            }
        }
    }
}

static void connect_peer(struct hm_transport *transport, struct peer *peer)
{
    int ends[2];
    struct hm_addr from = {4, {127, 0, 0, peer->number % 3}, 1};
    HM_ASSERT(socketpair(AF_UNIX, SOCK_STREAM | SOCK_NONBLOCK, 0, ends) == 0);
    limit_unauthenticated_links(transport, &from);
    add_link(transport, ends[0], &from);
    peer->fd = ends[1];
}

static void send_bytes(const struct peer *peer, struct hm_bytes bytes)
{
    (void)send(peer->fd, bytes.data, bytes.size, MSG_NOSIGNAL);
}

static void send_frame(struct peer *peer, struct hm_bytes payload)
{
    HM_LOCAL(hm_buf, frame);
    hm_stream_seal(&peer->seal, payload, &frame);
    send_bytes(peer, hm_buf_view(&frame));
}

/* Sends the signed first frame. The input can corrupt one byte of the frame. */
static void send_hello(struct peer *peer, const uint8_t *preamble, const uint8_t *greeting,
                       struct hm_reader *in)
{
    uint8_t payload[HM_STREAM_CLUSTER_BYTES + HM_HELLO_BYTES] = {0};
    struct hm_handshake handshake = {.secret = {1}};
    struct hm_stream_seal next = peer->seal;
    struct hm_id self = peer_id(peer->number);
    struct hm_id acceptor;
    if (!hm_hello_make(&handshake, peer_key(peer->number), &self, preamble, greeting,
                       payload + HM_STREAM_CLUSTER_BYTES, &next, &acceptor)) {
        return;
    }
    size_t corrupt_at = hm_get_u8(in);
    if (corrupt_at < sizeof payload) {
        payload[corrupt_at] ^= 1;
    }
    send_frame(peer, (struct hm_bytes){payload, sizeof payload});
    peer->seal = next;
}

static void exchange_greetings(struct hm_transport *transport, struct peer *peer, enum step step,
                               struct hm_reader *in)
{
    const struct hm_key *key = step == GREET_FEDERATED ? &federation_key : &cluster_key;
    uint8_t preamble[HM_PREAMBLE_BYTES];
    uint8_t greeting[HM_SIGNED_GREETING_BYTES] = {0};
    struct hm_id acceptor;
    is_key_used = true;
    hm_preamble_make(key, 0, (uint8_t[HM_PREAMBLE_RANDOM_BYTES]){0}, preamble);
    if (step == GREET_SIGNED) {
        hm_preamble_mark(key, preamble);
    }
    send_bytes(peer, (struct hm_bytes){preamble, sizeof preamble});
    serve_links(transport);
    if (recv(peer->fd, greeting, sizeof greeting, 0) <= 0) {
        return;
    }
    if (step == GREET_FEDERATED) {
        hm_stream_seal_init(&peer->seal, key, preamble, greeting, HM_STREAM_FROM_CONNECTOR);
        return;
    }
    enum hm_status status = hm_greeting_read(key, preamble, greeting, &acceptor, &peer->seal);
    if (status == HM_OK && step == GREET_SIGNED) {
        send_hello(peer, preamble, greeting, in);
    }
}

static void run_step(struct hm_transport *transport, struct peer *peer, struct hm_reader *in)
{
    static const uint8_t zeros[UINT16_MAX];
    enum step step = hm_get_u8(in) % STEP_KINDS;
    if (peer->fd < 0) {
        connect_peer(transport, peer);
    }
    switch (step) {
    case SEND_BYTES:
        send_bytes(peer, hm_get_bytes(in, hm_get_u8(in)));
        break;
    case SEND_ZEROS:
        send_bytes(peer, (struct hm_bytes){zeros, read_size(in)});
        break;
    case SEND_FRAME:
        send_frame(peer, hm_get_bytes(in, hm_get_u8(in)));
        break;
    case SERVE:
        serve_links(transport);
        break;
    case DISCONNECT:
        (void)shutdown(peer->fd, SHUT_RDWR);
        break;
    default:
        exchange_greetings(transport, peer, step, in);
    }
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    const struct hm_transport_limits limits = {.accepted_max = 2,
                                               .in_bytes_max = INCOMPLETE_BYTES_MAX,
                                               .unproved_max = 2,
                                               .unproved_per_host_max = 1};
    const struct hm_transport_events events = {
        .received = receive_payload, .cluster_request = receive_request, .knows_peer = knows_peer};
    struct hm_transport *transport = open_transport(&limits, &events);
    struct hm_reader in = hm_reader_of((struct hm_bytes){data, size});
    struct hm_id self = peer_id(PEERS);
    hm_transport_set_self(transport, &self);
    hm_transport_federate(transport, &federation_key);
    if (hm_get_u8(&in) != 0) {
        hm_transport_sign(transport, peer_key(PEERS));
    }
    struct peer peers[PEERS];
    for (uint8_t i = 0; i < PEERS; i++) {
        peers[i] = (struct peer){.fd = -1, .number = i};
    }
    is_key_used = false;
    size_t heap_before = heap_bytes();
    for (int i = 0; i < STEPS_MAX && !in.bad; i++) {
        run_step(transport, &peers[hm_get_u8(&in) % PEERS], &in);
        size_t bytes_max = is_key_used ? KEYED_BYTES_MAX : KEYLESS_BYTES_MAX;
        HM_ASSERT(heap_bytes() <= heap_before + bytes_max);
        HM_ASSERT(transport->in_bytes <= INCOMPLETE_BYTES_MAX);
    }
    close_transport(transport);
    HM_EACH(peers, PEERS, peer) {
        hm_close(peer->fd);
    }
    return 0;
}
