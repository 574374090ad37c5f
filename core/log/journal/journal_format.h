/* On-disk format and internal state shared by the journal's write, recovery and recycling code. */
#pragma once

#include "core/log/journal/journal.h"

#define JOURNAL_FORMAT       1u
#define JOURNAL_HEADER_BYTES 64u /* size of the header of a segment or snapshot file */
#define JOURNAL_LENGTH_AT    32u /* offset of the body length in a snapshot header */
#define JOURNAL_NUMBER_AT    32u /* offset of the number in a segment header */
/* Size of a record header: CRC, length of the messages, sequence number. */
#define JOURNAL_RECORD_BYTES   16u
#define JOURNAL_ALIGN(size)    (((size) + 7u) & ~(uint64_t)7u)
#define JOURNAL_SEGMENT_MAGIC  0x314c4e524a4d4948u /* "HIMJRNL1" */
#define JOURNAL_SNAPSHOT_MAGIC 0x3150414e534d4948u /* "HIMSNAP1" */
/* Flag in a segment's salt: the file was recycled and has stale bytes after its records. */
#define JOURNAL_REUSED 1u

/* The highest index of a log in a segment. */
struct journal_cover {
    uint32_t log;
    uint64_t last_index;
};

struct journal_segment {
    uint64_t number;
    uint64_t bytes; /* size of the file */
    uint32_t salt;  /* salt of the record checksums; see journal_record_crc */
    struct journal_cover *covers;
    size_t cover_count;
};

/* Entries of one term, from first_index to the next run. */
struct journal_run {
    uint64_t first_index;
    uint64_t term;
};

/* Per-log state: the metadata that each new segment repeats, and the terms of the entries, which
 * determine whether the entries survive a snapshot. */
struct journal_log {
    uint32_t log;
    bool has_hard_state;
    struct hm_log_hard_state hard_state;
    uint64_t snapshot_index; /* newest snapshot referenced by a record; 0: none */
    uint64_t snapshot_term;
    uint64_t durable_snapshot_index;
    struct journal_run *runs; /* in ascending order */
    size_t run_count;
    uint64_t next_index; /* index after the last written or queued entry */
    bool forgotten;
    /* Number of the segment that has the first log_moved message of the current move. */
    uint64_t moving_to;
    bool moved;         /* the last log_moved has been encoded into a record */
    uint64_t held_from; /* older segments have no needed entries of this log; 0: any may have */
};

enum journal_move {
    JOURNAL_NO_MOVE = 0,
    JOURNAL_MOVE = 1,
    JOURNAL_MOVE_FIRST = 2,
    JOURNAL_MOVE_LAST = 4
};

struct journal_pending {
    uint64_t number;
    uint32_t log;
    enum hm_message_kind kind;
    uint64_t last_index;    /* for log_append: the index of the last entry */
    struct hm_buf message;  /* the message, encoded for a journal record */
    struct hm_buf snapshot; /* for log_snapshot: the content of the snapshot file */
    struct hm_log_hard_state hard_state;
    uint64_t snapshot_term;
    unsigned move; /* for log_moved: flags of enum journal_move */
};

/* A snapshot that leaves the log's entries intact. The file is written in the background, and a
 * record references it afterwards. */
struct journal_side_snapshot {
    uint32_t log;
    uint64_t last_index;
    uint64_t last_term;
    struct hm_buf content; /* file content */
};

enum journal_write_state {
    JOURNAL_IDLE,
    JOURNAL_RECORDS, /* a record is being written, or writing it has failed */
};

enum journal_maintenance {
    JOURNAL_NOTHING,
    JOURNAL_ALLOCATE, /* the next segment is being preallocated */
    JOURNAL_REUSE,    /* the oldest reserve segment is being recycled */
    JOURNAL_REMOVE,   /* segments of the reserve are being removed */
    JOURNAL_SNAPSHOT, /* the file of sides[0] is being written; only with config.sides */
};

#define JOURNAL_OPS_MAX 8

struct hm_journal {
    struct hm_journal_config config;
    /* Oldest first, with consecutive numbers; records are appended to the last segment. */
    struct journal_segment *segments;
    size_t segment_count;
    size_t covered; /* number of oldest segments that are obsolete (the reserve); < segment_count */
    size_t reserve; /* maximum number of segments in reserve */
    bool no_reserve;   /* after a failure: delete the whole reserve */
    uint64_t reviewed; /* number of the last segment when hm_journal_review was called */
    uint32_t salt;     /* salt of the record checksums, without the JOURNAL_REUSED bit */
    struct journal_log *logs;
    size_t log_count;
    struct journal_pending *pending; /* queued for the next batches */
    size_t pending_count;

    uint64_t offset;   /* where the next record goes in the last segment */
    uint64_t sequence; /* sequence number of the next record */
    bool spare;        /* the file for the next segment exists */
    bool spare_reused; /* that file is recycled rather than zeroed */
    uint64_t spare_bytes;
    bool spare_refused; /* preallocation failed; retried only when needed */
    uint64_t durable;   /* highest write number that is durable */

    enum journal_write_state flight;
    bool out; /* a batch is in flight */
    bool failed;
    uint64_t flight_number;
    struct hm_buf record; /* header of a new segment, if any, and the record */
    struct hm_buf snapshot;

    uint64_t number; /* highest write number that was written or queued */
    /* At most one per log, plus sides[0] while it is being written. */
    struct journal_side_snapshot *sides;
    size_t side_count;

    enum journal_maintenance maintenance; /* purpose of the background batch */
    struct hm_disk_op *maintenance_ops;
    /* Number of operations in that batch; for JOURNAL_REMOVE, also the number of segments. */
    size_t maintenance_count;

    struct hm_arena arena;
    struct hm_disk_op ops[JOURNAL_OPS_MAX];
    size_t op_count;
};

struct journal_log *journal_log_of(struct hm_journal *journal, uint32_t log);
/* Records an entry of `term` at `first_index`, replacing any entries from that index on. */
void journal_run(struct journal_log *log, uint64_t first_index, uint64_t term);
struct journal_segment *journal_add_segment(struct hm_journal *journal, uint64_t number,
                                            uint64_t bytes);
void journal_cover(struct journal_segment *segment, uint32_t log, uint64_t last_index);
/* Queues a reference to an existing snapshot file. If `cuts`, all entries of the log are
 * discarded. */
struct journal_pending *journal_queue_mark(struct hm_journal *journal, uint32_t log,
                                           uint64_t last_index, uint64_t last_term, bool cuts);
void journal_segment_name(char name[HM_DISK_FILE_BYTES_MAX], uint64_t number);
void journal_snapshot_name(char name[HM_DISK_FILE_BYTES_MAX], uint32_t log);
/* Returns the checksum of a record, computed over the bytes after the checksum field. The
 * checksum includes the segment number, so a record from another segment is never valid. In a
 * recycled segment it also includes the secret salt, so that stale bytes written by a client
 * cannot pass as a record. */
uint32_t journal_record_crc(uint32_t salt, uint64_t segment, struct hm_bytes behind_crc);

/* Asserts the invariants. */
void journal_check(const struct hm_journal *journal);

/* ---- the reserve ---- */

/* Updates the count of obsolete segments. Call only when all encoded records are durable. */
void journal_count_covered(struct hm_journal *journal);
/* Returns true if the oldest segment can be recycled as the next segment. Recycling happens as
 * early as possible, after the first record of the current segment. */
bool journal_can_reuse(const struct hm_journal *journal);
/* Returns how many of the oldest segments to remove, because the reserve is full or their size
 * is unsuitable. */
size_t journal_count_surplus(const struct hm_journal *journal);
/* Schedules the reserve for removal if `status` indicates a full disk. */
void journal_release_reserve(struct hm_journal *journal, enum hm_status status);
/* Records that the `count` oldest segments were removed. */
void journal_drop_segments(struct hm_journal *journal, size_t count);
