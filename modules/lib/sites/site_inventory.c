#include "modules/lib/sites/site_inventory.h"

#include "core/output/json.h"

#define BYTES_MAX (64u << 20)

/* ---- reading responses ---- */

static size_t measure_entry(const struct hm_site_declaration *site)
{
    return sizeof(struct hm_site_entry) + site->routes_count * sizeof *site->routes +
           site->exclusive_count * sizeof *site->exclusive +
           site->redirects_count * sizeof *site->redirects;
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

static bool is_served_by_tags(const struct hm_listed_site *listed)
{
    return listed->source == HM_SITE_SOURCE_ANNOUNCED || listed->source == HM_SITE_SOURCE_LOST;
}

static bool follows_last_entry(const struct hm_site_inventory *inventory, struct hm_bytes name)
{
    return inventory->count == 0 ||
           hm_bytes_compare(inventory->entries[inventory->count - 1].listed.site.name, name) < 0;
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
            listed->source > HM_SITE_SOURCE_ALLOWLIST) {
            return HM_BAD_BYTES;
        }
        HM_APPEND(inventory->entries, inventory->count) =
            (struct hm_site_entry){.listed = *listed, .is_complete = !is_served_by_tags(listed)};
    }
    *is_last = page.last;
    return page.last || page.sites_count ? HM_OK : HM_BAD_BYTES;
}

/* Returns true if tags can produce these rules for the entry. */
static bool can_complete(const struct hm_site_entry *entry, const struct hm_site_declaration *rules)
{
    struct hm_site_error error;
    if (entry->is_complete || rules->exclusive_count || rules->redirects_count) {
        return false;
    }
    return hm_name_equal_nocase(&entry->listed.site.service, &rules->service) &&
           hm_site_declaration_is_valid(rules, &error);
}

enum hm_status hm_site_inventory_add_rules(struct hm_site_inventory *inventory,
                                           struct hm_bytes body)
{
    struct hm_sites_page page;
    enum hm_status status = decode_page(inventory, body, &page);
    if (status != HM_OK) {
        return status;
    }
    HM_EACH(page.sites, page.sites_count, listed) {
        struct hm_site_entry *entry = hm_site_inventory_find(inventory, listed->site.name);
        if (entry && can_complete(entry, &listed->site)) {
            hm_site_declaration_sort(&listed->site);
            entry->listed.site = listed->site;
            entry->listed.target = listed->target;
            entry->is_complete = true;
            entry->has_retained_rules = listed->source == HM_SITE_SOURCE_LOST;
        }
    }
    return HM_OK;
}

struct hm_site_entry *hm_site_inventory_find(const struct hm_site_inventory *inventory,
                                             struct hm_bytes name)
{
    struct hm_site_entry *entries = inventory->entries;
    size_t found =
        HM_SEARCH(inventory->count, at, hm_bytes_compare(entries[at].listed.site.name, name) < 0);
    if (found == inventory->count || !hm_bytes_equal(entries[found].listed.site.name, name)) {
        return NULL;
    }
    return &entries[found];
}

void hm_site_inventory_fini(struct hm_site_inventory *inventory)
{
    hm_free(inventory->entries);
    hm_arena_fini(&inventory->arena);
    *inventory = (struct hm_site_inventory){0};
}

/* ---- listing ---- */

json_t *hm_site_inventory_to_json(const struct hm_site_inventory *inventory)
{
    json_t *list = json_array();
    HM_EACH(inventory->entries, inventory->count, entry) {
        json_t *site = hm_site_to_json(&entry->listed.site);
        json_object_set_new(site, "redirects_to", hm_json_text(entry->listed.target));
        json_object_set_new(site, "source", json_string(hm_site_source_name(entry->listed.source)));
        json_object_set_new(site, "retained", json_boolean(entry->has_retained_rules));
        json_object_set_new(site, "complete", json_boolean(entry->is_complete));
        json_array_append_new(list, site);
    }
    return list;
}

/* ---- export ---- */

static void warn_of_closed_paths(const struct hm_site_declaration *site, json_t *warnings)
{
    if (site->allow.size == 0) {
        json_array_append_new(
            warnings,
            json_sprintf("%.*s is exported with 'allow: none', because its allowlists have no "
                         "common address. Enter the clients that may use the site",
                         HM_TEXT(site->name)));
    }
    HM_EACH(site->routes, site->routes_count, route) {
        if (route->allow.size == 0) {
            json_array_append_new(
                warnings,
                json_sprintf("%.*s%.*s is exported with 'allow: none', because the target of a "
                             "route has no instance, or has allowlists without a common address. "
                             "Enter the clients that may use the path",
                             HM_TEXT(site->name), HM_TEXT(route->prefix)));
        }
    }
}

/* Adds an undeclared redirect to the declaration of its target. Returns false if that would change
 * who may use the name. */
static bool add_redirect(struct hm_site_file *file, const struct hm_listed_site *redirect)
{
    size_t found =
        HM_SEARCH(file->count, at, hm_bytes_compare(file->sites[at].name, redirect->target) < 0);
    if (found == file->count || !hm_bytes_equal(file->sites[found].name, redirect->target)) {
        return false;
    }
    struct hm_site_declaration *target = &file->sites[found];
    if (target->redirects_count == HM_SITE_REDIRECTS_MAX ||
        !hm_site_allow_equal(target->allow, redirect->site.allow)) {
        return false;
    }
    struct hm_domain *names =
        hm_arena_alloc(&file->arena, target->redirects_count + 1, sizeof *names);
    for (uint32_t i = 0; i < target->redirects_count; i++) {
        names[i] = target->redirects[i];
    }
    names[target->redirects_count++].name = redirect->site.name;
    target->redirects = names;
    hm_site_declaration_sort(target);
    return true;
}

static void export_undeclared_site(const struct hm_site_entry *entry, struct hm_site_file *file,
                                   json_t *warnings)
{
    const struct hm_site_declaration *site = &entry->listed.site;
    if (!entry->is_complete) {
        json_array_append_new(warnings,
                              json_sprintf("%.*s is not exported, because nginx does not serve the "
                                           "site, or no declaration can express its rules. "
                                           "Keep its tags, or declare the site manually",
                                           HM_TEXT(site->name)));
        return;
    }
    warn_of_closed_paths(site, warnings);
    HM_APPEND(file->sites, file->count) = *site;
}

void hm_site_inventory_export(const struct hm_site_inventory *inventory, struct hm_site_file *file,
                              json_t *warnings)
{
    HM_EACH(inventory->entries, inventory->count, entry) {
        if (entry->listed.target.size) {
            continue;
        }
        if (entry->listed.source == HM_SITE_SOURCE_DECLARED) {
            HM_APPEND(file->sites, file->count) = entry->listed.site;
        } else if (is_served_by_tags(&entry->listed)) {
            export_undeclared_site(entry, file, warnings);
        }
    }
    HM_EACH(inventory->entries, inventory->count, entry) {
        const struct hm_listed_site *listed = &entry->listed;
        if (listed->target.size && is_served_by_tags(listed) && !add_redirect(file, listed)) {
            json_array_append_new(
                warnings, json_sprintf("the redirect %.*s is not exported, because its target has "
                                       "another allowlist or cannot list the name. Keep its tags",
                                       HM_TEXT(listed->site.name)));
        }
    }
}
