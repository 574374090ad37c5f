#include "modules/sites/confirmed_changes.h"

#include "core/base/memory.h"
#include "core/service/traffic_split.h"
#include "core/state/sites/kept_rules.h"

#include <hivemind/records.h>

#include <stdlib.h>

static constexpr size_t CHANGES_MAX = 64;
/* The intervals at which a change reads this node's records, before and after they have the value.
 */
static constexpr hm_ms RECORD_CHECK_FIRST_MS = 2;
static constexpr hm_ms RECORD_CHECK_MS = 250;
/* An nginx node that restarts, as on a reload, loses the request. */
static constexpr uint32_t POLL_TIMEOUT_MS = 1000;
/* The least time for the commit, however short the wait for nginx is. */
static constexpr hm_ms COMMIT_MS_MIN = 1000;

void hm_confirmed_changes_reply(struct hm_module_ctx *ctx, uint64_t token, uint64_t index,
                                json_t *json)
{
    HM_AUTO_FREE char *text = json_dumps(json, JSON_COMPACT);
    json_decref(json);
    hm_module_reply(ctx, token, &(struct hm_reply){.index = index, .body = hm_bytes_of_text(text)});
}

bool hm_confirmed_change_read_head(struct hm_confirmed_change *change,
                                   const struct hm_module_ctx *ctx, struct hm_bytes *line,
                                   struct hm_buf *why)
{
    struct hm_name service;
    struct hm_name timeout;
    if (!hm_text_name(line, &service) || !hm_name_is_service(&service) ||
        !hm_text_name(line, &timeout)) {
        hm_buf_append_text(why, "invalid request: expected a service name and a timeout");
        return false;
    }
    const uint64_t wait_ms = strtoull(timeout.text, nullptr, 10);
    change->service = hm_name_lower(&service);
    change->until = hm_module_now(ctx) + hm_min(wait_ms, (uint64_t)HM_SPLIT_WAIT_MS_MAX);
    return true;
}

void hm_confirmed_change_read_previous(struct hm_confirmed_change *change,
                                       const struct hm_module_ctx *ctx)
{
    HM_LOCAL(hm_kept_report, kept);
    const char *scope = change->kind->scope;
    const struct hm_records *records = hm_module_records(ctx);
    const struct hm_bytes service = hm_name_bytes(&change->service);
    hm_kept_reports_merge(&kept, records, nullptr);
    const struct hm_record *in_nginx = hm_records_of(&kept.rules.records, scope, service);
    const struct hm_record *record = hm_records_of(records, scope, service);
    const struct hm_bytes committed = record ? record->value : (struct hm_bytes){};
    change->is_previous_kept = in_nginx && !hm_bytes_equal(in_nginx->value, committed);
    hm_buf_set(&change->previous, in_nginx ? in_nginx->value : committed);
}

void hm_confirmed_change_fini(struct hm_confirmed_change *change)
{
    hm_nginx_fanout_fini(&change->fanout);
    hm_buf_fini(&change->value);
    hm_buf_fini(&change->previous);
}

/* ---- the commit ---- */

static const struct hm_module_record *find_record(const struct hm_module_ctx *ctx,
                                                  const struct hm_confirmed_change *change)
{
    return hm_role_record(ctx, change->kind->scope, hm_name_bytes(&change->service));
}

/* The write is conditional, so that `previous` is the value that the change replaces. */
void hm_confirmed_changes_begin(struct hm_module_ctx *ctx, struct hm_confirmed_change *change)
{
    struct hm_confirmed_changes *pending = hm_module_state(ctx);
    if (pending->count == CHANGES_MAX) {
        HM_LOCAL(hm_buf, why);
        hm_buf_printf(&why, "too many pending splits and pauses (limit: %zu): try again",
                      CHANGES_MAX);
        hm_module_reply(ctx, change->token,
                        &(struct hm_reply){.status = HM_BUSY, .reason = hm_buf_view(&why)});
        return;
    }
    const struct hm_module_record *record = find_record(ctx, change);
    const struct hm_bytes service = hm_name_bytes(&change->service);
    struct hm_module_condition same = {hm_name_of(change->kind->scope), service,
                                       record ? record->index : 0};
    HM_LOCAL(hm_arena, arena);
    const struct hm_bytes decision = hm_restore_decision_key(change->kind->scope, service, &arena);
    const bool decides = hm_restore_needs_decision(hm_module_records(ctx), decision);
    struct hm_module_change changes[] = {
        {same.scope, service, change->value.size > 0, hm_buf_view(&change->value)},
        {hm_name_of(HM_SCOPE_RESTORE), decision, true},
    };
    change->write =
        hm_module_write(ctx, &(struct hm_module_write){&same, 1, changes, decides ? 2 : 1},
                        hm_max(change->until, hm_module_now(ctx) + COMMIT_MS_MIN));
    HM_APPEND(pending->items, pending->count) = *change;
    *change = (struct hm_confirmed_change){};
}

static void remove_change(struct hm_confirmed_changes *pending, struct hm_confirmed_change *change)
{
    hm_confirmed_change_fini(change);
    *change = pending->items[--pending->count];
}

static void refuse_write(struct hm_module_ctx *ctx, const struct hm_confirmed_change *change,
                         const struct hm_reply *reply)
{
    HM_LOCAL(hm_buf, why);
    const struct hm_bytes cause =
        reply->reason.size ? reply->reason : hm_bytes_of_text(hm_status_text(reply->status));
    change->kind->explain_failure(change, reply->status, cause, &why);
    hm_module_reply(ctx, change->token,
                    &(struct hm_reply){.status = reply->status, .reason = hm_buf_view(&why)});
}

void hm_confirmed_changes_on_written(struct hm_module_ctx *ctx, uint64_t write,
                                     const struct hm_reply *reply)
{
    struct hm_confirmed_changes *pending = hm_module_state(ctx);
    struct hm_confirmed_change *change =
        HM_FIND(pending->items, pending->count, one, one->write == write);
    if (!change) {
        return;
    }
    if (reply->status != HM_OK) {
        refuse_write(ctx, change, reply);
        remove_change(pending, change);
        return;
    }
    change->write = 0;
    change->index = reply->index;
    hm_nginx_fanout_init(&change->fanout, ctx);
    hm_module_wake(ctx, hm_module_now(ctx));
}

/* ---- waiting for nginx ---- */

void hm_confirmed_changes_on_reply(struct hm_module_ctx *ctx, uint64_t id,
                                   const struct hm_reply *reply)
{
    struct hm_confirmed_changes *pending = hm_module_state(ctx);
    HM_EACH(pending->items, pending->count, change) {
        struct hm_nginx_target *target =
            hm_nginx_fanout_end_request(&change->fanout, id, hm_module_now(ctx));
        if (target) {
            target->is_done = reply->status == HM_OK;
            hm_module_wake(ctx, hm_module_now(ctx));
        }
    }
}

/* Sends the polls that are due, and returns the time of the next poll. */
static hm_ms poll_proxies(struct hm_module_ctx *ctx, struct hm_confirmed_change *change)
{
    HM_LOCAL(hm_buf, body);
    hm_buf_printf(&body, "%s\n", change->service.text);
    hm_buf_append(&body, change->value.data, change->value.size);
    return hm_nginx_fanout_send(&change->fanout, ctx, change->kind->nginx_request,
                                hm_buf_view(&body), POLL_TIMEOUT_MS);
}

static void report_change(struct hm_module_ctx *ctx, const struct hm_confirmed_change *change)
{
    json_t *missing = json_array();
    HM_EACH(change->fanout.targets, change->fanout.count, target) {
        if (!target->is_done) {
            json_array_append_new(missing, json_string(target->name.text));
        }
    }
    json_t *report = json_pack("{s:s}", "service", change->service.text);
    change->kind->describe(ctx, change, report);
    json_object_update_new(report,
                           json_pack("{s:I, s:I, s:o, s:o}", "index", (json_int_t)change->index,
                                     "total", (json_int_t)change->fanout.count, "missing", missing,
                                     "failed", hm_nginx_list_failed(ctx)));
    hm_confirmed_changes_reply(ctx, change->token, change->index, report);
}

/* Returns true if this node's records have the value of the change. */
static bool is_current(const struct hm_module_ctx *ctx, const struct hm_confirmed_change *change)
{
    const struct hm_module_record *record = find_record(ctx, change);
    return record ? hm_bytes_equal(record->value, hm_buf_view(&change->value))
                  : change->value.size == 0;
}

/* Replies to a committed change if its result is known. Returns true if it has replied. */
static bool finish_change(struct hm_module_ctx *ctx, struct hm_confirmed_change *change, hm_ms now)
{
    bool has_value = is_current(ctx, change);
    bool is_late = now >= change->until;
    change->is_seen |= has_value || (change->index && hm_module_index(ctx) >= change->index);
    /* Without an index, the log did not report whether the condition of the write held. */
    if (!has_value && (change->is_seen || (is_late && change->index == 0))) {
        refuse_write(ctx, change, &(struct hm_reply){.status = HM_CONFLICT});
        return true;
    }
    if (is_late || (has_value && hm_nginx_fanout_is_done(&change->fanout))) {
        report_change(ctx, change);
        return true;
    }
    return false;
}

hm_ms hm_confirmed_changes_tick(struct hm_module_ctx *ctx, hm_ms now)
{
    struct hm_confirmed_changes *pending = hm_module_state(ctx);
    hm_ms next = HM_NEVER;
    for (size_t i = pending->count; i > 0; i--) {
        struct hm_confirmed_change *change = &pending->items[i - 1];
        if (change->write) {
            continue;
        }
        if (finish_change(ctx, change, now)) {
            remove_change(pending, change);
            continue;
        }
        next = hm_min(next, hm_min(change->until, poll_proxies(ctx, change)));
        /* No hook reports when this node applies the record. */
        next = hm_min(next, now + (change->is_seen ? RECORD_CHECK_MS : RECORD_CHECK_FIRST_MS));
    }
    return next;
}

void hm_confirmed_changes_fini(struct hm_module_ctx *ctx)
{
    struct hm_confirmed_changes *pending = hm_module_state(ctx);
    HM_FREE_ALL(pending->items, pending->count, change, hm_confirmed_change_fini(change));
}
