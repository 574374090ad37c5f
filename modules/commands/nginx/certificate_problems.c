#include "modules/commands/nginx/certificate_problems.h"

#include "core/base/ids.h"
#include "ngx_hivemind/protocol/requests.h"

#include <hivemind/base.h>
#include <hivemind/json.h>
#include <hivemind/system.h>

#include <string.h>

constexpr json_int_t EXPIRY_S_MAX = 253'402'300'799; /* the end of the year 9999 */

/* Returns a new object that maps each expiry time to the array of its overdue sites. */
static json_t *group_overdue_sites(const json_t *entries)
{
    json_t *groups = json_object();
    const json_t *entry;
    size_t i;
    json_array_foreach(entries, i, entry) {
        const json_t *details = json_object_get(entry, "details");
        const char *site = hm_json_text_at(entry, "site");
        json_int_t expiry_s = json_integer_value(json_object_get(entry, "ends"));
        bool is_valid =
            hm_name_is_vhost(hm_bytes_of_text(site)) && expiry_s > 0 && expiry_s <= EXPIRY_S_MAX;
        if (!is_valid || !json_is_true(json_object_get(details, HM_CERTIFICATE_KEY_OVERDUE))) {
            continue;
        }
        const char *expiry = HM_TIME_TEXT(1000 * (uint64_t)expiry_s);
        if (!json_object_get(groups, expiry)) {
            json_object_set_new(groups, expiry, json_array());
        }
        json_array_append_new(json_object_get(groups, expiry), json_string(site));
    }
    return groups;
}

void hm_certificate_problems_report(struct hm_bytes reply, struct hm_problem_list *list)
{
    json_auto_t *entries = json_loadb((const char *)reply.data, reply.size, 0, nullptr);
    json_auto_t *groups = group_overdue_sites(entries);
    const char *expiry;
    json_t *sites;
    json_object_foreach(groups, expiry, sites) {
        HM_LOCAL(hm_buf, names);
        hm_buf_append_text(&names, json_string_value(json_array_get(sites, 0)));
        if (json_array_size(sites) > 1) {
            hm_buf_printf(&names, " and %zu more", json_array_size(sites) - 1);
        }
        bool has_expired = strcmp(expiry, HM_TIME_TEXT(hm_wall_ms())) <= 0; /* ISO 8601 */
        /* The expiry is the subject, so that removing a site neither ends nor repeats the alert. */
        hm_problem_add(list, HM_PROBLEM_CRITICAL, "certificate_expiring", expiry,
                       "the certificate for %s %s %s", hm_buf_text(&names),
                       has_expired ? "expired at" : "is valid only until", expiry);
        hm_problem_set_detail(list, "clients refuse an expired certificate. Correct the cause of "
                                    "the failed renewal, or upload a new certificate");
        hm_problem_set_command(list, nullptr, "hivemind https list");
    }
}
