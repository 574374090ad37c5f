/* A minimal DNS client for probing servers. */
#pragma once

#include "core/base/ids.h"

enum {
    HM_DNS_TYPE_A = 1,
    HM_DNS_TYPE_SOA = 6,
    HM_DNS_TYPE_MX = 15,
    HM_DNS_TYPE_TXT = 16,
    HM_DNS_TYPE_AAAA = 28,
    HM_DNS_TYPE_DS = 43
};
enum { HM_DNS_NO_ERROR = 0, HM_DNS_SERVER_FAILED = 2, HM_DNS_NO_NAME = 3, HM_DNS_REFUSED = 5 };

#define HM_DNS_RESPONSE_BYTES_MAX 1500u

struct hm_dns_response {
    uint8_t code;     /* response code, as above (RFC 1035, section 4.1.1) */
    uint16_t answers; /* records in the answer section */
    uint16_t size;    /* size of the whole reply */
    uint8_t bytes[HM_DNS_RESPONSE_BYTES_MAX];
};

/* A record of the answer or authority section. */
struct hm_dns_response_record {
    unsigned number;       /* number of the record, from 1 */
    bool is_answer;        /* false: in the authority section */
    bool has_queried_name; /* the owner is the queried name */
    uint16_t type;
    struct hm_bytes data; /* points into the reply */
};

/* Sends a UDP query, and retransmits until `timeout_ms` has passed. Returns HM_OK for a response
 * with any code, HM_UNREACHABLE (port closed or no route), HM_TIMEOUT, or HM_BAD_ARGUMENT
 * (invalid name). */
HM_MUST_USE enum hm_status hm_dns_probe_query(const struct hm_addr *server, const char *name,
                                              uint16_t type, uint32_t timeout_ms,
                                              struct hm_dns_response *out);

/* Returns true if the server returns the zone's SOA record within `timeout_ms`. */
bool hm_dns_probe_zone(const struct hm_addr *server, const char *zone, uint32_t timeout_ms);

/* Appends the question in wire format. False: the name is invalid. */
bool hm_dns_probe_write_query(uint16_t id, const char *name, uint16_t type, struct hm_buf *out);
/* Reads a reply; false: it does not answer this question. */
bool hm_dns_response_read(struct hm_bytes reply, struct hm_bytes question,
                          struct hm_dns_response *out);
/* Advances to the next record; start with a zeroed `record`. Returns false at the end, or if the
 * response is malformed. */
bool hm_dns_response_next(const struct hm_dns_response *reply,
                          struct hm_dns_response_record *record);
