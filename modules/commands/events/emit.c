/* `hivemind emit`: sends a user event to all nodes, in the order of the log. */
#include "core/plugin_host/command_line/cli.h"
#include "core/wire/limits.h"
#include "modules/commands/events/commands.h"

#include <stdio.h>
#include <string.h>

static const struct argp_option options[] = {HM_OPTION_TRIM, {0}};

static const char *data_of(const struct hm_invocation *invocation)
{
    return invocation->words[1] ? invocation->words[1] : "";
}

static void check_emit(struct hm_invocation *invocation, struct argp_state *state)
{
    size_t size = strlen(invocation->words[0]);
    hm_check_trim(invocation, state, data_of(invocation));
    if (size == 0 || size > HM_USER_EVENT_NAME_BYTES_MAX) {
        argp_error(state, "the event name must be 1 to %u bytes long, not %zu",
                   HM_USER_EVENT_NAME_BYTES_MAX, size);
    }
}

static int run_emit(struct hm_invocation *invocation)
{
    const char *name = invocation->words[0];
    HM_LOCAL(hm_buf, input);
    struct hm_message reply;
    struct hm_message request =
        HM_MSG(emit, .name = hm_bytes_of_text(name), .timeout_ms = invocation->options.timeout_ms);
    struct hm_bytes *data = &request.emit.data;
    int code = hm_invocation_read_data(invocation, data_of(invocation),
                                       HM_USER_EVENT_DATA_BYTES_MAX, &input, data);
    if (code == EXIT_OK) {
        code = hm_client_answer(&invocation->client, &request, invocation->options.timeout_ms,
                                HM_MSG_answer, &reply);
    }
    if (code != EXIT_OK) {
        return code;
    }
    if (invocation->options.json) {
        hm_json_print_index(reply.answer.index);
    } else if (reply.answer.index) {
        printf("%s committed (log index %llu)\n", name, (unsigned long long)reply.answer.index);
    } else {
        printf("%s committed\n", name); /* a repeated request, committed before */
    }
    return EXIT_OK;
}

const struct hm_command hm_command_emit = {
    .name = "emit",
    .words = "NAME [DATA|-]",
    .help = "send a custom event to all nodes",
    .doc = "Send the event NAME with DATA (- for standard input) to every node. The event is "
           "committed to the log and delivered to the roles of every node.\vNAME can have 1 to 255 "
           "bytes, and DATA at most 512 bytes. Standard input is sent unchanged, including a "
           "trailing newline; use -n to remove the newline. The exit code is 0 if the event is "
           "committed, and 5 if there is no quorum.",
    .example = "deploy 'v7 of the shop'",
    .options = options,
    .check = check_emit,
    .run = run_emit,
};
