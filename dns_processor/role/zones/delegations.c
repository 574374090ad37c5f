#include "dns_processor/role/zones/delegations.h"

#include "dns_processor/adapter/cluster_view.h"
#include "dns_processor/settings/zone_options.h"

#include <string.h>

/* Returns true for one of our zones and, if `reverse` is set, for the first zone's reverse
 * zones. */
static bool is_ours(const struct hm_dns_zones *own, struct hm_bytes name, bool reverse)
{
    char text[HM_DNS_NAME_TEXT_BYTES];
    struct hm_dns_name parsed;
    if (hm_dns_zones_find(own, name)) {
        return true;
    }
    return reverse && memmem(name.data, name.size, ".arpa", 5) &&
           hm_text_copy(name, text, sizeof text) && hm_dns_name_parse(text, &parsed) == HM_OK &&
           hm_dns_zone_has_reverse(&own->items[0].committed.settings, &parsed);
}

/* Returns true if a zone is below one of our zones, and is not one of them. */
static bool is_candidate(const struct hm_dns_zones *own, struct hm_bytes name, bool reverse)
{
    bool below = false;
    for (struct hm_bytes above = name; !below && above.size;) {
        const uint8_t *dot = memchr(above.data, '.', above.size);
        size_t skipped = dot ? (size_t)(dot - above.data) + 1 : above.size;
        above = (struct hm_bytes){above.data + skipped, above.size - skipped};
        below = above.size && is_ours(own, above, reverse);
    }
    return below && !is_ours(own, name, reverse);
}

/* Returns true if reverse zones of others may be below ours. */
static bool has_reverse_zones(const struct hm_dns_delegations *delegations,
                              const struct hm_dns_zones *own)
{
    return delegations->view && own->items[0].committed.settings.reverse_count > 0;
}

bool hm_dns_delegations_concern(const struct hm_dns_delegations *delegations,
                                const struct hm_dns_zones *own, struct hm_bytes zone)
{
    return has_reverse_zones(delegations, own) || is_candidate(own, zone, false);
}

/* Returns true if the zone has servers, to which clients can be referred. */
static bool has_servers(const struct hm_records *records, const struct hm_dns_zone_settings *zone)
{
    HM_LOCAL(hm_arena, arena);
    size_t count;
    const struct hm_dns_zone_server *zone_servers =
        hm_dns_zone_servers(records, zone->name, &arena, &count);
    return HM_FIND(zone_servers, count, server, server->counts) != NULL;
}

static bool is_same(const struct hm_dns_delegations *a, const struct hm_dns_delegations *b)
{
    bool same = a->count == b->count;
    for (size_t i = 0; i < a->count && same; i++) {
        same = a->items[i].index == b->items[i].index &&
               a->items[i].is_secondary == b->items[i].is_secondary &&
               strcmp(a->items[i].name, b->items[i].name) == 0;
    }
    return same;
}

/* Makes the full name from a key "ZONE NAME", in `arena`. Returns NULL if the name cannot be
 * delegated, such as "@" and "*". */
static const char *full_name(struct hm_arena *arena, struct hm_bytes key)
{
    bool file;
    struct hm_bytes zone = hm_dns_key_zone(key);
    struct hm_bytes within = hm_dns_static_tail(hm_dns_key_tail(key), &file);
    if (within.size == 0 || within.data[0] == '@' || within.data[0] == '*') {
        return NULL;
    }
    char *name = hm_arena_alloc(arena, key.size + 1, 1);
    memcpy(name, within.data, within.size);
    name[within.size] = '.';
    memcpy(name + within.size + 1, zone.data, zone.size);
    return name;
}

static bool has_name(const struct hm_dns_delegations *delegations, const char *name)
{
    return HM_INDEX_FIND(&delegations->by_name, hm_hash(0, hm_bytes_of_text(name)), slot,
                         strcmp(delegations->items[slot].name, name) == 0) != HM_INDEX_END;
}

/* Adds a delegation. The name comes from an untrusted record key and becomes a zone name, so it
 * is skipped unless host.NAME is a valid name. */
static void add_delegation(struct hm_dns_delegations *delegations,
                           const struct hm_dns_delegation *item)
{
    struct hm_dns_name name, hosts;
    if (hm_dns_name_parse(item->name, &name) != HM_OK ||
        hm_dns_name_prepend(hm_bytes_of_text("host"), &name, &hosts) != HM_OK) {
        return;
    }
    hm_index_add(&delegations->by_name, hm_hash(0, hm_bytes_of_text(item->name)),
                 (uint32_t)delegations->count);
    HM_APPEND(delegations->items, delegations->count) = *item;
}

/* Returns true if these records delegate a name of the zone. Sets `has_ns_records`. */
static bool has_cut(struct hm_dns_delegations *delegations,
                    const struct hm_dns_configured_zone *zone, struct hm_module_ctx *ctx,
                    struct hm_bytes within, struct hm_bytes records)
{
    HM_LOCAL(hm_arena, arena);
    if (hm_text_is(within, "@") || !hm_dns_static_has(records, HM_DNS_NS)) {
        return false;
    }
    delegations->has_ns_records = true;
    return zone->sources != HM_DNS_SOURCES_CLUSTER_RECORDS ||
           !hm_dns_cluster_has(ctx, delegations->view, &zone->tag_filter, zone->name,
                               hm_dns_copy_text(&arena, within));
}

bool hm_dns_delegations_differ(const struct hm_dns_delegations *delegations,
                               const struct hm_dns_zones *own, struct hm_module_ctx *ctx,
                               struct hm_bytes key)
{
    const struct hm_module_record *record =
        hm_dns_record_find(hm_module_records(ctx), HM_DNS_SCOPE_RECORDS, key);
    HM_LOCAL(hm_arena, arena);
    const char *name = full_name(&arena, key);
    return name && hm_dns_zones_find(own, hm_dns_key_zone(key)) &&
           (has_name(delegations, name) || (record && hm_dns_static_has(record->value, HM_DNS_NS)));
}

/* Returns true if any records were added to a zone. Most zones have none, so changes of services
 * cannot affect their delegations. */
static bool has_static_records(const struct hm_records *records, const char *zone)
{
    struct hm_dns_walk walk = hm_dns_walk(records, HM_DNS_SCOPE_RECORDS, zone);
    return hm_dns_walk_next(&walk, NULL) != NULL;
}

/* Returns true if `name`, or one above it in the zone, has NS records. */
static bool is_near_cut(struct hm_module_ctx *ctx, const char *zone, struct hm_dns_name name)
{
    struct hm_dns_view view = hm_dns_cluster_view(ctx);
    struct hm_dns_name apex;
    bool found = false;
    bool may_be =
        has_static_records(hm_module_records(ctx), zone) && hm_dns_name_parse(zone, &apex) == HM_OK;
    while (may_be && !found && hm_dns_name_labels_before(&name, &apex) > 0) {
        HM_LOCAL(hm_arena, arena);
        char within[HM_DNS_NAME_TEXT_BYTES];
        struct hm_dns_static_records own;
        found = view.own(ctx, zone, hm_dns_static_name(&name, &apex, within), &arena, &own) &&
                hm_dns_static_find(&own, HM_DNS_NS);
        hm_dns_name_strip(&name);
    }
    return found;
}

bool hm_dns_delegations_differ_by_service(const struct hm_dns_zones *own, struct hm_module_ctx *ctx,
                                          const struct hm_dns_pairs *vhosts,
                                          const struct hm_name *service)
{
    bool differs = false;
    struct hm_bytes vhost;
    for (uint32_t cursor = 0; !differs && hm_dns_zones_have_tag_filter(own) &&
                              hm_dns_pairs_next(vhosts, service, &cursor, &vhost);) {
        differs = hm_dns_delegations_differ_by_vhost(own, ctx, vhost);
    }
    for (size_t i = 0; i < own->count && !differs; i++) {
        struct hm_dns_name zone, name;
        differs = has_static_records(hm_module_records(ctx), own->items[i].name) &&
                  hm_dns_name_parse(own->items[i].name, &zone) == HM_OK &&
                  hm_dns_name_prepend(hm_name_bytes(service), &zone, &name) == HM_OK &&
                  is_near_cut(ctx, own->items[i].name, name);
    }
    return differs;
}

bool hm_dns_delegations_differ_by_vhost(const struct hm_dns_zones *own, struct hm_module_ctx *ctx,
                                        struct hm_bytes vhost)
{
    HM_LOCAL(hm_arena, arena);
    struct hm_dns_name name;
    return hm_dns_name_parse(hm_dns_copy_text(&arena, vhost), &name) == HM_OK &&
           HM_FIND(own->items, own->count, zone, is_near_cut(ctx, zone->name, name));
}

static void add_cut(const struct hm_dns_zones *own, struct hm_bytes key,
                    struct hm_dns_delegations *out)
{
    const char *name = full_name(&out->arena, key);
    if (name && is_candidate(own, hm_bytes_of_text(name), false) && !has_name(out, name)) {
        add_delegation(out, &(struct hm_dns_delegation){.name = name, .zone = {.name = name}});
    }
}

/* Adds the delegations of a zone file. */
static void add_filed(const struct hm_dns_zones *own, const struct hm_dns_configured_zone *zone,
                      struct hm_module_ctx *ctx, struct hm_dns_delegations *out)
{
    struct hm_dns_blocks_walk walk;
    struct hm_bytes within, records;
    hm_dns_blocks_walk_begin(&walk, hm_module_records(ctx), zone->name);
    while (hm_dns_blocks_walk_next(&walk, &within, &records)) {
        if (has_cut(out, zone, ctx, within, records)) {
            add_cut(own, hm_dns_zone_key(&out->arena, zone->name, within), out);
        }
    }
}

static void add_static(const struct hm_dns_zones *own, struct hm_module_ctx *ctx,
                       struct hm_dns_delegations *out)
{
    const struct hm_records *records = hm_module_records(ctx);
    for (size_t i = 0; i < own->count; i++) {
        struct hm_dns_walk walk = hm_dns_walk(records, HM_DNS_SCOPE_RECORDS, own->items[i].name);
        const struct hm_module_record *at;
        struct hm_bytes within;
        bool file;
        if (own->items[i].sources == HM_DNS_SOURCES_CLUSTER ||
            own->items[i].sources == HM_DNS_SOURCES_SECONDARY) {
            continue;
        }
        while ((at = hm_dns_walk_next(&walk, &within))) {
            if (has_cut(out, &own->items[i], ctx, hm_dns_static_tail(within, &file), at->value)) {
                add_cut(own, at->key, out);
            }
        }
        add_filed(own, &own->items[i], ctx, out);
    }
}

/* Adds the reverse zones of `item` that are below one of our zones. */
static void add_reverse(const struct hm_dns_zones *own, struct hm_dns_delegation item,
                        struct hm_dns_delegations *out)
{
    struct hm_dns_reverse_cursor at = {0};
    struct hm_dns_name name;
    while (hm_dns_reverse_next(&item.zone.settings, &at, &name)) {
        item.name = hm_dns_copy_text(&out->arena, hm_bytes_of_text(HM_DNS_NAME_TEXT(&name)));
        if (is_candidate(own, hm_bytes_of_text(item.name), true) && !has_name(out, item.name)) {
            add_delegation(out, &item);
        }
    }
}

bool hm_dns_delegations_reload(struct hm_dns_delegations *delegations,
                               const struct hm_dns_zones *own, struct hm_module_ctx *ctx)
{
    const struct hm_records *records = hm_module_records(ctx);
    struct hm_dns_delegations fresh = {.view = delegations->view};
    struct hm_dns_walk walk = hm_dns_walk(records, HM_DNS_SCOPE_ZONES, NULL);
    const struct hm_module_record *record;
    bool has_reverse = has_reverse_zones(delegations, own);
    while ((record = hm_dns_walk_next(&walk, NULL))) {
        struct hm_dns_delegation item = {.index = record->index};
        bool is_below = is_candidate(own, record->key, has_reverse);
        if (!is_below && !has_reverse) {
            continue;
        }
        item.name = hm_dns_copy_text(&fresh.arena, record->key);
        if (hm_dns_zone_settings_decode(item.name, hm_arena_copy(&fresh.arena, record->value),
                                        &fresh.arena, &item.zone) != HM_OK ||
            !has_servers(records, &item.zone)) {
            continue;
        }
        item.is_secondary = hm_dns_zone_option(records, item.name, HM_DNS_OPTION_SECONDARY, NULL);
        if (is_below) {
            add_delegation(&fresh, &item);
        }
        if (has_reverse) {
            add_reverse(own, item, &fresh);
        }
    }
    add_static(own, ctx, &fresh);
    if (is_same(delegations, &fresh)) {
        delegations->has_ns_records = fresh.has_ns_records;
        hm_dns_delegations_fini(&fresh);
        return false;
    }
    hm_dns_delegations_fini(delegations);
    *delegations = fresh;
    return true;
}

struct hm_dns_zone_config *hm_dns_delegations_configs(const struct hm_dns_delegations *delegations,
                                                      struct hm_dns_zone_config *own, size_t count,
                                                      struct hm_arena *arena)
{
    if (delegations->count == 0) {
        return own; /* avoid copying thousands of zones */
    }
    struct hm_dns_zone_config *all = hm_arena_alloc(arena, count + delegations->count, sizeof *all);
    if (count) {
        memcpy(all, own, count * sizeof *all);
    }
    for (size_t i = 0; i < delegations->count; i++) {
        all[count + i] = hm_dns_zone_settings_for_builder(&delegations->items[i].zone);
        all[count + i].owner = all[count + i].name;
        all[count + i].name = delegations->items[i].name;
        all[count + i].is_secondary = delegations->items[i].is_secondary;
        all[count + i].settings.reverse_count = 0;
        all[count + i].is_remote = true;
    }
    return all;
}

bool hm_dns_delegations_has(const struct hm_dns_delegations *delegations, struct hm_bytes name)
{
    return HM_FIND(delegations->items, delegations->count, one,
                   hm_bytes_equal(hm_bytes_of_text(one->zone.name), name)) != NULL;
}

void hm_dns_delegations_fini(struct hm_dns_delegations *delegations)
{
    hm_free(delegations->items);
    hm_index_fini(&delegations->by_name);
    hm_arena_fini(&delegations->arena);
    *delegations = (struct hm_dns_delegations){0};
}
