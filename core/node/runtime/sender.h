/* The sender of a message. A node classifies the sender once per frame (inbound_policy.h), and
 * passes the result to the handler of each message in the frame. */
#pragma once

#include "core/effects/effect.h"

enum hm_sender_class {
    /* An authenticated key that is not a member, at a control node that knows all members. */
    HM_SENDER_UNKNOWN,
    /* The same at any other node. The sender may be a new member, or may have been revoked. */
    HM_SENDER_UNVERIFIED,
    HM_SENDER_REVOKED,
    HM_SENDER_LITE,   /* a datagram sealed only with the cluster key, with a lite client's id */
    HM_SENDER_HOST,   /* a member that does not replicate the records */
    HM_SENDER_READER, /* a member that replicates the records, such as a DNS server */
    HM_SENDER_CONTROL,
    HM_SENDER_SELF,          /* this node, through its internal mail */
    HM_SENDER_LOCAL_USER,    /* a client of the control socket, or a module that runs a command */
    HM_SENDER_LOCAL_OWNER,   /* a client of the control socket that is root or the daemon's user */
    HM_SENDER_OTHER_CLUSTER, /* a holder of the federation key */
};
#define HM_SENDER_CLASS_COUNT (HM_SENDER_OTHER_CLUSTER + 1)

struct hm_sender {
    enum hm_sender_class class;
    struct hm_peer peer;   /* the id is authenticated, the address is not; none: not a node */
    struct hm_id key;      /* id of the key that signed the stream; none: a datagram, or no frame */
    struct hm_addr source; /* source address of the frame, without a port; none: this machine */

    /* Attachments of the current message. */
    const struct hm_endorsement *endorsement; /* endorsement of a join or a keepalive; NULL: none */
    struct hm_id requester; /* the node whose role_call a control node forwards; none: the sender */
};

static inline bool hm_sender_is_revoked(const struct hm_sender *sender)
{
    return sender->class == HM_SENDER_REVOKED;
}

/* Returns true if the message arrived on a stream that was signed by a key that is not revoked. */
static inline bool hm_sender_is_signed(const struct hm_sender *sender)
{
    return !hm_id_is_none(&sender->key) && !hm_sender_is_revoked(sender);
}
