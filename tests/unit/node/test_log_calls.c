/* Tests delayed calls to named logs, with complete nodes on a lossless network in virtual time. */
#include "core/node/log_management/log_records.h"
#include "core/node/log_management/named_logs.h"
#include "core/node/runtime/node_struct.h"
#include "tests/unit/node_cluster.h"
#include "tests/unit/test.h"

#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#define MADE_MAX 60u /* logs by `log create` */
#define CONTROLS 3u
#define DNS      3u
#define HOST     5u

static struct hm_name moves;

/* Returns the node that considers itself the leader of the log, or CONTROLS if there is none. */
static size_t leader_of_moves(const struct cluster *cluster)
{
    for (size_t i = 0; i < CONTROLS; i++) {
        const struct hm_named_log *named = hm_named_logs_find(cluster->nodes[i], &moves);
        if (!cluster->dead[i] && named && hm_raft_role(named->selection.raft) == HM_RAFT_LEADER) {
            return i;
        }
    }
    return CONTROLS;
}

static void lead_apart(struct cluster *cluster)
{
    for (hm_ms until = cluster->now + 20000;
         leader_of_moves(cluster) == CONTROLS || leader_of_moves(cluster) == leader_of(cluster);) {
        if (leader_of_moves(cluster) == leader_of(cluster)) {
            do_on(cluster, leader_of(cluster),
                  &(struct hm_message){.kind = HM_MSG_log_change,
                                       .log_change = {.name = moves, .what = 2}});
        }
        run_for(cluster, 1000);
        assert_true(cluster->now < until);
    }
}

/* An append waits for a leader while the log is deleted and a new log with the same name is
 * created. */
TEST(test_an_append_reaches_the_intended_log)
{
    struct cluster cluster = {0};
    moves = hm_name_of("moves");
    start_seven(&cluster);
    do_on(&cluster, 0,
          &(struct hm_message){.kind = HM_MSG_log_create, .log_create = {.name = moves}});
    run_for(&cluster, 2000);
    lead_apart(&cluster);
    size_t first = leader_of(&cluster);
    size_t waits = CONTROLS - first - leader_of_moves(&cluster);
    uint32_t before = hm_named_logs_find(cluster.nodes[waits], &moves)->id;
    cluster.dead[leader_of_moves(&cluster)] = true;
    send_command(
        &cluster, waits,
        &(struct hm_message){.kind = HM_MSG_log_write,
                             .log_write = {.name = moves, .data = hm_bytes_of_text("old")}});
    do_on(&cluster, first,
          &(struct hm_message){.kind = HM_MSG_log_delete, .log_delete = {.name = moves}});
    do_on(&cluster, first,
          &(struct hm_message){.kind = HM_MSG_log_create, .log_create = {.name = moves}});
    hm_buf_clear(&cluster.reply);
    expect_answer(&cluster, HM_NOT_FOUND, "deleted");
    assert_int_not_equal(hm_named_logs_find(cluster.nodes[waits], &moves)->id, before);
    do_on(&cluster, waits,
          &(struct hm_message){.kind = HM_MSG_log_write,
                               .log_write = {.name = moves, .data = hm_bytes_of_text("new")}});
    const struct hm_named_log *named = hm_named_logs_find(cluster.nodes[waits], &moves);
    assert_int_equal(hm_participant_replica(named->participant)->index, 1);
    finish(&cluster);
}

static uint64_t newest_of_moves(const struct cluster *cluster)
{
    uint64_t newest = 0;
    for (size_t i = 0; i < CONTROLS; i++) {
        const struct hm_named_log *named = hm_named_logs_find(cluster->nodes[i], &moves);
        uint64_t index = named ? hm_participant_replica(named->participant)->index : 0;
        newest = index > newest ? index : newest;
    }
    return newest;
}

/* A host that got no reply retries at another control node, which knows only the new log of that
 * name. */
TEST(test_a_retry_refers_to_the_original_log)
{
    struct cluster cluster = {0};
    moves = hm_name_of("moves");
    start_seven(&cluster);
    do_on(&cluster, 0,
          &(struct hm_message){.kind = HM_MSG_log_create, .log_create = {.name = moves}});
    run_for(&cluster, 2000);
    send_command(
        &cluster, HOST,
        &(struct hm_message){.kind = HM_MSG_log_write,
                             .log_write = {.name = moves, .data = hm_bytes_of_text("old")}});
    for (hm_ms until = cluster.now + 1000; newest_of_moves(&cluster) == 0;) {
        assert_true(cluster.now < until);
        step(&cluster);
    }
    assert_int_equal(cluster.reply.size, 0);
    cluster.dead[HOST] = true; /* briefly, so that the reply is lost */
    do_on(&cluster, 0,
          &(struct hm_message){.kind = HM_MSG_log_delete, .log_delete = {.name = moves}});
    do_on(&cluster, 0,
          &(struct hm_message){.kind = HM_MSG_log_create, .log_create = {.name = moves}});
    run_for(&cluster, 100);
    cluster.dead[HOST] = false;
    hm_buf_clear(&cluster.reply);
    expect_answer(&cluster, HM_NOT_FOUND, "deleted");
    assert_int_equal(newest_of_moves(&cluster), 0);
    do_on(&cluster, HOST,
          &(struct hm_message){.kind = HM_MSG_log_write,
                               .log_write = {.name = moves, .data = hm_bytes_of_text("new")}});
    assert_int_equal(newest_of_moves(&cluster), 1);
    finish(&cluster);
}

/* Sends a request to a node, and returns its reply of kind `kind`, allocated in `arena`. */
static struct hm_message call_node(struct cluster *cluster, size_t number, struct hm_arena *arena,
                                   const struct hm_message *question, enum hm_message_kind kind)
{
    struct hm_message reply = {0};
    send_command(cluster, number, question);
    await_reply(cluster);
    assert_int_equal(hm_message_decode_only(hm_buf_view(&cluster->reply), kind, arena, &reply),
                     HM_OK);
    return reply;
}

/* A control node that no longer replicates the log forwards requests, even local reads, because
 * its own copy is stale. */
TEST(test_a_node_without_a_replica_forwards_to_the_replicas)
{
    struct cluster cluster = {0};
    struct hm_arena arena = {0};
    moves = hm_name_of("moves");
    start_seven(&cluster);
    do_on(&cluster, 0,
          &(struct hm_message){.kind = HM_MSG_log_create, .log_create = {.name = moves}});
    run_for(&cluster, 2000);
    size_t out = (leader_of_moves(&cluster) + 1) % CONTROLS;
    do_on(&cluster, 0,
          &(struct hm_message){
              .kind = HM_MSG_log_change,
              .log_change = {.name = moves, .what = 1, .node = cluster.configs[out].name}});
    run_for(&cluster, 2000);
    for (uint64_t i = 1; i <= 2; i++) {
        do_on(&cluster, out,
              &(struct hm_message){.kind = HM_MSG_log_write,
                                   .log_write = {.name = moves, .data = hm_bytes_of_text("a")}});
        for (int local = 0; local < 2; local++) {
            struct hm_message read = {
                .kind = HM_MSG_log_read,
                .log_read = {.name = moves, .from = i, .local = local, .wait_ms = 100}};
            assert_int_equal(
                call_node(&cluster, out, &arena, &read, HM_MSG_log_page).log_page.items_count, 1);
        }
    }
    struct hm_message all = {.kind = HM_MSG_log_list};
    struct hm_log_listed listed =
        call_node(&cluster, out, &arena, &all, HM_MSG_log_listed).log_listed;
    assert_int_equal(listed.logs_count, 1);
    assert_int_equal(listed.logs[0].voters, 0);
    all.log_list.name = moves;
    listed = call_node(&cluster, out, &arena, &all, HM_MSG_log_listed).log_listed;
    assert_int_equal(listed.logs_count, 1);
    assert_int_equal(listed.logs[0].voters, 2);
    assert_int_equal(listed.logs[0].newest, 2);
    struct hm_message who = {.kind = HM_MSG_log_members, .log_members = {.name = moves}};
    assert_int_equal(call_node(&cluster, out, &arena, &who, HM_MSG_log_members_reply)
                         .log_members_reply.members_count,
                     CONTROLS);
    hm_arena_fini(&arena);
    finish(&cluster);
}

/* A retried deletion does not affect a new log with the same name. */
TEST(test_a_log_is_deleted_once)
{
    struct cluster cluster = {0};
    struct hm_message create = {.kind = HM_MSG_log_create};
    struct hm_message delete = {.kind = HM_MSG_log_delete};
    moves = hm_name_of("moves");
    create.log_create.name = delete.log_delete.name = moves;
    start_seven(&cluster);
    do_on(&cluster, HOST, &create);
    run_for(&cluster, 100);
    delete.log_delete.log = hm_named_logs_find(cluster.nodes[0], &moves)->id;
    send_command(&cluster, HOST, &delete);
    expect_answer(&cluster, HM_DENIED, "run it on ");
    do_on(&cluster, DNS, &delete);
    run_for(&cluster, 100);
    do_on(&cluster, DNS, &delete);
    do_on(&cluster, HOST, &create);
    run_for(&cluster, 100);
    do_on(&cluster, DNS, &delete);
    run_for(&cluster, 100);
    assert_non_null(hm_named_logs_find(cluster.nodes[0], &moves));
    delete.log_delete.log = 0;
    do_on(&cluster, DNS, &delete);
    run_for(&cluster, 100);
    assert_null(hm_named_logs_find(cluster.nodes[0], &moves));
    finish(&cluster);
}

/* A control node creates a log for a host, and fails before it replies. The next control node
 * recognizes the retry as the same command. */
TEST(test_a_retried_creation_makes_one_log)
{
    struct cluster cluster = {0};
    struct hm_message create = {.kind = HM_MSG_log_create};
    moves = hm_name_of("moves");
    create.log_create.name = moves;
    start_seven(&cluster);
    send_command(&cluster, HOST, &create);
    for (hm_ms until = cluster.now + 1000; !hm_named_logs_find(cluster.nodes[0], &moves);) {
        assert_true(cluster.now < until);
        step(&cluster);
    }
    assert_int_equal(cluster.reply.size, 0);
    cluster.dead[HOST] = true; /* briefly, so that the reply is lost */
    run_for(&cluster, 100);
    cluster.dead[HOST] = false;
    for (size_t i = 0; i < CONTROLS; i++) {
        struct hm_addr addr = addr_of(i);
        hm_node_stream_down(cluster.nodes[HOST], cluster.now, &addr, HM_UNREACHABLE);
    }
    expect_answer(&cluster, HM_OK, "log moves was created");
    send_command(&cluster, HOST, &create);
    expect_answer(&cluster, HM_EXISTS, "log moves already exists");
    finish(&cluster);
}

/* Every request wants the next log number, so all except one must retry. */
TEST(test_logs_can_be_created_concurrently)
{
    struct cluster cluster = {0};
    struct hm_name names[6];
    start_seven(&cluster);
    for (size_t i = 0; i < 6; i++) {
        char text[] = "log-0";
        text[4] = (char)('0' + i);
        names[i] = hm_name_of(text);
        send_command(
            &cluster, i % 2 ? HOST : i / 2,
            &(struct hm_message){.kind = HM_MSG_log_create, .log_create = {.name = names[i]}});
    }
    run_for(&cluster, 2000);
    for (size_t i = 0; i < 6; i++) {
        assert_non_null(hm_named_logs_find(cluster.nodes[0], &names[i]));
    }
    finish(&cluster);
}

/* Two control nodes change one log's record. The slower node reapplies its change to the newer
 * record, because its user cannot know about the other change. */
TEST(test_concurrent_changes_of_a_log_are_both_applied)
{
    struct cluster cluster = {0};
    struct hm_arena arena = {0};
    struct hm_listed_log log;
    struct hm_message remove = {.kind = HM_MSG_log_change, .log_change.what = 1};
    struct hm_message delete = {.kind = HM_MSG_log_delete};
    moves = hm_name_of("moves");
    start_seven(&cluster);
    do_on(&cluster, 0,
          &(struct hm_message){.kind = HM_MSG_log_create, .log_create = {.name = moves}});
    run_for(&cluster, 1000);
    remove.log_change.name = delete.log_delete.name = moves;
    for (size_t i = 0; i < 2; i++) {
        remove.log_change.node = cluster.configs[i].name;
        send_command(&cluster, i, &remove);
    }
    expect_answer(&cluster, HM_OK, "");
    run_for(&cluster, 1000);
    const struct hm_records *records = &cluster.nodes[0]->view->records;
    assert_true(hm_log_records_find(records, &moves, &arena, &log));
    assert_int_equal(log.record.excluded_count, 2);
    /* A node that has missed a change must not claim that a request changes nothing. */
    size_t leader = leader_of(&cluster);
    size_t away = leader == 0;
    cluster.dead[away] = true;
    remove.log_change.what = 0;
    do_on(&cluster, leader, &remove);
    cluster.dead[away] = false;
    remove.log_change.what = 1;
    do_on(&cluster, away, &remove);
    run_for(&cluster, 1000);
    assert_true(hm_log_records_find(records, &moves, &arena, &log));
    assert_int_equal(log.record.excluded_count, 2);
    remove.log_change.what = 0;
    send_command(&cluster, 0, &remove);
    send_command(&cluster, 1, &delete);
    expect_answer(&cluster, HM_OK, "");
    run_for(&cluster, 1000);
    assert_false(hm_log_records_find(records, &moves, &arena, &log));
    hm_arena_fini(&arena);
    finish(&cluster);
}

/* A node's boot number is derived from its clock in seconds, and the clock may once have shown
 * 2050. */
TEST(test_logs_work_after_2038)
{
    struct cluster cluster = {.boot_least = UINT64_C(2548000000)};
    moves = hm_name_of("moves");
    start_seven(&cluster);
    do_on(&cluster, HOST,
          &(struct hm_message){.kind = HM_MSG_log_create, .log_create = {.name = moves}});
    do_on(&cluster, 0,
          &(struct hm_message){.kind = HM_MSG_log_write,
                               .log_write = {.name = moves, .data = hm_bytes_of_text("a")}});
    do_on(&cluster, HOST,
          &(struct hm_message){.kind = HM_MSG_log_write,
                               .log_write = {.name = moves, .data = hm_bytes_of_text("b")}});
    finish(&cluster);
}

static void append_on(struct cluster *cluster, size_t number)
{
    do_on(cluster, number,
          &(struct hm_message){.kind = HM_MSG_log_write,
                               .log_write = {.name = moves, .data = hm_bytes_of_text("a")}});
}

static void set_clock(struct cluster *cluster, size_t number, uint64_t wall_ms)
{
    hm_node_set_wall(cluster->nodes[number], cluster->now, wall_ms);
}

/* Sessions use the log time, which the log's leader reports. */
TEST(test_appends_work_with_a_wrong_clock)
{
    static const uint64_t noon = 1800000000000, hour = 3600 * 1000;
    struct cluster cluster = {0};
    moves = hm_name_of("moves");
    start_seven(&cluster);
    for (size_t i = 0; i < cluster.count; i++) {
        set_clock(&cluster, i, noon);
    }
    do_on(&cluster, 0,
          &(struct hm_message){.kind = HM_MSG_log_create, .log_create = {.name = moves}});
    set_clock(&cluster, HOST, noon + hour);
    append_on(&cluster, HOST);
    set_clock(&cluster, HOST + 1, noon - 24 * hour);
    append_on(&cluster, HOST + 1);
    /* All control nodes are briefly a year ahead, and the log time stays there. */
    for (size_t i = 0; i < CONTROLS; i++) {
        set_clock(&cluster, i, noon + 365 * 24 * hour);
    }
    run_for(&cluster, 1000);
    append_on(&cluster, 3);
    for (size_t i = 0; i < CONTROLS; i++) {
        set_clock(&cluster, i, noon);
    }
    run_for(&cluster, 1000);
    append_on(&cluster, 4);
    for (size_t i = 0; i < CONTROLS; i++) {
        append_on(&cluster, i);
    }
    /* The time jump expired the host's session, which is reported once. */
    send_command(&cluster, HOST,
                 &(struct hm_message){.kind = HM_MSG_log_write,
                                      .log_write = {.name = moves, .data = hm_bytes_of_text("b")}});
    expect_answer(&cluster, HM_SESSION_EXPIRED, "the session is unknown");
    append_on(&cluster, HOST);
    finish(&cluster);
}

/* Without a quorum, a control node may be unaware of an existing log. */
TEST(test_a_lost_quorum_is_not_reported_as_a_missing_log)
{
    struct cluster cluster = {0};
    moves = hm_name_of("moves");
    start_seven(&cluster);
    const struct hm_message requested[] = {
        {.kind = HM_MSG_log_write, .log_write = {.name = moves, .data = hm_bytes_of_text("early")}},
        {.kind = HM_MSG_log_read, .log_read = {.name = moves, .from = 1}},
        {.kind = HM_MSG_log_read, .log_read = {.name = moves, .from = 1, .local = true}},
        {.kind = HM_MSG_log_members, .log_members = {.name = moves}},
        {.kind = HM_MSG_log_delete, .log_delete = {.name = moves}}};
    for (size_t i = 0; i < sizeof requested / sizeof *requested; i++) {
        send_command(&cluster, 0, &requested[i]);
        expect_answer(&cluster, HM_NOT_FOUND, "log moves does not exist");
    }
    cluster.dead[1] = cluster.dead[2] = true;
    run_for(&cluster, 5000);
    for (size_t i = 0; i < sizeof requested / sizeof *requested; i++) {
        send_command(&cluster, 0, &requested[i]);
        expect_answer(&cluster, HM_NO_QUORUM, "quorum");
    }
    finish(&cluster);
}

static void keep_out(struct cluster *cluster, size_t number)
{
    send_command(
        cluster, 0,
        &(struct hm_message){
            .kind = HM_MSG_log_change,
            .log_change = {.name = moves, .what = 1, .node = cluster->configs[number].name}});
}

/* They are no reason to keep another node in. */
TEST(test_a_node_that_was_kept_out_may_have_left)
{
    struct cluster cluster = {0};
    moves = hm_name_of("moves");
    start_seven(&cluster);
    do_on(&cluster, 0,
          &(struct hm_message){.kind = HM_MSG_log_create, .log_create = {.name = moves}});
    keep_out(&cluster, 2);
    expect_answer(&cluster, HM_OK, "");
    send_command(&cluster, 2, &(struct hm_message){.kind = HM_MSG_leave, .leave = {.call = 1}});
    run_for(&cluster, 12000);
    assert_true(cluster.stopped[2]);
    cluster.dead[2] = true;
    keep_out(&cluster, 1);
    expect_answer(&cluster, HM_OK, "");
    keep_out(&cluster, 0);
    expect_answer(&cluster, HM_DENIED, "last replica of log moves");
    finish(&cluster);
}

static struct hm_name numbered(size_t number)
{
    char text[16];
    snprintf(text, sizeof text, "log-%zu", number);
    return hm_name_of(text);
}

static void make_log(struct cluster *cluster, size_t number)
{
    do_on(
        cluster, 0,
        &(struct hm_message){.kind = HM_MSG_log_create, .log_create = {.name = numbered(number)}});
}

/* The node has no capacity for the new logs until it has closed the deleted logs. */
TEST(test_a_returning_node_replaces_deleted_logs_with_new_logs)
{
    struct cluster cluster = {0};
    start_seven(&cluster);
    for (size_t i = 0; i < MADE_MAX; i++) {
        make_log(&cluster, i);
    }
    run_for(&cluster, 100);
    size_t away = leader_of(&cluster) == 2 ? 1 : 2;
    cluster.dead[away] = true;
    for (size_t i = 0; i < 10; i++) {
        do_on(&cluster, 0,
              &(struct hm_message){.kind = HM_MSG_log_delete, .log_delete = {.name = numbered(i)}});
        make_log(&cluster, MADE_MAX + i);
    }
    cluster.dead[away] = false;
    run_for(&cluster, 2000);
    for (size_t i = 0; i < MADE_MAX + 10; i++) {
        struct hm_name name = numbered(i);
        assert_int_equal(hm_named_logs_find(cluster.nodes[away], &name) != NULL, i >= 10);
    }
    finish(&cluster);
}

/* One unresponsive control node must not cause a "no control plane" error for a client that
 * follows a log on a host. */
TEST(test_an_unresponsive_control_node_is_skipped)
{
    struct cluster cluster = {0};
    struct hm_arena arena = {0};
    moves = hm_name_of("moves");
    start_seven(&cluster);
    do_on(&cluster, 0,
          &(struct hm_message){.kind = HM_MSG_log_create, .log_create = {.name = moves}});
    do_on(&cluster, HOST,
          &(struct hm_message){.kind = HM_MSG_log_write,
                               .log_write = {.name = moves, .data = hm_bytes_of_text("a")}});
    run_for(&cluster, 1000);
    send_command(&cluster, HOST,
                 &(struct hm_message){
                     .kind = HM_MSG_log_read,
                     .log_read = {.name = moves, .from = 1, .local = true, .wait_ms = 10000}});
    while (cluster.packet_count) { /* drop the request */
        hm_bytes_free(cluster.packets[--cluster.packet_count].bytes);
    }
    await_reply(&cluster);
    struct hm_message reply;
    assert_int_equal(
        hm_message_decode_only(hm_buf_view(&cluster.reply), HM_MSG_log_page, &arena, &reply),
        HM_OK);
    assert_int_equal(reply.log_page.items_count, 1);
    hm_arena_fini(&arena);
    finish(&cluster);
}
