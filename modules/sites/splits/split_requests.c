#include "modules/sites/splits/split_requests.h"

#include "core/base/memory.h"
#include "core/private_api/availability_calls.h"
#include "core/programs/hivemind/output/show.h"
#include "core/service/availability.h"
#include "core/service/traffic_split.h"
#include "core/state/sites/declared_sites.h"
#include "core/state/sites/kept_rules.h"
#include "modules/sites/nginx_fanout.h"
#include "modules/sites/setting_review.h"
#include "ngx_hivemind/protocol/requests.h"

#include <hivemind/records.h>

#include <jansson.h>
#include <stdlib.h>

#define CHANGES_MAX 64u
/* The most virtual hosts that a reply lists for one split. */
#define EXCLUDED_VHOSTS_MAX 8u
#define LOSSES_MAX          128u /* keeps a reply within its size limit */
/* The intervals at which a change reads this node's records, before and after they have the split.
 */
#define RECORD_CHECK_FIRST_MS 2u
#define RECORD_CHECK_MS       250u
/* An nginx node that restarts, as on a reload, loses the request. */
#define POLL_TIMEOUT_MS 1000u
/* The least time for the commit, however short the wait for nginx is. */
#define COMMIT_MS_MIN 1000u

/* A request to set or end a split that has no reply yet. */
struct hm_split_change {
    uint64_t token;
    struct hm_name service; /* in lower case */
    struct hm_split split;
    struct hm_split previous;
    hm_ms until;
    uint64_t write;                /* the pending write; 0: the split is committed */
    uint64_t index;                /* of the commit */
    bool is_seen;                  /* this node's records have had the split */
    struct hm_nginx_fanout fanout; /* a node is done when it applies the split */
};

static void refuse_request(struct hm_module_ctx *ctx, uint64_t token, enum hm_status status,
                           struct hm_bytes reason)
{
    hm_module_reply(ctx, token, &(struct hm_reply){.status = status, .reason = reason});
}

/* Replies with `json`, and frees it. */
static void reply_json(struct hm_module_ctx *ctx, uint64_t token, uint64_t index, json_t *json)
{
    HM_AUTO_FREE char *text = json_dumps(json, JSON_COMPACT);
    json_decref(json);
    hm_module_reply(ctx, token, &(struct hm_reply){.index = index, .body = hm_bytes_of_text(text)});
}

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
                                      const struct hm_split_change *change, struct hm_buf *why)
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
 * of its virtual hosts. Such a split is not refused, because a rollback must also work if the new
 * version has added a virtual host. */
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

/* Adds the exclusions of the new split to `out`, and what the change makes unavailable. */
static void describe_effect(const struct hm_module_ctx *ctx, const struct hm_split_change *change,
                            json_t *out)
{
    HM_LOCAL(hm_service_availability, before);
    HM_LOCAL(hm_service_availability, after);
    HM_LOCAL(hm_losses, losses);
    json_t *list = json_array();
    hm_module_evaluate_split(ctx, &change->service, &change->previous, &before);
    hm_module_evaluate_split(ctx, &change->service, &change->split, &after);
    describe_exclusions(&after, out);
    hm_availability_losses(&before, &after, &losses);
    for (size_t i = 0; i < losses.count && json_array_size(list) < LOSSES_MAX; i++) {
        struct hm_loss *loss = &losses.items[i];
        const struct hm_site_instances *site = hm_service_availability_find(&before, loss->vhost);
        if (site && site->role == HM_SITE_ROLE_ROUTE) {
            show_route_losses(ctx, &change->service, loss, list);
        } else {
            hm_show_losses(&change->service, &(struct hm_losses){loss, 1}, list);
        }
    }
    json_object_set_new(out, "losses", list);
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
    reply_json(ctx, request->token, 0, list);
}

void hm_split_requests_get(struct hm_module_ctx *ctx, const struct hm_role_request *request)
{
    const struct hm_module_record *record = hm_role_record(ctx, HM_SCOPE_SPLITS, request->body);
    hm_module_reply(ctx, request->token,
                    &(struct hm_reply){.body = record ? record->value : (struct hm_bytes){0}});
}

/* ---- changes ---- */

static const struct hm_module_record *find_record(const struct hm_module_ctx *ctx,
                                                  const struct hm_split_change *change)
{
    return hm_role_record(ctx, HM_SCOPE_SPLITS, hm_name_bytes(&change->service));
}

/* Parses and validates a request. Returns an error status after appending the reason to `why`. */
static enum hm_status read_change(struct hm_module_ctx *ctx, struct hm_bytes body,
                                  struct hm_split_change *change, struct hm_buf *why)
{
    struct hm_bytes line = {0};
    struct hm_name timeout;
    (void)hm_text_line(&body, &line);
    if (!hm_text_name(&line, &change->service) || !hm_name_is_service(&change->service) ||
        !hm_text_name(&line, &timeout)) {
        hm_buf_append_text(why, "invalid request: expected a service name and a timeout");
        return HM_BAD_ARGUMENT;
    }
    uint64_t wait_ms = strtoull(timeout.text, NULL, 10);
    change->service = hm_name_lower(&change->service);
    change->until = hm_module_now(ctx) + hm_min(wait_ms, (uint64_t)HM_SPLIT_WAIT_MS_MAX);
    if (!hm_split_read(body, &change->split, why)) {
        return HM_BAD_ARGUMENT;
    }
    bool is_forced = hm_text_is(hm_text_word(&line), "force");
    if (!is_forced &&
        hm_setting_review_versions_disagree(ctx, &change->service, &change->split, why)) {
        hm_buf_append_text(why, ", or use --force. The split was not changed");
        return HM_CONFLICT;
    }
    return change->split.count ? check_instances(ctx, change, why) : HM_OK;
}

/* After a restore, the previous split is the split that nginx keeps. */
static void read_previous(const struct hm_module_ctx *ctx, struct hm_split_change *change)
{
    HM_LOCAL(hm_kept_report, kept);
    const struct hm_records *records = hm_module_records(ctx);
    const struct hm_bytes service = hm_name_bytes(&change->service);
    hm_kept_reports_merge(&kept, records, nullptr);
    const struct hm_record *record = hm_records_of(&kept.rules.records, HM_SCOPE_SPLITS, service);
    if (!record) {
        record = hm_records_of(records, HM_SCOPE_SPLITS, service);
    }
    if (record) {
        (void)hm_split_read(record->value, &change->previous, nullptr);
    }
}

/* Writes the split, and after a restore also the decision. Returns the id of the write. */
static uint64_t write_split(struct hm_module_ctx *ctx, const struct hm_split_change *change)
{
    HM_LOCAL(hm_arena, arena);
    HM_LOCAL(hm_buf, value);
    const struct hm_module_record *record = find_record(ctx, change);
    const struct hm_bytes service = hm_name_bytes(&change->service);
    const struct hm_bytes decision = hm_restore_decision_key(HM_SCOPE_SPLITS, service, &arena);
    hm_split_write(&change->split, &value);
    struct hm_module_condition same = {hm_name_of(HM_SCOPE_SPLITS), service,
                                       record ? record->index : 0};
    struct hm_module_change changes[] = {
        {same.scope, service, value.size > 0, hm_buf_view(&value)},
        {hm_name_of(HM_SCOPE_RESTORE), decision, true},
    };
    const bool decides = hm_restore_needs_decision(hm_module_records(ctx), decision);
    return hm_module_write(ctx, &(struct hm_module_write){&same, 1, changes, decides ? 2 : 1},
                           hm_max(change->until, hm_module_now(ctx) + COMMIT_MS_MIN));
}

/* The write is conditional, so that `previous` is the split that the change replaces. */
void hm_split_requests_set(struct hm_module_ctx *ctx, const struct hm_role_request *request)
{
    struct hm_split_requests *requests = hm_module_state(ctx);
    struct hm_split_change change = {.token = request->token};
    HM_LOCAL(hm_buf, why);
    enum hm_status status = read_change(ctx, request->body, &change, &why);
    if (status == HM_OK && requests->count == CHANGES_MAX) {
        hm_buf_printf(&why, "too many pending splits (limit: %u): try again", CHANGES_MAX);
        status = HM_BUSY;
    }
    if (status != HM_OK) {
        refuse_request(ctx, request->token, status, hm_buf_view(&why));
        return;
    }
    read_previous(ctx, &change);
    change.write = write_split(ctx, &change);
    HM_APPEND(requests->changes, requests->count) = change;
}

static void remove_change(struct hm_split_requests *requests, struct hm_split_change *change)
{
    hm_nginx_fanout_fini(&change->fanout);
    *change = requests->changes[--requests->count];
}

static void refuse_write(struct hm_module_ctx *ctx, const struct hm_split_change *change,
                         const struct hm_reply *reply)
{
    HM_LOCAL(hm_buf, why);
    const char *service = change->service.text;
    if (reply->status == HM_CONFLICT) {
        hm_buf_printf(&why, "cannot change the split of %s: it was changed at the same time. ",
                      service);
    } else {
        hm_buf_printf(&why, "cannot commit the split of %s: %.*s. ", service,
                      HM_TEXT(reply->reason.size
                                  ? reply->reason
                                  : hm_bytes_of_text(hm_status_text(reply->status))));
    }
    if (reply->status == HM_FULL) {
        hm_buf_append_text(&why, "Run `hivemind split` to list the splits, and `hivemind split "
                                 "NAME --clear` to end a split");
    } else {
        hm_buf_printf(&why, "Run `hivemind split %s` to see the current split%s", service,
                      reply->status == HM_CONFLICT ? "" : HM_SPLIT_ROLLBACK_ADVICE);
    }
    refuse_request(ctx, change->token, reply->status, hm_buf_view(&why));
}

void hm_split_requests_on_written(struct hm_module_ctx *ctx, uint64_t write,
                                  const struct hm_reply *reply)
{
    struct hm_split_requests *requests = hm_module_state(ctx);
    struct hm_split_change *change =
        HM_FIND(requests->changes, requests->count, one, one->write == write);
    if (!change) {
        return;
    }
    if (reply->status != HM_OK) {
        refuse_write(ctx, change, reply);
        remove_change(requests, change);
        return;
    }
    change->write = 0;
    change->index = reply->index;
    hm_nginx_fanout_init(&change->fanout, ctx);
    hm_module_wake(ctx, hm_module_now(ctx));
}

/* ---- waiting for nginx ---- */

void hm_split_requests_on_reply(struct hm_module_ctx *ctx, uint64_t id,
                                const struct hm_reply *reply)
{
    struct hm_split_requests *requests = hm_module_state(ctx);
    HM_EACH(requests->changes, requests->count, change) {
        struct hm_nginx_target *target =
            hm_nginx_fanout_end_request(&change->fanout, id, hm_module_now(ctx));
        if (target) {
            target->is_done = reply->status == HM_OK;
            hm_module_wake(ctx, hm_module_now(ctx));
        }
    }
}

/* Sends the polls that are due, and returns the time of the next poll. */
static hm_ms poll_proxies(struct hm_module_ctx *ctx, struct hm_split_change *change)
{
    HM_LOCAL(hm_buf, body);
    hm_buf_printf(&body, "%s\n", change->service.text);
    hm_split_write(&change->split, &body);
    return hm_nginx_fanout_send(&change->fanout, ctx, HM_NGINX_REQUEST_SPLIT, hm_buf_view(&body),
                                POLL_TIMEOUT_MS);
}

static void report_change(struct hm_module_ctx *ctx, const struct hm_split_change *change)
{
    json_t *missing = json_array();
    HM_EACH(change->fanout.targets, change->fanout.count, target) {
        if (!target->is_done) {
            json_array_append_new(missing, json_string(target->name.text));
        }
    }
    json_t *report =
        json_pack("{s:s, s:o, s:o, s:I, s:I, s:o, s:o}", "service", change->service.text, "shares",
                  list_shares(&change->split), "previous", list_shares(&change->previous), "index",
                  (json_int_t)change->index, "total", (json_int_t)change->fanout.count, "missing",
                  missing, "failed", hm_nginx_list_failed(ctx));
    describe_effect(ctx, change, report);
    bool is_mixed = hm_setting_review_mixes_protocols(ctx, &change->service, &change->split);
    json_object_set_new(report, "mixed_protocols", json_boolean(is_mixed));
    reply_json(ctx, change->token, change->index, report);
}

/* Returns true if this node's records have the split of the change. */
static bool is_current(const struct hm_module_ctx *ctx, const struct hm_split_change *change)
{
    HM_LOCAL(hm_buf, value);
    const struct hm_module_record *record = find_record(ctx, change);
    hm_split_write(&change->split, &value);
    return record ? hm_bytes_equal(record->value, hm_buf_view(&value)) : value.size == 0;
}

/* Replies to a committed change if its result is known. Returns true if it has replied. */
static bool finish_change(struct hm_module_ctx *ctx, struct hm_split_change *change, hm_ms now)
{
    bool has_split = is_current(ctx, change);
    bool is_late = now >= change->until;
    change->is_seen |= has_split || (change->index && hm_module_index(ctx) >= change->index);
    /* Without an index, the log did not report whether the condition of the write held. */
    if (!has_split && (change->is_seen || (is_late && change->index == 0))) {
        refuse_write(ctx, change, &(struct hm_reply){.status = HM_CONFLICT});
        return true;
    }
    if (is_late || (has_split && hm_nginx_fanout_is_done(&change->fanout))) {
        report_change(ctx, change);
        return true;
    }
    return false;
}

hm_ms hm_split_requests_tick(struct hm_module_ctx *ctx, hm_ms now)
{
    struct hm_split_requests *requests = hm_module_state(ctx);
    hm_ms next = HM_NEVER;
    for (size_t i = requests->count; i > 0; i--) {
        struct hm_split_change *change = &requests->changes[i - 1];
        if (change->write) {
            continue;
        }
        if (finish_change(ctx, change, now)) {
            remove_change(requests, change);
            continue;
        }
        next = hm_min(next, hm_min(change->until, poll_proxies(ctx, change)));
        /* No hook reports when this node applies the record. */
        next = hm_min(next, now + (change->is_seen ? RECORD_CHECK_MS : RECORD_CHECK_FIRST_MS));
    }
    return next;
}

void hm_split_requests_fini(struct hm_module_ctx *ctx)
{
    struct hm_split_requests *requests = hm_module_state(ctx);
    HM_FREE_ALL(requests->changes, requests->count, change, hm_nginx_fanout_fini(&change->fanout));
}
