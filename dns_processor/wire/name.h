/* Domain names in lower-case wire form, converted from and to text. */
#pragma once

#include "core/base/ids.h"
#include "core/base/status.h"

#define HM_DNS_NAME_MAX   255
#define HM_DNS_LABEL_MAX  63
#define HM_DNS_LABELS_MAX 127

/* All labels with the root label, uncompressed and in lower case (RFC 1035, section 3.1). */
struct hm_dns_name {
    uint8_t size; /* size of the name in wire format: 1 to 255 bytes */
    uint8_t wire[HM_DNS_NAME_MAX];
};

/* Parses a name with or without a trailing dot, with RFC 1035 escapes. Returns HM_BAD_ARGUMENT
 * and leaves `out` unchanged if the text is not a domain name. */
HM_MUST_USE enum hm_status hm_dns_name_parse(const char *text, struct hm_dns_name *out);

/* Parses a name relative to `origin`, unless it ends in a dot (RFC 1035, section 5.1); "@" is the
 * origin. Errors as above. */
HM_MUST_USE enum hm_status hm_dns_name_parse_below(const char *text,
                                                   const struct hm_dns_name *origin,
                                                   struct hm_dns_name *out);
/* Like hm_dns_name_parse_below, for names that users type: a name that already ends in `origin`
 * is treated as fully qualified, to avoid www.corp.internal.corp.internal. */
HM_MUST_USE enum hm_status hm_dns_name_parse_in(const char *text, const struct hm_dns_name *origin,
                                                struct hm_dns_name *out);

/* Formats a name without its final dot ("." for the root), escaped. Returns `text`. */
#define HM_DNS_NAME_TEXT_BYTES 1024
const char *hm_dns_name_format(const struct hm_dns_name *name, char text[HM_DNS_NAME_TEXT_BYTES]);
/* hm_dns_name_format with a temporary buffer, which is valid until the end of the enclosing
 * block. */
#define HM_DNS_NAME_TEXT(name) hm_dns_name_format(name, (char[HM_DNS_NAME_TEXT_BYTES]){0})

/* Prepends a label, converted to lower case, to `base`. Returns HM_TOO_LARGE if the label or
 * name is too long, and HM_BAD_ARGUMENT if the label is empty. `out` is unchanged on failure. */
HM_MUST_USE enum hm_status
hm_dns_name_prepend(struct hm_bytes label, const struct hm_dns_name *base, struct hm_dns_name *out);

bool hm_dns_name_equal(const struct hm_dns_name *a, const struct hm_dns_name *b);

/* Returns the number of labels of `name` before `origin`, or -1 if `name` is not within
 * `origin`. */
int hm_dns_name_labels_before(const struct hm_dns_name *name, const struct hm_dns_name *origin);

/* Returns the reverse name of an address in in-addr.arpa or ip6.arpa (RFC 1035, section 3.5; RFC
 * 3596, section 2.5). With a shorter prefix, returns the name of its reverse zone. `prefix_bits`
 * must be a multiple of 8 (IPv4) or 4 (IPv6). */
struct hm_dns_name hm_dns_name_reverse(const struct hm_addr *addr, unsigned prefix_bits);
/* Converts a reverse name to its address. Returns false and leaves `out` unchanged for any other
 * name. */
bool hm_dns_name_address(const struct hm_dns_name *name, struct hm_addr *out);

static inline struct hm_bytes hm_dns_name_bytes(const struct hm_dns_name *name)
{
    return (struct hm_bytes){name->wire, name->size};
}

/* Returns the size of the uncompressed name at the start of `data`, or 0 if it is invalid or
 * incomplete. */
size_t hm_dns_name_size(struct hm_bytes data);

/* Removes the first label, which must exist. */
void hm_dns_name_strip(struct hm_dns_name *name);

/* The functions below take valid names in wire form. */

/* Returns the name without its first label. `name` must not be the root. */
static inline struct hm_bytes hm_dns_name_parent(struct hm_bytes name)
{
    size_t label = (size_t)name.data[0] + 1;
    return (struct hm_bytes){name.data + label, name.size - label};
}

/* Returns true if `name` is `above`, or a name below it. */
static inline bool hm_dns_name_is_within(struct hm_bytes name, struct hm_bytes above)
{
    while (name.size > above.size) {
        name = hm_dns_name_parent(name);
    }
    return hm_bytes_equal(name, above);
}
