/* Tests parsing YAML against a schema: values, defaults, merging several files, and printing. */
#include "core/conf/printer.h"
#include "core/conf/similar_words.h"
#include "modules/lib/output/show.h"
#include "tests/conf_parse.h"
#include "tests/unit/conf/conf_fixture.h"

#include <stdio.h>
#include <string.h>

/* ---- the examples of the design ---- */

TEST(test_the_control_example_is_parsed, set_up, tear_down)
{
    struct hm_conf *conf = parse(*test_state, "key_file: /etc/hivemind/cluster.key\n"
                                              "join: [10.0.0.1, 10.0.0.2, 10.0.0.3]\n"
                                              "roles: [control]\n"
                                              "control: {bootstrap: true} # first only\n");
    const struct hm_conf_node *root = hm_conf_root(conf);
    assert_string_equal(hm_conf_text(root, "key_file"), "/etc/hivemind/cluster.key");
    assert_int_equal(hm_conf_get(root, "join")->count, 3);
    const struct hm_conf_node *join = hm_conf_first(root, "join");
    assert_string_equal(join->next->text, "10.0.0.2");
    assert_int_equal(join->next->addr.family, 4);
    assert_int_equal(join->next->addr.ip[3], 2);
    assert_int_equal(join->next->origin.line, 2);
    assert_int_equal(join->next->origin.column, 18);
    assert_true(hm_conf_flag(hm_conf_get(root, "control"), "bootstrap"));
    hm_conf_free(conf);
}

TEST(test_the_host_example_is_parsed, set_up, tear_down)
{
    struct hm_conf *conf =
        parse(*test_state, "key_file: /etc/hivemind/cluster.key\n"
                           "join: [10.0.0.1, 10.0.0.2]\n"
                           "roles: [host]\n"
                           "services:\n"
                           "  - name: web\n"
                           "    port: 8080\n"
                           "    vhosts: [shop.corp.internal]\n"
                           "    check: {http: /health, interval: 2s, fall: 3, rise: 1}\n");
    const struct hm_conf_node *service = hm_conf_first(hm_conf_root(conf), "services");
    assert_non_null(service);
    assert_null(service->next);
    assert_string_equal(hm_conf_text(service, "name"), "web");
    assert_int_equal(hm_conf_integer(service, "port"), 8080);
    assert_int_equal(hm_conf_integer(service, "weight"), 1);
    assert_false(hm_conf_is_set(service, "weight"));
    assert_string_equal(hm_conf_first(service, "vhosts")->text, "shop.corp.internal");
    assert_null(hm_conf_first(service, "tags"));
    const struct hm_conf_node *check = hm_conf_first(service, "check");
    assert_true(hm_conf_is_set(service, "check"));
    assert_string_equal(hm_conf_text(check, "http"), "/health");
    assert_false(hm_conf_is_set(check, "tcp"));
    assert_int_equal(hm_conf_duration(check, "interval"), 2000);
    assert_int_equal(hm_conf_duration(check, "timeout"), 1000);
    hm_conf_free(conf);
}

TEST(test_the_dns_example_is_parsed, set_up, tear_down)
{
    struct hm_conf *conf = parse(*test_state, "key_file: /etc/hivemind/cluster.key\n"
                                              "join: [10.0.0.1, 10.0.0.2]\n"
                                              "roles: [dns]\n"
                                              "dns:\n"
                                              "  listen: [10.0.0.11, \"2001:db8::11\"]\n"
                                              "  zones:\n"
                                              "    - name: corp.internal\n"
                                              "      nameservers: {ns1: 10.0.0.11}\n"
                                              "      ttl: {service: 5s, host: 60s}\n"
                                              "      reverse: [10.0.0.0/16]\n");
    const struct hm_conf_node *dns = hm_conf_get(hm_conf_root(conf), "dns");
    assert_int_equal(hm_conf_first(dns, "listen")->next->addr.family, 6);
    const struct hm_conf_node *zone = hm_conf_first(dns, "zones");
    assert_string_equal(hm_conf_text(zone, "name"), "corp.internal");
    const struct hm_conf_node *ns = hm_conf_first(zone, "nameservers");
    assert_string_equal(ns->name, "ns1");
    assert_int_equal(ns->count, 1);
    assert_int_equal(ns->first->addr.ip[3], 11);
    assert_int_equal(hm_conf_duration(hm_conf_get(zone, "ttl"), "host"), 60000);
    const struct hm_conf_node *reverse = hm_conf_first(zone, "reverse");
    assert_int_equal(reverse->integer, 16);
    assert_int_equal(reverse->addr.ip[0], 10);
    hm_conf_free(conf);
}

TEST(test_the_all_in_one_example_is_parsed, set_up, tear_down)
{
    struct hm_conf *conf = parse(*test_state, "key_file: /etc/hivemind/cluster.key\n"
                                              "roles: [control, dns, host]\n"
                                              "control: {bootstrap: true}\n"
                                              "dns: {zones: [{name: home.arpa}]}\n"
                                              "services: [{name: jellyfin, port: 8096}]\n");
    const struct hm_conf_node *root = hm_conf_root(conf);
    const struct hm_conf_node *zone = hm_conf_first(hm_conf_get(root, "dns"), "zones");
    assert_string_equal(hm_conf_text(zone, "name"), "home.arpa");
    assert_int_equal(hm_conf_duration(hm_conf_get(zone, "ttl"), "service"), 5000);
    assert_false(hm_conf_is_set(zone, "ttl"));
    assert_int_equal(hm_conf_integer(hm_conf_first(root, "services"), "port"), 8096);
    assert_false(hm_conf_is_set(hm_conf_first(root, "services"), "check"));
    hm_conf_free(conf);
}

/* ---- values and defaults ---- */

TEST(test_unset_keys_have_their_defaults, set_up, tear_down)
{
    struct hm_conf *conf = parse(*test_state, NEEDED);
    const struct hm_conf_node *root = hm_conf_root(conf);
    assert_true(hm_conf_flag(root, "serve_joins"));
    assert_false(hm_conf_is_set(root, "serve_joins"));
    const struct hm_conf_node *middleware = hm_conf_first(root, "middlewares");
    assert_string_equal(middleware->text, "log");
    assert_string_equal(middleware->next->text, "auth");
    assert_null(middleware->next->next);
    assert_string_equal(hm_conf_text(root, "log_level"), "info");
    assert_null(hm_conf_text(root, "name"));
    assert_null(hm_conf_get(root, "data_dir"));
    assert_null(hm_conf_first(root, "join"));
    assert_int_equal(hm_conf_integer(hm_conf_get(root, "dns"), "cache"), 65536);
    assert_true(hm_addr_is_none(&(struct hm_addr){0}));
    struct hm_addr none = hm_conf_address(root, "advertise", 9610);
    assert_true(hm_addr_is_none(&none));
    hm_conf_free(conf);
}

/* There may be thousands of zones. */
TEST(test_items_share_defaults, set_up, tear_down)
{
    struct hm_conf *conf =
        parse(*test_state, NEEDED "dns: {zones: [{name: a.arpa}, {name: b.arpa}, "
                                  "{name: c.arpa, ttl: {host: 7s}}, {name: d.arpa}]}\n");
    const struct hm_conf_node *zone =
        hm_conf_first(hm_conf_get(hm_conf_root(conf), "dns"), "zones");
    const struct hm_conf_node *ttl = hm_conf_get(zone, "ttl");
    static const char *const names[] = {"a.arpa", "b.arpa", "c.arpa", "d.arpa"};
    for (size_t i = 0; i < 4; i++, zone = zone->next) {
        bool own = i == 2;
        assert_string_equal(hm_conf_text(zone, "name"), names[i]);
        assert_int_equal(hm_conf_duration(hm_conf_get(zone, "ttl"), "service"), 5000);
        assert_int_equal(hm_conf_duration(hm_conf_get(zone, "ttl"), "host") == 7000, own);
        assert_int_equal(hm_conf_is_set(zone, "ttl"), own);
        assert_int_equal(hm_conf_get(zone, "ttl") == ttl, i < 2);
    }
    assert_null(zone);
    hm_conf_free(conf);
}

TEST(test_typed_values_are_parsed, set_up, tear_down)
{
    static const struct {
        const char *text;
        int64_t bytes;
    } sizes[] = {{"0", 0},          {"512", 512},      {"7B", 7},           {"64K", 65536},
                 {"64 KiB", 65536}, {"10M", 10485760}, {"1GiB", 1073741824}};
    for (size_t i = 0; i < COUNT(sizes); i++) {
        char text[128];
        snprintf(text, sizeof text, NEEDED "dns: {cache: %s}\n", sizes[i].text);
        struct hm_conf *conf = parse(*test_state, text);
        assert_int_equal(hm_conf_integer(hm_conf_get(hm_conf_root(conf), "dns"), "cache"),
                         sizes[i].bytes);
        hm_conf_free(conf);
    }
    static const struct {
        const char *text;
        hm_ms ms;
    } durations[] = {{"100ms", 100}, {"2s", 2000}, {"5m", 300000}, {"1h", 3600000}, {"2 s", 2000}};
    for (size_t i = 0; i < COUNT(durations); i++) {
        char text[128];
        snprintf(text, sizeof text,
                 NEEDED "services: [{name: a, port: 1, check: {tcp: on, interval: %s}}]\n",
                 durations[i].text);
        struct hm_conf *conf = parse(*test_state, text);
        const struct hm_conf_node *service = hm_conf_first(hm_conf_root(conf), "services");
        assert_int_equal(hm_conf_duration(hm_conf_first(service, "check"), "interval"),
                         durations[i].ms);
        hm_conf_free(conf);
    }
}

TEST(test_boolean_spellings_are_parsed, set_up, tear_down)
{
    static const struct {
        const char *text;
        bool flag;
    } flags[] = {{"true", true},   {"yes", true}, {"on", true},      {"True", true},
                 {"false", false}, {"no", false}, {"\"off\"", false}};
    for (size_t i = 0; i < COUNT(flags); i++) {
        char text[128];
        snprintf(text, sizeof text, NEEDED "serve_joins: %s\n", flags[i].text);
        struct hm_conf *conf = parse(*test_state, text);
        assert_int_equal(hm_conf_flag(hm_conf_root(conf), "serve_joins"), flags[i].flag);
        hm_conf_free(conf);
    }
}

TEST(test_strings_are_parsed_without_yaml_type_conversion, set_up, tear_down)
{
    /* Strings are taken literally, without YAML 1.1 type conversion. A single value is accepted
     * as a list. */
    struct hm_conf *conf =
        parse(*test_state, "key_file: /k\n"
                           "roles: host\n"
                           "name: \"no\"\n"
                           "join: [db, \"db.corp.internal.:9000\", \"[::1]:7\"]\n"
                           "dns: {motd: \"~\", limits: {a: \"7\"}}\n"
                           "tags:\n"
                           "control:\n"
                           "services: {name: no, port: \"80\"}\n");
    const struct hm_conf_node *root = hm_conf_root(conf);
    assert_string_equal(hm_conf_text(root, "name"), "no");
    assert_int_equal(hm_conf_get(root, "roles")->count, 1);
    assert_string_equal(hm_conf_first(root, "roles")->text, "host");
    assert_string_equal(hm_conf_text(hm_conf_first(root, "services"), "name"), "no");
    const struct hm_conf_node *join = hm_conf_first(root, "join");
    assert_string_equal(join->text, "db");
    assert_int_equal(join->addr.family, 0);
    assert_string_equal(join->next->text, "db.corp.internal");
    assert_int_equal(join->next->addr.port, 9000);
    assert_int_equal(join->next->next->addr.family, 6);
    assert_int_equal(join->next->next->addr.port, 7);
    assert_string_equal(hm_conf_text(hm_conf_get(root, "dns"), "motd"), "~");
    assert_int_equal(hm_conf_get(root, "tags")->count, 0);
    hm_conf_free(conf);
}

TEST(test_an_address_without_a_port_gets_the_default_port, set_up, tear_down)
{
    struct hm_conf *conf = parse(*test_state, NEEDED "advertise: 10.0.0.1\n");
    struct hm_addr addr = hm_conf_address(hm_conf_root(conf), "advertise", 9610);
    assert_int_equal(addr.port, 9610);
    hm_conf_free(conf);
    conf = parse(*test_state, NEEDED "advertise: \"[2001:db8::1]:99\"\n");
    addr = hm_conf_address(hm_conf_root(conf), "advertise", 9610);
    assert_int_equal(addr.port, 99);
    assert_int_equal(addr.family, 6);
    hm_conf_free(conf);
}

/* ---- several files ---- */

static enum hm_status merge(struct fixture *fixture, const char *main, const char *more,
                            struct hm_conf **out)
{
    struct hm_conf *conf = hm_conf_new(fixture->schema, HM_CONF_STRICT);
    hm_conf_add(conf, "main.yaml", hm_bytes_of_text(main), &fixture->errors);
    hm_conf_add(conf, "conf.d/a.yaml", hm_bytes_of_text(more), &fixture->errors);
    *out = conf;
    return hm_conf_finish(conf, &fixture->errors);
}

TEST(test_files_merge_their_lists_and_maps, set_up, tear_down)
{
    struct hm_conf *conf;
    assert_int_equal(merge(*test_state,
                           NEEDED "services: [{name: web, port: 80}]\n"
                                  "dns: {cache: 1K, limits: {a: 1}}\n",
                           "services: [{name: db, port: 90}]\n"
                           "dns: {motd: hi, limits: {b: 2}}\n"
                           "roles: dns\n",
                           &conf),
                     HM_OK);
    const struct hm_conf_node *root = hm_conf_root(conf);
    const struct hm_conf_node *web = hm_conf_first(root, "services");
    assert_string_equal(hm_conf_text(web, "name"), "web");
    assert_string_equal(hm_conf_text(web->next, "name"), "db");
    assert_null(web->next->next);
    assert_string_equal(web->next->origin.file, "conf.d/a.yaml");
    assert_int_equal(web->next->origin.line, 1);
    const struct hm_conf_node *dns = hm_conf_get(root, "dns");
    assert_int_equal(hm_conf_integer(dns, "cache"), 1024);
    assert_string_equal(hm_conf_text(dns, "motd"), "hi");
    assert_int_equal(hm_conf_get(dns, "limits")->count, 2);
    assert_int_equal(hm_conf_get(root, "roles")->count, 2);
    hm_conf_free(conf);
}

TEST(test_a_key_set_in_two_files_is_an_error, set_up, tear_down)
{
    struct fixture *fixture = *test_state;
    struct hm_conf *conf;
    assert_int_equal(merge(fixture, NEEDED "dns: {cache: 1K, limits: {a: 1}}\n",
                           "key_file: /other\ndns: {cache: 1K, limits: {a: 2}}\n", &conf),
                     HM_BAD_CONFIG);
    assert_string_equal(
        printed_errors(fixture),
        "conf.d/a.yaml:1:1: 'key_file' is set twice: first at main.yaml:1:1; remove one\n"
        "conf.d/a.yaml:2:7: 'cache' is set twice: first at main.yaml:3:7; remove one\n"
        "conf.d/a.yaml:2:27: 'a' is set twice: first at main.yaml:3:27; remove one\n");
    hm_conf_free(conf);
    hm_conf_errors_fini(&fixture->errors);

    /* Errors are sorted by file, regardless of when they were found. A truncated file suppresses
     * "missing" errors. */
    assert_int_equal(merge(fixture, "\n\nservices: [{name: a}]\nnane: x\n", "jion: a\n", &conf),
                     HM_BAD_CONFIG);
    const char *printed = printed_errors(fixture);
    assert_non_null(
        strstr(printed, "main.yaml:3:12: this entry of 'services' needs the key 'port'"));
    assert_true(strstr(printed, "main.yaml:4:1: ") < strstr(printed, "conf.d/a.yaml:1:1: "));
    assert_true(strstr(printed, "main.yaml:3:12: ") < strstr(printed, "main.yaml:4:1: "));
    hm_conf_free(conf);
    hm_conf_errors_fini(&fixture->errors);
    assert_int_equal(merge(fixture, "key_file: /k\n", "name: a\nroles: [", &conf), HM_BAD_CONFIG);
    assert_null(strstr(printed_errors(fixture), "missing"));
    hm_conf_free(conf);
}

TEST(test_peek_mode_ignores_unknown_sections, set_up, tear_down)
{
    struct fixture *fixture = *test_state;
    struct hm_conf *conf = hm_conf_new(&hm_conf_root_schema, HM_CONF_PEEK);
    hm_conf_add(conf, "a.yaml", hm_bytes_of_text("dns: {zones: [{x: y}]}\nroles: [dns, host]\n"),
                &fixture->errors);
    assert_int_equal(hm_conf_finish(conf, &fixture->errors), HM_OK);
    assert_int_equal(hm_conf_get(hm_conf_root(conf), "roles")->count, 2);
    assert_int_equal(hm_conf_get(hm_conf_root(conf), "middlewares")->count, 2);
    hm_conf_free(conf);
}

/* A tree with errors is still readable: invalid values are absent, and lists are present. */
TEST(test_invalid_values_are_omitted, set_up, tear_down)
{
    struct fixture *fixture = *test_state;
    struct hm_conf *conf = hm_conf_new(fixture->schema, HM_CONF_STRICT);
    hm_conf_add(conf, "a.yaml",
                hm_bytes_of_text("key_file: k\nroles: {a: b}\njoin: [a, -b, c]\nlog_level: x\n"
                                 "dns: [1]\nservices: [web, {name: a, port: 1}]\n"),
                &fixture->errors);
    assert_int_equal(hm_conf_finish(conf, &fixture->errors), HM_BAD_CONFIG);
    const struct hm_conf_node *root = hm_conf_root(conf);
    assert_null(hm_conf_text(root, "key_file"));
    assert_null(hm_conf_text(root, "log_level"));
    assert_int_equal(hm_conf_get(root, "roles")->count, 0);
    assert_int_equal(hm_conf_get(root, "join")->count, 2);
    assert_string_equal(hm_conf_first(root, "join")->next->text, "c");
    assert_int_equal(hm_conf_get(root, "services")->count, 1);
    assert_string_equal(hm_conf_text(hm_conf_first(root, "services"), "name"), "a");
    assert_int_equal(hm_conf_integer(hm_conf_get(root, "dns"), "cache"), 65536);
    hm_conf_free(conf);

    conf = hm_conf_new(fixture->schema, HM_CONF_STRICT);
    hm_conf_add(conf, "a.yaml", hm_bytes_of_text("name: a\nkey_file: @\n"), &fixture->errors);
    assert_int_equal(hm_conf_finish(conf, &fixture->errors), HM_BAD_CONFIG);
    assert_string_equal(hm_conf_text(hm_conf_root(conf), "name"), "a");
    assert_null(hm_conf_get(hm_conf_root(conf), "key_file"));
    hm_conf_free(conf);
}

TEST(test_choices_supplied_by_the_caller_are_validated, set_up, tear_down)
{
    struct fixture *fixture = *test_state;
    static const char *const roles[] = {"control", "dns", "host"};
    struct hm_conf *conf = parse(fixture, "key_file: /k\nroles: [host, dsn, nginx]\n");
    const struct hm_conf_node *role = hm_conf_first(hm_conf_root(conf), "roles");
    assert_true(
        hm_conf_check_choice(role, "role", roles, COUNT(roles), "; or so", &fixture->errors));
    assert_int_equal(fixture->errors.count, 0);
    for (role = role->next; role; role = role->next) {
        assert_false(
            hm_conf_check_choice(role, "role", roles, COUNT(roles), "; or so", &fixture->errors));
    }
    assert_string_equal(
        printed_errors(fixture),
        "a.yaml:2:15: unknown role 'dsn': did you mean 'dns'?\n"
        "a.yaml:2:20: unknown role 'nginx': valid values are control, dns, host; or so\n");
    hm_conf_free(conf);
}

TEST(test_edit_distance_counts_typing_errors)
{
    assert_int_equal(hm_conf_edit_distance("join", "join"), 0);
    assert_int_equal(hm_conf_edit_distance("jion", "join"), 1);
    assert_int_equal(hm_conf_edit_distance("", "abc"), 3);
    assert_int_equal(hm_conf_edit_distance("kitten", "sitting"), 3);
    assert_int_equal(hm_conf_edit_distance("NAME", "name"), 0);
    char long_word[80];
    memset(long_word, 'a', sizeof long_word - 1);
    long_word[sizeof long_word - 1] = '\0';
    assert_true(hm_conf_edit_distance(long_word, "a") == SIZE_MAX);
    assert_null(hm_text_best_match("ttl", NULL, "tcp"));
    assert_null(hm_text_best_match("http", NULL, "ttl"));
    assert_string_equal(hm_text_best_match("nam", "tam", "name"), "tam");
    assert_string_equal(hm_text_best_match("names", "games", "name"), "games");
}

/* ---- printing ---- */

TEST(test_diff_lists_the_changed_settings, set_up, tear_down)
{
    struct fixture *fixture = *test_state;
    struct hm_conf *before = parse(fixture, NEEDED "log_level: info\n"
                                                   "dns: {zones: [{name: a.b}], motd: hi}\n"
                                                   "services: [{name: a, port: 1}]\n"
                                                   "join: [10.0.0.1]\n");
    struct hm_conf *after = parse(fixture, "key_file: /other\nroles: host\nserve_joins: yes\n"
                                           "name: n\n"
                                           "dns: {zones: [{name: a.c}], cache: 65536}\n"
                                           "services: [{name: a, port: 1, weight: 7}]\n"
                                           "join: [\"10.0.0.1\"]\n");
    struct hm_conf_diff diff;
    hm_conf_diff(hm_conf_root(before), hm_conf_root(after), &diff);
    for (size_t i = 0; i < diff.count; i++) {
        hm_buf_printf(&fixture->printed, "%s: %s\n", diff.items[i].path,
                      diff.items[i].live ? "changed live" : "needs a restart");
    }
    hm_put_u8(&fixture->printed, 0);
    assert_string_equal((char *)fixture->printed.data, "key_file: needs a restart\n"
                                                       "dns.zones: needs a restart\n"
                                                       "dns.motd: changed live\n"
                                                       "services: changed live\n"
                                                       "name: needs a restart\n");
    assert_int_equal(diff.restarts, 3);
    assert_null(diff.items[2].after);
    assert_null(diff.items[4].before);
    hm_conf_diff_fini(&diff);
    hm_conf_diff(hm_conf_root(after), hm_conf_root(after), &diff);
    assert_int_equal(diff.count, 0);
    hm_conf_diff_fini(&diff);
    hm_conf_free(before);
    hm_conf_free(after);
}

static const char *const shades[] = {"dark", "light", NULL};
static const struct hm_conf_key tiny_inner_keys[] = {
    {.name = "a", .type = HM_CONF_FLAG, .one_of = "g", .help = "one"},
    {.name = "b", .type = HM_CONF_PATH, .one_of = "g", .help = "two"},
};
static const struct hm_conf_schema tiny_inner = EXAMPLE_SCHEMA(tiny_inner_keys, "Inside.");
static const struct hm_conf_key tiny_keys[] = {
    {.name = "port",
     .type = HM_CONF_INTEGER,
     .required = true,
     .min = 1,
     .max = 9,
     .help = "a \"port\""},
    {.name = "shade", .type = HM_CONF_CHOICE, .choices = shades, .fallback = "dark", .help = "s"},
    {.name = "far", .type = HM_CONF_TEXT, .needs = "other", .required = true, .help = "f"},
    {.name = "each",
     .type = HM_CONF_MAP,
     .required = true,
     .shape = HM_CONF_LIST,
     .child = &tiny_inner,
     .live = true,
     .help = "e"},
};
static const struct hm_conf_schema tiny = EXAMPLE_SCHEMA(tiny_keys, "Tiny.");

static const struct hm_conf_key mixed_keys[] = {
    {.name = "from",
     .type = HM_CONF_CHOICE,
     .shape = HM_CONF_LIST,
     .choices = shades,
     .child = &tiny_inner,
     .help = "f"},
};
static const struct hm_conf_schema mixed = EXAMPLE_SCHEMA(mixed_keys, "Mixed.");

/* A list of choices may have maps among its items. */
TEST(test_a_list_of_choices_may_contain_maps)
{
    static const char *const wrong[][2] = {
        {"from: [grey]", "grey"},
        {"from: [{c: 1}]", "unknown key 'c' in from"},
        {"from: [{a: yes, b: /x}]", "mutually exclusive"},
    };
    struct hm_conf *conf;
    struct hm_conf_errors errors = {0};
    assert_int_equal(hm_conf_parse(&mixed, "x", hm_bytes_of_text("from: [light, {b: /x}, dark]"),
                                   &errors, &conf),
                     HM_OK);
    const struct hm_conf_node *at = hm_conf_first(hm_conf_root(conf), "from");
    assert_true(!at->schema && strcmp(at->text, "light") == 0);
    assert_string_equal(hm_conf_text(at->next, "b"), "/x");
    assert_true(!at->next->next->schema && !at->next->next->next);
    hm_conf_free(conf);
    assert_int_equal(hm_conf_parse(&mixed, "x", hm_bytes_of_text("from: {b: /y}"), &errors, &conf),
                     HM_OK);
    assert_string_equal(hm_conf_text(hm_conf_first(hm_conf_root(conf), "from"), "b"), "/y");
    hm_conf_free(conf);
    for (size_t i = 0; i < sizeof wrong / sizeof *wrong; i++) {
        struct hm_conf_errors found = {0};
        assert_int_equal(hm_conf_parse(&mixed, "x", hm_bytes_of_text(wrong[i][0]), &found, &conf),
                         HM_BAD_CONFIG);
        if (!strstr(found.items[0].text, wrong[i][1])) {
            fail_msg("%s: %s", wrong[i][0], found.items[0].text);
        }
        hm_conf_errors_fini(&found);
    }
}
#define EACH                                                                                 \
    "{\"type\":\"object\",\"additionalProperties\":false,\"properties\":{"                   \
    "\"a\":{\"description\":\"one\",\"allOf\":[{\"type\":\"boolean\"}]},"                    \
    "\"b\":{\"description\":\"two\",\"allOf\":[{\"type\":\"string\",\"pattern\":\"^/\"}]}}," \
    "\"allOf\":[{\"oneOf\":[{\"required\":[\"a\"]},{\"required\":[\"b\"]},"                  \
    "{\"not\":{\"anyOf\":[{\"required\":[\"a\"]},{\"required\":[\"b\"]}]}}]}]}"

TEST(test_settings_are_exported_as_json_schema, set_up, tear_down)
{
    struct fixture *fixture = *test_state;
    json_t *json = hm_show_settings_schema(&tiny, "tiny");
    hm_json_append(json, JSON_COMPACT, &fixture->printed);
    json_decref(json);
    hm_put_u8(&fixture->printed, 0);
    assert_string_equal(
        (char *)fixture->printed.data,
        "{\"$schema\":\"https://json-schema.org/draft/2020-12/schema\",\"title\":\"tiny\","
        "\"type\":\"object\",\"additionalProperties\":false,\"properties\":{"
        "\"port\":{\"description\":\"a \\\"port\\\"\",\"allOf\":[{\"type\":\"integer\","
        "\"minimum\":1,\"maximum\":9}]},"
        "\"shade\":{\"description\":\"s\",\"allOf\":[{\"enum\":[\"dark\",\"light\"]}]},"
        "\"each\":{\"description\":\"e\",\"allOf\":[{\"anyOf\":[{\"type\":\"array\",\"items\":" EACH
        ",\"minItems\":1}," EACH "]}]}},"
        "\"required\":[\"port\",\"each\"]}");
}

TEST(test_the_reference_is_generated_from_the_schema, set_up, tear_down)
{
    struct fixture *fixture = *test_state;
    hm_conf_print_manual(&tiny, "Tiny", &fixture->printed);
    hm_put_u8(&fixture->printed, 0);
    assert_string_equal((char *)fixture->printed.data,
                        "## Tiny\n\nTiny.\n\n"
                        "| key | value | default | live | description |\n|---|---|---|---|---|\n"
                        "| `port` | integer from 1 to 9 | required | restart | a \"port\" |\n"
                        "| `shade` | choice of dark, light | `dark` | restart | s |\n"
                        "| `far` | text | required | restart | f |\n"
                        "| `each` | list: map | required | yes | e |\n\n"
                        "### `each[]`\n\nInside.\n\n"
                        "| key | value | default | live | description |\n|---|---|---|---|---|\n"
                        "| `a` | flag | none | yes | one |\n"
                        "| `b` | path | none | yes | two |\n\n");
}
