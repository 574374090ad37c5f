#include "dns_processor/settings/zone_timers.h"

#include "dns_processor/wire/packet.h"

#include <hivemind/codec.h>

#include <string.h>

#define DAY_MS (86400ll * 1000)

static const struct hm_conf_key ttl_keys[] = {
    {"service", HM_CONF_DURATION, .min = 0, .max = HM_DNS_TTL_MAX * 1000, .fallback = "5s",
     .help = "TTL of service and virtual host records"},
    {"host", HM_CONF_DURATION, .min = 0, .max = HM_DNS_TTL_MAX * 1000, .fallback = "60s",
     .help = "TTL of host and PTR records"},
    {"zone", HM_CONF_DURATION, .min = 1000, .max = HM_DNS_TTL_MAX * 1000, .fallback = "1h",
     .help = "TTL of SOA and NS records, and of nameserver addresses"},
    {"negative", HM_CONF_DURATION, .min = 0, .max = 86400 * 1000, .fallback = "5s",
     .help = "TTL of negative answers (NXDOMAIN and NODATA)"},
};
const struct hm_conf_schema hm_dns_ttl_schema = {ttl_keys, HM_COUNT(ttl_keys),
                                                 "TTLs by kind of record, in whole seconds."};

static uint32_t read_seconds(const struct hm_conf_node *map, const char *name,
                             struct hm_conf_errors *errors)
{
    hm_ms ms = hm_conf_duration(map, name);
    if (ms % 1000) {
        hm_conf_error(errors, &hm_conf_get(map, name)->origin,
                      "%s is %llums, but a TTL must be whole seconds: use %llus", name,
                      (unsigned long long)ms, (unsigned long long)ms / 1000 + 1);
    }
    return (uint32_t)(ms / 1000);
}

void hm_dns_ttl_settings(const struct hm_conf_node *zone, struct hm_zone_settings *out,
                         struct hm_conf_errors *errors)
{
    const struct hm_conf_node *ttl = hm_conf_get(zone, "ttl");
    out->ttl_service = read_seconds(ttl, "service", errors);
    out->ttl_host = read_seconds(ttl, "host", errors);
    out->ttl_zone = read_seconds(ttl, "zone", errors);
    out->ttl_negative = read_seconds(ttl, "negative", errors);
}

/* Must match the defaults in the table below. */
const struct hm_dns_soa_settings hm_dns_soa_defaults = {
    .refresh = 60, .retry = 10, .expire = 7 * 86400};

static const struct hm_conf_key keys[] = {
    {"contact", HM_CONF_TEXT, .absent = "hostmaster@ZONE",
     .help = "email address of the zone's administrator"},
    {"refresh", HM_CONF_DURATION, .min = 1000, .max = 28 * DAY_MS, .fallback = "1m",
     .help = "how often secondaries check for changes if they receive no NOTIFY"},
    {"retry", HM_CONF_DURATION, .min = 1000, .max = 28 * DAY_MS, .fallback = "10s",
     .help = "how long secondaries wait before they retry a failed refresh"},
    {"expire", HM_CONF_DURATION, .min = 1000, .max = 365 * DAY_MS, .fallback = "7d",
     .help = "how long secondaries keep serving the zone without a successful refresh"},
};
const struct hm_conf_schema hm_dns_soa_schema = {
    keys, HM_COUNT(keys),
    "The SOA record of the zone and its reverse zones. Times are in whole seconds. The record's "
    "TTL and the negative TTL are set under `ttl`."};

/* Converts an email address to an SOA RNAME. The local part becomes the first label, even if it
 * contains dots (RFC 1035, section 8). */
static bool read_contact(const char *text, struct hm_dns_name *out)
{
    const char *at = strrchr(text, '@');
    struct hm_dns_name domain;
    if (!at || at == text || at - text > 63) {
        return false;
    }
    if (hm_dns_name_parse(at + 1, &domain) != HM_OK || domain.size <= 1) {
        return false;
    }
    struct hm_bytes local_part = {(const uint8_t *)text, (size_t)(at - text)};
    return hm_dns_name_prepend(local_part, &domain, out) == HM_OK;
}

void hm_dns_soa_option(const struct hm_conf_node *zone, struct hm_buf *value,
                       struct hm_conf_errors *errors)
{
    const struct hm_conf_node *soa = hm_conf_get(zone, "soa");
    struct hm_dns_name contact = {0};
    uint32_t times[3];
    if (!hm_conf_is_set(zone, "soa")) {
        return;
    }
    const char *text = hm_conf_text(soa, "contact");
    if (text && !read_contact(text, &contact)) {
        hm_conf_error(errors, &hm_conf_get(soa, "contact")->origin,
                      "contact: '%s' is not a valid email address, such as admin@corp.example",
                      text);
    }
    for (size_t i = 0; i < 3; i++) {
        times[i] = (uint32_t)((hm_conf_duration(soa, keys[1 + i].name) + 999) / 1000);
    }
    if (times[2] <= times[0] + times[1]) {
        hm_conf_error(errors, &hm_conf_get(soa, "expire")->origin,
                      "expire: %u s must be longer than refresh plus retry (%u s), or the zone "
                      "expires on secondaries before they retry",
                      times[2], times[0] + times[1]);
    }
    hm_wire_put_bytes(value, hm_dns_name_bytes(&contact));
    for (size_t i = 0; i < 3; i++) {
        hm_put_varint(value, times[i]);
    }
}

bool hm_dns_soa_read(struct hm_bytes value, struct hm_dns_soa_settings *out)
{
    struct hm_reader in = hm_reader_of(value);
    struct hm_dns_soa_settings read = {.contact = hm_dns_get_name(&in)};
    read.refresh = (uint32_t)hm_wire_get_at_most(&in, INT32_MAX);
    read.retry = (uint32_t)hm_wire_get_at_most(&in, INT32_MAX);
    read.expire = (uint32_t)hm_wire_get_at_most(&in, INT32_MAX);
    if (!hm_wire_is_read(&in)) {
        return false;
    }
    *out = read;
    return true;
}
