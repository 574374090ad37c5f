#include "modules/dns/dnssec/settings.h"

#include "dns_processor/dnssec/key.h"
#include "dns_processor/dnssec/p256.h"
#include "dns_processor/dnssec/signatures.h"
#include "dns_processor/plugins.h"

#include <string.h>

#define DAY_MS 86400000u

static const char *const algorithm_keywords[] = {"ed25519", "ecdsap256sha256", NULL};
static const char *const denial_keywords[] = {"nsec", "compact", NULL};
static const struct hm_conf_key dnssec_keys[] = {
    {"algorithm", HM_CONF_CHOICE, .choices = algorithm_keywords, .fallback = "ed25519",
     .help = "signing algorithm. Use `ecdsap256sha256`, which requires GnuTLS, if your registrar "
             "or resolvers do not support Ed25519"},
    {"denial", HM_CONF_CHOICE, .choices = denial_keywords, .fallback = "nsec",
     .help = "how to prove that a name does not exist. `nsec` lets anyone enumerate the zone. "
             "`compact` prevents that by signing each negative answer, which uses more CPU time "
             "and cannot be combined with `transfer`"},
    {"key_lifetime", HM_CONF_DURATION, .min = 30ll * 86400 * 1000, .max = 3650ll * 86400 * 1000,
     .absent = "the key is replaced only by `hivemind dns rollover`",
     .help = "key age at which a rollover starts automatically; you must still add the new DS "
             "record to the parent zone"},
};
const struct hm_conf_schema hm_dns_dnssec_schema = {dnssec_keys, HM_COUNT(dnssec_keys),
                                                    "DNSSEC signing of the zone."};

void hm_dns_dnssec_option(const struct hm_conf_node *zone, struct hm_buf *value,
                          struct hm_conf_errors *errors)
{
    if (!hm_conf_is_set(zone, "dnssec")) {
        return;
    }
    const struct hm_conf_node *dnssec = hm_conf_get(zone, "dnssec");
    const char *algorithm = hm_conf_text(dnssec, "algorithm");
    hm_buf_append_text(value, algorithm);
    if (hm_dnssec_algorithm_find(hm_bytes_of_text(algorithm)) == HM_DNSSEC_ECDSAP256SHA256 &&
        !hm_p256_is_available()) {
        hm_conf_error(errors, &hm_conf_get(dnssec, "algorithm")->origin,
                      "algorithm: %s requires " HM_P256_LIBRARY
                      ": install the Debian package libgnutls30 on all DNS nodes",
                      algorithm);
    }
    if (hm_conf_is_set(dnssec, "key_lifetime")) {
        hm_buf_printf(value, " %llu",
                      (unsigned long long)hm_conf_duration(dnssec, "key_lifetime") / DAY_MS);
    }
    if (strcmp(hm_conf_text(dnssec, "denial"), "compact") == 0) {
        hm_buf_append_text(value, " compact");
        if (hm_conf_is_set(zone, "transfer")) {
            hm_conf_error(errors, &hm_conf_get(dnssec, "denial")->origin,
                          "denial: secondaries cannot sign, so a zone with `transfer` needs "
                          "`denial: nsec`");
        }
    }
}

void hm_dns_dnssec_warn_of_expiry(struct hm_dns *dns, const struct hm_conf_node *section,
                                  struct hm_conf_errors *)
{
    for (const struct hm_conf_node *zone = hm_conf_first(section, "zones"); zone;
         zone = zone->next) {
        hm_ms expire_ms = hm_conf_duration(hm_conf_get(zone, "soa"), "expire");
        if (hm_conf_is_set(zone, "dnssec") && hm_conf_is_set(zone, "transfer") &&
            expire_ms >= HM_DNSSEC_VALIDITY_MIN_S * 1000ull) {
            hm_module_log(
                dns->ctx, HM_LOG_WARN, "SOA expire time outlasts the signatures",
                "zone=%s reason=\"a disconnected secondary would serve expired signatures, "
                "which resolvers reject\" next=\"set soa.expire below %ud\"",
                hm_conf_text(zone, "name"), HM_DNSSEC_VALIDITY_MIN_S / HM_DNSSEC_DAY_S);
        }
    }
}
