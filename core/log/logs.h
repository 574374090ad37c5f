/* All replicated logs of one process. They share one journal, so that one sync serves them all. No
 * I/O. */
#pragma once

#include "core/log/journal/journal.h"
#include "core/log/participant.h"

#define HM_LOGS_MAX 65u /* log 0 and the named logs */
/* Above this size, the log that pins the oldest segment is compacted. Twice the size of the
 * retained entries is added to the limit. */
#define HM_LOGS_JOURNAL_BYTES (16u * HM_JOURNAL_SEGMENT_BYTES)

struct hm_logs;

struct hm_logs_config {
    struct hm_peer self;
    uint64_t seed;
    uint64_t secret;        /* seeds the journal's salt; values from `seed` are visible to peers */
    bool durable;           /* there is a data directory; otherwise writes complete immediately */
    uint64_t segment_bytes; /* journal segment size; 0: default */
    bool has_side_output;   /* the caller also calls hm_logs_side_output */
    bool resumes; /* idle logs stay in memory and can be reopened; excludes `has_side_output` */
    /* With `resumes`: reads the snapshots of idle logs back from disk, so that they need not
     * stay in memory. If NULL, the snapshots stay in memory. */
    const struct hm_disk_source *source;
};

/* Supplies the configuration for a log found in the journal. Returns false to leave the log
 * idle. */
typedef bool hm_logs_open_hook(void *context, uint32_t log, struct hm_participant_config *out);

struct hm_logs *hm_logs_new(const struct hm_logs_config *config);
void hm_logs_free(struct hm_logs *logs);

/* Recovers the logs from the files of the data directory. Call once, before opening any log.
 * `error`, `report` and the status are as for hm_journal_recover. */
HM_MUST_USE enum hm_status hm_logs_recover(struct hm_logs *logs, hm_ms now,
                                           const struct hm_disk_file *files, size_t count,
                                           hm_logs_open_hook *open, void *context,
                                           struct hm_buf *error, struct hm_buf *report);

/* Opens an empty participant for a log that is not open. The participant is valid until
 * hm_logs_forget or hm_logs_close. config->raft.self and config->raft.seed are overridden.
 * Returns NULL if HM_LOGS_MAX logs are open. */
struct hm_participant *hm_logs_open(struct hm_logs *logs, hm_ms now,
                                    const struct hm_participant_config *config);
/* Seeds an open, empty log with another participant's snapshot, as if the leader had sent it.
 * Returns HM_BAD_BYTES if the snapshot belongs to another log, and HM_EXISTS if the log is not
 * empty. */
HM_MUST_USE enum hm_status hm_logs_begin(struct hm_logs *logs, hm_ms now, uint32_t log,
                                         const struct hm_message *snapshot);
/* Takes a final snapshot and closes an open log, which becomes idle. Requires config.resumes. To
 * other participants this looks like a crash: all promises are preserved, and unpersisted state
 * is lost. Errors: HM_TOO_LARGE, HM_DAMAGED (the participant is broken). */
HM_MUST_USE enum hm_status hm_logs_close(struct hm_logs *logs, hm_ms now, uint32_t log);
/* Reopens an idle log and installs its state in the state machine. Requires config.resumes. The
 * participant promises nothing until all earlier writes are durable. Errors: HM_NOT_FOUND (the
 * log is not idle), HM_FULL (HM_LOGS_MAX logs are open), HM_IO (the snapshot cannot be read),
 * HM_DAMAGED (the snapshot or entries are corrupt). After a failure, the log remains idle. */
HM_MUST_USE enum hm_status hm_logs_resume(struct hm_logs *logs, hm_ms now,
                                          const struct hm_participant_config *config);
bool hm_logs_is_idle(const struct hm_logs *logs, uint32_t log);
/* Frees the participant of a log and deletes its stored data. The log must not be reopened while
 * hm_logs_is_forgotten returns true. */
void hm_logs_forget(struct hm_logs *logs, uint32_t log);
/* Returns true if the journal still has records of this deleted log, which therefore cannot be
 * opened. */
HM_MUST_USE bool hm_logs_is_forgotten(const struct hm_logs *logs, uint32_t log);
/* Returns the participant of a log, or NULL if the log is not open. */
struct hm_participant *hm_logs_find(const struct hm_logs *logs, uint32_t log);

/* Dispatches a Raft message to its log. Returns HM_NOT_FOUND if the log is not open, and
 * otherwise the status of hm_raft_input. */
HM_MUST_USE enum hm_status hm_logs_input(struct hm_logs *logs, hm_ms now,
                                         const struct hm_peer *from,
                                         const struct hm_message *message);
void hm_logs_tick(struct hm_logs *logs, hm_ms now);
hm_ms hm_logs_deadline(const struct hm_logs *logs);
/* Iterates over the open logs by ascending id. Start with a cursor of 0. Returns NULL at the
 * end. */
struct hm_participant *hm_logs_next(const struct hm_logs *logs, size_t *cursor, uint32_t *log);
/* Calls hm_raft_peer_reset for all logs. */
void hm_logs_peer_reset(struct hm_logs *logs, hm_ms now, const struct hm_id *peer);

/* Calls hm_raft_set_wall for all open logs, and for logs that are opened later. */
void hm_logs_set_wall(struct hm_logs *logs, hm_ms now, uint64_t wall_ms);

/* Pops the next effect of any log. HM_LOG_PERSIST effects go to the journal and are not
 * returned. `out` is valid until the next call. */
bool hm_logs_output(struct hm_logs *logs, hm_ms now, struct hm_log_effect *out);

/* Produces the next disk batch, like hm_journal_output. Call after draining hm_logs_output. */
HM_MUST_USE bool hm_logs_disk_output(struct hm_logs *logs, struct hm_journal_batch *out);
/* Reports the result of the disk batch. */
void hm_logs_disk_done(struct hm_logs *logs, hm_ms now, enum hm_status status);
/* Produces a concurrent background batch, like hm_journal_side_output. */
HM_MUST_USE bool hm_logs_side_output(struct hm_logs *logs, struct hm_journal_batch *out);
bool hm_logs_side_done(struct hm_logs *logs, enum hm_status status);
/* Returns true if the disk has failed. No log votes, acknowledges or acts as leader until a
 * batch succeeds after hm_logs_disk_retry. */
bool hm_logs_disk_failed(const struct hm_logs *logs);
void hm_logs_disk_retry(struct hm_logs *logs);
/* Returns hm_journal_bytes, or 0 if there is no journal. */
uint64_t hm_logs_journal_bytes(const struct hm_logs *logs);
