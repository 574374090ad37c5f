#include "tests/sim/cluster.h"

#include "core/base/assert.h"
#include "core/base/memory.h"
#include "core/conf/tree.h"
#include "core/node/catalog/catalog.h"
#include "core/node/runtime/module_internal.h"
#include "core/node/runtime/node_struct.h"
#include "tests/node_inside.h"
#include "tests/publish_config.h"
#include "tests/sim/byzantine.h"
#include "tests/sim/plant.h"
#include "tests/test_keys.h"

#include <stdio.h>
#include <string.h>

#define READ_RETRY_MS 500u
/* Size of a simulated header: cluster ID, the sender's start count, the brief flag, the receiver's
 * ID. */
#define HEADER_BYTES 33u

/* ---- the roles of the nodes, as modules ---- */

struct host_state {
    uint64_t round;
};

/* The cluster under test. Modules find their node in it by the address in the node's
 * configuration. */
static struct cluster *current;

static struct cluster_node *node_of(struct hm_module_ctx *ctx)
{
    return &current->nodes[hm_module_node_config(ctx)->addr.ip[3] - 1];
}

static void publish(struct hm_module_ctx *ctx)
{
    struct host_state *state = hm_module_state(ctx);
    const struct hm_node_config *config = hm_module_node_config(ctx);
    struct cluster_node *node = node_of(ctx);
    struct hm_service services[MASS_FAILURE_SERVICES];
    struct hm_address address = {.addr = config->addr};
    struct hm_host_config host = {
        .addresses = &address, .addresses_count = 1, .services = services};
    for (size_t i = 0; i < MASS_FAILURE_SERVICES; i++) {
        if (node->services >> i & 1) {
            services[host.services_count++] =
                (struct hm_service){.name = hm_name_of(mass_failure_service(i)),
                                    .port = (uint16_t)(8000 + state->round % 100),
                                    .weight = 1};
        }
    }
    state->round++;
    node->published = hm_module_publish_config(ctx, &host);
    node->cluster->versions++;
}

static void host_again(struct hm_module_ctx *ctx, hm_ms now)
{
    struct cluster_node *node = node_of(ctx);
    if (now < node->cluster->until + 5000) {
        publish(ctx);
        hm_module_wake(ctx, now + (node->cluster->churns ? 50 : 300 + 211 * node->slot));
    }
}

static enum hm_status host_start(struct hm_module_ctx *ctx, struct hm_buf *error)
{
    (void)error;
    publish(ctx);
    hm_module_wake(ctx, hm_module_now(ctx) + 500);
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
     .state_size = sizeof(struct host_state),
     .start = host_start,
     .tick = host_again},
};

/* ---- I/O actions ---- */

struct hm_addr cluster_addr(size_t slot)
{
    struct hm_addr addr = {.family = 4, .port = 9610};
    addr.ip[0] = 10;
    addr.ip[3] = (uint8_t)(slot + 1);
    return addr;
}

/* Writes the messages of a payload to the trace. The sender's ID and address precede them. */
static void trace_payload(struct cluster_node *node, size_t to, struct hm_bytes payload)
{
    struct hm_arena arena = {0};
    struct hm_buf line = {0};
    struct hm_message message;
    struct hm_reader in = hm_reader_of(payload);
    hm_get_bytes(&in, sizeof node->id.bytes);
    if (hm_get_u8(&in)) {
        hm_get_bytes(&in, 4);
        hm_get_varint(&in);
    }
    while (hm_reader_left(&in) && hm_message_decode(&in, &arena, &message) == HM_OK) {
        hm_buf_append_text(&line, " ");
        hm_message_print(&line, &message);
    }
    const struct cluster_lite *lite = lite_at(node->cluster, to);
    sim_trace(&node->cluster->world, "%s -> %s:%.*s", node->config.name.text,
              lite ? lite->name.text : node->cluster->nodes[to].config.name.text, (int)line.size,
              (char *)line.data);
    hm_buf_fini(&line);
    hm_arena_fini(&arena);
}

/* Finds the slot that an I/O action is addressed to. Returns false if no slot has that address. */
static bool find_peer(struct cluster_node *node, const struct hm_io_action *action, size_t *slot)
{
    *slot = (size_t)action->addr.ip[3] - 1;
    if (action->addr.ip[0] != 10 || *slot >= node->cluster->count + node->cluster->lite_count) {
        if (!node->cluster->attacker) {
            sim_fail(&node->cluster->world, "node %zu: an act for an address that nobody has",
                     node->slot);
        }
        return false;
    }
    return true;
}

static void hold(struct cluster_node *node, const struct hm_io_action *action)
{
    size_t to;
    if (find_peer(node, action, &to)) {
        sim_net_hold(&node->cluster->net, node->slot, to, action->hold);
    }
}

static void send(struct cluster_node *node, const struct hm_io_action *action)
{
    struct sim_net *net = &node->cluster->net;
    size_t to;
    if (!find_peer(node, action, &to)) {
        return;
    }
    if (node->cluster->world.loud) {
        trace_payload(node, to, action->bytes);
    }
    if (node->cluster->attacker && node == node->cluster->attacker->machine) {
        attacker_capture(node->cluster->attacker, action->bytes);
    }
    const struct cluster_lite *lite = lite_at(node->cluster, to);
    if (lite && action->addr.ip[2] != lite->subnet) {
        return; /* the lite host has changed its address */
    }
    struct hm_buf bytes = {0};
    hm_put_u64(&bytes, node->header_cluster);
    hm_put_u64(&bytes, node->starts);
    hm_put_u8(&bytes, action->brief);
    hm_buf_append(&bytes, action->to.bytes, sizeof action->to.bytes);
    hm_buf_append(&bytes, action->bytes.data, action->bytes.size);
    if (action->stream) {
        sim_net_stream(net, node->slot, to, hm_buf_view(&bytes));
    } else {
        sim_net_datagram(net, node->slot, to, hm_buf_view(&bytes));
    }
    hm_buf_fini(&bytes);
}

static void end_process(struct cluster_node *node, bool power)
{
    node->runs = false;
    node->in_turn = false;
    node->starts++;
    hm_node_free(node->node);
    node->node = NULL;
    sim_disk_crash(&node->disk, power);
}

static void pump(struct cluster_node *node);
static void boot_again(void *context, uint64_t slot, struct hm_bytes bytes);

static void wake(void *context, uint64_t starts, struct hm_bytes bytes)
{
    (void)bytes;
    struct cluster_node *node = context;
    struct sim_world *world = &node->cluster->world;
    if (!node->runs || starts != node->starts) {
        return;
    }
    if (node->paused_until > world->now) {
        sim_after(world, node->paused_until - world->now, wake, node, starts);
    } else if (node->wake_at <= world->now) {
        node->wake_at = HM_NEVER;
        hm_node_tick(node->node, world->now);
        pump(node);
    }
}

static void pump(struct cluster_node *node)
{
    struct sim_world *world = &node->cluster->world;
    struct hm_io_action action;
    while (!world->failed && hm_node_output(node->node, &action)) {
        switch (action.kind) {
        case HM_IO_ACTION_SEND:
            send(node, &action);
            break;
        case HM_IO_ACTION_DISK:
            sim_disk_submit(&node->disk, action.ops, action.op_count, action.number);
            break;
        case HM_IO_ACTION_LOG:
            sim_trace(world, "%s: %.*s", node->config.name.text, (int)action.bytes.size,
                      (const char *)action.bytes.data);
            if (!node->cluster->attacker &&
                memmem(action.bytes.data, action.bytes.size, "\"invalid events\"", 16)) {
                sim_fail(world, "%s takes a true event for a false one", node->config.name.text);
            }
            break;
        case HM_IO_ACTION_CLUSTER:
            node->header_cluster = action.number;
            break;
        case HM_IO_ACTION_READY:
            sim_trace(world, "%s: ready", node->config.name.text);
            break;
        case HM_IO_ACTION_WAITING:
        case HM_IO_ACTION_CLUSTER_REQUEST: /* there is no other cluster */
        case HM_IO_ACTION_ENROLLED:        /* no simulated node enrolls with a token */
        case HM_IO_ACTION_RESOLVE:         /* the simulation uses no host names */
            break;
        case HM_IO_ACTION_STOPPED:
            sim_trace(world, "%s: stopped, %s", node->config.name.text,
                      hm_status_text(action.status));
            node->stopped = true;
            node->stop_status = action.status;
            break;
        case HM_IO_ACTION_REPLY:
            if (action.number >= CLUSTER_WORKLOAD_CONNECTION) {
                node->cluster->workload->receive_reply(node->cluster, action.number, action.bytes);
            } else if (action.number <= WRITERS) {
                writer_answered(node->cluster, action.number, action.bytes);
            } else if (action.number == CLUSTER_CONNECTION) {
                hm_buf_clear(&node->cluster->reply);
                hm_buf_append(&node->cluster->reply, action.bytes.data, action.bytes.size);
            }
            break;
        case HM_IO_ACTION_HOLD:
            hold(node, &action);
            break;
        case HM_IO_ACTION_NONE:
            break;
        }
    }
    cluster_check(node);
    if (node->stopped) {
        end_process(node, false);
        sim_net_died(&node->cluster->net, node->slot, false);
        const struct cluster *cluster = node->cluster;
        bool may_quarantine =
            cluster->recovers || cluster->founders || cluster->puts_aside || node->may_be_revoked;
        if (node->stop_status == HM_STALE && !may_quarantine) {
            sim_fail(world, "%s puts its control data aside", node->config.name.text);
        } else if (node->stop_status == HM_STALE) {
            operator_put_aside(node);
        } else if (node->stop_status == HM_NOT_READY) { /* the node gained or lost role control */
            sim_after(world, 10, boot_again, node->cluster, node->slot);
        }
        return;
    }
    hm_ms deadline = hm_node_deadline(node->node);
    if (deadline < node->wake_at) {
        node->wake_at = deadline;
        sim_after(world, deadline > world->now ? deadline - world->now : 0, wake, node,
                  node->starts);
    }
}

static void end_turn(void *context, uint64_t starts, struct hm_bytes bytes)
{
    (void)bytes;
    struct cluster_node *node = context;
    if (node->runs && starts == node->starts) {
        node->in_turn = false;
        pump(node);
    }
}

/* Performs the node's I/O after an event. With `has_turns`, all events of one millisecond form one
 * turn of the event loop, as in a daemon under load. Otherwise each event is a separate turn. */
void cluster_settle(struct cluster_node *node)
{
    struct cluster *cluster = node->cluster;
    if (!cluster->has_turns) {
        pump(node);
    } else if (!node->in_turn) {
        node->in_turn = true;
        sim_after(&cluster->world, 0, end_turn, node, node->starts);
    }
}

void cluster_send_request(struct cluster_node *node, uint64_t connection,
                          const struct hm_message *question)
{
    struct hm_buf bytes = {0};
    hm_message_encode(&bytes, question);
    hm_node_control_owner(node->node, node->cluster->world.now, connection, hm_buf_view(&bytes));
    hm_buf_fini(&bytes);
    pump(node); /* some callers read the response immediately */
}

/* ---- input, deferred while the node is paused ---- */

static void disk_done(void *context, uint64_t number, enum hm_status status);

/* Delivers a disk completion that was deferred by a pause. `bytes` has the status and the batch
 * number. */
static void disk_done_late(void *context, uint64_t starts, struct hm_bytes bytes)
{
    struct cluster_node *node = context;
    struct hm_reader in = hm_reader_of(bytes);
    enum hm_status status = (enum hm_status)hm_get_u8(&in);
    if (starts == node->starts) {
        disk_done(node, hm_get_u64(&in), status);
    }
}

static void disk_done(void *context, uint64_t number, enum hm_status status)
{
    struct cluster_node *node = context;
    struct sim_world *world = &node->cluster->world;
    if (!node->runs) {
        return;
    }
    if (node->paused_until > world->now) {
        struct hm_buf deferred = {0};
        hm_put_u8(&deferred, (uint8_t)status);
        hm_put_u64(&deferred, number);
        sim_after_with(world, node->paused_until - world->now, disk_done_late, node, node->starts,
                       hm_buf_view(&deferred));
        return;
    }
    hm_node_disk_done(node->node, world->now, number, status);
    cluster_settle(node);
}

/* Models the decryption of brief datagrams: a receiver can decrypt one only if it has received a
 * full datagram from the sender since both started and since the sender's cluster ID changed. */
static bool does_open(struct cluster_node *node, size_t from, bool stream, uint64_t cluster,
                      uint64_t starts, bool brief)
{
    struct cluster_full_datagram *last_full = &node->last_full[from];
    if (!stream && !brief) {
        *last_full = (struct cluster_full_datagram){.starts = starts, .header_cluster = cluster};
    }
    return !brief || (last_full->starts == starts && last_full->header_cluster == cluster);
}

/* Returns true if this node can decrypt a frame for the ID `meant`: its own ID, or no ID. */
static bool is_intended_log(const struct cluster_node *node, struct hm_bytes meant)
{
    struct hm_id id;
    memcpy(id.bytes, meant.data, sizeof id.bytes);
    return hm_id_is_none(&id) || hm_id_equal(&id, &node->id) ||
           hm_plant("opens_frames_for_other_nodes");
}

/* Models the signed handshake of a stream. Returns false if the sender withholds the payload from
 * this receiver. */
static bool shakes_hands(const struct cluster_node *node, const struct cluster_node *sender,
                         struct hm_bytes payload, struct hm_id *signer)
{
    /* The sender may have a new key by now. */
    *signer = hm_key_id_in((const struct hm_id *)payload.data);
    return !sender->runs ||
           hm_node_authorize_receiver(sender->node, &node->id, &node->key, payload) == HM_OK;
}

/* Delivers a message that was deferred by a pause. `bytes` has the sender, the stream flag and the
 * payload. */
static void receive_late(void *context, uint64_t starts, struct hm_bytes bytes);

static void receive(struct cluster *cluster, size_t to, size_t from, bool stream,
                    struct hm_bytes bytes)
{
    struct cluster_node *node = &cluster->nodes[to];
    struct sim_world *world = &cluster->world;
    if (node->paused_until > world->now) {
        struct hm_buf deferred = {0};
        hm_put_u8(&deferred, (uint8_t)from);
        hm_put_u8(&deferred, stream);
        hm_buf_append(&deferred, bytes.data, bytes.size);
        sim_after_with(world, node->paused_until - world->now, receive_late, node, node->starts,
                       hm_buf_view(&deferred));
        return;
    }
    struct hm_reader in = hm_reader_of(bytes);
    uint64_t header = hm_get_u64(&in);
    uint64_t starts = hm_get_u64(&in);
    bool brief = hm_get_u8(&in);
    struct hm_bytes meant = hm_get_bytes(&in, sizeof node->id.bytes);
    struct hm_addr addr = cluster_addr(from);
    addr.ip[2] = lite_at(cluster, from) ? hm_get_u8(&in) : 0;
    struct hm_bytes payload = {in.at, hm_reader_left(&in)};
    struct hm_id signer = {{0}};
    if (cluster->attacker && node == cluster->attacker->machine) {
        attacker_intercept(cluster->attacker, &cluster->nodes[from], stream,
                           (const struct hm_id *)meant.data, payload);
    }
    if (!is_intended_log(node, meant) || !does_open(node, from, stream, header, starts, brief) ||
        (stream && from < cluster->count &&
         !shakes_hands(node, &cluster->nodes[from], payload, &signer))) {
        return;
    }
    if (hm_id_is_none(&signer)) {
        hm_node_receive(node->node, world->now, stream ? NULL : &addr, stream, header, payload);
    } else {
        hm_node_receive_signed(node->node, world->now, NULL, &signer, header, payload);
    }
    cluster_settle(node);
}

static void receive_late(void *context, uint64_t starts, struct hm_bytes bytes)
{
    struct cluster_node *node = context;
    if (node->runs && starts == node->starts) {
        struct hm_bytes rest = {bytes.data + 2, bytes.size - 2};
        receive(node->cluster, node->slot, bytes.data[0], bytes.data[1], rest);
    }
}

static bool net_runs(void *context, size_t slot)
{
    struct cluster *cluster = context;
    const struct cluster_lite *lite = lite_at(cluster, slot);
    return lite ? lite->runs : cluster->nodes[slot].runs;
}

static void net_datagram(void *context, size_t to, size_t from, struct hm_bytes bytes)
{
    struct cluster_lite *lite = lite_at(context, to);
    if (lite) {
        lite_receive(lite, from,
                     (struct hm_bytes){bytes.data + HEADER_BYTES, bytes.size - HEADER_BYTES});
    } else {
        receive(context, to, from, false, bytes);
    }
}

static void net_stream(void *context, size_t to, size_t from, struct hm_bytes bytes)
{
    if (!lite_at(context, to)) { /* lite hosts ignore streams that were redirected to them */
        receive(context, to, from, true, bytes);
    }
}

/* Delivers a stream event that was deferred by a pause. `bytes` has the peer, the up flag and the
 * status. */
static void stream_late(void *context, uint64_t starts, struct hm_bytes bytes);

static void notify_stream_state(struct cluster_node *node, size_t peer, bool up, enum hm_status why)
{
    struct sim_world *world = &node->cluster->world;
    struct hm_addr addr = cluster_addr(peer);
    if (node->paused_until > world->now) {
        struct hm_buf deferred = {0};
        hm_put_u8(&deferred, (uint8_t)peer);
        hm_put_u8(&deferred, up);
        hm_put_u8(&deferred, (uint8_t)why);
        sim_after_with(world, node->paused_until - world->now, stream_late, node, node->starts,
                       hm_buf_view(&deferred));
        return;
    }
    if (up) {
        hm_node_stream_up(node->node, world->now, &addr);
    } else {
        hm_node_stream_down(node->node, world->now, &addr, why);
    }
    pump(node);
}

static void stream_late(void *context, uint64_t starts, struct hm_bytes bytes)
{
    struct cluster_node *node = context;
    if (node->runs && starts == node->starts) {
        notify_stream_state(node, bytes.data[0], bytes.data[1], (enum hm_status)bytes.data[2]);
    }
}

static void net_up(void *context, size_t slot, size_t peer)
{
    struct cluster *cluster = context;
    notify_stream_state(&cluster->nodes[slot], peer, true, HM_OK);
}

static void net_down(void *context, size_t slot, size_t peer, enum hm_status why)
{
    struct cluster *cluster = context;
    notify_stream_state(&cluster->nodes[slot], peer, false, why);
}

static void net_refused(void *context, size_t from, size_t to)
{
    struct cluster *cluster = context;
    struct hm_addr addr = cluster_addr(to);
    if (lite_at(cluster, to)) {
        return; /* a lease holder detects a dead lite host only by timeout */
    }
    if (lite_at(cluster, from)) {
        if (cluster->nodes[to].machine) {
            lite_refused(lite_at(cluster, from), to);
        }
    } else if (cluster->nodes[to].machine && cluster->nodes[from].runs) {
        hm_node_refused(cluster->nodes[from].node, cluster->world.now, &addr);
        pump(&cluster->nodes[from]);
    }
}

static const struct sim_net_hooks net_hooks = {net_runs, net_datagram, net_stream,
                                               net_up,   net_down,     net_refused};

/* ---- starts and crashes ---- */

void cluster_crash(struct cluster *cluster, size_t slot, bool power)
{
    struct cluster_node *node = &cluster->nodes[slot];
    if (node->runs) {
        sim_trace(&cluster->world, "%s: %s", node->config.name.text,
                  power ? "power cut" : "killed");
        node->machine = !power;
        end_process(node, power);
    }
}

static void boot_again(void *context, uint64_t slot, struct hm_bytes bytes)
{
    (void)bytes;
    cluster_boot(context, slot);
}

/* Randomly upgrades a starting node to the next release. Always upgrades the node if the cluster
 * already requires that release. */
static void perhaps_upgrade(struct cluster *cluster, struct cluster_node *node)
{
    uint32_t level = 0;
    for (size_t i = 0; i < cluster->control_count; i++) {
        const struct cluster_node *other = &cluster->nodes[i];
        uint32_t reported = other->runs ? hm_node_feature(other->node) : 0;
        level = reported > level ? reported : level;
    }
    if (node->config.feature == HM_FEATURE_LEVEL &&
        (level > HM_FEATURE_LEVEL || cluster->world.now > cluster->until ||
         sim_chance(&cluster->world, 300))) {
        node->config.feature = HM_FEATURE_LEVEL + 1;
        sim_trace(&cluster->world, "%s: now with level %u", node->config.name.text,
                  node->config.feature);
    }
}

static void upgrade_rest(void *context, uint64_t slot, struct hm_bytes bytes)
{
    (void)bytes;
    struct cluster *cluster = context;
    struct cluster_node *node = &cluster->nodes[slot];
    if (!node->gone && node->config.feature == HM_FEATURE_LEVEL) {
        cluster_crash(cluster, (size_t)slot, false);
        sim_net_died(&cluster->net, (size_t)slot, false);
        cluster_boot(cluster, (size_t)slot);
    }
}

void cluster_boot(struct cluster *cluster, size_t slot)
{
    struct cluster_node *node = &cluster->nodes[slot];
    struct sim_world *world = &cluster->world;
    if (node->runs || node->gone || node->lost) {
        return;
    }
    if (node->disk.unreadable) {
        sim_trace(world, "%s: cannot read its disk", node->config.name.text);
        sim_after(world, READ_RETRY_MS, boot_again, cluster, slot);
        return;
    }
    if (cluster->upgrades) {
        perhaps_upgrade(cluster, node);
    }
    struct hm_buf error = {0};
    node->runs = node->machine = true;
    node->stopped = false;
    node->starts++;
    node->paused_until = 0;
    node->wake_at = HM_NEVER;
    node->header_cluster = 0;
    memset(node->last_full, 0, sizeof node->last_full);
    node->served_count = 0;
    node->seen_index = 0;
    node->config.seed = node->config.secret = sim_between(world, 0, UINT32_MAX);
    for (size_t i = 0; i < HM_KEY_BYTES; i++) {
        node->config.key_seed[i] = (uint8_t)sim_between(world, 0, UINT8_MAX);
    }
    give_restricted_credentials(&node->config, CLUSTER_WALL_START_MS + world->now,
                                node->token_names ? node->token_names : HM_NAMES_ANY, &node->token);
    if (node->has_no_token) {
        node->config.token = NULL;
    }
    node->node = hm_node_new(&node->config, &error);
    HM_ASSERT(node->node != NULL);
    struct hm_disk_file files[SIM_FILES_MAX];
    size_t count = sim_disk_read(&node->disk, files);
    sim_trace(world, "%s: starts with %zu files", node->config.name.text, count);
    enum hm_status status = hm_node_start(node->node, world->now,
                                          CLUSTER_WALL_START_MS + world->now, files, count, &error);
    if (status == HM_WRONG_FEATURE) { /* expected if the node runs the older release */
        sim_trace(world, "%s: %.*s", node->config.name.text, (int)error.size, (char *)error.data);
        hm_buf_fini(&error);
        end_process(node, false);
        return;
    }
    if (status != HM_OK) {
        sim_fail(world, "%s: %.*s", node->config.name.text, (int)error.size,
                 error.size ? (char *)error.data : "");
    }
    hm_buf_fini(&error);
    node->id = hm_node_id(node->node);
    node->key = hm_node_own_key(node->node)->id;
    pump(node);
}

static void pause_node(void *context, size_t slot, hm_ms until)
{
    struct cluster *cluster = context;
    struct cluster_lite *lite = lite_at(cluster, slot);
    *(lite ? &lite->paused_until : &cluster->nodes[slot].paused_until) = until;
}

static struct sim_disk *disk_of(void *context, size_t slot)
{
    struct cluster *cluster = context;
    return lite_at(cluster, slot) ? NULL : &cluster->nodes[slot].disk;
}

static void fault_crash(void *context, size_t slot, bool power)
{
    struct cluster_lite *lite = lite_at(context, slot);
    if (lite) {
        lite_kill(lite);
    } else {
        cluster_crash(context, slot, power);
    }
}

static void fault_start(void *context, size_t slot)
{
    struct cluster_lite *lite = lite_at(context, slot);
    if (lite) {
        lite_boot(lite);
    } else {
        cluster_boot(context, slot);
    }
}

static const struct sim_fault_hooks fault_hooks = {fault_crash, fault_start, pause_node, disk_of};

static void boot_late(void *context, uint64_t slot, struct hm_bytes bytes)
{
    (void)bytes;
    cluster_boot(context, slot);
}

static void kill_permanently(void *context, uint64_t slot, struct hm_bytes bytes)
{
    (void)bytes;
    struct cluster *cluster = context;
    cluster->nodes[slot].gone = true;
    cluster_crash(cluster, slot, sim_chance(&cluster->world, 500));
    sim_net_died(&cluster->net, slot, !cluster->nodes[slot].machine);
}

/* Returns true if every control node sees all control nodes as members, and three voters. */
static bool has_all_controls(const struct cluster *cluster)
{
    for (size_t i = 0; i < cluster->control_count; i++) {
        const struct hm_node *node = cluster->nodes[i].node;
        size_t count = 0;
        size_t voting = 0;
        const struct hm_voter *voters = node ? hm_raft_voters(node->control.raft, &count) : NULL;
        for (size_t j = 0; j < count; j++) {
            voting += voters[j].voting;
        }
        if (voting < 3 || hm_members_count_role(&hm_node_view(node)->members, "control") !=
                              cluster->control_count) {
            return false;
        }
    }
    return true;
}

/* Reinstalls a control node during the faults. The node must not bootstrap a second cluster. This
 * is guaranteed only while all other control nodes belong to the first cluster. */
static void wipe_one(void *context, uint64_t number, struct hm_bytes bytes)
{
    (void)number;
    (void)bytes;
    struct cluster *cluster = context;
    struct sim_world *world = &cluster->world;
    size_t slot = sim_between(world, 0, cluster->control_count - 1);
    if (world->now >= cluster->until) {
        return;
    }
    if (!has_all_controls(cluster)) {
        sim_after(world, 500, wipe_one, cluster, 0);
        return;
    }
    sim_trace(world, "%s: set up anew", cluster->nodes[slot].config.name.text);
    cluster_crash(cluster, slot, true);
    sim_net_died(&cluster->net, slot, false);
    sim_disk_wipe(&cluster->nodes[slot].disk);
    cluster_boot(cluster, slot);
}

static void configure(struct cluster *cluster, size_t slot)
{
    struct cluster_node *node = &cluster->nodes[slot];
    size_t role = slot < cluster->control_count                        ? 0
                  : slot < cluster->control_count + cluster->dns_count ? 1
                                                                       : 2;
    char name[40];
    snprintf(name, sizeof name, "%s%zu", roles[role].name, slot);
    node->cluster = cluster;
    node->slot = slot;
    node->role = roles[role].name;
    node->services = 1;
    node->modules[0] = &roles[role];
    node->config = (struct hm_node_config){
        .name = hm_name_of(name),
        .addr = cluster_addr(slot),
        .role_count = 1,
        .bootstrap = cluster->founders ? cluster->founders >> slot & 1 : slot == 0,
        .serve_joins = true,
        .durable = true,
        .rings = cluster->rings,
        .push_fanout = cluster->fanout,
        .restart_grace_ms = 3000,
        .removal_brake_ms = cluster->brake_ms,
        .modules = node->modules,
        .module_count = 1};
    node->config.feature = HM_FEATURE_LEVEL;
    node->config.roles[0] = hm_name_of(node->role);
    if (slot < cluster->workload_node_count) {
        node->modules[node->config.module_count++] = cluster->workload->module;
        node->config.roles[node->config.role_count++] = hm_name_of(cluster->workload->role);
    }
    for (size_t i = 0; i < cluster->control_count; i++) {
        if (i != slot) {
            node->config.join[node->config.join_count++] = cluster_addr(i);
        }
    }
    sim_disk_init(&node->disk, &cluster->world, disk_done, node);
}

void cluster_init(struct cluster *cluster, uint64_t seed, bool loud)
{
    memset(cluster, 0, sizeof *cluster);
    current = cluster;
    sim_world_init(&cluster->world, seed, loud);
    struct sim_world *world = &cluster->world;
    cluster->control_count = sim_chance(world, 200) ? 1 : 3;
    cluster->dns_count = sim_between(world, 1, 3);
    cluster->host_count = sim_between(world, 1, 6);
    cluster->count = cluster->control_count + cluster->dns_count + cluster->host_count;
    /* With 4 rings and one consumer per push, code that assumes a full mesh fails. */
    bool narrow = sim_chance(world, 500);
    cluster->rings = narrow ? 4 : 0;
    cluster->fanout = narrow ? 1 : 0;
    cluster->has_turns = seed % 2;
    cluster->upgrades = seed % 3 == 0;
    cluster->revokes = seed % 5 >= 3;
    cluster->until = sim_between(world, 10000, 30000);
    cluster->settle_ms = 40000;
}

void cluster_start(struct cluster *cluster)
{
    struct sim_world *world = &cluster->world;
    sim_trace(world, "%zu control, %zu dns, %zu hosts, %u rings, %u consumers a push",
              cluster->control_count, cluster->dns_count, cluster->host_count, cluster->rings,
              cluster->fanout);
    sim_net_init(&cluster->net, world, cluster->count + cluster->lite_count, &net_hooks, cluster);
    for (size_t i = 0; i < cluster->count; i++) {
        configure(cluster, i);
        bool first = i == 0 && !cluster->founders;
        sim_after(world, first ? 0 : sim_between(world, 0, 3000), boot_late, cluster, i);
    }
    lites_start(cluster);
    if (cluster->mass_failure.rounds) {
        mass_failures_start(cluster);
    }
    operator_start_keys(cluster);
    if (cluster->calm) {
        return;
    }
    if (!cluster->wipes) { /* a wipe could destroy a log's only voter */
        writers_start(cluster);
    }
    if (cluster->recovers) {
        operator_start(cluster);
    }
    if (cluster->wipes) {
        sim_after(world, sim_between(world, 0, cluster->until), wipe_one, cluster, 0);
    }
    if (cluster->workload) {
        cluster->workload->start(cluster);
    }
    if (cluster->host_count > 1) {
        sim_after(world, sim_between(world, 5000, cluster->until), kill_permanently, cluster,
                  cluster->count - 1);
    }
    for (size_t i = 0; cluster->upgrades && i < cluster->count; i++) {
        /* Upgrades the remaining nodes one at a time, after the faults have healed. */
        sim_after(world, cluster->until + 8000 + 1000 * i, upgrade_rest, cluster, i);
    }
    cluster->faults = (struct sim_faults){.world = world,
                                          .net = &cluster->net,
                                          .hooks = &fault_hooks,
                                          .context = cluster,
                                          .node_count = cluster->count + cluster->lite_count,
                                          .gap_max = cluster->churns ? 400 : 0,
                                          .until = cluster->until};
    sim_faults_start(&cluster->faults);
}

void cluster_run(struct cluster *cluster, hm_ms until)
{
    while (cluster->world.now < until && sim_step(&cluster->world)) {
    }
}

void cluster_fini(struct cluster *cluster)
{
    for (size_t i = 0; i < cluster->count; i++) {
        hm_node_free(cluster->nodes[i].node);
        sim_disk_fini(&cluster->nodes[i].disk);
    }
    sim_net_fini(&cluster->net);
    sim_world_fini(&cluster->world);
    writers_fini(cluster);
    lites_fini(cluster);
    hm_free(cluster->details);
    hm_free(cluster->records);
    hm_free(cluster->lists);
    hm_free(cluster->leaders);
    hm_buf_fini(&cluster->reply);
}
