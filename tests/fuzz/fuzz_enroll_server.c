/* Fuzzes the enrollment server with a sequence of datagrams and of answers by the node. Only a
 * request with both signatures may reach the node, and the server must not amplify traffic. */
#include "tests/fuzz/fuzzed_transport.h"
#include "tests/fuzz/memory_bound.h"
#include "tests/fuzz/step_input.h"
#include "tests/test_keys.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

#define STEPS_MAX 256
/* The server caches 64 requests with their answers. */
#define SERVER_BYTES_MAX (160u << 10)

enum step { SEND_BYTES, SEND_BODY, SEND_UNPROVED, SEND_VALID, REPLAY, CORRUPT, ANSWER, STEP_KINDS };

struct client {
    struct hm_transport *server;
    struct hm_token token;
    uint8_t frame[HM_ENROLL_FRAME_BYTES];       /* the last datagram */
    uint8_t valid_frame[HM_ENROLL_FRAME_BYTES]; /* the last datagram with both signatures */
    bool is_expected;
    size_t sent_bytes;
};

static void receive_request(void *context, uint64_t, const struct hm_message *)
{
    const struct client *client = context;
    HM_ASSERT(memcmp(client->frame, client->valid_frame, sizeof client->frame) == 0);
}

static bool expects_request(void *context, const struct hm_message *)
{
    const struct client *client = context;
    return client->is_expected;
}

/* The source address is the server's own socket, so that no answer reaches another process. */
static void send_datagram(struct client *client, struct hm_bytes datagram)
{
    client->sent_bytes += datagram.size;
    hm_enrollment_handle_frame(client->server, &client->server->sockets.addr, datagram);
}

static void build_frame(struct client *client, enum step step, struct hm_reader *in)
{
    HM_LOCAL(hm_buf, body);
    const uint8_t secret[HM_ENROLL_SECRET_BYTES] = {'p', hm_get_u8(in)}; /* as in peer_key */
    if (step == SEND_BODY) {
        hm_buf_reserve(&body, 1); /* an empty body must not be NULL */
        hm_buf_set(&body, hm_get_bytes(in, hm_get_u8(in)));
    } else {
        uint8_t token_key[HM_TOKEN_PUBLIC_BYTES];
        hm_token_public(&client->token, token_key);
        struct hm_message request =
            HM_MSG(request_enroll, .public_key = {token_key, sizeof token_key},
                   .key = {peer_key(secret[1])->public_key, HM_PUBLIC_KEY_BYTES},
                   .name = hm_name_of("web"));
        hm_message_encode(&body, &request);
    }
    hm_enroll_build_request(&client->token, secret, hm_buf_view(&body), client->frame);
    if (step == SEND_VALID) {
        hm_enroll_prove(secret, client->frame);
    }
    hm_enroll_crypt_request(client->token.key_hash, client->frame);
    if (step == SEND_VALID) {
        memcpy(client->valid_frame, client->frame, sizeof client->frame);
    }
}

static void run_step(struct client *client, struct hm_reader *in)
{
    static const uint8_t answer[HM_ENROLL_REPLY_MAX + 1];
    enum step step = hm_get_u8(in) % STEP_KINDS;
    switch (step) {
    case SEND_BYTES:
        send_datagram(client, hm_get_bytes(in, read_size(in)));
        return;
    case ANSWER: {
        uint8_t number = hm_get_u8(in);
        size_t size = read_size(in) % (sizeof answer + 1);
        hm_transport_answer_enrollment(client->server, number, number % 2 == 0,
                                       (struct hm_bytes){answer, size});
        return;
    }
    case CORRUPT: {
        size_t at = read_size(in) % sizeof client->frame;
        client->frame[at] ^= hm_get_u8(in);
        break;
    }
    case REPLAY:
        break;
    default:
        build_frame(client, step, in);
    }
    send_datagram(client, (struct hm_bytes){client->frame, sizeof client->frame});
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct hm_reader in = hm_reader_of((struct hm_bytes){data, size});
    struct client client = {.token = {.seed = {6}}, .is_expected = hm_get_u8(&in) != 0};
    const struct hm_transport_events events = {
        .context = &client, .enroll = receive_request, .expects_enrollment = expects_request};
    client.server = open_transport(NULL, &events);
    hm_token_hash_key(&cluster_key, client.token.key_hash);
    size_t heap_max = heap_bytes() + SERVER_BYTES_MAX;
    for (int i = 0; i < STEPS_MAX && !in.bad; i++) {
        run_step(&client, &in);
        HM_ASSERT(heap_bytes() <= heap_max);
        HM_ASSERT(client.server->counters.bytes_out <= client.sent_bytes);
    }
    close_transport(client.server);
    return 0;
}
