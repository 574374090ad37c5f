/* Tests which names are private, and the refusals that wait for the node's thread. */
#include "core/role_support/notice_mailbox.h"
#include "dns_processor/server/private_names.h"
#include "tests/unit/test.h"

#include <stdio.h>

static struct hm_dns_name parse_name(const char *text)
{
    struct hm_dns_name name;
    assert_int_equal(hm_dns_name_parse(text, &name), HM_OK);
    return name;
}

static void check_name(const char *text, bool is_private)
{
    struct hm_dns_name name = parse_name(text);
    uint8_t packet[HM_DNS_HEADER_SIZE + HM_DNS_NAME_MAX + 4] = {[5] = 1};
    size_t end = HM_DNS_HEADER_SIZE + (size_t)name.size;
    struct hm_dns_query query;
    memcpy(packet + HM_DNS_HEADER_SIZE, name.wire, name.size);
    hm_dns_put16(packet + end, HM_DNS_A);
    hm_dns_put16(packet + end + 2, HM_DNS_CLASS_IN);
    assert_true(hm_dns_query_read((struct hm_bytes){packet, end + 4}, &query));
    if (hm_dns_name_is_private(hm_dns_name_bytes(&name)) != is_private ||
        hm_dns_query_is_private(&query) != is_private) {
        fail_msg("%s must be %s", text, is_private ? "private" : "public");
    }
}

TEST(test_names_in_private_domains_are_private)
{
    static const char *const private_names[] = {
        "internal", "db.corp.internal", "home.arpa",   "a.b.home.arpa",
        "nas.lan",  "x.localdomain",    "a\\000b.test"};
    static const char *const public_names[] = {
        ".",           "arpa",          "example.org", "internal.example.org",
        "myhome.arpa", "home.arpa.org", "lan.arpa",    "x.milan",
        "x.land"};
    HM_EACH(private_names, HM_COUNT(private_names), name) {
        check_name(*name, true);
    }
    HM_EACH(public_names, HM_COUNT(public_names), name) {
        check_name(*name, false);
    }
}

TEST(test_reverse_names_are_private_if_their_whole_network_is)
{
    static const char *const private_names[] = {
        "10.in-addr.arpa",      "1.0.9.10.in-addr.arpa",  "x.y.1.0.9.10.in-addr.arpa",
        "16.172.in-addr.arpa",  "31.172.in-addr.arpa",    "5.0/25.7.168.192.in-addr.arpa",
        "127.100.in-addr.arpa", "1.0.0.127.in-addr.arpa", "c.f.ip6.arpa",
        "a.7.d.f.ip6.arpa",     "b.e.f.ip6.arpa"};
    static const char *const public_names[] = {"in-addr.arpa",
                                               "172.in-addr.arpa",
                                               "32.172.in-addr.arpa",
                                               "192.in-addr.arpa",
                                               "10.0.0.11.in-addr.arpa",
                                               "266.in-addr.arpa",
                                               "128.100.in-addr.arpa",
                                               "10.x.in-addr.arpa",
                                               "ip6.arpa",
                                               "f.ip6.arpa",
                                               "c.e.f.ip6.arpa",
                                               "fd.ip6.arpa",
                                               "8.b.d.0.1.0.0.2.ip6.arpa"};
    HM_EACH(private_names, HM_COUNT(private_names), name) {
        check_name(*name, true);
    }
    HM_EACH(public_names, HM_COUNT(public_names), name) {
        check_name(*name, false);
    }
}

TEST(test_refusals_are_counted_for_a_limited_number_of_zones)
{
    struct hm_notice_mailbox mailbox = {.lock = PTHREAD_MUTEX_INITIALIZER};
    for (size_t i = 0; i < 4 * HM_NOTICE_MAILBOX_MAX; i++) {
        struct hm_notice notice = {.count = 1, .rule = HM_NOTICE_PRIVATE_ZONES};
        snprintf(notice.site, sizeof notice.site, "zone%zu.internal",
                 i % (2 * HM_NOTICE_MAILBOX_MAX));
        assert_int_equal(hm_notice_mailbox_add(&mailbox, &notice), i == 0);
    }
    struct hm_notice notices[HM_NOTICE_MAILBOX_MAX];
    assert_int_equal(hm_notice_mailbox_take(&mailbox, notices), HM_NOTICE_MAILBOX_MAX);
    assert_string_equal(notices[0].site, "zone0.internal");
    assert_int_equal(notices[0].count, 2);
    assert_int_equal(hm_notice_mailbox_take(&mailbox, notices), 0);
}
