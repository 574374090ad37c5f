/* Founding a cluster: control nodes that are in none agree on who founds it. See
 * docs/explanation/consistency.md for the algorithm. */
#pragma once

#include "core/node/shared/node_struct.h"

#define HM_FOUNDING_NEEDS_ROOT_KEY                                                               \
    "this node has no root key. Set `control: {root_key: FILE}` to the root.key that `hivemind " \
    "keygen --cluster DIR` wrote with this node's cluster.key"

#define HM_NODE_APPLICANTS_MAX 64u
/* How long a node listens for others before it counts those that have not answered as absent. */
#define HM_NODE_LISTEN_MS 2000u

/* An address under join: and who answers there. */
struct hm_seat {
    struct hm_addr addr;
    uint64_t call;   /* number that messages to this address have, and answers to them */
    struct hm_id id; /* zero: nobody has answered yet */
    bool control;    /* it has role control, as it says */
};

/* Another control node that is in no cluster, by its last message. */
struct hm_applicant {
    struct hm_peer peer;
    struct hm_name name;
    bool bootstrap;
    bool stands; /* it is a candidate: it asks others to promise that it may found the cluster */
    uint64_t round;
    struct hm_promise promise;
    hm_ms heard_at;
};

/* All zero is a valid one. */
struct hm_foundation {
    bool marked;      /* file HM_NODE_FOUNDER_FILE is there */
    uint64_t cluster; /* id of the cluster that this node is founding; 0: none */
    hm_ms began_at;   /* since when this node has looked for others */
    /* When the others are told next whether this node is a candidate, and its promise. */
    hm_ms tell_at;
    bool stood;        /* it has told them that it is a candidate for founding */
    size_t told_there; /* how many control nodes were heard, when that was logged last */
    /* Address at which a member of a cluster was heard; none: no cluster was heard of. */
    struct hm_addr heard;
    uint64_t round; /* this and `promise` are in file `promise` */
    struct hm_promise promise;
    struct hm_seat seats[HM_NODE_JOIN_MAX];
    uint64_t last_call;
    uint32_t feature; /* feature level of an older release that asked to join; 0: none did */
    hm_ms feature_at; /* when the log is told which level this node supports; 0: it has been told */
    struct hm_applicant applicants[HM_NODE_APPLICANTS_MAX];
    size_t applicant_count;
};

/* The control nodes of which a majority must agree: those under join: and this one. */
struct hm_electorate {
    size_t total;
    size_t there;    /* were heard within the last seconds; this node counts, too */
    size_t promised; /* have promised this node that it may found the cluster */
};

/* At the start: what file `promise` says. */
void hm_founding_recall_promise(struct hm_node *node, struct hm_bytes content);
/* The node has started and joins: from now on it looks for others. */
void hm_founding_begin(struct hm_node *node);
/* Asks, promises and founds as it is time. Does nothing on a node that is or was in a cluster. */
void hm_founding_tick(struct hm_node *node);
/* The node has become a member, and its disk has that: removes the file that let it found a
 * cluster. */
void hm_founding_end_mark(struct hm_node *node);
/* A member of a cluster was heard at this address: this node joins that cluster, and founds
 * none. */
void hm_founding_hear_of_cluster(struct hm_node *node, const struct hm_addr *addr);
/* A joining node has contacted this node, which is in no cluster itself: notes its feature level.
 */
void hm_founding_hear_joiner(struct hm_node *node, const struct hm_join *join);
void hm_founding_on_founding(struct hm_node *node, const struct hm_sender *sender,
                             const struct hm_message *message);
void hm_founding_on_found(struct hm_node *node, const struct hm_request *request);

/* Founds a cluster with this node as its only member. */
void hm_founding_found(struct hm_node *node);
/* Goes on with founding after a restart, when the log was begun before it. */
void hm_founding_go_on(struct hm_node *node);

/* Can this node still found a cluster, or let another node found one? Only with role control, and
 * as long as it was never in a cluster. */
bool hm_founding_is_undone(const struct hm_node *node);
struct hm_electorate hm_founding_electorate(const struct hm_node *node);
/* Is this an address of this node? A loopback address with its port counts, unless the node is
 * reached on loopback itself: Debian's /etc/hosts has a machine's own name at 127.0.1.1. */
bool hm_founding_is_own_addr(const struct hm_node *node, const struct hm_addr *addr);
/* The control node with this id, if it is in no cluster and was heard lately; else NULL. */
const struct hm_applicant *hm_founding_applicant(const struct hm_node *node,
                                                 const struct hm_id *id);

/* ---- founding_status.c ---- */

/* Why there is no cluster yet, as a sentence for `hivemind status`. */

/* Writes the sentence. False: this node does not wait for a cluster to be founded. */
bool hm_founding_status_text(const struct hm_node *node, char *text, size_t size);
/* Logs the sentence, and tells it to systemd or whoever waits for this node's start, when the
 * number of control nodes that are heard changes. */
void hm_founding_status_tell(struct hm_node *node);
