/* The data directory of a node: writes its small files, as `identity`, and takes turns with the
 * journal. */
#pragma once

#include "core/node/node.h"

/* Addresses of other members that a node keeps on disk for its next start. */
#define HM_NODE_KNOWN_MAX 8u

struct hm_file_write {
    struct hm_disk_op op;
    struct hm_buf content;
    uint64_t order; /* number of the write; stays when a waiting write gets new content */
};

/* Writes for the disk, one batch at a time: first the small files in order, then the journal. Large
 * snapshots of the journal and large copies are written besides, and delay nothing. */
struct hm_disk_queue {
    struct hm_file_write *files;
    size_t count;
    uint64_t order_last; /* number of the last write of a file */
    uint64_t number_last;
    uint64_t number;     /* number of the batch that the disk is writing */
    bool busy;           /* the disk is writing a batch */
    bool journal_is_out; /* that batch is the journal's; else it is files[0] */
    hm_ms retry_at;      /* when to try again after a failed write; HM_NEVER: none has failed */
    /* Number of the snapshot batch that the disk is writing besides; 0: none. */
    uint64_t side;
    bool side_failed;    /* the last snapshot batch failed */
    hm_ms side_retry_at; /* when to try that again; HM_NEVER: none has failed */
    uint64_t copy;       /* number of the large copy that the disk is writing besides; 0: none */
    struct hm_file_write copy_write;
    bool copy_failed; /* the last copy failed */
};

/* Replaces a small file in the data directory (nothing without one). */
void hm_data_keep_file(struct hm_node *node, const char *file, struct hm_bytes content);
/* Replaces a large file that the node can do without. It is written besides all others, so that
 * none waits for it; after a failure the caller tries again. Takes `content` over. False: the last
 * copy is still being written, and `content` was freed. An empty `content` removes the file. */
bool hm_data_keep_copy(struct hm_node *node, const char *file, struct hm_buf *content);
/* Removes a small file that is not needed any more. */
void hm_data_drop_file(struct hm_node *node, const char *file);
/* True when every small file is durable. */
bool hm_data_files_are_kept(const struct hm_node *node);
/* The order of the last waiting write of a file whose name begins with `prefix`; 0: all are
 * durable. */
uint64_t hm_data_last_write(const struct hm_node *node, const char *prefix);
/* HM_OK: all writes up to this order are durable. HM_BUSY: they are being written. Else the error
 * of the disk; they are tried again. */
enum hm_status hm_data_write_status(const struct hm_node *node, uint64_t order);
void hm_data_on_disk_done(struct hm_node *node, uint64_t number, enum hm_status status);
/* Encodes and decodes a message with a checksum, which tells damage from a foreign file. `out` of
 * the first must be empty. False: the content is damaged, or another message. */
void hm_data_put_checked(struct hm_buf *out, const struct hm_message *message);
bool hm_data_get_checked(struct hm_bytes content, enum hm_message_kind kind, struct hm_arena *arena,
                         struct hm_message *out);
/* The same for the content of file `identity`. `out` must be empty. False: the content is
 * damaged. Lists of the decoded identity are allocated in `arena`. */
void hm_data_put_identity(struct hm_buf *out, const struct hm_node_identity *identity);
bool hm_data_get_identity(struct hm_bytes content, struct hm_arena *arena,
                          struct hm_node_identity *out);
/* Writes file `identity` from what the node knows. */
void hm_data_keep_identity(struct hm_node *node);
/* Writes file `identity` if the addresses to ask after a restart have changed. */
void hm_data_keep_known(struct hm_node *node);
/* Writes file `identity` with this one address to ask, for a node that will start with an empty
 * log. */
void hm_data_keep_way(struct hm_node *node, const struct hm_addr *to);
