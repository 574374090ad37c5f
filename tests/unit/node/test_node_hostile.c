/* Tests a node against hostile peers, which send every message type with random content, as
 * every class of sender. The node must neither abort nor leak memory. Also tests that requests
 * from a member that impersonates other nodes are rejected, even without any middleware. */
#include "core/base/memory.h"
#include "core/conf/tree.h"
#include "core/node/catalog/catalog.h"
#include "core/node/runtime/inbound_policy.h"
#include "core/node/runtime/io_queue.h"
#include "core/node/runtime/module_internal.h"
#include "core/node/runtime/node_struct.h"
#include "core/state/authorization/authorization.h"
#include "core/state/state.h"
#include "core/wire/limits.h"
#include "tests/test_keys.h"
#include "tests/unit/test.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#define FRIENDS      5u
#define ROUNDS       60u
#define CLUSTER      77u
#define ACTS_PER_SAY 20000u

static const char *const control_roles[] = {"control", NULL};
static const char *const dns_roles[] = {"dns", NULL};
static const struct hm_module control_module = {
    .abi = HM_MODULE_ABI, .kind = HM_MODULE_ROLE, .name = "control", .roles = control_roles};
static const struct hm_module dns_module = {.abi = HM_MODULE_ABI,
                                            .kind = HM_MODULE_ROLE,
                                            .name = "dns",
                                            .roles = dns_roles,
                                            .tracked_roles = dns_roles,
                                            .feeds = HM_FEEDS_STATE};

struct victim {
    struct hm_node *node;
    hm_ms now;
    uint64_t cluster;
    uint64_t join_call;
    uint64_t reach_call;
    size_t replies; /* number of replies on the control socket */
    struct hm_random random;
    const struct hm_module *modules[1];
};

static struct hm_member friend_of(uint8_t number)
{
    static struct hm_label roles[3];
    roles[0].name = hm_name_of(number % 2 ? "dns" : "control");
    struct hm_member member = {.id = peer_id(number),
                               .addr = {.family = 4, .ip = {10, 0, 0, number}, .port = 9610},
                               .roles = roles,
                               .roles_count = 1,
                               .feeds = 3,
                               .boot = 1,
                               .feature = HM_FEATURE_LEVEL};
    char name[8] = {'f', (char)('0' + number), 0};
    member.name = hm_name_of(name);
    return member;
}

/* Records the call id of the victim's join request, for the reply that admits the victim. */
static void note_join(struct victim *victim, struct hm_bytes payload)
{
    struct hm_reader in = hm_reader_of(payload);
    struct hm_arena arena = {0};
    struct hm_message message;
    (void)hm_get_bytes(&in, 16);
    (void)hm_get_bytes(&in, hm_get_u8(&in) ? 4 : 0);
    (void)hm_get_varint(&in);
    if (hm_message_decode(&in, &arena, &message) == HM_OK && message.kind == HM_MSG_join) {
        victim->join_call = message.join.call;
    }
    hm_arena_fini(&arena);
}

static void drain(struct victim *victim)
{
    struct hm_io_action action;
    for (size_t count = 0; hm_node_output(victim->node, &action); count++) {
        assert_true(count < ACTS_PER_SAY);
        note_reach_call(&action, &victim->reach_call);
        if (action.kind == HM_IO_ACTION_CLUSTER) {
            victim->cluster = action.number;
        } else if (action.kind == HM_IO_ACTION_SEND && action.stream && !victim->cluster) {
            note_join(victim, action.bytes);
        } else if (action.kind == HM_IO_ACTION_REPLY) {
            victim->replies++;
        } else if (action.kind == HM_IO_ACTION_LOG && getenv("HM_TEST_LOG")) {
            printf("%8llu %.*s\n", (unsigned long long)victim->now, (int)action.bytes.size,
                   (const char *)action.bytes.data);
        } else if (action.kind == HM_IO_ACTION_DISK) {
            hm_node_disk_done(victim->node, victim->now, action.number, HM_OK);
        }
    }
}

static void say(struct victim *victim, uint8_t from, const struct hm_message *message)
{
    struct hm_buf payload = {0};
    struct hm_addr addr = {.family = 4, .ip = {10, 0, 0, from}, .port = 9610};
    bool stream = hm_message_class(message->kind) != HM_CLASS_DATAGRAM ||
                  message->kind == HM_MSG_join || message->kind == HM_MSG_member_stops ||
                  message->kind == HM_MSG_trusted_nodes || hm_random_chance(&victim->random, 500);
    hm_buf_append(&payload, peer_id(from).bytes, 16);
    hm_put_u8(&payload, stream ? 4 : 0);
    if (stream) {
        hm_buf_append(&payload, addr.ip, 4);
        hm_put_varint(&payload, addr.port);
    }
    hm_message_encode(&payload, message);
    if (message->kind == HM_MSG_join && message->join.hops == 0) {
        hm_endorsement_put_root(test_root(), peer_key(from), &payload);
    }
    receive_frame(victim->node, victim->now, &addr, stream, victim->cluster, hm_buf_view(&payload));
    drain(victim);
    hm_buf_fini(&payload);
}

static void pass(struct victim *victim, hm_ms duration)
{
    for (hm_ms until = victim->now + duration; victim->now < until; victim->now += 10) {
        hm_node_tick(victim->node, victim->now);
        drain(victim);
    }
}

/* The first join authorizes the key, and the second join gets the reply. */
static void request_join(struct victim *victim, uint8_t number, const struct hm_member *member)
{
    for (unsigned attempt = 0; attempt < 2; attempt++) {
        say(victim, number, &HM_MSG(join, .call = 1, .member = *member));
    }
}

/* Replies to the probes that the leader sends to a node that joins or has changed its address. */
static void answer_probes(struct victim *victim, uint8_t number)
{
    for (unsigned stream = 0; stream < 2; stream++) {
        say(victim, number,
            &(struct hm_message){.kind = HM_MSG_reached,
                                 .reached = {.call = victim->reach_call, .stream = stream}});
    }
}

static void start(struct victim *victim, const struct hm_module *module, uint64_t seed,
                  uint32_t voters)
{
    struct hm_buf error = {0};
    bool control = module == &control_module;
    *victim = (struct victim){.now = 1000, .modules = {module}};
    hm_random_init(&victim->random, seed);
    struct hm_node_config config = {.name = hm_name_of("victim"),
                                    .addr = {.family = 4, .ip = {10, 0, 0, 100}, .port = 9610},
                                    .roles = {hm_name_of(module->name)},
                                    .role_count = 1,
                                    .join = {friend_of(2).addr},
                                    .join_count = control ? 0 : 1,
                                    .bootstrap = control,
                                    .serve_joins = true,
                                    .voters_target = voters,
                                    .seed = seed,
                                    .modules = victim->modules,
                                    .module_count = 1};
    pin_test_root(&config);
    config.root_key = control ? test_root() : NULL;
    victim->node = hm_node_new(&config, &error);
    assert_non_null(victim->node);
    assert_int_equal(hm_node_start(victim->node, victim->now, 1000000, NULL, 0, &error), HM_OK);
    drain(victim);
    pass(victim, 2000);
    struct hm_member friends[FRIENDS + 1];
    for (uint8_t i = 0; i < FRIENDS; i++) {
        friends[i] = friend_of(i + 1);
        if (control) {
            request_join(victim, i + 1, &friends[i]);
            answer_probes(victim, i + 1);
        }
    }
    if (!control) {
        victim->cluster = CLUSTER;
        uint8_t certificate[HM_SIGNATURE_BYTES];
        struct hm_node_with_key leader = {peer_id(2), peer_key(2)->id, friends[1].addr, true};
        hm_certificate_issue(test_root(), CLUSTER, &leader.key, certificate);
        say(victim, 2,
            &HM_MSG(trusted_nodes, .call = victim->join_call, .cluster = CLUSTER,
                    .date = {1, FRIENDS}, .nodes = &leader, .nodes_count = 1,
                    .certificate = {certificate, sizeof certificate}));
        say(victim, 2,
            &(struct hm_message){.kind = HM_MSG_joined,
                                 .joined = {.call = victim->join_call,
                                            .cluster = CLUSTER,
                                            .members_feed_position = {1, FRIENDS},
                                            .state_feed_position = {1, 1},
                                            .index = FRIENDS,
                                            .total = FRIENDS,
                                            .is_complete = true,
                                            .members = friends,
                                            .members_count = FRIENDS}});
    }
    pass(victim, 300);
    assert_true(hm_node_view(victim->node)->members.count >= FRIENDS);
    hm_buf_fini(&error);
}

/* Requests and events are nested inside other messages. */
static void nest(struct victim *victim, struct hm_message *message, struct hm_arena *arena)
{
    static const enum hm_message_kind inner[] = {
        HM_MSG_request_join,  HM_MSG_request_leave,  HM_MSG_request_fail,   HM_MSG_request_host,
        HM_MSG_request_write, HM_MSG_member_joined,  HM_MSG_member_changed, HM_MSG_epoch_raised,
        HM_MSG_host_changed,  HM_MSG_record_changed, HM_MSG_host_removed,   HM_MSG_host_config};
    struct hm_message body;
    struct hm_buf bytes = {0};
    bool event = message->kind == HM_MSG_feed_event;
    uint64_t which = event ? hm_random_between(&victim->random, 5, 10)
                           : hm_random_below(&victim->random, sizeof inner / sizeof *inner);
    hm_message_generate(&victim->random, inner[which], arena, &body);
    hm_message_encode(&bytes, &body);
    uint8_t *copy = hm_arena_alloc(arena, bytes.size, 1);
    memcpy(copy, bytes.data, bytes.size);
    struct hm_bytes view = {copy, bytes.size};
    hm_buf_fini(&bytes);
    if (message->kind == HM_MSG_submit) {
        message->submit.request = view;
        message->submit.session = friend_of(1).id;
    } else if (message->kind == HM_MSG_feed_event) {
        /* Use the next index, so that the event is accepted. */
        const struct hm_view *known = hm_node_view(victim->node);
        bool members = inner[which] <= HM_MSG_epoch_raised;
        message->feed_event.feed = members ? 0 : 1;
        message->feed_event.event = (struct hm_event){
            .index = known->index + 1,
            .epoch = 1,
            .members_position = members ? known->members_position + 1 : 0,
            .state_position =
                members && inner[which] != HM_MSG_epoch_raised ? 0 : known->state_position + 1,
            .body = view};
    } else if (message->kind == HM_MSG_push) {
        message->push.state.host = friend_of(1).id;
        message->push.state.config = view;
    }
}

static void say_everything(struct victim *victim)
{
    for (size_t round = 0; round < ROUNDS; round++) {
        enum hm_message_kind kind = HM_MSG_NONE;
        while ((kind = hm_message_kind_after(kind)) != HM_MSG_NONE) {
            struct hm_arena arena = {0};
            struct hm_message message;
            struct hm_buf bytes = {0};
            hm_message_generate(&victim->random, kind, &arena, &message);
            nest(victim, &message, &arena);
            /* The last sender is not a member. */
            say(victim, (uint8_t)hm_random_between(&victim->random, 1, FRIENDS + 1), &message);
            hm_message_encode(&bytes, &message);
            if (kind != HM_MSG_leave) { /* a local client may stop the node */
                hm_node_control(victim->node, victim->now, round, hm_buf_view(&bytes));
            }
            drain(victim);
            hm_buf_fini(&bytes);
            hm_arena_fini(&arena);
        }
        hm_node_control_closed(victim->node, victim->now, round);
        pass(victim, 50);
    }
    pass(victim, 5000);
}

TEST(test_a_control_node_survives_every_message_kind)
{
    for (uint64_t seed = 1; seed <= 4; seed++) {
        struct victim victim;
        start(&victim, &control_module, seed, 0);
        say_everything(&victim);
        hm_node_free(victim.node);
    }
}

TEST(test_a_consumer_survives_every_message_kind)
{
    for (uint64_t seed = 1; seed <= 4; seed++) {
        struct victim victim;
        start(&victim, &dns_module, seed, 0);
        say_everything(&victim);
        hm_node_free(victim.node);
    }
}

/* ---- impersonation ---- */

static void submit(struct victim *victim, uint8_t from, uint8_t session,
                   const struct hm_message *request)
{
    static uint64_t seq;
    struct hm_buf bytes = {0};
    hm_message_encode(&bytes, request);
    seq++;
    say(victim, from,
        &(struct hm_message){.kind = HM_MSG_submit,
                             .submit = {.call = seq,
                                        .session = friend_of(session).id,
                                        .seq = seq,
                                        .request = hm_buf_view(&bytes)}});
    hm_buf_fini(&bytes);
    pass(victim, 50);
}

/* Submits a request, and returns the number of events that it caused. */
static uint64_t events_of(struct victim *victim, uint8_t from, uint8_t session,
                          const struct hm_message *request)
{
    uint64_t before = hm_node_view(victim->node)->index;
    submit(victim, from, session, request);
    return hm_node_view(victim->node)->index - before;
}

/* Adds friend 6 as a host, which does not replicate the state. */
static void add_host(struct victim *victim)
{
    struct hm_label role = {hm_name_of("host")};
    struct hm_member host = friend_of(6);
    host.roles = &role;
    host.feeds = 0;
    request_join(victim, 6, &host);
    answer_probes(victim, 6);
    pass(victim, 300);
    assert_non_null(hm_members_find(&hm_node_view(victim->node)->members, &host.id));
}

/* ---- every class of sender ---- */

#define STRANGER 7u

static void say_as_class(struct victim *victim, enum hm_sender_class class, uint8_t peer,
                         const struct hm_message *message)
{
    HM_LOCAL(hm_buf, bytes);
    if (class == HM_SENDER_LITE) {
        struct hm_id id = hm_lite_id_of(&peer_key(peer)->id);
        struct hm_addr addr = friend_of(peer).addr;
        hm_buf_append(&bytes, id.bytes, sizeof id.bytes);
        hm_put_u8(&bytes, 0);
        hm_message_encode(&bytes, message);
        hm_node_receive_unbound(victim->node, victim->now, &addr, victim->cluster,
                                hm_buf_view(&bytes));
    } else if (class <= HM_SENDER_CONTROL) {
        say(victim, peer, message);
    } else if (message->kind != HM_MSG_leave) { /* a local client may stop the node */
        hm_message_encode(&bytes, message);
        (class == HM_SENDER_LOCAL_USER ? hm_node_control
         : class == HM_SENDER_LOCAL_OWNER
             ? hm_node_control_owner
             : hm_node_cluster_request)(victim->node, victim->now, 1, hm_buf_view(&bytes));
    }
    drain(victim);
}

static void revoke_friend(struct victim *victim, uint8_t number)
{
    HM_LOCAL(hm_buf, command);
    hm_message_encode(&command, &HM_MSG(key_command, .what = HM_KEYS_REVOKE,
                                        .name = friend_of(number).name, .timeout_ms = 1000));
    hm_node_control_owner(victim->node, victim->now, 1, hm_buf_view(&command));
    pass(victim, 50);
}

/* Random content rarely names its own sender, and would be denied before it reaches a handler. */
static void name_sender(struct hm_message *message, uint8_t peer)
{
    const struct hm_policy *policy = hm_policy_of(message->kind);
    if (policy->subject) {
        memcpy((uint8_t *)message + policy->subject_offset, peer_id(peer).bytes,
               sizeof(struct hm_id));
    }
}

static void attack_as_class(const struct hm_module *module, enum hm_sender_class class,
                            uint8_t peer)
{
    struct victim victim;
    struct hm_id id = peer_id(peer);
    start(&victim, module, class + 1u, 1);
    if (class == HM_SENDER_HOST) {
        add_host(&victim);
    } else if (class == HM_SENDER_REVOKED) {
        revoke_friend(&victim, peer);
    }
    if (class <= HM_SENDER_CONTROL && class != HM_SENDER_LITE) {
        assert_int_equal(hm_inbound_classify(victim.node, &id, &peer_key(peer)->id), class);
    }
    for (size_t round = 0; round < ROUNDS / 2; round++) {
        for (enum hm_message_kind kind = HM_MSG_NONE; (kind = hm_message_kind_after(kind));) {
            HM_LOCAL(hm_arena, arena);
            struct hm_message message;
            hm_message_generate(&victim.random, kind, &arena, &message);
            nest(&victim, &message, &arena);
            if (round % 2 && kind != HM_MSG_join) { /* say() would give a join the root's letter */
                name_sender(&message, peer);
            }
            say_as_class(&victim, class, peer, &message);
        }
        hm_node_control_closed(victim.node, victim.now, 1);
        pass(&victim, 50);
    }
    pass(&victim, 5000);
    hm_node_free(victim.node);
}

TEST(test_a_node_survives_every_class_of_sender)
{
    static const struct {
        enum hm_sender_class class;
        uint8_t peer;
    } everywhere[] = {{HM_SENDER_CONTROL, 2},     {HM_SENDER_READER, 1},
                      {HM_SENDER_LITE, STRANGER}, {HM_SENDER_LOCAL_USER, 1},
                      {HM_SENDER_LOCAL_OWNER, 1}, {HM_SENDER_OTHER_CLUSTER, 1}};
    HM_EACH(everywhere, HM_COUNT(everywhere), sender) {
        attack_as_class(&control_module, sender->class, sender->peer);
        attack_as_class(&dns_module, sender->class, sender->peer);
    }
    attack_as_class(&control_module, HM_SENDER_HOST, 6);
    attack_as_class(&control_module, HM_SENDER_REVOKED, 5);
    attack_as_class(&control_module, HM_SENDER_UNKNOWN, STRANGER);
    attack_as_class(&dns_module, HM_SENDER_UNVERIFIED, STRANGER);
}

/* ---- permissions ---- */

/* Returns a host config for friend 3, with an increasing version. */
static struct hm_message host_of_3(struct hm_buf *config)
{
    static uint64_t seq;
    struct hm_message body = {.kind = HM_MSG_host_config};
    struct hm_message request = {.kind = HM_MSG_request_host};
    hm_buf_clear(config);
    hm_message_encode(config, &body);
    request.request_host.state = (struct hm_host_state){
        .host = friend_of(3).id, .version = {1, ++seq}, .config = hm_buf_view(config)};
    return request;
}

/* A host's first config also creates its address record. */
#define HOST_EVENTS 2

static struct hm_message write_of(struct hm_change *change)
{
    *change = (struct hm_change){.scope = hm_name_of("mine"),
                                 .key = hm_bytes_of_text("a"),
                                 .present = true,
                                 .value = hm_bytes_of_text("b")};
    return (struct hm_message){.kind = HM_MSG_request_write,
                               .request_write = {.changes = change, .changes_count = 1}};
}

/* A node's replies are queued until it has read the whole frame, so a small frame must not cause
 * gigabytes of replies. */
TEST(test_a_frame_of_pulls_takes_little_memory)
{
    static const uint8_t data[512];
    struct victim victim;
    struct hm_io_action action;
    HM_LOCAL(hm_buf, payload);
    struct hm_member host = friend_of(6);
    size_t sent = 0;
    start(&victim, &control_module, 1, 0);
    add_host(&victim);
    hm_message_encode(&payload, &HM_MSG(request_emit, .name = hm_bytes_of_text("e"),
                                        .data = {data, sizeof data}));
    for (uint64_t seq = 1; seq <= 300; seq++) {
        say(&victim, 6,
            &HM_MSG(submit, .call = seq, .session = host.id, .seq = seq,
                    .request = hm_buf_view(&payload)));
    }
    pass(&victim, 50);
    hm_buf_clear(&payload);
    hm_buf_append(&payload, host.id.bytes, sizeof host.id.bytes);
    hm_put_u8(&payload, 4);
    hm_buf_append(&payload, host.addr.ip, 4);
    hm_put_varint(&payload, host.addr.port);
    for (size_t i = 0; i < 2000; i++) {
        hm_message_encode(&payload, &HM_MSG(feed_pull, .after = {.epoch = 1, .position = 1}));
    }
    receive_frame(victim.node, victim.now, &host.addr, true, victim.cluster, hm_buf_view(&payload));
    while (hm_node_output(victim.node, &action)) {
        sent += action.bytes.size;
    }
    assert_in_range(sent, 1u << 20, 32u << 20);
    hm_node_free(victim.node);
}

/* A control node stores each request that it forwards, and the requester can pick an
 * unresponsive target. */
TEST(test_forwarded_requests_are_limited_in_bytes)
{
    static const uint8_t body[1u << 19];
    struct victim victim;
    start(&victim, &control_module, 1, 0);
    add_host(&victim);
    for (uint64_t call = 1; call <= 200; call++) {
        say(&victim, 6,
            &HM_MSG(role_call, .call = call, .role = hm_name_of("host"), .node = friend_of(6).id,
                    .body = {body, sizeof body}));
    }
    assert_in_range(victim.node->calls.count, 128, 132);
    hm_node_free(victim.node);
}

TEST(test_a_member_cannot_impersonate_another)
{
    struct victim victim;
    struct hm_buf config = {0};
    start(&victim, &control_module, 1, 1);
    struct hm_message host = host_of_3(&config);
    struct hm_message leave = {.kind = HM_MSG_request_leave};
    struct hm_message moved = {.kind = HM_MSG_request_join};
    leave.request_leave.id = friend_of(3).id;
    moved.request_join.member = friend_of(3);
    moved.request_join.member.addr.port = 66;
    const struct hm_message *of_3[] = {&host, &leave, &moved};
    for (size_t i = 0; i < 3; i++) {
        assert_int_equal(events_of(&victim, 1, 1, of_3[i]), 0); /* about another node */
        assert_int_equal(events_of(&victim, 1, 3, of_3[i]), 0); /* as another node */
        assert_int_equal(events_of(&victim, 2, 1, of_3[i]), 0); /* forwarded, about another node */
    }
    /* A request about the session's own node is accepted, whether it is forwarded by a control
     * node or sent directly. */
    assert_int_equal(events_of(&victim, 2, 3, &host), HOST_EVENTS);
    host = host_of_3(&config);
    assert_int_equal(events_of(&victim, 3, 3, &host), 1);
    assert_int_equal(events_of(&victim, 3, 3, &moved),
                     0); /* only the leader can verify an address */
    assert_true(events_of(&victim, 3, 3, &leave) > 0);
    hm_buf_fini(&config);
    hm_node_free(victim.node);
}

/* The id of a lite host is in the events, which every member reads. */
TEST(test_no_node_joins_with_the_id_of_a_lite_host)
{
    struct victim victim;
    HM_LOCAL(hm_buf, config);
    start(&victim, &control_module, 4, 1);
    struct hm_member forged = friend_of(7);
    struct hm_message keep = HM_MSG(request_keep, .state = host_of_3(&config).request_host.state);
    struct hm_label lite = {hm_name_of(HM_ROLE_LITE)};
    HM_LOCAL(hm_buf, allow);
    hm_message_encode(&allow, &HM_MSG(key_command, .what = HM_KEYS_ALLOW, .roles = &lite,
                                      .roles_count = 1, .timeout_ms = 1000));
    hm_node_control_owner(victim.node, victim.now, 1, hm_buf_view(&allow));
    pass(&victim, 50);
    keep.request_keep.state.host = forged.id;
    keep.request_keep.lite = (struct hm_lite){.id = forged.id,
                                              .name = hm_name_of("cam"),
                                              .addr = friend_of(8).addr,
                                              .lease_holder = friend_of(1).id,
                                              .lease_ms = 15000};
    assert_true(events_of(&victim, 1, 1, &keep) > 0);
    assert_int_equal(events_of(&victim, 7, 7, &HM_MSG(request_join, .member = forged)), 0);
    for (uint8_t hops = 0; hops < 2; hops++) {
        say(&victim, hops ? 1 : 7, &HM_MSG(join, .call = 1, .member = forged, .hops = hops));
        answer_probes(&victim, 7);
        pass(&victim, 300);
        assert_null(hm_members_find(&hm_node_view(victim.node)->members, &forged.id));
    }
    hm_node_free(victim.node);
}

TEST(test_roles_limit_what_is_submitted)
{
    struct victim victim;
    struct hm_change change;
    struct hm_node_ref gone[] = {{.id = friend_of(3).id}};
    start(&victim, &control_module, 2, 1);
    add_host(&victim);
    struct hm_message write = write_of(&change);
    struct hm_message fail = {.kind = HM_MSG_request_fail,
                              .request_fail = {.nodes = gone, .nodes_count = 1}};
    struct hm_message found = {.kind = HM_MSG_request_bootstrap};
    assert_int_equal(events_of(&victim, 6, 6, &write), 0);
    assert_int_equal(events_of(&victim, 1, 1, &write), 1);
    /* Only the leader may declare a member failed, based on the observers' reports. */
    for (uint8_t from = 1; from <= 6; from++) {
        assert_int_equal(events_of(&victim, from, from, &fail), 0);
        assert_int_equal(events_of(&victim, from, from, &found), 0);
    }
    assert_non_null(hm_members_find(&hm_node_view(victim.node)->members, &gone[0].id));
    hm_node_free(victim.node);
}

TEST(test_joins_and_commands_on_behalf_of_others_are_rejected)
{
    struct victim victim;
    start(&victim, &control_module, 3, 1);
    uint64_t before = hm_node_view(victim.node)->index;
    struct hm_message moved = {.kind = HM_MSG_join, .join = {.call = 2, .member = friend_of(3)}};
    moved.join.member.addr.ip[3] = 66;
    say(&victim, 1, &moved); /* a member, on behalf of another */
    moved.join.hops = 1;
    say(&victim, 66, &moved); /* forwarded by a non-member */
    say(&victim, 1, &(struct hm_message){.kind = HM_MSG_leave, .leave = {.call = 3}});
    pass(&victim, 150);
    assert_int_equal(hm_node_view(victim.node)->index, before);
    moved.join.hops = 0;
    say(&victim, 3, &moved);
    answer_probes(&victim, 3);
    pass(&victim, 300); /* its old address may still respond */
    assert_int_equal(hm_node_view(victim.node)->index, before);
    struct hm_message same = {.kind = HM_MSG_moved_reply, .moved_reply = {2, true}};
    say(&victim, 1, &same);
    assert_int_equal(hm_node_view(victim.node)->index, before);
    say(&victim, 3, &same); /* or who knows the number of its join */
    pass(&victim, 200);
    same.moved_reply.same = false;
    say(&victim, 3, &same); /* and does not keep it from moving */
    say(&victim, 3, &same);
    pass(&victim, 200);
    assert_int_equal(hm_node_view(victim.node)->index, before);
    pass(&victim, 1000); /* nobody has answered there */
    struct hm_id third = friend_of(3).id;
    assert_int_equal(hm_members_find(&hm_node_view(victim.node)->members, &third)->addr.ip[3], 66);
    /* A node's roles come from the node itself, not from the member that forwards its join. */
    struct hm_label role = {hm_name_of("host")};
    struct hm_message roles = {.kind = HM_MSG_join, .join = {3, friend_of(2), .hops = 1}};
    before = hm_node_view(victim.node)->index;
    roles.join.member.roles = &role;
    say(&victim, 1, &roles);
    pass(&victim, 150);
    assert_int_equal(hm_node_view(victim.node)->index, before);
    roles.join.hops = 0;
    say(&victim, 2, &roles);
    pass(&victim, 150);
    assert_true(hm_node_view(victim.node)->index > before);
    hm_node_free(victim.node);
}

/* A plain host cannot hide another node's failure for an hour by announcing its stop. */
TEST(test_a_host_cannot_announce_the_stop_of_another_node)
{
    struct victim victim;
    start(&victim, &control_module, 3, 1);
    struct hm_id third = friend_of(3).id;
    struct hm_message stops = {
        .kind = HM_MSG_member_stops,
        .member_stops = {.target = third, .incarnation = 1ull << 32, .grace_s = 3600}};
    say(&victim, 1, &stops);
    assert_int_equal(hm_swim_grace(&victim.node->swim, victim.now, &third), 30);
    say(&victim, 2, &stops); /* a control node */
    assert_int_equal(hm_swim_grace(&victim.node->swim, victim.now, &third), 3600);
    hm_node_free(victim.node);
}

/* A `submitted` message completes only a submit call. The node's other calls are unaffected, and
 * their clients still get a reply. */
TEST(test_a_submitted_message_completes_only_submit_calls)
{
    struct victim victim;
    struct hm_buf command = {0};
    uint64_t first_call = UINT64_C(1) << 32; /* call ids of the first boot start here */
    start(&victim, &control_module, 4, 1);
    hm_message_encode(&command, &(struct hm_message){.kind = HM_MSG_log_read,
                                                     .log_read = {.name = hm_name_of("none")}});
    hm_node_control(victim.node, victim.now, 1, hm_buf_view(&command));
    drain(&victim);
    for (uint64_t i = 1; i <= 64; i++) {
        say(&victim, 2,
            &(struct hm_message){.kind = HM_MSG_submitted, .submitted = {.call = first_call + i}});
    }
    assert_int_equal(victim.replies, 0);
    pass(&victim, 6000);
    assert_int_equal(victim.replies, 1); /* there is no such log */
    hm_buf_fini(&command);
    hm_node_free(victim.node);
}

static size_t logged(struct hm_node *node)
{
    struct hm_io_action action;
    size_t lines = 0;
    while (hm_io_queue_next(node, &action)) {
        lines += action.kind == HM_IO_ACTION_LOG;
    }
    return lines;
}

/* One peer can neither fill the machine's log nor crowd out the log lines about other peers. */
TEST(test_one_peer_cannot_flood_the_log)
{
    struct victim victim = {0};
    start(&victim, &control_module, 4, 1);
    drain(&victim);
    hm_node_set_log_level(victim.node, HM_LOG_INFO);
    for (int round = 0; round < 2; round++) {
        for (int i = 0; i < 10000; i++) {
            hm_io_queue_log(victim.node, HM_LOG_INFO, "request", "kind=%d from=intruder", i);
        }
        assert_int_equal(logged(victim.node), 100);
        hm_io_queue_log(victim.node, HM_LOG_INFO, "request", "kind=1 from=web-1");
        assert_int_equal(logged(victim.node), 1);
        victim.node->now += 10000;
    }
    hm_node_free(victim.node);
}
