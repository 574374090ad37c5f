/* Writes the records of role vip that a DNS server reads (<hivemind/dns_records.h>). */
#pragma once

#include "tests/unit/dns/dns_node.h"

#include <hivemind/dns_records.h>

static inline void encode_vip(struct hm_buf *value, const char *service, const char *holder)
{
    hm_floating_address_encode(
        &(struct hm_floating_address){.service = hm_name_of(service), .holder = hm_name_of(holder)},
        value);
}

static inline void put_vip(struct running *running, const char *address, const char *service,
                           const char *holder)
{
    HM_LOCAL(hm_buf, value);
    encode_vip(&value, service, holder);
    put_record(running, "vip.addresses", address, hm_buf_view(&value));
}

static inline void put_vhost_address(struct running *running, const char *address, const char *zone)
{
    HM_LOCAL(hm_buf, value);
    hm_buf_printf(&value, "%c%s", HM_DNS_RECORD_VHOST_ADDRESS, zone);
    put_record(running, "vip.dns", address, hm_buf_view(&value));
}

static inline void approve_vip(struct running *running, const char *address, const char *zone)
{
    HM_LOCAL(hm_buf, key);
    put_vhost_address(running, address, zone);
    hm_buf_printf(&key, "vip %s", address);
    put_record(running, HM_DNS_SCOPE_APPROVALS, hm_buf_text(&key), (struct hm_bytes){0});
}
