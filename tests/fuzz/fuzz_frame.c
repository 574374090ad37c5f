/* Fuzzes the decryption of frames and streams, with raw input and with partly overwritten valid
 * frames. Only an unmodified frame may be accepted, and only once. The input also selects frames
 * from an attacker with the cluster key, after which no honest frame may be rejected. Also fuzzes
 * the response to a stream's preamble, which requires the key, and both signatures of a
 * handshake. */
#include "core/base/assert.h"
#include "core/crypto/signed_stream.h"
#include "tests/unit/crypto/peer_world.h"

#include <string.h>

#define FORGERIES_MAX 40 /* exceeds the number of sessions per key */

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

static const struct hm_key key = {{1, 2, 3, 4}};

/* XORs the input into `bytes`, at the offset in its first byte. Returns true if any bit changed. */
static bool flip(uint8_t *bytes, size_t size, struct hm_bytes input)
{
    bool changed = false;
    for (size_t i = 1, at = input.data[0] % size; i < input.size && at < size; i++, at++) {
        bytes[at] ^= input.data[i];
        changed = changed || input.data[i];
    }
    return changed;
}

static void try_datagrams(struct hm_bytes input)
{
    HM_LOCAL(peer, victim);
    HM_LOCAL(peer, target);
    HM_LOCAL(peer, insider);
    HM_LOCAL(hm_buf, frame);
    uint64_t cluster;
    peer_init(&victim, &peer_cluster_key, 1, 100);
    peer_init(&target, &peer_cluster_key, 2, 200);
    peer_init(&insider, &peer_cluster_key, input.size % 2 ? 3 : 300, 300);
    peer_connect(&victim, &target);
    peer_connect(&insider, &target);
    hm_buf_set(&frame, input);
    (void)!hm_open_shared(&key, input, &cluster, &insider.plain);
    (void)peer_open(&insider, &frame);
    for (int brief = 0; brief < 2; brief++) {
        peer_seal(&victim, &target, PEER_CLUSTER, brief, &frame);
        bool changed = flip(frame.data, frame.size, input);
        HM_ASSERT((peer_open(&target, &frame) == HM_OK) == !changed);
        HM_ASSERT(peer_open(&target, &frame) != HM_OK);
    }
    struct hm_reader choices = hm_reader_of(input);
    for (int i = 0; i < FORGERIES_MAX && hm_reader_left(&choices) >= FORGERY_CHOICE_BYTES; i++) {
        (void)attack_once(&insider, &victim, &target, &choices);
    }
}

static void try_stream(struct hm_bytes input)
{
    static const uint8_t preamble[HM_PREAMBLE_BYTES];
    struct hm_stream_seal stream;
    struct hm_buf plain = {0};
    size_t frame_bytes = 0;
    hm_stream_seal_init(&stream, &key, preamble, preamble, HM_STREAM_FROM_CONNECTOR);
    if (hm_stream_frame_bytes(input, &frame_bytes) == HM_OK && frame_bytes > 0 &&
        frame_bytes <= input.size) {
        struct hm_bytes frame = {input.data, frame_bytes};
        HM_ASSERT(hm_stream_open(&stream, frame, &plain) != HM_OK && plain.size == 0);
    }
    hm_stream_seal_fini(&stream);
    hm_buf_fini(&plain);
}

static void try_greeting(struct hm_bytes input)
{
    uint8_t connector[HM_PREAMBLE_BYTES];
    uint8_t greeting[HM_GREETING_BYTES];
    const uint8_t random[HM_PREAMBLE_RANDOM_BYTES] = {9};
    const struct hm_id self = {{7}};
    struct hm_stream_seal in;
    struct hm_stream_seal out;
    struct hm_id peer;
    hm_preamble_make(&key, 1, random, connector);
    hm_greeting_make(&key, 1, random, &self, connector, greeting, &in);
    size_t over = input.size < sizeof greeting ? input.size : sizeof greeting;
    /* The signed version has the same frame; its signature covers the first byte. */
    bool changed = (input.data[0] != greeting[0] && input.data[0] != HM_SEAL_VERSION_SIGNED) ||
                   memcmp(greeting + 1, input.data + 1, over - 1) != 0;
    memcpy(greeting, input.data, over);
    HM_ASSERT((hm_greeting_read(&key, connector, greeting, &peer, &out) == HM_OK) == !changed);
}

/* Anyone with the cluster key can encrypt any greeting or hello. Only correctly signed messages may
 * be accepted. */
static void try_handshake(struct hm_bytes input, bool of_hello)
{
    uint8_t preamble[HM_PREAMBLE_BYTES];
    uint8_t greeting[HM_SIGNED_GREETING_BYTES];
    uint8_t hello[HM_HELLO_BYTES];
    const uint8_t random[HM_PREAMBLE_RANDOM_BYTES] = {9};
    const struct hm_id self = {{7}};
    struct hm_handshake acceptor = {.secret = {1}};
    struct hm_handshake connector = {.secret = {2}};
    struct hm_node_key own;
    struct hm_stream_seal in;
    struct hm_id peer;
    hm_node_key_init(&own, key.bytes);
    hm_preamble_make(&key, 1, random, preamble);
    hm_preamble_mark(&key, preamble);
    hm_greeting_make(&key, 1, random, &self, preamble, greeting, &in);
    hm_greeting_sign(&acceptor, &own, preamble, greeting);
    struct hm_stream_seal out = in;
    bool changed = !of_hello && flip(greeting, sizeof greeting, input);
    HM_ASSERT(hm_hello_make(&connector, &own, &self, preamble, greeting, hello, &out, &peer) ==
              !changed);
    if (of_hello) {
        HM_ASSERT(input.size == sizeof hello || !hm_hello_read(&acceptor, input, &in, &peer));
        changed = flip(hello, sizeof hello, input);
        HM_ASSERT(hm_hello_read(&acceptor, (struct hm_bytes){hello, sizeof hello}, &in, &peer) ==
                  !changed);
        HM_ASSERT(changed || memcmp(in.subkey, out.subkey, sizeof in.subkey) == 0);
    }
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct hm_bytes input = {data, size};
    struct hm_key parsed;
    uint64_t cluster;
    char text[HM_KEY_TEXT_BYTES];
    if (size > 0) {
        try_datagrams(input);
        try_greeting(input);
        try_stream(input);
        try_handshake(input, size % 2);
    }
    if (size >= HM_PREAMBLE_BYTES) {
        (void)hm_preamble_read(&key, data, &cluster);
        (void)hm_preamble_is_marked(&key, data);
    }
    if (hm_key_parse(input, &parsed) == HM_OK) {
        struct hm_key again;
        hm_key_format(&parsed, text);
        HM_ASSERT(hm_key_parse(hm_bytes_of_text(text), &again) == HM_OK);
        HM_ASSERT(memcmp(again.bytes, parsed.bytes, sizeof again.bytes) == 0); /* the first key */
    }
    return 0;
}
