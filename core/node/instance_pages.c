#include "core/node/instance_pages.h"

#include "core/base/assert.h"
#include "core/node/catalog/setting_conflicts.h"
#include "core/node/listing_queue.h"
#include "core/node/runtime/incoming_requests.h"
#include "core/wire/traffic_split.h"

#include <string.h>
#include <strings.h>

#define FURTHER_ADDRESSES_MAX 31u
#define ENTRY_BYTES           160u /* encoded size of an entry without its lists and its reason */
#define ADDRESS_BYTES         20u

struct page_builder {
    const struct hm_node *node;
    const struct hm_instance_selection *selection;
    const struct hm_instance_page_limits *limits;
    struct hm_instance_page *page;
    size_t bytes;
    /* The remaining fields describe the service that is being listed. */
    bool is_resumed;   /* the previous page ended within this service */
    bool none_healthy; /* no instance of the service is healthy, so failing instances are served */
    struct hm_setting_conflicts conflicts;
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

/* Lists the virtual hosts that the service announces but another service owns. */
static void put_waiting(const struct hm_node *node, const struct hm_service *service,
                        struct hm_buf *out)
{
    for (uint32_t i = 0; i < service->vhosts_count; i++) {
        struct hm_bytes vhost = service->vhosts[i].name;
        struct hm_name owner = owner_of(node, vhost);
        struct hm_vacant_vhost reserved;
        if (owner.size && !hm_name_equal(&owner, &service->name)) {
            hm_buf_printf(out, "%svirtual host %.*s is not granted: it belongs to service %s",
                          out->size ? ", " : "", HM_TEXT(vhost), owner.text);
            if (hm_view_reserved(node->view, vhost, &reserved)) {
                hm_buf_append_text(out, " (offline)");
            }
        }
    }
}

/* Describes what the service's traffic split means for an instance. The web UI reads the shares
 * from this text. */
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

/* Returns why an instance is not served, or what is unusual about it. For a lite client, the
 * text includes the node that holds the lease. */
static struct hm_bytes reason_of(struct page_builder *builder,
                                 const struct hm_catalog_instance *instance)
{
    const struct hm_id *lease_holder = &instance->host->lease_holder;
    HM_LOCAL(hm_buf, text);
    if (*instance->reason) {
        hm_buf_append_text(&text, instance->reason);
    }
    if (instance->served && !instance->healthy && builder->none_healthy) {
        hm_buf_append_text(&text, ", but no other instance is healthy");
    }
    if (!hm_id_is_none(lease_holder)) {
        const struct hm_member *member =
            hm_members_find(&builder->node->view->members, lease_holder);
        hm_buf_printf(&text, "%slease held by %s", text.size ? ", " : "",
                      member ? member->name.text : "no node at the moment");
    }
    if (hm_tags_have_backup(instance->service->tags, instance->service->tags_count)) {
        hm_buf_printf(&text, "%sbackup", text.size ? ", " : "");
    }
    put_shares(&builder->split, instance->service, &text);
    put_waiting(builder->node, instance->service, &text);
    const char *conflict = hm_setting_conflicts_find(&builder->conflicts, instance->service);
    if (conflict) {
        hm_buf_printf(&text, "%sconflicting settings: '%s' of another instance applies",
                      text.size ? ", " : "", conflict);
    }
    return text.size ? hm_node_text(&builder->page->arena, "%s", hm_buf_text(&text))
                     : hm_bytes_of_text("");
}

/* ---- the instances of one service ---- */

/* Collects what the description of one instance needs to know about the others. */
static void survey_instance(void *context, const struct hm_catalog_instance *instance)
{
    struct page_builder *builder = context;
    builder->page->work++;
    builder->none_healthy = builder->none_healthy && !(instance->served && instance->healthy);
    if (instance->service != builder->last_surveyed) {
        builder->last_surveyed = instance->service;
        builder->page->work += instance->service->tags_count + instance->service->vhosts_count;
        hm_setting_conflicts_add(&builder->conflicts, instance->service,
                                 hm_split_excludes(&builder->split, instance->service->tags,
                                                   instance->service->tags_count));
    }
}

static bool is_selected(const struct page_builder *builder,
                        const struct hm_catalog_instance *instance)
{
    const struct hm_instance_selection *selection = builder->selection;
    const struct hm_service *service = instance->service;
    if ((selection->host && selection->host != instance->host) ||
        (selection->with_vhosts && service->vhosts_count == 0) ||
        (selection->not_passing && instance->served && instance->healthy) ||
        (builder->is_resumed && is_host_before(instance->host, &selection->from))) {
        return false;
    }
    return selection->tag.size == 0 || HM_FIND(service->tags, service->tags_count, tag,
                                               hm_name_equal_nocase(&tag->name, &selection->tag));
}

static bool is_page_full(const struct page_builder *builder)
{
    return builder->page->count >= builder->limits->count ||
           builder->bytes >= builder->limits->bytes;
}

static size_t estimate_bytes(const struct hm_instance_view *view)
{
    return ENTRY_BYTES + view->reason.size +
           HM_SUM(view->tags, view->tags_count, tag, tag->name.size + 1u) +
           HM_SUM(view->vhosts, view->vhosts_count, vhost, vhost->name.size + 2u);
}

static void add_entry(struct page_builder *builder, const struct hm_catalog_instance *instance)
{
    struct hm_instance_page *page = builder->page;
    const struct hm_service *service = instance->service;
    const struct hm_instance_view view = {
        .service = service->name,
        .host_id = instance->host->id,
        .host = instance->host->name,
        .addr = instance->addr,
        .weight = service->weight,
        .health = (uint8_t)hm_min(service->health, HM_HEALTH_FAILING),
        .served = instance->served && (instance->healthy || builder->none_healthy),
        .reason = reason_of(builder, instance),
        .passing = instance->served && instance->healthy,
        .tags = service->tags,
        .tags_count = service->tags_count,
        .vhosts = service->vhosts,
        .vhosts_count = service->vhosts_count};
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
    } else {
        add_entry(builder, instance);
    }
}

static void list_service(struct page_builder *builder, const struct hm_name *name)
{
    builder->is_resumed = hm_name_equal_nocase(name, &builder->selection->from.service);
    builder->none_healthy = true;
    builder->last_host = NULL;
    const struct hm_name key = hm_name_lower(name);
    const struct hm_record *split =
        hm_records_of(&builder->node->view->records, HM_SCOPE_SPLITS, hm_name_bytes(&key));
    (void)hm_split_read(split ? split->value : (struct hm_bytes){0}, &builder->split, NULL);
    hm_catalog_instances(builder->node->catalog, name, survey_instance, builder);
    hm_catalog_instances(builder->node->catalog, name, list_instance, builder);
    hm_setting_conflicts_fini(&builder->conflicts);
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
