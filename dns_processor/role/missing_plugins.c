/* The subsystems that replace plugins in a build that omits them. Another node may commit a signed
 * or secondary zone. This node would serve that zone without signatures or without records, so it
 * answers SERVFAIL instead, and resolvers try another server. */
#include "dns_processor/adapter/catalog_sync.h"
#include "dns_processor/role/subsystems.h"

static void report_missing_plugin(struct hm_dns *dns, const char *zone, const char *plugin)
{
    HM_LOCAL(hm_buf, key);
    hm_buf_printf(&key, HM_STATUS_FIELD_FAILING "zone %s", zone);
    hm_module_status_field(
        dns->ctx, hm_buf_text(&key),
        "this node returns SERVFAIL, because its build does not contain the plugin '%s'; hivemind "
        "dns zones  # install a build with the plugin, or remove the zone from this node",
        plugin);
}

/* ---- signed zones ---- */

static bool is_signed(const struct hm_dns *dns, const char *zone)
{
    return hm_dns_zone_option(hm_module_records(dns->ctx), zone, HM_DNS_OPTION_DNSSEC, NULL);
}

static void follow_dnssec_option(struct hm_dns *dns, const struct hm_change_note *note)
{
    if (note->kind == HM_CHANGE_RECORD && hm_name_is(&note->scope, HM_DNS_SCOPE_OPTIONS) &&
        hm_text_is(hm_dns_key_tail(note->key), HM_DNS_OPTION_DNSSEC)) {
        hm_dns_catalog_sync_zones(dns, true);
    }
}

static void disable_signed_zones(struct hm_dns *dns, struct hm_dns_zone_config *configs)
{
    for (size_t i = 0; i < dns->zones.count; i++) {
        configs[i].pending = configs[i].pending || is_signed(dns, dns->zones.items[i].name);
    }
}

/* Keeps secondaries from receiving a signed zone without its signatures. */
static bool find_no_signer(const struct hm_dns *dns, const char *zone,
                           const struct hm_dnssec_signer **out)
{
    *out = NULL;
    return !is_signed(dns, zone);
}

static void report_signed_zones(struct hm_dns *dns)
{
    HM_EACH(dns->zones.items, dns->zones.count, zone) {
        if (is_signed(dns, zone->name)) {
            report_missing_plugin(dns, zone->name, "dnssec");
        }
    }
}

const struct hm_dns_subsystem hm_dns_subsystem_without_dnssec = {
    .changed = follow_dnssec_option,
    .configure_zones = disable_signed_zones,
    .find_signer = find_no_signer,
    .status = report_signed_zones,
};

/* ---- secondary zones ---- */

static void disable_secondary_zones(struct hm_dns *dns, struct hm_dns_zone_config *configs)
{
    for (size_t i = 0; i < dns->zones.count; i++) {
        if (dns->zones.items[i].sources == HM_DNS_SOURCES_SECONDARY) {
            hm_dns_zone_config_set_secondary(&configs[i], NULL);
        }
    }
}

static void report_secondary_zones(struct hm_dns *dns)
{
    HM_EACH(dns->zones.items, dns->zones.count, zone) {
        if (zone->sources == HM_DNS_SOURCES_SECONDARY) {
            report_missing_plugin(dns, zone->name, "secondary");
        }
    }
}

const struct hm_dns_subsystem hm_dns_subsystem_without_secondary = {
    .configure_zones = disable_secondary_zones,
    .status = report_secondary_zones,
};

/* ---- the secret that encrypts keys ---- */

/* After any other error, the requesting node must assume that this node has the secret. */
static bool deny_having_secret(struct hm_dns *dns, const struct hm_role_request *request)
{
    if (request->number != HM_DNS_REQUEST_SECRET) {
        return false;
    }
    hm_dns_reply(dns, request->token, HM_NOT_FOUND,
                 "this node's build does not contain the plugin 'keystore'");
    return true;
}

const struct hm_dns_subsystem hm_dns_subsystem_without_keystore = {.requested = deny_having_secret};
