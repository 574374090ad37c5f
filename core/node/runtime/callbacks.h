/* Callbacks through which the subfolders of core/node call the layer above them (dispatch.c and
 * event_dispatch.c) without including it. startup.c defines the table. */
#pragma once

#include "core/log/client_calls.h"
#include "core/wire/message.h"

struct hm_node;

/* Kinds of calls. A call is a request of this node that has no response yet. A submit is a call
 * that proposes an entry to the event log. `user` is the field of struct hm_call, and a token
 * identifies the incoming request that waits for the result (incoming_requests.h). */
enum hm_call_kind {
    HM_CALL_HOST,     /* submits this node's host config */
    HM_CALL_START,    /* submits this node's member record after a restart */
    HM_CALL_LEAVE,    /* submits this node's leave; `user` is a token */
    HM_CALL_WRITE,    /* submits a module's write; `user` is the module's index */
    HM_CALL_COMMAND,  /* submits a request for a command; `user` is a token */
    HM_CALL_KEEP,     /* submits a change for a lite client whose lease this node holds */
    HM_CALL_FORWARD,  /* forwards a command; `user` is a token */
    HM_CALL_MEMBERS,  /* lists the consumers; `user` is the number of a change report */
    HM_CALL_LOGS,     /* submits a named log's record; `user` is the HM_CALL_ADMIN call, or 0 */
    HM_CALL_ADMIN,    /* a command for that record, retried after a conflict; `user` is a token */
    HM_CALL_LOG,      /* a request for the leader of a named log; `user` is a token */
    HM_CALL_LOG_TIME, /* queries the time of a named log; `user` is the waiting call */
    HM_CALL_VERSION,  /* queries the version that a consumer serves; `user` as in HM_CALL_MEMBERS */
    HM_CALL_BACKUP,   /* serves a backup; `user` selects the handout (log_management/backup.h) */
    HM_CALL_CHECKS,   /* queries why a host's health checks fail; `user` is a token */
    HM_CALL_CONTROL,  /* queries the leader for the voters and their replication progress */
    /* Tests the connectivity to the control nodes; `user` is a token. */
    HM_CALL_PATHS,
    HM_CALL_TOKEN,  /* submits a new join token; `user` is the token of the command */
    HM_CALL_ENROLL, /* submits a machine's enrollment; `user` is the enrollment's number */
    HM_CALL_ROLE,   /* a module's request to a role; `user` is the module's index */
    HM_CALL_KIND_COUNT,
};

/* The destination of a request. A zeroed struct means any control node. */
struct hm_recipient {
    struct hm_name role; /* a node with this role; empty: a control node */
    struct hm_id node;   /* only this node; none: any node */
    uint32_t wait_ms;    /* response timeout; 0: 5 s */
    /* Never route the request through a control node, because the sender is a control node
     * itself. */
    bool is_direct;
    bool by_control;        /* route through a trusted control node, which authorizes the request */
    struct hm_id requester; /* the origin of a forwarded role request; none: this node */
    struct hm_addr cluster; /* a node of another cluster; none: one of this cluster */
};

/* An element of node->calls. */
struct hm_node_call {
    struct hm_call call;
    struct hm_recipient recipient;
    hm_ms deadline_max; /* limit for extending the deadline for a slow peer; 0: no extension */
    uint32_t refused;   /* attempts of a submit that got HM_BUSY, or were rejected and renumbered */
};

static inline const struct hm_recipient *hm_call_recipient(const struct hm_call *call)
{
    return &((const struct hm_node_call *)call)->recipient;
}

/* The callbacks for one kind of call. Each callback may be NULL. Pointer arguments are valid
 * only during the callback. The call is still registered when `answered` runs, and `answered`
 * must remove the call after the final response. */
struct hm_call_hooks {
    /* Sends or resends the call. If NULL, the call goes to the destination in its hm_recipient, and
     * to a different node on each attempt. */
    void (*send)(struct hm_node *node, struct hm_call *call);
    /* Only for submits: the log has committed or rejected the request, and the call is finished. */
    void (*submitted)(struct hm_node *node, const struct hm_call *call,
                      const struct hm_submitted *answer);
    /* A response has arrived from another node. */
    void (*answered)(struct hm_node *node, struct hm_call *call, const struct hm_message *answer);
    /* The deadline has passed. The call is removed after this callback. */
    void (*expired)(struct hm_node *node, const struct hm_call *call);
};

struct hm_node_callbacks {
    const struct hm_call_hooks *calls; /* HM_CALL_KIND_COUNT entries, indexed by kind */
    /* An event was applied to the view. */
    void (*event)(struct hm_node *node, const struct hm_event *event);
    /* The view of a control node was replaced by a snapshot. */
    void (*replaced)(struct hm_node *node);
    /* This node was fenced: its roles must stop serving. */
    void (*fenced)(struct hm_node *node);
    /* This node must join a cluster: starts sending join requests. */
    void (*joins)(struct hm_node *node);
    /* Schedules a join request to `recipient`, or to the next known address if `recipient` is NULL.
     * A member that suspects it was removed also uses this callback, and remains a member
     * meanwhile. */
    void (*schedule_join)(struct hm_node *node, const struct hm_addr *recipient);
    /* Calls hm_node_stop(). */
    void (*stops)(struct hm_node *node, hm_ms now);
};
