#include "ngx_hivemind/node/site_list.h"

#include "core/base/memory.h"
#include "core/state/declared_sites.h"
#include "core/state/rule_sets.h"
#include "core/state/view.h"
#include "modules/lib/nginx_protocol/requests.h"
#include "ngx_hivemind/routing/effective_rules.h"
#include "ngx_hivemind/routing/site_rules.h"

#include <hivemind/records.h>

#include <string.h>

/* Leaves space for the end of the object. */
#define SITES_BYTES_MAX (HM_MODULE_REQUEST_BYTES_MAX - 64u)
/* The share of the retained rules. */
#define RETAINED_BYTES_MAX (SITES_BYTES_MAX / 8)

/* Appends a JSON string. A path prefix may contain UTF-8, which hm_utf8_put_json would replace. */
static void put_string(struct hm_buf *out, struct hm_bytes text)
{
    if (!hm_utf8_is_plain(text)) {
        hm_utf8_put_json(out, text.data, text.size);
        return;
    }
    hm_put_u8(out, '"');
    HM_EACH(text.data, text.size, byte) {
        if (*byte == '"' || *byte == '\\') {
            hm_put_u8(out, '\\');
        }
        hm_put_u8(out, *byte);
    }
    hm_put_u8(out, '"');
}

static void put_allowlists(struct hm_buf *out, const struct hm_site *site)
{
    size_t start = out->size;
    struct hm_bytes list;
    for (size_t cursor = 0; hm_site_next_allowlist(site, &cursor, &list);) {
        hm_buf_append_text(out, out->size > start ? "," : "");
        put_string(out, list);
    }
}

static void put_routes(struct hm_buf *out, const struct hm_site *site)
{
    struct hm_path_route route;
    size_t start = out->size;
    for (size_t cursor = 0; hm_site_next_route(site, &cursor, &route);) {
        hm_buf_append_text(out, out->size > start ? ",{\"prefix\":" : "{\"prefix\":");
        put_string(out, route.prefix);
        hm_buf_append_text(out, ",\"service\":");
        put_string(out, route.service);
        hm_buf_append_text(out, hm_site_strips(site, route.prefix) ? ",\"strip\":true}" : "}");
    }
}

static void put_restrictions(struct hm_buf *out, const struct hm_site *site)
{
    struct hm_restriction restriction;
    size_t start = out->size;
    for (size_t cursor = 0; hm_site_next_restriction(site, &cursor, &restriction);) {
        hm_buf_append_text(out, out->size > start ? ",{\"prefix\":" : "{\"prefix\":");
        put_string(out, restriction.prefix);
        hm_buf_append_text(out, ",\"allowlist\":");
        put_string(out, restriction.networks);
        hm_buf_append_text(out, "}");
    }
}

struct listing {
    const struct hm_records *records;
    const struct hm_table *table;
    struct hm_site site;
    struct hm_site other; /* the cache for the lookup of a redirect's target */
    size_t omitted;
};

/* Appends listing->site. */
static void put_site(struct hm_buf *out, struct listing *listing, struct hm_bytes name)
{
    const struct hm_site *site = &listing->site;
    hm_buf_append_text(out, "{\"site\":");
    put_string(out, name);
    hm_buf_append_text(out, ",\"service\":");
    put_string(out, hm_name_bytes(&site->service));
    hm_buf_append_text(out, ",\"redirect\":");
    put_string(out, hm_site_target(listing->table, site, &listing->other));
    hm_buf_append_text(out, ",\"routes\":[");
    put_routes(out, site);
    hm_buf_append_text(out, "],\"allowlists\":[");
    put_allowlists(out, site);
    hm_buf_append_text(out, "],\"restrictions\":[");
    put_restrictions(out, site);
    hm_buf_printf(out, "],\"source\":\"%s\"}",
                  hm_site_source_name(hm_site_source_of(listing->records, name)));
}

/* Appends the names that a service owns, or else the other names that have a stored allowlist. */
static void put_sites(struct hm_buf *out, struct listing *listing, bool are_owned)
{
    const struct hm_records *records = listing->records;
    struct hm_range range =
        hm_records_range(records, are_owned ? HM_SCOPE_VHOSTS : HM_SCOPE_VHOST_ALLOWLISTS);
    size_t start = out->size;
    for (size_t i = range.first; i < range.end; i++) {
        struct hm_bytes name = records->items[i]->key;
        size_t size = out->size;
        if (!are_owned && hm_records_of(records, HM_SCOPE_VHOSTS, name)) {
            continue;
        }
        if (!listing->omitted &&
            hm_site_find(listing->table, HM_ROUTE_VHOST, name, &listing->site)->status == HM_OK) {
            hm_buf_append_text(out, size > start ? "," : "");
            put_site(out, listing, name);
        }
        if (listing->omitted || out->size >= SITES_BYTES_MAX) {
            out->size = size;
            listing->omitted++;
        }
    }
}

/* Appends nothing if no rule of the record has an effect. */
static void put_retained_record(struct hm_buf *out, const struct hm_record *record,
                                const char *separator)
{
    HM_LOCAL(hm_buf, rules);
    struct hm_bytes rest = record->value;
    for (struct hm_bytes rule;
         rules.size < RETAINED_BYTES_MAX && hm_retained_next_rule(&rest, &rule);) {
        if (!hm_text_is(rule, HM_RULE_PUBLIC) && rule.size < HM_RULE_SET_BYTES_MAX) {
            hm_buf_append_text(&rules, rules.size ? "," : "");
            put_string(&rules, rule);
        }
    }
    if (rules.size == 0) {
        return;
    }
    struct hm_retained_key key = hm_retained_key_parse(record->key);
    hm_buf_printf(out, "%s{\"site\":", separator);
    put_string(out, hm_text_is(key.site, HM_RETAINED_NO_SITE) ? hm_bytes_of_text("") : key.site);
    hm_buf_append_text(out, ",\"service\":");
    put_string(out, hm_name_bytes(&key.service));
    hm_buf_append_text(out, ",\"host\":");
    put_string(out, hm_name_bytes(&key.host));
    hm_buf_printf(out, ",\"rules\":[%.*s]}", HM_TEXT(rules));
}

static void put_retained_rules(struct hm_buf *out, const struct hm_records *records)
{
    struct hm_range all = hm_records_range(records, HM_SCOPE_RETAINED_RULES);
    size_t start = out->size;
    for (size_t i = all.first; i < all.end && out->size - start < RETAINED_BYTES_MAX; i++) {
        put_retained_record(out, records->items[i], out->size > start ? "," : "");
    }
}

void hm_site_list_append(const struct hm_module_ctx *ctx, const struct hm_table *table,
                         struct hm_buf *out)
{
    struct listing listing = {.records = hm_module_records(ctx), .table = table};
    hm_buf_append_text(out, "{\"retained\":[");
    put_retained_rules(out, listing.records);
    hm_buf_append_text(out, "],\"sites\":[");
    put_sites(out, &listing, true);
    hm_buf_append_text(out, "],\"unowned\":[");
    put_sites(out, &listing, false);
    hm_buf_printf(out, "],\"omitted\":%zu}", listing.omitted);
}

static bool has_retained_rules(const struct hm_records *records, struct hm_bytes name)
{
    HM_LOCAL(hm_buf, listed);
    struct hm_range range = hm_retained_records_of(records, name);
    for (size_t i = range.first; i < range.end && listed.size == 0; i++) {
        put_retained_record(&listed, records->items[i], "");
    }
    return listed.size > 0;
}

void hm_site_list_encode_rules(const struct hm_module_ctx *ctx, const struct hm_table *table,
                               struct hm_bytes names, struct hm_buf *out)
{
    HM_LOCAL(hm_arena, arena);
    struct hm_message message = HM_MSG(sites_page, .last = true);
    struct hm_sites_page *page = &message.sites_page;
    struct hm_bytes name;
    page->sites = hm_arena_alloc(&arena, HM_NGINX_EFFECTIVE_RULES_MAX, sizeof *page->sites);
    for (size_t i = 0; i < HM_NGINX_EFFECTIVE_RULES_MAX && hm_text_line(&names, &name); i++) {
        struct hm_listed_site listed = {.source = HM_SITE_SOURCE_ANNOUNCED};
        if (!hm_name_is_vhost(name) || !hm_effective_rules_read(table, name, &arena, &listed)) {
            continue;
        }
        if (has_retained_rules(hm_module_records(ctx), name)) {
            listed.source = HM_SITE_SOURCE_LOST;
        }
        page->sites[page->sites_count++] = listed;
    }
    hm_message_encode(out, &message);
}
