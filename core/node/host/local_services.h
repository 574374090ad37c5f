/* This node's host config (message host_config): its services, addresses and tags. The config is
 * versioned, pushed to consumers, and submitted to the log. */
#pragma once

#include "core/node/runtime/node_struct.h"

/* Publishes the same config with a new version. After this node was removed and has rejoined,
 * consumers ignore the old version. */
void hm_local_services_republish(struct hm_node *node);
/* Handles the log's response to the submit of this node's config. */
void hm_local_services_submitted(struct hm_node *node, const struct hm_submitted *answer);
/* Handles the event that announces a change of this machine's name list. Ignores other events. */
void hm_local_services_on_user_event(struct hm_node *node, const struct hm_user_event *event);
/* Handles a request to transfer the virtual hosts of an offline service to a service of this
 * host. */
void hm_local_services_on_takeover(struct hm_node *node, const struct hm_request *request);

/* Handle a consumer's acknowledgment of a push, and a consumer's request for a push. */
void hm_local_services_on_pushed(struct hm_node *node, const struct hm_sender *sender,
                                 const struct hm_message *message);
void hm_local_services_on_pull(struct hm_node *node, const struct hm_sender *sender,
                               const struct hm_message *message);

/* Returns the host role's service at `index`, published or not, or NULL after the last service. */
const struct hm_service *hm_local_services_at(const struct hm_node *node, size_t index);
/* Returns true if the log rejects the submits as expired, because the disk was rolled back. */
bool hm_local_services_is_outdated(const struct hm_node *node);
/* Return the newest committed version of this node's config, and the index of its event. */
const struct hm_version *hm_local_services_committed_version(const struct hm_node *node);
uint64_t hm_local_services_committed_index(const struct hm_node *node);
/* Returns true if the latest published config is committed. */
bool hm_local_services_is_committed(const struct hm_node *node);
/* Returns the virtual hosts that the log has rejected (core/wire/service_refusals.h); empty: none.
 */
struct hm_bytes hm_local_services_refusals(const struct hm_node *node);
/* Returns why the log rejected virtual hosts of `service`, or why the name list omits the service.
 * An empty name stands for any service. The result is empty if nothing was rejected, and is valid
 * until the next response of the log or until `arena` is cleared. */
struct hm_bytes hm_local_services_refusal(const struct hm_node *node, const struct hm_name *service,
                                          struct hm_arena *arena);
