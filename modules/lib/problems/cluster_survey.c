#include "modules/lib/problems/cluster_survey.h"

#include "core/service/traffic_split.h"
#include "core/sites/service_pause.h"
#include "core/state/view/members.h"
#include "core/wire/departure_requests.h"
#include "core/wire/member_states.h"
#include "core/wire/node_conditions.h"
#include "core/wire/setting_review.h"
#include "core/wire/site_requests.h"
#include "modules/lib/output/service_errors.h"
#include "modules/lib/problems/paused_services.h"

#include <hivemind/sites.h>

#include <stdlib.h>
#include <string.h>

#define ROLE_TIMEOUT_MS 2000u

bool hm_cluster_survey_lacks_quorum(const struct hm_cluster_survey *survey)
{
    return survey->status.status == HM_NO_QUORUM || survey->control.status == HM_NO_QUORUM;
}

bool hm_cluster_survey_has_quorum(const struct hm_cluster_survey *survey)
{
    return survey->control.reporter.size > 0 && !hm_cluster_survey_lacks_quorum(survey);
}

bool hm_cluster_survey_has_role(const struct hm_cluster_survey *survey, const char *role)
{
    return HM_FIND(survey->members.members, survey->members.members_count, view,
                   hm_member_has_role(&view->member, role)) != NULL;
}

/* ---- queries ---- */

static bool is_member(const struct hm_cluster_survey *survey)
{
    return hm_node_conditions_read(&survey->status) & HM_NODE_IS_MEMBER;
}

static bool supports_summaries(const struct hm_cluster_survey *survey)
{
    char level[sizeof "4294967295"];
    return hm_text_copy(hm_status_field(&survey->status, HM_FEATURE_STATUS_FIELD), level,
                        sizeof level) &&
           strtoul(level, nullptr, 10) >= HM_FEATURE_3_1;
}

static bool make_summaries_query(struct hm_cluster_survey *survey, struct hm_message *query)
{
    if (!is_member(survey) || !supports_summaries(survey)) {
        return false;
    }
    const struct hm_instance_pager *pager = &survey->services.pager;
    if (pager->page_count == 0) {
        survey->summaries_query = hm_summary_query_make(&survey->services, &survey->departures,
                                                        &survey->needs, &survey->arena);
    }
    *query = (struct hm_message){.kind = HM_MSG_service_summaries_query,
                                 .service_summaries_query = survey->summaries_query};
    query->service_summaries_query.cursor = hm_buf_view(&pager->cursor);
    return true;
}

static bool can_query_role(const struct hm_cluster_survey *survey, const char *role)
{
    return HM_FIND(survey->members.members, survey->members.members_count, view,
                   hm_member_has_role(&view->member, role) &&
                       !(survey->skips_stopping_roles &&
                         hm_member_states_have(view->state, HM_MEMBER_IS_STOPPING)));
}

static bool make_role_query(const struct hm_cluster_survey *survey, struct hm_message *query)
{
    if (survey->module_index == survey->modules->count) {
        return false;
    }
    const struct hm_control_hooks *hooks = survey->modules->items[survey->module_index].hooks;
    bool has_query = hooks->role && hooks->problems && hooks->problems->report;
    if (!has_query || !can_query_role(survey, hooks->role)) {
        return false;
    }
    *query = HM_MSG(role_call, .role = hm_name_of(hooks->role), .number = hooks->problems->request,
                    .timeout_ms = ROLE_TIMEOUT_MS);
    return true;
}

static void advance_step(struct hm_cluster_survey *survey)
{
    if (survey->is_for_voters && survey->step == HM_SURVEY_CONTROL) {
        survey->step = HM_SURVEY_DONE;
    } else if (survey->step == HM_SURVEY_ROLES &&
               survey->module_index + 1 < survey->modules->count) {
        survey->module_index++;
    } else {
        survey->step++;
    }
}

static bool reveals_only_warnings(enum hm_survey_step step)
{
    return step == HM_SURVEY_TOKENS || step == HM_SURVEY_SPLITS || step == HM_SURVEY_TRAFFIC;
}

static bool is_in_part(enum hm_survey_step step, enum hm_survey_part part)
{
    bool lists_instances =
        step == HM_SURVEY_SERVICES || step == HM_SURVEY_SUMMARIES || step == HM_SURVEY_SITES;
    return part == HM_SURVEY_WHOLE || lists_instances == (part == HM_SURVEY_INSTANCES);
}

/* Returns false if the current step is to be skipped because its query could only time out. */
static bool make_query(struct hm_cluster_survey *survey, struct hm_message *query)
{
    bool reaches_control = survey->control.reporter.size > 0;
    if (!is_in_part(survey->step, survey->part) ||
        (survey->is_for_alerts && reveals_only_warnings(survey->step))) {
        return false;
    }
    switch (survey->step) {
    case HM_SURVEY_STATUS:
        *query = HM_MSG(status_query);
        return true;
    case HM_SURVEY_CONTROL:
        *query = HM_MSG(control_query);
        return is_member(survey) && !survey->is_control_unreachable;
    case HM_SURVEY_MEMBERS:
        *query = HM_MSG(members_query, .all = reaches_control);
        return is_member(survey);
    case HM_SURVEY_SERVICES:
        *query = HM_MSG(instances_page_query);
        return is_member(survey) && !supports_summaries(survey);
    case HM_SURVEY_SUMMARIES:
        return make_summaries_query(survey, query);
    case HM_SURVEY_SITES:
        *query = HM_MSG(outages_query);
        return is_member(survey) && !survey->errors[HM_SURVEY_SERVICES];
    case HM_SURVEY_DEPARTURES:
        *query = HM_MSG(role_call, .role = hm_name_of("control"), .number = HM_DEPARTURES_REQUEST,
                        .timeout_ms = ROLE_TIMEOUT_MS);
        return reaches_control && !survey->errors[HM_SURVEY_MEMBERS];
    case HM_SURVEY_TOKENS:
        *query = HM_MSG(tokens_query);
        return reaches_control && !survey->errors[HM_SURVEY_MEMBERS];
    case HM_SURVEY_TOKEN_LIFETIMES:
        *query = HM_MSG(role_call, .role = hm_name_of("control"),
                        .number = HM_SHORT_LIVED_TOKENS_REQUEST, .timeout_ms = ROLE_TIMEOUT_MS);
        return survey->tokens.tokens_count && !hm_cluster_survey_lacks_quorum(survey);
    case HM_SURVEY_BROKEN_ROUTES:
        *query = HM_MSG(role_call, .role = hm_name_of("control"),
                        .number = HM_BROKEN_ROUTES_REQUEST, .timeout_ms = ROLE_TIMEOUT_MS);
        return reaches_control && !hm_cluster_survey_lacks_quorum(survey);
    case HM_SURVEY_UNDECIDED_RULES:
        *query = HM_MSG(role_call, .role = hm_name_of("control"),
                        .number = HM_SITE_REQUEST_LIST_UNDECIDED, .timeout_ms = ROLE_TIMEOUT_MS);
        return reaches_control && !hm_cluster_survey_lacks_quorum(survey);
    case HM_SURVEY_PAUSES: /* also without a quorum, because a pause excuses outages */
        *query = HM_MSG(role_call, .role = hm_name_of("control"), .number = HM_PAUSE_REQUEST_LIST,
                        .timeout_ms = ROLE_TIMEOUT_MS);
        return reaches_control;
    case HM_SURVEY_SPLITS:
        *query = HM_MSG(role_call, .role = hm_name_of("control"), .number = HM_SPLIT_REQUEST_LIST,
                        .timeout_ms = ROLE_TIMEOUT_MS);
        return reaches_control && !hm_cluster_survey_lacks_quorum(survey);
    case HM_SURVEY_TRAFFIC:
        *query = hm_service_errors_query();
        return reaches_control && !hm_cluster_survey_lacks_quorum(survey) &&
               hm_cluster_survey_has_role(survey, HM_NGINX_ROLE);
    case HM_SURVEY_ROLES:
        return make_role_query(survey, query);
    default:
        return false;
    }
}

bool hm_cluster_survey_next_query(struct hm_cluster_survey *survey, struct hm_message *query)
{
    while (survey->step < HM_SURVEY_DONE && !make_query(survey, query)) {
        advance_step(survey);
    }
    return survey->step < HM_SURVEY_DONE;
}

void hm_cluster_survey_turn_to_instances(struct hm_cluster_survey *survey)
{
    HM_ASSERT(survey->part == HM_SURVEY_BEFORE_INSTANCES && survey->step == HM_SURVEY_DONE);
    survey->part = HM_SURVEY_INSTANCES;
    survey->step = HM_SURVEY_SERVICES;
}

/* ---- replies ---- */

/* Returns where the failure of the current query is recorded. */
static const char **find_error(struct hm_cluster_survey *survey)
{
    if (survey->step == HM_SURVEY_SUMMARIES) {
        return &survey->errors[HM_SURVEY_SERVICES];
    }
    return survey->step == HM_SURVEY_ROLES ? &survey->roles[survey->module_index].error
                                           : &survey->errors[survey->step];
}

/* Records the failure of the current step unless `status` is HM_OK. Returns true for HM_OK. */
static bool check_status(struct hm_cluster_survey *survey, uint16_t status, struct hm_bytes reason)
{
    if (status != HM_OK) {
        *find_error(survey) = reason.size ? (const char *)hm_arena_copy(&survey->arena, reason).data
                                          : hm_status_text((enum hm_status)status);
    }
    return status == HM_OK;
}

/* Returns a deep copy in the survey's arena; all zero if the reply cannot be decoded again. */
static struct hm_message copy_reply(struct hm_cluster_survey *survey,
                                    const struct hm_message *reply)
{
    HM_LOCAL(hm_buf, encoded);
    struct hm_message copy;
    hm_message_encode(&encoded, reply);
    struct hm_bytes stored = hm_arena_copy(&survey->arena, hm_buf_view(&encoded));
    enum hm_status status = hm_message_decode_first(stored, &survey->arena, &copy);
    return check_status(survey, (uint16_t)status, (struct hm_bytes){0}) ? copy
                                                                        : (struct hm_message){0};
}

void hm_cluster_survey_limit_to_voters(struct hm_cluster_survey *survey,
                                       const struct hm_message *reply)
{
    survey->is_for_voters = true;
    survey->members = copy_reply(survey, reply).members_reply;
    if (!HM_FIND(survey->members.members, survey->members.members_count, view,
                 hm_member_has_role(&view->member, "control") &&
                     hm_member_states_have(view->state, HM_MEMBER_IS_ALIVE))) {
        survey->step = HM_SURVEY_DONE;
    }
}

static void record_departures(struct hm_cluster_survey *survey, const struct hm_answer *answer)
{
    if (!check_status(survey, answer->status, answer->reason)) {
        return;
    }
    struct hm_message listing;
    enum hm_status status =
        hm_message_decode_only(hm_arena_copy(&survey->arena, answer->data),
                               HM_MSG_departure_listing, &survey->arena, &listing);
    if (check_status(survey, (uint16_t)status, (struct hm_bytes){0})) {
        survey->departures = listing.departure_listing;
    }
}

/* A missing quorum is reported separately. */
static void record_pauses(struct hm_cluster_survey *survey, const struct hm_answer *answer)
{
    bool is_expected = answer->status != HM_OK && hm_cluster_survey_lacks_quorum(survey);
    if (!is_expected && check_status(survey, answer->status, answer->reason)) {
        survey->pauses = hm_paused_services_read(answer->data);
    }
}

struct hm_instances_reply
hm_cluster_survey_record_summaries(struct hm_cluster_survey *survey,
                                   const struct hm_service_summaries *reply, struct hm_arena *arena)
{
    HM_ASSERT(survey->step == HM_SURVEY_SUMMARIES);
    const struct hm_instances_reply examples =
        hm_service_survey_add_summaries(&survey->services, reply, arena);
    if (!check_status(survey, examples.status, examples.reason) || survey->services.pager.is_done) {
        advance_step(survey);
    }
    return examples;
}

static const enum hm_message_kind reply_kinds[HM_SURVEY_DONE] = {
    [HM_SURVEY_STATUS] = HM_MSG_status_reply,
    [HM_SURVEY_CONTROL] = HM_MSG_control_reply,
    [HM_SURVEY_MEMBERS] = HM_MSG_members_reply,
    [HM_SURVEY_SERVICES] = HM_MSG_instances_reply,
    [HM_SURVEY_DEPARTURES] = HM_MSG_answer,
    [HM_SURVEY_TOKENS] = HM_MSG_tokens_reply,
    [HM_SURVEY_BROKEN_ROUTES] = HM_MSG_answer,
    [HM_SURVEY_TOKEN_LIFETIMES] = HM_MSG_answer,
    [HM_SURVEY_SPLITS] = HM_MSG_answer,
    [HM_SURVEY_TRAFFIC] = HM_MSG_answer,
    [HM_SURVEY_ROLES] = HM_MSG_answer,
    [HM_SURVEY_SITES] = HM_MSG_instances_reply,
    [HM_SURVEY_UNDECIDED_RULES] = HM_MSG_answer,
    [HM_SURVEY_PAUSES] = HM_MSG_answer,
    [HM_SURVEY_SUMMARIES] = HM_MSG_service_summaries,
};

void hm_cluster_survey_record_reply(struct hm_cluster_survey *survey,
                                    const struct hm_message *reply)
{
    HM_ASSERT(survey->step < HM_SURVEY_DONE);
    if (reply->kind != reply_kinds[survey->step]) {
        if (reply->kind != HM_MSG_answer ||
            check_status(survey, reply->answer.status, reply->answer.reason)) {
            *find_error(survey) = "the node sent no valid reply";
        }
        advance_step(survey);
        return;
    }
    if (survey->step == HM_SURVEY_SUMMARIES) {
        HM_LOCAL(hm_arena, arena);
        (void)hm_cluster_survey_record_summaries(survey, &reply->service_summaries, &arena);
        return;
    }
    switch (survey->step) {
    case HM_SURVEY_STATUS:
        survey->status = copy_reply(survey, reply).status_reply;
        break;
    case HM_SURVEY_CONTROL:
        survey->control = copy_reply(survey, reply).control_reply;
        break;
    case HM_SURVEY_MEMBERS:
        if (check_status(survey, reply->members_reply.status, reply->members_reply.reason)) {
            survey->members = copy_reply(survey, reply).members_reply;
        }
        break;
    case HM_SURVEY_SERVICES:
        if (check_status(survey, reply->instances_reply.status, reply->instances_reply.reason)) {
            hm_service_survey_add_page(&survey->services, &reply->instances_reply);
        }
        break;
    case HM_SURVEY_SITES:
        survey->has_all_outages = reply->instances_reply.status == HM_OK;
        if (reply->instances_reply.status == HM_STALE ||
            check_status(survey, reply->instances_reply.status, reply->instances_reply.reason)) {
            hm_service_survey_add_outages(&survey->services, &reply->instances_reply);
        }
        break;
    case HM_SURVEY_DEPARTURES:
        record_departures(survey, &reply->answer);
        break;
    case HM_SURVEY_TOKENS:
        survey->tokens = copy_reply(survey, reply).tokens_reply;
        break;
    case HM_SURVEY_BROKEN_ROUTES:
        if (check_status(survey, reply->answer.status, reply->answer.reason)) {
            hm_service_survey_add_broken_routes(&survey->services, reply->answer.data);
        }
        break;
    case HM_SURVEY_TOKEN_LIFETIMES: /* after a failure, all tokens count as long-lived */
        survey->short_lived_tokens = hm_arena_copy(&survey->arena, reply->answer.data);
        break;
    case HM_SURVEY_UNDECIDED_RULES:
        if (check_status(survey, reply->answer.status, reply->answer.reason)) {
            survey->undecided_rules = hm_arena_copy(&survey->arena, reply->answer.data);
        }
        break;
    case HM_SURVEY_PAUSES:
        record_pauses(survey, &reply->answer);
        break;
    case HM_SURVEY_SPLITS:
        if (check_status(survey, reply->answer.status, reply->answer.reason)) {
            survey->splits = hm_arena_copy(&survey->arena, reply->answer.data);
        }
        break;
    case HM_SURVEY_TRAFFIC:
        if (check_status(survey, reply->answer.status, reply->answer.reason)) {
            survey->service_errors = hm_arena_copy(&survey->arena, reply->answer.data);
        }
        break;
    default:
        if (check_status(survey, reply->answer.status, reply->answer.reason)) {
            survey->roles[survey->module_index].reply =
                hm_arena_copy(&survey->arena, reply->answer.data);
        }
        break;
    }
    advance_step(survey);
}

void hm_cluster_survey_fini(struct hm_cluster_survey *survey)
{
    hm_service_survey_fini(&survey->services);
    hm_summary_needs_fini(&survey->needs);
    json_decref(survey->pauses);
    survey->pauses = nullptr;
    hm_arena_fini(&survey->arena);
}
