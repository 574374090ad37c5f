/* Opaque unique keys (virtual hosts) that host configs ask for: the service that committed a key
 * first has it until no committed config holds it. */
#pragma once

#include "core/base/hash_index.h"
#include "core/wire/message.h"

struct hm_claimed; /* one host's claims, owned */
struct hm_wanted;  /* a key and an owner for whom hosts ask for it */

/* All zero is a valid empty table. */
struct hm_claims {
    struct hm_claimed *hosts; /* in no order */
    size_t count;
    struct hm_index by_host; /* slots of `hosts` */
    struct hm_wanted *wanted;
    size_t wanted_count;
    struct hm_index by_key; /* slots of `wanted` */
    size_t bytes;           /* hm_claims_bytes of all hosts */
};

/* What these claims count towards the limit of the state. */
size_t hm_claims_bytes(const struct hm_claim *list, uint32_t count);
/* Replaces the keys that a host asks for; an empty list: none. Copied. */
void hm_claims_set(struct hm_claims *claims, const struct hm_id *host, const struct hm_claim *list,
                   uint32_t count);
/* Does any host ask for this key for this owner? */
bool hm_claims_held(const struct hm_claims *claims, struct hm_bytes key,
                    const struct hm_name *owner);
/* The owner that the first host in order of ids asks this key for; false when nobody asks. */
bool hm_claims_next_owner(const struct hm_claims *claims, struct hm_bytes key,
                          struct hm_name *owner);
/* The keys that a host asks for; NULL and 0: none. Valid until the next hm_claims_set. */
const struct hm_claim *hm_claims_of(const struct hm_claims *claims, const struct hm_id *host,
                                    uint32_t *count);
/* Lists the claims of all hosts for a snapshot; the list points into the table. */
void hm_claims_list(const struct hm_claims *claims, struct hm_arena *arena,
                    struct hm_host_claims **out, uint32_t *count);
void hm_claims_fini(struct hm_claims *claims);
