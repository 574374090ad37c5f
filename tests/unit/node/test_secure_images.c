/* Tests rolling back all control nodes to older VM snapshots ("images") while the other nodes
 * keep running. The snapshots are the control nodes of a twin cluster, which has the same
 * history up to some point. */
#include "core/node/consumer/initial_sync.h"
#include "core/node/log_management/named_logs.h"
#include "tests/unit/secure_world.h"

#define CHECKED_MS 70000u   /* consumers have verified their events */
#define RENEWED_MS 1220000u /* all nodes have refetched the member list */

static void emit_events(struct cluster *cluster, size_t count)
{
    for (size_t i = 0; i < count; i++) {
        do_on(cluster, 0, &HM_MSG(emit, .name = hm_bytes_of_text("on"), .timeout_ms = 1000));
    }
}

static void set_back(struct cluster *cluster, struct cluster *twin)
{
    run_for(twin, cluster->now > twin->now ? cluster->now - twin->now : 0);
    cluster->now = twin->now;
    indexes_repeat = true;
    for (size_t i = 0; i < 3; i++) {
        struct hm_node *lost = cluster->nodes[i];
        cluster->nodes[i] = twin->nodes[i];
        twin->nodes[i] = lost;
    }
}

static bool knows(const struct cluster *cluster, size_t number, size_t member)
{
    return hm_members_find(&view_of(cluster, number)->members, &cluster->nodes[member]->id) != NULL;
}

/* The revocation of a host is lost. Its event made all nodes refetch the members, so they retain
 * no event of that feed to verify, and the log soon has more events than they do. */
static void lose_revocation(struct cluster *cluster, struct cluster *twin, bool bootstraps)
{
    begin(cluster);
    begin(twin);
    revoke_node(cluster, HOST);
    run_for(cluster, 2000);
    for (size_t i = DNS; i <= OTHER_DNS && bootstraps; i++) {
        hm_initial_sync_start(cluster->nodes[i], false);
    }
    run_for(cluster, CHECKED_MS);
    assert_false(knows(cluster, DNS, HOST) || knows(cluster, OTHER, HOST));
    set_back(cluster, twin);
    emit_events(cluster, 10);
}

TEST(test_false_records_renew_the_members_too)
{
    struct cluster cluster, twin;
    lose_revocation(&cluster, &twin, false);
    run_for(&cluster, CHECKED_MS);
    assert_true(knows(&cluster, DNS, HOST));
    assert_int_equal(instances(&cluster, DNS, "web"), 2);
    finish(&cluster);
    finish(&twin);
}

/* No snapshot is involved: the control node was offline, and returns alone. */
TEST(test_a_control_node_without_a_quorum_restores_no_revoked_host)
{
    struct cluster cluster;
    begin(&cluster);
    size_t behind = (leader_of(&cluster) + 1) % 3;
    run_for(&cluster, 3000);
    cluster.dead[behind] = true;
    command(&cluster, HM_KEYS_REVOKE, cluster.configs[HOST].name.text, NULL);
    expect_answer(&cluster, HM_OK, "");
    run_for(&cluster, 10);
    assert_true(knows(&cluster, DNS, behind));
    set_control_down(&cluster, true);
    cluster.dead[behind] = false;
    for (int i = 0; i < 10; i++) {
        run_for(&cluster, CHECKED_MS);
        assert_false(knows(&cluster, DNS, HOST) || knows(&cluster, OTHER_DNS, HOST));
        assert_int_equal(cluster.nodes[DNS]->strict_until, 0);
    }
    finish(&cluster);
}

TEST(test_members_are_renewed_though_no_event_differs)
{
    struct cluster cluster, twin;
    lose_revocation(&cluster, &twin, true);
    run_for(&cluster, RENEWED_MS);
    assert_true(knows(&cluster, OTHER, HOST));
    assert_true(knows(&cluster, DNS, HOST));
    finish(&cluster);
    finish(&twin);
}

/* The lost event was valid when it was verified, but a different event now has its position. */
TEST(test_events_that_were_compared_are_compared_again)
{
    struct cluster cluster, twin;
    begin(&cluster);
    begin(&twin);
    emit_events(&cluster, 1);
    run_for(&cluster, 2 * CHECKED_MS);
    set_back(&cluster, &twin);
    do_on(&cluster, 0, &HM_MSG(emit, .name = hm_bytes_of_text("other"), .timeout_ms = 1000));
    run_for(&cluster, CHECKED_MS);
    assert_true(cluster.nodes[DNS]->strict_until > cluster.now);
    finish(&cluster);
    finish(&twin);
}

/* The snapshots predate the revocation. Neither their trust list nor an old endorsement (letter)
 * may undo it. */
TEST(test_an_older_list_restores_no_revoked_control_node)
{
    struct cluster cluster, twin;
    begin(&cluster);
    begin(&twin);
    size_t number = (leader_of(&cluster) + 1) % 3;
    emit_events(&cluster, 50);
    revoke_node(&cluster, number);
    run_for(&cluster, 2000);
    set_back(&cluster, &twin);
    run_for(&cluster, RENEWED_MS);
    for (size_t i = DNS; i <= OTHER; i++) {
        assert_false(hm_trust_is_control(cluster.nodes[i], &key_of(&cluster, number)->id));
    }
    finish(&cluster);
    finish(&twin);
}

/* The key loses its authorization for the control role immediately, but each log removes the
 * voter at its own pace. */
TEST(test_the_only_voter_hands_all_logs_over_when_it_leaves)
{
    const struct hm_name orders = hm_name_of("orders");
    struct cluster cluster = {.as_owner = true};
    start(&cluster, "c1", &control_module, true);
    run_for(&cluster, 1000);
    do_on(&cluster, 0, &HM_MSG(log_create, .name = orders));
    start(&cluster, "c2", &control_module, false);
    run_for(&cluster, 3000);
    send_command(&cluster, 0, &HM_MSG(leave));
    run_for(&cluster, 20);
    hm_named_logs_find(cluster.nodes[0], &orders)->selection.next_check_at = cluster.now + 1000;
    run_for(&cluster, 15000);
    do_on(&cluster, 1, &HM_MSG(log_write, .name = orders, .data = hm_bytes_of_text("one")));
    finish(&cluster);
}

/* The member's observers know only the boot before the boot that is in the log. */
TEST(test_a_member_is_removed_that_stops_responding_as_it_has_moved)
{
    struct cluster cluster;
    begin(&cluster);
    struct hm_id id = id_of(&cluster, HOST);
    cluster.configs[HOST].addr = addr_of(OUTSIDE);
    restart(&cluster, HOST);
    for (int i = 0; !hm_addr_equal(&member_with(&cluster, id)->addr, &cluster.configs[HOST].addr);
         i++) {
        assert_true(i < 100000);
        step(&cluster);
    }
    cluster.no_datagrams[HOST] = cluster.no_streams[HOST] = true;
    run_for(&cluster, 60000);
    assert_null(member_with(&cluster, id));
    finish(&cluster);
}
