/* Tests a server without plugins, in a cluster whose other servers use them.
 * tests/system/plugins/test_dns_deletion.py builds such a server. */
#include "dns_processor/plugins.h"
#include "dns_processor/protocol/messages.h"
#include "dns_processor/role/subsystems.h"
#include "dns_processor/settings/zone_options.h"
#include "tests/conf_parse.h"
#include "tests/unit/dns/dns_test_zone.h"

extern const struct hm_dns_subsystem hm_dns_subsystem_without_dnssec;
extern const struct hm_dns_subsystem hm_dns_subsystem_without_secondary;
extern const struct hm_dns_subsystem hm_dns_subsystem_without_keystore;

static bool needs_image(const struct hm_dns *, const struct hm_dns_configured_zone *)
{
    return true;
}

/* Requests images as the plugin `transfer` does. */
static const struct hm_dns_subsystem image_reader = {.needs_image = needs_image};

const struct hm_dns_subsystem *const hm_dns_subsystems[] = {
    &hm_dns_subsystem_catalog_sync,
    &hm_dns_subsystem_committed_zones,
    &hm_dns_subsystem_listen_addresses,
    &hm_dns_subsystem_zone_settings_sync,
    &hm_dns_subsystem_without_dnssec,
    &hm_dns_subsystem_without_secondary,
    &hm_dns_subsystem_without_keystore,
    &hm_dns_subsystem_replies,
    &hm_dns_subsystem_zone_requests,
    &image_reader,
    NULL,
};

static void expect_rcode(struct running *running, int rcode)
{
    static const char *const names[] = {"corp.internal", "ns1.corp.internal"};
    HM_EACH(names, HM_COUNT(names), name) {
        ldns_pkt *response = query_dns(running, *name, LDNS_RR_TYPE_A);
        assert_int_equal(ldns_pkt_get_rcode(response), rcode);
        ldns_pkt_free(response);
    }
}

TEST(test_signed_zone_is_not_served)
{
    struct running running = {0};
    start_zone(&running, "");
    expect_rcode(&running, LDNS_RCODE_NOERROR);
    put_record(&running, HM_DNS_SCOPE_OPTIONS, "corp.internal dnssec", BYTES("ed25519"));
    expect_rcode(&running, LDNS_RCODE_SERVFAIL);
    expect_fact(&running, "plugin 'dnssec'");
    stop(&running);
}

TEST(test_signed_zone_is_not_published_for_transfers)
{
    for (int is_signed = 0; is_signed <= 1; is_signed++) {
        struct running running = {0};
        struct hm_dns_name apex = dns_name("corp.internal");
        set_catalog();
        start(&running, free_port(), "zones: [{name: corp.internal}]\n");
        put_zone(&running, "corp.internal", 5, NULL);
        if (is_signed) {
            put_record(&running, HM_DNS_SCOPE_OPTIONS, "corp.internal dnssec", BYTES("ed25519"));
        }
        complete(&running);
        settle(&running);
        running.ctx.now += 1000;
        hm_module.tick(&running.ctx, running.ctx.now);
        wait_until(&running, hm_dns_committed_is_current);
        struct hm_dns *dns = running.ctx.state;
        struct hm_dns_image *image = hm_dns_committed_get(dns->committed_zones, &apex);
        assert_int_equal(image == NULL, is_signed);
        hm_dns_image_release(image);
        stop(&running);
    }
}

TEST(test_secondary_zone_is_not_served)
{
    struct running running = {0};
    start_zone(&running, "");
    put_record(&running, HM_DNS_SCOPE_OPTIONS, "corp.internal sources", BYTES("secondary"));
    expect_rcode(&running, LDNS_RCODE_SERVFAIL);
    expect_fact(&running, "plugin 'secondary'");
    put_record(&running, HM_DNS_SCOPE_OPTIONS, "corp.internal sources", BYTES("records"));
    expect_rcode(&running, LDNS_RCODE_NOERROR);
    stop(&running);
}

TEST(test_peers_learn_that_the_node_has_no_secret)
{
    struct running running = {0};
    char not_found[16];
    snprintf(not_found, sizeof not_found, "status=%d ", HM_NOT_FOUND);
    start_zone(&running, "");
    hm_module.role_request(
        &running.ctx, &(struct hm_role_request){.number = HM_DNS_REQUEST_SECRET, .token = TOKEN});
    expect_answer(&running, not_found);
    stop(&running);
}

TEST(test_error_names_the_plugin_of_a_setting)
{
    static const struct hm_conf_key update = {HM_DNS_MISSING_KEY("update")};
    static const struct hm_conf_schema zone = {&update, 1, ""};
    static const struct hm_conf_key zones = {"zones", HM_CONF_MAP, HM_CONF_LIST, .child = &zone};
    static const struct hm_conf_schema section = {&zones, 1, ""};
    HM_LOCAL(hm_conf_errors, errors);
    struct hm_conf *conf;
    assert_int_equal(
        hm_conf_parse(&section, "dns", BYTES("zones: [{update: [{tsig: k}]}]"), &errors, &conf),
        HM_BAD_CONFIG);
    assert_int_equal(errors.count, 1);
    assert_non_null(strstr(errors.items[0].text, "requires the plugin 'update'"));
}
