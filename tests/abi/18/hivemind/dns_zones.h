/* Read access to the committed zones of role dns, for roles that publish records in these zones
 * (dns_records.h). Zone names are in lower case, without the final dot. A zone exists if
 * HM_SCOPE_ZONES has a record with its name. The functions require HM_FEEDS_STATE. */
#ifndef HIVEMIND_DNS_ZONES_H
#define HIVEMIND_DNS_ZONES_H

#include <hivemind/codec.h>
#include <hivemind/records.h>

#ifdef __cplusplus
extern "C" {
#endif

/* ---- settings ---- */

#define HM_DNS_SCOPE_OPTIONS "dns.zone_options" /* keys: "ZONE OPTION" */
#define HM_DNS_OPTION_DNSSEC "dnssec"

#define HM_ZONE_SETTINGS_TAG     204u /* identifies the format of the stored settings */
#define HM_ZONE_NAMESERVERS_MAX  64u
#define HM_ZONE_ADDRESSES_MAX    16u /* maximum addresses per name server or DNS node */
#define HM_ZONE_PREFIXES_MAX     64u
#define HM_ZONE_VHOSTS_ALLOW_MAX 64u

/* clang-format off */
HM_CODEC_MESSAGE(zone_nameserver, "A name server in the zone settings",
    HM_FIELD(text, name, "full name in lower case, without the final dot")
    HM_LIST(addr, addresses, HM_ZONE_ADDRESSES_MAX, "without ports"))

HM_CODEC_MESSAGE(zone_prefix, "An address prefix that has a reverse zone",
    HM_FIELD(addr, addr, "the bits after the prefix are zero")
    HM_FIELD(u8, bits, "length of the prefix"))

HM_CODEC_MESSAGE(zone_settings, "The settings of a zone; TTLs are in seconds",
    HM_FIELD(u32, ttl_service, "for services and virtual hosts")
    HM_FIELD(u32, ttl_host, "for hosts and PTR records")
    HM_FIELD(u32, ttl_zone, "for SOA and NS records, and the addresses of name servers")
    HM_FIELD(u32, ttl_negative, "for negative answers")
    HM_FIELD(u16, max_answers, "maximum number of addresses per answer")
    HM_FIELD(flag, none_healthy_nodata, "if no instance is healthy, return NODATA instead of all addresses")
    HM_LIST(zone_nameserver, nameservers, HM_ZONE_NAMESERVERS_MAX, "the primary first; empty: the zone's DNS nodes")
    HM_LIST(zone_prefix, reverse, HM_ZONE_PREFIXES_MAX, "sorted")
    HM_LIST(bytes, vhosts_allow, HM_ZONE_VHOSTS_ALLOW_MAX, "sorted domains for virtual hosts"))
/* clang-format on */

/* Appends the value of a record in HM_SCOPE_ZONES: the tag, the size and the message. */
static inline void hm_zone_settings_write(const struct hm_zone_settings *in, struct hm_buf *out)
{
    HM_LOCAL(hm_buf, body);
    hm_zone_settings_encode(in, &body);
    hm_put_varint(out, HM_ZONE_SETTINGS_TAG);
    hm_wire_put_bytes(out, hm_buf_view(&body));
}

/* Parses the untrusted value of a record in HM_SCOPE_ZONES, with its lists in `arena`. Returns
 * false, and leaves `out` unchanged, if the value is invalid. */
static inline bool hm_zone_settings_read(struct hm_bytes value, struct hm_arena *arena,
                                         struct hm_zone_settings *out)
{
    struct hm_reader in = hm_reader_of(value);
    bool has_tag = hm_get_varint(&in) == HM_ZONE_SETTINGS_TAG;
    struct hm_bytes body = hm_wire_get_bytes(&in);
    return has_tag && hm_wire_is_read(&in) && hm_zone_settings_decode(body, arena, out);
}

/* Returns true if the zone is signed with DNSSEC. */
static inline bool hm_dns_zone_has_dnssec(const struct hm_module_ctx *ctx, const char *zone)
{
    HM_LOCAL(hm_buf, key);
    hm_buf_printf(&key, "%s " HM_DNS_OPTION_DNSSEC, zone);
    const struct hm_module_record *record =
        hm_role_record(ctx, HM_DNS_SCOPE_OPTIONS, hm_buf_view(&key));
    return record && record->value.size > 0;
}

/* ---- static records ---- */

/* Keys: "ZONE NAME", followed by HM_DNS_STATIC_FILE for the records from a configuration file. */
#define HM_DNS_SCOPE_RECORDS    "dns.zone_records"
#define HM_DNS_STATIC_FILE      " file"
#define HM_DNS_STATIC_TYPES_MAX 32u /* maximum record types for one name */

/* clang-format off */
HM_CODEC_MESSAGE(dns_stored_set, "An RRset: all records of one type at one name",
    HM_FIELD(u16, type, "type of the records")
    HM_FIELD(u32, ttl, "seconds")
    HM_LIST(bytes, rdata, UINT32_MAX, "data of each record, sorted"))

HM_CODEC_MESSAGE(dns_stored_sets, "The value of a committed record of scope dns.zone_records",
    HM_LIST(dns_stored_set, sets, HM_DNS_STATIC_TYPES_MAX, "ordered by type"))
/* clang-format on */

/* Returns true if a command or the configuration has added records of `type` at `name`, which is
 * relative to the zone ("@" for the apex). Zone files are not searched. */
static inline bool hm_dns_zone_has_static_record(const struct hm_module_ctx *ctx, const char *zone,
                                                 const char *name, uint16_t type)
{
    static const char *const suffixes[] = {"", HM_DNS_STATIC_FILE};
    for (size_t i = 0; i < HM_COUNT(suffixes); i++) {
        HM_LOCAL(hm_buf, key);
        HM_LOCAL(hm_arena, arena);
        struct hm_dns_stored_sets stored;
        hm_buf_printf(&key, "%s %s%s", zone, name, suffixes[i]);
        const struct hm_module_record *record =
            hm_role_record(ctx, HM_DNS_SCOPE_RECORDS, hm_buf_view(&key));
        if (record && hm_dns_stored_sets_decode(record->value, &arena, &stored) &&
            HM_FIND(stored.sets, stored.sets_count, set, set->type == type)) {
            return true;
        }
    }
    return false;
}

#ifdef __cplusplus
}
#endif

#endif
