/* Parses record types and data that come from users or zone files, and explains errors. */
#pragma once

#include "core/base/status.h"
#include "dns_processor/wire/name.h"

/* Parses the name of a type: "MX", or "TYPE15" (RFC 3597). Returns HM_BAD_ARGUMENT for other
 * text, with the reason in `error`, without a final dot. */
HM_MUST_USE enum hm_status hm_dns_text_type(const char *text, uint16_t *out, struct hm_buf *error);
/* Parses RDATA that a user typed, such as "10 mx1", and appends it in wire format. Names without
 * a trailing dot are relative to `zone`, unless they already end in the zone name. Reports
 * errors like hm_dns_text_type. */
HM_MUST_USE enum hm_status hm_dns_text_read(const char *zone, const char *type, const char *data,
                                            struct hm_buf *out, struct hm_buf *error);
/* Parses RDATA from a zone file. Names without a trailing dot are always relative to `origin`,
 * and each word of a TXT record is a separate string. `error` never quotes the input. */
HM_MUST_USE enum hm_status hm_dns_text_read_strict(const struct hm_dns_name *origin,
                                                   const char *type, const char *data,
                                                   uint16_t *number, struct hm_buf *out,
                                                   struct hm_buf *error);
