/* Builds this data center's offers and parses those of other DCs. An offer lists the addresses
 * at which a GIP's service is healthy. */
#include "modules/roles/dc/gips.h"

#include <hivemind/availability.h>
#include <hivemind/dns_requests.h>
#include <hivemind/dns_zones.h>
#include <hivemind/sites.h>

#include <ctype.h>
#include <stdio.h>
#include <string.h>

#define VIP_ROLE             "vip"
#define VIP_SCOPE            VIP_ROLE HM_FLOATING_SCOPE_SUFFIX
#define MESSAGE_BYTES_MAX    (60u << 10)
#define PROBLEMS_MAX         16u /* maximum number of problems reported for one DC */
#define CHALLENGES_KEY       "remote"
#define CHALLENGES_BYTES_MAX (16u << 10) /* maximum size of the responses from all other DCs */

char *hm_dc_lowercase_name(char *text)
{
    for (char *c = text; *c; c++) {
        *c = (char)tolower((unsigned char)*c);
    }
    return text;
}

bool hm_gip_is_plain(struct hm_bytes text, const char *marks)
{
    return !HM_FIND(text.data, text.size, character,
                    !isalnum(*character) && !memchr("-_.:", *character, 4) &&
                        !memchr(marks, *character, strlen(marks)));
}

static void add_addr(struct hm_gip_addrs *addrs, struct hm_addr addr)
{
    size_t at = addrs->count;
    addr.port = 0;
    for (size_t i = 0; i < addrs->count; i++) {
        int order = memcmp(&addrs->items[i], &addr, offsetof(struct hm_addr, port));
        if (order == 0) {
            return;
        }
        if (order > 0 && at == addrs->count) {
            at = i;
        }
    }
    if (addrs->count < HM_GIP_ADDRS_MAX) {
        memmove(addrs->items + at + 1, addrs->items + at, (addrs->count - at) * sizeof addr);
        addrs->items[at] = addr;
        addrs->count++;
    }
}

struct hm_bytes hm_gip_record(const struct hm_module_ctx *ctx, const char *scope, const char *key)
{
    const struct hm_module_record *record = hm_role_record(ctx, scope, hm_bytes_of_text(key));
    return record ? record->value : (struct hm_bytes){0};
}

uint64_t hm_gip_put_record(struct hm_module_ctx *ctx, const char *scope, const char *key,
                           struct hm_bytes value)
{
    struct hm_module_change change = {hm_name_of(scope), hm_bytes_of_text(key), value.size > 0,
                                      value};
    return hm_module_write(ctx, &(struct hm_module_write){NULL, 0, &change, 1},
                           hm_module_now(ctx) + HM_GIP_WRITE_MS);
}

bool hm_gip_read(struct hm_bytes *text, struct hm_gip *out)
{
    char word[HM_ADDR_TEXT_BYTES];
    *out = (struct hm_gip){.count = 0};
    bool is_read = hm_text_name(text, &out->service);
    for (struct hm_bytes rest = *text; out->count < HM_GIP_ADDRS_MAX; out->count++) {
        struct hm_addr *addr = &out->addrs[out->count];
        if (!hm_text_copy(hm_text_word(&rest), word, sizeof word) ||
            !hm_addr_parse(word, 0, addr) || hm_addr_reach(addr) != HM_REACH_ROUTED) {
            break;
        }
        *text = rest;
    }
    return is_read;
}

bool hm_gip_next(const struct hm_module_ctx *ctx, size_t *index, char name[HM_GIP_NAME_MAX + 1],
                 struct hm_gip *gip)
{
    const struct hm_module_record *record;
    do {
        record = hm_role_next_record(ctx, HM_GIP_SCOPE, index);
    } while (record && !hm_gip_is_plain(record->key, "*"));
    struct hm_bytes value = record ? record->value : (struct hm_bytes){0};
    (void)hm_gip_read(&value, gip);
    return record && hm_text_copy(record->key, name, HM_GIP_NAME_MAX + 1);
}

/* A search for an instance in whose favor the refusing instances are omitted. */
struct replacement_search {
    const char *site; /* the virtual host that the instance must serve; NULL: any instance counts */
    bool is_found;
};

static void find_replacement(void *context, const struct hm_module_instance *instance)
{
    struct replacement_search *search = context;
    if (!search->site || hm_module_serves_vhost(instance, hm_bytes_of_text(search->site))) {
        search->is_found |= hm_module_replaces_refusing(instance);
    }
}

static void visit_instance(void *context, const struct hm_module_instance *instance)
{
    struct hm_gip_addrs *addrs = context;
    bool is_healthy = instance->served && instance->healthy && !instance->suspect;
    struct hm_name host = hm_name_lower(instance->host);
    /* A host without the vip role cannot take over the VIP from an unhealthy holder. */
    addrs->is_healthy |=
        is_healthy && (!addrs->vips_of || hm_role_has_member(addrs->vips_of, VIP_ROLE, &host));
    bool is_wanted = !addrs->is_explicit || (addrs->needs_ipv4 && instance->addr->family == 4);
    bool is_omitted = addrs->omits_refusing && hm_module_instance_refuses(instance);
    if (is_wanted && !is_omitted && (is_healthy || (addrs->has_all && instance->served))) {
        add_addr(addrs, *instance->addr);
    }
}

/* Parses the key of a VIP record by the rule of the vip role: a routed address in canonical form.
 */
static bool parse_vip_key(struct hm_bytes key, struct hm_addr *out)
{
    char text[HM_ADDR_TEXT_BYTES];
    return hm_text_copy(key, text, sizeof text) && hm_addr_parse(text, 0, out) &&
           hm_addr_reach(out) == HM_REACH_ROUTED && hm_text_is(key, HM_IP_TEXT(out));
}

/* Returns true if the record describes a VIP of `service` that a usable host holds. */
static bool is_held_for(const struct hm_module_ctx *ctx, const struct hm_module_record *record,
                        const struct hm_name *service)
{
    struct hm_floating_address vip;
    return hm_floating_address_decode(record->value, &vip) &&
           hm_name_equal(&vip.service, service) && hm_role_has_member(ctx, VIP_ROLE, &vip.holder) &&
           !hm_nginx_is_nonmember(ctx, service, &vip.holder);
}

static bool vhost_resolves_to(const struct hm_module_ctx *ctx, const char *vhost,
                              struct hm_bytes ip)
{
    struct hm_bytes zone;
    return hm_dns_find_vhost_address(hm_module_records(ctx), VIP_ROLE, ip, &zone) &&
           (!zone.size || hm_text_is_within(hm_bytes_of_text(vhost), zone));
}

/* Adds the service's VIPs that have a holder. If `vhost` is set, adds only the VIPs that this
 * virtual host resolves to. */
static void add_vips(const struct hm_module_ctx *ctx, const struct hm_name *service,
                     const char *vhost, struct hm_gip_addrs *addrs)
{
    const struct hm_module_record *record;
    struct hm_addr addr;
    for (size_t index = 0; (record = hm_role_next_record(ctx, VIP_SCOPE, &index));) {
        if (is_held_for(ctx, record, service) && parse_vip_key(record->key, &addr) &&
            (!vhost || vhost_resolves_to(ctx, vhost, record->key))) {
            add_addr(addrs, addr);
        }
    }
}

/* Excludes an nginx instance that is drained or unhealthy. */
static void visit_nginx(void *context, const struct hm_module_instance *instance)
{
    struct hm_gip_addrs *addrs = context;
    HM_FILTER(addrs->items, addrs->count, one,
              (instance->served && instance->healthy) || !hm_addr_same_ip(one, instance->addr));
}

/* Finds the local addresses of a virtual host: the nginx members or their VIPs. Returns false if
 * the cluster has no nginx, so that clients connect directly to the service. */
static bool find_nginx(const struct hm_module_ctx *ctx, const char *site,
                       struct hm_gip_addrs *addrs)
{
    const struct hm_name service = hm_name_of(HM_SITES_SERVICE);
    const struct hm_module_record *record;
    struct hm_gip_addrs vips = {.count = 0};
    struct hm_addr addr, unused;
    bool is_found = false;
    for (size_t index = 0; (record = hm_role_next_record(ctx, HM_SCOPE_CONSUMERS, &index));) {
        bool is_it = hm_consumer_has_role(record, "nginx", &addr) &&
                     !hm_consumer_has_role(record, HM_NGINX_NO_SITES, &unused);
        is_found |= is_it;
        if (is_it && !hm_addr_is_none(&addr)) {
            add_addr(addrs, addr);
        }
    }
    hm_module_instances(ctx, &service, visit_nginx, addrs);
    addrs->is_healthy = addrs->count > 0;
    add_vips(ctx, &service, site, &vips);
    bool needs_ipv4 = vips.count && vips.items[0].family == 6;
    for (size_t i = 0; needs_ipv4 && i < addrs->count && addrs->items[i].family == 4; i++) {
        add_addr(&vips, addrs->items[i]);
    }
    vips.is_healthy = addrs->is_healthy;
    if (vips.count) {
        *addrs = vips;
    }
    return is_found;
}

struct hm_gip_addrs hm_gip_local_addrs(const struct hm_module_ctx *ctx, const char *name,
                                       const struct hm_gip *gip, bool has_all)
{
    struct hm_gip_addrs addrs = {.has_all = has_all};
    struct hm_gip_addrs nginx = {.count = 0};
    struct hm_name unused;
    bool is_site = hm_module_vhost(ctx, hm_bytes_of_text(name), &unused);
    for (size_t i = 0; i < gip->count; i++) {
        add_addr(&addrs, gip->addrs[i]);
    }
    if (gip->count == 0) {
        add_vips(ctx, &gip->service, NULL, &addrs);
        addrs.vips_of = addrs.count ? ctx : NULL;
        addrs.needs_ipv4 = !is_site && addrs.count && addrs.items[0].family == 6;
    }
    addrs.is_explicit = addrs.count > 0;
    struct replacement_search search = {.site = is_site ? name : nullptr};
    hm_module_instances(ctx, &gip->service, find_replacement, &search);
    addrs.omits_refusing = search.is_found;
    hm_module_instances(ctx, &gip->service, visit_instance, &addrs);
    addrs.is_healthy &= !hm_module_is_site_unhealthy(ctx, &gip->service, hm_bytes_of_text(name));
    if (addrs.is_explicit == (gip->count > 0) && is_site && find_nginx(ctx, name, &nginx)) {
        nginx.is_healthy &= addrs.is_healthy;
        addrs.is_healthy = nginx.is_healthy;
        if (!addrs.is_explicit && nginx.count > 0) {
            addrs = nginx;
        }
    }
    return addrs;
}

void hm_gips_update_members(const struct hm_module_ctx *ctx, struct hm_gips *gips)
{
    const struct hm_module_member *member;
    gips->members_count = 0;
    for (size_t cursor = 0; (member = hm_module_next_member(ctx, &cursor));) {
        HM_APPEND(gips->members, gips->members_count) = member->addr;
    }
    HM_SORT(gips->members, gips->members_count, hm_addr_compare_ip);
}

static bool is_loopback_or_link_local(const struct hm_addr *addr)
{
    const uint8_t *ip = addr->ip;
    if (addr->family == 4) {
        return ip[0] == 127 || (ip[0] == 169 && ip[1] == 254);
    }
    return ip[0] == 0 || (ip[0] == 0xfe && (ip[1] & 0xc0) == 0x80);
}

/* Returns true if the address can refer to another DC. Two DCs may use the same private network. */
static bool may_belong_to_other_dc(const struct hm_module_ctx *ctx, const struct hm_gips *gips,
                                   const struct hm_addr *addr)
{
    size_t index =
        HM_SEARCH(gips->members_count, at, hm_addr_compare_ip(&gips->members[at], addr) < 0);
    bool is_of_member = index < gips->members_count && hm_addr_same_ip(&gips->members[index], addr);
    return !is_loopback_or_link_local(addr) && !is_of_member &&
           !hm_gip_record(ctx, VIP_SCOPE, HM_IP_TEXT(addr)).size;
}

/* ---- zones ---- */

const char *hm_gip_zone(const struct hm_module_ctx *ctx, const char *name, char *within)
{
    const char *zone = name;
    within[0] = '\0';
    while (hm_gip_record(ctx, HM_SCOPE_ZONES, zone).size == 0) {
        zone = strchr(zone, '.');
        if (!zone++) {
            return NULL;
        }
    }
    snprintf(within, HM_GIP_NAME_MAX + 1, "%.*s", zone == name ? 1 : (int)(zone - name - 1),
             zone == name ? "@" : name);
    return zone;
}

bool hm_gip_check_zone(const struct hm_module_ctx *ctx, const char *name, struct hm_buf *why)
{
    char within[HM_GIP_NAME_MAX + 1];
    const char *zone = hm_gip_zone(ctx, name, within);
    if (!zone || !hm_gip_is_plain(hm_bytes_of_text(name), "*")) {
        hm_buf_printf(why, "%s is not a valid host name in any zone of this cluster", name);
    } else if (hm_dns_zone_has_dnssec(ctx, zone)) {
        hm_buf_printf(why,
                      "zone %s is signed with DNSSEC: resolvers would reject answers from other "
                      "data centers as forged",
                      zone);
    }
    return why->size == 0;
}

/* ---- building offers ---- */

/* Accounts for an encoded item. Returns false if the items would exceed `bytes_max`. */
static bool reserve_space(struct hm_offer_builder *builder, const struct hm_buf *item,
                          size_t bytes_max)
{
    bool fits = builder->bytes + item->size <= bytes_max;
    builder->bytes += fits ? item->size : 0;
    return fits;
}

static bool is_plain_challenge(const struct hm_acme_challenge *challenge)
{
    return hm_gip_is_plain(challenge->name, "") && hm_gip_is_plain(challenge->response, "");
}

static void add_challenge(struct hm_offer_builder *builder,
                          const struct hm_acme_challenge *challenge)
{
    struct hm_dc_offers *offers = &builder->offers;
    HM_LOCAL(hm_buf, item);
    hm_acme_challenge_encode(challenge, &item);
    if (offers->challenges_count < HM_CHALLENGES_MAX && is_plain_challenge(challenge) &&
        reserve_space(builder, &item, HM_GIP_OFFER_MAX)) {
        offers->challenges[offers->challenges_count++] = *challenge;
    }
}

void hm_offer_builder_begin(struct hm_offer_builder *builder, const struct hm_module_ctx *ctx,
                            const struct hm_name *self)
{
    struct hm_dc_offers *offers = &builder->offers;
    *builder = (struct hm_offer_builder){.offers.from = *self};
    offers->challenges =
        hm_arena_alloc(&builder->arena, HM_CHALLENGES_MAX, sizeof *offers->challenges);
    offers->gips = hm_arena_alloc(&builder->arena, HM_DC_GIPS_MAX, sizeof *offers->gips);
    offers->zones = hm_arena_alloc(&builder->arena, HM_DC_GIPS_MAX, sizeof *offers->zones);

    const struct hm_module_record *record;
    /* Ignore challenges from before an nginx node was revoked, because it may have written them. */
    const struct hm_module_record *exposure = hm_role_record(
        ctx, HM_SCOPE_PERMITS, hm_bytes_of_text(HM_EXPOSED_SECRETS_PREFIX HM_NGINX_ROLE));
    for (size_t index = 0;
         (record = hm_role_next_record(ctx, HM_DC_LOCAL_CHALLENGES_SCOPE, &index));) {
        HM_LOCAL(hm_arena, arena);
        struct hm_acme_challenges challenges;
        bool is_exposed = exposure && record->index < exposure->index;
        if (is_exposed || !hm_acme_challenges_decode(record->value, &arena, &challenges)) {
            continue;
        }
        HM_EACH(challenges.items, challenges.items_count, challenge) {
            add_challenge(builder, challenge);
        }
    }
}

bool hm_offer_builder_add_gip(struct hm_offer_builder *builder, const char *name,
                              const struct hm_gip_addrs *addrs)
{
    struct hm_dc_offers *offers = &builder->offers;
    struct hm_dc_gip_offer offer = {
        .name = hm_arena_copy(&builder->arena, hm_bytes_of_text(name)),
        .is_healthy = addrs->is_healthy,
        .addrs = hm_arena_alloc(&builder->arena, addrs->count, sizeof *offer.addrs)};
    HM_EACH(addrs->items, addrs->count, addr) {
        offer.addrs[offer.addrs_count++] = *addr;
    }
    HM_LOCAL(hm_buf, item);
    hm_dc_gip_offer_encode(&offer, &item);
    if (offers->gips_count == HM_DC_GIPS_MAX || !reserve_space(builder, &item, HM_GIP_OFFERS_MAX)) {
        return false;
    }
    offers->gips[offers->gips_count++] = offer;
    return true;
}

static const struct hm_dc_zone_offer *find_zone(const struct hm_dc_offers *offers,
                                                struct hm_bytes name)
{
    return HM_FIND(offers->zones, offers->zones_count, zone, hm_bytes_equal(zone->name, name));
}

void hm_offer_builder_add_zone(struct hm_offer_builder *builder, const struct hm_module_ctx *ctx,
                               const struct hm_gips *gips, const char *name)
{
    struct hm_dc_offers *offers = &builder->offers;
    char within[HM_GIP_NAME_MAX + 1];
    const char *zone = hm_gip_zone(ctx, name, within);
    struct hm_zone_settings settings;
    if (!zone || offers->zones_count == HM_DC_GIPS_MAX ||
        find_zone(offers, hm_bytes_of_text(zone))) {
        return;
    }
    if (!hm_zone_settings_read(hm_gip_record(ctx, HM_SCOPE_ZONES, zone), &builder->arena,
                               &settings)) {
        return;
    }
    struct hm_dc_zone_offer offer = {
        .name = hm_arena_copy(&builder->arena, hm_bytes_of_text(zone)),
        .nameservers =
            hm_arena_alloc(&builder->arena, settings.nameservers_count, sizeof *offer.nameservers)};
    bool has_remote_server = false;
    HM_EACH(settings.nameservers, settings.nameservers_count, server) {
        offer.nameservers[offer.nameservers_count++] = server->name;
        HM_EACH(server->addresses, server->addresses_count, addr) {
            has_remote_server |= may_belong_to_other_dc(ctx, gips, addr);
        }
    }
    if (!has_remote_server) {
        offer.nameservers_count = 0;
    }
    HM_LOCAL(hm_buf, item);
    hm_dc_zone_offer_encode(&offer, &item);
    if (reserve_space(builder, &item, HM_GIP_OFFERS_MAX)) {
        offers->zones[offers->zones_count++] = offer;
    }
}

void hm_offer_builder_fini(struct hm_offer_builder *builder)
{
    hm_arena_fini(&builder->arena);
}

/* ---- reading offers ---- */

static bool is_valid_gip(const struct hm_dc_gip_offer *gip)
{
    return gip->name.size <= HM_GIP_NAME_MAX && hm_gip_is_plain(gip->name, "*") &&
           !HM_FIND(gip->addrs, gip->addrs_count, addr, hm_addr_is_none(addr));
}

static bool has_valid_items(const struct hm_dc_offers *offers)
{
    return !HM_FIND(offers->challenges, offers->challenges_count, one, !is_plain_challenge(one)) &&
           !HM_FIND(offers->gips, offers->gips_count, gip, !is_valid_gip(gip)) &&
           !HM_FIND(offers->zones, offers->zones_count, zone, !hm_gip_is_plain(zone->name, "*"));
}

/* Decodes an untrusted dc_offers message. Returns empty offers, from no DC, if it is invalid. */
static struct hm_dc_offers decode_offers(struct hm_bytes message, struct hm_arena *arena)
{
    struct hm_dc_offers offers;
    bool is_valid = message.size <= MESSAGE_BYTES_MAX &&
                    hm_dc_offers_decode(message, arena, &offers) && has_valid_items(&offers);
    return is_valid ? offers : (struct hm_dc_offers){0};
}

static struct hm_bytes stored_offers(const struct hm_module_ctx *ctx, const struct hm_name *site)
{
    char key[HM_NAME_MAX + 8];
    snprintf(key, sizeof key, HM_GIP_OFFERS "%s", site->text);
    return hm_gip_record(ctx, HM_DC_SCOPE, key);
}

static int compare_gips(const void *left, const void *right)
{
    const struct hm_dc_gip_offer *a = left;
    const struct hm_dc_gip_offer *b = right;
    return hm_bytes_compare(a->name, b->name);
}

void hm_gip_read_offers(const struct hm_module_ctx *ctx, struct hm_arena *arena,
                        struct hm_gip_site *site)
{
    site->offers = decode_offers(stored_offers(ctx, site->name), arena);
    HM_SORT(site->offers.gips, site->offers.gips_count, compare_gips);
}

struct hm_gip_addrs hm_gip_offered_addrs(const struct hm_module_ctx *ctx,
                                         const struct hm_gips *gips, const struct hm_gip_site *site,
                                         bool is_healthy, const char *name)
{
    const struct hm_dc_offers *offers = &site->offers;
    struct hm_gip_addrs addrs = {.count = 0};
    struct hm_bytes wanted = hm_bytes_of_text(name);
    size_t index =
        HM_SEARCH(offers->gips_count, i, hm_bytes_compare(offers->gips[i].name, wanted) < 0);
    const struct hm_dc_gip_offer *gip = index < offers->gips_count ? &offers->gips[index] : NULL;
    if (!gip || !hm_bytes_equal(gip->name, wanted) || gip->is_healthy != is_healthy) {
        return addrs;
    }
    HM_EACH(gip->addrs, gip->addrs_count, addr) {
        if (may_belong_to_other_dc(ctx, gips, addr)) {
            add_addr(&addrs, *addr);
        }
    }
    return addrs;
}

/* ---- ACME challenges of other DCs ---- */

void hm_gip_publish_challenges(struct hm_module_ctx *ctx, const struct hm_gip_site *sites,
                               size_t count)
{
    struct hm_acme_challenge items[HM_CHALLENGES_MAX];
    struct hm_acme_challenges challenges = {items, 0};
    size_t bytes = 0;
    HM_EACH(sites, count, site) {
        HM_EACH(site->offers.challenges, site->offers.challenges_count, challenge) {
            size_t size = challenge->name.size + challenge->response.size;
            bool fits =
                challenges.items_count < HM_CHALLENGES_MAX && bytes + size <= CHALLENGES_BYTES_MAX;
            if (fits && hm_role_record(ctx, HM_GIP_SCOPE, challenge->name)) {
                bytes += size;
                items[challenges.items_count++] = *challenge;
            }
        }
    }
    HM_LOCAL(hm_buf, value);
    if (challenges.items_count) {
        hm_acme_challenges_encode(&challenges, &value);
    }
    if (!hm_bytes_equal(hm_buf_view(&value),
                        hm_gip_record(ctx, HM_DC_CHALLENGES_SCOPE, CHALLENGES_KEY))) {
        (void)hm_gip_put_record(ctx, HM_DC_CHALLENGES_SCOPE, CHALLENGES_KEY, hm_buf_view(&value));
    }
}

static bool has_challenge(const struct hm_dc_offers *offers, const struct hm_acme_challenge *wanted)
{
    return HM_FIND(offers->challenges, offers->challenges_count, one,
                   hm_bytes_equal(one->name, wanted->name) &&
                       hm_bytes_equal(one->response, wanted->response));
}

static bool is_dns_challenge(const struct hm_acme_challenge *challenge)
{
    return challenge->response.size &&
           !memchr(challenge->response.data, '.', challenge->response.size);
}

/* Adds or removes (`action`) the DNS records for the dns-01 challenges that are in `offers` but not
 * in `others`, in the zones in which this DC has GIPs. */
static void sync_dns_challenges(struct hm_module_ctx *ctx, const char *action,
                                const struct hm_dc_offers *offers,
                                const struct hm_dc_offers *others)
{
    const struct hm_dc *dc = hm_module_state(ctx);
    HM_LOCAL(hm_arena, arena);
    struct hm_dc_offers own = decode_offers(hm_buf_view(&dc->gips.offers), &arena);
    HM_EACH(offers->challenges, offers->challenges_count, challenge) {
        char name[HM_GIP_NAME_MAX + 1], within[HM_GIP_NAME_MAX + 1];
        if (!is_dns_challenge(challenge) || has_challenge(others, challenge) ||
            !hm_text_copy(challenge->name, name, sizeof name)) {
            continue;
        }
        /* Same lookup as DNS. */
        const char *zone = hm_gip_zone(ctx, hm_dc_lowercase_name(name), within);
        if (zone && find_zone(&own, hm_bytes_of_text(zone))) {
            HM_LOCAL(hm_buf, body);
            uint64_t number;
            hm_buf_printf(&body, "%s %s %.*s", action, name, HM_TEXT(challenge->response));
            struct hm_outgoing_request request = {
                .role = "dns", .number = HM_DNS_REQUEST_CHALLENGE, .body = hm_buf_view(&body)};
            (void)!hm_module_request(ctx, &request, &number); /* on failure, ACME retries */
        }
    }
}

uint64_t hm_gips_store_offers(struct hm_module_ctx *ctx, const struct hm_dc_list *list,
                              struct hm_bytes message)
{
    char key[HM_NAME_MAX + 8];
    HM_LOCAL(hm_arena, arena);
    struct hm_dc_offers offers = decode_offers(message, &arena);
    if (hm_dc_index_of(list, &offers.from) == list->sites_count) {
        return 0;
    }
    struct hm_bytes stored = stored_offers(ctx, &offers.from);
    /* Forged lists could introduce names faster than old offers are deleted. */
    bool has_room =
        stored.size || !hm_role_next_record(ctx, HM_DC_SCOPE, &(size_t){HM_DC_PEERS_MAX});
    if (!has_room || hm_bytes_equal(stored, message)) {
        return 0;
    }
    struct hm_dc_offers previous = decode_offers(stored, &arena);
    sync_dns_challenges(ctx, "add", &offers, &previous);
    sync_dns_challenges(ctx, "remove", &previous, &offers);
    snprintf(key, sizeof key, HM_GIP_OFFERS "%s", offers.from.text);
    return hm_gip_put_record(ctx, HM_DC_SCOPE, key, message);
}

/* ---- reports ---- */

size_t hm_gips_count(const struct hm_module_ctx *ctx, const struct hm_gips *gips,
                     const struct hm_name *site)
{
    HM_LOCAL(hm_arena, arena);
    struct hm_dc_offers offers =
        decode_offers(site ? stored_offers(ctx, site) : hm_buf_view(&gips->offers), &arena);
    return HM_SUM(offers.gips, offers.gips_count, gip, gip->is_healthy);
}

/* Returns true if both DCs have the same name servers, and these are in several DCs. */
static bool have_shared_servers(const struct hm_dc_zone_offer *own,
                                const struct hm_dc_zone_offer *theirs)
{
    bool are_shared =
        own->nameservers_count > 0 && own->nameservers_count == theirs->nameservers_count;
    for (uint32_t i = 0; are_shared && i < own->nameservers_count; i++) {
        are_shared = hm_bytes_equal(own->nameservers[i], theirs->nameservers[i]);
    }
    return are_shared;
}

void hm_gips_status(struct hm_module_ctx *ctx, const struct hm_gips *gips,
                    const struct hm_name *site)
{
    char key[HM_GIP_NAME_MAX + 16];
    HM_LOCAL(hm_arena, arena);
    struct hm_dc_offers own = decode_offers(hm_buf_view(&gips->offers), &arena);
    struct hm_dc_offers theirs = decode_offers(stored_offers(ctx, site), &arena);
    size_t reported = 0;
    HM_EACH(own.zones, own.zones_count, zone) {
        const struct hm_dc_zone_offer *their_zone = find_zone(&theirs, zone->name);
        if (their_zone && !have_shared_servers(zone, their_zone) && reported++ < PROBLEMS_MAX) {
            snprintf(key, sizeof key, "failing zone %.*s", HM_TEXT(zone->name));
            hm_module_status_field(
                ctx, key,
                "the zone's name servers differ between this data center and %s, or are "
                "all in one data center; # in every data center, set `nameservers` to "
                "the same list, with servers from several data centers",
                site->text);
        }
    }
    HM_EACH(theirs.gips, theirs.gips_count, gip) {
        char name[HM_GIP_NAME_MAX + 1];
        (void)hm_text_copy(gip->name, name, sizeof name);
        HM_EACH(gip->addrs, gip->addrs_count, addr) {
            if (!may_belong_to_other_dc(ctx, gips, addr) && reported++ < PROBLEMS_MAX) {
                snprintf(key, sizeof key, "failing gip %s", name);
                hm_module_status_field(
                    ctx, key,
                    "data center %s offers the address %s, which is ignored because a local "
                    "node has the same address; hivemind dc gip add %s --service NAME "
                    "--address ADDRESS  # in that data center",
                    site->text, HM_IP_TEXT(addr), name);
            }
        }
    }
}
