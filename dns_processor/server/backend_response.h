/* Writes the records that a DNS backend adds (hm_dns_add_record in <hivemind/dns.h>) into a
 * response, and enforces the section order and the size limit. Never allocates memory. */
#pragma once

#include "dns_processor/wire/packet.h"
#include <hivemind/dns.h>

/* The records that one call of a `lookup` hook adds. */
struct hm_dns_backend_response {
    struct hm_dns_lookup lookup; /* the first field, so that the hook's argument is this struct */
    struct hm_dns_reply *reply;
    struct hm_dns_reply before; /* the response before the call */
    uint16_t name_at;           /* offset of the looked-up name in the response */
    enum hm_dns_section section;
    size_t additional_at; /* offset of the additional section, once `section` has reached it */
    bool is_full;         /* a record of `section` did not fit */
    const char *fault;    /* static text: why a record or the result is invalid; NULL: valid */
    /* Offset of the target if the only record is a CNAME at the looked-up name; otherwise 0. */
    size_t alias_target_at;
};

/* Prepares `response` for a lookup of `query`, whose records are appended to `reply`. */
void hm_dns_backend_response_begin(struct hm_dns_backend_response *response,
                                   struct hm_dns_reply *reply, const struct hm_dns_query *query,
                                   const struct hm_dns_exchange *exchange, bool is_in_zone);

/* Completes the response after the hook has returned `result`, and returns the result that applies.
 * - The records are discarded if the backend passes or fails. An invalid record is a failure.
 * - If the answer or authority section does not fit, a UDP response is truncated. A TCP response
 *   keeps the records that fit.
 * - If the additional section does not fit, it is omitted (RFC 2181, section 9), except that a UDP
 *   referral is truncated (RFC 9471, section 3). */
enum hm_dns_lookup_result hm_dns_backend_response_end(struct hm_dns_backend_response *response,
                                                      const struct hm_dns_query *query,
                                                      enum hm_dns_lookup_result result);
