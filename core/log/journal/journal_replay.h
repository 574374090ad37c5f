/* Reconstructs one log while the journal's records are replayed in order. */
#pragma once

#include "core/log/journal/journal.h"

/* The log holds entries base + 1 .. base + count. To initialize, zero the struct and set `log`. */
struct journal_replay {
    uint32_t log;
    bool has_hard_state;
    struct hm_log_hard_state hard_state;
    bool has_snapshot; /* there is a snapshot file */
    struct hm_log_snapshot snapshot;
    bool forgotten;
    struct hm_buf damage; /* error message; ignored if the log is deleted later */
    uint64_t mark;        /* last index of the newest snapshot that a record references */
    uint64_t mark_term;
    uint64_t base;
    struct hm_entry *entries; /* the bodies are owned; entries that the snapshot covers have none */
    size_t count;
};

/* The location of a record, for error messages. */
struct journal_position {
    const char *file;
    uint64_t offset;
    struct hm_buf *error;
};

/* Replay one message. On HM_DAMAGED, place->error holds the reason. Missing entries are only
 * recorded in `damage`, because a later record may delete the log. */
HM_MUST_USE enum hm_status journal_replay_append(struct journal_replay *replay,
                                                 const struct journal_position *position,
                                                 const struct hm_log_append *append);
HM_MUST_USE enum hm_status journal_replay_moved(struct journal_replay *replay,
                                                const struct journal_position *position,
                                                const struct hm_log_moved *moved);
void journal_replay_mark(struct journal_replay *replay, const struct journal_position *position,
                         const struct hm_log_snapshot *mark);

/* Applies a snapshot that no record references, because of a crash between the two writes. Call
 * at the end of the replay. Returns true if the entries are retained, which requires that the
 * log contains the snapshot's last entry (Raft paper, section 7). The caller must write a record
 * that references the snapshot before any other record; otherwise the next recovery would see a
 * gap. */
HM_MUST_USE bool journal_replay_follow(struct journal_replay *replay);

/* Passes the whole log to `restore`, unless the log was deleted, and frees the entries. */
void journal_replay_emit(struct journal_replay *replay, hm_journal_restore *restore, void *context);
void journal_replay_fini(struct journal_replay *replay);
