#include "ngx_hivemind/routing/declared_rules.h"

#include "ngx_hivemind/routing/site_rules.h"

#include <string.h>

/* Begins the rules of an undeclared site whose first allowlist belongs to a declared wildcard. */
#define WILDCARD_LIST "\nwildcard" HM_RULE_ALLOWLIST

/* ---- sites ---- */

static void write_route(const struct hm_declared_route *route, struct hm_buf *out)
{
    if (route->service.size) {
        hm_buf_printf(out, "\n" HM_PATH_ROUTE_TAG "%.*s=%s", HM_TEXT(route->prefix),
                      route->service.text);
    }
    if (hm_site_route_is_exemption(route)) {
        hm_buf_printf(out, HM_RULE_EXEMPTION "%.*s", HM_TEXT(route->prefix));
    }
    if (route->strip) {
        hm_buf_printf(out, "\n" HM_STRIP_PREFIX_TAG "%.*s", HM_TEXT(route->prefix));
    }
    if (!hm_site_allow_is_public(route->allow)) {
        hm_buf_printf(out, HM_RULE_RESTRICTION "%.*s ", HM_TEXT(route->prefix));
        hm_buf_append(out, route->allow.data, route->allow.size);
    }
}

void hm_rules_write_declared(const struct hm_declared_name *name, struct hm_buf *out)
{
    const struct hm_site_declaration *site = &name->site;
    bool is_public = hm_site_allow_is_public(site->allow);
    if (is_public && site->routes_count == 0 && name->target.size == 0) {
        return; /* workers skip all checks while no route of the table has rules */
    }
    hm_buf_append_text(out, HM_RULE_DECLARED);
    if (!is_public) {
        hm_buf_append_text(out, HM_RULE_ALLOWLIST);
        hm_buf_append(out, site->allow.data, site->allow.size);
    }
    HM_EACH(site->routes, site->routes_count, route) {
        write_route(route, out);
    }
    if (name->target.size) {
        hm_buf_printf(out, "\n" HM_REDIRECT_TAG "%.*s", HM_TEXT(name->target));
    }
    HM_ASSERT(out->size < HM_SITE_RULES_BYTES);
}

void hm_rules_write_undeclared(const struct hm_records *records, struct hm_bytes site,
                               struct hm_bytes rules, struct hm_buf *out)
{
    struct hm_bytes allow = hm_declared_wildcard_allow(records, site);
    if (!hm_site_allow_is_public(allow)) {
        hm_buf_append_text(out, WILDCARD_LIST);
        hm_buf_append(out, allow.data, allow.size);
    }
    hm_buf_append(out, rules.data, rules.size);
    if (out->size >= HM_SITE_RULES_BYTES) {
        hm_buf_set(out, hm_bytes_of_text(HM_RULE_ALLOWLIST));
    }
}

struct hm_bytes hm_rules_without_declared(struct hm_bytes rules)
{
    if (hm_bytes_has_prefix(rules, hm_bytes_of_text(HM_RULE_DECLARED))) {
        return hm_bytes_of_text("");
    }
    if (!hm_bytes_has_prefix(rules, hm_bytes_of_text(WILDCARD_LIST))) {
        return rules;
    }
    size_t skipped = strlen(WILDCARD_LIST);
    while (skipped < rules.size && rules.data[skipped] != '\n') {
        skipped++;
    }
    return (struct hm_bytes){rules.data + skipped, rules.size - skipped};
}

/* ---- services ---- */

void hm_rules_add_declared_lists(struct hm_buf *text, const struct hm_records *records,
                                 const struct hm_name *service)
{
    struct hm_range sites = hm_site_uses_of(records, service, HM_SITE_USE_SITE);
    struct hm_bytes added = hm_bytes_of_text(HM_ALLOW_ANY); /* most sites repeat a list */
    for (size_t i = sites.first; i < sites.end; i++) {
        struct hm_bytes allow = records->items[i]->value;
        if (!hm_bytes_equal(allow, added) && !hm_site_allow_is_public(allow)) {
            hm_rules_add_networks(text, allow.size ? allow : hm_bytes_of_text(""));
            added = allow;
        }
    }
}

bool hm_instance_has_undeclared_site(const struct hm_records *records,
                                     const struct hm_service *instance)
{
    return HM_FIND(instance->vhosts, instance->vhosts_count, vhost,
                   !hm_site_is_declared_for(records, vhost->name, &instance->name));
}

bool hm_instance_has_public_site(const struct hm_records *records,
                                 const struct hm_service *instance)
{
    HM_LOCAL(hm_buf, list);
    bool has_own_list =
        hm_tags_site_access(instance->tags, instance->tags_count, &list) == HM_ACCESS_ALLOWLIST;
    return HM_FIND(instance->vhosts, instance->vhosts_count, vhost,
                   hm_site_is_declared_for(records, vhost->name, &instance->name) ||
                       (!has_own_list && !hm_site_has_allowlist(records, vhost->name)));
}
