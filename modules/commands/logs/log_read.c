/* `hivemind log read` and `log follow`: print the entries of a log. */
#include "core/base/utf8.h"
#include "modules/commands/logs/log.h"

#include <stdio.h>

#define FOLLOW_MS 10000u

enum { KEY_FROM = 'n', KEY_TO = 'e', KEY_LOCAL = 'l', KEY_RAW = 'r' };

#define FROM {"from", KEY_FROM, "I", 0, "Start at this index (default: the oldest retained entry)"}
#define RAW  {"raw", KEY_RAW, NULL, 0, "Print only the bytes of the entries"}

static const struct argp_option read_options[] = {
    FROM,
    {"to", KEY_TO, "I", 0, "End at this index (default: the end of the log)"},
    {"local", KEY_LOCAL, NULL, 0,
     "Read from one control node's replica, which may be out of date but needs no quorum"},
    RAW,
    {0},
};
static const struct argp_option follow_options[] = {FROM, RAW, {0}};

/* ---- one entry ---- */

/* Prints an entry as a JSON object on one line. */
static void print_json_item(const struct hm_log_item *item, const char *when)
{
    json_t *object = json_pack("{s:I, s:s, s:o*, s:o*}", "index", (json_int_t)item->index, "time",
                               when, "session", item->seq ? hm_json_id(&item->session) : NULL,
                               "seq", item->seq ? hm_json_number(item->seq) : NULL);
    hm_json_set_data(object, item->data);
    hm_json_print_line(object);
}

/* Prints data on one line, with control characters escaped. */
static void print_escaped(struct hm_bytes data)
{
    for (size_t at = 0; at < data.size;) {
        size_t size = hm_utf8_printable_size((struct hm_bytes){data.data + at, data.size - at});
        if (size == 0 || data.data[at] == '\\') {
            printf("\\x%02x", data.data[at++]);
        } else {
            fwrite(data.data + at, 1, size, stdout);
            at += size;
        }
    }
}

static void print_item(const struct hm_invocation *invocation, const struct hm_log_item *item)
{
    const char *when = HM_TIME_TEXT(item->time_ms);
    if (hm_invocation_option(invocation, KEY_RAW)) {
        fwrite(item->data.data, 1, item->data.size, stdout);
    } else if (invocation->options.json) {
        print_json_item(item, when);
    } else {
        printf("%llu  %s  ", (unsigned long long)item->index, when);
        print_escaped(item->data);
        putchar('\n');
    }
}

/* ---- pages of entries ---- */

/* Prints the entries page by page. Unless the read is local, the first page is up to date, so a
 * read without --to stops at the end of the log as of that page. */
static int print_pages(struct hm_invocation *invocation)
{
    struct hm_log_read *read = invocation->own;
    for (;;) {
        struct hm_message reply;
        struct hm_message query = {.kind = HM_MSG_log_read, .log_read = *read};
        int code = hm_client_answer(&invocation->client, &query, read->wait_ms + HM_LOG_NODE_MS,
                                    HM_MSG_log_page, &reply);
        if (code != EXIT_OK) {
            return code;
        }
        const struct hm_log_page *page = &reply.log_page;
        for (uint32_t i = 0; i < page->items_count; i++) {
            print_item(invocation, &page->items[i]);
        }
        fflush(stdout);
        bool beyond = read->to == 0 || read->to > page->newest;
        if (beyond && read->wait_ms == 0) {
            read->to = page->newest;
        }
        read->from = page->next;
        if (ferror(stdout) || (read->wait_ms == 0 && read->from > read->to)) {
            return EXIT_OK; /* main() reports write errors */
        }
    }
}

static void check_follow(struct hm_invocation *invocation, struct argp_state *state)
{
    struct hm_log_read *read = invocation->own;
    const char *from = hm_invocation_option(invocation, KEY_FROM);
    hm_log_check(invocation, state);
    read->name = hm_name_of(invocation->words[0]);
    if (from) {
        read->from = hm_option_number(state, from, "--from", 0, UINT64_MAX);
    }
    if (invocation->options.json && hm_invocation_option(invocation, KEY_RAW)) {
        argp_error(state, "--raw cannot be combined with --format json");
    }
}

static void check_read(struct hm_invocation *invocation, struct argp_state *state)
{
    struct hm_log_read *read = invocation->own;
    const char *to = hm_invocation_option(invocation, KEY_TO);
    check_follow(invocation, state);
    read->local = hm_invocation_option(invocation, KEY_LOCAL);
    if (to) {
        read->to = hm_option_number(state, to, "--to", 1, UINT64_MAX);
        if (read->to < read->from) {
            argp_error(state, "--to %s must not be less than --from", to);
        }
    }
}

static int run_follow(struct hm_invocation *invocation)
{
    struct hm_log_read *read = invocation->own;
    read->local = true;
    read->wait_ms = FOLLOW_MS;
    return print_pages(invocation);
}

const struct hm_command hm_command_log_read = {
    .name = "read",
    .words = "NAME",
    .help = "print the entries of a log",
    .doc = "Print the entries of the log NAME, including everything that was committed before the "
           "command started.\vEach line shows the index, time and data of one entry. With --format "
           "json, each line is a JSON object; data that is not UTF-8 is in the field `base64`.",
    .example = "audit",
    .options = read_options,
    .context_bytes = sizeof(struct hm_log_read),
    .check = check_read,
    .run = print_pages,
};

const struct hm_command hm_command_log_follow = {
    .name = "follow",
    .words = "NAME",
    .help = "print entries as they are appended",
    .doc =
        "Print the entries of the log NAME as they are appended, exactly once and in order, until "
        "interrupted.\vThe command exits with an error if the log is deleted or none of its "
        "replicas responds. To resume, use --from with the index after the last printed entry.",
    .example = "audit",
    .options = follow_options,
    .context_bytes = sizeof(struct hm_log_read),
    .check = check_follow,
    .run = run_follow,
};
