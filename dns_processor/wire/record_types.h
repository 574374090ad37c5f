/* The table of record types, with their names and the structure of their data. */
#pragma once

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>
#include <string.h>

struct hm_dns_record_type {
    uint16_t number;
    bool finds_addresses; /* answers also carry the addresses of the name at the end of the data */
    uint8_t offset;       /* offset of that name in the data */
    char name[11];
    /* Structure of the data, one character for each part: `b`, `s`, `l` a number of 8, 16 or 32
     * bits; `4` and `6` an address; `n` a name; `t` a text of up to 255 bytes with its length, `w`
     * the same as a word; `T` one or more texts; `r` a text that is the rest; `a`, `c` a number of
     * 8 or 16 bits with names, for an algorithm or a certificate. The rest are bytes: `x` in hex,
     * `B` in base64, `L` a position, `*` in a form that only ldns knows. */
    char parts[8];
    const char *example; /* example of data in text form; NULL only for rare types */
};

/* Size of a number or an address in the data, by its character in `parts`; 0: another part. */
static inline size_t hm_dns_part_size(char part)
{
    return part == 'b' || part == 'a'   ? 1
           : part == 's' || part == 'c' ? 2
           : part == 'l' || part == '4' ? 4
           : part == '6'                ? 16
                                        : 0;
}

/* NULL: the type is unknown, and its data may be anything. */
const struct hm_dns_record_type *hm_dns_type_find(uint16_t number);

/* True if the table describes the data whole, so that it has no compound field. */
static inline bool hm_dns_type_is_whole(const struct hm_dns_record_type *type)
{
    return type && type->parts[0] && !strchr(type->parts, '*');
}

#define HM_DNS_TYPE_TEXT_BYTES 12
/* Formats a type: "MX", or "TYPE123" (RFC 3597). Returns `text`. */
const char *hm_dns_type_text(uint16_t number, char text[HM_DNS_TYPE_TEXT_BYTES]);
/* The same for the arguments of a call. Valid in the block where it stands. */
#define HM_DNS_TYPE_TEXT(number) hm_dns_type_text(number, (char[HM_DNS_TYPE_TEXT_BYTES]){0})
/* Parses a type; case is ignored. 0: it is neither a known type nor of the form TYPE123. */
uint16_t hm_dns_type_read(const char *text);
