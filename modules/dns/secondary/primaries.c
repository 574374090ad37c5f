#include "modules/dns/secondary/primaries.h"

#include "dns_processor/settings/zone_options.h"
#include "dns_processor/wire/packet.h"

#include <hivemind/codec.h>

static const struct hm_conf_key keys[] = {
    {"from", HM_CONF_ADDRESS, HM_CONF_LIST, .required = true,
     .help = "the primary servers, tried in this order; the default port is 53"},
    {"tsig", HM_CONF_DOMAIN, .absent = "none",
     .help = "name of the TSIG key that signs transfers and notifications (see `hivemind dns key "
             "add`)"},
};
const struct hm_conf_schema hm_dns_primaries_schema = {
    keys, HM_COUNT(keys),
    "Makes the zone a secondary zone. Each DNS server that serves the zone transfers it from a "
    "primary with AXFR and IXFR."};

/* Refuses settings that do not apply to secondary zones, because the primary server decides
 * them. */
static void check_others(const struct hm_conf_node *zone, const struct hm_conf_node *source,
                         struct hm_conf_errors *errors)
{
    static const char *const theirs[] = {"nameservers",  "ttl",     "reverse", "max_answers",
                                         "none_healthy", "records", "dnssec",  "compat",
                                         "update",       "soa"};
    if (hm_conf_get(zone, "sources")->count > 1) {
        hm_conf_error(errors, &source->origin,
                      "sources: a secondary zone cannot have other sources, because the primary "
                      "controls its serial: put additional records into a subzone");
    }
    for (size_t i = 0; i < HM_COUNT(theirs); i++) {
        if (hm_conf_is_set(zone, theirs[i])) {
            hm_conf_error(errors, &hm_conf_get(zone, theirs[i])->origin,
                          "%s: not allowed in a secondary zone, whose contents come from the "
                          "primary: remove this setting",
                          theirs[i]);
        }
    }
}

void hm_dns_primaries_option(const struct hm_conf_node *zone, struct hm_buf *value,
                             struct hm_conf_errors *errors)
{
    const struct hm_conf_node *source = hm_dns_primaries_find(zone);
    struct hm_dns_name key = {0};
    if (!source) {
        return;
    }
    const struct hm_conf_node *secondary = hm_conf_get(source, "secondary");
    const struct hm_conf_node *from = hm_conf_get(secondary, "from");
    const char *tsig = hm_conf_text(secondary, "tsig");
    check_others(zone, source, errors);
    if (from->count > HM_DNS_PRIMARIES_MAX) {
        hm_conf_error(errors, &from->origin, "from: more than %u servers", HM_DNS_PRIMARIES_MAX);
    }
    if (tsig && hm_dns_name_parse(tsig, &key) != HM_OK) {
        hm_conf_error(errors, &hm_conf_get(secondary, "tsig")->origin,
                      "tsig: the key name '%s' is too long", tsig);
    }
    hm_put_varint(value, from->count);
    for (const struct hm_conf_node *at = from->first; at; at = at->next) {
        struct hm_addr addr = at->addr;
        if (addr.port == 0) {
            addr.port = HM_DNS_PORT;
        }
        hm_wire_put_addr(value, addr);
    }
    hm_wire_put_bytes(value, hm_dns_name_bytes(&key));
}

bool hm_dns_primaries_read(struct hm_bytes value, struct hm_dns_primaries *out)
{
    struct hm_reader in = hm_reader_of(value);
    struct hm_dns_primaries read = {.count = hm_wire_get_count(&in, HM_DNS_PRIMARIES_MAX)};
    for (size_t i = 0; i < read.count; i++) {
        read.addresses[i] = hm_wire_get_addr(&in);
        in.bad = in.bad || read.addresses[i].family == 0;
    }
    read.key = hm_dns_get_name(&in);
    if (!hm_wire_is_read(&in) || read.count == 0) {
        return false;
    }
    *out = read;
    return true;
}
