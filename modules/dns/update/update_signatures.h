/* Replay protection for dynamic updates. The signature of each processed update is committed. A
 * replayed or retransmitted update gets the original response and changes nothing, on any server
 * and over any transport. */
#pragma once

#include "dns_processor/role/plugin_scopes.h"
#include "dns_processor/wire/packet.h"
#include "dns_processor/wire/tsig.h"

#include <hivemind/base.h>
#include <hivemind/module.h>

/* Limits per write: distinct signing times (in seconds), conditions and changes for them, and
 * updates. */
#define HM_DNS_SIGNED_SECONDS_MAX 3u
#define HM_DNS_SIGNED_CHANGES_MAX (2u * HM_DNS_SIGNED_SECONDS_MAX)
#define HM_DNS_SIGNED_UPDATES_MAX 1024u

struct hm_dns_signature {
    uint64_t time; /* when the client signed, Unix seconds */
    uint64_t mac;  /* 56 bits of the MAC, and the response code in the lowest byte */
};

/* The signatures of the updates of a write. */
struct hm_dns_signatures {
    struct hm_dns_signature items[HM_DNS_SIGNED_UPDATES_MAX];
    size_t count;
    uint64_t seconds[HM_DNS_SIGNED_SECONDS_MAX];
    size_t second_count;
};

/* Looks up the original response to an update with a valid signature. Returns false if this node
 * has no record of the update. A signature is committed atomically with its changes. Until this
 * node applies that event, the conditions of a second write fail, unless the changes were
 * reverted in the meantime. */
bool hm_dns_signature_find(const struct hm_records *records, const struct hm_dns_tsig *tsig,
                           enum hm_dns_rcode *answer);

/* Returns false if the write already contains this update, or cannot hold another signature. */
bool hm_dns_signatures_have_room(const struct hm_dns_signatures *signatures,
                                 const struct hm_dns_tsig *tsig);
void hm_dns_signatures_add(struct hm_dns_signatures *signatures, const struct hm_dns_tsig *tsig,
                           enum hm_dns_rcode answer);

/* Adds the signatures to a write, which has room for HM_DNS_SIGNED_CHANGES_MAX more conditions and
 * changes, and removes old ones. `now`: Unix seconds. `arena` holds the data. */
void hm_dns_signatures_write(struct hm_dns_signatures *signatures, const struct hm_module_ctx *ctx,
                             uint64_t now, struct hm_arena *arena, struct hm_module_write *write);
