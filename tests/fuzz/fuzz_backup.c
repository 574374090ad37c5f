/* Fuzzes the verification and the restore of a backup file. The first byte of the input selects
 * the meaning of the rest:
 *
 *  bit 7      messages (2-byte size, message), which get valid frames and checksums
 *  bit 6      a patch for a valid file: a 2-byte offset in the cluster's state, and the new bytes
 *  otherwise  a raw file */
#include "core/base/assert.h"
#include "core/node/control/restore.h"
#include "tests/unit/backup_feed.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

static void frame(struct hm_bytes messages, struct hm_buf *file)
{
    uint8_t sum[HM_BACKUP_SUM_BYTES];
    struct hm_reader in = hm_reader_of(messages);
    put_start(file, sum);
    while (hm_reader_left(&in) >= 2) {
        size_t wanted = hm_get_u8(&in);
        wanted |= (size_t)hm_get_u8(&in) << 8;
        put_block(file, sum,
                  hm_get_bytes(&in, wanted < hm_reader_left(&in) ? wanted : hm_reader_left(&in)));
    }
}

static const struct hm_member first_member = {.id = {{1}},
                                              .name = {2, "c0"},
                                              .addr = {.family = 4, .ip = {10, 0, 0, 1}, .port = 1},
                                              .feature = HM_FEATURE_LEVEL};

/* Appends the snapshot of a single-node cluster, and returns its last index. */
static uint64_t put_state(struct hm_buf *out)
{
    struct hm_state *state = hm_state_new();
    struct hm_replica replica;
    struct hm_buf body = {0};
    struct hm_outcome outcome;
    hm_message_encode(&body,
                      &(struct hm_message){.kind = HM_MSG_request_bootstrap,
                                           .request_bootstrap = {.cluster = 1,
                                                                 .history = first_member.id,
                                                                 .first_member = first_member}});
    hm_replica_init(&replica, &hm_state_machine, state);
    hm_replica_apply(&replica, &(struct hm_log_request){.request = hm_buf_view(&body)}, 0,
                     &outcome);
    hm_replica_snapshot(&replica, true, out);
    uint64_t index = hm_state_view(state)->index;
    hm_replica_fini(&replica);
    hm_state_free(state);
    hm_buf_fini(&body);
    return index;
}

static void change_sound(struct hm_bytes change, struct hm_buf *file)
{
    struct hm_log_name events = {0, hm_name_of("events")};
    struct hm_backup_writer writer = {0};
    struct hm_buf state = {0};
    uint64_t index = put_state(&state);
    struct hm_reader in = hm_reader_of(change);
    size_t at = hm_get_u8(&in);
    at += (size_t)hm_get_u8(&in) << 8;
    while (hm_reader_left(&in) > 0) {
        state.data[at++ % state.size] = hm_get_u8(&in);
    }
    struct hm_backup_piece piece = {
        .head =
            {.cluster = 1, .epoch = 1, .node = first_member.name, .logs = &events, .logs_count = 1},
        .about =
            {.name = events.name, .index = index, .applied = 1, .term = 1, .bytes = state.size},
        .data = hm_buf_view(&state)};
    enum hm_status status = hm_backup_write(&writer, &piece, file);
    HM_ASSERT(status == HM_OK && writer.is_complete);
    hm_buf_fini(&state);
}

static enum hm_status ignore(void *context, const struct hm_disk_op *ops, size_t count)
{
    (void)ops;
    *(size_t *)context += count;
    return HM_OK;
}

/* A backup that passes verification must be restorable. */
static void restore(struct hm_backup_check *check)
{
    struct hm_buf error = {0};
    size_t ops = 0;
    struct hm_label roles[] = {{{7, "control"}}, {{5, "names"}}};
    struct hm_restore_config config = {.self = {.id = {{1}},
                                                .name = hm_name_of("c1"),
                                                .addr = {.family = 4, .port = 1},
                                                .roles = roles,
                                                .roles_count = 2,
                                                .feature = HM_FEATURE_LEVEL},
                                       .other_key = true};
    if (hm_restore_check_allowed(check, &config, &error) == HM_OK) {
        enum hm_status status = hm_restore(&config, check, ignore, &ops);
        HM_ASSERT(status == HM_OK && ops > 0);
    }
    hm_buf_fini(&error);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct hm_buf file = {0};
    struct hm_buf error = {0};
    struct hm_backup_check check;
    if (size == 0) {
        return 0;
    }
    struct hm_bytes rest = {data + 1, size - 1};
    if (data[0] & 0x80) {
        frame(rest, &file);
    } else if (data[0] & 0x40) {
        change_sound(rest, &file);
    } else {
        hm_buf_append(&file, rest.data, rest.size);
    }
    struct hm_bytes left = hm_buf_view(&file);
    enum hm_status status = hm_backup_check(&check, true, next_bytes, &left, &error);
    HM_ASSERT((status == HM_OK) == (error.size == 0));
    HM_ASSERT(status == HM_OK || size != 1 || data[0] != 0x40);
    if (status == HM_OK) {
        restore(&check);
    }
    hm_backup_check_fini(&check);
    hm_buf_fini(&error);
    hm_buf_fini(&file);
    return 0;
}
