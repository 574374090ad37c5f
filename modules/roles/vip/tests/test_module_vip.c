/* Tests the vip role in virtual time, on machines that share one network and the cluster's
 * records. Writes commit after a delay, so several writes can be in flight. */
#include "modules/modules.h"
#include "modules/roles/vip/vip.h"
#include "tests/unit/module_fixture.h"
#include "tests/unit/test.h"

#include <hivemind/sites.h>

#include <stdio.h>
#include <string.h>

#define MACHINES  5u
#define WRITES    64u
#define VIP       "10.0.0.100"
#define COMMIT_MS 20u

/* Machine i is named "wI". */
struct machine {
    struct hm_module_ctx ctx;
    struct hm_name name;
    bool is_stopped; /* the process is paused, but the kernel still runs */
    bool serves;     /* its instance of the service is healthy */
    bool refuses;    /* the port of that instance refuses connections */
    bool is_suspect; /* it is suspected of having failed */
    bool is_away;    /* it is not in the network of the VIP */
    bool is_late;    /* it receives no record updates */
    hm_ms vip_until; /* the VIP is configured until this time */
    uint8_t mac;
    hm_ms command_takes;
    hm_ms command_ends; /* when the last run of the command ends */
    struct hm_vip_received received[WRITES];
    size_t received_count;
    uint16_t port;        /* port of its instance */
    bool has_second_port; /* it has a second instance, which never refuses */
};

static struct {
    struct machine machines[MACHINES];
    struct machine *current; /* the machine whose hook is running */
    hm_ms now;
    struct {
        struct machine *from;
        uint64_t number; /* 0: this slot is free */
        uint64_t index;  /* the record index that the write requires */
        bool has_condition, has_change, is_present;
        uint8_t value[2 * HM_NAME_MAX];
        size_t size;
        hm_ms at;
    } writes[WRITES];
    uint64_t written;
    bool has_no_quorum;  /* a starting node has only stale records */
    uint64_t index;      /* log index of the VIP's record */
    struct hm_buf value; /* value of the VIP's record */
    unsigned commits;
    uint8_t neighbor; /* the MAC address that neighbors have cached for the VIP */
} world;

static struct machine *machine_of(const struct hm_module_ctx *ctx)
{
    return HM_FIND(world.machines, MACHINES, machine, &machine->ctx == ctx);
}

static bool has_vip(const struct machine *machine)
{
    return machine->vip_until > world.now;
}

/* ---- module.h ---- */

bool hm_module_has_state(const struct hm_module_ctx *ctx)
{
    (void)ctx;
    return !world.has_no_quorum;
}

uint64_t hm_module_state_as_of(const struct hm_module_ctx *ctx)
{
    (void)ctx;
    return 0;
}

uint64_t hm_module_index(const struct hm_module_ctx *ctx)
{
    return machine_of(ctx)->is_late ? 0 : world.index;
}

const struct hm_records *hm_module_records(const struct hm_module_ctx *ctx)
{
    return &ctx->view.records;
}

const struct hm_name *hm_module_name(const struct hm_module_ctx *ctx)
{
    return &machine_of(ctx)->name;
}

hm_ms hm_module_restart_grace(const struct hm_module_ctx *ctx)
{
    (void)ctx;
    return 0;
}

uint64_t hm_module_write(struct hm_module_ctx *ctx, const struct hm_module_write *write,
                         hm_ms deadline)
{
    size_t i = world.written++ % WRITES;
    assert_true(deadline > ctx->now && !world.writes[i].number);
    world.writes[i].from = machine_of(ctx);
    world.writes[i].number = world.written;
    world.writes[i].has_condition = write->conditions_count > 0;
    world.writes[i].index = write->conditions_count ? write->conditions->index : 0;
    world.writes[i].has_change = write->changes_count > 0;
    if (write->changes_count) {
        world.writes[i].is_present = write->changes->present;
        world.writes[i].size = write->changes->value.size;
        memcpy(world.writes[i].value, write->changes->value.data, write->changes->value.size);
    }
    world.writes[i].at = ctx->now + COMMIT_MS;
    return world.written;
}

void hm_module_instances(const struct hm_module_ctx *ctx, const struct hm_name *service,
                         void (*each)(void *context, const struct hm_module_instance *instance),
                         void *context)
{
    (void)ctx;
    for (size_t i = 0; i < MACHINES; i++) {
        struct hm_addr addr = {4, {10, 0, 1, (uint8_t)i}, world.machines[i].port};
        struct hm_service entry = {.name = *service};
        const struct hm_module_instance instance = {.service = &entry.name,
                                                    .host = &world.machines[i].name,
                                                    .addr = &addr,
                                                    .served = true,
                                                    .healthy = world.machines[i].serves,
                                                    .suspect = world.machines[i].is_suspect};
        entry.health = world.machines[i].refuses ? HM_HEALTH_FAILING : HM_HEALTH_UNKNOWN;
        each(context, &instance);
        if (world.machines[i].has_second_port) {
            entry.health = HM_HEALTH_UNKNOWN;
            each(context, &instance);
        }
    }
}

enum hm_status hm_module_request(struct hm_module_ctx *ctx,
                                 const struct hm_outgoing_request *request, uint64_t *number)
{
    (void)ctx, (void)request, (void)number;
    return HM_BUSY;
}

void hm_module_metric(struct hm_module_ctx *ctx, const struct hm_metric *metric,
                      const struct hm_metric_label *labels, size_t label_count, uint64_t value)
{
    (void)ctx, (void)metric, (void)labels, (void)label_count, (void)value;
}

/* The machine also serves as its own command runner. */
struct hm_module_runner *hm_module_runner_new(struct hm_module_ctx *ctx, size_t at_once,
                                              size_t waiting_max)
{
    (void)at_once, (void)waiting_max;
    return (struct hm_module_runner *)machine_of(ctx);
}

enum hm_status hm_module_runner_run(struct hm_module_runner *runner,
                                    const struct hm_module_command *command)
{
    struct machine *machine = (struct machine *)runner;
    (void)command;
    machine->command_ends = world.now + machine->command_takes;
    return HM_OK;
}

bool hm_module_runner_is_busy(const struct hm_module_runner *runner)
{
    return ((const struct machine *)runner)->command_ends > world.now;
}

uint64_t hm_module_runner_failures(const struct hm_module_runner *runner)
{
    (void)runner;
    return 0;
}

void hm_module_runner_free(struct hm_module_runner *runner)
{
    (void)runner;
}

/* ---- the network ---- */

bool hm_vip_read_link(struct hm_vip_link *link)
{
    link->mac[0] = world.current->mac;
    return !world.current->is_away;
}

bool hm_vip_find_link(const struct hm_addr *vip, bool anywhere, struct hm_vip_link *out)
{
    (void)vip, (void)anywhere;
    *out = (struct hm_vip_link){.index = !world.current->is_away,
                                .assigned_index = has_vip(world.current)};
    return hm_vip_read_link(out);
}

int hm_vip_set(unsigned interface, const struct hm_addr *vip, uint32_t seconds)
{
    (void)interface, (void)vip;
    world.current->vip_until = seconds ? world.now + 1000 * seconds : 0;
    return 0;
}

void hm_vip_remove_address(struct hm_vip_closer *, const struct hm_addr *vip)
{
    (void)hm_vip_set(1, vip, 0);
}

bool hm_vip_is_own_mac(const uint8_t mac[6])
{
    return mac[0] == world.current->mac;
}

bool hm_vip_open_neighbor_sockets(int fds[2], bool receives)
{
    (void)fds, (void)receives;
    return true;
}

static void say(struct machine *to, const struct hm_addr *vip, uint8_t mac)
{
    if (to->received_count < WRITES && !to->is_away) {
        to->received[to->received_count++] =
            (struct hm_vip_received){.vip = *vip, .mac = {mac}, .interface = 1};
    }
}

void hm_vip_broadcast(const int fds[2], const struct hm_vip_link *link, const struct hm_addr *vip,
                      enum hm_vip_notice word)
{
    (void)fds;
    for (struct machine *other = world.machines; other < world.machines + MACHINES; other++) {
        if (word == HM_VIP_CLAIM && other != world.current) {
            say(other, vip, link->mac[0]);
        } else if (word == HM_VIP_PROBE && other != world.current && has_vip(other)) {
            say(world.current, vip, other->mac);
        }
    }
    world.neighbor = word == HM_VIP_CLAIM ? link->mac[0] : world.neighbor;
}

bool hm_vip_receive(const int fds[2], struct hm_vip_received *out)
{
    struct machine *own = world.current;
    (void)fds;
    if (own->received_count == 0) {
        return false;
    }
    *out = own->received[0];
    memmove(own->received, own->received + 1, --own->received_count * sizeof *own->received);
    return true;
}

/* ---- the cluster ---- */

static void put_record(struct machine *machine, const char *scope, const char *key,
                       struct hm_bytes value)
{
    struct hm_name name = hm_name_of(scope);
    struct hm_change_note note = {HM_CHANGE_RECORD, {0}, name, hm_bytes_of_text(key)};
    if (value.size) {
        hm_records_put(&machine->ctx.view.records, &name, note.key, value, world.index);
    } else {
        hm_records_delete(&machine->ctx.view.records, &name, note.key, world.index);
    }
    world.current = machine;
    machine->ctx.module->change(&machine->ctx, &note);
}

/* Commits the value of the VIP's record. An empty value deletes the record. */
static void commit(struct hm_bytes value)
{
    world.index++;
    world.commits++;
    hm_buf_clear(&world.value);
    hm_buf_append(&world.value, value.data, value.size);
    for (size_t i = 0; i < MACHINES; i++) {
        if (!world.machines[i].is_late) {
            put_record(&world.machines[i], HM_VIP_SCOPE, VIP, value);
        }
    }
}

/* Commits a record that makes `holder` the holder of the VIP. */
static void give_to(const char *holder)
{
    HM_LOCAL(hm_buf, value);

    hm_floating_address_encode(
        &(struct hm_floating_address){.service = hm_name_of("web"), .holder = hm_name_of(holder)},
        &value);
    commit(hm_buf_view(&value));
}

static void decide_writes(void)
{
    for (size_t i = 0; i < WRITES; i++) {
        uint64_t number = world.writes[i].number;
        struct machine *from = world.writes[i].from;
        if (number && world.now >= world.writes[i].at) {
            struct hm_reply reply = {.status = HM_OK};
            world.writes[i].number = 0;
            if (world.writes[i].has_condition && world.writes[i].index != world.index) {
                reply.status = HM_CONFLICT;
            } else if (world.writes[i].has_change) {
                commit((struct hm_bytes){world.writes[i].value,
                                         world.writes[i].is_present ? world.writes[i].size : 0});
                reply.index = world.index;
            }
            world.current = from;
            from->ctx.module->written(&from->ctx, number, &reply);
        }
    }
}

static void run_for(hm_ms time)
{
    for (hm_ms end = world.now + time; world.now < end;) {
        world.now += 10;
        decide_writes();
        for (size_t i = 0; i < MACHINES; i++) {
            world.current = &world.machines[i];
            if (!world.current->is_stopped) {
                world.current->ctx.now = world.now;
                hm_vip_on_claims(&world.current->ctx, 0);
                fixture_advance(&world.current->ctx, world.now);
            }
        }
    }
}

/* Starts all machines, and adds a VIP that the first machine holds. */
static void set_up(void)
{
    struct hm_label role = {hm_name_of("vip")};
    memset(&world, 0, sizeof world);
    world.now = 1000;
    for (size_t i = 0; i < MACHINES; i++) {
        struct machine *machine = world.current = &world.machines[i];
        struct hm_message consumer =
            HM_MSG(consumer, .addr = {4, {10, 0, 0, 1}, 9610}, .roles = &role, .roles_count = 1);
        char name[3] = {'w', (char)('0' + i), 0};
        HM_LOCAL(hm_buf, value);
        HM_LOCAL(hm_buf, error);
        machine->name = hm_name_of(name);
        machine->mac = (uint8_t)(i + 1);
        machine->serves = true;
        machine->port = 80;
        fixture_init(&machine->ctx, &hm_vip_module, true);
        assert_int_equal(fixture_start(&machine->ctx, "key_file: /k\nroles: [vip]\n", &error),
                         HM_OK);
        hm_message_encode(&value, &consumer);
        for (size_t k = 0; k < MACHINES; k++) {
            char key[3] = {'w', (char)('0' + k), 0};
            put_record(machine, HM_SCOPE_CONSUMERS, key, hm_buf_view(&value));
        }
    }
    give_to("w0");
    run_for(3000);
    assert_true(has_vip(&world.machines[0]) && world.neighbor == 1 && world.commits == 1);
}

static void tear_down(void)
{
    for (size_t i = 0; i < MACHINES; i++) {
        world.current = &world.machines[i];
        fixture_fini(&world.current->ctx);
    }
    hm_buf_fini(&world.value);
}

/* Notifies all machines that the service's instances have changed. */
static void notice(void)
{
    struct hm_change_note note = {.kind = HM_CHANGE_SERVICE, .name = hm_name_of("web")};
    for (size_t i = 0; i < MACHINES; i++) {
        world.current = &world.machines[i];
        hm_vip_module.change(&world.current->ctx, &note);
    }
}

static size_t holders(void)
{
    return HM_SUM(world.machines, MACHINES, machine, has_vip(machine));
}

/* ---- tests ---- */

/* The preferred machines cannot take the VIP, so the others write concurrently. */
TEST(test_only_one_of_many_candidates_takes_the_vip)
{
    for (unsigned away = 0; away < 1u << (MACHINES - 1); away++) {
        set_up();
        for (size_t i = 1; i < MACHINES; i++) {
            world.machines[i].is_away = away >> (i - 1) & 1;
        }
        world.machines[0].serves = false;
        notice();
        run_for(3000);
        bool is_taken = away + 1 < 1u << (MACHINES - 1);
        assert_int_equal(world.commits, 1 + is_taken);
        assert_int_equal(holders(), 1);
        assert_int_equal(has_vip(&world.machines[0]), !is_taken);
        tear_down();
    }
}

/* Without a quorum, the holder keeps the VIP after a restart, because no other machine can take
 * it. */
TEST(test_the_holder_keeps_the_vip_after_a_restart_without_a_quorum)
{
    for (int exists = 0; exists < 2; exists++) {
        set_up();
        struct machine *holder = world.current = &world.machines[0];
        HM_LOCAL(hm_buf, error);
        HM_LOCAL(hm_buf, held);
        struct hm_bytes saved_file = hm_module_load_file(&holder->ctx, HM_VIP_HELD);
        hm_buf_append(&held, saved_file.data, saved_file.size);
        fixture_fini(&holder->ctx);
        world.has_no_quorum = true;
        fixture_init(&holder->ctx, &hm_vip_module, true);
        hm_module_save_file(&holder->ctx, HM_VIP_HELD, hm_buf_view(&held));
        holder->ctx.now = world.now;
        assert_int_equal(fixture_start(&holder->ctx, "key_file: /k\nroles: [vip]\n", &error),
                         HM_OK);
        put_record(holder, HM_VIP_SCOPE, VIP, hm_buf_view(&world.value));
        holder->vip_until = world.now + (exists ? 30000 : 3000); /* as after SIGKILL */
        run_for(60000);
        assert_int_equal(has_vip(holder), exists);
        world.has_no_quorum = false;
        hm_vip_module.change(&holder->ctx, &(struct hm_change_note){.kind = HM_CHANGE_ALL});
        run_for(3000);
        assert_true(has_vip(holder) && world.neighbor == 1 && world.commits == 1);
        tear_down();
    }
}

/* Browsers connect to port 80. If nginx listens on a different port, port 80 of its machine may
 * belong to an unrelated server. */
TEST(test_a_vip_for_sites_requires_port_80)
{
    const struct hm_addr vip = {.family = 4};
    const struct hm_name host = hm_name_of("w0");
    const struct hm_name sites = hm_name_of(HM_SITES_SERVICE);
    const struct hm_name web = hm_name_of("web");
    set_up();
    struct hm_module_ctx *ctx = &world.machines[1].ctx;
    world.machines[0].port = 8080;
    assert_false(hm_vip_rank_hosts(ctx, &vip, &sites, &host, 0).passes);
    assert_true(hm_vip_rank_hosts(ctx, &vip, &web, &host, 0).passes);
    for (size_t i = 1; i < MACHINES; i++) {
        world.machines[i].port = 8080;
    }
    assert_true(hm_vip_rank_hosts(ctx, &vip, &sites, &host, 0).passes);
    tear_down();
}

TEST(test_a_vip_for_sites_requires_an_admitted_nginx)
{
    const struct hm_addr vip = {.family = 4};
    const struct hm_name sites = hm_name_of(HM_SITES_SERVICE);
    struct hm_label role = {hm_name_of("nginx")};
    HM_LOCAL(hm_buf, value);
    set_up();
    struct hm_module_ctx *ctx = &world.machines[1].ctx;
    hm_message_encode(&value, &HM_MSG(consumer, .addr = {4, {10, 0, 1, 1}, 9611}, .roles = &role,
                                      .roles_count = 1));
    put_record(&world.machines[1], HM_SCOPE_CONSUMERS, "w1-nginx", hm_buf_view(&value));
    assert_false(hm_vip_rank_hosts(ctx, &vip, &sites, &world.machines[0].name, 0).passes);
    assert_true(hm_vip_rank_hosts(ctx, &vip, &sites, &world.machines[1].name, 0).passes);
    tear_down();
}

/* The old holder has not learned that another machine has the VIP. The new holder's network
 * announcements make the old holder check the record. */
TEST(test_an_address_conflict_makes_the_old_holder_release_the_vip)
{
    set_up();
    world.machines[0].is_late = true;
    give_to("w1");
    run_for(3000);
    assert_false(has_vip(&world.machines[0]));
    world.machines[0].is_late = false;
    tear_down();
}

/* A virtual machine starts, and the bridge takes on its MAC address. */
TEST(test_a_changed_mac_address_is_announced)
{
    set_up();
    run_for(7000); /* skip the initial burst of announcements */
    world.machines[0].mac = 77;
    run_for(1100);
    assert_int_equal(world.neighbor, 77);
    world.neighbor = 0; /* a restarted switch has an empty table */
    run_for(10000);
    assert_int_equal(world.neighbor, 77);
    tear_down();
}

/* A slow call to a cloud provider's API completes after the VIP has moved again. The VIP is then
 * routed back to its current holder. */
TEST(test_a_late_command_is_corrected)
{
    set_up();
    for (size_t i = 0; i < MACHINES; i++) {
        struct hm_vips *vips = hm_module_state(&world.machines[i].ctx);
        vips->command = "/move-ip";
    }
    world.machines[1].command_takes = 5000;
    give_to("w1");
    run_for(1000);
    give_to("w0");
    run_for(10000);
    assert_true(world.machines[0].command_ends > world.machines[1].command_ends);
    tear_down();
}

/* A suspected machine may still be running, in which case its kernel responds for the address. */
TEST(test_a_suspected_holder_keeps_the_vip)
{
    set_up();
    world.machines[0].is_suspect = true;
    notice();
    run_for(5000);
    assert_true(has_vip(&world.machines[0]) && world.commits == 1);
    world.machines[0].is_stopped = true;
    world.machines[0].vip_until = 0; /* it has failed */
    run_for(1500);
    assert_true(holders() == 1 && world.commits == 2);
    tear_down();
}

/* A process was paused for so long that another machine took the VIP. It must not take the VIP
 * back, although its stale records still list it as the holder. */
TEST(test_a_resumed_process_does_not_take_the_vip_back)
{
    set_up();
    world.machines[0].is_suspect = world.machines[0].is_stopped = world.machines[0].is_late = true;
    notice();
    run_for(6000);
    assert_true(holders() == 1 && world.commits == 2);
    world.machines[0].is_stopped = false;
    for (int i = 0; i < 300; i++) {
        run_for(10);
        assert_int_equal(holders(), 1);
    }
    assert_false(has_vip(&world.machines[0]));
    tear_down();
}

/* Sends request `number` to the machine, from a node that has the role `sender_role`. */
static void send_service_request(struct machine *machine, uint32_t number, const char *service,
                                 const char *sender_role)
{
    HM_LOCAL(hm_buf, body);
    struct hm_label role = {hm_name_of(sender_role)};
    struct hm_member requester = {
        .id = {{1}}, .name = hm_name_of("w9"), .roles = &role, .roles_count = 1};
    hm_vip_change_encode(
        &(struct hm_vip_change){.address = hm_name_of(VIP), .service = hm_name_of(service)}, &body);
    world.current = machine;
    hm_members_put(&machine->ctx.view.members, &requester);
    hm_buf_clear(&machine->ctx.answer);
    hm_vip_module.role_request(&machine->ctx, &(struct hm_role_request){.from = requester.id,
                                                                        .role = "vip",
                                                                        .number = number,
                                                                        .body = hm_buf_view(&body),
                                                                        .token = 1});
}

static void send_request(struct machine *machine, uint32_t number, const char *sender_role)
{
    send_service_request(machine, number, "web", sender_role);
}

/* `add --sites` was interrupted before DNS pointed the sites to the VIP. Repeating the command
 * completes it. */
TEST(test_a_vip_for_sites_is_added_again)
{
    set_up();
    send_service_request(&world.machines[0], HM_VIP_ADD, "web", "control");
    assert_non_null(
        strstr(fixture_text(&world.machines[0].ctx.answer), "already a VIP of service web"));
    HM_LOCAL(hm_buf, value);
    hm_floating_address_encode(
        &(struct hm_floating_address){.service = hm_name_of(HM_SITES_SERVICE),
                                      .holder = hm_name_of("w0")},
        &value);
    commit(hm_buf_view(&value));
    run_for(1000);
    send_service_request(&world.machines[0], HM_VIP_ADD, HM_SITES_SERVICE, "control");
    assert_null(strstr(fixture_text(&world.machines[0].ctx.answer), "EXISTS"));
    tear_down();
}

/* After a slow commit, a new VIP is also offered to the next host, which then loses the race. */
TEST(test_an_add_succeeds_if_another_host_has_added_the_same_vip)
{
    for (unsigned i = 0; i < 8; i++) {
        struct machine *requested = &world.machines[4];
        bool is_same_service = i % 2;
        set_up();
        commit((struct hm_bytes){0});
        run_for(100);
        send_service_request(requested, HM_VIP_ACQUIRE, is_same_service ? "web" : "db", "vip");
        requested->is_late = i / 2 % 2;
        run_for(i / 4 * (HM_VIP_PROBE_MS + 10));
        give_to("w1");
        run_for(50);
        if (requested->is_late) {
            requested->is_late = false;
            put_record(requested, HM_VIP_SCOPE, VIP, hm_buf_view(&world.value));
        }
        run_for(1000);
        const char *answer = fixture_text(&requested->ctx.answer);
        if (is_same_service) {
            assert_string_equal(answer, "OK: " VIP " is on w1");
        } else {
            assert_null(strstr(answer, "OK: "));
        }
        assert_true(has_vip(&world.machines[1]) && holders() == 1);
        tear_down();
    }
}

/* An operator removes or moves the VIP during a takeover. The request takes effect regardless of
 * which write commits first, and of whether the record or the reply arrives first. */
TEST(test_requests_during_a_takeover_take_effect)
{
    for (unsigned i = 0; i < 8; i++) {
        struct machine *requested = &world.machines[4];
        set_up();
        send_request(requested, i % 2 ? HM_VIP_ACQUIRE : HM_VIP_REMOVE, "vip");
        requested->is_late = i / 2 % 2;
        run_for(i / 4 * 10);
        give_to("w1");
        run_for(50);
        if (requested->is_late) {
            requested->is_late = false;
            put_record(requested, HM_VIP_SCOPE, VIP, hm_buf_view(&world.value));
        }
        run_for(1000);
        assert_string_equal(fixture_text(&requested->ctx.answer),
                            i % 2 ? "OK: " VIP " is on w4 ()" : "OK: removed VIP " VIP);
        assert_int_equal(has_vip(requested), i % 2);
        assert_int_equal(holders(), i % 2);
        tear_down();
    }
}

TEST(test_a_node_can_assign_a_vip_only_to_itself)
{
    const struct hm_scope_rules *rules = hm_vip_control_hooks.scopes;
    const struct hm_module_member writer = {.name = hm_name_of("V1")};
    struct hm_module_change change = {hm_name_of(HM_VIP_SCOPE), hm_bytes_of_text(VIP), true};
    assert_string_equal(rules->name, HM_VIP_SCOPE);
    change.value = hm_bytes_of_text("\3web\2v1");
    assert_true(rules->is_owned(&writer, &change, NULL));
    change.value = hm_bytes_of_text("\3web\1-");
    assert_true(rules->is_owned(&writer, &change, NULL));
    change.value = hm_bytes_of_text("invalid");
    assert_false(rules->is_owned(&writer, &change, NULL));
    change.value = hm_bytes_of_text("\3web\2h1");
    assert_false(rules->is_owned(&writer, &change, NULL));
    assert_true(
        rules->is_owned(&writer, &change, &(struct hm_module_record){.value = change.value}));
    change.present = false;
    assert_true(rules->is_owned(&writer, &change, NULL));
}

TEST(test_a_plain_host_cannot_assign_the_address)
{
    set_up();
    send_request(&world.machines[4], HM_VIP_ACQUIRE, "host");
    run_for(1000);
    assert_string_equal(fixture_text(&world.machines[4].ctx.answer),
                        "DENIED: only nodes with the vip role can send this request");
    assert_true(has_vip(&world.machines[0]) && world.commits == 1);
    tear_down();
}

/* The new holder may reply before the record has reached the requesting node. The user's next
 * command would then not find the VIP on that node. */
TEST(test_an_answer_waits_for_the_record)
{
    for (unsigned comes = 0; comes < 2; comes++) {
        set_up();
        struct machine *requested = world.current = &world.machines[1];
        struct hm_vips *vips = hm_module_state(&requested->ctx);
        vips->forwarded.token = 1;
        hm_buf_clear(&requested->ctx.answer);
        requested->is_late = true;
        give_to("w2");
        hm_vip_on_reply(&requested->ctx, 1,
                        &(struct hm_reply){HM_OK, hm_bytes_of_text("on w2"), world.index});
        run_for(500);
        assert_string_equal(fixture_text(&requested->ctx.answer), "");
        if (comes) {
            requested->is_late = false;
            give_to("w2");
        }
        run_for(comes ? 10 : 500);
        assert_string_equal(fixture_text(&requested->ctx.answer), "OK: on w2");
        tear_down();
    }
}

TEST(test_a_malformed_record_releases_the_vip)
{
    set_up();
    run_for(3000);
    assert_int_equal(holders(), 1);
    commit(hm_bytes_of_text("\xb6\x02\x07"));
    run_for(3000);
    assert_int_equal(holders(), 0);
    tear_down();
}

/* ---- ports that refuse connections ---- */

/* Makes the port of every machine refuse connections, except for machine `working`, if it exists.
 */
static void refuse_except(size_t working)
{
    for (size_t i = 0; i < MACHINES; i++) {
        world.machines[i].refuses = i != working;
    }
    notice();
}

TEST(test_a_failover_skips_refusing_hosts)
{
    for (size_t working = 1; working < MACHINES; working++) {
        set_up();
        world.machines[0].serves = false;
        refuse_except(working);
        run_for(100);
        assert_int_equal(world.neighbor, world.machines[working].mac);
        run_for(10000);
        assert_true(has_vip(&world.machines[working]) && world.commits == 2);
        tear_down();
    }
}

TEST(test_a_refusing_holder_yields_to_a_working_host)
{
    set_up();
    refuse_except(3);
    run_for(10000);
    assert_true(has_vip(&world.machines[3]) && holders() == 1 && world.commits == 2);
    tear_down();
}

TEST(test_a_holder_with_one_working_instance_does_not_yield)
{
    set_up();
    world.machines[0].has_second_port = true;
    refuse_except(3);
    run_for(10000);
    assert_true(has_vip(&world.machines[0]) && world.commits == 1);
    tear_down();
}

/* All ports are forwarded. A host that starts needs a moment to find that its port refuses. */
TEST(test_a_starting_host_does_not_displace_a_forwarded_port)
{
    set_up();
    refuse_except(3);
    run_for(1500);
    refuse_except(MACHINES);
    run_for(10000);
    assert_true(has_vip(&world.machines[0]) && world.commits == 1);
    tear_down();
}

TEST(test_a_forwarded_port_gets_the_vip_if_no_other_host_can)
{
    enum { ALL_REFUSE, OTHER_NETWORK, SUSPECTED, UNHEALTHY, WITHOUT_ROLE, OBSTACLES };
    for (int obstacle = 0; obstacle < OBSTACLES; obstacle++) {
        set_up();
        struct machine *other = &world.machines[3];
        other->is_away = obstacle == OTHER_NETWORK;
        other->is_suspect = other->is_stopped = obstacle == SUSPECTED;
        other->serves = obstacle != UNHEALTHY;
        for (size_t i = 0; obstacle == WITHOUT_ROLE && i < MACHINES; i++) {
            put_record(&world.machines[i], HM_SCOPE_CONSUMERS, "w3", (struct hm_bytes){});
        }
        world.machines[0].serves = false;
        refuse_except(obstacle == ALL_REFUSE ? MACHINES : 3);
        run_for(obstacle == OTHER_NETWORK ? 3100 : 600);
        assert_int_equal(world.commits, 2);
        run_for(10000);
        assert_true(holders() == 1 && !has_vip(&world.machines[0]) && world.commits == 2);
        tear_down();
    }
}

/* The host that receives `vip add` is otherwise ranked last. */
TEST(test_a_new_vip_tries_refusing_hosts_last)
{
    const struct hm_addr vip = {.family = 4};
    const struct hm_name web = hm_name_of("web");
    set_up();
    struct machine *own = &world.machines[1];
    refuse_except(1);
    struct hm_vip_ranking ranking = {.rank = UINT64_MAX};
    for (size_t i = 0; i < MACHINES; i++) {
        ranking = hm_vip_rank_hosts(&own->ctx, &vip, &web, &own->name, ranking.rank);
        assert_int_not_equal(ranking.first.size, 0);
        assert_int_equal(hm_name_equal(&ranking.first, &own->name), i == 0);
    }
    tear_down();
}

TEST(test_a_move_from_a_working_to_a_refusing_host_is_refused)
{
    HM_LOCAL(hm_buf, body);
    hm_vip_change_encode(
        &(struct hm_vip_change){.address = hm_name_of(VIP), .host = hm_name_of("w2")}, &body);
    const struct hm_role_request request = {
        .role = "vip", .number = HM_VIP_MOVE, .body = hm_buf_view(&body), .token = 1};
    for (size_t working = 0; working < 2; working++) {
        set_up();
        struct hm_module_ctx *ctx = &world.machines[0].ctx;
        world.machines[1].is_away = true;
        refuse_except(working);
        hm_buf_clear(&ctx->answer);
        hm_vip_module.role_request(ctx, &request);
        /* The fixture cannot forward an accepted request. */
        assert_non_null(strstr(fixture_text(&ctx->answer),
                               working == 0 ? "DENIED: service web refuses connections" : "BUSY"));
        tear_down();
    }
}
