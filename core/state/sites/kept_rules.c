#include "core/state/sites/kept_rules.h"

#include <hivemind/sites.h>

/* The most bytes that the header of a report, or the sizes of one rule, occupy. */
static constexpr size_t OVERHEAD_BYTES_MAX = 32;
/* With rules of this size, a node inherits from no further report. A compromised node could
 * otherwise exhaust the memory with ever new names. */
static constexpr size_t INHERITED_BYTES_MAX = 16 * HM_KEPT_REPORT_BYTES_MAX;

void hm_kept_rules_fini(struct hm_kept_rules *kept)
{
    hm_records_fini(&kept->records);
    kept->generation = 0;
}

/* ---- encoding ---- */

static void put_rule(struct hm_buf *out, const struct hm_record *rule)
{
    hm_put_u8(out, (uint8_t)(hm_kept_kind_find(rule->scope.text) - hm_kept_kinds));
    hm_wire_put_bytes(out, rule->key);
    hm_wire_put_bytes(out, rule->value);
}

void hm_kept_rules_encode(const struct hm_records *records, struct hm_buf *out)
{
    HM_EACH(hm_kept_kinds, HM_KEPT_KIND_COUNT, kind) {
        const struct hm_range range = hm_records_range(records, kind->scope);
        for (size_t i = range.first; i < range.end; i++) {
            put_rule(out, records->items[i]);
        }
    }
}

/* No command could decide a name with capital letters. */
static bool is_lower_case(struct hm_bytes name)
{
    return !HM_FIND(name.data, name.size, letter, *letter >= 'A' && *letter <= 'Z');
}

void hm_kept_rules_decode(struct hm_kept_rules *kept, struct hm_bytes list)
{
    struct hm_reader in = hm_reader_of(list);
    while (hm_reader_left(&in)) {
        const uint8_t position = hm_get_u8(&in);
        struct hm_record rule = {.key = hm_wire_get_sized(&in, HM_WIRE_TEXT_BYTES_MAX)};
        rule.value = hm_wire_get_sized(&in, HM_WIRE_STORED_BYTES_MAX);
        if (in.bad || position >= HM_KEPT_KIND_COUNT) {
            return;
        }
        const struct hm_kept_kind *kind = &hm_kept_kinds[position];
        rule.scope = hm_name_of(kind->scope);
        if (kind->is_name(rule.key) && is_lower_case(rule.key)) {
            hm_records_load(&kept->records, &rule);
        }
    }
}

/* ---- the comparison with the cluster ---- */

void hm_kept_rules_add_missing(struct hm_kept_rules *kept, const struct hm_records *records)
{
    HM_EACH(hm_kept_kinds, HM_KEPT_KIND_COUNT, kind) {
        const struct hm_range range = hm_records_range(records, kind->scope);
        for (size_t i = range.first; i < range.end; i++) {
            const struct hm_record rule = {records->items[i]->scope, records->items[i]->key};
            if (kind->is_name(rule.key) && !hm_records_of(&kept->records, kind->scope, rule.key)) {
                hm_records_load(&kept->records, &rule);
            }
        }
    }
}

struct decisions {
    const struct hm_records *records;
    const struct hm_records *pending; /* may be nullptr */
    uint64_t marker_index;
};

/* A control node of release 2.1 writes no decisions, so a changed record counts as a decision. */
static bool is_decided(const struct decisions *decisions, const char *scope, struct hm_bytes name)
{
    HM_LOCAL(hm_arena, arena);
    const struct hm_record *record = hm_records_of(decisions->records, scope, name);
    const struct hm_record *decision = hm_records_of(decisions->records, HM_SCOPE_RESTORE,
                                                     hm_restore_decision_key(scope, name, &arena));
    if (decisions->pending && hm_records_of(decisions->pending, scope, name)) {
        return true;
    }
    return (record && record->index > decisions->marker_index) ||
           (decision && decision->index > decisions->marker_index);
}

/* A redirect follows its target, unless the cluster declares the name for another site. */
static bool has_decided_target(const struct decisions *decisions, const struct hm_record *rule,
                               const struct hm_record *record)
{
    HM_LOCAL(hm_arena, arena);
    if (!hm_name_is(&rule->scope, HM_SCOPE_SITES) || rule->value.size == 0) {
        return false;
    }
    const struct hm_bytes target = hm_declared_name_read(rule, &arena).target;
    if (target.size == 0 || !is_decided(decisions, HM_SCOPE_SITES, target)) {
        return false;
    }
    return !record || hm_bytes_equal(hm_declared_name_read(record, &arena).target, target);
}

static bool follows_cluster(const struct decisions *decisions, const struct hm_record *rule)
{
    const struct hm_record *record = hm_records_find(decisions->records, &rule->scope, rule->key);
    if (hm_bytes_equal(rule->value, record ? record->value : (struct hm_bytes){})) {
        return true;
    }
    return is_decided(decisions, rule->scope.text, rule->key) ||
           has_decided_target(decisions, rule, record);
}

void hm_kept_rules_release(struct hm_kept_rules *kept, const struct hm_records *records,
                           const struct hm_records *decided)
{
    const struct hm_restore_marker marker = hm_restore_marker_find(records, kept->generation);
    const struct decisions decisions = {records, decided, marker.index};
    struct hm_records remaining = {};
    HM_EACH(kept->records.items, kept->records.count, rule) {
        const bool is_keepable =
            marker.generation && marker.level >= hm_kept_kind_find((*rule)->scope.text)->level;
        if (is_keepable && !follows_cluster(&decisions, *rule)) {
            hm_records_load(&remaining, *rule);
        }
    }
    hm_records_fini(&kept->records);
    kept->records = remaining;
}

const struct hm_records *hm_kept_rules_apply(const struct hm_kept_rules *kept,
                                             const struct hm_records *records,
                                             struct hm_site_preview *overlay)
{
    if (kept->records.count == 0) {
        return records;
    }
    hm_site_preview_replace(overlay, records, &kept->records);
    return &overlay->records;
}

/* `record` may be nullptr. */
static bool is_site(const struct hm_record *record)
{
    HM_LOCAL(hm_arena, arena);
    return record && record->value.size && hm_declared_name_read(record, &arena).target.size == 0;
}

static bool is_site_on_any_side(const struct hm_records *records, const struct hm_record *rule)
{
    return is_site(rule) || is_site(hm_records_of(records, HM_SCOPE_SITES, rule->key));
}

struct hm_bytes hm_kept_rules_find_site(const struct hm_kept_rules *kept,
                                        const struct hm_records *records,
                                        const struct hm_record *rule, struct hm_arena *arena)
{
    if (is_site_on_any_side(records, rule)) {
        return rule->key;
    }
    const struct hm_record *restored = hm_records_of(records, HM_SCOPE_SITES, rule->key);
    const struct hm_bytes target = hm_declared_name_read(restored ? restored : rule, arena).target;
    /* A partial or forged report can have a redirect without its site. */
    const struct hm_record *site = hm_records_of(&kept->records, HM_SCOPE_SITES, target);
    return site && is_site_on_any_side(records, site) ? (struct hm_bytes){} : target;
}

/* ---- reports ---- */

void hm_kept_report_fini(struct hm_kept_report *report)
{
    hm_kept_rules_fini(&report->rules);
}

void hm_kept_report_write(const struct hm_kept_rules *kept, const struct hm_records *records,
                          struct hm_buf *out)
{
    const uint64_t newest_generation = hm_restore_marker_newest(records).generation;
    if (!newest_generation) {
        return;
    }
    HM_LOCAL(hm_buf, list);
    size_t count = 0;
    HM_EACH(hm_kept_kinds, HM_KEPT_KIND_COUNT, kind) {
        const struct hm_range range = hm_records_range(&kept->records, kind->scope);
        for (size_t i = range.first; i < range.end && count < HM_KEPT_REPORT_NAMES_MAX; i++) {
            const struct hm_record *rule = kept->records.items[i];
            const size_t size = rule->key.size + rule->value.size + 2 * OVERHEAD_BYTES_MAX;
            if (list.size + size <= HM_KEPT_REPORT_BYTES_MAX) {
                put_rule(&list, rule);
                count++;
            }
        }
    }
    hm_put_varint(out, newest_generation);
    hm_put_varint(out, kept->generation);
    hm_put_u8(out, count < kept->records.count);
    hm_buf_append(out, list.data, list.size);
}

void hm_kept_report_read(struct hm_kept_report *report, const struct hm_records *records,
                         struct hm_bytes value)
{
    struct hm_reader in = hm_reader_of(value);
    (void)hm_get_varint(&in); /* see hm_kept_report_is_current */
    report->rules.generation = hm_get_varint(&in);
    const bool is_partial = hm_get_u8(&in) != 0;
    if (in.bad || value.size > HM_KEPT_REPORT_BYTES_MAX) {
        return;
    }
    hm_kept_rules_decode(&report->rules, hm_get_bytes(&in, hm_reader_left(&in)));
    hm_kept_rules_release(&report->rules, records, nullptr);
    /* A node that is gone would never report its further names. */
    report->is_partial = is_partial && report->rules.records.count > 0;
}

bool hm_kept_report_is_current(const struct hm_records *records, struct hm_bytes value)
{
    struct hm_reader in = hm_reader_of(value);
    const uint64_t generation = hm_restore_marker_newest(records).generation;
    return generation && hm_get_varint(&in) == generation;
}

/* A name retains its rule, unless the reported rules are kept since a later restore. */
static void add_reported_rules(struct hm_kept_rules *sum, const struct hm_kept_rules *reported)
{
    const struct hm_records *rules = &reported->records;
    const bool is_later = sum->records.count == 0 || reported->generation > sum->generation;
    if (is_later && rules->count) {
        sum->generation = reported->generation;
    }
    HM_EACH(rules->items, rules->count, rule) {
        if (is_later || !hm_records_find(&sum->records, &(*rule)->scope, (*rule)->key)) {
            hm_records_load(&sum->records, *rule);
        }
    }
}

void hm_kept_reports_merge(struct hm_kept_report *merged, const struct hm_records *records,
                           struct hm_buf *nodes)
{
    const struct hm_range range = hm_records_range(records, HM_SCOPE_KEPT_RULES);
    for (size_t i = range.first; i < range.end; i++) {
        HM_LOCAL(hm_kept_report, report);
        hm_kept_report_read(&report, records, records->items[i]->value);
        merged->is_partial |= report.is_partial;
        add_reported_rules(&merged->rules, &report.rules);
        if (nodes && report.rules.records.count) {
            hm_buf_printf(nodes, "%s%.*s", nodes->size ? ", " : "",
                          HM_TEXT(records->items[i]->key));
        }
    }
}

bool hm_kept_report_is_due(const struct hm_records *records, const struct hm_member *member)
{
    if (!hm_member_has_role(member, HM_NGINX_ROLE)) {
        return false;
    }
    const struct hm_name key = hm_name_lower(&member->name);
    const struct hm_record *record =
        hm_records_of(records, HM_SCOPE_KEPT_RULES, hm_name_bytes(&key));
    return hm_restore_marker_newest(records).generation &&
           !(record && hm_kept_report_is_current(records, record->value));
}

/* ---- inheritance ---- */

static size_t measure_rules(const struct hm_records *rules)
{
    return HM_SUM(rules->items, rules->count, rule,
                  (*rule)->key.size + (*rule)->value.size + OVERHEAD_BYTES_MAX);
}

void hm_kept_rules_inherit(struct hm_kept_rules *kept, const struct hm_records *records)
{
    const struct hm_range range = hm_records_range(records, HM_SCOPE_KEPT_RULES);
    bool has_current_report = false;
    for (size_t i = range.first; i < range.end; i++) {
        has_current_report |= hm_kept_report_is_current(records, records->items[i]->value);
    }
    for (size_t i = range.first; i < range.end; i++) {
        const struct hm_bytes value = records->items[i]->value;
        const bool is_outdated = has_current_report && !hm_kept_report_is_current(records, value);
        if (!is_outdated && measure_rules(&kept->records) < INHERITED_BYTES_MAX) {
            HM_LOCAL(hm_kept_report, report);
            hm_kept_report_read(&report, records, value);
            add_reported_rules(kept, &report.rules);
        }
    }
}
