#include "dns_processor/role/replies.h"

#include "core/base/memory.h"
#include "dns_processor/role/peers.h"
#include "dns_processor/role/subsystems.h"

#include <sodium.h>
#include <stdarg.h>
#include <stdlib.h>

#define WAIT_DEFAULT_MS 5000u
/* Maximum time until a command gets its reply; less than the time for which the node remembers a
 * request. */
#define WAIT_MAX_MS 50000u
/* Less than the time that a node waits for the answer to a forwarded request. */
#define WAIT_FORWARDED_MS 4000u
#define COMMANDS_MAX      128u
#define RETRY_INTERVAL_MS 5u /* retry interval for pending replies */

/* A command that is waiting for the result of a write, or until this node can reply. */
struct command {
    struct hm_role_request question; /* the request; owns its body, which is wiped on release */
    hm_ms until;
    hm_dns_reply_handler *answer;
    uint64_t write;                        /* id of the pending write; if 0, `answer` is called */
    bool needs_change;                     /* delays `answer` until the next change */
    uint64_t index;                        /* delays `answer` until this index is applied */
    struct hm_dns_write_reply write_reply; /* how to reply after the write; owns `found.reason` */
};

struct hm_dns_replies {
    struct command items[COMMANDS_MAX];
    size_t count;
    hm_ms next_check_at;
};

void hm_dns_reply(struct hm_dns *dns, uint64_t token, enum hm_status status, const char *format,
                  ...)
{
    char *text;
    va_list arguments;
    va_start(arguments, format);
    int size = vasprintf(&text, format, arguments);
    va_end(arguments);
    HM_ASSERT(size >= 0);
    hm_module_reply(dns->ctx, token,
                    &(struct hm_reply){.status = status, .reason = hm_bytes_of_text(text)});
    free(text);
}

void hm_dns_reply_json(struct hm_dns *dns, uint64_t token, json_t *json)
{
    HM_AUTO_FREE char *text = json_dumps(json, JSON_COMPACT);
    hm_module_reply(dns->ctx, token, &(struct hm_reply){.body = hm_bytes_of_text(text)});
    json_decref(json);
}

hm_ms hm_dns_reply_until(const struct hm_dns *dns, const struct hm_role_request *request,
                         uint32_t wait_ms)
{
    uint32_t timeout_ms = hm_id_is_none(&request->from) ? WAIT_MAX_MS : WAIT_FORWARDED_MS;
    return hm_module_now(dns->ctx) + hm_min(wait_ms ? wait_ms : WAIT_DEFAULT_MS, timeout_ms);
}

static struct command *add_command(struct hm_dns *dns, const struct hm_role_request *request,
                                   hm_ms until, hm_dns_reply_handler *answer)
{
    struct hm_dns_replies *replies = dns->replies;
    if (replies->count >= hm_dns_slots_for_sender(dns, request, COMMANDS_MAX)) {
        hm_dns_reply(dns, request->token, HM_BUSY,
                     "too many commands are waiting for this node: try again");
        return NULL;
    }
    struct command *command = &replies->items[replies->count++];
    *command = (struct command){.question = *request, .until = until, .answer = answer};
    command->question.role = HM_DNS_ROLE;
    command->question.body = answer ? hm_bytes_copy(request->body) : (struct hm_bytes){0};
    return command;
}

void hm_dns_defer_reply(struct hm_dns *dns, const struct hm_role_request *request, hm_ms until,
                        hm_dns_reply_handler *answer)
{
    (void)add_command(dns, request, until, answer);
    dns->replies->next_check_at = 0;
}

void hm_dns_reply_when_written(struct hm_dns *dns, const struct hm_role_request *request,
                               const struct hm_module_write *write, hm_ms until,
                               const struct hm_dns_write_reply *then)
{
    struct command *command = add_command(dns, request, until, then->retry);
    if (command) {
        command->write = hm_module_write(dns->ctx, write, until);
        command->needs_change = true;
        command->write_reply = *then;
        command->write_reply.found.reason = hm_bytes_copy(then->found.reason);
    }
}

static void end_command(struct hm_dns_replies *replies, struct command *command)
{
    struct hm_bytes body = command->question.body;
    sodium_memzero((void *)(uintptr_t)body.data, body.size);
    hm_bytes_free(body);
    hm_bytes_free(command->write_reply.found.reason);
    *command = replies->items[--replies->count];
}

/* ---- role hooks ---- */

static bool reply_written(struct hm_dns *dns, const struct hm_role_request *request, hm_ms)
{
    const struct command *command = (const void *)request; /* `request` is the first field */
    hm_module_reply(dns->ctx, request->token, &(struct hm_reply){.index = command->index});
    return true;
}

static bool on_written(struct hm_dns *dns, uint64_t write, const struct hm_reply *result)
{
    struct hm_dns_replies *replies = dns->replies;
    struct command *command = HM_FIND(replies->items, replies->count, one, one->write == write);
    if (!command) {
        return false;
    }
    const struct hm_dns_write_reply *then = &command->write_reply;
    uint64_t token = command->question.token;
    bool tries_again = then->retry && result->status == then->retry_status;
    if (tries_again || (result->status == HM_OK && result->index > hm_module_index(dns->ctx))) {
        if (!tries_again) { /* delay the reply so that clients can read their writes */
            command->write_reply.retry = NULL;
            command->answer = reply_written;
        }
        command->write = 0;
        command->index = result->index;
        return true;
    }
    if (result->status == HM_CONFLICT) {
        hm_dns_reply(dns, token, HM_CONFLICT, "%s", then->conflict);
    } else if (result->status == HM_NO_QUORUM) {
        hm_dns_reply(dns, token, HM_NO_QUORUM,
                     "cannot confirm that the change was committed: the control plane timed out or "
                     "has no quorum; %s",
                     then->check);
    } else {
        hm_module_reply(dns->ctx, token,
                        then->confirms && result->status == HM_OK ? &then->found : result);
    }
    end_command(replies, command);
    return true;
}

static void on_change(struct hm_dns *dns, const struct hm_change_note *)
{
    for (size_t i = 0; i < dns->replies->count; i++) {
        dns->replies->items[i].needs_change = false;
    }
    dns->replies->next_check_at = 0;
}

static hm_ms due_at(const struct hm_dns *dns, const struct command *command)
{
    bool waits =
        command->needs_change || !dns->complete || hm_module_index(dns->ctx) < command->index;
    if (command->write) {
        return HM_NEVER;
    }
    return waits ? command->until : dns->replies->next_check_at;
}

static void send_due_replies(struct hm_dns *dns, hm_ms now)
{
    struct hm_dns_replies *replies = dns->replies;
    for (size_t i = replies->count; i-- > 0;) {
        struct command *command = &replies->items[i];
        if (due_at(dns, command) > now) {
            continue;
        }
        bool is_late = command->write_reply.retry && now >= command->until;
        if (is_late) {
            hm_dns_reply(dns, command->question.token, HM_CONFLICT, "%s",
                         command->write_reply.conflict);
        }
        if (is_late || command->answer(dns, &command->question, command->until)) {
            end_command(replies, command);
        }
    }
    replies->next_check_at = now + RETRY_INTERVAL_MS;
}

static hm_ms check_deadline(const struct hm_dns *dns)
{
    return HM_MIN_OF(dns->replies->items, dns->replies->count, one, due_at(dns, one));
}

static void end_commands(struct hm_dns *dns)
{
    while (dns->replies->count) {
        end_command(dns->replies, dns->replies->items);
    }
}

const struct hm_dns_subsystem hm_dns_subsystem_replies = {
    .keeps = HM_DNS_STATE(replies),
    .changed = on_change,
    .written = on_written,
    .tick = send_due_replies,
    .deadline = check_deadline,
    .fini = end_commands,
};
