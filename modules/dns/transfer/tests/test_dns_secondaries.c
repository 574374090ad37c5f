/* Tests parsing, encoding and decoding of a zone's `transfer` setting. */
#include "core/conf/error_list.h"
#include "core/conf/parser.h"
#include "modules/dns/transfer/secondaries.h"
#include "tests/conf_parse.h"
#include "tests/unit/test.h"

#include <stdlib.h>

static const struct hm_conf_key key = {
    .name = "transfer", .type = HM_CONF_MAP, .child = &hm_dns_transfer_schema, .help = "it"};
static const struct hm_conf_schema schema = {&key, 1, "a zone"};

/* Returns the encoded value of a setting. `error` is the expected error message, or NULL. */
static struct hm_buf value_of(const char *text, const char *error)
{
    struct hm_conf_errors errors = {0};
    struct hm_conf *conf;
    struct hm_buf value = {0};
    assert_int_equal(hm_conf_parse(&schema, "a", hm_bytes_of_text(text), &errors, &conf), HM_OK);
    hm_dns_secondaries_option(hm_conf_root(conf), &value, &errors);
    assert_int_equal(errors.count, error != NULL);
    if (error) {
        assert_non_null(strstr(errors.items[0].text, error));
    }
    hm_conf_errors_fini(&errors);
    hm_conf_free(conf);
    return value;
}

static bool may(const struct hm_dns_secondaries *secondaries, const char *text)
{
    struct hm_addr addr;
    assert_true(hm_addr_parse(text, 0, &addr));
    return hm_prefix_set_contains(&secondaries->to, &addr);
}

static struct hm_dns_name name_of(const char *text)
{
    struct hm_dns_name name;
    assert_int_equal(hm_dns_name_parse(text, &name), HM_OK);
    return name;
}

/* Any of several keys is accepted. The keys after the first are stored in a separate option. */
TEST(test_any_of_several_keys_is_accepted)
{
    static const char text[] = "transfer: {tsig: [ns2, k8s, third]}";
    struct hm_conf_errors errors = {0};
    struct hm_conf *conf;
    struct hm_buf more = {0};
    struct hm_dns_secondaries read;
    struct hm_dns_name names[] = {name_of("ns2"), name_of("k8s"), name_of("third"), name_of("x")};
    struct hm_buf value = value_of(text, NULL);
    struct hm_buf alone = value_of("transfer: {tsig: ns2}", NULL);
    assert_true(hm_bytes_equal(hm_buf_view(&value), hm_buf_view(&alone)));
    assert_int_equal(hm_conf_parse(&schema, "a", hm_bytes_of_text(text), &errors, &conf), HM_OK);
    hm_dns_secondaries_keys_option(hm_conf_root(conf), &more, &errors);
    hm_conf_free(conf);
    assert_true(hm_dns_secondaries_read(hm_buf_view(&value), hm_buf_view(&more), &read));
    for (size_t i = 0; i < 4; i++) {
        assert_int_equal(hm_dns_secondaries_accept_key(&read, &names[i]), i < 3);
    }
    assert_false(hm_dns_secondaries_accept_key(&read, NULL));
    hm_dns_secondaries_fini(&read);
    assert_false(
        hm_dns_secondaries_read(hm_buf_view(&value), (struct hm_bytes){more.data, 3}, &read));
    hm_buf_fini(&value);
    hm_buf_fini(&alone);
    hm_buf_fini(&more);
}

TEST(test_transfer_settings_are_parsed)
{
    struct hm_dns_secondaries read;
    struct hm_buf value =
        value_of("transfer: {to: [10.0.1.0/24, 10.0.0.53, 'fd00::1'], tsig: NS2}", NULL);
    assert_true(hm_dns_secondaries_read(hm_buf_view(&value), (struct hm_bytes){0}, &read));
    assert_true(may(&read, "10.0.0.53") && may(&read, "10.0.1.77") && may(&read, "fd00::1"));
    assert_false(may(&read, "10.0.0.54") || may(&read, "10.0.2.0") || may(&read, "fd00::2"));
    assert_int_equal(read.notify_count, 2); /* the single addresses */
    assert_int_equal(read.notify[0].port, 53);
    assert_int_equal(read.key_count, 1);
    assert_memory_equal(read.keys[0].wire, "\003ns2", 5);
    hm_dns_secondaries_fini(&read);
    for (size_t size = 0; size < value.size; size++) { /* every truncation is rejected */
        assert_false(hm_dns_secondaries_read((struct hm_bytes){value.data, size},
                                             (struct hm_bytes){0}, &read));
    }
    hm_buf_fini(&value);
    static const uint8_t endless[] = {0, 1, 0x80, 0}; /* an unterminated key name */
    assert_false(hm_dns_secondaries_read((struct hm_bytes){endless, sizeof endless},
                                         (struct hm_bytes){0}, &read));
    value = value_of("{}", NULL);
    assert_int_equal(value.size, 0);
}

/* Equivalent files encode to the same bytes on all nodes. */
TEST(test_equivalent_settings_encode_identically)
{
    struct hm_buf value = value_of("transfer: {to: [10.0.1.0/24, 10.0.0.53]}", NULL);
    static const char *const same[] = {
        "transfer: {to: [10.0.0.53/32, 10.0.1.0/24, 10.0.1.128/25]}",
        "transfer: {to: [10.0.0.53, 10.0.0.53, 10.0.1.0/24], notify: ['10.0.0.53:53']}",
    };
    for (size_t i = 0; i < sizeof same / sizeof *same; i++) {
        struct hm_buf other = value_of(same[i], NULL);
        assert_true(hm_bytes_equal(hm_buf_view(&value), hm_buf_view(&other)));
        hm_buf_fini(&other);
    }
    struct hm_buf silent = value_of("transfer: {to: [10.0.1.0/24, 10.0.0.53], notify: []}", NULL);
    assert_false(hm_bytes_equal(hm_buf_view(&value), hm_buf_view(&silent)));
    hm_buf_fini(&silent);
    hm_buf_fini(&value);
}

TEST(test_invalid_transfer_settings_are_rejected)
{
    static const struct {
        const char *text;
        const char *error;
    } rows[] = {
        {"transfer: {notify: [10.0.0.53]}", "transfer: set `to`"},
        {"transfer: {to: [10.0.0.1/24]}", "is not a network prefix"},
        {"transfer: {to: [ns2]}", "is not an IP address"},
    };
    for (size_t i = 0; i < sizeof rows / sizeof *rows; i++) {
        struct hm_buf value = value_of(rows[i].text, rows[i].error);
        hm_buf_fini(&value);
    }
}
