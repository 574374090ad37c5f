/* Fuzzes the framing of DNS over TCP: pipelined and split messages, large updates, delayed answers,
 * transfers, and a client that does not read. fuzz_dns.c covers the contents of messages. The input
 * is a sequence of steps. The server's source is included, so that the steps need no thread. */
#include "dns_processor/server/tcp.c"
#include "tests/fuzz/memory_bound.h"
#include "tests/fuzz/step_input.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

#define STEPS_MAX   256
#define PENDING_MAX 16
/* One received message, one unsent message, and the small delayed answers. */
#define CONNECTION_BYTES_MAX (2 * (LENGTH_SIZE + HM_DNS_TCP_MAX) + 4096)

enum step { SEND_BYTES, SEND_MESSAGE, SERVE, READ_ANSWERS, ANSWER_UPDATE, PASS_TIME, STEP_KINDS };

static struct hm_dns_return_path pending[PENDING_MAX];
static size_t pending_count;

/* Defers the answer of an update with an odd ID. */
static size_t receive_update(struct hm_dns_updater *, const struct hm_dns_tsig_keys *,
                             const struct hm_dns_return_path *later, struct hm_bytes packet,
                             uint8_t *out)
{
    HM_ASSERT(packet.size >= HM_DNS_HEADER_SIZE);
    if (hm_dns_get16(packet.data) % 2 == 1 && pending_count < PENDING_MAX) {
        pending[pending_count++] = *later;
        return 0;
    }
    memcpy(out, packet.data, HM_DNS_HEADER_SIZE);
    return HM_DNS_HEADER_SIZE;
}

static size_t continue_transfer(struct hm_dns_stream *stream, uint8_t *)
{
    stream->done = true;
    return HM_DNS_TCP_MAX;
}

static void end_transfer(struct hm_dns_stream *stream, bool)
{
    hm_free(stream);
}

/* A transfer has a small message and a message of the maximum size. */
static size_t start_transfer(struct hm_dns_transfer_handler *, struct hm_dns_answerer *answerer,
                             const struct hm_dns_client *, struct hm_bytes packet,
                             const struct hm_dns_query *, uint8_t *out, enum hm_dns_rcode *)
{
    answerer->stream = hm_alloc(1, sizeof *answerer->stream);
    *answerer->stream = (struct hm_dns_stream){.next = continue_transfer, .end = end_transfer};
    memcpy(out, packet.data, HM_DNS_HEADER_SIZE);
    return HM_DNS_HEADER_SIZE;
}

/* Sends a message that is padded with zeros, so that a short input can cause much traffic. */
static void send_message(int client, struct hm_reader *in)
{
    static uint8_t frame[LENGTH_SIZE + HM_DNS_TCP_MAX];
    uint16_t size = read_size(in);
    struct hm_bytes start = hm_get_bytes(in, hm_get_u8(in));
    hm_dns_put16(frame, size);
    memset(frame + LENGTH_SIZE, 0, UINT8_MAX);
    if (start.size > 0) {
        memcpy(frame + LENGTH_SIZE, start.data, start.size);
    }
    (void)send(client, frame, LENGTH_SIZE + (size_t)size, MSG_NOSIGNAL);
}

static void run_step(struct service *service, int client, struct hm_reader *in, hm_ms *now)
{
    static uint8_t answers[HM_DNS_TCP_MAX];
    struct hm_bytes bytes;
    switch (hm_get_u8(in) % STEP_KINDS) {
    case SEND_BYTES:
        bytes = hm_get_bytes(in, hm_get_u8(in));
        (void)send(client, bytes.data, bytes.size, MSG_NOSIGNAL);
        break;
    case SEND_MESSAGE:
        send_message(client, in);
        break;
    case SERVE:
        serve_connection(service, service->connections, *now);
        break;
    case READ_ANSWERS:
        (void)recv(client, answers, sizeof answers, 0);
        break;
    case ANSWER_UPDATE:
        if (pending_count > 0) {
            hm_dns_tcp_send(service->tcp, &pending[--pending_count], hm_bytes_of_text("answer"));
            send_all_late(service);
        }
        break;
    case PASS_TIME:
        *now += SWEEP_MAX_MS;
        close_idle_connections(service, *now);
        break;
    }
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    static struct hm_dns_map *map;
    if (!map) {
        hm_dns_thread_enter();
        urcu_qsbr_thread_online();
        map = hm_dns_map_new();
    }
    int ends[2];
    HM_ASSERT(socketpair(AF_UNIX, SOCK_STREAM | SOCK_NONBLOCK, 0, ends) == 0);
    HM_ASSERT(setsockopt(ends[0], SOL_SOCKET, SO_SNDBUF, &(int){4096}, sizeof(int)) == 0);
    struct hm_reader in = hm_reader_of((struct hm_bytes){data, size});
    struct hm_dns_updater updater = {receive_update};
    struct hm_dns_transfer_handler transfers = {.answer = start_transfer};
    struct hm_dns_tcp tcp = {
        .answerer = {.map = map, .udp_payload = HM_DNS_UDP_DEFAULT, .transfer_handler = &transfers},
        .stop_fd = ends[1], /* any descriptor will do, because no step waits for events */
        .delayed_fd = -1,
        .delayed_lock = PTHREAD_MUTEX_INITIALIZER,
        .connections_max = 1,
        .idle_ms = 3 * SWEEP_MAX_MS,
    };
    if (hm_get_u8(&in) != 0) {
        tcp.answerer.updater = &updater;
    }
    struct service *service = service_new(&tcp);
    size_t heap_max = heap_bytes() + CONNECTION_BYTES_MAX;
    hm_ms now = 1;
    pending_count = 0;
    add_connection(service, ends[0], (struct hm_addr){4, {127, 0, 0, 1}, 1}, now);
    for (int i = 0; i < STEPS_MAX && !in.bad; i++) {
        run_step(service, ends[1], &in, &now);
        HM_ASSERT(heap_bytes() <= heap_max);
    }
    service_free(service);
    close(ends[1]);
    return 0;
}
