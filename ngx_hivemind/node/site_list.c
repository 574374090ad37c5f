#include "ngx_hivemind/node/site_list.h"

#include "core/base/memory.h"
#include "core/state/rule_sets.h"
#include "ngx_hivemind/routing/site_rules.h"

#include <hivemind/records.h>

#include <string.h>

/* Leaves space for the end of the object. */
#define SITES_BYTES_MAX (HM_MODULE_REQUEST_BYTES_MAX - 64u)
/* The share of the retained rules. */
#define RETAINED_BYTES_MAX (SITES_BYTES_MAX / 8)

/* Finds the next rule that begins with `start`, stores its value and advances `*rules`. Returns
 * false at the end. */
static bool find_next_rule(const char **rules, const char *start, struct hm_bytes *value)
{
    const char *rule = strstr(*rules, start);
    if (!rule) {
        return false;
    }
    rule += strlen(start);
    *value = (struct hm_bytes){(const uint8_t *)rule, strcspn(rule, "\n")};
    *rules = rule + value->size;
    return true;
}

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

static void put_allowlists(struct hm_buf *out, const char *rules)
{
    size_t start = out->size;
    for (struct hm_bytes list; find_next_rule(&rules, HM_RULE_ALLOWLIST, &list);) {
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

/* `other` is the cache for the lookup of a redirect's target. */
static void put_site(struct hm_buf *out, const struct hm_table *table, struct hm_bytes name,
                     const struct hm_site *site, struct hm_site *other)
{
    hm_buf_append_text(out, "{\"site\":");
    put_string(out, name);
    hm_buf_append_text(out, ",\"service\":");
    put_string(out, hm_name_bytes(&site->service));
    hm_buf_append_text(out, ",\"redirect\":");
    put_string(out, hm_site_target(table, site, other));
    hm_buf_append_text(out, ",\"routes\":[");
    put_routes(out, site);
    hm_buf_append_text(out, "],\"allowlists\":[");
    put_allowlists(out, site->rules);
    hm_buf_append_text(out, "]}");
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
    const struct hm_records *records = hm_module_records(ctx);
    const struct hm_name scope = hm_name_of(HM_SCOPE_VHOSTS);
    const struct hm_module_record *record;
    struct hm_site site = {0};
    struct hm_site other = {0};
    size_t omitted = 0;
    hm_buf_append_text(out, "{\"retained\":[");
    put_retained_rules(out, records);
    hm_buf_append_text(out, "],\"sites\":[");
    size_t start = out->size;
    for (size_t at = hm_module_records_after(records, &scope, (struct hm_bytes){0});
         (record = hm_module_record_at(records, &scope, at)); at++) {
        size_t size = out->size;
        if (!omitted && hm_site_find(table, HM_ROUTE_VHOST, record->key, &site)->status == HM_OK) {
            hm_buf_append_text(out, size > start ? "," : "");
            put_site(out, table, record->key, &site, &other);
        }
        if (omitted || out->size >= SITES_BYTES_MAX) {
            out->size = size;
            omitted++;
        }
    }
    hm_buf_printf(out, "],\"omitted\":%zu}", omitted);
}
