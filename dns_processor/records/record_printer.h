/* Formats names and record data as in zone files (RFC 1035, section 5). ldns formats the fields. */
#pragma once

#include "dns_processor/wire/name.h"

/* Formats a name with its final dot: "mx1.corp.internal.". */
void hm_dns_print_name(const struct hm_dns_name *name, struct hm_buf *out);

/* Appends uncompressed data as text, such as "10 mx1.corp.internal.". The text is valid in a zone
 * file and parses to the same data. Where ldns cannot produce such text, and for unknown types and
 * invalid data, it has the generic form of RFC 3597: "\# 2 0a00". */
void hm_dns_print_data(uint16_t type, struct hm_bytes rdata, struct hm_buf *out);
