/* Tests backup and restore. Modified, truncated and reordered backup files must be detected. A
 * restored control plane starts with one node, in a new epoch, with all data from the file. */
#include "core/base/memory.h"
#include "core/conf/tree.h"
#include "core/node/catalog/catalog.h"
#include "core/node/control/restore.h"
#include "core/node/log_management/named_logs.h"
#include "core/node/runtime/module_internal.h"
#include "core/node/runtime/node_struct.h"
#include "core/state/membership/feature_hold.h"
#include "tests/authorized_joins.h"
#include "tests/node_inside.h"
#include "tests/test_keys.h"
#include "tests/unit/backup_feed.h"
#include "tests/unit/node/memory_disk.h"
#include "tests/unit/test.h"

#include <stdio.h>
#include <string.h>

#define CLUSTER 0x1234u
#define KEY     0xabcdu

/* ---- a small cluster's state ---- */

static struct hm_id id_of(uint8_t number)
{
    return (struct hm_id){{number, 0, 0, 0, 1, number}}; /* each id has its own key id */
}

static struct hm_label control_role = {{7, "control"}};
static struct hm_label host_role = {{4, "host"}};

static struct hm_member member_of(uint8_t number, const char *name, struct hm_label *role)
{
    return (struct hm_member){.id = id_of(number),
                              .name = hm_name_of(name),
                              .addr = {.family = 4, .ip = {10, 0, 0, number}, .port = 9610},
                              .roles = role,
                              .roles_count = 1,
                              .boot = 1,
                              .feature = HM_FEATURE_LEVEL};
}

static void apply(struct hm_replica *replica, const struct hm_message *request)
{
    struct hm_buf body = {0};
    struct hm_outcome outcome;
    hm_message_encode(&body, request);
    apply_with_authorized_joins(replica, &(struct hm_log_request){.request = hm_buf_view(&body)},
                                &outcome);
    assert_int_equal(outcome.status, HM_OK);
    hm_buf_fini(&body);
}

static void join(struct hm_replica *replica, struct hm_member member)
{
    apply(replica, &(struct hm_message){.kind = HM_MSG_request_join,
                                        .request_join = {.member = member, .cluster = CLUSTER}});
}

/* Two control nodes, a host, and the record of log `audit` with number 1. */
static void fill_events(struct hm_replica *replica, uint32_t control_level, uint8_t feeds)
{
    struct hm_member controls[] = {member_of(1, "c1", &control_role),
                                   member_of(2, "c2", &control_role)};
    controls[0].feature = controls[1].feature = control_level;
    controls[0].feeds = controls[1].feeds = feeds;
    struct hm_buf record = {0};
    struct hm_voter voters[] = {{.id = id_of(1), .voting = true}, {.id = id_of(2), .voting = true}};
    apply(replica, &(struct hm_message){.kind = HM_MSG_request_bootstrap,
                                        .request_bootstrap = {.cluster = CLUSTER,
                                                              .history = id_of(99),
                                                              .first_member = controls[0]}});
    join(replica, controls[1]);
    join(replica, member_of(3, "h1", &host_role));
    hm_message_encode(&record, &(struct hm_message){.kind = HM_MSG_log_record,
                                                    .log_record = {.id = 1,
                                                                   .keep_entries = 100,
                                                                   .keep_bytes = 10000,
                                                                   .voters = voters,
                                                                   .voters_count = 2}});
    struct hm_change change = {.scope = hm_name_of(HM_SCOPE_LOGS),
                               .key = hm_bytes_of_text("audit"),
                               .present = true,
                               .value = hm_buf_view(&record)};
    apply(replica, &(struct hm_message){.kind = HM_MSG_request_write,
                                        .request_write = {.changes = &change, .changes_count = 1}});
    hm_buf_clear(&record);
    hm_put_u32(&record, 2);
    change = (struct hm_change){hm_name_of(HM_SCOPE_LOG_IDS), hm_bytes_of_text("next"), true,
                                hm_buf_view(&record)};
    apply(replica, &HM_MSG(request_write, .changes = &change, .changes_count = 1));
    hm_buf_fini(&record);
}

struct source {
    struct hm_state *state;
    struct hm_buf events; /* the encoded log_state of each log */
    struct hm_buf audit;
    uint64_t index;
    struct hm_log_name names[3]; /* the third is not in the event log */
};

static void make_source_of_level(struct source *source, uint32_t control_level, uint8_t feeds)
{
    struct hm_replica events;
    struct hm_replica audit;
    *source = (struct source){.state = hm_state_new()};
    hm_replica_init(&events, &hm_state_machine, source->state);
    fill_events(&events, control_level, feeds);
    hm_replica_snapshot(&events, true, &source->events);
    source->index = hm_state_view(source->state)->index;
    hm_replica_init(&audit, &hm_list_machine, NULL);
    hm_retained_limit(&audit.retained, (struct hm_log_retention){100, 10000});
    for (int i = 0; i < 3; i++) {
        struct hm_outcome outcome;
        hm_replica_apply(&audit, &(struct hm_log_request){.request = hm_bytes_of_text("paid")}, 0,
                         &outcome);
    }
    hm_replica_snapshot(&audit, true, &source->audit);
    hm_replica_fini(&events);
    hm_replica_fini(&audit);
    source->names[0] = (struct hm_log_name){0, hm_name_of("events")};
    source->names[1] = (struct hm_log_name){1, hm_name_of("audit")};
    source->names[2] = (struct hm_log_name){2, hm_name_of("more")};
}

static void make_source(struct source *source)
{
    make_source_of_level(source, HM_FEATURE_LEVEL, 0);
}

static void end_source(struct source *source)
{
    hm_state_free(source->state);
    hm_buf_fini(&source->events);
    hm_buf_fini(&source->audit);
}

static void end_all(struct source *source, struct hm_buf *file, struct hm_buf *error)
{
    end_source(source);
    hm_buf_fini(file);
    hm_buf_fini(error);
}

static struct hm_backup_head head_of(struct source *source)
{
    return (struct hm_backup_head){.cluster = CLUSTER,
                                   .key = KEY,
                                   .epoch = 1,
                                   .time_ms = 1700000000000,
                                   .node = hm_name_of("c1"),
                                   .logs = source->names,
                                   .logs_count = 2};
}

static struct hm_backup_log events_of(const struct source *source)
{
    return (struct hm_backup_log){.name = source->names[0].name,
                                  .index = source->index,
                                  .applied = 40,
                                  .term = 3,
                                  .bytes = source->events.size};
}

static struct hm_backup_log audit_of(const struct source *source)
{
    return (struct hm_backup_log){.log = 1,
                                  .name = source->names[1].name,
                                  .index = 3,
                                  .applied = 7,
                                  .term = 2,
                                  .bytes = source->audit.size};
}

/* Writes a backup file as a node would produce it. */
static void write_file(struct hm_backup_head head, const struct hm_backup_log *logs,
                       const struct hm_buf *const *states, struct hm_buf *out)
{
    struct hm_backup_writer writer = {0};
    hm_buf_clear(out);
    while (!writer.is_complete) {
        const struct hm_buf *state = states[writer.next.log];
        size_t left = state->size - (size_t)writer.next.offset;
        struct hm_backup_piece piece = {
            .head = head,
            .about = logs[writer.next.log],
            .offset = writer.next.offset,
            .data = {state->data + writer.next.offset,
                     left < HM_BACKUP_DATA_BYTES_MAX ? left : HM_BACKUP_DATA_BYTES_MAX}};
        assert_int_equal(hm_backup_write(&writer, &piece, out), HM_OK);
        assert_int_equal(writer.bytes, out->size);
    }
}

static void make_file(struct source *source, struct hm_buf *out)
{
    write_file(head_of(source), (struct hm_backup_log[]){events_of(source), audit_of(source)},
               (const struct hm_buf *[]){&source->events, &source->audit}, out);
}

/* ---- read ---- */

struct seen {
    uint64_t cluster;
    size_t logs;
    size_t bytes;
};

static enum hm_status read_file(struct hm_bytes file, struct seen *seen, struct hm_buf *error)
{
    struct hm_backup_reader reader = {.source = next_bytes, .context = &file, .error = error};
    struct hm_backup_log log;
    *seen = (struct seen){0};
    hm_buf_clear(error);
    enum hm_status status = hm_backup_open(&reader);
    while (status == HM_OK && reader.log_count < reader.head.logs_count) {
        status = hm_backup_next(&reader, &log);
        seen->logs++;
        seen->bytes += reader.state.size;
    }
    seen->cluster = reader.head.cluster;
    hm_backup_close(&reader);
    assert_int_equal(status == HM_OK, error->size == 0);
    return status;
}

static bool says(const struct hm_buf *error, const char *text)
{
    return error->size && memmem(error->data, error->size, text, strlen(text)) != NULL;
}

TEST(test_a_backup_round_trips)
{
    struct source source;
    struct hm_buf file = {0};
    struct hm_buf error = {0};
    struct seen seen;
    make_source(&source);
    make_file(&source, &file);
    assert_int_equal(read_file(hm_buf_view(&file), &seen, &error), HM_OK);
    assert_int_equal(seen.cluster, CLUSTER);
    assert_int_equal(seen.logs, 2);
    assert_int_equal(seen.bytes, source.events.size + source.audit.size);
    end_all(&source, &file, &error);
}

TEST(test_every_truncation_is_detected)
{
    struct source source;
    struct hm_buf file = {0};
    struct hm_buf error = {0};
    struct seen seen;
    make_source(&source);
    make_file(&source, &file);
    for (size_t size = 0; size < file.size; size++) {
        assert_int_equal(read_file((struct hm_bytes){file.data, size}, &seen, &error), HM_DAMAGED);
        assert_true(says(&error, "truncated"));
    }
    assert_true(says(&error, "after its last section"));
    read_file((struct hm_bytes){file.data, file.size / 2}, &seen, &error);
    assert_true(says(&error, "section 1 of 2 (the event log, events)"));
    hm_put_u8(&file, 0);
    assert_int_equal(read_file(hm_buf_view(&file), &seen, &error), HM_DAMAGED);
    assert_true(says(&error, "trailing data"));
    end_all(&source, &file, &error);
}

TEST(test_every_flipped_byte_is_noticed)
{
    static const uint8_t flips[] = {0x01, 0x80, 0xff};
    struct source source;
    struct hm_buf file = {0};
    struct hm_buf error = {0};
    struct seen seen;
    make_source(&source);
    make_file(&source, &file);
    for (size_t i = 0; i < file.size * sizeof flips; i++) {
        size_t at = i / sizeof flips;
        file.data[at] ^= flips[i % sizeof flips];
        enum hm_status status = read_file(hm_buf_view(&file), &seen, &error);
        assert_int_equal(status, at >= 8 && at < 12 ? HM_WRONG_FEATURE : HM_DAMAGED);
        file.data[at] ^= flips[i % sizeof flips];
    }
    assert_int_equal(read_file(hm_buf_view(&file), &seen, &error), HM_OK);
    end_all(&source, &file, &error);
}

static void put_message(struct hm_buf *file, uint8_t *sum, const struct hm_message *message)
{
    struct hm_buf body = {0};
    hm_message_encode(&body, message);
    put_block(file, sum, hm_buf_view(&body));
    hm_buf_fini(&body);
}

/* A crafted file can have valid checksums and still be invalid. */
TEST(test_blocks_out_of_order_are_refused)
{
    struct source source;
    struct hm_buf error = {0};
    struct seen seen;
    make_source(&source);
    for (int what = 0; what <= 12; what++) {
        struct hm_buf file = {0};
        uint8_t sum[HM_BACKUP_SUM_BYTES];
        struct hm_backup_head head = head_of(&source);
        struct hm_backup_log log = events_of(&source);
        struct hm_message data = {.kind = HM_MSG_backup_data,
                                  .backup_data = {.data = {source.events.data, 1}}};
        head.logs_count = what == 0 ? 0 : 1;
        head.cluster = what == 1 ? 0 : head.cluster;
        source.names[0].log = what == 2;
        log.applied = what == 3 ? 0 : log.applied;
        log.name = what == 4 ? hm_name_of("other") : log.name;
        log.bytes = what == 6 ? 0 : what == 7 ? 1 : what == 8 ? UINT64_MAX : 2;
        put_start(&file, sum);
        put_message(
            &file, sum,
            &(struct hm_message){.kind = HM_MSG_backup_header, .backup_header = {.head = head}});
        if (what == 5) {
            put_message(&file, sum, &data);
        }
        put_message(
            &file, sum,
            &(struct hm_message){.kind = HM_MSG_backup_section, .backup_section = {.about = log}});
        put_message(&file, sum, &data);
        data.backup_data.data.size = what == 9 ? 0 : 1;
        put_message(&file, sum, &data);
        struct hm_backup_end end = {.logs = 1 + (what == 10), .bytes = file.size + (what == 11)};
        put_message(&file, sum, &(struct hm_message){.kind = HM_MSG_backup_end, .backup_end = end});
        assert_int_equal(read_file(hm_buf_view(&file), &seen, &error),
                         what == 12 ? HM_OK : HM_DAMAGED);
        assert_int_equal(says(&error, "unexpected block"), what != 12);
        hm_buf_fini(&file);
    }
    source.names[0].log = 0;
    hm_buf_fini(&error);
    end_source(&source);
}

/* A node of another release, or a hostile one, may answer with anything. */
TEST(test_only_the_piece_that_was_requested_is_written)
{
    struct source source;
    struct hm_buf file = {0};
    struct hm_backup_writer writer = {0};
    make_source(&source);
    struct hm_backup_piece valid = {
        .head = head_of(&source), .about = events_of(&source), .data = hm_buf_view(&source.events)};
    for (int what = 0; what <= 6; what++) {
        struct hm_backup_piece piece = valid;
        piece.head.logs_count = what == 0 ? 0 : 2;
        piece.about.log = what == 1;
        piece.about.applied = what == 2 ? 0 : 40;
        piece.offset = what == 3;
        piece.data.size -= what == 4;
        piece.about.bytes = what == 5 ? HM_WIRE_STORED_BYTES_MAX + UINT64_C(1) : piece.about.bytes;
        assert_int_equal(hm_backup_write(&writer, &piece, &file), what == 6 ? HM_OK : HM_BAD_BYTES);
        assert_int_equal(file.size == 0, what != 6);
    }
    assert_int_equal(writer.next.log, 1);
    assert_false(writer.is_complete);
    hm_buf_fini(&file);
    end_source(&source);
}

/* ---- checked as a whole ---- */

static enum hm_status check_file(struct hm_backup_check *check, struct hm_bytes file,
                                 struct hm_buf *error)
{
    hm_buf_clear(error);
    return hm_backup_check(check, true, next_bytes, &file, error);
}

TEST(test_a_check_validates_the_content)
{
    struct source source;
    struct hm_buf file = {0};
    struct hm_buf error = {0};
    struct hm_backup_check check;
    make_source(&source);
    make_file(&source, &file);
    assert_int_equal(check_file(&check, hm_buf_view(&file), &error), HM_OK);
    assert_int_equal(check.file.log_count, 2);
    assert_int_equal(hm_state_view(check.state)->members.count, 3);
    assert_int_equal(hm_backup_check_records(&check, HM_SCOPE_LOGS), 1);
    hm_backup_check_fini(&check);

    for (int what = 0; what < 6; what++) {
        struct hm_backup_head head = head_of(&source);
        struct hm_backup_log logs[] = {events_of(&source), audit_of(&source), audit_of(&source)};
        const struct hm_buf *states[] = {&source.events, &source.audit, &source.audit};
        head.epoch += what == 0;
        head.cluster += what == 1;
        head.logs_count -= what == 2; /* the event log lists one more log */
        head.logs_count += what == 5; /* the event log does not list this log */
        logs[0].index += what == 3;
        logs[1].index += what == 4;
        logs[2].log = 2;
        write_file(head, logs, states, &file);
        assert_int_equal(check_file(&check, hm_buf_view(&file), &error), HM_DAMAGED);
        assert_true(says(&error, what == 4 ? "log audit" : "log events"));
        hm_backup_check_fini(&check);
    }
    end_all(&source, &file, &error);
}

/* ---- restored ---- */

static const char *const control_roles[] = {"control", NULL};
static const struct hm_module control_module = {
    .abi = HM_MODULE_ABI, .kind = HM_MODULE_ROLE, .name = "control", .roles = control_roles};

static struct hm_restore_config own_config(void)
{
    struct hm_member self = member_of(1, "c1", &control_role);
    struct hm_node_key key;
    hm_node_key_init(&key, (uint8_t[HM_KEY_BYTES]){0}); /* the seed of the nodes of these tests */
    self.id = hm_node_key_name(&key, id_of(77));
    return (struct hm_restore_config){.self = self, .key_id = KEY, .history = id_of(98)};
}

static enum hm_status restore_as(struct disk *disk, struct hm_bytes file,
                                 struct hm_restore_config config)
{
    struct hm_buf error = {0};
    struct hm_backup_check check;
    assert_int_equal(check_file(&check, file, &error), HM_OK);
    assert_int_equal(hm_restore_check_allowed(&check, &config, &error), HM_OK);
    enum hm_status status = hm_restore(&config, &check, do_ops, disk);
    hm_backup_check_fini(&check);
    hm_buf_fini(&error);
    return status;
}

static enum hm_status restore(struct disk *disk, struct hm_bytes file)
{
    return restore_as(disk, file, own_config());
}

/* A node with its disk, and its last reply on a control connection. */
struct running {
    struct hm_node *node;
    struct disk *disk;
    hm_ms now;
    struct hm_buf reply;
    uint64_t connection; /* connection of the last reply; 0: no reply */
};

static void drain(struct running *running)
{
    struct hm_io_action action;
    while (hm_node_output(running->node, &action)) {
        if (action.kind == HM_IO_ACTION_DISK) {
            assert_int_equal(do_ops(running->disk, action.ops, action.op_count), HM_OK);
            hm_node_disk_done(running->node, running->now, action.number, HM_OK);
        } else if (action.kind == HM_IO_ACTION_REPLY) {
            running->connection = action.number;
            hm_buf_clear(&running->reply);
            hm_buf_append(&running->reply, action.bytes.data, action.bytes.size);
        }
    }
}

static void run_for(struct running *running, hm_ms duration)
{
    hm_ms until = running->now + duration;
    while (running->now < until) {
        drain(running);
        hm_ms next = hm_node_deadline(running->node);
        running->now = next > running->now && next < running->now + 100 ? next : running->now + 1;
        hm_node_tick(running->node, running->now);
    }
    drain(running);
}

static void start_as(struct running *running, struct disk *disk, const char *name, uint8_t number)
{
    static const struct hm_module *const modules[] = {&control_module};
    struct hm_buf error = {0};
    *running = (struct running){.disk = disk, .now = 1000};
    struct hm_node_config config = {.name = hm_name_of(name),
                                    .addr = {.family = 4, .ip = {10, 0, 0, number}, .port = 9610},
                                    .roles = {hm_name_of("control")},
                                    .role_count = 1,
                                    .bootstrap = true,
                                    .durable = true,
                                    .key_id = KEY,
                                    .seed = 5,
                                    .modules = modules,
                                    .module_count = 1};
    give_root_key(&config);
    running->node = hm_node_new(&config, &error);
    const struct hm_disk_file *files = files_of(disk);
    assert_int_equal(
        hm_node_start(running->node, running->now, 1700000001000, files, disk->count, &error),
        HM_OK);
    run_for(running, 1500);
    hm_buf_fini(&error);
}

static void end_restored(struct running *running)
{
    hm_node_free(running->node);
    hm_buf_fini(&running->reply);
}

/* Starts a node from the disk, runs it, and checks its state. */
static void run_restored(struct disk *disk, uint64_t epoch, uint64_t index)
{
    struct running running;
    start_as(&running, disk, "c1", 1);
    const struct hm_node *node = running.node;
    const struct hm_view *view = hm_node_view(node);
    assert_int_equal(view->cluster, CLUSTER);
    assert_int_equal(view->epoch, epoch);
    assert_int_equal(hm_node_generation(node) >> 32, epoch);
    assert_true(view->index > index);
    assert_true(hm_node_is_leader(node));
    /* The host and the restored node are members, and the old control nodes are not. */
    struct hm_id self = own_config().self.id;
    struct hm_id host = id_of(3);
    assert_int_equal(view->members.count, 2);
    assert_non_null(hm_members_find(&view->members, &self));
    assert_non_null(hm_members_find(&view->members, &host));
    struct hm_name audit = hm_name_of("audit");
    const struct hm_named_log *named = hm_named_logs_find(node, &audit);
    assert_non_null(named);
    assert_int_equal(hm_raft_role(named->selection.raft), HM_RAFT_LEADER);
    const struct hm_replica *replica = hm_participant_replica(named->participant);
    assert_int_equal(replica->index, 3);
    struct hm_log_item item;
    assert_true(hm_retained_find(&replica->retained, 1, &item));
    assert_true(hm_bytes_equal(item.data, hm_bytes_of_text("paid")));
    end_restored(&running);
}

TEST(test_a_restored_node_continues)
{
    struct source source;
    struct hm_buf file = {0};
    struct disk disk = {0};
    make_source(&source);
    make_file(&source, &file);
    assert_int_equal(restore(&disk, hm_buf_view(&file)), HM_OK);
    run_restored(&disk, 1 + HM_EPOCH_RECOVERY, source.index);
    /* After a restart, the node resumes with the same state. */
    run_restored(&disk, 1 + HM_EPOCH_RECOVERY, source.index);
    end_disk(&disk);
    hm_buf_fini(&file);
    end_source(&source);
}

TEST(test_a_backup_of_1_3_or_earlier_is_refused)
{
    for (uint32_t level = HM_FEATURE_1_2; level <= HM_FEATURE_1_3; level++) {
        struct source source;
        struct hm_buf file = {0};
        struct hm_buf error = {0};
        struct hm_backup_check check;
        make_source_of_level(&source, level, 0);
        make_file(&source, &file);
        assert_int_equal(check_file(&check, hm_buf_view(&file), &error), HM_WRONG_FEATURE);
        assert_true(says(&error, "upgrade the cluster to release 2.0.0"));
        hm_backup_check_fini(&check);
        end_all(&source, &file, &error);
    }
}

/* During the upgrade hold, the control nodes of release 2.0 report the level of release 1.3. */
TEST(test_a_backup_of_2_0_is_restored_at_either_level)
{
    for (uint32_t level = HM_FEATURE_1_3; level <= HM_FEATURE_2_0; level++) {
        struct source source;
        struct hm_buf file = {0};
        struct disk disk = {0};
        make_source_of_level(&source, level, level == HM_FEATURE_1_3 ? HM_MEMBER_HOLDS_LEVEL : 0);
        assert_int_equal(hm_state_feature(source.state), level);
        make_file(&source, &file);
        assert_int_equal(restore(&disk, hm_buf_view(&file)), HM_OK);
        run_restored(&disk, 1 + HM_EPOCH_RECOVERY, source.index);
        end_disk(&disk);
        hm_buf_fini(&file);
        end_source(&source);
    }
}

TEST(test_only_a_backup_of_a_lower_level_is_restored_with_the_hold)
{
    for (uint32_t level = HM_FEATURE_2_0; level <= HM_FEATURE_LEVEL; level++) {
        struct source source;
        struct hm_buf file = {};
        struct disk disk = {};
        struct running running;
        make_source_of_level(&source, level, 0);
        make_file(&source, &file);
        assert_int_equal(restore(&disk, hm_buf_view(&file)), HM_OK);
        start_as(&running, &disk, "c1", 1);
        run_for(&running, 120'000); /* the host of the backup is removed meanwhile */
        const struct hm_view *view = hm_node_view(running.node);
        bool is_held = hm_records_of(&view->records, HM_SCOPE_LOGS, hm_bytes_of_text(HM_HOLD_LOG));
        assert_int_equal(is_held, level < HM_FEATURE_LEVEL);
        assert_int_equal(hm_node_feature(running.node), HM_FEATURE_LEVEL - (is_held ? 1 : 0));
        end_restored(&running);
        end_disk(&disk);
        hm_buf_fini(&file);
        end_source(&source);
    }
}

/* A host in the backup restores the cluster, at its old address or at a new address. */
TEST(test_a_host_can_restore_the_cluster)
{
    struct source source;
    struct hm_buf file = {0};
    make_source(&source);
    make_file(&source, &file);
    for (uint8_t number = 3; number < 5; number++) {
        struct disk disk = {0};
        struct running running;
        struct hm_restore_config config = own_config();
        config.self.name = hm_name_of("h1");
        config.self.addr.ip[3] = number;
        assert_int_equal(restore_as(&disk, hm_buf_view(&file), config), HM_OK);
        start_as(&running, &disk, "h1", number);
        const struct hm_view *view = hm_node_view(running.node);
        assert_true(hm_node_is_leader(running.node));
        assert_int_equal(view->members.count, 1);
        assert_non_null(hm_members_find(&view->members, &config.self.id)); /* it has another key */
        assert_true(hm_member_has_role(view->members.items[0], "control"));
        assert_int_equal(view->members.items[0]->addr.ip[3], number);
        end_restored(&running);
        end_disk(&disk);
    }
    hm_buf_fini(&file);
    end_source(&source);
}

/* Addresses were reassigned, and a host in the backup now has a different address. */
TEST(test_a_restored_node_can_take_the_address_of_a_host)
{
    struct source source;
    struct hm_buf file = {0};
    struct disk disk = {0};
    struct running running;
    struct hm_restore_config config = own_config();
    make_source(&source);
    make_file(&source, &file);
    config.self.addr.ip[3] = 3;
    assert_int_equal(restore_as(&disk, hm_buf_view(&file), config), HM_OK);
    start_as(&running, &disk, "c1", 3);
    const struct hm_view *view = hm_node_view(running.node);
    assert_true(hm_node_is_leader(running.node));
    assert_int_equal(view->members.count, 1);
    assert_non_null(hm_members_find(&view->members, &config.self.id));
    end_restored(&running);
    end_disk(&disk);
    hm_buf_fini(&file);
    end_source(&source);
}

/* Wherever a restore is interrupted, no node uses the partial logs, and the restore can be
 * repeated. The disk starts with the files of a node that was waiting for a cluster. */
TEST(test_an_interrupted_restore_is_unused_and_repeatable)
{
    struct source source;
    struct hm_buf file = {0};
    make_source(&source);
    make_file(&source, &file);
    struct disk complete_disk = {0};
    struct hm_buf waiting = {0};
    hm_data_put_identity(&waiting, &(struct hm_node_identity){.name = hm_name_of("c1")});
    assert_int_equal(restore(&complete_disk, hm_buf_view(&file)), HM_OK);
    for (size_t at = 1; at <= complete_disk.batches; at++) {
        const struct hm_module *modules[] = {&control_module};
        struct hm_buf error = {0};
        struct hm_backup_head head = head_of(&source);
        struct disk disk = {.fails_at = at};
        hm_buf_append(file_of(&disk, HM_NODE_IDENTITY_FILE), waiting.data, waiting.size);
        assert_int_equal(hm_restore_check_directory(&head, files_of(&disk), disk.count, &error),
                         HM_OK);
        assert_int_equal(restore(&disk, hm_buf_view(&file)), HM_NO_SPACE);
        const struct hm_disk_file *files = files_of(&disk);
        bool has_log = false;
        for (size_t i = 0; i < disk.count; i++) {
            has_log = has_log || strncmp(files[i].name, "journal-", 8) == 0 ||
                      strncmp(files[i].name, "snapshot-", 9) == 0;
        }
        if (has_log) {
            struct hm_node_config config = {.name = hm_name_of("c1"),
                                            .addr = {.family = 4, .ip = {10, 0, 0, 1}, .port = 1},
                                            .roles = {hm_name_of("control")},
                                            .role_count = 1,
                                            .durable = true,
                                            .seed = 6,
                                            .modules = modules,
                                            .module_count = 1};
            struct hm_node *node = hm_node_new(&config, &error);
            assert_int_equal(hm_node_start(node, 1, 1, files, disk.count, &error), HM_DENIED);
            hm_node_free(node);
            hm_buf_clear(&error);
        }
        assert_int_equal(hm_restore_check_directory(&head, files, disk.count, &error), HM_OK);
        struct hm_disk_file before[FILES_MAX];
        size_t before_count = disk.count;
        memcpy(before, files, sizeof before);
        assert_int_equal(hm_restore_clean(before, before_count, do_ops, &disk), HM_OK);
        assert_int_equal(restore(&disk, hm_buf_view(&file)), HM_OK);
        assert_int_equal(disk.count, complete_disk.count);
        run_restored(&disk, 1 + HM_EPOCH_RECOVERY, source.index);
        end_disk(&disk);
        hm_buf_fini(&error);
    }
    end_disk(&complete_disk);
    hm_buf_fini(&waiting);
    hm_buf_fini(&file);
    end_source(&source);
}

/* ---- serving backups ---- */

static void send_query(struct running *running, uint64_t connection, struct hm_backup_query query)
{
    struct hm_buf bytes = {0};
    running->connection = 0;
    query.call = 9;
    hm_message_encode(&bytes,
                      &(struct hm_message){.kind = HM_MSG_backup_query, .backup_query = query});
    hm_node_control(running->node, running->now, connection, hm_buf_view(&bytes));
    drain(running);
    hm_buf_fini(&bytes);
}

static struct hm_message replied(struct running *running, struct hm_arena *arena)
{
    struct hm_message message = {0};
    assert_true(running->connection != 0);
    assert_int_equal(hm_message_decode_first(hm_buf_view(&running->reply), arena, &message), HM_OK);
    assert_int_equal(message.answer.call, 9);
    return message;
}

static void assert_refused(struct running *running, enum hm_status status)
{
    struct hm_arena arena = {0};
    struct hm_message message = replied(running, &arena);
    assert_int_equal(message.kind, HM_MSG_answer);
    assert_int_equal(message.answer.status, status);
    hm_arena_fini(&arena);
}

/* Takes a backup as the command does, and appends the file to `out`. */
static void take_backup(struct running *running, struct hm_buf *out)
{
    struct hm_backup_writer writer = {0};
    while (!writer.is_complete) {
        struct hm_arena arena = {0};
        send_query(running, 1, writer.next);
        struct hm_message message = replied(running, &arena);
        assert_int_equal(message.kind, HM_MSG_backup_piece);
        assert_int_equal(hm_backup_write(&writer, &message.backup_piece, out), HM_OK);
        hm_arena_fini(&arena);
    }
    assert_int_equal(writer.head.key, KEY);
}

TEST(test_a_node_serves_its_logs_for_a_backup)
{
    struct source source;
    struct hm_buf file = {0};
    struct hm_buf error = {0};
    struct disk disk = {0};
    struct running running;
    struct hm_backup_check check;
    make_source(&source);
    /* A log of several pieces. */
    hm_buf_clear(&source.audit);
    struct hm_replica audit;
    hm_replica_init(&audit, &hm_list_machine, NULL);
    hm_retained_limit(&audit.retained, (struct hm_log_retention){100, 10000000});
    for (int i = 0; i < 3; i++) {
        struct hm_outcome outcome;
        struct hm_bytes large = {hm_alloc(300000, 1), 300000};
        hm_replica_apply(&audit, &(struct hm_log_request){.request = large}, 0, &outcome);
        hm_bytes_free(large);
    }
    hm_replica_snapshot(&audit, true, &source.audit);
    hm_replica_fini(&audit);
    make_file(&source, &file);
    assert_int_equal(restore(&disk, hm_buf_view(&file)), HM_OK);
    start_as(&running, &disk, "c1", 1);

    hm_buf_clear(&file);
    take_backup(&running, &file);
    assert_int_equal(check_file(&check, hm_buf_view(&file), &error), HM_OK);
    assert_int_equal(check.file.head.epoch, 1 + HM_EPOCH_RECOVERY);
    assert_int_equal(check.file.head.generation >> 32, 1 + HM_EPOCH_RECOVERY);
    assert_int_equal(check.file.log_count, 2);
    assert_int_equal(check.logs[1].index, 3);
    hm_backup_check_fini(&check);

    /* Only one client is served until it disconnects or times out. A request for data that is no
     * longer held gets an error. */
    send_query(&running, 2, (struct hm_backup_query){0});
    assert_refused(&running, HM_BUSY);
    hm_node_control_closed(running.node, running.now, 1);
    send_query(&running, 2, (struct hm_backup_query){0});
    send_query(&running, 2, (struct hm_backup_query){.applied = 1, .offset = UINT64_MAX});
    assert_refused(&running, HM_NOT_FOUND);
    send_query(&running, 2, (struct hm_backup_query){.log = 7});
    assert_refused(&running, HM_NOT_FOUND);
    send_query(&running, 3, (struct hm_backup_query){.local = true});
    assert_refused(&running, HM_BUSY);
    run_for(&running, 31000);
    send_query(&running, 3, (struct hm_backup_query){.log = 1, .local = true});
    assert_int_equal(running.connection, 3);
    send_query(&running, 3, (struct hm_backup_query){.log = 0, .applied = 1});
    assert_refused(&running, HM_NOT_FOUND);

    end_restored(&running);
    end_disk(&disk);
    end_all(&source, &file, &error);
}

TEST(test_an_incompatible_restore_is_rejected)
{
    struct source source;
    struct hm_buf file = {0};
    struct hm_buf error = {0};
    struct hm_backup_check check;
    make_source(&source);
    make_file(&source, &file);
    assert_int_equal(check_file(&check, hm_buf_view(&file), &error), HM_OK);
    struct hm_restore_config valid = own_config();
    assert_int_equal(hm_restore_check_allowed(&check, &valid, &error), HM_OK);

    struct hm_restore_config bad = valid;
    bad.key_id++;
    assert_int_equal(hm_restore_check_allowed(&check, &bad, &error), HM_DENIED);
    assert_true(says(&error, "key 0000abcd"));
    bad.other_key = true;
    assert_int_equal(hm_restore_check_allowed(&check, &bad, &error), HM_OK);

    bad = valid;
    bad.self.roles = &host_role;
    assert_int_equal(hm_restore_check_allowed(&check, &bad, &error), HM_DENIED);
    bad = valid;
    bad.self.feature = 0;
    assert_int_equal(hm_restore_check_allowed(&check, &bad, &error), HM_WRONG_FEATURE);
    check.file.head.epoch = UINT32_MAX - 1;
    assert_int_equal(hm_restore_check_allowed(&check, &valid, &error), HM_TOO_LARGE);
    hm_backup_check_fini(&check);
    end_all(&source, &file, &error);
}

TEST(test_a_restore_needs_an_unused_directory)
{
    static const char *const taken[] = {"identity", "fenced", "journal-0000000000000001",
                                        "snapshot-00000000"};
    struct hm_backup_head head = {.cluster = CLUSTER};
    struct hm_buf error = {0};
    struct hm_buf was = {0};
    struct hm_disk_file file = {.name = "announcements"};
    assert_int_equal(hm_restore_check_directory(&head, &file, 1, &error), HM_OK);
    for (size_t i = 0; i < sizeof taken / sizeof *taken; i++) {
        snprintf(file.name, sizeof file.name, "%s", taken[i]);
        assert_int_equal(hm_restore_check_directory(&head, &file, 1, &error), HM_EXISTS);
    }
    snprintf(file.name, sizeof file.name, HM_NODE_REJOIN_FILE);
    assert_int_equal(hm_restore_check_directory(&head, &file, 1, &error), HM_DAMAGED);
    hm_data_put_identity(&was, &(struct hm_node_identity){.cluster = CLUSTER});
    file.content = hm_buf_view(&was);
    assert_int_equal(hm_restore_check_directory(&head, &file, 1, &error), HM_OK);
    head.cluster++;
    assert_int_equal(hm_restore_check_directory(&head, &file, 1, &error), HM_WRONG_CLUSTER);
    hm_buf_fini(&was);
    hm_buf_fini(&error);
}
