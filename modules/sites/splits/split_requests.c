#include "modules/sites/splits/split_requests.h"

#include "core/private_api/availability_calls.h"
#include "core/service/refusals.h"
#include "core/service/traffic_split.h"
#include "core/state/sites/declared_sites.h"
#include "modules/lib/output/show.h"
#include "modules/sites/confirmed_changes.h"
#include "modules/sites/setting_review.h"
#include "ngx_hivemind/protocol/requests.h"

#include <hivemind/records.h>

#include <jansson.h>

/* The most virtual hosts that a reply lists for one split. */
#define EXCLUDED_VHOSTS_MAX 8u
#define LOSSES_MAX          128u /* keeps a reply within its size limit */

/* A change, with the values of its record parsed. */
struct split_change {
    struct hm_name service; /* in lower case */
    struct hm_split split;
    struct hm_split previous;
};

static json_t *list_shares(const struct hm_split *split)
{
    json_t *shares = json_object();
    HM_EACH(split->shares, split->count, share) {
        json_object_set_new(shares, share->tag.text, json_integer(share->percent));
    }
    return shares;
}

/* ---- instances ---- */

/* Returns true if share `index` is above 0, and no instance can take it. */
static bool is_share_empty(const struct hm_service_availability *service,
                           const struct hm_split *split, uint32_t index)
{
    return split->shares[index].percent && !(service->all.filled_shares & (1u << index));
}

/* Returns HM_OK if every tag with a share has a healthy instance. Otherwise appends the reason to
 * `why`. */
static enum hm_status check_instances(const struct hm_module_ctx *ctx,
                                      const struct split_change *change, struct hm_buf *why)
{
    const char *service = change->service.text;
    HM_LOCAL(hm_service_availability, availability);
    hm_module_evaluate_split(ctx, &change->service, &change->split, &availability);
    if (hm_instance_set_evaluate(&availability.all).cause == HM_CAUSE_NO_INSTANCE) {
        hm_buf_printf(why,
                      "cannot split service %s: no host announces it. To list all services, run "
                      "`hivemind services`",
                      service);
        return HM_NOT_FOUND;
    }
    for (uint32_t i = 0; i < change->split.count; i++) {
        const struct hm_split_share *share = &change->split.shares[i];
        if (is_share_empty(&availability, &change->split, i)) {
            bool is_tagged = availability.all.tagged_shares & (1u << i);
            hm_buf_printf(
                why,
                "cannot send %u%% of the requests to the tag '%s': no healthy instance of "
                "%s has that tag%s. Run `hivemind services %s` to list the instances",
                share->percent, share->tag.text, service,
                is_tagged ? " (drained and backup instances do not count)" : "", service);
            return HM_CONFLICT;
        }
    }
    return HM_OK;
}

/* Adds to `out` where the split excludes every healthy instance: in the whole service, or in some
 * of its virtual hosts. */
static void describe_exclusions(const struct hm_service_availability *service, json_t *out)
{
    json_t *excluded = json_array();
    HM_EACH(service->sites, service->site_count, site) {
        bool is_site = site->is_granted && site->role == HM_SITE_ROLE_SITE;
        const struct hm_instance_set instances =
            hm_service_availability_select(service, site->vhost);
        bool has_healthy = hm_instance_set_has_passing(&instances);
        if (is_site && has_healthy && json_array_size(excluded) < EXCLUDED_VHOSTS_MAX &&
            hm_cause_is_split(hm_service_availability_of(service, site->vhost).cause)) {
            json_array_append_new(excluded, hm_json_text(site->vhost));
        }
    }
    json_object_set_new(
        out, "excludes_all",
        json_boolean(hm_cause_is_split(hm_instance_set_evaluate(&service->all).cause)));
    json_object_set_new(out, "excluded_vhosts", excluded);
}

/* Appends a loss for each route or login from the site of `loss` to the service. */
static void show_route_losses(const struct hm_module_ctx *ctx, const struct hm_name *service,
                              struct hm_loss *loss, json_t *list)
{
    HM_LOCAL(hm_arena, arena);
    struct hm_declared_name declared;
    if (!hm_declared_name_find(hm_module_records(ctx), loss->vhost, &arena, &declared)) {
        return;
    }
    struct hm_bytes prefix;
    size_t cursor = 0;
    while (json_array_size(list) < LOSSES_MAX &&
           hm_site_next_dependent_prefix(&declared.site, service, &cursor, &prefix)) {
        hm_show_losses(service, &(struct hm_losses){loss, 1}, list);
        json_object_set_new(json_array_get(list, json_array_size(list) - 1), "path",
                            hm_json_text(prefix));
    }
}

enum loss_kinds : uint8_t { ALL_LOSSES, REFUSING_LOSSES };

/* Returns what becomes unavailable if the split `to` replaces the split `from`. */
static json_t *list_losses(const struct hm_module_ctx *ctx, const struct hm_name *service,
                           const struct hm_split *from, const struct hm_split *to,
                           enum loss_kinds kinds)
{
    HM_LOCAL(hm_service_availability, before);
    HM_LOCAL(hm_service_availability, after);
    HM_LOCAL(hm_losses, losses);
    json_t *list = json_array();
    hm_module_evaluate_split(ctx, service, from, &before);
    hm_module_evaluate_split(ctx, service, to, &after);
    hm_availability_losses(&before, &after, &losses);
    for (size_t i = 0; i < losses.count && json_array_size(list) < LOSSES_MAX; i++) {
        struct hm_loss *loss = &losses.items[i];
        if (!hm_loss_is_reported(loss) ||
            (kinds == REFUSING_LOSSES && !hm_loss_refuses(HM_REVIEWED_SPLIT, loss))) {
            continue;
        }
        if (loss->target == HM_TARGET_ROUTE) {
            show_route_losses(ctx, service, loss, list);
        } else {
            hm_show_losses(service, &(struct hm_losses){loss, 1}, list);
        }
    }
    return list;
}

/* Returns HM_OK if every working site and route keeps an instance. Otherwise appends the reason to
 * `why`. A rollback that drops a name of the new version looks exactly like a switch to a version
 * that lacks a name, so only the operator can tell them apart. */
static enum hm_status check_sites(const struct hm_module_ctx *ctx,
                                  const struct split_change *change, struct hm_buf *why)
{
    json_auto_t *losses =
        list_losses(ctx, &change->service, &change->previous, &change->split, REFUSING_LOSSES);
    const json_t *first = json_array_get(losses, 0);
    if (!first) {
        return HM_OK;
    }
    hm_buf_printf(why, "cannot change the split of %s: %s%s%s would become unavailable",
                  change->service.text, hm_json_text_at(first, "site"),
                  hm_json_text_at(first, "path"),
                  json_array_size(losses) > 1 ? " and other sites or routes" : "");
    hm_buf_append_text(why, ". Also list the tag that serves the name, as TAG=0. To give up the "
                            "name, as in a rollback, add --force");
    return HM_CONFLICT;
}

/* Adds the exclusions of the new split to `out`, and what the change makes unavailable. */
static void describe_effect(const struct hm_module_ctx *ctx, const struct split_change *change,
                            json_t *out)
{
    HM_LOCAL(hm_service_availability, after);
    const struct hm_name *service = &change->service;
    hm_module_evaluate_split(ctx, service, &change->split, &after);
    describe_exclusions(&after, out);
    json_object_set_new(out, "losses",
                        list_losses(ctx, service, &change->previous, &change->split, ALL_LOSSES));
    json_auto_t *undo_losses =
        list_losses(ctx, service, &change->split, &change->previous, REFUSING_LOSSES);
    json_object_set_new(out, "undo_needs_force", json_boolean(json_array_size(undo_losses) > 0));
}

/* ---- listing ---- */

static json_t *describe_split(const struct hm_module_ctx *ctx, const struct hm_name *service,
                              const struct hm_split *split)
{
    HM_LOCAL(hm_service_availability, availability);
    hm_module_evaluate_split(ctx, service, split, &availability);
    json_t *unavailable = json_array();
    for (uint32_t i = 0; i < split->count; i++) {
        if (is_share_empty(&availability, split, i)) {
            json_array_append_new(unavailable, json_string(split->shares[i].tag.text));
        }
    }
    json_t *description = json_pack("{s:s, s:o, s:o}", "service", service->text, "shares",
                                    list_shares(split), "unavailable", unavailable);
    describe_exclusions(&availability, description);
    return description;
}

/* Omits invalid records, which nginx also ignores. */
void hm_split_requests_list(struct hm_module_ctx *ctx, const struct hm_role_request *request)
{
    json_t *list = json_array();
    const struct hm_module_record *record;
    for (size_t cursor = 0; (record = hm_role_next_record(ctx, HM_SCOPE_SPLITS, &cursor));) {
        struct hm_name service;
        struct hm_split split;
        if (hm_name_set(&service, (const char *)record->key.data, record->key.size) &&
            hm_name_is_service(&service) && hm_split_read(record->value, &split, NULL) &&
            split.count) {
            json_array_append_new(list, describe_split(ctx, &service, &split));
        }
    }
    hm_confirmed_changes_reply(ctx, request->token, 0, list);
}

void hm_split_requests_get(struct hm_module_ctx *ctx, const struct hm_role_request *request)
{
    const struct hm_module_record *record = hm_role_record(ctx, HM_SCOPE_SPLITS, request->body);
    hm_module_reply(ctx, request->token,
                    &(struct hm_reply){.body = record ? record->value : (struct hm_bytes){0}});
}

/* ---- changes ---- */

/* Parses and validates a request. Returns an error status after appending the reason to `why`. */
static enum hm_status read_change(struct hm_module_ctx *ctx, struct hm_bytes body,
                                  struct hm_confirmed_change *pending, struct hm_buf *why)
{
    struct hm_bytes line = {0};
    struct split_change change = {};
    (void)hm_text_line(&body, &line);
    if (!hm_confirmed_change_read_head(pending, ctx, &line, why) ||
        !hm_split_read(body, &change.split, why)) {
        return HM_BAD_ARGUMENT;
    }
    change.service = pending->service;
    bool is_forced = hm_text_is(hm_text_word(&line), "force");
    if (!is_forced &&
        hm_setting_review_versions_disagree(ctx, &change.service, &change.split, why)) {
        hm_buf_append_text(why, ", or use --force. The split was not changed");
        return HM_CONFLICT;
    }
    hm_split_write(&change.split, &pending->value);
    hm_confirmed_change_read_previous(pending, ctx);
    (void)hm_split_read(hm_buf_view(&pending->previous), &change.previous, nullptr);
    enum hm_status status = change.split.count ? check_instances(ctx, &change, why) : HM_OK;
    return status == HM_OK && !is_forced ? check_sites(ctx, &change, why) : status;
}

static void explain_failure(const struct hm_confirmed_change *change, enum hm_status status,
                            struct hm_bytes cause, struct hm_buf *why)
{
    const char *service = change->service.text;
    if (status == HM_CONFLICT) {
        hm_buf_printf(why, "cannot change the split of %s: it was changed at the same time. ",
                      service);
    } else {
        hm_buf_printf(why, "cannot commit the split of %s: %.*s. ", service, HM_TEXT(cause));
    }
    if (status == HM_FULL) {
        hm_buf_append_text(why, "Run `hivemind split` to list the splits, and `hivemind split "
                                "NAME --clear` to end a split");
    } else {
        hm_buf_printf(why, "Run `hivemind split %s` to see the current split%s", service,
                      status == HM_CONFLICT ? "" : HM_SPLIT_ROLLBACK_ADVICE);
    }
}

static void describe_change(const struct hm_module_ctx *ctx,
                            const struct hm_confirmed_change *committed, json_t *report)
{
    struct split_change change = {.service = committed->service};
    (void)hm_split_read(hm_buf_view(&committed->value), &change.split, nullptr);
    (void)hm_split_read(hm_buf_view(&committed->previous), &change.previous, nullptr);
    json_object_set_new(report, "shares", list_shares(&change.split));
    json_object_set_new(report, "previous", list_shares(&change.previous));
    if (committed->is_previous_kept) {
        json_object_set_new(report, "previous_kept", json_true());
    }
    describe_effect(ctx, &change, report);
    bool is_mixed = hm_setting_review_mixes_protocols(ctx, &change.service, &change.split);
    json_object_set_new(report, "mixed_protocols", json_boolean(is_mixed));
}

static const struct hm_confirmed_kind split_kind = {HM_SCOPE_SPLITS, HM_NGINX_REQUEST_SPLIT,
                                                    explain_failure, describe_change};

void hm_split_requests_set(struct hm_module_ctx *ctx, const struct hm_role_request *request)
{
    HM_LOCAL(hm_confirmed_change, change);
    HM_LOCAL(hm_buf, why);
    change.kind = &split_kind;
    change.token = request->token;
    enum hm_status status = read_change(ctx, request->body, &change, &why);
    if (status != HM_OK) {
        hm_module_reply(ctx, request->token,
                        &(struct hm_reply){.status = status, .reason = hm_buf_view(&why)});
        return;
    }
    hm_confirmed_changes_begin(ctx, &change);
}
