#include "modules/sites/site_file/site_inventory.h"

#include "core/conf/networks.h"
#include "core/plugin_host/output/json.h"
#include "core/sites/site_messages.h"

#include <hivemind/json.h>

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
    struct hm_bytes copy = hm_arena_copy(&inventory->arena, body);
    const enum hm_status status = hm_sites_page_decode(copy, &inventory->arena, page);
    if (status != HM_OK) {
        return status;
    }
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

void hm_site_inventory_fini(struct hm_site_inventory *inventory)
{
    hm_free(inventory->entries);
    hm_arena_fini(&inventory->arena);
    *inventory = (struct hm_site_inventory){0};
}

/* ---- guards ---- */

/* `users` maps services to the positions of the entries whose declarations name them. */
static void add_user(json_t *users, const struct hm_name *service, size_t position)
{
    json_t *list = json_object_get(users, hm_name_lower(service).text);
    const json_t *last = json_array_get(list, json_array_size(list) - 1);
    if (list && (!last || (size_t)json_integer_value(last) != position)) {
        json_array_append_new(list, hm_json_number(position));
    }
}

static json_t *write_guards(const struct hm_site_inventory *inventory, const char *service,
                            const json_t *positions)
{
    HM_LOCAL(hm_buf, text);
    HM_AUTO_FREE struct hm_site_declaration *sites = nullptr;
    size_t count = 0;
    for (size_t i = 0; i < json_array_size(positions); i++) {
        HM_APPEND(sites, count) =
            inventory->entries[json_integer_value(json_array_get(positions, i))].site;
    }
    const struct hm_name name = hm_name_of(service);
    hm_guards_write(sites, count, &name, &text);
    return json_string_nocheck(hm_buf_text(&text));
}

json_t *hm_site_inventory_list_guards(const struct hm_site_inventory *inventory)
{
    json_auto_t *users = json_object();
    HM_EACH(inventory->entries, inventory->count, entry) {
        if (entry->source != HM_SITE_SOURCE_DECLARED && entry->site.service.size) {
            json_object_set_new_nocheck(users, hm_name_lower(&entry->site.service).text,
                                        json_array());
        }
    }
    for (size_t i = 0; i < inventory->count; i++) {
        const struct hm_site_declaration *site = &inventory->entries[i].site;
        if (hm_listed_site_is_declared(&inventory->entries[i])) {
            add_user(users, &site->service, i);
            HM_EACH(site->routes, site->routes_count, route) {
                add_user(users, &route->service, i);
            }
        }
    }
    json_t *guards = json_object();
    const char *service;
    json_t *positions;
    json_object_foreach(users, service, positions) {
        json_object_set_new_nocheck(guards, service, write_guards(inventory, service, positions));
    }
    return guards;
}

struct hm_bytes hm_name_rules_guards(const struct hm_name_rules *rules, const json_t *guards)
{
    return hm_bytes_of_text(rules->source.size ? ""
                                               : hm_json_text_at(guards, rules->site.service.text));
}

void hm_name_rules_find_clients(const struct hm_name_rules *rules, const json_t *guards,
                                struct hm_bytes path, struct hm_buf *allow)
{
    const struct hm_bytes text = hm_name_rules_guards(rules, guards);
    if (text.size) {
        hm_guards_find_clients(text, path, allow);
    } else {
        hm_site_find_clients(&rules->site, path, allow);
    }
}

bool hm_name_rules_refuse_public_peers(const struct hm_name_rules *rules)
{
    return rules->source.size == 0 && hm_networks_is_private_name(rules->site.name);
}

/* ---- listing ---- */

static json_t *describe_clients(const struct hm_name_rules *rules, const json_t *guards,
                                struct hm_bytes path)
{
    HM_LOCAL(hm_buf, clients);
    hm_name_rules_find_clients(rules, guards, path, &clients);
    return hm_site_allow_to_json(hm_buf_view(&clients));
}

static json_t *describe_guards(const struct hm_name_rules *rules, const json_t *guards)
{
    json_t *list = json_array();
    struct hm_bytes rest = hm_name_rules_guards(rules, guards);
    for (struct hm_guard guard; hm_guards_next(&rest, &guard);) {
        if (!hm_text_is(guard.prefix, "/")) {
            json_array_append_new(list,
                                  json_pack("{s:o, s:o}", "prefix", hm_json_text(guard.prefix),
                                            "clients", hm_site_allow_to_json(guard.allow)));
        }
    }
    return list;
}

json_t *hm_site_inventory_describe(const struct hm_site_inventory *inventory,
                                   const struct hm_listed_site *entry, const json_t *guards)
{
    HM_LOCAL(hm_arena, arena);
    const struct hm_name_rules rules = hm_site_inventory_rules(inventory, entry, &arena);
    json_t *site = hm_site_to_json(&rules.site);
    if (hm_site_only_redirects(&rules.site)) {
        json_object_set_new(site, "service", json_string("")); /* a stable key */
    }
    if (hm_name_rules_guards(&rules, guards).size) {
        json_object_set_new(site, "allow", describe_clients(&rules, guards, hm_bytes_of_text("/")));
    }
    for (uint32_t i = 0; i < rules.site.routes_count; i++) {
        json_object_set_new(json_array_get(json_object_get(site, "routes"), i), "clients",
                            describe_clients(&rules, guards, rules.site.routes[i].prefix));
    }
    json_object_set_new(site, "redirects_to", hm_json_text(rules.target));
    json_object_set_new(site, "rules_from", hm_json_text(rules.source));
    json_object_set_new(site, "guards", describe_guards(&rules, guards));
    json_object_set_new(site, "private_name",
                        json_boolean(hm_name_rules_refuse_public_peers(&rules)));
    json_object_set_new(site, "guard_warning", json_string("")); /* a stable key */
    json_object_set_new(site, "source", json_string(hm_site_source_name(entry->source)));
    return site;
}

json_t *hm_site_inventory_to_json(const struct hm_site_inventory *inventory)
{
    json_auto_t *guards = hm_site_inventory_list_guards(inventory);
    json_t *list = json_array();
    HM_EACH(inventory->entries, inventory->count, entry) {
        json_array_append_new(list, hm_site_inventory_describe(inventory, entry, guards));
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
