/* Tests recovery of the control plane by a control node that has a slow disk. */
#include "core/state/sites/restore_records.h"
#include "tests/unit/journal_disk.h"
#include "tests/unit/node_cluster.h"

#include "core/node/log_management/named_logs.h"
#include "core/node/node.h"
#include "tests/node_inside.h"
#include "tests/test_keys.h"

struct survivor {
    hm_ms now;
    struct hm_node *node;
    const struct hm_module *modules[1];
    struct hm_node_config config;
    struct disk disk;
    bool disk_waits;                /* writes stall without completing */
    bool disk_fails;                /* every write fails with an error */
    const struct hm_name *last_log; /* the disk stalls once this log is open; NULL: never */
    struct hm_buf reply;            /* the last one */
    uint64_t reach_call;
    uint64_t mark; /* the cluster and generation mark in its frames */
};

static void do_ops(struct survivor *survivor, const struct hm_io_action *action)
{
    survivor->disk_waits =
        survivor->last_log && hm_named_logs_find(survivor->node, survivor->last_log);
    if (survivor->disk_waits) {
        return;
    }
    for (size_t i = 0; i < action->op_count && !survivor->disk_fails; i++) {
        assert_int_equal(disk_do(&survivor->disk, &action->ops[i]), HM_OK);
    }
    hm_node_disk_done(survivor->node, survivor->now, action->number,
                      survivor->disk_fails ? HM_IO : HM_OK);
}

static void drain_acts(struct survivor *survivor)
{
    struct hm_io_action action;
    while (hm_node_output(survivor->node, &action)) {
        note_reach_call(&action, &survivor->reach_call);
        if (action.kind == HM_IO_ACTION_REPLY) {
            hm_buf_clear(&survivor->reply);
            hm_buf_append(&survivor->reply, action.bytes.data, action.bytes.size);
        } else if (action.kind == HM_IO_ACTION_CLUSTER) {
            survivor->mark = action.number;
        } else if (action.kind == HM_IO_ACTION_DISK && !survivor->disk_waits) {
            do_ops(survivor, &action);
        }
    }
}

static void boot_survivor(struct survivor *survivor)
{
    struct hm_buf error = {0};
    survivor->node = hm_node_new(&survivor->config, &error);
    assert_non_null(survivor->node);
    assert_int_equal(hm_node_start(survivor->node, survivor->now, survivor->now + 1000000,
                                   survivor->disk.files, survivor->disk.count, &error),
                     HM_OK);
    drain_acts(survivor);
    hm_buf_fini(&error);
}

static void tick_for(struct survivor *survivor, hm_ms duration)
{
    for (hm_ms end = survivor->now + duration; survivor->now < end; survivor->now += 10) {
        hm_node_tick(survivor->node, survivor->now);
        drain_acts(survivor);
    }
}

static void send_request(struct survivor *survivor, const struct hm_message *question)
{
    struct hm_buf bytes = {0};
    hm_buf_clear(&survivor->reply);
    hm_message_encode(&bytes, question);
    hm_node_control(survivor->node, survivor->now, 1, hm_buf_view(&bytes));
    drain_acts(survivor);
    hm_buf_fini(&bytes);
}

static void request_recovery(struct survivor *survivor)
{
    send_request(survivor, &(struct hm_message){.kind = HM_MSG_recover, .recover = {.now = true}});
}

/* Checks the status of the recovery reply, and that its reason contains `words`. Returns the new
 * epoch. */
static uint64_t reported(const struct survivor *survivor, enum hm_status status, const char *words)
{
    struct hm_arena arena = {0};
    struct hm_message message;
    assert_int_equal(hm_message_decode_only(hm_buf_view(&survivor->reply), HM_MSG_recover_reply,
                                            &arena, &message),
                     HM_OK);
    const struct hm_recover_reply *reply = &message.recover_reply;
    assert_int_equal(reply->status, status);
    assert_non_null(memmem(reply->reason.data, reply->reason.size, words, strlen(words)));
    uint64_t epoch = reply->next_epoch;
    hm_arena_fini(&arena);
    return epoch;
}

static uint64_t reported_epoch(const struct survivor *survivor)
{
    return reported(survivor, HM_OK, "");
}

/* Starts a control plane with a single node. */
static void begin(struct survivor *survivor)
{
    *survivor = (struct survivor){.now = 1000, .disk = {.room = UINT64_MAX}};
    survivor->modules[0] = &control_module;
    survivor->config = (struct hm_node_config){.name = hm_name_of("c1"),
                                               .addr = addr_of(0),
                                               .roles = {hm_name_of("control")},
                                               .role_count = 1,
                                               .bootstrap = true,
                                               .serve_joins = true,
                                               .durable = true,
                                               .seed = 7,
                                               .modules = survivor->modules,
                                               .module_count = 1};
    give_root_key(&survivor->config);
    boot_survivor(survivor);
    tick_for(survivor, 3000);
    assert_true(hm_node_is_leader(survivor->node));
}

static void kill_survivor(struct survivor *survivor)
{
    hm_node_free(survivor->node);
    survivor->node = NULL;
    survivor->disk_waits = survivor->disk_fails = false;
}

static void end(struct survivor *survivor)
{
    kill_survivor(survivor);
    disk_fini(&survivor->disk);
    hm_buf_fini(&survivor->reply);
}

/* A crash before the reply may undo the recovery. A crash after the reply must not. */
TEST(test_a_recovery_is_reported_when_it_is_durable)
{
    struct survivor survivor;
    begin(&survivor);
    kill_survivor(&survivor);

    /* After the restart, the node is not the leader yet. */
    boot_survivor(&survivor);
    assert_false(hm_node_is_leader(survivor.node));
    uint64_t before = survivor.mark;
    survivor.disk_waits = true;
    request_recovery(&survivor);
    tick_for(&survivor, 1000);
    assert_int_equal(survivor.reply.size, 0);
    assert_int_equal(survivor.mark, before); /* nothing is published before it is durable */
    kill_survivor(&survivor);
    boot_survivor(&survivor);
    assert_int_equal(hm_node_generation(survivor.node), 0);

    /* This early, the node has not replayed its whole log, but still knows its epoch. */
    request_recovery(&survivor);
    assert_int_equal(reported_epoch(&survivor), 1 + HM_EPOCH_RECOVERY);
    assert_int_not_equal(survivor.mark, before);
    kill_survivor(&survivor);
    boot_survivor(&survivor);
    assert_int_equal(hm_node_generation(survivor.node) >> 32, 1 + HM_EPOCH_RECOVERY);
    tick_for(&survivor, 3000);
    assert_int_equal(hm_node_view(survivor.node)->epoch, 1 + HM_EPOCH_RECOVERY);
    end(&survivor);
}

TEST(the_marker_of_a_recovery_gets_the_last_position_of_the_log)
{
    struct survivor survivor;
    begin(&survivor);
    kill_survivor(&survivor);
    boot_survivor(&survivor);
    request_recovery(&survivor);
    const uint64_t position = hm_node_view(survivor.node)->state_position;
    kill_survivor(&survivor);
    boot_survivor(&survivor);
    assert_true(hm_node_view(survivor.node)->state_position < position);
    request_recovery(&survivor);
    tick_for(&survivor, 3000);
    const struct hm_restore_marker marker =
        hm_restore_marker_newest(&hm_node_view(survivor.node)->records);
    assert_int_equal(marker.generation, hm_node_generation(survivor.node));
    assert_int_equal(marker.epoch, HM_EPOCH_FIRST + HM_EPOCH_RECOVERY);
    assert_int_equal(marker.position, position);
    assert_false(marker.is_provisional);
    assert_int_equal(marker.level, HM_FEATURE_LEVEL);
    end(&survivor);
}

/* The reply is accurate if the disk fails to persist the recovery. */
TEST(test_a_recovery_reports_a_disk_failure)
{
    struct survivor survivor;
    for (int works_again = 0; works_again <= 1; works_again++) {
        begin(&survivor);
        kill_survivor(&survivor);
        boot_survivor(&survivor);
        survivor.disk_fails = true;
        request_recovery(&survivor);
        reported(&survivor, HM_IO, "cannot write to the disk");
        if (works_again) {
            survivor.disk_fails = false;
            tick_for(&survivor, 3000);
        }
        kill_survivor(&survivor);
        boot_survivor(&survivor);
        assert_int_equal(hm_node_generation(survivor.node) >> 32,
                         works_again ? 1 + HM_EPOCH_RECOVERY : 0);
        tick_for(&survivor, 3000);
        assert_true(hm_node_is_leader(survivor.node));
        assert_int_equal(hm_node_view(survivor.node)->epoch,
                         works_again ? 1 + HM_EPOCH_RECOVERY : 1);
        end(&survivor);
    }
}

/* A named log is discovered through the event log, and recovered afterward in a separate write.
 * The reply also waits for that write. */
TEST(test_named_logs_are_waited_for)
{
    struct survivor survivor;
    struct hm_name audit = hm_name_of("audit");
    begin(&survivor);
    survivor.last_log = &audit; /* only the log's record reaches the disk */
    send_request(&survivor,
                 &(struct hm_message){.kind = HM_MSG_log_create, .log_create = {.name = audit}});
    tick_for(&survivor, 100);
    assert_true(survivor.disk_waits);
    kill_survivor(&survivor);

    boot_survivor(&survivor);
    request_recovery(&survivor);
    tick_for(&survivor, 1000);
    assert_true(survivor.disk_waits);
    assert_non_null(hm_named_logs_find(survivor.node, &audit));
    assert_int_equal(hm_node_view(survivor.node)->epoch, 1 + HM_EPOCH_RECOVERY);
    assert_int_equal(survivor.reply.size, 0);
    kill_survivor(&survivor);

    /* The event log is recovered now, and the named log follows automatically. */
    survivor.last_log = NULL;
    boot_survivor(&survivor);
    tick_for(&survivor, 3000);
    const struct hm_named_log *named = hm_named_logs_find(survivor.node, &audit);
    assert_int_equal(hm_raft_generation(named->selection.raft), hm_node_generation(survivor.node));
    assert_int_equal(hm_raft_role(named->selection.raft), HM_RAFT_LEADER);
    end(&survivor);
}

/* ---- recovery of named logs ---- */

static size_t voters_of(const struct hm_raft *raft)
{
    size_t count;
    (void)hm_raft_voters(raft, &count);
    return count;
}

static uint64_t recorded_generation(const struct survivor *survivor, const struct hm_name *log)
{
    struct hm_arena arena = {0};
    struct hm_listed_log listed;
    const struct hm_records *records = &hm_node_view(survivor->node)->records;
    assert_true(hm_log_records_find(records, log, &arena, &listed));
    hm_arena_fini(&arena);
    return listed.record.generation;
}

/* Delivers a message from another control node to the survivor, over a stream. */
static void hear(struct survivor *survivor, const struct hm_member *from,
                 const struct hm_message *message)
{
    struct hm_buf payload = {0};
    hm_buf_append(&payload, from->id.bytes, sizeof from->id.bytes);
    hm_put_u8(&payload, 4);
    hm_buf_append(&payload, from->addr.ip, 4);
    hm_put_varint(&payload, from->addr.port);
    hm_message_encode(&payload, message);
    if (message->kind == HM_MSG_join) {
        hm_endorsement_put_root(test_root(), peer_key(2), &payload);
    }
    receive_frame(survivor->node, survivor->now, NULL, true, 0, hm_buf_view(&payload));
    drain_acts(survivor);
    hm_buf_fini(&payload);
}

/* Simulates a control node that requests admission and replies to the leader's probes. */
static void request_join(struct survivor *survivor)
{
    struct hm_label role = {.name = hm_name_of("control")};
    struct hm_member member = {.id = peer_id(2),
                               .name = hm_name_of("c2"),
                               .addr = addr_of(1),
                               .roles = &role,
                               .roles_count = 1,
                               .feeds = HM_MEMBER_CARRIES_STATE,
                               .boot = 1,
                               .feature = HM_FEATURE_LEVEL};
    for (unsigned attempt = 0; attempt < 2; attempt++) { /* the first join authorizes the key */
        hear(survivor, &member, &HM_MSG(join, .call = 1, .member = member));
    }
    for (unsigned stream = 0; stream < 2; stream++) {
        hear(survivor, &member,
             &(struct hm_message){.kind = HM_MSG_reached,
                                  .reached = {.call = survivor->reach_call, .stream = stream}});
    }
}

/* A node that joins later cannot distinguish a lost log from a log that it has not received yet.
 * Therefore, every log is recovered, and recorded as such, before any node is admitted. */
TEST(test_no_node_is_admitted_until_all_logs_are_recovered)
{
    struct survivor survivor;
    struct hm_name audit = hm_name_of("audit");
    begin(&survivor);
    send_request(&survivor,
                 &(struct hm_message){.kind = HM_MSG_log_create, .log_create = {.name = audit}});
    tick_for(&survivor, 1000);
    assert_int_equal(recorded_generation(&survivor, &audit), 0);
    kill_survivor(&survivor);
    boot_survivor(&survivor);
    request_recovery(&survivor);
    reported_epoch(&survivor);
    request_join(&survivor);
    uint64_t generation = hm_node_generation(survivor.node);
    for (size_t voters = 1; voters == 1;) {
        bool settled = recorded_generation(&survivor, &audit) == generation;
        tick_for(&survivor, 10);
        voters = voters_of(hm_named_logs_event_log(survivor.node)->selection.raft);
        assert_true(voters == 1 || settled);
        assert_true(survivor.now < 20000);
    }
    const struct hm_named_log *named = hm_named_logs_find(survivor.node, &audit);
    assert_int_equal(hm_raft_generation(named->selection.raft), generation);
    end(&survivor);
}
