/* Records of roles that others read, too. */
#pragma once

#include "core/wire/message.h"

#include <string.h>

/* Each VIP has a record here, a vip_record under its address. */
#define HM_VIP_SCOPE  "vips"
#define HM_VIP_NOBODY "-" /* as the holder */
/* False: the value is no such record, and is to be ignored. `out` may have changed. */
HM_MUST_USE bool hm_vip_record_read(struct hm_bytes value, struct hm_vip_record *out);

/* A VIP before nginx can be the address of all sites: role vip writes a record for each, which DNS
 * servers read. It is among the options of zones, so it counts for their serials, but belongs to
 * none: its key is " ADDRESS". Its value is the zone to whose sites it is limited, or empty. */
#define HM_SITE_VIP_SCOPE "zone_options"

/* Each name of a federation (GIP) has a record here under the name: "SERVICE ADDRESS ..", as a
 * person has written it. */
#define HM_GIP_SCOPE     "gips"
#define HM_GIP_ADDRS_MAX 16u
struct hm_gip {
    struct hm_name service;
    struct hm_addr addrs[HM_GIP_ADDRS_MAX];
    size_t count;
};
/* False: there is no service. `text` keeps what follows the last good address. */
bool hm_gip_read(struct hm_bytes *text, struct hm_gip *out);

/* Certificates and their orders, which nodes of role nginx write. */
#define HM_HTTPS_SCOPE "https"
#define HM_ORDER_ASKS  " asks the authority "
/* The word behind that is what the authority has to see: "SITE:TOKEN.HASH" at port 80, or
 * "SITE:TEXT" in DNS; empty as long as that is not known. Role dc tells other data centres of it,
 * as the authority may ask any of them. `data` is NULL if no order runs. */
static inline struct hm_bytes hm_order_proof(struct hm_bytes value)
{
    const uint8_t *asks =
        value.size ? memmem(value.data, value.size, HM_ORDER_ASKS, strlen(HM_ORDER_ASKS)) : NULL;
    if (!asks || memchr(value.data, ':', (size_t)(asks - value.data))) { /* the authority's words */
        return (struct hm_bytes){0};
    }
    asks += strlen(HM_ORDER_ASKS);
    size_t left = (size_t)(value.data + value.size - asks);
    const uint8_t *end = memchr(asks, ' ', left);
    return (struct hm_bytes){asks, end ? (size_t)(end - asks) : left};
}

/* Which keys may be members, and whose secrets are exposed: core/state/permits.h. */
#define HM_SCOPE_PERMITS "permits"
/* Before the name of a role: the key of the record in that scope which says that a revoked machine
 * could read the role's secrets. */
#define HM_EXPOSED "exposed/"

/* For a virtual host with the tag allow=, its networks: core/state/vhost_grants.c. */
#define HM_SCOPE_CLOSED "vhosts_closed"

/* The role whose members write the records of a scope, as may those with role control. NULL: it is
 * of another module than hivemind's own, and any writer that `auth` lets pass may write it. */
const char *hm_scope_writer(const struct hm_name *scope);
/* How many records a scope may have; 0: it has no limit of its own. */
size_t hm_scope_records_max(const struct hm_name *scope);
