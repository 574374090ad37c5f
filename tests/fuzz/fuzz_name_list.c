/* Fuzzes name lists. The input has three lines and a rest: a list, a second list, a name, and an
 * encoded host config or certificate. */
#include "core/base/assert.h"
#include "core/base/utf8.h"
#include "core/crypto/offline_token.h"
#include "core/state/authorization/name_lists.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

static bool permits_name(struct hm_bytes names, struct hm_bytes name)
{
    struct hm_domain vhost = {name};
    struct hm_name label;
    /* The service nginx-sites isolates the check of the virtual host. */
    return (hm_name_set(&label, (const char *)name.data, name.size) &&
            hm_names_match_label(names, &label)) ||
           !hm_name_list_forbids_service(
               &(struct hm_name_list){.names = names, .has_nginx = true},
               &(struct hm_service){hm_name_of("nginx-sites"), .vhosts = &vhost, .vhosts_count = 1},
               NULL);
}

/* A filtered config is permitted, and equals the config exactly if that config is permitted. */
static void check_filter(struct hm_bytes names, struct hm_bytes config)
{
    HM_LOCAL(hm_buf, filtered);
    HM_LOCAL(hm_buf, why);
    const struct hm_name_list list = {hm_name_of("h"), names};
    bool is_forbidden = hm_name_list_forbids_config(&list, config, &why);
    hm_name_list_filter_config(&list, config, &filtered);
    HM_ASSERT(!hm_name_list_forbids_config(&list, hm_buf_view(&filtered), NULL));
    HM_ASSERT(is_forbidden != hm_bytes_equal(config, hm_buf_view(&filtered)));
    HM_ASSERT(is_forbidden == (why.size > 0) && hm_utf8_is_plain(hm_buf_view(&why)));
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    HM_LOCAL(hm_buf, why);
    struct hm_bytes rest = {data, size};
    struct hm_bytes outer, inner, name;
    struct hm_name holder;
    if (!hm_text_line(&rest, &outer) || !hm_text_line(&rest, &inner) ||
        !hm_text_line(&rest, &name)) {
        return 0;
    }
    /* Malformed lists are matched too, because a forged record can contain them. */
    bool is_in_outer = permits_name(outer, name);
    if (hm_names_are_valid(outer, &why) && hm_names_are_valid(inner, &why)) {
        HM_ASSERT(hm_names_include(outer, outer));
        HM_ASSERT(is_in_outer || !hm_names_include(outer, inner) || !permits_name(inner, name));
    }
    HM_ASSERT(hm_utf8_is_plain(hm_buf_view(&why)));
    check_filter(outer, rest);
    check_filter(hm_name_list_read(rest).names, rest);
    (void)permits_name(hm_token_read_names(rest), name);
    if (hm_name_list_read_path(name, &holder)) {
        (void)hm_name_list_path(&holder);
    }
    return 0;
}
