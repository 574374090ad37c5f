#include "core/node/catalog/service_index.h"

#include "core/base/hash.h"
#include "core/base/memory.h"
#include "core/node/catalog/instances.h"
#include "core/state/sites/declared_sites.h"

#include <string.h>

static struct hm_indexed_service *find_offer(const struct hm_service_index *offers,
                                             const struct hm_name *service)
{
    uint32_t at = HM_INDEX_FIND(&offers->by_name, hm_hash_name_nocase(service), slot,
                                hm_name_equal_nocase(&offers->items[slot].name, service));
    return at == HM_INDEX_END ? NULL : &offers->items[at];
}

static struct hm_indexed_service *add_offer(struct hm_service_index *offers,
                                            const struct hm_name *service)
{
    hm_index_add(&offers->by_name, hm_hash_name_nocase(service), (uint32_t)offers->count);
    HM_APPEND(offers->items, offers->count) = (struct hm_indexed_service){.name = *service};
    return &offers->items[offers->count - 1];
}

/* Removes an offer, and moves the last offer into its slot. */
static void remove_offer(struct hm_service_index *offers, struct hm_indexed_service *offer)
{
    uint32_t slot = (uint32_t)(offer - offers->items);
    uint32_t last = (uint32_t)--offers->count;
    hm_index_remove(&offers->by_name, hm_hash_name_nocase(&offer->name), slot);
    hm_free(offer->items);
    *offer = offers->items[last];
    hm_index_move(&offers->by_name, hm_hash_name_nocase(&offer->name), last, slot);
}

/* Returns true if `item` sorts before `key`, whose host has the name `name`. That name may be the
 * host's previous name, under which its items are still sorted. */
static bool is_before(const struct hm_indexed_instance *item, const struct hm_indexed_instance *key,
                      const struct hm_name *name)
{
    if (item->host == key->host) {
        return item->position < key->position;
    }
    int order = memcmp(item->host->name.text, name->text, sizeof name->text);
    return (order ? order : hm_id_compare(&item->host->id, &key->host->id)) < 0;
}

static size_t find_item(const struct hm_indexed_service *offer,
                        const struct hm_indexed_instance *key, const struct hm_name *name)
{
    return HM_SEARCH(offer->count, at, is_before(&offer->items[at], key, name));
}

static const struct hm_service *service_at(const struct hm_catalog_host *host, uint32_t position)
{
    const struct hm_host_config *config = host->config;
    return config && position < config->services_count ? &config->services[position] : NULL;
}

static enum hm_instance_state state_at(const struct hm_catalog_host *host, uint32_t position)
{
    struct hm_catalog_instance instance = hm_catalog_instance_of(host, service_at(host, position));
    return hm_catalog_instance_state(&instance);
}

static void invalidate_offer(struct hm_indexed_service *offer)
{
    if (offer && offer->availability) {
        hm_service_availability_fini(offer->availability);
        hm_free(offer->availability);
        offer->availability = NULL;
        offer->is_known_well = false;
    }
}

static void add_item(struct hm_service_index *offers, const struct hm_indexed_instance *item)
{
    const struct hm_name *service = &service_at(item->host, item->position)->name;
    struct hm_indexed_service *offer = find_offer(offers, service);
    if (!offer) {
        offer = add_offer(offers, service);
    }
    /* A catalog loads its hosts in the order of their names. */
    bool is_last =
        offer->count && is_before(&offer->items[offer->count - 1], item, &item->host->name);
    size_t at = is_last ? offer->count : find_item(offer, item, &item->host->name);
    HM_INSERT(offer->items, offer->count, at) = *item;
    offers->instance_counts[state_at(item->host, item->position)]++;
    invalidate_offer(offer);
}

static void remove_item(struct hm_service_index *offers, const struct hm_indexed_instance *item,
                        const struct hm_catalog_host *before)
{
    struct hm_indexed_service *offer =
        find_offer(offers, &service_at(before, item->position)->name);
    size_t at = find_item(offer, item, &before->name);
    HM_ASSERT(at < offer->count && offer->items[at].host == item->host &&
              offer->items[at].position == item->position);
    HM_REMOVE(offer->items, offer->count, at, 1);
    offers->instance_counts[state_at(before, item->position)]--;
    invalidate_offer(offer);
    if (offer->count == 0) {
        remove_offer(offers, offer);
    }
}

static void recount_item(struct hm_service_index *offers, const struct hm_indexed_instance *item,
                         const struct hm_catalog_host *before)
{
    const struct hm_service *service = service_at(item->host, item->position);
    const struct hm_instance_facts old_facts =
        hm_catalog_facts_of(before, service_at(before, item->position));
    const struct hm_instance_facts new_facts = hm_catalog_facts_of(item->host, service);
    if (!hm_instance_facts_equal(&old_facts, &new_facts)) {
        offers->instance_counts[state_at(before, item->position)]--;
        offers->instance_counts[state_at(item->host, item->position)]++;
        invalidate_offer(find_offer(offers, &service->name));
    }
}

/* Returns true if the item is in the index both before and after the change, in the same place. */
static bool is_retained(const struct hm_indexed_instance *item,
                        const struct hm_catalog_host *before)
{
    const struct hm_service *old_service = service_at(before, item->position);
    const struct hm_service *new_service = service_at(item->host, item->position);
    return old_service && new_service && hm_name_equal(&old_service->name, &new_service->name) &&
           hm_name_equal(&before->name, &item->host->name);
}

const struct hm_indexed_service *hm_service_index_find(const struct hm_service_index *offers,
                                                       const struct hm_name *service)
{
    return find_offer(offers, service);
}

const struct hm_name *hm_service_index_next(const struct hm_service_index *offers, size_t *cursor)
{
    return *cursor < offers->count ? &offers->items[(*cursor)++].name : NULL;
}

struct hm_bytes hm_service_split(const struct hm_view *view, const struct hm_name *service,
                                 struct hm_split *out)
{
    const struct hm_name key = hm_name_lower(service);
    const struct hm_record *record =
        hm_records_of(&view->records, HM_SCOPE_SPLITS, hm_name_bytes(&key));
    out->count = 0;
    return record && hm_split_read(record->value, out, NULL) ? record->value : (struct hm_bytes){0};
}

static void add_declared_names(const struct hm_records *records, const struct hm_name *service,
                               enum hm_site_use use, enum hm_site_role role,
                               struct hm_service_availability *out)
{
    struct hm_range names = hm_site_uses_of(records, service, use);
    for (size_t i = names.first; i < names.end; i++) {
        hm_service_availability_declare(out, hm_site_use_name(records->items[i]->key), role);
    }
}

/* Reading an allowlist is expensive, and matters only to instances with --internal. */
static bool depends_on_allowlists(const struct hm_service_availability *service)
{
    return service->required & HM_SITE_RESTRICTED;
}

static uint64_t version_of_declarations(const struct hm_view *view)
{
    const struct hm_name scope = hm_name_of(HM_SCOPE_SITES);
    return hm_records_version(&view->records, &scope);
}

static bool is_same_instance(const struct hm_service *a, const struct hm_service *b)
{
    const struct hm_addr first = hm_tags_address(a->tags, a->tags_count);
    const struct hm_addr second = hm_tags_address(b->tags, b->tags_count);
    return a->port == b->port && hm_addr_equal(&first, &second);
}

/* Gets the facts of an instance after `change`. Returns false if the change removes the instance.
 */
static bool predict_facts(const struct hm_indexed_instance *item,
                          const struct hm_proposed_change *change, struct hm_instance_facts *out)
{
    const struct hm_service *instance = service_at(item->host, item->position);
    *out = hm_catalog_facts_of(item->host, instance);
    if (!change || !hm_id_equal(&change->host, &item->host->id)) {
        return true;
    }
    const struct hm_service *replacement = change->replacement;
    if (replacement && is_same_instance(instance, replacement)) {
        out->tags = replacement->tags;
        out->tag_count = replacement->tags_count;
        out->vhosts = replacement->vhosts;
        out->vhost_count = replacement->vhosts_count;
    }
    return replacement != nullptr;
}

void hm_indexed_service_evaluate(const struct hm_indexed_service *offer, const struct hm_view *view,
                                 const struct hm_split *split,
                                 const struct hm_proposed_change *change,
                                 struct hm_service_availability *out)
{
    struct hm_instance_facts previous = {0};
    HM_EACH(offer->items, offer->count, item) {
        struct hm_instance_facts facts;
        bool remains = predict_facts(item, change, &facts);
        /* Most instances are like their predecessor, and would add nothing. */
        bool is_repeated = out->all.ranks && hm_instance_facts_equal(&facts, &previous);
        if (remains && !is_repeated) {
            hm_service_availability_add(out, &facts, split);
            previous = facts;
        }
    }
    const struct hm_records *records = &view->records;
    add_declared_names(records, &offer->name, HM_SITE_USE_SITE, HM_SITE_ROLE_SITE, out);
    add_declared_names(records, &offer->name, HM_SITE_USE_REDIRECT, HM_SITE_ROLE_REDIRECT, out);
    add_declared_names(records, &offer->name, HM_SITE_USE_ROUTE, HM_SITE_ROLE_ROUTE, out);
    if (depends_on_allowlists(out)) {
        HM_EACH(out->sites, out->site_count, site) {
            site->traits |= hm_site_traits_of(records, site->vhost) & HM_SITE_RESTRICTED;
        }
    }
}

const struct hm_service_availability *
hm_service_index_availability(const struct hm_service_index *offers,
                              const struct hm_indexed_service *offer, const struct hm_view *view)
{
    struct hm_indexed_service *entry = &offers->items[offer - offers->items];
    if (entry->availability && depends_on_allowlists(entry->availability) &&
        entry->declarations_version != version_of_declarations(view)) {
        invalidate_offer(entry);
    }
    if (!entry->availability) {
        struct hm_split split;
        (void)hm_service_split(view, &offer->name, &split);
        entry->availability = hm_alloc(1, sizeof *entry->availability);
        entry->declarations_version = version_of_declarations(view);
        hm_indexed_service_evaluate(offer, view, &split, NULL, entry->availability);
    }
    return entry->availability;
}

void hm_service_index_invalidate(struct hm_service_index *offers, const struct hm_name *service)
{
    if (service) {
        invalidate_offer(find_offer(offers, service));
        return;
    }
    HM_EACH(offers->items, offers->count, offer) {
        invalidate_offer(offer);
    }
}

void hm_service_index_update(struct hm_service_index *offers, const struct hm_catalog_host *host,
                             const struct hm_catalog_host *before)
{
    struct hm_indexed_instance item = {.host = host};
    /* Removals come first, because a search needs all items of a renamed host in one place. */
    for (item.position = 0; service_at(before, item.position); item.position++) {
        if (is_retained(&item, before)) {
            recount_item(offers, &item, before);
        } else {
            remove_item(offers, &item, before);
        }
    }
    for (item.position = 0; service_at(host, item.position); item.position++) {
        if (!is_retained(&item, before)) {
            add_item(offers, &item);
        }
    }
}

void hm_service_index_fini(struct hm_service_index *offers)
{
    hm_service_index_invalidate(offers, NULL);
    HM_FREE_ALL(offers->items, offers->count, offer, hm_free(offer->items));
    hm_index_fini(&offers->by_name);
    *offers = (struct hm_service_index){0};
}
