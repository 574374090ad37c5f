#include "modules/commands/services/change_effect.h"

#include <poll.h>
#include <stdio.h>

/* Limits how long an unreachable control plane delays a change. */
#define QUERY_MS 2000u

static enum hm_message_kind reply_kind_of(const struct hm_message *query)
{
    if (query->kind == HM_MSG_role_call) {
        return HM_MSG_answer;
    }
    if (query->kind == HM_MSG_control_query) {
        return HM_MSG_control_reply;
    }
    return query->kind == HM_MSG_instances_page_query ? HM_MSG_instances_page
                                                      : HM_MSG_instances_reply;
}

static void run_queries(struct hm_change_effect *effect, struct hm_client *client)
{
    struct hm_message query;
    while (hm_change_effect_next_query(effect, &query)) {
        HM_LOCAL(hm_arena, arena);
        struct hm_message reply;
        (void)poll(NULL, 0, (int)effect->pause_ms);
        if (hm_control_request(&client->control, &query, hm_min(client->timeout_ms, QUERY_MS),
                               reply_kind_of(&query), &arena, &reply) != HM_OK) {
            reply.kind = HM_MSG_NONE;
        }
        hm_change_effect_accept(effect, &reply);
    }
}

void hm_change_effect_begin(struct hm_change_effect *effect, struct hm_client *client,
                            const struct hm_name *service)
{
    hm_change_effect_start_before(effect, service);
    run_queries(effect, client);
}

bool hm_change_is_refused(struct hm_invocation *invocation, struct hm_change_effect *effect,
                          const struct hm_message *request, bool edits_config)
{
    if (hm_invocation_option(invocation, HM_KEY_FORCE_CHANGE)) {
        return false;
    }
    hm_change_effect_start_forecast(effect, request, edits_config);
    run_queries(effect, &invocation->client);
    if (effect->refusal.size) {
        hm_print_error("%s, use --force", hm_buf_text(&effect->refusal));
    }
    return effect->refusal.size > 0;
}

void hm_change_effect_measure(struct hm_change_effect *effect, struct hm_client *client,
                              const struct hm_message *request,
                              const struct hm_change_report *report)
{
    hm_change_effect_start_after(effect, request, report);
    run_queries(effect, client);
}

int hm_change_effect_report(const struct hm_change_effect *effect)
{
    fflush(stdout); /* the warnings follow the report */
    for (struct hm_bytes text = hm_buf_view(&effect->warnings), line; hm_text_line(&text, &line);) {
        hm_print_error("warning: %.*s", HM_TEXT(line));
    }
    if (effect->split_outage.size) {
        hm_print_error("%.*s", HM_TEXT(hm_buf_view(&effect->split_outage)));
        return EXIT_FAILED;
    }
    return EXIT_OK;
}
