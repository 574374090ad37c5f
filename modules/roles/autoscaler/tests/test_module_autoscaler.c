/* Tests the autoscaler role in virtual time. Each test sets the load of the simulated hosts. */
#include "core/base/memory.h"
#include "core/private_api/availability_calls.h"
#include "modules/modules.h"
#include "modules/roles/autoscaler/messages.def"
#include "tests/unit/module_fixture.h"
#include "tests/unit/test.h"

#include <hivemind/host_requests.h>
#include <stdio.h>
#include <string.h>

#define HOSTS_MAX    8
#define REQUESTS_MAX 16
#define OTHER        99 /* the id of another autoscaler */

/* The cluster, as the module sees it. Host i is named "wI". */
static struct {
    const char *names; /* prefix of the host names, instead of "w" */
    struct {
        bool exists, is_drained, is_withdrawn, is_braked, is_control, is_store, has_database;
        bool is_needed; /* a site depends on the host */
        unsigned load;
    } hosts[HOSTS_MAX];
    uint64_t index; /* log index of the pool's record */
    uint64_t state_as_of;
    bool has_quorum;
    char ran[64]; /* the commands that ran, such as "start 1," */
    uint64_t failures;
    struct {
        uint64_t number;
        size_t host;
    } requests[REQUESTS_MAX];
    size_t request_count;
    size_t reads[HOSTS_MAX]; /* how often the module has read each committed host */
} world;

bool hm_module_has_state(const struct hm_module_ctx *ctx)
{
    (void)ctx;
    return true;
}

uint64_t hm_module_state_as_of(const struct hm_module_ctx *ctx)
{
    (void)ctx;
    return world.state_as_of;
}

const struct hm_records *hm_module_records(const struct hm_module_ctx *ctx)
{
    return &ctx->view.records;
}

static void put_record(struct hm_module_ctx *ctx, struct hm_bytes value)
{
    struct hm_name scope = hm_name_of("autoscaler.orders");
    hm_records_put(&ctx->view.records, &scope, hm_bytes_of_text("web"), value, ++world.index);
}

/* Stores an open order for `hosts`, a list of names that ends with NULL. */
static void put_order(struct hm_module_ctx *ctx, struct hm_pool_order order,
                      const char *const *hosts)
{
    HM_LOCAL(hm_buf, value);
    struct hm_name names[2];
    for (order.hosts = names; hosts[order.hosts_count]; order.hosts_count++) {
        names[order.hosts_count] = hm_name_of(hosts[order.hosts_count]);
    }
    order.open = true;
    hm_pool_order_encode(&order, &value);
    put_record(ctx, hm_buf_view(&value));
}

uint64_t hm_module_write(struct hm_module_ctx *ctx, const struct hm_module_write *write,
                         hm_ms deadline)
{
    assert_true(deadline > ctx->now);
    if (world.has_quorum && write->conditions->index == world.index) {
        put_record(ctx, write->changes->value);
    }
    return 1;
}

static struct hm_id id_of_host(uint8_t i)
{
    return (struct hm_id){{i, 1}};
}

static bool visit_host(uint8_t i, hm_module_host_visitor *see, void *context)
{
    struct hm_name service = hm_name_of("web");
    char text[8];
    snprintf(text, sizeof text, "%s%u", world.names ? world.names : "w", i);
    struct hm_name name = hm_name_of(text);
    struct hm_module_instance instance = {.service = &service,
                                          .served = !world.hosts[i].is_drained};
    struct hm_module_committed_host host = {.id = id_of_host(i),
                                            .name = &name,
                                            .instances = &instance,
                                            .instance_count = !world.hosts[i].is_withdrawn,
                                            .braked = world.hosts[i].is_braked};
    if (world.hosts[i].exists) {
        world.reads[i]++;
        see(context, &host);
    }
    return world.hosts[i].exists;
}

void hm_module_committed_hosts(const struct hm_module_ctx *, hm_module_host_visitor *see,
                               void *context)
{
    for (uint8_t i = 0; i < HOSTS_MAX; i++) {
        (void)visit_host(i, see, context);
    }
}

bool hm_module_committed_host(const struct hm_module_ctx *, struct hm_bytes key,
                              hm_module_host_visitor *see, void *context)
{
    struct hm_id id;
    assert_true(hm_id_parse((const char *)key.data, key.size, &id));
    return visit_host(id.bytes[0], see, context);
}

void hm_module_instances(const struct hm_module_ctx *ctx, const struct hm_name *service,
                         void (*each)(void *context, const struct hm_module_instance *instance),
                         void *context)
{
    (void)ctx;
    for (uint8_t i = 0; i < HOSTS_MAX; i++) {
        char text[4] = {'w', (char)('0' + i), 0};
        struct hm_name host = hm_name_of(text);
        bool has_it = hm_name_is(service, "web") || world.hosts[i].has_database;
        if (world.hosts[i].exists && has_it) {
            each(context, &(struct hm_module_instance){.service = service,
                                                       .host = &host,
                                                       .served = !world.hosts[i].is_drained});
        }
    }
}

bool hm_module_is_host_needed(const struct hm_module_ctx *, const struct hm_id *host)
{
    return world.hosts[host->bytes[0]].is_needed;
}

void hm_module_host_instances(const struct hm_module_ctx *ctx, const struct hm_name *host,
                              void (*each)(void *context,
                                           const struct hm_module_instance *instance),
                              void *context)
{
    struct hm_name services[] = {hm_name_of("web"), hm_name_of("database")};
    (void)ctx;
    for (int i = 0; i <= world.hosts[host->text[1] - '0'].has_database; i++) {
        each(context,
             &(struct hm_module_instance){.service = &services[i], .host = host, .served = true});
    }
}

enum hm_status hm_module_request(struct hm_module_ctx *ctx,
                                 const struct hm_outgoing_request *request, uint64_t *number)
{
    size_t host = request->node.bytes[0];
    (void)ctx;
    assert_string_equal(request->role, "host");
    if (request->number == HM_HOST_DRAIN) {
        world.hosts[host].is_drained = true;
    } else {
        assert_true(world.request_count < REQUESTS_MAX);
        world.requests[world.request_count++].host = host;
    }
    *number = world.request_count;
    return HM_OK;
}

struct hm_module_runner *hm_module_runner_new(struct hm_module_ctx *ctx, size_t at_once,
                                              size_t waiting_max)
{
    (void)at_once, (void)waiting_max;
    return (struct hm_module_runner *)ctx;
}

enum hm_status hm_module_runner_run(struct hm_module_runner *runner,
                                    const struct hm_module_command *command)
{
    size_t size = strlen(world.ran);
    (void)runner;
    assert_int_equal(command->variable_count, 4);
    assert_string_equal(command->variables[0].name, "HIVEMIND_ORDER");
    assert_string_equal(command->variables[2].value.data, "web");
    snprintf(world.ran + size, sizeof world.ran - size, "%s %s%s%.*s,", command->path + 1,
             (const char *)command->variables[0].value.data,
             command->variables[3].value.size ? " " : "", (int)command->variables[3].value.size,
             (const char *)command->variables[3].value.data);
    return HM_OK;
}

uint64_t hm_module_runner_failures(const struct hm_module_runner *runner)
{
    (void)runner;
    return world.failures;
}

void hm_module_runner_free(struct hm_module_runner *runner)
{
    (void)runner;
}

static void add_member(struct hm_module_ctx *ctx, uint8_t number)
{
    struct hm_label role[] = {{hm_name_of("autoscaler")}};
    struct hm_member member = {.id = {{number}},
                               .name = hm_name_of(number == OTHER ? "s2" : "s1"),
                               .roles = role,
                               .roles_count = 1};
    hm_members_put(&ctx->view.members, &member);
}

/* Creates a pool that initially has `hosts` hosts. */
static void set_up(struct hm_module_ctx *ctx, size_t hosts)
{
    struct hm_buf error = {0};
    memset(&world, 0, sizeof world);
    world.has_quorum = true;
    for (size_t i = 0; i < hosts; i++) {
        world.hosts[i].exists = true;
        world.hosts[i].load = 50;
    }
    fixture_init(ctx, &hm_autoscaler_module, false);
    ctx->id = (struct hm_id){{OTHER - 1}};
    add_member(ctx, OTHER - 1);
    add_member(ctx, OTHER);
    assert_int_equal(fixture_start(ctx,
                                   "key_file: /k\nroles: [autoscaler]\nautoscaler: {pools: "
                                   "[{service: web, min: 2, max: 3, "
                                   "load: 70, start: /start, stop: /stop}]}\n",
                                   &error),
                     HM_OK);
}

static void add_hosts(struct hm_module_ctx *ctx)
{
    for (uint8_t i = 0; i < HOSTS_MAX; i++) {
        char text[4] = {'w', (char)('0' + i), 0};
        struct hm_label role[] = {{hm_name_of(world.hosts[i].is_control ? "control"
                                              : world.hosts[i].is_store ? "store"
                                                                        : "host")}};
        struct hm_member member = {
            .id = id_of_host(i), .name = hm_name_of(text), .roles = role, .roles_count = 1};
        hm_members_put(&ctx->view.members, &member);
    }
}

/* Notifies the module of all hosts, because the test may have changed any of them. Retains the
 * module's timer, so that the tests do not depend on when they call this function. */
static void report_hosts(struct hm_module_ctx *ctx)
{
    hm_ms wake_at = ctx->wake_at;
    for (uint8_t i = 0; i < HOSTS_MAX; i++) {
        struct hm_id id = id_of_host(i);
        ctx->module->change(ctx,
                            &(struct hm_change_note){.kind = HM_CHANGE_RECORD,
                                                     .scope = hm_name_of(HM_SCOPE_HOSTS),
                                                     .key = hm_bytes_of_text(HM_ID_TEXT(&id))});
    }
    ctx->wake_at = wake_at;
}

/* Advances time, replies to load queries, and checks the commands that ran meanwhile. */
static void run_for(struct hm_module_ctx *ctx, unsigned seconds, const char *expected)
{
    world.ran[0] = 0;
    add_hosts(ctx);
    report_hosts(ctx);
    for (hm_ms end = ctx->now + 1000 * seconds; ctx->now < end;) {
        fixture_advance(ctx, ctx->now + 100);
        for (size_t i = 0; i < world.request_count; i++) {
            HM_LOCAL(hm_buf, body);
            size_t host = world.requests[i].host;
            hm_host_load_encode(&(struct hm_host_load){world.hosts[host].load}, &body);
            ctx->module->role_reply(ctx, i + 1, &(struct hm_reply){.body = hm_buf_view(&body)});
        }
        world.request_count = 0;
    }
    assert_string_equal(world.ran, expected);
}

TEST(test_a_host_outside_the_pools_is_read_only_after_a_change)
{
    struct hm_module_ctx ctx;
    set_up(&ctx, 3);
    world.hosts[2].is_withdrawn = true;
    run_for(&ctx, 20, "");
    assert_true(world.reads[0] > 10);
    assert_int_equal(world.reads[2], 1);
    run_for(&ctx, 20, "");
    assert_int_equal(world.reads[2], 2);
    ctx.module->change(&ctx, &(struct hm_change_note){.kind = HM_CHANGE_ALL});
    fixture_advance(&ctx, ctx.now + 1000);
    assert_int_equal(world.reads[2], 3);
    fixture_fini(&ctx);
}

TEST(test_a_pool_is_kept_at_its_minimum_size)
{
    struct hm_module_ctx ctx;
    set_up(&ctx, 2);
    world.state_as_of = 1; /* stale state from before the autoscaler started */
    world.hosts[0].exists = false;
    run_for(&ctx, 10, "");
    world.state_as_of = 0;
    world.hosts[0].exists = true;
    run_for(&ctx, 10, "");
    world.hosts[1].is_withdrawn = true; /* as containers do in a deploy */
    run_for(&ctx, 20, "");
    world.hosts[1].is_withdrawn = false;
    run_for(&ctx, 2, "");
    world.hosts[0].exists = false;
    run_for(&ctx, 2, "start 1,");
    world.hosts[1].exists = false; /* orders run one at a time */
    run_for(&ctx, 10, "");
    world.hosts[2].exists = true;
    run_for(&ctx, 3, "start 2,");
    world.hosts[2].exists = false; /* one host appears as another disappears */
    world.hosts[1].exists = world.hosts[3].exists = true;
    run_for(&ctx, 100, "");
    world.hosts[1].is_braked = world.hosts[3].is_drained = true;
    run_for(&ctx, 10, "");
    world.hosts[1].is_braked = world.has_quorum = false;
    run_for(&ctx, 10, "");
    world.has_quorum = true;
    run_for(&ctx, 150, ""); /* a running host may serve again soon, as after a deploy */
    run_for(&ctx, 30, "start 3,");
    fixture_fini(&ctx);
}

/* As after a restore, the existing machines have numbers that belong to later orders. */
TEST(test_numbers_of_running_hosts_are_not_reused)
{
    struct hm_module_ctx ctx;
    set_up(&ctx, 4);
    world.names = "web-";
    run_for(&ctx, 10, "");
    world.hosts[0].exists = world.hosts[1].exists = world.hosts[2].exists = false;
    run_for(&ctx, 2, "start 4,");
    fixture_fini(&ctx);
}

/* "web--1" would be the highest number, and the next one 0. */
TEST(test_no_name_has_a_negative_number)
{
    struct hm_module_ctx ctx;
    set_up(&ctx, 2);
    world.names = "web--";
    run_for(&ctx, 10, "");
    world.hosts[0].exists = false;
    run_for(&ctx, 2, "start 1,");
    fixture_fini(&ctx);
}

/* When many hosts time out together, as in a network failure, no machine is started. */
TEST(test_no_machine_is_started_while_the_removal_brake_holds)
{
    struct hm_module_ctx ctx;
    set_up(&ctx, 2);
    run_for(&ctx, 10, "");
    world.hosts[0].exists = false;
    world.hosts[1].is_braked = true;
    run_for(&ctx, 10, "");
    world.hosts[1].is_braked = false;
    run_for(&ctx, 2, "start 1,");
    fixture_fini(&ctx);
}

TEST(test_failed_orders_are_retried_with_backoff)
{
    struct hm_module_ctx ctx;
    set_up(&ctx, 1);
    ctx.module->status(&ctx);
    assert_non_null(
        strstr(fixture_text(&ctx.details), "failing pool web=this node cannot run /start"));
    run_for(&ctx, 10, "start 1,");
    run_for(&ctx, 290, "");
    run_for(&ctx, 20, "");
    ctx.module->status(&ctx);
    assert_non_null(strstr(fixture_text(&ctx.details),
                           "failing pool web=the last start or stop command failed"));
    run_for(&ctx, 60, "start 1,"); /* retried a minute later, for the same machine */
    run_for(&ctx, 300 + 100, "");  /* next retry: two minutes after the second failure */
    run_for(&ctx, 30, "start 1,");
    world.hosts[1].exists = true;
    run_for(&ctx, 2, "");
    world.hosts[1].exists = false;
    run_for(&ctx, 2, "start 2,");
    world.failures++; /* the start command fails */
    run_for(&ctx, 58, "");
    run_for(&ctx, 10, "start 2,");
    run_for(&ctx, 150, "");
    world.hosts[2].exists = true; /* the host joins late */
    run_for(&ctx, 2, "");
    world.hosts[2].exists = false;
    run_for(&ctx, 2, "start 3,");
    fixture_fini(&ctx);
}

/* A start that seemed quick says nothing about the next start, whether or not a host is left. */
TEST(test_every_machine_gets_five_minutes_to_join)
{
    for (int hosts_left = 0; hosts_left <= 1; hosts_left++) {
        struct hm_module_ctx ctx;
        set_up(&ctx, 2);
        run_for(&ctx, 10, "");
        world.hosts[0].exists = false;
        run_for(&ctx, 6, "start 1,");
        world.hosts[2].exists = true; /* after 5 s */
        run_for(&ctx, 2, "");
        world.hosts[2].exists = false;
        world.hosts[1].exists = hosts_left == 1;
        run_for(&ctx, 2, "start 2,");
        run_for(&ctx, 350, "");
        run_for(&ctx, 20, "start 2,"); /* a five-minute timeout, then a one-minute backoff */
        fixture_fini(&ctx);
    }
}

TEST(test_a_pool_scales_with_the_load)
{
    struct hm_module_ctx ctx;
    set_up(&ctx, 2);
    world.hosts[0].load = 100; /* average load: 75 % */
    run_for(&ctx, 60, "");
    run_for(&ctx, 20, "start 1,");
    world.hosts[2].exists = true;
    world.hosts[2].load = 90;
    run_for(&ctx, 200, ""); /* the pool has `max` hosts */
    world.hosts[0].load = world.hosts[2].load = 45;
    world.hosts[1].load = 10; /* 33 % */
    world.hosts[1].is_control = true;
    run_for(&ctx, 60, "");
    world.hosts[2].load = 44;
    world.hosts[0].load = 43;
    world.hosts[0].is_store = true; /* it may hold dataset rows */
    run_for(&ctx, 20, "stop 2 w2,");
    assert_true(world.hosts[2].is_drained && !world.hosts[0].is_drained);
    world.hosts[2].exists = false;
    run_for(&ctx, 200, ""); /* `min` hosts are left */
    world.hosts[2].exists = true;
    world.hosts[2].is_drained = false;
    world.hosts[0].load = world.hosts[1].load = 10;
    world.hosts[2].load = 5;
    run_for(&ctx, 70, "stop 3 w2,");
    world.hosts[1].exists = false; /* before the stopped host has left */
    run_for(&ctx, 2, "start 4,");
    fixture_fini(&ctx);
}

/* The least loaded host is kept, because no other host runs the database. A failed stop does not
 * delay a start. */
TEST(test_a_failed_stop_does_not_delay_a_start)
{
    struct hm_module_ctx ctx;
    set_up(&ctx, 3);
    world.hosts[0].load = world.hosts[1].load = 10;
    world.hosts[2].load = 5;
    world.hosts[2].has_database = true;
    run_for(&ctx, 90, "stop 1 w0,");
    world.failures++;
    run_for(&ctx, 130, "stop 2 w0,");
    world.failures++;
    run_for(&ctx, 2, "");
    world.hosts[1].exists = false;
    run_for(&ctx, 2, "start 3,");
    fixture_fini(&ctx);
}

TEST(test_a_host_that_a_site_needs_is_not_stopped)
{
    struct hm_module_ctx ctx;
    set_up(&ctx, 3);
    world.hosts[0].load = world.hosts[1].load = 10;
    world.hosts[2].load = 5;
    world.hosts[2].is_needed = true;
    run_for(&ctx, 90, "stop 1 w0,");
    fixture_fini(&ctx);
}

/* Another autoscaler can write arbitrary orders under this autoscaler's id. */
TEST(test_only_a_host_is_stopped)
{
    struct hm_module_ctx ctx;
    set_up(&ctx, 3);
    world.hosts[0].is_drained = true;
    put_order(&ctx, (struct hm_pool_order){.number = 1, .stop = true, .owner = {{0x62}}},
              (const char *[]){"--help", "w0", NULL});
    run_for(&ctx, 10, "");
    put_order(&ctx, (struct hm_pool_order){.number = 2, .stop = true, .owner = {{0x62}}},
              (const char *[]){"w0", NULL});
    run_for(&ctx, 10, "stop 2 w0,");
    fixture_fini(&ctx);
}

/* Malformed order records are harmless. */
TEST(test_malformed_orders_are_harmless)
{
    static const char *const rows[] = {
        " ",        "7 1 1 0",          "7 1 1 0 63000000000000000000000000000000",
        "\xb7\x02", "\xb7\x02\x01\x07", "-1 -1 -1 -1 x y"};
    for (size_t i = 0; i < HM_COUNT(rows); i++) {
        struct hm_module_ctx ctx;
        set_up(&ctx, 2);
        put_record(&ctx, hm_bytes_of_text(rows[i]));
        run_for(&ctx, 20, "");
        fixture_fini(&ctx);
    }
}

TEST(test_the_order_of_a_removed_autoscaler_is_taken_over)
{
    struct hm_module_ctx ctx;
    set_up(&ctx, 1);
    put_order(&ctx, (struct hm_pool_order){.number = 7, .owner = {{0x63}}},
              (const char *[]){"w0", NULL});
    run_for(&ctx, 20, "");
    hm_members_remove(&ctx.view.members, &(struct hm_id){{OTHER}});
    run_for(&ctx, 2, "start 7,");
    fixture_fini(&ctx);
}

TEST(test_invalid_pool_limits_are_rejected)
{
    for (int i = 0; i < 2; i++) {
        struct hm_module_ctx ctx;
        HM_LOCAL(hm_buf, yaml);
        HM_LOCAL(hm_buf, error);
        fixture_init(&ctx, &hm_autoscaler_module, false);
        hm_buf_printf(
            &yaml,
            "key_file: /k\nroles: [autoscaler]\nautoscaler: {pools: [{service: web, %s, start: "
            "/start, stop: /stop}]}\n",
            i ? "max: 3" : "min: 5, max: 3");
        assert_int_equal(fixture_start(&ctx, hm_buf_text(&yaml), &error), HM_BAD_CONFIG);
        assert_non_null(
            strstr(hm_buf_text(&error), i ? "never start a host" : "less than `min` (5)"));
        fixture_fini(&ctx);
    }
}
