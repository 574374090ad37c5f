/* The private state of the subsystem `initial_sync`. */
#pragma once

#include "core/node/consumer/initial_sync.h"

/* The initial sync of a consumer. The consumer loads the records page by page, and then obtains
 * the configs that are not committed yet. */
struct hm_initial_sync {
    bool done;
    /* The feed position of the first control node with a quorum that responded. Reset to zero
     * when the next first page is accepted. */
    struct hm_feed_position position_min;
    hm_ms quorum_probe_at;     /* when to query a control node next; HM_NEVER: a control node has
                                  responded */
    hm_ms drop_at;             /* when unverified host configs are dropped from the catalog */
    hm_ms retain_until;        /* after a recovery, nothing is dropped before this time */
    bool needs_later_position; /* accept only records from a later position than this node's */
    /* Only some pages are loaded. The old records are served until all pages are loaded. */
    bool loads;
    /* The loaded records and their position. The other fields of the view are unused. */
    struct hm_view loaded;
    uint32_t tries;        /* number of sources that were queried */
    uint32_t denials;      /* number of sources that responded with hm_initial_sync_deny() */
    struct hm_peer source; /* the source that was queried last */
    /* First call for this page; the first response from any source is used. */
    uint64_t first_call;
    uint64_t call; /* id of the last call */
    hm_ms requested_at;
    hm_ms retry_at;
    struct hm_name after_scope;
    struct hm_buf after_key;
    uint32_t request_rounds; /* remaining rounds of config requests to all hosts */
    bool queries_all_hosts;  /* even if the log and other consumers can supply the configs */
    size_t next_to_request;  /* index of the next member to query */
    hm_ms request_at;        /* when to send more requests; HM_NEVER: all hosts were queried */
    struct hm_feed_position page_position; /* of the latest page from a control node */
};
