/* Calibrates the costs that a crowd charges. Both ends of each operation run in this thread, and
 * each end is charged half of the CPU time, which includes the kernel's time. */
#include "core/base/assert.h"
#include "core/base/memory.h"
#include "core/io/transport/transport.h"
#include "tests/sim/fleet.h"

#include <hivemind/system.h>

#include <sodium.h>
#include <string.h>

#define ROUNDS      2000u
#define PEERS       32u
#define SMALL_BYTES 400u /* about the size of a host's config */
#define LARGE_BYTES (64u << 10)

struct end {
    struct hm_transport *transport;
    struct hm_node_key key;
    struct hm_receiver self;
    uint64_t received;
};

struct bench {
    uv_loop_t loop;
    struct hm_key key;
    struct end ends[1 + PEERS]; /* the first is the receiver */
    uint8_t payload[LARGE_BYTES];
};

static void count_payload(void *context, const struct hm_addr *, bool, uint64_t, enum hm_seal_form,
                          struct hm_bytes)
{
    ((struct end *)context)->received++;
}

static void ignore_address(void *, const struct hm_addr *)
{
}

static void fail_on_stream_down(void *, const struct hm_addr *, enum hm_status why)
{
    HM_ASSERT(why == HM_OK);
}

static void open_end(struct bench *bench, struct end *end)
{
    HM_LOCAL(hm_buf, error);
    struct hm_sockets sockets;
    uint8_t seed[HM_KEY_BYTES];
    const struct hm_transport_events events = {end, count_payload, ignore_address,
                                               fail_on_stream_down, ignore_address};
    enum hm_status status =
        hm_sockets_open(&(struct hm_addr){.family = 4, .ip = {127, 0, 0, 1}}, &sockets, &error);
    HM_ASSERT(status == HM_OK);
    randombytes_buf(seed, sizeof seed);
    hm_node_key_init(&end->key, seed);
    end->self =
        (struct hm_receiver){sockets.addr, hm_node_key_name(&end->key, (struct hm_id){{1}})};
    end->transport = hm_transport_new(&bench->loop, &sockets, &bench->key, NULL, &events);
    hm_transport_set_self(end->transport, &end->self.id);
    hm_transport_sign(end->transport, &end->key);
}

/* Sends `count` payloads to the first end, one at a time. Returns the total nanoseconds per end. */
static uint64_t time_payloads(struct bench *bench, struct end *from, bool stream, size_t size,
                              uint32_t count)
{
    struct end *to = &bench->ends[0];
    uint64_t began_us = hm_thread_cpu_us();
    memcpy(bench->payload, from->self.id.bytes, sizeof from->self.id.bytes);
    for (uint32_t i = 0; i < count; i++) {
        uint64_t received = to->received;
        hm_transport_send_to(from->transport, &to->self, stream, false,
                             (struct hm_bytes){bench->payload, size});
        while (to->received == received) {
            uv_run(&bench->loop, UV_RUN_ONCE);
        }
    }
    return (hm_thread_cpu_us() - began_us) * 1000 / 2;
}

static uint64_t time_turn(struct bench *bench)
{
    uint64_t began_us = hm_thread_cpu_us();
    for (uint32_t i = 0; i < ROUNDS; i++) {
        uv_run(&bench->loop, UV_RUN_NOWAIT);
    }
    return (hm_thread_cpu_us() - began_us) * 1000 / ROUNDS;
}

static uint64_t time_signature(const struct hm_node_key *key)
{
    uint8_t text[SMALL_BYTES] = {0};
    uint8_t signature[crypto_sign_BYTES];
    uint64_t spent_us = 0;
    for (uint8_t i = 0; i < UINT8_MAX; i++) {
        text[0] = i; /* a new text, which the signature cache does not have */
        crypto_sign_detached(signature, NULL, text, sizeof text, key->secret);
        uint64_t began_us = hm_thread_cpu_us();
        int result = crypto_sign_verify_detached(signature, text, sizeof text, key->public_key);
        spent_us += hm_thread_cpu_us() - began_us;
        HM_ASSERT(result == 0);
    }
    return spent_us * 1000 / UINT8_MAX;
}

struct crowd_costs fleet_calibrate(void)
{
    HM_AUTO_FREE struct bench *bench = hm_alloc(1, sizeof *bench);
    struct crowd_costs costs = {0};
    struct end *peer = &bench->ends[1];
    HM_ASSERT(sodium_init() >= 0 && uv_loop_init(&bench->loop) == 0);
    randombytes_buf(bench->key.bytes, sizeof bench->key.bytes);
    open_end(bench, &bench->ends[0]);
    for (struct end *end = peer; end <= bench->ends + PEERS; end++) {
        open_end(bench, end);
        costs.agreement_ns += time_payloads(bench, end, false, SMALL_BYTES, 1) / PEERS;
        costs.handshake_ns += time_payloads(bench, end, true, SMALL_BYTES, 1) / PEERS;
        if (end == peer) { /* while the loop has no other transports */
            costs.turn_ns = time_turn(bench);
            costs.datagram_ns = time_payloads(bench, peer, false, SMALL_BYTES, ROUNDS) / ROUNDS;
            costs.message_ns = time_payloads(bench, peer, true, SMALL_BYTES, ROUNDS) / ROUNDS;
            costs.kib_ns =
                time_payloads(bench, peer, true, LARGE_BYTES, PEERS) / PEERS / (LARGE_BYTES >> 10);
        }
    }
    costs.signature_ns = time_signature(&peer->key);
    HM_EACH(bench->ends, HM_COUNT(bench->ends), end) {
        hm_transport_free(end->transport);
    }
    uv_run(&bench->loop, UV_RUN_DEFAULT);
    HM_ASSERT(uv_loop_close(&bench->loop) == 0);
    return costs;
}
