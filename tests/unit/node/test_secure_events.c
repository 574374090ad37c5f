/* Tests that events are authenticated by a control node's signature, and records by a control
 * node's stream, so that a relaying node cannot modify them (docs/security/node-keys.md). */
#include "core/node/consumer/initial_sync.h"
#include "core/node/consumer/initial_sync_internal.h"
#include "core/node/member/known_members.h"
#include "core/node/member/known_members_internal.h"
#include "core/node/runtime/generation.h"
#include "core/node/runtime/phase.h"
#include "core/node/runtime/roles.h"
#include "core/node/runtime/trusted_nodes_internal.h"
#include "tests/unit/secure_world.h"

static const struct way {
    size_t to;
    size_t from;
    uint8_t feed;
} ways[] = {{OTHER, HOST, HM_FEED_MEMBERS},
            {DNS, OTHER_DNS, HM_FEED_MEMBERS},
            {DNS, OTHER_DNS, HM_FEED_STATE}};

static struct hm_message lie_for(const struct cluster *cluster, uint8_t feed)
{
    return feed == HM_FEED_STATE
               ? HM_MSG(record_changed,
                        .change = {hm_name_of("dns.zone_records"), hm_bytes_of_text("login"), true})
               : HM_MSG(member_left, *member_with(cluster, id_of(cluster, 0)));
}

static uint64_t position_at(const struct cluster *cluster, size_t number, uint8_t feed)
{
    return cluster->nodes[number]->feeds[feed].cursor.position;
}

/* Sends the event as a push and as the reply to a pull. Returns true if either was accepted. */
static bool is_taken(struct cluster *cluster, const struct way *way, struct hm_event event)
{
    const struct hm_feed *feed = &cluster->nodes[way->to]->feeds[way->feed];
    struct hm_feed_position before = feed->cursor;
    struct voice from = voice_of(cluster, way->from);
    say(cluster, way->to, from, &HM_MSG(feed_event, .feed = way->feed, .event = event));
    say(cluster, way->to, from,
        &HM_MSG(feed_range, .feed = way->feed, .after = before, .events = &event, .events_count = 1,
                .latest = before));
    return feed->cursor.position != before.position || feed->early_count;
}

static struct hm_event signed_by(const struct hm_node_key *key, uint64_t cluster,
                                 const struct hm_event *event, struct hm_buf *body)
{
    hm_buf_clear(body);
    return hm_event_sign(key, cluster, event, body);
}

TEST(test_an_event_needs_the_signature_of_a_control_node)
{
    HM_EACH(ways, HM_COUNT(ways), way) {
        HM_LOCAL(hm_buf, plain);
        HM_LOCAL(hm_buf, body);
        struct cluster cluster;
        begin(&cluster);
        uint64_t number = cluster.nodes[0]->cluster;
        const struct hm_node_key *control = key_of(&cluster, 0);
        struct hm_message lie = lie_for(&cluster, way->feed);
        struct hm_event event = next_event(&cluster, way->to, way->feed, &lie, &plain);
        struct hm_event early = event;
        *(way->feed ? &early.state_position : &early.members_position) += 1;
        assert_false(is_taken(&cluster, way, event));
        assert_false(is_taken(&cluster, way, early));
        assert_false(
            is_taken(&cluster, way, signed_by(key_of(&cluster, OTHER_DNS), number, &event, &body)));
        assert_false(is_taken(&cluster, way, signed_by(control, number + 1, &event, &body)));

        struct hm_event moved = event;
        moved.body = signed_by(control, number, &early, &body).body;
        assert_false(is_taken(&cluster, way, moved));
        struct hm_event changed = signed_by(control, number, &event, &body);
        body.data[4] ^= 1;
        assert_false(is_taken(&cluster, way, changed));
        assert_true(is_taken(&cluster, way, signed_by(control, number, &event, &body)));
        finish(&cluster);
    }
}

static void emit(struct cluster *cluster)
{
    send_command(cluster, leader_of(cluster), &HM_MSG(emit, .name = hm_bytes_of_text("deploy")));
    expect_answer(cluster, HM_OK, "");
}

static void assert_has_all_events(const struct cluster *cluster, size_t number)
{
    assert_int_equal(position_at(cluster, number, HM_FEED_MEMBERS),
                     position_at(cluster, leader_of(cluster), HM_FEED_MEMBERS));
}

TEST(test_valid_events_are_forwarded_without_a_request_to_a_control_node)
{
    struct cluster cluster;
    begin(&cluster);
    uint64_t dropped = cluster.nodes[OTHER]->dropped;
    for (int i = 0; i < 5; i++) {
        emit(&cluster);
        run_for(&cluster, 10);
        assert_has_all_events(&cluster, OTHER);
    }
    assert_int_equal(cluster.nodes[OTHER]->dropped, dropped);
    finish(&cluster);
}

/* All control nodes make wrong signatures, so the host refuses what its neighbors pass on. */
TEST(test_a_host_pulls_refused_events_from_a_control_node)
{
    struct cluster cluster;
    begin(&cluster);
    for (size_t i = 0; i < 3; i++) {
        memset(cluster.nodes[i]->trust->key.secret, 1, HM_KEY_BYTES);
    }
    uint64_t dropped = cluster.nodes[OTHER]->dropped;
    emit(&cluster);
    run_for(&cluster, 100);
    assert_true(cluster.nodes[OTHER]->dropped > dropped);
    assert_has_all_events(&cluster, OTHER);
    finish(&cluster);
}

/* Sends so many forgeries that the host stops checking signatures. */
TEST(test_forgeries_do_not_hide_a_revocation)
{
    struct cluster cluster;
    begin(&cluster);
    struct hm_id id = id_of(&cluster, DNS);
    for (int round = 0; round < 150; round++) {
        HM_LOCAL(hm_buf, plain);
        HM_LOCAL(hm_buf, body);
        struct hm_message lie = lie_for(&cluster, HM_FEED_MEMBERS);
        struct hm_event event = next_event(&cluster, OTHER, HM_FEED_MEMBERS, &lie, &plain);
        event = signed_by(key_of(&cluster, 0), 1, &event, &body);
        for (int i = 0; i < 20; i++) {
            say(&cluster, OTHER, unknown_peer(1), &HM_MSG(feed_event, .event = event));
        }
        if (round == 20) {
            revoke_node(&cluster, DNS);
        }
        run_for(&cluster, 10);
    }
    assert_null(hm_trust_find_id(cluster.nodes[OTHER], &id));
    assert_has_all_events(&cluster, OTHER);
    finish(&cluster);
}

static bool has_false_record(const struct cluster *cluster)
{
    return hm_records_of(&view_of(cluster, DNS)->records, "dns.zone_records",
                         hm_bytes_of_text("login")) != NULL;
}

static void give_false_copy(struct cluster *cluster)
{
    const struct hm_node *node = cluster->nodes[DNS];
    struct hm_record record = {
        .scope = hm_name_of("dns.zone_records"), .key = hm_bytes_of_text("login"), .index = 1};
    say(cluster, DNS, voice_of(cluster, OTHER_DNS),
        &HM_MSG(records_page, .call = node->initial_sync->call, .records = &record,
                .records_count = 1, .last = true,
                .state_feed_position = {node->view->epoch, node->view->state_position + 100}));
}

/* The second DNS server claims that there are events that it no longer retains. */
TEST(test_a_node_with_a_copy_fetches_no_unverified_state)
{
    for (int is_down = 0; is_down < 2; is_down++) {
        struct cluster cluster;
        begin(&cluster);
        const struct hm_node *node = cluster.nodes[DNS];
        struct voice other = voice_of(&cluster, OTHER_DNS);
        cluster.dead[0] = cluster.dead[1] = cluster.dead[2] = is_down;
        cluster.dead[OTHER_DNS] = true;
        say(&cluster, DNS, other, &HM_MSG(feed_news, HM_FEED_STATE, {node->view->epoch, 5000}));
        run_for(&cluster, 20);
        say(&cluster, DNS, other, &HM_MSG(feed_behind, HM_FEED_STATE));
        run_for(&cluster, 1);
        assert_true(node->initial_sync->needs_later_position);
        for (int i = 0; i < 100; i++) {
            give_false_copy(&cluster);
            assert_false(has_false_record(&cluster));
            run_for(&cluster, 50);
        }
        assert_int_equal(node->initial_sync->retry_at != HM_NEVER, is_down);
        finish(&cluster);
    }
}

/* Restarts the DNS server. While no control node is reachable, the second DNS server gives it a
 * member list with a position far in the future. */
static void lend_members(struct cluster *cluster)
{
    struct hm_member members[2];
    for (size_t i = 0; i < 2; i++) {
        members[i] = *hm_members_find(&view_of(cluster, 0)->members, &cluster->nodes[DNS + i]->id);
    }
    cluster->dead[OTHER_DNS] = true;
    restart(cluster, DNS);
    run_for(cluster, 1500);
    uint64_t call =
        hm_joining_send(cluster->nodes[DNS], &(struct hm_peer){.addr = addr_of(OTHER_DNS)});
    say(cluster, DNS, voice_of(cluster, OTHER_DNS),
        &HM_MSG(joined, .call = call, .cluster = view_of(cluster, 0)->cluster, .members = members,
                .members_count = 2, .total = 7,
                .members_feed_position = {view_of(cluster, 0)->epoch, 500}));
    run_for(cluster, 10);
    give_false_copy(cluster);
}

TEST(test_unverified_state_is_replaced_when_a_control_node_answers)
{
    struct cluster cluster;
    begin(&cluster);
    set_control_down(&cluster, true);
    lend_members(&cluster);
    run_for(&cluster, 10000);
    assert_true(has_false_record(&cluster));
    set_control_down(&cluster, false);
    run_for(&cluster, 4000);
    assert_false(has_false_record(&cluster));
    assert_true(hm_initial_sync_is_proved(cluster.nodes[DNS]));
    assert_true(hm_peers_is_control(cluster.nodes[DNS], &cluster.nodes[0]->id));
    finish(&cluster);
}

TEST(test_a_node_that_a_quorum_denies_fetches_no_unverified_records)
{
    struct cluster cluster;
    begin(&cluster);
    set_control_down(&cluster, true);
    lend_members(&cluster);
    struct hm_message denial = HM_MSG(records_page, .call = UINT64_MAX, .status = HM_DENIED);
    say(&cluster, DNS, voice_of(&cluster, OTHER_DNS), &denial);
    assert_int_equal(cluster.nodes[DNS]->initial_sync->retry_at, HM_NEVER);
    cluster.nodes[DNS]->provenance.records =
        HM_STATE_FROM_DISK; /* as after loading the state from disk */
    say(&cluster, DNS, voice_of(&cluster, 0), &denial);
    for (int i = 0; i < 100; i++) {
        give_false_copy(&cluster);
        run_for(&cluster, 50);
        assert_int_not_equal(cluster.nodes[DNS]->initial_sync->retry_at, HM_NEVER);
    }
    finish(&cluster);
}

/* The records of such a control node may be older than the unverified records. */
TEST(test_a_control_node_without_a_quorum_replaces_no_unverified_copy)
{
    struct cluster cluster;
    begin(&cluster);
    set_control_down(&cluster, true);
    lend_members(&cluster);
    cluster.dead[2] = false;
    run_for(&cluster, 100);
    for (int i = 0; i < 100; i++) {
        run_for(&cluster, 100);
        assert_true(i < 20 || cluster.nodes[DNS]->provenance.records == HM_STATE_FROM_PEER);
    }
    finish(&cluster);
}

/* The third control node stays down, so some requests get no reply. */
TEST(test_unverified_records_are_served_until_they_are_replaced)
{
    struct cluster cluster;
    begin(&cluster);
    set_control_down(&cluster, true);
    lend_members(&cluster);
    cluster.dead[0] = cluster.dead[1] = false;
    for (int i = 0; i < 2000; i++) {
        run_for(&cluster, 10);
        assert_true(view_of(&cluster, DNS)->records.count > 0);
    }
    assert_int_equal(view_of(&cluster, DNS)->records.count, view_of(&cluster, 0)->records.count);
    finish(&cluster);
}

/* The node is rejected once while it waits, and once after it has fetched unverified state. */
TEST(test_a_refused_node_keeps_no_unverified_state)
{
    for (int is_down = 0; is_down < 2; is_down++) {
        struct cluster cluster;
        begin(&cluster);
        struct hm_member own = *member_with(&cluster, id_of(&cluster, DNS));
        struct voice control = voice_of(&cluster, 0);
        set_control_down(&cluster, true);
        if (is_down) {
            lend_members(&cluster);
            assert_true(has_false_record(&cluster));
        } else {
            cluster.dead[OTHER_DNS] = true;
            restart(&cluster, DNS);
            run_for(&cluster, 1500);
        }
        struct hm_node *node = cluster.nodes[DNS];
        uint64_t call = hm_joining_send(node, &(struct hm_peer){.addr = control.addr});
        say(&cluster, DNS, control, &HM_MSG(joined, .call = call, .status = HM_NAME_TAKEN));
        say(&cluster, DNS, voice_of(&cluster, OTHER_DNS),
            &HM_MSG(joined, .call = call, .cluster = node->cluster, .members = &own,
                    .members_count = 1));
        run_for(&cluster, 2000);
        assert_int_equal(node->phase, is_down ? HM_PHASE_STOPPED : HM_PHASE_JOINING);
        finish(&cluster);
    }
}

TEST(test_a_node_with_a_false_unverified_generation_starts_again)
{
    struct cluster cluster;
    begin(&cluster);
    set_control_down(&cluster, true);
    lend_members(&cluster);
    hm_generation_adopt(cluster.nodes[DNS], 1);
    set_control_down(&cluster, false);
    run_for(&cluster, 5000);
    assert_int_equal(cluster.nodes[DNS]->phase, HM_PHASE_STOPPED);
    finish(&cluster);
}

TEST(test_a_joining_node_takes_services_only_from_their_hosts)
{
    HM_LOCAL(hm_buf, config);
    struct cluster cluster;
    begin(&cluster);
    struct hm_id host = id_of(&cluster, OTHER);
    struct hm_message push =
        HM_MSG(push, last_config(&cluster, host, key_of(&cluster, OTHER), &config));
    hm_phase_enter(cluster.nodes[DNS], HM_PHASE_JOINING, "test");
    say(&cluster, DNS, voice_of(&cluster, OTHER_DNS), &push);
    assert_false(serves_last_config(&cluster, DNS, host));
    say(&cluster, DNS, voice_of(&cluster, OTHER), &push);
    assert_true(serves_last_config(&cluster, DNS, host));
    finish(&cluster);
}

TEST(test_a_forwarded_join_gets_no_digest)
{
    struct cluster cluster;
    begin(&cluster);
    struct hm_node *node = cluster.nodes[DNS];
    uint64_t call = hm_joining_send(node, &(struct hm_peer){.addr = addr_of(OUTSIDE)});
    size_t sent = cluster.packet_count;
    say(&cluster, 0, voice_of(&cluster, OTHER_DNS),
        &HM_MSG(join, .call = call, .cluster = node->cluster, .hops = 1,
                .member = *member_with(&cluster, node->id)));
    assert_true(cluster.packet_count > sent);
    for (; sent < cluster.packet_count; sent++) {
        assert_true(cluster.packets[sent].bytes.size < 100);
    }
    finish(&cluster);
}

/* The feed is abandoned while the host is briefly not a member. */
TEST(test_a_host_that_abandoned_its_feed_restarts_it)
{
    struct cluster cluster;
    begin(&cluster);
    struct hm_node *node = cluster.nodes[OTHER];
    set_control_down(&cluster, true);
    hm_phase_enter(node, HM_PHASE_JOINING, "test");
    say(&cluster, OTHER, unknown_peer(1),
        &HM_MSG(feed_news, HM_FEED_MEMBERS, {node->view->epoch, 5000}));
    assert_true(node->feeds[HM_FEED_MEMBERS].reported_lag);
    hm_phase_enter(node, HM_PHASE_ADOPTING, "test");
    hm_joining_become_member(node);
    set_control_down(&cluster, false);
    run_for(&cluster, 2000);
    assert_false(node->feeds[HM_FEED_MEMBERS].reported_lag);
    finish(&cluster);
}

TEST(test_replies_cannot_be_redirected_to_another_node)
{
    struct cluster cluster;
    begin(&cluster);
    struct voice outsider = {.key = unknown_peer(1).key, .addr = addr_of(OTHER)};
    uint64_t warnings = cluster.warnings;
    say(&cluster, 0, outsider, &HM_MSG(ping));
    run_for(&cluster, 100);
    assert_int_equal(cluster.warnings, warnings);
    finish(&cluster);
}

/* A node cannot refute a suspicion about a boot that never happened. */
TEST(test_a_false_incarnation_removes_no_node)
{
    struct cluster cluster;
    begin(&cluster);
    const struct hm_member victim = *member_with(&cluster, id_of(&cluster, OTHER));
    for (size_t to = 0; to < HOST; to++) {
        say(&cluster, to, voice_of(&cluster, HOST),
            &HM_MSG(member_stops, .target = victim.id, .incarnation = UINT64_C(0xf0000000) << 32));
    }
    run_for(&cluster, 10000);
    for (size_t to = 0; to < HOST; to++) {
        assert_true(hm_swim_state(&cluster.nodes[to]->swim, &victim.id) != HM_SWIM_STATE_GONE);
    }
    assert_int_equal(member_with(&cluster, victim.id)->joined, victim.joined);
    finish(&cluster);
}

TEST(test_one_false_incarnation_does_not_end_a_grace_period)
{
    struct cluster cluster;
    begin(&cluster);
    const struct hm_node *victim = cluster.nodes[OTHER];
    say(&cluster, OTHER, voice_of(&cluster, HOST),
        &HM_MSG(suspect, .target = victim->id, .incarnation = victim->incarnation | UINT32_MAX));
    for (size_t to = 0; to < HOST; to++) {
        say(&cluster, to, voice_of(&cluster, HOST),
            &HM_MSG(alive, .target = victim->id, .incarnation = UINT64_C(0xf0000000) << 32));
    }
    run_for(&cluster, 10000);
    for (size_t to = 0; to < HOST; to++) {
        assert_true(hm_swim_incarnation(&cluster.nodes[to]->swim, &victim->id) >> 32 <=
                    victim->incarnation >> 32);
    }
    finish(&cluster);
}

/* The host has missed its removal, and observes no control node that would refuse its probes. */
TEST(test_a_host_whose_pulls_no_node_answers_queries_the_control_plane)
{
    struct cluster cluster;
    begin(&cluster);
    struct hm_node *node = cluster.nodes[OTHER];
    assert_true(node->known_members->fresh_at > cluster.now + 60000);
    uint64_t call = node->known_members->fresh_call;
    say(&cluster, OTHER, unknown_peer(1),
        &HM_MSG(feed_news, HM_FEED_MEMBERS, {node->view->epoch, node->view->members_position + 1}));
    run_for(&cluster, 15000);
    assert_true(node->known_members->fresh_call > call);
    assert_int_equal(node->phase, HM_PHASE_MEMBER);
    finish(&cluster);
}

/* Each accepted reply reloads the catalog, and makes a DNS server rebuild all its zones. */
TEST(test_joins_requested_by_others_bring_no_fresh_partial_view)
{
    struct cluster cluster;
    begin(&cluster);
    struct hm_node *node = cluster.nodes[DNS];
    hm_known_members_schedule_refresh(node, 0);
    run_for(&cluster, 3000);
    hm_ms renewal = node->known_members->fresh_at;
    assert_true(renewal > cluster.now + 60000);
    say(&cluster, DNS, voice_of(&cluster, OTHER_DNS),
        &HM_MSG(moved_query, .call = node->known_members->fresh_call));
    run_for(&cluster, 1000);
    assert_int_equal(node->known_members->fresh_at, renewal);
    finish(&cluster);
}

TEST(test_a_forged_probe_brings_no_fresh_partial_view)
{
    struct cluster cluster;
    begin(&cluster);
    struct hm_node *node = cluster.nodes[DNS];
    run_for(&cluster, 3000);
    hm_ms renewal = node->known_members->fresh_at;
    struct voice forger = in_name_of(&cluster, 0);
    forger.by_datagram = true;
    say(&cluster, DNS, forger, &HM_MSG(ping, .members = {node->view->epoch, 1000000}));
    run_for(&cluster, 1000);
    assert_int_equal(node->known_members->fresh_at, renewal);
    finish(&cluster);
}

/* How many bytes a control node sends for a join of host OTHER that has missed all events. */
static size_t cost_of_join(struct cluster *cluster, struct voice from)
{
    size_t leader = leader_of(cluster);
    const struct hm_node *node = cluster->nodes[leader];
    struct hm_id id = id_of(cluster, OTHER);
    size_t before = cluster->packet_count;
    say(cluster, leader, from,
        &HM_MSG(join, .call = 7, .member = *member_with(cluster, id), .cluster = node->cluster,
                .reported = {node->view->epoch, 1}));
    return HM_SUM(cluster->packets + before, cluster->packet_count - before, one, one->bytes.size);
}

TEST(test_a_join_in_the_name_of_another_gets_no_missed_events)
{
    struct cluster cluster;
    begin(&cluster);
    size_t before = cost_of_join(&cluster, in_name_of(&cluster, OTHER));
    for (int i = 0; i < 50; i++) {
        emit(&cluster);
    }
    assert_true(cost_of_join(&cluster, in_name_of(&cluster, OTHER)) < before + 100);
    assert_true(cost_of_join(&cluster, voice_of(&cluster, OTHER)) > before + 1000);
    finish(&cluster);
}

/* The node would otherwise skip the user events that were hidden from it. */
TEST(test_a_join_in_the_name_of_another_gives_it_no_partial_view)
{
    struct cluster cluster;
    begin(&cluster);
    struct hm_node *node = cluster.nodes[OTHER];
    struct hm_label wanted[8];
    struct hm_message join = HM_MSG(join, .member = *member_with(&cluster, node->id),
                                    .cluster = node->cluster, .wanted = wanted);
    size_t cursor = 0;
    for (const char *role; (role = hm_roles_next_wanted(node, &cursor));) {
        struct hm_name name = hm_name_of(role);
        if (!HM_FIND(wanted, join.join.wanted_count, one, hm_name_equal(&one->name, &name))) {
            wanted[join.join.wanted_count++].name = name;
        }
    }
    hm_known_members_schedule_refresh(node, 0);
    run_for(&cluster, 1000);
    hm_known_members_schedule_refresh(node, 0);
    /* As after skipping ahead a second time. */
    hm_ms planned = node->known_members->fresh_at = cluster.now + 1000;
    join.join.call = node->known_members->fresh_call;
    say(&cluster, leader_of(&cluster), in_name_of(&cluster, OTHER), &join);
    run_for(&cluster, 100);
    assert_int_equal(node->known_members->fresh_at, planned);
    finish(&cluster);
}
