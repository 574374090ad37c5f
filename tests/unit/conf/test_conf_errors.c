/* Tests every configuration error, including its position and message. */
#include "core/conf/value.h"
#include "tests/conf_parse.h"
#include "tests/unit/conf/conf_fixture.h"

#include <string.h>

/* Parses `text`, and compares all printed errors with `expected`. */
static void expect_errors(struct fixture *fixture, struct hm_bytes text, const char *expected)
{
    struct hm_conf *conf = NULL;
    enum hm_status status = hm_conf_parse(fixture->schema, "a.yaml", text, &fixture->errors, &conf);
    assert_string_equal(printed_errors(fixture), expected);
    assert_int_equal(status, HM_BAD_CONFIG);
    assert_null(conf);
    hm_conf_errors_fini(&fixture->errors);
}

struct error_case {
    const char *text;
    const char *errors;
};

static void expect_all(struct fixture *fixture, const struct error_case *cases, size_t count)
{
    for (size_t i = 0; i < count; i++) {
        expect_errors(fixture, hm_bytes_of_text(cases[i].text), cases[i].errors);
    }
}

TEST(test_key_errors_are_reported_with_a_fix, set_up, tear_down)
{
    static const struct error_case cases[] = {
        {"key_file: /k\n"
         "roles: [host]\n"
         "jion: [a]\n"
         "frobnicate: {a: b}\n",
         "a.yaml:3:1: unknown key 'jion': did you mean 'join'?\n"
         "a.yaml:4:1: unknown key 'frobnicate': if this is a module's section, add the module to "
         "'roles' or 'middlewares'; otherwise remove the key\n"},
        {"roles: [host]\n",
         "a.yaml:1:1: key_file is missing: file with the cluster key, created by `hivemind "
         "keygen`; it must be owned by the user that runs the node and have mode 0600\n"},
        {"# nothing\n",
         "a.yaml:1:1: key_file is missing: file with the cluster key, created by `hivemind "
         "keygen`; it must be owned by the user that runs the node and have mode 0600\n"
         "a.yaml:1:1: roles is missing: roles of the node; each role is implemented by a module\n"},
        {"key_file: /k\n"
         "roles: []\n",
         "a.yaml:1:1: roles is missing: roles of the node; each role is implemented by a module\n"},
        {"key_file: /k\n"
         "roles: [host]\n"
         "store: {sets: [a]}\n",
         "a.yaml:3:1: store belongs to module store, which this node does not load: add store to "
         "'roles' or 'middlewares', or remove the key\n"},
        {"key_file: /k\n"
         "roles: [host]\n"
         "name: a\n"
         "control: {bootstrap: yes, bootstrap: no}\n"
         "name: b\n",
         "a.yaml:4:27: 'bootstrap' is set twice: first at a.yaml:4:11; remove one\n"
         "a.yaml:5:1: 'name' is set twice: first at a.yaml:3:1; remove one\n"},
        {"key_file: /k\n"
         "roles: [host]\n"
         "services:\n"
         "  - name: web\n"
         "    port: 80\n"
         "    prot: 3\n"
         "    vhost: [a.b]\n"
         "    xyz: 1\n",
         "a.yaml:6:5: unknown key 'prot' in services: did you mean 'port'?\n"
         "a.yaml:7:5: unknown key 'vhost' in services: did you mean 'vhosts'?\n"
         "a.yaml:8:5: unknown key 'xyz' in services: valid keys are name, port, files, spa, php, "
         "hide, to, address, weight, "
         "tags, "
         "vhosts, internal, sticky, sticky_cookie, backend_https, backup, udp, check\n"},
        {"key_file: /k\n"
         "roles: [host]\n"
         "services:\n"
         "  - port: 1\n"
         "  - name: b\n"
         "    port: 2\n"
         "    check: {interval: 3s}\n"
         "  - name: c\n"
         "    port: 3\n"
         "    check: {http: /x, tcp: true}\n",
         "a.yaml:4:5: this entry of 'services' needs the key 'name' (service name; all instances "
         "of "
         "a service use the same name)\n"
         "a.yaml:7:12: this entry of 'check' needs one of these keys: tcp, http, https, grpc, "
         "command, none\n"
         "a.yaml:10:23: 'http' and 'tcp' are mutually exclusive: set only one of them\n"},
        {"key_file: /k\n"
         "roles: [host]\n"
         "roles: [dns]\n"
         "dns: {cache: 1K}\n"
         "dns: {motd: a}\n",
         "a.yaml:3:1: 'roles' is set twice: first at a.yaml:2:1; remove one\n"
         "a.yaml:5:1: 'dns' is set twice: first at a.yaml:4:1; remove one\n"},
        {"key_file: /k\n"
         "port: 80\n"
         "interval: 2s\n"
         "roles: [host]\n"
         "dns:\n"
         "  serve_joins: no\n"
         "  sets: [a]\n",
         "a.yaml:2:1: unknown key 'port': it belongs in services\n"
         "a.yaml:3:1: unknown key 'interval': it belongs in services.check\n"
         "a.yaml:6:3: unknown key 'serve_joins' in dns: it belongs at the top level, without "
         "indentation\n"
         "a.yaml:7:3: unknown key 'sets' in dns: valid keys are listen, zones, none_healthy, "
         "cache, "
         "motd, limits\n"},
        {"? [a, b]\n"
         ": c\n"
         "key_file: /k\n"
         "roles: [host]\n",
         "a.yaml:1:3: a key must be a single word, not a list\n"},
    };
    expect_all(*test_state, cases, COUNT(cases));
}

TEST(test_structure_errors_are_reported_with_a_fix, set_up, tear_down)
{
    static const struct error_case cases[] = {
        {"- a\n", "a.yaml:1:1: the file must be a map, not a list: write 'name: value' lines\n"},
        {"key_file:/k\n",
         "a.yaml:1:1: the file must be a map, not a single value: write 'name: value' lines\n"},
        {"key_file: /k\n"
         "roles: {host: yes}\n"
         "name: [a]\n"
         "services: web\n"
         "dns: [a]\n",
         "a.yaml:2:8: roles must be a list, not a map: write [one, two]\n"
         "a.yaml:3:7: name must be a DNS label, not a list: use letters, digits and inner hyphens, "
         "at "
         "most 63 characters\n"
         "a.yaml:4:11: services must be a list, not a single value: write - before each entry\n"
         "a.yaml:5:6: dns must be a map, not a list: write 'name: value' lines\n"},
        {"key_file: /k\n"
         "roles: [host]\n"
         "services: [web]\n"
         "name: ~\n"
         "join: [[a]]\n"
         "log_level: {a: b}\n",
         "a.yaml:3:12: services must be a map, not a single value: write 'name: value' lines\n"
         "a.yaml:4:7: name has no value: specify a DNS label, or remove the line\n"
         "a.yaml:5:8: join must be an address or host name, not a list: use IP, NAME, IP:PORT or "
         "NAME:PORT, as in 10.0.0.1 or \"[2001:db8::1]:9610\"\n"
         "a.yaml:6:12: log_level must be one of the choices, not a map\n"},
        {"key_file:\n"
         "roles: [host]\n",
         "a.yaml:1:10: key_file has no value: specify an absolute path, or remove the line\n"},
        {"key_file: /k\n"
         "roles: [host]\n"
         "dns: {limits: 3, zones: [{name: a, nameservers: [x]}]}\n",
         "a.yaml:3:15: limits must be a map, not a single value: write 'name: value' lines "
         "(a table)\n"
         "a.yaml:3:49: nameservers must be a map, not a list: write 'name: value' lines\n"},
    };
    expect_all(*test_state, cases, COUNT(cases));
}

TEST(test_invalid_values_are_reported_with_a_fix, set_up, tear_down)
{
    static const struct error_case cases[] = {
        {"key_file: k\n"
         "roles: [-x, ..]\n"
         "log_level: inof\n"
         "serve_joins: maybe\n"
         "advertise: node\n",
         "a.yaml:1:11: key_file: this is not an absolute path: the path must start with /\n"
         "a.yaml:2:9: roles: '-x' is not a DNS label: use letters, digits and inner hyphens, at "
         "most 63 characters\n"
         "a.yaml:2:13: roles: '..' is not a DNS label: replace this placeholder with the existing "
         "values\n"
         "a.yaml:3:12: log_level: unknown value 'inof': did you mean 'info'?\n"
         "a.yaml:4:14: serve_joins: 'maybe' is not a boolean: use true or false\n"
         "a.yaml:5:12: advertise: 'node' is not an address: use IP or IP:PORT, as in "
         "10.0.0.1:9610 or \"[2001:db8::1]:9610\"\n"},
        {"key_file: /k\n"
         "roles: [host]\n"
         "log_level: loud\n"
         "join: [10.0.0.256, \"a:0\", \"10.0.0.1:70000\"]\n",
         "a.yaml:3:12: log_level: unknown value 'loud': use one of error, warn, info, debug\n"
         "a.yaml:4:8: join: '10.0.0.256' is not an address or host name: use IP, NAME, IP:PORT "
         "or NAME:PORT, as in 10.0.0.1 or \"[2001:db8::1]:9610\"\n"
         "a.yaml:4:20: join: 'a:0' is not an address or host name: use IP, NAME, IP:PORT or "
         "NAME:PORT, as in 10.0.0.1 or \"[2001:db8::1]:9610\"\n"
         "a.yaml:4:27: join: '10.0.0.1:70000' is not an address or host name: use IP, NAME, "
         "IP:PORT or NAME:PORT, as in 10.0.0.1 or \"[2001:db8::1]:9610\"\n"},
        {"key_file: /k\n"
         "roles: [host]\n"
         "addresses: [\"[::1]\", \"10.0.0.1:80\", 10.0.0]\n",
         "a.yaml:3:13: addresses: '[::1]' is not an IP address: use an address such as 10.0.0.1 or "
         "\"2001:db8::1\"\n"
         "a.yaml:3:22: addresses: '10.0.0.1:80' is not an IP address: use an address such as "
         "10.0.0.1 or "
         "\"2001:db8::1\"\n"
         "a.yaml:3:37: addresses: '10.0.0' is not an IP address: use an address such as 10.0.0.1 "
         "or "
         "\"2001:db8::1\"\n"},
        {"key_file: /k\n"
         "roles: [host]\n"
         "services:\n"
         "  - {name: _tcp, port: 70000}\n"
         "  - {name: a b, port: 010}\n"
         "  - {name: 80, port: 0x50}\n"
         "  - {name: a, port: -1, weight: 0}\n",
         "a.yaml:4:12: name: '_tcp' is not a service name: use letters, digits, inner hyphens and "
         "underscores, at most 63 characters and at least one letter\n"
         "a.yaml:4:24: port: 70000 is not between 1 and 65535\n"
         "a.yaml:5:12: name: 'a b' is not a service name: use letters, digits, inner hyphens and "
         "underscores, at most 63 characters and at least one letter\n"
         "a.yaml:5:23: port: '010' is not an integer: use only digits, for example 10\n"
         "a.yaml:6:12: name: '80' is not a service name: use letters, digits, inner hyphens and "
         "underscores, at most 63 characters and at least one letter\n"
         "a.yaml:6:22: port: '0x50' is not an integer: use only digits, for example 10\n"
         "a.yaml:7:21: port: -1 is not between 1 and 65535\n"
         "a.yaml:7:33: weight: 0 is not between 1 and 65535\n"},
    };
    expect_all(*test_state, cases, COUNT(cases));
}

TEST(test_invalid_units_and_zones_are_reported, set_up, tear_down)
{
    static const struct error_case cases[] = {
        {"key_file: /k\n"
         "roles: [host]\n"
         "services:\n"
         "  - {name: a, port: 1, check: {tcp: yes, interval: 5, timeout: 1.5s}}\n"
         "  - {name: a, port: 1, check: {tcp: yes, interval: 1ms}}\n"
         "  - {name: a, port: 1, check: {tcp: yes, interval: 99999999999999999999s}}\n",
         "a.yaml:4:52: interval: '5' is not a duration: use a number with a unit, as in 500ms, "
         "2s, 5m, 1h, 7d\n"
         "a.yaml:4:64: timeout: '1.5s' is not a duration: use a number with a unit, as in "
         "500ms, 2s, 5m, 1h, 7d\n"
         "a.yaml:5:52: interval: 1ms is not between 100ms and 1h\n"
         "a.yaml:6:52: interval: '99999999999999999999s' is not a duration: use a number with a "
         "unit, as in 500ms, 2s, 5m, 1h, 7d\n"},
        {"key_file: /k\n"
         "roles: [host]\n"
         "dns:\n"
         "  cache: 3X\n"
         "  motd: 12345678901234567\n"
         "  none_healthy: nodat\n"
         "  limits: {a: 10, a: 3, \"\": 4}\n",
         "a.yaml:4:10: cache: '3X' is not a size: use a number of bytes, or a unit as in 64K, 10M, "
         "1G\n"
         "a.yaml:5:9: motd: its length is not between 1 and 16\n"
         "a.yaml:6:17: none_healthy: unknown value 'nodat': did you mean 'nodata'?\n"
         "a.yaml:7:15: limits: 10 is not between 1 and 9\n"
         "a.yaml:7:19: 'a' is set twice: first at a.yaml:7:12; remove one\n"
         "a.yaml:7:25: limits: the name '' is not a string\n"},
        {"key_file: /k\n"
         "roles: [host]\n"
         "dns:\n"
         "  zones:\n"
         "    - name: a..b\n"
         "      nameservers: {n_1: 10.0.0.1, ns2: [10.0.0.1, x]}\n"
         "      reverse: [10.0.0.1/16, 10.0.0.0/33, 10.0.0.0, \"2001:db8::/32\"]\n",
         "a.yaml:5:13: name: 'a..b' is not a domain name: use labels separated by dots, as in "
         "corp.internal; write internationalized names in Punycode (xn--..)\n"
         "a.yaml:6:21: nameservers: the name 'n_1' is not a DNS label: use letters, digits and "
         "inner hyphens, at most 63 characters\n"
         "a.yaml:6:52: nameservers: 'x' is not an IP address: use an address such as 10.0.0.1 or "
         "\"2001:db8::1\"\n"
         "a.yaml:7:17: reverse: '10.0.0.1/16' is not a network prefix: use CIDR notation with all "
         "host bits zero, as in 10.0.0.0/16\n"
         "a.yaml:7:30: reverse: '10.0.0.0/33' is not a network prefix: use CIDR notation with all "
         "host bits zero, as in 10.0.0.0/16\n"
         "a.yaml:7:43: reverse: '10.0.0.0' is not a network prefix: use CIDR notation with all "
         "host bits zero, as in 10.0.0.0/16\n"},
    };
    expect_all(*test_state, cases, COUNT(cases));
}

TEST(test_yaml_syntax_errors_are_reported_with_a_fix, set_up, tear_down)
{
    static const struct error_case cases[] = {
        {"key_file: /k\n"
         "roles: [host]\n"
         "\tname: x\n",
         "a.yaml:3:1: invalid YAML: found character that cannot start any token: indent with "
         "spaces, not tabs; quote values that begin with @, ` or %\n"},
        {"key_file: /k\n"
         "roles: [host\n"
         "name: x\n",
         "a.yaml:2:9: roles: 'host name' is not a DNS label: use letters, digits and inner "
         "hyphens, at most 63 characters\n"
         "a.yaml:3:5: invalid YAML: did not find expected ',' or ']' (while parsing a flow "
         "sequence "
         "that begins at line 2): close the list with ]\n"},
        {"key_file: /k\n"
         "  roles: [host]\n",
         "a.yaml:2:8: invalid YAML: mapping values are not allowed in this context: write one "
         "'key: value' per line, with the same indentation; quote values that contain ': '\n"},
        {"key_file: \"/k\n"
         "roles: 3\n",
         "a.yaml:3:1: invalid YAML: found unexpected end of stream (while scanning a quoted scalar "
         "that begins at line 1): a quote or bracket was not closed\n"},
        {"key_file: *.example.org\n",
         "a.yaml:1:12: invalid YAML: did not find expected alphabetic or numeric character: "
         "quote values that begin with * or &, as in \"*.example.org\"\n"},
        {"key_file: @x\n",
         "a.yaml:1:11: invalid YAML: found character that cannot start any token: "
         "indent with spaces, not tabs; quote values that begin with @, ` or %\n"},
        {"key_file: /k\n"
         "join: [::1]\n",
         "a.yaml:2:8: invalid YAML: did not find expected node content: expected a value; IPv6 "
         "addresses must be quoted, as in \"::1\" or \"[::1]:9610\"\n"},
        {"\xef\xbb\xbfkey_file: k\n"
         "roles: [host]\n",
         "a.yaml:1:11: key_file: this is not an absolute path: the path must start with /\n"},
        {"key_file: - a\n",
         "a.yaml:1:11: invalid YAML: block sequence entries are not allowed in this "
         "context: begin the list on the line below its key\n"},
        {"key_file: &a /k\n"
         "roles: [*a]\n"
         "name: !!str x\n",
         "a.yaml:1:11: anchors (&name) are not supported: remove the anchor\n"
         "a.yaml:2:9: aliases (*name) are not supported: write the value explicitly\n"
         "a.yaml:3:7: tags (!name) are not supported: remove the tag\n"},
        {"key_file: /k\n"
         "roles: [host]\n"
         "<<: *x\n",
         "a.yaml:3:1: unknown key '<<': YAML merge keys are not supported; write each key "
         "explicitly\n"
         "a.yaml:3:5: aliases (*name) are not supported: write the value explicitly\n"},
        {"key_file: /k\n"
         "roles: [host]\n"
         "---\n"
         "key_file: /x\n",
         "a.yaml:3:1: multiple YAML documents (---) are not supported: move this document to a "
         "separate file in conf.d\n"},
        {"key_file: /k\n"
         "roles: [host]\n"
         "name: \"a\\0b\"\n",
         "a.yaml:3:7: a NUL character is not allowed: remove it\n"},
        {"key_file: /k\n"
         "roles: [host]\n"
         "name: \"\\e[31mred\"\n",
         "a.yaml:3:7: name: '?[31mred' is not a DNS label: use letters, digits and inner hyphens, "
         "at most 63 characters\n"},
        {"key_file: /k\n"
         "roles: [host]\n"
         "name: \001\n",
         "a.yaml:3:7: invalid YAML: control characters are not allowed: check that this is a text "
         "file\n"},
    };
    expect_all(*test_state, cases, COUNT(cases));
}

TEST(test_input_beyond_the_parser_limits_is_rejected, set_up, tear_down)
{
    struct fixture *fixture = *test_state;
    struct hm_buf text = {0};
    hm_buf_append_text(&text, "a: ");
    for (int i = 0; i < 40; i++) {
        hm_buf_append_text(&text, "[");
    }
    expect_errors(fixture, hm_buf_view(&text),
                  "a.yaml:1:1: unknown key 'a': if this is a module's section, add the module to "
                  "'roles' or 'middlewares'; otherwise remove the key\n"
                  "a.yaml:1:35: nested deeper than 32 levels\n");
    hm_buf_clear(&text);
    hm_buf_append_text(&text, "join: [");
    for (int i = 0; i < 262144; i++) {
        hm_buf_append_text(&text, "a,");
    }
    expect_errors(fixture, hm_buf_view(&text),
                  "a.yaml:1:524290: more than 262144 values in one file\n");
    hm_buf_clear(&text);
    memset(hm_buf_extend(&text, HM_CONF_BYTES_MAX + 1), '#', HM_CONF_BYTES_MAX + 1);
    expect_errors(fixture, hm_buf_view(&text),
                  "a.yaml:1:1: the file is larger than 4 MiB: split it into files in conf.d\n");
    hm_buf_clear(&text);
    hm_buf_append_text(&text, NEEDED "dns: {motd: ");
    memset(hm_buf_extend(&text, 4097), 'x', 4097);
    hm_buf_append_text(&text, "}\n");
    expect_errors(fixture, hm_buf_view(&text),
                  "a.yaml:3:13: the value is longer than 4096 bytes: shorten it\n");
    hm_buf_clear(&text);
    hm_buf_append_text(&text, NEEDED "dns: {limits: {");
    for (int i = 0; i < 1025; i++) {
        hm_buf_printf(&text, "%sk%d: 1", i ? ",\n" : "", i);
    }
    hm_buf_append_text(&text, "}}\n");
    expect_errors(
        fixture, hm_buf_view(&text),
        "a.yaml:1027:1: limits has more than 1024 entries: remove the remaining entries\n");
    hm_buf_fini(&text);
}

/* Third parties write module schemas, so an invalid schema row is reported as an error instead
 * of aborting. */
TEST(test_an_invalid_schema_row_is_reported, set_up, tear_down)
{
    static const struct hm_conf_key keys[] = {
        {.name = "most",
         .type = HM_CONF_DURATION,
         .help = "h",
         .fallback = "48h",
         .min = 1,
         .max = 1000},
        {.name = "some",
         .type = HM_CONF_INTEGER,
         .shape = HM_CONF_LIST,
         .help = "h",
         .fallback = "1, b"},
        {.name = "least", .type = HM_CONF_DURATION, .help = "h", .fallback = "2s", .min = 1000}};
    static const struct hm_conf_schema schema = {keys, COUNT(keys), "h"};
    struct fixture *fixture = *test_state;
    fixture->schema = &schema;
    expect_errors(fixture, hm_bytes_of_text("least: 3s\n"),
                  "a.yaml:1:1: the default of most is invalid: 48h is not between 1ms and 1s; fix "
                  "it in the module's source code, or set most\n"
                  "a.yaml:1:1: the default of some is invalid: 'b' is not an integer: use only "
                  "digits, for example 10; fix it in the module's source code, or set some\n");
    expect_errors(fixture, hm_bytes_of_text("{most: 1s, some: 1, least: 10ms}\n"),
                  "a.yaml:1:28: least: 10ms is less than 1s\n");
    hm_conf_free(parse(fixture, "{most: 1s, some: 1}\n"));
}

TEST(test_invalid_utf8_is_rejected, set_up, tear_down)
{
    expect_errors(*test_state, hm_bytes_of_text("key_file: /k\nname: \xc3\xa9\xff\n"),
                  "a.yaml:2:8: invalid YAML: the text is not UTF-8\n");
    /* Columns count characters, and a long value is truncated at a character boundary. */
    expect_errors(
        *test_state, hm_bytes_of_text(NEEDED "addresses: [\"\xc3\xa9\", -a]\n"),
        "a.yaml:3:13: addresses: '\xc3\xa9' is not an IP address: use an address such as "
        "10.0.0.1 or \"2001:db8::1\"\n"
        "a.yaml:3:18: addresses: '-a' is not an IP address: use an address such as 10.0.0.1 or "
        "\"2001:db8::1\"\n");
    assert_string_equal(HM_QUOTED("1234567890-1234567890-1234567890-1234567890-1234567890-12345678"
                                  "\xc3\xa9 and more \x1b"),
                        "'1234567890-1234567890-1234567890-1234567890-1234567890-12345678...'");
}

/* Users sometimes paste a secret where its file name or key name belongs. */
TEST(test_secrets_are_hidden)
{
    static const struct {
        const char *text, *quoted;
    } cases[] = {
        {"0123456789abcdef0123456789abcdef0123456789abcdef0123456789abcde", "'(hidden)'"},
        {"/etc/0123456789abcdef0123456789abcdef0", "'(hidden)'"},
        {"node 0123456789abcdef0123456789abcdef", "'node 0123456789abcdef0123456789abcdef'"},
        {"hm1-47JIX2H6VFSLIIMNZRJIDLZGCEGQTWMRLJTSXDKOSDOWFR42LRYB6@10.0.0.1",
         "'hm1-(hidden)@10.0.0.1'"},
        {"ns2:xK7n/b8gXUt0fZjMg/W6iSm1KHokx3cG/onqDUYgekI=", "'ns2:(hidden)='"},
        {"/opt/hivemind2/modules/of/another/one.so", "'/opt/hivemind2/modules/of/another/one.so'"},
        {"averylongnameofaserviceinlowercaseletters",
         "'averylongnameofaserviceinlowercaseletters'"},
    };
    for (size_t i = 0; i < sizeof cases / sizeof *cases; i++) {
        assert_string_equal(HM_QUOTED(cases[i].text), cases[i].quoted);
    }
    assert_false(hm_conf_name_fits(HM_CONF_HOST,
                                   "hm1-47JIX2H6VFSLIIMNZRJIDLZGCEGQTWMRLJTSXDKOSDOWFR42LRYB6"));
    assert_true(hm_conf_name_fits(HM_CONF_HOST, "hm1-a.rack-7.berlin.corp.example.com:9610"));
}

TEST(test_the_number_of_errors_is_limited, set_up, tear_down)
{
    struct fixture *fixture = *test_state;
    struct hm_buf text = {0};
    hm_buf_append_text(&text, NEEDED);
    for (int i = 0; i < 150; i++) {
        hm_buf_append_text(&text, "x: 1\n");
    }
    struct hm_conf *conf = NULL;
    assert_int_equal(
        hm_conf_parse(fixture->schema, "a.yaml", hm_buf_view(&text), &fixture->errors, &conf),
        HM_BAD_CONFIG);
    assert_int_equal(fixture->errors.count, HM_CONF_ERRORS_MAX);
    assert_int_equal(fixture->errors.dropped, 50);
    assert_non_null(strstr(printed_errors(fixture), "\nand 50 more errors\n"));
    hm_buf_fini(&text);
}

TEST(test_an_error_names_what_an_editor_has_done, set_up, tear_down)
{
    static const struct error_case cases[] = {
        {"key_file: \u201c/k\u201d\nroles: [host]\n",
         "a.yaml:1:11: key_file: found a typographic quote: replace it with a plain quote\n"},
        {"key_file: /k\nroles: [host]\n\u00a0name: a\n",
         "a.yaml:3:1: unknown key '\u00a0name': did you mean 'name'? (found a no-break space "
         "(U+00A0): replace it with a plain space)\n"},
        {"key_file: /k\nroles:\u00a0[host]\nname: a\n",
         "a.yaml:3:1: invalid YAML: could not find expected ':' (while scanning a simple key that "
         "begins at line 2): found a no-break space (U+00A0): replace it with a plain space\n"},
        {"name:\u00a0a\n",
         "a.yaml:1:1: the file: found a no-break space (U+00A0): replace it with a plain space\n"},
        {"name:\u00a0a\nkey_file: /k\n",
         "a.yaml:1:1: the file: found a no-break space (U+00A0): replace it with a plain space\n"
         "a.yaml:2:9: invalid YAML: mapping values are not allowed in this context: in line 1, "
         "found a no-break space (U+00A0): replace it with a plain space\n"},
        {"name:\u3000a\nkey_file: /k\n",
         "a.yaml:1:1: the file: found a non-ASCII character after the colon: write a plain space "
         "there\n"
         "a.yaml:2:9: invalid YAML: mapping values are not allowed in this context: in line 1, "
         "found a non-ASCII character after the colon: write a plain space there\n"},
        {"# a:\u00a0b\nkey_file: /k:\u00a0\nname: a: b\n",
         "a.yaml:3:8: invalid YAML: mapping values are not allowed in this context: write one "
         "'key: value' per line, with the same indentation; quote values that contain ': '\n"},
        {"\xff\xfek",
         "a.yaml:1:1: invalid YAML: the text is not UTF-8: the file is encoded as UTF-16: save the "
         "file as UTF-8\n"},
    };
    expect_all(*test_state, cases, COUNT(cases));
}
