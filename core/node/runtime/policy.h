/* The message policy: who may send each message, and who may receive it. policy.def has the rows,
 * and docs/internals/policy.md is generated from them. A message without a row is denied in both
 * directions. inbound_policy.c and send_policy.c enforce the policy. */
#pragma once

#include "core/node/runtime/sender.h"

#define HM_FROM(class) (1u << (class))
#define HM_FROM_MEMBERS \
    (HM_FROM(HM_SENDER_HOST) | HM_FROM(HM_SENDER_READER) | HM_FROM(HM_SENDER_CONTROL))

enum hm_policy_transport {
    HM_OVER_STREAM, /* a signed stream, or the control socket */
    HM_OVER_ANY,    /* also a datagram */
    /* Also a datagram, except between two nodes that replicate the records. */
    HM_OVER_FEED,
};

/* The clusters and generations that the frame header may specify. */
enum hm_policy_scope {
    HM_SCOPE_GENERATION, /* only the generation that the receiver follows */
    HM_SCOPE_LIVENESS,   /* also another generation; the message then only shows liveness */
    HM_SCOPE_CLUSTER,    /* also another generation, if the message has the receiver's cluster id */
    HM_SCOPE_BOOTSTRAP,  /* as GENERATION, or one of the two nodes has no cluster yet */
    HM_SCOPE_JOIN,       /* as CLUSTER, or one of the two nodes has no cluster yet */
    HM_SCOPE_ANY,
};

/* Conditions that depend on the content of the message or on the state of the receiver. */
enum hm_policy_condition {
    /* A control node that knows all members accepts the message only from a member. */
    HM_IF_PROBE = 1 << 0,
    /* The sender is a trusted control node, or a voter of the log that the message is for. */
    HM_IF_VOTER = 1 << 1,
    /* The sender is a consumer or a control node. With a subject: or the subject itself. */
    HM_IF_CONSUMER = 1 << 2,
    /* Feed `state` is only for senders that replicate the records. */
    HM_IF_FEED_READER = 1 << 3,
    /* Feed `members` is accepted only from senders that pass hm_permissions_reports_members(). */
    HM_IF_FEED_SOURCE = 1 << 4,
    /* Denied while the receiver recovers from invalid events (hm_node.strict_until). */
    HM_IF_NOT_STRICT = 1 << 5,
    /* During that time, accepted only from a control node. */
    HM_IF_STRICT_CONTROL = 1 << 6,
    /* The receiver may forward the request under its own identity. Therefore a node that is not a
     * control node accepts the request only from a control node. */
    HM_IF_VIA_CONTROL = 1 << 7,
    /* The requester has a role that may run commands (hm_permissions_command). */
    HM_IF_COMMAND = 1 << 8,
    /* The request table of the receiving role permits the sender. Another cluster may address only
     * a role of the receiver itself. */
    HM_IF_REQUEST_TABLE = 1 << 9,
    /* A node other than the subject may relay the request. The handler checks the relay, because
     * the handler also sends the refusal: see hm_permissions_join() and hm_permissions_submit(). */
    HM_IF_RELAY = 1 << 10,
};

/* The rank of a receiver, based on the key that it has authenticated with. A message may be sent
 * to the rank in its row and to all ranks listed before that rank. */
enum hm_policy_rank {
    HM_TO_NOBODY,
    HM_TO_CONTROL,
    HM_TO_READER,     /* may read all records; at a plain host: a node of the trusted list */
    HM_TO_AUTHORIZED, /* has an authorization record */
    /* Any other key, as seen by a plain host, which has no authorization records. */
    HM_TO_UNVERIFIED,
    HM_TO_UNKNOWN, /* has no authorization record */
    HM_TO_REVOKED,
    HM_TO_IMPOSTOR, /* uses an id that belongs to another key */
};

/* The quotas that a message is charged to. docs/reference/limits.md lists their values. */
enum hm_policy_quota {
    HM_QUOTA_REQUESTS = 1 << 0,  /* open requests, their bytes and their processing time */
    HM_QUOTA_REPLIES = 1 << 1,   /* bytes of replies that wait to be sent */
    HM_QUOTA_NOTICES = 1 << 2,   /* one notice per second */
    HM_QUOTA_PROPOSALS = 1 << 3, /* uncommitted requests to the log */
    HM_QUOTA_MEMBERS = 1 << 4,   /* members per authorization record */
    HM_QUOTA_SERVICES = 1 << 5,  /* services and virtual hosts */
    HM_QUOTA_STATE = 1 << 6,     /* other replicated state */
    HM_QUOTA_LEASES = 1 << 7,    /* lite clients that wait at a lease holder */
};

struct hm_policy {
    uint32_t senders; /* permitted senders: HM_FROM() of each class; 0: nobody */
    enum hm_policy_transport transport;
    enum hm_policy_scope scope;
    const char *subject;   /* the field that must equal the sender's id; NULL: none */
    size_t subject_offset; /* offset of that field in struct hm_message */
    uint32_t conditions;   /* flags of enum hm_policy_condition */
    bool when_fenced;      /* a fenced node accepts the message */
    enum hm_policy_rank receivers;
    uint32_t quotas; /* enum hm_policy_quota; 0: the receiver retains nothing for the message */
};

/* Returns the policy row for a message kind, never NULL. A kind without a row gets a row that
 * denies everything. */
const struct hm_policy *hm_policy_of(enum hm_message_kind kind);

static inline bool hm_policy_allows(const struct hm_policy *policy, enum hm_sender_class class)
{
    return policy->senders & HM_FROM(class);
}

/* Returns true if the message's subject field equals `id`, or if the message has no subject. */
bool hm_policy_is_subject(const struct hm_message *message, const struct hm_id *id);
