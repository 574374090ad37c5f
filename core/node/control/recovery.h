/* `control recover`: after the loss of a majority one survivor begins a new generation of the event
 * log, and control nodes of the old generation are fenced. */
#pragma once

#include "core/node/shared/node_struct.h"

/* A claim that another control plane counts instead of this node's: a recovered one, or one of the
 * same generation with other voters. */
struct hm_generation_claim {
    uint64_t generation; /* the claimed one */
    struct hm_addr by;
    hm_ms until;        /* it stands so long; 0: there is no claim */
    bool first_hand;    /* by a control node that this node knows, at its address */
    struct hm_name log; /* in which it has other entries; empty: the claim is not about that */
};

/* Does this node have an event log with entries? Then a recovery may have left it behind. */
bool hm_recovery_has_log(const struct hm_node *node);
/* Is this node the only voter of the event log, and the message an append of another leader? Then
 * this node's disk is a copy from before there were other voters, and the message must not reach
 * its log, which has gone another way. It becomes a claim: the node may not know the sender. */
bool hm_recovery_meets_other_leader(struct hm_node *node, const struct hm_sender *sender,
                                    const struct hm_message *message);
/* A node of our cluster is in another generation. A control node that has no quorum was left
 * behind, and is fenced. While it has one, it goes on, and shows the claim to people. */
void hm_recovery_meet_generation(struct hm_node *node, const struct hm_sender *sender,
                                 uint64_t generation);
/* The claim of another generation that was heard in the last 10 minutes; NULL: none. */
const struct hm_generation_claim *hm_recovery_claim(const struct hm_node *node);
/* The leader of this log contradicts what this node has committed. That becomes a claim, as only a
 * person knows which disks were set back. */
void hm_recovery_meet_history(struct hm_node *node, const struct hm_peer *leader,
                              const struct hm_name *log);
/* A member says that it is in another generation, as one that has followed an
 * earlier restore. That is no claim: it fences nobody, and allows no `rejoin`. */
void hm_recovery_note_stray(struct hm_node *node, const struct hm_peer *from, uint64_t generation);
/* Names such a member of the last minute, if `control recover` here calls it over. False: there is
 * none. */
bool hm_recovery_stray_text(const struct hm_node *node, char *text, size_t size);
/* At the start: what file `fenced` says. */
void hm_recovery_recall_fence(struct hm_node *node, struct hm_bytes content);
/* The identity was written by a restore: the addresses in it are told of the new generation. */
void hm_recovery_recall_former(struct hm_node *node);
void hm_recovery_on_recover(struct hm_node *node, const struct hm_request *request);
/* Tells others of this node's new generation once it is durable. Must be called before the effects
 * of the recovered log are sent. */
void hm_recovery_say_generation(struct hm_node *node);
void hm_recovery_on_rejoin(struct hm_node *node, const struct hm_request *request);
/* May the sender of the message that is being handled say that there is another generation, or
 * another leader? Only a trusted control node may. */
bool hm_recovery_may_claim(const struct hm_node *node, const struct hm_sender *sender);
