/* Formats of the records that one role writes and other components read. */
#pragma once

#include "core/wire/message.h"

#include <hivemind/dns_records.h>
#include <string.h>

/* One record (struct hm_floating_address) per VIP, keyed by its address. */
#define HM_VIP_SCOPE "vip" HM_FLOATING_SCOPE_SUFFIX

/* One record per GIP, keyed by its name. The value is "SERVICE ADDRESS ..", as the operator
 * entered it. */
#define HM_GIP_SCOPE     "dc.gips"
#define HM_GIP_ADDRS_MAX 16u
struct hm_gip {
    struct hm_name service;
    struct hm_addr addrs[HM_GIP_ADDRS_MAX];
    size_t count;
};
/* Parses the value of a GIP record, and advances `text` past the last valid address. Returns
 * false if the service name is missing. */
bool hm_gip_read(struct hm_bytes *text, struct hm_gip *out);

/* Certificates and their orders, which nodes of role nginx write. */
#define HM_HTTPS_SCOPE "nginx.https"
#define HM_ORDER_ASKS  " asks the authority "
/* Returns the ACME challenge response in an order record, which is the word after HM_ORDER_ASKS:
 * "SITE:TOKEN.HASH" for HTTP-01, "SITE:TEXT" for DNS-01, or empty while it is unknown. Role dc
 * forwards it to the other data centers, because the CA may query any of them. `data` is NULL if
 * no order is in progress. */
static inline struct hm_bytes hm_order_proof(struct hm_bytes value)
{
    const uint8_t *asks =
        value.size ? memmem(value.data, value.size, HM_ORDER_ASKS, strlen(HM_ORDER_ASKS)) : NULL;
    if (!asks || memchr(value.data, ':', (size_t)(asks - value.data))) { /* text from the CA */
        return (struct hm_bytes){0};
    }
    asks += strlen(HM_ORDER_ASKS);
    size_t left = (size_t)(value.data + value.size - asks);
    const uint8_t *end = memchr(asks, ' ', left);
    return (struct hm_bytes){asks, end ? (size_t)(end - asks) : left};
}
