/* The client side of a zone transfer: the whole zone (AXFR, RFC 5936), or its changes since the
 * version that the client has (IXFR, RFC 1995). Writes the query and parses the answer. No I/O and
 * no clock. */
#pragma once

#include "dns_processor/records/zone_content.h"
#include "dns_processor/wire/packet.h"
#include "dns_processor/wire/tsig.h"

#define HM_DNS_SOA_BYTES_MAX (2u * HM_DNS_NAME_MAX + HM_DNS_SOA_NUMBERS_SIZE)
#define HM_DNS_AXFR_QUERY_MAX                                                                  \
    (HM_DNS_HEADER_SIZE + HM_DNS_NAME_MAX + 4u + 2u + HM_DNS_RR_FIXED + HM_DNS_SOA_BYTES_MAX + \
     HM_DNS_TSIG_BYTES_MAX)

enum hm_dns_axfr_kind {
    HM_DNS_AXFR_FULL,
    HM_DNS_AXFR_CHANGES, /* changes since `soa`; the server may send the whole zone instead */
    HM_DNS_AXFR_SOA, /* only the SOA record, whose serial shows whether there is a new version */
};

struct hm_dns_axfr {
    struct hm_dns_name zone;
    const char *server; /* name of the server, for error messages */
    enum hm_dns_axfr_kind kind;
    struct hm_bytes soa; /* for HM_DNS_AXFR_CHANGES: RDATA of the client's SOA */
    /* Called for every record, in the order of the transfer. The new SOA record comes first, and
     * only once. Read `removes` in this function: true if the record was removed from the zone. */
    void *context;
    void (*deliver)(void *context, const struct hm_dns_file_record *record,
                    struct hm_conf_errors *errors);
    /* Preserve the case of SVCB and HTTPS targets, because DNSSEC signatures cover it (RFC 3597,
     * section 7). Other names are converted to lower case. */
    bool keeps_signed_case;
    uint16_t id;
    bool is_signed;
    struct hm_dns_tsig tsig; /* valid if `is_signed`; the caller starts and ends the TSIG state */
    /* Progress; hm_dns_axfr_query resets it. */
    bool begun;   /* the first SOA record was received */
    bool done;    /* the last record was received */
    bool changes; /* the response is incremental */
    bool removes;
    bool second;          /* the second record was not received yet */
    uint32_t last_serial; /* serial after the last change */
    uint32_t serial;      /* serial after the changes so far */
};

/* Writes the query to `out` (HM_DNS_AXFR_QUERY_MAX bytes), and returns its size. `now`: Unix
 * seconds. */
size_t hm_dns_axfr_query(struct hm_dns_axfr *axfr, uint64_t now, uint8_t *out);
/* Processes the next response message, modifying it in place. If the transfer failed, adds an
 * error to `errors` and returns false. */
bool hm_dns_axfr_read(struct hm_dns_axfr *axfr, uint8_t *message, size_t size, uint64_t now,
                      struct hm_conf_errors *errors);
