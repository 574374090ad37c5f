/* Nodes that failed recently and have not returned. The control plane deletes a failed node from
 * the member list, so only the event log still records the node and its services. */
#pragma once

#include "core/cli/problems/service_survey.h"
#include "core/output/event_hosts.h"

#include <jansson.h>

struct hm_failed_node {
    struct hm_name name;
    uint64_t index;   /* index of the event that removed the node; 0: the node has not failed */
    uint64_t time_ms; /* time of that event, in Unix milliseconds */
    bool was_stopped; /* the node had announced a graceful stop */
    struct hm_label *roles; /* the node's roles; empty for a lite client */
    uint32_t role_count;
    /* The node's last committed services; empty if that event is no longer retained. */
    struct hm_name *services;
    uint32_t service_count;
    bool has_member_event; /* the history has a membership event of this name */
    /* Index of the first join under this name; 0: that join precedes the retained events. */
    uint64_t first_join_index;
};

/* The nodes that the events mention. All zero is a valid empty history. */
struct hm_node_history {
    struct hm_event_hosts names;
    struct hm_index by_name;
    struct hm_failed_node *items;
    size_t count;
    /* Maps a lower-case service name to the log index of its last change by a live host. */
    json_t *service_updates;
    json_t *dismissed; /* the keys are the lower-case names that `hivemind forget` has dismissed */
    struct hm_arena arena;
};

/* Applies a page of events. Pages must arrive in log order. Events that cannot be decoded are
 * skipped. The history copies what it needs. */
void hm_node_history_apply(struct hm_node_history *history, const struct hm_events_reply *page);
/* Returns the node with this name, ignoring case, or NULL if no event mentions the name. */
const struct hm_failed_node *hm_node_history_find(const struct hm_node_history *history,
                                                  const struct hm_name *name);
/* Returns true if the history shows that this node has returned, left or been dismissed. */
bool hm_node_history_is_resolved(const struct hm_node_history *history, const struct hm_name *name);
/* Stores in `out`, which has space for all items of the history, the nodes that failed during the
 * 24 hours before `now_ms` (Unix milliseconds), and returns their number. A node is omitted if it
 * is a member again, still has instances, was dismissed with `hivemind forget`, or was replaced by
 * a new member with the same roles and services. The pointers are valid until the history changes.
 */
size_t hm_node_history_find_failed(struct hm_node_history *history,
                                   const struct hm_members_reply *members,
                                   const struct hm_service_survey *services, uint64_t now_ms,
                                   const struct hm_failed_node **out);
/* True if a live host has registered, changed or withdrawn the service since `node` failed. If such
 * a service has no instance, that failure is not the cause. */
bool hm_node_history_is_service_updated(const struct hm_node_history *history,
                                        const struct hm_failed_node *node,
                                        const struct hm_name *service);
void hm_node_history_fini(struct hm_node_history *history);
