/* Fuzzes the site file. An export of a valid file must declare the same sites, and nginx must find
 * the same logins as the site commands. */
#include "modules/sites/site_file/site_file.h"
#include "ngx_hivemind/routing/site_rules.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

static void compare_logins(const struct hm_site_declaration *declared)
{
    static struct hm_site site;
    HM_LOCAL(hm_buf, rules);
    hm_rules_write_name(&(struct hm_name_rules){.site = *declared}, &rules);
    hm_site_set_rules(&site, hm_buf_view(&rules));
    site.declaration.service = declared->service;
    HM_ASSERT(site.has_login == hm_site_has_login(declared));
    HM_EACH(declared->routes, declared->routes_count, route) {
        HM_ASSERT(hm_site_login_equal(hm_site_find_login(declared, route->prefix).login,
                                      hm_site_find_login(&site.declaration, route->prefix).login));
    }
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    HM_LOCAL(hm_site_file, file);
    HM_LOCAL(hm_site_file, copy);
    HM_LOCAL(hm_conf_errors, errors);
    HM_LOCAL(hm_buf, exported);
    if (!hm_site_file_parse(&file, "input", (struct hm_bytes){data, size}, &errors)) {
        return 0;
    }
    hm_site_file_write(&file, &exported);
    HM_ASSERT(hm_site_file_parse(&copy, "export", hm_buf_view(&exported), &errors));
    HM_ASSERT(copy.count == file.count);
    for (size_t i = 0; i < file.count; i++) {
        HM_ASSERT(hm_site_declaration_equal(&file.sites[i], &copy.sites[i]));
        compare_logins(&file.sites[i]);
    }
    return 0;
}
