#include "core/node/catalog/module_hosts.h"

#include "core/service/site_selection.h"

#include "core/node/catalog/host_table.h"
#include "core/node/catalog/instances.h"
#include "core/node/catalog/packed_services.h"
#include "core/node/catalog/service_changes.h"
#include "core/node/catalog/service_index.h"

_Static_assert(sizeof(struct hm_label) == sizeof(struct hm_name),
               "a list of labels is one of names");
_Static_assert(sizeof(struct hm_address) == sizeof(struct hm_addr), "and one of addresses");

static const struct hm_name *names_of(const struct hm_label *labels)
{
    return (const struct hm_name *)(const void *)labels;
}

struct hm_module_instance hm_module_hosts_instance(const struct hm_catalog_instance *instance)
{
    const struct hm_service *service = instance->service;
    return (struct hm_module_instance){.service = &service->name,
                                       .host = &instance->host->name,
                                       .addr = &instance->addr,
                                       .weight = service->weight,
                                       .served = instance->served,
                                       .healthy = instance->healthy,
                                       .suspect = instance->suspect,
                                       .unresponsive = instance->unresponsive,
                                       .reason = instance->reason,
                                       .tags = names_of(service->tags),
                                       .tag_count = service->tags_count};
}

bool hm_module_serves_vhost(const struct hm_module_instance *instance, struct hm_bytes vhost)
{
    const struct hm_service *service = hm_module_hosts_service(instance);
    const struct hm_instance_scope scope = hm_service_scope(service, false);
    return hm_instance_serves(
        &scope, &(struct hm_destination){vhost, HM_SITE_DECLARED | HM_SITE_RESTRICTED});
}

void hm_module_hosts_notify(void *context, const struct hm_catalog_instance *instance)
{
    const struct hm_module_listener *listener = context;
    struct hm_module_instance module_instance = hm_module_hosts_instance(instance);
    listener->each(listener->context, &module_instance);
}

struct hm_module_host hm_module_hosts_host(const struct hm_catalog_host *host)
{
    return (struct hm_module_host){
        .name = &host->name,
        .addr = &host->addr,
        .addresses = (const struct hm_addr *)(const void *)host->config->addresses,
        .address_count = host->config->addresses_count,
        .tags = names_of(host->config->tags),
        .tag_count = host->config->tags_count};
}

/* ---- committed hosts ---- */

/* The instances that are passed to a module, and the storage for their addresses. */
struct instances {
    struct hm_module_instance *items;
    struct hm_addr *addrs;
    size_t count;
};

static void add_instance(void *context, const struct hm_catalog_instance *instance)
{
    struct instances *instances = context;
    struct hm_addr *addr = &instances->addrs[instances->count];
    *addr = instance->addr;
    instances->items[instances->count] = hm_module_hosts_instance(instance);
    instances->items[instances->count++].addr = addr;
}

static void visit_host(const struct hm_catalog_host *host, uint64_t index,
                       hm_module_host_visitor *visit, void *context)
{
    const struct hm_host_config *config = host->config;
    size_t capacity = config->services_count * hm_max(config->addresses_count, 1);
    struct instances instances = {.items = hm_alloc(capacity + 1, sizeof *instances.items),
                                  .addrs = hm_alloc(capacity + 1, sizeof *instances.addrs)};
    for (uint32_t i = 0; i < config->services_count; i++) {
        hm_catalog_instances_of(host, &config->services[i], &host->addr, add_instance, &instances);
    }
    struct hm_module_host module_host = hm_module_hosts_host(host);
    visit(context, &(struct hm_module_committed_host){.id = host->id,
                                                      .name = module_host.name,
                                                      .addr = module_host.addr,
                                                      .addresses = module_host.addresses,
                                                      .address_count = module_host.address_count,
                                                      .tags = module_host.tags,
                                                      .tag_count = module_host.tag_count,
                                                      .instances = instances.items,
                                                      .instance_count = (uint32_t)instances.count,
                                                      .braked = host->braked,
                                                      .index = index});
    hm_free(instances.items);
    hm_free(instances.addrs);
}

/* Reads the committed config of a host into `held`, which the caller then owns. Returns false if
 * the host has no committed config. */
static bool read_committed(const struct hm_records *records, struct hm_bytes key,
                           struct hm_catalog_host *host, struct hm_packed_config *held,
                           uint64_t *index)
{
    const struct hm_record *config = hm_records_of(records, HM_SCOPE_HOSTS, key);
    const struct hm_record *address_record = hm_records_of(records, HM_SCOPE_HOST_ADDRESSES, key);
    HM_LOCAL(hm_arena, arena);
    struct hm_message push;
    struct hm_message message;
    bool is_decoded = config && address_record &&
                      hm_message_decode_only(config->value, HM_MSG_push, &arena, &push) == HM_OK &&
                      hm_message_decode_only(address_record->value, HM_MSG_host_address, &arena,
                                             &message) == HM_OK &&
                      hm_packed_config_read(push.push.state.config, held) == HM_OK;
    if (is_decoded) {
        const struct hm_host_address *stored = &message.host_address;
        *host = (struct hm_catalog_host){.id = push.push.state.host,
                                         .name = stored->name,
                                         .addr = stored->addr,
                                         .braked = stored->braked};
        /* Filter the addresses by the member's address instead of this node's address, so that
         * all nodes get the same result. */
        hm_catalog_drop_addresses(&held->config, &host->addr);
        *index = hm_max(config->index, address_record->index);
    }
    return is_decoded;
}

bool hm_module_hosts_visit_committed(const struct hm_view *view, struct hm_bytes key,
                                     hm_module_host_visitor *visit, void *context)
{
    struct hm_catalog_host host;
    struct hm_packed_config held;
    uint64_t index;
    bool is_found = read_committed(&view->records, key, &host, &held, &index);
    if (is_found) {
        host.config = &held.config;
        visit_host(&host, index, visit, context);
        hm_packed_config_fini(&held);
    }
    return is_found;
}

void hm_module_hosts_visit_all_committed(const struct hm_view *view, hm_module_host_visitor *visit,
                                         void *context)
{
    struct hm_range range = hm_records_range(&view->records, HM_SCOPE_HOST_ADDRESSES);
    for (size_t i = range.first; i < range.end; i++) {
        (void)hm_module_hosts_visit_committed(view, view->records.items[i]->key, visit, context);
    }
}

/* ---- a table of committed hosts ---- */

struct hm_committed_hosts {
    struct hm_catalog_entries entries;
};

struct hm_committed_hosts *hm_committed_hosts_new(const struct hm_records *records)
{
    struct hm_committed_hosts *hosts = hm_alloc(1, sizeof *hosts);
    struct hm_range range =
        records ? hm_records_range(records, HM_SCOPE_HOST_ADDRESSES) : (struct hm_range){0};
    for (size_t i = range.first; i < range.end; i++) {
        hm_committed_hosts_read(hosts, records, records->items[i]->key, NULL, NULL);
    }
    return hosts;
}

void hm_committed_hosts_free(struct hm_committed_hosts *hosts)
{
    if (hosts) {
        hm_host_table_fini(&hosts->entries);
        hm_free(hosts);
    }
}

void hm_committed_hosts_read(struct hm_committed_hosts *hosts, const struct hm_records *records,
                             struct hm_bytes key,
                             void (*changed)(void *context, const struct hm_change_note *note),
                             void *context)
{
    struct hm_catalog_host host = {0};
    struct hm_packed_config held = {0};
    struct hm_id id;
    uint64_t index;
    if (!hm_id_parse((const char *)key.data, key.size, &id)) {
        return;
    }
    bool is_found = read_committed(records, key, &host, &held, &index);
    struct hm_catalog_entry *entry = hm_host_table_find(&hosts->entries, &id);
    if (!entry && !is_found) {
        return;
    }
    if (!entry) {
        entry = hm_host_table_add(&hosts->entries, &id);
    }
    struct hm_packed_config old = entry->held;
    struct hm_catalog_host before = entry->host;
    if (before.config) {
        before.config = &old.config;
    }
    entry->held = held;
    entry->host = host;
    entry->host.id = id;
    entry->host.config = is_found ? &entry->held.config : NULL;
    hm_host_table_reindex(&hosts->entries, entry, &before);
    if (changed) {
        hm_config_changes_report(&before, &entry->host, before.braked != host.braked, changed,
                                 context);
    }
    hm_packed_config_fini(&old);
    if (!is_found) {
        hm_host_table_remove(&hosts->entries, entry);
    }
}

const struct hm_name *hm_committed_next_host(const struct hm_committed_hosts *hosts, size_t *cursor)
{
    const struct hm_catalog_entry *entry = hm_host_table_next(&hosts->entries, cursor);
    return entry ? &entry->host.name : NULL;
}

const struct hm_name *hm_committed_next_service(const struct hm_committed_hosts *hosts,
                                                size_t *cursor)
{
    return hm_service_index_next(&hosts->entries.service_index, cursor);
}

bool hm_committed_find_host(const struct hm_committed_hosts *hosts, const struct hm_name *name,
                            struct hm_module_host *out)
{
    const struct hm_catalog_entry *entry = hm_host_table_named(&hosts->entries, name);
    if (entry) {
        *out = hm_module_hosts_host(&entry->host);
    }
    return entry != NULL;
}

void hm_committed_instances(const struct hm_committed_hosts *hosts, const struct hm_name *service,
                            hm_module_instance_visitor *each, void *context)
{
    struct hm_module_listener listener = {each, context};
    hm_host_table_instances(&hosts->entries, service, NULL, hm_module_hosts_notify, &listener);
}

struct hm_service_gateway hm_module_hosts_gateway(const struct hm_service_index *index,
                                                  const struct hm_name *service)
{
    const struct hm_indexed_service *offer = hm_service_index_find(index, service);
    if (!offer || offer->items[0].host != offer->items[offer->count - 1].host) {
        return (struct hm_service_gateway){};
    }
    const struct hm_catalog_host *host = offer->items[0].host;
    HM_EACH(offer->items, offer->count, item) {
        const struct hm_service *instance = &host->config->services[item->position];
        const struct hm_addr own = hm_tags_address(instance->tags, instance->tags_count);
        if (hm_addr_is_none(&own)) {
            return (struct hm_service_gateway){};
        }
    }
    return (struct hm_service_gateway){host->name, host->addr};
}

const struct hm_service_index *hm_module_hosts_index(const struct hm_committed_hosts *hosts)
{
    return &hosts->entries.service_index;
}

void hm_committed_host_instances(const struct hm_committed_hosts *hosts, const struct hm_name *host,
                                 hm_module_instance_visitor *each, void *context)
{
    struct hm_module_listener listener = {each, context};
    hm_host_table_instances_of(&hosts->entries, host, NULL, hm_module_hosts_notify, &listener);
}
