/* Fuzzes a complete node with one hostile peer that has the cluster key. The node receives
 * commands, messages from that peer and from an unknown sender, and broken streams, while time
 * passes. It must keep running with bounded memory, and still report its status. The input is a
 * script: an event kind (u8), then its data. In messages, MARK and a number are replaced by the
 * ID with that number, which a fuzzer could not guess.
 *
 * Each input runs twice: with a control node as the peer, and as the sender class that the
 * input's last byte selects. HM_FUZZ_SENDER=NAME runs only the class with that name in
 * `attackers`. */
#include "core/base/assert.h"
#include "core/base/memory.h"
#include "core/conf/tree.h"
#include "core/node/catalog/catalog.h"
#include "core/node/runtime/envelope.h"
#include "core/node/runtime/inbound_policy.h"
#include "core/node/runtime/module_internal.h"
#include "core/private_api/host_calls.h"
#include "core/state/authorization/authorization.h"
#include "core/state/state.h"
#include "core/state/view/view.h"
#include "tests/node_inside.h"
#include "tests/publish_config.h"
#include "tests/test_keys.h"

#include <stdlib.h>
#include <string.h>

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

#define MARK              0xf5
#define CONNECTION        7u /* the connection for commands */
#define STATUS_CONNECTION 8u /* the connection for the final status request */
#define ACTS_MAX          20000u
#define STEPS_MAX         64u
#define TICKS_MAX         50u
#define LOW_KINDS_END     220u /* a larger byte selects a message from HIGH_KINDS on */
#define HIGH_KINDS        320u
#define CLUSTER           99u /* ID of the cluster that a non-control node joins */
#define ACT_BYTES_MAX     (8u << 20)
#define STATUS_CALL       77u

enum { NODE, MEMBER, STRANGER, IDS };
enum {
    COMMAND,
    COMMAND_MADE,
    PAYLOAD,
    PAYLOAD_MADE,
    TIME,
    STREAM_UP,
    STREAM_DOWN,
    REFUSED,
    CLOSED
};
#define EVENTS (CLOSED + 1)

/* The class of the peer MEMBER. With a local class, commands have that class and the peer is a
 * host.
 */
static const struct attacker {
    const char *name;
    enum hm_sender_class class;
} attackers[] = {
    {"control", HM_SENDER_CONTROL},   {"reader", HM_SENDER_READER},
    {"host", HM_SENDER_HOST},         {"revoked", HM_SENDER_REVOKED},
    {"unknown", HM_SENDER_UNKNOWN},   {"unverified", HM_SENDER_UNVERIFIED},
    {"lite", HM_SENDER_LITE},         {"user", HM_SENDER_LOCAL_USER},
    {"owner", HM_SENDER_LOCAL_OWNER}, {"federation", HM_SENDER_OTHER_CLUSTER},
};

struct world {
    enum hm_sender_class class;
    struct hm_node *node;
    hm_ms now;
    uint64_t cluster;
    struct hm_id ids[IDS];
    uint64_t reach_call;
    uint64_t join_call; /* call number of the node's last join request */
    bool stopped;
    bool reported; /* a status_reply was sent on ASKING */
};

/* ---- a module of every kind of role ---- */

static const char *const roles[] = {"control", "dns", "host", NULL};
static const char *const dns_role[] = {"dns", NULL};

static enum hm_status start_host(struct hm_module_ctx *ctx, struct hm_buf *error)
{
    struct hm_service web = {.name = hm_name_of("web"), .port = 80, .weight = 1};
    (void)error;
    hm_module_publish_config(ctx, &(struct hm_host_config){.services = &web, .services_count = 1});
    return HM_OK;
}

static enum hm_status announce(struct hm_module_ctx *ctx, const struct hm_request *request)
{
    if (request->message->kind != HM_MSG_announce) {
        return HM_NOT_FOUND;
    }
    const struct hm_announce *wanted = &request->message->announce;
    struct hm_service service = {.name = wanted->service, .port = wanted->port, .weight = 100};
    struct hm_version version = hm_module_publish_config(
        ctx, &(struct hm_host_config){.services = &service, .services_count = 1});
    hm_module_report_change(ctx, request->token,
                            &(struct hm_host_change){.version = version.seq,
                                                     .service = wanted->service,
                                                     .addr = hm_module_node_config(ctx)->addr,
                                                     .timeout_ms = wanted->timeout_ms});
    return HM_OK;
}

/* Half of the requests trigger a further request, to a role or to the node itself. */
static void on_role_request(struct hm_module_ctx *ctx, const struct hm_role_request *question)
{
    uint64_t number;
    struct hm_outgoing_request request = {.role = question->number & 2 ? "host" : "",
                                          .body = question->body};
    if (question->number & 1) {
        (void)!hm_module_request(ctx, &request, &number);
    }
    hm_module_reply(ctx, question->token, &(struct hm_reply){.body = question->body});
}

static void on_answered(struct hm_module_ctx *ctx, uint64_t request_id,
                        const struct hm_reply *reply)
{
    hm_module_log(ctx, HM_LOG_INFO, "answered", "ask=%llu status=%d bytes=%zu",
                  (unsigned long long)request_id, (int)reply->status, reply->body.size);
}

static const struct hm_request_type requests[] = {
    {0, "echo", HM_SENT_BY_MEMBER, HM_ACCESS_ANY},
    {1, "relay", HM_SENT_BY_MEMBER, HM_ACCESS_ANY},
    {2, "echo for other clusters", HM_SENT_BY_MEMBER | HM_SENT_BY_OTHER_CLUSTER, HM_ACCESS_ANY},
    {3, "relay for peers", HM_SENT_BY_PEER, HM_ACCESS_ANY},
    {4, "command", HM_SENT_BY_MEMBER, HM_ACCESS_COMMAND},
    {0},
};

static const struct hm_module everything = {.abi = HM_MODULE_ABI,
                                            .kind = HM_MODULE_ROLE,
                                            .name = "everything",
                                            .roles = roles,
                                            .tracked_roles = dns_role,
                                            .feeds = HM_FEEDS_STATE,
                                            .start = start_host,
                                            .request = announce,
                                            .requests = requests,
                                            .role_request = on_role_request,
                                            .role_reply = on_answered};
static const struct hm_module *const modules[] = {&everything};

static struct hm_addr addr_of(unsigned number)
{
    return (struct hm_addr){.family = 4, .ip = {10, 0, 0, (uint8_t)(number + 1)}, .port = 9610};
}

/* ---- the world ---- */

static void inspect_reply(struct world *world, struct hm_bytes bytes)
{
    struct hm_arena arena = {0};
    struct hm_message message;
    enum hm_status status = hm_message_decode_first(bytes, &arena, &message);
    HM_ASSERT(status == HM_OK);
    world->reported |=
        message.kind == HM_MSG_status_reply && message.status_reply.call == STATUS_CALL;
    hm_arena_fini(&arena);
}

static void note_join_call(struct world *world, struct hm_bytes payload)
{
    HM_LOCAL(hm_arena, arena);
    struct hm_reader in = hm_reader_of(payload);
    struct hm_peer sender;
    struct hm_message message;
    if (hm_envelope_get(&in, &sender) && hm_message_decode(&in, &arena, &message) == HM_OK &&
        message.kind == HM_MSG_join) {
        world->join_call = message.join.call;
    }
}

static void drain(struct world *world)
{
    struct hm_io_action action;
    size_t actions = 0;
    while (hm_node_output(world->node, &action)) {
        HM_ASSERT(++actions < ACTS_MAX && action.bytes.size < ACT_BYTES_MAX);
        note_reach_call(&action, &world->reach_call);
        if (action.kind == HM_IO_ACTION_CLUSTER) {
            world->cluster = action.number;
        } else if (action.kind == HM_IO_ACTION_SEND && !world->cluster) {
            note_join_call(world, action.bytes);
        } else if (action.kind == HM_IO_ACTION_STOPPED) {
            world->stopped = true;
        } else if (action.kind == HM_IO_ACTION_REPLY && action.number == STATUS_CONNECTION) {
            inspect_reply(world, action.bytes);
        } else if (action.kind == HM_IO_ACTION_DISK) {
            hm_node_disk_done(world->node, world->now, action.number, HM_OK);
        }
    }
}

/* Advances the clock by `time`, and ticks the node at each of its deadlines. */
static void pass(struct world *world, hm_ms time)
{
    hm_ms until = world->now + time;
    for (size_t i = 0; i < TICKS_MAX && !world->stopped; i++) {
        hm_ms at = hm_node_deadline(world->node);
        if (at > until) {
            break;
        }
        world->now = at > world->now ? at : world->now;
        hm_node_tick(world->node, world->now);
        drain(world);
    }
    world->now = until;
    if (!world->stopped) {
        hm_node_tick(world->node, world->now);
        drain(world);
    }
}

static void receive(struct world *world, unsigned from, bool stream, uint64_t cluster,
                    struct hm_bytes messages)
{
    struct hm_addr addr = addr_of(from);
    struct hm_buf payload = {0};
    hm_buf_append(&payload, world->ids[from].bytes, sizeof world->ids[from].bytes);
    hm_put_u8(&payload, 4);
    hm_buf_append(&payload, addr.ip, 4);
    hm_put_varint(&payload, addr.port);
    hm_buf_append(&payload, messages.data, messages.size);
    if (from == MEMBER && world->class == HM_SENDER_LITE) {
        hm_node_receive_unbound(world->node, world->now, &addr, cluster, hm_buf_view(&payload));
    } else {
        receive_frame(world->node, world->now, &addr, stream, cluster, hm_buf_view(&payload));
    }
    hm_buf_fini(&payload);
    drain(world);
}

static void send(struct world *world, unsigned from, const struct hm_message *message)
{
    struct hm_buf bytes = {0};
    hm_message_encode(&bytes, message);
    receive(world, from, true, world->cluster, hm_buf_view(&bytes));
    hm_buf_fini(&bytes);
}

static void start_node(struct world *world, bool is_control)
{
    HM_LOCAL(hm_buf, error);
    struct hm_node_config config = {
        .name = hm_name_of("one"),
        .addr = addr_of(NODE),
        .roles = {hm_name_of("dns"), hm_name_of("host"), hm_name_of("control")},
        .role_count = is_control ? 3 : 2,
        .join = {addr_of(STRANGER)},
        .join_count = !is_control,
        .bootstrap = is_control,
        .serve_joins = true,
        .seed = 1,
        .modules = modules,
        .module_count = 1};
    world->now = 1000;
    pin_test_root(&config);
    config.root_key = is_control ? test_root() : NULL;
    world->node = hm_node_new(&config, &error);
    HM_ASSERT(world->node != NULL);
    enum hm_status status = hm_node_start(world->node, world->now, 1000000, NULL, 0, &error);
    HM_ASSERT(status == HM_OK);
    drain(world);
    pass(world, 3000);
    HM_ASSERT(hm_node_is_ready(world->node) == is_control);
    world->ids[NODE] = hm_node_id(world->node);
    world->ids[MEMBER] = peer_id(MEMBER);
    world->ids[STRANGER] = peer_id(STRANGER);
}

/* A peer with the roles of this class: CONTROL, READER, or any other class for a plain host. */
static struct hm_member describe_peer(unsigned number, enum hm_sender_class class,
                                      struct hm_label labels[2])
{
    bool is_reader = class == HM_SENDER_CONTROL || class == HM_SENDER_READER;
    labels[0].name = hm_name_of(is_reader ? "dns" : "host");
    labels[1].name = hm_name_of("control");
    return (struct hm_member){.id = peer_id((uint8_t)number),
                              .name = hm_name_of("two"),
                              .addr = addr_of(number),
                              .roles = labels,
                              .roles_count = class == HM_SENDER_CONTROL ? 2 : 1,
                              .feeds = is_reader ? HM_MEMBER_CARRIES_STATE | HM_MEMBER_CONSUMES : 0,
                              .boot = 1,
                              .feature = HM_FEATURE_LEVEL};
}

static void admit_peer(struct world *world)
{
    HM_LOCAL(hm_buf, join);
    struct hm_label labels[2];
    hm_message_encode(
        &join, &HM_MSG(join, .call = 1, .member = describe_peer(MEMBER, world->class, labels)));
    hm_endorsement_put_root(test_root(), peer_key(MEMBER), &join);
    for (unsigned attempt = 0; attempt < 2; attempt++) { /* the first join authorizes the key */
        receive(world, MEMBER, true, world->cluster, hm_buf_view(&join));
        pass(world, 10);
    }
    for (unsigned stream = 0; stream < 2; stream++) { /* the leader probes every joining node */
        send(world, MEMBER, &HM_MSG(reached, .call = world->reach_call, .stream = stream));
    }
    pass(world, 100);
    HM_ASSERT(hm_members_find(&hm_node_view(world->node)->members, &world->ids[MEMBER]) != NULL);
}

static void revoke_peer(struct world *world)
{
    HM_LOCAL(hm_buf, command);
    hm_message_encode(&command, &HM_MSG(key_command, .what = HM_KEYS_REVOKE,
                                        .name = hm_name_of("two"), .timeout_ms = 1000));
    hm_node_control_owner(world->node, world->now, CONNECTION, hm_buf_view(&command));
    pass(world, 100);
}

/* STRANGER plays the control node that admits the node. */
static void join_cluster(struct world *world)
{
    uint8_t certificate[HM_SIGNATURE_BYTES];
    struct hm_label labels[2];
    struct hm_member leader = describe_peer(STRANGER, HM_SENDER_CONTROL, labels);
    struct hm_node_with_key trusted = {leader.id, peer_key(STRANGER)->id, leader.addr, true};
    hm_certificate_issue(test_root(), CLUSTER, &trusted.key, certificate);
    send(world, STRANGER,
         &HM_MSG(trusted_nodes, .call = world->join_call, .cluster = CLUSTER, .date = {1, 1},
                 .nodes = &trusted, .nodes_count = 1,
                 .certificate = {certificate, sizeof certificate}));
    send(world, STRANGER,
         &HM_MSG(joined, .call = world->join_call, .cluster = CLUSTER,
                 .members_feed_position = {1, 1}, .state_feed_position = {1, 1}, .index = 1,
                 .total = 1, .is_complete = true, .members = &leader, .members_count = 1));
    pass(world, 100);
    HM_ASSERT(world->node->phase == HM_PHASE_MEMBER);
}

static void begin(struct world *world)
{
    start_node(world, world->class != HM_SENDER_UNVERIFIED);
    if (world->class == HM_SENDER_LITE) {
        world->ids[MEMBER] = hm_lite_id_of(&peer_key(MEMBER)->id);
        return;
    }
    if (world->class == HM_SENDER_UNVERIFIED) {
        join_cluster(world);
    } else if (world->class != HM_SENDER_UNKNOWN) {
        admit_peer(world);
    }
    if (world->class == HM_SENDER_REVOKED) {
        revoke_peer(world);
    }
    HM_ASSERT(hm_inbound_classify(world->node, &world->ids[MEMBER], &peer_key(MEMBER)->id) ==
              (world->class > HM_SENDER_CONTROL ? HM_SENDER_HOST : world->class));
}

static void run_command(struct world *world, struct hm_bytes command)
{
    if (world->class == HM_SENDER_LOCAL_OWNER) {
        hm_node_control_owner(world->node, world->now, CONNECTION, command);
    } else if (world->class == HM_SENDER_OTHER_CLUSTER) {
        hm_node_cluster_request(world->node, world->now, CONNECTION, command);
    } else {
        hm_node_control(world->node, world->now, CONNECTION, command);
    }
}

/* ---- the script ---- */

/* Reads a 2-byte size and that many bytes, and replaces the marks with IDs. */
static void take(struct world *world, struct hm_reader *in, struct hm_buf *out)
{
    size_t size = hm_get_u8(in);
    size += (size_t)hm_get_u8(in) << 8;
    size = size < hm_reader_left(in) ? size : hm_reader_left(in);
    struct hm_bytes bytes = hm_get_bytes(in, size);
    for (size_t i = 0; i < bytes.size; i++) {
        if (bytes.data[i] == MARK && i + 1 < bytes.size && bytes.data[i + 1] < IDS) {
            hm_buf_append(out, world->ids[bytes.data[++i]].bytes, sizeof world->ids[0].bytes);
        } else {
            hm_put_u8(out, bytes.data[i]);
        }
    }
}

static struct hm_id id_of(const struct world *world, struct hm_reader *in)
{
    return world->ids[hm_get_u8(in) % IDS];
}

/* Generates and encodes a message for embedding in another message. */
static struct hm_bytes nested(struct hm_reader *in, enum hm_message_kind kind,
                              struct hm_arena *arena)
{
    struct hm_random random;
    struct hm_message message;
    struct hm_buf bytes = {0};
    hm_random_init(&random, hm_get_u8(in));
    hm_message_generate(&random, kind, arena, &message);
    hm_message_encode(&bytes, &message);
    uint8_t *copy = hm_arena_alloc(arena, bytes.size, 1);
    memcpy(copy, bytes.data, bytes.size);
    struct hm_bytes result = {copy, bytes.size};
    hm_buf_fini(&bytes);
    return result;
}

static void aim_append(struct hm_reader *in, struct hm_append *append, struct hm_arena *arena)
{
    append->log = 0;
    append->term = hm_get_u8(in);
    append->prev_index = hm_get_u8(in);
    append->prev_term = hm_get_u8(in);
    append->commit = hm_get_u8(in);
    append->entries_count = append->entries_count < 3 ? append->entries_count : 3;
    for (uint32_t i = 0; i < append->entries_count; i++) {
        append->entries[i].term = hm_get_u8(in);
        append->entries[i].body = nested(
            in, append->entries[i].kind == 1 ? HM_MSG_log_voters : HM_MSG_log_request, arena);
    }
}

static void aim_event(struct hm_reader *in, struct hm_event *event, struct hm_arena *arena)
{
    event->index = hm_get_u8(in);
    event->epoch = 1;
    event->members_position = hm_get_u8(in);
    event->state_position = hm_get_u8(in);
    event->body =
        nested(in, (enum hm_message_kind)(HM_MSG_member_joined + hm_get_u8(in) % 8), arena);
}

static void aim_state(const struct world *world, struct hm_reader *in, struct hm_host_state *state,
                      struct hm_arena *arena)
{
    state->host = id_of(world, in);
    state->version = (struct hm_version){hm_get_u8(in), hm_get_u8(in)};
    state->config = nested(in, HM_MSG_host_config, arena);
}

/* Sets the message's IDs, terms and positions to values that are meaningful to the node. */
static void aim(const struct world *world, struct hm_reader *in, struct hm_message *message,
                struct hm_arena *arena)
{
    switch (message->kind) {
    case HM_MSG_append:
        aim_append(in, &message->append, arena);
        break;
    case HM_MSG_append_reply:
        message->append_reply.log = 0;
        message->append_reply.term = hm_get_u8(in);
        message->append_reply.match = hm_get_u8(in);
        break;
    case HM_MSG_vote_request:
        message->vote_request.log = 0;
        message->vote_request.term = hm_get_u8(in);
        break;
    case HM_MSG_snapshot_chunk:
        message->snapshot_chunk.log = 0;
        message->snapshot_chunk.term = hm_get_u8(in);
        message->snapshot_chunk.last_index = hm_get_u8(in);
        message->snapshot_chunk.offset = 0;
        message->snapshot_chunk.data = nested(in, HM_MSG_log_snapshot, arena);
        message->snapshot_chunk.total = message->snapshot_chunk.data.size;
        break;
    case HM_MSG_submit:
        message->submit.log = 0;
        message->submit.session = id_of(world, in);
        message->submit.seq = hm_get_u8(in);
        message->submit.request =
            nested(in, (enum hm_message_kind)(HM_MSG_request_join + hm_get_u8(in) % 6), arena);
        break;
    case HM_MSG_report:
        message->report.target = id_of(world, in);
        break;
    case HM_MSG_feed_event:
        message->feed_event.feed = hm_get_u8(in) % 2;
        aim_event(in, &message->feed_event.event, arena);
        break;
    case HM_MSG_push:
        aim_state(world, in, &message->push.state, arena);
        break;
    case HM_MSG_suspect:
        message->suspect.target = id_of(world, in);
        break;
    default:
        break;
    }
}

/* A well-formed message, mostly of random content. */
static void make(const struct world *world, struct hm_reader *in, struct hm_buf *out)
{
    struct hm_random random;
    struct hm_arena arena = {0};
    struct hm_message message;
    unsigned number = hm_get_u8(in);
    enum hm_message_kind kind = hm_message_kind_after(
        number < LOW_KINDS_END ? number : HIGH_KINDS - 1 + number - LOW_KINDS_END);
    hm_random_init(&random, hm_get_u8(in));
    if (kind != HM_MSG_NONE) {
        hm_message_generate(&random, kind, &arena, &message);
        aim(world, in, &message, &arena);
        hm_message_encode(out, &message);
    }
    hm_arena_fini(&arena);
}

static void happen(struct world *world, struct hm_reader *in)
{
    static const enum hm_status ends[] = {HM_OK, HM_UNREACHABLE, HM_IO, HM_UNSEALED};
    struct hm_buf bytes = {0};
    struct hm_addr addr = addr_of(MEMBER);
    unsigned event = hm_get_u8(in) % EVENTS;
    unsigned how = 0;
    switch (event) {
    case COMMAND:
    case COMMAND_MADE:
        event == COMMAND ? take(world, in, &bytes) : make(world, in, &bytes);
        run_command(world, hm_buf_view(&bytes));
        break;
    case PAYLOAD:
    case PAYLOAD_MADE:
        how = hm_get_u8(in);
        event == PAYLOAD ? take(world, in, &bytes) : make(world, in, &bytes);
        receive(world, how & 1 ? MEMBER : STRANGER, how & 2, how & 4 ? world->cluster : how >> 3,
                hm_buf_view(&bytes));
        break;
    case TIME:
        how = hm_get_u8(in);
        pass(world, how * how);
        break;
    case STREAM_UP:
        hm_node_stream_up(world->node, world->now, &addr);
        break;
    case STREAM_DOWN:
        hm_node_stream_down(world->node, world->now, &addr, ends[hm_get_u8(in) % 4]);
        break;
    case REFUSED:
        hm_node_refused(world->node, world->now, &addr);
        break;
    default:
        hm_node_control_closed(world->node, world->now, CONNECTION);
        break;
    }
    hm_buf_fini(&bytes);
    drain(world);
}

static void query_status(struct world *world)
{
    struct hm_buf bytes = {0};
    hm_message_encode(&bytes, &(struct hm_message){.kind = HM_MSG_status_query,
                                                   .status_query = {.call = STATUS_CALL}});
    hm_node_control(world->node, world->now, STATUS_CONNECTION, hm_buf_view(&bytes));
    drain(world);
    HM_ASSERT(world->reported);
    hm_buf_fini(&bytes);
}

static void run_script(enum hm_sender_class class, const uint8_t *data, size_t size)
{
    struct world world = {.class = class};
    struct hm_reader in = hm_reader_of((struct hm_bytes){data, size});
    begin(&world);
    for (size_t i = 0; i < STEPS_MAX && hm_reader_left(&in) && !world.stopped; i++) {
        happen(&world, &in);
    }
    if (!world.stopped) {
        pass(&world, 1000);
    }
    if (!world.stopped) {
        query_status(&world);
    }
    hm_node_free(world.node);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    const char *name = getenv("HM_FUZZ_SENDER");
    if (name) {
        const struct attacker *attacker =
            HM_FIND(attackers, HM_COUNT(attackers), one, strcmp(one->name, name) == 0);
        HM_ASSERT(attacker != NULL);
        run_script(attacker->class, data, size);
    } else if (size) {
        run_script(HM_SENDER_CONTROL, data, size);
        run_script(attackers[1 + data[size - 1] % (HM_COUNT(attackers) - 1)].class, data, size);
    }
    return 0;
}
