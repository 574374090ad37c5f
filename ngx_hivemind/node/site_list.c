#include "ngx_hivemind/node/site_list.h"

#include "core/base/memory.h"
#include "ngx_hivemind/routing/site_rules.h"

#include <hivemind/records.h>

#include <jansson.h>
#include <string.h>

/* Leaves space for the end of the object. */
#define SITES_BYTES_MAX (HM_MODULE_REQUEST_BYTES_MAX - 64u)

/* Finds the next rule that begins with `start`, stores its value and advances `*rules`. Returns
 * false at the end. */
static bool find_next_rule(const char **rules, const char *start, struct hm_bytes *value)
{
    const char *rule = strstr(*rules, start);
    if (!rule) {
        return false;
    }
    rule += strlen(start);
    *value = (struct hm_bytes){(const uint8_t *)rule, strcspn(rule, "\n")};
    *rules = rule + value->size;
    return true;
}

static json_t *list_allowlists(const char *rules)
{
    json_t *lists = json_array();
    for (struct hm_bytes list; find_next_rule(&rules, HM_RULE_ALLOWLIST, &list);) {
        json_array_append_new(lists, json_stringn((const char *)list.data, list.size));
    }
    return lists;
}

static json_t *list_routes(const char *rules)
{
    json_t *routes = json_array();
    for (struct hm_bytes route; find_next_rule(&rules, "\n" HM_PATH_ROUTE_TAG, &route);) {
        const uint8_t *equals = memrchr(route.data, '=', route.size);
        if (equals) {
            size_t prefix_size = (size_t)(equals - route.data);
            json_array_append_new(routes,
                                  json_pack("{s:s%, s:s%}", "prefix", route.data, prefix_size,
                                            "service", equals + 1, route.size - prefix_size - 1));
        }
    }
    return routes;
}

/* Returns a new object, or NULL if the table has no such site. */
static json_t *describe_site(const struct hm_table *table, struct hm_bytes name)
{
    struct hm_site site = {0};
    struct hm_site other = {0};
    if (hm_site_find(table, HM_ROUTE_VHOST, name, &site)->status != HM_OK) {
        return NULL;
    }
    struct hm_bytes target = hm_site_target(table, &site, &other);
    return json_pack("{s:s%, s:s, s:s%, s:o, s:o}", "site", name.data, name.size, "service",
                     site.service.text, "redirect", target.size ? (const char *)target.data : "",
                     target.size, "routes", list_routes(site.rules), "allowlists",
                     list_allowlists(site.rules));
}

void hm_site_list_append(const struct hm_module_ctx *ctx, const struct hm_table *table,
                         struct hm_buf *out)
{
    const struct hm_module_record *record;
    size_t listed = 0;
    size_t omitted = 0;
    hm_buf_append_text(out, "{\"sites\":[");
    for (size_t cursor = 0; (record = hm_role_next_record(ctx, HM_SCOPE_VHOSTS, &cursor));) {
        json_auto_t *site = omitted ? NULL : describe_site(table, record->key);
        HM_AUTO_FREE char *text = site ? json_dumps(site, JSON_COMPACT) : NULL;
        if (omitted || (text && out->size + strlen(text) >= SITES_BYTES_MAX)) {
            omitted++;
        } else if (text) {
            hm_buf_printf(out, "%s%s", listed++ ? "," : "", text);
        }
    }
    hm_buf_printf(out, "],\"omitted\":%zu}", omitted);
}
