/* Size limits of messages and of the user input that they carry. */
#pragma once

#include <hivemind/codec.h>

/* The longest datagram payload that is sent (IPv6's minimum MTU less headers and sealing). */
#define HM_WIRE_DATAGRAM_BYTES_MAX 1200u
/* The maximum size of a message, and so of a stream frame's content. */
#define HM_WIRE_MESSAGE_BYTES_MAX (16u << 20)

/* Per service or host. */
#define HM_TAGS_MAX   32u
#define HM_VHOSTS_MAX 64u
/* Virtual hosts that one host may claim. */
#define HM_STATE_CLAIMS_MAX 1024u
/* Per declared site. */
#define HM_SITE_ROUTES_MAX    32u
#define HM_SITE_REDIRECTS_MAX 64u
#define HM_SITE_EXCLUSIVE_MAX 64u
#define HM_SITE_HEADERS_MAX   16u
#define HM_SITE_KEYS_MAX      64u
/* Names, including redirects, that one request may declare or delete. */
#define HM_SITE_CHANGES_MAX 1024u
/* Names in a list of the members that run an older release. */
#define HM_OLDER_NAMES_MAX 8u
/* Limits of a user event, chosen so that the event and its envelope fit into one datagram. */
#define HM_USER_EVENT_NAME_BYTES_MAX 255u
#define HM_USER_EVENT_DATA_BYTES_MAX 512u
/* The user event of `hivemind forget`, with the name of a machine. */
#define HM_FORGET_EVENT "hivemind.forget"
/* The user event that announces a change of the trusted keys. Its data is human-readable. */
#define HM_KEYS_EVENT "hivemind.keys"
/* The user event that announces a new name list. Its data is the name of the machine. */
#define HM_NAMES_EVENT "hivemind.names"

/* The values of `what` in a message key_command. */
enum { HM_KEYS_ALLOW = 1, HM_KEYS_REVOKE };
