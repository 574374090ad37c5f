/* Records for DNS: how a role publishes addresses through the cluster's DNS servers. See
 * docs/develop/dns-records.md.
 *
 * The role writes typed records to its scope ROLE.dns with hm_module_write. Writing a record does
 * not authorize it: the DNS servers serve a record only under the condition given for its type. The
 * first byte of each value is an enum hm_dns_record_kind. Invalid records are ignored. */
#ifndef HIVEMIND_DNS_RECORDS_H
#define HIVEMIND_DNS_RECORDS_H

#include <hivemind/floating_address.h>
#include <hivemind/module.h>

#ifdef __cplusplus
extern "C" {
#endif

#define HM_DNS_SCOPE_SUFFIX ".dns"

enum hm_dns_record_kind {
    HM_DNS_RECORD_ADDRESSES = 1,
    HM_DNS_RECORD_VHOST_ADDRESS,
};

/* ---- the addresses of a name ----
 *
 * Key: "ZONE NAME" in lower case, without escapes. NAME is relative to the zone, and "@" is the
 * apex. The addresses replace all other A and AAAA records of the name.
 *
 * Served only if the zone's setting `records_from` lists the role. */

#define HM_DNS_ADDRESSES_MAX     16u
#define HM_DNS_ADDRESSES_TTL_MAX 604800u /* one week */

struct hm_dns_addresses {
    uint32_t ttl_s;
    /* Optional. While this service has no healthy instance, a DNS server returns the addresses of
     * an alternative instead: a record of the same role for the name _LABEL.NAME. This needs no
     * write, so it also works without a quorum. */
    struct hm_name service;
    uint32_t count;                             /* 1 .. HM_DNS_ADDRESSES_MAX */
    struct hm_addr items[HM_DNS_ADDRESSES_MAX]; /* the ports are ignored */
};

/* Appends the record value to `out`: the kind, the TTL (4 bytes, big-endian), the service, and for
 * each address its family (4 or 6) and its 4 or 16 bytes. */
static inline void hm_dns_addresses_encode(const struct hm_dns_addresses *addresses,
                                           struct hm_buf *out)
{
    uint32_t ttl = addresses->ttl_s;
    const uint8_t head[] = {HM_DNS_RECORD_ADDRESSES, (uint8_t)(ttl >> 24), (uint8_t)(ttl >> 16),
                            (uint8_t)(ttl >> 8), (uint8_t)ttl};
    hm_buf_append(out, head, sizeof head);
    hm_record_put_name(out, &addresses->service);
    for (uint32_t i = 0; i < addresses->count; i++) {
        const struct hm_addr *addr = &addresses->items[i];
        hm_buf_append(out, &addr->family, 1);
        hm_buf_append(out, addr->ip, addr->family == 4 ? 4 : 16);
    }
}

/* Parses an untrusted record value. Returns false if it is invalid or of another kind; `out` may
 * then have changed. */
HM_MUST_USE static inline bool hm_dns_addresses_decode(struct hm_bytes value,
                                                       struct hm_dns_addresses *out)
{
    const uint8_t *head = value.data;
    if (value.size < 5 || head[0] != HM_DNS_RECORD_ADDRESSES) {
        return false;
    }
    struct hm_bytes rest = {head + 5, value.size - 5};
    out->ttl_s =
        (uint32_t)head[1] << 24 | (uint32_t)head[2] << 16 | (uint32_t)head[3] << 8 | head[4];
    if (out->ttl_s > HM_DNS_ADDRESSES_TTL_MAX || !hm_record_get_name(&rest, &out->service)) {
        return false;
    }
    for (out->count = 0; rest.size > 0 && out->count < HM_DNS_ADDRESSES_MAX; out->count++) {
        struct hm_addr *addr = &out->items[out->count];
        size_t size = rest.data[0] == 4 ? 4 : 16;
        if ((rest.data[0] != 4 && rest.data[0] != 6) || rest.size <= size) {
            return false;
        }
        memset(addr, 0, sizeof *addr);
        addr->family = rest.data[0];
        memcpy(addr->ip, rest.data + 1, size);
        rest.data += 1 + size;
        rest.size -= 1 + size;
    }
    return out->count > 0 && rest.size == 0;
}

/* ---- a floating address for virtual hosts ----
 *
 * Key: the address, as hm_addr_format_ip prints it. Value: the kind, then the name of a zone, or
 * nothing for all zones. The virtual hosts in the zone resolve to this address instead of the
 * addresses of the proxies, while a member with the role holds it (floating_address.h).
 *
 * Served only with an approval: a record with the key "ROLE ADDRESS" in HM_DNS_SCOPE_APPROVALS that
 * is not older than the approved record. Only nodes with role dns or control can write approvals.
 * The role can therefore delete its record, but if it changes or re-creates the record, the
 * approval no longer applies. */

#define HM_DNS_SCOPE_APPROVALS "dns.approvals"

/* Writes the record for `addr` together with its approval, which succeeds only on a node with role
 * dns or control. `zone` is "" for all zones. Returns the write id, as hm_module_write does. */
static inline uint64_t hm_dns_approve_vhost_address(struct hm_module_ctx *ctx, const char *role,
                                                    const struct hm_addr *addr, const char *zone,
                                                    hm_ms deadline)
{
    char ip[HM_ADDR_TEXT_BYTES];
    struct hm_buf value = {NULL, 0, 0};
    struct hm_buf key = {NULL, 0, 0};
    hm_buf_printf(&value, "%c%s", HM_DNS_RECORD_VHOST_ADDRESS, zone);
    hm_buf_printf(&key, "%s %s", role, hm_addr_format_ip(addr, ip));
    struct hm_module_change changes[] = {
        {hm_scope_of_role(role, HM_DNS_SCOPE_SUFFIX), hm_bytes_of_text(ip), true,
         hm_buf_view(&value)},
        {hm_name_of(HM_DNS_SCOPE_APPROVALS), hm_buf_view(&key), true, hm_bytes_of_text("")}};
    struct hm_module_write write = {NULL, 0, changes, 2};
    uint64_t id = hm_module_write(ctx, &write, deadline);
    hm_buf_fini(&value);
    hm_buf_fini(&key);
    return id;
}

/* Returns true if `role` has an approved record for the address `ip`, given as text. `zone` then
 * receives the zone name, which is empty for all zones and valid until the current hook returns. */
static inline bool hm_dns_find_vhost_address(const struct hm_records *records, const char *role,
                                             struct hm_bytes ip, struct hm_bytes *zone)
{
    uint8_t text[HM_NAME_MAX + 1 + HM_ADDR_TEXT_BYTES];
    struct hm_name scope = hm_scope_of_role(role, HM_DNS_SCOPE_SUFFIX);
    struct hm_name approvals = hm_name_of(HM_DNS_SCOPE_APPROVALS);
    if (scope.size == 0 || ip.size == 0 || ip.size > HM_ADDR_TEXT_BYTES) {
        return false;
    }
    const struct hm_module_record *record = hm_module_find_record(records, &scope, ip);
    if (!record || record->value.size == 0 ||
        record->value.data[0] != HM_DNS_RECORD_VHOST_ADDRESS) {
        return false;
    }
    size_t role_size = strlen(role);
    struct hm_bytes key = {text, role_size + 1 + ip.size};
    memcpy(text, role, role_size);
    text[role_size] = ' ';
    memcpy(text + role_size + 1, ip.data, ip.size);
    const struct hm_module_record *approval = hm_module_find_record(records, &approvals, key);
    if (!approval || approval->index < record->index) {
        return false;
    }
    zone->data = record->value.data + 1;
    zone->size = record->value.size - 1;
    return true;
}

#ifdef __cplusplus
}
#endif

#endif
