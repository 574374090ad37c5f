/* Fuzzes DNS requests and responses with TSIG signatures. Messages that this code signs must pass
 * its own verification. Also fuzzes the messages about keys. */
#include "core/base/assert.h"
#include "dns_processor/protocol/messages.h"
#include "dns_processor/wire/tsig.h"

#include <string.h>

#define NOW 1700000000u

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

/* Returns a key for every name except the root. The length of the first label selects the
 * algorithm. */
static bool find_key(void *context, const struct hm_dns_name *name, struct hm_dns_tsig_key *out)
{
    (void)context;
    *out =
        (struct hm_dns_tsig_key){.name = *name, .algorithm = name->wire[0] % 3, .secret_size = 40};
    for (size_t i = 0; i < out->secret_size; i++) {
        out->secret[i] = (uint8_t)i;
    }
    return name->size > 1;
}

static void read_key_messages(struct hm_bytes bytes)
{
    struct hm_arena arena = {0};
    struct hm_buf again = {0};
    struct hm_dns_key_request request;
    struct hm_dns_key_items items;
    if (hm_dns_key_request_read(bytes, NULL, &request)) {
        hm_dns_key_request_write(&request, &again);
        HM_ASSERT(hm_bytes_equal(hm_buf_view(&again), bytes));
    }
    hm_buf_clear(&again);
    if (hm_dns_key_items_read(bytes, &arena, &items)) {
        hm_dns_key_items_write(&items, &again);
        HM_ASSERT(hm_bytes_equal(hm_buf_view(&again), bytes));
    }
    hm_buf_fini(&again);
    hm_arena_fini(&arena);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    read_key_messages((struct hm_bytes){data, size});
    static uint8_t message[HM_DNS_TCP_MAX + HM_DNS_TSIG_BYTES_MAX];
    if (size > HM_DNS_TCP_MAX) {
        return 0;
    }
    struct hm_dns_tsig tsig;
    memcpy(message, data, size);
    size_t left = size;
    enum hm_dns_tsig_result result =
        hm_dns_tsig_verify_request(message, &left, NOW, find_key, NULL, &tsig);
    HM_ASSERT(left <= size);
    if (result == HM_DNS_TSIG_VALID) {
        struct hm_dns_tsig requester = tsig;
        message[2] |= 0x80;
        size_t answer_size = hm_dns_tsig_sign(&tsig, message, left, NOW);
        HM_ASSERT(answer_size <= left + HM_DNS_TSIG_BYTES_MAX);
        result = hm_dns_tsig_verify_answer(&requester, message, &answer_size, NOW);
        HM_ASSERT(result == HM_DNS_TSIG_VALID && answer_size == left);
    } else if (result == HM_DNS_TSIG_BAD) {
        HM_ASSERT(hm_dns_tsig_sign(&tsig, message, left, NOW) <= left + HM_DNS_TSIG_BYTES_MAX);
    }
    hm_dns_tsig_start(&tsig, &(struct hm_dns_tsig_key){.name = {1, {0}}, .algorithm = size % 3});
    for (int i = 0; i < 2; i++) {
        tsig.continues = i > 0;
        memcpy(message, data, size);
        left = size;
        (void)hm_dns_tsig_verify_answer(&tsig, message, &left, NOW);
        HM_ASSERT(left <= size);
    }
    return 0;
}
