#include "modules/sites/kept_listing.h"

#include "core/node/module_sites.h"
#include "core/plugin_host/output/json.h"
#include "core/sites/site_messages.h"
#include "core/state/sites/kept_rules.h"

/* The reports of several nodes can together exceed the size of a reply. */
static constexpr size_t PAGE_BYTES_MAX = 2 * HM_KEPT_REPORT_BYTES_MAX;
static constexpr size_t UNDECIDED_NAMES_MAX = 100;

void hm_kept_listing_list_sites(struct hm_module_ctx *ctx, const struct hm_role_request *request)
{
    const struct hm_records *records = hm_module_records(ctx);
    if (!hm_restore_marker_newest(records).generation) {
        hm_module_reply(ctx, request->token, &(struct hm_reply){});
        return;
    }
    HM_LOCAL(hm_kept_report, merged);
    HM_LOCAL(hm_arena, arena);
    HM_LOCAL(hm_buf, body);
    hm_kept_reports_merge(&merged, records, nullptr);
    const struct hm_range range = hm_records_range(&merged.rules.records, HM_SCOPE_SITES);
    const size_t count = hm_min(range.end - range.first, HM_KEPT_REPORT_NAMES_MAX);
    struct hm_listed_site *sites = hm_arena_alloc(&arena, count + 1, sizeof *sites);
    uint32_t listed = 0;
    for (size_t bytes = 0; listed < count && bytes < PAGE_BYTES_MAX; listed++) {
        const struct hm_record *rule = merged.rules.records.items[range.first + listed];
        const struct hm_declared_name name = hm_declared_name_read(rule, &arena);
        const uint8_t source = rule->value.size ? HM_SITE_SOURCE_DECLARED : HM_SITE_SOURCE_UNKNOWN;
        sites[listed] = (struct hm_listed_site){name.site, name.target, source};
        bytes += rule->key.size + rule->value.size;
    }
    hm_sites_page_encode(&(struct hm_sites_page){sites, listed, .last = true}, &body);
    hm_module_reply(ctx, request->token, &(struct hm_reply){.body = hm_buf_view(&body)});
}

/* `record` may be nullptr. */
static json_t *describe_value(const struct hm_kept_kind *kind, const struct hm_record *record)
{
    HM_LOCAL(hm_buf, value);
    if (record) {
        kind->normalize(record->value, &value);
    }
    return json_string(hm_buf_text(&value));
}

/* Returns nullptr for a redirect whose site has an entry. */
static json_t *describe_rule(const struct hm_kept_rules *kept, const struct hm_records *records,
                             const struct hm_kept_kind *kind, const struct hm_record *rule)
{
    if (kind->normalize) {
        const struct hm_record *restored = hm_records_find(records, &rule->scope, rule->key);
        return json_pack("{s:o, s:o, s:o}", kind->word, hm_json_text(rule->key), "kept",
                         describe_value(kind, rule), "restored", describe_value(kind, restored));
    }
    HM_LOCAL(hm_arena, arena);
    const struct hm_bytes site = hm_kept_rules_find_site(kept, records, rule, &arena);
    if (site.size == 0) {
        return nullptr;
    }
    const struct hm_record *in_nginx = hm_records_of(&kept->records, HM_SCOPE_SITES, site);
    const bool is_restored = hm_records_of(records, HM_SCOPE_SITES, site) != nullptr;
    const bool is_kept = in_nginx ? in_nginx->value.size > 0 : is_restored;
    return json_pack("{s:o, s:b, s:b}", kind->word, hm_json_text(site), "kept", is_kept, "restored",
                     is_restored);
}

static json_t *list_due_nodes(const struct hm_view *view)
{
    json_t *nodes = json_array();
    HM_EACH(view->members.items, view->members.count, member) {
        if (hm_kept_report_is_due(&view->records, *member)) {
            json_array_append_new(nodes, hm_json_text(hm_name_bytes(&(*member)->name)));
        }
    }
    return nodes;
}

static json_t *list_reporting_nodes(const struct hm_records *records)
{
    json_t *nodes = json_array();
    const struct hm_range range = hm_records_range(records, HM_SCOPE_KEPT_RULES);
    for (size_t i = range.first; i < range.end; i++) {
        if (hm_kept_report_is_current(records, records->items[i]->value)) {
            json_array_append_new(nodes, hm_json_text(records->items[i]->key));
        }
    }
    return nodes;
}

void hm_kept_listing_list_undecided(struct hm_module_ctx *ctx,
                                    const struct hm_role_request *request)
{
    HM_LOCAL(hm_kept_report, merged);
    HM_LOCAL(hm_buf, nodes);
    HM_LOCAL(hm_buf, body);
    const struct hm_records *records = hm_module_records(ctx);
    hm_kept_reports_merge(&merged, records, &nodes);
    json_t *names = json_array();
    bool is_partial = merged.is_partial;
    const struct hm_records *rules = &merged.rules.records;
    HM_EACH(hm_kept_kinds, HM_KEPT_KIND_COUNT, kind) {
        const struct hm_range range = hm_records_range(rules, kind->scope);
        for (size_t i = range.first; i < range.end; i++) {
            if (json_array_size(names) == UNDECIDED_NAMES_MAX) {
                is_partial = true;
                break;
            }
            json_array_append_new(names,
                                  describe_rule(&merged.rules, records, kind, rules->items[i]));
        }
    }
    json_auto_t *reply = json_pack("{s:o, s:o, s:b}", "nodes", hm_json_text(hm_buf_view(&nodes)),
                                   "names", names, "partial", is_partial);
    if (hm_restore_marker_newest(records).generation) {
        const struct hm_view *view = hm_state_view(hm_module_state_machine(ctx));
        json_object_set_new(reply, "due", list_due_nodes(view));
        json_object_set_new(reply, "reported", list_reporting_nodes(records));
    }
    hm_json_append(reply, JSON_COMPACT, &body);
    hm_module_reply(ctx, request->token, &(struct hm_reply){.body = hm_buf_view(&body)});
}
