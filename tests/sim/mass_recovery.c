/* Simulates the recovery of the control plane with hundreds of hosts, on a reliable network. Either
 * two of three control nodes are lost and the third continues alone, or all three are lost and a
 * new node starts from a backup. After the recovery, no live host may be removed or be missing from
 * DNS. All hosts must adopt the new generation within seconds, including hosts of the previous
 * release, which learn of it only from refusals. */
#include "tests/sim/mass_recovery.h"

#include "core/base/assert.h"
#include "core/base/memory.h"
#include "core/conf/tree.h"
#include "core/node/catalog/catalog.h"
#include "core/node/node.h"
#include "core/node/runtime/module_internal.h"
#include "core/state/state.h"
#include "tests/node_inside.h"
#include "tests/publish_config.h"
#include "tests/sim/backup_restore.h"
#include "tests/sim/disk.h"
#include "tests/test_keys.h"

#include <stdio.h>
#include <string.h>

#define CONTROLS         3u
#define FIRST_HOST       4u /* after the control nodes and the consumer */
#define WALL_MS          1700000000000u
#define STREAM_MS        2u
#define CONNECT_MS       2000u /* connection timeout for an unresponsive machine */
#define POLL_INTERVAL_MS 20u
#define IN_MS            20000u
#define FOLLOW_MS        5000u
#define GRACE_MS         10000u /* unresponsive hosts may only be lagging, and stay members this long */
#define SETTLE_MS        25000u /* hosts that died during the outage are removed by then */
#define LATE_HOSTS       8u     /* hosts that start after the backup, if there is one */
#define HEADER_BYTES     9u     /* the sender's mark and the brief flag */

struct crowd_node {
    struct crowd *crowd;
    uint32_t slot;
    bool runs;
    bool silent; /* while the node is down, its machine does not respond either */
    struct hm_node *node;
    struct hm_node_config config;
    const struct hm_module *modules[1];
    struct sim_disk disk;
    hm_ms wake_at;
    uint64_t mark;
    uint64_t *last_marks; /* by slot: the mark of the last full datagram from that node */
};

struct crowd {
    struct sim_world world;
    struct crowd_node *nodes;
    uint32_t count;
    struct hm_buf reply; /* the last response on a control connection */
    uint64_t messages;
};

/* ---- roles ---- */

static enum hm_status publish_web(struct hm_module_ctx *ctx, struct hm_buf *error)
{
    (void)error;
    struct hm_service web = {.name = hm_name_of("web"), .port = 8080, .weight = 1};
    hm_module_publish_config(ctx, &(struct hm_host_config){.services = &web, .services_count = 1});
    return HM_OK;
}

static const char *const performs_control[] = {"control", NULL};
static const char *const performs_dns[] = {"dns", NULL};
static const char *const performs_host[] = {"host", NULL};

static const struct hm_module roles[] = {
    {.abi = HM_MODULE_ABI, .kind = HM_MODULE_ROLE, .name = "control", .roles = performs_control},
    {.abi = HM_MODULE_ABI,
     .kind = HM_MODULE_ROLE,
     .name = "dns",
     .roles = performs_dns,
     .tracked_roles = performs_dns,
     .feeds = HM_FEEDS_STATE},
    {.abi = HM_MODULE_ABI,
     .kind = HM_MODULE_ROLE,
     .name = "host",
     .roles = performs_host,
     .tracked_roles = performs_dns,
     .start = publish_web},
};

/* ---- the network ---- */

static struct hm_addr addr_of(uint32_t slot)
{
    struct hm_addr addr = {.family = 4, .port = 9610};
    addr.ip[0] = 10;
    addr.ip[2] = (uint8_t)((slot + 1) >> 8);
    addr.ip[3] = (uint8_t)(slot + 1);
    return addr;
}

static uint32_t slot_of(const struct hm_addr *addr)
{
    return ((uint32_t)addr->ip[2] << 8 | addr->ip[3]) - 1;
}

static void pump(struct crowd_node *node);

/* Delivers a payload. `number` is the sender's slot times 2, plus 1 for a stream. */
static void deliver(void *context, uint64_t number, struct hm_bytes bytes)
{
    struct crowd_node *node = context;
    struct crowd *crowd = node->crowd;
    struct crowd_node *sender = &crowd->nodes[number >> 1];
    struct hm_addr to = addr_of(node->slot);
    struct hm_addr from = addr_of(sender->slot);
    bool stream = number & 1;
    struct hm_reader in = hm_reader_of(bytes);
    uint64_t mark = hm_get_u64(&in);
    bool brief = hm_get_u8(&in);
    struct hm_bytes payload = {in.at, hm_reader_left(&in)};
    if (node->runs) {
        bool opens = !brief || node->last_marks[sender->slot] == mark;
        if (!stream && !brief) {
            node->last_marks[sender->slot] = mark;
        }
        if (stream || opens) {
            receive_frame(node->node, crowd->world.now, &from, stream, mark, payload);
            pump(node);
        }
    } else if (sender->runs && !node->silent && !stream) {
        hm_node_refused(sender->node, crowd->world.now, &to);
        pump(sender);
    } else if (sender->runs && stream) {
        hm_node_stream_down(sender->node, crowd->world.now, &to, HM_UNREACHABLE);
        pump(sender);
    }
}

static void send(struct crowd_node *node, const struct hm_io_action *action)
{
    struct sim_world *world = &node->crowd->world;
    uint32_t slot = slot_of(&action->addr);
    HM_ASSERT(slot < node->crowd->count);
    struct crowd_node *target = &node->crowd->nodes[slot];
    hm_ms delay = action->stream ? STREAM_MS : sim_between(world, 1, 3);
    struct hm_buf bytes = {0};
    node->crowd->messages++;
    if (!action->stream && sim_chance(world, 5)) {
        return;
    }
    if (action->stream && !target->runs && target->silent) {
        delay = CONNECT_MS;
    }
    hm_put_u64(&bytes, node->mark);
    hm_put_u8(&bytes, action->brief);
    hm_buf_append(&bytes, action->bytes.data, action->bytes.size);
    sim_after_with(world, delay, deliver, target, (uint64_t)node->slot << 1 | action->stream,
                   hm_buf_view(&bytes));
}

/* ---- a node ---- */

static void wake(void *context, uint64_t number, struct hm_bytes bytes)
{
    struct crowd_node *node = context;
    hm_ms now = node->crowd->world.now;
    (void)number;
    (void)bytes;
    if (node->runs && node->wake_at <= now) {
        node->wake_at = HM_NEVER;
        hm_node_tick(node->node, now);
        pump(node);
    }
}

static void disk_done(void *context, uint64_t number, enum hm_status status)
{
    struct crowd_node *node = context;
    if (node->runs) {
        hm_node_disk_done(node->node, node->crowd->world.now, number, status);
        pump(node);
    }
}

static void pump(struct crowd_node *node)
{
    struct sim_world *world = &node->crowd->world;
    struct hm_io_action action;
    while (hm_node_output(node->node, &action)) {
        if (action.kind == HM_IO_ACTION_SEND) {
            send(node, &action);
        } else if (action.kind == HM_IO_ACTION_DISK) {
            sim_disk_submit(&node->disk, action.ops, action.op_count, action.number);
        } else if (action.kind == HM_IO_ACTION_CLUSTER) {
            node->mark = action.number;
        } else if (action.kind == HM_IO_ACTION_REPLY) {
            hm_buf_clear(&node->crowd->reply);
            hm_buf_append(&node->crowd->reply, action.bytes.data, action.bytes.size);
        } else if (action.kind == HM_IO_ACTION_LOG) {
            sim_trace(world, "%s: %.*s", node->config.name.text, (int)action.bytes.size,
                      (const char *)action.bytes.data);
        }
    }
    hm_ms deadline = hm_node_deadline(node->node);
    if (deadline < node->wake_at) {
        node->wake_at = deadline;
        sim_after(world, deadline > world->now ? deadline - world->now : 0, wake, node, 0);
    }
}

static void boot(void *context, uint64_t number, struct hm_bytes bytes)
{
    struct crowd_node *node = context;
    struct hm_buf error = {0};
    struct hm_disk_file files[SIM_FILES_MAX];
    (void)number;
    (void)bytes;
    node->runs = true;
    node->wake_at = HM_NEVER;
    node->config.seed = sim_between(&node->crowd->world, 0, UINT32_MAX);
    memcpy(node->config.key_seed, &node->slot, sizeof node->slot);
    struct hm_token token;
    give_credentials(&node->config, 0, &token);
    node->node = hm_node_new(&node->config, &error);
    HM_ASSERT(node->node != NULL);
    size_t count = sim_disk_read(&node->disk, files);
    enum hm_status status = hm_node_start(node->node, node->crowd->world.now,
                                          WALL_MS + node->crowd->world.now, files, count, &error);
    HM_ASSERT(status == HM_OK);
    hm_node_set_log_level(node->node, node->crowd->world.loud ? HM_LOG_DEBUG : HM_LOG_ERROR);
    pump(node);
}

static void kill_node(struct crowd_node *node, bool silent)
{
    sim_trace(&node->crowd->world, "%s: %s", node->config.name.text, silent ? "silent" : "killed");
    node->runs = false;
    node->silent = silent;
    hm_node_free(node->node);
    node->node = NULL;
    sim_disk_crash(&node->disk, false);
}

static void configure(struct crowd *crowd, uint32_t slot, bool old)
{
    struct crowd_node *node = &crowd->nodes[slot];
    size_t role = slot < CONTROLS ? 0 : slot < FIRST_HOST ? 1 : 2;
    char name[40];
    snprintf(name, sizeof name, "%s%u", roles[role].name, slot);
    node->crowd = crowd;
    node->slot = slot;
    node->last_marks = hm_alloc(crowd->count, sizeof *node->last_marks);
    node->modules[0] = &roles[role];
    node->config = (struct hm_node_config){.name = hm_name_of(name),
                                           .addr = addr_of(slot),
                                           .roles = {hm_name_of(roles[role].name)},
                                           .role_count = 1,
                                           .bootstrap = slot == 0,
                                           .serve_joins = true,
                                           .durable = true,
                                           .removal_brake_ms = 1,
                                           .feature = old ? HM_FEATURE_LEVEL : HM_FEATURE_LEVEL + 1,
                                           .modules = node->modules,
                                           .module_count = 1};
    for (uint32_t i = 0; i < CONTROLS; i++) {
        if (i != slot) {
            node->config.join[node->config.join_count++] = addr_of(i);
        }
    }
    sim_disk_init(&node->disk, &crowd->world, disk_done, node);
}

/* ---- checks ---- */

static void count_one(void *context, const struct hm_catalog_instance *instance)
{
    (void)instance;
    ++*(uint32_t *)context;
}

static uint32_t count_served(const struct crowd *crowd)
{
    uint32_t served = 0;
    struct hm_name web = hm_name_of("web");
    hm_catalog_instances(hm_node_catalog(crowd->nodes[CONTROLS].node), &web, count_one, &served);
    return served;
}

static uint32_t count_living(const struct crowd *crowd)
{
    uint32_t living = 0;
    for (uint32_t i = FIRST_HOST; i < crowd->count; i++) {
        living += crowd->nodes[i].runs;
    }
    return living;
}

/* Counts the hosts that are members in this control node's view. With `living`, counts only running
 * hosts. */
static uint32_t count_members(const struct crowd *crowd, uint32_t control, bool living)
{
    uint32_t count = 0;
    const struct hm_view *view = hm_node_view(crowd->nodes[control].node);
    for (uint32_t i = FIRST_HOST; i < crowd->count; i++) {
        struct hm_addr addr = addr_of(i);
        count += hm_members_find_addr(&view->members, &addr) && (!living || crowd->nodes[i].runs);
    }
    return count;
}

/* Counts the members in this control node's view whose machines do not respond. */
static uint32_t count_unresponsive(const struct crowd *crowd, uint32_t control)
{
    uint32_t count = 0;
    const struct hm_view *view = hm_node_view(crowd->nodes[control].node);
    for (uint32_t i = FIRST_HOST; i < crowd->count; i++) {
        struct hm_addr addr = addr_of(i);
        count += crowd->nodes[i].silent && hm_members_find_addr(&view->members, &addr);
    }
    return count;
}

static uint32_t count_followers(const struct crowd *crowd, uint64_t generation)
{
    uint32_t count = 0;
    for (uint32_t i = FIRST_HOST; i < crowd->count; i++) {
        const struct crowd_node *node = &crowd->nodes[i];
        count += node->runs && hm_node_generation(node->node) == generation;
    }
    return count;
}

static void run_until(struct crowd *crowd, hm_ms until)
{
    while (crowd->world.now < until && sim_step(&crowd->world)) {
    }
}

static void begin(struct crowd *crowd)
{
    struct sim_world *world = &crowd->world;
    /* The share of hosts that run the previous release. If there are any, the control nodes start
     * with the same feature level. */
    uint32_t old_permille = (uint32_t)sim_between(world, 0, 2) * 500;
    for (uint32_t i = 0; i < crowd->count; i++) {
        configure(crowd, i, i < CONTROLS ? old_permille > 0 : sim_chance(world, old_permille));
        if (i < crowd->count - LATE_HOSTS) {
            sim_after(world, i == 0 ? 0 : 1000 + sim_between(world, 0, 2000), boot,
                      &crowd->nodes[i], 0);
        }
    }
    run_until(crowd, 4000);
    while (!world->failed && count_served(crowd) < count_living(crowd)) {
        run_until(crowd, world->now + 100);
        if (world->now > IN_MS) {
            sim_fail(world, "%u hosts of %u came in", count_served(crowd), count_living(crowd));
        }
    }
    run_until(crowd, world->now + 3000);
}

static void command(struct crowd_node *node, const struct hm_message *message)
{
    struct hm_buf bytes = {0};
    hm_buf_clear(&node->crowd->reply);
    hm_message_encode(&bytes, message);
    hm_node_control(node->node, node->crowd->world.now, 1, hm_buf_view(&bytes));
    hm_buf_fini(&bytes);
    pump(node);
}

/* Repeats the recover command, which is refused until the node notices that it has lost its
 * quorum. */
static void recover(struct crowd_node *node)
{
    struct sim_world *world = &node->crowd->world;
    hm_ms end = world->now + 5000;
    while (hm_node_generation(node->node) == 0 && !world->failed) {
        run_until(node->crowd, world->now + 50);
        command(node, &(struct hm_message){.kind = HM_MSG_recover, .recover = {.now = true}});
        if (world->now > end) {
            sim_fail(world, "%s does not recover", node->config.name.text);
        }
    }
}

static bool fetch_piece(void *context, const struct hm_backup_query *query, struct hm_buf *reply)
{
    struct crowd_node *node = context;
    struct crowd *crowd = node->crowd;
    command(node, &(struct hm_message){.kind = HM_MSG_backup_query, .backup_query = *query});
    for (hm_ms end = crowd->world.now + 5000; !crowd->reply.size && crowd->world.now < end;) {
        run_until(crowd, crowd->world.now + 1);
    }
    hm_buf_append(reply, crowd->reply.data, crowd->reply.size);
    return reply->size > 0;
}

/* Starts hosts that join after the backup was taken. */
static void add_hosts(struct crowd *crowd, uint32_t count)
{
    for (uint32_t i = crowd->count - LATE_HOSTS; i < crowd->count - LATE_HOSTS + count; i++) {
        boot(&crowd->nodes[i], 0, (struct hm_bytes){0});
    }
    run_until(crowd, crowd->world.now + 3000);
}

static void restore(struct crowd_node *node, struct hm_bytes file)
{
    struct sim_restored restored;
    struct hm_label role = {.name = hm_name_of("control")};
    struct hm_member self = {.name = node->config.name,
                             .addr = node->config.addr,
                             .roles = &role,
                             .roles_count = 1,
                             .boot = 1,
                             .feature = node->config.feature};
    if (sim_restore(&node->crowd->world, file, &self, &node->disk, &restored)) {
        boot(node, 0, (struct hm_bytes){0});
    }
}

/* Checks the hosts periodically, during and after their change to the new generation. */
static void watch(struct crowd *crowd, uint32_t survivor, bool restores)
{
    struct sim_world *world = &crowd->world;
    hm_ms begun = world->now;
    uint32_t living = count_living(crowd);
    uint64_t generation = hm_node_generation(crowd->nodes[survivor].node);
    uint32_t unresponsive = count_unresponsive(crowd, survivor);
    hm_ms followed = 0;
    while (!world->failed && world->now < begun + SETTLE_MS) {
        run_until(crowd, world->now + POLL_INTERVAL_MS);
        uint32_t in = count_members(crowd, survivor, true);
        uint32_t served = count_served(crowd);
        uint32_t follow = count_followers(crowd, generation);
        /* Hosts that are not in the backup must rejoin, but must stay in service meanwhile. */
        uint32_t least = restores && !followed ? 0 : living;
        if (in < least || served < living) {
            sim_fail(world, "%u of %u hosts that live are members, %u are served", in, living,
                     served);
        } else if (world->now < begun + GRACE_MS &&
                   count_unresponsive(crowd, survivor) < unresponsive) {
            sim_fail(world, "an unresponsive host was removed during its grace period");
        } else if (!followed && follow == living) {
            followed = world->now - begun;
            sim_trace(world, "all %u hosts follow after %u ms", living, (unsigned)followed);
        } else if (!followed && world->now > begun + FOLLOW_MS) {
            sim_fail(world, "only %u of %u hosts follow", follow, living);
        }
    }
    if (!world->failed && count_members(crowd, survivor, false) != living) {
        sim_fail(world, "%u hosts are members, %u live", count_members(crowd, survivor, false),
                 living);
    }
}

static void lose_and_recover(struct crowd *crowd)
{
    struct sim_world *world = &crowd->world;
    struct hm_buf backup = {0};
    uint32_t survivor = (uint32_t)sim_between(world, 0, CONTROLS - 1);
    bool restores = sim_chance(world, 330);
    if (restores && !sim_back_up(fetch_piece, &crowd->nodes[survivor], &backup)) {
        sim_fail(world, "no backup is made");
    }
    add_hosts(crowd, (uint32_t)sim_between(world, 0, LATE_HOSTS));
    for (uint32_t i = 0; i < CONTROLS; i++) {
        if (i != survivor || restores) {
            kill_node(&crowd->nodes[i], sim_chance(world, 500));
        }
    }
    run_until(crowd, world->now + sim_between(world, 100, 5000));
    for (uint64_t i = sim_between(world, 0, 3); i > 0; i--) {
        uint32_t slot = (uint32_t)sim_between(world, FIRST_HOST, crowd->count - 1);
        if (crowd->nodes[slot].runs) {
            kill_node(&crowd->nodes[slot], sim_chance(world, 500));
        }
    }
    if (restores) {
        restore(&crowd->nodes[survivor], hm_buf_view(&backup));
    } else {
        recover(&crowd->nodes[survivor]);
    }
    hm_buf_fini(&backup);
    if (!world->failed) {
        watch(crowd, survivor, restores);
    }
}

bool sim_crowd(uint64_t seed, bool loud, struct sim_totals *totals, char why[256])
{
    struct crowd crowd = {0};
    sim_world_init(&crowd.world, seed, loud);
    uint32_t hosts =
        sim_chance(&crowd.world, 100) ? 1000 : (uint32_t)sim_between(&crowd.world, 200, 400);
    crowd.count = FIRST_HOST + hosts;
    crowd.nodes = hm_alloc(crowd.count, sizeof *crowd.nodes);
    begin(&crowd);
    if (!crowd.world.failed) {
        lose_and_recover(&crowd);
    }
    totals->runs++;
    totals->ms += crowd.world.now;
    totals->messages += crowd.messages;
    totals->agreed += crowd.count;
    totals->failed += crowd.world.failed;
    snprintf(why, 256, "%s", crowd.world.why);
    bool failed = crowd.world.failed;
    for (uint32_t i = 0; i < crowd.count; i++) {
        hm_node_free(crowd.nodes[i].node);
        sim_disk_fini(&crowd.nodes[i].disk);
        hm_free(crowd.nodes[i].last_marks);
    }
    hm_free(crowd.nodes);
    hm_buf_fini(&crowd.reply);
    sim_world_fini(&crowd.world);
    return !failed;
}
