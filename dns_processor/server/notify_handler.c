/* Answers NOTIFY messages (RFC 1996) from primary servers, in the worker thread that receives
 * them. */
#include "dns_processor/server/query_handler.h"

#include <string.h>

#define FLAGS_ANSWER 0xa400u /* header flags of a response: QR, opcode NOTIFY, AA */

size_t hm_dns_answer_notification(const struct hm_dns_answerer *answerer,
                                  const struct hm_dns_client *client, struct hm_bytes packet,
                                  uint8_t *out)
{
    struct hm_dns_name zone;
    size_t end = hm_dns_packet_name(packet, HM_DNS_HEADER_SIZE, &zone);
    if (end == 0 || end != (size_t)HM_DNS_HEADER_SIZE + zone.size /* compressed name */ ||
        packet.size - end < 4 || hm_dns_get16(packet.data + 4) != 1) {
        return 0;
    }
    bool taken = answerer->notify_handler->deliver(answerer->notify_handler, &zone, &client->addr,
                                                   hm_dns_client_key(client));
    size_t size = end + 4;
    memcpy(out, packet.data, size);
    hm_dns_put16(out + 2, (uint16_t)(FLAGS_ANSWER | (taken ? HM_DNS_NOERROR : HM_DNS_REFUSED)));
    memset(out + 6, 0, HM_DNS_HEADER_SIZE - 6); /* the answer has the question only */
    return size;
}
