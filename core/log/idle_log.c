#include "core/log/idle_log.h"

#include "core/base/memory.h"

void hm_idle_fini(const struct hm_idle_log *idle)
{
    HM_FREE_ALL(idle->moved, idle->moved_count, body, hm_bytes_free(*body));
    hm_bytes_free(idle->snapshot);
}

static struct hm_bytes encode_message(const struct hm_message *message)
{
    HM_LOCAL(hm_buf, out);
    hm_message_encode(&out, message);
    return hm_bytes_copy(hm_buf_view(&out));
}

static void add_entries(struct hm_idle_log *idle, const struct hm_log_append *append)
{
    struct hm_message moved =
        HM_MSG(log_moved, .log = append->log, .first_index = append->first_index,
               .entries = append->entries, .entries_count = append->entries_count);
    struct hm_bytes bytes = encode_message(&moved);
    HM_APPEND(idle->moved, idle->moved_count) = bytes;
    idle->bytes += bytes.size;
}

void hm_idle_add_message(struct hm_idle_log *idle, const struct hm_message *message,
                         bool with_snapshot)
{
    if (message->kind == HM_MSG_log_hard_state) {
        idle->hard_state = message->log_hard_state;
    } else if (message->kind == HM_MSG_log_snapshot) {
        idle->snapshot_index = message->log_snapshot.last_index;
        hm_bytes_free(idle->snapshot);
        idle->snapshot = with_snapshot ? encode_message(message) : (struct hm_bytes){0};
    } else if (message->kind == HM_MSG_log_append) {
        add_entries(idle, &message->log_append);
    }
}

static enum hm_status restore_entries(struct hm_bytes encoded, struct hm_arena *arena,
                                      struct hm_raft *raft)
{
    struct hm_message piece;
    const struct hm_log_moved *moved = &piece.log_moved;
    enum hm_status status = hm_message_decode_only(encoded, HM_MSG_log_moved, arena, &piece);
    if (status != HM_OK) {
        return status;
    }
    return hm_raft_restore(
        raft, &HM_MSG(log_append, .log = moved->log, .first_index = moved->first_index,
                      .entries = moved->entries, .entries_count = moved->entries_count));
}

enum hm_status hm_idle_restore(const struct hm_idle_log *idle, struct hm_raft *raft)
{
    HM_LOCAL(hm_arena, arena);
    struct hm_message message = {.kind = HM_MSG_log_hard_state, .log_hard_state = idle->hard_state};
    enum hm_status status = hm_raft_restore(raft, &message);
    if (status == HM_OK && idle->snapshot.size) {
        status = hm_message_decode_only(idle->snapshot, HM_MSG_log_snapshot, &arena, &message);
        if (status == HM_OK) {
            status = hm_raft_restore(raft, &message);
        }
    }
    for (size_t i = 0; i < idle->moved_count && status == HM_OK; i++) {
        hm_arena_clear(&arena);
        status = restore_entries(idle->moved[i], &arena, raft);
    }
    return status == HM_OK ? HM_OK : HM_DAMAGED;
}

void hm_idle_move(const struct hm_idle_log *idle, struct hm_journal *journal)
{
    if (idle->moved_count) {
        hm_journal_move(journal, idle->moved, idle->moved_count);
        return;
    }
    /* An empty log_moved records that the log has no entries after its snapshot. */
    struct hm_bytes none = encode_message(
        &HM_MSG(log_moved, .log = idle->id, .first_index = idle->snapshot_index + 1));
    hm_journal_move(journal, &none, 1);
    hm_bytes_free(none);
}
