/* The backup file format: one snapshot per log, in individually checksummed blocks. No I/O.
 *
 * A file starts with a 16-byte preamble: magic, format number (u32) and zeros. Each block then
 * holds a size (u32), one encoded message, and a 32-byte BLAKE2b checksum (RFC 7693) of the
 * previous checksum, the size and the message. The chain starts with the checksum of the
 * preamble. Modified, truncated, missing or reordered data is therefore detected at the affected
 * block.
 *
 * The messages are a backup_header, then a backup_section and its backup_data for each listed
 * log, and finally a backup_end.
 *
 * The checksums detect corruption. They do not protect against an attacker who can write the
 * file. */
#pragma once

#include "core/log/logs.h"

#define HM_BACKUP_START_BYTES 16u
#define HM_BACKUP_SUM_BYTES   32u
/* Maximum amount of log state in one block. */
#define HM_BACKUP_DATA_BYTES_MAX (256u << 10)

/* Returns true if `piece` is the valid response to `query`. A node exports its logs in pieces,
 * and query->applied and query->offset describe the progress so far. `bytes` is the size of the
 * log's state as reported by the earlier pieces. */
HM_MUST_USE bool hm_backup_is_next(const struct hm_backup_query *query, uint64_t bytes,
                                   const struct hm_backup_piece *piece);

/* ---- writing ---- */

/* Assembles a backup file from pieces. To initialize, zero the struct and set `next.local`. */
struct hm_backup_writer {
    struct hm_backup_query next;          /* the next query to send to the node */
    bool is_complete;                     /* the file is complete */
    struct hm_backup_head head;           /* set by the first piece; head.logs points to `logs` */
    struct hm_log_name logs[HM_LOGS_MAX]; /* head.logs_count entries */
    uint32_t log_count;                   /* number of logs started */
    uint64_t log_bytes;                   /* size of the current log's state */
    uint64_t bytes;                       /* size of the file so far */
    uint8_t sum[HM_BACKUP_SUM_BYTES];     /* checksum of the previous block */
};

/* Appends the file content for `piece` to `out`. Returns HM_BAD_BYTES, and changes nothing, if
 * the piece does not match writer->next. */
HM_MUST_USE enum hm_status hm_backup_write(struct hm_backup_writer *writer,
                                           const struct hm_backup_piece *piece, struct hm_buf *out);

/* ---- reading ---- */

/* Reads the next `*size` bytes of the file, and lowers `*size` at the end of the file. On
 * failure, writes the reason to the reader's `error`. */
typedef enum hm_status hm_backup_source(void *context, uint8_t *into, size_t *size);

/* Holds the state of one log at a time. */
struct hm_backup_reader {
    hm_backup_source *source;
    void *context;
    struct hm_buf *error;       /* receives error messages, with the log and the byte offset */
    struct hm_backup_head head; /* head.logs points to `logs` */
    struct hm_log_name logs[HM_LOGS_MAX]; /* head.logs_count entries */
    uint32_t log_count;                   /* number of logs that were read */
    struct hm_buf state;                  /* state of the last log read */
    struct hm_buf block;                  /* last block read, with its size and checksum */
    uint64_t offset;                      /* file offset of `block` */
    struct hm_arena arena;                /* for the decoded message */
    uint8_t sum[HM_BACKUP_SUM_BYTES];     /* checksum of the previous block */
};

/* Reads the header. The reader must be zeroed except for `source`, `context` and `error`.
 * Returns HM_DAMAGED if the file is corrupt, HM_WRONG_FEATURE if its format is unsupported, or
 * the error of the source. After a failure, the reader can only be closed. */
HM_MUST_USE enum hm_status hm_backup_open(struct hm_backup_reader *reader);
/* Reads the next log listed in the header, which must exist. Until the next call, reader->state
 * holds the log's encoded log_state, which is not validated here. For the last log, HM_OK also
 * confirms that the file is complete. Errors as for hm_backup_open. */
HM_MUST_USE enum hm_status hm_backup_next(struct hm_backup_reader *reader,
                                          struct hm_backup_log *out);
void hm_backup_close(struct hm_backup_reader *reader);
