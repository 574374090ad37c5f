/* Enrollment: a machine presents a join token (core/crypto/token_text.h) to a member, and receives
 * the cluster key. See docs/internals/wire-format.md. This code writes no files; the caller
 * writes the configuration. */
#pragma once

#include "core/crypto/token_text.h"

#define HM_ENROLL_CONTROLS_MAX 8
#define HM_ENROLL_ZONES_MAX    8
#define HM_ENROLL_ROLES_MAX    16
#define HM_ENROLL_ZONE_BYTES   254 /* size with its final 0 */

/* The request; borrowed for the call. */
struct hm_enroll_options {
    const struct hm_token *token;
    const struct hm_key
        *secret; /* random and readable only by root; identifies the machine in retries */
    /* The seed of the machine's existing node key; NULL: use hm_enroll_derive_key. Each distinct
     * key consumes one use of the token. */
    const struct hm_key *node_key;
    struct hm_bytes addresses; /* comma-separated members: "HOST", "HOST:PORT" or "[IP6]:PORT" */
    struct hm_name name;       /* name of the new node: a DNS label, unique in the cluster */
    bool may_control; /* may become a control node; false with --no-control or explicit roles */
    struct hm_label *roles; /* see message request_enroll */
    uint32_t role_count;
    /* Only reads the token's roles from the challenge, and enrolls nothing. Of the result, only
     * `roles` and `role_count` are valid. */
    bool reads_roles;
    hm_ms timeout_ms; /* 0: 10 s */
};

/* The answer: everything that the configuration needs. */
struct hm_enroll_result {
    struct hm_key key;                               /* the cluster key, verified with the token */
    uint64_t cluster;                                /* id of the cluster */
    struct hm_addr controls[HM_ENROLL_CONTROLS_MAX]; /* addresses of control nodes, for `join:` */
    size_t control_count;                            /* >= 1 */
    uint32_t control_total;                          /* number of other control nodes */
    bool becomes_control; /* the node gets role control, and already counts as a control node;
                             requires `may_control` */
    struct hm_name roles[HM_ENROLL_ROLES_MAX]; /* roles that the token allows; none: any */
    size_t role_count;
    /* Zones that the cluster serves, without the final dot. */
    char zones[HM_ENROLL_ZONES_MAX][HM_ENROLL_ZONE_BYTES];
    size_t zone_count;
    struct hm_addr member;        /* the member that answered */
    struct hm_addr observed_addr; /* this machine's address as that member sees it, port 0 */
    /* A side effect of the enrollment that the operator must know about; usually empty. */
    char notice[256];
};

/* Requests the cluster key, and blocks until a member responds or the timeout expires. Until its
 * node has joined, a machine may retry with the same secret without consuming another use of the
 * token. On failure, `out` is unchanged and `error` has a message with advice:
 *
 *   HM_BAD_ARGUMENT  no address can be resolved, or the name is not a DNS label
 *   HM_UNREACHABLE   no response: no node there, a firewall drops 9610/udp, or another cluster
 *   HM_NO_QUORUM     the control plane has no quorum: try again later
 *   HM_DENIED        the token is used up, expired, revoked or unknown
 *   HM_NAME_TAKEN    the name belongs to another machine
 *   HM_EXISTS        the token may replace the machine with that name, but it is still a member
 *   HM_CONFLICT      the node key was revoked
 *   HM_BAD_CONFIG    the node key is bound to another name
 *   HM_IO            a system call failed
 *
 * Call hm_process_hide_memory first. */
HM_MUST_USE enum hm_status hm_enroll(const struct hm_enroll_options *request,
                                     struct hm_enroll_result *out, struct hm_buf *error);
/* Derives the seed of the node key that the machine enrolls if `request->node_key` is NULL. */
void hm_enroll_derive_key(const struct hm_enroll_options *request, uint8_t out[HM_KEY_BYTES]);
