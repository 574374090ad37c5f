/* The table of claims: the unique keys (virtual hosts) that host configs request, each for an
 * owner (a service). The first service to commit a claim owns the key until no committed config
 * claims it. */
#pragma once

#include "core/base/hash_index.h"
#include "core/wire/message.h"

struct hm_claimant;    /* one host's claims, owned */
struct hm_claim_hosts; /* a claimed (key, owner) pair with its hosts */

/* A zero-initialized struct is a valid empty table. */
struct hm_claims {
    struct hm_claimant *hosts; /* unordered */
    size_t count;
    struct hm_index by_host; /* host id -> index in `hosts` */
    struct hm_claim_hosts *wanted;
    size_t wanted_count;
    struct hm_index by_key; /* claim key -> index in `wanted` */
    size_t bytes;           /* hm_claims_bytes of all hosts */
};

/* Returns the number of bytes that these claims count toward the size limit of the state. */
size_t hm_claims_bytes(const struct hm_claim *list, uint32_t count);
/* Replaces a host's claims with a copy of `list`. An empty list removes the host's claims. */
void hm_claims_set(struct hm_claims *claims, const struct hm_id *host, const struct hm_claim *list,
                   uint32_t count);
/* Returns true if any host claims `key` for `owner`. */
bool hm_claims_held(const struct hm_claims *claims, struct hm_bytes key,
                    const struct hm_name *owner);
/* Sets `owner` to the service for which the host with the lowest ID claims `key`. Returns false
 * if no host claims the key. */
bool hm_claims_next_owner(const struct hm_claims *claims, struct hm_bytes key,
                          struct hm_name *owner);
/* Returns a host's claims, or NULL with `*count` 0. Valid until the next hm_claims_set. */
const struct hm_claim *hm_claims_of(const struct hm_claims *claims, const struct hm_id *host,
                                    uint32_t *count);
/* Lists the claims of all hosts for a snapshot; the list points into the table. */
void hm_claims_list(const struct hm_claims *claims, struct hm_arena *arena,
                    struct hm_host_claims **out, uint32_t *count);
void hm_claims_fini(struct hm_claims *claims);
