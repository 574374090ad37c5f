#include "dns_processor/answers/signed_images.h"

#include "core/base/memory.h"
#include "dns_processor/answers/image_changes.h"

struct hm_dnssec_zone {
    const struct hm_dns_map *map;
    struct hm_dns_zone *zone;
    struct hm_dnssec_signer *signer;
    /* The unsigned image as of the last signing; NULL before the first signing. */
    struct hm_dns_image *plain;
    struct hm_dns_image *signed_image;
    struct hm_dns_image_changes changes; /* changes since `plain` */
};

void hm_dnssec_zones_add(struct hm_dnssec_zones *served, const struct hm_dns_map *map,
                         struct hm_dns_zone *zone, const struct hm_dnssec_signer *signer)
{
    struct hm_dnssec_signer *own = hm_alloc(1, sizeof *own);
    *own = *signer;
    HM_APPEND(served->zones, served->count) =
        (struct hm_dnssec_zone){.map = map, .zone = zone, .signer = own};
    if (signer->compact) {
        hm_dns_zone_set_online(zone, own);
    }
}

static void end_zone(struct hm_dnssec_zone *zone)
{
    hm_dns_image_release(zone->plain);
    hm_dns_image_release(zone->signed_image);
    hm_dns_image_changes_fini(&zone->changes);
    hm_wipe(zone->signer, sizeof *zone->signer);
    hm_free(zone->signer);
}

void hm_dnssec_zones_drop(struct hm_dnssec_zones *served, const struct hm_dns_map *map)
{
    for (size_t i = served->count; i-- > 0;) {
        if (served->zones[i].map == map) {
            end_zone(&served->zones[i]);
            served->zones[i] = served->zones[--served->count];
        }
    }
}

void hm_dnssec_zones_fini(struct hm_dnssec_zones *served)
{
    HM_FREE_ALL(served->zones, served->count, zone, end_zone(zone));
    *served = (struct hm_dnssec_zones){0};
}

void hm_dnssec_zones_put(struct hm_dnssec_zones *served, const struct hm_dns_zone *zone,
                         const struct hm_dns_name *name, const struct hm_dns_set *sets,
                         size_t count)
{
    struct hm_dnssec_zone *to = HM_FIND(served->zones, served->count, one, one->zone == zone);
    bool is_absent = to && count == 0 && to->changes.count == 0 && to->plain &&
                     !hm_dns_image_find(to->plain, hm_dns_name_bytes(name));
    if (to && !is_absent) {
        hm_dns_image_changes_put(&to->changes, name, sets, count, true);
    }
}

/* ---- signing ---- */

/* Finds the signed image of the same zone in another map. */
static const struct hm_dns_image *find_before(const struct hm_dnssec_zones *served,
                                              const struct hm_dnssec_zone *zone)
{
    const struct hm_dnssec_zone *found =
        HM_FIND(served->zones, served->count, one,
                one->signed_image &&
                    hm_dns_name_equal(hm_dns_zone_name(one->zone), hm_dns_zone_name(zone->zone)));
    return found ? found->signed_image : NULL;
}

static void sign_zone(const struct hm_dnssec_zones *served, struct hm_dnssec_zone *zone)
{
    if (!hm_dns_zone_soa(zone->zone)) {
        return; /* the zone is not ready, and answers SERVFAIL */
    }
    struct hm_dns_image *plain =
        hm_dns_image_changes_apply(&zone->changes, zone->plain, zone->zone);
    if (plain == zone->plain) {
        hm_dns_image_release(plain);
        return;
    }
    struct hm_dns_image *image =
        hm_dnssec_sign_zone(zone->signer, plain, zone->plain,
                            zone->plain ? zone->signed_image : find_before(served, zone));
    hm_dns_image_release(zone->plain);
    hm_dns_image_release(zone->signed_image);
    zone->plain = plain;
    zone->signed_image = image;
    hm_dns_zone_set_signed(zone->zone, hm_dns_image_hold(image));
}

void hm_dnssec_zones_sign(struct hm_dnssec_zones *served)
{
    for (size_t i = 0; i < served->count; i++) {
        sign_zone(served, &served->zones[i]);
    }
}
