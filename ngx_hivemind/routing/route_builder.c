#include "ngx_hivemind/routing/route_builder.h"

#include "core/base/hash.h"
#include "core/base/memory.h"
#include "core/node/catalog/module_hosts.h"
#include "ngx_hivemind/routing/site_rules.h"

#include <string.h>

static void add_key(struct hm_route_builder *builder, const struct hm_route_key *key)
{
    size_t cursor = 0;
    uint32_t slot;
    while ((slot = hm_index_next(&builder->by_key, key->hash, &cursor)) != HM_INDEX_END) {
        const struct hm_route_key *other = &builder->keys[slot];
        if (other->kind == key->kind && other->size == key->size &&
            memcmp(other->name, key->name, key->size) == 0) {
            return;
        }
    }
    hm_index_add(&builder->by_key, key->hash, (uint32_t)builder->count);
    HM_APPEND(builder->keys, builder->count) = *key;
}

static void add_name(struct hm_route_builder *builder, enum hm_route_kind kind,
                     struct hm_bytes name)
{
    struct hm_route_key key;
    if (hm_route_key_set(&key, kind, name)) {
        add_key(builder, &key);
    }
}

void hm_route_builder_mark_outdated(struct hm_route_builder *builder,
                                    const struct hm_change_note *note)
{
    if (note->kind == HM_CHANGE_SERVICE) {
        add_name(builder, HM_ROUTE_SERVICE, hm_name_bytes(&note->name));
    } else if (note->kind == HM_CHANGE_VHOST ||
               hm_name_is(&note->scope, HM_SCOPE_VHOST_ALLOWLISTS)) {
        add_name(builder, HM_ROUTE_VHOST, note->key);
    } else if (note->kind == HM_CHANGE_ALL) {
        builder->all = true;
    }
}

/* Marks every route of the table and of the cluster as changed. */
static void add_all(struct hm_route_builder *builder, const struct hm_table *table,
                    const struct hm_catalog *catalog, const struct hm_view *view)
{
    struct hm_table_reading reading;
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
    struct hm_addr led_to = hm_addr_led_to(&instance->addr);
    const struct hm_addr *addr = &led_to, *host = &instance->host->addr;
    if (HM_FIND(clouds, HM_COUNT(clouds), cloud, hm_addr_same_ip(cloud, addr))) {
        return true;
    }
    return !hm_addr_same_ip(&instance->addr, host) && !is_here(builder, host) &&
           (is_here(builder, addr) ||
            HM_FIND(builder->links, builder->link_count, link,
                    link->inner && hm_addr_same_network(&link->addr, link->prefix_bits, addr) &&
                        !hm_addr_same_network(&link->addr, link->prefix_bits, host)));
}

struct refusal {
    const struct hm_route_builder *builder;
    struct hm_name host;
};

static void note_refused(void *context, const struct hm_catalog_instance *instance)
{
    struct refusal *refusal = context;
    if (is_inner(refusal->builder, instance)) {
        refusal->host = instance->host->name;
    }
}

struct hm_name hm_route_builder_refused(const struct hm_route_builder *builder,
                                        const struct hm_catalog *catalog)
{
    struct refusal refusal = {.builder = builder};
    const struct hm_name *name;
    size_t cursor = 0;
    while (!refusal.host.size && (name = hm_catalog_next_service(catalog, &cursor))) {
        hm_catalog_instances(catalog, name, note_refused, &refusal);
    }
    return refusal.host;
}

struct service {
    struct hm_route_builder *builder;
    const struct hm_table *table;
    const struct hm_view *view;
    struct hm_draft draft;
    struct hm_rules_draft rules;
    struct hm_name name; /* the service's name, in the letter case that its first host uses */
    struct hm_arena arena;
    struct hm_index seen; /* table offsets of the site routes whose rules were added */
};

/* Adds the rules that the instance's sites have in the table, which need not be in any tag. */
static void add_site_rules(struct service *service, const struct hm_service *instance)
{
    struct hm_table_reading reading;
    if (!hm_table_details(service->table).has_rules || !hm_table_begin(service->table, &reading)) {
        return;
    }
    HM_EACH(instance->vhosts, instance->vhosts_count, site) {
        struct hm_route_key key;
        struct hm_route route;
        if (hm_route_key_set(&key, HM_ROUTE_VHOST, site->name) &&
            hm_table_find(&reading, &key, &route)) {
            uint32_t offset =
                (uint32_t)((size_t)(route.data - service->table->map) / sizeof offset);
            if (HM_INDEX_FIND(&service->seen, key.hash, at, at == offset) != HM_INDEX_END) {
                continue;
            }
            hm_index_add(&service->seen, key.hash, offset);
            struct hm_name owner = hm_route_service(&route);
            struct hm_vacant_vhost reserved;
            if (owner.size == 0 && hm_view_reserved(service->view, site->name, &reserved)) {
                owner = reserved.service;
            }
            if (owner.size == 0 || hm_name_equal_nocase(&owner, &instance->name)) {
                hm_rules_add_lists(&service->rules.text, hm_route_rules(&route));
            }
        }
    }
}

static void add_instance(void *context, const struct hm_catalog_instance *instance)
{
    struct service *service = context;
    if (is_inner(service->builder, instance)) {
        return;
    }
    struct hm_table_endpoint endpoint = {
        .addr = instance->addr,
        .weight = instance->service->weight,
        .state = !instance->served                         ? HM_TABLE_DRAINING
                 : instance->suspect || !instance->healthy ? HM_TABLE_SUSPECT
                                                           : HM_TABLE_PASSING,
        .removed = instance->host->braked,
        .failing = !instance->healthy,
        .unseen = instance->service->health == HM_HEALTH_UNKNOWN,
        .host = instance->host->name,
    };
    uint32_t count = instance->service->vhosts_count;
    uint32_t *sites = hm_arena_alloc(&service->arena, count, sizeof *sites);
    for (uint32_t i = 0; i < count; i++) {
        sites[i] = hm_route_site(instance->service->vhosts[i].name);
    }
    endpoint.sites = (struct hm_bytes){(const uint8_t *)sites, count * sizeof *sites};
    struct hm_module_host host = hm_module_hosts_host(instance->host);
    endpoint.is_located = hm_location_of_tags(host.tags, host.tag_count, &endpoint.location);
    if (service->name.size == 0) {
        service->name = instance->service->name;
    }
    hm_draft_add(&service->draft, &endpoint);
    if (instance->service != service->rules.last) {
        hm_rules_draft_add(&service->rules, instance->service, instance->served);
        add_site_rules(service, instance->service);
    }
}

static void add_rules(void *context, const struct hm_catalog_instance *instance)
{
    hm_rules_draft_add(context, instance->service, instance->served);
}

/* Builds a site's route. A site without instances keeps its rules from `before`, which may be
 * newer than the committed rules. An internal-only site keeps a route, without a service, even
 * if no service owns the name. A rule that the records lost in a recovery or restore stays in
 * force until it is committed again. */
static void make_site(const struct hm_route_builder *builder, struct hm_bytes site,
                      const struct hm_catalog *catalog, const struct hm_view *view,
                      const struct hm_route *before, struct hm_buf *out)
{
    struct hm_rules_draft draft = {.site = site, .history = builder->history};
    struct hm_name service = {0}, owner = before->data ? hm_route_service(before) : service;
    struct hm_bytes had = before->data ? hm_route_rules(before) : (struct hm_bytes){0};
    const struct hm_record *closed = hm_records_of(&view->records, HM_SCOPE_VHOST_ALLOWLISTS, site);
    if (hm_catalog_vhost(catalog, site, &service)) {
        hm_catalog_site_instances(catalog, &service, site, add_rules, &draft);
    }
    uint64_t then = builder->history;
    struct hm_bytes old = hm_rules_before_recovery(had, &then);
    bool keeps = !draft.is_claimed && owner.size && hm_name_equal(&owner, &service) && !old.data;
    if (closed && !draft.has_audience) {
        hm_rules_add_networks(&draft.text, closed->value);
        keeps = keeps && hm_bytes_has_prefix(had, hm_bytes_of_text(HM_RULE_ALLOWLIST));
    } else if (old.data && !closed && !draft.is_opened) {
        hm_rules_add_networks(&draft.text, old);
        draft.history = then;
        builder->lost(site, old);
    }
    if (service.size || draft.text.size) {
        hm_route_put_vhost(out, site, &service, keeps ? had : hm_rules_draft_end(&draft));
    }
    hm_rules_draft_fini(&draft);
}

/* Makes the current route of a key; empty: there is none. */
static void make_route(struct hm_route_builder *builder, const struct hm_table *table,
                       const struct hm_route_key *key, const struct hm_catalog *catalog,
                       const struct hm_view *view, const struct hm_route *before,
                       struct hm_buf *out)
{
    struct hm_name name;
    if (key->kind == HM_ROUTE_VHOST) {
        make_site(builder, (struct hm_bytes){key->name, key->size}, catalog, view, before, out);
    } else if (hm_name_set(&name, (const char *)key->name, key->size)) {
        struct service service = {.builder = builder, .table = table, .view = view};
        hm_catalog_instances(catalog, &name, add_instance, &service);
        service.draft.rules = hm_rules_draft_end(&service.rules);
        if (service.draft.count) {
            hm_route_put_service(out, &service.name, &service.draft);
        }
        hm_draft_fini(&service.draft);
        hm_rules_draft_fini(&service.rules);
        hm_index_fini(&service.seen);
        hm_arena_fini(&service.arena);
    }
}

/* Makes requests wait if a site moves to a service that has no endpoint yet. The site's route is
 * written first, and the grant can also arrive before the instance. */
static void wait_for_new_service(const struct hm_table *table, const struct hm_route *before,
                                 const struct hm_route *after, struct hm_balance_known *known,
                                 hm_ms now)
{
    struct hm_name old = hm_route_service(before), successor = hm_route_service(after);
    struct hm_table_reading reading;
    struct hm_route_key key;
    struct hm_route route;
    if (!hm_name_equal(&old, &successor) && successor.size && hm_table_begin(table, &reading) &&
        hm_route_key_set(&key, HM_ROUTE_SERVICE, hm_name_bytes(&successor)) &&
        !(hm_table_find(&reading, &key, &route) && route.counts[HM_TABLE_PASSING])) {
        hm_balance_lost(known, key.hash, now);
    }
}

/* Updates the route of a key. False: the table has no memory for it. */
static bool show_route(struct hm_route_builder *builder, const struct hm_route_key *key,
                       struct hm_writer *writer, const struct hm_catalog *catalog,
                       const struct hm_view *view, struct hm_balance_known *known, hm_ms now)
{
    HM_LOCAL(hm_buf, route);
    struct hm_table_reading reading;
    struct hm_route before, after = {0};
    if (!hm_table_begin(writer->table, &reading) || !hm_table_find(&reading, key, &before)) {
        before = (struct hm_route){0};
    }
    make_route(builder, writer->table, key, catalog, view, &before, &route);
    (void)!hm_route_open(&after, hm_buf_view(&route));
    if (known) {
        hm_balance_changed(known, key->hash, &before, &after, now);
    }
    if (known && key->kind == HM_ROUTE_VHOST && before.data && after.data) {
        wait_for_new_service(writer->table, &before, &after, known, now);
    }
    if (route.size == 0) {
        hm_writer_remove(writer, key);
        return true;
    }
    bool rules_differ = !hm_bytes_equal(
        before.data ? hm_route_rules(&before) : (struct hm_bytes){0}, hm_route_rules(&after));
    if ((rules_differ || hm_route_rules(&after).size) && key->kind == HM_ROUTE_VHOST) {
        struct hm_name service = hm_route_service(&after);
        add_name(builder, HM_ROUTE_SERVICE, hm_name_bytes(&service));
    }
    bool is_published = hm_writer_put(writer, hm_buf_view(&route)) == HM_OK;
    if (!is_published && before.data && rules_differ) {
        hm_writer_remove(writer, key); /* fail closed: an old route might admit the wrong clients */
    }
    return is_published;
}

void hm_route_builder_publish(struct hm_route_builder *builder, struct hm_writer *writer,
                              const struct hm_catalog *catalog, const struct hm_view *view,
                              struct hm_balance_known *known, hm_ms now)
{
    /* After a recovery, the members arrive before the records, which still belong to the old
     * history. */
    uint64_t history = view->state_epoch / HM_EPOCH_RECOVERY == view->epoch / HM_EPOCH_RECOVERY
                           ? hm_hash_id(0, &view->history)
                           : builder->history;
    if (builder->all || builder->history != history) {
        builder->history = history;
        add_all(builder, writer->table, catalog, view);
    }
    struct hm_route_builder full = {.own = builder->own,
                                    .links = builder->links,
                                    .link_count = builder->link_count,
                                    .history = history,
                                    .lost = builder->lost};
    /* Sites come first, so that their rules hold before an instance gets requests. */
    for (int kind = HM_ROUTE_VHOST; kind >= HM_ROUTE_SERVICE; kind--) {
        for (size_t i = 0; i < builder->count; i++) {
            const struct hm_route_key key =
                builder->keys[i]; /* copy: a site may append its service's key */
            if ((int)key.kind == kind &&
                !show_route(builder, &key, writer, catalog, view, known, now)) {
                add_key(&full, &key); /* the table is full: retry with the next change */
            }
        }
    }
    hm_route_builder_fini(builder);
    *builder = full;
}

void hm_route_builder_fini(struct hm_route_builder *builder)
{
    hm_free(builder->keys);
    hm_index_fini(&builder->by_key);
    *builder = (struct hm_route_builder){0};
}
