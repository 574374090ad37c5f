/* Prints the cost of a signed stream handshake: the microseconds at the accepting and at the
 * connecting end, and the additional bytes. */
#include "core/base/assert.h"
#include "core/crypto/signed_stream.h"

#include <hivemind/system.h>

#include <sodium.h>
#include <stdio.h>

#define STREAMS 2000u

int main(void)
{
    struct hm_node_key key;
    struct hm_handshake accepts;
    struct hm_handshake connects;
    uint8_t preamble[HM_PREAMBLE_BYTES] = {0};
    uint8_t greeting[HM_SIGNED_GREETING_BYTES] = {0};
    uint8_t hello[HM_HELLO_BYTES];
    struct hm_stream_seal seal = {.counter = 0};
    struct hm_id peer;
    uint64_t accepting_us = 0;
    uint64_t connecting_us = 0;
    HM_ASSERT(sodium_init() >= 0);
    hm_node_key_init(&key, greeting);
    for (unsigned i = 0; i < STREAMS; i++) {
        randombytes_buf(accepts.secret, sizeof accepts.secret);
        randombytes_buf(connects.secret, sizeof connects.secret);
        uint64_t began_us = hm_thread_cpu_us();
        hm_greeting_sign(&accepts, &key, preamble, greeting);
        uint64_t greeted_us = hm_thread_cpu_us();
        bool ok = hm_hello_make(&connects, &key, &key.id, preamble, greeting, hello, &seal, &peer);
        uint64_t answered_us = hm_thread_cpu_us();
        HM_ASSERT(ok &&
                  hm_hello_read(&accepts, (struct hm_bytes){hello, sizeof hello}, &seal, &peer));
        accepting_us += hm_thread_cpu_us() - answered_us + greeted_us - began_us;
        connecting_us += answered_us - greeted_us;
    }
    printf("%llu %llu %d\n", (unsigned long long)accepting_us / STREAMS,
           (unsigned long long)connecting_us / STREAMS, HM_PROOF_BYTES + HM_HELLO_BYTES);
    return 0;
}
