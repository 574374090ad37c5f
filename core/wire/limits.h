/* Limits of messages, and of what people may write into them. */
#pragma once

/* The longest datagram payload that is sent (IPv6's minimum MTU less headers and sealing). */
#define HM_WIRE_DATAGRAM_BYTES_MAX 1200u
/* The longest message: what a stream frame may carry. */
#define HM_WIRE_MESSAGE_BYTES_MAX (16u << 20)
/* The longest run of bytes in what is only stored: the state in a snapshot, which travels in
 * pieces. */
#define HM_WIRE_STORED_BYTES_MAX (512u << 20)
/* The longest text field. */
#define HM_WIRE_TEXT_BYTES_MAX 4096u

/* Of a service, or a host. */
#define HM_TAGS_MAX   32u
#define HM_VHOSTS_MAX 64u
/* Virtual hosts that one host may claim. */
#define HM_STATE_CLAIMS_MAX 1024u
/* What a user event may carry: with its envelope it fits a datagram. */
#define HM_USER_EVENT_NAME_BYTES_MAX 255u
#define HM_USER_EVENT_DATA_BYTES_MAX 512u
/* The user event of `hivemind forget`, with the name of a machine. */
#define HM_FORGET_EVENT "hivemind.forget"
/* And the one by which the log says that other keys are trusted now. Its data is for people. */
#define HM_KEYS_EVENT "hivemind.keys"

/* The status of a node that needs a token contains one of these; `join` and `doctor` look for them.
 */
#define HM_NOT_AUTHORIZED "this node is not authorized"
#define HM_KEY_REVOKED    "the cluster has revoked the key of this node"

/* The values of `what` in a message key_command. */
enum { HM_KEYS_ALLOW = 1, HM_KEYS_REVOKE };
