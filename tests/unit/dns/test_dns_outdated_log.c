/* Tests the answers of a control node whose log is outdated. Its only peer, d2, serves the zone
 * corp.internal, but not own.internal. */
#include "tests/unit/dns/dns_node.h"
#include "tests/unit/test.h"

#include <stdio.h>

static void start_control_node(struct running *running, bool is_outdated)
{
    struct hm_label role = {hm_name_of("dns")};
    const struct hm_member peer = {
        .id = {{2}}, .name = hm_name_of("D2"), .roles = &role, .roles_count = 1};
    set_catalog();
    running->ctx.log_state = (struct hm_module_log_state){true, is_outdated};
    start(running, free_port(), "zones: [{name: corp.internal}, {name: own.internal}]\n");
    hm_members_put(&running->ctx.view.members, &peer);
    put_zone(running, "corp.internal", 3600, nullptr);
    put_zone(running, "own.internal", 3600, nullptr);
    put_consumer(running, 2, "d2", "dns", false);
    put_namer(running, "corp.internal d2");
    complete(running);
}

/* Lets time pass. The peer replies with `status` when it is asked for the next event. */
static void run_seconds(struct running *running, unsigned seconds, enum hm_status status)
{
    struct hm_module_ctx *ctx = &running->ctx;
    for (unsigned i = 0; i < seconds; i++) {
        char next[24];
        snprintf(next, sizeof next, "%llu", (unsigned long long)ctx->view.index + 1);
        hm_buf_clear(&ctx->requested);
        ctx->now += 1000;
        hm_module.tick(ctx, ctx->now);
        if (hm_text_is(hm_buf_view(&ctx->requested), next)) {
            hm_module.role_reply(ctx, ctx->request_count, &(struct hm_reply){.status = status});
        }
        settle(running);
    }
}

static void expect_ttl(struct running *running, const char *name, unsigned ttl)
{
    char record[80];
    snprintf(record, sizeof record, "%s. %u IN A 10.0.0.5", name, ttl);
    expect(running, name, LDNS_RR_TYPE_A, LDNS_RCODE_NOERROR, record);
}

static void expect_failure(struct running *running, const char *name)
{
    expect(running, name, LDNS_RR_TYPE_A, LDNS_RCODE_SERVFAIL, nullptr);
}

TEST(test_an_outdated_log_limits_ttls_and_follows_the_hosts)
{
    struct running running = {};
    start_control_node(&running, true);
    expect_ttl(&running, "web.corp.internal", 30);
    expect_fact(&running, "dns.outdated=TTLs are limited");
    run_seconds(&running, 60, HM_OK); /* a slow catch-up */
    expect_ttl(&running, "web.corp.internal", 30);
    catalog.has_host = false;
    change(&running, HM_CHANGE_SERVICE, "web");
    expect(&running, "web.corp.internal", LDNS_RR_TYPE_A, LDNS_RCODE_NXDOMAIN, nullptr);
    catalog.has_host = true;
    change(&running, HM_CHANGE_SERVICE, "web");

    running.ctx.log_state.is_outdated = false;
    run_seconds(&running, 1, HM_OK);
    expect_ttl(&running, "web.corp.internal", 3600);
    running.ctx.log_state.is_outdated = true;
    run_seconds(&running, 1, HM_OK);
    expect_ttl(&running, "web.corp.internal", 30);
    stop(&running);
}

static void start_with_failed_disk(struct running *running)
{
    start_control_node(running, true);
    running->ctx.log_state.has_failed_disk = true;
}

TEST(test_a_blocked_log_fails_the_zones_of_a_working_peer)
{
    struct running running = {};
    start_with_failed_disk(&running);
    run_seconds(&running, 10, HM_OK);
    expect_ttl(&running, "web.corp.internal", 30);
    run_seconds(&running, 1, HM_OK);
    expect_failure(&running, "web.corp.internal");
    expect_failure(&running, "new.corp.internal");
    expect_ttl(&running, "web.own.internal", 30);
    expect_fact(&running, "dns.outdated=the failed disk blocks new changes");

    run_seconds(&running, 1, HM_TIMEOUT);
    run_seconds(&running, 5, HM_OK);
    expect_failure(&running, "web.corp.internal");

    running.ctx.log_state = (struct hm_module_log_state){.exists = true};
    run_seconds(&running, 1, HM_OK);
    expect_ttl(&running, "web.corp.internal", 3600);
    stop(&running);
}

TEST(test_a_blocked_log_answers_again_when_the_peer_fails)
{
    struct running running = {};
    start_with_failed_disk(&running);
    run_seconds(&running, 11, HM_OK);
    expect_failure(&running, "web.corp.internal");
    run_seconds(&running, 4, HM_UNREACHABLE);
    expect_ttl(&running, "web.corp.internal", 30);
    stop(&running);
}

/* The cluster is idle or has no quorum, or the peer is blocked at an earlier index. */
TEST(test_a_failed_disk_answers_while_no_peer_is_ahead)
{
    struct running running = {};
    start_with_failed_disk(&running);
    run_seconds(&running, 30, HM_BUSY);
    expect_ttl(&running, "web.corp.internal", 30);
    stop(&running);
}

TEST(test_a_failed_disk_answers_while_the_log_advances)
{
    struct running running = {};
    start_with_failed_disk(&running);
    for (int i = 0; i < 5; i++) {
        run_seconds(&running, 9, HM_OK);
        expect_ttl(&running, "web.corp.internal", 30);
        running.ctx.view.index++;
    }
    stop(&running);
}
