/* `hivemind services`: lists the instances of services, and why some are not served. Their columns,
 * and the order, are in modules/lib/output/command_columns.c. */
#include "core/plugin_host/command_line/cli.h"
#include "core/service/availability.h"
#include "core/service/tags/managed_check.h"
#include "core/service/tags/relay_tag.h"
#include "modules/commands/services/commands.h"
#include "modules/lib/client/reply_printer.h"

#include <stdio.h>

#define HOSTS_MAX 16u /* maximum number of queries about failing checks */
#define CHECKS_MS 1500u

/* The catalog shows only a closed port. The host knows what has happened to a managed instance,
 * and which port of an instance with a block is closed. */
static bool needs_explanation(const struct hm_instance_view *instance)
{
    return instance->condition == HM_CONDITION_CLOSED &&
           (hm_tags_have_managed_check(instance->tags, instance->tags_count) ||
            hm_tags_have_block(instance->tags, instance->tags_count));
}

/* Appends the check's result to the reason of each failing instance, or only of each instance that
 * needs an explanation. Unreachable hosts are skipped. */
static void append_check_results(struct hm_client *client, struct hm_instances_reply *services,
                                 bool is_brief)
{
    struct hm_message reply = {.kind = HM_MSG_answer};
    unsigned requested = 0;
    for (uint32_t i = 0; i < services->instances_count && reply.kind != HM_MSG_NONE; i++) {
        struct hm_instance_view *instance = &services->instances[i];
        if (instance->health == HM_HEALTH_PASSING || (is_brief && !needs_explanation(instance)) ||
            (instance->served && instance->health == HM_HEALTH_UNKNOWN) ||
            requested++ == HOSTS_MAX) {
            continue;
        }
        struct hm_message query =
            HM_MSG(checks_query, .host = instance->host, .service = instance->service);
        enum hm_status status = hm_control_request(&client->control, &query, CHECKS_MS,
                                                   HM_MSG_checks_reply, &client->arena, &reply);
        for (uint32_t j = 0; status == HM_OK && j < reply.checks_reply.checks_count; j++) {
            const struct hm_check_state *state = &reply.checks_reply.checks[j];
            if (state->port == instance->addr.port) {
                HM_LOCAL(hm_buf, text);
                hm_buf_printf(&text, "%.*s: %.*s", HM_TEXT(instance->reason), HM_TEXT(state->why));
                instance->reason = hm_arena_copy(&client->arena, hm_buf_view(&text));
            }
        }
    }
}

int hm_run_services(struct hm_invocation *invocation)
{
    struct hm_client *client = &invocation->client;
    const struct hm_message *parameters = invocation->own;
    struct hm_label service = {parameters->own_instances_query.service};
    const struct hm_message query =
        HM_MSG(instances_page_query, .services = &service, .services_count = service.name.size > 0);
    struct hm_message reply;
    struct hm_instances_reply *services = &reply.instances_reply;
    int code = hm_client_request(client, &query, 0, HM_MSG_instances_reply, &reply);
    if (code != EXIT_OK) {
        return code;
    }
    if (services->status != HM_OK) {
        return hm_print_status_error(services->status, services->reason);
    }
    if (invocation->words[0] || !invocation->options.json) {
        append_check_results(client, services, !invocation->words[0]);
    }
    hm_print_reply(invocation, &reply);
    if (services->reason.size && !invocation->options.json) { /* applies to the whole list */
        printf("%.*s\n", HM_TEXT(services->reason));
    }
    return EXIT_OK;
}
