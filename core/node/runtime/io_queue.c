/* The queue of I/O actions, such as sends and disk writes, that the node asks its
 * adapter to perform. */
#include "core/node/runtime/io_queue.h"

#include "core/base/log_fields.h"
#include "core/node/runtime/envelope.h"
#include "core/node/runtime/node_struct.h"
#include "core/node/runtime/peers.h"
#include "core/node/runtime/policy.h"

#include <ctype.h>
#include <stdarg.h>
#include <stdio.h>
#include <string.h>

/* If a burst has grown the buffer beyond this size, the buffer is freed when the queue is empty. */
#define KEEP_BYTES (1u << 20)
/* Rate limit for log lines, per peer and event. */
#define PEER_LINES    100u
#define PEER_LINES_MS 10000u

void hm_io_queue_add(struct hm_node *node, const struct hm_io_action *action)
{
    if (node->actions.first == node->actions.count) {
        node->actions.first = node->actions.count = 0;
        hm_buf_reuse(&node->actions.bytes, KEEP_BYTES);
    }
    struct hm_queued_io_action *queued = &HM_APPEND(node->actions.items, node->actions.count);
    *queued = (struct hm_queued_io_action){.action = *action, .offset = node->actions.bytes.size};
    hm_buf_append(&node->actions.bytes, action->bytes.data, action->bytes.size);
}

bool hm_io_queue_next(struct hm_node *node, struct hm_io_action *out)
{
    if (node->actions.first == node->actions.count) {
        return false;
    }
    const struct hm_queued_io_action *queued = &node->actions.items[node->actions.first++];
    *out = queued->action;
    out->bytes.data = node->actions.bytes.data ? node->actions.bytes.data + queued->offset : NULL;
    return true;
}

void hm_io_queue_release(struct hm_io_queue *queue)
{
    hm_free(queue->items);
    hm_buf_fini(&queue->bytes);
    *queue = (struct hm_io_queue){.log_limit = queue->log_limit};
}

/* Counts a log line against the peer that caused it, and returns the count in the current
 * window. Returns 0 if the line identifies no peer, or if the log level is debug. */
static uint32_t count_of_peer(struct hm_node *node, const char *event, const char *line)
{
    struct hm_peer_log_limit *lines = &node->actions.log_limit;
    const char *from = strstr(line, " from=");
    if (!from) {
        from = strstr(line, " by=");
    }
    if (from == NULL || node->log_level == HM_LOG_DEBUG) {
        return 0;
    }
    if (node->now >= lines->until) {
        *lines = (struct hm_peer_log_limit){.until = node->now + PEER_LINES_MS};
    }
    struct hm_bytes peer = {(const uint8_t *)from, 1 + strcspn(from + 1, " ")};
    uint64_t hash = hm_hash(hm_hash(0, hm_bytes_of_text(event)), peer);
    return ++lines->counts[hash % HM_COUNT(lines->counts)];
}

void hm_io_queue_log(struct hm_node *node, enum hm_log_level level, const char *event,
                     const char *format, ...)
{
    if (level > node->log_level) {
        return;
    }
    HM_LOCAL(hm_buf, line);
    hm_buf_printf(&line, "msg=\"%s\" ", event);
    HM_LOG_FIELDS(&line, format);
    uint32_t count = count_of_peer(node, event, hm_buf_text(&line));
    if (count > PEER_LINES) {
        return;
    }
    if (count == PEER_LINES) {
        hm_buf_append_text(&line, " next=\"suppressing similar messages for a few seconds\"");
    }
    /* Reasons and names come from other nodes. Replace control characters to prevent log
     * injection. */
    for (char *character = hm_buf_text(&line); *character; character++) {
        if (iscntrl((unsigned char)*character)) {
            *character = ' ';
        }
    }
    hm_io_queue_add(node, &(struct hm_io_action){.kind = HM_IO_ACTION_LOG,
                                                 .level = level,
                                                 .bytes = hm_buf_view(&line)});
}

/* Returns true if the receiver accepts this message only on a signed stream, or if the message
 * can contain the value of a record. `in` is positioned after the message's kind. */
static bool needs_stream(const struct hm_node *node, const struct hm_id *to,
                         enum hm_message_kind kind, struct hm_reader in)
{
    bool is_control_node_stopping = kind == HM_MSG_member_stops && node->is_control;
    if (hm_policy_of(kind)->transport == HM_OVER_STREAM || is_control_node_stopping) {
        return true;
    }
    if (!hm_io_action_is_feed_datagram(kind) || !node->carries_state) {
        return false;
    }
    const struct hm_member *member = hm_members_find(&node->view->members, to);
    bool receiver_carries_state = member && member->feeds & HM_MEMBER_CARRIES_STATE;
    return hm_io_action_feed_of(in) == HM_FEED_STATE || receiver_carries_state;
}

enum send_mode { SEND_BY_CLASS, SEND_BRIEF, SEND_BY_STREAM };

static void send_bytes(struct hm_node *node, const struct hm_peer *to, enum send_mode way,
                       struct hm_bytes message)
{
    struct hm_peer known = *to;
    if (hm_addr_is_none(&to->addr) && !hm_peers_find(node, &to->id, &known)) {
        return;
    }
    struct hm_reader in = hm_reader_of(message);
    enum hm_message_kind kind = (enum hm_message_kind)hm_get_varint(&in);
    /* Internal mail is trusted as coming from this node, so local delivery depends on the id,
     * not on the address: any sender can claim this node's address, and after an address change
     * the log still has the old address. The exception is clone detection (moved_query,
     * moved_reply), which must reach a process with the same id at another address. */
    bool is_here = hm_addr_equal(&known.addr, &node->config.addr);
    if (hm_id_equal(&known.id, &node->id) &&
        (is_here || (kind != HM_MSG_moved_query && kind != HM_MSG_moved_reply))) {
        hm_put_u32(&node->local_messages, (uint32_t)message.size);
        hm_buf_append(&node->local_messages, message.data, message.size);
        return;
    }
    if (is_here) {
        return;
    }
    bool stream = way == SEND_BY_STREAM || needs_stream(node, &to->id, kind, in);
    HM_LOCAL(hm_buf, payload);
    hm_envelope_put(node, stream, &payload);
    if (!stream && payload.size + message.size > HM_WIRE_DATAGRAM_BYTES_MAX - 64) {
        stream = true;
        hm_buf_clear(&payload);
        hm_envelope_put(node, stream, &payload);
    }
    hm_buf_append(&payload, message.data, message.size);
    /* A lite client has no session. Without an id its reply is sealed with the cluster key alone.
     */
    struct hm_id receiver = kind == HM_MSG_keepalive_reply ? (struct hm_id){{0}} : to->id;
    hm_io_queue_add(node, &(struct hm_io_action){.kind = HM_IO_ACTION_SEND,
                                                 .addr = known.addr,
                                                 .to = receiver,
                                                 .stream = stream,
                                                 .brief = way == SEND_BRIEF && !stream,
                                                 .bytes = hm_buf_view(&payload)});
}

void hm_io_queue_send_bytes(struct hm_node *node, const struct hm_peer *to, struct hm_bytes message)
{
    send_bytes(node, to, SEND_BY_CLASS, message);
}

bool hm_io_queue_send_effects(struct hm_node *node, struct hm_outbox *outbox,
                              struct hm_effect *next)
{
    while (hm_outbox_pop(outbox, next)) {
        if (next->kind != HM_EFFECT_SEND) {
            return true;
        }
        send_bytes(node, &next->peer, next->brief ? SEND_BRIEF : SEND_BY_CLASS, next->message);
    }
    return false;
}

void hm_io_queue_send(struct hm_node *node, const struct hm_peer *to,
                      const struct hm_message *message)
{
    HM_LOCAL(hm_buf, bytes);
    hm_message_encode(&bytes, message);
    hm_io_queue_send_bytes(node, to, hm_buf_view(&bytes));
}

void hm_io_queue_send_stream(struct hm_node *node, const struct hm_peer *to,
                             const struct hm_message *message)
{
    HM_LOCAL(hm_buf, bytes);
    hm_message_encode(&bytes, message);
    send_bytes(node, to, SEND_BY_STREAM, hm_buf_view(&bytes));
}
