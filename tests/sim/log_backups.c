/* Backups of a replicated log, taken from any node while the simulation runs: a backup must have
 * the committed entries and state, and a modified file must be refused. */
#include "core/log/backup_format.h"

#include "core/base/assert.h"
#include "core/base/memory.h"
#include "tests/sim/replicated_log.h"
#include "tests/unit/backup_feed.h"

#define EVERY_MAX_MS 3000u
#define CLUSTER      1u

/* Installs the backup's state in a scratch replica, and checks the result. */
static enum hm_status check_state(const struct group_node *node, const struct hm_backup_log *log,
                                  struct hm_bytes state)
{
    const struct hm_replica *original = hm_participant_replica(node->log);
    struct group_node copy = {.group = node->group, .slot = node->slot};
    struct hm_replica replica;
    hm_replica_init(&replica, &group_machine, &copy);
    enum hm_status status = hm_replica_install(&replica, state);
    if (status == HM_OK) {
        copy.machine.applied = log->applied;
        check_installed(&copy, log->applied);
        check_entries(&copy, &replica);
        if (hm_replica_oldest(&replica) != hm_replica_oldest(original)) {
            sim_fail(&copy.group->world, "node %zu: its backup has entries from %llu, not %llu, on",
                     copy.slot, (unsigned long long)hm_replica_oldest(&replica),
                     (unsigned long long)hm_replica_oldest(original));
        }
    }
    hm_replica_fini(&replica);
    return status;
}

/* Writes a backup file with the complete state of one log. */
static void write_file(const struct hm_log_snapshot *snapshot, uint64_t index, struct hm_buf *out)
{
    struct hm_log_name name = {0, hm_name_of("events")};
    struct hm_backup_writer writer = {0};
    struct hm_bytes state = snapshot->state;
    while (!writer.is_complete) {
        size_t left = state.size - (size_t)writer.next.offset;
        struct hm_backup_piece piece = {
            .head = {.cluster = CLUSTER, .logs = &name, .logs_count = 1},
            .about = {.name = name.name,
                      .index = index,
                      .applied = snapshot->last_index,
                      .term = snapshot->last_term,
                      .bytes = state.size},
            .offset = writer.next.offset,
            .data = {state.data + writer.next.offset,
                     left < HM_BACKUP_DATA_BYTES_MAX ? left : HM_BACKUP_DATA_BYTES_MAX}};
        enum hm_status status = hm_backup_write(&writer, &piece, out);
        HM_ASSERT(status == HM_OK);
    }
}

/* Randomly corrupts or truncates the file. Returns false if the file is unchanged. */
static bool damage(struct sim_world *world, struct hm_buf *file)
{
    size_t at = (size_t)sim_between(world, 0, file->size - 1);
    switch (sim_between(world, 0, 5)) {
    case 0:
        file->data[at] ^= (uint8_t)(1u << sim_between(world, 0, 7));
        return true;
    case 1:
        file->size = at;
        return true;
    case 2: /* truncate within the final checksum */
        file->size -= (size_t)sim_between(world, 1, HM_BACKUP_SUM_BYTES);
        return true;
    default:
        return false;
    }
}

static void read_file(struct group_node *node, struct hm_bytes file, bool damaged)
{
    struct sim_world *world = &node->group->world;
    struct hm_buf error = {0};
    struct hm_backup_reader reader = {.source = next_bytes, .context = &file, .error = &error};
    struct hm_backup_log log;
    enum hm_status status = hm_backup_open(&reader);
    status = status == HM_OK ? hm_backup_next(&reader, &log) : status;
    if (damaged && status == HM_OK) {
        sim_fail(world, "node %zu: a backup that was changed is taken for a whole one", node->slot);
    } else if (!damaged && (status != HM_OK || reader.head.cluster != CLUSTER ||
                            check_state(node, &log, hm_buf_view(&reader.state)) != HM_OK)) {
        sim_fail(world, "node %zu: its backup is not read: %.*s", node->slot, (int)error.size,
                 error.size ? (char *)error.data : "");
    }
    hm_backup_close(&reader);
    hm_buf_fini(&error);
}

static void back_up(struct group_node *node)
{
    struct hm_buf bytes = {0};
    struct hm_buf file = {0};
    struct hm_arena arena = {0};
    struct hm_message message;
    if (hm_participant_snapshot(node->log, &bytes) != HM_OK) {
        return; /* nothing is applied yet */
    }
    enum hm_status status =
        hm_message_decode_only(hm_buf_view(&bytes), HM_MSG_log_snapshot, &arena, &message);
    HM_ASSERT(status == HM_OK);
    write_file(&message.log_snapshot, hm_participant_replica(node->log)->index, &file);
    bool damaged = damage(&node->group->world, &file);
    sim_trace(&node->group->world, "node %zu: backup at %llu%s", node->slot,
              (unsigned long long)message.log_snapshot.last_index, damaged ? ", changed" : "");
    read_file(node, hm_buf_view(&file), damaged);
    hm_arena_fini(&arena);
    hm_buf_fini(&node->group->backup);
    node->group->backup = bytes;
    hm_buf_fini(&file);
}

void archive_begin(struct group_node *node)
{
    struct hm_arena arena = {0};
    struct hm_message message;
    struct group *group = node->group;
    if (!group->backup.size || sim_chance(&group->world, 500)) {
        return;
    }
    enum hm_status status =
        hm_message_decode_only(hm_buf_view(&group->backup), HM_MSG_log_snapshot, &arena, &message);
    HM_ASSERT(status == HM_OK);
    sim_trace(&group->world, "node %zu: begins with the backup at %llu", node->slot,
              (unsigned long long)message.log_snapshot.last_index);
    status = hm_logs_begin(node->logs, group_now(node), 0, &message);
    if (status != HM_OK) {
        sim_fail(&group->world, "node %zu: cannot begin with a backup: %s", node->slot,
                 hm_status_text(status));
    }
    node->begun = true;
    hm_arena_fini(&arena);
}

static void again(void *context, uint64_t number, struct hm_bytes bytes)
{
    (void)number;
    (void)bytes;
    struct group *group = context;
    struct sim_world *world = &group->world;
    struct group_node *node = &group->nodes[sim_between(world, 0, group->options.nodes - 1)];
    if (node->runs && node->paused_until <= world->now) {
        back_up(node);
    }
    sim_after(world, sim_between(world, 1, EVERY_MAX_MS), again, group, 0);
}

void archive_start(struct group *group)
{
    sim_after(&group->world, sim_between(&group->world, 1, EVERY_MAX_MS), again, group, 0);
}
