/* Maintains the images of committed zones. The changes of one event (log entry) are reported one
 * by one, after all of its records are applied. The serial counts events, so a new serial marks
 * the start of the next event. Images are created at the end of each event, so each event is a
 * separate step of the history. */
#include "dns_processor/role/zone_images/committed_zones.h"

#include "dns_processor/adapter/catalog_sync.h"
#include "dns_processor/role/subsystems.h"
#include "dns_processor/role/zone_images/zone_history.h"
#include "dns_processor/role/zone_images/zone_image_builder.h"
#include "dns_processor/settings/zone_settings.h"

#include <hivemind/system.h>

#include <string.h>

#define PUBLISH_AGAIN_MS 5     /* interval of attempts to publish a zone */
#define EXPORT_MS        10000 /* how long the images of a zone are kept after they were exported */
/* Slices per iteration for incomplete zones. A zone is published only when no work is left, so this
 * budget must exceed the work that a large service causes again in each iteration. */
#define CATCH_UP_SLICES 3

/* A zone that is published for other threads. */
struct published_zone {
    struct hm_dns_name apex;
    char *zone; /* the configured zone; for a reverse zone, its owner */
    /* The last job submitted to the publisher: */
    struct hm_dns_image *plain; /* image without signatures */
    uint64_t signer_hash;       /* hash of the signer; 0: the zone is unsigned */
    uint32_t base;              /* base of the serial (serials.c); 0 for a secondary zone */
    bool received;              /* a secondary zone, transferred from another server */
    /* The result, which only the publisher changes, with the lock: */
    struct hm_dns_image *image;    /* the published image; NULL: none yet */
    struct hm_dns_image *image_of; /* the value of `plain` that `image` was made from */
    uint64_t image_signer_hash;
    struct hm_dns_history history;
    bool has_changed; /* the subsystems have not been notified yet */
};

struct hm_dns_committed_zones {
    struct hm_module_ctx *ctx;
    struct hm_dns_committed_hosts hosts;
    struct hm_dns_committed_zone **zones; /* the zones whose images are needed */
    size_t zone_count;
    struct hm_dns_slice slice;                            /* the work during events */
    struct hm_dns_slice catch_up_slices[CATCH_UP_SLICES]; /* the work on incomplete zones */
    uint32_t serial;     /* serial of the event whose changes are being reported */
    hm_ms publish_at;    /* time at which the event has ended; HM_NEVER: everything is published */
    hm_ms next_check_at; /* next time to check which zones are needed */
    struct hm_dns_writer *publisher;

    pthread_mutex_t
        lock; /* protects the fields below; only the node's thread adds and removes zones */
    struct published_zone **published;
    size_t published_count;
    struct hm_index by_apex;
    bool has_changed; /* a zone has changed, and notify_subsystems is posted */
};

/* --- For other threads ------------------------------------------------------------------------ */

/* Returns the published zone with this apex, or NULL. */
static struct published_zone *find_published(const struct hm_dns_committed_zones *committed,
                                             const struct hm_dns_name *apex)
{
    uint32_t at = HM_INDEX_FIND(&committed->by_apex, hm_dns_apex_hash(apex), slot,
                                hm_dns_name_equal(&committed->published[slot]->apex, apex));
    return at == HM_INDEX_END ? NULL : committed->published[at];
}

struct hm_dns_image *hm_dns_committed_get(struct hm_dns_committed_zones *committed,
                                          const struct hm_dns_name *apex)
{
    HM_SCOPED_LOCK(&committed->lock);
    const struct published_zone *published = find_published(committed, apex);
    return published && published->image ? hm_dns_image_hold(published->image) : NULL;
}

/* Returns true if the history can represent `serial`. For a secondary zone, this node must have
 * received that exact serial, because other DNS servers may have received intermediate versions. */
static bool can_represent_serial(const struct published_zone *published, uint32_t serial)
{
    const struct hm_dns_history *history = &published->history;
    return !published->received || serial == hm_dns_image_serial(published->image) ||
           HM_FIND(history->steps, history->count, step,
                   hm_dns_image_serial(step->image) == serial);
}

bool hm_dns_committed_versions(struct hm_dns_committed_zones *committed,
                               const struct hm_dns_name *apex, uint32_t serial,
                               struct hm_dns_versions *out)
{
    HM_SCOPED_LOCK(&committed->lock);
    const struct published_zone *published = find_published(committed, apex);
    return published && published->image && can_represent_serial(published, serial) &&
           hm_dns_history_since(&published->history, published->image, serial, out);
}

/* --- Publishing ------------------------------------------------------------------------------- */

/* Returns true if two images differ in more than the serial. */
static bool has_changed(const struct hm_dns_image *before, const struct hm_dns_image *after)
{
    struct hm_dns_image_walk walk;
    const struct hm_dns_image_name *old, *now;
    uint32_t old_ttl, ttl;
    struct hm_bytes old_soa = hm_dns_image_soa(before, &old_ttl);
    struct hm_bytes soa = hm_dns_image_soa(after, &ttl);
    size_t serial_at = soa.size - HM_DNS_SOA_NUMBERS_SIZE;
    size_t behind = serial_at + sizeof(uint32_t);
    hm_dns_image_walk_begin(&walk, before, after);
    return old_ttl != ttl || old_soa.size != soa.size ||
           memcmp(old_soa.data, soa.data, serial_at) != 0 ||
           memcmp(old_soa.data + behind, soa.data + behind, soa.size - behind) != 0 ||
           hm_dns_image_walk_next(&walk, &old, &now);
}

/* Calls the hook `zone_changed` of all subsystems, for all zones that have changed. */
static void notify_subsystems(struct hm_module_ctx *ctx, void *)
{
    if (!ctx) {
        return; /* the node has stopped */
    }
    struct hm_dns *dns = hm_module_state(ctx);
    struct hm_dns_committed_zones *committed = dns->committed_zones;
    pthread_mutex_lock(&committed->lock);
    committed->has_changed = false;
    for (size_t i = 0; i < committed->published_count; i++) {
        struct published_zone *published = committed->published[i];
        if (!published->has_changed) {
            continue;
        }
        struct hm_dns_image *image = hm_dns_image_hold(published->image);
        published->has_changed = false;
        pthread_mutex_unlock(&committed->lock);
        HM_DNS_CALL_SUBSYSTEMS(zone_changed, dns, published->zone, image)
        hm_dns_image_release(image);
        pthread_mutex_lock(&committed->lock);
    }
    pthread_mutex_unlock(&committed->lock);
    hm_module_wake(ctx, hm_module_now(ctx));
}

/* A job for the publisher thread. */
struct publication {
    struct hm_dns_committed_zones *committed;
    struct published_zone *published;
    struct hm_dns_image *plain;
    struct hm_dns_image *answered;  /* the signed image being served, or NULL */
    struct hm_dnssec_signer signer; /* valid only if `signer_hash` is not 0 */
    uint64_t signer_hash;
    bool is_new; /* the zone's history must be dropped */
};

/* Signs and publishes an image. In a signed zone each event is a step of the history, because the
 * signature of the SOA record changes. */
static void publish_image(void *argument)
{
    struct publication *order = argument;
    struct hm_dns_committed_zones *committed = order->committed;
    struct published_zone *published = order->published;
    struct hm_dns_image *old = published->image;
    struct hm_dns_image *old_plain = published->image_of;
    urcu_qsbr_thread_offline(); /* do not delay RCU grace periods while signing */
    bool same_signer = order->signer_hash == published->image_signer_hash;
    bool changed = !old || order->is_new || !same_signer || has_changed(old_plain, order->plain);
    struct hm_dns_image *image;
    if (order->signer_hash) {
        image = hm_dnssec_sign_zone(&order->signer, order->plain, same_signer ? old_plain : NULL,
                                    published->image_signer_hash ? old : order->answered);
    } else {
        image = hm_dns_image_hold(order->plain);
    }
    pthread_mutex_lock(&committed->lock);
    published->image = image;
    published->image_of = order->plain;
    published->image_signer_hash = order->signer_hash;
    if (order->is_new) {
        hm_dns_history_fini(&published->history);
    }
    if (changed || order->signer_hash) {
        hm_dns_history_add(&published->history, image);
    }
    bool must_notify = changed && !committed->has_changed;
    published->has_changed |= changed;
    committed->has_changed |= changed;
    pthread_mutex_unlock(&committed->lock);
    hm_dns_image_release(old);
    hm_dns_image_release(old_plain);
    hm_dns_image_release(order->answered);
    urcu_qsbr_thread_online();
    if (must_notify && !hm_module_post(committed->ctx, notify_subsystems, NULL)) {
        notify_subsystems(committed->ctx, NULL); /* the simulator has only one thread */
    }
    hm_wipe(order, sizeof *order);
    hm_free(order);
}

static struct published_zone *add_published(struct hm_dns_committed_zones *committed,
                                            const char *zone, const struct hm_dns_name *apex)
{
    struct published_zone *published = hm_alloc(1, sizeof *published);
    published->apex = *apex;
    published->zone = hm_copy_text(zone);
    HM_SCOPED_LOCK(&committed->lock);
    hm_index_add(&committed->by_apex, hm_dns_apex_hash(apex), (uint32_t)committed->published_count);
    HM_APPEND(committed->published, committed->published_count) = published;
    return published;
}

/* Returns a reference to the signed image being served, or NULL. */
static struct hm_dns_image *find_answered(const struct hm_dns *dns, const struct hm_dns_name *apex)
{
    const struct hm_dns_zone *zone = hm_dns_map_zone_of(dns->map, apex);
    struct hm_dns_image *held = NULL;
    if (zone && hm_dns_name_equal(hm_dns_zone_name(zone), apex)) {
        urcu_qsbr_thread_online();
        const struct hm_dns_image *image = hm_dns_zone_signed(zone);
        held = image ? hm_dns_image_hold(image) : NULL;
        urcu_qsbr_thread_offline();
    }
    return held;
}

/* Submits an image to the publisher, to be signed unless `signer` is NULL. The history is
 * dropped, which forces secondaries to do a full transfer, in three cases:
 * - `base` changed: the operator raised the serial, and secondaries may have different records
 *  for the skipped serials.
 * - `gap` is set: some events have no image, so other nodes have steps that are missing here.
 * - `zone` changed: the reverse zone moved to another zone, which may have other secondaries. */
static void hand_over(struct hm_dns *dns, const char *zone, const struct hm_dns_image *plain,
                      const struct hm_dnssec_signer *signer, uint32_t base, bool gap)
{
    struct hm_dns_committed_zones *committed = dns->committed_zones;
    const struct hm_dns_name *apex = hm_dns_image_apex(plain);
    struct published_zone *published = find_published(committed, apex);
    uint64_t signer_hash = signer ? hm_dnssec_signer_hash(signer) : 0;
    if (!published) {
        published = add_published(committed, zone, apex);
    }
    struct hm_dns_image *old = published->plain;
    bool moved = strcmp(published->zone, zone) != 0;
    bool raised =
        old && (base != published->base ||
                hm_dns_serial_before(hm_dns_image_serial(plain), hm_dns_image_serial(old)));
    if (plain == old && signer_hash == published->signer_hash && !raised && !gap && !moved) {
        return;
    }
    if (moved) {
        hm_free(published->zone);
        published->zone = hm_copy_text(zone);
    }
    struct publication *order = hm_alloc(1, sizeof *order);
    *order = (struct publication){
        .committed = committed,
        .published = published,
        .plain = hm_dns_image_hold(plain),
        .signer_hash = signer_hash,
        .is_new = raised || gap || moved,
    };
    if (signer) {
        order->signer = *signer;
        order->answered = published->signer_hash ? NULL : find_answered(dns, apex);
    }
    published->plain = hm_dns_image_hold(plain);
    published->signer_hash = signer_hash;
    published->base = base;
    hm_dns_image_release(old);
    hm_dns_writer_run(committed->publisher, publish_image, order);
}

/* Returns true if the first signed publication of a zone should wait until the new map is
 * active, so that its signatures can be copied from that map. */
static bool waits_for_answers(const struct hm_dns *dns, const struct hm_dns_committed_zone *zone,
                              const struct hm_dnssec_signer *signer)
{
    const struct published_zone *published =
        find_published(dns->committed_zones, &zone->composed[0].apex);
    return signer && zone->is_needed && !(published && published->signer_hash) &&
           hm_dns_catalog_sync_is_rebuilding(dns);
}

static void publish_zone(struct hm_dns *dns, struct hm_dns_committed_zone *zone,
                         const struct hm_dnssec_signer *signer)
{
    uint32_t serial = dns->committed_zones->serial;
    bool gap = zone->is_late && zone->late_since != serial;
    zone->is_late = false;
    hm_dns_build_serial(zone->synthesis.build, serial);
    for (size_t i = 0; i < zone->composed_count; i++) {
        const struct hm_dns_image *image = hm_dns_committed_zone_image(zone, i);
        if (zone->is_needed) {
            hand_over(dns, zone->name, image, signer, hm_dns_image_serial(image) - serial, gap);
        }
    }
}

/* Calls the hook `find_signer`. Without that hook, all zones are unsigned. */
static bool find_signer(const struct hm_dns *dns, const char *zone,
                        const struct hm_dnssec_signer **out)
{
    for (size_t i = 0; hm_dns_subsystems[i]; i++) {
        if (hm_dns_subsystems[i]->find_signer) {
            return hm_dns_subsystems[i]->find_signer(dns, zone, out);
        }
    }
    *out = NULL;
    return true;
}

/* Publishes the zones at the end of an event. A zone is deferred if it is incomplete, if its
 * keys are missing, or if the publisher's queue is full. */
static void publish_zones(struct hm_dns *dns)
{
    struct hm_dns_committed_zones *committed = dns->committed_zones;
    bool has_room = hm_dns_writer_has_room(committed->publisher);
    committed->publish_at = HM_NEVER;
    for (size_t i = 0; i < committed->zone_count; i++) {
        struct hm_dns_committed_zone *zone = committed->zones[i];
        const struct hm_dnssec_signer *signer;
        bool has_keys = find_signer(dns, zone->name, &signer);
        zone->awaits_publication =
            has_keys && (!zone->is_complete || !has_room || waits_for_answers(dns, zone, signer));
        if (has_keys && !zone->awaits_publication) {
            publish_zone(dns, zone, signer);
            continue;
        }
        if (!zone->is_late) {
            zone->late_since = committed->serial;
        }
        zone->is_late = true;
        if (zone->awaits_publication && zone->is_complete) {
            committed->publish_at = hm_module_now(dns->ctx) + PUBLISH_AGAIN_MS;
        }
    }
}

bool hm_dns_committed_is_current(struct hm_dns *dns)
{
    struct hm_dns_committed_zones *committed = dns->committed_zones;
    if (committed->publish_at != HM_NEVER) {
        publish_zones(dns);
    }
    return !HM_FIND(committed->zones, committed->zone_count, zone,
                    (*zone)->awaits_publication && (*zone)->is_needed) &&
           hm_dns_writer_is_done(committed->publisher);
}

/* --- Which zones are needed ------------------------------------------------------------------- */

static bool is_composed(const struct hm_dns_configured_zone *zone)
{
    return hm_dns_zone_is_served(zone) && zone->sources != HM_DNS_SOURCES_SECONDARY;
}

bool hm_dns_committed_is_needed(const struct hm_dns *dns, const struct hm_dns_configured_zone *zone)
{
    bool needed = false;
    if (is_composed(zone)) {
        HM_DNS_OFFER_TO_SUBSYSTEMS(needed, needs_image, dns, zone)
    }
    return needed;
}

/* Returns the index of the zone with this name, or zone_count if there is none. */
static size_t find_zone(const struct hm_dns *dns, const char *name)
{
    const struct hm_dns_committed_zones *committed = dns->committed_zones;
    size_t index = hm_dns_zones_index(&dns->zones, name);
    for (size_t i = 0; i < committed->zone_count; i++) {
        size_t at = (index + i) % committed->zone_count;
        if (strcmp(committed->zones[at]->name, name) == 0) {
            return at;
        }
    }
    return committed->zone_count;
}

static void add_zone(struct hm_dns *dns, const char *name)
{
    struct hm_dns_committed_zones *committed = dns->committed_zones;
    if (committed->zone_count == 0) {
        committed->hosts = (struct hm_dns_committed_hosts){dns->ctx, hm_committed_hosts_new(NULL)};
        hm_dns_committed_hosts_load(&committed->hosts);
    }
    struct hm_dns_committed_zone *zone =
        hm_dns_committed_zone_new(dns, &committed->hosts, &committed->slice, name);
    HM_APPEND(committed->zones, committed->zone_count) = zone;
}

static void remove_zone(struct hm_dns_committed_zones *committed, size_t index)
{
    hm_dns_committed_zone_free(committed->zones[index]);
    committed->zones[index] = committed->zones[--committed->zone_count];
    if (committed->zone_count == 0) {
        hm_committed_hosts_free(committed->hosts.table);
        committed->hosts.table = NULL;
    }
}

/* Runs in the publisher thread after its last job for the zone. */
static void free_published(void *argument)
{
    struct published_zone *published = argument;
    hm_dns_history_fini(&published->history);
    hm_dns_image_release(published->plain);
    hm_dns_image_release(published->image);
    hm_dns_image_release(published->image_of);
    hm_free(published->zone);
    hm_free(published);
}

/* Finds the zone whose image `*index` has this apex. Returns NULL if there is none. */
static struct hm_dns_committed_zone *find_composed(const struct hm_dns_committed_zones *committed,
                                                   const struct hm_dns_name *apex, size_t *index)
{
    for (size_t i = 0; i < committed->zone_count; i++) {
        struct hm_dns_committed_zone *zone = committed->zones[i];
        for (*index = 0; *index < zone->composed_count; ++*index) {
            if (hm_dns_name_equal(&zone->composed[*index].apex, apex)) {
                return zone;
            }
        }
    }
    return NULL;
}

/* Removes the images of zones that are not needed any more. */
static void prune_published_images(struct hm_dns_committed_zones *committed)
{
    size_t retained_count = 0;
    HM_SCOPED_LOCK(&committed->lock);
    hm_index_fini(&committed->by_apex);
    for (size_t i = 0; i < committed->published_count; i++) {
        struct published_zone *published = committed->published[i];
        size_t index;
        const struct hm_dns_committed_zone *zone =
            find_composed(committed, &published->apex, &index);
        if (published->received || (zone && zone->is_needed)) {
            hm_index_add(&committed->by_apex, hm_dns_apex_hash(&published->apex),
                         (uint32_t)retained_count);
            committed->published[retained_count++] = published;
            continue;
        }
        /* The publisher frees the zone after its pending jobs. */
        hm_dns_writer_run(committed->publisher, free_published, published);
    }
    committed->published_count = retained_count;
}

static void remove_all(struct hm_dns_committed_zones *committed)
{
    while (committed->zone_count) {
        remove_zone(committed, 0);
    }
    prune_published_images(committed);
    committed->publish_at = HM_NEVER;
    committed->next_check_at = 0;
}

static void update_needed_zones(struct hm_dns *dns, hm_ms now)
{
    struct hm_dns_committed_zones *committed = dns->committed_zones;
    committed->next_check_at = HM_NEVER;
    HM_EACH(dns->zones.items, dns->zones.count, named) {
        size_t index = find_zone(dns, named->name);
        bool needed = hm_dns_committed_is_needed(dns, named);
        bool exported = now < named->exported_until && is_composed(named);
        if (exported) {
            committed->next_check_at = hm_min(committed->next_check_at, named->exported_until);
        }
        if ((needed || exported) && index == committed->zone_count) {
            add_zone(dns, named->name);
            committed->serial = dns->serial;
            committed->publish_at = now + 1;
        } else if (!needed && !exported && index < committed->zone_count) {
            remove_zone(committed, index);
            continue;
        }
        if (index < committed->zone_count && committed->zones[index]->is_needed != needed) {
            committed->zones[index]->is_needed = needed;
            committed->publish_at = now + 1;
        }
    }
    prune_published_images(committed);
}

void hm_dns_committed_receive(struct hm_dns *dns, const char *zone, const struct hm_dns_name *apex,
                              const struct hm_dns_image *image)
{
    struct hm_dns_committed_zones *committed = dns->committed_zones;
    if (image) {
        hand_over(dns, zone, image, NULL, 0, false);
    }
    struct published_zone *published = find_published(committed, apex);
    if (published) {
        pthread_mutex_lock(&committed->lock);
        published->received = image != NULL;
        pthread_mutex_unlock(&committed->lock);
        if (!image) {
            prune_published_images(committed);
        }
    }
}

/* ---- applying changes ---- */

static void notify_zones(void *context, const struct hm_change_note *note)
{
    const struct hm_dns_committed_zones *committed = context;
    for (size_t i = 0; i < committed->zone_count; i++) {
        hm_dns_committed_zone_follow(committed->zones[i], note);
    }
}

static bool is_served(const struct hm_dns *dns, const char *name)
{
    const struct hm_dns_configured_zone *zone =
        hm_dns_zones_find(&dns->zones, hm_bytes_of_text(name));
    return zone && hm_dns_zone_is_served(zone);
}

/* Handles changed settings, which may remove zones. `key` is the key of the changed option. If
 * it is NULL, all zones are rebuilt, because there were many changes or because two zones may
 * claim the same reverse zone. */
static void rebuild_zones(struct hm_dns *dns, const struct hm_bytes *key)
{
    struct hm_dns_committed_zones *committed = dns->committed_zones;
    for (size_t i = committed->zone_count; i > 0; i--) {
        struct hm_dns_committed_zone *zone = committed->zones[i - 1];
        if (!is_served(dns, zone->name)) {
            remove_zone(committed, i - 1);
        } else if (!key || hm_text_is_within(hm_dns_key_zone(*key), hm_bytes_of_text(zone->name)) ||
                   hm_dns_delegations_has(&zone->synthesis.delegations, hm_dns_key_zone(*key))) {
            hm_dns_committed_zone_rebuild(zone);
        }
    }
    committed->next_check_at = 0;
}

static void on_change(struct hm_dns *dns, const struct hm_change_note *note)
{
    struct hm_dns_committed_zones *committed = dns->committed_zones;
    if (note->kind == HM_CHANGE_INVALIDATED || note->kind == HM_CHANGE_ALL) {
        remove_all(committed); /* events may have been skipped, so the history starts again */
    }
    if (!dns->complete || committed->zone_count == 0) {
        if (hm_dns_is_setting(&note->scope)) {
            committed->next_check_at = 0;
        }
        return;
    }
    if (dns->serial != committed->serial) {
        publish_zones(dns);
        committed->serial = dns->serial;
    }
    if (hm_dns_is_setting(&note->scope)) {
        bool is_one =
            !hm_name_is(&note->scope, HM_DNS_SCOPE_ZONES) && hm_dns_key_zone(note->key).size;
        rebuild_zones(dns, is_one ? &note->key : NULL);
    } else if (hm_name_is(&note->scope, HM_SCOPE_HOSTS) ||
               hm_name_is(&note->scope, HM_SCOPE_HOST_ADDRESSES)) {
        hm_committed_hosts_read(committed->hosts.table, hm_module_records(dns->ctx), note->key,
                                notify_zones, committed);
    } else if (note->kind == HM_CHANGE_RECORD || note->kind == HM_CHANGE_VHOST) {
        notify_zones(committed, note);
    }
    committed->publish_at = hm_module_now(dns->ctx) + 1;
}

/* --- For updates and exports ------------------------------------------------------------------ */

enum hm_status hm_dns_committed_image(struct hm_dns *dns, const struct hm_dns_name *apex,
                                      struct hm_dns_image **out)
{
    struct hm_dns_committed_zones *committed = dns->committed_zones;
    hm_ms now = hm_module_now(dns->ctx);
    if (!dns->complete) {
        return HM_NOT_FOUND;
    }
    if (committed->publish_at != HM_NEVER) {
        publish_zones(dns);
    }
    const struct published_zone *published = find_published(committed, apex);
    if (published && published->received) {
        *out = hm_dns_image_hold(published->plain);
        return HM_OK;
    }
    struct hm_dns_configured_zone *owner = hm_dns_zones_owner(&dns->zones, apex);
    if (!owner || !is_composed(owner)) {
        return HM_NOT_FOUND;
    }
    if (!hm_dns_committed_is_needed(dns, owner)) {
        owner->exported_until = now + EXPORT_MS;
    }
    if (find_zone(dns, owner->name) == committed->zone_count) {
        update_needed_zones(dns, now);
    }
    size_t index;
    struct hm_dns_committed_zone *zone = find_composed(committed, apex, &index);
    if (!zone || !zone->is_complete) {
        return zone ? HM_BUSY : HM_NOT_FOUND;
    }
    hm_dns_build_serial(zone->synthesis.build, committed->serial);
    *out = hm_dns_image_hold(hm_dns_committed_zone_image(zone, index));
    return HM_OK;
}

/* ---- role hooks ---- */

static void init_committed(struct hm_dns *dns)
{
    struct hm_dns_committed_zones *committed = dns->committed_zones;
    pthread_mutex_init(&committed->lock, NULL);
    committed->publish_at = HM_NEVER;
    committed->ctx = dns->ctx;
    committed->publisher = hm_dns_writer_new();
}

/* After a reload this node may serve other zones. */
static void configure_committed(struct hm_dns *dns)
{
    rebuild_zones(dns, NULL);
    if (dns->committed_zones->zone_count) {
        dns->committed_zones->publish_at = hm_module_now(dns->ctx) + 1;
    }
}

/* Does nothing, but wakes the node's thread so that it rechecks anything waiting for a
 * publication. */
static void on_published(struct hm_module_ctx *, void *)
{
}

/* Runs in the publisher's thread. */
static void post_published(void *context)
{
    bool posted = hm_module_post(context, on_published, NULL);
    HM_ASSERT(posted);
}

static enum hm_status start_publisher(struct hm_dns *dns, struct hm_buf *)
{
    /* Posting fails in the simulator, which has only one thread. */
    if (hm_module_post(dns->ctx, on_published, NULL)) {
        hm_dns_writer_start(dns->committed_zones->publisher, post_published, dns->ctx);
    }
    return HM_OK;
}

/* Continues the incomplete zones. A zone that is complete is published immediately, because the
 * next event could make it incomplete again. */
static void continue_image_builds(struct hm_dns_committed_zones *committed, hm_ms now)
{
    if (committed->zone_count && committed->hosts.is_loading) {
        hm_dns_committed_hosts_load(&committed->hosts);
        for (size_t i = 0; i < committed->zone_count && !committed->hosts.is_loading; i++) {
            hm_dns_committed_zone_rebuild(committed->zones[i]); /* queues the names of all hosts */
        }
        return;
    }
    for (size_t i = 0; i < committed->zone_count; i++) {
        struct hm_dns_committed_zone *zone = committed->zones[i];
        for (size_t j = 0; j < CATCH_UP_SLICES && !zone->is_complete; j++) {
            hm_dns_committed_zone_compose(zone, &committed->catch_up_slices[j]);
            if (zone->is_complete) {
                committed->publish_at = now;
            }
        }
    }
}

static void publish_and_check_zones(struct hm_dns *dns, hm_ms now)
{
    if (!dns->is_in_event) {
        continue_image_builds(dns->committed_zones, now);
    }
    if (now >= dns->committed_zones->publish_at) {
        publish_zones(dns);
    }
    if (now >= dns->committed_zones->next_check_at) {
        update_needed_zones(dns, now);
    }
}

static hm_ms committed_deadline(const struct hm_dns *dns)
{
    const struct hm_dns_committed_zones *committed = dns->committed_zones;
    hm_ms next = hm_min(committed->publish_at, committed->next_check_at);
    if (HM_FIND(committed->zones, committed->zone_count, zone, !(*zone)->is_complete)) {
        next = 0;
    }
    return dns->complete ? next : HM_NEVER;
}

static void end_committed(struct hm_dns *dns)
{
    struct hm_dns_committed_zones *committed = dns->committed_zones;
    for (size_t i = 0; i < committed->published_count; i++) {
        committed->published[i]->received = false;
    }
    remove_all(committed);
    hm_dns_writer_free(committed->publisher);
    hm_free(committed->zones);
    hm_free(committed->published);
    hm_index_fini(&committed->by_apex);
    pthread_mutex_destroy(&committed->lock);
}

const struct hm_dns_subsystem hm_dns_subsystem_committed_zones = {
    .keeps = HM_DNS_STATE(committed_zones),
    .init = init_committed,
    .configured = configure_committed,
    .start = start_publisher,
    .changed = on_change,
    .tick = publish_and_check_zones,
    .deadline = committed_deadline,
    .fini = end_committed,
};
