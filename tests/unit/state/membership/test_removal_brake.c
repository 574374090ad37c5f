/* Tests the removal brake. When many hosts of a service fail together, the members are removed,
 * but their instances remain for a while, marked as suspect. */
#include "core/base/memory.h"
#include "core/base/random.h"
#include "core/log/replica.h"
#include "core/service/host_config.h"
#include "core/state/outages/outage_records.h"
#include "core/state/state.h"
#include "core/wire/limits.h"
#include "tests/authorized_joins.h"
#include "tests/unit/test.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#define BRAKE_MS 30000u
#define START_MS 1000000u

struct world {
    struct hm_state *state;
    struct hm_replica replica;
    uint64_t now_ms;
};

static struct hm_id id_of(uint8_t number)
{
    return (struct hm_id){{number, 0, 0, 0, 1, number}}; /* each id has its own key id */
}

static void open_state(struct world *world)
{
    world->state = hm_state_new();
    hm_replica_init(&world->replica, &hm_state_machine, world->state);
}

static struct hm_outcome apply(struct world *world, const struct hm_message *request)
{
    struct hm_buf body = {0};
    struct hm_outcome outcome;
    hm_message_encode(&body, request);
    apply_with_authorized_joins(&world->replica,
                                &(struct hm_log_request){.session = id_of(1),
                                                         .time_ms = world->now_ms,
                                                         .request = hm_buf_view(&body)},
                                &outcome);
    hm_buf_fini(&body);
    return outcome;
}

static struct hm_member member_of(uint8_t number, const char *name)
{
    return (struct hm_member){.id = id_of(number),
                              .name = hm_name_of(name),
                              .addr = {.family = 4, .ip = {10, 0, 0, number}, .port = 9610},
                              .boot = 1,
                              .feature = HM_FEATURE_LEVEL};
}

static void join(struct world *world, uint8_t number, const char *name)
{
    struct hm_message request = {.kind = HM_MSG_request_join,
                                 .request_join = {.member = member_of(number, name)}};
    assert_int_equal(apply(world, &request).status, HM_OK);
}

#define VHOSTS_MAX 1000u

/* Gives a host one service with `vhosts` virtual hosts. The first is named after the service. */
static void serve_at(struct world *world, uint8_t number, const char *service, uint64_t seq,
                     uint32_t vhosts)
{
    static char names[VHOSTS_MAX][64];
    struct hm_claim claims[VHOSTS_MAX];
    for (uint32_t i = 0; i < vhosts; i++) {
        snprintf(names[i], sizeof names[i], "v%u.h%u.example", i, number);
        claims[i] = (struct hm_claim){hm_bytes_of_text(names[i]), hm_name_of(service)};
    }
    snprintf(names[0], sizeof names[0], "%s.example", service);
    claims[0].key = hm_bytes_of_text(names[0]);
    struct hm_service offered = {.name = hm_name_of(service), .port = 80, .weight = 1};
    struct hm_buf config = {0};
    hm_message_encode(
        &config, &(struct hm_message){.kind = HM_MSG_host_config,
                                      .host_config = {.services = &offered, .services_count = 1}});
    struct hm_message request = {
        .kind = HM_MSG_request_host,
        .request_host = {
            .state = {.host = id_of(number), .version = {1, seq}, .config = hm_buf_view(&config)},
            .claims = claims,
            .claims_count = vhosts}};
    assert_int_equal(apply(world, &request).status, HM_OK);
    hm_buf_fini(&config);
}

static void serve(struct world *world, uint8_t number, const char *service)
{
    serve_at(world, number, service, 1, 1);
}

/* Hosts 11.. serve `web`, the last one serves `api`. */
static void found(struct world *world, uint8_t hosts)
{
    *world = (struct world){.now_ms = START_MS};
    open_state(world);
    struct hm_message request = {.kind = HM_MSG_request_bootstrap,
                                 .request_bootstrap = {.cluster = 7,
                                                       .history = id_of(99),
                                                       .first_member = member_of(1, "c1")}};
    assert_int_equal(apply(world, &request).status, HM_OK);
    set_permit_record(world->state, all_lites_path, &(struct hm_authorization){0});
    for (uint8_t i = 0; i < hosts; i++) {
        char name[16];
        snprintf(name, sizeof name, "h%u", 11u + i);
        join(world, (uint8_t)(11 + i), name);
        serve(world, (uint8_t)(11 + i), i + 1 == hosts ? "api" : "web");
    }
}

static void close_state(struct world *world)
{
    hm_replica_fini(&world->replica);
    hm_state_free(world->state);
}

static void fail_hosts(struct world *world, uint8_t first, uint8_t count)
{
    struct hm_node_ref gone[16];
    for (uint8_t i = 0; i < count; i++) {
        gone[i].id = id_of((uint8_t)(first + i));
    }
    struct hm_message request = {
        .kind = HM_MSG_request_fail,
        .request_fail = {.nodes = gone, .nodes_count = count, .brake_ms = BRAKE_MS}};
    assert_int_equal(apply(world, &request).status, HM_OK);
}

static size_t release(struct world *world)
{
    struct hm_message request = {.kind = HM_MSG_request_release,
                                 .request_release = {.until_ms = UINT64_MAX}};
    return apply(world, &request).events;
}

static bool is_member(const struct world *world, uint8_t number)
{
    struct hm_id id = id_of(number);
    return hm_members_find(&hm_state_view(world->state)->members, &id) != NULL;
}

static bool is_served(const struct world *world, uint8_t number)
{
    struct hm_arena arena = {0};
    struct hm_host_state host;
    struct hm_id id = id_of(number);
    bool found = hm_view_host(hm_state_view(world->state), &id, &arena, &host);
    hm_arena_fini(&arena);
    return found;
}

/* Also checks that the host's address record, from which zones are built, agrees. */
static bool is_braked(const struct world *world, uint8_t number)
{
    struct hm_braked braked;
    struct hm_id id = id_of(number);
    struct hm_host_address host_address = {0};
    bool found = hm_view_braked(hm_state_view(world->state), &id, &braked);
    assert_int_equal(hm_view_host_address(hm_state_view(world->state), &id, &host_address),
                     is_served(world, number));
    assert_int_equal(host_address.braked, found);
    return found;
}

static bool has_vhost(const struct world *world, const char *vhost)
{
    struct hm_name scope = hm_name_of(HM_SCOPE_VHOSTS);
    return hm_records_find(&hm_state_view(world->state)->records, &scope,
                           hm_bytes_of_text(vhost)) != NULL;
}

/* Checks how many of the hosts from 11 on are members, served and braked. */
static void expect(const struct world *world, uint8_t hosts, size_t members, size_t served,
                   size_t braked)
{
    size_t counts[3] = {0};
    for (uint8_t i = 0; i < hosts; i++) {
        counts[0] += is_member(world, (uint8_t)(11 + i));
        counts[1] += is_served(world, (uint8_t)(11 + i));
        counts[2] += is_braked(world, (uint8_t)(11 + i));
    }
    assert_int_equal(counts[0], members);
    assert_int_equal(counts[1], served);
    assert_int_equal(counts[2], braked);
}

TEST(test_a_batch_is_kept_and_released)
{
    struct world world;
    found(&world, 6); /* five web hosts, one api host */
    fail_hosts(&world, 11, 3);
    expect(&world, 6, 3, 6, 3);
    world.now_ms += BRAKE_MS - 1;
    assert_int_equal(release(&world), 0);
    expect(&world, 6, 3, 6, 3);
    world.now_ms++;
    assert_true(release(&world) > 0);
    expect(&world, 6, 3, 3, 0);
    assert_int_equal(release(&world), 0);
    close_state(&world);
}

TEST(test_losing_exactly_half_does_not_engage_the_brake)
{
    struct world world;
    found(&world, 7); /* six web hosts */
    fail_hosts(&world, 11, 3);
    expect(&world, 7, 4, 4, 0);
    /* The fourth of six failures triggers the brake, which restores the hosts that failed
     * earlier. */
    world.now_ms += 9000;
    fail_hosts(&world, 14, 1);
    expect(&world, 7, 3, 7, 4);
    close_state(&world);
}

TEST(test_failures_in_quick_succession_engage_the_brake)
{
    struct world world;
    found(&world, 4); /* three web hosts */
    fail_hosts(&world, 11, 1);
    expect(&world, 4, 3, 3, 0);
    assert_true(has_vhost(&world, "web.example"));
    fail_hosts(&world, 12, 1);
    expect(&world, 4, 2, 2, 0);
    world.now_ms += 500;
    fail_hosts(&world, 13, 1);
    expect(&world, 4, 1, 4, 3);
    assert_true(has_vhost(&world, "web.example"));
    world.now_ms += BRAKE_MS;
    release(&world);
    expect(&world, 4, 1, 1, 0);
    assert_true(has_vhost(&world, "web.example")); /* reserved for its service for a day */
    world.now_ms += 24u * 3600u * 1000u;
    release(&world);
    assert_false(has_vhost(&world, "web.example"));
    assert_true(has_vhost(&world, "api.example"));
    close_state(&world);
}

TEST(test_slow_failures_do_not_engage_the_brake)
{
    struct world world;
    found(&world, 4);
    for (uint8_t i = 0; i < 3; i++) {
        fail_hosts(&world, (uint8_t)(11 + i), 1);
        world.now_ms += 5000;
    }
    expect(&world, 4, 1, 1, 0);
    close_state(&world);
}

TEST(test_two_failed_hosts_do_not_engage_the_brake)
{
    struct world world;
    found(&world, 3); /* two web hosts, and both fail */
    fail_hosts(&world, 11, 2);
    expect(&world, 3, 1, 1, 0);
    close_state(&world);
}

TEST(test_a_returning_host_regains_its_services)
{
    struct world world;
    found(&world, 5); /* four web hosts */
    fail_hosts(&world, 11, 3);
    expect(&world, 5, 2, 5, 3);
    /* A host that returns with its disk regains its services, and a further failure is counted
     * alone. */
    join(&world, 11, "h11");
    assert_true(is_served(&world, 11) && !is_braked(&world, 11));
    /* If a host returns with a new disk, the records of its old id are removed. */
    join(&world, 31, "H12");
    assert_false(is_served(&world, 12));
    assert_true(is_braked(&world, 13));
    world.now_ms += BRAKE_MS;
    release(&world);
    expect(&world, 5, 3, 3, 0);
    close_state(&world);
}

/* The brake's state is part of the snapshot, so a node that starts from it makes the same
 * decisions. */
TEST(test_the_brake_state_survives_a_snapshot)
{
    struct world worlds[2];
    struct hm_buf snapshots[2] = {{0}, {0}};
    found(&worlds[0], 4);
    fail_hosts(&worlds[0], 11, 2);
    hm_replica_snapshot(&worlds[0].replica, true, &snapshots[0]);
    worlds[1] = (struct world){.now_ms = worlds[0].now_ms};
    open_state(&worlds[1]);
    assert_int_equal(hm_replica_install(&worlds[1].replica, hm_buf_view(&snapshots[0])), HM_OK);
    for (size_t i = 0; i < 2; i++) {
        worlds[i].now_ms += 100;
        fail_hosts(&worlds[i], 13, 1);
        expect(&worlds[i], 4, 1, 4, 3);
        hm_buf_clear(&snapshots[i]);
        hm_replica_snapshot(&worlds[i].replica, true, &snapshots[i]);
    }
    assert_true(hm_bytes_equal(hm_buf_view(&snapshots[0]), hm_buf_view(&snapshots[1])));
    for (size_t i = 0; i < 2; i++) {
        hm_buf_fini(&snapshots[i]);
        close_state(&worlds[i]);
    }
}

static bool is_past(const struct world *world, const char *name)
{
    HM_LOCAL(hm_arena, arena);
    struct hm_host_state host;
    struct hm_name wanted = hm_name_of(name);
    return hm_state_failed_host_config(world->state, &wanted, &arena, &host) && host.config.size;
}

/* A backup includes the services of a machine that has been offline for up to a day. The removal
 * brake counts only failures in the last few seconds. */
TEST(test_a_backup_includes_recently_offline_hosts)
{
    struct world world;
    found(&world, 4); /* three web hosts */
    fail_hosts(&world, 11, 1);
    fail_hosts(&world, 12, 1);
    assert_true(is_past(&world, "H11") && !is_past(&world, "h13"));
    world.now_ms += 20u * 3600u * 1000u;
    fail_hosts(&world, 13, 1);
    expect(&world, 4, 1, 1, 0);
    join(&world, 12, "h12");
    assert_true(is_past(&world, "h11") && !is_past(&world, "h12") && is_past(&world, "h13"));
    world.now_ms += 5u * 3600u * 1000u;
    fail_hosts(&world, 14, 1);
    assert_true(!is_past(&world, "h11") && is_past(&world, "h13") && is_past(&world, "h14"));
    close_state(&world);
}

/* ---- lite hosts ---- */

static struct hm_lite lite_of(uint8_t number)
{
    struct hm_lite lite = {.id = id_of(number),
                           .addr = {.family = 4, .ip = {10, 0, 1, number}, .port = 4000},
                           .lease_holder = id_of(1),
                           .lease_ms = 15000};
    char name[16];
    snprintf(name, sizeof name, "cam%u", number);
    lite.name = hm_name_of(name);
    return lite;
}

static void keep_for(struct world *world, uint8_t number, uint64_t seq, const char *service)
{
    struct hm_service offered = {.name = hm_name_of(service), .port = 80, .weight = 1};
    struct hm_buf config = {0};
    hm_message_encode(
        &config, &(struct hm_message){.kind = HM_MSG_host_config,
                                      .host_config = {.services = &offered, .services_count = 1}});
    struct hm_message request = {
        .kind = HM_MSG_request_keep,
        .request_keep = {
            .lite = lite_of(number),
            .state = {.host = id_of(number), .version = {1, seq}, .config = hm_buf_view(&config)}}};
    assert_int_equal(apply(world, &request).status, HM_OK);
    hm_buf_fini(&config);
}

static void keep(struct world *world, uint8_t number, uint64_t seq)
{
    keep_for(world, number, seq, "video");
}

static void lapse(struct world *world, uint8_t number, uint64_t seq, bool expired)
{
    struct hm_message request = {.kind = HM_MSG_request_lapse,
                                 .request_lapse = {.id = id_of(number),
                                                   .name = lite_of(number).name,
                                                   .version = {1, seq},
                                                   .expired = expired,
                                                   .brake_ms = BRAKE_MS}};
    assert_int_equal(apply(world, &request).status, HM_OK);
}

static bool is_lite(const struct world *world, uint8_t number)
{
    struct hm_lite lite;
    struct hm_name name = lite_of(number).name;
    return hm_view_lite(hm_state_view(world->state), &name, &lite);
}

static void keep_five(struct world *world)
{
    found(world, 0);
    for (uint8_t i = 51; i <= 55; i++) {
        keep(world, i, 2);
    }
}

/* The lite clients time out one after the other, as their leases expire. */
TEST(test_lite_hosts_that_lapse_together_stay)
{
    struct world world;
    keep_five(&world);
    lapse(&world, 51, 3, true);
    world.now_ms += 1000;
    lapse(&world, 52, 3, true);
    /* Two failures do not trigger the brake. */
    assert_false(is_served(&world, 51) || is_lite(&world, 52));
    world.now_ms += 1000;
    lapse(&world, 53, 3, true);
    for (uint8_t i = 51; i <= 53; i++) {
        assert_true(is_served(&world, i) && is_lite(&world, i) && is_braked(&world, i));
    }
    world.now_ms += 100;
    lapse(&world, 54, 3, true);
    lapse(&world, 54, 3, true); /* the lease holder that adopts the lease also reports a timeout */
    assert_true(is_served(&world, 54) && is_braked(&world, 54) && !is_braked(&world, 55));
    keep(&world, 51, 2); /* returns with an unchanged config */
    assert_true(is_served(&world, 51) && !is_braked(&world, 51));
    lapse(&world, 51, 3, true);
    assert_true(is_served(&world, 51) && is_braked(&world, 51));
    keep(&world, 52, 4); /* returns */
    assert_true(is_served(&world, 52) && is_lite(&world, 52) && !is_braked(&world, 52));
    lapse(&world, 53, 5, false); /* returns in order to withdraw */
    assert_false(is_served(&world, 53) || is_lite(&world, 53) || is_braked(&world, 53));
    world.now_ms += BRAKE_MS;
    assert_int_equal(release(&world),
                     7); /* three events each for 51 and 54, plus their addresses */
    for (uint8_t i = 51; i <= 55; i++) {
        bool lives = i == 52 || i == 55;
        assert_true(is_served(&world, i) == lives && is_lite(&world, i) == lives);
        assert_false(is_braked(&world, i));
    }
    close_state(&world);
}

TEST(test_lite_hosts_that_withdraw_are_not_a_mass_failure)
{
    struct world world;
    keep_five(&world);
    for (uint8_t i = 51; i <= 53; i++) { /* voluntary withdrawals */
        lapse(&world, i, 3, false);
    }
    lapse(&world, 54, 3, true);
    assert_false(is_served(&world, 54));
    keep(&world, 51, 4);
    lapse(&world, 51, 5, true); /* the same client fails repeatedly */
    keep(&world, 51, 6);
    lapse(&world, 51, 7, true);
    assert_false(is_served(&world, 51));
    close_state(&world);
}

/* Failures of members and of lite clients of one service are counted together. The count is
 * recomputed when more hosts fail. */
TEST(test_members_and_lite_hosts_are_counted_together)
{
    struct world world;
    found(&world, 1);
    keep(&world, 51, 2);
    join(&world, 21, "v1");
    join(&world, 22, "v2");
    serve(&world, 21, "video");
    serve(&world, 22, "video");
    fail_hosts(&world, 21, 2);
    assert_false(is_served(&world, 21) || is_served(&world, 22));
    lapse(&world, 51, 3, true);
    assert_true(is_braked(&world, 51) && is_braked(&world, 21) && is_braked(&world, 22));
    for (uint8_t i = 61; i <= 68; i++) { /* now there are enough of them */
        keep(&world, i, 2);
    }
    lapse(&world, 61, 3, true);
    assert_false(is_served(&world, 61));
    close_state(&world);
}

/* The third failure triggers the brake, although that host is itself removed because its service
 * has enough other instances. */
TEST(test_a_third_failure_in_another_service_engages_the_brake)
{
    struct world world;
    found(&world, 1);
    join(&world, 21, "v1");
    serve(&world, 21, "video");
    keep(&world, 51, 2);
    for (uint8_t i = 61; i <= 63; i++) {
        keep_for(&world, i, 2, "radio");
    }
    fail_hosts(&world, 21, 1);
    lapse(&world, 51, 3, true);
    assert_false(is_served(&world, 21) || is_served(&world, 51));
    lapse(&world, 61, 3, true);
    assert_true(is_braked(&world, 21) && is_served(&world, 21));
    assert_true(is_braked(&world, 51) && is_served(&world, 51) && is_lite(&world, 51));
    assert_false(is_braked(&world, 61) || is_served(&world, 61) || is_lite(&world, 61));
    close_state(&world);
}

/* Machines that start from scratch return under new ids, which removes the records of their old
 * ids. All join in one batch. If that exceeds the limit for one request, the rest must retry. */
TEST(test_many_hosts_return_under_new_ids)
{
    struct world world;
    struct hm_joiner joiners[6];
    found(&world, 7);
    for (uint8_t i = 0; i < 6; i++) {
        char name[16];
        serve_at(&world, (uint8_t)(11 + i), "web", 2, VHOSTS_MAX);
        snprintf(name, sizeof name, "h%u", 11u + i);
        joiners[i] = (struct hm_joiner){.member = member_of((uint8_t)(31 + i), name)};
    }
    fail_hosts(&world, 11, 6);
    expect(&world, 7, 1, 7, 6);
    struct hm_message request = {.kind = HM_MSG_request_joins,
                                 .request_joins = {.joiners = joiners, .joiners_count = 6}};
    struct hm_outcome outcome = apply(&world, &request);
    assert_int_equal(outcome.status, HM_BUSY);
    assert_true(is_member(&world, 35));
    assert_false(is_member(&world, 36));
    uint64_t newest = hm_state_view(world.state)->index;
    assert_non_null(hm_state_event(world.state, newest - outcome.events + 1));
    outcome = apply(&world, &request);
    assert_int_equal(outcome.status, HM_OK);
    assert_true(is_member(&world, 36));
    expect(&world, 7, 1, 1, 0);
    close_state(&world);
}

/* Returns the number of members that one request removes if 200 are listed. */
static size_t count_removed(void)
{
    struct world world;
    struct hm_node_ref gone[200];
    found(&world, HM_COUNT(gone));
    for (size_t i = 0; i < HM_COUNT(gone); i++) {
        gone[i].id = id_of((uint8_t)(11 + i));
    }
    (void)apply(&world, &HM_MSG(request_fail, .nodes = gone, .nodes_count = HM_COUNT(gone),
                                .brake_ms = BRAKE_MS));
    size_t removed = 1 + HM_COUNT(gone) - world.state->view.members.count;
    world.now_ms += BRAKE_MS;
    (void)release(&world);
    expect(&world, HM_COUNT(gone), HM_COUNT(gone) - removed, HM_COUNT(gone) - removed, 0);
    close_state(&world);
    return removed;
}

TEST(test_one_request_removes_one_batch)
{
    assert_int_equal(count_removed(), 128);
}

/* ---- random histories ---- */

#define RANDOM_HOSTS    12u
#define RANDOM_REQUESTS 1500u

/* Chooses a config with up to three services. The services compete for a few virtual hosts. */
static struct hm_bytes choose_config(struct hm_random *random, struct hm_arena *arena)
{
    static const char *const names[] = {"web", "Web", "api", "db", "cache", "queue"};
    static const char *const sites[] = {"a.example", "b.example", "c.example", "d.example"};
    HM_LOCAL(hm_buf, bytes);
    struct hm_address addresses[2] = {{{4, {10, 1, 0, 1}}}, {{4, {10, 1, 0, 2}}}};
    struct hm_service services[3];
    struct hm_domain vhosts[3];
    for (uint16_t i = 0; i < HM_COUNT(services); i++) {
        vhosts[i].name = hm_bytes_of_text(sites[hm_random_below(random, HM_COUNT(sites))]);
        services[i] =
            (struct hm_service){.name = hm_name_of(names[hm_random_below(random, HM_COUNT(names))]),
                                .port = (uint16_t)(80 + i),
                                .weight = 1,
                                .vhosts = &vhosts[i]};
        services[i].vhosts_count = hm_random_chance(random, 300);
    }
    struct hm_message config = HM_MSG(host_config, .addresses = addresses, .services = services);
    config.host_config.addresses_count = (uint32_t)hm_random_below(random, 3);
    config.host_config.services_count = (uint32_t)hm_random_below(random, 4);
    hm_message_encode(&bytes, &config);
    return hm_arena_copy(arena, hm_buf_view(&bytes));
}

static struct hm_message choose_request(struct hm_random *random, uint64_t seq,
                                        struct hm_arena *arena)
{
    uint8_t number = (uint8_t)(11 + hm_random_below(random, RANDOM_HOSTS));
    struct hm_lite lite = lite_of((uint8_t)(51 + number % 4));
    struct hm_bytes config = choose_config(random, arena);
    struct hm_claim *claims;
    uint32_t claim_count = hm_host_config_claims(config, HM_STATE_CLAIMS_MAX, arena, &claims);
    struct hm_node_ref *gone = hm_arena_alloc(arena, 3, sizeof *gone);
    uint32_t brake_ms = hm_random_chance(random, 500) ? 2000 : BRAKE_MS;
    uint64_t choice = hm_random_below(random, 20);
    char name[16];
    for (uint8_t i = 0; i < 3; i++) {
        gone[i].id = id_of((uint8_t)(number + i));
    }
    /* Some hosts take the name of another host, which the removal brake may hold. */
    snprintf(name, sizeof name, "h%u", number - hm_random_chance(random, 100));
    if (choice < 6) {
        return HM_MSG(request_join, .member = member_of(number, name));
    }
    if (choice < 13) {
        return HM_MSG(request_host, .state = {id_of(number), {1, seq}, config}, .claims = claims,
                      .claims_count = claim_count);
    }
    if (choice < 16) {
        return HM_MSG(request_fail, .nodes = gone, .nodes_count = (uint32_t)choice - 12,
                      .brake_ms = brake_ms);
    }
    if (choice == 16) {
        return HM_MSG(request_keep, .lite = lite, .state = {lite.id, {1, 2 * seq}, config},
                      .claims = claims, .claims_count = claim_count);
    }
    if (choice == 17) {
        return HM_MSG(request_lapse, .id = lite.id, .name = lite.name, .version = {1, 2 * seq + 1},
                      .expired = number % 3 != 0, .brake_ms = brake_ms);
    }
    return choice == 18 ? HM_MSG(request_leave, .id = id_of(number))
                        : HM_MSG(request_release, .until_ms = UINT64_MAX);
}

/* The shares of services, the lookups and the claims follow each event. A state that is installed
 * from a snapshot computes them from scratch, and must decide each request in the same way. */
TEST(test_random_requests_are_decided_as_after_a_snapshot)
{
    const char *seed = getenv("HM_SEED");
    struct world world;
    struct hm_random random;
    size_t braked_count = 0;
    hm_random_init(&random, seed ? strtoull(seed, NULL, 0) : 1);
    found(&world, RANDOM_HOSTS);
    for (uint64_t seq = 2; seq < RANDOM_REQUESTS; seq++) {
        HM_LOCAL(hm_arena, arena);
        HM_LOCAL(hm_buf, snapshot);
        struct hm_message request = choose_request(&random, seq, &arena);
        world.now_ms += hm_random_below(&random, 800);
        struct world fresh = {.now_ms = world.now_ms};
        open_state(&fresh);
        hm_replica_snapshot(&world.replica, false, &snapshot);
        assert_int_equal(hm_replica_install(&fresh.replica, hm_buf_view(&snapshot)), HM_OK);
        struct hm_outcome outcome = apply(&world, &request);
        assert_int_equal(apply(&fresh, &request).events, outcome.events);
        uint64_t newest = hm_state_view(world.state)->index;
        for (uint64_t i = newest - outcome.events + 1; i <= newest; i++) {
            assert_true(hm_bytes_equal(hm_state_event(world.state, i)->body,
                                       hm_state_event(fresh.state, i)->body));
        }
        close_state(&fresh);
        braked_count += is_braked(&world, 11);
    }
    assert_true(braked_count > 0);
    close_state(&world);
}

/* ---- lost services ---- */

#define DAY_MS 86400000u

static bool is_lost(const struct world *world, const char *service)
{
    const struct hm_name name = hm_name_of(service);
    return hm_lost_service_find(&hm_state_view(world->state)->records, &name) != NULL;
}

static bool is_dismissed(const struct world *world, const char *site)
{
    return hm_lost_site_is_dismissed(&hm_state_view(world->state)->records, hm_bytes_of_text(site));
}

static void dismiss_name(struct world *world, const char *name)
{
    struct hm_message request = HM_MSG(request_emit, .name = hm_bytes_of_text(HM_FORGET_EVENT),
                                       .data = hm_bytes_of_text(name));
    assert_int_equal(apply(world, &request).status, HM_OK);
}

TEST(test_a_service_is_lost_with_its_last_host_until_it_returns_or_expires)
{
    struct world world;
    found(&world, 3);
    fail_hosts(&world, 11, 1);
    assert_false(is_lost(&world, "web"));
    fail_hosts(&world, 12, 1);
    assert_true(is_lost(&world, "web"));
    serve_at(&world, 13, "WEB", 2, 1);
    assert_false(is_lost(&world, "web"));
    assert_false(is_lost(&world, "api")); /* withdrawn */
    world.now_ms += BRAKE_MS;
    fail_hosts(&world, 13, 1);
    world.now_ms += DAY_MS - 1;
    release(&world);
    assert_true(is_lost(&world, "web"));
    world.now_ms++;
    release(&world);
    assert_false(is_lost(&world, "web"));
    close_state(&world);
}

TEST(test_a_braked_service_is_lost_when_the_brake_ends)
{
    struct world world;
    found(&world, 4);
    fail_hosts(&world, 11, 3);
    assert_false(is_lost(&world, "web"));
    world.now_ms += BRAKE_MS;
    release(&world);
    assert_true(is_lost(&world, "web"));
    close_state(&world);
}

TEST(test_a_dismissal_applies_to_one_failure)
{
    struct world world;
    found(&world, 2);
    fail_hosts(&world, 11, 2);
    dismiss_name(&world, "H11");
    assert_true(!is_lost(&world, "web") && is_dismissed(&world, "web.example"));
    assert_true(is_lost(&world, "api") && !is_dismissed(&world, "api.example"));
    dismiss_name(&world, "api");
    assert_true(!is_lost(&world, "api") && is_dismissed(&world, "api.example"));
    join(&world, 11, "h11");
    serve(&world, 11, "web");
    fail_hosts(&world, 11, 1);
    assert_true(is_lost(&world, "web") && !is_dismissed(&world, "web.example"));
    close_state(&world);
}

TEST(test_a_service_that_an_old_backup_loses_is_reported_for_a_day)
{
    struct world world;
    found(&world, 1);
    struct hm_message recover =
        HM_MSG(request_recover, .history = id_of(98), .survivor = member_of(2, "h11"));
    assert_int_equal(apply(&world, &recover).status, HM_OK);
    world.now_ms += 7 * DAY_MS;
    release(&world);
    assert_true(is_lost(&world, "api"));
    world.now_ms += DAY_MS;
    release(&world);
    assert_false(is_lost(&world, "api"));
    close_state(&world);
}

static bool has_expired(const struct world *world, const char *scope, const char *key)
{
    return hm_records_of(&hm_state_view(world->state)->records, scope, hm_bytes_of_text(key));
}

TEST(test_an_expired_outage_lasts_until_a_return_or_a_dismissal)
{
    struct world world;
    found(&world, 2);
    serve_at(&world, 11, "web", 2, VHOSTS_MAX);
    serve_at(&world, 12, "api", 2, VHOSTS_MAX);
    for (uint8_t host = 11; host <= 12; host++) {
        fail_hosts(&world, host, 1);
        world.now_ms += DAY_MS;
        release(&world);
    }
    struct hm_range sites =
        hm_records_range(&hm_state_view(world.state)->records, HM_SCOPE_EXPIRED_SITES);
    assert_int_equal(sites.end - sites.first, HM_EXPIRED_OUTAGES_MAX);
    assert_true(has_expired(&world, HM_SCOPE_EXPIRED_SITES, "web.example"));
    const struct hm_member failed = member_of(11, "h11"); /* a failed machine keeps its key */
    assert_true(lend_authorization(world.state, &failed));
    dismiss_name(&world, "h11");
    assert_false(has_expired(&world, HM_SCOPE_EXPIRED_SERVICES, "web"));
    assert_false(has_expired(&world, HM_SCOPE_EXPIRED_SITES, "web.example"));
    assert_true(has_expired(&world, HM_SCOPE_EXPIRED_SERVICES, "api"));
    assert_true(has_expired(&world, HM_SCOPE_EXPIRED_SITES, "api.example"));
    join(&world, 13, "h13");
    serve(&world, 13, "api");
    assert_false(has_expired(&world, HM_SCOPE_EXPIRED_SERVICES, "api"));
    assert_false(has_expired(&world, HM_SCOPE_EXPIRED_SITES, "api.example"));
    close_state(&world);
}
