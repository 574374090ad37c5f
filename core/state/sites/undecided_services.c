#include "core/state/sites/undecided_services.h"

#include "core/service/traffic_split.h"
#include "core/state/sites/kept_rules.h"

/* How a site depends on a service. Only the instances without virtual hosts serve a route or a
 * login. */
enum : unsigned { AS_SITE = 1, AS_ROUTE = 2 };

struct listing {
    const struct hm_name *filter;
    struct hm_records sites; /* the keys are services, and the values are `vhost` */
};

static void add_service(struct listing *listing, const struct hm_name *service,
                        struct hm_bytes site)
{
    const struct hm_record entry = {
        .scope = hm_name_of(HM_SCOPE_SITES), .key = hm_name_bytes(service), .value = site};
    const bool is_selected =
        listing->filter->size == 0 || hm_name_equal_nocase(listing->filter, service);
    if (service->size && is_selected && listing->sites.count < HM_KEPT_REPORT_NAMES_MAX &&
        !hm_records_of(&listing->sites, HM_SCOPE_SITES, entry.key)) {
        hm_records_load(&listing->sites, &entry);
    }
}

/* `record` may be nullptr. The result is zeroed for a redirect, which needs no instance. */
static struct hm_site_declaration read_site(const struct hm_record *record, struct hm_arena *arena)
{
    if (!record || record->value.size == 0) {
        return (struct hm_site_declaration){};
    }
    const struct hm_declared_name name = hm_declared_name_read(record, arena);
    const bool is_redirect = name.target.size || hm_site_only_redirects(&name.site);
    return is_redirect ? (struct hm_site_declaration){} : name.site;
}

static unsigned find_dependency(const struct hm_site_declaration *site,
                                const struct hm_name *service)
{
    const bool has_route = hm_name_equal(&site->options.login.service, service) ||
                           HM_FIND(site->routes, site->routes_count, route,
                                   hm_name_equal(&route->service, service) ||
                                       hm_name_equal(&route->options.login.service, service));
    return (hm_name_equal(&site->service, service) ? AS_SITE : 0) | (has_route ? AS_ROUTE : 0);
}

static void compare_dependency(struct listing *listing, struct hm_bytes name,
                               const struct hm_site_declaration sides[2],
                               const struct hm_name *service)
{
    if (find_dependency(&sides[0], service) != find_dependency(&sides[1], service)) {
        add_service(listing, service, name);
    }
}

static void compare_site(struct listing *listing, const struct hm_records *records,
                         const struct hm_record *rule)
{
    HM_LOCAL(hm_arena, arena);
    const struct hm_site_declaration sides[] = {
        read_site(rule, &arena),
        read_site(hm_records_of(records, HM_SCOPE_SITES, rule->key), &arena)};
    HM_EACH(sides, HM_COUNT(sides), site) {
        compare_dependency(listing, rule->key, sides, &site->service);
        compare_dependency(listing, rule->key, sides, &site->options.login.service);
        HM_EACH(site->routes, site->routes_count, route) {
            compare_dependency(listing, rule->key, sides, &route->service);
            compare_dependency(listing, rule->key, sides, &route->options.login.service);
        }
    }
}

size_t hm_undecided_services_list(const struct hm_records *records, const struct hm_name *service,
                                  struct hm_arena *arena, struct hm_instances_reply *out)
{
    if (!hm_restore_marker_newest(records).generation) {
        return 0;
    }
    HM_LOCAL(hm_kept_report, merged);
    hm_kept_reports_merge(&merged, records, nullptr);
    const struct hm_records *rules = &merged.rules.records;
    struct listing listing = {.filter = service};
    struct hm_name name;
    const struct hm_range splits = hm_records_range(rules, HM_SCOPE_SPLITS);
    for (size_t i = splits.first; i < splits.end; i++) {
        struct hm_bytes key = rules->items[i]->key;
        if (hm_text_name(&key, &name)) {
            add_service(&listing, &name, (struct hm_bytes){});
        }
    }
    const struct hm_range sites = hm_records_range(rules, HM_SCOPE_SITES);
    for (size_t i = sites.first; i < sites.end; i++) {
        compare_site(&listing, records, rules->items[i]);
    }
    out->outages = hm_arena_alloc(arena, listing.sites.count + 1, sizeof *out->outages);
    out->outages_count = 0;
    HM_EACH(listing.sites.items, listing.sites.count, entry) {
        struct hm_bytes key = (*entry)->key;
        if (hm_text_name(&key, &name)) {
            out->outages[out->outages_count++] =
                (struct hm_outage){.service = name, .vhost = hm_arena_copy(arena, (*entry)->value)};
        }
    }
    hm_records_fini(&listing.sites);
    return rules->count;
}
