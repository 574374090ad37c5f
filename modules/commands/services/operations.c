/* The commands of modules/lib/output/operations.def, which are also routes of the HTTP
 * API. */
#include "core/plugin_host/output/request_builder.h"
#include "modules/commands/services/commands.h"
#include "modules/commands/services/drain_wait.h"
#include "modules/commands/services/health_wait.h"
#include "modules/commands/services/propagation_output.h"
#include "modules/lib/client/reply_printer.h"
#include "modules/lib/problems/problem_query.h"
#include "modules/lib/problems/voter_state.h"

#include <stdio.h>
#include <string.h>

/* Limits how long an unreachable control plane delays the list of members. */
static constexpr uint32_t VOTER_QUERY_MS = 2000;

/* ---- building the request ---- */

/* Parses an argument or an option's value. An invalid value exits with a usage error. */
static struct hm_conf_node read_parameter(const struct hm_conf_key *key, const char *text,
                                          struct argp_state *state)
{
    struct hm_conf_node value = {.text = text, .integer = true};
    struct hm_bytes bytes = hm_bytes_of_text(text);
    if (key->type == HM_CONF_SERVICE) {
        hm_option_service(state, text);
    } else if (key->type == HM_CONF_LABEL) {
        hm_option_name(state, text, key->name);
    } else if (key->type == HM_CONF_INTEGER) {
        value.integer = (int64_t)hm_option_number(state, text, key->name, (uint64_t)key->min,
                                                  (uint64_t)key->max);
    } else if (key->type == HM_CONF_IP && !hm_addr_parse(text, 0, &value.addr)) {
        argp_error(state, "--%s: '%s' is not a valid IP address", key->name, text);
    } else if (key->type == HM_CONF_TEXT &&
               ((int64_t)bytes.size < key->min || (int64_t)bytes.size > key->max ||
                !hm_utf8_is_plain(bytes))) {
        argp_error(state, "%s must be %lld to %lld bytes of UTF-8 without control characters",
                   key->name, (long long)key->min, (long long)key->max);
    }
    return value;
}

static void check_undrain(struct hm_invocation *invocation, struct argp_state *state)
{
    struct hm_change_instance *requested = &((struct hm_message *)invocation->own)->change_instance;
    hm_health_wait_check_option(invocation, state);
    if (!hm_invocation_option(invocation, HM_KEY_UNDRAIN_ALL)) {
        return;
    }
    if (requested->service.size || !hm_addr_is_none(&requested->address)) {
        argp_error(state, "--all ends every drain on this machine, so omit NAME and --address");
    }
    requested->what = HM_UNDRAIN_ALL;
}

void hm_operation_read_parameters(struct hm_invocation *invocation, struct argp_state *state)
{
    const struct hm_operation *operation = invocation->command->operation;
    const struct argp_option *option = invocation->command->options;
    const char *const *word = invocation->words;
    struct hm_message *request = invocation->own;
    *request = operation->question;
    if (invocation->command == &hm_command_drain) {
        hm_drain_wait_check_option(invocation, state);
    }
    for (const struct hm_conf_key *key = operation->parameters; key->name; key++) {
        bool is_option = option->name && strcmp(option->name, key->name) == 0;
        const char *text = is_option ? hm_invocation_option(invocation, (option++)->key) : *word++;
        if (text) {
            struct hm_conf_node value = read_parameter(key, text, state);
            bool taken = hm_request_builder_set(request, key->name, &value);
            HM_ASSERT(taken);
        } else if (key->required) {
            hm_refuse_arguments(invocation->command, state, NULL);
        }
    }
    if (option->key == HM_KEY_UNDRAIN_ALL) {
        check_undrain(invocation, state);
    }
}

/* ---- sending the request and printing the response ---- */

static int send_operation(struct hm_invocation *invocation, struct hm_message *reply)
{
    return hm_client_answer(&invocation->client, invocation->own, 0,
                            invocation->command->operation->answer, reply);
}

static int run_members(struct hm_invocation *invocation)
{
    struct hm_message reply;
    int code = send_operation(invocation, &reply);
    if (code != EXIT_OK) {
        return code;
    }
    HM_LOCAL(hm_cluster_survey, survey);
    hm_cluster_survey_limit_to_voters(&survey, &reply);
    hm_cluster_survey_run(&survey, &invocation->client.control,
                          hm_min(invocation->client.timeout_ms, VOTER_QUERY_MS));
    reply = hm_voter_state_list_members(&survey);
    hm_print_reply(invocation, &reply);
    if (reply.members_reply.reason.size && !invocation->options.json) {
        fflush(stdout); /* the warning follows the table */
        hm_print_error("warning: %.*s. To list all members, add --all",
                       HM_TEXT(reply.members_reply.reason));
    }
    return EXIT_OK;
}

static const char *describe_selection(const struct hm_change_instance *requested)
{
    return requested->service.size ? requested->service.text : "all services";
}

static int run_drain(struct hm_invocation *invocation)
{
    struct hm_message *request = invocation->own;
    struct hm_change_instance *requested = &request->change_instance;
    requested->timeout_ms = invocation->options.timeout_ms;
    HM_LOCAL(hm_change_effect, effect);
    hm_change_effect_begin(&effect, &invocation->client, &requested->service);
    if (hm_change_is_refused(invocation, &effect, request, false)) {
        return EXIT_FAILED;
    }
    if (hm_invocation_option(invocation, HM_KEY_DRAIN_WAIT)) {
        return hm_drain_and_wait(invocation, request, &effect, describe_selection(requested));
    }
    return hm_change_request(invocation, request, &effect, describe_selection(requested),
                             " drained,");
}

static int run_undrain(struct hm_invocation *invocation)
{
    struct hm_message *request = invocation->own;
    struct hm_change_instance *requested = &request->change_instance;
    struct hm_message reply;
    requested->timeout_ms = invocation->options.timeout_ms;
    HM_LOCAL(hm_named_drains, remaining);
    if (requested->what == HM_UNDRAIN && requested->service.size == 0) {
        hm_named_drains_fetch(&remaining, &invocation->client);
    }
    /* A drain silences alerts, so a script must not take this for the end of its own drain. */
    if (remaining.count && !remaining.is_machine_drained) {
        hm_print_error("cannot undrain the machine: only single instances are drained. Name a "
                       "service, or use --all");
        hm_named_drains_print(&remaining);
        return EXIT_FAILED;
    }
    HM_LOCAL(hm_change_effect, effect);
    hm_change_effect_begin(&effect, &invocation->client, &requested->service);
    int code = hm_change_send(invocation, request, &reply);
    if (code != EXIT_OK) {
        return code;
    }
    code = hm_health_wait_and_print(invocation, request, request, &reply, &effect, &remaining,
                                    remaining.count ? "machine" : describe_selection(requested),
                                    " undrained,");
    hm_named_drains_print(&remaining);
    return code;
}

static void print_summary(const struct hm_control_reply *reply)
{
    const struct hm_control_node *leader =
        HM_FIND(reply->nodes, reply->nodes_count, node, node->leads && node->name.size);
    printf("%.*s\n", HM_TEXT(reply->verdict));
    printf("  leader    %s in Raft term %llu\n", leader ? leader->name.text : "none",
           (unsigned long long)reply->term);
    printf("  epoch     %llu, event %llu\n", (unsigned long long)reply->epoch,
           (unsigned long long)reply->index);
    printf("  log       on %s: last %llu, committed %llu, applied %llu, snapshot %llu\n",
           reply->reporter.text, (unsigned long long)reply->last, (unsigned long long)reply->commit,
           (unsigned long long)reply->applied, (unsigned long long)reply->snapshot);
    printf("  disk      on %s: %.*s, journal %llu KiB, sync p50 %llu us, p99 %llu us\n"
           "\n",
           reply->reporter.text, HM_TEXT(reply->disk),
           (unsigned long long)reply->journal_bytes / 1024, (unsigned long long)reply->sync_p50_us,
           (unsigned long long)reply->sync_p99_us);
}

static int run_control_status(struct hm_invocation *invocation)
{
    struct hm_message reply;
    int code = send_operation(invocation, &reply);
    if (code != EXIT_OK) {
        return code;
    }
    if (!invocation->options.json) {
        print_summary(&reply.control_reply);
    }
    hm_print_reply(invocation, &reply);
    return hm_status_exit_code((enum hm_status)reply.control_reply.status);
}

/* ---- the commands ---- */

/* clang-format off */
#define HM_OPERATION(operation, request_message, reply_kind, ...)                                               \
    static const struct argp_option operation##_options[] = {__VA_ARGS__ {0}};
#define HM_ARGUMENT(...)
#define HM_OPTION(name, short_name, value, type, help, ...) {#name, short_name, value, 0, help, 0},
#define HM_COMMAND_OPTION(option) option,
#define HM_QUERY(...)
#define HM_COMMAND(...)
#define HM_ROUTE(...)
#include "modules/lib/output/operations.def"

#define HM_OPERATION(operation, request_message, reply_kind, ...)                                               \
    static const struct hm_operation operation##_operation = {                                    \
        request_message, HM_MSG_##reply_kind, (const struct hm_conf_key[]){__VA_ARGS__ {0}}};
#define HM_ARGUMENT(name, type, help, ...) {#name, HM_CONF_##type, HM_CONF_ONE, help, __VA_ARGS__},
#define HM_OPTION(name, short_name, value, type, help, ...) HM_ARGUMENT(name, type, help, __VA_ARGS__)
#define HM_QUERY(...)
#define HM_COMMAND(operation_, name_, words_, example_, run_, help_, doc_)                         \
    const struct hm_command hm_command_##operation_ = {                                           \
        .name = name_, .words = words_, .example = example_, .help = help_, .doc = doc_,          \
        .options = operation_##_options, .operation = &operation_##_operation,                    \
        .context_bytes = sizeof(struct hm_message), .check = hm_operation_read_parameters, .run = run_};
#define HM_ROUTE(...)
#include "modules/lib/output/operations.def"
/* clang-format on */
