/* Builds this data center's offers and parses those of other DCs. An offer lists the addresses
 * at which a GIP's service is healthy. */
#include "modules/dc/gips.h"

#include <hivemind/dns_requests.h>
#include <hivemind/dns_zones.h>
#include <hivemind/sites.h>

#include <ctype.h>
#include <stdio.h>
#include <string.h>

#define OFFER_MARKS          "=@* "
#define VIP_ROLE             "vip"
#define VIP_SCOPE            VIP_ROLE HM_FLOATING_SCOPE_SUFFIX
#define CHALLENGES_KEY       "remote"
#define CHALLENGES_BYTES_MAX (16u << 10) /* of the responses from all other DCs */

char *hm_dc_lower(char *text)
{
    for (char *c = text; *c; c++) {
        *c = (char)tolower((unsigned char)*c);
    }
    return text;
}

bool hm_gip_is_plain(struct hm_bytes text, const char *marks)
{
    return !HM_FIND(text.data, text.size, letter,
                    !isalnum(*letter) && !memchr("-_.:", *letter, 4) &&
                        !memchr(marks, *letter, strlen(marks)));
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
        at = order > 0 && at == addrs->count ? i : at;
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

static void visit_instance(void *context, const struct hm_module_instance *instance)
{
    struct hm_gip_addrs *addrs = context;
    bool is_healthy = instance->served && instance->healthy && !instance->suspect;
    struct hm_name host = hm_name_lower(instance->host);
    /* A host without the vip role cannot take over the VIP from an unhealthy holder. */
    addrs->is_healthy |=
        is_healthy && (!addrs->vips_of || hm_role_has_member(addrs->vips_of, VIP_ROLE, &host));
    bool is_wanted = !addrs->is_given || (addrs->needs_ipv4 && instance->addr->family == 4);
    if (is_wanted && (is_healthy || (addrs->has_all && instance->served))) {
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
    bool is_there = false;
    for (size_t index = 0; (record = hm_role_next_record(ctx, HM_SCOPE_CONSUMERS, &index));) {
        bool is_it = hm_consumer_has_role(record, "nginx", &addr) &&
                     !hm_consumer_has_role(record, HM_NGINX_NO_SITES, &unused);
        is_there |= is_it;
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
    *addrs = vips.count ? vips : *addrs;
    return is_there;
}

struct hm_gip_addrs hm_gip_own_addrs(const struct hm_module_ctx *ctx, const char *name,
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
    addrs.is_given = addrs.count > 0;
    hm_module_instances(ctx, &gip->service, visit_instance, &addrs);
    if (addrs.is_given == (gip->count > 0) && is_site && find_nginx(ctx, name, &nginx)) {
        nginx.is_healthy &= addrs.is_healthy;
        addrs.is_healthy = nginx.is_healthy;
        addrs = addrs.is_given || nginx.count == 0 ? addrs : nginx;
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
static bool is_elsewhere(const struct hm_module_ctx *ctx, const struct hm_gips *gips,
                         const struct hm_addr *addr)
{
    size_t index =
        HM_SEARCH(gips->members_count, at, hm_addr_compare_ip(&gips->members[at], addr) < 0);
    bool is_of_member = index < gips->members_count && hm_addr_same_ip(&gips->members[index], addr);
    return !is_loopback_or_link_local(addr) && !is_of_member &&
           !hm_gip_record(ctx, VIP_SCOPE, HM_IP_TEXT(addr)).size;
}

/* ---- offers ----
 *
 * Format: "DC NAME:PROOF .. =GIP ADDRESS .. @ZONE SERVER .. ", with a space after each word. The
 * proofs are ACME challenge responses. It is text because the other DC may run any release. */

void hm_gip_offer_addrs(const char *mark, const char *name, const struct hm_gip_addrs *addrs,
                        struct hm_buf *offers)
{
    hm_buf_printf(offers, "%s%s ", mark, name);
    for (size_t i = 0; i < addrs->count; i++) {
        hm_buf_printf(offers, "%s ", HM_IP_TEXT(&addrs->items[i]));
    }
}

static struct hm_bytes offers_of(const struct hm_module_ctx *ctx, const struct hm_name *site)
{
    char key[HM_NAME_MAX + 8];
    snprintf(key, sizeof key, HM_GIP_OFFERS "%s", site->text);
    struct hm_bytes offers = hm_gip_record(ctx, HM_DC_SCOPE, key);
    return hm_gip_is_plain(offers, OFFER_MARKS) ? offers : (struct hm_bytes){0};
}

/* Finds the words that follow "@ZONE" in the offers. Returns false if the zone is absent. */
static bool find_offer(struct hm_bytes offers, const char *what, struct hm_bytes *out)
{
    char word[HM_GIP_NAME_MAX + 8];
    size_t size = (size_t)snprintf(word, sizeof word, " %s ", what);
    const uint8_t *match = offers.size ? memmem(offers.data, offers.size, word, size) : NULL;
    *out = (struct hm_bytes){match ? match + size : NULL, 0};
    while (match && out->data + out->size < offers.data + offers.size &&
           !strchr("=*@", out->data[out->size])) {
        out->size++;
    }
    return match != NULL;
}

void hm_gip_read_offers(const struct hm_module_ctx *ctx, struct hm_arena *arena,
                        struct hm_gip_site *site)
{
    const size_t most = 2 * HM_DC_GIPS_MAX; /* one for each GIP, and one for its zone */
    struct hm_bytes rest = offers_of(ctx, site->name), word;
    site->offers = hm_arena_alloc(arena, most, sizeof *site->offers);
    site->offers_count = 0;
    site->challenges = (struct hm_bytes){rest.data, 0};
    while ((word = hm_text_word(&rest)).size) {
        if (strchr("=*@", word.data[0])) {
            if (site->offers_count == most) {
                break;
            }
            site->offers[site->offers_count++] = word;
        } else if (site->offers_count) {
            struct hm_bytes *last = &site->offers[site->offers_count - 1];
            last->size = (size_t)(word.data + word.size - last->data);
        } else {
            site->challenges.size = (size_t)(word.data + word.size - site->challenges.data);
        }
    }
    hm_bytes_sort(site->offers, site->offers_count);
}

struct hm_gip_addrs hm_gip_offered_addrs(const struct hm_module_ctx *ctx,
                                         const struct hm_gips *gips, const struct hm_gip_site *site,
                                         const char *mark, const char *name)
{
    char gip[HM_GIP_NAME_MAX + sizeof HM_GIP_UNHEALTHY + 1];
    char word[HM_ADDR_TEXT_BYTES];
    struct hm_gip_addrs addrs = {.count = 0};
    struct hm_addr addr;
    snprintf(gip, sizeof gip, "%s%s ", mark, name);
    struct hm_bytes head = hm_bytes_of_text(gip);
    size_t index = HM_SEARCH(site->offers_count, at, hm_bytes_compare(site->offers[at], head) < 0);
    if (index == site->offers_count || !hm_bytes_begin(site->offers[index], head)) {
        return addrs;
    }
    struct hm_bytes text = site->offers[index];
    (void)hm_text_word(&text);
    for (size_t i = 0; i < HM_GIP_ADDRS_MAX && text.size; i++) {
        if (hm_text_copy(hm_text_word(&text), word, sizeof word) && hm_addr_parse(word, 0, &addr) &&
            is_elsewhere(ctx, gips, &addr)) {
            add_addr(&addrs, addr);
        }
    }
    return addrs;
}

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

void hm_gip_offer_servers(const struct hm_module_ctx *ctx, const struct hm_gips *gips,
                          const char *name, struct hm_buf *offers)
{
    char word[HM_GIP_NAME_MAX + 4];
    char within[HM_GIP_NAME_MAX + 1];
    const char *zone = hm_gip_zone(ctx, name, within);
    struct hm_zone_settings settings;
    HM_LOCAL(hm_arena, arena);
    HM_LOCAL(hm_buf, servers);
    bool is_elsewhere_too = false;
    snprintf(word, sizeof word, " @%s ", zone ? zone : "");
    if (zone && !memmem(offers->data, offers->size, word, strlen(word)) &&
        hm_zone_settings_read(hm_gip_record(ctx, HM_SCOPE_ZONES, zone), &arena, &settings)) {
        HM_EACH(settings.nameservers, settings.nameservers_count, server) {
            hm_buf_printf(&servers, "%.*s ", HM_TEXT(server->name));
            for (uint32_t k = 0; k < server->addresses_count; k++) {
                is_elsewhere_too |= is_elsewhere(ctx, gips, &server->addresses[k]);
            }
        }
        hm_buf_append_text(offers, word + 1);
        hm_buf_append(offers, servers.data, is_elsewhere_too ? servers.size : 0);
    }
}

static void offer_challenge(const struct hm_acme_challenge *challenge, struct hm_buf *offers)
{
    size_t size = challenge->name.size + 1 + challenge->response.size;
    if (offers->size + size < HM_GIP_OFFER_MAX && hm_gip_is_plain(challenge->name, "") &&
        hm_gip_is_plain(challenge->response, "")) {
        hm_buf_printf(offers, "%.*s:%.*s ", HM_TEXT(challenge->name), HM_TEXT(challenge->response));
    }
}

void hm_gip_offer_challenges(const struct hm_module_ctx *ctx, struct hm_buf *offers)
{
    const struct hm_module_record *record;
    /* Ignore challenges from before an nginx node was revoked, because it may have written them. */
    const struct hm_module_record *exposure =
        hm_role_record(ctx, HM_SCOPE_PERMITS, hm_bytes_of_text(HM_EXPOSED HM_NGINX_ROLE));
    for (size_t index = 0;
         (record = hm_role_next_record(ctx, HM_DC_LOCAL_CHALLENGES_SCOPE, &index));) {
        HM_LOCAL(hm_arena, arena);
        struct hm_acme_challenges challenges;
        bool is_exposed = exposure && record->index < exposure->index;
        if (is_exposed || !hm_acme_challenges_decode(record->value, &arena, &challenges)) {
            continue;
        }
        HM_EACH(challenges.items, challenges.items_count, challenge) {
            offer_challenge(challenge, offers);
        }
    }
}

/* Splits a word NAME:RESPONSE of an offer. Returns false if the word has no colon. */
static bool parse_challenge(struct hm_bytes word, struct hm_acme_challenge *out)
{
    const uint8_t *colon = memchr(word.data, ':', word.size);
    if (colon) {
        out->name = (struct hm_bytes){word.data, (size_t)(colon - word.data)};
        out->response = (struct hm_bytes){colon + 1, word.size - out->name.size - 1};
    }
    return colon != NULL;
}

void hm_gip_publish_challenges(struct hm_module_ctx *ctx, const struct hm_gip_site *sites,
                               size_t count)
{
    struct hm_acme_challenge items[HM_CHALLENGES_MAX];
    struct hm_acme_challenges challenges = {items, 0};
    size_t bytes = 0;
    HM_EACH(sites, count, site) {
        struct hm_bytes rest = {site->challenges.data,
                                hm_min(site->challenges.size, HM_GIP_OFFER_MAX)};
        struct hm_bytes word;
        while ((word = hm_text_word(&rest)).size && challenges.items_count < HM_CHALLENGES_MAX) {
            struct hm_acme_challenge *next = &items[challenges.items_count];
            if (bytes + word.size <= CHALLENGES_BYTES_MAX && parse_challenge(word, next) &&
                hm_role_record(ctx, HM_GIP_SCOPE, next->name)) {
                bytes += word.size;
                challenges.items_count++;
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

/* Adds or removes (`what`) DNS records for the ACME challenges "NAME:TEXT" that are in `offers`
 * but not in `others`, in zones that have GIPs. Challenge responses with a dot are for nginx. */
static void sync_dns_challenges(struct hm_module_ctx *ctx, const char *what, struct hm_bytes offers,
                                struct hm_bytes others)
{
    const struct hm_dc *dc = hm_module_state(ctx);
    struct hm_bytes word, unused;
    uint64_t number;
    offers.size = hm_min(offers.size, 2 * HM_GIP_OFFER_MAX); /* valid challenges come earlier */
    others.size = hm_min(others.size, 2 * HM_GIP_OFFER_MAX);
    (void)hm_text_word(&offers);
    while ((word = hm_text_word(&offers)).size && !strchr("=*@", word.data[0])) {
        char within[HM_GIP_NAME_MAX + 1], zone[HM_GIP_NAME_MAX + 2];
        HM_LOCAL(hm_buf, body);
        hm_buf_printf(&body, "%s %.*s", what, HM_TEXT(word));
        char *name = hm_buf_text(&body) + strlen(what) + 1, *end = strchrnul(name, ':');
        bool is_new = *end && !strchr(end, '.') &&
                      !(others.size && memmem(others.data, others.size, word.data, word.size));
        *end = 0;
        const char *match = hm_gip_zone(ctx, hm_dc_lower(name), within); /* same lookup as DNS */
        snprintf(zone, sizeof zone, "@%s", match ? match : "");
        *end = ' ';
        if (is_new && find_offer(hm_buf_view(&dc->gips.offers), zone, &unused)) {
            struct hm_outgoing_request request = {
                .role = "dns", .number = HM_DNS_REQUEST_CHALLENGE, .body = hm_buf_view(&body)};
            (void)!hm_module_request(ctx, &request, &number); /* on failure, ACME retries */
        }
    }
}

/* Returns true if `text` is a well-formed list of offers from the DC `name`. */
static bool are_valid_offers_of(struct hm_bytes text, const struct hm_name *name)
{
    bool starts_with_name = text.size > name->size && text.data[name->size] == ' ' &&
                            hm_bytes_begin(text, hm_name_bytes(name));
    return starts_with_name && text.size <= HM_GIP_OFFERS_MAX && hm_gip_is_plain(text, OFFER_MARKS);
}

uint64_t hm_gips_store_offers(struct hm_module_ctx *ctx, const struct hm_dc_list *list,
                              struct hm_bytes text)
{
    char key[HM_NAME_MAX + 8];
    for (uint32_t i = 0; i < list->sites_count; i++) {
        const struct hm_name *name = &list->sites[i].name;
        snprintf(key, sizeof key, HM_GIP_OFFERS "%s", name->text);
        struct hm_bytes old = hm_gip_record(ctx, HM_DC_SCOPE, key);
        /* Forged lists could introduce names faster than old offers are deleted. */
        bool has_room =
            old.size || !hm_role_next_record(ctx, HM_DC_SCOPE, &(size_t){HM_DC_PEERS_MAX});
        if (has_room && are_valid_offers_of(text, name) && !hm_bytes_equal(old, text)) {
            sync_dns_challenges(ctx, "add", text, old);
            sync_dns_challenges(ctx, "remove", old, text);
            return hm_gip_put_record(ctx, HM_DC_SCOPE, key, text);
        }
    }
    return 0;
}

size_t hm_gips_count(const struct hm_module_ctx *ctx, const struct hm_gips *gips,
                     const struct hm_name *site)
{
    struct hm_bytes text = site ? offers_of(ctx, site) : hm_buf_view(&gips->offers);
    return HM_SUM(text.data, text.size, at, *at == '=' && at > text.data && at[-1] == ' ');
}

/* Returns true if both DCs have GIPs in the zone "@ZONE", and its name servers differ between them
 * or are all in one DC. */
static bool has_unsuitable_servers(struct hm_bytes own_offers, struct hm_bytes their_offers,
                                   const char *zone)
{
    struct hm_bytes own, theirs;
    return find_offer(own_offers, zone, &own) && find_offer(their_offers, zone, &theirs) &&
           (!own.size || !hm_bytes_equal(own, theirs));
}

void hm_gips_status(struct hm_module_ctx *ctx, const struct hm_gips *gips,
                    const struct hm_name *site)
{
    char key[HM_GIP_NAME_MAX + 16];
    char what[HM_GIP_NAME_MAX + 1] = "";
    char word[HM_GIP_NAME_MAX + 1];
    struct hm_addr addr;
    struct hm_bytes offers = offers_of(ctx, site);
    size_t reported = 0; /* addresses and zones */
    size_t zones = 0;
    for (struct hm_bytes rest = offers; rest.size && reported < HM_GIP_ADDRS_MAX;) {
        (void)!hm_text_copy(hm_text_word(&rest), word, sizeof word);
        const char *gip = strchr(word, '=');
        if (gip) {
            snprintf(what, sizeof what, "%s", gip + 1);
        } else if (word[0] == '@' && zones++ < HM_DC_GIPS_MAX && /* only a forged offer has more */
                   has_unsuitable_servers(hm_buf_view(&gips->offers), offers, word)) {
            reported++;
            snprintf(key, sizeof key, "failing zone %s", word + 1);
            hm_module_status_field(
                ctx, key,
                "the zone's name servers differ between this data center and %s, or are "
                "all in one data center; # in every data center, set `nameservers` to "
                "the same list, with servers from several data centers",
                site->text);
        } else if (hm_addr_parse(word, 0, &addr) && !is_elsewhere(ctx, gips, &addr)) {
            reported++;
            snprintf(key, sizeof key, "failing gip %s", what);
            hm_module_status_field(
                ctx, key,
                "data center %s offers the address %s, which is ignored because a local "
                "node has the same address; hivemind dc gip add %s --service NAME "
                "--address ADDRESS  # in that data center",
                site->text, word, what);
        }
    }
}
