/* The node's data directory. Queues writes of small files, such as `identity`, which share the
 * disk with the journal. */
#pragma once

#include "core/node/node.h"

/* Maximum number of member addresses that a node persists for its next start. */
#define HM_NODE_KNOWN_MAX 8u

/* Queues the replacement of a small file in the data directory. Copies `content`. Does nothing
 * if the node has no data directory. */
void hm_data_save_file(struct hm_node *node, const char *file, struct hm_bytes content);
/* Replaces a large, non-essential cache file, or removes the file if `content` is empty. The
 * write runs concurrently with other writes, and the caller must retry after a failure. Takes
 * ownership of `content`. Returns false and frees `content` if the previous cache file write is
 * still in flight, or if the node has no data directory. */
bool hm_data_save_copy(struct hm_node *node, const char *file, struct hm_buf *content);
/* Queues the removal of a small file. */
void hm_data_drop_file(struct hm_node *node, const char *file);
/* Returns true if all small files are durable. */
bool hm_data_files_are_durable(const struct hm_node *node);
/* Returns the sequence number of the last pending write of a file whose name starts with
 * `prefix`, or 0 if all such files are durable. */
uint64_t hm_data_last_write(const struct hm_node *node, const char *prefix);
/* Returns HM_OK if all writes up to sequence number `order` are durable, or HM_BUSY if they are
 * in progress. Otherwise returns the disk error; the writes are retried. */
enum hm_status hm_data_write_status(const struct hm_node *node, uint64_t order);
/* Handles the result of the disk batch with this number, and schedules a retry after a failure. */
void hm_data_on_disk_done(struct hm_node *node, uint64_t number, enum hm_status status);
/* Returns for how many seconds the disk has neither completed nor failed the current write, if the
 * disk hangs. Returns 0 for a disk that works, or is merely slow. */
uint64_t hm_data_hung_seconds(const struct hm_node *node);
/* Returns true if writes fail or hang. */
bool hm_data_disk_has_failed(const struct hm_node *node);
/* Encode and decode a message followed by a CRC-32C checksum. For encoding, `out` must be empty.
 * Decoding returns false if the content is corrupt or is not a message of `kind`. */
void hm_data_put_checked(struct hm_buf *out, const struct hm_message *message);
bool hm_data_get_checked(struct hm_bytes content, enum hm_message_kind kind, struct hm_arena *arena,
                         struct hm_message *out);
/* Encode and decode the content of the file `identity`. For encoding, `out` must be empty.
 * Decoding returns false if the content is corrupt, and allocates the identity's lists in
 * `arena`. */
void hm_data_put_identity(struct hm_buf *out, const struct hm_node_identity *identity);
bool hm_data_get_identity(struct hm_bytes content, struct hm_arena *arena,
                          struct hm_node_identity *out);
/* Writes the file `identity` from the node's current state. */
void hm_data_save_identity(struct hm_node *node);
/* Writes the file `identity` if the addresses to contact after a restart have changed. */
void hm_data_save_known(struct hm_node *node);
/* Writes the file `identity` with `to` as the only address to contact, for a node that will
 * restart with an empty log. */
void hm_data_save_rejoin_address(struct hm_node *node, const struct hm_addr *to);

/* Returns true while a write of hm_data_save_copy() is in flight. */
bool hm_data_copy_is_in_flight(const struct hm_node *node);
/* Returns true if the last write of hm_data_save_copy() failed. */
bool hm_data_copy_has_failed(const struct hm_node *node);
/* Logs an error for each small file that is still queued, with the last disk error as the reason.
 */
void hm_data_log_unwritten_files(struct hm_node *node);
