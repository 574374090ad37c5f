/* `hivemind status`: prints a node's health summary, then its status fields. */
#include "core/plugin_host/command_line/cli.h"
#include "core/wire/node_conditions.h"
#include "modules/commands/node/commands.h"
#include "modules/lib/client/reply_printer.h"

#include <stdio.h>
#include <string.h>

/* Returns true for the fields that only --all shows: numbers with a dot in their key, such as
 * "net.replayed". The fields of the control plane and of the removal brake are always shown. */
static bool is_counter(const struct hm_pair *field)
{
    bool is_number = field->value.size > 0;
    for (size_t i = 0; i < field->value.size; i++) {
        is_number = is_number && field->value.data[i] >= '0' && field->value.data[i] <= '9';
    }
    return is_number && memchr(field->key.data, '.', field->key.size) &&
           !hm_bytes_has_prefix(field->key, hm_bytes_of_text("control.")) &&
           !hm_bytes_has_prefix(field->key, hm_bytes_of_text("removal_brake."));
}

static void print_fields(const struct hm_status_reply *reply, bool all)
{
    size_t width = 0;
    size_t hidden = 0;
    printf("%.*s\n", HM_TEXT(reply->verdict));
    for (uint32_t i = 0; i < reply->details_count; i++) {
        if (!hm_status_field_is_code(reply->details[i].key)) {
            width = hm_max(reply->details[i].key.size, width);
        }
    }
    HM_EACH(reply->details, reply->details_count, field) {
        if (hm_status_field_is_code(field->key)) {
            continue;
        }
        if (!all && is_counter(field)) {
            hidden++;
            continue;
        }
        printf("  %.*s%*s%.*s\n", HM_TEXT(field->key), (int)(width - field->key.size + 2), "",
               HM_TEXT(field->value));
    }
    if (hidden) {
        printf("%zu counters are hidden; to show them, run: hivemind status --all\n", hidden);
    }
}

static const struct argp_option options[] = {
    {"all", 'a', NULL, 0, "Also show counters"},
    {0},
};

static int run_status(struct hm_invocation *invocation)
{
    struct hm_message reply;
    struct hm_message query = HM_MSG(status_query);
    int code = hm_client_request(&invocation->client, &query, 0, HM_MSG_status_reply, &reply);
    if (code != EXIT_OK) {
        return code;
    }
    if (invocation->options.json) {
        hm_print_reply(invocation, &reply);
    } else {
        print_fields(&reply.status_reply, hm_invocation_option(invocation, 'a') != NULL);
    }
    return hm_status_exit_code((enum hm_status)reply.status_reply.status);
}

const struct hm_command hm_command_status = {
    .name = "status",
    .help = "show whether a node is healthy",
    .doc = "Show the status of a node: a summary, followed by details.\vThe exit code is 0 if the "
           "node is healthy, 1 if it is not ready, and 5 on a control node without quorum. To see "
           "the status of the control plane, run `hivemind control status` on any node.",
    .options = options,
    .run = run_status,
};
