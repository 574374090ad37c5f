/* The history of a committed zone, from which IXFR answers are made: one image for each event that
 * changed its records. Steps are never merged, so all nodes give the same differences for the same
 * serials. The history begins at the node's start: a secondary with an earlier serial gets the
 * whole zone from it, once (RFC 1995, section 4). */
#pragma once

#include "dns_processor/role/zone_images/committed_zones.h"

struct hm_dns_step {
    struct hm_dns_image *image;
    size_t bytes; /* size of the names that differ from the previous step, in both versions */
};

/* A zeroed struct is valid and empty. */
struct hm_dns_history {
    struct hm_dns_step *steps; /* in ascending order of serials */
    size_t count;
    size_t bytes;
};

/* Adds the image after an event, and takes a reference to it. */
void hm_dns_history_add(struct hm_dns_history *history, const struct hm_dns_image *image);
/* Implements hm_dns_committed_versions: gets the versions from `serial` to `present`, which must
 * have the same records as the last step. */
bool hm_dns_history_since(const struct hm_dns_history *history, struct hm_dns_image *present,
                          uint32_t serial, struct hm_dns_versions *out);
void hm_dns_history_fini(struct hm_dns_history *history);
