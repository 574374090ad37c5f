/* This node's host config (message host_config): its services, addresses and tags. The config is
 * versioned, pushed to consumers, and submitted to the log. */
#pragma once

#include "core/node/runtime/node_struct.h"

/* The host config of this node, as its modules publish it. */
struct hm_own_config {
    struct hm_buf config; /* message host_config; empty: nothing was published */
    struct hm_version version;
    uint64_t submit_call; /* the pending submit; 0: none */
    hm_ms answered_at;    /* time of the last commit */
    hm_ms submit_at;      /* earliest time for the next submit after a rejection */
    bool expired;         /* the last submit was older than this node's log session */
    bool is_outdated;     /* two consecutive submits expired: the disk was rolled back */
    /* The submit was not accepted, because the control plane has no quorum. */
    bool unheard;
    struct hm_version submitted; /* the version that `submit_call` submits */
    struct hm_version committed; /* the newest committed version */
    uint64_t committed_index;
    char refused[256];      /* why the log rejected some virtual hosts; empty: none were rejected */
    struct hm_buf refusals; /* the same per service, as a message `refusals`; may be empty */
};

/* Publishes the same config with a new version. After this node was removed and has rejoined,
 * consumers ignore the old version. */
void hm_local_services_republish(struct hm_node *node);
/* Handles the log's response to the submit of this node's config. */
void hm_local_services_submitted(struct hm_node *node, const struct hm_submitted *answer);
/* Handles a request to transfer the virtual hosts of an offline service to a service of this
 * host. */
void hm_local_services_on_take(struct hm_node *node, const struct hm_request *request);
/* Hook of HM_CALL_HOST. */
void hm_local_services_untaken(struct hm_node *node, const struct hm_call *call);

/* Handle a consumer's acknowledgment of a push, and a consumer's request for a push. */
void hm_local_services_on_pushed(struct hm_node *node, const struct hm_sender *sender,
                                 const struct hm_message *message);
void hm_local_services_on_pull(struct hm_node *node, const struct hm_sender *sender,
                               const struct hm_message *message);
