/* Callbacks from the folders of core/node to dispatch.c and tell_parts_of_event.c above them, which
 * they do not include. start.c gives the node the one table of them. */
#pragma once

#include "core/log/client_calls.h"
#include "core/wire/message.h"

struct hm_node;

/* Kinds of calls: requests of this node that others have not answered yet. */
enum hm_call_kind {
    HM_CALL_HOST,     /* a submit of our host config */
    HM_CALL_START,    /* a submit of our own member record after a restart */
    HM_CALL_LEAVE,    /* a submit of our leave: `user` is the token to answer */
    HM_CALL_WRITE,    /* a submit of a module's write: `user` is the module's place */
    HM_CALL_COMMAND,  /* a submit that a command asks for: `user` is the token to answer */
    HM_CALL_KEEP,     /* a submit for hosts of hivemind-lite that this node keeps */
    HM_CALL_FORWARD,  /* a command passed on: `user` is the token to answer */
    HM_CALL_MEMBERS,  /* asks which consumers there are: `user` is the number of a change report */
    HM_CALL_LOGS,     /* a submit that changes the record of a named log: `user` is the next one */
    HM_CALL_ADMIN,    /* the command for that, repeated after a conflict: `user` is the token */
    HM_CALL_LOG,      /* for the leader of a named log: `user` is the token */
    HM_CALL_LOG_TIME, /* asks for the time of a named log: `user` is the call that waits for it */
    HM_CALL_VERSION,  /* version[host] of a consumer: `user` as above */
    HM_CALL_BACKUP,   /* for a backup that is read here: `user` is whose (logs/backup.h) */
    HM_CALL_CHECKS,   /* why checks of a host fail: `user` is the token to answer */
    HM_CALL_CONTROL,  /* asks the leader how far the control nodes have replicated the log */
    /* Asks by which ways control nodes are reached: `user` is the token to answer. */
    HM_CALL_PATHS,
    HM_CALL_TOKEN,  /* a submit that makes a join token: `user` is the token to answer */
    HM_CALL_ENROLL, /* a submit of a machine that joins by one: `user` is its number */
    HM_CALL_ROLE,   /* a module's question to a role: `user` is the module's place */
    HM_CALL_KIND_COUNT,
};

/* Who can answer a question. All zero: any control node. */
struct hm_whom {
    struct hm_name role; /* a node with this role; empty: a control node */
    struct hm_id node;   /* this node alone; none: any */
    uint32_t wait_ms;    /* how long to wait for an answer; 0: 5 s */
    /* Sent straight to that node, not by way of a control node, because the asker is one itself. */
    bool is_direct;
    bool by_control;    /* sent by way of a trusted control node, which judges the question */
    struct hm_id asker; /* another node, whose question to a role is passed on; none: this one */
    struct hm_addr cluster; /* a node of another cluster; none: one of this cluster */
};

/* The items of node->calls. */
struct hm_node_call {
    struct hm_call call;
    struct hm_whom whom;
    hm_ms latest;     /* the deadline rises up to here while the peer is slow; 0: it does not */
    uint32_t refused; /* tries of a submit that got HM_BUSY, or a new number after their refusal */
};

static inline const struct hm_whom *hm_call_whom(const struct hm_call *call)
{
    return &((const struct hm_node_call *)call)->whom;
}

/* Functions for the calls of one kind; each may be NULL. Pointers that they get are valid during
 * the call. `answered` gets the call as it stands, and removes it if that was the last answer. */
struct hm_call_hooks {
    /* Sends the call, or sends it again. NULL: it goes to a control node, a different one at each
     * try. */
    void (*send)(struct hm_node *node, struct hm_call *call);
    /* Only for submits: the log has committed or refused the request, and the call is over. */
    void (*submitted)(struct hm_node *node, const struct hm_call *call,
                      const struct hm_submitted *answer);
    /* Only for submits: no leader could take the request; it is sent again. */
    void (*untaken)(struct hm_node *node, const struct hm_call *call);
    /* Another node answered. */
    void (*answered)(struct hm_node *node, struct hm_call *call, const struct hm_message *answer);
    /* Its deadline has come; it is removed after this. */
    void (*expired)(struct hm_node *node, const struct hm_call *call);
};

struct hm_upward {
    const struct hm_call_hooks *calls; /* HM_CALL_KIND_COUNT of them, by kind */
    /* An event was applied to the view. */
    void (*event)(struct hm_node *node, const struct hm_event *event);
    /* The view of a control node was replaced by a snapshot. */
    void (*replaced)(struct hm_node *node);
    /* This node was fenced: its roles must no longer serve what they know. */
    void (*fenced)(struct hm_node *node);
    /* This node has to join a cluster: it begins to ask. */
    void (*joins)(struct hm_node *node);
    /* Sends a join soon: to this member, or if it is NULL to the next address. A member that may
     * have been removed does so, too, and remains a member meanwhile. */
    void (*asks)(struct hm_node *node, const struct hm_addr *whom);
    /* hm_node_stop. */
    void (*stops)(struct hm_node *node, hm_ms now);
};
