#include "ngx_hivemind/routing/route_builder.h"

#include "core/base/hash.h"
#include "core/base/memory.h"
#include "core/node/catalog/module_hosts.h"
#include "core/node/catalog/pending_rules.h"
#include "ngx_hivemind/routing/declared_rules.h"
#include "ngx_hivemind/routing/site_rules.h"

#include <string.h>

/* The fixed cost of a route, in units of one instance. */
#define ROUTE_WORK 8u
/* The time from the start of a batch to the start of the next batch, for each unit of work. */
#define PAUSE_US_PER_WORK 2u
/* The pause of hm_route_builder_postpone. */
#define WAIT_PAUSE_MS 5u

/* Marks a route as outdated. Returns its position in `outdated`, or HM_INDEX_END if no route can
 * have the name. */
static uint32_t add_name(struct hm_route_builder *builder, enum hm_route_kind kind,
                         struct hm_bytes name)
{
    struct hm_route_key key;
    return hm_route_key_set(&key, kind, name) ? hm_route_keys_add(&builder->outdated, &key)
                                              : HM_INDEX_END;
}

void hm_route_builder_mark_outdated(struct hm_route_builder *builder,
                                    const struct hm_change_note *note)
{
    if (note->kind == HM_CHANGE_SERVICE) {
        add_name(builder, HM_ROUTE_SERVICE, hm_name_bytes(&note->name));
    } else if (note->kind == HM_CHANGE_VHOST || hm_name_is(&note->scope, HM_SCOPE_RESERVED) ||
               hm_name_is(&note->scope, HM_SCOPE_VHOST_ALLOWLISTS)) {
        add_name(builder, HM_ROUTE_VHOST, note->key);
        if (note->scope.size) {
            builder->retained.knows_restricted = false;
        }
    } else if (hm_name_is(&note->scope, HM_SCOPE_SITES)) {
        add_name(builder, HM_ROUTE_VHOST, note->key);
        builder->has_changed_wildcard |= hm_bytes_has_prefix(note->key, hm_bytes_of_text("*."));
    } else if (hm_name_is(&note->scope, HM_SCOPE_SITE_USES)) {
        struct hm_name service = hm_site_use_service(note->key);
        add_name(builder, HM_ROUTE_SERVICE, hm_name_bytes(&service));
        builder->retained.knows_restricted = false;
    } else if (hm_name_is(&note->scope, HM_SCOPE_SPLITS)) {
        add_name(builder, HM_ROUTE_SERVICE, note->key);
    } else if (hm_name_is(&note->scope, HM_SCOPE_RETAINED_RULES)) {
        struct hm_retained_key key = hm_retained_key_parse(note->key);
        add_name(builder, HM_ROUTE_VHOST, key.site);
        add_name(builder, HM_ROUTE_SERVICE, hm_name_bytes(&key.service));
        hm_retained_sites_note_change(&builder->retained, &key.host);
    } else if (note->kind == HM_CHANGE_ALL) {
        builder->all = true;
    }
}

/* Marks every route of the table and of the cluster as changed. */
static void add_all(struct hm_route_builder *builder, const struct hm_table *table,
                    const struct hm_catalog *catalog, const struct hm_view *view)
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
    for (int closed = 0; closed < 2; closed++) {
        struct hm_range range =
            hm_records_range(&view->records, closed ? HM_SCOPE_VHOST_ALLOWLISTS : HM_SCOPE_VHOSTS);
        for (size_t i = range.first; i < range.end; i++) {
            add_name(builder, HM_ROUTE_VHOST, view->records.items[i]->key);
        }
    }
    struct hm_range retained = hm_records_range(&view->records, HM_SCOPE_RETAINED_RULES);
    for (size_t i = retained.first; i < retained.end; i++) {
        add_name(builder, HM_ROUTE_VHOST, hm_retained_key_parse(view->records.items[i]->key).site);
    }
    hm_retained_sites_note_change(&builder->retained, NULL);
}

static bool has_outdated_wildcard(const struct hm_route_builder *builder, struct hm_bytes site)
{
    HM_LOCAL(hm_buf, wildcard);
    struct hm_route_key key;
    for (size_t cursor = 0; hm_site_next_wildcard(site, &cursor, &wildcard);) {
        if (hm_route_key_set(&key, HM_ROUTE_VHOST, hm_buf_view(&wildcard)) &&
            hm_route_keys_find(&builder->outdated, &key) != HM_INDEX_END) {
            return true;
        }
    }
    return false;
}

/* Marks the undeclared sites below the outdated wildcards, whose allowlists they may have. */
static void add_subdomains(struct hm_route_builder *builder, const struct hm_table *table,
                           const struct hm_records *records)
{
    struct hm_table_reader reading;
    struct hm_route route;
    uint64_t at = 0;
    bool begun = hm_table_begin(table, &reading);
    while (begun && hm_table_next(&reading, &at, &route)) {
        struct hm_bytes name = hm_route_name(&route);
        if (route.kind == HM_ROUTE_VHOST && has_outdated_wildcard(builder, name) &&
            !hm_site_is_declared(records, name)) {
            add_name(builder, HM_ROUTE_VHOST, name);
        }
    }
}

static bool is_here(const struct hm_route_builder *builder, const struct hm_addr *addr)
{
    return hm_addr_same_ip(addr, &builder->own) ||
           HM_FIND(builder->links, builder->link_count, link, hm_addr_same_ip(&link->addr, addr));
}

/* Returns true if the instance's address could be used for server-side request forgery: an
 * address of this machine, of a local container network, or of a cloud metadata service.
 * Metadata addresses are rejected for every host, because a compromised host can claim any
 * address. */
static bool is_inner(const struct hm_route_builder *builder,
                     const struct hm_catalog_instance *instance)
{
    static const struct hm_addr clouds[] = {
        /* besides 169.254.0.0/16, which the catalog drops */
        {.family = 4, .ip = {100, 100, 100, 200}},                              /* Alibaba */
        {.family = 4, .ip = {168, 63, 129, 16}},                                /* Azure */
        {.family = 4, .ip = {192, 0, 0, 192}},                                  /* Oracle */
        {.family = 6, .ip = {0xfd, 0, 0, 0xc1, [12] = 0xa9, 0xfe, 0xa9, 0xfe}}, /* Oracle */
        {.family = 6, .ip = {0xfd, 0, 0x0e, 0xc2, [14] = 2, 0x54}},             /* AWS */
        {.family = 6, .ip = {0xfd, 0, 0x0e, 0xc2, [15] = 0x23}},                /* AWS, in EKS */
        {.family = 6, .ip = {0xfd, 0x20, 0, 0xce, [14] = 2, 0x54}},             /* Google */
        {.family = 6, .ip = {0xfd, 0, 0, 0x42, [15] = 0x42}},                   /* Scaleway */
        {.family = 6, .ip = {0xfd, 0, 0xa9, 0xfe, 0xa9, 0xfe, [15] = 1}}};      /* Akamai */
    struct hm_addr led_to = hm_addr_embedded_ipv4(&instance->addr);
    const struct hm_addr *addr = &led_to, *host = &instance->host->addr;
    if (HM_FIND(clouds, HM_COUNT(clouds), cloud,
                cloud->ip[0] == addr->ip[0] && hm_addr_same_ip(cloud, addr))) {
        return true;
    }
    if (hm_addr_same_ip(&instance->addr, host) || is_here(builder, host)) {
        return false;
    }
    if (is_here(builder, addr)) {
        return true;
    }
    return HM_FIND(builder->links, builder->link_count, link,
                   link->is_virtual && hm_addr_same_network(&link->addr, link->prefix_bits, addr) &&
                       !hm_addr_same_network(&link->addr, link->prefix_bits, host));
}

static void record_refusal(struct hm_route_builder *builder, const struct hm_route_key *service,
                           const struct hm_name *host)
{
    uint32_t at = hm_route_keys_find(&builder->refusing, service);
    if (at != HM_INDEX_END) {
        builder->refused_hosts[at] = *host;
    } else if (host->size) {
        size_t count = builder->refusing.count;
        HM_APPEND(builder->refused_hosts, count) = *host;
        hm_route_keys_add(&builder->refusing, service);
    }
}

/* Removes the services whose addresses are no longer refused. */
static void prune_refusals(struct hm_route_builder *builder)
{
    struct hm_route_keys services = builder->refusing;
    struct hm_name *hosts = builder->refused_hosts;
    if (!HM_FIND(hosts, services.count, host, host->size == 0)) {
        return;
    }
    builder->refusing = (struct hm_route_keys){0};
    builder->refused_hosts = NULL;
    for (size_t i = 0; i < services.count; i++) {
        record_refusal(builder, &services.items[i], &hosts[i]);
    }
    hm_route_keys_fini(&services);
    hm_free(hosts);
}

struct hm_name hm_route_builder_refused(const struct hm_route_builder *builder)
{
    return builder->refusing.count ? builder->refused_hosts[0] : (struct hm_name){0};
}

/* ---- a batch ---- */

/* The state of an outdated route during a batch. */
struct job {
    /* For a service, the first of its outdated sites; for a site, the next site of the same
     * service. A position in `outdated`, or HM_INDEX_END. */
    uint32_t next_site;
    struct hm_rules_draft *rules; /* of a site, while its service is rebuilt; otherwise NULL */
    bool is_done;
};

struct batch {
    struct hm_route_builder *builder;
    struct hm_writer *writer;
    const struct hm_catalog *catalog;
    const struct hm_view *view;
    struct hm_failure_cache *known;
    hm_ms now;
    struct job *jobs; /* one for each key in builder->outdated */
    size_t job_count;
    size_t work;
    bool has_declarations;
};

/* ---- the instances of a service ---- */

/* What the tags and virtual hosts of one or more consecutive instances contribute. Most instances
 * are like their predecessor, so their tags and virtual hosts are parsed only once. */
struct variant {
    const struct hm_service *config;
    bool is_served;
    bool is_backup;
    bool is_refused;       /* the instances are not endpoints; see is_inner */
    struct hm_bytes sites; /* the ids of the virtual hosts */
    const uint64_t *tags;  /* the pool of each label in config->tags */
};

/* A service that is being rebuilt. */
struct service {
    struct batch *batch;
    struct hm_route_draft draft;
    struct variant *variants;
    size_t variant_count;
    struct hm_name name; /* in the letter case that the first host uses */
    struct hm_name refused_host;
    struct hm_rules_draft rules;
    struct hm_index seen; /* table offsets of the site routes whose rules were added */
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

static const struct variant *find_variant(struct service *service,
                                          const struct hm_catalog_instance *instance)
{
    const struct hm_service *config = instance->service;
    struct variant variant = {.config = config,
                              .is_served = instance->served,
                              .is_refused = is_inner(service->batch->builder, instance)};
    const struct variant *last =
        service->variant_count ? &service->variants[service->variant_count - 1] : NULL;
    if (last && last->is_served == variant.is_served && last->is_refused == variant.is_refused &&
        has_same_settings(last->config, config)) {
        return last;
    }
    uint32_t *sites = hm_arena_alloc(&service->arena, config->vhosts_count + 1, sizeof *sites);
    for (uint32_t i = 0; i < config->vhosts_count; i++) {
        sites[i] = hm_route_site(config->vhosts[i].name);
    }
    variant.sites = (struct hm_bytes){(const uint8_t *)sites, config->vhosts_count * sizeof *sites};
    /* Every service has this pool, because a new route is published before its target. */
    if (hm_instance_has_public_site(&service->batch->view->records, config)) {
        sites[config->vhosts_count] = HM_POOL_PUBLIC;
        variant.sites.size += sizeof *sites;
    }
    uint64_t *tags = hm_arena_alloc(&service->arena, config->tags_count, sizeof *tags);
    for (uint32_t i = 0; i < config->tags_count; i++) {
        tags[i] = hm_pool_of_tag(hm_name_bytes(&config->tags[i].name));
    }
    variant.tags = tags;
    variant.is_backup = hm_tags_have_backup(config->tags, config->tags_count);
    HM_APPEND(service->variants, service->variant_count) = variant;
    return &service->variants[service->variant_count - 1];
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
        service->refused_host = instance->host->name;
        return;
    }
    struct hm_table_endpoint endpoint = {
        .addr = instance->addr,
        .weight = instance->service->weight,
        .state = state_of_instance(instance),
        .removed = instance->host->braked,
        .failing = !instance->healthy,
        .is_timed_out = !instance->healthy && instance->service->health == HM_HEALTH_TIMED_OUT,
        .is_port_unseen = instance->service->health == HM_HEALTH_UNKNOWN,
        .is_backup = variant->is_backup,
        .is_local = hm_addr_same_ip(&instance->addr, &service->batch->builder->own),
        .host = instance->host->name,
        .sites = variant->sites,
    };
    struct hm_module_host host = hm_module_hosts_host(instance->host);
    endpoint.is_located = hm_location_of_tags(host.tags, host.tag_count, &endpoint.location);
    if (service->name.size == 0) {
        service->name = instance->service->name;
    }
    hm_route_draft_add_tagged(&service->draft, &endpoint, variant->tags,
                              variant->config->tags_count);
}

static void free_service(struct service *service)
{
    hm_route_draft_fini(&service->draft);
    hm_free(service->variants);
    hm_rules_draft_fini(&service->rules);
    hm_index_fini(&service->seen);
    hm_arena_fini(&service->arena);
}

/* ---- the route of a service ---- */

/* Adds the rules that the instance's sites have in the table, which need not be in any tag. */
static void add_site_rules(struct service *service, const struct hm_service *instance)
{
    const struct batch *batch = service->batch;
    const struct hm_table *table = batch->writer->table;
    struct hm_table_reader reading;
    if (!hm_table_details(table).has_rules || !hm_table_begin(table, &reading)) {
        return;
    }
    HM_EACH(instance->vhosts, instance->vhosts_count, site) {
        struct hm_route_key key;
        struct hm_route route;
        if (hm_route_key_set(&key, HM_ROUTE_VHOST, site->name) &&
            hm_table_find(&reading, &key, &route) && hm_route_rules(&route).size) {
            uint32_t offset = (uint32_t)((size_t)(route.data - table->map) / sizeof offset);
            if (HM_INDEX_FIND(&service->seen, key.hash, at, at == offset) != HM_INDEX_END) {
                continue;
            }
            hm_index_add(&service->seen, key.hash, offset);
            struct hm_name owner = {0};
            struct hm_vacant_vhost reserved;
            if (!hm_catalog_vhost(batch->catalog, (struct hm_bytes){key.name, key.size}, &owner) &&
                hm_view_reserved(batch->view, site->name, &reserved)) {
                owner = reserved.service;
            }
            if (owner.size == 0 || hm_name_equal_nocase(&owner, &instance->name)) {
                hm_rules_add_lists(&service->rules.text, hm_route_rules(&route));
            }
        }
    }
}

/* Adds the allowlists that the instances on failed hosts contributed. */
static void add_retained_allowlists(struct service *service, struct hm_retained_source *source)
{
    struct hm_domain site;
    size_t cursor = 0;
    while (hm_retained_source_next_site(source, &service->name, &cursor, &site.name)) {
        const struct hm_service instance = {
            .name = service->name, .vhosts = &site, .vhosts_count = 1};
        hm_rules_draft_add_retained_lists(&service->rules, source->records, site.name,
                                          &service->name);
        add_site_rules(service, &instance);
        service->rules.has_failed_instances = service->rules.text.size > 0;
    }
}

/* Ignores an invalid split. */
static void add_split(struct service *service, const struct hm_route_key *key)
{
    const struct hm_record *record = hm_records_of(&service->batch->view->records, HM_SCOPE_SPLITS,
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

/* Leaves `out` empty if the service has no endpoint. */
static void make_service(struct service *service, const struct hm_route_key *key,
                         struct hm_buf *out)
{
    const struct hm_records *records = &service->batch->view->records;
    bool has_declarations = service->batch->has_declarations;
    add_split(service, key);
    if (has_declarations) {
        hm_rules_add_declared_lists(&service->rules.text, records, &service->name);
        service->rules.is_exclusive = hm_service_is_exclusive(records, &service->name);
    }
    HM_EACH(service->variants, service->variant_count, variant) {
        if (!variant->is_refused) {
            service->rules.ignores_access_tag =
                has_declarations && !hm_instance_has_undeclared_site(records, variant->config);
            hm_rules_draft_add(&service->rules, variant->config, variant->is_served);
            add_site_rules(service, variant->config);
        }
    }
    struct hm_retained_sites *retained = &service->batch->builder->retained;
    HM_EACH(retained->sources, HM_COUNT(retained->sources), source) {
        add_retained_allowlists(service, source);
    }
    service->draft.rules = hm_rules_draft_end(&service->rules);
    if (service->draft.count) {
        hm_route_put_service(out, &service->name, &service->draft);
    }
}

/* ---- the route of a site ---- */

/* Builds an undeclared site's route. A site without instances keeps its rules from `before`, unless
 * the cluster has retained the rules of its hosts. An internal-only site keeps a route, without a
 * service, even if no service owns the name. A rule that the records lost in a recovery or restore
 * stays in force until it is committed again. */
static void make_site(const struct batch *batch, struct hm_rules_draft *draft,
                      const struct hm_route *before, struct hm_buf *out)
{
    struct hm_bytes site = draft->site;
    struct hm_name service = {0}, owner = before->data ? hm_route_service(before) : service;
    struct hm_bytes had = before->data ? hm_route_rules(before) : (struct hm_bytes){0};
    had = hm_rules_without_declared(had);
    const struct hm_record *closed =
        hm_records_of(&batch->view->records, HM_SCOPE_VHOST_ALLOWLISTS, site);
    (void)hm_catalog_vhost(batch->catalog, site, &service);
    uint64_t then = draft->history = batch->builder->history;
    struct hm_bytes old = hm_rules_before_recovery(had, &then);
    bool keeps = !draft->is_claimed && owner.size && hm_name_equal(&owner, &service) && !old.data;
    if (hm_rules_draft_add_retained(draft, &batch->builder->retained, &service) &&
        hm_retained_site_is_lost(&batch->view->records, site)) {
        keeps = false;
    }
    if (closed && !draft->has_access_tag) {
        hm_rules_add_networks(&draft->text, closed->value);
        keeps = keeps && hm_bytes_has_prefix(had, hm_bytes_of_text(HM_RULE_ALLOWLIST));
    } else if (old.data && !closed && !draft->is_opened) {
        hm_rules_add_networks(&draft->text, old);
        draft->history = then;
        batch->builder->lost(site, old);
    }
    if (service.size || draft->text.size) {
        HM_LOCAL(hm_buf, rules);
        hm_rules_write_undeclared(&batch->view->records, site,
                                  keeps ? had : hm_rules_draft_end(draft), &rules);
        hm_route_put_vhost(out, site, &service, hm_buf_view(&rules));
    }
}

/* Makes requests wait if a site moves to a service that has no endpoint yet. The site's route is
 * written first, and the grant can also arrive before the instance. */
static void wait_for_new_service(const struct hm_table *table, const struct hm_route *before,
                                 const struct hm_route *after, struct hm_failure_cache *known,
                                 hm_ms now)
{
    struct hm_name old = hm_route_service(before), successor = hm_route_service(after);
    struct hm_table_reader reading;
    struct hm_route_key key;
    struct hm_route route;
    bool has_moved = !hm_name_equal(&old, &successor) && successor.size;
    if (!has_moved || !hm_table_begin(table, &reading) ||
        !hm_route_key_set(&key, HM_ROUTE_SERVICE, hm_name_bytes(&successor))) {
        return;
    }
    bool has_endpoint = hm_table_find(&reading, &key, &route) && route.counts[HM_TABLE_PASSING];
    if (!has_endpoint) {
        hm_balance_note_outage(known, key.hash, now);
    }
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

/* Replaces the route `before` with `route`, or removes it if `route` is empty. */
static void publish_route(struct batch *batch, const struct hm_route_key *key,
                          const struct hm_route *before, struct hm_bytes route)
{
    struct hm_route after = {0};
    (void)!hm_route_open(&after, route);
    batch->work += ROUTE_WORK;
    if (batch->known && key->kind == HM_ROUTE_SERVICE) {
        hm_balance_changed(batch->known, key->hash, before, &after, batch->now);
    } else if (batch->known && before->data && after.data) {
        wait_for_new_service(batch->writer->table, before, &after, batch->known, batch->now);
    }
    if (route.size == 0) {
        hm_writer_remove(batch->writer, key);
        return;
    }
    bool rules_differ =
        before->data && !hm_bytes_equal(hm_route_rules(before), hm_route_rules(&after));
    if (hm_writer_put(batch->writer, route) != HM_OK) {
        hm_route_keys_add(&batch->builder->failed, key);
        if (rules_differ) { /* fail closed: the old route might admit the wrong clients */
            hm_writer_remove(batch->writer, key);
        }
    }
}

/* Publishes an outdated site with the rules of its instances, and frees those rules. */
static void publish_site(struct batch *batch, uint32_t position, struct hm_rules_draft *rules)
{
    const struct hm_route_key *key = &batch->builder->outdated.items[position];
    struct hm_route before = find_route(batch->writer->table, key);
    HM_LOCAL(hm_buf, route);
    make_site(batch, rules, &before, &route);
    publish_route(batch, key, &before, hm_buf_view(&route));
    hm_rules_draft_fini(rules);
    batch->jobs[position] =
        (struct job){.next_site = batch->jobs[position].next_site, .is_done = true};
}

static struct hm_rules_draft begin_rules(const struct batch *batch, uint32_t position)
{
    const struct hm_route_key *key = &batch->builder->outdated.items[position];
    return (struct hm_rules_draft){.site = {key->name, key->size}};
}

/* Adds a variant to the rules of each of its sites that is being rebuilt. */
static void add_to_sites(struct batch *batch, const struct variant *variant)
{
    HM_EACH(variant->config->vhosts, variant->config->vhosts_count, vhost) {
        struct hm_route_key key;
        uint32_t position = hm_route_key_set(&key, HM_ROUTE_VHOST, vhost->name)
                                ? hm_route_keys_find(&batch->builder->outdated, &key)
                                : HM_INDEX_END;
        if (position != HM_INDEX_END && batch->jobs[position].rules) {
            hm_rules_draft_add(batch->jobs[position].rules, variant->config, variant->is_served);
        }
    }
}

/* Publishes a list of the service's sites, with one pass over its instances. */
static void publish_sites(struct service *service, uint32_t first_site)
{
    struct batch *batch = service->batch;
    for (uint32_t at = first_site; at != HM_INDEX_END; at = batch->jobs[at].next_site) {
        batch->jobs[at].rules = hm_arena_alloc(&service->arena, 1, sizeof *batch->jobs[at].rules);
        *batch->jobs[at].rules = begin_rules(batch, at);
    }
    HM_EACH(service->variants, service->variant_count, variant) {
        add_to_sites(batch, variant);
    }
    for (uint32_t at = first_site; at != HM_INDEX_END; at = batch->jobs[at].next_site) {
        publish_site(batch, at, batch->jobs[at].rules);
    }
}

/* Publishes an outdated service. Its sites come first, so that their rules hold before an instance
 * gets requests. */
static void publish_service(struct batch *batch, uint32_t position)
{
    const struct hm_route_key *key = &batch->builder->outdated.items[position];
    struct service service = {.batch = batch};
    struct hm_name name;
    HM_LOCAL(hm_buf, route);
    if (hm_name_set(&name, (const char *)key->name, key->size)) {
        hm_catalog_instances(batch->catalog, &name, add_instance, &service);
    }
    if (batch->jobs[position].next_site != HM_INDEX_END) {
        publish_sites(&service, batch->jobs[position].next_site);
    }
    make_service(&service, key, &route);
    struct hm_route before = find_route(batch->writer->table, key);
    publish_route(batch, key, &before, hm_buf_view(&route));
    record_refusal(batch->builder, key, &service.refused_host);
    free_service(&service);
    batch->jobs[position].is_done = true;
}

static void add_jobs(struct batch *batch)
{
    while (batch->job_count < batch->builder->outdated.count) {
        HM_APPEND(batch->jobs, batch->job_count) = (struct job){.next_site = HM_INDEX_END};
    }
}

/* Publishes an outdated site if it is declared, or returns false. Its route depends on no instance,
 * so every batch has all declarations before its first service. */
static bool publish_declared_site(struct batch *batch, uint32_t position)
{
    const struct hm_route_key key = batch->builder->outdated.items[position]; /* the set may grow */
    const struct hm_bytes name = {key.name, key.size};
    HM_LOCAL(hm_arena, arena);
    HM_LOCAL(hm_buf, rules);
    HM_LOCAL(hm_buf, route);
    struct hm_declared_name declared;
    if (!hm_declared_name_find(&batch->view->records, name, &arena, &declared)) {
        return false;
    }
    struct hm_route before = find_route(batch->writer->table, &key);
    struct hm_name previous = before.data ? hm_route_service(&before) : declared.site.service;
    if (!hm_name_equal(&previous, &declared.site.service)) { /* it has borrowed the allowlist */
        add_name(batch->builder, HM_ROUTE_SERVICE, hm_name_bytes(&previous));
        add_jobs(batch);
    }
    hm_rules_write_declared(&declared, &rules);
    hm_route_put_vhost(&route, name, &declared.site.service, hm_buf_view(&rules));
    publish_route(batch, &key, &before, hm_buf_view(&route));
    batch->jobs[position].is_done = true;
    return true;
}

/* Marks the services whose failed instances have announced a site. Their routes have the site's
 * allowlists, even if no service owns the site. */
static void add_former_services(struct hm_route_builder *builder, struct hm_bytes site)
{
    HM_EACH(builder->retained.sources, HM_COUNT(builder->retained.sources), source) {
        struct hm_range retained = hm_retained_records_of(source->records, site);
        for (size_t i = retained.first; i < retained.end; i++) {
            struct hm_name service = hm_retained_key_parse(source->records->items[i]->key).service;
            add_name(builder, HM_ROUTE_SERVICE, hm_name_bytes(&service));
        }
    }
}

/* Assigns an outdated site to the job of its service, whose route has the rules of its sites.
 * Publishes a site without a service immediately. */
static void assign_site(struct batch *batch, uint32_t position)
{
    const struct hm_route_key key = batch->builder->outdated.items[position]; /* the set may grow */
    struct hm_name owner = {0};
    (void)hm_catalog_vhost(batch->catalog, (struct hm_bytes){key.name, key.size}, &owner);
    uint32_t service = add_name(batch->builder, HM_ROUTE_SERVICE, hm_name_bytes(&owner));
    add_former_services(batch->builder, (struct hm_bytes){key.name, key.size});
    add_jobs(batch);
    if (service == HM_INDEX_END) {
        struct hm_rules_draft rules = begin_rules(batch, position);
        publish_site(batch, position, &rules);
        return;
    }
    batch->jobs[position].next_site = batch->jobs[service].next_site;
    batch->jobs[service].next_site = position;
}

/* Marks the routes that are outdated for another reason than a change note. */
static void add_due_routes(struct hm_route_builder *builder, const struct hm_table *table,
                           const struct hm_catalog *catalog, const struct hm_view *view)
{
    /* After a recovery, the members arrive before the records, which still belong to the old
     * history. */
    uint64_t history = view->state_epoch / HM_EPOCH_RECOVERY == view->epoch / HM_EPOCH_RECOVERY
                           ? hm_hash_id(0, &view->history)
                           : builder->history;
    if (builder->all || builder->history != history) {
        builder->all = false;
        builder->history = history;
        add_all(builder, table, catalog, view);
    }
    if (builder->has_changed_wildcard) {
        builder->has_changed_wildcard = false;
        add_subdomains(builder, table, &view->records);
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
    struct batch batch = {builder, writer, catalog, view, known, now};
    if (hm_retained_sites_must_wait(&builder->retained, view, now)) {
        builder->is_behind = true;
        hm_route_builder_postpone(builder, now);
        return 0;
    }
    add_due_routes(builder, writer->table, catalog, view);
    hm_retained_sites_begin_batch(&builder->retained, &view->records,
                                  hm_catalog_pending_rules(catalog), &builder->outdated);
    struct hm_range declared = hm_records_range(&view->records, HM_SCOPE_SITES);
    batch.has_declarations = declared.first < declared.end;
    add_jobs(&batch);
    for (uint32_t i = 0; i < batch.job_count; i++) {
        if (builder->outdated.items[i].kind == HM_ROUTE_VHOST &&
            !publish_declared_site(&batch, i)) {
            assign_site(&batch, i);
        }
    }
    size_t largest = 0;
    size_t work_max = batch.work + HM_ROUTE_BUILDER_BATCH_WORK;
    for (uint32_t i = 0; i < batch.job_count && batch.work - largest < work_max; i++) {
        size_t work_before = batch.work;
        if (builder->outdated.items[i].kind == HM_ROUTE_SERVICE) {
            publish_service(&batch, i);
        }
        largest = hm_max(largest, batch.work - work_before);
    }
    struct hm_route_keys remaining = {0};
    for (size_t i = 0; i < batch.job_count; i++) {
        if (!batch.jobs[i].is_done) {
            hm_route_keys_add(&remaining, &builder->outdated.items[i]);
        }
    }
    hm_route_keys_fini(&builder->outdated);
    builder->outdated = remaining;
    builder->is_behind = remaining.count > 0;
    builder->pause_until_us =
        hm_max(builder->pause_until_us, now * 1000) + batch.work * PAUSE_US_PER_WORK;
    prune_refusals(builder);
    hm_free(batch.jobs);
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
    hm_route_keys_fini(&builder->refusing);
    hm_free(builder->refused_hosts);
    hm_retained_sites_fini(&builder->retained);
    *builder = (struct hm_route_builder){0};
}
