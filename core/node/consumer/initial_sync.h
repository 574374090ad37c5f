/* The inputs of a consumer (role dns or nginx): the records from its initial sync
 * (initial_sync.c), the configs that hosts push (pushed_services.c), and hints that a host may be
 * down (suspicion_hints.c). */
#pragma once

#include "core/node/runtime/trusted_nodes.h"

/* The initial sync of a consumer, which the code calls its bootstrap. The consumer loads the
 * records page by page, and then requests the latest config from every host. */
struct hm_bootstrap {
    bool done;
    /* The feed position of the first control node with a quorum that responded. Reset to zero
     * when the next first page is accepted. */
    struct hm_place floor;
    hm_ms look_at;     /* when to query for such a node next; HM_NEVER: one has responded */
    hm_ms drop_at;     /* when unverified host configs are dropped from the catalog */
    hm_ms keeps_until; /* after a recovery, nothing is dropped before this time */
    bool behind;       /* accept only records from a later position than this node's */
    /* Only some pages are loaded. The old records are served until all pages are loaded. */
    bool loads;
    /* The loaded records and their position. The other fields of the view are unused. */
    struct hm_view loaded;
    uint32_t tries;        /* number of sources that were queried */
    uint32_t denials;      /* number of sources that responded with hm_initial_sync_deny() */
    struct hm_peer source; /* the source that was queried last */
    /* First call for this page; the first response from any source is used. */
    uint64_t first_call;
    uint64_t call; /* the last call */
    hm_ms asked_at;
    hm_ms retry_at;
    struct hm_name after_scope;
    struct hm_buf after_key;
    uint32_t ask_rounds; /* remaining rounds of config requests to all hosts */
    size_t ask_next;     /* index of the next member to query */
    hm_ms ask_at;        /* when to send more requests; HM_NEVER: all hosts were queried */
};

/* Returns true if this node has the cluster state, or is serving a cached copy. Otherwise the
 * node must not report that something does not exist, because a client would then drop all its
 * services. */
bool hm_initial_sync_knows_state(const struct hm_node *node);
/* Returns true if this node's members or records are unverified. */
static inline bool hm_initial_sync_is_unverified(const struct hm_node *node)
{
    return hm_trust_has_unverified_members(node) || node->provenance.records == HM_STATE_FROM_PEER;
}
/* Returns true if a control node with a quorum has responded since this node started. */
static inline bool hm_initial_sync_found_quorum(const struct hm_node *node)
{
    return node->bootstrap->look_at == HM_NEVER;
}

/* Returns true if this node's members and records are complete, and did not come from an
 * unverified peer. */
bool hm_initial_sync_is_proved(const struct hm_node *node);
/* Starts an initial sync. `behind` means that this node lags too far to follow the feed from its
 * position. */
void hm_initial_sync_start(struct hm_node *node, bool behind);
/* Applies an event to this node's view, like hm_view_evolve(). */
HM_MUST_USE enum hm_status hm_initial_sync_evolve(struct hm_node *node,
                                                  const struct hm_event *event);
/* Reloads the catalog after all members or records were replaced. Pushed configs are retained. */
void hm_initial_sync_reload_catalog(struct hm_node *node);
/* Postpones the retry of a page request, because part of the page may have arrived from this
 * host. */
void hm_initial_sync_stream_moves(struct hm_node *node, const struct hm_addr *addr);
/* Serves one page of records to another consumer's initial sync. */
void hm_initial_sync_on_pull(struct hm_node *node, const struct hm_request *request);
/* Handles a page of records, then requests the next page or completes the initial sync. */
void hm_initial_sync_on_page(struct hm_node *node, const struct hm_sender *sender,
                             const struct hm_message *message);
/* Handles a push or a reconciliation message. */
void hm_pushed_configs_on_message(struct hm_node *node, const struct hm_sender *sender,
                                  const struct hm_message *message);
/* Handles a hint that a member is suspect, or no longer suspect. The hint comes from another
 * node or from this node's SWIM engine. */
void hm_suspicion_hints_on_hint(struct hm_node *node, const struct hm_sender *sender,
                                const struct hm_message *message);
/* Rejects a records_pull from a member that may not read the records. Only a control node with a
 * quorum responds, because other nodes may not know the member's roles yet. */
void hm_initial_sync_deny(struct hm_node *node, const struct hm_peer *from, uint64_t call);
