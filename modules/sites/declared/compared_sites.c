#include "modules/sites/declared/compared_sites.h"

#include "core/service/availability.h"
#include "core/service/refusing_port.h"
#include "core/service/tags/tags.h"
#include "modules/sites/site_file/site_file.h"

#include <string.h>

/* A unit of work is one route in one lookup. */
#define WORK_MAX 1000000u

/* ---- maps ---- */

static uint32_t find_slot(const struct hm_text_map *map, struct hm_bytes key)
{
    return HM_INDEX_FIND(&map->index, hm_hash(0, key), slot,
                         hm_bytes_equal(map->entries[slot].key, key));
}

struct hm_text_entry *hm_text_map_insert(struct hm_text_map *map, struct hm_bytes key,
                                         struct hm_arena *arena)
{
    uint32_t slot = find_slot(map, key);
    if (slot == HM_INDEX_END) {
        slot = (uint32_t)map->count;
        hm_index_add(&map->index, hm_hash(0, key), slot);
        HM_APPEND(map->entries, map->count) = (struct hm_text_entry){hm_arena_copy(arena, key)};
    }
    return &map->entries[slot];
}

void *hm_text_map_find(const struct hm_text_map *map, struct hm_bytes key)
{
    uint32_t slot = find_slot(map, key);
    return slot == HM_INDEX_END ? NULL : map->entries[slot].value;
}

void hm_text_map_fini(struct hm_text_map *map)
{
    hm_free(map->entries);
    hm_index_fini(&map->index);
}

/* ---- names ---- */

static const struct hm_name_rules *load_rules(struct hm_compared_sites *sites,
                                              enum hm_compared_side side, struct hm_bytes name)
{
    const struct hm_records *records = sites->records[side];
    struct hm_arena *arena = &sites->effects->arena;
    if (!hm_records_of(records, HM_SCOPE_VHOSTS, name)) {
        return NULL;
    }
    const struct hm_name owner = hm_site_owner_of(records, name);
    struct hm_name_rules *rules = hm_arena_alloc(arena, 1, sizeof *rules);
    *rules = hm_site_rules_of(records, name, &owner, arena);
    sites->work += 8 + 2 * rules->site.routes_count;
    return rules;
}

static bool are_rules_equal(const struct hm_name_rules *a, const struct hm_name_rules *b)
{
    if (a == b || !a || !b) {
        return a == b;
    }
    return a->traits == b->traits && hm_bytes_equal(a->target, b->target) &&
           hm_site_declaration_equal(&a->site, &b->site);
}

struct hm_compared_name *hm_compared_sites_name(struct hm_compared_sites *sites,
                                                struct hm_bytes name)
{
    struct hm_arena *arena = &sites->effects->arena;
    struct hm_text_entry *entry = hm_text_map_insert(&sites->names, name, arena);
    sites->work++;
    if (entry->value) {
        return entry->value;
    }
    struct hm_compared_name *loaded = entry->value = hm_arena_alloc(arena, 1, sizeof *loaded);
    const struct hm_record *record = hm_records_of(sites->records[HM_BEFORE], HM_SCOPE_SITES, name);
    loaded->name = entry->key;
    loaded->has_ended = hm_records_of(sites->ended, HM_SCOPE_VHOSTS, name) != NULL;
    loaded->rules[HM_BEFORE] = load_rules(sites, HM_BEFORE, loaded->name);
    if (record && record == hm_records_of(sites->records[HM_AFTER], HM_SCOPE_SITES, name)) {
        loaded->rules[HM_AFTER] = loaded->rules[HM_BEFORE];
    } else {
        loaded->rules[HM_AFTER] = load_rules(sites, HM_AFTER, loaded->name);
    }
    loaded->has_new_rules = !are_rules_equal(loaded->rules[HM_BEFORE], loaded->rules[HM_AFTER]);
    return loaded;
}

bool hm_compared_names_are_new_and_alike(const struct hm_compared_name *a,
                                         const struct hm_compared_name *b)
{
    if (a->rules[HM_BEFORE] || b->rules[HM_BEFORE] || !a->rules[HM_AFTER] || !b->rules[HM_AFTER]) {
        return false;
    }
    struct hm_name_rules renamed = *a->rules[HM_AFTER];
    renamed.site.name = b->name;
    return are_rules_equal(&renamed, b->rules[HM_AFTER]);
}

bool hm_name_rules_declare_pages(const struct hm_name_rules *rules)
{
    return rules && rules->traits & HM_SITE_DECLARED && rules->target.size == 0 &&
           !hm_site_only_redirects(&rules->site);
}

bool hm_compared_name_loses_allowlist(const struct hm_compared_name *name)
{
    return hm_name_rules_declare_pages(name->rules[HM_BEFORE]) &&
           !hm_name_rules_declare_pages(name->rules[HM_AFTER]) &&
           hm_site_restricts_clients(&name->rules[HM_BEFORE]->site);
}

/* ---- subjects and their services ---- */

static void add_use(struct hm_compared_sites *sites, struct hm_compared_name *subject,
                    const struct hm_name *name)
{
    struct hm_arena *arena = &sites->effects->arena;
    struct hm_text_entry *entry = hm_text_map_insert(&sites->services, hm_name_bytes(name), arena);
    struct hm_compared_service *service = entry->value;
    if (!service) {
        service = entry->value = hm_arena_alloc(arena, 1, sizeof *service);
        service->name = *name;
        service->is_declared[HM_BEFORE] = hm_service_is_declared(sites->records[HM_BEFORE], name);
        service->is_declared[HM_AFTER] = hm_service_is_declared(sites->records[HM_AFTER], name);
    }
    if (service->subject_count == 0 || service->subjects[service->subject_count - 1] != subject) {
        HM_APPEND(service->subjects, service->subject_count) = subject;
        HM_APPEND(service->names, service->name_count) = subject->name;
    }
}

static void add_subject(struct hm_compared_sites *sites, struct hm_bytes name)
{
    struct hm_compared_name *subject = hm_compared_sites_name(sites, name);
    if (subject->tallies[HM_BEFORE]) {
        return;
    }
    for (size_t side = 0; side < HM_SIDES; side++) {
        const struct hm_name_rules *rules = subject->rules[side];
        size_t route_count = rules ? rules->site.routes_count : 0;
        subject->tallies[side] = hm_arena_alloc(&sites->effects->arena, 1 + route_count,
                                                sizeof(struct hm_instance_tally));
        if (rules) {
            const struct hm_compared_name *largest = sites->largest[side];
            if (!largest || route_count > largest->rules[side]->site.routes_count) {
                sites->largest[side] = subject;
            }
            add_use(sites, subject, &rules->site.service);
        }
        for (size_t i = 0; i < route_count; i++) {
            if (rules->site.routes[i].service.size) {
                add_use(sites, subject, &rules->site.routes[i].service);
            }
        }
        const struct hm_name *service;
        for (size_t cursor = 0;
             rules && (service = hm_site_next_login_service(&rules->site, &cursor));) {
            add_use(sites, subject, service);
        }
    }
}

static struct hm_compared_service *find_owner(const struct hm_compared_sites *sites,
                                              const struct hm_record *grant)
{
    struct hm_bytes value = grant->value;
    struct hm_name owner;
    if (!hm_text_name(&value, &owner)) {
        return NULL;
    }
    owner = hm_name_lower(&owner);
    return hm_text_map_find(&sites->services, hm_name_bytes(&owner));
}

static bool is_below_changed_wildcard(const struct hm_site_batch *batch, struct hm_bytes name)
{
    HM_LOCAL(hm_buf, wildcard);
    for (size_t cursor = 0; hm_site_next_wildcard(name, &cursor, &wildcard);) {
        if (hm_site_batch_find(batch, hm_buf_view(&wildcard))) {
            return true;
        }
    }
    return false;
}

static bool changes_rule_2(const struct hm_compared_service *service)
{
    return service && service->is_declared[HM_BEFORE] != service->is_declared[HM_AFTER];
}

/* An undeclared name changes with its wildcard (rule 3), and with the first or last declaration
 * that names its service (rule 2). */
static void add_undeclared_subjects(struct hm_compared_sites *sites,
                                    const struct hm_site_batch *batch)
{
    const struct hm_records *records = sites->records[HM_AFTER];
    bool has_wildcard = hm_site_batch_has_wildcard(batch);
    if (!has_wildcard && !HM_FIND(sites->services.entries, sites->services.count, entry,
                                  changes_rule_2(entry->value))) {
        return;
    }
    struct hm_range grants = hm_records_range(records, HM_SCOPE_VHOSTS);
    for (size_t i = grants.first; i < grants.end && !hm_compared_sites_is_exhausted(sites); i++) {
        const struct hm_record *grant = records->items[i];
        bool may_change = changes_rule_2(find_owner(sites, grant)) ||
                          (has_wildcard && is_below_changed_wildcard(batch, grant->key));
        if (may_change && !hm_site_is_declared(records, grant->key)) {
            add_subject(sites, grant->key);
        }
    }
}

/* ---- the other names of the services ---- */

/* Finds declarations. Names are usually requested in the order of their records. */
struct declaration_cursor {
    const struct hm_records *records;
    struct hm_range range;
    size_t next;
};

/* Like hm_declared_name_peek_rules. The text is empty for an undeclared name. */
static struct hm_bytes peek_rules(struct declaration_cursor *cursor, struct hm_bytes name)
{
    struct hm_record *const *items = cursor->records->items;
    const struct hm_range range = cursor->range;
    if (cursor->next == range.end || !hm_bytes_equal(items[cursor->next]->key, name)) {
        cursor->next =
            range.first + HM_SEARCH(range.end - range.first, at,
                                    hm_bytes_compare(items[range.first + at]->key, name) < 0);
    }
    if (cursor->next == range.end || !hm_bytes_equal(items[cursor->next]->key, name)) {
        return (struct hm_bytes){0};
    }
    return hm_declared_name_peek_rules(items[cursor->next++]);
}

/* Omits a name that offers the same pages as its predecessor, as sites from a template do. A
 * subject is listed already, and cannot stand for other names, because its rules change. */
static void add_other_name(struct hm_compared_sites *sites, struct hm_compared_service *service,
                           struct declaration_cursor *cursor, struct hm_bytes name)
{
    const struct hm_bytes rules = peek_rules(cursor, name);
    bool is_repeated = rules.size && hm_bytes_equal(rules, service->last_rules);
    if (!is_repeated && !hm_text_map_find(&sites->names, name)) {
        HM_APPEND(service->names, service->name_count) = name;
        service->last_rules = rules;
    }
}

/* A wildcard stands for the names that inherit its routes to other services. */
static void list_names_of_services(struct hm_compared_sites *sites)
{
    const struct hm_records *records = sites->records[HM_BEFORE];
    const struct hm_range declared = hm_records_range(records, HM_SCOPE_SITES);
    const struct hm_range grants = hm_records_range(records, HM_SCOPE_VHOSTS);
    struct declaration_cursor cursor = {records, declared, declared.first};
    struct hm_compared_service *owner = NULL;
    for (size_t i = grants.first; i < grants.end; i++) {
        const struct hm_record *grant = records->items[i];
        if (i == grants.first || !hm_bytes_equal(grant->value, records->items[i - 1]->value)) {
            owner = find_owner(sites, grant);
        }
        if (owner) {
            add_other_name(sites, owner, &cursor, grant->key);
        }
    }
    HM_EACH(sites->services.entries, sites->services.count, entry) {
        struct hm_compared_service *service = entry->value;
        struct hm_range uses = hm_site_uses_of(records, &service->name, HM_SITE_USE_ROUTE);
        for (size_t i = uses.first; i < uses.end; i++) {
            add_other_name(sites, service, &cursor, hm_site_use_name(records->items[i]->key));
        }
    }
}

/* ---- instances ---- */

struct grouping {
    struct hm_compared_service *service;
    struct hm_arena *arena;
    struct hm_buf key;
    struct hm_split split;
};

static struct hm_compared_group *find_group(struct grouping *grouping,
                                            const struct hm_service *instance)
{
    struct hm_compared_service *service = grouping->service;
    hm_buf_clear(&grouping->key);
    hm_put_u8(&grouping->key, (uint8_t)hm_service_scope(instance, false).required);
    HM_EACH(instance->vhosts, instance->vhosts_count, vhost) {
        hm_buf_append(&grouping->key, vhost->name.data, vhost->name.size);
        hm_put_u8(&grouping->key, ' ');
    }
    struct hm_text_entry *entry =
        hm_text_map_insert(&service->groups, hm_buf_view(&grouping->key), grouping->arena);
    struct hm_compared_group *group = entry->value;
    if (!group) {
        group = entry->value = hm_arena_alloc(grouping->arena, 1, sizeof *group);
        group->scopes[HM_BEFORE] = hm_service_scope(instance, service->is_declared[HM_BEFORE]);
        group->scopes[HM_AFTER] = hm_service_scope(instance, service->is_declared[HM_AFTER]);
    }
    return group;
}

static enum hm_readiness rate_instance(const struct hm_service *instance)
{
    const enum hm_readiness readiness = hm_readiness_of(hm_condition_of(instance, false, false));
    bool is_refusing = readiness == HM_READINESS_SERVING && hm_service_refuses(instance);
    return is_refusing ? HM_READINESS_DOUBTFUL : readiness;
}

static void add_tally(struct hm_instance_tally *sum, struct hm_instance_tally tally)
{
    sum->count += tally.count;
    sum->readiness = hm_max(sum->readiness, tally.readiness);
}

static void add_instance(void *context, const struct hm_service *instance)
{
    struct grouping *grouping = context;
    enum hm_readiness readiness = rate_instance(instance);
    if (hm_split_excludes(&grouping->split, instance->tags, instance->tags_count)) {
        grouping->service->has_unlisted |= readiness != HM_READINESS_STOPPED;
        readiness = HM_READINESS_STOPPED;
    }
    add_tally(&find_group(grouping, instance)->tally, (struct hm_instance_tally){1, readiness});
}

bool hm_compared_group_serves(const struct hm_compared_group *group,
                              const struct hm_compared_service *service,
                              const struct hm_compared_name *name, enum hm_compared_side side)
{
    const struct hm_name_rules *rules = name->rules[side];
    if (!rules || rules->target.size || (side == HM_AFTER && name->has_ended)) {
        return false;
    }
    const struct hm_destination destination = hm_name_rules_destination(rules, &service->name);
    return hm_instance_serves(&group->scopes[side], &destination);
}

struct hm_compared_name **hm_compared_sites_list_subjects(const struct hm_compared_sites *sites,
                                                          const struct hm_compared_service *service,
                                                          const struct hm_compared_group *group,
                                                          size_t *count)
{
    const struct hm_instance_scope *scope = &group->scopes[HM_AFTER];
    struct hm_compared_name **subjects = NULL;
    for (size_t i = 0; scope->vhost_count == 0 && i < service->subject_count; i++) {
        HM_APPEND(subjects, *count) = service->subjects[i];
    }
    HM_EACH(scope->vhosts, scope->vhost_count, vhost) {
        struct hm_compared_name *name = hm_text_map_find(&sites->names, vhost->name);
        if (name && name->tallies[HM_BEFORE]) {
            HM_APPEND(subjects, *count) = name;
        }
    }
    return subjects;
}

static void count_group(const struct hm_compared_group *group,
                        const struct hm_compared_service *service, struct hm_compared_name *subject,
                        enum hm_compared_side side)
{
    if (!hm_compared_group_serves(group, service, subject, side)) {
        return;
    }
    const struct hm_site_declaration *site = &subject->rules[side]->site;
    for (size_t i = 0; i <= site->routes_count; i++) {
        if (hm_name_equal(i ? &site->routes[i - 1].service : &site->service, &service->name)) {
            add_tally(&subject->tallies[side][i], group->tally);
        }
    }
}

static void count_instances(struct hm_compared_sites *sites, struct hm_compared_service *service,
                            const struct hm_instance_source *instances)
{
    struct grouping grouping = {service, &sites->effects->arena};
    const struct hm_name key = hm_name_lower(&service->name);
    const struct hm_record *split =
        hm_records_of(sites->records[HM_BEFORE], HM_SCOPE_SPLITS, hm_name_bytes(&key));
    if (split) {
        (void)hm_split_read(split->value, &grouping.split, NULL);
    }
    instances->visit(instances->source, &service->name, add_instance, &grouping);
    if (service->groups.count == 0) {
        (void)find_group(&grouping, &(struct hm_service){0});
    }
    hm_buf_fini(&grouping.key);
    HM_EACH(service->groups.entries, service->groups.count, entry) {
        size_t count = 0;
        HM_AUTO_FREE struct hm_compared_name **subjects =
            hm_compared_sites_list_subjects(sites, service, entry->value, &count);
        HM_EACH(subjects, count, subject) {
            count_group(entry->value, service, *subject, HM_BEFORE);
            count_group(entry->value, service, *subject, HM_AFTER);
        }
    }
}

void hm_compared_sites_load(struct hm_compared_sites *sites, const struct hm_site_batch *batch,
                            const struct hm_instance_source *instances)
{
    sites->lists.arena = &sites->effects->arena;
    HM_EACH(batch->names, batch->name_count, planned) {
        add_subject(sites, planned->name);
    }
    add_undeclared_subjects(sites, batch);
    list_names_of_services(sites);
    HM_EACH(sites->services.entries, sites->services.count, entry) {
        count_instances(sites, entry->value, instances);
    }
}

void hm_compared_sites_fini(struct hm_compared_sites *sites)
{
    HM_EACH(sites->services.entries, sites->services.count, entry) {
        struct hm_compared_service *service = entry->value;
        hm_free(service->subjects);
        hm_free(service->names);
        hm_text_map_fini(&service->groups);
    }
    hm_guard_cache_fini(&sites->guards[HM_BEFORE]);
    hm_guard_cache_fini(&sites->guards[HM_AFTER]);
    hm_allowlist_operations_fini(&sites->lists);
    hm_text_map_fini(&sites->services);
    hm_text_map_fini(&sites->names);
}

enum hm_readiness hm_compared_sites_rate_login(struct hm_compared_sites *sites,
                                               enum hm_compared_side side,
                                               const struct hm_site_location *location)
{
    const struct hm_site_login *login = location->path.audience.login;
    if (hm_site_login_kind(login) != HM_LOGIN_SERVICE) {
        return HM_READINESS_SERVING;
    }
    const struct hm_compared_service *service =
        hm_text_map_find(&sites->services, hm_name_bytes(&login->service));
    const struct hm_destination destination = hm_destination_of_route(location->rules->traits);
    struct hm_instance_tally sum = {0};
    for (size_t i = 0; service && i < service->groups.count; i++) {
        const struct hm_compared_group *group = service->groups.entries[i].value;
        sites->work++;
        if (hm_instance_serves(&group->scopes[side], &destination)) {
            add_tally(&sum, group->tally);
        }
        if (sum.readiness == HM_READINESS_SERVING) {
            break;
        }
    }
    return sum.readiness;
}

/* ---- work ---- */

void hm_compared_sites_set_subject(struct hm_compared_sites *sites,
                                   const struct hm_compared_name *subject)
{
    sites->is_exempt =
        subject && (subject == sites->largest[HM_BEFORE] || subject == sites->largest[HM_AFTER]);
}

static bool has_rules(const struct hm_compared_name *name, const struct hm_name_rules *rules)
{
    return name && (rules == name->rules[HM_BEFORE] || rules == name->rules[HM_AFTER]);
}

static bool is_exempt(const struct hm_compared_sites *sites, const struct hm_name_rules *rules)
{
    return sites->is_exempt && (has_rules(sites->largest[HM_BEFORE], rules) ||
                                has_rules(sites->largest[HM_AFTER], rules));
}

void hm_compared_sites_charge(struct hm_compared_sites *sites, const struct hm_name_rules *rules,
                              size_t units)
{
    if (!is_exempt(sites, rules)) {
        sites->work += units + sites->lists.work;
    }
    sites->lists.work = 0;
}

bool hm_compared_sites_is_exhausted(const struct hm_compared_sites *sites)
{
    return sites->work > WORK_MAX;
}

static void count_lookup(struct hm_compared_sites *sites, const struct hm_name_rules *rules)
{
    hm_compared_sites_charge(sites, rules, 1 + rules->site.routes_count);
}

/* ---- paths ---- */

struct hm_site_location hm_compared_sites_locate(struct hm_compared_sites *sites,
                                                 const struct hm_compared_name *name,
                                                 enum hm_compared_side side, struct hm_bytes path)
{
    const struct hm_name_rules *rules = name->rules[side];
    if (!rules) {
        return (struct hm_site_location){0};
    }
    struct hm_site_location location = {rules,
                                        hm_site_path_resolve(&sites->lists, &rules->site, path)};
    const struct hm_declared_route *route = location.path.route;
    if (name->tallies[side]) {
        location.instances = name->tallies[side][route ? route - rules->site.routes + 1 : 0];
    }
    count_lookup(sites, rules);
    return location;
}

void hm_compared_sites_apply_guards(struct hm_compared_sites *sites, enum hm_compared_side side,
                                    struct hm_site_location *location)
{
    if (location->rules->source.size) {
        return;
    }
    HM_LOCAL(hm_buf, allow);
    const struct hm_bytes guards =
        hm_guard_cache_find(&sites->guards[side], sites->records[side], location->path.service);
    if (guards.size) {
        hm_guards_find_clients(guards, location->path.backend_path, &allow);
        location->path.audience.allow = hm_arena_copy(&sites->effects->arena, hm_buf_view(&allow));
        sites->work += guards.size / 16;
    }
}

bool hm_compared_sites_is_boundary(struct hm_compared_sites *sites,
                                   const struct hm_site_location *location)
{
    bool is_boundary =
        hm_site_path_is_boundary(&sites->lists, &location->rules->site, &location->path);
    count_lookup(sites, location->rules);
    return is_boundary;
}

bool hm_compared_sites_includes(struct hm_compared_sites *sites,
                                const struct hm_site_location *wide,
                                const struct hm_site_location *narrow)
{
    bool includes =
        hm_audience_includes(&sites->lists, &wide->path.audience, &narrow->path.audience);
    hm_compared_sites_charge(sites, is_exempt(sites, wide->rules) ? narrow->rules : wide->rules, 0);
    return includes;
}

struct hm_site_effect *hm_compared_sites_report(struct hm_compared_sites *sites,
                                                enum hm_site_effect_kind kind,
                                                const struct hm_compared_name *name,
                                                struct hm_bytes path)
{
    struct hm_site_effects *effects = sites->effects;
    size_t limit = kind == HM_SITE_EFFECT_CHANGED ? HM_SITE_DIFFERENCES_MAX : HM_SITE_FINDINGS_MAX;
    if (effects->totals[kind]++ >= limit) {
        return NULL;
    }
    path = hm_arena_copy(&effects->arena, path);
    HM_APPEND(effects->items, effects->count) =
        (struct hm_site_effect){.kind = kind,
                                .name = name->name,
                                .path = path,
                                .before = hm_compared_sites_locate(sites, name, HM_BEFORE, path),
                                .after = hm_compared_sites_locate(sites, name, HM_AFTER, path)};
    struct hm_site_effect *effect = &effects->items[effects->count - 1];
    if (kind == HM_SITE_EFFECT_CHANGED && effect->before.rules) {
        hm_compared_sites_apply_guards(sites, HM_BEFORE, &effect->before);
    }
    if ((kind == HM_SITE_EFFECT_CHANGED || kind == HM_SITE_EFFECT_OPENED) && effect->after.rules) {
        hm_compared_sites_apply_guards(sites, HM_AFTER, &effect->after);
    }
    return effect;
}
