#include "tests/sim/backup_restore.h"

#include "core/node/control/restore.h"
#include "core/node/log_management/backup_check.h"
#include "core/state/state.h"
#include "tests/unit/backup_feed.h"

#include <string.h>

static enum hm_status write_ops(void *context, const struct hm_disk_op *ops, size_t count)
{
    return sim_disk_do(context, ops, count);
}

bool sim_back_up(sim_fetch_piece *fetch_piece, void *context, struct hm_buf *out)
{
    struct hm_backup_writer writer = {0};
    bool ok = true;
    while (ok && !writer.is_complete) {
        struct hm_arena arena = {0};
        struct hm_buf reply = {0};
        struct hm_message message;
        ok = fetch_piece(context, &writer.next, &reply) &&
             hm_message_decode_only(hm_buf_view(&reply), HM_MSG_backup_piece, &arena, &message) ==
                 HM_OK &&
             hm_backup_write(&writer, &message.backup_piece, out) == HM_OK;
        hm_buf_fini(&reply);
        hm_arena_fini(&arena);
    }
    return ok;
}

bool sim_restore(struct sim_world *world, struct hm_bytes file, struct hm_member *self,
                 struct sim_disk *disk, struct sim_restored *out)
{
    struct hm_buf error = {0};
    struct hm_backup_check check;
    struct hm_key seed = {{0}};
    struct hm_node_key key;
    char key_text[HM_KEY_TEXT_BYTES];
    HM_EACH(seed.bytes, sizeof seed.bytes, byte) {
        *byte = (uint8_t)sim_between(world, 0, UINT8_MAX);
    }
    hm_node_key_init(&key, seed.bytes);
    hm_key_format(&seed, key_text);
    self->id = hm_node_key_name(&key, hm_random_id(&world->random));
    struct hm_restore_config config = {.self = *self,
                                       .node_key = hm_bytes_of_text(key_text),
                                       .history = hm_random_id(&world->random)};
    memcpy(config.public_key, key.public_key, sizeof config.public_key);
    bool ok = hm_backup_check(&check, true, next_bytes, &file, &error) == HM_OK &&
              hm_restore_check_allowed(&check, &config, &error) == HM_OK;
    if (ok) {
        sim_disk_wipe(disk);
        ok = hm_restore(&config, &check, write_ops, disk) == HM_OK;
        const struct hm_view *view = hm_state_view(check.state);
        *out = (struct sim_restored){view->index, view->members_position};
    }
    if (!ok) {
        sim_fail(world, "a backup is not restored: %.*s", (int)error.size,
                 error.size ? (char *)error.data : "");
    }
    hm_backup_check_fini(&check);
    hm_buf_fini(&error);
    return ok;
}
