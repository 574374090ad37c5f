/* The sender's side of ordered role requests. */
#include "core/node/runtime/store_write_order.h"
#include "tests/unit/test.h"

#include <hivemind/base.h>

struct sender {
    struct hm_store_order order;
    struct hm_call call;
    struct hm_arena arena;
    struct hm_role_call sent;          /* the latest attempt */
    struct hm_ordered_request request; /* the envelope of that attempt */
};

static void send_attempt(struct sender *sender)
{
    HM_LOCAL(hm_buf, bytes);
    struct hm_id target;
    struct hm_message message;
    assert_true(hm_store_order_build_attempt(&sender->order, 1, &sender->call, &target, &bytes));
    sender->call.attempt++;
    struct hm_bytes copy = hm_arena_copy(&sender->arena, hm_buf_view(&bytes));
    assert_int_equal(hm_message_decode_only(copy, HM_MSG_role_call, &sender->arena, &message),
                     HM_OK);
    sender->sent = message.role_call;
    assert_true(sender->sent.number == 1 ||
                hm_ordered_request_decode(sender->sent.body, &sender->arena, &sender->request));
}

static void begin_write(struct sender *sender)
{
    hm_buf_fini(&sender->call.message);
    sender->call = (struct hm_call){.id = sender->call.id + 1};
    hm_message_encode(&sender->call.message,
                      &HM_MSG(role_call, .role = hm_name_of("store"), .number = 1,
                              .body = hm_bytes_of_text("write")));
    hm_store_order_begin(&sender->order, &sender->call);
    send_attempt(sender);
}

/* Responds with a lease. By default, the reply belongs to the latest attempt. */
static enum hm_order_action respond(struct sender *sender, uint16_t status,
                                    struct hm_ordered_reply reply)
{
    HM_LOCAL(hm_buf, bytes);
    reply.attempt = reply.attempt ? reply.attempt : sender->request.attempt;
    reply.node = (struct hm_id){{1}};
    reply.limit = 5000;
    hm_ordered_reply_encode(&reply, &bytes);
    struct hm_answer answer = {.status = status, .data = hm_buf_view(&bytes)};
    return hm_store_order_accept(&sender->order, 1, &sender->call, &answer);
}

static void free_sender(struct sender *sender)
{
    hm_store_order_fini(&sender->order);
    hm_buf_fini(&sender->call.message);
    hm_arena_fini(&sender->arena);
}

TEST(test_a_retry_supersedes_an_abandoned_attempt)
{
    struct sender sender = {0};
    begin_write(&sender);
    assert_int_equal(respond(&sender, HM_STALE, (struct hm_ordered_reply){0}), HM_ORDER_REPEAT);
    send_attempt(&sender);
    assert_int_equal(sender.request.after, 0);
    struct hm_ordered_reply late = {.attempt = sender.request.attempt};
    send_attempt(&sender);
    assert_true(hm_id_is_none(&sender.sent.node) && sender.request.body.size == 0);
    assert_int_equal(respond(&sender, HM_STALE, (struct hm_ordered_reply){0}), HM_ORDER_REPEAT);
    send_attempt(&sender);
    assert_int_equal(sender.request.after, 5000);
    assert_int_equal(respond(&sender, HM_OK, late), HM_ORDER_IGNORE);
    free_sender(&sender);
}

TEST(test_the_next_call_supersedes_the_attempts_of_a_failed_call)
{
    enum { TIMED_OUT, RETRY_FAILED, FORWARDING_FAILED, FAILURES };
    for (int failure = 0; failure < FAILURES; failure++) {
        struct sender sender = {0};
        begin_write(&sender);
        respond(&sender, HM_STALE, (struct hm_ordered_reply){0});
        send_attempt(&sender);
        if (failure == RETRY_FAILED) {
            send_attempt(&sender);
        }
        if (failure == FORWARDING_FAILED) {
            respond(&sender, HM_NOT_READY, (struct hm_ordered_reply){.after = 5000});
        } else {
            struct hm_answer timeout = {.status = HM_TIMEOUT};
            hm_store_order_accept(&sender.order, 1, &sender.call, &timeout);
        }
        begin_write(&sender);
        respond(&sender, HM_STALE, (struct hm_ordered_reply){0});
        send_attempt(&sender);
        assert_non_null(HM_FIND(sender.request.marks, sender.request.marks_count, mark,
                                mark->scope == 0 && mark->key == 0 && mark->time == 5000));
        free_sender(&sender);
    }
}

TEST(test_evicted_marks_remain_a_condition)
{
    struct sender sender = {0};
    for (uint64_t i = 1; i <= 300; i++) {
        struct hm_order_mark mark = {.scope = i, .time = i};
        begin_write(&sender);
        respond(&sender, HM_OK, (struct hm_ordered_reply){.raised = &mark, .raised_count = 1});
    }
    begin_write(&sender);
    for (uint64_t i = 1; i <= 300; i++) {
        assert_non_null(HM_FIND(sender.request.marks, sender.request.marks_count, mark,
                                (mark->scope == i || mark->scope == 0) && mark->time >= i));
    }
    free_sender(&sender);
}
