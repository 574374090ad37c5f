/* Checks the data of records as strictly as other DNS servers do. BIND and NSD refuse a whole zone
 * if one record is malformed, so every record is checked here before it is accepted. */
#pragma once

#include "core/base/bytes.h"

/* Reason for a refusal, to follow the name of the type. */
#define HM_DNS_INVALID_RDATA_TEXT                                                             \
    "data is malformed: because of this record, other servers such as BIND would reject the " \
    "whole "                                                                                  \
    "zone"

/* Returns true if the data is valid. It must be complete, without compressed names. Always true
 * for types that other servers do not know, because these may have any data (RFC 3597). */
bool hm_dns_rdata_is_valid(uint16_t type, struct hm_bytes rdata);
