#include "core/node/runtime/store_write_order.h"

#include "core/node/runtime/store_requests.h"

#include <hivemind/base.h>

#define LEASE_MS     1000u
#define ATTEMPTS_MAX 32u
/* The keys of the marks of scope 0, which apply to all data. */
#define KEY_FAILED  0u         /* bounds the timestamps of the attempts of failed calls */
#define KEY_EVICTED UINT64_MAX /* stands for all evicted marks */

/* ---- marks ---- */

static bool is_same_mark(const struct hm_order_mark *a, const struct hm_order_mark *b)
{
    return a->scope == b->scope && a->key == b->key;
}

static void raise_mark(struct hm_store_order *order, struct hm_order_mark raised)
{
    struct hm_order_mark *found =
        HM_FIND(order->marks, order->mark_count, mark, is_same_mark(mark, &raised));
    if (found) {
        found->time = hm_max(found->time, raised.time);
        found->recorded_at = hm_max(found->recorded_at, raised.recorded_at);
    } else {
        HM_APPEND(order->marks, order->mark_count) = raised;
    }
}

/* Merges the oldest mark into the mark of scope 0, which is a stricter condition. */
static void evict_mark(struct hm_store_order *order)
{
    struct hm_order_mark *oldest = order->marks;
    HM_EACH(order->marks, order->mark_count, mark) {
        if (mark->scope && (!oldest->scope || mark->time < oldest->time)) {
            oldest = mark;
        }
    }
    struct hm_order_mark merged = {
        .key = KEY_EVICTED, .time = oldest->time, .recorded_at = oldest->recorded_at};
    *oldest = order->marks[--order->mark_count];
    raise_mark(order, merged);
}

static void update_marks(struct hm_store_order *order, hm_ms now,
                         const struct hm_ordered_reply *reply)
{
    HM_EACH(reply->removed, reply->removed_count, removed) {
        HM_FILTER(order->marks, order->mark_count, mark,
                  !is_same_mark(mark, removed) || mark->time != removed->time);
    }
    HM_EACH(reply->raised, reply->raised_count, mark) {
        if (mark->scope) {
            raise_mark(order, (struct hm_order_mark){mark->scope, mark->key, mark->time, now});
        }
    }
    while (order->mark_count >= HM_ORDER_MARKS_MAX) {
        evict_mark(order);
    }
}

/* Orders later calls after a failed call, which may have been applied with a timestamp up to `time`
 * (0: it was not applied). */
static void record_failure(struct hm_store_order *order, hm_ms now, uint64_t time)
{
    if (time == 0) {
        return;
    }
    raise_mark(order, (struct hm_order_mark){.key = KEY_FAILED, .time = time, .recorded_at = now});
    while (order->mark_count >= HM_ORDER_MARKS_MAX) {
        evict_mark(order);
    }
}

/* ---- calls ---- */

/* Returns false unless the call is a request with this number for any node with the role. A call on
 * behalf of another node does not match, because a second message follows the request. */
static bool decode_call(const struct hm_call *call, uint32_t number, struct hm_arena *arena,
                        struct hm_role_call *out)
{
    struct hm_message message;
    enum hm_status status =
        hm_message_decode_only(hm_buf_view(&call->message), HM_MSG_role_call, arena, &message);
    return status == HM_OK && hm_role_request_unwrap(&message, out) && out->number == number &&
           hm_name_is(&out->role, HM_NODE_STORE_ROLE) && hm_id_is_none(&out->node);
}

/* Replaces the contents of `out`, which `request` may point into. */
static void encode_call(struct hm_role_call header, const struct hm_ordered_request *request,
                        struct hm_buf *out)
{
    HM_LOCAL(hm_buf, body);
    hm_ordered_request_encode(request, &body);
    header.number = HM_NODE_STORE_REMOTE_WRITE;
    header.body = hm_buf_view(&body);
    hm_buf_clear(out);
    hm_message_encode(out, &(struct hm_message){.kind = HM_MSG_role_call, .role_call = header});
}

void hm_store_order_begin(const struct hm_store_order *order, struct hm_call *call)
{
    HM_LOCAL(hm_arena, arena);
    struct hm_role_call header;
    if (decode_call(call, HM_NODE_STORE_WRITE, &arena, &header)) {
        struct hm_ordered_request request = {.attempt = call->id << 16,
                                             .body_size = (uint32_t)header.body.size,
                                             .marks = order->marks,
                                             .marks_count = (uint32_t)order->mark_count,
                                             .body = header.body};
        encode_call(header, &request, &call->message);
    }
}

bool hm_store_order_build_attempt(struct hm_store_order *order, hm_ms now, struct hm_call *call,
                                  struct hm_id *target, struct hm_buf *out)
{
    HM_LOCAL(hm_arena, arena);
    struct hm_role_call header;
    struct hm_ordered_request request;
    if (!decode_call(call, HM_NODE_STORE_REMOTE_WRITE, &arena, &header) ||
        !hm_ordered_request_decode(header.body, &arena, &request)) {
        return false;
    }
    struct hm_role_call sent = header;
    if (request.limit) { /* the previous attempt may have been applied */
        request.after = hm_max(request.after, request.limit);
        order->lease_until = 0;
    }
    request.attempt++;
    request.sent_at = now;
    request.limit = now < order->lease_until ? order->lease_limit : 0;
    struct hm_ordered_request probe = {.attempt = request.attempt, .body_size = request.body_size};
    *target = sent.node = request.limit ? order->lease_node : header.node;
    encode_call(sent, request.limit ? &request : &probe, out);
    encode_call(header, &request, &call->message);
    return true;
}

enum hm_order_action hm_store_order_accept(struct hm_store_order *order, hm_ms now,
                                           struct hm_call *call, struct hm_answer *answer)
{
    HM_LOCAL(hm_arena, arena);
    struct hm_role_call header;
    struct hm_ordered_request request;
    struct hm_ordered_reply reply;
    if (!decode_call(call, HM_NODE_STORE_REMOTE_WRITE, &arena, &header) ||
        !hm_ordered_request_decode(header.body, &arena, &request)) {
        return HM_ORDER_DELIVER;
    }
    bool has_envelope = hm_ordered_reply_decode(answer->data, &arena, &reply) &&
                        request.attempt - reply.attempt < call->attempt;
    if (has_envelope && reply.attempt != request.attempt) {
        return HM_ORDER_IGNORE;
    }
    bool may_repeat = call->attempt < ATTEMPTS_MAX;
    order->lease_until = 0;
    if (!has_envelope) {
        bool has_lost_receiver = request.limit && answer->status == HM_UNREACHABLE;
        if (has_lost_receiver && may_repeat) {
            return HM_ORDER_REPEAT;
        }
        bool is_refusal = answer->status == HM_BUSY || answer->status == HM_DENIED;
        record_failure(order, now, hm_max(request.after, is_refusal ? 0 : request.limit));
        return HM_ORDER_DELIVER;
    }
    if (answer->status == HM_OK || answer->status == HM_STALE) {
        order->lease_node = reply.node;
        order->lease_limit = reply.limit;
        order->lease_until = now + LEASE_MS;
    }
    request.after = hm_max(request.after, reply.after);
    if (answer->status != HM_STALE) {
        update_marks(order, now, &reply);
        if (answer->status != HM_OK) {
            record_failure(order, now, request.after);
        }
        answer->data = reply.body;
        return HM_ORDER_DELIVER;
    }
    if (!may_repeat || reply.body.size > HM_ROLE_REQUEST_BYTES_MAX) {
        record_failure(order, now, request.after);
        answer->status = HM_NOT_READY;
        answer->data = (struct hm_bytes){0};
        answer->reason = hm_bytes_of_text(
            "cannot order this write after an earlier write (the change may or may not have been "
            "applied): check the clocks of the nodes with the role, and try again");
        return HM_ORDER_DELIVER;
    }
    request.limit = 0;
    if (reply.body.size) {
        request.body = reply.body;
    }
    encode_call(header, &request, &call->message);
    return HM_ORDER_REPEAT;
}

void hm_store_order_fini(struct hm_store_order *order)
{
    hm_free(order->marks);
}
