/* The journal is a write-ahead log shared by all replicated logs of a node. It converts the
 * engines' PERSIST effects into disk operations, with one sync per batch, and recovers the logs
 * from the files after a crash. The journal performs no I/O itself.
 *
 * Segments are named `journal-NUMBER` (16 hex digits, starting at 1). They are preallocated with
 * zeros, so writes never change the file size. A segment header holds the magic, format, salt,
 * owner, segment number, sequence number of the first record, size, number of earlier segments
 * still needed, and a checksum. Each record holds one batch: checksum, length, sequence number
 * and encoded messages. The first record of a segment repeats all hard states and snapshot
 * positions, so that older segments can be removed.
 *
 * An obsolete segment is kept in a reserve and recycled by renaming, which is much cheaper than
 * writing 4 MiB of zeros. A recycled segment has stale bytes after its last record. Record
 * checksums include the segment number, which invalidates stale records, and a secret salt,
 * which prevents a client from writing log data that passes as a record.
 *
 * Snapshots are separate files named `snapshot-LOG`. A snapshot file is replaced atomically
 * before the record that references it is written. A snapshot that leaves the log's later
 * entries intact may be written in parallel with the records. Until a record references it, the
 * covered data is on disk twice.
 *
 * A batch is written only after the previous batch is durable. A crash can therefore tear only
 * the last record, regardless of the order in which sectors reach the disk. An invalid record
 * followed by a valid record indicates corruption. */
#pragma once

#include "core/effects/disk.h"
#include "core/wire/message.h"

#define HM_JOURNAL_SEGMENT_BYTES (4u << 20)
/* Maximum number of segments in reserve. A single snapshot can free this many segments (see
 * HM_LOGS_JOURNAL_BYTES), and a smaller reserve would force new allocations. */
#define HM_JOURNAL_RESERVE_MAX 16u

struct hm_journal;

struct hm_journal_config {
    uint64_t segment_bytes; /* 0: HM_JOURNAL_SEGMENT_BYTES; one message may make a segment larger */
    struct hm_id owner;     /* this node; files of other nodes are rejected */
    uint64_t seed;          /* seeds the salt; must be secret from clients */
    /* The caller calls hm_journal_side_output before each hm_journal_output. */
    bool has_side_output;
};

/* Operations to execute in order. Valid until hm_journal_done. */
struct hm_journal_batch {
    const struct hm_disk_op *ops;
    size_t count;
};

struct hm_journal *hm_journal_new(const struct hm_journal_config *config);
/* Writes that are not durable are lost. `journal` may be NULL. */
void hm_journal_free(struct hm_journal *journal);

typedef void hm_journal_restore(void *context, const struct hm_message *message);

/* Recovers the logs from the files of the data directory. Call once, before any write. `files`
 * may be in any order, and unrelated names are ignored. The caller must fsync what it reads:
 * data written just before the process was killed is readable, but could still be lost in a
 * power failure.
 *
 * Segments with a source are read one at a time and are not kept in memory. Reserve segments are
 * skipped, unless they became obsolete after the last segment was started.
 *
 * For each log, `restore` receives the latest log_hard_state, the log_snapshot, and log_append
 * messages that follow the snapshot without a gap. Each message is valid until `restore`
 * returns. A torn tail is discarded, and a note is appended to `report`.
 *
 * Returns HM_DAMAGED, HM_DENIED (files of another node), or the error of a source. In that case,
 * `error` holds a message with the file and byte offset, `restore` has not been called, and the
 * journal can only be freed. Recovery never modifies the disk; the next batch overwrites a torn
 * tail. */
HM_MUST_USE enum hm_status hm_journal_recover(struct hm_journal *journal,
                                              const struct hm_disk_file *files, size_t count,
                                              hm_journal_restore *restore, void *context,
                                              struct hm_buf *error, struct hm_buf *report);

/* Queues a log_hard_state, log_append, log_snapshot or log_forget for any log. `number` must not
 * decrease between calls. A log must not be written after its log_forget. A log_snapshot follows
 * Raft's InstallSnapshot rule: later entries are retained if the log contains the entry
 * (last_index, last_term), and otherwise all entries are discarded (Raft paper, section 7). */
void hm_journal_write(struct hm_journal *journal, const struct hm_message *persist,
                      uint64_t number);
/* Like hm_journal_write, for an encoded message such as the payload of a PERSIST effect. */
void hm_journal_write_encoded(struct hm_journal *journal, struct hm_bytes persist, uint64_t number);

/* Produces the next disk batch, with as many queued writes as fit in the segment. Returns false
 * while a batch is in flight, after a failure, or if there is nothing to do. */
HM_MUST_USE bool hm_journal_output(struct hm_journal *journal, struct hm_journal_batch *out);

/* Produces a background batch, which runs concurrently with the batches of hm_journal_output so
 * that it does not delay them. A background batch preallocates the next segment, removes
 * segments, or writes a snapshot that leaves the log's entries intact. Those entries are already
 * durable, so the snapshot's number may be reported as durable before its file is written.
 * Returns false while a background batch is in flight or if there is nothing to do.
 *
 * Always returns false unless config.sides is set; hm_journal_output then does this work. */
HM_MUST_USE bool hm_journal_side_output(struct hm_journal *journal, struct hm_journal_batch *out);
/* Reports the result of a background batch. Returns true if the work must be retried, which the
 * next hm_journal_side_output does, possibly with newer content. A failed preallocation returns
 * false. */
bool hm_journal_side_done(struct hm_journal *journal, enum hm_status status);

/* Reports the result of a batch from hm_journal_output. Returns the highest durable number.
 * After a failure, output stops until hm_journal_retry; durable data is unaffected and writes
 * are still queued. If only the preallocation of the next segment failed, writing continues
 * until the current segment is full. */
uint64_t hm_journal_done(struct hm_journal *journal, enum hm_status status);

/* Returns true if a batch failed and hm_journal_retry has not been called since. */
bool hm_journal_failed(const struct hm_journal *journal);

/* Retries the failed batch from its first operation. */
void hm_journal_retry(struct hm_journal *journal);

/* Returns true if the oldest segment in use is pinned by entries of `*log` that a snapshot would
 * cover. If that log stays idle, neither this segment nor any later segment can be removed. */
HM_MUST_USE bool hm_journal_is_held(const struct hm_journal *journal, uint32_t *log);

/* Rewrites the durable entries of a log at the end of the journal, so that they no longer pin
 * older segments. Used for logs of which this process cannot take a snapshot. `moved` holds one
 * or more encoded log_moved messages with all entries after the log's snapshot, in order. */
void hm_journal_move(struct hm_journal *journal, const struct hm_bytes *moved, size_t count);

/* Returns true if a log_forget for this log was written or recovered. */
HM_MUST_USE bool hm_journal_is_forgotten(const struct hm_journal *journal, uint32_t log);

/* Returns the last index covered by the log's durable snapshot file, or 0 if there is none. */
uint64_t hm_journal_snapshot_index(const struct hm_journal *journal, uint32_t log);
/* Reads a snapshot file into `*out` as an encoded log_snapshot, which the caller frees with
 * hm_bytes_free. Errors: HM_DAMAGED, HM_IO. */
HM_MUST_USE enum hm_status hm_journal_read_snapshot(const struct hm_disk_source *source,
                                                    uint32_t log, struct hm_bytes *out);

/* Returns the size in bytes of the segments in use, excluding the reserve. Callers use it to
 * decide when to take a snapshot. */
uint64_t hm_journal_bytes(const struct hm_journal *journal);

/* Limits the reserve to the number of segments started since the previous call, and at most
 * HM_JOURNAL_RESERVE_MAX, so that an idle node keeps no unused files. Call about once a minute. */
void hm_journal_review(struct hm_journal *journal);
