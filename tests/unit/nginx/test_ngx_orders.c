/* Tests which certificate orders may run concurrently, and the record of a running order. */
#include "ngx_hivemind/https/order_record.h"
#include "ngx_hivemind/https/order_slots.h"
#include "tests/unit/test.h"

static const struct hm_order_source http = {.ca_hash = 1, .account_index = 7};
static const struct hm_order_source dns = {.ca_hash = 1, .account_index = 7, .is_by_dns = true};
static const struct hm_order_source other_ca = {.ca_hash = 2, .account_index = 7};

/* Claims orders for new sites until one is not admitted, and returns their number. */
static unsigned claim_all(struct hm_order_slots *slots, const struct hm_order_source *source)
{
    unsigned count = 0;
    struct hm_acme_order *order;
    while ((order = hm_order_slots_find_free(slots)) &&
           hm_order_slots_admit(slots, hm_bytes_of_text("new.example"), source)) {
        *order = (struct hm_acme_order){.site = "running.example", .source = *source, .write = 1};
        count++;
    }
    return count;
}

TEST(test_four_orders_run_after_a_success)
{
    struct hm_order_slots slots = {0};
    assert_int_equal(claim_all(&slots, &http), 1);
    hm_order_slots_note_result(&slots, &http, true);
    assert_int_equal(claim_all(&slots, &http), 3);
}

TEST(test_a_failure_limits_only_its_ca)
{
    struct hm_order_slots slots = {0};
    hm_order_slots_note_result(&slots, &http, true);
    hm_order_slots_note_result(&slots, &other_ca, true);
    hm_order_slots_note_result(&slots, &http, false);
    assert_int_equal(claim_all(&slots, &http), 1);
    assert_int_equal(claim_all(&slots, &other_ca), 3);
}

TEST(test_a_new_account_begins_with_one_order)
{
    struct hm_order_slots slots = {0};
    hm_order_slots_note_result(&slots, &http, true);
    assert_int_equal(claim_all(&slots, &(struct hm_order_source){.ca_hash = 1, .account_index = 8}),
                     1);
}

TEST(test_a_dns_challenge_does_not_show_that_the_port_is_open)
{
    struct hm_order_slots slots = {0};
    hm_order_slots_note_result(&slots, &dns, true);
    assert_int_equal(claim_all(&slots, &http), 1);
}

TEST(test_dns_orders_are_serial_until_their_record_is_removed)
{
    struct hm_order_slots slots = {0};
    hm_order_slots_note_result(&slots, &http, true);
    assert_int_equal(claim_all(&slots, &dns), 1);
    slots.items[0].write = 0;
    slots.items[0].request_id = 1;
    assert_int_equal(claim_all(&slots, &dns), 0);
    assert_int_equal(claim_all(&slots, &http), 3);
}

TEST(test_a_site_has_one_order)
{
    struct hm_order_slots slots = {0};
    assert_int_equal(claim_all(&slots, &http), 1);
    hm_order_slots_note_result(&slots, &http, true);
    assert_false(hm_order_slots_admit(&slots, hm_bytes_of_text("running.example"), &http));
}

/* Earlier releases have stored this text. If the test fails, restore the text. */
TEST(test_the_record_of_a_running_order_is_unchanged)
{
    assert_string_equal(HM_ORDER_RUNNING, " asks the authority ");
    assert_true(hm_order_record_is_running(hm_bytes_of_text("9 1 a asks the authority ")));
    assert_false(hm_order_record_is_running(hm_bytes_of_text("9 1 a: b asks the authority ")));
    assert_false(hm_order_record_is_running((struct hm_bytes){0}));
}
