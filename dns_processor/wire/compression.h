/* Full name compression (RFC 1035, section 4.1.4). Used only for responses that would otherwise
 * be truncated, because it costs more than building the response. */
#pragma once

#include "dns_processor/wire/packet.h"

/* Appends the records of `from`, a complete response to the same query, to the empty `reply`,
 * with compressed names. Omits optional additional records that do not fit. Returns false,
 * leaving `reply` incomplete, if required records do not fit. */
HM_MUST_USE bool hm_dns_reply_compress(struct hm_dns_reply *reply, const struct hm_dns_reply *from,
                                       const struct hm_dns_query *query);
