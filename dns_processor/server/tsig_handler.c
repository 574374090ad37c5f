/* Answers TSIG-signed messages (RFC 8945, section 5): verifies and removes the signature,
 * answers the message as usual, and signs the response with the same key, even if it is an
 * error. */
#include "dns_processor/server/query_handler.h"
#include "dns_processor/wire/tsig_keys.h"

#include <string.h>

/* Writes an answer with header and question only. */
static size_t answer_briefly(const struct hm_dns_answerer *answerer, struct hm_bytes packet,
                             const struct hm_dns_query *query, enum hm_dns_rcode rcode,
                             bool truncated, uint8_t *out)
{
    struct hm_dns_reply reply;
    hm_dns_reply_begin(&reply, out, HM_DNS_UDP_MIN, packet, query);
    reply.truncated = truncated;
    return hm_dns_reply_end(&reply, packet, query, rcode, answerer->udp_payload);
}

struct hm_dns_answer_result hm_dns_answer_with_tsig(struct hm_dns_answerer *answerer,
                                                    const struct hm_dns_filters *filters,
                                                    const struct hm_dns_client *client,
                                                    struct hm_bytes packet, bool tcp, uint8_t *out)
{
    const struct hm_dns_tsig_keys *keys = __atomic_load_n(&answerer->keys, __ATOMIC_ACQUIRE);
    uint8_t message[HM_DNS_UDP_MAX]; /* largest size of a query without its signature */
    struct hm_bytes plain = {message, hm_min(packet.size, sizeof message)};
    struct hm_dns_query query;
    struct hm_dns_tsig tsig;
    uint64_t now = hm_dns_time_ms() / 1000;
    memcpy(message, packet.data, plain.size);
    enum hm_dns_tsig_result result =
        hm_dns_tsig_verify_request(message, &plain.size, now, hm_dns_tsig_keys_find, &keys, &tsig);
    bool read = hm_dns_query_read(plain, &query);
    size_t limit = hm_dns_answer_limit(answerer, &query, tcp);
    struct hm_dns_answer_result answered;
    /* Transfer requests with a bad signature go to the transfer_handler, which logs and refuses
     * them. */
    if (result == HM_DNS_TSIG_NONE || result == HM_DNS_TSIG_VALID ||
        (result == HM_DNS_TSIG_BAD && hm_dns_query_is_transfer(&query))) {
        struct hm_dns_client signer = client ? *client : (struct hm_dns_client){.tcp = tcp};
        signer.is_verified = true;
        signer.tsig = result == HM_DNS_TSIG_NONE ? NULL : &tsig;
        answered = client ? hm_dns_answer_filtered(answerer, filters, &signer, plain, out)
                          : hm_dns_answer(answerer, plain, tcp, out);
    } else {
        enum hm_dns_rcode rcode = result == HM_DNS_TSIG_BAD ? HM_DNS_NOTAUTH : HM_DNS_FORMERR;
        hm_dns_count_answer(&answerer->counters, HM_DNS_ZONE_NONE, query.type, rcode);
        answered.outcome = HM_DNS_ANSWERED;
        answered.size = answer_briefly(answerer, plain, &query, rcode, false, out);
    }
    if (!read || answered.size == 0 || result == HM_DNS_TSIG_MALFORMED ||
        result == HM_DNS_TSIG_NONE || tsig.key.name.size == 0) {
        return answered;
    }
    size_t size = answered.size;
    size_t more = hm_dns_tsig_bytes(&tsig);
    if (size + more > limit) { /* the client retries over TCP (RFC 8945, section 5.3) */
        size = answer_briefly(answerer, plain, &query, out[3] & 15, true, out);
    }
    size = size + more > limit ? 0 : hm_dns_tsig_sign(&tsig, out, size, now);
    hm_dns_tsig_end(&tsig);
    return (struct hm_dns_answer_result){size ? HM_DNS_ANSWERED : HM_DNS_NO_RESPONSE, size};
}
