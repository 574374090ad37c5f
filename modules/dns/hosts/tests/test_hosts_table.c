/* Tests parsing and searching a hosts file. */
#include "modules/dns/hosts/hosts_table.h"
#include "tests/unit/test.h"

#include <hivemind/dns.h>

static size_t count_records(const struct hm_hosts_table *table, const char *name)
{
    uint8_t wire[HM_DNS_WIRE_NAME_MAX];
    const struct hm_hosts_record *first;
    return hm_hosts_table_find(table, (struct hm_bytes){wire, hm_dns_wire_name(name, wire)},
                               &first);
}

static bool has_subtree(const struct hm_hosts_table *table, const char *name)
{
    uint8_t wire[HM_DNS_WIRE_NAME_MAX];
    return hm_hosts_table_has_subtree(table, (struct hm_bytes){wire, hm_dns_wire_name(name, wire)});
}

TEST(test_valid_lines_survive_invalid_lines)
{
    static const char text[] = "# a comment\n"
                               "\n"
                               "10.0.0.1\tNAS.lan. alias # a comment\r\n"
                               "10.0.0.1 nas.lan\n"
                               "fd00::1 nas.lan\n"
                               "10.0.0.300 bad-address\n"
                               "10.0.0.2:80 with-port\n"
                               "10.0.0.3\n"
                               "10.0.0.4 a..b . nul\0byte good\n"
                               "0.0.0.0 blocked.example";
    struct hm_hosts_table *table =
        hm_hosts_table_parse((struct hm_bytes){(const uint8_t *)text, sizeof text - 1});
    assert_int_equal(count_records(table, "nas.lan"), 2);
    assert_int_equal(count_records(table, "alias"), 1);
    assert_int_equal(count_records(table, "1.0.0.10.in-addr.arpa"), 1);
    assert_int_equal(count_records(table, "good"), 1);
    assert_int_equal(count_records(table, "blocked.example"), 1);
    assert_int_equal(count_records(table, "0.0.0.0.in-addr.arpa"), 0);
    assert_int_equal(table->count, 8); /* includes the PTR records of fd00::1 and 10.0.0.4 */
    assert_int_equal(table->invalid_lines, 4);
    assert_int_equal(table->first_invalid_line, 6);
    assert_true(has_subtree(table, "lan"));
    assert_false(has_subtree(table, "as.lan"));
    assert_false(has_subtree(table, "x.nas.lan"));
    hm_hosts_table_free(table);
}

TEST(test_the_number_of_records_is_limited)
{
    HM_LOCAL(hm_buf, text);
    hm_buf_append_text(&text, "::");
    for (unsigned i = 0; i <= HM_HOSTS_RECORDS_MAX; i++) {
        hm_buf_append_text(&text, " a");
    }
    assert_null(hm_hosts_table_parse(hm_buf_view(&text)));
}

TEST(test_the_traces_of_an_editor_are_ignored_or_named)
{
    struct hm_hosts_table *table = hm_hosts_table_parse(
        hm_bytes_of_text("\ufeff10.0.0.1 first # \u201cx\u201d\r\n10.0.0.2\u00a0second\r\n"));
    assert_int_equal(count_records(table, "first"), 1);
    assert_int_equal(table->first_invalid_line, 2);
    assert_non_null(strstr(table->cause, "no-break space"));
    hm_hosts_table_free(table);
    table = hm_hosts_table_parse(hm_bytes_of_text("\xff\xfe#"));
    assert_true(table->has_wrong_encoding);
    assert_non_null(strstr(table->cause, "UTF-16"));
    hm_hosts_table_free(table);
}
