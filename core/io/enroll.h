/* Enrolment: a machine without the cluster key gets it from a member, with a join token
 * (core/wire/token_text.h). The exchange is described in docs/internals/wire-format.md. Writes no
 * files; the caller makes the configuration. */
#pragma once

#include "core/wire/token_text.h"

#define HM_ENROLL_CONTROLS_MAX 8
#define HM_ENROLL_ZONES_MAX    8
#define HM_ENROLL_ROLES_MAX    16
#define HM_ENROLL_ZONE_BYTES   254 /* with its final 0 */

/* The request; borrowed for the call. */
struct hm_enroll_ask {
    const struct hm_token *token;
    const struct hm_key *secret; /* random, known to nobody but this machine's root. By it the
                                    cluster knows the machine when it asks again */
    /* The seed of the key that the machine's node has already; NULL: it will get that of
     * hm_enroll_derive_key. The token counts one use for each key. */
    const struct hm_key *node_key;
    struct hm_bytes addresses; /* the text behind the '@' of a token: members of any role as "HOST",
                                  "HOST:PORT" or "[IP6]:PORT", separated by commas; the default port
                                  is 9610 */
    struct hm_name name;       /* name of the new node: a DNS label, unique in the cluster */
    bool may_control;          /* the machine may become a control node if there are too few: false
                                  with --no-control, and when its roles were given */
    struct hm_label *roles;    /* see message request_enroll */
    uint32_t role_count;
    hm_ms timeout_ms; /* 0: 10 s */
};

/* The answer: everything that the configuration needs. */
struct hm_enrolled {
    struct hm_key key;                               /* the cluster key, verified with the token */
    uint64_t cluster;                                /* id of the cluster */
    struct hm_addr controls[HM_ENROLL_CONTROLS_MAX]; /* addresses of control nodes, for `join:` */
    size_t control_count;                            /* >= 1 */
    uint32_t control_total;                          /* number of control nodes, without this
                                                        machine */
    bool becomes_control; /* the node is to have role control. The cluster already counts it as a
                             control node, so that of ten machines that join at once only as many
                             become one as are needed. False if `may_control` was. */
    struct hm_name roles[HM_ENROLL_ROLES_MAX]; /* roles that the token allows; none: any */
    size_t role_count;
    /* Zones that the cluster serves, without the final dot. */
    char zones[HM_ENROLL_ZONES_MAX][HM_ENROLL_ZONE_BYTES];
    size_t zone_count;
    struct hm_addr member; /* the member that answered */
    struct hm_addr seen;   /* this machine's address as that member sees it, port 0 */
};

/* Requests the cluster key until a member answers or the time is over; blocks. A machine may ask
 * again with the same secret, as after a lost answer or an interrupted `join`, without using up the
 * token further, until its node has joined. On failure `out` is untouched, and `error` has a
 * sentence with the way out:
 *
 *   HM_BAD_ARGUMENT  no address can be resolved, or the name is no DNS label
 *   HM_UNREACHABLE   no answer: no node there, a firewall drops 9610/udp, or another cluster
 *   HM_NO_QUORUM     the control plane has no quorum: try again later
 *   HM_DENIED        the token is used up, has expired, was revoked, or is unknown in the cluster
 *   HM_NAME_TAKEN    another machine has a node of that name
 *   HM_EXISTS        the token may replace the machine of that name, which is still a member
 *   HM_CONFLICT      the key of the node was revoked
 *   HM_IO            the system gives no socket
 *
 * The process should hide its memory before (hm_process_hide_memory). */
HM_MUST_USE enum hm_status hm_enroll(const struct hm_enroll_ask *ask, struct hm_enrolled *out,
                                     struct hm_buf *error);
/* The seed of the key by which the cluster knows the machine that asks so. */
void hm_enroll_derive_key(const struct hm_enroll_ask *ask, uint8_t out[HM_KEY_BYTES]);
/* Wipes the key and all else. */
void hm_enrolled_wipe(struct hm_enrolled *enrolled);
