#include "modules/sites/files/site_inventory.h"

#include "core/programs/hivemind/output/json.h"

#define BYTES_MAX (64u << 20)

/* ---- reading responses ---- */

static size_t measure_entry(const struct hm_site_declaration *site)
{
    return sizeof(struct hm_listed_site) + site->routes_count * sizeof *site->routes +
           site->redirects_count * sizeof *site->redirects +
           (site->options.headers_count +
            HM_SUM(site->routes, site->routes_count, route, route->options.headers_count)) *
               sizeof *site->options.headers;
}

static enum hm_status decode_page(struct hm_site_inventory *inventory, struct hm_bytes body,
                                  struct hm_sites_page *page)
{
    struct hm_message message;
    struct hm_bytes copy = hm_arena_copy(&inventory->arena, body);
    if (hm_message_decode_only(copy, HM_MSG_sites_page, &inventory->arena, &message) != HM_OK) {
        return HM_BAD_BYTES;
    }
    *page = message.sites_page;
    inventory->bytes += body.size;
    inventory->bytes += HM_SUM(page->sites, page->sites_count, one, measure_entry(&one->site));
    return inventory->bytes > BYTES_MAX ? HM_TOO_LARGE : HM_OK;
}

static bool follows_last_entry(const struct hm_site_inventory *inventory, struct hm_bytes name)
{
    return inventory->count == 0 ||
           hm_bytes_compare(inventory->entries[inventory->count - 1].site.name, name) < 0;
}

enum hm_status hm_site_inventory_add_page(struct hm_site_inventory *inventory, struct hm_bytes body,
                                          bool *is_last)
{
    struct hm_sites_page page;
    enum hm_status status = decode_page(inventory, body, &page);
    if (status != HM_OK) {
        return status;
    }
    HM_EACH(page.sites, page.sites_count, listed) {
        if (!follows_last_entry(inventory, listed->site.name) ||
            listed->source > HM_SITE_SOURCE_UNKNOWN) {
            return HM_BAD_BYTES;
        }
        HM_APPEND(inventory->entries, inventory->count) = *listed;
    }
    *is_last = page.last;
    return page.last || page.sites_count ? HM_OK : HM_BAD_BYTES;
}

const struct hm_listed_site *hm_site_inventory_find(const struct hm_site_inventory *inventory,
                                                    struct hm_bytes name)
{
    const struct hm_listed_site *entries = inventory->entries;
    size_t found =
        HM_SEARCH(inventory->count, at, hm_bytes_compare(entries[at].site.name, name) < 0);
    if (found == inventory->count || !hm_bytes_equal(entries[found].site.name, name)) {
        return NULL;
    }
    return &entries[found];
}

static bool find_declaration(const void *inventory, struct hm_bytes name, struct hm_arena *,
                             struct hm_declared_name *out)
{
    const struct hm_listed_site *entry = hm_site_inventory_find(inventory, name);
    if (!entry || entry->source != HM_SITE_SOURCE_DECLARED) {
        return false;
    }
    *out = (struct hm_declared_name){entry->site, entry->target};
    return true;
}

struct hm_name_rules hm_site_inventory_rules(const struct hm_site_inventory *inventory,
                                             const struct hm_listed_site *entry,
                                             struct hm_arena *arena)
{
    return hm_name_rules_find(find_declaration, inventory, entry->site.name, &entry->site.service,
                              arena);
}

static bool names_service(const struct hm_site_declaration *site, const struct hm_name *service)
{
    return hm_name_equal_nocase(&site->service, service) ||
           HM_FIND(site->routes, site->routes_count, route,
                   hm_name_equal_nocase(&route->service, service));
}

void hm_site_inventory_write_guards(const struct hm_site_inventory *inventory,
                                    const struct hm_name *service, struct hm_buf *out)
{
    HM_AUTO_FREE struct hm_site_declaration *sites = nullptr;
    size_t count = 0;
    HM_EACH(inventory->entries, inventory->count, entry) {
        if (hm_listed_site_is_declared(entry) && names_service(&entry->site, service)) {
            HM_APPEND(sites, count) = entry->site;
        }
    }
    hm_guards_write(sites, count, service, out);
}

void hm_site_inventory_fini(struct hm_site_inventory *inventory)
{
    hm_free(inventory->entries);
    hm_arena_fini(&inventory->arena);
    *inventory = (struct hm_site_inventory){0};
}

/* ---- listing ---- */

static json_t *describe_rules(const struct hm_name_rules *rules)
{
    json_t *site = hm_site_to_json(&rules->site);
    for (uint32_t i = 0; i < rules->site.routes_count; i++) {
        HM_LOCAL(hm_buf, clients);
        hm_site_find_clients(&rules->site, rules->site.routes[i].prefix, &clients);
        json_object_set_new(json_array_get(json_object_get(site, "routes"), i), "clients",
                            hm_site_allow_to_json(hm_buf_view(&clients)));
    }
    json_object_set_new(site, "redirects_to", hm_json_text(rules->target));
    json_object_set_new(site, "rules_from", hm_json_text(rules->source));
    return site;
}

json_t *hm_site_inventory_to_json(const struct hm_site_inventory *inventory)
{
    json_t *list = json_array();
    HM_EACH(inventory->entries, inventory->count, entry) {
        HM_LOCAL(hm_arena, arena);
        const struct hm_name_rules rules = hm_site_inventory_rules(inventory, entry, &arena);
        json_t *site = describe_rules(&rules);
        json_object_set_new(site, "source", json_string(hm_site_source_name(entry->source)));
        json_array_append_new(list, site);
    }
    return list;
}

void hm_site_inventory_export(const struct hm_site_inventory *inventory, struct hm_site_file *file)
{
    HM_EACH(inventory->entries, inventory->count, entry) {
        if (hm_listed_site_is_declared(entry)) {
            HM_APPEND(file->sites, file->count) = entry->site;
        }
    }
}
