/* `hivemind control recover`: after the loss of a majority, one surviving node starts a new
 * generation of the event log, and the control nodes of the old generation are fenced. */
#pragma once

#include "core/node/runtime/node_struct.h"

/* A claim that another control plane supersedes this node's control plane. The other control
 * plane was recovered, or has the same generation but different voters. */
struct hm_generation_claim {
    uint64_t generation; /* the claimed generation */
    struct hm_addr by;
    hm_ms until;               /* when the claim expires; 0: there is no claim */
    bool is_from_control_node; /* the claim comes from a trusted control node */
    struct hm_name log;        /* the log whose entries diverge; empty: not about divergence */
};

/* Returns true if this node has a non-empty event log. Only such a node can be fenced by a
 * recovery. */
bool hm_recovery_has_log(const struct hm_node *node);
/* Returns true if this node is the only voter of the event log and the message is an append from
 * another leader. This node's disk was then rolled back to a time before the other voters
 * joined. The message must not reach the log, which has diverged. It is recorded as a claim,
 * because this node may not know the sender. */
bool hm_recovery_detects_other_leader(struct hm_node *node, const struct hm_sender *sender,
                                      const struct hm_message *message);
/* Handles a node of this cluster that is in another generation. A control node without a quorum
 * was excluded from the recovery, and is fenced. A control node with a quorum keeps running, and
 * reports the claim in its status. */
void hm_recovery_on_other_generation(struct hm_node *node, const struct hm_sender *sender,
                                     uint64_t generation);
/* Returns the current claim of another control plane, or NULL. A claim expires after at most 10
 * minutes. */
const struct hm_generation_claim *hm_recovery_claim(const struct hm_node *node);
/* Records a claim that the leader of `log` contradicts this node's committed entries. Only the
 * operator can know which disks were rolled back. */
void hm_recovery_on_log_conflict(struct hm_node *node, const struct hm_peer *leader,
                                 const struct hm_name *log);
/* Records a stray member: a member that reports another generation, for example because it
 * followed an earlier restore. That is not a claim, so it neither fences this node nor allows
 * `control rejoin`. */
void hm_recovery_note_stray(struct hm_node *node, const struct hm_peer *from, uint64_t generation);
/* Writes a status text about a stray member from the last minute, if `control recover` on this
 * node would reconnect that member. Returns false if there is no such member. */
bool hm_recovery_stray_text(const struct hm_node *node, char *text, size_t size);
/* Loads the file `fenced` at startup. */
void hm_recovery_load_fence(struct hm_node *node, struct hm_bytes content);
/* Records that a restore wrote the identity. The addresses in the identity are then notified of
 * the new generation. */
void hm_recovery_record_restored_identity(struct hm_node *node);
/* Handles `hivemind control recover`. Unless the request has `now` set, only describes the
 * effect. */
void hm_recovery_on_recover(struct hm_node *node, const struct hm_request *request);
/* Publishes this node's new generation once it is durable. Must be called before the effects of
 * the recovered log are sent. */
void hm_recovery_report_generation(struct hm_node *node);
/* Handles `hivemind control rejoin`. Unless the request has `now` set, only describes the
 * effect. */
void hm_recovery_on_rejoin(struct hm_node *node, const struct hm_request *request);
/* Returns true if the sender is a trusted control node, and may therefore claim that there is
 * another generation or another leader. */
bool hm_recovery_may_claim(const struct hm_node *node, const struct hm_sender *sender);
