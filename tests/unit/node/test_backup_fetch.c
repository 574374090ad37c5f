/* Tests backups of logs that a control node does not replicate and must fetch from other nodes.
 * Runs complete nodes on a lossless network in virtual time. */
#include "core/log/backup_format.h"
#include "core/node/log_management/backup.h"
#include "core/node/log_management/backup_internal.h"
#include "core/node/log_management/named_logs.h"
#include "core/node/runtime/node_struct.h"
#include "tests/unit/node_cluster.h"
#include "tests/unit/test.h"

#include <stdint.h>
#include <string.h>

#define CONTROLS    3u
#define ENTRIES     4u
#define ENTRY_BYTES 200000u /* so that the log spans several pieces */

static struct hm_name audit;

/* Returns the fourth control node, which learned of the log only when it was no longer a
 * replica. */
static size_t start_with_log(struct cluster *cluster)
{
    static uint8_t data[ENTRY_BYTES];
    audit = hm_name_of("audit");
    start_seven(cluster);
    size_t lacking = start(cluster, "c4", &control_module, false);
    run_for(cluster, 3000);
    cluster->dead[lacking] = true;
    do_on(cluster, 0,
          &(struct hm_message){.kind = HM_MSG_log_create, .log_create = {.name = audit}});
    do_on(cluster, 0,
          &(struct hm_message){.kind = HM_MSG_log_change,
                               .log_change = {.name = audit, .what = 1, .node = hm_name_of("c4")}});
    cluster->dead[lacking] = false;
    for (size_t i = 0; i < ENTRIES; i++) {
        do_on(cluster, 0,
              &(struct hm_message){.kind = HM_MSG_log_write,
                                   .log_write = {.name = audit, .data = {data, sizeof data}}});
    }
    run_for(cluster, 1000);
    const struct hm_named_log *named = hm_named_logs_find(cluster->nodes[lacking], &audit);
    assert_int_equal(named ? hm_participant_applied(named->participant) : 0, 0);
    return lacking;
}

static void send_query(struct cluster *cluster, size_t number, struct hm_backup_query query)
{
    query.log = hm_named_logs_find(cluster->nodes[0], &audit)->id;
    send_command(cluster, number,
                 &(struct hm_message){.kind = HM_MSG_backup_query, .backup_query = query});
}

/* After the first piece was requested, asserts that the whole log arrives with all its entries. */
static void expect_log(struct cluster *cluster, size_t number, bool local)
{
    struct hm_buf state = {0};
    struct hm_replica replica;
    uint64_t bytes = 1;
    size_t pieces = 0;
    for (; state.size < bytes; pieces++) {
        struct hm_arena arena = {0};
        struct hm_message message;
        const struct hm_backup_piece *piece = &message.backup_piece;
        await_reply(cluster);
        assert_int_equal(hm_message_decode_only(hm_buf_view(&cluster->reply), HM_MSG_backup_piece,
                                                &arena, &message),
                         HM_OK);
        assert_int_equal(piece->offset, state.size);
        assert_int_equal(piece->about.index, ENTRIES);
        assert_true(hm_name_equal(&piece->about.name, &audit));
        hm_buf_append(&state, piece->data.data, piece->data.size);
        bytes = piece->about.bytes;
        uint64_t applied = piece->about.applied;
        hm_arena_fini(&arena);
        if (state.size < bytes) {
            send_query(
                cluster, number,
                (struct hm_backup_query){.local = local, .applied = applied, .offset = state.size});
        }
    }
    assert_true(pieces > 2);
    hm_replica_init(&replica, &hm_list_machine, NULL);
    assert_int_equal(hm_replica_install(&replica, hm_buf_view(&state)), HM_OK);
    assert_int_equal(replica.index, ENTRIES);
    hm_replica_fini(&replica);
    hm_buf_fini(&state);
}

/* Waits until the node has part of the log, but not all of it. */
static void await_first_piece(struct cluster *cluster, size_t number)
{
    hm_ms until = cluster->now + 1000;
    while (cluster->nodes[number]->backup->own.state.size == 0) {
        assert_true(cluster->now < until);
        step(cluster);
    }
    assert_int_equal(cluster->reply.size, 0);
}

static size_t number_of(const struct cluster *cluster, const struct hm_id *id)
{
    size_t number = 0;
    while (!hm_id_equal(&cluster->nodes[number]->id, id)) {
        number++;
    }
    return number;
}

TEST(test_a_download_continues_from_another_replica)
{
    struct cluster cluster = {0};
    size_t lacking = start_with_log(&cluster);
    const struct hm_download *handout = &cluster.nodes[lacking]->backup->own;
    send_query(&cluster, lacking, (struct hm_backup_query){0});
    expect_log(&cluster, lacking, false);

    send_query(&cluster, lacking, (struct hm_backup_query){0});
    await_first_piece(&cluster, lacking);
    cluster.dead[number_of(&cluster, &handout->replica_node.id)] = true;
    expect_log(&cluster, lacking, false);
    finish(&cluster);
}

/* A replica without a quorum reports that, and still has its copy. A dead replica does not
 * reply. */
TEST(test_a_replica_that_withholds_its_log_is_reported)
{
    struct cluster cluster = {0};
    size_t lacking = start_with_log(&cluster);
    cluster.dead[0] = cluster.dead[1] = true;
    send_query(&cluster, lacking, (struct hm_backup_query){0});
    await_reply(&cluster);
    expect_answer(&cluster, HM_NO_QUORUM, "no replica of log audit");
    expect_answer(&cluster, HM_NO_QUORUM, "no leader with a quorum; use --local");
    send_query(&cluster, lacking, (struct hm_backup_query){.local = true});
    expect_log(&cluster, lacking, true);

    cluster.dead[2] = true;
    send_query(&cluster, lacking, (struct hm_backup_query){.local = true});
    await_reply(&cluster);
    for (size_t i = 0; i < CONTROLS; i++) {
        expect_answer(&cluster, HM_UNREACHABLE, cluster.configs[i].name.text);
    }
    finish(&cluster);
}

/* Readers are served one at a time, and a disconnected reader does not block the next. */
TEST(test_a_disconnected_reader_frees_its_slot)
{
    struct cluster cluster = {0};
    size_t lacking = start_with_log(&cluster);
    struct hm_node *node = cluster.nodes[lacking];
    send_query(&cluster, lacking, (struct hm_backup_query){0});
    await_first_piece(&cluster, lacking);
    hm_node_control_closed(node, cluster.now, 1);
    assert_int_equal(node->backup->own.call, 0);
    assert_int_equal(node->backup->own.state.capacity, 0);
    size_t second = (number_of(&cluster, &node->id) + 1) % CONTROLS;
    do_on(&cluster, 0,
          &(struct hm_message){
              .kind = HM_MSG_log_change,
              .log_change = {.name = audit, .what = 1, .node = cluster.configs[second].name}});
    run_for(&cluster, 1000);
    send_query(&cluster, second, (struct hm_backup_query){0});
    expect_log(&cluster, second, false);
    finish(&cluster);
}
