/* GIP failover. A GIP resolves to this data center's addresses while its service is healthy
 * here, and to another data center's addresses otherwise. */
#include "core/base/hash.h"
#include "core/base/words.h"
#include "core/roles/records.h"
#include "dns_processor/wire/messages.h"
#include "modules/dc/gips.h"

#include <stdio.h>
#include <string.h>

#define SILENT_MS       3000u  /* time without a response until a DC is unreachable */
#define DC_BACK_MS      10000u /* time that a DC must respond before failback */
#define SERVICE_BACK_MS 10000u /* time that a service must be healthy before failback */
#define OFFER_MS        10000u /* interval for resending unchanged offers */
#define TTL_S           5u
/* Limit on writes for the `near` filter per pass. Writing all records (GIPs times DCs) at once
 * would stall the node until it considered the other DCs unreachable and deleted the records
 * again. */
#define NEAR_WRITES_MAX 512u

hm_ms hm_dc_silent_ms(const struct hm_module_ctx *ctx, const struct hm_dc_seen *site)
{
    hm_ms silent = hm_module_now(ctx) - hm_max(site->answered, site->since);
    return site->since && silent >= SILENT_MS ? silent : 0;
}

bool hm_gips_are_drained(const struct hm_module_ctx *ctx)
{
    return hm_gip_record(ctx, HM_DC_SCOPE, HM_DC_DRAINED).size > 0;
}

/* Records a GIP's health. Returns a pointer to the time since which it has been healthy; 0 means
 * long enough. */
static hm_ms *note_health(struct hm_gips *gips, const char *name, bool is_healthy, hm_ms now)
{
    uint64_t hash = hm_hash(1, hm_bytes_of_text(name));
    size_t i = 0;
    while (i < HM_DC_GIPS_MAX - 1 && gips->health[i].name && gips->health[i].name != hash) {
        i++;
    }
    bool was_healthy = gips->health[i].name != hash || gips->health[i].since != HM_NEVER;
    hm_ms since = gips->health[i].name == hash ? gips->health[i].since : 0;
    gips->health[i].name = hash;
    gips->health[i].since = !is_healthy ? HM_NEVER : was_healthy ? since : now;
    return &gips->health[i].since;
}

/* Writes the zone records that make `name` resolve to `addrs`. An empty list removes them.
 * Returns the write's number, or 0 if no write is needed. */
static uint64_t answer_with(struct hm_module_ctx *ctx, const char *gip, const char *name,
                            const struct hm_name *service, const struct hm_gip_addrs *addrs)
{
    char within[HM_GIP_NAME_MAX + 1];
    char key[2 * HM_GIP_NAME_MAX + 8];
    const char *zone = hm_gip_zone(ctx, name, within);
    HM_LOCAL(hm_buf, value);
    if (addrs->count) {
        struct hm_dns_addresses answer = {TTL_S, *service, (uint32_t)addrs->count};
        memcpy(answer.items, addrs->items, addrs->count * sizeof *addrs->items);
        hm_dns_addresses_encode(&answer, &value);
    }
    snprintf(key, sizeof key, "%s %s", zone ? zone : "", within);
    const struct hm_module_record *record =
        hm_role_record(ctx, HM_GIP_SCOPE, hm_bytes_of_text(gip));
    struct hm_module_condition same = {hm_name_of(HM_GIP_SCOPE), hm_bytes_of_text(gip),
                                       record ? record->index : 0};
    struct hm_module_change change = {hm_name_of(HM_DC_DNS_SCOPE), hm_bytes_of_text(key),
                                      value.size > 0, hm_buf_view(&value)};
    if (!zone || hm_bytes_equal(hm_gip_record(ctx, HM_DC_DNS_SCOPE, key), change.value)) {
        return 0;
    }
    return hm_module_write(ctx, &(struct hm_module_write){&same, 1, &change, 1},
                           hm_module_now(ctx) + HM_GIP_WRITE_MS);
}

/* Writes each remote DC's offer for a GIP, for the DNS filter `near`. The offer of DC sto for
 * shop.example is stored as _sto.shop.example. Removes the records of DCs that are unreachable
 * or not in `sites`. Returns false if all records are up to date. `writes` counts this pass's
 * writes, up to NEAR_WRITES_MAX. */
static bool answer_nearer(struct hm_module_ctx *ctx, const struct hm_gips *gips, const char *name,
                          const struct hm_gip_site *sites, size_t count, size_t *writes)
{
    char key[HM_GIP_NAME_MAX + 1];
    char near[HM_GIP_NAME_MAX + HM_NAME_MAX + 3];
    size_t before = *writes;
    const struct hm_module_record *record;
    for (size_t place = 0;
         *writes < NEAR_WRITES_MAX && (record = hm_role_next_record(ctx, HM_DC_SCOPE, &place));) {
        struct hm_gip_addrs offered = {.count = 0};
        const char *site = key + strlen(HM_GIP_OFFERS);
        (void)hm_text_copy(record->key, key, sizeof key);
        if (strncmp(key, HM_GIP_OFFERS, strlen(HM_GIP_OFFERS)) != 0) {
            continue;
        }
        for (size_t i = 0; i < count; i++) {
            if (hm_name_is(sites[i].name, site) && !sites[i].is_silent) {
                offered = hm_gip_offered_addrs(ctx, gips, &sites[i], "=", name);
            }
        }
        snprintf(near, sizeof near, "_%.63s.%s", site, name);
        *writes += answer_with(ctx, name, hm_dc_lower(near), &(struct hm_name){0}, &offered) != 0;
    }
    return *writes > before || *writes == NEAR_WRITES_MAX;
}

/* Deletes the offers of DCs that are not in `sites`. answer_nearer() needs the offers to find
 * its records, so call this only after it has deleted them. Also deletes unknown records if they
 * leave no capacity for offers. */
static void forget_offers(struct hm_module_ctx *ctx, const struct hm_gip_site *sites, size_t count)
{
    char key[HM_GIP_NAME_MAX + 1];
    const struct hm_module_record *record;
    bool is_full = hm_role_next_record(ctx, HM_DC_SCOPE, &(size_t){HM_DC_SEEN_MAX});
    for (size_t place = 0;
         place <= HM_DC_SEEN_MAX && (record = hm_role_next_record(ctx, HM_DC_SCOPE, &place));) {
        bool is_offer = hm_bytes_begin(record->key, hm_bytes_of_text(HM_GIP_OFFERS)) &&
                        hm_text_copy(record->key, key, sizeof key);
        if (is_offer
                ? !HM_FIND(sites, count, site, hm_name_is(site->name, key + strlen(HM_GIP_OFFERS)))
                : is_full && !hm_text_is(record->key, "state") &&
                      !hm_text_is(record->key, HM_DC_DRAINED)) {
            (void)hm_role_write(ctx, HM_DC_SCOPE, record->key, record->index, (struct hm_bytes){0},
                                HM_GIP_WRITE_MS);
        }
    }
}

/* Returns true if the records with this key resolve to an address, unlike MX or TXT records. */
static bool has_address(const struct hm_module_ctx *ctx, const char *key)
{
    HM_LOCAL(hm_arena, arena);
    struct hm_dns_stored_sets stored;
    return hm_dns_stored_sets_read(hm_gip_record(ctx, "dns.zone_records", key), &arena, &stored) &&
           HM_FIND(stored.sets, stored.sets_count, set,
                   set->type == 1 || set->type == 28 || set->type == 5); /* A, AAAA, CNAME */
}

/* Returns true if the name resolves even without a GIP: as the service's name, as a virtual
 * host, or through static records. */
static bool has_answer(const struct hm_module_ctx *ctx, const char *name,
                       const struct hm_name *service)
{
    char within[HM_GIP_NAME_MAX + 1];
    char key[2 * HM_GIP_NAME_MAX + 2];
    char configured[sizeof key + 8];
    struct hm_name unused;
    const char *zone = hm_gip_zone(ctx, name, within);
    snprintf(key, sizeof key, "%s %s", zone ? zone : "", within);
    snprintf(configured, sizeof configured, "%s file", key);
    return strcasecmp(service->text, within) == 0 ||
           hm_module_vhost(ctx, hm_bytes_of_text(name), &unused) || has_address(ctx, key) ||
           has_address(ctx, configured);
}

/* Returns true if the zone's `none_healthy` setting keeps the addresses of unhealthy services. */
static bool keeps_unhealthy(const struct hm_module_ctx *ctx, const char *name)
{
    char within[HM_GIP_NAME_MAX + 1];
    const char *zone = hm_gip_zone(ctx, name, within);
    struct hm_zone_settings settings;
    HM_LOCAL(hm_arena, arena);
    return zone &&
           hm_zone_settings_read(hm_gip_record(ctx, HM_SCOPE_ZONES, zone), &arena, &settings) &&
           !settings.none_healthy_nodata;
}

/* Returns true if this node decides the DNS answers. Only the dc node with the lowest id does,
 * because nodes may disagree on which DCs are reachable. */
static bool decides_here(const struct hm_module_ctx *ctx)
{
    struct hm_id self = hm_module_node_id(ctx);
    const struct hm_module_member *member;
    for (size_t cursor = 0; (member = hm_module_next_member(ctx, &cursor));) {
        if (hm_module_member_has_role(member, "dc") &&
            memcmp(member->id.bytes, self.bytes, sizeof self.bytes) < 0) {
            return false;
        }
    }
    return true;
}

/* Points each GIP to the first DC that offers addresses: this DC, then `sites` in order. Returns
 * true if this DC's offers have changed. If `acts` is false, only recomputes the offers. */
static bool choose_sites(struct hm_module_ctx *ctx, struct hm_gips *gips,
                         const struct hm_name *self, const struct hm_gip_site *sites, size_t count,
                         bool acts)
{
    char name[HM_GIP_NAME_MAX + 1];
    struct hm_gip gip;
    struct hm_buf offers = {0};
    bool is_drained = hm_gips_are_drained(ctx);
    hm_ms now = hm_module_now(ctx);
    hm_buf_printf(&offers, "%s ", self->text);
    hm_gip_offer_proofs(ctx, &offers);
    gips->is_full = false;
    size_t near_writes = 0;
    bool is_written = acts; /* all records are up to date */
    for (size_t place = 0; hm_gip_next(ctx, &place, name, &gip);) {
        struct hm_gip_addrs own = hm_gip_own_addrs(ctx, name, &gip, false);
        struct hm_gip_addrs other = {.count = 0};
        HM_LOCAL(hm_buf, why);
        bool is_ended = hm_name_is(&gip.service, HM_GIP_ENDED);
        bool is_answered = !is_ended && hm_gip_check_zone(ctx, name, &why);
        hm_ms *since = note_health(gips, name, own.is_healthy, now);
        bool is_steady = own.is_healthy && (*since == 0 || now >= *since + SERVICE_BACK_MS);
        bool is_own = !is_ended && is_steady && !is_drained;
        size_t all = is_answered ? count : 0;
        for (size_t i = 0; i < 2 * all && !is_own && other.count == 0;
             i++) { /* unreachable DCs last */
            if (sites[i % all].is_silent == (i >= all)) {
                other = hm_gip_offered_addrs(ctx, gips, &sites[i % all], "=", name);
            }
        }
        bool keeps = !own.is_healthy && other.count == 0 && keeps_unhealthy(ctx, name);
        if (keeps) {
            own = hm_gip_own_addrs(ctx, name, &gip, true);
        }
        for (size_t i = 0; i < all && keeps && own.count + other.count == 0; i++) {
            other = hm_gip_offered_addrs(ctx, gips, &sites[i], HM_GIP_UNHEALTHY, name);
        }
        /* Skip the failback delay if no other DC offers the service. */
        *since = own.is_healthy && other.count == 0 ? 0 : *since;
        bool has_room =
            offers.size < HM_GIP_OFFERS_MAX - HM_GIP_OFFER_MAX; /* peers reject larger offers */
        if (own.count && (own.is_healthy || keeps) && !is_drained && other.count == 0 && has_room) {
            hm_gip_offer_addrs(own.is_healthy ? "=" : HM_GIP_UNHEALTHY, name, &own, &offers);
        }
        gips->is_full |= own.is_healthy && !has_room;
        if (has_room) {
            hm_gip_offer_servers(ctx, gips, name, &offers);
        }
        if (!is_answered || (!own.is_given && has_answer(ctx, name, &gip.service))) {
            own.count = 0;
        }
        bool differs = acts && answer_nearer(ctx, gips, name, sites, all, &near_writes);
        differs |= acts && answer_with(ctx, name, name, &gip.service, other.count ? &other : &own);
        is_written &= !differs;
        if (acts && is_ended && !differs) {
            (void)hm_gip_put_record(ctx, HM_GIP_SCOPE, name, (struct hm_bytes){0});
        }
    }
    if (is_written) {
        forget_offers(ctx, sites, count);
    }
    bool differs = !hm_bytes_equal(hm_buf_view(&offers), hm_buf_view(&gips->offers));
    hm_buf_fini(&gips->offers);
    gips->offers = offers;
    return differs;
}

void hm_dc_choose_answers(struct hm_module_ctx *ctx, const struct hm_dc_record *own)
{
    struct hm_dc *dc = hm_module_state(ctx);
    hm_ms now = hm_module_now(ctx);
    struct hm_gip_site sites[HM_DC_SITES_MAX];
    size_t count = 0;
    HM_LOCAL(hm_arena, arena);
    for (size_t i = 0; i < dc->near_count + own->list.sites_count; i++) {
        const struct hm_name *name =
            i < dc->near_count ? &dc->near[i] : &own->list.sites[i - dc->near_count].name;
        if (!HM_FIND(sites, count, site, hm_name_equal(site->name, name)) &&
            !hm_name_equal(name, &own->name) &&
            hm_dc_place(&own->list, name) < own->list.sites_count) {
            const struct hm_dc_seen *site = hm_dc_find_seen(dc, name);
            bool is_back = !site->back || now >= site->back + DC_BACK_MS;
            sites[count] = (struct hm_gip_site){name, !is_back || hm_dc_silent_ms(ctx, site)};
            hm_gip_read_offers(ctx, &arena, &sites[count++]);
        }
    }
    bool acts = decides_here(ctx);
    bool differs = choose_sites(ctx, &dc->gips, &own->name, sites, count, acts);
    if (acts && differs) {
        dc->offer_at = now + OFFER_MS;
        hm_dc_ask_all(ctx, own, HM_DC_OFFERS);
    } else if (acts && count && now >= dc->offer_at) {
        /* A partitioned or revoked node also considers itself the decider. Only a node with a
         * quorum resends confirmed offers, so its offers prevail. */
        dc->offer_at = now + OFFER_MS;
        dc->quorum_write =
            hm_module_write(ctx, &(struct hm_module_write){0}, now + HM_GIP_WRITE_MS);
    } else if (acts) {
        hm_dc_repeat_unconfirmed(ctx, own);
    }
}
