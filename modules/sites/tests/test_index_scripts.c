/* The refusal of a restriction on a prefix with the segment index.php. */
#include "modules/sites/declared/index_script_review.h"
#include "modules/sites/site_file/site_file.h"
#include "tests/unit/test.h"

#include <hivemind/json.h>

#define LOGIN "login: {service: sso, path: /check}"
#define SETUP "{prefix: /setup/index.php, allow: private}"

static struct hm_site_declaration parse_site(const char *routes, struct hm_site_file *file)
{
    HM_LOCAL(hm_buf, text);
    HM_LOCAL(hm_conf_errors, errors);
    hm_buf_printf(&text, "sites: [{name: a.example, service: php, allow: any, routes: [%s]}]",
                  routes);
    assert_true(hm_site_file_parse(file, "sites.yaml", hm_buf_view(&text), &errors));
    return file->sites[0];
}

TEST(a_new_restriction_must_cover_the_path_without_the_script)
{
    static const struct {
        const char *before;
        const char *after;
        const char *advice; /* nullptr: the change passes */
    } rows[] = {
        {"", SETUP, "Restrict the prefix /setup instead"},
        {"", "{prefix: /index.php/admin, " LOGIN "}", "Restrict the prefix /admin instead"},
        {"", "{prefix: /a/Index.PHP/b, allow: none}", "Restrict the prefix /a/b instead"},
        {"", "{prefix: /index.php, allow: private}", "Restrict the whole site"},
        {"", "{prefix: /a, allow: private}, {prefix: /a/index.php, " LOGIN "}", "prefix /a "},
        {"{prefix: /setup/index.php, timeout: 5s}", SETUP, "/setup"},
        {"{prefix: /setup, allow: private}, " SETUP, SETUP, "/setup"},
        {"", "{prefix: /setup, allow: private}, " SETUP},
        {"", "{prefix: /a, " LOGIN "}, {prefix: /a/b/index.php, " LOGIN "}"},
        {"", "{prefix: /index.php, timeout: 5s}"},
        {"", "{prefix: /wp-login.php, allow: private}, {prefix: /myindex.php, allow: private}"},
        {"", "{prefix: /index.php5, allow: private}"},
        {SETUP, "{prefix: /setup/index.php, allow: 10.0.0.1}"},
    };
    HM_EACH(rows, HM_COUNT(rows), row) {
        HM_LOCAL(hm_site_file, old_file);
        HM_LOCAL(hm_site_file, new_file);
        const struct hm_site_declaration before = parse_site(row->before, &old_file);
        const struct hm_site_declaration after = parse_site(row->after, &new_file);
        json_auto_t *effects = json_array();
        hm_index_script_review(&before, &after, effects);
        const char *message = hm_json_text_at(json_array_get(effects, 0), "message");
        if (row->advice ? !strstr(message, row->advice) : json_array_size(effects) > 0) {
            fail_msg("%s: %s", row->after, message);
        }
    }
}
