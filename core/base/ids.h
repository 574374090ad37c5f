/* Node ids, names, addresses, versions, and times in milliseconds: formatting, parsing and
 * comparing them. */
#pragma once

#include "core/base/minmax.h"
#include "core/base/ports.h"

#include <hivemind/types.h>

#include <string.h>

int hm_id_compare(const struct hm_id *a, const struct hm_id *b);
/* Parses what the function above has formatted; false, `out` untouched: it is invalid. */
HM_MUST_USE bool hm_id_parse(const char *text, size_t size, struct hm_id *out);

/* Compares without case, as DNS does (RFC 4343). */
bool hm_name_equal_nocase(const struct hm_name *a, const struct hm_name *b);
/* Is the first label of this name one that machines look up by themselves, to send their traffic to
 * the address in the answer (WPAD; ISATAP, RFC 5214)? Then it takes more than to announce a service
 * of that name to have it in DNS. */
bool hm_name_is_special(struct hm_bytes name);
struct hm_name hm_name_lower(const struct hm_name *name);
/* The same with underscores inside: what services and sites may be called. Hosts may not
 * (RFC 2181, section 11: DNS itself takes any label). */
bool hm_name_is_service(const struct hm_name *name);
/* A domain name of such labels, without a dot at its end. A last label of digits only is a mistyped
 * IPv4 address. */
bool hm_name_is_domain(struct hm_bytes name);
/* The same, or a wildcard: *.DOMAIN. */
bool hm_name_is_vhost(struct hm_bytes name);

bool hm_addr_same_ip(const struct hm_addr *a, const struct hm_addr *b);
/* Is `addr` in the network of `own`, whose prefix has so many bits? 0: it has none. */
bool hm_addr_same_network(const struct hm_addr *own, unsigned bits, const struct hm_addr *addr);
/* Compares two of struct hm_addr by family and address, as for qsort; ports do not count. */
int hm_addr_compare_ip(const void *left, const void *right);
/* True for 0.0.0.0 and ::, at which a socket gets what comes to any address. */
bool hm_addr_is_wildcard(const struct hm_addr *addr);
bool hm_addr_is_loopback(const struct hm_addr *addr);
/* Can this be the address of a single machine? 0.0.0.0 and :: mean every address when listening and
 * none when connecting; multicast and broadcast addresses belong to many machines. */
bool hm_addr_is_unicast(const struct hm_addr *addr);
/* From where an address reaches the same machine: from nowhere, only from that machine, from its
 * link, or from everywhere that packets are routed from. An IPv6 address that leads to an IPv4 one
 * (hm_addr_led_to) counts as that. */
enum hm_reach { HM_REACH_NONE, HM_REACH_MACHINE, HM_REACH_LINK, HM_REACH_ROUTED };
enum hm_reach hm_addr_reach(const struct hm_addr *addr);
size_t hm_addr_ip_bytes(const struct hm_addr *addr);
/* An IPv4-mapped IPv6 address (::ffff:10.0.0.1; RFC 4291, section 2.5.5.2) becomes the IPv4 address
 * that it stands for; others stay. */
void hm_addr_unmap(struct hm_addr *addr);
/* The IPv4 address to which networks lead an IPv6 one: IPv4-mapped, through a translator with a
 * common prefix (NAT64; RFC 6052, RFC 8215), or 6to4 (RFC 3056). Others stay. */
struct hm_addr hm_addr_led_to(const struct hm_addr *addr);

#define HM_DOMAIN_MAX 253 /* characters of a domain name, without a dot at its end */

#define HM_TIME_TEXT_BYTES 64

/* Formats Unix milliseconds for logs and people: 2026-01-31T23:59:59.250Z. Returns `text`. */
const char *hm_time_format(uint64_t wall_ms, char text[HM_TIME_TEXT_BYTES]);

/* Addresses, ids and times as text, for the arguments of a call. The text is valid until the end of
 * the block where the macro stands. */
#define HM_ADDR_TEXT(addr)    hm_addr_format(addr, (char[HM_ADDR_TEXT_BYTES]){0})
#define HM_IP_TEXT(addr)      hm_addr_format_ip(addr, (char[HM_ADDR_TEXT_BYTES]){0})
#define HM_ID_TEXT(id)        hm_id_format(id, (char[HM_ID_TEXT_BYTES]){0})
#define HM_TIME_TEXT(wall_ms) hm_time_format(wall_ms, (char[HM_TIME_TEXT_BYTES]){0})
