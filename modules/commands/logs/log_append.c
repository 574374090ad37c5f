/* `hivemind log append` and `log session`, for writers. */
#include "core/log/client_sessions.h"
#include "core/log/sessions.h"
#include "modules/commands/logs/log.h"

#include <hivemind/system.h>

#include <sodium.h>
#include <stdio.h>
#include <string.h>

#define DATA_BYTES_MAX ((1u << 20) - 64u)

/* ---- append ---- */

enum { KEY_SESSION = 's', KEY_SEQ = 'q' };

static const struct argp_option options[] = {
    {"session", KEY_SESSION, "ID", 0, "Session ID of the writer, from `hivemind log session`"},
    {"seq", KEY_SEQ, "N", 0,
     "Sequence number of the entry in the session; each number is appended only once"},
    HM_OPTION_TRIM,
    {0},
};

/* Parses 32 hex digits, with or without the hyphens of a UUID. */
static bool parse_session(const char *text, struct hm_id *out)
{
    size_t size = 0;
    return sodium_hex2bin(out->bytes, sizeof out->bytes, text, strlen(text), "-", &size, NULL) ==
               0 &&
           size == sizeof out->bytes;
}

static const char *data_of(const struct hm_invocation *invocation)
{
    return invocation->words[1] ? invocation->words[1] : "-";
}

static void check_append(struct hm_invocation *invocation, struct argp_state *state)
{
    struct hm_log_write *write = invocation->own;
    const char *session = hm_invocation_option(invocation, KEY_SESSION);
    const char *seq = hm_invocation_option(invocation, KEY_SEQ);
    hm_log_check(invocation, state);
    hm_check_trim(invocation, state, data_of(invocation));
    write->name = hm_name_of(invocation->words[0]);
    if (!session != !seq) {
        argp_error(state, "--session and --seq must be used together. Create a session with "
                          "`hivemind log session`, and number its entries from 1 with --seq");
    }
    if (session && (!parse_session(session, &write->session) || hm_id_is_none(&write->session))) {
        argp_error(state, "--session must be 32 hex digits, as printed by `hivemind log session`");
    }
    if (seq) {
        write->seq = hm_option_number(state, seq, "--seq", 1, INT64_MAX);
    }
}

static int run_append(struct hm_invocation *invocation)
{
    const struct hm_log_write *write = invocation->own;
    struct hm_message request = {.kind = HM_MSG_log_write, .log_write = *write};
    struct hm_message reply;
    HM_LOCAL(hm_buf, input);
    int code = hm_invocation_read_data(invocation, data_of(invocation), DATA_BYTES_MAX, &input,
                                       &request.log_write.data);
    if (code == EXIT_OK) {
        code =
            hm_client_answer(&invocation->client, &request, HM_LOG_NODE_MS, HM_MSG_answer, &reply);
    }
    if (code == EXIT_OK && invocation->options.json) {
        hm_log_print_answer(invocation, &reply.answer, "");
    } else if (code == EXIT_OK) {
        printf("%llu\n", (unsigned long long)reply.answer.index);
    }
    return code;
}

const struct hm_command hm_command_log_append = {
    .name = "append",
    .words = "NAME [DATA|-]",
    .help = "append an entry, by default from standard input",
    .doc = "Append DATA, or standard input, to the log NAME as one entry. The command prints the "
           "index of the entry once it is committed.\vAn entry can contain any bytes, up to 1 MiB "
           "minus 64 bytes. Standard input is stored unchanged, including a trailing newline; use "
           "-n to remove the newline.",
    .example = "audit 'door 7 opened'",
    .options = options,
    .context_bytes = sizeof(struct hm_log_write),
    .check = check_append,
    .run = run_append,
};

/* ---- session ---- */

/* Asks the log's leader for the time of the log, in Unix milliseconds. `ms` is unchanged if the
 * leader's release does not support this. Returns the exit code. */
static int query_log_time(struct hm_invocation *invocation, uint64_t *ms)
{
    HM_LOCAL(hm_buf, question);
    struct hm_message reply;
    struct hm_message clock;
    struct hm_message request = HM_MSG(log_query, .name = hm_name_of(invocation->words[0]));
    hm_message_encode(&question, &HM_MSG(log_clock, .words = hm_bytes_of_text(HM_LOG_CLOCK_TEXT)));
    request.log_query.data = hm_buf_view(&question);
    int code =
        hm_client_request(&invocation->client, &request, HM_LOG_NODE_MS, HM_MSG_answer, &reply);
    if (code != EXIT_OK) {
        return code;
    }
    if (reply.answer.status == HM_OK &&
        hm_message_decode_only(reply.answer.data, HM_MSG_log_clock, &invocation->client.arena,
                               &clock) == HM_OK) {
        *ms = clock.log_clock.time_ms;
    } else if (reply.answer.status != HM_OK && reply.answer.status != HM_BAD_ARGUMENT) {
        code = hm_print_status_error(reply.answer.status, reply.answer.reason);
    }
    return code;
}

static int run_session(struct hm_invocation *invocation)
{
    struct hm_id id;
    uint64_t ms = hm_wall_ms();
    int code = invocation->words[0] ? query_log_time(invocation, &ms) : EXIT_OK;
    if (code != EXIT_OK) {
        return code;
    }
    randombytes_buf(id.bytes, sizeof id.bytes);
    id = hm_session_at(id, ms);
    puts(HM_ID_TEXT(&id));
    return EXIT_OK;
}

static void check_session(struct hm_invocation *invocation, struct argp_state *state)
{
    if (invocation->words[0]) {
        hm_log_check(invocation, state);
    }
}

const struct hm_command hm_command_log_session = {
    .name = "session",
    .words = "[NAME]",
    .help = "create a session ID, so that appends can be retried safely",
    .doc = "Print a new session ID for `hivemind log append --session`. An append that is retried "
           "with the same session and --seq adds only one entry.\vA session ID contains a "
           "timestamp. With NAME, the timestamp comes from that log. Without NAME, it comes from "
           "this machine's clock, which must be accurate.",
    .example = "audit",
    .is_local_without_arguments = true,
    .check = check_session,
    .run = run_session,
};
