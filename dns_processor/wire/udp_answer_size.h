/* Message size limits. Over UDP, the limit is the size that the client advertises, capped by the
 * setting `udp_payload`. */
#pragma once

#define HM_DNS_UDP_MIN 512 /* every client accepts this size (RFC 1035, section 4.2.1) */
/* UDP answer size that is not fragmented on IPv6 paths (DNS flag day 2020). */
#define HM_DNS_UDP_DEFAULT 1232
#define HM_DNS_UDP_MAX     4096
#define HM_DNS_TCP_MAX     65535
