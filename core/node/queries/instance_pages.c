#include "core/node/queries/instance_pages.h"

#include "core/base/assert.h"
#include "core/base/hash.h"
#include "core/node/catalog/instances.h"
#include "core/node/catalog/service_index.h"
#include "core/node/queries/listing_queue.h"
#include "core/node/runtime/incoming_requests.h"
#include "core/service/refusing_port.h"
#include "core/service/service_summaries.h"
#include "core/service/site_settings.h"
#include "core/service/tags/internal_tags.h"
#include "core/service/traffic_split.h"
#include "core/state/sites/declared_sites.h"

#include <string.h>
#include <strings.h>

#define FURTHER_ADDRESSES_MAX 31u
#define ENTRY_BYTES           160u /* encoded size of an entry without its lists and its reason */
#define IMPLIED_SITES_MAX 8u /* in one entry, so that the entries of a host fit into a message */
#define ADDRESS_BYTES     20u

struct page_builder {
    const struct hm_node *node;
    const struct hm_instance_selection *selection;
    const struct hm_instance_page_limits *limits;
    struct hm_instance_page *page;
    size_t bytes;
    /* The remaining fields describe the service that is being listed. */
    bool is_resumed; /* the previous page ended within this service */
    const struct hm_service_availability *availability;
    struct hm_lost_site_list lost_sites;
    struct hm_bytes implied[IMPLIED_SITES_MAX]; /* see find_implied_sites */
    size_t implied_count;
    bool needs_last_resort;       /* of an instance without virtual hosts, for a site or a route */
    struct hm_health_tally tally; /* of the instances with the selected tag */
    bool omits_refusing;          /* an instance with that tag replaces the refusing instances */
    struct hm_bytes split_record;
    struct hm_site_settings settings; /* in effect for the current service */
    struct hm_split split;
    /* A service entry is visited once for each address of its host, consecutively. Work that does
     * not depend on the address is done only in the first visit. */
    const struct hm_service *last_surveyed;
    const struct hm_service *last_listed;
    const struct hm_catalog_host *last_host; /* the host of `last_listed` */
};

/* ---- positions ---- */

void hm_instance_position_encode(const struct hm_instance_position *position, struct hm_buf *out)
{
    hm_wire_put_name(out, position->service);
    hm_wire_put_name(out, position->host);
    hm_wire_put_id(out, position->host_id);
}

bool hm_instance_position_decode(struct hm_bytes cursor, struct hm_instance_position *out)
{
    struct hm_reader in = hm_reader_of(cursor);
    *out = (struct hm_instance_position){0};
    if (cursor.size > 0) {
        out->service = hm_wire_get_name(&in);
        out->host = hm_wire_get_name(&in);
        out->host_id = hm_wire_get_id(&in);
    }
    return !in.bad && hm_reader_left(&in) == 0;
}

static bool is_host_before(const struct hm_catalog_host *host,
                           const struct hm_instance_position *position)
{
    int order = strcmp(host->name.text, position->host.text);
    return (order ? order : hm_id_compare(&host->id, &position->host_id)) < 0;
}

/* ---- the reason of an instance ---- */

/* Returns the service that owns a virtual host, even if the service has no instance now. Returns
 * an empty name if there is no owner. */
static struct hm_name owner_of(const struct hm_node *node, struct hm_bytes vhost)
{
    struct hm_name owner = {0};
    struct hm_vacant_vhost reserved;
    if (!hm_catalog_vhost(node->catalog, vhost, &owner) &&
        hm_view_reserved(node->view, vhost, &reserved)) {
        owner = reserved.service;
    }
    return owner;
}

/* Lists the virtual hosts that the service announces but does not serve. */
static void put_waiting(const struct hm_node *node, const struct hm_service *service,
                        struct hm_buf *out)
{
    unsigned required = hm_tags_required_traits(service->tags, service->tags_count);
    for (uint32_t i = 0; i < service->vhosts_count; i++) {
        struct hm_bytes vhost = service->vhosts[i].name;
        struct hm_name owner = owner_of(node, vhost);
        struct hm_vacant_vhost reserved;
        if (required &&
            !hm_site_traits_satisfy(hm_site_traits_of(&node->view->records, vhost), required)) {
            hm_buf_printf(out, "%svirtual host %.*s is not granted: it needs a declaration%s",
                          out->size ? ", " : "", HM_TEXT(vhost),
                          required & HM_SITE_RESTRICTED ? " with an allowlist" : "");
        } else if (!hm_site_owner_is_service(&owner)) {
            hm_buf_printf(out, "%svirtual host %.*s is not granted: it is declared as a redirect",
                          out->size ? ", " : "", HM_TEXT(vhost));
        } else if (owner.size && !hm_name_equal(&owner, &service->name) &&
                   !hm_site_is_declared_for(&node->view->records, vhost, &service->name)) {
            hm_buf_printf(out, "%svirtual host %.*s is not granted: it belongs to service %s",
                          out->size ? ", " : "", HM_TEXT(vhost), owner.text);
            if (hm_view_reserved(node->view, vhost, &reserved)) {
                hm_buf_append_text(out, " (offline)");
            }
        }
    }
}

/* Describes what the service's traffic split means for an instance. */
static void put_shares(const struct hm_split *split, const struct hm_service *service,
                       struct hm_buf *out)
{
    HM_EACH(split->shares, split->count, share) {
        if (hm_split_share_includes(share, service->tags, service->tags_count)) {
            hm_buf_printf(out, "%ssplit: %s gets %u%%", out->size ? ", " : "", share->tag.text,
                          share->percent);
        }
    }
    if (hm_split_excludes(split, service->tags, service->tags_count)) {
        hm_buf_printf(out, "%ssplit: not listed, so nginx sends no requests",
                      out->size ? ", " : "");
    }
}

/* Writes to the empty `text` why an instance is not served, or what is unusual about it. For a lite
 * client, the text includes the node that holds the lease. */
static void put_reason(const struct page_builder *builder,
                       const struct hm_catalog_instance *instance, bool is_served,
                       struct hm_buf *text)
{
    const struct hm_id *lease_holder = &instance->host->lease_holder;
    if (*instance->reason) {
        hm_buf_append_text(text, instance->reason);
    } else if (hm_service_refuses(instance->service)) {
        hm_buf_append_text(text, "nothing listens on its port, which refuses connections");
    }
    if (is_served && !instance->healthy) {
        bool is_majority = instance->unresponsive && builder->tally.healthy > 0;
        hm_buf_append_text(text, is_majority ? ", but most instances are unresponsive"
                                             : ", but no other instance is healthy");
    }
    if (!hm_id_is_none(lease_holder)) {
        const struct hm_member *member =
            hm_members_find(&builder->node->view->members, lease_holder);
        hm_buf_printf(text, "%slease held by %s", text->size ? ", " : "",
                      member ? member->name.text : "no node at the moment");
    }
    if (hm_tags_have_backup(instance->service->tags, instance->service->tags_count)) {
        hm_buf_printf(text, "%sbackup", text->size ? ", " : "");
    }
    put_shares(&builder->split, instance->service, text);
    put_waiting(builder->node, instance->service, text);
    HM_LOCAL(hm_site_settings, own);
    hm_site_settings_merge_service(&own, NULL, instance->service);
    const char *conflict = hm_site_settings_find_extra(&builder->settings, &own);
    if (conflict) {
        hm_buf_printf(text, "%sconflicting settings: '%s' of another instance applies",
                      text->size ? ", " : "", conflict);
    }
}

static struct hm_bytes reason_of(struct page_builder *builder,
                                 const struct hm_catalog_instance *instance, bool is_served)
{
    HM_LOCAL(hm_buf, text);
    put_reason(builder, instance, is_served, &text);
    return text.size ? hm_node_format_text(&builder->page->arena, "%s", hm_buf_text(&text))
                     : hm_bytes_of_text("");
}

/* ---- availability ---- */

static bool is_site(const struct page_builder *builder, const struct hm_name *service,
                    struct hm_bytes vhost)
{
    const struct hm_site_instances *site =
        hm_service_availability_find(builder->availability, vhost);
    return !(site && site->role == HM_SITE_ROLE_REDIRECT) &&
           hm_catalog_is_granted(builder->node->catalog, vhost, service);
}

static bool serves_site(const struct page_builder *builder, const struct hm_instance_view *view,
                        struct hm_bytes vhost)
{
    const struct hm_site_instances *site =
        hm_service_availability_find(builder->availability, vhost);
    const struct hm_instance_scope scope =
        hm_instance_scope_of(view->tags, view->tags_count, view->vhosts, view->vhosts_count,
                             builder->availability->is_declared);
    return hm_instance_serves(&scope, &(struct hm_destination){vhost, site ? site->traits : 0});
}

/* An empty `vhost` stands for the service. */
static bool uses_last_resort(const struct page_builder *builder, const struct hm_name *service,
                             struct hm_bytes vhost)
{
    return hm_service_availability_of(builder->availability, vhost).best_rank ==
               HM_RANK_LAST_RESORT &&
           (vhost.size == 0 || is_site(builder, service, vhost));
}

/* Returns true if DNS or nginx sends clients to a failing instance for lack of a better instance.
 */
static bool fails_open(const struct page_builder *builder, const struct hm_instance_view *view)
{
    if (view->condition != HM_CONDITION_FAILING) {
        return false;
    }
    if (!hm_instance_set_has_passing(&builder->availability->all)) {
        return true; /* DNS ignores the split */
    }
    bool is_needed_by_site = view->vhosts_count
                                 ? HM_FIND(view->vhosts, view->vhosts_count, vhost,
                                           uses_last_resort(builder, &view->service, vhost->name) &&
                                               serves_site(builder, view, vhost->name)) != NULL
                                 : builder->needs_last_resort;
    return view->rank == HM_RANK_LAST_RESORT &&
           (is_needed_by_site || uses_last_resort(builder, &view->service, (struct hm_bytes){0}));
}

static void add_site(const struct page_builder *builder, struct hm_instance_view *view,
                     struct hm_bytes vhost)
{
    if (is_site(builder, &view->service, vhost) && serves_site(builder, view, vhost)) {
        struct hm_availability site = hm_service_availability_of(builder->availability, vhost);
        struct hm_site_view *added = &view->sites[view->sites_count++];
        *added = (struct hm_site_view){vhost, (uint8_t)site.verdict, (uint8_t)site.cause};
        if (builder->availability->is_declared &&
            hm_site_is_declared(&builder->node->view->records, vhost)) {
            added->cause |= HM_SITE_VIEW_DECLARED;
        }
    }
}

static void add_sites(struct page_builder *builder, struct hm_instance_view *view)
{
    size_t count = view->vhosts_count ? view->vhosts_count : builder->implied_count;
    view->sites = count ? hm_arena_alloc(&builder->page->arena, count, sizeof *view->sites) : NULL;
    for (size_t i = 0; i < count; i++) {
        add_site(builder, view, view->vhosts_count ? view->vhosts[i].name : builder->implied[i]);
    }
}

/* Selects the sites that are listed for an instance without virtual hosts. */
static void find_implied_sites(struct page_builder *builder, const struct hm_name *service)
{
    const struct hm_records *records = &builder->node->view->records;
    struct hm_range declared = hm_site_uses_of(records, service, HM_SITE_USE_SITE);
    size_t count = 0;
    size_t lost_count = builder->availability->is_declared ? 0 : builder->lost_sites.count;
    for (size_t i = 0; i < lost_count && count < IMPLIED_SITES_MAX; i++) {
        builder->implied[count++] = builder->lost_sites.items[i].vhost;
    }
    for (size_t i = declared.first; i < declared.end && count < IMPLIED_SITES_MAX; i++) {
        builder->implied[count++] = hm_site_use_name(records->items[i]->key);
    }
    builder->implied_count = count;
}

/* Returns true if a site or route that the instances without virtual hosts serve has only a last
 * resort. */
static bool needs_last_resort(const struct page_builder *builder, const struct hm_name *name)
{
    const struct hm_service_availability *service = builder->availability;
    const struct hm_instance_scope scope =
        hm_instance_scope_of(NULL, 0, NULL, 0, service->is_declared);
    HM_EACH(service->sites, service->site_count, site) {
        bool is_in_use = site->role == HM_SITE_ROLE_ROUTE || is_site(builder, name, site->vhost);
        if (is_in_use && hm_site_traits_satisfy(site->traits, scope.required) &&
            hm_service_availability_of(service, site->vhost).best_rank == HM_RANK_LAST_RESORT) {
            return true;
        }
    }
    return HM_FIND(builder->lost_sites.items, builder->lost_sites.count, site,
                   uses_last_resort(builder, name, site->vhost) && !service->is_declared);
}

/* ---- the instances of one service ---- */

static bool has_selected_tag(const struct page_builder *builder, const struct hm_service *service)
{
    const struct hm_name *selected = &builder->selection->tag;
    return selected->size == 0 || HM_FIND(service->tags, service->tags_count, tag,
                                          hm_name_equal_nocase(&tag->name, selected));
}

/* Collects what the description of one instance needs to know about the others. */
static void survey_instance(void *context, const struct hm_catalog_instance *instance)
{
    struct page_builder *builder = context;
    builder->page->work++;
    if (instance->service != builder->last_surveyed) {
        builder->last_surveyed = instance->service;
        builder->page->work += instance->service->tags_count + instance->service->vhosts_count;
        hm_site_settings_merge_service(&builder->settings, &builder->split, instance->service);
    }
    if (instance->served && has_selected_tag(builder, instance->service)) {
        uint32_t host =
            instance->unresponsive ? (uint32_t)hm_hash_name_nocase(&instance->host->name) : 0;
        hm_health_tally_add(&builder->tally, instance->healthy, instance->unresponsive, host);
        const struct hm_service *service = instance->service;
        builder->omits_refusing =
            builder->omits_refusing ||
            hm_instance_replaces_refusing(instance->healthy && !instance->suspect,
                                          hm_service_refuses(service),
                                          hm_tags_have_backup(service->tags, service->tags_count));
    }
}

/* An unresponsive instance keeps passing while the selection needs it, because clients of
 * the Consul API use only passing instances. */
static bool is_passing(const struct page_builder *builder,
                       const struct hm_catalog_instance *instance)
{
    bool is_needed = instance->unresponsive && hm_health_tally_needs_unresponsive(&builder->tally);
    bool is_omitted = builder->omits_refusing && hm_service_refuses(instance->service);
    return instance->served && (instance->healthy || is_needed) && !is_omitted;
}

static bool is_selected(const struct page_builder *builder,
                        const struct hm_catalog_instance *instance)
{
    const struct hm_instance_selection *selection = builder->selection;
    const struct hm_service *service = instance->service;
    bool is_published = service->vhosts_count || builder->availability->is_declared;
    if (selection->host && selection->host != instance->host) {
        return false;
    }
    if (selection->with_vhosts && !is_published) {
        return false;
    }
    if (selection->not_passing && is_passing(builder, instance)) {
        return false;
    }
    if (builder->is_resumed && is_host_before(instance->host, &selection->from)) {
        return false;
    }
    return has_selected_tag(builder, service);
}

static bool is_page_full(const struct page_builder *builder)
{
    return builder->page->count >= builder->limits->count ||
           builder->bytes >= builder->limits->bytes;
}

static size_t estimate_bytes(const struct hm_instance_view *view)
{
    return ENTRY_BYTES + view->reason.size + view->split.size +
           HM_SUM(view->sites, view->sites_count, site, site->vhost.size + 4u) +
           HM_SUM(view->tags, view->tags_count, tag, tag->name.size + 1u) +
           HM_SUM(view->vhosts, view->vhosts_count, vhost, vhost->name.size + 2u);
}

static void add_entry(struct page_builder *builder, const struct hm_catalog_instance *instance)
{
    struct hm_instance_page *page = builder->page;
    const struct hm_service *service = instance->service;
    const struct hm_instance_facts facts = hm_catalog_facts_of(instance->host, service);
    const struct hm_availability of_service = hm_instance_set_evaluate(&builder->availability->all);
    struct hm_instance_view view = {.service = service->name,
                                    .host_id = instance->host->id,
                                    .host = instance->host->name,
                                    .addr = instance->addr,
                                    .weight = service->weight,
                                    .health = (uint8_t)hm_min(service->health, HM_HEALTH_FAILING),
                                    .condition = (uint8_t)facts.condition,
                                    .rank = (uint8_t)hm_instance_rank(&facts, &builder->split),
                                    .verdict = (uint8_t)of_service.verdict,
                                    .cause = (uint8_t)of_service.cause,
                                    .split = builder->split_record,
                                    .passing = is_passing(builder, instance),
                                    .tags = service->tags,
                                    .tags_count = service->tags_count,
                                    .vhosts = service->vhosts,
                                    .vhosts_count = service->vhosts_count};
    view.served = view.passing || fails_open(builder, &view);
    view.reason = reason_of(builder, instance, view.served);
    add_sites(builder, &view);
    HM_APPEND(page->items, page->count) = (struct hm_listed_instance){.view = view};
    page->work += HM_LISTING_ITEM_WORK;
    builder->bytes += estimate_bytes(&view);
    builder->last_listed = service;
    builder->last_host = instance->host;
}

/* Adds a further address to the last entry. */
static void add_address(struct page_builder *builder, const struct hm_catalog_instance *instance)
{
    struct hm_instance_page *page = builder->page;
    struct hm_listed_instance *entry = &page->items[page->count - 1];
    uint32_t capacity = instance->host->config->addresses_count - 1;
    if (!entry->further) {
        entry->further = hm_arena_alloc(&page->arena, capacity, sizeof *entry->further);
    }
    HM_ASSERT(entry->further_count < capacity && capacity <= FURTHER_ADDRESSES_MAX);
    entry->further[entry->further_count++].addr = instance->addr;
    builder->bytes += ADDRESS_BYTES;
}

/* Hashes the texts that the web UI shows beside an instance that receives traffic. */
static uint64_t hash_remark(const struct page_builder *builder,
                            const struct hm_catalog_instance *instance)
{
    HM_LOCAL(hm_buf, text);
    put_reason(builder, instance, true, &text);
    hm_tags_describe_block(instance->service->tags, instance->service->tags_count, &text);
    return text.size ? hm_hash(0, hm_buf_view(&text)) : 0;
}

static bool omit_if_similar(struct page_builder *builder,
                            const struct hm_catalog_instance *instance)
{
    struct hm_instance_groups *groups = builder->selection->groups;
    if (!groups) {
        return false;
    }
    const bool compares_remarks = groups->query->detail == HM_SUMMARY_DETAIL_UNUSUAL;
    return hm_instance_groups_omit(groups, instance, &builder->split, is_passing(builder, instance),
                                   compares_remarks ? hash_remark(builder, instance) : 0);
}

static void list_instance(void *context, const struct hm_catalog_instance *instance)
{
    struct page_builder *builder = context;
    struct hm_instance_page *page = builder->page;
    page->work++;
    if (page->has_more || !is_selected(builder, instance)) {
        return;
    }
    if (instance->host == builder->last_host && instance->service == builder->last_listed) {
        add_address(builder, instance);
    } else if (instance->host != builder->last_host && is_page_full(builder)) {
        page->has_more = true;
        page->next = (struct hm_instance_position){instance->service->name, instance->host->name,
                                                   instance->host->id};
    } else if (!omit_if_similar(builder, instance)) {
        add_entry(builder, instance);
    }
}

static void list_service(struct page_builder *builder, const struct hm_name *name)
{
    const struct hm_catalog *catalog = builder->node->catalog;
    const struct hm_indexed_service *offer =
        hm_service_index_find(hm_catalog_offers(catalog), name);
    if (!offer) {
        return;
    }
    builder->is_resumed = hm_name_equal_nocase(name, &builder->selection->from.service);
    builder->last_host = NULL;
    builder->tally = (struct hm_health_tally){0};
    builder->omits_refusing = false;
    builder->split_record = hm_service_split(builder->node->view, name, &builder->split);
    builder->availability = hm_catalog_availability(catalog, offer);
    builder->lost_sites = hm_catalog_lost_sites(catalog, name);
    find_implied_sites(builder, name);
    builder->needs_last_resort = needs_last_resort(builder, name);
    if (builder->selection->groups) {
        hm_instance_groups_start_service(builder->selection->groups, name);
    }
    hm_catalog_instances(catalog, name, survey_instance, builder);
    const struct hm_catalog_host *host = builder->selection->host;
    if (host) {
        hm_catalog_announced_instances(catalog, name, &host->name, list_instance, builder);
    } else {
        hm_catalog_instances(catalog, name, list_instance, builder);
    }
    hm_site_settings_fini(&builder->settings);
}

/* ---- the order of services ---- */

/* A binary min-heap. A page needs only the first few names, and building a heap takes linear time,
 * unlike sorting. */
struct name_heap {
    const struct hm_name **items;
    size_t count;
};

static bool is_name_before(const struct hm_name *a, const struct hm_name *b)
{
    return strcasecmp(a->text, b->text) < 0;
}

static void sift_down(struct name_heap *heap, size_t parent)
{
    for (size_t child; (child = 2 * parent + 1) < heap->count; parent = child) {
        const struct hm_name *moved = heap->items[parent];
        if (child + 1 < heap->count && is_name_before(heap->items[child + 1], heap->items[child])) {
            child++;
        }
        if (!is_name_before(heap->items[child], moved)) {
            return;
        }
        heap->items[parent] = heap->items[child];
        heap->items[child] = moved;
    }
}

/* Removes and returns the first name, and removes its duplicates. The heap must not be empty. */
static const struct hm_name *take_first_name(struct name_heap *heap)
{
    const struct hm_name *first = heap->items[0];
    while (heap->count > 0 && !is_name_before(first, heap->items[0])) {
        heap->items[0] = heap->items[--heap->count];
        sift_down(heap, 0);
    }
    return first;
}

static void add_name(struct page_builder *builder, const struct hm_name *name,
                     struct name_heap *heap)
{
    builder->page->work++;
    if (!is_name_before(name, &builder->selection->from.service)) {
        HM_APPEND(heap->items, heap->count) = name;
    }
}

/* Returns the services that may have selected instances. The caller frees the items. */
static struct name_heap collect_names(struct page_builder *builder)
{
    const struct hm_instance_selection *selection = builder->selection;
    struct name_heap heap = {0};
    if (selection->service_count > 0) {
        HM_EACH(selection->services, selection->service_count, service) {
            add_name(builder, &service->name, &heap);
        }
    } else if (selection->host) {
        const struct hm_host_config *config = selection->host->config;
        HM_EACH(config->services, config->services_count, service) {
            add_name(builder, &service->name, &heap);
        }
    } else {
        const struct hm_name *name;
        for (size_t cursor = 0;
             (name = hm_catalog_next_service(builder->node->catalog, &cursor));) {
            add_name(builder, name, &heap);
        }
    }
    for (size_t parent = heap.count / 2; parent > 0; parent--) {
        sift_down(&heap, parent - 1);
    }
    return heap;
}

/* ---- a page ---- */

void hm_instance_page_build(const struct hm_node *node,
                            const struct hm_instance_selection *selection,
                            const struct hm_instance_page_limits *limits,
                            struct hm_instance_page *out)
{
    struct page_builder builder = {
        .node = node, .selection = selection, .limits = limits, .page = out};
    struct name_heap names = collect_names(&builder);
    const size_t work_of_names = out->work;
    while (names.count > 0 && !out->has_more) {
        const struct hm_name *name = take_first_name(&names);
        if (is_page_full(&builder) || out->work - work_of_names >= limits->work) {
            out->has_more = true;
            out->next = (struct hm_instance_position){.service = *name};
        } else {
            list_service(&builder, name);
        }
    }
    hm_free(names.items);
}

void hm_instance_page_fini(struct hm_instance_page *page)
{
    hm_free(page->items);
    hm_arena_fini(&page->arena);
}
