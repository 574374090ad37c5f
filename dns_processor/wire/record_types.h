/* The table of record types, with their names and the structure of their data. */
#pragma once

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>
#include <string.h>

struct hm_dns_record_type {
    uint16_t number;
    bool finds_addresses; /* answers include the addresses of the RDATA's target name */
    uint8_t offset;       /* offset of the target name in the RDATA */
    char name[11];
    /* RDATA layout, one character per field:
     *  b s l  integer of 8, 16 or 32 bits
     *  a c    algorithm (8 bits) or certificate type (16 bits), with mnemonics
     *  4 6    IPv4 or IPv6 address
     *  n      domain name
     *  t w    character string, written quoted (t) or as a bare word (w)
     *  T      one or more character strings
     * These codes consume the rest of the RDATA:
     *  r x B  text, hex or base64
     *  L      LOC position
     *  *      a format that only ldns supports */
    char parts[8];
    const char *example; /* example of data in text form; NULL only for rare types */
};

/* Returns the size of a fixed-size field by its code in `parts`, or 0 for other fields. */
static inline size_t hm_dns_field_size(char part)
{
    return part == 'b' || part == 'a'   ? 1
           : part == 's' || part == 'c' ? 2
           : part == 'l' || part == '4' ? 4
           : part == '6'                ? 16
                                        : 0;
}

/* Returns the table entry of a type, or NULL for an unknown type, whose RDATA is opaque. */
const struct hm_dns_record_type *hm_dns_type_find(uint16_t number);

/* Returns true if the table fully describes the RDATA, without a `*` field. */
static inline bool hm_dns_type_is_fully_described(const struct hm_dns_record_type *type)
{
    return type && type->parts[0] && !strchr(type->parts, '*');
}

#define HM_DNS_TYPE_TEXT_BYTES 12
/* Formats a type: "MX", or "TYPE123" (RFC 3597). Returns `text`. */
const char *hm_dns_type_text(uint16_t number, char text[HM_DNS_TYPE_TEXT_BYTES]);
/* hm_dns_type_text with a temporary buffer, which is valid until the end of the enclosing block. */
#define HM_DNS_TYPE_TEXT(number) hm_dns_type_text(number, (char[HM_DNS_TYPE_TEXT_BYTES]){0})
/* Parses a type name, ignoring case. Returns 0 unless it is a known type or has the form
 * TYPE123. */
uint16_t hm_dns_type_read(const char *text);
