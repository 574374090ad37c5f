/* One flood for each quota of the policy (docs/reference/limits.md), from a compromised host. The
 * flooded resource and the heap must stay within the quota, and the operator must be able to revoke
 * the host within 5 s while the flood continues. Time is virtual: these tests find a `revoke` that
 * waits for a slot or in a queue, not one that waits for the processor. */
#include "core/node/runtime/policy.h"
#include "tests/unit/secure_world.h"

#include <malloc.h>
#include <stdio.h>

#define MIB       ((size_t)1 << 20)
#define REVOKE_MS 5000u

struct flood {
    struct cluster cluster;
    size_t leader;
    struct voice attacker;
    uint64_t number; /* number of the last message */
    size_t heap_before;
};

typedef void send_one(struct flood *flood);

/* Returns the heap size of all seven nodes and their network. Returns 0 under a sanitizer, which
 * has its own allocator. */
static size_t measure_heap(void)
{
    return mallinfo2().uordblks + mallinfo2().hblkhd;
}

static void begin_flood(struct flood *flood, enum hm_message_kind kind, enum hm_policy_quota quota)
{
    assert_true(hm_policy_of(kind)->quotas & quota);
    *flood = (struct flood){0};
    begin(&flood->cluster);
    flood->leader = leader_of(&flood->cluster);
    flood->attacker = voice_of(&flood->cluster, HOST);
    flood->heap_before = measure_heap();
}

static void send_many(struct flood *flood, send_one *send, size_t count)
{
    for (size_t i = 0; i < count; i++) {
        flood->number++;
        send(flood);
    }
}

static void assert_heap_growth(const struct flood *flood, size_t bytes_max)
{
    assert_in_range(measure_heap(), 0, flood->heap_before + bytes_max);
}

static void end_flood_by_revoke(struct flood *flood, send_one *send)
{
    struct cluster *cluster = &flood->cluster;
    hm_ms deadline = cluster->now + REVOKE_MS;
    send_many(flood, send, 200);
    assert_true(is_permitted(cluster, flood->attacker.key, NULL));
    command(cluster, HM_KEYS_REVOKE, cluster->configs[HOST].name.text, NULL);
    while (cluster->reply.size == 0 && cluster->now < deadline) {
        send_many(flood, send, 50);
        step(cluster);
    }
    assert_true(cluster->now < deadline);
    expect_answer(cluster, HM_OK, "");
    assert_false(is_permitted(cluster, flood->attacker.key, NULL));
    finish(cluster);
}

/* How many messages of this kind are on their way to the address of this node. */
static size_t count_packets(const struct cluster *cluster, size_t to, enum hm_message_kind kind)
{
    struct hm_addr addr = addr_of(to);
    size_t count = 0;
    HM_EACH(cluster->packets, cluster->packet_count, packet) {
        struct hm_reader in = hm_reader_of(packet->bytes);
        struct hm_peer sender;
        count += hm_addr_equal(&packet->to, &addr) && hm_envelope_get(&in, &sender) &&
                 hm_get_varint(&in) == kind;
    }
    return count;
}

static void submit_numbered(struct flood *flood, const struct hm_message *request)
{
    HM_LOCAL(hm_buf, body);
    hm_message_encode(&body, request);
    say(&flood->cluster, flood->leader, flood->attacker,
        &HM_MSG(submit, .call = flood->number, .session = flood->attacker.id,
                .seq = (UINT64_C(1) << 40) + flood->number, .request = hm_buf_view(&body)));
}

/* ---- requests ---- */

/* The leader forwards the request to the attacker's own address, where nothing responds. */
static void send_unanswered_request(struct flood *flood)
{
    say(&flood->cluster, flood->leader, flood->attacker,
        &HM_MSG(role_call, .call = flood->number, .role = hm_name_of("host"),
                .node = flood->attacker.id));
}

TEST(test_a_flood_of_requests_is_bounded)
{
    struct flood flood;
    begin_flood(&flood, HM_MSG_role_call, HM_QUOTA_REQUESTS);
    const struct hm_calls *calls = &flood.cluster.nodes[flood.leader]->calls;
    size_t before = calls->count;
    send_many(&flood, send_unanswered_request, 20000);
    assert_int_equal(calls->count - before, 1024);
    assert_heap_growth(&flood, 2 * MIB);
    end_flood_by_revoke(&flood, send_unanswered_request);
}

/* ---- proposals and replicated state ---- */

static void send_event(struct flood *flood)
{
    static const uint8_t data[512];
    submit_numbered(
        flood, &HM_MSG(request_emit, .name = hm_bytes_of_text("e"), .data = {data, sizeof data}));
}

TEST(test_a_flood_of_proposals_is_bounded)
{
    struct flood flood;
    begin_flood(&flood, HM_MSG_submit, HM_QUOTA_PROPOSALS);
    const struct hm_raft *raft = flood.cluster.nodes[flood.leader]->control.raft;
    uint64_t before = hm_raft_last_index(raft);
    send_many(&flood, send_event, 5000);
    assert_int_equal(hm_raft_last_index(raft) - before, 128);
    assert_heap_growth(&flood, 2 * MIB);
    end_flood_by_revoke(&flood, send_event);
}

static void commit_events(struct flood *flood, size_t count)
{
    for (size_t sent = 0; sent < count; sent += 50) {
        send_many(flood, send_event, 50);
        run_for(&flood->cluster, 5);
    }
}

TEST(test_a_flood_of_replicated_state_is_bounded)
{
    struct flood flood;
    uint64_t oldest;
    uint64_t newest;
    begin_flood(&flood, HM_MSG_request_emit, HM_QUOTA_STATE);
    commit_events(&flood, 6000);
    hm_state_events_held(flood.cluster.nodes[flood.leader]->control.state, &oldest, &newest);
    assert_true(newest > 6000);
    assert_in_range(newest - oldest + 1, 1, 4096);
    assert_heap_growth(&flood, 32 * MIB);
    end_flood_by_revoke(&flood, send_event);
}

/* ---- replies ---- */

static void send_pull(struct flood *flood)
{
    say(&flood->cluster, flood->leader, flood->attacker,
        &HM_MSG(feed_pull, .after = {.epoch = 1, .position = 1}));
}

/* The replies to all pulls of one turn wait until that turn ends. */
TEST(test_a_flood_of_pulls_is_bounded)
{
    HM_LOCAL(hm_buf, payload);
    struct flood flood;
    begin_flood(&flood, HM_MSG_feed_pull, HM_QUOTA_REPLIES);
    commit_events(&flood, 300);
    struct hm_node *leader = flood.cluster.nodes[flood.leader];
    hm_envelope_put(flood.cluster.nodes[HOST], true, &payload);
    hm_message_encode(&payload, &HM_MSG(feed_pull, .after = {.epoch = 1, .position = 1}));
    for (size_t i = 0; i < 5000; i++) {
        hm_node_receive_signed(leader, flood.cluster.now, &flood.attacker.addr, &flood.attacker.key,
                               hm_generation_mark(leader), hm_buf_view(&payload));
    }
    assert_in_range(leader->feeds[HM_FEED_MEMBERS].outbox.bytes.size, 16 * MIB, 17 * MIB);
    assert_heap_growth(&flood, 40 * MIB); /* a buffer grows by doubling */
    end_flood_by_revoke(&flood, send_pull);
}

/* ---- notices ---- */

/* Each request comes from a new key, which the attacker can make up freely. */
static void send_list_request(struct flood *flood)
{
    struct voice sender = {.addr = addr_of(OUTSIDE)};
    memcpy(&sender.key.bytes[8], &flood->number, sizeof flood->number);
    sender.id = sender.key;
    say(&flood->cluster, flood->leader, sender,
        &HM_MSG(trusted_query, .cluster = view_of(&flood->cluster, DNS)->cluster));
}

TEST(test_a_flood_of_requests_for_notices_is_bounded)
{
    struct flood flood;
    begin_flood(&flood, HM_MSG_trusted_query, HM_QUOTA_NOTICES);
    send_many(&flood, send_list_request, 20000);
    assert_int_equal(count_packets(&flood.cluster, OUTSIDE, HM_MSG_trusted_nodes), 1);
    assert_heap_growth(&flood, MIB / 4);
    end_flood_by_revoke(&flood, send_list_request);
}

/* ---- members ---- */

/* The attacker's key asks to join under a new id and from a new port, and passes the probes. */
static void send_join(struct flood *flood)
{
    struct cluster *cluster = &flood->cluster;
    struct hm_label role = {hm_name_of("host")};
    struct voice clone = flood->attacker;
    memcpy(clone.id.bytes, &flood->number, 4);
    clone.addr = addr_of(OUTSIDE);
    clone.addr.port = (uint16_t)(10000 + flood->number % 50000);
    struct hm_message join = join_of(cluster, clone, cluster->configs[HOST].name.text, &role);
    say(cluster, flood->leader, clone, &join);
    say(cluster, flood->leader, clone, &HM_MSG(reached, .call = 1, .stream = false));
    say(cluster, flood->leader, clone, &HM_MSG(reached, .call = 1, .stream = true));
}

TEST(test_a_flood_of_joins_is_bounded)
{
    struct flood flood;
    begin_flood(&flood, HM_MSG_join, HM_QUOTA_MEMBERS);
    for (size_t round = 0; round < 10; round++) {
        send_many(&flood, send_join, 500);
        run_for(&flood.cluster, 500);
        assert_int_equal(members(&flood.cluster, flood.leader), 7);
    }
    assert_heap_growth(&flood, 4 * MIB);
    end_flood_by_revoke(&flood, send_join);
}

/* The leader keeps a join while it probes the joiner's address, and a key has 2^32 ids. */
TEST(test_a_key_has_one_waiting_join)
{
    struct flood flood;
    struct hm_label role = {hm_name_of("host")};
    begin_flood(&flood, HM_MSG_join, HM_QUOTA_MEMBERS);
    struct cluster *cluster = &flood.cluster;
    struct voice attacker = flood.attacker;
    attacker.addr = addr_of(OUTSIDE);
    for (size_t i = 0; i < 100; i++) {
        attacker.id.bytes[0]++;
        struct hm_message join =
            join_of(cluster, attacker, cluster->configs[HOST].name.text, &role);
        say(cluster, flood.leader, attacker, &join);
    }
    assert_int_equal(count_packets(cluster, OUTSIDE, HM_MSG_reach_stream), 1);
    finish(cluster);
}

/* ---- services ---- */

static void push_services(struct flood *flood, uint32_t count)
{
    HM_LOCAL(hm_buf, config);
    HM_LOCAL(hm_buf, signed_config);
    struct cluster *cluster = &flood->cluster;
    HM_AUTO_FREE struct hm_service *services = hm_alloc(count, sizeof *services);
    for (uint32_t i = 0; i < count; i++) {
        services[i] = (struct hm_service){.port = 80, .weight = 1};
        char name[32];
        snprintf(name, sizeof name, "s%llu-%u", (unsigned long long)flood->number, i);
        services[i].name = hm_name_of(name);
    }
    hm_message_encode(&config, &HM_MSG(host_config, .services = services, .services_count = count));
    struct hm_host_state state = {flood->attacker.id,
                                  {cluster->nodes[HOST]->boot, 1000 + flood->number},
                                  hm_buf_view(&config)};
    state = hm_host_state_sign(key_of(cluster, HOST), cluster->nodes[DNS]->cluster, &state,
                               &signed_config);
    say(cluster, DNS, flood->attacker, &HM_MSG(push, state));
    submit_numbered(flood, &HM_MSG(request_host, state));
}

static void send_many_services(struct flood *flood)
{
    push_services(flood, 1024);
}

static void send_few_services(struct flood *flood)
{
    push_services(flood, 16);
}

/* Every update has 1,024 new names, and must replace the previous update. */
TEST(test_a_flood_of_services_is_bounded)
{
    struct flood flood;
    begin_flood(&flood, HM_MSG_push, HM_QUOTA_SERVICES);
    for (size_t round = 0; round < 40; round++) {
        send_many(&flood, send_many_services, 1);
        run_for(&flood.cluster, 5);
    }
    assert_int_equal(instances(&flood.cluster, DNS, "s40-1023"), 1);
    assert_int_equal(instances(&flood.cluster, DNS, "s39-1023"), 0);
    assert_heap_growth(&flood, 16 * MIB);
    end_flood_by_revoke(&flood, send_few_services);
}

/* ---- leases ---- */

/* Sends a signed keepalive, and returns the challenge of the lease holder's reply. */
static uint64_t send_keepalive(struct flood *flood, const struct hm_node_key *key,
                               uint64_t challenge)
{
    HM_LOCAL(hm_arena, arena);
    HM_LOCAL(hm_buf, config);
    HM_LOCAL(hm_buf, payload);
    struct cluster *cluster = &flood->cluster;
    struct hm_node *lease_holder = cluster->nodes[DNS];
    struct hm_id id = hm_lite_id_of(&key->id);
    struct hm_addr addr = addr_of(OUTSIDE);
    char name[32];
    snprintf(name, sizeof name, "lite%llu", (unsigned long long)flood->number);
    addr.ip[2] = (uint8_t)(flood->number % 64); /* more than the request quota of one address */
    hm_message_encode(&config, &HM_MSG(host_config));
    struct hm_message keepalive =
        HM_MSG(keepalive, .call = 1, .cluster = lease_holder->cluster, .challenge = challenge,
               .name = hm_name_of(name), .version = {1, 2}, .lease_ms = 60000,
               .config = hm_buf_view(&config));
    struct hm_endorsement endorsement = hm_endorsement_of_keepalive(&keepalive);
    hm_endorsement_sign(key, &endorsement, &arena);
    hm_buf_append(&payload, id.bytes, sizeof id.bytes);
    hm_put_u8(&payload, 0);
    hm_message_encode(&payload, &keepalive);
    hm_message_encode(&payload, &HM_MSG(signed_endorsement, endorsement));
    size_t first = cluster->packet_count;
    hm_node_receive_unbound(lease_holder, cluster->now, &addr, 0, hm_buf_view(&payload));
    drain(cluster, DNS);
    for (size_t i = first; i < cluster->packet_count; i++) {
        struct hm_reader in = hm_reader_of(cluster->packets[i].bytes);
        struct hm_peer sender;
        struct hm_message reply;
        if (hm_envelope_get(&in, &sender) && hm_message_decode(&in, &arena, &reply) == HM_OK &&
            reply.kind == HM_MSG_keepalive_reply) {
            challenge = reply.keepalive_reply.challenge;
        }
    }
    return challenge;
}

static void send_new_lite_client(struct flood *flood)
{
    struct hm_node_key key = new_key((uint16_t)flood->number);
    (void)send_keepalive(flood, &key, send_keepalive(flood, &key, 0));
}

/* Without the control nodes, no lease is committed or refused, so all of them wait. */
TEST(test_a_flood_of_lite_clients_is_bounded)
{
    struct flood flood;
    begin_flood(&flood, HM_MSG_keepalive, HM_QUOTA_LEASES);
    set_control_down(&flood.cluster, true);
    for (size_t round = 0; round < 45; round++) {
        send_many(&flood, send_new_lite_client, 100);
        run_for(&flood.cluster, 100);
    }
    assert_int_equal(hm_node_leases(flood.cluster.nodes[DNS])->count, 4096);
    assert_heap_growth(&flood, 8 * MIB);
    set_control_down(&flood.cluster, false);
    run_for(&flood.cluster, 5000);
    flood.leader = leader_of(&flood.cluster);
    end_flood_by_revoke(&flood, send_new_lite_client);
}
