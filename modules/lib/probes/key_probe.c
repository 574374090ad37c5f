#include "modules/lib/probes/key_probe.h"

#include "core/crypto/peer_seal.h"
#include "core/io/disk/key_file.h"

#include <hivemind/base.h>
#include <hivemind/system.h>

#include <poll.h>
#include <sodium.h>
#include <string.h>
#include <sys/socket.h>

#define KEYS_MAX 2u
/* A node that accepts a key is misjudged only if this many exchanges in a row are lost. */
#define ATTEMPTS 8u
/* The hellos are paced, so that the answers do not overflow the socket's buffer. */
#define BATCH_NODES  32u
#define BATCH_MS     8u
#define SESSIONS_MAX 64u

struct prober {
    struct hm_key_probe *probes;
    size_t count;
    size_t open_count; /* probes whose result is not final */
    struct hm_node_key identity;
    struct hm_sealer sealers[KEYS_MAX]; /* with the same salt, to which the answers are bound */
    size_t key_count;
    struct hm_peer_seal seal;
    struct pollfd sockets[2]; /* IPv4 and IPv6; a descriptor of -1: the family is unavailable */
};

static void prober_init(struct prober *prober, const struct hm_key *keys)
{
    HM_AUTO(hm_key_wipe) struct hm_key seed = {0};
    HM_AUTO(hm_key_wipe) struct hm_key second = {0};
    uint64_t salt;
    hm_key_generate_random(&seed);
    randombytes_buf(&salt, sizeof salt);
    hm_node_key_init(&prober->identity, seed.bytes);
    hm_sealer_init(&prober->sealers[prober->key_count++], keys, salt);
    if (hm_key_second(keys, &second)) {
        hm_sealer_init(&prober->sealers[prober->key_count++], &second, salt);
    }
    prober->seal = (struct hm_peer_seal){.key = keys,
                                         .sealer = prober->sealers,
                                         .own = &prober->identity,
                                         .self = &prober->identity.id};
    hm_peer_sessions_init(&prober->seal.sessions, SESSIONS_MAX, salt, NULL, NULL);
    const int type = SOCK_DGRAM | SOCK_NONBLOCK | SOCK_CLOEXEC;
    prober->sockets[0] = (struct pollfd){.fd = socket(AF_INET, type, 0), .events = POLLIN};
    prober->sockets[1] = (struct pollfd){.fd = socket(AF_INET6, type, 0), .events = POLLIN};
}

static void prober_fini(struct prober *prober)
{
    HM_EACH(prober->sockets, HM_COUNT(prober->sockets), entry) {
        hm_close(entry->fd);
    }
    hm_peer_seal_fini(&prober->seal);
    hm_wipe(prober, sizeof *prober);
}

static bool is_final(const struct hm_key_probe *probe)
{
    return probe->result == HM_KEY_PROBE_FIRST || probe->result == HM_KEY_PROBE_FOREIGN;
}

/* Sends a hello with each key. The challenge, which the answer echoes, identifies the probe and the
 * key. An answer cannot be replayed, because it is bound to the random identity of this run. */
static void send_hellos(struct prober *prober, size_t index)
{
    const struct hm_key_probe *probe = &prober->probes[index];
    struct sockaddr_storage name;
    socklen_t size = hm_socket_address(&probe->addr, 0, &name);
    for (size_t key = 0; key < prober->key_count && size > 0; key++) {
        HM_LOCAL(hm_buf, frame);
        prober->seal.sealer = &prober->sealers[key];
        hm_peer_seal_hello(&prober->seal, 0, &probe->id, index * KEYS_MAX + key, &frame);
        (void)sendto(prober->sockets[name.ss_family == AF_INET6].fd, frame.data, frame.size, 0,
                     (struct sockaddr *)&name, size);
    }
}

static void record_result(struct prober *prober, struct hm_key_probe *probe,
                          enum hm_key_probe_result result, uint32_t key_id)
{
    if (probe && !is_final(probe)) {
        probe->result = result;
        probe->sending_key_id = key_id;
        prober->open_count -= is_final(probe);
    }
}

static void handle_answer(struct prober *prober, const struct hm_addr *from, struct hm_bytes frame)
{
    HM_LOCAL(hm_buf, scratch);
    struct hm_peer_frame answer;
    struct hm_reader header = hm_reader_of(frame);
    uint8_t kind = hm_get_u8(&header);
    uint32_t key_id = hm_get_u32(&header);
    if (header.bad || kind != HM_FRAME_ANSWER) {
        return;
    }
    if (!HM_FIND(prober->sealers, prober->key_count, sealer, sealer->key_id == key_id)) {
        struct hm_key_probe *sender =
            HM_FIND(prober->probes, prober->count, probe, hm_addr_equal(&probe->addr, from));
        record_result(prober, sender, HM_KEY_PROBE_FOREIGN, key_id);
        return;
    }
    prober->seal.known_agreements = 0;
    if (hm_peer_open(&prober->seal, frame, &answer, &scratch) != HM_OK ||
        answer.named_salt / KEYS_MAX >= prober->count) {
        return;
    }
    struct hm_key_probe *probe = &prober->probes[answer.named_salt / KEYS_MAX];
    bool is_first_key = answer.named_salt % KEYS_MAX == 0;
    if (hm_id_equal(&answer.session->peer.id, &probe->id)) {
        record_result(prober, probe, is_first_key ? HM_KEY_PROBE_FIRST : HM_KEY_PROBE_SECOND_ONLY,
                      key_id);
    }
}

/* Reads the waiting answers, but at most as many as a batch can cause. */
static void read_answers(struct prober *prober, int fd)
{
    for (size_t i = 0; i < BATCH_NODES * KEYS_MAX; i++) {
        uint8_t frame[2 * HM_SEAL_HELLO_BYTES];
        struct sockaddr_storage name;
        socklen_t name_size = sizeof name;
        ssize_t size = recvfrom(fd, frame, sizeof frame, 0, (struct sockaddr *)&name, &name_size);
        if (size < 0) {
            return;
        }
        struct hm_addr from = hm_socket_addr(&name);
        handle_answer(prober, &from, (struct hm_bytes){frame, (size_t)size});
    }
}

static void await_answers(struct prober *prober, uint32_t wait_ms)
{
    hm_ms now = hm_now_ms();
    for (hm_ms end = now + wait_ms; now < end && prober->open_count > 0; now = hm_now_ms()) {
        (void)poll(prober->sockets, HM_COUNT(prober->sockets), (int)(end - now));
        HM_EACH(prober->sockets, HM_COUNT(prober->sockets), entry) {
            if (entry->revents) {
                read_answers(prober, entry->fd);
            }
        }
    }
}

void hm_key_probe_run(struct hm_key_probe *probes, size_t count, const struct hm_key *keys,
                      uint32_t wait_ms)
{
    struct prober prober = {.probes = probes, .count = count, .open_count = count};
    prober_init(&prober, keys);
    for (size_t attempt = 0; attempt < ATTEMPTS && prober.open_count > 0; attempt++) {
        size_t sent_count = 0;
        for (size_t i = 0; i < count; i++) {
            if (is_final(&probes[i])) {
                continue;
            }
            send_hellos(&prober, i);
            if (++sent_count % BATCH_NODES == 0) {
                await_answers(&prober, BATCH_MS);
            }
        }
        await_answers(&prober, wait_ms / ATTEMPTS);
    }
    prober_fini(&prober);
}

void hm_key_probe_pair_keys(const struct hm_key *first, const struct hm_key *second,
                            struct hm_key *out)
{
    *out = *first;
    memcpy(out->second, second->bytes, sizeof out->second);
    memcpy(out->second_root, second->root, sizeof out->second_root);
}
