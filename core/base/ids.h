/* Node ids, names, addresses, versions, and times in milliseconds: formatting, parsing and
 * comparing them. */
#pragma once

#include "core/base/minmax.h"
#include "core/base/ports.h"

#include <hivemind/types.h>

#include <string.h>

int hm_id_compare(const struct hm_id *a, const struct hm_id *b);
/* Parses the output of hm_id_format. Returns false, and leaves `out` unchanged, if `text` is
 * invalid. */
HM_MUST_USE bool hm_id_parse(const char *text, size_t size, struct hm_id *out);

/* Compares case-insensitively, as DNS does (RFC 4343). */
bool hm_name_equal_nocase(const struct hm_name *a, const struct hm_name *b);
/* Returns true if the first label is one that machines look up automatically to route their
 * traffic (WPAD, or ISATAP, RFC 5214). Registering a service is not enough to publish such a
 * name in DNS. */
bool hm_name_is_special(struct hm_bytes name);
struct hm_name hm_name_lower(const struct hm_name *name);
/* Returns true for a DNS label that may also contain inner underscores. Service and virtual host
 * names may, but host names may not. DNS itself allows any label (RFC 2181, section 11). */
bool hm_name_is_service(const struct hm_name *name);
/* Returns true for a domain name made of such labels, without a trailing dot. An all-digit last
 * label is rejected as a mistyped IPv4 address. */
bool hm_name_is_domain(struct hm_bytes name);
/* Like hm_name_is_domain, but also accepts a wildcard, *.DOMAIN. */
bool hm_name_is_vhost(struct hm_bytes name);

bool hm_addr_same_ip(const struct hm_addr *a, const struct hm_addr *b);
/* Returns true if `addr` is in the network `own`/`bits`. Always false if `bits` is 0. */
bool hm_addr_same_network(const struct hm_addr *own, unsigned bits, const struct hm_addr *addr);
/* A qsort comparator for struct hm_addr. Compares the family and the IP address, but not the
 * port. */
int hm_addr_compare_ip(const void *left, const void *right);
/* Returns true for the wildcard addresses 0.0.0.0 and ::. */
bool hm_addr_is_wildcard(const struct hm_addr *addr);
bool hm_addr_is_loopback(const struct hm_addr *addr);
/* Returns false for wildcard, multicast and broadcast addresses, which do not identify one
 * machine. */
bool hm_addr_is_unicast(const struct hm_addr *addr);
/* The scope in which an address identifies one machine: none, loopback, link-local or routed. An
 * IPv6 address that embeds an IPv4 address (hm_addr_led_to) has the scope of the IPv4 address. */
enum hm_reach { HM_REACH_NONE, HM_REACH_MACHINE, HM_REACH_LINK, HM_REACH_ROUTED };
enum hm_reach hm_addr_reach(const struct hm_addr *addr);
size_t hm_addr_ip_bytes(const struct hm_addr *addr);
/* Converts an IPv4-mapped IPv6 address (::ffff:10.0.0.1; RFC 4291, section 2.5.5.2) to IPv4.
 * Other addresses are unchanged. */
void hm_addr_unmap(struct hm_addr *addr);
/* Returns the IPv4 address embedded in an IPv4-mapped, NAT64 (RFC 6052, RFC 8215) or 6to4 (RFC
 * 3056) address. Other addresses are returned unchanged. */
struct hm_addr hm_addr_led_to(const struct hm_addr *addr);

#define HM_DOMAIN_MAX 253 /* length of a domain name, without the trailing dot */

#define HM_TIME_TEXT_BYTES 64

/* Formats Unix milliseconds as 2026-01-31T23:59:59.250Z. Returns `text`. */
const char *hm_time_format(uint64_t wall_ms, char text[HM_TIME_TEXT_BYTES]);

/* Format an address, id or time for use as a function argument. The string is valid until the
 * end of the enclosing block. */
#define HM_ADDR_TEXT(addr)    hm_addr_format(addr, (char[HM_ADDR_TEXT_BYTES]){0})
#define HM_IP_TEXT(addr)      hm_addr_format_ip(addr, (char[HM_ADDR_TEXT_BYTES]){0})
#define HM_ID_TEXT(id)        hm_id_format(id, (char[HM_ID_TEXT_BYTES]){0})
#define HM_TIME_TEXT(wall_ms) hm_time_format(wall_ms, (char[HM_TIME_TEXT_BYTES]){0})
