/* Tests the removal brake when more hosts fail than the brake can count. */
#include "core/state/membership/removal_brake.h"
#include "tests/authorized_joins.h"
#include "tests/unit/test.h"

#include <stdio.h>

constexpr uint32_t REQUEST_HOSTS_MAX = 4096;
constexpr uint32_t FAILED_HOSTS = 4200;
/* The healthy hosts have more instances of `web` than all failed hosts. */
constexpr uint32_t HEALTHY_HOSTS = 43;
constexpr uint32_t HEALTHY_INSTANCES = 100;
constexpr uint32_t API_EVERY = 1000; /* these failed hosts have the only instances of `api` */

struct world {
    struct hm_state *state;
    struct hm_replica replica;
};

static struct hm_member make_member(uint32_t number)
{
    const uint8_t high = (uint8_t)(number >> 8);
    const uint8_t low = (uint8_t)number;
    char name[16];
    (void)snprintf(name, sizeof name, "h%u", number);
    return (struct hm_member){.id = {{1, 0, 0, 0, 1, high, low}},
                              .name = hm_name_of(name),
                              .addr = {.family = 4, .ip = {10, 0, high, low}, .port = 9610},
                              .boot = 1,
                              .feature = HM_FEATURE_LEVEL};
}

static void apply_request(struct world *world, const struct hm_message *request)
{
    HM_LOCAL(hm_buf, body);
    struct hm_outcome outcome;
    hm_message_encode(&body, request);
    apply_with_authorized_joins(&world->replica,
                                &(struct hm_log_request){.session = make_member(UINT16_MAX).id,
                                                         .time_ms = 1000000,
                                                         .request = hm_buf_view(&body)},
                                &outcome);
    assert_int_equal(outcome.status, HM_OK);
}

static void add_host(struct world *world, uint32_t number, const char *service, uint32_t instances)
{
    HM_LOCAL(hm_buf, config);
    const struct hm_member member = make_member(number);
    struct hm_service services[HEALTHY_INSTANCES];
    for (uint32_t i = 0; i < instances; i++) {
        services[i] = (struct hm_service){
            .name = hm_name_of(service), .port = (uint16_t)(80 + i), .weight = 1};
    }
    hm_message_encode(&config,
                      &HM_MSG(host_config, .services = services, .services_count = instances));
    const struct hm_host_state state = {
        .host = member.id, .version = {1, 1}, .config = hm_buf_view(&config)};
    apply_request(world, &HM_MSG(request_join, .member = member));
    apply_request(world, &HM_MSG(request_host, .state = state));
}

/* Like the leader, lists all hosts in the first request, and then each further batch. */
static void fail_hosts(struct world *world, struct hm_node_ref *gone, uint32_t count)
{
    for (uint32_t done = 0; done < count;) {
        uint32_t batch = hm_view_count_removals(&world->state->view, gone + done, count - done);
        apply_request(world, &HM_MSG(request_fail, .nodes = gone + done,
                                     .nodes_count = done ? batch : count, .brake_ms = 30000));
        done += batch;
    }
}

TEST(test_a_failure_beyond_the_limit_removes_all_hosts_and_keeps_a_lost_service)
{
    struct world world = {.state = hm_state_new()};
    const struct hm_view *view = hm_state_view(world.state);
    HM_AUTO_FREE struct hm_node_ref *gone = hm_alloc(FAILED_HOSTS, sizeof *gone);
    hm_replica_init(&world.replica, &hm_state_machine, world.state);
    apply_request(&world, &HM_MSG(request_bootstrap, .cluster = 7, .history = {{9}},
                                  .first_member = make_member(UINT16_MAX)));
    for (uint32_t i = 0; i < FAILED_HOSTS; i++) {
        add_host(&world, i, i % API_EVERY ? "web" : "api", 1);
        gone[i].id = make_member(i).id;
    }
    for (uint32_t i = 0; i < HEALTHY_HOSTS; i++) {
        add_host(&world, FAILED_HOSTS + i, "web", HEALTHY_INSTANCES);
    }

    hm_removal_brake_order(world.state, gone, FAILED_HOSTS);
    fail_hosts(&world, gone, FAILED_HOSTS - REQUEST_HOSTS_MAX);
    fail_hosts(&world, gone + FAILED_HOSTS - REQUEST_HOSTS_MAX, REQUEST_HOSTS_MAX);

    assert_int_equal(view->members.count, 1 + HEALTHY_HOSTS);
    for (uint32_t i = 0; i < FAILED_HOSTS; i++) {
        const struct hm_id id = make_member(i).id;
        struct hm_braked braked;
        assert_int_equal(hm_view_braked(view, &id, &braked), i % API_EVERY == 0);
    }
    hm_replica_fini(&world.replica);
    hm_state_free(world.state);
}
