/* Collects DNS updates (RFC 2136), to commit them in one write. Each update is checked against the
 * zone with the updates before it; a refused one has no effect. */
#pragma once

#include "dns_processor/role/subsystems.h"
#include "modules/dns/update/update_grants.h"
#include "modules/dns/update/update_message.h"

/* A zone that accepts updates. */
struct hm_dns_update_zone {
    const char *name;
    struct hm_dns_name apex;
    struct hm_dns_grants grants;
    struct hm_dns_image *image; /* committed image of the zone */
};

/* Names that other nodes are changing concurrently. They are committed in separate writes,
 * because a conflict would delay all other updates. */
#define HM_DNS_CONTESTED_MAX 16u
struct hm_dns_contested_names {
    uint64_t names[HM_DNS_CONTESTED_MAX]; /* hashes of the contested names */
    size_t count;
    size_t next; /* index that the next name gets */
};

/* A zeroed struct is an empty batch, but the caller must set `contested`. */
struct hm_dns_update_batch {
    struct hm_arena arena;
    const struct hm_dns_contested_names *contested;
    struct hm_dns_batch_name **names; /* names that the updates read or change */
    size_t name_count;
    size_t bytes;        /* total size of the records of `names` */
    size_t update_count; /* number of updates in the write */
    /* true: the batch takes only updates of contested names; false: only updates of other names. */
    bool is_contested;
    bool is_full;
    struct hm_module_write write;
};

enum hm_dns_update_result {
    HM_DNS_UPDATE_ACCEPTED, /* the update is part of the write */
    HM_DNS_UPDATE_DECIDED,  /* the answer is `rcode`, and nothing changes */
    HM_DNS_UPDATE_LATER,    /* the update needs another write, after this one */
};

/* Checks an update, which was parsed without errors and is signed with `key`, and adds it. If it is
 * refused, `why` gets the reason for the log. */
enum hm_dns_update_result hm_dns_update_batch_add(struct hm_dns_update_batch *batch,
                                                  struct hm_dns *dns,
                                                  const struct hm_dns_update_zone *zone,
                                                  const struct hm_dns_name *key,
                                                  const struct hm_dns_update *update,
                                                  enum hm_dns_rcode *rcode, struct hm_buf *why);

/* Builds `write` from all updates, leaving capacity for their signatures (update_signatures.h).
 * A name that seems unchanged still gets a condition, because this node may not have applied all
 * committed changes yet. */
void hm_dns_update_batch_end(struct hm_dns_update_batch *batch);

/* The result of a write whose answer was lost, found by comparing the names with the current
 * records. */
enum hm_dns_update_outcome {
    HM_DNS_UPDATE_UNDECIDED, /* not known yet: this node has no newer records */
    HM_DNS_UPDATE_WRITTEN,
    HM_DNS_UPDATE_CONFLICT, /* another change won; the names are added to `contested` */
};
enum hm_dns_update_outcome hm_dns_update_batch_outcome(const struct hm_dns_update_batch *batch,
                                                       const struct hm_records *records,
                                                       struct hm_dns_contested_names *contested);

/* Empties the batch for the next write. */
void hm_dns_update_batch_clear(struct hm_dns_update_batch *batch);
void hm_dns_update_batch_fini(struct hm_dns_update_batch *batch);
