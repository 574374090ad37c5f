/* For test_compromised_roles.py: a compromised node that reads, writes and sends requests as the
 * test instructs. The test sends its instructions to role ROLE, which is defined at compile time.
 * The response is the result of the write, or the other data center's response. */
#include "core/base/words.h"
#include "core/node/runtime/io_queue.h"
#include "core/node/runtime/node_struct.h"

#include <hivemind/base.h>
#include <hivemind/codec.h>
#include <hivemind/records.h>

/* The node restricts lower request numbers. */
enum { WRITE = 101, READ, REQUEST_DC, WRITE_LONG, LIST, SEND };

/* Submits the write with one trailing byte. */
static void write_long(struct hm_module_ctx *ctx, struct hm_change change)
{
    struct hm_node *node = ctx->node;
    struct hm_call *call =
        hm_calls_add(&node->calls, HM_CALL_WRITE, (uint64_t)(ctx - node->modules), HM_NEVER);
    HM_LOCAL(hm_buf, body);
    hm_message_encode(&body, &HM_MSG(request_write, .changes = &change, .changes_count = 1));
    hm_buf_append(&body, "", 1);
    hm_message_encode(&call->message, &HM_MSG(submit, .call = call->id, .session = node->id,
                                              .request = hm_buf_view(&body)));
    hm_calls_try_at(&node->calls, call, node->now);
}

/* Responds with the size-prefixed keys and values of a scope. Values are truncated to 16 KiB, and
 * the listing stops at 512 KiB. */
static void list_scope(struct hm_module_ctx *ctx, uint64_t token, const char *scope)
{
    HM_LOCAL(hm_buf, all);
    const struct hm_module_record *record;
    for (size_t cursor = 0;
         all.size < (512u << 10) && (record = hm_role_next_record(ctx, scope, &cursor));) {
        hm_wire_put_bytes(&all, record->key);
        hm_wire_put_bytes(&all,
                          (struct hm_bytes){record->value.data, hm_min(record->value.size, 16384)});
    }
    hm_module_reply(ctx, token, &(struct hm_reply){.body = hm_buf_view(&all)});
}

static void on_role_request(struct hm_module_ctx *ctx, const struct hm_role_request *question)
{
    struct hm_bytes rest = question->body;
    struct hm_bytes first = {0};
    struct hm_bytes second = {0};
    char text[64] = "";
    if (!hm_id_is_none(&question->from) || question->is_federated) {
        return;
    }
    *(uint64_t *)hm_module_state(ctx) = question->token;
    (void)hm_text_line(&rest, &first);
    (void)hm_text_line(&rest, &second);
    (void)!hm_text_copy(first, text, sizeof text);
    if (question->number == WRITE) { /* scope, key, value; an empty value deletes */
        struct hm_module_change change = {hm_name_of(text), second, rest.size > 0, rest};
        (void)!hm_module_write(ctx, &(struct hm_module_write){NULL, 0, &change, 1}, HM_NEVER);
    } else if (question->number == WRITE_LONG) {
        write_long(ctx, (struct hm_change){hm_name_of(text), second, true, rest});
    } else if (question->number == LIST) {
        list_scope(ctx, question->token, text);
    } else if (question->number == SEND) { /* address, id, encoded message */
        struct hm_peer to = {0};
        (void)!hm_addr_parse(text, 0, &to.addr);
        (void)!hm_id_parse((const char *)second.data, second.size, &to.id);
        hm_io_queue_send_bytes(ctx->node, &to, rest);
        hm_module_reply(ctx, question->token, &(struct hm_reply){0});
    } else if (question->number == READ) { /* scope, key */
        const struct hm_module_record *record = hm_role_record(ctx, text, second);
        hm_module_reply(ctx, question->token, &(struct hm_reply){.body = record->value});
    } else { /* address, number in one byte, body */
        struct hm_outgoing_request request = {.role = "dc", .number = second.data[0], .body = rest};
        struct hm_addr to;
        (void)!hm_addr_parse(text, 0, &to);
        (void)!hm_module_request_cluster(ctx, &to, &request, &(uint64_t){0});
    }
}

static void on_done(struct hm_module_ctx *ctx, uint64_t number, const struct hm_reply *reply)
{
    (void)number;
    hm_module_reply(ctx, *(uint64_t *)hm_module_state(ctx), reply);
}

static const struct hm_request_type requests[] = {
    {WRITE, "write", HM_SENT_BY_CLIENT, HM_ACCESS_ANY},
    {READ, "read", HM_SENT_BY_CLIENT, HM_ACCESS_ANY},
    {REQUEST_DC, "request another cluster", HM_SENT_BY_CLIENT, HM_ACCESS_ANY},
    {WRITE_LONG, "long write", HM_SENT_BY_CLIENT, HM_ACCESS_ANY},
    {LIST, "list", HM_SENT_BY_CLIENT, HM_ACCESS_ANY},
    {SEND, "send", HM_SENT_BY_CLIENT, HM_ACCESS_ANY},
    {0},
};

const struct hm_module hm_module = {.abi = HM_MODULE_ABI,
                                    .kind = HM_MODULE_ROLE,
                                    .name = ROLE,
                                    .roles = (const char *const[]){ROLE, NULL},
                                    .feeds = HM_FEEDS_STATE,
                                    .state_size = sizeof(uint64_t),
                                    .requests = requests,
                                    .role_request = on_role_request,
                                    .role_reply = on_done,
                                    .written = on_done};
