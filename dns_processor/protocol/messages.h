/* The requests between `hivemind dns` and a DNS node, and the stored form of zone settings. The
 * structs are defined in messages.def. */
#pragma once

#include "core/wire/message.h"
#include <hivemind/dns_zones.h>

/* Request numbers. */
#define HM_DNS_REQUEST_ZONES  122u /* request: dns_zones_request; response: dns_list */
#define HM_DNS_REQUEST_FORGET 124u /* response: a message and the log index */

/* Explains the answer for a name: {"name": .., "type": ..}; `type` is optional. The answer is
 * JSON. */
#define HM_DNS_REQUEST_WHY 1u

#define HM_DNS_REQUEST_EDIT    2u /* response as for HM_DNS_REQUEST_FORGET */
#define HM_DNS_REQUEST_RECORDS 3u /* request: dns_names_request; response: dns_names */
/* Response as for HM_DNS_REQUEST_EDIT, plus a list of records that would not be served, with
 * reasons. */
#define HM_DNS_REQUEST_IMPORT 4u
/* The dry run of HM_DNS_REQUEST_IMPORT, regardless of `checks`. Any member may send this request,
 * because `hivemind dns list` uses it to find shadowed records. */
#define HM_DNS_REQUEST_CHECK_IMPORT 13u
#define HM_DNS_IMPORT_NAMES_MAX     256u /* maximum number of changed names in one write */
/* Request: a zone and the last name received. Response: a page of records (export_requests.c). */
#define HM_DNS_REQUEST_EXPORT 5u

#define HM_DNS_REQUEST_SERIAL 6u /* response as for HM_DNS_REQUEST_EDIT */
/* Commits the receiving node's configuration of a zone. Request: dns_zone_operation. Response as
 * for HM_DNS_REQUEST_EDIT. */
#define HM_DNS_REQUEST_COMMIT 8u

/* TRANSFER makes every DNS node transfer a secondary zone. NOTIFY notifies the secondaries of a
 * zone. Request: dns_zone_operation. Response: a message. */
#define HM_DNS_REQUEST_TRANSFER 10u
#define HM_DNS_REQUEST_NOTIFY   11u

/* Request: dns_zones_request. Response: a JSON object with an entry for each zone on that page that
 * the node serves, with its `serial`, the number of `names`, and its `age` in seconds. */
#define HM_DNS_REQUEST_CONTENT 12u

/* In the reply to HM_DNS_REQUEST_RECORDS, separates a name from the role that publishes its
 * addresses. */
#define HM_DNS_LIST_ROLE " from="

#define HM_DNS_REQUEST_KEY 16u /* response: dns_key_items */

/* Between dns nodes: requests the secret that encrypts their keys
 * (core/role_support/shared_secret.h).
 */
#define HM_DNS_REQUEST_SECRET 17u

#define HM_DNS_STATIC_BYTES_MAX 32768u /* maximum size of the static records of one name */
#define HM_DNS_LIST_SERVERS_MAX 256u
#define HM_DNS_LIST_NAMES_MAX   1024u
#define HM_DNS_TSIG_KEYS_MAX    1000u /* maximum number of TSIG keys in the cluster */

enum hm_dns_edit_kind {
    HM_DNS_EDIT_ADD, /* add this record */
    /* Remove this record; with empty data all records of the type, with type 0 all records at the
     * name. */
    HM_DNS_EDIT_REMOVE,
    HM_DNS_EDIT_SET, /* replace all records of the type */
    HM_DNS_EDIT_KINDS,
};

/* `hivemind dns ds` and `dns rollover`: a dnssec_request or dnssec_import. The answer has the state
 * of the zone's keys (hm_dnssec_state_read), also after an error. */
#define HM_DNSSEC_REQUEST 20u
enum hm_dnssec_action {
    HM_DNSSEC_REPORT,
    HM_DNSSEC_ROLL,    /* replace the key */
    HM_DNSSEC_CONFIRM, /* the parent zone has the DS record of the new key */
    HM_DNSSEC_RESTART, /* the keys are lost: start again with a new one */
    HM_DNSSEC_IMPORT,  /* sign with `secret` from now on, a key from another server */
    HM_DNSSEC_ACTION_COUNT
};

enum hm_dns_key_action { HM_DNS_KEY_ADD, HM_DNS_KEY_REMOVE, HM_DNS_KEY_LIST, HM_DNS_KEY_SHOW };

#include "core/wire/declare_structs.h"

#include "dns_processor/protocol/messages.def"

#include "core/wire/undef.h"

/* Declares two functions for each message NAME. hm_NAME_write appends the message. hm_NAME_read
 * parses untrusted bytes, and returns false with `out` unchanged if they are invalid. Texts
 * point into `bytes`. Lists are allocated from `arena`, which messages without lists do not
 * need. */
#define HM_STRUCT(...)
#define HM_MESSAGE(number, struct_name, ...)                                              \
    void hm_##struct_name##_write(const struct hm_##struct_name *in, struct hm_buf *out); \
    bool hm_##struct_name##_read(struct hm_bytes bytes, struct hm_arena *arena,           \
                                 struct hm_##struct_name *out);
#include "dns_processor/protocol/messages.def"

#include "core/wire/undef.h"
