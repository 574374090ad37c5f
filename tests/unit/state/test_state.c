/* Tests the cluster's state machine: which requests it accepts, which events it emits, and that
 * snapshots are complete. */
#include "core/base/memory.h"
#include "core/log/replica.h"
#include "core/state/outages/outage_records.h"
#include "core/state/state.h"
#include "tests/unit/state/state_fixture.h"
#include "tests/unit/test.h"

#include <stdio.h>
#include <string.h>

TEST(test_joins_are_accepted_or_rejected)
{
    struct hm_state *state = founded();
    assert_int_equal(join(state, 2, "web1").status, HM_OK);
    struct hm_outcome taken = join(state, 3, "WEB1");
    assert_int_equal(taken.status, HM_NAME_TAKEN);
    assert_non_null(strstr(taken.reason, "10.0.0.2"));
    assert_int_equal(taken.events, 0);
    /* A repeated join means that the node has restarted, which emits no event. */
    struct hm_outcome again = join(state, 2, "web1");
    assert_int_equal(again.status, HM_OK);
    assert_int_equal(again.events, 0);
    assert_int_equal(hm_state_view(state)->members.count, 2);
    /* A wrong cluster id and an invalid name are rejected. */
    struct hm_message foreign = {
        .kind = HM_MSG_request_join,
        .request_join = {.member = member_of(9, "x"), .cluster = CLUSTER + 1}};
    assert_int_equal(apply(state, 9, 0, &foreign).status, HM_WRONG_CLUSTER);
    assert_int_equal(join(state, 9, "not a label").status, HM_BAD_ARGUMENT);
    /* The name is free once its holder has left. */
    struct hm_message leave = {.kind = HM_MSG_request_leave, .request_leave = {.id = id_of(2)}};
    assert_int_equal(apply(state, 2, 0, &leave).events, 2); /* with the departure */
    assert_int_equal(join(state, 3, "WEB1").status, HM_OK);
    free_state(state);
}

/* Neither a rejected join nor a duplicate join blocks the rest of the batch. */
TEST(test_each_join_of_a_batch_is_decided_separately)
{
    struct hm_state *state = founded();
    struct hm_joiner joiners[] = {
        {.member = member_of(2, "web1")},
        {.member = member_of(3, "WEB1")},
        {.member = member_of(4, "web2")},
        {.member = member_of(4, "web2")},
        {.member = member_of(5, "web3"), .cluster = CLUSTER + 1},
    };
    struct hm_message batch = {.kind = HM_MSG_request_joins,
                               .request_joins = {.joiners = joiners, .joiners_count = 5}};
    struct hm_outcome outcome = apply(state, 1, 0, &batch);
    assert_int_equal(outcome.events, 2);
    assert_int_equal(outcome.status, HM_WRONG_CLUSTER);
    const struct hm_view *view = hm_state_view(state);
    assert_int_equal(view->total, 3);
    assert_int_equal(view->members.count, 3);
    struct hm_id id = id_of(4);
    assert_int_equal(hm_members_find(&view->members, &id)->joined, view->index);
    assert_true(hm_id_equal(&hm_state_event(state, view->index)->origin, &id));
    free_state(state);
}

TEST(test_a_restart_elsewhere_is_a_change)
{
    struct hm_state *state = founded();
    join(state, 2, "web1");
    struct hm_message moved = {.kind = HM_MSG_request_join,
                               .request_join = {.member = member_of(2, "web1")}};
    moved.request_join.member.addr.ip[3] = 200;
    moved.request_join.member.boot = 2;
    assert_int_equal(apply(state, 2, 0, &moved).events, 1);
    struct hm_id id = id_of(2);
    const struct hm_member *member = hm_members_find(&hm_state_view(state)->members, &id);
    assert_int_equal(member->addr.ip[3], 200);
    /* A new release also emits an event, because the feature level rises only when all members
     * are known to support it. */
    moved.request_join.member.feature++;
    assert_int_equal(apply(state, 2, 0, &moved).events, 1);
    assert_int_equal(apply(state, 2, 0, &moved).events, 0);
    member = hm_members_find(&hm_state_view(state)->members, &id);
    assert_int_equal(member->feature, HM_FEATURE_LEVEL + 1);
    /* An old copy of the data directory is refused. */
    assert_int_equal(join(state, 2, "web1").status, HM_STALE);
    free_state(state);
}

/* Without the host role, the node could not withdraw its services. */
TEST(test_a_node_that_gives_up_role_host_has_no_services)
{
    struct hm_state *state = founded();
    struct hm_label role = {.name = hm_name_of("host")};
    struct hm_message host = {.kind = HM_MSG_request_join,
                              .request_join = {.member = member_of(2, "web1")}};
    host.request_join.member.roles = &role;
    host.request_join.member.roles_count = 1;
    assert_int_equal(apply(state, 2, 0, &host).events, 1);
    change_host(state, 2, 1, "shop.test", "shop");
    struct hm_id id = id_of(2);
    const struct hm_records *records = &hm_state_view(state)->records;
    assert_non_null(hm_records_of_host(records, HM_SCOPE_HOSTS, &id));
    host.request_join.member.boot = 2;
    assert_int_equal(apply(state, 2, 0, &host).events, 0);
    host.request_join.member.roles_count = 0;
    assert_int_equal(apply(state, 2, 0, &host).status, HM_OK);
    assert_null(hm_records_of_host(records, HM_SCOPE_HOSTS, &id));
    assert_null(hm_records_of(records, HM_SCOPE_VHOSTS, hm_bytes_of_text("shop.test")));
    free_state(state);
}

/* This event lets a voter detect that its disk was rolled back. */
TEST(test_each_start_of_a_control_node_is_reported)
{
    struct hm_state *state = new_state();
    struct hm_label role = {.name = hm_name_of("control")};
    struct hm_member member = member_of(1, "c1");
    member.roles = &role;
    member.roles_count = 1;
    apply(state, 1, 0,
          &(struct hm_message){.kind = HM_MSG_request_bootstrap,
                               .request_bootstrap = {.cluster = CLUSTER, .first_member = member}});
    struct hm_message again = {.kind = HM_MSG_request_join, .request_join = {.member = member}};
    assert_int_equal(apply(state, 1, 0, &again).events, 0);
    again.request_join.member.boot += 5;
    assert_int_equal(apply(state, 1, 0, &again).events, 1);
    assert_int_equal(apply(state, 1, 0, &again).events, 0);
    struct hm_id id = id_of(1);
    const struct hm_member *known = hm_members_find(&hm_state_view(state)->members, &id);
    assert_int_equal(known->boot, member.boot + 5);
    assert_int_equal(known->roles_count, 1);
    free_state(state);
}

static struct hm_outcome join_with(struct hm_state *state, uint8_t number, const char *name,
                                   uint32_t feature)
{
    struct hm_message request = {.kind = HM_MSG_request_join,
                                 .request_join = {.member = member_of(number, name)}};
    request.request_join.member.feature = feature;
    return apply(state, number, 0, &request);
}

/* A backup of a cluster that was half upgraded is restored on a node with the older release. */
TEST(test_a_restore_does_not_outdate_its_node)
{
    struct hm_state *state = founded();
    struct hm_label control = {hm_name_of("control")};
    struct hm_message join_control = {.kind = HM_MSG_request_join,
                                      .request_join = {.member = member_of(2, "c2")}};
    join_control.request_join.member.roles = &control;
    join_control.request_join.member.roles_count = 1;
    assert_int_equal(apply(state, 2, 0, &join_control).status, HM_OK);
    assert_int_equal(join_with(state, 1, "c1", HM_FEATURE_LEVEL + 1).status, HM_OK);
    struct hm_message recover = {.kind = HM_MSG_request_recover,
                                 .request_recover = {.survivor = member_of(3, "c3")}};
    recover.request_recover.survivor.feature = HM_FEATURE_LEVEL;
    assert_int_equal(apply(state, 3, 0, &recover).status, HM_OK);
    assert_int_equal(hm_state_feature(state), HM_FEATURE_LEVEL);
    assert_int_equal(join_with(state, 3, "c3", HM_FEATURE_LEVEL + 1).status, HM_OK);
    assert_int_equal(hm_state_feature(state), HM_FEATURE_LEVEL + 1);
    free_state(state);
}

/* Release 2.0 can hold the level of release 1.3, so the level alone does not refuse that release.
 */
TEST(test_a_control_node_of_1_3_is_refused_at_its_own_level)
{
    struct hm_label control = {hm_name_of("control")};
    struct hm_member members[] = {member_of(1, "c1"), member_of(2, "c2")};
    HM_EACH(members, HM_COUNT(members), member) {
        member->roles = &control;
        member->roles_count = 1;
        member->feature = HM_FEATURE_1_3;
    }
    members[0].feeds = HM_MEMBER_HOLDS_LEVEL;
    struct hm_state *state = new_state();
    const struct hm_message bootstrap = HM_MSG(request_bootstrap, .cluster = CLUSTER,
                                               .history = id_of(99), .first_member = members[0]);
    assert_int_equal(apply(state, 1, 0, &bootstrap).status, HM_OK);
    assert_int_equal(hm_state_feature(state), HM_FEATURE_1_3);
    struct hm_outcome refused = apply(state, 2, 0, &HM_MSG(request_join, .member = members[1]));
    assert_int_equal(refused.status, HM_WRONG_FEATURE);
    assert_non_null(strstr(refused.reason, "node c2 still runs release 1.3"));
    free_state(state);
}

TEST(test_the_refusal_of_an_old_node_names_both_releases)
{
    struct hm_state *state = founded();
    struct hm_outcome refused = join_with(state, 2, "old", HM_FEATURE_1_2);
    assert_int_equal(refused.status, HM_WRONG_FEATURE);
    assert_non_null(
        strstr(refused.reason, "(release 3.1), but node old has level 9 (release 1.2)"));
    free_state(state);
}

TEST(test_the_feature_level_rises_when_all_support_it)
{
    struct hm_state *state = founded();
    uint32_t low = HM_FEATURE_LEVEL;
    uint32_t next = low + 1;
    assert_int_equal(hm_state_feature(state), low);
    /* A rolling upgrade: the members return one by one with the next release. */
    assert_int_equal(join_with(state, 2, "web1", next + 1).status, HM_OK);
    assert_int_equal(join_with(state, 3, "web2", low).status, HM_OK);
    assert_int_equal(join_with(state, 1, "c1", next).status, HM_OK);
    assert_int_equal(hm_state_feature(state), low);
    assert_int_equal(join_with(state, 4, "old", low - 1).status, HM_WRONG_FEATURE);
    /* The last member with the old release leaves. */
    apply(state, 1, 0,
          &(struct hm_message){.kind = HM_MSG_request_leave, .request_leave = {.id = id_of(3)}});
    assert_int_equal(hm_state_feature(state), next);
    /* From now on, the older release is rejected, even for a member that was downgraded. */
    struct hm_outcome refused = join_with(state, 3, "web2", low);
    assert_int_equal(refused.status, HM_WRONG_FEATURE);
    assert_int_equal(refused.events, 0);
    assert_int_equal(join_with(state, 2, "web1", low).status, HM_WRONG_FEATURE);
    assert_int_equal(join_with(state, 4, "web3", next + 1).status, HM_OK);
    assert_int_equal(hm_state_feature(state), next);
    /* The feature level is part of the snapshot. */
    struct hm_buf snapshot = {0};
    struct hm_state *other = new_state();
    hm_replica_snapshot(replica_of(state), true, &snapshot);
    assert_int_equal(hm_replica_install(replica_of(other), hm_buf_view(&snapshot)), HM_OK);
    assert_int_equal(hm_state_feature(other), next);
    hm_buf_fini(&snapshot);
    free_state(other);
    free_state(state);
}

TEST(test_old_versions_change_nothing)
{
    struct hm_state *state = founded();
    join(state, 2, "a");
    uint64_t index = change_host(state, 2, 5, "", "").index;
    struct hm_outcome late = change_host(state, 2, 4, "", "");
    assert_int_equal(late.events, 0);
    assert_int_equal(late.index, index);
    assert_int_equal(change_host(state, 9, 1, "", "").status, HM_REMOVED);
    free_state(state);
}

TEST(test_conditional_writes_and_retries_apply_once)
{
    struct hm_state *state = founded();
    struct hm_change change = {.scope = hm_name_of("dns.zones"),
                               .key = hm_bytes_of_text("a.test"),
                               .present = true,
                               .value = hm_bytes_of_text("1")};
    struct hm_condition absent = {.scope = hm_name_of("dns.zones"),
                                  .key = hm_bytes_of_text("a.test")};
    struct hm_message write = write_of(&change, &absent);
    assert_int_equal(apply(state, 1, 1, &write).status, HM_OK);
    /* A retry under the same seq is not applied again: it would be a conflict. */
    struct hm_outcome retry = apply(state, 1, 1, &write);
    assert_int_equal(retry.status, HM_OK);
    assert_int_equal(retry.events, 0);
    assert_int_equal(apply(state, 1, 2, &write).status, HM_CONFLICT);
    /* A rejected request stays rejected, even after other requests of its session. */
    struct hm_message unconditional = write_of(&change, NULL);
    assert_int_equal(apply(state, 1, 3, &unconditional).status, HM_OK);
    assert_int_equal(apply(state, 1, 2, &write).status, HM_CONFLICT);
    assert_int_equal(apply(state, 1, 1, &write).status, HM_OK);
    /* A request below the session's window is never applied again. */
    assert_int_equal(
        apply(state, 1, 100, &(struct hm_message){.kind = HM_MSG_request_leave}).status, HM_OK);
    assert_int_equal(apply(state, 1, 3, &write).status, HM_SESSION_EXPIRED);
    change.scope = hm_name_of(HM_SCOPE_HOSTS);
    write = write_of(&change, NULL);
    assert_int_equal(apply(state, 1, 101, &write).status, HM_DENIED);
    free_state(state);
}

TEST(test_a_snapshot_is_the_whole_state)
{
    struct hm_state *state = founded();
    for (uint8_t i = 2; i < 60; i++) {
        char name[16];
        snprintf(name, sizeof name, "h%u", i);
        join(state, i, name);
        change_host(state, i, 1, i % 3 ? "" : name, "web");
    }
    struct hm_buf first = {0};
    struct hm_buf second = {0};
    struct hm_state *copy = new_state();
    hm_replica_snapshot(replica_of(state), true, &first);
    assert_int_equal(hm_replica_install(replica_of(copy), hm_buf_view(&first)), HM_OK);
    hm_replica_snapshot(replica_of(copy), true, &second);
    assert_true(hm_bytes_equal(hm_buf_view(&first), hm_buf_view(&second)));
    /* The copy behaves like the original from here on. */
    for (uint8_t i = 2; i < 60; i += 2) {
        struct hm_message leave = {.kind = HM_MSG_request_leave, .request_leave = {.id = id_of(i)}};
        assert_int_equal(apply(state, i, 0, &leave).events, apply(copy, i, 0, &leave).events);
    }
    hm_buf_clear(&first);
    hm_buf_clear(&second);
    hm_replica_snapshot(replica_of(state), true, &first);
    hm_replica_snapshot(replica_of(copy), true, &second);
    assert_true(hm_bytes_equal(hm_buf_view(&first), hm_buf_view(&second)));
    /* A truncated snapshot is rejected and changes nothing. */
    first.size--;
    assert_int_equal(hm_replica_install(replica_of(copy), hm_buf_view(&first)), HM_BAD_BYTES);
    hm_buf_clear(&first);
    hm_replica_snapshot(replica_of(copy), true, &first);
    assert_true(hm_bytes_equal(hm_buf_view(&first), hm_buf_view(&second)));
    hm_buf_fini(&first);
    hm_buf_fini(&second);
    free_state(state);
    free_state(copy);
}

/* A node that applies only the events has the same state as a voter. */
TEST(test_a_view_built_from_events_equals_the_voter_state)
{
    struct hm_state *state = founded();
    struct hm_view view = {0};
    join(state, 2, "a");
    change_host(state, 2, 1, "v.test", "web");
    change_host(state, 2, 2, "", "web");
    uint64_t oldest;
    uint64_t newest;
    hm_state_events_held(state, &oldest, &newest);
    assert_int_equal(oldest, 1);
    for (int round = 0; round < 2; round++) { /* applying the events twice changes nothing */
        for (uint64_t i = oldest; i <= newest; i++) {
            assert_int_equal(hm_view_apply_event(&view, hm_state_event(state, i)), HM_OK);
        }
    }
    const struct hm_view *voter = hm_state_view(state);
    struct hm_name hosts = hm_name_of(HM_SCOPE_HOSTS);
    struct hm_name vhosts = hm_name_of(HM_SCOPE_VHOSTS);
    assert_int_equal(view.members.count, voter->members.count);
    assert_int_equal(view.records.count, voter->records.count);
    assert_int_equal(hm_records_version(&view.records, &hosts), 2);
    assert_int_equal(hm_records_version(&view.records, &vhosts), 2);
    assert_int_equal(view.state_position, voter->state_position);
    hm_view_fini(&view);
    free_state(state);
}

TEST(test_old_events_are_evicted)
{
    struct hm_state *state = founded();
    join(state, 2, "a");
    for (uint64_t seq = 1; seq <= HM_STATE_EVENTS_MAX + 10; seq++) {
        change_host(state, 2, seq, "", "");
    }
    uint64_t oldest;
    uint64_t newest;
    hm_state_events_held(state, &oldest, &newest);
    assert_int_equal(newest - oldest + 1, HM_STATE_EVENTS_MAX);
    assert_null(hm_state_event(state, oldest - 1));
    assert_int_equal(hm_state_event(state, oldest)->index, oldest);
    assert_int_equal(hm_state_event(state, newest)->index, newest);
    free_state(state);
}

/* Retries a request that was applied, but whose reply was lost with the leader. */
TEST(test_a_retried_host_config_learns_its_index)
{
    struct hm_state *state = founded();
    join(state, 2, "a");
    join(state, 3, "b");
    change_host(state, 2, 1, "shop.test", "shop");
    struct hm_claim claim = {.key = hm_bytes_of_text("shop.test"), .owner = hm_name_of("evil")};
    struct hm_message request = {.kind = HM_MSG_request_host,
                                 .request_host = {.state = {.host = id_of(3), .version = {1, 1}},
                                                  .claims = &claim,
                                                  .claims_count = 1}};
    struct hm_outcome first = apply(state, 3, 7, &request);
    struct hm_outcome again = apply(state, 3, 7, &request);
    assert_int_equal(first.events, 2); /* including its address record */
    assert_int_equal(again.events, 0);
    assert_int_equal(again.status, HM_OK);
    assert_int_equal(again.index, first.index);
    assert_string_equal(again.reason, "shop.test belongs to service shop");
    free_state(state);
}

/* Checks that all events of a request are still retained when they are delivered. */
static void assert_all_held(const struct hm_state *state, const struct hm_outcome *outcome)
{
    uint64_t newest = hm_state_view(state)->index;
    assert_true(outcome->events <= HM_STATE_EVENTS_MAX);
    if (outcome->events) {
        assert_non_null(hm_state_event(state, newest - outcome->events + 1));
    }
}

static struct hm_outcome claim_many(struct hm_state *state, uint8_t number, uint64_t seq,
                                    const char *prefix)
{
    static char keys[4096][24];
    static struct hm_claim claims[4096];
    for (size_t i = 0; i < 4096; i++) {
        snprintf(keys[i], sizeof keys[i], "%s%u-%zu", prefix, number, i);
        claims[i] = (struct hm_claim){hm_bytes_of_text(keys[i]), hm_name_of("web")};
    }
    return apply(
        state, number, 0,
        &(struct hm_message){.kind = HM_MSG_request_host,
                             .request_host = {.state = {.host = id_of(number), .version = {1, seq}},
                                              .claims = claims,
                                              .claims_count = 4096}});
}

TEST(test_no_request_emits_more_than_is_held)
{
    struct hm_state *state = founded();
    struct hm_node_ref gone[6];
    for (uint8_t i = 0; i < 6; i++) {
        char name[8];
        snprintf(name, sizeof name, "h%u", i);
        gone[i].id = id_of(i + 2);
        join(state, i + 2, name);
        struct hm_outcome claimed = claim_many(state, i + 2, 1, "old");
        assert_int_equal(claimed.status, HM_OK);
        assert_non_null(strstr(claimed.reason, "at most"));
        assert_all_held(state, &claimed);
        claimed = claim_many(state, i + 2, 2, "new");
        assert_all_held(state, &claimed);
    }
    struct hm_message fail = {.kind = HM_MSG_request_fail,
                              .request_fail = {.nodes = gone, .nodes_count = 6}};
    for (int round = 0; round < 6; round++) { /* each request handles what the last one skipped */
        struct hm_outcome failed = apply(state, 1, 0, &fail);
        assert_all_held(state, &failed);
    }
    assert_int_equal(hm_state_view(state)->members.count, 1);
    /* The reservations end, and only the departures and the latest expired sites remain. */
    while (hm_state_view(state)->records.count != FOUNDED_RECORDS + 6 + HM_EXPIRED_OUTAGES_MAX) {
        struct hm_outcome released = release_at(state, 2 * RESERVED_MS);
        assert_true(released.events > 0);
        assert_all_held(state, &released);
    }
    free_state(state);
}

/* A recovery removes all other control nodes and their services in one request. */
TEST(test_all_events_of_a_large_request_are_held)
{
    struct hm_state *state = founded();
    struct hm_label control = {hm_name_of("control")};
    for (uint8_t i = 2; i <= 6; i++) {
        char name[8];
        snprintf(name, sizeof name, "c%u", i);
        struct hm_message request = {.kind = HM_MSG_request_join,
                                     .request_join = {.member = member_of(i, name)}};
        request.request_join.member.roles = &control;
        request.request_join.member.roles_count = 1;
        assert_int_equal(apply(state, i, 0, &request).status, HM_OK);
        assert_int_equal(claim_many(state, i, 1, "old").status, HM_OK);
    }
    struct hm_message recover = {.kind = HM_MSG_request_recover,
                                 .request_recover = {.survivor = member_of(1, "c1")}};
    struct hm_outcome outcome = apply(state, 1, 0, &recover);
    uint64_t newest = hm_state_view(state)->index;
    assert_true(outcome.events > HM_STATE_EVENTS_MAX);
    for (uint64_t i = newest - outcome.events + 1; i <= newest; i++) {
        assert_non_null(hm_state_event(state, i));
        assert_int_equal(hm_state_event(state, i)->index, i);
    }
    struct hm_buf snapshot = {0};
    hm_state_machine.snapshot(state, &snapshot);
    assert_int_equal(hm_state_machine.install(state, hm_buf_view(&snapshot)), HM_OK);
    join(state, 7, "a");
    uint64_t oldest;
    hm_state_events_held(state, &oldest, &newest);
    assert_int_equal(newest - oldest + 1, HM_STATE_EVENTS_MAX);
    hm_buf_fini(&snapshot);
    free_state(state);
}

/* A write cannot exceed the scope limit, and capacity is always reserved for the core's scopes. */
TEST(test_scopes_are_bounded)
{
    struct hm_state *state = founded();
    static struct hm_change changes[256];
    for (size_t i = 0; i < 256; i++) {
        char name[16];
        snprintf(name, sizeof name, "scope%zu", i);
        changes[i] = (struct hm_change){
            .scope = hm_name_of(name), .key = hm_bytes_of_text("k"), .present = true};
    }
    struct hm_message write = {.kind = HM_MSG_request_write,
                               .request_write = {.changes = changes, .changes_count = 256}};
    assert_int_equal(apply(state, 1, 1, &write).status, HM_FULL);
    write.request_write.changes_count = HM_SCOPES_MAX - 49; /* scope permits exists already */
    assert_true(apply(state, 1, 2, &write).status == HM_OK && !apply(state, 1, 3, &write).status);
    write = write_of(&changes[255], NULL);
    assert_int_equal(apply(state, 1, 4, &write).status, HM_FULL);
    changes[255].scope = hm_name_of("dns.zone_records");
    struct hm_message undeclared = write;
    undeclared.request_write.limits =
        &(struct hm_scope_limit){.scope = changes[255].scope, .is_undeclared = true};
    undeclared.request_write.limits_count = 1;
    assert_int_equal(apply(state, 1, 5, &undeclared).status, HM_FULL);
    assert_int_equal(apply(state, 1, 6, &write).status, HM_OK);
    join(state, 2, "a");
    assert_int_equal(change_host(state, 2, 1, "v.test", "web").status, HM_OK);
    assert_string_equal(owner_of(state, "v.test"), "web");
    /* A node that receives more scopes than the limit stores their records, but does not track
     * their versions. */
    struct hm_records records = {0};
    for (int i = 0; i < HM_SCOPES_MAX + 5; i++) {
        char name[16];
        snprintf(name, sizeof name, "lie%d", i);
        struct hm_scope lie = {.name = hm_name_of(name), .version = 7};
        hm_records_load_scope(&records, &lie);
        hm_records_put(&records, &lie.name, hm_bytes_of_text("k"), hm_bytes_of_text("v"), 1);
    }
    assert_int_equal(records.scope_count, HM_SCOPES_MAX);
    hm_records_fini(&records);
    free_state(state);
}

TEST(test_changes_of_one_event_equal_single_changes)
{
    HM_LOCAL(hm_records, together);
    HM_LOCAL(hm_records, singly);
    static const char letters[] = "abcdefgh";
    uint32_t random = 1;
    for (uint64_t index = 1; index <= 200; index++) {
        struct hm_change changes[12];
        HM_EACH(changes, HM_COUNT(changes), change) {
            random = random * 1664525u + 1013904223u;
            const struct hm_bytes key = {(const uint8_t *)letters + (random >> 29), 1};
            const struct hm_bytes value = {(const uint8_t *)letters, random >> 24 & 7};
            const struct hm_name scope = hm_name_of(random >> 28 & 1 ? "a" : "b");
            *change = (struct hm_change){scope, key, random >> 27 & 1, value};
            if (change->present) {
                hm_records_put(&singly, &scope, key, value, index);
            } else {
                hm_records_delete(&singly, &scope, key, index);
            }
        }
        hm_records_change(&together, changes, HM_COUNT(changes), index);
        assert_int_equal(together.count, singly.count);
        assert_int_equal(together.bytes, singly.bytes);
        for (size_t i = 0; i < singly.count; i++) {
            const struct hm_record *a = together.items[i], *b = singly.items[i];
            assert_true(hm_name_equal(&a->scope, &b->scope) && hm_bytes_equal(a->key, b->key));
            assert_true(hm_bytes_equal(a->value, b->value) && a->index == b->index);
        }
    }
}

/* Installs a snapshot with `count` records, all in one scope that sorts before the hosts scope. */
static void fill_records(struct hm_state *state, uint32_t count)
{
    struct hm_member first_member = member_of(1, "c1");
    struct hm_record *records = hm_alloc(count, sizeof *records);
    char (*keys)[12] = hm_alloc(count, sizeof *keys);
    struct hm_message message = {.kind = HM_MSG_state_snapshot,
                                 .state_snapshot = {.cluster = CLUSTER,
                                                    .epoch = 1,
                                                    .index = 5,
                                                    .feature = HM_FEATURE_LEVEL,
                                                    .members = &first_member,
                                                    .members_count = 1,
                                                    .records = records,
                                                    .records_count = count}};
    for (uint32_t i = 0; i < count; i++) {
        snprintf(keys[i], sizeof keys[i], "%08u", i);
        records[i] = (struct hm_record){
            .scope = hm_name_of("a"), .key = hm_bytes_of_text(keys[i]), .index = 1};
    }
    struct hm_buf bytes = {0};
    hm_message_encode(&bytes, &message);
    assert_int_equal(hm_state_machine.install(state, hm_buf_view(&bytes)), HM_OK);
    hm_buf_fini(&bytes);
    hm_free(records);
    hm_free(keys);
}

TEST(test_records_are_bounded)
{
    struct hm_state *state = founded();
    struct hm_change change = {
        .scope = hm_name_of("a"), .key = hm_bytes_of_text("new"), .present = true};
    struct hm_message write = write_of(&change, NULL);
    fill_records(state, HM_RECORDS_MAX / 2);
    struct hm_outcome outcome = apply(state, 1, 1, &write);
    assert_int_equal(outcome.status, HM_FULL);
    assert_string_equal(outcome.reason,
                        "limit reached: there are already 524288 records, and the limit is 524288");
    change.key = hm_bytes_of_text("00000007"); /* an existing key */
    assert_int_equal(apply(state, 1, 2, &write).status, HM_OK);
    join(state, 2, "a");
    assert_string_equal(change_host(state, 2, 1, "v.test", "web").reason, "");

    /* A deletion frees capacity, unless a later change in the same write restores the record. */
    struct hm_change returns[] = {change, change, {change.scope, hm_bytes_of_text("new"), true}};
    returns[0].present = false;
    struct hm_change replaced[] = {returns[0], returns[2]};
    fill_records(state, HM_RECORDS_MAX / 2);
    write.request_write.changes = returns;
    write.request_write.changes_count = 3;
    assert_int_equal(apply(state, 1, 3, &write).status, HM_FULL);
    write.request_write.changes = replaced;
    write.request_write.changes_count = 2;
    assert_int_equal(apply(state, 1, 4, &write).status, HM_OK);
    fill_records(state, HM_RECORDS_MAX / 4 * 3);
    join(state, 2, "a");
    assert_string_equal(change_host(state, 2, 1, "v.test", "web").reason,
                        "v.test cannot be granted: the record limit is reached (786433 records)");
    free_state(state);
}

/* Sessions belong to members. A non-member cannot open a session, and its writes are not
 * applied. */
TEST(test_unauthenticated_peers_open_no_session)
{
    struct hm_state *state = founded();
    struct hm_buf before = {0};
    struct hm_buf after = {0};
    struct hm_change change = {
        .scope = hm_name_of("dns.zones"), .key = hm_bytes_of_text("a"), .present = true};
    struct hm_message write = write_of(&change, NULL);
    struct hm_message leave = {.kind = HM_MSG_request_leave, .request_leave = {.id = id_of(9)}};
    apply(state, 1, 300, &leave);
    hm_state_machine.snapshot(state, &before);
    for (uint8_t i = 2; i < 200; i++) {
        assert_int_equal(apply(state, i, 1, &leave).status, HM_OK);
        assert_int_equal(apply(state, i, 2, &write).status, HM_SESSION_EXPIRED);
    }
    hm_state_machine.snapshot(state, &after);
    assert_true(hm_bytes_equal(hm_buf_view(&before), hm_buf_view(&after)));
    assert_int_equal(replica_of(state)->sessions.count, 1);
    hm_buf_fini(&before);
    hm_buf_fini(&after);
    free_state(state);
}

/* Formats a consumer's record as "ADDRESS ROLE", followed by " failed" if that applies. Returns
 * "none" if there is no record. */
static const char *format_consumer(const struct hm_state *state, const char *name)
{
    static char text[128];
    char addr[HM_ADDR_TEXT_BYTES];
    struct hm_arena arena = {0};
    struct hm_message message;
    struct hm_name scope = hm_name_of(HM_SCOPE_CONSUMERS);
    const struct hm_record *record =
        hm_records_find(&hm_state_view(state)->records, &scope, hm_bytes_of_text(name));
    if (!record) {
        return "none";
    }
    assert_int_equal(hm_message_decode_only(record->value, HM_MSG_consumer, &arena, &message),
                     HM_OK);
    snprintf(text, sizeof text, "%s %s%s", hm_addr_format_ip(&message.consumer.addr, addr),
             message.consumer.roles[0].name.text, message.consumer.failed ? " failed" : "");
    hm_arena_fini(&arena);
    return text;
}

static struct hm_outcome join_consumer(struct hm_state *state, uint8_t number, const char *name,
                                       uint8_t ip)
{
    struct hm_label role = {hm_name_of("dns")};
    struct hm_message message = {.kind = HM_MSG_request_join,
                                 .request_join = {.member = member_of(number, name)}};
    struct hm_member *member = &message.request_join.member;
    member->addr.ip[3] = ip;
    member->feeds = HM_MEMBER_CARRIES_STATE | HM_MEMBER_CONSUMES;
    member->roles = &role;
    member->roles_count = 1;
    return apply(state, number, 0, &message);
}

static void fail_member(struct hm_state *state, uint8_t number)
{
    struct hm_node_ref gone = {id_of(number)};
    apply(state, 1, 0,
          &(struct hm_message){.kind = HM_MSG_request_fail,
                               .request_fail = {.nodes = &gone, .nodes_count = 1}});
}

/* Two nodes leave concurrently, and each assumes that the other remains. The second leave is
 * rejected, to preserve the role's log or the secret of the DNS keys. */
TEST(test_the_last_member_with_a_role_cannot_leave)
{
    static const char *const role_records[][3] = {{"control.logs", "role.names", "names"},
                                                  {"dns.secrets", "a.example", "dns"}};
    struct hm_state *state = founded();
    struct hm_message control = HM_MSG(request_join, .member = member_of(4, "c4"));
    control.request_join.member.roles = &(struct hm_label){hm_name_of("control")};
    control.request_join.member.roles_count = 1;
    assert_int_equal(apply(state, 4, 0, &control).status, HM_OK);
    for (uint8_t i = 0; i < 2; i++) {
        struct hm_change changes[] = {{.key = hm_bytes_of_text("secret")},
                                      {.key = hm_bytes_of_text(role_records[i][1])}};
        struct hm_label roles[] = {{hm_name_of("control")}, {hm_name_of(role_records[i][2])}};
        for (uint8_t j = 0; j < 2; j++) {
            changes[j].scope = hm_name_of(role_records[i][0]);
            changes[j].present = true;
            struct hm_message write = write_of(&changes[j], NULL);
            assert_int_equal(apply(state, 1, 10u * i + j + 1u, &write).status, HM_OK);
            struct hm_message one = {.kind = HM_MSG_request_join,
                                     .request_join.member = member_of(2 + j, j ? "b" : "a")};
            one.request_join.member.roles = roles;
            one.request_join.member.roles_count = 2;
            assert_int_equal(apply(state, 2 + j, 0, &one).status, HM_OK);
        }
        struct hm_message leave = {.kind = HM_MSG_request_leave, .request_leave.id = id_of(2)};
        assert_int_equal(apply(state, 2, 1, &leave).status, HM_OK);
        leave.request_leave.id = id_of(3);
        struct hm_outcome last = apply(state, 3, 1, &leave);
        assert_int_equal(last.status, HM_DENIED);
        assert_null(strstr(last.reason, "hivemind"));
        HM_LOCAL(hm_arena, arena);
        struct hm_message refusal;
        assert_int_equal(hm_message_decode_only(last.data, HM_MSG_leave_refusal, &arena, &refusal),
                         HM_OK);
        assert_string_equal(refusal.leave_refusal.role.text, roles[1].name.text);
        fail_member(state, 3);
    }
    free_state(state);
}

TEST(test_a_failure_displaces_no_consumer)
{
    struct hm_state *state = founded();
    struct hm_name scope = hm_name_of(HM_SCOPE_CONSUMERS);
    struct hm_outcome joined = join_consumer(state, 2, "DNS-1", 2);
    assert_int_equal(joined.events, 2);
    assert_int_equal(joined.index, hm_state_view(state)->index - 1); /* of the join itself */
    assert_string_equal(format_consumer(state, "dns-1"), "10.0.0.2 dns");
    join(state, 3, "web-1");
    assert_string_equal(format_consumer(state, "web-1"), "none"); /* not a consumer */
    fail_member(state, 2);
    assert_string_equal(format_consumer(state, "dns-1"), "10.0.0.2 dns failed");
    join_consumer(state, 2, "DNS-1", 2);
    assert_string_equal(format_consumer(state, "dns-1"), "10.0.0.2 dns");
    join_consumer(state, 2, "DNS-1", 22); /* restarted elsewhere */
    assert_string_equal(format_consumer(state, "dns-1"), "10.0.0.22 dns");
    uint64_t version = hm_records_version(&hm_state_view(state)->records, &scope);
    join_consumer(state, 2, "DNS-1", 22); /* no change, so no event */
    assert_int_equal(hm_records_version(&hm_state_view(state)->records, &scope), version);
    struct hm_message leave = {.kind = HM_MSG_request_leave, .request_leave = {.id = id_of(2)}};
    apply(state, 2, 0, &leave);
    assert_string_equal(format_consumer(state, "dns-1"), "none");
    /* Another key cannot remove the record of a failed consumer by taking its name. */
    join_consumer(state, 4, "dns-2", 4);
    fail_member(state, 4);
    join(state, 5, "dns-2");
    assert_string_equal(format_consumer(state, "dns-2"), "10.0.0.4 dns failed");
    /* No client may write to this scope. */
    struct hm_change change = {.scope = scope, .key = hm_bytes_of_text("dns-3"), .present = true};
    struct hm_message write = write_of(&change, NULL);
    assert_int_equal(apply(state, 1, 1, &write).status, HM_DENIED);
    free_state(state);
}

TEST(test_few_failed_consumers_are_kept)
{
    struct hm_state *state = founded();
    char name[16];
    for (uint8_t i = 0; i < CONSUMERS_FAILED_MAX + 2; i++) {
        snprintf(name, sizeof name, "d%u", 90 - i);
        join_consumer(state, i + 10, name, i + 10);
        fail_member(state, i + 10);
    }
    assert_string_equal(format_consumer(state, "d90"),
                        "none"); /* the oldest failures are dropped */
    assert_string_equal(format_consumer(state, "d89"), "none");
    assert_string_equal(format_consumer(state, "d88"), "10.0.0.12 dns failed");
    struct hm_range consumers =
        hm_records_range(&hm_state_view(state)->records, HM_SCOPE_CONSUMERS);
    assert_int_equal(consumers.end - consumers.first, CONSUMERS_FAILED_MAX);
    free_state(state);
}

/* A surviving control node recovers the cluster. The new epoch refers to the previous epoch, the
 * other control nodes are removed, serving nodes remain, and no scope version is reused. */
TEST(test_a_surviving_control_node_recovers_the_cluster)
{
    struct hm_state *state = founded();
    struct hm_label control = {hm_name_of("control")};
    struct hm_name scope = hm_name_of(HM_SCOPE_HOSTS);
    for (uint8_t i = 2; i <= 3; i++) {
        struct hm_message request = {
            .kind = HM_MSG_request_join,
            .request_join = {.member = member_of(i, i == 2 ? "c2" : "c3")}};
        request.request_join.member.roles = &control;
        request.request_join.member.roles_count = 1;
        assert_int_equal(apply(state, i, 0, &request).status, HM_OK);
    }
    join(state, 4, "web1");
    assert_int_equal(change_host(state, 4, 1, "", "").status, HM_OK);
    const struct hm_view *view = hm_state_view(state);
    uint64_t index = view->index;
    uint64_t version = hm_records_version(&view->records, &scope);
    struct hm_message request = {.kind = HM_MSG_request_recover,
                                 .request_recover = {.epoch = HM_EPOCH_RECOVERY,
                                                     .history = id_of(98),
                                                     .survivor = member_of(2, "c2")}};
    struct hm_outcome outcome = apply(state, 2, 0, &request);
    assert_int_equal(outcome.status, HM_OK);
    assert_int_equal(outcome.index, index + 1);
    struct hm_arena arena = {0};
    struct hm_message raised;
    assert_int_equal(hm_message_decode_only(hm_state_event(state, index + 1)->body,
                                            HM_MSG_epoch_raised, &arena, &raised),
                     HM_OK);
    assert_int_equal(raised.epoch_raised.epoch, 1 + HM_EPOCH_RECOVERY);
    assert_int_equal(raised.epoch_raised.last_index, index);
    struct hm_id before = id_of(99);
    assert_true(hm_id_equal(&raised.epoch_raised.last_history, &before));
    hm_arena_fini(&arena);
    assert_int_equal(view->epoch, 1 + HM_EPOCH_RECOVERY);
    struct hm_id lost = id_of(3);
    struct hm_id host = id_of(4);
    assert_null(hm_members_find(&view->members, &lost));
    assert_non_null(hm_members_find(&view->members, &host));
    assert_int_equal(hm_records_version(&view->records, &scope), version + (1u << 20));
    free_state(state);
}

/* Committed text reaches terminals, logs and scripts on every node. */
TEST(test_texts_have_no_control_characters)
{
    struct hm_state *state = founded();
    struct hm_label role = {hm_name_of("x\033]0;owned\a")};
    struct hm_joiner joiners[2] = {{.member = member_of(2, "a")}, {.member = member_of(3, "b")}};
    joiners[0].member.roles = &role;
    joiners[0].member.roles_count = 1;
    struct hm_message joins = {.kind = HM_MSG_request_joins,
                               .request_joins = {.joiners = joiners, .joiners_count = 2}};
    apply(state, 1, 0, &joins);
    assert_int_equal(hm_state_view(state)->members.count, 2); /* the other joiner was admitted */
    assert_string_equal(change_host(state, 3, 1, "a\n.test", "web").reason,
                        "names and text must not contain control characters");
    struct hm_label tag = {hm_name_of("a\tb")};
    struct hm_buf config = {0};
    hm_message_encode(&config,
                      &(struct hm_message){.kind = HM_MSG_host_config,
                                           .host_config = {.tags = &tag, .tags_count = 1}});
    struct hm_message host = {.kind = HM_MSG_request_host,
                              .request_host = {.state = {id_of(3), {1, 1}, hm_buf_view(&config)}}};
    assert_int_equal(apply(state, 3, 0, &host).status, HM_BAD_ARGUMENT);
    hm_buf_fini(&config);
    free_state(state);
}
