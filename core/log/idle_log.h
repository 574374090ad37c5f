/* An idle log is stored in the journal but currently has no participant in this process. */
#pragma once

#include "core/log/journal/journal.h"
#include "core/log/raft/raft.h"

/* To initialize, zero the struct and set `id`. */
struct hm_idle_log {
    uint32_t id;
    struct hm_log_hard_state hard_state;
    uint64_t snapshot_index;
    struct hm_bytes snapshot; /* encoded log_snapshot; empty if absent or not in memory */
    struct hm_bytes *moved;   /* all entries after the snapshot, as encoded log_moved */
    size_t moved_count;
    size_t bytes; /* size of `moved` */
};

void hm_idle_fini(const struct hm_idle_log *idle);
/* Adds the next message from hm_journal_recover or hm_raft_export_log. If `with_snapshot`, also
 * retains the content of a snapshot, so that the log can be reopened. */
void hm_idle_add_message(struct hm_idle_log *idle, const struct hm_message *message,
                         bool with_snapshot);
/* Restores the log into a new Raft engine. Returns HM_DAMAGED if the messages are inconsistent;
 * `raft` can then only be freed. */
HM_MUST_USE enum hm_status hm_idle_restore(const struct hm_idle_log *idle, struct hm_raft *raft);
/* Rewrites the log's entries to the journal, so that they no longer pin older segments. */
void hm_idle_move(const struct hm_idle_log *idle, struct hm_journal *journal);
