/* Parses the text form of record data (RFC 1035, section 5). ldns converts one field at a time; its
 * parser for whole records is not used, because it accepts invalid data and has its own rules for
 * relative names. */
#pragma once

#include "dns_processor/wire/name.h"

/* Parses a time such as "3600", "1h" or "1h30m". Returns seconds; -1: it is invalid. */
int64_t hm_dns_parse_time(const char *word);
/* Parses a TTL such as "3600" or "1h". Returns false if it is invalid, or longer than a week. */
bool hm_dns_static_read_ttl(const char *word, uint32_t *out);
/* Parses a record type such as "MX" or "TYPE65280", including the names that only ldns knows.
 * Returns 0 if the type is invalid. */
uint16_t hm_dns_parse_type(const char *word);
/* Parses data such as "10 mail", and appends it in wire form. Every name without a final dot is
 * relative to `origin`, unless a user has `typed` it and it already ends in `origin`
 * (hm_dns_name_parse_in). Returns false and appends nothing if the text is invalid, or if the type
 * has only the generic form of RFC 3597. record_text.h provides error messages. */
bool hm_dns_parse_data(uint16_t type, const struct hm_dns_name *origin, bool typed,
                       const char *text, struct hm_buf *out);
