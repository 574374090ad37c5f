#include "modules/sites/declared/site_requests.h"

#include "core/base/memory.h"
#include "core/node/module_sites.h"
#include "core/sites/site_messages.h"
#include "core/state/membership/feature_gate.h"
#include "core/state/membership/feature_hold.h"
#include "core/state/sites/kept_rules.h"
#include "core/state/view/conditional_write.h"
#include "core/wire/site_requests.h"
#include "modules/sites/nginx_fanout.h"
#include "ngx_hivemind/protocol/requests.h"

#include <hivemind/sites.h>

#define PENDING_MAX     64u
#define NAMED_NODES_MAX 256u /* the limit of the lists in a sites_report */
/* The least time for the commit, however short the wait for nginx is. */
#define COMMIT_MS_MIN 3000u
/* No hook reports when this node applies an entry. */
#define APPLY_CHECK_MS 2u
/* An nginx node that restarts, as on a reload, loses the request. */
#define POLL_TIMEOUT_MS 1000u

enum stage { STAGE_COMMITTING, STAGE_APPLYING, STAGE_POLLING };

/* A command that has no reply yet. */
struct hm_pending_sites {
    uint64_t token;
    enum stage stage;
    bool has_changes;
    bool is_barrier;       /* the first request of a command, which changes nothing */
    struct hm_buf decided; /* the lines with the names that the command decides */
    size_t decided_bytes;  /* the part of `decided` that needs no further write */
    hm_ms until;
    hm_ms commit_until; /* >= until */
    uint64_t write;
    uint64_t index;                   /* from STAGE_APPLYING */
    struct hm_feed_position position; /* from STAGE_POLLING: in feed `state`, after the change */
    struct hm_nginx_fanout fanout;
};

static void send_report(struct hm_module_ctx *ctx, uint64_t token,
                        const struct hm_sites_report *report)
{
    HM_LOCAL(hm_buf, body);
    hm_message_encode(&body,
                      &(struct hm_message){.kind = HM_MSG_sites_report, .sites_report = *report});
    hm_module_reply(ctx, token, &(struct hm_reply){.body = hm_buf_view(&body)});
}

static void report_error(struct hm_module_ctx *ctx, uint64_t token, enum hm_status status,
                         const char *reason)
{
    send_report(
        ctx, token,
        &(struct hm_sites_report){.status = (uint16_t)status, .reason = hm_bytes_of_text(reason)});
}

static void free_pending(struct hm_pending_sites *pending)
{
    hm_nginx_fanout_fini(&pending->fanout);
    hm_buf_fini(&pending->decided);
}

static void remove_pending(struct hm_site_requests *requests, struct hm_pending_sites *pending)
{
    free_pending(pending);
    *pending = requests->items[--requests->count];
}

/* ---- admission ---- */

static bool refuse_request(struct hm_module_ctx *ctx, const struct hm_role_request *request,
                           enum hm_status status, const char *reason)
{
    hm_module_reply(ctx, request->token,
                    &(struct hm_reply){.status = status, .reason = hm_bytes_of_text(reason)});
    return false;
}

/* Those nodes would apply the rules of release 1.3 to a change, or could not decode the change.
 * They can still be members after the restore of a backup that release 2.0 wrote at level 10. */
static struct hm_outdated_members find_outdated_consumers(const struct hm_module_ctx *ctx)
{
    const struct hm_members *members = &hm_state_view(hm_module_state_machine(ctx))->members;
    struct hm_outdated_members list = {0};
    HM_EACH(members->items, members->count, member) {
        if (hm_member_supported_level(*member) < HM_FEATURE_2_0 &&
            (hm_member_has_role(*member, "dns") || hm_member_has_role(*member, HM_NGINX_ROLE))) {
            hm_outdated_members_add(&list, &(*member)->name);
        }
    }
    return list;
}

/* Removes the decided names from the start of a body. Returns false if they are malformed. */
static bool take_decided_names(struct hm_bytes *body, struct hm_bytes *decided)
{
    struct hm_reader in = hm_reader_of(*body);
    *decided = hm_wire_get_sized(&in, HM_SITES_COMMAND_BYTES_MAX);
    *body = hm_get_bytes(&in, hm_reader_left(&in));
    for (struct hm_bytes rest = *decided, name; hm_text_line(&rest, &name);) {
        if (!hm_name_is_vhost(name)) {
            return false;
        }
    }
    return !in.bad;
}

/* An older voter could not decode the request, so the state machine's own test is not enough. */
static bool check_level(const struct hm_module_ctx *ctx, const struct hm_request_sites *request,
                        struct hm_buf *why)
{
    const struct hm_state *state = hm_module_state_machine(ctx);
    struct hm_bytes site;
    const struct hm_site_key *key = hm_request_sites_find_newest_key(request, &site);
    if (!key || key->level <= hm_state_feature(state)) {
        return true;
    }
    HM_LOCAL(hm_buf, what);
    hm_buf_printf(&what, "the key `%s` of %.*s", key->name, HM_TEXT(site));
    const struct hm_members *members = &hm_state_view(state)->members;
    struct hm_outdated_members outdated = {};
    HM_EACH(members->items, members->count, member) {
        if (hm_member_supported_level(*member) < key->level) {
            hm_outdated_members_add(&outdated, &(*member)->name);
        }
    }
    if (outdated.total) {
        hm_outdated_members_explain(&outdated, key->level, hm_buf_text(&what), why);
    } else {
        hm_buf_printf(why,
                      "%s requires release %s, but the upgrade is not finalized: run `hivemind "
                      "upgrade finalize`",
                      hm_buf_text(&what), hm_feature_release(key->level));
    }
    return false;
}

bool hm_site_requests_accept(struct hm_module_ctx *ctx, const struct hm_role_request *request,
                             struct hm_arena *arena, struct hm_sites_command *out,
                             struct hm_bytes *decided)
{
    HM_LOCAL(hm_buf, why);
    struct hm_bytes body = request->body;
    const bool decides = request->number == HM_SITE_REQUEST_DECIDE ||
                         request->number == HM_SITE_REQUEST_REVIEW_DECISION;
    *decided = (struct hm_bytes){};
    enum hm_status status = HM_BAD_BYTES;
    if (body.size <= HM_SITES_COMMAND_BYTES_MAX &&
        (!decides || take_decided_names(&body, decided))) {
        status = hm_sites_command_decode(body, arena, out);
    }
    if (status == HM_WRONG_FEATURE) {
        return refuse_request(ctx, request, status,
                              "a site has a key that this control node does not know: upgrade "
                              "all members first");
    }
    if (status != HM_OK) {
        return refuse_request(ctx, request, HM_BAD_ARGUMENT,
                              "the request is malformed or too large");
    }
    const struct hm_outdated_members outdated = find_outdated_consumers(ctx);
    if (outdated.total) {
        hm_buf_append_text(&why, "cannot change sites while a DNS server or nginx runs release "
                                 "1.3. First upgrade or stop ");
        hm_outdated_members_print(&outdated, &why);
        return refuse_request(ctx, request, HM_WRONG_FEATURE, hm_buf_text(&why));
    }
    return check_level(ctx, &out->request, &why) ||
           refuse_request(ctx, request, HM_WRONG_FEATURE, hm_buf_text(&why));
}

/* ---- the commit ---- */

static void submit_command(struct hm_site_requests *requests, struct hm_module_ctx *ctx,
                           uint64_t token, const struct hm_sites_command *command,
                           struct hm_bytes decided)
{
    hm_ms now = hm_module_now(ctx);
    uint32_t wait_ms = hm_min(command->timeout_ms, (uint32_t)HM_SITES_WAIT_MS_MAX);
    struct hm_pending_sites pending = {.token = token,
                                       .has_changes = command->request.changes_count > 0,
                                       .until = now + wait_ms,
                                       .commit_until = now + hm_max(wait_ms, COMMIT_MS_MIN)};
    pending.is_barrier = !pending.has_changes && wait_ms == 0 && decided.size == 0;
    hm_buf_set(&pending.decided, decided);
    pending.write = hm_module_submit_sites(ctx, &command->request, pending.commit_until);
    HM_APPEND(requests->items, requests->count) = pending;
}

void hm_site_requests_on_change(struct hm_site_requests *requests, struct hm_module_ctx *ctx,
                                const struct hm_role_request *request)
{
    HM_LOCAL(hm_arena, arena);
    struct hm_sites_command command;
    struct hm_bytes decided;
    if (!hm_site_requests_accept(ctx, request, &arena, &command, &decided)) {
        return;
    }
    if (requests->count == PENDING_MAX) {
        report_error(ctx, request->token, HM_BUSY, "too many pending site changes: try again");
    } else {
        submit_command(requests, ctx, request->token, &command, decided);
    }
}

static void report_failed_write(struct hm_module_ctx *ctx, uint64_t token,
                                const struct hm_reply *reply)
{
    HM_LOCAL(hm_arena, arena);
    struct hm_message result;
    struct hm_sites_report report = {.status = (uint16_t)reply->status, .reason = reply->reason};
    if (hm_message_decode_only(reply->body, HM_MSG_site_refusal, &arena, &result) == HM_OK) {
        report.refusal = result.site_refusal;
    }
    if (report.reason.size == 0) {
        report.reason = hm_bytes_of_text(hm_status_text(reply->status));
    }
    send_report(ctx, token, &report);
}

/* Writes the next decisions that are missing, and returns false if there are none. Decisions follow
 * the commit, because nginx would otherwise use the restored rules in between. */
static bool write_decisions(struct hm_module_ctx *ctx, struct hm_pending_sites *pending)
{
    if (pending->decided_bytes == pending->decided.size) {
        return false;
    }
    HM_LOCAL(hm_arena, arena);
    struct hm_module_change *changes =
        hm_arena_alloc(&arena, HM_WRITE_CHANGES_MAX, sizeof *changes);
    struct hm_module_write write = {.changes = changes};
    struct hm_bytes rest = {pending->decided.data + pending->decided_bytes,
                            pending->decided.size - pending->decided_bytes};
    struct hm_bytes name;
    while (write.changes_count < HM_WRITE_CHANGES_MAX && hm_text_line(&rest, &name)) {
        const struct hm_bytes key = hm_restore_decision_key(HM_SCOPE_SITES, name, &arena);
        if (hm_restore_needs_decision(hm_module_records(ctx), key)) {
            changes[write.changes_count++] =
                (struct hm_module_change){hm_name_of(HM_SCOPE_RESTORE), key, true};
        }
    }
    pending->decided_bytes = pending->decided.size - rest.size;
    if (write.changes_count == 0) {
        return false;
    }
    pending->has_changes = true;
    pending->write = hm_module_write(ctx, &write, pending->commit_until);
    return true;
}

void hm_site_requests_on_written(struct hm_site_requests *requests, struct hm_module_ctx *ctx,
                                 uint64_t write, const struct hm_reply *reply)
{
    struct hm_pending_sites *pending =
        HM_FIND(requests->items, requests->count, one, one->write == write);
    if (!pending) {
        return;
    }
    if (reply->status != HM_OK) {
        report_failed_write(ctx, pending->token, reply);
        remove_pending(requests, pending);
        return;
    }
    pending->index = hm_max(pending->index, reply->index);
    if (!write_decisions(ctx, pending)) {
        pending->stage = STAGE_APPLYING;
        hm_module_wake(ctx, hm_module_now(ctx));
    }
}

/* ---- waiting for nginx ---- */

void hm_site_requests_on_reply(struct hm_site_requests *requests, struct hm_module_ctx *ctx,
                               uint64_t id, const struct hm_reply *reply)
{
    HM_EACH(requests->items, requests->count, pending) {
        struct hm_nginx_target *target =
            hm_nginx_fanout_end_request(&pending->fanout, id, hm_module_now(ctx));
        if (target) {
            target->is_done = reply->status == HM_OK;
            hm_module_wake(ctx, hm_module_now(ctx));
        }
    }
}

static void report_success(struct hm_module_ctx *ctx, const struct hm_pending_sites *pending)
{
    struct hm_label missing[NAMED_NODES_MAX], failed[NAMED_NODES_MAX];
    struct hm_sites_report report = {.index = pending->has_changes ? pending->index : 0,
                                     .total = (uint32_t)pending->fanout.count,
                                     .missing = missing,
                                     .failed = failed};
    HM_EACH(pending->fanout.targets, pending->fanout.count, target) {
        if (target->is_done) {
            report.applied++;
        } else if (report.missing_count < NAMED_NODES_MAX) {
            missing[report.missing_count++].name = target->name;
        }
    }
    json_auto_t *names = hm_nginx_list_failed(ctx);
    for (size_t i = 0; i < json_array_size(names) && i < NAMED_NODES_MAX; i++) {
        const json_t *name = json_array_get(names, i);
        if (hm_name_set(&failed[report.failed_count].name, json_string_value(name),
                        json_string_length(name))) {
            report.failed_count++;
        }
    }
    send_report(ctx, pending->token, &report);
}

/* An nginx node follows two feeds, so its event index would not show that it has the records. */
static void begin_polling(struct hm_module_ctx *ctx, struct hm_pending_sites *pending)
{
    const struct hm_view *view = hm_state_view(hm_module_state_machine(ctx));
    pending->stage = STAGE_POLLING;
    pending->position = (struct hm_feed_position){view->state_epoch, view->state_position};
    hm_nginx_fanout_init(&pending->fanout, ctx);
}

static hm_ms poll_proxies(struct hm_module_ctx *ctx, struct hm_pending_sites *pending)
{
    HM_LOCAL(hm_buf, body);
    hm_put_varint(&body, pending->position.epoch);
    hm_put_varint(&body, pending->position.position);
    return hm_nginx_fanout_send(&pending->fanout, ctx, HM_NGINX_REQUEST_POSITION,
                                hm_buf_view(&body), POLL_TIMEOUT_MS);
}

/* Just after a restore, a command would otherwise miss the rules that nginx keeps. */
static bool awaits_reports(const struct hm_module_ctx *ctx, const struct hm_pending_sites *pending)
{
    const struct hm_view *view = hm_state_view(hm_module_state_machine(ctx));
    return pending->is_barrier && hm_module_now(ctx) < pending->commit_until &&
           HM_FIND(view->members.items, view->members.count, member,
                   hm_kept_report_is_due(&view->records, *member));
}

/* Returns the time of the next step of a committed command, or HM_NEVER after the reply. */
static hm_ms advance_command(struct hm_module_ctx *ctx, struct hm_pending_sites *pending)
{
    hm_ms now = hm_module_now(ctx);
    if (pending->stage == STAGE_APPLYING) {
        if (hm_module_has_state(ctx) && hm_module_index(ctx) >= pending->index &&
            !awaits_reports(ctx, pending)) {
            begin_polling(ctx, pending);
        } else if (now < pending->commit_until) {
            return now + APPLY_CHECK_MS;
        } else {
            report_error(ctx, pending->token, HM_TIMEOUT,
                         "the request is committed, but this control node lags behind the leader: "
                         "see `hivemind control status`");
            return HM_NEVER;
        }
    }
    if (now >= pending->until || hm_nginx_fanout_is_done(&pending->fanout)) {
        report_success(ctx, pending);
        return HM_NEVER;
    }
    return hm_min(pending->until, poll_proxies(ctx, pending));
}

hm_ms hm_site_requests_tick(struct hm_site_requests *requests, struct hm_module_ctx *ctx)
{
    hm_ms next = HM_NEVER;
    for (size_t i = requests->count; i > 0; i--) {
        struct hm_pending_sites *pending = &requests->items[i - 1];
        if (pending->stage == STAGE_COMMITTING) {
            continue;
        }
        hm_ms due_at = advance_command(ctx, pending);
        if (due_at == HM_NEVER) {
            remove_pending(requests, pending);
        }
        next = hm_min(next, due_at);
    }
    return next;
}

void hm_site_requests_fini(struct hm_site_requests *requests)
{
    HM_FREE_ALL(requests->items, requests->count, pending, free_pending(pending));
}
