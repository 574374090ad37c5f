#include "modules/roles/http/routes/survey_request.h"

#include "modules/roles/http/server/api.h"

bool hm_http_survey_continue(struct hm_http_call *call, const struct hm_message *reply,
                             struct hm_cluster_survey *survey, struct hm_http_survey_reader reader)
{
    static const struct hm_instances_page_query all_instances;
    struct hm_message outcome;
    if (!reply) {
        survey->modules = &call->api->control_sides;
    } else if (survey->step == HM_SURVEY_SUMMARIES && reply->kind == HM_MSG_service_summaries) {
        HM_LOCAL(hm_arena, arena);
        const struct hm_instances_reply examples =
            hm_cluster_survey_record_summaries(survey, &reply->service_summaries, &arena);
        if (reader.add_examples) {
            reader.add_examples(call, &examples);
        }
    } else if (survey->step != HM_SURVEY_SERVICES) {
        hm_cluster_survey_record_reply(survey, reply);
    } else if (hm_http_list_instances(call, reply, &all_instances, reader.add_page, &outcome)) {
        hm_cluster_survey_record_reply(survey, &outcome);
    } else {
        return false;
    }
    struct hm_message query;
    if (!hm_cluster_survey_next_query(survey, &query)) {
        return true;
    }
    if (query.kind == HM_MSG_instances_page_query) {
        hm_http_listing_start(call, &query.instances_page_query);
    } else {
        hm_http_query(call, &query, 0);
    }
    return false;
}

static void free_survey(void *survey)
{
    hm_cluster_survey_fini(survey);
}

static void add_to_own_survey(struct hm_http_call *call, const struct hm_instances_reply *page)
{
    struct hm_cluster_survey *survey = call->own;
    hm_service_survey_add_page(&survey->services, page);
}

static void create_own_survey(struct hm_http_call *call)
{
    call->own = hm_arena_alloc(&call->arena, 1, sizeof(struct hm_cluster_survey));
    call->free_user_data = free_survey;
}

struct hm_cluster_survey *hm_http_survey_run(struct hm_http_call *call,
                                             const struct hm_message *reply)
{
    if (!reply) {
        create_own_survey(call);
    }
    const struct hm_http_survey_reader reader = {.add_page = add_to_own_survey};
    return hm_http_survey_continue(call, reply, call->own, reader) ? call->own : nullptr;
}

struct hm_cluster_survey *hm_http_survey_voters(struct hm_http_call *call,
                                                const struct hm_message *reply)
{
    if (call->own) {
        return hm_http_survey_run(call, reply);
    }
    create_own_survey(call);
    hm_cluster_survey_limit_to_voters(call->own, reply);
    const struct hm_http_survey_reader reader = {};
    return hm_http_survey_continue(call, nullptr, call->own, reader) ? call->own : nullptr;
}
