/* Tests a consumer whose peers lag behind it or reply late. The consumer's state and responses
 * must never regress to an older version. */
#include "core/node/cluster_repair/cluster_repair.h"
#include "core/node/consumer/initial_sync.h"
#include "core/node/member/joining/joining.h"
#include "core/node/member/known_members.h"
#include "tests/unit/node/consumer_world.h"

/* The consumer was offline while its cluster was restored from an older backup. */
TEST(test_a_cached_copy_is_used_until_the_cluster_is_reached)
{
    struct world before;
    struct world world;
    start_serving(&before);
    PASS_UNTIL(&before, before.disk[1].content.size);
    complete_notifications = 0;
    start_from(&world, before.disk, 3);
    assert_int_equal(complete_notifications, 1);
    assert_int_equal(served(&world, HOST_1), 3);
    assert_int_equal(served(&world, HOST_2), 3);
    let_in(&world, CONTROL_1, HOST_2, 6);
    push(&world, HOST_1, 7);
    assert_int_equal(served(&world, HOST_1), 7);
    PASS_UNTIL(&world, world.pull_call);
    answer_pull(&world, world.pulled_of, 6, 2, 2);
    assert_int_equal(served(&world, HOST_1), 7); /* pushed since */
    assert_int_equal(served(&world, HOST_2), 2);
    assert_int_equal(complete_notifications, 2);
    finish(&world);
    finish(&before);
}

static void event_of_host(struct world *world, uint64_t position, uint64_t seq)
{
    struct hm_buf config = {0};
    config_of(&config, (uint16_t)(8000 + seq));
    struct hm_message changed = {.kind = HM_MSG_host_changed,
                                 .host_changed.state = {.host = peer_id(HOST_1),
                                                        .version = {1, seq},
                                                        .config = hm_buf_view(&config)}};
    hear_event(world, STATE, position, position, &changed);
    hm_buf_fini(&config);
}

TEST(test_a_full_disk_gets_its_copy_later)
{
    struct world world;
    start_serving(&world);
    PASS_UNTIL(&world, world.disk[1].content.size);
    hm_bytes_free(world.disk[1].content);
    world.disk[1].content = (struct hm_bytes){0};
    world.disk_status = HM_NO_SPACE;
    event_of_host(&world, 11, 6);
    PASS_UNTIL(&world, hm_data_copy_has_failed(world.node));
    assert_int_equal(served(&world, HOST_1), 6);
    world.disk_status = HM_OK;
    PASS_UNTIL(&world, world.disk[1].content.size);
    finish(&world);
}

/* Starts serving a state with a record of this size, and waits until the state is cached. */
static void start_with_large_state(struct world *world, size_t size)
{
    HM_AUTO_FREE uint8_t *value = hm_alloc(size, 1);
    struct hm_change change = {hm_name_of("large"), hm_bytes_of_text("key"), true, {value, size}};
    start_serving(world);
    event(world, STATE, 11, 11, &HM_MSG(record_changed, change));
    PASS_UNTIL(world, world->disk[1].content.size > size);
}

static void change_host(struct world *world, uint64_t position, uint64_t seq)
{
    event_of_host(world, position, seq);
    drain(world);
    pass_time(world, 3000);
}

/* Returns the version of the first host that a consumer serves after a start from these files. */
static uint64_t served_after_start(const struct world *before)
{
    struct world world;
    start_from(&world, before->disk, HM_COUNT(before->disk));
    uint64_t seq = served(&world, HOST_1);
    finish(&world);
    return seq;
}

TEST(test_a_change_is_cached_without_rewriting_a_large_state)
{
    size_t written[2];
    for (size_t i = 0; i < HM_COUNT(written); i++) {
        struct world world;
        start_with_large_state(&world, i ? 400000 : 40000);
        world.written_bytes = 0;
        change_host(&world, 12, 6);
        change_host(&world, 13, 7);
        written[i] = world.written_bytes;
        assert_int_equal(served_after_start(&world), 7);
        finish(&world);
    }
    assert_int_equal(written[0], written[1]);
    assert_in_range(written[1], 1, 500);
}

TEST(test_cached_events_apply_only_to_their_snapshot)
{
    struct world world;
    start_with_large_state(&world, 40000);
    change_host(&world, 12, 6);
    uint8_t *last = (uint8_t *)world.disk[3].content.data + world.disk[3].content.size - 1;
    *last ^= 1;
    assert_int_equal(served_after_start(&world), 3);
    *last ^= 1;
    assert_int_equal(served_after_start(&world), 6);

    /* The control nodes were rolled back, and the consumer reloads an earlier position. */
    world.node->strict_until = HM_NEVER;
    hm_initial_sync_start(world.node, false);
    drain(&world);
    answer_pull(&world, world.pulled_of, 11, 2, 4);
    PASS_UNTIL(&world, world.disk[1].content.size < 40000);
    assert_int_equal(served_after_start(&world), 4);
    finish(&world);
}

TEST(test_many_cached_events_lead_to_a_new_snapshot)
{
    struct world world;
    start_with_large_state(&world, 40000);
    for (uint64_t position = 12; position < 500; position++) {
        event_of_host(&world, position, position);
        drain(&world);
        pass_time(&world, 50);
        assert_in_range(world.disk[3].content.size, 0, 11000);
    }
    pass_time(&world, 3000);
    assert_int_equal(served_after_start(&world), 499);
    finish(&world);
}

/* Returns the number of requests for the trusted list after a consumer has joined. */
static size_t count_queries_after_join(uint32_t listed_count)
{
    struct world world;
    struct hm_node_with_key nodes[32];
    for (uint8_t i = 0; i < listed_count; i++) { /* the other consumer fills the list */
        uint8_t number = (uint8_t)hm_min(i + 1, PEER);
        nodes[i] = (struct hm_node_with_key){peer_id(number), peer_key(number)->id, addr_at(number),
                                             number != PEER};
    }
    start_serving(&world);
    say(&world, CONTROL_1,
        &HM_MSG(trusted_nodes, .cluster = CLUSTER, .date = {world.epoch, 11}, .nodes = nodes,
                .nodes_count = listed_count));
    struct hm_member added = member_of(PEER, 12);
    added.id = peer_id(LITE);
    added.name = hm_name_of("added");
    added.addr = addr_at(LITE);
    uint64_t join_call = world.join_call;
    event(&world, MEMBERS, 11, 12, &HM_MSG(member_joined, added));
    pass_time(&world, 100);
    assert_int_equal(world.join_call, join_call);
    size_t count = world.trusted_queries;
    finish(&world);
    return count;
}

TEST(test_a_full_trusted_list_is_not_refreshed_for_a_new_consumer)
{
    assert_int_equal(count_queries_after_join(31), 1);
    assert_int_equal(count_queries_after_join(32), 0);
}

/* A join reply from a member that does not know the newest host yet is ignored. */
TEST(test_a_stale_digest_is_rejected)
{
    struct world world;
    start_serving(&world);
    send_out(&world);
    uint64_t call = world.join_call;
    let_in(&world, CONTROL_2, HOST_1 - 1, 8);
    assert_int_equal(hm_node_view(world.node)->members_position, 10);
    assert_int_equal(served(&world, HOST_1), 5);
    PASS_UNTIL(&world, world.join_call != call); /* it tries another peer */
    let_in(&world, CONTROL_1, HOST_2, 11);
    assert_int_equal(hm_node_view(world.node)->members_position, 11);
    assert_int_equal(served(&world, HOST_1), 5);
    finish(&world);
}

/* The consumer resynchronizes, and the peer that it queries lags behind it. */
TEST(test_stale_records_are_rejected)
{
    struct world world;
    start_serving(&world);
    push(&world, HOST_2, 4);
    send_out(&world);
    let_in(&world, CONTROL_1, HOST_2, 10);
    uint64_t call = world.pull_call;
    answer_pull(&world, world.pulled_of, 9, 0, 0);
    assert_int_equal(hm_node_view(world.node)->state_position, 10);
    PASS_UNTIL(&world, world.pull_call != call); /* it tries another peer */
    answer_pull(&world, world.pulled_of, 11, 2, 4);
    assert_int_equal(hm_node_view(world.node)->state_position, 11);
    assert_int_equal(served(&world, HOST_1), 5);
    assert_int_equal(served(&world, HOST_2), 4);
    finish(&world);
}

/* Waits for a request for records to the peer, other than `last_call`. */
static void await_pull_of_peer(struct world *world, uint64_t last_call)
{
    PASS_UNTIL(world, world->pull_call != last_call && world->pulled_of == PEER);
}

/* The consumer is too far behind to follow the feed, and so is the peer that it queries while
 * there is no quorum. */
TEST(test_records_of_an_abandoned_log_position_are_rejected)
{
    struct world world;
    start(&world);
    world.lacks_quorum = true;
    let_in(&world, CONTROL_1, HOST_2, 10);
    await_pull_of_peer(&world, 0);
    answer_pull(&world, PEER, 10, 2, 3);
    uint64_t call = world.pull_call;
    struct hm_id gone = peer_id(HOST_2);
    event(&world, STATE, 3000, 3000,
          &(struct hm_message){.kind = HM_MSG_host_removed, .host_removed.host = gone});
    PASS_UNTIL(&world, world.fed_by);
    say(&world, world.fed_by,
        &(struct hm_message){.kind = HM_MSG_feed_behind,
                             .feed_behind = {.feed = STATE, .oldest = {1, 2000}}});
    await_pull_of_peer(&world, call);
    answer_pull(&world, PEER, 10, 2, 4);
    assert_int_equal(served(&world, HOST_2), 3);
    await_pull_of_peer(&world, world.pull_call);
    answer_pull(&world, PEER, 3000, 1, 4);
    assert_int_equal(hm_node_view(world.node)->state_position, 3000);
    assert_int_equal(served(&world, HOST_1), 4);
    finish(&world);
}

/* The control plane was recovered. The peer is also in the new epoch, but still has its old
 * records. */
TEST(test_records_of_an_abandoned_epoch_are_rejected)
{
    struct world world;
    start_serving(&world);
    send_out(&world);
    world.epoch = 7;
    let_in(&world, CONTROL_1, HOST_2, 10);
    uint64_t call = world.pull_call;
    world.epoch = 1;
    answer_pull(&world, world.pulled_of, 12, 2, 4);
    assert_int_equal(hm_node_view(world.node)->state_position, 10);
    PASS_UNTIL(&world, world.pull_call != call);
    world.epoch = 7;
    answer_pull(&world, world.pulled_of, 9, 1, 6);
    assert_int_equal(hm_node_view(world.node)->state_position, 9);
    assert_int_equal(served(&world, HOST_1), 6);
    finish(&world);
}

static void refuse_pull(struct world *world)
{
    say(world, world->pulled_of,
        &(struct hm_message){.kind = HM_MSG_records_page,
                             .records_page = {.call = world->pull_call, .status = HM_NOT_READY}});
}

/* The peer has only just started when it is first queried, and without a quorum there is no
 * other source. */
TEST(test_a_peer_is_queried_again)
{
    struct world world;
    start(&world);
    world.lacks_quorum = true;
    let_in(&world, CONTROL_1, HOST_2, 10);
    size_t peer_queries = 0;
    size_t control_queries = 0;
    for (uint64_t call = 0; peer_queries < 3;) {
        PASS_UNTIL(&world, world.pull_call != call);
        call = world.pull_call;
        peer_queries += world.pulled_of == PEER;
        control_queries += world.pulled_of != PEER;
        refuse_pull(&world);
    }
    assert_int_equal(control_queries, 4); /* twice before the first peer, then in turns */
    assert_true(world.now < 3000);
    finish(&world);
}

static uint64_t committed(const struct world *world, uint8_t host)
{
    struct hm_arena arena = {0};
    struct hm_host_state state = {0};
    struct hm_id id = peer_id(host);
    (void)hm_view_host(hm_node_view(world->node), &id, &arena, &state);
    hm_arena_fini(&arena);
    return state.version.seq;
}

/* A page takes longer than the timeout for trying another source. The first reply is accepted,
 * and no other source is queried while parts of that reply are arriving. */
TEST(test_a_slow_page_is_accepted)
{
    struct world world;
    start(&world);
    let_in(&world, CONTROL_1, HOST_2, 10);
    PASS_UNTIL(&world, world.pull_call);
    uint64_t first = world.pull_call;
    struct hm_addr from = addr_at(world.pulled_of);
    for (hm_ms end = world.now + 5000; world.now < end;) {
        world.now += 500;
        hm_node_stream_progress(world.node, world.now, &from);
        hm_node_tick(world.node, world.now);
        drain(&world);
    }
    assert_int_equal(world.pull_call, first);
    PASS_UNTIL(&world, world.pull_call != first);
    world.pull_call = first;
    answer_pull(&world, from.ip[3], 10, 2, 1);
    assert_int_equal(committed(&world, HOST_1), 1);
    finish(&world);
}

/* With a quorum, the log and the other consumer supply all configs. */
TEST(test_hosts_are_not_queried_with_a_quorum)
{
    struct world world;
    start_serving(&world);
    PASS_UNTIL(&world, world.summaries > 0);
    pass_time(&world, 5000);
    assert_int_equal(world.config_pulls, 0);
    finish(&world);
}

/* Without a quorum, each host is queried for its uncommitted config, and the query is repeated in
 * case it was lost. */
TEST(test_hosts_are_queried_for_uncommitted_configs)
{
    struct world world;
    start(&world);
    world.lacks_quorum = true;
    let_in(&world, CONTROL_1, HOST_2, 10);
    PASS_UNTIL(&world, world.pulled_of == PEER);
    assert_int_equal(world.config_pulls, 0);
    answer_pull(&world, world.pulled_of, 10, 2, 3);
    assert_int_equal(world.config_pulls, 2);
    assert_int_equal(world.pulled_seq, 3);
    push(&world, HOST_1, 4);
    push(&world, HOST_2, 4);
    PASS_UNTIL(&world, world.config_pulls == 4);
    assert_int_equal(world.pulled_seq, 4);
    pass_time(&world, 5000);
    assert_int_equal(world.config_pulls, 4);
    finish(&world);
}

/* A host joins and pushes while the consumer waits for its records. The push was acknowledged,
 * so it must be served. */
TEST(test_a_push_during_the_initial_sync_is_served)
{
    struct world world;
    start(&world);
    let_in(&world, CONTROL_1, HOST_1, 10);
    PASS_UNTIL(&world, world.pull_call);
    struct hm_message joined = {.kind = HM_MSG_member_joined,
                                .member_joined.member = member_of(HOST_2, 11)};
    event(&world, MEMBERS, 11, 11, &joined);
    push(&world, HOST_2, 1);
    answer_pull(&world, world.pulled_of, 10, 1, 3);
    assert_int_equal(served(&world, HOST_1), 3);
    assert_int_equal(served(&world, HOST_2), 1);
    finish(&world);
}

/* A lagging neighbor reports a member that has since failed. */
TEST(test_stale_members_are_rejected)
{
    struct world world;
    start_serving(&world);
    struct hm_id gone = peer_id(HOST_2);
    struct hm_message failed = {
        .kind = HM_MSG_member_failed,
        .member_failed = {.member = {.id = gone, .name = hm_name_of("n5")}}};
    event(&world, MEMBERS, 11, 11, &failed);
    assert_null(hm_members_find(&hm_node_view(world.node)->members, &gone));
    struct hm_member named = member_of(HOST_2, 6);
    say(&world, CONTROL_1,
        &(struct hm_message){
            .kind = HM_MSG_neighbors_reply,
            .neighbors_reply = {
                .position = 10, .forward = true, .members = &named, .members_count = 1}});
    assert_null(hm_members_find(&hm_node_view(world.node)->members, &gone));
    finish(&world);
}

/* A host left while the consumer was removed. That host's pushes are held until it rejoins. */
TEST(test_a_host_that_left_during_a_removal_is_not_served)
{
    struct world world;
    start_serving(&world);
    push(&world, HOST_2, 4);
    send_out(&world);
    let_in(&world, CONTROL_1, HOST_1, 11);
    size_t acked = world.acked;
    push(&world, HOST_2, 5);
    assert_int_equal(world.acked, acked);
    finish(&world);
}

static uint8_t served_address_byte(const struct world *world)
{
    struct hm_id id = peer_id(LITE);
    const struct hm_catalog_host *found = hm_catalog_host(hm_node_catalog(world->node), &id);
    return found ? found->config->addresses[0].addr.ip[3] : 0;
}

/* While the consumer was removed, a lite client stopped and restarted elsewhere, with the same
 * version or, after its clock was turned back, an older version. Earlier committed and pushed
 * configs are obsolete. */
TEST(test_a_restarted_lite_client_replaces_its_obsolete_configs)
{
    struct world world;
    struct hm_buf config = {0};
    start(&world);
    let_in(&world, CONTROL_1, HOST_2, 10);
    PASS_UNTIL(&world, world.pull_call);
    answer_pull_with_lite(&world, 10, 9, 20);
    assert_int_equal(served_address_byte(&world), 20);
    for (uint8_t life = 1; life < 4; life++) {
        uint64_t call = world.pull_call;
        send_out(&world);
        let_in(&world, CONTROL_1, HOST_2, 10 + life);
        PASS_UNTIL(&world, world.pull_call != call);
        answer_pull_with_lite(&world, 10 + life, life == 1 ? 9 : 7, 20 + life);
        assert_int_equal(served_address_byte(&world), 20 + life);
        if (life == 2) {
            lite_config_of(&config, 30);
            say(&world, PEER,
                &(struct hm_message){.kind = HM_MSG_push,
                                     .push.state = {peer_id(LITE), {7, 4}, hm_buf_view(&config)}});
            assert_int_equal(served_address_byte(&world), 30);
        }
    }
    hm_buf_fini(&config);
    finish(&world);
}

/* An event and a query arrive in the same iteration. The reply reflects the state before the
 * event and must carry that position, or the requester would miss the event. */
TEST(test_a_served_copy_matches_its_log_position)
{
    struct world world;
    struct hm_label host = {.name = hm_name_of("host")};
    struct hm_message failed = {
        .kind = HM_MSG_member_failed,
        .member_failed = {.member = {.id = peer_id(HOST_2), .name = hm_name_of("n5")}}};
    start_serving(&world);
    event_of_host(&world, 11, 6);
    say(&world, PEER, &(struct hm_message){.kind = HM_MSG_records_pull});
    assert_int_equal(world.reported, 10);
    assert_int_equal(world.served_seq, 3);
    hear_event(&world, MEMBERS, 11, 12, &failed);
    say(&world, PEER,
        &(struct hm_message){.kind = HM_MSG_join,
                             .join = {.call = 1,
                                      .member = member_of(PEER, 0),
                                      .cluster = CLUSTER,
                                      .wanted = &host,
                                      .wanted_count = 1}});
    assert_int_equal(world.let_in_at, 10);
    assert_int_equal(world.named, 6); /* all, the failed one too */
    say(&world, PEER, &(struct hm_message){.kind = HM_MSG_records_pull});
    assert_int_equal(world.reported, 11);
    assert_int_equal(world.served_seq, 6);
    finish(&world);
}

static void request_join(struct world *world, const struct hm_member *member)
{
    say(world, member->id.bytes[0],
        &(struct hm_message){.kind = HM_MSG_join,
                             .join = {.call = 1, .member = *member, .cluster = CLUSTER}});
}

/* Returns true if lookups of control node 1's original address now lead to `addr`. */
static bool is_sought_at(const struct world *world, const struct hm_addr *addr)
{
    struct hm_peer known = {member_of(CONTROL_1, 0).id, addr_at(CONTROL_1)};
    struct hm_peer found = hm_moved_voters_locate(world->node, &known);
    return hm_addr_equal(&found.addr, addr);
}

/* Control nodes are replaced over the years, and each has contacted this node once. */
TEST(test_new_control_node_addresses_are_always_recorded)
{
    struct world world;
    uint64_t index = 10;
    start_serving(&world);
    for (uint8_t number = 30; number < 30 + HM_RAFT_VOTERS_MAX; number++) {
        struct hm_member control = member_of(CONTROL_1, ++index);
        control.id = peer_id(number);
        control.name.text[0] = (char)number;
        control.addr = addr_at(number);
        struct hm_message joined = {.kind = HM_MSG_member_joined, .member_joined.member = control};
        struct hm_message failed = {.kind = HM_MSG_member_failed, .member_failed.member = control};
        event(&world, MEMBERS, index, index, &joined);
        request_join(&world, &control);
        index++;
        event(&world, MEMBERS, index, index, &failed);
        hm_node_tick(world.node, ++world.now);
    }
    struct hm_member moved = member_of(CONTROL_1, 0);
    moved.addr = addr_at(HOST_2 + 10);
    request_join(&world, &moved);
    assert_true(is_sought_at(&world, &moved.addr));
    finish(&world);
}

TEST(test_a_control_node_is_found_after_it_moves_back)
{
    struct world world;
    struct hm_member moved = member_of(CONTROL_1, 0);
    struct hm_addr before = moved.addr;
    struct hm_addr after = addr_at(60);
    struct hm_message changed = {.kind = HM_MSG_member_changed};
    start_serving(&world);
    moved.addr = after;
    request_join(&world, &moved);
    assert_true(is_sought_at(&world, &after));
    changed.member_changed.member = moved;
    event(&world, MEMBERS, 11, 11, &changed);
    hm_node_tick(world.node, ++world.now);
    assert_true(is_sought_at(&world, &after)); /* named logs may have the old address still */
    changed.member_changed.member.addr = before;
    event(&world, MEMBERS, 12, 12, &changed);
    hm_node_tick(world.node, ++world.now);
    assert_true(is_sought_at(&world, &before));
    finish(&world);
}

/* Each join gets several replies, because control nodes without a leader forward it to each
 * other. */
TEST(test_duplicate_replies_cause_no_further_joins)
{
    struct world world;
    size_t requested = 0;
    start_serving(&world);
    send_out(&world);
    for (hm_ms end = world.now + 1000; world.now < end;) {
        uint64_t call = world.join_call;
        for (uint8_t i = 0; i < 5; i++) {
            say(&world, CONTROL_1 + i % 2,
                &(struct hm_message){.kind = HM_MSG_joined,
                                     .joined = {.call = call, .status = HM_NOT_READY}});
        }
        hm_node_tick(world.node, ++world.now);
        drain(&world);
        requested += world.join_call != call;
    }
    assert_in_range(requested, 2, 12);
    finish(&world);
}

/* A lagging control node catches up within seconds. If the gap lasts longer, this node has
 * received forged events, and reverts to the control plane's state. */
TEST(test_a_consumer_that_stays_ahead_reverts_to_the_control_plane)
{
    struct world world;
    start_serving(&world);
    send_out(&world);
    let_in(&world, CONTROL_1, HOST_2, 9);
    assert_int_equal(world.node->phase, HM_PHASE_JOINING);
    world.now += 4000;
    hm_node_tick(world.node, world.now);
    drain(&world);
    let_in(&world, CONTROL_1, HOST_2, 9);
    assert_int_equal(world.node->phase, HM_PHASE_MEMBER);
    assert_int_equal(hm_node_view(world.node)->members_position, 9);
    finish(&world);
}

/* The consumer resynchronizes, and the records arrive in two pages. Meanwhile, change
 * notifications still see all old records, and peers that are also synchronizing are directed to
 * a different source. */
TEST(test_old_state_is_served_until_resync_completes)
{
    struct world world;
    start_serving(&world);
    send_out(&world);
    let_in(&world, CONTROL_1, HOST_2, 10);
    uint64_t call = world.pull_call;
    answer_page(&world, world.pulled_of, 12, HOST_1, 1, 6, false);
    assert_int_not_equal(world.pull_call, call); /* the next page */
    event_of_host(&world, 13, 7);
    drain(&world);
    push(&world, HOST_2, 4);
    assert_int_equal(served(&world, HOST_2), 4);
    assert_int_equal(committed(&world, HOST_1), 3);
    assert_int_equal(committed(&world, HOST_2), 3);
    assert_int_equal(hm_node_view(world.node)->state_position, 10);
    say(&world, PEER, &(struct hm_message){.kind = HM_MSG_records_pull});
    assert_int_equal(world.reported, 0);
    answer_page(&world, world.pulled_of, 14, HOST_2, 1, 6, true); /* ahead of the feed */
    assert_int_equal(committed(&world, HOST_1), 7);
    assert_int_equal(committed(&world, HOST_2), 6);
    assert_int_equal(hm_node_view(world.node)->state_position, 13);
    assert_int_equal(served(&world, HOST_1), 7);
    assert_true(hm_initial_sync_has_mixed_records(world.node));
    event_of_host(&world, 14, 8);
    drain(&world);
    assert_false(hm_initial_sync_has_mixed_records(world.node));
    finish(&world);
}

/* The recovery event arrives through both feeds. It may arrive through one feed before the last
 * earlier event has arrived through the other. */
TEST(test_a_recovery_skips_nothing)
{
    struct hm_message failed = {
        .kind = HM_MSG_member_failed,
        .member_failed = {.member = {.id = peer_id(HOST_2), .name = hm_name_of("n5")}}};
    for (uint8_t first = MEMBERS; first <= STATE; first++) {
        struct world world;
        struct hm_buf body = {0};
        start_serving(&world);
        hm_message_encode(&body,
                          &(struct hm_message){.kind = HM_MSG_epoch_raised,
                                               .epoch_raised = {.epoch = HM_EPOCH_RECOVERY + 1,
                                                                .history = {{9}},
                                                                .last_index = 12}});
        struct hm_message raised = {.kind = HM_MSG_feed_event,
                                    .feed_event = {.feed = first,
                                                   .event = {.index = 13,
                                                             .epoch = HM_EPOCH_RECOVERY + 1,
                                                             .members_position = 12,
                                                             .state_position = 12,
                                                             .body = hm_buf_view(&body)}}};
        if (first == MEMBERS) {
            event(&world, MEMBERS, 11, 11, &failed);
        } else {
            event_of_host(&world, 11, 6);
        }
        say(&world, CONTROL_1, &raised);
        if (first == MEMBERS) {
            event_of_host(&world, 11, 6);
        } else {
            event(&world, MEMBERS, 11, 11, &failed);
        }
        raised.feed_event.feed = !first;
        say(&world, CONTROL_1, &raised);
        assert_int_equal(committed(&world, HOST_1), 6);
        assert_int_equal(hm_node_view(world.node)->total, 5);
        assert_int_equal(hm_node_view(world.node)->epoch, HM_EPOCH_RECOVERY + 1);
        struct hm_name hosts = hm_name_of(HM_SCOPE_HOSTS);
        assert_in_range(hm_records_version(&hm_node_view(world.node)->records, &hosts), 1u << 20,
                        (1u << 20) + 2);
        hm_buf_fini(&body);
        finish(&world);
    }
}

/* The control plane is recovered while a new consumer waits for its records. The consumer must
 * not serve an empty state. */
TEST(test_recovery_does_not_complete_the_initial_sync)
{
    struct world world;
    struct hm_message raised = {
        .kind = HM_MSG_epoch_raised,
        .epoch_raised = {.epoch = HM_EPOCH_RECOVERY + 1, .history = {{9}}, .last_index = 10}};
    start(&world);
    let_in(&world, CONTROL_1, HOST_2, 10);
    PASS_UNTIL(&world, world.pull_call);
    complete_notifications = 0;
    world.epoch = HM_EPOCH_RECOVERY + 1;
    event(&world, MEMBERS, 11, 11, &raised);
    assert_int_equal(hm_node_view(world.node)->epoch, world.epoch);
    assert_int_equal(complete_notifications, 0);
    answer_pull(&world, world.pulled_of, 10, 2, 3);
    assert_int_equal(complete_notifications, 1);
    finish(&world);
}

/* Returns true if a hint about the first host makes that host a suspect. */
static bool hint_counts(struct world *world, uint8_t from, uint64_t incarnation)
{
    struct hm_id target = peer_id(HOST_1);
    struct hm_message hint = {
        .kind = HM_MSG_hint,
        .hint = {.target = target, .incarnation = incarnation, .suspected = true}};
    say(world, from, &hint);
    bool counts = hm_catalog_host(hm_node_catalog(world->node), &target)->suspect_until != 0;
    hint.hint.suspected = false;
    hint.hint.incarnation = UINT64_C(1) << 32;
    say(world, HOST_2, &hint);
    assert_int_equal(hm_catalog_host(hm_node_catalog(world->node), &target)->suspect_until, 0);
    return counts;
}

/* Hints are accepted only from members. A hint from a lite client that has the key, or about a
 * different boot of the host, is ignored. */
TEST(test_hints_are_accepted_only_from_members)
{
    struct world world;
    const uint64_t boot = UINT64_C(1) << 32; /* the boot of every member */
    start_serving(&world);
    PASS_UNTIL(&world, world.pull_call);
    assert_true(hint_counts(&world, HOST_2, boot + 3));
    assert_true(hint_counts(&world, CONTROL_1, 0));
    assert_false(hint_counts(&world, HOST_2, 2 * boot));
    assert_false(hint_counts(&world, HOST_2, UINT64_MAX));
    assert_false(hint_counts(&world, HOST_2, 5));
    assert_false(hint_counts(&world, 77, boot));
    finish(&world);
    start(&world);
    let_in(&world, CONTROL_1, HOST_2, 10);
    PASS_UNTIL(&world, world.pull_call);
    answer_pull_with_lite(&world, 10, 1, 50);
    push(&world, HOST_1, 5);
    assert_true(hint_counts(&world, HOST_2, boot));
    assert_false(hint_counts(&world, LITE, boot));
    finish(&world);
}

/* Anyone with the cluster key can send an event datagram under another node's identity. A minute
 * later, the consumer verifies the event with a control node. After a mismatch, it no longer
 * trusts other consumers, which may have received the same event. */
TEST(test_false_events_are_detected)
{
    /* The control plane has a different event at that position. */
    static const bool knows_another[] = {true, false};
    for (size_t i = 0; i < 2; i++) {
        struct world world;
        start_serving(&world);
        event_of_host(&world, 11, 6);
        drain(&world);
        assert_int_equal(served(&world, HOST_1), 6);
        uint64_t call = world.pull_call;
        struct hm_message range = {.kind = HM_MSG_feed_range,
                                   .feed_range = {STATE, .after = {world.epoch, 10},
                                                  .latest = {world.epoch, 10 + knows_another[i]}}};
        struct hm_event other = {.index = 11, .epoch = world.epoch, .state_position = 11};
        range.feed_range.events = &other;
        range.feed_range.events_count = knows_another[i];
        hm_node_tick(world.node, world.now);
        world.now += 60000;
        for (size_t answers = 0; answers < 4 && world.pull_call == call; answers++) {
            world.fed_by = 0;
            PASS_UNTIL(&world, world.fed_by == CONTROL_1 || world.fed_by == CONTROL_2);
            say(&world, world.fed_by, &range);
        }
        assert_int_not_equal(world.pull_call, call);
        answer_pull(&world, PEER, 11, 2, 6);
        PASS_UNTIL(&world, world.pulled_of != PEER);
        answer_pull(&world, world.pulled_of, 10, 2, 5);
        PASS_UNTIL(&world, served(&world, HOST_1) == 5); /* when the feed has caught up */
        finish(&world);
    }
}

/* A frame that does not identify its receiver may be a replay. */
TEST(test_frames_without_a_receiver_are_not_trusted)
{
    struct world world;
    start_serving(&world);
    struct hm_id target = peer_id(HOST_1);
    struct hm_addr addr = addr_at(HOST_2);
    struct hm_buf payload = {0};
    hm_buf_append(&payload, (const uint8_t[17]){HOST_2}, 17);
    hm_message_encode(
        &payload,
        &(struct hm_message){.kind = HM_MSG_hint, .hint = {.target = target, .suspected = true}});
    hm_node_receive_unbound(world.node, world.now, &addr, world.mark, hm_buf_view(&payload));
    hm_buf_fini(&payload);
    drain(&world);
    assert_int_equal(hm_catalog_host(hm_node_catalog(world.node), &target)->suspect_until, 0);
    finish(&world);
}

/* Anyone with the cluster key can send a keepalive with any id. */
TEST(test_no_keepalive_changes_the_services_of_a_member)
{
    struct world world;
    HM_LOCAL(hm_buf, config);
    struct hm_addr addr = addr_at(LITE);
    start_serving(&world);
    config_of(&config, 666);
    for (uint64_t call = 1; call <= 2; call++) {
        HM_LOCAL(hm_buf, payload);
        hm_buf_append(&payload, (const uint8_t[17]){HOST_1}, 17);
        hm_message_encode(&payload, &HM_MSG(keepalive, .call = call, .challenge = world.challenge,
                                            .name = hm_name_of("cam"), .version = {9, 66},
                                            .lease_ms = 3000, .config = hm_buf_view(&config)));
        hm_node_receive_unbound(world.node, world.now, &addr, 0, hm_buf_view(&payload));
        drain(&world);
    }
    assert_int_equal(served(&world, HOST_1), 5);
    finish(&world);
}

/* Otherwise, a DNS server would rebuild all its zones every ten minutes, or on a forged probe. */
TEST(test_the_same_members_again_reload_nothing)
{
    struct world world;
    start_serving(&world);
    complete_notifications = 0;
    for (size_t others = HOST_2; others >= HOST_1; others--) {
        uint64_t call = world.join_call;
        hm_known_members_schedule_refresh(world.node, 0);
        PASS_UNTIL(&world, world.join_call != call);
        let_in(&world, CONTROL_1, others, 10);
        assert_int_equal(complete_notifications, others < HOST_2);
    }
    finish(&world);
}

/* Responds to a pull as a control node whose feed ends at `latest`, with at most one old event. */
static void answer_check(struct world *world, uint64_t latest, uint32_t events_count)
{
    struct hm_event old = {.epoch = 1, .index = latest, .state_position = latest};
    say(world, CONTROL_1,
        &HM_MSG(feed_range, .feed = STATE, .after = {1, latest - events_count}, .events = &old,
                .events_count = events_count, .latest = {1, latest}));
}

/* After an outage, a control node responds to all the checks that have waited for it, before it has
 * a quorum and learns the last commits. */
TEST(test_late_responses_to_checks_do_not_prove_invalid_events)
{
    struct world world;
    start_serving(&world);
    pass_time(&world, 70000);
    for (int i = 0; i < 10; i++) {
        answer_check(&world, 9, 0);
    }
    assert_int_equal(world.node->strict_until, 0);
    for (int i = 0; i < 10; i++) {
        pass_time(&world, 1100);
        answer_check(&world, 9, 1);
    }
    assert_int_equal(world.node->strict_until, 0);
    for (int i = 0; i < 3; i++) { /* the control node has a quorum, and still lacks the events */
        pass_time(&world, 1100);
        answer_check(&world, 9, 0);
    }
    assert_true(world.node->strict_until > world.now);
    finish(&world);
}

TEST(test_a_strict_consumer_that_is_too_far_behind_reloads)
{
    struct world world;
    struct hm_message behind = HM_MSG(feed_behind, .feed = STATE, .oldest = {1, 9000});
    start_serving(&world);
    world.node->strict_until = HM_NEVER;
    world.pull_call = world.fed_by = 0;
    for (int pulls = 0; !world.pull_call; pulls++) {
        assert_true(pulls < 10);
        PASS_UNTIL(&world, world.fed_by || world.pull_call);
        uint8_t control = world.fed_by;
        world.fed_by = 0;
        if (control) {
            say(&world, control, &behind);
        }
    }
    answer_pull(&world, world.pulled_of, 13000, 2, 8);
    assert_int_equal(served(&world, HOST_1), 8);
    finish(&world);
}

TEST(test_the_index_covers_the_loaded_records)
{
    struct world world;
    start(&world);
    let_in(&world, CONTROL_1, HOST_2, 10);
    PASS_UNTIL(&world, world.pull_call);
    answer_pull(&world, world.pulled_of, 15, 2, 3);
    assert_int_equal(served(&world, HOST_1), 3);
    assert_int_equal(world.node->view->index, 15);
    finish(&world);
}

TEST(test_a_digest_that_lags_behind_the_records_does_not_lower_the_index)
{
    struct world world;
    start_serving(&world);
    event(&world, STATE, 11, 20, &HM_MSG(host_removed, .host = peer_id(HOST_2)));
    assert_int_equal(world.node->view->index, 20);
    send_out(&world);
    let_in(&world, CONTROL_2, HOST_2, 12);
    assert_int_equal(world.node->view->members_position, 12);
    assert_int_equal(world.node->view->index, 20);
    finish(&world);
}
