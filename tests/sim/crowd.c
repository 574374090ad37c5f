#include "tests/sim/crowd.h"

#include "core/base/assert.h"
#include "core/base/memory.h"
#include "tests/sim/crowd_net.h"
#include "tests/sim/signature_cache.h"
#include "tests/test_keys.h"

#include <hivemind/module.h>

#include <stdio.h>
#include <string.h>
#include <time.h>

#define COMMAND_CONNECTION 1u
/* A socket buffer of Linux's default maximum size (net.core.rmem_max) holds this many datagrams. */
#define SOCKET_DATAGRAMS_MAX 512u
/* The transport's default limit on connections that wait for their handshake. */
#define UNAUTHENTICATED_MAX 1024u
/* A disk syncs in 0.5 to 4 ms, and writes 200 MB per second. */
#define SYNC_MIN_US       500u
#define SYNC_MAX_US       4000u
#define DISK_BYTES_PER_US 200u

/* The transport's budgets in one turn (core/io/transport/datagram.c, stream_in.c). A key agreement
 * counts as several datagrams. */
#define TURN_DATAGRAMS      256u
#define AGREEMENT_DATAGRAMS 4u
#define TURN_ACCEPTS        64u
#define UNKNOWN_NS          5000000u
#define CONTROL_NS          50000000u /* for two senders */
#define KNOWN_NS            10000000u
#define SLOTS               64u /* after KNOWN_NS, each slot of known senders has SLOT_NS more */
#define SLOT_NS             250000u

struct hm_addr crowd_addr(uint32_t slot)
{
    uint32_t number = slot + 1;
    return (struct hm_addr){
        .family = 4,
        .ip = {10, (uint8_t)(number >> 16), (uint8_t)(number >> 8), (uint8_t)number},
        .port = 9610};
}

uint32_t crowd_slot(const struct hm_addr *addr)
{
    return ((uint32_t)addr->ip[1] << 16 | (uint32_t)addr->ip[2] << 8 | addr->ip[3]) - 1;
}

/* ---- the output of a node ---- */

static void queue_frame(struct crowd_node *node, const struct hm_io_action *action)
{
    struct crowd *crowd = node->crowd;
    uint32_t slot = crowd_slot(&action->addr);
    HM_ASSERT(slot < crowd->count);
    struct crowd_input *frame = crowd_input_new(action->stream ? CROWD_MESSAGE : CROWD_DATAGRAM,
                                                &crowd->nodes[slot], action->bytes);
    frame->to = action->to;
    frame->is_brief = action->brief;
    frame->number = node->mark;
    crowd->counters.messages++;
    crowd_queue_add(&crowd->outgoing, frame);
}

static void submit_batch(struct crowd_node *node, const struct hm_io_action *action)
{
    uint64_t write_us =
        HM_SUM(action->ops, action->op_count, op, op->bytes.size) / DISK_BYTES_PER_US;
    node->disk.latency_min = SYNC_MIN_US + write_us;
    node->disk.latency_max = SYNC_MAX_US + write_us;
    sim_disk_submit(&node->disk, action->ops, action->op_count, action->number);
}

static void drain_actions(struct crowd_node *node)
{
    struct crowd *crowd = node->crowd;
    struct hm_io_action action;
    while (hm_node_output(node->node, &action)) {
        if (action.kind == HM_IO_ACTION_SEND) {
            queue_frame(node, &action);
        } else if (action.kind == HM_IO_ACTION_HOLD) {
            crowd_net_hold(node, &action.addr, action.hold);
        } else if (action.kind == HM_IO_ACTION_DISK) {
            submit_batch(node, &action);
        } else if (action.kind == HM_IO_ACTION_CLUSTER) {
            node->mark = action.number;
        } else if (action.kind == HM_IO_ACTION_READY) {
            node->is_ready = true;
        } else if (action.kind == HM_IO_ACTION_REPLY) {
            hm_buf_set(&crowd->reply, action.bytes);
        } else if (action.kind == HM_IO_ACTION_LOG && crowd->on_log) {
            crowd->on_log(node, action.level, action.bytes);
        } else if (action.kind == HM_IO_ACTION_LOG) {
            sim_trace(&crowd->world, "%s: %.*s", node->config.name.text, HM_TEXT(action.bytes));
        }
    }
}

/* ---- the input of a node ---- */

void crowd_charge(struct crowd_node *node, uint64_t ns)
{
    node->turn_ns += node->is_timed ? ns * node->crowd->slowdown : 0;
}

static void receive_payload(struct crowd_node *node, const struct crowd_input *input)
{
    const struct crowd_costs *costs = &node->crowd->costs;
    struct hm_addr from = crowd_addr(input->peer->slot);
    bool is_stream = input->kind == CROWD_MESSAGE;
    crowd_charge(node, is_stream ? costs->message_ns + costs->kib_ns * input->size / 1024
                                 : costs->datagram_ns + input->is_first * costs->agreement_ns);
    if (hm_id_is_none(&input->to) || hm_id_equal(&input->to, &node->id)) {
        receive_frame(node->node, crowd_now(node->crowd), &from, is_stream, input->number,
                      (struct hm_bytes){input->bytes, input->size});
    }
}

/* Like the daemon, drains the actions immediately after a report about a stream. */
static void handle_input(struct crowd_node *node, const struct crowd_input *input)
{
    hm_ms now = crowd_now(node->crowd);
    struct hm_addr peer = crowd_addr(input->peer->slot);
    switch (input->kind) {
    case CROWD_DATAGRAM:
    case CROWD_MESSAGE:
        receive_payload(node, input);
        break;
    case CROWD_ACCEPT:
        crowd_charge(node, node->crowd->costs.handshake_ns);
        crowd_net_accept(node, input);
        break;
    case CROWD_GREETING:
        if (crowd_net_open(node, input)) {
            crowd_charge(node, node->crowd->costs.handshake_ns);
            hm_node_stream_up(node->node, now, &peer);
            drain_actions(node);
        }
        break;
    case CROWD_STREAM_DOWN:
        hm_node_stream_down(node->node, now, &peer, input->status);
        drain_actions(node);
        break;
    case CROWD_REFUSED:
        hm_node_refused(node->node, now, &peer);
        drain_actions(node);
        break;
    case CROWD_DISK_DONE:
        hm_node_disk_done(node->node, now, input->number, input->status);
        break;
    case CROWD_COMMAND:
        hm_node_control_owner(node->node, now, COMMAND_CONNECTION,
                              (struct hm_bytes){input->bytes, input->size});
        break;
    case CROWD_CALL:
        hm_node_set_wall(node->node, now, CROWD_WALL_MS + now);
        input->call(node);
        node->is_due = true;
        break;
    }
}

/* ---- the event loop ---- */

static uint64_t read_cpu_ns(const struct crowd_node *node)
{
    struct timespec used = {0};
    if (node->is_timed && node->crowd->measures_cpu) {
        clock_gettime(CLOCK_THREAD_CPUTIME_ID, &used);
    }
    return (uint64_t)used.tv_sec * 1000000000 + (uint64_t)used.tv_nsec;
}

static void request_turn(struct crowd_node *node);
static void set_wake(struct crowd_node *node);

static void wake(void *context, uint64_t starts, struct hm_bytes)
{
    struct crowd_node *node = context;
    hm_ms now = crowd_now(node->crowd);
    if (starts != node->starts || node->wake_at > now) {
        return;
    }
    node->wake_at = HM_NEVER;
    if (node->deadline > now) {
        set_wake(node);
    } else {
        node->is_due = true;
        request_turn(node);
    }
}

static void set_wake(struct crowd_node *node)
{
    struct sim_world *world = &node->crowd->world;
    if (node->deadline < node->wake_at) {
        node->wake_at = node->deadline;
        sim_after(world, node->deadline * CROWD_MS - world->now, wake, node, node->starts);
    }
}

/* Sends the output of the turn, which has cost `turn_ns` so far. */
static void end_turn(struct crowd_node *node)
{
    struct crowd *crowd = node->crowd;
    while (crowd->outgoing.count) {
        crowd_net_send(node, crowd_queue_take(&crowd->outgoing));
    }
    node->backlog_ms = hm_handshake_budget_end_turn(&node->handshakes);
    node->cpu_ns += node->turn_ns;
    node->longest_turn_ns = hm_max(node->longest_turn_ns, node->turn_ns);
    node->busy_until = crowd->world.now + node->turn_ns / 1000;
    if (crowd->after_turn) {
        crowd->after_turn(node);
    }
    node->turn_ns = 0;
    set_wake(node);
}

/* Returns a clock, in nanoseconds, whose advance within a turn is the cost of that turn. */
static uint64_t read_cost_ns(const struct crowd_node *node)
{
    uint64_t signatures_ns = sim_signature_cache_hits() * node->crowd->costs.signature_ns;
    return node->turn_ns + (read_cpu_ns(node) + signatures_ns) * node->crowd->slowdown;
}

static bool is_from_unknown_node(const struct crowd_node *node, const struct crowd_input *input)
{
    struct hm_id key = hm_key_id_in(&input->peer->id);
    return input->kind == CROWD_MESSAGE && !hm_node_knows_peer(node->node, &input->peer->id, &key);
}

static void read_counted(struct crowd_node *node, enum crowd_inbox inbox, size_t budget)
{
    for (size_t used = 0; used < budget && node->inboxes[inbox].count;) {
        HM_AUTO_FREE struct crowd_input *input = crowd_queue_take(&node->inboxes[inbox]);
        used += input->is_first ? AGREEMENT_DATAGRAMS : 1;
        handle_input(node, input);
    }
}

/* A message whose sender has become known in the meantime changes its inbox. */
static void read_timed(struct crowd_node *node, enum crowd_inbox inbox, uint64_t budget_ns)
{
    for (uint64_t used_ns = 0; used_ns < budget_ns && node->inboxes[inbox].count;) {
        HM_AUTO_FREE struct crowd_input *input = crowd_queue_take(&node->inboxes[inbox]);
        if (inbox == CROWD_INBOX_UNKNOWN && !is_from_unknown_node(node, input)) {
            crowd_queue_add(&node->inboxes[CROWD_INBOX_KNOWN], input);
            input = NULL;
            continue;
        }
        uint64_t began_ns = read_cost_ns(node);
        handle_input(node, input);
        used_ns += read_cost_ns(node) - began_ns;
    }
}

static bool is_from_priority_address(const struct crowd_node *node, const struct crowd_input *input)
{
    return hm_node_is_priority_address(node->node, &input->peer->config.addr);
}

static void queue_handshake(struct crowd_node *node, struct crowd_input *input)
{
    input->queued_at = crowd_now(node->crowd);
    input->has_priority = is_from_priority_address(node, input);
    crowd_queue_add(&node->inboxes[CROWD_INBOX_HANDSHAKES], input);
}

/* The model performs both steps of an incoming handshake together. */
static void read_handshakes(struct crowd_node *node)
{
    struct crowd_queue *queue = &node->inboxes[CROWD_INBOX_HANDSHAKES];
    for (size_t left = queue->count; left > 0; left--) {
        struct crowd_input *input = crowd_queue_take(queue);
        enum hm_handshake_step step =
            input->kind == CROWD_ACCEPT ? HM_HANDSHAKE_ACCEPT : HM_HANDSHAKE_CONNECT;
        hm_ms age_ms = crowd_now(node->crowd) - input->queued_at;
        enum hm_handshake_decision decision =
            hm_handshake_budget_request(&node->handshakes, step, age_ms, input->has_priority);
        if (decision == HM_HANDSHAKE_WAIT) {
            crowd_queue_add(queue, input);
            continue;
        }
        if (decision == HM_HANDSHAKE_RUN) {
            uint64_t began_ns = read_cost_ns(node);
            handle_input(node, input);
            hm_handshake_budget_charge(&node->handshakes, step,
                                       (read_cost_ns(node) - began_ns) / 1000);
        } else {
            crowd_net_reject(input);
        }
        hm_free(input);
    }
}

static size_t count_unauthenticated(const struct crowd_queue *handshakes)
{
    size_t count = 0;
    for (const struct crowd_input *input = handshakes->first; input; input = input->next) {
        count += input->kind == CROWD_ACCEPT;
    }
    return count;
}

/* Closes the oldest connections that exceed the limit, as the transport does. */
static void limit_unauthenticated(struct crowd_queue *handshakes)
{
    size_t accepted = count_unauthenticated(handshakes);
    for (size_t left = handshakes->count; left > 0; left--) {
        struct crowd_input *input = crowd_queue_take(handshakes);
        if (input->kind == CROWD_ACCEPT && accepted > UNAUTHENTICATED_MAX) {
            accepted--;
            crowd_net_reject(input);
            hm_free(input);
        } else {
            crowd_queue_add(handshakes, input);
        }
    }
}

static void accept_connections(struct crowd_node *node)
{
    struct crowd_queue *backlog = &node->inboxes[CROWD_INBOX_BACKLOG];
    struct crowd_queue *handshakes = &node->inboxes[CROWD_INBOX_HANDSHAKES];
    size_t budget = hm_max(count_unauthenticated(handshakes) / 2, TURN_ACCEPTS);
    for (size_t i = 0; i < budget && backlog->count; i++) {
        queue_handshake(node, crowd_queue_take(backlog));
    }
    limit_unauthenticated(handshakes);
}

static void read_inboxes(struct crowd_node *node)
{
    read_counted(node, CROWD_INBOX_DATAGRAMS, TURN_DATAGRAMS);
    accept_connections(node);
    read_handshakes(node);
    read_timed(node, CROWD_INBOX_UNKNOWN, UNKNOWN_NS);
    read_timed(node, CROWD_INBOX_CONTROL, CONTROL_NS);
    read_timed(node, CROWD_INBOX_KNOWN, KNOWN_NS);
    for (uint32_t slot = 0; slot < SLOTS && node->inboxes[CROWD_INBOX_KNOWN].count; slot++) {
        read_timed(node, CROWD_INBOX_KNOWN, SLOT_NS);
    }
    read_counted(node, CROWD_INBOX_REST, SIZE_MAX);
}

/* Runs one iteration of the event loop, with `input` (may be NULL) and the waiting input. */
static void run_turn(struct crowd_node *node, const struct crowd_input *input)
{
    const struct crowd_costs *costs = &node->crowd->costs;
    hm_ms now = crowd_now(node->crowd);
    uint64_t hits = sim_signature_cache_hits();
    uint64_t began_ns = read_cpu_ns(node);
    if (input) {
        handle_input(node, input);
    }
    read_inboxes(node);
    if (node->is_due) {
        node->is_due = false;
        hm_node_tick(node->node, now);
    }
    drain_actions(node);
    node->deadline = hm_max(hm_node_deadline(node->node), now + 1);
    crowd_charge(node, read_cpu_ns(node) - began_ns + costs->turn_ns +
                           (sim_signature_cache_hits() - hits) * costs->signature_ns);
    end_turn(node);
    if (HM_FIND(node->inboxes, CROWD_INBOXES, inbox, inbox->count)) {
        request_turn(node);
    }
}

static void run_scheduled_turn(void *context, uint64_t starts, struct hm_bytes)
{
    struct crowd_node *node = context;
    if (starts == node->starts) {
        node->has_turn = false;
        run_turn(node, NULL);
    }
}

static bool is_busy(const struct crowd_node *node)
{
    return node->has_turn || node->busy_until > node->crowd->world.now;
}

static void request_turn(struct crowd_node *node)
{
    struct sim_world *world = &node->crowd->world;
    if (!is_busy(node)) {
        run_turn(node, NULL);
    } else if (!node->has_turn) {
        node->has_turn = true;
        sim_after(world, node->busy_until - world->now, run_scheduled_turn, node, node->starts);
    }
}

static enum crowd_inbox choose_inbox(const struct crowd_node *node, const struct crowd_input *input)
{
    struct hm_id key = hm_key_id_in(&input->peer->id);
    switch (input->kind) {
    case CROWD_DATAGRAM:
        return CROWD_INBOX_DATAGRAMS;
    case CROWD_ACCEPT:
        return CROWD_INBOX_BACKLOG;
    case CROWD_GREETING:
        return CROWD_INBOX_HANDSHAKES;
    case CROWD_MESSAGE:
        if (is_from_unknown_node(node, input)) {
            return is_from_priority_address(node, input) ? CROWD_INBOX_CONTROL
                                                         : CROWD_INBOX_UNKNOWN;
        }
        return hm_node_is_control_key(node->node, &key) ? CROWD_INBOX_CONTROL : CROWD_INBOX_KNOWN;
    default:
        return CROWD_INBOX_REST;
    }
}

static void add_to_inbox(struct crowd_node *node, const struct crowd_input *input)
{
    enum crowd_inbox inbox = choose_inbox(node, input);
    if (inbox == CROWD_INBOX_DATAGRAMS && node->inboxes[inbox].count == SOCKET_DATAGRAMS_MAX) {
        node->crowd->counters.overflows++;
        return;
    }
    size_t size = sizeof *input + input->size;
    struct crowd_input *copy = memcpy(hm_resize(NULL, 1, size), input, size);
    if (inbox == CROWD_INBOX_HANDSHAKES) {
        queue_handshake(node, copy);
    } else {
        crowd_queue_add(&node->inboxes[inbox], copy);
    }
    request_turn(node);
}

static void arrive(void *context, uint64_t, struct hm_bytes bytes)
{
    struct crowd_node *node = context;
    const struct crowd_input *input = (const struct crowd_input *)(const void *)bytes.data;
    if (!node->runs && !node->silent && input->kind == CROWD_DATAGRAM) {
        crowd_deliver(input->peer, crowd_input_new(CROWD_REFUSED, node, (struct hm_bytes){0}),
                      node->crowd->latency_us);
    } else if (!node->runs || (input->starts && input->starts != node->starts)) {
        return;
    } else if (is_busy(node)) {
        add_to_inbox(node, input);
    } else {
        run_turn(node, input);
    }
}

void crowd_deliver(struct crowd_node *node, struct crowd_input *input, uint64_t delay_us)
{
    sim_after_with(&node->crowd->world, delay_us, arrive, node, 0,
                   (struct hm_bytes){(const uint8_t *)input, sizeof *input + input->size});
}

static void deliver_now(struct crowd_node *node, struct crowd_input *input)
{
    input->starts = node->starts;
    crowd_deliver(node, input, 0);
}

static void on_disk_done(void *context, uint64_t number, enum hm_status status)
{
    struct crowd_input *input = crowd_input_new(CROWD_DISK_DONE, context, (struct hm_bytes){0});
    input->number = number;
    input->status = status;
    deliver_now(context, input);
}

void crowd_command(struct crowd_node *node, const struct hm_message *message)
{
    HM_LOCAL(hm_buf, bytes);
    hm_message_encode(&bytes, message);
    hm_buf_clear(&node->crowd->reply);
    deliver_now(node, crowd_input_new(CROWD_COMMAND, node, hm_buf_view(&bytes)));
}

void crowd_post_call(struct crowd_node *node, crowd_call *call)
{
    struct crowd_input *input = crowd_input_new(CROWD_CALL, node, (struct hm_bytes){0});
    input->call = call;
    deliver_now(node, input);
}

static void set_flag(void *context, uint64_t, struct hm_bytes)
{
    *(bool *)context = true;
}

void crowd_run(struct crowd *crowd, hm_ms ms)
{
    bool is_over = false; /* the event outlives this call only in a failed run, and never fires */
    sim_after(&crowd->world, ms * CROWD_MS, set_flag, &is_over, 0);
    while (!is_over && sim_step(&crowd->world)) {
    }
}

/* ---- processes ---- */

void crowd_boot(struct crowd_node *node)
{
    struct crowd *crowd = node->crowd;
    HM_LOCAL(hm_buf, error);
    struct hm_disk_file files[SIM_FILES_MAX];
    struct hm_token token;
    HM_ASSERT(!node->runs);
    node->runs = true;
    node->starts++;
    node->wake_at = HM_NEVER;
    node->config.seed = sim_between(&crowd->world, 0, UINT32_MAX);
    memcpy(node->config.key_seed, &node->slot, sizeof node->slot);
    if (node->token) {
        pin_test_root(&node->config);
        node->config.token = node->token;
    } else {
        give_credentials(&node->config, 0, &token);
    }
    size_t count = sim_disk_read(&node->disk, files);
    uint64_t began_ns = read_cpu_ns(node);
    node->node = hm_node_new(&node->config, &error);
    HM_ASSERT(node->node != NULL);
    hm_node_set_log_level(node->node, crowd->world.loud ? HM_LOG_DEBUG
                                      : node->is_timed  ? HM_LOG_INFO
                                                        : HM_LOG_ERROR);
    enum hm_status status = hm_node_start(node->node, crowd_now(crowd),
                                          CROWD_WALL_MS + crowd_now(crowd), files, count, &error);
    HM_ASSERT(status == HM_OK);
    node->id = hm_node_id(node->node);
    /* As in the daemon, the startup delays the first turn, but is not a turn itself. */
    uint64_t startup_ns = (read_cpu_ns(node) - began_ns) * crowd->slowdown;
    node->cpu_ns += startup_ns;
    node->busy_until = crowd->world.now + startup_ns / 1000;
    request_turn(node);
}

static void boot_later(void *context, uint64_t, struct hm_bytes)
{
    crowd_boot(context);
}

void crowd_boot_after(struct crowd_node *node, uint64_t delay_us)
{
    sim_after(&node->crowd->world, delay_us, boot_later, node, 0);
}

static void end_process(struct crowd_node *node)
{
    hm_node_free(node->node);
    node->node = NULL;
    HM_EACH(node->inboxes, CROWD_INBOXES, inbox) {
        crowd_queue_clear(inbox);
    }
}

void crowd_kill(struct crowd_node *node, bool silent)
{
    sim_trace(&node->crowd->world, "%s: %s", node->config.name.text, silent ? "silent" : "killed");
    node->runs = node->is_ready = node->is_due = node->has_turn = false;
    node->silent = silent;
    node->starts++;
    node->mark = 0;
    end_process(node);
    crowd_net_kill(node);
    sim_disk_crash(&node->disk, silent);
}

/* ---- the crowd ---- */

void crowd_add_role(struct crowd_node *node, const struct hm_module *module,
                    const struct hm_conf_node *section)
{
    struct hm_node_config *config = &node->config;
    HM_ASSERT(config->module_count < CROWD_MODULES_MAX);
    if (config->module_count == 0) {
        char name[HM_NAME_MAX + 1];
        snprintf(name, sizeof name, "%s%u", module->name, node->slot);
        config->name = hm_name_of(name);
    }
    node->sections[config->module_count] = section;
    node->modules[config->module_count++] = module;
    config->roles[config->role_count++] = hm_name_of(module->roles[0]);
}

void crowd_init(struct crowd *crowd, uint64_t seed, bool loud, uint32_t count,
                uint32_t control_count)
{
    *crowd = (struct crowd){.nodes = hm_alloc(count, sizeof *crowd->nodes),
                            .count = count,
                            .latency_us = CROWD_MS,
                            .loss_permille = 5,
                            .slowdown = 1};
    sim_world_init(&crowd->world, seed, loud);
    for (uint32_t slot = 0; slot < count; slot++) {
        struct crowd_node *node = &crowd->nodes[slot];
        node->crowd = crowd;
        node->slot = slot;
        node->handshakes = (struct hm_handshake_budget){.turn_us = HM_HANDSHAKE_TURN_US,
                                                        .timeout_ms = CROWD_HANDSHAKE_MS};
        node->backlog_counter = (struct hm_node_counter){HM_NODE_BACKLOG, &node->backlog_ms};
        node->config = (struct hm_node_config){.addr = crowd_addr(slot),
                                               .bootstrap = slot == 0,
                                               .serve_joins = true,
                                               .durable = true,
                                               .counters = &node->backlog_counter,
                                               .counter_count = 1,
                                               .modules = node->modules,
                                               .sections = node->sections};
        for (uint32_t control = 0; control < control_count; control++) {
            if (control != slot) {
                node->config.join_entry[node->config.join_count] = (uint8_t)control;
                node->config.join[node->config.join_count++] = crowd_addr(control);
            }
        }
        sim_disk_init(&node->disk, &crowd->world, on_disk_done, node);
    }
}

void crowd_fini(struct crowd *crowd)
{
    HM_FREE_ALL(crowd->nodes, crowd->count, node, (end_process(node), sim_disk_fini(&node->disk)));
    crowd_net_fini(crowd);
    hm_buf_fini(&crowd->reply);
    sim_world_fini(&crowd->world);
}
