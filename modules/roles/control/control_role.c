/* The `control` role. The core implements the replicated log; this module defines the role's
 * configuration, and dispatches its requests: traffic splits, pauses, declared sites, reviews of
 * settings, traffic figures and notices. */
#include "core/node/role_messages.h"
#include "core/private_api/availability_calls.h"
#include "core/service/connection_counts.h"
#include "core/service/traffic_split.h"
#include "core/sites/service_pause.h"
#include "core/wire/departure_requests.h"
#include "core/wire/notice.h"
#include "core/wire/recovery_requests.h"
#include "core/wire/setting_review.h"
#include "core/wire/site_requests.h"
#include "core/wire/traffic_requests.h"
#include "modules/modules.h"
#include "modules/roles/control/control_settings.h"
#include "modules/roles/control/departure_listing.h"
#include "modules/roles/control/notice_collector.h"
#include "modules/roles/control/short_lived_tokens.h"
#include "modules/sites/confirmed_changes.h"
#include "modules/sites/declared/announcement_review.h"
#include "modules/sites/declared/login_support.h"
#include "modules/sites/declared/password_review.h"
#include "modules/sites/declared/site_listing.h"
#include "modules/sites/declared/site_requests.h"
#include "modules/sites/declared/site_review.h"
#include "modules/sites/kept_listing.h"
#include "modules/sites/nginx_fanout.h"
#include "modules/sites/pauses/pause_requests.h"
#include "modules/sites/route_listing.h"
#include "modules/sites/setting_review.h"
#include "modules/sites/shared_ports.h"
#include "modules/sites/splits/split_requests.h"
#include "modules/sites/traffic/traffic_collector.h"

struct control_role {
    struct hm_confirmed_changes service_changes; /* must be the first member */
    struct hm_traffic_collector traffic;
    struct hm_site_requests sites;
    struct hm_notice_collector notices;
};

static const struct hm_request_type request_types[] = {
    /* The handlers that change or review splits, pauses and sites are stricter than
       HM_ACCESS_COMMAND, which admits every DNS server. */
    {HM_SPLIT_REQUEST_SET, "split", HM_SENT_BY_MEMBER, HM_ACCESS_ANY},
    {HM_SITE_REQUEST_CHANGE, "change sites", HM_SENT_BY_MEMBER, HM_ACCESS_ANY},
    {HM_SITE_REQUEST_LIST, "list sites", HM_SENT_BY_MEMBER, HM_ACCESS_ANY},
    {HM_SITE_REQUEST_REVIEW, "review sites", HM_SENT_BY_MEMBER, HM_ACCESS_ANY},
    {HM_SITE_REQUEST_DECIDE, "decide sites", HM_SENT_BY_MEMBER, HM_ACCESS_ANY},
    {HM_SITE_REQUEST_REVIEW_DECISION, "review decision", HM_SENT_BY_MEMBER, HM_ACCESS_ANY},
    {HM_SITE_REQUEST_LIST_KEPT, "list kept sites", HM_SENT_BY_MEMBER, HM_ACCESS_ANY},
    {HM_SITE_REQUEST_LIST_UNDECIDED, "list undecided rules", HM_SENT_BY_MEMBER, HM_ACCESS_ANY},
    {HM_SITE_REQUEST_CHECK_NAMES, "check site names", HM_SENT_BY_MEMBER, HM_ACCESS_ANY},
    {HM_SPLIT_REQUEST_LIST, "list splits", HM_SENT_BY_MEMBER, HM_ACCESS_ANY},
    {HM_PAUSE_REQUEST_SET, "pause", HM_SENT_BY_MEMBER, HM_ACCESS_ANY},
    {HM_PAUSE_REQUEST_LIST, "list pauses", HM_SENT_BY_MEMBER, HM_ACCESS_ANY},
    {HM_SPLIT_REQUEST_GET, "get split", HM_SENT_BY_MEMBER, HM_ACCESS_ANY},
    {HM_ROUTES_TO_SERVICES_REQUEST, "list routes", HM_SENT_BY_MEMBER, HM_ACCESS_ANY},
    {HM_SHARED_PORTS_REQUEST, "review ports", HM_SENT_BY_MEMBER, HM_ACCESS_ANY},
    {HM_SHARED_DIRECTORIES_REQUEST, "review directories", HM_SENT_BY_MEMBER, HM_ACCESS_ANY},
    {HM_ANNOUNCEMENT_REVIEW_REQUEST, "review announcement", HM_SENT_BY_MEMBER, HM_ACCESS_ANY},
    {HM_INHERITED_ROUTES_REQUEST, "list inherited routes", HM_SENT_BY_MEMBER, HM_ACCESS_ANY},
    {HM_REPLACEMENT_REVIEW_REQUEST, "review replacement", HM_SENT_BY_MEMBER, HM_ACCESS_ANY},
    {HM_LOGIN_LOCATIONS_REQUEST, "review login locations", HM_SENT_BY_MEMBER, HM_ACCESS_ANY},
    {HM_UNENCRYPTED_PASSWORDS_REQUEST, "review passwords", HM_SENT_BY_MEMBER, HM_ACCESS_ANY},
    {HM_BROKEN_ROUTES_REQUEST, "list broken routes", HM_SENT_BY_MEMBER, HM_ACCESS_ANY},
    {HM_SETTING_REVIEW_REQUEST, "review settings", HM_SENT_BY_MEMBER, HM_ACCESS_ANY},
    /* The handler applies HM_ACCESS_COMMAND, and also admits the role http. */
    {HM_TRAFFIC_REQUEST_FIGURES, "traffic", HM_SENT_BY_MEMBER, HM_ACCESS_ANY},
    {HM_TRAFFIC_REQUEST_ERRORS, "list failing services", HM_SENT_BY_MEMBER, HM_ACCESS_ANY},
    {HM_FAILED_PROXIES_REQUEST, "list failed nginx nodes", HM_SENT_BY_MEMBER, HM_ACCESS_ANY},
    {HM_DEPARTURES_REQUEST, "list departed machines", HM_SENT_BY_MEMBER, HM_ACCESS_ANY},
    {HM_VERIFIED_MEMBERS_REQUEST, "verify members", HM_SENT_BY_MEMBER, HM_ACCESS_ANY},
    {HM_SHORT_LIVED_TOKENS_REQUEST, "list short-lived tokens", HM_SENT_BY_MEMBER, HM_ACCESS_ANY},
    {HM_NOTICES_COLLECT_REQUEST, "collect notices", HM_SENT_BY_MEMBER, HM_ACCESS_ANY},
    {0},
};

static void change_sites(struct hm_module_ctx *ctx, const struct hm_role_request *request)
{
    struct control_role *role = hm_module_state(ctx);
    hm_site_requests_on_change(&role->sites, ctx, request);
}

static void list_failed_proxies(struct hm_module_ctx *ctx, const struct hm_role_request *request)
{
    HM_LOCAL(hm_buf, lines);
    json_auto_t *names = hm_nginx_list_failed(ctx);
    for (size_t i = 0; i < json_array_size(names); i++) {
        hm_buf_printf(&lines, "%s\n", json_string_value(json_array_get(names, i)));
    }
    hm_module_reply(ctx, request->token, &(struct hm_reply){.body = hm_buf_view(&lines)});
}

static void collect_notices(struct hm_module_ctx *ctx, const struct hm_role_request *request)
{
    struct control_role *role = hm_module_state(ctx);
    hm_notice_collector_on_request(&role->notices, ctx, request);
}

/* The requests that are refused while this node does not have the cluster's state. */
static const struct state_request {
    uint32_t number;
    void (*handle)(struct hm_module_ctx *ctx, const struct hm_role_request *request);
    bool requires_control; /* see hm_role_messages_authorize_control */
} state_requests[] = {
    {HM_SPLIT_REQUEST_SET, hm_split_requests_set, .requires_control = true},
    {HM_SITE_REQUEST_CHANGE, change_sites, .requires_control = true},
    {HM_SITE_REQUEST_REVIEW, hm_site_review_on_request, .requires_control = true},
    {HM_SITE_REQUEST_DECIDE, change_sites, .requires_control = true},
    {HM_SITE_REQUEST_REVIEW_DECISION, hm_site_review_on_request, .requires_control = true},
    {HM_SITE_REQUEST_LIST_KEPT, hm_kept_listing_list_sites},
    {HM_SITE_REQUEST_LIST_UNDECIDED, hm_kept_listing_list_undecided},
    {HM_SITE_REQUEST_LIST, hm_site_listing_on_request},
    {HM_SITE_REQUEST_CHECK_NAMES, hm_site_listing_check_names},
    {HM_SPLIT_REQUEST_LIST, hm_split_requests_list},
    {HM_PAUSE_REQUEST_SET, hm_pause_requests_set, .requires_control = true},
    {HM_PAUSE_REQUEST_LIST, hm_pause_requests_list},
    {HM_SPLIT_REQUEST_GET, hm_split_requests_get},
    {HM_ROUTES_TO_SERVICES_REQUEST, hm_route_listing_on_request},
    {HM_SHARED_PORTS_REQUEST, hm_shared_ports_on_request},
    {HM_SHARED_DIRECTORIES_REQUEST, hm_shared_directories_on_request},
    {HM_LOGIN_LOCATIONS_REQUEST, hm_login_support_on_request},
    {HM_UNENCRYPTED_PASSWORDS_REQUEST, hm_password_review_on_request},
    {HM_ANNOUNCEMENT_REVIEW_REQUEST, hm_announcement_review_on_request},
    {HM_INHERITED_ROUTES_REQUEST, hm_announcement_review_on_request},
    {HM_REPLACEMENT_REVIEW_REQUEST, hm_announcement_review_on_request},
    {HM_BROKEN_ROUTES_REQUEST, hm_broken_routes_on_request},
    {HM_SETTING_REVIEW_REQUEST, hm_setting_review_on_request},
    {HM_NOTICES_COLLECT_REQUEST, collect_notices},
    {HM_FAILED_PROXIES_REQUEST, list_failed_proxies},
};

static void handle_with_state(struct hm_module_ctx *ctx, const struct hm_role_request *request)
{
    const struct state_request *row =
        HM_FIND(state_requests, HM_COUNT(state_requests), one, one->number == request->number);
    /* The core refuses the numbers that request_types does not list. */
    if (!row || (row->requires_control && !hm_role_messages_authorize_control(ctx, request))) {
        return;
    }
    if (hm_module_has_state(ctx)) {
        row->handle(ctx, request);
        return;
    }
    HM_LOCAL(hm_buf, reason);
    hm_buf_append_text(&reason, "this control node has not reached a quorum since it started: see "
                                "`hivemind control status`");
    if (request->number == HM_SPLIT_REQUEST_SET || request->number == HM_SPLIT_REQUEST_LIST) {
        hm_buf_append_text(&reason, HM_SPLIT_ROLLBACK_ADVICE);
    }
    hm_module_reply(ctx, request->token,
                    &(struct hm_reply){.status = HM_NO_QUORUM, .reason = hm_buf_view(&reason)});
}

static void report_verification(struct hm_module_ctx *ctx, const struct hm_role_request *request)
{
    enum hm_status status = hm_module_has_verified_members(ctx) ? HM_OK : HM_NOT_READY;
    hm_module_reply(ctx, request->token, &(struct hm_reply){.status = status});
}

static void on_request(struct hm_module_ctx *ctx, const struct hm_role_request *request)
{
    struct control_role *role = hm_module_state(ctx);
    switch (request->number) {
    case HM_TRAFFIC_REQUEST_FIGURES:
    case HM_TRAFFIC_REQUEST_ERRORS:
        hm_traffic_collector_on_request(&role->traffic, ctx, request);
        break;
    case HM_DEPARTURES_REQUEST:
        hm_departure_listing_on_request(ctx, request);
        break;
    case HM_VERIFIED_MEMBERS_REQUEST:
        report_verification(ctx, request);
        break;
    case HM_SHORT_LIVED_TOKENS_REQUEST:
        hm_short_lived_tokens_on_request(ctx, request);
        break;
    default:
        handle_with_state(ctx, request);
        break;
    }
}

static void on_written(struct hm_module_ctx *ctx, uint64_t write, const struct hm_reply *reply)
{
    struct control_role *role = hm_module_state(ctx);
    hm_confirmed_changes_on_written(ctx, write, reply);
    hm_site_requests_on_written(&role->sites, ctx, write, reply);
}

static void on_reply(struct hm_module_ctx *ctx, uint64_t id, const struct hm_reply *reply)
{
    struct control_role *role = hm_module_state(ctx);
    hm_confirmed_changes_on_reply(ctx, id, reply);
    hm_site_requests_on_reply(&role->sites, ctx, id, reply);
    hm_traffic_collector_on_reply(&role->traffic, ctx, id, reply);
    hm_notice_collector_on_reply(&role->notices, ctx, id, reply);
}

static void on_tick(struct hm_module_ctx *ctx, hm_ms now)
{
    struct control_role *role = hm_module_state(ctx);
    hm_ms due_at = hm_confirmed_changes_tick(ctx, now);
    due_at = hm_min(due_at, hm_site_requests_tick(&role->sites, ctx));
    due_at = hm_min(due_at, hm_notice_collector_tick(&role->notices, ctx));
    hm_module_wake(ctx, hm_min(due_at, hm_traffic_collector_tick(&role->traffic, ctx)));
}

static void on_fini(struct hm_module_ctx *ctx)
{
    struct control_role *role = hm_module_state(ctx);
    hm_confirmed_changes_fini(ctx);
    hm_site_requests_fini(&role->sites);
    hm_traffic_collector_fini(&role->traffic);
    hm_notice_collector_fini(&role->notices);
}

static const char *const provided_roles[] = {"control", NULL};

const struct hm_module hm_control_module = {
    .abi = HM_MODULE_ABI,
    .kind = HM_MODULE_ROLE,
    .name = "control",
    .roles = provided_roles,
    .schema = &hm_control_schema,
    .check = hm_control_settings_check,
    .state_size = sizeof(struct control_role),
    .requests = request_types,
    .role_request = on_request,
    .written = on_written,
    .role_reply = on_reply,
    .tick = on_tick,
    .fini = on_fini,
};
