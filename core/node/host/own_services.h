/* What this host announces, its services, addresses and tags (message host_config): versioned,
 * pushed to consumers, appended to the log. */
#pragma once

#include "core/node/shared/node_struct.h"

/* The host config of this node, as its modules publish it. */
struct hm_own_config {
    struct hm_buf config; /* message host_config; empty: nothing was published */
    struct hm_version version;
    uint64_t submit_call; /* the submit that is not answered yet; 0: none */
    hm_ms answered_at;    /* of the last commit */
    hm_ms submit_at;      /* the next submit is sent no earlier, after one was refused */
    bool expired;         /* the last submit was older than this node's log session */
    bool is_outdated;     /* so was the one before: the data directory is an older copy */
    /* The submit was not taken, because the control plane has no quorum. */
    bool unheard;
    struct hm_version submitted; /* the version that `submit_call` submits */
    struct hm_version committed; /* the newest committed version */
    uint64_t committed_index;
    char refused[256];      /* why the log refused some virtual hosts; empty: it refused none */
    struct hm_buf refusals; /* the same, service by service: message refusals; or empty */
};

/* Publishes the same config under a new version: after this node was removed and has joined again,
 * consumers ignore the old version. */
void hm_own_config_republish(struct hm_node *node);
/* The log has answered the submit of this node's config. */
void hm_own_config_submitted(struct hm_node *node, const struct hm_submitted *answer);
/* A service of this host takes over virtual hosts whose service is away. */
void hm_own_config_on_take(struct hm_node *node, const struct hm_request *request);
/* Hook of HM_CALL_HOST. */
void hm_own_config_untaken(struct hm_node *node, const struct hm_call *call);

/* Takes a consumer's acknowledgement of a push, or its question for one. */
void hm_own_config_on_pushed(struct hm_node *node, const struct hm_sender *sender,
                             const struct hm_message *message);
void hm_own_config_on_pull(struct hm_node *node, const struct hm_sender *sender,
                           const struct hm_message *message);
