/* The inputs of a consumer (role dns or nginx): the records from its initial sync
 * (initial_sync.c), the configs that hosts push (pushed_services.c), and hints that a host may be
 * down (suspicion_hints.c). */
#pragma once

#include "core/node/runtime/trusted_nodes.h"

/* Returns true if this node has the cluster state, or is serving a cached copy. Otherwise the
 * node must not report that something does not exist, because a client would then drop all its
 * services. */
bool hm_initial_sync_knows_state(const struct hm_node *node);
/* Returns true if this node's members or records are unverified. */
static inline bool hm_initial_sync_is_unverified(const struct hm_node *node)
{
    return hm_trust_has_unverified_members(node) || node->provenance.records == HM_STATE_FROM_PEER;
}

/* Returns true if this node's members and records are complete, and did not come from an
 * unverified peer. */
bool hm_initial_sync_is_proved(const struct hm_node *node);
/* Starts an initial sync. `behind` means that this node lags too far to follow the feed from its
 * position. */
void hm_initial_sync_start(struct hm_node *node, bool behind);
/* Applies an event to this node's view, like hm_view_apply_event(). */
HM_MUST_USE enum hm_status hm_initial_sync_apply_event(struct hm_node *node,
                                                       const struct hm_event *event);
/* Reloads the catalog after all members or records were replaced. Pushed configs are retained. */
void hm_initial_sync_reload_catalog(struct hm_node *node);
/* Postpones the retry of a page request, because part of the page may have arrived from this
 * host. */
void hm_initial_sync_stream_progress(struct hm_node *node, const struct hm_addr *addr);
/* Serves one page of records to another consumer's initial sync. */
void hm_initial_sync_on_pull(struct hm_node *node, const struct hm_request *request);
/* Handles a page of records, then requests the next page or completes the initial sync. */
void hm_initial_sync_on_page(struct hm_node *node, const struct hm_sender *sender,
                             const struct hm_message *message);
/* Handles a push or a reconciliation message. */
void hm_pushed_services_on_message(struct hm_node *node, const struct hm_sender *sender,
                                   const struct hm_message *message);
/* Handles a hint that a member is suspect, or no longer suspect. The hint comes from another
 * node or from this node's SWIM engine. */
void hm_suspicion_hints_on_hint(struct hm_node *node, const struct hm_sender *sender,
                                const struct hm_message *message);
/* Handles the leader's message `unresponsive`. */
void hm_suspicion_hints_on_marks(struct hm_node *node, const struct hm_sender *sender,
                                 const struct hm_message *message);
/* Rejects a records_pull from a member that may not read the records. Only a control node with a
 * quorum responds, because other nodes may not know the member's roles yet. */
void hm_initial_sync_deny(struct hm_node *node, const struct hm_peer *from, uint64_t call);

/* Returns true if an initial sync has completed since this node started, or was skipped. */
bool hm_initial_sync_is_done(const struct hm_node *node);
/* Returns true while an initial sync is in progress. */
bool hm_initial_sync_is_running(const struct hm_node *node);
/* Returns true if some, but not all, pages of the records are loaded. */
bool hm_initial_sync_is_loading(const struct hm_node *node);
/* Returns true if a control node with a quorum has responded since this node started. */
bool hm_initial_sync_has_reached_quorum(const struct hm_node *node);

/* Marks the initial sync as done on a node that is not a consumer. */
void hm_initial_sync_skip(struct hm_node *node);

/* Returns true if the records changed while their pages were loaded, and feed `state` has not
 * delivered those events yet. Until then, the view may have only some records of an event. */
bool hm_initial_sync_has_mixed_records(const struct hm_node *node);
