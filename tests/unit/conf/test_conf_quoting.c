/* Tests quoting: a string that a program writes into a configuration file must be parsed back
 * unchanged, both by the node and by nginx. */
#include "core/conf/quoting.h"
#include "core/io/machine/program.h"
#include "tests/unit/conf/conf_fixture.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

static const char *const traps[] = {
    "null",  "Null",        "~",          "true",       "FALSE",
    "yes",   "no",          "on",         "off",        "y",
    "123",   "1e3",         "0x1f",       "0o17",       "1_000",
    ".inf",  "-",           "-a",         "a: b",       "a #b",
    "#a",    "&a",          "*a",         "!a",         "{a}",
    "[a]",   "a,b",         "%a",         "@a",         "`a`",
    "'a'",   "\"a\"",       "a\\b",       "\\",         " a ",
    "a\tb",  "a\nb",        "a;b",        "2026-12-21", "12:30:45",
    "?",     "|",           ">",          "<<",         "=",
    "---",   "...",         "$host",      "a{b",        "a}",
    "${a}",  "10.0.0.1:80", "[::1]:7",    "web",        "web.home.arpa",
    "a-b_c", "\xc3\xa9",    "a \u2028 b", " \u2029 ",   "a\ufffe\uffff",
};

TEST(test_quoted_yaml_values_round_trip, set_up, tear_down)
{
    for (size_t i = 0; i < COUNT(traps); i++) {
        struct hm_buf text = {0};
        hm_buf_append_text(&text, NEEDED "dns:\n  motd: ");
        hm_conf_put_value(HM_CONF_YAML, traps[i], &text);
        hm_buf_append_text(&text, "\n");
        hm_put_u8(&text, 0);
        struct hm_conf *conf = parse(*test_state, (const char *)text.data);
        const struct hm_conf_node *dns = hm_conf_get(hm_conf_root(conf), "dns");
        assert_string_equal(hm_conf_text(dns, "motd"), traps[i]);
        hm_conf_free(conf);
        hm_buf_fini(&text);
    }
}

/* nginx quotes an unknown directive in its error, which shows how it parsed the string. */
TEST(test_nginx_parses_quoted_values_unchanged)
{
    char path[] = "/tmp/hivemind-quote-XXXXXX";
    const char *const argv[] = {"nginx", "-t", "-c", path, NULL};
    int fd = mkstemp(path);
    assert_true(fd >= 0);
    for (size_t i = 0; i < COUNT(traps); i++) {
        struct hm_buf text = {0};
        struct hm_buf output = {0};
        struct hm_program_result result;
        hm_conf_put_value(HM_CONF_NGINX, traps[i], &text);
        hm_buf_append_text(&text, " on;\n");
        hm_buf_printf(&output, "unknown directive \"%s\" in ", traps[i]);
        assert_int_equal(ftruncate(fd, 0), 0);
        assert_int_equal(pwrite(fd, text.data, text.size, 0), text.size);
        enum hm_status status = hm_program_run(argv, 10000, &result);
        if (status == HM_OK &&
            !memmem(result.output.data, result.output.size, output.data, output.size)) {
            fail_msg("%.*s%.*s", (int)text.size, (const char *)text.data, (int)result.output.size,
                     (const char *)result.output.data);
        }
        hm_program_result_fini(&result);
        hm_buf_fini(&output);
        hm_buf_fini(&text);
        if (status != HM_OK) {
            print_message("there is no nginx\n");
            break;
        }
    }
    close(fd);
    unlink(path);
}
