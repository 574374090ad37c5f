/* Backups. A control node serves a snapshot of each log, one log after another and in pieces. A
 * snapshot includes everything that was committed before the request. If this node has no
 * replica of a log, it fetches the snapshot from a control node that has a replica (a carrier),
 * with the same messages. */
#pragma once

#include "core/node/runtime/node_struct.h"

/* Takes a snapshot and responds with its first piece, or responds with the next piece of the
 * current snapshot. One local command and one control node can read at the same time. */
void hm_backup_on_query(struct hm_node *node, const struct hm_request *request);
/* Hooks of HM_CALL_BACKUP. */
void hm_backup_send_call(struct hm_node *node, struct hm_call *call);
void hm_backup_call_answered(struct hm_node *node, struct hm_call *call,
                             const struct hm_message *answer);
void hm_backup_call_expired(struct hm_node *node, const struct hm_call *call);
/* Handle the exchange in which a control node gets the Raft index that its replica must apply to
 * include everything that is committed now. */
void hm_backup_on_index_query(struct hm_node *node, const struct hm_sender *sender,
                              const struct hm_message *message);
void hm_backup_on_index_reply(struct hm_node *node, const struct hm_sender *sender,
                              const struct hm_message *message);
/* Handles an HM_LOG_ANSWER effect, and returns true if the effect belongs to an index_query. */
bool hm_backup_index_answered(struct hm_node *node, const struct hm_log_effect *effect);
/* Ends the backup of a control socket connection that was closed. */
void hm_backup_reader_gone(struct hm_node *node, uint64_t connection);
