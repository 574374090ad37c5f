/* What a consumer (role dns or nginx) gets: the records, by its bootstrap (first_copy.c); the
 * configs that hosts push (pushed_services.c); and hints that a host may be down
 * (suspicion_hints.c). */
#pragma once

#include "core/node/shared/trusted_nodes.h"

/* A consumer's bootstrap: it loads the records, page by page, and asks every host for its latest
 * config. */
struct hm_bootstrap {
    bool done;
    /* The place of the first control node with a quorum that has answered;
     * zero after the next first page. */
    struct hm_place floor;
    hm_ms look_at;     /* when such a node is queried next; HM_NEVER: one has answered */
    hm_ms drop_at;     /* when unverified host configs are dropped from the catalog */
    hm_ms keeps_until; /* after a recovery nothing is dropped before this time */
    bool behind;       /* accept only records from a later position than this node's */
    /* Some pages are loaded, but not all: the old records are served until then. */
    bool loads;
    /* The loaded records and their position; the other fields are not used. */
    struct hm_view loaded;
    uint32_t tries;        /* number of sources that were asked */
    uint32_t denials;      /* number of those that answered by hm_bootstrap_deny() */
    struct hm_peer source; /* the source that was asked last */
    uint64_t first_call;   /* for this page; each source may still answer until one has */
    uint64_t call;         /* the last one */
    hm_ms asked_at;
    hm_ms retry_at;
    struct hm_name after_scope;
    struct hm_buf after_key;
    uint32_t ask_rounds; /* how many more times every host is asked for its latest config */
    size_t ask_next;     /* index of the member that is asked next */
    hm_ms ask_at;        /* when to go on asking; HM_NEVER: all were asked */
};

/* Has this node the cluster's state, or a copy of it that is served meanwhile? Otherwise it must
 * not say that something does not exist: whoever asks for services would lose them all. */
bool hm_bootstrap_knows_state(const struct hm_node *node);
/* Are the members or the records of this node unverified? */
static inline bool hm_bootstrap_borrows(const struct hm_node *node)
{
    return hm_trust_borrows_members(node) || node->provenance.records == HM_STATE_FROM_PEER;
}
/* Has a control node with a quorum answered since this node started? */
static inline bool hm_bootstrap_found_quorum(const struct hm_node *node)
{
    return node->bootstrap->look_at == HM_NEVER;
}

/* Has a control node given this node its members and records? */
bool hm_bootstrap_is_proved(const struct hm_node *node);
/* Starts a bootstrap. `behind`: this node is too far behind to follow the feed from its
 * position. */
void hm_bootstrap_start(struct hm_node *node, bool behind);
/* Applies an event to this node's view, as hm_view_evolve does. */
HM_MUST_USE enum hm_status hm_bootstrap_evolve(struct hm_node *node, const struct hm_event *event);
/* Members or records were replaced as a whole: updates the catalog, which keeps what was pushed. */
void hm_bootstrap_reload_catalog(struct hm_node *node);
/* Part of a page may have come from this host, which is asked for none meanwhile. */
void hm_bootstrap_stream_moves(struct hm_node *node, const struct hm_addr *addr);
void hm_bootstrap_on_pull(struct hm_node *node, const struct hm_request *request);
void hm_bootstrap_on_page(struct hm_node *node, const struct hm_sender *sender,
                          const struct hm_message *message);
void hm_pushed_configs_on_message(struct hm_node *node, const struct hm_sender *sender,
                                  const struct hm_message *message);
/* A hint that a member is suspect, or no longer is, from another node or from this one's SWIM. */
void hm_suspicion_hints_on_hint(struct hm_node *node, const struct hm_sender *sender,
                                const struct hm_message *message);
/* Answers a records_pull of a member that may not read. Only a control node with a quorum does so:
 * others may not know of its roles yet. */
void hm_bootstrap_deny(struct hm_node *node, const struct hm_peer *from, uint64_t call);
