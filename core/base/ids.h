/* Node ids, names, addresses, versions, and times in milliseconds: formatting, parsing and
 * comparing them. */
#pragma once

#include "core/base/ports.h"

#include <hivemind/base.h>

int hm_id_compare(const struct hm_id *a, const struct hm_id *b);
/* Parses the output of hm_id_format. Returns false, and leaves `out` unchanged, if `text` is
 * invalid. */
HM_MUST_USE bool hm_id_parse(const char *text, size_t size, struct hm_id *out);

/* Returns true if the first label is one that machines look up automatically to route their
 * traffic (WPAD, or ISATAP, RFC 5214). Registering a service is not enough to publish such a
 * name in DNS. */
bool hm_name_is_special(struct hm_bytes name);
/* Like hm_name_is_domain, but also accepts a wildcard, *.DOMAIN. */
bool hm_name_is_vhost(struct hm_bytes name);

/* Returns true if `addr` is in the network `own`/`bits`. Always false if `bits` is 0. */
bool hm_addr_same_network(const struct hm_addr *own, unsigned bits, const struct hm_addr *addr);
/* Returns true for the wildcard addresses 0.0.0.0 and ::. */
bool hm_addr_is_wildcard(const struct hm_addr *addr);
bool hm_addr_is_loopback(const struct hm_addr *addr);
/* Returns false for wildcard, multicast and broadcast addresses, which do not identify one
 * machine. */
bool hm_addr_is_unicast(const struct hm_addr *addr);
/* Converts an IPv4-mapped IPv6 address (::ffff:10.0.0.1; RFC 4291, section 2.5.5.2) to IPv4.
 * Other addresses are unchanged. */
void hm_addr_unmap(struct hm_addr *addr);
/* Returns the IPv4 address embedded in an IPv4-mapped, NAT64 (RFC 6052, RFC 8215) or 6to4 (RFC
 * 3056) address. Other addresses are returned unchanged. */
struct hm_addr hm_addr_embedded_ipv4(const struct hm_addr *addr);
