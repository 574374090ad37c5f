#include "ngx_hivemind/routing/route_builder.h"

#include "core/base/hash.h"
#include "core/conf/networks.h"
#include "core/node/catalog/module_hosts.h"
#include "core/service/refusing_port.h"
#include "core/service/tags/managed_check.h"
#include "core/state/sites/declared_sites.h"
#include "core/state/sites/kept_rules.h"
#include "ngx_hivemind/routing/admitted_peers.h"
#include "ngx_hivemind/routing/large_services.h"
#include "ngx_hivemind/routing/refused_addresses.h"
#include "ngx_hivemind/routing/site_rules.h"

/* The fixed cost of a route, in units of one instance. */
#define ROUTE_WORK 8u
/* The time from the start of a batch to the start of the next batch, for each unit of work. */
#define PAUSE_US_PER_WORK 2u
/* A splice copies about this many endpoints in the time of one unit of work. */
static constexpr size_t COPIES_PER_WORK = 32;
/* A rebuild with this much work is followed by a pause of the large services only. */
static constexpr size_t LARGE_REBUILD_WORK = 1000;
/* The pause of hm_route_builder_postpone. */
#define WAIT_PAUSE_MS 5u
/* Container engines choose random ports from the kernel's default range of ephemeral ports. */
static constexpr uint16_t RANDOM_PORT_MIN = 32768;

/* Marks a route as outdated, unless no route can have the name. */
static void add_name(struct hm_route_builder *builder, enum hm_route_kind kind,
                     struct hm_bytes name)
{
    struct hm_route_key key;
    if (hm_route_key_set(&key, kind, name)) {
        hm_route_keys_add(&builder->outdated, &key);
    }
}

static void add_peers(struct hm_route_builder *builder)
{
    const struct hm_route_key key = hm_admitted_peers_key();
    hm_route_keys_add(&builder->outdated, &key);
}

static void add_hosts(struct hm_route_builder *builder)
{
    const struct hm_route_key key = hm_public_hosts_key();
    hm_route_keys_add(&builder->outdated, &key);
}

static bool is_wildcard(struct hm_bytes name)
{
    return hm_bytes_has_prefix(name, hm_bytes_of_text("*."));
}

static void add_changed_host(struct hm_route_builder *builder, const struct hm_change_note *note)
{
    struct hm_route_key key;
    if (!hm_route_key_set(&key, HM_ROUTE_SERVICE, hm_name_bytes(&note->name))) {
        return;
    }
    hm_route_keys_add(&builder->outdated, &key);
    struct hm_large_service *large = hm_large_services_find(builder->large, &key);
    if (large) {
        hm_changed_hosts_add(&large->changed, note->key);
    }
}

void hm_route_builder_mark_outdated(struct hm_route_builder *builder,
                                    const struct hm_change_note *note)
{
    if (note->kind == HM_CHANGE_SERVICE) {
        add_changed_host(builder, note);
    } else if (note->kind == HM_CHANGE_VHOST || hm_name_is(&note->scope, HM_SCOPE_RESERVED)) {
        add_name(builder, HM_ROUTE_VHOST, note->key);
    } else if (hm_name_is(&note->scope, HM_SCOPE_SITES)) {
        hm_guard_cache_fini(&builder->guards);
        add_name(builder, HM_ROUTE_VHOST, note->key);
        /* Any instance may list a name below a wildcard, even if the name is not granted. */
        builder->all |= is_wildcard(note->key);
    } else if (hm_name_is(&note->scope, HM_SCOPE_SITE_USES)) {
        struct hm_name service = hm_site_use_service(note->key);
        hm_guard_cache_fini(&builder->guards);
        add_name(builder, HM_ROUTE_SERVICE, hm_name_bytes(&service));
        add_name(builder, HM_ROUTE_VHOST, hm_site_use_name(note->key)); /* see load_logins */
    } else if (hm_name_is(&note->scope, HM_SCOPE_SPLITS)) {
        add_name(builder, HM_ROUTE_SERVICE, note->key);
    } else if (hm_name_is(&note->scope, HM_SCOPE_CONSUMERS) ||
               hm_name_is(&note->scope, HM_SCOPE_PERMITS)) {
        add_peers(builder);
    } else if (note->kind == HM_CHANGE_MEMBERS && hm_name_is(&note->name, HM_ROLE_HOST)) {
        hm_public_hosts_note_change(&builder->public_hosts, note->key);
        add_hosts(builder);
    } else if (hm_name_is(&note->scope, HM_SCOPE_PAUSES)) {
        add_name(builder, HM_ROUTE_SERVICE, note->key);
        builder->has_new_pauses = true;
    } else if (note->kind == HM_CHANGE_ALL) {
        builder->all = true;
    }
}

/* Marks the keys of a scope's records as changed routes. */
static void add_scope(struct hm_route_builder *builder, enum hm_route_kind kind,
                      const struct hm_records *records, const char *scope)
{
    struct hm_range range = hm_records_range(records, scope);
    for (size_t i = range.first; i < range.end; i++) {
        add_name(builder, kind, records->items[i]->key);
    }
}

/* Marks every route of the table and of the cluster as changed. */
static void add_all(struct hm_route_builder *builder, const struct hm_table *table,
                    const struct hm_catalog *catalog, const struct hm_records *records)
{
    struct hm_table_reader reading;
    struct hm_route route;
    uint64_t at = 0;
    bool begun = hm_table_begin(table, &reading);
    while (begun && hm_table_next(&reading, &at, &route)) {
        add_name(builder, route.kind, hm_route_name(&route));
    }
    const struct hm_name *name;
    size_t cursor = 0;
    while ((name = hm_catalog_next_service(catalog, &cursor))) {
        add_name(builder, HM_ROUTE_SERVICE, hm_name_bytes(name));
    }
    add_peers(builder);
    add_hosts(builder);
    add_scope(builder, HM_ROUTE_VHOST, records, HM_SCOPE_VHOSTS);
    struct hm_range pauses = hm_records_range(records, HM_SCOPE_PAUSES);
    builder->has_new_pauses |= pauses.first < pauses.end;
    add_scope(builder, HM_ROUTE_SERVICE, records, HM_SCOPE_PAUSES);
}

/* ---- a batch ---- */

/* The last declaration that was decoded. Many consecutive names share a wildcard. */
struct declaration_cache {
    const struct hm_record *record;
    struct hm_declared_name name;
    struct hm_arena arena;
};

struct batch {
    struct hm_route_builder *builder;
    struct hm_writer *writer;
    const struct hm_catalog *catalog;
    const struct hm_view *view;
    struct hm_failure_cache *known;
    hm_ms now;
    size_t work;
    size_t large_work; /* the part of `work` that rebuilds of large services have taken */
    bool has_declarations;
    bool has_wildcards; /* among the declarations */
    struct declaration_cache *cache;
    const struct hm_records *records; /* those of `view`, with the kept rules */
};

static bool find_declaration(const void *context, struct hm_bytes name, struct hm_arena *,
                             struct hm_declared_name *out)
{
    const struct batch *batch = context;
    struct declaration_cache *cache = batch->cache;
    bool may_exist = is_wildcard(name) ? batch->has_wildcards : batch->has_declarations;
    const struct hm_record *record =
        may_exist ? hm_records_of(batch->records, HM_SCOPE_SITES, name) : NULL;
    if (!record) {
        return false;
    }
    if (record != cache->record) {
        hm_arena_clear(&cache->arena);
        cache->record = record;
        cache->name = hm_declared_name_read(record, &cache->arena);
    }
    *out = cache->name;
    return true;
}

/* ---- the instances of a service ---- */

/* What the tags and virtual hosts of one or more consecutive instances contribute. Most instances
 * are like their predecessor, so their tags and virtual hosts are parsed only once. */
struct variant {
    const struct hm_service *config;
    bool is_backup;
    bool is_container;
    bool is_refused;       /* the instances are not endpoints; see hm_is_inner_address */
    bool is_unprotected;   /* likewise, because they need an allowlist that no name has */
    unsigned required;     /* see hm_instance_scope */
    struct hm_bytes sites; /* the ids of the virtual hosts */
    const uint64_t *tags;  /* the pool of each label in config->tags */
};

/* A service that is being rebuilt, or the part of it that a splice encodes. */
struct service {
    struct batch *batch;
    struct hm_route_draft draft;
    struct variant variant; /* of the last instance */
    struct hm_name name;    /* in the letter case that the first host uses */
    bool is_declared;       /* a declared site or route names the service */
    struct hm_route_refusal refusal;
    struct hm_rules_draft rules;
    unsigned required;                /* the traits that any endpoint so far requires */
    struct hm_changed_hosts decisive; /* see large_services.h */
    struct hm_arena arena;
};

static bool has_same_settings(const struct hm_service *a, const struct hm_service *b)
{
    return a->tags_count == b->tags_count && a->vhosts_count == b->vhosts_count &&
           !HM_FIND(a->tags, a->tags_count, tag,
                    !hm_name_equal(&tag->name, &b->tags[tag - a->tags].name)) &&
           !HM_FIND(a->vhosts, a->vhosts_count, vhost,
                    !hm_bytes_equal(vhost->name, b->vhosts[vhost - a->vhosts].name));
}

static bool belongs_to_other_service(const struct batch *batch, struct hm_bytes name,
                                     const struct hm_name *service)
{
    const struct hm_name owner = hm_site_owner_of(batch->records, name);
    return owner.size && !hm_name_equal_nocase(&owner, service);
}

/* Adds the allowlists of the names that an instance lists to the rules of its service. The cluster
 * may not have granted the names yet. Returns true if one of the names has an allowlist. */
static bool add_listed_allowlists(struct service *service, const struct hm_service *config)
{
    bool has_allowlist = false;
    HM_EACH(config->vhosts, config->vhosts_count, vhost) {
        HM_LOCAL(hm_arena, arena);
        const struct hm_name_rules rules = hm_name_rules_find(find_declaration, service->batch,
                                                              vhost->name, &config->name, &arena);
        const struct hm_bytes allow = hm_site_service_allow(&rules.site);
        if (!hm_site_allow_is_public(allow) &&
            !belongs_to_other_service(service->batch, vhost->name, &config->name)) {
            hm_rules_draft_add_allow(&service->rules, allow);
            has_allowlist |= (rules.traits & HM_SITE_RESTRICTED) != 0;
        }
    }
    return has_allowlist;
}

/* Workers apply the requirements of an instance to the current traits of a name. An upstream with
 * service= has no name, so an instance that fails rule 6 for all its names is left out here. */
static void add_variant_rules(struct service *service, struct variant *variant)
{
    const struct hm_service *config = variant->config;
    bool needs_allowlist = config->vhosts_count && variant->required & HM_SITE_RESTRICTED;
    if (needs_allowlist || service->batch->has_wildcards) {
        bool has_allowlist = add_listed_allowlists(service, config);
        variant->is_unprotected = needs_allowlist && !has_allowlist;
    }
    if (!variant->is_unprotected) {
        hm_rules_draft_add_instance(&service->rules, config);
    }
}

static void add_decisive_host(struct service *service, const struct hm_name *host)
{
    hm_changed_hosts_add(&service->decisive, hm_name_bytes(host));
}

/* Returns a value that changes when an instance adds to the rules. Their text only grows. */
static uint64_t hash_rules(const struct hm_rules_draft *rules)
{
    uint64_t hash = 2 * rules->text.size + rules->has_unlisted_https;
    HM_EACH(rules->settings.items, rules->settings.count, setting) {
        hash = hm_hash(hash, hm_bytes_of_text(setting->tag));
    }
    return hash;
}

static const struct variant *find_variant(struct service *service,
                                          const struct hm_catalog_instance *instance)
{
    const struct hm_service *config = instance->service;
    struct variant *variant = &service->variant;
    bool is_refused = hm_is_inner_address(service->batch->builder, instance);
    if (variant->config && variant->is_refused == is_refused &&
        has_same_settings(variant->config, config)) {
        return variant;
    }
    uint32_t *sites = hm_arena_alloc(&service->arena, config->vhosts_count, sizeof *sites);
    for (uint32_t i = 0; i < config->vhosts_count; i++) {
        sites[i] = hm_route_site(config->vhosts[i].name);
    }
    uint64_t *tags = hm_arena_alloc(&service->arena, config->tags_count, sizeof *tags);
    for (uint32_t i = 0; i < config->tags_count; i++) {
        tags[i] = hm_pool_of_tag(hm_name_bytes(&config->tags[i].name));
    }
    *variant = (struct variant){
        .config = config,
        .is_backup = hm_tags_have_backup(config->tags, config->tags_count),
        .is_container = hm_tags_have_managed_check(config->tags, config->tags_count),
        .is_refused = is_refused,
        .required = hm_service_scope(config, service->is_declared).required,
        .sites = {(const uint8_t *)sites, config->vhosts_count * sizeof *sites},
        .tags = tags};
    const uint64_t rules_before = hash_rules(&service->rules);
    if (!is_refused) {
        add_variant_rules(service, variant);
    }
    if (hash_rules(&service->rules) != rules_before) {
        add_decisive_host(service, &instance->host->name);
    }
    return variant;
}

/* Returns true if a container engine may have chosen the port or the address of a container. */
static bool has_dynamic_address(const struct hm_service *config)
{
    const struct hm_addr own = hm_tags_address(config->tags, config->tags_count);
    return config->port >= RANDOM_PORT_MIN || !hm_addr_is_none(&own);
}

static enum hm_table_state state_of_instance(const struct hm_catalog_instance *instance)
{
    if (!instance->served) {
        return HM_TABLE_DRAINING;
    }
    if (instance->suspect || !instance->healthy) {
        return HM_TABLE_SUSPECT;
    }
    return HM_TABLE_PASSING;
}

/* Reads everything about an instance in one visit, because the hosts of a large service do not fit
 * into the processor's cache. */
static void add_instance(void *context, const struct hm_catalog_instance *instance)
{
    struct service *service = context;
    const struct variant *variant = find_variant(service, instance);
    service->batch->work++;
    if (variant->is_refused) {
        add_decisive_host(service, &instance->host->name);
        service->refusal.host = instance->host->name;
        service->refusal.has_working |=
            instance->served && instance->healthy && !instance->host->braked;
        return;
    }
    if (variant->is_unprotected) {
        return;
    }
    struct hm_table_endpoint endpoint = {
        .addr = instance->addr,
        .weight = instance->service->weight,
        .state = state_of_instance(instance),
        .removed = instance->host->braked,
        .failing = !instance->healthy && !instance->unresponsive,
        .is_unresponsive = instance->host->unresponsive_until != 0,
        .is_timed_out = !instance->healthy && instance->service->health == HM_HEALTH_TIMED_OUT,
        .is_port_unseen =
            instance->service->health == HM_HEALTH_UNKNOWN || hm_service_refuses(instance->service),
        .is_backup = variant->is_backup,
        .is_local = hm_addr_same_ip(&instance->addr, &service->batch->builder->own),
        .host = instance->host->name,
        .sites = variant->sites,
        .required = (uint8_t)variant->required,
    };
    if (variant->is_container && has_dynamic_address(instance->service)) {
        endpoint.boot = service->batch->builder->boot;
    }
    struct hm_module_host host = hm_module_hosts_host(instance->host);
    endpoint.is_located = hm_location_of_tags(host.tags, host.tag_count, &endpoint.location);
    if (service->name.size == 0) {
        service->name = instance->service->name;
        add_decisive_host(service, &endpoint.host);
    }
    if (variant->required & ~service->required) {
        service->required |= variant->required;
        add_decisive_host(service, &endpoint.host);
    }
    hm_route_draft_add(&service->draft, &endpoint, variant->tags, variant->config->tags_count);
    if (service->draft.replaced_host.size) {
        add_decisive_host(service, &service->draft.replaced_host);
        add_decisive_host(service, &endpoint.host);
    }
}

/* ---- the route of a service ---- */

static void add_declared_allowlists(struct service *service, const struct hm_name *name)
{
    const struct hm_records *records = service->batch->records;
    struct hm_range sites = hm_site_uses_of(records, name, HM_SITE_USE_SITE);
    for (size_t i = sites.first; i < sites.end; i++) {
        hm_rules_draft_add_allow(&service->rules, records->items[i]->value);
    }
}

/* Ignores an invalid split. */
static void add_split(struct service *service, const struct hm_route_key *key)
{
    const struct hm_record *record = hm_records_of(service->batch->records, HM_SCOPE_SPLITS,
                                                   (struct hm_bytes){key->name, key->size});
    struct hm_split *split = record ? hm_arena_alloc(&service->arena, 1, sizeof *split) : NULL;
    if (!record || !hm_split_read(record->value, split, NULL)) {
        return;
    }
    service->rules.split = split;
    struct hm_pool_share *shares = hm_arena_alloc(&service->arena, split->count, sizeof *shares);
    for (uint32_t i = 0; i < split->count; i++) {
        shares[i] = (struct hm_pool_share){hm_pool_of_tag(hm_name_bytes(&split->shares[i].tag)),
                                           split->shares[i].percent};
    }
    service->draft.shares = shares;
    service->draft.share_count = split->count;
}

static const struct hm_record *find_pause(const struct batch *batch, const struct hm_name *service)
{
    const struct hm_name key = hm_name_lower(service);
    return hm_records_of(batch->records, HM_SCOPE_PAUSES, hm_name_bytes(&key));
}

static void add_pause(struct service *service, const struct hm_name *name)
{
    const struct hm_record *record = find_pause(service->batch, name);
    if (record) {
        struct hm_pause *pause = hm_arena_alloc(&service->arena, 1, sizeof *pause);
        *pause = hm_pause_read(record->value);
        service->rules.pause = pause;
    }
}

/* Builds the route from the instances of `hosts`; for nullptr, from all instances. Leaves `out`
 * empty if the service has no endpoint, no guards and no pause. */
static void make_service(struct service *service, const struct hm_route_key *key,
                         const struct hm_changed_hosts *hosts, struct hm_buf *out)
{
    const struct batch *batch = service->batch;
    struct hm_name name;
    if (!hm_name_set(&name, (const char *)key->name, key->size)) {
        return;
    }
    add_split(service, key);
    add_pause(service, &name);
    service->is_declared = batch->has_declarations && hm_service_is_declared(batch->records, &name);
    if (service->is_declared) {
        add_declared_allowlists(service, &name);
        service->draft.guards = hm_guard_cache_find(&batch->builder->guards, batch->records, &name);
    }
    if (hosts) {
        HM_EACH(hosts->names, hosts->count, host) {
            hm_catalog_announced_instances(batch->catalog, &name, host, add_instance, service);
        }
    } else {
        hm_catalog_instances(batch->catalog, &name, add_instance, service);
    }
    service->draft.rules = hm_rules_draft_end(&service->rules);
    if (service->draft.count) {
        hm_route_put_service(out, &service->name, &service->draft);
    } else {
        hm_route_put_absent_service(out, key, service->draft.rules, service->draft.guards);
    }
}

/* ---- services that trust the identity headers ---- */

static void add_trusting_service(struct batch *batch, const struct hm_site_declaration *site,
                                 struct hm_bytes path)
{
    struct hm_route_key key;
    const struct hm_name *service = hm_site_service_of(site, hm_site_find_route(site, path));
    if (hm_site_options_login(hm_site_find_options(site, path, HM_SITE_OPTION_LOGIN)) &&
        hm_route_key_set(&key, HM_ROUTE_SERVICE, hm_name_bytes(service))) {
        hm_route_keys_add(&batch->builder->trusting, &key);
    }
}

/* Examines the sites that have a record for this kind of use. */
static void add_trusting_services(struct batch *batch, enum hm_site_use kind)
{
    const struct hm_records *records = batch->records;
    struct hm_range uses = hm_records_range(records, HM_SCOPE_SITE_USES);
    const struct hm_record *use;
    while ((use = hm_site_uses_next(records, kind, &uses))) {
        struct hm_declared_name declared;
        if (!find_declaration(batch, hm_site_use_name(use->key), NULL, &declared)) {
            continue;
        }
        batch->work += ROUTE_WORK;
        add_trusting_service(batch, &declared.site, hm_bytes_of_text("/"));
        HM_EACH(declared.site.routes, declared.site.routes_count, route) {
            add_trusting_service(batch, &declared.site, route->prefix);
        }
    }
}

/* Updates `trusting` if a site may have changed. A change of that set can affect every other site.
 */
static void load_logins(struct batch *batch)
{
    struct hm_route_builder *builder = batch->builder;
    if (!builder->all && !HM_FIND(builder->outdated.items, builder->outdated.count, key,
                                  key->kind == HM_ROUTE_VHOST)) {
        return;
    }
    struct hm_route_keys previous = builder->trusting;
    builder->trusting = (struct hm_route_keys){0};
    add_trusting_services(batch, HM_SITE_USE_LOGIN);
    add_trusting_services(batch, HM_SITE_USE_PASSWORD);
    builder->all |= previous.count != builder->trusting.count ||
                    HM_FIND(previous.items, previous.count, key,
                            hm_route_keys_find(&builder->trusting, key) == HM_INDEX_END);
    hm_route_keys_fini(&previous);
}

static bool is_trusting(const struct batch *batch, const struct hm_name *service)
{
    struct hm_route_key key;
    const struct hm_route_keys *trusting = &batch->builder->trusting;
    return trusting->count && hm_route_key_set(&key, HM_ROUTE_SERVICE, hm_name_bytes(service)) &&
           hm_route_keys_find(trusting, &key) != HM_INDEX_END;
}

static bool reaches_trusting_service(const struct batch *batch,
                                     const struct hm_site_declaration *site)
{
    return is_trusting(batch, &site->service) ||
           HM_FIND(site->routes, site->routes_count, route, is_trusting(batch, &route->service));
}

/* ---- the route of a site ---- */

/* The guards of a service change with each site that has a route to the service. A login service
 * keeps its record of use when it loses such a route, so no change note names that service. */
static void add_routed_services(const struct batch *batch, const struct hm_site_declaration *site)
{
    HM_EACH(site->routes, site->routes_count, route) {
        add_name(batch->builder, HM_ROUTE_SERVICE, hm_name_bytes(&route->service));
    }
    const struct hm_name *service;
    for (size_t cursor = 0; (service = hm_site_next_login_service(site, &cursor));) {
        add_name(batch->builder, HM_ROUTE_SERVICE, hm_name_bytes(service));
    }
}

static unsigned find_marks(const struct hm_name_rules *rules)
{
    if (rules->source.size) {
        return 0;
    }
    if (hm_networks_is_private_name(rules->site.name)) {
        return HM_ROUTE_UNDECLARED | HM_ROUTE_PRIVATE;
    }
    return HM_ROUTE_UNDECLARED;
}

/* Returns true, and sets `service`, if a name is reserved for a paused service. The name thus keeps
 * its route while the instances that list it are withdrawn. */
static bool find_paused_owner(const struct batch *batch, struct hm_bytes name,
                              struct hm_name *service)
{
    struct hm_vacant_vhost reserved;
    if (!hm_view_reserved(batch->view, name, &reserved) || !find_pause(batch, &reserved.service)) {
        return false;
    }
    *service = reserved.service;
    return true;
}

/* Returns true, and sets `service`, if a name without a declaration gets a route. The grant of a
 * name that only a restored backup declares would make that name public, so such a name gets no new
 * route. */
static bool find_grant(const struct batch *batch, struct hm_bytes name,
                       const struct hm_route *before, struct hm_name *service)
{
    if (batch->records == &batch->view->records ||
        !hm_site_is_declared(&batch->view->records, name)) {
        return hm_catalog_vhost(batch->catalog, name, service) ||
               find_paused_owner(batch, name, service);
    }
    if (!before->data || hm_route_traits(before) & HM_SITE_DECLARED) {
        return false;
    }
    *service = hm_route_service(before);
    return true;
}

/* Leaves `out` empty if the name is neither declared nor granted. Otherwise sets `service`. */
static void make_site(const struct batch *batch, struct hm_bytes name,
                      const struct hm_route *before, struct hm_name *service, struct hm_buf *out)
{
    HM_LOCAL(hm_arena, arena);
    HM_LOCAL(hm_buf, text);
    bool is_granted = find_grant(batch, name, before, service);
    struct hm_name_rules rules = hm_name_rules_find(find_declaration, batch, name, service, &arena);
    if (rules.traits & HM_SITE_DECLARED) {
        *service = rules.site.service;
        add_routed_services(batch, &rules.site);
    } else if (!is_granted) {
        return;
    }
    /* As with `login: none`, workers then remove the identity that a client claims. */
    rules.site.options.states_login |= reaches_trusting_service(batch, &rules.site);
    hm_rules_write_name(&rules, &text);
    hm_route_put_vhost(out, name, service, rules.traits | find_marks(&rules), hm_buf_view(&text));
}

/* ---- publishing ---- */

/* Returns the current route of a key, or a zeroed route. */
static struct hm_route find_route(const struct hm_table *table, const struct hm_route_key *key)
{
    struct hm_table_reader reading;
    struct hm_route route;
    return hm_table_begin(table, &reading) && hm_table_find(&reading, key, &route)
               ? route
               : (struct hm_route){0};
}

/* Makes requests wait if a site moves to a service that has no endpoint yet. The site's route is
 * written first, and the grant can also arrive before the instance. */
static void wait_for_new_service(const struct hm_table *table, const struct hm_route *before,
                                 const struct hm_route *after, struct hm_failure_cache *known,
                                 hm_ms now)
{
    struct hm_name old = hm_route_service(before), successor = hm_route_service(after);
    struct hm_route_key key;
    bool has_moved = !hm_name_equal(&old, &successor) && successor.size;
    if (has_moved && hm_route_key_set(&key, HM_ROUTE_SERVICE, hm_name_bytes(&successor)) &&
        find_route(table, &key).counts[HM_TABLE_PASSING] == 0) {
        hm_balance_note_outage(known, key.hash, now);
    }
}

static bool have_same_rules(const struct hm_route *a, const struct hm_route *b)
{
    return hm_bytes_equal(hm_route_rules(a), hm_route_rules(b)) &&
           hm_bytes_equal(hm_route_guards(a), hm_route_guards(b)) &&
           hm_route_traits(a) == hm_route_traits(b) && hm_route_marks(a) == hm_route_marks(b);
}

/* Replaces the route `before` with `route`, or removes it if `route` is empty. After a splice,
 * `part` has all endpoints that may have changed. Otherwise it is nullptr. */
static void publish_route(struct batch *batch, const struct hm_route_key *key,
                          const struct hm_route *before, struct hm_bytes route,
                          const struct hm_route *part)
{
    struct hm_route after = {0};
    (void)!hm_route_open(&after, route);
    batch->work += ROUTE_WORK;
    if (batch->known && key->kind == HM_ROUTE_SERVICE) {
        hm_balance_changed_part(batch->known, key->hash, before, &after, part ? part : &after,
                                batch->now);
    } else if (batch->known && before->data && after.data) {
        wait_for_new_service(batch->writer->table, before, &after, batch->known, batch->now);
    }
    if (route.size == 0) {
        hm_writer_remove(batch->writer, key);
        return;
    }
    bool rules_differ = before->data && !have_same_rules(before, &after);
    if (hm_writer_put(batch->writer, route) != HM_OK) {
        hm_route_keys_add(&batch->builder->failed, key);
        if (rules_differ) { /* fail closed: the old route might admit the wrong clients */
            hm_writer_remove(batch->writer, key);
        }
    }
}

/* The route of a site depends on no instance. `key` is a copy, because `outdated` may grow. */
static void publish_site(struct batch *batch, struct hm_route_key key)
{
    HM_LOCAL(hm_buf, route);
    struct hm_name service = {0};
    const struct hm_route before = find_route(batch->writer->table, &key);
    make_site(batch, (struct hm_bytes){key.name, key.size}, &before, &service, &route);
    if (batch->has_declarations) { /* a service has the allowlists of its names */
        const struct hm_name previous = before.data ? hm_route_service(&before) : service;
        add_name(batch->builder, HM_ROUTE_SERVICE, hm_name_bytes(&previous));
        add_name(batch->builder, HM_ROUTE_SERVICE, hm_name_bytes(&service));
    }
    publish_route(batch, &key, &before, hm_buf_view(&route), nullptr);
}

static void publish_peers(struct batch *batch, const struct hm_route_key *key)
{
    struct hm_route_builder *builder = batch->builder;
    HM_LOCAL(hm_buf, route);
    const bool is_hosts = hm_text_is((struct hm_bytes){key->name, key->size}, HM_ROLE_HOST);
    if (!is_hosts) {
        hm_admitted_peers_put(&route, batch->view, builder->links, builder->link_count);
    } else if (hm_public_hosts_update(&builder->public_hosts, batch->view)) {
        hm_public_hosts_put(&route, builder->public_hosts);
    } else {
        return;
    }
    const struct hm_route before = find_route(batch->writer->table, key);
    publish_route(batch, key, &before, hm_buf_view(&route), nullptr);
    if (is_hosts && hm_route_keys_find(&builder->failed, key) != HM_INDEX_END) {
        hm_public_hosts_free(&builder->public_hosts); /* so that the retry writes the route */
    }
}

static void free_service(struct service *service)
{
    hm_route_draft_fini(&service->draft);
    hm_rules_draft_fini(&service->rules);
    hm_changed_hosts_fini(&service->decisive);
    hm_arena_fini(&service->arena);
}

/* Returns false, and publishes nothing, if the service must be rebuilt. */
static bool splice_service(struct batch *batch, const struct hm_route_key *key,
                           const struct hm_route *before)
{
    struct hm_large_service *large = hm_large_services_find(batch->builder->large, key);
    HM_LOCAL(hm_changed_hosts, hosts);
    if (!large || before->endpoint_count < hm_splice_instances_min() ||
        !hm_large_service_list_hosts(large, &batch->view->records, &hosts)) {
        return false;
    }
    HM_AUTO(free_service) struct service service = {.batch = batch};
    HM_LOCAL(hm_buf, bytes);
    struct hm_route part;
    struct hm_buf *route = &batch->builder->large->route;
    make_service(&service, key, &hosts, &bytes);
    if (!hm_route_open(&part, hm_buf_view(&bytes)) ||
        !hm_route_splice(&large->splicer, before, &part, &hosts, route)) {
        return false;
    }
    batch->work += before->endpoint_count / COPIES_PER_WORK;
    publish_route(batch, key, before, hm_buf_view(route), &part);
    hm_route_refusals_record(batch->builder, key, &service.refusal);
    hm_large_service_note_splice(large, &service.decisive);
    return true;
}

static void publish_service(struct batch *batch, const struct hm_route_key *key)
{
    const struct hm_route before = find_route(batch->writer->table, key);
    if (splice_service(batch, key, &before)) {
        return;
    }
    const size_t work_before = batch->work;
    HM_AUTO(free_service) struct service service = {.batch = batch};
    HM_LOCAL(hm_buf, route);
    make_service(&service, key, nullptr, &route);
    publish_route(batch, key, &before, hm_buf_view(&route), nullptr);
    hm_route_refusals_record(batch->builder, key, &service.refusal);
    hm_large_services_remove(batch->builder->large, key);
    if (service.draft.count < hm_splice_instances_min()) {
        return;
    }
    hm_large_services_add(&batch->builder->large, key, hm_buf_view(&route), &batch->view->records,
                          &service.decisive);
    if (batch->work - work_before >= LARGE_REBUILD_WORK) {
        batch->large_work += batch->work - work_before;
    }
}

static bool is_paused(const struct hm_route_builder *builder, const struct hm_route_key *key,
                      hm_ms now)
{
    return now < builder->large_pause_until_us / 1000 &&
           hm_large_services_find(builder->large, key);
}

/* Publishes outdated services up to the limit of work, and leaves the others in `outdated`. */
static void publish_services(struct batch *batch)
{
    struct hm_route_keys *outdated = &batch->builder->outdated;
    struct hm_route_keys remaining = {0};
    const bool has_other_work =
        HM_FIND(outdated->items, outdated->count, key, !is_paused(batch->builder, key, batch->now));
    size_t largest = 0;
    size_t work_max = batch->work + HM_ROUTE_BUILDER_BATCH_WORK;
    HM_EACH(outdated->items, outdated->count, key) {
        if (key->kind != HM_ROUTE_SERVICE) {
            continue;
        }
        size_t work_before = batch->work;
        bool is_deferred = has_other_work && is_paused(batch->builder, key, batch->now);
        if (!is_deferred && batch->work - largest < work_max) {
            publish_service(batch, key);
        } else {
            hm_route_keys_add(&remaining, key);
        }
        largest = hm_max(largest, batch->work - work_before);
    }
    hm_route_keys_fini(outdated);
    *outdated = remaining;
}

/* Marks the routes that are outdated for another reason than a change note. */
static void add_due_routes(struct hm_route_builder *builder, const struct hm_table *table,
                           const struct hm_catalog *catalog, const struct hm_records *records)
{
    if (builder->all) {
        builder->all = false;
        hm_guard_cache_fini(&builder->guards);
        hm_large_services_free(&builder->large);
        hm_public_hosts_free(&builder->public_hosts);
        add_all(builder, table, catalog, records);
    }
    if (builder->has_new_pauses) {
        builder->has_new_pauses = false;
        add_scope(builder, HM_ROUTE_VHOST, records, HM_SCOPE_RESERVED); /* see find_paused_owner */
    }
    if (!builder->is_behind) { /* otherwise a full table would keep the builder behind forever */
        HM_EACH(builder->failed.items, builder->failed.count, key) {
            hm_route_keys_add(&builder->outdated, key);
        }
        hm_route_keys_fini(&builder->failed);
    }
}

size_t hm_route_builder_publish(struct hm_route_builder *builder, struct hm_writer *writer,
                                const struct hm_catalog *catalog, const struct hm_view *view,
                                struct hm_failure_cache *known, hm_ms now)
{
    struct declaration_cache cache = {0};
    struct batch batch = {builder, writer, catalog, view, known, now, .cache = &cache};
    HM_LOCAL(hm_site_preview, overlay);
    batch.records = builder->kept ? hm_kept_rules_apply(builder->kept, &view->records, &overlay)
                                  : &view->records;
    struct hm_range declared = hm_records_range(batch.records, HM_SCOPE_SITES);
    batch.has_declarations = declared.first < declared.end;
    /* A wildcard sorts before every other valid name. */
    batch.has_wildcards =
        batch.has_declarations &&
        hm_bytes_compare(batch.records->items[declared.first]->key, hm_bytes_of_text("*/")) < 0;
    load_logins(&batch);
    add_due_routes(builder, writer->table, catalog, batch.records);
    /* The admitted peers precede the private names that would refuse those peers. */
    HM_EACH(builder->outdated.items, builder->outdated.count, key) {
        if (key->kind == HM_ROUTE_PEERS) {
            publish_peers(&batch, key);
        }
    }
    /* Sites precede services, so that their rules hold before an instance gets requests. */
    for (size_t i = 0; i < builder->outdated.count; i++) {
        if (builder->outdated.items[i].kind == HM_ROUTE_VHOST) {
            publish_site(&batch, builder->outdated.items[i]);
        }
    }
    publish_services(&batch);
    builder->is_behind = builder->outdated.count > 0;
    builder->pause_until_us = hm_max(builder->pause_until_us, now * 1000) +
                              (batch.work - batch.large_work) * PAUSE_US_PER_WORK;
    builder->large_pause_until_us =
        hm_max(builder->large_pause_until_us, now * 1000) + batch.large_work * PAUSE_US_PER_WORK;
    hm_route_refusals_prune(builder);
    hm_arena_fini(&cache.arena);
    return batch.work;
}

bool hm_route_builder_is_idle(const struct hm_route_builder *builder)
{
    return !builder->all && builder->outdated.count == 0 && builder->failed.count == 0;
}

bool hm_route_builder_has_published(const struct hm_route_builder *builder,
                                    const struct hm_name *service)
{
    struct hm_route_key key;
    return !builder->all && hm_route_key_set(&key, HM_ROUTE_SERVICE, hm_name_bytes(service)) &&
           hm_route_keys_find(&builder->outdated, &key) == HM_INDEX_END &&
           hm_route_keys_find(&builder->failed, &key) == HM_INDEX_END;
}

hm_ms hm_route_builder_due_at(const struct hm_route_builder *builder)
{
    const struct hm_route_keys *outdated = &builder->outdated;
    const bool has_only_large_services = !builder->all && outdated->count > 0 &&
                                         !HM_FIND(outdated->items, outdated->count, key,
                                                  !hm_large_services_find(builder->large, key));
    if (has_only_large_services) {
        return hm_max(builder->pause_until_us, builder->large_pause_until_us) / 1000;
    }
    return builder->pause_until_us / 1000;
}

void hm_route_builder_postpone(struct hm_route_builder *builder, hm_ms now)
{
    builder->pause_until_us = (now + WAIT_PAUSE_MS) * 1000;
}

void hm_route_builder_fini(struct hm_route_builder *builder)
{
    hm_route_keys_fini(&builder->outdated);
    hm_route_keys_fini(&builder->failed);
    hm_route_keys_fini(&builder->trusting);
    hm_route_keys_fini(&builder->refusing);
    hm_guard_cache_fini(&builder->guards);
    hm_free(builder->refusals);
    hm_large_services_free(&builder->large);
    hm_public_hosts_free(&builder->public_hosts);
    *builder = (struct hm_route_builder){0};
}
