/* Tests the lease of hivemind-lite: its messages, its output, and two sessions on one device. */
#include "core/programs/lite/lease.h"
#include "core/push/lite_keepalive.h"
#include "core/push/lite_leases.h"
#include "tests/unit/effects/net.h"
#include "tests/unit/test.h"

#define INTERVAL_MS 1000u

/* The server names first resolve to nothing, then to an unreachable server, and then to other
 * servers. */
TEST(test_servers_may_be_resolved_later)
{
    struct lite_lease lease = {.interval_ms = INTERVAL_MS};
    struct hm_buf payload = {0};
    struct hm_addr addrs[] = {net_peer(1).addr, net_peer(2).addr};
    enum lite_lease_event news;
    hm_ms now = 1000;
    lite_lease_start(&lease, now);
    for (size_t rounds = 0; rounds < 4; rounds++) {
        hm_ms at = lite_lease_deadline(&lease);
        /* Neither spins nor stalls. */
        assert_true(rounds == 0 || (at > now && at <= now + INTERVAL_MS));
        now = at;
        assert_false(lite_lease_tick(&lease, now, &payload, &news));
        assert_int_equal(news, LITE_SILENT);
        assert_int_equal(payload.size, 0);
    }
    lite_lease_set_joins(&lease, addrs, 1);
    for (size_t sends = 0; sends < 3; sends++) {
        now = lite_lease_deadline(&lease);
        assert_true(lite_lease_tick(&lease, now, &payload, &news));
        assert_true(hm_addr_equal(&lease.current, &addrs[0]));
    }
    now = lite_lease_deadline(&lease);
    assert_false(lite_lease_tick(&lease, now, &payload, &news));
    assert_int_equal(news, LITE_SILENT);
    lite_lease_set_joins(&lease, addrs, 2); /* the unresponsive lease holder is tried last */
    now = lite_lease_deadline(&lease);
    assert_true(lite_lease_tick(&lease, now, &payload, &news));
    assert_true(hm_addr_equal(&lease.current, &addrs[1]));
    hm_buf_fini(&payload);
}

static enum lite_lease_event receive_lease_grant(struct lite_lease *lease, hm_ms now,
                                                 const char *reason)
{
    struct hm_buf payload = {0};
    hm_buf_append(&payload, (const uint8_t[17]){0}, 17);
    hm_message_encode(&payload,
                      &(struct hm_message){.kind = HM_MSG_keepalive_reply,
                                           .keepalive_reply = {.call = lease->call,
                                                               .reason = hm_bytes_of_text(reason),
                                                               .cluster = 1,
                                                               .committed = true}});
    enum lite_lease_event news = lite_lease_receive(lease, now, hm_buf_view(&payload));
    hm_buf_fini(&payload);
    return news;
}

/* A new lease holder sends this refusal to a client that has moved. The lease continues at the old
 * address. */
TEST(test_a_refused_withdrawal_is_reported_as_a_failure)
{
    HM_LOCAL(hm_buf, payload);
    struct lite_lease lease = {.interval_ms = INTERVAL_MS};
    struct hm_addr addr = net_peer(1).addr;
    enum lite_lease_event news;
    lite_lease_set_joins(&lease, &addr, 1);
    lite_lease_start(&lease, 1000);
    assert_true(lite_lease_tick(&lease, 1000, &payload, &news));
    assert_int_equal(receive_lease_grant(&lease, 1000, ""), LITE_COMMITTED);
    lite_lease_withdraw(&lease, 1100);
    assert_true(lite_lease_tick(&lease, 1100, &payload, &news));
    hm_buf_set(&payload, (struct hm_bytes){(const uint8_t[17]){0}, 17});
    hm_message_encode(&payload,
                      &HM_MSG(keepalive_reply, .call = lease.call, .status = HM_NAME_TAKEN));
    assert_int_equal(lite_lease_receive(&lease, 1100, hm_buf_view(&payload)), LITE_ABANDONED);
}

TEST(test_a_replayed_reply_does_not_postpone_the_next_keepalive)
{
    HM_LOCAL(hm_buf, payload);
    struct lite_lease lease = {.interval_ms = INTERVAL_MS};
    struct hm_addr addr = net_peer(1).addr;
    enum lite_lease_event news;
    lite_lease_set_joins(&lease, &addr, 1);
    lite_lease_start(&lease, 1000);
    assert_true(lite_lease_tick(&lease, 1000, &payload, &news));
    assert_int_equal(receive_lease_grant(&lease, 1000, ""), LITE_COMMITTED);
    assert_int_equal(receive_lease_grant(&lease, 1000 + INTERVAL_MS - 1, ""), LITE_NOTHING);
    assert_int_equal(lite_lease_deadline(&lease), 1000 + INTERVAL_MS);
}

TEST(test_a_refused_virtual_host_is_reported_once)
{
    struct lite_lease lease = {.interval_ms = INTERVAL_MS};
    struct hm_buf payload = {0};
    struct hm_addr addr = net_peer(1).addr;
    enum lite_lease_event news;
    lite_lease_set_joins(&lease, &addr, 1);
    lite_lease_start(&lease, 1000);
    assert_true(lite_lease_tick(&lease, 1000, &payload, &news));
    assert_int_equal(receive_lease_grant(&lease, 1000, ""), LITE_COMMITTED);
    assert_int_equal(receive_lease_grant(&lease, 1000, "a.test belongs to service web"),
                     LITE_LIMITED);
    assert_string_equal(lease.reason, "a.test belongs to service web");
    assert_int_equal(receive_lease_grant(&lease, 1000, ""), LITE_NOTHING);
    assert_int_equal(receive_lease_grant(&lease, 1000, "a.test belongs to service web"),
                     LITE_NOTHING);
    assert_int_equal(receive_lease_grant(&lease, 1000, "a.test belongs to service api"),
                     LITE_LIMITED);
    hm_buf_fini(&payload);
}

/* A firewall blocks the client from the first two members. */
TEST(test_members_that_never_answer_cost_no_lease)
{
    struct lite_lease lease = {.interval_ms = INTERVAL_MS};
    struct hm_buf payload = {0};
    struct hm_addr addrs[] = {net_peer(1).addr, net_peer(2).addr, net_peer(3).addr};
    enum lite_lease_event news;
    hm_ms answered = 0;
    size_t lost = 0;
    lite_lease_set_joins(&lease, addrs, 3);
    lite_lease_start(&lease, 1000);
    for (hm_ms now = 1000; now < 3600000; now = lite_lease_deadline(&lease)) {
        if (lite_lease_tick(&lease, now, &payload, &news) &&
            hm_addr_equal(&lease.current, &addrs[2])) {
            lost += receive_lease_grant(&lease, now, "") == LITE_COMMITTED;
            assert_true(answered == 0 || now < answered + 3 * INTERVAL_MS);
            answered = now;
        }
    }
    assert_in_range(lost, 1, 40);
    hm_buf_fini(&payload);
}

/* ---- two processes of one device ---- */

#define DEVICE 9u /* node number of the first process; the lease holder is 0 */
#define RUNS   3u

/* A lease holder without a log, and several processes with the same id and different addresses. */
struct device {
    struct hm_lite_leases leases;
    struct hm_buf config;
    struct lite_lease runs[RUNS];
    bool dead[RUNS];
    uint8_t address_bytes[RUNS];      /* last address bytes; 0: same as the first process */
    enum lite_lease_event news[RUNS]; /* the latest news of each process */
    hm_ms now;
};

static void start_run(struct device *device, size_t run, uint64_t boot)
{
    struct hm_addr join = net_peer(0).addr;
    device->runs[run] = (struct lite_lease){.id = net_peer(DEVICE).id,
                                            .name = hm_name_of("cam"),
                                            .version = {boot, 2},
                                            .config = hm_buf_view(&device->config),
                                            .interval_ms = INTERVAL_MS};
    lite_lease_set_joins(&device->runs[run], &join, 1);
    lite_lease_start(&device->runs[run], device->now);
}

static void hear(struct device *device, const struct hm_effect *effect)
{
    size_t run = (size_t)effect->peer.addr.port - 1 - DEVICE;
    struct hm_buf payload = {0};
    if (effect->kind != HM_EFFECT_SEND || device->dead[run]) {
        return;
    }
    hm_buf_append(&payload, (const uint8_t[17]){0}, 17);
    hm_buf_append(&payload, effect->message.data, effect->message.size);
    enum lite_lease_event news =
        lite_lease_receive(&device->runs[run], device->now, hm_buf_view(&payload));
    device->news[run] = news ? news : device->news[run];
    hm_buf_fini(&payload);
}

static void say(struct device *device, size_t run)
{
    struct hm_peer from = {net_peer(DEVICE).id, net_peer(DEVICE + run).addr};
    struct hm_arena arena = {0};
    struct hm_buf payload = {0};
    struct hm_message message;
    enum lite_lease_event news;
    from.addr.ip[3] = (uint8_t)(1 + device->address_bytes[run]);
    if (!device->dead[run] && lite_lease_tick(&device->runs[run], device->now, &payload, &news)) {
        assert_int_equal(
            hm_message_decode_first((struct hm_bytes){payload.data + 17, payload.size - 17}, &arena,
                                    &message),
            HM_OK);
        (void)hm_lite_leases_input(&device->leases, device->now, &from, &message, NULL);
    }
    hm_buf_fini(&payload);
    hm_arena_fini(&arena);
}

/* Runs for `duration` milliseconds. Process `deaf` receives nothing meanwhile. */
static void run_device(struct device *device, hm_ms duration, size_t deaf)
{
    for (hm_ms end = device->now + duration; device->now < end; device->now++) {
        for (size_t run = 0; run < RUNS; run++) {
            say(device, run);
        }
        hm_lite_leases_tick(&device->leases, device->now);
        for (struct hm_effect effect; hm_outbox_pop(&device->leases.outbox, &effect);) {
            if (effect.peer.addr.port != net_peer(DEVICE + deaf).addr.port) {
                hear(device, &effect);
            }
        }
    }
}

/* No host has a known version. */
static struct hm_version version_of(void *context, const struct hm_id *id)
{
    (void)context;
    (void)id;
    return (struct hm_version){0};
}

/* One process is served, and the other gets an error. The first process wins, unless it is dead
 * or the probe that checks on it is lost. */
TEST(test_a_second_process_of_a_lite_client_is_refused)
{
    for (size_t served = 0; served < 2; served++) {
        struct device device = {.now = 1000, .dead = {false, true, true}};
        struct hm_peer self = net_peer(0);
        struct lite_lease *refused = &device.runs[1 - served];
        hm_message_encode(&device.config, &(struct hm_message){.kind = HM_MSG_host_config});
        hm_lite_leases_init(&device.leases, &self.id, 1, version_of, NULL);
        hm_lite_leases_set_candidates(&device.leases, 0, &self, 1);
        hm_lite_leases_set_cluster(&device.leases, 7);
        start_run(&device, 0, 10);
        run_device(&device, 10 * INTERVAL_MS + 500, RUNS);
        device.dead[1] = false;
        start_run(&device, 1, 20);
        run_device(&device, 10, served == 0 ? RUNS : 0);
        run_device(&device, 10 * INTERVAL_MS, RUNS);
        assert_true(device.runs[served].is_held);
        assert_false(refused->is_held);
        assert_int_equal(device.news[1 - served], LITE_REFUSED);
        assert_non_null(strstr(refused->reason, "different --name"));
        /* That would end the other's lease. */
        assert_false(lite_lease_withdraw(refused, device.now));
        /* Both processes are killed. A new process gets a lease immediately, even if its clock
         * was turned back. */
        device.dead[0] = device.dead[1] = true;
        device.dead[2] = false;
        start_run(&device, 2, 5);
        run_device(&device, 10, RUNS);
        assert_true(device.runs[2].is_held);
        run_device(&device, 10 * INTERVAL_MS, RUNS);
        assert_true(device.runs[2].is_held && device.news[2] != LITE_REFUSED);
        hm_lite_leases_fini(&device.leases);
        hm_buf_fini(&device.config);
    }
}

/* A new cluster has replaced the old cluster. */
TEST(test_another_cluster_keeps_a_lite_client_after_its_lease)
{
    struct device device = {.now = 1000, .dead = {false, true, true}};
    struct hm_peer self = net_peer(0);
    hm_message_encode(&device.config, &(struct hm_message){.kind = HM_MSG_host_config});
    for (uint64_t cluster = 1; cluster < 3; cluster++) {
        hm_lite_leases_init(&device.leases, &self.id, 1, version_of, NULL);
        hm_lite_leases_set_candidates(&device.leases, 0, &self, 1);
        hm_lite_leases_set_cluster(&device.leases, cluster);
        if (cluster == 1) {
            start_run(&device, 0, 10);
        }
        run_device(&device, 2 * INTERVAL_MS, RUNS);
        assert_int_equal(device.runs[0].is_held, cluster == 1);
        run_device(&device, 10 * INTERVAL_MS, RUNS);
        assert_true(device.runs[0].is_held);
        hm_lite_leases_fini(&device.leases);
    }
    hm_buf_fini(&device.config);
}

/* Another machine that knows a client's id must wait for the lease to expire. The client itself
 * keeps its lease when it changes address. */
TEST(test_no_other_node_takes_a_lease)
{
    struct device device = {.now = 1000, .dead = {false, true, true}, .address_bytes = {0, 6}};
    struct hm_peer self = net_peer(0);
    hm_message_encode(&device.config, &(struct hm_message){.kind = HM_MSG_host_config});
    hm_lite_leases_init(&device.leases, &self.id, 1, version_of, NULL);
    hm_lite_leases_set_candidates(&device.leases, 0, &self, 1);
    hm_lite_leases_set_cluster(&device.leases, 7);
    start_run(&device, 0, 10);
    run_device(&device, 10, RUNS);
    device.dead[1] = false;
    start_run(&device, 1, 20);
    run_device(&device, 10, 0); /* the first process cannot answer the probe */
    assert_int_equal(device.leases.entries[0].lease->lite.addr.ip[3], 1);
    assert_int_equal(device.news[1], LITE_REFUSED);
    device.address_bytes[0] = 8;
    lite_lease_moved(&device.runs[0], device.now);
    run_device(&device, 10, RUNS);
    assert_int_equal(device.leases.entries[0].lease->lite.addr.ip[3], 9);
    device.address_bytes[0] = 9; /* moves again before the next keepalive */
    run_device(&device, INTERVAL_MS + 10, RUNS);
    assert_int_equal(device.leases.entries[0].lease->lite.addr.ip[3], 10);
    run_device(&device, 13 * INTERVAL_MS, RUNS);
    assert_true(device.runs[0].is_held && !device.runs[1].is_held);
    device.dead[0] = true;
    run_device(&device, 7 * INTERVAL_MS, RUNS);
    assert_true(device.runs[1].is_held);
    /* The lease cannot be taken through a different member either. */
    struct hm_peer other = net_peer(1);
    struct hm_peer thief = {net_peer(20).id, {4, {127, 0, 0, 7}, 1}};
    const struct hm_lite cam = {
        .id = thief.id, .name = hm_name_of("cam-2"), .addr = self.addr, .lease_holder = other.id};
    struct hm_message message = HM_MSG(keepalive, .call = 1, .name = cam.name, .version = {5, 2},
                                       .lease_ms = 3000, .config = hm_buf_view(&device.config));
    hm_lite_leases_set_candidates(&device.leases, device.now, (struct hm_peer[]){self, other}, 2);
    hm_lite_leases_recorded(&device.leases, device.now, &cam, &(struct hm_version){1, 2});
    assert_int_equal(hm_lite_leases_input(&device.leases, device.now, &thief, &message, NULL),
                     HM_NOT_READY);
    /* A client that the removal brake has restored is not bound to any address. */
    hm_lite_leases_braked(&device.leases, &cam.id, true);
    assert_int_equal(hm_lite_leases_input(&device.leases, device.now, &thief, &message, NULL),
                     HM_REPLAYED);
    hm_lite_leases_fini(&device.leases);
    hm_buf_fini(&device.config);
}

/* The lease holder is notified of a new address immediately, not at the next interval. Keepalives
 * that were lost during the change do not count as failures. */
TEST(test_another_address_is_reported_at_once)
{
    struct lite_lease lease = {.interval_ms = INTERVAL_MS};
    struct hm_buf payload = {0};
    struct hm_addr addrs[] = {net_peer(1).addr, net_peer(2).addr};
    enum lite_lease_event news;
    hm_ms now = 1000;
    lite_lease_set_joins(&lease, addrs, 2);
    lite_lease_start(&lease, now);
    assert_true(lite_lease_tick(&lease, now, &payload, &news));
    assert_int_equal(receive_lease_grant(&lease, 1000, ""), LITE_COMMITTED);
    assert_int_equal(lite_lease_deadline(&lease), now + INTERVAL_MS);
    lite_lease_moved(&lease, now + 1);
    assert_int_equal(lite_lease_deadline(&lease), now + 1);
    uint64_t call = lease.call;
    assert_true(lite_lease_tick(&lease, now + 1, &payload, &news));
    assert_int_equal(lease.call, call + 1);
    lite_lease_unreachable(&lease, now + 2);
    assert_true(lite_lease_tick(&lease, now + 2, &payload, &news));
    assert_true(hm_addr_equal(&lease.current, &addrs[1]));
    lite_lease_moved(&lease, now + 3);
    lease.current = (struct hm_addr){0};
    assert_true(lite_lease_tick(&lease, now + 3, &payload, &news));
    assert_true(hm_addr_equal(&lease.current, &addrs[0]));
    hm_buf_fini(&payload);
}

/* The limit is needed because a keepalive may arrive over a stream, and a lease holder stores every
 * client's config. */
TEST(test_a_config_that_fits_no_datagram_is_refused)
{
    HM_LOCAL(hm_buf, config);
    HM_LOCAL(hm_buf, read);
    struct hm_service services[200];
    const struct hm_addr from = net_peer(1).addr;
    for (size_t i = 0; i < HM_COUNT(services); i++) {
        services[i] =
            (struct hm_service){.name = hm_name_of("web"), .port = (uint16_t)(i + 1), .weight = 1};
    }
    for (uint32_t count = 2; count <= HM_COUNT(services); count *= 100) {
        hm_buf_clear(&config);
        hm_message_encode(&config,
                          &HM_MSG(host_config, .services = services, .services_count = count));
        struct hm_keepalive alive = {.name = hm_name_of("cam"),
                                     .version = {2, 2},
                                     .lease_ms = 5000,
                                     .config = hm_buf_view(&config)};
        assert_int_equal(hm_lite_keepalive_read(&alive, &from, &read) != NULL, count > 2);
    }
}

TEST(test_a_keepalive_with_a_rule_tag_of_an_earlier_release_is_accepted)
{
    HM_LOCAL(hm_buf, config);
    HM_LOCAL(hm_buf, read);
    struct hm_label tag = {hm_name_of("allow=10.0.0.0/8")};
    struct hm_service web = {
        .name = hm_name_of("web"), .port = 80, .weight = 1, .tags = &tag, .tags_count = 1};
    const struct hm_addr from = net_peer(1).addr;
    hm_message_encode(&config, &HM_MSG(host_config, .services = &web, .services_count = 1));
    struct hm_keepalive alive = {.name = hm_name_of("cam"),
                                 .version = {2, 2},
                                 .lease_ms = 5000,
                                 .config = hm_buf_view(&config)};
    assert_null(hm_lite_keepalive_read(&alive, &from, &read));
}
