/* Tests transfer slots and NOTIFY in a simulated node. */
#include "dns_processor/protocol/messages.h"
#include "dns_processor/records/static_records.h"
#include "dns_processor/role/subsystems.h"
#include "dns_processor/settings/zone_options.h"
#include "tests/unit/dns/dns_test_zone.h"

/* A slow secondary cannot use up all transfer slots. */
TEST(test_one_client_cannot_use_all_transfer_slots)
{
    static const uint8_t query[] = "\0\1\0\0\0\1\0\0\0\0\0\0\4corp\10internal\0\0\374\0\1";
    static uint8_t out[HM_DNS_TCP_MAX];
    struct running running = {0};
    struct hm_dns_stream *streams[6] = {0};
    struct hm_dns_client client = {.addr = {.family = 4, .ip = {127, 0, 0, 1}}, .tcp = true};
    start_zone(&running, ", transfer: {to: [127.0.0.0/8]}");
    running.ctx.now += 1000;
    hm_module.tick(&running.ctx, running.ctx.now);
    wait_until(&running, hm_dns_committed_is_current);
    struct hm_dns *dns = running.ctx.state;
    struct hm_dns_answerer answerer = {.transfer_handler = dns->transfer_handler};
    for (size_t i = 0; i < 6; i++) {
        client.addr.ip[3] = i == 5 ? 2 : 1;
        answerer.stream = NULL;
        assert_true(hm_dns_answer_peer(&answerer, &client,
                                       (struct hm_bytes){query, sizeof query - 1}, out) > 0);
        streams[i] = answerer.stream;
        assert_int_equal(streams[i] != NULL, i != 4);
    }
    for (size_t i = 0; i < 6; i++) {
        if (streams[i]) {
            streams[i]->end(streams[i], false);
        }
    }
    stop(&running);
}

/* Asks for a transfer of 10.in-addr.arpa as a secondary with the address 127.0.0.`host`. */
static bool may_transfer_reverse(struct running *running, uint8_t host)
{
    static const uint8_t query[] = "\0\1\0\0\0\1\0\0\0\0\0\0\2"
                                   "10\7in-addr\4arpa\0\0\374\0\1";
    static uint8_t out[HM_DNS_TCP_MAX];
    const struct hm_dns *dns = running->ctx.state;
    struct hm_dns_client client = {.addr = {.family = 4, .ip = {127, 0, 0, host}}, .tcp = true};
    struct hm_dns_answerer answerer = {.transfer_handler = dns->transfer_handler};
    size_t size =
        hm_dns_answer_peer(&answerer, &client, (struct hm_bytes){query, sizeof query - 1}, out);
    if (answerer.stream) {
        answerer.stream->end(answerer.stream, false);
    }
    return size > HM_DNS_HEADER_SIZE && (out[3] & 15) == HM_DNS_NOERROR;
}

/* Two zones have separate secondaries. Only the secondaries of the zone that owns a reverse zone
 * can transfer it and are notified. */
TEST(test_a_reverse_zone_uses_the_secondaries_of_its_owner)
{
    static const char *const zones[] = {"corp.internal", "lab.internal"};
    /* Two for the zone, then two for the reverse zone. */
    static const char *const notified[] = {
        "[fd00::1]:53, [fd00::3]:53, [fd00::1]:53, [fd00::3]:53",
        "[fd00::2]:53, [fd00::3]:53, [fd00::3]:53, [fd00::2]:53",
        "[fd00::1]:53, [fd00::3]:53, [fd00::1]:53, [fd00::3]:53"};
    struct hm_zone_prefix reverse = {.addr = {4, {10}, 0}, .bits = 8};
    struct hm_buf request = {0};
    struct running running = {0};
    set_catalog();
    start(&running, free_port(),
          "zones: [{name: corp.internal, transfer: {to: [127.0.0.1], notify: ['fd00::1', "
          "'fd00::3']}},"
          " {name: lab.internal, transfer: {to: [127.0.0.2], notify: ['fd00::2', 'fd00::3']}}]\n");
    complete(&running);
    commit(&running);
    settle(&running);
    commit(&running); /* the second zone */
    for (size_t i = 0; i < 3; i++) {
        size_t owner = i % 2;
        put_zone(&running, zones[1 - owner], 5, NULL); /* both before the next tick */
        put_zone(&running, zones[owner], 5, &reverse);
        for (int second = 0; second < 70; second++) {
            running.ctx.now += 1000;
            hm_module.tick(&running.ctx, running.ctx.now);
            wait_until(&running, hm_dns_committed_is_current);
        }
        assert_true(may_transfer_reverse(&running, (uint8_t)(1 + owner)));
        assert_false(may_transfer_reverse(&running, (uint8_t)(2 - owner)));
        hm_dns_zone_operation_write(
            &(struct hm_dns_zone_operation){.zone = hm_bytes_of_text(zones[owner])}, &request);
        send_role_request(&running, HM_DNS_REQUEST_NOTIFY, &request);
        expect_answer(&running, notified[i]);
    }
    stop(&running);
}

TEST(test_a_missing_key_is_reported_until_the_settings_omit_the_key)
{
    struct running running = {0};
    start_zone(&running, ", transfer: {to: ['fd00::9'], tsig: lost}");
    for (int second = 0; second < 100; second++) {
        running.ctx.now += 1000;
        hm_module.tick(&running.ctx, running.ctx.now);
        wait_until(&running, hm_dns_committed_is_current);
    }
    expect_fact(&running, "TSIG key lost not found");
    reload(&running, "zones: [{name: corp.internal, nameservers: {ns1: [10.0.0.1]}, "
                     "transfer: {to: ['fd00::9']}}]\n");
    commit(&running);
    settle(&running);
    expect_fact(&running, "dns.transfer.corp.internal");
    assert_null(strstr(hm_buf_text(&running.ctx.details), "TSIG key"));
    stop(&running);
}

/* Each change restarts the NOTIFY attempts, but a secondary that never responds must still be
 * reported. The secondary's address is unroutable. */
TEST(test_an_unresponsive_secondary_of_a_busy_zone_is_reported)
{
    struct running running = {0};
    start_zone(&running, ", transfer: {to: ['fd00::9']}");
    for (int i = 0; i < 7; i++) {
        char key[32];
        struct hm_arena arena = {0};
        struct hm_dns_static_records own = {0};
        struct hm_buf value = {0};
        assert_false(was_logged(&running, "secondary not notified"));
        snprintf(key, sizeof key, "corp.internal db%d", i);
        hm_dns_static_add(&own, &arena, HM_DNS_A, 60, BYTES("\x0a\x00\x00\x01"));
        hm_dns_static_write(&own, &value);
        put_record(&running, HM_DNS_SCOPE_RECORDS, key, hm_buf_view(&value));
        wait_until(&running, hm_dns_committed_is_current);
        for (int second = 0; second < 10; second++) {
            running.ctx.now += 1000;
            hm_module.tick(&running.ctx, running.ctx.now);
        }
        hm_buf_fini(&value);
        hm_arena_fini(&arena);
    }
    assert_true(was_logged(&running, "secondary not notified"));
    stop(&running);
}
