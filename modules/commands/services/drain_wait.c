#include "modules/commands/services/drain_wait.h"

#include "modules/commands/services/propagation_output.h"
#include "modules/lib/client/reviews.h"
#include "modules/lib/instance_changes/connection_wait.h"

#include <hivemind/system.h>

#include <ctype.h>
#include <poll.h>
#include <stdio.h>
#include <string.h>

static constexpr uint32_t WAIT_MS_DEFAULT = 60'000;
static constexpr uint32_t QUERY_MS = 2000;

void hm_drain_wait_check_option(const struct hm_invocation *invocation, struct argp_state *state)
{
    const char *time = hm_invocation_option(invocation, HM_KEY_DRAIN_WAIT);
    if (!time) {
        return;
    }
    if (*time) {
        (void)hm_option_duration(state, time, "--wait");
        return;
    }
    for (const char *const *word = invocation->words; *word; word++) {
        uint32_t ms;
        if (hm_read_duration(*word, &ms) && isalpha((unsigned char)(*word)[strlen(*word) - 1])) {
            argp_error(state, "the time must follow an equals sign: write --wait=%s", *word);
        }
    }
}

static void run_queries(struct hm_connection_wait *wait, struct hm_client *client)
{
    struct hm_message query;
    while (hm_connection_wait_next_query(wait, &query)) {
        HM_LOCAL(hm_arena, arena);
        struct hm_message reply = {.kind = HM_MSG_NONE};
        (void)poll(nullptr, 0, (int)wait->pause_ms);
        /* After an error, the reply is an answer with that status, or remains empty. */
        (void)!hm_control_request(
            &client->control, &query, QUERY_MS,
            query.kind == HM_MSG_role_call ? HM_MSG_answer : HM_MSG_members_reply, &arena, &reply);
        hm_connection_wait_accept(wait, &reply, hm_now_ms());
    }
}

static bool is_unconfirmed(const struct hm_message *reply)
{
    return reply->kind == HM_MSG_change_report && (reply->change_report.status == HM_TIMEOUT ||
                                                   reply->change_report.status == HM_NOT_COMMITTED);
}

/* Repeats the drain until all nodes confirm it, for example after the cluster has removed a failed
 * node. Returns the exit code of a failed request. */
static int await_confirmation(struct hm_invocation *invocation, struct hm_message request,
                              hm_ms deadline, struct hm_message *reply)
{
    int code = EXIT_OK;
    for (hm_ms now; code == EXIT_OK && is_unconfirmed(reply) && (now = hm_now_ms()) < deadline;) {
        request.change_instance.timeout_ms =
            (uint32_t)hm_min(deadline - now, (hm_ms)request.change_instance.timeout_ms);
        code = hm_change_send(invocation, &request, reply);
    }
    return code;
}

/* Prints the result of the wait, and returns the exit code. */
static int report_wait(const struct hm_invocation *invocation,
                       const struct hm_connection_wait *wait, const struct hm_change_effect *effect)
{
    HM_LOCAL(hm_buf, warnings);
    hm_connection_wait_describe_warnings(wait, &effect->before, &warnings);
    hm_review_print_warnings(hm_buf_view(&warnings));
    if (!hm_connection_wait_has_succeeded(wait)) {
        HM_LOCAL(hm_buf, error);
        hm_connection_wait_describe_failure(wait, &error);
        hm_print_error("%s", hm_buf_text(&error));
        return EXIT_FAILED;
    }
    if (!invocation->options.json) {
        printf("no connections from nginx after %.1f s\n", wait->waited_ms / 1000.0);
    }
    return EXIT_OK;
}

int hm_drain_and_wait(struct hm_invocation *invocation, const struct hm_message *request,
                      struct hm_change_effect *effect, const char *subject)
{
    static const char what[] = " drained,";
    const char *time = hm_invocation_option(invocation, HM_KEY_DRAIN_WAIT);
    uint32_t wait_ms = WAIT_MS_DEFAULT;
    if (*time) {
        (void)hm_read_duration(time, &wait_ms);
    }
    const hm_ms start = hm_now_ms();
    struct hm_message reply;
    int code = hm_change_send(invocation, request, &reply);
    if (code != EXIT_OK) {
        return code;
    }
    if (!hm_change_is_applied(&reply)) {
        return hm_change_print(invocation, request, &reply, effect, subject, what);
    }
    hm_change_effect_measure(effect, &invocation->client, request, &reply.change_report);
    /* The warning about a lost site must not wait for the connections. */
    const bool prints_first = !invocation->options.json && !is_unconfirmed(&reply);
    if (prints_first) {
        code = hm_change_print(invocation, request, &reply, effect, subject, what);
    }
    HM_LOCAL(hm_connection_wait, wait);
    hm_connection_wait_start(&wait, &request->change_instance, start, start + wait_ms);
    run_queries(&wait, &invocation->client);
    /* Success proves that the instances are still drained, so a repetition reverts no undrain. */
    if (!prints_first && hm_connection_wait_has_succeeded(&wait)) {
        code = await_confirmation(invocation, *request, wait.deadline, &reply);
    }
    if (!prints_first && code == EXIT_OK) {
        json_auto_t *connections = hm_connection_wait_to_json(&wait, &effect->before);
        effect->connections = connections;
        code = hm_change_print(invocation, request, &reply, effect, subject, what);
        effect->connections = nullptr;
    }
    const int wait_code = report_wait(invocation, &wait, effect);
    return code == EXIT_OK ? wait_code : code;
}
