#include "modules/control/path_access/access_map.h"

#include "core/base/hash.h"
#include "core/base/search.h"
#include "core/conf/networks.h"
#include "core/node/catalog/module_hosts.h"
#include "core/service/site_settings.h"
#include "core/state/declared_sites.h"
#include "core/state/rule_sets.h"

#include <hivemind/records.h>

/* One unit of work is the visit of an instance or of a rule. */
#define WORK_MAX  400000u
#define SITE_WORK 8u
/* A comparison of allowlists costs the product of their sizes in bytes, divided by this number. */
#define COMPARED_BYTES_PER_WORK 64u

bool hm_access_map_is_exhausted(const struct hm_access_map *map)
{
    return map->work > WORK_MAX;
}

/* ---- lists ---- */

static void add_list(struct hm_access_map *map, struct hm_access_lists *lists,
                     struct hm_access_list list)
{
    map->work += lists->count;
    if (hm_access_map_is_exhausted(map) || hm_text_is(list.networks, HM_ALLOW_ANY)) {
        return;
    }
    HM_EACH(lists->items, lists->count, known) {
        bool is_same_kind = known->is_dormant == list.is_dormant &&
                            (known->retained_by.size == 0) == (list.retained_by.size == 0);
        if (is_same_kind && hm_bytes_equal(known->networks, list.networks)) {
            return;
        }
    }
    HM_APPEND(lists->items, lists->count) = list;
}

/* Adds the allowlists of a rule set. Returns true if there are any. */
static bool add_tagged_lists(struct hm_access_map *map, struct hm_bytes set,
                             struct hm_bytes retained_by, struct hm_access_lists *out)
{
    bool has_tag = false;
    for (struct hm_bytes rule, networks; hm_retained_next_rule(&set, &rule); map->work++) {
        if (hm_retained_read_allowlist(rule, &networks)) {
            add_list(map, out, (struct hm_access_list){networks, retained_by});
            has_tag = true;
        }
    }
    return has_tag;
}

/* Adds `lists`. A key in `retained_by` becomes their cause. */
static void borrow_lists(struct hm_access_map *map, const struct hm_access_lists *lists,
                         struct hm_bytes retained_by, struct hm_access_lists *out)
{
    HM_EACH(lists->items, lists->count, list) {
        struct hm_access_list borrowed = *list;
        if (retained_by.size) {
            borrowed.retained_by = retained_by;
        }
        add_list(map, out, borrowed);
    }
}

bool hm_access_map_is_within(struct hm_access_map *map, const struct hm_access_list *list,
                             struct hm_bytes networks)
{
    if (list->networks.size == 0 || hm_bytes_equal(list->networks, networks)) {
        return true;
    }
    map->work += 1 + networks.size * list->networks.size / COMPARED_BYTES_PER_WORK;
    return !hm_access_map_is_exhausted(map) && hm_networks_include(networks, list->networks);
}

/* Returns the rules of a retained record, or no rules if the record is of the omitted host, or of
 * another service than `service`, which may be NULL. */
static struct hm_bytes select_rules(struct hm_access_map *map, const struct hm_record *record,
                                    const struct hm_name *service)
{
    struct hm_retained_key key = hm_retained_key_parse(record->key);
    bool is_selected = !hm_name_equal_nocase(&key.host, &map->omitted_host) &&
                       (!service || hm_name_equal_nocase(&key.service, service));
    map->work++;
    return is_selected && !hm_access_map_is_exhausted(map) ? record->value : (struct hm_bytes){0};
}

/* Returns the rules that the service's instances announce for a site, or NULL. */
static const struct hm_record *find_announced(const struct hm_access_service *service,
                                              struct hm_bytes site)
{
    struct hm_range found = hm_retained_records_of(&service->sets, site);
    return found.first < found.end ? service->sets.items[found.first] : NULL;
}

static void add_site_lists(struct hm_access_map *map, const struct hm_access_service *owner,
                           struct hm_bytes site, struct hm_access_lists *out)
{
    const struct hm_record *announced = find_announced(owner, site);
    const struct hm_record *stored = hm_records_of(map->records, HM_SCOPE_VHOST_ALLOWLISTS, site);
    struct hm_bytes set = announced ? announced->value : (struct hm_bytes){0};
    bool has_tag = add_tagged_lists(map, set, (struct hm_bytes){0}, out) ||
                   hm_rule_set_has(set, hm_bytes_of_text(HM_RULE_PUBLIC));
    bool has_retained = false;
    struct hm_range retained = hm_retained_records_of(map->records, site);
    for (size_t i = retained.first; i < retained.end; i++) {
        const struct hm_record *record = map->records->items[i];
        has_retained |= add_tagged_lists(map, select_rules(map, record, NULL), record->key, out);
    }
    if (stored && !has_tag) {
        add_list(map, out, (struct hm_access_list){stored->value, .is_dormant = has_retained});
    }
    add_list(map, out, (struct hm_access_list){hm_declared_wildcard_allow(map->records, site)});
}

/* ---- services ---- */

struct instance_visit {
    struct hm_access_map *map;
    struct hm_access_service *service;
    struct hm_service last; /* most instances are like their predecessor */
};

static bool has_same_rules(const struct hm_service *a, const struct hm_service *b)
{
    return a->tags_count == b->tags_count && a->vhosts_count == b->vhosts_count &&
           !HM_FIND(a->tags, a->tags_count, tag,
                    !hm_name_equal(&tag->name, &b->tags[tag - a->tags].name)) &&
           !HM_FIND(a->vhosts, a->vhosts_count, site,
                    !hm_bytes_equal(site->name, b->vhosts[site - a->vhosts].name));
}

static int compare_hashes(const void *left, const void *right)
{
    const uint64_t *a = left, *b = right;
    if (*a == *b) {
        return 0;
    }
    return *a < *b ? -1 : 1;
}

static void add_instance(void *context, const struct hm_module_instance *instance)
{
    struct instance_visit *visit = context;
    const struct hm_service *config = hm_module_hosts_service(instance);
    visit->map->work++;
    if (hm_access_map_is_exhausted(visit->map) ||
        hm_name_equal_nocase(instance->host, &visit->map->omitted_host)) {
        return;
    }
    visit->service->has_instances = true;
    HM_APPEND(visit->service->endpoints, visit->service->endpoint_count) =
        hm_hash_addr(instance->addr);
    if (config->vhosts_count && !has_same_rules(config, &visit->last)) {
        const struct hm_host_config one = {.services = &visit->last, .services_count = 1};
        visit->last = *config;
        visit->map->work += config->vhosts_count * (SITE_WORK + config->tags_count);
        hm_rule_sets_collect(&visit->service->sets, &one, &(struct hm_name){0}, NULL);
    }
}

static void list_sites(const struct hm_access_map *map, struct hm_access_service *service)
{
    HM_LOCAL(hm_buf, prefix);
    hm_buf_printf(&prefix, "%s ", hm_name_lower(&service->name).text);
    size_t i = HM_SEARCH(map->retained_count, at,
                         hm_bytes_compare(map->retained[at], hm_buf_view(&prefix)) < 0);
    for (struct hm_bytes site; i < map->retained_count &&
                               hm_retained_read_rule(map->retained[i], hm_buf_text(&prefix), &site);
         i++) {
        HM_APPEND(service->sites, service->site_count) = site;
    }
    HM_EACH(service->sets.items, service->sets.count, set) {
        HM_APPEND(service->sites, service->site_count) = hm_retained_key_parse((*set)->key).site;
    }
    service->site_count = hm_bytes_sort_unique(service->sites, service->site_count);
}

/* Adds the lists that one of its sites contributes to a service. */
static void add_service_lists(struct hm_access_map *map, struct hm_access_service *service,
                              struct hm_bytes site)
{
    const struct hm_record *announced = find_announced(service, site);
    struct hm_range retained = hm_retained_records_of(map->records, site);
    struct hm_bytes retained_by = {0};
    if (announced) {
        (void)add_tagged_lists(map, announced->value, (struct hm_bytes){0}, &service->lists);
    }
    for (size_t i = retained.first; i < retained.end; i++) {
        const struct hm_record *record = map->records->items[i];
        if (hm_retained_has_allowlist(select_rules(map, record, &service->name))) {
            (void)add_tagged_lists(map, record->value, record->key, &service->lists);
            retained_by = record->key;
        }
    }
    struct hm_name owner = hm_site_owner_of(map->records, site);
    bool is_foreign = hm_text_is(site, HM_RETAINED_NO_SITE) ||
                      (owner.size && !hm_name_equal_nocase(&owner, &service->name));
    if (!is_foreign && (announced || retained_by.size)) {
        HM_LOCAL(hm_access_lists, lists);
        add_site_lists(map, service, site, &lists);
        borrow_lists(map, &lists, announced ? (struct hm_bytes){0} : retained_by, &service->lists);
    }
}

const struct hm_access_service *hm_access_map_service(struct hm_access_map *map,
                                                      const struct hm_name *name)
{
    uint64_t hash = hm_hash_name_nocase(name);
    uint32_t known = HM_INDEX_FIND(&map->by_name, hash, at,
                                   hm_name_equal_nocase(&map->services[at]->name, name));
    if (known != HM_INDEX_END) {
        return map->services[known];
    }
    struct hm_access_service *service = hm_alloc(1, sizeof *service);
    service->name = *name;
    hm_index_add(&map->by_name, hash, (uint32_t)map->service_count);
    HM_APPEND(map->services, map->service_count) = service;
    map->work += SITE_WORK;
    if (hm_access_map_is_exhausted(map)) {
        return service;
    }
    hm_module_instances(map->ctx, name, add_instance, &(struct instance_visit){map, service});
    HM_SORT(service->endpoints, service->endpoint_count, compare_hashes);
    list_sites(map, service);
    for (size_t i = 0; i < service->site_count && !hm_access_map_is_exhausted(map); i++) {
        map->work += SITE_WORK;
        if (!hm_site_is_declared_for(map->records, service->sites[i], name)) {
            add_service_lists(map, service, service->sites[i]);
        }
    }
    struct hm_range declared = hm_site_uses_of(map->records, name, HM_SITE_USE_SITE);
    for (size_t i = declared.first; i < declared.end; i++) {
        add_list(map, &service->lists, (struct hm_access_list){map->records->items[i]->value});
    }
    if (hm_service_is_exclusive(map->records, name)) {
        add_list(map, &service->lists, (struct hm_access_list){0});
    }
    return service;
}

bool hm_access_map_is_absent_and_restricted(struct hm_access_map *map,
                                            const struct hm_access_service *service)
{
    if (service->has_instances) {
        return false;
    }
    if (!map->knows_restricted) {
        hm_restricted_services_add(&map->restricted, map->records);
        map->knows_restricted = true;
    }
    return hm_restricted_services_have(&map->restricted, &service->name);
}

/* ---- sites ---- */

static void add_routes(struct hm_access_map *map, struct hm_bytes set, struct hm_bytes retained_by,
                       bool are_guards, struct hm_access_site *site)
{
    struct hm_access_route added = {.retained_by = retained_by};
    for (struct hm_bytes rule; hm_retained_next_marked_rule(&set, &rule, &added.is_guard);) {
        map->work += 1 + site->route_count;
        added.is_guard |= are_guards;
        if (hm_access_map_is_exhausted(map) || !hm_retained_read_route(rule, &added.route)) {
            continue;
        }
        struct hm_access_route *same =
            HM_FIND(site->routes, site->route_count, known,
                    hm_bytes_equal(known->route.prefix, added.route.prefix) &&
                        hm_name_equal(&known->route.target, &added.route.target));
        if (!same) {
            HM_APPEND(site->routes, site->route_count) = added;
        } else if (!added.is_guard) {
            *same = added;
        }
    }
}

bool hm_access_map_site(struct hm_access_map *map, struct hm_bytes name, struct hm_access_site *out)
{
    map->work++;
    if (hm_access_map_is_exhausted(map) || hm_site_is_declared(map->records, name)) {
        return false;
    }
    map->work += SITE_WORK;
    out->name = name;
    out->owner = hm_site_owner_of(map->records, name);
    const struct hm_access_service *owner = hm_access_map_service(map, &out->owner);
    const struct hm_record *announced = find_announced(owner, name);
    if (announced) {
        add_routes(map, announced->value, (struct hm_bytes){0}, false, out);
    } else if (!hm_retained_site_is_lost(map->records, name)) {
        return false;
    }
    struct hm_range retained = hm_retained_records_of(map->records, name);
    for (size_t i = retained.first; i < retained.end; i++) {
        const struct hm_record *record = map->records->items[i];
        add_routes(map, select_rules(map, record, &out->owner), record->key, announced != NULL,
                   out);
    }
    add_site_lists(map, owner, name, &out->lists);
    return true;
}

/* Returns true if `a` takes precedence over `b`, where both routes match a path. */
static bool takes_precedence(const struct hm_retained_route *a, const struct hm_retained_route *b)
{
    if (a->prefix.size != b->prefix.size) {
        return a->prefix.size > b->prefix.size;
    }
    return hm_bytes_compare(hm_name_bytes(&a->target), hm_name_bytes(&b->target)) < 0;
}

static void add_route_lists(struct hm_access_map *map, const struct hm_access_site *site,
                            const struct hm_access_route *route, struct hm_access_lists *out)
{
    if (hm_name_equal_nocase(&route->route.target, &site->owner)) {
        return;
    }
    const struct hm_access_service *target = hm_access_map_service(map, &route->route.target);
    if (hm_access_map_is_absent_and_restricted(map, target)) {
        add_list(map, out, (struct hm_access_list){.retained_by = route->retained_by});
    } else if (target->has_instances) {
        borrow_lists(map, &target->lists, route->retained_by, out);
    }
}

/* Returns the route that receives a path. The route to the site's own service has no prefix. */
static struct hm_access_route select_route(struct hm_access_map *map,
                                           const struct hm_access_site *site, struct hm_bytes path)
{
    struct hm_access_route selected = {.route.target = site->owner};
    map->work += 1 + site->route_count;
    HM_EACH(site->routes, site->route_count, one) {
        if (!one->is_guard && hm_path_has_prefix(path, one->route.prefix) &&
            takes_precedence(&one->route, &selected.route)) {
            selected = *one;
        }
    }
    return selected;
}

bool hm_access_map_path(struct hm_access_map *map, const struct hm_access_site *site,
                        struct hm_bytes path, struct hm_access_lists *out)
{
    if (hm_access_map_is_exhausted(map)) {
        return false;
    }
    const struct hm_access_route selected = select_route(map, site, path);
    add_route_lists(map, site, &selected, out);
    HM_EACH(site->routes, site->route_count, one) {
        if (one->is_guard && hm_path_has_prefix(path, one->route.prefix) &&
            one->route.prefix.size >= selected.route.prefix.size) {
            add_route_lists(map, site, one, out);
        }
    }
    return hm_access_map_service(map, &selected.route.target)->has_instances;
}

/* ---- aliases ---- */

struct hm_bytes hm_access_service_retained_by(const struct hm_access_service *service)
{
    const struct hm_access_list *list =
        HM_FIND(service->lists.items, service->lists.count, one, one->retained_by.size);
    return list ? list->retained_by : (struct hm_bytes){0};
}

static bool is_same_application(struct hm_access_map *map, const struct hm_access_service *a,
                                const struct hm_access_service *b)
{
    HM_EACH(a->endpoints, a->endpoint_count, endpoint) {
        size_t found = HM_SEARCH(b->endpoint_count, at, b->endpoints[at] < *endpoint);
        map->work++;
        if (found < b->endpoint_count && b->endpoints[found] == *endpoint) {
            return true;
        }
    }
    return false;
}

void hm_access_map_alias(struct hm_access_map *map, const struct hm_access_site *site,
                         struct hm_bytes path, const struct hm_access_route *route,
                         struct hm_access_lists *out)
{
    struct hm_bytes prefix = route->route.prefix;
    const struct hm_retained_route alias = select_route(map, site, path).route;
    if (!alias.strips || route->route.strips || prefix.size == 0 ||
        alias.prefix.size + prefix.size != path.size) {
        return;
    }
    do {
        prefix.size--;
    } while (prefix.size && prefix.data[prefix.size] != '/');
    const struct hm_retained_route enclosing = select_route(map, site, prefix).route;
    const struct hm_access_service *receiver = hm_access_map_service(map, &alias.target);
    const struct hm_access_service *target = hm_access_map_service(map, &route->route.target);
    const struct hm_access_service *shadowed = hm_access_map_service(map, &enclosing.target);
    if (is_same_application(map, receiver, target) ||
        is_same_application(map, receiver, shadowed)) {
        return;
    }
    struct hm_access_route assumed = *route;
    assumed.retained_by = hm_access_service_retained_by(target);
    if (assumed.retained_by.size == 0 && !enclosing.strips) {
        assumed.retained_by = hm_access_service_retained_by(shadowed);
    }
    if (assumed.retained_by.size && target->has_instances) {
        add_route_lists(map, site, &assumed, out);
    }
}

/* ---- the map ---- */

void hm_access_map_init(struct hm_access_map *map, const struct hm_module_ctx *ctx,
                        const struct hm_name *omitted_host)
{
    HM_LOCAL(hm_buf, text);
    struct hm_retained_key last = {0};
    *map = (struct hm_access_map){
        .ctx = ctx, .records = hm_module_records(ctx), .omitted_host = *omitted_host};
    struct hm_range all = hm_records_range(map->records, HM_SCOPE_RETAINED_RULES);
    for (size_t i = all.first; i < all.end; i++) {
        const struct hm_record *record = map->records->items[i];
        struct hm_retained_key key = hm_retained_key_parse(record->key);
        bool is_listed =
            hm_bytes_equal(key.site, last.site) && hm_name_equal(&key.service, &last.service);
        if (!is_listed && hm_rule_set_is_active(record->value)) {
            hm_buf_clear(&text);
            hm_buf_printf(&text, "%s %.*s", key.service.text, HM_TEXT(key.site));
            HM_APPEND(map->retained, map->retained_count) =
                hm_arena_copy(&map->arena, hm_buf_view(&text));
            last = key;
        }
    }
    map->retained_count = hm_bytes_sort_unique(map->retained, map->retained_count);
}

void hm_access_lists_fini(struct hm_access_lists *lists)
{
    hm_free(lists->items);
}

void hm_access_site_fini(struct hm_access_site *site)
{
    hm_access_lists_fini(&site->lists);
    hm_free(site->routes);
}

void hm_access_map_fini(struct hm_access_map *map)
{
    HM_EACH(map->services, map->service_count, service) {
        hm_records_fini(&(*service)->sets);
        hm_free((*service)->sites);
        hm_free((*service)->endpoints);
        hm_access_lists_fini(&(*service)->lists);
        hm_free(*service);
    }
    hm_free(map->services);
    hm_index_fini(&map->by_name);
    hm_free(map->retained);
    hm_restricted_services_fini(&map->restricted);
    hm_arena_fini(&map->arena);
}
