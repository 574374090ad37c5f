#include "dns_processor/role/zone_images/zone_image_builder.h"

#include "dns_processor/adapter/catalog_sync.h"

#define MERGE_BATCH_NAMES 250u

/* --- Images ----------------------------------------------------------------------------------- */

/* Finds the image for a name. */
static struct hm_dns_built_image *find_composed(struct hm_dns_committed_zone *zone,
                                                const struct hm_dns_zone *of)
{
    size_t i = zone->composed_count - 1;
    while (i > 0 && zone->composed[i].zone != of) {
        i--;
    }
    return &zone->composed[i];
}

static void store_name(void *context, const struct hm_dns_zone *of, const struct hm_dns_name *name,
                       const struct hm_dns_set *sets, size_t count)
{
    hm_dns_image_changes_put(&find_composed(context, of)->changes, name, sets, count, false);
    for (size_t i = 0; i < count; i++) {
        struct hm_dns_set set = sets[i];
        hm_dns_set_fini(&set);
    }
}

/* After a full rebuild, most names are usually unchanged. To share their memory with the
 * previous image, the differences from the fresh image are applied to the previous image. */
struct hm_dns_image_merge {
    struct hm_dns_image_walk walk;
    struct hm_dns_image *shared; /* the previous image, with the differences found so far applied */
};

/* Applies the names that were composed since `*image` to it. */
static void add_names(struct hm_dns_built_image *composed, struct hm_dns_image **image)
{
    struct hm_dns_image *before = *image;
    *image = hm_dns_image_changes_apply(&composed->changes, before, composed->zone);
    hm_dns_image_release(before);
}

static void drop_fresh(struct hm_dns_built_image *composed)
{
    if (composed->sharing) {
        hm_dns_image_release(composed->sharing->shared);
        hm_free(composed->sharing);
    }
    hm_dns_image_release(composed->fresh);
    composed->fresh = NULL;
    composed->sharing = NULL;
}

/* Applies some of the differences. */
static void apply_some_differences(struct hm_dns_built_image *composed, struct hm_dns_slice *slice)
{
    struct hm_dns_image_name names[MERGE_BATCH_NAMES];
    size_t count = 0;
    const struct hm_dns_image_name *old, *now;
    if (!composed->image) {
        composed->image = composed->fresh;
        composed->fresh = NULL;
        return;
    }
    if (!composed->sharing) {
        composed->sharing = hm_alloc(1, sizeof *composed->sharing);
        composed->sharing->shared = hm_dns_image_hold(composed->image);
        hm_dns_image_walk_begin(&composed->sharing->walk, composed->image, composed->fresh);
    }
    struct hm_dns_image_merge *sharing = composed->sharing;
    while (count < MERGE_BATCH_NAMES && hm_dns_image_walk_next(&sharing->walk, &old, &now)) {
        names[count++] = now ? *now : (struct hm_dns_image_name){.name = old->name};
    }
    slice->done += count * HM_DNS_NAME_WORK;
    uint32_t ttl;
    struct hm_bytes soa = hm_dns_image_soa(composed->fresh, &ttl);
    struct hm_dns_image *shared = hm_dns_image_change(sharing->shared, soa, ttl, names, count);
    hm_dns_image_release(sharing->shared);
    sharing->shared = shared;
    if (count < MERGE_BATCH_NAMES) {
        hm_dns_image_release(composed->image);
        composed->image = hm_dns_image_hold(shared);
        drop_fresh(composed);
    }
}

const struct hm_dns_image *hm_dns_committed_zone_image(struct hm_dns_committed_zone *zone,
                                                       size_t index)
{
    struct hm_dns_built_image *composed = &zone->composed[index];
    HM_ASSERT(composed->image && !composed->fresh);
    add_names(composed, &composed->image);
    return composed->image;
}

/* --- Composing -------------------------------------------------------------------------------- */

void hm_dns_committed_zone_compose(struct hm_dns_committed_zone *zone, struct hm_dns_slice *slice)
{
    hm_ms now = hm_module_now(zone->synthesis.dns->ctx);
    if (zone->hosts->is_loading) {
        return;
    }
    bool is_complete = hm_dns_synthesis_continue(&zone->synthesis, slice);
    HM_EACH(zone->composed, zone->composed_count, composed) {
        if (composed->fresh && !composed->sharing) {
            add_names(composed, &composed->fresh);
        }
        while (composed->fresh && is_complete && hm_dns_slice_is_open(slice, now)) {
            apply_some_differences(composed, slice);
        }
        is_complete = is_complete && !composed->fresh;
    }
    zone->is_complete = is_complete;
}

static void free_composed(struct hm_dns_built_image *composed, size_t count)
{
    for (size_t i = 0; i < count; i++) {
        drop_fresh(&composed[i]);
        hm_dns_image_release(composed[i].image);
        hm_dns_image_changes_fini(&composed[i].changes);
    }
    hm_free(composed);
}

/* Creates an entry for the zone and each reverse zone, reusing their previous images. */
static void add_composed(struct hm_dns_committed_zone *zone)
{
    const struct hm_dns_build *build = zone->synthesis.build;
    struct hm_dns_built_image *before = zone->composed;
    size_t before_count = zone->composed_count;
    zone->composed_count = 1 + build->reverse_count;
    zone->composed = hm_alloc(zone->composed_count, sizeof *zone->composed);
    for (size_t i = 0; i < zone->composed_count; i++) {
        zone->composed[i] = (struct hm_dns_built_image){
            .apex = i ? build->reverse[i - 1].name : build->forward[0].name,
            .zone = i ? build->reverse[i - 1].zone : build->forward[0].zone,
        };
        for (size_t j = 0; j < before_count && !zone->composed[i].image; j++) {
            if (hm_dns_name_equal(&before[j].apex, &zone->composed[i].apex)) {
                zone->composed[i].image = before[j].image;
                before[j].image = NULL;
            }
        }
    }
    free_composed(before, before_count);
}

/* Adds all names of the zone to the queue. */
static void queue_all(struct hm_dns_committed_zone *zone)
{
    size_t cursor = 0;
    const struct hm_name *at;
    while ((at = hm_committed_next_host(zone->hosts->table, &cursor))) {
        hm_dns_synthesis_add(&zone->synthesis, HM_DNS_SUBJECT_HOST, at);
    }
    cursor = 0;
    while ((at = hm_committed_next_service(zone->hosts->table, &cursor))) {
        hm_dns_synthesis_add(&zone->synthesis, HM_DNS_SUBJECT_SERVICE, at);
    }
    hm_dns_synthesis_add_others(&zone->synthesis);
}

static void free_map(struct hm_dns_committed_zone *zone)
{
    if (zone->synthesis.build) {
        hm_dns_catalog_sync_free_map(zone->synthesis.dns, zone->synthesis.build->map);
    }
}

void hm_dns_committed_zone_rebuild(struct hm_dns_committed_zone *zone)
{
    struct hm_dns_synthesis *synthesis = &zone->synthesis;
    const struct hm_dns_configured_zone *configured =
        hm_dns_zones_find(&synthesis->dns->zones, hm_bytes_of_text(zone->name));
    HM_ASSERT(configured);
    struct hm_dns_zone_config config = hm_dns_zone_config_of(configured);
    free_map(zone);
    /* Zones of other servers are delegated, whether or not this node serves them, too. */
    (void)hm_dns_synthesis_delegates(synthesis);
    hm_dns_synthesis_begin(synthesis, &config, 1);
    synthesis->build->deliver = store_name;
    synthesis->build->deliver_context = zone;
    add_composed(zone);
    queue_all(zone);
    hm_dns_build_serial(synthesis->build, synthesis->dns->serial);
    for (size_t i = 0; i < zone->composed_count; i++) {
        add_names(&zone->composed[i], &zone->composed[i].fresh); /* starts a full image */
    }
    hm_dns_committed_zone_compose(zone, zone->slice);
}

struct hm_dns_committed_zone *hm_dns_committed_zone_new(struct hm_dns *dns,
                                                        struct hm_dns_committed_hosts *hosts,
                                                        struct hm_dns_slice *slice,
                                                        const char *name)
{
    struct hm_dns_committed_zone *zone = hm_alloc(1, sizeof *zone);
    zone->hosts = hosts;
    zone->slice = slice;
    zone->name = hm_copy_text(name);
    zone->synthesis = (struct hm_dns_synthesis){.dns = dns,
                                                .only_zone = zone->name,
                                                .view = hm_dns_committed_view(hosts),
                                                .writer = hm_dns_writer_new()};
    hm_dns_committed_zone_rebuild(zone);
    return zone;
}

void hm_dns_committed_zone_free(struct hm_dns_committed_zone *zone)
{
    free_map(zone);
    hm_dns_synthesis_fini(&zone->synthesis);
    free_composed(zone->composed, zone->composed_count);
    hm_dns_writer_free(zone->synthesis.writer);
    hm_free(zone->name);
    hm_free(zone);
}

void hm_dns_committed_zone_follow(struct hm_dns_committed_zone *zone,
                                  const struct hm_change_note *note)
{
    /* A record affects few names, but each change of a host can rebuild a large service again.
     * Those changes therefore share the budget of the event loop iteration. */
    struct hm_dns_slice own_slice = {0};
    struct hm_dns_slice *slice = note->kind == HM_CHANGE_RECORD ? &own_slice : zone->slice;
    if (hm_dns_synthesis_follow(&zone->synthesis, note)) {
        hm_dns_committed_zone_rebuild(zone);
    } else if (zone->is_complete) {
        /* Build before the next event, because each event is one step of the history. */
        hm_dns_committed_zone_compose(zone, slice);
    }
}
