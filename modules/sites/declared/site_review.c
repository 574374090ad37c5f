#include "modules/sites/declared/site_review.h"

#include "core/node/catalog/module_hosts.h"
#include "core/node/catalog/service_index.h"
#include "core/node/module_sites.h"
#include "core/node/runtime/node_struct.h"
#include "core/plugin_host/output/json.h"
#include "core/state/sites/declared_sites.h"
#include "modules/sites/declared/decision_preview.h"
#include "modules/sites/declared/direct_port_review.h"
#include "modules/sites/declared/effect_text.h"
#include "modules/sites/declared/guard_review.h"
#include "modules/sites/declared/index_script_review.h"
#include "modules/sites/declared/login_support.h"
#include "modules/sites/declared/open_route_review.h"
#include "modules/sites/declared/password_review.h"
#include "modules/sites/declared/site_requests.h"
#include "modules/sites/declared/upstream_review.h"
#include "modules/sites/site_file/redirect_loops.h"

#include <hivemind/dns_zones.h>
#include <hivemind/records.h>

#define RECORD_WARNINGS_MAX 64u
/* The most different reports of kept rules with which a change is compared. */
static constexpr size_t REPORTS_MAX = 8;

/* ---- DNS ---- */

/* Returns false, and appends the reason, if the declaration would take the DNS name SERVICE.ZONE
 * from the instances of another service. */
static bool check_name(const struct hm_module_ctx *ctx, const struct hm_planned_name *planned,
                       struct hm_buf *why)
{
    struct hm_bytes name = planned->name;
    const uint8_t *dot = name.size ? memchr(name.data, '.', name.size) : NULL;
    struct hm_name label;
    if (planned->action != HM_SITE_DECLARE || !dot || !ctx->node->catalog ||
        !hm_name_set(&label, (const char *)name.data, (size_t)(dot - name.data))) {
        return true;
    }
    const struct hm_bytes zone = {dot + 1, name.size - label.size - 1};
    bool is_service_name = hm_role_record(ctx, HM_SCOPE_ZONES, zone) &&
                           hm_service_index_find(hm_catalog_offers(ctx->node->catalog), &label);
    if (!is_service_name || hm_name_equal_nocase(&label, &planned->after.site.service)) {
        return true;
    }
    if (hm_site_is_declared(hm_module_records(ctx), name) ||
        hm_catalog_is_granted(ctx->node->catalog, name, &label)) {
        return true; /* the name already resolves to nginx */
    }
    hm_buf_printf(why,
                  "cannot declare %.*s: the name resolves to the instances of the service %s, "
                  "whose clients would reach nginx instead. Nothing was changed. Use another name, "
                  "or run `hivemind site apply` with --take-over",
                  HM_TEXT(name), label.text);
    return false;
}

/* Returns the type of a static record that selects the address of a name, or NULL. */
static const char *find_address_record(const struct hm_module_ctx *ctx, struct hm_bytes name)
{
    static const struct {
        uint16_t number;
        const char *name;
    } types[] = {{1, "A"}, {28, "AAAA"}, {5, "CNAME"}};
    char text[HM_DOMAIN_MAX + 1];
    if (!hm_text_copy(name, text, sizeof text)) {
        return NULL;
    }
    char *zone = text;
    while (!hm_role_record(ctx, HM_SCOPE_ZONES, hm_bytes_of_text(zone))) {
        zone = strchr(zone, '.');
        if (!zone) {
            return NULL;
        }
        zone++;
    }
    if (zone > text) {
        zone[-1] = '\0';
    }
    HM_EACH(types, HM_COUNT(types), type) {
        if (hm_dns_zone_has_static_record(ctx, zone, zone > text ? text : "@", type->number)) {
            return type->name;
        }
    }
    return NULL;
}

static json_t *warn_of_static_records(const struct hm_module_ctx *ctx,
                                      const struct hm_site_batch *batch)
{
    json_t *warnings = json_array();
    HM_EACH(batch->names, batch->name_count, planned) {
        bool is_new = planned->action == HM_SITE_DECLARE &&
                      !hm_role_record(ctx, HM_SCOPE_VHOSTS, planned->name);
        const char *type = is_new ? find_address_record(ctx, planned->name) : NULL;
        if (type && json_array_size(warnings) < RECORD_WARNINGS_MAX) {
            json_array_append_new(
                warnings,
                json_sprintf("%.*s has a static %s record, but resolves to nginx while the name is "
                             "declared, unless the zone's `sources` prefer static records. To keep "
                             "the record, use another name",
                             HM_TEXT(planned->name), type));
        }
    }
    return warnings;
}

/* ---- redirects ---- */

static bool find_in_records(const void *records, struct hm_bytes name, struct hm_arena *arena,
                            struct hm_declared_name *out)
{
    return hm_declared_name_find(records, name, arena, out);
}

static bool has_redirect(const struct hm_declared_name *name)
{
    return name->target.size || hm_site_only_redirects(&name->site) ||
           HM_FIND(name->site.routes, name->site.routes_count, route, route->redirect.size);
}

/* A changed site can close a loop that is only found at an unchanged site. */
static bool adds_redirect_loop(const struct hm_records *records,
                               const struct hm_site_preview *preview, struct hm_buf *why)
{
    if (!HM_FIND(preview->batch.names, preview->batch.name_count, planned,
                 planned->action == HM_SITE_DECLARE && has_redirect(&planned->after))) {
        return false;
    }
    const struct hm_declared_names before = {find_in_records, records};
    const struct hm_declared_names after = {find_in_records, &preview->records};
    const struct hm_range sites = hm_records_range(&preview->records, HM_SCOPE_SITES);
    for (size_t i = sites.first; i < sites.end; i++) {
        HM_LOCAL(hm_arena, arena);
        const struct hm_declared_name name =
            hm_declared_name_read(preview->records.items[i], &arena);
        if (hm_site_has_new_redirect_loop(&name.site, &after, &before, why)) {
            return true;
        }
    }
    return false;
}

/* ---- the comparison ---- */

struct instance_listener {
    hm_instance_visitor *visitor;
    void *context;
};

static void pass_instance(void *context, const struct hm_module_instance *instance)
{
    const struct instance_listener *listener = context;
    listener->visitor(listener->context, hm_module_hosts_service(instance));
}

static void visit_instances(const void *ctx, const struct hm_name *service,
                            hm_instance_visitor *visitor, void *context)
{
    hm_module_instances(ctx, service, pass_instance, &(struct instance_listener){visitor, context});
}

/* Returns true if an announced name becomes a site of its service, and so gets further instances
 * (rule 2). */
static bool adds_instances(const struct hm_site_effect *effect)
{
    const struct hm_site_location *before = &effect->before, *after = &effect->after;
    return effect->kind == HM_SITE_EFFECT_CHANGED && hm_text_is(effect->path, "/") &&
           before->instances.count > 0 && after->instances.count > before->instances.count &&
           !(before->rules->traits & HM_SITE_DECLARED) && after->rules->traits & HM_SITE_DECLARED &&
           hm_name_equal_nocase(before->path.service, after->path.service);
}

static void warn_of_added_instances(const struct hm_site_effects *effects, json_t *warnings)
{
    size_t count = 0;
    HM_EACH(effects->items, effects->count, effect) {
        if (adds_instances(effect) && count++ < HM_SITE_FINDINGS_MAX) {
            json_array_append_new(
                warnings,
                json_sprintf("%.*s gets %zu instances instead of %zu, because all instances of %s "
                             "without --vhost also serve a declared name. To keep a preview on its "
                             "own instances, declare a wildcard above its name instead (see "
                             "`hivemind help declared-sites`)",
                             HM_TEXT(effect->name), effect->after.instances.count,
                             effect->before.instances.count, effect->after.path.service->text));
        }
    }
}

static void review_routes(const struct hm_records *records, const struct hm_site_batch *batch,
                          json_t *effects, json_t *warnings)
{
    json_auto_t *bypasses = json_array(); /* has its own limit */
    HM_EACH(batch->names, batch->name_count, planned) {
        if (planned->action == HM_SITE_DECLARE && planned->after.site.routes_count) {
            HM_LOCAL(hm_arena, arena);
            struct hm_declared_name before = {};
            (void)hm_declared_name_find(records, planned->name, &arena, &before);
            hm_open_route_review_warn(&before.site, &planned->after.site, warnings);
            hm_index_script_review(&before.site, &planned->after.site, bypasses);
        }
    }
    json_array_extend(effects, bypasses);
}

static json_t *describe_refusal(enum hm_status status, struct hm_bytes reason, json_int_t change)
{
    return json_pack("{s:i, s:o, s:I}", "status", (int)status, "reason", hm_json_text(reason),
                     "change", change);
}

/* Appends the items that are not among the earlier items of an array. */
static void add_new_items(json_t *array, const json_t *items)
{
    const size_t earlier_count = json_array_size(array);
    json_t *item;
    size_t i;
    json_array_foreach(items, i, item) {
        size_t same = 0;
        while (same < earlier_count && !json_equal(json_array_get(array, same), item)) {
            same++;
        }
        if (same == earlier_count) {
            json_array_append(array, item);
        }
    }
}

/* Adds the effects and the warnings for an nginx node that has the records `before`. */
static void compare_records(const struct hm_module_ctx *ctx, const struct hm_records *before,
                            const struct hm_site_preview *preview, json_t *review)
{
    HM_LOCAL(hm_site_effects, effects);
    struct hm_view view = *hm_state_view(hm_module_state_machine(ctx));
    view.records = *before;
    hm_sites_compare(before, preview, &(struct hm_instance_source){visit_instances, ctx}, &effects);
    json_auto_t *list = hm_site_effects_to_json(&effects);
    json_auto_t *warnings = json_array();
    warn_of_added_instances(&effects, warnings);
    hm_login_support_review(ctx, &preview->batch, list, warnings);
    hm_password_review_warn(hm_module_records(ctx), &preview->batch, warnings);
    review_routes(before, &preview->batch, list, warnings);
    hm_direct_port_review_warn(ctx, before, preview, warnings);
    hm_guard_review(before, preview, list);
    hm_upstream_review(&view, preview, list);
    add_new_items(json_object_get(review, "effects"), list);
    add_new_items(json_object_get(review, "warnings"), warnings);
}

/* ---- after a restore ---- */

static void warn_of_unknown_rules(json_t *review, struct hm_bytes node)
{
    json_array_append_new(json_object_get(review, "warnings"),
                          json_sprintf("%.*s may keep rules from before the restore that this "
                                       "command could not compare with the change",
                                       HM_TEXT(node)));
}

/* Compares the change with each different report, so that a compromised node cannot hide the
 * effects on the other nodes. Returns false if there is no report. */
static bool compare_kept_rules(const struct hm_module_ctx *ctx,
                               const struct hm_site_preview *change, struct hm_bytes decided,
                               json_t *review)
{
    const struct hm_view *view = hm_state_view(hm_module_state_machine(ctx));
    HM_EACH(view->members.items, view->members.count, member) {
        if (hm_kept_report_is_due(&view->records, *member)) {
            warn_of_unknown_rules(review, hm_name_bytes(&(*member)->name));
        }
    }
    struct hm_bytes compared[REPORTS_MAX];
    size_t count = 0;
    const struct hm_module_record *record;
    for (size_t cursor = 0; (record = hm_role_next_record(ctx, HM_SCOPE_KEPT_RULES, &cursor));) {
        if (HM_FIND(compared, count, value, hm_bytes_equal(*value, record->value))) {
            continue;
        }
        HM_LOCAL(hm_kept_report, report);
        HM_LOCAL(hm_decision_preview, preview);
        hm_kept_report_read(&report, &view->records, record->value);
        if (report.is_partial || count == REPORTS_MAX) {
            warn_of_unknown_rules(review, record->key);
        }
        if (count < REPORTS_MAX) {
            compared[count++] = record->value;
            hm_decision_preview_make(&preview, &view->records, change, decided, &report.rules);
            compare_records(ctx, &preview.before.records, &preview.after, review);
        }
    }
    return count > 0;
}

/* ---- the request ---- */

static json_t *review_request(const struct hm_module_ctx *ctx,
                              const struct hm_request_sites *request, struct hm_bytes decided)
{
    HM_LOCAL(hm_site_preview, preview);
    HM_LOCAL(hm_buf, why);
    const struct hm_site_batch *batch = &preview.batch;
    if (!hm_site_preview_make(&preview, hm_module_state_machine(ctx), request)) {
        const struct hm_site_refusal *refusal = &batch->refusal;
        /* The reason of the state machine has no room for the advice. */
        if (refusal->code != HM_SITE_REFUSAL_NOT_ALLOWED ||
            !hm_module_vhost_is_denied(ctx, refusal->name, &why)) {
            hm_buf_set(&why, hm_buf_view(&batch->reason));
        }
        return describe_refusal(batch->status, hm_buf_view(&why),
                                refusal->name.size ? (json_int_t)refusal->change : -1);
    }
    HM_EACH(batch->names, batch->name_count, planned) {
        if (!request->take_over && !check_name(ctx, planned, &why)) {
            return describe_refusal(HM_CONFLICT, hm_buf_view(&why), planned->change);
        }
    }
    if (adds_redirect_loop(hm_module_records(ctx), &preview, &why)) {
        return describe_refusal(HM_BAD_ARGUMENT, hm_buf_view(&why), -1);
    }
    json_t *review =
        json_pack("{s:[], s:o}", "effects", "warnings", warn_of_static_records(ctx, batch));
    if (decided.size == 0 || !compare_kept_rules(ctx, &preview, decided, review)) {
        compare_records(ctx, hm_module_records(ctx), &preview, review);
    }
    return review;
}

void hm_site_review_on_request(struct hm_module_ctx *ctx, const struct hm_role_request *request)
{
    HM_LOCAL(hm_arena, arena);
    HM_LOCAL(hm_buf, body);
    struct hm_sites_command command;
    struct hm_bytes decided;
    if (!hm_site_requests_accept(ctx, request, &arena, &command, &decided)) {
        return;
    }
    json_auto_t *review = review_request(ctx, &command.request, decided);
    hm_json_append(review, JSON_COMPACT, &body);
    hm_module_reply(ctx, request->token, &(struct hm_reply){.body = hm_buf_view(&body)});
}
