/* GIP failover. A GIP resolves to this data center's addresses while its service is healthy
 * here, and to another data center's addresses otherwise. */
#include "modules/roles/dc/gips.h"

#include <hivemind/dns_zones.h>

#include <arpa/nameser.h>
#include <stdio.h>
#include <string.h>

#define UNREACHABLE_MS  3000u  /* time without a response until a DC is unreachable */
#define DC_BACK_MS      10000u /* time that a DC must respond before failback */
#define SERVICE_BACK_MS 10000u /* time that a service must be healthy before failback */
#define OFFER_MS        10000u /* interval for resending unchanged offers */
#define TTL_S           5u
/* Limit on writes for the `near` filter per pass. Writing all records (GIPs times DCs) at once
 * would stall the node until it considered the other DCs unreachable and deleted the records
 * again. */
#define NEAR_WRITES_MAX 512u
#define DELETIONS_MAX   256u /* maximum number of deletions in one write */

hm_ms hm_dc_unreachable_ms(const struct hm_module_ctx *ctx, const struct hm_dc_peer *site)
{
    hm_ms unreachable = hm_module_now(ctx) - hm_max(site->replied_at, site->since);
    return site->since && unreachable >= UNREACHABLE_MS ? unreachable : 0;
}

bool hm_gips_are_drained(const struct hm_module_ctx *ctx)
{
    return hm_gip_record(ctx, HM_DC_SCOPE, HM_DC_DRAINED).size > 0;
}

/* Records a GIP's health. Returns a pointer to the time since which it has been healthy; 0 means
 * long enough. */
static hm_ms *record_health(struct hm_gips *gips, const char *name, bool is_healthy, hm_ms now)
{
    uint64_t hash = hm_hash(1, hm_bytes_of_text(name));
    size_t i = 0;
    while (i < HM_DC_GIPS_MAX - 1 && gips->health[i].name && gips->health[i].name != hash) {
        i++;
    }
    bool was_healthy = gips->health[i].name != hash || gips->health[i].since != HM_NEVER;
    hm_ms since = gips->health[i].name == hash ? gips->health[i].since : 0;
    gips->health[i].name = hash;
    if (is_healthy) {
        gips->health[i].since = was_healthy ? since : now;
    } else {
        gips->health[i].since = HM_NEVER;
    }
    return &gips->health[i].since;
}

/* Writes the zone records that make `name` resolve to `addrs`. An empty list removes them.
 * Returns the write's number, or 0 if no write is needed. */
static uint64_t publish_addresses(struct hm_module_ctx *ctx, const char *gip, const char *name,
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
static bool publish_remote_offers(struct hm_module_ctx *ctx, const struct hm_gips *gips,
                                  const char *name, const struct hm_gip_site *sites, size_t count,
                                  size_t *writes)
{
    char key[HM_GIP_NAME_MAX + 1];
    char near[HM_GIP_NAME_MAX + HM_NAME_MAX + 3];
    size_t before = *writes;
    const struct hm_module_record *record;
    for (size_t index = 0;
         *writes < NEAR_WRITES_MAX && (record = hm_role_next_record(ctx, HM_DC_SCOPE, &index));) {
        struct hm_gip_addrs offered = {.count = 0};
        const char *site = key + strlen(HM_GIP_OFFERS);
        (void)hm_text_copy(record->key, key, sizeof key);
        if (strncmp(key, HM_GIP_OFFERS, strlen(HM_GIP_OFFERS)) != 0) {
            continue;
        }
        for (size_t i = 0; i < count; i++) {
            if (hm_name_is(sites[i].name, site) && !sites[i].is_unreachable) {
                offered = hm_gip_offered_addrs(ctx, gips, &sites[i], true, name);
            }
        }
        snprintf(near, sizeof near, "_%.63s.%s", site, name);
        *writes += publish_addresses(ctx, name, hm_dc_lowercase_name(near), &(struct hm_name){0},
                                     &offered) != 0;
    }
    return *writes > before || *writes == NEAR_WRITES_MAX;
}

/* Deletes the offers of DCs that are not in `sites`. publish_remote_offers() needs the offers to
 * find its records, so call this only after it has deleted them. Also deletes unknown records if
 * they leave no capacity for offers. */
static void delete_stale_offers(struct hm_module_ctx *ctx, const struct hm_gip_site *sites,
                                size_t count)
{
    char key[HM_GIP_NAME_MAX + 1];
    const struct hm_module_record *record;
    bool is_full = hm_role_next_record(ctx, HM_DC_SCOPE, &(size_t){HM_DC_PEERS_MAX});
    for (size_t index = 0;
         index <= HM_DC_PEERS_MAX && (record = hm_role_next_record(ctx, HM_DC_SCOPE, &index));) {
        bool is_offer = hm_bytes_has_prefix(record->key, hm_bytes_of_text(HM_GIP_OFFERS)) &&
                        hm_text_copy(record->key, key, sizeof key);
        if (is_offer
                ? !HM_FIND(sites, count, site, hm_name_is(site->name, key + strlen(HM_GIP_OFFERS)))
                : is_full && !hm_text_is(record->key, HM_DC_STATE_KEY) &&
                      !hm_text_is(record->key, HM_DC_DRAINED)) {
            (void)hm_role_write(ctx, HM_DC_SCOPE, record->key, record->index, (struct hm_bytes){0},
                                HM_GIP_WRITE_MS);
        }
    }
}

/* Deletes the DNS records of the first zone that no longer exists. Otherwise they would be served
 * again if the zone were re-created. */
static void delete_records_of_removed_zone(struct hm_module_ctx *ctx)
{
    const struct hm_records *records = hm_module_records(ctx);
    struct hm_name scope = hm_name_of(HM_DC_DNS_SCOPE);
    struct hm_module_change changes[DELETIONS_MAX];
    struct hm_module_write write = {.changes = changes};
    size_t index = hm_module_records_after(records, &scope, (struct hm_bytes){0});
    const struct hm_module_record *record;
    while (write.changes_count == 0 && (record = hm_module_record_at(records, &scope, index))) {
        HM_LOCAL(hm_buf, limit);
        struct hm_bytes rest = record->key;
        struct hm_bytes zone = hm_text_word(&rest);
        hm_buf_printf(&limit, "%.*s!", HM_TEXT(zone)); /* sorts after all keys "ZONE NAME" */
        size_t end =
            hm_max(hm_module_records_after(records, &scope, hm_buf_view(&limit)), index + 1);
        bool is_removed = !hm_role_record(ctx, HM_SCOPE_ZONES, zone);
        for (; is_removed && index < end && write.changes_count < DELETIONS_MAX; index++) {
            changes[write.changes_count++] =
                (struct hm_module_change){scope, hm_module_record_at(records, &scope, index)->key};
        }
        index = end;
    }
    if (write.changes_count) {
        (void)hm_module_write(ctx, &write, hm_module_now(ctx) + HM_GIP_WRITE_MS);
    }
}

/* Returns true if the name resolves even without a GIP: as the service's name, as a virtual
 * host, or through static records. */
static bool resolves_without_gip(const struct hm_module_ctx *ctx, const char *name,
                                 const struct hm_name *service)
{
    static const uint16_t address_types[] = {ns_t_a, ns_t_aaaa, ns_t_cname};
    char within[HM_GIP_NAME_MAX + 1];
    struct hm_name unused;
    const char *zone = hm_gip_zone(ctx, name, within);
    if (strcasecmp(service->text, within) == 0 ||
        hm_module_vhost(ctx, hm_bytes_of_text(name), &unused)) {
        return true;
    }
    return zone && HM_FIND(address_types, HM_COUNT(address_types), type,
                           hm_dns_zone_has_static_record(ctx, zone, within, *type));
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
static bool is_deciding_node(const struct hm_module_ctx *ctx)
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

/* The state of one pass over all GIPs. */
struct pass {
    struct hm_module_ctx *ctx;
    struct hm_gips *gips;
    const struct hm_gip_site *sites; /* the other DCs, in order of preference */
    size_t sites_count;
    bool is_drained;
    struct hm_offer_builder builder; /* this DC's new offers */
    size_t near_writes;
};

/* The addresses that are available for one GIP. */
struct choice {
    struct hm_gip_addrs own;
    struct hm_gip_addrs other; /* addresses in another DC; not empty if the GIP fails over */
    bool is_removed;           /* the GIP is being deleted */
    bool is_served;            /* the GIP exists and its zone supports GIPs */
    bool is_last_resort;       /* no DC has a healthy instance, and unhealthy addresses are used */
};

/* Returns the first offer of healthy addresses. Unreachable DCs come last. */
static struct hm_gip_addrs first_healthy_offer(const struct pass *pass, const char *name)
{
    struct hm_gip_addrs addrs = {.count = 0};
    size_t count = pass->sites_count;
    for (size_t i = 0; i < 2 * count && addrs.count == 0; i++) {
        const struct hm_gip_site *site = &pass->sites[i % count];
        if (site->is_unreachable == (i >= count)) {
            addrs = hm_gip_offered_addrs(pass->ctx, pass->gips, site, true, name);
        }
    }
    return addrs;
}

static struct hm_gip_addrs first_unhealthy_offer(const struct pass *pass, const char *name)
{
    struct hm_gip_addrs addrs = {.count = 0};
    for (size_t i = 0; i < pass->sites_count && addrs.count == 0; i++) {
        addrs = hm_gip_offered_addrs(pass->ctx, pass->gips, &pass->sites[i], false, name);
    }
    return addrs;
}

/* Selects the addresses of a GIP, and updates its failback timer. */
static struct choice choose_addresses(const struct pass *pass, const char *name,
                                      const struct hm_gip *gip)
{
    HM_LOCAL(hm_buf, why);
    hm_ms now = hm_module_now(pass->ctx);
    struct choice choice = {.own = hm_gip_local_addrs(pass->ctx, name, gip, false),
                            .is_removed = hm_name_is(&gip->service, HM_GIP_REMOVED)};
    choice.is_served = !choice.is_removed && hm_gip_check_zone(pass->ctx, name, &why);
    hm_ms *since = record_health(pass->gips, name, choice.own.is_healthy, now);
    bool is_stable = choice.own.is_healthy && (*since == 0 || now >= *since + SERVICE_BACK_MS);
    if (choice.is_served && (!is_stable || pass->is_drained)) {
        choice.other = first_healthy_offer(pass, name);
    }
    choice.is_last_resort =
        !choice.own.is_healthy && choice.other.count == 0 && keeps_unhealthy(pass->ctx, name);
    if (choice.is_last_resort) {
        choice.own = hm_gip_local_addrs(pass->ctx, name, gip, true);
    }
    if (choice.is_last_resort && choice.is_served && choice.own.count == 0) {
        choice.other = first_unhealthy_offer(pass, name);
    }
    /* Skip the failback delay if no other DC offers the service. */
    if (choice.own.is_healthy && choice.other.count == 0) {
        *since = 0;
    }
    return choice;
}

/* Adds a GIP to this DC's offers, unless the GIP fails over or this DC is drained. */
static void add_offer(struct pass *pass, const char *name, const struct choice *choice)
{
    const struct hm_gip_addrs *own = &choice->own;
    bool has_usable_addresses = own->count && (own->is_healthy || choice->is_last_resort);
    if (has_usable_addresses && !pass->is_drained && choice->other.count == 0) {
        pass->gips->is_full |= !hm_offer_builder_add_gip(&pass->builder, name, own);
    }
    hm_offer_builder_add_zone(&pass->builder, pass->ctx, pass->gips, name);
}

/* Updates the DNS records of a GIP, and deletes a removed GIP once its records are gone. Returns
 * true if all its records were already up to date. */
static bool update_records(struct pass *pass, const char *name, const struct hm_gip *gip,
                           const struct choice *choice)
{
    struct hm_module_ctx *ctx = pass->ctx;
    struct hm_gip_addrs own = choice->own;
    if (!choice->is_served ||
        (!own.is_explicit && resolves_without_gip(ctx, name, &gip->service))) {
        own.count = 0;
    }
    const struct hm_gip_addrs *addrs = choice->other.count ? &choice->other : &own;
    size_t sites_count = choice->is_served ? pass->sites_count : 0;
    bool differs =
        publish_remote_offers(ctx, pass->gips, name, pass->sites, sites_count, &pass->near_writes);
    differs |= publish_addresses(ctx, name, name, &gip->service, addrs) != 0;
    if (choice->is_removed && !differs) {
        (void)hm_gip_put_record(ctx, HM_GIP_SCOPE, name, (struct hm_bytes){0});
    }
    return !differs;
}

/* Points each GIP to the first DC that offers addresses: this DC, then `sites` in order. Returns
 * true if this DC's offers have changed. If `is_decider` is false, only recomputes the offers. */
static bool choose_sites(struct hm_module_ctx *ctx, struct hm_gips *gips,
                         const struct hm_name *self, const struct hm_gip_site *sites, size_t count,
                         bool is_decider)
{
    char name[HM_GIP_NAME_MAX + 1];
    struct hm_gip gip;
    struct pass pass = {ctx, gips, sites, count, hm_gips_are_drained(ctx)};
    bool are_records_current = is_decider;
    hm_offer_builder_begin(&pass.builder, ctx, self);
    gips->is_full = false;
    gips->services_count = 0;
    for (size_t index = 0; hm_gip_next(ctx, &index, name, &gip);) {
        HM_APPEND(gips->services, gips->services_count) = gip.service;
        struct choice choice = choose_addresses(&pass, name, &gip);
        add_offer(&pass, name, &choice);
        if (is_decider) {
            are_records_current &= update_records(&pass, name, &gip, &choice);
        }
    }
    if (are_records_current) {
        delete_stale_offers(ctx, sites, count);
    }
    struct hm_buf offers = {0};
    hm_dc_offers_encode(&pass.builder.offers, &offers);
    hm_offer_builder_fini(&pass.builder);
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
            hm_dc_index_of(&own->list, name) < own->list.sites_count) {
            const struct hm_dc_peer *site = hm_dc_find_peer(dc, name);
            bool is_back = !site->reachable_since || now >= site->reachable_since + DC_BACK_MS;
            sites[count] = (struct hm_gip_site){name, !is_back || hm_dc_unreachable_ms(ctx, site)};
            hm_gip_read_offers(ctx, &arena, &sites[count++]);
        }
    }
    bool is_decider = is_deciding_node(ctx);
    bool differs = choose_sites(ctx, &dc->gips, &own->name, sites, count, is_decider);
    if (is_decider) {
        hm_gip_publish_challenges(ctx, sites, count);
        delete_records_of_removed_zone(ctx);
    }
    if (is_decider && differs) {
        dc->offer_at = now + OFFER_MS;
        hm_dc_send_to_all(ctx, own, HM_DC_OFFERS);
    } else if (is_decider && count && now >= dc->offer_at) {
        /* A partitioned or revoked node also considers itself the decider. Only a node with a
         * quorum resends confirmed offers, so its offers prevail. */
        dc->offer_at = now + OFFER_MS;
        dc->quorum_write =
            hm_module_write(ctx, &(struct hm_module_write){0}, now + HM_GIP_WRITE_MS);
    } else if (is_decider) {
        hm_dc_repeat_unconfirmed(ctx, own);
    }
}
